//! Starts, signals and identifies the processes of workers, services and build tools.

#[cfg(feature = "servers")]
pub(crate) mod command_name;
#[cfg(feature = "servers")]
pub(crate) mod container;
#[cfg(feature = "servers")]
pub(crate) mod cpu;
#[cfg(feature = "servers")]
pub(crate) mod jvm;
mod listing;
#[cfg(feature = "servers")]
pub(crate) mod network;
#[cfg(feature = "servers")]
pub(crate) mod relay;
mod sock_diag;
pub(crate) mod sockets;
#[cfg(feature = "servers")]
pub(crate) mod spawner;
pub(crate) mod tag;
#[cfg(feature = "servers")]
pub(crate) mod tool;
#[cfg(feature = "servers")]
pub(crate) mod tree;
