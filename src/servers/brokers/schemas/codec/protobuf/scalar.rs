//! Encodes a JSON value as a Protobuf scalar, without its key or length.

use std::str::FromStr;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use prost_reflect::prost::encoding::encode_varint;
use prost_reflect::{EnumDescriptor, Kind, Syntax};
use serde_json::Value;

use super::super::json::number_or_string;
use super::super::mismatch::Mismatch;
use super::super::number::{Decimal, exact_float};
use super::field::NULL_VALUE;

const BASE64: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

pub(super) fn encode(kind: &Kind, value: &Value) -> Result<Vec<u8>, Mismatch> {
    exact_bytes(kind, value).ok_or_else(|| {
        let is_number = number_or_string(value).is_some_and(|text| Decimal::parse(&text).is_some());
        let name = format!("{kind:?}");
        match kind {
            Kind::Float | Kind::Double if is_number => Mismatch::rounded(&name),
            Kind::Enum(symbols) => {
                let names: Vec<_> = symbols.values().map(|value| value.name().to_owned()).collect();
                Mismatch::new(format!("must be one of {}", names.join(", ")))
            }
            Kind::Bytes => Mismatch::wrong_type("bytes, in Base64"),
            Kind::Bool | Kind::String => Mismatch::wrong_type(&name),
            _ if is_number => Mismatch::wrong_type(&format!("{name}: an integer within its range")),
            _ => Mismatch::wrong_type(&name),
        }
    })
}

fn exact_bytes(kind: &Kind, value: &Value) -> Option<Vec<u8>> {
    Some(match kind {
        Kind::Double => exact_float::<f64>(&number_or_string(value)?)?.to_le_bytes().to_vec(),
        Kind::Float => exact_float::<f32>(&number_or_string(value)?)?.to_le_bytes().to_vec(),
        Kind::Int32 => varint(integer::<i32>(value)?.into()),
        Kind::Int64 => varint(integer(value)?),
        Kind::Uint32 => varint(integer::<u32>(value)?.into()),
        Kind::Uint64 => varint(integer::<u64>(value)?.cast_signed()),
        Kind::Sint32 => zigzag(integer::<i32>(value)?.into()),
        Kind::Sint64 => zigzag(integer(value)?),
        Kind::Fixed32 => integer::<u32>(value)?.to_le_bytes().to_vec(),
        Kind::Fixed64 => integer::<u64>(value)?.to_le_bytes().to_vec(),
        Kind::Sfixed32 => integer::<i32>(value)?.to_le_bytes().to_vec(),
        Kind::Sfixed64 => integer::<i64>(value)?.to_le_bytes().to_vec(),
        Kind::Bool => vec![u8::from(value.as_bool()?)],
        Kind::String => value.as_str()?.as_bytes().to_vec(),
        Kind::Bytes => {
            // The mapping allows both alphabets, with or without padding.
            let text = value.as_str()?.trim_end_matches('=').replace('-', "+").replace('_', "/");
            BASE64.decode(text).ok()?
        }
        Kind::Enum(symbols) => varint(enum_number(symbols, value)?.into()),
        Kind::Message(_) => return None,
    })
}

fn integer<T: FromStr>(value: &Value) -> Option<T> {
    Decimal::parse(&number_or_string(value)?)?.unscaled(0)
}

fn enum_number(symbols: &EnumDescriptor, value: &Value) -> Option<i32> {
    // A proto2 reader leaves the field unset if it does not know the number.
    let is_open = symbols.parent_file().syntax() != Syntax::Proto2;
    match value {
        Value::Null => (symbols.full_name() == NULL_VALUE).then_some(0),
        Value::String(name) => Some(symbols.get_value_by_name(name)?.number()),
        _ => integer(value).filter(|number| is_open || symbols.get_value(*number).is_some()),
    }
}

fn varint(number: i64) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_varint(number.cast_unsigned(), &mut bytes);
    bytes
}

fn zigzag(number: i64) -> Vec<u8> {
    varint((number << 1) ^ (number >> 63))
}
