//! The commands as functions: what the command line calls, without its parsing.
//! Paths and requests come in; results and text for people come out.
//! It must never end the process: `main` turns what comes back into an exit code.

pub mod attempt;
pub mod clean;
mod client_pins;
pub mod clients;
mod cluster;
pub mod command;
pub mod compare;
pub mod completions;
pub mod conform;
mod defaults;
pub mod diff;
pub mod doctor;
pub mod evidence;
pub mod exit;
pub mod explain;
mod export;
pub mod fail_fast;
pub mod hidden;
pub mod images;
pub mod init;
pub mod interrupt;
pub mod judge;
pub mod list;
pub mod lock;
mod man;
pub mod manner;
pub mod merge;
pub mod output;
mod owned;
pub mod plan;
mod plan_secrets;
mod previous;
pub mod programs;
mod reaper;
pub mod record;
pub mod report;
pub mod report_words;
pub mod rerun;
pub mod run;
pub mod schema;
pub mod select;
pub mod sweep;
pub mod validate;
mod verbosity;
pub mod verify;
