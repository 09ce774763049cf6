//! Runs the units of a plan on real servers, and writes one sealed history for each.
//!
//! Start at `execute` for the whole run, and at `lifecycle` for one unit. This module only records:
//! it reads no finding and never retries a unit.

mod activity;
pub(crate) mod admission;
mod capacity;
mod cluster_control;
mod conditions;
pub(crate) mod context;
mod event_trace;
pub(crate) mod execute;
pub(crate) mod external;
mod external_control;
mod fault_target;
pub(crate) mod feed;
mod frame_buffer;
mod hello;
mod lifecycle;
mod log_lines;
mod monitor;
pub(crate) mod node;
mod outbox;
pub(crate) mod progress;
pub(crate) mod proxies;
mod queries;
pub(crate) mod reads;
mod references;
mod request_log;
mod request_trace;
pub(crate) mod runtime;
mod script;
mod server_control;
pub(crate) mod servers;
pub(crate) mod shutdown;
mod start_slots;
pub(crate) mod subjects;
mod supervisor;
mod supervisor_state;
pub(crate) mod triggers;
mod user_data;
mod waiting;
pub(crate) mod workload;

/// Receives progress events for display.
pub(crate) type ProgressSender =
    tokio::sync::mpsc::UnboundedSender<crate::reports::progress::ProgressEvent>;
