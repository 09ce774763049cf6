//! One entry of a ledger as Pulsar's REST interface gives it: headers about it, payload as body.
//! Headers and bytes come in; the messages of the entry come out, one or a batch.
//! It must never take a malformed batch for messages.

use std::collections::BTreeMap;

use jiff::Timestamp;
use reqwest::header::HeaderMap;

use crate::evidence::cursor::EntryId;
use crate::evidence::event::{LogEntry, ReadWhy};
use crate::evidence::seal::sha256_of;
use crate::names::id_scope::event_of;
use crate::names::{Place, Position, Properties, TopicRole};
use crate::wire::EVENT_ID;
use crate::wire::batch::{self, InBatch};
use crate::wire::protobuf::{self, Value};
use crate::wire::pulsar::key_of;

/// All properties as one JSON object; `{}` for a batch, whose messages carry their own.
pub(super) const PROPERTIES: &str = "x-pulsar-property";
const PARTITION_KEY: &str = "x-pulsar-partition-key";
const KEY_IS_BASE64: &str = "x-pulsar-partition-key-b64-encoded";
/// RFC 3339 with milliseconds, in the server's time zone.
const EVENT_TIME: &str = "x-pulsar-event-time";
/// Present exactly if the payload is a batch, also of one message.
pub(super) const BATCH: &str = "x-pulsar-num-batch-message";
const ENCRYPTED: &str = "x-pulsar-is-encrypted";
/// Entries that the broker wrote for itself (commits and aborts of transactions).
const MARKER: &str = "x-pulsar-marker-type";
/// Whether the transaction of an entry was aborted; entries without one do not have it.
const ABORTED: &str = "x-pulsar-txn-aborted";
/// Whether readers are not given the entry yet, because a transaction is open at it or before it.
const UNCOMMITTED: &str = "x-pulsar-txn-uncommitted";
/// Of a message that was too large for one entry: its name, how many entries have it, and which one
/// this is (from 0).
const MESSAGE: &str = "x-pulsar-uuid";
pub(super) const CHUNKS: &str = "x-pulsar-num-chunks-from-msg";
const CHUNK: &str = "x-pulsar-chunk-id";
/// More messages than any client puts into a batch.
const MOST_IN_BATCH: usize = 100_000;

/// What became of the transaction that an entry was written in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum End {
    /// It was committed, or there was none.
    #[default]
    Committed,
    Aborted,
    /// It is open, or one before it is: behind that the server does not tell what is committed.
    Undecided,
}

/// The part of the answer that describes the entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct EntryHead {
    pub properties: Properties,
    key: Option<String>,
    event_time_ms: Option<i64>,
    batch: Option<usize>,
    marker: bool,
    end: End,
    chunk: Option<Chunk>,
}

/// One of several entries with a part of the same message.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Chunk {
    message: String,
    is_first: bool,
    is_last: bool,
}

impl Chunk {
    fn of(text: impl Fn(&str) -> Option<String>) -> Result<Option<Self>, String> {
        let (Some(message), Some(count)) = (text(MESSAGE), text(CHUNKS)) else { return Ok(None) };
        let number = |name, text: Option<String>| {
            text.and_then(|n| n.parse::<u32>().ok())
                .ok_or_else(|| format!("invalid {name} header: expected a number"))
        };
        let (count, this) = (number(CHUNKS, Some(count))?, number(CHUNK, text(CHUNK))?);
        Ok(Some(Self { message, is_first: this == 0, is_last: this + 1 == count }))
    }
}

/// Messages of which some entries were read and not yet all.
#[derive(Debug, Default)]
pub(super) struct Chunks {
    begun: BTreeMap<String, Vec<u8>>,
}

impl Chunks {
    /// The payload that the entry completes, as a consumer is given it with the place of this one;
    /// `None` as long as a part of the message is missing.
    pub fn join(&mut self, head: &EntryHead, body: Vec<u8>) -> Option<Vec<u8>> {
        let Some(Chunk { message, is_first, is_last }) = &head.chunk else { return Some(body) };
        if *is_first {
            self.begun.insert(message.clone(), Vec::new());
        }
        // Without its first part, which is gone, nobody is given the message.
        self.begun.get_mut(message)?.extend(body);
        is_last.then(|| self.begun.remove(message))?
    }
}

