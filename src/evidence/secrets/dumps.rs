//! Registers the text in the rows of an SQL script under its table and column. A value that this
//! misses is still concealed in rows, but is not found in logs.

use std::collections::BTreeMap;

use super::origins::{self, as_name, protect_name, register_seed};
use crate::wire::postgres::sql::first_token;
use crate::wire::sql_tokens::{Lexeme, Token, end_of, quoted};

/// The strings in these statements are part of a program, unless they follow `VALUES`.
const DEFINITIONS: [&str; 7] = ["CREATE", "ALTER", "DROP", "COMMENT", "GRANT", "REVOKE", "SET"];
const BEFORE_TABLE: [&str; 4] = ["INTO", "COPY", "UPDATE", "TABLE"];
const TABLE_OPTIONS: [&str; 4] = ["IF", "NOT", "EXISTS", "ONLY"];

/// Reads a script for PostgreSQL or MySQL. Returns whether it puts any text into a table.
pub(crate) fn register_dump(script: &str) -> bool {
    // mysqldump quotes names in this way, and escapes quotes with a backslash.
    let mut dump = Dump { has_escapes: script.contains("INTO `"), ..Dump::default() };
    dump.read_script(script.as_bytes());
    dump.has_text
}

#[derive(Default)]
struct Dump {
    has_escapes: bool,
    has_text: bool,
    is_in_block: bool,
    /// For an `INSERT` that does not list them.
    columns_by_table: BTreeMap<String, Vec<String>>,
}

/// The table that a statement names, and the columns that it lists.
#[derive(Default)]
struct Target {
    table: String,
    columns: Vec<String>,
}

impl Dump {
    fn read_script(&mut self, mut rest: &[u8]) {
        let mut statement = Vec::new();
        while let Some((length, lexeme)) = self.first_token(rest) {
            let (bytes, after) = rest.split_at(length);
            rest = after;
            if !lexeme.is_space_or_comment() && bytes != b"`" {
                statement.push(Token { lexeme, bytes });
            }
            if bytes != b";" && !rest.is_empty() {
                continue;
            }
            let target = self.read_statement(&statement);
            let is_copy = statement.first().is_some_and(|token| token.is("COPY"));
            if is_copy && statement.iter().any(|token| token.is("STDIN")) {
                let (rows, after) = rest.split_at(end_of(rest, 0, b"\n\\."));
                self.read_copied_rows(&target, &String::from_utf8_lossy(rows));
                rest = after;
            }
            if self.has_text && origins::is_full() {
                return;
            }
            statement.clear();
        }
    }

    fn first_token(&self, sql: &[u8]) -> Option<(usize, Lexeme)> {
        match sql {
            [b'\'', ..] => Some(quoted(sql, self.has_escapes, Lexeme::String)),
            // A command of psql.
            [b'\\', ..] => Some((end_of(sql, 0, b"\n"), Lexeme::Comment)),
            _ => first_token(sql),
        }
    }

