//! Selects and orders migrations by their file names.

use std::collections::BTreeSet;
use std::path::Path;

use regex::Captures;

use super::files::{Folder, SqlFile, file_name, is_compressed, parent};
use super::{Problem, Selection, flyway, pattern};
use crate::servers::effects::postgres::sql_script::{split, without_literals};

pub(super) const SQL_MIGRATE_COMMAND: &str = r"^--\s*\+migrate\s";
pub(super) const PLAY_UPS: &str = r"^(?:#|--).*!Ups";
pub(super) const POP_DIALECT: &str = r"(?x)(?:^|/)[0-9]+_[^./]+
    \.(postgres(?:ql)?|pg|mysql|mariadb|sqlite3?|cockroach(?:db)?|crdb)(?:\.autocommit)?\.up\.sql$";
/// As in `1_init.mysql.sql` and Spring's `schema-h2.sql`.
const OTHER_DATABASE: &str = r"(?ix)(?:\.|^(?:schema|data)[-_])
    (mysql|mariadb|sqlite3?|cockroach(?:db)?|mssql|sqlserver|oracle|h2|hsqldb|db2)\.";
const OTHER_DATABASE_FOLDER: &str =
    r"(?i)(?:^|/)(?:mysql|mariadb|sqlite3?|cockroach(?:db)?|mssql|sqlserver|oracle|h2|hsqldb|db2)/";
pub(super) const TEARDOWN_NAME: &str =
    r"(?i)drop|reset|clean|wipe|purge|truncate|destroy|uninstall|down|undo|rollback|revert";
const UNDO_PATH: &str = r"(?ix)(?:^|[/.])(?:down|undo|rollback)\.sql$|(?:^|/)[0-9]+\.undo\.
    |(?:^|/)(?:downs?|undo|rollbacks?|revert)/";
/// This can also be the end of a description, as in `3_index-after-rollback.sql`.
const UNDO_SUFFIX: &str = r"(?i)^(.*)[-_](?:down|undo|rollback|revert)\.sql$";
const UNDO_WORD: &str = r"(?i)[-_.](?:down|undo|rollback|revert)[-_.]";
const RETIRED_FOLDER: &str = r"(?i)(?:^|/)_?(?:archived?|old|backup)/";
const CREATED_TABLE: &str =
    r#"(?i)^CREATE\s+(?:UNLOGGED\s+)?TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?([\w."]+)"#;
const USED_TABLE: &str = r#"(?ix)\s(?:ON|INTO|REFERENCES|TABLE|NOT\s+EXISTS|COPY|FROM|JOIN|UPDATE)
    \s+(?:ONLY\s+)?([\w."]+)"#;

/// Files that start with a number, in numeric order.
pub(super) fn numbered(folder: &Folder) -> Selection<'_> {
    let mut files = numbered_by_name(folder)?;
    sort_by_version(&mut files);
    Ok(files)
}

/// Files that start with a number, in the order of their names: 10 comes before 2.
pub(super) fn numbered_by_name(folder: &Folder) -> Selection<'_> {
    in_one_directory(folder, |file| {
        file.name().starts_with(|c: char| c.is_ascii_digit())
            && !pattern(UNDO_PATH).is_match(&file.path)
    })
}

/// sqlx allows `.up.sql` files beside migrations that cannot be reverted.
pub(super) fn up_files(folder: &Folder) -> Selection<'_> {
    with_unique_versions(numbered(folder)?)
}

/// A file for PostgreSQL replaces the file of its version that names no database.
pub(super) fn pop(folder: &Folder) -> Selection<'_> {
    let mut files = numbered(folder)?;
    files.retain(|file| file.path.ends_with(".up.sql"));
    let is_for_postgres = |file: &SqlFile| {
        pop_dialect(file).is_some_and(|name| ["postgres", "postgresql", "pg"].contains(&name))
    };
    let replaced_versions: BTreeSet<Vec<u128>> =
        files.iter().filter(|file| is_for_postgres(file)).map(|file| pop_version(file)).collect();
    files.retain(|file| match pop_dialect(file) {
        Some(_) => is_for_postgres(file),
        None => !replaced_versions.contains(&pop_version(file)),
    });
    refuse_other_databases(&files)?;
    with_unique_versions(files)
}

fn pop_dialect(file: &SqlFile) -> Option<&str> {
    Some(pattern(POP_DIALECT).captures(&file.path)?.get(1)?.as_str())
}

