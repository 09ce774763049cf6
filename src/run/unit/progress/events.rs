//! Tracks the publishes, deliveries, failpoints and ACKs of each event of a unit. Names are stored
//! once and referred to by index, because a unit can have millions of events.

use std::collections::{BTreeMap, BTreeSet};

use super::UnitProgress;
use super::positions::PositionIndex;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{FailpointHit, Process};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::{Failpoint, LogCoordinates, Position};

/// A [`Position`] whose topic is an index into `EventTable::topics`.
type PackedPosition = (u32, LogCoordinates);

#[derive(Debug, Default)]
pub(super) struct EventTable {
    entries: Vec<EventEntry>,
    /// Indexes into `entries`, for the ids of the workload.
    by_ordinal: Vec<Option<u32>>,
    /// The same for other ids, such as those that a redriver assigns.
    by_id: BTreeMap<String, u32>,
    processes: Vec<Process>,
    topics: Vec<String>,
    /// By worker and entry: one bit for each failpoint that was reached.
    reached_failpoints: BTreeMap<String, Vec<u16>>,
    last_failpoints: BTreeMap<Process, FailpointHit>,
    deliveries: Vec<Delivery>,
    ack_calls: Vec<AckCall>,
    /// The process and entry of each successful ACK.
    successful_acks: BTreeSet<(u32, u32)>,
    positions: PositionIndex,
    has_dlq_publish_failed: bool,
    /// The events that a read of the DLQ found more than once.
    duplicate_dead_letters: BTreeSet<String>,
    pub(super) current_phase: u32,
    /// Distinct events that were delivered.
    pub(super) received: u32,
    /// Distinct events with a producer acknowledgment.
    pub(super) confirmed: u32,
}

#[derive(Debug, Default)]
struct EventEntry {
    confirmations: u32,
    /// The phase and position of the last confirmed publish.
    phase: u32,
    position: Option<PackedPosition>,
    last_delivery: Option<u32>,
}

#[derive(Debug)]
struct Delivery {
    process: u32,
    /// The previous delivery of the same event.
    previous: Option<u32>,
}

/// A [`FailpointHit`] with indexes in place of names.
#[derive(Debug)]
struct AckCall {
    process: u32,
    entry: u32,
    point: Failpoint,
    delivery: u32,
    redelivery_count: Option<u32>,
    position: Option<PackedPosition>,
    fingerprint: Option<Box<str>>,
    held: bool,
}

impl UnitProgress {
    /// Notes a producer acknowledgment, with the message's position if the client reports it.
    pub(crate) fn note_confirmed(&self, event: &str, position: Option<&Position>) {
        let table = &mut self.lock().events;
        let index = table.entry_index(event);
        let position = position.map(|position| table.pack(position));
        let entry = &mut table.entries[index as usize];
        table.confirmed += u32::from(entry.confirmations == 0);
        entry.confirmations += 1;
        entry.phase = table.current_phase;
        let Some((topic, coordinates)) = position else { return };
        if let Some((_, earlier)) = entry.position.replace((topic, coordinates)) {
            table.positions.remove(earlier);
        }
        table.positions.insert(coordinates);
    }

    /// The number of producer acknowledgments for an event.
    pub(crate) fn confirmations(&self, event: &str) -> u32 {
        self.lock().events.get(event).map_or(0, |entry| entry.confirmations)
    }

    /// The number of distinct events with a producer acknowledgment.
    pub(crate) fn confirmed_events(&self) -> usize {
        self.lock().events.confirmed as usize
    }

    /// The events with a producer acknowledgment in the current phase.
    pub(crate) fn confirmed_in_phase(&self) -> Vec<String> {
        let table = &self.lock().events;
        let confirmed = table.ids().filter(|(index, _)| {
            let entry = &table.entries[*index as usize];
            entry.confirmations > 0 && entry.phase == table.current_phase
        });
        confirmed.map(|(_, event)| event).collect()
    }

    /// The position of the last confirmed publish of an event.
    pub(crate) fn published_position(&self, event: &str) -> Option<Position> {
        self.lock().events.position(event)
    }

    /// Notes a delivery, and returns the number of the unit's deliveries so far.
    pub(crate) fn note_received(&self, event: &str, process: Process) -> u64 {
        let table = &mut self.lock().events;
        let index = table.entry_index(event);
        let process = intern(&mut table.processes, &process);
        let delivery = table.deliveries.len() as u32;
        let previous = table.entries[index as usize].last_delivery.replace(delivery);
        table.received += u32::from(previous.is_none());
        table.deliveries.push(Delivery { process, previous });
        table.deliveries.len() as u64
    }

    /// The number of distinct events that were delivered.
    pub(crate) fn events_received(&self) -> u32 {
        self.lock().events.received
    }

    pub(crate) fn delivery_count(&self, event: &str) -> usize {
        self.lock().events.receivers(event).count()
    }

