//! The `deliveries` check: counts how often each event reached a handler, across restarts. Workers
//! report these counts themselves, so it looks for support from the proxy, broker and database.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::late_redeliveries::ExtraCopies;
use crate::checks::finding::{Tally, source_label};
use crate::checks::queries::{
    is_consumer, lock_waits, non_consumer_processes, reports_at, source_positions, unsent_events,
    without_batch_index, writers_of,
};
use crate::checks::{Bound, Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, FaultProbe, FaultStage, ProbeTiming, Process, ReadKind};
use crate::names::{
    CallOutcome, EventSet, EvidenceSource, Failpoint, Operation, Position, TopicRole,
};

/// Counts the deliveries of each event to a handler.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeliveriesSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected count per event.
    pub count: Bound,
}

impl Check for DeliveriesSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("{} per event (set `{}`)", self.count.describe("delivery"), self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Wire);
        if scope.destinations.len() > 1 {
            return tally.finish_undecided(Missing::GroupOfReports);
        }
        let reported_counts = count_deliveries(history);
        let proxied_counts = count_proxied_deliveries(history);
        let broker_agrees = broker_total_matches(history, &reported_counts);
        let maybe_unsent = unsent_events(history, scope);
        let affected = history.affected_events();
        let extra = ExtraCopies::find(history, scope);
        let mut events_by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut events_by_grade: BTreeMap<EvidenceSource, u64> = BTreeMap::new();
        for event in history.event_ids(self.of) {
            if maybe_unsent.contains(&event) && self.count.excludes_zero() {
                continue;
            }
            let reported = reported_counts.get(&event).copied().unwrap_or(0);
            let verified = if proxied_counts.get(&event) == Some(&reported) {
                VerifiedCount { count: reported, grade: EvidenceSource::Wire }
            } else if broker_agrees {
                VerifiedCount { count: reported, grade: EvidenceSource::Broker }
            } else {
                self.verified_count(history, scope, &event, reported)
            };
            let total = reported.max(verified.count);
            tally.count_item();
            *events_by_count.entry(total).or_default() += 1;
            let is_allowed = |count| self.count.allows(count);
            let Some(count) =
                extra.judged_count(&event, total, extra.deliveries_of(&event), is_allowed)
            else {
                tally.mark_undecided(&event, "a nack caused two redeliveries, or an ACK was lost");
                tally.limit_grade(EvidenceSource::Claimed);
                continue;
            };
            // An ACK proves at least one delivery, but not the exact number.
            let is_underreported = matches!(self.count, Bound::Exactly(exact) if reported < exact);
            // A redelivery caused by a fault needs independent evidence. Retries inside a client
            // leave none, so events that no fault affected are exempt.
            let is_unproven_redelivery =
                self.expects_redelivery() && affected.contains_key(&event) && verified.count < 2;
            if !is_allowed(count) {
                tally.fail_with_reason(&event, format!("delivery count {count}"));
                tally.limit_grade(EvidenceSource::Claimed);
            } else if is_underreported || is_unproven_redelivery {
                let reason = format!("{reported} self-reported, {} verified", verified.count);
                tally.mark_undecided(&event, reason);
                tally.limit_grade(EvidenceSource::Claimed);
            } else {
                let grade = match self.count {
                    Bound::AtLeast(min) if verified.count < min => EvidenceSource::Claimed,
                    _ => verified.grade,
                };
                tally.limit_grade(grade);
                *events_by_grade.entry(grade).or_default() += 1;
            }
        }
        tally.finish(summary(&events_by_count, &events_by_grade) + &extra.note())
    }
}

/// Whether the broker's delivery counter equals the reported total, which verifies every count.
fn broker_total_matches(history: &History, reported_counts: &BTreeMap<String, u64>) -> bool {
    let counts = history.topic_counts(TopicRole::Source, ReadKind::Final);
    let broker_total = counts.and_then(|counts| counts.messages_out);
    broker_total == Some(reported_counts.values().sum::<u64>())
}

impl DeliveriesSpec {
    fn expects_redelivery(&self) -> bool {
        matches!(self.count, Bound::AtLeast(2..) | Bound::Exactly(2..))
    }

