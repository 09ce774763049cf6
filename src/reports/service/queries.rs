//! Formats the rows that `expect` queries have returned.

use super::rows::fit;
use crate::checks::service::expectations::describe_violation;
use crate::evidence::event::query::QueryResult;

/// One line for each query.
pub(super) fn describe(results: &[QueryResult]) -> String {
    Vec::from_iter(results.iter().map(describe_violation)).join("\n")
}

/// Escaped lines that fit in a field. With several queries, each row has the number of its own.
pub(super) fn row_lines(results: &[QueryResult]) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, result) in (1..=results.len()).zip(results) {
        let label = if results.len() > 1 { format!("query {number}: ") } else { String::new() };
        lines.extend(result.rows.iter().map(|row| fit(&format!("+ {label}{row}"), "")));
        if result.row_count > result.rows.len() as u64 {
            lines.push(String::from("  …"));
        }
    }
    lines
}
