//! Finds values in text that is escaped, in Base64 or in hexadecimal. The text is decoded, because
//! there are too many combinations of encodings to search for each form of each value.

use std::ops::Range;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use percent_encoding::percent_decode_str;
use regex::Regex;

use super::known::MIN_BYTES;

/// Enough for JSON in Base64 in a URL.
const MAX_LAYERS: usize = 3;

/// Returns the ranges of the values in plain text.
pub(super) type Search<'a> = &'a dyn Fn(&str) -> Vec<Range<usize>>;
type Unescape = fn(&str) -> Option<String>;

/// Each is undone separately, because a value can contain the escapes of another one.
const ESCAPINGS: [(&str, Unescape); 4] = [
    (
        concat!(
            r"(?:\\u[[:xdigit:]]{4})+|(?:\\x[[:xdigit:]]{2})+|(?:\\[0-3][0-7]{2})+",
            r"|\\U[[:xdigit:]]{8}|\\u\{[[:xdigit:]]+\}|\\[nrt [:punct:]]"
        ),
        unescape_backslash,
    ),
    (r"(?:%[[:xdigit:]]{2})+|\+", unescape_url),
    (r"&#?[[:alnum:]]{2,8};", unescape_xml),
    // SQL and CSV double their quotes.
    ("''|\"\"", |quotes| Some(quotes[1..].to_owned())),
];

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern")
}

/// The ranges of `text` in which `search` finds a value after decoding. They can overlap.
pub(super) fn find(text: &str, search: Search<'_>) -> Vec<Range<usize>> {
    find_in_layers(text, search, MAX_LAYERS)
}

fn find_in_layers(text: &str, search: Search<'_>, layers: usize) -> Vec<Range<usize>> {
    static ESCAPES: LazyLock<[(Regex, Unescape); 4]> =
        LazyLock::new(|| ESCAPINGS.map(|(pattern, unescape)| (compile(pattern), unescape)));
    // MIME and PEM break their lines.
    static BLOB: LazyLock<Regex> = LazyLock::new(|| {
        compile(r"(?:[[:alnum:]+/]{60,}\r?\n)+[[:alnum:]+/]+=*|[[:alnum:]+/_-]{8,}=*")
    });
    let mut ranges = Vec::new();
    if layers == 0 {
        return ranges;
    }
    let find_in_decoded =
        |decoded: &str| [search(decoded), find_in_layers(decoded, search, layers - 1)].concat();
    for (pattern, unescape) in ESCAPES.iter() {
        if let Some(unescaped) = Unescaped::new(text, pattern, *unescape) {
            let found = find_in_decoded(&unescaped.text).into_iter();
            ranges.extend(found.map(|range| unescaped.source_of(range)));
        }
    }
    let has_value = |bytes: Vec<u8>| {
        let mut parts = bytes.utf8_chunks().map(|chunk| chunk.valid());
        parts.any(|part| part.len() >= MIN_BYTES && !find_in_decoded(part).is_empty())
    };
    // The whole blob is reported, because the rest of it is usually the rest of a message.
    for blob in BLOB.find_iter(text) {
        if decode_base64(blob.as_str()).chain(decode_hex(blob.as_str())).any(has_value) {
            ranges.push(blob.range());
        }
    }
    ranges
}

/// Decodes from each of the first four digits, because a blob can be cut or follow other letters.
fn decode_base64(blob: &str) -> impl Iterator<Item = Vec<u8>> {
    const LENIENT: GeneralPurpose =
        GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));
    let digits = Vec::from_iter(blob.bytes().filter_map(|byte| match byte {
        b'-' => Some(b'+'),
        b'_' => Some(b'/'),
        b'=' | b'\r' | b'\n' => None,
        digit => Some(digit),
    }));
    (0..4).filter_map(move |start| {
        let digits = digits.get(start..)?;
        let has_lone_digit = digits.len() % 4 == 1;
        LENIENT.decode(&digits[..digits.len() - usize::from(has_lone_digit)]).ok()
    })
}

fn decode_hex(blob: &str) -> impl Iterator<Item = Vec<u8>> {
    let runs = blob.split(|c: char| !c.is_ascii_hexdigit());
    let long_runs = runs.filter(|run| run.len() >= 2 * MIN_BYTES);
    long_runs.flat_map(|run| [run, &run[1..]]).filter_map(|run| {
        let whole_pairs = &run[..run.len() - run.len() % 2];
        hex::decode(whole_pairs).ok()
    })
}

struct Unescaped {
    text: String,
    /// For each byte of `text`, the bytes of the source that it comes from.
    sources: Vec<Range<usize>>,
}

