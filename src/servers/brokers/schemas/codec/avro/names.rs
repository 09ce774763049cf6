//! Lets the schema parser accept names outside Avro's specification, such as `my-db.public` or
//! `größe`. Other Avro libraries accept them, and names do not affect the encoding.

use apache_avro::AvroResult;
use apache_avro::validator::{
    self, EnumSymbolNameValidator, RecordFieldNameValidator, SchemaNameValidator,
    SchemaNamespaceValidator,
};

struct AnyName;

pub(super) fn accept_all() {
    // These are set once for a process, so later calls fail without harm.
    validator::set_schema_name_validator(Box::new(AnyName)).ok();
    validator::set_schema_namespace_validator(Box::new(AnyName)).ok();
    validator::set_enum_symbol_name_validator(Box::new(AnyName)).ok();
    validator::set_record_field_name_validator(Box::new(AnyName)).ok();
}

impl SchemaNameValidator for AnyName {
    /// Returns where the simple name starts.
    fn validate(&self, full_name: &str) -> AvroResult<usize> {
        Ok(full_name.rfind('.').map_or(0, |dot| dot + 1))
    }
}

impl SchemaNamespaceValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

impl EnumSymbolNameValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

impl RecordFieldNameValidator for AnyName {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}
