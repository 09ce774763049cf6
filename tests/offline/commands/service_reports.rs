//! Tests that every report of a service has the same result, from the output directory alone.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use ackproof::internals::Document;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::output_dirs::{REVISION, edit_json, read_json};
use crate::binary::{CliOutput, run};

struct SavedRun {
    root: TempDir,
    dir: PathBuf,
}

impl SavedRun {
    fn unpack(archive: &str, folder: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        let mut tar = Command::new("tar");
        tar.args(["-xzf", &format!("fixtures/testdata/{archive}.tar.gz"), "-C"]).arg(root.path());
        assert!(tar.status().unwrap().success());
        Self { dir: root.path().join(folder), root }
    }

    /// A `try` with the facts of version 1. Its service commits the inbox row before the payment.
    fn with_facts() -> Self {
        Self::unpack("saved-runs/service", "split/out")
    }

    fn run(&self, subcommand: &str, code: i32) -> CliOutput {
        let output = run(&[subcommand, self.dir.to_str().unwrap()]);
        output.expect_exit_code(code);
        output
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.dir.join(name)).unwrap()
    }

    fn result(&self) -> Value {
        read_json(&self.dir.join("report.json"))["service"].take()
    }
}

/// Only the letters and digits, which no format wraps or escapes.
fn letters(text: &str) -> String {
    let entities = ["&apos;", "&quot;", "&amp;", "&lt;", "&gt;", "<code>", "</code>"];
    let plain = entities.iter().fold(text.to_owned(), |text, entity| text.replace(entity, ""));
    plain.chars().filter(|c| c.is_alphanumeric()).collect()
}

#[test]
fn every_format_has_the_cause_the_fix_the_diff_and_the_gaps() {
    let saved = SavedRun::with_facts();
    let terminal = saved.run("judge", 1).stdout;
    let result = saved.result();
    let finding = &result["findings"][0];
    assert_eq!(finding["symptom"], "lost");
    let parts = [
        &finding["headline"],
        &finding["cause"]["description"],
        &finding["cause"]["fix"],
        &finding["example"]["diff"][0],
        &finding["example"]["rerun"]["try_command"],
        &result["ignored_columns"][0],
    ];
    assert!(terminal.contains("42 scenarios that --only"), "{terminal}");
    let files = ["junit.xml", "summary.md", "index.html"].map(|name| saved.read(name));
    for text in files.iter().chain([&terminal]) {
        for part in &parts {
            assert!(letters(text).contains(&letters(part.as_str().unwrap())), "{part}: {text}");
        }
    }
    // The terminal has only the first gaps.
    for gap in result["not_tested"].as_array().unwrap() {
        let gap = letters(gap.as_str().unwrap());
        assert!(files.iter().all(|text| letters(text).contains(&gap)), "{gap}");
    }
}

#[test]
fn each_junit_failure_has_its_whole_finding() {
    let saved = SavedRun::unpack("recordings/kafka-swallow", "out");
    saved.run("judge", 1);
    let junit = saved.read("junit.xml");
    for name in ["statement-fails-1", "commit-fails", "connection-lost"] {
        let (_, case) = junit.split_once(&format!("classname=\"try.{name}\"")).unwrap();
        let (case, _) = case.split_once("</testcase>").unwrap();
        let scenario = format!("Scenario: {name}");
        for part in ["Likely cause:", "Usual fix:", "Timeline:", "- payments:", "Rerun:", &scenario]
        {
            assert!(case.contains(part), "{part}: {case}");
        }
    }
}

#[test]
fn an_early_ack_explains_a_takeover_that_could_not_happen() {
    let saved = SavedRun::unpack("saved-runs/service", "early-ack/out");
    let terminal = saved.run("judge", 1).stdout;
    assert!(terminal.contains("Explains: ack-timeout (inconclusive)"), "{terminal}");
    assert!(terminal.contains("1 failed, 1 inconclusive"), "{terminal}");
    assert_eq!(saved.result()["inconclusive"], json!([]));
    let junit = saved.read("junit.xml");
    assert!(junit.contains("<error message=\"explained by the failure of killed-at-work"));
}

#[test]
fn a_saved_pipeline_names_the_service_at_fault() {
    let saved = SavedRun::unpack("saved-runs/systems", "dual-write/out");
    let terminal = saved.run("judge", 1).stdout;
    assert!(!terminal.contains("left out of the checks"), "{terminal}");
    let finding = &saved.result()["findings"][0];
    assert_eq!(finding["at_fault"]["service"], "api");
    assert_eq!(finding["cause"]["kind"], "dual_write_in_api");
    assert!(terminal.contains("Example: `ackproof explain dual_write_in_api`"), "{terminal}");
    saved.run("verify", 0);
}

