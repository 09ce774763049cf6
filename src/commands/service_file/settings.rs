//! Reads the keys of a service file into option values, and locates each mistake in the file.

use clap::Command;

use super::keys::{Form, Key, SUBCOMMANDS, keys_of};
use crate::suite::Problem;
use crate::suite::loading::notation::{boolean, is_same_keyword};
use crate::suite::loading::problem::{closest_match, suggest};
use crate::suite::loading::service_file::KIND;
use crate::suite::loading::source::{SourceFile, YamlPath, YamlValue};
use crate::suite::validation::rule::Rule;
use crate::verdict::command::shell_line;

/// One key of the file.
#[derive(Debug, Clone)]
pub(super) struct Setting<'a> {
    pub(super) key: Key<'a>,
    /// The subcommand under which it is written, or `None` at the top level.
    pub(super) section: Option<&'static str>,
    /// The position of the key.
    pub(super) path: YamlPath,
    /// One for each occurrence of the option. A switch that is off has none.
    pub(super) values: Vec<String>,
}

/// Returns every setting, or every problem.
pub(super) fn read<'a>(
    parser: &'a Command,
    source: &SourceFile,
) -> Result<Vec<Setting<'a>>, Vec<Problem>> {
    check_kind(source).map_err(|problem| vec![problem])?;
    let mut reader = Reader { parser, source, settings: Vec::new(), problems: Vec::new() };
    reader.read_section(None, &YamlPath::default(), &source.untyped());
    if reader.problems.is_empty() { Ok(reader.settings) } else { Err(reader.problems) }
}

fn check_kind(source: &SourceFile) -> Result<(), Problem> {
    let path = YamlPath::default().key("kind");
    let (rule, message) = match source.scalar(&path) {
        Some(KIND) => return Ok(()),
        Some(kind) => (Rule::UnknownKind, format!("expected `kind: {KIND}`, found `{kind}`")),
        None => (Rule::MissingKind, String::from("missing top-level key `kind`")),
    };
    let help = format!("write `kind: {KIND}` in a file with the options of `try` and `chaos`");
    Err(source.problem_with_help(rule, &path, message, Some(help)))
}

struct Reader<'a, 's> {
    parser: &'a Command,
    source: &'s SourceFile,
    settings: Vec<Setting<'a>>,
    problems: Vec<Problem>,
}

