//! Removes statements and their values from the log of a database. Settings are not enough: a
//! project or a session can turn statement logging on, and an error quotes the rejected value.

use std::sync::LazyLock;

use regex::Regex;

use super::{MASK, redact_log};

/// The words after which PostgreSQL quotes a name, and not a value.
const NAME_WORDS: &str = "relation table column constraint index database role user schema type \
    function extension parameter file directory socket address slot publication sequence view \
    trigger host";

struct Patterns {
    /// The text after which an entry has a statement or its values.
    before_values: Regex,
    postgres_severity: Regex,
    /// A statement can have several lines, so an entry lasts until the next time or severity.
    entry_start: Regex,
}

static PATTERNS: LazyLock<Patterns> = LazyLock::new(|| {
    let compile = |pattern: &str| Regex::new(pattern).expect("a constant pattern");
    let before_values = [
        // PostgreSQL
        r"(?:DETAIL|STATEMENT|CONTEXT|QUERY):  ",
        r"  (?:statement|plan|(?:execute|parse|bind) [^:]+): ?",
        // MySQL and MariaDB
        r"[0-9] (?:Query|Execute|Prepare)\t|Duplicate entry |^# Query_time: ",
        // A crash report of Redis
        r"argv\[[0-9]+\]: ",
        // MongoDB
        r#""msg":"Slow query","#,
    ];
    Patterns {
        before_values: compile(&before_values.join("|")),
        postgres_severity: compile("(?:LOG|INFO|NOTICE|WARNING|ERROR|FATAL|PANIC|HINT):  "),
        entry_start: compile(
            r#"^(?:[0-9]{4}-[0-9]{2}-|[0-9]+:[A-Z] |\{"t":|(?:\S.*)?[A-Z]{3}:  )"#,
        ),
    }
});

/// Redacts the lines of one log, in their order.
#[derive(Debug, Default)]
pub(crate) struct StoreLogFilter {
    is_in_values: bool,
}

impl StoreLogFilter {
    pub(crate) fn redact(&mut self, lines: &str) -> String {
        let mut redacted = String::new();
        for line in lines.split_inclusive('\n') {
            if self.is_in_values && !PATTERNS.entry_start.is_match(line) {
                continue;
            }
            let statement = PATTERNS.before_values.find(line).map(|label| label.end());
            let values_start = statement.into_iter().chain(first_quoted_value(line)).min();
            self.is_in_values = values_start.is_some();
            redacted.push_str(&redact_log(&line[..values_start.unwrap_or(line.len())]));
            if self.is_in_values {
                redacted.extend([MASK, "\n"]);
            }
        }
        redacted
    }
}

/// PostgreSQL does not escape the quotes in a value, so only its start is known.
fn first_quoted_value(line: &str) -> Option<usize> {
    PATTERNS.postgres_severity.find(line)?;
    let mut opening_quotes = line.match_indices('"').step_by(2).map(|(offset, _)| offset);
    opening_quotes.find(|&offset| {
        let previous_word = line[..offset].split_whitespace().next_back();
        !NAME_WORDS.split(' ').any(|word| Some(word) == previous_word)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_ends_where_its_values_begin() {
        let next = "2026-01-02 ERROR:  column \"a\" of relation \"b\" does not exist\n";
        for (kept, values) in [
            ("ERROR:  invalid input syntax for type integer: ", "\"zq\" zq\n\tzq\""),
            ("DETAIL:  ", "Parameters: $1 = 'zq'"),
            ("LOG:  execute <unnamed>: ", "INSERT INTO t\n\tVALUES ('zq ERROR:  zq')"),
            ("LOG:  duration: 0.2 ms  statement: ", "SELECT 'zq'"),
            ("\t   12 Query\t", "INSERT INTO t\nVALUES ('zq')"),
            ("argv[1]: ", "'zq'"),
        ] {
            let log = format!("2026-01-02 {kept}{values}\n{next}");
            let expected = format!("2026-01-02 {kept}***\n{next}");
            assert_eq!(StoreLogFilter::default().redact(&log), expected);
        }
    }
}
