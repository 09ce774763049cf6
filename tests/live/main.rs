//! End-to-end tests that run the `ackproof` binary as a user would, mostly against real servers.
//! They check exit codes, reports and what is left in the container engine.
//!
//! Tests that need containers are `#[ignore]`d. `.config/nextest.toml` schedules them by their
//! module: one in `exclusive` runs alone, and one in `extended` is left to `ci/extended`.

#[path = "../support/binary.rs"]
mod binary;
mod engine;

mod adapters;
mod clients;
mod cluster;
mod compose;
mod consumers;
mod coverage;
mod discovery;
mod error_handling;
mod extended;
mod fault_space;
mod fix_loop;
mod head_start;
mod http;
mod inputs;
mod large_state;
mod probes;
mod project_postgres;
mod scenarios;
mod scripts;
mod secrets;
mod services;
mod shrinking;
mod signals;
mod sweep;
mod systems;
mod topics;
mod try_and_chaos;
mod vary;
