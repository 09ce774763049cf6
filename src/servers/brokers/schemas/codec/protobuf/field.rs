//! One view of fields and extensions, and the JSON forms of the well-known types.

use prost_reflect::prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor};

/// In a decoded sample, holds the fields that the schema lacks, in Base64.
pub(super) const UNKNOWN_FIELDS: &str = "$unknown";
pub(super) const TYPE_URL: &str = "@type";
pub(super) const NULL_VALUE: &str = "google.protobuf.NullValue";

pub(super) struct Field {
    pub number: u32,
    pub kind: Kind,
    pub is_list: bool,
    pub is_map: bool,
    pub is_packed: bool,
    pub is_group: bool,
    pub has_presence: bool,
}

macro_rules! field_from {
    ($descriptor:ty) => {
        impl From<$descriptor> for Field {
            fn from(field: $descriptor) -> Self {
                Self {
                    number: field.number(),
                    kind: field.kind(),
                    is_list: field.is_list(),
                    is_map: field.is_map(),
                    is_packed: field.is_packed(),
                    is_group: field.is_group(),
                    has_presence: field.supports_presence(),
                }
            }
        }
    };
}
field_from!(FieldDescriptor);
field_from!(ExtensionDescriptor);

impl Field {
    pub(super) fn named(message: &MessageDescriptor, name: &str) -> Option<Self> {
        let field =
            message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name));
        field.map(Self::from).or_else(|| message.get_extension_by_json_name(name).map(Self::from))
    }

    /// For other fields, null means that they are not set.
    pub(super) fn takes_null(&self) -> bool {
        match &self.kind {
            _ if self.is_list => false,
            Kind::Message(message) => Form::of(message) == Form::Value,
            Kind::Enum(symbols) => symbols.full_name() == NULL_VALUE,
            _ => false,
        }
    }
}

/// How JSON writes a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Fields,
    /// The value of its only field, which has this name.
    Wrapper(&'static str),
    /// A string, such as this example.
    Text(&'static str),
    Value,
    Any,
}

impl Form {
    pub(super) fn of(message: &MessageDescriptor) -> Self {
        match message.full_name().strip_prefix("google.protobuf.").unwrap_or_default() {
            "Any" => Self::Any,
            "Value" => Self::Value,
            "Timestamp" => Self::Text("2025-01-31T08:00:00.123456789Z"),
            "Duration" => Self::Text("1.000000005s"),
            "FieldMask" => Self::Text("id,buyer.lastName"),
            "Struct" => Self::Wrapper("fields"),
            "ListValue" => Self::Wrapper("values"),
            "BoolValue" | "BytesValue" | "DoubleValue" | "FloatValue" | "Int32Value"
            | "Int64Value" | "StringValue" | "UInt32Value" | "UInt64Value" => {
                Self::Wrapper("value")
            }
            _ => Self::Fields,
        }
    }
}

/// The type of the message inside an `Any`.
pub(super) fn packed_type(any: &MessageDescriptor, url: &str) -> Option<MessageDescriptor> {
    any.parent_pool().get_message_by_name(url.rsplit_once('/')?.1)
}

pub(super) fn write_delimited(number: u32, content: &[u8], bytes: &mut Vec<u8>) {
    encode_key(number, WireType::LengthDelimited, bytes);
    encode_varint(content.len() as u64, bytes);
    bytes.extend_from_slice(content);
}
