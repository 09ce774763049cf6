//! The text of a query, which can be read only without its literals and comments.

use std::fmt;
use std::sync::Arc;

use super::sql::{Lexeme, lexemes};

/// The rest of a longer query is not kept.
const MAX_BYTES: usize = 16 * 1024;
/// A long query is shown with its end, which has its conditions.
const START_CHARS: usize = 200;
const END_CHARS: usize = 160;

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SqlText(Arc<[u8]>);

impl SqlText {
    pub(super) fn new(sql: &[u8]) -> Self {
        Self(Arc::from(&sql[..sql.len().min(MAX_BYTES)]))
    }

    /// One line, with `?` for each literal.
    pub(crate) fn without_values(&self) -> String {
        let lexemes: Vec<(Lexeme, &[u8])> = lexemes(&self.0).collect();
        let ends_at_first_string = has_doubtful_quotes(&lexemes);
        let mut text = String::new();
        for (lexeme, bytes) in lexemes {
            let is_space = lexeme == Lexeme::Comment || bytes[0].is_ascii_whitespace();
            if lexeme == Lexeme::String && ends_at_first_string {
                text.push('…');
                break;
            } else if is_space {
                push_once(&mut text, ' ');
            } else if lexeme == Lexeme::String || is_constant(bytes) {
                push_once(&mut text, '?');
            } else {
                text.push_str(&String::from_utf8_lossy(bytes));
            }
        }
        without_middle(text.trim().trim_end_matches(';'))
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
    for (lexeme, bytes) in lexemes(sql.as_bytes()) {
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

pub(crate) fn push_once(text: &mut String, character: char) {
    if !text.ends_with(character) {
        text.push(character);
    }
}

fn is_constant(word: &[u8]) -> bool {
    matches!(word, [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..])
        || word.eq_ignore_ascii_case(b"true")
        || word.eq_ignore_ascii_case(b"false")
}

/// Whether a part of a value may lie outside the strings: a quote was not escaped, or it was
/// escaped with a backslash, whose meaning depends on a setting of the session.
fn has_doubtful_quotes(lexemes: &[(Lexeme, &[u8])]) -> bool {
    let is_doubtful = |(_, bytes): &(Lexeme, &[u8])| match bytes {
        [b'\'', content @ .., b'\''] => content.ends_with(b"\\"),
        other => other.starts_with(b"'"),
    };
    lexemes.iter().any(is_doubtful)
        || lexemes.windows(2).any(|pair| (pair[0].0, pair[1].0) == (Lexeme::String, Lexeme::Word))
}

pub(crate) fn without_middle(text: &str) -> String {
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= START_CHARS + END_CHARS {
        return text.to_owned();
    }
    let start = String::from_iter(&chars[..START_CHARS]);
    let end = String::from_iter(&chars[chars.len() - END_CHARS..]);
    format!("{start} … {end}")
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
