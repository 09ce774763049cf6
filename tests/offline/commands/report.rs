//! Tests `ackproof report`: creating and comparing conformance documents, and merging shards and
//! reruns into one run.

use std::fs;
use std::path::Path;

use ackproof::internals::Event;
use tempfile::TempDir;

use super::output_dirs::{edit_json, judged_run, read_json, without_engine, write_evidence};
use crate::binary::{CliOutput, run};
use crate::run_fixture::assertions::add_duplicate_effect;
use crate::run_fixture::{CONTROL, RunFixture, SUBJECT};

/// The contents of a file for `--implementation`.
pub const IMPLEMENTATION: &str = "organization: Example\nproject: client\n\
    url: https://example.org\nversion: 1.2.0\ncontact: team@example.org\n";

fn arg(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub fn report_conformance(dir: &TempDir, implementation: &str) -> CliOutput {
    let file = dir.path().join("implementation.yaml");
    fs::write(&file, implementation).unwrap();
    run(&["report", "conformance", arg(dir.path()), "--implementation", arg(&file)])
}

/// A passing run of the `core` profile, with an edit.
pub(super) fn core_fixture(edit: impl FnOnce(&mut RunFixture)) -> RunFixture {
    let mut fixture = RunFixture::new();
    fixture.plan.profile = "core".to_owned();
    fixture.run.command = ["ackproof", "run", "suites"].map(String::from).into();
    edit(&mut fixture);
    fixture
}

fn passing_run() -> TempDir {
    judged_run(core_fixture(|_| {}), 0)
}

fn failing_run() -> TempDir {
    judged_run(core_fixture(|fixture| fixture.edit_history(SUBJECT, add_duplicate_effect)), 1)
}

fn shard_fixture(index: u32, scenario: &str) -> RunFixture {
    core_fixture(|fixture| {
        fixture.run.command.push(format!("--shard={index}/3"));
        fixture.cell_mut().id = format!("at-least-once/{scenario}@kafka-4.3.1+rdkafka-2.1.0");
    })
}

fn three_shards() -> [TempDir; 3] {
    let shards = [(1, "one"), (2, "two"), (3, "three")];
    shards.map(|(index, scenario)| judged_run(shard_fixture(index, scenario), 0))
}

fn merge_into(out: &Path, parts: &[&TempDir]) -> CliOutput {
    let mut arguments = vec!["report", "merge", "--out", arg(out)];
    arguments.extend(parts.iter().map(|part| arg(part.path())));
    run(&arguments)
}

/// Merges into a new directory.
fn merge(parts: &[&TempDir], expected_code: i32) -> TempDir {
    let out = tempfile::tempdir().unwrap();
    merge_into(out.path(), parts).expect_exit_code(expected_code);
    out
}

/// Starts a run without an engine in an existing output directory.
fn run_into(out: &TempDir) -> CliOutput {
    let source = without_engine(&["run", "suites"]).out_dir;
    without_engine(&["rerun", arg(source.path()), "--out", arg(out.path())])
}

#[test]
fn level_is_partial_if_scenarios_are_missing_and_fails_if_one_fails() {
    let dir = passing_run();
    let output = report_conformance(&dir, IMPLEMENTATION);
    output.expect_exit_code(0);
    assert!(output.stdout.contains("core: partial, 1 of 1 cell passed"), "{}", output.stdout);
    assert!(output.stdout.contains("missing official core scenarios: "), "{}", output.stdout);
    let document = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    for expected in
        ["organization: Example", "result: partial", "clauses: []", "client rdkafka", "root_hash"]
    {
        assert!(document.contains(expected), "{expected} is missing in {document}");
    }
    let filtered = core_fixture(|fixture| fixture.run.command.push("--filter=all()".into()));
    let output = report_conformance(&judged_run(filtered, 0), IMPLEMENTATION);
    assert!(output.stdout.contains("core: partial"), "{}", output.stdout);
    assert!(output.stdout.contains("partial: --filter selected a subset"), "{}", output.stdout);
    assert!(
        report_conformance(&failing_run(), IMPLEMENTATION).stdout.contains("core: failure, 0 of 1")
    );
}

#[test]
fn verify_detects_edits_to_a_conformance_document_or_its_evidence() {
    let dir = passing_run();
    report_conformance(&dir, IMPLEMENTATION).expect_exit_code(0);
    let document = dir.path().join("conformance.yaml");
    let verify = || run(&["verify", arg(&document)]);
    verify().expect_exit_code(0);
    let original = fs::read_to_string(&document).unwrap();
    for (from, to, field) in [
        ("profile: core", "profile: all", "run.profile"),
        ("result: partial", "result: success", "levels.core.result"),
        ("- redrive/interrupted@kafka", "- redrive/other@kafka", "coverage.missing.core"),
        ("clauses: []", "clauses:\n- ACK-3", "clauses"),
    ] {
        assert!(original.contains(from), "{from} is not in {original}");
        fs::write(&document, original.replace(from, to)).unwrap();
        let output = verify();
        output.expect_exit_code(1);
        assert!(output.stdout.contains(field), "{field}: {}", output.stdout);
    }
    fs::write(&document, &original).unwrap();
    let history = dir.path().join("histories/subject.ndjson");
    let edited = fs::read_to_string(&history).unwrap().replace("payload-1", "payload-2");
    fs::write(&history, edited).unwrap();
    let output = verify();
    output.expect_exit_code(1);
    assert!(output.stdout.contains("cells[at-least-once/kill@"), "{}", output.stdout);
}

/// `UPDATE_GOLDEN=1` rewrites the file, which `schemas.rs` also reads.
#[test]
fn conformance_document_matches_its_golden_file() {
    let dir = passing_run();
    report_conformance(&dir, IMPLEMENTATION).expect_exit_code(0);
    let written = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    crate::golden_file::assert_golden("fixtures/reports/conformance.yaml", &written);
}

#[test]
fn the_conformance_page_names_the_failure_and_keeps_a_vendors_text_as_text() {
    let dir = failing_run();
    let implementation = IMPLEMENTATION.replace("client", "'<img src=x>'");
    let output = report_conformance(&dir, &implementation);
    assert!(output.stdout.contains("\nfailed: at-least-once/kill@"), "{}", output.stdout);
    let page = fs::read_to_string(dir.path().join("conformance.html")).unwrap();
    for expected in [
        "&lt;img src=x&gt; 1.2.0</h1>",
        "What failed",
        "index.html#c0",
        "Durability, process crash: not run",
    ] {
        assert!(page.contains(expected), "{expected} is missing in {page}");
    }
    assert!(!page.contains("<img"));
    assert!(fs::read_to_string(dir.path().join("index.html")).unwrap().contains("c0"));
}

#[test]
fn invalid_implementation_file_is_rejected() {
    let dir = passing_run();
    for (from, to, message) in [
        ("1.2.0", "main", "invalid version `main`"),
        ("https://", "see ", "invalid url"),
        ("Example", "''", "must not be empty"),
        ("contact", "phone", "contact"),
    ] {
        let output = report_conformance(&dir, &IMPLEMENTATION.replace(from, to));
        output.expect_exit_code(2);
        assert!(output.stderr.contains(message), "{}", output.stderr);
    }
    assert!(!dir.path().join("conformance.yaml").exists());
}

#[test]
fn compare_shows_one_column_per_document() {
    let passed = passing_run();
    let failed = failing_run();
    report_conformance(&passed, IMPLEMENTATION).expect_exit_code(0);
    report_conformance(&failed, &IMPLEMENTATION.replace("client", "other")).expect_exit_code(0);
    let documents = [&passed, &failed].map(|dir| dir.path().join("conformance.yaml"));
    let output = run(&["report", "compare", arg(&documents[0]), arg(&documents[1])]);
    output.expect_exit_code(0);
    for row in [
        "|  | Example client 1.2.0 | Example other 1.2.0 |",
        "| **core** | **partial** | **failure** |",
        "| at-least-once/kill | pass | **fail** |",
    ] {
        assert!(output.stdout.lines().any(|line| line == row), "{row} is not in {}", output.stdout);
    }
}

#[test]
fn shards_merge_into_one_report_and_a_missing_shard_is_named() {
    let [first, second, third] = three_shards();
    let out_dir = tempfile::tempdir().unwrap();
    let out = out_dir.path();
    let output = merge_into(out, &[&first, &second, &third]);
    output.expect_exit_code(0);
    assert!(output.stdout.contains("no failures; cells: 3, 3 pass"), "{}", output.stdout);
    let page = fs::read_to_string(out.join("index.html")).unwrap();
    let link = page.split("href=\"./parts").nth(1).unwrap().split('"').next().unwrap();
    assert!(out.join(format!("parts{link}")).is_file(), "broken link: {link}");
    let report = read_json(&out.join("report.json"));
    for cell in report["cells"].as_array().unwrap() {
        let history = cell["controls"][0]["history"].as_str().unwrap();
        assert!(out.join(history).is_file(), "broken link: {history}");
    }

    let output = merge_into(out, &[&first, &third]);
    output.expect_exit_code(3);
    assert!(output.stderr.contains("incomplete run, missing: shard 2/3"), "{}", output.stderr);
    assert!(output.stdout.contains("is partial: without shard 2/3"), "{}", output.stdout);

    let output = merge_into(out, &[&first, &first]);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("at-least-once/one@kafka"), "{}", output.stderr);

    let reseeded = judged_run(core_fixture(|fixture| fixture.plan.seed = 8), 0);
    let output = merge_into(out, &[&first, &reseeded]);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("differ in seed: 7, 8"), "{}", output.stderr);

    // The output directory already has a run that is not a merged one.
    run(&["report", "merge", arg(first.path()), "--out", arg(second.path())]).expect_exit_code(2);
}

