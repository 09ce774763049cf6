//! Tests that the published JSON Schemas, which editors use, accept and reject the same YAML files
//! as ackproof.
//!
//! `UPDATE_GOLDEN=1 cargo test --test offline schemas::` rewrites the schemas.

mod ignored_keys;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use ackproof::internals::{
    Conformance, DeviationsFile, FileKind, PinsFile, ProfileFile, SuiteFile, WorkerManifest, is_id,
    schema, schema_of,
};
use ackproof::load;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::golden_file::assert_golden;

const SCHEMAS_DIR: &str = "fixtures/schemas";
/// A suite that uses every keyword.
const EXAMPLE_SUITE: &str = "fixtures/suites/valid/every-word.yaml";

fn schema_path(kind: FileKind) -> PathBuf {
    Path::new(SCHEMAS_DIR).join(format!("{}.schema.json", kind.name()))
}

/// The YAML files in a directory and its subdirectories, sorted.
fn yaml_files(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(yaml_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "yaml") {
            files.push(path);
        }
    }
    files.sort();
    files
}

fn read_yaml(path: &Path) -> Option<Value> {
    serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).ok()
}

fn kind_of(file: &Value) -> Option<FileKind> {
    FileKind::ALL.into_iter().find(|kind| file["kind"] == kind.name())
}

fn schema_errors(file: &Value) -> Vec<String> {
    static VALIDATORS: [OnceLock<jsonschema::Validator>; FileKind::ALL.len()] =
        [const { OnceLock::new() }; FileKind::ALL.len()];
    let Some(kind) = kind_of(file) else { return vec!["no kind".to_owned()] };
    let compile = || jsonschema::draft202012::new(&schema(kind)).unwrap();
    let validator = VALIDATORS[kind as usize].get_or_init(compile);
    validator.iter_errors(file).map(|e| format!("{}: {e}", e.instance_path())).collect()
}

/// A copy of the file with another value at this JSON pointer.
fn with_value(file: &Value, pointer: &str, value: Value) -> Value {
    let mut edited = file.clone();
    *edited.pointer_mut(pointer).unwrap() = value;
    edited
}

/// Whether the text has the structure of its kind. `ackproof validate` checks more than that.
fn deserializes(kind: FileKind, text: &str) -> bool {
    match kind {
        FileKind::Suite => serde_saphyr::from_str::<SuiteFile>(text).is_ok(),
        FileKind::Pins => serde_saphyr::from_str::<PinsFile>(text).is_ok(),
        FileKind::Profile => serde_saphyr::from_str::<ProfileFile>(text).is_ok(),
        FileKind::Deviations => serde_saphyr::from_str::<DeviationsFile>(text).is_ok(),
        // A fragment is parsed only where it is used.
        FileKind::Fragments => true,
        FileKind::Worker => serde_saphyr::from_str::<WorkerManifest>(text).is_ok(),
    }
}

#[test]
fn published_schemas_are_up_to_date() {
    for kind in FileKind::ALL {
        assert_golden(schema_path(kind), &format!("{:#}\n", schema(kind)));
        assert!(jsonschema::meta::is_valid(&schema(kind)), "{}", kind.name());
    }
}

#[test]
fn conformance_documents_match_their_published_schema() {
    let schema = schema_of::<Conformance>();
    let path = Path::new(SCHEMAS_DIR).join("conformance.schema.json");
    assert_golden(path, &format!("{schema:#}\n"));
    let validator = jsonschema::draft202012::new(&schema).unwrap();
    let example = Path::new("fixtures/reports/conformance.yaml");
    // This directory exists only after a vendor has submitted a document.
    let submissions = Path::new("fixtures/reports/conformance");
    let submitted = if submissions.is_dir() { yaml_files(submissions) } else { Vec::new() };
    for path in [example.to_owned()].iter().chain(&submitted) {
        let document = read_yaml(path).unwrap();
        let errors: Vec<_> = validator.iter_errors(&document).map(|e| e.to_string()).collect();
        assert!(errors.is_empty(), "{}: {errors:?}", path.display());
    }
    let mut document = read_yaml(example).unwrap();
    document["levels"]["core"]["result"] = json!("gold");
    assert!(!validator.is_valid(&document));
}

