//! Reads the configuration files of `--server-config`, or else those that the pins name.

use std::path::{Path, PathBuf};

use crate::drivers::stderr;
use crate::plan::server_config::{self, ServerConfig};
use crate::plan::{Plan, Request};
use crate::suite::problem::ProblemDetails;
use crate::suite::rule::Rule;
use crate::suite::{LoadedFiles, Problem};
use crate::user_file::{self, FileKind};

/// Each file is one of the `overrides` of a `Request`, with this prefix.
/// Only this file knows that.
const PREFIX: &str = "ackproof:server-config=";

pub(crate) fn to_override(file: &str) -> String {
    format!("{PREFIX}{file}")
}

/// The files, and the values of `--pin`.
pub(in crate::drivers) fn split(overrides: &[String]) -> (Vec<&str>, Vec<&str>) {
    let values = overrides.iter().map(String::as_str);
    let files = values.clone().filter_map(|value| value.strip_prefix(PREFIX));
    (files.collect(), values.filter(|value| !value.starts_with(PREFIX)).collect())
}

/// Leaves only the file of the old version.
pub(crate) fn keep_first(overrides: &mut Vec<String>) {
    let mut is_first = true;
    overrides.retain(|value| !value.starts_with(PREFIX) || std::mem::take(&mut is_first));
}

/// Removes the files from the request, and reads them.
pub(super) fn take(
    loaded: &LoadedFiles,
    request: &mut Request,
) -> Result<Vec<ServerConfig>, Vec<Problem>> {
    let mut paths = Vec::from_iter(split(&request.overrides).0.into_iter().map(PathBuf::from));
    request.overrides.retain(|value| !value.starts_with(PREFIX));
    if paths.is_empty() {
        for pins in &loaded.pins {
            let beside = |file: &String| Path::new(&pins.source.display).with_file_name(file);
            paths.extend(pins.file.server_config.iter().map(beside));
        }
    }
    let mut configs: Vec<ServerConfig> = Vec::new();
    for path in paths {
        let name = path.display().to_string();
        let problem = |text: String| {
            vec![Problem::in_file(Rule::BadOption, &name, ProblemDetails::new(text))]
        };
        let text = user_file::read_text(&path, FileKind::SERVER_CONFIG).map_err(|error| {
            problem(format!("cannot read the server configuration: {}", error.problem))
        })?;
        let config =
            ServerConfig::parse(&name, &text).map_err(|error| problem(error.to_string()))?;
        if configs.iter().filter(|other| other.broker == config.broker).count() == 2 {
            let message = format!(
                "this is the third file for {}; give one, or one for each version",
                config.broker
            );
            return Err(problem(message));
        }
        configs.push(config);
    }
    Ok(configs)
}

pub(super) fn apply(plan: Plan, configs: &[ServerConfig], loaded: &LoadedFiles) -> Plan {
    for ServerConfig { file, broker, .. } in configs {
        if plan.cells.iter().all(|cell| cell.broker != *broker) {
            stderr::warn_once(&format!("{file} has no effect: no selected cell uses {broker}"));
        }
    }
    let paths = loaded.pins.iter().flat_map(|pins| &pins.file.paths);
    server_config::apply(plan, configs, paths.map(|path| path.value.clone()).collect())
}
