//! Object-safe counterparts of Serde's traits. They return no values: a visitor or seed stores its
//! own.

use std::fmt;

use super::error::Error;

pub(super) type Status = Result<(), Error>;

/// The `deserialize_*` method that a type has called, with its arguments.
pub(super) enum Hint {
    Any,
    Bool,
    I8,
    I16,
    I32,
    I64,
    I128,
    U8,
    U16,
    U32,
    U64,
    U128,
    F32,
    F64,
    Char,
    Str,
    String,
    Bytes,
    ByteBuf,
    Option,
    Unit,
    UnitStruct(&'static str),
    NewtypeStruct(&'static str),
    Seq,
    Tuple(usize),
    TupleStruct(&'static str, usize),
    Map,
    Struct(&'static str, &'static [&'static str]),
    Enum(&'static str, &'static [&'static str]),
    Identifier,
    IgnoredAny,
}

/// The `visit_*` method that a parser has called, with its argument.
pub(super) enum Token<'a, 'de> {
    Bool(bool),
    I64(i64),
    I128(i128),
    U64(u64),
    U128(u128),
    F64(f64),
    Str(&'a str),
    BorrowedStr(&'de str),
    Bytes(&'a [u8]),
    None,
    Unit,
    Some(&'a mut dyn DynDeserializer<'de>),
    Newtype(&'a mut dyn DynDeserializer<'de>),
    Seq(&'a mut dyn DynSeqAccess<'de>),
    Map(&'a mut dyn DynMapAccess<'de>),
    Enum(&'a mut dyn DynEnumAccess<'de>),
}

pub(super) trait DynDeserializer<'de> {
    fn deserialize(&mut self, hint: Hint, visitor: &mut dyn DynVisitor<'de>) -> Status;
}

pub(super) trait DynVisitor<'de> {
    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result;
    fn visit(&mut self, token: Token<'_, 'de>) -> Status;
}

/// Reads one value. It is not called at the end of a sequence or map.
pub(super) trait DynSeed<'de> {
    fn deserialize(&mut self, input: &mut dyn DynDeserializer<'de>) -> Status;
}

pub(super) trait DynSeqAccess<'de> {
    fn next_element(&mut self, seed: &mut dyn DynSeed<'de>) -> Status;
}

pub(super) trait DynMapAccess<'de> {
    fn next_key(&mut self, seed: &mut dyn DynSeed<'de>) -> Status;
    fn next_value(&mut self, seed: &mut dyn DynSeed<'de>) -> Status;
}

/// `variant` is called first, and then one of the other methods.
pub(super) trait DynEnumAccess<'de> {
    fn variant(&mut self, seed: &mut dyn DynSeed<'de>) -> Status;
    fn unit_variant(&mut self) -> Status;
    fn newtype_variant(&mut self, seed: &mut dyn DynSeed<'de>) -> Status;
    fn tuple_variant(&mut self, length: usize, visitor: &mut dyn DynVisitor<'de>) -> Status;
    fn struct_variant(
        &mut self,
        fields: &'static [&'static str],
        visitor: &mut dyn DynVisitor<'de>,
    ) -> Status;
}
