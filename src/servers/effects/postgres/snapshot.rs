//! Reads the final contents of a service's tables, for the `state` check.

use std::collections::BTreeMap;

use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Row as _};

use super::{UnitDatabase, quote_identifier, unsigned};
use crate::checks::service::StateSpec;
use crate::evidence::event::table::{REFERENCED_EVENT_SUFFIX, Row, Seed, Table, TableKind};
use crate::host::env::EnvError;
use crate::servers::effects::rows::{MAX_ROWS, is_today, normalize_row};

impl UnitDatabase {
    /// The service's tables with their write counts, without rows.
    pub(crate) async fn service_tables(&self) -> Result<Vec<Table>, EnvError> {
        let mut tables = Vec::new();
        for database in self.all_databases() {
            tables.extend(database.own_tables().await?.into_iter().map(|(table, _)| table));
        }
        Ok(tables)
    }

    pub(crate) async fn snapshot_service_tables(
        &self,
        spec: &StateSpec,
    ) -> Result<Vec<Table>, EnvError> {
        let mut tables = Vec::new();
        for database in self.all_databases() {
            tables.extend(database.snapshot_own_tables(spec).await?);
        }
        Ok(tables)
    }

    /// The tables of this database, each with its name in SQL.
    async fn own_tables(&self) -> Result<Vec<(Table, String)>, EnvError> {
        let sql = format!("SELECT * FROM {}.service_tables ORDER BY 1, 2", self.schema);
        let rows = self.fetch_sql(sql, "list the service's tables").await?;
        let to_table = |row: &PgRow| {
            let schema: String = row.get("schema");
            let name: String = row.get("name");
            let relation = format!("{}.{}", quote_identifier(&schema), quote_identifier(&name));
            let mut table = Table {
                kind: TableKind::Database,
                schema: if schema == self.service_schema() { String::new() } else { schema },
                name,
                columns: row.get("columns"),
                primary_key: row.get("primary_key"),
                clocks: row.get("temporal"),
                writes: unsigned(row.get("writes")),
                ..Table::default()
            };
            if let Some(database) = self.dedicated.as_ref().and_then(|own| own.label.as_ref()) {
                add_database_name(&mut table, database);
            }
            (table, relation)
        };
        Ok(rows.iter().map(to_table).collect())
    }

    async fn snapshot_own_tables(&self, spec: &StateSpec) -> Result<Vec<Table>, EnvError> {
        let mut tables = Vec::new();
        for (mut table, relation) in self.own_tables().await? {
            if !spec.ignores(&table) {
                self.load_rows(spec, &mut table, &relation).await?;
            }
            tables.push(table);
        }
        let sql = format!("SELECT * FROM {}.foreign_keys", self.schema);
        for key in self.fetch_sql(sql, "list the foreign keys").await? {
            let source = [key.get(0), key.get(1)];
            let target = [key.get(2), key.get(3)];
            add_referenced_events(spec, &mut tables, source, target);
        }
        Ok(tables)
    }

    async fn load_rows(
        &self,
        spec: &StateSpec,
        table: &mut Table,
        relation: &str,
    ) -> Result<(), EnvError> {
        self.load_changes(spec, table, relation).await?;
        if table.seed.is_some() {
            return Ok(());
        }
        let max_rows = if table.writes == 0 { Seed::THRESHOLD } else { MAX_ROWS };
        let sql = format!("SELECT * FROM {}.service_rows($1::regclass, $2)", self.schema);
        let query = sqlx::query(AssertSqlSafe(sql)).bind(relation).bind(max_rows as i64 + 1);
        let mut rows = Vec::new();
        for row in self.fetch(query, &format!("read table {}", table.label())).await? {
            rows.push(self.to_row(spec, &row));
        }
        keep_clocks(table, &rows);
        table.rows = (rows.len() <= max_rows).then_some(rows);
        Ok(())
    }

