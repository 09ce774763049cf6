//! Reads a service's schema: an SQL file, `pg_dump` output or a folder of migrations.
//!
//! A folder is read by the rules of its migration tool. It is refused if the result could differ
//! from that tool's, because a wrong schema would be reported as a bug of the service.

mod files;
mod flyway;
mod liquibase;
mod manifests;
mod order;
mod sections;
#[cfg(test)]
mod tests;
mod tools;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use regex::Regex;

use self::files::{Folder, SqlFile};
use self::tools::Tool;
use super::restore;
use super::sql_script::{self, SqlScript, Statement};
use crate::checks::format_count;

/// A longer list of applied files is shown by its first and last ones.
const MAX_LISTED_FILES: usize = 8;
const MAX_LISTED_SKIPS: usize = 3;
/// Statements that fail or have no effect outside a transaction.
const NEEDS_TRANSACTION: &str = r"(?isx)^(?:SET\s+(?:LOCAL|CONSTRAINTS)|LOCK|SAVEPOINT|DECLARE)\s
    |^CREATE\s+TEMP.*\sON\s+COMMIT\s|^SELECT\s.*set_config\s*\(.*,\s*true\s*\)";
const DATA_CHANGE: &str = r"(?i)^(?:INSERT|UPDATE|DELETE)\s";
const FORBIDS_TRANSACTION: &str =
    r"(?i)^(?:BEGIN|START|COMMIT|VACUUM|CALL|REINDEX)\b|\sINDEX\s+CONCURRENTLY\s";

/// The files to apply, in order, or the reason for refusing the folder.
type Selection<'a> = Result<Vec<&'a SqlFile>, String>;

#[derive(Debug)]
pub(crate) struct Schema {
    pub(crate) scripts: Vec<SqlScript>,
    path: String,
    tool: &'static str,
    /// File names are relative to the folder.
    applied: Vec<String>,
    skipped_undo: Vec<String>,
    skipped_other: Vec<String>,
    skipped_statements: usize,
}

/// Reads a file, or the forward migrations of a folder. It needs no server.
pub(crate) fn read(path: &str) -> Result<Schema, String> {
    let folder = Folder::read(Path::new(path));
    let schema = folder.and_then(|folder| {
        Schema::from_folder(path, &folder).map_err(|problem| {
            format!("{problem}; create the tables with `--migrate COMMAND` (`migrate` in a suite)")
        })
    });
    schema.map_err(|problem| escape_controls(&format!("cannot read schema `{path}`: {problem}")))
}

impl Schema {
    fn from_folder(path: &str, folder: &Folder) -> Result<Self, String> {
        tools::refuse_other_formats(folder)?;
        let tool = tools::recognise(folder);
        let files: Vec<&SqlFile> = if folder.is_single_file {
            folder.sql_files.iter().collect()
        } else {
            (tool.select)(folder)?
        };
        if files.is_empty() {
            return Err(format!("it has no forward migration ({})", tool.name));
        }
        if tool.is_generic && !folder.is_single_file {
            order::refuse_other_databases(&files)?;
        }
        let mut schema = Self {
            scripts: Vec::new(),
            path: path.to_owned(),
            tool: tool.name,
            applied: Vec::new(),
            skipped_undo: Vec::new(),
            skipped_other: Vec::new(),
            skipped_statements: 0,
        };
        for file in files {
            schema.add(tool, folder, file)?;
        }
        for file in folder.sql_files.iter().filter(|file| !schema.applied.contains(&file.path)) {
            if order::is_undo(folder, file) || flyway::is_undo(file) {
                schema.skipped_undo.push(file.path.clone());
            } else {
                schema.skipped_other.push(file.path.clone());
            }
        }
        Ok(schema)
    }

    fn add(&mut self, tool: &Tool, folder: &Folder, file: &SqlFile) -> Result<(), String> {
        let mut statements = Vec::new();
        for section in sections::up_sections(tool, file)? {
            let skipped = section.iter().filter(|statement| restore::is_skipped(&statement.sql));
            self.skipped_statements += skipped.count();
            let section = restore::adapt(section, restore::is_dump(&file.text));
            statements.extend(with_transaction(section));
        }
        refuse_placeholders(tool, folder, file, &statements)?;
        let full_path = folder.root.join(&file.path).to_string_lossy().into_owned();
        self.scripts.push(SqlScript { file: full_path, statements });
        if !self.applied.contains(&file.path) {
            self.applied.push(file.path.clone());
        }
        Ok(())
    }

