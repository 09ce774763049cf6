//! Finds the message types that a repository defines, and the one that a service consumes.

mod asyncapi;
mod avro;
mod code;
mod documents;
mod json_schema;
mod protobuf;
mod shape;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use self::code::Names;
use self::documents::{Documents, Node};
use self::shape::Shape;
use super::names::words;
use super::repository::{SOURCE_EXTENSIONS, has_extension, read, stem};
use super::{Subject, prefer};
use crate::servers::brokers::schemas::{TopicSchemas, linked_schema};

/// Bounds the time that a repository full of schemas takes.
const MAX_FILES: usize = 500;
const SETTINGS_EXTENSIONS: [&str; 7] = ["yaml", "yml", "properties", "xml", "gradle", "kts", "txt"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    Json,
    Avro,
    Protobuf,
}

/// What its definition says about the use of a type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Usage {
    /// Defined beside a gRPC service.
    Rpc,
    /// A field of another message.
    Part,
    Sent,
    Unknown,
    Received,
}

pub(super) enum Input {
    /// The service's own files show that it consumes this type, and no other.
    Known(MessageType),
    /// The service may consume one of these, or none of them.
    Unknown(Vec<MessageType>),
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

    /// Whether these include its name or that of its file.
    fn is_among(&self, names: &BTreeSet<String>) -> bool {
        let file_name = self.file.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        names.contains(&self.name) || names.contains(file_name)
    }
}

pub(super) fn find_input(subject: &Subject) -> Input {
    let mut types = defined_types(subject);
    let own_names = Names::in_files(&subject.own_consumer_files());
    let is_input = |found: &MessageType| {
        let is_declared = found.usage == Usage::Received && subject.owns(&found.file);
        is_declared || found.is_among(&own_names.decoded) && !subject.is_foreign(&found.file)
    };
    let has_input = types.iter().any(is_input);
    if has_input {
        types.retain(is_input);
    } else {
        let names = Names::in_files(&subject.consumer_files).all;
        types.retain(|found| matches!(found.usage, Usage::Unknown | Usage::Received));
        types.retain(|found| found.is_among(&names) || !subject.is_foreign(&found.file));
        prefer(&mut types, |found| found.is_among(&names));
    }
    // A producer and its consumer often have a copy of the schema each.
    types.sort_by_cached_key(|found| found.name.clone());
    types.dedup_by(|a, b| a.name == b.name && a.encoding == b.encoding && a.template == b.template);
    if has_input && types.len() == 1 && uses_format(subject, types[0].encoding) {
        return Input::Known(types.remove(0));
    }
    Input::Unknown(types)
}

/// A class for JSON may have the same name as the type of a schema.
fn uses_format(subject: &Subject, encoding: Encoding) -> bool {
    let markers: &[&str] = match encoding {
        Encoding::Json => return true,
        Encoding::Avro => &["avro", "avsc"],
        Encoding::Protobuf => &["protobuf", "_pb", "prost", "parsefrom"],
    };
    let mut files = subject.files(&[&SOURCE_EXTENSIONS[..], &SETTINGS_EXTENSIONS[..]].concat());
    files.retain(|file| subject.owns(file));
    files.into_iter().any(|file| {
        let text = read(file).to_ascii_lowercase();
        markers.iter().any(|marker| text.contains(marker))
    })
}

/// Lists the repository's message types, starting with the service's own.
fn defined_types(subject: &Subject) -> Vec<MessageType> {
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
    found.retain(|found| !subject.repository.is_test(&found.file));
    found
}
