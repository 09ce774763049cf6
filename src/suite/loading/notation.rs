//! Converts common spellings of keywords, booleans, numbers and durations to their canonical form.

use crate::checks::spec::duration::DurationSpec;

pub(crate) fn boolean(text: &str) -> Option<String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Some("true".to_owned()),
        "false" | "no" | "off" => Some("false".to_owned()),
        _ => None,
    }
}

/// An integer in groups of three digits, such as `1_000`, without its separators.
pub(super) fn without_digit_groups(text: &str) -> Option<String> {
    let (first, rest) = text.strip_prefix('-').unwrap_or(text).split_once('_')?;
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    let is_leading_group =
        (1..=3).contains(&first.len()) && is_digits(first) && !first.starts_with('0');
    let is_grouped = rest.split('_').all(|part| part.len() == 3 && is_digits(part));
    (is_leading_group && is_grouped).then(|| text.replace('_', ""))
}

/// Milliseconds per unit, for a key such as `deadline_s`, `session.timeout.ms` or
/// `keepAliveIntervalSeconds`.
pub(crate) fn unit_ms(key: &str) -> Option<u64> {
    let (name, unit) = split_last_word(key)?;
    match unit {
        "ms" | "Ms" | "Millis" => Some(1),
        "s" if !name.ends_with("_per") => Some(1000),
        "seconds" | "Seconds" => Some(1000),
        "minutes" | "Minutes" => Some(60_000),
        "hours" | "Hours" => Some(3_600_000),
        _ => None,
    }
}

/// Whether a broker's setting is a boolean, such as `unclean.leader.election.enable`.
pub(crate) fn is_switch(key: &str) -> bool {
    matches!(split_last_word(key), Some((_, "enable" | "enabled" | "Enable" | "Enabled")))
}

/// A word starts after `_` or `.`, or with a capital letter.
fn split_last_word(key: &str) -> Option<(&str, &str)> {
    let boundary = key.rfind(|c: char| c == '_' || c == '.' || c.is_ascii_uppercase())?;
    let (name, word) = key.split_at(boundary);
    Some((name, word.trim_start_matches(['_', '.'])))
}

/// A duration as a whole number of units.
pub(crate) fn duration(text: &str, unit_ms: Option<u64>) -> Option<String> {
    let unit_ms = unit_ms?;
    let ms = text.parse::<DurationSpec>().ok()?.to_millis(None)?;
    ms.is_multiple_of(unit_ms).then(|| (ms / unit_ms).to_string())
}

/// A version without its `v` prefix.
pub(crate) fn strip_version_prefix(text: &str) -> Option<&str> {
    text.strip_prefix(['v', 'V']).filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// Ignores letter case and word separators: `Key_Shared`, `key-shared` and `KeyShared` are equal.
pub(crate) fn is_same_keyword(keyword: &str, written: &str) -> bool {
    let letter = |byte: u8| (byte != b'-' && byte != b'_').then_some(byte.to_ascii_lowercase());
    // `-id` is a list item that lacks its space.
    !written.starts_with(['-', '_'])
        && keyword.bytes().filter_map(letter).eq(written.bytes().filter_map(letter))
}
