//! Splits a query into statements, and finds what each does and to which table.

use super::lexer::Sql;
use crate::wire::find_events;
use crate::wire::postgres::access::Access;
use crate::wire::primitives::is_listed;
use crate::wire::sql_tokens::{Lexeme, Token};

/// Bounds the events of a statement or transaction.
pub(super) const EVENTS_MAX: usize = 1 << 12;
pub(super) const SYSTEM_DATABASES: [&str; 4] =
    ["mysql", "information_schema", "performance_schema", "sys"];
/// The server's limit on the length of a name.
const NAME_MAX: usize = 64;
const WRITE_COMMANDS: [&str; 4] = ["INSERT", "REPLACE", "UPDATE", "DELETE"];
/// These can stand between a command and its table.
const MODIFIERS: [&str; 7] =
    ["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK", "IGNORE", "INTO", "TABLE"];
const LOCK_FUNCTIONS: [&str; 2] = ["GET_LOCK", "RELEASE_LOCK"];
const SESSION_COMMANDS: &str = "SHOW DESCRIBE DESC EXPLAIN HELP PREPARE DEALLOCATE UNLOCK XA";
/// Keywords before a parenthesis, and the functions that drivers and pools call by themselves.
const PURE_WORDS: &str = "select and or not in exists case when then else as row cast convert if \
    ifnull coalesce concat version database schema user current_user connection_id now \
    utc_timestamp current_timestamp unix_timestamp timediff convert_tz last_insert_id found_rows \
    row_count sleep";
/// These end the list of tables, or start a query.
const CLAUSE_WORDS: &str = "SELECT WITH VALUES WHERE GROUP HAVING WINDOW ORDER LIMIT INTO UNION";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// The statement begins a transaction, and commits an open transaction.
    Begin,
    Commit,
    Rollback,
    /// The statement sets, releases or rolls back to a savepoint.
    Savepoint,
    SetAutocommit(bool),
    Use(String),
    /// DDL or `LOCK TABLES`, which commit an open transaction.
    SchemaChange,
    Read(Target),
    Write(Target),
    /// A procedure, or other code whose tables the statement does not show.
    Call(Target),
    /// `SELECT f(…)`, where `f` is built in or may write.
    Function(Target),
    /// Any other work, which is not known to commit anything.
    Auxiliary(Access),
    /// The statement only concerns the session or the system catalogs.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub command: String,
    /// `None` for the session's database.
    pub database: Option<String>,
    pub name: String,
}

#[derive(Debug, Clone)]
pub(super) struct Statement {
    pub action: Action,
    /// The events in the statement's literals.
    pub events: Vec<String>,
}

pub(super) fn parse(sql: Sql<'_>) -> Vec<Statement> {
    let all_tokens =
        Vec::from_iter(sql.tokens().filter(|token| !token.lexeme.is_space_or_comment()));
    let mut rest = all_tokens.as_slice();
    let mut statements = Vec::new();
    while !rest.is_empty() {
        let semicolon = position(rest, ";").filter(|end| !opens_block(&rest[..*end]));
        let (tokens, following) = rest.split_at(semicolon.unwrap_or(rest.len()));
        rest = following.get(1..).unwrap_or_default();
        if !tokens.is_empty() {
            let events = find_events(&sql.values(tokens)).take(EVENTS_MAX).collect();
            let action = classify(main_clause(tokens)).unwrap_or(Action::Other);
            statements.push(Statement { action, events });
        }
    }
    statements
}

