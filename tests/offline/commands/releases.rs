//! Tests what holds for the saved runs of every release, whatever today's rules make of them.

use std::fs;
use std::path::{Path, PathBuf};

use super::output_dirs::{files_below, read_json};
use super::report::IMPLEMENTATION;
use super::saved_runs::SavedRuns;
use crate::binary::{CliOutput, run};

/// The commits that name the archives, oldest first.
const RELEASES: [&str; 7] =
    ["4119861", "a1d0913", "513970e8", "e5de4c6c", "5b2617ca", "d66d24c2", "7af67545"];

/// The exit codes of a run that could be judged.
const JUDGED: [i32; 3] = [0, 1, 3];

/// Calls `test` with each output directory of each release, and the archive that has it.
fn for_each_run(mut test: impl FnMut(&Path, &SavedRuns)) {
    for release in RELEASES {
        let saved = SavedRuns::from_archives(&[release]);
        let mut reports = files_below(Path::new(&saved.path("")));
        reports.retain(|file| file.ends_with("report.json"));
        assert!(reports.len() >= 3, "{release}: {reports:?}");
        for report in reports {
            test(report.parent().unwrap(), &saved);
        }
    }
}

#[track_caller]
fn run_expecting(arguments: &[&str], codes: &[i32]) -> CliOutput {
    let output = run(arguments);
    let printed = format!("{}{}", output.stdout, output.stderr);
    assert!(codes.contains(&output.exit_code), "{arguments:?}: {}\n{printed}", output.exit_code);
    output
}

fn cell_ids(dir: &Path) -> Vec<String> {
    let report = read_json(&dir.join("report.json"));
    let cells = report["cells"].as_array().unwrap().iter();
    let mut ids = Vec::from_iter(cells.map(|cell| cell["id"].as_str().unwrap().to_owned()));
    ids.sort();
    ids
}

#[test]
fn the_runs_of_every_release_open_render_diff_and_merge() {
    for_each_run(|dir, saved| {
        let path = dir.to_str().unwrap();
        let ids = cell_ids(dir);
        // A changed rule is no edit, and names its cells.
        let verified = run_expecting(&["verify", path], &[0, 3]);
        let names_a_cell = ids.iter().any(|id| verified.stdout.contains(id.as_str()));
        assert!(verified.exit_code == 0 || names_a_cell, "{path}: {}", verified.stdout);

        let merged = tempfile::tempdir().unwrap();
        let merged_path = merged.path().to_str().unwrap();
        run_expecting(&["report", "merge", path, "--out", merged_path], &JUDGED);
        assert_eq!(cell_ids(merged.path()), ids, "{path}");
        run_expecting(&["verify", merged_path], &[0]);
        let diff = run_expecting(&["diff", path, merged_path, "--format", "json"], &JUDGED);
        let diff: serde_json::Value = serde_json::from_str(&diff.stdout).unwrap();
        assert_eq!(diff["cells"].as_array().unwrap().len(), ids.len(), "{path}");
        run_expecting(&["compare", path], &[0]);

        let implementation = saved.path("implementation.yaml");
        fs::write(&implementation, IMPLEMENTATION).unwrap();
        run_expecting(&["judge", path], &JUDGED);
        run_expecting(&["report", "conformance", path, "--implementation", &implementation], &[0]);
        assert_eq!(cell_ids(dir), ids, "{path}");
        assert!(!dir.join("report.json.former").exists(), "{path}");
        for page in ["junit.xml", "summary.md", "index.html", "conformance.html"] {
            let text = fs::read_to_string(dir.join(page)).unwrap();
            assert!(text.contains("<!-- ackproof checksum "), "{path}/{page} was not rendered");
        }
        run_expecting(&["verify", path], &[0]);
    });
}

/// Asserts that the run does not verify while one of its files has this content.
fn assert_edit_is_noticed(dir: &Path, file: &Path, content: &[u8], edit: &str) {
    let original = fs::read(file).unwrap();
    fs::write(file, content).unwrap();
    let output = run(&["verify", dir.to_str().unwrap()]);
    assert!([1, 3].contains(&output.exit_code), "{}: {edit}: {}", file.display(), output.stdout);
    fs::write(file, original).unwrap();
}

