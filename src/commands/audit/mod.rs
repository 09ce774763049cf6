//! `ackproof audit`: lists the known defects of the versions that a repository uses, or those that
//! a change of versions adds and removes. It starts no server and loads no suite.

mod inventory;

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use clap::Args;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use self::inventory::Sources;
use super::diff::Format;
use super::error::Error;
use super::planning::pin;
use super::{exit, output, own_folders, stderr};
use crate::names::ServerKind;
use crate::names::release::Release;
use crate::reports::audit::{Audit, Inventory, Policy, Use, Verdict};
use crate::reports::ci_log::{Syntax, escape_commands};
use crate::reports::console::Style;
use crate::reports::{json, write_atomically};
use crate::suite::definition::pins::is_pin;
use crate::suite::definition::server_pin;
use crate::suite::loading::problem::suggest;
use crate::{defects, dependencies};

/// The files of `--out`. Their names differ from a run's, so that both can share a directory.
const FILES: [(&str, Format); 3] =
    [("audit.json", Format::Json), ("audit.xml", Format::Junit), ("audit.md", Format::Markdown)];

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Read these checkouts, dependency files, pins files and deviations files. Defaults to the
    /// working directory, unless the options name only versions.
    paths: Vec<PathBuf>,
    /// Audit this version of a server or client library, such as `kafka=4.1.2`, instead of the one
    /// in the files (repeatable).
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pins: Vec<String>,
    /// Audit this set of server versions from pins.yaml (repeatable). Defaults to `current`, or
    /// else to every set.
    #[arg(long = "set", value_name = "SET", value_delimiter = ',')]
    sets: Vec<String>,
    /// Audit this set of client library versions from pins.yaml (repeatable). Defaults to
    /// `current`.
    #[arg(long, value_name = "SET", value_delimiter = ',')]
    clients: Vec<String>,
    /// Show what has changed since an old version, and fail only for an added loss. OLD is another
    /// checkout or file, `NAME=VERSION`, `set=SET` or `clients=SET` (repeatable).
    #[arg(long, value_name = "OLD")]
    against: Vec<String>,
    /// Set the output format.
    #[arg(long, value_enum, default_value = "text", hide_possible_values = true)]
    #[arg(long_help = "Print `text`, `markdown`, `json` or `junit`.")]
    format: Format,
    /// Also write audit.json, audit.xml (JUnit) and audit.md to this directory.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// The values of `--against`.
#[derive(Default)]
struct OldVersion {
    paths: Vec<PathBuf>,
    sets: Vec<String>,
    clients: Vec<String>,
    pins: Vec<Release>,
}

/// Prints the audit, and returns the exit code.
pub(crate) fn audit(arguments: &Arguments) -> Result<u8, Error> {
    if let Some(dir) = &arguments.out {
        clear_output(dir)?;
    }
    let audit = run(arguments)?;
    let mut code = match audit.verdict {
        Verdict::Pass => exit::OK,
        Verdict::Fail => exit::FAILED,
        Verdict::Inconclusive => exit::INCONCLUSIVE,
    };
    if let Some(dir) = &arguments.out
        && let Err(error) = write_files(&audit, dir)
    {
        let message = format!("cannot write the reports to {}: {error}", dir.display());
        code = output::fail(exit::at_least_inconclusive(code), message);
    }
    let (syntax, text) = render(&audit, arguments.format).map_err(Error::inconclusive)?;
    Ok(output::print_as(syntax, &text, code))
}

fn run(arguments: &Arguments) -> Result<Audit, Error> {
    let pins = arguments.pins.iter().map(|pin| parse_pin("--pin", pin));
    let pins = pins.collect::<Result<Vec<Release>, Error>>()?;
    let against = OldVersion::parse(&arguments.against)?;
    let mut sources = Sources {
        paths: arguments.paths.clone(),
        sets: arguments.sets.clone(),
        clients: arguments.clients.clone(),
        pins: pins.clone(),
    };
    let names_only_versions = !pins.is_empty()
        && sources.sets.is_empty()
        && sources.clients.is_empty()
        && against.has_same_sources();
    if sources.paths.is_empty() && !names_only_versions {
        sources.paths.push(PathBuf::from("."));
    }
    if sources.paths.is_empty() {
        stderr::message("auditing only the versions of --pin; to include your files, add `.`");
    }
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    let accepted = sources.accepted_defects(today)?;
    let new = with_pins(sources.read()?, &pins, "--pin");
    let old = if arguments.against.is_empty() {
        None
    } else if against.has_same_sources() {
        Some(with_pins(new.clone(), &against.pins, "--against"))
    } else {
        Some(with_pins(against.sources(&sources).read()?, &against.pins, "--against"))
    };
    Ok(Audit::new(&new, old.as_ref(), Policy { accepted: &accepted, today }))
}

