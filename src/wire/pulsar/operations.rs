//! Translates Pulsar commands into operations.

use std::collections::BTreeMap;

use super::command::{ACK, ACK_RESPONSE, MESSAGE, PRODUCER, SEND, SEND_RECEIPT};
use super::protobuf::{bytes_fields, varint_field};
use super::{Field, field, insert_bounded};
use crate::names::interaction::Operation;
use crate::wire::operation::{FrameOperation, Side};
use crate::wire::primitives::lossy_string;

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
                let topic = lossy_string(bytes_fields(body, field::producer::TOPIC).last()?);
                let producer = varint_field(body, field::producer::PRODUCER_ID)?;
                insert_bounded(&mut self.topics_by_producer, producer, topic);
                return None;
            }
            MESSAGE => (Operation::Deliver, Side::OneWay),
            SEND => (Operation::Publish, Side::Request),
            SEND_RECEIPT => (Operation::Publish, Side::Response),
            // A client sends a request id to ask for a receipt.
            ACK if varint_field(body, field::ack::REQUEST_ID).is_some() => {
                (Operation::Acknowledge, Side::Request)
            }
            ACK => (Operation::Acknowledge, Side::OneWay),
            ACK_RESPONSE => (Operation::Acknowledge, Side::Response),
            _ => return None,
        };
        let mut translated = FrameOperation::new(operation, side, events);
        if operation == Operation::Publish {
            // A receipt has the producer id in the same field.
            let producer = varint_field(body, field::send::PRODUCER_ID)?;
            translated.object.clone_from(self.topics_by_producer.get(&producer)?);
        }
        Some(translated)
    }
}
