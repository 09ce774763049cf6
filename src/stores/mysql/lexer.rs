//! Splits MySQL's SQL into tokens, and shows it without its values.

use crate::wire::postgres::text::{push_once, without_middle};

/// The rest of a longer query is not shown.
const SHOWN_BYTES: usize = 16 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lexeme {
    /// Whitespace or a comment.
    Space,
    /// In single or double quotes. Under `ANSI_QUOTES`, the latter is a name.
    String,
    QuotedName,
    /// A quote that is never closed, with the rest of the text.
    Unterminated,
    /// A keyword, name, variable or number.
    Word,
    Symbol,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Token<'a> {
    pub lexeme: Lexeme,
    pub bytes: &'a [u8],
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Sql<'a> {
    pub text: &'a [u8],
    /// False under `NO_BACKSLASH_ESCAPES`.
    pub has_escapes: bool,
}

impl Token<'_> {
    pub fn is(&self, word: &str) -> bool {
        self.bytes.eq_ignore_ascii_case(word.as_bytes())
    }

    pub fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }

    pub fn is_value(&self) -> bool {
        self.lexeme == Lexeme::String
            || self.bytes.first().is_some_and(u8::is_ascii_digit)
            || self.is_any(&["TRUE", "FALSE"])
    }
}

impl<'a> Sql<'a> {
    /// Splits the whole text into non-empty pieces.
    pub fn tokens(self) -> impl Iterator<Item = Token<'a>> {
        let in_word =
            |byte: &&u8| byte.is_ascii_alphanumeric() || b"_$@".contains(byte) || **byte > 127;
        let mut text = self.text;
        std::iter::from_fn(move || {
            let first = text.first()?;
            let (length, lexeme) = match text {
                [b'#', ..] | [b'-', b'-', 0..=b' ', ..] => (end_of(text, 1, b"\n"), Lexeme::Space),
                [b'/', b'*', ..] => (end_of(text, 2, b"*/"), Lexeme::Space),
                [b'\'' | b'"', ..] => quoted(text, self.has_escapes, Lexeme::String),
                [b'`', ..] => quoted(text, false, Lexeme::QuotedName),
                [0..=b' ', ..] => (1, Lexeme::Space),
                _ if in_word(&first) => (text.iter().take_while(in_word).count(), Lexeme::Word),
                _ => (1, Lexeme::Symbol),
            };
            let (bytes, rest) = text.split_at(length);
            text = rest;
            Some(Token { lexeme, bytes })
        })
    }

    /// The values among these tokens, with their escapes resolved and a space before each.
    pub fn values(self, tokens: &[Token<'_>]) -> Vec<u8> {
        let mut values = Vec::new();
        for token in tokens.iter().filter(|token| token.is_value()) {
            values.push(b' ');
            let mut rest = token.bytes;
            while let Some(first) = rest.first() {
                let (byte, length) = match rest {
                    [b'\\', escaped, ..] if self.has_escapes => (unescape(*escaped), 2),
                    [b'\'', b'\'', ..] => (b'\'', 2),
                    _ => (*first, 1),
                };
                values.push(byte);
                rest = &rest[length..];
            }
        }
        values
    }

    /// One line, with `?` for each literal.
    pub fn without_values(self) -> String {
        let start = Self { text: &self.text[..self.text.len().min(SHOWN_BYTES)], ..self };
        let tokens = Vec::from_iter(start.tokens());
        let ends_at_first_string = has_doubtful_quotes(&tokens);
        let mut line = String::new();
        for token in tokens {
            match token.lexeme {
                Lexeme::String | Lexeme::Unterminated if ends_at_first_string => {
                    line.push('…');
                    break;
                }
                Lexeme::Space => push_once(&mut line, ' '),
                _ if token.is_value() || token.is(".") && line.ends_with('?') => {
                    push_once(&mut line, '?');
                }
                _ => line.push_str(&String::from_utf8_lossy(token.bytes)),
            }
        }
        without_middle(line.trim().trim_end_matches(';'))
    }
}

/// Whether a part of a value may lie outside the strings, because a quote was not escaped.
fn has_doubtful_quotes(tokens: &[Token<'_>]) -> bool {
    let runs_into_word =
        |pair: &[Token<'_>]| (pair[0].lexeme, pair[1].lexeme) == (Lexeme::String, Lexeme::Word);
    tokens.last().is_some_and(|last| last.lexeme == Lexeme::Unterminated)
        || tokens.windows(2).any(runs_into_word)
}

fn unescape(escaped: u8) -> u8 {
    match escaped {
        b'0' => 0,
        b'b' => 0x08,
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'Z' => 0x1a,
        other => other,
    }
}

/// The index after the next `delimiter`, or the end of the text.
fn end_of(text: &[u8], from: usize, delimiter: &[u8]) -> usize {
    let distance = memchr::memmem::find(&text[from..], delimiter);
    distance.map_or(text.len(), |distance| from + distance + delimiter.len())
}

fn quoted(text: &[u8], has_escapes: bool, lexeme: Lexeme) -> (usize, Lexeme) {
    let quote = text[0];
    let mut length = 1;
    loop {
        length += match text[length..] {
            [] => return (length, Lexeme::Unterminated),
            [b'\\', _, ..] if has_escapes => 2,
            [first, second, ..] if first == quote && second == quote => 2,
            [first, ..] if first == quote => return (length + 1, lexeme),
            _ => 1,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CASES: &[(&str, &str)] = &[
        ("insert into t2\n values ('zq', 77.7, 0x7f, ?);", "insert into t2 values (?, ?, ?, ?)"),
        (r#"UPDATE `T` SET a = "zq""zq", b = true # zq"#, "UPDATE `T` SET a = ?, b = ?"),
        (r"/* zq */ call p('zq\' zq', x'7f') -- zq", "call p(?, x?)"),
        ("call p('O'zq', 'O'zq')", "call p(…"),
    ];

    #[test]
    fn no_part_of_a_literal_or_comment_is_shown() {
        let show = |text: &str| Sql { text: text.as_bytes(), has_escapes: true }.without_values();
        for (sql, expected) in CASES {
            assert_eq!(show(sql), *expected);
            for end in 0..sql.len() {
                assert!(!show(&sql[..end]).contains(['z', '7']), "{sql} at {end}");
            }
        }
    }

    #[test]
    fn a_backslash_is_ordinary_if_the_session_says_so() {
        let sql = Sql { text: br"call p('zq\', 'zq')", has_escapes: false };
        assert_eq!(sql.without_values(), "call p(?, ?)");
    }
}
