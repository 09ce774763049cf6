//! Tracks the transactions of one connection, to find which request commits and for which events.
//! Clients pipeline requests, so each response is matched to its own request.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::mem::take;

use super::sql::{StatementKind, classify};
use super::{CLIENT_MESSAGES, SERVER_MESSAGES, event_ids, message_name};
use crate::wire::ParsedFrame;
use crate::wire::primitives::take_c_string;

/// Bounds the events of a transaction.
const EVENTS_MAX: usize = 1 << 12;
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
    portals: BTreeMap<Vec<u8>, Vec<StatementKind>>,
    /// Events that the open transaction has mentioned.
    events: Vec<String>,
    /// An index of `events`, which the first mention of a transaction resets.
    mentioned: HashSet<String>,
    /// Between `BEGIN` and `COMMIT`.
    in_block: bool,
    /// The open transaction has failed, and can only be rolled back.
    is_aborted: bool,
    /// Whether the latest `COMMIT` had a transaction to commit.
    pub(super) last_commit_ends_transaction: bool,
    has_written: bool,
    /// The type byte of the request that started the COPY in progress.
    copy_started_by: Option<u8>,
    pending: VecDeque<PendingRequest>,
}

#[derive(Debug, Clone, Default)]
struct Prepared {
    statements: Vec<StatementKind>,
    events: Vec<String>,
}

#[derive(Debug)]
struct PendingRequest {
    /// An `Execute` ends with `CommandComplete`, the others with `ReadyForQuery`.
    is_execute: bool,
    autocommits: bool,
    events: Vec<String>,
}

