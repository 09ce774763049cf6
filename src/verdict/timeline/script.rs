//! Builds the timeline of a unit that runs a script: everything that concerns one event, between
//! the faults and the calls that have no messages.

use std::collections::BTreeMap;

use super::{
    MAX_ENTRIES, Timeline, TimelineEntry, TimelineEntryKind, entry, keep_near_events, omit_middle,
};
use crate::checks::spec::script::Action;
use crate::checks::{Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::script::{AssignmentChange, Delivery, Invocation, ScriptRecord};
use crate::evidence::event::{Event, Record};
use crate::names::{CallOutcome, serialized_name};

const PARTICIPANTS: [&str; 3] = ["producer", "broker", "consumer"];
const PRODUCER: usize = 0;
const BROKER: usize = 1;
const CONSUMER: usize = 2;

/// Shows the first failed event, or else the first undecided one, or else the first of all.
pub(in crate::verdict) fn script_timeline(
    history: &History,
    findings: &[Finding],
    events_by_delivery_count: BTreeMap<u64, u64>,
) -> Timeline {
    let problems = findings.iter().filter(|finding| finding.result != FindingResult::Holds);
    let worst_finding = problems
        .min_by_key(|finding| (finding.result, finding.events.is_empty()))
        .filter(|finding| !finding.events.is_empty());
    let first_planned = history.planned_events().next().map(|planned| &planned.event);
    let featured = worst_finding.and_then(|finding| finding.events.first()).or(first_planned);
    let Some(event) = featured else { return Timeline::default() };
    let shown_events = vec![event.clone()];

    let mut view = EventView::new(history, event);
    let mut entries = view.entries(history);
    if entries.len() > MAX_ENTRIES {
        view.shows_receives = false;
        entries = view.entries(history);
    }
    // A failure without events is a hang or a crash, which the last entries show.
    if entries.len() > MAX_ENTRIES && worst_finding.is_some() {
        entries = keep_near_events(&shown_events, entries);
    }
    Timeline {
        participants: PARTICIPANTS.map(str::to_owned).to_vec(),
        entries: omit_middle(entries),
        shown_events,
        omitted_events: worst_finding.map_or(0, |finding| finding.events.len() as u64 - 1),
        attempts: events_by_delivery_count,
        ..Timeline::default()
    }
}

/// Selects and describes the records that concern one event.
struct EventView<'a> {
    event: &'a str,
    shows_receives: bool,
    calls: BTreeMap<u32, &'a Invocation>,
    /// By call id: when it returned, and its error.
    results: BTreeMap<u32, (u64, Option<&'a str>)>,
    deliveries: BTreeMap<u32, &'a Delivery>,
    /// The first delivery of the event.
    first_delivery: Option<&'a Delivery>,
}

impl<'a> EventView<'a> {
    fn new(history: &'a History, event: &'a str) -> Self {
        let mut calls = BTreeMap::new();
        let mut results = BTreeMap::new();
        let mut deliveries = BTreeMap::new();
        for record in history.records() {
            match &record.event {
                Event::Script(ScriptRecord::Invoked(call)) => {
                    calls.insert(call.id, call);
                }
                Event::Script(ScriptRecord::Returned { id, error, .. }) => {
                    results.insert(*id, (record.at_us, error.as_deref()));
                }
                Event::Script(ScriptRecord::Delivered(delivery)) => {
                    deliveries.insert(delivery.delivery, delivery);
                }
                _ => {}
            }
        }
        let first_delivery = deliveries.values().copied().find(|delivery| delivery.event == event);
        Self { event, shows_receives: true, calls, results, deliveries, first_delivery }
    }

    fn entries(&self, history: &History) -> Vec<TimelineEntry> {
        history.records().iter().filter_map(|record| self.entry_of(record)).collect()
    }

    fn entry_of(&self, record: &Record) -> Option<TimelineEntry> {
        let at_us = record.at_us;
        match &record.event {
            Event::Script(script_record) => self.script_entry(at_us, script_record),
            Event::LogEntry(message) if message.event.as_deref() == Some(self.event) => {
                let mut words = format!("read from the {} topic", message.topic).replace('_', " ");
                if message.aborted {
                    words.push_str(", aborted");
                }
                Some(self.about_event(entry(at_us, TimelineEntryKind::End, Some(BROKER), words)))
            }
            Event::WorkerExited { process, exit, signalled_by_us: None } => {
                let words = format!("{process} exited with {exit}");
                Some(entry(at_us, TimelineEntryKind::Seen, None, words))
            }
            _ => None,
        }
    }

    fn script_entry(&self, at_us: u64, record: &ScriptRecord) -> Option<TimelineEntry> {
        use TimelineEntryKind::{Claim, End, Fault, Frame, Phase, Seen};

        match record {
            ScriptRecord::Invoked(call) => self.call_entry(at_us, call),
            ScriptRecord::Sent { event, outcome, error, .. } if event == self.event => {
                let words = match (outcome, error) {
                    (CallOutcome::Ok, _) => String::from("publish confirmed"),
                    (_, Some(error)) => format!("publish not confirmed: {error}"),
                    (_, None) => String::from("publish not confirmed"),
                };
                Some(self.about_event(arrow(at_us, BROKER, PRODUCER, words)))
            }
            ScriptRecord::Delivered(delivery) if delivery.event == self.event => {
                let mut words = format!("delivered to {}", delivery.client);
                if let Some(count) = delivery.redelivery_count.filter(|count| *count > 0) {
                    words = format!("{words}, redelivery count {count}");
                }
                Some(self.about_event(arrow(at_us, BROKER, CONSUMER, words)))
            }
            ScriptRecord::Frame { kind, events } if self.is_among(events) => {
                let words = format!("{} frame at the proxy", serialized_name(kind));
                Some(self.about_event(entry(at_us, Frame, Some(BROKER), words)))
            }
            ScriptRecord::Rebalanced { client, change } => {
                let verb = match change {
                    Some(AssignmentChange::Assigned(_)) => "assigned",
                    Some(AssignmentChange::Revoked(_)) => "revoked",
                    Some(AssignmentChange::Lost(_)) => "lost",
                    None => "changed",
                };
                Some(entry(at_us, Claim, Some(CONSUMER), format!("{client}: partitions {verb}")))
            }
            ScriptRecord::Disrupted { method, events, .. } => {
                let fault =
                    entry(at_us, Fault, Some(BROKER), format!("{method} request disrupted"));
                Some(if self.is_among(events) { self.about_event(fault) } else { fault })
            }
            ScriptRecord::GaveUp { id, waited_ms } => {
                let call = self.calls.get(id)?;
                let words = format!("gave up on {} after {waited_ms} ms", call.action);
                Some(entry(at_us, Seen, Some(participant_of(call.action)), words))
            }
            ScriptRecord::DrainStarted => {
                Some(entry(at_us, Phase, None, String::from("receiving the remaining messages")))
            }
            ScriptRecord::DrainEnded { backlog, is_stalled } => {
                let state = if *is_stalled { "stalled" } else { "ended" };
                let words = format!("{state} with a backlog of {backlog}");
                Some(entry(at_us, End, Some(BROKER), words))
            }
            _ => None,
        }
    }

    /// One entry shows both the call and its result.
    fn call_entry(&self, at_us: u64, call: &Invocation) -> Option<TimelineEntry> {
        let action = call.action;
        let result = self.results.get(&call.id).copied();
        let elapsed_ms = |returned_us: u64| returned_us.saturating_sub(at_us) / 1000;
        let outcome = match result {
            Some((returned_us, None)) => format!("done after {} ms", elapsed_ms(returned_us)),
            Some((returned_us, Some(error))) => {
                format!("failed after {} ms: {error}", elapsed_ms(returned_us))
            }
            None => String::from("never returned"),
        };
        if action.is_fault() {
            let words = format!("{action}, {outcome}");
            let fault = entry(at_us, TimelineEntryKind::Fault, Some(BROKER), words);
            return Some(TimelineEntry { events: call.events.clone(), ..fault });
        }
        let words = format!("{}: {action}, {outcome}", call.client);
        let call_entry = arrow(at_us, participant_of(action), BROKER, words);
        if self.concerns_event(call) {
            return Some(self.about_event(call_entry));
        }
        let has_messages = !call.events.is_empty() || !call.deliveries.is_empty();
        let is_routine = has_messages || (action.receives() && !self.shows_receives);
        let has_succeeded = matches!(result, Some((_, None)));
        if is_routine && has_succeeded { None } else { Some(call_entry) }
    }

    /// A cumulative ACK or a seek concerns the event even if it names another message.
    fn concerns_event(&self, call: &Invocation) -> bool {
        let reaches_event = |message: &Delivery| {
            let Some(own) = self.first_delivery else { return false };
            let is_same_partition =
                message.partition == own.partition && message.position.topic == own.position.topic;
            let is_later = message.position.place > own.position.place;
            let is_cumulative = call.action.is_cumulative() || call.action == Action::SendOffsets;
            let is_reached = if is_later { is_cumulative } else { call.action == Action::Seek };
            message.event == self.event || (is_same_partition && is_reached)
        };
        let mut messages = call.deliveries.iter().filter_map(|id| self.deliveries.get(id).copied());
        self.is_among(&call.events) || messages.any(reaches_event)
    }

    fn is_among(&self, events: &[String]) -> bool {
        events.iter().any(|event| event == self.event)
    }

    fn about_event(&self, entry: TimelineEntry) -> TimelineEntry {
        TimelineEntry { events: vec![self.event.to_owned()], ..entry }
    }
}

fn participant_of(action: Action) -> usize {
    match action {
        _ if action.is_producer_call() => PRODUCER,
        _ if action.is_fault() => BROKER,
        _ => CONSUMER,
    }
}

/// Something that the worker reports to have passed between two lanes.
fn arrow(at_us: u64, from: usize, to: usize, words: String) -> TimelineEntry {
    TimelineEntry { to: Some(to), ..entry(at_us, TimelineEntryKind::Claim, Some(from), words) }
}
