//! Finds in the serial runs the events that touch the same data, although the broker keeps no order
//! between them.

use std::collections::{BTreeMap, BTreeSet};

use super::holds::HoldPoints;
use crate::checks::service::order::topics_by_event;
use crate::checks::service::{StateSpec, footprints, recorded_tables, rows};
use crate::evidence::History;
use crate::evidence::event::footprint::{Footprint, KEY_FIELD, Statement};
use crate::evidence::event::table::{Table, TableKind};
use crate::names::event_id::ordinal_of;

/// How events are seen to share data, the most exact first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Link {
    /// They look up the same value of their messages, in a table that the service writes.
    Value,
    /// They write the same row. That leaves out an event that is refused.
    Row,
    /// They send the same query, which names neither their key nor their id.
    Query,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Sharing {
    /// For each event that ran alone, the first event of its topic and key.
    pub(super) keys: BTreeMap<u32, u32>,
    /// The events that share one piece of data. The most exact and smallest groups are first.
    pub(super) groups: Vec<BTreeSet<u32>>,
    /// The hold points that lie within some event's work on that data.
    pub(crate) holds: BTreeSet<u32>,
    /// Whether some events did not run alone, so that their data is unknown.
    pub(crate) is_partial: bool,
}

/// What one event did in a serial run.
struct Work<'a> {
    event: u32,
    footprint: &'a Footprint,
    statements: Vec<&'a Statement>,
}

/// The statements that a service also sends while it has no event.
pub(crate) fn polls<'a>(references: impl Iterator<Item = &'a History>) -> BTreeSet<&'a String> {
    references.flat_map(footprints::of).flat_map(|footprint| &footprint.polls).collect()
}

/// For each event, the first event of its topic and key.
pub(super) fn keys_of(history: &History) -> BTreeMap<u32, u32> {
    let topics = topics_by_event(history);
    let mut first_events = BTreeMap::new();
    let mut keys = BTreeMap::new();
    for planned in history.planned_events() {
        let Some(event) = ordinal_of(&planned.event) else { continue };
        let key = if planned.key.is_empty() { &planned.event } else { &planned.key };
        let topic = topics.get(planned.event.as_str());
        keys.insert(event, *first_events.entry((topic, key)).or_insert(event));
    }
    keys
}

impl Sharing {
    pub(crate) fn of(spec: &StateSpec, references: [&History; 2]) -> Self {
        let polls = polls(references.into_iter());
        let [works, repeated] = references.map(|history| works_of(history, &polls));
        let tables = Tables::of(spec, references[0]);
        let mut keys = keys_of(references[0]);
        let is_partial = works.len() < keys.len();
        keys.retain(|event, _| works.iter().any(|work| work.event == *event));
        let spans_keys = |events: &BTreeSet<u32>| {
            BTreeSet::from_iter(events.iter().filter_map(|event| keys.get(event))).len() > 1
        };

        let mut groups = Vec::new();
        groups.extend(by_value(&works, &tables).into_iter().map(|events| (Link::Value, events)));
        for row in tables.written.iter().flat_map(|table| rows(table)) {
            groups.push((Link::Row, row.owners.iter().filter_map(|id| ordinal_of(id)).collect()));
        }
        let queries = by_query(&works, &repeated, &tables);
        groups.extend(queries.into_iter().map(|events| (Link::Query, events)));
        groups.retain(|(_, events)| spans_keys(events));
        // Digests have another order in each run, and the plan must not.
        groups.sort_by_cached_key(|(link, events)| (*link, events.len(), events.clone()));

        let groups = Vec::from_iter(groups.into_iter().map(|(_, events)| events));
        let is_sharing = |work: &&Work<'_>| groups.iter().any(|group| group.contains(&work.event));
        let contested = tables.contested(&works);
        let sharing_works = works.iter().chain(&repeated).filter(is_sharing);
        let holds = sharing_works.flat_map(|work| useful_holds(work, &contested)).collect();
        Self { keys, groups, holds, is_partial }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }
}

fn works_of<'a>(history: &'a History, polls: &BTreeSet<&String>) -> Vec<Work<'a>> {
    let to_work = |footprint: &'a Footprint| {
        let all = footprint.statements.iter();
        let statements = all.filter(|one| one.has_id || !polls.contains(&one.text)).collect();
        Some(Work { event: ordinal_of(&footprint.event)?, footprint, statements })
    };
    footprints::of(history).filter_map(to_work).collect()
}

struct Tables<'a> {
    all: Vec<&'a Table>,
    written: Vec<&'a Table>,
}

