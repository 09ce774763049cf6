//! The tokens of SQL in any dialect, and their text without values.

/// The rest of a longer query is not shown.
pub(crate) const SHOWN_BYTES: usize = 16 * 1024;
/// A long query is shown with its end, which has its conditions.
const START_CHARS: usize = 200;
const END_CHARS: usize = 160;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lexeme {
    Space,
    Comment,
    String,
    QuotedName,
    /// A quote that is never closed, with the rest of the text.
    Unterminated,
    /// A keyword, name, variable, number or parameter.
    Word,
    Symbol,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Token<'a> {
    pub lexeme: Lexeme,
    pub bytes: &'a [u8],
}

impl Lexeme {
    pub(crate) fn is_space_or_comment(self) -> bool {
        matches!(self, Self::Space | Self::Comment)
    }
}

impl Token<'_> {
    pub(crate) fn is(&self, word: &str) -> bool {
        self.bytes.eq_ignore_ascii_case(word.as_bytes())
    }

    pub(crate) fn is_any(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }

    pub(crate) fn is_value(&self) -> bool {
        self.lexeme == Lexeme::String
            || matches!(self.bytes, [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..])
            || self.is_any(&["TRUE", "FALSE"])
    }
}

/// Splits the whole text into non-empty pieces. `first_token` gives the length and kind of each.
pub(crate) fn split(
    mut text: &[u8],
    first_token: impl Fn(&[u8]) -> Option<(usize, Lexeme)>,
) -> impl Iterator<Item = Token<'_>> {
    std::iter::from_fn(move || {
        let (length, lexeme) = first_token(text)?;
        let (bytes, rest) = text.split_at(length);
        text = rest;
        Some(Token { lexeme, bytes })
    })
}

/// The index after the next `delimiter`, or the end of the text.
pub(crate) fn end_of(text: &[u8], from: usize, delimiter: &[u8]) -> usize {
    let distance = memchr::memmem::find(&text[from..], delimiter);
    distance.map_or(text.len(), |distance| from + distance + delimiter.len())
}

/// The word at the start, which can contain `punctuation`, or else one symbol.
pub(crate) fn word_or_symbol(text: &[u8], punctuation: &[u8]) -> (usize, Lexeme) {
    let in_word =
        |byte: u8| byte.is_ascii_alphanumeric() || punctuation.contains(&byte) || byte > 127;
    match text.iter().take_while(|byte| in_word(**byte)).count() {
        0 => (1, Lexeme::Symbol),
        length => (length, Lexeme::Word),
    }
}

pub(crate) fn quoted(text: &[u8], has_escapes: bool, lexeme: Lexeme) -> (usize, Lexeme) {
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

/// Whether a part of a value may lie outside the strings, because a quote was not escaped.
pub(crate) fn has_doubtful_quotes(tokens: &[Token<'_>]) -> bool {
    let runs_into_word =
        |pair: &[Token<'_>]| (pair[0].lexeme, pair[1].lexeme) == (Lexeme::String, Lexeme::Word);
    tokens.last().is_some_and(|last| last.lexeme == Lexeme::Unterminated)
        || tokens.windows(2).any(runs_into_word)
}

/// One line, with `?` for each literal.
pub(crate) fn without_values(tokens: &[Token<'_>], ends_at_first_string: bool) -> String {
    let mut line = String::new();
    for token in tokens {
        match token.lexeme {
            Lexeme::String | Lexeme::Unterminated if ends_at_first_string => {
                line.push('…');
                break;
            }
            Lexeme::Space | Lexeme::Comment => push_once(&mut line, ' '),
            _ if token.is_value() || token.is(".") && line.ends_with('?') => {
                push_once(&mut line, '?');
            }
            _ => line.push_str(&String::from_utf8_lossy(token.bytes)),
        }
    }
    without_middle(line.trim().trim_end_matches(';'))
}

fn push_once(text: &mut String, character: char) {
    if !text.ends_with(character) {
        text.push(character);
    }
}

fn without_middle(text: &str) -> String {
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= START_CHARS + END_CHARS {
        return text.to_owned();
    }
    let start = String::from_iter(&chars[..START_CHARS]);
    let end = String::from_iter(&chars[chars.len() - END_CHARS..]);
    format!("{start} … {end}")
}