/// The semicolons in the body of a stored program do not end its statement.
fn opens_block(tokens: &[Token<'_>]) -> bool {
    starts_with(tokens, &["CREATE"]) && position(tokens, "BEGIN").is_some()
        || starts_with(tokens, &["BEGIN", "NOT", "ATOMIC"])
}

/// Skips MariaDB's `SET STATEMENT … FOR`, and the queries of a `WITH` before a write.
fn main_clause<'a, 'b>(mut tokens: &'a [Token<'b>]) -> &'a [Token<'b>] {
    if starts_with(tokens, &["SET", "STATEMENT"]) {
        tokens = after(tokens, "FOR").unwrap_or_default();
    }
    let starts_write = |pair: &[Token<'_>]| pair[0].is(")") && pair[1].is_any(&WRITE_COMMANDS);
    if starts_with(tokens, &["WITH"])
        && let Some(index) = tokens.windows(2).position(starts_write)
    {
        return &tokens[index + 1..];
    }
    tokens
}

fn classify(tokens: &[Token<'_>]) -> Option<Action> {
    let (first, rest) = tokens.split_first()?;
    let command = str::from_utf8(first.bytes).ok()?.to_ascii_uppercase();
    let continues = |word: &str| starts_with(rest, &[word]);
    Some(match command.as_str() {
        "BEGIN" if continues("NOT") => {
            Action::Call(Target { command, database: None, name: String::from("block") })
        }
        "BEGIN" => Action::Begin,
        "START" if continues("TRANSACTION") => Action::Begin,
        "XA" if continues("START") || continues("BEGIN") => Action::Begin,
        "XA" if continues("COMMIT") => Action::Commit,
        "XA" if continues("ROLLBACK") => Action::Rollback,
        "COMMIT" => Action::Commit,
        "ROLLBACK" if position(rest, "TO").is_none() => Action::Rollback,
        "ROLLBACK" | "SAVEPOINT" | "RELEASE" => Action::Savepoint,
        "SET" => Action::SetAutocommit(assigned_autocommit(tokens)?),
        "USE" => Action::Use(name_of(rest.first()?)?),
        "DROP" if continues("PREPARE") => Action::Other,
        "CREATE" if continues("TEMPORARY") => Action::Auxiliary(Access::temporary_table()),
        "DROP" if continues("TEMPORARY") => Action::Auxiliary(Access::ddl()),
        "CREATE" | "ALTER" | "DROP" | "RENAME" | "TRUNCATE" | "LOCK" => Action::SchemaChange,
        "INSERT" | "REPLACE" | "UPDATE" => Action::Write(target_at(&command, rest)?),
        "DELETE" => Action::Write(target_at(&command, after(rest, "FROM")?)?),
        "LOAD" => Action::Write(target_at(&command, after(rest, "TABLE")?)?),
        "CALL" | "EXECUTE" => Action::Call(target_at(&command, rest)?),
        "SELECT" | "WITH" | "DO" | "(" => {
            classify_query(tokens).or_else(|| classify_other_query(tokens))?
        }
        "TABLE" | "VALUES" => classify_other_query(tokens)?,
        _ if is_listed(SESSION_COMMANDS, first.bytes) => Action::Other,
        _ => Action::Auxiliary(Access::unknown()),
    })
}

fn classify_query(tokens: &[Token<'_>]) -> Option<Action> {
    // Functions such as EXTRACT have a FROM too, so each level of parentheses is tracked.
    let mut is_in_select = vec![false];
    for (index, token) in tokens.iter().enumerate() {
        let rest = &tokens[index + 1..];
        if token.is("(") {
            is_in_select.push(false);
        } else if token.is(")") {
            is_in_select.pop();
        } else if token.is("SELECT") {
            *is_in_select.last_mut()? = true;
        } else if token.is("FROM") && *is_in_select.last()? && !rest.first()?.is_any(&["(", "DUAL"])
        {
            return target_at("SELECT", rest).map(Action::Read);
        }
    }
    let call = tokens.get(1..)?;
    let function = target_at("SELECT", call)?;
    let name_tokens = if function.database.is_some() { 3 } else { 1 };
    if call.first()?.is_any(&LOCK_FUNCTIONS) {
        return Some(Action::Read(function));
    }
    call.get(name_tokens)?.is("(").then_some(Action::Function(function))
}

/// A query whose first `FROM` has no table of the service.
fn classify_other_query(tokens: &[Token<'_>]) -> Option<Action> {
    let mut is_in_from = false;
    let mut outer_levels = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let rest = &tokens[index + 1..];
        if token.is("(") {
            outer_levels.push(is_in_from);
            is_in_from = false;
        } else if token.is(")") {
            is_in_from = outer_levels.pop().unwrap_or_default();
        } else if token.is("FROM") || is_listed(CLAUSE_WORDS, token.bytes) {
            is_in_from = token.is("FROM");
        } else if (token.is_any(&["JOIN", "STRAIGHT_JOIN", "TABLE"]) || is_in_from && token.is(","))
            && !rest.first()?.is_any(&["(", "LATERAL"])
            && let Some(table) = target_at("SELECT", rest)
        {
            return Some(Action::Read(table));
        }
    }
    if tokens.iter().any(|token| name_of(token).is_some_and(|name| is_system_database(&name))) {
        return None;
    }
    if position(tokens, "VALUES").is_some() {
        return Some(Action::Auxiliary(Access::values()));
    }
    let is_call = |pair: &&[Token<'_>]| {
        pair[0].lexeme == Lexeme::Word
            && pair[1].is("(")
            && !pair[0].is_any(&["FROM", "JOIN", "UNION", "ALL", "WHERE", "DO"])
            && !is_listed(PURE_WORDS, pair[0].bytes)
    };
    target_at("SELECT", tokens.windows(2).find(is_call)?).map(Action::Function)
}

/// Whether a driver or pool may call this function by itself.
pub(super) fn is_session_function(name: &str) -> bool {
    is_listed(PURE_WORDS, name.as_bytes())
}

fn assigned_autocommit(tokens: &[Token<'_>]) -> Option<bool> {
    let index = tokens.iter().position(|token| token.is_any(&["autocommit", "@@autocommit"]))?;
    let scope = tokens[..index].iter().rfind(|token| !token.is("."))?;
    let is_of_session = scope.is_any(&["SET", ",", "SESSION", "LOCAL", "@@SESSION", "@@LOCAL"]);
    let value = after(&tokens[index..], "=")?.first()?;
    is_of_session.then(|| value.is_any(&["1", "ON", "'ON'", "TRUE", "DEFAULT"]))
}

/// The name at the start of the tokens. `None` for one in the system catalogs.
fn target_at(command: &str, tokens: &[Token<'_>]) -> Option<Target> {
    let start = tokens.iter().position(|token| !token.is_any(&MODIFIERS) && !token.is("("))?;
    let (database, name) = match &tokens[start..] {
        [database, dot, name, ..] if dot.is(".") => (Some(name_of(database)?), name_of(name)?),
        unqualified => (None, name_of(unqualified.first()?)?),
    };
    let is_system = database.as_deref().is_some_and(is_system_database);
    (!is_system).then(|| Target { command: command.to_owned(), database, name })
}

pub(super) fn is_system_database(name: &str) -> bool {
    SYSTEM_DATABASES.iter().any(|system| system.eq_ignore_ascii_case(name))
}

fn name_of(token: &Token<'_>) -> Option<String> {
    let name = match (token.lexeme, token.bytes) {
        (Lexeme::QuotedName | Lexeme::String, [b'`' | b'"', name @ .., _]) => name,
        (Lexeme::Word, name) if !name.iter().all(u8::is_ascii_digit) => name,
        _ => return None,
    };
    Some(String::from_utf8_lossy(name).replace("``", "`").chars().take(NAME_MAX).collect())
}

fn starts_with(tokens: &[Token<'_>], words: &[&str]) -> bool {
    tokens.len() >= words.len() && tokens.iter().zip(words).all(|(token, word)| token.is(word))
}

fn position(tokens: &[Token<'_>], word: &str) -> Option<usize> {
    tokens.iter().position(|token| token.is(word))
}

fn after<'a, 'b>(tokens: &'a [Token<'b>], word: &str) -> Option<&'a [Token<'b>]> {
    Some(&tokens[position(tokens, word)? + 1..])
}

#[cfg(test)]
mod tests {
    use super::*;

    const CASES: &[(&str, &str)] = &[
        ("insert low_priority ignore shop.`Order` values ('a;commit')", "write Order"),
        ("DELETE o FROM outbox o JOIN a; replace into \"t\" set a = 1", "write outbox, write t"),
        ("LOAD DATA LOCAL INFILE 'x' INTO TABLE t", "write t"),
        ("WITH j AS (SELECT 1 FROM a FOR UPDATE) UPDATE jobs SET b = 1", "write jobs"),
        ("WITH j AS (SELECT 1 FROM a) SELECT * FROM j FOR UPDATE", "read a"),
        ("select trim(a from \"secret\") from (select a from t) x", "read t"),
        ("SET STATEMENT max_statement_time=1 FOR UPDATE t SET a = 1", "write t"),
        ("select get_lock('a', 1); select shop.book(?)", "read get_lock, function book"),
        ("select \"secret\"; select @@version; select 1 from sys.a", "Other, Other, Other"),
        ("start transaction; rollback to a; commit;", "Begin, Savepoint, Commit"),
        ("set names utf8, @@session.autocommit = OFF", "SetAutocommit(false)"),
        ("set global autocommit = 1; set @a = @@autocommit, @b = 1", "Other, Other"),
        ("create procedure p() begin delete from t; commit; end", "SchemaChange"),
        ("create temporary table t (a int); call p()", "CREATE temporary_table, call p"),
        ("select a from (values row('secret')) v join t using (a)", "read t"),
        ("select a from (select 1, 2) v, shop.t; table u", "read t, read u"),
        ("select 1 + ifnull(book(?), 0); values row(1)", "function book, SELECT values"),
        ("handler t read first; secret", "SQL statement, SQL statement"),
        ("show warnings; select 1, now(); unlock tables", "Other, Other, Other"),
    ];

    fn describe(statement: Statement) -> String {
        match statement.action {
            Action::Read(target) => format!("read {}", target.name),
            Action::Write(target) => format!("write {}", target.name),
            Action::Call(target) => format!("call {}", target.name),
            Action::Function(target) => format!("function {}", target.name),
            Action::Auxiliary(access) => format!("{} {}", access.command, access.table),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn statements_are_classified_and_never_named_after_a_value() {
        let actions = |text: &str| {
            let statements = parse(Sql { text: text.as_bytes(), has_escapes: true });
            Vec::from_iter(statements.into_iter().map(describe)).join(", ")
        };
        for (sql, expected) in CASES {
            assert_eq!(actions(sql), *expected, "{sql}");
            for end in 0..sql.len() {
                assert!(!actions(&sql[..end]).contains("secr"), "{sql} at {end}");
            }
        }
    }

    #[test]
    fn ids_are_found_in_escaped_and_hexadecimal_literals() {
        let text = b"call p('a\\ne-0001', x'652d30303032', 1770000003, \
                     _binary'\xe7\xe1p\\0\\0\\0@\\0\x80\\0\\0\\0\\0\\0\\0\x04')";
        let statements = parse(Sql { text, has_escapes: true });
        assert_eq!(statements[0].events, ["e-0001", "e-0002", "e-0003", "e-0004"]);
    }
}
