//! Turns a ledger entry into its messages: one, a batch, or part of a chunked message. The entry's
//! metadata comes from the admin API's response headers or from a reader's `MessageMetadata`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use reqwest::header::HeaderMap;

use super::admin::REQUEST_TIMEOUT;
use super::chunks::Chunk;
use crate::evidence::cursor::EntryId;
use crate::evidence::event::{LogEntry, ReadKind};
use crate::evidence::hashing::sha256_of;
use crate::names::id_scope::message_event_id;
use crate::names::{LogCoordinates, Position, Properties, TopicRole};
use crate::servers::brokers::StoredMessage;
use crate::wire::EVENT_ID_HEADER;
use crate::wire::batch::{self, BatchMessage};
use crate::wire::protobuf::{self, Value};
use crate::wire::pulsar::{PayloadCompression, message_key};

/// All properties as one JSON object; `{}` for a batch, whose messages carry their own.
pub(super) const PROPERTIES: &str = "x-pulsar-property";
const PARTITION_KEY: &str = "x-pulsar-partition-key";
const KEY_IS_BASE64: &str = "x-pulsar-partition-key-b64-encoded";
/// RFC 3339 with milliseconds, in the server's time zone.
const EVENT_TIME: &str = "x-pulsar-event-time";
/// Present if and only if the payload is a batch, even a batch of one message.
pub(super) const BATCH_SIZE: &str = "x-pulsar-num-batch-message";
const ENCRYPTED: &str = "x-pulsar-is-encrypted";
/// Marks the broker's internal entries, such as transaction commits and aborts.
const MARKER: &str = "x-pulsar-marker-type";
/// Present only on entries that were written in a transaction.
const ABORTED: &str = "x-pulsar-txn-aborted";
/// Whether an open transaction, at or before the entry, still hides it from consumers.
const UNCOMMITTED: &str = "x-pulsar-txn-uncommitted";
const CHUNKED_MESSAGE_ID: &str = "x-pulsar-uuid";
pub(super) const CHUNK_COUNT: &str = "x-pulsar-num-chunks-from-msg";
const CHUNK_INDEX: &str = "x-pulsar-chunk-id";
/// More messages than any client puts into a batch.
const MAX_BATCH_SIZE: usize = 100_000;

// Field numbers of `MessageMetadata` in PulsarApi.proto.
const FIELD_PROPERTIES: u64 = 4;
pub(super) const FIELD_BATCH_SIZE: u64 = 11;
const FIELD_EVENT_TIME: u64 = 12;
const FIELD_ENCRYPTION_KEYS: u64 = 13;
const FIELD_MARKER_TYPE: u64 = 20;
const FIELD_CHUNKED_MESSAGE_ID: u64 = 26;
const FIELD_CHUNK_COUNT: u64 = 27;
const FIELD_CHUNK_INDEX: u64 = 29;

