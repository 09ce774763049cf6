//! `ackproof init`: writes a starter suite, pins and a profile into a new or empty directory, or
//! drafts a service file and the pins of a repository.

mod draft;
mod pins;
mod question;

use std::fmt::Write as _;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;

use super::planning::defaults::SUITES;
use super::schema;
use super::service_file::FILE_NAMES;
use crate::checks::format_count;
use crate::commands::error::Error;
use crate::commands::init::draft::Drafter;
use crate::commands::own_folders::entries;
use crate::host::containers::compose::files::{DEFAULT_NAMES, with_override};
use crate::host::containers::compose::kind::ServiceKind;
use crate::host::containers::compose::project::{Project, Service};
use crate::host::env::checkout::embedded;
use crate::names::BrokerKind;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::reference::schema::FileKind;
use crate::suite::validation::rule::Rule;
use crate::suite::{self, Problem};
use crate::verdict::command::shell_quote;

const SUITE: &str = include_str!("../../../fixtures/embedded/init/killed-before-ack.yaml");
const PROFILE: &str = include_str!("../../../fixtures/embedded/init/quick.yaml");

/// The lines of [`SUITE`] that depend on the options.
const BROKERS: &str = "    brokers: [kafka]\n";
const PARTITIONS: &str = "      partitions: 3\n";
const KAFKA_OPTIONS: &str = "options: {kafka:";

#[derive(Debug, Args)]
pub(crate) struct DraftArguments {
    /// Draft ./ackproof.yaml from this Compose file, instead of creating a suite (repeatable).
    /// Without FILE, use the one in this directory.
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    #[arg(conflicts_with_all = ["dir", "broker", "partitions"])]
    compose: Option<Vec<String>>,
    /// Draft it for this service of the Compose file, instead of the likeliest consumer.
    #[arg(long, value_name = "NAME", requires = "compose")]
    service: Option<String>,
    /// Draft ./ackproof.yaml for a consumer that runs on the host. It needs no Compose file; with
    /// --compose, that file supplies the servers.
    #[arg(long, conflicts_with_all = ["dir", "broker", "partitions", "service"])]
    host_command: bool,
    /// Draft only ./pins.yaml, whose versions follow the Compose file and the dependency files.
    #[arg(long, conflicts_with_all = ["dir", "broker", "partitions", "service", "host_command"])]
    pins: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InitOptions {
    pub broker: BrokerKind,
    /// The topic's partition count, from 1 to 64.
    pub partitions: u16,
}

/// Creates a suite or a service file, and returns a summary.
pub(crate) fn run(
    dir: &Path,
    options: InitOptions,
    draft: &DraftArguments,
) -> Result<String, Error> {
    if draft.pins {
        return write_pins(draft);
    }
    if draft.compose.is_some() || draft.host_command {
        return write_service_file(draft);
    }
    let summary = init(dir, options).map_err(Error::usage)?;
    Ok(summary + &compose_hint())
}

fn existing_service_file() -> Option<&'static str> {
    FILE_NAMES.into_iter().find(|name| Path::new(name).symlink_metadata().is_ok())
}

pub(crate) fn default_compose_file() -> Option<&'static str> {
    DEFAULT_NAMES.into_iter().find(|name| Path::new(name).is_file())
}

/// Empty unless the working directory has a Compose file and no service file.
fn compose_hint() -> String {
    match default_compose_file().filter(|_| existing_service_file().is_none()) {
        Some(name) => format!(
            "To test your own service, draft its options from its Compose file:\n  \
             ackproof init --compose {name}\n"
        ),
        None => String::new(),
    }
}

/// The files and the project of `--compose`. Both are empty without that option.
fn read_project(option: Option<&[String]>) -> Result<(Vec<String>, Project), Error> {
    let files = match (option, default_compose_file()) {
        (None, _) => return Ok(Default::default()),
        (Some([]), Some(name)) => with_override(&[name.to_owned()]),
        (Some([]), None) => return Err(Error::Usage(missing_compose_file())),
        (Some(named_files), _) => with_override(named_files),
    };
    let project = Project::read(&files).map_err(Error::usage)?;
    Ok((files, project))
}

