//! A consumer that is an ordinary program: how it is started, what it reads, where it writes.
//! YAML comes in as part of a worker; a typed description comes out, nothing filled in.
//! It must never ask the program for anything: it does not know that it is watched.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::suite::schema::Scalar;

/// Names in a message that stand for the event's id: as text, as a whole number, as a UUID.
pub const IDS: [&str; 3] = ["event", "integer", "uuid"];

/// An unmodified (black-box) consumer. It does not use the worker protocol; the runner observes it
/// externally.
///
/// `{broker}`, `{topic}`, `{group}`, `{database}` and `{worker}` are substituted in `command` and
/// `env`, as are the components of the database URL: `{database_host}`, `{database_port}`,
/// `{database_name}`, `{database_user}` and `{database_password}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProgramSpec {
    /// Command that starts the consumer, in the working directory of `ackproof`.
    #[schemars(length(min = 1))]
    pub command: Vec<String>,
    /// Environment variables to set in addition to `BROKER`, `TOPIC`, `GROUP`, `DATABASE_URL` and
    /// the standard PostgreSQL client variables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub env: BTreeMap<String, String>,
    /// SQL file that creates the consumer's private tables, relative to the working directory.
    pub schema: String,
    /// Maps each table to its event id column. Each row counts as one effect.
    #[schemars(length(min = 1))]
    pub effects: BTreeMap<String, String>,
    /// Message payload template. Insert the event id with `{event}` (such as `e-0007`), `{integer}`
    /// or `{uuid}`, to match the column in `effects`. `{key}` and `{amount}` are also available.
    /// Defaults to the JSON orders that reference workers consume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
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
