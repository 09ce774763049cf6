//! Lists the Kafka client options that suites may set but that have no effect on a worker.
//! Released suites use them, so they cause a warning and are removed from the plan.

use crate::names::{BrokerKind, Role};
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::options::AllowedValues;

#[derive(Clone, Copy)]
enum Side {
    Consumer,
    Producer,
    Either,
}

/// The name, the allowed values and the client that the option is for.
type IgnoredOption = (&'static str, &'static str, Side);

/// Settings of librdkafka's legacy consumer and event handling, which no worker uses.
const IGNORED_BY_ALL: &[IgnoredOption] = &[
    ("auto.commit.enable", "true | false", Side::Consumer),
    ("consume.callback.max.messages", "0..1000000", Side::Consumer),
    ("delivery.report.only.error", "true | false", Side::Producer),
    ("enabled_events", "0..2147483647", Side::Either),
    ("log.queue", "true | false", Side::Either),
    ("offset.store.method", "file | broker", Side::Consumer),
    ("offset.store.path", "text", Side::Consumer),
    ("offset.store.sync.interval.ms", "-1..86400000", Side::Consumer),
    ("statistics.interval.ms", "0..86400000", Side::Either),
];

fn ignored_by(library: &str) -> &'static [IgnoredOption] {
    match library {
        "rdkafka" => &[("log_level", "0..7", Side::Either)],
        "confluent-kafka" => &[
            ("max.poll.records", "1..2147483647", Side::Consumer),
            ("share.acknowledgement.mode", "text", Side::Consumer),
        ],
        "kafka-clients" => &[("share.acknowledgement.mode", "implicit", Side::Consumer)],
        _ => &[],
    }
}

/// The values of an option that the worker of this library would ignore.
pub(crate) fn values(
    library: &str,
    broker: BrokerKind,
    role: Role,
    name: &str,
) -> Option<AllowedValues> {
    if broker != BrokerKind::Kafka {
        return None;
    }
    let unprefixed = name.strip_prefix("producer.");
    let is_for_consumer = unprefixed.is_none() && matches!(role, Role::Consumer | Role::Redriver);
    let property = unprefixed.unwrap_or(name);
    let mut ignored = IGNORED_BY_ALL.iter().chain(ignored_by(library));
    let (_, allowed, side) = ignored.find(|(option, ..)| *option == property)?;
    let applies = match side {
        Side::Consumer => is_for_consumer,
        Side::Producer => !is_for_consumer,
        Side::Either => true,
    };
    applies.then(|| AllowedValues::new(allowed))
}

/// A worker still gets the option if its manifest lists it, or lists no options at all.
pub(crate) fn is_ignored(
    client: &ClientManifest,
    broker: BrokerKind,
    role: Role,
    name: &str,
    value: &str,
) -> bool {
    let Some(listed) = &client.options else { return false };
    let is_listed =
        listed.allowed_values(broker, role, name).is_some_and(|allowed| allowed.allows(value));
    let ignored = values(&client.library, broker, role, name);
    !is_listed && ignored.is_some_and(|allowed| allowed.allows(value))
}
