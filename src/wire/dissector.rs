//! What a protocol implements, so that the proxy can split its traffic and inject errors.

use std::collections::HashSet;

use super::operation::{InterceptedFrame, Meaning};
use super::{
    Direction, EventIndex, Frame, FrameSummary, Resource, SqlError, is_delivery, primitives,
};
use crate::names::client_setting::ClientSetting;

pub(crate) enum FrameLength {
    NeedsMoreBytes,
    /// Includes the length prefix.
    Bytes(usize),
    /// There are no more frames, in either direction.
    Encrypted,
}

#[derive(Debug, Default)]
pub(crate) struct ParsedFrame {
    pub kind: String,
    pub id: Option<u64>,
    /// A message without an event id is an empty string.
    pub events: Vec<String>,
    pub resources: Vec<Resource>,
    pub meaning: Meaning,
}

impl ParsedFrame {
    pub(crate) fn of_kind(kind: &str) -> Self {
        Self { kind: kind.to_owned(), ..Self::default() }
    }

    pub(super) fn into_frame(mut self, bytes: &[u8]) -> InterceptedFrame {
        self.events.retain(|event| !event.is_empty());
        // Remove duplicates, except in a delivery: two copies in one fetch are two deliveries.
        if self.events.len() > 1 && !is_delivery(&self.kind) {
            let mut seen = HashSet::with_capacity(self.events.len());
            let is_first: Vec<bool> = self.events.iter().map(|event| seen.insert(event)).collect();
            let mut is_first = is_first.into_iter();
            self.events.retain(|_| is_first.next() == Some(true));
        }
        let frame =
            Frame { kind: self.kind, id: self.id, events: self.events, bytes: bytes.to_vec() };
        InterceptedFrame { frame, meaning: self.meaning }
    }
}

/// A change to a server's response, which hides that the proxy has replaced its request.
pub(crate) enum Rewrite {
    Replace(Vec<u8>),
    Hide,
}

/// Parses one protocol on one connection, in bounded memory.
pub(crate) trait Dissector: Send {
    /// The length of the frame that starts at `bytes`. The default reads the four-byte prefix that
    /// Kafka and Pulsar use.
    fn frame_length(&self, _direction: Direction, mut bytes: &[u8]) -> FrameLength {
        if is_tls_handshake(bytes) {
            return FrameLength::Encrypted;
        }
        match primitives::take_length(&mut bytes) {
            Some(length) => FrameLength::Bytes(length.saturating_add(4)),
            None => FrameLength::NeedsMoreBytes,
        }
    }

    /// The kind that `parse` will return, if the start of the frame is enough to know it.
    fn peek_kind(&self, _direction: Direction, _frame_start: &[u8]) -> Option<String> {
        None
    }

    /// Describes an error response before it is parsed, with the events of the failed request.
    fn error_summary(&self, _response: &[u8]) -> Option<FrameSummary> {
        None
    }

    /// Parses a complete frame. Returns `None` if it is malformed or unknown.
    fn parse(
        &mut self,
        direction: Direction,
        frame: &[u8],
        index: &mut EventIndex,
    ) -> Option<ParsedFrame>;

    /// See `ConnectionParser::take_settings`.
    fn take_settings(&mut self) -> Vec<ClientSetting> {
        Vec::new()
    }

    /// See `ConnectionParser::success_response`.
    fn success_response(&self, _request: &[u8]) -> Option<Vec<u8>> {
        None
    }

    /// Makes a request fail on both sides, and returns the bytes to send in its place. The request
    /// has been parsed, and so have those that arrived with it. A store gives its nearest error,
    /// and parses that response with the id `SqlError::RESPONSE_ID`.
    fn inject_sql_error(&mut self, _request: &Frame, _error: SqlError) -> Option<Vec<u8>> {
        None
    }

    /// Like `inject_sql_error`, for a missing permission. Only PostgreSQL supports it.
    fn deny(&mut self, _request: &Frame) -> Option<Vec<u8>> {
        None
    }

    /// Whether a store has uncommitted writes of this connection, or has yet to answer a write.
    fn has_open_work(&self) -> bool {
        false
    }

    /// Completes a request that relies on an earlier one, which `inject_sql_error` has replaced.
    fn rewrite_request(&mut self, _request: &[u8]) -> Option<Vec<u8>> {
        None
    }

    /// Sees each complete response before `parse`, and may change it after `inject_sql_error`.
    fn rewrite_response(&mut self, _response: &[u8]) -> Option<Rewrite> {
        None
    }
}

/// No valid frame length starts with these bytes.
pub(crate) fn is_tls_handshake(bytes: &[u8]) -> bool {
    bytes.starts_with(&[0x16, 0x03])
}
