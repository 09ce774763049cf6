//! `ackproof init`: a first suite, the versions that it is run on, and a profile, in a new folder.
//! A folder and two choices come in; files and a text with the next command come out.
//! It must never write into a folder that holds anything, nor a file that `validate` would refuse.

use std::fmt::Write as _;
use std::io;
use std::path::Path;

use super::schema;
use crate::env::checkout::embedded;
use crate::names::BrokerKind;
use crate::suite::Problem;
use crate::suite::problem::ProblemDetails;
use crate::suite::rule::Rule;
use crate::suite::schema::FileKind;
use crate::verdict::command::shell_quote;

const SUITE: &str = include_str!("../../fixtures/init/killed-before-ack.yaml");
const PROFILE: &str = include_str!("../../fixtures/init/quick.yaml");

/// Lines of the suite that a choice changes.
const BROKERS: &str = "    brokers: [kafka]\n";
const PARTITIONS: &str = "      partitions: 3\n";
const KAFKA_OPTIONS: &str = "options: {kafka:";

/// What the first suite is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Choice {
    pub broker: BrokerKind,
    /// Of the topic; 1 to 64.
    pub partitions: u16,
}

/// The files of a first suite: path below the folder, and text.
pub fn files(choice: Choice) -> Vec<(&'static str, String)> {
    let here = embedded::text("suites/pins.yaml")
        .replace("$schema=../fixtures/schemas/", "$schema=schemas/");
    vec![
        ("at-least-once/killed-before-ack.yaml", suite(choice)),
        ("pins.yaml", here),
        ("profiles/quick.yaml", PROFILE.to_owned()),
        ("schemas/suite.schema.json", schema::text(FileKind::Suite)),
        ("schemas/pins.schema.json", schema::text(FileKind::Pins)),
        ("schemas/profile.schema.json", schema::text(FileKind::Profile)),
    ]
}

fn suite(choice: Choice) -> String {
    let text = SUITE
        .replace(BROKERS, &format!("    brokers: [{}]\n", choice.broker))
        .replace(PARTITIONS, &format!("      partitions: {}\n", choice.partitions));
    match choice.broker {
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

/// Writes a first suite into a new or empty folder, and says what to do with it.
///
/// # Errors
/// A problem when the folder holds something or cannot be written.
pub fn init(folder: &Path, choice: Choice) -> Result<String, Problem> {
    let shown = folder.display().to_string();
    if is_occupied(folder) {
        let help = "choose a new or empty directory: `ackproof init DIR` never overwrites files";
        return Err(occupied(folder, help));
    }
    let mut text = String::new();
    for (name, content) in files(choice) {
        let path = folder.join(name);
        write(&path, &content).map_err(|error| unwritable(&path, &error))?;
        let _ = writeln!(text, "wrote {}", path.display());
    }
    let _ = writeln!(text, "\nRun the suite with the built-in Rust worker:");
    let shown = shell_quote(&shown);
    let _ = writeln!(text, "  ackproof run {shown} --workers rust");
    let _ = writeln!(text, "Or run it with your own worker (see docs/workers.md):");
    let _ = writeln!(text, "  ackproof run {shown} --workers YOUR_WORKER_DIR");
    Ok(text)
}

/// A file, or a folder with anything in it. What cannot be read is not empty.
pub(super) fn is_occupied(folder: &Path) -> bool {
    match std::fs::read_dir(folder) {
        Ok(mut entries) => entries.next().is_some(),
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

pub(super) fn occupied(path: &Path, help: &str) -> Problem {
    let message = match path.is_file() {
        true => "the file already exists",
        false => "the path already exists and is not an empty directory",
    };
    let words = ProblemDetails::new(message).help(help.to_owned());
    Problem::in_file(Rule::OccupiedFolder, &path.display().to_string(), words)
}

pub(super) fn unwritable(path: &Path, error: &io::Error) -> Problem {
    let message = format!("cannot write the file: {error}");
    let words = ProblemDetails::new(message).help("choose a writable directory".to_owned());
    Problem::in_file(Rule::UnreadableFile, &path.display().to_string(), words)
}

fn write(path: &Path, text: &str) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        std::fs::create_dir_all(parent)?;
    }
    let mut file = std::fs::File::create_new(path)?;
    io::Write::write_all(&mut file, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_options_are_removed_whatever_their_comment_says() {
        for comment in ["", "  # One line.\n", "  # Two\n  # lines.\n"] {
            let text = format!("# Kept.\na:\n{comment}  options: {{kafka: {{x: 1}}}}\nb: 2\n");
            assert_eq!(without_kafka_options(&text), "# Kept.\na:\nb: 2\n");
        }
    }

    #[test]
    fn only_the_kafka_suite_has_kafka_options() {
        let of = |broker| suite(Choice { broker, partitions: 3 }).to_lowercase();
        assert!(of(BrokerKind::Kafka).contains("session.timeout.ms"));
        assert!(!of(BrokerKind::Pulsar).contains("kafka"));
    }
}
