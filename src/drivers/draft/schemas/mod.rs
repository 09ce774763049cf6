//! Finds the message types that a repository defines, and ranks them for a service.

mod asyncapi;
mod avro;
mod documents;
mod json_schema;
mod protobuf;
mod shape;

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use self::documents::{Documents, Node};
use self::shape::Shape;
use super::Subject;
use super::names::{has_word, words};
use super::repository::{has_extension, read, stem};
use crate::brokers::schemas::{TopicSchemas, linked_schema};

/// Bounds the time that a repository full of schemas takes.
const MAX_FILES: usize = 500;
/// These parts of a name say nothing about the content.
const GENERIC_WORDS: [&str; 6] = ["schema", "value", "event", "message", "payload", "v1"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Json,
    Avro,
    Protobuf,
}

/// What its definition says about the use of a type, from the least likely input to the likeliest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Usage {
    /// Defined beside a gRPC service.
    Rpc,
    /// A field of another message.
    Part,
    Sent,
    Unknown,
    Received,
}

pub(super) struct MessageType {
    name: String,
    pub(super) file: PathBuf,
    pub(super) encoding: Encoding,
    pub(super) template: String,
    usage: Usage,
}

impl MessageType {
    /// `None` if no field can have the event id.
    fn new(name: &str, file: &Path, encoding: Encoding, shape: &Shape) -> Option<Self> {
        Some(Self {
            name: name.to_owned(),
            file: file.to_owned(),
            encoding,
            template: shape.template()?,
            usage: Usage::Unknown,
        })
    }

    pub(super) fn describe(&self, subject: &Subject) -> String {
        format!("`{}` of {}", self.name, subject.repository.relative(&self.file))
    }

    /// The value of `message-schema`, with this spelling of the file's path.
    pub(super) fn source(&self, path: &str) -> String {
        match self.encoding {
            Encoding::Protobuf => format!("{path}#{}", self.name),
            Encoding::Json | Encoding::Avro => path.to_owned(),
        }
    }

    pub(super) fn can_be_loaded(&self) -> bool {
        TopicSchemas::load(&[self.source(&self.file.to_string_lossy())], &[]).is_ok()
    }

    /// How many words of its name a text has in a row: all of them, or zero.
    fn words_mentioned_in(&self, text_words: &[String]) -> usize {
        let mut name = words(&self.name);
        name.retain(|word| !GENERIC_WORDS.contains(&word.as_str()));
        let is_mentioned =
            !name.is_empty() && text_words.windows(name.len()).any(|window| window == name);
        if is_mentioned { name.len() } else { 0 }
    }
}

/// The likeliest input of the service comes first.
pub(super) fn find(subject: &Subject) -> Vec<MessageType> {
    let mut documents = Documents::new(subject.repository);
    let mut found = Vec::new();
    for file in subject.files(&["avsc", "proto"]).into_iter().take(MAX_FILES) {
        if has_extension(file, &["proto"]) {
            found.extend(protobuf::message_types(file));
        } else if words(stem(file)).last().is_some_and(|word| word != "key") {
            let linked = linked_schema(file).map(|value| Node { file: file.to_path_buf(), value });
            // Without one of its types, a schema still shows the other fields.
            let schema = linked.ok().or_else(|| documents.open(file));
            found.extend(schema.as_ref().and_then(avro::message_type));
        }
    }
    for file in subject.files(&["json", "yaml", "yml"]).into_iter().take(MAX_FILES) {
        let text = read(file);
        if text.contains("asyncapi") {
            found.extend(asyncapi::message_types(&mut documents, file));
        } else if json_schema::may_describe_message(&subject.repository.relative(file), &text) {
            found.extend(json_schema::message_type(&mut documents, file));
        }
    }
    rank(subject, found)
}

fn rank(subject: &Subject, mut found: Vec<MessageType>) -> Vec<MessageType> {
    let code: String = subject.consumer_files.iter().copied().map(read).collect();
    let mut code_words = words(&code);
    let topics = subject.variables().filter(|(name, _)| has_word(name, &["topic"]));
    code_words.extend(topics.flat_map(|(_, value)| words(value)));
    code_words.retain(|word| !GENERIC_WORDS.contains(&word.as_str()));
    let decodes_protobuf = protobuf::is_decoded_by(&code);
    found.retain(|found| found.usage != Usage::Rpc || decodes_protobuf);
    found.sort_by_cached_key(|found| {
        let closeness = subject.sources.closeness(&found.file);
        let is_declared_input = found.usage == Usage::Received && closeness.is_some();
        let mentioned = found.words_mentioned_in(&code_words);
        // A consumer often names the types that it publishes too, but usually after its input.
        let position = Reverse(first_use(&code, &found.name));
        Reverse((is_declared_input, mentioned > 0, found.usage, position, mentioned, closeness))
    });
    found
}

/// The first line that has a name and is no import.
fn first_use(code: &str, name: &str) -> usize {
    let is_use = |line: &str| {
        let mut identifiers = line.split(|c: char| !c.is_alphanumeric());
        !line.contains("import ") && identifiers.any(|identifier| identifier == name)
    };
    code.lines().position(is_use).unwrap_or(usize::MAX)
}
