//! The brokers, databases and other stores of a run, the proxies in front of them, and the pool
//! that starts them.

#[cfg(feature = "servers")]
pub(crate) mod brokers;
#[cfg(feature = "servers")]
pub(crate) mod effects;
#[cfg(feature = "servers")]
pub(crate) mod pool;
pub(crate) mod proxy;
#[cfg(feature = "servers")]
pub(crate) mod stores;
