//! Splits Kafka, Pulsar and PostgreSQL traffic into frames, and finds the events in each frame.
//! The proxy uses this to inject a fault at a particular frame.
//!
//! Only lengths, headers and identifying fields are parsed. `prost` would need Pulsar's whole
//! schema, generated Kafka codecs reject newer versions, and neither handles partial frames.

pub(crate) mod catalog;
mod classify;
pub(crate) mod compression;
mod dissector;
mod error;
mod event_filter;
mod event_index;
pub(crate) mod generated_ids;
mod kafka;
pub(crate) mod name_use;
pub(crate) mod operation;
pub(crate) mod postgres;
pub(crate) mod primitives;
pub(crate) mod publish;
pub(crate) mod pulsar;
pub(crate) mod refusal;
mod seen_settings;
pub(crate) mod sql_tokens;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub(crate) use classify::{is_acknowledgment, is_background, is_delivery, response_kind_for};
pub(crate) use dissector::{Dissector, FrameLength, ParsedFrame, Rewrite, is_tls_handshake};
pub use error::BrokerError;
use error::Failure;
pub(crate) use error::{ErrorInjection, possible_error};
pub(crate) use event_filter::EventFrameFilter;
pub use event_index::EventIndex;
pub(crate) use kafka::{api_name as kafka_api_name, group_member_id, group_timeouts_ms};
use operation::InterceptedFrame;
pub(crate) use postgres::event_ids::find_events;
pub(crate) use postgres::{SqlError, changes_schema};
pub(crate) use pulsar::{batch, protobuf};

use crate::names::ServerKind;
use crate::names::client_setting::{ClientSetting, UntracedTraffic};

/// The largest frame that is buffered, in bytes. Pulsar's default limit is 5 MiB, and a Kafka frame
/// is about the size of a batch.
pub const FRAME_MAX: usize = 64 << 20;

/// The Kafka header or Pulsar property that holds a message's event id.
pub(crate) const EVENT_ID_HEADER: &str = "ce_id";

/// The frame kind of encrypted bytes, which are forwarded as they arrive.
pub const TLS_KIND: &str = "TLS";

/// The kind of a frame that cannot be parsed. It is still forwarded unchanged.
pub const UNKNOWN_KIND: &str = "other";

/// Bounds the queues of summaries and resources, which many callers never drain.
const QUEUE_MAX: usize = 1 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Direction {
    ToServer,
    ToWorker,
}

/// One protocol message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// The protocol's name for it, such as `SendReceipt` or `OffsetCommitRequest`.
    pub kind: String,
    /// The correlation, request or sequence id, if it has one.
    pub id: Option<u64>,
    /// The ids of the events that it carries, confirms or acknowledges. PostgreSQL has no field for
    /// them, so its frames list every event that the open transaction has mentioned.
    pub events: Vec<String>,
    pub bytes: Vec<u8>,
}

/// Describes a frame that has events, whether or not the frame was forwarded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameSummary {
    /// A PostgreSQL error also has its SQLSTATE here, as in `ErrorResponse+40P01`.
    pub kind: String,
    pub events: Vec<String>,
    /// The length of the frame.
    pub bytes: usize,
}

/// A topic or group that a client has named in a request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    Topic(String),
    /// A Kafka group or a Pulsar subscription.
    Group(String),
}

/// A frame exceeds `FRAME_MAX`, so the rest of its connection cannot be parsed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("frame size of {length} bytes exceeds the limit of {FRAME_MAX}")]
pub struct FrameTooLong {
    pub length: usize,
}

/// Every frame kind that a suite can name for this server.
pub fn frame_kinds(server: ServerKind) -> Vec<String> {
    match server {
        ServerKind::Kafka => kafka::frame_kinds().collect(),
        ServerKind::Pulsar => pulsar::frame_kinds().collect(),
        ServerKind::Postgres => postgres::frame_kinds().collect(),
    }
}

