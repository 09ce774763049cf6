//! Field numbers of PulsarApi.proto, with one module for each protobuf message.

/// `BaseCommand`.
pub(super) mod base {
    pub(crate) const TYPE: u64 = 1;
}

/// `MessageIdData`.
pub(super) mod message_id {
    pub(crate) const LEDGER_ID: u64 = 1;
    pub(crate) const ENTRY_ID: u64 = 2;
    pub(crate) const ACK_SET: u64 = 5;
}

/// `CommandSubscribe`.
pub(super) mod subscribe {
    pub(crate) const TOPIC: u64 = 1;
    pub(crate) const SUBSCRIPTION: u64 = 2;
    pub(crate) const SUBSCRIPTION_TYPE: u64 = 3;
    pub(crate) const REQUEST_ID: u64 = 5;
    pub(crate) const DURABLE: u64 = 8;
}

/// `CommandProducer`.
pub(super) mod producer {
    pub(crate) const TOPIC: u64 = 1;
    pub(crate) const PRODUCER_ID: u64 = 2;
}

/// `CommandCloseProducer`.
pub(super) mod close_producer {
    pub(crate) const PRODUCER_ID: u64 = 1;
    pub(crate) const REQUEST_ID: u64 = 2;
}

/// `CommandSend`.
pub(super) mod send {
    pub(crate) const PRODUCER_ID: u64 = 1;
    pub(crate) const SEQUENCE_ID: u64 = 2;
}

/// `CommandSendReceipt`.
pub(super) mod send_receipt {
    pub(crate) const PRODUCER_ID: u64 = 1;
    pub(crate) const SEQUENCE_ID: u64 = 2;
    pub(crate) const MESSAGE_ID: u64 = 3;
}

/// `CommandSendError`.
pub(super) mod send_error {
    pub(crate) const PRODUCER_ID: u64 = 1;
    pub(crate) const SEQUENCE_ID: u64 = 2;
    pub(crate) const ERROR: u64 = 3;
    pub(crate) const MESSAGE: u64 = 4;
}

/// `CommandMessage`.
pub(super) mod message {
    pub(crate) const CONSUMER_ID: u64 = 1;
    pub(crate) const MESSAGE_ID: u64 = 2;
    pub(crate) const ACK_SET: u64 = 4;
}

/// `CommandAck`.
pub(super) mod ack {
    pub(crate) const CONSUMER_ID: u64 = 1;
    pub(crate) const ACK_TYPE: u64 = 2;
    pub(crate) const MESSAGE_ID: u64 = 3;
    pub(crate) const REQUEST_ID: u64 = 8;
}

/// `CommandAckResponse`.
pub(super) mod ack_response {
    pub(crate) const CONSUMER_ID: u64 = 1;
    pub(crate) const ERROR: u64 = 4;
    pub(crate) const MESSAGE: u64 = 5;
    pub(crate) const REQUEST_ID: u64 = 6;
}

/// `CommandRedeliverUnacknowledgedMessages`.
pub(super) mod redeliver {
    pub(crate) const MESSAGE_IDS: u64 = 2;
}

/// `CommandLookupTopic`.
pub(super) mod lookup {
    pub(crate) const TOPIC: u64 = 1;
}

/// `CommandLookupTopicResponse`.
pub(super) mod lookup_response {
    pub(crate) const RESPONSE: u64 = 3;
    pub(crate) const REQUEST_ID: u64 = 4;
    pub(crate) const ERROR: u64 = 6;
    pub(crate) const MESSAGE: u64 = 7;
}

/// `CommandPartitionedTopicMetadata`.
pub(super) mod topic_metadata {
    pub(crate) const TOPIC: u64 = 1;
    pub(crate) const AUTO_CREATION: u64 = 6;
}

/// `CommandPartitionedTopicMetadataResponse`.
pub(super) mod topic_metadata_response {
    pub(crate) const REQUEST_ID: u64 = 2;
    pub(crate) const RESPONSE: u64 = 3;
    pub(crate) const ERROR: u64 = 4;
    pub(crate) const MESSAGE: u64 = 5;
}

/// `CommandGetTopicsOfNamespace`.
pub(super) mod topics_of_namespace {
    pub(crate) const NAMESPACE: u64 = 2;
    pub(crate) const TOPICS_PATTERN: u64 = 4;
}

/// `CommandSuccess`.
pub(super) mod success {
    pub(crate) const REQUEST_ID: u64 = 1;
}

/// `CommandError`.
pub(super) mod error {
    pub(crate) const REQUEST_ID: u64 = 1;
    pub(crate) const ERROR: u64 = 2;
    pub(crate) const MESSAGE: u64 = 3;
}