impl<'a> Tables<'a> {
    fn of(spec: &StateSpec, history: &'a History) -> Self {
        let is_stored = |table: &&Table| table.kind == TableKind::Database;
        let all = Vec::from_iter(recorded_tables(history).filter(is_stored));
        let written = all.iter().copied().filter(|table| table.writes > 0 && spec.judges(table));
        Self { written: written.collect(), all }
    }

    /// A statement without a known table uses a view or a function, and may reach any.
    fn are_touched_by(&self, statement: &Statement) -> bool {
        let is_named = |table: &&Table| names(statement, table);
        self.written.iter().any(is_named) || !self.all.iter().any(is_named)
    }

    fn are_read_by(&self, statement: &Statement) -> bool {
        statement.reads && self.are_touched_by(statement)
    }

    /// Without the tables whose rows are only ever written by their own event, such as an inbox.
    fn contested(&self, works: &[Work<'_>]) -> Self {
        let reads = || works.iter().flat_map(|work| &work.statements).filter(|one| one.reads);
        let is_contested = |table: &&Table| {
            rows(table).iter().any(|row| row.owners.len() > 1)
                || reads().any(|statement| names(statement, table))
        };
        let written = self.written.iter().copied().filter(is_contested).collect();
        Self { all: self.all.clone(), written }
    }
}

fn names(statement: &Statement, table: &Table) -> bool {
    statement.table.eq_ignore_ascii_case(&table.name) || statement.has_word(&table.name)
}

/// The events whose messages have the same value in a field that some query looks up.
fn by_value(works: &[Work<'_>], tables: &Tables<'_>) -> Vec<BTreeSet<u32>> {
    let mut fields = BTreeSet::new();
    let statements = works.iter().flat_map(|work| &work.statements);
    for query in statements.filter(|statement| tables.are_read_by(statement)) {
        fields.extend(query.fields.iter().filter(|field| is_parameter(field, query, works)));
    }
    let mut events_by_value: BTreeMap<&String, BTreeSet<u32>> = BTreeMap::new();
    for work in works {
        for value in fields.iter().filter_map(|field| work.footprint.fields.get(*field)) {
            events_by_value.entry(value).or_default().insert(work.event);
        }
    }
    events_by_value.into_values().collect()
}

/// A small number can be in a request by chance, but then not for most events.
fn is_parameter(field: &String, query: &Statement, works: &[Work<'_>]) -> bool {
    let mut senders = 0;
    let mut with_field = 0;
    for work in works.iter().filter(|work| work.footprint.fields.contains_key(field)) {
        let sent = Vec::from_iter(work.statements.iter().filter(|one| one.text == query.text));
        senders += usize::from(!sent.is_empty());
        with_field += usize::from(sent.iter().any(|one| one.fields.contains(field)));
    }
    2 * with_field > senders
}

/// A rare timer can fire during one event, so the second serial run must confirm each query.
fn by_query(works: &[Work<'_>], repeated: &[Work<'_>], tables: &Tables<'_>) -> Vec<BTreeSet<u32>> {
    let mut events_by_query: BTreeMap<&String, BTreeSet<u32>> = BTreeMap::new();
    for work in works {
        let again = repeated.iter().find(|other| other.event == work.event);
        for query in work.statements.iter().filter(|one| tables.are_read_by(one)) {
            let has_parameter = query.fields.iter().any(|field| is_parameter(field, query, works));
            // A write stores the id, whatever its subquery looks up.
            let is_own = !query.writes
                && (query.has_id && has_parameter || query.fields.contains(KEY_FIELD));
            let is_confirmed =
                again.is_none_or(|work| work.statements.iter().any(|one| one.text == query.text));
            if !is_own && is_confirmed {
                events_by_query.entry(&query.text).or_default().insert(work.event);
            }
        }
    }
    events_by_query.into_values().collect()
}

/// The hold points from an event's first use of these tables to the commit after its last.
fn useful_holds(work: &Work<'_>, contested: &Tables<'_>) -> Vec<u32> {
    let uses = |one: &&Statement| (one.reads || one.writes) && contested.are_touched_by(one);
    let Some(first) = work.statements.iter().position(uses) else { return Vec::new() };
    let last = work.statements.iter().rposition(uses).unwrap_or(first);
    let mut points = HoldPoints::default();
    let mut numbers = Vec::new();
    for (index, statement) in work.statements.iter().enumerate() {
        // An event that is held before its first use has seen nothing yet.
        let Some(point) = points.advance(statement).filter(|_| index > first) else { continue };
        numbers.push(point.number);
        if point.is_commit && index >= last {
            break;
        }
    }
    numbers
}