#[test]
fn merged_run_is_self_contained_and_independent_of_the_merge_order() {
    let [first, second, third] = three_shards();
    let complete = merge(&[&first, &second, &third], 0);
    let stepwise = merge(&[&third, &second], 3);
    for subcommand in ["judge", "rerun"] {
        without_engine(&[subcommand, arg(stepwise.path())]).expect_exit_code(3);
    }
    assert!(
        report_conformance(&stepwise, IMPLEMENTATION).stdout.contains("--shard selected a subset")
    );
    merge_into(stepwise.path(), &[&stepwise, &first]).expect_exit_code(2);
    run(&["verify", arg(&stepwise.path().join("conformance.yaml"))]).expect_exit_code(0);
    for name in ["conformance.yaml", "conformance.html"] {
        fs::remove_file(stepwise.path().join(name)).unwrap();
    }
    merge_into(stepwise.path(), &[&stepwise, &first]).expect_exit_code(0);
    let report = read_json(&complete.path().join("report.json"));
    assert_eq!(read_json(&stepwise.path().join("report.json")), report);

    drop((first, second, third));
    let moved = tempfile::tempdir().unwrap();
    fs::rename(complete.path(), moved.path()).unwrap();
    for subcommand in ["verify", "judge", "rerun", "compare"] {
        without_engine(&[subcommand, arg(moved.path())]).expect_exit_code(0);
    }
    assert!(
        !report_conformance(&moved, IMPLEMENTATION)
            .expect_exit_code(0)
            .stdout
            .contains("selected a subset")
    );
    let document = moved.path().join("conformance.yaml");
    let hash = report["run"]["root_hash"].as_str().unwrap();
    run(&["verify", arg(&document), "--expect", hash]).expect_exit_code(0);
}

