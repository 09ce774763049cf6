//! Runs a service's `expect` queries after it has stopped, and records what they return.

use serde_json::Value;

use super::compose::stores::StoreTables;
use crate::checks::service::{StateSpec, expectations};
use crate::evidence::event::Event;
use crate::evidence::event::query::QueryResult;
use crate::evidence::secrets::{redact_log, redact_stored, show_column, show_path};
use crate::host::env::EnvError;
use crate::names::Cause;
use crate::run::unit::context::{UnitContext, abort};
use crate::servers::effects::postgres::queries::{QueriedRow, QueryOutcome, SYNTAX_CLASS};
use crate::servers::effects::rows::from_fields;

const MAX_SHOWN_ROWS: usize = 5;
const MAX_SHOWN_FIELDS: usize = 12;

pub(crate) async fn record(context: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = context.unit.state_check() else { return Ok(()) };
    let is_first_run = context.unit.role.is_first_of_pair();
    for (index, query) in expectations::queries(spec).iter().enumerate() {
        let statement =
            expectations::statement_of(query).map_err(|e| EnvError::new("expect", e))?;
        let max_rows = QueryResult::MAX_ROWS + 1;
        let outcome = context.postgres().run_query(&statement, max_rows).await?;
        let outcome = StoreTables(context).run_query(&statement, max_rows, outcome).await?;
        let result = to_result(spec, index, &statement, outcome);
        // A service that was halted may not have created its tables.
        if is_first_run
            && context.progress().halt_reason().is_none()
            && let Some(error) = &result.error
        {
            let detail = format!("correct the `--expect` query `{}`: {error}", result.query);
            abort(context, Cause::NothingExamined, "program", detail);
        }
        context.recorder.record(Event::Queried(result));
    }
    Ok(())
}

fn to_result(
    spec: &StateSpec,
    index: usize,
    statement: &str,
    outcome: QueryOutcome,
) -> QueryResult {
    let line = Vec::from_iter(statement.split_whitespace()).join(" ");
    let query = redact_stored(&line).into_owned();
    let mut result = QueryResult { index, query, ..QueryResult::default() };
    match outcome {
        QueryOutcome::Rows(rows) => {
            rows.into_iter().for_each(|row| add_row(spec, row, &mut result))
        }
        QueryOutcome::Refused { sql_state, message } => {
            result.error = Some(without_values(&sql_state, &message));
        }
        QueryOutcome::NoTables => {
            let reason = "the service has no tables in PostgreSQL, and writes to none in MySQL";
            result.error = Some(String::from(reason));
        }
    }
    result
}

/// A document is split into its fields, because their names show which of them are credentials.
fn add_row(spec: &StateSpec, row: QueriedRow, result: &mut QueryResult) {
    let mut fields = Vec::new();
    for (column, text) in row {
        let text = text.unwrap_or_else(|| String::from("NULL"));
        let leaves = from_fields(spec, [(column, Value::String(text))]);
        result.events.extend(leaves.events);
        fields.extend(leaves.values);
    }
    result.row_count += 1;
    if result.rows.len() == MAX_SHOWN_ROWS {
        return;
    }
    let mut shown = Vec::new();
    for (path, value) in fields.iter().take(MAX_SHOWN_FIELDS) {
        shown.push(format!("{}={}", show_path(path), show_column(path, value)));
    }
    if fields.len() > MAX_SHOWN_FIELDS {
        shown.push(String::from("…"));
    }
    result.rows.push(shown.join(", "));
}

/// A database does not escape the quotes in a value, so only its start is known.
fn without_values(sql_state: &str, message: &str) -> String {
    match message.split_once(['"', '\'']) {
        Some((start, _)) if !sql_state.starts_with(SYNTAX_CLASS) => {
            format!("{}***", redact_log(start))
        }
        _ => redact_log(message).into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::id_scope::IdScope;

    fn result_of(rows: Vec<QueriedRow>) -> QueryResult {
        let mut spec = StateSpec::default();
        spec.generated.ids = Some(IdScope::numbered(1));
        to_result(&spec, 0, "SELECT *\n  FROM t", QueryOutcome::Rows(rows))
    }

    fn column(name: &str, text: &str) -> (String, Option<String>) {
        (name.to_owned(), Some(text.to_owned()))
    }

    #[test]
    fn all_rows_are_counted_and_the_first_are_shown_with_plain_ids() {
        let row = |ordinal: u32| {
            let id = format!("e-000{ordinal}-u0000001");
            vec![column("pack", &id), column("count", "1"), (String::from("note"), None)]
        };
        let result = result_of((1..=7).map(row).collect());
        assert_eq!(result.query, "SELECT * FROM t");
        assert_eq!((result.row_count, result.rows.len(), result.events.len()), (7, 5, 7));
        assert_eq!(result.rows[0], "pack=e-0001, count=1, note=NULL");
    }

    #[test]
    fn credentials_are_hidden_also_inside_a_document() {
        let row = vec![column("cvv", "737"), column("user", r#"{"cookie": "zq", "name": "Ann"}"#)];
        let shown = result_of(vec![row]).rows.concat();
        assert_eq!(shown.matches("***").count(), 2, "{shown}");
        assert!(shown.ends_with("user.name=Ann") && !shown.contains("zq"), "{shown}");
    }

    #[test]
    fn an_error_keeps_names_but_no_values() {
        let unknown = r#"column "b" does not exist"#;
        assert_eq!(without_values("42703", unknown), unknown);
        let invalid = r#"invalid input syntax for type integer: "Ann""#;
        assert_eq!(without_values("22P02", invalid), "invalid input syntax for type integer: ***");
        assert_eq!(without_values("HY000", "Incorrect DATE: 'Ann'"), "Incorrect DATE: ***");
    }

    #[test]
    fn only_a_query_that_was_not_understood_goes_to_the_next_server() {
        let refused =
            |code: &str| QueryOutcome::Refused { sql_state: code.into(), message: String::new() };
        assert!(refused("42601").may_be_misdirected());
        assert!(!refused("22012").may_be_misdirected());
        assert!(!refused("42703").followed_by(refused("42S02")).lacks_table());
        assert!(!refused("42P01").followed_by(QueryOutcome::Rows(Vec::new())).may_be_misdirected());
    }
}
