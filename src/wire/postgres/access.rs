//! Finds the table that a statement reads or writes, and names a commit after its first write.
//! Names identify an interaction, so they must be stable and never contain a value.

use std::collections::{BTreeSet, HashSet};

use super::fallback::is_in_information_schema;
use super::sql::StatementKind;
use crate::names::interaction::{CLAIM, Operation};
use crate::wire::operation::{FrameOperation, Side};

/// PostgreSQL's limit on the length of a name.
const NAME_MAX: usize = 63;
/// Bounds the events and tables that are remembered for a transaction.
const EVENTS_MAX: usize = 1 << 12;
pub(super) const WRITE_COMMANDS: [&[u8]; 4] = [b"INSERT", b"UPDATE", b"DELETE", b"MERGE"];
/// Drivers and pools call these by themselves.
pub(super) const SESSION_FUNCTIONS: [&str; 7] = [
    "version",
    "now",
    "cast",
    "set_config",
    "current_setting",
    "current_schema",
    "current_database",
];

/// A statement that is part of a service's work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Access {
    pub operation: Operation,
    pub command: String,
    pub table: String,
}

impl Access {
    /// `None` unless its usual place has a table or function of the service. `fallback` names
    /// the other statements.
    pub(super) fn of(tokens: &[&[u8]], kind: StatementKind) -> Option<Self> {
        let (command, rest) = main_clause(tokens).split_first()?;
        let table = match *command {
            b"SELECT" | b"WITH" => selected_name(rest)?,
            b"INSERT" | b"DELETE" | b"MERGE" => name_at(rest.get(1..)?)?,
            b"UPDATE" | b"COPY" | b"CALL" | b"EXECUTE" => name_at(rest)?,
            b"DO" => String::from("block"),
            _ => return None,
        };
        let is_system = table.starts_with("pg_");
        let is_lock = table.contains("advisory");
        if is_system && !is_lock || SESSION_FUNCTIONS.contains(&table.as_str()) {
            return None;
        }
        let is_write = matches!(kind, StatementKind::Write | StatementKind::CopyIn)
            && !is_system
            && *command != b"WITH";
        let operation = if is_write { Operation::Write } else { Operation::Read };
        Some(Self { operation, command: String::from_utf8_lossy(command).into_owned(), table })
    }

    pub(crate) fn request(&self, events: &[String]) -> FrameOperation {
        FrameOperation {
            object: self.table.clone(),
            method: self.command.clone(),
            ..FrameOperation::new(self.operation, Side::Request, events)
        }
    }
}

/// Skips the queries of a `WITH` statement, up to its first write.
pub(super) fn main_clause<'a, 'b>(tokens: &'a [&'b [u8]]) -> &'a [&'b [u8]] {
    if !matches!(tokens, [b"WITH", ..]) {
        return tokens;
    }
    // `FOR UPDATE` and `FOR NO KEY UPDATE` only lock rows.
    let starts_write =
        |pair: &[&[u8]]| WRITE_COMMANDS.contains(&pair[1]) && !matches!(pair[0], b"FOR" | b"KEY");
    tokens.windows(2).position(starts_write).map_or(tokens, |index| &tokens[index + 1..])
}

/// The first table of a query, or else the function that it calls.
fn selected_name(tokens: &[&[u8]]) -> Option<String> {
    let from_clauses = (0..tokens.len()).filter(|index| tokens[*index] == b"FROM");
    let mut sources = from_clauses.map(|index| &tokens[index + 1..]);
    match sources.find(|source| name_at(source).is_some()) {
        Some(source) if is_in_information_schema(source) => None,
        Some(source) => name_at(source),
        None => name_at(tokens).filter(|_| matches!(tokens, [_, b"(", ..])),
    }
}

/// Skips to the last part of a qualified name.
pub(super) fn without_qualifiers<'a, 'b>(mut tokens: &'a [&'b [u8]]) -> &'a [&'b [u8]] {
    while let [first, second, ..] = tokens
        && (*first == b"ONLY" || first.ends_with(b".") || second.starts_with(b"."))
    {
        tokens = &tokens[1..];
    }
    tokens
}

/// The name at the start of the tokens, in lower case and without its schema or quotes.
pub(super) fn name_at(tokens: &[&[u8]]) -> Option<String> {
    let token = str::from_utf8(without_qualifiers(tokens).first()?).ok()?;
    let is_value = token.contains('\'') || token.starts_with('$');
    let name = token.rsplit('.').next()?.trim_matches('"');
    let is_name =
        !is_value && name.starts_with(|first: char| first.is_alphabetic() || first == '_');
    is_name.then(|| name.to_lowercase().chars().take(NAME_MAX).collect())
}

/// The accesses of the open transaction, each as the commit that would be named after it.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    first_read: Option<FrameOperation>,
    first_write: Option<FrameOperation>,
    first_fallback: Option<FrameOperation>,
    /// For each table, the events whose first write went to it. A commit is named by event, so
    /// that its name does not depend on which events share a batch.
    commits: Vec<FrameOperation>,
    written_events: HashSet<String>,
    /// The events in the rows that its writes returned.
    returned_events: BTreeSet<String>,
}

