//! End-to-end tests that run the `ackproof` binary as a user would, mostly against real servers.
//! They check exit codes, reports and what is left in the container engine.
//!
//! Tests that need containers are `#[ignore]`d. `ci/test` and `ci/extended` select them by module
//! and function name, so update those scripts when you rename one.

#[path = "../support/binary.rs"]
mod binary;
mod engine;

mod adapters;
mod bisect;
mod chaos;
mod clients;
mod compose;
mod conformance;
mod consumers;
mod container_worker;
mod coverage;
mod error_handling;
mod example_programs;
mod extended;
mod fault_space;
mod full_disk;
mod hostile_workers;
mod http;
mod inputs;
mod lock_file;
mod options;
mod probes;
mod scenarios;
mod scripts;
mod secrets;
mod service_verdicts;
mod services;
mod shrinking;
mod signals;
mod sweep;
mod try_and_chaos;
