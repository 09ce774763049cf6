//! The side of the erasure that a parser sees: one visitor and one seed, which wrap the parser's
//! own types in the object-safe traits. It is compiled once for each parser.

use std::fmt;

use serde::de::{self, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess};

use super::error::SavedError;
use super::interface::{
    DynDeserializer, DynEnumAccess, DynMapAccess, DynSeed, DynSeqAccess, DynVisitor, Hint, Status,
    Token,
};

pub(super) struct SeedAdapter<'a, 'de>(pub(super) &'a mut dyn DynSeed<'de>);

impl<'de> de::DeserializeSeed<'de> for SeedAdapter<'_, 'de> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        let mut adapter = ParserAdapter { parser: Some(parser), error: SavedError::new() };
        self.0.deserialize(&mut adapter).map_err(|error| adapter.error.restore(error))
    }
}

struct VisitorAdapter<'a, 'de>(&'a mut dyn DynVisitor<'de>);

impl<'de> VisitorAdapter<'_, 'de> {
    fn visit_scalar<E: de::Error>(self, token: Token<'_, 'de>) -> Result<(), E> {
        self.0.visit(token).map_err(|error| SavedError::new().restore(error))
    }
}

/// Serde's defaults forward the other methods, such as `visit_u8` and `visit_string`, to these.
impl<'de> de::Visitor<'de> for VisitorAdapter<'_, 'de> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(formatter)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        self.visit_scalar(Token::Bool(value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        self.visit_scalar(Token::I64(value))
    }

    fn visit_i128<E: de::Error>(self, value: i128) -> Result<(), E> {
        self.visit_scalar(Token::I128(value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        self.visit_scalar(Token::U64(value))
    }

    fn visit_u128<E: de::Error>(self, value: u128) -> Result<(), E> {
        self.visit_scalar(Token::U128(value))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        self.visit_scalar(Token::F64(value))
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<(), E> {
        self.visit_scalar(Token::Str(value))
    }

    fn visit_borrowed_str<E: de::Error>(self, value: &'de str) -> Result<(), E> {
        self.visit_scalar(Token::BorrowedStr(value))
    }

    fn visit_bytes<E: de::Error>(self, value: &[u8]) -> Result<(), E> {
        self.visit_scalar(Token::Bytes(value))
    }

    fn visit_none<E: de::Error>(self) -> Result<(), E> {
        self.visit_scalar(Token::None)
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        self.visit_scalar(Token::Unit)
    }

    fn visit_some<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        let mut adapter = ParserAdapter { parser: Some(parser), error: SavedError::new() };
        self.0.visit(Token::Some(&mut adapter)).map_err(|error| adapter.error.restore(error))
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, parser: D) -> Result<(), D::Error> {
        let mut adapter = ParserAdapter { parser: Some(parser), error: SavedError::new() };
        self.0.visit(Token::Newtype(&mut adapter)).map_err(|error| adapter.error.restore(error))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, access: A) -> Result<(), A::Error> {
        let mut adapter = AccessAdapter { access, error: SavedError::new() };
        self.0.visit(Token::Seq(&mut adapter)).map_err(|error| adapter.error.restore(error))
    }

    fn visit_map<A: MapAccess<'de>>(self, access: A) -> Result<(), A::Error> {
        let mut adapter = AccessAdapter { access, error: SavedError::new() };
        self.0.visit(Token::Map(&mut adapter)).map_err(|error| adapter.error.restore(error))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<(), A::Error> {
        let mut adapter =
            EnumAdapter { access: Some(access), variant: None, error: SavedError::new() };
        self.0.visit(Token::Enum(&mut adapter)).map_err(|error| adapter.error.restore(error))
    }
}

struct ParserAdapter<D, E> {
    parser: Option<D>,
    error: SavedError<E>,
}

impl<'de, D: Deserializer<'de>> DynDeserializer<'de> for ParserAdapter<D, D::Error> {
    fn deserialize(&mut self, hint: Hint, visitor: &mut dyn DynVisitor<'de>) -> Status {
        let parser = self.parser.take().expect("Serde consumes a deserializer");
        call(parser, hint, VisitorAdapter(visitor)).map_err(|error| self.error.save(error))
    }
}

/// Calls the method that `hint` stands for. A debug build reserves stack for a copy of the parser
/// at each call site, and nested values repeat this frame. So most methods share one call.
fn call<'de, D: Deserializer<'de>>(
    parser: D,
    hint: Hint,
    visitor: VisitorAdapter<'_, 'de>,
) -> Result<(), D::Error> {
    let method = match hint {
        Hint::Bool => D::deserialize_bool,
        Hint::I8 => D::deserialize_i8,
        Hint::I16 => D::deserialize_i16,
        Hint::I32 => D::deserialize_i32,
        Hint::I64 => D::deserialize_i64,
        Hint::I128 => D::deserialize_i128,
        Hint::U8 => D::deserialize_u8,
        Hint::U16 => D::deserialize_u16,
        Hint::U32 => D::deserialize_u32,
        Hint::U64 => D::deserialize_u64,
        Hint::U128 => D::deserialize_u128,
        Hint::F32 => D::deserialize_f32,
        Hint::F64 => D::deserialize_f64,
        Hint::Char => D::deserialize_char,
        Hint::Bytes => D::deserialize_bytes,
        Hint::ByteBuf => D::deserialize_byte_buf,
        Hint::Unit => D::deserialize_unit,
        Hint::Any => D::deserialize_any,
        Hint::IgnoredAny => D::deserialize_ignored_any,
        Hint::Option => D::deserialize_option,
        Hint::Str => D::deserialize_str,
        Hint::String => D::deserialize_string,
        Hint::Identifier => D::deserialize_identifier,
        Hint::Seq => D::deserialize_seq,
        Hint::Map => D::deserialize_map,
        Hint::UnitStruct(name) => return parser.deserialize_unit_struct(name, visitor),
        Hint::NewtypeStruct(name) => return parser.deserialize_newtype_struct(name, visitor),
        Hint::Tuple(length) => return parser.deserialize_tuple(length, visitor),
        Hint::TupleStruct(name, length) => {
            return parser.deserialize_tuple_struct(name, length, visitor);
        }
        Hint::Struct(name, fields) => return parser.deserialize_struct(name, fields, visitor),
        Hint::Enum(name, variants) => return parser.deserialize_enum(name, variants, visitor),
    };
    method(parser, visitor)
}

/// Wraps a sequence or a map.
struct AccessAdapter<A, E> {
    access: A,
    error: SavedError<E>,
}

impl<'de, A: SeqAccess<'de>> DynSeqAccess<'de> for AccessAdapter<A, A::Error> {
    fn next_element(&mut self, seed: &mut dyn DynSeed<'de>) -> Status {
        let element = self.access.next_element_seed(SeedAdapter(seed));
        element.map(drop).map_err(|error| self.error.save(error))
    }
}

