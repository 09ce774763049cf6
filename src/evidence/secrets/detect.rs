//! Recognises secrets by their name or their position in a string, without knowing their values.

use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, MatchKind};

use crate::wire::primitives::is_listed;

/// Endings of secret names, in lower case and without separators.
const SUFFIXES: &str = "password passwd passphrase secret token credential credentials apikey \
    accesskey secretkey privatekey signingkey encryptionkey accountkey keypem jaasconfig \
    authparams authuserinfo authorization";
/// Every secret name contains one of these. So do harmless names, such as `TOKEN_TTL`.
const HINTS: &str = "pass pwd secret token credential key jaas auth";
/// Words before the `token` of a parser error.
const PARSER_WORDS: &str = "unexpected expected invalid unknown unrecognized illegal bad next near";
/// Switches and well-known defaults.
const ORDINARY: &str = "true false yes no on off none null undefined enabled disabled required \
    default postgres kafka pulsar ackproof password secret test admin root guest";

/// A quick test that is true for every string with a secret name or position. `is_harmless` can
/// excuse the hint at a byte offset.
pub(super) fn has_hint(text: &str, is_harmless: impl Fn(usize) -> bool) -> bool {
    // One vectorised pass, because every record of a history comes through here.
    static SEARCH: LazyLock<Option<AhoCorasick>> = LazyLock::new(|| {
        let hints = HINTS.split(' ').chain(["://", "bearer "]);
        AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(hints).ok()
    });
    let lower = text.to_ascii_lowercase();
    SEARCH.as_ref().is_none_or(|hints| hints.find_iter(&lower).any(|hit| !is_harmless(hit.start())))
}

pub(crate) fn is_secret_name(name: &str) -> bool {
    let mut name = name.to_ascii_lowercase();
    if name.ends_with("_pass") || name.ends_with("_pwd") {
        return true;
    }
    name.retain(|c| c.is_ascii_alphanumeric());
    SUFFIXES.split(' ').any(|suffix| name.ends_with(suffix))
}

/// Whether the whole value of a setting is secret. For a name like `STRIPE_KEY` or
/// `PARTITION_KEY`, the value decides.
pub(super) fn is_secret_setting(name: &str, value: &str) -> bool {
    let is_hinted = name
        .split(['_', '-', '.'])
        .any(|word| word.eq_ignore_ascii_case("password") || is_listed(HINTS, word));
    let is_location = value.starts_with('/') || value.contains("://");
    let is_cookie = name.eq_ignore_ascii_case("cookie") && value.contains('=');
    is_secret_name(name) || is_cookie || (is_hinted && !is_location && is_distinctive(value))
}

/// The names of a database and its user, from a setting such as `MYSQL_DATABASE` or from a URL.
pub(super) fn login_names<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    let url = value.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
    if let Some((login, address)) = url {
        let user = login.split_once(':').map(|(user, _)| user);
        let database = address.split('?').next().and_then(|path| path.split('/').nth(1));
        return user.into_iter().chain(database).collect();
    }
    let mut name = name.to_ascii_lowercase();
    name.retain(|c| c.is_ascii_alphanumeric());
    let noun = name.trim_end_matches("name");
    let is_name = ["db", "database", "user"].iter().any(|suffix| noun.ends_with(suffix))
        && !has_hint(&name, |_| false)
        && value.chars().all(is_name_char);
    Vec::from_iter(is_name.then_some(value))
}

/// Whether a value is harmless even under a secret name.
pub(super) fn is_ordinary(value: &str) -> bool {
    let is_number = value.len() < 4 && value.bytes().all(|byte| byte.is_ascii_digit());
    let is_file = (value.starts_with('/') || value.starts_with("./")) && value.contains('.');
    let is_variable = value.strip_prefix('$').is_some_and(|name| {
        name.starts_with(['{', '('])
            || name.chars().all(|c| matches!(c, 'A'..='Z' | '0'..='9' | '_'))
    });
    is_number || is_file || is_variable || is_listed(ORDINARY, value)
}

/// Whether a value is unlikely to occur by chance: it is more than plain words and numbers.
pub(super) fn is_distinctive(value: &str) -> bool {
    let is_plain = |part: &str| {
        let is_word = part.starts_with(|c: char| c.is_ascii_alphabetic())
            && part.bytes().skip(1).all(|byte| byte.is_ascii_lowercase());
        let is_uniform = part.bytes().all(|byte| byte.is_ascii_digit())
            || part.bytes().all(|byte| byte.is_ascii_uppercase());
        part.len() <= 3 || (part.len() < 16 && (is_word || is_uniform))
    };
    value.len() >= 8 && !value.split(['-', '_', '.', '/', ':', ' ']).all(is_plain)
}

/// The option's name, if `word` is an option that can take the next word as its value.
pub(super) fn option_name(word: &str) -> Option<&str> {
    let name = word.strip_prefix('-')?.trim_start_matches('-');
    (name.chars().all(is_name_char) && !name.starts_with("no-")).then_some(name)
}

