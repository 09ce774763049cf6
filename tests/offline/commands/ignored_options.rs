//! Tests that a client option without an effect causes a warning and does not reach the worker.

use std::fs;

use super::output_dirs::{edit_plan, read_json, without_engine};
use crate::binary::{CliOutput, run};

const IGNORED_BY_EVERY_WORKER: [(&str, &str); 9] = [
    ("auto.commit.enable", "true"),
    ("consume.callback.max.messages", "5"),
    ("enabled_events", "1"),
    ("log.queue", "false"),
    ("offset.store.method", "broker"),
    ("offset.store.path", "offsets"),
    ("offset.store.sync.interval.ms", "-1"),
    ("producer.delivery.report.only.error", "true"),
    ("statistics.interval.ms", "1000"),
];

/// Runs a command on a suite whose consumer has these keys.
fn run_with_consumer(command: &str, keys: &str) -> CliOutput {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("suite.yaml");
    let scenario = format!("id: s\n    brokers: [kafka]\n    workers:\n      consumer: {{{keys}}}");
    fs::write(&path, format!("kind: suite\nproperty: options\nscenarios:\n  - {scenario}\n"))
        .unwrap();
    let mut arguments: Vec<&str> = command.split(' ').collect();
    arguments.push(path.to_str().unwrap());
    without_engine(&arguments)
}

fn assert_ignored(worker: &str, keys: &str, names: &[&str]) {
    let validated = run_with_consumer(&format!("validate --workers {worker}"), keys);
    validated.expect_exit_code(0);
    let planned = run_with_consumer(&format!("plan --json --workers {worker}"), keys);
    planned.expect_exit_code(0);
    for name in names {
        let warning = format!("warning[unknown-option]: option `{name}: ");
        assert!(validated.stdout.contains(&warning), "{worker}: {}", validated.stdout);
        assert!(!planned.stdout.contains(name), "{worker} gets {name}");
    }
}

#[test]
fn no_worker_gets_an_option_that_never_has_an_effect() {
    let options =
        IGNORED_BY_EVERY_WORKER.map(|(name, value)| format!("{name}: {value}")).join(", ");
    let names = IGNORED_BY_EVERY_WORKER.map(|(name, _)| name);
    for worker in ["rust", "python", "java", "go", "node"] {
        assert_ignored(worker, &format!("options: {{kafka: {{{options}}}}}"), &names);
    }
    assert_ignored("rust", &format!("client_options: {{rdkafka: {{{options}}}}}"), &names);
}

#[test]
fn an_option_is_ignored_only_by_the_workers_that_have_no_use_for_it() {
    for (worker, name, value) in [
        ("rust", "log_level", "3"),
        ("python", "max.poll.records", "5"),
        ("python", "share.acknowledgement.mode", "explicit"),
        ("java", "share.acknowledgement.mode", "implicit"),
    ] {
        assert_ignored(worker, &format!("options: {{kafka: {{{name}: {value}}}}}"), &[name]);
    }
    let keys = "options: {kafka: {log_level: 3}}";
    let planned = run_with_consumer("plan --json --workers python", keys);
    assert!(planned.expect_exit_code(0).stdout.contains("log_level"));
    assert!(!planned.stderr.contains("no effect"), "{}", planned.stderr);
}

#[test]
fn an_ignored_option_can_be_unset_but_needs_a_valid_value_and_role() {
    let unset = "options: {kafka: {log_level: 3}}, client_options: {rdkafka: {log_level: null}}";
    let validated = run_with_consumer("validate --workers rust", unset);
    assert!(!validated.expect_exit_code(0).stdout.contains("no effect"), "{}", validated.stdout);
    for option in ["statistics.interval.ms: soon", "delivery.report.only.error: true"] {
        run_with_consumer("validate", &format!("options: {{kafka: {{{option}}}}}"))
            .expect_exit_code(2);
    }
}

#[test]
fn a_rerun_leaves_out_the_ignored_options_of_a_saved_plan() {
    let earlier = run_with_consumer("run --workers rust", "options: {kafka: {client.id: shop}}");
    edit_plan(earlier.out_dir.path(), |plan| {
        for unit in plan["units"].as_array_mut().unwrap() {
            for worker in unit["workers"].as_object_mut().unwrap().values_mut() {
                worker["options"]["kafka"]["log.queue"] = "true".into();
            }
        }
    });
    let out = tempfile::tempdir().unwrap();
    let [from, to] = [&earlier.out_dir, &out].map(|dir| dir.path().to_str().unwrap());
    let rerun = without_engine(&["rerun", from, "--out", to]);
    assert!(
        rerun.expect_exit_code(3).stderr.contains("`log.queue` has no effect"),
        "{}",
        rerun.stderr
    );
    let plan = read_json(&out.path().join("plan.json")).to_string();
    assert!(plan.contains("client.id") && !plan.contains("log.queue"));
}

#[test]
fn on_failure_with_a_client_policy_is_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("suite.yaml");
    let suite = fs::read_to_string("fixtures/suites/valid/policy-needs-shared.yaml").unwrap();
    fs::write(&path, suite.replace("on_failure: retry", "on_failure: log-and-ack")).unwrap();
    let validated = run(&["validate", path.to_str().unwrap()]);
    let warning = "warning[wrong-for-role]: `on_failure` has no effect";
    assert!(validated.expect_exit_code(0).stdout.contains(warning), "{}", validated.stdout);
}
