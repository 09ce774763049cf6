//! The subcommands. Each parses its arguments, calls `drivers` or a lower layer, prints the result
//! and returns an exit code. Only `main` ends the process.

pub mod arguments;
mod bisect;
mod chaos;
pub mod clean;
pub mod clients;
pub mod command;
pub mod compare;
pub mod completions;
pub mod diff;
pub mod doctor;
pub mod exit;
pub mod explain;
mod export;
mod help;
pub mod images;
pub mod init;
pub mod judge;
pub mod keyword_schemas;
pub mod list;
mod man;
pub mod merge;
mod option_error;
pub mod output;
pub mod plan;
pub mod protocol_check;
pub mod redaction;
pub mod report;
pub mod rerun;
pub mod run;
pub mod run_options;
pub mod schema;
mod selection;
mod service_file;
pub mod sweep;
pub mod try_command;
pub mod validate;
pub mod verify;
mod watch;

#[cfg(not(test))]
pub use crate::compat::cli::*;
