//! Drafts a message from a schema, and points to files that may have samples.

use std::path::Path;

use serde_json::Value;

use super::names::{has_word, words};
use super::repository::{SOURCE_EXTENSIONS, has_extension, read, stem};
use super::schemas::{self, Encoding, MessageType};
use super::{Draft, Subject, addresses};
use crate::suite::template::has_event_id;

const DEFAULT_TEMPLATE: &str = r#"{"id":"{event}","customer":"{key}","amount":{amount}}"#;
const SAMPLE_WORDS: [&str; 4] = ["sample", "example", "event", "message"];
const SETTINGS_EXTENSIONS: [&str; 7] = ["yaml", "yml", "properties", "xml", "gradle", "kts", "txt"];
const MAX_ALTERNATIVES: usize = 5;

pub(super) fn add_messages(draft: &mut Draft, subject: &Subject) {
    let message_types = schemas::find(subject);
    let likeliest = message_types.first();
    let samples = find_samples(subject);
    if let Some(message_type) = likeliest {
        draft.guess(&format!("the service consumes {}", message_type.describe(subject)));
        for other in message_types.iter().skip(1).take(MAX_ALTERNATIVES) {
            draft.comment(&format!("The project also has {}.", other.describe(subject)));
        }
        draft.set("message", &[&message_type.template]);
    } else {
        draft.add_task("write a message that the service accepts, or set `samples` to an export");
        if let Some(file) = subject.consumer_files.first() {
            draft.comment(&format!("The consumer is in {}.", subject.repository.relative(file)));
        }
        draft.comment("{event} is a unique id, {key} a shared key and {amount} a number.");
        draft.set("message", &[DEFAULT_TEMPLATE]);
    }
    if let Some(file) = samples {
        draft.explain("If this file has messages for the service, use it instead of `message`");
        draft.suggest("samples", &subject.repository.relative(file));
        if let Some(field) = sample_id_field(&read(file)) {
            draft.suggest("event-id", &field);
        }
    }
    add_encoding(draft, subject, likeliest);
    if let Some(file) = find_setup(subject) {
        draft.explain("If the events need these messages first, list all input topics in `topic`");
        draft.suggest("setup", &subject.repository.relative(file));
    }
}

fn add_encoding(draft: &mut Draft, subject: &Subject, message_type: Option<&MessageType>) {
    let registry = addresses::registry_url(subject);
    let encoded = message_type.filter(|found| found.encoding != Encoding::Json);
    let Some(message_type) = encoded else {
        if let Some(url) = registry {
            draft.explain("If the messages are Avro or Protobuf, name their schema and registry");
            draft.suggest("message-schema", "order.avsc");
            draft.suggest("registry", &url);
        }
        return;
    };
    let source = message_type.source(&subject.repository.relative(&message_type.file));
    if !message_type.can_be_loaded() {
        draft.add_task("correct the schema, or add the folder of its types to message-schema");
        draft.suggest("message-schema", "order.avsc");
        return;
    }
    if registry.is_none() && !may_decode(subject, message_type.encoding) {
        draft.explain("The service's files do not mention this format, so it gets JSON");
        draft.suggest("message-schema", &source);
        return;
    }
    draft.guess("all input topics have this schema. If only one has it, write TOPIC=FILE");
    draft.set("message-schema", &[source]);
    if let Some(url) = registry {
        draft.set("registry", &[url]);
    } else if subject.variables().any(|(name, _)| has_word(name, &["registry"])) {
        draft.add_task("add a schema registry to the Compose file, and point the service at it");
        draft.suggest("registry", "http://registry:8081");
    }
}

/// False if the consumer's code is here, and none of its files mentions the format.
fn may_decode(subject: &Subject, encoding: Encoding) -> bool {
    let marks: &[&str] = match encoding {
        Encoding::Json => return true,
        Encoding::Avro => &["avro", "avsc"],
        Encoding::Protobuf => &["protobuf", "_pb", "prost", "parsefrom"],
    };
    let mut files = subject.files(&[&SOURCE_EXTENSIONS[..], &SETTINGS_EXTENSIONS[..]].concat());
    files.retain(|file| subject.sources.contains(file));
    let mentions_format = |file: &Path| {
        let text = read(file).to_ascii_lowercase();
        marks.iter().any(|mark| text.contains(mark))
    };
    subject.consumer_files.is_empty() || files.into_iter().any(mentions_format)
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
