//! Pairs the requests of one connection with their responses, which come in the same order.

mod session;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use self::session::{Request, SentCommand, Session};
use super::command::{Class, Command};
use super::errors::{self, Failure};
use super::resp::{self, Value};
use super::usage::SharedUsage;
use crate::names::interaction::Operation;
use crate::wire::operation::{FrameOperation, Meaning, Setback, Side};
use crate::wire::{
    Direction, Dissector, EventIndex, FRAME_MAX, Frame, FrameLength, ParsedFrame, Rewrite, SqlError,
};

/// Roughly the memory that a request needs besides its own bytes.
const REQUEST_OVERHEAD_BYTES: usize = 512;

#[derive(Default)]
pub(super) struct RedisDissector {
    usage: SharedUsage,
    session: Session,
    pending: VecDeque<Pending>,
    last_id: u64,
    /// The memory of pending and queued commands. Beyond `FRAME_MAX`, frames are only forwarded.
    held_bytes: usize,
    has_used_subscriptions: bool,
    /// In RESP2, a subscriber gets its messages as ordinary arrays.
    gets_messages_as_arrays: bool,
}

struct Pending {
    id: u64,
    request: Request,
    injected_response: Option<Vec<u8>>,
}

fn memory_of(command: &SentCommand) -> usize {
    command.bytes.len() + REQUEST_OVERHEAD_BYTES
}

fn has_label(response: Value<'_>, suffix: &[u8]) -> bool {
    let prefix = response.items().next().and_then(|label| label.text().strip_suffix(suffix));
    matches!(prefix, Some(b"" | b"p" | b"s" | b"un" | b"pun" | b"sun"))
}

impl RedisDissector {
    pub(crate) fn new(usage: SharedUsage) -> Self {
        Self { usage, ..Self::default() }
    }

    fn parse_request(&mut self, frame: &[u8], index: &EventIndex) -> Option<ParsedFrame> {
        let command = Command::parse(frame)?;
        self.has_used_subscriptions |= command.class == Class::Subscription;
        self.last_id += 1;
        let request = self.session.send(&command, frame, index);
        let mut parsed = ParsedFrame::of_kind("Command");
        parsed.id = Some(self.last_id);
        parsed.events.clone_from(&request.events);
        // The client library repeats such a call by itself, and only one of the two succeeds.
        if !self.usage.lock().take_unloaded_script(&command) {
            parsed.meaning.operations.clone_from(&request.operations);
            parsed.meaning.statement.clone_from(&request.statement);
        }
        if request.is_queued {
            self.held_bytes += memory_of(&request.command);
        }
        self.held_bytes += memory_of(&request.command);
        if self.session.expects_response(&command) {
            self.pending.push_back(Pending { id: self.last_id, request, injected_response: None });
        } else {
            self.release(&request);
            parsed.meaning.operations.iter_mut().for_each(|one| one.side = Side::OneWay);
        }
        Some(parsed)
    }

    fn release(&mut self, request: &Request) {
        let commands = request.ended_transaction.iter().flatten().chain([&request.command]);
        self.held_bytes -= commands.map(memory_of).sum::<usize>();
    }

    fn is_confirmation(&self, response: Value<'_>) -> bool {
        self.has_used_subscriptions && has_label(response, b"subscribe")
    }

    fn is_push(&self, response: Value<'_>) -> bool {
        response.tag() == b'>'
            || self.is_confirmation(response)
            || self.gets_messages_as_arrays && has_label(response, b"message")
    }

    /// A subscription gets one confirmation for each channel, and the first counts as its response.
    fn take_answered(&mut self, response: Value<'_>) -> Option<Pending> {
        if self.is_confirmation(response) {
            let has_channels = response.items().nth(2).is_some_and(|count| !count.is_nothing());
            self.gets_messages_as_arrays = has_channels && response.tag() == b'*';
            self.pending.front().filter(|next| next.request.class == Class::Subscription)?;
        } else if self.is_push(response) {
            return None;
        }
        self.pending.pop_front()
    }

