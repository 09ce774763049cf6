//! Converts between Protobuf's JSON mapping and its binary encoding, for a message of a `.proto`
//! file that is compiled at run time.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use prost_reflect::{
    DescriptorPool, DynamicMessage, FileDescriptor, Kind, MessageDescriptor, SerializeOptions,
    Value as FieldValue,
};
use serde_json::{Map, Value, json};

use super::registry::SchemaFile;
use super::{Mismatch, write_long};

/// A registry has these files already.
const BUILT_IN: [&str; 3] = ["google/protobuf/", "google/type/", "confluent/"];

#[derive(Debug)]
pub(super) struct ProtobufSchema(MessageDescriptor);

/// Imports are looked up in the file's folder, and then in each folder above it.
pub(crate) fn compile_protobuf(file: &Path) -> Result<FileDescriptor, String> {
    let path = file.canonicalize().map_err(|error| format!("cannot read it: {error}"))?;
    // Only the debug form of an error has its line and column.
    let invalid = |error: protox::Error| format!("{error:?}");
    let mut compiler = protox::Compiler::new(path.ancestors().skip(1)).map_err(invalid)?;
    compiler.include_imports(true).open_file(&path).map_err(invalid)?;
    let pool = DescriptorPool::decode(compiler.encode_file_descriptor_set().as_slice())
        .map_err(|error| error.to_string())?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    pool.get_file_by_name(&name).ok_or_else(|| String::from("it was not compiled"))
}

impl ProtobufSchema {
    pub(super) fn read(file: &Path, message: Option<&str>) -> Result<Self, String> {
        find_message(&compile_protobuf(file)?, message).map(Self)
    }

    pub(super) fn encode(&self, value: &Value) -> Result<Vec<u8>, Mismatch> {
        let Ok(message) = DynamicMessage::deserialize(self.0.clone(), value) else {
            return Err(find_mismatch(&self.0, value));
        };
        let bytes = message.encode_to_vec();
        Ok(with_sorted_maps(&self.0, &bytes).unwrap_or(bytes))
    }

    /// `None` if there are unknown fields too, because the JSON would hide their differences.
    pub(super) fn decode(&self, bytes: &[u8]) -> Option<Value> {
        let message = DynamicMessage::decode(self.0.clone(), bytes).ok()?;
        if has_unknown_fields(&message) {
            return None;
        }
        let options = SerializeOptions::new()
            .stringify_64_bit_integers(false)
            .use_proto_field_name(true)
            .skip_default_fields(false);
        message.serialize_with_options(serde_json::value::Serializer, &options).ok()
    }

    /// The message's place in its file, as the Confluent wire format has it.
    pub(super) fn message_indexes(&self) -> Vec<u8> {
        // The path alternates between field numbers of the descriptor and indexes.
        let indexes: Vec<i32> = self.0.path().iter().copied().skip(1).step_by(2).collect();
        if indexes == [0] {
            return vec![0];
        }
        let mut bytes = Vec::new();
        write_long(indexes.len() as i64, &mut bytes);
        indexes.into_iter().for_each(|index| write_long(index.into(), &mut bytes));
        bytes
    }

    /// Each file is its descriptor in Base64, as Confluent's Python and .NET clients register it.
    /// The compiler lists a file after its imports.
    pub(super) fn files(&self) -> Vec<SchemaFile> {
        let is_own =
            |file: &FileDescriptor| !BUILT_IN.iter().any(|prefix| file.name().starts_with(prefix));
        let describe = |file: FileDescriptor| SchemaFile {
            name: file.name().to_owned(),
            kind: "PROTOBUF",
            text: STANDARD.encode(file.encode_to_vec()),
            imports: file
                .dependencies()
                .filter(is_own)
                .map(|import| import.name().to_owned())
                .collect(),
        };
        self.0.parent_pool().files().filter(is_own).map(describe).collect()
    }

