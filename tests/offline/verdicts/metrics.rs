//! Tests a cell's metrics: its lost, duplicated and reordered events, its counts with their
//! evidence sources, and its durations.

use ackproof::CellReport;
use ackproof::internals::{
    Bound, CallOutcome, Counts, Event, EventSet, EvidenceSource, Failpoint, Operation, ReadKind,
    Role, SourcedCount, TopicCounts, TopicRole, audited_changes,
};

use crate::history_builder::*;
use crate::run_fixture::*;

const CONSUMER: &str = "consumer/1";

/// Judges a subject that has this history and only one lenient check.
fn report_for(history: HistoryBuilder) -> CellReport {
    let mut fixture = RunFixture::new();
    fixture.unit_mut(SUBJECT).checks = vec![effects_check(EventSet::All, Bound::AtMost(9))];
    fixture.unit_histories.insert(SUBJECT.to_owned(), history);
    fixture.cell_report()
}

fn sourced(value: u64, source: EvidenceSource) -> Option<SourcedCount> {
    Some(SourcedCount { value, grade: source })
}

/// Event 1 is processed, 2 duplicated, 3 dead-lettered and 4 lost. Event 5 may have been published.
fn five_events() -> HistoryBuilder {
    let source_log = [(1, "0@0"), (2, "0@1"), (3, "0@2"), (4, "0@3")];
    HistoryBuilder::new()
        .extend([planned(1), planned(2), poison(3), planned(4), planned(5)])
        .extend([confirmed(1, "0@0"), confirmed(2, "0@1"), confirmed(3, "0@2")])
        .and(publish_result(5, CallOutcome::Unknown, None))
        .and(started("redriver/1", Role::Redriver))
        .extend([received(CONSUMER, 1), received(CONSUMER, 2), received("consumer/2", 2)])
        .extend([received(CONSUMER, 3), received("redriver/1", 3)])
        .extend(with_keys(final_read(TopicRole::Source, &source_log)))
        .extend(final_read(TopicRole::DeadLetter, &[(3, "0@0"), (3, "0@1")]))
        .and(final_cursor(committed(4)))
        .extend([effect(1, CONSUMER, 1), effect(2, CONSUMER, 2), effect(3, "consumer/2", 2)])
        .and(Event::QuarantineRow {
            event: event_id(1),
            destination: DESTINATION.to_owned(),
            fingerprint: String::from("other"),
        })
        .and(reads_done())
}

#[test]
fn each_count_has_its_value_and_evidence_source() {
    let Counts {
        published,
        confirmed,
        unknown,
        deliveries,
        effects,
        duplicates,
        conflicts,
        dead_letters_ever,
        dead_letters_unresolved,
        backlog,
        lost,
        unresolved,
    } = report_for(five_events()).counts;
    assert_eq!(published, sourced(4, EvidenceSource::Broker));
    assert_eq!(confirmed, sourced(3, EvidenceSource::Broker));
    assert_eq!(unknown, sourced(1, EvidenceSource::Claimed));
    assert_eq!(deliveries, sourced(4, EvidenceSource::Claimed));
    assert_eq!(effects, sourced(3, EvidenceSource::Database));
    assert_eq!(duplicates, sourced(1, EvidenceSource::Database));
    assert_eq!(conflicts, sourced(1, EvidenceSource::Database));
    assert_eq!(dead_letters_ever, sourced(1, EvidenceSource::Broker));
    assert_eq!(dead_letters_unresolved, sourced(1, EvidenceSource::Broker));
    assert_eq!(backlog, sourced(0, EvidenceSource::Broker));
    assert_eq!(lost, sourced(1, EvidenceSource::Database));
    // The dead-lettered event and the lost one.
    assert_eq!(unresolved, sourced(2, EvidenceSource::Database));
}

