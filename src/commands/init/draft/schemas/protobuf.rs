//! Reads the shapes of the messages of a `.proto` file, in Protobuf's JSON mapping.

use std::path::Path;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::shape::{Expansion, Shape, TIMESTAMP};
use super::{Encoding, MessageType, Usage};
use crate::servers::brokers::schemas::compile_protobuf;

pub(super) fn message_types(file: &Path) -> Vec<MessageType> {
    let Ok(descriptor) = compile_protobuf(file, &[]) else { return Vec::new() };
    let describe = |message: MessageDescriptor| {
        let kind = Kind::Message(message.clone());
        let mut others = descriptor.messages().filter(|other| *other != message);
        let usage = if descriptor.services().next().is_some() {
            Usage::Rpc
        } else if others.any(|other| other.fields().any(|field| field.kind() == kind)) {
            Usage::Part
        } else {
            Usage::Unknown
        };
        let shape = message_shape(&message, &mut Expansion::default())?;
        let found = MessageType::new(message.name(), file, Encoding::Protobuf, &shape)?;
        Some(MessageType { usage, ..found })
    };
    descriptor.messages().filter_map(describe).collect()
}

fn message_shape(message: &MessageDescriptor, expansion: &mut Expansion) -> Option<Shape> {
    // The well-known types have JSON forms of their own. Those without a case here stay unset.
    if message.package_name() == "google.protobuf" {
        return match message.name() {
            "Timestamp" => Some(Shape::constant(TIMESTAMP)),
            "Duration" => Some(Shape::constant("1s")),
            "Any" => None,
            _ => field_shape(&message.get_field_by_name("value")?, expansion),
        };
    }
    expansion.of(message.full_name(), |expansion| {
        let mut fields = Vec::new();
        for field in message.fields() {
            let first_choice = field.containing_oneof().and_then(|oneof| oneof.fields().next());
            if first_choice.is_none_or(|first| first == field)
                && let Some(shape) = field_shape(&field, expansion)
            {
                fields.push((field.name().to_owned(), shape));
            }
        }
        Some(Shape::Record(fields))
    })
}

fn field_shape(field: &FieldDescriptor, expansion: &mut Expansion) -> Option<Shape> {
    let shape = match field.kind() {
        _ if field.is_map() => Shape::Record(Vec::new()),
        Kind::Message(message) => message_shape(&message, expansion)?,
        Kind::Enum(symbols) => {
            // By convention, zero means that the value is unspecified.
            let symbol = symbols.values().find(|symbol| symbol.number() != 0);
            Shape::constant(symbol.unwrap_or_else(|| symbols.default_value()).name())
        }
        Kind::String => Shape::Text,
        Kind::Bytes => Shape::constant(""),
        Kind::Bool => Shape::constant(false),
        Kind::Double | Kind::Float => Shape::Number,
        _ => Shape::Integer,
    };
    Some(if field.is_list() { Shape::List(Some(Box::new(shape))) } else { shape })
}
