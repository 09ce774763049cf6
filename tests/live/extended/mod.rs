//! The topics that only `ci/extended` tests.

mod bisect;
mod chaos;
mod cluster;
mod conformance;
mod container_worker;
mod discovery;
mod example_programs;
mod fix_loop;
mod full_disk;
mod head_start;
mod hostile_workers;
mod inputs;
mod large_state;
mod lock_file;
mod options;
mod probes;
mod project_postgres;
mod service_verdicts;
mod services;
mod shrinking;
mod sweep;
mod systems;
mod topics;
mod upgrades;
mod vary;
mod workers;