impl OldVersion {
    fn parse(values: &[String]) -> Result<Self, Error> {
        let mut old = Self::default();
        for value in values {
            match value.split_once('=') {
                _ if Path::new(value).exists() => old.paths.push(PathBuf::from(value)),
                Some(("set", name)) => old.sets.push(name.to_owned()),
                Some(("clients", name)) => old.clients.push(name.to_owned()),
                Some(_) => old.pins.push(parse_pin("--against", value)?),
                None => {
                    return Err(Error::Usage(format!(
                        "invalid --against `{value}`: expected an existing directory or file, \
                         NAME=VERSION, set=SET or clients=SET"
                    )));
                }
            }
        }
        Ok(old)
    }

    fn has_same_sources(&self) -> bool {
        self.paths.is_empty() && self.sets.is_empty() && self.clients.is_empty()
    }

    /// The new version's sources, with those that `--against` replaces.
    fn sources(&self, new: &Sources) -> Sources {
        let or_new =
            |old: &[String], new: &[String]| if old.is_empty() { new } else { old }.to_vec();
        let old_paths = self.paths.iter().flat_map(|old| counterparts(old, &new.paths));
        Sources {
            paths: if self.paths.is_empty() { new.paths.clone() } else { old_paths.collect() },
            sets: or_new(&self.sets, &new.sets),
            clients: or_new(&self.clients, &new.clients),
            pins: self.pins.clone(),
        }
    }
}

/// The audited paths in the old checkout, or that checkout or file itself if it has none of them.
fn counterparts(old: &Path, new_paths: &[PathBuf]) -> Vec<PathBuf> {
    let is_below = |path: &&PathBuf| {
        path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
    };
    let joined = new_paths.iter().filter(is_below).map(|path| old.join(path));
    // Collecting the components removes each `.`.
    let existing = joined.filter(|path| path.exists()).map(|path| path.components().collect());
    let existing: Vec<PathBuf> = existing.collect();
    if existing.is_empty() { vec![old.to_owned()] } else { existing }
}

/// A misspelled name is an error, because it would have no record and pass.
fn parse_pin(option: &str, value: &str) -> Result<Release, Error> {
    let invalid = |advice: String| Error::Usage(format!("invalid {option} `{value}`: {advice}"));
    let Some((name, version)) = pin::split(value) else {
        return Err(invalid(String::from("expected NAME=VERSION, such as `kafka=4.1.2`")));
    };
    let servers = [ServerKind::Kafka, ServerKind::Pulsar, ServerKind::Postgres]
        .map(|server| server.to_string());
    let mut names: Vec<&str> = servers.iter().map(String::as_str).collect();
    names.extend(defects::all().iter().map(|defect| defect.product.as_str()));
    names.extend(dependencies::products());
    names.sort_unstable();
    names.dedup();
    if !names.contains(&name) {
        let help = suggest(name, names).unwrap_or_default();
        return Err(invalid(format!("unknown server or client library `{name}`; {help}")));
    }
    let version = server_pin::version(version);
    if !is_pin(version) {
        return Err(invalid(String::from("expected one version, such as `4.1.2`")));
    }
    Ok(Release::new(name, version))
}

/// Replaces all that the files say about each pinned product.
fn with_pins(mut inventory: Inventory, pins: &[Release], option: &str) -> Inventory {
    let is_pinned = |product: &str| pins.iter().any(|pin| pin.product == product);
    inventory.uses.retain(|used| !is_pinned(&used.release.product));
    inventory.gaps.retain(|gap| !gap.product.as_deref().is_some_and(is_pinned));
    inventory.uses.extend(pins.iter().map(|release| Use {
        release: release.clone(),
        bundled: dependencies::bundled_with(release),
        file: option.to_owned(),
        relative: String::new(),
    }));
    inventory
}

fn render(audit: &Audit, format: Format) -> io::Result<(Syntax, String)> {
    Ok(match format {
        Format::Text => (Syntax::Text, audit.text(Style::for_stream(&io::stdout()))),
        Format::Markdown => (Syntax::Text, audit.markdown()),
        Format::Json => (Syntax::Json, json::to_pretty_string(audit)?),
        Format::Junit => (Syntax::Xml, audit.junit()?),
    })
}

/// Removes the reports of an earlier audit, which CI would publish if this one ends early.
fn clear_output(dir: &Path) -> Result<(), Error> {
    let refusal = |error| Error::Usage(format!("cannot use --out {}: {error}", dir.display()));
    fs::create_dir_all(dir).map_err(refusal)?;
    for (name, _) in FILES {
        match fs::remove_file(dir.join(name)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(refusal(error)),
            _ => {}
        }
    }
    own_folders::ignore_in_git(dir);
    Ok(())
}

fn write_files(audit: &Audit, dir: &Path) -> io::Result<()> {
    for (name, format) in FILES {
        let (syntax, text) = render(audit, format)?;
        write_atomically(dir, name, &escape_commands(&text, syntax))?;
    }
    Ok(())
}
