//! The names of Pulsar's command types (`BaseCommand.Type` in PulsarApi.proto), and the field that
//! pairs each request with its response.

use crate::wire::classify::Traffic::{self, Background, Work};

pub(crate) const CONNECT: u64 = 2;
pub(crate) const CONNECTED: u64 = 3;
pub(crate) const SUBSCRIBE: u64 = 4;
pub(crate) const SUCCESS: u64 = 13;
pub(crate) const PRODUCER: u64 = 5;
pub(crate) const SEND: u64 = 6;
pub(crate) const SEND_RECEIPT: u64 = 7;
pub(crate) const SEND_ERROR: u64 = 8;
pub(crate) const MESSAGE: u64 = 9;
pub(crate) const ACK: u64 = 10;
pub(crate) const FLOW: u64 = 11;
pub(crate) const ERROR: u64 = 14;
pub(crate) const CLOSE_PRODUCER: u64 = 15;
pub(crate) const CLOSE_CONSUMER: u64 = 16;
pub(crate) const PRODUCER_SUCCESS: u64 = 17;
pub(crate) const PING: u64 = 18;
pub(crate) const PONG: u64 = 19;
pub(crate) const REDELIVER: u64 = 20;
pub(crate) const TOPIC_METADATA: u64 = 21;
pub(crate) const TOPIC_METADATA_RESPONSE: u64 = 22;
pub(crate) const LOOKUP: u64 = 23;
pub(crate) const LOOKUP_RESPONSE: u64 = 24;
pub(crate) const TOPICS_OF_NAMESPACE: u64 = 32;
pub(crate) const ACK_RESPONSE: u64 = 38;
pub(crate) const TOPIC_MIGRATED: u64 = 68;

/// A broker sends the request id -1 in a command that belongs to no numbered request.
pub(crate) const NO_REQUEST_ID: u64 = u64::MAX;

pub(crate) fn frame_kinds() -> impl Iterator<Item = String> {
    COMMANDS.iter().map(|&(_, name, ..)| name.to_owned())
}

pub(crate) fn name_and_id_field(command_type: u64) -> Option<(&'static str, u64)> {
    let &(_, name, id_field, _) = COMMANDS.iter().find(|(listed, ..)| *listed == command_type)?;
    Some((name, id_field))
}

pub(crate) fn is_background(kind: &str) -> bool {
    COMMANDS.iter().any(|&(_, name, _, traffic)| name == kind && traffic == Background)
}

/// Each type with its unique name, and its sequence id or request id field (0 if none).
pub(super) const COMMANDS: &[(u64, &str, u64, Traffic)] = &[
    (CONNECT, "Connect", 0, Background),
    (CONNECTED, "Connected", 0, Background),
    (SUBSCRIBE, "Subscribe", 5, Background),
    (PRODUCER, "Producer", 3, Background),
    (SEND, "Send", 2, Work),
    (SEND_RECEIPT, "SendReceipt", 2, Work),
    (SEND_ERROR, "SendError", 2, Work),
    (MESSAGE, "Message", 0, Background),
    (ACK, "Ack", 8, Work),
    (FLOW, "Flow", 0, Background),
    (12, "Unsubscribe", 2, Work),
    (SUCCESS, "Success", 1, Background),
    (ERROR, "Error", 1, Work),
    (CLOSE_PRODUCER, "CloseProducer", 2, Background),
    (CLOSE_CONSUMER, "CloseConsumer", 2, Background),
    (PRODUCER_SUCCESS, "ProducerSuccess", 1, Background),
    (PING, "Ping", 0, Background),
    (PONG, "Pong", 0, Background),
    (REDELIVER, "RedeliverUnacknowledgedMessages", 0, Work),
    (TOPIC_METADATA, "PartitionedTopicMetadata", 2, Background),
    (TOPIC_METADATA_RESPONSE, "PartitionedTopicMetadataResponse", 2, Background),
    (LOOKUP, "LookupTopic", 2, Background),
    (LOOKUP_RESPONSE, "LookupTopicResponse", 4, Background),
    (25, "ConsumerStats", 1, Background),
    (26, "ConsumerStatsResponse", 1, Background),
    (27, "ReachedEndOfTopic", 0, Background),
    (28, "Seek", 2, Work),
    (29, "GetLastMessageId", 2, Background),
    (30, "GetLastMessageIdResponse", 2, Background),
    (31, "ActiveConsumerChange", 0, Background),
    (TOPICS_OF_NAMESPACE, "GetTopicsOfNamespace", 1, Background),
    (33, "GetTopicsOfNamespaceResponse", 1, Background),
    (34, "GetSchema", 1, Background),
    (35, "GetSchemaResponse", 1, Background),
    (36, "AuthChallenge", 0, Background),
    (37, "AuthResponse", 0, Background),
    (ACK_RESPONSE, "AckResponse", 6, Work),
    (39, "GetOrCreateSchema", 1, Background),
    (40, "GetOrCreateSchemaResponse", 1, Background),
    (50, "NewTxn", 1, Work),
    (51, "NewTxnResponse", 1, Work),
    (52, "AddPartitionToTxn", 1, Work),
    (53, "AddPartitionToTxnResponse", 1, Work),
    (54, "AddSubscriptionToTxn", 1, Work),
    (55, "AddSubscriptionToTxnResponse", 1, Work),
    (56, "EndTxn", 1, Work),
    (57, "EndTxnResponse", 1, Work),
    (58, "EndTxnOnPartition", 1, Work),
    (59, "EndTxnOnPartitionResponse", 1, Work),
    (60, "EndTxnOnSubscription", 1, Work),
    (61, "EndTxnOnSubscriptionResponse", 1, Work),
    (62, "TcClientConnectRequest", 1, Background),
    (63, "TcClientConnectResponse", 1, Background),
    (64, "WatchTopicList", 1, Background),
    (65, "WatchTopicListSuccess", 1, Background),
    (66, "WatchTopicUpdate", 0, Background),
    (67, "WatchTopicListClose", 1, Background),
    (TOPIC_MIGRATED, "TopicMigrated", 0, Background),
    // Since Pulsar 5. Watches have a session id, which does not pair a request with one response.
    (70, "ScalableTopicLookup", 0, Background),
    (71, "ScalableTopicUpdate", 0, Background),
    (72, "ScalableTopicClose", 0, Background),
    (73, "ScalableTopicSubscribe", 1, Background),
    (74, "ScalableTopicSubscribeResponse", 1, Background),
    (75, "ScalableTopicAssignmentUpdate", 0, Background),
    (76, "WatchScalableTopics", 0, Background),
    (77, "WatchScalableTopicsUpdate", 0, Background),
    (78, "WatchScalableTopicsClose", 0, Background),
    (79, "WatchTcAssignments", 0, Background),
    (80, "WatchTcAssignmentsUpdate", 0, Background),
    (81, "WatchTcAssignmentsClose", 0, Background),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::name_and_id_field;
    use crate::names::ServerKind;
    use crate::wire::{frame_kinds, is_background};

    #[test]
    fn every_command_of_pulsar_5_has_a_distinct_name() {
        let numbers: Vec<u64> = (2..=40).chain(50..=68).chain(70..=81).collect();
        let names: BTreeSet<String> = frame_kinds(ServerKind::Pulsar).into_iter().collect();
        assert_eq!(names.len(), numbers.len());
        for number in numbers {
            let (command, _) = name_and_id_field(number).expect("a name");
            assert!(names.contains(command), "{command}");
            // These carry no event, so a sweep must not make crash points of them.
            assert!(number < 70 || is_background(ServerKind::Pulsar, command), "{command}");
        }
    }
}
