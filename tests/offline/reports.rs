//! Tests of `ackproof::reports`. They render the sample verdicts in
//! `fixtures/testdata/reports/*.json` in every format, and compare the output with golden files,
//! the JSON Schema and the rules of XML.

mod diff;
mod html;
#[cfg(feature = "servers")]
mod service_page;
mod text_escaping;
mod wording;
mod xmllint;

use std::fs;
use std::path::{Path, PathBuf};

use ackproof::internals::{
    Diagnostics, Document, Style, TestNaming, json_document, render_console, render_json,
    render_junit, render_markdown, write_reports,
};
use ackproof::{Outcome, RunReport, Summary};
use quick_xml::events::Event;
use serde_json::Value;

use crate::golden_file::assert_golden;

const SAMPLES: [&str; 7] = [
    "pass-with-hazard",
    "fail-with-lost-event",
    "inconclusive-each-cause",
    "unsupported",
    "known",
    "strict-and-partial",
    "hostile-strings",
];

fn fixtures_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/testdata/reports")
}

fn sample(name: &str) -> RunReport {
    let text = fs::read_to_string(fixtures_dir().join(format!("{name}.json"))).unwrap();
    serde_json::from_str(&text).unwrap()
}

fn assert_golden_report(name: &str, text: &str) {
    assert_golden(fixtures_dir().join("golden").join(format!("{name}.txt")), text);
}

fn junit_text(report: &RunReport) -> String {
    render_junit(report, &Diagnostics::default(), TestNaming::Versioned).unwrap()
}

fn markdown_text(report: &RunReport) -> String {
    render_markdown(report, &Diagnostics::default())
}

fn console_text(report: &RunReport) -> String {
    render_console(report, None, Path::new("out"), Style::Plain, false)
}

#[test]
fn every_sample_matches_its_golden_files() {
    for name in SAMPLES {
        let report = sample(name);
        assert_golden_report(&format!("{name}.junit"), &junit_text(&report));
        assert_golden_report(&format!("{name}.report"), &render_json(&report, None).unwrap());
        assert_golden_report(&format!("{name}.summary"), &markdown_text(&report));
        assert_golden_report(&format!("{name}.console"), &console_text(&report));
    }
}

// --- JUnit ---------------------------------------------------------------------------------------

/// The `failure`, `error` and `skipped` elements of each test case. Panics on malformed XML.
fn junit_statuses(xml: &str) -> Vec<Vec<String>> {
    let mut reader = quick_xml::Reader::from_str(xml);
    reader.config_mut().check_end_names = true;
    let mut cases: Vec<Vec<String>> = Vec::new();
    loop {
        match reader.read_event().unwrap() {
            Event::Start(tag) | Event::Empty(tag) => {
                for attribute in tag.attributes() {
                    attribute
                        .unwrap()
                        .normalized_value(quick_xml::XmlVersion::Implicit1_0)
                        .unwrap();
                }
                let name = tag.name().into_inner().to_owned();
                match name.as_str() {
                    "testcase" => cases.push(Vec::new()),
                    "failure" | "error" | "skipped" => cases.last_mut().unwrap().push(name),
                    _ => {}
                }
            }
            Event::Eof => return cases,
            _ => {}
        }
    }
}

#[test]
fn each_outcome_maps_to_a_junit_status() {
    let statuses = |name: &str| junit_statuses(&junit_text(&sample(name)));
    assert_eq!(statuses("pass-with-hazard"), [[""; 0]; 2]);
    assert_eq!(statuses("known"), [["skipped"]]);
    assert_eq!(statuses("strict-and-partial"), [["failure"]]);
    assert_eq!(statuses("fail-with-lost-event"), [["failure"]]);
    // Every cell is unsupported, so an extra test case reports that nothing was decided.
    assert_eq!(statuses("unsupported"), [["skipped"], ["error"]]);
    assert_eq!(statuses("inconclusive-each-cause"), [["error"]; 13]);
}

#[test]
fn empty_run_does_not_pass() {
    let mut report = sample("known");
    report.cells.clear();
    report.summary = Summary::default();
    assert_eq!(junit_statuses(&junit_text(&report)), [["error"]]);
    assert!(markdown_text(&report).starts_with("# ackproof: no conclusive results\n"));
    let text = console_text(&report);
    assert!(text.contains("no conclusive results; cells: 0\n"), "{text}");
}

#[test]
fn undecided_cell_shows_no_metrics() {
    let xml = junit_text(&sample("unsupported"));
    assert!(xml.contains("name=\"lost\" value=\"not decided\""), "{xml}");
    assert!(markdown_text(&sample("unsupported")).contains("| - / - | - | - | - | - |"));
}

