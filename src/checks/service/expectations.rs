//! Judges the `expect` queries of a run. Each must return no rows.

use super::dead_letters::{dlq_events, redriven_events};
use super::{StateSpec, is_finished, recorded_tables};
use crate::checks::Finding;
use crate::checks::finding::{Tally, format_count};
use crate::evidence::History;
use crate::evidence::event::query::QueryResult;
use crate::names::EvidenceSource;
use crate::wire::postgres::text::split_statements;

/// The name of the finding.
pub(crate) const CHECK: &str = "expect";

/// Why a text cannot be an `expect` query.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum QueryError {
    #[error("the query is empty: write a SELECT that returns the wrong rows")]
    Empty,
    #[error("the query has {0} statements: give each as a query of its own")]
    SeveralStatements(usize),
}

/// The only statement of a query, without its comments and its semicolon.
pub(crate) fn statement_of(query: &str) -> Result<String, QueryError> {
    let mut statements = split_statements(query);
    match statements.len() {
        0 => Err(QueryError::Empty),
        1 => Ok(statements.remove(0)),
        count => Err(QueryError::SeveralStatements(count)),
    }
}

/// For a text that looks like the rest of a split query. It is no error, because PostgreSQL also
/// runs a bare join, such as `a JOIN b USING (id)`.
pub(crate) fn query_warning(query: &str) -> Option<&'static str> {
    let statement = statement_of(query).ok()?;
    (!starts_like_query(&statement)).then_some(
        "an `expect` query does not start with SELECT, WITH, TABLE or VALUES; quote a query with \
         commas in a YAML `[...]` list, which otherwise splits it",
    )
}

