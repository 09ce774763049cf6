//! Classifies frame kinds as background traffic, deliveries or acknowledgments, and pairs requests
//! with their responses.

use super::{kafka, postgres, pulsar};
use crate::names::{ACK, ServerKind, kind_matches};

/// A column in each protocol's table of frame kinds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Traffic {
    /// Sessions, heartbeats, discovery, and frames that only prepare or accompany a statement. A
    /// kind that can change a server's data does not belong here. Callers still count a frame of
    /// one of these kinds if it delivers an event.
    Background,
    Work,
}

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
pub(crate) fn is_background(server: ServerKind, kind: &str) -> bool {
    let is_listed = match server {
        ServerKind::Kafka => kafka::is_background(kind),
        ServerKind::Pulsar => pulsar::is_background(kind),
        ServerKind::Postgres => postgres::is_background(kind),
    };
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
pub(crate) fn response_kind_for(server: ServerKind, kind: &str) -> Option<String> {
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
    fn routine_frames_are_background_only_in_their_own_protocol() {
        assert!(is_background(ServerKind::Kafka, "HeartbeatRequest"));
        assert!(is_background(ServerKind::Kafka, "HeartbeatResponse"));
        assert!(is_background(ServerKind::Pulsar, "Ping"));
        for kind in ["SSLRequest", "Bind", "DataRow"] {
            assert!(is_background(ServerKind::Postgres, kind), "{kind}");
            assert!(!is_background(ServerKind::Pulsar, kind), "{kind}");
        }
        assert!(!is_background(ServerKind::Postgres, "CancelRequest"));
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
