//! The table of migration tools: how to recognise each, and how it reads its files.

use std::path::{Path, PathBuf};

use super::files::{Folder, comments, file_name, parent};
use super::history_tables::{self, HistoryTable};
use super::{Problem, Selection, flyway, liquibase, manifests, order, pattern};
use crate::servers::effects::postgres::restore;

/// The name of a migration that is a program or a template.
const CODE_MIGRATION: &str = r"(?x)^script\.py\.mako$|^[0-9a-f]{12}_.*\.py$
    |^(?:(?:[VB]|m|Migration|Version)?[0-9]|R__).*
    \.(?:py|[cm]?[jt]s|rb|go|java|kt|scala|groovy|cs|php|exs?|rs|clj|edn|sh|ps1|fizz|j2|tmpl|erb)$";
/// Migrations with these extensions would be missed.
const OTHER_SQL_MIGRATION: &str = r"^[VB]?[0-9].*\.(?:psql|pgsql|ddl)$|(?:^|\.)up\.ya?ml$";
const DOLLAR_PLACEHOLDER: &str = r"(\$\{[^}\n]{0,60}\}?)";
const GO_TEMPLATE: &str = r"(\{\{[^}\n]{0,60}\}*)";
const MOJO_UP: &str = r"(?i)^--\s*([0-9]+)\s*up";

type Rewrite = fn(&str) -> Result<String, Problem>;
type SettingsCheck = fn(&Folder) -> Result<(), Problem>;

/// The optional texts are regular expressions. Those for comments match a whole, trimmed line.
pub(super) struct Tool {
    pub(super) name: &'static str,
    /// A path that identifies the tool.
    pub(super) path: Option<&'static str>,
    /// A comment that identifies the tool.
    pub(super) comment: Option<&'static str>,
    pub(super) select: fn(&Folder) -> Selection<'_>,
    /// Names a setting whose effect ackproof cannot reproduce.
    pub(super) check_settings: SettingsCheck,
    /// Turns the tool's own syntax into SQL, and keeps the line numbers.
    pub(super) rewrite: Option<Rewrite>,
    /// The comments that start an up section and a down section.
    pub(super) up: Option<&'static str>,
    pub(super) down: Option<&'static str>,
    /// A comment whose effect ackproof cannot reproduce.
    pub(super) unsupported: Option<&'static str>,
    /// Text that the tool replaces, as the first group.
    pub(super) placeholder: Option<&'static str>,
    /// Whether unknown tools, with down sections of their own, may use the same layout.
    pub(super) is_generic: bool,
    pub(super) history_tables: &'static [HistoryTable],
}

const DEFAULTS: Tool = Tool {
    name: "",
    path: None,
    comment: None,
    select: order::numbered,
    check_settings: |_| Ok(()),
    rewrite: None,
    up: None,
    down: None,
    unsupported: None,
    placeholder: None,
    is_generic: false,
    history_tables: &[],
};

/// Includes sqlx, Supabase, Postgrator, db-migrate and `docker-entrypoint-initdb.d`.
static PLAIN: Tool = Tool {
    name: "plain SQL",
    history_tables: &[history_tables::SQLX],
    select: order::plain,
    is_generic: true,
    ..DEFAULTS
};
static DUMP: Tool = Tool { name: "pg_dump", ..DEFAULTS };