    pub(crate) fn has_received(&self, process: &Process, event: &str) -> bool {
        self.lock().events.receivers(event).any(|receiver| receiver == process)
    }

    /// The processes that received an event after this process last did, in order.
    pub(crate) fn later_receivers(&self, event: &str, process: &Process) -> Vec<Process> {
        let table = &self.lock().events;
        let later = table.receivers(event).take_while(|receiver| *receiver != process);
        let mut receivers: Vec<Process> = later.cloned().collect();
        receivers.reverse();
        receivers
    }

    pub(crate) fn has_deliveries(&self, process: &Process) -> bool {
        let table = &self.lock().events;
        let Some(process_index) = index_of(&table.processes, process) else { return false };
        table.deliveries.iter().rev().any(|delivery| delivery.process == process_index)
    }

    /// A `received` hit for each event that was delivered to a process. A service reports no
    /// failpoints, so these stand for the deliveries that the proxy saw.
    pub(crate) fn delivered_to(&self, process: &Process) -> Vec<FailpointHit> {
        let table = &self.lock().events;
        let hits = table.ids().filter_map(|(_, event)| {
            let count = table.receivers(&event).filter(|receiver| *receiver == process).count();
            (count > 0).then(|| FailpointHit {
                process: process.clone(),
                point: Failpoint::Received,
                position: table.position(&event),
                event,
                delivery: count as u32,
                redelivery_count: None,
                fingerprint: None,
                held: false,
            })
        });
        hits.collect()
    }

    /// Returns whether the worker is at this failpoint with this event for the first time.
    pub(crate) fn note_failpoint(&self, hit: &FailpointHit) -> bool {
        let table = &mut self.lock().events;
        table.last_failpoints.insert(hit.process.clone(), hit.clone());
        let index = table.entry_index(&hit.event);
        let masks = table.reached_failpoints.entry(hit.process.worker.clone()).or_default();
        let mask = get_or_grow(masks, index);
        let bit = 1_u16 << (hit.point as u16);
        let is_new = *mask & bit == 0;
        *mask |= bit;
        is_new
    }

    pub(crate) fn last_failpoint(&self, process: &Process) -> Option<FailpointHit> {
        self.lock().events.last_failpoints.get(process).cloned()
    }

    /// Notes that a worker's ACK call has returned, whatever its outcome.
    pub(crate) fn note_ack_returned(&self, hit: &FailpointHit) {
        let table = &mut self.lock().events;
        let call = AckCall {
            process: intern(&mut table.processes, &hit.process),
            entry: table.entry_index(&hit.event),
            point: hit.point,
            delivery: hit.delivery,
            redelivery_count: hit.redelivery_count,
            position: hit.position.as_ref().map(|position| table.pack(position)),
            fingerprint: hit.fingerprint.as_deref().map(Box::from),
            held: hit.held,
        };
        table.ack_calls.push(call);
    }

    pub(crate) fn note_ack_succeeded(&self, process: &Process, event: &str) {
        let table = &mut self.lock().events;
        let ack = (intern(&mut table.processes, process), table.entry_index(event));
        table.successful_acks.insert(ack);
    }

    /// A process's ACK calls for the events that it acknowledged successfully, in order.
    pub(crate) fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        let table = &self.lock().events;
        let Some(process_index) = index_of(&table.processes, process) else { return Vec::new() };
        let is_acked = |entry: u32| table.successful_acks.contains(&(process_index, entry));
        let acked_ids: BTreeMap<u32, String> =
            table.ids().filter(|(entry, _)| is_acked(*entry)).collect();
        let calls = table.ack_calls.iter().filter(|call| call.process == process_index);
        let hits = calls.filter_map(|call| {
            Some(FailpointHit {
                process: process.clone(),
                point: call.point,
                event: acked_ids.get(&call.entry)?.clone(),
                delivery: call.delivery,
                redelivery_count: call.redelivery_count,
                position: call.position.map(|position| table.unpack(position)),
                fingerprint: call.fingerprint.as_deref().map(str::to_owned),
                held: call.held,
            })
        });
        hits.collect()
    }

    /// The number of confirmed events that a cursor acknowledges.
    pub(crate) fn count_acknowledged(&self, cursor: &Cursor) -> u64 {
        self.lock().events.positions.count_acknowledged(cursor)
    }

    pub(crate) fn note_duplicate_dead_letter(&self, event: &str) {
        self.lock().events.duplicate_dead_letters.insert(event.to_owned());
    }

    pub(crate) fn has_duplicate_dead_letter(&self, event: &str) -> bool {
        self.lock().events.duplicate_dead_letters.contains(event)
    }

    pub(crate) fn note_dlq_publish_failed(&self) {
        self.lock().events.has_dlq_publish_failed = true;
    }

    pub(crate) fn has_dlq_publish_failed(&self) -> bool {
        self.lock().events.has_dlq_publish_failed
    }
}

