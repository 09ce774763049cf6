//! Selects and orders the migrations of tools that keep a plan, a journal or headers in the files.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::files::{Folder, SqlFile, file_name, parent};
use super::{Problem, Selection, order, pattern};

pub(super) const GRAPHILE_HASH: &str = "^--! Hash: ";
pub(super) const YOYO_HEADER: &str = r"^--\s*(?:depends|transactional)\s*:";
pub(super) const TEMPORAL_MANIFEST: &str = r"(?:^|/)v[0-9][0-9.]*/manifest\.json$";

#[derive(Deserialize)]
struct TemporalManifest {
    /// SQL files too, despite the name.
    #[serde(rename = "SchemaUpdateCqlFiles")]
    files: Vec<String>,
}

#[derive(Deserialize)]
struct DrizzleJournal {
    entries: Vec<DrizzleEntry>,
}

#[derive(Deserialize)]
struct DrizzleEntry {
    tag: String,
}

/// Drizzle runs only the files in its journal.
pub(super) fn drizzle(folder: &Folder) -> Selection<'_> {
    let (prefix, text) = read_manifest(folder, "meta/_journal.json")?;
    let journal: DrizzleJournal = serde_json::from_str(&text).map_err(Problem::InvalidJournal)?;
    let paths = journal.entries.iter().map(|entry| format!("{prefix}{}.sql", entry.tag));
    paths.map(|path| listed_file(folder, &path)).collect()
}

/// Each version has a directory, whose manifest lists the files to run.
pub(super) fn temporal(folder: &Folder) -> Selection<'_> {
    let paths = folder.other_paths.iter().map(String::as_str);
    let mut manifests: Vec<&str> =
        paths.filter(|path| pattern(TEMPORAL_MANIFEST).is_match(path)).collect();
    let schemas: BTreeSet<&str> = manifests.iter().copied().map(parent).map(parent).collect();
    if schemas.len() > 1 {
        return Err(Problem::SeveralTemporalSchemas);
    }
    manifests.sort_by_cached_key(|path| order::version(path));
    let mut files = Vec::new();
    for path in manifests {
        let manifest: TemporalManifest = serde_json::from_str(&folder.read_other(path)?)
            .map_err(|e| Problem::InvalidManifest(path.to_owned(), e))?;
        for name in manifest.files {
            files.push(listed_file(folder, &format!("{}/{name}", parent(path)))?);
        }
    }
    Ok(files)
}

/// The deploy scripts, in the order of the plan.
pub(super) fn sqitch(folder: &Folder) -> Selection<'_> {
    let (prefix, text) = read_manifest(folder, "sqitch.plan")?;
    let lines = text.lines().map(|line| line.trim_start_matches([' ', '\t', '+']));
    let first_words = lines.filter_map(|line| line.split_whitespace().next());
    let entries: Vec<&str> = first_words.filter(|word| !word.starts_with(['%', '#'])).collect();
    let mut files = Vec::new();
    for (index, change) in entries.iter().enumerate().filter(|(_, name)| !name.starts_with('@')) {
        let later = &entries[index + 1..];
        let script = |tag: &str| format!("{prefix}deploy/{change}{tag}.sql");
        // The earlier script of a reworked change is named after a tag between the two.
        let path = match later.iter().position(|name| name == change) {
            None => script(""),
            Some(rework) => {
                let tags = later[..rework].iter().filter(|name| name.starts_with('@'));
                let found = tags.map(|tag| script(tag)).find(|path| folder.find(path).is_some());
                found.unwrap_or_else(|| script("@TAG"))
            }
        };
        files.push(listed_file(folder, &path)?);
    }
    Ok(files)
}

