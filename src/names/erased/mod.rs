//! Deserialises through one type-erased deserializer, whichever parser reads the input.
//!
//! Serde compiles a parser's code again for each type that it reads, and a type's code again for
//! each parser. With erasure, each is compiled once. The `erased-serde` crate does the same, but
//! turns a parser's errors into strings, and so loses their kinds and positions.
//!
//! Each value costs a few virtual calls, so histories are parsed directly.

mod deserializer;
mod error;
mod interface;
mod parser;
#[cfg(test)]
mod tests;

use std::marker::PhantomData;

use serde::de::{Deserialize, DeserializeOwned, DeserializeSeed, Deserializer};
use serde_json::Value;

use self::deserializer::SeedSlot;
use self::parser::SeedAdapter;

/// Deserialises like `T`, with the same errors. `T` cannot borrow bytes, and does not see a YAML
/// tag inside a value that Serde buffers, such as an internally tagged enum.
pub(crate) struct Erased<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Erased<T> {
    fn deserialize<D: Deserializer<'de>>(parser: D) -> Result<Self, D::Error> {
        let mut slot = SeedSlot { seed: Some(PhantomData::<T>), value: None };
        SeedAdapter(&mut slot).deserialize(parser)?;
        Ok(Self(slot.value.expect("a seed that succeeds has stored its value")))
    }
}

/// Like `serde_json::from_str`.
pub(crate) fn from_json<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    serde_json::from_str(text).map(|Erased(value)| value)
}

/// Like `serde_json::from_value`.
pub(crate) fn from_value<T: DeserializeOwned>(json: Value) -> serde_json::Result<T> {
    serde_json::from_value(json).map(|Erased(value)| value)
}