#[test]
fn an_edited_reason_of_the_last_release_does_not_verify() {
    let saved = SavedRuns::from_archives(&["7af67545"]);
    let dir = PathBuf::from(saved.path("try-fail/out"));
    let file = dir.join("report.json");
    run_expecting(&["verify", dir.to_str().unwrap()], &[0]);
    let text = fs::read_to_string(&file).unwrap().replace(r#""reason": ""#, r#""reason": "not "#);
    assert_edit_is_noticed(&dir, &file, text.as_bytes(), "reason");
}

/// The totals of this edit are consistent, so only today's verdicts contradict it.
#[test]
fn a_failure_that_was_edited_with_its_totals_is_listed() {
    let saved = SavedRuns::from_archives(&["7af67545"]);
    let path = saved.path("try-fail/out/report.json");
    let mut text = fs::read_to_string(&path).unwrap();
    for (from, to) in [
        (r#""outcome": "fail""#, r#""outcome": "pass""#),
        (r#""pass": 0"#, r#""pass": 1"#),
        (r#""fail": 1"#, r#""fail": 0"#),
    ] {
        text = text.replace(from, to);
    }
    fs::write(&path, text).unwrap();
    let output = run_expecting(&["verify", &path], &[3]);
    let line = "cells[try/killed-before-ack@kafka-4.3.1+rdkafka-0.39.0]: was pass, is now fail";
    assert!(output.stdout.contains(line), "{}", output.stdout);
}

mod extended {
    use super::*;

    /// Replacements of the first match, by file. Each applies to the runs that have its text.
    const EDITS: [(&str, &str, &str); 19] = [
        ("report.json", r#""outcome": "fail""#, r#""outcome": "pass""#),
        ("report.json", r#""outcome": "pass""#, r#""outcome": "known""#),
        ("report.json", r#""outcome": "violated""#, r#""outcome": "holds""#),
        ("report.json", r#""seed": "#, r#""seed": 1"#),
        ("report.json", r#""symptom": "duplicated""#, r#""symptom": "lost""#),
        ("run.json", r#""strict": false"#, r#""strict": true"#),
        ("run.json", r#""revision": 7"#, r#""revision": 6"#),
        ("merged.json", r#""version": 1"#, r#""version":  1"#),
        ("plan.json", r#""seed": "#, r#""seed": 1"#),
        ("junit.xml", r#" failures=""#, r#" failures="1"#),
        ("junit.xml", r#"value="fail""#, r#"value="pass""#),
        ("summary.md", " pass, ", "0 pass, "),
        ("summary.md", "checks failed", "no failures"),
        ("summary.md", "| fail | `", "| pass | `"),
        ("index.html", "found</title>", "found, no failures</title>"),
        ("conformance.yaml", "result: partial", "result: success"),
        ("conformance.yaml", "  passed: ", "  passed: 1"),
        ("conformance.yaml", "root_hash: ", "root_hash: x"),
        ("conformance.yaml", "profile: ", "profile: x"),
    ];

    fn first_history(dir: &Path) -> PathBuf {
        let report = read_json(&dir.join("report.json"));
        dir.join(report["cells"][0]["histories"][0]["path"].as_str().unwrap())
    }

    #[test]
    #[ignore = "verifies hundreds of edited runs"]
    fn no_edit_of_a_released_run_verifies() {
        let mut was_applied = [false; EDITS.len()];
        for_each_run(|dir, _| {
            for (index, (name, from, to)) in EDITS.into_iter().enumerate() {
                let file = dir.join(name);
                let text = fs::read_to_string(&file).unwrap_or_default();
                if text.contains(from) {
                    assert_edit_is_noticed(dir, &file, text.replacen(from, to, 1).as_bytes(), to);
                    was_applied[index] = true;
                }
            }
            let history = first_history(dir);
            let bytes = fs::read(&history).unwrap();
            assert_edit_is_noticed(dir, &history, &bytes[..bytes.len() / 2], "truncated");
        });
        assert_eq!(was_applied, [true; EDITS.len()]);
    }
}
