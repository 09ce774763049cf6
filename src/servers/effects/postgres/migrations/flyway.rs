//! Selects the files that `flyway migrate` runs on an empty database. refinery has the same names.

use std::collections::BTreeMap;

use super::files::{Folder, SqlFile, file_name};
use super::{Problem, Selection, order, pattern};

const VERSIONED: &str = r"^([VBU])([0-9]+(?:[._][0-9]+)*)(?:__.*)?\.(?i:sql)$";
const CONFIGURATION_FILES: [&str; 2] = ["flyway.conf", "flyway.toml"];
/// Settings that change which files run, or in which schema.
const UNSUPPORTED_SETTING: &str = r"(?mx)^\s*(?:flyway\.)?
    (shouldExecute|defaultSchema|schemas|target|cherryPick|initSql|placeholderPrefix
    |\w+Migration(?:Prefix|Separator|Suffixes))\s*=(.*)";
const DEFAULT_VALUES: [&str; 7] = ["public", "latest", "V", "R", "U", "__", ".sql"];
const NO_PLACEHOLDERS: &str = r"(?m)^\s*(?:flyway\.)?placeholderReplacement\s*=\s*false";
/// A callback that would have to share a connection with the migrations.
const SESSION_CALLBACK: &str = "^(?:afterConnect|beforeEachMigrate)(?:__|\\.)";
const STATEMENT_CALLBACK: &str = "^(?:before|after)EachMigrateStatement(?:__|\\.)";

type Versions<'a> = BTreeMap<Vec<u128>, &'a SqlFile>;

pub(super) fn select(folder: &Folder) -> Selection<'_> {
    let callbacks = |event: &str| with_prefix(folder, event);
    let mut files = Vec::new();
    for event in ["afterConnect", "beforeValidate", "afterValidate", "beforeMigrate"] {
        files.extend(callbacks(event));
    }
    for migration in versioned_migrations(folder)? {
        files.extend(with_callbacks(folder, migration));
    }
    files.extend(callbacks("afterVersioned"));
    let repeatables = with_prefix(folder, "R");
    if !repeatables.is_empty() {
        files.extend(callbacks("beforeRepeatables"));
    }
    for migration in repeatables {
        files.extend(with_callbacks(folder, migration));
    }
    files.extend(callbacks("afterMigrateApplied"));
    files.extend(callbacks("afterMigrate"));
    Ok(files)
}

pub(super) fn is_undo(file: &SqlFile) -> bool {
    pattern(VERSIONED).captures(file.name()).is_some_and(|captures| &captures[1] == "U")
}

/// Whether the script's or the folder's configuration makes `${…}` plain text.
pub(super) fn disables_placeholders(folder: &Folder, file: &SqlFile) -> bool {
    let script_configuration = format!("{}.conf", file.path);
    let mut paths = CONFIGURATION_FILES.into_iter().chain([script_configuration.as_str()]);
    paths.any(|path| pattern(NO_PLACEHOLDERS).is_match(&folder.read_head(path)))
}

/// The latest baseline replaces all migrations up to its version.
fn versioned_migrations(folder: &Folder) -> Selection<'_> {
    let mut forward = by_version(folder, "V")?;
    let undo = by_version(folder, "U")?;
    let baseline = by_version(folder, "B")?.pop_last();
    if forward.is_empty() && baseline.is_none() {
        // In refinery, `U` marks a forward migration whose version may have gaps.
        return Ok(undo.into_values().collect());
    }
    let baseline_version = baseline.as_ref().map(|(version, _)| version);
    for (version, file) in &undo {
        if !forward.contains_key(version) && Some(version) > baseline_version {
            return Err(Problem::UnmatchedUndo(file.path.clone()));
        }
    }
    forward.retain(|version, _| Some(version) > baseline_version);
    Ok(baseline.map(|(_, file)| file).into_iter().chain(forward.into_values()).collect())
}

/// Subfolders are searched, but have no effect on the order.
fn by_version<'a>(folder: &'a Folder, prefix: &str) -> Result<Versions<'a>, Problem> {
    let mut versions = Versions::new();
    for file in &folder.sql_files {
        let captures = pattern(VERSIONED).captures(file.name());
        let Some(captures) = captures.filter(|captures| &captures[1] == prefix) else { continue };
        let mut version = order::version(&captures[2]);
        // 1.0 is the same version as 1.
        while version.last() == Some(&0) {
            version.pop();
        }
        if let Some(other) = versions.insert(version, file) {
            return Err(Problem::SameVersion(other.path.clone(), file.path.clone()));
        }
    }
    Ok(versions)
}

fn with_callbacks<'a>(folder: &'a Folder, migration: &'a SqlFile) -> Vec<&'a SqlFile> {
    let mut files = with_prefix(folder, "beforeEachMigrate");
    files.push(migration);
    files.extend(with_prefix(folder, "afterEachMigrate"));
    files
}

/// The files named `PREFIX.sql` or `PREFIX__description.sql`, in the order of their descriptions.
fn with_prefix<'a>(folder: &'a Folder, prefix: &str) -> Vec<&'a SqlFile> {
    let mut files = Vec::new();
    for file in folder.sql_files.iter().filter(|file| file.name().starts_with(prefix)) {
        let stem = file.name().rsplit_once('.').map_or("", |(stem, _)| stem);
        let (start, description) = stem.split_once("__").unwrap_or((stem, ""));
        if start == prefix {
            files.push((description.replace('_', " "), file));
        }
    }
    files.sort_by(|a, b| a.0.cmp(&b.0));
    files.into_iter().map(|(_, file)| file).collect()
}

pub(super) fn check_settings(folder: &Folder) -> Result<(), Problem> {
    for path in &folder.other_paths {
        if !path.ends_with(".sql.conf") && !CONFIGURATION_FILES.contains(&file_name(path)) {
            continue;
        }
        let text = folder.read_other(path)?;
        for setting in pattern(UNSUPPORTED_SETTING).captures_iter(&text) {
            let value = setting[2].trim_matches(|c: char| c.is_whitespace() || "[]\"'".contains(c));
            if !DEFAULT_VALUES.contains(&value) {
                return Err(Problem::FlywaySetting { path: path.clone(), name: setting[1].into() });
            }
        }
    }
    for file in &folder.sql_files {
        let changes_session =
            pattern(SESSION_CALLBACK).is_match(file.name()) && file.text.contains("search_path");
        if changes_session || pattern(STATEMENT_CALLBACK).is_match(file.name()) {
            return Err(Problem::FlywayCallback(file.path.clone()));
        }
    }
    Ok(())
}
