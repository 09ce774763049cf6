//! Presents the server's tables for the `state` check.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::catalog::{self, Column, TableStatus};
use super::changes::{Changes, Relation, Snapshots, is_large};
use super::client::{RawRow, ReadError};
use crate::checks::service::StateSpec;
use crate::evidence::event::table::{Row, Seed, Table, TableKind};
use crate::servers::effects::postgres::snapshot::{add_referenced_events, keep_clocks};
use crate::servers::effects::rows::from_fields;
use crate::servers::stores::StoreServer;
use crate::servers::stores::mysql::sql::is_system_database;
use crate::servers::stores::mysql::writes::{TableName, WriteCounts};

pub(super) struct Reader {
    server_name: String,
    snapshots: Snapshots,
    proxied_writes: Arc<WriteCounts>,
    /// For tables that no statement names. Procedures, triggers, cascades and jobs write to them.
    derived_writes: BTreeMap<TableName, DerivedWrites>,
    columns: Arc<BTreeMap<TableName, Vec<Column>>>,
}

/// A count of changed rows, which is valid for one [`TableStatus::version`].
struct DerivedWrites {
    version: Option<String>,
    count: u64,
}

impl Reader {
    pub(crate) async fn start(
        server: &StoreServer,
        proxied_writes: Arc<WriteCounts>,
    ) -> Result<Self, ReadError> {
        let mut snapshots = Snapshots::connect(server).await?;
        let mut derived_writes = BTreeMap::new();
        for TableStatus { name, version, .. } in catalog::tables(&mut snapshots.current).await? {
            derived_writes.insert(name, DerivedWrites { version, count: 0 });
        }
        let columns = Arc::new(catalog::columns(&mut snapshots.current).await?);
        proxied_writes.by_table().clear();
        snapshots.keep_initial_state().await?;
        let server_name = server.name.clone();
        Ok(Self { server_name, snapshots, proxied_writes, derived_writes, columns })
    }

    /// The tables have their rows only if there is a `check`.
    pub(crate) async fn read(
        &mut self,
        check: Option<&StateSpec>,
    ) -> Result<Vec<Table>, ReadError> {
        let statuses = catalog::tables(&mut self.snapshots.current).await?;
        let Some(spec) = check else {
            let known = statuses.iter().map(|status| self.known_table(status)).collect();
            return match known {
                Some(tables) => Ok(tables),
                None => self.read_in_transaction(&statuses, None).await,
            };
        };
        self.check_visibility(&statuses)?;
        let mut tables = self.read_in_transaction(&statuses, check).await?;
        for key in catalog::foreign_keys(&mut self.snapshots.current).await? {
            let source = self.describe(&key.table, &[], 0).label();
            let target = self.describe(&key.referenced_table, &[], 0).label();
            let target = [target.as_str(), &key.referenced_column];
            add_referenced_events(spec, &mut tables, [&source, &key.column], target);
        }
        Ok(tables)
    }

    /// The catalog silently leaves out what the login may not read.
    fn check_visibility(&self, statuses: &[TableStatus]) -> Result<(), ReadError> {
        for TableName { database, .. } in self.proxied_writes.by_table().keys() {
            let is_listed =
                statuses.iter().any(|one| one.name.database.to_lowercase() == *database);
            if !is_listed && !database.is_empty() && !is_system_database(database) {
                return Err(ReadError::HiddenDatabase(database.clone()));
            }
        }
        Ok(())
    }

    /// The table without its rows, unless that needs a further query.
    fn known_table(&self, status: &TableStatus) -> Option<Table> {
        let columns = self.columns.get(&status.name)?;
        Some(self.describe(&status.name, columns, self.known_writes(status)?))
    }

    fn known_writes(&self, status: &TableStatus) -> Option<u64> {
        if let Some(count) = self.proxied_writes.by_table().get(&status.name.to_lowercase()) {
            return Some(*count);
        }
        let derived = self.derived_writes.get(&status.name)?;
        (status.version.is_some() && status.version == derived.version).then_some(derived.count)
    }

