//! Builds, starts and controls workers: separate processes, in any language, that speak the worker
//! protocol. Everything that a worker sends is treated as self-reported.

pub(crate) mod build;
pub(crate) mod cache;
pub(crate) mod calls;
mod content_hash;
pub(crate) mod hello;
pub(crate) mod live;
pub(crate) mod outbox;
pub(crate) mod probe;
pub(crate) mod protocol;
pub(crate) mod releases;
pub(crate) mod resolve;
pub(crate) mod subject;
