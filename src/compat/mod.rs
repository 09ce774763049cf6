//! Keeps the public paths of earlier releases working. It holds only aliases and forwarding code.
//!
//! A module that has renamed or moved a released item re-exports its counterpart here. Unit tests
//! build the library without `compat`, so no other code can use an old name.

pub(crate) mod brokers;
pub(crate) mod checks;
#[cfg(feature = "servers")]
pub(crate) mod cli;
pub(crate) mod crash;
pub(crate) mod env;
pub(crate) mod evidence;
mod fault_traits;
pub(crate) mod faults;
mod ground;
mod methods;
pub(crate) mod names;
pub(crate) mod plan;
pub(crate) mod reports;
#[cfg(feature = "servers")]
pub(crate) mod run;
pub(crate) mod saved;
pub(crate) mod spec;
pub(crate) mod suite;
pub(crate) mod verdict;
pub(crate) mod wait;
pub(crate) mod wire;
#[cfg(feature = "servers")]
pub(crate) mod workers;

pub use crate::suite::LoadedFiles as Loaded;
