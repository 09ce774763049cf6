//! Diagnoses of short histories. The affected event is e-0002.

pub(super) mod notation;
mod without_ids;

use std::cmp::Ordering;

use self::notation::{WORKERS, faults, history};
use super::CauseKind::*;
use super::*;
use crate::evidence::event::table::TableKind;

const EVENT: &str = "e-0002";
const ONE_COMMIT: &str = "a write 2, a commit 2 payments, a ack 2";

/// A table in which the row of the event occurs `actual` times instead of once.
pub(super) fn copies(kind: TableKind, name: &str, actual: usize) -> TableChanges {
    let events = BTreeSet::from([EVENT.to_owned()]);
    let row =
        RowChange::Count { fields: Vec::new(), events, expected: 1, actual, differing: Vec::new() };
    TableChanges {
        name: name.to_owned(),
        kind,
        is_judged: true,
        is_written_without_faults: true,
        writes: actual.cmp(&1),
        rows: vec![row],
    }
}

pub(super) fn payments(actual: usize) -> TableChanges {
    copies(TableKind::Database, "payments", actual)
}

pub(super) fn value(key: &str, actual: &str, writes: Ordering) -> TableChanges {
    let [key, column, expected, actual] = [key, "cents", "60", actual].map(str::to_owned);
    let owners = BTreeSet::new();
    let rows = vec![RowChange::Value { key, column, expected, actual, off_by_event: None, owners }];
    TableChanges { writes, rows, ..payments(1) }
}

/// Both histories begin with the delivery of the event to `a`.
#[track_caller]
fn assert_causes(table: TableChanges, usual: &str, cases: &[(&str, Option<CauseKind>)]) {
    let reference = history(&format!("a deliver 2, {usual}"));
    let fault_free = Trace::new(&reference, &WORKERS, &[]);
    let tables = [table];
    let symptom = Symptom::of_table(&tables[0], &tables);
    for (items, expected) in cases {
        let history = history(&format!("a deliver 2, {items}"));
        let trace = Trace::following(Some(&fault_free), &history, &WORKERS, &faults(), &tables);
        let cause = find_cause(symptom, &trace, Some(&fault_free), &tables, &BTreeSet::new());
        assert_eq!(cause.map(|cause| cause.kind), *expected, "{items}");
    }
}

#[test]
fn the_steps_around_the_ack_decide_the_cause_of_a_loss() {
    let cases = [
        ("a ack 2, a write 2, a error 2 40P01", Some(AckBeforeWork)),
        ("a write 2, a kill_before-write 2, a ack 2, a killed", Some(AckBeforeWork)),
        ("a write 2, a error-write 2, a error 2 40P01, a ack 2", Some(AckAfterError)),
        ("a error 2 40P01, a write 2, a error 2 40P01, a ack 2", Some(DroppedAfterRetries)),
        ("a write 2, a error 2 40P01, a ack 2, a exit", Some(AckAtShutdown)),
        ("a write 1, a commit 1 payments, a ack 123, a killed", Some(AckCoversUnstarted)),
        ("a write 1, a commit 1 payments, a ack-singly 123, a killed", Some(AckBeforeWork)),
        ("a error-write 1, a commit 1 payments, a write 3, a ack 123", Some(SkippedAfterError)),
        ("a write 2, a killed, b deliver 2, b ack 2", Some(SkippedOnRedelivery)),
        ("b commit 1 payments, b killed, a deliver 1, a ack 12", Some(SkippedWithDuplicates)),
        ("a commit 2 payments, a ack 2, a write 2, a delete 2 payments", Some(WriteUndone)),
        ("a error 2 40P01, a commit 3 payments, a write 2, a commit 2, a ack 2", Some(Overtaken)),
    ];
    assert_causes(payments(0), ONE_COMMIT, &cases);
}

#[test]
fn the_ack_of_an_event_that_was_published_for_a_retry_does_not_end_it() {
    let requeued = "a error 2 40P01, a publish 2, a commit 3 payments, a ack 23";
    let dropped = format!("{requeued}, a write 2, a error 2 40P01, a ack 2");
    assert_causes(payments(0), ONE_COMMIT, &[(&dropped, Some(DroppedAfterRetries))]);
}

