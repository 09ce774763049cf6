//! Plans a crash-point sweep. A fault-free run records the frames of one event, and the sweep then
//! gets one cell for each crash point before or after one of those frames.

mod exchange;
mod plans;

pub use exchange::{ResponseFrame, RoundTrip, recorded_round_trips};
pub use plans::{SweepMode, SweepTarget, plan_crash_points, plan_recording};
