//! Tests `ackproof audit` on small repositories.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::binary::{CliOutput, ackproof_command, collect_output};

const OLD: &str = "pulsar-client==3.10.0\n";
/// A version with recorded losses.
const NEW: &str = "pulsar-client==3.13.0\n";
const LOSS: &str = "pulsar-cpp-corrupted-dead-letters";

fn repository(files: &[(&str, &str)]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    dir
}

fn audit(dir: impl AsRef<Path>, line: &str) -> CliOutput {
    let (mut command, out_dir) = ackproof_command(&["audit"]);
    command.args(line.split_whitespace()).current_dir(dir);
    collect_output(command.output().unwrap(), out_dir)
}

/// The product, old version and new version of each component.
fn versions(dir: &TempDir, line: &str) -> Value {
    let output = audit(dir, &format!("{line} --format json"));
    let report: Value = serde_json::from_str(&output.stdout).expect(&output.stderr);
    let components = report["components"].as_array().unwrap().iter();
    let row = |one: &Value| json!([one["product"], one["old"]["version"], one["new"]["version"]]);
    components.map(row).collect()
}

#[test]
fn a_loss_fails_until_its_printed_entry_is_saved() {
    let dir = repository(&[("requirements.txt", NEW)]);
    let failed = audit(&dir, "");
    let text = &failed.expect_exit_code(1).stdout;
    let heading = "pulsar-client-python 3.13.0, with pulsar-client-cpp 4.2.0 (requirements.txt)";
    for expected in [heading, LOSS, "Needs: ", "Workaround: ", "Fixed in: ", "Source: https://"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    let entries = text.split("\n\n").find(|block| block.starts_with("---\n")).unwrap();
    fs::write(dir.path().join("deviations.yaml"), entries).unwrap();
    for line in ["", "requirements.txt"] {
        let accepted = audit(&dir, line);
        assert!(accepted.expect_exit_code(0).stdout.contains("Accepted until "));
    }
}

#[test]
fn an_invalid_acceptance_is_located() {
    for (id, expires, expected) in [
        ("pulsar-cpp-corupted-dead-letters", "2027-01-01", format!("did you mean `{LOSS}`?")),
        (LOSS, "soon", String::from("invalid date `soon`")),
        (LOSS, "2999-01-01", String::from("more than 2 years away")),
    ] {
        let entry = format!("{{id: {id}, reason: no DLQ, expires: {expires}}}");
        let deviations = format!("kind: deviations\ndefects:\n  - {entry}\n");
        let dir = repository(&[("requirements.txt", NEW), ("deviations.yaml", &deviations)]);
        let output = audit(&dir, "");
        let stderr = &output.expect_exit_code(2).stderr;
        assert!(stderr.contains(&expected) && stderr.contains("deviations.yaml:3"), "{stderr}");
    }
}

#[test]
fn a_comparison_fails_only_for_an_added_loss() {
    let dir = repository(&[("old/requirements.txt", OLD), ("new/requirements.txt", NEW)]);
    for (folder, line) in [
        (".", "new --against old"),
        (".", "new/requirements.txt --against old/requirements.txt"),
        (".", "old --pin pulsar-client-python=3.13.0 --against old"),
        (".", "--pin pulsar-client-python=v3.13.0 --against pulsar-client-python=3.10.0"),
        ("new", "--against ../old"),
        ("new", "requirements.txt --against ../old"),
    ] {
        let output = audit(dir.path().join(folder), line);
        let text = &output.expect_exit_code(1).stdout;
        assert!(text.starts_with("pulsar-client-python 3.10.0 → 3.13.0"), "{line}: {text}");
    }
    audit(&dir, "new --against new").expect_exit_code(0);
    let downgrade = audit(&dir, "old --against new");
    assert!(downgrade.expect_exit_code(0).stdout.contains("may remain from 3.13.0"));
}

#[test]
fn only_the_repositorys_own_pins_count() {
    let pins = "kind: pins
sets:
  current: {kafka: 4.1.2, postgres: 17}
  next: {kafka: 4.3.1, postgres: 17}
clients:
  current: {pulsar: 6.9.0}
  unused: {kafkajs: 2.2.4}
";
    let dir = repository(&[("pins.yaml", pins)]);
    let current =
        json!([["kafka", null, "4.1.2"], ["postgres", null, "17"], ["pulsar-rs", null, "6.9.0"]]);
    assert_eq!(versions(&dir, ""), current);
    assert_eq!(versions(&dir, "pins.yaml"), current);
    let compared = versions(&dir, "--set next --against set=current");
    assert_eq!(compared[0], json!(["kafka", "4.1.2", "4.3.1"]));
    assert_eq!(versions(&dir, "--pin kafka=4.4.0"), json!([["kafka", null, "4.4.0"]]));

    let dir = repository(&[("ackproof.yaml", "kind: service\npin: [kafka=4.1.2]\n")]);
    assert_eq!(versions(&dir, ""), json!([["kafka", null, "4.1.2"]]));
}

#[test]
fn a_version_that_cannot_be_read_is_inconclusive_unless_a_loss_is_known() {
    let followed =
        "kind: pins\nclients:\n  current: {kafkajs: {file: missing/package-lock.json}}\n";
    for (file, expected) in [
        (("README.md", ""), "found no version"),
        (("api/requirements.txt", "confluent-kafka>=2\n"), "confluent-kafka"),
        (("api/Cargo.lock", "[[package"), "Cargo.lock"),
        (("pins.yaml", followed), "missing/package-lock.json"),
    ] {
        let dir = repository(&[file]);
        let output = audit(&dir, "");
        assert!(output.expect_exit_code(3).stdout.contains(expected), "{}", output.stdout);
        assert!(audit(&dir, "--format junit").stdout.contains("<error"), "{expected}");
        fs::write(dir.path().join("requirements.txt"), NEW).unwrap();
        audit(&dir, "").expect_exit_code(1);
    }
}

#[test]
fn a_pin_gives_the_version_of_a_vendors_build_but_not_of_a_range() {
    let lock = "org.apache.kafka:kafka-clients:7.7.0-ccs=runtimeClasspath\n";
    let dir = repository(&[("a/gradle.lockfile", lock), ("b/gradle.lockfile", lock)]);
    let output = audit(&dir, "");
    let text = &output.expect_exit_code(3).stdout;
    assert_eq!(text.matches("7.7.0-ccs").count(), 1, "{text}");
    assert!(text.contains("(files with this cause: 2)"), "{text}");
    let pins = "kind: pins\nclients:\n  current: {kafka-clients: 3.7.0, aiokafka: 0.14.0}\n";
    fs::write(dir.path().join("pins.yaml"), pins).unwrap();
    audit(&dir, "").expect_exit_code(0);
    fs::write(dir.path().join("requirements.txt"), "aiokafka>=0.12\n").unwrap();
    audit(&dir, "").expect_exit_code(3);
}

#[test]
fn bad_input_is_a_usage_error() {
    let dir = repository(&[("requirements.txt", NEW), ("README.md", "")]);
    for (line, expected) in [
        ("missing", "cannot audit missing"),
        ("README.md", "is not a dependency file"),
        ("--pin confluent-kafak=2.12.1", "did you mean `confluent-kafka`?"),
        ("--pin kafka=latest", "expected one version"),
        ("--pin kafka", "expected NAME=VERSION"),
        ("--against missing", "invalid --against `missing`"),
        ("--set next", "unknown pin set `next`"),
        ("requirements.txt --clients next", "name its pins file"),
    ] {
        let output = audit(&dir, line);
        assert!(output.expect_exit_code(2).stderr.contains(expected), "{}", output.stderr);
    }
}

#[test]
fn the_files_have_the_printed_formats_and_never_show_an_earlier_audit() {
    let dir = repository(&[("requirements.txt", NEW)]);
    audit(&dir, "--out reports").expect_exit_code(1);
    let path = |name: &str| dir.path().join("reports").join(name);
    for (name, format, expected) in [
        ("audit.json", "json", "\"version\": 1,\n  \"verdict\": \"fail\""),
        ("audit.xml", "junit", "<failure"),
        ("audit.md", "markdown", "# ackproof audit: FAIL"),
    ] {
        let saved = fs::read_to_string(path(name)).unwrap();
        assert!(saved.contains(expected) && saved.contains(LOSS), "{saved}");
        let printed = audit(&dir, &format!("--format {format}"));
        assert!(printed.expect_exit_code(1).stdout.contains(expected), "{}", printed.stdout);
    }
    audit(&dir, "missing --out reports").expect_exit_code(2);
    assert!(!path("audit.md").exists());
}
