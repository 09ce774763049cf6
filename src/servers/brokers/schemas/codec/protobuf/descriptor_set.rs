//! Reads the descriptor sets that `protoc` and `buf` write. The library does not know editions, so
//! their features are converted to the proto2 and proto3 settings with the same encoding.

use std::collections::BTreeMap;
use std::path::Path;

use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorSet;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{
    DescriptorPool, DynamicMessage, Kind, MessageDescriptor, ReflectMessage as _, Value,
};

use super::super::error::LoadError;
use super::super::files::read_bytes;

/// A field of `google.protobuf.FeatureSet`, and a value that is not its default.
type Feature = (&'static str, i32);
const IMPLICIT: Feature = ("field_presence", 2);
const LEGACY_REQUIRED: Feature = ("field_presence", 3);
const CLOSED: Feature = ("enum_type", 2);
const EXPANDED: Feature = ("repeated_field_encoding", 2);
const DELIMITED: Feature = ("message_encoding", 2);
/// Editions 2023 and 2024. A later one may have other defaults.
const KNOWN_EDITIONS: [i32; 2] = [1000, 1001];

pub(super) struct DescriptorSet {
    pub pool: DescriptorPool,
    /// By name, the descriptors of files with an edition, before they were converted.
    pub originals: BTreeMap<String, Vec<u8>>,
}

pub(super) fn read(path: &Path) -> Result<DescriptorSet, LoadError> {
    let descriptor = FileDescriptorSet::default().descriptor();
    let mut set = DynamicMessage::decode(descriptor, read_bytes(path)?.as_slice())
        .map_err(|_| LoadError::DamagedSet)?;
    let mut originals = BTreeMap::new();
    for file in children(&mut set, "file") {
        file.clear_field_by_name("source_code_info");
        // Buf adds its own metadata.
        file.take_unknown_fields().for_each(drop);
        let name = text_of(file, "name");
        match text_of(file, "syntax").as_str() {
            "" => file.clear_field_by_name("syntax"),
            "proto2" | "proto3" => {}
            "editions" if KNOWN_EDITIONS.contains(&number_of(file, "edition")) => {
                originals.insert(name, file.encode_to_vec());
                let features = features_of(file);
                convert_scope(file, features.as_ref());
                // Only proto2 has closed enums. It also writes zeros, which changes no value.
                let syntax = if has_closed_enums(file) { "proto2" } else { "proto3" };
                file.set_field_by_name("syntax", Value::String(String::from(syntax)));
            }
            _ => return Err(LoadError::UnknownEdition(name)),
        }
    }
    let pool =
        DescriptorPool::decode(set.encode_to_vec().as_slice()).map_err(LoadError::InvalidSet)?;
    check_map_entries(&pool)?;
    Ok(DescriptorSet { pool, originals })
}

/// The library accepts any message as the entry of a map, and panics when it is used.
pub(super) fn check_map_entries(pool: &DescriptorPool) -> Result<(), LoadError> {
    let is_valid = |entry: &MessageDescriptor| {
        let (Some(key), Some(value)) = (entry.get_field(1), entry.get_field(2)) else {
            return false;
        };
        let is_invalid_key = matches!(
            key.kind(),
            Kind::Float | Kind::Double | Kind::Bytes | Kind::Enum(_) | Kind::Message(_)
        );
        !(is_invalid_key || key.is_list() || value.is_list() || value.is_map())
    };
    match pool.all_messages().find(|message| message.is_map_entry() && !is_valid(message)) {
        Some(entry) => Err(LoadError::MapEntry(entry.full_name().to_owned())),
        None => Ok(()),
    }
}

/// Converts the fields in a file or a message. Only files and fields can set their features.
fn convert_scope(scope: &mut DynamicMessage, file_features: Option<&DynamicMessage>) {
    let is_entry = is_map_entry(scope);
    let scope_name = text_of(scope, "name");
    let entries = children(scope, "nested_type").filter(|nested| is_map_entry(nested));
    let entry_names: Vec<String> =
        entries.map(|entry| format!(".{scope_name}.{}", text_of(entry, "name"))).collect();
    for list in ["field", "extension"] {
        for field in children(scope, list) {
            // No feature changes the encoding of a map.
            let type_name = text_of(field, "type_name");
            if !is_entry && !entry_names.iter().any(|name| type_name.ends_with(name)) {
                convert_field(field, file_features);
            }
        }
    }
    for list in ["message_type", "nested_type"] {
        children(scope, list).for_each(|message| convert_scope(message, file_features));
    }
}

fn convert_field(field: &mut DynamicMessage, file_features: Option<&DynamicMessage>) {
    let own_features = features_of(field);
    let has = |(name, value): Feature| {
        let mut sets = own_features.iter().chain(file_features);
        let nearest = sets.find(|features| features.has_field_by_name(name));
        nearest.is_some_and(|features| number_of(features, name) == value)
    };
    if has(DELIMITED) && number_of(field, "type") == Type::Message as i32 {
        field.set_field_by_name("type", Value::EnumNumber(Type::Group as i32));
    }
    if number_of(field, "label") != Label::Repeated as i32 {
        field.set_field_by_name("proto3_optional", Value::Bool(!has(IMPLICIT)));
        if has(LEGACY_REQUIRED) {
            field.set_field_by_name("label", Value::EnumNumber(Label::Required as i32));
        }
    } else if let Some(Value::Message(options)) = field.get_field_by_name_mut("options") {
        options.set_field_by_name("packed", Value::Bool(!has(EXPANDED)));
    }
}

fn has_closed_enums(scope: &mut DynamicMessage) -> bool {
    let (name, value) = CLOSED;
    if features_of(scope).is_some_and(|features| number_of(&features, name) == value) {
        return true;
    }
    let lists = ["enum_type", "message_type", "nested_type"];
    lists.into_iter().any(|list| children(scope, list).any(has_closed_enums))
}

fn option_of(descriptor: &DynamicMessage, name: &str) -> Option<Value> {
    let options = descriptor.get_field_by_name("options")?;
    Some(options.as_message()?.get_field_by_name(name)?.into_owned())
}

fn features_of(descriptor: &DynamicMessage) -> Option<DynamicMessage> {
    option_of(descriptor, "features")?.as_message().cloned()
}

fn is_map_entry(descriptor: &DynamicMessage) -> bool {
    option_of(descriptor, "map_entry") == Some(Value::Bool(true))
}

fn text_of(descriptor: &DynamicMessage, name: &str) -> String {
    let value = descriptor.get_field_by_name(name);
    value.as_deref().and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn number_of(descriptor: &DynamicMessage, name: &str) -> i32 {
    descriptor.get_field_by_name(name).and_then(|value| value.as_enum_number()).unwrap_or(0)
}

fn children<'a>(
    descriptor: &'a mut DynamicMessage,
    name: &str,
) -> impl Iterator<Item = &'a mut DynamicMessage> {
    let list = descriptor.get_field_by_name_mut(name).and_then(Value::as_list_mut);
    list.into_iter().flatten().filter_map(Value::as_message_mut)
}
