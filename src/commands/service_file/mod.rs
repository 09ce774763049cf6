//! The service file, `ackproof.yaml`, which holds the options of `try` and `chaos`. Its keys are
//! turned into arguments before the command line is parsed, so both behave the same.

mod keys;
mod merge;
pub(crate) mod refusal;
mod schema;
mod settings;
#[cfg(test)]
mod tests;
mod todos;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{ArgMatches, Args, Command};
use serde_json::Value;

use self::keys::SUBCOMMANDS;
use self::merge::Selection;
pub(crate) use self::refusal::refusal;
use self::settings::Setting;
pub(crate) use self::todos::open_todos;
use super::arguments::{option_value, options_of};
use super::stderr;
use crate::commands::error::Error;
use crate::suite::loading::parse::parse_document;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::loading::service_file::{DeclaredKind, KIND, declared_kind};
use crate::suite::loading::source::SourceFile;
use crate::suite::validation::rule::Rule;
use crate::suite::{self, Problem};

pub(crate) const FILE_NAMES: [&str; 2] = ["ackproof.yaml", "ackproof.yml"];

#[derive(Debug, Args)]
pub(crate) struct FileArguments {
    /// Read options from this service file instead of ./ackproof.yaml. Flags override the file.
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Read no service file.
    #[arg(long, conflicts_with = "file")]
    no_file: bool,
}

/// A command line to which the options of a service file were added.
#[derive(Debug)]
pub(crate) struct Expanded {
    pub(crate) arguments: Vec<OsString>,
    /// Names the file, and the keys of it that this run does not use.
    note: String,
    origins: Vec<Origin>,
}

/// Where the file sets an option.
#[derive(Debug)]
struct Origin {
    name: String,
    values: Vec<String>,
    file_and_line: String,
}

/// Adds the options of the service file to a command line. `None` if it uses no such file.
/// `dir` is searched for the default file.
pub(crate) fn expand(
    parser: &Command,
    arguments: &[OsString],
    dir: &Path,
) -> Result<Option<Expanded>, Vec<Problem>> {
    let [program, word, flags @ ..] = arguments else { return Ok(None) };
    let Some(subcommand) = SUBCOMMANDS.into_iter().find(|name| word == *name) else {
        return Ok(None);
    };
    let Some(matches) = parse_flags(parser, subcommand, flags) else { return Ok(None) };
    let Some(path) = select_file(&matches, dir) else { return Ok(None) };
    let source = load(&path)?;
    let mut selection = Selection::new(parser, subcommand, &settings::read(parser, &source)?);
    selection.override_with(&matches);
    selection.check(&source, flags).map_err(|problem| vec![problem])?;

    let mut note = format!("using the options in {}", source.display);
    if !selection.unused.is_empty() {
        note += &format!(", except `{}`", selection.unused.join("`, `"));
    }
    let used = selection.settings.iter().filter(|setting| !setting.values.is_empty());
    let origins: Vec<Origin> = used.map(|setting| Origin::of(setting, &source)).collect();
    let mut arguments = vec![program.clone(), word.clone()];
    arguments.extend(selection.arguments(flags));
    Ok(Some(Expanded { arguments, note, origins }))
}

/// `None` for `--help`, and for a mistake that no file can repair. The caller's parser prints both.
fn parse_flags(parser: &Command, subcommand: &str, flags: &[OsString]) -> Option<ArgMatches> {
    let definition = parser.find_subcommand(subcommand)?.clone().no_binary_name(true);
    match definition.clone().try_get_matches_from(flags) {
        Ok(matches) => Some(matches),
        // The file may have the option that a flag requires.
        Err(error) if error.kind() == ErrorKind::MissingRequiredArgument => {
            definition.ignore_errors(true).try_get_matches_from(flags).ok()
        }
        Err(_) => None,
    }
}

fn select_file(flags: &ArgMatches, dir: &Path) -> Option<PathBuf> {
    // `chaos --vary` tests no service, and `try` has no such flag.
    let is_vary = matches!(flags.try_get_one::<bool>("vary"), Ok(Some(true)));
    if is_vary || flags.get_flag("no_file") {
        return None;
    }
    let named = flags.get_one::<PathBuf>("file").map(|path| dir.join(path));
    if let Some(path) = named.or_else(|| default_file(dir)) {
        return Some(path);
    }
    let is_unknown = |path: &PathBuf| {
        path.symlink_metadata().is_ok() && declared_kind(path) == DeclaredKind::Unknown
    };
    let path = FILE_NAMES.map(|name| dir.join(name)).into_iter().find(is_unknown)?;
    // Without `--broker` the command needs a file, so loading this one says what is wrong with it.
    if !flags.contains_id("broker") {
        return Some(path);
    }
    stderr::message(&format!("ignoring {}: it has no `kind: {KIND}`", path.display()));
    None
}

