//! `ackproof report`: conformance documents, their comparison, and parts that become one report.
//! Evidence without a server goes in; documents, complaints and exit codes are compared.
//! It must never write a document by hand that the program could have written.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use super::evidence::judged;
use crate::program::{Ended, run};
use crate::world::outcome::doubled;
use crate::world::{SUBJECT, World};

pub const OWN: &str = "organization: Example\nproject: client\nurl: https://example.org\n\
                   version: 1.2.0\ncontact: team@example.org\n";

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub fn conformance(dir: &TempDir, own: &str) -> Ended {
    let implementation = dir.path().join("implementation.yaml");
    fs::write(&implementation, own).unwrap();
    let words = ["report", "conformance", text(dir.path()), "--implementation"];
    run(&[&words[..], &[text(&implementation)]].concat())
}

fn world(change: impl FnOnce(&mut World)) -> World {
    let mut world = World::new();
    world.plan.profile = "core".to_owned();
    world.run.command = ["ackproof", "run", "suites"].map(String::from).into();
    change(&mut world);
    world
}

fn shard(index: u32, id: &str) -> World {
    world(|world| {
        world.run.command.push(format!("--shard={index}/3"));
        world.cell().id = format!("at-least-once/{id}@kafka-4.3.1+rdkafka-2.1.0");
    })
}

#[test]
fn a_level_is_a_success_only_if_nothing_of_it_was_skipped() {
    let dir = judged(world(|_| {}), 0);
    let ended = conformance(&dir, OWN);
    ended.expect_code(0);
    assert!(ended.stdout.contains("core: partial, 1 of 1 cell passed"), "{}", ended.stdout);
    assert!(ended.stdout.contains("missing official core scenarios: "), "{}", ended.stdout);
    let document = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    for told in
        ["organization: Example", "result: partial", "clauses: []", "client rdkafka", "root_hash"]
    {
        assert!(document.contains(told), "{told} is missing in {document}");
    }
    let partial = judged(world(|world| world.run.command.push("--filter=all()".into())), 0);
    let ended = conformance(&partial, OWN);
    assert!(ended.stdout.contains("core: partial"), "{}", ended.stdout);
    assert!(ended.stdout.contains("partial: --filter selected a subset"), "{}", ended.stdout);
    let broken = judged(world(|world| world.tell(SUBJECT, doubled)), 1);
    assert!(conformance(&broken, OWN).stdout.contains("core: failure, 0 of 1"));
}

/// Others check the document as they check a report, and get it anew from the evidence.
#[test]
fn a_document_is_verified_line_by_line() {
    let dir = judged(world(|_| {}), 0);
    conformance(&dir, OWN).expect_code(0);
    let document = dir.path().join("conformance.yaml");
    let verify = || run(&["verify", text(&document)]);
    verify().expect_code(0);
    let written = fs::read_to_string(&document).unwrap();
    for (from, to, says) in [
        ("profile: core", "profile: all", "run.profile"),
        ("result: partial", "result: success", "levels.core.result"),
        ("- redrive/interrupted@kafka", "- redrive/other@kafka", "coverage.missing.core"),
        ("clauses: []", "clauses:\n- ACK-3", "clauses"),
    ] {
        assert!(written.contains(from), "{from} is not in {written}");
        fs::write(&document, written.replace(from, to)).unwrap();
        let ended = verify();
        ended.expect_code(1);
        assert!(ended.stdout.contains(says), "{says}: {}", ended.stdout);
    }
    fs::write(&document, &written).unwrap();
    let history = dir.path().join("histories/subject.ndjson");
    let changed = fs::read_to_string(&history).unwrap().replace("payload-1", "payload-2");
    fs::write(&history, changed).unwrap();
    let ended = verify();
    ended.expect_code(1);
    assert!(ended.stdout.contains("cells[at-least-once/kill@"), "{}", ended.stdout);
}