impl<'a> Reader<'a, '_> {
    fn report(&mut self, rule: Rule, path: &YamlPath, message: String, help: Option<String>) {
        self.problems.push(self.source.problem_with_help(rule, path, message, help));
    }

    /// The top level has the keys of `try`.
    fn read_section(&mut self, section: Option<&'static str>, path: &YamlPath, value: &YamlValue) {
        let YamlValue::Map(entries) = value else {
            let help = String::from("write one `option: value` per line");
            self.report(Rule::WrongType, path, String::from("expected a mapping"), Some(help));
            return;
        };
        let keys = keys_of(self.parser, section.unwrap_or("try"));
        for (written, child) in entries {
            let key_path = path.key_itself(written);
            let subcommand = SUBCOMMANDS.into_iter().find(|name| *name == written.as_str());
            if section.is_none() && written == "kind" {
                continue;
            }
            if section.is_none() && subcommand.is_some() {
                self.read_section(subcommand, &path.key(written), child);
                continue;
            }
            let Some(key) = keys.iter().copied().find(|key| key.is_written_as(written)) else {
                let help = self.help_for_unknown_key(written, &keys);
                let message = format!("unknown key `{written}`");
                self.report(Rule::UnknownKey, &key_path, message, Some(help));
                continue;
            };
            let is_same = |other: &Setting| other.section == section && other.key.name == key.name;
            if self.settings.iter().any(is_same) {
                let message = format!("duplicate key `{}`", key.name);
                self.report(Rule::DuplicateKey, &key_path, message, None);
            }
            let values = self.read_values(key, &path.key(written), child);
            self.settings.push(Setting { key, section, path: key_path, values });
        }
    }

    fn help_for_unknown_key(&self, written: &str, keys: &[Key<'a>]) -> String {
        for subcommand in SUBCOMMANDS {
            if keys_of(self.parser, subcommand).iter().any(|key| key.is_written_as(written)) {
                return format!(
                    "only `{subcommand}` has this option: move it under `{subcommand}:`"
                );
            }
        }
        let mut names: Vec<&str> = SUBCOMMANDS.to_vec();
        names.extend(keys.iter().map(|key| key.name));
        match closest_match(written, names) {
            Some(name) => format!("did you mean `{name}`?"),
            None => String::from("`ackproof schema service` lists the keys"),
        }
    }

    fn read_values(&mut self, key: Key<'a>, path: &YamlPath, value: &YamlValue) -> Vec<String> {
        match (key.form(), value) {
            (Form::Switch, _) => self.read_switch(path, value),
            (Form::Trailing, YamlValue::Scalar(line)) => shlex::split(line).unwrap_or_else(|| {
                let message = String::from("the command has an unclosed quote");
                let help = String::from("close it, or write the command as a list of words");
                self.report(Rule::WrongType, path, message, Some(help));
                Vec::new()
            }),
            (Form::Trailing, _) => self.read_strings(path, value),
            (Form::CommaSeparated, YamlValue::List(items)) if items.is_empty() => Vec::new(),
            (Form::CommaSeparated, _) => {
                let joined = self.read_strings(path, value).join(",");
                self.check(key, path, &joined)
            }
            (Form::Pairs, YamlValue::Map(entries)) => {
                let mut values = Vec::new();
                for (name, child) in entries {
                    values.extend(self.read_entry(key, &path.key(name), name, child));
                }
                values
            }
            (Form::List | Form::Pairs, YamlValue::List(items)) => {
                let mut values = Vec::new();
                for (index, item) in items.iter().enumerate() {
                    values.extend(self.read_value(key, &path.item(index), "", item));
                }
                values
            }
            _ => self.read_value(key, path, "", value),
        }
    }

    fn read_switch(&mut self, path: &YamlPath, value: &YamlValue) -> Vec<String> {
        let canonical = match value {
            YamlValue::Scalar(text) => boolean(text),
            _ => None,
        };
        if canonical.is_none() {
            self.report(Rule::WrongType, path, String::from("expected `true` or `false`"), None);
        }
        canonical.into_iter().filter(|text| text == "true").collect()
    }

    /// Reads `name: value` as `name=value`. A list repeats the name, unless it is a command.
    fn read_entry(
        &mut self,
        key: Key<'a>,
        path: &YamlPath,
        name: &str,
        value: &YamlValue,
    ) -> Vec<String> {
        let prefix = format!("{name}=");
        match value {
            YamlValue::Null if key.allows_name_alone() => self.check(key, path, name),
            YamlValue::List(items) if items.len() > 1 && key.has_one_value_per_name() => {
                let message = format!("`{name}` takes a single value, found a list");
                let help = "write one string in the form that its reader expects, such as 'a,b'";
                self.report(Rule::WrongType, path, message, Some(help.to_owned()));
                Vec::new()
            }
            YamlValue::List(items) if !key.takes_command() && !items.is_empty() => {
                let mut values = Vec::new();
                for (index, item) in items.iter().enumerate() {
                    values.extend(self.read_value(key, &path.item(index), &prefix, item));
                }
                values
            }
            _ => self.read_value(key, path, &prefix, value),
        }
    }

    /// Reads one occurrence of the option, whose value starts with `prefix`.
    fn read_value(
        &mut self,
        key: Key<'a>,
        path: &YamlPath,
        prefix: &str,
        value: &YamlValue,
    ) -> Vec<String> {
        let text = match value {
            YamlValue::List(_) if key.takes_command() => {
                Some(shell_line(&self.read_strings(path, value)))
            }
            _ => self.read_string(path, value),
        };
        match text {
            Some(text) => self.check(key, path, &format!("{prefix}{text}")),
            None => Vec::new(),
        }
    }

    fn read_strings(&mut self, path: &YamlPath, value: &YamlValue) -> Vec<String> {
        let YamlValue::List(items) = value else {
            return self.read_string(path, value).into_iter().collect();
        };
        let items = items.iter().enumerate();
        items.filter_map(|(index, item)| self.read_string(&path.item(index), item)).collect()
    }

    fn read_string(&mut self, path: &YamlPath, value: &YamlValue) -> Option<String> {
        let (message, help) = match value {
            YamlValue::Scalar(text) => return Some(text.clone()),
            YamlValue::Null => ("missing value", "add a value, or write `''` for an empty one"),
            YamlValue::List(_) => ("expected a single value, found a list", "use one value"),
            YamlValue::Map(_) => (
                "expected a single value, found a mapping",
                "put JSON or a placeholder in single quotes, as in '{broker}'",
            ),
        };
        self.report(Rule::WrongType, path, message.to_owned(), Some(help.to_owned()));
        None
    }

    /// Splits a value as the option does, and returns the parts that the option accepts.
    fn check(&mut self, key: Key<'a>, path: &YamlPath, value: &str) -> Vec<String> {
        let delimiter = key.argument.get_value_delimiter();
        let keywords = key.keywords();
        let mut accepted = Vec::new();
        for part in value.split(|c: char| Some(c) == delimiter) {
            let part = if delimiter.is_some() { part.trim() } else { part };
            if let Some(keyword) = keywords.iter().find(|keyword| is_same_keyword(keyword, part)) {
                accepted.push(keyword.clone());
            } else if !keywords.is_empty() {
                let help = suggest(part, keywords.iter().map(String::as_str));
                self.report(Rule::UnknownWord, path, format!("unknown keyword `{part}`"), help);
            } else if let Some(reason) = key.rejection(part) {
                let help = key.argument.get_help().map(ToString::to_string);
                self.report(
                    Rule::WrongType,
                    path,
                    format!("invalid `{}`: {reason}", key.name),
                    help,
                );
            } else {
                accepted.push(part.to_owned());
            }
        }
        accepted
    }
}
