//! Parses version 3 of PostgreSQL's protocol. A message starts with a type byte and a length,
//! except during start-up, when the client's messages have no type byte.

pub(crate) mod access;
mod error;
pub(super) mod event_ids;
pub(crate) mod fallback;
mod session;
pub(crate) mod sql;
pub(crate) mod startup;
pub(crate) mod text;

use self::error::PendingError;
pub(crate) use self::error::SqlError;
use self::session::{Session, TRANSACTION_KINDS};
use super::classify::Traffic::{self, Background, Work};
use super::event_index::EventIndex;
use super::primitives::{take_array, take_length};
use super::{
    Direction, Dissector, Frame, FrameLength, FrameSummary, ParsedFrame, Rewrite, UNKNOWN_KIND,
    is_tls_handshake,
};
use crate::names::{SQL, STATEMENT};

/// Type bytes, and their names in the protocol's documentation.
const CLIENT_MESSAGES: &[(u8, &str, Traffic)] = &[
    (b'B', "Bind", Background),
    (b'C', "Close", Background),
    (b'D', "Describe", Background),
    (b'E', "Execute", Work),
    (b'F', "FunctionCall", Work),
    (b'H', "Flush", Background),
    (b'P', "Parse", Background),
    (b'Q', "Query", Work),
    (b'S', "Sync", Background),
    (b'X', "Terminate", Background),
    (b'c', "CopyDone", Work),
    (b'd', "CopyData", Work),
    (b'f', "CopyFail", Work),
    (b'p', "PasswordMessage", Background),
];

const SERVER_MESSAGES: &[(u8, &str, Traffic)] = &[
    (b'1', "ParseComplete", Background),
    (b'2', "BindComplete", Background),
    (b'3', "CloseComplete", Background),
    (b'A', "NotificationResponse", Background),
    (b'C', "CommandComplete", Work),
    (b'D', "DataRow", Background),
    (b'E', "ErrorResponse", Work),
    (b'G', "CopyInResponse", Background),
    (b'H', "CopyOutResponse", Background),
    (b'I', "EmptyQueryResponse", Work),
    (b'K', "BackendKeyData", Background),
    (b'N', "NoticeResponse", Background),
    (b'R', "Authentication", Background),
    (b'S', "ParameterStatus", Background),
    (b'T', "RowDescription", Background),
    (b'V', "FunctionCallResponse", Work),
    (b'Z', "ReadyForQuery", Background),
    (b'n', "NoData", Background),
    (b's', "PortalSuspended", Work),
    (b't', "ParameterDescription", Background),
    (b'v', "NegotiateProtocolVersion", Background),
];

/// Messages without a type byte.
const STARTUP_KINDS: [&str; 5] =
    ["CancelRequest", "SSLRequest", "GSSENCRequest", "StartupMessage", "EncryptionResponse"];

pub(super) fn frame_kinds() -> impl Iterator<Item = String> {
    let typed = CLIENT_MESSAGES.iter().chain(SERVER_MESSAGES).map(|(_, name, _)| *name);
    typed.chain(TRANSACTION_KINDS).chain(STARTUP_KINDS).chain([STATEMENT, SQL]).map(str::to_owned)
}

pub(super) fn is_background(kind: &str) -> bool {
    let mut typed = CLIENT_MESSAGES.iter().chain(SERVER_MESSAGES);
    let opens_session = STARTUP_KINDS.contains(&kind) && kind != "CancelRequest";
    opens_session || typed.any(|&(_, name, traffic)| name == kind && traffic == Background)
}

/// Whether a frame carries SQL that may change the schema.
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

#[derive(Debug, Default)]
pub(super) struct PostgresDissector {
    /// The client has sent its `StartupMessage`.
    has_started: bool,
    /// The client has requested encryption, and the server's response will be a single byte.
    is_negotiating: bool,
    is_encrypted: bool,
    session: Session,
    pending_error: Option<PendingError>,
}

/// The server process that a `BackendKeyData` message announces.
pub(crate) fn backend_pid(frame: &Frame) -> Option<i32> {
    let body = frame.bytes.get(5..).filter(|_| frame.kind == "BackendKeyData")?;
    body.first_chunk().copied().map(i32::from_be_bytes)
}

