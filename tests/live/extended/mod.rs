//! The topics that only `ci/extended` tests.

mod bisect;
mod chaos;
mod conformance;
mod container_worker;
mod example_programs;
mod full_disk;
mod hostile_workers;
mod lock_file;
mod options;
mod service_verdicts;
mod upgrades;
mod workers;
