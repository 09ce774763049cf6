//! Plans that `try` generates, and the options that it refuses.

use std::error::Error;
use std::path::Path;

use clap::{Command, FromArgMatches};

use super::*;
use crate::commands::runner::guide::start_early;
use crate::commands::try_command::PlanError;
use crate::plan::{Cell, Plan, Unit};

pub(super) fn parse(dir: &Path, line: &str) -> Result<ServiceTest, OptionError> {
    let parser = ServiceOptions::augment_args(TryArguments::augment_args(Command::new("try")));
    let line = format!("try --dir DIR/try {line}").replace("DIR", &dir.to_string_lossy());
    let matches = parser.try_get_matches_from(shlex::split(&line).expect("words")).expect("valid");
    let options = ServiceOptions::from_arg_matches(&matches).expect("valid");
    let arguments = TryArguments::from_arg_matches(&matches).expect("valid");
    arguments.to_test(&options)
}

fn draft_plan(dir: &Path, line: &str) -> Result<Plan, Box<dyn Error>> {
    Ok(parse(dir, line)?.plan_draft()?.plan)
}

/// The draft plan with `--against OLD --accept payments.note`.
pub(super) fn plan_against(mut test: ServiceTest, old: &str) -> Result<Plan, PlanError> {
    let arguments = LoopArguments {
        against: vec![old.to_owned()],
        accept: vec![String::from("payments.note")],
        ..LoopArguments::default()
    };
    let version = against::old_version(&arguments, &test);
    test.service.old_version = version.expect("a valid value");
    Ok(test.plan_draft()?.plan)
}

/// The subject of a scenario, and the first serial run that it is compared with.
pub(super) fn subject_and_reference<'a>(plan: &'a Plan, scenario: &str) -> [&'a Unit; 2] {
    let is_wanted = |cell: &&Cell| cell.scenario == scenario;
    let cell = plan.cells.iter().find(is_wanted).expect(scenario);
    [&cell.subject, &cell.baseline].map(|id| plan.unit(id).expect("a planned unit"))
}

#[test]
fn only_the_comparison_of_results_has_the_old_version_as_its_reference() {
    let dir = tempfile::tempdir().expect("a directory");
    let line = "--broker kafka --message {event} --image billing:2 --pin kafka=4.3.1,postgres=17";
    let versions_of = |unit: &Unit| {
        let image = unit.services().find_map(|service| service.image.clone()).expect("an image");
        format!("{image} {} {}", unit.server.pin, unit.database.pin)
    };
    let new = "billing:2 4.3.1 17";
    for (value, old) in [
        ("image=billing:1", "billing:1 4.3.1 17"),
        ("kafka=4.1.2", "billing:2 4.1.2 17"),
        ("postgres=15", "billing:2 4.3.1 15"),
    ] {
        let plan = plan_against(parse(dir.path(), line).expect("a test"), value).expect("a plan");
        let compared = subject_and_reference(&plan, "try/upgrade-same-results");
        assert_eq!(compared.map(versions_of), [new, old], "{value}");
        let ordinary = subject_and_reference(&plan, "try/published-twice");
        assert_eq!(ordinary.map(versions_of), [new, new], "{value}");

        // An accepted change must not hide what a fault does to that column.
        let ignored_in = |unit: &Unit| unit.state_check().expect("a state check").ignore.clone();
        assert_eq!(ignored_in(compared[0]), ["payments.note"]);
        assert_eq!(ignored_in(ordinary[0]), [""; 0]);
    }
}

