//! Builds, starts and controls workers: separate processes, in any language, that speak the worker
//! protocol. Everything that a worker sends is treated as self-reported.

pub mod build;
pub mod cache;
pub(crate) mod calls;
mod content_hash;
pub mod live;
pub mod probe;
pub mod protocol;
pub(crate) mod releases;
pub(crate) mod resolve;
