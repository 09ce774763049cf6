//! Compares one table of a run with the same table in both fault-free runs.

use std::collections::BTreeSet;

use super::diff::{ColumnMask, Difference, rows};
use super::incomparable::Incomparable;
use super::metadata::is_delivery_metadata;
use super::timed_columns::{self, Snapshot};
use super::times::{RunPeriod, SLACK_MS};
use crate::evidence::History;
use crate::evidence::event::table::Table;
use crate::evidence::secrets::digests_in;

pub(super) struct Comparison {
    /// An error if the fault-free runs do not agree on a state.
    pub(super) differences: Result<Vec<Difference>, Incomparable>,
    /// Columns whose values were not compared, as `table.column`.
    pub(super) ignored: Vec<String>,
    /// Columns that were compared with a tolerance.
    pub(super) timed: Vec<String>,
}

impl Comparison {
    /// Both arrays hold the run first, and then its two references.
    pub(super) fn of(tables: &[Table; 3], histories: [&History; 3], ignore: &[String]) -> Self {
        Self::with_periods(tables, histories.map(RunPeriod::of), histories[0], ignore)
    }

    /// For a run whose history is not complete. `workload` supplies the amounts of its events.
    pub(super) fn with_periods(
        tables: &[Table; 3],
        periods: [Option<RunPeriod>; 3],
        workload: &History,
        ignore: &[String],
    ) -> Self {
        let [actual, first, second] = tables;
        let mask = ColumnMask::of(first, second, ignore);
        let mut differences = mask.differences(actual, [first, second], workload);
        let snapshot =
            |index: usize| periods[index].map(|period| Snapshot { table: &tables[index], period });
        let mut timed = Vec::new();
        let mut shifted = Vec::new();
        if differences.is_ok()
            && let [Some(run), Some(first), Some(second)] = [0, 1, 2].map(snapshot)
        {
            timed = timed_columns::comparable(&mask, [first, second]);
            for column in &timed {
                shifted.extend(timed_columns::shifted_times(&mask, column, [run, first], SLACK_MS));
            }
        }
        // Two fault-free runs can agree on a random time by chance. A fault moves a time through
        // an extra or missing write.
        match (&mut differences, shifted.first()) {
            (Ok(untimed), Some(shift)) if untimed.is_empty() && actual.writes == first.writes => {
                differences = Err(Incomparable::RandomTime { difference: shift.text.clone() });
            }
            (Ok(untimed), _) => untimed.extend(shifted),
            (Err(_), _) => {}
        }
        // Reports list only the first differences, and a history discloses no more than those.
        if let Ok(differences) = &mut differences {
            differences.sort_by_key(|difference| digests_in(&difference.text).next().is_some());
        }
        let mut ignored = BTreeSet::from_iter(mask.columns().map(String::as_str));
        ignored.retain(|column| !timed.contains(column));
        // The fault-free runs do not show a header that only a retry adds.
        let columns = rows(actual).iter().flat_map(|row| row.values.keys()).map(String::as_str);
        ignored.extend(columns.filter(|column| is_delivery_metadata(actual.kind, column)));
        let qualified = |column: &str| format!("{}.{column}", first.label());
        Self {
            differences,
            ignored: ignored.into_iter().map(qualified).collect(),
            timed: timed.iter().copied().map(qualified).collect(),
        }
    }
}
