//! The server's tables and columns, and how their values are selected and shown.

use std::collections::BTreeMap;

use super::client::{Client, ReadError};
use crate::servers::stores::mysql::sql::SYSTEM_DATABASES;
use crate::servers::stores::mysql::writes::TableName;

pub(super) struct TableStatus {
    pub name: TableName,
    /// Whether a transaction still sees the rows that the table had at its start.
    pub has_snapshots: bool,
    /// The second of its last change, or empty if it had none. `None` while a further change could
    /// have the same time.
    pub version: Option<String>,
    /// Its `AUTO_INCREMENT` counter, or 0.
    pub next_id: u64,
}

#[derive(Default)]
pub(super) struct Column {
    pub name: String,
    data_type: String,
    pub is_key: bool,
    is_auto_increment: bool,
}

pub(super) struct ForeignKey {
    pub table: TableName,
    pub column: String,
    pub referenced_table: TableName,
    pub referenced_column: String,
}

fn from_view(view: &str) -> String {
    let system = SYSTEM_DATABASES.join("', '");
    format!("FROM information_schema.{view} WHERE table_schema NOT IN ('{system}')")
}

pub(super) async fn tables(client: &mut Client) -> Result<Vec<TableStatus>, ReadError> {
    let sql = format!(
        "SELECT table_schema, table_name, engine, auto_increment, update_time, \
         update_time >= NOW() - INTERVAL 1 SECOND \
         {} AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') ORDER BY 1, 2",
        from_view("tables")
    );
    let rows = client.texts(&sql).await?;
    let to_status = |[database, name, engine, next_id, time, is_recent]: [String; 6]| TableStatus {
        name: TableName { database, name },
        has_snapshots: engine == "InnoDB",
        version: (is_recent != "1").then_some(time),
        next_id: next_id.parse().unwrap_or(0),
    };
    Ok(rows.into_iter().map(to_status).collect())
}

pub(super) async fn columns(
    client: &mut Client,
) -> Result<BTreeMap<TableName, Vec<Column>>, ReadError> {
    let sql = format!(
        "SELECT table_schema, table_name, column_name, data_type, column_key, extra \
         {} ORDER BY ordinal_position",
        from_view("columns")
    );
    let mut by_table = BTreeMap::<_, Vec<Column>>::new();
    for [database, table, name, data_type, key, extra] in client.texts::<6>(&sql).await? {
        let is_auto_increment = extra.contains("auto_increment");
        let column = Column { name, data_type, is_key: key == "PRI", is_auto_increment };
        by_table.entry(TableName { database, name: table }).or_default().push(column);
    }
    Ok(by_table)
}

/// Only MariaDB has them.
pub(super) async fn sequences(client: &mut Client) -> Result<Vec<TableName>, ReadError> {
    let from = from_view("tables");
    let sql = format!("SELECT table_schema, table_name {from} AND table_type = 'SEQUENCE'");
    let rows = client.texts::<2>(&sql).await?;
    Ok(rows.into_iter().map(|[database, name]| TableName { database, name }).collect())
}

/// Lists the foreign keys of a single column.
pub(super) async fn foreign_keys(client: &mut Client) -> Result<Vec<ForeignKey>, ReadError> {
    let sql = format!(
        "SELECT table_schema, table_name, MIN(column_name), MIN(referenced_table_schema), \
         MIN(referenced_table_name), MIN(referenced_column_name) \
         {} AND referenced_table_name IS NOT NULL \
         GROUP BY table_schema, table_name, constraint_name HAVING COUNT(*) = 1",
        from_view("key_column_usage")
    );
    let mut keys = Vec::new();
    for [database, name, column, referenced @ ..] in client.texts::<6>(&sql).await? {
        let table = TableName { database, name };
        let [database, name, referenced_column] = referenced;
        let referenced_table = TableName { database, name };
        keys.push(ForeignKey { table, column, referenced_table, referenced_column });
    }
    Ok(keys)
}

pub(super) fn quote_identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub(super) fn quote_table(table: &TableName) -> String {
    format!("{}.{}", quote_identifier(&table.database), quote_identifier(&table.name))
}

impl Column {
    /// A `TINYINT` would run out of ids.
    pub(crate) fn can_skip_ids(&self) -> bool {
        self.is_auto_increment && self.data_type != "tinyint"
    }

    pub(crate) fn is_temporal(&self) -> bool {
        matches!(self.data_type.as_str(), "date" | "datetime" | "timestamp")
    }

    /// SQL for its exact value.
    pub(crate) fn value(&self) -> String {
        let name = quote_identifier(&self.name);
        match self.data_type.as_str() {
            // The server prints a FLOAT with only six digits.
            "float" => format!("{name} + 0e0"),
            "bit" => format!("{name} + 0"),
            _ => name,
        }
    }

    /// SQL for its value as bytes, whatever its collation.
    pub(crate) fn bytes(&self) -> String {
        format!("CAST({} AS BINARY)", self.value())
    }

    /// Like `bytes`, but in hexadecimal, never NULL, and far below `max_allowed_packet`.
    pub(crate) fn fingerprint(&self) -> String {
        let is_long = ["blob", "text", "json"].iter().any(|long| self.data_type.ends_with(long));
        let bytes = self.bytes();
        let hex = if is_long { format!("SHA2({bytes}, 256)") } else { format!("HEX({bytes})") };
        format!("IFNULL({hex}, '-')")
    }

    /// An event's id stays recognisable, also inside binary data.
    pub(crate) fn to_text(&self, value: &[u8]) -> String {
        let is_binary = self.data_type.ends_with("binary");
        let text = str::from_utf8(value).ok().filter(|text| !(is_binary && text.contains('\0')));
        match (text, <[u8; 16]>::try_from(value)) {
            (Some(text), _) => text.to_owned(),
            (None, Ok(uuid)) if is_binary => {
                let hex = hex::encode(uuid);
                [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
            }
            (None, _) => value.escape_ascii().to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(data_type: &str) -> Column {
        Column { name: String::from("a`b"), data_type: data_type.to_owned(), ..Column::default() }
    }

    #[test]
    fn values_keep_every_digit_and_byte() {
        let uuid = 0xe7e1_7000_0000_4000_8000_0000_0000_0007_u128.to_be_bytes();
        assert_eq!(column("binary").to_text(&uuid), "e7e17000-0000-4000-8000-000000000007");
        assert_eq!(column("blob").to_text(b"\xffe-0007\xfe"), r"\xffe-0007\xfe");
        assert_eq!(column("decimal").to_text(b"1.234567890123456789"), "1.234567890123456789");
        assert_eq!(column("float").value(), "`a``b` + 0e0");
    }
}
