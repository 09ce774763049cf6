//! Finds and parses files, and keeps the source position of every value.

pub(crate) mod compose;
pub(super) mod load;
pub(super) mod mend;
pub(crate) mod parse;
pub mod problem;
pub mod source;
