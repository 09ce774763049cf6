//! PostgreSQL's protocol, version 3: a letter and a length, but for the first messages of a client.
//! Frames of one connection come in; names of both sides' messages come out, transactions by name.

mod ids;
mod session;
mod sql;

use self::session::Session;
use super::fields::{array, size};
use super::known::Known;
use super::{Content, Dissector, Frame, Length, OTHER, Way, is_tls};
use crate::names::STATEMENT;

/// Messages of clients by their letters, as the protocol's documentation names them.
const QUESTIONS: &[(u8, &str)] = &[
    (b'B', "Bind"),
    (b'C', "Close"),
    (b'D', "Describe"),
    (b'E', "Execute"),
    (b'F', "FunctionCall"),
    (b'H', "Flush"),
    (b'P', "Parse"),
    (b'Q', "Query"),
    (b'S', "Sync"),
    (b'X', "Terminate"),
    (b'c', "CopyDone"),
    (b'd', "CopyData"),
    (b'f', "CopyFail"),
    (b'p', "PasswordMessage"),
];

/// Messages of servers.
const ANSWERS: &[(u8, &str)] = &[
    (b'1', "ParseComplete"),
    (b'2', "BindComplete"),
    (b'3', "CloseComplete"),
    (b'A', "NotificationResponse"),
    (b'C', "CommandComplete"),
    (b'D', "DataRow"),
    (b'E', "ErrorResponse"),
    (b'G', "CopyInResponse"),
    (b'H', "CopyOutResponse"),
    (b'I', "EmptyQueryResponse"),
    (b'K', "BackendKeyData"),
    (b'N', "NoticeResponse"),
    (b'R', "Authentication"),
    (b'S', "ParameterStatus"),
    (b'T', "RowDescription"),
    (b'V', "FunctionCallResponse"),
    (b'Z', "ReadyForQuery"),
    (b'n', "NoData"),
    (b's', "PortalSuspended"),
    (b't', "ParameterDescription"),
    (b'v', "NegotiateProtocolVersion"),
];

/// Messages without a letter, and what answers two of them.
const FIRST: [&str; 5] =
    ["CancelRequest", "SSLRequest", "GSSENCRequest", "StartupMessage", "EncryptionResponse"];

/// Names that a suite may ask for.
pub(super) fn kinds() -> impl Iterator<Item = String> {
    let letters = QUESTIONS.iter().chain(ANSWERS).map(|(_, name)| *name);
    letters.chain(session::KINDS).chain(FIRST).chain([STATEMENT]).map(str::to_owned)
}

/// Whether a frame carries SQL that may change the schema.
#[cfg_attr(not(feature = "servers"), allow(dead_code))]
pub(crate) fn changes_schema(frame: &Frame) -> bool {
    let mut strings = frame.bytes.get(5..).unwrap_or_default().split(|byte| *byte == 0);
    let sql = match frame.kind.split('+').next() {
        Some("Query") => strings.next(),
        // The statement's name comes first.
        Some("Parse") => strings.nth(1),
        _ => None,
    };
    sql.is_some_and(sql::changes_schema)
}

/// What one connection has said so far.
#[derive(Debug, Default)]
pub(super) struct Postgres {
    /// The client has introduced itself: from then on its messages have letters.
    started: bool,
    /// The client wants encryption; one letter answers.
    asked: bool,
    encrypted: bool,
    session: Session,
}

impl Dissector for Postgres {
    fn length(&self, way: Way, bytes: &[u8]) -> Length {
        if self.encrypted || is_tls(bytes) {
            return Length::Encrypted;
        }
        let letter = match way {
            Way::ToServer if !self.started => 0,
            Way::ToWorker if self.asked && matches!(bytes.first(), Some(b'S' | b'N' | b'G')) => {
                return Length::Whole(1);
            }
            _ => 1,
        };
        // The length counts itself; less than that is no frame of this protocol.
        let size = bytes.get(letter..).and_then(|mut rest| size(&mut rest));
        size.map_or(Length::Unknown, |size| Length::Whole(letter + size.max(4)))
    }

    fn read(&mut self, way: Way, frame: &[u8], _known: &mut Known) -> Content {
        let content = match way {
            Way::ToServer if !self.started => self.first(frame),
            Way::ToServer => self.question(frame),
            Way::ToWorker => self.answer(frame),
        };
        content.unwrap_or_else(|| Content::of(OTHER))
    }
}

impl Postgres {
    /// Messages before there is a session: a code stands in the place of a version.
    fn first(&mut self, frame: &[u8]) -> Option<Content> {
        let code = u32::from_be_bytes(array(&mut frame.get(4..)?)?);
        let name = match code {
            80_877_102 => "CancelRequest",
            80_877_103 => "SSLRequest",
            80_877_104 => "GSSENCRequest",
            _ => "StartupMessage",
        };
        self.asked = matches!(name, "SSLRequest" | "GSSENCRequest");
        self.started = name == "StartupMessage";
        Some(Content::of(name))
    }

    fn question(&mut self, frame: &[u8]) -> Option<Content> {
        self.session.request(*frame.first()?, frame.get(5..)?)
    }

    fn answer(&mut self, frame: &[u8]) -> Option<Content> {
        if self.asked && frame.len() == 1 {
            self.asked = false;
            self.encrypted = frame != b"N";
            return Some(Content::of("EncryptionResponse"));
        }
        Some(self.session.response(*frame.first()?, frame.get(5..)?))
    }
}

fn name(names: &[(u8, &'static str)], letter: u8) -> &'static str {
    names.iter().find(|(known, _)| *known == letter).map_or(OTHER, |(_, name)| name)
}
