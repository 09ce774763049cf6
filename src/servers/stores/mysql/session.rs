//! Tracks the transactions of one connection. A request must be known as a commit before it is
//! sent, so [`Forecast`] follows the requests, and [`Session`] corrects it from the responses.

use std::collections::HashSet;
use std::mem::take;
use std::sync::Arc;

use super::errors::DEADLOCK;
use super::response::{Failure, Status, Success};
use super::sql::{Action, EVENTS_MAX, Target, is_session_function};
use super::writes::{TableName, WriteCounts};
use crate::names::interaction::Operation;
use crate::wire::operation::{FrameOperation, Meaning, Setback};
use crate::wire::postgres::access::{Access, Transaction};

/// Bounds the kinds of write that are remembered for a transaction.
const CHANGES_MAX: usize = 1 << 10;

/// A statement that has been sent.
pub(super) struct Step {
    pub action: Action,
    pub operations: Vec<FrameOperation>,
}

impl Step {
    pub(crate) fn changes_data(&self) -> bool {
        self.operations.iter().any(|one| one.operation != Operation::Read)
    }

    /// Whether it commits the writes of earlier statements.
    pub(crate) fn is_commit(&self) -> bool {
        self.operations.first().is_some_and(|first| first.operation == Operation::Commit)
    }
}

/// The session as it will be if all requests succeed.
#[derive(Default)]
pub(super) struct Forecast {
    autocommit: bool,
    in_transaction: bool,
    has_written: bool,
    transaction: Transaction,
    /// The events that the open transaction has mentioned.
    pub events: Vec<String>,
    mentioned: HashSet<String>,
}

impl Forecast {
    /// `sql` is the text of the request, without its values.
    pub(crate) fn run(&mut self, action: &Action, sql: &str, own_events: &[String]) -> Step {
        let operations = match action {
            Action::Begin | Action::Commit => self.commit(),
            Action::SchemaChange => {
                let mut operations = self.commit();
                operations.push(Access::ddl().request(own_events));
                operations
            }
            Action::Auxiliary(access) => {
                let events =
                    if own_events.is_empty() { self.events.as_slice() } else { own_events };
                vec![access.request(events)]
            }
            Action::SetAutocommit(true) if !self.autocommit => self.commit(),
            Action::Read(target) => self.access(Operation::Read, target, sql, own_events),
            Action::Write(target) | Action::Call(target) => {
                self.access(Operation::Write, target, sql, own_events)
            }
            // Drivers and pools call built-in functions, but never with an event's id.
            Action::Function(target) if !own_events.is_empty() => {
                self.access(Operation::Write, target, sql, own_events)
            }
            Action::Function(target) if !is_session_function(&target.name) => {
                self.access(Operation::Read, target, sql, own_events)
            }
            _ => Vec::new(),
        };
        match action {
            Action::Begin => self.in_transaction = true,
            Action::Rollback => self.end_transaction(),
            Action::SetAutocommit(is_on) => self.autocommit = *is_on,
            _ => {}
        }
        Step { action: action.clone(), operations }
    }

    /// Adopts the server's state, once it has answered every request.
    pub(crate) fn correct(&mut self, status: Status) {
        self.autocommit = status.has(Status::AUTOCOMMIT);
        self.in_transaction = status.has(Status::IN_TRANSACTION);
        if !self.in_transaction {
            self.end_transaction();
        }
    }

    fn access(
        &mut self,
        operation: Operation,
        target: &Target,
        sql: &str,
        own_events: &[String],
    ) -> Vec<FrameOperation> {
        for event in own_events {
            if self.events.len() < EVENTS_MAX && self.mentioned.insert(event.clone()) {
                self.events.push(event.clone());
            }
        }
        self.has_written |= operation == Operation::Write;
        let command = target.command.clone();
        let access = Access { operation, command, table: target.name.to_lowercase() };
        // A statement without an id works for the events of its transaction.
        let events = if own_events.is_empty() { &self.events } else { own_events };
        let mut operations = vec![self.transaction.run(&access, sql, events)];
        if self.autocommit && !self.in_transaction {
            operations.extend(self.commit());
        }
        operations
    }

