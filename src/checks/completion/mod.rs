//! Decides when an unmodified service has started, finished or stalled.
//!
//! The runner reports what it sees to a [`tracker::Tracker`], passes its status to one of the
//! [`rules`], and acts on the [`decision::Decision`]. Nothing here reads a clock.

pub(crate) mod clock;
pub(crate) mod decision;
pub(crate) mod limits;
pub(crate) mod observation;
pub(crate) mod rules;
#[cfg(test)]
mod simulation;
pub(crate) mod tracker;
