//! Tests the defaults and the located errors of scenarios with a script.

use crate::suite::definition::model::ResourcePresence;
use crate::suite::{LoadedFiles, load, validate};

const SUITE: &str = "\
kind: suite
property: vary
scenarios:
  - id: seed-7
    brokers: [pulsar]
    topology: {destinations: {app: {subscription: shared}}}
    workload:
      keys: 2
      script:
        producer: {batch_size: 10}
        consumer: {nack_delay_ms: 100, ack_receipt: false}
        max_deliveries: 3
        steps:
          - {do: send, count: 12}
          - {do: receive, count: 12}
          - {do: nack_id, count: 1, skip: 2}
";

const KNOWN: &str = "    known:
      - {check: redelivered, for: {server: pulsar, versions: '<9'}, reason: A bug.,
         url: 'https://example.org', expires: 2027-06-30, occurs: always}
";

fn load_text(text: &str) -> LoadedFiles {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("suite.yaml");
    std::fs::write(&path, text).unwrap();
    load(&[path])
}

/// Asserts that the text has a problem with this message, which points at the token.
fn assert_problem(text: &str, token: &str, message: &str) {
    let problems = validate(&load_text(text));
    let problem = problems.iter().find(|problem| problem.message.contains(message));
    let problem = problem.unwrap_or_else(|| panic!("no `{message}` in {problems:#?}"));
    let line = text.lines().nth(problem.line - 1).unwrap();
    assert!(line[problem.column - 1..].starts_with(token), "{token}: {problem}");
}

#[test]
fn a_script_needs_no_workers_and_implies_its_dlq() {
    let loaded = load_text(SUITE);
    assert_eq!(validate(&loaded), []);
    let (.., scenario) = loaded.scenarios().next().unwrap();
    assert!(scenario.workers.is_empty() && scenario.phases.is_empty());
    assert!(scenario.checks.is_empty() && scenario.controls.is_empty());
    assert_eq!((scenario.workload.events, scenario.limits.deadline_s), (12, 120));
    let dlq = scenario.topology.dead_letter.as_ref().unwrap();
    assert_eq!([dlq.topic, dlq.subscription], [ResourcePresence::Created; 2]);
    let script = scenario.workload.script.as_ref().unwrap();
    assert_eq!(script.producer["batch_size"], "10");
    assert_eq!(script.consumer["ack_receipt"], "false");
}

#[test]
fn each_mistake_is_reported_at_its_token() {
    for (valid, invalid, token, message) in [
        ("[pulsar]", "[pulsar, kafka]", "brokers", "runs on one broker"),
        ("[pulsar]", "[kafka]", "nack_id", "`nack_id` does not apply to kafka"),
        ("[pulsar]", "[kafka]", "3", "no built-in DLQ policy"),
        ("{app:", "{other: {}, app:", "destinations", "found 2"),
        ("shared", "failover", "3", "needs a `shared` or `key_shared`"),
        ("{destinations", "{dead_letter: {topic: absent}, destinations", "absent", "needs the"),
        ("max_deliveries: 3", "max_deliveries: 1", "1", "out of range (2 to 100)"),
        ("keys: 2", "events: 11", "steps", "send 12 events, but the workload has 11"),
        ("keys: 2", "events: 10001", "10001", "too many events"),
        ("keys: 2", "poison: [1]", "poison", "`poison` has no effect"),
        ("send, count: 12", "flush", "steps", "no step sends"),
        ("nack_id", "ack_cumulative", "ack_cumulative", "`exclusive` or `failover`"),
        ("nack_id", "pause", "count", "`count` has no effect on `pause`"),
        ("nack_id", "send_and_lose", "count", "`count` has no effect on `send_and_lose`"),
        ("skip: 2", "bytes: 2", "bytes", "`bytes` has no effect on `nack_id`"),
        ("skip: 2", "threads: 9", "9", "out of range (1 to 8)"),
        ("skip: 2", "every: 0", "0", "every: 0 is out of range"),
        ("receive, count: 12", "receive, threads: 2", "threads", "no effect on `receive`"),
        ("receive, count: 12", "receive, ms: 0", "0", "out of range (1 to 30000)"),
        ("receive, count: 12", "wait", "do", "missing key `ms`"),
        ("batch_size", "group.id", "group.id", "set by the runner"),
        ("batch_size", "transactional.id", "transactional.id", "the runner sets"),
    ] {
        assert_problem(&SUITE.replace(valid, invalid), token, message);
    }
    let without_policy = SUITE.replace("        max_deliveries: 3\n", "");
    assert_problem(&without_policy.replace("nack_id", "retry"), "retry", "DLQ policy");
    let too_long = format!("{SUITE}{}", "          - {do: flush}\n".repeat(498));
    assert_problem(&too_long, "steps", "too many steps: 501");
}

