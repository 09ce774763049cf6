//! Finds the versions of a table in a run and its two references, and makes them comparable.

use std::collections::BTreeSet;

use super::{Histories, StateSpec, disclosure, recorded_tables, seeded};
use crate::evidence::History;
use crate::evidence::event::table::Table;

impl StateSpec {
    /// A table and its versions in the references, without the parts that depend on batching
    /// or that may be extra.
    pub(crate) fn versions_of(&self, table: &Table, references: [&History; 2]) -> [Table; 3] {
        let [first, second] = references.map(|history| version_in(history, table));
        let mut versions = self.comparable([table.clone(), first, second]);
        self.remove_extra_rows(&mut versions);
        versions
    }

    /// Gives the versions the same seed rows, and removes what depends on batching.
    pub(super) fn comparable(&self, versions: [Table; 3]) -> [Table; 3] {
        let mut versions = seeded::align(versions);
        self.learned.batching.apply(&mut versions);
        versions
    }

    /// Like [`Self::versions_of`], with the values that the table discloses.
    pub(super) fn readable_versions(&self, table: &Table, references: [&History; 2]) -> [Table; 3] {
        let mut versions = self.versions_of(table, references);
        disclosure::restore(&mut versions);
        versions
    }

    /// The readable versions of each table that any of the runs wrote to.
    pub(super) fn written_tables(&self, histories: Histories<'_>) -> Vec<[Table; 3]> {
        let Histories { run, first, second } = histories;
        let mut seen = BTreeSet::new();
        let all_tables = histories.all().into_iter().flat_map(recorded_tables);
        let written = all_tables.filter(|table| table.writes > 0 && seen.insert(table.label()));
        let versions = |table| self.readable_versions(&version_in(run, table), [first, second]);
        let mut tables: Vec<[Table; 3]> = written.map(versions).collect();
        // An accepted column can be one that only the new version of a service has.
        for [actual, first, second] in tables.iter_mut().filter(|_| !self.accepted.is_empty()) {
            let added = actual.columns.iter().filter(|column| !first.columns.contains(column));
            let added = Vec::from_iter(added.cloned());
            first.columns.extend_from_slice(&added);
            second.columns.extend(added);
        }
        tables
    }
}

/// The table as it is in this run. A missing table counts as empty.
pub(super) fn version_in(history: &History, table: &Table) -> Table {
    version_among(recorded_tables(history), table)
}

pub(super) fn version_among<'a>(
    mut tables: impl Iterator<Item = &'a Table>,
    table: &Table,
) -> Table {
    let version = tables.find(|version| version.label() == table.label());
    version.cloned().unwrap_or_else(|| Table {
        rows: Some(Vec::new()),
        totals: Vec::new(),
        seed: None,
        writes: 0,
        ..table.clone()
    })
}
