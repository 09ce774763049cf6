//! Kafka's requests and errors. `wire::kafka` checks whether a particular request can get an error.

use super::{Effect, ErrorKind, Needs, RequestKind};
use crate::names::action::Action::{
    self, AbortTransaction, Assign, CloseConsumer, Commit, CommitAsync, CommitPosition,
    CommitTransaction, OpenConsumer, OpenProducer, Receive, Send, SendOffsets, Subscribe,
};

pub(crate) const CORRUPT_MESSAGE: ErrorKind = ErrorKind::reported("CORRUPT_MESSAGE", 2);
/// The protocol allows a retry, but a client may also conclude that the topic was deleted.
pub(crate) const UNKNOWN_TOPIC_OR_PARTITION: ErrorKind =
    ErrorKind::reported("UNKNOWN_TOPIC_OR_PARTITION", 3);
pub(crate) const LEADER_NOT_AVAILABLE: ErrorKind = ErrorKind::retriable("LEADER_NOT_AVAILABLE", 5);
pub(crate) const NOT_LEADER_OR_FOLLOWER: ErrorKind =
    ErrorKind::retriable("NOT_LEADER_OR_FOLLOWER", 6);
pub(crate) const REQUEST_TIMED_OUT: ErrorKind =
    ErrorKind::retriable("REQUEST_TIMED_OUT", 7).with_effect(Effect::Applied);
pub(crate) const MESSAGE_TOO_LARGE: ErrorKind = ErrorKind::reported("MESSAGE_TOO_LARGE", 10);
pub(crate) const OFFSET_METADATA_TOO_LARGE: ErrorKind =
    ErrorKind::reported("OFFSET_METADATA_TOO_LARGE", 12);
pub(crate) const COORDINATOR_LOAD_IN_PROGRESS: ErrorKind =
    ErrorKind::retriable("COORDINATOR_LOAD_IN_PROGRESS", 14);
pub(crate) const COORDINATOR_NOT_AVAILABLE: ErrorKind =
    ErrorKind::retriable("COORDINATOR_NOT_AVAILABLE", 15);
pub(crate) const NOT_COORDINATOR: ErrorKind = ErrorKind::retriable("NOT_COORDINATOR", 16);
pub(crate) const NOT_ENOUGH_REPLICAS: ErrorKind = ErrorKind::retriable("NOT_ENOUGH_REPLICAS", 19);
pub(crate) const NOT_ENOUGH_REPLICAS_AFTER_APPEND: ErrorKind =
    ErrorKind::retriable("NOT_ENOUGH_REPLICAS_AFTER_APPEND", 20).with_effect(Effect::Applied);
pub(crate) const ILLEGAL_GENERATION: ErrorKind = ErrorKind::reported("ILLEGAL_GENERATION", 22);
/// The proxy makes this true by removing the member from its group.
pub(crate) const UNKNOWN_MEMBER_ID: ErrorKind = ErrorKind::reported("UNKNOWN_MEMBER_ID", 25);
/// Commits fail until the member has rejoined.
pub(crate) const REBALANCE_IN_PROGRESS: ErrorKind =
    ErrorKind::reported("REBALANCE_IN_PROGRESS", 27);
pub(crate) const INVALID_COMMIT_OFFSET_SIZE: ErrorKind =
    ErrorKind::reported("INVALID_COMMIT_OFFSET_SIZE", 28);
pub(crate) const TOPIC_AUTHORIZATION_FAILED: ErrorKind =
    ErrorKind::reported("TOPIC_AUTHORIZATION_FAILED", 29);
pub(crate) const GROUP_AUTHORIZATION_FAILED: ErrorKind =
    ErrorKind::reported("GROUP_AUTHORIZATION_FAILED", 30);
pub(crate) const INVALID_PRODUCER_ID_MAPPING: ErrorKind =
    ErrorKind::reported("INVALID_PRODUCER_ID_MAPPING", 49);
pub(crate) const CONCURRENT_TRANSACTIONS: ErrorKind =
    ErrorKind::retriable("CONCURRENT_TRANSACTIONS", 51);
pub(crate) const KAFKA_STORAGE_ERROR: ErrorKind = ErrorKind::retriable("KAFKA_STORAGE_ERROR", 56);
pub(crate) const FETCH_SESSION_ID_NOT_FOUND: ErrorKind =
    ErrorKind::retriable("FETCH_SESSION_ID_NOT_FOUND", 70);
