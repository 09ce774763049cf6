//! Reads the final contents of a service's tables.

use std::collections::BTreeMap;

use jiff::civil::Date;
use sqlx::{AssertSqlSafe, Row as _};

use super::programs::identifier;
use super::{UnitLedger, unsigned};
use crate::checks::state::StateSpec;
use crate::env::EnvError;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::seal::sha256_of;
use crate::evidence::secrets::hide;

/// Rows that are recorded of a table that the service changed, and of one that it did not.
const ROWS_MAX: usize = 100_000;
const SEED_ROWS_MAX: usize = 1_000;
const VALUE_CHARS_MAX: usize = 120;

impl UnitLedger {
    /// The service's tables with their write counts, without rows.
    pub(crate) async fn service_tables(&self) -> Result<Vec<Table>, EnvError> {
        let sql = format!("SELECT * FROM {}.service_tables ORDER BY 1, 2", self.schema);
        let rows = self.rows(sql, "list the service's tables").await?;
        let table = |row: &sqlx::postgres::PgRow| Table {
            kind: TableKind::Database,
            schema: Some(row.get("schema"))
                .filter(|own| *own != self.programs())
                .unwrap_or_default(),
            name: row.get("name"),
            columns: row.get("columns"),
            primary_key: row.get("primary_key"),
            clocks: row.get("temporal"),
            writes: unsigned(row.get("writes")),
            rows: None,
        };
        Ok(rows.iter().map(table).collect())
    }

    /// The same with rows.
    pub(crate) async fn state(&self, spec: &StateSpec) -> Result<Vec<Table>, EnvError> {
        let mut tables = self.service_tables().await?;
        for table in tables.iter_mut().filter(|table| !spec.ignores(table)) {
            let most = if table.writes == 0 { SEED_ROWS_MAX } else { ROWS_MAX };
            let schema = if table.schema.is_empty() { &self.programs() } else { &table.schema };
            let relation = format!("{}.{}", identifier(schema), identifier(&table.name));
            let sql = format!("SELECT * FROM {}.service_rows($1::regclass, $2)", self.schema);
            let query = sqlx::query(AssertSqlSafe(sql)).bind(relation).bind(most as i64 + 1);
            let read = self.ask(query, &format!("read table {}", table.label())).await?;
            let rows = read.iter().map(|read| {
                let writer = read.get::<Option<String>, _>("writer").map(|own| self.own_name(own));
                let (paths, values): (Vec<String>, Vec<String>) = (read.get(0), read.get(1));
                row(spec, paths.into_iter().zip(values), writer)
            });
            let rows: Vec<Row> = rows.collect();
            table.clocks.retain(|column| {
                let mut values = rows.iter().filter_map(|row| row.values.get(column)).peekable();
                values.peek().is_none() || values.any(|value| is_today(value))
            });
            table.rows = (rows.len() <= most).then_some(rows);
        }
        let sql = format!("SELECT * FROM {}.foreign_keys", self.schema);
        for key in self.rows(sql, "list the foreign keys").await? {
            follow(spec, &mut tables, [key.get(0), key.get(1)], [key.get(2), key.get(3)]);
        }
        Ok(tables)
    }
}

/// A generated key varies between runs, but the event in the row that it refers to must not.
fn follow(
    spec: &StateSpec,
    tables: &mut [Table],
    [from, column]: [&str; 2],
    [to, key]: [&str; 2],
) -> Option<()> {
    let rows = tables.iter().find(|own| own.select(to).is_some())?.rows.iter().flatten();
    let events =
        rows.filter_map(|row| Some((row.values.get(key)?.clone(), row.events.first()?.clone())));
    let events: BTreeMap<String, String> = events.collect();
    let table = tables.iter_mut().find(|own| own.select(from).is_some())?;
    if spec.ignore.iter().any(|name| table.select(name) == Some(column.to_lowercase())) {
        return None;
    }
    for row in table.rows.iter_mut().flatten() {
        let event = row.values.get(column).and_then(|value| events.get(value)).cloned();
        row.values.extend(event.map(|event| (format!("{column}->event"), event)));
    }
    Some(())
}

fn row(
    spec: &StateSpec,
    values: impl Iterator<Item = (String, String)>,
    writer: Option<String>,
) -> Row {
    let mut row = Row { writer, ..Row::default() };
    for (path, value) in values {
        let [path, value] = [path, value].map(|text| {
            let (text, events) = spec.ids.map(|ids| ids.normalize(&text)).unwrap_or((text, vec![]));
            row.events.extend(events);
            recorded(&text)
        });
        row.values.insert(path, value);
    }
    row
}

/// A redacted or shortened value carries a hash, so that different values stay different.
fn recorded(value: &str) -> String {
    let shown: String = hide(value).chars().take(VALUE_CHARS_MAX).collect();
    match shown == value {
        true => shown,
        false => format!("#{} {shown}", &sha256_of(value.as_bytes())[..8]),
    }
}

/// Whether a date or timestamp is today in some time zone.
fn is_today(value: &str) -> bool {
    let today = jiff::tz::TimeZone::UTC.to_datetime(jiff::Timestamp::now()).date();
    let date = value.get(..10).and_then(|date| date.parse::<Date>().ok());
    date.is_some_and(|date| (date - today).get_days().abs() <= 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::id_scope::IdScope;

    #[test]
    fn a_foreign_key_is_recorded_with_the_event_that_it_refers_to() {
        let spec = StateSpec { ids: Some(IdScope(1)), ..StateSpec::default() };
        let table = |name: &str, values: &[(&str, &str)]| {
            let values = values.iter().map(|&(column, value)| (column.into(), value.into()));
            let rows = Some(vec![row(&spec, values, None)]);
            Table { name: name.into(), rows, ..Table::default() }
        };
        let mut tables = [
            table("customers", &[("last", "4")]),
            table("orders", &[("id", "4"), ("order", "e-0007-u0000001")]),
        ];
        follow(&spec, &mut tables, ["public.customers", "last"], ["public.orders", "id"]);
        assert_eq!(tables[0].rows.as_ref().expect("rows")[0].values["last->event"], "e-0007");
    }
}