impl Dissector for PostgresDissector {
    fn frame_length(&self, direction: Direction, bytes: &[u8]) -> FrameLength {
        if self.is_encrypted || is_tls_handshake(bytes) {
            return FrameLength::Encrypted;
        }
        let type_length = match (direction, bytes.first()) {
            (Direction::ToServer, _) if !self.has_started => 0,
            (Direction::ToWorker, Some(b'S' | b'N' | b'G')) if self.is_negotiating => {
                return FrameLength::Bytes(1);
            }
            _ => 1,
        };
        match bytes.get(type_length..).and_then(|mut rest| take_length(&mut rest)) {
            // The length includes its own four bytes, so a smaller value is invalid.
            Some(length) => FrameLength::Bytes(type_length + length.max(4)),
            None => FrameLength::NeedsMoreBytes,
        }
    }

    fn error_summary(&self, response: &[u8]) -> Option<FrameSummary> {
        let events = self.session.events_of_oldest_request();
        if response.first() != Some(&b'E') || events.is_empty() {
            return None;
        }
        // Only the code is taken, because the other fields can quote the statement's values.
        let mut fields = response.get(5..)?.split(|byte| *byte == 0);
        let code = fields.find_map(|field| field.strip_prefix(b"C"))?;
        let code = str::from_utf8(code).ok().filter(|code| code.len() == 5)?;
        let kind = format!("ErrorResponse+{code}");
        Some(FrameSummary { kind, events: events.to_vec(), bytes: response.len() })
    }

    fn parse(
        &mut self,
        direction: Direction,
        frame: &[u8],
        index: &mut EventIndex,
    ) -> Option<ParsedFrame> {
        match direction {
            Direction::ToServer if !self.has_started => self.parse_startup(frame),
            Direction::ToServer => self.session.request(*frame.first()?, frame.get(5..)?, index),
            Direction::ToWorker if self.is_negotiating && frame.len() == 1 => {
                self.is_negotiating = false;
                self.is_encrypted = frame != b"N";
                Some(ParsedFrame::of_kind("EncryptionResponse"))
            }
            Direction::ToWorker => {
                Some(self.session.response(*frame.first()?, frame.get(5..)?, index))
            }
        }
    }

    fn inject_sql_error(&mut self, request: &Frame, error: SqlError) -> Option<Vec<u8>> {
        self.fail(request, error.definition())
    }

    fn deny(&mut self, request: &Frame) -> Option<Vec<u8>> {
        self.fail(request, error::PERMISSION_DENIED)
    }

    fn rewrite_response(&mut self, response: &[u8]) -> Option<Rewrite> {
        self.pending_error.as_mut()?.rewrite(response)
    }
}

impl PostgresDissector {
    fn fail(&mut self, request: &Frame, error: error::Definition) -> Option<Vec<u8>> {
        // Without a transaction to commit, PostgreSQL responds with a warning or a rollback.
        if request.kind == "Commit" && !self.session.last_commit_ends_transaction {
            return None;
        }
        self.pending_error = Some(PendingError::new(request, error));
        error::failing_request(request)
    }

    /// Special requests have a code where `StartupMessage` has the protocol version.
    fn parse_startup(&mut self, frame: &[u8]) -> Option<ParsedFrame> {
        let code = u32::from_be_bytes(take_array(&mut frame.get(4..)?)?);
        let kind = match code {
            80_877_102 => "CancelRequest",
            80_877_103 => "SSLRequest",
            80_877_104 => "GSSENCRequest",
            _ => "StartupMessage",
        };
        self.is_negotiating = matches!(kind, "SSLRequest" | "GSSENCRequest");
        self.has_started = kind == "StartupMessage";
        Some(ParsedFrame::of_kind(kind))
    }
}

fn message_name(names: &[(u8, &'static str, Traffic)], type_byte: u8) -> &'static str {
    names.iter().find(|(byte, ..)| *byte == type_byte).map_or(UNKNOWN_KIND, |(_, name, _)| name)
}