#[test]
fn a_loss_without_evidence_has_no_cause() {
    let histories = [
        "a killed",
        "a write 2, a commit 2, a ack 2",
        "a error 2 40P01, a publish 2, a ack 2",
        "a write 2, a killed, b deliver 3, b ack 23",
    ];
    assert_causes(payments(0), ONE_COMMIT, &histories.map(|items| (items, None)));
    let skipped = ["a ack 2", "a ack 2, a error-write 3", "a ack 2, a write 3, a killed"];
    assert_causes(payments(0), ONE_COMMIT, &skipped.map(|items| (items, Some(AckWithoutWork))));
    let conflict = ("a error 2 23505, a ack 2", Some(NewEventConflicts));
    let retry = "a error 2 40P01, a write 2, a commit 2 payments, a ack 2";
    assert_causes(payments(0), ONE_COMMIT, &[conflict, (retry, Some(RetryChangesRows))]);
}

#[test]
fn an_ack_for_another_partition_is_not_taken_for_acknowledging_first() {
    let cases = [
        ("a commit 4 payments, a ack 24, a killed", Some(AckCoversUnstarted)),
        ("a ack 4, a commit 4 payments, a ack 2, a killed", Some(AckBeforeWork)),
    ];
    assert_causes(payments(0), "a ack 2, a write 2, a commit 2 payments", &cases);
}

#[test]
fn an_ack_between_the_statements_and_their_commit_is_early() {
    let killed = "a write 2, a ack 2, a killed";
    let usual = "a write 2, a ack 2, a commit 2 payments";
    assert_causes(payments(0), usual, &[(killed, Some(AckBeforeWork))]);
    assert_causes(payments(0), ONE_COMMIT, &[(killed, None)]);
}

#[test]
fn an_ack_is_put_down_to_a_later_event_only_if_that_one_was_finished() {
    let cases = [
        ("a error-write 2, a commit 3 payments, a ack 23", Some(CoveredByLaterAck)),
        ("a kill_before-write 2, a commit 3 payments, a ack 23, a killed", Some(CoveredByLaterAck)),
        (
            "a error-write 2, a commit 3 payments, a error-write 2, a ack 23",
            Some(CoveredByLaterAck),
        ),
        (
            "a error-write 2, a error-write 2, a commit 3 payments, a ack 23",
            Some(DroppedAfterRetries),
        ),
        ("a error-write 2, a commit 3 payments, a ack 2, a ack 3", Some(AckAfterError)),
        ("a error-write 2, a commit 4 payments, a ack 24", Some(AckAfterError)),
        ("a error-write 2, a commit 3 payments, a ack-singly 23", Some(AckAfterError)),
        ("a kill_before-write 2, a ack 23, a commit 3 payments, a killed", Some(AckBeforeWork)),
    ];
    assert_causes(payments(0), ONE_COMMIT, &cases);
}

#[test]
fn a_failed_attempt_that_commits_its_inbox_row_explains_a_skipped_retry() {
    for (attempt, cause) in [
        ("a error-write 2, a commit 2 inbox", Some(MarkedDespiteError)),
        ("a error-write 2, a commit 2 errors", None),
        ("a error-write 2, a deliver 2, a commit 2 inbox", None),
    ] {
        let items = format!("{attempt}, a deliver 2, a write 2, a commit 2, a ack 2");
        assert_causes(payments(0), "a commit 2 inbox payments, a ack 2", &[(&items, cause)]);
    }
}

#[test]
fn a_new_group_is_not_blamed_for_an_early_ack() {
    let cases = [
        ("a new-group, a write 2, a killed, b deliver 3, b ack 23", Some(StartsAtEnd)),
        ("a new-group, a ack 2, a write 2, a killed, b deliver 3, b ack 3", Some(AckBeforeWork)),
    ];
    assert_causes(payments(0), ONE_COMMIT, &cases);
}

#[test]
fn a_retry_that_finds_the_first_commit_shows_a_split_commit_or_a_dual_write() {
    let redelivered = "a commit 2 inbox, a killed, b deliver 2, b write 2, b commit 2, b ack 2";
    let cases = [
        (redelivered, Some(SplitCommit)),
        ("a commit 2 inbox, a error 2 40P01, a write 2, a commit 2, a ack 2", Some(SplitCommit)),
        ("a commit 2 inbox, a error 2 40P01, a ack 2", Some(AckAfterError)),
    ];
    assert_causes(payments(0), "a commit 2 inbox, a write 2, a commit 2 payments, a ack 2", &cases);
    assert_causes(payments(0), "a commit 2 inbox payments, a ack 2", &[(redelivered, None)]);

    let refused = "a commit 2 inbox, a publish 2, a error-publish 2, a ack 2";
    let cases = [(redelivered, Some(DualWrite)), (refused, Some(UnconfirmedPublish))];
    let output = copies(TableKind::Output, "out", 0);
    assert_causes(output, "a commit 2 inbox, a publish 2, a ack 2", &cases);
}

