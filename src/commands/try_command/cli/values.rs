//! Splits the values of options that hold pairs or command lines.

use std::collections::BTreeMap;

use crate::checks::service::expectations::{QueryError, statement_of};
use crate::commands::option_error::OptionError;

pub(super) fn parse_pairs(
    option: &'static str,
    pairs: &[String],
) -> Result<BTreeMap<String, String>, OptionError> {
    let parse = |text: &String| match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err(OptionError::InvalidPair { option, text: text.clone() }),
    };
    pairs.iter().map(parse).collect()
}

pub(super) fn split_command(
    option: &'static str,
    command: Option<&str>,
) -> Result<Vec<String>, OptionError> {
    let Some(command) = command else { return Ok(Vec::new()) };
    let words = shlex::split(command).filter(|words| !words.is_empty());
    words.ok_or(OptionError::InvalidCommand { option })
}

pub(super) fn parse_query(query: &str) -> Result<String, QueryError> {
    statement_of(query).map(|_| query.to_owned())
}
