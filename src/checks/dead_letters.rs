//! Check `dead_letters`: which letters are on the dead letter topic, how many copies, how faithful.
//! Reads of the dead letter topic come in; missing, extra, surplus and altered letters come out.
//! It must never take a letter for missing that may have been redriven and trimmed.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::carried::{Answer, Carried, Origins};
use super::finding::{Tally, counted, named};
use super::kept::Kept;
use super::observed::{entries, is_unsent_in_chaos, keeps_acknowledged, message};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, LogEntry, PlannedEvent, ReadWhy};
use crate::names::{EventSet, Grade, Position, TopicRole};

/// Checks the messages in the dead letter queue (DLQ).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeadLettersSpec {
    /// The events expected in the DLQ. A DLQ message for any other event fails the check.
    pub of: EventSet,
    /// DLQ copies per event. At least one is required unless the bound allows only zero.
    pub copies: Bound,
    /// How closely each copy must match the original message.
    pub fidelity: Fidelity,
    /// The properties (headers) that each dead letter must carry, with their required values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub carries: BTreeMap<String, Carried>,
    /// Other fields of the original message that each dead letter must preserve.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keeps: Vec<Kept>,
}

/// How closely a dead letter must match the original message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Fidelity {
    /// Only the event id must match.
    Id,
    /// The payload and every producer property must match byte for byte. Extra properties are
    /// allowed.
    PayloadAndProperties,
}

impl Check for DeadLettersSpec {
    fn name(&self) -> &'static str {
        "dead_letters"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut tally = Tally::new(self.name(), self.expected(), Grade::Broker);
        let Some(kept) = history.log(TopicRole::DeadLetter, ReadWhy::Final) else {
            return tally.unknown("the DLQ was not fully read");
        };
        let kept: BTreeSet<String> =
            kept.iter().filter_map(|letter| letter.event.clone()).collect();
        let letters = letters(history);
        let planned: BTreeMap<_, _> = history.planned().map(|p| (p.event.as_str(), p)).collect();
        let by_payload: BTreeMap<&str, &str> =
            planned.iter().rev().map(|(id, own)| (own.payload_sha256.as_str(), *id)).collect();
        let set = history.ids(self.of);
        let redriven = redriven(history);
        let origins = (!self.carries.is_empty()).then(|| Origins::of(history, scope));
        let keeps = keeps_acknowledged(history);
        for event in set.iter().filter(|event| !is_unsent_in_chaos(history, scope, event)) {
            let copies = letters.get(event.as_str()).map_or(0, BTreeMap::len) as u64;
            tally.examined();
            if copies == 0 && redriven.contains(event.as_str()) && !keeps {
                tally.undecided(event, "redriven, so its dead letter may have been trimmed");
            } else if !self.admits(copies) {
                tally.broken_because(event, counted(copies, "dead letter"));
            } else if copies > 0 && !kept.contains(event) && !redriven.contains(event.as_str()) {
                tally.broken_because(event, "disappeared from the DLQ without being redriven");
            }
        }
        for (event, copies) in &letters {
            match renamed(&by_payload, copies).filter(|_| !planned.contains_key(event)) {
                Some(own) => tally.broken_because(own, format!("dead-lettered under id {event}")),
                None if !set.contains(*event) => {
                    tally.broken_because(event, "unexpectedly in the DLQ");
                }
                None => {}
            }
            let Some(planned) = planned.get(event).copied() else { continue };
            for letter in copies.values() {
                if let Some(why) = self.altered(planned, letter) {
                    tally.broken_because(event, format!("at {}: {why}", letter.position));
                }
                if let Some(origins) = &origins {
                    self.carried(origins, planned, letter, &mut tally);
                }
                self.kept(history, planned, letter, &mut tally);
            }
        }
        let copies = letters.values().map(|copies| copies.len() as u64).sum();
        tally.decide(format!(
            "{} for {}",
            counted(copies, "dead letter"),
            counted(letters.len() as u64, "event")
        ))
    }
}

