//! Tests the default values, checks and controls of scenarios that omit keys.

use ackproof::internals::{validate, validate_command};
use ackproof::load;

use super::project::{FULL_SUITE, Project, SHORT_SUITE, edited};

const SHORT_SUITES_DIR: &str = "fixtures/suites/short";

#[test]
fn plan_shows_the_defaults_of_a_short_scenario() {
    assert!(SHORT_SUITE.lines().count() <= 12);
    let (table, _) = Project::new(SHORT_SUITE).run("plan .");
    for line in [
        "negative controls: no-inbox, ack-then-effect\n",
        "\ndefaults of orders/sigkill-before-ack\n",
        "  clauses[0]: ACK-3\n",
        "  faults[0].kill.when.event: {ordinal: 7}\n",
        "  faults[0].kill.earlier_acks: visible\n",
        "  limits: {deadline_s: 120, deliveries: 2000}\n",
    ] {
        assert!(table.contains(line), "{line}{table}");
    }
    assert!(!Project::new(FULL_SUITE).run("plan .").0.contains("defaults of"));
}

#[test]
fn each_fault_gets_its_standard_controls() {
    let validation = validate_command(&[SHORT_SUITES_DIR]);
    assert!(validation.problems.is_empty(), "{}", validation.text());
    assert_eq!(validation.scenarios, 9);
    let loaded = load(&[SHORT_SUITES_DIR]);
    for (.., scenario) in loaded.scenarios() {
        let ids: Vec<&str> =
            scenario.controls.iter().map(|control| control.value.id.as_str()).collect();
        let expected = match scenario.id.value.as_str() {
            "sigkill-before-ack" => "no-inbox ack-then-effect",
            "kill-in-transaction" => "inbox-before inbox-after",
            "ack-lost" => "no-inbox",
            "long-stall" => "unguarded",
            _ => "announce-without-effect",
        };
        assert_eq!(ids.join(" "), expected, "{}", scenario.id.value);
    }
}

#[test]
fn a_fault_without_a_standard_control_is_an_error() {
    let text = validate_command(&["fixtures/suites/invalid/no-standard-control.yaml"]).text();
    assert!(text.starts_with("error[no-control]"), "{text}");
    assert!(text.contains("there are no standard `controls` for this scenario"), "{text}");
}

#[test]
fn a_program_is_judged_by_its_final_state() {
    let keys = "frame: {frame: {kafka: Ack}, action: drop, then: restart}
    workload: {events: 9}
    workers: {consumer: {program: {command: [./consume]}}}";
    let project = Project::new(edited(SHORT_SUITE, "kill: {when: {point: before_ack}}", keys));
    let loaded = load(&[project.path("")]);
    assert_eq!(validate(&loaded), []);
    let (.., scenario) = loaded.scenarios().next().unwrap();
    let checks: Vec<&str> = scenario.checks.iter().map(|check| check.value.name()).collect();
    assert_eq!(checks, ["state", "drained"]);
    assert_eq!(scenario.controls.len(), 1);
    let control = &scenario.controls[0].value;
    assert_eq!(control.id, "event-withheld");
    assert_eq!(control.change.withhold_event, Some(9));
}

#[test]
fn each_use_of_an_anchor_gets_its_own_defaults() {
    let first = edited(SHORT_SUITE, "- id:", "- &first\n    id:");
    let second = "  - {<<: *first, id: small, workload: {events: 3}}\n";
    let (table, _) = Project::new(first + second).run("plan .");
    let (first, second) = table.split_once("defaults of orders/small").unwrap();
    assert!(first.contains("{ordinal: 7}") && second.contains("{ordinal: 3}"), "{table}");
}

#[test]
fn a_timed_last_phase_gets_no_drained_check() {
    let keys = "phases:
      - {name: handle, start: [consumer, producer], until: drained}
      - {name: observe, until: {after_ms: 2000}}
    faults:";
    let project = Project::new(edited(SHORT_SUITE, "faults:", keys));
    let loaded = load(&[project.path("")]);
    assert_eq!(validate(&loaded), []);
    let (.., scenario) = loaded.scenarios().next().unwrap();
    let checks: Vec<&str> = scenario.checks.iter().map(|check| check.value.name()).collect();
    assert_eq!(checks, ["effects", "conserved", "deliveries"]);
}
