//! Check `survives`: topics hold what they held before a fault, and everybody stands where he did.
//! The last reading of each topic before the fault and the first one after it come in; events that
//! are gone, changed, done or to be done again come out.
//! It must never compare readings between which a worker did something.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::message;
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, FaultStage, LogEntry};
use crate::names::{Grade, ID_PATTERN, Position, Properties, TopicRole};

/// Requires the broker's state to be the same before and after a fault: every unacknowledged
/// message with its payload, key and properties, the ACKs of later messages, every dead letter, and
/// the settings that the scenario applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SurvivesSpec {
    /// The id of the fault to compare across.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub during: String,
}

impl Check for SurvivesSpec {
    fn name(&self) -> &'static str {
        "survives"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("the same broker state before and after fault {}", self.during);
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        let Some((from, to)) = self.window(history) else {
            return tally.unknown(format!("the start or end of fault {} is missing", self.during));
        };
        let (mut told, mut is_empty) = (Vec::new(), true);
        for (topic, (before, after)) in pairs(history, from, to) {
            let (Some(before), Some(after)) = (before, after) else {
                tally.doubt(format!("the `{topic}` topic was not read both before and after"));
                continue;
            };
            if let Some(who) = at_work(history, before.seq, after.seq) {
                return tally.unknown(format!("{who} was active between the two reads"));
            }
            is_empty &= before.entries.is_empty() && after.entries.is_empty();
            told.push(format!("{topic}: {}", before.compare(&after, &mut tally)));
        }
        if is_empty {
            tally.doubt("every topic was empty before and after the fault");
        }
        match settings(history, from, to) {
            (None, _) => {}
            (Some(_), None) => tally.doubt("the settings were not read both before and after"),
            (Some(before), Some(after)) => {
                for (name, value) in before {
                    tally.examined();
                    let now = after.get(name).map_or("unset", String::as_str);
                    if now != value {
                        tally.breach(format!("{name} changed from {value} to {now}"));
                    }
                }
                told.push(counted(before.len() as u64, "setting"));
            }
        }
        tally.decide(told.join("; "))
    }
}

impl SurvivesSpec {
    /// Numbers of the records with which the fault begins and is over.
    fn window(&self, history: &History) -> Option<(u64, u64)> {
        let own = || {
            history.records().iter().filter_map(|record| match &record.event {
                Event::Fault(step) if step.fault == self.during => Some((record.seq, &step.stage)),
                _ => None,
            })
        };
        let from = own().find(|(_, stage)| matches!(stage, FaultStage::Triggered { .. }))?.0;
        let over = |stage: &FaultStage| {
            matches!(stage, FaultStage::Healed { .. } | FaultStage::Administered { .. })
        };
        let to = own().rfind(|(_, stage)| over(stage))?.0;
        Some((from, to))
    }
}

/// One complete reading of a topic.
#[derive(Clone, Default)]
struct Reading<'a> {
    seq: u64,
    entries: BTreeMap<Position, &'a LogEntry>,
    stands: BTreeMap<&'a str, &'a Cursor>,
}

type Pair<'a> = (Option<Reading<'a>>, Option<Reading<'a>>);

/// The last reading of each topic before a fault, and the first one after it.
fn pairs(history: &History, from: u64, to: u64) -> BTreeMap<TopicRole, Pair<'_>> {
    let mut open: BTreeMap<TopicRole, Reading<'_>> = BTreeMap::new();
    let mut pairs: BTreeMap<TopicRole, Pair<'_>> = BTreeMap::new();
    for record in history.records() {
        match &record.event {
            Event::Stands { topic, destination, cursor, .. } => {
                open.entry(*topic).or_default().stands.insert(destination, cursor);
            }
            Event::LogEntry(entry) if !entry.aborted => {
                let reading = open.entry(entry.topic).or_default();
                reading.entries.insert(entry.position.clone(), entry);
            }
            Event::LogRead { topic, .. } => {
                let reading = Reading { seq: record.seq, ..open.remove(topic).unwrap_or_default() };
                let pair = pairs.entry(*topic).or_default();
                if record.seq < from {
                    pair.0 = Some(reading);
                } else if record.seq > to && pair.1.is_none() {
                    pair.1 = Some(reading);
                }
            }
            _ => {}
        }
    }
    pairs
}

/// The last settings that were read before a fault, and the first ones after it.
fn settings(history: &History, from: u64, to: u64) -> (Option<&Properties>, Option<&Properties>) {
    let read = || {
        history.records().iter().filter_map(|record| match &record.event {
            Event::Settings { values } => Some((record.seq, values)),
            _ => None,
        })
    };
    let before = read().rfind(|(seq, _)| *seq < from);
    let after = read().find(|(seq, _)| *seq > to);
    (before.map(|(_, values)| values), after.map(|(_, values)| values))
}

/// A worker that has told of its work between two records.
fn at_work(history: &History, from: u64, to: u64) -> Option<String> {
    let mut between =
        history.records().iter().filter(|record| from < record.seq && record.seq < to);
    between.find_map(|record| match &record.event {
        Event::ClaimAt(at) => Some(at.process.to_string()),
        Event::ClaimResult(result) => Some(result.process.to_string()),
        _ => None,
    })
}

impl Reading<'_> {
    /// Tells what is otherwise, and gives a sentence about what was compared.
    fn compare(&self, after: &Self, tally: &mut Tally) -> String {
        for (who, cursor) in &self.stands {
            let is_there = after.stands.get(who).is_some_and(|now| !now.is_blank());
            if !cursor.is_blank() && !is_there {
                tally.breach(format!("the broker lost the committed offset or cursor of `{who}`"));
            }
        }
        let mut left = BTreeSet::new();
        for (position, entry) in &self.entries {
            let event = entry.event.clone().unwrap_or_else(|| position.to_string());
            let waits = self.waits(position);
            tally.examined();
            match after.entries.get(position) {
                // What everybody is done with may go.
                None if waits.is_empty() && !self.stands.is_empty() => continue,
                None => tally.broken_because(&event, "missing after the fault"),
                Some(now) if !is_same(entry, now) => tally.broken_because(&event, "changed"),
                Some(_) => {
                    let still = after.waits(position);
                    for who in waits.difference(&still) {
                        tally.broken_because(&event, format!("skipped unprocessed for `{who}`"));
                    }
                    for who in still.difference(&waits) {
                        tally.broken_because(&event, format!("the ACK from `{who}` was lost"));
                    }
                }
            }
            if !waits.is_empty() {
                left.insert(message(position));
            }
        }
        for (position, entry) in &after.entries {
            if !self.entries.contains_key(position) {
                let event = entry.event.clone().unwrap_or_else(|| position.to_string());
                tally.broken_because(&event, "appeared only after the fault");
            }
        }
        format!("{}, {} unacknowledged", counted(self.entries.len() as u64, "message"), left.len())
    }

    /// Who still has to handle the message.
    fn waits(&self, position: &Position) -> BTreeSet<&str> {
        let waits = self.stands.iter().filter(|(_, cursor)| !cursor.acknowledges(position));
        waits.map(|(who, _)| *who).collect()
    }
}

fn is_same(before: &LogEntry, after: &LogEntry) -> bool {
    let told = |entry: &LogEntry| {
        let LogEntry { event, key, payload_sha256, properties, event_time_ms, .. } = entry.clone();
        (event, key, payload_sha256, properties, event_time_ms)
    };
    told(before) == told(after)
}
