//! Encodes the changed values of a binary Avro sample, and copies the bytes of all others. JSON
//! does not hold the order of a map, the bits of a NaN, padding or the sizes of blocks.

use apache_avro::Schema;
use serde_json::Value;

use super::super::mismatch::{ANY_KEY, Mismatch};
use super::binary::{read_string, write_bytes, write_long};
use super::read::Reader;
use super::types::named_branch;
use super::write::Writer;

/// Writes `value` in the place of the reader's next value.
pub(super) fn patch<'a>(
    reader: &mut Reader<'a>,
    writer: &mut Writer<'a>,
    schema: &'a Schema,
    value: &Value,
) -> Result<(), Mismatch> {
    let mut parts = reader.clone();
    let original = reader.read(schema)?;
    if original == *value {
        let length = parts.rest.len() - reader.rest.len();
        writer.bytes.extend_from_slice(&parts.rest[..length]);
        return Ok(());
    }
    if !has_same_parts(&original, value) {
        return writer.write(schema, value);
    }
    match reader.types.resolve(schema) {
        Schema::Record(record) => record.fields.iter().try_for_each(|field| {
            patch(&mut parts, writer, &field.schema, &value[&field.name])
                .map_err(|mismatch| mismatch.inside(&field.name))
        }),
        Schema::Union(union) => {
            let branches = union.variants();
            let index = parts.read_branch(branches)?;
            write_long(index as i64, &mut writer.bytes);
            let content = named_branch(branches, value).map_or(value, |(_, content)| content);
            patch(&mut parts, writer, &branches[index], content)
        }
        Schema::Array(array) => patch_blocks(&mut parts, writer, &array.items, value),
        Schema::Map(map) => patch_blocks(&mut parts, writer, &map.types, value),
        _ => writer.write(schema, value),
    }
}

fn has_same_parts(original: &Value, value: &Value) -> bool {
    match (original, value) {
        (Value::Array(before), Value::Array(after)) => before.len() == after.len(),
        (Value::Object(before), Value::Object(after)) => before.keys().eq(after.keys()),
        _ => false,
    }
}

fn patch_blocks<'a>(
    reader: &mut Reader<'a>,
    writer: &mut Writer<'a>,
    item_schema: &'a Schema,
    collection: &Value,
) -> Result<(), Mismatch> {
    let mut index = 0_usize;
    while let Some(block) = reader.read_block()? {
        let count = block.count.cast_signed();
        write_long(if block.has_size { -count } else { count }, &mut writer.bytes);
        let start = writer.bytes.len();
        for _ in 0..block.count {
            let (name, item) = if collection.is_object() {
                let key = read_string(&mut reader.rest).ok_or_else(Mismatch::damaged)?;
                write_bytes(key.as_bytes(), &mut writer.bytes);
                (ANY_KEY.to_owned(), &collection[key])
            } else {
                ((index + 1).to_string(), &collection[index])
            };
            patch(reader, writer, item_schema, item).map_err(|mismatch| mismatch.inside(name))?;
            index += 1;
        }
        if block.has_size {
            let items = writer.bytes.split_off(start);
            write_bytes(&items, &mut writer.bytes);
        }
    }
    writer.bytes.push(0);
    Ok(())
}
