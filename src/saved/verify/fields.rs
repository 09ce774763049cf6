//! Compares two documents field by field, with or without their generated text.

use std::collections::BTreeSet;

use serde_json::Value;

/// Where a kind of document has generated text. `*` matches any key or index.
pub(crate) struct ProseFields {
    sentences: &'static [&'static str],
    /// Sentences around a count that appears nowhere else.
    counts: &'static str,
}

pub(crate) const REPORT: ProseFields = ProseFields {
    sentences: &[
        "cells.*.reason|reproduce",
        "cells.*.findings.*.expected|observed",
        "cells.*.controls.*.reason",
        "cells.*.controls.*.finding.expected|observed",
        "cells.*.faults.*.trigger|target|receipt",
        "cells.*.known|expectations.*.of|versions",
    ],
    counts: "cells.*.hazard_shown",
};

pub(crate) const CONFORMANCE: ProseFields = ProseFields {
    sentences: &[
        "levels.*.failed|skipped|unsupported.*",
        "known.*.of|versions",
        "profile_results.*.partial|unsupported|unsupported_features|untested_features.*",
        "durability.*.reason",
    ],
    counts: "hazards.*",
};

impl ProseFields {
    /// Blanks the generated text. Whether a text is present can still be compared.
    pub(crate) fn strip(&self, mut document: Value) -> Value {
        for path in self.sentences {
            edit_strings(&mut document, path, String::clear);
        }
        edit_strings(&mut document, self.counts, |text| *text = digits(text));
        document
    }
}

fn digits(text: &str) -> String {
    text.chars().filter(char::is_ascii_digit).collect()
}

pub(crate) fn edit_strings(value: &mut Value, path: &str, change: fn(&mut String)) {
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    match value {
        Value::String(text) if path.is_empty() => change(text),
        Value::Array(items) if step == "*" => {
            items.iter_mut().for_each(|item| edit_strings(item, rest, change));
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                if step == "*" || step.split('|').any(|name| name == key.as_str()) {
                    edit_strings(field, rest, change);
                }
            }
        }
        _ => {}
    }
}

/// A line for each field in which the documents differ.
pub(crate) fn differences(stored: &Value, expected: &Value) -> Vec<String> {
    let mut differences = Vec::new();
    compare("", stored, expected, &mut differences);
    differences
}

/// Adds a line for each field below `path` in which the documents differ.
pub(crate) fn compare(path: &str, stored: &Value, expected: &Value, differences: &mut Vec<String>) {
    match (stored, expected) {
        (Value::Object(left), Value::Object(right)) => {
            let keys: BTreeSet<&String> = left.keys().chain(right.keys()).collect();
            for key in keys {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                // Indexing a `Value` gives `null` for a missing key.
                compare(&path, &stored[key], &expected[key], differences);
            }
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            for (index, (left, right)) in left.iter().zip(right).enumerate() {
                compare(&format!("{path}[{}]", entry_name(index, right)), left, right, differences);
            }
        }
        _ if stored == expected => {}
        _ => differences.push(format!(
            "{path}: the report says {}, the evidence says {}",
            abbreviate(stored),
            abbreviate(expected)
        )),
    }
}

/// The id of a list entry, or its index.
fn entry_name(index: usize, entry: &Value) -> String {
    let keys = ["id", "name", "unit", "check"];
    let name = keys.iter().find_map(|key| entry.get(key)?.as_str());
    name.map_or_else(|| index.to_string(), str::to_owned)
}

fn abbreviate(value: &Value) -> String {
    const MAX_CHARS: usize = 160;
    let text = value.to_string();
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_difference_names_its_path() {
        let stored = json!({"a": 1, "cells": [{"id": "x", "outcome": "pass"}], "l": [1]});
        let rejudged = json!({"b": 1, "cells": [{"id": "x", "outcome": "fail"}], "l": []});
        let expected = [
            "a: the report says 1, the evidence says null",
            "b: the report says null, the evidence says 1",
            "cells[x].outcome: the report says \"pass\", the evidence says \"fail\"",
            "l: the report says [1], the evidence says []",
        ];
        assert_eq!(differences(&stored, &rejudged), expected);
    }
}