    /// The most deliveries that the database or the broker proves. That can exceed an upper bound,
    /// but cannot prove one, so a result for an upper bound counts as self-reported.
    fn verified_count(
        &self,
        history: &History,
        scope: &Scope,
        event: &str,
        reported: u64,
    ) -> VerifiedCount {
        let by_database = verified_by_database(history, event);
        let by_probes = verified_by_probes(history, scope, event);
        let mut by_broker = by_probes.max(verified_by_acks(history, scope, event));
        let has_upper_bound = !matches!(self.count, Bound::AtLeast(_));
        // A committed offset covers all earlier messages, even those that no handler received.
        if commits_offsets(history, scope) && (!has_upper_bound || reported == 0) {
            by_broker.count = by_broker.count.min(reported);
        }
        let best = by_database.max(by_broker);
        if has_upper_bound {
            VerifiedCount { grade: EvidenceSource::Claimed, ..best }
        } else {
            best
        }
    }
}

/// The deliveries of each event, as reported by consumers or, for unmodified consumers, seen by the
/// proxy. A redriver's deliveries come from the DLQ and do not count.
pub(crate) fn count_deliveries(history: &History) -> BTreeMap<String, u64> {
    let mut counts = count_proxied_deliveries(history);
    let non_consumers = non_consumer_processes(history);
    for delivery in history.failpoint_hits(Failpoint::Received) {
        if !non_consumers.contains(&delivery.process) {
            *counts.entry(delivery.event.clone()).or_default() += 1;
        }
    }
    counts
}

/// The deliveries of each event to unmodified consumers, as seen by the proxy.
pub(crate) fn count_proxied_deliveries(history: &History) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for event in history.events() {
        if let Event::Delivered { event, .. } = event {
            *counts.entry(event.clone()).or_default() += 1;
        }
    }
    counts
}

/// A minimum number of deliveries and its evidence source. Ordered by count, then by source.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct VerifiedCount {
    count: u64,
    grade: EvidenceSource,
}

/// Whether any group commits offsets, as opposed to acknowledging individual messages.
fn commits_offsets(history: &History, scope: &Scope) -> bool {
    cursors(history, scope).any(|cursor| matches!(cursor, Some(Cursor::Committed(_))))
}

fn cursors<'a>(history: &'a History, scope: &Scope) -> impl Iterator<Item = Option<&'a Cursor>> {
    scope.destinations.iter().map(|name| history.cursor(TopicRole::Source, name, ReadKind::Final))
}

/// Each process that wrote the event's effect, or took part in a lock wait for it, received it.
fn verified_by_database(history: &History, event: &str) -> VerifiedCount {
    let mut processes = writers_of(history, event);
    for (waiter, blocker) in lock_waits(history, event) {
        processes.extend([waiter.to_string(), blocker.to_string()]);
    }
    VerifiedCount { count: processes.len() as u64, grade: EvidenceSource::Database }
}

/// Each copy of the event that all groups acknowledged was delivered at least once. An event has
/// several copies if it was redriven or published twice.
fn verified_by_acks(history: &History, scope: &Scope, event: &str) -> VerifiedCount {
    let positions = history.cached(source_positions);
    let acknowledged = positions.get(event).into_iter().flatten().filter(|position| {
        cursors(history, scope).all(|cursor| cursor.is_some_and(|one| one.acknowledges(position)))
    });
    // With chunking, one publish becomes several messages.
    let publishes = history.records_for_event(event).filter(|record| {
        matches!(&record.event, Event::ClaimResult(result)
            if matches!(result.operation, Operation::Publish | Operation::Redrive)
                && result.outcome != CallOutcome::Error)
    });
    let publish_count = publishes.count().max(1);
    VerifiedCount {
        count: acknowledged.count().min(publish_count) as u64,
        grade: EvidenceSource::Broker,
    }
}

/// Counts the deliveries that were in flight during a fault. If the consumer was killed and the
/// message was acknowledged in the end, the broker must have redelivered it. Otherwise only another
/// process's later report shows a redelivery, and the count is self-reported.
fn verified_by_probes(history: &History, scope: &Scope, event: &str) -> VerifiedCount {
    let deliveries = in_flight_deliveries(history, event);
    let killed = deliveries.iter().filter(|delivery| delivery.killed_before_ack).count() as u64;
    let is_acked = |position: &Position| {
        let position = without_batch_index(position);
        cursors(history, scope).flatten().any(|cursor| cursor.acknowledges(&position))
    };
    let mut positions = deliveries.iter().filter_map(|delivery| delivery.probe.position.as_ref());
    if killed > 0 && positions.any(is_acked) {
        return VerifiedCount { count: killed + 1, grade: EvidenceSource::Broker };
    }
    let was_redelivered =
        deliveries.iter().any(|delivery| was_redelivered_elsewhere(history, delivery, event));
    let count = deliveries.len() as u64 + u64::from(was_redelivered);
    VerifiedCount { count, grade: EvidenceSource::Claimed }
}

