//! Recognises the files that ackproof wrote, so that no other file is replaced or removed.
//! It goes by content, because output directories get copied and older ones have no file list.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::names::ServerKind;
use crate::reports::command_result::SUMMARY_SIGNATURE;
use crate::reports::conformance::CONFORMANCE_FILE;
use crate::reports::html::conformance::CONFORMANCE_PAGE;
use crate::reports::{self, HTML_FILE, JSON_FILE, JUNIT_FILE, SUMMARY_FILE};
use crate::run::worker::calls::CALL_WORKER_LOG;
use crate::saved::{PLAN_FILE, RUN_FILE, read_json};

/// Bytes at the start of a document that are searched for its signature.
const SIGNATURE_BYTES: u64 = 16 * 1024;

/// The forms of a document, each as the texts that every release writes near its start.
fn signatures(name: &str) -> Option<&'static [&'static [&'static str]]> {
    match name {
        JUNIT_FILE => Some(&[
            &["<testsuites name=\"ackproof\""],
            &["<testsuites name=\"ackproof chaos --vary\""],
        ]),
        JSON_FILE => Some(&[&["\"run\":", "\"started\":", "\"ackproof\":"]]),
        SUMMARY_FILE => Some(&[
            &["# ackproof: ", " inconclusive, "],
            &["# ackproof: ", "\n- **Rollback:** "],
            &[SUMMARY_SIGNATURE],
        ]),
        HTML_FILE | CONFORMANCE_PAGE => Some(&[&["<title>ackproof: ", "default-src 'none'"]]),
        CONFORMANCE_FILE => Some(&[&["\nimplementation:", "\n  ackproof: "]]),
        _ => None,
    }
}

/// Whether a run of any version wrote to this directory.
pub(super) fn has_run(dir: &Path) -> bool {
    let plan = read_json::<Value>(&dir.join(PLAN_FILE));
    plan.is_ok_and(|plan| plan["suite_hash"].is_string() && plan["units"].is_array())
}

pub(super) fn is_ackproof_output(dir: &Path, name: &str) -> bool {
    let path = dir.join(name);
    if !path.symlink_metadata().is_ok_and(|metadata| metadata.is_file()) {
        return false;
    }
    let Some(signatures) = signatures(name) else { return has_run(dir) };
    let mut head = Vec::new();
    let read = File::open(path).and_then(|file| file.take(SIGNATURE_BYTES).read_to_end(&mut head));
    let head = String::from_utf8_lossy(&head);
    read.is_ok() && signatures.iter().any(|texts| texts.iter().all(|text| head.contains(*text)))
}

pub(super) fn foreign_file_error(path: &Path) -> io::Error {
    let fix = "move it or use another directory";
    io::Error::other(format!("{} is not ackproof output; {fix}", path.display()))
}

/// Fails if writing this document would replace a file that ackproof did not write.
pub(crate) fn check_writable(dir: &Path, name: &str) -> io::Result<()> {
    let path = dir.join(name);
    if path.symlink_metadata().is_ok() && !is_ackproof_output(dir, name) {
        return Err(foreign_file_error(&path));
    }
    Ok(())
}

/// Like [`check_writable`], for every file that a run of this plan writes.
pub(super) fn check_run_writable(dir: &Path, plan: &Value) -> io::Result<()> {
    reports::file_names()
        .chain([PLAN_FILE, RUN_FILE])
        .try_for_each(|name| check_writable(dir, name))?;
    let earlier: BTreeSet<PathBuf> = evidence(dir).into_iter().collect();
    let overwritten = histories_and_logs(dir, plan, &Value::Null);
    let foreign = overwritten.into_iter().find(|file| !earlier.contains(file));
    let linked = ["histories", "logs"].into_iter().find(|name| dir.join(name).is_symlink());
    match foreign.or_else(|| linked.map(PathBuf::from)) {
        Some(file) => Err(foreign_file_error(&dir.join(file))),
        None => Ok(()),
    }
}

/// The conformance report in this directory, or else its page.
pub(super) fn conformance_report(dir: &Path) -> Option<PathBuf> {
    let mut names = [CONFORMANCE_FILE, CONFORMANCE_PAGE].into_iter();
    names.find(|name| is_ackproof_output(dir, name)).map(|name| dir.join(name))
}

/// The reports of a run, relative to `dir`.
pub(crate) fn documents(dir: &Path) -> Vec<PathBuf> {
    reports::file_names().filter(|name| is_ackproof_output(dir, name)).map(PathBuf::from).collect()
}

