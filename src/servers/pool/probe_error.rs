//! The error of a probe, which asks a server directly whether it is ready.

use crate::host::env::EnvError;
use crate::servers::brokers::BrokerError;

/// Why a probe of a server has no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProbeError {
    #[error(transparent)]
    Broker(#[from] BrokerError),
    #[error(transparent)]
    Database(#[from] EnvError),
    #[error("no response")]
    NoResponse,
    /// A server that exited while it started is not probed, so there is nothing to record.
    #[error("")]
    NotSent,
}