#[test]
fn damage_to_one_shard_is_located_and_gives_no_result() {
    let merged = merge(&three_shards().each_ref(), 0);
    let report = ackproof::judge(merged.path()).unwrap();
    let history_path = &report.cells[0].histories[0].path;
    let shard_dir = merged.path().join(history_path.split("histories").next().unwrap());
    fs::write(shard_dir.join("histories/baseline.ndjson"), "").unwrap();
    let verified = run(&["verify", arg(merged.path())]);
    let listed = &verified.expect_exit_code(1).stdout;
    let is_listed = |id: &str| listed.contains(&format!("cells[{id}]: "));
    assert_eq!(report.cells.iter().filter(|cell| is_listed(&cell.id)).count(), 1, "{listed}");
    let error = ackproof::judge(merged.path()).unwrap_err().to_string();
    let part = shard_dir.file_name().unwrap().to_str().unwrap();
    assert!(error.contains(&format!("{part}: histories/baseline.ndjson was changed")), "{error}");
    edit_json(&shard_dir.join("run.json"), |record| record["duration_ms"] = 1.into());
    let judged = run(&["judge", arg(merged.path())]);
    assert!(judged.expect_exit_code(2).stderr.contains("the part was changed after the merge"));
}

#[test]
fn shards_of_different_selections_stay_partial() {
    let [first, second, _] = three_shards();
    for option in ["--filter=all()", "--set=previous"] {
        let mut third = shard_fixture(3, "three");
        third.run.command.push(option.into());
        let merged = merge(&[&first, &second, &judged_run(third, 0)], 0);
        assert!(
            report_conformance(&merged, IMPLEMENTATION).stdout.contains("selected a subset"),
            "{option}"
        );
    }
}

