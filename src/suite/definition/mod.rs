//! The typed contents of suite, pins, deviations and worker files.

pub mod change;
pub mod control;
pub mod deviations;
pub mod handler;
pub(crate) mod ignored_options;
pub mod library;
pub mod manifest;
pub mod model;
pub mod options;
pub mod outbox;
pub mod pins;
pub mod program;
mod releases;
pub mod repeat;
mod server_image;
pub(crate) mod server_pin;
pub mod share;
mod variant;
pub mod versions;
pub mod vocabulary;
pub mod waits;
pub mod workload;
