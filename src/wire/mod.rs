//! The frames of a connection: what each protocol message is, and which events it is about.
//! Bytes of both directions come in, split anywhere; the same bytes come out, in whole frames where
//! somebody wants to see them.
//! It must never change a byte, trust a length, or lose what it does not understand.

mod error;
mod exchange;
mod fields;
mod handling;
mod kafka;
mod known;
mod packed;
mod postgres;
pub(crate) mod pulsar;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub use error::BrokerError;
pub(crate) use error::Failing;
pub use exchange::{answer_to, is_background};
pub(crate) use exchange::{is_acknowledgment, is_delivery};
pub(crate) use handling::Handling;
pub use known::Known;
#[cfg(feature = "servers")]
pub(crate) use postgres::changes_schema;
pub use pulsar::batch;
#[cfg(feature = "servers")]
pub(crate) use pulsar::protobuf;

use crate::names::ServerKind;

/// The longest frame that is waited for. Pulsar's are at most 5 MiB by default, Kafka's a batch.
pub const FRAME_MAX: usize = 64 << 20;

/// The property or header in which a message carries the id of its event.
pub const EVENT_ID: &str = "ce_id";

/// Kind of bytes that are encrypted: they pass as they come, and nothing can be known of them.
pub const TLS: &str = "TLS";

/// Kind of a frame that its dissector does not know.
pub const OTHER: &str = "other";

/// Where bytes go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Way {
    ToServer,
    ToWorker,
}

/// One protocol message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// Its name in its own protocol, as `SendReceipt`, `OffsetCommitRequest`, `CommitComplete`.
    pub kind: String,
    /// Correlation, request or sequence id, where it has one.
    pub id: Option<u64>,
    /// Ids of the events that it carries, confirms or acknowledges. PostgreSQL
    /// has no place for them: there it is every event that the open transaction has mentioned.
    pub events: Vec<String>,
    /// The whole frame, as it came.
    pub bytes: Vec<u8>,
}

/// What was read of a frame that is about events, whatever became of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Glimpse {
    pub kind: String,
    pub events: Vec<String>,
    pub bytes: usize,
}

/// A topic or group that a client has asked a broker for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    Topic(String),
    /// A Kafka group or a Pulsar subscription.
    Group(String),
}

/// Glimpses that wait for somebody who takes them; there is none in most places.
const GLIMPSES_MAX: usize = 1 << 10;

/// A frame is longer than anything that the protocol has; the connection cannot be followed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("frame size of {length} bytes exceeds the limit of {FRAME_MAX}")]
pub struct TooLong {
    pub length: usize,
}

/// What a dissector says of the bytes at the beginning of a frame.
enum Length {
    /// Too few to tell.
    Unknown,
    /// So many bytes, those of the length itself included.
    Whole(usize),
    /// No frames from here on, in neither direction.
    Encrypted,
}

/// What a dissector finds in a whole frame. An event without an id is an empty text.
#[derive(Debug, Default)]
struct Content {
    kind: String,
    id: Option<u64>,
    events: Vec<String>,
    resources: Vec<Resource>,
}

impl Content {
    fn of(kind: &str) -> Self {
        Self { kind: kind.to_owned(), ..Self::default() }
    }

    fn into_frame(mut self, bytes: &[u8]) -> Frame {
        self.events.retain(|event| !event.is_empty());
        // Two copies in one fetch are two deliveries.
        if self.events.len() > 1 && !is_delivery(&self.kind) {
            let mut seen = std::collections::HashSet::with_capacity(self.events.len());
            let is_first: Vec<bool> = self.events.iter().map(|event| seen.insert(event)).collect();
            let mut is_first = is_first.into_iter();
            self.events.retain(|_| is_first.next() == Some(true));
        }
        Frame { kind: self.kind, id: self.id, events: self.events, bytes: bytes.to_vec() }
    }
}

