//! The text of a query, which can be read only without its literals and comments.

use std::fmt;
use std::sync::Arc;

use super::sql::first_token;
use crate::wire::sql_tokens::{self, Lexeme, SHOWN_BYTES, Token, has_doubtful_quotes};

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SqlText(Arc<[u8]>);

impl SqlText {
    pub(crate) fn new(sql: &[u8]) -> Self {
        Self(Arc::from(&sql[..sql.len().min(SHOWN_BYTES)]))
    }

    /// One line, with `?` for each literal.
    pub(crate) fn without_values(&self) -> String {
        let tokens = Vec::from_iter(sql_tokens::split(&self.0, first_token));
        // Whether a backslash escapes a quote depends on a setting of the session.
        let may_be_escaped = |token: &Token<'_>| matches!(token.bytes, [b'\'', .., b'\\', b'\'']);
        let is_doubtful = has_doubtful_quotes(&tokens) || tokens.iter().any(may_be_escaped);
        sql_tokens::without_values(&tokens, is_doubtful)
    }
}

impl fmt::Debug for SqlText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.without_values())
    }
}

/// The statements of a text that are not empty, without their comments and semicolons.
pub(crate) fn split_statements(sql: &str) -> Vec<String> {
    let mut statements = Vec::new();
    let mut current = String::new();
    for Token { lexeme, bytes } in sql_tokens::split(sql.as_bytes(), first_token) {
        if lexeme == Lexeme::Comment {
            current.push('\n');
        } else if bytes == b";" {
            statements.push(current.trim().to_owned());
            current.clear();
        } else {
            current.push_str(&String::from_utf8_lossy(bytes));
        }
    }
    statements.push(current.trim().to_owned());
    statements.retain(|statement| !statement.is_empty());
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    const CASES: &[(&str, &str)] = &[
        ("insert into t2\n  values ('zq', 77.7, .7, $1);", "insert into t2 values (?, ?, ?, $1)"),
        (r#"UPDATE "T" SET a = 'zq''zq', b = true -- zq"#, r#"UPDATE "T" SET a = ?, b = ?"#),
        (r"/* zq /* zq */ zq */ call p(e'zq\' zq', 0x7f)", "call p(?, ?)"),
        ("DO $a$ zq $A$ zq $a$", "DO ?"),
        ("select f($$zq$$, '{\"zq\": 7}'::jsonb)", "select f(?, ?::jsonb)"),
        (r"call p('zq\' zq \' zq')", "call p(…"),
        ("call p('O'zq', 'O'zq')", "call p(…"),
    ];

    #[test]
    fn literals_and_comments_are_left_out() {
        for (sql, expected) in CASES {
            assert_eq!(SqlText::new(sql.as_bytes()).without_values(), *expected);
        }
    }

    #[test]
    fn truncated_text_never_yields_a_value() {
        for (sql, _) in CASES {
            for end in 0..sql.len() {
                let text = SqlText::new(&sql.as_bytes()[..end]).without_values();
                assert!(!text.contains(['z', '7']), "{sql} at {end}: {text}");
            }
        }
    }

    #[test]
    fn a_long_statement_keeps_its_last_clause() {
        let sql = format!("INSERT INTO t VALUES {}(1) ON CONFLICT DO NOTHING", "(1), ".repeat(900));
        let text = SqlText::new(sql.as_bytes()).without_values();
        assert!(text.len() < 400 && text.ends_with("(?) ON CONFLICT DO NOTHING"), "{text}");
    }
}
