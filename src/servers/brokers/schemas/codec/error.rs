//! Why a message schema cannot be loaded, or a message does not fit it.

use std::path::PathBuf;

use super::mismatch::{MAX_DEPTH, Mismatch};
use crate::names::user_file::ReadProblem;
use crate::suite::loading::parse::DocumentError;

const FOLDER_ADVICE: &str = "pass its folder as a further message schema";
const BUILD_ADVICE: &str = "pass a descriptor set, from `buf build -o set.binpb` or \
    `protoc --include_imports -o set.binpb FILE`";
const UNDEFINED: &str = "no .avsc file near it defines the type";

#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemaError {
    #[error("message schema `{entry}`: {problem}")]
    Load { entry: String, problem: LoadError },
    #[error("a message of topic {topic} {misfit}")]
    Output { topic: String, misfit: Misfit },
}

/// The caller names the message.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("does not fit {schema}: {mismatch}")]
pub(crate) struct Misfit {
    pub(super) schema: String,
    pub(super) mismatch: Mismatch,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    #[error(
        "expected [TOPIC=]FILE[#MESSAGE], with an .avsc or .proto file or a descriptor set \
         (.binpb, .desc), an existing folder of imports, or on Pulsar json:FILE or string"
    )]
    UnknownFormat,
    #[error("a folder only supplies imports: also pass the file of the message")]
    OnlyFolders,
    #[error(
        "its topic already has one: write TOPIC=FILE, once for each topic, and pass imports as \
         their folder"
    )]
    SecondSchema,
    #[error("cannot read it: {0}")]
    Unreadable(#[from] ReadProblem),
    #[error(transparent)]
    Syntax(DocumentError),
    #[error("{0}: {1}")]
    InFile(PathBuf, Box<LoadError>),

    #[error("Pulsar defines a JSON schema in Avro's notation: give an .avsc file")]
    NotAvro,
    #[error("convert it to .avsc files with `avro-tools idl2schemata`")]
    AvroIdl,
    #[error("invalid JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("invalid Avro schema: {0}")]
    Avro(#[from] apache_avro::Error),
    #[error("it is a registry's response: save the output of `jq -r .schema`")]
    RegistryResponse,
    #[error("name one of its types as FILE#MESSAGE: {names}")]
    TypeNotChosen { names: String },
    #[error("its types are nested more than {MAX_DEPTH} levels deep")]
    TooDeep,
    #[error(r#"`{0}` is no type by itself: write {{"type": "{0}", …}}"#)]
    BareComplexType(String),
    #[error("the type `{0}` has two different definitions")]
    Redefined(String),
    #[error("the type `{0}` differs between {1} and {2}: for the right one, {FOLDER_ADVICE}")]
    Ambiguous(String, PathBuf, PathBuf),
    #[error("{UNDEFINED} `{name}`: correct the name, or {FOLDER_ADVICE}")]
    Undefined { name: String },
    #[error("{UNDEFINED} `{name}`: did you mean `{similar}`?")]
    OtherNamespace { name: String, similar: String },
    #[error("{UNDEFINED} `{name}`: {FOLDER_ADVICE}, or correct {cause}")]
    IncompleteSearch { name: String, cause: String },

    #[error("its name is not UTF-8")]
    FileName,
    /// Only the debug form of the error has its line and column.
    #[error("{0:?}")]
    Protobuf(#[from] protox::Error),
    #[error(
        "{error:?}. Imports that were not found: {names}. For each one with types, \
         {FOLDER_ADVICE}, as for `protoc -I`, or {BUILD_ADVICE}"
    )]
    MissingImports { error: protox::Error, names: String },
    #[error("it imports more than {0} files: {BUILD_ADVICE}")]
    TooManyImports(usize),
    #[error("{0} has a Protobuf edition, which ackproof cannot compile: {BUILD_ADVICE}")]
    EditionInSource(String),
    #[error("{0} must use proto2, proto3, or edition 2023 or 2024")]
    UnknownEdition(String),
    #[error("it was not compiled")]
    NotCompiled,
    #[error(transparent)]
    Descriptor(#[from] prost_reflect::DescriptorError),
    #[error(transparent)]
    Transcoding(#[from] prost_reflect::prost::DecodeError),
    #[error("it is damaged or has another format: {BUILD_ADVICE}")]
    DamagedSet,
    #[error("{0}: {BUILD_ADVICE}")]
    InvalidSet(prost_reflect::DescriptorError),
    #[error("`{0}` is not a valid entry of a map")]
    MapEntry(String),
    #[error("it defines no message")]
    NoMessage,
    #[error("name one of its messages as FILE#MESSAGE: {names}")]
    MessageNotChosen { names: String },
}
