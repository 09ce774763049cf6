//! Counts the row changes that the proxied connections of one server have committed.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TableName {
    pub database: String,
    pub name: String,
}

impl TableName {
    /// Whether case matters depends on the server's `lower_case_table_names`.
    pub(crate) fn to_lowercase(&self) -> Self {
        Self { database: self.database.to_lowercase(), name: self.name.to_lowercase() }
    }
}

#[derive(Debug, Default)]
pub(super) struct WriteCounts {
    /// Reports leave this name out of the names of its tables.
    main_database: String,
    rows: Mutex<BTreeMap<TableName, u64>>,
}

impl WriteCounts {
    pub(crate) fn new(main_database: &str) -> Self {
        Self { main_database: main_database.to_owned(), rows: Mutex::default() }
    }

    pub(crate) fn is_in_main_database(&self, table: &TableName) -> bool {
        table.database.eq_ignore_ascii_case(&self.main_database)
    }

    pub(crate) fn add(&self, table: &TableName, rows: u64) {
        let mut counts = self.by_table();
        let count = counts.entry(table.to_lowercase()).or_default();
        *count = count.saturating_add(rows);
    }

    /// The names are in lower case.
    pub(crate) fn by_table(&self) -> MutexGuard<'_, BTreeMap<TableName, u64>> {
        self.rows.lock()
    }
}