#[test]
fn rerun_of_merged_shards_has_the_plan_of_an_unsharded_run() {
    let run_shard = |shard: &str| without_engine(&["run", "suites", "--shard", shard]).out_dir;
    let merged = merge(&[&run_shard("1/2"), &run_shard("2/2")], 3);
    let unsharded = run_shard("1/1");
    let rerun = tempfile::tempdir().unwrap();
    without_engine(&["rerun", arg(merged.path()), "--out", arg(rerun.path())]).expect_exit_code(3);
    let [actual, expected] = [&rerun, &unsharded].map(|dir| {
        let mut plan = ackproof::internals::read_plan(dir.path()).unwrap();
        plan.cells.sort_by_key(|cell| cell.id.clone());
        plan.units.sort_by_key(|unit| unit.id.clone());
        plan
    });
    assert_eq!(actual, expected);
    let with_rerun = merge(&[&merged, &rerun], 3);
    run(&["verify", arg(with_rerun.path())]).expect_exit_code(0);
}

#[test]
fn a_rerun_completes_a_killed_run_but_does_not_hide_a_failure() {
    let killed_run = tempfile::tempdir().unwrap();
    write_evidence(core_fixture(|fixture| fixture.run.cancelled = true), killed_run.path());
    edit_json(&killed_run.path().join("run.json"), |record| {
        record["unfinished"] = true.into();
        record["units"].as_object_mut().unwrap().remove(CONTROL);
    });
    let passed_cells = || ackproof::judge(killed_run.path()).unwrap().summary.pass;
    assert_eq!(passed_cells(), 1, "a history sealed after the last checkpoint counts");
    let control = killed_run.path().join("histories/control.ndjson");
    let history = fs::read_to_string(&control).unwrap();
    let (unsealed, _) = history.trim_end().rsplit_once('\n').unwrap();
    fs::write(&control, unsealed).unwrap();
    assert_eq!(passed_cells(), 0, "an unsealed history does not");

    let later = core_fixture(|fixture| {
        fixture.run.started = "2031-01-01T00:00:00Z".into();
        fixture.run.command.push("--filter=all()".into());
    });
    let rerun = judged_run(later, 0);
    let merged = merge(&[&rerun, &killed_run], 0);
    assert!(
        !report_conformance(&merged, IMPLEMENTATION)
            .expect_exit_code(0)
            .stdout
            .contains("partial: ")
    );
    merge(&[&failing_run(), &rerun], 1);
    merge(&[&passing_run(), &rerun], 2);
}

#[test]
fn an_interrupted_or_missing_shard_shows_in_the_merged_run() {
    let [first, second, third] = three_shards();
    let mut interrupted = shard_fixture(3, "three");
    interrupted.run.cancelled = true;
    let partial = merge(&[&first, &second, &judged_run(interrupted, 130)], 130);
    let complete = merge(&[&first, &second, &third], 0);
    run(&["diff", arg(complete.path()), arg(partial.path())]).expect_exit_code(3);
    let from_partial = run(&["diff", arg(partial.path()), arg(complete.path())]);
    assert!(from_partial.expect_exit_code(0).stdout.contains("the old run ended early"));
    let junit = |dir: &TempDir| fs::read_to_string(dir.path().join("junit.xml")).unwrap();
    assert!(!junit(&complete).contains("<error"));
    assert!(junit(&partial).contains("<error"));
    assert!(junit(&merge(&[&first, &second], 3)).contains("incomplete run, missing: shard 3/3"));
}