impl EventTable {
    /// Returns the index of an event's entry, which is created if the event is new.
    fn entry_index(&mut self, event: &str) -> u32 {
        let next = self.entries.len() as u32;
        let index = match ordinal_of(event) {
            Some(ordinal) => *get_or_grow(&mut self.by_ordinal, ordinal).get_or_insert(next),
            None => *self.by_id.entry(event.to_owned()).or_insert(next),
        };
        get_or_grow(&mut self.entries, index);
        index
    }

    fn get(&self, event: &str) -> Option<&EventEntry> {
        let index = match ordinal_of(event) {
            Some(ordinal) => self.by_ordinal.get(ordinal as usize)?.as_ref(),
            None => self.by_id.get(event),
        };
        self.entries.get(*index? as usize)
    }

    /// The index and id of each entry, in workload order.
    fn ids(&self) -> impl Iterator<Item = (u32, String)> {
        let slots = (0_u32..).zip(&self.by_ordinal);
        let planned = slots.filter_map(|(ordinal, index)| Some(((*index)?, event_id(ordinal))));
        planned.chain(self.by_id.iter().map(|(id, index)| (*index, id.clone())))
    }

    /// The process of each delivery of an event, latest first.
    fn receivers(&self, event: &str) -> impl Iterator<Item = &Process> {
        let lookup = move |index: Option<u32>| self.deliveries.get(index? as usize);
        let last = lookup(self.get(event).and_then(|entry| entry.last_delivery));
        let deliveries = std::iter::successors(last, move |delivery| lookup(delivery.previous));
        deliveries.map(move |delivery| &self.processes[delivery.process as usize])
    }

    fn position(&self, event: &str) -> Option<Position> {
        self.get(event)?.position.map(|position| self.unpack(position))
    }

    fn pack(&mut self, position: &Position) -> PackedPosition {
        (intern(&mut self.topics, &position.topic), position.place)
    }

    fn unpack(&self, (topic, coordinates): PackedPosition) -> Position {
        Position { topic: self.topics[topic as usize].clone(), place: coordinates }
    }
}

/// There are few values, and the latest are the most used, so the search starts at the end.
fn index_of<T: PartialEq>(values: &[T], value: &T) -> Option<u32> {
    values.iter().rposition(|known| known == value).map(|index| index as u32)
}

/// The index of a value, which is appended if it is new.
fn intern<T: Clone + PartialEq>(values: &mut Vec<T>, value: &T) -> u32 {
    index_of(values, value).unwrap_or_else(|| {
        values.push(value.clone());
        values.len() as u32 - 1
    })
}

/// The element at `index`, after growing the vector to hold it.
fn get_or_grow<T: Default>(elements: &mut Vec<T>, index: u32) -> &mut T {
    elements.resize_with(elements.len().max(index as usize + 1), T::default);
    &mut elements[index as usize]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(incarnation: u32) -> Process {
        Process { worker: String::from("consumer"), incarnation }
    }

    #[test]
    fn deliveries_are_tracked_by_event_and_process() {
        let progress = UnitProgress::default();
        for incarnation in [1, 2, 1, 3, 2] {
            progress.note_received("e-10000", process(incarnation));
        }
        progress.note_received("e-1000-r1-1", process(1));
        progress.note_received("e-9999", process(1));
        assert_eq!(progress.events_received(), 3);
        assert_eq!(progress.later_receivers("e-10000", &process(1)), [process(3), process(2)]);
        assert!(!progress.has_received(&process(1), "e-1000"));

        let hits = progress.delivered_to(&process(1));
        let counts: Vec<_> = hits.iter().map(|hit| (hit.event.as_str(), hit.delivery)).collect();
        assert_eq!(counts, [("e-9999", 1), ("e-10000", 2), ("e-1000-r1-1", 1)]);
        assert!(progress.note_failpoint(&hits[0]));
        assert!(progress.note_failpoint(&hits[1]));
        assert!(!progress.note_failpoint(&FailpointHit { process: process(2), ..hits[0].clone() }));

        hits.iter().for_each(|hit| progress.note_ack_returned(hit));
        progress.note_ack_succeeded(&process(1), "e-10000");
        assert_eq!(progress.acknowledged_by(&process(1)), &hits[1..2]);
    }

    #[test]
    fn the_last_publish_of_an_event_determines_its_phase_and_position() {
        let progress = UnitProgress::default();
        progress.note_confirmed("e-0001", "t/0@0".parse().ok().as_ref());
        progress.note_confirmed("e-0002", "t/0@1".parse().ok().as_ref());
        progress.note_phase("again");
        progress.note_confirmed("e-0001", "t/0@2".parse().ok().as_ref());
        assert_eq!(progress.confirmed_events(), 2);
        assert_eq!(progress.confirmations("e-0001"), 2);
        assert_eq!(progress.confirmed_in_phase(), ["e-0001"]);
        assert_eq!(progress.count_acknowledged(&Cursor::Committed(vec![(0, 2)])), 1);
    }
}