#[test]
fn a_step_must_fit_its_fields_and_the_topology() {
    let with_step = |step: &str| {
        format!(
            "kind: suite\nproperty: vary\nscenarios:\n  - id: one\n    brokers: [kafka]\n    \
             workload: {{script: {{topics: 2, steps: [{{do: send}}, {{do: {step}}}]}}}}\n"
        )
    };
    for step in [
        "send, topics: [2], shape: keyless, ms: 100, background: true",
        "open_consumer, count: 8",
        "disrupt, fault: {method: EndTxn, action: deliver_late}, count: 1, skip: 1, ms: 500",
        "stop_broker, how: paused",
    ] {
        assert_eq!(validate(&load_text(&with_step(step))), [], "{step}");
    }
    for (step, token, message) in [
        ("send, topics: [3]", "3", "out of range (1 to 2)"),
        ("send, topics: [1, 1]", "1]", "listed twice"),
        ("flush, shape: empty", "shape", "no effect on `flush`"),
        ("heal, background: true", "background", "no effect on `heal`"),
        ("open_consumer, count: 33", "33", "out of range (1 to 32)"),
        ("disrupt", "do", "missing key `fault`"),
        ("disrupt, fault: {action: delay}, count: 1", "count", "no effect on `delay`"),
        ("disrupt, fault: {method: Publish, action: delay}", "fault", "Produce"),
        ("reject", "reject", "needs a share group"),
        ("assign}, {do: subscribe", "subscribe", "manual assignment"),
        ("move_leader", "move_leader", "needs several brokers"),
    ] {
        assert_problem(&with_step(step), token, message);
    }
}

#[test]
fn the_help_fits_the_script() {
    for (step, ending) in [
        ("commit_transaction", "remove the option"),
        ("flush", "`{do: commit_transaction}`"),
        ("disrupt, fault: {method: EndTxnRequest, action: delay}", "did you mean `EndTxn`?"),
        ("disrupt, fault: {method: Zebra, action: delay}", "actions and errors"),
    ] {
        let text = format!(
            "kind: suite\nproperty: vary\nscenarios:\n  - id: one\n    brokers: [kafka]\n    \
             workload: {{script: {{producer: {{transactional.id: mine}}, \
             steps: [{{do: send}}, {{do: {step}}}]}}}}\n"
        );
        let problems = validate(&load_text(&text));
        assert!(problems.iter().any(|problem| problem.help.ends_with(ending)), "{problems:#?}");
    }
}

#[test]
fn a_key_of_an_ordinary_scenario_is_one_error() {
    for (key, value) in [
        ("workers", "{consumer: {}}"),
        ("phases", "[{name: flow, until: drained}]"),
        ("faults", "[{kill: {when: {point: before_ack}}}]"),
        ("checks", "[{drained: {}}]"),
    ] {
        let text = format!("{SUITE}    {key}: {value}\n");
        assert_problem(&text, key, &format!("`{key}` has no effect"));
        assert_eq!(validate(&load_text(&text)).len(), 1, "{key}");
    }
}

#[test]
fn a_known_deviation_names_a_promise_and_not_the_database() {
    let text = format!("{SUITE}{KNOWN}");
    assert_eq!(validate(&load_text(&text)), []);
    assert_problem(&text.replace("redelivered", "settled"), "settled", "does not run the check");
    let on_database = text.replace("server: pulsar", "server: postgres");
    assert_problem(&on_database, "postgres", "does not run on postgres");
}
