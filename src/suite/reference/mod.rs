//! JSON Schemas and the reference text behind `ackproof explain`.

pub(crate) mod clause_sources;
pub(crate) mod descriptions;
pub(crate) mod keywords;
pub(crate) mod schema;
