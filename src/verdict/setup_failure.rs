//! The set-up failures that need other advice than the rest of their cause.
//!
//! `EnvError`, the history's `trouble` record and `CellReport` have no field for the kind of
//! failure, so only the reason of a cell shows it.

use super::CellReport;
use crate::names::Cause;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SetupFailure {
    ImageBuild,
    ComposeImage,
    ClientFetch,
    /// The check at the start only warns about this ACL, because few scenarios need it.
    TransactionDenied,
}

impl SetupFailure {
    pub(crate) fn of(cell: &CellReport) -> Option<Self> {
        let candidates: &[Self] = match cell.cause? {
            Cause::Environment => &[Self::ImageBuild, Self::ComposeImage, Self::TransactionDenied],
            Cause::RunnerError => &[Self::TransactionDenied],
            Cause::Toolchain => &[Self::ClientFetch],
            _ => return None,
        };
        candidates.iter().copied().find(|failure| cell.reason.contains(failure.marker()))
    }

    /// A part of the error's text. Saved runs contain it, so it cannot be reworded.
    pub(crate) fn marker(self) -> &'static str {
        match self {
            Self::ImageBuild => "`docker build ",
            Self::ComposeImage => "image of Compose service ",
            Self::ClientFetch => " cannot be fetched ",
            // The name of Kafka's error code, which a worker can report only within a text.
            Self::TransactionDenied => "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
        }
    }
}
