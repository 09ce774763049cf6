//! Splits SQL text into statements and classifies what each does to its transaction.

use StatementKind::{Begin, Commit, CopyIn, Other, Rollback, Savepoint, Write};

use super::access::{Access, main_clause};
use super::fallback;
use crate::names::interaction::Operation;

/// What a statement does, as far as its keywords show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StatementKind {
    Begin,
    Commit,
    Rollback,
    /// It may change rows.
    Write,
    /// `COPY … FROM STDIN`: its rows follow in separate messages.
    CopyIn,
    /// It sets, releases or rolls back to a savepoint.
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
    let tokens = lexemes(sql).filter(|(lexeme, bytes)| match lexeme {
        Lexeme::Comment => false,
        Lexeme::Symbol => matches!(*bytes, b";" | b"," | b"(" | b")" | b"[" | b"]" | b"*"),
        Lexeme::String | Lexeme::QuotedName | Lexeme::Word => true,
    });
    tokens.map(|(_, bytes)| bytes).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lexeme {
    Comment,
    String,
    QuotedName,
    /// A keyword, name, number or parameter.
    Word,
    /// Any other byte, including whitespace.
    Symbol,
}

/// Splits the whole text into non-empty pieces.
pub(super) fn lexemes(mut sql: &[u8]) -> impl Iterator<Item = (Lexeme, &[u8])> {
    let in_word =
        |byte: &&u8| byte.is_ascii_alphanumeric() || b"_.$".contains(byte) || **byte > 127;
    std::iter::from_fn(move || {
        let first = sql.first()?;
        let (length, lexeme) = match sql {
            [b'-', b'-', ..] => (index_after(sql, 2, b"\n"), Lexeme::Comment),
            [b'/', b'*', ..] => (comment_length(sql), Lexeme::Comment),
            [b'E' | b'e', b'\'', ..] => (escape_string_length(sql), Lexeme::String),
            [b'\'', ..] => (index_after(sql, 1, b"'"), Lexeme::String),
            [b'"', ..] => (index_after(sql, 1, b"\""), Lexeme::QuotedName),
            [b'$', next, ..] if !next.is_ascii_digit() => {
                let tag = &sql[..index_after(sql, 1, b"$")];
                (index_after(sql, tag.len(), tag), Lexeme::String)
            }
            _ if in_word(&first) => (sql.iter().take_while(in_word).count(), Lexeme::Word),
            _ => (1, Lexeme::Symbol),
        };
        let (bytes, rest) = sql.split_at(length);
        sql = rest;
        Some((lexeme, bytes))
    })
}

/// The index after the next `delimiter`, or the end of the text.
fn index_after(sql: &[u8], from: usize, delimiter: &[u8]) -> usize {
    let distance = sql[from..].windows(delimiter.len()).position(|window| window == delimiter);
    distance.map_or(sql.len(), |distance| from + distance + delimiter.len())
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

fn escape_string_length(sql: &[u8]) -> usize {
    let mut length = 2;
    loop {
        length += match sql[length..] {
            [] => return length,
            [b'\\', _, ..] | [b'\'', b'\'', ..] => 2,
            [b'\'', ..] => return length + 1,
            _ => 1,
        };
    }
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
