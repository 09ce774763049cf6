//! Runs a service from its Compose file: reads the project, chooses what to start and what to
//! replace, and starts it on an internal network.

mod addresses;
pub(crate) mod broker;
mod builds;
mod copies;
pub(crate) mod database;
pub(crate) mod dependency;
pub(crate) mod error;
pub(crate) mod files;
mod health;
pub(crate) mod host_ports;
pub(crate) mod images;
mod jobs;
pub(crate) mod kind;
mod mounts;
mod needs;
pub(crate) mod network;
mod notes;
mod owner;
pub(crate) mod pool;
pub(crate) mod project;
mod proxied;
pub(crate) mod purpose;
pub(crate) mod relays;
pub(crate) mod sandbox;
pub(crate) mod server_version;
mod shell;
mod sources;
pub(crate) mod stack;
mod support;
#[cfg(test)]
mod tests;
pub(crate) mod topic_jobs;
mod words;
