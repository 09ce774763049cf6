//! Names the statements that have no table or function right after their command or first `FROM`.
//! Only one that concerns the session, the transaction or the system catalogs stays without a name.
//!
//! The names of cursors, channels and new tables are often generated, so fixed words replace them.

use super::access::{Access, SESSION_FUNCTIONS, name_at, without_qualifiers};
use crate::names::interaction::Operation::{self, Read, Write};
use crate::wire::primitives::is_listed;

/// Reads that are no query. A scenario's name has their command.
pub(crate) const READ_COMMANDS: [&str; 5] = ["LOCK", "DECLARE", "FETCH", "MOVE", "EXPLAIN"];
const SESSION_COMMANDS: &str = "BEGIN START COMMIT END ROLLBACK ABORT SAVEPOINT RELEASE PREPARE \
    SET RESET SHOW DISCARD DEALLOCATE CLOSE LISTEN UNLISTEN LOAD IDENTIFY_SYSTEM TIMELINE_HISTORY \
    START_REPLICATION CREATE_REPLICATION_SLOT READ_REPLICATION_SLOT ALTER_REPLICATION_SLOT \
    DROP_REPLICATION_SLOT";
/// A parenthesis after one of these does not call a function that could write.
const PURE_WORDS: &str = "and or not in any all some exists array row case when then else as on \
    using over filter distinct by like ilike between is zone materialized numeric decimal char \
    varchar varying timestamp coalesce nullif greatest least extract count unnest generate_series \
    current_schemas current_timestamp clock_timestamp";
/// These end the list of tables, or start a query.
const CLAUSE_WORDS: &str =
    "VALUES WHERE GROUP HAVING WINDOW ORDER LIMIT OFFSET FETCH FOR UNION INTERSECT EXCEPT";

fn access(operation: Operation, command: &str, table: &str) -> Access {
    Access { operation, command: command.to_owned(), table: table.to_owned() }
}

impl Access {
    /// All DDL has one name, so that a migration at start-up is one untested request.
    pub(crate) fn ddl() -> Self {
        access(Write, "DDL", "schema")
    }

    pub(crate) fn temporary_table() -> Self {
        access(Write, "CREATE", "temporary_table")
    }

    /// A query of a `VALUES` list alone.
    pub(crate) fn values() -> Self {
        access(Read, "SELECT", "values")
    }

    /// Its first word is not used: after a doubtful quote, that can be part of a value.
    pub(crate) fn unknown() -> Self {
        access(Write, "SQL", "statement")
    }
}

/// `tokens` are those of the main clause, with their commas and brackets.
pub(super) fn access_of(tokens: &[&[u8]]) -> Option<Access> {
    let (first, rest) = tokens.split_first()?;
    if is_listed(SESSION_COMMANDS, first) {
        return None;
    }
    let command = str::from_utf8(first).unwrap_or_default();
    let named = |operation: Operation| {
        let modifiers = "INTO FROM TABLE MATERIALIZED VIEW CONCURRENTLY";
        let skipped = rest.iter().take_while(|token| is_listed(modifiers, token)).count();
        access(operation, command, name_at(&rest[skipped..]).as_deref().unwrap_or("statement"))
    };
    let reads_query = || query_access(rest).map(|query| access(Read, command, &query.table));
    let is_temporary = rest.iter().take(2).any(|token| is_listed("TEMP TEMPORARY", token));
    match command {
        "SELECT" | "WITH" | "TABLE" | "VALUES" | "(" => query_access(tokens),
        "COPY" if matches!(rest, [b"(", ..]) => reads_query(),
        "COPY" if !rest.contains(&b"FROM".as_slice()) => Some(named(Read)),
        "INSERT" | "UPDATE" | "DELETE" | "MERGE" | "COPY" | "CALL" | "EXECUTE" | "TRUNCATE"
        | "REFRESH" => Some(named(Write)),
        "LOCK" => Some(named(Read)),
        "FETCH" | "MOVE" => Some(access(Read, command, "cursor")),
        _ if READ_COMMANDS.contains(&command) => reads_query(),
        "NOTIFY" => Some(access(Write, command, "channel")),
        "CREATE" if is_temporary => Some(Access::temporary_table()),
        "CREATE" | "ALTER" | "DROP" | "COMMENT" | "GRANT" | "REVOKE" => Some(Access::ddl()),
        _ => Some(Access::unknown()),
    }
}

