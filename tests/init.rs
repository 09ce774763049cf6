//! `ackproof init`: what it writes is a suite that validates and plans.
//! Command lines go in; folders and exit codes come out.
//! It must never need a server: `tests/runs` runs what is written here.

#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::{Command, Output};

use ackproof::cli::init::{Choice, files};
use ackproof::names::BrokerKind;
use ackproof::suite::pins::PinsFile;
use ackproof::suite::schema::{FileKind, schema};
use ackproof::suite::{self};
use serde_json::Value;

/// The program in a folder of its own.
fn program(folder: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_ackproof"))
        .current_dir(folder)
        .args(arguments)
        .output()
        .unwrap()
}

fn expect_code(output: &Output, code: i32) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let said = format!("{}\n{}", text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(code), "{said}");
}

#[test]
fn whatever_is_chosen_validates_and_plans_for_every_client() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for (broker, partitions) in [("kafka", "3"), ("kafka", "64"), ("pulsar", "1"), ("pulsar", "5")]
    {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("first").display().to_string();
        let choice = ["--broker", broker, "--partitions", partitions];
        let arguments = [["init", dir.as_str()].as_slice(), &choice].concat();
        let said = program(root, &arguments);
        expect_code(&said, 0);
        let said = String::from_utf8(said.stdout).unwrap();
        let next = format!("  ackproof run {dir} --workers rust\n");
        assert!(said.contains(&next), "{said}");
        expect_code(&program(root, &["validate", &dir]), 0);
        let plan = program(root, &["plan", &dir]);
        expect_code(&plan, 0);
        let plan = String::from_utf8(plan.stdout).unwrap();
        let clients = clients_of(root, broker);
        let cells = format!("cells ({clients})");
        assert!(plan.contains("profile quick") && plan.contains(&cells), "{plan}");
        let id = format!("killed-before-ack@{broker}-");
        assert!(plan.contains(&id), "{plan}");
        let loaded = suite::load(&[&dir]);
        let topology = &loaded.suites[0].file.scenarios[0].value.topology;
        assert_eq!(topology.partitions.to_string(), partitions);
    }
}

/// How many of the reference workers have a client for this broker.
fn clients_of(root: &Path, broker: &str) -> usize {
    let folders = std::fs::read_dir(root.join("fixtures/workers")).unwrap();
    let manifests = folders.filter_map(|folder| {
        std::fs::read_to_string(folder.unwrap().path().join("worker.yaml")).ok()
    });
    manifests.filter(|manifest| manifest.contains(&format!("\n  {broker}:\n"))).count()
}

#[test]
fn what_is_written_fits_the_schemas_that_are_written_beside_it() {
    for broker in [BrokerKind::Kafka, BrokerKind::Pulsar] {
        let files = files(Choice { broker, partitions: 2 });
        let mut checked = 0;
        for (name, text) in files.iter().filter(|(name, _)| name.ends_with(".yaml")) {
            let value: Value = serde_saphyr::from_str(text).unwrap();
            let kind = FileKind::ALL.into_iter().find(|kind| value["kind"] == kind.name()).unwrap();
            let validator = jsonschema::draft202012::new(&schema(kind)).unwrap();
            let wrong: Vec<_> = validator.iter_errors(&value).map(|e| e.to_string()).collect();
            assert!(wrong.is_empty(), "{name}: {}", wrong.join("\n"));
            let line = text.lines().next().unwrap();
            let named = line.strip_prefix("# yaml-language-server: $schema=").unwrap();
            let folder = if name.contains('/') { "../" } else { "" };
            let beside = format!("schemas/{}.schema.json", kind.name());
            assert_eq!(named, format!("{folder}{beside}"), "{name}");
            assert!(files.iter().any(|(other, _)| *other == beside), "{beside} is not written");
            checked += 1;
        }
        assert_eq!(checked, 3);
    }
}

#[test]
fn the_versions_are_those_of_the_project() {
    let files = files(Choice { broker: BrokerKind::Kafka, partitions: 3 });
    let (_, text) = files.iter().find(|(name, _)| *name == "pins.yaml").unwrap();
    let ours: PinsFile = serde_saphyr::from_str(text).unwrap();
    let theirs = std::fs::read_to_string("suites/pins.yaml").unwrap();
    let theirs: PinsFile = serde_saphyr::from_str(&theirs).unwrap();
    let plain = |file: &PinsFile| format!("{:?}", file.sets.keys().collect::<Vec<_>>());
    assert_eq!(plain(&ours), plain(&theirs));
    assert!(ours.sets.contains_key("current"));
}

