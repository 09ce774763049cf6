//! Converts between JSON and Avro's binary encoding.
//!
//! `apache_avro` parses schemas and reads data. Writing is done here, because that crate writes a
//! map in random order, and a duplicate must have the bytes of its original.

use std::collections::BTreeMap;
use std::path::Path;

use apache_avro::Schema;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{DecimalSchema, InnerDecimalSchema, RecordField};
use apache_avro::types::Value as Datum;
use serde_json::{Map, Value, json};

use super::{Mismatch, write_long};

/// Bounds the length that damaged data can claim for a string or an array.
const MAX_LENGTH: usize = 8 << 20;
const UUID_BYTES: usize = 16;

#[derive(Debug)]
pub(super) struct AvroSchema {
    /// The content of the file.
    pub text: String,
    /// Has no logical type but `decimal`, so a time is its number and a UUID its text.
    root: Schema,
    /// The named types, by full name.
    definitions: BTreeMap<String, Schema>,
}

impl AvroSchema {
    pub(super) fn read(file: &Path) -> Result<Self, String> {
        let text =
            std::fs::read_to_string(file).map_err(|error| format!("cannot read it: {error}"))?;
        let mut json: Value =
            serde_json::from_str(&text).map_err(|error| format!("invalid JSON: {error}"))?;
        remove_logical_types(&mut json);
        let root = Schema::parse_str(&json.to_string())
            .map_err(|error| format!("invalid Avro schema: {error}"))?;
        apache_avro::util::max_allocation_bytes(MAX_LENGTH);
        let mut definitions = BTreeMap::new();
        collect_definitions(&root, &mut definitions);
        Ok(Self { text, root, definitions })
    }

    pub(super) fn encode(&self, value: &Value) -> Result<Vec<u8>, Mismatch> {
        let mut bytes = Vec::new();
        self.write(&self.root, value, &mut bytes)?;
        Ok(bytes)
    }

    /// `None` unless the bytes are exactly one value.
    pub(super) fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        let reader = GenericDatumReader::builder(&self.root).build().ok()?;
        let datum = reader.read_value(&mut bytes).ok()?;
        self.to_json(&self.root, datum).filter(|_| bytes.is_empty())
    }

    fn resolve<'a>(&'a self, schema: &'a Schema) -> &'a Schema {
        match schema {
            Schema::Ref { name } => self.definitions.get(&name.fullname(None)).unwrap_or(schema),
            _ => schema,
        }
    }

    fn write(&self, schema: &Schema, value: &Value, bytes: &mut Vec<u8>) -> Result<(), Mismatch> {
        match (self.resolve(schema), value) {
            (Schema::Record(record), Value::Object(object)) => {
                self.write_record(&record.fields, object, bytes)
            }
            (Schema::Union(union), _) => self.write_union(union.variants(), value, bytes),
            (Schema::Array(array), Value::Array(items)) => {
                start_block(items.len(), bytes);
                for (index, item) in items.iter().enumerate() {
                    self.write(&array.items, item, bytes)
                        .map_err(|mismatch| mismatch.inside(&(index + 1).to_string()))?;
                }
                bytes.push(0);
                Ok(())
            }
            (Schema::Map(map), Value::Object(entries)) => {
                start_block(entries.len(), bytes);
                for (key, entry) in entries {
                    write_bytes(key.as_bytes(), bytes);
                    // A key is data, which errors do not show.
                    self.write(&map.types, entry, bytes)
                        .map_err(|mismatch| mismatch.inside("*"))?;
                }
                bytes.push(0);
                Ok(())
            }
            (schema, _) => write_scalar(schema, value, bytes)
                .ok_or_else(|| Mismatch::new(format!("must be {}", describe(schema)))),
        }
    }

    fn write_record(
        &self,
        fields: &[RecordField],
        object: &Map<String, Value>,
        bytes: &mut Vec<u8>,
    ) -> Result<(), Mismatch> {
        if let Some(name) = object.keys().find(|name| fields.iter().all(|f| f.name != **name)) {
            return Err(Mismatch::new("is not in the schema").inside(name));
        }
        for field in fields {
            let written = match object.get(&field.name).or(field.default.as_ref()) {
                Some(value) => self.write(&field.schema, value, bytes),
                None => self
                    .write(&field.schema, &Value::Null, bytes)
                    .map_err(|_| Mismatch::new("is missing, and has no default")),
            };
            written.map_err(|mismatch| mismatch.inside(&field.name))?;
        }
        Ok(())
    }

    /// The value names its branch, as in `{"string": "a"}`, or takes the first that it fits.
    fn write_union(
        &self,
        branches: &[Schema],
        value: &Value,
        bytes: &mut Vec<u8>,
    ) -> Result<(), Mismatch> {
        let wrapper = value.as_object().filter(|object| object.len() == 1);
        let named = branches
            .iter()
            .enumerate()
            .filter_map(|(index, branch)| Some((index, wrapper?.get(&branch_name(branch))?)));
        let plain = (0..branches.len()).map(|index| (index, value));
        let start = bytes.len();
        let mut mismatches = Vec::new();
        for (index, content) in named.chain(plain) {
            write_long(index as i64, bytes);
            let Err(mismatch) = self.write(&branches[index], content, bytes) else { return Ok(()) };
            bytes.truncate(start);
            if !matches!(branches[index], Schema::Null) {
                mismatches.push(mismatch);
            }
        }
        let names: Vec<String> = branches.iter().map(branch_name).collect();
        let of_only_branch = mismatches.into_iter().next().filter(|_| !is_ambiguous(branches));
        Err(of_only_branch
            .unwrap_or_else(|| Mismatch::new(format!("must fit one of {}", names.join(", ")))))
    }

    /// The JSON that [`Self::encode`] turns into this datum again. It also catches truncated data,
    /// for which the reader returns null.
    fn to_json(&self, schema: &Schema, datum: Datum) -> Option<Value> {
        Some(match (self.resolve(schema), datum) {
            (Schema::Null, _) => Value::Null,
            (_, Datum::Boolean(flag)) => json!(flag),
            (_, Datum::Int(number)) => json!(number),
            (_, Datum::Long(number)) => json!(number),
            (_, Datum::Float(number)) => json!(number),
            (_, Datum::Double(number)) => json!(number),
            (_, Datum::String(text) | Datum::Enum(_, text)) => json!(text),
            (_, Datum::Fixed(UUID_BYTES, bytes)) => json!(format_uuid(&bytes)),
            (_, Datum::Bytes(bytes) | Datum::Fixed(_, bytes)) => {
                Value::String(bytes.into_iter().map(char::from).collect())
            }
            (Schema::Decimal(decimal), Datum::Decimal(number)) => {
                json!(format_decimal(&Vec::<u8>::try_from(&number).ok()?, decimal.scale)?)
            }
            (Schema::Array(array), Datum::Array(items)) => {
                let items = items.into_iter().map(|item| self.to_json(&array.items, item));
                Value::Array(items.collect::<Option<_>>()?)
            }
            (Schema::Map(map), Datum::Map(entries)) => {
                let entries = entries
                    .into_iter()
                    .map(|(key, entry)| Some((key, self.to_json(&map.types, entry)?)));
                Value::Object(entries.collect::<Option<_>>()?)
            }
            (Schema::Record(record), Datum::Record(values)) => {
                let fields = record.fields.iter().zip(values);
                let fields = fields.map(|(field, (name, value))| {
                    Some((name, self.to_json(&field.schema, value)?))
                });
                Value::Object(fields.collect::<Option<_>>()?)
            }
            (Schema::Union(union), Datum::Union(index, content)) => {
                let branch = union.variants().get(index as usize)?;
                let content = self.to_json(branch, *content)?;
                if content.is_null() || !is_ambiguous(union.variants()) {
                    return Some(content);
                }
                Value::Object(Map::from_iter([(branch_name(branch), content)]))
            }
            _ => return None,
        })
    }
}

