//! The `vary` section of a worker manifest: the calls and option values that `chaos --vary` draws.

mod order;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

pub(crate) use self::order::Order;
use crate::checks::spec::script::Action;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::vocabulary::{CAPABILITIES, capability_applies_to};
use crate::suite::loading::problem::{MAX_PROBLEMS, Problem, ProblemDetails, suggest};
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::reference::schema::{CapabilityName, Scalar};
use crate::suite::validation::rule::Rule;

const VALUE_HELP: &str =
    "write a constant, alternatives such as `lz4 | zstd`, or a range such as `1..100 messages`";

type Options = BTreeMap<String, String>;

/// The calls and client options that `chaos --vary` draws from. An option's value is a constant,
/// alternatives such as `lz4 | zstd`, or an integer range with an optional unit: `ms`, `messages`
/// or `bytes`. `5..300 ms up to 1500` goes above 300 only to exceed another limit.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Vary")]
pub(crate) struct VarySpec {
    /// The client's calls, besides opening, closing, `send`, `receive`, and `ack` or `commit`.
    #[serde(default)]
    pub(crate) calls: Vec<Action>,
    /// The calls that several threads can make on one client.
    #[serde(default)]
    pub(crate) thread_safe: Vec<Action>,
    /// The producer options of every seed. A feature overrides them.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) producer: BTreeMap<String, String>,
    /// The consumer options of every seed. A feature overrides them.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) consumer: BTreeMap<String, String>,
    /// Groups of options that are valid together, by name. Each seed turns on a random subset.
    #[serde(default)]
    pub(crate) features: BTreeMap<String, Feature>,
    /// The orders that the library requires of one client's options, such as `a + b <= c`.
    #[serde(default)]
    pub(crate) orders: Vec<String>,
    /// Other names of options, each with the name that seeds use.
    #[serde(default)]
    pub(crate) aliases: BTreeMap<String, String>,
    /// The options and capabilities that no seed draws, each with the reason.
    #[serde(default)]
    pub(crate) excluded: BTreeMap<String, String>,
}

/// A property of a seed on which the validity of options can depend.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "VaryMode")]
pub(crate) enum Mode {
    /// The producer is transactional.
    Transactions,
    /// The consumers belong to a share group.
    ShareGroup,
    /// The consumers assign themselves their partitions.
    ManualAssignment,
    /// Several consumers can be open at once.
    SeveralConsumers,
    /// The script has several topics.
    SeveralTopics,
    /// The consumers have a DLQ policy.
    DeadLetterPolicy,
    /// The script can have faults.
    Faults,
}

/// Client options that a seed turns on together.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "VaryFeature")]
pub(crate) struct Feature {
    /// The producer options of this feature.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) producer: BTreeMap<String, String>,
    /// The consumer options of this feature.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) consumer: BTreeMap<String, String>,
    /// Features that cannot be on at the same time. Naming the conflict on one side is enough.
    #[serde(default)]
    pub(crate) excludes: Vec<String>,
    /// Capabilities without which a client version lacks this feature.
    #[serde(default)]
    #[schemars(with = "Vec<CapabilityName>")]
    pub(crate) needs: Vec<String>,
    /// The modes that a seed must all have for this feature.
    #[serde(default)]
    pub(crate) only_in: Vec<Mode>,
    /// The modes in which this feature is invalid.
    #[serde(default)]
    pub(crate) not_in: Vec<Mode>,
    /// Turns the feature on in few seeds, because it is minor or slow, or leaves less promised.
    #[serde(default)]
    pub(crate) rare: bool,
}

/// What a numeric limit measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LimitUnit {
    Milliseconds,
    Messages,
    Bytes,
}

