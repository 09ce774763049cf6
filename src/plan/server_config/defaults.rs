//! Upstream's default of each setting, for where no running server can tell it.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::types;

type Table = BTreeMap<&'static str, Vec<Row>>;

/// The values of keys that a broker's file does not have.
static BUILT_IN: LazyLock<Table> = LazyLock::new(|| {
    parse(concat!(
        include_str!("settings/kafka-defaults.txt"),
        include_str!("settings/pulsar-defaults.txt")
    ))
});
/// The values in Pulsar's own files, from which users start. They differ from the built-in ones.
static SHIPPED: LazyLock<Table> =
    LazyLock::new(|| parse(include_str!("settings/pulsar-files.txt")));

struct Row {
    /// Empty if the key has one value in every release.
    release_lines: Vec<&'static str>,
    value: &'static str,
}

fn parse(text: &'static str) -> Table {
    let mut table = Table::new();
    let rows = text.lines().filter(|row| !row.starts_with('#'));
    for (head, value) in rows.filter_map(|row| row.split_once('=')) {
        let mut words = head.split(' ');
        let key = words.next().unwrap_or_default();
        table.entry(key).or_default().push(Row { release_lines: words.collect(), value });
    }
    table
}

fn values_in(table: &Table, key: &str, version: &str) -> Vec<&'static str> {
    let line = types::release_line(version);
    let rows = table.get(key).into_iter().flatten();
    let of_version = rows
        .filter(|row| row.release_lines.is_empty() || row.release_lines.contains(&line.as_str()));
    of_version.map(|row| row.value).collect()
}

/// `None` if it depends on the machine, or if the tables lack the key or the version.
pub(crate) fn built_in(key: &str, version: &str) -> Option<&'static str> {
    values_in(&BUILT_IN, key, version).pop()
}

/// The bookie's settings that have one value in the files of this version of Pulsar.
pub(crate) fn of_bookie(version: &str) -> BTreeMap<&'static str, &'static str> {
    let keys = SHIPPED.keys().filter(|key| types::is_bookie_setting(key));
    let with_value = |key: &&'static str| match values_in(&SHIPPED, key, version)[..] {
        [value] => Some((*key, value)),
        _ => None,
    };
    keys.filter_map(with_value).collect()
}

/// For a version that the tables lack, the default of any version counts.
pub(super) fn is_default(key: &str, value: &str, version: &str) -> bool {
    let tables: [&Table; 2] = [&BUILT_IN, &SHIPPED];
    let mut defaults = tables.map(|table| values_in(table, key, version)).concat();
    if defaults.is_empty() {
        let rows = tables.into_iter().filter_map(|table| table.get(key)).flatten();
        defaults.extend(rows.map(|row| row.value));
    }
    defaults.into_iter().any(|default| is_same(default, value))
}

/// Ignores the spelling of numbers, capitals, and the spaces of a list.
pub(crate) fn is_same(left: &str, right: &str) -> bool {
    let normalize = |value: &str| value.replace(' ', "").to_lowercase();
    match (left.parse::<f64>(), right.parse::<f64>()) {
        (Ok(left), Ok(right)) => left.total_cmp(&right).is_eq(),
        _ => normalize(left) == normalize(right),
    }
}
