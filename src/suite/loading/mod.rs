//! Finds and parses files, and keeps the source position of every value.

pub(crate) mod compose;
pub(super) mod defaults;
pub(super) mod discover;
mod documents;
pub(super) mod load;
mod lookalikes;
mod mend;
pub(crate) mod notation;
pub(super) mod option_values;
pub(crate) mod parse;
pub mod problem;
pub mod source;
