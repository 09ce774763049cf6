//! Runs a service from its Compose file: reads the project, chooses what to start and what to
//! replace, and starts it on an internal network.

mod addresses;
pub(crate) mod database;
pub(crate) mod dependency;
pub(crate) mod images;
pub(crate) mod kind;
mod mounts;
pub(crate) mod network;
pub(crate) mod project;
pub(crate) mod stack;
mod support;
#[cfg(test)]
mod tests;
