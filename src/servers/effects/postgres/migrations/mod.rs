//! Reads a service's schema: an SQL file, `pg_dump` output, a folder of migrations, or several.
//!
//! A folder is read by the rules of its migration tool. Each possible difference from that tool's
//! result gets a warning, because a wrong schema would be reported as a bug of the service.

pub(crate) mod error;
mod extras;
mod files;
mod flyway;
mod history_tables;
mod liquibase;
mod manifests;
mod order;
mod prerequisites;
mod sections;
#[cfg(test)]
mod tests;
mod tools;
mod warning;
#[cfg(test)]
mod warning_tests;

use std::collections::BTreeMap;
use std::path::Path;

use parking_lot::Mutex;
use regex::Regex;

use self::error::Problem;
pub(crate) use self::error::SchemaError;
use self::files::{Folder, SqlFile};
use self::tools::Tool;
use self::warning::{Fallback, Warning};
use super::restore;
use super::sql_script::{self, SqlScript, Statement};
use crate::checks::format_count;

/// A longer list of applied files is shown by its first and last ones.
const MAX_LISTED_FILES: usize = 8;
const MAX_LISTED_SKIPS: usize = 3;
const MAX_LISTED_WARNINGS: usize = 8;
/// Statements that fail or have no effect outside a transaction.
const NEEDS_TRANSACTION: &str = r"(?isx)^(?:SET\s+(?:LOCAL|CONSTRAINTS)|LOCK|SAVEPOINT|DECLARE)\s
    |^CREATE\s+TEMP.*\sON\s+COMMIT\s|^SELECT\s.*set_config\s*\(.*,\s*true\s*\)";
const DATA_CHANGE: &str = r"(?i)^(?:INSERT|UPDATE|DELETE)\s";
const FORBIDS_TRANSACTION: &str =
    r"(?i)^(?:BEGIN|START|COMMIT|VACUUM|CALL|REINDEX)\b|\sINDEX\s+CONCURRENTLY\s";

/// The files to apply, in order, or the reason why the tool's rules do not decide that.
type Selection<'a> = Result<Vec<&'a SqlFile>, Problem>;

#[derive(Debug, Default)]
pub(crate) struct Schema {
    pub(crate) scripts: Vec<SqlScript>,
    path: String,
    tool: &'static str,
    /// File names are relative to the folder.
    applied: Vec<String>,
    skipped_undo: Vec<String>,
    skipped_other: Vec<String>,
    skipped_statements: usize,
    warnings: Vec<Warning>,
    /// Describe the further paths of a list, whose scripts follow in `scripts`.
    later: Vec<Schema>,
}

/// The paths of a list that is separated by commas, as written. A path that exists below
/// `directory` is no list, whatever its name.
pub(crate) fn paths_in<'a>(directory: &Path, list: &'a str) -> Vec<&'a str> {
    if directory.join(list).exists() {
        return vec![list];
    }
    list.split(',').map(str::trim).filter(|path| !path.is_empty()).collect()
}

/// Reads each path of a list by the rules of its own tool. It needs no server.
pub(crate) fn read(list: &str) -> Result<Schema, SchemaError> {
    let mut paths = paths_in(Path::new(""), list).into_iter();
    let mut schema = read_path(paths.next().unwrap_or(list))?;
    for path in paths {
        let mut next = read_path(path)?;
        schema.scripts.append(&mut next.scripts);
        schema.later.push(next);
    }
    Ok(schema)
}

/// Reads a file, or the forward migrations of a folder.
fn read_path(path: &str) -> Result<Schema, SchemaError> {
    let folder = Folder::read(Path::new(path))
        .map_err(|problem| SchemaError::Unreadable { path: path.to_owned(), problem })?;
    Schema::from_folder(path, folder)
        .map_err(|problem| SchemaError::Refused { path: path.to_owned(), problem })
}

impl Schema {
    fn from_folder(path: &str, mut folder: Folder) -> Result<Self, Problem> {
        let read_errors = std::mem::take(&mut folder.read_errors);
        let folder = &folder;
        tools::require_sql(folder)?;
        let tool = tools::recognise(folder);
        let mut schema = Self { path: path.to_owned(), tool: tool.name, ..Self::default() };
        schema.note_unsupported(tool, folder, read_errors);
        let mut files = match select_migrations(tool, folder) {
            Ok(files) => files,
            Err(problem) => {
                let Some(files) = order::fallback(folder) else { return Err(problem) };
                schema.warnings.push(Fallback::VersionOrder.because(problem));
                files
            }
        };
        let mut extra_paths = Vec::new();
        for extra in extras::select(tool, folder, &files) {
            let position = extras::position(extra, &files);
            files.insert(position, extra);
            extra_paths.push(extra.path.clone());
        }
        for file in files {
            let is_optional = extra_paths.contains(&file.path);
            match schema.add(tool, folder, file, is_optional) {
                Ok(()) => {}
                Err(_) if is_optional => extra_paths.retain(|path| *path != file.path),
                Err(problem) => return Err(problem),
            }
        }
        schema.warnings.extend(prerequisites::add(tool, &mut schema.scripts));
        schema.note_skipped(folder);
        if !extra_paths.is_empty() {
            schema.warnings.insert(0, Warning::Added { paths: extra_paths });
        }
        Ok(schema)
    }

    fn note_unsupported(&mut self, tool: &Tool, folder: &Folder, read_errors: Vec<Problem>) {
        let other_formats =
            folder.other_paths.iter().filter_map(|path| tools::other_format(folder, path));
        for problem in other_formats.chain(read_errors) {
            self.warnings.push(Fallback::LeaveOut.because(problem));
        }
        if let Err(problem) = (tool.check_settings)(folder) {
            self.warnings.push(Fallback::ApplyAsWritten.because(problem));
        }
    }

