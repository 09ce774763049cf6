//! What an exchange about an event is made of: which kinds keep a connection alive, and which
//! frame answers which.
//! A server and the name of a frame come in; whether it is background, or its answer, comes out.
//! It must never leave out a kind that can change what a server holds.

use crate::names::{ACK, ServerKind, goes_by};

/// Kinds that say nothing of an event: sessions, heartbeats, who is where, and what only prepares
/// or accompanies a statement. One that hands an event over counts all the same.
const BACKGROUND: [(ServerKind, &[&str]); 3] = [
    (
        ServerKind::Kafka,
        &[
            "ApiVersions",
            "ConsumerGroupDescribe",
            "ConsumerGroupHeartbeat",
            "DescribeCluster",
            "DescribeConfigs",
            "DescribeGroups",
            "DescribeTopicPartitions",
            "Fetch",
            "FindCoordinator",
            "GetTelemetrySubscriptions",
            "Heartbeat",
            "InitProducerId",
            "JoinGroup",
            "LeaveGroup",
            "ListGroups",
            "ListOffsets",
            "Metadata",
            "OffsetFetch",
            "OffsetForLeaderEpoch",
            "PushTelemetry",
            "SaslAuthenticate",
            "SaslHandshake",
            "ShareFetch",
            "ShareGroupDescribe",
            "ShareGroupHeartbeat",
            "StreamsGroupDescribe",
            "StreamsGroupHeartbeat",
            "SyncGroup",
        ],
    ),
    (
        ServerKind::Pulsar,
        &[
            "ActiveConsumerChange",
            "AuthChallenge",
            "AuthResponse",
            "CloseConsumer",
            "CloseProducer",
            "Connect",
            "Connected",
            "ConsumerStats",
            "ConsumerStatsResponse",
            "Flow",
            "GetLastMessageId",
            "GetLastMessageIdResponse",
            "GetOrCreateSchema",
            "GetOrCreateSchemaResponse",
            "GetSchema",
            "GetSchemaResponse",
            "GetTopicsOfNamespace",
            "GetTopicsOfNamespaceResponse",
            "LookupTopic",
            "LookupTopicResponse",
            "Message",
            "PartitionedTopicMetadata",
            "PartitionedTopicMetadataResponse",
            "Ping",
            "Pong",
            "Producer",
            "ProducerSuccess",
            "ReachedEndOfTopic",
            "ScalableTopicAssignmentUpdate",
            "ScalableTopicClose",
            "ScalableTopicLookup",
            "ScalableTopicSubscribe",
            "ScalableTopicSubscribeResponse",
            "ScalableTopicUpdate",
            "Subscribe",
            "Success",
            "TcClientConnectRequest",
            "TcClientConnectResponse",
            "TopicMigrated",
            "WatchScalableTopics",
            "WatchScalableTopicsClose",
            "WatchScalableTopicsUpdate",
            "WatchTcAssignments",
            "WatchTcAssignmentsClose",
            "WatchTcAssignmentsUpdate",
            "WatchTopicList",
            "WatchTopicListClose",
            "WatchTopicListSuccess",
            "WatchTopicUpdate",
        ],
    ),
    (
        ServerKind::Postgres,
        &[
            "Authentication",
            "BackendKeyData",
            "Bind",
            "BindComplete",
            "Close",
            "CloseComplete",
            "CopyInResponse",
            "CopyOutResponse",
            "DataRow",
            "Describe",
            "EncryptionResponse",
            "Flush",
            "GSSENCRequest",
            "NegotiateProtocolVersion",
            "NoData",
            "NoticeResponse",
            "NotificationResponse",
            "ParameterDescription",
            "ParameterStatus",
            "Parse",
            "ParseComplete",
            "PasswordMessage",
            "ReadyForQuery",
            "RowDescription",
            "SSLRequest",
            "StartupMessage",
            "Sync",
            "Terminate",
        ],
    ),
];

