//! Parses Pulsar's binary protocol, and finds the events that each command carries or acknowledges.
//! It relies only on fields that every client version sends. Their numbers are in PulsarApi.proto.

pub(crate) mod batch;
pub(crate) mod command;
mod exchanges;
mod failure;
mod field;
mod names;
mod operations;
pub(crate) mod protobuf;
pub(super) mod publish;
mod settings;
mod traffic;

use std::borrow::Cow;
use std::collections::BTreeMap;

use self::batch::{decode_key, split_batch};
use self::command::{
    ACK, ACK_RESPONSE, MESSAGE, REDELIVER, SEND, SEND_ERROR, SEND_RECEIPT, SUBSCRIBE, SUCCESS,
    TOPIC_METADATA,
};
pub(super) use self::command::{frame_kinds, is_background};
pub(super) use self::failure::{close_producer, error_response, producer_id};
use self::protobuf::{Value, bytes_fields, decode_fields, key_value, varint_field};
use super::compression::{Codec, decompress};
use super::event_index::{EntryId, EventIndex};
use super::generated_ids::{GeneratedIds, identify_message};
use super::operation::Meaning;
use super::primitives::{lossy_string, take, take_length, take_varint};
use super::seen_settings::SeenSettings;
use super::{Direction, Dissector, EVENT_ID_HEADER, ParsedFrame, Resource};
use crate::names::client_setting::{ClientSetting, TrafficFact};

/// Bounds each map of a connection, because a response or an ACK may never arrive.
const PENDING_MAX: usize = 1 << 16;
const CHECKSUM_MAGIC: [u8; 2] = [0x0e, 0x01];
const BROKER_METADATA_MAGIC: [u8; 2] = [0x0e, 0x02];
/// No broker in a test reaches this ledger id.
const FAKE_LEDGER: u64 = 1 << 40;
/// A value of `CommandAck.ack_type`.
const CUMULATIVE_ACK: u64 = 1;

/// A protobuf field's number and value.
type Field<'a> = (u64, Value<'a>);

#[derive(Debug, Default)]
pub(super) struct PulsarDissector {
    /// The events of each `Send` that awaits its receipt, by producer id and sequence id.
    pending_sends: BTreeMap<(u64, u64), Vec<String>>,
    /// The events of each `Ack` that awaits a response, by request id.
    pending_acks: BTreeMap<u64, Vec<String>>,
    /// By consumer and entry: the delivered events that no ACK has covered yet, in batch order.
    unacknowledged: BTreeMap<(u64, EntryId), Vec<String>>,
    operations: operations::Translator,
    requests: exchanges::PendingRequests,
    settings: SeenSettings,
    traffic: traffic::TrafficReader,
}

impl Dissector for PulsarDissector {
    fn peek_kind(&self, _direction: Direction, frame_start: &[u8]) -> Option<String> {
        let (name, _) = command::name_and_id_field(parse_base_command(frame_start.get(4..)?)?.0)?;
        Some(name.to_owned())
    }

    fn parse(
        &mut self,
        direction: Direction,
        frame: &[u8],
        index: &mut EventIndex,
    ) -> Option<ParsedFrame> {
        let (command_type, body, rest) = parse_command(frame)?;
        let (name, id_field) = command::name_and_id_field(command_type)?;
        let id = varint_field(&body, id_field);
        let events = match command_type {
            SEND => {
                let producer = varint_field(&body, field::send::PRODUCER_ID)?;
                let events = message_events(rest, index.generated_ids()).unwrap_or_default();
                self.start_send(producer, id?, events.clone());
                events
            }
            SEND_RECEIPT | SEND_ERROR => {
                // An error has the producer id in the same field.
                let producer = varint_field(&body, field::send_receipt::PRODUCER_ID)?;
                self.pending_sends.remove(&(producer, id?)).unwrap_or_default()
            }
            MESSAGE => self.deliver(&body, rest, index)?,
            ACK => {
                let events = self.acknowledge(&body, index)?;
                if let Some(id) = id {
                    insert_bounded(&mut self.pending_acks, id, events.clone());
                }
                events
            }
            ACK_RESPONSE => self.pending_acks.remove(&id?).unwrap_or_default(),
            REDELIVER => {
                let ids = bytes_fields(&body, field::redeliver::MESSAGE_IDS)
                    .map(parse_message_id)
                    .collect::<Option<Vec<_>>>()?;
                ids.into_iter().flat_map(|(entry, _)| index.entry_events(entry).to_vec()).collect()
            }
            _ => Vec::new(),
        };
        for setting in settings::of_command(command_type, &body).unwrap_or_default() {
            self.settings.note(setting);
        }
        self.traffic.note(command_type, &body, rest, &mut self.settings);
        let resources = named_resources(command_type, &body);
        let exchange = match direction {
            Direction::ToServer => self.requests.on_request(command_type, &body),
            Direction::ToWorker => self.requests.on_response(command_type, &body),
        };
        let operations = Vec::from_iter(self.operations.translate(command_type, &body, &events));
        let names = names::of_command(command_type, &body).unwrap_or_default();
        let meaning = Meaning { operations, exchange, names, ..Meaning::default() };
        Some(ParsedFrame { kind: name.to_owned(), id, events, resources, meaning })
    }

