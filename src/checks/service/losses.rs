//! Finds the effects that a running service lacks, and that a late retry could still bring. Unlike
//! `pending`, it needs no sign of such a retry.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::changes::RowChange;
use super::dead_letters::diverted_events;
use super::diff::Difference;
use super::set_aside::traced_events;
use super::versions::version_among;
use super::{StateSpec, recorded_tables};
use crate::checks::completion::limits::DEFAULT_SETTLE;
use crate::checks::completion::rules::late_retries::{SuspectedLoss, Suspicion};
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind, events_in};

/// How one table of a running service differs from the fault-free runs.
struct TableState {
    /// The table in the run, and then in its two references.
    versions: [Table; 3],
    /// Empty if the table is not judged, or cannot be compared.
    differences: Vec<Difference>,
}

impl TableState {
    fn count_rows(&self, direction: Ordering) -> usize {
        let has_direction = |difference: &&Difference| match difference.change {
            RowChange::Count { expected, actual, .. } => actual.cmp(&expected) == direction,
            RowChange::Value { .. } => false,
        };
        self.differences.iter().filter(has_direction).count()
    }

    fn has_surplus(&self) -> bool {
        self.count_rows(Ordering::Greater) > 0
    }

    fn lacks_rows(&self) -> bool {
        self.count_rows(Ordering::Less) > self.count_rows(Ordering::Greater)
    }

    /// Whether a value may be wrong only because a write is still to come, as in a sum.
    fn may_lack_update(&self, spec: &StateSpec) -> bool {
        let [actual, first, second] = &self.versions;
        // A probe counts only its rows.
        let is_probe = actual.kind == TableKind::Probe;
        let is_count_exact = !is_probe && !spec.learned.batching.varies_writes(actual);
        let has_changed_row = self.differences.len() > self.count_rows(Ordering::Greater);
        // A bad message may rightly change a value, so only an exact count is a reason to wait.
        has_changed_row
            && (is_probe || actual.writes < first.writes.min(second.writes))
            && (is_count_exact || spec.bad_message_before.is_none())
    }

    /// The events that have a row which they lack without faults.
    fn stored_failures(&self) -> Vec<String> {
        let [actual, first, _] = &self.versions;
        if actual.kind == TableKind::Http {
            Vec::new()
        } else if first.writes == 0 {
            events_in(std::iter::once(actual)).into_iter().cloned().collect()
        } else {
            self.differences.iter().flat_map(|one| traced_events(one, actual)).collect()
        }
    }
}

impl StateSpec {
    /// Takes the concealed tables of a service at rest. A negative control lacks its event for
    /// good, and a settle time below the default declares that the service has no slow timer.
    pub(crate) fn suspected_loss(
        &self,
        tables: &[Table],
        references: [&History; 2],
    ) -> Option<SuspectedLoss> {
        if self.withheld.is_some() || self.settle_time() < DEFAULT_SETTLE {
            return None;
        }
        let states = self.table_states(tables, references);
        let mut lacking = Vec::from_iter(&states);
        lacking.retain(|state| state.lacks_rows() || state.may_lack_update(self));
        let differences = || lacking.iter().flat_map(|state| &state.differences);
        let missing_rows = differences().filter(|one| !one.events.may_be_changed);
        let events = BTreeSet::from_iter(missing_rows.flat_map(|one| &one.events.lost).cloned());

        let mut set_aside = diverted_events(tables.iter(), references[0]);
        if self.allow_stored_failures {
            set_aside.extend(states.iter().flat_map(TableState::stored_failures));
        }
        if lacking.is_empty() || !set_aside.is_empty() && events.is_subset(&set_aside) {
            return None;
        }
        let has_allowance = self.excuses_stop() || self.allow_stored_failures;
        let is_strong = !has_allowance
            && states.iter().any(TableState::lacks_rows)
            && !states.iter().any(TableState::has_surplus);
        Some(SuspectedLoss {
            suspicion: if is_strong { Suspicion::Strong } else { Suspicion::Weak },
            events,
            tables: lacking.iter().map(|state| state.versions[0].label()).collect(),
            differences: differences().map(|one| one.text.clone()).collect(),
        })
    }

    /// Covers each table that the run or its first reference wrote to.
    fn table_states(&self, tables: &[Table], references: [&History; 2]) -> Vec<TableState> {
        let mut seen = BTreeSet::new();
        let all_tables = tables.iter().chain(recorded_tables(references[0]));
        let mut states = Vec::new();
        for table in all_tables.filter(|table| table.writes > 0 && seen.insert(table.label())) {
            let versions = self.versions_of(&version_among(tables.iter(), table), references);
            let mut differences = Vec::new();
            if self.judges(table) {
                let comparison = self.compare_snapshot(&versions, [None; 3], references[0]);
                differences = comparison.into_result().unwrap_or_default();
            }
            states.push(TableState { versions, differences });
        }
        states
    }
}