/// The request kinds whose success a fault can fake with `ConnectionParser::success_response`.
pub fn fakeable_kinds(server: ServerKind) -> Vec<String> {
    match server {
        ServerKind::Kafka => ["ProduceRequest", "OffsetCommitRequest"].map(String::from).into(),
        ServerKind::Pulsar => ["Send", "Ack"].map(String::from).into(),
        ServerKind::Postgres => Vec::new(),
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ParserState {
    Parsing,
    Encrypted,
    Oversized(FrameTooLong),
}

/// Splits both directions of one connection into frames. Input may be split at any byte.
pub struct ConnectionParser {
    /// `None` for a store of a Compose project.
    server: Option<ServerKind>,
    dissector: Box<dyn Dissector>,
    /// Frames of these kinds are not forwarded until the caller has seen them.
    held_kinds: BTreeSet<String>,
    /// One for each direction.
    buffers: [ReadBuffer; 2],
    summaries: Vec<FrameSummary>,
    resources: Vec<Resource>,
    /// Error responses that will replace Kafka's own, by correlation id.
    injected_errors: BTreeMap<u32, kafka::Replacement>,
    state: ParserState,
}

#[derive(Default)]
struct ReadBuffer {
    /// Unparsed bytes, which start at a frame boundary.
    bytes: Vec<u8>,
    /// How many of them have been forwarded already.
    forwarded: usize,
}

impl fmt::Debug for ConnectionParser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionParser").field("state", &self.state).finish_non_exhaustive()
    }
}

impl ConnectionParser {
    pub fn new(server: ServerKind, held_kinds: BTreeSet<String>) -> Self {
        let dissector: Box<dyn Dissector> = match server {
            ServerKind::Kafka => Box::<kafka::KafkaDissector>::default(),
            ServerKind::Pulsar => Box::<pulsar::PulsarDissector>::default(),
            ServerKind::Postgres => Box::<postgres::PostgresDissector>::default(),
        };
        Self { server: Some(server), held_kinds, ..Self::for_store(dissector) }
    }

    pub(crate) fn for_store(dissector: Box<dyn Dissector>) -> Self {
        Self {
            server: None,
            dissector,
            held_kinds: BTreeSet::new(),
            buffers: Default::default(),
            summaries: Vec::new(),
            resources: Vec::new(),
            injected_errors: BTreeMap::new(),
            state: ParserState::Parsing,
        }
    }

    /// Buffers `bytes` and returns those that can be forwarded at once. Call `parse_frames` before
    /// feeding more in either direction, or responses cannot be matched to their requests.
    pub fn feed(&mut self, direction: Direction, bytes: &[u8]) -> &[u8] {
        self.buffers[direction as usize].bytes.extend_from_slice(bytes);
        let mut end = 0;
        while let Some(rest) = self.buffers[direction as usize].bytes.get(end..)
            && let Some(length) = self.forwardable_length(direction, rest)
        {
            end += length;
        }
        let buffer = &mut self.buffers[direction as usize];
        let start = buffer.forwarded;
        buffer.forwarded = end.min(buffer.bytes.len()).max(start);
        &buffer.bytes[start..buffer.forwarded]
    }

    /// The length of the frame that starts at `rest`, if it is known not to be held or replaced.
    fn forwardable_length(&self, direction: Direction, rest: &[u8]) -> Option<usize> {
        if self.state != ParserState::Parsing || rest.is_empty() {
            return None;
        }
        let FrameLength::Bytes(length @ ..=FRAME_MAX) =
            self.dissector.frame_length(direction, rest)
        else {
            return None;
        };
        let kind = self.dissector.peek_kind(direction, &rest[..length.min(rest.len())])?;
        let is_replaced = direction == Direction::ToWorker
            && kafka::response_id(rest).is_some_and(|id| self.injected_errors.contains_key(&id));
        (!self.held_kinds.contains(&kind) && !is_replaced).then_some(length)
    }

