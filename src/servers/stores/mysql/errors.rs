//! Makes a request fail on both sides. The server gets requests that have the error's effect on the
//! session, and then a `SIGNAL`, so that it sends the error itself.

use super::login::Capabilities;
use super::packet::{self, command};
use super::response::{Failure, GENERAL_STATE, Success};
use crate::wire::{Rewrite, SqlError};

pub(super) const DEADLOCK: u16 = 1213;
const LOCK_WAIT_TIMEOUT: u16 = 1205;
const OPTION_PREVENTS_STATEMENT: u16 = 1290;
/// A plain `ROLLBACK` depends on the session's `completion_type`.
const ROLLBACK: &str = "ROLLBACK AND NO CHAIN NO RELEASE";

pub(super) struct FailingRequest<'a> {
    pub frame: &'a [u8],
    pub starts_with_commit: bool,
    /// The prepared statement that it executes.
    pub statement_id: Option<u32>,
}

pub(super) struct Injection {
    number: u16,
    /// The responses that come before the error, and that the client must not see.
    hidden_responses: usize,
    sequence_id: u8,
    /// False if the server has refused a step, as it does a `ROLLBACK` in an XA transaction.
    has_taken_effect: bool,
}

impl Injection {
    /// Prepares an injected error. Also returns the bytes to send in place of the request.
    pub(crate) fn new(
        request: &FailingRequest<'_>,
        error: SqlError,
        capabilities: Capabilities,
    ) -> Option<(Self, Vec<u8>)> {
        let (number, state, message) = definition(error);
        let mut requests = Vec::new();
        if let Some(id) = request.statement_id {
            // An execution discards the values that were sent ahead of it.
            let reset = [&[command::STMT_RESET][..], &id.to_le_bytes()].concat();
            requests.push(packet::encode(0, &reset));
        }
        // After any other error the transaction stays open, with its earlier writes.
        if number == DEADLOCK || request.starts_with_commit {
            requests.push(query(ROLLBACK, capabilities));
        }
        let hidden_responses = requests.len();
        let signal = format!(
            "SIGNAL SQLSTATE '{state}' SET MYSQL_ERRNO = {number}, MESSAGE_TEXT = '{message}'"
        );
        requests.push(query(&signal, capabilities));
        let sequence_id = packet::next_sequence_id(request.frame)?;
        let injection = Self { number, hidden_responses, sequence_id, has_taken_effect: true };
        Some((injection, requests.concat()))
    }

    pub(crate) fn rewrite(&mut self, response: &[u8]) -> Rewrite {
        let payload = packet::payload(response);
        if self.hidden_responses == 0 {
            return Rewrite::Replace(packet::encode(self.sequence_id, &payload));
        }
        self.hidden_responses -= 1;
        self.has_taken_effect &= Success::parse(&payload).is_some();
        Rewrite::Hide
    }

    pub(crate) fn is_confirmed_by(&self, failure: &Failure) -> bool {
        self.has_taken_effect && failure.number == self.number
    }
}

/// The error's number, SQLSTATE and message.
fn definition(error: SqlError) -> (u16, &'static str, &'static str) {
    match error {
        // A Galera cluster also reports a conflict at a commit as a deadlock.
        SqlError::Deadlock | SqlError::SerializationFailure => {
            let message = "Deadlock found when trying to get lock; try restarting transaction";
            (DEADLOCK, "40001", message)
        }
        SqlError::StatementTimeout => {
            let message = "Lock wait timeout exceeded; try restarting transaction";
            (LOCK_WAIT_TIMEOUT, GENERAL_STATE, message)
        }
        SqlError::ReadOnly => {
            let message = "The MySQL server is running with the --read-only option \
                           so it cannot execute this statement";
            (OPTION_PREVENTS_STATEMENT, GENERAL_STATE, message)
        }
    }
}

pub(super) fn query(sql: &str, capabilities: Capabilities) -> Vec<u8> {
    let mut payload = vec![command::QUERY];
    if capabilities.has(Capabilities::QUERY_ATTRIBUTES) {
        // No attribute, in one parameter set.
        payload.extend([0, 1]);
    }
    payload.extend(sql.bytes());
    packet::encode(0, &payload)
}