    fn parse_response(&mut self, response: Value<'_>) -> ParsedFrame {
        let Some(Pending { request, injected_response, .. }) = self.take_answered(response) else {
            return ParsedFrame::of_kind("Push");
        };
        self.release(&request);
        let mut parsed = ParsedFrame::of_kind(if response.is_error() { "Error" } else { "Reply" });
        parsed.id = injected_response.map(|_| SqlError::RESPONSE_ID);
        parsed.meaning = self.outcome(&request, response);
        parsed.events = request.events;
        parsed
    }

    fn outcome(&self, request: &Request, response: Value<'_>) -> Meaning {
        let mut meaning = Meaning::default();
        if response.is_error() {
            // Clients try session commands that an older server does not have.
            if !request.operations.is_empty() {
                self.note_result(&request.command, response, &mut meaning);
            }
            return meaning;
        }
        match &request.ended_transaction {
            // DISCARD has succeeded, or a watched key has changed.
            Some(_) if response.tag() != b'*' || response.is_null() => {
                meaning.setback = Some(Setback::RolledBack);
                return meaning;
            }
            Some(commands) => {
                for (command, result) in commands.iter().zip(response.items()) {
                    self.note_result(command, result, &mut meaning);
                }
            }
            None if request.is_queued => {}
            None => self.note_result(&request.command, response, &mut meaning),
        }
        let operations = request.operations.iter().cloned();
        meaning.operations = operations.map(FrameOperation::into_response).collect();
        meaning
    }

    fn note_result(&self, sent: &SentCommand, result: Value<'_>, meaning: &mut Meaning) {
        let Some(command) = Command::parse(&sent.bytes) else { return };
        match result.is_error().then(|| errors::code(result)) {
            Some("NOSCRIPT") => self.usage.lock().note_unloaded_script(&command),
            Some(code) => meaning.setback = Some(Setback::Error(code.to_owned())),
            None => {
                self.usage.lock().note_success(sent.database, &command, result);
                if command.has_changed_data(result) {
                    meaning.changes.extend(command.access(sent.database));
                }
            }
        }
    }

    fn is_overrun(&self) -> bool {
        self.held_bytes > FRAME_MAX
    }
}

impl Dissector for RedisDissector {
    fn frame_length(&self, direction: Direction, bytes: &[u8]) -> FrameLength {
        match direction {
            Direction::ToServer => resp::request_length(bytes),
            Direction::ToWorker => resp::response_length(bytes),
        }
    }

    fn parse(
        &mut self,
        direction: Direction,
        frame: &[u8],
        index: &mut EventIndex,
    ) -> Option<ParsedFrame> {
        match direction {
            _ if self.is_overrun() => None,
            Direction::ToServer => self.parse_request(frame, index),
            Direction::ToWorker => Some(self.parse_response(Value::new(frame))),
        }
    }

    fn inject_sql_error(&mut self, request: &Frame, error: SqlError) -> Option<Vec<u8>> {
        let id = request.id.filter(|_| !self.is_overrun())?;
        let failure = Failure::of(&Command::parse(&request.bytes)?, error)?;
        let pending = self.pending.iter_mut().rfind(|pending| pending.id == id)?;
        pending.injected_response = Some(failure.response);
        Some(failure.request.to_vec())
    }

    fn has_open_work(&self) -> bool {
        let is_commit = |Pending { request, .. }: &Pending| {
            request.class != Class::Blocking
                && request.operations.iter().any(|one| one.operation == Operation::Commit)
        };
        !self.is_overrun()
            && (self.session.has_queued_write() || self.pending.iter().any(is_commit))
    }

    fn rewrite_response(&mut self, response: &[u8]) -> Option<Rewrite> {
        let injected = self.pending.front()?.injected_response.as_ref()?;
        let is_answer = !self.is_overrun() && !self.is_push(Value::new(response));
        is_answer.then(|| Rewrite::Replace(injected.clone()))
    }
}
