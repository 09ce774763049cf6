//! Tracks the transactions of one connection, to find which request commits and for which events.
//! Clients pipeline requests, so each response is matched to its own request.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::mem::take;

use super::access::{Access, Transaction, WRITE_COMMANDS};
use super::sql::{self, Statement, StatementKind, classify};
use super::text::SqlText;
use super::{CLIENT_MESSAGES, SERVER_MESSAGES, message_name};
use crate::names::interaction::Operation;
use crate::wire::operation::{FrameOperation, Meaning, Side};
use crate::wire::primitives::take_c_string;
use crate::wire::{EventIndex, ParsedFrame};

/// Bounds the events of a transaction.
const EVENTS_MAX: usize = 1 << 12;
/// In a transaction with more events, a statement with ids of its own names only those. Otherwise
/// the work for a batch would grow with its square, and a long one would seem to repeat itself.
const INHERITED_EVENTS_MAX: usize = 64;
/// Bounds the numbers of prepared statements, portals and pending requests.
const OPEN_MAX: usize = 1 << 10;

/// Frames that begin or end a transaction. `A+B` matches both names.
pub(super) const TRANSACTION_KINDS: [&str; 11] = [
    "Begin",
    "Commit",
    "Rollback",
    "BeginComplete",
    "CommitComplete",
    "RollbackComplete",
    "Query+Begin",
    "Query+Commit",
    "Sync+Commit",
    "CopyDone+Commit",
    "ReadyForQuery+CommitComplete",
];

#[derive(Debug, Default)]
pub(super) struct Session {
    prepared: BTreeMap<Vec<u8>, Prepared>,
    portals: BTreeMap<Vec<u8>, Prepared>,
    transaction: Transaction,
    /// What the request that is being parsed does.
    meaning: Meaning,
    /// Events that the open transaction has mentioned.
    events: Vec<String>,
    /// An index of `events`, which the first mention of a transaction resets.
    mentioned: HashSet<String>,
    /// Those that the latest request has mentioned itself.
    own_events: Vec<String>,
    /// Between `BEGIN` and `COMMIT`.
    in_block: bool,
    /// The open transaction has failed, and can only be rolled back.
    is_aborted: bool,
    /// Whether the latest `COMMIT` had a transaction to commit.
    pub(super) last_commit_ends_transaction: bool,
    has_written: bool,
    /// Whether a response has reported a changed row since the last transaction ended.
    has_changed_rows: bool,
    /// The type byte of the request that started the COPY in progress.
    copy_started_by: Option<u8>,
    copy_access: Option<Access>,
    pending: VecDeque<PendingRequest>,
}

#[derive(Debug, Clone, Default)]
struct Prepared {
    text: Option<SqlText>,
    statements: Vec<Statement>,
    events: Vec<String>,
}

#[derive(Debug)]
struct PendingRequest {
    /// An `Execute` ends with `CommandComplete`, the others with `ReadyForQuery`.
    is_execute: bool,
    autocommits: bool,
    /// The operations that no response has completed yet.
    operations: Vec<FrameOperation>,
    events: Vec<String>,
}

impl Session {
    pub(super) fn request(
        &mut self,
        type_byte: u8,
        body: &[u8],
        index: &EventIndex,
    ) -> Option<ParsedFrame> {
        let parsed = self.parse_request(type_byte, body, index)?;
        Some(ParsedFrame { meaning: take(&mut self.meaning), ..parsed })
    }