/// One alternative for the value of an option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Choice<'a> {
    Constant(&'a str),
    /// Values from `max` to `ceiling` are drawn only to exceed another limit.
    Range {
        min: u32,
        max: u32,
        ceiling: u32,
        unit: Option<LimitUnit>,
    },
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChoiceError {
    #[error("empty value")]
    Empty,
    #[error("unknown unit `{0}`: expected ms, messages or bytes")]
    Unit(String),
    #[error("invalid range `{0}`: expected ascending integers from 0")]
    Range(String),
}

impl<'a> Choice<'a> {
    /// Parses alternatives with `|` between them.
    pub(crate) fn parse_all(text: &'a str) -> Result<Vec<Self>, ChoiceError> {
        text.split('|').map(|alternative| Self::parse(alternative.trim())).collect()
    }

    fn parse(text: &'a str) -> Result<Self, ChoiceError> {
        if text.is_empty() {
            return Err(ChoiceError::Empty);
        }
        let Some((min, rest)) = text.split_once("..") else { return Ok(Self::Constant(text)) };
        let (rest, ceiling) = match rest.split_once(" up to ") {
            Some((usual, ceiling)) => (usual, Some(ceiling)),
            None => (rest, None),
        };
        let (max, unit) = rest.split_once(' ').unwrap_or((rest, ""));
        let unit = match unit.trim() {
            "" => None,
            "ms" => Some(LimitUnit::Milliseconds),
            "messages" => Some(LimitUnit::Messages),
            "bytes" => Some(LimitUnit::Bytes),
            other => return Err(ChoiceError::Unit(other.to_owned())),
        };
        match (min.parse::<u32>(), max.parse::<u32>(), ceiling.unwrap_or(max).parse::<u32>()) {
            (Ok(min), Ok(max), Ok(ceiling)) if min <= max && max <= ceiling => {
                Ok(Self::Range { min, max, ceiling, unit })
            }
            _ => Err(ChoiceError::Range(text.to_owned())),
        }
    }

    /// The constant, or both ends of the range.
    fn extremes(self) -> Vec<String> {
        match self {
            Self::Constant(value) => vec![value.to_owned()],
            Self::Range { min, ceiling, .. } => vec![min.to_string(), ceiling.to_string()],
        }
    }
}

pub(super) fn validate(
    source: &SourceFile,
    broker: BrokerKind,
    client: &ClientManifest,
    problems: &mut Vec<Problem>,
) {
    let Some(vary) = &client.vary else { return };
    let path = YamlPath::default().key("clients").key(&broker.to_string()).key("vary");
    let mut validator = Validator { source, broker, client, problems };
    validator.check_calls(&path.key("calls"), &vary.calls);
    validator.check_calls(&path.key("thread_safe"), &vary.thread_safe);
    validator.check_options(&path.key("producer"), Role::Producer, &vary.producer);
    validator.check_options(&path.key("consumer"), Role::Consumer, &vary.consumer);
    for (name, feature) in &vary.features {
        let path = path.key("features").key(name);
        validator.check_options(&path.key("producer"), Role::Producer, &feature.producer);
        validator.check_options(&path.key("consumer"), Role::Consumer, &feature.consumer);
        validator.check_excludes(&path.key("excludes"), &feature.excludes, vary);
        validator.check_needs(&path.key("needs"), &feature.needs);
    }
    validator.check_orders(&path.key("orders"), &vary.orders);
    for (alias, name) in &vary.aliases {
        validator.check_declared(&path.key("aliases").key(alias), name);
    }
    for (name, _) in vary.excluded.iter().filter(|(_, reason)| reason.trim().is_empty()) {
        let message = format!("`{name}` is excluded without a reason");
        let help = Some(String::from("say why no seed draws it"));
        validator.report(Rule::OptionValue, &path.key("excluded").key(name), message, help);
    }
}

/// Parses a YAML file of a user's client options. The error is only a line number, if the parser
/// has one, because its message could quote a credential.
pub(crate) fn parse_settings(text: &str) -> Result<serde_json::Value, Option<u64>> {
    crate::suite::loading::parse::from_yaml(text)
        .map_err(|error| error.location().map(|location| location.line()))
}

struct Validator<'a> {
    source: &'a SourceFile,
    broker: BrokerKind,
    client: &'a ClientManifest,
    problems: &'a mut Vec<Problem>,
}

