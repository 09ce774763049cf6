//! End-to-end tests that run the `ackproof` binary as a user would, mostly against real servers.
//! They check exit codes, reports and what is left in the container engine.
//!
//! Tests that need containers are `#[ignore]`d. `ci/test` and `ci/extended` select them by module
//! and function name, so update those scripts when you rename one.

mod runs {
    pub mod engine;
    pub mod program;

    mod bisect;
    mod boxed;
    mod broken;
    mod chaos;
    mod clients;
    mod conformance;
    mod consumers;
    mod coverage;
    mod full_disk;
    mod generated;
    mod hostile;
    mod interrupted;
    mod locked;
    mod long;
    mod options;
    mod programs;
    mod secrets;
    mod service_verdicts;
    mod services;
    mod shrinking;
    mod stories;
    mod sweep;
}
