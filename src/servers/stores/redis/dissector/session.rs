//! Translates commands into operations. A client sends a whole transaction before it reads any
//! response, so the state of a session follows its requests.

use std::collections::BTreeSet;

use crate::names::interaction::Operation;
use crate::servers::stores::redis::command::{Class, Command};
use crate::servers::stores::redis::resp;
use crate::wire::EventIndex;
use crate::wire::operation::FrameOperation;
use crate::wire::postgres::access::Transaction;

#[derive(Clone)]
pub(super) struct SentCommand {
    pub database: usize,
    pub bytes: Vec<u8>,
}

pub(super) struct Request {
    pub command: SentCommand,
    pub class: Class,
    pub operations: Vec<FrameOperation>,
    pub events: Vec<String>,
    pub statement: Option<String>,
    /// Whether it runs only at `EXEC`.
    pub is_queued: bool,
    /// The queued commands that it runs or discards.
    pub ended_transaction: Option<Vec<SentCommand>>,
}

/// The commands since `MULTI`.
#[derive(Default)]
struct Queue {
    commands: Vec<SentCommand>,
    accesses: Transaction,
    events: BTreeSet<String>,
    has_write: bool,
}

/// The setting of `CLIENT REPLY`.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Replies {
    #[default]
    On,
    Off,
    SkipNext,
}

#[derive(Default)]
pub(super) struct Session {
    database: usize,
    queue: Option<Queue>,
    replies: Replies,
}

impl Session {
    pub(crate) fn send(
        &mut self,
        command: &Command<'_>,
        bytes: &[u8],
        index: &EventIndex,
    ) -> Request {
        let mut request = Request {
            command: SentCommand { database: self.database, bytes: bytes.to_vec() },
            class: command.class,
            operations: Vec::new(),
            events: Vec::new(),
            statement: None,
            is_queued: false,
            ended_transaction: None,
        };
        match command.name.as_str() {
            "MULTI" => {
                self.queue.get_or_insert_default();
            }
            "EXEC" | "DISCARD" => self.end_transaction(command, &mut request),
            "RESET" => {
                self.end_transaction(command, &mut request);
                *self = Self::default();
            }
            // The server never queues it.
            "WATCH" => {}
            _ => self.run(command, &mut request, index),
        }
        request
    }

    fn run(&mut self, command: &Command<'_>, request: &mut Request, index: &EventIndex) {
        if command.name == "SELECT" {
            self.database = command.argument(0).and_then(resp::number).unwrap_or(self.database);
        }
        if let Some(queue) = &mut self.queue {
            queue.commands.push(request.command.clone());
            request.is_queued = true;
        }
        let Some(access) = command.access(self.database) else { return };
        let is_write = access.operation == Operation::Write;
        let events = BTreeSet::from_iter(index.events_in(&request.command.bytes));
        request.events = Vec::from_iter(events);
        request.statement = Some(command.statement(&access));
        if let Some(queue) = &mut self.queue {
            queue.has_write |= is_write;
            queue.events.extend(request.events.iter().cloned());
            request.operations.push(queue.accesses.run(&access, "", &request.events));
            return;
        }
        let mut implicit = Transaction::default();
        request.operations.push(implicit.run(&access, "", &request.events));
        if is_write {
            request.operations.extend(implicit.commit(&request.events));
        }
    }

    fn end_transaction(&mut self, command: &Command<'_>, request: &mut Request) {
        let Some(queue) = self.queue.take() else { return };
        request.events = Vec::from_iter(queue.events);
        request.statement = Some(command.name.clone());
        request.ended_transaction = Some(queue.commands);
        if command.name == "EXEC" && queue.has_write {
            request.operations = queue.accesses.commit(&request.events);
        }
    }

    /// Must see each command once.
    pub(crate) fn expects_response(&mut self, command: &Command<'_>) -> bool {
        let previous = self.replies;
        if command.name == "CLIENT" && command.position("REPLY") == Some(0) {
            self.replies = match (command.position("ON"), command.position("SKIP")) {
                (Some(_), _) => Replies::On,
                (_, Some(_)) if previous != Replies::Off => Replies::SkipNext,
                _ => Replies::Off,
            };
            return self.replies == Replies::On;
        }
        if previous == Replies::SkipNext {
            self.replies = Replies::On;
        }
        previous == Replies::On
    }

    pub(crate) fn has_queued_write(&self) -> bool {
        self.queue.as_ref().is_some_and(|queue| queue.has_write)
    }
}
