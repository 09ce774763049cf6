//! The typed contents of suite, pins, deviations and worker files.

pub mod client_libraries;
pub mod compose;
pub mod control_spec;
pub(crate) mod deployment;
pub mod deviations;
pub mod effective_scenario;
pub(crate) mod endpoint;
pub mod handler;
pub(crate) mod ignored_options;
pub mod manifest;
pub mod model;
pub mod options;
pub mod outbox;
pub mod pins;
pub(crate) mod pipeline;
pub mod program;
pub(crate) mod program_arguments;
mod program_env;
mod program_inputs;
pub(crate) mod program_placeholders;
mod program_probes;
mod program_topics;
#[cfg(test)]
mod released_placeholders;
mod releases;
pub mod repeat;
pub(crate) mod request;
pub(super) mod script;
mod server_image;
pub(crate) mod server_pin;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod template;
mod variant;
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) mod vary;
pub mod version_range;
pub mod vocabulary;
pub mod waits;
pub mod workload;
pub mod workload_subset;
