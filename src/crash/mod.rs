//! Plans a crash-point sweep. A fault-free run records the frames of one event, and the sweep then
//! gets one cell for each crash point before or after one of those frames.

mod exchange;
mod spread;

pub use exchange::{Answer, Turn, exchange};
pub use spread::{How, Swept, recording, spread};