    fn parse_request(
        &mut self,
        type_byte: u8,
        mut body: &[u8],
        index: &EventIndex,
    ) -> Option<ParsedFrame> {
        let kind = message_name(CLIENT_MESSAGES, type_byte);
        Some(match type_byte {
            b'Q' => self.query(take_c_string(&mut body)?, index),
            b'P' => {
                let name = take_c_string(&mut body)?;
                let sql = take_c_string(&mut body)?;
                let events = index.events_in(sql).take(EVENTS_MAX).collect();
                let text = Some(SqlText::new(sql));
                let prepared = Prepared { text, statements: sql::parse(sql), events };
                insert_bounded(&mut self.prepared, name, prepared);
                ParsedFrame::of_kind(kind)
            }
            b'B' => {
                let portal = take_c_string(&mut body)?;
                let name = take_c_string(&mut body)?;
                let mut bound = self.prepared.get(name).cloned().unwrap_or_default();
                bound.events.extend(index.events_in(body).take(EVENTS_MAX));
                self.add_events(&bound.events);
                insert_bounded(&mut self.portals, portal, bound);
                with_events(kind, self.events_of_request())
            }
            // A driver that names every statement would otherwise push the live ones out.
            b'C' => {
                let (target, mut name) = body.split_first()?;
                let open = if *target == b'S' { &mut self.prepared } else { &mut self.portals };
                open.remove(take_c_string(&mut name)?);
                ParsedFrame::of_kind(kind)
            }
            b'E' => self.execute(take_c_string(&mut body)?),
            b'd' => {
                self.copy_rows(body, index);
                with_events(kind, self.events_of_request())
            }
            b'c' | b'f' => self.end_copy(type_byte),
            // The server ignores a Sync during COPY.
            b'S' if self.copy_started_by.is_none() => match self.sync() {
                (true, events) => with_events("Sync+Commit", &events),
                (false, _) => ParsedFrame::of_kind(kind),
            },
            _ => ParsedFrame::of_kind(kind),
        })
    }

    pub(super) fn response(
        &mut self,
        type_byte: u8,
        body: &[u8],
        index: &EventIndex,
    ) -> ParsedFrame {
        self.has_changed_rows |= type_byte == b'C' && self.reports_changed_rows(body);
        let mut parsed = self.parse_response(type_byte, body, index);
        if parsed.meaning.completes(Operation::Commit) {
            parsed.meaning.commits_rows = take(&mut self.has_changed_rows);
        } else if parsed.kind == "RollbackComplete" || type_byte == b'Z' && body == b"I" {
            self.has_changed_rows = false;
        }
        parsed
    }

    /// A write in a function or a `WITH` query has the tag of a query, such as `SELECT 1`.
    fn reports_changed_rows(&self, tag: &[u8]) -> bool {
        let is_write = WRITE_COMMANDS.iter().any(|command| tag.starts_with(command))
            || tag.starts_with(b"SELECT")
                && self.pending.front().is_some_and(|request| request.has(Operation::Write));
        is_write && !tag.ends_with(b" 0\0")
    }

    fn parse_response(&mut self, type_byte: u8, body: &[u8], index: &EventIndex) -> ParsedFrame {
        let kind = message_name(SERVER_MESSAGES, type_byte);
        match type_byte {
            b'C' | b'I' | b's' => {
                let kind = match classify(body)[..] {
                    [StatementKind::Begin] => "BeginComplete",
                    [StatementKind::Commit] => "CommitComplete",
                    [StatementKind::Rollback] => "RollbackComplete",
                    _ => kind,
                };
                let parsed = match self.pending.front_mut() {
                    Some(request) => request.complete(kind, kind == "CommitComplete"),
                    None => ParsedFrame::of_kind(kind),
                };
                self.pending.pop_front_if(|request| request.is_execute);
                return parsed;
            }
            b'D' if self.events.is_empty() && self.is_answering_open_write() => {
                self.transaction.note_returned(index.events_in(body));
            }
            b'E' => {
                self.copy_started_by = None;
                match self.pending.iter_mut().find(|request| !request.is_execute) {
                    Some(request) => request.autocommits = false,
                    None => self.has_written = false,
                }
            }
            b'Z' => {
                // After an error the server skips every Execute up to the Sync.
                while self.pending.pop_front_if(|request| request.is_execute).is_some() {}
                let request = self.pending.pop_front();
                self.is_aborted = body == b"E";
                if self.pending.is_empty() {
                    let is_idle = body == b"I";
                    if self.in_block && is_idle {
                        self.events.clear();
                        self.has_written = false;
                        self.transaction = Transaction::default();
                    }
                    self.in_block = !is_idle;
                }
                if let Some(mut request) = request.filter(|request| request.autocommits) {
                    return request.complete("ReadyForQuery+CommitComplete", true);
                }
            }
            _ => {}
        }
        ParsedFrame::of_kind(kind)
    }

