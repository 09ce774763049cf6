//! Decodes Avro as the JSON that is encoded to the same value again.

use apache_avro::Schema;
use serde_json::{Map, Value};

use super::super::json::from_float;
use super::super::mismatch::{ANY_KEY, MAX_DEPTH, Mismatch};
use super::binary::{
    UUID_BYTES, format_latin1, format_uuid, read_bytes, read_index, read_long, read_string,
};
use super::decimal::DecimalType;
use super::types::{MAX_VALUES, Types, branch_name, is_ambiguous, named_branch};

/// Bounds the memory that a short, damaged message can claim.
const SPARE_VALUES: usize = 10_000;
const VALUES_PER_BYTE: usize = 16;

#[derive(Clone)]
pub(super) struct Reader<'a> {
    pub types: &'a Types,
    pub rest: &'a [u8],
    depth: usize,
    value_count: usize,
    max_values: usize,
}

/// Starts a run of items of an array or a map.
pub(super) struct Block {
    pub count: u64,
    pub has_size: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(types: &'a Types, bytes: &'a [u8]) -> Self {
        let max_values = MAX_VALUES.min(SPARE_VALUES + VALUES_PER_BYTE * bytes.len());
        Self { types, rest: bytes, depth: 0, value_count: 0, max_values }
    }

    pub(super) fn read(&mut self, schema: &'a Schema) -> Result<Value, Mismatch> {
        self.value_count += 1;
        if self.value_count > self.max_values {
            let limit = self.max_values;
            return Err(Mismatch::new(format!("exceeds this message's limit of {limit} values")));
        }
        if self.depth == MAX_DEPTH {
            return Err(Mismatch::too_deep());
        }
        self.depth += 1;
        let value = self.read_resolved(self.types.resolve(schema));
        self.depth -= 1;
        value
    }

    fn read_resolved(&mut self, schema: &'a Schema) -> Result<Value, Mismatch> {
        match schema {
            Schema::Record(record) => {
                let mut fields = Map::new();
                for field in &record.fields {
                    let value = self.read(&field.schema).map_err(|e| e.inside(&field.name))?;
                    fields.insert(field.name.clone(), value);
                }
                Ok(Value::Object(fields))
            }
            Schema::Array(array) => self.read_array(&array.items),
            Schema::Map(map) => self.read_map(&map.types),
            Schema::Union(union) => {
                let branches = union.variants();
                let branch = &branches[self.read_branch(branches)?];
                let content = self.read(branch)?;
                let needs_name =
                    is_ambiguous(branches) || named_branch(branches, &content).is_some();
                if content.is_null() || !needs_name {
                    return Ok(content);
                }
                Ok(Value::Object(Map::from_iter([(branch_name(branch), content)])))
            }
            _ => read_scalar(schema, &mut self.rest).ok_or_else(Mismatch::damaged),
        }
    }

    fn read_array(&mut self, schema: &'a Schema) -> Result<Value, Mismatch> {
        let mut items = Vec::new();
        while let Some(block) = self.read_block()? {
            for _ in 0..block.count {
                let number = items.len() + 1;
                items.push(self.read(schema).map_err(|mismatch| mismatch.inside(number))?);
            }
        }
        Ok(Value::Array(items))
    }

    fn read_map(&mut self, schema: &'a Schema) -> Result<Value, Mismatch> {
        let mut entries = Map::new();
        while let Some(block) = self.read_block()? {
            for _ in 0..block.count {
                let key = read_string(&mut self.rest).ok_or_else(Mismatch::damaged)?;
                let entry = self.read(schema).map_err(|mismatch| mismatch.inside(ANY_KEY))?;
                entries.insert(key.to_owned(), entry);
            }
        }
        Ok(Value::Object(entries))
    }

    pub(super) fn read_branch(&mut self, branches: &[Schema]) -> Result<usize, Mismatch> {
        let index = read_index(&mut self.rest).filter(|index| *index < branches.len());
        index.ok_or_else(Mismatch::damaged)
    }

    /// `None` after the last block.
    pub(super) fn read_block(&mut self) -> Result<Option<Block>, Mismatch> {
        let count = read_long(&mut self.rest).ok_or_else(Mismatch::damaged)?;
        let has_size = count < 0;
        if has_size {
            read_index(&mut self.rest).ok_or_else(Mismatch::damaged)?;
        }
        Ok((count != 0).then_some(Block { count: count.unsigned_abs(), has_size }))
    }
}

fn read_scalar(schema: &Schema, rest: &mut &[u8]) -> Option<Value> {
    Some(match schema {
        Schema::Null => Value::Null,
        Schema::Boolean => Value::Bool(*rest.split_off_first().filter(|byte| **byte <= 1)? == 1),
        Schema::Int => Value::from(i32::try_from(read_long(rest)?).ok()?),
        Schema::Long => Value::from(read_long(rest)?),
        Schema::Float => {
            from_float(f32::from_le_bytes(rest.split_off(..4)?.try_into().ok()?).into())
        }
        Schema::Double => from_float(f64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?)),
        Schema::String => Value::from(read_string(rest)?),
        Schema::Bytes => Value::from(format_latin1(read_bytes(rest)?)),
        Schema::Enum(symbols) => Value::from(symbols.symbols.get(read_index(rest)?)?.as_str()),
        Schema::Fixed(fixed) if fixed.size == UUID_BYTES => {
            Value::from(format_uuid(rest.split_off(..UUID_BYTES)?))
        }
        Schema::Fixed(fixed) => Value::from(format_latin1(rest.split_off(..fixed.size)?)),
        _ => {
            let decimal = DecimalType::of(schema)?;
            let size = decimal.fixed_size.or_else(|| read_index(rest))?;
            Value::from(decimal.format(rest.split_off(..size)?)?)
        }
    })
}