#[test]
fn known_issue_is_described_but_not_reported_as_a_failure() {
    let report = sample("known");
    let xml = junit_text(&report);
    let summary = markdown_text(&report);
    let console = console_text(&report);
    for text in [&xml, &summary, &console] {
        for detail in ["1234", "2030-12-31", "4.2.4", "starts again after an unload"] {
            assert!(text.contains(detail), "{detail} is missing in {text}");
        }
    }
    assert!(xml.contains("type=\"known\"") && xml.contains("<system-out>known: "), "{xml}");
    assert!(xml.contains("name=\"known.redelivery_counts\""), "{xml}");
    assert!(xml.contains("name=\"expectation.deliveries\""), "{xml}");
    let headline = "no failures except known deviations";
    assert!(summary.starts_with(&format!("# ackproof: {headline}\n")), "{summary}");
    assert!(console.contains(&format!("\n{headline}; cells: 1, 1 known\n")), "{console}");
    assert!(console.contains("  known: redelivery_counts in client pulsar-client"), "{console}");
}

#[test]
fn junit_error_has_the_cause_as_its_type() {
    let xml = junit_text(&sample("inconclusive-each-cause"));
    for cell in sample("inconclusive-each-cause").cells {
        let attribute = format!("type=\"{}\"", cell.cause.unwrap());
        assert!(xml.contains(&attribute), "{attribute} is missing");
    }
}

/// The `Char` production of XML 1.0, which `quick-xml` does not enforce.
fn is_xml_char(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{d7ff}' | '\u{e000}'..='\u{fffd}' | '\u{10000}'..)
}

#[test]
fn every_junit_report_is_strict_xml() {
    for name in SAMPLES {
        let xml = junit_text(&sample(name));
        assert!(xml.chars().all(is_xml_char), "{name}");
        assert!(!junit_statuses(&xml).is_empty(), "{name}");
    }
}

#[test]
fn control_characters_and_noncharacters_are_not_xml() {
    assert!(!"a\u{0}".chars().all(is_xml_char));
    assert!(!"a\u{fffe}".chars().all(is_xml_char));
}

fn junit_with_every_code_point() -> String {
    let mut report = sample("known");
    let characters: Vec<char> = (0..0x1_1000u32).filter_map(char::from_u32).collect();
    report.cells[0].outcome = Outcome::Fail;
    let template = report.cells[0].clone();
    report.cells = characters
        .chunks(900)
        .map(|chunk| {
            let mut cell = template.clone();
            cell.reason = chunk.iter().collect();
            cell.id = chunk.iter().rev().collect();
            cell
        })
        .collect();
    junit_text(&report)
}

#[test]
fn junit_stays_valid_with_any_code_point_in_a_reason_or_id() {
    assert!(junit_with_every_code_point().chars().all(is_xml_char));
}

#[test]
fn megabytes_of_worker_output_are_truncated() {
    let mut report = sample("fail-with-lost-event");
    let huge = "\u{1b}é]]>".repeat(1 << 20);
    report.cells[0].reason = huge.clone();
    report.cells[0].findings[1].observed = huge.clone();
    report.cells[0].reproduce = huge;
    let texts = [junit_text(&report), markdown_text(&report), console_text(&report)];
    for text in texts {
        assert!(text.len() < 200_000, "{} bytes", text.len());
        assert!(text.contains("more characters)"));
    }
}

// --- Console and Markdown ------------------------------------------------------------------------

#[test]
fn control_characters_do_not_reach_the_terminal() {
    let report = sample("hostile-strings");
    let text = render_console(&report, None, Path::new("o\u{1b}[2Jut"), Style::Plain, false);
    let control_character = text.chars().find(|c| c.is_control() && *c != '\n');
    assert_eq!(control_character, None, "{text:?}");
    assert!(!text.contains('\u{202e}'));
    assert!(!text.lines().any(|line| line.starts_with("PASS")), "a forged line: {text}");
}

#[test]
fn only_escape_sequences_are_the_outcome_colours() {
    let report = sample("hostile-strings");
    let text = render_console(&report, None, Path::new("out"), Style::Coloured, false);
    let codes: Vec<_> = text.split('\u{1b}').skip(1).map(|rest| &rest[..4]).collect();
    assert!(!codes.is_empty());
    let is_red_or_reset = |code: &str| code.starts_with("[31m") || code.starts_with("[0m");
    assert!(codes.iter().copied().all(is_red_or_reset), "{codes:?}");
}