    /// Whether the next response belongs to a write whose commit has not been sent yet.
    fn is_answering_open_write(&self) -> bool {
        self.in_block
            && self.pending.front().is_some_and(|request| request.has(Operation::Write))
            && !self.pending.iter().any(|request| request.has(Operation::Commit))
    }

    /// The events of the request that the next response belongs to.
    pub(super) fn events_of_oldest_request(&self) -> &[String] {
        match self.pending.front() {
            Some(request) => &request.events,
            None => &self.events,
        }
    }

    fn query(&mut self, sql: &[u8], index: &EventIndex) -> ParsedFrame {
        let own_events: Vec<String> = index.events_in(sql).take(EVENTS_MAX).collect();
        self.add_events(&own_events);
        self.meaning.sql = Some(SqlText::new(sql));
        let statements = self.apply(b'Q', &sql::parse(sql), &own_events);
        if self.copy_started_by.is_some() {
            return with_events("Query", &self.events);
        }
        let (autocommits, events) = self.sync();
        let kind = match transaction_control(&statements) {
            Some(kind) => kind,
            None if autocommits || statements.contains(&StatementKind::Commit) => "Query+Commit",
            None if statements.contains(&StatementKind::Begin) => "Query+Begin",
            None => "Query",
        };
        if matches!(kind, "Commit" | "Rollback") {
            self.events.clear();
        }
        with_events(kind, &events)
    }

    fn execute(&mut self, portal: &[u8]) -> ParsedFrame {
        let bound = self.portals.get(portal).cloned().unwrap_or_default();
        self.meaning.sql = bound.text;
        self.own_events.clone_from(&bound.events);
        let statements = self.apply(b'E', &bound.statements, &bound.events);
        let events = self.events_of_request().to_vec();
        let parsed = with_events(transaction_control(&statements).unwrap_or("Execute"), &events);
        let operations = self.meaning.operations.clone();
        self.enqueue(PendingRequest { is_execute: true, autocommits: false, operations, events });
        if matches!(statements.first(), Some(StatementKind::Commit | StatementKind::Rollback)) {
            self.events.clear();
        }
        parsed
    }

    /// The rows of a COPY are its write, because the statement has no event id.
    fn copy_rows(&mut self, rows: &[u8], index: &EventIndex) {
        let own_events: Vec<String> = index.events_in(rows).take(EVENTS_MAX).collect();
        self.add_events(&own_events);
        if let Some(access) = &self.copy_access {
            let write = self.transaction.run(access, "", &own_events);
            self.meaning.operations.push(FrameOperation { side: Side::OneWay, ..write });
        }
    }

    fn end_copy(&mut self, type_byte: u8) -> ParsedFrame {
        let kind = message_name(CLIENT_MESSAGES, type_byte);
        self.has_written = type_byte == b'c';
        if self.copy_started_by.take() == Some(b'Q') {
            let (autocommits, events) = self.sync();
            return with_events(if autocommits { "CopyDone+Commit" } else { kind }, &events);
        }
        if let Some(request) = self.pending.back_mut() {
            request.events.clone_from(&self.events);
        }
        with_events(kind, &self.events)
    }