/// `#` starts a comment in MySQL.
fn starts_like_query(statement: &str) -> bool {
    let text = statement.trim_start_matches(|c: char| c == '(' || c.is_whitespace());
    let word = text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
    let keywords = ["SELECT", "WITH", "TABLE", "VALUES"];
    text.starts_with('#') || keywords.iter().any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// The queries of a unit. One that leaves events out on purpose has none.
pub(crate) fn queries(spec: &StateSpec) -> &[String] {
    if spec.withheld.is_none() && spec.unsent.is_empty() { &spec.expect } else { &[] }
}

/// The queries that returned rows.
pub(crate) fn violations(history: &History) -> impl Iterator<Item = &QueryResult> {
    history.query_results().filter(|result| result.row_count > 0)
}

/// Such as "`SELECT …` returns 2 rows".
pub(crate) fn describe_violation(result: &QueryResult) -> String {
    let qualifier = if result.row_count > QueryResult::MAX_ROWS { "more than " } else { "" };
    let rows = format_count(result.row_count.min(QueryResult::MAX_ROWS), "row");
    format!("`{}` returns {qualifier}{rows}", result.query)
}

/// `None` if the unit has no queries, or its state is not that of a complete run.
pub(crate) fn examine(spec: &StateSpec, history: &History) -> Option<Finding> {
    let query_count = queries(spec).len();
    if query_count == 0 || !is_complete(spec, history) {
        return None;
    }
    let expected = String::from("no rows from any query");
    let mut tally = Tally::new(CHECK, expected, EvidenceSource::Database);
    for index in 0..query_count {
        let Some(result) = history.query_results().find(|result| result.index == index) else {
            tally.mark_check_undecided(format!("query {} did not run", index + 1));
            continue;
        };
        if let Some(error) = &result.error {
            tally.mark_check_undecided(format!("`{}` failed: {error}", result.query));
            continue;
        }
        tally.count_item();
        if result.row_count > 0 {
            let rows = result.rows.join("), (");
            tally.fail_check(format!("{}: ({rows})", describe_violation(result)));
            result.events.iter().for_each(|event| tally.fail_event(event));
        }
    }
    let queries_with_rows = format_count(violations(history).count() as u64, "query");
    Some(tally.finish(format!("{queries_with_rows} with rows")))
}

fn is_complete(spec: &StateSpec, history: &History) -> bool {
    is_finished(history)
        && !spec.rests_at_bad_message(history)
        // What a fault-free run dead-letters is part of the service's usual result.
        && (spec.is_serial || !awaits_redrive(spec, history))
}

/// Whether a valid event is in the DLQ, so that its rows cannot be expected.
fn awaits_redrive(spec: &StateSpec, history: &History) -> bool {
    let waiting = &dlq_events(recorded_tables(history)) - &redriven_events(history);
    let waiting = &waiting - &spec.bad_events(history);
    history.planned_events().any(|planned| !planned.poison && waiting.contains(&planned.event))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::tests::{history_from, planned_seventh_event, table};
    use super::*;
    use crate::checks::{Finding, FindingResult};
    use crate::evidence::event::Event;
    use crate::evidence::event::SettleStep;
    use crate::evidence::event::table::{Table, TableKind};

    fn spec() -> StateSpec {
        StateSpec { expect: vec![String::from("TABLE odd")], ..StateSpec::default() }
    }

    fn no_rows() -> QueryResult {
        QueryResult { query: String::from("TABLE odd"), ..QueryResult::default() }
    }

    fn two_rows() -> QueryResult {
        QueryResult {
            row_count: 2,
            rows: vec![String::from("id=e-0007, n=1"), String::from("id=NULL, n=2")],
            events: BTreeSet::from([String::from("e-0007")]),
            ..no_rows()
        }
    }

    fn finding(spec: &StateSpec, tables: &[Table], events: &[Event]) -> Option<Finding> {
        examine(spec, &history_from(tables, None, events))
    }

    #[test]
    fn rows_fail_the_check_and_are_its_evidence() {
        let failed = finding(&spec(), &[], &[Event::Queried(two_rows())]).expect("a finding");
        assert_eq!((failed.check.as_str(), failed.result), ("expect", FindingResult::Violated));
        assert_eq!(
            failed.observed,
            "1 query with rows; `TABLE odd` returns 2 rows: (id=e-0007, n=1), (id=NULL, n=2)"
        );
        assert_eq!(failed.events, two_rows().events);

        let many = QueryResult { row_count: QueryResult::MAX_ROWS + 1, ..no_rows() };
        assert_eq!(describe_violation(&many), "`TABLE odd` returns more than 1000 rows");
    }

    #[test]
    fn only_a_query_that_ran_can_pass() {
        let error = Some(String::from("division by zero"));
        for (events, expected) in [
            (vec![Event::Queried(no_rows())], FindingResult::Holds),
            (
                vec![Event::Queried(QueryResult { error, ..no_rows() })],
                FindingResult::Indeterminate,
            ),
            (Vec::new(), FindingResult::Indeterminate),
        ] {
            assert_eq!(finding(&spec(), &[], &events).map(|one| one.result), Some(expected));
        }
    }

    #[test]
    fn a_run_that_lacks_events_is_not_examined() {
        let queried = || Event::Queried(two_rows());
        for partial in [
            StateSpec::default(),
            StateSpec { withheld: Some(7), ..spec() },
            StateSpec { unsent: BTreeSet::from([7]), ..spec() },
        ] {
            assert_eq!(finding(&partial, &[], &[queried()]), None);
        }
        let step = SettleStep::Expected;
        let timeout = Event::Settle { step, done: false, detail: String::new() };
        assert_eq!(finding(&spec(), &[], &[timeout, queried()]), None);

        let dlq = [Table { kind: TableKind::Dlq, ..table("dead", "event=e-0007") }];
        let mut events = vec![planned_seventh_event(), queried()];
        assert_eq!(finding(&spec(), &dlq, &events), None);
        let with_bad_message = StateSpec { bad_message_before: Some(1), ..spec() };
        assert!(finding(&with_bad_message, &dlq, &events).is_some());
        events.push(Event::Redriven { events: [String::from("e-0007")].into() });
        assert!(finding(&spec(), &dlq, &events).is_some());
    }

    #[test]
    fn a_query_is_one_statement() {
        for (query, expected) in [
            ("SELECT ';', $$;$$; -- none; ever", Ok("SELECT ';', $$;$$")),
            ("/* a; */ TABLE t -- b", Ok("TABLE t")),
            ("SELECT 'é' -- a\nFROM t;;", Ok("SELECT 'é' \nFROM t")),
            ("a JOIN b USING (id)", Ok("a JOIN b USING (id)")),
            (" ; -- TABLE t", Err(QueryError::Empty)),
            ("TABLE a; TABLE b", Err(QueryError::SeveralStatements(2))),
        ] {
            assert_eq!(statement_of(query), expected.map(String::from), "{query}");
        }
    }

    #[test]
    fn the_rest_of_a_split_query_gets_a_warning() {
        assert!(query_warning("table_id FROM seats").is_some());
        assert_eq!(query_warning("/* a */ ( select*from a) EXCEPT TABLE b"), None);
    }
}
