//! Keeps the public paths of earlier releases working. It holds only aliases and forwarding code.
//!
//! A module that has renamed or moved a released item re-exports its counterpart here. Unit tests
//! build the library without `compat`, so no other code can use an old name.

#[cfg(feature = "servers")]
pub(crate) mod cli;
mod fault_traits;
pub(crate) mod faults;
mod ground;
mod methods;
#[cfg(feature = "servers")]
pub(crate) mod run;
