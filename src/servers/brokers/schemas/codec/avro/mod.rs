//! Converts between JSON and Avro's binary encoding.
//!
//! `apache_avro` only parses schemas. It writes a map in random order, although a duplicate must
//! have the bytes of its original, and its reader does not tell which bytes a field came from.

mod binary;
mod catalog;
mod decimal;
mod link;
mod names;
mod patch;
mod read;
mod spelling;
mod types;
mod write;

use std::path::{Path, PathBuf};

use serde_json::Value;

pub(super) use self::binary::write_long;
use self::read::Reader;
pub(crate) use self::spelling::{Author, DecimalEncoding, DecimalString};
use self::types::Types;
use self::write::{Mode, Writer};
use super::error::LoadError;
use super::mismatch::Mismatch;

#[derive(Debug)]
pub(super) struct AvroSchema {
    /// Plain JSON that defines all of its types.
    pub text: String,
    types: Types,
}

/// The schema of a file, with the definitions that it needs from other files.
pub(crate) fn linked_schema(file: &Path) -> Result<Value, LoadError> {
    link::link(file, None, &[]).map(|(_, schema)| schema)
}

impl AvroSchema {
    pub(super) fn read(
        file: &Path,
        type_name: Option<&str>,
        folders: &[PathBuf],
    ) -> Result<Self, LoadError> {
        let (text, schema) = link::link(file, type_name, folders)?;
        Ok(Self { text, types: Types::parse(schema)? })
    }

    /// Without an `encoding`, the message's own strings must show it.
    pub(super) fn encode(
        &self,
        value: &Value,
        encoding: Option<DecimalEncoding>,
    ) -> Result<Vec<u8>, Mismatch> {
        let encoding = match encoding {
            Some(encoding) => encoding,
            None => DecimalEncoding::detect(&self.decimal_strings(value)?, Author::Person)?,
        };
        let mut writer = Writer::new(&self.types, Mode::Message(encoding));
        writer.write(&self.types.root, value)?;
        Ok(writer.bytes)
    }

    pub(super) fn decimal_strings(&self, value: &Value) -> Result<Vec<DecimalString>, Mismatch> {
        let mut writer = Writer::new(&self.types, Mode::Survey);
        writer.write(&self.types.root, value)?;
        Ok(writer.decimal_strings)
    }

    /// Encodes a value that was decoded from `original` and then edited.
    pub(super) fn patch(&self, original: &[u8], value: &Value) -> Result<Vec<u8>, Mismatch> {
        let mut reader = Reader::new(&self.types, original);
        let mut writer = Writer::new(&self.types, Mode::Message(DecimalEncoding::Digits));
        patch::patch(&mut reader, &mut writer, &self.types.root, value)?;
        Ok(writer.bytes)
    }

    pub(super) fn decode(&self, bytes: &[u8]) -> Result<Value, Mismatch> {
        let mut reader = Reader::new(&self.types, bytes);
        let value = reader.read(&self.types.root)?;
        if !reader.rest.is_empty() {
            return Err(Mismatch::new("has more data after its last field"));
        }
        Ok(value)
    }
}
