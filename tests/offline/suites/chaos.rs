//! Tests how chaos scenarios are validated and planned.

use ackproof::internals::validate_command;
use serde_json::json;

use super::project::Project;

const SUITE: &str = include_str!("../../../fixtures/suites/valid/chaos.yaml");

#[test]
fn the_plan_lists_the_steps_and_shares_a_small_control() {
    let plan = Project::new(SUITE).plan(".");
    let units = plan["units"].as_array().unwrap();
    // The id of a negative control has a suffix such as `~no-inbox`.
    let controls: Vec<_> =
        units.iter().filter(|unit| unit["id"].to_string().contains('~')).collect();
    assert_eq!(controls.len(), 2, "one for each broker");
    for control in controls {
        assert_eq!(control["workload"]["events"], 20);
        assert_eq!(control["faults"], json!([]));
    }
    for (id, unloads) in [("chaos-seed@kafka", false), ("chaos-seed@pulsar", true)] {
        let unit = units.iter().find(|unit| unit["id"].to_string().contains(id)).unwrap();
        let steps = unit["faults"][0]["chaos"]["steps"].as_array().unwrap();
        assert_eq!(steps.len(), 6);
        assert_eq!(steps.iter().any(|step| step["fault"] == "unload"), unloads);
        assert_eq!(unit["database_lease"], "exclusive");
    }
}

#[test]
fn an_impossible_schedule_is_rejected() {
    for (valid, invalid, message) in [
        ("seed: 1", "", "either `seed`"),
        ("count: 6", "count: 0", "count: 0 is out of range"),
        ("worker: consumer", "worker: producer", "must be a consumer"),
        ("kill, unload, database_restart, outage", "unload", "`unload` requires Pulsar"),
        ("kill, unload, database_restart, outage", "refuse", "or a service with output topics"),
        ("database_restart, outage", "database_restart", "unless `faults` lists `outage`"),
        ("skip: 1", "request: commit", "`request` has no effect on `kill`"),
        ("kill, unload", "kill, partition", "3 or more `nodes`"),
        ("event: 12", "event: 21", "unknown event 21"),
        ("at: after_commit, ", "", "`skip` has no effect on `kill` without `at`"),
        ("fault: cut", "fault: drop_frame", "`drop_frame` requires `at`"),
        ("lasts: 2 s", "lasts: 2 x ack_timeout", "is not supported in `chaos`"),
        ("rebalance_in_progress", "persistence_error", "requires `brokers: [pulsar]`"),
    ] {
        let project = Project::new(SUITE.replace(valid, invalid));
        let text = validate_command(&[project.path("suite.yaml")]).text();
        assert!(text.contains(message), "{invalid}: {text}");
    }
}
