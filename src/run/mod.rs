//! A run: boots servers, runs units side by side, and writes one sealed history for each.
//! A plan and a setup come in; histories, logs and the run's own record come out.
//! It must never decide what passes: nothing here reads a finding, and no unit is tried twice.

pub(crate) mod admission;
mod chaos;
pub(crate) mod consumption;
pub mod context;
pub mod execute;
pub(crate) mod external;
mod fault_target;
mod feed;
mod frame_buffer;
mod handover;
mod monitor;
pub mod nemesis;
pub mod node;
mod outbox;
mod phase_reads;
mod program;
mod programs;
pub mod progress;
mod provision;
pub mod proxies;
mod quiescence;
pub mod scenario;
mod server_control;
pub mod servers;
pub mod settle;
pub mod staff;
mod state;
mod supervisor;
pub mod workload;

/// Where progress goes.
pub type ProgressSender =
    tokio::sync::mpsc::UnboundedSender<crate::reports::progress::ProgressEvent>;

#[cfg(not(test))]
pub use crate::compat::run::*;
