//! Guesses a service's messages: sample files, Avro and Protobuf schemas, and a template.

use std::path::Path;

use serde_json::Value;

use super::topics::{Name, Topics};
use super::{Draft, Subject, addresses, has_word, words};
use crate::suite::template::has_event_id;

const DEFAULT_TEMPLATE: &str = r#"{"id":"{event}","customer":"{key}","amount":{amount}}"#;
const SAMPLE_WORDS: [&str; 5] = ["sample", "example", "event", "message", "test"];
const SETUP_WORDS: [&str; 2] = ["setup", "seed"];
/// A field with one of these in its name refers to something that several events share.
const KEY_WORDS: [&str; 6] = ["id", "key", "customer", "account", "user", "sku"];

pub(super) struct TopicSchema {
    pub(super) topic: String,
    file: String,
}

/// The words of a file's name, without the suffix of a registry's subject.
fn file_words(file: &str) -> Vec<String> {
    let stem = Path::new(file).file_stem().unwrap_or_default();
    let mut file_words = words(&stem.to_string_lossy());
    file_words.retain(|word| word != "value");
    file_words
}

/// Pairs topics with schema files of the same name, and then input topics with similar ones.
pub(super) fn match_schemas(subject: &Subject, topics: &Topics) -> Vec<TopicSchema> {
    let mut files: Vec<&str> = subject.repository.with_extension(&["avsc", "proto"]).collect();
    files.retain(|file| file_words(file).last().is_some_and(|word| word != "key"));
    let mut schemas: Vec<TopicSchema> = Vec::new();
    let mut pair = |topic: &Name, fits: fn(&[String], &[String]) -> bool| {
        let topic_words = words(&topic.value);
        let position = files.iter().position(|file| fits(&topic_words, &file_words(file)));
        if let Some(index) = position
            && schemas.iter().all(|schema| schema.topic != topic.value)
        {
            let file = files.remove(index).to_owned();
            schemas.push(TopicSchema { topic: topic.value.clone(), file });
        }
    };
    for topic in topics.inputs.iter().chain(&topics.outputs) {
        pair(topic, |topic_words, file_words| topic_words == file_words);
    }
    for topic in &topics.inputs {
        pair(topic, share_a_subject);
    }
    // A lone `.proto` file is as likely to describe a gRPC API.
    if let ([file], [topic]) = (files.as_slice(), topics.inputs.as_slice())
        && schemas.is_empty()
        && file.ends_with(".avsc")
    {
        schemas.push(TopicSchema { topic: topic.value.clone(), file: (*file).to_owned() });
    }
    schemas
}

fn share_a_subject(topic_words: &[String], file_words: &[String]) -> bool {
    let is_specific = |word: &&String| !["event", "message", "v1"].contains(&word.as_str());
    topic_words.iter().filter(is_specific).any(|word| file_words.contains(word))
}

pub(super) fn add_schemas(draft: &mut Draft, subject: &Subject, schemas: &[TopicSchema]) {
    let registry = addresses::registry_url(subject);
    if schemas.is_empty() {
        let avro_file = subject.repository.with_extension(&["avsc"]).next();
        if avro_file.is_some() || registry.is_some() {
            draft
                .add_task("if a topic has Avro or Protobuf messages, name its schema and registry");
            draft.suggest("message-schema", avro_file.unwrap_or("order.avsc"));
            draft.suggest("registry", registry.as_deref().unwrap_or("http://registry:8081"));
        }
        return;
    }
    draft.guess("these files have the schemas of these topics");
    let entry = |schema: &TopicSchema| (schema.topic.clone(), vec![schema.file.clone()]);
    draft.set_mapping("message-schema", &schemas.iter().map(entry).collect::<Vec<_>>());
    if let Some(url) = registry {
        draft.guess("the schema registry of the project");
        draft.set("registry", &[url]);
    } else if subject.service.variables().any(|(name, _)| has_word(name, &["registry"])) {
        draft.add_task("add a schema registry to the Compose file, and point the service at it");
        draft.suggest("registry", "http://registry:8081");
    }
}

