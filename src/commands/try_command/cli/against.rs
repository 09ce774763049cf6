//! Turns the values of `--against` into the old version of a service.

use std::ffi::OsString;
use std::path::Path;

use clap::FromArgMatches;

use super::{LoopArguments, ServiceOptions, TryArguments};
use crate::commands::error::Error;
use crate::commands::planning::server_config;
use crate::commands::try_command::ServiceTest;
use crate::commands::try_command::against::OldVersion;
use crate::commands::{command, service_file};

const DATABASE: &str = "postgres";

pub(super) fn old_version(
    arguments: &LoopArguments,
    new: &ServiceTest,
) -> Result<Option<OldVersion>, Error> {
    if arguments.against.is_empty() {
        return Ok(None);
    }
    let mut old = OldVersion {
        values: arguments.against.clone(),
        pins: new.workspace.pins.clone(),
        server_configs: new.workspace.server_configs.clone(),
        accepted: arguments.accept.clone(),
        ..OldVersion::default()
    };
    let broker = new.service.broker.to_string();
    let mut old_pins = Vec::new();
    for value in &arguments.against {
        let invalid = |advice: &str| Error::Usage(format!("invalid --against `{value}`: {advice}"));
        match value.split_once('=') {
            Some(("image", _)) if new.service.consumer.runs_on_host() => {
                return Err(invalid("the service runs on the host; name another checkout"));
            }
            Some(("image", image)) if !image.is_empty() => old.image = Some(image.to_owned()),
            Some(("cluster", path)) if !path.is_empty() => old.cluster = Some(path.to_owned()),
            Some((server, _)) if server == broker || server == DATABASE => {
                old_pins.push((server, value));
            }
            _ if old.checkout.is_some() => return Err(invalid("name only one checkout")),
            _ if Path::new(value).is_dir() => read_checkout(Path::new(value), &mut old)?,
            _ => {
                return Err(invalid(&format!(
                    "expected a directory, image=IMAGE, {broker}=VERSION, {DATABASE}=VERSION or \
                     cluster=FILE"
                )));
            }
        }
    }
    for (server, pin) in old_pins {
        old.pins.retain(|other| other.split('=').next() != Some(server));
        old.pins.push(pin.clone());
    }
    if let Some(checkout) = &old.checkout {
        let pins = new.workspace.nearest_pins(&checkout.directory, old.pins.clone());
        old.repository_pins =
            pins.map_err(|error| Error::Usage(format!("the old version: {error}")))?;
    }
    old.server_configs = server_config::for_old_version(&old.server_configs);
    Ok(Some(old))
}

/// Reads the command line as it would be read in that directory. A checkout without a service file
/// has the options of this one.
fn read_checkout(directory: &Path, old: &mut OldVersion) -> Result<(), Error> {
    let parser = command::parser();
    let typed: Vec<OsString> = std::env::args_os().collect();
    let expanded = match service_file::expand(&parser, &typed, directory)? {
        Some(expanded) => Some(expanded),
        None => service_file::expand(&parser, &typed, Path::new(""))?,
    };
    let words = expanded.map_or(typed, |expanded| expanded.arguments);
    let invalid = |error: clap::Error| Error::Usage(format!("the old version: {error}"));
    let parsed = parser.try_get_matches_from(words).map_err(invalid)?;
    let matches = parsed.subcommand().map_or(&parsed, |(_, matches)| matches);
    let arguments = TryArguments::from_arg_matches(matches).map_err(invalid)?;
    let options = ServiceOptions::from_arg_matches(matches).map_err(invalid)?;
    let checkout = options.to_checkout(&arguments, directory);
    old.checkout =
        Some(checkout.map_err(|error| Error::Usage(format!("the old version: {error}")))?);
    old.server_configs = options.server_configs();
    old.pins = options.pins;
    Ok(())
}
