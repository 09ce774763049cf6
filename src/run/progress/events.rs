//! The board's per-event state. Names are stored once and referred to by number, because a unit
//! can have millions of events.

use std::collections::{BTreeMap, BTreeSet};

use super::positions::Places;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{FailpointHit, Process};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::{Failpoint, LogCoordinates, Position};

#[derive(Debug, Default)]
pub(super) struct Events {
    entries: Vec<Entry>,
    /// Indexes into `entries`.
    by_ordinal: Vec<Option<u32>>,
    /// The same for other ids, such as those that a redriver assigns.
    by_name: BTreeMap<String, u32>,
    processes: Names<Process>,
    topics: Names<String>,
    /// By worker and entry: one bit for each failpoint that was reached.
    reached: BTreeMap<String, Vec<u16>>,
    deliveries: Vec<Delivery>,
    ack_calls: Vec<AckCall>,
    /// The process and entry of each successful ACK.
    acked: BTreeSet<(u32, u32)>,
    places: Places,
    pub(super) phase: u32,
    /// Distinct events that were delivered.
    pub(super) received: u32,
    /// Distinct events with a producer acknowledgment.
    pub(super) confirmed: u32,
}

#[derive(Debug, Default)]
struct Entry {
    confirmations: u32,
    /// The phase, topic and place of the last confirmed publish.
    phase: u32,
    position: Option<(u32, LogCoordinates)>,
    last_delivery: Option<u32>,
}

#[derive(Debug)]
struct Delivery {
    process: u32,
    /// The previous delivery of the same event.
    previous: Option<u32>,
}

/// An [`At`] with numbers for names.
#[derive(Debug)]
struct AckCall {
    process: u32,
    entry: u32,
    point: Failpoint,
    delivery: u32,
    redelivery_count: Option<u32>,
    position: Option<(u32, LogCoordinates)>,
    fingerprint: Option<Box<str>>,
    held: bool,
}

/// Numbers a few values. The latest are the most used, so the search starts there.
#[derive(Debug)]
struct Names<T>(Vec<T>);

impl<T> Default for Names<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T: Clone + PartialEq> Names<T> {
    fn find(&self, name: &T) -> Option<u32> {
        self.0.iter().rposition(|own| own == name).map(|index| index as u32)
    }

    fn number(&mut self, name: &T) -> u32 {
        self.find(name).unwrap_or_else(|| {
            self.0.push(name.clone());
            self.0.len() as u32 - 1
        })
    }
}

/// The element at `index`, after growing the vector to hold it.
fn grown<T: Default>(all: &mut Vec<T>, index: u32) -> &mut T {
    all.resize_with(all.len().max(index as usize + 1), T::default);
    &mut all[index as usize]
}

impl Events {
    fn index(&mut self, event: &str) -> u32 {
        let next = self.entries.len() as u32;
        let index = match ordinal_of(event) {
            Some(ordinal) => *grown(&mut self.by_ordinal, ordinal).get_or_insert(next),
            None => *self.by_name.entry(event.to_owned()).or_insert(next),
        };
        grown(&mut self.entries, index);
        index
    }

    fn get(&self, event: &str) -> Option<&Entry> {
        let index = match ordinal_of(event) {
            Some(ordinal) => self.by_ordinal.get(ordinal as usize)?.as_ref(),
            None => self.by_name.get(event),
        };
        self.entries.get(*index? as usize)
    }

    /// The index and id of each entry, in workload order.
    fn all(&self) -> impl Iterator<Item = (u32, String)> {
        let numbered = (0_u32..).zip(&self.by_ordinal);
        let numbered = numbered.filter_map(|(n, index)| index.map(|index| (index, event_id(n))));
        numbered.chain(self.by_name.iter().map(|(id, index)| (*index, id.clone())))
    }

    fn pack(&mut self, position: &Position) -> (u32, LogCoordinates) {
        (self.topics.number(&position.topic), position.place)
    }

    fn unpack(&self, (topic, place): (u32, LogCoordinates)) -> Position {
        Position { topic: self.topics.0[topic as usize].clone(), place }
    }

    /// Returns whether the worker is at this failpoint with this event for the first time.
    pub(super) fn note_at(&mut self, at: &FailpointHit) -> bool {
        let (index, bit) = (self.index(&at.event), 1_u16 << (at.point as u16));
        let points = grown(self.reached.entry(at.process.worker.clone()).or_default(), index);
        let is_new = *points & bit == 0;
        *points |= bit;
        is_new
    }

    /// Returns the number of deliveries so far.
    pub(super) fn note_received(&mut self, event: &str, process: &Process) -> u64 {
        let (index, process) = (self.index(event), self.processes.number(process));
        let next = self.deliveries.len() as u32;
        let previous = self.entries[index as usize].last_delivery.replace(next);
        self.received += u32::from(previous.is_none());
        self.deliveries.push(Delivery { process, previous });
        self.deliveries.len() as u64
    }

    /// The process of each delivery of an event, latest first.
    pub(super) fn receivers(&self, event: &str) -> impl Iterator<Item = &Process> {
        let delivery = move |index: Option<u32>| self.deliveries.get(index? as usize);
        let last = delivery(self.get(event).and_then(|entry| entry.last_delivery));
        let all = std::iter::successors(last, move |own| delivery(own.previous));
        all.map(move |own| &self.processes.0[own.process as usize])
    }

