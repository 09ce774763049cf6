//! Any protocol without a dissector of its own. The bytes that a client sends at once are a
//! request, and the server's next bytes are the response to all requests before them.

mod http;
#[cfg(test)]
mod tests;
mod verbs;

use std::mem::take;
use std::sync::LazyLock;

use regex::bytes::Regex;

use self::verbs::Verb;
use crate::names::event_id::decode_event_id;
use crate::names::interaction::{Operation, tcp};
use crate::wire::operation::{FrameOperation, Meaning, Side};
use crate::wire::{
    Direction, Dissector, EventIndex, Frame, FrameLength, ParsedFrame, find_events,
    is_tls_handshake,
};

pub(crate) const NAME: &str = "tcp";
const REQUEST_KIND: &str = "TcpRequest";
const RESPONSE_KIND: &str = "TcpResponse";
const MAX_EVENTS: usize = 1 << 12;
/// A protocol need not answer its requests.
const MAX_PENDING: usize = 64;
/// A longer request that is repeated may well be the same update for another event.
const MAX_HEARTBEAT_BYTES: usize = 16;
/// A TLS record of application data.
const TLS_DATA: [u8; 2] = [0x17, 0x03];

/// The type, the name and the low four bytes of a field.
static BSON_INTEGER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?s-u)[\x10\x12]\w+\x00.{4}").expect("a constant pattern"));

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    Http,
    Tls,
    Unknown,
}

#[derive(Default)]
pub(crate) struct OpaqueDissector {
    /// From the client's first bytes.
    format: Option<Format>,
    pending: Vec<FrameOperation>,
    /// The latest short request without a verb or an event.
    last_short_request: Vec<u8>,
    /// Whether the server has ever responded to a request for an event.
    has_answered: bool,
}

impl Dissector for OpaqueDissector {
    fn frame_length(&self, direction: Direction, bytes: &[u8]) -> FrameLength {
        let is_http_request = direction == Direction::ToServer
            && self.format.is_none_or(|format| format == Format::Http);
        let declared = is_http_request.then(|| http::request_length(bytes)).flatten();
        FrameLength::Bytes(declared.unwrap_or(bytes.len()))
    }

    fn parse(
        &mut self,
        direction: Direction,
        frame: &[u8],
        _index: &mut EventIndex,
    ) -> Option<ParsedFrame> {
        match direction {
            Direction::ToServer => self.request(frame),
            Direction::ToWorker => self.response(frame),
        }
    }

    fn has_open_work(&self) -> bool {
        self.has_answered && self.pending.iter().any(|request| !request.events.is_empty())
    }
}

impl OpaqueDissector {
    /// `None` for a heartbeat, a login, or the rest of a long request.
    fn request(&mut self, bytes: &[u8]) -> Option<ParsedFrame> {
        let format = *self.format.get_or_insert_with(|| format_of(bytes));
        let (verb, events) = match format {
            Format::Http => {
                (http::verb(bytes), Vec::from_iter(find_events(bytes).take(MAX_EVENTS)))
            }
            Format::Tls if bytes.starts_with(&TLS_DATA) => (None, Vec::new()),
            Format::Tls => return None,
            Format::Unknown => (verbs::find(bytes), events_in(bytes)),
        };
        let (operation, method) = match verb {
            Some(Verb::Work(operation, method)) => (operation, method),
            Some(Verb::Session) if events.is_empty() => return None,
            None if events.is_empty() && (self.repeats(bytes) || !self.pending.is_empty()) => {
                return None;
            }
            _ if format == Format::Http => (Operation::Call, tcp::HTTP),
            _ => (Operation::Call, tcp::UNKNOWN_METHOD),
        };
        let request = FrameOperation {
            object: if events.is_empty() { tcp::WITHOUT_ID } else { tcp::WITH_ID }.to_owned(),
            method: method.to_owned(),
            ..FrameOperation::new(operation, Side::Request, &events)
        };
        if self.pending.len() == MAX_PENDING {
            self.pending.remove(0);
        }
        self.pending.push(request.clone());
        let statement = Some(method.to_owned());
        let meaning = Meaning { operations: vec![request], statement, ..Meaning::default() };
        Some(ParsedFrame { events, meaning, ..ParsedFrame::of_kind(REQUEST_KIND) })
    }

    fn response(&mut self, bytes: &[u8]) -> Option<ParsedFrame> {
        let is_heartbeat = bytes.len() <= MAX_HEARTBEAT_BYTES
            && (verbs::find(bytes) == Some(Verb::Session) || bytes == self.last_short_request);
        if is_heartbeat || http::is_interim_response(bytes) {
            return None;
        }
        let requests = take(&mut self.pending);
        let events = Vec::from_iter(requests.iter().flat_map(|request| request.events.clone()));
        self.has_answered |= !events.is_empty();
        let meaning = requests.into_iter().map(FrameOperation::into_response).collect();
        Some(ParsedFrame { events, meaning, ..ParsedFrame::of_kind(RESPONSE_KIND) })
    }

    /// Notes a request, and returns whether it is the heartbeat of a binary protocol.
    fn repeats(&mut self, request: &[u8]) -> bool {
        request.len() <= MAX_HEARTBEAT_BYTES
            && std::mem::replace(&mut self.last_short_request, request.to_vec()) == request
    }
}

pub(crate) fn has_parsed(frame: &Frame) -> bool {
    [REQUEST_KIND, RESPONSE_KIND].contains(&frame.kind.as_str())
}

fn format_of(first_request: &[u8]) -> Format {
    if is_tls_handshake(first_request) {
        Format::Tls
    } else if http::verb(first_request).is_some() {
        Format::Http
    } else {
        Format::Unknown
    }
}

/// Finds event ids in bytes, including those in UTF-16, as in TDS, and in the little-endian
/// integers of BSON.
fn events_in(bytes: &[u8]) -> Vec<String> {
    let integers = BSON_INTEGER.find_iter(bytes).filter_map(|field| {
        let value = u32::from_le_bytes(*field.as_bytes().last_chunk()?);
        decode_event_id(&value.to_be_bytes())
    });
    let mut events = Vec::from_iter(find_events(bytes).chain(integers).take(MAX_EVENTS));
    for start in 0..2 {
        let (units, _) = bytes.get(start..).unwrap_or_default().as_chunks();
        let text =
            Vec::from_iter(units.iter().map(|&[low, high]| if high == 0 { low } else { b' ' }));
        events.extend(find_events(&text).take(MAX_EVENTS));
    }
    events
}
