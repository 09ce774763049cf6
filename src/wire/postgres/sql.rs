//! Splits SQL text into statements and classifies what each does to its transaction.

use StatementKind::{Begin, Commit, CopyIn, Other, Rollback, Savepoint, Write};

use super::access::{Access, main_clause};
use super::fallback;
use crate::names::interaction::Operation;
use crate::wire::sql_tokens::{self, Lexeme, end_of, quoted, word_or_symbol};

/// What a statement does, as far as its keywords show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StatementKind {
    Begin,
    Commit,
    Rollback,
    /// The statement may change rows.
    Write,
    /// `COPY … FROM STDIN`: its rows follow in separate messages.
    CopyIn,
    /// The statement sets, releases or rolls back to a savepoint.
    Savepoint,
    Other,
}

#[derive(Debug, Clone)]
pub(super) struct Statement {
    pub kind: StatementKind,
    pub access: Option<Access>,
    pub has_fallback_name: bool,
}

/// Classifies each statement in a query or command tag.
pub(super) fn classify(sql: &[u8]) -> Vec<StatementKind> {
    kinds(&parse(sql))
}

pub(super) fn kinds(statements: &[Statement]) -> Vec<StatementKind> {
    statements.iter().map(|statement| statement.kind).collect()
}

pub(super) fn parse(sql: &[u8]) -> Vec<Statement> {
    let sql = sql.to_ascii_uppercase();
    let all_tokens = tokenize(&sql);
    let mut statements = Vec::new();
    for tokens in all_tokens.split(|token| *token == b";").filter(|tokens| !tokens.is_empty()) {
        let statement = parse_statement(tokens);
        let kind = statement.kind;
        statements.push(statement);
        if matches!((kind, tokens), (Commit | Rollback, [.., b"AND", b"CHAIN"])) {
            statements.push(Statement { kind: Begin, access: None, has_fallback_name: false });
        }
    }
    statements
}

fn parse_statement(tokens: &[&[u8]]) -> Statement {
    let mut words = tokens.to_vec();
    words.retain(|token| !matches!(*token, b")" | b"," | b"[" | b"]" | b"*"));
    let kind = classify_statement(&words);
    if let Some(access) = Access::of(&words, kind) {
        return Statement { kind, access: Some(access), has_fallback_name: false };
    }
    let access = fallback::access_of(main_clause(tokens));
    let calls_function = access
        .as_ref()
        .is_some_and(|access| access.operation == Operation::Write && access.command == "SELECT");
    Statement { kind: if calls_function { Write } else { kind }, access, has_fallback_name: true }
}

/// Whether any statement may take a table lock that waits for other transactions' writes.
pub(super) fn changes_schema(sql: &[u8]) -> bool {
    let sql = sql.to_ascii_uppercase();
    tokenize(&sql).split(|token| *token == b";").any(|statement| {
        matches!(
            statement,
            [b"CREATE" | b"ALTER" | b"DROP" | b"LOCK" | b"TRUNCATE" | b"DO" | b"CALL", ..]
        )
    })
}

fn classify_statement(tokens: &[&[u8]]) -> StatementKind {
    let has = |word: &str| tokens.contains(&word.as_bytes());
    match tokens {
        [b"BEGIN", ..] | [b"START", b"TRANSACTION", ..] => Begin,
        [b"COMMIT" | b"END", ..] => Commit,
        [b"ROLLBACK" | b"ABORT", ..] if !has("TO") => Rollback,
        [b"ROLLBACK" | b"SAVEPOINT" | b"RELEASE", ..] => Savepoint,
        [b"COPY", ..] if has("STDIN") => CopyIn,
        [b"INSERT" | b"UPDATE" | b"DELETE" | b"MERGE" | b"CALL" | b"DO" | b"EXECUTE", ..] => Write,
        [b"TRUNCATE" | b"REFRESH" | b"NOTIFY", ..] => Write,
        [b"WITH", ..] if ["INSERT", "UPDATE", "DELETE", "MERGE"].into_iter().any(has) => Write,
        // A stored function is called as `SELECT f(…)` or `SELECT * FROM f(…)`.
        [b"SELECT", _, b"(", ..] if !has("FROM") => Write,
        [b"SELECT", ..] if tokens.windows(3).any(|run| matches!(run, [b"FROM", _, b"("])) => Write,
        _ => Other,
    }
}

