//! Keeps the colour codes of a log from hiding a secret, as they do between a name and its value.

use std::borrow::Cow;

const INTRODUCER: &str = "\u{1b}[";

/// Removes ANSI colour codes. Other escape sequences stay, and are shown as text.
pub(crate) fn without_colours(log: &str) -> String {
    let mut parts = log.split(INTRODUCER);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let after_parameters = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        match after_parameters.strip_prefix('m') {
            Some(text) => plain.push_str(text),
            None => plain.extend([INTRODUCER, part]),
        }
    }
    plain
}

/// Text that has a secret loses its colours. Other text stays as it is.
pub(super) fn redact_coloured(text: &str, redact: fn(&str) -> Cow<'_, str>) -> Cow<'_, str> {
    if text.contains(INTRODUCER)
        && let Cow::Owned(redacted) = redact(&without_colours(text))
    {
        return Cow::Owned(redacted);
    }
    // A code can be part of a secret, or be all that separates one from the text around it.
    redact(text)
}