impl DeadLettersSpec {
    /// Distinct ids are exact, so an upper bound alone does not excuse a missing letter; only a
    /// bound of none does.
    fn admits(&self, copies: u64) -> bool {
        let none = !self.copies.admits(1) && !self.copies.needs_some();
        self.copies.admits(copies) && (copies > 0 || none)
    }

    fn expected(&self) -> String {
        let like = match self.fidelity {
            Fidelity::Id => "matched by event id",
            Fidelity::PayloadAndProperties => "with the original payload and properties",
        };
        let mut letters = format!(
            "{} per event (set `{}`) and no others, {like}",
            self.copies.of("dead letter"),
            self.of
        );
        for kept in &self.keeps {
            letters += &format!(", preserving `{kept}`");
        }
        if !self.carries.is_empty() {
            letters += &format!(", carrying {}", named(self.carries.keys()));
        }
        letters
    }

    fn carried<'a>(
        &self,
        origins: &Origins<'a>,
        planned: &'a PlannedEvent,
        letter: &'a LogEntry,
        tally: &mut Tally,
    ) {
        for (name, must) in &self.carries {
            let answer = origins.answer(name, must, letter, planned);
            if !matches!(answer, Answer::Unknown(_)) {
                tally.rests_on(origins.grade(must, &planned.event));
            }
            match answer {
                Answer::Right => {}
                Answer::Wrong(why) => {
                    tally.broken_because(&planned.event, format!("at {}: {why}", letter.position));
                }
                Answer::Unknown(why) => {
                    tally.undecided(&planned.event, format!("property '{name}': {why}"));
                }
            }
        }
    }

    fn kept(
        &self,
        history: &History,
        planned: &PlannedEvent,
        letter: &LogEntry,
        tally: &mut Tally,
    ) {
        for kept in &self.keeps {
            match kept.answer(history, planned, letter) {
                Answer::Right => {}
                Answer::Wrong(why) => {
                    tally.broken_because(&planned.event, format!("at {}: {why}", letter.position));
                }
                Answer::Unknown(why) => tally.undecided(&planned.event, why),
            }
        }
    }

    fn altered(&self, planned: &PlannedEvent, letter: &LogEntry) -> Option<String> {
        if self.fidelity != Fidelity::PayloadAndProperties {
            return None;
        }
        if planned.payload_sha256 != letter.payload_sha256 {
            return Some(String::from("the payload differs from the original"));
        }
        planned.properties.iter().find_map(|(name, value)| match letter.properties.get(name) {
            None => Some(format!("property '{name}' is missing")),
            Some(other) if other != value => Some(format!("property '{name}' was changed")),
            Some(_) => None,
        })
    }
}

/// Letters of all reads by event id and position: one that a read has seen was there. A letter
/// without an id is named by its position.
fn letters(history: &History) -> BTreeMap<&str, BTreeMap<Position, &LogEntry>> {
    let mut letters: BTreeMap<&str, BTreeMap<Position, &LogEntry>> = BTreeMap::new();
    for entry in entries(history, TopicRole::DeadLetter) {
        // This text is an event id in saved reports, so it cannot be reworded.
        let id = entry.event.as_deref().unwrap_or("a letter without an event id");
        // Several events may be in one entry, so the whole position keeps them apart.
        let position = match &entry.event {
            Some(_) => entry.position.clone(),
            None => message(&entry.position),
        };
        letters.entry(id).or_default().insert(position, entry);
    }
    letters
}

/// The event that letters with an id of nobody's are of, by their payload.
fn renamed<'a>(
    by_payload: &BTreeMap<&str, &'a str>,
    copies: &BTreeMap<Position, &LogEntry>,
) -> Option<&'a str> {
    copies
        .values()
        .filter_map(|letter| by_payload.get(letter.payload_sha256.as_str()))
        .min()
        .copied()
}

fn redriven(history: &History) -> BTreeSet<&str> {
    let rows = history.events().filter_map(|event| match event {
        Event::RedriveRow { event, .. } => Some(event.as_str()),
        _ => None,
    });
    rows.collect()
}
