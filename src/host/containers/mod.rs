//! Runs servers in Docker containers: their specs and images, outages, logs and clean-up.

#[cfg(feature = "servers")]
pub(crate) mod cleanup;
#[cfg(feature = "servers")]
pub(crate) mod compose;
#[cfg(feature = "servers")]
pub(crate) mod content_hash;
#[cfg(feature = "servers")]
pub(crate) mod engine;
#[cfg(feature = "servers")]
pub(crate) mod image;
#[cfg(feature = "servers")]
mod output;
#[cfg(feature = "servers")]
mod run_tags;
#[cfg(feature = "servers")]
pub(crate) mod server_logs;
pub(crate) mod spec;