    pub(super) fn pulsar_definition(&self) -> String {
        let file = self.0.parent_file();
        let definition = json!({
            "fileDescriptorSet": STANDARD.encode(self.0.parent_pool().encode_to_vec()),
            "rootMessageTypeName": self.0.full_name(),
            "rootFileDescriptorName": file.name(),
        });
        definition.to_string()
    }
}

/// The name may lack its package. Without a name, the file must have one message.
fn find_message(file: &FileDescriptor, name: Option<&str>) -> Result<MessageDescriptor, String> {
    let messages: Vec<MessageDescriptor> = file.messages().collect();
    let found = match (name, messages.as_slice()) {
        (Some(name), _) => {
            let pool = file.parent_pool();
            let in_package = pool.get_message_by_name(&format!("{}.{name}", file.package_name()));
            in_package.or_else(|| pool.get_message_by_name(name))
        }
        (None, [only]) => Some(only.clone()),
        (None, _) => None,
    };
    found.filter(|message| message.parent_file().name() == file.name()).ok_or_else(|| {
        let names: Vec<&str> = messages.iter().map(MessageDescriptor::name).collect();
        format!("name one of its messages as FILE#MESSAGE: {}", names.join(", "))
    })
}

/// Tries the fields one by one, because the library's errors quote values and name no field.
fn find_mismatch(message: &MessageDescriptor, value: &Value) -> Mismatch {
    let whole = Mismatch::new(format!("must be of type {}", message.full_name()));
    let Some(object) = value.as_object() else { return whole };
    for (name, content) in object {
        let alone = Value::Object(Map::from_iter([(name.clone(), content.clone())]));
        if DynamicMessage::deserialize(message.clone(), &alone).is_ok() {
            continue;
        }
        let field =
            message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name));
        let Some(field) = field else { return Mismatch::new("is not in the schema").inside(name) };
        let mismatch = match field.kind() {
            _ if field.is_map() => Mismatch::new("must be a map with keys and values of its types"),
            kind if field.is_list() => Mismatch::new(format!("must be a list of {kind:?}")),
            Kind::Message(inner) => find_mismatch(&inner, content),
            kind => Mismatch::new(format!("must be of type {kind:?}")),
        };
        return mismatch.inside(name);
    }
    Mismatch::new("sets several fields of one oneof, or one field under two names")
}

fn has_unknown_fields(message: &DynamicMessage) -> bool {
    fn contains_any(value: &FieldValue) -> bool {
        match value {
            FieldValue::Message(message) => has_unknown_fields(message),
            FieldValue::List(items) => items.iter().any(contains_any),
            FieldValue::Map(entries) => entries.values().any(contains_any),
            _ => false,
        }
    }
    message.unknown_fields().next().is_some()
        || message.fields().any(|(_, value)| contains_any(value))
}

/// The library writes a map in random order, but a duplicate must have the bytes of its original.
fn with_sorted_maps(message: &MessageDescriptor, mut bytes: &[u8]) -> Option<Vec<u8>> {
    // The field number, whether it is a map entry, and the whole encoded field.
    let mut fields: Vec<(u32, bool, Vec<u8>)> = Vec::new();
    while !bytes.is_empty() {
        let start = bytes;
        let (number, wire_type) = decode_key(&mut bytes).ok()?;
        let mut after_key = bytes;
        skip_field(wire_type, number, &mut bytes, DecodeContext::default()).ok()?;
        let mut encoded = start[..start.len() - bytes.len()].to_vec();
        let field = message.get_field(number).filter(|field| !field.is_group());
        if let Some(Kind::Message(inner)) = field.as_ref().map(|field| field.kind()) {
            let length = usize::try_from(decode_varint(&mut after_key).ok()?).ok()?;
            let content = encoded.split_off(encoded.len().checked_sub(length)?);
            encoded.extend(with_sorted_maps(&inner, &content)?);
        }
        fields.push((number, field.is_some_and(|field| field.is_map()), encoded));
    }
    for entries in fields.chunk_by_mut(|field, next| field.1 && field.0 == next.0) {
        entries.sort();
    }
    Some(fields.into_iter().flat_map(|(.., encoded)| encoded).collect())
}
