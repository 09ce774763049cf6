//! Appends copies of a service's messages to their topic, which must have no partitions.
//! Field numbers are those of PulsarApi.proto.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::admin::broker_error;
use super::connection::Connection;
use crate::host::wait;
use crate::servers::brokers::{BrokerError, StoredMessage};
use crate::wire::protobuf::Value::{self, Bytes, Number};
use crate::wire::protobuf::encode_fields;
use crate::wire::pulsar::command::{
    CLOSE_PRODUCER, PRODUCER, PRODUCER_SUCCESS, SEND, SEND_RECEIPT, SUCCESS,
};
use crate::wire::pulsar::encode_command;

const TIMEOUT: Duration = Duration::from_secs(20);
const PRODUCER_NAME: Value<'static> = Bytes(b"ackproof.copy");
/// The id of the only producer, and of the only pending request.
const ID: Value<'static> = Number(1);

pub(crate) async fn publish(
    port: u16,
    topic: &str,
    messages: &[StoredMessage],
) -> Result<(), BrokerError> {
    let sent = send_all(port, &format!("persistent://{topic}"), messages).await;
    sent.map_err(|error| broker_error("copy a message", &error.to_string()))
}

async fn send_all(port: u16, topic: &str, messages: &[StoredMessage]) -> std::io::Result<()> {
    let mut connection = Connection::open(port, TIMEOUT).await?;
    let producer = [(1, Bytes(topic.as_bytes())), (2, ID), (3, ID), (4, PRODUCER_NAME)];
    connection.send(PRODUCER, &producer).await?;
    connection.receive(PRODUCER_SUCCESS).await?;
    for message in messages {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        connection.send_frame(&send_frame(message, now)).await?;
        connection.receive(SEND_RECEIPT).await?;
    }
    connection.send(CLOSE_PRODUCER, &[(1, ID), (2, ID)]).await?;
    connection.receive(SUCCESS).await.map(drop)
}

/// The checksum is optional, and left out.
fn send_frame(message: &StoredMessage, now: Duration) -> Vec<u8> {
    // It grows from one connection to the next, so the broker's deduplication drops no copy.
    let sequence_id = wait::micros(now);
    let mut properties = Vec::new();
    for (name, value) in &message.headers {
        properties.push(encode_fields(&[(1, Bytes(name.as_bytes())), (2, Bytes(value))]));
    }
    let mut fields =
        vec![(1, PRODUCER_NAME), (2, Number(sequence_id)), (3, Number(wait::millis(now)))];
    fields.extend(properties.iter().map(|property| (4, Bytes(property))));
    fields.extend(message.key.as_deref().map(|key| (6, Bytes(key))));
    let metadata = encode_fields(&fields);

    let mut frame = encode_command(SEND, &[(1, ID), (2, Number(sequence_id))]);
    frame.extend((metadata.len() as u32).to_be_bytes());
    frame.extend(metadata);
    frame.extend(message.value.iter().flatten());
    let length = frame.len() as u32 - 4;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::servers::brokers::pulsar::entry::EntryMetadata;
    use crate::wire::protobuf::bytes_fields;
    use crate::wire::pulsar::{parse_command, split_metadata};

    #[test]
    fn a_copy_has_the_key_the_properties_and_the_value() {
        let message = StoredMessage {
            event: None,
            key: Some(b"k-1".to_vec()),
            headers: [(String::from("type"), b"delta".to_vec())].into(),
            value: Some(vec![0, 255]),
            partition: None,
        };
        let frame = send_frame(&message, Duration::from_secs(1));
        assert_eq!(frame[..4], (frame.len() as u32 - 4).to_be_bytes());
        let (kind, _, rest) = parse_command(&frame).expect("a command");
        let (metadata, payload) = split_metadata(rest).expect("metadata");
        assert_eq!(kind, SEND);
        assert_eq!(payload, [0, 255]);
        assert_eq!(bytes_fields(&metadata, 6).last(), message.key.as_deref());
        let parsed = EntryMetadata::from_protobuf(&metadata).expect("plain metadata");
        assert_eq!(parsed.properties["type"], "delta");
    }
}
