//! Finds the events that own each row. In a serial run, a row belongs to the events during which it
//! appeared or changed, whether or not it contains their ids.

use std::collections::BTreeMap;

use super::rows;
use crate::evidence::event::footprint::RowCounts;
use crate::evidence::event::table::{Row, Table};

/// The tables after the latest event.
#[derive(Debug, Default)]
pub(crate) struct Ownership(Vec<Table>);

impl Ownership {
    /// Takes the tables after an event, or before the first one. Returns how each has changed.
    pub(crate) fn advance(
        &mut self,
        mut tables: Vec<Table>,
        event: Option<&str>,
    ) -> Vec<(String, RowCounts)> {
        let readable = tables.iter_mut().filter(|table| table.rows.is_some());
        let counts = readable.map(|table| (table.label(), self.inherit(table, event))).collect();
        self.0 = tables;
        counts
    }

    /// Gives the final rows the owners that they had after the latest event. Those of a row that
    /// has changed since are unknown.
    pub(crate) fn assign(&self, tables: &mut [Table]) {
        for table in tables.iter_mut().filter(|_| !self.0.is_empty()) {
            self.inherit(table, None);
        }
    }

    fn inherit(&self, table: &mut Table, event: Option<&str>) -> RowCounts {
        let earlier = self.0.iter().find(|earlier| earlier.label() == table.label());
        let mut unmatched: BTreeMap<_, Vec<&Row>> = BTreeMap::new();
        for row in earlier.into_iter().flat_map(rows).rev() {
            unmatched.entry(&row.values).or_default().push(row);
        }
        let touched_seed_rows =
            count_removed(table).saturating_sub(earlier.map_or(0, count_removed));
        let mut written = Vec::new();
        for row in table.rows.iter_mut().flatten() {
            match unmatched.get_mut(&row.values).and_then(Vec::pop) {
                Some(same) => row.owners.clone_from(&same.owners),
                None => written.push(row),
            }
        }
        let mut gone: Vec<&Row> = unmatched.into_values().flatten().collect();
        // Without a primary key, only a single update can be recognised.
        let can_pair = !table.primary_key.is_empty() || written.len() == 1 && gone.len() == 1;
        let mut counts = RowCounts::default();
        for row in written {
            let has_same_key = |other: &&Row| {
                table.primary_key.iter().all(|key| other.values.get(key) == row.values.get(key))
            };
            match gone.iter().position(has_same_key).filter(|_| can_pair) {
                Some(index) => {
                    row.owners.clone_from(&gone.swap_remove(index).owners);
                    counts.changed += 1;
                }
                None => counts.added += 1,
            }
            match event {
                Some(event) => row.owners.extend([event.to_owned()]),
                None => row.owners.clear(),
            }
        }
        // A large table has a seeded row only once that has changed.
        let changed_seed_rows = touched_seed_rows.min(counts.added);
        RowCounts {
            added: counts.added - changed_seed_rows,
            changed: counts.changed + changed_seed_rows,
            removed: gone.len() as u64 + touched_seed_rows - changed_seed_rows,
        }
    }
}

fn count_removed(table: &Table) -> u64 {
    table.seed.as_ref().map_or(0, |seed| seed.removed.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::super::tests::table;
    use super::*;

    /// The owners of each final row, and the counts of the last event.
    fn owners(has_key: bool, states: &[&str]) -> (Vec<String>, RowCounts) {
        let version = |rows: &str| {
            let version = table("t", rows);
            let primary_key = if has_key { version.primary_key.clone() } else { Vec::new() };
            vec![Table { primary_key, ..version }]
        };
        let mut ownership = Ownership::default();
        let mut counts = ownership.advance(version(states[0]), None);
        for (index, state) in states.iter().enumerate().skip(1) {
            counts = ownership.advance(version(state), Some(&index.to_string()));
        }
        let mut last = version(states[states.len() - 1]);
        ownership.assign(&mut last);
        let joined = |row: &Row| row.owners.iter().cloned().collect();
        (rows(&last[0]).iter().map(joined).collect(), counts[0].1)
    }

    #[test]
    fn a_row_belongs_to_each_event_that_changed_it() {
        let states = ["k=s n=0", "k=s n=0,k=a n=1", "k=s n=0,k=a n=2,k=b n=1"];
        for has_key in [true, false] {
            let (owners, _) = owners(has_key, &states[..2]);
            assert_eq!(owners, ["", "1"]);
        }
        let counts = RowCounts { added: 1, changed: 1, removed: 0 };
        assert_eq!(owners(true, &states), (["", "12", "2"].map(String::from).into(), counts));
    }

    #[test]
    fn without_a_key_equal_rows_and_single_updates_keep_their_owners() {
        assert_eq!(owners(false, &["", "n=1", "n=1,n=1"]).0, ["1", "2"]);
        assert_eq!(owners(false, &["", "n=1", "n=2"]).0, ["12"]);
    }
}