/// The first match wins, so the tools with the most specific signs come first.
pub(super) static TOOLS: &[Tool] = &[
    Tool {
        name: "Liquibase",
        comment: Some(r"(?i)^--\s*liquibase\s*formatted"),
        select: liquibase::select,
        rewrite: Some(liquibase::rewrite),
        up: Some(liquibase::CHANGESET),
        unsupported: Some(liquibase::UNSUPPORTED),
        placeholder: Some(DOLLAR_PLACEHOLDER),
        ..DEFAULTS
    },
    Tool {
        name: "Sqitch",
        path: Some(r"(?:^|/)sqitch\.plan$"),
        select: manifests::sqitch,
        placeholder: Some(r#"[\s(=](:(?:'\w+'|[A-Za-z_]\w*)|:"\w+"[\s.;])"#),
        ..DEFAULTS
    },
    Tool {
        name: "Drizzle",
        path: Some(r"(?:^|/)meta/_journal\.json$"),
        select: manifests::drizzle,
        ..DEFAULTS
    },
    Tool {
        name: "Temporal",
        path: Some(manifests::TEMPORAL_MANIFEST),
        select: manifests::temporal,
        ..DEFAULTS
    },
    Tool {
        name: "graphile-migrate",
        comment: Some(manifests::GRAPHILE_HASH),
        select: manifests::graphile,
        placeholder: Some(r"[^:\w](:[A-Z][0-9A-Z_]+)"),
        ..DEFAULTS
    },
    Tool {
        name: "goose",
        history_tables: &[history_tables::GOOSE],
        comment: Some(r"(?i)^--\s*\+goose\s"),
        up: Some(r"(?i)^--\s*\+goose\s+up\b"),
        down: Some(r"(?i)^--\s*\+goose\s+down\b"),
        unsupported: Some(r"(?i)^--\s*\+goose\s+ENVSUB\s+ON"),
        ..DEFAULTS
    },
    Tool {
        name: "micrate",
        comment: Some(r"(?i)^--\s*\+micrate\s"),
        up: Some(r"(?i)^--\s*\+micrate\s+up\b"),
        down: Some(r"(?i)^--\s*\+micrate\s+down\b"),
        ..DEFAULTS
    },
    Tool {
        name: "dbmate",
        history_tables: &[history_tables::DBMATE],
        comment: Some(r"^--\s*migrate:(?:up|down)\b"),
        select: order::numbered_by_name,
        up: Some(r"^--\s*migrate:up\b"),
        down: Some(r"^--\s*migrate:down\b"),
        ..DEFAULTS
    },
    Tool {
        name: "sql-migrate",
        comment: Some(order::SQL_MIGRATE_COMMAND),
        select: order::sql_migrate,
        up: Some(r"(?i)^--\s*\+migrate\s+up\b"),
        down: Some(r"(?i)^--\s*\+migrate\s+down\b"),
        ..DEFAULTS
    },
    Tool {
        name: "Play evolutions",
        comment: Some(order::PLAY_UPS),
        select: order::play,
        rewrite: Some(rewrite_play),
        up: Some(order::PLAY_UPS),
        down: Some(r"^(?:#|--).*!Downs"),
        placeholder: Some(r"(\$evolutions\{\{\{\w*\}*)"),
        ..DEFAULTS
    },
    Tool {
        name: "MyBatis Migrations",
        comment: Some(r"^--\s*//\s*@UNDO"),
        select: order::mybatis,
        rewrite: Some(rewrite_mybatis),
        down: Some(r"^--\s*//\s*@UNDO"),
        unsupported: Some(r"(?i)^--[\s/]*@DELIMITER"),
        placeholder: Some(DOLLAR_PLACEHOLDER),
        ..DEFAULTS
    },
    Tool {
        name: "tern",
        path: Some(r"(?:^|/)tern\.conf$"),
        comment: Some("^---- (?:create above / drop below|tern: disable-tx) ----"),
        down: Some("^---- create above / drop below ----"),
        placeholder: Some(GO_TEMPLATE),
        ..DEFAULTS
    },
    Tool {
        name: "Ebean",
        path: Some(r"(?:^|/)I__[^/]*\.sql$"),
        select: order::ebean,
        placeholder: Some(DOLLAR_PLACEHOLDER),
        ..DEFAULTS
    },
    Tool {
        name: "Flyway",
        history_tables: &[history_tables::FLYWAY],
        path: Some(r"(?:^|/)[VBU][0-9][0-9._]*__[^/]*\.(?i:sql)$"),
        select: flyway::select,
        check_settings: flyway::check_settings,
        placeholder: Some(DOLLAR_PLACEHOLDER),
        ..DEFAULTS
    },
    Tool {
        name: "Prisma or Drizzle",
        history_tables: &[history_tables::PRISMA],
        path: Some(r"(?:^|/)migration_lock\.toml$|(?:^|/)[0-9][^/]*/migration\.sql$"),
        select: order::prisma,
        ..DEFAULTS
    },
    Tool {
        name: "Hasura",
        // Its versions are Unix times in milliseconds. Diesel's dates have 14 digits.
        path: Some(r"(?:^|/)[0-9]{13}_[^/]*/up\.sql$"),
        select: order::diesel,
        ..DEFAULTS
    },
    Tool {
        name: "Diesel",
        history_tables: &[history_tables::DIESEL],
        path: Some(r"(?:^|/)[0-9][^/]*/up\.sql$"),
        select: order::diesel,
        ..DEFAULTS
    },
    Tool {
        name: "Pop",
        path: Some(order::POP_DIALECT),
        select: order::pop,
        placeholder: Some(GO_TEMPLATE),
        ..DEFAULTS
    },
    Tool {
        name: "golang-migrate or sqlx",
        history_tables: &[history_tables::GOLANG_MIGRATE, history_tables::SQLX],
        path: Some(r"(?:^|/)[0-9][^/]*\.up\.sql$"),
        select: order::up_files,
        is_generic: true,
        ..DEFAULTS
    },
    Tool {
        name: "Atlas",
        path: Some(r"(?:^|/)atlas\.sum$"),
        select: manifests::atlas,
        down: Some(r"^-- down\.sql --$"),
        unsupported: Some(r"^--\s*atlas:(?:delimiter|txtar|import)"),
        ..DEFAULTS
    },
    Tool {
        name: "node-pg-migrate",
        comment: Some(r"(?i)^--[\s-]*up\s+migration"),
        up: Some(r"(?i)^--[\s-]*up\s+migration"),
        down: Some(r"(?i)^--[\s-]*down\s+migration"),
        is_generic: true,
        ..DEFAULTS
    },
    Tool {
        name: "yoyo",
        path: Some(r"(?:^|/)yoyo\.ini$|\.rollback\.sql$"),
        comment: Some(manifests::YOYO_HEADER),
        select: manifests::yoyo,
        ..DEFAULTS
    },
    Tool {
        name: "Mojolicious",
        comment: Some(r"(?i)^--\s*[0-9]+\s*up\s*(?:\(.*)?$"),
        select: order::plain,
        rewrite: Some(check_mojo_order),
        up: Some(MOJO_UP),
        down: Some(r"(?i)^--\s*[0-9]+\s*down"),
        is_generic: true,
        ..DEFAULTS
    },
];

pub(super) fn recognise(folder: &Folder) -> &'static Tool {
    if folder.is_single_file && folder.sql_files.iter().all(|file| restore::is_dump(&file.text)) {
        return &DUMP;
    }
    let has_path = |source: &'static str| {
        let mut paths = folder.sql_files.iter().map(|file| &file.path).chain(&folder.other_paths);
        paths.any(|path| pattern(source).is_match(path))
    };
    let has_comment =
        |source: &'static str| folder.sql_files.iter().any(|file| file.has_comment(source));
    let is_used =
        |tool: &&Tool| tool.path.is_some_and(has_path) || tool.comment.is_some_and(has_comment);
    TOOLS.iter().find(is_used).unwrap_or(&PLAIN)
}