    fn read_statement(&mut self, tokens: &[Token<'_>]) -> Target {
        let [first, second, ..] = tokens else { return Target::default() };
        if first.is("DO") && !self.is_in_block {
            self.is_in_block = true;
            for block in tokens.iter().filter(|token| token.lexeme == Lexeme::String) {
                self.read_script(string_of(block).as_bytes());
            }
            self.is_in_block = false;
            return Target::default();
        }
        let mut target = Target::of(tokens);
        if first.is("CREATE") && !target.columns.is_empty() {
            protect_name(&target.table);
            target.columns.iter().for_each(|column| protect_name(column));
            self.columns_by_table.insert(target.table.clone(), target.columns.clone());
        } else if target.columns.is_empty() {
            target.columns = self.columns_by_table.get(&target.table).cloned().unwrap_or_default();
        }
        // pg_dump calls such functions even for a schema without rows.
        let is_definition = first.is_any(&DEFINITIONS) || second.bytes.starts_with(b"pg_catalog.");
        let values_start = tokens.iter().position(|token| token.is("VALUES"));
        let (head, rows) = tokens.split_at(values_start.unwrap_or(tokens.len()));
        let unlisted = head.iter().filter(|_| !is_definition).map(|token| (token, None));
        for (token, position) in unlisted.chain(with_positions(rows)) {
            if token.lexeme == Lexeme::String {
                self.register(&target, position, &string_of(token));
            }
        }
        target
    }

    fn read_copied_rows(&mut self, target: &Target, rows: &str) {
        for row in rows.lines().filter(|row| !row.is_empty() && *row != "\\.") {
            let is_csv = target.columns.len() > 1 && !row.contains('\t');
            for (position, value) in row.split(if is_csv { ',' } else { '\t' }).enumerate() {
                if value != "\\N" {
                    self.register(target, Some(position), value);
                }
            }
        }
    }

    fn register(&mut self, target: &Target, position: Option<usize>, value: &str) {
        self.has_text = true;
        let column = position.and_then(|position| target.columns.get(position));
        let origin = match (as_name(&target.table), column.and_then(|column| as_name(column))) {
            (Some(table), Some(column)) => format!("table {table}: {column}"),
            (Some(table), None) => format!("table {table}"),
            (None, _) => String::from("seed data"),
        };
        register_seed(&origin, &value.replace("\\n", "\n").replace("\\t", "\t"));
    }
}

impl Target {
    fn of(tokens: &[Token<'_>]) -> Self {
        let Some(keyword) = tokens.iter().position(|token| token.is_any(&BEFORE_TABLE)) else {
            return Self::default();
        };
        let mut rest = &tokens[keyword + 1..];
        // The options and the schema come before the name.
        while let [first, second, ..] = rest
            && (first.is_any(&TABLE_OPTIONS)
                || first.bytes.ends_with(b".")
                || second.bytes.starts_with(b"."))
        {
            rest = &rest[1..];
        }
        let Some((table, rest)) = rest.split_first() else { return Self::default() };
        let mut columns = Vec::new();
        let listed = with_positions(rest).skip(1).map_while(|(token, at)| Some((token, at?)));
        for (token, position) in listed.filter(|_| rest[0].is("(")) {
            if position == columns.len() && !token.is(",") {
                columns.push(name_of(token));
            }
        }
        Self { table: name_of(table), columns }
    }
}

/// Each token, with the position of its item if it is in a list in parentheses.
fn with_positions<'a, 'b>(
    tokens: &'a [Token<'b>],
) -> impl Iterator<Item = (&'a Token<'b>, Option<usize>)> {
    let mut depth = 0_usize;
    let mut position = 0_usize;
    tokens.iter().map(move |token| {
        match token.bytes {
            b"(" | b"[" => depth += 1,
            b")" | b"]" => depth = depth.saturating_sub(1),
            b"," if depth == 1 => position += 1,
            _ => {}
        }
        if depth == 0 {
            position = 0;
        }
        (token, (depth > 0).then_some(position))
    })
}

/// A name without its schema and its quotes.
fn name_of(token: &Token<'_>) -> String {
    let name = String::from_utf8_lossy(token.bytes);
    name.rsplit('.').next().unwrap_or_default().trim_matches('"').to_owned()
}

/// The content of `'text'`, `E'text'` or `$tag$text$tag$`.
fn string_of(token: &Token<'_>) -> String {
    let literal = String::from_utf8_lossy(token.bytes);
    if let Some((tag, rest)) = literal.strip_prefix('$').and_then(|rest| rest.split_once('$')) {
        return rest.strip_suffix(&format!("${tag}$")).unwrap_or(rest).to_owned();
    }
    let (_, rest) = literal.split_once('\'').unwrap_or_default();
    rest.strip_suffix('\'').unwrap_or(rest).replace("''", "'")
}