    fn take_settings(&mut self) -> Vec<ClientSetting> {
        self.settings.take_new()
    }

    fn success_response(&self, request: &[u8]) -> Option<Vec<u8>> {
        let (command_type, body, _) = parse_command(request)?;
        let echo = |number| varint_field(&body, number).map(Value::Number);
        match command_type {
            SEND => {
                let message_id = protobuf::encode_fields(&[
                    (field::message_id::LEDGER_ID, Value::Number(FAKE_LEDGER)),
                    (field::message_id::ENTRY_ID, Value::Number(0)),
                ]);
                let receipt = [
                    (field::send_receipt::PRODUCER_ID, echo(field::send::PRODUCER_ID)?),
                    (field::send_receipt::SEQUENCE_ID, echo(field::send::SEQUENCE_ID)?),
                    (field::send_receipt::MESSAGE_ID, Value::Bytes(&message_id)),
                ];
                Some(encode_command(SEND_RECEIPT, &receipt))
            }
            SUBSCRIBE => {
                let request_id = echo(field::subscribe::REQUEST_ID)?;
                Some(encode_command(SUCCESS, &[(field::success::REQUEST_ID, request_id)]))
            }
            ACK => match echo(field::ack::REQUEST_ID) {
                Some(request_id) => {
                    let response = [
                        (field::ack_response::CONSUMER_ID, echo(field::ack::CONSUMER_ID)?),
                        (field::ack_response::REQUEST_ID, request_id),
                    ];
                    Some(encode_command(ACK_RESPONSE, &response))
                }
                None => Some(Vec::new()),
            },
            _ => None,
        }
    }
}

impl PulsarDissector {
    fn start_send(&mut self, producer: u64, sequence_id: u64, events: Vec<String>) {
        // The chunks of one message share their sequence id.
        let mut earlier = self.pending_sends.range((producer, 0)..(producer, sequence_id));
        if earlier.next().is_some() {
            self.settings.note(ClientSetting::Traffic(TrafficFact::ConcurrentSends));
        }
        insert_bounded(&mut self.pending_sends, (producer, sequence_id), events);
    }

