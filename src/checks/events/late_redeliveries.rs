//! Finds the extra deliveries and dead letters that follow when one nack causes two redeliveries.
//!
//! The second one can be in the client's queue when the worker acknowledges the first, which
//! at-least-once delivery allows. A lost ACK looks the same, so such a copy decides nothing.

use std::collections::{BTreeMap, BTreeSet};

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{CallOutcome, Failpoint, LogCoordinates, Operation, Position};

/// A process has finished with a poison message after these calls.
const FINISHED: [Operation; 3] = [Operation::Nack, Operation::DeadLetter, Operation::Ack];

/// The number of such dead letters, by event. Only those before the first fault count, because a
/// copy that a fault causes is what a scenario tests.
pub(crate) fn repeated_dead_letters(history: &History) -> BTreeMap<&str, u64> {
    let mut last_positions = BTreeMap::new();
    let mut calls_by_message: BTreeMap<_, Vec<Operation>> = BTreeMap::new();
    let mut repeated = BTreeMap::new();
    for event in history.events() {
        match event {
            Event::Fault { .. } => break,
            Event::ClaimAt(hit) if hit.point == Failpoint::Received => {
                last_positions.insert((&hit.process, &hit.event), hit.position.as_ref());
            }
            Event::ClaimResult(call) if call.outcome == CallOutcome::Ok => {
                let receiver = (&call.process, &call.event);
                let Some(&Some(position)) = last_positions.get(&receiver) else { continue };
                let calls = calls_by_message.entry((receiver, position)).or_default();
                if call.operation == Operation::DeadLetter && calls.ends_with(&FINISHED) {
                    *repeated.entry(call.event.as_str()).or_default() += 1;
                }
                calls.push(call.operation);
            }
            _ => {}
        }
    }
    repeated
}

/// The events that one process nacked, acknowledged and then received again, before any fault.
/// That is a defect on Kafka, and for a batch it is what a scenario tests.
pub(crate) fn repeated_deliveries(history: &History) -> BTreeSet<&str> {
    let mut calls_by_receiver: BTreeMap<_, (&Position, Vec<Operation>)> = BTreeMap::new();
    let mut repeated = BTreeSet::new();
    for event in history.events() {
        match event {
            Event::Fault { .. } => break,
            Event::ClaimAt(hit) if hit.point == Failpoint::Received => {
                let Some(position) = &hit.position else { continue };
                let receiver = (&hit.process, &hit.event);
                let earlier = calls_by_receiver.remove(&receiver).filter(|(at, _)| *at == position);
                let calls = earlier.map(|(_, calls)| calls).unwrap_or_default();
                let is_entry = matches!(position.place, LogCoordinates::Entry { batch: None, .. });
                if is_entry
                    && calls.contains(&Operation::Nack)
                    && calls.ends_with(&[Operation::Ack])
                {
                    repeated.insert(hit.event.as_str());
                }
                calls_by_receiver.insert(receiver, (position, calls));
            }
            Event::ClaimResult(call) if call.outcome == CallOutcome::Ok => {
                if let Some((_, calls)) = calls_by_receiver.get_mut(&(&call.process, &call.event)) {
                    calls.push(call.operation);
                }
            }
            _ => {}
        }
    }
    repeated
}
