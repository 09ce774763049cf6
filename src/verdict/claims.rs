//! Claims of consumers against what everybody can know: the workload, the broker's log, themselves.
//! A unit of the plan and its history come in; each worker that contradicts them comes out.
//! It must never ask for more than was read: where a broker has trimmed its log, nothing is said.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::validity::{Problem, is_program};
use crate::checks::observed::{
    entries, keeps_acknowledged, message, other_roles, source_positions, written,
};
use crate::evidence::History;
use crate::evidence::event::{At, Event, Exit, Process, ReadWhy};
use crate::names::event_id::ordinal_of;
use crate::names::{CallOutcome, Cause, Operation, Place, Point, Position, Role, TopicRole};
use crate::plan::Unit;
use crate::suite::share::{has_copies, has_first};
use crate::suite::workload::AgainPayload;

/// The first contradiction of each process.
pub(super) fn contradicted(unit: &Unit, history: &History) -> Vec<Problem> {
    let known = Known::of(unit, history);
    let others = other_roles(history);
    let mut received: FxHashSet<(&Process, &str, u32)> = FxHashSet::default();
    let mut wrong: BTreeMap<&Process, String> = BTreeMap::new();
    for event in history.events() {
        let (process, why) = match event {
            Event::ClaimAt(at) => {
                if at.point == Point::Received {
                    received.insert((&at.process, &at.event, at.delivery));
                }
                (&at.process, known.contradicts(at))
            }
            // A program has it by the word of its link.
            Event::Delivered { process, event } => {
                received.insert((process, event, 1));
                continue;
            }
            Event::ClaimResult(result) => {
                let is_known = |delivery| {
                    received.contains(&(&result.process, result.event.as_str(), delivery))
                };
                let is_unheard = !result.delivery.is_none_or(is_known);
                let why = || {
                    let (event, delivery) = (&result.event, result.delivery.unwrap_or_default());
                    format!("a result for unreported delivery {delivery} of {event}")
                };
                (&result.process, is_unheard.then(why))
            }
            _ => continue,
        };
        if let Some(why) = why.filter(|_| !others.contains(process)) {
            wrong.entry(process).or_insert(why);
        }
    }
    // An effect of an event that was never received: the worker hides what it does.
    let heard: FxHashSet<_> =
        received.iter().map(|(process, event, _)| (*process, *event)).collect();
    let started = history.global_events().filter_map(|event| match event {
        Event::WorkerStarted { process, role: Role::Consumer, .. } => {
            Some((process.to_string(), process))
        }
        _ => None,
    });
    let consumers: BTreeMap<String, &Process> = started.collect();
    let planned = history.planned_count();
    // A service also writes rows without an id, and finishes work that an earlier process stored.
    for row in history.audit(ReadWhy::Final).filter(|_| unit.state().is_none()) {
        if let Some(process) = consumers.get(&row.application)
            && !heard.contains(&(*process, row.event.as_str()))
            && !(is_program(unit, process) && is_phantom(&row.event, planned))
        {
            let why = || format!("an effect for {} without a reported delivery", row.event);
            wrong.entry(process).or_insert_with(why);
        }
    }
    for (process, why) in silent(unit, history) {
        wrong.entry(process).or_insert(why);
    }
    let problem = |(process, why): (&Process, String)| {
        Problem::new(Cause::RunnerError, format!("inconsistent report from {process}: {why}"))
    };
    wrong.into_iter().map(problem).collect()
}

/// Whether this is a valid event id that the workload does not have. No delivery can exist for it,
/// so the checks decide about its effect. An id of another form may come from the wrong column.
pub(super) fn is_phantom(event: &str, planned: usize) -> bool {
    ordinal_of(event).is_some_and(|ordinal| ordinal as usize > planned)
}

type ByTopic = BTreeMap<String, Vec<Place>>;

fn by_topic(positions: &BTreeSet<&Position>) -> ByTopic {
    let mut topics: BTreeMap<&str, Vec<Place>> = BTreeMap::new();
    for position in positions {
        topics.entry(&position.topic).or_default().push(position.place);
    }
    topics.into_iter().map(|(topic, places)| (topic.to_owned(), places)).collect()
}

/// Used to find a report that only the messages of another slice contradict.
#[derive(Default)]
pub(super) struct Places {
    read: ByTopic,
    /// Reported by a consumer, and not read in that event's slice.
    unmatched: ByTopic,
}

impl Places {
    pub(super) fn of(history: &History) -> Self {
        if !history.is_slice() {
            return Self::default();
        }
        let read = entries(history, TopicRole::Source).filter(|entry| entry.event.is_some());
        let is_single = |own: &&Position| !matches!(own.place, Place::Entry { batch: Some(_), .. });
        let read: BTreeSet<_> = read.map(|entry| &entry.position).filter(is_single).collect();
        let others = other_roles(history);
        let reported = history.events().filter_map(|event| match event {
            Event::ClaimAt(at) if !others.contains(&at.process) => at.position.as_ref(),
            _ => None,
        });
        let unmatched = reported.filter(|own| is_single(own) && !read.contains(own)).collect();
        Self { read: by_topic(&read), unmatched: by_topic(&unmatched) }
    }

    pub(super) fn merge(&mut self, other: Self) {
        for (own, other) in [(&mut self.read, other.read), (&mut self.unmatched, other.unmatched)] {
            for (topic, places) in other {
                own.entry(topic).or_default().extend(places);
            }
        }
    }