    /// Parses all complete frames, and returns in order those that have not been forwarded. After a
    /// TLS handshake or an oversized frame, each chunk of input is returned as one frame.
    pub fn parse_frames(&mut self, direction: Direction, index: &mut EventIndex) -> Vec<Frame> {
        self.intercept(direction, index).into_iter().map(|held| held.frame).collect()
    }

    /// Like `parse_frames`, with the meaning of each frame.
    pub(crate) fn intercept(
        &mut self,
        direction: Direction,
        index: &mut EventIndex,
    ) -> Vec<InterceptedFrame> {
        let mut buffer = std::mem::take(&mut self.buffers[direction as usize]);
        let mut frames = Vec::new();
        let mut start = 0;
        while let Some(length) = self.next_frame_length(direction, &buffer.bytes[start..]) {
            let Some(frame) = buffer.bytes.get(start..start + length) else { break };
            let forwarded = buffer.forwarded.saturating_sub(start);
            start += length;
            let replacement = match self.rewrite(direction, frame) {
                Some(Rewrite::Hide) => continue,
                Some(Rewrite::Replace(replacement)) => Some(replacement),
                None => None,
            };
            let frame = replacement.as_deref().unwrap_or(frame);
            let mut parsed = self.parse(direction, frame, index);
            if replacement.is_some() && self.server == Some(ServerKind::Postgres) {
                parsed.id = Some(SqlError::RESPONSE_ID);
            }
            self.resources.append(&mut parsed.resources);
            self.resources.truncate(QUEUE_MAX);
            if !parsed.events.is_empty() && self.summaries.len() < QUEUE_MAX {
                let events = parsed.events.clone();
                self.summaries.push(FrameSummary {
                    kind: parsed.kind.clone(),
                    events,
                    bytes: length,
                });
            }
            if forwarded < frame.len() {
                frames.push(parsed.into_frame(&frame[forwarded..]));
            }
        }
        buffer.bytes.drain(..start);
        buffer.forwarded = buffer.forwarded.saturating_sub(start);
        self.buffers[direction as usize] = buffer;
        frames
    }

    fn rewrite(&mut self, direction: Direction, frame: &[u8]) -> Option<Rewrite> {
        if direction == Direction::ToServer {
            let is_frame = self.state == ParserState::Parsing;
            return is_frame.then(|| self.dissector.rewrite_request(frame))?.map(Rewrite::Replace);
        }
        let error = kafka::response_id(frame).and_then(|id| self.injected_errors.remove(&id));
        let response = error.and_then(|replacement| replacement.apply_to(frame));
        response.map(Rewrite::Replace).or_else(|| self.dissector.rewrite_response(frame))
    }

    /// Summaries of the frames with events that were parsed since the last call.
    pub fn take_summaries(&mut self) -> Vec<FrameSummary> {
        std::mem::take(&mut self.summaries)
    }

    /// The topics and groups in the frames that were parsed since the last call.
    pub(crate) fn take_resources(&mut self) -> Vec<Resource> {
        std::mem::take(&mut self.resources)
    }

    /// The client's settings that this connection has revealed since the last call. TLS and an
    /// oversized frame are reported each time.
    pub(crate) fn take_settings(&mut self) -> Vec<ClientSetting> {
        let mut settings = self.dissector.take_settings();
        let is_broker = matches!(self.server, Some(ServerKind::Kafka | ServerKind::Pulsar));
        match self.state {
            ParserState::Encrypted if is_broker => settings.push(ClientSetting::Tls),
            ParserState::Oversized(_) if is_broker => {
                settings.push(ClientSetting::Untraced(UntracedTraffic::Oversized));
            }
            _ => {}
        }
        settings
    }

    /// Whether a frame is partly forwarded, so that no other bytes may be inserted.
    pub(crate) fn is_mid_frame(&self, direction: Direction) -> bool {
        self.buffers[direction as usize].forwarded > 0
    }

