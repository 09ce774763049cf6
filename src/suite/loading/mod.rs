//! Finds and parses files, and keeps the source position of every value.

pub(super) mod defaults;
pub(super) mod discover;
mod documents;
pub(crate) mod expand;
pub(super) mod load;
mod lookalikes;
pub(crate) mod notation;
pub(super) mod option_values;
pub(crate) mod parse;
pub(super) mod partial;
pub(crate) mod problem;
mod recovery;
pub(crate) mod service_file;
pub(crate) mod source;