impl<'de, A: MapAccess<'de>> DynMapAccess<'de> for AccessAdapter<A, A::Error> {
    fn next_key(&mut self, seed: &mut dyn DynSeed<'de>) -> Status {
        let key = self.access.next_key_seed(SeedAdapter(seed));
        key.map(drop).map_err(|error| self.error.save(error))
    }

    fn next_value(&mut self, seed: &mut dyn DynSeed<'de>) -> Status {
        self.access.next_value_seed(SeedAdapter(seed)).map_err(|error| self.error.save(error))
    }
}

struct EnumAdapter<'de, A: EnumAccess<'de>> {
    access: Option<A>,
    /// Replaces `access` when the name of the variant has been read.
    variant: Option<A::Variant>,
    error: SavedError<A::Error>,
}

impl<'de, A: EnumAccess<'de>> EnumAdapter<'de, A> {
    fn take_variant(&mut self) -> A::Variant {
        self.variant.take().expect("Serde reads a variant's content once, after its name")
    }
}

impl<'de, A: EnumAccess<'de>> DynEnumAccess<'de> for EnumAdapter<'de, A> {
    fn variant(&mut self, seed: &mut dyn DynSeed<'de>) -> Status {
        let access = self.access.take().expect("Serde consumes an enum");
        let named = access.variant_seed(SeedAdapter(seed));
        let ((), variant) = named.map_err(|error| self.error.save(error))?;
        self.variant = Some(variant);
        Ok(())
    }

    fn unit_variant(&mut self) -> Status {
        self.take_variant().unit_variant().map_err(|error| self.error.save(error))
    }

    fn newtype_variant(&mut self, seed: &mut dyn DynSeed<'de>) -> Status {
        let content = self.take_variant().newtype_variant_seed(SeedAdapter(seed));
        content.map_err(|error| self.error.save(error))
    }

    fn tuple_variant(&mut self, length: usize, visitor: &mut dyn DynVisitor<'de>) -> Status {
        let content = self.take_variant().tuple_variant(length, VisitorAdapter(visitor));
        content.map_err(|error| self.error.save(error))
    }

    fn struct_variant(
        &mut self,
        fields: &'static [&'static str],
        visitor: &mut dyn DynVisitor<'de>,
    ) -> Status {
        let content = self.take_variant().struct_variant(fields, VisitorAdapter(visitor));
        content.map_err(|error| self.error.save(error))
    }
}
