//! Tests the forms of followed pins, and the releases that they give.

use std::fs;

use super::*;
use crate::suite;

const PINS: &str = "kind: pins
sets:
  current: {kafka: 4.10, postgres: v16.10}
  local: {kafka: {file: compose.yaml}, postgres: 17}
clients:
  current: {confluent-kafka: {file: requirements.txt}, pulsar: 6.9.1}
";

#[test]
fn a_version_beside_a_reference_keeps_its_digits() {
    let loaded = suite::load_texts(&[("pins.yaml", PINS)]);
    assert_eq!(suite::validate(&loaded), []);
    let pins = &loaded.pins[0].file;
    let versions = pins.sets["current"].values().map(|pin| pin.value.as_str());
    assert_eq!(Vec::from_iter(versions), ["4.10", "16.10"]);
    assert_eq!(Vec::from_iter(pins.followed.servers_of("local")), [ServerKind::Kafka]);
}

#[test]
fn a_mistake_in_a_reference_has_its_line() {
    let text = PINS.replace("{file: requirements.txt}", "{file: go.mod, service: app}");
    let problems = suite::load_texts(&[("pins.yaml", &text)]).problems;
    assert_eq!((problems[0].rule, problems[0].line), (Rule::UnknownKey, 6), "{problems:?}");
}

#[test]
fn the_planner_refuses_a_pin_that_is_not_resolved() {
    let loaded = suite::load_texts(&[("pins.yaml", PINS)]);
    let (sets, clients) = (vec![String::from("local")], vec![String::from("current")]);
    let request = Request { sets, clients, ..Request::default() };
    let problems = crate::plan::build_with_warnings(&loaded, &request).err().unwrap();
    for name in ["kafka", "confluent-kafka"] {
        let expected = format!("the pin of {name} follows a file");
        assert!(problems.iter().any(|one| one.message.contains(&expected)), "{problems:?}");
    }
}

#[test]
fn each_release_has_the_file_that_decides_it() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(pinned_releases(dir.path(), &[], &[], &[]).unwrap().releases, []);
    fs::write(dir.path().join("pins.yaml"), PINS).unwrap();
    fs::write(dir.path().join("requirements.txt"), "confluent-kafka==2.12.1\n").unwrap();
    let releases = pinned_releases(dir.path(), &[], &[], &[]).unwrap().releases;
    let describe = |pin: &PinnedRelease| {
        format!("{} {}", pin.release, pin.file.file_name().unwrap().display())
    };
    let expected = [
        "confluent-kafka 2.12.1 requirements.txt",
        "kafka 4.10 pins.yaml",
        "postgres 16.10 pins.yaml",
        "pulsar-rs 6.9.1 pins.yaml",
    ];
    assert_eq!(Vec::from_iter(releases.iter().map(describe)), expected);
    let problems = pinned_releases(dir.path(), &[String::from("locla")], &[], &[]).unwrap_err();
    assert_eq!(problems[0].rule, Rule::UnknownSet);
}

#[test]
fn a_pre_release_is_written_as_a_pin() {
    for (version, pin) in [("3.14.0a1", "3.14.0-a1"), ("v1.2.3", "1.2.3"), ("5.0-M1", "5.0-M1")] {
        assert_eq!(to_pin(version), pin);
    }
}
