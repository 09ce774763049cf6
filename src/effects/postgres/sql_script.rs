//! Reads SQL files, migration folders and plain `pg_dump` output as single statements.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;

use crate::names::encoding::decode;

const MAX_FOLDER_DEPTH: usize = 8;

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern")
}

static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"(?s)^(?:\s+|--[^\n]*|/\*|\\[^\n]*|[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|(?x)
        \$(?:[^\W\d]\w*)?\$|\w[\w$]*|.)"#,
    )
});
/// Statements to skip, like `pg_restore --no-owner --no-acl` into an existing database.
static SKIPPED: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"(?isx)^(?:GRANT\s|REVOKE\s|ALTER\s+DEFAULT\s+PRIVILEGES|SET\s+SESSION\s+AUTHORIZATION
        |(?:CREATE|DROP|ALTER|COMMENT\s+ON)\s+DATABASE\s|SET\s+transaction_timeout
        |ALTER\s.*\sOWNER\s+TO\s+(?:\w+|"[^"]+")\s*;?$)"#,
    )
});
/// `RENAME COLUMN owner TO x` matches `SKIPPED`, but must run.
static RENAME: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)\sRENAME\s"));
static COPY: LazyLock<Regex> = LazyLock::new(|| regex(r"(?is)^COPY\s.*\sFROM\s+STDIN\b"));
static COPY_END: LazyLock<Regex> = LazyLock::new(|| regex(r"(?m)^\\\.\r?$"));
/// The rollback section of goose, dbmate and sql-migrate.
static ROLLBACK_MARKER: LazyLock<Regex> =
    LazyLock::new(|| regex(r"(?i)^--\s*(?:\+goose\s+|migrate:|\+migrate\s+)down"));