    fn commit(&mut self) -> Vec<FrameOperation> {
        let transaction = take(&mut self.transaction);
        let commits = if self.has_written { transaction.commit(&self.events) } else { Vec::new() };
        self.end_transaction();
        commits
    }

    fn end_transaction(&mut self) {
        *self = Self { autocommit: self.autocommit, ..Self::default() };
    }
}

struct Change {
    command: String,
    table: TableName,
    rows: u64,
}

/// The session as the server has reported it.
#[derive(Default)]
pub(super) struct Session {
    pub status: Status,
    pub database: String,
    pub writes: Arc<WriteCounts>,
    has_written: bool,
    uncommitted: Vec<Change>,
}

impl Session {
    pub(crate) fn has_uncommitted_writes(&self) -> bool {
        self.has_written
    }

    /// Notes the end of a statement, or of another request if there is no `step`.
    pub(crate) fn succeed(&mut self, step: Option<Step>, success: &Success) -> Meaning {
        let was_in_transaction = self.status.has(Status::IN_TRANSACTION);
        self.status = success.status;
        let Some(Step { action, operations }) = step else { return Meaning::default() };
        let mut meaning =
            Meaning::from_iter(operations.into_iter().map(FrameOperation::into_response));
        match &action {
            Action::Write(target) => {
                self.note_change(target, success.changed_rows(&target.command))
            }
            Action::Call(_) | Action::Function(_) => {
                self.has_written |= meaning.completes(Operation::Write);
            }
            Action::Use(database) => self.database.clone_from(database),
            Action::Rollback => {
                self.end_transaction();
                meaning.setback = was_in_transaction.then_some(Setback::RolledBack);
            }
            _ => {}
        }
        // A statement that commits can also start the next transaction.
        if meaning.completes(Operation::Commit) || !self.status.has(Status::IN_TRANSACTION) {
            meaning.changes = self.commit();
            meaning.commits_rows = !meaning.changes.is_empty();
        }
        meaning
    }

    /// An error packet has no status, so this derives it.
    pub(crate) fn fail(&mut self, step: Option<&Step>, failure: &Failure) -> Meaning {
        if failure.number == DEADLOCK || step.is_some_and(Step::is_commit) {
            self.status.0 &= !Status::IN_TRANSACTION;
            self.end_transaction();
        } else if !self.status.has(Status::AUTOCOMMIT) {
            self.status.0 |= Status::IN_TRANSACTION;
        }
        Meaning { setback: Some(Setback::Error(failure.code())), ..Meaning::default() }
    }

    fn note_change(&mut self, target: &Target, rows: u64) {
        if rows == 0 {
            return;
        }
        self.has_written = true;
        let database = target.database.as_ref().unwrap_or(&self.database).clone();
        let table = TableName { database, name: target.name.clone() };
        let is_same = |known: &&mut Change| known.table == table && known.command == target.command;
        if let Some(known) = self.uncommitted.iter_mut().find(is_same) {
            known.rows = known.rows.saturating_add(rows);
        } else if self.uncommitted.len() < CHANGES_MAX {
            self.uncommitted.push(Change { command: target.command.clone(), table, rows });
        }
    }

    fn commit(&mut self) -> Vec<Access> {
        let mut accesses = Vec::new();
        for Change { command, table, rows } in self.end_transaction() {
            self.writes.add(&table, rows);
            let label = if self.writes.is_in_main_database(&table) {
                table.name
            } else {
                format!("{}.{}", table.database, table.name)
            };
            accesses.push(Access { operation: Operation::Write, command, table: label });
        }
        accesses
    }

    fn end_transaction(&mut self) -> Vec<Change> {
        self.has_written = false;
        take(&mut self.uncommitted)
    }
}