impl EntryHead {
    /// Reads the headers; `Err` says which one is malformed.
    pub fn of(headers: &HeaderMap) -> Result<Self, String> {
        let text = |name: &str| headers.get(name).map(|value| latin1(value.as_bytes()));
        let properties: BTreeMap<String, String> = match text(PROPERTIES) {
            None => BTreeMap::new(),
            Some(json) => {
                serde_json::from_str(&json).map_err(|error| format!("{PROPERTIES}: {error}"))?
            }
        };
        let encrypted = text(ENCRYPTED).is_some_and(|value| value == "true");
        let batch = match text(BATCH) {
            // What is encrypted cannot be taken apart.
            Some(count) if !encrypted => {
                let count = count.parse().ok().filter(|count| *count <= MOST_IN_BATCH);
                Some(count.ok_or_else(|| {
                    format!("invalid {BATCH} header: expected 0 to {MOST_IN_BATCH}")
                })?)
            }
            _ => None,
        };
        let event_time_ms = match text(EVENT_TIME) {
            None => None,
            Some(time) => {
                let time: Timestamp =
                    time.parse().map_err(|error| format!("{EVENT_TIME}: {error}"))?;
                Some(time.as_millisecond()).filter(|time| *time > 0)
            }
        };
        let is_true = |name: &str| text(name).is_some_and(|value| value == "true");
        let end = match text(ABORTED).is_some() {
            true if is_true(ABORTED) => End::Aborted,
            true if is_true(UNCOMMITTED) => End::Undecided,
            _ => End::Committed,
        };
        let key = text(PARTITION_KEY).map(|key| batch::plain_key(key, is_true(KEY_IS_BASE64)));
        let marker = text(MARKER).is_some();
        let chunk = Chunk::of(text)?;
        Ok(Self { properties, key, event_time_ms, batch, marker, end, chunk })
    }

