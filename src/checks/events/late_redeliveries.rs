//! Finds the extra deliveries and messages that follow when one nack causes two redeliveries.
//!
//! Pulsar can send both before the worker acknowledges the first, which at-least-once delivery
//! allows. The bounds of a scenario are about the worker, so they do not count the second one, nor
//! its dead letter, nor anything that a redrive makes of that.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::Scope;
use crate::checks::finding::format_ids;
use crate::checks::queries::{is_consumer, without_batch_index};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{CallOutcome, Failpoint, LogCoordinates, Operation, Position};

#[derive(Default)]
pub(super) struct ExtraCopies<'a> {
    /// By event, the number of extra deliveries to consumers.
    deliveries: BTreeMap<String, u64>,
    /// The dead letters and redriven messages that were published for an extra delivery.
    messages: BTreeSet<(&'a str, Position)>,
    /// The events whose copy a lost ACK explains as well. An ACK timeout, a record lock or a nack
    /// in the same batch would then redeliver the message, and otherwise nothing would.
    ambiguous: BTreeSet<&'a str>,
}

/// One process's deliveries of one message since the last fault, and its calls for them.
#[derive(Default)]
struct Attempts {
    deliveries: u64,
    nacks: u64,
    is_acked: bool,
}

impl Attempts {
    /// Whether each nack has had its redelivery, so that a further one would be its second.
    fn is_next_extra(&self) -> bool {
        self.is_acked && self.nacks < self.deliveries && self.deliveries <= 2 * self.nacks
    }
}

impl<'a> ExtraCopies<'a> {
    pub(super) fn find(history: &'a History, scope: &Scope) -> Self {
        let nacks = history.call_results(Operation::Nack);
        let nacked: BTreeSet<&String> = nacks.map(|nack| &nack.event).collect();
        let mut copies = Self::default();
        let mut attempts_by_message: BTreeMap<_, Attempts> = BTreeMap::new();
        let mut last_deliveries = BTreeMap::new();
        for record in history.events() {
            match record {
                // A copy that a fault causes is what a scenario tests.
                Event::Fault(_) => attempts_by_message.clear(),
                Event::ClaimAt(hit)
                    if hit.point == Failpoint::Received && nacked.contains(&hit.event) =>
                {
                    let Some(position) = &hit.position else { continue };
                    let event = hit.event.as_str();
                    let receiver = (&hit.process, event);
                    let attempts = attempts_by_message.entry((receiver, position)).or_default();
                    let is_extra = attempts.is_next_extra() || copies.has_message(event, position);
                    attempts.deliveries += 1;
                    last_deliveries.insert(receiver, (position, is_extra));
                    if is_extra && is_consumer(history, &hit.process) {
                        copies.add_delivery(event, position, scope);
                    }
                }
                Event::ClaimResult(call) if call.outcome == CallOutcome::Ok => {
                    let event = call.event.as_str();
                    let receiver = (&call.process, event);
                    let Some(&(position, is_extra)) = last_deliveries.get(&receiver) else {
                        continue;
                    };
                    let attempts = attempts_by_message.entry((receiver, position)).or_default();
                    attempts.nacks += u64::from(call.operation == Operation::Nack);
                    attempts.is_acked |= call.operation == Operation::Ack;
                    if is_extra && let Some(published) = &call.position {
                        copies.messages.insert((event, without_batch_index(published)));
                    }
                }
                _ => {}
            }
        }
        copies
    }

    /// A delivery after the ACK is a defect on Kafka, and for a batch it is what a scenario tests.
    fn add_delivery(&mut self, event: &'a str, position: &Position, scope: &Scope) {
        let is_entry = matches!(position.place, LogCoordinates::Entry { batch: None, .. });
        if is_entry {
            *self.deliveries.entry(event.to_owned()).or_default() += 1;
        }
        if !is_entry || scope.ack_timeout_ms.is_some() {
            self.ambiguous.insert(event);
        }
    }

    pub(super) fn deliveries_of(&self, event: &str) -> u64 {
        self.deliveries.get(event).copied().unwrap_or(0)
    }

    pub(super) fn has_message(&self, event: &str, position: &Position) -> bool {
        let messages: &BTreeSet<(&str, Position)> = &self.messages;
        messages.contains(&(event, without_batch_index(position)))
    }

    /// The count to compare with a bound, or `None` if only an ambiguous copy exceeds the bound.
    pub(super) fn judged_count(
        &self,
        event: &str,
        total: u64,
        extra: u64,
        is_allowed: impl Fn(u64) -> bool,
    ) -> Option<u64> {
        let without_extra = total.saturating_sub(extra);
        if !self.ambiguous.contains(event) {
            return Some(without_extra);
        }
        (is_allowed(total) || !is_allowed(without_extra)).then_some(total)
    }

    /// Ends the summary of a check, whose totals include the extra copies.
    pub(super) fn note(&self) -> String {
        if self.deliveries.is_empty() {
            return String::new();
        }
        format!("; a nack caused two redeliveries of {}", format_ids(self.deliveries.keys()))
    }
}