    fn note_skipped(&mut self, folder: &Folder) {
        for file in folder.sql_files.iter().filter(|file| !self.applied.contains(&file.path)) {
            if order::is_forward(folder, file) {
                self.skipped_other.push(file.path.clone());
            } else {
                self.skipped_undo.push(file.path.clone());
            }
        }
        // PostgreSQL's image also runs the shell scripts that have no number.
        for path in &folder.other_paths {
            if path.ends_with(".sh") && tools::other_format(folder, path).is_none() {
                self.skipped_other.push(path.clone());
            }
        }
        if !self.skipped_other.is_empty() {
            // A long list of warnings is cut off at its end.
            self.warnings.insert(0, Warning::LeftOut { paths: self.skipped_other.clone() });
        }
    }

    fn add(
        &mut self,
        tool: &Tool,
        folder: &Folder,
        file: &SqlFile,
        is_optional: bool,
    ) -> Result<(), Problem> {
        let mut statements = Vec::new();
        let mut warnings = Vec::new();
        for section in sections::up_sections(tool, file, &mut warnings)? {
            let skipped = section.iter().filter(|statement| restore::is_skipped(&statement.sql));
            self.skipped_statements += skipped.count();
            let section = restore::adapt(section, restore::is_dump(&file.text));
            statements.extend(with_transaction(section, is_optional));
        }
        warnings.extend(check_placeholders(tool, folder, file, &statements)?);
        let full_path = folder.root.join(&file.path).to_string_lossy().into_owned();
        self.scripts.push(SqlScript { file: full_path, statements, is_optional });
        if !self.applied.contains(&file.path) {
            self.applied.push(file.path.clone());
            self.warnings.extend(warnings);
        }
        Ok(())
    }

    /// One line for each warning. Only `is_verbose` lists them all.
    pub(crate) fn describe_warnings(&self, is_verbose: bool) -> Vec<String> {
        let mut texts: Vec<String> = self.warnings.iter().map(ToString::to_string).collect();
        if texts.len() > MAX_LISTED_WARNINGS && !is_verbose {
            let omitted = texts.split_off(MAX_LISTED_WARNINGS);
            texts.push(format!("{} more (--verbose lists them)", omitted.len()));
        }
        let path = &self.path;
        let warnings =
            texts.iter().map(|text| escape_controls(&format!("schema `{path}`: {text}")));
        warnings
            .chain(self.later.iter().flat_map(|later| later.describe_warnings(is_verbose)))
            .collect()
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
        lines.extend(self.later.iter().flat_map(|later| later.describe(is_verbose)));
        lines
    }
}

fn select_migrations<'a>(tool: &Tool, folder: &'a Folder) -> Selection<'a> {
    if folder.is_single_file {
        return Ok(folder.sql_files.iter().collect());
    }
    let files = (tool.select)(folder)?;
    if files.is_empty() {
        return Err(Problem::NoForwardMigration { tool: tool.name });
    }
    if tool.is_generic {
        order::refuse_other_databases(&files)?;
    }
    Ok(files)
}

/// Tools run a migration in one transaction unless their configuration, which may be elsewhere,
/// says otherwise. So only the migrations that may depend on a transaction get one.
fn with_transaction(mut statements: Vec<Statement>, is_optional: bool) -> Vec<Statement> {
    let any = |source| statements.iter().any(|statement| pattern(source).is_match(&statement.sql));
    // Seed rows may rely on deferred constraints.
    let is_seed = statements.len() > 1
        && statements.iter().all(|statement| pattern(DATA_CHANGE).is_match(&statement.sql));
    // An optional file that fails must leave nothing behind.
    let may_roll_back = is_optional && !statements.is_empty();
    if (is_seed || may_roll_back || any(NEEDS_TRANSACTION)) && !any(FORBIDS_TRANSACTION) {
        let line = statements[0].line;
        statements.insert(0, Statement { line, sql: String::from("BEGIN"), data: None });
        statements.push(Statement { line, sql: String::from("COMMIT"), data: None });
    }
    statements
}

/// Skipped statements such as `GRANT … TO ${user}` are not checked, because they do not run.
/// A placeholder in a string may be meant as text, so the first one only gets a warning.
fn check_placeholders(
    tool: &Tool,
    folder: &Folder,
    file: &SqlFile,
    statements: &[Statement],
) -> Result<Option<Warning>, Problem> {
    let mut warning = None;
    for Statement { line, sql, .. } in statements {
        let found = tool.placeholder.and_then(|source| pattern(source).captures(sql)?.get(1));
        if let Some(placeholder) = found
            && !flyway::disables_placeholders(folder, file)
        {
            let line = line + sql[..placeholder.start()].matches('\n').count();
            let name = placeholder.as_str().to_owned();
            let problem =
                Problem::Placeholder { path: file.path.clone(), line, tool: tool.name, name };
            if sql_script::is_code_at(sql, placeholder.start()) {
                return Err(problem);
            }
            if warning.is_none() {
                warning = Some(Fallback::ApplyAsWritten.because(problem));
            }
        }
        // In SQL, a brace can occur only in quotes.
        if sql.contains('{') && sql_script::tokens(sql).any(|(token, _)| token == "{") {
            return Err(Problem::Template { path: file.path.clone(), line: *line });
        }
    }
    Ok(warning)
}

/// Compiles a pattern on first use, so that constants and the table of tools can be plain text.
fn pattern(source: &'static str) -> &'static Regex {
    static COMPILED: Mutex<BTreeMap<&str, &Regex>> = Mutex::new(BTreeMap::new());
    let mut compiled = COMPILED.lock();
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