#[test]
fn every_valid_file_matches_its_schema_after_expansion() {
    for path in [
        "suites",
        "fixtures/embedded/init",
        "fixtures/suites/valid",
        "fixtures/suites/violations",
        "fixtures/workers/rust/worker.yaml",
        "fixtures/suites/short",
    ] {
        let loaded = load(&[path]);
        assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
        let suites = loaded.suites.iter().map(|file| &file.source);
        let pins = loaded.pins.iter().map(|file| &file.source);
        let profiles = loaded.profiles.iter().map(|file| &file.source);
        let deviations = loaded.deviations.iter().map(|file| &file.source);
        let manifests = loaded.manifests.iter().map(|file| &file.source);
        let sources = suites.chain(pins).chain(profiles).chain(deviations).chain(manifests);
        let files = sources.map(|source| (source.display.as_str(), source.expanded_text()));
        let fragments =
            loaded.fragments.iter().map(|file| (file.relative.as_str(), file.text.as_str()));
        // A fragments file that includes another one is not valid YAML until it is expanded.
        let fragments = fragments.filter(|(_, text)| !text.contains("include:"));
        let mut checked = 0;
        for (name, text) in files.chain(fragments) {
            let mut value: Value = serde_saphyr::from_str(text).unwrap();
            // Expansion has replaced each included file's name with its contents.
            if let Some(included) = value.get_mut("include").and_then(Value::as_array_mut) {
                included.fill(json!("file.yaml"));
            }
            let errors = schema_errors(&value);
            assert!(errors.is_empty(), "{name}:\n{}", errors.join("\n"));
            checked += 1;
        }
        assert!(checked > 0, "{path}");
    }
}

/// Editors validate a file before its variables are expanded.
#[test]
fn schema_accepts_a_variable_in_place_of_any_value() {
    let example = read_yaml(Path::new(EXAMPLE_SUITE)).unwrap();
    for key in ["topology/partitions", "workload/poison/0", "level", "workers/billing/role"] {
        let pointer = format!("/scenarios/0/{key}");
        let with_variable = with_value(&example, &pointer, json!("${name}"));
        assert_eq!(schema_errors(&with_variable), [""; 0], "{key}");
        let with_string = with_value(&example, &pointer, json!("name"));
        assert!(!schema_errors(&with_string).is_empty(), "{key}");
    }
}

/// These files have unknown keys or values, missing keys or wrong types.
#[test]
fn schema_rejects_every_file_that_does_not_deserialize() {
    let mut rejected = 0;
    for path in yaml_files(Path::new("fixtures/suites/invalid")) {
        // A schema applies only to YAML text that needs no expansion.
        let Ok(text) = std::fs::read_to_string(&path) else { continue };
        if ["${", "include:", "vars:", "matrix:"].iter().any(|syntax| text.contains(syntax)) {
            continue;
        }
        let Some(file) = read_yaml(&path) else { continue };
        // A scenario that omits keys deserializes only with the loader's defaults.
        let is_suite = !load(&[&path]).suites.is_empty();
        if is_suite || kind_of(&file).is_some_and(|kind| deserializes(kind, &text)) {
            continue;
        }
        assert!(!schema_errors(&file).is_empty(), "{}", path.display());
        rejected += 1;
    }
    assert!(rejected >= 8, "{rejected} files are too few");
}

/// The schema also restricts values whose Rust type is a plain string.
#[test]
fn schema_rejects_unknown_and_invalid_values() {
    let example = read_yaml(Path::new(EXAMPLE_SUITE)).unwrap();
    assert_eq!(schema_errors(&example), [""; 0], "before expansion");
    for (pointer, invalid) in [
        ("/scenarios/0/clauses/0", json!("ACK-99")),
        ("/scenarios/0/needs/0", json!("telepathy")),
        ("/scenarios/0/id", json!("Not A Name")),
        ("/scenarios/0/brokers/0", json!("carrier-pigeon")),
        ("/scenarios/0/workers/billing/pattern", json!("hope")),
        ("/scenarios/0/workers/billing/options", json!({"rabbit": {}})),
        ("/scenarios/0/controls/0/caught_by", json!("luck")),
        ("/scenarios/0/faults/0/stall/when/point", json!("before_lunch")),
        ("/scenarios/0/workload/events", json!(0)),
        ("/scenarios/0/checks/0", json!({"effects": {"of": "all"}})),
    ] {
        assert!(!schema_errors(&with_value(&example, pointer, invalid)).is_empty(), "{pointer}");
    }
}

#[test]
fn every_suite_names_its_schema_for_editors() {
    let dirs = ["suites", "fixtures/embedded/init"];
    for path in dirs.into_iter().flat_map(|dir| yaml_files(Path::new(dir))) {
        let text = std::fs::read_to_string(&path).unwrap();
        let first_line = text.lines().next().unwrap();
        let reference = first_line.strip_prefix("# yaml-language-server: $schema=");
        let actual = path.parent().unwrap().join(reference.unwrap_or_default());
        let kind_name = text.lines().find_map(|line| line.strip_prefix("kind: ")).unwrap();
        let kind = FileKind::ALL.into_iter().find(|kind| kind.name() == kind_name).unwrap();
        let expected = schema_path(kind).canonicalize().unwrap();
        let fix = "begin it with `# yaml-language-server: $schema=` and the path to its schema";
        assert_eq!(actual.canonicalize().ok(), Some(expected), "{}: {fix}", path.display());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

    #[test]
    fn schema_and_validation_accept_the_same_ids(text in "[a-zA-Z0-9_. é-]{0,64}") {
        let pattern = json!({"pattern": ackproof::internals::ID_PATTERN});
        let is_match = jsonschema::draft202012::is_valid(&pattern, &json!(text));
        prop_assert_eq!(is_match, is_id(&text));
    }
}
