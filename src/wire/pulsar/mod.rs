//! Pulsar's binary protocol: a length, a command, and behind Send and Message the message itself.
//! Frames of one connection come in; name, id and events of each come out.
//! It must never need a field that an older or newer client leaves out.

pub mod batch;
mod command;
pub(crate) mod protobuf;

use std::borrow::Cow;
use std::collections::BTreeMap;

use self::batch::{batch, plain_key};
use self::command::{
    ACK, ACK_RESPONSE, ERROR, LOOKUP, LOOKUP_RESPONSE, MESSAGE, PRODUCER, REDELIVER, SEND,
    SEND_ERROR, SEND_RECEIPT, SUBSCRIBE, TOPIC_METADATA, TOPIC_METADATA_RESPONSE,
};
use self::protobuf::{Value, fields, key_value, number, pieces};
use super::fields::{array, size, take, text, varint};
use super::known::{Entry, Known};
use super::packed::{Method, unpack};
use super::{BrokerError, Content, Dissector, EVENT_ID, Length, OTHER, Resource, Way, is_tls};
use crate::names::id_scope::event_of;

/// Questions whose answers are waited for; those of a client that never gets one are forgotten.
const OPEN_MAX: usize = 1 << 16;
/// Begins the checksum, and what a broker says about an entry, where they are there.
const CHECKSUM: [u8; 2] = [0x0e, 0x01];
const ENTRY_METADATA: [u8; 2] = [0x0e, 0x02];

/// Names that a suite may ask for.
pub(super) fn kinds() -> impl Iterator<Item = String> {
    (0..command::END).filter_map(|kind| Some(command::name(kind)?.0.to_owned()))
}

/// Commands that can be answered in the place of a broker.
pub(super) fn answered() -> impl Iterator<Item = String> {
    [SEND, ACK].into_iter().filter_map(|kind| Some(command::name(kind)?.0.to_owned()))
}

/// A ledger that no broker has: nothing lies in it.
const NOWHERE: u64 = 1 << 40;

/// What one connection has said so far.
#[derive(Debug, Default)]
pub(super) struct Pulsar {
    /// Events by producer and sequence id, until the receipt.
    sent: BTreeMap<(u64, u64), Vec<String>>,
    /// Events by request id of an ACK that wants an answer.
    acknowledged: BTreeMap<u64, Vec<String>>,
    /// By consumer and entry: the delivered events that no ACK has covered yet, in batch order.
    unacknowledged: BTreeMap<(u64, Entry), Vec<String>>,
}

impl Dissector for Pulsar {
    fn length(&self, _way: Way, mut bytes: &[u8]) -> Length {
        if is_tls(bytes) {
            return Length::Encrypted;
        }
        size(&mut bytes).map_or(Length::Unknown, |size| Length::Whole(size.saturating_add(4)))
    }

    fn kind(&self, _way: Way, beginning: &[u8]) -> Option<String> {
        let (kind, ..) = base(beginning)?;
        command::name(kind).map(|(name, _)| name.to_owned())
    }

    fn read(&mut self, _way: Way, frame: &[u8], known: &mut Known) -> Content {
        self.command(frame, known).unwrap_or_else(|| Content::of(OTHER))
    }

    fn answer(&self, frame: &[u8]) -> Option<Vec<u8>> {
        let (kind, body, _) = command(frame)?;
        let number = |field| number(&body, field).map(Value::Number);
        match kind {
            SEND => {
                let place =
                    protobuf::message(&[(1, Value::Number(NOWHERE)), (2, Value::Number(0))]);
                let fields = [(1, number(1)?), (2, number(2)?), (3, Value::Bytes(&place))];
                Some(said(SEND_RECEIPT, &fields))
            }
            ACK => match number(8) {
                Some(request) => Some(said(ACK_RESPONSE, &[(1, number(1)?), (6, request)])),
                None => Some(Vec::new()),
            },
            _ => None,
        }
    }
}