#[test]
fn an_outbox_row_in_a_transaction_of_its_own_is_a_split_commit() {
    let usual = "a commit 2 payments, a commit 2 outbox, a ack 2, relay publish 2";
    let cases = [
        ("a commit 2 payments, a error 2 40P01, a write 2, a commit 2, a ack 2", Some(SplitCommit)),
        ("a commit 2 payments, a commit 2 outbox, a ack 2", None),
    ];
    assert_causes(copies(TableKind::Output, "out", 0), usual, &cases);
}

#[test]
fn an_event_without_any_id_in_its_rows_is_found_by_its_footprint() {
    let whole = |event: u32| format!("a commit 0 orders, a commit 0 payments, a ack {event}");
    let reference = history(&format!("a deliver 12, {}, {}", whole(1), whole(2)));
    let serial = Trace::new(&reference, &WORKERS, &[]);
    let crash = "a commit 0 orders, a killed, b deliver 2, b ack 2";
    let history = history(&format!("a deliver 12, {}, {crash}", whole(1)));
    let trace = Trace::new(&history, &WORKERS, &faults());
    let tables = [payments(0)];
    assert_eq!(case::deviating(Symptom::Lost, &trace, &serial, &[&tables[0]]), [EVENT]);
    assert!(case::deviating(Symptom::Lost, &serial, &serial, &[&tables[0]]).is_empty());
    let cause = find_cause(Symptom::Lost, &trace, Some(&serial), &tables, &BTreeSet::new());
    assert_eq!(cause.map(|cause| cause.kind), Some(SplitCommit));
}

#[test]
fn a_failed_commit_of_a_broker_transaction_is_no_unconfirmed_publish() {
    let cases = [
        ("a publish 2, a ack 2, a error-publish 2 EndTxnRequest", Some(AckAfterError)),
        ("a publish 2, a ack 2, a error-publish 2 ProduceRequest", Some(UnconfirmedPublish)),
    ];
    assert_causes(copies(TableKind::Output, "out", 0), "a publish 2, a ack 2", &cases);
}

#[test]
fn a_publish_is_not_blamed_for_an_ack_that_would_come_anyway() {
    let cases = [
        ("a ack 2, a call 2, a error-publish 2", Some(AckBeforeWork)),
        ("a call 2, a ack 2, a error-publish 2, a crash", Some(AckBeforeWork)),
        ("a call 2, a error-publish 2, a ack 2, a crash", Some(AckAtShutdown)),
        ("a call 2, a error-publish 2, a ack 2, a exit", Some(UnconfirmedPublish)),
        ("a call 2, a ack 2, a error-publish 2", Some(UnconfirmedPublish)),
    ];
    assert_causes(copies(TableKind::Output, "out", 0), "a call 2, a publish 2, a ack 2", &cases);
}

#[test]
fn a_claim_that_outlives_its_process_is_an_early_mark() {
    let claimed = "a commit 2 jobs, a ack 2, a update 2 jobs";
    let usual = format!("{claimed}, a commit 2 payments, a update 2 jobs");
    let killed = format!("{claimed}, a killed");
    let unclaimed = "a commit 2 jobs, a ack 2, a killed";
    let cases = [(killed.as_str(), Some(MarkedBeforeWork)), (claimed, None), (unclaimed, None)];
    assert_causes(payments(0), &usual, &cases);
}

#[test]
fn a_claimed_job_may_wait_for_its_lease_but_a_deleted_one_cannot() {
    for (change, is_deleted) in [("update", false), ("delete", true)] {
        let history = history(&format!("a deliver 2, a commit 2 jobs, a {change} 2 jobs"));
        let cause = LikelyCause::new(MarkedBeforeWork, &Trace::new(&history, &WORKERS, &[]), EVENT);
        assert_eq!(cause.has_deleted_job(), is_deleted, "{change}");
    }
}

#[test]
fn a_later_commit_without_the_events_id_keeps_its_own_time() {
    let history = history("a deliver 2, a commit 2 outbox, a ack 2, a delete-by-key 2 outbox");
    let trace = Trace::new(&history, &WORKERS, &[]);
    let effects = trace.steps(EVENT).iter().filter(|step| step.has_effect());
    assert_eq!(Vec::from_iter(effects.map(|step| step.first_us)), [2, 4]);
}

