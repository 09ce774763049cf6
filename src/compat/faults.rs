//! Released paths under `ackproof::faults`.

pub(crate) mod ground {
    pub use crate::faults::ground::ServerControl as Machine;
}
