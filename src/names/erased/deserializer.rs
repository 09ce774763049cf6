//! The side of the erasure that the deserialised types see: Serde's traits, implemented on the
//! object-safe ones. Its generic code is compiled for each type, so it stays small.

#![expect(clippy::question_mark, reason = "`?` would add two generic calls for each type")]

use std::fmt;

use serde::de::{self, DeserializeSeed, Error as _, Expected, Unexpected, Visitor};

use super::error::Error;
use super::interface::{
    DynDeserializer, DynEnumAccess, DynMapAccess, DynSeed, DynSeqAccess, DynVisitor, Hint, Status,
    Token,
};

/// The one deserializer for which the types are compiled.
struct Input<'a, 'de>(&'a mut dyn DynDeserializer<'de>);

/// Each row has a method, its hint, and the function that handles the tokens that can answer it.
macro_rules! deserialize_methods {
    ($($method:ident($($argument:ident: $type:ty),*) => $hint:expr, $visit:ident;)*) => {$(
        fn $method<V: Visitor<'de>>(
            self,
            $($argument: $type,)*
            visitor: V,
        ) -> Result<V::Value, Error> {
            let mut slot = VisitorSlot { visitor: Some(visitor), visit: $visit, value: None };
            let status = self.0.deserialize($hint, &mut slot);
            stored(status, slot.value)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Input<'_, 'de> {
    type Error = Error;

    deserialize_methods! {
        deserialize_bool() => Hint::Bool, visit_any;
        deserialize_i8() => Hint::I8, visit_any;
        deserialize_i16() => Hint::I16, visit_any;
        deserialize_i32() => Hint::I32, visit_any;
        deserialize_i64() => Hint::I64, visit_any;
        deserialize_i128() => Hint::I128, visit_any;
        deserialize_u8() => Hint::U8, visit_any;
        deserialize_u16() => Hint::U16, visit_any;
        deserialize_u32() => Hint::U32, visit_any;
        deserialize_u64() => Hint::U64, visit_any;
        deserialize_u128() => Hint::U128, visit_any;
        deserialize_f32() => Hint::F32, visit_any;
        deserialize_f64() => Hint::F64, visit_any;
        deserialize_char() => Hint::Char, visit_any;
        deserialize_bytes() => Hint::Bytes, visit_any;
        deserialize_byte_buf() => Hint::ByteBuf, visit_any;
        deserialize_unit() => Hint::Unit, visit_any;
        deserialize_any() => Hint::Any, visit_any;
        deserialize_ignored_any() => Hint::IgnoredAny, visit_any;
        deserialize_unit_struct(name: &'static str) => Hint::UnitStruct(name), visit_any;
        deserialize_newtype_struct(name: &'static str) => Hint::NewtypeStruct(name), visit_any;
        deserialize_option() => Hint::Option, visit_option;
        deserialize_str() => Hint::Str, visit_text;
        deserialize_string() => Hint::String, visit_text;
        deserialize_identifier() => Hint::Identifier, visit_text;
        deserialize_seq() => Hint::Seq, visit_collection;
        deserialize_tuple(length: usize) => Hint::Tuple(length), visit_collection;
        deserialize_tuple_struct(name: &'static str, length: usize)
            => Hint::TupleStruct(name, length), visit_collection;
        deserialize_map() => Hint::Map, visit_collection;
        deserialize_struct(name: &'static str, fields: &'static [&'static str])
            => Hint::Struct(name, fields), visit_collection;
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
            => Hint::Enum(name, variants), visit_enum;
    }
}

/// A visitor before its call, and its value afterwards.
struct VisitorSlot<'de, V: Visitor<'de>> {
    visitor: Option<V>,
    visit: fn(V, Token<'_, 'de>) -> Result<V::Value, Error>,
    value: Option<V::Value>,
}

impl<'de, V: Visitor<'de>> DynVisitor<'de> for VisitorSlot<'de, V> {
    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.visitor {
            Some(visitor) => visitor.expecting(formatter),
            None => Ok(()),
        }
    }

    fn visit(&mut self, token: Token<'_, 'de>) -> Status {
        let Some(visitor) = self.visitor.take() else { unreachable!("Serde consumes a visitor") };
        match (self.visit)(visitor, token) {
            Ok(value) => self.value = Some(value),
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// A seed before its call, and its value afterwards.
pub(super) struct SeedSlot<'de, S: DeserializeSeed<'de>> {
    pub(super) seed: Option<S>,
    pub(super) value: Option<S::Value>,
}

impl<'de, S: DeserializeSeed<'de>> DynSeed<'de> for SeedSlot<'de, S> {
    fn deserialize(&mut self, input: &mut dyn DynDeserializer<'de>) -> Status {
        let Some(seed) = self.seed.take() else { unreachable!("Serde consumes a seed") };
        match seed.deserialize(Input(input)) {
            Ok(value) => self.value = Some(value),
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// The value that a visitor or seed has stored.
fn stored<T>(status: Status, value: Option<T>) -> Result<T, Error> {
    match (status, value) {
        (Err(error), _) => Err(error),
        (Ok(()), Some(value)) => Ok(value),
        (Ok(()), None) => unreachable!("a parser can only return the value of its visitor"),
    }
}

fn visit_any<'de, V: Visitor<'de>>(visitor: V, token: Token<'_, 'de>) -> Result<V::Value, Error> {
    match token {
        Token::Bool(value) => visitor.visit_bool(value),
        Token::I64(number) => visitor.visit_i64(number),
        Token::I128(number) => visitor.visit_i128(number),
        Token::U64(number) => visitor.visit_u64(number),
        Token::U128(number) => visitor.visit_u128(number),
        Token::F64(number) => visitor.visit_f64(number),
        Token::Bytes(bytes) => visitor.visit_bytes(bytes),
        Token::Newtype(input) => visitor.visit_newtype_struct(Input(input)),
        Token::Str(_) | Token::BorrowedStr(_) => visit_text(visitor, token),
        Token::None | Token::Unit | Token::Some(_) => visit_option(visitor, token),
        Token::Seq(_) | Token::Map(_) => visit_collection(visitor, token),
        Token::Enum(_) => visit_enum(visitor, token),
    }
}

fn visit_text<'de, V: Visitor<'de>>(visitor: V, token: Token<'_, 'de>) -> Result<V::Value, Error> {
    match token {
        Token::Str(text) => visitor.visit_str(text),
        Token::BorrowedStr(text) => visitor.visit_borrowed_str(text),
        other => Err(invalid_type(&other, &visitor)),
    }
}

fn visit_option<'de, V: Visitor<'de>>(
    visitor: V,
    token: Token<'_, 'de>,
) -> Result<V::Value, Error> {
    match token {
        Token::None => visitor.visit_none(),
        Token::Unit => visitor.visit_unit(),
        Token::Some(input) => visitor.visit_some(Input(input)),
        other => Err(invalid_type(&other, &visitor)),
    }
}

fn visit_collection<'de, V: Visitor<'de>>(
    visitor: V,
    token: Token<'_, 'de>,
) -> Result<V::Value, Error> {
    match token {
        Token::Seq(access) => visitor.visit_seq(Elements(access)),
        Token::Map(access) => visitor.visit_map(Entries(access)),
        other => Err(invalid_type(&other, &visitor)),
    }
}

fn visit_enum<'de, V: Visitor<'de>>(visitor: V, token: Token<'_, 'de>) -> Result<V::Value, Error> {
    match token {
        Token::Enum(access) => visitor.visit_enum(Variant(access)),
        other => Err(invalid_type(&other, &visitor)),
    }
}

/// The error that Serde's default `visit_*` methods return.
fn invalid_type(token: &Token<'_, '_>, expected: &dyn Expected) -> Error {
    let found = match token {
        Token::Bool(value) => Unexpected::Bool(*value),
        Token::I64(number) => Unexpected::Signed(*number),
        Token::U64(number) => Unexpected::Unsigned(*number),
        Token::I128(_) | Token::U128(_) => Unexpected::Other("128-bit integer"),
        Token::F64(number) => Unexpected::Float(*number),
        Token::Str(text) | Token::BorrowedStr(text) => Unexpected::Str(text),
        Token::Bytes(bytes) => Unexpected::Bytes(bytes),
        Token::None | Token::Some(_) => Unexpected::Option,
        Token::Unit => Unexpected::Unit,
        Token::Newtype(_) => Unexpected::NewtypeStruct,
        Token::Seq(_) => Unexpected::Seq,
        Token::Map(_) => Unexpected::Map,
        Token::Enum(_) => Unexpected::Enum,
    };
    Error::invalid_type(found, expected)
}

struct Elements<'a, 'de>(&'a mut dyn DynSeqAccess<'de>);

impl<'de> de::SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let mut slot = SeedSlot { seed: Some(seed), value: None };
        self.0.next_element(&mut slot)?;
        Ok(slot.value)
    }
}

struct Entries<'a, 'de>(&'a mut dyn DynMapAccess<'de>);

impl<'de> de::MapAccess<'de> for Entries<'_, 'de> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let mut slot = SeedSlot { seed: Some(seed), value: None };
        self.0.next_key(&mut slot)?;
        Ok(slot.value)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        let mut slot = SeedSlot { seed: Some(seed), value: None };
        let status = self.0.next_value(&mut slot);
        stored(status, slot.value)
    }
}

struct Variant<'a, 'de>(&'a mut dyn DynEnumAccess<'de>);

impl<'de> de::EnumAccess<'de> for Variant<'_, 'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        let mut slot = SeedSlot { seed: Some(seed), value: None };
        let status = self.0.variant(&mut slot);
        Ok((stored(status, slot.value)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_, 'de> {
    type Error = Error;

    fn unit_variant(self) -> Status {
        self.0.unit_variant()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        let mut slot = SeedSlot { seed: Some(seed), value: None };
        let status = self.0.newtype_variant(&mut slot);
        stored(status, slot.value)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        let mut slot = VisitorSlot { visitor: Some(visitor), visit: visit_collection, value: None };
        let status = self.0.tuple_variant(length, &mut slot);
        stored(status, slot.value)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut slot = VisitorSlot { visitor: Some(visitor), visit: visit_collection, value: None };
        let status = self.0.struct_variant(fields, &mut slot);
        stored(status, slot.value)
    }
}
