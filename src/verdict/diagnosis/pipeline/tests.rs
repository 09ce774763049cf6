//! Diagnoses of a pipeline: the API `a`, a relay, and the consumer `b` of the topic `orders`.

use std::cmp::Ordering;

use super::super::CauseKind::{self, *};
use super::super::tests::notation::{WORKERS, faults, history};
use super::super::tests::{copies, payments, value};
use super::*;
use crate::checks::service::failed_requests::may_follow_message;
use crate::evidence::event::table::TableKind;

const API: &str = "a commit 0 orders outbox, a respond 2 201";
const RELAY: &str = "relay send 2 orders, relay delete 0 outbox";
const CONSUMER: &str = "b deliver 2, b write 2, b commit 2 payments, b ack 2";

#[track_caller]
fn assert_blame(
    usual: &[&str],
    scenario: &[&str],
    tables: &[TableChanges],
    expected: Option<(&str, CauseKind)>,
) {
    let [reference, failed] =
        [usual, scenario].map(|parts| history(&format!("b reads 0 orders, {}", parts.join(","))));
    let faults = faults();
    let trace = &Trace::new(&failed, &WORKERS, &faults);
    let fault_free = &Trace::new(&reference, &WORKERS, &[]);
    let pipeline = Pipeline { services: &WORKERS, faults: &faults, trace, fault_free, tables };
    let found = pipeline.diagnose();
    let found = found.map(|(blame, _, cause)| (blame.service, cause.map(|cause| cause.kind)));
    assert_eq!(found, expected.map(|(service, kind)| (service.to_owned(), Some(kind))));
}

fn unpublished() -> [TableChanges; 2] {
    [payments(0), copies(TableKind::Output, "topic orders", 0)]
}

#[test]
fn a_missing_message_is_the_fault_of_the_first_service_that_did_less() {
    let killed = ["a commit 0 orders, a respond 2, a killed"];
    let dual_write = ["a commit 0 orders, a send 2 orders, a respond 2 201", CONSUMER];
    assert_blame(&dual_write, &killed, &unpublished(), Some(("a", DualWriteInApi)));

    let with_reply = [dual_write[0], CONSUMER, "a deliver 2, a delete 2 orders"];
    assert_blame(&with_reply, &killed, &unpublished(), Some(("a", DualWriteInApi)));

    let two_commits = ["a commit 0 orders, a commit 0 outbox, a respond 2 201", RELAY, CONSUMER];
    assert_blame(&two_commits, &killed, &unpublished(), Some(("a", SplitRequest)));

    let marks_first = [API, "relay delete 0 outbox, relay send 2 orders", CONSUMER];
    let killed = [API, "relay delete 0 outbox, relay killed"];
    assert_blame(&marks_first, &killed, &unpublished(), Some(("relay", MarkedBeforeWork)));
}

#[test]
fn a_copy_from_a_killed_relay_is_the_fault_of_the_consumer_that_applies_it() {
    let crash = "relay send 2 orders, relay lose_response-publish 2, relay killed";
    let scenario = [API, crash, CONSUMER, RELAY, CONSUMER];
    assert_blame(&[API, RELAY, CONSUMER], &scenario, &[payments(2)], Some(("b", NotIdempotent)));
}

#[test]
fn a_consumer_is_diagnosed_without_the_commits_of_the_other_services() {
    let marker = "b deliver 2, b write 2, b commit 2 inbox";
    let usual = [API, RELAY, marker, "b commit 0 payments, b ack 2"];
    let scenario = [API, RELAY, marker, "b deliver 2, b write 2, b ack 2"];
    assert_blame(&usual, &scenario, &[payments(0)], Some(("b", SplitCommit)));
}

#[test]
fn a_sum_up_to_a_repeated_event_is_a_stale_snapshot() {
    let newer = "b deliver 3, b commit 3 payments, b ack 3";
    let scenario = [API, RELAY, CONSUMER, newer, CONSUMER];
    let tables = [value("k-1", "30", Ordering::Greater)];
    assert_blame(&scenario[..4], &scenario, &tables, Some(("b", OldEventApplied)));
}

#[test]
fn no_service_is_named_without_evidence() {
    let usual = [API, RELAY, CONSUMER];
    let tables = [value("k-1", "25", Ordering::Equal)];
    assert_blame(&usual, &[API, "relay error-publish 2", RELAY, CONSUMER], &tables, None);
    assert_blame(&usual, &[API, RELAY, "b deliver 3", CONSUMER], &tables, None);
}

#[test]
fn an_api_that_also_consumes_has_its_own_writes_for_messages() {
    let history = history("a commit 0 orders, a deliver 2, a commit 0 trials, a commit 0 orders");
    let follows_message =
        history.committed_writes().map(|write| may_follow_message(&history, write));
    assert_eq!(Vec::from_iter(follows_message), [false, true, false]);
}
