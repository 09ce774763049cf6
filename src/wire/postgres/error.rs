//! Makes a statement or a commit fail on both sides of a connection. The server gets a request that
//! it rejects, which aborts the transaction, and the client gets the chosen error instead of that
//! rejection.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::wire::{Frame, Rewrite};

/// A name that does not exist on the server. The rejection repeats it, and is replaced.
const REPLACED_MARKER: &str = "ackproof_injected_error";
/// The same for a rejection that the client must not see.
const HIDDEN_MARKER: &str = "ackproof_hidden_error";
/// PostgreSQL rejects the id of a prepared transaction from this length.
const TRANSACTION_ID_LIMIT: usize = 200;

/// The SQLSTATE of an error, and the server's message.
pub(super) type Definition = (&'static str, &'static str);

/// An error that concerns one record, but does not say that the record is invalid.
pub(super) const PERMISSION_DENIED: Definition =
    ("42501", "new row violates row-level security policy");

/// A transient error that PostgreSQL can return for a statement or a commit.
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

impl SqlError {
    /// The `Frame::id` of the injected response. Other PostgreSQL frames have none.
    pub(crate) const RESPONSE_ID: u64 = 0;

    pub(super) fn definition(self) -> Definition {
        match self {
            Self::SerializationFailure => {
                ("40001", "could not serialize access due to concurrent update")
            }
            Self::Deadlock => ("40P01", "deadlock detected"),
            Self::StatementTimeout => ("57014", "canceling statement due to statement timeout"),
            Self::ReadOnly => ("25006", "cannot execute statement in a read-only transaction"),
        }
    }

    pub(crate) fn is_possible_for(request: &Frame) -> bool {
        failing_request(request).is_some()
    }
}

fn error_response((code, message): Definition) -> Vec<u8> {
    encode(b'E', &format!("SERROR\0VERROR\0C{code}\0M{message}\0\0"))
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (code, message) = self.definition();
        write!(f, "SQLSTATE {code} ({message})")
    }
}

/// The messages to send to the server in place of `request`.
pub(super) fn failing_request(request: &Frame) -> Option<Vec<u8>> {
    let is_explicit_commit = request.kind == "Commit";
    // After this error, the server skips all messages until the next `Sync`.
    let failing_execute = encode(b'E', &format!("{REPLACED_MARKER}\0\0\0\0\0"));
    Some(match request.bytes.first()? {
        b'Q' if is_explicit_commit => failing_commit(REPLACED_MARKER),
        b'Q' => encode(b'Q', &format!("EXECUTE {REPLACED_MARKER}\0")),
        b'E' if is_explicit_commit => [failing_commit(HIDDEN_MARKER), failing_execute].concat(),
        b'E' => failing_execute,
        b'S' => [failing_execute, request.bytes.clone()].concat(),
        // `CopyData` and `CopyDone` become `CopyFail`.
        b'd' | b'c' => encode(b'f', &format!("{REPLACED_MARKER}\0")),
        _ => return None,
    })
}

/// A failed commit ends its transaction, whereas a failed statement leaves it open until the client
/// rolls back. `PREPARE TRANSACTION` fails like a commit.
fn failing_commit(marker: &str) -> Vec<u8> {
    encode(b'Q', &format!("PREPARE TRANSACTION '{marker:_<TRANSACTION_ID_LIMIT$}'\0"))
}

/// Waits for the server's rejection of a failing request.
#[derive(Debug)]
pub(super) struct PendingError {
    error: Definition,
    is_prepared_commit: bool,
    /// A hidden rejection is followed by a `ReadyForQuery` that the client does not expect.
    hides_next: bool,
}

impl PendingError {
    pub(super) fn new(request: &Frame, error: Definition) -> Self {
        let is_prepared_commit = request.kind == "Commit" && request.bytes.starts_with(b"E");
        Self { error, is_prepared_commit, hides_next: false }
    }

    /// Returns `None` for a response to the client's own request.
    pub(super) fn rewrite(&mut self, response: &[u8]) -> Option<Rewrite> {
        let rejects = |marker: &str| {
            response.first() == Some(&b'E')
                && memchr::memmem::find(response, marker.as_bytes()).is_some()
        };
        // A transaction that has used a temporary table is rejected before its id is read.
        let is_unpreparable = rejects("cannot PREPARE");
        if rejects(HIDDEN_MARKER) || is_unpreparable && self.is_prepared_commit {
            self.hides_next = true;
            return Some(Rewrite::Hide);
        }
        if rejects(REPLACED_MARKER) || is_unpreparable {
            return Some(Rewrite::Replace(error_response(self.error)));
        }
        let is_ready_for_query = response.first() == Some(&b'Z');
        (is_ready_for_query && std::mem::take(&mut self.hides_next)).then_some(Rewrite::Hide)
    }
}

