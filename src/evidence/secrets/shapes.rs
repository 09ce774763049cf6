//! Recognises credentials by their shape: card numbers, and tokens with a well-known prefix.

use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::AhoCorasick;

use super::detect::is_distinctive;

/// The starts of API keys, JWTs, password hashes and webhook URLs.
const TOKEN_PREFIXES: &str = "sk_live_ sk_test_ rk_live_ rk_test_ whsec_ sk- ghp_ gho_ ghs_ ghu_ \
    github_pat_ glpat- xoxb- xoxp- AKIA ASIA AIza eyJ $2a$ $2b$ $2y$ $argon2 pbkdf2_ \
    hooks.slack.com/ discord.com/api/webhooks/";
/// `#` is a digit, and a space can also be a dash.
const CARD_LAYOUTS: [&str; 6] = [
    "##############",
    "###############",
    "################",
    "###################",
    "#### #### #### ####",
    "#### ###### #####",
];

/// The byte ranges of the credentials in a text. They can overlap.
pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    let mut ranges = tokens(text);
    ranges.extend(card_numbers(text));
    // A key has several lines, and the text may end before its last one.
    if let Some(start) = text.find("PRIVATE KEY-----") {
        ranges.push(start..text.trim_end().len());
    }
    ranges
}

fn tokens(text: &str) -> Vec<Range<usize>> {
    static PREFIXES: LazyLock<Option<AhoCorasick>> =
        LazyLock::new(|| AhoCorasick::new(TOKEN_PREFIXES.split(' ').chain(["Basic "])).ok());
    let Some(prefixes) = PREFIXES.as_ref() else { return Vec::new() };
    let is_end = |c: char| c.is_whitespace() || "\"'`<>;)]}\\".contains(c);
    let mut ranges = Vec::new();
    for prefix in prefixes.find_iter(text) {
        let rest = text[prefix.end()..].split(is_end).next().unwrap_or_default();
        let starts_word = !text[..prefix.start()].ends_with(char::is_alphanumeric);
        if starts_word && is_distinctive(rest) {
            ranges.push(prefix.start()..prefix.end() + rest.len());
        }
    }
    ranges
}

fn card_numbers(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    // Payment cards start with these digits. Times since 1970 start with 1.
    for (start, _) in text.match_indices(['2', '3', '4', '5', '6']) {
        if text[..start].ends_with(|c: char| c.is_ascii_alphanumeric() || c == '.') {
            continue;
        }
        for layout in CARD_LAYOUTS {
            let end = start + layout.len();
            let Some(number) = text.get(start..end) else { continue };
            let ends_word = !text[end..].starts_with(|c: char| c.is_ascii_alphanumeric());
            if ends_word && has_layout(number, layout) && has_luhn_checksum(number) {
                ranges.push(start..end);
            }
        }
    }
    ranges
}

fn has_layout(number: &str, layout: &str) -> bool {
    number.bytes().zip(layout.bytes()).all(|(byte, expected)| match expected {
        b'#' => byte.is_ascii_digit(),
        _ => matches!(byte, b' ' | b'-'),
    })
}

fn has_luhn_checksum(number: &str) -> bool {
    let mut sum = 0;
    for (index, digit) in number.chars().rev().filter_map(|c| c.to_digit(10)).enumerate() {
        let weighted = if index % 2 == 1 { digit * 2 } else { digit };
        sum += weighted / 10 + weighted % 10;
    }
    sum % 10 == 0
}
