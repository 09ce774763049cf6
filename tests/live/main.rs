//! End-to-end tests that run the `ackproof` binary as a user would, mostly against real servers.
//! They check exit codes, reports and what is left in the container engine.
//!
//! Tests that need containers are `#[ignore]`d. `ci/test` schedules them by their module:
//! one in `exclusive` runs alone, and one in `extended` is left to `ci/extended`.

#[path = "../support/binary.rs"]
mod binary;
mod engine;

mod adapters;
mod clients;
mod cluster;
mod compose;
mod consumers;
mod coverage;
mod error_handling;
mod extended;
mod fault_space;
mod network;
mod scenarios;
mod scripts;
mod secrets;
mod signals;
mod try_and_chaos;
