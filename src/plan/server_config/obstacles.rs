//! Finds a setting of the user's that makes a scenario impossible or too slow.

use crate::plan::Unit;
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::workload::PublishAttribute;

/// A scenario's headers and framing take no more than this.
const MESSAGE_OVERHEAD_BYTES: u64 = 512;
/// The default `transaction.timeout.ms` of Kafka's clients.
const TRANSACTION_TIMEOUT_MS: u64 = 60_000;

struct Obstacle {
    /// Separated by spaces.
    keys: &'static str,
    applies: fn(&Unit, &str) -> bool,
    /// Follows "the scenario".
    need: &'static str,
}

const OBSTACLES: [Obstacle; 12] = [
    Obstacle {
        keys: "message.max.bytes maxMessageSize",
        applies: |unit, value| is_below(value, largest_payload(unit) + MESSAGE_OVERHEAD_BYTES),
        need: "has larger messages",
    },
    Obstacle {
        keys: "log.retention.ms",
        applies: |unit, value| is_below(value, u64::from(unit.limits.deadline_s) * 1000),
        need: "keeps its messages for longer",
    },
    Obstacle {
        keys: "log.retention.minutes",
        applies: |unit, value| is_below(value, (unit.limits.deadline_s / 60).into()),
        need: "keeps its messages for longer",
    },
    Obstacle {
        keys: "ttlDurationDefaultInSeconds",
        applies: |unit, value| is_below(value, unit.limits.deadline_s.into()),
        need: "keeps its messages for longer",
    },
    Obstacle {
        keys: "brokerPublisherThrottlingMaxMessageRate dispatchThrottlingRateInMsg \
            dispatchThrottlingRatePerSubscriptionInMsg dispatchThrottlingRatePerTopicInMsg \
            maxPublishRatePerTopicInMessages",
        applies: |unit, value| {
            is_below(value, u64::from(unit.workload.events * 4 / unit.limits.deadline_s.max(1)))
        },
        need: "would not finish in time at that rate",
    },
    Obstacle {
        keys: "group.max.size group.consumer.max.size maxConsumersPerSubscription \
            maxConsumersPerTopic",
        applies: |unit, value| {
            let consumers = unit.workers.values().filter(|worker| worker.destination.is_some());
            // A fault can start one more.
            let spare = u32::from(!unit.faults.is_empty());
            is_below(value, (consumers.map(|worker| worker.count).sum::<u32>() + spare).into())
        },
        need: "has more consumers",
    },
    Obstacle {
        keys: "transaction.max.timeout.ms",
        applies: |unit, value| {
            is_below(value, TRANSACTION_TIMEOUT_MS)
                && (unit.workload.uses(PublishAttribute::AbortedCopy)
                    || has_option(unit, |name, _| name.starts_with("transaction")))
        },
        need: "has longer transactions",
    },
    Obstacle {
        keys: "log.cleaner.enable",
        applies: |unit, value| value == "false" && unit.topology.is_compacted(),
        need: "compacts a topic",
    },
    Obstacle {
        keys: "group.coordinator.rebalance.protocols",
        applies: |unit, value| {
            let is_new =
                has_option(unit, |name, value| (name, value) == ("group.protocol", "consumer"));
            is_new && !lists(value, "consumer")
        },
        need: "uses the consumer protocol",
    },
    Obstacle {
        keys: "subscriptionTypesEnabled",
        applies: |unit, value| subscriptions(unit).any(|name| !lists(value, name)),
        need: "has another type of subscription",
    },
    Obstacle {
        keys: "subscriptionKeySharedEnable",
        applies: |unit, value| {
            value == "false" && subscriptions(unit).any(|name| name == KEY_SHARED)
        },
        need: "has a Key_Shared subscription",
    },
    Obstacle {
        keys: "delayedDeliveryEnabled",
        applies: |unit, value| {
            let mut attributes = unit.workload.attributes.iter();
            let delays =
                attributes.any(|rule| matches!(rule.has, PublishAttribute::DeliverAfterMs(_)));
            value == "false" && (delays || unit.workers.values().any(|one| one.uses_retry_topic()))
        },
        need: "delays messages",
    },
];

const KEY_SHARED: &str = "Key_Shared";

/// A key that the scenario sets itself is no obstacle.
pub(super) fn find(unit: &Unit) -> Option<MissingCapability> {
    unit.server.configs().find_map(|(_, config)| {
        let users_settings = config.applied.iter().filter(|(key, _)| !unit.overrides_setting(key));
        users_settings.into_iter().find_map(|(key, value)| {
            let obstacle =
                OBSTACLES.iter().find(|one| one.keys.split(' ').any(|name| name == key))?;
            (obstacle.applies)(unit, value).then(|| MissingCapability {
                capability: format!("another `{key}`"),
                reason: format!("{} has {value}, but the scenario {}", config.file, obstacle.need),
                url: String::from("docs/running/server-config.md"),
            })
        })
    })
}

impl Unit {
    /// Whether its scenario sets this key of the broker, for the server or for its topics.
    pub(crate) fn overrides_setting(&self, key: &str) -> bool {
        let of_topic = key.strip_prefix("log.").unwrap_or(key);
        // The topic's `retention.ms` also replaces `log.retention.hours`.
        let in_ms = of_topic.replace(".hours", ".ms").replace(".minutes", ".ms");
        self.server.settings.contains_key(key)
            || self.topology.settings_of(self.broker).any(|(name, _)| name == in_ms)
    }
}

/// Zero and negative values mean no limit.
fn is_below(value: &str, needed: u64) -> bool {
    value.parse::<u64>().is_ok_and(|limit| (1..needed).contains(&limit))
}

fn lists(value: &str, item: &str) -> bool {
    value.split(',').any(|listed| listed.eq_ignore_ascii_case(item))
}

fn largest_payload(unit: &Unit) -> u64 {
    let sizes = unit.workload.attributes.iter().filter_map(|rule| match rule.has {
        PublishAttribute::PayloadBytes(bytes) => Some(bytes),
        _ => None,
    });
    sizes.fold(unit.workload.payload_bytes, u32::max).into()
}

fn has_option(unit: &Unit, matches: impl Fn(&str, &str) -> bool) -> bool {
    let options = unit.workers.values().filter_map(|worker| worker.options.get(&unit.broker));
    options.flatten().any(|(name, value)| matches(name, value))
}

/// Pulsar's names for the types of the reference workers. A service chooses its own.
fn subscriptions(unit: &Unit) -> impl Iterator<Item = &'static str> {
    let reference_workers = unit.workers.values().filter(|worker| worker.program.is_none());
    reference_workers.filter_map(|worker| {
        Some(match unit.topology.destinations.get(worker.destination.as_ref()?)?.subscription {
            SubscriptionType::Exclusive => "Exclusive",
            SubscriptionType::Failover => "Failover",
            SubscriptionType::Shared | SubscriptionType::ShareGroup => "Shared",
            SubscriptionType::KeyShared => KEY_SHARED,
        })
    })
}