#[test]
fn count_that_was_not_observed_is_absent_rather_than_zero() {
    assert_eq!(report_for(HistoryBuilder::new()).counts, Counts::default());

    let without_final_reads = five_events()
        .without(|event| matches!(event, Event::Settle { .. } | Event::LogRead { .. }));
    let counts = report_for(without_final_reads).counts;
    assert_eq!((counts.effects, counts.duplicates, counts.conflicts), (None, None, None));
    assert_eq!((counts.backlog, counts.lost, counts.unresolved), (None, None, None));
    // Until the log is read, producer acknowledgments are only self-reported.
    assert_eq!(counts.confirmed, sourced(3, EvidenceSource::Claimed));

    let without_dlq_read = five_events().without(|event| match event {
        Event::LogEntry(entry) => entry.topic == TopicRole::DeadLetter,
        Event::LogRead { topic, .. } => *topic == TopicRole::DeadLetter,
        _ => false,
    });
    let counts = report_for(without_dlq_read.clone()).counts;
    assert_eq!((counts.dead_letters_ever, counts.dead_letters_unresolved), (None, None));

    // The broker counted two dead letters, but none is left to read or to resolve.
    let with_emptied_dlq = without_dlq_read
        .and(dlq_counts(ReadKind::During, 2, &[]))
        .and(dlq_counts(ReadKind::Final, 0, &[]))
        .extend(final_read(TopicRole::DeadLetter, &[]));
    let counts = report_for(with_emptied_dlq).counts;
    assert_eq!(counts.dead_letters_ever, sourced(2, EvidenceSource::Broker));
    assert_eq!(counts.dead_letters_unresolved, sourced(0, EvidenceSource::Broker));
    assert_eq!(counts.lost, sourced(2, EvidenceSource::Database));
}

#[test]
fn empty_dead_letter_topic_is_an_observed_zero() {
    let history =
        HistoryBuilder::new().and(planned(1)).extend(final_read(TopicRole::DeadLetter, &[]));
    let counts = report_for(history.clone()).counts;
    assert_eq!(counts.dead_letters_ever, sourced(0, EvidenceSource::Broker));
    // Messages in the source topic are not dead letters.
    let Event::TopicCounts(source_stats) = source_counts(0) else { unreachable!() };
    let source_stats = TopicCounts { messages_in: Some(5), ..source_stats };
    let counts = report_for(history.and(Event::TopicCounts(source_stats))).counts;
    assert_eq!(counts.dead_letters_ever, sourced(0, EvidenceSource::Broker));
}

#[test]
fn events_without_an_effect_are_unresolved() {
    let history = HistoryBuilder::new()
        .extend([planned(1), planned(2), planned(3)])
        .extend([confirmed(1, "0@0"), confirmed(2, "0@1"), confirmed(3, "0@2")])
        .extend(final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (3, "0@2")]))
        .and(final_cursor(committed(1)))
        .extend([effect(1, CONSUMER, 1), reads_done()]);
    let counts = report_for(history).counts;
    assert_eq!(counts.unresolved, sourced(2, EvidenceSource::Database));
    assert_eq!(counts.backlog, sourced(2, EvidenceSource::Broker));
}

#[test]
fn delivery_count_is_self_reported_unless_the_broker_agrees() {
    let deliveries_if_sent =
        |sent| report_for(five_events().and(source_counts(sent))).counts.deliveries;
    assert_eq!(deliveries_if_sent(4), sourced(4, EvidenceSource::Broker));
    assert_eq!(deliveries_if_sent(5), sourced(4, EvidenceSource::Claimed));
    let no_deliveries = HistoryBuilder::new().and(planned(1)).and(source_counts(0));
    assert_eq!(report_for(no_deliveries).counts.deliveries, sourced(0, EvidenceSource::Claimed));
}

#[test]
fn uncommitted_events_are_backlog_and_not_lost() {
    let history = five_events().edit(|event| {
        if let Event::Stands { cursor, .. } = event {
            *cursor = committed(2);
        }
    });
    let report = report_for(history);
    assert_eq!(report.counts.backlog, sourced(2, EvidenceSource::Broker));
    assert!(report.anomalies.lost.is_empty());
}

#[test]
fn lost_and_duplicated_events_are_named() {
    let anomalies = report_for(five_events()).anomalies;
    assert_eq!(anomalies.lost.into_iter().collect::<Vec<_>>(), [event_id(4)]);
    assert_eq!(anomalies.duplicated.into_iter().collect::<Vec<_>>(), [event_id(2)]);
    assert!(anomalies.reordered.is_empty());
}