impl Validator<'_> {
    fn report(&mut self, rule: Rule, path: &YamlPath, message: String, help: Option<String>) {
        self.source.report(rule, path, ProblemDetails::new(message).help(help), self.problems);
    }

    /// The search is slow among many names, so it is skipped for a problem that will be omitted.
    fn suggest<'a>(&self, word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
        if self.problems.len() < MAX_PROBLEMS { suggest(word, known) } else { None }
    }

    fn check_calls(&mut self, path: &YamlPath, calls: &[Action]) {
        for (index, call) in calls.iter().enumerate() {
            if call.is_by_runner() || !call.applies_to(self.broker) {
                let message = format!("`{call}` is not a call of a {} client", self.broker);
                let help = Some(String::from("remove it"));
                self.report(Rule::UnknownWord, &path.item(index), message, help);
            }
        }
    }

    fn check_options(&mut self, path: &YamlPath, role: Role, options: &Options) {
        for (name, text) in options {
            match Choice::parse_all(text) {
                Ok(choices) => self.check_allowed(path, role, name, &choices),
                Err(error) => {
                    let help = Some(VALUE_HELP.to_owned());
                    self.report(Rule::OptionValue, &path.key(name), error.to_string(), help);
                }
            }
        }
    }

    /// A manifest without `options` allows everything.
    fn check_allowed(&mut self, path: &YamlPath, role: Role, name: &str, choices: &[Choice<'_>]) {
        let client = self.client;
        let Some(declared) = &client.options else { return };
        let Some(allowed) = declared.allowed_values(self.broker, role, name) else {
            let known: Vec<String> = declared.names(self.broker, role).collect();
            let message = format!("`options` lists no {role} option `{name}`");
            let help = self.suggest(name, known.iter().map(String::as_str));
            self.report(Rule::UnknownOption, &path.key_itself(name), message, help);
            return;
        };
        let mut values = choices.iter().copied().flat_map(Choice::extremes);
        if let Some(value) = values.find(|value| !allowed.allows(value)) {
            let message = format!("`options` does not allow the value `{value}` for `{name}`");
            let help = Some(format!("allowed values: {}", allowed.describe()));
            self.report(Rule::OptionValue, &path.key(name), message, help);
        }
    }

    fn check_orders(&mut self, path: &YamlPath, orders: &[String]) {
        for (index, text) in orders.iter().enumerate() {
            let path = path.item(index);
            let Some(order) = Order::parse(text) else {
                let help = Some(String::from("write option names as in `a < b` or `a + b <= c`"));
                self.report(Rule::OptionValue, &path, format!("invalid order `{text}`"), help);
                continue;
            };
            order.names().for_each(|name| self.check_declared(&path, name));
        }
    }

    fn check_declared(&mut self, path: &YamlPath, name: &str) {
        let client = self.client;
        let Some(declared) = &client.options else { return };
        let sections = [&declared.either, &declared.producer, &declared.consumer];
        if !sections.iter().any(|section| section.contains_key(name)) {
            let known = sections.into_iter().flat_map(BTreeMap::keys).map(String::as_str);
            let message = format!("`options` lists no option `{name}`");
            self.report(Rule::UnknownOption, path, message, self.suggest(name, known));
        }
    }

    fn check_excludes(&mut self, path: &YamlPath, excludes: &[String], vary: &VarySpec) {
        for (index, name) in excludes.iter().enumerate() {
            if !vary.features.contains_key(name) {
                let message = format!("unknown feature `{name}`");
                let help = self.suggest(name, vary.features.keys().map(String::as_str));
                self.report(Rule::UnknownWord, &path.item(index), message, help);
            }
        }
    }

    fn check_needs(&mut self, path: &YamlPath, needs: &[String]) {
        let broker = self.broker;
        let names = CAPABILITIES.iter().map(|(name, _)| *name);
        let known: Vec<&str> = names.filter(|name| capability_applies_to(name, broker)).collect();
        for (index, name) in needs.iter().enumerate() {
            if !known.contains(&name.as_str()) {
                let message = format!("unknown {broker} client capability `{name}`");
                let help = self.suggest(name, known.iter().copied());
                self.report(Rule::UnknownCapability, &path.item(index), message, help);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suite::definition::manifest;

    /// The section under test is on line 12.
    const MANIFEST: &str = "kind: worker
name: example
language: shell
image: example/worker:1.0
clients:
  pulsar:
    library: example
    version: 1.0.0
    capabilities: [shared]
    options:
      producer: {batch_size: 1..100, compression: lz4 | zstd}
    vary: ";

    fn problems(section: &str) -> Vec<(Rule, usize)> {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("worker.yaml");
        std::fs::write(&file, format!("{MANIFEST}{section}\n")).expect("a file");
        let problems = manifest::load(&file).err().unwrap_or_default();
        problems.iter().map(|problem| (problem.rule, problem.line)).collect()
    }

    #[test]
    fn a_value_has_constants_and_ranges() {
        let range =
            Choice::Range { min: 5, max: 300, ceiling: 900, unit: Some(LimitUnit::Milliseconds) };
        assert_eq!(
            Choice::parse_all("0 | 5..300 ms up to 900"),
            Ok(vec![Choice::Constant("0"), range])
        );
        for invalid in ["", "a |", "5..", "5..1", "-1..1", "1..5 s", "1..5 ms up to 4"] {
            assert!(Choice::parse_all(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn problems_beyond_the_limit_become_one_notice() {
        let options = Vec::from_iter((0..MAX_PROBLEMS + 9).map(|number| format!("k{number}: 1")));
        let problems = problems(&format!("{{producer: {{{}}}}}", options.join(", ")));
        assert_eq!(problems.len(), MAX_PROBLEMS + 1);
        assert!(problems.contains(&(Rule::TooLarge, 12)));
    }

    #[test]
    fn mistakes_are_located() {
        let valid = "{calls: [nack], features: {a: {producer: {batch_size: 1..100 messages}}}}";
        assert!(problems(valid).is_empty());
        for (section, rule) in [
            ("{calls: [commit]}", Rule::UnknownWord),
            ("{thread_safe: [unload]}", Rule::UnknownWord),
            ("{producer: {batch_size: 1..5 s}}", Rule::OptionValue),
            ("{producer: {batch_size: 1..101}}", Rule::OptionValue),
            ("{producer: {compression: lz4 | gzip}}", Rule::OptionValue),
            ("{features: {a: {consumer: {queue: 1}}}}", Rule::UnknownOption),
            ("{producer: {batch_size: 1..9 messages up to 101}}", Rule::OptionValue),
            ("{orders: [batch_size > compression]}", Rule::OptionValue),
            ("{orders: [batch_size <= queue]}", Rule::UnknownOption),
            ("{aliases: {codec: compresion}}", Rule::UnknownOption),
            ("{excluded: {compression: ' '}}", Rule::OptionValue),
            ("{features: {a: {excludes: [b]}}}", Rule::UnknownWord),
            ("{features: {a: {needs: [auto_commit]}}}", Rule::UnknownCapability),
        ] {
            assert_eq!(problems(section), [(rule, 12)], "{section}");
        }
    }
}
