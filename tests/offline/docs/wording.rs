//! Keeps non-standard terms out of the manual, help, schemas and scenario titles.

use std::path::Path;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::{check_pages, find_files};

/// Patterns and their replacements. Words that also have a standard meaning are not listed.
const TERMS: &[(&str, &str)] = &[
    ("story|stories|tellings", "scenario, repetition"),
    (r"handing(s|\(s\))?-over|handed over", "delivery, delivered"),
    ("(comes?|came) again", "is redelivered"),
    ("(gives?|given|gave) back", "nack, release"),
    ("puts? off", "send to the retry topic"),
    ("strikes?|struck", "inject, affected"),
    ("landed", "confirmed"),
    ("things examined", "items checked"),
    ("checks? holds?", "check passes"),
    ("done twice|stands twice", "processed twice, duplicated"),
    ("deaths?|dies", "crash, is killed"),
    ("mends?|mended", "heal, fix"),
    ("tapes?", "traffic capture"),
    ("handed on", "rebalanced"),
    ("set apart", "quarantined"),
    ("the way back", "rollback"),
    ("wrong workers?", "deliberately faulty worker"),
    ("hazard shown", "expected loss observed"),
    ("ordinary programs?|programs? of your own", "unmodified consumer"),
    ("without machinery", "not implemented"),
    ("at hand", "available"),
    ("anew", "again"),
    ("nobody|somebody|whoever", "the consumer, the broker, the runner"),
];

/// Code spans and link targets contain identifiers, which keep their spelling.
static CODE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"`[^`]*`|\]\([^)]*\)").unwrap());

static PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let patterns = TERMS.iter().map(|(term, _)| format!(r"(?-u:\b)({term})(?-u:\b)"));
    patterns.map(|pattern| Regex::new(&pattern).unwrap()).collect()
});

fn wording_problems(text: &str) -> Vec<String> {
    let prose = CODE.replace_all(text, "#").to_lowercase();
    let prose = prose.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut problems = Vec::new();
    for (pattern, (_, replacement)) in PATTERNS.iter().zip(TERMS) {
        for term in pattern.find_iter(&prose) {
            problems.push(format!("replace '{}' with: {replacement}", term.as_str()));
        }
    }
    problems
}

/// The string values of `key`, at any depth.
fn strings_at(value: &Value, key: &str) -> Vec<String> {
    let mut strings: Vec<String> = match value {
        Value::Array(items) => items.iter().flat_map(|item| strings_at(item, key)).collect(),
        Value::Object(map) => map.values().flat_map(|item| strings_at(item, key)).collect(),
        _ => Vec::new(),
    };
    strings.extend(value[key].as_str().map(str::to_owned));
    strings
}

fn check_files(directory: &str, extension: &str, extract_prose: fn(&str) -> Vec<String>) {
    let mut checked = 0;
    let mut problems = Vec::new();
    for path in find_files(Path::new(directory), extension) {
        let texts = extract_prose(&std::fs::read_to_string(&path).unwrap());
        checked += texts.len();
        for problem in texts.iter().flat_map(|text| wording_problems(text)) {
            problems.push(format!("{}: {problem}", path.display()));
        }
    }
    assert!(checked > 0, "no text found in {directory}");
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn the_manual_uses_standard_terms() {
    check_pages(|page| wording_problems(&page.prose));
}

#[test]
fn help_uses_standard_terms() {
    check_files("fixtures/testdata/help", "txt", |text| vec![text.to_owned()]);
}

#[test]
fn schema_descriptions_use_standard_terms() {
    check_files("fixtures/schemas", "json", |text| {
        strings_at(&serde_json::from_str::<Value>(text).unwrap(), "description")
    });
}

#[test]
fn scenario_titles_use_standard_terms() {
    check_files("suites", "yaml", |text| {
        let titles = text.lines().filter_map(|line| line.split_once("title: "));
        titles.map(|(_, title)| title.to_owned()).collect()
    });
}

#[test]
fn prose_is_reported_but_identifiers_are_not() {
    let text = "The history of `struck` [events](broker-dies.yaml): one Comes\n  again.";
    assert_eq!(wording_problems(text), ["replace 'comes again' with: is redelivered"]);
}