    /// Short lines that name the applied and the skipped files. Only `is_verbose` lists them all.
    pub(crate) fn describe(&self, is_verbose: bool) -> Vec<String> {
        let count = self.applied.len();
        let files = format_count(count as u64, "file");
        let mut lines = vec![format!("schema {} ({}): {files}", self.path, self.tool)];
        let mut applied: Vec<_> =
            self.applied.iter().map(|name| format!("  apply {name}")).collect();
        if count > MAX_LISTED_FILES && !is_verbose {
            let omitted = MAX_LISTED_FILES / 2 - 1..count - MAX_LISTED_FILES / 2;
            applied[omitted.start] =
                format!("  apply {} more (--verbose lists them)", omitted.len());
            applied.drain(omitted.start + 1..omitted.end);
        }
        lines.extend(applied);
        let max_skips = if is_verbose { usize::MAX } else { MAX_LISTED_SKIPS };
        for (reason, names) in [("undo", &self.skipped_undo), ("unused", &self.skipped_other)] {
            let listed = names.iter().take(max_skips);
            lines.extend(listed.map(|name| format!("  skip {name} ({reason})")));
            if names.len() > max_skips {
                lines.push(format!("  skip {} more ({reason})", names.len() - max_skips));
            }
        }
        if self.skipped_statements > 0 {
            let statements = format_count(self.skipped_statements as u64, "statement");
            lines.push(format!("  skip {statements}: owners, grants, database settings"));
        }
        lines
    }
}

/// Tools run a migration in one transaction unless their configuration, which may be elsewhere,
/// says otherwise. So only the migrations that may depend on a transaction get one.
fn with_transaction(mut statements: Vec<Statement>) -> Vec<Statement> {
    let any = |source| statements.iter().any(|statement| pattern(source).is_match(&statement.sql));
    // Seed rows may rely on deferred constraints.
    let is_seed = statements.len() > 1
        && statements.iter().all(|statement| pattern(DATA_CHANGE).is_match(&statement.sql));
    if (is_seed || any(NEEDS_TRANSACTION)) && !any(FORBIDS_TRANSACTION) {
        let line = statements[0].line;
        statements.insert(0, Statement { line, sql: String::from("BEGIN"), data: None });
        statements.push(Statement { line, sql: String::from("COMMIT"), data: None });
    }
    statements
}

/// Skipped statements such as `GRANT … TO ${user}` are not checked, because they do not run.
fn refuse_placeholders(
    tool: &Tool,
    folder: &Folder,
    file: &SqlFile,
    statements: &[Statement],
) -> Result<(), String> {
    for Statement { line, sql, .. } in statements {
        let found = tool.placeholder.and_then(|source| pattern(source).captures(sql)?.get(1));
        if let Some(placeholder) = found
            && !flyway::disables_placeholders(folder, file)
        {
            let line = line + sql[..placeholder.start()].matches('\n').count();
            let name = placeholder.as_str();
            return Err(format!("{}:{line} has the {} placeholder `{name}`", file.path, tool.name));
        }
        // In SQL, a brace can occur only in quotes.
        let has_brace = |code: &str| code.split('"').step_by(2).any(|part| part.contains('{'));
        if sql.contains('{') && has_brace(&sql_script::without_literals(sql)) {
            return Err(format!("{}:{line} has a placeholder or template", file.path));
        }
    }
    Ok(())
}

/// Compiles a pattern on first use, so that constants and the table of tools can be plain text.
fn pattern(source: &'static str) -> &'static Regex {
    static COMPILED: Mutex<BTreeMap<&str, &Regex>> = Mutex::new(BTreeMap::new());
    let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(regex) = compiled.get(source).copied() {
        return regex;
    }
    let regex: &'static Regex = Box::leak(Box::new(sql_script::regex(source)));
    compiled.insert(source, regex);
    regex
}

/// File names and SQL must not control the terminal.
fn escape_controls(text: &str) -> String {
    let escape =
        |c: char| if c.is_control() { c.escape_default().to_string() } else { c.to_string() };
    text.chars().map(escape).collect()
}
