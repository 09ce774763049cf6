//! Tests the cells and units of scenarios with a script.

use std::path::Path;

use serde_json::json;

use crate::checks::PinSubject;
use crate::checks::spec::script::{Action, CAPABILITY, TOPICS_CAPABILITY};
use crate::names::{BrokerKind, ServerKind};
use crate::plan::external::{self, BrokerSettings};
use crate::plan::tests::fixture_suite;
use crate::plan::{Cell, Request, SubjectMode, Unit, build};
use crate::suite::definition::manifest::{self, ClientManifest};

/// A request with a worker that can run every script of the suite until `edit` changes its clients.
fn request(edit: fn(&mut ClientManifest)) -> Request {
    let mut worker = manifest::load(Path::new("fixtures/suites/valid/worker.yaml")).unwrap();
    for client in worker.clients.values_mut() {
        client.capabilities.extend([CAPABILITY, "dead_letter_policy"].map(str::to_owned));
        let vary = json!({"calls": ["nack_id", "retry"], "thread_safe": ["ack"]});
        client.vary = serde_json::from_value(vary).unwrap();
        edit(client);
    }
    // These sets differ only in the database.
    let sets = vec![String::from("new"), String::from("mixed")];
    Request { sets, manifests: vec![worker], ..Request::default() }
}

fn calls(unit: &Unit) -> Vec<(Action, Option<u32>)> {
    unit.script().unwrap().steps.iter().map(|step| (step.action, step.count)).collect()
}

#[test]
fn cells_on_one_server_share_a_baseline_and_a_control() {
    let plan = build(&fixture_suite("script"), &request(|_| {})).unwrap();
    let [nack, retry, commit] = plan.cells.as_slice() else { panic!("{:#?}", plan.cells) };
    assert_eq!((&nack.baseline, &nack.controls), (&retry.baseline, &retry.controls));
    assert_eq!(commit.baseline, "script-baseline@kafka-4.3.1+rdkafka");
    assert_eq!(plan.units.len(), 8, "four subjects, and two more units for each broker");

    let baseline = plan.unit(&nack.baseline).unwrap();
    assert_eq!(calls(baseline), [(Action::Send, Some(3)), (Action::Receive, Some(3))]);
    let control = plan.unit(&nack.controls[0].unit).unwrap();
    assert_eq!(calls(control), [(Action::Send, Some(2)), (Action::SendAndLose, Some(1))]);
    assert_eq!(nack.controls[0].caught_by, "delivered");
    for shared in [baseline, control] {
        assert_eq!(shared.server, plan.unit(&nack.subject).unwrap().server);
        assert_eq!((shared.topology.partitions, shared.workload.events), (1, 3));
        assert!(shared.topology.dead_letter.is_none() && shared.topology.settings.is_empty());
    }
    assert_eq!(nack.known[0].check, "no_needless_redelivery");
    assert_eq!(plan.unit(&nack.subject).unwrap().retry_topic_destination(), None);
    assert_eq!(plan.unit(&retry.subject).unwrap().retry_topic_destination(), Some("work"));
}

#[test]
fn a_script_has_no_workers_and_no_database_pin() {
    let plan = build(&fixture_suite("script"), &request(|_| {})).unwrap();
    assert!(plan.cells.iter().all(|cell| cell.database_pin.is_empty()));
    for unit in &plan.units {
        assert!(unit.workers.is_empty() && unit.phases.is_empty() && unit.checks.is_empty());
        let [broker, client] = unit.scope.pins.as_slice() else { panic!("{}", unit.id) };
        assert_eq!(broker.subject, PinSubject::Server(ServerKind::from(unit.broker)));
        assert!(matches!(client.subject, PinSubject::Client(_)));
    }
}

#[test]
fn a_cell_is_unsupported_without_a_capability_or_a_call() {
    let missing = |edit: fn(&mut ClientManifest)| -> Vec<String> {
        let plan = build(&fixture_suite("script"), &request(edit)).unwrap();
        let capability = |cell: Cell| cell.unsupported.map(|lack| lack.capability);
        plan.cells.into_iter().map(|cell| capability(cell).unwrap_or_default()).collect()
    };
    let no_calls = format!("worker support for {CAPABILITY}");
    assert_eq!(missing(|client| client.capabilities.clear()), [no_calls.as_str(); 3]);
    assert_eq!(
        missing(|client| client.vary = None),
        ["call nack_id", "call ack from several threads", ""]
    );
    assert_eq!(
        missing(|client| client.capabilities.retain(|name| name != "dead_letter_policy")),
        ["dead_letter_policy", "dead_letter_policy", ""]
    );
}

#[test]
fn a_worker_gets_only_the_fields_and_calls_that_it_lists() {
    let suite = fixture_suite("script-faults");
    let request = request(|client| {
        client.vary = serde_json::from_value(json!({"calls": ["commit_transaction"]})).unwrap();
    });
    let plan = build(&suite, &request).unwrap();
    let missing = |scenario: &str| {
        let cell = plan.cells.iter().find(|cell| cell.id.contains(scenario));
        cell.unwrap().unsupported.clone().unwrap().capability
    };
    assert_eq!(missing("several-topics"), format!("worker support for {TOPICS_CAPABILITY}"));
    assert_eq!(missing("refused-commit"), "call begin_transaction");
}

#[test]
fn an_option_that_the_client_rejects_is_reported_in_the_script() {
    let request = request(|client| {
        if let Some(options) = &mut client.options {
            options.producer.clear();
        }
    });
    let problems = build(&fixture_suite("script"), &request).unwrap_err();
    assert_eq!(problems[0].message, "the client `rdkafka` has no option `linger.ms`");
    assert!(problems[0].rendered.contains("producer: {linger.ms: 5}"), "{}", problems[0]);
    assert!(!problems[0].help.contains("client_options"), "{}", problems[0]);
}

#[test]
fn the_shared_control_can_be_the_subject() {
    let request = Request { subjects: SubjectMode::OnlyControls, ..request(|_| {}) };
    let plan = build(&fixture_suite("script"), &request).unwrap();
    assert_eq!((plan.cells.len(), plan.units.len()), (3, 4));
    assert_eq!(plan.cells[2].subject, "script-baseline@kafka-4.3.1+rdkafka~lost-publish");
}

#[test]
fn a_cluster_must_accept_the_session_timeout_of_a_script() {
    let missing = |minimum_ms: u64| {
        let plan = build(&fixture_suite("script"), &request(|_| {})).unwrap();
        let declared = json!({"group.min.session.timeout.ms": minimum_ms});
        let settings: BrokerSettings = serde_json::from_value(declared).unwrap();
        let mut plan = external::restrict(plan, "cluster.yaml", BrokerKind::Kafka, &settings);
        plan.cells.remove(0).unsupported
    };
    assert_eq!(missing(6000), None);
    let reason = missing(6001).unwrap().reason;
    assert!(reason.contains("`group.min.session.timeout.ms: 6000`"), "{reason}");
}