/// The evidence and logs, relative to `dir`. The plan identifies the others, so it comes last.
pub(crate) fn evidence(dir: &Path) -> Vec<PathBuf> {
    if !has_run(dir) {
        return Vec::new();
    }
    let [plan, run] =
        [PLAN_FILE, RUN_FILE].map(|name| read_json::<Value>(&dir.join(name)).unwrap_or_default());
    let mut files = histories_and_logs(dir, &plan, &run);
    let existing = [RUN_FILE, PLAN_FILE].into_iter().filter(|name| dir.join(name).is_file());
    files.extend(existing.map(PathBuf::from));
    files
}

pub(crate) fn all(dir: &Path) -> Vec<PathBuf> {
    [documents(dir), evidence(dir)].concat()
}

/// The histories and logs in `dir` that are named after a unit or a server of this run.
fn histories_and_logs(dir: &Path, plan: &Value, run: &Value) -> Vec<PathBuf> {
    let planned = plan["units"].as_array().into_iter().flatten();
    let mut units: BTreeSet<&str> = planned.filter_map(|unit| unit["id"].as_str()).collect();
    units.extend(run["units"].as_object().into_iter().flatten().map(|(id, _)| id.as_str()));
    let mut pins = BTreeSet::new();
    collect_versions(&plan["units"], &mut pins);
    let mut files = list_files(dir, "histories", |name| {
        crate::evidence::store::unit_of_file(name).is_some_and(|unit| units.contains(unit))
    });
    files.extend(list_files(dir, "logs", |name| {
        let server = name.strip_suffix(".log").and_then(|stem| stem.split_once('-'));
        let Some((kind, pin)) = server else { return false };
        serde_json::from_value::<ServerKind>(kind.into()).is_ok()
            && (pins.contains(pin) || without_number(pin).is_some_and(|pin| pins.contains(pin)))
    }));
    files.extend(list_files(dir, "logs", |name| {
        name.strip_suffix(".stderr").and_then(without_number) == Some(CALL_WORKER_LOG)
    }));
    for unit in units {
        files.extend(list_files(dir, &format!("logs/{unit}"), |name| {
            let stem = name.strip_suffix(".stderr").or_else(|| name.strip_suffix(".stdout"));
            let is_of_dependency = name.starts_with("compose-") && name.ends_with(".log");
            stem.and_then(without_number).is_some() || is_of_dependency
        }));
    }
    files
}

/// Collects every string that can be a version pin, including those of upgrade paths.
fn collect_versions<'a>(value: &'a Value, versions: &mut BTreeSet<&'a str>) {
    match value {
        Value::String(text) if text.starts_with(|c: char| c.is_ascii_digit()) => {
            versions.insert(text.as_str());
        }
        Value::Array(items) => items.iter().for_each(|item| collect_versions(item, versions)),
        Value::Object(fields) => {
            fields.values().for_each(|field| collect_versions(field, versions))
        }
        _ => {}
    }
}

/// Turns `name-2` into `name`.
fn without_number(stem: &str) -> Option<&str> {
    let (name, number) = stem.rsplit_once('-')?;
    number.parse::<u32>().is_ok().then_some(name)
}

/// The matching regular files of a folder, unless a link or `..` leads to it.
fn list_files(dir: &Path, folder: &str, matches: impl Fn(&str) -> bool) -> Vec<PathBuf> {
    let Ok(path) = dir.canonicalize().map(|dir| dir.join(folder)) else { return Vec::new() };
    if path.canonicalize().ok().as_ref() != Some(&path) {
        return Vec::new();
    }
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()));
    let names = files.filter_map(|entry| entry.file_name().into_string().ok());
    names.filter(|name| matches(name)).map(|name| Path::new(folder).join(name)).collect()
}

/// Removes these files, and the folders below `dir` that this leaves empty.
pub(crate) fn remove(dir: &Path, files: &[PathBuf]) -> io::Result<()> {
    for file in files {
        fs::remove_file(dir.join(file))?;
        remove_empty_parents(dir, file);
    }
    Ok(())
}

/// Moves these files to the same relative paths in `to`.
pub(super) fn relocate(from: &Path, to: &Path, files: &[PathBuf]) -> io::Result<()> {
    for file in files {
        let target = to.join(file);
        if target.symlink_metadata().is_ok() {
            return Err(foreign_file_error(&target));
        }
        fs::create_dir_all(target.parent().unwrap_or(to))?;
        fs::rename(from.join(file), target)?;
        remove_empty_parents(from, file);
    }
    Ok(())
}

fn remove_empty_parents(dir: &Path, file: &Path) {
    for folder in file.ancestors().skip(1).filter(|folder| !folder.as_os_str().is_empty()) {
        // Fails unless the folder is empty.
        let _ = fs::remove_dir(dir.join(folder));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pages_of_a_rehearsal_are_recognised() {
        for name in [SUMMARY_FILE, HTML_FILE] {
            assert!(
                is_ackproof_output(Path::new("fixtures/testdata/rehearsal-page"), name),
                "{name}"
            );
        }
    }
}
