//! Decodes text files in the encodings that editors and Windows tools write.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// Decodes UTF-8, UTF-16 or Windows-1252 and removes the byte order mark. Line endings are kept.
/// The error gives the problem and the fix; the caller adds the file name.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, String> {
    let (encoding, bom_length) = Encoding::for_bom(bytes).unwrap_or_else(|| (detect(bytes), 0));
    let (text, malformed) = encoding.decode_without_bom_handling(&bytes[bom_length..]);
    let (bad_char, problem) = if malformed {
        (char::REPLACEMENT_CHARACTER, format!("invalid {}", encoding.name()))
    } else if text.contains('\0') {
        ('\0', "NUL character (binary data or UTF-32)".to_owned())
    } else {
        return Ok(text.trim_start_matches('\u{feff}').to_owned());
    };
    let line = 1 + text.chars().take_while(|&c| c != bad_char).filter(|&c| c == '\n').count();
    Err(format!("{problem} on line {line}: save the file as UTF-8 text"))
}

/// The encoding of a file without a byte order mark.
fn detect(bytes: &[u8]) -> &'static Encoding {
    match bytes {
        [0, 1..=127, ..] => UTF_16BE,
        [1..=127, 0, ..] => UTF_16LE,
        // Damaged UTF-8 must be refused: Windows-1252 would garble its intact characters.
        _ if bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii()) => UTF_8,
        _ => WINDOWS_1252,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a: café\r\nb: 5 €\n";

    #[test]
    fn every_encoding_gives_the_same_text() {
        for text in [TEXT.to_owned(), format!("\u{feff}{TEXT}")] {
            let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [little, big, text.into_bytes()] {
                assert_eq!(decode(&bytes).expect("valid text"), TEXT);
            }
        }
        assert_eq!(decode(b"a: caf\xe9\r\nb: 5 \x80\n").expect("valid text"), TEXT);
        assert_eq!(decode(b"").expect("valid text"), "");
    }

    #[test]
    fn damaged_and_binary_files_are_refused() {
        let cases: [(&[u8], &str); 3] = [
            (b"caf\xc3\xa9\ncaf\xe9\n", "invalid UTF-8 on line 2"),
            (b"\xff\xfea\0b", "invalid UTF-16LE on line 1"),
            (b"\xff\xfe\0\0a\0\0\0", "NUL character"),
        ];
        for (bytes, expected) in cases {
            let error = decode(bytes).expect_err("refused");
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
