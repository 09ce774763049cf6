//! Reads the configuration files of `--server-config`, or else those that the pins name.

use std::collections::BTreeSet;
use std::path::Path;

use crate::commands::stderr;
use crate::names::user_file::{self, FileKind};
use crate::plan::server_config::{self, ConfigError, ConfigFiles, FileError};
use crate::plan::{Plan, Request};
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;
use crate::suite::{LoadedFiles, Problem};

/// The files for a plan of the old version. A plan without upgrades takes the last file for each
/// server, so this reverses their order.
pub(crate) fn for_old_version(files: &[String]) -> Vec<String> {
    files.iter().rev().cloned().collect()
}

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    #[error("cannot read the server configuration: {0}")]
    Unreadable(String),
    #[error(transparent)]
    Invalid(#[from] ConfigError),
}

impl LoadError {
    fn help(&self) -> String {
        match self {
            Self::Unreadable(_) => String::from("check the path and the file"),
            Self::Invalid(error) => error.help().to_owned(),
        }
    }

    fn in_file(&self, file: &str) -> Problem {
        let details = ProblemDetails::new(self.to_string()).help(self.help());
        Problem::in_file(Rule::BadOption, file, details)
    }

    /// The problem at the key of a service file or pins file that names `file`.
    pub(crate) fn at_key(&self, file: &str, source: &SourceFile, key: &YamlPath) -> Problem {
        let message = format!("{file}: {self}");
        source.problem_with_help(Rule::OutOfBounds, key, message, Some(self.help()))
    }
}

/// Reads the files of `--server-config`, or else those that the pins name.
pub(super) fn read(loaded: &LoadedFiles, paths: &[String]) -> Result<ConfigFiles, Vec<Problem>> {
    if paths.is_empty() {
        return load_from_pins(loaded);
    }
    let mut files = ConfigFiles::default();
    for path in paths {
        load(Path::new(path), &mut files).map_err(|error| vec![error.in_file(path)])?;
    }
    Ok(files)
}

/// Reads the files that the pins name, and fails with a problem for each invalid one.
pub(crate) fn load_from_pins(loaded: &LoadedFiles) -> Result<ConfigFiles, Vec<Problem>> {
    let mut files = ConfigFiles::default();
    let mut problems = Vec::new();
    for pins in &loaded.pins {
        for (index, file) in pins.file.server_config.iter().enumerate() {
            if let Err(error) = load(&pins.source.path_beside(file), &mut files) {
                let key = YamlPath::default().key("server_config").item(index);
                problems.push(error.at_key(file, &pins.source, &key));
            }
        }
    }
    if problems.is_empty() { Ok(files) } else { Err(problems) }
}

pub(crate) fn load(path: &Path, files: &mut ConfigFiles) -> Result<(), LoadError> {
    let text = user_file::read_text(path, FileKind::SERVER_CONFIG)
        .map_err(|error| LoadError::Unreadable(error.problem.to_string()))?;
    Ok(files.add(&path.display().to_string(), &text)?)
}

pub(super) fn apply(
    plan: Plan,
    files: &ConfigFiles,
    loaded: &LoadedFiles,
) -> Result<Plan, Vec<Problem>> {
    let paths = loaded.pins.iter().flat_map(|pins| &pins.file.paths);
    server_config::apply(plan, files, paths.map(|path| path.value.clone()).collect())
        .map_err(|FileError { file, error }| vec![LoadError::from(error).in_file(&file)])
}

/// Fails with a problem for each file of `--server-config` that none of the plans uses.
pub(crate) fn check_used(files: &[String], plans: &[&Plan]) -> Result<(), Vec<Problem>> {
    let problem = |file: &str| {
        let help = "remove it, or select cells of its broker. Of two files for one server, the \
                    first is only for the old version of an upgrade or of --against";
        let details = ProblemDetails::new("no selected cell uses this file of --server-config");
        Problem::in_file(Rule::BadOption, file, details.help(help.to_owned()))
    };
    let problems = Vec::from_iter(unused(files, plans).into_iter().map(problem));
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

/// Like [`check_used`], but only warns for a shard or for cells that are selected by id, whose
/// command has the options of a larger run.
pub(super) fn check_selection(request: &Request, plan: &Plan) -> Result<(), Vec<Problem>> {
    let selects_by_id = request.filters.iter().any(|filter| filter.contains("id("));
    if request.shard.is_none() && !selects_by_id {
        return check_used(&request.server_configs, &[plan]);
    }
    warn_of_unused(&request.server_configs, plan);
    Ok(())
}

/// A pins file serves every selection of cells, so a file of it that this one lacks is no error.
pub(super) fn warn_of_unused_in_pins(loaded: &LoadedFiles, request: &Request, plan: &Plan) {
    if !request.server_configs.is_empty() {
        return;
    }
    for pins in &loaded.pins {
        let paths = pins.file.server_config.iter().map(|file| pins.source.path_beside(file));
        let names = Vec::from_iter(paths.map(|path| path.display().to_string()));
        warn_of_unused(&names, plan);
    }
}

fn warn_of_unused(files: &[String], plan: &Plan) {
    for file in unused(files, &[plan]) {
        stderr::warn_once(&format!("{file} has no effect: no selected cell uses it"));
    }
}

fn unused<'a>(files: &'a [String], plans: &[&Plan]) -> Vec<&'a str> {
    let mut files = Vec::from_iter(files.iter().map(String::as_str));
    let units = || plans.iter().flat_map(|plan| &plan.units);
    let running_brokers = BTreeSet::from_iter(units().map(|unit| unit.broker));
    let brokers = plans.iter().flat_map(|plan| &plan.cells).map(|cell| cell.broker);
    let selected_brokers = BTreeSet::from_iter(brokers);
    // A file can be the reason why all cells of its broker are unsupported, and have no unit.
    if files.is_empty() || running_brokers.is_empty() || running_brokers != selected_brokers {
        return Vec::new();
    }
    for (_, config) in units().flat_map(|unit| unit.server.configs()) {
        files.retain(|file| config.files().all(|used| used != *file));
    }
    files
}