/// Words, quoted strings, semicolons, commas, stars and brackets, without comments.
fn tokenize(sql: &[u8]) -> Vec<&[u8]> {
    let tokens = sql_tokens::split(sql, first_token).filter(|token| match token.lexeme {
        Lexeme::Symbol => matches!(token.bytes, b";" | b"," | b"(" | b")" | b"[" | b"]" | b"*"),
        other => !other.is_space_or_comment(),
    });
    tokens.map(|token| token.bytes).collect()
}

/// The length and kind of the first token. All code that reads PostgreSQL's SQL uses this.
pub(crate) fn first_token(sql: &[u8]) -> Option<(usize, Lexeme)> {
    if let Some(tag) = dollar_tag(sql) {
        return Some((end_of(sql, tag.len(), tag), Lexeme::String));
    }
    Some(match sql {
        [] => return None,
        [b'-', b'-', ..] => (end_of(sql, 2, b"\n"), Lexeme::Comment),
        [b'/', b'*', ..] => (comment_length(sql), Lexeme::Comment),
        [b'E' | b'e', b'\'', ..] => (1 + quoted(&sql[1..], true, Lexeme::String).0, Lexeme::String),
        [b'\'', rest @ ..] if !rest.contains(&b'\'') => (sql.len(), Lexeme::Unterminated),
        [b'\'', ..] => (end_of(sql, 1, b"'"), Lexeme::String),
        [b'"', ..] => (end_of(sql, 1, b"\""), Lexeme::QuotedName),
        [first, ..] if first.is_ascii_whitespace() => (1, Lexeme::Space),
        _ => word_or_symbol(sql, b"_.$"),
    })
}

/// `$$` or `$name$`, but neither a parameter nor a migration tool's `${placeholder}`.
fn dollar_tag(sql: &[u8]) -> Option<&[u8]> {
    let rest = sql.strip_prefix(b"$")?;
    let name_length = match word_or_symbol(rest, b"_") {
        (length, Lexeme::Word) if !rest[0].is_ascii_digit() => length,
        _ => 0,
    };
    sql.get(..name_length + 2).filter(|tag| tag.ends_with(b"$"))
}

/// Block comments nest in PostgreSQL.
fn comment_length(sql: &[u8]) -> usize {
    let mut length = 2;
    let mut depth = 1;
    while depth > 0 && length < sql.len() {
        (length, depth) = match sql[length..] {
            [b'/', b'*', ..] => (length + 2, depth + 1),
            [b'*', b'/', ..] => (length + 2, depth - 1),
            _ => (length + 1, depth),
        };
    }
    length
}

#[cfg(test)]
mod tests {
    use super::*;

    const CASES: &[(&str, &[StatementKind])] = &[
        ("/* a /* nested; */ b */ commit", &[Commit]),
        ("-- it's a comment\nEND;", &[Commit]),
        ("begin; insert into t values ('a;commit'); commit;", &[Begin, Write, Commit]),
        (r"UPDATE t SET a = E'\'; COMMIT', b = $1", &[Write]),
        ("DO $x$ BEGIN PERFORM 1; END $x$", &[Write]),
        ("COMMIT AND CHAIN", &[Commit, Begin]),
        ("ROLLBACK WORK TO SAVEPOINT a; ABORT", &[Savepoint, Rollback]),
        ("WITH n AS (INSERT INTO t VALUES (1)) SELECT 1", &[Write]),
        ("SELECT app.book($1); SELECT * FROM book($1)", &[Write, Write]),
        ("SELECT count(*) FROM \"a;b\" WHERE (x = 1)", &[Other]),
        ("COPY t FROM STDIN; COPY t TO STDOUT", &[CopyIn, Other]),
        ("TRUNCATE t; SELECT 1 + book($1); LOCK t; DROP TABLE t", &[Write, Write, Other, Other]),
        (" ; ", &[]),
    ];

    #[test]
    fn statements_are_classified() {
        for (sql, expected) in CASES {
            assert_eq!(classify(sql.as_bytes()), *expected, "{sql}");
        }
    }

    #[test]
    fn ddl_is_recognised_in_any_statement_but_not_in_a_string() {
        assert!(changes_schema(b"set lock_timeout = 0; /* x */ create index on t (a)"));
        assert!(!changes_schema(b"INSERT INTO log VALUES ('a; DROP TABLE t')"));
    }

    #[test]
    fn truncated_text_has_no_extra_statements() {
        for (sql, expected) in CASES {
            for end in 0..sql.len() {
                assert!(classify(&sql.as_bytes()[..end]).len() <= expected.len(), "{sql} at {end}");
            }
        }
    }
}
