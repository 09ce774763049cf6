//! The evidence of a run. A [`Recorder`] writes each unit's observations to a file and seals it.
//! Checks query that file as an immutable [`History`].

pub(crate) mod cursor;
pub(crate) mod event;
pub(crate) mod hashing;
pub(crate) mod history;
mod index;
pub(crate) mod limits;
mod parse_cache;
mod payloads;
pub(crate) mod recorder;
pub(crate) mod secrets;
mod slices;
pub(crate) mod source;
pub(crate) mod starvation;
pub(crate) mod store;

pub use history::History;
pub(crate) use history::HistoryError;
pub(crate) use recorder::Recorder;

/// The key of a topic's setting in a `settings` record. It is part of the history format.
pub(crate) fn setting_key(name: &str, topic: crate::names::TopicRole) -> String {
    format!("{name} of the {topic} topic")
}
