//! Finds the columns on which the two serial runs agreed only by chance, such as a random choice
//! among few values. Further serial runs show them, and run only if a failure may rest on one.
//!
//! Such a column is left out as if the first two runs had differed in it. A further run can excuse
//! no missing or extra row, and no sum that is off by the amount of an event.

use std::collections::BTreeSet;

use super::comparison::Comparison;
use super::diff::Difference;
use super::mask::ColumnMask;
use super::rules::Ruling;
use super::{Histories, StateSpec, is_finished, recorded_tables, rows};
use crate::checks::completion::limits::SERIAL_RUNS;
use crate::evidence::History;
use crate::evidence::event::table::{Table, events_in};
use crate::names::identity::Suffix;
use crate::names::setting_names::SettingNames;

/// The label of a table, its column, and whether that must still be set in the same rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RandomColumns(BTreeSet<(String, String, bool)>);

impl RandomColumns {
    /// The columns of this table, each with whether it must still be set.
    pub(super) fn of(&self, table: &Table) -> Vec<(&str, bool)> {
        let label = table.label();
        let of_table = self.0.iter().filter(|(name, ..)| *name == label);
        of_table.map(|(_, column, must_be_set)| (column.as_str(), *must_be_set)).collect()
    }
}

/// Whether the difference is the trace of one event, which no random choice gives.
pub(super) fn is_off_by_amount(difference: &Difference) -> bool {
    !difference.events.off_by_amount.is_empty()
}

/// Whether both have as many rows and events. A topic may also have copies.
fn have_same_size(left: &Table, right: &Table) -> bool {
    let count_events = |table: &Table| events_in(std::iter::once(table)).len();
    count_events(left) == count_events(right)
        && (left.kind.is_topic() || rows(left).len() == rows(right).len())
}

fn failures<'a>(table: &'a Comparison<'_>) -> Vec<&'a Difference> {
    let failed = table.differences.iter().filter(|one| one.ruling == Ruling::Fails);
    failed.map(|one| &one.difference).collect()
}

/// A serial run discloses no times, so it cannot show that a shifted one is random.
fn fails_only_by_values(table: &Comparison<'_>) -> bool {
    let [actual, expected, _] = &*table.versions;
    have_same_size(actual, expected)
        && failures(table).into_iter().all(|one| !one.is_time && !is_off_by_amount(one))
}

impl StateSpec {
    /// The ids of the serial runs after the second. Most plans do not have these units.
    pub(crate) fn further_serial_ids(&self) -> Vec<String> {
        let [first, _] = self.references_of_burst() else { return Vec::new() };
        (3..=SERIAL_RUNS).map(|number| Suffix::SerialRun(number).after(first)).collect()
    }

    /// Takes a repetition of the second reference. A table with other numbers of rows or writes
    /// shows nothing, because that run may have lost or repeated an event itself.
    pub(crate) fn learn_random_columns(&mut self, further: &History, references: [&History; 2]) {
        if !is_finished(further) {
            return;
        }
        for table in recorded_tables(further).filter(|table| table.writes > 0) {
            let [repeated, first, second] = self.versions_of(table, references);
            if repeated.writes != second.writes || !have_same_size(&repeated, &second) {
                continue;
            }
            let known = ColumnMask::of(&first, &second, &self.ignore);
            let found = ColumnMask::of(&second, &repeated, &self.ignore);
            for column in found.columns().filter(|column| !known.covers(column)) {
                let must_be_set = found.varying_columns().any(|varying| varying == column);
                self.learned.random_columns.0.insert((table.label(), column.clone(), must_be_set));
            }
        }
    }

    /// Whether a run, which its references follow, fails only by values that may be random.
    pub(crate) fn may_fail_by_chance(&self, histories: Histories<'_>, is_ordered: bool) -> bool {
        let names = SettingNames::KEYS;
        if self.learned.testimony.race.is_some()
            || self.why_incomparable(histories, names).is_some()
        {
            return false;
        }
        let mut tables = self.compare_run(histories, is_ordered, names).tables;
        tables.retain(|table| self.judges(table.expected()) && !failures(table).is_empty());
        !tables.is_empty() && tables.iter().all(fails_only_by_values)
    }
}

