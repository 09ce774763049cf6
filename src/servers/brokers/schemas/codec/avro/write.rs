//! Encodes JSON as Avro.

use apache_avro::Schema;
use apache_avro::schema::RecordField;
use serde_json::{Map, Value};

use super::super::json::{as_object, is_number, number_or_string, number_text};
use super::super::mismatch::{ANY_KEY, MAX_DEPTH, Mismatch};
use super::super::number::{exact_float, is_non_finite};
use super::binary::{parse_latin1, parse_uuid, write_bytes, write_long};
use super::decimal::DecimalType;
use super::spelling::{DecimalEncoding, DecimalString};
use super::types::{MAX_VALUES, Types, branch_name, default_of, is_ambiguous, named_branch};

/// Defaults and padding can make a message much larger than its JSON.
const MAX_BYTES: usize = 16 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// Collects the strings that are given for decimals, instead of writing them.
    Survey,
    Message(DecimalEncoding),
    /// Writes a field's default. As in every Avro library, a decimal is bytes and floats round.
    Default,
}

pub(super) struct Writer<'a> {
    types: &'a Types,
    mode: Mode,
    depth: usize,
    value_count: usize,
    pub bytes: Vec<u8>,
    pub decimal_strings: Vec<DecimalString>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(types: &'a Types, mode: Mode) -> Self {
        Self {
            types,
            mode,
            depth: 0,
            value_count: 0,
            bytes: Vec::new(),
            decimal_strings: Vec::new(),
        }
    }

    pub(super) fn write(&mut self, schema: &'a Schema, value: &Value) -> Result<(), Mismatch> {
        self.value_count += 1;
        if self.value_count > MAX_VALUES || self.bytes.len() > MAX_BYTES {
            return Err(Mismatch::new(format!(
                "exceeds a message's limit of {MAX_VALUES} values or {} MiB",
                MAX_BYTES >> 20
            )));
        }
        if self.depth == MAX_DEPTH {
            return Err(Mismatch::too_deep());
        }
        self.depth += 1;
        let written = self.write_resolved(self.types.resolve(schema), value);
        self.depth -= 1;
        written
    }

    fn write_resolved(&mut self, schema: &'a Schema, value: &Value) -> Result<(), Mismatch> {
        if let Some(decimal) = DecimalType::of(schema) {
            return self.write_decimal(&decimal, value);
        }
        let misfit = || Mismatch::new(format!("must be {}", describe(schema)));
        match schema {
            Schema::Record(record) => {
                self.write_record(&record.fields, as_object(value).ok_or_else(misfit)?)?;
            }
            Schema::Union(union) => self.write_union(union.variants(), value)?,
            Schema::Array(array) => {
                let items = value.as_array().ok_or_else(misfit)?;
                self.start_block(items.len());
                for (index, item) in items.iter().enumerate() {
                    self.write_part(&(index + 1).to_string(), &array.items, item)?;
                }
                self.bytes.push(0);
            }
            Schema::Map(map) => {
                let entries = as_object(value).ok_or_else(misfit)?;
                self.start_block(entries.len());
                for (key, entry) in entries {
                    write_bytes(key.as_bytes(), &mut self.bytes);
                    self.write_part(ANY_KEY, &map.types, entry)?;
                }
                self.bytes.push(0);
            }
            Schema::Float | Schema::Double => {
                let name = value.as_str().filter(|text| is_non_finite(text)).map(str::to_owned);
                let text = name.or_else(|| number_text(value)).ok_or_else(misfit)?;
                self.write_float(schema, &text)
                    .ok_or_else(|| Mismatch::rounded(&branch_name(schema)))?;
            }
            _ => write_scalar(schema, value, &mut self.bytes).ok_or_else(misfit)?,
        }
        Ok(())
    }

    /// An array or a map is one block of items, if it has any, and then a zero.
    fn start_block(&mut self, count: usize) {
        if count > 0 {
            write_long(count as i64, &mut self.bytes);
        }
    }

    fn write_part(
        &mut self,
        name: &str,
        schema: &'a Schema,
        value: &Value,
    ) -> Result<(), Mismatch> {
        let earlier_strings = self.decimal_strings.len();
        self.write(schema, value).map_err(|mismatch| mismatch.inside(name))?;
        for string in &mut self.decimal_strings[earlier_strings..] {
            string.question.prepend(name);
        }
        Ok(())
    }

    fn write_record(
        &mut self,
        fields: &'a [RecordField],
        object: &Map<String, Value>,
    ) -> Result<(), Mismatch> {
        if let Some(name) = object.keys().find(|name| fields.iter().all(|f| f.name != **name)) {
            let known = fields.iter().map(|field| field.name.as_str());
            return Err(Mismatch::unknown_field(name, known));
        }
        for field in fields {
            match object.get(&field.name) {
                Some(value) => self.write_part(&field.name, &field.schema, value)?,
                None => self.write_default(field).map_err(|error| error.inside(&field.name))?,
            }
        }
        Ok(())
    }

    fn write_default(&mut self, field: &'a RecordField) -> Result<(), Mismatch> {
        let default = default_of(field);
        let mode = std::mem::replace(&mut self.mode, Mode::Default);
        let written = self.write(&field.schema, default.unwrap_or(&Value::Null));
        self.mode = mode;
        written.map_err(|mismatch| match default {
            None => Mismatch::new("is missing, and has no default"),
            Some(_) if mode == Mode::Default => mismatch,
            Some(_) => Mismatch::new(format!("is missing, and its default is invalid: {mismatch}")),
        })
    }

    /// The value names its branch, as in `{"string": "a"}`, or takes the first that it fits.
    fn write_union(&mut self, branches: &'a [Schema], value: &Value) -> Result<(), Mismatch> {
        let types = self.types;
        let is_default = self.mode == Mode::Default;
        let named = named_branch(branches, value);
        let has_string = branches.iter().any(|branch| matches!(branch, Schema::String));
        let text = value.as_str().filter(|_| has_string && !is_default);
        // A word stays a string if it can, although it could be NaN or a decimal's bytes.
        let is_candidate = |index: &usize| match types.resolve(&branches[*index]) {
            Schema::Float | Schema::Double => text.is_none(),
            Schema::Decimal(_) | Schema::BigDecimal => text.is_none_or(is_number),
            Schema::Null => value.is_null(),
            _ => true,
        };
        let plain = (0..branches.len()).filter(is_candidate).map(|index| (index, value));
        let earlier_bytes = self.bytes.len();
        let earlier_strings = self.decimal_strings.len();
        let mut first_mismatch = None;
        for (index, content) in named.into_iter().chain(plain) {
            write_long(index as i64, &mut self.bytes);
            let Err(mismatch) = self.write(&branches[index], content) else { return Ok(()) };
            self.bytes.truncate(earlier_bytes);
            self.decimal_strings.truncate(earlier_strings);
            first_mismatch.get_or_insert(mismatch);
        }
        let of_meant_branch = first_mismatch.filter(|_| named.is_some() || !is_ambiguous(branches));
        Err(of_meant_branch.unwrap_or_else(|| {
            let names: Vec<String> = branches.iter().map(branch_name).collect();
            let advice = r#"write {"TYPE": value} to see why one does not"#;
            Mismatch::new(format!("must fit one of {}: {advice}", names.join(", ")))
        }))
    }

    fn write_float(&mut self, schema: &Schema, text: &str) -> Option<()> {
        let may_round = self.mode == Mode::Default;
        if matches!(schema, Schema::Float) {
            let float: f32 = if may_round { text.parse().ok()? } else { exact_float(text)? };
            self.bytes.extend(float.to_le_bytes());
        } else {
            self.bytes.extend(exact_float::<f64>(text)?.to_le_bytes());
        }
        Some(())
    }

    fn write_decimal(&mut self, decimal: &DecimalType, value: &Value) -> Result<(), Mismatch> {
        let not_bytes = || decimal.mismatch("its string does not have the bytes of one");
        let content = match (self.mode, value.as_str()) {
            (Mode::Survey, Some(text)) => {
                self.decimal_strings.push(DecimalString::examine(text, decimal)?);
                return Ok(());
            }
            (Mode::Message(DecimalEncoding::Bytes) | Mode::Default, Some(text)) => {
                decimal.parse_bytes(text).ok_or_else(not_bytes)?
            }
            _ => decimal.parse_digits(&number_or_string(value).unwrap_or_default())?,
        };
        match decimal.fixed_size {
            Some(_) => self.bytes.extend(content),
            None => write_bytes(&content, &mut self.bytes),
        }
        Ok(())
    }
}

