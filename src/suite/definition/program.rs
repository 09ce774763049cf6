//! A consumer that is an ordinary program: how it is started, what it reads, where it writes.
//! YAML comes in as part of a worker; a typed description comes out, nothing filled in.
//! It must never ask the program for anything: it does not know that it is watched.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::suite::schema::Scalar;

/// Names in a message that stand for the event's id: as text, as a whole number, as a UUID.
pub const IDS: [&str; 3] = ["event", "integer", "uuid"];

/// Placeholders of message templates.
pub(crate) const MESSAGE_PLACEHOLDERS: [&str; 5] = ["event", "integer", "uuid", "key", "amount"];
/// Placeholders of commands and environment variables.
pub(crate) const PLACEHOLDERS: [&str; 16] = [
    "broker",
    "broker_host",
    "broker_port",
    "topic",
    "group",
    "dlq",
    "output",
    "worker",
    "port",
    "database",
    "jdbc_url",
    "database_host",
    "database_port",
    "database_name",
    "database_user",
    "database_password",
];

/// An unmodified (black-box) consumer, producer, redriver or outbox relay. It does not use the
/// worker protocol; the runner observes it externally.
///
/// These placeholders are substituted in `command`, `migrate` and `env`: `{broker}`,
/// `{broker_host}`, `{broker_port}`, `{topic}`, `{group}`, `{dlq}`, `{output}`, `{worker}`,
/// `{port}` (a free port), `{database}`, `{jdbc_url}`, `{database_host}`, `{database_port}`,
/// `{database_name}`, `{database_user}` and `{database_password}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProgramSpec {
    /// Command that starts the program, in the working directory of `ackproof`. With `image`, the
    /// arguments of its entrypoint.
    #[serde(default)]
    pub command: Vec<String>,
    /// Environment variables to set in addition to `BROKER`, `TOPIC`, `GROUP`, `DLQ`,
    /// `DATABASE_URL` and the standard PostgreSQL client variables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub env: BTreeMap<String, String>,
    /// SQL file, plain `pg_dump` file or migrations folder, relative to the working directory. Omit
    /// it if `migrate` or the program itself creates the tables.
    #[serde(default)]
    pub schema: String,
    /// Maps each table to its event id column. Each row counts as one effect. The `state` check
    /// does not need this.
    #[serde(default)]
    pub effects: BTreeMap<String, String>,
    /// Message payload template. Insert the event id with `{event}` (such as `e-0007`), `{integer}`
    /// or `{uuid}`, to match the column in `effects`. `{key}` and `{amount}` are also available.
    /// Defaults to the JSON orders that reference workers consume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Messages with their own key, headers or value, used for the events in rotation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub samples: Vec<Sample>,
    /// Payload template for the events in `workload.poison`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub poison: Option<String>,
    /// Container image to run on the host network. It must be present on the engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Command that migrates the database, after `schema` and before the program starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrate: Vec<String>,
    /// Fixed topic names. Events are published to the first; the others are created empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub topics: Vec<String>,
    /// Fixed name of the consumer group or subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Name of the DLQ topic, such as `orders.DLT` or `{topic}-{group}-DLQ`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dlq: Option<String>,
    /// Name of a retry topic that the program consumes with the same group or subscription.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_topic: Option<String>,
    /// Topics that the program publishes to. The `state` check compares their events.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outputs: Vec<String>,
    /// Fixed port at which the program expects the broker on localhost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker_port: Option<u16>,
    /// Fixed port at which the program expects PostgreSQL on localhost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_port: Option<u16>,
    /// Fixed name of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_name: Option<String>,
    /// Fixed database user. Set its password as `PGPASSWORD` in `env`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_user: Option<String>,
    /// Never runs two units of this program at once. A fixed listening port is detected without
    /// this if the scenario has the `state` check.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub single_instance: bool,
    /// Seconds within which the program gives up a publish. `until: dead_letter_refused` waits at
    /// most this long. Defaults to 70.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub publish_timeout_s: Option<u16>,
}

/// A sample message. Its text fields take the same placeholders as `message`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Sample {
    /// Message key. Defaults to `{key}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) key: Option<String>,
    /// Kafka headers or Pulsar properties.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) headers: BTreeMap<String, String>,
    /// Text value. Defaults to the program's `message`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<String>,
    /// Binary value in Base64, published unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) base64: Option<String>,
}

impl Sample {
    pub(crate) fn templates(&self) -> impl Iterator<Item = &String> {
        self.key.iter().chain(self.headers.values()).chain(&self.value)
    }

