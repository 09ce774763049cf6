//! Recognises tables that record attempts or dead letters, for which `try` has an option. These are
//! guesses, so they change the advice and never a verdict.

use std::collections::BTreeSet;

use crate::checks::service::changes::{RowChange, TableChanges};
use crate::evidence::event::table::TableKind;

/// An extra row or a higher sum is also how a real duplicate looks, so only names can tell them
/// apart. A word also matches its plural with `s`.
const LOG_WORDS: &str =
    "attempt audit deliveries error failure heartbeat history log received retries retry trace";
const COUNTER_WORDS: &str = "attempt deliveries delivery failure offset receive redeliveries \
    retries retry seen tries version";

/// The names that cover a table's changes, if those are only extra rows in a log or higher counters
/// of attempts: the table for the former, and a column for the latter.
pub(crate) fn ignore_selectors(
    table: &TableChanges,
    all_tables: &[TableChanges],
) -> Option<BTreeSet<String>> {
    if table.kind.is_topic() {
        return None;
    }
    // A log that is the service's only effect is what the test is about.
    let has_other_effect = all_tables.iter().any(|other| {
        let is_effect = other.is_written_without_faults && other.kind != TableKind::Dlq;
        other.name != table.name && other.is_judged && is_effect
    });
    let looks_like_log = !table.is_written_without_faults || has_word(&table.name, LOG_WORDS);
    let is_log = has_other_effect && looks_like_log;
    let selector = |change: &RowChange| match change {
        RowChange::Count { expected, actual, .. } => {
            (is_log && actual > expected).then(|| table.name.clone())
        }
        RowChange::Value { column, expected, actual, .. } => {
            let is_counter = is_log || has_word(column, COUNTER_WORDS);
            (is_counter && is_higher(actual, expected)).then(|| format!("{}.{column}", table.name))
        }
    };
    table.rows.iter().map(selector).collect()
}

/// A counter may be NULL until its first increment.
fn is_higher(actual: &str, expected: &str) -> bool {
    let expected = if expected == "NULL" { "0" } else { expected };
    match (actual.parse::<i64>(), expected.parse::<i64>()) {
        (Ok(actual), Ok(expected)) => actual > expected,
        _ => false,
    }
}

/// Whether a name in snake case or camel case contains one of these space-separated words.
fn has_word(name: &str, words: &str) -> bool {
    let mut separated = String::new();
    let mut previous = ' ';
    for character in name.chars() {
        if character.is_uppercase() && previous.is_lowercase() {
            separated.push(' ');
        }
        separated.push(character.to_ascii_lowercase());
        previous = character;
    }
    separated.split(|character: char| !character.is_alphabetic()).any(|part| {
        words.split(' ').any(|word| part == word || part.strip_suffix('s') == Some(word))
    })
}

/// A table that fault-free runs never write, and that has a lost event. The event behind a wrong
/// sum may be unknown, so without `lost_events` any event counts.
pub(crate) fn dead_letter_table<'a>(
    tables: &'a [TableChanges],
    lost_events: &BTreeSet<String>,
) -> Option<&'a str> {
    let has_lost_event = |change: &RowChange| match change {
        RowChange::Count { events, .. } if lost_events.is_empty() => !events.is_empty(),
        RowChange::Count { events, .. } => !events.is_disjoint(lost_events),
        RowChange::Value { .. } => false,
    };
    let table = tables.iter().find(|table| {
        table.kind == TableKind::Database
            && !table.is_written_without_faults
            && table.rows.iter().any(has_lost_event)
    })?;
    Some(table.name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_make_a_name_look_like_a_log() {
        for name in ["delivery_log", "audit.orders", "PaymentAttempts", "JOB_RETRIES"] {
            assert!(has_word(name, LOG_WORDS), "{name}");
        }
        for name in ["catalog", "logins", "payments", "s", "_"] {
            assert!(!has_word(name, LOG_WORDS), "{name}");
        }
    }
}
