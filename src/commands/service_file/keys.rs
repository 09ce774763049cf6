//! The keys of a service file. Each is derived from clap's description of a long option of `try`
//! or `chaos`, so a new option becomes a key without a change here.

use std::error::Error as _;

use clap::{Arg, ArgAction, Command};

use crate::names::BrokerKind;
use crate::suite::loading::notation::{boolean, is_same_keyword};

/// The subcommands that read the file. Each has a section of its name.
pub(super) const SUBCOMMANDS: [&str; 2] = ["try", "chaos"];
/// These select the file, or make the subcommand test no service.
const ONLY_FLAGS: [&str; 6] = ["file", "no-file", "list", "print", "help", "version"];
/// In `try`, these describe one invocation.
const LOOP_FLAGS: [&str; 4] = ["last-failed", "watch", "shard", "against"];
/// In `chaos`, these belong to `--vary`, which reads no service file.
const VARY_FLAGS: [&str; 6] = ["vary", "budget", "for", "against", "client-config", "fail-fast"];
/// clap sees one value, which the option splits at commas itself.
const COMMA_SEPARATED: [&str; 3] = ["effects", "schema", "seed"];
/// In these `NAME=VALUE` options, a second value of a name would silently replace the first.
const ONE_VALUE_PER_NAME: [&str; 5] =
    ["env", "header", "request-header", "option", "producer-option"];

/// How an option is written in YAML.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// `true` or `false`.
    Switch,
    Single,
    /// One value, or a list that is joined with commas.
    CommaSeparated,
    /// One value or a list, for a repeatable option.
    List,
    /// Like `List`, or a mapping, for a repeatable `NAME=VALUE` option.
    Pairs,
    /// The words after `--`, as a list or as one string.
    Trailing,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Key<'a> {
    /// The long option without its dashes.
    pub(super) name: &'a str,
    pub(super) argument: &'a Arg,
}

/// The keys of a subcommand. It hides the options that it does not support.
pub(super) fn keys_of<'a>(parser: &'a Command, subcommand: &str) -> Vec<Key<'a>> {
    let arguments = parser.find_subcommand(subcommand).into_iter().flat_map(Command::get_arguments);
    let to_key = |argument: &'a Arg| {
        let name = argument.get_long().unwrap_or(argument.get_id().as_str());
        Key { name, argument }
    };
    let keys = arguments.filter(|argument| !argument.is_hide_set()).map(to_key);
    let own_flags: &[&str] = if subcommand == "chaos" { &VARY_FLAGS } else { &LOOP_FLAGS };
    keys.filter(|key| !ONLY_FLAGS.contains(&key.name) && !own_flags.contains(&key.name)).collect()
}

impl<'a> Key<'a> {
    pub(super) fn id(self) -> &'a str {
        self.argument.get_id().as_str()
    }

    /// As in suites, letter case and word separators do not matter.
    pub(super) fn is_written_as(self, written: &str) -> bool {
        let mut names = self.argument.get_all_aliases().unwrap_or_default();
        names.push(self.name);
        names.into_iter().any(|name| is_same_keyword(name, written))
    }

    /// The placeholder in `--help`, such as `NAME=VALUE`.
    pub(super) fn value_name(self) -> &'a str {
        let names = self.argument.get_value_names().unwrap_or_default();
        names.first().map_or("", |name| name.as_str())
    }

    pub(super) fn form(self) -> Form {
        match self.argument.get_action() {
            _ if self.argument.is_last_set() => Form::Trailing,
            ArgAction::SetTrue => Form::Switch,
            ArgAction::Append if self.value_name().contains('=') => Form::Pairs,
            ArgAction::Append => Form::List,
            _ if COMMA_SEPARATED.contains(&self.name) => Form::CommaSeparated,
            _ => Form::Single,
        }
    }

    /// Whether the value is a command line, which can also be written as a list of words.
    pub(super) fn takes_command(self) -> bool {
        self.value_name().ends_with("COMMAND")
    }

    pub(super) fn has_one_value_per_name(self) -> bool {
        ONE_VALUE_PER_NAME.contains(&self.name)
    }

    /// Whether a name needs no value, as in `NAME[=URL]`.
    pub(super) fn allows_name_alone(self) -> bool {
        self.value_name().contains("[=")
    }

    /// The name in a value of [`Form::Pairs`]. It is empty if an optional name is left out.
    pub(super) fn entry_name(self, value: &str) -> &str {
        match value.split_once('=') {
            Some((name, _)) => name,
            None if self.allows_name_alone() => value,
            None => "",
        }
    }

    /// The allowed values, if there is a fixed set.
    pub(super) fn keywords(self) -> Vec<String> {
        // clap takes any string for `--broker`, because a prompt can also supply it.
        if self.name == "broker" {
            return BrokerKind::ALL.iter().map(ToString::to_string).collect();
        }
        let values = self.argument.get_possible_values();
        values.iter().map(|value| value.get_name().to_owned()).collect()
    }

    /// Why the option would reject this value.
    pub(super) fn rejection(self, value: &str) -> Option<String> {
        let needs_pair = self.form() == Form::Pairs && !self.value_name().contains('[');
        if needs_pair && self.entry_name(value).is_empty() {
            return Some(format!("expected {}", self.value_name()));
        }
        // Its name reads like that of a switch.
        if self.name == "allow-extra" && boolean(value).is_some() {
            return Some(format!("expected table names, such as `[attempts]`, found `{value}`"));
        }
        // A copy of the whole option would bring its dependencies on other options.
        let value_parser = self.argument.get_value_parser().clone();
        let option = Arg::new("value").long("value").value_parser(value_parser);
        let words = [String::from("ackproof"), format!("--value={value}")];
        let error = Command::new("ackproof").arg(option).try_get_matches_from(words).err()?;
        Some(error.source().map_or_else(|| error.kind().to_string(), ToString::to_string))
    }
}