#[cfg(test)]
mod tests {
    use super::super::message_tests::topic;
    use super::super::tests::{history_from, table};
    use super::Suspicion::{Strong, Weak};
    use super::*;

    const BOTH_PAID: &str = "order=e-1,order=e-2";

    fn find(spec: &StateSpec, actual: &[Table], expected: &[Table]) -> Option<SuspectedLoss> {
        let reference = history_from(expected, None, &[]);
        spec.suspected_loss(actual, [&reference; 2])
    }

    /// The fault-free runs have paid both orders.
    fn suspicion(spec: &StateSpec, actual: &[Table]) -> Option<Suspicion> {
        find(spec, actual, &[table("payments", BOTH_PAID)]).map(|loss| loss.suspicion)
    }

    fn first_paid() -> Table {
        table("payments", "order=e-1")
    }

    #[test]
    fn a_missing_row_names_its_event_even_if_other_rows_were_written_again() {
        let actual = [Table { writes: 3, ..first_paid() }];
        let loss = find(&StateSpec::default(), &actual, &[table("payments", BOTH_PAID)]);
        let loss = loss.expect("a loss");
        assert_eq!(loss.suspicion, Strong);
        assert_eq!(Vec::from_iter(loss.events), ["e-2"]);
        assert_eq!(Vec::from_iter(loss.tables), ["payments"]);
        assert_eq!(suspicion(&StateSpec::default(), &[]), Some(Strong));
    }

    #[test]
    fn a_missing_message_is_awaited_although_its_event_is_stored() {
        let run = |messages| [table("payments", BOTH_PAID), topic(TableKind::Output, messages)];
        let loss = find(&StateSpec::default(), &run("event=e-1"), &run("event=e-1,event=e-2"));
        assert_eq!(loss.map(|loss| loss.suspicion), Some(Strong));
    }

    #[test]
    fn a_wrong_sum_is_awaited_only_if_a_write_is_missing() {
        let totals = |rows, writes| [Table { writes, ..table("totals", rows) }];
        for (rows, writes, expected) in [
            ("key=k-1 sum=5", 1, Some(Weak)),
            ("key=k-1 sum=5", 2, None),
            ("key=k-1 sum=19", 3, None),
            ("key=k-1 sum=12", 1, None),
        ] {
            let reference = totals("key=k-1 sum=12", 2);
            let loss = find(&StateSpec::default(), &totals(rows, writes), &reference);
            assert_eq!(loss.map(|loss| loss.suspicion), expected, "{rows} after {writes} writes");
        }
    }

    #[test]
    fn a_duplicate_or_an_exchange_is_not_awaited() {
        for rows in [BOTH_PAID, "order=e-1,order=e-2,order=e-2", "order=e-1,order=e-3"] {
            assert_eq!(
                suspicion(&StateSpec::default(), &[table("payments", rows)]),
                None,
                "{rows}"
            );
        }
    }

    #[test]
    fn a_control_and_a_short_settle_time_do_not_wait() {
        let control = StateSpec { withheld: Some(2), ..StateSpec::default() };
        assert_eq!(suspicion(&control, &[first_paid()]), None);
        for (settle_s, expected) in [(1, None), (16, Some(Strong))] {
            let spec = StateSpec { settle_s: Some(settle_s), ..StateSpec::default() };
            assert_eq!(suspicion(&spec, &[first_paid()]), expected);
        }
    }

    #[test]
    fn an_event_that_was_set_aside_is_not_awaited() {
        let strict = StateSpec::default();
        let lenient = StateSpec { allow_stored_failures: true, ..StateSpec::default() };
        let failure = || table("failures", "order=e-2");
        let dead_letter = || topic(TableKind::Dlq, "event=e-2");
        assert_eq!(suspicion(&strict, &[first_paid(), dead_letter()]), None);
        assert_eq!(suspicion(&strict, &[dead_letter()]), Some(Strong));
        assert_eq!(suspicion(&lenient, &[first_paid(), failure()]), None);
        assert_eq!(suspicion(&lenient, &[first_paid()]), Some(Weak));
        assert_eq!(suspicion(&strict, &[first_paid(), failure()]), Some(Weak));
    }
}