/// The name of a migration that rolls back another one.
static UNDO_FILE: LazyLock<Regex> =
    LazyLock::new(|| regex(r"^U\d.*__|(?i)(?:^|[.-])(?:down|undo|rollback)\.sql$"));

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SqlScript {
    pub(crate) file: String,
    pub(crate) statements: Vec<Statement>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Statement {
    pub(crate) line: usize,
    pub(crate) sql: String,
    /// The rows of a `COPY … FROM stdin`.
    pub(crate) data: Option<String>,
}

/// Reads a file, or the forward migrations of a folder in version order.
pub(crate) fn read_scripts(path: &str) -> Result<Vec<SqlScript>, String> {
    let mut files = Vec::new();
    let root = Path::new(path);
    collect_files(root, 0, &mut files).map_err(|e| read_error(root, e))?;
    if files.is_empty() {
        return Err(format!("schema folder `{path}` has no .sql files; use a migration command"));
    }
    files.sort_by_cached_key(|file| version_key(file.strip_prefix(path).unwrap_or(file)));
    files.iter().map(|file| read_file(file)).collect()
}

fn read_file(file: &Path) -> Result<SqlScript, String> {
    let bytes = std::fs::read(file).map_err(|e| read_error(file, e))?;
    if bytes.starts_with(b"PGDMP") {
        let fix = "it is a pg_dump archive; convert it with `pg_restore --file schema.sql`";
        return Err(read_error(file, fix));
    }
    let text = decode(&bytes).map_err(|e| read_error(file, e))?;
    SqlScript::parse(&file.to_string_lossy(), &text)
}

fn read_error(file: &Path, cause: impl std::fmt::Display) -> String {
    format!("cannot read schema `{}`: {cause}", file.display())
}

fn collect_files(path: &Path, depth: usize, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    if depth > MAX_FOLDER_DEPTH {
        return Err(std::io::Error::other(format!("more than {MAX_FOLDER_DEPTH} nested folders")));
    }
    if path.is_dir() {
        for entry in std::fs::read_dir(path)? {
            collect_files(&entry?.path(), depth + 1, files)?;
        }
    } else if depth == 0 || is_forward_migration(path) {
        files.push(path.to_owned());
    }
    Ok(())
}

fn is_forward_migration(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    name.to_lowercase().ends_with(".sql") && !UNDO_FILE.is_match(&name)
}

/// Sorts by leading version numbers. Files without any, such as Flyway's `R__`, come last.
fn version_key(file: &Path) -> (bool, Vec<u128>, PathBuf) {
    let numbers = file.iter().flat_map(|part| {
        let part = part.to_str().unwrap_or_default().trim_start_matches(['V', 'v']);
        part.split(['.', '_', '-']).map_while(|number| number.parse().ok())
    });
    let numbers: Vec<u128> = numbers.collect();
    (numbers.is_empty(), numbers, file.to_owned())
}

impl SqlScript {
    pub(crate) fn parse(file: &str, text: &str) -> Result<Self, String> {
        let mut statements = Vec::new();
        let mut rest = text.trim_start_matches('\u{feff}');
        let mut line = 1;
        while !rest.is_empty() && !ROLLBACK_MARKER.is_match(rest) {
            let mut length = token_length(rest);
            let token = &rest[..length];
            if let Some(command) = token.strip_prefix('\\') {
                let harmless = ["restrict", "unrestrict", "c", "connect", "echo", "set"];
                let name = command.split_whitespace().next().unwrap_or_default();
                if !harmless.contains(&name) {
                    return Err(format!(
                        "{file}:{line}: the psql command \\{name} is not supported; run psql as a \
                         migration command"
                    ));
                }
            } else if !is_space_or_comment(token) {
                length = statement_length(rest);
                let sql = rest[..length].to_owned();
                let mut data = None;
                if COPY.is_match(&sql) {
                    let rows = rest[length..].split_once('\n').map_or("", |(_, rows)| rows);
                    let end = COPY_END.find(rows).map_or(rows.len()..rows.len(), |end| end.range());
                    data = Some(rows[..end.start].to_owned());
                    length = rest.len() - rows.len() + end.end;
                }
                if !SKIPPED.is_match(&sql) || RENAME.is_match(&sql) {
                    statements.push(Statement { line, sql, data });
                }
            }
            line += rest[..length].matches('\n').count();
            rest = &rest[length..];
        }
        Ok(Self { file: file.to_owned(), statements })
    }
}

/// The length of the next statement. Rules and `BEGIN ATOMIC` bodies contain semicolons.
fn statement_length(text: &str) -> usize {
    let mut end = 0;
    let mut depth = 0_u32;
    let mut previous_token = String::new();
    while end < text.len() && !ROLLBACK_MARKER.is_match(&text[end..]) {
        let length = token_length(&text[end..]);
        let token = text[end..end + length].to_ascii_lowercase();
        end += length;
        match token.as_str() {
            ";" if depth == 0 => break,
            "(" | "case" => depth += 1,
            "atomic" if previous_token == "begin" => depth += 1,
            ")" | "end" => depth = depth.saturating_sub(1),
            _ if is_space_or_comment(&token) => continue,
            _ => {}
        }
        previous_token = token;
    }
    end
}

/// The length of the next token. Comments and quoted text are single tokens.
fn token_length(text: &str) -> usize {
    let token = TOKEN.find(text).map_or(text, |matched| matched.as_str());
    if token == "/*" {
        return block_comment_length(text);
    }
    let is_dollar_quote = token.len() > 1 && token.starts_with('$');
    if is_dollar_quote {
        let body_length = text[token.len()..].find(token);
        return body_length.map_or(text.len(), |length| length + 2 * token.len());
    }
    token.len()
}

/// Block comments nest in PostgreSQL.
fn block_comment_length(text: &str) -> usize {
    let mut depth = 1;
    let mut end = 2;
    while depth > 0 && end < text.len() {
        match text.as_bytes()[end..] {
            [b'/', b'*', ..] => {
                depth += 1;
                end += 2;
            }
            [b'*', b'/', ..] => {
                depth -= 1;
                end += 2;
            }
            _ => end += 1,
        }
    }
    end
}

fn is_space_or_comment(token: &str) -> bool {
    token.trim().is_empty() || token.starts_with("--") || token.starts_with("/*")
}

#[cfg(test)]
mod tests {
    use proptest::test_runner::TestRunner;

    use super::*;

    #[test]
    fn a_dump_is_split_into_the_statements_to_run() {
        let kept = [
            r#"SELECT ';', E'\';', ";", $f$ $$; $f$ /* /* ; */ ; */;"#,
            "CREATE FUNCTION f() BEGIN ATOMIC SELECT CASE WHEN x THEN 1 END; END;",
            "ALTER TABLE t RENAME COLUMN owner TO holder;",
            "COPY t FROM stdin;",
        ];
        let text = format!(
            "\\restrict x\nALTER TABLE t OWNER TO app; -- it's\n{}\n1\t';\n\\.\nSELECT 2\n\
             -- +goose Down\nDROP TABLE t;",
            kept.join("\n")
        );
        let statements = SqlScript::parse("f", &text).expect("valid").statements;
        let actual: Vec<_> =
            statements.iter().map(|statement| (statement.line, statement.sql.trim())).collect();
        assert_eq!(actual, (3..).zip(kept).chain([(9, "SELECT 2")]).collect::<Vec<_>>());
        assert_eq!(statements[3].data.as_deref(), Some("1\t';\n"));
        assert!(SqlScript::parse("f", "\n\\i other.sql").is_err_and(|e| e.starts_with("f:2:")));
    }

    #[test]
    fn migrations_run_forward_in_version_order() {
        let folder = tempfile::tempdir().expect("a folder");
        let forward = ["V1__a.sql", "V1_1__b.SQL", "V2__c.sql", "V10__d.sql", "R__views.sql"];
        for name in forward.iter().chain(&["U2__c.sql", "3_x.down.sql", "README.md"]) {
            std::fs::write(folder.path().join(name), "").expect("a file");
        }
        let scripts = read_scripts(&folder.path().to_string_lossy()).expect("readable");
        let names: Vec<_> =
            scripts.iter().filter_map(|script| script.file.rsplit('/').next()).collect();
        assert_eq!(names, forward);
    }

    #[test]
    fn statements_are_non_empty_substrings_of_any_input() {
        let pieces = r#"(COPY t FROM stdin;|\\\.|[;'"$()/*\nEé -]){0,40}"#;
        let result = TestRunner::deterministic().run(&pieces, |text| {
            let Ok(script) = SqlScript::parse("f", &text) else { return Ok(()) };
            for statement in script.statements {
                assert!(!statement.sql.is_empty() && text.contains(&statement.sql));
            }
            Ok(())
        });
        result.expect("no counterexample");
    }
}
