//! Options of workers: those that a client takes, as its manifest has them, and the workers' own.
//! Names and texts come in; whether a worker in a role has the option, and can be told that, comes
//! out. It must never know a client library: its names and values are data.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::names::{BrokerKind, Role};
use crate::suite::schema::Scalar;

/// Before the options of the second client of a Kafka consumer, which publishes.
const SECOND: &str = "producer.";

/// The options that a client accepts, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientOptions {
    /// Options for both consumers and producers.
    #[serde(default)]
    pub either: BTreeMap<String, Values>,
    /// Consumer options.
    #[serde(default)]
    pub consumer: BTreeMap<String, Values>,
    /// Producer options. Prefix them with `producer.` to configure a Kafka consumer's own producer.
    #[serde(default)]
    pub producer: BTreeMap<String, Values>,
}

/// Allowed values, separated by `|`: keywords, integer ranges (`1..3600000`, `0..`), or `text` for
/// any string. A trailing comma, as in `0..,`, allows a comma-separated list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Values(#[schemars(with = "Scalar")] String);

impl Values {
    pub(super) fn new(values: &str) -> Self {
        Self(values.to_owned())
    }

    /// For people.
    pub fn in_words(&self) -> String {
        let number = |text: &str| match text.split_once("..") {
            Some((least, "")) => format!("an integer of at least {least}"),
            Some((least, most)) => format!("an integer from {least} to {most}"),
            None => text.to_owned(),
        };
        let one = |text: &str| match text.strip_suffix(',') {
            Some(each) => format!("{}, or a comma-separated list of these", number(each)),
            None => number(text),
        };
        self.0.split('|').map(|text| one(text.trim())).collect::<Vec<_>>().join(", ")
    }

    /// Whether the option can be this.
    pub fn admit(&self, value: &str) -> bool {
        admit(&self.0, value)
    }
}

fn admit(values: &str, value: &str) -> bool {
    values.split('|').map(str::trim).any(|one| match one.strip_suffix(',') {
        Some(each) => value.split(',').all(|part| is_one(each, part.trim())),
        None => is_one(one, value),
    })
}

fn is_one(wanted: &str, value: &str) -> bool {
    let Some((least, most)) = wanted.split_once("..") else {
        return wanted == "text" || wanted == value;
    };
    let number = |text: &str| text.parse::<i128>().ok();
    let (least, most) =
        (number(least), if most.is_empty() { Some(i128::MAX) } else { number(most) });
    let bounds = least.zip(most);
    number(value).zip(bounds).is_some_and(|(n, (least, most))| (least..=most).contains(&n))
}

impl ClientOptions {
    /// What the option can be in this role; none where it is no option of it.
    pub fn of(&self, broker: BrokerKind, role: Role, name: &str) -> Option<&Values> {
        let bare = name.strip_prefix(SECOND).filter(|_| broker == BrokerKind::Kafka);
        let role = if bare.is_some() { Role::Producer } else { role };
        self.parts(broker, role).find_map(|part| part.get(bare.unwrap_or(name)))
    }

    /// Options of this role.
    pub fn names(&self, broker: BrokerKind, role: Role) -> impl Iterator<Item = String> {
        let second = match broker {
            BrokerKind::Kafka => Some(self.parts(broker, Role::Producer)),
            BrokerKind::Pulsar => None,
        };
        let second = second.into_iter().flatten().flat_map(|part| part.keys());
        let own = self.parts(broker, role).flat_map(|part| part.keys().cloned());
        own.chain(second.map(|name| format!("{SECOND}{name}")))
    }

    fn parts(
        &self,
        broker: BrokerKind,
        role: Role,
    ) -> impl Iterator<Item = &BTreeMap<String, Values>> {
        let receives = matches!(role, Role::Consumer | Role::Redriver);
        // Pulsar's options have names of their own for either side.
        let publishes = !receives || broker == BrokerKind::Pulsar;
        let consumer = receives.then_some(&self.consumer);
        let producer = publishes.then_some(&self.producer);
        [&self.either].into_iter().chain(consumer).chain(producer)
    }
}

/// Options that each worker takes itself, whichever client it has (`docs/worker-protocol.md`,
/// section 9): what they can be, and the roles that have a use for them.
pub const OWN: &[(&str, &str, &[Role])] = &[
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

/// A worker's own option, with what it can be and who has a use for it.
pub fn own(name: &str) -> Option<(Values, &'static [Role])> {
    let (_, values, roles) = OWN.iter().find(|(own, ..)| *own == name)?;
    Some((Values((*values).to_owned()), roles))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_words_numbers_lists_or_anything() {
        for (values, taken, refused) in [
            ("true | false", "true false", "yes 1 True"),
            ("0..", "0 7 18446744073709551615", "-1 soon 1.5"),
            ("all | -1..1", "all -1 0 1", "2 al -2"),
            ("0 | 1000..2000", "0 1000 2000", "999 2001"),
            ("0..,", "50 10,20", "10;20 10,x"),
            ("text", "anything", ""),
        ] {
            let values = Values(values.to_owned());
            for value in taken.split(' ') {
                assert!(values.admit(value), "{value} under {}", values.in_words());
            }
            for value in refused.split_whitespace() {
                assert!(!values.admit(value), "{value} under {}", values.in_words());
            }
        }
    }

    #[test]
    fn a_role_has_the_options_of_its_side() {
        let part = |name: &str| BTreeMap::from([(name.to_owned(), Values("text".to_owned()))]);
        let options =
            ClientOptions { either: part("id"), consumer: part("poll"), producer: part("acks") };
        let has = |broker, role, name| options.of(broker, role, name).is_some();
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
