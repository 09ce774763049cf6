//! Combines the top level of a service file, a subcommand's section and the user's flags into one
//! command line. Each of these overrides the ones before it.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};

use super::keys::{Form, keys_of};
use super::settings::Setting;
use crate::suite::Problem;
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;

/// The settings that apply to one run of a subcommand.
pub(super) struct Selection<'a> {
    parser: &'a Command,
    subcommand: &'a str,
    pub(super) settings: Vec<Setting<'a>>,
    /// The keys that the subcommand does not support, or that conflict with a flag.
    pub(super) unused: Vec<&'a str>,
}

impl<'a> Selection<'a> {
    pub(super) fn new(parser: &'a Command, subcommand: &'a str, all: &[Setting<'a>]) -> Self {
        let mut selection = Self { parser, subcommand, settings: Vec::new(), unused: Vec::new() };
        let supported = keys_of(parser, subcommand);
        for setting in all.iter().filter(|setting| setting.section.is_none()) {
            if supported.iter().any(|key| key.name == setting.key.name) {
                selection.settings.push(setting.clone());
            } else {
                selection.unused.push(setting.key.name);
            }
        }
        for setting in all.iter().filter(|setting| setting.section == Some(subcommand)) {
            selection.remove_overridden(setting.key.id(), &setting.values);
            selection.settings.push(setting.clone());
        }
        selection
    }

    /// Removes the values that the user's flags and environment variables replace.
    pub(super) fn override_with(&mut self, flags: &ArgMatches) {
        let parser = self.parser;
        let Some(definition) = parser.find_subcommand(self.subcommand) else { return };
        for flag in definition.get_arguments() {
            let id = flag.get_id().as_str();
            if flags.value_source(id).is_none_or(|source| source == ValueSource::DefaultValue) {
                continue;
            }
            let raw_values = flags.get_raw(id).into_iter().flatten();
            let values: Vec<String> =
                raw_values.map(|value| value.to_string_lossy().into_owned()).collect();
            self.remove_overridden(id, &values);
            for setting in &mut self.settings {
                if !setting.values.is_empty() && conflict(definition, flag, setting.key.argument) {
                    setting.values.clear();
                    self.unused.push(setting.key.name);
                }
            }
        }
    }

    /// A `NAME=VALUE` option loses only the entries with the same names.
    fn remove_overridden(&mut self, id: &str, new_values: &[String]) {
        for setting in self.settings.iter_mut().filter(|setting| setting.key.id() == id) {
            let key = setting.key;
            let new_names: Vec<&str> = new_values.iter().map(|new| key.entry_name(new)).collect();
            let is_merged = key.form() == Form::Pairs;
            setting.values.retain(|old| is_merged && !new_names.contains(&key.entry_name(old)));
        }
    }

    /// The arguments after the subcommand: the file's options, the user's own, and the command.
    pub(super) fn arguments(&self, flags: &[OsString]) -> Vec<OsString> {
        self.arguments_without("", flags)
    }

    fn arguments_without(&self, left_out: &str, flags: &[OsString]) -> Vec<OsString> {
        let mut arguments: Vec<OsString> = Vec::new();
        let mut command: Vec<OsString> = Vec::new();
        for setting in self.settings.iter().filter(|setting| setting.key.name != left_out) {
            let name = setting.key.name;
            for value in &setting.values {
                match setting.key.form() {
                    Form::Trailing => command.push(value.into()),
                    Form::Switch => arguments.push(format!("--{name}").into()),
                    // With `=`, a value may start with a dash.
                    _ => arguments.push(format!("--{name}={value}").into()),
                }
            }
        }
        arguments.extend_from_slice(flags);
        if !command.is_empty() && !flags.iter().any(|flag| flag == "--") {
            arguments.push("--".into());
        }
        arguments.extend(command);
        arguments
    }

    /// Checks that no option lacks another that it requires, and that no two conflict.
    pub(super) fn check(&self, source: &SourceFile, flags: &[OsString]) -> Result<(), Problem> {
        let Some(error) = self.parse_error(self.arguments(flags)) else { return Ok(()) };
        // clap does not say which option required the missing one.
        let is_cause = |setting: &&Setting| {
            self.parse_error(self.arguments_without(setting.key.name, flags)).is_none()
        };
        let cause = self.settings.iter().find(is_cause);
        let path = cause.map_or_else(YamlPath::default, |setting| setting.path.clone());
        let (rule, help) = match error.kind() {
            ErrorKind::MissingRequiredArgument => (Rule::MissingKey, "add it as a key or a flag"),
            _ => (Rule::BadOption, "remove one of them, or pass --no-file to ignore this file"),
        };
        Err(source.problem_with_help(rule, &path, summary(&error), Some(help.to_owned())))
    }

    fn parse_error(&self, arguments: Vec<OsString>) -> Option<clap::Error> {
        let definition = self.parser.find_subcommand(self.subcommand)?.clone();
        definition.no_binary_name(true).try_get_matches_from(arguments).err()
    }
}

/// clap records a conflict only on the option that declares it.
fn conflict(definition: &Command, first: &Arg, second: &Arg) -> bool {
    let declares = |option: &Arg, other: &Arg| {
        let conflicts = definition.get_arg_conflicts_with(option);
        conflicts.iter().any(|conflict| conflict.get_id() == other.get_id())
    };
    declares(first, second) || declares(second, first)
}

/// clap's message on one line, without the usage that follows it.
fn summary(error: &clap::Error) -> String {
    let text = error.to_string();
    let first_paragraph = text.split("\n\n").next().unwrap_or_default();
    let words: Vec<&str> =
        first_paragraph.trim_start_matches("error:").split_whitespace().collect();
    words.join(" ")
}