#[derive(Debug, thiserror::Error)]
pub(super) enum EntryError {
    #[error("invalid {0} header: expected a number")]
    NotANumber(&'static str),
    #[error("invalid {BATCH_SIZE} header: expected 0 to {MAX_BATCH_SIZE}")]
    BatchSize,
    #[error("{PROPERTIES}: {0}")]
    Properties(#[from] serde_json::Error),
    #[error("{EVENT_TIME}: {0}")]
    EventTime(#[from] jiff::Error),
    #[error("{}:{}: malformed batch: expected {count} messages", .id.0, .id.1)]
    Batch { id: EntryId, count: usize },
    #[error("cannot decompress the chunks of {0}")]
    Chunks(String),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("no response within {} ms", REQUEST_TIMEOUT.as_millis())]
    Timeout,
    #[error("the response headers are incomplete")]
    IncompleteHeaders,
    #[error("unexpected response: {0}")]
    Status(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum TransactionState {
    /// The entry was committed, or was not written in a transaction.
    #[default]
    Committed,
    Aborted,
    /// This transaction or an earlier one is open, and the server reports no commits after that.
    Undecided,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct EntryMetadata {
    pub properties: Properties,
    key: Option<String>,
    event_time_ms: Option<i64>,
    batch_size: Option<usize>,
    is_marker: bool,
    transaction: TransactionState,
    pub chunk: Option<Chunk>,
}

fn chunk_from_headers(headers: &HeaderMap) -> Result<Option<Chunk>, EntryError> {
    let Some(message_id) = header(headers, CHUNKED_MESSAGE_ID) else { return Ok(None) };
    if !headers.contains_key(CHUNK_COUNT) {
        return Ok(None);
    }
    let number = |name: &'static str| {
        header(headers, name)
            .and_then(|text| text.parse::<u64>().ok())
            .ok_or(EntryError::NotANumber(name))
    };
    let count = number(CHUNK_COUNT)?;
    let index = number(CHUNK_INDEX)?;
    // The admin API returns only bodies that it could decompress.
    Ok(Some(Chunk { message_id, index, count, compression: PayloadCompression::default() }))
}

fn chunk_from_protobuf(metadata: &[(u64, Value<'_>)]) -> Option<Chunk> {
    let message_id = protobuf::bytes_fields(metadata, FIELD_CHUNKED_MESSAGE_ID).last()?;
    Some(Chunk {
        message_id: String::from_utf8_lossy(message_id).into_owned(),
        index: protobuf::varint_field(metadata, FIELD_CHUNK_INDEX).unwrap_or(0),
        count: protobuf::varint_field(metadata, FIELD_CHUNK_COUNT)?,
        compression: PayloadCompression::of(metadata),
    })
}

impl EntryMetadata {
    /// Parses the admin API's response headers. The error names the malformed header.
    pub(crate) fn from_headers(headers: &HeaderMap) -> Result<Self, EntryError> {
        let is_true = |name: &str| header(headers, name).is_some_and(|value| value == "true");
        let properties: BTreeMap<String, String> = match header(headers, PROPERTIES) {
            None => BTreeMap::new(),
            Some(json) => serde_json::from_str(&json)?,
        };
        let batch_size = match header(headers, BATCH_SIZE) {
            // An encrypted batch cannot be split.
            Some(text) if !is_true(ENCRYPTED) => {
                let size = text.parse::<usize>().ok().filter(|size| *size <= MAX_BATCH_SIZE);
                Some(size.ok_or(EntryError::BatchSize)?)
            }
            _ => None,
        };
        let event_time_ms = match header(headers, EVENT_TIME) {
            None => None,
            Some(time) => {
                let time: Timestamp = time.parse()?;
                Some(time.as_millisecond()).filter(|time| *time > 0)
            }
        };
        let transaction = if is_true(ABORTED) {
            TransactionState::Aborted
        } else if headers.contains_key(ABORTED) && is_true(UNCOMMITTED) {
            TransactionState::Undecided
        } else {
            TransactionState::Committed
        };
        let key = header(headers, PARTITION_KEY)
            .map(|key| batch::decode_key(key, is_true(KEY_IS_BASE64)));
        let is_marker = headers.contains_key(MARKER);
        let chunk = chunk_from_headers(headers)?;
        Ok(Self { properties, key, event_time_ms, batch_size, is_marker, transaction, chunk })
    }

    /// From the `MessageMetadata` of an entry that a reader received, which is thus committed.
    /// `None` for a marker or an encrypted entry.
    pub(crate) fn from_protobuf(metadata: &[(u64, Value<'_>)]) -> Option<Self> {
        let unsupported = [FIELD_ENCRYPTION_KEYS, FIELD_MARKER_TYPE];
        if metadata.iter().any(|(field, _)| unsupported.contains(field)) {
            return None;
        }
        let properties =
            protobuf::bytes_fields(metadata, FIELD_PROPERTIES).map(protobuf::key_value);
        let event_time = protobuf::varint_field(metadata, FIELD_EVENT_TIME).map(u64::cast_signed);
        Some(Self {
            properties: properties.collect::<Option<_>>()?,
            key: message_key(metadata),
            event_time_ms: event_time.filter(|time| *time > 0),
            batch_size: protobuf::varint_field(metadata, FIELD_BATCH_SIZE)
                .map(|size| size as usize),
            chunk: chunk_from_protobuf(metadata),
            ..Self::default()
        })
    }

    /// Whether it is still unknown if consumers will receive the entry's messages.
    pub(crate) fn is_undecided(&self) -> bool {
        self.transaction == TransactionState::Undecided && !self.is_marker
    }
}

fn header(headers: &HeaderMap, name: &str) -> Option<String> {
    headers.get(name).map(|value| decode_latin1(value.as_bytes()))
}

/// Jetty writes header values as ISO 8859-1, and replaces any other character with a space.
pub(super) fn decode_latin1(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(*byte)).collect()
}

/// The messages of an entry, in their order; none for a marker.
pub(super) fn messages(
    role: TopicRole,
    topic: &str,
    id: EntryId,
    metadata: EntryMetadata,
    body: &[u8],
) -> Result<Vec<LogEntry>, EntryError> {
    if metadata.is_marker {
        return Ok(Vec::new());
    }
    let aborted = metadata.transaction == TransactionState::Aborted;
    let Some(count) = metadata.batch_size else {
        let EntryMetadata { properties, key, event_time_ms, .. } = metadata;
        let message = BatchMessage { properties, key, event_time_ms, payload: body };
        return Ok(vec![log_entry(role, topic, id, None, message, aborted)]);
    };
    let batch = batch::split_batch(body, count).ok_or(EntryError::Batch { id, count })?;
    let entries = (0..)
        .zip(batch)
        .map(|(index, message)| log_entry(role, topic, id, Some(index), message, aborted));
    Ok(entries.collect())
}

/// The content of an entry's [`messages`], unless its transaction was aborted.
pub(super) fn contents(
    role: TopicRole,
    topic: &str,
    id: EntryId,
    metadata: EntryMetadata,
    body: &[u8],
) -> Result<Vec<StoredMessage>, EntryError> {
    let payloads: Vec<&[u8]> = match metadata.batch_size {
        Some(count) => {
            let batch = batch::split_batch(body, count).unwrap_or_default();
            batch.into_iter().map(|message| message.payload).collect()
        }
        None => vec![body],
    };
    let mut contents = Vec::new();
    for (entry, payload) in messages(role, topic, id, metadata, body)?.into_iter().zip(payloads) {
        if entry.aborted {
            continue;
        }
        let properties = entry.properties.into_iter();
        contents.push(StoredMessage {
            event: entry.event,
            key: entry.key.as_deref().map(as_from_admin_api),
            headers: properties.map(|(name, value)| (name, as_from_admin_api(&value))).collect(),
            value: Some(payload.to_vec()),
            partition: None,
        });
    }
    Ok(contents)
}

/// Loses the characters that [Jetty](decode_latin1) does, so that a message has the same content
/// whichever way it was read.
fn as_from_admin_api(text: &str) -> Vec<u8> {
    let to_latin1 = |unit: u16| u8::try_from(unit).map_or(' ', char::from);
    text.encode_utf16().map(to_latin1).collect::<String>().into_bytes()
}

fn log_entry(
    role: TopicRole,
    topic: &str,
    (ledger, entry): EntryId,
    batch_index: Option<i32>,
    message: BatchMessage<'_>,
    aborted: bool,
) -> LogEntry {
    let BatchMessage { properties, key, event_time_ms, payload } = message;
    LogEntry {
        topic: role,
        // The caller may replace this.
        why: ReadKind::During,
        position: Position {
            topic: topic.to_owned(),
            place: LogCoordinates::Entry { ledger, entry, batch: batch_index },
        },
        event: message_event_id(
            properties.get(EVENT_ID_HEADER),
            key.as_deref().unwrap_or("").as_bytes(),
            payload,
        ),
        key,
        event_time_ms,
        payload_sha256: sha256_of(payload),
        payload_bytes: payload.len() as u64,
        aborted,
        properties,
    }
}

#[cfg(test)]
mod tests {
    use reqwest::header::{HeaderName, HeaderValue};

    use super::*;

    fn parse(headers: &[(&'static str, &[u8])]) -> Result<EntryMetadata, EntryError> {
        let map = headers.iter().map(|(name, value)| {
            (HeaderName::from_static(name), HeaderValue::from_bytes(value).unwrap())
        });
        EntryMetadata::from_headers(&map.collect())
    }

    fn read(metadata: EntryMetadata, body: &[u8]) -> Result<Vec<LogEntry>, EntryError> {
        messages(TopicRole::Source, "public/u/orders", (3, 7), metadata, body)
    }

    #[test]
    fn a_single_message_is_read() {
        // Recorded from Pulsar 4.2.4: ü is one byte, and = is escaped as \u003d.
        let json = b"{\"ce_id\":\"e-1\",\"Odd:\xfc\\n\":\"a\\r\\nb \\\"x\\\"\\u003d\"}";
        let time = (EVENT_TIME, &b"2026-12-17T06:58:45.123+01:00"[..]);
        let metadata = parse(&[(PROPERTIES, json), (PARTITION_KEY, b"k-\xfc 1"), time]).unwrap();
        let [entry] = read(metadata, b"{}").unwrap().try_into().unwrap();
        assert_eq!(entry.event.as_deref(), Some("e-1"));
        assert_eq!(entry.key.as_deref(), Some("k-ü 1"));
        assert_eq!(entry.properties["Odd:ü\n"], "a\r\nb \"x\"=");
        assert_eq!(entry.position.to_string(), "public/u/orders/3:7");
        assert_eq!(entry.payload_bytes, 2);
        assert_eq!(entry.event_time_ms, Some(1_797_487_125_123));
    }

    #[test]
    fn the_event_id_is_found_in_a_base64_key() {
        let metadata = parse(&[(PARTITION_KEY, b"ZS0wMDA3LXUwYWJjZGVm"), (KEY_IS_BASE64, b"true")]);
        let [entry] = read(metadata.unwrap(), b"{}").unwrap().try_into().unwrap();
        assert_eq!(entry.key.as_deref(), Some("e-0007-u0abcdef"));
        assert_eq!(entry.event.as_deref(), Some("e-0007"));
    }

    #[test]
    fn a_batch_is_split_into_its_messages() {
        let metadata = parse(&[(PROPERTIES, b"{}"), (PARTITION_KEY, b"k10"), (BATCH_SIZE, b"2")]);
        let mut body = Vec::new();
        for n in *b"12" {
            // properties { key: "ce_id" value: "eN" }, payload_size: 1, event_time: 9
            let meta = [10, 11, 10, 5, b'c', b'e', b'_', b'i', b'd', 18, 2, b'e', n, 24, 1, 40, 9];
            body.extend(17_u32.to_be_bytes());
            body.extend(meta);
            body.push(n);
        }
        let entries = read(metadata.unwrap(), &body).unwrap();
        let ids: Vec<_> = entries.iter().map(|entry| entry.event.as_deref().unwrap()).collect();
        assert_eq!(ids, ["e1", "e2"]);
        assert_eq!(entries[1].position.to_string(), "public/u/orders/3:7:1");
        assert_eq!(entries[1].event_time_ms, Some(9));
        assert_eq!(entries[1].key, None, "the entry's key is that of its first message only");
    }

    #[test]
    fn a_chunk_has_its_place_in_the_message() {
        let headers = [(CHUNKED_MESSAGE_ID, &b"a"[..]), (CHUNK_COUNT, b"2"), (CHUNK_INDEX, b"1")];
        let chunk = parse(&headers).unwrap().chunk.unwrap();
        assert_eq!((chunk.message_id.as_str(), chunk.index, chunk.count), ("a", 1, 2));
        assert_eq!(parse(&[]).unwrap().chunk, None);
        assert!(parse(&[(CHUNKED_MESSAGE_ID, b"a"), (CHUNK_COUNT, b"x")]).is_err());
    }

    #[test]
    fn malformed_headers_and_batches_are_errors() {
        assert!(parse(&[(PROPERTIES, b"{\"a\":")]).is_err());
        assert!(parse(&[(PROPERTIES, b"[1]")]).is_err());
        assert!(parse(&[(EVENT_TIME, b"yesterday")]).is_err());
        for count in [&b"-1"[..], b"x", b"", b"99999999"] {
            assert!(parse(&[(BATCH_SIZE, count)]).is_err());
        }
        assert!(read(parse(&[(BATCH_SIZE, b"3")]).unwrap(), b"abc").is_err());
    }

    #[test]
    fn messages_have_the_state_of_their_transaction() {
        let transactional = |aborted: &[u8], uncommitted: &[u8]| {
            parse(&[(ABORTED, aborted), (UNCOMMITTED, uncommitted)]).unwrap()
        };
        let is_aborted = |metadata| read(metadata, b"{}").unwrap()[0].aborted;
        assert!(is_aborted(transactional(b"true", b"false")));
        assert!(!is_aborted(transactional(b"false", b"false")));
        assert!(transactional(b"false", b"true").is_undecided());
        // An abort is known even after an open transaction.
        assert!(!transactional(b"true", b"true").is_undecided());
        let plain = parse(&[(UNCOMMITTED, b"true")]).unwrap();
        assert!(!plain.is_undecided() && !is_aborted(plain));
        let marker = parse(&[(MARKER, b"22"), (ABORTED, b"false"), (UNCOMMITTED, b"true")]);
        assert!(!marker.unwrap().is_undecided());
    }

    #[test]
    fn a_marker_has_no_messages_and_an_encrypted_batch_is_not_split() {
        assert_eq!(read(parse(&[(MARKER, b"22")]).unwrap(), b"x").unwrap(), []);
        let encrypted = parse(&[(BATCH_SIZE, b"3"), (ENCRYPTED, b"true")]).unwrap();
        assert_eq!(read(encrypted, b"abc").unwrap().len(), 1);
    }
}