    pub(super) fn contradicted(self) -> Option<Problem> {
        let Self { read, unmatched } = self;
        unmatched.into_iter().find_map(|(topic, mut places)| {
            places.sort_unstable();
            let place = *read.get(&topic)?.iter().find(|own| places.binary_search(own).is_ok())?;
            let at = Position { topic, place };
            let why = format!("inconsistent consumer report: the broker has another event at {at}");
            Some(Problem::new(Cause::RunnerError, why))
        })
    }
}

/// Producers that came to their end by themselves, and have said nothing of a message that they had
/// to publish: nobody knows what became of it. Programs of others say nothing at all.
fn silent<'a>(unit: &'a Unit, history: &'a History) -> impl Iterator<Item = (&'a Process, String)> {
    let mut told: FxHashMap<(&Process, &str), usize> = FxHashMap::default();
    for result in history.results(Operation::Publish) {
        *told.entry((&result.process, &result.event)).or_default() += 1;
    }
    let done = history.global_events().filter_map(|event| match event {
        Event::WorkerExited { process, exit: Exit::Code(0), signalled_by_us: None } => {
            Some(process)
        }
        _ => None,
    });
    done.filter_map(move |process| {
        let mut workers = unit.workers.iter().filter(|(name, _)| process.is_of(name));
        let (_, spec) =
            workers.find(|(_, spec)| spec.role == Role::Producer && spec.program.is_none())?;
        // A restarted producer in a chaos unit publishes only the unconfirmed events.
        (unit.chaos().is_none() || process.incarnation == 1).then_some(())?;
        let share = spec.publishes.as_ref();
        let copies = || unit.workload.again.iter().filter(|_| has_copies(share));
        let owes = |ordinal| {
            let copies = copies().filter(|copy| copy.event == ordinal).count();
            let is_withheld = unit.state().is_some_and(|state| state.withheld == Some(ordinal));
            usize::from(!is_withheld && has_first(share, ordinal, &unit.workload)) + copies
        };
        let has_told = |event: &str| told.get(&(process, event)).copied().unwrap_or_default();
        let mut planned = history.numbered();
        let (_, event) = planned.find(|(n, planned)| has_told(&planned.event) < owes(*n))?;
        Some((process, format!("it finished without a publish result for {}", event.event)))
    })
}

/// What is known of the messages in the source topic without any consumer.
struct Known<'a> {
    /// Contents that each event may have.
    payloads: FxHashMap<&'a str, Vec<&'a str>>,
    /// The event of each message that was read.
    events: FxHashMap<&'a Position, &'a str>,
    /// Where each event stands, if the broker keeps all messages and they were read to the end.
    positions: Option<Arc<Positions>>,
    /// Events that may also stand anywhere else.
    uncertain: BTreeSet<&'a String>,
}

type Positions = BTreeMap<String, BTreeSet<Position>>;

impl<'a> Known<'a> {
    fn of(unit: &Unit, history: &'a History) -> Self {
        let mut payloads: FxHashMap<&str, Vec<&str>> = FxHashMap::default();
        let altered = unit.workload.again.iter().filter(|own| own.payload == AgainPayload::Other);
        let altered: BTreeSet<u32> = altered.map(|again| again.event).collect();
        for (ordinal, planned) in history.numbered() {
            // Its other contents may have been trimmed before anybody read them.
            if !altered.contains(&ordinal) {
                payloads.entry(&planned.event).or_default().push(&planned.payload_sha256);
            }
        }
        let mut events = FxHashMap::default();
        for entry in entries(history, TopicRole::Source) {
            let Some(event) = entry.event.as_deref() else { continue };
            // Several messages of one batch have one position.
            if message(&entry.position) == entry.position {
                events.insert(&entry.position, event);
            }
            if let Some(known) = payloads.get_mut(event) {
                known.push(&entry.payload_sha256);
            }
        }
        let sent = history.results(Operation::Publish).chain(history.results(Operation::Redrive));
        let unsure = sent.filter(|own| own.position.is_none() || own.outcome != CallOutcome::Ok);
        let uncertain = unsure.map(|result| &result.event).collect();
        Self { payloads, events, positions: positions(history), uncertain }
    }

    fn contradicts(&self, at: &At) -> Option<String> {
        let event = &at.event;
        let payloads = self.payloads.get(event.as_str());
        if let (Some(fingerprint), Some(known)) = (&at.fingerprint, payloads)
            && !known.contains(&fingerprint.as_str())
        {
            return Some(format!(
                "{event} with a payload that was never published ({fingerprint})"
            ));
        }
        let position = at.position.as_ref()?;
        let other = self.events.get(position).filter(|other| **other != event.as_str());
        if let Some(other) = other {
            return Some(format!("{event} at {position}, where the broker has {other}"));
        }
        let known =
            self.positions.as_ref()?.get(event).filter(|_| !self.uncertain.contains(event))?;
        let is_elsewhere = !known.contains(&message(position));
        is_elsewhere.then(|| format!("{event} at {position}, where the broker has no such message"))
    }
}

fn positions(history: &History) -> Option<Arc<Positions>> {
    if !keeps_acknowledged(history) || history.log(TopicRole::Source, ReadWhy::Final).is_none() {
        return None;
    }
    let mut positions = history.cached(source_positions);
    // Reading an aborted record is possible; the `published` check reports it.
    for entry in written(history, TopicRole::Source).filter(|entry| entry.aborted) {
        let positions = Arc::make_mut(&mut positions);
        if let Some(known) = entry.event.as_ref().and_then(|event| positions.get_mut(event)) {
            known.insert(message(&entry.position));
        }
    }
    for result in history.results(Operation::Redrive) {
        if let (Some(position), CallOutcome::Ok) = (&result.position, result.outcome) {
            let known = Arc::make_mut(&mut positions).entry(result.event.clone()).or_default();
            known.insert(message(position));
        }
    }
    Some(positions)
}