pub(super) fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.')
}

/// Splits off the name at the end of a string.
fn split_last_name(text: &str) -> (&str, &str) {
    text.split_at(text.trim_end_matches(is_name_char).len())
}

/// The byte ranges of the secrets in a string, in order, each with the name that identifies it.
pub(super) fn find(text: &str) -> Vec<(&str, Range<usize>)> {
    let mut secrets: Vec<(&str, Range<usize>)> = Vec::new();
    if !has_hint(text, |_| false) {
        return secrets;
    }
    for (offset, separator) in text.match_indices(['=', ':', ' ']) {
        if secrets.last().is_some_and(|(_, last)| offset < last.end) {
            continue;
        }
        secrets.extend(match separator {
            " " => secret_after_word(text, offset),
            _ if text[offset..].starts_with("://") => password_in_url(text, offset + 3),
            _ => secret_in_assignment(text, offset),
        });
    }
    secrets
}

/// `scheme://user:HERE@host`, or `scheme://HERE@host` as in a Sentry DSN. `start` is the offset
/// after `://`.
fn password_in_url(text: &str, start: usize) -> Option<(&str, Range<usize>)> {
    let is_end = |c: char| c.is_whitespace() || matches!(c, '/' | '"' | '<' | '>');
    let (login, _) = text[start..].split(is_end).next()?.rsplit_once('@')?;
    let colon = login.match_indices(':').find(|(i, _)| !login[..*i].ends_with("{env"));
    let Some((colon, _)) = colon else {
        let is_key = is_distinctive(login) && login.bytes().all(|b| b.is_ascii_alphanumeric());
        return is_key.then_some(("key", start..start + login.len()));
    };
    (colon + 1 < login.len()).then_some(("password", start + colon + 1..start + login.len()))
}

/// `--password HERE` and `Bearer HERE`, given the offset of the space.
fn secret_after_word(text: &str, space: usize) -> Option<(&str, Range<usize>)> {
    let (_, word) = split_last_name(&text[..space]);
    let name = if word.eq_ignore_ascii_case("bearer") { "token" } else { option_name(word)? };
    if !is_secret_name(name) || text[space + 1..].starts_with(['-', '=']) {
        return None;
    }
    Some((name, value_range(text, space + 1)?))
}

/// `password=HERE` and `"token": "HERE"`, given the offset of the `=` or `:`.
fn secret_in_assignment(text: &str, separator: usize) -> Option<(&str, Range<usize>)> {
    let (left, right) = text.split_at(separator);
    let (before, name) = split_last_name(left.trim_end_matches([' ', '\t', '"', '\'', '\\']));
    if !is_secret_name(name) || right.starts_with("::") {
        return None;
    }
    let mut value = value_range(text, separator + 1)?;
    if is_listed("bearer basic", &text[value.clone()]) {
        value = value_range(text, value.end)?;
    }
    let is_parser_error = name.eq_ignore_ascii_case("token")
        && right.starts_with(':')
        && is_listed(PARSER_WORDS, split_last_name(before.trim_end()).1)
        && !is_distinctive(&text[value.clone()]);
    (!is_parser_error).then_some((name, value))
}

/// The value that starts at or after `from`, without its quotes.
fn value_range(text: &str, from: usize) -> Option<Range<usize>> {
    let rest = text[from..].trim_start_matches([' ', '\t']);
    let quote = ["\"", "'", "\\\""].into_iter().find(|quote| rest.starts_with(*quote));
    let rest = &rest[quote.map_or(0, str::len)..];
    let value = quote.and_then(|quote| quoted(rest, quote)).unwrap_or_else(|| unquoted(rest));
    let start = text.len() - rest.len();
    value.contains(|c: char| !"{[(=".contains(c)).then_some(start..start + value.len())
}

/// The text before the first unescaped `quote`, if that is on the same line.
fn quoted<'a>(rest: &'a str, quote: &str) -> Option<&'a str> {
    let mut values = rest.match_indices(quote).map(|(end, _)| &rest[..end]);
    values.find(|value| !value.ends_with('\\')).filter(|value| !value.contains('\n'))
}

/// The unquoted value at the start. `&`, `;` and `,` belong to it unless another `name=` follows.
fn unquoted(rest: &str) -> &str {
    let is_end = |c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`' | '<' | '>');
    let word = rest.split(is_end).next().unwrap_or_default();
    let mut separators = word.match_indices(['&', ';', ',']).map(|(i, _)| i);
    let end = separators.find(|&i| word[i + 1..].trim_start_matches(is_name_char).starts_with('='));
    let value = &word[..end.unwrap_or(word.len())];
    value.trim_end_matches(|c: char| ",;)]\\".contains(c) || (c == '}' && !value.contains('{')))
}
