//! Conceals the JSON keys that are data, such as the address in `roles.zoe@example.test`.
//!
//! Rules and reports need the names of fields, so a key is judged by its shape. Nothing that can
//! differ between a run and its references may decide, or equal rows would get other columns.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::metadata::is_delivery_metadata;
use crate::evidence::event::table::{Table, TableKind, is_within};
use crate::evidence::secrets::{digest, digests_in, is_generated};

/// As in `_id`, `$date`, `soap:Body` and `items[0][sku]`.
const NAME_PUNCTUATION: &str = "_-:$#[]";
/// As in `sha256`.
const MAX_NAME_DIGITS: usize = 3;
const MAX_INDEX_DIGITS: usize = 4;
/// A shorter name, such as `userID`, can have many capitals.
const MIN_TOKEN_CHARS: usize = 8;

/// Replaces these keys with digests, and returns them by digest. A path that `ignore` names stays.
pub(super) fn conceal(table: &mut Table, ignore: &[String]) -> BTreeMap<String, String> {
    let mut names = Vec::from_iter(ignore.iter().filter_map(|name| table.resolve_selector(name)));
    let kind = table.kind;
    // The columns of a probe are JSON keys too.
    if kind != TableKind::Probe {
        names.extend(table.columns.iter().cloned());
    }
    let mut keys = BTreeMap::new();
    rename_paths(table, |path| {
        let known_names = names.iter().filter(|name| is_within(path, name));
        let named = known_names.map(|name| name.split('.').count()).max().unwrap_or(0);
        let mut parts = Vec::new();
        for (part, is_data) in classify(kind, path, named) {
            if is_data {
                let concealed = digest("JSON key", &part);
                parts.push(concealed.clone());
                keys.insert(concealed, part);
            } else {
                parts.push(part);
            }
        }
        parts.join(".")
    });
    keys
}

/// Puts back the keys that a history discloses.
pub(super) fn restore(table: &mut Table, disclosed: &BTreeMap<String, String>) {
    if disclosed.is_empty() {
        return;
    }
    rename_paths(table, |path| {
        let known = digests_in(path).filter_map(|concealed| disclosed.get_key_value(concealed));
        known.fold(path.to_owned(), |path, (concealed, key)| path.replace(concealed, key))
    });
}

/// The parts of a path, each with whether it is data. The first `named` segments are not.
fn classify(kind: TableKind, path: &str, named: usize) -> Vec<(String, bool)> {
    let segments = Vec::from_iter(path.split('.'));
    let outermost_field = segments[..segments.len().min(2)].join(".");
    let named = match kind {
        TableKind::Probe => named,
        _ if kind.is_topic() && segments[0] == "headers" => segments.len(),
        _ if is_delivery_metadata(kind, &outermost_field) => named.max(2),
        _ => named.max(1),
    };
    let mut parts = Vec::new();
    for (index, segment) in segments.iter().enumerate() {
        // The column stays a part of its own, because a document can be ignored as a whole.
        if index == named.max(1) && may_have_key_with_dots(&segments[index..]) {
            parts.push((segments[index..].join("."), true));
            break;
        }
        parts.push(((*segment).to_owned(), index >= named && !is_name(segment)));
    }
    parts
}

/// A path does not show where an address or a sentence starts and ends.
fn may_have_key_with_dots(segments: &[&str]) -> bool {
    segments.iter().any(|segment| segment.trim_start_matches('@').contains(['@', '/', ' ']))
        || segments.windows(4).any(|octets| octets.iter().all(|one| one.parse::<u8>().is_ok()))
}

/// Whether a key looks like a name from a program, an array index or a generated id.
fn is_name(key: &str) -> bool {
    let key = key.trim_start_matches('@');
    let count = |is_counted: fn(char) -> bool| key.chars().filter(|c| is_counted(*c)).count();
    let length = key.chars().count();
    let digits = count(char::is_numeric);
    if digits == length {
        return digits <= MAX_INDEX_DIGITS;
    }
    let numbers = key.split(|c: char| !c.is_numeric()).filter(|number| !number.is_empty());
    let has_id = digits > MAX_NAME_DIGITS || numbers.count() > 1;
    let has_random_case = length >= MIN_TOKEN_CHARS
        && count(char::is_lowercase) > 0
        && 3 * count(char::is_uppercase) > length;
    let is_identifier = key.chars().all(|c| c.is_alphanumeric() || NAME_PUNCTUATION.contains(c));
    is_generated(key) || is_identifier && !has_id && !has_random_case
}

/// Calls `rename` once for each path, however many rows have it.
fn rename_paths(table: &mut Table, mut rename: impl FnMut(&str) -> String) {
    let mut paths = BTreeSet::new();
    for row in table.stored_rows_mut() {
        paths.extend(row.values.keys());
    }
    let renamed = paths.into_iter().map(|path| (path.clone(), rename(path)));
    let changes = BTreeMap::from_iter(renamed.filter(|(old, new)| old != new));
    for path in table.columns.iter_mut().chain(&mut table.primary_key).chain(&mut table.clocks) {
        *path = rename(path);
    }
    if changes.is_empty() {
        return;
    }
    for row in table.stored_rows_mut() {
        for (path, value) in mem::take(&mut row.values) {
            row.values.insert(changes.get(&path).cloned().unwrap_or(path), value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::table;
    use super::*;

    /// The keys of a path that are concealed. Also checks that they can be restored.
    fn concealed_keys(path: &str, ignore: &[String]) -> Vec<String> {
        let columns = vec![String::from("doc")];
        let original = Table { columns, ..table("t", &format!("{path}=1")) };
        let mut stored = original.clone();
        let keys = conceal(&mut stored, ignore);
        assert!(keys.values().all(|key| !format!("{stored:?}").contains(key)), "{stored:?}");
        restore(&mut stored, &keys);
        assert_eq!(stored, original);
        keys.into_values().collect()
    }

    #[test]
    fn addresses_ids_and_tokens_are_concealed() {
        for key in ["zoe.lee@example.test", "+15550100", "4111111111", "192.0.2.7", "cus_Nf4rF2"] {
            assert_eq!(concealed_keys(&format!("doc.{key}"), &[]), [key]);
        }
        assert_eq!(concealed_keys("doc.sessions.qXbZKwPe.errors", &[]), ["qXbZKwPe"]);
    }

    #[test]
    fn names_and_ignored_paths_stay() {
        for path in ["doc.items.12.createdAt", "doc.@type.sha256", "doc.e-0007", "last->event"] {
            assert!(concealed_keys(path, &[]).is_empty(), "{path}");
        }
        let ignore = [String::from("t.doc.seen")];
        assert_eq!(concealed_keys("doc.seen.zoe@example.test", &ignore), ["zoe@example.test"]);
    }
}