pub(crate) const UNKNOWN_LEADER_EPOCH: ErrorKind = ErrorKind::retriable("UNKNOWN_LEADER_EPOCH", 75);
pub(crate) const UNKNOWN_TOPIC_ID: ErrorKind = ErrorKind::reported("UNKNOWN_TOPIC_ID", 100);
pub(crate) const FENCED_MEMBER_EPOCH: ErrorKind = ErrorKind::reported("FENCED_MEMBER_EPOCH", 110);
pub(crate) const TRANSACTION_ABORTABLE: ErrorKind =
    ErrorKind::reported("TRANSACTION_ABORTABLE", 120);
/// The acknowledgments in the request fail with it.
pub(crate) const INVALID_SHARE_SESSION_EPOCH: ErrorKind =
    ErrorKind::reported("INVALID_SHARE_SESSION_EPOCH", 123);
pub(crate) const SHARE_SESSION_LIMIT_REACHED: ErrorKind =
    ErrorKind::retriable("SHARE_SESSION_LIMIT_REACHED", 133);

pub(super) const ABNORMAL_ERRORS: &[ErrorKind] = &[
    ErrorKind::reported("UNKNOWN_SERVER_ERROR", -1),
    ErrorKind::reported("OFFSET_OUT_OF_RANGE", 1),
    ErrorKind::reported("INCONSISTENT_GROUP_PROTOCOL", 23),
    ErrorKind::reported("INVALID_REQUEST", 42),
    ErrorKind::reported("INVALID_TXN_STATE", 48),
    ErrorKind::reported("FENCED_INSTANCE_ID", 82),
    ErrorKind::reported("INVALID_RECORD", 87),
    ErrorKind::reported("INVALID_RECORD_STATE", 121),
];

/// A partition without a leader serves no requests, which also makes clients ask for metadata. An
/// incremental fetch may name no partition, so it loses its session first.
const WITHOUT_LEADER: &[&str] = &[NOT_LEADER_OR_FOLLOWER.name, FETCH_SESSION_ID_NOT_FOUND.name];
const METADATA_ERRORS: &[ErrorKind] = &[
    ErrorKind { comes_with: WITHOUT_LEADER, ..UNKNOWN_TOPIC_OR_PARTITION },
    ErrorKind { comes_with: WITHOUT_LEADER, ..LEADER_NOT_AVAILABLE },
];
const COORDINATOR_ERRORS: &[ErrorKind] =
    &[COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR];
const MEMBER_ERRORS: &[ErrorKind] = &[
    COORDINATOR_LOAD_IN_PROGRESS,
    COORDINATOR_NOT_AVAILABLE,
    NOT_COORDINATOR,
    FENCED_MEMBER_EPOCH,
];
const TRANSACTION_ERRORS: &[ErrorKind] = &[
    COORDINATOR_LOAD_IN_PROGRESS,
    COORDINATOR_NOT_AVAILABLE,
    NOT_COORDINATOR,
    CONCURRENT_TRANSACTIONS,
];

const OPENS: &[Action] = &[OpenProducer, OpenConsumer, Assign];
const JOINS: &[Action] = &[OpenConsumer, Subscribe];
const STARTS_READING: &[Action] = &[OpenConsumer, Assign, Subscribe];

