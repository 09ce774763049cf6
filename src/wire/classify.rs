//! Classifies frame kinds as background traffic, deliveries or acknowledgments, and pairs requests
//! with their responses.

use crate::names::{ACK, ServerKind, kind_matches};

/// Sessions, heartbeats, discovery, and frames that only prepare or accompany a statement. A kind
/// that can change a server's data does not belong here. Callers still count a frame of one of
/// these kinds if it delivers an event.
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

/// Pulsar and PostgreSQL requests, and their responses.
const RESPONSES: [(&str, &str); 12] = [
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

/// Whether frames of this kind are routine traffic rather than a step in processing an event.
pub fn is_background(server: ServerKind, kind: &str) -> bool {
    let name = match server {
        ServerKind::Kafka => kind.trim_end_matches("Request").trim_end_matches("Response"),
        ServerKind::Pulsar | ServerKind::Postgres => kind,
    };
    let is_listed =
        BACKGROUND.iter().any(|(protocol, names)| *protocol == server && names.contains(&name));
    // An unknown frame cannot be the target of a fault.
    kind == super::UNKNOWN_KIND || is_listed
}

/// Whether frames of this kind deliver messages to a consumer.
pub(crate) fn is_delivery(kind: &str) -> bool {
    matches!(kind, "FetchResponse" | "ShareFetchResponse" | "Message")
}

/// Whether frames of this kind acknowledge the events that they mention.
pub(crate) fn is_acknowledgment(server: ServerKind, kind: &str) -> bool {
    server != ServerKind::Postgres && kind_matches(kind, ACK)
}

/// The kind of the response to a request, if the protocol has one.
pub fn response_kind_for(server: ServerKind, kind: &str) -> Option<String> {
    if server == ServerKind::Kafka {
        return Some(format!("{}Response", kind.strip_suffix("Request")?));
    }
    if let Some((_, response)) = RESPONSES.iter().find(|(request, _)| *request == kind) {
        return Some((*response).to_owned());
    }
    let response = format!("{kind}Response");
    (server == ServerKind::Pulsar && super::frame_kinds(server).contains(&response))
        .then_some(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_background_kind_exists_in_its_protocol() {
        for (server, kinds) in BACKGROUND {
            let all_kinds = super::super::frame_kinds(server);
            for kind in kinds {
                let name = match server {
                    ServerKind::Kafka => format!("{kind}Request"),
                    ServerKind::Pulsar | ServerKind::Postgres => (*kind).to_owned(),
                };
                assert!(all_kinds.contains(&name), "{server} has no {name}");
                assert!(is_background(server, &name), "{name}");
            }
        }
    }

    #[test]
    fn frames_that_change_server_data_are_not_background() {
        for (server, kind, response) in [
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
            assert_eq!(response_kind_for(server, kind).as_deref(), response, "{kind}");
        }
    }
}