fn encode(type_byte: u8, body: &str) -> Vec<u8> {
    let length = body.len() as u32 + 4;
    [&[type_byte][..], &length.to_be_bytes(), body.as_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::names::ServerKind;
    use crate::wire::{ConnectionParser, Direction, EventIndex};

    const DEADLOCK: &str = "SERROR\0VERROR\0C40P01\0Mdeadlock detected\0\0";

    struct Connection(ConnectionParser);

    impl Connection {
        fn open() -> Self {
            let mut connection = Self(ConnectionParser::new(ServerKind::Postgres, BTreeSet::new()));
            connection.parse(Direction::ToServer, b"\0\0\0\x09\0\x03\0\0\0");
            connection
        }

        fn parse(&mut self, direction: Direction, bytes: &[u8]) -> Vec<Frame> {
            self.0.feed(direction, bytes);
            self.0.parse_frames(direction, &mut EventIndex::default())
        }

        /// Sends these requests, and returns what replaces the last one.
        fn fail_last(&mut self, requests: &[(u8, &str)]) -> Option<Vec<u8>> {
            let frames = self.parse(Direction::ToServer, &encode_all(requests));
            self.0.inject_sql_error(frames.last().expect("a request"), SqlError::Deadlock)
        }

        /// The bytes that the client gets for these responses.
        fn respond(&mut self, responses: &[(u8, &str)]) -> Vec<u8> {
            let frames = self.parse(Direction::ToWorker, &encode_all(responses));
            frames.into_iter().flat_map(|frame| frame.bytes).collect()
        }
    }

    fn encode_all(messages: &[(u8, &str)]) -> Vec<u8> {
        messages.iter().flat_map(|(type_byte, body)| encode(*type_byte, body)).collect()
    }

    #[test]
    fn only_the_rejection_of_the_failing_request_becomes_the_injected_error() {
        let mut connection = Connection::open();
        let request = connection.fail_last(&[(b'Q', "SELECT 1\0")]);
        assert_eq!(request, Some(encode(b'Q', "EXECUTE ackproof_injected_error\0")));
        let unrelated = [(b'E', "C23505\0Mduplicate key\0\0")];
        assert_eq!(connection.respond(&unrelated), encode_all(&unrelated));
        let rejection = [(b'E', "C26000\0M\"ackproof_injected_error\" does not exist\0\0")];
        assert_eq!(connection.respond(&rejection), encode(b'E', DEADLOCK));
    }

    #[test]
    fn a_prepared_commit_gets_one_error_and_one_ready_for_query() {
        let mut connection = Connection::open();
        let requests = [(b'Q', "BEGIN\0"), (b'P', "\0COMMIT\0"), (b'B', "\0\0"), (b'E', "\0")];
        let replacement = connection.fail_last(&requests).expect("a failing request");
        assert!(replacement[5..].starts_with(b"PREPARE TRANSACTION 'ackproof_hidden_error_"));
        let responses = [
            (b'2', ""),
            (b'E', "Mackproof_hidden_error__ is too long\0\0"),
            (b'Z', "I"),
            (b'E', "Mportal ackproof_injected_error does not exist\0\0"),
            (b'Z', "I"),
        ];
        let expected = encode_all(&[(b'2', ""), (b'E', DEADLOCK), (b'Z', "I")]);
        assert_eq!(connection.respond(&responses), expected);
    }

    #[test]
    fn a_commit_without_a_usable_transaction_cannot_fail() {
        let mut connection = Connection::open();
        assert_eq!(connection.fail_last(&[(b'Q', "COMMIT\0")]), None);
        connection.parse(Direction::ToServer, &encode(b'Q', "BEGIN; SELECT 1/0\0"));
        connection.respond(&[(b'Z', "I"), (b'E', "C22012\0\0"), (b'Z', "E")]);
        assert_eq!(connection.fail_last(&[(b'Q', "COMMIT\0")]), None);
    }

    #[test]
    fn an_implicit_commit_fails_before_its_sync() {
        let requests = [(b'P', "\0DELETE FROM t\0"), (b'B', "\0\0"), (b'E', "\0"), (b'S', "")];
        let expected = encode_all(&[(b'E', "ackproof_injected_error\0\0\0\0\0"), (b'S', "")]);
        assert_eq!(Connection::open().fail_last(&requests), Some(expected));
    }

    #[test]
    fn copy_data_is_replaced_with_copy_fail() {
        let request = Connection::open().fail_last(&[(b'd', "e-0001\n")]);
        assert_eq!(request, Some(encode(b'f', "ackproof_injected_error\0")));
    }
}
