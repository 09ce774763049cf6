//! Reads each format, whole and damaged.

use std::io::Read;

use flate2::Compression;
use flate2::read::{GzEncoder, ZlibEncoder};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use serde_json::json;

use super::*;

const NDJSON: &[u8] = b"{\"a\": 1}\r\n{\"a\": 2}\n";
const XML: &[u8] = br#"<?xml version="1.0"?>
    <s:order xmlns:s="urn:shop" id="a&amp;b"><!-- note -->
        <s:item>x &lt; y</s:item><item n="2"><![CDATA[<z>]]></item><paid/>
    </s:order>"#;

fn compressed(plain: &[u8]) -> [Vec<u8>; 3] {
    let mut gzip = Vec::new();
    GzEncoder::new(plain, Compression::default()).read_to_end(&mut gzip).expect("gzip");
    let mut zlib = Vec::new();
    ZlibEncoder::new(plain, Compression::default()).read_to_end(&mut zlib).expect("zlib");
    [gzip, zlib, zstd::encode_all(plain, 1).expect("zstd")]
}

#[test]
fn json_is_read_in_lines_compressed_and_after_a_byte_order_mark() {
    assert_eq!(to_document(b"\xef\xbb\xbf{\"a\": 1}\n"), json!({"a": 1}));
    for bytes in compressed(NDJSON) {
        assert_eq!(to_document(&bytes), json!([{"a": 1}, {"a": 2}]));
    }
}

#[test]
fn xml_has_a_field_for_each_element_and_attribute() {
    let expected = json!({
        "$root": "order", "@id": "a&b", "item": ["x < y", {"@n": "2", "$": "<z>"}], "paid": {},
    });
    assert_eq!(to_document(XML), expected);
}

#[test]
fn content_that_is_only_partly_readable_stays_whole() {
    let deep = format!("{}{}", "<a>".repeat(10_000), "</a>".repeat(10_000));
    for text in ["", "1 2", "{}\n{", "{} x", "<a>", "<a></b>", "<a/><b/>", "<a/>x", "<a>&e;</a>"] {
        assert_eq!(to_document(text.as_bytes()), json!(text));
    }
    assert!(to_document(deep.as_bytes()).is_string());
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn xml_keeps_any_text(text in "[!-~][ -~]{0,30}") {
        let escaped = quick_xml::escape::escape(text.as_str());
        let source = format!("<a b=\"{escaped}\"><c>{escaped}</c></a>");
        let expected = json!({"$root": "a", "@b": text, "c": text});
        prop_assert_eq!(to_document(source.as_bytes()), expected);
    }

    #[test]
    fn damaged_content_does_not_vanish(place in any::<Index>(), byte in any::<u8>()) {
        for mut bytes in compressed(XML).into_iter().chain([XML.to_vec(), NDJSON.to_vec()]) {
            let index = place.index(bytes.len());
            bytes[index] = byte;
            prop_assert_ne!(to_document(&bytes), json!(""));
            prop_assert_ne!(to_document(&bytes[..=index]), json!(""));
        }
    }
}
