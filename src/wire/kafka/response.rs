//! Builds the response to a request in place of the broker: a success, or an error.

use super::acks;
use super::api::{Api, END_TXN, FETCH, HEARTBEAT, OFFSET_COMMIT, PRODUCE, TXN_OFFSET_COMMIT};
use super::body::BodyReader;
use crate::wire::{BrokerError, EventIndex};

/// The requests whose success response the proxy can fake.
pub const FAKEABLE_APIS: [i16; 2] = [PRODUCE, OFFSET_COMMIT];

/// No topic in a test reaches this offset.
const FAKE_OFFSET: i64 = 1 << 40;

// Error codes that clients do not retry.
const ILLEGAL_GENERATION: u8 = 22;
const INVALID_COMMIT_OFFSET_SIZE: u8 = 28;
const TOPIC_AUTHORIZATION_FAILED: u8 = 29;
const GROUP_AUTHORIZATION_FAILED: u8 = 30;
const INVALID_PRODUCER_ID_MAPPING: u8 = 49;
const TRANSACTION_ABORTABLE: u8 = 120;

/// What a response reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Success,
    Retriable(BrokerError),
    /// An error that the client passes to the application.
    Refused,
}

impl Outcome {
    fn error_code(self, api: Api, request: &[u8]) -> Option<u8> {
        Some(match self {
            Self::Success => 0,
            Self::Retriable(error) => error.code(),
            Self::Refused if api.key == PRODUCE => TOPIC_AUTHORIZATION_FAILED,
            // After these four, the application has to abort its transaction.
            Self::Refused if api.key == END_TXN && api.version >= 4 => TRANSACTION_ABORTABLE,
            Self::Refused if api.key == END_TXN => INVALID_PRODUCER_ID_MAPPING,
            Self::Refused if api.key == TXN_OFFSET_COMMIT && api.version >= 3 => ILLEGAL_GENERATION,
            Self::Refused if api.key == TXN_OFFSET_COMMIT => GROUP_AUTHORIZATION_FAILED,
            // This is the usual cause of a failed commit, but only classic groups have it.
            Self::Refused if is_classic_member(api, request)? => {
                BrokerError::RebalanceInProgress.code()
            }
            Self::Refused => INVALID_COMMIT_OFFSET_SIZE,
        })
    }
}

/// The response frame. It is empty if the client expects none, and `None` if the request is not
/// supported or cannot get the error.
pub fn build(api: Api, id: u32, rest: &[u8], outcome: Outcome) -> Option<Vec<u8>> {
    let request = BodyReader::of_request(api, rest)?;
    let error_code = outcome.error_code(api, rest)?;
    let error = match outcome {
        Outcome::Retriable(error) => Some(error),
        Outcome::Success | Outcome::Refused => None,
    };
    let bytes = id.to_be_bytes().to_vec();
    let mut response = ResponseWriter { request, bytes, error_code, retriable_error: error };
    response.end_struct();
    match api.key {
        PRODUCE if (3..=13).contains(&api.version) => {
            response.request.string()?; // transactional id
            let acks = response.request.i16()?;
            response.request.skip(4)?; // timeout
            if acks == 0 {
                return error.is_none().then(Vec::new);
            }
            let is_replication_error = !matches!(error, None | Some(BrokerError::NotLeader));
            if is_replication_error && acks != -1 {
                return None;
            }
            response.for_each_partition(|response| response.write_produce_result())?;
            response.bytes.extend([0; 4]); // throttle time
        }
        OFFSET_COMMIT if (2..=10).contains(&api.version) => {
            if error == Some(BrokerError::RebalanceInProgress) && !is_classic_member(api, rest)? {
                return None;
            }
            response.request.commit_group()?;
            response.write_since(3, &[0; 4]); // throttle time
            response.write_commit_results()?;
        }
        TXN_OFFSET_COMMIT if (0..=6).contains(&api.version) => {
            acks::txn_commit_ids(&mut response.request)?;
            response.bytes.extend([0; 4]); // throttle time
            response.write_commit_results()?;
        }
        END_TXN if acks::end_txn_request(api, rest).is_some_and(|(_, is_commit)| is_commit) => {
            response.bytes.extend([0; 4]); // throttle time
            response.write_error_code();
            response.write_since(5, &[0xff; 10]); // no new producer id or epoch
        }
        HEARTBEAT if (0..=4).contains(&api.version) => {
            response.write_since(1, &[0; 4]); // throttle time
            response.write_error_code();
        }
        FETCH if (4..=18).contains(&api.version) => response.write_failed_fetch()?,
        _ => return None,
    }
    response.end_struct();
    let length = u32::try_from(response.bytes.len()).ok()?;
    Some([&length.to_be_bytes(), &response.bytes[..]].concat())
}

