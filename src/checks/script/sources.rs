//! The upstream text that forbids each symptom. One without such a text is ackproof's expectation.

use super::Setup;
use super::symptom::{Symptom, SymptomKind as Kind};
use crate::checks::spec::script::Action;
use crate::names::BrokerKind;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Source {
    /// A setting, a class or a method, whose documentation makes the promise.
    #[error("Kafka's documentation of `{0}`")]
    Kafka(&'static str),
    /// The same in the API of Pulsar's Go client.
    #[error("Pulsar's Go documentation of `{0}`")]
    Pulsar(&'static str),
    #[error("ackproof's expectation")]
    Expectation,
}

impl Source {
    pub(super) fn of(symptom: Symptom, setup: &Setup) -> Self {
        let upstream = match setup.broker {
            BrokerKind::Kafka => kafka_text(symptom, setup.share_group.is_some()).map(Self::Kafka),
            BrokerKind::Pulsar => pulsar_text(symptom).map(Self::Pulsar),
        };
        upstream.unwrap_or(Self::Expectation)
    }
}

fn kafka_text(symptom: Symptom, is_share_group: bool) -> Option<&'static str> {
    Some(match (symptom.kind, symptom.call) {
        (Kind::Lost | Kind::RedeliveredAfterAck, _) if is_share_group => "KafkaShareConsumer",
        (Kind::Lost, _) => "acks",
        (Kind::AbortedOffsetsApplied, _)
        | (Kind::RedeliveredAfterAck, Some(Action::SendOffsets)) => {
            "KafkaProducer.sendOffsetsToTransaction"
        }
        (Kind::RedeliveredAfterAck, _) => "KafkaConsumer.commitSync",
        (Kind::WentBack | Kind::Skipped | Kind::ConsumerStalled, _) if !is_share_group => {
            "KafkaConsumer"
        }
        (Kind::StoredTwice | Kind::StoredOutOfOrder, _) => "enable.idempotence",
        (Kind::StillPending, Some(Action::Flush)) => "KafkaProducer.flush",
        (Kind::LateResult, _) => "delivery.timeout.ms",
        (Kind::AbortedRead | Kind::UncommittedRead, _) => "isolation.level",
        (Kind::LostWrite | Kind::TornTransaction, _) => "KafkaProducer",
        _ => return None,
    })
}

fn pulsar_text(symptom: Symptom) -> Option<&'static str> {
    Some(match (symptom.kind, symptom.call) {
        (Kind::RedeliveredEarly, _) => "ConsumerOptions.NackRedeliveryDelay",
        (_, Some(Action::Nack | Action::NackId)) if symptom.promise == "redelivered" => {
            "Consumer.Nack"
        }
        (Kind::TooManyAttempts, _) => "DLQPolicy.MaxDeliveries",
        (Kind::StillPending, Some(Action::Flush)) => "Producer.FlushWithCtx",
        (Kind::StillPending, _) => "Producer.Close",
        (Kind::LateResult, _) => "ProducerOptions.SendTimeout",
        _ => return None,
    })
}
