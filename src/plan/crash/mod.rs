//! Plans a crash-point sweep. A fault-free run records the frames of one event, and the sweep then
//! gets one cell for each crash point before or after one of those frames.

mod exchange;
mod plans;

pub use exchange::recorded_round_trips;
pub(crate) use plans::SweepTarget;
pub use plans::{SweepMode, plan_crash_points, plan_recording};