#[test]
fn every_service_option_reaches_the_plan() {
    let dir = tempfile::tempdir().expect("a directory");
    std::fs::write(dir.path().join("s"), r#"{"value": {"a":1}} {"base64": "AP8="}"#)
        .expect("a file");
    let line = "--migrate mig --ignore t.c --topic in,more --group g --broker-port 1234 \
        --database-port 4321 --database-name shop --database-user app --key k{uuid} --header h=no \
        --samples DIR/s --image i --dlq {topic}.dead --retry-topic later --poison bad \
        --publish-timeout 9 --redrive 'red rive' --output out --relay rel --producer pro \
        --unset-env TOPIC,DLQ \
        --single-instance --settle 11 --timeout 77 --pin postgres=15 --env 'V=${x}: y'";
    let expected = r#"["mig"] ["t.c"] ["in","more"] "group":"g" :1234 :4321 "shop" "app" "k{uuid}"
        {"h":"no"} "AP8=" "{\"a\":1}" "image":"i" {topic}.dead "later" "bad" timeout_s":9
        "unset_env":["TOPIC","DLQ"]
        ["red","rive"] ["out"] ["rel"] ["pro"] "settle_s":11 "deadline_s":77 "pin":"15" "${x}:"#;
    for broker in BrokerKind::ALL {
        let plan = draft_plan(dir.path(), &format!("--broker {broker} {line}")).expect("a plan");
        let json = serde_json::to_string(&plan).expect("JSON");
        expected.split_whitespace().for_each(|part| assert!(json.contains(part), "{part}"));
        let skipped = plan.cells.iter().filter(|cell| cell.unsupported.is_some());
        let with_second_instance = [
            "rebalance-and-back",
            "slow-commit",
            "rebalance-write",
            "ack-timeout",
            "failing-then-rebalance",
        ];
        let skipped: Vec<&str> = skipped.map(|cell| &cell.scenario["try/".len()..]).collect();
        assert_eq!(skipped, with_second_instance);
        // The plain, partitioned and poisoned workloads have three fault-free runs and a control.
        assert_eq!(plan.units.len(), plan.cells.len() - skipped.len() + 3 * 4);
    }
}

#[test]
fn a_quick_run_needs_one_workload_and_tests_the_dlq_and_the_redrive() {
    let dir = tempfile::tempdir().expect("a directory");
    let line = |options: &str| format!("--broker kafka --message {{event}} --quick {options}");
    let ids_with = |options: &str| {
        let listed = parse(dir.path(), &line(options)).expect("a test").list();
        Vec::from_iter(listed.expect("scenarios").into_iter().map(|(id, _)| id))
    };
    let plan = draft_plan(dir.path(), &line("-- true")).expect("a plan");
    for id in ids_with("-- true") {
        let [_, reference] = subject_and_reference(&plan, &format!("try/{id}"));
        assert_eq!(reference.id, plan.cells[0].baseline, "{id}");
    }
    let ids = ids_with("--dlq {topic}.dead --poison bad --redrive true -- true");
    for id in ["missing-dlq", "dlq-refused", "redrive-killed-before-publish"] {
        assert!(ids.iter().any(|other| other == id), "{ids:?}");
    }
}

#[test]
fn one_likely_failure_precedes_the_long_waits_and_under_fail_fast_all_do() {
    let dir = tempfile::tempdir().expect("a directory");
    let plan = draft_plan(dir.path(), "--broker kafka --message {event} -- true").expect("a plan");
    let subjects = |ids: [&str; 4]| ids.map(|id| subject_and_reference(&plan, id)[0].clone());
    let first = "try/published-twice";
    let [other, likely, long] = ["try/old-event", "try/ack-timeout", "try/traffic-idle-gap"];
    for (on_failure, expected) in [
        (OnFailure::GoOn, [first, long, likely, other]),
        (OnFailure::StartNoMore, [likely, first, other, long]),
    ] {
        let mut units = subjects([other, likely, long, first]);
        start_early(&[first, likely].map(String::from).into(), on_failure, &plan, &mut units);
        assert_eq!(units.map(|unit| unit.id), subjects(expected).map(|unit| unit.id));
    }
}

#[test]
fn a_query_reaches_the_plan_unchanged() {
    let dir = tempfile::tempdir().expect("a directory");
    let queries = [
        "SELECT a, \"B\" FROM t WHERE c = '${x}' OR d = $$ {key}: # \\ $$;\n-- none",
        "SELECT '$${y}', '{1,2}'",
    ];
    let [first, second] = queries.map(|query| shlex::try_quote(query).expect("no zero byte"));
    let line = format!("--broker kafka --message {{event}} --expect {first} --expect {second}");
    let plan = draft_plan(dir.path(), &format!("{line} -- true")).expect("a plan");
    let check = plan.units.iter().find_map(|unit| unit.state_check()).expect("a state check");
    assert_eq!(check.expect, queries);
}

#[test]
fn a_run_publishes_the_placeholder_of_a_command_as_text() {
    let dir = tempfile::tempdir().expect("a directory");
    let line = "--broker kafka --message {event}:{topic} -- true";
    let plan = draft_plan(dir.path(), line).expect("a plan");
    assert!(!plan.cells.is_empty());
}

#[test]
fn mistakes_are_refused_before_anything_is_written() {
    let dir = tempfile::tempdir().expect("a directory");
    for (line, expected) in [
        ("--env URL={jdbc} -- true", "unknown placeholder `{jdbc}`"),
        ("--only nothing -- true", "unknown scenario `nothing`"),
        ("--only redrive -- true", "unknown scenario `redrive`: add `--redrive`"),
        ("--only replay --skip rep -- true", "--skip leaves out every scenario"),
        ("--probe 'a=true {http:pay}' -- true", "add `--http pay`"),
        ("--topic 'a b' -- true", "invalid topic name `a b`"),
        ("--database-name ackproof -- true", "is reserved"),
        ("--schema DIR -- true", "has no .sql files"),
        ("--migrate no-such-program -- true", "not found"),
        ("", "no service given"),
    ] {
        let line = format!("--broker kafka --message {{event}} {line}");
        let error = draft_plan(dir.path(), &line).expect_err("refused").to_string();
        assert!(error.contains(expected) && !dir.path().join("try").exists(), "{error}");
    }
}

#[test]
fn the_rerun_command_names_the_worker_and_keeps_the_image_source() {
    let rerun = |images: &str| {
        let line = format!("--broker kafka --message {{event}} --images {images} -- true");
        parse(Path::new("a"), &line).expect("a service").run_command().join(" ")
    };
    assert_eq!(rerun("auto"), "ackproof run a/try --workers rust");
    for images in ["local", "upstream"] {
        assert_eq!(rerun(images), format!("{} --images {images}", rerun("auto")));
    }
}

#[test]
fn the_draft_suite_can_reproduce_the_fault_free_cell() {
    let dir = tempfile::tempdir().expect("a directory");
    let plan = draft_plan(dir.path(), "--broker kafka --message {event} -- true").expect("a plan");
    let first = &plan.cells[0];
    let id = first.id.replace(&first.scenario, "try/fault-free");
    let cell = plan.cells.iter().find(|cell| cell.id == id).expect("a fault-free cell");
    assert_eq!(cell.baseline, first.baseline);
}

#[test]
fn findings_name_the_group_of_the_service() {
    let dir = tempfile::tempdir().expect("a directory");
    for (group, destination) in [("billing", "billing"), ("Shop.Billing", "shop-billing")] {
        let line = format!("--broker kafka --message {{event}} --group {group} -- true");
        let plan = draft_plan(dir.path(), &line).expect("a plan");
        assert!(plan.units.iter().all(|unit| unit.scope.destinations.iter().eq([destination])));
    }
}

#[test]
fn no_option_needs_a_topic_that_can_be_discovered() {
    let dir = tempfile::tempdir().expect("a directory");
    for broker in BrokerKind::ALL {
        for option in ["--poison bad", "--redrive true", "--relay true", "--only output-refused"] {
            let line = format!("--broker {broker} --message {{event}} {option} -- true");
            parse(dir.path(), &line).expect(&line).check().expect(&line);
        }
    }
}

#[test]
fn every_scenario_of_a_pipeline_can_be_planned_with_all_its_services() {
    let dir = tempfile::tempdir().expect("a directory");
    let compose = serde_json::json!({"files": ["compose.yaml"], "service": "orders"});
    let subscriptions = serde_json::json!([{"topic": "placed", "group": "billing"}]);
    for broker in BrokerKind::ALL {
        let line = format!("--broker {broker} --message {{event}} --env A=b --thorough -- true");
        let mut test = parse(dir.path(), &line).expect("a test");
        test.service.consumer.compose = serde_json::from_value(compose.clone()).expect("Compose");
        let shared = test.service.consumer.clone();
        test.service = test.service.with_others(&["relay", "billing"].map(String::from), &shared);
        test.service.consumer.outputs.push(String::from("placed"));
        let billing = &mut test.service.others[1].program;
        billing.subscriptions = serde_json::from_value(subscriptions.clone()).expect("a list");

        let plan = test.plan_draft().expect("a plan").plan;
        for id in ["try/old-event-placed", "try/billing-killed-after-commit"] {
            assert!(plan.cells.iter().any(|cell| cell.scenario == id), "{id}");
        }
        for unit in &plan.units {
            assert_eq!(unit.services().filter(|service| service.env["A"] == "b").count(), 3);
            assert!(unit.workers["billing"].is_downstream(), "{}", unit.id);
            assert_eq!(unit.scope.destinations.len(), 1);
        }
    }
}
