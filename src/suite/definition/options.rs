//! The options that a suite can set on a worker, and their allowed values. Client options come from
//! worker manifests, so no client library is named here; `WORKER_OPTIONS` lists the rest.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::names::{BrokerKind, Role};
use crate::suite::reference::schema::Scalar;

/// Marks an option as being for the producer that a Kafka consumer publishes with.
const PRODUCER_PREFIX: &str = "producer.";

/// The options that a client accepts, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientOptions {
    /// Options for both consumers and producers.
    #[serde(default)]
    pub(crate) either: BTreeMap<String, AllowedValues>,
    /// Consumer options.
    #[serde(default)]
    pub consumer: BTreeMap<String, AllowedValues>,
    /// Producer options. Prefix them with `producer.` to configure a Kafka consumer's own producer.
    #[serde(default)]
    pub producer: BTreeMap<String, AllowedValues>,
}

/// Allowed values, separated by `|`: keywords, integer ranges (`1..3600000`, `0..`), or `text` for
/// any string. A trailing comma, as in `0..,`, allows a comma-separated list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(transparent)]
#[schemars(rename = "Values")]
pub struct AllowedValues(#[schemars(with = "Scalar")] String);

impl AllowedValues {
    pub(super) fn new(values: &str) -> Self {
        Self(values.to_owned())
    }

    /// A description for error messages and help.
    pub(crate) fn describe(&self) -> String {
        self.alternatives().map(describe_alternative).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn allows(&self, value: &str) -> bool {
        self.alternatives().any(|alternative| match alternative.strip_suffix(',') {
            Some(element) => value.split(',').all(|part| matches_alternative(element, part.trim())),
            None => matches_alternative(alternative, value),
        })
    }

    fn alternatives(&self) -> impl Iterator<Item = &str> {
        self.0.split('|').map(str::trim)
    }
}

fn describe_alternative(alternative: &str) -> String {
    let describe = |element: &str| match element.split_once("..") {
        Some((min, "")) => format!("an integer of at least {min}"),
        Some((min, max)) => format!("an integer from {min} to {max}"),
        None => element.to_owned(),
    };
    match alternative.strip_suffix(',') {
        Some(element) => format!("{}, or a comma-separated list of these", describe(element)),
        None => describe(alternative),
    }
}

/// Whether the value matches a keyword, an integer range or `text`.
fn matches_alternative(alternative: &str, value: &str) -> bool {
    let Some((min, max)) = alternative.split_once("..") else {
        return alternative == "text" || alternative == value;
    };
    let Ok(number) = value.parse::<i128>() else { return false };
    min.parse::<i128>().is_ok_and(|min| min <= number)
        && (max.is_empty() || max.parse::<i128>().is_ok_and(|max| number <= max))
}

impl ClientOptions {
    /// `None` if a worker in this role has no such option.
    pub(crate) fn allowed_values(
        &self,
        broker: BrokerKind,
        role: Role,
        name: &str,
    ) -> Option<&AllowedValues> {
        let (role, name) = match name.strip_prefix(PRODUCER_PREFIX) {
            Some(unprefixed) if broker == BrokerKind::Kafka => (Role::Producer, unprefixed),
            _ => (role, name),
        };
        self.sections(broker, role).find_map(|section| section.get(name))
    }

    /// The names of all options of a worker in this role.
    pub fn names(&self, broker: BrokerKind, role: Role) -> impl Iterator<Item = String> {
        let producer_sections = match broker {
            BrokerKind::Kafka => Some(self.sections(broker, Role::Producer)),
            BrokerKind::Pulsar => None,
        };
        let producer_names = producer_sections.into_iter().flatten().flat_map(BTreeMap::keys);
        let role_names = self.sections(broker, role).flat_map(BTreeMap::keys).cloned();
        role_names.chain(producer_names.map(|name| format!("{PRODUCER_PREFIX}{name}")))
    }

    /// The sections whose options a worker in this role takes without a prefix.
    fn sections(
        &self,
        broker: BrokerKind,
        role: Role,
    ) -> impl Iterator<Item = &BTreeMap<String, AllowedValues>> {
        let consumes = matches!(role, Role::Consumer | Role::Redriver);
        // Pulsar's consumer and producer options have distinct names, so they need no prefix.
        let has_producer_options = !consumes || broker == BrokerKind::Pulsar;
        let consumer = consumes.then_some(&self.consumer);
        let producer = has_producer_options.then_some(&self.producer);
        [&self.either].into_iter().chain(consumer).chain(producer)
    }
}

/// Options of the worker itself, whichever client it uses (`docs/worker-protocol.md`, section 9).
/// Each has a name, its allowed values and the roles that use it.
pub const WORKER_OPTIONS: &[(&str, &str, &[Role])] = &[
    ("attempt_backoff_ms", "0..,", &[Role::Consumer, Role::Relay]),
    ("dead_letter_owner", "text", &[Role::Consumer]),
    ("dead_letter_recovery_s", "0..", &[Role::Consumer]),
    ("inbox_keep_ms", "0..", &[Role::Consumer]),
    ("pilot_deadline_ms", "0..", &[Role::Redriver]),
    ("publish_every_ms", "0..", &[Role::Producer]),
    ("stock", "0..", &[Role::Consumer]),
    ("lease_ms", "1..", &[Role::Consumer]),
    ("batch_events", "1..", &[Role::Consumer]),
    ("outbox_batch", "1..", &[Role::Relay]),
    ("outbox_poll_ms", "0..", &[Role::Relay]),
    ("outbox_retries", "0..", &[Role::Relay]),
    (
        "publish_partition",
        "key | 0..2147483647",
        &[Role::Producer, Role::Consumer, Role::Redriver, Role::Application, Role::Relay],
    ),
];

/// The allowed values and the roles of an option in `WORKER_OPTIONS`.
pub(crate) fn find_worker_option(name: &str) -> Option<(AllowedValues, &'static [Role])> {
    let (_, values, roles) = WORKER_OPTIONS.iter().find(|(option, ..)| *option == name)?;
    Some((AllowedValues::new(values), roles))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allowed_values_are_keywords_ranges_lists_or_any_text() {
        for (values, accepted, rejected) in [
            ("true | false", "true false", "yes 1 True"),
            ("0..", "0 7 18446744073709551615", "-1 soon 1.5"),
            ("all | -1..1", "all -1 0 1", "2 al -2"),
            ("0 | 1000..2000", "0 1000 2000", "999 2001"),
            ("0..,", "50 10,20", "10;20 10,x"),
            ("text", "anything", ""),
        ] {
            let values = AllowedValues(values.to_owned());
            for value in accepted.split(' ') {
                assert!(values.allows(value), "{value} under {}", values.describe());
            }
            for value in rejected.split_whitespace() {
                assert!(!values.allows(value), "{value} under {}", values.describe());
            }
        }
    }

    #[test]
    fn options_depend_on_the_role_and_the_broker() {
        let section = |name: &str| BTreeMap::from([(name.to_owned(), AllowedValues::new("text"))]);
        let options = ClientOptions {
            either: section("id"),
            consumer: section("poll"),
            producer: section("acks"),
        };
        let has = |broker, role, name| options.allowed_values(broker, role, name).is_some();
        for (role, name) in [
            (Role::Consumer, "poll"),
            (Role::Consumer, "producer.acks"),
            (Role::Redriver, "producer.id"),
            (Role::Relay, "acks"),
        ] {
            assert!(has(BrokerKind::Kafka, role, name), "{role} {name}");
        }
        for (role, name) in [(Role::Consumer, "acks"), (Role::Producer, "poll")] {
            assert!(!has(BrokerKind::Kafka, role, name), "{role} {name}");
        }
        assert!(has(BrokerKind::Pulsar, Role::Consumer, "acks"));
        assert!(!has(BrokerKind::Pulsar, Role::Consumer, "producer.acks"));
    }
}