impl Unescaped {
    /// `None` if the source has no escape.
    fn new(source: &str, pattern: &Regex, unescape: Unescape) -> Option<Self> {
        let mut unescaped = Self { text: String::new(), sources: Vec::new() };
        let mut copied_up_to = 0;
        for escape in pattern.find_iter(source) {
            let Some(plain) = unescape(escape.as_str()) else { continue };
            unescaped.copy(source, copied_up_to..escape.start());
            unescaped.text.push_str(&plain);
            unescaped.sources.resize(unescaped.text.len(), escape.range());
            copied_up_to = escape.end();
        }
        if copied_up_to == 0 {
            return None;
        }
        unescaped.copy(source, copied_up_to..source.len());
        Some(unescaped)
    }

    fn copy(&mut self, source: &str, range: Range<usize>) {
        self.text.push_str(&source[range.clone()]);
        self.sources.extend(range.map(|offset| offset..offset + 1));
    }

    fn source_of(&self, range: Range<usize>) -> Range<usize> {
        self.sources[range.start].start..self.sources[range.end - 1].end
    }
}

fn unescape_backslash(escape: &str) -> Option<String> {
    match &escape.as_bytes()[1..] {
        [b'U', ..] | [b'u', b'{', ..] => code_point(escape[2..].trim_matches(['{', '}']), 16),
        [b'u' | b'n' | b'r' | b't', ..] => serde_json::from_str(&format!("\"{escape}\"")).ok(),
        [b'x', ..] => Some(unescape_bytes(escape, r"\x", 16)),
        [b'0'..=b'3', ..] => Some(unescape_bytes(escape, r"\", 8)),
        _ => Some(escape[1..].to_owned()),
    }
}

/// Python writes the UTF-8 of `bytes` and the Latin-1 of `str` in the same way.
fn unescape_bytes(escapes: &str, prefix: &str, radix: u32) -> String {
    let bytes = escapes.split(prefix).filter_map(|digits| u8::from_str_radix(digits, radix).ok());
    String::from_utf8(bytes.collect())
        .unwrap_or_else(|error| error.into_bytes().into_iter().map(char::from).collect())
}

fn unescape_url(escape: &str) -> Option<String> {
    Some(percent_decode_str(escape.replace('+', " ").as_str()).decode_utf8().ok()?.into_owned())
}

fn unescape_xml(entity: &str) -> Option<String> {
    let name = entity.trim_matches(['&', ';']);
    if let Some(digits) = name.strip_prefix("#x") {
        return code_point(digits, 16);
    }
    if let Some(digits) = name.strip_prefix('#') {
        return code_point(digits, 10);
    }
    let entities = [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\'')];
    entities.into_iter().find(|(known, _)| *known == name).map(|(_, plain)| plain.to_string())
}

fn code_point(digits: &str, radix: u32) -> Option<String> {
    char::from_u32(u32::from_str_radix(digits, radix).ok()?).map(String::from)
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::{self, URL_SAFE_NO_PAD};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::super::mask_ranges;
    use super::*;

    fn masked(text: &str, value: &str) -> String {
        let search = |plain: &str| {
            Vec::from_iter(plain.match_indices(value).map(|(start, _)| start..start + value.len()))
        };
        mask_ranges(text, find(text, &search)).into_owned()
    }

    #[test]
    fn a_value_is_found_in_each_encoding() {
        for encoded in [
            r"Zo\u00eb O'Neil",
            r"Zo\\u00EB O\\u0027Neil",
            r"Zo\xc3\xab O\'Neil",
            r"Zo\xeb O'Neil",
            r"Zo\303\253 O''Neil",
            r"Zo\u{eb} O'Neil",
            "Zo%C3%AB+O%27Neil",
            "Zo&#235; O&apos;Neil",
            "0x5a6fc3ab204f274e65696c",
        ] {
            assert_eq!(masked(&format!("für {encoded}, %20"), "Zoë O'Neil"), "für ***, %20");
            assert_eq!(masked(encoded, "Zoë O'Hara"), encoded);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn base64_is_found_at_every_alignment(
            before in prop::collection::vec(any::<u8>(), 0..7),
            value in "[ -~ë😀]{8,20}",
            prefix in "[a-z/]{0,4}",
        ) {
            let payload = [before, serde_json::to_vec(&value).expect("JSON")].concat();
            for engine in [general_purpose::STANDARD, URL_SAFE_NO_PAD] {
                let line = format!("got {prefix}{}.", engine.encode(&payload));
                prop_assert_eq!(masked(&line, &value), "got ***.");
            }
        }

        #[test]
        fn broken_escapes_do_not_hide_a_value(noise in r"[\\%&#;uUx{}0-9a-fë'+]{0,40}") {
            let line = format!("{noise} Zo%C3%AB");
            prop_assert!(masked(&line, "ë").ends_with(" Zo***"));
        }
    }
}