#[test]
fn a_large_table_is_judged_from_its_saved_changes() {
    let saved = SavedRun::unpack("saved-runs/systems", "large-seed/out");
    let terminal = saved.run("judge", 0).stdout;
    let verdict = terminal.lines().next_back().unwrap();
    assert!(verdict.starts_with("Verdict: PASS") && verdict.contains("9 passed"), "{terminal}");
    assert!(terminal.lines().count() <= 15, "{terminal}");
    saved.run("verify", 0);
}

#[test]
fn a_run_without_facts_gets_its_matrix_from_the_plan() {
    let saved = SavedRun::unpack("recordings/kafka-swallow", "out");
    saved.run("judge", 1);
    let result = saved.result();
    let mut entries = result["matrix"].as_array().unwrap().iter();
    let entry = entries.find(|entry| entry["scenario"]["name"] == "statement-fails-1").unwrap();
    assert_eq!(entry["combination"]["interaction"], "consumer: INSERT inbox");
    assert_eq!(entry["combination"]["action"], "error");
    assert_eq!(entry["scenario"]["outcome"], "fail");
}

#[test]
fn verify_covers_the_result_and_the_facts_but_not_the_logs() {
    let saved = SavedRun::unpack("saved-runs/revision-5", "child-rows/out");
    // Text is compared only in the current revision.
    let record = saved.dir.join("run.json");
    edit_json(&record, |run| run["revision"] = json!(REVISION));
    fs::remove_file(saved.dir.join("report.json")).unwrap();
    saved.run("judge", 1);
    fs::remove_dir_all(saved.dir.join("logs")).unwrap();
    saved.run("verify", 0);

    let report = saved.read("report.json");
    let (without_result, _) = report.split_once(",\n  \"service\"").unwrap();
    for (edited, difference) in [
        (report.replace("events are lost", "all is well"), "service.findings[0].headline"),
        (format!("{without_result}\n}}\n"), "service: the report says null"),
    ] {
        fs::write(saved.dir.join("report.json"), edited).unwrap();
        assert!(saved.run("verify", 1).stdout.contains(difference), "{difference}");
    }
    fs::write(saved.dir.join("report.json"), &report).unwrap();

    edit_json(&record, |run| run["service"]["exploration"]["gaps"] = json!([]));
    let differences = saved.run("verify", 1).stdout;
    assert!(differences.contains("run.root_hash") && differences.contains("service.not_tested"));
    edit_json(&record, |run| run["service"]["version"] = json!(2));
    assert!(saved.run("judge", 2).stderr.contains("`service`: unsupported format version 2"));
}

#[test]
fn a_merged_run_keeps_the_result() {
    let mut saved = SavedRun::with_facts();
    saved.run("judge", 1);
    let original = saved.result();
    let merged = saved.root.path().join("merged");
    let [from, to] = [&saved.dir, &merged].map(|dir| dir.to_str().unwrap());
    let output = run(&["report", "merge", from, "--out", to]);
    assert!(output.expect_exit_code(1).stdout.contains("Usual fix:"), "{}", output.stdout);
    saved.dir = merged;
    saved.run("verify", 0);
    for key in ["findings", "matrix", "not_tested", "discovered"] {
        assert_eq!(saved.result()[key], original[key], "{key}");
    }
}

#[test]
fn the_optional_objects_fit_the_schema_and_the_released_type() {
    let schema = read_json(Path::new("fixtures/reports/report.schema.json"));
    let validator = jsonschema::draft202012::new(&schema).unwrap();
    for (saved, key) in [
        (SavedRun::with_facts(), "service"),
        (SavedRun::unpack("recordings/kafka-swallow", "out"), "service"),
        (SavedRun::unpack("saved-runs/revision-5", "burst-fails/out"), "service"),
        (SavedRun::unpack("saved-runs/revision-5", "expect/out"), "service"),
        (SavedRun::unpack("saved-runs/4119861", "sweep"), "crash_map"),
    ] {
        saved.run("judge", 1);
        let report = read_json(&saved.dir.join("report.json"));
        assert!(report[key].is_object());
        let errors = Vec::from_iter(validator.iter_errors(&report).map(|error| error.to_string()));
        assert_eq!(errors, [""; 0]);
        serde_json::from_value::<Document>(report).unwrap();
    }
}

#[test]
fn the_defects_that_another_release_knows_are_no_edit() {
    let saved = SavedRun::with_facts();
    saved.run("judge", 1);
    let path = saved.dir.join("report.json");
    let mut report = read_json(&path);
    report["service"]["known_defects"] = json!([{"id": "of-another-release"}]);
    let document: Document = serde_json::from_value(report).unwrap();
    fs::write(path, serde_json::to_string_pretty(&document).unwrap() + "\n").unwrap();
    saved.run("verify", 0);
}