fn remove_logical_types(json: &mut Value) {
    match json {
        Value::Array(items) => items.iter_mut().for_each(remove_logical_types),
        Value::Object(object) => {
            object.retain(|key, value| key != "logicalType" || *value == "decimal");
            object.values_mut().for_each(remove_logical_types);
        }
        _ => {}
    }
}

fn collect_definitions(schema: &Schema, definitions: &mut BTreeMap<String, Schema>) {
    let parts: Vec<&Schema> = match schema {
        Schema::Ref { .. } => return,
        Schema::Record(record) => record.fields.iter().map(|field| &field.schema).collect(),
        Schema::Union(union) => union.variants().iter().collect(),
        Schema::Array(array) => vec![&*array.items],
        Schema::Map(map) => vec![&*map.types],
        _ => Vec::new(),
    };
    if let Some(name) = full_name(schema) {
        definitions.insert(name, schema.clone());
    }
    parts.into_iter().for_each(|part| collect_definitions(part, definitions));
}

fn full_name(schema: &Schema) -> Option<String> {
    let name = match schema {
        Schema::Ref { name } => name,
        Schema::Record(record) => &record.name,
        Schema::Enum(symbols) => &symbols.name,
        Schema::Fixed(fixed)
        | Schema::Decimal(DecimalSchema { inner: InnerDecimalSchema::Fixed(fixed), .. }) => {
            &fixed.name
        }
        _ => return None,
    };
    Some(name.fullname(None))
}

/// The name that Avro's JSON encoding has for a branch of a union.
fn branch_name(schema: &Schema) -> String {
    let type_name = match schema {
        Schema::Null => "null",
        Schema::Boolean => "boolean",
        Schema::Int => "int",
        Schema::Long => "long",
        Schema::Float => "float",
        Schema::Double => "double",
        Schema::String => "string",
        Schema::Array(_) => "array",
        Schema::Map(_) => "map",
        _ => "bytes",
    };
    full_name(schema).unwrap_or_else(|| type_name.to_owned())
}

fn is_ambiguous(branches: &[Schema]) -> bool {
    branches.iter().filter(|branch| !matches!(branch, Schema::Null)).count() > 1
}

