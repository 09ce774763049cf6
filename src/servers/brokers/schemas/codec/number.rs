//! Decimal numbers with all of their digits, and their conversion to types that hold fewer.

use std::fmt::{self, LowerExp};
use std::str::FromStr;

/// Bounds the text that an exponent or a scale can expand to.
pub(super) const MAX_DIGITS: usize = 2000;

/// `digits` times ten to the power of `exponent`. Equal numbers have equal fields.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Decimal {
    is_negative: bool,
    /// Without zeros at either end, so empty for zero.
    digits: String,
    exponent: i64,
}

impl Decimal {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let exponent = i64::from(exponent.parse::<i32>().ok()?);
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let written = format!("{whole}{fraction}");
        if written.is_empty() || !written.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let digits = written.trim_matches('0').to_owned();
        if digits.is_empty() {
            return Some(Self::default());
        }
        let trailing_zeros = written.len() - written.trim_end_matches('0').len();
        let exponent = exponent + trailing_zeros as i64 - fraction.len() as i64;
        Some(Self { is_negative: text.starts_with('-'), digits, exponent })
    }

    /// How many digits it needs after the point.
    pub(super) fn scale(&self) -> usize {
        usize::try_from(-self.exponent).unwrap_or(0)
    }

    /// The number times ten to the power of `scale`. `None` if that has a fraction or is too large.
    pub(super) fn unscaled<T: FromStr>(&self, scale: usize) -> Option<T> {
        let zeros = usize::try_from(self.exponent.checked_add(i64::try_from(scale).ok()?)?).ok()?;
        if self.digits.len().saturating_add(zeros) > MAX_DIGITS {
            return None;
        }
        format!("{}0{}{}", self.sign(), self.digits, "0".repeat(zeros)).parse().ok()
    }

    pub(super) fn is_written_as(&self, text: &str) -> bool {
        Self::parse(text).as_ref() == Some(self)
    }

    fn sign(&self) -> &'static str {
        if self.is_negative { "-" } else { "" }
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { digits, exponent, .. } = self;
        let sign = self.sign();
        if exponent.unsigned_abs() > MAX_DIGITS as u64 {
            return write!(formatter, "{sign}{digits}e{exponent}");
        }
        let zeros = "0".repeat(usize::try_from(*exponent).unwrap_or(0));
        formatter.write_str(&with_point(&format!("{sign}{digits}{zeros}"), self.scale()))
    }
}

/// Puts a point before the last `scale` digits of an integer.
pub(super) fn with_point(integer: &str, scale: usize) -> String {
    let (sign, digits) = integer.split_at(usize::from(integer.starts_with('-')));
    let zeros = "0".repeat((scale + 1).saturating_sub(digits.len()));
    let mut text = format!("{sign}{zeros}{digits}");
    if scale > 0 {
        text.insert(text.len() - scale, '.');
    }
    text
}

pub(super) fn is_non_finite(text: &str) -> bool {
    matches!(text, "NaN" | "Infinity" | "-Infinity")
}

/// The nearest `f32` or `f64`, if printing it gives back every digit that was written. That accepts
/// 0.1, but not 16777217 as an `f32`.
pub(super) fn exact_float<T: FromStr + LowerExp + Into<f64> + Copy>(text: &str) -> Option<T> {
    let float: T = text.parse().ok()?;
    if is_non_finite(text) {
        return Some(float);
    }
    let written = Decimal::parse(text)?;
    let precision = written.digits.len().saturating_sub(1).min(MAX_DIGITS);
    // Languages without `f32` print its value as an `f64`.
    let widened: f64 = float.into();
    let printed = [format!("{float:e}"), format!("{widened:e}"), format!("{float:.precision$e}")];
    printed.iter().any(|text| written.is_written_as(text)).then_some(float)
}
