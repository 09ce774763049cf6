//! Compares two documents field by field, with or without their generated text.

use serde_json::Value;

/// Where a kind of document has generated text. `*` matches any key or index.
pub(super) struct Prose {
    sentences: &'static [&'static str],
    /// Sentences around a count that appears nowhere else.
    counts: &'static str,
}

pub(super) const REPORT: Prose = Prose {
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

pub(super) const CONFORMANCE: Prose = Prose {
    sentences: &["run.partial.*", "levels.*.failed|skipped|unsupported.*", "known.*.of|versions"],
    counts: "hazards.*",
};

impl Prose {
    /// Blanks the generated text. Whether a text is present can still be compared.
    pub(super) fn strip(&self, mut document: Value) -> Value {
        for path in self.sentences {
            edit(&mut document, path, String::clear);
        }
        edit(&mut document, self.counts, |text| *text = count_in(text));
        document
    }
}

pub(super) fn count_in(text: &str) -> String {
    text.chars().filter(char::is_ascii_digit).collect()
}

fn edit(value: &mut Value, path: &str, change: fn(&mut String)) {
    let (step, rest) = path.split_once('.').unwrap_or((path, ""));
    match value {
        Value::String(text) if path.is_empty() => change(text),
        Value::Array(items) if step == "*" => {
            items.iter_mut().for_each(|item| edit(item, rest, change));
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                if step == "*" || step.split('|').any(|name| name == key.as_str()) {
                    edit(field, rest, change);
                }
            }
        }
        _ => {}
    }
}

/// Adds a line for each field in which the documents differ.
pub(super) fn compare(at: &str, claimed: &Value, shown: &Value, differences: &mut Vec<String>) {
    match (claimed, shown) {
        (Value::Object(left), Value::Object(right)) => {
            let keys: std::collections::BTreeSet<&String> =
                left.keys().chain(right.keys()).collect();
            for key in keys {
                let path = if at.is_empty() { key.clone() } else { format!("{at}.{key}") };
                let absent = &Value::Null;
                let (left, right) = (left.get(key), right.get(key));
                compare(&path, left.unwrap_or(absent), right.unwrap_or(absent), differences);
            }
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            for (index, (left, right)) in left.iter().zip(right).enumerate() {
                compare(&format!("{at}[{}]", name(index, right)), left, right, differences);
            }
        }
        _ if claimed == shown => {}
        _ => differences.push(format!(
            "{at}: the report says {}, the evidence says {}",
            short(claimed),
            short(shown)
        )),
    }
}

/// The id of a list entry, or its index.
fn name(index: usize, entry: &Value) -> String {
    let keys = ["id", "name", "unit", "check"];
    let named = keys.iter().find_map(|key| entry.get(key)?.as_str());
    named.map_or_else(|| index.to_string(), str::to_owned)
}

fn short(value: &Value) -> String {
    const MOST: usize = 160;
    let text = value.to_string();
    match text.char_indices().nth(MOST) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_difference_is_named_by_its_place() {
        let claimed =
            serde_json::json!({"a": 1, "cells": [{"id": "x", "outcome": "pass"}], "l": [1]});
        let shown = serde_json::json!({"b": 1, "cells": [{"id": "x", "outcome": "fail"}], "l": []});
        let mut differences = Vec::new();
        compare("", &claimed, &shown, &mut differences);
        let expected = [
            "a: the report says 1, the evidence says null",
            "b: the report says null, the evidence says 1",
            "cells[x].outcome: the report says \"pass\", the evidence says \"fail\"",
            "l: the report says [1], the evidence says []",
        ];
        assert_eq!(differences, expected);
    }
}
