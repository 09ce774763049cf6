//! Runs servers in Docker containers: their specs and images, outages, logs and clean-up.

pub(crate) mod cleanup;
pub(crate) mod compose;
pub(crate) mod content_hash;
pub(crate) mod engine;
pub(crate) mod image;
mod output;
mod relay_image;
mod run_tags;
pub(crate) mod server_logs;
pub(crate) mod spec;
