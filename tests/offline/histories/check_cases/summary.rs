//! Condenses the generated histories into the text of two golden files. They show a removed case,
//! a changed expectation and a changed JSON format, without storing every history.

use std::collections::{BTreeMap, BTreeSet};

use ackproof::internals::{serialized_name, sha256_of};
use serde_json::Value;

use super::CheckCase;

const DIGEST_DIGITS: usize = 16;

/// One line per group: the number of cases by result, and digests of its spec and histories.
pub fn groups(cases: &[CheckCase]) -> String {
    let mut groups: BTreeMap<&str, Vec<&CheckCase>> = BTreeMap::new();
    for case in cases {
        groups.entry(case.group).or_default().push(case);
    }
    let mut text = String::from("group holds violated indeterminate spec histories\n");
    for (group, mut cases) in groups {
        cases.sort_by_key(|case| label(case));
        let counts = crate::histories::RESULTS
            .map(|result| cases.iter().filter(|case| case.result == result).count().to_string());
        let spec = serde_json::to_string_pretty(&cases[0].spec).unwrap();
        let histories: Vec<String> = cases
            .iter()
            .map(|case| format!("{}\n{}", label(case), case.history.ndjson()))
            .collect();
        let digests = [digest(&spec), digest(&histories.concat())];
        text += &format!("{group} {} {}\n", counts.join(" "), digests.join(" "));
    }
    text
}

fn label(case: &CheckCase) -> String {
    format!("{}/{}", serialized_name(&case.result), case.name)
}

fn digest(text: &str) -> String {
    sha256_of(text.as_bytes())[..DIGEST_DIGITS].to_owned()
}

/// One record of each shape. The unit tests of `evidence::store` also parse these.
pub fn records(cases: &[CheckCase]) -> String {
    let histories: Vec<String> = cases.iter().map(|case| case.history.ndjson()).collect();
    let lines: BTreeSet<&str> = histories.iter().flat_map(|history| history.lines()).collect();
    let mut shapes = BTreeSet::new();
    let mut text = String::new();
    for line in lines {
        let record: Value = serde_json::from_str(line).unwrap();
        if shapes.insert(shape(&record)) {
            text += line;
            text.push('\n');
        }
    }
    text
}

/// The keys of a value at any depth, and which of them are null.
fn shape(value: &Value) -> String {
    match value {
        Value::Object(object) => {
            let fields: Vec<String> =
                object.iter().map(|(key, value)| format!("{key}:{}", shape(value))).collect();
            format!("({})", fields.join(","))
        }
        Value::Null => String::from("null"),
        _ => String::from("_"),
    }
}