#[test]
fn a_rerun_does_not_complete_a_cell_that_ran_part_of_its_schedule() {
    let later = core_fixture(|fixture| fixture.run.started = "2031-01-01T00:00:00Z".into());
    let rerun = judged_run(later, 0);
    for (is_cut_short, code) in [(false, 1), (true, 130)] {
        let interrupted = core_fixture(|fixture| {
            fixture.run.cancelled = true;
            fixture.unit_histories.remove(SUBJECT);
            fixture.run.units.remove(SUBJECT);
            let mut failed = fixture.plan.cells[0].clone();
            failed.id = "failed".to_owned();
            failed.subject = CONTROL.to_owned();
            failed.controls.clear();
            fixture.plan.cells.push(failed);
            if is_cut_short {
                fixture.edit_history(CONTROL, |history| history.and(Event::Interrupted {}));
            }
        });
        merge(&[&judged_run(interrupted, 130), &rerun], code);
    }
}

#[test]
fn no_command_overwrites_a_file_that_ackproof_did_not_write() {
    let dir = passing_run();
    for name in ["index.html", "summary.md", "junit.xml", "report.json", "merged.json"] {
        let out = tempfile::tempdir().unwrap();
        fs::write(out.path().join(name), "mine").unwrap();
        assert!(merge_into(out.path(), &[&dir]).expect_exit_code(2).stderr.contains(name));
        assert_eq!(fs::read_to_string(out.path().join(name)).unwrap(), "mine");
        assert_eq!(fs::read_dir(out.path()).unwrap().count(), 1);
    }
    let files = ["index.html", "conformance.yaml"].map(|name| dir.path().join(name));
    for file in &files {
        fs::write(file, "mine").unwrap();
    }
    run(&["judge", arg(dir.path())]).expect_exit_code(3);
    report_conformance(&dir, IMPLEMENTATION).expect_exit_code(2);
    assert!(run_into(&dir).expect_exit_code(2).stderr.contains("index.html"));
    assert_eq!(files.map(|file| fs::read_to_string(file).unwrap()), ["mine", "mine"]);
}

#[test]
fn the_summary_lists_every_setting_that_was_applied_or_left_out() {
    let inputs = tempfile::tempdir().unwrap();
    let file = inputs.path().join("server.properties");
    let left_out = String::from_iter((100..400).map(|n| format!("ssl.option{n}=1\n")));
    fs::write(&file, format!("{left_out}log.retention.hours=24\n")).unwrap();
    let run = without_engine(&["run", "suites", "--server-config", arg(&file)]);
    let summary = fs::read_to_string(run.out_dir.path().join("summary.md")).unwrap();
    assert!(summary.contains("ssl.option398, ssl.option399"), "{summary}");
    assert!(summary.contains("- applied: log.retention.hours\n"), "{summary}");
}

#[test]
fn oversized_documents_are_refused() {
    let dir = passing_run();
    let [report, document] = [("report.json", 128), ("conformance.yaml", 16)].map(|(name, mib)| {
        let path = dir.path().join(name);
        fs::File::create(&path).unwrap().set_len(mib * 1024 * 1024 + 1).unwrap();
        path
    });
    for arguments in [
        &["verify", arg(&report)][..],
        &["diff", arg(&report), arg(&report)],
        &["judge", arg(dir.path())],
        &["verify", arg(&document)],
    ] {
        let output = run(arguments);
        assert!(output.expect_exit_code(2).stderr.contains("exceeds the limit"), "{arguments:?}");
    }
    let output = run(&["report", "compare", arg(&document)]);
    assert!(output.expect_exit_code(2).stderr.contains("larger than 16 MiB, the limit"));
}
