//! Summarises how a client behaved in one unit: deliveries, redelivery counts, dead letters and
//! errors. Reports compare clients by these values. Only checks decide which client is right.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::checks::queries::{
    ReportedDelivery, committed_entries, non_consumer_processes, reported_deliveries,
};
use crate::evidence::History;
use crate::evidence::event::{Event, PlannedEvent};
use crate::names::{CallOutcome, TopicRole, serialized_name};

/// The rest of an error is addresses and stack traces.
const MAX_ERROR_CHARS: usize = 160;
const MAX_DISTINCT_ERRORS: usize = 8;
/// Effective options in which workers report the limit of their client's dead letter policy.
const DELIVERY_LIMIT_OPTIONS: [&str; 2] = ["max_redeliver_count", "max_deliveries"];

type DeliveriesByEvent<'a> = BTreeMap<&'a str, Vec<ReportedDelivery<'a>>>;

/// A client's behaviour in one unit. A value is empty if nothing of its kind happened.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ClientBehaviour {
    /// The number of events for each number of self-reported deliveries, such as `19 × 1, 1 × 2`.
    pub deliveries: String,
    /// Each distinct sequence of counts that the client reported for an event, in delivery order.
    pub redelivery_counts: String,
    /// The range of milliseconds between an event's first and second delivery.
    pub first_gap_ms: String,
    /// The number of distinct messages that were read from the dead letter topic.
    pub dead_letters: String,
    /// Properties that dead letters have in addition to those of the producer.
    pub letter_properties_added: String,
    /// Producer properties, and the event time, that dead letters lost or changed.
    pub letter_properties_lost: String,
    /// The distinct errors of client and database calls that failed or whose outcome is unknown.
    pub errors: Vec<String>,
}

impl ClientBehaviour {
    /// Reads the behaviour from a unit's history.
    pub fn from_history(history: &History) -> Self {
        let deliveries = reported_deliveries(history);
        let planned_by_id: BTreeMap<&str, &PlannedEvent> =
            history.planned_events().map(|planned| (planned.event.as_str(), planned)).collect();
        let mut positions = BTreeSet::new();
        let mut added = BTreeSet::new();
        let mut lost = lost_event_times(history);
        for dead_letter in committed_entries(history, TopicRole::DeadLetter) {
            positions.insert(&dead_letter.position);
            let planned = dead_letter.event.as_deref().and_then(|event| planned_by_id.get(event));
            let Some(planned) = planned else { continue };
            let is_new = |name: &&String| !planned.properties.contains_key(*name);
            added.extend(dead_letter.properties.keys().filter(is_new).cloned());
            for (name, value) in &planned.properties {
                if dead_letter.properties.get(name) != Some(value) {
                    lost.insert(name.clone());
                }
            }
        }
        Self {
            deliveries: describe_deliveries(history, &deliveries),
            redelivery_counts: redelivery_counts(&deliveries),
            first_gap_ms: first_gap_range(&deliveries),
            dead_letters: match positions.len() {
                0 => String::new(),
                count => count.to_string(),
            },
            letter_properties_added: comma_separated(added),
            letter_properties_lost: comma_separated(lost),
            errors: consumer_errors(history),
        }
    }