pub(super) const REQUESTS: &[RequestKind] = &[
    RequestKind::read("ApiVersions", OPENS),
    RequestKind::read("Metadata", &[OpenProducer, OpenConsumer, Assign, Subscribe, Send, Receive])
        .fails_with(METADATA_ERRORS),
    RequestKind::write("InitProducerId", &[OpenProducer]).fails_with(TRANSACTION_ERRORS),
    RequestKind::write("Produce", &[Send]).fails_with(&[
        NOT_LEADER_OR_FOLLOWER,
        NOT_ENOUGH_REPLICAS,
        NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        REQUEST_TIMED_OUT,
        KAFKA_STORAGE_ERROR,
        UNKNOWN_TOPIC_OR_PARTITION,
        UNKNOWN_TOPIC_ID,
        CORRUPT_MESSAGE,
        MESSAGE_TOO_LARGE,
        TOPIC_AUTHORIZATION_FAILED,
    ]),
    RequestKind::read("Fetch", &[Receive]).only_with(Needs::Offsets).fails_with(&[
        NOT_LEADER_OR_FOLLOWER,
        UNKNOWN_LEADER_EPOCH,
        KAFKA_STORAGE_ERROR,
        UNKNOWN_TOPIC_OR_PARTITION,
        UNKNOWN_TOPIC_ID,
        FETCH_SESSION_ID_NOT_FOUND,
    ]),
    RequestKind::read("ListOffsets", STARTS_READING).only_with(Needs::Offsets).fails_with(&[
        NOT_LEADER_OR_FOLLOWER,
        UNKNOWN_LEADER_EPOCH,
        KAFKA_STORAGE_ERROR,
        UNKNOWN_TOPIC_OR_PARTITION,
    ]),
    RequestKind::read("OffsetForLeaderEpoch", &[Action::MoveLeader])
        .only_with(Needs::Offsets)
        .fails_with(&[NOT_LEADER_OR_FOLLOWER, UNKNOWN_LEADER_EPOCH]),
    RequestKind::read("FindCoordinator", &[OpenConsumer, Assign, OpenProducer, SendOffsets])
        .fails_with(&[COORDINATOR_NOT_AVAILABLE]),
    RequestKind::read("OffsetFetch", STARTS_READING)
        .only_with(Needs::Offsets)
        .fails_with(COORDINATOR_ERRORS),
    RequestKind::write("OffsetCommit", &[Commit, CommitAsync, CommitPosition, CloseConsumer])
        .only_with(Needs::Offsets)
        .fails_with(&[
            COORDINATOR_LOAD_IN_PROGRESS,
            COORDINATOR_NOT_AVAILABLE,
            NOT_COORDINATOR,
            REBALANCE_IN_PROGRESS,
            UNKNOWN_TOPIC_OR_PARTITION,
            OFFSET_METADATA_TOO_LARGE,
        ])
        .formerly_failed_with(&[REQUEST_TIMED_OUT, INVALID_COMMIT_OFFSET_SIZE]),
    RequestKind::write("JoinGroup", JOINS)
        .only_with(Needs::ClassicGroup)
        .fails_with(COORDINATOR_ERRORS),
    RequestKind::write("SyncGroup", JOINS).only_with(Needs::ClassicGroup).fails_with(&[
        COORDINATOR_NOT_AVAILABLE,
        NOT_COORDINATOR,
        REBALANCE_IN_PROGRESS,
    ]),
    RequestKind::read("Heartbeat", &[Receive]).only_with(Needs::ClassicGroup).fails_with(&[
        COORDINATOR_NOT_AVAILABLE,
        NOT_COORDINATOR,
        REBALANCE_IN_PROGRESS,
        UNKNOWN_MEMBER_ID,
    ]),
    RequestKind::write("LeaveGroup", &[CloseConsumer])
        .only_with(Needs::ClassicGroup)
        .fails_with(COORDINATOR_ERRORS),
    RequestKind::write(
        "ConsumerGroupHeartbeat",
        &[OpenConsumer, Subscribe, Receive, CloseConsumer],
    )
    .only_with(Needs::ConsumerGroup)
    .fails_with(MEMBER_ERRORS),
    RequestKind::write("ShareGroupHeartbeat", &[OpenConsumer, Subscribe, Receive, CloseConsumer])
        .only_with(Needs::ShareGroup)
        .fails_with(MEMBER_ERRORS),
    RequestKind::write("ShareFetch", &[Receive])
        .only_with(Needs::ShareGroup)
        .fails_with(&[INVALID_SHARE_SESSION_EPOCH, SHARE_SESSION_LIMIT_REACHED]),
    RequestKind::write("ShareAcknowledge", &[CommitPosition, CommitAsync, CloseConsumer])
        .only_with(Needs::ShareGroup)
        .fails_with(&[INVALID_SHARE_SESSION_EPOCH]),
    RequestKind::write("AddPartitionsToTxn", &[Send])
        .only_with(Needs::Transactions)
        .fails_with(TRANSACTION_ERRORS),
    RequestKind::write("AddOffsetsToTxn", &[SendOffsets])
        .only_with(Needs::Transactions)
        .fails_with(TRANSACTION_ERRORS),
    RequestKind::write("TxnOffsetCommit", &[SendOffsets])
        .only_with(Needs::Transactions)
        .fails_with(&[
            COORDINATOR_LOAD_IN_PROGRESS,
            COORDINATOR_NOT_AVAILABLE,
            NOT_COORDINATOR,
            GROUP_AUTHORIZATION_FAILED,
        ])
        .formerly_failed_with(&[REQUEST_TIMED_OUT]),
    RequestKind::write("EndTxn", &[CommitTransaction, AbortTransaction])
        .only_with(Needs::Transactions)
        .fails_with(TRANSACTION_ERRORS),
    RequestKind::read("GetTelemetrySubscriptions", &[]),
    RequestKind::read("PushTelemetry", &[]),
];
