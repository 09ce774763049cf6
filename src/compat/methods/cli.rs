//! Released names of the methods in `cli`.

use std::path::PathBuf;

use crate::cli::run_options::{ExecutionArguments, RunArguments};
use crate::drivers::pipeline::options::RunOptions;

impl ExecutionArguments {
    pub fn manner(self, out: PathBuf) -> RunOptions {
        self.into_run_options(out)
    }
}

impl RunArguments {
    pub fn manner(self, out: PathBuf) -> RunOptions {
        self.into_run_options(out)
    }
}
