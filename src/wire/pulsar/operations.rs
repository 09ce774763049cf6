//! Translates Pulsar commands into operations.

use std::collections::BTreeMap;

use super::command::{ACK, ACK_RESPONSE, MESSAGE, PRODUCER, SEND, SEND_RECEIPT};
use super::protobuf::{bytes_fields, varint_field};
use super::{Field, insert_bounded};
use crate::names::interaction::Operation;
use crate::wire::operation::{FrameOperation, Side};
use crate::wire::primitives::lossy_string;

/// The field of `CommandAck` with which a client asks for a receipt.
const ACK_REQUEST_ID: u64 = 8;

#[derive(Debug, Default)]
pub(super) struct Translator {
    /// A `Send` names only its producer.
    topics_by_producer: BTreeMap<u64, String>,
}

impl Translator {
    pub(super) fn translate(
        &mut self,
        command_type: u64,
        body: &[Field<'_>],
        events: &[String],
    ) -> Option<FrameOperation> {
        let (operation, side) = match command_type {
            PRODUCER => {
                let topic = lossy_string(bytes_fields(body, 1).last()?);
                insert_bounded(&mut self.topics_by_producer, varint_field(body, 2)?, topic);
                return None;
            }
            MESSAGE => (Operation::Deliver, Side::OneWay),
            SEND => (Operation::Publish, Side::Request),
            SEND_RECEIPT => (Operation::Publish, Side::Response),
            ACK if varint_field(body, ACK_REQUEST_ID).is_some() => {
                (Operation::Acknowledge, Side::Request)
            }
            ACK => (Operation::Acknowledge, Side::OneWay),
            ACK_RESPONSE => (Operation::Acknowledge, Side::Response),
            _ => return None,
        };
        let mut translated = FrameOperation::new(operation, side, events);
        if operation == Operation::Publish {
            translated.object.clone_from(self.topics_by_producer.get(&varint_field(body, 1)?)?);
        }
        Some(translated)
    }
}