    /// The events that a `Message` delivers.
    fn deliver(
        &mut self,
        body: &[Field<'_>],
        rest: &[u8],
        index: &mut EventIndex,
    ) -> Option<Vec<String>> {
        let mut events = message_events(rest, index.generated_ids()).unwrap_or_default();
        let (entry, _) = parse_message_id(bytes_fields(body, field::message::MESSAGE_ID).last()?)?;
        index.insert_entry(entry, events.clone());
        // A redelivered batch marks the messages that are still unacknowledged.
        let ack_set = parse_ack_set(body, field::message::ACK_SET);
        if !ack_set.is_empty() {
            take_acknowledged(&mut events, &ack_set);
        }
        let consumer = varint_field(body, field::message::CONSUMER_ID)?;
        insert_bounded(&mut self.unacknowledged, (consumer, entry), events.clone());
        Some(events)
    }

    /// The events that an individual or cumulative `Ack` covers.
    fn acknowledge(&mut self, body: &[Field<'_>], index: &EventIndex) -> Option<Vec<String>> {
        let message_ids = bytes_fields(body, field::ack::MESSAGE_ID)
            .map(parse_message_id)
            .collect::<Option<Vec<_>>>()?;
        let consumer = varint_field(body, field::ack::CONSUMER_ID)?;
        let mut events = Vec::new();
        for (entry, ack_set) in message_ids {
            let key = (consumer, entry);
            if varint_field(body, field::ack::ACK_TYPE)? == CUMULATIVE_ACK {
                let earlier = self.unacknowledged.extract_if((consumer, (0, 0))..key, |_, _| true);
                events.extend(earlier.flat_map(|(_, events)| events));
            }
            let mut acknowledged = Vec::new();
            if let Some(delivered) = self.unacknowledged.get_mut(&key) {
                acknowledged = take_acknowledged(delivered, &ack_set);
                if delivered.iter().all(String::is_empty) {
                    self.unacknowledged.remove(&key);
                }
            }
            // An ACK can be repeated, or follow a delivery on an earlier connection.
            if acknowledged.is_empty() {
                acknowledged = take_acknowledged(&mut index.entry_events(entry).to_vec(), &ack_set);
            }
            events.extend(acknowledged);
        }
        Some(events)
    }
}

/// The type and fields of a frame's `BaseCommand`, and the bytes that follow it. `rest` is the
/// frame after its length.
pub(crate) fn parse_base_command(mut rest: &[u8]) -> Option<(u64, Vec<Field<'_>>, &[u8])> {
    let length = take_length(&mut rest)?;
    let base = decode_fields(take(&mut rest, length)?)?;
    Some((varint_field(&base, field::base::TYPE)?, base, rest))
}

/// The type and fields of the command inside the `BaseCommand`, and the bytes that follow it.
pub(crate) fn parse_command(frame: &[u8]) -> Option<(u64, Vec<Field<'_>>, &[u8])> {
    parse_unframed(frame.get(4..)?)
}

/// The same for a frame without its length.
pub(crate) fn parse_unframed(content: &[u8]) -> Option<(u64, Vec<Field<'_>>, &[u8])> {
    let (command_type, base, rest) = parse_base_command(content)?;
    // A command's field number equals its type.
    let body = decode_fields(bytes_fields(&base, command_type).last()?)?;
    Some((command_type, body, rest))
}

pub(crate) fn is_cumulative_ack(frame: &[u8]) -> bool {
    let Some((ACK, body, _)) = parse_command(frame) else { return false };
    varint_field(&body, field::ack::ACK_TYPE) == Some(CUMULATIVE_ACK)
}

/// Encodes a frame with a command and no payload.
pub(crate) fn encode_command(command_type: u64, fields: &[Field<'_>]) -> Vec<u8> {
    let body = protobuf::encode_fields(fields);
    let base = protobuf::encode_fields(&[
        (field::base::TYPE, Value::Number(command_type)),
        (command_type, Value::Bytes(&body)),
    ]);
    let length = base.len() as u32;
    [&(length + 4).to_be_bytes()[..], &length.to_be_bytes(), &base].concat()
}

fn named_resources(command_type: u64, body: &[Field<'_>]) -> Vec<Resource> {
    let names = |number| bytes_fields(body, number).map(lossy_string);
    match command_type {
        SUBSCRIBE => {
            // A reader's subscription is not durable, and has a generated name.
            let is_durable = varint_field(body, field::subscribe::DURABLE) != Some(0);
            let subscription =
                names(field::subscribe::SUBSCRIPTION).filter(|_| is_durable).map(Resource::Group);
            names(field::subscribe::TOPIC).map(Resource::Topic).chain(subscription).collect()
        }
        TOPIC_METADATA => names(field::topic_metadata::TOPIC).map(Resource::Topic).collect(),
        _ => Vec::new(),
    }
}

/// A subscription whose type keeps the order of each key.
pub(crate) struct OrderedSubscription {
    pub name: String,
    /// Whether the broker refuses a second consumer.
    pub is_exclusive: bool,
}

/// Returns `None` unless the request is a `Subscribe` with such a type.
pub(crate) fn ordered_subscription(request: &[u8]) -> Option<OrderedSubscription> {
    const EXCLUSIVE: u64 = 0;
    const SHARED: u64 = 1;
    let (SUBSCRIBE, body, _) = parse_command(request)? else { return None };
    let name = bytes_fields(&body, field::subscribe::SUBSCRIPTION).last().map(lossy_string)?;
    let subscription_type = varint_field(&body, field::subscribe::SUBSCRIPTION_TYPE)
        .filter(|number| *number != SHARED)?;
    Some(OrderedSubscription { name, is_exclusive: subscription_type == EXCLUSIVE })
}

fn insert_bounded<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: V) {
    map.insert(key, value);
    if map.len() > PENDING_MAX {
        map.pop_first();
    }
}

/// The entry and the `ack_set` of a `MessageIdData`.
fn parse_message_id(bytes: &[u8]) -> Option<(EntryId, Vec<u64>)> {
    let id = decode_fields(bytes)?;
    let ledger = varint_field(&id, field::message_id::LEDGER_ID)?;
    let entry = varint_field(&id, field::message_id::ENTRY_ID)?;
    Some(((ledger, entry), parse_ack_set(&id, field::message_id::ACK_SET)))
}

/// An `ack_set`, packed or not. A set bit marks a message of the batch as unacknowledged.
fn parse_ack_set(fields: &[Field<'_>], wanted: u64) -> Vec<u64> {
    let mut words = Vec::new();
    for (_, value) in fields.iter().filter(|(field, _)| *field == wanted) {
        match *value {
            Value::Number(word) => words.push(word),
            Value::Bytes(mut packed) => {
                words.extend(std::iter::from_fn(|| take_varint(&mut packed)))
            }
            Value::Fixed => {}
        }
    }
    words
}

/// Takes the events whose bit is not set out of a batch, and leaves their slots empty.
fn take_acknowledged(events: &mut [String], ack_set: &[u64]) -> Vec<String> {
    let mut acknowledged = Vec::new();
    for (slot, event) in events.iter_mut().enumerate() {
        let is_set = ack_set.get(slot / 64).is_some_and(|word| word >> (slot % 64) & 1 == 1);
        if !is_set && !event.is_empty() {
            acknowledged.push(std::mem::take(event));
        }
    }
    acknowledged
}

/// Splits the bytes after a command into `MessageMetadata` and payload.
pub(crate) fn split_metadata(mut rest: &[u8]) -> Option<(Vec<Field<'_>>, &[u8])> {
    if rest.starts_with(&BROKER_METADATA_MAGIC) {
        take(&mut rest, 2)?;
        let length = take_length(&mut rest)?;
        take(&mut rest, length)?;
    }
    if rest.starts_with(&CHECKSUM_MAGIC) {
        take(&mut rest, 2 + 4)?;
    }
    let length = take_length(&mut rest)?;
    Some((decode_fields(take(&mut rest, length)?)?, rest))
}

/// How a `MessageMetadata` says that its payload is compressed. The default is no compression.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct PayloadCompression {
    codec: u64,
    uncompressed_size: Option<u64>,
}

impl PayloadCompression {
    pub(crate) fn of(metadata: &[Field<'_>]) -> Self {
        const COMPRESSION: u64 = 8;
        const UNCOMPRESSED_SIZE: u64 = 9;
        Self {
            codec: varint_field(metadata, COMPRESSION).unwrap_or(0),
            uncompressed_size: varint_field(metadata, UNCOMPRESSED_SIZE),
        }
    }

    fn is_compressed(self) -> bool {
        self.codec != 0
    }

    pub(crate) fn decompress(self, payload: &[u8]) -> Option<Cow<'_, [u8]>> {
        let codec = match self.codec {
            0 => return Some(Cow::from(payload)),
            1 => Codec::Lz4Block(usize::try_from(self.uncompressed_size?).ok()?),
            2 => Codec::Zlib,
            3 => Codec::Zstd,
            4 => Codec::Snappy,
            _ => return None,
        };
        decompress(codec, payload).map(Cow::from)
    }
}

/// The key in a `MessageMetadata`.
pub(crate) fn message_key(metadata: &[Field<'_>]) -> Option<String> {
    const PARTITION_KEY: u64 = 6;
    const KEY_IS_BASE64: u64 = 17;
    let key = lossy_string(bytes_fields(metadata, PARTITION_KEY).last()?);
    Some(decode_key(key, varint_field(metadata, KEY_IS_BASE64) == Some(1)))
}

/// The event of each message that follows a command, in batch order.
fn message_events(rest: &[u8], ids: Option<&GeneratedIds>) -> Option<Vec<String>> {
    const PROPERTY: u64 = 4;
    const BATCH_SIZE: u64 = 11;
    const ENCRYPTION_KEY: u64 = 13;
    let (metadata, payload) = split_metadata(rest)?;
    let is_encrypted = bytes_fields(&metadata, ENCRYPTION_KEY).next().is_some();
    let compression = PayloadCompression::of(&metadata);
    let payload = if is_encrypted { None } else { compression.decompress(payload) };
    let Some(count) = varint_field(&metadata, BATCH_SIZE) else {
        let mut properties = bytes_fields(&metadata, PROPERTY).filter_map(key_value);
        let id = properties.find(|(name, _)| name == EVENT_ID_HEADER).map(|(_, id)| id);
        // An encrypted message, or a chunk of a compressed one, still has its id and its key.
        let payload = payload.as_deref().unwrap_or_default();
        let key = message_key(&metadata).unwrap_or_default();
        let event = identify_message(ids, id.as_ref(), key.as_bytes(), payload);
        return Some(vec![event.unwrap_or_default()]);
    };
    let messages = split_batch(payload.as_deref()?, usize::try_from(count).ok()?)?;
    let events = messages.iter().map(|message| {
        let id = message.properties.get(EVENT_ID_HEADER);
        let key = message.key.as_deref().unwrap_or_default();
        identify_message(ids, id, key.as_bytes(), message.payload).unwrap_or_default()
    });
    Some(events.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCOPED_ID: &[u8] = b"e-0007-u0abcdef";
    const SCOPED_ID_IN_BASE64: &[u8] = b"ZS0wMDA3LXUwYWJjZGVm";

    /// Metadata with its length, and the payload: the form of an entry and of a batched message.
    fn with_metadata(metadata: &[(u64, Value<'_>)], payload: &[u8]) -> Vec<u8> {
        let metadata = protobuf::encode_fields(metadata);
        [&(metadata.len() as u32).to_be_bytes()[..], &metadata, payload].concat()
    }

    #[test]
    fn a_key_names_the_event_of_a_single_or_batched_message() {
        for (key, is_base64) in [(SCOPED_ID, 0), (SCOPED_ID_IN_BASE64, 1)] {
            let key = Value::Bytes(key);
            let is_base64 = Value::Number(is_base64);
            let single = with_metadata(&[(6, key), (17, is_base64)], b"{}");
            let batched = with_metadata(&[(2, key), (3, Value::Number(2)), (6, is_base64)], b"{}");
            for entry in [single, with_metadata(&[(11, Value::Number(1))], &batched)] {
                assert_eq!(
                    message_events(&entry, None),
                    Some(vec![String::from("e-0007")]),
                    "{key:?}"
                );
            }
        }
        assert_eq!(decode_key(String::from("/w=="), true), "/w==", "not text");
    }

    #[test]
    fn a_message_with_an_unreadable_payload_is_known_by_its_id_or_key() {
        let id = [(1, Value::Bytes(EVENT_ID_HEADER.as_bytes())), (2, Value::Bytes(SCOPED_ID))];
        let id = protobuf::encode_fields(&id);
        let encrypted = (13, Value::Bytes(b""));
        let compressed = (8, Value::Number(3));
        for unreadable in [encrypted, compressed] {
            for name in [(4, Value::Bytes(&id)), (6, Value::Bytes(SCOPED_ID))] {
                let entry = with_metadata(&[name, unreadable], b"e-0009-u0abcdef");
                assert_eq!(
                    message_events(&entry, None),
                    Some(vec![String::from("e-0007")]),
                    "{name:?}"
                );
            }
        }
    }

    #[test]
    fn a_cumulative_ack_spans_ledgers_and_stops_inside_a_batch() {
        let mut pulsar = PulsarDissector::default();
        for (consumer, entry, events) in [(1, (4, 9), "a"), (2, (5, 0), "x"), (1, (6, 0), "bcd")] {
            let events = events.chars().map(String::from).collect();
            pulsar.unacknowledged.insert((consumer, entry), events);
        }
        let mut acknowledge = |ack_set| {
            let id = protobuf::encode_fields(&[
                (1, Value::Number(6)),
                (2, Value::Number(0)),
                (5, ack_set),
            ]);
            let body = [(1, Value::Number(1)), (2, Value::Number(1)), (3, Value::Bytes(&id))];
            let parsed = pulsar.parse(
                Direction::ToServer,
                &encode_command(ACK, &body),
                &mut EventIndex::default(),
            );
            parsed.expect("a valid frame").events.concat()
        };
        assert_eq!(acknowledge(Value::Number(0b110)), "ab");
        assert_eq!(acknowledge(Value::Bytes(&[0b100])), "c");
        assert_eq!(acknowledge(Value::Number(0)), "d");
        assert_eq!(pulsar.unacknowledged.len(), 1, "an acknowledged batch is forgotten");
    }
}
