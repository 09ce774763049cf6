//! Splits MySQL's SQL into tokens, and shows it without its values.

use crate::wire::sql_tokens::{self, Lexeme, SHOWN_BYTES, Token, end_of, quoted, word_or_symbol};

#[derive(Debug, Clone, Copy)]
pub(super) struct Sql<'a> {
    pub text: &'a [u8],
    /// False under `NO_BACKSLASH_ESCAPES`.
    pub has_escapes: bool,
}

impl<'a> Sql<'a> {
    /// Splits the whole text into non-empty pieces.
    pub(crate) fn tokens(self) -> impl Iterator<Item = Token<'a>> {
        sql_tokens::split(self.text, move |text| {
            Some(match text {
                [] => return None,
                [b'#', ..] | [b'-', b'-', 0..=b' ', ..] => {
                    (end_of(text, 1, b"\n"), Lexeme::Comment)
                }
                [b'/', b'*', ..] => (end_of(text, 2, b"*/"), Lexeme::Comment),
                // Under `ANSI_QUOTES`, the latter starts a name.
                [b'\'' | b'"', ..] => quoted(text, self.has_escapes, Lexeme::String),
                [b'`', ..] => quoted(text, false, Lexeme::QuotedName),
                [0..=b' ', ..] => (1, Lexeme::Space),
                _ => word_or_symbol(text, b"_$@"),
            })
        })
    }

    /// The values among these tokens, with their escapes resolved and a space before each.
    pub(crate) fn values(self, tokens: &[Token<'_>]) -> Vec<u8> {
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
    pub(crate) fn without_values(self) -> String {
        let start = Self { text: &self.text[..self.text.len().min(SHOWN_BYTES)], ..self };
        let tokens = Vec::from_iter(start.tokens());
        sql_tokens::without_values(&tokens, sql_tokens::has_doubtful_quotes(&tokens))
    }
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
