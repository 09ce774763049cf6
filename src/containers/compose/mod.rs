//! Runs a service from its Compose file: reads the project, chooses what to start and what to
//! replace, and starts it on an internal network.

pub(crate) mod kind;
pub(crate) mod project;
