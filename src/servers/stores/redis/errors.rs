//! Makes a command fail on both sides. The server gets a command that it rejects, which also dooms
//! an open transaction, and the client gets the wanted error in place of that rejection.

use super::command::{Class, Command};
use super::resp::Value;
use crate::wire::SqlError;

const LOADING: &str = "LOADING Redis is loading the dataset in memory";
const BUSY: &str =
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
const READ_ONLY: &str = "READONLY You can't write against a read only replica.";

/// A request that the server rejects, because it lacks its key.
const REJECTED_REQUEST: &[u8] = b"*1\r\n$3\r\nGET\r\n";
const DISCARD_REQUEST: &[u8] = b"*1\r\n$7\r\nDISCARD\r\n";

/// A script can start its error with any word, including a user's value.
const SERVER_CODES: &str = "ASK BUSY CLUSTERDOWN CROSSSLOT EXECABORT LOADING MASTERDOWN MISCONF \
    NOAUTH NOGROUP NOPERM NOREPLICAS NOSCRIPT OOM READONLY TRYAGAIN WRONGTYPE";

pub(super) struct Failure {
    pub request: &'static [u8],
    pub response: Vec<u8>,
}

impl Failure {
    /// `None` if a real server could not give this error.
    pub(crate) fn of(command: &Command<'_>, error: SqlError) -> Option<Self> {
        let message = match (error, command.class) {
            (SqlError::ReadOnly, Class::Read | Class::Publish) => return None,
            (SqlError::ReadOnly, _) => READ_ONLY,
            // A server that is loading still accepts messages.
            (SqlError::StatementTimeout, _) | (_, Class::Publish) => BUSY,
            // The null response of a WATCH conflict would claim a write that never happened.
            (SqlError::Deadlock | SqlError::SerializationFailure, _) => LOADING,
        };
        let (request, prefix) = match command.name.as_str() {
            "EXEC" => (DISCARD_REQUEST, "EXECABORT Transaction discarded because of: "),
            _ => (REJECTED_REQUEST, ""),
        };
        Some(Self { request, response: format!("-{prefix}{message}\r\n").into_bytes() })
    }
}

pub(super) fn code(error: Value<'_>) -> &'static str {
    let first_word = error.text().split(|byte| *byte == b' ').next();
    SERVER_CODES.split(' ').find(|code| Some(code.as_bytes()) == first_word).unwrap_or("ERR")
}
