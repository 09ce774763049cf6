//! The reasons why the options that describe messages are refused, and their wording.

use std::path::{Path, PathBuf};

use super::MAX_MESSAGE_BYTES;
use super::export::Format;
use super::export::error::ExportError;
use super::export::event_id::MissingId;
use crate::names::user_file::ReadProblem;
use crate::servers::brokers::schemas::{Misfit, SchemaError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum MessageError {
    #[error("{option} `{}`: {problem}", .file.display())]
    InFile { option: &'static str, file: PathBuf, problem: Box<MessageError> },
    #[error("cannot read it: {0}")]
    Unreadable(ReadProblem),
    #[error("{}", .problem.describe(.option))]
    InvalidExport { option: &'static str, problem: ExportError },
    #[error("message {number} exceeds {} bytes: remove it", MAX_MESSAGE_BYTES)]
    MessageTooLarge { number: usize },
    #[error("message {number} has no value")]
    MissingValue { number: usize },
    #[error("message {number} has the topic `{}`: add it to --topic", .topic.escape_debug())]
    UnlistedTopic { number: usize, topic: String },
    #[error("message {number} is binary, and {problem}")]
    Undecodable { number: usize, problem: Misfit },
    #[error("read as {}, {problem}", .format.description())]
    MissingId { format: Format, problem: MissingId },
    #[error(
        "no sample has a literal string or integer at --entity-id `{0}`: name a JSON field of the \
         value such as `order.id`, `header:NAME` or `key`, other than that of --event-id"
    )]
    MissingEntityId(String),
    #[error(
        "--message has no event id placeholder: add {{event}}, {{integer}} or {{uuid}} to it, to \
         --key or to a --header"
    )]
    MissingIdPlaceholder,
    #[error("{0}")]
    Schema(String),
    #[error(transparent)]
    SchemaFile(#[from] SchemaError),
    #[error("Pulsar keeps its own schemas: remove --registry")]
    RegistryOnPulsar,
    #[error("Kafka needs no schema for text: remove --message-schema `{0}`")]
    TextSchemaOnKafka(String),
    #[error("{0} cannot be used with --producer")]
    OptionWithProducer(&'static str),
    #[error("--producer needs a different --event-id in each sample")]
    SharedIdWithProducer,
    #[error("--producer cannot be given a tombstone: remove it")]
    TombstoneWithProducer,
    #[error("{0} needs all samples in the first --topic")]
    OptionWithFurtherTopics(&'static str),
    #[error("--message-schema on Pulsar needs `--workers rust`")]
    UnsupportedSchema,
    #[error("the samples have tombstones: pass `--workers rust`")]
    UnsupportedTombstones,
    #[error("the samples have further topics: pass `--workers rust`")]
    UnsupportedTopics,
    #[error(
        "the samples have binary keys or headers, which need `--broker kafka` and `--workers rust`"
    )]
    UnsupportedRawFields,
}

impl MessageError {
    /// Adds the file that has this problem, and the option that names it.
    pub(super) fn in_file(self, option: &'static str, file: &Path) -> Self {
        Self::InFile { option, file: file.to_owned(), problem: Box::new(self) }
    }
}
