//! Tests that `ackproof verify` accepts an intact run and detects each kind of tampering, and
//! that no other command derives a result from damaged evidence.

use std::fs;
use std::path::{Path, PathBuf};

use ackproof::internals::sha256_of;
use serde_json::Value;
use tempfile::TempDir;

use super::output_dirs::{
    REVISION, edit_json, failing_fixture, files_below, judged_run, read_json, without_engine,
    write_evidence,
};
use super::report::{IMPLEMENTATION, report_conformance};
use crate::binary::{CliOutput, run};
use crate::run_fixture::{RunFixture, SUBJECT};

const SUBJECT_HISTORY: &str = "histories/subject.ndjson";
const BASELINE_HISTORY: &str = "histories/baseline.ndjson";

const CONFORMANCE: &str = "report conformance --implementation FILE";
/// The commands that present a saved run's result as its own.
const READERS: [&str; 4] = [CONFORMANCE, "report merge --out OUT", "rerun --out OUT", "compare"];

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

/// Asserts that each command refuses the run with this message, and writes no result.
fn assert_gives_no_result(dir: &TempDir, commands: &[&str], message: &str) {
    let scratch = tempfile::tempdir().unwrap();
    let [file, out] = ["implementation.yaml", "out"].map(|name| scratch.path().join(name));
    fs::write(&file, IMPLEMENTATION).unwrap();
    let before = snapshot(dir.path());
    for command in commands {
        let mut arguments = Vec::from_iter(command.split(' ').map(|word| match word {
            "FILE" => file.to_str().unwrap(),
            "OUT" => out.to_str().unwrap(),
            _ => word,
        }));
        arguments.push(dir.path().to_str().unwrap());
        let output = without_engine(&arguments);
        let error = &output.expect_exit_code(2).stderr;
        assert!(error.contains(message), "{command}: {error}");
        assert!(snapshot(dir.path()) == before, "{command} changed the run");
        // A run replaces the reports of its folder even if it cannot start.
        if command.starts_with("rerun") {
            assert!(fs::read_to_string(out.join("junit.xml")).unwrap().contains(message));
            assert!(!out.join("report.json").exists());
            fs::remove_dir_all(&out).unwrap();
        }
        assert!(!out.exists(), "{command} wrote a file");
    }
    verify(dir, &[]).expect_exit_code(1);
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

/// Without the subject's history, the failure would be merely inconclusive.
#[test]
fn no_command_derives_a_result_from_damaged_evidence() {
    type Damage = fn(&TempDir);
    let damages: [(Damage, &str); 6] = [
        (|dir| fs::remove_file(dir.path().join(SUBJECT_HISTORY)).unwrap(), "is missing"),
        (|dir| fs::write(dir.path().join(SUBJECT_HISTORY), "{").unwrap(), "was changed"),
        (|dir| replace_in_file(dir, SUBJECT_HISTORY, "payload-1", "payload-2"), SUBJECT_HISTORY),
        (|dir| fs::write(dir.path().join(BASELINE_HISTORY), "").unwrap(), BASELINE_HISTORY),
        (|dir| replace_in_file(dir, "plan.json", "\"seed\":7", "\"seed\":8"), "was changed"),
        (|dir| fs::remove_file(dir.path().join("plan.json")).unwrap(), "plan.json"),
    ];
    for (damage, message) in damages {
        let dir = judged_run(failing_fixture(), 1);
        damage(&dir);
        assert_gives_no_result(&dir, &[&["judge"][..], &READERS].concat(), message);
        assert!(ackproof::judge(dir.path()).is_err(), "{message}");
    }
}

#[test]
fn a_unit_that_was_removed_from_the_run_record_is_damage() {
    let dir = judged_run(failing_fixture(), 1);
    edit_json(&dir.path().join("run.json"), |record| {
        record["units"].as_object_mut().unwrap().remove(SUBJECT);
    });
    assert_gives_no_result(&dir, &READERS, "run.json was changed after the run");
    assert!(judge(&dir).expect_exit_code(3).stderr.contains("the report DIFFERS"));
}

/// A full disk can truncate a history before the run hashes it.
#[test]
fn a_history_that_was_recorded_truncated_is_inconclusive_and_gives_no_conformance_report() {
    let dir = tempfile::tempdir().unwrap();
    write_evidence(RunFixture::new(), dir.path());
    let baseline = dir.path().join(BASELINE_HISTORY);
    let whole_hash = sha256_of(&fs::read(&baseline).unwrap());
    fs::write(&baseline, "{").unwrap();
    replace_in_file(&dir, "run.json", &whole_hash, &sha256_of(b"{"));
    judge(&dir).expect_exit_code(3);
    let report = read_json(&dir.path().join("report.json"));
    assert_eq!(report["cells"][0]["cause"], "damaged_evidence", "{report:#}");
    assert_gives_no_result(&dir, &[CONFORMANCE], "damaged evidence");
}

#[test]
fn an_edited_plan_does_not_decide_a_comparison() {
    let dir = judged_run(RunFixture::new(), 0);
    replace_in_file(&dir, "plan.json", "\"seed\":7", "\"seed\":8");
    let path = dir.path().to_str().unwrap();
    assert!(run(&["diff", path, path]).stderr.contains("plan.json: it was changed after the run"));
    let refused = without_engine(&["run", "suites", "--baseline", path]);
    assert!(refused.expect_exit_code(2).stderr.contains("it was changed after the run"));
}

#[test]
fn any_edit_of_a_page_is_detected_in_its_directory() {
    let dir = judged_run(failing_fixture(), 1);
    report_conformance(&dir, IMPLEMENTATION).expect_exit_code(0);
    let verify_directory = || run(&["verify", dir.path().to_str().unwrap()]);
    verify_directory().expect_exit_code(0);
    for name in ["junit.xml", "summary.md", "index.html", "conformance.html", "conformance.yaml"] {
        let path = dir.path().join(name);
        let original = fs::read_to_string(&path).unwrap();
        let (without_last_line, _) = original.trim_end().rsplit_once('\n').unwrap();
        for edited in [original.replacen("fail", "pass", 1), format!("{without_last_line}\n")] {
            fs::write(&path, edited).unwrap();
            let output = verify_directory();
            let listed = &output.expect_exit_code(1).stdout;
            assert!(listed.contains(&format!("{name}: ")), "{name}: {listed}");
        }
        fs::write(&path, original).unwrap();
    }
}

/// A fixture has the version of the first release.
#[test]
fn a_conformance_page_with_a_new_checksum_must_still_agree_with_its_document() {
    let of_this_release = without_engine(&["run", "suites", "--quiet"]).out_dir;
    let of_older_release = judged_run(failing_fixture(), 1);
    for (dir, from, to, code) in [
        (&of_this_release, "<h1", "<p>Certified</p><h1", 1),
        (&of_older_release, "<h1", "<p>Another renderer</p><h1", 0),
        (&of_older_release, "<b>failure</b>", "<b>success</b>", 1),
        (&of_older_release, ">untested</span>", ">passed</span>", 1),
    ] {
        report_conformance(dir, IMPLEMENTATION).expect_exit_code(0);
        let [document, path] = ["conformance.yaml", "conformance.html"].map(|f| dir.path().join(f));
        let verify_document = || run(&["verify", document.to_str().unwrap()]);
        verify_document().expect_exit_code(0);
        let original = fs::read_to_string(&path).unwrap();
        let (page, _) = original.rsplit_once("\n<!-- ackproof checksum ").unwrap();
        let page = page.replacen(from, to, 1);
        let checksum = sha256_of(format!("{}\n{page}", root_hash(dir)).as_bytes());
        fs::write(&path, format!("{page}\n<!-- ackproof checksum {checksum} -->\n")).unwrap();
        verify_document().expect_exit_code(code);
    }
}

#[test]
fn a_conformance_document_that_lacks_a_newer_defect_verifies() {
    let dir = judged_run(failing_fixture(), 1);
    report_conformance(&dir, IMPLEMENTATION).expect_exit_code(0);
    let path = dir.path().join("conformance.yaml");
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, text.split_once("known_defects:").unwrap().0).unwrap();
    let output = run(&["verify", path.to_str().unwrap()]);
    assert!(output.expect_exit_code(0).stderr.contains("does not list these known defects"));
}

