//! Splits SQL text into single statements, as psql does.

use std::sync::LazyLock;

use regex::Regex;

use super::restore;
use crate::wire::postgres::sql::first_token;
use crate::wire::sql_tokens::Lexeme;

pub(super) fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern")
}

static COPY: LazyLock<Regex> = LazyLock::new(|| regex(r"(?is)^COPY\s.*\sFROM\s+STDIN\b"));
static COPY_END: LazyLock<Regex> = LazyLock::new(|| regex(r"(?m)^\\\.\r?$"));
/// The comments that end a statement in Drizzle, Migratus, Bun, goose and sql-migrate.
static SEPARATOR: LazyLock<Regex> = LazyLock::new(|| {
    regex(r"(?i)^--(?:> statement-breakpoint|;;|bun:split|\s*\+(?:goose|migrate) StatementEnd)")
});

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SqlScript {
    pub(crate) file: String,
    pub(crate) statements: Vec<Statement>,
    /// Whether an SQL error only gets a warning. A file that no tool runs may be out of date.
    pub(crate) is_optional: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Statement {
    pub(crate) line: usize,
    pub(crate) sql: String,
    /// The rows of a `COPY … FROM stdin`.
    pub(crate) data: Option<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("{file}:{line}: the psql command \\{name} is not supported")]
pub(crate) struct UnsupportedCommand {
    file: String,
    line: usize,
    name: String,
}

impl SqlScript {
    pub(crate) fn parse(file: &str, text: &str) -> Result<Self, UnsupportedCommand> {
        let statements = restore::adapt(split(file, text, 1)?, restore::is_dump(text));
        Ok(Self { file: file.to_owned(), statements, is_optional: false })
    }
}

/// Splits the part of a file that starts at `first_line`.
pub(super) fn split(
    file: &str,
    text: &str,
    first_line: usize,
) -> Result<Vec<Statement>, UnsupportedCommand> {
    let mut statements = Vec::new();
    let mut rest = text;
    let mut line = first_line;
    while let Some((token, lexeme)) = next_token(rest) {
        let mut length = token.len();
        if let Some(command) = token.strip_prefix('\\') {
            let harmless = ["restrict", "unrestrict", "c", "connect", "echo", "set", "encoding"];
            let name = command.split_whitespace().next().unwrap_or_default();
            if !harmless.contains(&name) {
                return Err(UnsupportedCommand { file: file.into(), line, name: name.into() });
            }
        } else if !lexeme.is_space_or_comment() && token != ";" {
            length = statement_length(rest);
            let sql = rest[..length].to_owned();
            let mut data = None;
            if COPY.is_match(&sql) {
                let rows = rest[length..].split_once('\n').map_or("", |(_, rows)| rows);
                let end = COPY_END.find(rows).map_or(rows.len()..rows.len(), |end| end.range());
                data = Some(rows[..end.start].to_owned());
                length = rest.len() - rows.len() + end.end;
            }
            statements.push(Statement { line, sql, data });
        }
        line += rest[..length].matches('\n').count();
        rest = &rest[length..];
    }
    Ok(statements)
}

/// The statement without its comments, string literals and quoted function bodies.
pub(super) fn without_literals(sql: &str) -> String {
    tokens(sql).map(|(token, lexeme)| if is_code(lexeme) { token } else { " " }).collect()
}

/// Whether this byte of a statement is outside its comments, literals and quoted function bodies.
pub(super) fn is_code_at(sql: &str, offset: usize) -> bool {
    let mut end = 0;
    for (token, lexeme) in tokens(sql) {
        end += token.len();
        if offset < end {
            return is_code(lexeme);
        }
    }
    false
}

fn is_code(lexeme: Lexeme) -> bool {
    !lexeme.is_space_or_comment() && lexeme != Lexeme::String
}

/// The length of the next statement. Rules and `BEGIN ATOMIC` bodies contain semicolons.
fn statement_length(text: &str) -> usize {
    let mut offset = 0;
    let mut end = 0;
    let mut depth = 0_u32;
    let mut previous_token = String::new();
    for (token, lexeme) in tokens(text) {
        offset += token.len();
        if token.starts_with("--") && SEPARATOR.is_match(token) {
            break;
        }
        if lexeme.is_space_or_comment() {
            continue;
        }
        end = offset;
        let token = token.to_ascii_lowercase();
        match token.as_str() {
            ";" if depth == 0 => break,
            "(" | "case" => depth += 1,
            "atomic" if previous_token == "begin" => depth += 1,
            ")" | "end" => depth = depth.saturating_sub(1),
            _ => {}
        }
        previous_token = token;
    }
    end
}

pub(super) fn tokens(mut text: &str) -> impl Iterator<Item = (&str, Lexeme)> {
    std::iter::from_fn(move || {
        let (token, lexeme) = next_token(text)?;
        text = &text[token.len()..];
        Some((token, lexeme))
    })
}

/// Unlike a query, a script can have psql commands and Unicode spaces.
fn next_token(text: &str) -> Option<(&str, Lexeme)> {
    let space_length = text.len() - text.trim_start().len();
    let (length, lexeme) = match first_token(text.as_bytes())? {
        _ if space_length > 0 => (space_length, Lexeme::Space),
        _ if text.starts_with('\\') => (text.find('\n').unwrap_or(text.len()), Lexeme::Symbol),
        // Otherwise the server's error would quote the rest of the file.
        (_, Lexeme::Unterminated) => (1, Lexeme::String),
        token => token,
    };
    Some((&text[..length], lexeme))
}

#[cfg(test)]
mod tests {
    use proptest::test_runner::TestRunner;

    use super::*;

    #[test]
    fn a_dump_is_split_into_the_statements_to_run() {
        let kept = [
            r#"SELECT ';', E'\';', ";", $f$ $$; $f$ /* /* ; */ ; */;"#,
            "CREATE FUNCTION f() BEGIN ATOMIC SELECT CASE WHEN x THEN 1 END; END;",
            "ALTER TABLE t RENAME COLUMN owner TO holder;",
            "COPY t FROM stdin;",
        ];
        let text = format!(
            "\\restrict x\nALTER TABLE t OWNER TO app; -- it's\n{}\n1\t';\n\\.\nSELECT 2\n\
             -- the end",
            kept.join("\n")
        );
        let statements = SqlScript::parse("f", &text).expect("valid").statements;
        let actual: Vec<_> =
            statements.iter().map(|statement| (statement.line, statement.sql.trim())).collect();
        assert_eq!(actual, (3..).zip(kept).chain([(9, "SELECT 2")]).collect::<Vec<_>>());
        assert_eq!(statements[3].data.as_deref(), Some("1\t';\n"));
        assert!(SqlScript::parse("f", "\n\\i other.sql").is_err_and(|e| e.line == 2));
    }

    #[test]
    fn only_a_tag_starts_a_dollar_quote() {
        assert_eq!(without_literals("f($1,$2,${a},${b},a$b$)"), "f($1,$2,${a},${b},a$b$)");
        assert_eq!(without_literals("f($$;$$,$é_1$ $$ $é_1$)"), "f( , )");
    }

    #[test]
    fn a_stray_quote_or_space_does_not_join_statements() {
        let statements = split("f", "SELECT it's;\u{a0}SELECT 2", 1).expect("valid");
        assert_eq!(statements[1].sql, "SELECT 2");
    }

    #[test]
    fn a_separator_comment_ends_a_statement() {
        let text = "SELECT 1--> statement-breakpoint\nSELECT 2\n--;;\nSELECT -- two\n3;;";
        let statements = split("f", text, 1).expect("valid");
        let actual: Vec<_> = statements.iter().map(|statement| statement.sql.as_str()).collect();
        assert_eq!(actual, ["SELECT 1", "SELECT 2", "SELECT -- two\n3;"]);
    }

    #[test]
    fn statements_are_non_empty_substrings_of_any_input() {
        let pieces = r#"(COPY t FROM stdin;|\\\.|[;'"$()/*\nEé -]){0,40}"#;
        let result = TestRunner::deterministic().run(&pieces, |text| {
            let Ok(script) = SqlScript::parse("f", &text) else { return Ok(()) };
            for statement in script.statements {
                assert!(!statement.sql.is_empty() && text.contains(&statement.sql));
            }
            Ok(())
        });
        result.expect("no counterexample");
    }
}
