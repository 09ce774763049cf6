//! Pairs a client's requests with their responses. Many requests share `Success` and `Error`.

use std::collections::BTreeMap;

use super::command::{
    self, ACK_RESPONSE, CLOSE_CONSUMER, CLOSE_PRODUCER, CONNECT, CONNECTED, ERROR, LOOKUP_RESPONSE,
    NO_REQUEST_ID, PING, PONG, SEND, SEND_ERROR, SEND_RECEIPT, TOPIC_METADATA_RESPONSE,
};
use super::protobuf::varint_field;
use super::{Field, insert_bounded};
use crate::wire::operation::{Exchange, Side, Status};

#[derive(Debug, Default)]
pub(super) struct PendingRequests {
    types_by_request_id: BTreeMap<u64, u64>,
}

impl PendingRequests {
    pub(super) fn on_request(&mut self, command_type: u64, body: &[Field<'_>]) -> Option<Exchange> {
        let (method, id_field) = command::name_and_id_field(command_type)?;
        let side = match (command_type, varint_field(body, id_field)) {
            (PONG, _) => return None,
            (CONNECT | SEND | PING, _) => Side::Request,
            (_, Some(id)) => {
                insert_bounded(&mut self.types_by_request_id, id, command_type);
                Side::Request
            }
            (_, None) => Side::OneWay,
        };
        Some(Exchange { method, side, status: Status::Unknown })
    }

    /// Returns `None` for a command that the broker sends of its own accord.
    pub(super) fn on_response(
        &mut self,
        command_type: u64,
        body: &[Field<'_>],
    ) -> Option<Exchange> {
        let (_, id_field) = command::name_and_id_field(command_type)?;
        let request_type = match (command_type, varint_field(body, id_field)) {
            (CLOSE_PRODUCER | CLOSE_CONSUMER, _) => return None,
            (CONNECTED, _) | (ERROR, Some(NO_REQUEST_ID)) => CONNECT,
            (SEND_RECEIPT | SEND_ERROR, _) => SEND,
            (PONG, _) => PING,
            (_, id) => self.types_by_request_id.remove(&id?)?,
        };
        let (method, _) = command::name_and_id_field(request_type)?;
        let status = error_code(command_type, body).map_or(Status::Succeeded, Status::Failed);
        Some(Exchange { method, side: Side::Response, status })
    }
}

fn error_code(command_type: u64, body: &[Field<'_>]) -> Option<i16> {
    let field = match command_type {
        ERROR => 2,
        SEND_ERROR => 3,
        ACK_RESPONSE | TOPIC_METADATA_RESPONSE => 4,
        LOOKUP_RESPONSE => 6,
        _ => return None,
    };
    varint_field(body, field).map(|code| i16::try_from(code).unwrap_or(i16::MAX))
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::names::BrokerKind;
    use crate::wire::catalog;
    use crate::wire::pulsar::protobuf::Value;
    use crate::wire::pulsar::{SUCCESS, encode_command, error_response, parse_command};

    #[test]
    fn every_listed_error_answers_its_request() {
        let body: Vec<_> = (1..=8).map(|field| (field, Value::Number(40 + field))).collect();
        for &(command_type, ..) in command::COMMANDS {
            let Some((method, _)) = command::name_and_id_field(command_type) else { continue };
            let Some(listed) = catalog::request(BrokerKind::Pulsar, method) else { continue };
            for error in listed.errors {
                let mut pending = PendingRequests::default();
                assert_eq!(pending.on_request(command_type, &body).unwrap().side, Side::Request);
                let frame = error_response(&encode_command(command_type, &body), *error).unwrap();
                let (response_type, response, _) = parse_command(&frame).unwrap();
                let exchange = pending.on_response(response_type, &response).unwrap();
                assert_eq!(
                    (exchange.method, exchange.status),
                    (method, Status::Failed(error.code))
                );
            }
        }
    }

    #[test]
    fn an_ack_without_a_request_id_gets_no_response() {
        let body = [(1, Value::Number(3))];
        let exchange = PendingRequests::default().on_request(command::ACK, &body).unwrap();
        assert_eq!(exchange.side, Side::OneWay);
        let request = encode_command(command::ACK, &body);
        assert_eq!(error_response(&request, catalog::pulsar::UNKNOWN_ERROR), None);
    }

    #[test]
    fn a_close_by_the_broker_is_no_response() {
        let mut pending = PendingRequests::default();
        let body = [(1, Value::Number(7)), (2, Value::Number(7))];
        pending.on_request(CLOSE_PRODUCER, &body);
        assert_eq!(pending.on_response(CLOSE_PRODUCER, &body), None);
        assert_eq!(pending.on_response(SUCCESS, &body).unwrap().method, "CloseProducer");
    }
}
