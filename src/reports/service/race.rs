//! Shows a race: the statements of its two events side by side, the state that they left, and the
//! state of each order.

use super::page::TEXT_COLUMNS;
use crate::checks::format_count;
use crate::checks::service::changes::RowChange;
use crate::checks::service::races::overlap::Race;
use crate::evidence::event::checkpoint::Checkpoint;
use crate::names::event_id::event_id;
use crate::reports::text::escape_line;

const MAX_STATEMENTS: usize = 24;
const MAX_LINES_PER_STATEMENT: usize = 3;
const MAX_VALUES: usize = 5;
const SIDE_COLUMNS: usize = (TEXT_COLUMNS - 5) / 2;

/// Escaped lines that fit in a field.
pub(super) fn lines(race: &Race) -> Vec<String> {
    [statement_lines(&race.step), state_lines(race)].concat()
}

fn statement_lines(step: &Checkpoint) -> Vec<String> {
    let (Some(hold), [held, rival]) = (step.hold, step.events.as_slice()) else {
        return Vec::new();
    };
    let mut statements = step.statements.clone();
    // The server gets the held statement only when it is released.
    if let Some((_, text)) = statements.get_mut(hold.statement) {
        let text = std::mem::replace(text, String::from("(held)"));
        statements.insert(hold.released_after.min(statements.len()), (*held, text));
    }
    statements.dedup();
    let side_by_side =
        |left: &str, right: &str| format!("  {left:SIDE_COLUMNS$} | {right}").trim_end().to_owned();
    let mut lines = vec![side_by_side(&event_id(*held), &event_id(*rival))];
    for (event, text) in statements.iter().take(MAX_STATEMENTS) {
        for line in wrap(&escape_line(text)) {
            let [left, right] = if event == held { [&line, ""] } else { ["", &line] };
            lines.push(side_by_side(left, right));
        }
    }
    lines.extend(omitted(statements.len(), MAX_STATEMENTS, "more statement"));
    lines
}

/// A long statement keeps its end, which has its conditions and locks.
fn wrap(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace().map(|word| shorten(word, SIDE_COLUMNS - 2)) {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < SIDE_COLUMNS - 2 => {
                line.push(' ');
                line.push_str(&word);
            }
            Some(_) => lines.push(format!("  {word}")),
            None => lines.push(word),
        }
    }
    if lines.len() > MAX_LINES_PER_STATEMENT {
        lines.drain(1..=lines.len() - MAX_LINES_PER_STATEMENT);
        lines[0].push_str(" …");
    }
    lines
}

fn shorten(text: &str, columns: usize) -> String {
    if text.chars().count() <= columns {
        return text.to_owned();
    }
    text.chars().take(columns - 1).chain(['…']).collect()
}

/// A value or a number of rows, after the overlap and after each order.
struct Outcomes {
    name: String,
    actual: String,
    by_order: Vec<String>,
}

fn state_lines(race: &Race) -> Vec<String> {
    let mut all: Vec<Outcomes> = Vec::new();
    for (order_index, order) in race.orders.iter().enumerate() {
        for (table, change) in &order.changes {
            let (name, actual, expected) = describe(table, change);
            let index = all.iter().position(|known| known.name == name).unwrap_or_else(|| {
                let by_order = vec![actual.clone(); race.orders.len()];
                all.push(Outcomes { name, actual, by_order });
                all.len() - 1
            });
            all[index].by_order[order_index] = expected;
        }
    }
    let mut lines = Vec::new();
    for Outcomes { name, actual, by_order } in all.iter().take(MAX_VALUES) {
        lines.push(format!("  {name}"));
        lines.push(format!("+   two instances: {actual}"));
        for (order, value) in race.orders.iter().zip(by_order) {
            let label = match race.orders.len() {
                1 => String::from("one instance"),
                _ => format!("{} first", event_id(order.first_event)),
            };
            lines.push(format!("-   {label}:  {value}"));
        }
    }
    lines.extend(omitted(all.len(), MAX_VALUES, "more difference"));
    lines.iter().map(|line| shorten(&escape_line(line), TEXT_COLUMNS)).collect()
}

