//! A run: boots servers, runs units side by side, and writes one sealed history for each.
//! A plan and a setup come in; histories, logs and the run's own record come out.
//! It must never decide what passes: nothing here reads a finding, and no unit is tried twice.

pub(crate) mod admission;
pub mod board;
mod chaos;
pub(crate) mod consumption;
pub mod execute;
pub(crate) mod external;
mod feed;
mod frames;
mod ground;
mod handover;
pub mod links;
mod monitor;
pub mod nemesis;
pub mod node;
mod outage;
mod outbox;
mod phase_reads;
mod program;
mod programs;
mod provision;
mod quiescence;
pub mod scenario;
pub mod servers;
pub mod settle;
pub mod staff;
pub mod stage;
mod state;
mod supervisor;
pub mod workload;

/// Where progress goes.
pub type Notices = tokio::sync::mpsc::UnboundedSender<crate::reports::progress::ProgressEvent>;
