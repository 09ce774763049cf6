//! What a client showed in one unit: the facts by which clients differ, none of them a verdict.
//! A history comes in; deliveries, counts, gaps, dead letters and errors come out as short texts.
//! It must never say that one of two clients is right: checks and declared deviations do that.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::checks::observed::{HandedOver, entries, handed_over, other_roles};
use crate::evidence::History;
use crate::evidence::event::{Event, PlannedEvent};
use crate::names::{CallOutcome, TopicRole, wire_name};

/// Characters of an error that are kept: what follows is addresses and stack traces.
const ERROR: usize = 160;
/// Different errors of one unit that are kept.
const ERRORS: usize = 8;
/// Effective options in which workers report the limit of their client's dead letter policy.
const CLIENT_LIMITS: [&str; 2] = ["max_redeliver_count", "max_deliveries"];

/// By event.
type HandedOvers<'a> = BTreeMap<&'a str, Vec<HandedOver<'a>>>;

/// Facts of one unit; a text is empty where there was nothing of its kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Shown {
    /// `19 × 1, 1 × 2`: events by the number of their handings-over, as workers claim them.
    pub deliveries: String,
    /// Each distinct sequence of counts that the client reported for an event, in delivery order.
    pub redelivery_counts: String,
    /// Milliseconds from the first to the second handing-over of an event, the least and the most.
    pub first_gap_ms: String,
    /// Letters in the dead letter topic, in whichever read there were most.
    pub dead_letters: String,
    /// Properties of letters beside those of the producer.
    pub letter_properties_added: String,
    /// Producer properties, and the event time, that dead letters lost or changed.
    pub letter_properties_lost: String,
    /// What calls of client and database gave that failed, or may have, without repetitions.
    pub errors: Vec<String>,
}

impl Shown {
    /// The facts of a history.
    pub fn of(history: &History) -> Self {
        let handed = handed_over(history);
        let letters: Vec<_> = entries(history, TopicRole::DeadLetter).collect();
        let planned: BTreeMap<&str, &PlannedEvent> =
            history.planned().map(|planned| (planned.event.as_str(), planned)).collect();
        let (mut added, mut lost) = (BTreeSet::new(), lost_event_times(history));
        let mut positions = BTreeSet::new();
        for letter in &letters {
            positions.insert(&letter.position);
            let own = letter.event.as_deref().and_then(|event| planned.get(event));
            let Some(own) = own else { continue };
            let is_new = |name: &&String| !own.properties.contains_key(*name);
            added.extend(letter.properties.keys().filter(is_new).cloned());
            let is_other =
                |(name, value): &(&String, &String)| letter.properties.get(*name) != Some(*value);
            lost.extend(own.properties.iter().filter(is_other).map(|(name, _)| name.clone()));
        }
        Self {
            deliveries: deliveries(history, &handed),
            redelivery_counts: redelivery_counts(&handed),
            first_gap_ms: first_gap(&handed),
            dead_letters: match positions.len() {
                0 => String::new(),
                number => number.to_string(),
            },
            letter_properties_added: joined(added),
            letter_properties_lost: joined(lost),
            errors: errors(history),
        }
    }

    /// The texts by the names that reports give them.
    pub fn texts(&self) -> [(&'static str, String); 7] {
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

fn histogram(handed: &HandedOvers) -> String {
    let mut events: BTreeMap<usize, usize> = BTreeMap::new();
    for times in handed.values() {
        *events.entry(times.len()).or_default() += 1;
    }
    let part = |(times, events): (usize, usize)| format!("{events} × {times}");
    events.into_iter().map(part).collect::<Vec<_>>().join(", ")
}

/// Adds the limit that workers gave their client's dead letter policy. Clients count attempts
/// differently and workers compensate, so equal delivery counts can come from different settings.
fn deliveries(history: &History, handed: &HandedOvers) -> String {
    let mut limits = BTreeSet::new();
    for event in history.events() {
        if let Event::ClaimOptions { effective, .. } = event {
            let set = effective.iter().filter(|(name, _)| CLIENT_LIMITS.contains(&name.as_str()));
            limits.extend(set.map(|(name, value)| format!("{name}={value}")));
        }
    }
    let counts = histogram(handed);
    if limits.is_empty() { counts } else { format!("{counts} (client set to {})", joined(limits)) }
}

fn redelivery_counts(handed: &HandedOvers) -> String {
    let all: BTreeSet<Vec<u32>> = handed
        .values()
        .map(|times| times.iter().filter_map(|one| one.at.redelivery_count).collect())
        .collect();
    let is_prefix = |own: &[u32]| all.iter().any(|s| s.len() > own.len() && s.starts_with(own));
    let mut sequences: Vec<&Vec<u32>> = all.iter().filter(|own| !is_prefix(own)).collect();
    // Resets come first, because reports truncate long values.
    sequences.sort_by_key(|counts| counts.is_sorted());
    let texts = sequences.iter().map(|counts| joined(counts.iter().map(ToString::to_string)));
    texts.collect::<Vec<_>>().join("; ")
}

/// How dead letters differ from their source messages in event time.
fn lost_event_times(history: &History) -> BTreeSet<String> {
    let mut source: BTreeMap<&Option<String>, BTreeSet<Option<i64>>> = BTreeMap::new();
    for entry in entries(history, TopicRole::Source) {
        source.entry(&entry.event).or_default().insert(entry.event_time_ms);
    }
    let lost = entries(history, TopicRole::DeadLetter).filter_map(|letter| {
        match (source.get(&letter.event), letter.event_time_ms) {
            (Some(times), time) if times.contains(&time) => None,
            // The protocol requires producers to set one, so the source message is not needed.
            (_, None) => Some("(event time)"),
            (Some(_), Some(_)) => Some("(event time replaced)"),
            (None, Some(_)) => None,
        }
    });
    lost.map(str::to_owned).collect()
}

fn first_gap(handed: &HandedOvers) -> String {
    let gap = |times: &Vec<HandedOver>| Some((times.get(1)?.at_us - times.first()?.at_us) / 1000);
    let gaps: Vec<u64> = handed.values().filter_map(gap).collect();
    match (gaps.iter().min(), gaps.iter().max()) {
        (Some(least), Some(most)) if least == most => least.to_string(),
        (Some(least), Some(most)) => format!("{least}–{most}"),
        _ => String::new(),
    }
}

fn errors(history: &History) -> Vec<String> {
    let others = other_roles(history);
    let mut errors = BTreeSet::new();
    for event in history.events() {
        let Event::ClaimResult(result) = event else { continue };
        let has_failed = matches!(result.outcome, CallOutcome::Error | CallOutcome::Unknown);
        if !has_failed || others.contains(&result.process) {
            continue;
        }
        let words: String = result.error.iter().flat_map(|e| e.chars()).take(ERROR).collect();
        let (operation, outcome) = (wire_name(&result.operation), wire_name(&result.outcome));
        errors.insert(format!("{operation} {outcome}: {words}").trim_end_matches(": ").to_owned());
    }
    errors.into_iter().take(ERRORS).collect()
}

fn joined(words: impl IntoIterator<Item = String>) -> String {
    words.into_iter().collect::<Vec<_>>().join(", ")
}
