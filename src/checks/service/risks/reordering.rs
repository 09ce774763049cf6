//! The risk `reordering`: events of one key first reach a table, topic or endpoint out of order.

use std::collections::BTreeMap;

use super::{Assessment, Evidence, RiskRun};
use crate::checks::service::dead_letters::{dlq_events, redriven_events};
use crate::checks::service::order::{spans_topics, topics_by_event};
use crate::checks::service::{recorded_tables, rows};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Table, TableKind};

/// A table, topic or endpoint. In a partitioned topic, only the messages of one key have an order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    name: String,
    message_key: Option<String>,
}

/// For each event, a number that orders its first effect. Those of one transaction are equal.
type Ranks = BTreeMap<String, u64>;

pub(super) fn assess(run: &RiskRun<'_>) -> Assessment {
    let sequences = events_by_key(run);
    let [actual, first, second] = run.histories.all().map(|history| ranks_by_place(run, history));
    let assessments = actual.iter().filter_map(|(place, ranks)| {
        let references = [first.get(place)?, second.get(place)?];
        let is_ranked = |event: &&str| {
            ranks.contains_key(*event) && references.iter().all(|ranks| ranks.contains_key(*event))
        };
        let mut pairs: Vec<(&str, &str)> = Vec::new();
        for sequence in &sequences {
            let events: Vec<&str> = sequence.iter().copied().filter(is_ranked).collect();
            pairs.extend(events.windows(2).map(|pair| (pair[0], pair[1])));
        }
        // A service that reorders without faults has no order to keep.
        let is_unordered = references.iter().any(|ranks| first_swapped(&pairs, ranks).is_some());
        // Nor does it have to restore an order that the broker did not deliver.
        let delivered_us = |event: &str| run.histories.run.delivery_times(event).first().copied();
        pairs.retain(|(earlier, later)| delivered_us(earlier) <= delivered_us(later));
        if is_unordered || pairs.is_empty() {
            return None;
        }
        Some(first_swapped(&pairs, ranks).map_or(Assessment::Absent, |(earlier, later)| {
            Assessment::Observed(Evidence::Overtaken {
                place: place.name.clone(),
                earlier: earlier.to_owned(),
                later: later.to_owned(),
            })
        }))
    });
    let has_ranks = |label: &&String| {
        let mut own = actual.iter().filter(|(place, _)| place.name == **label);
        own.any(|(_, ranks)| ranks.keys().any(|event| !event.is_empty()))
    };
    let reordered = run.spec.learned.testimony.reordered_tables();
    let unranked = reordered.into_iter().find(|label| !has_ranks(label));
    let redrive =
        unranked.and_then(|label| overtaken_redrive(run.histories.run, &sequences, label));
    Assessment::strongest(assessments.chain(redrive.map(Assessment::Observed)))
}

/// Writes without an event id have no rank, but a redrive follows the events that were delivered
/// before it. `place` has rows that only another order gives.
fn overtaken_redrive(history: &History, sequences: &[Vec<&str>], place: &str) -> Option<Evidence> {
    let redriven = redriven_events(history);
    let redrive =
        history.records().iter().find(|one| matches!(one.event, Event::Redriven { .. }))?;
    let precedes_redrive = |event: &str| {
        !redriven.contains(event)
            && history.delivery_times(event).iter().any(|at_us| *at_us < redrive.at_us)
    };
    let mut pairs = sequences.iter().flat_map(|events| events.windows(2));
    let pair = pairs.find(|pair| redriven.contains(pair[0]) && precedes_redrive(pair[1]))?;
    let [place, earlier, later] = [place, pair[0], pair[1]].map(str::to_owned);
    Some(Evidence::Overtaken { place, earlier, later })
}

fn first_swapped<'a>(pairs: &[(&'a str, &'a str)], ranks: &Ranks) -> Option<(&'a str, &'a str)> {
    pairs.iter().copied().find(|(earlier, later)| ranks.get(*later) < ranks.get(*earlier))
}

/// The events of each input topic and key, in order. A dead letter has left that order, so it
/// counts only if its redrive has changed the result, as by overwriting a newer value.
fn events_by_key<'a>(run: &RiskRun<'a>) -> Vec<Vec<&'a str>> {
    let history = run.histories.run;
    let redriven = redriven_events(history);
    let dead_letters = if run.spec.learned.testimony.reordered_tables().is_empty() {
        &dlq_events(recorded_tables(history)) | &redriven
    } else {
        &dlq_events(recorded_tables(history)) - &redriven
    };
    let topics = if spans_topics(history) { topics_by_event(history) } else { BTreeMap::new() };
    let mut sequences: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for planned in history.planned_events() {
        let event = planned.event.as_str();
        if !planned.key.is_empty() && !planned.poison && !dead_letters.contains(event) {
            sequences.entry((topics.get(event).copied(), &planned.key)).or_default().push(event);
        }
    }
    sequences.into_values().collect()
}

fn ranks_by_place(run: &RiskRun<'_>, history: &History) -> BTreeMap<Place, Ranks> {
    let unjudged = recorded_tables(history).filter(|table| !run.spec.judges(table));
    let unjudged: Vec<String> = unjudged.map(Table::label).collect();
    let mut places: BTreeMap<Place, Ranks> = BTreeMap::new();
    let mut note = |name: String, message_key: Option<&String>, event: &str, rank: u64| {
        if !unjudged.contains(&name) {
            let place = Place { name, message_key: message_key.cloned() };
            places.entry(place).or_default().entry(event.to_owned()).or_insert(rank);
        }
    };
    for record in history.records() {
        match &record.event {
            Event::Committed(write) => {
                for (_, table) in write.commands_and_tables() {
                    note(table.to_owned(), None, &write.event, write.committed_us);
                }
            }
            Event::HttpCall(call) if call.is_effect => {
                for event in &call.events {
                    note(format!("http.{}", call.endpoint), None, event, record.seq);
                }
            }
            Event::Table(table) if table.kind == TableKind::Output => {
                for (index, row) in rows(table).iter().enumerate() {
                    let key = row.values.get("key").filter(|_| run.is_partitioned);
                    let has_order = key.is_some() || !run.is_partitioned;
                    if has_order && let Some(event) = row.events.first() {
                        note(table.label(), key, event, index as u64);
                    }
                }
            }
            _ => {}
        }
    }
    places
}
