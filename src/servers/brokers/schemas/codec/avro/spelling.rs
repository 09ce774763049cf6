//! Decides whether the strings given for Avro decimals are digits or bytes. With a scale of 2,
//! `"12"` is 12.00 to a person, but 125.94 in Avro's JSON encoding.

use super::super::json::is_number;
use super::super::mismatch::Mismatch;
use super::decimal::{DecimalType, written_scale};

const QUESTION: &str = "may be a decimal's digits, or its bytes in Avro's JSON encoding: pass \
    `--avro-decimals digits` or `--avro-decimals bytes`, or write a number without quotes";

/// The values of `--avro-decimals`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum DecimalEncoding {
    Digits,
    Bytes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// Writes a template, and means digits by an ordinary number.
    Person,
    /// Perhaps a tool.
    Unknown,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    /// Valid as bytes, but perhaps a number such as `09` or `12,50`.
    None,
    /// Valid as bytes, and an ordinary number.
    Number,
    Digits,
    Bytes,
}

/// What one string shows about the encoding.
#[derive(Debug)]
pub(crate) struct DecimalString {
    evidence: Evidence,
    /// Names its field.
    pub(super) question: Mismatch,
}

impl DecimalString {
    /// Fails if it is valid in neither encoding.
    pub(super) fn examine(text: &str, decimal: &DecimalType) -> Result<Self, Mismatch> {
        let evidence = if decimal.parse_bytes(text).is_none() {
            decimal.parse_digits(text)?;
            Evidence::Digits
        } else if is_number(text) && text.trim() == text {
            // Tools print all digits of the scale. Of the amounts with four bytes, about one in
            // four million looks like that.
            let scale = written_scale(text);
            let has_full_scale = scale > 1 && decimal.scale == Some(scale);
            if has_full_scale { Evidence::Digits } else { Evidence::Number }
        } else if may_be_typed(text) {
            Evidence::None
        } else {
            Evidence::Bytes
        };
        Ok(Self { evidence, question: Mismatch::new(QUESTION) })
    }
}

/// Whether it could be an amount with a currency or separators, a word such as `N/A`, or Base64.
fn may_be_typed(text: &str) -> bool {
    let has_control = text.contains(|c: char| c.is_control() && !c.is_ascii_whitespace());
    let is_word = match text.as_bytes() {
        [first, second] => first == second || text.bytes().all(|byte| byte.is_ascii_alphabetic()),
        _ => text.is_ascii(),
    };
    !has_control && (is_word || text.contains(|c: char| c.is_ascii_digit()))
}

impl DecimalEncoding {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Digits => "digits",
            Self::Bytes => "bytes",
        }
    }

    /// The one encoding of all these strings. Fails if they show both, or neither.
    pub(crate) fn detect<'a>(
        strings: impl IntoIterator<Item = &'a DecimalString> + Clone,
        author: Author,
    ) -> Result<Self, Mismatch> {
        let has = |evidence| strings.clone().into_iter().any(|string| string.evidence == evidence);
        let Some(weakest) = strings.clone().into_iter().min_by_key(|string| string.evidence) else {
            return Ok(Self::Digits);
        };
        let is_typed = author == Author::Person && weakest.evidence == Evidence::Number;
        match (has(Evidence::Digits), has(Evidence::Bytes)) {
            (true, false) => Ok(Self::Digits),
            (false, true) => Ok(Self::Bytes),
            (false, false) if is_typed => Ok(Self::Digits),
            _ => Err(weakest.question.clone()),
        }
    }
}