fn write_pins(arguments: &DraftArguments) -> Result<String, Error> {
    if let Some(name) = pins::FILE_NAMES.iter().find(|name| Path::new(name).exists()) {
        let fix = "move it away, as `init` never overwrites files";
        return Err(Error::Usage(format!("{name} already exists: {fix}")));
    }
    let default_file = default_compose_file().map(|name| vec![name.to_owned()]);
    let option = arguments.compose.clone().or(default_file);
    let (compose_files, project) = read_project(option.as_deref())?;
    let path = Path::new(pins::FILE_NAMES[0]);
    let text = pins::draft(&project, &compose_files, None).text;
    create_file(path, &text).map_err(|error| Error::usage(write_problem(path, &error)))?;
    let mut summary = format!("wrote {}\n\n", path.display());
    if Path::new(SUITES).exists() {
        let _ = writeln!(summary, "Pins in ./{SUITES}, if any, take its place in `ackproof run`.");
    }
    Ok(summary + "Check it, then lock the servers:\n  ackproof images --lock\n")
}

/// Writes the draft and the scripts of its probes, and returns a summary.
fn write_service_file(arguments: &DraftArguments) -> Result<String, Error> {
    if let Some(name) = existing_service_file() {
        let fix = "move it away, as `init` never overwrites files";
        return Err(Error::Usage(format!("{name} already exists: {fix}")));
    }
    let (compose_files, project) = read_project(arguments.compose.as_deref())?;
    let drafter = Drafter::new(&project, Path::new("."));
    let service = match &arguments.service {
        Some(name) => Some(named_service(&project, name)?),
        None if arguments.host_command => None,
        None => choose_service(&drafter.candidates())?,
    };
    let drafted = drafter.draft(&compose_files, service);
    let mut summary = String::new();
    // A new file would hide the pins of a parent directory.
    let has_pins = suite::nearest_pins(Path::new(".")).is_some();
    let pins = (!has_pins).then(|| pins::draft(&project, &compose_files, service));
    let mut new_files: Vec<(&str, &str)> = drafted.scripts.clone();
    let found = pins.iter().filter(|pins| pins.has_findings);
    new_files.extend(found.map(|pins| (pins::FILE_NAMES[0], pins.text.as_str())));
    // The user may have adapted the script of an earlier draft.
    new_files.retain(|(name, _)| !Path::new(name).exists());
    new_files.push((FILE_NAMES[0], drafted.text.as_str()));
    for (name, content) in new_files {
        let path = Path::new(name);
        create_file(path, content).map_err(|error| Error::usage(write_problem(path, &error)))?;
        let _ = writeln!(summary, "wrote {name}");
    }
    let origin = compose_files.join(" and ");
    let subject = match service {
        Some(service) => format!("the service `{}` of {origin}", service.name),
        None if compose_files.is_empty() => String::from("a command on the host"),
        None => format!("a command on the host, with the servers of {origin}"),
    };
    let _ = writeln!(summary, "\nIt tests {subject}.");
    if !drafted.alternatives.is_empty() {
        let names = drafted.alternatives.join(", ");
        let _ = writeln!(summary, "Other candidates for --service: {names}.");
    }
    let task = match drafted.tasks {
        0 => String::from("Check its guesses"),
        count => {
            format!("Check its guesses and complete its {}", format_count(count as u64, "TODO"))
        }
    };
    let _ = writeln!(summary, "{task}, then test the service:\n  ackproof try");
    Ok(summary)
}

/// Names the Compose files nearby, but chooses none: many are fragments, or only for tests.
fn missing_compose_file() -> String {
    let mut message = format!(
        "no Compose file is here ({}): pass --compose FILE, or run `ackproof init \
         --host-command` to draft without one",
        DEFAULT_NAMES.join(", ")
    );
    let nearby = nearby_compose_files();
    if !nearby.is_empty() {
        let _ = write!(message, "\nnote: found {}", nearby.join(", "));
    }
    message
}