#[test]
fn the_consumer_is_not_blamed_for_its_relay() {
    let output = || copies(TableKind::Output, "out", 0);
    let refused = "a commit 2 outbox, a ack 2, relay error-publish 2, relay delete 2 outbox";
    let passed_over = "a write 2, b write 3, b commit 3 outbox, relay publish 3, a commit 2 outbox";
    let cases = [
        (refused, Some(UnconfirmedPublish)),
        (passed_over, Some(CursorSkipsRow)),
        ("a commit 2 outbox, a killed, b deliver 2, b write 2, b commit 2, b ack 2", None),
    ];
    assert_causes(output(), "a commit 2 outbox, relay publish 2, relay delete 2 outbox", &cases);

    let late = "a commit 2 outbox, relay publish 2, relay delete 2 outbox, relay error-publish 2";
    let usual = "a commit 2 outbox, relay publish 2, relay delete 2 outbox";
    assert_causes(output(), usual, &[(late, Some(UnconfirmedPublish))]);

    let cases =
        [("a commit 2 outbox, relay delete 2 outbox, relay killed", Some(MarkedBeforeWork))];
    assert_causes(output(), "a commit 2 outbox, relay delete 2 outbox, relay publish 2", &cases);
}

#[test]
fn a_heartbeat_is_no_work_for_the_event_beside_it() {
    let usual = format!("a alone 2, a heartbeat 0 nodes, {ONE_COMMIT}");
    let redelivered = "a write 2, a killed, b deliver 2";
    let [check_in, other] =
        ["nodes", "totals"].map(|table| format!("{redelivered}, b update 0 {table}, b ack 2"));
    assert_causes(payments(0), &usual, &[(&check_in, Some(SkippedOnRedelivery)), (&other, None)]);
}

#[test]
fn an_ignored_table_has_a_heartbeat_if_all_its_statements_go_on_at_rest() {
    let check_in = "a write 2, a killed, b deliver 2, b update 0 nodes, b ack 2";
    for (statements, cause) in [
        ("a at-rest 0 nodes UPDATE", Some(SkippedOnRedelivery)),
        ("a at-rest 0 nodes DELETE, a at-work 0 nodes UPDATE", None),
    ] {
        let usual = format!("a alone 2, {statements}, {ONE_COMMIT}");
        assert_causes(payments(0), &usual, &[(check_in, cause)]);
    }
}

#[test]
fn a_consumer_is_responsible_until_it_has_queued_the_event() {
    let usual = format!("{ONE_COMMIT}, a update 2 payments");
    let unqueued = "a write 2, a kill_before-write 2, a ack 2, a update 2 nodes, a killed";
    assert_causes(payments(0), &usual, &[(unqueued, Some(AckBeforeWork))]);
}

#[test]
fn a_purge_does_not_hide_an_early_mark() {
    let marked = "a commit 2 outbox, a ack 2, a update 2 outbox";
    let usual = format!("{marked}, a publish 2, a delete 2 outbox");
    let purged = format!("{marked}, a error-publish 2, a killed, b delete 2 outbox");
    let cases = [(purged.as_str(), Some(MarkedBeforeWork))];
    assert_causes(copies(TableKind::Output, "out", 0), &usual, &cases);
}

#[test]
fn a_marker_is_found_in_a_store_whose_commits_are_unknown() {
    let cases = [
        ("a write 2, a killed, b deliver 2, b write 2, b ack 2", Some(SplitCommit)),
        ("a killed, b deliver 2, b write 2, b ack 2", None),
    ];
    assert_causes(copies(TableKind::Probe, "totals", 0), "a write 2, a ack 2", &cases);
}

