//! JSON Schemas and the reference text behind `ackproof explain`.

pub mod descriptions;
pub mod keywords;
pub mod schema;
