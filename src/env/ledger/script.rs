//! Reads SQL files, migration folders and plain `pg_dump` output as single statements.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;

use crate::names::encoding::decode;

const FOLDER_DEPTH_MAX: usize = 8;

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern")
}

static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"(?s)^(?:\s+|--[^\n]*|/\*|\\[^\n]*|[eE]'(?:[^'\\]|\\.|'')*'|'[^']*'|"[^"]*"|(?x)
        \$(?:[^\W\d]\w*)?\$|\w[\w$]*|.)"#,
    )
});
/// Like `pg_restore --no-owner --no-acl`, into a database that exists.
static SKIPPED: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"(?isx)^(?:GRANT\s|REVOKE\s|ALTER\s+DEFAULT\s+PRIVILEGES|SET\s+SESSION\s+AUTHORIZATION
        |(?:CREATE|DROP|ALTER|COMMENT\s+ON)\s+DATABASE\s|SET\s+transaction_timeout
        |ALTER\s.*\sOWNER\s+TO\s+(?:\w+|"[^"]+")\s*;?$)"#,
    )
});
static RENAME: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)\sRENAME\s"));
static COPY: LazyLock<Regex> = LazyLock::new(|| regex(r"(?is)^COPY\s.*\sFROM\s+STDIN\b"));
static COPY_END: LazyLock<Regex> = LazyLock::new(|| regex(r"(?m)^\\\.\r?$"));
/// The rollback section of goose, dbmate and sql-migrate.
static DOWN: LazyLock<Regex> =
    LazyLock::new(|| regex(r"(?i)^--\s*(?:\+goose\s+|migrate:|\+migrate\s+)down"));
