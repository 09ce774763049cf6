//! Reads from a run in which order its events took effect, and how often.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use crate::checks::service::dead_letters::redriven_events;
use crate::evidence::History;
use crate::evidence::event::CommittedWrite;
use crate::evidence::event::trace::TracedAction;
use crate::names::event_id::{event_id, ordinal_of};

pub(super) fn commits(history: &History) -> Vec<&CommittedWrite> {
    let mut commits = Vec::from_iter(history.committed_writes());
    commits.sort_by_key(|write| write.committed_us);
    commits
}

/// The events by their first commit that changed rows, and in the order of their key unless they
/// were redriven. `keys` has the key of each.
pub(super) fn order(history: &History, keys: &BTreeMap<u32, u32>) -> Vec<u32> {
    let commits = commits(history);
    let redriven = redriven_events(history);
    let mut latest_by_key = BTreeMap::new();
    let mut times = BTreeSet::new();
    for (event, key) in keys {
        let id = event_id(*event);
        let commit = commits.iter().find(|write| write.event == id);
        let time_us = commit.map(|write| write.committed_us).or_else(|| handled_us(history, &id));
        let latest_us = latest_by_key.entry(key).or_insert(0);
        if redriven.contains(&id) {
            times.insert((commit.map_or(u64::MAX, |write| write.committed_us), *event));
            continue;
        }
        *latest_us = time_us.unwrap_or(0).max(*latest_us);
        times.insert((*latest_us, *event));
    }
    times.into_iter().map(|(_, event)| event).collect()
}

/// For an event that changed no row with its id.
fn handled_us(history: &History, id: &str) -> Option<u64> {
    use TracedAction::{Ack, Commit, OffsetCommit};
    let steps = history.traced_steps().filter(|step| step.event == id);
    let endings = steps.filter(|step| matches!(step.action, Commit | OffsetCommit | Ack));
    endings.map(|step| step.first_us).min()
}

/// Whether an event committed between two commits of another.
pub(super) fn are_interleaved(history: &History) -> bool {
    let mut events = Vec::from_iter(commits(history).iter().flat_map(|one| ordinal_of(&one.event)));
    events.dedup();
    BTreeSet::from_iter(&events).len() < events.len()
}

pub(super) fn have_several_writers(history: &History) -> bool {
    let processes = commits(history).into_iter().filter_map(|write| write.process.as_ref());
    BTreeSet::from_iter(processes.map(|process| &process.worker)).len() > 1
}

/// Whether some event changed these tables more or less often than any event does in a serial run.
pub(super) fn have_unusual_event(
    history: &History,
    serial: &[&History],
    labels: &[&String],
) -> bool {
    let events = Vec::from_iter(serial[0].planned_events().map(|planned| planned.event.as_str()));
    let by_event = |run: &History| -> BTreeSet<Vec<usize>> {
        let commits = commits(run);
        let by_table = |id: &&str| labels.iter().map(|label| count(&commits, id, label)).collect();
        events.iter().map(by_table).collect()
    };
    !by_event(history).is_subset(&serial.iter().copied().flat_map(by_event).collect())
}

/// Commits without an id can only be counted together. `Equal` is within the serial runs' range.
pub(super) fn compare_unnamed(history: &History, serial: &[&History], label: &str) -> Ordering {
    let unnamed = |run: &History| count(&commits(run), "", label);
    let actual = unnamed(history);
    let orderings = serial.iter().map(|run| actual.cmp(&unnamed(run)));
    let common = orderings.reduce(|one, other| if one == other { one } else { Ordering::Equal });
    common.unwrap_or(Ordering::Equal)
}

fn count(commits: &[&CommittedWrite], event: &str, label: &str) -> usize {
    let of_event = commits.iter().filter(|write| write.event == event);
    of_event.filter(|write| write.commands_and_tables().any(|(_, table)| table == label)).count()
}