    async fn read_in_transaction(
        &mut self,
        statuses: &[TableStatus],
        check: Option<&StateSpec>,
    ) -> Result<Vec<Table>, ReadError> {
        self.columns = Arc::new(catalog::columns(&mut self.snapshots.current).await?);
        self.snapshots.begin_reading().await?;
        let tables = self.read_tables(statuses, check).await;
        self.snapshots.end_reading().await?;
        tables
    }

    async fn read_tables(
        &mut self,
        statuses: &[TableStatus],
        check: Option<&StateSpec>,
    ) -> Result<Vec<Table>, ReadError> {
        let all_columns = Arc::clone(&self.columns);
        let mut tables = Vec::new();
        for status in statuses {
            // A table without columns has just been dropped.
            let Some(columns) = all_columns.get(&status.name) else { continue };
            let relation = Relation { status, columns };
            let writes = match self.known_writes(status) {
                Some(writes) => writes,
                None => self.derive_writes(relation).await?,
            };
            let mut table = self.describe(&status.name, columns, writes);
            if let Some(spec) = check.filter(|spec| !spec.ignores(&table)) {
                self.load_rows(spec, relation, &mut table).await?;
            }
            tables.push(table);
        }
        Ok(tables)
    }

    async fn derive_writes(&mut self, relation: Relation<'_>) -> Result<u64, ReadError> {
        let initial_count = self.snapshots.initial_count(relation).await?;
        let count = match self.snapshots.changes(relation, initial_count).await? {
            Some(changes) => changes.writes(),
            None => relation.count(&mut self.snapshots.current).await?.max(initial_count),
        };
        let version = relation.status.version.clone();
        self.derived_writes.insert(relation.status.name.clone(), DerivedWrites { version, count });
        Ok(count)
    }

    async fn load_rows(
        &mut self,
        spec: &StateSpec,
        relation: Relation<'_>,
        table: &mut Table,
    ) -> Result<(), ReadError> {
        let snapshots = &mut self.snapshots;
        let initial_rows = snapshots.initial_count(relation).await?;
        let raw_rows = if is_large(initial_rows) {
            let final_rows = relation.count(&mut snapshots.current).await?;
            let changes = if table.writes == 0 && final_rows == initial_rows {
                Some(Changes::default())
            } else {
                snapshots.changes(relation, initial_rows).await?
            };
            let (removed, added) = changes.map(|changes| (changes.removed, changes.added)).unzip();
            let removed = to_rows(spec, relation.columns, removed.unwrap_or_default());
            let digests = snapshots.initial_digests(relation).await?;
            table.seed = Some(Box::new(Seed { initial_rows, final_rows, digests, removed }));
            added
        } else {
            relation.rows(&mut snapshots.current, "").await?
        };
        let rows = raw_rows.map(|rows| to_rows(spec, relation.columns, rows));
        keep_clocks(table, rows.as_deref().unwrap_or_default());
        table.rows = rows;
        Ok(())
    }

    fn describe(&self, table: &TableName, columns: &[Column], writes: u64) -> Table {
        let names = |is_wanted: fn(&Column) -> bool| {
            let wanted = columns.iter().filter(|column| is_wanted(column));
            Vec::from_iter(wanted.map(|column| column.name.clone()))
        };
        let TableName { database, name } = table;
        let server = &self.server_name;
        let is_main = self.proxied_writes.is_in_main_database(table);
        Table {
            kind: TableKind::Database,
            schema: if is_main { server.clone() } else { format!("{server}.{database}") },
            name: name.clone(),
            aliases: vec![format!("{database}.{name}")],
            columns: names(|_| true),
            primary_key: names(|column| column.is_key),
            clocks: names(Column::is_temporal),
            writes,
            ..Table::default()
        }
    }
}

fn to_rows(spec: &StateSpec, columns: &[Column], rows: Vec<RawRow>) -> Vec<Row> {
    let to_field = |(column, value): (&Column, Option<Vec<u8>>)| {
        Some((column.name.clone(), Value::String(column.to_text(&value?))))
    };
    let to_row = |row: RawRow| from_fields(spec, columns.iter().zip(row).filter_map(to_field));
    rows.into_iter().map(to_row).collect()
}