pub(super) fn error_response(request: &[u8], error: BrokerError) -> Option<Vec<u8>> {
    let (kind, body, _) = command(request)?;
    let field = |field| number(&body, field).map(Value::Number);
    let id = field(command::name(kind)?.1)?;
    let (code, text) = (Value::Number(error.code().into()), Value::Bytes(b"injected by ackproof"));
    // Field 3 of both lookup responses is `Failed`.
    Some(match kind {
        SEND => said(SEND_ERROR, &[(1, field(1)?), (2, id), (3, code), (4, text)]),
        SUBSCRIBE | PRODUCER => said(ERROR, &[(1, id), (2, code), (3, text)]),
        LOOKUP => said(LOOKUP_RESPONSE, &[(3, Value::Number(2)), (4, id), (6, code), (7, text)]),
        TOPIC_METADATA => {
            said(TOPIC_METADATA_RESPONSE, &[(2, id), (3, Value::Number(1)), (4, code), (5, text)])
        }
        _ => return None,
    })
}

/// Fields of a message by their numbers, in the order of the wire.
type Fields<'a> = Vec<(u64, Value<'a>)>;

/// Type and fields of a frame's `BaseCommand`, and what stands behind it.
fn base(frame: &[u8]) -> Option<(u64, Fields<'_>, &[u8])> {
    let mut rest = frame.get(4..)?;
    let size = size(&mut rest)?;
    let base = fields(take(&mut rest, size)?)?;
    Some((number(&base, 1)?, base, rest))
}

/// Type and fields of a whole frame's own command, and what stands behind them.
pub(crate) fn command(frame: &[u8]) -> Option<(u64, Fields<'_>, &[u8])> {
    let (kind, base, rest) = base(frame)?;
    // The field of a command has the number of its type.
    let body = fields(pieces(&base, kind).last()?)?;
    Some((kind, body, rest))
}

