//! Builds the commands with which a broker fails a request or closes a producer.

use super::command::{
    self, ACK, ACK_RESPONSE, CLOSE_PRODUCER, CONNECT, ERROR, LOOKUP, LOOKUP_RESPONSE,
    NO_REQUEST_ID, PRODUCER, SEND, SEND_ERROR, TOPIC_METADATA, TOPIC_METADATA_RESPONSE,
};
use super::field::{ack_response, lookup_response, send_error, topic_metadata_response};
use super::protobuf::{Value, varint_field};
use super::{encode_command, field, parse_command};
use crate::wire::catalog::ErrorKind;
use crate::wire::catalog::pulsar::QUOTA_EXCEEDED;

/// `Failed` in `CommandLookupTopicResponse.LookupType`.
const LOOKUP_FAILED: u64 = 2;
/// `Failed` in `CommandPartitionedTopicMetadataResponse.LookupType`.
const TOPIC_METADATA_FAILED: u64 = 1;

/// Returns `None` if the client expects no response.
pub(in crate::wire) fn error_response(request: &[u8], error: ErrorKind) -> Option<Vec<u8>> {
    let (command_type, body, _) = parse_command(request)?;
    let echo = |number| varint_field(&body, number).map(Value::Number);
    let id = match command_type {
        CONNECT => Value::Number(NO_REQUEST_ID),
        _ => echo(command::name_and_id_field(command_type)?.1)?,
    };
    let code = Value::Number(error.code.try_into().ok()?);
    let reason = if error == QUOTA_EXCEEDED {
        Value::Bytes(b"backlog quota exceeded (injected by ackproof)")
    } else {
        Value::Bytes(b"injected by ackproof")
    };
    Some(match command_type {
        SEND => encode_command(
            SEND_ERROR,
            &[
                (send_error::PRODUCER_ID, echo(field::send::PRODUCER_ID)?),
                (send_error::SEQUENCE_ID, id),
                (send_error::ERROR, code),
                (send_error::MESSAGE, reason),
            ],
        ),
        ACK => encode_command(
            ACK_RESPONSE,
            &[
                (ack_response::CONSUMER_ID, echo(field::ack::CONSUMER_ID)?),
                (ack_response::ERROR, code),
                (ack_response::MESSAGE, reason),
                (ack_response::REQUEST_ID, id),
            ],
        ),
        LOOKUP => encode_command(
            LOOKUP_RESPONSE,
            &[
                (lookup_response::RESPONSE, Value::Number(LOOKUP_FAILED)),
                (lookup_response::REQUEST_ID, id),
                (lookup_response::ERROR, code),
                (lookup_response::MESSAGE, reason),
            ],
        ),
        TOPIC_METADATA => encode_command(
            TOPIC_METADATA_RESPONSE,
            &[
                (topic_metadata_response::REQUEST_ID, id),
                (topic_metadata_response::RESPONSE, Value::Number(TOPIC_METADATA_FAILED)),
                (topic_metadata_response::ERROR, code),
                (topic_metadata_response::MESSAGE, reason),
            ],
        ),
        _ => encode_command(
            ERROR,
            &[
                (field::error::REQUEST_ID, id),
                (field::error::ERROR, code),
                (field::error::MESSAGE, reason),
            ],
        ),
    })
}

/// The producer that a `Send` uses, or that a `Producer` request opens.
pub(in crate::wire) fn producer_id(request: &[u8]) -> Option<u64> {
    match parse_command(request)? {
        (SEND, body, _) => varint_field(&body, field::send::PRODUCER_ID),
        (PRODUCER, body, _) => varint_field(&body, field::producer::PRODUCER_ID),
        _ => None,
    }
}

pub(in crate::wire) fn close_producer(id: u64) -> Vec<u8> {
    encode_command(
        CLOSE_PRODUCER,
        &[
            (field::close_producer::PRODUCER_ID, Value::Number(id)),
            (field::close_producer::REQUEST_ID, Value::Number(NO_REQUEST_ID)),
        ],
    )
}
