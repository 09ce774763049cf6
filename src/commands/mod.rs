//! The subcommands, with a file or folder for each. `command` defines the command line and
//! dispatches it. A larger subcommand has its arguments in `cli`. For all that run units,
//! `planning` builds the plan and `runner` runs it. Only `main` ends the process.

pub(crate) mod arguments;
mod audit;
mod bisect;
mod chaos;
pub(crate) mod clean;
pub(crate) mod command;
pub(crate) mod compare;
pub(crate) mod completions;
pub(crate) mod diff;
pub(crate) mod doctor;
mod error;
pub(crate) mod exit;
pub(crate) mod explain;
mod export;
mod generated;
mod help;
pub(crate) mod images;
pub(crate) mod init;
pub(crate) mod judge;
pub(crate) mod list;
mod man;
mod messages;
mod option_error;
pub(crate) mod output;
mod own_folders;
pub(crate) mod plan;
pub(crate) mod planning;
pub(crate) mod redaction;
pub(crate) mod report;
pub(crate) mod rerun;
pub(crate) mod run;
mod run_command;
pub(crate) mod run_options;
mod run_reports;
pub(crate) mod runner;
pub(crate) mod schema;
mod selection;
mod service_file;
mod stderr;
mod sweep;
mod try_command;
pub(crate) mod validate;
pub(crate) mod verify;