#[test]
fn nothing_is_ever_overwritten() {
    let folder = tempfile::tempdir().unwrap();
    let mine = folder.path().join("mine");
    std::fs::create_dir(&mine).unwrap();
    std::fs::write(mine.join("notes.txt"), "mine").unwrap();
    let refused = program(folder.path(), &["init", "mine"]);
    expect_code(&refused, 2);
    let message = String::from_utf8(refused.stderr).unwrap();
    assert!(message.contains("already exists and is not an empty directory"), "{message}");
    assert_eq!(std::fs::read_dir(&mine).unwrap().count(), 1);
    expect_code(&program(folder.path(), &["init", "mine/notes.txt"]), 2);
    assert_eq!(std::fs::read_to_string(mine.join("notes.txt")).unwrap(), "mine");
    // An empty folder is as good as a new one.
    std::fs::create_dir(folder.path().join("empty")).unwrap();
    expect_code(&program(folder.path(), &["init", "empty"]), 0);
    expect_code(&program(folder.path(), &["init", "empty"]), 2);
}

#[test]
fn partitions_are_those_that_a_suite_may_have() {
    let folder = tempfile::tempdir().unwrap();
    for partitions in ["0", "65", "three", "-1"] {
        let arguments = ["init", "first", "--partitions", partitions];
        expect_code(&program(folder.path(), &arguments), 2);
        assert!(!folder.path().join("first").exists(), "{partitions}");
    }
}

/// `validate` reads the manifests of the workers too, where they are and where it is told.
#[test]
fn validate_reads_the_manifests_of_workers() {
    let folder = tempfile::tempdir().unwrap();
    expect_code(&program(folder.path(), &["init", "first"]), 0);
    let worker = folder.path().join("fixtures/workers/odd");
    std::fs::create_dir_all(&worker).unwrap();
    let manifest = std::fs::read_to_string("fixtures/suites/valid/worker.yaml").unwrap();
    std::fs::write(worker.join("worker.yaml"), &manifest).unwrap();
    expect_code(&program(folder.path(), &["validate", "first"]), 0);
    let wrong = manifest.replace("capabilities: [", "capabilities: [telepathy, ");
    assert_ne!(wrong, manifest);
    std::fs::write(worker.join("worker.yaml"), wrong).unwrap();
    let refused = program(folder.path(), &["validate", "first"]);
    expect_code(&refused, 2);
    assert!(String::from_utf8(refused.stdout).unwrap().contains("telepathy"));
    expect_code(&program(folder.path(), &["validate", "first", "--workers", "first"]), 2);
}

/// What `plan` would refuse, an editor's user hears of before.
#[test]
fn validate_reads_what_profiles_take() {
    let folder = tempfile::tempdir().unwrap();
    expect_code(&program(folder.path(), &["init", "first"]), 0);
    let profile = folder.path().join("first/profiles/quick.yaml");
    let text = std::fs::read_to_string(&profile).unwrap();
    assert!(text.contains(r#"["*"]"#), "{text}");
    std::fs::write(&profile, text.replace('*', "at-leest-once/*")).unwrap();
    let said = program(folder.path(), &["validate", "first"]);
    expect_code(&said, 2);
    let said = String::from_utf8(said.stdout).unwrap();
    assert!(said.contains("no scenario matches `at-leest-once"), "{said}");
}

/// A typing mistake costs no servers, and leaves nothing behind.
#[test]
fn try_looks_for_everything_before_it_starts_anything() {
    let folder = tempfile::tempdir().unwrap();
    let tables = "CREATE TABLE payments (order_id text PRIMARY KEY)";
    std::fs::write(folder.path().join("tables.sql"), tables).unwrap();
    for (schema, effects, message, command, words) in [
        ("no.sql", "payments.order_id", "{event}", "sh", "cannot read schema `no.sql`"),
        ("tables.sql", "payments.orderid", "{event}", "sh", "does not define `orderid`"),
        ("tables.sql", "payment_s.order_id", "{event}", "sh", "does not define `payment_s`"),
        ("tables.sql", "payments.order_id", "x", "sh", "placeholder: add {event}, {integer}"),
        ("tables.sql", "payments.order_id", "{event}", "shh", "program `shh` not found"),
        ("tables.sql", "payments.order_id", "{event}", "bin/sh", "program `bin/sh` not found"),
    ] {
        let mut arguments = vec!["try", "--broker", "kafka", "--schema", schema];
        arguments.extend(["--effects", effects, "--message", message, "--", command]);
        let refused = program(folder.path(), &arguments);
        expect_code(&refused, 2);
        let said = String::from_utf8(refused.stderr).unwrap();
        assert!(said.contains(words), "'{said}' does not say '{words}'");
        assert!(!folder.path().join("ackproof-try").exists(), "{words}");
    }
}
