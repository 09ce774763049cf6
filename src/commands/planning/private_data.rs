//! Registers the private data that a service gets without the plan's `env`: the text of its samples
//! and seed data, and the variables of the shell and of its `.env` file.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::checks::completion::limits::ERROR_WORDS;
use crate::evidence::secrets;
use crate::host::env::dotenv;
use crate::host::env::round::PerRound;
use crate::host::env::settings::keeps_rows_readable;
use crate::plan::Plan;
use crate::servers::effects::postgres::migrations;
use crate::suite::definition::program::{SampleMessage, ServiceSpec, read_samples_file};

/// The runner looks for these in a service's log, besides the words of errors.
const LOG_WORDS: &str = "failure info debug trace warn warning unknown topic or partition";

/// A command plans many times, and a dump can be large.
static REGISTERED: PerRound<BTreeSet<Source>> = PerRound::new(BTreeSet::new());

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Samples { inputs: String, file: Option<String> },
    Schema(String),
    Variables { directory: Option<String> },
}

fn is_new(source: Source) -> bool {
    REGISTERED.lock().insert(source)
}

pub(super) fn register(plan: &Plan) {
    let programs = Vec::from_iter(plan.units.iter().flat_map(|unit| unit.services()));
    if programs.is_empty() {
        return;
    }
    protect_names(plan, &programs);
    let mut imports_data = false;
    for program in &programs {
        imports_data |= register_samples(program);
        imports_data |= register_schema(program);
        imports_data |= has_unread_data(program);
    }
    if imports_data && !keeps_rows_readable() {
        secrets::conceal_imported_text();
    }
    // These come last, because a variable can have the name of a table.
    for program in &programs {
        if is_new(Source::Variables { directory: program.directory.clone() }) {
            secrets::inherited_values().iter().for_each(|value| secrets::register_inherited(value));
            for (_, value) in dotenv::variables(program.directory.as_deref()) {
                secrets::register_inherited(&value);
            }
        }
    }
}

fn protect_names(plan: &Plan, services: &[&ServiceSpec]) {
    for word in ERROR_WORDS.split(' ').chain(LOG_WORDS.split(' ')) {
        for ending in ["", "s", "ed"] {
            secrets::protect_name(&format!("{word}{ending}"));
        }
    }
    // Stack traces have this path, and CI variables have the name of the repository in it.
    secrets::protect_name(&std::env::current_dir().unwrap_or_default().to_string_lossy());
    plan.cells.iter().for_each(|cell| secrets::protect_name(&cell.id));
    for service in services {
        let topics = service.topics.iter().chain(&service.outputs).chain(&service.dlq);
        let names = topics.chain(&service.group).chain(&service.database_name);
        names.for_each(|name| secrets::protect_name(name));
    }
}

/// Whether a store can have rows that ackproof did not load, and so cannot recognise.
fn has_unread_data(service: &ServiceSpec) -> bool {
    service.compose.is_some() || !service.migrate.is_empty() || !service.probes.is_empty()
}

/// Returns whether there are new samples with content.
fn register_samples(service: &ServiceSpec) -> bool {
    let file = service.samples_file.clone();
    if !is_new(Source::Samples { inputs: service.inputs_reference(), file }) {
        return false;
    }
    // An unreadable file is reported before the run starts.
    let saved_samples = service.samples_file.as_deref().map(read_samples_file);
    let saved_samples = saved_samples.and_then(Result::ok).unwrap_or_default();
    let mut has_content = service.samples_file.is_some();
    for (number, sample) in (1..).zip(service.samples.iter().chain(&saved_samples)) {
        for (place, text) in texts_of(sample) {
            secrets::register_origin(number, place, &text);
            has_content = true;
        }
    }
    has_content
}

/// The value, the key and the headers, each with its name. Binary ones have text between controls.
fn texts_of(sample: &SampleMessage) -> Vec<(&str, String)> {
    let mut texts = Vec::new();
    texts.extend(sample.value.clone().map(|value| ("value", value)));
    texts.extend(sample.key.clone().map(|key| ("key", key)));
    texts.extend(sample.headers.iter().map(|(name, value)| (name.as_str(), value.clone())));
    let value = sample.base64.iter().map(|encoded| ("value", encoded));
    let key = sample.key_base64.iter().map(|encoded| ("key", encoded));
    let headers = sample.raw_headers.iter().map(|header| (header.name.as_str(), &header.base64));
    for (place, encoded) in value.chain(key).chain(headers) {
        let bytes = STANDARD.decode(encoded).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let parts = text.split(|c: char| c.is_control() || c == char::REPLACEMENT_CHARACTER);
        texts.extend(parts.map(|part| (place, part.to_owned())));
    }
    texts
}

/// Returns whether a new schema has text in its rows.
fn register_schema(service: &ServiceSpec) -> bool {
    if service.schema.is_empty() || !is_new(Source::Schema(service.schema.clone())) {
        return false;
    }
    // An unreadable schema is reported before the run starts.
    let Ok(schema) = migrations::read(&service.schema) else { return true };
    let mut text = String::new();
    for statement in schema.scripts.iter().flat_map(|script| &script.statements) {
        text.extend([statement.sql.trim_end_matches(';'), ";\n"]);
        if let Some(rows) = &statement.data {
            text.extend([rows.as_str(), "\\.\n"]);
        }
    }
    secrets::register_dump(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_and_a_schema_with_rows_are_imported_data() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("schema.sql");
        let sql = "CREATE TABLE users (name text);\nCOPY users FROM stdin;\nAda\n\\.\n";
        std::fs::write(&file, sql).expect("a file");
        let key_base64 = Some(STANDARD.encode(b"\x00\x04Omar"));
        let service = ServiceSpec {
            schema: file.display().to_string(),
            samples: vec![SampleMessage { key_base64, ..SampleMessage::default() }],
            ..ServiceSpec::default()
        };
        assert!(register_samples(&service) && register_schema(&service));
        secrets::conceal_imported_text();
        let shown = secrets::redact_log("Omar pays Ada");
        assert!(shown.starts_with("<sample 1: key> pays <table users: name #"), "{shown}");
    }
}
