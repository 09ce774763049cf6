//! Builds the response to a request in place of the broker: a success, or an error.

use super::super::BrokerError;
use super::super::known::Known;
use super::api::{Api, FETCH, HEARTBEAT, OFFSET_COMMIT, PRODUCE};
use super::body::Body;

/// Requests that can be answered.
pub const ANSWERED: [i16; 2] = [PRODUCE, OFFSET_COMMIT];

/// An offset at which nothing lies: no log of a test has so many records.
const NOWHERE: i64 = 1 << 40;

/// The whole answer; empty where the client wants none, and `None` if it cannot get the error.
pub fn to(api: Api, id: u32, rest: &[u8], error: Option<BrokerError>) -> Option<Vec<u8>> {
    let mut answer = Answer { asked: Body::of_question(api, rest)?, bytes: Vec::new(), error };
    answer.bytes.extend(id.to_be_bytes());
    answer.end();
    match api.key {
        PRODUCE if (3..=13).contains(&api.version) => {
            answer.asked.text()?;
            let acks = answer.asked.i16()?;
            answer.asked.skip(4)?;
            if acks == 0 {
                return error.is_none().then(Vec::new);
            }
            // The other errors are about replication.
            (acks == -1 || matches!(error, None | Some(BrokerError::NotLeader))).then_some(())?;
            answer.partitions(|answer| answer.written())?;
            answer.bytes.extend(0_i32.to_be_bytes());
        }
        OFFSET_COMMIT if (2..=10).contains(&api.version) => {
            if error == Some(BrokerError::RebalanceInProgress) {
                is_classic_member(Body::of_question(api, rest)?)?.then_some(())?;
            }
            answer.asked.member()?;
            if api.version >= 3 {
                answer.bytes.extend(0_i32.to_be_bytes());
            }
            answer.partitions(|answer| {
                answer.asked.position()?;
                answer.error_code();
                Some(())
            })?;
        }
        HEARTBEAT if (0..=4).contains(&api.version) => {
            answer.since(1, &[0; 4]);
            answer.error_code();
        }
        FETCH if (4..=18).contains(&api.version) => answer.fetch_failed()?,
        _ => return None,
    }
    answer.end();
    let length = u32::try_from(answer.bytes.len()).ok()?;
    Some([&length.to_be_bytes(), &answer.bytes[..]].concat())
}

/// A classic member's id is its client id and a UUID. Other members have at most a UUID.
fn is_classic_member(mut commit: Body<'_>) -> Option<bool> {
    commit.text()?;
    commit.skip(4)?;
    Some(commit.text()?.len() > 36)
}

/// Whether a batch has a producer id and sequence number 0. A broker accepts any sequence from a
/// new producer, so the next batch would overtake a rejected first one and the retry would fail.
fn starts_sequence(batch: &[u8]) -> bool {
    batch.get(43).is_some_and(|sign| *sign < 0x80) && batch.get(53..57) == Some(&[0; 4][..])
}

/// An answer that grows while its question is read.
struct Answer<'a> {
    asked: Body<'a>,
    bytes: Vec<u8>,
    error: Option<BrokerError>,
}

impl<'a> Answer<'a> {
    /// What stands here in the question stands here in the answer, too.
    fn copy<T>(&mut self, read: impl FnOnce(&mut Body<'a>) -> Option<T>) -> Option<T> {
        let before = self.asked.rest;
        let value = read(&mut self.asked)?;
        let size = before.len() - self.asked.rest.len();
        self.bytes.extend_from_slice(&before[..size]);
        Some(value)
    }

    /// Topics with their partitions, in the order of the question.
    fn partitions(&mut self, mut each: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        for _ in 0..self.copy(Body::items)? {
            self.copy(|asked| asked.topic(&Known::default()))?;
            for _ in 0..self.copy(Body::items)? {
                self.copy(Body::i32)?;
                each(self)?;
                self.asked.tags()?;
                self.end();
            }
            self.asked.tags()?;
            self.end();
        }
        Some(())
    }

    fn error_code(&mut self) {
        self.bytes.extend([0, self.error.map_or(0, BrokerError::code)]);
    }

    fn since(&mut self, version: i16, field: &[u8]) {
        if self.asked.api.version >= version {
            self.bytes.extend_from_slice(field);
        }
    }

    /// Fails every partition of a fetch. An incremental fetch may have none to fail.
    fn fetch_failed(&mut self) -> Option<()> {
        self.asked.fetch_limits()?;
        self.bytes.extend([0; 4]);
        // No top-level error. Session id 0 makes the client start a new fetch session.
        self.since(7, &[0; 6]);
        let mut has_partition = false;
        self.partitions(|answer| {
            has_partition = true;
            answer.asked.fetch_offset()?;
            let empty: &[u8] = if answer.asked.api.is_flexible() { &[1] } else { &[0; 4] };
            answer.error_code();
            // Three unknown offsets, no aborted transactions, no preferred replica, no records.
            answer.bytes.extend([0xff; 16]);
            answer.since(5, &[0xff; 8]);
            answer.bytes.extend_from_slice(empty);
            answer.since(11, &[0xff; 4]);
            answer.bytes.extend_from_slice(empty);
            Some(())
        })?;
        has_partition.then_some(())
    }

    /// The result for a partition's records: the error, their offset, no time, the log's beginning.
    fn written(&mut self) -> Option<()> {
        let batch = self.asked.blob()?;
        if self.error.is_some_and(|error| !error.is_applied()) && starts_sequence(batch) {
            return None;
        }
        self.error_code();
        self.bytes.extend(self.error.map_or(NOWHERE, |_| -1).to_be_bytes());
        self.bytes.extend((-1_i64).to_be_bytes());
        if self.asked.api.version >= 5 {
            self.bytes.extend(0_i64.to_be_bytes());
        }
        match (self.asked.api.version >= 8, self.asked.api.is_flexible()) {
            // An empty list of refused records, and no message.
            (true, true) => self.bytes.extend([1, 0]),
            (true, false) => self.bytes.extend([0, 0, 0, 0, 0xff, 0xff]),
            (false, _) => {}
        }
        Some(())
    }

    /// A structure ends: without further fields, where it could have some.
    fn end(&mut self) {
        if self.asked.api.is_flexible() {
            self.bytes.push(0);
        }
    }
}
