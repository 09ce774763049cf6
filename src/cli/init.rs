//! `ackproof init`: writes a starter suite, pins and a profile into a new or empty directory, or
//! drafts a service file from a Compose file.

mod draft;

use std::fmt::Write as _;
use std::path::Path;
use std::{fs, io};

use clap::Args;

use super::service_file::FILE_NAMES;
use super::{exit, output, schema};
use crate::checks::format_count;
use crate::containers::compose::project::Project;
use crate::env::checkout::embedded;
use crate::names::BrokerKind;
use crate::suite::Problem;
use crate::suite::problem::ProblemDetails;
use crate::suite::rule::Rule;
use crate::suite::schema::FileKind;
use crate::verdict::command::shell_quote;

const SUITE: &str = include_str!("../../fixtures/init/killed-before-ack.yaml");
const PROFILE: &str = include_str!("../../fixtures/init/quick.yaml");

/// The lines of [`SUITE`] that depend on the options.
const BROKERS: &str = "    brokers: [kafka]\n";
const PARTITIONS: &str = "      partitions: 3\n";
const KAFKA_OPTIONS: &str = "options: {kafka:";

/// In the order in which Compose looks for them.
const COMPOSE_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

#[derive(Debug, Args)]
pub(super) struct DraftArguments {
    /// Draft ./ackproof.yaml from this Compose file, instead of creating a suite (repeatable).
    #[arg(long, value_name = "FILE", conflicts_with_all = ["dir", "broker", "partitions"])]
    compose: Vec<String>,
    /// Draft it for this service of the Compose file, instead of guessing the consumer.
    #[arg(long, value_name = "NAME", requires = "compose")]
    service: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InitOptions {
    pub broker: BrokerKind,
    /// The topic's partition count, from 1 to 64.
    pub partitions: u16,
}

/// Creates a suite or a service file, and returns the exit code.
pub(super) fn run(dir: &Path, options: InitOptions, arguments: &DraftArguments) -> u8 {
    let result = if arguments.compose.is_empty() {
        let summary = init(dir, options).map_err(|problem| problem.rendered.to_string());
        summary.map(|text| text + &compose_hint())
    } else {
        write_service_file(arguments)
    };
    match result {
        Ok(text) => output::print_result(&text, exit::OK),
        Err(message) => output::fail(exit::USAGE, message),
    }
}

fn existing_service_file() -> Option<&'static str> {
    FILE_NAMES.into_iter().find(|name| Path::new(name).symlink_metadata().is_ok())
}

/// Empty unless the working directory has a Compose file and no service file.
fn compose_hint() -> String {
    let compose_file = COMPOSE_FILES.into_iter().find(|name| Path::new(name).is_file());
    match compose_file.filter(|_| existing_service_file().is_none()) {
        Some(name) => format!(
            "To test your own service, draft its options from its Compose file:\n  \
             ackproof init --compose {name}\n"
        ),
        None => String::new(),
    }
}

/// Writes the draft and the scripts of its probes, and returns a summary.
fn write_service_file(arguments: &DraftArguments) -> Result<String, String> {
    if let Some(name) = existing_service_file() {
        return Err(format!(
            "{name} already exists: move it away, as `init` never overwrites files"
        ));
    }
    let DraftArguments { compose, service } = arguments;
    let project = Project::read(compose.as_slice())?;
    let drafted = draft::draft(&project, compose, service.as_deref(), Path::new("."))?;
    let mut summary = String::new();
    let mut new_files: Vec<(&str, &str)> = drafted.scripts.clone();
    // The user may have adapted the script of an earlier draft.
    new_files.retain(|(name, _)| !Path::new(name).exists());
    new_files.push((FILE_NAMES[0], drafted.text.as_str()));
    for (name, content) in new_files {
        let path = Path::new(name);
        create_file(path, content).map_err(|error| write_problem(path, &error).to_string())?;
        let _ = writeln!(summary, "wrote {name}");
    }
    let task = match drafted.tasks {
        0 => String::from("Check its guesses"),
        count => {
            format!("Check its guesses and complete its {}", format_count(count as u64, "TODO"))
        }
    };
    let _ = writeln!(summary, "\n{task}, then test the service:\n  ackproof try");
    Ok(summary)
}

