//! Traffic: how the events of a scenario arrive, as a set of independent properties. `try` and
//! `chaos` both draw from them.

use std::collections::{BTreeMap, BTreeSet};

use super::scenario::Scenario;
use crate::evidence::History;
use crate::names::BrokerKind;
use crate::names::client_setting::{ClientSetting, SubscriptionType};
use crate::suite::definition::handler::EventSelector;
use crate::suite::definition::workload::{AttributeRule, PublishAttribute};

const BATCH_SIZE: &str = "5";
/// A batch size that divides none of the usual limits of a poll, such as 100, 256 or 500, so polls
/// end inside batches.
const VOLUME_BATCH_SIZE: &str = "7";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Property {
    Backlog,
    OnePoll,
    IdleGap,
    RollingRestart,
    Volume,
    ManyKeys,
    HotKey,
    NearCopy,
    FarCopy,
    VolumeBatches,
    Batches,
    Transactions,
    Compaction,
    Retention,
    NullField,
    MissingField,
    OtherType,
    LongField,
    NoKey,
    Concurrent,
    TwoInstances,
}

/// Each property with its name, and with the words for it in a title.
const PROPERTIES: [(Property, &str, &str); 21] = [
    (Property::Backlog, "backlog", "a backlog before the start"),
    (Property::OnePoll, "one-poll", "everything in one poll"),
    (Property::IdleGap, "idle-gap", "events after an idle gap"),
    (Property::RollingRestart, "rolling-restart", "a rolling restart of two instances"),
    (Property::Volume, "volume", "a large volume while the store is slow"),
    (Property::ManyKeys, "many-keys", "many keys"),
    (Property::HotKey, "hot-key", "one hot key"),
    (Property::NearCopy, "near-copy", "a copy next to its original"),
    (Property::FarCopy, "far-copy", "a copy far from its original"),
    (Property::VolumeBatches, "long-batches", "batches that polls divide"),
    (Property::Batches, "batches", "producer batches"),
    (Property::Transactions, "transactions", "transactions with an aborted copy and offset gaps"),
    (Property::Compaction, "compaction", "offset gaps from compaction"),
    (Property::Retention, "retention", "a start that retention has removed"),
    (Property::NullField, "null-field", "a null field"),
    (Property::MissingField, "missing-field", "a missing field"),
    (Property::OtherType, "other-type", "a field of another type"),
    (Property::LongField, "long-field", "a very long field"),
    (Property::NoKey, "no-key", "a message without a key"),
    (Property::Concurrent, "concurrent", "concurrent requests"),
    (Property::TwoInstances, "two-instances", "two instances of the API"),
];

impl Property {
    /// The kinds of traffic that need no phase and no verdict of their own, so that they fit any
    /// schedule.
    pub(crate) const IN_CHAOS: [Self; 3] = [Self::HotKey, Self::NearCopy, Self::Batches];

    pub(crate) fn all() -> impl Iterator<Item = Self> {
        PROPERTIES.into_iter().map(|(property, ..)| property)
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::all().find(|property| property.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        PROPERTIES[self as usize].1
    }

    pub(crate) fn phrase(self) -> &'static str {
        PROPERTIES[self as usize].2
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Traffic(BTreeSet<Property>);

impl FromIterator<Property> for Traffic {
    fn from_iter<T: IntoIterator<Item = Property>>(properties: T) -> Self {
        Self(properties.into_iter().collect())
    }
}

impl Traffic {
    pub(crate) fn has(&self, property: Property) -> bool {
        self.0.contains(&property)
    }

    pub(crate) fn remove(&mut self, property: Property) {
        self.0.remove(&property);
    }

    /// Applies the properties of single messages. `copied` selects the events that get a near copy,
    /// and `producer` is the worker that publishes in batches.
    pub(crate) fn shape(&self, scenario: &mut Scenario, copied: EventSelector, producer: &str) {
        let rules = [
            (Property::HotKey, EventSelector::Every(2), PublishAttribute::FirstKey),
            (Property::NearCopy, copied, PublishAttribute::Copied),
            (Property::Concurrent, EventSelector::All, PublishAttribute::Concurrent),
        ];
        for (property, of, has) in rules {
            // Shrinking can leave too few events for a rule.
            if self.has(property) && of.matches_any_event(&scenario.workload) {
                scenario.workload.attributes.push(AttributeRule { of, has });
            }
        }
        let sizes = [(Property::Batches, BATCH_SIZE), (Property::VolumeBatches, VOLUME_BATCH_SIZE)];
        if let Some(worker) = scenario.workers.get_mut(producer)
            && let Some((_, size)) = sizes.into_iter().find(|(property, _)| self.has(*property))
        {
            for broker in &scenario.brokers {
                worker.options.entry(*broker).or_default().extend(batch_options(*broker, size));
            }
        }
    }
}

/// Whether a service in this fault-free run has a Key_Shared subscription. The batches of the Rust
/// worker have no key, so Pulsar could give two of them with the same keys to different consumers.
pub(crate) fn is_key_shared(history: &History) -> bool {
    let key_shared = ClientSetting::SubscriptionType(SubscriptionType::KeyShared);
    history.used_settings().any(|used| used.setting == key_shared)
}

/// For the Rust worker. Its Pulsar client cannot compress.
fn batch_options(broker: BrokerKind, size: &str) -> BTreeMap<String, String> {
    let options = match broker {
        BrokerKind::Kafka => [("compression.type", "gzip"), ("linger.ms", "200")],
        BrokerKind::Pulsar => [("batch_size", size), ("batch_timeout_ms", "200")],
    };
    options.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_property_has_its_own_row() {
        for property in Property::all() {
            assert_eq!(PROPERTIES[property as usize].0, property);
            assert_eq!(Property::named(property.name()), Some(property));
        }
    }
}
