//! Enforces the source conventions on every text file of the project: layer order, pure modules,
//! size limits and file names. Each rule also has a test with examples that violate it.

mod config;
mod layers;
mod rules;
mod source;
mod syntax;

use rules::Violations;
use source::{SourceFile, project_files};

type Rule = fn(&SourceFile) -> Violations;

const RULES: [Rule; 8] = [
    rules::opaque_ids,
    rules::purity,
    rules::confined_libraries,
    rules::module_comment,
    rules::size_limits,
    rules::serde_options,
    rules::file_names,
    rules::portability,
];

/// Applies a rule to an example file.
fn apply(rule: Rule, path: &str, text: &str) -> Violations {
    rule(&SourceFile::new(path, text))
}

/// One test for all rules, because parsing the project takes seconds.
#[test]
fn the_project_follows_every_rule() {
    let files = project_files();
    let paths: Vec<_> = files.iter().map(|source| source.path.as_str()).collect();
    for known in ["Cargo.toml", "src/names.rs", "src/checks/mod.rs", "tests/offline/tidy/config.rs"]
    {
        assert!(paths.contains(&known), "{known} was not read");
    }
    assert!(!paths.iter().any(|path| path.contains("target/")));

    let mut violations = layers::violations(&files);
    for rule in RULES {
        violations.extend(files.iter().flat_map(rule));
    }
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

#[test]
fn a_two_hop_violation_is_reported_with_its_chain() {
    let sources = [
        SourceFile::new("src/checks/x.rs", "//! x\nuse crate::run::faults::FaultSpec;"),
        SourceFile::new("src/run/faults/mod.rs", "use crate::servers::brokers::Broker;"),
    ];
    let expected = [
        "src/checks/x.rs:2: upward import: checks -> run",
        "src/checks/x.rs:2: upward import: checks -> run -> servers::brokers",
    ];
    assert_eq!(layers::violations(&sources), expected);
}

#[test]
fn upward_imports_and_unknown_modules_are_reported() {
    for (path, text, expected_count) in [
        ("src/names.rs", "use crate::plan::Plan;", 1),
        ("src/checks/x.rs", "use super::super::host::env::Link;", 1),
        ("src/checks/x.rs", "fn f() { crate::run::go() }", 1),
        ("src/checks/x.rs", "use crate::*;", 1),
        ("src/suite/x.rs", "pub use crate::run::faults::kill::inject;", 1),
        ("src/host/env/x.rs", "use crate::host::containers::spec;", 1),
        ("src/checks/x.rs", "use crate::host::wait::until;", 1),
        ("src/new_module.rs", "//! Has no layer.", 1),
        ("src/reports/x.rs", "use crate::checks::Finding;\nuse super::text;", 0),
        ("src/commands/x.rs", "use crate::{checks, run};", 0),
        ("src/checks/x.rs", "#[cfg(test)]\nmod tests { use crate::servers; }", 0),
        ("tests/live.rs", "use crate::anything;", 0),
    ] {
        let violations = layers::violations(&[SourceFile::new(path, text)]);
        assert_eq!(violations.len(), expected_count, "{path}: {text}: {violations:?}");
    }
}

#[test]
fn impure_imports_are_reported_only_in_pure_modules() {
    let impure = [
        ("src/checks/x.rs", "use std::time::{Duration, Instant};", 2),
        ("src/verdict.rs", "fn f() { std::time::SystemTime::now() }", 2),
        ("src/plan/mod.rs", "use std::{fs, net::TcpStream};", 1),
        ("src/suite/x.rs", "use std::process::Command;", 1),
        ("src/reports/x.rs", "async fn f() { tokio::fs::write(a, b).await }", 1),
        ("src/evidence/history.rs", "use sqlx::PgPool;", 1),
    ];
    for (path, text, expected_count) in impure {
        assert_eq!(apply(rules::purity, path, text).len(), expected_count, "{path}: {text}");
    }
    let pure = [
        ("src/checks/x.rs", "use std::time::Duration; // tokio"),
        ("src/evidence/recorder.rs", "use std::time::Instant;"),
        ("src/run/x.rs", "use tokio::sync::Mutex;"),
    ];
    for (path, text) in pure {
        assert_eq!(apply(rules::purity, path, text), [""; 0], "{path}: {text}");
    }
}

#[test]
fn a_library_outside_its_module_is_reported() {
    let check = |path, text| apply(rules::confined_libraries, path, text);
    let junit_import = "use quick_junit::Report;";
    let expected = ["src/run/x.rs:1: `quick_junit` belongs into src/reports/junit.rs only"];
    assert_eq!(check("src/run/x.rs", junit_import), expected);
    assert_eq!(check("src/reports/junit.rs", junit_import), [""; 0]);
    let yaml_import = "use serde_saphyr::Spanned;";
    assert_eq!(check("src/suite/definition/manifest.rs", yaml_import), [""; 0]);
    assert_eq!(check("src/run/worker/spawn.rs", yaml_import).len(), 1);
}

#[test]
fn an_id_that_is_taken_apart_is_reported() {
    let count = |text| apply(rules::opaque_ids, "src/x.rs", text).len();
    assert_eq!(count("fn f() { cell.id.split_once('@') }"), 1);
    assert_eq!(count("fn f() { unit_id.contains('~') }"), 1);
    assert_eq!(count("fn f() { CellId::parse(&cell.id).scenario.len() }"), 0);
}

#[test]
fn a_missing_module_comment_is_reported() {
    let expected = ["src/x.rs: does not begin with a `//!` head"];
    assert_eq!(apply(rules::module_comment, "src/x.rs", "mod m {\n//! late\n}\n"), expected);
    assert_eq!(apply(rules::module_comment, "src/x.rs", "//! Head.\n"), [""; 0]);
}

#[test]
fn long_files_lines_and_functions_are_reported() {
    let file = "//! x\n".repeat(501);
    let expected = ["src/x.rs: 501 lines, at most 500: split it"];
    assert_eq!(apply(rules::size_limits, "src/x.rs", &file), expected);
    let line = format!("// {}", "ä".repeat(98));
    assert_eq!(apply(rules::size_limits, "src/x.rs", &line), ["src/x.rs:1: 101 columns"]);
    let function = format!("\nfn long() {{\n{}}}\n", "    step();\n".repeat(69));
    let expected = ["src/x.rs:2: 71 lines in one function: long"];
    assert_eq!(apply(rules::size_limits, "src/x.rs", &function), expected);
    let function = format!("\nfn long() {{\n{}}}\n", "    step();\n".repeat(68));
    assert_eq!(apply(rules::size_limits, "src/x.rs", &function), [""; 0]);
}

#[test]
fn a_serde_option_that_loses_locations_is_reported() {
    let count = |text| apply(rules::serde_options, "src/x.rs", text).len();
    assert_eq!(count("struct S {\n    #[serde(flatten)]\n    rest: Rest,\n}"), 1);
    assert_eq!(count("#[serde(untagged)]\nenum E {}"), 1);
    assert_eq!(count("fn f() { nested.iter().flatten() }"), 0);
}

#[test]
fn a_vague_file_name_is_reported() {
    let expected = ["src/env/utils.rs: `utils` says nothing; name what it holds"];
    assert_eq!(apply(rules::file_names, "src/env/utils.rs", ""), expected);
    assert_eq!(apply(rules::file_names, "src/helpers/x.rs", "").len(), 1);
    assert_eq!(apply(rules::file_names, "src/env/lease.rs", ""), [""; 0]);
}

#[test]
fn a_registry_or_a_machine_specific_path_is_reported() {
    let check = |path, text| apply(rules::portability, path, text);
    // `concat!` keeps this file from violating the rule.
    let image = concat!("image: docker", ".io/apache/kafka:4.3.1");
    assert_eq!(check("suites/pins.yaml", image).len(), 1);
    assert_eq!(check("ci/test", concat!("cd /", "work/main && ls")).len(), 1);
    assert_eq!(check("ci/test", concat!("OUT=/tmp", "/w/out")).len(), 1);
    for allowed in ["cd fixtures/work/x", "cd \"$dir/work/x\"", "image: apache/kafka:4.3.1"] {
        assert_eq!(check("ci/test", allowed), [""; 0], "{allowed}");
    }
    assert_eq!(check("Cargo.lock", image), [""; 0]);
}