impl Session {
    pub(super) fn request(&mut self, type_byte: u8, mut body: &[u8]) -> Option<ParsedFrame> {
        let kind = message_name(CLIENT_MESSAGES, type_byte);
        Some(match type_byte {
            b'Q' => self.query(take_c_string(&mut body)?),
            b'P' => {
                let name = take_c_string(&mut body)?;
                let sql = take_c_string(&mut body)?;
                let events = event_ids::find_events(sql).take(EVENTS_MAX).collect();
                let prepared = Prepared { statements: classify(sql), events };
                insert_bounded(&mut self.prepared, name, prepared);
                ParsedFrame::of_kind(kind)
            }
            b'B' => {
                let portal = take_c_string(&mut body)?;
                let name = take_c_string(&mut body)?;
                let prepared = self.prepared.get(name).cloned().unwrap_or_default();
                insert_bounded(&mut self.portals, portal, prepared.statements);
                self.add_events(prepared.events.into_iter().chain(event_ids::find_events(body)));
                with_events(kind, &self.events)
            }
            b'E' => self.execute(take_c_string(&mut body)?),
            b'd' => {
                self.add_events(event_ids::find_events(body));
                with_events(kind, &self.events)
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

    pub(super) fn response(&mut self, type_byte: u8, body: &[u8]) -> ParsedFrame {
        let kind = message_name(SERVER_MESSAGES, type_byte);
        match type_byte {
            b'C' | b'I' | b's' => {
                let kind = match classify(body)[..] {
                    [StatementKind::Begin] => "BeginComplete",
                    [StatementKind::Commit] => "CommitComplete",
                    [StatementKind::Rollback] => "RollbackComplete",
                    _ => kind,
                };
                let request = self.pending.front();
                let parsed = with_events(kind, request.map_or(&[], |request| &request.events));
                self.pending.pop_front_if(|request| request.is_execute);
                return parsed;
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
                    }
                    self.in_block = !is_idle;
                }
                if let Some(request) = request.filter(|request| request.autocommits) {
                    return with_events("ReadyForQuery+CommitComplete", &request.events);
                }
            }
            _ => {}
        }
        ParsedFrame::of_kind(kind)
    }

    /// The events of the request that the next response belongs to.
    pub(super) fn events_of_oldest_request(&self) -> &[String] {
        match self.pending.front() {
            Some(request) => &request.events,
            None => &self.events,
        }
    }

    fn query(&mut self, sql: &[u8]) -> ParsedFrame {
        self.add_events(event_ids::find_events(sql));
        let statements = classify(sql);
        self.apply(b'Q', &statements);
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
        let statements = self.portals.get(portal).cloned().unwrap_or_default();
        self.apply(b'E', &statements);
        let events = self.events.clone();
        let parsed = with_events(transaction_control(&statements).unwrap_or("Execute"), &events);
        self.enqueue(PendingRequest { is_execute: true, autocommits: false, events });
        if matches!(statements.first(), Some(StatementKind::Commit | StatementKind::Rollback)) {
            self.events.clear();
        }
        parsed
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

    fn apply(&mut self, type_byte: u8, statements: &[StatementKind]) {
        for statement in statements {
            match statement {
                StatementKind::Begin => self.in_block = true,
                StatementKind::Commit | StatementKind::Rollback => {
                    self.last_commit_ends_transaction = self.in_block && !self.is_aborted;
                    self.in_block = false;
                    self.has_written = false;
                }
                StatementKind::Write => self.has_written = true,
                StatementKind::CopyIn => self.copy_started_by = Some(type_byte),
                StatementKind::Other => {}
            }
        }
    }

    /// Ends a query cycle. Returns whether that commits a write, and the transaction's events.
    fn sync(&mut self) -> (bool, Vec<String>) {
        let autocommits = !self.in_block && take(&mut self.has_written);
        let events = if self.in_block { self.events.clone() } else { take(&mut self.events) };
        self.enqueue(PendingRequest { is_execute: false, autocommits, events: events.clone() });
        (autocommits, events)
    }

    fn enqueue(&mut self, request: PendingRequest) {
        if self.pending.len() == OPEN_MAX {
            self.pending.pop_front();
        }
        self.pending.push_back(request);
    }

    fn add_events(&mut self, events: impl Iterator<Item = String>) {
        if self.events.is_empty() {
            self.mentioned.clear();
        }
        for event in events {
            if self.events.len() < EVENTS_MAX && self.mentioned.insert(event.clone()) {
                self.events.push(event);
            }
        }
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
mod tests {
    use super::*;

    /// Plays messages such as `>Qselect 1|` (`|` is a zero byte); lists the frames with events.
    fn play(messages: &[&str]) -> String {
        let mut session = Session::default();
        let frames = messages.iter().filter_map(|message| {
            let bytes = message.replace('|', "\0").into_bytes();
            let parsed = match bytes[0] {
                b'>' => session.request(bytes[1], &bytes[2..])?,
                _ => session.response(bytes[1], &bytes[2..]),
            };
            let events = parsed.events.concat().replace("e-000", "");
            (!events.is_empty()).then(|| format!("{} {events}", parsed.kind))
        });
        frames.collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn an_autocommit_write_commits_at_its_sync() {
        let insert = [">P|insert into t values ('e-0007')|", ">B||", ">E|", ">S"];
        let sent = "Bind 7, Execute 7, Sync+Commit 7";
        assert_eq!(
            play(&[&insert[..], &["<CINSERT 0 1|", "<ZI"]].concat()),
            format!("{sent}, CommandComplete 7, ReadyForQuery+CommitComplete 7")
        );
        assert_eq!(play(&[&insert[..], &["<Eduplicate key", "<ZI"]].concat()), sent);
    }

    #[test]
    fn each_transaction_lists_an_event_once() {
        let query = ">Qcall p('e-0002', 'e-0001', 'e-0002')|";
        assert_eq!(play(&[query, query]), "Query+Commit 21, Query+Commit 21");
    }

    #[test]
    fn a_read_commits_nothing() {
        let frames = play(&[">Qselect 1 from t where id = 'e-0007'|", "<CSELECT 1|", "<ZI"]);
        assert_eq!(frames, "Query 7, CommandComplete 7");
    }

    #[test]
    fn one_query_can_hold_a_whole_transaction() {
        let query = ">Qbegin; insert into t values ('e-0007'); /* done */ commit|";
        assert_eq!(play(&[query, "<CCOMMIT|", "<ZI"]), "Query+Commit 7, CommitComplete 7");
    }

    #[test]
    fn pipelined_transactions_keep_their_own_events() {
        let first = ">Qcall p('e-0001')|";
        let second = ">Qbegin; call p('e-0002')|";
        assert_eq!(
            play(&[first, second, "<ZI", "<ZT", ">Qcommit|"]),
            "Query+Commit 1, Query+Begin 2, ReadyForQuery+CommitComplete 1, Commit 2"
        );
    }

    #[test]
    fn copy_commits_after_its_rows() {
        assert_eq!(
            play(&[">Qcopy t from stdin|", "<G", ">de-0001\ne-0002\n", ">c", "<ZI"]),
            "CopyData 12, CopyDone+Commit 12, ReadyForQuery+CommitComplete 12"
        );
        assert_eq!(
            play(&[">P|copy t from stdin|", ">B||", ">E|", ">S", "<G", ">de-0001", ">c", ">S"]),
            "CopyData 1, CopyDone 1, Sync+Commit 1"
        );
    }
}