/// One protocol. What it remembers of a connection is bounded.
trait Dissector: Send {
    /// How long the frame is that begins here.
    fn length(&self, way: Way, bytes: &[u8]) -> Length;
    /// What `read` will call the frame that begins here, where its beginning tells it.
    fn kind(&self, _way: Way, _beginning: &[u8]) -> Option<String> {
        None
    }
    /// What a whole frame is; `other` if it cannot be read.
    fn read(&mut self, way: Way, frame: &[u8], known: &mut Known) -> Content;
    /// What a server says that did what a frame asks; empty where it says nothing, and `None` where
    /// that is not known.
    fn answer(&self, _frame: &[u8]) -> Option<Vec<u8>> {
        None
    }
}

/// Every name that a frame of such a server can have.
pub fn kinds(server: ServerKind) -> Vec<String> {
    match server {
        ServerKind::Kafka => kafka::kinds().collect(),
        ServerKind::Pulsar => pulsar::kinds().collect(),
        ServerKind::Postgres => postgres::kinds().collect(),
    }
}

/// Names of the frames that `Conversation::answer` knows.
pub fn answered(server: ServerKind) -> Vec<String> {
    match server {
        ServerKind::Kafka => kafka::answered().collect(),
        ServerKind::Pulsar => pulsar::answered().collect(),
        ServerKind::Postgres => Vec::new(),
    }
}

/// Why frames are told apart no more.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Sight {
    Clear,
    Encrypted,
    Lost(TooLong),
}

/// One connection, followed in both directions.
pub struct Conversation {
    server: ServerKind,
    dissector: Box<dyn Dissector>,
    /// Kinds of frames that may not go on before somebody has seen them.
    wanted: BTreeSet<String>,
    heard: [Heard; 2],
    glimpses: Vec<Glimpse>,
    resources: Vec<Resource>,
    /// Error responses that will replace Kafka's own, by correlation id.
    errors: BTreeMap<u32, Vec<u8>>,
    sight: Sight,
}

/// What one direction has said and nobody has read yet. It begins with a frame.
#[derive(Default)]
struct Heard {
    bytes: Vec<u8>,
    /// So many of them have gone on already.
    gone: usize,
}

impl fmt::Debug for Conversation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Conversation").field("sight", &self.sight).finish_non_exhaustive()
    }
}

impl Conversation {
    /// The beginning of a connection to such a server, of which frames of these kinds are wanted.
    pub fn with(server: ServerKind, wanted: BTreeSet<String>) -> Self {
        let dissector: Box<dyn Dissector> = match server {
            ServerKind::Kafka => Box::<kafka::Kafka>::default(),
            ServerKind::Pulsar => Box::<pulsar::Pulsar>::default(),
            ServerKind::Postgres => Box::<postgres::Postgres>::default(),
        };
        let (heard, glimpses, resources, errors) = Default::default();
        Self { server, dissector, wanted, heard, glimpses, resources, errors, sight: Sight::Clear }
    }

    /// Takes the next bytes of a direction, and gives those that may go on at once: they belong to
    /// frames that nobody wants. `frames` has to follow before anything else is heard, or answers
    /// cannot be matched to their questions.
    pub fn hear(&mut self, way: Way, bytes: &[u8]) -> &[u8] {
        let heard = &mut self.heard[way as usize];
        heard.bytes.extend_from_slice(bytes);
        let mut free = 0;
        while self.sight == Sight::Clear
            && let Some(rest) = heard.bytes.get(free..).filter(|rest| !rest.is_empty())
            && let Length::Whole(length @ ..=FRAME_MAX) = self.dissector.length(way, rest)
            && let Some(kind) = self.dissector.kind(way, &rest[..length.min(rest.len())])
            && !self.wanted.contains(&kind)
            && (way == Way::ToServer
                || kafka::response_id(rest).is_none_or(|id| !self.errors.contains_key(&id)))
        {
            free += length;
        }
        let gone = heard.gone;
        heard.gone = free.min(heard.bytes.len()).max(gone);
        &heard.bytes[gone..heard.gone]
    }

