//! Value parsers and constants that the subcommands share.

use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::{PathBufValueParser, TypedValueParser};

use crate::drivers::planning::worker_dirs;
use crate::env::checkout;

/// The environment variable that sets `--workers` for all commands.
pub const WORKERS_VARIABLE: &str = "ACKPROOF_WORKERS";

/// Parses a path, the name of a built-in worker, or a built-in path like `fixtures/workers/rust`.
pub fn path_or_built_in() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(|path: PathBuf| {
        worker_dirs::resolve_name(&path).unwrap_or_else(|| checkout::find(path))
    })
}

/// Parses a `NonZero` integer.
pub fn one_or_more<N: FromStr>(text: &str) -> Result<N, &'static str> {
    text.parse().map_err(|_| "expected an integer of 1 or more")
}

/// The command line of this process, for reports. Bytes that are not UTF-8 are replaced.
pub fn command_line() -> Vec<String> {
    std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect()
}
