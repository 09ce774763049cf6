//! Escapes and truncates external text (worker output, broker responses, paths), so that it is
//! safe in a terminal, in strict XML 1.0 and in Markdown. No character is dropped silently.

use std::fmt::Write;

/// The limit for a one-line value, such as a table cell or an attribute.
pub(crate) const MAX_LINE_CHARS: usize = 1_000;
/// The limit for multi-line text, such as the body of a failure.
pub(crate) const MAX_BLOCK_CHARS: usize = 16_000;
/// About the length of the truncation notice. Cutting fewer characters would save nothing.
const NOTICE_CHARS: usize = 24;

pub(crate) fn escape_line(text: &str) -> String {
    escape_line_max(text, MAX_LINE_CHARS)
}

/// Like [`escape_line`], with a lower limit for names, versions and ids.
pub(super) fn escape_short(text: &str) -> String {
    escape_line_max(text, 120)
}

/// Makes the text one line: line breaks and tabs become `\n`, `\r` and `\t`.
pub(crate) fn escape_line_max(text: &str, max_chars: usize) -> String {
    escape(text, max_chars, needs_escape)
}

/// Escapes multi-line text, and keeps its line feeds.
pub(crate) fn escape_block(text: &str, max_chars: usize) -> String {
    escape(text, max_chars, |c| c != '\n' && needs_escape(c))
}

fn escape(text: &str, max_chars: usize, is_escaped: fn(char) -> bool) -> String {
    let with_notice = max_chars.saturating_add(NOTICE_CHARS);
    let almost_fits = text.chars().nth(with_notice).is_none();
    let limit = if almost_fits { with_notice } else { max_chars };
    let mut escaped = String::with_capacity(text.len().min(limit.saturating_mul(4)));
    let mut chars = text.chars();
    for c in chars.by_ref().take(limit) {
        match c {
            _ if !is_escaped(c) => escaped.push(c),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            _ => {
                let _ = write!(escaped, "\\u{{{:x}}}", u32::from(c));
            }
        }
    }
    let omitted = chars.count();
    if omitted > 0 {
        let _ = write!(escaped, "… ({omitted} more characters)");
    }
    escaped
}

/// Whether this is a terminal control character (C0, DEL, C1), a text direction mark, an invisible
/// character, or a noncharacter in XML 1.0 or Unicode.
pub(super) fn needs_escape(c: char) -> bool {
    let is_format_mark = matches!(
        c,
        '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    );
    let code = u32::from(c);
    let is_noncharacter = code & 0xfffe == 0xfffe || (0xfdd0..=0xfdef).contains(&code);
    c.is_control() || is_format_mark || c == '\u{feff}' || is_noncharacter
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_and_invisible_characters_are_escaped() {
        assert_eq!(escape_line_max("a\u{1b}[31mb\u{0}c", 99), "a\\u{1b}[31mb\\u{0}c");
        assert_eq!(
            escape_line_max("\u{9b}2J\u{202e}x\u{fffe}\u{feff}", 99),
            "\\u{9b}2J\\u{202e}x\\u{fffe}\\u{feff}"
        );
        assert_eq!(escape_line_max("a\r\n\tb", 99), "a\\r\\n\\tb");
        assert_eq!(escape_block("a\r\n\tb", 99), "a\\r\n\\tb");
    }

    #[test]
    fn printable_text_in_any_language_is_unchanged() {
        for text in ["plain", "größer ≥ 2", "日本語", "emoji 🦀", "]]> & <tag>"] {
            assert_eq!(escape_line_max(text, 99), text);
        }
    }

    #[test]
    fn truncated_text_ends_with_the_number_of_omitted_characters() {
        let long = "ß".repeat(3 + NOTICE_CHARS);
        assert_eq!(
            escape_line_max(&long, 3),
            long,
            "the notice would be as long as the omitted text"
        );
        assert_eq!(escape_line_max(&format!("{long}ß"), 3), "ßßß… (25 more characters)");
        assert_eq!(escape_line_max(&"x".repeat(1_000_000), 10).chars().count(), 36);
    }
}