#[test]
fn redirected_output_has_no_colours() {
    let file = tempfile::tempfile().unwrap();
    assert_eq!(Style::for_stream(&file), Style::Plain);
}

/// Removes the indented code blocks and the code spans, in which markup has no effect.
fn without_code(markdown: &str) -> String {
    let lines = markdown.lines().filter(|line| !line.starts_with("    "));
    lines.map(|line| line.split('`').step_by(2).collect::<String>() + "\n").collect()
}

#[test]
fn external_text_cannot_inject_markdown() {
    let text = markdown_text(&sample("hostile-strings"));
    for tag in ["<script", "<img", "<b>"] {
        assert!(!without_code(&text).contains(tag), "{tag} in {text}");
    }
    assert!(!text.lines().any(|line| line.starts_with("## injected")));
    assert!(!text.lines().any(|line| line.starts_with("- fake")));
}

// --- JSON and its schema -------------------------------------------------------------------------

/// Implements the subset of JSON Schema that `report.schema.json` uses. `root` is the whole schema,
/// and `path` locates `value` in error messages.
fn schema_errors(schema: &Value, root: &Value, value: &Value, path: &str) -> Vec<String> {
    if let Some(reference) = schema.get("$ref").and_then(Value::as_str) {
        let target = root.pointer(reference.trim_start_matches('#')).unwrap();
        return schema_errors(target, root, value, path);
    }
    let mut errors = Vec::new();
    if let Some(expected) = schema.get("const")
        && expected != value
    {
        errors.push(format!("{path}: expected {expected}"));
    }
    if let Some(allowed) = schema.get("enum").and_then(Value::as_array)
        && !allowed.contains(value)
    {
        errors.push(format!("{path}: {value} is not listed"));
    }
    if let Some(forms) = schema.get("anyOf").and_then(Value::as_array)
        && forms.iter().all(|form| !schema_errors(form, root, value, path).is_empty())
    {
        errors.push(format!("{path}: fits none of the forms"));
    }
    errors.extend(type_error(schema, value, path));
    if value.is_object() {
        errors.extend(object_errors(schema, root, value, path));
    }
    if let Some(items) = value.as_array()
        && let Some(item_schema) = schema.get("items")
    {
        for (index, item) in items.iter().enumerate() {
            errors.extend(schema_errors(item_schema, root, item, &format!("{path}/{index}")));
        }
    }
    errors
}

fn type_error(schema: &Value, value: &Value, path: &str) -> Option<String> {
    let actual = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_u64() => "integer",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let is_allowed = match schema.get("type")? {
        Value::String(name) => name == actual,
        Value::Array(names) => names.iter().any(|name| name == actual),
        _ => false,
    };
    (!is_allowed).then(|| format!("{path}: {actual} is not allowed"))
}

fn object_errors(schema: &Value, root: &Value, value: &Value, path: &str) -> Vec<String> {
    let mut errors = Vec::new();
    let required = schema.get("required").and_then(Value::as_array);
    for key in required.into_iter().flatten().filter_map(Value::as_str) {
        if value.get(key).is_none() {
            errors.push(format!("{path}/{key}: missing"));
        }
    }
    for (key, field) in value.as_object().into_iter().flatten() {
        let field_path = format!("{path}/{key}");
        let declared = schema.get("properties").and_then(|properties| properties.get(key));
        match declared.or(schema.get("additionalProperties")) {
            Some(Value::Bool(false)) => errors.push(format!("{field_path}: not in the schema")),
            Some(subschema) => errors.extend(schema_errors(subschema, root, field, &field_path)),
            None => {}
        }
    }
    errors
}

fn report_schema() -> Value {
    let text = fs::read_to_string("fixtures/reports/report.schema.json").unwrap();
    serde_json::from_str(&text).unwrap()
}

fn json_report(name: &str) -> Value {
    serde_json::from_str(&render_json(&sample(name), None).unwrap()).unwrap()
}

#[test]
fn every_json_report_fits_the_published_schema() {
    let schema = report_schema();
    for name in SAMPLES {
        assert_eq!(schema_errors(&schema, &schema, &json_report(name), name), [""; 0]);
    }
}

