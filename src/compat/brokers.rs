//! Released paths under `ackproof::brokers`.

pub use crate::brokers::AdminOutcome as Answer;
#[cfg(feature = "servers")]
pub use crate::brokers::InvalidSetting as BadSetting;
