//! The reasons why a run that has claimed its output directory ends without a verdict.

use std::io;

use super::pins_lock::LockError;
use crate::host::env::EnvError;
use crate::saved::EvidenceError;
use crate::servers::pool::external::AccessError;

#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error(transparent)]
    Cluster(#[from] AccessError),
    #[error(transparent)]
    Lock(#[from] LockError),
    #[error(transparent)]
    Environment(#[from] EnvError),
    #[error(transparent)]
    ProgressDisplay(#[from] tokio::task::JoinError),
    #[error(transparent)]
    SavePlan(EvidenceError),
    #[error("cannot save the run record, so there is no verdict: {0}; fix this and run again")]
    SaveRecord(EvidenceError),
    #[error("cannot set the previous run aside: {0}")]
    SetPreviousAside(io::Error),
    #[error("cannot remove the previous run: {0}")]
    RemovePrevious(io::Error),
    #[error("cannot judge: {0}")]
    Judge(EvidenceError),
    #[error("cannot write reports: {0}")]
    WriteReports(io::Error),
}