    /// Reads all whole frames; those that have not gone on come out, in their order. Once bytes are
    /// encrypted, or a frame was too long, whatever comes is a frame as it comes.
    pub fn frames(&mut self, way: Way, known: &mut Known) -> Vec<Frame> {
        let mut heard = std::mem::take(&mut self.heard[way as usize]);
        let mut frames = Vec::new();
        let mut at = 0;
        while let Some(length) = self.length(way, &heard.bytes[at..]) {
            let Some(frame) = heard.bytes.get(at..at + length) else { break };
            let id = kafka::response_id(frame).filter(|_| way == Way::ToWorker);
            let error = id.and_then(|id| self.errors.remove(&id));
            let frame = error.as_deref().unwrap_or(frame);
            let mut content = self.read(way, frame, known);
            self.resources.append(&mut content.resources);
            self.resources.truncate(GLIMPSES_MAX);
            if !content.events.is_empty() && self.glimpses.len() < GLIMPSES_MAX {
                let (kind, events) = (content.kind.clone(), content.events.clone());
                self.glimpses.push(Glimpse { kind, events, bytes: length });
            }
            let gone = heard.gone.saturating_sub(at);
            if let Some(left) = frame.get(gone..).filter(|left| !left.is_empty()) {
                frames.push(content.into_frame(left));
            }
            at += length;
        }
        heard.bytes.drain(..at);
        heard.gone = heard.gone.saturating_sub(at);
        self.heard[way as usize] = heard;
        frames
    }

    /// The frames about events that `frames` has read since the last time.
    pub fn glimpses(&mut self) -> Vec<Glimpse> {
        std::mem::take(&mut self.glimpses)
    }

    /// The topics and groups that `frames` has read since the last time.
    pub(crate) fn resources(&mut self) -> Vec<Resource> {
        std::mem::take(&mut self.resources)
    }

    /// Whether a frame has gone on without its end, so that nothing may come in between.
    pub fn is_midway(&self, way: Way) -> bool {
        self.heard[way as usize].gone > 0
    }

    /// What a server says that did what this frame asks, for one that never gets it. Empty where it
    /// says nothing; `None` for frames that are not `answered`.
    pub fn answer(&self, frame: &Frame) -> Option<Vec<u8>> {
        let is_answered = answered(self.server).contains(&frame.kind);
        is_answered.then(|| self.dissector.answer(&frame.bytes)).flatten()
    }

    /// Makes a request fail, unless the error does not fit it.
    pub(crate) fn fail(&mut self, request: &Frame, error: BrokerError) -> Option<Failing> {
        let response = error.response(request)?;
        if self.server != ServerKind::Kafka {
            return Some(Failing::Response(response));
        }
        // Kafka clients require responses in the order of their requests.
        let id = kafka::response_id(&response)?;
        self.errors.insert(id, response);
        Some(Failing::Request(match error.is_applied() {
            true => request.bytes.clone(),
            false => kafka::placeholder(id),
        }))
    }

    /// What has not gone on of a frame that will not be completed, because the connection ends.
    pub fn rest(&mut self, way: Way) -> Vec<u8> {
        let Heard { bytes, gone } = std::mem::take(&mut self.heard[way as usize]);
        bytes[gone..].to_vec()
    }

    /// The frame that was too long to be followed, if there was one.
    pub fn lost(&self) -> Option<&TooLong> {
        match &self.sight {
            Sight::Lost(error) => Some(error),
            Sight::Clear | Sight::Encrypted => None,
        }
    }

    /// How many bytes the next frame has; nothing while that cannot be told.
    fn length(&mut self, way: Way, rest: &[u8]) -> Option<usize> {
        if rest.is_empty() {
            return None;
        }
        if self.sight == Sight::Clear {
            match self.dissector.length(way, rest) {
                Length::Unknown => return None,
                Length::Whole(length) if length <= FRAME_MAX => return Some(length),
                Length::Whole(length) => self.sight = Sight::Lost(TooLong { length }),
                Length::Encrypted => self.sight = Sight::Encrypted,
            }
        }
        Some(rest.len())
    }

    fn read(&mut self, way: Way, frame: &[u8], known: &mut Known) -> Content {
        match self.sight {
            Sight::Clear => self.dissector.read(way, frame, known),
            Sight::Encrypted => Content::of(TLS),
            Sight::Lost(_) => Content::of(OTHER),
        }
    }
}

/// The first bytes of a TLS handshake, which no length of a frame begins with.
fn is_tls(bytes: &[u8]) -> bool {
    bytes.starts_with(&[0x16, 0x03])
}
