//! The reasons why a schema is refused or may differ from its tool's result, and their wording.

use std::path::PathBuf;

use super::escape_controls;
use super::warning::MIGRATE_ADVICE;
use crate::names::user_file::ReadProblem;
use crate::servers::effects::postgres::sql_script::UnsupportedCommand;

#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemaError {
    #[error("{}", describe(.path, .problem))]
    Unreadable { path: String, problem: Problem },
    #[error("{}; {}", describe(.path, .problem), MIGRATE_ADVICE)]
    Refused { path: String, problem: Problem },
}

fn describe(path: &str, problem: &Problem) -> String {
    escape_controls(&format!("cannot read schema `{path}`: {problem}"))
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    // Reading a file
    #[error("{path}: {problem}")]
    InFile { path: String, problem: Box<Problem> },
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Unreadable(#[from] ReadProblem),
    #[error("cannot decompress it: {0}")]
    Decompression(std::io::Error),
    #[error(
        "it is a pg_dump archive in {format} format; convert it with \
         `pg_restore --file schema.sql {}`",
        shlex::try_quote(.path).unwrap_or_default()
    )]
    Archive { format: &'static str, path: String },
    #[error(
        "it is a compressed pg_dump archive in {0} format; decompress it, then convert it with \
         `pg_restore --file schema.sql ARCHIVE`"
    )]
    CompressedArchive(&'static str),
    #[error("it is {0}; extract it, or compress the SQL with gzip, zstd or lz4")]
    UnsupportedContainer(&'static str),
    #[error("its encoding is {0}; dump it with `pg_dump --encoding UTF8`")]
    ForeignEncoding(String),

    // Migrations that are not SQL
    #[error("the folder has no .sql files")]
    NoSqlFiles,
    #[error("it is code or a changelog, not SQL")]
    NotSql,
    #[error("{} (if it only includes SQL files, pass their folder)", Self::NotSql)]
    OnlyChangelog,
    #[error("{0} is a migration in code, which only its tool can run")]
    CodeMigration(String),
    #[error("{0} looks like a migration, but is not a .sql file")]
    OtherExtension(String),
    #[error("{0} is a Liquibase changelog in XML, YAML or JSON")]
    Changelog(String),
    #[error(
        "{path} is a Liquibase changelog in XML, YAML or JSON (if it only includes the SQL files \
         of `{subfolder}`, in the order of their names, pass that folder)"
    )]
    ChangelogBesideSql { path: String, subfolder: PathBuf },

    // Selecting and ordering the files
    #[error("it has no forward migration ({tool})")]
    NoForwardMigration { tool: &'static str },
    #[error("{path} may be for {database}, not for PostgreSQL")]
    OtherDatabase { path: String, database: String },
    #[error("{0} and {1} have the same version")]
    SameVersion(String, String),
    #[error("{0} may undo {1}, which has the same version")]
    PossibleUndo(String, String),
    #[error("{0} undoes no migration: Flyway skips it, refinery runs it")]
    UnmatchedUndo(String),
    #[error("{0} is not named like an Ebean migration")]
    NotEbeanName(String),
    #[error("both {0} and {1} have migrations: pass one of those folders")]
    SeveralFolders(String, String),
    #[error("{0} comes before {1} by name, but after it by number")]
    AmbiguousOrder(String, String),
    #[error(
        "the layout is unknown: {path} is not in a numbered series, and creates `{table}` after \
         another file uses it"
    )]
    UnnumberedCreation { path: String, table: String },
    #[error("the layout is unknown: {0} is not in a numbered series, and drops objects")]
    UnnumberedDrop(String),
    #[error("{0} has a missing or cyclic dependency")]
    UnmetDependency(String),

    // A tool's manifests and settings
    #[error("it has more than one {0}: pass the folder of one project")]
    SeveralManifests(String),
    #[error("the tool's plan lists {0}, which is missing")]
    MissingFile(String),
    #[error("Drizzle's journal is invalid: {0}")]
    InvalidJournal(serde_json::Error),
    #[error("it has several Temporal schemas: pass the folder of one")]
    SeveralTemporalSchemas,
    #[error("{0} is not a Temporal manifest: {1}")]
    InvalidManifest(String, serde_json::Error),
    #[error("{path} has the Flyway setting `{name}`")]
    FlywaySetting { path: String, name: String },
    #[error("{0} is a callback that needs Flyway's own connection")]
    FlywayCallback(String),

    // The text of a migration
    #[error(transparent)]
    PsqlCommand(#[from] UnsupportedCommand),
    #[error("the Liquibase endDelimiter `{0}` is not supported")]
    EndDelimiter(String),
    #[error("the up section on line {line} is not in version order")]
    SectionOrder { line: usize },
    #[error("{path}:{line} has the {tool} directive `{name}`")]
    Directive { path: String, line: usize, tool: &'static str, name: String },
    #[error("{path}:{line} has the {tool} placeholder `{name}`")]
    Placeholder { path: String, line: usize, tool: &'static str, name: String },
    #[error("{path}:{line} has a placeholder or template")]
    Template { path: String, line: usize },
    #[error("{path}:{line} is in a down section, but there is no up section")]
    NoUpSection { path: String, line: usize },
    #[error("{path}:{line} comes before the first {tool} section")]
    BeforeFirstSection { path: String, line: usize, tool: &'static str },
    #[error("{path}:{line} may start the down section of an unknown tool")]
    PossibleDownSection { path: String, line: usize },
}

impl Problem {
    pub(super) fn in_file(self, path: &str) -> Self {
        Self::InFile { path: path.to_owned(), problem: Box::new(self) }
    }
}
