//! Released paths under `ackproof::wait`.

pub use crate::wait::{
    MAX_DEADLINE_FACTOR as SLOWEST, PollOutcome as Seen, sleep_blocking as tick,
    sleep_until as late,
};
