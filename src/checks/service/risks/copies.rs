//! The risk `output-copies`: an output topic has a copy that readers cannot recognise, or do
//! not expect. The tables have no messages of aborted transactions.

use std::collections::BTreeSet;

use super::{Assessment, Evidence, RiskRun};
use crate::checks::queries::source_positions;
use crate::checks::service::Histories;
use crate::checks::service::dead_letters::redriven_events;
use crate::checks::service::diff::always_has_copies;
use crate::checks::service::failed_requests::sent_requests;
use crate::checks::service::mask::ColumnMask;
use crate::checks::service::rows;
use crate::checks::service::times::{RunPeriod, TimedValue};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::names::interaction::{Dependency, Operation};

pub(super) fn assess(run: &RiskRun<'_>) -> Vec<Assessment> {
    let is_output = |table: &Table| table.kind == TableKind::Output && run.spec.judges(table);
    let tables = run.spec.written_tables(run.histories);
    let outputs = tables.iter().filter(|versions| is_output(&versions[1]));
    outputs.map(|versions| assess_topic(run, versions)).collect()
}

fn assess_topic(run: &RiskRun<'_>, versions: &[Table; 3]) -> Assessment {
    let Histories { run: history, first: reference, .. } = run.histories;
    if always_has_copies([&versions[1], &versions[2]]) && repeated_inputs(reference).is_empty() {
        return Assessment::Observed(Evidence::AlwaysCopied { topic: versions[1].label() });
    }
    if run.faults.is_empty() {
        return Assessment::NoEvidence;
    }
    let mask = ColumnMask::of(&versions[1], &versions[2], &run.spec.ignore);
    let [actual, first, second] = versions.each_ref().map(|table| mask.group(table));
    let period = RunPeriod::of(reference);
    let id_columns: Vec<&str> =
        mask.varying_columns().filter(|column| is_id(&versions[1], column, period)).collect();
    let is_transactional = commits_transactions(reference);
    let repeated = repeated_inputs(history);
    let mut assessment = Assessment::NoEvidence;
    for (values, messages) in &actual {
        let count_without_faults =
            first.get(values).map(Vec::len).max(second.get(values).map(Vec::len));
        let Some(expected) = count_without_faults else { continue };
        let events = &messages[0].events;
        // Without deduplication, each copy of an input rightly has its own output.
        if !repeated.is_empty() && (events.is_empty() || !events.is_disjoint(&repeated)) {
            continue;
        }
        let ids = |column: &str| distinct_values(messages, column);
        // One stable id is enough to recognise a copy.
        let has_stable_id = id_columns.iter().any(|column| (1..=expected).contains(&ids(column)));
        let new_id = id_columns.iter().find(|column| !has_stable_id && ids(column) > expected);
        if messages.len() > expected && (is_transactional || new_id.is_some()) {
            return Assessment::Observed(Evidence::Copied {
                topic: versions[1].label(),
                events: events.clone(),
                new_id: new_id.map(|column| (*column).to_owned()),
            });
        }
        assessment = Assessment::Absent;
    }
    assessment
}

fn distinct_values(messages: &[&Row], column: &str) -> usize {
    messages.iter().filter_map(|row| row.values.get(column)).collect::<BTreeSet<_>>().len()
}

/// Whether a generated column has another value in each message, and is not a time.
fn is_id(table: &Table, column: &str, period: Option<RunPeriod>) -> bool {
    let values: Vec<&String> =
        rows(table).iter().filter_map(|row| row.values.get(column)).collect();
    let is_time =
        |value: &&String| period.is_some_and(|period| TimedValue::parse(value, period).has_time());
    let is_clock = table.clocks.iter().any(|clock| clock == column) || values.iter().any(is_time);
    !is_clock && BTreeSet::from_iter(&values).len() == values.len()
}

fn commits_transactions(history: &History) -> bool {
    history.interactions().any(|observed| {
        let request = &observed.interaction;
        request.dependency == Dependency::Broker && request.operation == Operation::Commit
    })
}

/// The events that were published to the source topic, or requested, more than once.
fn repeated_inputs(history: &History) -> BTreeSet<String> {
    let mut events = redriven_events(history);
    let mut requested = BTreeSet::new();
    let retries = sent_requests(history).filter(|request| !requested.insert(&request.event));
    events.extend(retries.map(|request| request.event.clone()));
    for (event, positions) in history.cached(source_positions).iter() {
        if positions.len() > 1 {
            events.insert(event.clone());
        }
    }
    for event in history.events() {
        if let Event::PlannedAgain(planned) = event {
            events.insert(planned.event.clone());
        }
    }
    events
}
