//! Converts messages between JSON and Avro or Protobuf. A value is converted exactly or refused.
//! With Pulsar's JSON and string schemas, a message stays as it is.
//!
//! `ci/fuzz/schemas.rs` includes this module, so it uses little of the crate.

pub(crate) mod annotation;
pub(crate) mod avro;
pub(crate) mod error;
pub(crate) mod files;
pub(crate) mod json;
mod mismatch;
mod number;
pub(crate) mod protobuf;

use std::path::{Path, PathBuf};

use serde_json::Value;

use self::annotation::Annotation;
use self::avro::{AvroSchema, DecimalString};
use self::error::{LoadError, Misfit, SchemaError};
use self::files::{SchemaFile, extension_of};
use self::mismatch::Mismatch;
use self::protobuf::{ProtobufSchema, Purpose};

/// Starts a message in the Confluent wire format. The schema id follows, in four bytes.
const MAGIC_BYTE: u8 = 0;
const SCHEMA_ID_BYTES: usize = 4;
const STRING_SOURCE: &str = "string";
const JSON_PREFIX: &str = "json:";

#[derive(Debug)]
pub(crate) struct MessageSchema {
    /// `[json:]FILE[#MESSAGE]` or `string`, as the user wrote it.
    pub source: String,
    format: Format,
}

#[derive(Debug)]
enum Format {
    Avro(Box<AvroSchema>),
    Protobuf(ProtobufSchema),
    /// Pulsar defines a JSON schema in Avro's notation. Each client maps it to JSON in its own way,
    /// so a message is not checked against it.
    Json(Box<AvroSchema>),
    Text,
}

impl MessageSchema {
    /// The `folders` are searched first for imports and named types.
    pub(crate) fn read(source: &str, folders: &[PathBuf]) -> Result<Self, SchemaError> {
        let format = read_format(source, folders)
            .map_err(|problem| SchemaError::Load { entry: source.to_owned(), problem })?;
        Ok(Self { source: source.to_owned(), format })
    }

    /// Encodes a JSON text. The same text always gives the same bytes. With a `schema_id`, they are
    /// in the Confluent wire format.
    pub(crate) fn encode(&self, text: &[u8], schema_id: Option<u32>) -> Result<Vec<u8>, Misfit> {
        let body = self.encode_body(text).map_err(|mismatch| self.misfit(mismatch))?;
        let Some(schema_id) = schema_id else { return Ok(body) };
        let mut bytes = vec![MAGIC_BYTE];
        bytes.extend(schema_id.to_be_bytes());
        bytes.extend(self.message_indexes());
        bytes.extend(body);
        Ok(bytes)
    }

    fn encode_body(&self, text: &[u8]) -> Result<Vec<u8>, Mismatch> {
        if matches!(self.format, Format::Text) {
            return Ok(text.to_vec());
        }
        let document = json::parse_message(text)?;
        let (annotation, value) = Annotation::split(&document)?;
        match (&self.format, annotation) {
            (Format::Avro(schema), None) => schema.encode(value, None),
            (Format::Avro(schema), Some(Annotation::Decimals(encoding))) => {
                schema.encode(value, Some(encoding))
            }
            (Format::Avro(schema), Some(Annotation::Original(bytes))) => {
                schema.patch(&bytes, value)
            }
            (Format::Protobuf(schema), Some(Annotation::Original(bytes))) => {
                protobuf::patch(&schema.message, &bytes, value)
            }
            (Format::Protobuf(schema), _) => protobuf::encode(&schema.message, value),
            (Format::Json(_) | Format::Text, _) => Ok(text.to_vec()),
        }
    }

    /// Whether it is Pulsar's JSON or string schema.
    pub(crate) fn keeps_text(&self) -> bool {
        matches!(self.format, Format::Json(_) | Format::Text)
    }

    fn kept_text(&self, bytes: &[u8]) -> Option<String> {
        if self.keeps_text() { str::from_utf8(bytes).ok().map(str::to_owned) } else { None }
    }

    /// The strings that a message without an annotation gives for Avro decimals.
    pub(crate) fn decimal_strings(&self, text: &[u8]) -> Vec<DecimalString> {
        match (&self.format, json::parse_message(text)) {
            (Format::Avro(schema), Ok(value)) => schema.decimal_strings(&value).unwrap_or_default(),
            _ => Vec::new(),
        }
    }

    /// The JSON text of a message with or without the Confluent header. Some Avro data can be read
    /// in both ways, and then `prefers_header` decides.
    pub(crate) fn decode(&self, bytes: &[u8], prefers_header: bool) -> Result<String, Misfit> {
        if let Some(text) = self.kept_text(bytes) {
            return Ok(text);
        }
        let (value, _) = self.decode_for(Purpose::Comparison, bytes, prefers_header)?;
        Ok(value.to_string())
    }

