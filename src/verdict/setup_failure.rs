//! The set-up failures that need other advice than the rest of their cause.
//!
//! `EnvError`, the history's `trouble` record and `CellReport` are released and cannot gain a
//! field, so only the reason of a cell shows the kind of failure.

use super::CellReport;
use crate::names::Cause;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SetupFailure {
    ImageBuild,
    ClientFetch,
}

impl SetupFailure {
    pub(crate) fn of(cell: &CellReport) -> Option<Self> {
        let candidate = match cell.cause? {
            Cause::Environment => Self::ImageBuild,
            Cause::Toolchain => Self::ClientFetch,
            _ => return None,
        };
        cell.reason.contains(candidate.marker()).then_some(candidate)
    }

    /// A part of the error's text. Saved runs contain it, so it cannot be reworded.
    pub(crate) fn marker(self) -> &'static str {
        match self {
            Self::ImageBuild => "`docker build ",
            Self::ClientFetch => " cannot be fetched ",
        }
    }
}