fn describe(schema: &Schema) -> String {
    match schema {
        Schema::Enum(symbols) => format!("one of {}", symbols.symbols.join(", ")),
        Schema::Fixed(fixed) => format!("a string of {} bytes", fixed.size),
        Schema::Decimal(DecimalSchema { precision, scale, .. }) => {
            format!("a decimal with precision {precision} and scale {scale}")
        }
        _ => format!("of type {}", branch_name(schema)),
    }
}

/// An array or a map is one block of items, if it has any, and then a zero.
fn start_block(count: usize, bytes: &mut Vec<u8>) {
    if count > 0 {
        write_long(count as i64, bytes);
    }
}

fn write_bytes(content: &[u8], bytes: &mut Vec<u8>) {
    write_long(content.len() as i64, bytes);
    bytes.extend_from_slice(content);
}

/// `None` if the value does not fit.
fn write_scalar(schema: &Schema, value: &Value, bytes: &mut Vec<u8>) -> Option<()> {
    match schema {
        Schema::Null => value.as_null()?,
        Schema::Boolean => bytes.push(u8::from(value.as_bool()?)),
        Schema::Int => write_long(i32::try_from(value.as_i64()?).ok()?.into(), bytes),
        Schema::Long => write_long(value.as_i64()?, bytes),
        Schema::Float => bytes.extend((value.as_f64()? as f32).to_le_bytes()),
        Schema::Double => bytes.extend(value.as_f64()?.to_le_bytes()),
        Schema::String => write_bytes(value.as_str()?.as_bytes(), bytes),
        Schema::Bytes => write_bytes(&latin1(value.as_str()?)?, bytes),
        Schema::Enum(symbols) => {
            let name = value.as_str()?;
            let index = symbols.symbols.iter().position(|symbol| symbol == name)?;
            write_long(index as i64, bytes);
        }
        Schema::Fixed(fixed) => {
            let text = value.as_str()?;
            let mut readings = [latin1(text), parse_uuid(text)].into_iter().flatten();
            bytes.extend(readings.find(|content| content.len() == fixed.size)?);
        }
        Schema::Decimal(decimal) => {
            let mut content = decimal_bytes(value, decimal)?;
            let InnerDecimalSchema::Fixed(fixed) = &decimal.inner else {
                write_bytes(&content, bytes);
                return Some(());
            };
            let padding = fixed.size.checked_sub(content.len())?;
            bytes.resize(bytes.len() + padding, sign_byte(*content.first()?));
            bytes.append(&mut content);
        }
        _ => return None,
    }
    Some(())
}

/// Avro's JSON encoding has one character for each byte.
fn latin1(text: &str) -> Option<Vec<u8>> {
    text.chars().map(|character| u8::try_from(character).ok()).collect()
}

fn parse_uuid(text: &str) -> Option<Vec<u8>> {
    let digits = Some(text.replace('-', "")).filter(|digits| digits.len() == 2 * UUID_BYTES)?;
    Some(u128::from_str_radix(&digits, 16).ok()?.to_be_bytes().to_vec())
}

fn format_uuid(bytes: &[u8]) -> String {
    let mut text: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    for offset in [20, 16, 12, 8] {
        text.insert(offset, '-');
    }
    text
}

/// The byte that extends a two's-complement number with this first byte.
fn sign_byte(first: u8) -> u8 {
    if first < 0x80 { 0 } else { 0xff }
}

/// The shortest two's-complement form of the unscaled number.
fn decimal_bytes(value: &Value, decimal: &DecimalSchema) -> Option<Vec<u8>> {
    let text = match value {
        Value::Number(number) => number.to_string(),
        // A schema writes its defaults as bytes.
        Value::String(text) if text.contains(|c: char| !c.is_ascii_graphic()) => {
            return latin1(text);
        }
        Value::String(text) => text.clone(),
        _ => return None,
    };
    let (whole, fraction) = text.split_once('.').unwrap_or((text.as_str(), ""));
    let fraction = fraction.trim_end_matches('0');
    let zeros = "0".repeat(decimal.scale.checked_sub(fraction.len())?);
    let unscaled: i128 = format!("{whole}{fraction}{zeros}").parse().ok()?;
    if text.is_empty() || unscaled.unsigned_abs().to_string().len() > decimal.precision.get() {
        return None;
    }
    let bytes = unscaled.to_be_bytes();
    let redundant = bytes.windows(2).take_while(|pair| pair[0] == sign_byte(pair[1])).count();
    Some(bytes[redundant..].to_vec())
}

/// A string, because JSON numbers lose digits. `None` beyond 128 bits.
fn format_decimal(bytes: &[u8], scale: usize) -> Option<String> {
    let mut extended = [sign_byte(*bytes.first()?); 16];
    extended[16_usize.checked_sub(bytes.len())?..].copy_from_slice(bytes);
    let unscaled = i128::from_be_bytes(extended);
    let mut text = format!("{:0width$}", unscaled.unsigned_abs(), width = scale + 1);
    if scale > 0 {
        text.insert(text.len() - scale, '.');
    }
    Some(if unscaled < 0 { format!("-{text}") } else { text })
}