#[test]
fn schema_rejects_invalid_reports() {
    let schema = report_schema();
    let errors_after = |edit: &dyn Fn(&mut Value)| {
        let mut report = json_report("fail-with-lost-event");
        edit(&mut report);
        schema_errors(&schema, &schema, &report, "").join("; ")
    };
    let errors = errors_after(&|report| {
        report["run"].as_object_mut().unwrap().remove("root_hash");
    });
    assert_eq!(errors, "/run/root_hash: missing");
    let errors = errors_after(&|report| report["cells"][0]["verdict"] = "pass".into());
    assert_eq!(errors, "/cells/0/verdict: not in the schema");
    let errors = errors_after(&|report| report["version"] = 1.into());
    assert_eq!(errors, "/version: expected 2");
    let errors = errors_after(&|report| report["cells"][0]["known"][0]["status"] = "gone".into());
    assert_eq!(errors, "/cells/0/known/0/status: \"gone\" is not listed");
    let errors = errors_after(&|report| report["cells"][0]["outcome"] = "passed".into());
    assert_eq!(errors, "/cells/0/outcome: \"passed\" is not listed");
    let errors = errors_after(&|report| report["cells"][0]["counts"]["effects"] = 17.into());
    assert_eq!(errors, "/cells/0/counts/effects: fits none of the forms");
}

/// Since the samples fit the schema, this proves that it has exactly the fields that serde writes.
#[test]
fn every_schema_object_is_closed_and_requires_all_its_properties() {
    fn assert_closed(schema: &Value, path: &str) {
        if let Some(properties) = schema.get("properties").and_then(Value::as_object) {
            assert_eq!(schema["additionalProperties"], Value::Bool(false), "{path} is open");
            let required = schema["required"].as_array().unwrap();
            let names: Vec<_> = properties.keys().map(|key| Value::from(key.as_str())).collect();
            let optional: Vec<_> =
                names.into_iter().filter(|name| !required.contains(name)).collect();
            let expected: &[&str] = match path {
                // Only a sweep has the first, and only the run of a service the second.
                "" => &["crash_map", "service"],
                // Only a pipeline has it.
                "/$defs/service_finding" => &["at_fault"],
                // Each is left out if the run has nothing for it.
                "/$defs/service" => &[
                    "allowed",
                    "clients",
                    "comparison",
                    "footprint",
                    "known_defects",
                    "rulings",
                    "upgrade_steps",
                ],
                // Only a failure has them.
                "/$defs/service/properties/risks/items" => &["settings"],
                // Only a question has them.
                "/$defs/service/properties/inconclusive/items" => &["settings"],
                "/$defs/service/properties/comparison" => &[
                    "accepted",
                    "clients",
                    "old_clients",
                    "unconfirmed_clients",
                    "untested_clients",
                ],
                // An entry that only explains a failure has none.
                "/$defs/known" => &["expires"],
                // Only a wrapper has it.
                "/$defs/clients/additionalProperties/items" => &["native"],
                _ => &[],
            };
            assert_eq!(optional, expected, "{path} should require the others");
        }
        for (key, subschema) in schema.as_object().into_iter().flatten() {
            assert_closed(subschema, &format!("{path}/{key}"));
        }
    }
    assert_closed(&report_schema(), "");
}

#[test]
fn json_report_round_trips() {
    for name in SAMPLES {
        let report = sample(name);
        let text = render_json(&report, None).unwrap();
        let parsed: Document = serde_json::from_str(&text).unwrap();
        assert_eq!(parsed, json_document(&report, None), "{name}");
    }
}

// --- Files ---------------------------------------------------------------------------------------

fn file_names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn output_directory_contains_only_the_reports() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("a/b");
    write_reports(&out, &sample("known"), None, TestNaming::Versioned, |_, _| Ok(())).unwrap();
    assert_eq!(file_names(&out), ["index.html", "junit.xml", "report.json", "summary.md"]);
    let first = fs::read(out.join("report.json")).unwrap();
    write_reports(&out, &sample("known"), None, TestNaming::Versioned, |_, _| Ok(())).unwrap();
    assert_eq!(fs::read(out.join("report.json")).unwrap(), first);
}

#[test]
fn unwritable_report_does_not_prevent_the_others() {
    let dir = tempfile::tempdir().unwrap();
    // A directory in the file's place makes the rename fail, even for root.
    fs::create_dir_all(dir.path().join("junit.xml/in-the-way")).unwrap();
    let error =
        write_reports(dir.path(), &sample("known"), None, TestNaming::Versioned, |_, _| Ok(()))
            .unwrap_err();
    assert!(error.to_string().starts_with("cannot write junit.xml: "), "{error}");
    assert_eq!(file_names(dir.path()), ["index.html", "junit.xml", "report.json", "summary.md"]);
    assert!(dir.path().join("junit.xml").is_dir());
}