impl Transaction {
    /// Notes a statement for these events, and returns its operation. `sql` has no values.
    pub(crate) fn run(&mut self, access: &Access, sql: &str, events: &[String]) -> FrameOperation {
        let request = FrameOperation { statement: sql.to_owned(), ..access.request(events) };
        if access.operation == Operation::Write {
            self.note_write(&request);
        } else {
            self.first_read.get_or_insert_with(|| commit_of(&request));
        }
        request
    }

    /// Like [`Self::run`], for a statement with a fallback name. It names a commit only if nothing
    /// else does, so that a `TRUNCATE` of a staging table does not hide the real write.
    pub(super) fn run_fallback(
        &mut self,
        access: &Access,
        sql: &str,
        events: &[String],
    ) -> FrameOperation {
        let request = FrameOperation { statement: sql.to_owned(), ..access.request(events) };
        if access.operation == Operation::Write || !events.is_empty() {
            self.first_fallback.get_or_insert_with(|| commit_of(&request));
        }
        request
    }

    fn note_write(&mut self, write: &FrameOperation) {
        self.first_write.get_or_insert_with(|| commit_of(write));
        for event in &write.events {
            if self.written_events.len() == EVENTS_MAX || self.written_events.contains(event) {
                continue;
            }
            self.written_events.insert(event.clone());
            if let Some(commit) = self.commits.iter_mut().find(|one| one.object == write.object) {
                commit.events.push(event.clone());
            } else {
                self.commits
                    .push(FrameOperation { events: vec![event.clone()], ..commit_of(write) });
            }
        }
    }

    /// A statement that claims the next job names it only in its result.
    pub(super) fn note_returned(&mut self, events: impl Iterator<Item = String>) {
        self.returned_events.extend(events.take(EVENTS_MAX - self.returned_events.len()));
    }

    /// The operations of its commit. A transaction without a write or an event has no name.
    pub(crate) fn commit(self, events: &[String]) -> Vec<FrameOperation> {
        let mut operations = self.commits;
        if operations.is_empty() {
            // A query can write through a function.
            let read = self.first_read.filter(|_| !events.is_empty());
            let named = self.first_write.or(read).or(self.first_fallback);
            let commit = named.unwrap_or_else(unnamed_commit);
            operations.push(FrameOperation { events: events.to_vec(), ..commit });
        }
        if events.is_empty() && !self.returned_events.is_empty() {
            let events = Vec::from_iter(self.returned_events);
            let plain = operations[0].clone();
            operations.push(FrameOperation { method: CLAIM.to_owned(), events, ..plain });
        }
        operations
    }
}

fn unnamed_commit() -> FrameOperation {
    FrameOperation::new(Operation::Commit, Side::Request, &[])
}

/// A commit that is named after this request, and has no events yet.
fn commit_of(request: &FrameOperation) -> FrameOperation {
    let object = request.object.clone();
    FrameOperation { object, statement: request.statement.clone(), ..unnamed_commit() }
}

#[cfg(test)]
mod tests {
    use super::super::sql::parse;

    const CASES: &[(&str, &str)] = &[
        ("insert into app.Payments(id) values ('x')", "Write INSERT payments"),
        (r#"UPDATE ONLY "public"."Order" SET a = 1"#, "Write UPDATE order"),
        (r#"delete from "s".outbox where id = $1"#, "Write DELETE outbox"),
        ("SELECT EXISTS (SELECT 1 FROM seen)", "Read SELECT seen"),
        ("select * from (select substring(a from 'secret') from t) x", "Read SELECT t"),
        ("select substring(a from $$top.secret$$) from t", "Read SELECT t"),
        ("WITH j AS (SELECT 1 FROM a FOR UPDATE) UPDATE jobs SET b = 1", "Write UPDATE jobs"),
        ("WITH j AS (SELECT 1 FROM a FOR UPDATE) SELECT 1", "Read WITH a"),
        ("select app.book($1)", "Write SELECT book"),
        ("select pg_advisory_xact_lock(1)", "Read SELECT pg_advisory_xact_lock"),
        ("copy t from stdin", "Write COPY t"),
        ("select 1; select version(); select oid from pg_catalog.pg_type; set a = 1", ""),
        ("savepoint a; rollback to savepoint a; release a", ""),
    ];

    fn accesses(sql: &[u8]) -> String {
        let accesses = parse(sql).into_iter().filter_map(|statement| statement.access);
        accesses.map(|one| format!("{:?} {} {}", one.operation, one.command, one.table)).collect()
    }

    #[test]
    fn a_statement_is_named_by_its_command_and_table() {
        for (sql, expected) in CASES {
            assert_eq!(accesses(sql.as_bytes()), *expected, "{sql}");
        }
    }

    #[test]
    fn truncated_text_never_yields_a_value() {
        for (sql, _) in CASES {
            for end in 0..sql.len() {
                assert!(!accesses(&sql.as_bytes()[..end]).contains("secr"), "{sql} at {end}");
            }
        }
    }
}
