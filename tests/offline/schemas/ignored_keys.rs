//! Tests that no key of a suite is silently ignored. Removes or changes each value of the example
//! suite in turn, and expects either an error or a different plan.

use std::collections::BTreeSet;
use std::path::Path;

use ackproof::internals::{CAPABILITIES, FileKind, WorkerManifest, load_manifest, schema};
use ackproof::{Problem, Request, build_plan, load};
use serde_json::{Value, json};

use super::{EXAMPLE_SUITE, read_yaml, with_value};

const PINS: &str = "fixtures/suites/valid/pins.yaml";

/// The values below these JSON pointers cannot affect this example's plan.
const EXEMPT: [&str; 2] = [
    // The scenario has only this broker.
    "/scenarios/0/controls/0/brokers",
    // The client has every capability.
    "/scenarios/0/needs",
];

/// Keys under `workers` whose value in the example is their default.
const AT_DEFAULT: [&str; 7] = [
    "billing/pattern",
    "billing/role",
    "fixed/pattern",
    "fixed/role",
    "producer/role",
    "redriver/role",
    "search/role",
];

fn worker_with_every_capability() -> WorkerManifest {
    let mut manifest = load_manifest(Path::new("fixtures/suites/valid/worker.yaml")).unwrap();
    for (broker, client) in &mut manifest.clients {
        let applicable = CAPABILITIES.iter().filter(|(_, brokers)| brokers.contains(broker));
        client.capabilities = applicable.map(|(name, _)| (*name).to_owned()).collect();
        client.lacks = Vec::new();
    }
    manifest
}

fn request() -> Request {
    Request {
        sets: vec!["new".to_owned()],
        manifests: worker_with_every_capability().variants(),
        ..Request::default()
    }
}

/// The plan of a suite file as JSON, or its validation errors.
fn plan_json(file: &Value) -> Result<String, Vec<Problem>> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("suite.yaml");
    std::fs::write(&path, format!("{file:#}")).unwrap();
    let loaded = load(&[path.as_path(), Path::new(PINS)]);
    let mut plan = build_plan(&loaded, &request())?;
    // The hash changes with any edit, so it would hide an ignored key.
    plan.suite_hash = String::new();
    Ok(serde_json::to_string(&plan).unwrap())
}

/// The JSON pointers of all values nested in this one, parents first.
fn nested_pointers(value: &Value, parent: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(key, child)| (key.clone(), child)).collect(),
        Value::Array(items) => {
            items.iter().enumerate().map(|(index, item)| (index.to_string(), item)).collect()
        }
        _ => Vec::new(),
    };
    let mut pointers = Vec::new();
    for (name, child) in children {
        let escaped = name.replace('~', "~0").replace('/', "~1");
        let pointer = format!("{parent}/{escaped}");
        pointers.push(pointer.clone());
        pointers.extend(nested_pointers(child, &pointer));
    }
    pointers
}

/// The strings that a schema allows with `enum` or `const`.
fn allowed_strings(schema: &Value) -> Vec<String> {
    let listed = schema["enum"].as_array().into_iter().flatten();
    listed.chain(schema.get("const")).filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Collects each set of allowed strings in a schema, including those spread over alternatives.
fn collect_enums(schema: &Value, enums: &mut Vec<BTreeSet<String>>) {
    enums.push(allowed_strings(schema).into_iter().collect());
    for alternatives in ["oneOf", "anyOf"].iter().filter_map(|key| schema[*key].as_array()) {
        enums.push(alternatives.iter().flat_map(allowed_strings).collect());
    }
    match schema {
        Value::Object(fields) => fields.values().for_each(|child| collect_enums(child, enums)),
        Value::Array(items) => items.iter().for_each(|item| collect_enums(item, enums)),
        _ => {}
    }
}

/// Values that might be valid in place of this one.
fn replacements(value: &Value, enums: &[BTreeSet<String>]) -> Vec<Value> {
    match value {
        Value::Number(number) => {
            let number = number.as_i64().unwrap();
            vec![json!(number + 1), json!(number - 1), json!(number * 2)]
        }
        Value::Bool(flag) => vec![json!(!flag)],
        Value::String(text) => {
            let variants = enums.iter().filter(|variants| variants.contains(text)).flatten();
            let siblings =
                variants.filter(|variant| *variant != text).map(|variant| json!(variant));
            siblings.chain([json!(format!("{text}x")), json!(format!("{text}1"))]).collect()
        }
        _ => Vec::new(),
    }
}

fn without_value(file: &Value, pointer: &str) -> Value {
    let mut edited = file.clone();
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    match edited.pointer_mut(parent).unwrap() {
        Value::Object(fields) => drop(fields.remove(&name.replace("~1", "/").replace("~0", "~"))),
        Value::Array(items) => drop(items.remove(name.parse().unwrap())),
        _ => unreachable!("only a list or a mapping has nested values"),
    }
    edited
}

/// It builds hundreds of plans.
mod extended {
    use super::*;

    #[test]
    fn every_key_and_value_of_a_suite_affects_the_plan() {
        let example = read_yaml(Path::new(EXAMPLE_SUITE)).unwrap();
        let original_plan = plan_json(&example).unwrap();
        assert!(original_plan.contains("\"unsupported\":null"), "the example must be runnable");
        let mut enums = Vec::new();
        collect_enums(&schema(FileKind::Suite), &mut enums);
        let mut pointers = nested_pointers(&example, "");
        pointers.retain(|pointer| !EXEMPT.iter().any(|prefix| pointer.starts_with(prefix)));

        let mut ignored_edits = Vec::new();
        let mut valid_edits = 0;
        for pointer in &pointers {
            if let Ok(plan) = plan_json(&without_value(&example, pointer)) {
                valid_edits += 1;
                if plan == original_plan {
                    ignored_edits.push(format!("{pointer} can be left out"));
                }
            }
            // One valid replacement is enough.
            for replacement in replacements(example.pointer(pointer).unwrap(), &enums) {
                if let Ok(plan) = plan_json(&with_value(&example, pointer, replacement.clone())) {
                    valid_edits += 1;
                    if plan == original_plan {
                        ignored_edits.push(format!("{pointer} can be {replacement}"));
                    }
                    break;
                }
            }
        }
        assert!(pointers.len() > 200, "{} values", pointers.len());
        assert!(valid_edits > 100, "{valid_edits} valid edits");
        ignored_edits.sort();
        let expected = AT_DEFAULT.map(|key| format!("/scenarios/0/workers/{key} can be left out"));
        assert_eq!(ignored_edits, expected);
    }
}
