//! Compares erased with direct deserialisation, for JSON text and JSON values. The golden files of
//! `suite` cover YAML.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::fmt::Debug;
use std::num::NonZeroU8;

use jiff::civil::Date;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use super::{from_json, from_value};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only `Debug` reads the fields")]
struct Document {
    items: Vec<Item>,
    #[serde(default)]
    names: BTreeMap<i32, String>,
    parent: Option<Box<Document>>,
}

#[derive(Debug, Deserialize)]
#[expect(dead_code, reason = "only `Debug` reads the fields")]
enum Item {
    Unit,
    Signed(i8, i16, i32, i64, i128),
    Unsigned(u8, u16, u32, u64, u128),
    Scalars((bool, f32, f64, char, (), Marker)),
    // `CString` asks for bytes, and `Date` for a `str`.
    Struct { bytes: CString, date: Option<Date> },
    Pair(Pair),
    Raw(Box<RawValue>),
    Any(Value),
}

#[derive(Debug, Deserialize)]
struct Marker;

#[derive(Debug, Deserialize)]
#[expect(dead_code, reason = "only `Debug` reads the fields")]
struct Pair(Count, Count);

#[derive(Debug, Deserialize)]
#[expect(dead_code, reason = "only `Debug` reads the field")]
struct Count(Positive);

#[derive(Debug, Deserialize)]
#[serde(try_from = "u8")]
#[expect(dead_code, reason = "only `Debug` reads the field")]
struct Positive(NonZeroU8);

impl TryFrom<u8> for Positive {
    type Error = &'static str;

    fn try_from(number: u8) -> Result<Self, Self::Error> {
        NonZeroU8::new(number).map(Self).ok_or("must be positive")
    }
}

const VALID: &str = r#"{"names": {"-1": "plain", "2": "escaped\n"}, "items": [
    "Unit", {"Unit": null}, {"Pair": [1, 2]}, {"Scalars": [true, 0.1, 1e300, "é", null, null]},
    {"Signed": [-1, -2, -3, -4, -170141183460469231731687303715884105728]},
    {"Unsigned": [1, 2, 3, 4, 340282366920938463463374607431768211455]},
    {"Struct": {"bytes": "a", "date": "2001-02-03", "ignored": [{"a": 1}]}},
    {"Raw": [1.0,  {}]}, {"Any": {"a": [null, false, -1, 1, 1.5, "b"]}}
], "parent": {"items": [], "parent": null}}"#;

/// The damage that replaces one token of a document. The empty string deletes it.
const REPLACEMENTS: [&str; 12] =
    ["", "null", "true", "0", "-1", "256", "1e30", r#""x""#, r#""Pair""#, "[]", "[1]", "{}"];

fn describe(result: &serde_json::Result<impl Debug>) -> String {
    match result {
        Ok(value) => format!("{value:?}"),
        Err(error) => format!("{:?}: {error}", error.classify()),
    }
}

/// Asserts that erasure changes nothing, and returns the result for the text.
fn compare(text: &str) -> serde_json::Result<Document> {
    if let Ok(json) = serde_json::from_str::<Value>(text) {
        let direct = serde_json::from_value::<Document>(json.clone());
        assert_eq!(describe(&from_value::<Document>(json)), describe(&direct), "value of {text}");
    }
    let direct = serde_json::from_str::<Document>(text);
    assert_eq!(describe(&from_json::<Document>(text)), describe(&direct), "{text}");
    direct
}

/// A `Value` holds larger integers as floats, so the rest of its document would not be read.
fn valid_as_value() -> String {
    VALID
        .replace("-170141183460469231731687303715884105728", "-5")
        .replace(&u128::MAX.to_string(), "5")
}

#[test]
fn valid_documents_have_the_same_values() {
    for text in [VALID, &valid_as_value(), r#"{"items": []}"#, "[[], {}, null]"] {
        compare(text).expect(text);
    }
    let json = serde_json::from_str(&valid_as_value()).expect("JSON");
    from_value::<Document>(json).expect("a valid value");
}

#[test]
fn invalid_documents_have_the_same_errors() {
    let too_deep = format!(r#"{{"items": [{{"Any": {}"#, "[".repeat(200));
    for (text, expected) in [
        ("{}", "missing field `items`"),
        (r#"{"items": [], "items": []}"#, "duplicate field `items`"),
        (r#"{"item": []}"#, "unknown field `item`"),
        (r#"{"items": ["Other"]}"#, "unknown variant `Other`"),
        (r#"{"items": ["Pair"]}"#, "invalid type: unit variant"),
        (r#"{"items": [{"Signed": []}]}"#, "invalid length 0"),
        (r#"{"items": [{"Signed": [1e30]}]}"#, "invalid type: floating point"),
        (r#"{"items": [{"Pair": [256, 1]}]}"#, "invalid value: integer `256`"),
        (r#"{"items": [{"Pair": [1, 0]}]}"#, "must be positive"),
        (r#"{"names": {"one": ""}}"#, "expected key to be a number"),
        (r#"{"items": [}"#, "Syntax: expected value"),
        (r#"{"items": ["#, "Eof: "),
        (&too_deep, "recursion limit exceeded"),
    ] {
        let result = compare(text);
        assert!(result.is_err(), "{text}");
        let error = describe(&result);
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn damaged_documents_have_the_same_results() {
    let text = valid_as_value();
    let mut results = Vec::new();
    let mut start = 0;
    for token in text.split(['{', '}', '[', ']', ',', ':']) {
        let (before, after) = (&text[..start], &text[start + token.len()..]);
        results.push(compare(before));
        results.extend(REPLACEMENTS.map(|damage| compare(&format!("{before}{damage}{after}"))));
        start += token.len() + 1;
    }
    assert!(results.iter().any(Result::is_ok) && results.iter().any(Result::is_err));
}