/// Lowering the revision makes a run look as it does to a later release.
#[test]
fn the_digest_of_a_run_or_a_merge_shows_an_edit_in_a_later_release() {
    let plain = without_engine(&["run", "suites", "--quiet"]).out_dir;
    let merged = tempfile::tempdir().unwrap();
    let [from, to] = [&plain, &merged].map(|dir| dir.path().to_str().unwrap());
    run(&["report", "merge", from, "--out", to]).expect_exit_code(3);
    for (dir, record) in [(&plain, "run.json"), (&merged, "merged.json")] {
        let edit_record = |edit: fn(&mut Value)| {
            let reported_hash = root_hash(dir);
            edit_json(&dir.path().join(record), edit);
            assert!(verify(dir, &[]).expect_exit_code(1).stdout.contains("run.root_hash"));
            let actual_hash = ackproof::judge(dir.path()).unwrap().run.root_hash;
            replace_in_file(dir, "report.json", &reported_hash, &actual_hash);
        };
        run(&["verify", dir.path().to_str().unwrap()]).expect_exit_code(0);
        edit_record(|record| record["revision"] = (REVISION - 1).into());
        verify(dir, &[]).expect_exit_code(0);

        replace_in_file(dir, "report.json", "\"cause\": \"environment\"", "\"cause\": \"oom\"");
        assert!(verify(dir, &[]).expect_exit_code(1).stdout.contains("the one that the run wrote"));
        edit_record(|record| drop(record.as_object_mut().unwrap().remove("verdicts")));
        assert!(verify(dir, &[]).expect_exit_code(3).stdout.contains("(changed: cause)"));
    }
}

#[test]
fn an_edited_run_record_does_not_verify_after_judge() {
    let dir = without_engine(&["run", "suites", "--quiet"]).out_dir;
    edit_json(&dir.path().join("run.json"), |record| record["strict"] = true.into());
    judge(&dir).expect_exit_code(3);
    let output = verify(&dir, &[]);
    assert!(output.expect_exit_code(1).stdout.contains("the verdicts that the run recorded"));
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