#[test]
fn the_steps_between_two_effects_decide_the_cause_of_a_duplicate() {
    for (items, cause) in [
        ("a commit 2 payments, a deliver 2", Some(NotIdempotent)),
        ("a commit 2 payments inbox, a deliver 2", Some(WriteOutsideDeduplication)),
        ("a commit 2 payments, a lose_response-write 2", Some(RetryRepeatsWrite)),
        ("a write 2, b join, b deliver 2, b commit 2 payments", Some(ConcurrentDuplicate)),
        ("b join, a deliver 2, a commit 2 payments", Some(QueueSurvivesRebalance)),
        ("b join, b deliver 2, b commit 2 payments, b killed, a deliver 2", Some(NotIdempotent)),
        ("b join, a commit 2 payments, a ack 2, a deliver 2", Some(NotIdempotent)),
        ("a commit 2 payments", None),
    ] {
        let items = format!("{items}, a write 2, a commit 2 payments");
        assert_causes(payments(2), "a commit 2 payments inbox", &[(&items, cause)]);
    }
    let cases = [("a call 2, a killed, b deliver 2, b call 2", Some(RepeatedCall))];
    assert_causes(copies(TableKind::Http, "http.pay", 2), "a call 2", &cases);
}

#[test]
fn an_old_value_differs_from_a_repeated_addition_even_without_event_ids() {
    let usual = "a commit 0 payments, a ack 2";
    let items = format!("{usual}, a deliver 3, a commit 0 payments, a ack 3, a deliver 2, {usual}");
    for (actual, cause) in [("20", OldEventApplied), ("80", NotIdempotent)] {
        assert_causes(value("k-1", actual, Ordering::Greater), usual, &[(&items, Some(cause))]);
    }
}

#[test]
fn a_held_write_is_stale_if_it_replaces_a_newer_one_of_another_process() {
    let overtaken = "a kill_before-write 2, b deliver 2, b update 2 payments, b deliver 3, \
        b update 3 payments, a update 2 payments";
    for (actual, cause) in [("20", StaleState), ("80", ConcurrentDuplicate)] {
        let table = value("k-1", actual, Ordering::Greater);
        assert_causes(table, ONE_COMMIT, &[(overtaken, Some(cause))]);
    }
}

#[test]
fn state_is_stale_only_in_a_process_that_knew_the_key() {
    let cases = [
        ("a commit 1 payments, b commit 2 payments, a commit 3 payments", Some(StaleState)),
        ("a commit 1 payments, a commit 2 payments, b commit 3 payments", None),
    ];
    assert_causes(value("k-1", "40", Ordering::Equal), ONE_COMMIT, &cases);
}

#[test]
fn a_retry_explains_only_a_message_that_was_attempted_before() {
    let output = TableChanges { kind: TableKind::Output, ..value(EVENT, "0", Ordering::Equal) };
    let cases = [
        ("a publish 2, a killed, b deliver 2, b publish 2", Some(RetryChangesMessage)),
        ("a killed, b deliver 2, b publish 2", None),
    ];
    assert_causes(output, "a publish 2", &cases);
}

