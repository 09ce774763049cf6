//! Decodes text in the encodings that editors and Windows tools write.

use std::borrow::Cow;
use std::str::Utf8Error;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8};

/// How much the detector sees on each side of the first byte that is not UTF-8. It is too slow for
/// a whole dump.
const SAMPLE_BYTES: usize = 32 << 10;
/// Makes the detector prefer Windows-1252. A few letters, as in a password, fit many encodings.
const WESTERN_DOMAIN: &[u8] = b"de";

/// Why bytes are not text. It does not quote them, because they can be a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("invalid {encoding} on line {line}: save the file as UTF-8 text")]
    Malformed { encoding: &'static str, line: usize },
    #[error(
        "NUL character (binary data, UTF-32, or UTF-16 without a BOM) on line {line}: save the \
         file as UTF-8 text"
    )]
    Nul { line: usize },
}

/// The text without its byte order mark, which overrides the detector. Line endings are kept.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let (text, encoding, is_malformed) = match str::from_utf8(bytes) {
        // The library would validate it again, and is built without optimization.
        Ok(text) => (Cow::Borrowed(text.strip_prefix('\u{feff}').unwrap_or(text)), UTF_8, false),
        Err(error) => detect(bytes, error).decode(bytes),
    };
    let line_of = |offset: usize| 1 + text[..offset].matches('\n').count();
    if is_malformed {
        let offset = text.find(char::REPLACEMENT_CHARACTER).unwrap_or_default();
        return Err(DecodeError::Malformed { encoding: encoding.name(), line: line_of(offset) });
    }
    if let Some(offset) = text.find('\0') {
        return Err(DecodeError::Nul { line: line_of(offset) });
    }
    Ok(text.into_owned())
}

fn detect(bytes: &[u8], error: Utf8Error) -> &'static Encoding {
    let start = error.valid_up_to().saturating_sub(SAMPLE_BYTES);
    let end = bytes.len().min(error.valid_up_to() + SAMPLE_BYTES);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&bytes[start..end], end == bytes.len());
    detector.guess(Some(WESTERN_DOMAIN), Utf8Detection::Deny)
}