/// The YAML files with `compose` in their name, in this directory and directly below it.
fn nearby_compose_files() -> Vec<String> {
    let mut paths = entries(Path::new("."));
    let nested: Vec<PathBuf> = paths.iter().flat_map(|path| entries(path)).collect();
    paths.extend(nested);
    let mut names = Vec::new();
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_yaml = name.ends_with(".yaml") || name.ends_with(".yml");
        if is_yaml && name.contains("compose") {
            names.push(path.strip_prefix(".").unwrap_or(&path).display().to_string());
        }
    }
    names.sort();
    names
}

fn named_service<'a>(project: &'a Project, name: &str) -> Result<&'a Service, Error> {
    let service = project.service(name).map_err(Error::usage)?;
    if service.kind() != ServiceKind::Other {
        let fix = "pass the consumer as --service";
        return Err(Error::Usage(format!("`{name}` is a broker or a database: {fix}")));
    }
    Ok(service)
}

fn choose_service<'a>(candidates: &[&'a Service]) -> Result<Option<&'a Service>, Error> {
    let can_ask = io::stdin().is_terminal() && io::stderr().is_terminal();
    if candidates.len() < 2 || !can_ask {
        return Ok(candidates.first().copied());
    }
    let names: Vec<&str> = candidates.iter().map(|service| service.name.as_str()).collect();
    let index = question::choose(&names, io::stdin().lock(), io::stderr()).map_err(|error| {
        Error::Usage(format!("cannot read the answer: {error}: pass --service NAME"))
    })?;
    Ok(Some(candidates[index]))
}

/// The relative path and content of each file.
pub fn files(options: InitOptions) -> Vec<(&'static str, String)> {
    let pins = embedded::text("suites/pins.yaml")
        .replace("$schema=../fixtures/schemas/", "$schema=schemas/");
    let with_local_schema = |text: &str| text.replace("$schema=../../", "$schema=../");
    vec![
        ("at-least-once/killed-before-ack.yaml", with_local_schema(&suite(options))),
        ("pins.yaml", pins),
        ("profiles/quick.yaml", with_local_schema(PROFILE)),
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
    let _ = writeln!(text, "Or run it with your own worker (see docs/conformance/workers.md):");
    let _ = writeln!(text, "  ackproof run {quoted_dir} --workers YOUR_WORKER_DIR");
    Ok(text)
}

/// Fails unless the path is missing or an empty directory. An unreadable directory also fails.
pub(crate) fn require_vacant(path: &Path, help: &str) -> Result<(), Problem> {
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

pub(crate) fn write_problem(path: &Path, error: &io::Error) -> Problem {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{command, service_file};

    #[test]
    fn kafka_options_are_removed_with_their_comment() {
        for comment in ["", "  # One line.\n", "  # Two\n  # lines.\n"] {
            let text = format!("# Kept.\na:\n{comment}  options: {{kafka: {{x: 1}}}}\nb: 2\n");
            assert_eq!(without_kafka_options(&text), "# Kept.\na:\nb: 2\n");
        }
    }

    #[test]
    fn a_draft_is_a_valid_service_file() {
        let config = r#"{"services": {
            "kafka": {"image": "apache/kafka"}, "cache": {"image": "redis"},
            "app": {"environment": {"CACHE": "redis://cache", "API_URL": "http://example.com"}}}}"#;
        let project = Project::parse(config).expect("a project");
        let root = tempfile::tempdir().expect("a directory");
        let script = "consumer.subscribe('orders')";
        fs::write(root.path().join("worker.js"), script).expect("a file");
        for service in [project.services.get("app"), None] {
            let draft = Drafter::new(&project, root.path()).draft(&["a.yaml".into()], service);
            let file = root.path().join(FILE_NAMES[0]);
            fs::write(&file, &draft.text).expect("a file");
            let problems = service_file::validate(&command::definition(), &file);
            assert!(problems.is_empty(), "{problems:#?}\n{}", draft.text);
        }
    }

    #[test]
    fn only_the_kafka_suite_has_kafka_options() {
        let suite_for = |broker| suite(InitOptions { broker, partitions: 3 }).to_lowercase();
        assert!(suite_for(BrokerKind::Kafka).contains("session.timeout.ms"));
        assert!(!suite_for(BrokerKind::Pulsar).contains("kafka"));
    }
}