#[test]
fn a_stall_names_its_first_event_and_the_last_error() {
    for (items, expected) in [
        ("a commit 2 payments, a killed, b deliver 23, b error 2 23505", Some(DuplicateFails)),
        ("a error 2 40P01, a write 2, a error 2 25P02", Some(MissingRollback)),
        ("a error-write 2", Some(NoRetry)),
        ("a write 2", None),
        ("a error-write 4, a commit 4 payments, a ack 4", Some(SkippedAfterError)),
        ("a commit 4 payments, a ack 4", None),
        ("a poison 2, a deliver 2, a deliver 2", Some(EndlessRetry)),
        ("a poison 2, a deliver 2, a deliver 2, a publish 2", None),
        ("a deliver 2, a deliver 2", None),
        ("a evicted", Some(StopsAfterRebalance)),
        ("a evicted, a deliver 2", None),
        ("a killed, a evicted", None),
        ("a end, a killed, a evicted", None),
    ] {
        let history = history(&format!("a deliver 123, a ack 1, {items}"));
        let trace = Trace::new(&history, &WORKERS, &faults());
        let stall = Stall::find(&trace, &[]);
        assert_eq!(stall.event.as_deref(), Some(EVENT), "{items}");
        assert_eq!(stall.cause(&trace).map(|cause| cause.kind), expected, "{items}");
        let has_shared_count = stall.failure.as_ref().is_some_and(Step::has_shared_count);
        assert_eq!(has_shared_count, expected == Some(MissingRollback), "{items}");
    }
    let mut stall = Stall::default();
    stall.read_log("ERROR old\nSQLException: closed\n\tat ErrorHandler.run\npolling\n");
    stall.read_log(r#"{"level":"INFO","message":"joined","topics":["payment.failed"]}"#);
    assert_eq!(stall.last_error.as_deref(), Some("SQLException: closed"));
}

#[test]
fn a_cause_takes_in_its_consequences_but_no_unexplained_failure() {
    let history = history("a deliver 2");
    let trace = Trace::new(&history, &WORKERS, &[]);
    let kinds = [Some(DroppedAfterRetries), None, Some(StartsAtEnd), Some(AckAfterError), None];
    let diagnoses = kinds.map(|kind| Diagnosis {
        race: None,
        symptom: Symptom::Lost,
        cause: kind.map(|kind| LikelyCause::new(kind, &trace, EVENT)),
        stall: None,
        blame: None,
        needs_no_fault: false,
        event: None,
        conditions: BTreeSet::new(),
        mechanism: super::Mechanism::default(),
        complexity: super::Complexity::default(),
    });
    assert_eq!(group(&diagnoses.each_ref()), [vec![3, 0], vec![2], vec![1, 4]]);
}

#[test]
fn a_handler_answers_for_each_of_its_transactions() {
    let skipped = "a commit 2 payments, a killed, b deliver 2, b write 2, b commit 2, b ack 2";
    let swallowed = "a commit 2 payments, a error-write 2, a ack 2";
    let inline = "a commit 2 payments, a delete 2 payments, a ack 2";
    let cases = [(skipped, Some(SplitCommit)), (swallowed, Some(AckAfterError))];
    assert_causes(payments(0), inline, &cases);
    let in_background = "a commit 2 payments, a ack 2, a delete 2 payments";
    assert_causes(payments(0), in_background, &[(skipped, None), (swallowed, None)]);

    let cases = [
        ("a error-write 2, a commit 2 inbox, a ack 2", Some(AckAfterError)),
        ("a error-write 2, a commit 2 parked, a ack 2", None),
    ];
    assert_causes(payments(0), "a delete 2 payments, a commit 2 inbox, a ack 2", &cases);
}

#[test]
fn work_under_the_id_of_an_earlier_event_belongs_to_the_later_one() {
    let order = "a commit 2 orders, a ack 2, a alone 3, a deliver 3, a write 2, a commit 2 inbox";
    let usual = format!("{order}, a commit 2 payments, a ack 3");
    for (rest, cause) in [
        ("a error 2 40001, a write 2, a commit 2, a ack 3", SplitCommit),
        ("a kill_before-write 2, a killed, b deliver 3, b write 2, b ack 3", SplitCommit),
        ("a ack 3, a kill_before-write 2, a killed", AckBeforeWork),
    ] {
        assert_causes(payments(0), &usual, &[(&format!("{order}, {rest}"), Some(cause))]);
    }
    let created = "a commit 2 payments, a ack 2, a alone 3, a deliver 3";
    let usual = format!("{created}, a delete 2 payments, a ack 3");
    let swallowed = format!("{created}, a error-write 3, a ack 3");
    let undeleted = TableChanges { writes: Ordering::Less, ..payments(2) };
    assert_causes(undeleted, &usual, &[(&swallowed, Some(AckAfterError))]);
}

fn with_trace<T>(items: &str, read: impl FnOnce(&Trace<'_>) -> T) -> T {
    read(&Trace::new(&history(items), &WORKERS, &faults()))
}

#[test]
fn a_missing_table_is_a_cause_unless_the_service_expects_it() {
    let dropped = "a error 2 42P01, a ack 2";
    let created = "a error 2 42P01, a commit 2 payments";
    for (usual, items, is_cause) in
        [(ONE_COMMIT, dropped, true), (ONE_COMMIT, created, false), (created, dropped, false)]
    {
        let reference = history(usual);
        let serial = Trace::new(&reference, &WORKERS, &[]);
        let cause = with_trace(items, |trace| whole_run::missing_table(trace, &serial));
        assert_eq!(cause.is_some(), is_cause, "{items}");
    }
}

#[test]
fn a_lower_sum_is_a_repetition_if_only_duplicates_changed_it() {
    let table = value("k-1", "40", Ordering::Less);
    for (second_batch, event) in [
        ("b deliver 12, b commit 12, b commit 0 payments", Some(EVENT)),
        ("b deliver 123, b commit 123, b commit 0 payments", None),
        ("b deliver 12, b commit 12", None),
    ] {
        let items = format!("a deliver 12, a commit 1 inbox, a commit 2, {second_batch}");
        let cause = with_trace(&items, |trace| whole_run::applied_duplicates(trace, &[&table]));
        assert_eq!(cause.map(|cause| cause.event).as_deref(), event, "{items}");
    }
}
