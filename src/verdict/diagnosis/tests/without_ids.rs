//! Diagnoses of services whose statements and rows have no event ids. The affected event is e-0002.

use super::notation::{WORKERS, faults, history};
use super::*;

const COMMIT: &str = "a commit 0 payments";
const USUAL: &str = "a commit 0 payments, a ack 2, a deliver 3, a commit 0 payments, a ack 3";

/// The event of each commit, in the order of the commits.
fn committers(items: &str) -> String {
    let serial = format!("a deliver 1, {COMMIT}, a ack 1, a deliver 2, {USUAL}");
    let (reference, history) =
        (history(&serial), history(&items.replace('#', "commit 0 payments")));
    let serial = Trace::new(&reference, &WORKERS, &[]);
    let trace = Trace::following(Some(&serial), &history, &WORKERS, &faults(), &[]);
    let mut commits = Vec::from_iter(trace.all_steps().filter(|step| step.has_effect()));
    commits.sort_by_key(|step| step.first_us);
    commits.iter().map(|step| step.event.trim_start_matches("e-000")).collect()
}

#[test]
fn commits_belong_to_the_deliveries_in_turn() {
    for (items, expected) in [
        ("a deliver 123, a #, a #, a #, a ack 123", "123"),
        ("a deliver 123, a #, a ack 123", "123"),
        ("a deliver 123, a #, a ack 12, a #, a ack 3", "123"),
        ("a deliver 123, a #, a ack 1, a ack 2, a #, a ack 3", "13"),
        ("a deliver 123, a #, a error-write 2, a #, a ack 123", "13"),
        ("a deliver 123, a #, a error-write 2, a #, a #, a ack 123", "123"),
        ("a deliver 12, a #, a killed, b deliver 12, b #, b ack 12", "12"),
        ("a deliver 12, a #, a killed, b deliver 12, b #, b #, b ack 12", "112"),
        ("a deliver 1, a #, a ack 1, relay #", "1"),
    ] {
        assert_eq!(committers(items), expected, "{items}");
    }
}

#[test]
fn deliveries_acks_and_commits_show_the_cause_of_a_loss() {
    let cases = [
        ("a ack 2, a kill_before-write 0, a killed", Some(AckBeforeWork)),
        ("a ack 2, a killed", Some(AckBeforeWork)),
        (
            "a deliver 3, a error-write 0, a ack 2, a commit 0 payments, a ack 3",
            Some(AckAfterError),
        ),
        ("a deliver 3, a error-write 0, a commit 0 payments, a ack 23", Some(CoveredByLaterAck)),
        ("a deliver 3, a commit 0 payments, a ack 23", Some(AckWithoutWork)),
        ("a new-group, a killed, b deliver 3, b commit 0 payments, b ack 23", Some(StartsAtEnd)),
        ("a commit 0 payments, a ack 2", None),
        ("a killed", None),
    ];
    assert_causes(payments(0), USUAL, &cases);
}

#[test]
fn a_backlog_is_skipped_if_a_new_group_has_started_behind_it() {
    for (items, is_skipped) in [
        ("a new-group, a deliver 24, a killed, b deliver 3, b commit 0 payments, b ack 123", true),
        ("a new-group, a deliver 24, a killed, b deliver 123, b commit 0 payments, b ack 1", false),
        ("a new-group, a deliver 24, a killed", false),
        ("a deliver 24, a killed, b deliver 3, b commit 0 payments, b ack 123", false),
    ] {
        let kind = with_trace(items, loss::skipped_backlog).map(|cause| cause.kind);
        assert_eq!(kind, is_skipped.then_some(StartsAtEnd), "{items}");
    }
}

#[test]
fn a_timer_that_acknowledges_after_an_error_or_a_lost_response_is_not_early() {
    let first_part = "a write 2, a commit 2 orders";
    let usual = format!("a alone 2, {first_part}, {COMMIT}, a ack 2");
    for fault in ["error-write", "lose_response-write"] {
        let items = format!("{first_part}, a {fault} 0, a ack 2");
        assert_causes(payments(0), &usual, &[(&items, Some(AckAfterError))]);
    }
    // The failed event is the first that the ACK covers.
    let items = "a deliver 123, a error-write 1, a commit 23 payments, a ack 123";
    let cause = with_trace(items, |trace| {
        loss::cause(&Case::new(trace, "e-0001", trace.steps(EVENT), &[]))
    });
    assert_eq!(cause.map(|cause| cause.kind), Some(AckAfterError));
}

#[test]
fn a_first_commit_also_splits_an_event_that_is_never_redelivered() {
    let cases = [
        ("a commit 0 inbox, a killed, b deliver 3, b ack 23", Some(SplitCommit)),
        ("a killed, b deliver 3, b ack 23", None),
    ];
    assert_causes(payments(0), "a commit 0 inbox, a commit 0 payments, a ack 2", &cases);
}

#[test]
fn a_commit_after_a_redelivery_shows_a_repetition() {
    let again = "a killed, b deliver 23, b commit 0 payments";
    let repeated = format!("{COMMIT}, {again}, b commit 0 payments, b ack 23");
    assert_causes(payments(2), USUAL, &[(&repeated, Some(NotIdempotent))]);
    let guarded = format!("a commit 0 inbox payments, {again}, b ack 2");
    let cases = [(guarded.as_str(), Some(WriteOutsideDeduplication))];
    assert_causes(payments(2), "a commit 0 inbox payments, a ack 2", &cases);
}

#[test]
fn a_wrong_value_follows_a_retry_or_a_restart() {
    let [restarted, shared] = ["a killed", "b join"]
        .map(|change| format!("{COMMIT}, a ack 2, {change}, b deliver 3, b commit 0 payments"));
    let cases = [
        ("a error-write 2, a commit 0 payments, a ack 2", Some(RetryChangesRows)),
        (restarted.as_str(), Some(ForgottenState)),
        (shared.as_str(), None),
    ];
    assert_causes(value("k-1", "45", Ordering::Equal), USUAL, &cases);
}

#[test]
fn a_standby_is_blamed_only_if_it_never_publishes() {
    let queued = "a commit 2 outbox, a ack 2";
    let replaced = format!("{queued}, a publish 1, a exit, b deliver 3, b ack 3");
    let resumed = format!("{replaced}, b publish 3");
    let cases = [(replaced.as_str(), Some(NoTakeover)), (resumed.as_str(), None)];
    let usual = format!("{queued}, a publish 2, a delete 2 outbox");
    assert_causes(copies(TableKind::Output, "out", 0), &usual, &cases);
}

#[test]
fn a_loss_is_not_outweighed_by_the_duplicates_of_other_events() {
    let mut table = payments(0);
    let mut add_row = |event: &str, expected, actual| {
        let events = BTreeSet::from([event.to_owned()]);
        let (fields, differing) = (Vec::new(), Vec::new());
        table.rows.push(RowChange::Count { fields, events, expected, actual, differing });
        table.writes = Ordering::Greater;
        Symptom::of_table(&table, &[])
    };
    assert_eq!(add_row("e-0001", 1, 3), Symptom::Lost);
    assert_eq!(add_row(EVENT, 0, 1), Symptom::Duplicated);
}