    pub(super) fn to_row(&self, spec: &StateSpec, row: &PgRow) -> Row {
        let writer: Option<String> = row.get("writer");
        let writer = writer.map(|application| self.without_unit_prefix(application));
        let paths: Vec<String> = row.get(0);
        let values: Vec<String> = row.get(1);
        normalize_row(spec, paths.into_iter().zip(values), writer)
    }
}

/// A date or time column is a clock only if it is empty or holds the current time. The table's
/// seed must be set first.
pub(crate) fn keep_clocks(table: &mut Table, rows: &[Row]) {
    let seed = table.seed.as_deref();
    table.clocks.retain(|column| {
        let is_seeded = seed.is_some_and(|seed| seed.digests.contains_key(column));
        let recorded = rows.iter().chain(seed.into_iter().flat_map(|seed| &seed.removed));
        let mut values = recorded.filter_map(|row| row.values.get(column)).peekable();
        values.peek().is_none() && !is_seeded || values.any(|value| is_today(value))
    });
}

/// Tables of different databases can have the same name. A selector may leave the database out.
fn add_database_name(table: &mut Table, database: &str) {
    let schema = if table.schema.is_empty() { "public" } else { &table.schema };
    let qualified = format!("{schema}.{}", table.name);
    // The schema stays in the label, because the main database may have one of this name.
    table.schema = format!("{database}.{schema}");
    table.aliases = vec![format!("{database}.{}", table.name), qualified];
}

/// Adds a value `COLUMN->event` to each row with a foreign key. A generated key varies between
/// runs, but the event in the row that it refers to must not.
pub(crate) fn add_referenced_events(
    spec: &StateSpec,
    tables: &mut [Table],
    [source_name, column]: [&str; 2],
    [target_name, key_column]: [&str; 2],
) {
    let position =
        |name: &str| tables.iter().position(|table| table.resolve_selector(name).is_some());
    let Some(target_index) = position(target_name) else { return };
    let Some(source_index) = position(source_name) else { return };
    let mut events_by_key = BTreeMap::new();
    for row in tables[target_index].rows.iter().flatten() {
        if let (Some(key), Some(event)) = (row.values.get(key_column), row.events.first()) {
            events_by_key.insert(key.clone(), event.clone());
        }
    }
    let source = &mut tables[source_index];
    if spec
        .ignore
        .iter()
        .any(|selector| source.resolve_selector(selector) == Some(column.to_lowercase()))
    {
        return;
    }
    for row in source.stored_rows_mut() {
        let event = row.values.get(column).and_then(|key| events_by_key.get(key)).cloned();
        if let Some(event) = event {
            row.values.insert(format!("{column}{REFERENCED_EVENT_SUFFIX}"), event);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::id_scope::IdScope;

    #[test]
    fn a_table_of_a_further_database_has_its_own_label() {
        let mut table = Table { name: "totals".into(), ..Table::default() };
        add_database_name(&mut table, "reports");
        assert_eq!(table.label(), "reports.public.totals");
        for selector in ["totals", "public.totals", "reports.totals", "reports.public.totals"] {
            assert!(table.resolve_selector(selector).is_some(), "{selector}");
        }
        assert!(table.resolve_selector("shop.totals").is_none());
    }

    #[test]
    fn a_foreign_key_is_recorded_with_the_event_that_it_refers_to() {
        let mut spec = StateSpec::default();
        spec.generated.ids = Some(IdScope::numbered(1));
        let table = |name: &str, values: &[(&str, &str)]| {
            let values = values.iter().map(|&(column, value)| (column.into(), value.into()));
            let rows = Some(vec![normalize_row(&spec, values, None)]);
            Table { name: name.into(), rows, ..Table::default() }
        };
        let mut tables = [
            table("customers", &[("last", "4")]),
            table("orders", &[("id", "4"), ("order", "e-0007-u0000001")]),
        ];
        let source = ["public.customers", "last"];
        add_referenced_events(&spec, &mut tables, source, ["public.orders", "id"]);
        assert_eq!(tables[0].rows.as_ref().expect("rows")[0].values["last->event"], "e-0007");
    }
}
