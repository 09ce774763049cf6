//! Runs the units of a plan on real servers, and writes one sealed history for each.
//!
//! Start at `execute` for the whole run, and at `unit::lifecycle` for one unit. This module only
//! records: it reads no finding and never retries a unit.

pub(crate) mod execute;
pub(crate) mod faults;
mod script;
pub(crate) mod service;
#[cfg(test)]
pub(crate) mod testdata;
pub(crate) mod unit;
pub(crate) mod worker;