    pub(super) fn has_deliveries(&self, process: &Process) -> bool {
        let number = self.processes.find(process);
        number.is_some_and(|number| self.deliveries.iter().rev().any(|own| own.process == number))
    }

    pub(super) fn delivered_to(&self, process: &Process) -> Vec<FailpointHit> {
        let delivered = self.all().filter_map(|(_, event)| {
            let delivery = self.receivers(&event).filter(|own| *own == process).count() as u32;
            (delivery > 0).then(|| FailpointHit {
                process: process.clone(),
                point: Failpoint::Received,
                position: self.position(&event),
                event,
                delivery,
                redelivery_count: None,
                fingerprint: None,
                held: false,
            })
        });
        delivered.collect()
    }

    pub(super) fn note_ack_call(&mut self, at: &FailpointHit) {
        let call = AckCall {
            process: self.processes.number(&at.process),
            entry: self.index(&at.event),
            point: at.point,
            delivery: at.delivery,
            redelivery_count: at.redelivery_count,
            position: at.position.as_ref().map(|own| self.pack(own)),
            fingerprint: at.fingerprint.as_deref().map(Box::from),
            held: at.held,
        };
        self.ack_calls.push(call);
    }

    pub(super) fn note_acked(&mut self, process: &Process, event: &str) {
        let pair = (self.processes.number(process), self.index(event));
        self.acked.insert(pair);
    }

    pub(super) fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        let Some(number) = self.processes.find(process) else { return Vec::new() };
        let acked: BTreeMap<u32, String> =
            self.all().filter(|(index, _)| self.acked.contains(&(number, *index))).collect();
        let at = |call: &AckCall| {
            Some(FailpointHit {
                process: process.clone(),
                point: call.point,
                event: acked.get(&call.entry)?.clone(),
                delivery: call.delivery,
                redelivery_count: call.redelivery_count,
                position: call.position.map(|own| self.unpack(own)),
                fingerprint: call.fingerprint.as_deref().map(str::to_owned),
                held: call.held,
            })
        };
        self.ack_calls.iter().filter(|call| call.process == number).filter_map(at).collect()
    }

    pub(super) fn note_confirmed(&mut self, event: &str, position: Option<&Position>) {
        let (index, position) = (self.index(event), position.map(|own| self.pack(own)));
        let entry = &mut self.entries[index as usize];
        self.confirmed += u32::from(entry.confirmations == 0);
        entry.confirmations += 1;
        entry.phase = self.phase;
        let Some((topic, place)) = position else { return };
        if let Some((_, earlier)) = entry.position.replace((topic, place)) {
            self.places.remove(earlier);
        }
        self.places.insert(place);
    }

    pub(super) fn confirmed_in_phase(&self) -> Vec<String> {
        let is_recent = |entry: &Entry| entry.confirmations > 0 && entry.phase == self.phase;
        let recent = self.all().filter(|(index, _)| is_recent(&self.entries[*index as usize]));
        recent.map(|(_, event)| event).collect()
    }

    pub(super) fn confirmations(&self, event: &str) -> u32 {
        self.get(event).map_or(0, |entry| entry.confirmations)
    }

    pub(super) fn position(&self, event: &str) -> Option<Position> {
        self.get(event)?.position.map(|own| self.unpack(own))
    }

    pub(super) fn acknowledged(&self, cursor: &Cursor) -> u64 {
        self.places.acknowledged(cursor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::progress::UnitProgress;

    fn process(incarnation: u32) -> Process {
        Process { worker: String::from("consumer"), incarnation }
    }

    #[test]
    fn deliveries_are_kept_by_event_and_process() {
        let board = UnitProgress::default();
        let long = [1, 2, 1, 3, 2].map(|n| ("e-10000", n));
        for (event, n) in long.into_iter().chain([("e-1000-r1-1", 1), ("e-9999", 1)]) {
            board.note_received(event, process(n));
        }
        assert_eq!(board.events_received(), 3);
        assert_eq!(board.later_receivers("e-10000", &process(1)), [process(3), process(2)]);
        assert!(!board.has_received(&process(1), "e-1000"));
        let all = board.delivered_to(&process(1));
        let counts: Vec<_> = all.iter().map(|at| (at.event.as_str(), at.delivery)).collect();
        assert_eq!(counts, [("e-9999", 1), ("e-10000", 2), ("e-1000-r1-1", 1)]);
        assert!(board.note_failpoint(&all[0]) && board.note_failpoint(&all[1]));
        assert!(!board.note_failpoint(&FailpointHit { process: process(2), ..all[0].clone() }));
        all.iter().for_each(|at| board.note_ack_returned(at));
        board.note_ack_succeeded(&process(1), "e-10000");
        assert_eq!(board.acknowledged_by(&process(1)), &all[1..2]);
    }

    #[test]
    fn the_last_publish_of_an_event_counts() {
        let board = UnitProgress::default();
        board.note_confirmed("e-0001", "t/0@0".parse().ok().as_ref());
        board.note_confirmed("e-0002", "t/0@1".parse().ok().as_ref());
        board.note_phase("again");
        board.note_confirmed("e-0001", "t/0@2".parse().ok().as_ref());
        assert_eq!((board.confirmed_events(), board.confirmations("e-0001")), (2, 2));
        assert_eq!(board.confirmed_in_phase(), ["e-0001"]);
        assert_eq!(board.count_acknowledged(&Cursor::Committed(vec![(0, 2)])), 1);
    }
}
