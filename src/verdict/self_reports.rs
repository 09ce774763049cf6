//! Checks what workers reported against the workload, the broker's log and their other reports.
//! Only messages that were read count, so a log that the broker has trimmed contradicts nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::validity::{EvidenceProblem, is_service};
use crate::checks::queries::{
    committed_entries, entries_including_aborted, keeps_acknowledged, non_consumer_processes,
    source_positions, without_batch_index,
};
use crate::evidence::History;
use crate::evidence::event::{Event, Exit, FailpointHit, Process, ReadKind};
use crate::names::event_id::ordinal_of;
use crate::names::{
    CallOutcome, Cause, Failpoint, LogCoordinates, Operation, Position, Role, TopicRole,
};
use crate::plan::Unit;
use crate::suite::definition::workload::RepeatPayload;
use crate::suite::definition::workload_subset::{
    includes_first_publish, includes_repeat_publishes,
};

/// The first inconsistent report of each process.
pub(super) fn inconsistent_reports(unit: &Unit, history: &History) -> Vec<EvidenceProblem> {
    let source_topic = SourceTopic::from_history(unit, history);
    let non_consumers = non_consumer_processes(history);
    let mut deliveries: FxHashSet<(&Process, &str, u32)> = FxHashSet::default();
    let mut inconsistencies: BTreeMap<&Process, String> = BTreeMap::new();
    for event in history.events() {
        let (process, inconsistency) = match event {
            Event::ClaimAt(hit) => {
                if hit.point == Failpoint::Received {
                    deliveries.insert((&hit.process, &hit.event, hit.delivery));
                }
                let Some(inconsistency) = source_topic.contradiction(hit) else { continue };
                (&hit.process, inconsistency)
            }
            // The proxy records the deliveries to a service.
            Event::Delivered { process, event } => {
                deliveries.insert((process, event, 1));
                continue;
            }
            Event::ClaimResult(result) => {
                let Some(delivery) = result.delivery else { continue };
                let event = result.event.as_str();
                if deliveries.contains(&(&result.process, event, delivery)) {
                    continue;
                }
                (&result.process, format!("a result for unreported delivery {delivery} of {event}"))
            }
            _ => continue,
        };
        if !non_consumers.contains(process) {
            inconsistencies.entry(process).or_insert(inconsistency);
        }
    }
    let unreported = unreported_effects(unit, history, &deliveries);
    for (process, inconsistency) in
        unreported.into_iter().chain(unreported_publishes(unit, history))
    {
        inconsistencies.entry(process).or_insert(inconsistency);
    }
    let problems = inconsistencies.into_iter().map(|(process, inconsistency)| {
        let reason = format!("inconsistent report from {process}: {inconsistency}");
        EvidenceProblem::new(Cause::RunnerError, reason)
    });
    problems.collect()
}

/// For each consumer, its first effect for an event that it never reported receiving.
fn unreported_effects<'a>(
    unit: &Unit,
    history: &'a History,
    deliveries: &FxHashSet<(&Process, &str, u32)>,
) -> BTreeMap<&'a Process, String> {
    let mut unreported = BTreeMap::new();
    // A service also writes rows without an id, and finishes work that an earlier process stored.
    if unit.state_check().is_some() {
        return unreported;
    }
    let received: FxHashSet<_> =
        deliveries.iter().map(|(process, event, _)| (*process, *event)).collect();
    let mut consumers_by_name = BTreeMap::new();
    for event in history.global_events() {
        if let Event::WorkerStarted { process, role: Role::Consumer, .. } = event {
            consumers_by_name.insert(process.to_string(), process);
        }
    }
    let planned = history.planned_count();
    for row in history.audit_rows(ReadKind::Final) {
        if let Some(process) = consumers_by_name.get(&row.application).copied()
            && !received.contains(&(process, row.event.as_str()))
            && !(is_service(unit, process) && is_outside_workload(&row.event, planned))
        {
            let describe = || format!("an effect for {} without a reported delivery", row.event);
            unreported.entry(process).or_insert_with(describe);
        }
    }
    unreported
}

/// Whether this is a valid event id that the workload does not have. No delivery can exist for it,
/// so the checks decide about its effect. An id of another form may come from the wrong column.
fn is_outside_workload(event: &str, planned: usize) -> bool {
    ordinal_of(event).is_some_and(|ordinal| ordinal as usize > planned)
}