/// Its name, and its actual and expected value.
fn describe(table: &str, change: &RowChange) -> (String, String, String) {
    match change {
        RowChange::Value { key, column, expected, actual, .. } => {
            (format!("{table}[{key}].{column}"), actual.clone(), expected.clone())
        }
        RowChange::Count { fields, expected, actual, .. } => {
            let rows = |count: &usize| format_count(*count as u64, "row");
            (format!("{table}: {}", fields.join(", ")), rows(actual), rows(expected))
        }
    }
}

fn omitted(total: usize, shown: usize, noun: &str) -> Option<String> {
    (total > shown).then(|| format!("  and {}", format_count((total - shown) as u64, noun)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::checks::service::races::overlap::SerialOrder;
    use crate::evidence::event::checkpoint::Hold;

    /// Both events send this query, and leave this value in the row that the other should have.
    fn race(query: &str, value: &str) -> Race {
        let statements = [(1, query), (1, "COMMIT"), (2, query), (2, "COMMIT")];
        let step = Checkpoint {
            events: vec![1, 2],
            hold: Some(Hold { statement: 1, released_after: 4, is_overtaken: true }),
            statements: statements.map(|(event, text)| (event, text.to_owned())).to_vec(),
            ..Checkpoint::default()
        };
        let order = |first_event: u32, refused: u32| {
            let change = RowChange::Value {
                key: event_id(refused),
                column: String::from("confirmed"),
                expected: String::from("false"),
                actual: value.to_owned(),
                off_by_event: None,
                owners: BTreeSet::new(),
            };
            SerialOrder { first_event, changes: vec![(String::from("bookings"), change)] }
        };
        Race { step, orders: vec![order(1, 2), order(2, 1)] }
    }

    #[test]
    fn the_held_statement_comes_last_and_each_order_has_its_value() {
        let shown = lines(&race("SELECT", "true"));
        let unpadded = shown.iter().map(|line| Vec::from_iter(line.split_whitespace()).join(" "));
        let expected = [
            "e-0001 | e-0002",
            "SELECT |",
            "(held) |",
            "| SELECT",
            "| COMMIT",
            "COMMIT |",
            "bookings[e-0002].confirmed",
            "+ two instances: true",
            "- e-0001 first: false",
            "- e-0002 first: true",
            "bookings[e-0001].confirmed",
            "+ two instances: true",
            "- e-0001 first: true",
            "- e-0002 first: false",
        ];
        assert_eq!(Vec::from_iter(unpadded), expected);
    }

    #[test]
    fn control_characters_stay_escaped() {
        let text = "a\u{1b}[2J\n\u{202e}b";
        let shown = lines(&race(text, text)).concat();
        assert!(!shown.contains(|c: char| c.is_control() || c == '\u{202e}'), "{shown:?}");
        assert_eq!(shown.matches(r"a\u{1b}[2J\n\u{202e}b").count(), 6, "{shown}");
    }

    #[test]
    fn long_texts_fit_the_page_and_a_statement_keeps_its_end() {
        for word in ["é ", "é", "\u{1b}", "column_name, "] {
            let long: String = word.chars().cycle().take(200).collect();
            let shown = lines(&race(&format!("{long} NOWAIT"), &long));
            assert_eq!(shown.concat().matches("NOWAIT").count(), 2, "{shown:#?}");
            for line in &shown {
                assert!(line.chars().count() <= TEXT_COLUMNS, "{line}");
                let divider = line.chars().position(|c| c == '|');
                assert!(divider.is_none_or(|column| column == SIDE_COLUMNS + 3), "{line}");
            }
        }
    }

    #[test]
    fn a_hold_beyond_the_statements_of_an_edited_history_is_harmless() {
        for (statement, is_shown) in [(1, true), (usize::MAX, false)] {
            let mut edited = race("SELECT", "true");
            edited.step.hold =
                Some(Hold { statement, released_after: usize::MAX, is_overtaken: false });
            assert_eq!(lines(&edited).concat().contains("(held)"), is_shown);
        }
    }
}
