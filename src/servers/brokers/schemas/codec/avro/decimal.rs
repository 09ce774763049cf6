//! Converts the content of Avro's `decimal` and `big-decimal` from and to digits.

use apache_avro::Schema;
use apache_avro::schema::InnerDecimalSchema;
use num_bigint::{BigInt, Sign};

use super::super::mismatch::Mismatch;
use super::super::number::{Decimal, MAX_DIGITS, with_point};
use super::binary::{parse_latin1, read_bytes, read_long, write_bytes, write_long};

/// With its framing, a message must fit Kafka's default limit of 1 MB.
const MAX_FIXED_BYTES: usize = 900_000;

pub(super) struct DecimalType {
    precision: usize,
    /// `None` for `big-decimal`, in which each value has its own.
    pub scale: Option<usize>,
    pub fixed_size: Option<usize>,
}

impl DecimalType {
    pub(super) fn of(schema: &Schema) -> Option<Self> {
        let Schema::Decimal(decimal) = schema else {
            let big = Self { precision: MAX_DIGITS, scale: None, fixed_size: None };
            return matches!(schema, Schema::BigDecimal).then_some(big);
        };
        let fixed_size = match &decimal.inner {
            InnerDecimalSchema::Fixed(fixed) => Some(fixed.size),
            InnerDecimalSchema::Bytes => None,
        };
        Some(Self { precision: decimal.precision.get(), scale: Some(decimal.scale), fixed_size })
    }

    pub(super) fn mismatch(&self, reason: &str) -> Mismatch {
        let precision = self.precision;
        Mismatch::new(match self.scale {
            Some(scale) => {
                format!("must be a decimal with precision {precision} and scale {scale}: {reason}")
            }
            None => format!("must be a big-decimal: {reason}"),
        })
    }

    pub(super) fn parse_digits(&self, text: &str) -> Result<Vec<u8>, Mismatch> {
        let number = Decimal::parse(text).ok_or_else(|| self.mismatch("it is not a number"))?;
        let scale = self.scale.unwrap_or_else(|| number.scale().max(written_scale(text)));
        if number.scale() > scale {
            return Err(self.mismatch("it has too many digits after the point"));
        }
        let unscaled = number.unscaled::<BigInt>(scale).filter(|_| scale <= MAX_DIGITS);
        let unscaled = unscaled.ok_or_else(|| {
            self.mismatch(&format!("it exceeds the limit of {MAX_DIGITS} digits"))
        })?;
        if unscaled.magnitude().to_string().len() > self.precision {
            return Err(self.mismatch("it has too many digits before the point"));
        }
        let shortest = unscaled.to_signed_bytes_be();
        let mut content = Vec::new();
        if self.scale.is_none() {
            write_bytes(&shortest, &mut content);
            write_long(scale as i64, &mut content);
            return Ok(content);
        }
        let size = self.fixed_size.unwrap_or(shortest.len());
        if size > MAX_FIXED_BYTES {
            return Err(Mismatch::new(format!(
                "is a `fixed` of {size} bytes, but the limit is {MAX_FIXED_BYTES}"
            )));
        }
        let padding = size.checked_sub(shortest.len());
        let padding = padding.ok_or_else(|| self.mismatch(&format!("it exceeds {size} bytes")))?;
        content.resize(padding, if unscaled.sign() == Sign::Minus { 0xff } else { 0 });
        content.extend(shortest);
        Ok(content)
    }

    /// `None` unless the characters are the bytes of a value of this type.
    pub(super) fn parse_bytes(&self, text: &str) -> Option<Vec<u8>> {
        let content = parse_latin1(text).filter(|content| !content.is_empty())?;
        let (unscaled, _) = self.split(&content)?;
        let has_size = self.fixed_size.is_none_or(|size| size == content.len());
        (has_size && unscaled.magnitude().to_string().len() <= self.precision).then_some(content)
    }

    pub(super) fn format(&self, content: &[u8]) -> Option<String> {
        let (unscaled, scale) = self.split(content)?;
        Some(match usize::try_from(scale) {
            Ok(scale) if scale <= MAX_DIGITS => with_point(&unscaled.to_string(), scale),
            _ => format!("{unscaled}e{}", scale.checked_neg()?),
        })
    }

    /// The unscaled number and its scale.
    fn split(&self, mut content: &[u8]) -> Option<(BigInt, i64)> {
        let (bytes, scale) = match self.scale {
            Some(scale) => (content, i64::try_from(scale).ok()?),
            None => {
                let bytes = read_bytes(&mut content)?;
                (bytes, read_long(&mut content).filter(|_| content.is_empty())?)
            }
        };
        let unscaled = BigInt::from_signed_bytes_be(bytes);
        // A digit takes fewer than four bits.
        (unscaled.bits() <= 4 * MAX_DIGITS as u64).then_some((unscaled, scale))
    }
}

/// The number of digits after the point, or zero for a text with an exponent.
pub(super) fn written_scale(text: &str) -> usize {
    let fraction = text.split_once('.').map_or("", |(_, fraction)| fraction);
    if fraction.bytes().all(|byte| byte.is_ascii_digit()) { fraction.len() } else { 0 }
}
