//! The machine that ackproof runs on: its environment, processes and containers, and polling.

#[cfg(feature = "servers")]
pub(crate) mod containers;
pub(crate) mod env;
pub(crate) mod process;
pub(crate) mod progress;
pub(crate) mod wait;