pub(super) fn add_messages(
    draft: &mut Draft,
    subject: &Subject,
    topics: &Topics,
    schemas: &[TopicSchema],
) {
    let repository = &subject.repository;
    let setup = find_setup(subject, topics);
    let first_topic = topics.inputs.first().map_or("", |topic| topic.value.as_str());
    let schema = schemas.iter().find(|schema| schema.topic == first_topic);
    let from_schema =
        schema.and_then(|schema| Some((&schema.file, template(&repository.read(&schema.file))?)));
    if let Some(file) = find_samples(subject, first_topic, setup) {
        draft.guess("this file has messages for the service");
        draft.set("samples", &[file]);
        if let Some(field) = sample_id_field(&repository.read(file)) {
            draft.guess("this field identifies an event");
            draft.set("event-id", &[field]);
        }
    } else if let Some((file, message)) = from_schema {
        draft.guess(&format!("a message with the fields of {file}"));
        draft.set("message", &[message]);
    } else {
        draft.add_task("write a message that the service accepts, or set `samples` to an export");
        draft.set("message", &[DEFAULT_TEMPLATE]);
    }

    if let Some(file) = setup {
        draft.guess("the service must handle these messages before the events");
        draft.set("setup", &[file]);
    } else if let Some(other) = topics.inputs.get(1) {
        let topic = &other.value;
        draft.add_task(&format!(
            "if the events need data from `{topic}`, put lines like this in a file"
        ));
        draft.comment(&format!(
            r#"  {{"topic": "{topic}", "key": "{{key}}", "value": {{"id": "{{key}}"}}}}"#
        ));
        draft.suggest("setup", "setup.jsonl");
    }
}

/// A file without a `topic` field would be published to the first topic.
fn find_setup<'s>(subject: &'s Subject<'_>, topics: &Topics) -> Option<&'s str> {
    subject.repository.with_extension(&["jsonl", "ndjson"]).find(|file| {
        let mut other_topics = topics.inputs.iter().skip(1);
        let is_named = has_word(file, &SETUP_WORDS)
            || other_topics.any(|topic| words(&topic.value) == file_words(file));
        is_named && subject.repository.read(file).contains("\"topic\"")
    })
}

fn find_samples<'s>(subject: &'s Subject<'_>, topic: &str, setup: Option<&str>) -> Option<&'s str> {
    let mut files: Vec<&str> =
        subject.repository.with_extension(&["jsonl", "ndjson", "json"]).collect();
    files.retain(|file| Some(*file) != setup && !has_word(file, &SETUP_WORDS));
    // Most `.json` files are configuration, and an `appsettings.sample.json` is too.
    let is_lines = |file: &str| !file.ends_with(".json");
    let is_for_topic = |file: &str| share_a_subject(&words(topic), &file_words(file));
    let of_topic = files.iter().copied().find(|&file| {
        is_for_topic(file) && (is_lines(file) || has_word(file, &["sample", "example"]))
    });
    let is_general = |file: &&str| {
        let is_samples = file_words(file).iter().all(|word| has_word(word, &SAMPLE_WORDS));
        is_samples && (is_lines(file) || has_word(file, &["sample"]))
    };
    of_topic.or_else(|| files.iter().copied().find(is_general))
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

/// A message template for an Avro record. `None` if no field can have the event id.
fn template(schema: &str) -> Option<String> {
    let record: Value = serde_json::from_str(schema).ok()?;
    Some(record_template(&record, true)).filter(|text| has_event_id(text))
}

fn record_template(record: &Value, has_id: bool) -> String {
    let fields = record["fields"].as_array().map(Vec::as_slice).unwrap_or_default();
    let names: Vec<&str> = fields.iter().filter_map(|field| field["name"].as_str()).collect();
    let id = id_field(&names).filter(|_| has_id);
    let mut entries = Vec::new();
    for field in fields {
        let name = field["name"].as_str().unwrap_or_default();
        let value = value_template(name, &field["type"], id == Some(name));
        entries.push(format!("{}:{value}", field["name"]));
    }
    format!("{{{}}}", entries.join(","))
}

fn value_template(field: &str, avro_type: &Value, is_id: bool) -> String {
    if let Some(branches) = avro_type.as_array() {
        let branch = branches.iter().find(|branch| branch.as_str() != Some("null"));
        return value_template(field, branch.unwrap_or(&Value::Null), is_id);
    }
    let type_name = avro_type.as_str().or_else(|| avro_type["type"].as_str()).unwrap_or_default();
    let logical_type = avro_type["logicalType"].as_str().unwrap_or_default();
    let text = match type_name {
        "record" => return record_template(avro_type, false),
        "enum" => return avro_type["symbols"][0].to_string(),
        "string" if logical_type == "uuid" => r#""{uuid}""#,
        "string" if is_id => r#""{event}""#,
        "string" if has_word(field, &KEY_WORDS) => r#""{key}""#,
        "string" => r#""text""#,
        "int" | "long" if is_id => "{integer}",
        "int" | "long" if !logical_type.is_empty() || has_word(field, &KEY_WORDS) => "1",
        "int" | "long" | "float" | "double" => "{amount}",
        "boolean" => "false",
        "array" => "[]",
        "map" => "{}",
        _ => "null",
    };
    text.to_owned()
}