/// A whole frame with a command and nothing behind it.
pub(crate) fn said(kind: u64, fields: &[(u64, Value<'_>)]) -> Vec<u8> {
    let body = protobuf::message(fields);
    let base = protobuf::message(&[(1, Value::Number(kind)), (kind, Value::Bytes(&body))]);
    let size = base.len() as u32;
    [&(size + 4).to_be_bytes()[..], &size.to_be_bytes(), &base].concat()
}

impl Pulsar {
    fn command(&mut self, frame: &[u8], known: &mut Known) -> Option<Content> {
        let (kind, body, rest) = command(frame)?;
        let (name, id_field) = command::name(kind)?;
        let id = number(&body, id_field);
        let events = match kind {
            SEND => {
                let events = message(rest).unwrap_or_default();
                remember(&mut self.sent, (number(&body, 1)?, id?), events.clone());
                events
            }
            SEND_RECEIPT | SEND_ERROR => {
                self.sent.remove(&(number(&body, 1)?, id?)).unwrap_or_default()
            }
            MESSAGE => {
                let events = message(rest).unwrap_or_default();
                let (entry, _) = entry(pieces(&body, 2).last()?)?;
                known.note_entry(entry, events.clone());
                // A redelivered batch marks the messages that are still unacknowledged.
                let (mut events, left) = (events, bits(&body, 4));
                if !left.is_empty() {
                    take_done(&mut events, &left);
                }
                remember(&mut self.unacknowledged, (number(&body, 1)?, entry), events.clone());
                events
            }
            ACK => {
                let events = self.acknowledge(&body, known)?;
                if let Some(id) = id {
                    remember(&mut self.acknowledged, id, events.clone());
                }
                events
            }
            ACK_RESPONSE => self.acknowledged.remove(&id?).unwrap_or_default(),
            REDELIVER => {
                let entries = pieces(&body, 2).map(entry).collect::<Option<Vec<_>>>()?;
                entries.into_iter().flat_map(|(entry, _)| known.entry(entry).to_vec()).collect()
            }
            _ => Vec::new(),
        };
        let names = |field| pieces(&body, field).map(text);
        let resources = match kind {
            SUBSCRIBE => {
                // A reader's subscription is not durable, and has a generated name.
                let is_durable = number(&body, 8) != Some(0);
                let group = names(2).filter(|_| is_durable).map(Resource::Group);
                names(1).map(Resource::Topic).chain(group).collect()
            }
            TOPIC_METADATA => names(1).map(Resource::Topic).collect(),
            _ => Vec::new(),
        };
        Some(Content { kind: name.to_owned(), id, events, resources })
    }

    /// The events that an ACK is about: one message, a list of them, or all up to one.
    fn acknowledge(&mut self, body: &[(u64, Value<'_>)], known: &Known) -> Option<Vec<String>> {
        const CUMULATIVE: u64 = 1;
        let entries = pieces(body, 3).map(entry).collect::<Option<Vec<_>>>()?;
        let consumer = number(body, 1)?;
        let mut events = Vec::new();
        for (entry, left) in entries {
            if number(body, 2)? == CUMULATIVE {
                let earlier = (consumer, (0, 0))..(consumer, entry);
                let earlier = self.unacknowledged.extract_if(earlier, |_, _| true);
                events.extend(earlier.flat_map(|(_, events)| events));
            }
            let done = self.unacknowledged.get_mut(&(consumer, entry));
            let done = done.map(|open| take_done(open, &left)).filter(|done| !done.is_empty());
            // An ACK can be repeated, or follow a delivery on an earlier connection.
            events
                .extend(done.unwrap_or_else(|| take_done(&mut known.entry(entry).to_vec(), &left)));
            let open = self.unacknowledged.get(&(consumer, entry));
            if open.is_some_and(|open| open.iter().all(String::is_empty)) {
                self.unacknowledged.remove(&(consumer, entry));
            }
        }
        Some(events)
    }
}

fn remember<K: Ord, V>(open: &mut BTreeMap<K, V>, key: K, value: V) {
    open.insert(key, value);
    if open.len() > OPEN_MAX {
        open.pop_first();
    }
}

/// A `MessageIdData`, and the bits of a batch's messages that are still to be acknowledged.
fn entry(bytes: &[u8]) -> Option<(Entry, Vec<u64>)> {
    let fields = fields(bytes)?;
    Some(((number(&fields, 1)?, number(&fields, 2)?), bits(&fields, 5)))
}

/// An `ack_set`, packed or not.
fn bits(fields: &[(u64, Value<'_>)], wanted: u64) -> Vec<u64> {
    let mut words = Vec::new();
    for (_, value) in fields.iter().filter(|(field, _)| *field == wanted) {
        match *value {
            Value::Number(word) => words.push(word),
            Value::Bytes(mut packed) => words.extend(std::iter::from_fn(|| varint(&mut packed))),
            Value::Fixed => {}
        }
    }
    words
}

/// Takes the events whose bit is not set out of a batch, and leaves their slots empty.
fn take_done(batch: &mut [String], left: &[u64]) -> Vec<String> {
    let is_left =
        |index: usize| left.get(index / 64).is_some_and(|bits| bits >> (index % 64) & 1 == 1);
    let events = batch.iter_mut().enumerate();
    let done = events.filter(|(index, event)| !is_left(*index) && !event.is_empty());
    done.map(|(_, event)| std::mem::take(event)).collect()
}

/// Splits what follows a command into `MessageMetadata` and payload.
pub(crate) fn metadata(mut rest: &[u8]) -> Option<(Fields<'_>, &[u8])> {
    if rest.starts_with(&ENTRY_METADATA) {
        take(&mut rest, 2)?;
        let size = size(&mut rest)?;
        take(&mut rest, size)?;
    }
    if rest.starts_with(&CHECKSUM) {
        array::<6>(&mut rest)?;
    }
    let size = size(&mut rest)?;
    let metadata = fields(take(&mut rest, size)?)?;
    Some((metadata, rest))
}

pub(crate) fn uncompressed<'a>(
    metadata: &[(u64, Value<'_>)],
    rest: &'a [u8],
) -> Option<Cow<'a, [u8]>> {
    const COMPRESSION: u64 = 8;
    const PLAIN_SIZE: u64 = 9;
    let method = match number(metadata, COMPRESSION).unwrap_or(0) {
        0 => None,
        1 => Some(Method::Lz4Block(usize::try_from(number(metadata, PLAIN_SIZE)?).ok()?)),
        2 => Some(Method::Zlib),
        3 => Some(Method::Zstd),
        4 => Some(Method::Snappy),
        _ => return None,
    };
    let plain = match method {
        Some(method) => Cow::from(unpack(method, rest)?),
        None => Cow::from(rest),
    };
    Some(plain)
}

/// The key in a `MessageMetadata`.
pub(crate) fn key_of(metadata: &[(u64, Value<'_>)]) -> Option<String> {
    const PARTITION_KEY: u64 = 6;
    const KEY_IS_BASE64: u64 = 17;
    let key = text(pieces(metadata, PARTITION_KEY).last()?);
    Some(plain_key(key, number(metadata, KEY_IS_BASE64) == Some(1)))
}

/// The event of each message that follows a command, in the order of the batch.
fn message(rest: &[u8]) -> Option<Vec<String>> {
    const PROPERTY: u64 = 4;
    const IN_BATCH: u64 = 11;
    const ENCRYPTION_KEY: u64 = 13;
    let (metadata, rest) = metadata(rest)?;
    let is_encrypted = pieces(&metadata, ENCRYPTION_KEY).next().is_some();
    let payload = if is_encrypted { None } else { uncompressed(&metadata, rest) };
    let Some(count) = number(&metadata, IN_BATCH) else {
        let mut properties = pieces(&metadata, PROPERTY).filter_map(key_value);
        let id = properties.find(|(name, _)| name == EVENT_ID).map(|(_, id)| id);
        // An encrypted message, or a chunk of a compressed one, still has its id and its key.
        let payload = payload.as_deref().unwrap_or_default();
        return Some(vec![event(id.as_ref(), key_of(&metadata).as_deref(), payload)]);
    };
    let messages = batch(payload.as_deref()?, usize::try_from(count).ok()?)?;
    let events = messages.iter().map(|message| {
        event(message.properties.get(EVENT_ID), message.key.as_deref(), message.payload)
    });
    Some(events.collect())
}

/// Empty if the message names no event.
fn event(id: Option<&String>, key: Option<&str>, payload: &[u8]) -> String {
    event_of(id, key.unwrap_or_default().as_bytes(), payload).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCOPED_ID: &[u8] = b"e-0007-u0abcdef";
    const SCOPED_ID_IN_BASE64: &[u8] = b"ZS0wMDA3LXUwYWJjZGVm";

    /// Metadata with its length, and the payload: the form of an entry and of a batched message.
    fn with_metadata(metadata: &[(u64, Value<'_>)], payload: &[u8]) -> Vec<u8> {
        let metadata = protobuf::message(metadata);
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
                assert_eq!(message(&entry), Some(vec![String::from("e-0007")]), "{key:?}");
            }
        }
        assert_eq!(plain_key(String::from("/w=="), true), "/w==", "not text");
    }

    #[test]
    fn a_message_with_an_unreadable_payload_is_known_by_its_id_or_key() {
        let id = [(1, Value::Bytes(EVENT_ID.as_bytes())), (2, Value::Bytes(SCOPED_ID))];
        let id = protobuf::message(&id);
        let encrypted = (13, Value::Bytes(b""));
        let compressed = (8, Value::Number(3));
        for unreadable in [encrypted, compressed] {
            for name in [(4, Value::Bytes(&id)), (6, Value::Bytes(SCOPED_ID))] {
                let entry = with_metadata(&[name, unreadable], b"e-0009-u0abcdef");
                assert_eq!(message(&entry), Some(vec![String::from("e-0007")]), "{name:?}");
            }
        }
    }

    #[test]
    fn a_cumulative_ack_spans_ledgers_and_stops_inside_a_batch() {
        let mut pulsar = Pulsar::default();
        for (consumer, entry, events) in [(1, (4, 9), "a"), (2, (5, 0), "x"), (1, (6, 0), "bcd")] {
            pulsar
                .unacknowledged
                .insert((consumer, entry), events.chars().map(String::from).collect());
        }
        let mut acknowledge = |left| {
            let id = protobuf::message(&[(1, Value::Number(6)), (2, Value::Number(0)), (5, left)]);
            let body = [(1, Value::Number(1)), (2, Value::Number(1)), (3, Value::Bytes(&id))];
            pulsar.read(Way::ToServer, &said(ACK, &body), &mut Known::default()).events.concat()
        };
        assert_eq!(acknowledge(Value::Number(0b110)), "ab");
        assert_eq!(acknowledge(Value::Bytes(&[0b100])), "c");
        assert_eq!(acknowledge(Value::Number(0)), "d");
        assert_eq!(pulsar.unacknowledged.len(), 1, "an acknowledged batch is forgotten");
    }
}
