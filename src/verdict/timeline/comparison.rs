//! Aligns the steps of an event in a scenario with its steps without faults, and finds the first
//! difference in what the service did.

use super::TimelineEntryKind::{End, Fault};
use super::service::Step;

/// Equal steps share a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    pub fault_free: Option<Step>,
    pub scenario: Option<Step>,
    pub change: Option<Change>,
}

/// How the service's work in the scenario differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Added,
    Missing,
    /// Both runs have the step, in different places.
    Moved,
}

/// Takes quadratic time. A repeated step is matched with its first occurrence, so that the
/// repetition is the change.
pub(crate) fn align(fault_free: &[Step], scenario: &[Step]) -> Vec<Row> {
    // The weight of the best common subsequence from each pair of positions.
    let mut best = vec![vec![0_usize; scenario.len() + 1]; fault_free.len() + 1];
    let weight = |step: &Step| if step.is_work && step.has_id() { scenario.len() } else { 1 };
    for (left, expected) in fault_free.iter().enumerate().rev() {
        for (right, actual) in scenario.iter().enumerate().rev() {
            let gain = if expected.is_like(actual) { weight(expected) } else { 0 };
            let skipped = best[left + 1][right].max(best[left][right + 1]);
            best[left][right] = skipped.max(best[left + 1][right + 1] + gain);
        }
    }
    let (mut left, mut right) = (0, 0);
    let mut rows = Vec::new();
    while left < fault_free.len() || right < scenario.len() {
        let (expected, actual) = match (fault_free.get(left), scenario.get(right)) {
            (Some(expected), Some(actual)) if expected.is_like(actual) => {
                (Some(expected), Some(actual))
            }
            (Some(expected), Some(actual))
                if actual.entry.kind == End || best[left + 1][right] > best[left][right + 1] =>
            {
                (Some(expected), None)
            }
            (_, Some(actual)) => (None, Some(actual)),
            (expected, None) => (expected, None),
        };
        left += usize::from(expected.is_some());
        right += usize::from(actual.is_some());
        let change = match (expected, actual) {
            (Some(step), None) if step.is_work => Some(Change::Missing),
            (None, Some(step)) if step.is_work && !fault_free.is_empty() => Some(Change::Added),
            _ => None,
        };
        rows.push(Row { fault_free: expected.cloned(), scenario: actual.cloned(), change });
    }
    mark_moves(&mut rows);
    rows
}

fn mark_moves(rows: &mut [Row]) {
    for index in 0..rows.len() {
        let Row { fault_free: Some(missing), change: Some(Change::Missing), .. } = &rows[index]
        else {
            continue;
        };
        let is_elsewhere = |row: &Row| {
            row.change == Some(Change::Added)
                && row.scenario.as_ref().is_some_and(|step| step.is_like(missing))
        };
        if let Some(other) = rows.iter().position(is_elsewhere) {
            rows[index].change = Some(Change::Moved);
            rows[other].change = Some(Change::Moved);
        }
    }
}

/// The fault itself is no difference. Batches, polls and the order of concurrent steps also vary
/// without faults, so a change before the fault, a step without an event id or a moved step counts
/// only if there is no other.
pub(crate) fn first_difference(rows: &[Row]) -> Option<usize> {
    let is_fault = |row: &Row| row.scenario.as_ref().is_some_and(|step| step.entry.kind == Fault);
    let fault_index = rows.iter().position(is_fault).unwrap_or(0);
    let changed = (0..rows.len()).filter(|index| rows[*index].change.is_some());
    changed.min_by_key(|index| {
        let row = &rows[*index];
        let has_id = row.scenario.iter().chain(&row.fault_free).any(Step::has_id);
        (row.change == Some(Change::Moved), !has_id, *index < fault_index)
    })
}

#[cfg(test)]
mod tests {
    use super::super::{TimelineEntry, TimelineEntryKind};
    use super::*;

    fn steps(actions: &str) -> Vec<Step> {
        let step = |action: &str| {
            let kind = match action {
                "fault" => Fault,
                "end" => End,
                _ => TimelineEntryKind::Frame,
            };
            let (words, events) = (action.to_owned(), Vec::new());
            let entry = TimelineEntry { at_us: 0, kind, from: None, to: None, events, words };
            Step { is_work: kind == TimelineEntryKind::Frame, ..entry.into() }
        };
        actions.split_whitespace().map(step).collect()
    }

    fn compare(fault_free: &str, scenario: &str) -> String {
        let rows = align(&steps(fault_free), &steps(scenario));
        let describe = |(index, row): (usize, &Row)| {
            let first = if first_difference(&rows) == Some(index) { ">" } else { "" };
            let sign = row.change.map_or("", |change| ["+", "-", "~"][change as usize]);
            let step = row.scenario.as_ref().or(row.fault_free.as_ref()).expect("a step");
            format!("{first}{sign}{}", step.sentence())
        };
        Vec::from_iter(rows.iter().enumerate().map(describe)).join(" ")
    }

    #[test]
    fn the_first_difference_is_a_change_in_the_work() {
        for (scenario, expected) in [
            ("get write fault get write ack end", "get write fault >+get +write ack end"),
            ("get fault ack end", "get fault >-write ack end"),
            ("get fault end", "get fault >-write -ack end"),
            ("get ack write fault get end", "get ~ack write fault >+get ~ack end"),
            ("get fault write ack end", "get fault write ack end"),
        ] {
            assert_eq!(compare("get write ack", scenario), expected);
        }
    }

    #[test]
    fn nothing_differs_without_a_fault_free_run() {
        assert_eq!(compare("", "get fault get"), "get fault get");
    }
}
