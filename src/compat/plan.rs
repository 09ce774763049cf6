//! Released paths under `ackproof::plan`.

pub use crate::plan::{
    ExcludedCells as LeftOut, FrameSide as Moment, RepeatedRuns as Rate, SubjectMode as Subjects,
    matching_cell_ids as taken, profile_scenario_ids as scenarios,
    unused_pin_overrides as idle_pins,
};
