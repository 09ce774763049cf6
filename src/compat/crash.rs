//! Released paths under `ackproof::crash`.

pub use crate::crash::{
    ResponseFrame as Answer, RoundTrip as Turn, SweepMode as How, SweepTarget as Swept,
    plan_crash_points as spread, plan_recording as recording, recorded_round_trips as exchange,
};
