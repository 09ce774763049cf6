//! Reads from histories which features each service was seen to use. A feature that traffic does
//! not show, such as auto-commit, is never assumed.

use std::collections::{BTreeMap, BTreeSet};

use super::Feature;
use crate::evidence::History;
use crate::names::client_setting::{ClientSetting, GroupProtocol, SubscriptionType, TrafficFact};

// Kafka's API keys.
const INIT_PRODUCER_ID: i16 = 22;
const END_TXN: i16 = 26;

/// By the name of the service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UsedFeatures(BTreeMap<String, BTreeSet<Feature>>);

impl UsedFeatures {
    /// Adds everything that a history shows. Its global records are enough.
    pub(crate) fn add_history(&mut self, history: &History) {
        for used in history.used_settings() {
            self.add(&used.worker, features_of(&used.setting));
        }
        for names in history.used_names() {
            if !names.read.is_empty() {
                self.add(&names.worker, &[Feature::Consumer]);
            }
            if !names.written.is_empty() {
                self.add(&names.worker, &[Feature::Producer]);
            }
        }
    }

    /// Adds what only a fault-free run records, and what holds for every run of that version.
    pub(crate) fn add_settings(&mut self, history: &History) {
        for used in history.used_settings().filter(|used| !used.setting.is_recorded_under_faults())
        {
            self.add(&used.worker, features_of(&used.setting));
        }
    }

    /// The features of one service, or for `None` those of all services together.
    pub(crate) fn of(&self, service: Option<&str>) -> BTreeSet<Feature> {
        let selected = self.0.iter().filter(|(name, _)| service.is_none_or(|one| one == *name));
        selected.flat_map(|(_, features)| features.iter().copied()).collect()
    }

    fn add(&mut self, service: &str, features: &[Feature]) {
        self.0.entry(service.to_owned()).or_default().extend(features);
    }
}

fn features_of(setting: &ClientSetting) -> &'static [Feature] {
    match setting {
        ClientSetting::RequestVersion { api: INIT_PRODUCER_ID, .. } => {
            &[Feature::Producer, Feature::IdempotentProducer]
        }
        ClientSetting::RequestVersion { api: END_TXN, .. } => &[Feature::Transactions],
        ClientSetting::GroupProtocol(GroupProtocol::Classic | GroupProtocol::Streams) => {
            &[Feature::ConsumerGroup]
        }
        ClientSetting::GroupProtocol(GroupProtocol::Consumer) => {
            &[Feature::ConsumerGroup, Feature::ConsumerProtocol]
        }
        ClientSetting::GroupProtocol(GroupProtocol::Share) => &[Feature::ShareGroup],
        ClientSetting::SubscriptionType(
            SubscriptionType::Exclusive | SubscriptionType::Failover,
        ) => &[Feature::SingleActiveConsumer],
        ClientSetting::Traffic(fact) => features_of_traffic(*fact),
        _ => &[],
    }
}

fn features_of_traffic(fact: TrafficFact) -> &'static [Feature] {
    match fact {
        TrafficFact::ConcurrentSends => &[Feature::ConcurrentSends],
        TrafficFact::Batch => &[Feature::Batching],
        TrafficFact::Chunk => &[Feature::Chunking],
        TrafficFact::Zlib => &[Feature::Zlib],
        TrafficFact::DelayedDelivery => &[Feature::DelayedDelivery],
        TrafficFact::DeadLetterPolicy => &[Feature::DeadLetterPolicy],
        // A retry topic is a part of the DLQ policy, and the consumer also subscribes to it.
        TrafficFact::RetryTopic => {
            &[Feature::RetryTopic, Feature::DeadLetterPolicy, Feature::MultiTopicConsumer]
        }
        TrafficFact::RedeliveryRequest => &[Feature::Nack],
        TrafficFact::CumulativeAck => &[Feature::CumulativeAck],
        TrafficFact::BatchIndexAck => &[Feature::BatchIndexAck],
        TrafficFact::AckReceipt => &[Feature::AckReceipt],
        TrafficFact::Seek => &[Feature::Seek],
        TrafficFact::Transaction => &[Feature::Transactions],
        TrafficFact::PartitionedSubscription => &[Feature::MultiTopicConsumer],
        TrafficFact::DuplicateDropped => &[Feature::Deduplication],
        TrafficFact::OffsetFetchMisdirected => &[],
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_service_has_its_own_features_and_only_settings_hold_for_other_runs() {
        let used =
            |worker: &str, setting| json!({"used_setting": {"worker": worker, "setting": setting}});
        let records = [
            json!({"unit": {"version": 1, "unit": "u", "run": "r", "seed": 1}}),
            used("billing", json!({"subscription_type": "failover"})),
            used("billing", json!({"traffic": "redelivery_request"})),
            used("relay", json!({"request_version": {"api": END_TXN, "version": 3}})),
            json!({"used_names": {"worker": "relay", "written": [],
                "read": [{"topic": "orders", "group": null}]}}),
        ];
        let history = History::from_timed(records.map(|record| (0, record)));

        let mut features = UsedFeatures::default();
        features.add_settings(&history);
        assert_eq!(features.of(Some("billing")), BTreeSet::from([Feature::SingleActiveConsumer]));
        features.add_history(&history);
        let of_billing = BTreeSet::from([Feature::SingleActiveConsumer, Feature::Nack]);
        let of_relay = BTreeSet::from([Feature::Consumer, Feature::Transactions]);
        assert_eq!(features.of(Some("billing")), of_billing);
        assert_eq!(features.of(Some("relay")), of_relay);
        assert_eq!(features.of(None), &of_billing | &of_relay);
    }
}