/// The first table of a query, or else the first function that could write.
fn query_access(tokens: &[&[u8]]) -> Option<Access> {
    let names = Names::of(tokens);
    if let Some(table) = names.tables.iter().find(|table| !names.subqueries.contains(*table)) {
        return Some(access(Read, "SELECT", table));
    }
    if names.reads_catalog {
        return None;
    }
    let Some(function) = names.functions.iter().find(|name| is_work(name)) else {
        return tokens.contains(&b"VALUES".as_slice()).then(Access::values);
    };
    Some(access(if is_lock(function) { Read } else { Write }, "SELECT", function))
}

fn is_lock(function: &str) -> bool {
    function.starts_with("pg_") && function.contains("advisory")
}

fn is_work(function: &str) -> bool {
    if function.starts_with("pg_") {
        return is_lock(function) || matches!(function, "pg_notify" | "pg_logical_emit_message");
    }
    !SESSION_FUNCTIONS.contains(&function) && !is_listed(PURE_WORDS, function.as_bytes())
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Clause {
    With,
    Select,
    From,
    #[default]
    Other,
}

/// The position within one pair of parentheses.
#[derive(Debug, Clone, Copy, Default)]
struct Level {
    clause: Clause,
    /// Whether an item of the clause's list starts here.
    starts_item: bool,
}

impl Level {
    fn at_start_of(clause: Clause) -> Self {
        Self { clause, starts_item: true }
    }

    fn expects_table(self) -> bool {
        self.clause == Clause::From && self.starts_item
    }
}

/// The names in a query, in their order.
#[derive(Debug, Default)]
struct Names {
    tables: Vec<String>,
    /// The names that a `WITH` defines.
    subqueries: Vec<String>,
    functions: Vec<String>,
    reads_catalog: bool,
}

impl Names {
    fn of(mut tokens: &[&[u8]]) -> Self {
        let mut names = Self::default();
        let mut level = Level::default();
        let mut outer_levels = Vec::new();
        while let Some((first, mut rest)) = tokens.split_first() {
            match *first {
                b"(" | b"[" => {
                    outer_levels.push(Level { starts_item: false, ..level });
                    // A join can be in parentheses.
                    if !level.expects_table() {
                        level = Level::default();
                    }
                }
                b")" | b"]" => level = outer_levels.pop().unwrap_or_default(),
                b"," => level.starts_item = true,
                b"LATERAL" | b"ONLY" | b"RECURSIVE" => {}
                // This FROM belongs to the operator `IS DISTINCT FROM`.
                b"DISTINCT" if matches!(rest, [b"FROM", ..]) => rest = &rest[1..],
                b"WITH" if level.clause == Clause::Other || level.expects_table() => {
                    level = Level::at_start_of(Clause::With);
                }
                b"SELECT" => level = Level::at_start_of(Clause::Select),
                b"FROM" if level.clause == Clause::Select => {
                    level = Level::at_start_of(Clause::From)
                }
                b"JOIN" | b"TABLE" => level = Level::at_start_of(Clause::From),
                word if is_listed(CLAUSE_WORDS, word) => level = Level::default(),
                _ => {
                    rest = without_qualifiers(tokens).get(1..).unwrap_or_default();
                    names.add(&tokens[..tokens.len() - rest.len()], rest, level);
                    level.starts_item = false;
                }
            }
            tokens = rest;
        }
        names
    }

    fn add(&mut self, qualified: &[&[u8]], following: &[&[u8]], level: Level) {
        let Some(name) = name_at(qualified) else { return };
        match level.clause {
            Clause::With if level.starts_item => self.subqueries.push(name),
            // In these, a parenthesis can also list the columns of an alias.
            Clause::With | Clause::From if !level.starts_item => {}
            _ if matches!(following, [b"(", ..]) => self.functions.push(name),
            Clause::From if name.starts_with("pg_") || is_in_information_schema(qualified) => {
                self.reads_catalog = true;
            }
            Clause::From => self.tables.push(name),
            _ => {}
        }
    }
}

pub(super) fn is_in_information_schema(qualified: &[&[u8]]) -> bool {
    let text = qualified.concat();
    String::from_utf8_lossy(&text).replace('"', "").starts_with("INFORMATION_SCHEMA.")
}

#[cfg(test)]
mod tests {
    use super::super::sql::parse;

    const CASES: &[(&str, &str)] = &[
        ("select v.a from (values ('secret', 1)) v(a, b) join app.t on true", "Read SELECT t"),
        (r#"select a.*, 1 from (select 1, 2) a, "s"."Order" o"#, "Read SELECT order"),
        ("select id from (a join b using (id))", "Read SELECT a"),
        ("(select a from t) union (select a from u)", "Read SELECT t"),
        ("with j as (select 1) table t", "Read SELECT t"),
        ("select extract(epoch from now()), a from t", "Read SELECT t"),
        ("select 1 from pg_locks l join jobs j on l.objid = j.id", "Read SELECT jobs"),
        ("select n from version", "Read SELECT version"),
        ("select 1 from information_schema.tables, columns", "Read SELECT columns"),
        ("table t", "Read SELECT t"),
        ("values ('secret')", "Read SELECT values"),
        ("select $1 + coalesce(app.book('secret'), 0)", "Write SELECT book"),
        ("select a from (values (1)) v(a), lateral book(a)", "Write SELECT book"),
        ("select pg_notify('secret', 'secret')", "Write SELECT pg_notify"),
        ("select 1 where pg_try_advisory_lock(1)", "Read SELECT pg_try_advisory_lock"),
        ("insert into pg_jobs values (1)", "Write INSERT pg_jobs"),
        (r#"insert into "2fa" values (1)"#, "Write INSERT statement"),
        ("copy (select * from t) to stdout", "Read COPY t"),
        ("truncate table only t, u", "Write TRUNCATE t"),
        ("lock table t in exclusive mode", "Read LOCK t"),
        ("notify secret, 'secret'", "Write NOTIFY channel"),
        ("refresh materialized view concurrently totals", "Write REFRESH totals"),
        ("declare secret cursor with hold for select * from t", "Read DECLARE t"),
        ("fetch 10 from secret", "Read FETCH cursor"),
        ("create temp table secret (a int)", "Write CREATE temporary_table"),
        ("create table if not exists secret (a int)", "Write DDL schema"),
        ("vacuum t", "Write SQL statement"),
        ("secret", "Write SQL statement"),
    ];

    fn accesses(sql: &[u8]) -> String {
        let accesses = parse(sql).into_iter().filter_map(|statement| statement.access);
        accesses.map(|one| format!("{:?} {} {}", one.operation, one.command, one.table)).collect()
    }

    #[test]
    fn every_other_statement_has_a_name_without_a_value() {
        for (sql, expected) in CASES {
            assert_eq!(accesses(sql.as_bytes()), *expected, "{sql}");
            for end in 0..sql.len() {
                let names = accesses(&sql.as_bytes()[..end]).to_lowercase();
                assert!(!names.contains("secr"), "{sql} at {end}");
            }
        }
    }

    #[test]
    fn pings_settings_and_introspection_have_none() {
        for sql in [
            "select 1; select $1::text; select 1 is distinct from 2; select pg_sleep(1)",
            "select set_config('a', $1, true), set_config('b', $2, true), current_schemas(true)",
            "show all; reset all; discard all; deallocate a; listen a; close a",
            "prepare a as table t; select t.*, f(1) from pg_type t",
            "select format_type(t.oid, null) from pg_catalog.pg_type t join generate_series(1, 2) \
             s(r) on t.oid = any(array[r, t.typelem]), information_schema.tables",
            "with recursive a(o) as (select oid from pg_type), b as (select 1) select * from a, b",
            "select column_name from information_schema.columns where table_name = 't'",
            r#"select exists (select 1 from "information_schema"."tables")"#,
            "START_REPLICATION SLOT a LOGICAL 0/0",
        ] {
            assert_eq!(accesses(sql.as_bytes()), "", "{sql}");
        }
    }
}
