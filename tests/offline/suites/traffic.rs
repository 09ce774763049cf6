//! Tests how scenarios with other traffic are validated and planned.

use ackproof::internals::validate_command;

use super::project::Project;

const SUITE: &str = include_str!("../../../fixtures/suites/valid/traffic.yaml");

#[test]
fn a_volume_has_fault_free_runs_of_its_own_size_and_of_a_small_one() {
    let plan = Project::new(SUITE).plan(".");
    let units = plan["units"].as_array().unwrap();
    let size_of = |id: &serde_json::Value| {
        let unit = units.iter().find(|unit| unit["id"] == *id).unwrap();
        unit["workload"]["events"].as_u64().unwrap()
    };
    let volume = units.iter().find(|unit| unit["id"].to_string().contains("volume@")).unwrap();
    let checks = volume["checks"].as_array().unwrap();
    let state = checks.iter().find_map(|check| check.get("state")).unwrap();
    assert_eq!(size_of(&state["references"][0]), 500);
    assert_eq!(size_of(&state["small_references"][0]), 10);
    assert_eq!(size_of(&state["burst"]), 10);
    let mut with_frames = units.iter().filter(|unit| unit["records"].is_string());
    assert!(with_frames.all(|unit| size_of(&unit["id"]) < 500));
}

#[test]
fn impossible_traffic_is_rejected() {
    let lone_instance = SUITE.replace("count: 2", "count: 1").replace(", surge: true", "");
    let text = validate_command(&[Project::new(lone_instance).path("suite.yaml")]).text();
    assert!(text.contains("a `count` of at least 2"), "{text}");
    for (valid, invalid, message) in [
        ("events: 10, keys: 5", "events: 500, keys: 5", "expected fewer than the workload has"),
        ("events: 10, keys: 5", "events: 10, keys: 11", "`keys` is 11"),
        ("has: copied", "has: concurrent", "requires a program with `request`"),
        ("null_field: 2", "null_field: 0", "counted from 1"),
        ("bad_messages: 5", "bad_messages: 6", "event 10 is not a bad message"),
        ("bad_message_before: 7, ", "", "requires `bad_message_before`"),
        ("may_stop: bad_field", "may_stop: reordering", "not about a service that stops"),
    ] {
        let project = Project::new(SUITE.replace(valid, invalid));
        let text = validate_command(&[project.path("suite.yaml")]).text();
        assert!(text.contains(message), "{invalid}: {text}");
    }
}
