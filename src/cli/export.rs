//! `ackproof export`: writes an editable copy of the built-in suites, pins or a worker.

use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::PossibleValuesParser;

use super::init::{is_occupied, unwritable};
use super::select::{WORKERS, worker_names};
use crate::env::checkout::embedded;
use crate::suite::Problem;
use crate::suite::problem::Words;
use crate::suite::rule::Rule;
use crate::verdict::command::quoted;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Export the suites, only their pins.yaml, or the worker with this name.
    #[arg(value_parser = choices())]
    what: String,
    /// Write to this directory. For suites and workers it must be new or empty. Defaults to
    /// ./suites, to the working directory for pins, and to ./workers/NAME for a worker.
    dir: Option<PathBuf>,
}

fn choices() -> PossibleValuesParser {
    PossibleValuesParser::new(["suites", "pins"].into_iter().chain(worker_names()))
}

/// Writes the files and returns a summary with the command that uses them.
pub(super) fn export(arguments: &Arguments) -> Result<String, Problem> {
    let dir_or = |default: &str| arguments.dir.clone().unwrap_or_else(|| PathBuf::from(default));
    let (source, destination, command) = match arguments.what.as_str() {
        "suites" => (String::from("suites"), dir_or("suites"), "run"),
        "pins" => (String::from("suites/pins.yaml"), dir_or("").join("pins.yaml"), "run"),
        name => (format!("{WORKERS}/{name}"), dir_or(&format!("workers/{name}")), "run --workers"),
    };
    let shown = destination.display().to_string();
    if is_occupied(&destination) {
        let help = "choose another directory: `ackproof export` never overwrites files";
        let message = "the path already exists and is not an empty directory";
        let words = Words::new(message).help(help.to_owned());
        return Err(Problem::of_file(Rule::OccupiedFolder, &shown, words));
    }
    for file in embedded::FILES {
        let Ok(relative) = Path::new(file.path).strip_prefix(&source) else { continue };
        // Unlike `join`, this adds no trailing slash when the source is a single file.
        let path: PathBuf = destination.components().chain(relative.components()).collect();
        file.create(&path).map_err(|error| unwritable(&path, &error))?;
    }
    Ok(format!("wrote {shown}\n\nUse it with:\n  ackproof {command} {}\n", quoted(&shown)))
}