static UNDO_FILE: LazyLock<Regex> =
    LazyLock::new(|| regex(r"^U\d.*__|(?i)(?:^|[.-])(?:down|undo|rollback)\.sql$"));

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Script {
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
pub(crate) fn read(path: &str) -> Result<Vec<Script>, String> {
    let mut files = Vec::new();
    let error = |file: &Path, e: String| format!("cannot read schema `{}`: {e}", file.display());
    collect(Path::new(path), 0, &mut files).map_err(|e| error(Path::new(path), e.to_string()))?;
    if files.is_empty() {
        return Err(format!("schema folder `{path}` has no .sql files; use a migration command"));
    }
    files.sort_by_cached_key(|file| version(file.strip_prefix(path).unwrap_or(file)));
    let read = |file: &PathBuf| {
        let bytes = std::fs::read(file).map_err(|e| error(file, e.to_string()))?;
        if bytes.starts_with(b"PGDMP") {
            let fix = "it is a pg_dump archive; convert it with `pg_restore --file schema.sql`";
            return Err(error(file, fix.to_owned()));
        }
        Script::parse(&file.to_string_lossy(), &decode(&bytes).map_err(|e| error(file, e))?)
    };
    files.iter().map(read).collect()
}

fn collect(path: &Path, depth: usize, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if depth > FOLDER_DEPTH_MAX {
        return Err(std::io::Error::other(format!("more than {FOLDER_DEPTH_MAX} nested folders")));
    } else if path.is_dir() {
        for entry in std::fs::read_dir(path)? {
            collect(&entry?.path(), depth + 1, files)?;
        }
    } else if depth == 0 || name.to_lowercase().ends_with(".sql") && !UNDO_FILE.is_match(&name) {
        files.push(path.to_owned());
    }
    Ok(())
}

/// Sorts by leading version numbers. Files without any, such as Flyway's `R__`, come last.
fn version(file: &Path) -> (bool, Vec<u128>, PathBuf) {
    let numbers = file.iter().flat_map(|part| {
        let part = part.to_str().unwrap_or_default().trim_start_matches(['V', 'v']);
        part.split(['.', '_', '-']).map_while(|number| number.parse().ok())
    });
    let numbers: Vec<u128> = numbers.collect();
    (numbers.is_empty(), numbers, file.to_owned())
}

/// The length of the next token. Comments and quoted text are single tokens.
fn token(text: &str) -> usize {
    let first = TOKEN.find(text).map_or(text, |found| found.as_str());
    if first == "/*" {
        let (mut depth, mut at) = (1, 2);
        while depth > 0 && at < text.len() {
            match text.as_bytes()[at..] {
                [b'/', b'*', ..] => (depth, at) = (depth + 1, at + 2),
                [b'*', b'/', ..] => (depth, at) = (depth - 1, at + 2),
                _ => at += 1,
            }
        }
        return at;
    }
    if first.len() > 1 && first.starts_with('$') {
        return text[first.len()..].find(first).map_or(text.len(), |at| at + 2 * first.len());
    }
    first.len()
}

impl Script {
    pub(crate) fn parse(file: &str, text: &str) -> Result<Self, String> {
        let (mut statements, mut rest) = (Vec::new(), text.trim_start_matches('\u{feff}'));
        let mut line = 1;
        while !rest.is_empty() && !DOWN.is_match(rest) {
            let mut length = token(rest);
            let first = &rest[..length];
            if let Some(command) = first.strip_prefix('\\') {
                let harmless = ["restrict", "unrestrict", "c", "connect", "echo", "set"];
                let name = command.split_whitespace().next().unwrap_or_default();
                if !harmless.contains(&name) {
                    return Err(format!(
                        "{file}:{line}: the psql command \\{name} is not supported; run psql as a \
                         migration command"
                    ));
                }
            } else if !is_blank(first) {
                length = statement(rest);
                let (sql, mut data) = (rest[..length].to_owned(), None);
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

fn is_blank(token: &str) -> bool {
    token.trim().is_empty() || token.starts_with("--") || token.starts_with("/*")
}

/// The length of the next statement. Rules and `BEGIN ATOMIC` bodies contain semicolons.
fn statement(text: &str) -> usize {
    let (mut at, mut depth, mut previous) = (0, 0_u32, String::new());
    while at < text.len() && !DOWN.is_match(&text[at..]) {
        let length = token(&text[at..]);
        let word = text[at..at + length].to_ascii_lowercase();
        at += length;
        match word.as_str() {
            ";" if depth == 0 => break,
            "(" | "case" => depth += 1,
            "atomic" if previous == "begin" => depth += 1,
            ")" | "end" => depth = depth.saturating_sub(1),
            _ if is_blank(&word) => continue,
            _ => {}
        }
        previous = word;
    }
    at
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
        let statements = Script::parse("f", &text).expect("valid").statements;
        let found: Vec<_> = statements.iter().map(|own| (own.line, own.sql.trim())).collect();
        assert_eq!(found, (3..).zip(kept).chain([(9, "SELECT 2")]).collect::<Vec<_>>());
        assert_eq!(statements[3].data.as_deref(), Some("1\t';\n"));
        assert!(Script::parse("f", "\n\\i other.sql").is_err_and(|e| e.starts_with("f:2:")));
    }

    #[test]
    fn migrations_run_forward_in_version_order() {
        let folder = tempfile::tempdir().expect("a folder");
        let forward = ["V1__a.sql", "V1_1__b.SQL", "V2__c.sql", "V10__d.sql", "R__views.sql"];
        for name in forward.iter().chain(&["U2__c.sql", "3_x.down.sql", "README.md"]) {
            std::fs::write(folder.path().join(name), "").expect("a file");
        }
        let scripts = read(&folder.path().to_string_lossy()).expect("readable");
        let names: Vec<_> = scripts.iter().filter_map(|own| own.file.rsplit('/').next()).collect();
        assert_eq!(names, forward);
    }

    #[test]
    fn any_text_is_split_into_its_own_parts() {
        let pieces = r#"(COPY t FROM stdin;|\\\.|[;'"$()/*\nEé -]){0,40}"#;
        let result = TestRunner::deterministic().run(&pieces, |text| {
            for own in Script::parse("f", &text).into_iter().flat_map(|own| own.statements) {
                assert!(!own.sql.is_empty() && text.contains(&own.sql));
            }
            Ok(())
        });
        result.expect("no counterexample");
    }
}