fn pop_version(file: &SqlFile) -> Vec<u128> {
    version(file.name().split('_').next().unwrap_or_default())
}

/// For layouts without a known rule that selects the files of one database.
pub(super) fn refuse_other_databases(files: &[&SqlFile]) -> Result<(), Problem> {
    for file in files {
        if let Some(captures) = pattern(OTHER_DATABASE).captures(file.name()) {
            let database = captures[1].to_owned();
            return Err(Problem::OtherDatabase { path: file.path.clone(), database });
        }
    }
    Ok(())
}

/// `I__` files run before the versioned migrations, and `R__` files after them.
pub(super) fn ebean(folder: &Folder) -> Selection<'_> {
    let mut files = in_one_directory(folder, |_| true)?;
    let is_unknown = |file: &&&SqlFile| {
        !pattern("^(?:[IR]__|[Vv]?[0-9])").is_match(file.name()) || is_undo(folder, file)
    };
    if let Some(file) = files.iter().find(is_unknown) {
        return Err(Problem::NotEbeanName(file.path.clone()));
    }
    files.sort_by_cached_key(|file| {
        (!file.name().starts_with("I__"), file.name().starts_with("R__"), version(file.name()))
    });
    Ok(files)
}

fn with_unique_versions(files: Vec<&SqlFile>) -> Selection<'_> {
    for pair in files.windows(2) {
        if version(&pair[0].path) == version(&pair[1].path) {
            return Err(Problem::SameVersion(pair[0].path.clone(), pair[1].path.clone()));
        }
    }
    Ok(files)
}

pub(super) fn sql_migrate(folder: &Folder) -> Selection<'_> {
    let mut files = in_one_directory(folder, |file| file.has_comment(SQL_MIGRATE_COMMAND))?;
    // The sort is stable, so equal numbers and files without one stay in the order of their names.
    files.sort_by_key(|file| {
        let digits = file.name().split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
        digits.parse().unwrap_or(u128::MAX)
    });
    Ok(files)
}

pub(super) fn play(folder: &Folder) -> Selection<'_> {
    let mut files =
        in_one_directory(folder, |file| pattern(r"^[0-9]+\.sql$").is_match(file.name()))?;
    sort_by_version(&mut files);
    // Play stops at the first missing revision, and runs nothing outside `!Ups`.
    let in_sequence = (1_u128..).zip(files).take_while(|(n, file)| version(file.name()) == [*n]);
    Ok(in_sequence.map(|(_, file)| file).filter(|file| file.has_comment(PLAY_UPS)).collect())
}

/// As `migrate bootstrap`, followed by `migrate up`.
pub(super) fn mybatis(folder: &Folder) -> Selection<'_> {
    let bootstrap = folder.sql_files.iter().find(|file| file.name() == "bootstrap.sql");
    Ok(bootstrap.into_iter().chain(numbered(folder)?).collect())
}

pub(super) fn prisma(folder: &Folder) -> Selection<'_> {
    let mut files = one_per_directory(folder, "migration.sql")?;
    files.sort_by(|a, b| a.directory().cmp(b.directory()));
    Ok(files)
}

/// Diesel compares versions as text, without their hyphens.
pub(super) fn diesel(folder: &Folder) -> Selection<'_> {
    sort_as_text(one_per_directory(folder, "up.sql")?, |file| {
        file_name(file.directory()).split('_').next().unwrap_or_default().replace('-', "")
    })
}

/// The files of no particular tool, in version order. Those without a version come last.
pub(super) fn plain(folder: &Folder) -> Selection<'_> {
    let mut files: Vec<&SqlFile> = folder.sql_files.iter().collect();
    files.retain(|file| !is_undo(folder, file) && !is_retired(file));
    sort_by_version(&mut files);
    for file in files.iter().filter(|file| pattern(UNDO_WORD).is_match(file.name())) {
        let is_twin = |other: &&&SqlFile| other.path != file.path && has_same_version(file, other);
        if let Some(other) = files.iter().find(is_twin) {
            return Err(Problem::PossibleUndo(file.path.clone(), other.path.clone()));
        }
    }
    refuse_unknown_order(&files)?;
    Ok(files)
}

