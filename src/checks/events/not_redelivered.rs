//! Check `not_redelivered`: an acknowledged message is not delivered again.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::Tally;
use crate::checks::queries::{
    ReportedDelivery, non_consumer_processes, reported_deliveries, source_positions,
    without_batch_index,
};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadKind};
use crate::names::{CallOutcome, EventSet, EvidenceSource, Operation, Position, TopicRole};

/// Requires that these events are not redelivered after their ACK.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NotRedeliveredSpec {
    /// The events to check.
    pub of: EventSet,
    /// When a message counts as acknowledged.
    pub since: Since,
}

/// The time after which an event must not be redelivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Since {
    /// The client's acknowledge call returned successfully.
    Reported,
    /// The runner observed the ACK on the broker.
    Visible,
}

impl Check for NotRedeliveredSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let since = match self.since {
            Since::Reported => "the client reported its ACK",
            Since::Visible => "its ACK was visible on the broker",
        };
        let expected = format!("no event (set `{}`) redelivered after {since}", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        if scope.destinations.len() > 1 {
            return tally.finish_undecided(Missing::GroupOfReports);
        }
        let deliveries_by_event = reported_deliveries(history);
        let acks = match self.since {
            Since::Reported => reported_acks(history, &deliveries_by_event),
            Since::Visible => visible_acks(history, scope),
        };
        // Deliveries are self-reported, unless the broker's counter confirms their number.
        let reported: usize = deliveries_by_event.values().map(Vec::len).sum();
        let counters = history.topic_counts(TopicRole::Source, ReadKind::Final);
        let dispatched = counters.and_then(|counters| counters.messages_out);
        if self.since == Since::Reported || dispatched != Some(reported as u64) {
            tally.limit_grade(EvidenceSource::Claimed);
        }
        let positions = source_positions(history);
        let mut redelivered = 0;
        for event in history.event_ids(self.of) {
            let copies = positions.get(&event).map_or(0, BTreeSet::len);
            let deliveries = deliveries_by_event.get(event.as_str());
            for ack in acks.get(&event).into_iter().flatten() {
                tally.count_item();
                for delivery in deliveries.into_iter().flatten() {
                    if delivery.seq <= ack.seq {
                        continue;
                    }
                    match ack.is_same_message(delivery, copies) {
                        Some(true) => {
                            redelivered += 1;
                            let process = &delivery.at.process;
                            tally.fail_with_reason(&event, format!("redelivered to {process}"));
                        }
                        Some(false) => {}
                        None => tally
                            .mark_undecided(&event, "redelivered, possibly as a different copy"),
                    }
                }
            }
        }
        tally.finish(format!("deliveries after an ACK: {redelivered} of {reported}"))
    }
}

/// The first ACK of one message. An event can have several messages, for example after a redrive.
struct FirstAck {
    seq: u64,
    position: Option<Position>,
}

impl FirstAck {
    /// Whether the delivery is of the acknowledged message. Without both positions, that is known
    /// only if the event has fewer than two `copies` in the topic.
    fn is_same_message(&self, delivery: &ReportedDelivery<'_>, copies: usize) -> Option<bool> {
        match (&self.position, &delivery.at.position) {
            (Some(acked), Some(delivered)) => Some(*acked == without_batch_index(delivered)),
            _ => (copies < 2).then_some(true),
        }
    }
}

type AcksByEvent = BTreeMap<String, Vec<FirstAck>>;

fn add_if_first(acks: &mut AcksByEvent, event: &str, seq: u64, position: Option<Position>) {
    let event_acks = acks.entry(event.to_owned()).or_default();
    if event_acks.iter().all(|ack| ack.position != position) {
        event_acks.push(FirstAck { seq, position });
    }
}

/// The ACK calls that consumers reported as successful.
fn reported_acks(
    history: &History,
    deliveries_by_event: &BTreeMap<&str, Vec<ReportedDelivery<'_>>>,
) -> AcksByEvent {
    let non_consumers = non_consumer_processes(history);
    let mut acks = AcksByEvent::new();
    for record in history.records() {
        let Event::ClaimResult(result) = &record.event else { continue };
        let is_ack = result.operation == Operation::Ack && result.outcome == CallOutcome::Ok;
        if !is_ack || non_consumers.contains(&result.process) {
            continue;
        }
        // The message's position comes from the delivery that this call acknowledges.
        let mut deliveries = deliveries_by_event.get(result.event.as_str()).into_iter().flatten();
        let delivery = deliveries.rfind(|delivery| {
            delivery.seq < record.seq
                && delivery.at.process == result.process
                && result.delivery.is_none_or(|ordinal| ordinal == delivery.at.delivery)
        });
        let position =
            delivery.and_then(|delivery| delivery.at.position.as_ref()).map(without_batch_index);
        add_if_first(&mut acks, &result.event, record.seq, position);
    }
    acks
}

/// The ACKs that the runner saw on the broker while the scenario ran.
fn visible_acks(history: &History, scope: &Scope) -> AcksByEvent {
    let positions_by_event = source_positions(history);
    let mut acks = AcksByEvent::new();
    for record in history.records() {
        match &record.event {
            Event::Probe(probe)
                if probe.acked == Some(true) && scope.destinations.contains(&probe.destination) =>
            {
                let position = probe.position.as_ref().map(without_batch_index);
                add_if_first(&mut acks, &probe.event, record.seq, position);
            }
            Event::Stands { topic: TopicRole::Source, destination, why, cursor }
                if *why == ReadKind::During && scope.destinations.contains(destination) =>
            {
                for (event, positions) in &positions_by_event {
                    for position in positions {
                        if cursor.acknowledges(position) {
                            add_if_first(&mut acks, event, record.seq, Some(position.clone()));
                        }
                    }
                }
            }
            _ => {}
        }
    }
    acks
}