/// Producers that finished by themselves, but reported no result for a message that they had to
/// publish. Services are exempt, because they report nothing.
fn unreported_publishes<'a>(unit: &Unit, history: &'a History) -> Vec<(&'a Process, String)> {
    let mut result_counts: FxHashMap<(&Process, &str), usize> = FxHashMap::default();
    for result in history.call_results(Operation::Publish) {
        *result_counts.entry((&result.process, &result.event)).or_default() += 1;
    }
    let finished = history.global_events().filter_map(|event| match event {
        Event::WorkerExited { process, exit: Exit::Code(0), signalled_by_us: None } => {
            Some(process)
        }
        _ => None,
    });
    let redriving = redriving_producer(history);
    let unreported = finished.filter_map(|process| {
        let (_, producer) = unit.workers.iter().find(|(name, spec)| {
            process.belongs_to(name) && spec.role == Role::Producer && spec.program.is_none()
        })?;
        // A restarted producer in a chaos unit publishes only the unconfirmed events.
        if unit.chaos().is_some() && process.incarnation != 1 || Some(process) == redriving {
            return None;
        }
        let share = producer.publishes.as_ref();
        let expected_results = |ordinal: u32| {
            let copies = unit.workload.again.iter().filter(|copy| copy.event == ordinal);
            let copies = if includes_repeat_publishes(share) { copies.count() } else { 0 };
            let is_withheld =
                unit.state_check().is_some_and(|state| state.withheld == Some(ordinal));
            usize::from(!is_withheld && includes_first_publish(share, ordinal, &unit.workload))
                + copies
        };
        let (_, planned) = history.numbered_events().find(|(ordinal, planned)| {
            let results = result_counts.get(&(process, planned.event.as_str()));
            results.copied().unwrap_or(0) < expected_results(*ordinal)
        })?;
        Some((process, format!("it finished without a publish result for {}", planned.event)))
    });
    unreported.collect()
}

/// The producer that the runner started for a service's dead letters, and checked itself.
fn redriving_producer(history: &History) -> Option<&Process> {
    let is_before_redrive = |event: &&Event| !matches!(event, Event::Redriven { .. });
    history.global_events().skip_while(is_before_redrive).find_map(|event| match event {
        Event::WorkerStarted { process, role: Role::Producer, .. } => Some(process),
        _ => None,
    })
}

type PositionsByTopic = BTreeMap<String, Vec<LogCoordinates>>;

fn group_by_topic(positions: &BTreeSet<&Position>) -> PositionsByTopic {
    let mut by_topic: BTreeMap<&str, Vec<LogCoordinates>> = BTreeMap::new();
    for position in positions {
        by_topic.entry(&position.topic).or_default().push(position.place);
    }
    by_topic.into_iter().map(|(topic, places)| (topic.to_owned(), places)).collect()
}

/// Used to find a report that only the messages of another slice contradict.
#[derive(Default)]
pub(super) struct SlicePositions {
    read: PositionsByTopic,
    /// Reported by a consumer, and not read in that event's slice.
    unmatched: PositionsByTopic,
}

impl SlicePositions {
    pub(super) fn from_slice(history: &History) -> Self {
        if !history.is_slice() {
            return Self::default();
        }
        let is_unbatched = |position: &&Position| {
            !matches!(position.place, LogCoordinates::Entry { batch: Some(_), .. })
        };
        let messages =
            committed_entries(history, TopicRole::Source).filter(|entry| entry.event.is_some());
        let read: BTreeSet<_> =
            messages.map(|entry| &entry.position).filter(is_unbatched).collect();
        let non_consumers = non_consumer_processes(history);
        let reported = history.events().filter_map(|event| match event {
            Event::ClaimAt(hit) if !non_consumers.contains(&hit.process) => hit.position.as_ref(),
            _ => None,
        });
        let unmatched = reported
            .filter(|position| is_unbatched(position) && !read.contains(position))
            .collect();
        Self { read: group_by_topic(&read), unmatched: group_by_topic(&unmatched) }
    }

    pub(super) fn merge(&mut self, slice: Self) {
        for (topic, places) in slice.read {
            self.read.entry(topic).or_default().extend(places);
        }
        for (topic, places) in slice.unmatched {
            self.unmatched.entry(topic).or_default().extend(places);
        }
    }