/// For a folder that fits no tool's rules. `None` if neither the numbers nor the paths give an
/// order that can run, if a file may undo another, or if there is nothing to apply.
pub(super) fn fallback(folder: &Folder) -> Option<Vec<&SqlFile>> {
    let mut files: Vec<&SqlFile> = folder.sql_files.iter().collect();
    files.retain(|file| is_forward(folder, file) && !is_retired(file));
    if files.iter().any(|file| !may_be_copy(file)) {
        files.retain(|file| !may_be_copy(file));
    }
    sort_by_version(&mut files);
    if uses_table_before_creation(&files) {
        // As with `migrations/` and `seeds/`, which are numbered separately.
        files.sort_by_cached_key(|file| pad_numbers(&file.path));
        if uses_table_before_creation(&files) {
            return None;
        }
    }
    let (_, later_files) = files.split_first()?;
    let has_teardown = later_files.iter().any(|file| is_teardown(file, &files));
    (!has_teardown).then_some(files)
}

fn uses_table_before_creation(files: &[&SqlFile]) -> bool {
    let mut existing = BTreeSet::new();
    let mut missing = BTreeSet::new();
    for file in files {
        let statements = code(file).unwrap_or_default();
        existing.extend(created_tables(&statements));
        missing.extend(&used_tables(&statements) - &existing);
    }
    !missing.is_disjoint(&existing)
}

/// A file such as `drop.sql`. One that has a version of its own is a migration.
fn is_teardown(file: &SqlFile, files: &[&SqlFile]) -> bool {
    if !pattern(TEARDOWN_NAME).is_match(file.name()) {
        return false;
    }
    let has_twin =
        files.iter().any(|other| other.path != file.path && has_same_version(file, other));
    let lacks_own_version = has_twin || version(&file.path).is_empty();
    lacks_own_version && code(file).is_ok_and(|statements| ends_with_drop(&statements))
}

/// A compressed backup, or the schema for another database.
pub(super) fn may_be_copy(file: &SqlFile) -> bool {
    is_compressed(&file.path)
        || pattern(OTHER_DATABASE).is_match(file.name())
        || pattern(OTHER_DATABASE_FOLDER).is_match(&file.path)
}

pub(super) fn is_retired(file: &SqlFile) -> bool {
    pattern(RETIRED_FOLDER).is_match(&file.path)
}

pub(super) fn is_forward(folder: &Folder, file: &SqlFile) -> bool {
    !is_undo(folder, file) && !flyway::is_undo(file)
}

pub(super) fn is_undo(folder: &Folder, file: &SqlFile) -> bool {
    if pattern(UNDO_PATH).is_match(&file.path) {
        return true;
    }
    let Some(captures) = pattern(UNDO_SUFFIX).captures(&file.path) else { return false };
    let stem = &captures[1];
    let is_only_version = !file_name(stem).contains(char::is_alphabetic);
    folder.sql_files.iter().filter(|other| other.path != file.path).any(|other| {
        let ending = other.path.strip_prefix(stem).unwrap_or_default();
        [".sql", "-up.sql", "_up.sql"].contains(&ending)
            || (is_only_version && has_same_version(file, other))
    })
}

/// The matching files of the topmost directory that has any, because most tools ignore subfolders.
pub(super) fn in_one_directory(
    folder: &Folder,
    is_migration: impl Fn(&SqlFile) -> bool,
) -> Selection<'_> {
    let files = folder.sql_files.iter().filter(|file| is_migration(file)).collect();
    keep_topmost(files, SqlFile::directory)
}

/// For tools that keep each migration in a directory of its own.
fn one_per_directory<'a>(folder: &'a Folder, name: &str) -> Selection<'a> {
    let files = folder.sql_files.iter().filter(|file| file.name() == name).collect();
    keep_topmost(files, |file| parent(file.directory()))
}

fn keep_topmost(mut files: Vec<&SqlFile>, location: fn(&SqlFile) -> &str) -> Selection<'_> {
    let locations: BTreeSet<&str> = files.iter().copied().map(location).collect();
    let top = locations.first().copied().unwrap_or_default();
    if let Some(other) = locations.iter().find(|other| !Path::new(other).starts_with(top)) {
        return Err(Problem::SeveralFolders(top.to_owned(), (*other).to_owned()));
    }
    files.retain(|file| location(file) == top);
    Ok(files)
}