/// The relative path and content of each file.
pub fn files(options: InitOptions) -> Vec<(&'static str, String)> {
    let pins = embedded::text("suites/pins.yaml")
        .replace("$schema=../fixtures/schemas/", "$schema=schemas/");
    vec![
        ("at-least-once/killed-before-ack.yaml", suite(options)),
        ("pins.yaml", pins),
        ("profiles/quick.yaml", PROFILE.to_owned()),
        ("schemas/suite.schema.json", schema::text(FileKind::Suite)),
        ("schemas/pins.schema.json", schema::text(FileKind::Pins)),
        ("schemas/profile.schema.json", schema::text(FileKind::Profile)),
    ]
}

fn suite(options: InitOptions) -> String {
    let text = SUITE
        .replace(BROKERS, &format!("    brokers: [{}]\n", options.broker))
        .replace(PARTITIONS, &format!("      partitions: {}\n", options.partitions));
    match options.broker {
        BrokerKind::Kafka => text,
        BrokerKind::Pulsar => without_kafka_options(&text),
    }
}

/// Removes each line of Kafka options, along with the comment directly above it.
fn without_kafka_options(suite: &str) -> String {
    let mut kept: Vec<&str> = Vec::new();
    for line in suite.split_inclusive('\n') {
        if line.trim_start().starts_with(KAFKA_OPTIONS) {
            while kept.last().is_some_and(|above| above.trim_start().starts_with('#')) {
                kept.pop();
            }
        } else {
            kept.push(line);
        }
    }
    kept.concat()
}

/// Writes the files and returns a summary with the commands that run them.
pub fn init(dir: &Path, options: InitOptions) -> Result<String, Problem> {
    let help = "choose a new or empty directory: `ackproof init DIR` never overwrites files";
    require_vacant(dir, help)?;
    let mut text = String::new();
    for (name, content) in files(options) {
        let path = dir.join(name);
        create_file(&path, &content).map_err(|error| write_problem(&path, &error))?;
        let _ = writeln!(text, "wrote {}", path.display());
    }
    let quoted_dir = shell_quote(&dir.display().to_string());
    let _ = writeln!(text, "\nRun the suite with the built-in Rust worker:");
    let _ = writeln!(text, "  ackproof run {quoted_dir} --workers rust");
    let _ = writeln!(text, "Or run it with your own worker (see docs/workers.md):");
    let _ = writeln!(text, "  ackproof run {quoted_dir} --workers YOUR_WORKER_DIR");
    Ok(text)
}

/// Fails unless the path is missing or an empty directory. An unreadable directory also fails.
pub(super) fn require_vacant(path: &Path, help: &str) -> Result<(), Problem> {
    let is_vacant = match fs::read_dir(path) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() == io::ErrorKind::NotFound,
    };
    if is_vacant {
        return Ok(());
    }
    let message = if path.is_file() {
        "the file already exists"
    } else {
        "the path already exists and is not an empty directory"
    };
    let details = ProblemDetails::new(message).help(help.to_owned());
    Err(Problem::in_file(Rule::OccupiedFolder, &path.display().to_string(), details))
}

pub(super) fn write_problem(path: &Path, error: &io::Error) -> Problem {
    let message = format!("cannot write the file: {error}");
    let details = ProblemDetails::new(message).help("choose a writable directory".to_owned());
    Problem::in_file(Rule::UnreadableFile, &path.display().to_string(), details)
}

fn create_file(path: &Path, text: &str) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    let mut file = fs::File::create_new(path)?;
    io::Write::write_all(&mut file, text.as_bytes())
}

#[cfg(not(test))]
pub use crate::compat::cli::init::*;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_options_are_removed_with_their_comment() {
        for comment in ["", "  # One line.\n", "  # Two\n  # lines.\n"] {
            let text = format!("# Kept.\na:\n{comment}  options: {{kafka: {{x: 1}}}}\nb: 2\n");
            assert_eq!(without_kafka_options(&text), "# Kept.\na:\nb: 2\n");
        }
    }

    #[test]
    fn only_the_kafka_suite_has_kafka_options() {
        let suite_for = |broker| suite(InitOptions { broker, partitions: 3 }).to_lowercase();
        assert!(suite_for(BrokerKind::Kafka).contains("session.timeout.ms"));
        assert!(!suite_for(BrokerKind::Pulsar).contains("kafka"));
    }
}
