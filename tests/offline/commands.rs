//! Tests of the subcommands and their options that need no container engine. Those that need one
//! are in `tests/live`.

pub mod output_dirs;

mod against;
mod audit;
mod bisect;
mod chaos;
mod ci_logs;
mod cluster;
mod coverage;
mod diff;
mod fail_fast;
mod followed_pins;
mod help;
mod ignored_options;
mod installed;
mod last_run;
mod limits;
mod list;
mod locks;
mod option_rows;
mod options;
mod own_folders;
mod profiles;
mod redaction;
mod released_commands;
mod released_flags;
mod released_keys;
mod released_schedules;
mod releases;
mod report;
mod rerun;
mod saved_runs;
mod server_config;
mod service_file;
mod service_reports;
mod slices;
mod unused_pins;
mod verify;