pub(super) fn sort_by_version(files: &mut [&SqlFile]) {
    files.sort_by_cached_key(|file| {
        let version = version(&file.path);
        (version.is_empty(), version, pad_numbers(&file.path))
    });
}

/// For layouts that some tools sort as text and others as numbers. Both orders must agree.
pub(super) fn sort_as_text(mut files: Vec<&SqlFile>, key: fn(&SqlFile) -> String) -> Selection<'_> {
    files.sort_by_cached_key(|file| key(file));
    for pair in files.windows(2) {
        if pad_numbers(&key(pair[0])) > pad_numbers(&key(pair[1])) {
            return Err(Problem::AmbiguousOrder(pair[0].path.clone(), pair[1].path.clone()));
        }
    }
    Ok(files)
}

/// A file outside the numbered series has no certain place. It is accepted only if it just adds to
/// the files before it.
pub(super) fn refuse_unknown_order(files: &[&SqlFile]) -> Result<(), Problem> {
    let Some(first) = files.first() else { return Ok(()) };
    let has_no_place = |file: &SqlFile| series(file).is_none() || series(file) != series(first);
    if !files[1..].iter().any(|file| has_no_place(file)) {
        return Ok(());
    }
    let mut earlier_tables: BTreeSet<String> = BTreeSet::new();
    for (index, file) in files.iter().enumerate() {
        let statements = code(file)?;
        if index > 0 && has_no_place(file) {
            let path = file.path.clone();
            if let Some(table) = created_tables(&statements).intersection(&earlier_tables).next() {
                return Err(Problem::UnnumberedCreation { path, table: table.clone() });
            }
            if ends_with_drop(&statements) {
                return Err(Problem::UnnumberedDrop(path));
            }
        }
        earlier_tables.extend(used_tables(&statements));
    }
    Ok(())
}

/// The statements of a file, without literals.
fn code(file: &SqlFile) -> Result<Vec<String>, Problem> {
    let statements = split(&file.path, &file.text, 1)?;
    Ok(statements.iter().map(|statement| without_literals(&statement.sql)).collect())
}

pub(super) fn created_tables(statements: &[String]) -> BTreeSet<String> {
    let matches = statements.iter().filter_map(|sql| pattern(CREATED_TABLE).captures(sql));
    matches.map(table_name).collect()
}

pub(super) fn used_tables(statements: &[String]) -> BTreeSet<String> {
    let mut tables = BTreeSet::new();
    for sql in statements {
        tables.extend(pattern(USED_TABLE).captures_iter(&format!(" {sql}")).map(table_name));
    }
    tables
}

/// Whether something is dropped, and nothing is created after that.
pub(super) fn ends_with_drop(statements: &[String]) -> bool {
    let last_drop = statements
        .iter()
        .rposition(|sql| pattern(r"(?is)^(?:DROP|ALTER\s.*\sDROP)\s").is_match(sql));
    let last_creation = statements
        .iter()
        .rposition(|sql| pattern(r"(?is)^(?:CREATE|ALTER\s.*\sADD)\s").is_match(sql));
    last_drop > last_creation
}

fn table_name(captures: Captures<'_>) -> String {
    captures[1].to_lowercase().replace('"', "").trim_start_matches("public.").to_owned()
}

/// The part of the path before its first digit, which the files of a numbered series share.
pub(super) fn series(file: &SqlFile) -> Option<&str> {
    file.path.split_once(|c: char| c.is_ascii_digit()).map(|(prefix, _)| prefix)
}

fn has_same_version(file: &SqlFile, other: &SqlFile) -> bool {
    let numbers = version(file.name());
    !numbers.is_empty() && file.directory() == other.directory() && numbers == version(other.name())
}

/// The leading numbers of each part of a path.
pub(super) fn version(path: &str) -> Vec<u128> {
    let leading_numbers = pattern(r"^[Vv]?[0-9]+(?:[._-][0-9]+)*");
    let prefixes = path.split('/').filter_map(|part| leading_numbers.find(part));
    let numbers = prefixes.flat_map(|prefix| prefix.as_str().split(|c: char| !c.is_ascii_digit()));
    numbers.filter_map(|number| number.parse().ok()).collect()
}

/// Makes `step2` sort before `step10`.
fn pad_numbers(text: &str) -> String {
    let pad = |captures: &Captures<'_>| format!("{:0>40}", &captures[0]);
    pattern("[0-9]+").replace_all(text, pad).into_owned()
}
