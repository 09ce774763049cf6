//! Tests that `ackproof verify` accepts an intact run and detects each kind of tampering.

use std::fs;
use std::path::{Path, PathBuf};

use ackproof::evidence::hashing::sha256_of;
use tempfile::TempDir;

use super::output_dirs::{failing_fixture, files_below, judged_run, read_json};
use crate::binary::{CliOutput, run};
use crate::run_fixture::RunFixture;

const SUBJECT_HISTORY: &str = "histories/subject.ndjson";

fn verify(dir: &TempDir, options: &[&str]) -> CliOutput {
    let report = dir.path().join("report.json");
    run(&[&["verify", report.to_str().unwrap()], options].concat())
}

fn judge(dir: &TempDir) -> CliOutput {
    run(&["judge", dir.path().to_str().unwrap()])
}

fn replace_in_file(dir: &TempDir, name: &str, from: &str, to: &str) {
    let path = dir.path().join(name);
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(from), "{name} has no {from}");
    fs::write(&path, text.replace(from, to)).unwrap();
}

fn root_hash(dir: &TempDir) -> String {
    let report = read_json(&dir.path().join("report.json"));
    report["run"]["root_hash"].as_str().unwrap().to_owned()
}

/// The path and the contents of every file.
fn snapshot(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    files_below(dir).iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

fn move_and_symlink(from: &Path, to: &Path) {
    fs::rename(from, to).unwrap();
    std::os::unix::fs::symlink(to, from).unwrap();
}

#[test]
fn intact_run_verifies_whether_it_passed_or_failed() {
    for (fixture, code) in [(RunFixture::new(), 0), (failing_fixture(), 1)] {
        let dir = judged_run(fixture, code);
        let before = snapshot(dir.path());
        verify(&dir, &[]).expect_exit_code(0);
        let hash = root_hash(&dir);
        verify(&dir, &["--expect", &hash]).expect_exit_code(0);
        verify(&dir, &["--expect", &hash.to_uppercase()]).expect_exit_code(0);
        assert_eq!(snapshot(dir.path()), before, "verify writes nothing");
    }
}

#[test]
fn each_edit_is_detected_and_located() {
    for (file, from, to, message) in [
        ("report.json", "\"outcome\": \"pass\"", "\"outcome\": \"fail\"", ".outcome"),
        ("report.json", "\"lost\": []", "\"lost\": [\"e-0001\"]", ".marks.lost"),
        ("report.json", "\"pass\": 1", "\"pass\": 2", "summary.pass"),
        ("report.json", "\"pass\": 1", "\"pass\": 0, \"pass\": 1", "duplicate key"),
        ("report.json", "\"reason\": \"", "\"reason\": \"edited ", ".reason"),
        ("run.json", "\"revision\":8,", "", "run.root_hash"),
        ("run.json", "\"revision\":8", "\"revision\":99", "unsupported revision 99"),
        ("run.json", "\"revision\":8", "\"revised\":2", "unknown field `revised`"),
        (SUBJECT_HISTORY, "payload-1", "payload-2", "changed after the run"),
        ("plan.json", "\"seed\":7", "\"seed\":8", "plan.json: it was changed after the run"),
        ("run.json", "\"duration_ms\":9", "\"duration_ms\":8", "run.root_hash"),
    ] {
        let dir = judged_run(RunFixture::new(), 0);
        replace_in_file(&dir, file, from, to);
        let output = verify(&dir, &[]);
        output.expect_exit_code(1);
        assert!(output.stdout.contains("NOT verified"), "{file}: {}", output.stdout);
        assert!(output.stdout.contains(message), "{file}: {}", output.stdout);
    }
}

#[test]
fn edited_history_is_reported_with_its_cell_and_file() {
    let dir = judged_run(RunFixture::new(), 0);
    replace_in_file(&dir, SUBJECT_HISTORY, "payload-1", "payload-2");
    let output = verify(&dir, &[]);
    output.expect_exit_code(1);
    let cell_id = RunFixture::new().cell_mut().id.clone();
    let line = output.stdout.lines().find(|line| line.contains(&format!("cells[{cell_id}]: ")));
    assert!(line.is_some_and(|line| line.contains(SUBJECT_HISTORY)), "{}", output.stdout);
}

/// Anyone who can edit a history can also update its hash and regenerate the report.
#[test]
fn root_hash_detects_a_history_that_was_edited_with_its_hash() {
    let dir = judged_run(RunFixture::new(), 0);
    let original_root = root_hash(&dir);
    let history_hash = || sha256_of(&fs::read(dir.path().join(SUBJECT_HISTORY)).unwrap());
    let original_hash = history_hash();
    replace_in_file(&dir, SUBJECT_HISTORY, "payload-1", "payload-2");
    replace_in_file(&dir, "run.json", &original_hash, &history_hash());
    judge(&dir);
    verify(&dir, &[]).expect_exit_code(0);
    let output = verify(&dir, &["--expect", &original_root]);
    output.expect_exit_code(1);
    assert!(output.stdout.contains(&format!("{original_root} was expected")), "{}", output.stdout);
}

/// The new report matches the evidence, but the evidence is still damaged.
#[test]
fn edited_history_does_not_verify_after_judge() {
    let dir = judged_run(RunFixture::new(), 0);
    replace_in_file(&dir, SUBJECT_HISTORY, "payload-1", "payload-2");
    judge(&dir).expect_exit_code(3);
    let output = verify(&dir, &[]);
    output.expect_exit_code(1);
    assert!(output.stdout.contains("changed after the run"), "{}", output.stdout);
}

#[test]
fn edited_baseline_is_damaged_evidence_rather_than_a_failed_baseline() {
    let dir = judged_run(RunFixture::new(), 0);
    replace_in_file(&dir, "histories/baseline.ndjson", "payload-1", "payload-2");
    judge(&dir).expect_exit_code(3);
    let report = read_json(&dir.path().join("report.json"));
    assert_eq!(report["cells"][0]["cause"], "damaged_evidence", "{report:#}");
}

/// A report that does not match the evidence may be the only trace of tampering.
#[test]
fn judge_keeps_every_mismatching_report_that_it_replaces() {
    let dir = judged_run(RunFixture::new(), 0);
    for (backup, forged) in [("report.json.former", "one"), ("report.json.former.2", "two")] {
        fs::write(dir.path().join("report.json"), forged).unwrap();
        let output = judge(&dir);
        output.expect_exit_code(3);
        assert!(output.stderr.contains(&format!("now {backup}")), "{}", output.stderr);
        assert_eq!(fs::read_to_string(dir.path().join(backup)).unwrap(), forged);
    }
}

/// A file outside the output directory can change while the directory stays the same.
#[test]
fn evidence_outside_the_output_directory_is_rejected() {
    let message = "not a regular file in the output directory";
    let dir = judged_run(RunFixture::new(), 0);
    let history = dir.path().join(SUBJECT_HISTORY);
    let outside = tempfile::tempdir().unwrap();
    let moved = outside.path().join("moved");

    move_and_symlink(&history, &moved);
    let output = verify(&dir, &[]);
    output.expect_exit_code(1);
    assert!(
        output.stdout.contains(&format!("{SUBJECT_HISTORY} is {message}")),
        "{}",
        output.stdout
    );
    fs::rename(&moved, &history).unwrap();
    verify(&dir, &[]).expect_exit_code(0);

    let copy = outside.path().join("subject.ndjson");
    fs::copy(&history, &copy).unwrap();
    replace_in_file(&dir, "run.json", SUBJECT_HISTORY, copy.to_str().unwrap());
    let output = verify(&dir, &[]);
    output.expect_exit_code(1);
    assert!(output.stdout.contains(message), "{}", output.stdout);

    move_and_symlink(&dir.path().join("plan.json"), &moved);
    let output = judge(&dir);
    output.expect_exit_code(2);
    assert!(output.stderr.contains(message), "{}", output.stderr);
}

#[test]
fn root_hash_detects_a_completely_replaced_run() {
    let original_root = root_hash(&judged_run(failing_fixture(), 1));
    let forged = judged_run(RunFixture::new(), 0);
    verify(&forged, &[]).expect_exit_code(0);
    let output = verify(&forged, &["--expect", &original_root]);
    output.expect_exit_code(1);
    assert!(output.stdout.contains(&original_root), "{}", output.stdout);
}

#[test]
fn missing_evidence_fails_and_an_invalid_report_is_a_usage_error() {
    let dir = judged_run(RunFixture::new(), 0);
    verify(&dir, &["--expect", "abc"]).expect_exit_code(2);
    fs::remove_file(dir.path().join("histories/control.ndjson")).unwrap();
    let output = verify(&dir, &[]);
    output.expect_exit_code(1);
    assert!(output.stdout.contains("is missing or cannot be read"), "{}", output.stdout);
    fs::write(dir.path().join("plan.json"), "{").unwrap();
    verify(&dir, &[]).expect_exit_code(1);
    replace_in_file(&dir, "report.json", "\"version\": 2", "\"version\": 1");
    verify(&dir, &[]).expect_exit_code(2);
    fs::write(dir.path().join("report.json"), "{}").unwrap();
    verify(&dir, &[]).expect_exit_code(2);
    fs::remove_file(dir.path().join("report.json")).unwrap();
    verify(&dir, &[]).expect_exit_code(2);
}