/// As `graphile-migrate reset`, which does not run `current.sql`. Only committed migrations have a
/// hash. Hooks are configured outside the folder, so their files are found by their usual names.
pub(super) fn graphile(folder: &Folder) -> Selection<'_> {
    let mut committed = order::in_one_directory(folder, |file| file.has_comment(GRAPHILE_HASH))?;
    order::sort_by_version(&mut committed);
    let hook = |name: &'static str| {
        order::in_one_directory(folder, |file| pattern(name).is_match(file.name()))
    };
    let mut files = hook(r"(?i)^after[-_]?reset\.sql$")?;
    files.extend(hook(r"(?i)^before[-_]?all[-_]?migrations\.sql$")?);
    files.extend(committed);
    files.extend(hook(r"(?i)^after[-_]?all[-_]?migrations\.sql$")?);
    Ok(files)
}

/// Atlas runs its files in the order of their names, from the last checkpoint.
pub(super) fn atlas(folder: &Folder) -> Selection<'_> {
    let (prefix, _) = read_manifest(folder, "atlas.sum")?;
    let directory = prefix.trim_end_matches('/');
    let mut files = order::in_one_directory(folder, |file| file.directory() == directory)?;
    let checkpoint = files.iter().rposition(|file| file.has_comment("^-- atlas:checkpoint"));
    Ok(files.split_off(checkpoint.unwrap_or(0)))
}

/// yoyo always runs the first migration by name whose dependencies have run.
pub(super) fn yoyo(folder: &Folder) -> Selection<'_> {
    if let Some(path) = folder.other_paths.iter().find(|path| is_python_migration(path)) {
        return Err(Problem::CodeMigration(path.clone()));
    }
    // Any name is allowed, so the directory is found by its typical files.
    let typical = order::in_one_directory(folder, |file| {
        let is_numbered = !order::version(file.name()).is_empty();
        is_numbered || file.path.ends_with(".rollback.sql") || file.has_comment(YOYO_HEADER)
    })?;
    let directory = typical.first().map_or("", |file| file.directory());
    let files = order::in_one_directory(folder, |file| {
        file.directory() == directory && !order::is_undo(folder, file)
    })?;
    let (hooks, mut pending): (Vec<&SqlFile>, Vec<&SqlFile>) =
        files.into_iter().partition(|file| file.name().starts_with("post-apply"));
    if pending.iter().all(|file| dependencies(file).is_empty()) {
        // Other tools use `.rollback.sql` too.
        pending = order::sort_as_text(pending, |file| file.path.clone())?;
    }
    let mut ordered = Vec::new();
    let mut applied_ids = BTreeSet::new();
    while !pending.is_empty() {
        let Some(next) = pending.iter().position(|file| dependencies(file).is_subset(&applied_ids))
        else {
            return Err(Problem::UnmetDependency(pending[0].path.clone()));
        };
        let file = pending.remove(next);
        applied_ids.insert(file.name().trim_end_matches(".sql"));
        ordered.push(file);
    }
    ordered.extend(hooks);
    Ok(ordered)
}

fn is_python_migration(path: &str) -> bool {
    path.ends_with(".py") && file_name(path) != "__init__.py"
}

/// The ids in the `-- depends:` comments before the first statement.
fn dependencies(file: &SqlFile) -> BTreeSet<&str> {
    let lines = file.text.lines().map(str::trim);
    let header = lines.take_while(|line| line.is_empty() || line.starts_with("--"));
    let lists = header.filter_map(|line| pattern(r"^--\s*depends\s*:(.*)").captures(line)?.get(1));
    lists.flat_map(|list| list.as_str().split_whitespace()).collect()
}

/// The part of the manifest's path before `name`, and its text.
fn read_manifest<'a>(folder: &'a Folder, name: &str) -> Result<(&'a str, String), Problem> {
    let prefixes = folder.other_paths.iter().filter_map(|path| path.strip_suffix(name));
    let prefixes: Vec<&str> = prefixes.collect();
    let &[prefix] = prefixes.as_slice() else {
        return Err(Problem::SeveralManifests(name.to_owned()));
    };
    Ok((prefix, folder.read_other(&format!("{prefix}{name}"))?))
}

fn listed_file<'a>(folder: &'a Folder, path: &str) -> Result<&'a SqlFile, Problem> {
    folder.find(path).ok_or_else(|| Problem::MissingFile(path.to_owned()))
}