    /// Runs the statements of one request, which itself mentions `own_events`.
    fn apply(
        &mut self,
        type_byte: u8,
        statements: &[Statement],
        own_events: &[String],
    ) -> Vec<StatementKind> {
        for Statement { kind, access, has_fallback_name } in statements {
            match kind {
                StatementKind::Begin => self.in_block = true,
                StatementKind::Commit | StatementKind::Rollback => {
                    self.last_commit_ends_transaction = self.in_block && !self.is_aborted;
                    self.in_block = false;
                    self.has_written = false;
                    self.end_transaction(*kind == StatementKind::Commit);
                }
                StatementKind::Write => self.has_written = true,
                StatementKind::CopyIn => {
                    self.copy_started_by = Some(type_byte);
                    self.copy_access.clone_from(access);
                    continue;
                }
                StatementKind::Savepoint | StatementKind::Other => {}
            }
            if let Some(access) = access {
                // A statement without an id works for the events of its transaction.
                let events = if own_events.is_empty() { &self.events } else { own_events };
                let sql =
                    self.meaning.sql.as_ref().map(SqlText::without_values).unwrap_or_default();
                self.meaning.operations.push(if *has_fallback_name {
                    self.transaction.run_fallback(access, &sql, events)
                } else {
                    self.transaction.run(access, &sql, events)
                });
            }
        }
        let kinds = sql::kinds(statements);
        self.meaning.is_savepoint =
            kinds.contains(&StatementKind::Savepoint) && self.meaning.operations.is_empty();
        kinds
    }

    fn end_transaction(&mut self, commits: bool) {
        let transaction = take(&mut self.transaction);
        if commits {
            self.meaning.operations.extend(transaction.commit(&self.events));
        }
    }

    /// Ends a query cycle. Returns whether that commits a write, and the transaction's events.
    fn sync(&mut self) -> (bool, Vec<String>) {
        let autocommits = !self.in_block && take(&mut self.has_written);
        if !self.in_block {
            self.end_transaction(autocommits);
        }
        let events =
            if self.in_block { self.events_of_request().to_vec() } else { take(&mut self.events) };
        self.enqueue(PendingRequest {
            is_execute: false,
            autocommits,
            operations: self.meaning.operations.clone(),
            events: events.clone(),
        });
        (autocommits, events)
    }

    fn enqueue(&mut self, request: PendingRequest) {
        if self.pending.len() == OPEN_MAX {
            self.pending.pop_front();
        }
        self.pending.push_back(request);
    }

    fn events_of_request(&self) -> &[String] {
        let inherits = self.own_events.is_empty() || self.events.len() <= INHERITED_EVENTS_MAX;
        if inherits { &self.events } else { &self.own_events }
    }

    fn add_events(&mut self, events: &[String]) {
        self.own_events = events.to_vec();
        if self.events.is_empty() {
            self.mentioned.clear();
        }
        for event in events {
            if self.events.len() < EVENTS_MAX && self.mentioned.insert(event.clone()) {
                self.events.push(event.clone());
            }
        }
    }
}

impl PendingRequest {
    fn has(&self, operation: Operation) -> bool {
        self.operations.iter().any(|pending| pending.operation == operation)
    }

    /// The response that completes either its commit or its statements.
    fn complete(&mut self, kind: &str, is_commit: bool) -> ParsedFrame {
        let completed =
            self.operations.extract_if(.., |one| (one.operation == Operation::Commit) == is_commit);
        let meaning = completed.map(FrameOperation::into_response).collect();
        ParsedFrame { meaning, ..with_events(kind, &self.events) }
    }
}

/// The frame kind of a request that only begins or ends a transaction.
fn transaction_control(statements: &[StatementKind]) -> Option<&'static str> {
    use StatementKind::{Begin, Commit, Rollback, Write};
    match statements {
        [Begin] => Some("Begin"),
        [Commit] | [Commit, Begin] => Some("Commit"),
        [Rollback, ..] if !statements.contains(&Write) => Some("Rollback"),
        _ => None,
    }
}

fn with_events(kind: &str, events: &[String]) -> ParsedFrame {
    ParsedFrame { events: events.to_vec(), ..ParsedFrame::of_kind(kind) }
}

fn insert_bounded<T>(by_name: &mut BTreeMap<Vec<u8>, T>, name: &[u8], value: T) {
    if by_name.len() == OPEN_MAX && !by_name.contains_key(name) {
        by_name.pop_last();
    }
    by_name.insert(name.to_vec(), value);
}

#[cfg(test)]
mod tests;
