//! The evidence of a run. A [`Recorder`] writes each unit's observations to a file and seals it.
//! Checks query that file as an immutable [`History`].

pub mod cursor;
pub mod event;
pub mod hashing;
pub mod history;
mod index;
pub(crate) mod limits;
mod parse_cache;
pub mod recorder;
pub mod secrets;
mod slices;
pub(crate) mod source;
pub(crate) mod starvation;
pub(crate) mod store;

pub use hashing::{root_hash, sha256_of_file};
pub use history::{History, HistoryError};
pub use recorder::Recorder;

/// The key of a topic's setting in a `settings` record. It is part of the history format.
pub(crate) fn setting_key(name: &str, topic: crate::names::TopicRole) -> String {
    format!("{name} of the {topic} topic")
}
