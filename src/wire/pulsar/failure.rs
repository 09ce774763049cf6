//! Builds the commands with which a broker fails a request or closes a producer.

use super::command::{
    self, ACK, ACK_RESPONSE, CLOSE_PRODUCER, CONNECT, ERROR, LOOKUP, LOOKUP_RESPONSE,
    NO_REQUEST_ID, PRODUCER, SEND, SEND_ERROR, TOPIC_METADATA, TOPIC_METADATA_RESPONSE,
};
use super::protobuf::{Value, varint_field};
use super::{encode_command, parse_command};
use crate::wire::catalog::ErrorKind;
use crate::wire::catalog::pulsar::QUOTA_EXCEEDED;

/// Returns `None` if the client expects no response.
pub(in crate::wire) fn error_response(request: &[u8], error: ErrorKind) -> Option<Vec<u8>> {
    let (command_type, body, _) = parse_command(request)?;
    let echo = |field| varint_field(&body, field).map(Value::Number);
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
    // Field 3 of both lookup responses is `Failed`.
    Some(match command_type {
        SEND => encode_command(SEND_ERROR, &[(1, echo(1)?), (2, id), (3, code), (4, reason)]),
        ACK => encode_command(ACK_RESPONSE, &[(1, echo(1)?), (4, code), (5, reason), (6, id)]),
        LOOKUP => encode_command(
            LOOKUP_RESPONSE,
            &[(3, Value::Number(2)), (4, id), (6, code), (7, reason)],
        ),
        TOPIC_METADATA => encode_command(
            TOPIC_METADATA_RESPONSE,
            &[(2, id), (3, Value::Number(1)), (4, code), (5, reason)],
        ),
        _ => encode_command(ERROR, &[(1, id), (2, code), (3, reason)]),
    })
}

/// The producer that a `Send` uses, or that a `Producer` request opens.
pub(in crate::wire) fn producer_id(request: &[u8]) -> Option<u64> {
    match parse_command(request)? {
        (SEND, body, _) => varint_field(&body, 1),
        (PRODUCER, body, _) => varint_field(&body, 2),
        _ => None,
    }
}

pub(in crate::wire) fn close_producer(id: u64) -> Vec<u8> {
    encode_command(CLOSE_PRODUCER, &[(1, Value::Number(id)), (2, Value::Number(NO_REQUEST_ID))])
}