/// A classic member's id is its client id and a UUID. Other members have at most a UUID.
fn is_classic_member(api: Api, commit_request: &[u8]) -> Option<bool> {
    let mut body = BodyReader::of_request(api, commit_request)?;
    body.string()?; // group id
    body.skip(4)?; // generation
    Some(body.string()?.len() > 36)
}

/// Whether a batch has a producer id and sequence number 0. A broker accepts any sequence from a
/// new producer, so the next batch would overtake a rejected first one and the retry would fail.
fn starts_sequence(batch: &[u8]) -> bool {
    let has_producer_id = batch.get(43).is_some_and(|sign_byte| *sign_byte < 0x80);
    has_producer_id && batch.get(53..57) == Some(&[0; 4][..])
}

/// Writes a response while it reads the request.
struct ResponseWriter<'a> {
    request: BodyReader<'a>,
    bytes: Vec<u8>,
    error_code: u8,
    retriable_error: Option<BrokerError>,
}

impl<'a> ResponseWriter<'a> {
    /// Reads a field of the request, and copies its bytes to the response.
    fn echo<T>(&mut self, read: impl FnOnce(&mut BodyReader<'a>) -> Option<T>) -> Option<T> {
        let before = self.request.rest;
        let value = read(&mut self.request)?;
        let length = before.len() - self.request.rest.len();
        self.bytes.extend_from_slice(&before[..length]);
        Some(value)
    }

    /// Echoes the request's topics and partitions. `write` adds the result for each partition.
    fn for_each_partition(&mut self, mut write: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        for _ in 0..self.echo(BodyReader::array_length)? {
            self.echo(|request| request.topic(&EventIndex::default()))?;
            for _ in 0..self.echo(BodyReader::array_length)? {
                self.echo(BodyReader::i32)?;
                write(self)?;
                self.request.skip_tags()?;
                self.end_struct();
            }
            self.request.skip_tags()?;
            self.end_struct();
        }
        Some(())
    }

    fn write_commit_results(&mut self) -> Option<()> {
        self.for_each_partition(|response| {
            response.request.commit_offset()?;
            response.write_error_code();
            Some(())
        })
    }

    fn write_error_code(&mut self) {
        self.bytes.extend([0, self.error_code]);
    }

    /// Writes a field that was added in `version`.
    fn write_since(&mut self, version: i16, field: &[u8]) {
        if self.request.api.version >= version {
            self.bytes.extend_from_slice(field);
        }
    }

    /// Fails every partition of a fetch. An incremental fetch may have none to fail.
    fn write_failed_fetch(&mut self) -> Option<()> {
        self.request.skip_fetch_limits()?;
        self.bytes.extend([0; 4]); // throttle time
        // No top-level error. Session id 0 makes the client start a new fetch session.
        self.write_since(7, &[0; 6]);
        let empty: &[u8] = if self.request.api.is_flexible() { &[1] } else { &[0; 4] };
        let mut has_partition = false;
        self.for_each_partition(|response| {
            has_partition = true;
            response.request.fetch_offset()?;
            response.write_error_code();
            // Three unknown offsets, no aborted transactions, no preferred replica, no records.
            response.bytes.extend([0xff; 16]);
            response.write_since(5, &[0xff; 8]);
            response.bytes.extend_from_slice(empty);
            response.write_since(11, &[0xff; 4]);
            response.bytes.extend_from_slice(empty);
            Some(())
        })?;
        has_partition.then_some(())
    }

    fn write_produce_result(&mut self) -> Option<()> {
        let batch = self.request.bytes()?;
        if self.retriable_error.is_some_and(|error| !error.is_applied()) && starts_sequence(batch) {
            return None;
        }
        self.write_error_code();
        let base_offset: i64 = if self.error_code == 0 { FAKE_OFFSET } else { -1 };
        self.bytes.extend(base_offset.to_be_bytes());
        self.bytes.extend((-1_i64).to_be_bytes()); // log append time
        self.write_since(5, &[0; 8]); // log start offset
        // No record errors, and a null error message.
        let is_flexible = self.request.api.is_flexible();
        let no_errors: &[u8] = if is_flexible { &[1, 0] } else { &[0, 0, 0, 0, 0xff, 0xff] };
        self.write_since(8, no_errors);
        Some(())
    }

    /// In the flexible encoding, a structure ends with its number of tagged fields.
    fn end_struct(&mut self) {
        if self.request.api.is_flexible() {
            self.bytes.push(0);
        }
    }
}
