//! Presents the keys of each pattern as a table.

use std::collections::{BTreeMap, HashMap};

use serde_json::Value;

use super::entry::{Entry, Item};
use super::keyspace::{ChangedKey, Group, Keyspace};
use super::purpose;
use crate::checks::service::StateSpec;
use crate::evidence::event::table::{Purpose, Row, Seed, Table, TableKind};
use crate::evidence::secrets::digest;
use crate::servers::effects::formats::to_text;
use crate::servers::effects::rows::{MAX_ROWS, clock_columns, from_fields};
use crate::servers::stores::redis::keys::Key;
use crate::servers::stores::redis::usage::{Usage, hash_of};

const COLUMNS: [&str; 3] = ["key", "member", "value"];

type KeyedItem<'a> = (&'a Key, &'a Item);

/// The tables have their rows only if there is a `check`.
pub(super) fn of(
    server: &str,
    keyspace: &Keyspace,
    usage: &Usage,
    check: Option<&StateSpec>,
) -> Vec<Table> {
    let describe = |name: String, writes: u64, purpose: Option<Purpose>| Table {
        kind: TableKind::Database,
        schema: server.to_owned(),
        name,
        columns: COLUMNS.map(String::from).into(),
        writes,
        purpose,
        ..Table::default()
    };
    let mut tables = Vec::new();
    for (name, group) in &keyspace.groups {
        let mut changed = Vec::from_iter(&group.changed);
        // A lock can have the same pattern as the data that it guards.
        if !group.changed.values().all(ChangedKey::is_short_lived) {
            let short_lived = changed.extract_if(.., |(_, key)| key.is_short_lived());
            let writes: u64 = short_lived.map(|(_, key)| key.writes).sum();
            if writes > 0 {
                let name = format!("{name}(expiring)");
                tables.push(describe(name, writes, Some(Purpose::ShortLived)));
            }
        }
        let purpose = match changed.as_slice() {
            [] => purpose::of_unchanged(group.initial.values()),
            keys => purpose::of_changed(keys, usage.tables.get(name).copied().unwrap_or_default()),
        };
        let writes = changed.iter().map(|(_, key)| key.writes).sum();
        let mut table = describe(name.clone(), writes, purpose);
        if let Some(spec) = check.filter(|spec| !spec.ignores(&table)) {
            load_rows(spec, group, &changed, &mut table);
        }
        tables.push(table);
    }
    for (name, traffic) in usage.tables.iter().filter(|(_, traffic)| traffic.messages > 0) {
        tables.push(describe(format!("{name}(channel)"), traffic.messages, Some(Purpose::Channel)));
    }
    tables
}

fn items_of<'a>(entries: impl Iterator<Item = (&'a Key, &'a Entry)>) -> Vec<KeyedItem<'a>> {
    entries.flat_map(|(key, entry)| entry.items.iter().map(move |item| (key, item))).collect()
}

fn load_rows(spec: &StateSpec, group: &Group, changed: &[(&Key, &ChangedKey)], table: &mut Table) {
    let initial = items_of(group.initial.iter().filter(|(_, entry)| !entry.is_short_lived()));
    let (mut replaced, unchanged): (Vec<KeyedItem<'_>>, Vec<KeyedItem<'_>>) =
        initial.iter().copied().partition(|(key, _)| group.changed.contains_key(*key));
    let entries = changed.iter().filter_map(|(key, changed)| Some((*key, changed.entry.as_ref()?)));
    let mut items = items_of(entries);
    if initial.len() > Seed::THRESHOLD {
        let final_rows = (unchanged.len() + items.len()) as u64;
        (items, replaced) = (without(&items, &replaced), without(&replaced, &items));
        let mut seed = Seed {
            initial_rows: initial.len() as u64,
            final_rows,
            digests: digests(&initial),
            removed: Vec::new(),
        };
        if replaced.len() <= MAX_ROWS {
            seed.removed = to_rows(spec, &replaced);
        }
        table.seed = Some(Box::new(seed));
    } else {
        items.extend(unchanged);
    }
    if items.len().max(replaced.len()) > MAX_ROWS {
        return;
    }
    let rows = to_rows(spec, &items);
    let has_members = items.iter().any(|(_, item)| item.member.is_some());
    table.primary_key = table.columns[..=usize::from(has_members)].to_vec();
    table.clocks = clock_columns(&rows);
    table.rows = Some(rows);
}

/// The difference of two multisets.
fn without<'a>(items: &[KeyedItem<'a>], others: &[KeyedItem<'a>]) -> Vec<KeyedItem<'a>> {
    let mut copies = HashMap::<KeyedItem<'a>, usize>::new();
    for other in others {
        *copies.entry(*other).or_default() += 1;
    }
    let mut remaining = Vec::new();
    for item in items {
        match copies.get_mut(item) {
            Some(count) if *count > 0 => *count -= 1,
            _ => remaining.push(*item),
        }
    }
    remaining
}

/// See [`Seed::digests`].
fn digests(items: &[KeyedItem<'_>]) -> BTreeMap<String, String> {
    let mut sums = [0_u64; 3];
    for (key, item) in items {
        let hashes = [hash_of(key), hash_of(&item.member), hash_of(&item.value)];
        for (sum, hash) in sums.iter_mut().zip(hashes) {
            *sum = sum.wrapping_add(hash);
        }
    }
    let columns = COLUMNS.into_iter().zip(sums);
    columns.map(|(column, sum)| (column.to_owned(), digest(column, &sum.to_string()))).collect()
}

fn to_rows(spec: &StateSpec, items: &[KeyedItem<'_>]) -> Vec<Row> {
    let to_row = |(key, item): &KeyedItem<'_>| {
        let values: [Value; 3] =
            [to_text(&key.name).into(), item.member.clone().into(), item.value.clone()];
        from_fields(spec, COLUMNS.map(String::from).into_iter().zip(values))
    };
    items.iter().map(to_row).collect()
}
