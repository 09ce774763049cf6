//! Finds the tables in which a service's processes check in or hold a lock. A restart or a second
//! instance changes their rows, whatever becomes of the events.

use std::collections::{BTreeMap, BTreeSet};

use super::Histories;
use super::footprints;
use super::questions::Question;
use super::rules::Case;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Table, TableKind, events_in};
use crate::names::interaction::{Dependency, Operation};

/// With fewer events alone, a single write may be the effect of all of them.
const MIN_STEPS: usize = 3;

fn heartbeat_tables(history: &History) -> impl Iterator<Item = &String> {
    history.global_events().filter_map(|event| match event {
        Event::Heartbeat { table } => Some(table),
        _ => None,
    })
}

/// An ignored table has no snapshots, so only its statements can show a heartbeat.
fn tables_written_at_rest(history: &History) -> impl Iterator<Item = &String> {
    let mut is_at_rest_by_table = BTreeMap::new();
    for observed in history.interactions() {
        let request = &observed.interaction;
        let is_write =
            request.dependency == Dependency::Database && request.operation == Operation::Write;
        if is_write && observed.requests > 0 {
            let is_at_rest = is_at_rest_by_table.entry(&request.object).or_insert(true);
            *is_at_rest &= observed.is_sent_at_rest && !observed.has_ids;
        }
    }
    is_at_rest_by_table.into_iter().filter_map(|(table, is_at_rest)| is_at_rest.then_some(table))
}

pub(super) fn has_heartbeat(history: &History, label: &str) -> bool {
    heartbeat_tables(history).any(|table| table == label)
}

fn is_written_by_events(serial: &History, label: &str) -> bool {
    let steps = Vec::from_iter(footprints::of(serial));
    let with_work = steps.iter().filter(|step| step.tables.iter().any(|one| one.label == label));
    // The first check-in adds its row during some event.
    with_work.count() > usize::from(steps.len() >= MIN_STEPS)
}

/// The tables that only a heartbeat writes. Empty unless some events of the run ran alone.
pub(crate) fn tables(serial: &History) -> BTreeSet<String> {
    let has_footprints = footprints::of(serial).next().is_some();
    let is_check_in = |label: &&String| has_footprints && !is_written_by_events(serial, label);
    let candidates = heartbeat_tables(serial).chain(tables_written_at_rest(serial));
    candidates.filter(is_check_in).cloned().collect()
}

pub(super) fn questions(case: &Case<'_>) -> Option<BTreeSet<Question>> {
    // A question would keep a negative control from being caught.
    let run = case.facts.finished.filter(|_| case.spec.withheld.is_none())?;
    Some(BTreeSet::from([question(case.table.versions, run.histories)?]))
}

/// Takes a table that differs, and a run with its two references.
pub(super) fn question(versions: &[Table; 3], histories: Histories<'_>) -> Option<Question> {
    let label = versions[0].label();
    let is_check_in = !is_written_by_events(histories.first, &label)
        && versions[0].kind == TableKind::Database
        && histories.all().iter().any(|history| has_heartbeat(history, &label))
        && events_in(versions.iter()).is_empty();
    is_check_in.then_some(Question::CheckInTable(label))
}

#[cfg(test)]
mod tests {
    use super::super::tests::{history_from, table};
    use super::super::undeclared_dlq::tests::ask;
    use super::*;
    use crate::evidence::event::footprint::{Footprint, TableFootprint};

    /// Three events run alone, and the first `steps_with_work` of them write `nodes`.
    fn run(nodes: &str, payments: &str, steps_with_work: usize, has_heartbeat: bool) -> History {
        let label = String::from("nodes");
        let work = TableFootprint { label: label.clone(), writes: 1, ..Default::default() };
        let mut events = Vec::from_iter(has_heartbeat.then_some(Event::Heartbeat { table: label }));
        for step in 0..3 {
            let tables = Vec::from_iter((step < steps_with_work).then(|| work.clone()));
            events.push(Event::Footprint(Footprint { tables, ..Footprint::default() }));
        }
        history_from(&[table("nodes", nodes), table("payments", payments)], None, &events)
    }

    #[test]
    fn a_flush_with_empty_ticks_is_no_check_in() {
        assert_eq!(Vec::from_iter(tables(&run("id=a", "", 1, true))), ["nodes"]);
        assert!(tables(&run("id=a", "", 3, true)).is_empty());
        let heartbeat = Event::Heartbeat { table: String::from("nodes") };
        assert!(tables(&history_from(&[], None, &[heartbeat])).is_empty());
    }

    #[test]
    fn only_a_heartbeats_table_that_the_events_do_not_write_is_a_question() {
        for (nodes, payments, steps_with_work, has_heartbeat, is_asked) in [
            ("id=a,id=b", "o=e-1", 0, true, true),
            ("id=b", "o=e-1", 1, true, true),
            ("id=b", "o=e-1", 2, true, false),
            ("id=b", "o=e-1", 0, false, false),
            ("id=e-1", "o=e-1", 0, true, false),
            ("id=b", "", 0, true, false),
        ] {
            let serial = run("id=a", "o=e-1", steps_with_work, has_heartbeat);
            let expected = is_asked.then(|| Question::CheckInTable(String::from("nodes")));
            let questions = ask(&run(nodes, payments, 0, false), &serial);
            assert_eq!(questions, Vec::from_iter(expected), "{nodes}, {steps_with_work}");
        }
    }
}
