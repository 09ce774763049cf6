//! Rule `published`, always on: what the broker confirmed can be read, as it was published.
//! Confirmations and the complete log of the source topic come in; confirmed and missing come out.
//! It must never count an unconfirmed publication, nor a message that was acknowledged and trimmed.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::{FxHashMap, FxHashSet};

use super::aborted::aborted_reads;
use super::compacted::Newest;
use super::finding::{Tally, counted};
use super::observed::{entries, final_cursors, has_played, keeps_acknowledged, message};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, LogEntry, PlannedEvent, ReadWhy};
use crate::names::{CallOutcome, Grade, Operation, Position, Role, TopicRole};

/// Each message that was read, with the event that it says it is of.
type Places<'a> = FxHashSet<(Option<&'a str>, Position)>;

/// The rule; it has nothing to set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Published;

impl Check for Published {
    fn name(&self) -> &'static str {
        "published"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from(
            "every message that the broker accepted to be readable unchanged, or acknowledged by \
             all consumers",
        );
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        if history.log(TopicRole::Source, ReadWhy::Final).is_none() {
            return tally.unknown("the source topic was not fully read");
        }
        let read: Vec<_> = entries(history, TopicRole::Source).collect();
        let ids: BTreeSet<_> = read.iter().filter_map(|entry| entry.event.as_deref()).collect();
        let at: Places<'_> =
            read.iter().map(|entry| (entry.event.as_deref(), message(&entry.position))).collect();
        let keeps = keeps_acknowledged(history);
        let cursors = final_cursors(history, &scope.destinations);
        let newest = Newest::of_keys(history);
        let (mut trimmed, mut compacted) = (0, 0);
        for (event, positions) in history.cached(History::confirmed).iter() {
            if positions.is_empty() {
                tally.examined();
                match ids.contains(event.as_str()) {
                    true => tally.rests_on(Grade::Broker),
                    false if keeps => tally.broken_because(event, "accepted but not in the log"),
                    false => tally.undecided(event, "the producer acknowledgment has no position"),
                }
            }
            for position in positions.iter().map(message) {
                tally.examined();
                // Pulsar with retention 0 drops what everybody has acknowledged, and may.
                if at.contains(&(Some(event.as_str()), position.clone())) {
                    continue;
                }
                if newest.as_ref().is_some_and(|newest| newest.is_behind(event, &position)) {
                    compacted += 1;
                    continue;
                }
                let gone = format!("accepted at {position} but not readable there");
                match &cursors {
                    Err(why) if !keeps => tally.undecided(event, format!("{gone}; {why}")),
                    Ok(all) if !keeps && acknowledged_by_all(all, &position) => trimmed += 1,
                    _ => tally.broken_because(event, gone),
                }
            }
        }
        let planned: BTreeSet<_> =
            history.planned().map(|planned| planned.event.as_str()).collect();
        // Who redrives can give new ids; whether he may is the story's own question.
        let redrives = has_played(history, Role::Redriver);
        for event in ids.difference(&planned).filter(|_| !redrives) {
            tally.examined();
            tally.broken_because(event, "not in the workload");
        }
        unlike(history, &mut tally);
        for (event, position) in aborted_reads(history) {
            tally.broken_because(event, format!("a consumer read its aborted record {position}"));
        }
        if keeps && newest.is_none() {
            more_than_there_are(history, &at, &mut tally);
        }
        let read = format!("{} in the log", counted(distinct(&read), "message"));
        let trimmed = (trimmed, "trimmed after all consumers acknowledged");
        let legal = [trimmed, (compacted, "compacted by a newer message with the same key")];
        let legal = legal.iter().filter(|(count, _)| *count > 0);
        let legal = legal.map(|(count, why)| format!("; {count} {why} (allowed)"));
        tally.decide(read + &legal.collect::<String>())
    }
}

/// Confirmations without a place need a message each, beside those that others have a place of.
fn more_than_there_are(history: &History, at: &Places<'_>, tally: &mut Tally) {
    let mut placeless: BTreeMap<&str, usize> = BTreeMap::new();
    for result in history.results(Operation::Publish) {
        if result.outcome == CallOutcome::Ok && result.position.is_none() {
            *placeless.entry(&result.event).or_default() += 1;
        }
    }
    if placeless.is_empty() {
        return;
    }
    let mut messages: BTreeMap<&str, usize> = BTreeMap::new();
    for event in at.iter().filter_map(|(event, _)| *event) {
        *messages.entry(event).or_default() += 1;
    }
    let confirmed = history.confirmed();
    for (event, without) in placeless {
        let places: BTreeSet<_> = confirmed.get(event).into_iter().flatten().collect();
        let (told, there) = (without + places.len(), messages.get(event).copied().unwrap_or(0));
        // That there is none at all is said already.
        if there > 0 && told > there {
            let there = counted(there as u64, "message");
            tally
                .broken_because(event, format!("{told} producer acknowledgments but only {there}"));
        }
    }
}

/// Each of them was read as often as somebody looked.
fn distinct(read: &[&LogEntry]) -> u64 {
    read.iter().map(|entry| &entry.position).collect::<FxHashSet<_>>().len() as u64
}

/// Messages, letters too, with a payload that nobody published under their event's id; in the
/// source topic with another key as well. Clients are free to write letters without one.
fn unlike(history: &History, tally: &mut Tally) {
    let mut planned: FxHashMap<&str, Vec<&PlannedEvent>> = FxHashMap::default();
    for event in history.events() {
        if let Event::Planned(one) | Event::PlannedAgain(one) = event {
            planned.entry(&one.event).or_default().push(one);
        }
    }
    for entry in history.events() {
        let Event::LogEntry(entry) = entry else { continue };
        let Some((id, own)) = entry.event.as_deref().and_then(|id| planned.get_key_value(id))
        else {
            continue;
        };
        if !own.iter().any(|one| one.payload_sha256 == entry.payload_sha256) {
            let place = &entry.position;
            tally.broken_because(id, format!("payload at {place} differs from the workload"));
        }
        let has_key = |one: &&PlannedEvent| entry.key.as_ref() == Some(&one.key);
        if entry.topic == TopicRole::Source && !own.iter().any(has_key) {
            let key = entry.key.as_ref().map_or("no key".to_owned(), |key| format!("key '{key}'"));
            tally.broken_because(id, format!("key mismatch at {}: found {key}", entry.position));
        }
    }
}

fn acknowledged_by_all(cursors: &BTreeMap<&str, &Cursor>, position: &Position) -> bool {
    !cursors.is_empty() && cursors.values().all(|cursor| cursor.acknowledges(position))
}