    pub(crate) fn problem(&self) -> Option<String> {
        let decoded = STANDARD.decode(self.base64.as_ref()?);
        let both = self.value.as_ref().map(|_| String::from("set `value` or `base64`, not both"));
        both.or_else(|| decoded.err().map(|e| format!("invalid Base64: {e}")))
    }
}

impl ProgramSpec {
    /// Whether it uses a topic or group whose name is the same in every unit.
    pub(crate) fn has_fixed_names(&self) -> bool {
        self.group.is_some() || self.topic_names().any(|name| !name.starts_with("{topic}"))
    }

    pub(crate) fn topic_names(&self) -> impl Iterator<Item = &String> {
        self.topics.iter().chain(&self.dlq).chain(&self.retry_topic).chain(&self.outputs)
    }

    /// The first invalid value. Unless `is_strict`, unknown words in braces are allowed.
    pub(crate) fn problem(&self, is_strict: bool) -> Option<String> {
        if let Some((name, known)) = self.unknown_placeholders().first().filter(|_| is_strict) {
            let known = known.join("}, {");
            return Some(format!("unknown placeholder `{{{name}}}`: expected one of {{{known}}}"));
        }
        let is_valid = |c: char| c.is_ascii_alphanumeric() || "._-/:={}".contains(c);
        if let Some(name) =
            self.topic_names().find(|own| own.is_empty() || !own.chars().all(is_valid))
        {
            return Some(format!(
                "invalid topic name `{name}`: use letters, digits, `.`, `_` and `-`"
            ));
        }
        let is_reserved = |name: &&String| {
            ["", "ackproof", "ackproof_worker", "template0", "template1"].contains(&name.as_str())
        };
        let reserved = self.database_name.iter().chain(&self.database_user).find(is_reserved);
        let reserved =
            reserved.map(|name| format!("the database or user name `{name}` is reserved"));
        reserved.or_else(|| self.samples.iter().find_map(Sample::problem))
    }

    /// Each unknown placeholder, with the placeholders that are valid in its place.
    fn unknown_placeholders(&self) -> Vec<(&str, &'static [&'static str])> {
        // An argument with spaces can be a script, which has braces of its own.
        let words = self.command.iter().chain(&self.migrate);
        let commands =
            words.filter(|own| !own.contains(char::is_whitespace)).chain(self.env.values());
        let samples = self.samples.iter().flat_map(Sample::templates);
        let messages = self.message.iter().chain(&self.poison).chain(samples);
        let texts = commands
            .map(|text| (text, &PLACEHOLDERS[..]))
            .chain(messages.map(|text| (text, &MESSAGE_PLACEHOLDERS[..])))
            .chain(self.topic_names().map(|text| (text, &["topic", "group"][..])));
        let used = texts.flat_map(|(text, known)| placeholders(text).map(move |own| (own, known)));
        used.filter(|(name, known)| !known.contains(name)).collect()
    }
}

/// The names in `{name}`, except in `${name}`, `%{name}` and `{{name}}`, which other tools expand.
pub(crate) fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('{').filter_map(|(at, _)| {
        let (name, _) = text[at + 1..].split_once('}')?;
        let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-');
        (is_name && !text[..at].ends_with(['$', '%', '{'])).then_some(name)
    })
}

/// Puts values in the place of `{name}`; what has no value stays as it is.
pub fn filled(text: &str, values: &[(&str, &str)]) -> String {
    let mut filled = String::new();
    let mut rest = text;
    while let Some((before, behind)) = rest.split_once('{') {
        filled.push_str(before);
        let value = behind.split_once('}').and_then(|(name, after)| {
            let (_, value) = values.iter().find(|(known, _)| *known == name)?;
            Some((value, after))
        });
        match value {
            Some((value, after)) => {
                filled.push_str(value);
                rest = after;
            }
            None => {
                filled.push('{');
                rest = behind;
            }
        }
    }
    filled + rest
}

#[cfg(test)]
mod tests {
    use super::filled;

    #[test]
    fn names_become_values_and_all_else_stays() {
        let values = [("event", "e-0001"), ("amount", "7"), ("key", "{event}")];
        let text = r#"{"id":"{event}","of":{"cents":{amount}},"key":"{key}","{no}":{}"#;
        let said = r#"{"id":"e-0001","of":{"cents":7},"key":"{event}","{no}":{}"#;
        assert_eq!(filled(text, &values), said);
        assert_eq!(filled("{event", &values), "{event");
    }
}