#[test]
fn reordering_compares_the_first_effects_within_a_key() {
    // Odd and even ordinals have different keys.
    let six_events = || HistoryBuilder::new().extend((1..=6).map(planned));
    let reordered = |effect_order: &[u32]| {
        let rows = (1..).zip(effect_order).map(|(seq, ordinal)| effect(seq, CONSUMER, *ordinal));
        report_for(six_events().extend(rows)).anomalies.reordered.into_iter().collect::<Vec<_>>()
    };
    assert!(reordered(&[1, 2, 3, 4, 5, 6]).is_empty());
    assert!(reordered(&[2, 4, 1, 6, 3]).is_empty());
    assert_eq!(reordered(&[3, 1, 5]), [event_id(1)]);
    assert_eq!(reordered(&[5, 1, 3]), [event_id(1), event_id(3)]);
    // A second effect of an early event is a duplicate, not a reordering.
    assert!(reordered(&[1, 3, 1]).is_empty());
    // An event outside the workload has no place in the order.
    assert!(reordered(&[9, 1, 3]).is_empty());
    // A worker's update is not a first effect.
    let update = audit_row(1, "UPDATE", 1, CONSUMER, 5);
    let history = six_events().extend([update, effect(2, CONSUMER, 1), effect(3, CONSUMER, 5)]);
    assert!(report_for(history).anomalies.reordered.is_empty());
}

#[test]
fn update_or_delete_is_an_effect_only_for_a_service() {
    // Only a service has a `Subscribed` record.
    let service = CONSUMER;
    let effect_count = |writer: &str, operations: &[&str]| {
        let rows =
            (1..).zip(operations).map(|(seq, operation)| audit_row(seq, operation, seq, writer, 1));
        let history =
            HistoryBuilder::new().and(Event::Subscribed { process: process(service) }).extend(rows);
        audited_changes(&history.build()).values().map(|changes| changes.standing).sum::<u64>()
    };
    for (operations, service_effects, worker_effects) in [
        ("UPDATE", 1, 0),
        ("DELETE", 1, 0),
        ("INSERT UPDATE", 1, 1),
        ("INSERT DELETE", 0, 0),
        ("UPDATE DELETE", 0, 0),
    ] {
        let operations: Vec<&str> = operations.split(' ').collect();
        assert_eq!(effect_count(service, &operations), service_effects, "{operations:?}");
        assert_eq!(effect_count("worker/1", &operations), worker_effects, "{operations:?}");
    }
}

#[test]
fn durations_are_the_longest_intervals() {
    let durations = |history: HistoryBuilder| {
        report_for(HistoryBuilder::new().and(planned(1)).append(history)).ages
    };
    let delivery = |ordinal| received(CONSUMER, ordinal);
    let retried = HistoryBuilder::new().and(delivery(1)).wait_ms(9).and(delivery(1)).wait_ms(4);
    assert_eq!(durations(retried.clone().and(delivery(1))).retry_ms, Some(15));
    assert_eq!(durations(retried.and(delivery(2))).retry_ms, Some(10));
    assert_eq!(durations(HistoryBuilder::new().and(delivery(1))).retry_ms, None);

    let ack_latency_ms = |acknowledger| {
        let history = HistoryBuilder::new()
            .and(failpoint_hit(CONSUMER, Failpoint::EffectCommitted, 1))
            .wait_ms(6);
        durations(history.and(failpoint_hit(acknowledger, Failpoint::AckReturned, 1)))
            .ack_latency_ms
    };
    assert_eq!(ack_latency_ms(CONSUMER), Some(7));
    assert_eq!(ack_latency_ms("consumer/2"), None);

    let dlq_ms = |redrive_outcome| {
        let dead_letter = || call_result(CONSUMER, Operation::DeadLetter, 1, CallOutcome::Ok, None);
        let redrive = call_result("redriver/1", Operation::Redrive, 1, redrive_outcome, None);
        let history =
            HistoryBuilder::new().and(dead_letter()).wait_ms(1).and(dead_letter()).wait_ms(1);
        durations(history.and(redrive)).dlq_ms
    };
    assert_eq!(dlq_ms(CallOutcome::Ok), Some(4));
    assert_eq!(dlq_ms(CallOutcome::Error), None);
}

#[test]
fn delivery_to_a_redriver_is_not_a_retry() {
    let history = HistoryBuilder::new()
        .extend([planned(1), started("redriver/1", Role::Redriver)])
        .extend([received(CONSUMER, 1), received("redriver/1", 1)]);
    assert_eq!(report_for(history).ages.retry_ms, None);
}
