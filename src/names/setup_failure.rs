//! The set-up failures that need other advice than the rest of their cause.

use serde::{Deserialize, Serialize};

use super::Cause;

/// A kind of error in setting up a unit. Its history records it beside the error's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SetupFailure {
    ImageBuild,
    ComposeImage,
    ClientFetch,
    /// The check at the start only warns about this ACL, because few scenarios need it.
    TransactionDenied,
    /// A server exited with an error that names one of its settings.
    RejectedSetting,
    /// The engine cannot provide a disk that loses power.
    NoPowerControl,
}

impl SetupFailure {
    /// Looks for the name of Kafka's error code, which a worker can report only within a text.
    pub(crate) fn of_client_error(text: &str) -> Option<Self> {
        text.contains("TRANSACTIONAL_ID_AUTHORIZATION_FAILED").then_some(Self::TransactionDenied)
    }

    /// Releases up to 0.6.0 recorded only the text of an error.
    pub(crate) fn of_older_error(cause: Cause, text: &str) -> Option<Self> {
        match cause {
            Cause::Environment if text.contains("`docker build ") => Some(Self::ImageBuild),
            Cause::Environment if text.contains("image of Compose service ") => {
                Some(Self::ComposeImage)
            }
            Cause::Toolchain if text.contains(" cannot be fetched ") => Some(Self::ClientFetch),
            _ => None,
        }
    }
}