/// The `dir` of the service file that a command line selects, even if either is invalid. Each
/// top-level entry is parsed alone, so that a syntax error in another does not hide it.
pub(crate) fn dir_despite_mistakes(typed: &[OsString], subcommand: &str) -> Option<PathBuf> {
    if options_of(typed).iter().any(|word| word == "--no-file") {
        return None;
    }
    let path = match option_value(typed, "--file") {
        Some(named) => PathBuf::from(named),
        None => FILE_NAMES.map(PathBuf::from).into_iter().find(|path| path.is_file())?,
    };
    let text = suite::read_text(&path, "").ok()?;
    let mut entries: Vec<String> = Vec::new();
    for line in text.split_inclusive('\n') {
        match entries.last_mut() {
            Some(entry) if !line.starts_with(char::is_alphabetic) => entry.push_str(line),
            _ => entries.push(line.to_owned()),
        }
    }
    let entries: Vec<Value> =
        entries.iter().filter_map(|entry| parse_document(entry).ok()).collect();
    let in_section = entries.iter().find_map(|entry| entry[subcommand]["dir"].as_str());
    let at_top_level = entries.iter().find_map(|entry| entry["dir"].as_str());
    in_section.or(at_top_level).map(PathBuf::from)
}

/// The service file in a directory. A suite of that name is not one.
pub(crate) fn default_file(dir: &Path) -> Option<PathBuf> {
    let paths = FILE_NAMES.map(|name| dir.join(name));
    paths.into_iter().find(|path| declared_kind(path) == DeclaredKind::Service)
}

fn load(path: &Path) -> Result<SourceFile, Vec<Problem>> {
    if !path.exists() {
        let help = "check the path, or draft a service file with `ackproof init --compose FILE`";
        let details = ProblemDetails::new("no such service file").help(help.to_owned());
        let name = path.display().to_string();
        return Err(vec![Problem::in_file(Rule::UnreadableFile, &name, details)]);
    }
    suite::load_source(path, "")
}

/// The problems of a service file, for both subcommands.
pub(crate) fn validate(parser: &Command, path: &Path) -> Vec<Problem> {
    let source = match load(path) {
        Ok(source) => source,
        Err(problems) => return problems,
    };
    let settings = match settings::read(parser, &source) {
        Ok(settings) => settings,
        Err(problems) => return problems,
    };
    let mut problems = Vec::new();
    for subcommand in SUBCOMMANDS {
        problems.extend(Selection::new(parser, subcommand, &settings).check(&source, &[]).err());
    }
    problems.dedup();
    problems
}

/// The values that a service file gives the options of `try`, by their long names.
pub(crate) fn options_of_try(
    parser: &Command,
    path: &Path,
) -> Result<BTreeMap<String, Vec<String>>, Vec<Problem>> {
    let selection = Selection::new(parser, "try", &settings::read(parser, &load(path)?)?);
    let mut options: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for setting in selection.settings {
        options.entry(setting.key.name.to_owned()).or_default().extend(setting.values);
    }
    Ok(options)
}

/// The JSON Schema as it is printed.
pub(crate) fn schema_text(parser: &Command) -> String {
    format!("{:#}\n", schema::schema(parser))
}

impl Expanded {
    /// Says which file is in use, unless `--quiet` is set.
    pub(crate) fn announce(&self) {
        let mut options = self.arguments.iter().take_while(|argument| *argument != "--");
        if !options.any(|option| option == "--quiet") {
            stderr::message(&self.note);
        }
    }

    /// Adds the file's lines to an error that names one of its options or quotes one of its values.
    pub(crate) fn locate(&self, error: Error) -> Error {
        let Error::Usage(message) = error else { return error };
        let mut lines = vec![message.clone()];
        for origin in self.origins.iter().filter(|origin| origin.is_mentioned_in(&message)) {
            lines.push(format!("note: `{}` is set at {}", origin.name, origin.file_and_line));
        }
        Error::Usage(lines.join("\n"))
    }
}

impl Origin {
    fn of(setting: &Setting<'_>, source: &SourceFile) -> Self {
        Self {
            name: setting.key.name.to_owned(),
            values: setting.values.clone(),
            file_and_line: source.file_and_line(&setting.path),
        }
    }

    fn is_mentioned_in(&self, message: &str) -> bool {
        let mut words = message.split(|c: char| !c.is_alphanumeric() && c != '-');
        let names_option = words.any(|word| word.strip_prefix("--") == Some(self.name.as_str()));
        let is_own = |quoted: &str| {
            let is_placeholder = quoted.starts_with('{');
            let matches =
                |value: &String| value == quoted || is_placeholder && value.contains(quoted);
            self.values.iter().any(matches)
        };
        names_option || message.split('`').skip(1).step_by(2).any(is_own)
    }
}
