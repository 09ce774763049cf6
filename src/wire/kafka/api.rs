//! Kafka's API keys, their names, and the versions at which their encodings changed.

use std::ops::RangeInclusive;

pub const PRODUCE: i16 = 0;
pub const FETCH: i16 = 1;
pub const LIST_OFFSETS: i16 = 2;
pub const METADATA: i16 = 3;
pub const OFFSET_COMMIT: i16 = 8;
pub const OFFSET_FETCH: i16 = 9;
pub const FIND_COORDINATOR: i16 = 10;
pub const JOIN_GROUP: i16 = 11;
pub const HEARTBEAT: i16 = 12;
pub const LEAVE_GROUP: i16 = 13;
pub const SYNC_GROUP: i16 = 14;
pub const API_VERSIONS: i16 = 18;
pub const INIT_PRODUCER_ID: i16 = 22;
pub const OFFSET_FOR_LEADER_EPOCH: i16 = 23;
pub const ADD_PARTITIONS_TO_TXN: i16 = 24;
pub const ADD_OFFSETS_TO_TXN: i16 = 25;
pub const END_TXN: i16 = 26;
pub const TXN_OFFSET_COMMIT: i16 = 28;
pub const CONSUMER_GROUP_HEARTBEAT: i16 = 68;
pub const SHARE_GROUP_HEARTBEAT: i16 = 76;
pub const SHARE_FETCH: i16 = 78;
pub const SHARE_ACKNOWLEDGE: i16 = 79;
pub const STREAMS_GROUP_HEARTBEAT: i16 = 88;

/// The API key and version in a request header. They also apply to the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Api {
    pub key: i16,
    pub version: i16,
}

impl Api {
    /// Returns `None` for other versions, whose layout is unknown.
    pub(super) fn if_version(self, supported: RangeInclusive<i16>) -> Option<Self> {
        supported.contains(&self.version).then_some(self)
    }

    /// Whether lengths are varints and structures end with tagged fields. Only the APIs whose
    /// bodies are read are listed.
    pub fn is_flexible(self) -> bool {
        let since = match self.key {
            PRODUCE | METADATA => 9,
            FETCH => 12,
            OFFSET_COMMIT => 8,
            OFFSET_FETCH | JOIN_GROUP | LIST_OFFSETS => 6,
            HEARTBEAT | LEAVE_GROUP | SYNC_GROUP | OFFSET_FOR_LEADER_EPOCH => 4,
            END_TXN
            | TXN_OFFSET_COMMIT
            | ADD_PARTITIONS_TO_TXN
            | ADD_OFFSETS_TO_TXN
            | FIND_COORDINATOR => 3,
            INIT_PRODUCER_ID => 2,
            CONSUMER_GROUP_HEARTBEAT | SHARE_GROUP_HEARTBEAT | SHARE_FETCH | SHARE_ACKNOWLEDGE => 0,
            _ => return false,
        };
        self.version >= since
    }

    /// Whether the body identifies topics by id.
    pub fn has_topic_ids(self) -> bool {
        let since = match self.key {
            PRODUCE | FETCH => 13,
            OFFSET_COMMIT | OFFSET_FETCH | METADATA => 10,
            TXN_OFFSET_COMMIT => 6,
            SHARE_FETCH | SHARE_ACKNOWLEDGE => 0,
            _ => return false,
        };
        self.version >= since
    }

    /// The first version whose response has a throttle time. It comes first, except in `Produce`.
    pub fn throttle_time_since(self) -> i16 {
        match self.key {
            METADATA | OFFSET_COMMIT | OFFSET_FETCH => 3,
            LIST_OFFSETS | JOIN_GROUP | OFFSET_FOR_LEADER_EPOCH => 2,
            PRODUCE | FETCH | FIND_COORDINATOR | HEARTBEAT | LEAVE_GROUP | SYNC_GROUP => 1,
            _ => 0,
        }
    }

    pub fn request_kind(self) -> String {
        self.name() + "Request"
    }

    pub fn response_kind(self) -> String {
        self.name() + "Response"
    }

    fn name(self) -> String {
        name(self.key).map_or_else(|| format!("Api{}", self.key), str::to_owned)
    }
}

/// One more than the highest key that has a name.
pub const KEY_LIMIT: i16 = 90;

/// The name of a client API, without `Request` or `Response`.
pub fn name(key: i16) -> Option<&'static str> {
    Some(match key {
        PRODUCE => "Produce",
        FETCH => "Fetch",
        LIST_OFFSETS => "ListOffsets",
        METADATA => "Metadata",
        OFFSET_COMMIT => "OffsetCommit",
        OFFSET_FETCH => "OffsetFetch",
        FIND_COORDINATOR => "FindCoordinator",
        JOIN_GROUP => "JoinGroup",
        HEARTBEAT => "Heartbeat",
        LEAVE_GROUP => "LeaveGroup",
        SYNC_GROUP => "SyncGroup",
        15 => "DescribeGroups",
        16 => "ListGroups",
        17 => "SaslHandshake",
        API_VERSIONS => "ApiVersions",
        19 => "CreateTopics",
        20 => "DeleteTopics",
        21 => "DeleteRecords",
        INIT_PRODUCER_ID => "InitProducerId",
        OFFSET_FOR_LEADER_EPOCH => "OffsetForLeaderEpoch",
        ADD_PARTITIONS_TO_TXN => "AddPartitionsToTxn",
        ADD_OFFSETS_TO_TXN => "AddOffsetsToTxn",
        END_TXN => "EndTxn",
        TXN_OFFSET_COMMIT => "TxnOffsetCommit",
        32 => "DescribeConfigs",
        36 => "SaslAuthenticate",
        37 => "CreatePartitions",
        42 => "DeleteGroups",
        47 => "OffsetDelete",
        60 => "DescribeCluster",
        61 => "DescribeProducers",
        CONSUMER_GROUP_HEARTBEAT => "ConsumerGroupHeartbeat",
        69 => "ConsumerGroupDescribe",
        71 => "GetTelemetrySubscriptions",
        72 => "PushTelemetry",
        75 => "DescribeTopicPartitions",
        SHARE_GROUP_HEARTBEAT => "ShareGroupHeartbeat",
        77 => "ShareGroupDescribe",
        SHARE_FETCH => "ShareFetch",
        SHARE_ACKNOWLEDGE => "ShareAcknowledge",
        STREAMS_GROUP_HEARTBEAT => "StreamsGroupHeartbeat",
        89 => "StreamsGroupDescribe",
        _ => return None,
    })
}