/// A delivery that the broker showed as unacknowledged when the runner probed it before a fault.
struct InFlightDelivery<'a> {
    process: &'a Process,
    /// The process's delivery number. Several faults can be injected during one delivery.
    number: Option<u32>,
    probe: &'a FaultProbe,
    /// The probe's sequence number in the history.
    probe_seq: u64,
    killed_before_ack: bool,
}

fn in_flight_deliveries<'a>(history: &'a History, event: &str) -> Vec<InFlightDelivery<'a>> {
    let mut deliveries: Vec<InFlightDelivery<'a>> = Vec::new();
    for record in history.records_for_event(event) {
        let Event::Probe(probe) = &record.event else { continue };
        if !shows_unacked(probe, ProbeTiming::Before, event) {
            continue;
        }
        let stages = || history.fault_steps(&probe.fault).map(|(_, stage)| stage);
        let process = stages().find_map(|stage| match stage {
            FaultStage::Triggered { process, event: Some(id), .. } if id == event => {
                process.as_ref()
            }
            _ => None,
        });
        let Some(process) = process.filter(|process| is_consumer(history, process)) else {
            continue;
        };
        let was_killed = stages().any(|stage| match stage {
            FaultStage::Killed { process: killed, .. } => killed == process,
            _ => false,
        });
        let stayed_unacked = history.fault_probes().any(|after| {
            after.fault == probe.fault && shows_unacked(after, ProbeTiming::After, event)
        });
        // The proxy can forward a held ACK after its sender is killed. No redelivery follows then.
        let ack_was_forwarded =
            stages().any(|stage| matches!(stage, FaultStage::FrameInjected { passed: 1.., .. }));
        let delivery = InFlightDelivery {
            process,
            number: delivery_number_before(history, record.seq, process, event),
            probe,
            probe_seq: record.seq,
            killed_before_ack: was_killed && stayed_unacked && !ack_was_forwarded,
        };
        let same_delivery = deliveries.iter_mut().find(|earlier| {
            delivery.number.is_some()
                && earlier.number == delivery.number
                && earlier.process == process
        });
        match same_delivery {
            Some(earlier) => earlier.killed_before_ack |= delivery.killed_before_ack,
            None => deliveries.push(delivery),
        }
    }
    deliveries
}

fn shows_unacked(probe: &FaultProbe, when: ProbeTiming, event: &str) -> bool {
    probe.when == when && probe.event == event && probe.acked == Some(false)
}

/// The delivery number in the process's last report about the event before record `seq`.
fn delivery_number_before(
    history: &History,
    seq: u64,
    process: &Process,
    event: &str,
) -> Option<u32> {
    let earlier = history.records_for_event(event).take_while(|record| record.seq < seq);
    let numbers = earlier.filter_map(|record| match &record.event {
        Event::ClaimAt(at) if at.event == event && at.process == *process => Some(at.delivery),
        _ => None,
    });
    numbers.last()
}

/// Whether another consumer process reported the event after the delivery was probed.
fn was_redelivered_elsewhere(
    history: &History,
    delivery: &InFlightDelivery<'_>,
    event: &str,
) -> bool {
    reports_at(history, event, Failpoint::Received).any(|(record, hit)| {
        record.seq > delivery.probe_seq
            && hit.process != *delivery.process
            && is_consumer(history, &hit.process)
    })
}

fn summary(
    events_by_count: &BTreeMap<u64, u64>,
    events_by_grade: &BTreeMap<EvidenceSource, u64>,
) -> String {
    let counts = events_by_count.iter().map(|(count, events)| format!("{events} × {count}"));
    let counts = counts.collect::<Vec<_>>().join(", ");
    let grades = events_by_grade
        .iter()
        .map(|(grade, events)| format!("{events} `{}`", source_label(*grade)));
    let grades = grades.collect::<Vec<_>>().join(", ");
    if counts.is_empty() {
        String::from("no events")
    } else if grades.is_empty() {
        format!("events × deliveries: {counts}")
    } else {
        format!("events × deliveries: {counts}; evidence: {grades}")
    }
}
