//! `ackproof export`: writes an editable copy of the built-in suites, pins or a worker.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;
use clap::builder::PossibleValuesParser;

use super::init::{require_vacant, write_problem};
use super::schema;
use crate::commands::planning::worker_dirs::{WORKERS_DIR, built_in_names};
use crate::host::env::checkout::embedded;
use crate::suite::Problem;
use crate::suite::reference::schema::FileKind;
use crate::verdict::command::shell_quote;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Export the suites, only their pins.yaml, the example worker, or a built-in worker.
    #[arg(value_parser = choices())]
    what: String,
    /// Write to this directory. For suites and workers it must be new or empty. Defaults to
    /// ./suites, to the working directory for pins, and to ./workers/NAME for a worker.
    dir: Option<PathBuf>,
}

fn choices() -> PossibleValuesParser {
    PossibleValuesParser::new(["suites", "pins", "example"].into_iter().chain(built_in_names()))
}

/// Writes the files and returns a summary with the command that uses them.
pub(crate) fn export(arguments: &Arguments) -> Result<String, Problem> {
    let dir_or = |default: &str| arguments.dir.clone().unwrap_or_else(|| PathBuf::from(default));
    let (source, destination, command) = match arguments.what.as_str() {
        "suites" => (String::from("suites"), dir_or("suites"), "run"),
        "pins" => (String::from("suites/pins.yaml"), dir_or("").join("pins.yaml"), "run"),
        "example" => (
            String::from("fixtures/example-worker"),
            dir_or("workers/example"),
            "validate --producer rust --worker",
        ),
        name => {
            (format!("{WORKERS_DIR}/{name}"), dir_or(&format!("workers/{name}")), "run --workers")
        }
    };
    let help = "choose another directory: `ackproof export` never overwrites files";
    require_vacant(&destination, help)?;
    for file in embedded::files() {
        let Ok(relative) = Path::new(file.path).strip_prefix(&source) else { continue };
        // Unlike `join`, this adds no trailing slash when the source is a single file.
        let path: PathBuf = destination.components().chain(relative.components()).collect();
        file.create(&path).map_err(|error| write_problem(&path, &error))?;
        if relative == Path::new("worker.yaml") {
            add_schema(&path).map_err(|error| write_problem(&path, &error))?;
        }
    }
    let path = destination.display().to_string();
    Ok(format!("wrote {path}\n\nUse it with:\n  ackproof {command} {}\n", shell_quote(&path)))
}

/// Points a manifest to a schema next to it. In suites and pins this would change the suite hash.
fn add_schema(manifest: &Path) -> io::Result<()> {
    const DIRECTIVE: &str = "# yaml-language-server: $schema=";
    const NAME: &str = "worker.schema.json";
    let text = fs::read_to_string(manifest)?;
    let body: String =
        text.split_inclusive('\n').filter(|line| !line.starts_with(DIRECTIVE)).collect();
    fs::write(manifest.with_file_name(NAME), schema::text(FileKind::Worker))?;
    fs::write(manifest, format!("{DIRECTIVE}{NAME}\n{body}"))
}
