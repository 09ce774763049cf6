//! A minimal Pulsar client for the load generator: it publishes and consumes unbatched messages.

use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use self::Field::{Bytes, Varint};
use super::{BoxError, Client, DecodedFrame, PAYLOAD_BYTES, Role, round_trip};

/// A consumer's flow control permits. It replenishes them when half are used.
const PERMITS: u64 = 2000;

const CONNECT: u64 = 2;
const CONNECTED: u64 = 3;
const SUBSCRIBE: u64 = 4;
const PRODUCER: u64 = 5;
const SEND: u64 = 6;
const SEND_RECEIPT: u64 = 7;
const MESSAGE: u64 = 9;
const FLOW: u64 = 11;
const SUCCESS: u64 = 13;
const PRODUCER_SUCCESS: u64 = 17;
const PING: u64 = 18;
const PONG: u64 = 19;
const LOOKUP: u64 = 23;
const LOOKUP_RESPONSE: u64 = 24;

#[derive(Debug, Default)]
pub struct PulsarClient {
    used_permits: u64,
}

/// A protobuf field's number and value.
enum Field<'a> {
    Varint(u64, u64),
    Bytes(u64, &'a [u8]),
}

pub fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

fn encode_fields(fields: &[Field<'_>]) -> Vec<u8> {
    let encode = |field: &Field<'_>| match field {
        Varint(number, value) => [varint(number << 3), varint(*value)].concat(),
        Bytes(number, bytes) => {
            [&varint(number << 3 | 2)[..], &varint(bytes.len() as u64), bytes].concat()
        }
    };
    fields.iter().flat_map(encode).collect()
}

fn encode_command(kind: u64, fields: &[Field<'_>], payload: &[u8]) -> Vec<u8> {
    let command = encode_fields(&[Varint(1, kind), Bytes(kind, &encode_fields(fields))]);
    let length = (4 + command.len() + payload.len()) as u32;
    [&length.to_be_bytes()[..], &(command.len() as u32).to_be_bytes(), &command, payload].concat()
}

/// Reads the command's type, which is its first field.
fn command_kind(frame: &[u8]) -> Option<u64> {
    frame.get(5).map(|kind| u64::from(*kind))
}

async fn call(stream: &mut TcpStream, request: &[u8], expected: u64) -> Result<(), BoxError> {
    let response = round_trip(stream, request).await?;
    let kind = command_kind(&response);
    if kind == Some(expected) {
        return Ok(());
    }
    let text = String::from_utf8_lossy(&response);
    Err(format!("the broker answers with {kind:?}, not {expected}: {text:?}").into())
}

impl Client for PulsarClient {
    async fn open(
        &mut self,
        stream: &mut TcpStream,
        topic: &str,
        role: Role,
    ) -> Result<(), BoxError> {
        let topic = format!("persistent://public/default/{topic}").into_bytes();
        let connect = encode_command(CONNECT, &[Bytes(1, b"load"), Varint(4, 19)], &[]);
        call(stream, &connect, CONNECTED).await?;
        let lookup = encode_command(LOOKUP, &[Bytes(1, &topic), Varint(2, 1)], &[]);
        call(stream, &lookup, LOOKUP_RESPONSE).await?;
        if role == Role::Producer {
            let fields = [Bytes(1, &topic), Varint(2, 1), Varint(3, 2)];
            return call(stream, &encode_command(PRODUCER, &fields, &[]), PRODUCER_SUCCESS).await;
        }
        // A new exclusive subscription that starts at the earliest message.
        let subscription = super::now_ns().to_string();
        let fields = [
            Bytes(1, &topic),
            Bytes(2, subscription.as_bytes()),
            Varint(3, 0),
            Varint(4, 1),
            Varint(5, 2),
            Varint(13, 1),
        ];
        call(stream, &encode_command(SUBSCRIBE, &fields, &[]), SUCCESS).await?;
        Ok(stream.write_all(&encode_flow(PERMITS)).await?)
    }

    fn encode_publish(&self, sequence: u32, send_time: u64) -> Vec<u8> {
        let sequence = u64::from(sequence);
        let metadata = encode_fields(&[Bytes(1, b"load"), Varint(2, sequence), Varint(3, 1)]);
        let mut payload = (metadata.len() as u32).to_be_bytes().to_vec();
        payload.extend(metadata);
        payload.resize(payload.len() + PAYLOAD_BYTES - 8, b'x');
        payload.extend(send_time.to_be_bytes());
        encode_command(SEND, &[Varint(1, 1), Varint(2, sequence)], &payload)
    }

    fn decode(&mut self, frame: &[u8]) -> Result<DecodedFrame, BoxError> {
        let mut decoded = DecodedFrame::default();
        match command_kind(frame) {
            Some(SEND_RECEIPT) => {
                // Skips the length, type, receipt header, producer id and the sequence id's tag.
                let varint_bytes = frame[4 + 2 + 2 + 2 + 1..].iter();
                let mut sequence = 0;
                for (index, byte) in varint_bytes.enumerate() {
                    sequence |= u32::from(byte & 0x7f) << (7 * index);
                    if byte & 0x80 == 0 {
                        break;
                    }
                }
                decoded.acked = Some(sequence);
            }
            Some(MESSAGE) => {
                decoded.send_times = vec![u64::from_be_bytes(frame[frame.len() - 8..].try_into()?)];
                self.used_permits += 1;
                if self.used_permits == PERMITS / 2 {
                    self.used_permits = 0;
                    decoded.reply = encode_flow(PERMITS / 2);
                }
            }
            Some(PING) => decoded.reply = encode_command(PONG, &[], &[]),
            kind => {
                return Err(format!("the broker says {kind:?} in the middle of the load").into());
            }
        }
        Ok(decoded)
    }
}

fn encode_flow(permits: u64) -> Vec<u8> {
    encode_command(FLOW, &[Varint(1, 1), Varint(2, permits)], &[])
}
