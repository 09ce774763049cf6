//! Drafts a message from the schema that the service decodes, and points to files that may have
//! samples.

use std::path::Path;

use serde_json::Value;

use super::names::{has_word, words};
use super::repository::{has_extension, read, stem};
use super::schemas::{self, Encoding, Input, MessageType};
use super::{Draft, Subject, addresses};
use crate::suite::definition::template::has_event_id;

pub(super) const DEFAULT_TEMPLATE: &str =
    r#"{"id":"{event}","customer":"{key}","amount":{amount}}"#;
const SAMPLE_WORDS: [&str; 4] = ["sample", "example", "event", "message"];
/// More types than this are not a useful choice, so only their files are named.
const MAX_SUGGESTED_TYPES: usize = 3;

pub(super) fn add_messages(draft: &mut Draft, subject: &Subject) {
    match schemas::find_input(subject) {
        Input::Known(message_type) => {
            draft.guess(&format!("the service consumes {}", message_type.describe(subject)));
            draft.set("message", &[&message_type.template]);
            if message_type.encoding != Encoding::Json {
                add_schema(draft, subject, &message_type);
            }
        }
        Input::Unknown(message_types) => {
            ask_for_message(draft, subject);
            suggest_types(draft, subject, &message_types);
        }
    }
    if let Some(file) = find_samples(subject) {
        draft.explain("If this file has messages for the service, use it instead of `message`");
        draft.suggest("samples", &subject.repository.relative(file));
        if let Some(field) = sample_id_field(&read(file)) {
            draft.suggest("event-id", &field);
        }
    }
    if let Some(file) = find_setup(subject) {
        draft.explain("If the events need these messages first, list all input topics in `topic`");
        draft.suggest("setup", &subject.repository.relative(file));
    }
}

fn ask_for_message(draft: &mut Draft, subject: &Subject) {
    draft.add_task("write a message that the service accepts, or set `samples` to an export");
    let files = subject.own_consumer_files();
    if !files.is_empty() {
        draft.comment(&format!("The consumer is in {}.", subject.list(&files)));
    }
    draft.comment("{event} is a unique id, {key} a shared key and {amount} a number.");
    draft.set("message", &[DEFAULT_TEMPLATE]);
}

fn suggest_types(draft: &mut Draft, subject: &Subject, message_types: &[MessageType]) {
    if message_types.len() > MAX_SUGGESTED_TYPES {
        let mut files: Vec<&Path> =
            message_types.iter().map(|found| found.file.as_path()).collect();
        files.sort();
        files.dedup();
        draft.explain(&format!("Its type may be defined in {}", subject.list(&files)));
    } else {
        for message_type in message_types {
            let description = message_type.describe(subject);
            draft.explain(&format!("If it consumes {description}, use this instead"));
            draft.suggest("message", &message_type.template);
            if message_type.encoding != Encoding::Json {
                let path = subject.repository.relative(&message_type.file);
                draft.suggest("message-schema", &message_type.source(&path));
            }
        }
    }
    if let Some(url) = addresses::registry_url(subject) {
        draft.explain("For Avro or Protobuf, set `message-schema` and this registry");
        draft.suggest("registry", &url);
    }
}

fn add_schema(draft: &mut Draft, subject: &Subject, message_type: &MessageType) {
    if !message_type.can_be_loaded() {
        draft.add_task("correct the schema, or add the folder of its types to message-schema");
        draft.suggest("message-schema", "order.avsc");
        return;
    }
    let source = message_type.source(&subject.repository.relative(&message_type.file));
    draft.guess("all input topics have this schema. If only one has it, write TOPIC=FILE");
    draft.set("message-schema", &[source]);
    if let Some(url) = addresses::registry_url(subject) {
        draft.set("registry", &[url]);
    } else if subject.variables().any(|(name, _)| has_word(name, &["registry"])) {
        draft.add_task("add a schema registry to the Compose file, and point the service at it");
        draft.suggest("registry", "http://registry:8081");
    }
}

/// Set-up messages name their topic, and are no events.
fn find_setup<'a>(subject: &Subject<'a>) -> Option<&'a Path> {
    subject.files(&["jsonl", "ndjson"]).into_iter().find(|file| {
        let text = read(file);
        let is_template = text.contains("{key}") && !has_event_id(&text);
        text.contains("\"topic\"") && (is_template || has_word(stem(file), &["setup", "seed"]))
    })
}

/// Most `.json` files are configuration, and an `appsettings.sample.json` is too.
fn find_samples<'a>(subject: &Subject<'a>) -> Option<&'a Path> {
    subject.files(&["jsonl", "ndjson", "json"]).into_iter().find(|file| {
        if has_extension(file, &["json"]) {
            return words(stem(file)).iter().all(|word| SAMPLE_WORDS.contains(&word.as_str()));
        }
        has_word(&subject.repository.relative(file), &SAMPLE_WORDS)
    })
}

/// The id field of the first sample, unless the file has placeholders for its ids.
fn sample_id_field(text: &str) -> Option<String> {
    if has_event_id(text) {
        return None;
    }
    let document = serde_json::Deserializer::from_str(text).into_iter::<Value>().next()?.ok()?;
    let sample = document.get(0).unwrap_or(&document);
    let value = match sample.get("value").or_else(|| sample.get("payload")) {
        Some(Value::String(json)) => serde_json::from_str::<Value>(json).ok()?,
        Some(value) if sample.get("topic").or_else(|| sample.get("key")).is_some() => value.clone(),
        _ => sample.clone(),
    };
    let fields: Vec<&str> = value.as_object()?.keys().map(String::as_str).collect();
    id_field(&fields).map(str::to_owned)
}

/// The field that most likely identifies an event. An id such as `customerId` is shared.
fn id_field<'f>(fields: &[&'f str]) -> Option<&'f str> {
    let rank = |field: &str| match words(field).join(" ").as_str() {
        "event id" | "message id" => Some(0),
        "id" | "uuid" => Some(1),
        "customer id" | "account id" | "user id" | "product id" | "tenant id" => None,
        name => name.ends_with(" id").then_some(2),
    };
    let ranked = fields.iter().filter_map(|&field| Some((rank(field)?, field)));
    ranked.min_by_key(|(rank, _)| *rank).map(|(_, field)| field)
}
