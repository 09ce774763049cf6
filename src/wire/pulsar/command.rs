//! The names of Pulsar's command types (`BaseCommand.Type` in PulsarApi.proto), and the field that
//! pairs each request with its response.

pub const CONNECT: u64 = 2;
pub const CONNECTED: u64 = 3;
pub const SUBSCRIBE: u64 = 4;
pub const SUCCESS: u64 = 13;
pub const PRODUCER: u64 = 5;
pub const SEND: u64 = 6;
pub const SEND_RECEIPT: u64 = 7;
pub const SEND_ERROR: u64 = 8;
pub const MESSAGE: u64 = 9;
pub const ACK: u64 = 10;
pub const ERROR: u64 = 14;
pub const CLOSE_PRODUCER: u64 = 15;
pub const CLOSE_CONSUMER: u64 = 16;
pub const PING: u64 = 18;
pub const PONG: u64 = 19;
pub const REDELIVER: u64 = 20;
pub const TOPIC_METADATA: u64 = 21;
pub const TOPIC_METADATA_RESPONSE: u64 = 22;
pub const LOOKUP: u64 = 23;
pub const LOOKUP_RESPONSE: u64 = 24;
pub const TOPICS_OF_NAMESPACE: u64 = 32;
pub const ACK_RESPONSE: u64 = 38;

/// A broker sends the request id -1 in a command that belongs to no numbered request.
pub const NO_REQUEST_ID: u64 = u64::MAX;

/// One more than the highest type that has a name.
pub const TYPE_LIMIT: u64 = 82;

/// A command's unique name, and the number of its sequence id or request id field (0 if none).
pub fn name_and_id_field(command_type: u64) -> Option<(&'static str, u64)> {
    Some(match command_type {
        CONNECT => ("Connect", 0),
        CONNECTED => ("Connected", 0),
        SUBSCRIBE => ("Subscribe", 5),
        PRODUCER => ("Producer", 3),
        SEND => ("Send", 2),
        SEND_RECEIPT => ("SendReceipt", 2),
        SEND_ERROR => ("SendError", 2),
        MESSAGE => ("Message", 0),
        ACK => ("Ack", 8),
        11 => ("Flow", 0),
        12 => ("Unsubscribe", 2),
        SUCCESS => ("Success", 1),
        ERROR => ("Error", 1),
        CLOSE_PRODUCER => ("CloseProducer", 2),
        CLOSE_CONSUMER => ("CloseConsumer", 2),
        17 => ("ProducerSuccess", 1),
        PING => ("Ping", 0),
        PONG => ("Pong", 0),
        REDELIVER => ("RedeliverUnacknowledgedMessages", 0),
        TOPIC_METADATA => ("PartitionedTopicMetadata", 2),
        TOPIC_METADATA_RESPONSE => ("PartitionedTopicMetadataResponse", 2),
        LOOKUP => ("LookupTopic", 2),
        LOOKUP_RESPONSE => ("LookupTopicResponse", 4),
        25 => ("ConsumerStats", 1),
        26 => ("ConsumerStatsResponse", 1),
        27 => ("ReachedEndOfTopic", 0),
        28 => ("Seek", 2),
        29 => ("GetLastMessageId", 2),
        30 => ("GetLastMessageIdResponse", 2),
        31 => ("ActiveConsumerChange", 0),
        TOPICS_OF_NAMESPACE => ("GetTopicsOfNamespace", 1),
        33 => ("GetTopicsOfNamespaceResponse", 1),
        34 => ("GetSchema", 1),
        35 => ("GetSchemaResponse", 1),
        36 => ("AuthChallenge", 0),
        37 => ("AuthResponse", 0),
        ACK_RESPONSE => ("AckResponse", 6),
        39 => ("GetOrCreateSchema", 1),
        40 => ("GetOrCreateSchemaResponse", 1),
        50 => ("NewTxn", 1),
        51 => ("NewTxnResponse", 1),
        52 => ("AddPartitionToTxn", 1),
        53 => ("AddPartitionToTxnResponse", 1),
        54 => ("AddSubscriptionToTxn", 1),
        55 => ("AddSubscriptionToTxnResponse", 1),
        56 => ("EndTxn", 1),
        57 => ("EndTxnResponse", 1),
        58 => ("EndTxnOnPartition", 1),
        59 => ("EndTxnOnPartitionResponse", 1),
        60 => ("EndTxnOnSubscription", 1),
        61 => ("EndTxnOnSubscriptionResponse", 1),
        62 => ("TcClientConnectRequest", 1),
        63 => ("TcClientConnectResponse", 1),
        64 => ("WatchTopicList", 1),
        65 => ("WatchTopicListSuccess", 1),
        66 => ("WatchTopicUpdate", 0),
        67 => ("WatchTopicListClose", 1),
        68 => ("TopicMigrated", 0),
        _ => return added_in_pulsar_5(command_type),
    })
}

/// Watches have a session id, which does not pair a request with one response.
fn added_in_pulsar_5(command_type: u64) -> Option<(&'static str, u64)> {
    Some(match command_type {
        70 => ("ScalableTopicLookup", 0),
        71 => ("ScalableTopicUpdate", 0),
        72 => ("ScalableTopicClose", 0),
        73 => ("ScalableTopicSubscribe", 1),
        74 => ("ScalableTopicSubscribeResponse", 1),
        75 => ("ScalableTopicAssignmentUpdate", 0),
        76 => ("WatchScalableTopics", 0),
        77 => ("WatchScalableTopicsUpdate", 0),
        78 => ("WatchScalableTopicsClose", 0),
        79 => ("WatchTcAssignments", 0),
        80 => ("WatchTcAssignmentsUpdate", 0),
        81 => ("WatchTcAssignmentsClose", 0),
        _ => return None,
    })
}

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