#[cfg(test)]
mod tests {
    use super::super::baseline::IgnoreReason;
    use super::super::tests::{history_from, planned_seventh_event, table};
    use super::*;
    use crate::checks::FindingResult::{self, Holds, Violated};

    const USUAL: &str = "order=e-1 courier=ann cents=5,order=e-2 courier=ann cents=7";
    const OTHER_COURIER: &str = "order=e-1 courier=ann cents=5,order=e-2 courier=bob cents=7";

    fn run(rows: &str) -> History {
        history_from(&[table("deliveries", rows)], None, &[planned_seventh_event()])
    }

    fn after_further_run(further: &History) -> StateSpec {
        let mut spec = StateSpec::default();
        spec.learn_random_columns(further, [&run(USUAL); 2]);
        spec
    }

    fn judge(spec: &StateSpec, rows: &str) -> FindingResult {
        spec.compare(&run(rows), [&run(USUAL); 2], true, SettingNames::KEYS).0.result
    }

    #[test]
    fn only_a_failure_by_changed_values_needs_further_runs() {
        let usual = run(USUAL);
        for (rows, expected) in [
            (OTHER_COURIER, true),
            (USUAL, false),
            ("order=e-1 courier=bob cents=5", false),
            ("order=e-1 courier=ann cents=5,order=e-1 courier=bob cents=5", false),
            ("order=e-1 courier=bob cents=5,order=e-2 courier=ann cents=208", false),
        ] {
            let histories = Histories { run: &run(rows), first: &usual, second: &usual };
            assert_eq!(
                StateSpec::default().may_fail_by_chance(histories, true),
                expected,
                "{rows}"
            );
        }
    }

    #[test]
    fn a_column_is_left_out_only_if_a_further_run_differs_in_it() {
        assert_eq!(judge(&after_further_run(&run(USUAL)), OTHER_COURIER), Violated);
        let spec = after_further_run(&run(OTHER_COURIER));
        let both_other = "order=e-1 courier=eve cents=5,order=e-2 courier=eve cents=7";
        assert_eq!(judge(&spec, both_other), Holds);
        let ignored = spec.changes(&run(both_other), [&run(USUAL); 2], true).ignored;
        assert_eq!(ignored, [(String::from("deliveries.courier"), IgnoreReason::Unstable)]);
    }

    #[test]
    fn a_random_column_hides_no_other_difference() {
        let spec = after_further_run(&run(OTHER_COURIER));
        for rows in [
            "order=e-1 courier=bob cents=5",
            "order=e-1 courier=bob cents=5,order=e-2 cents=7",
            "order=e-1 courier=bob cents=5,order=e-2 courier=ann cents=8",
            &format!("{USUAL},order=e-2 courier=bob cents=7"),
        ] {
            assert_eq!(judge(&spec, rows), Violated, "{rows}");
        }
    }

    #[test]
    fn a_sum_that_is_off_by_an_amount_fails_even_in_a_random_column() {
        let with_cents = |cents: u32| USUAL.replace("cents=7", &format!("cents={cents}"));
        let spec = after_further_run(&run(&with_cents(8)));
        assert_eq!(judge(&spec, &with_cents(9)), Holds);
        assert_eq!(judge(&spec, &with_cents(208)), Violated);
    }

    #[test]
    fn a_further_run_that_lacks_a_row_or_a_write_shows_nothing() {
        let lacks_row = Table { writes: 2, ..table("deliveries", "order=e-1 courier=bob cents=5") };
        let lacks_write = Table { writes: 1, ..table("deliveries", OTHER_COURIER) };
        for deliveries in [lacks_row, lacks_write] {
            let spec = after_further_run(&history_from(&[deliveries], None, &[]));
            assert_eq!(spec.learned.random_columns, RandomColumns::default());
        }
    }
}