fn describe(schema: &Schema) -> String {
    match schema {
        Schema::Enum(symbols) => format!("one of {}", symbols.symbols.join(", ")),
        Schema::Fixed(fixed) => format!("a string of {} bytes", fixed.size),
        Schema::Bytes => String::from("of type bytes: a string of characters up to U+00FF"),
        Schema::Int => String::from("of type int: an integer of 32 bits"),
        Schema::Long => String::from("of type long: an integer of 64 bits"),
        _ => format!("of type {}", branch_name(schema)),
    }
}

/// `None` if the value does not fit.
fn write_scalar(schema: &Schema, value: &Value, bytes: &mut Vec<u8>) -> Option<()> {
    match schema {
        Schema::Null => value.as_null()?,
        Schema::Boolean => bytes.push(u8::from(value.as_bool()?)),
        Schema::Int => write_long(i32::try_from(value.as_i64()?).ok()?.into(), bytes),
        Schema::Long => write_long(value.as_i64()?, bytes),
        Schema::String => write_bytes(value.as_str()?.as_bytes(), bytes),
        Schema::Bytes => write_bytes(&parse_latin1(value.as_str()?)?, bytes),
        Schema::Enum(symbols) => {
            let name = value.as_str()?;
            let index = symbols.symbols.iter().position(|symbol| symbol == name)?;
            write_long(index as i64, bytes);
        }
        Schema::Fixed(fixed) => {
            let text = value.as_str()?;
            let mut readings = [parse_latin1(text), parse_uuid(text)].into_iter().flatten();
            bytes.extend(readings.find(|content| content.len() == fixed.size)?);
        }
        _ => return None,
    }
    Some(())
}