    /// The values with their labels in reports.
    pub(crate) fn labelled_values(&self) -> [(&'static str, String); 7] {
        [
            ("deliveries", self.deliveries.clone()),
            ("redelivery counts", self.redelivery_counts.clone()),
            ("first gap, ms", self.first_gap_ms.clone()),
            ("dead letters", self.dead_letters.clone()),
            ("letters: added", self.letter_properties_added.clone()),
            ("letters: lost", self.letter_properties_lost.clone()),
            ("errors", self.errors.join("; ")),
        ]
    }
}

fn histogram(deliveries: &DeliveriesByEvent) -> String {
    let mut events_by_count: BTreeMap<usize, usize> = BTreeMap::new();
    for attempts in deliveries.values() {
        *events_by_count.entry(attempts.len()).or_default() += 1;
    }
    comma_separated(events_by_count.iter().map(|(count, events)| format!("{events} × {count}")))
}

/// Adds the limit that workers gave their client's dead letter policy. Clients count attempts
/// differently and workers compensate, so equal delivery counts can come from different settings.
fn describe_deliveries(history: &History, deliveries: &DeliveriesByEvent) -> String {
    let mut limits = BTreeSet::new();
    for event in history.events() {
        let Event::ClaimOptions { effective, .. } = event else { continue };
        let options =
            effective.iter().filter(|(name, _)| DELIVERY_LIMIT_OPTIONS.contains(&name.as_str()));
        limits.extend(options.map(|(name, value)| format!("{name}={value}")));
    }
    let counts = histogram(deliveries);
    if limits.is_empty() {
        return counts;
    }
    format!("{counts} (client set to {})", comma_separated(limits))
}

fn redelivery_counts(deliveries: &DeliveriesByEvent) -> String {
    let sequences: BTreeSet<Vec<u32>> = deliveries
        .values()
        .map(|attempts| attempts.iter().filter_map(|attempt| attempt.at.redelivery_count).collect())
        .collect();
    let is_prefix = |counts: &[u32]| {
        sequences.iter().any(|longer| longer.len() > counts.len() && longer.starts_with(counts))
    };
    let mut longest: Vec<&Vec<u32>> =
        sequences.iter().filter(|counts| !is_prefix(counts)).collect();
    // Resets come first, because reports truncate long values.
    longest.sort_by_key(|counts| counts.is_sorted());
    let lists =
        longest.iter().map(|counts| comma_separated(counts.iter().map(ToString::to_string)));
    lists.collect::<Vec<_>>().join("; ")
}

/// How dead letters differ from their source messages in event time.
fn lost_event_times(history: &History) -> BTreeSet<String> {
    let mut source_times: BTreeMap<&Option<String>, BTreeSet<Option<i64>>> = BTreeMap::new();
    for entry in committed_entries(history, TopicRole::Source) {
        source_times.entry(&entry.event).or_default().insert(entry.event_time_ms);
    }
    let differences = committed_entries(history, TopicRole::DeadLetter).filter_map(|dead_letter| {
        match (source_times.get(&dead_letter.event), dead_letter.event_time_ms) {
            (Some(times), time) if times.contains(&time) => None,
            // The protocol requires producers to set one, so the source message is not needed.
            (_, None) => Some("(event time)"),
            (Some(_), Some(_)) => Some("(event time replaced)"),
            (None, Some(_)) => None,
        }
    });
    differences.map(str::to_owned).collect()
}

fn first_gap_range(deliveries: &DeliveriesByEvent) -> String {
    let gaps_ms: Vec<u64> = deliveries
        .values()
        .filter_map(|attempts| Some((attempts.get(1)?.at_us - attempts.first()?.at_us) / 1000))
        .collect();
    match (gaps_ms.iter().min(), gaps_ms.iter().max()) {
        (Some(min), Some(max)) if min == max => min.to_string(),
        (Some(min), Some(max)) => format!("{min}–{max}"),
        _ => String::new(),
    }
}

fn consumer_errors(history: &History) -> Vec<String> {
    let non_consumers = non_consumer_processes(history);
    let mut errors = BTreeSet::new();
    for event in history.events() {
        let Event::ClaimResult(result) = event else { continue };
        let has_failed = matches!(result.outcome, CallOutcome::Error | CallOutcome::Unknown);
        if !has_failed || non_consumers.contains(&result.process) {
            continue;
        }
        let message = result.error.as_deref().unwrap_or_default();
        let message: String = message.chars().take(MAX_ERROR_CHARS).collect();
        let operation = serialized_name(&result.operation);
        let error = format!("{operation} {}: {message}", serialized_name(&result.outcome));
        errors.insert(error.trim_end_matches(": ").to_owned());
    }
    errors.into_iter().take(MAX_DISTINCT_ERRORS).collect()
}

fn comma_separated(items: impl IntoIterator<Item = String>) -> String {
    items.into_iter().collect::<Vec<_>>().join(", ")
}
