//! Finds the files that the migration tool ignores but a service may need, such as `seed.sql`.

use std::collections::BTreeSet;

use super::files::{Folder, SqlFile};
use super::tools::Tool;
use super::{order, pattern, sections};
use crate::servers::effects::postgres::sql_script::without_literals;

/// Files that a tool knows, and leaves out on purpose: Flyway's replaced versions and other
/// callbacks, Sqitch's other scripts, and graphile-migrate's unfinished migration.
const TOOL_SCRIPT: &str = r"(?x)(?:^|/)(?:[VB][0-9][0-9._]*(?:__|\.sql$)|(?:before|after)[A-Z]
    |(?:deploy|verify|current)/|current\.sql$)";
const ADDS: &str =
    r"(?is)^(?:INSERT|COPY|MERGE|WITH|SELECT|CALL|DO|CREATE|ALTER\s.*\s(?:ADD|SET))\s";
const REMOVES_ROWS: &str = r"(?i)\bDELETE\s+FROM\s|^(?:DO\s(?s:.*)\b)?TRUNCATE\s";
const ADDS_ROWS: &str = r"(?i)^COPY\s|\b(?:INSERT|MERGE)\s+INTO\s";
const DROPS: &str = r"(?i)\bDROP\s";
/// These hold no data, and a file often drops one only to create it again.
const DROPS_DEFINITION: &str =
    r"(?i)^DROP\s+(?:(?:MATERIALIZED\s+)?VIEW|FUNCTION|PROCEDURE|TRIGGER)\s";
const ANONYMOUS_BLOCK: &str = r"(?i)^DO\s";

/// The other files that only add to the migrations, in version order.
pub(super) fn select<'a>(
    tool: &Tool,
    folder: &'a Folder,
    migrations: &[&SqlFile],
) -> Vec<&'a SqlFile> {
    let mut files: Vec<&SqlFile> = folder.sql_files.iter().collect();
    files.retain(|file| is_candidate(folder, file, migrations));
    if files.is_empty() {
        return files;
    }
    let migration_code: Vec<String> = migrations.iter().flat_map(|file| code(tool, file)).collect();
    let created_tables = order::created_tables(&migration_code);
    let missing_tables: BTreeSet<String> = &order::used_tables(&migration_code) - &created_tables;
    // An archive is needed if the migrations continue it, and not if they replace it.
    let needs_archive = files.iter().any(|file| {
        order::is_retired(file)
            && !order::created_tables(&code(tool, file)).is_disjoint(&missing_tables)
    });
    files.retain(|file| {
        if order::is_retired(file) {
            return needs_archive;
        }
        let statements = code(tool, file);
        only_adds(file, &statements)
            && order::created_tables(&statements).is_disjoint(&created_tables)
    });
    order::sort_by_version(&mut files);
    files
}

/// A numbered file goes before the first file with a higher number, and any other file goes last.
pub(super) fn position(extra: &SqlFile, files: &[&SqlFile]) -> usize {
    let version = order::version(&extra.path);
    if version.is_empty() {
        return files.len();
    }
    files.iter().position(|file| order::version(&file.path) > version).unwrap_or(files.len())
}

fn is_candidate(folder: &Folder, file: &SqlFile, migrations: &[&SqlFile]) -> bool {
    if migrations.iter().any(|migration| migration.path == file.path) {
        return false;
    }
    // The tool has a reason to skip a file of its own series, such as a journal or a checkpoint.
    let is_in_series = !order::version(file.name()).is_empty()
        && migrations.iter().any(|migration| order::series(migration) == order::series(file));
    !is_in_series
        && order::is_forward(folder, file)
        && !order::may_be_copy(file)
        && !pattern(TOOL_SCRIPT).is_match(&file.path)
}

/// The statements of the up sections, without literals. A file that cannot be parsed has none.
fn code(tool: &Tool, file: &SqlFile) -> Vec<String> {
    let sections = sections::up_sections(tool, file, &mut Vec::new()).unwrap_or_default();
    let statements = sections.into_iter().flatten().map(|statement| statement.sql);
    // The body of a block is a literal, but runs at once.
    let is_block = |sql: &str| pattern(ANONYMOUS_BLOCK).is_match(sql);
    statements.map(|sql| if is_block(&sql) { sql } else { without_literals(&sql) }).collect()
}

fn only_adds(file: &SqlFile, statements: &[String]) -> bool {
    let last =
        |source: &'static str| statements.iter().rposition(|sql| pattern(source).is_match(sql));
    let drops_data = statements
        .iter()
        .any(|sql| pattern(DROPS).is_match(sql) && !pattern(DROPS_DEFINITION).is_match(sql));
    // A seed may empty a table before it fills it.
    let ends_with_removal =
        last(REMOVES_ROWS) > last(ADDS_ROWS) || order::ends_with_drop(statements);
    // The effect of a function call is unknown, so the name has to decide.
    let may_be_reset =
        pattern(order::TEARDOWN_NAME).is_match(file.name()) && last(ADDS_ROWS).is_none();
    last(ADDS).is_some() && !drops_data && !ends_with_removal && !may_be_reset
}