/// Answers that do not carry the name of their question.
const ANSWERS: [(&str, &str); 12] = [
    ("Ack", "AckResponse"),
    ("Begin", "BeginComplete"),
    ("Commit", "CommitComplete"),
    ("CopyDone", "CommandComplete"),
    ("CopyDone+Commit", "CommandComplete"),
    ("Execute", "CommandComplete"),
    ("Query", "CommandComplete"),
    ("Query+Begin", "CommandComplete"),
    ("Query+Commit", "CommandComplete"),
    ("Rollback", "RollbackComplete"),
    ("Send", "SendReceipt"),
    ("Sync+Commit", "ReadyForQuery+CommitComplete"),
];

/// Whether frames of this name only keep an exchange going.
pub fn is_background(server: ServerKind, kind: &str) -> bool {
    let kinds = BACKGROUND.iter().filter(|(of, _)| *of == server).flat_map(|(_, kinds)| *kinds);
    let name = match server {
        ServerKind::Kafka => kind.trim_end_matches("Request").trim_end_matches("Response"),
        ServerKind::Pulsar | ServerKind::Postgres => kind,
    };
    // A frame without a name cannot be the target of a fault.
    kind == super::OTHER || kinds.into_iter().any(|known| *known == name)
}

/// Whether frames of this name deliver messages to a consumer.
pub(crate) fn is_delivery(kind: &str) -> bool {
    matches!(kind, "FetchResponse" | "ShareFetchResponse" | "Message")
}

/// Whether frames of this name acknowledge the events that they mention.
pub(crate) fn is_acknowledgment(server: ServerKind, kind: &str) -> bool {
    server != ServerKind::Postgres && goes_by(kind, ACK)
}

/// The name of the frame that answers one with this name, where its protocol has one.
pub fn answer_to(server: ServerKind, kind: &str) -> Option<String> {
    let named = ANSWERS.iter().find(|(question, _)| *question == kind);
    match (server, named) {
        (ServerKind::Kafka, _) => Some(format!("{}Response", kind.strip_suffix("Request")?)),
        (_, Some((_, answer))) => Some((*answer).to_owned()),
        (ServerKind::Pulsar, None) => {
            let answer = format!("{kind}Response");
            super::kinds(server).contains(&answer).then_some(answer)
        }
        (ServerKind::Postgres, None) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_listed_is_a_name_of_its_protocol() {
        for (server, kinds) in BACKGROUND {
            let known = super::super::kinds(server);
            for kind in kinds {
                let name = match server {
                    ServerKind::Kafka => format!("{kind}Request"),
                    ServerKind::Pulsar | ServerKind::Postgres => (*kind).to_owned(),
                };
                assert!(known.contains(&name), "{server} has no {name}");
                assert!(is_background(server, &name), "{name}");
            }
        }
    }

    #[test]
    fn a_frame_that_changes_what_a_server_holds_is_no_background() {
        for (server, kind, answer) in [
            (ServerKind::Kafka, "OffsetCommitRequest", Some("OffsetCommitResponse")),
            (ServerKind::Kafka, "ProduceRequest", Some("ProduceResponse")),
            (ServerKind::Kafka, "EndTxnRequest", Some("EndTxnResponse")),
            (ServerKind::Kafka, "OffsetCommitResponse", None),
            (ServerKind::Pulsar, "Ack", Some("AckResponse")),
            (ServerKind::Pulsar, "EndTxn", Some("EndTxnResponse")),
            (ServerKind::Pulsar, "RedeliverUnacknowledgedMessages", None),
            (ServerKind::Postgres, "Execute", Some("CommandComplete")),
            (ServerKind::Postgres, "Commit", Some("CommitComplete")),
            (ServerKind::Postgres, "CommitComplete", None),
        ] {
            assert!(!is_background(server, kind), "{kind}");
            assert_eq!(answer_to(server, kind).as_deref(), answer, "{kind}");
        }
    }
}