/// Describes a file that is a migration, but not a `.sql` file.
pub(super) fn other_format(folder: &Folder, path: &str) -> Option<Problem> {
    let name = file_name(path);
    if pattern(CODE_MIGRATION).is_match(name) && !is_sql_wrapper(folder, path) {
        return Some(Problem::CodeMigration(path.to_owned()));
    }
    if pattern(OTHER_SQL_MIGRATION).is_match(name) {
        return Some(Problem::OtherExtension(path.to_owned()));
    }
    if pattern(r"\.(?:xml|ya?ml|json)$").is_match(name)
        && folder.read_head(path).contains("databaseChangeLog")
    {
        return Some(match sql_subfolder(folder, path) {
            Some(subfolder) => Problem::ChangelogBesideSql { path: path.to_owned(), subfolder },
            None => Problem::Changelog(path.to_owned()),
        });
    }
    None
}

pub(super) fn require_sql(folder: &Folder) -> Result<(), Problem> {
    match folder.sql_files.as_slice() {
        [] => {
            let problem = folder.other_paths.iter().find_map(|path| other_format(folder, path));
            Err(problem.unwrap_or(Problem::NoSqlFiles))
        }
        [file] if folder.is_single_file && is_not_sql(file.name()) => {
            let is_changelog = file.text.contains("databaseChangeLog");
            Err(if is_changelog { Problem::OnlyChangelog } else { Problem::NotSql })
        }
        _ => Ok(()),
    }
}

/// The subfolder that has all SQL files, unless it also has the changelog.
fn sql_subfolder(folder: &Folder, changelog: &str) -> Option<PathBuf> {
    let mut directory = folder.sql_files.first()?.directory();
    for file in &folder.sql_files {
        while !Path::new(&file.path).starts_with(directory) {
            directory = parent(directory);
        }
    }
    if Path::new(changelog).starts_with(directory) {
        return None;
    }
    Some(folder.root.join(directory))
}

fn is_not_sql(name: &str) -> bool {
    pattern(r"\.(?:xml|ya?ml|json|prisma|hcl|py|rb|[jt]s|go|java|cs|php|exs)$").is_match(name)
}

/// db-migrate generates a script that only runs `sqls/NAME-up.sql`.
fn is_sql_wrapper(folder: &Folder, path: &str) -> bool {
    let Some(name) = file_name(path).strip_suffix(".js") else { return false };
    let sql_path = format!("sqls/{name}-up.sql");
    folder.sql_files.iter().any(|file| file.path.ends_with(&sql_path))
}

/// In Play, `;;` is a semicolon that does not end the statement, and `#` starts a comment.
fn rewrite_play(text: &str) -> Result<String, Problem> {
    Ok(pattern(r"(?m)^#(\s|--|$)").replace_all(text, "--${1}").replace(";;", ";"))
}

/// The first migration of every MyBatis project creates this table, here with its default name.
fn rewrite_mybatis(text: &str) -> Result<String, Problem> {
    Ok(text.replace("${changelog}", "CHANGELOG"))
}

/// Mojolicious runs up sections by version, from 1. ackproof runs them in the order of the file.
fn check_mojo_order(text: &str) -> Result<String, Problem> {
    let mut previous: u128 = 1;
    for (line, comment) in comments(text) {
        let Some(captures) = pattern(MOJO_UP).captures(comment) else { continue };
        let version: u128 = captures[1].parse().unwrap_or(0);
        if version < previous {
            return Err(Problem::SectionOrder { line });
        }
        previous = version;
    }
    Ok(text.to_owned())
}