    /// Fakes the server's success response to a request that it will never receive. The response is
    /// empty if the client expects none, and `None` if the request is not supported. Also answers a
    /// Pulsar subscription, which an overlap needs and no fault can name.
    pub fn success_response(&self, request: &Frame) -> Option<Vec<u8>> {
        let can_fake = |server| fakeable_kinds(server).contains(&request.kind);
        let is_supported = request.kind == "Subscribe" || self.server.is_some_and(can_fake);
        is_supported.then(|| self.dissector.success_response(&request.bytes))?
    }

    /// Makes a request fail, unless a real broker could not return this error for it.
    pub(crate) fn inject_error(
        &mut self,
        request: &Frame,
        error_name: &str,
    ) -> Option<(catalog::Effect, ErrorInjection)> {
        let (error, failure) = Failure::of(request, error_name)?;
        let injection = match failure {
            Failure::Pulsar(response) => ErrorInjection::Response(response),
            Failure::Kafka(failure) => {
                self.injected_errors.insert(failure.id, failure.replacement);
                ErrorInjection::Request(failure.request)
            }
        };
        Some((error.effect, injection))
    }

    /// Kafka clients require responses in the order of their requests, so an error has to replace a
    /// real response. Returns a request that only provokes one.
    pub(crate) fn replace_kafka_response(&mut self, response: Vec<u8>) -> Option<Vec<u8>> {
        let id = kafka::response_id(&response)?;
        self.injected_errors.insert(id, kafka::Replacement::Response(response));
        kafka::placeholder(id)
    }

    /// Makes a statement or a commit fail. Returns the request to send in its place.
    pub(crate) fn inject_sql_error(&mut self, request: &Frame, error: SqlError) -> Option<Vec<u8>> {
        self.dissector.inject_sql_error(request, error)
    }

    /// The same for a missing permission.
    pub(crate) fn deny(&mut self, request: &Frame) -> Option<Vec<u8>> {
        self.dissector.deny(request)
    }

    pub(crate) fn has_open_work(&self) -> bool {
        self.state == ParserState::Parsing && self.dissector.has_open_work()
    }

    /// From now on, frames of this kind are not forwarded until the caller has seen them.
    pub(crate) fn hold_kind(&mut self, kind: &str) {
        self.held_kinds.insert(kind.to_owned());
    }

    /// The unforwarded bytes of an incomplete frame, for when the connection closes.
    pub fn take_unforwarded(&mut self, direction: Direction) -> Vec<u8> {
        let buffer = std::mem::take(&mut self.buffers[direction as usize]);
        buffer.bytes[buffer.forwarded..].to_vec()
    }

    /// The oversized frame that ended parsing, if any.
    pub fn oversized_frame(&self) -> Option<&FrameTooLong> {
        match &self.state {
            ParserState::Oversized(error) => Some(error),
            ParserState::Parsing | ParserState::Encrypted => None,
        }
    }

    /// Returns `None` until enough bytes have arrived.
    fn next_frame_length(&mut self, direction: Direction, rest: &[u8]) -> Option<usize> {
        if rest.is_empty() {
            return None;
        }
        if self.state == ParserState::Parsing {
            self.state = match self.dissector.frame_length(direction, rest) {
                FrameLength::NeedsMoreBytes => return None,
                FrameLength::Bytes(length) if length <= FRAME_MAX => return Some(length),
                FrameLength::Bytes(length) => ParserState::Oversized(FrameTooLong { length }),
                FrameLength::Encrypted => ParserState::Encrypted,
            };
        }
        Some(rest.len())
    }

    fn parse(&mut self, direction: Direction, frame: &[u8], index: &mut EventIndex) -> ParsedFrame {
        if direction == Direction::ToWorker && self.summaries.len() < QUEUE_MAX {
            self.summaries.extend(self.dissector.error_summary(frame));
        }
        let parsed = match self.state {
            ParserState::Parsing => self.dissector.parse(direction, frame, index),
            ParserState::Encrypted => Some(ParsedFrame::of_kind(TLS_KIND)),
            ParserState::Oversized(_) => None,
        };
        parsed.unwrap_or_else(|| ParsedFrame::of_kind(UNKNOWN_KIND))
    }
}
