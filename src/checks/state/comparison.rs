//! Compares one table of a run with the same table in both fault-free runs.

use super::diff::{Difference, Mask};
use super::timed_columns::{self, Snapshot};
use super::times::Period;
use crate::evidence::History;
use crate::evidence::event::table::Table;

pub(super) struct Comparison {
    /// An error if the fault-free runs do not agree on a state.
    pub(super) differences: Result<Vec<Difference>, String>,
    /// Columns whose values were not compared, as `table.column`.
    pub(super) ignored: Vec<String>,
    /// Columns that were compared with a tolerance.
    pub(super) timed: Vec<String>,
}

impl Comparison {
    /// Both arrays hold the run first, and then its two references.
    pub(super) fn of(tables: &[Table; 3], histories: [&History; 3], ignore: &[String]) -> Self {
        let [found, first, second] = tables;
        let mask = Mask::of(first, second, ignore);
        let mut differences = mask.differences(found, [first, second], histories[0]);
        let snapshot = |nth: usize| {
            Period::of(histories[nth]).map(|period| Snapshot { table: &tables[nth], period })
        };
        let mut timed = Vec::new();
        let mut moved = Vec::new();
        if differences.is_ok()
            && let [Some(run), Some(first), Some(second)] = [0, 1, 2].map(snapshot)
        {
            timed = timed_columns::comparable(&mask, [first, second]);
            for column in &timed {
                moved.extend(timed_columns::differences(&mask, column, [run, first]));
            }
        }
        // Two fault-free runs can agree on a random time by chance. A fault moves a time through
        // an extra or missing write.
        match (&mut differences, moved.first()) {
            (Ok(others), Some(time)) if others.is_empty() && found.writes == first.writes => {
                let why = "but the table had no extra write, so the time may be random";
                differences = Err(format!("{}, {why}", time.text));
            }
            (Ok(others), _) => others.extend(moved),
            (Err(_), _) => {}
        }
        let ignored = mask.columns().map(String::as_str).filter(|column| !timed.contains(column));
        let qualified = |column: &str| format!("{}.{column}", first.label());
        Self {
            differences,
            ignored: ignored.map(qualified).collect(),
            timed: timed.iter().copied().map(qualified).collect(),
        }
    }
}
