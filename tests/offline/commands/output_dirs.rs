//! Creates and edits the output directories of runs without starting a server.

use std::fs;
use std::path::{Path, PathBuf};

use ackproof::internals::{Event, sha256_of};
use serde_json::Value;
use tempfile::TempDir;

use crate::binary::{CliOutput, run, run_with_env};
use crate::run_fixture::assertions::add_duplicate_effect;
use crate::run_fixture::{RunFixture, SUBJECT};

/// The environment variable that makes the container engine unreachable.
pub const NO_ENGINE: (&str, &str) = ("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock");

/// A run whose only cell fails because of a duplicate effect.
pub fn failing_fixture() -> RunFixture {
    let mut fixture = RunFixture::new();
    fixture.edit_history(SUBJECT, add_duplicate_effect);
    fixture
}

/// The revision that this version writes to `run.json`.
pub const REVISION: u32 = 8;

/// Writes the histories, `plan.json` and `run.json` as a run would, but no report.
pub fn write_evidence(mut fixture: RunFixture, dir: &Path) {
    fs::create_dir_all(dir.join("histories")).unwrap();
    for (unit_id, history) in std::mem::take(&mut fixture.unit_histories) {
        let text = history.and(Event::Sealed { records: 0 }).ndjson();
        let unit_run = fixture.run.units.get_mut(&unit_id).unwrap();
        fs::write(dir.join(&unit_run.history), &text).unwrap();
        unit_run.sha256 = sha256_of(text.as_bytes());
    }
    let plan = serde_json::to_string(&fixture.plan).unwrap();
    fixture.run.plan_sha256 = sha256_of(plan.as_bytes());
    fs::write(dir.join("plan.json"), plan).unwrap();
    let mut record = serde_json::to_value(&fixture.run).unwrap();
    record["revision"] = REVISION.into();
    fs::write(dir.join("run.json"), record.to_string()).unwrap();
}

/// An output directory with the fixture's evidence and the reports that `ackproof judge` writes.
pub fn judged_run(fixture: RunFixture, expected_code: i32) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    write_evidence(fixture, dir.path());
    run(&["judge", dir.path().to_str().unwrap()]).expect_exit_code(expected_code);
    dir
}

/// Without an engine, a run still writes its plan and its reports. Every cell is inconclusive.
pub fn without_engine(arguments: &[&str]) -> CliOutput {
    run_with_env(arguments, &[NO_ENGINE])
}

/// The files in a directory and its subdirectories, sorted.
pub fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else {
            files.push(path);
        }
    }
    files.sort();
    files
}

pub fn read_json(path: &Path) -> Value {
    serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

pub fn edit_json(path: &Path, edit: impl FnOnce(&mut Value)) {
    let mut value = read_json(path);
    edit(&mut value);
    fs::write(path, value.to_string()).unwrap();
}

/// Makes a saved run look like a run of edited suites that has no `report.json` yet.
pub fn edit_plan(dir: &Path, edit: impl FnOnce(&mut Value)) {
    let path = dir.join("plan.json");
    edit_json(&path, |plan| {
        plan["suite_hash"] = "edited".into();
        edit(plan);
    });
    let hash = sha256_of(&fs::read(path).unwrap());
    edit_json(&dir.join("run.json"), |record| record["plan_sha256"] = hash.into());
    let report = dir.join("report.json");
    if report.exists() {
        fs::remove_file(report).unwrap();
    }
}

pub fn planned_unit_mut<'a>(plan: &'a mut Value, id: &Value) -> &'a mut Value {
    plan["units"].as_array_mut().unwrap().iter_mut().find(|unit| unit["id"] == *id).unwrap()
}

/// The bytes and the path of every file below `dir`.
pub fn contents(dir: &Path) -> Vec<(Vec<u8>, PathBuf)> {
    files_below(dir).into_iter().map(|path| (fs::read(&path).unwrap(), path)).collect()
}
