//! JSON Schemas and the reference text behind `ackproof explain`.

pub mod meanings;
pub mod schema;
pub mod words;
