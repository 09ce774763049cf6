//! Parses version 3 of PostgreSQL's protocol. A message starts with a type byte and a length,
//! except during start-up, when the client's messages have no type byte.

mod event_ids;
mod session;
mod sql;

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::session::{Session, TRANSACTION_KINDS};
use super::event_index::EventIndex;
use super::primitives::{take_array, take_length};
use super::{
    Direction, Dissector, Frame, FrameLength, FrameSummary, ParsedFrame, UNKNOWN_KIND,
    is_tls_handshake,
};
use crate::names::STATEMENT;

/// Type bytes, and their names in the protocol's documentation.
const CLIENT_MESSAGES: &[(u8, &str)] = &[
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

const SERVER_MESSAGES: &[(u8, &str)] = &[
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

/// Messages without a type byte.
const STARTUP_KINDS: [&str; 5] =
    ["CancelRequest", "SSLRequest", "GSSENCRequest", "StartupMessage", "EncryptionResponse"];

pub(super) fn frame_kinds() -> impl Iterator<Item = String> {
    let typed = CLIENT_MESSAGES.iter().chain(SERVER_MESSAGES).map(|(_, name)| *name);
    typed.chain(TRANSACTION_KINDS).chain(STARTUP_KINDS).chain([STATEMENT]).map(str::to_owned)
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

#[derive(Debug, Default)]
pub(super) struct PostgresDissector {
    /// The client has sent its `StartupMessage`.
    has_started: bool,
    /// The client has requested encryption, and the server's response will be a single byte.
    is_negotiating: bool,
    is_encrypted: bool,
    session: Session,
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
        _index: &mut EventIndex,
    ) -> Option<ParsedFrame> {
        match direction {
            Direction::ToServer if !self.has_started => self.parse_startup(frame),
            Direction::ToServer => self.session.request(*frame.first()?, frame.get(5..)?),
            Direction::ToWorker if self.is_negotiating && frame.len() == 1 => {
                self.is_negotiating = false;
                self.is_encrypted = frame != b"N";
                Some(ParsedFrame::of_kind("EncryptionResponse"))
            }
            Direction::ToWorker => Some(self.session.response(*frame.first()?, frame.get(5..)?)),
        }
    }
}

impl PostgresDissector {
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

/// A transient error that PostgreSQL can return for a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SqlError {
    /// SQLSTATE 40001, as after a concurrent update under repeatable read.
    SerializationFailure,
    /// SQLSTATE 40P01.
    Deadlock,
    /// SQLSTATE 57014, as when `statement_timeout` expires.
    StatementTimeout,
    /// SQLSTATE 25006, as on a former primary after a failover.
    ReadOnly,
}

/// The server is asked to run a prepared statement of this name, which does not exist. That aborts
/// the transaction as a real error would, and the name identifies the response to replace.
const MISSING_STATEMENT: &str = "ackproof_injected_error";

impl SqlError {
    /// The `Frame::id` of the injected response. Other PostgreSQL frames have none.
    pub(crate) const RESPONSE_ID: u64 = 0;

    /// The SQLSTATE and the server's message.
    fn definition(self) -> (&'static str, &'static str) {
        match self {
            Self::SerializationFailure => {
                ("40001", "could not serialize access due to concurrent update")
            }
            Self::Deadlock => ("40P01", "deadlock detected"),
            Self::StatementTimeout => ("57014", "canceling statement due to statement timeout"),
            Self::ReadOnly => ("25006", "cannot execute statement in a read-only transaction"),
        }
    }

    #[cfg(feature = "servers")]
    pub(crate) fn is_possible_for(request: &Frame) -> bool {
        Self::failing_request(request).is_some()
    }

    /// A request that the server rejects, to send in place of a `Query`, `Bind` or `CopyData`.
    pub(super) fn failing_request(request: &Frame) -> Option<Vec<u8>> {
        match request.bytes.first()? {
            b'Q' => Some(encode(b'Q', &format!("EXECUTE {MISSING_STATEMENT}\0"))),
            // The unnamed portal, the statement, and no formats, parameters or result formats.
            b'B' => Some(encode(b'B', &format!("\0{MISSING_STATEMENT}\0\0\0\0\0\0\0"))),
            // `CopyFail`, whose text the server repeats in its error.
            b'd' => Some(encode(b'f', &format!("{MISSING_STATEMENT}\0"))),
            _ => None,
        }
    }

    /// The response to send instead, if `response` is the server's rejection of that request.
    pub(super) fn replacement_for(self, response: &[u8]) -> Option<Vec<u8>> {
        let is_rejection = response.first() == Some(&b'E')
            && memchr::memmem::find(response, MISSING_STATEMENT.as_bytes()).is_some();
        let (code, message) = self.definition();
        is_rejection.then(|| encode(b'E', &format!("SERROR\0VERROR\0C{code}\0M{message}\0\0")))
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (code, message) = self.definition();
        write!(f, "SQLSTATE {code} ({message})")
    }
}

fn encode(type_byte: u8, body: &str) -> Vec<u8> {
    let length = body.len() as u32 + 4;
    [&[type_byte][..], &length.to_be_bytes(), body.as_bytes()].concat()
}

fn message_name(names: &[(u8, &'static str)], type_byte: u8) -> &'static str {
    names.iter().find(|(byte, _)| *byte == type_byte).map_or(UNKNOWN_KIND, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::names::ServerKind;
    use crate::wire::ConnectionParser;

    fn parse(parser: &mut ConnectionParser, direction: Direction, bytes: &[u8]) -> Frame {
        parser.feed(direction, bytes);
        parser.parse_frames(direction, &mut EventIndex::default()).pop().expect("a frame")
    }

    #[test]
    fn only_the_rejection_of_the_failing_request_becomes_the_injected_error() {
        let mut parser = ConnectionParser::new(ServerKind::Postgres, BTreeSet::new());
        parse(&mut parser, Direction::ToServer, b"\0\0\0\x09\0\x03\0\0\0");
        let query = parse(&mut parser, Direction::ToServer, &encode(b'Q', "SELECT 1\0"));
        let request = parser.inject_sql_error(&query, SqlError::Deadlock);
        assert_eq!(request.as_deref(), Some(&b"Q\0\0\0\x24EXECUTE ackproof_injected_error\0"[..]));

        let unrelated = encode(b'E', "C23505\0Mduplicate key\0\0");
        let response = parse(&mut parser, Direction::ToWorker, &unrelated);
        assert_eq!((response.bytes, response.id), (unrelated, None));

        let rejection = encode(b'E', "C26000\0M\"ackproof_injected_error\" does not exist\0\0");
        let response = parse(&mut parser, Direction::ToWorker, &rejection);
        assert_eq!(response.bytes, encode(b'E', "SERROR\0VERROR\0C40P01\0Mdeadlock detected\0\0"));
        assert_eq!(response.id, Some(SqlError::RESPONSE_ID));
    }

    #[test]
    fn copy_data_is_replaced_with_copy_fail() {
        let mut parser = ConnectionParser::new(ServerKind::Postgres, BTreeSet::new());
        parse(&mut parser, Direction::ToServer, b"\0\0\0\x09\0\x03\0\0\0");
        let row = parse(&mut parser, Direction::ToServer, &encode(b'd', "e-0001\n"));
        let request = parser.inject_sql_error(&row, SqlError::ReadOnly);
        assert_eq!(request, Some(encode(b'f', "ackproof_injected_error\0")));
    }
}
