//! Runs one unit, whatever its subject. Start at `lifecycle`.

pub(crate) mod activity;
mod conditions;
pub(crate) mod confinement;
pub(crate) mod context;
pub(crate) mod early_findings;
pub(crate) mod feed;
mod frame_buffer;
pub(crate) mod leaders;
mod lifecycle;
pub(crate) mod monitor;
pub(crate) mod pacer;
pub(crate) mod progress;
pub(crate) mod proxies;
pub(crate) mod reads;
pub(crate) mod references;
pub(crate) mod runtime;
pub(crate) mod shutdown;
pub(crate) mod subject;
pub(crate) mod supervisor;
pub(crate) mod supervisor_state;
pub(crate) mod waiting;
pub(crate) mod workload;