    /// The JSON text of a message that will be published, and an annotation if that text alone
    /// would be encoded to other bytes.
    pub(crate) fn decode_sample(
        &self,
        bytes: &[u8],
    ) -> Result<(String, Option<Annotation>), Misfit> {
        if let Some(text) = self.kept_text(bytes) {
            return Ok((text, None));
        }
        let (value, body) = self.decode_for(Purpose::Sample, bytes, true)?;
        let text = value.to_string();
        let is_reproduced = self.encode_body(text.as_bytes()).is_ok_and(|encoded| encoded == body);
        Ok((text, (!is_reproduced).then(|| Annotation::Original(body.to_vec()))))
    }

    /// The message, and its bytes without a header.
    fn decode_for<'a>(
        &self,
        purpose: Purpose,
        bytes: &'a [u8],
        prefers_header: bool,
    ) -> Result<(Value, &'a [u8]), Misfit> {
        let decode = |body: &'a [u8]| {
            let decoded = match &self.format {
                Format::Avro(schema) => schema.decode(body),
                Format::Protobuf(schema) => protobuf::decode(&schema.message, body, purpose),
                Format::Json(_) | Format::Text => Err(Mismatch::new("must be text in UTF-8")),
            };
            decoded.map(|value| (value, body)).map_err(|mismatch| self.misfit(mismatch))
        };
        let Some(body) = self.without_header(bytes) else { return decode(bytes) };
        let (likely, other) = if prefers_header { (body, bytes) } else { (bytes, body) };
        decode(likely).or_else(|problem| decode(other).map_err(|_| problem))
    }

    fn misfit(&self, mismatch: Mismatch) -> Misfit {
        Misfit { schema: self.source.clone(), mismatch }
    }

    /// Tells which message of a `.proto` file follows. The numbers have Avro's encoding.
    fn message_indexes(&self) -> Vec<u8> {
        let Format::Protobuf(schema) = &self.format else { return Vec::new() };
        let indexes = schema.message_indexes();
        if indexes == [0] {
            return vec![0];
        }
        let mut bytes = Vec::new();
        avro::write_long(indexes.len() as i64, &mut bytes);
        indexes.into_iter().for_each(|index| avro::write_long(index.into(), &mut bytes));
        bytes
    }

    /// The schema id is not read: it differs between registries.
    fn without_header<'a>(&self, bytes: &'a [u8]) -> Option<&'a [u8]> {
        let after_id = bytes.strip_prefix(&[MAGIC_BYTE])?.get(SCHEMA_ID_BYTES..)?;
        after_id.strip_prefix(self.message_indexes().as_slice())
    }

    /// What a registry needs. Each file follows those that it imports.
    pub(crate) fn files(&self) -> Vec<SchemaFile> {
        match &self.format {
            Format::Avro(schema) => vec![SchemaFile {
                name: self.source.clone(),
                kind: "AVRO",
                text: schema.text.clone(),
                imports: Vec::new(),
            }],
            Format::Protobuf(schema) => schema.files(),
            Format::Json(_) | Format::Text => Vec::new(),
        }
    }

    /// The type and the definition of the equivalent Pulsar schema.
    pub(crate) fn for_pulsar(&self) -> (&'static str, String) {
        match &self.format {
            Format::Avro(schema) => ("AVRO", schema.text.clone()),
            Format::Protobuf(schema) => ("PROTOBUF_NATIVE", schema.pulsar_definition()),
            Format::Json(schema) => ("JSON", schema.text.clone()),
            Format::Text => ("STRING", String::new()),
        }
    }
}

fn read_format(source: &str, folders: &[PathBuf]) -> Result<Format, LoadError> {
    if source == STRING_SOURCE {
        return Ok(Format::Text);
    }
    if let Some(definition) = source.strip_prefix(JSON_PREFIX) {
        return match read_format(definition, folders) {
            Ok(Format::Avro(schema)) => Ok(Format::Json(schema)),
            Err(problem) if definition.contains(".avsc") => Err(problem),
            _ => Err(LoadError::NotAvro),
        };
    }
    let (file, message) = match source.rsplit_once('#') {
        Some((file, message)) if !message.contains('/') => (Path::new(file), Some(message)),
        _ => (Path::new(source), None),
    };
    match extension_of(file).as_str() {
        "avsc" => Ok(Format::Avro(Box::new(AvroSchema::read(file, message, folders)?))),
        "proto" => ProtobufSchema::from_source(file, message, folders).map(Format::Protobuf),
        "binpb" | "desc" | "protoset" | "pb" | "bin" | "dsc" | "fds" => {
            ProtobufSchema::from_descriptor_set(file, message).map(Format::Protobuf)
        }
        "avdl" => Err(LoadError::AvroIdl),
        _ => Err(LoadError::UnknownFormat),
    }
}
