//! Pulsar's requests and errors.

use super::{Effect, ErrorKind, RequestKind};
use crate::names::action::Action::{
    self, Ack, AckAsync, AckCumulative, AckId, AckList, CloseConsumer, CloseProducer, Disconnect,
    Nack, NackId, OpenConsumer, OpenProducer, Receive, RedeliverAll, Retry, Rewind, Send, Unload,
};

pub(crate) const UNKNOWN_ERROR: ErrorKind = ErrorKind::reported("UnknownError", 0);
pub(crate) const METADATA_ERROR: ErrorKind = ErrorKind::reported("MetadataError", 1);
pub(crate) const PERSISTENCE_ERROR: ErrorKind = ErrorKind::reported("PersistenceError", 2);
pub(crate) const SERVICE_NOT_READY: ErrorKind = ErrorKind::retriable("ServiceNotReady", 6);
pub(crate) const QUOTA_EXCEEDED: ErrorKind =
    ErrorKind::reported("ProducerBlockedQuotaExceededException", 8);
pub(crate) const TOO_MANY_REQUESTS: ErrorKind = ErrorKind::retriable("TooManyRequests", 14);

pub(super) const ABNORMAL_ERRORS: &[ErrorKind] = &[
    ErrorKind::reported("ConsumerBusy", 5),
    ErrorKind::reported("ChecksumError", 9),
    ErrorKind::reported("ProducerBusy", 16),
    ErrorKind::reported("InvalidTopicName", 17),
    ErrorKind::reported("NotAllowedError", 22),
    ErrorKind::reported("ProducerFenced", 25),
];

/// A broker disconnects producers after a failed write, so that none can overtake it. They resend.
const FAILED_WRITE: ErrorKind =
    ErrorKind { is_retriable: true, effect: Effect::Disconnected, ..PERSISTENCE_ERROR };
const STILL_STARTING: ErrorKind = SERVICE_NOT_READY.with_effect(Effect::Disconnected);
const LOOKUP_ERRORS: &[ErrorKind] = &[SERVICE_NOT_READY, TOO_MANY_REQUESTS, METADATA_ERROR];
const ACKS: &[Action] = &[Ack, AckId, AckList, AckAsync, AckCumulative, Retry];

pub(super) const REQUESTS: &[RequestKind] = &[
    RequestKind::read("Connect", &[OpenProducer, OpenConsumer, Disconnect])
        .fails_with(&[STILL_STARTING]),
    RequestKind::read("PartitionedTopicMetadata", &[OpenProducer, OpenConsumer])
        .fails_with(LOOKUP_ERRORS),
    RequestKind::read("LookupTopic", &[OpenProducer, OpenConsumer, Disconnect, Unload])
        .fails_with(LOOKUP_ERRORS),
    RequestKind::write("Producer", &[OpenProducer, Retry, Disconnect, Unload]).fails_with(&[
        SERVICE_NOT_READY,
        METADATA_ERROR,
        PERSISTENCE_ERROR,
        QUOTA_EXCEEDED,
    ]),
    RequestKind::write("Send", &[Send, Retry]).fails_with(&[FAILED_WRITE]),
    // A broker answers every close with a success.
    RequestKind::write("CloseProducer", &[CloseProducer]),
    RequestKind::write("Subscribe", &[OpenConsumer, Rewind, Disconnect, Unload]).fails_with(&[
        SERVICE_NOT_READY,
        METADATA_ERROR,
        PERSISTENCE_ERROR,
    ]),
    RequestKind::write("Flow", &[OpenConsumer, Receive]),
    RequestKind::write("Ack", ACKS).fails_with(&[UNKNOWN_ERROR]),
    RequestKind::write("RedeliverUnacknowledgedMessages", &[Nack, NackId, RedeliverAll]),
    RequestKind::write("Seek", &[Rewind]).fails_with(&[UNKNOWN_ERROR]),
    RequestKind::write("CloseConsumer", &[CloseConsumer]),
    RequestKind::read("GetLastMessageId", &[]).fails_with(&[METADATA_ERROR]),
    RequestKind::write("Unsubscribe", &[]).fails_with(&[METADATA_ERROR]),
    RequestKind::read("GetTopicsOfNamespace", &[]).fails_with(&[TOO_MANY_REQUESTS]),
    RequestKind::read("GetSchema", &[]),
    RequestKind::write("GetOrCreateSchema", &[]),
    RequestKind::read("Ping", &[]),
];