/// `UPDATE_GOLDEN=1 cargo test --test commands` writes it anew; `schemas` reads it.
#[test]
fn the_example_is_what_the_program_writes() {
    let dir = judged(world(|_| {}), 0);
    conformance(&dir, OWN).expect_code(0);
    let written = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    let example = Path::new("fixtures/reports/conformance.yaml");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(example, &written).unwrap();
    }
    assert_eq!(fs::read_to_string(example).unwrap(), written);
}

#[test]
fn an_implementation_is_a_release_that_others_find() {
    let dir = judged(world(|_| {}), 0);
    for (from, to, complaint) in [
        ("1.2.0", "main", "invalid version `main`"),
        ("https://", "see ", "invalid url"),
        ("Example", "''", "must not be empty"),
        ("contact", "phone", "contact"),
    ] {
        let ended = conformance(&dir, &OWN.replace(from, to));
        ended.expect_code(2);
        assert!(ended.stderr.contains(complaint), "{}", ended.stderr);
    }
    assert!(!dir.path().join("conformance.yaml").exists());
}

#[test]
fn documents_stand_side_by_side() {
    let (good, bad) =
        (judged(world(|_| {}), 0), judged(world(|world| world.tell(SUBJECT, doubled)), 1));
    conformance(&good, OWN).expect_code(0);
    conformance(&bad, &OWN.replace("client", "other")).expect_code(0);
    let documents = [&good, &bad].map(|dir| dir.path().join("conformance.yaml"));
    let ended = run(&["report", "compare", text(&documents[0]), text(&documents[1])]);
    ended.expect_code(0);
    for row in [
        "|  | Example client 1.2.0 | Example other 1.2.0 |",
        "| **core** | **partial** | **failure** |",
        "| at-least-once/kill | pass | **fail** |",
    ] {
        assert!(ended.stdout.lines().any(|line| line == row), "{row} is not in {}", ended.stdout);
    }
}

#[test]
fn shards_become_one_report_and_a_missing_one_is_named() {
    let parts = [(1, "one"), (2, "two"), (3, "three")].map(|(n, id)| judged(shard(n, id), 0));
    let out = tempfile::tempdir().unwrap();
    let merge = |dirs: &[&TempDir]| {
        let words = ["report", "merge", "--out", text(out.path())];
        let dirs = dirs.iter().map(|dir| text(dir.path()));
        run(&words.into_iter().chain(dirs).collect::<Vec<_>>())
    };
    let [one, two, three] = &parts;
    let ended = merge(&[one, two, three]);
    ended.expect_code(0);
    assert!(ended.stdout.contains("no failures; cells: 3, 3 pass"), "{}", ended.stdout);
    let page = fs::read_to_string(out.path().join("index.html")).unwrap();
    let link = page.split("href=\"./parts").nth(1).unwrap().split('"').next().unwrap();
    assert!(out.path().join(format!("parts{link}")).is_file(), "{link} leads nowhere");
    let report = fs::read_to_string(out.path().join("report.json")).unwrap();
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    for cell in report["cells"].as_array().unwrap() {
        let history = cell["controls"][0]["history"].as_str().unwrap();
        assert!(out.path().join(history).is_file(), "{history} leads nowhere");
    }
    let ended = merge(&[one, three]);
    ended.expect_code(3);
    assert!(ended.stderr.contains("incomplete run, missing: shard 2/3"), "{}", ended.stderr);
    assert!(ended.stdout.contains("is partial: without shard 2/3"), "{}", ended.stdout);
    let ended = merge(&[one, one]);
    ended.expect_code(2);
    assert!(ended.stderr.contains("at-least-once/one@kafka"), "{}", ended.stderr);
    let other = judged(world(|world| world.plan.seed = 8), 0);
    let ended = merge(&[one, &other]);
    ended.expect_code(2);
    assert!(ended.stderr.contains("differ in seed: 7, 8"), "{}", ended.stderr);
    let inside = run(&["report", "merge", text(one.path()), "--out", text(two.path())]);
    inside.expect_code(2);
}