    pub(super) fn into_inconsistency(self) -> Option<EvidenceProblem> {
        let Self { read, unmatched } = self;
        unmatched.into_iter().find_map(|(topic, mut reported)| {
            reported.sort_unstable();
            let is_reported = |place: &&LogCoordinates| reported.binary_search(place).is_ok();
            let place = *read.get(&topic)?.iter().find(is_reported)?;
            let position = Position { topic, place };
            let reason =
                format!("inconsistent consumer report: the broker has another event at {position}");
            Some(EvidenceProblem::new(Cause::RunnerError, reason))
        })
    }
}

/// What is known about the messages in the source topic, independently of any consumer.
struct SourceTopic<'a> {
    /// The payload hashes that each event may have.
    payloads: FxHashMap<&'a str, Vec<&'a str>>,
    events_by_position: FxHashMap<&'a Position, &'a str>,
    /// Only if the broker keeps all messages and they were read to the end.
    positions_by_event: Option<Arc<PositionsByEvent>>,
    /// Events that may also be at any other position.
    uncertain_events: BTreeSet<&'a String>,
}

type PositionsByEvent = BTreeMap<String, BTreeSet<Position>>;

impl<'a> SourceTopic<'a> {
    fn from_history(unit: &Unit, history: &'a History) -> Self {
        let mut payloads: FxHashMap<&str, Vec<&str>> = FxHashMap::default();
        let altered =
            unit.workload.again.iter().filter(|copy| copy.payload == RepeatPayload::Other);
        let altered: BTreeSet<u32> = altered.map(|copy| copy.event).collect();
        for (ordinal, planned) in history.numbered_events() {
            // An altered copy may have been trimmed before it was read, so its payload is unknown.
            if !altered.contains(&ordinal) {
                payloads.entry(&planned.event).or_default().push(&planned.payload_sha256);
            }
        }
        let mut events_by_position = FxHashMap::default();
        for entry in committed_entries(history, TopicRole::Source) {
            let Some(event) = entry.event.as_deref() else { continue };
            // Several messages of one batch have one position.
            if without_batch_index(&entry.position) == entry.position {
                events_by_position.insert(&entry.position, event);
            }
            if let Some(hashes) = payloads.get_mut(event) {
                hashes.push(&entry.payload_sha256);
            }
        }
        let sends = history
            .call_results(Operation::Publish)
            .chain(history.call_results(Operation::Redrive));
        let uncertain_events = sends
            .filter(|result| result.position.is_none() || result.outcome != CallOutcome::Ok)
            .map(|result| &result.event)
            .collect();
        let positions_by_event = all_positions(history);
        Self { payloads, events_by_position, positions_by_event, uncertain_events }
    }

    /// How the topic contradicts the payload or the position that a worker reported.
    fn contradiction(&self, hit: &FailpointHit) -> Option<String> {
        let event = &hit.event;
        if let Some(hash) = &hit.fingerprint
            && let Some(hashes) = self.payloads.get(event.as_str())
            && !hashes.contains(&hash.as_str())
        {
            return Some(format!("{event} with a payload that was never published ({hash})"));
        }
        let position = hit.position.as_ref()?;
        if let Some(stored_event) = self.events_by_position.get(position)
            && *stored_event != event.as_str()
        {
            return Some(format!("{event} at {position}, where the broker has {stored_event}"));
        }
        let positions = self.positions_by_event.as_ref()?.get(event)?;
        if self.uncertain_events.contains(event)
            || positions.contains(&without_batch_index(position))
        {
            return None;
        }
        Some(format!("{event} at {position}, where the broker has no such message"))
    }
}

fn all_positions(history: &History) -> Option<Arc<PositionsByEvent>> {
    if !keeps_acknowledged(history)
        || history.log_entries(TopicRole::Source, ReadKind::Final).is_none()
    {
        return None;
    }
    let mut by_event = history.cached(source_positions);
    // Reading an aborted record is possible; the `published` check reports it.
    for entry in entries_including_aborted(history, TopicRole::Source).filter(|entry| entry.aborted)
    {
        let by_event = Arc::make_mut(&mut by_event);
        if let Some(positions) = entry.event.as_ref().and_then(|event| by_event.get_mut(event)) {
            positions.insert(without_batch_index(&entry.position));
        }
    }
    for result in history.call_results(Operation::Redrive) {
        if let (Some(position), CallOutcome::Ok) = (&result.position, result.outcome) {
            let positions = Arc::make_mut(&mut by_event).entry(result.event.clone()).or_default();
            positions.insert(without_batch_index(position));
        }
    }
    Some(by_event)
}
