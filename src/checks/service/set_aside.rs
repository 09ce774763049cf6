//! Excuses the events that a service has set aside, where a scenario allows that. After an error
//! that no retry cures, or beside a bad message, only work that vanishes without a trace fails.

use std::collections::BTreeSet;

use super::changes::RowChange;
use super::diff::Difference;
use super::rules::Case;
use super::{Histories, StateSpec, bad_message, recorded_tables, rows};
use crate::evidence::event::table::{Table, TableKind};

impl StateSpec {
    /// Empty unless the scenario allows them.
    pub(super) fn stored_failures(&self, histories: Histories<'_>) -> BTreeSet<String> {
        let find = || self.events_with_other_result(histories);
        self.allow_stored_failures.then(find).unwrap_or_default()
    }

    /// The events that have a row or message which they lack without faults.
    pub(super) fn events_with_other_result(&self, histories: Histories<'_>) -> BTreeSet<String> {
        let history = histories.run;
        let mut events = BTreeSet::new();
        for versions in self.written_tables(histories) {
            let [table, reference, _] = &versions;
            // A call leaves nothing with the service, and a dead letter is redriven.
            if matches!(table.kind, TableKind::Http | TableKind::Dlq) {
                continue;
            }
            if is_only_for_failures(table, histories) {
                let named = BTreeSet::from_iter(rows(table).iter().flat_map(|row| &row.events));
                if named.is_empty() {
                    events.extend(history.affected_events().into_keys());
                }
                events.extend(named.into_iter().cloned());
            } else if !self.ignores(reference) {
                let differences =
                    self.compare_snapshot(&versions, [None; 3], history).into_result();
                events
                    .extend(differences.iter().flatten().flat_map(|one| traced_events(one, table)));
            }
        }
        events
    }
}

fn is_only_for_failures(table: &Table, histories: Histories<'_>) -> bool {
    let mut usual = recorded_tables(histories.first).filter(|other| other.label() == table.label());
    table.writes > 0 && usual.all(|other| other.writes == 0)
}

/// The events in a row that is new or has changed. A row that is missing is no trace.
pub(super) fn traced_events(difference: &Difference, table: &Table) -> Vec<String> {
    match &difference.change {
        RowChange::Count { events, expected: 0, .. } => events.iter().cloned().collect(),
        RowChange::Count { .. } => Vec::new(),
        RowChange::Value { owners, key, .. } => {
            let named = rows(table).iter().flat_map(|row| &row.events);
            let is_own =
                |event: &&String| *event == key || owners.len() == 1 && owners.contains(*event);
            named.filter(is_own).cloned().collect()
        }
    }
}

pub(super) fn explains(difference: &Difference, case: &Case<'_>) -> bool {
    let stored = case.facts.finished.map(|run| &run.stored_failures);
    let dead_lettered = bad_message::published(case).map(|bad| &bad.dead_lettered);
    stored.into_iter().chain(dead_lettered).any(|events| is_work_of(events, difference))
}

fn is_work_of(failed: &BTreeSet<String>, Difference { change, events, .. }: &Difference) -> bool {
    if failed.is_empty() || !events.duplicated.is_empty() {
        return false;
    }
    match change {
        RowChange::Count { events, .. } => events.is_subset(failed),
        RowChange::Value { off_by_event: Some(event), .. } => failed.contains(event),
        RowChange::Value { owners, .. } => owners.is_empty() || !owners.is_disjoint(failed),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{history_from, table};
    use super::*;
    use crate::checks::FindingResult::{self, Holds, Violated};
    use crate::names::setting_names::SettingNames;

    const BOTH_PAID: &str = "order=e-1 state=paid,order=e-2 state=paid";

    fn judge(allow_stored_failures: bool, payments: &str, failures: &str) -> FindingResult {
        let run = |payments, failures| {
            history_from(&[table("payments", payments), table("failures", failures)], None, &[])
        };
        let reference = run(BOTH_PAID, "");
        let spec = StateSpec { allow_stored_failures, ..StateSpec::default() };
        let actual = run(payments, failures);
        spec.compare(&actual, [&reference; 2], true, SettingNames::KEYS).0.result
    }

    #[test]
    fn an_event_may_be_given_up_only_with_a_trace_of_its_own() {
        let first_paid = "order=e-1 state=paid";
        assert_eq!(judge(true, first_paid, "order=e-2"), Holds);
        assert_eq!(judge(true, "order=e-1 state=paid,order=e-2 state=failed", ""), Holds);
        assert_eq!(judge(true, first_paid, ""), Violated);
        assert_eq!(judge(true, "", "order=e-2"), Violated);
        assert_eq!(judge(false, first_paid, "order=e-2"), Violated);
    }

    #[test]
    fn a_stored_failure_does_not_excuse_a_duplicate() {
        let repeated = format!("{BOTH_PAID},order=e-2 state=paid");
        assert_eq!(judge(true, &repeated, "order=e-2"), Violated);
    }
}
