//! Reads Liquibase changelogs in formatted SQL, as `update` does without context or label filters.

use super::files::{Folder, SqlFile};
use super::{Problem, Selection, order, pattern};

pub(super) const CHANGESET: &str = r"(?i)^--\s*changeset\s";
/// A precondition that only halts the update passes in a working project, so it is accepted.
pub(super) const UNSUPPORTED: &str = r"(?ix)^--\s*(?:include(?:All)?\s+\w+:|ignoreLines:
    |preconditions\s.*(?:MARK_RAN|CONTINUE)|changeset\s.*(?:runWith:|(?:context\w*|labels):\S*@))";

/// The order is that of `includeAll`. A root changelog elsewhere could list the files in another.
pub(super) fn select(folder: &Folder) -> Selection<'_> {
    let files: Vec<&SqlFile> =
        folder.sql_files.iter().filter(|file| !order::is_undo(folder, file)).collect();
    let files = order::sort_as_text(files, |file| file.path.clone())?;
    order::refuse_unknown_order(&files)?;
    Ok(files)
}

/// Empties the changesets that do not run, and replaces each `endDelimiter` with a semicolon.
pub(super) fn rewrite(text: &str) -> Result<String, Problem> {
    let mut sql = String::new();
    let mut is_applied = true;
    let mut delimiter = None;
    for line in text.lines() {
        if pattern(CHANGESET).is_match(line.trim()) {
            let header = line.to_lowercase();
            is_applied = runs_on_postgres(&header);
            delimiter = if is_applied { end_delimiter(&header)? } else { None };
            sql.push_str(line);
        } else if is_applied {
            match delimiter.as_deref().and_then(|delimiter| strip_delimiter(line, delimiter)) {
                Some(statement_end) => sql.extend([statement_end, ";"]),
                None => sql.push_str(line),
            }
        }
        sql.push('\n');
    }
    Ok(sql)
}

/// `header` is the changeset's line, in lower case.
fn attribute<'a>(header: &'a str, name: &str) -> Option<&'a str> {
    let value =
        header.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix(':'));
    value.map(|value| value.trim_matches('"'))
}

fn runs_on_postgres(header: &str) -> bool {
    let databases: Vec<&str> = attribute(header, "dbms").unwrap_or("all").split(',').collect();
    let is_included = databases.iter().any(|name| ["all", "postgresql"].contains(name))
        || databases.iter().all(|name| name.starts_with('!'));
    is_included
        && !databases.contains(&"!postgresql")
        && attribute(header, "ignore") != Some("true")
}

/// Liquibase accepts any regular expression. Only the usual literal delimiters are supported.
fn end_delimiter(header: &str) -> Result<Option<String>, Problem> {
    let delimiter = attribute(header, "enddelimiter").unwrap_or_default().trim_start_matches(r"\n");
    match delimiter {
        "" | ";" => Ok(None),
        _ if pattern("^(?:go|[/@#;]+)$").is_match(delimiter) => Ok(Some(delimiter.to_owned())),
        _ => Err(Problem::EndDelimiter(delimiter.to_owned())),
    }
}

fn strip_delimiter<'a>(line: &'a str, delimiter: &str) -> Option<&'a str> {
    if line.trim().eq_ignore_ascii_case(delimiter) {
        return Some("");
    }
    // These two count only on a line of their own.
    if ["/", "go"].contains(&delimiter) {
        return None;
    }
    line.trim_end().strip_suffix(delimiter)
}