    /// From the `MessageMetadata` of an entry that a reader received, which is thus committed.
    /// `None` for a marker, a chunk or an encrypted entry.
    pub fn delivered(metadata: &[(u64, Value<'_>)]) -> Option<Self> {
        if metadata.iter().any(|(field, _)| matches!(field, 13 | 20 | 27)) {
            return None;
        }
        let properties = protobuf::pieces(metadata, 4).map(protobuf::key_value);
        let event_time = protobuf::number(metadata, 12).map(u64::cast_signed);
        Some(Self {
            properties: properties.collect::<Option<_>>()?,
            key: key_of(metadata),
            event_time_ms: event_time.filter(|time| *time > 0),
            batch: protobuf::number(metadata, 11).map(|count| count as usize),
            ..Self::default()
        })
    }

    /// Whether nobody can say yet if its messages will ever be given to readers.
    pub fn is_undecided(&self) -> bool {
        self.end == End::Undecided && !self.marker
    }
}

/// Jetty writes header values as ISO 8859-1 and puts a space for every character beyond it.
pub(super) fn latin1(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(*byte)).collect()
}

/// The messages of an entry, in their order; none for a marker.
pub(super) fn messages(
    role: TopicRole,
    topic: &str,
    id: EntryId,
    head: EntryHead,
    body: &[u8],
) -> Result<Vec<LogEntry>, String> {
    if head.marker {
        return Ok(Vec::new());
    }
    let aborted = head.end == End::Aborted;
    let mut found: Vec<LogEntry> = match head.batch {
        None => {
            let EntryHead { properties, key, event_time_ms, .. } = head;
            let message = InBatch { properties, key, event_time_ms, payload: body };
            vec![log_entry(role, topic, id, None, message)]
        }
        Some(count) => {
            let batch = batch::batch(body, count).ok_or_else(|| {
                format!("{}:{}: malformed batch: expected {count} messages", id.0, id.1)
            })?;
            let one = |(message, index)| log_entry(role, topic, id, Some(index), message);
            batch.into_iter().zip(0..).map(one).collect()
        }
    };
    found.iter_mut().for_each(|entry| entry.aborted = aborted);
    Ok(found)
}

fn log_entry(
    role: TopicRole,
    topic: &str,
    (ledger, entry): EntryId,
    batch: Option<i32>,
    message: InBatch<'_>,
) -> LogEntry {
    let InBatch { properties, key, event_time_ms, payload } = message;
    LogEntry {
        topic: role,
        // The trait leaves it to the caller to say why it reads.
        why: ReadWhy::During,
        position: Position {
            topic: topic.to_owned(),
            place: Place::Entry { ledger, entry, batch },
        },
        event: event_of(properties.get(EVENT_ID), key.as_deref().unwrap_or("").as_bytes(), payload),
        key,
        event_time_ms,
        payload_sha256: sha256_of(payload),
        payload_bytes: payload.len() as u64,
        aborted: false,
        properties,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use reqwest::header::{HeaderName, HeaderValue};

    use super::*;

    fn head(headers: &[(&'static str, &[u8])]) -> Result<EntryHead, String> {
        let map = headers.iter().map(|(name, value)| {
            (HeaderName::from_static(name), HeaderValue::from_bytes(value).unwrap())
        });
        EntryHead::of(&map.collect())
    }

    fn read(head: EntryHead, body: &[u8]) -> Result<Vec<LogEntry>, String> {
        messages(TopicRole::Source, "public/u/orders", (3, 7), head, body)
    }

    #[test]
    fn a_single_message_is_read() {
        // As a 4.2.4 server answered: ü is one byte, and \u003d stands for =.
        let json = b"{\"ce_id\":\"e-1\",\"Odd:\xfc\\n\":\"a\\r\\nb \\\"x\\\"\\u003d\"}";
        let time = (EVENT_TIME, &b"2026-12-17T06:58:45.123+01:00"[..]);
        let head = head(&[(PROPERTIES, json), (PARTITION_KEY, b"k-\xfc 1"), time]).unwrap();
        let [entry] = read(head, b"{}").unwrap().try_into().unwrap();
        assert_eq!(entry.event.as_deref(), Some("e-1"));
        assert_eq!(entry.key.as_deref(), Some("k-ü 1"));
        assert_eq!(entry.properties["Odd:ü\n"], "a\r\nb \"x\"=");
        assert_eq!(entry.position.to_string(), "public/u/orders/3:7");
        assert_eq!(entry.payload_bytes, 2);
        assert_eq!(entry.event_time_ms, Some(1_797_487_125_123));
    }

    #[test]
    fn a_key_of_bytes_names_its_event() {
        let head = head(&[(PARTITION_KEY, b"ZS0wMDA3LXUwYWJjZGVm"), (KEY_IS_BASE64, b"true")]);
        let [entry] = read(head.unwrap(), b"{}").unwrap().try_into().unwrap();
        assert_eq!(entry.key.as_deref(), Some("e-0007-u0abcdef"));
        assert_eq!(entry.event.as_deref(), Some("e-0007"));
    }

    #[test]
    fn a_batch_gives_each_of_its_messages() {
        let head = head(&[(PROPERTIES, b"{}"), (PARTITION_KEY, b"k10"), (BATCH, b"2")]).unwrap();
        let mut body = Vec::new();
        for n in [b'1', b'2'] {
            // properties { key: "ce_id" value: "eN" }, payload_size: 1, event_time: 9
            let meta = [10, 11, 10, 5, b'c', b'e', b'_', b'i', b'd', 18, 2, b'e', n, 24, 1, 40, 9];
            body.extend(17_u32.to_be_bytes());
            body.extend(meta);
            body.push(n);
        }
        let entries = read(head, &body).unwrap();
        let ids: Vec<_> = entries.iter().map(|e| e.event.as_deref().unwrap()).collect();
        assert_eq!(ids, ["e1", "e2"]);
        assert_eq!(entries[1].position.to_string(), "public/u/orders/3:7:1");
        assert_eq!(entries[1].event_time_ms, Some(9));
        assert_eq!(entries[1].key, None, "the entry's key is that of its first message only");
    }

    #[test]
    fn a_message_in_chunks_is_whole_with_the_last_of_them() {
        let chunk = |message: &'static [u8], n: &'static [u8]| {
            head(&[(MESSAGE, message), (CHUNKS, b"2"), (CHUNK, n)]).unwrap()
        };
        let mut chunks = Chunks::default();
        let mut join = |head: &EntryHead, body: &[u8]| chunks.join(head, body.to_vec());
        assert_eq!(join(&chunk(b"a", b"0"), b"one "), None);
        assert_eq!(join(&chunk(b"b", b"1"), b"torso"), None);
        assert_eq!(join(&head(&[]).unwrap(), b"plain"), Some(b"plain".to_vec()));
        assert_eq!(join(&chunk(b"a", b"1"), b"two"), Some(b"one two".to_vec()));
        assert!(head(&[(MESSAGE, b"a"), (CHUNKS, b"x")]).is_err());
    }

    #[test]
    fn what_is_malformed_is_an_error() {
        assert!(head(&[(PROPERTIES, b"{\"a\":")]).is_err());
        assert!(head(&[(PROPERTIES, b"[1]")]).is_err());
        assert!(head(&[(EVENT_TIME, b"yesterday")]).is_err());
        for count in [&b"-1"[..], b"x", b"", b"99999999"] {
            assert!(head(&[(BATCH, count)]).is_err());
        }
        assert!(read(head(&[(BATCH, b"3")]).unwrap(), b"abc").is_err());
    }

    #[test]
    fn messages_end_as_their_transaction_does() {
        let of = |aborted: &[u8], uncommitted: &[u8]| {
            head(&[(ABORTED, aborted), (UNCOMMITTED, uncommitted)]).unwrap()
        };
        let is_aborted = |head| read(head, b"{}").unwrap()[0].aborted;
        assert!(is_aborted(of(b"true", b"false")));
        assert!(!is_aborted(of(b"false", b"false")));
        assert!(of(b"false", b"true").is_undecided());
        // Behind an open transaction it is known all the same.
        assert!(!of(b"true", b"true").is_undecided());
        let plain = head(&[(UNCOMMITTED, b"true")]).unwrap();
        assert!(!plain.is_undecided() && !is_aborted(plain));
        let marker = head(&[(MARKER, b"22"), (ABORTED, b"false"), (UNCOMMITTED, b"true")]);
        assert!(!marker.unwrap().is_undecided());
    }

    #[test]
    fn markers_are_no_messages_and_secrets_stay_whole() {
        assert_eq!(read(head(&[(MARKER, b"22")]).unwrap(), b"x"), Ok(vec![]));
        let sealed = head(&[(BATCH, b"3"), (ENCRYPTED, b"true")]).unwrap();
        assert_eq!(read(sealed, b"abc").unwrap().len(), 1);
    }
}
