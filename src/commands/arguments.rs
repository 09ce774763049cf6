//! Value parsers and constants that the subcommands share.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::str::FromStr;

use clap::ValueEnum;
use clap::builder::{PathBufValueParser, TypedValueParser};

use crate::commands::planning::worker_dirs;
use crate::host::containers::image::ImageChoice;
use crate::host::env::checkout;

/// The environment variable that sets `--workers` for all commands.
pub(crate) const WORKERS_VARIABLE: &str = "ACKPROOF_WORKERS";
/// The environment variable that sets `--images` for all commands.
pub(crate) const IMAGES_VARIABLE: &str = "ACKPROOF_IMAGES";

/// The problem of an invalid `ACKPROOF_IMAGES`.
pub(crate) fn images_variable_problem() -> Option<String> {
    let value = std::env::var_os(IMAGES_VARIABLE).filter(|value| !value.is_empty())?;
    let value = value.to_string_lossy();
    let is_invalid = <ImageChoice as ValueEnum>::from_str(&value, false).is_err();
    is_invalid.then(|| format!("{IMAGES_VARIABLE}={value:?}: expected auto, upstream or local"))
}

/// The words of a command line before the command of a service.
pub(crate) fn options_of(words: &[OsString]) -> &[OsString] {
    words.split(|word| word == "--").next().unwrap_or_default()
}

/// The value of an option such as `--out`. Unlike clap, it also reads an invalid command line.
pub(crate) fn option_value<'a>(words: &'a [OsString], option: &str) -> Option<&'a OsStr> {
    let options = options_of(words);
    options.iter().enumerate().find_map(|(index, word)| {
        match word.as_bytes().strip_prefix(option.as_bytes())? {
            [] => options.get(index + 1).map(OsString::as_os_str),
            [b'=', value @ ..] => Some(OsStr::from_bytes(value)),
            _ => None,
        }
    })
}

/// Parses a path, the name of a built-in worker, or a built-in path like `fixtures/workers/rust`.
pub(crate) fn path_or_built_in() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(|path: PathBuf| {
        worker_dirs::resolve_name(&path).unwrap_or_else(|| checkout::find(path))
    })
}

/// Parses a `NonZero` integer.
pub(crate) fn one_or_more<N: FromStr>(text: &str) -> Result<N, &'static str> {
    text.parse().map_err(|_| "expected an integer of 1 or more")
}

/// The command line of this process, for reports. Bytes that are not UTF-8 are replaced.
pub(crate) fn command_line() -> Vec<String> {
    std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect()
}
