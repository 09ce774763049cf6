//! `ackproof report`: conformance documents, their comparison, and parts that become one report.
//! Evidence without a server goes in; documents, complaints and exit codes are compared.
//! It must never write a document by hand that the program could have written.

use std::fs;
use std::path::Path;

use ackproof::evidence::event::Event;
use tempfile::TempDir;

use super::evidence::{edit_json, judged, read_json, without_engine, write};
use crate::program::{Ended, run};
use crate::world::outcome::doubled;
use crate::world::{CONTROL, SUBJECT, World};

pub const OWN: &str = "organization: Example\nproject: client\nurl: https://example.org\n\
                   version: 1.2.0\ncontact: team@example.org\n";

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub fn conformance(dir: &TempDir, own: &str) -> Ended {
    let implementation = dir.path().join("implementation.yaml");
    fs::write(&implementation, own).unwrap();
    let words = ["report", "conformance", text(dir.path()), "--implementation"];
    run(&[&words[..], &[text(&implementation)]].concat())
}

fn world(change: impl FnOnce(&mut World)) -> World {
    let mut world = World::new();
    world.plan.profile = "core".to_owned();
    world.run.command = ["ackproof", "run", "suites"].map(String::from).into();
    change(&mut world);
    world
}

fn shard(index: u32, id: &str) -> World {
    world(|world| {
        world.run.command.push(format!("--shard={index}/3"));
        world.cell().id = format!("at-least-once/{id}@kafka-4.3.1+rdkafka-2.1.0");
    })
}

#[test]
fn a_level_is_a_success_only_if_nothing_of_it_was_skipped() {
    let dir = judged(world(|_| {}), 0);
    let ended = conformance(&dir, OWN);
    ended.expect_code(0);
    assert!(ended.stdout.contains("core: partial, 1 of 1 cell passed"), "{}", ended.stdout);
    assert!(ended.stdout.contains("missing official core scenarios: "), "{}", ended.stdout);
    let document = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    for told in
        ["organization: Example", "result: partial", "clauses: []", "client rdkafka", "root_hash"]
    {
        assert!(document.contains(told), "{told} is missing in {document}");
    }
    let partial = judged(world(|world| world.run.command.push("--filter=all()".into())), 0);
    let ended = conformance(&partial, OWN);
    assert!(ended.stdout.contains("core: partial"), "{}", ended.stdout);
    assert!(ended.stdout.contains("partial: --filter selected a subset"), "{}", ended.stdout);
    let broken = judged(world(|world| world.tell(SUBJECT, doubled)), 1);
    assert!(conformance(&broken, OWN).stdout.contains("core: failure, 0 of 1"));
}

/// Others check the document as they check a report, and get it anew from the evidence.
#[test]
fn a_document_is_verified_line_by_line() {
    let dir = judged(world(|_| {}), 0);
    conformance(&dir, OWN).expect_code(0);
    let document = dir.path().join("conformance.yaml");
    let verify = || run(&["verify", text(&document)]);
    verify().expect_code(0);
    let written = fs::read_to_string(&document).unwrap();
    for (from, to, says) in [
        ("profile: core", "profile: all", "run.profile"),
        ("result: partial", "result: success", "levels.core.result"),
        ("- redrive/interrupted@kafka", "- redrive/other@kafka", "coverage.missing.core"),
        ("clauses: []", "clauses:\n- ACK-3", "clauses"),
    ] {
        assert!(written.contains(from), "{from} is not in {written}");
        fs::write(&document, written.replace(from, to)).unwrap();
        let ended = verify();
        ended.expect_code(1);
        assert!(ended.stdout.contains(says), "{says}: {}", ended.stdout);
    }
    fs::write(&document, &written).unwrap();
    let history = dir.path().join("histories/subject.ndjson");
    let changed = fs::read_to_string(&history).unwrap().replace("payload-1", "payload-2");
    fs::write(&history, changed).unwrap();
    let ended = verify();
    ended.expect_code(1);
    assert!(ended.stdout.contains("cells[at-least-once/kill@"), "{}", ended.stdout);
}

/// `UPDATE_GOLDEN=1 cargo test --test commands` writes it anew; `schemas` reads it.
#[test]
fn the_example_is_what_the_program_writes() {
    let dir = judged(world(|_| {}), 0);
    conformance(&dir, OWN).expect_code(0);
    let written = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    crate::golden_file::assert_golden("fixtures/reports/conformance.yaml", &written);
}

#[test]
fn an_implementation_is_a_release_that_others_find() {
    let dir = judged(world(|_| {}), 0);
    for (from, to, complaint) in [
        ("1.2.0", "main", "invalid version `main`"),
        ("https://", "see ", "invalid url"),
        ("Example", "''", "must not be empty"),
        ("contact", "phone", "contact"),
    ] {
        let ended = conformance(&dir, &OWN.replace(from, to));
        ended.expect_code(2);
        assert!(ended.stderr.contains(complaint), "{}", ended.stderr);
    }
    assert!(!dir.path().join("conformance.yaml").exists());
}

#[test]
fn documents_stand_side_by_side() {
    let (good, bad) =
        (judged(world(|_| {}), 0), judged(world(|world| world.tell(SUBJECT, doubled)), 1));
    conformance(&good, OWN).expect_code(0);
    conformance(&bad, &OWN.replace("client", "other")).expect_code(0);
    let documents = [&good, &bad].map(|dir| dir.path().join("conformance.yaml"));
    let ended = run(&["report", "compare", text(&documents[0]), text(&documents[1])]);
    ended.expect_code(0);
    for row in [
        "|  | Example client 1.2.0 | Example other 1.2.0 |",
        "| **core** | **partial** | **failure** |",
        "| at-least-once/kill | pass | **fail** |",
    ] {
        assert!(ended.stdout.lines().any(|line| line == row), "{row} is not in {}", ended.stdout);
    }
}

#[test]
fn shards_become_one_report_and_a_missing_one_is_named() {
    let parts = [(1, "one"), (2, "two"), (3, "three")].map(|(n, id)| judged(shard(n, id), 0));
    let out = tempfile::tempdir().unwrap();
    let merge = |dirs: &[&TempDir]| {
        let words = ["report", "merge", "--out", text(out.path())];
        let dirs = dirs.iter().map(|dir| text(dir.path()));
        run(&words.into_iter().chain(dirs).collect::<Vec<_>>())
    };
    let [one, two, three] = &parts;
    let ended = merge(&[one, two, three]);
    ended.expect_code(0);
    assert!(ended.stdout.contains("no failures; cells: 3, 3 pass"), "{}", ended.stdout);
    let page = fs::read_to_string(out.path().join("index.html")).unwrap();
    let link = page.split("href=\"./parts").nth(1).unwrap().split('"').next().unwrap();
    assert!(out.path().join(format!("parts{link}")).is_file(), "{link} leads nowhere");
    let report = fs::read_to_string(out.path().join("report.json")).unwrap();
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    for cell in report["cells"].as_array().unwrap() {
        let history = cell["controls"][0]["history"].as_str().unwrap();
        assert!(out.path().join(history).is_file(), "{history} leads nowhere");
    }
    let ended = merge(&[one, three]);
    ended.expect_code(3);
    assert!(ended.stderr.contains("incomplete run, missing: shard 2/3"), "{}", ended.stderr);
    assert!(ended.stdout.contains("is partial: without shard 2/3"), "{}", ended.stdout);
    let ended = merge(&[one, one]);
    ended.expect_code(2);
    assert!(ended.stderr.contains("at-least-once/one@kafka"), "{}", ended.stderr);
    let other = judged(world(|world| world.plan.seed = 8), 0);
    let ended = merge(&[one, &other]);
    ended.expect_code(2);
    assert!(ended.stderr.contains("differ in seed: 7, 8"), "{}", ended.stderr);
    let inside = run(&["report", "merge", text(one.path()), "--out", text(two.path())]);
    inside.expect_code(2);
}

fn merge_into(out: &Path, dirs: &[&TempDir]) -> Ended {
    let mut words = vec!["report", "merge", "--out", text(out)];
    words.extend(dirs.iter().map(|dir| text(dir.path())));
    run(&words)
}

fn merged(dirs: &[&TempDir], code: i32) -> TempDir {
    let out = tempfile::tempdir().unwrap();
    merge_into(out.path(), dirs).expect_code(code);
    out
}

fn shards() -> [TempDir; 3] {
    [(1, "one"), (2, "two"), (3, "three")].map(|(n, id)| judged(shard(n, id), 0))
}

#[test]
fn a_merged_run_is_complete_wherever_and_however_it_was_made() {
    let [one, two, three] = shards();
    let whole = merged(&[&one, &two, &three], 0);
    let stepwise = merged(&[&three, &two], 3);
    for verb in ["judge", "rerun"] {
        without_engine(&[verb, text(stepwise.path())]).expect_code(3);
    }
    assert!(conformance(&stepwise, OWN).stdout.contains("--shard selected a subset"));
    merge_into(stepwise.path(), &[&stepwise, &one]).expect_code(0);
    assert!(!stepwise.path().join("conformance.yaml").exists());
    let report = read_json(&whole.path().join("report.json"));
    assert_eq!(read_json(&stepwise.path().join("report.json")), report);

    drop((one, two, three));
    let moved = tempfile::tempdir().unwrap();
    fs::rename(whole.path(), moved.path()).unwrap();
    for verb in ["verify", "judge", "rerun", "compare"] {
        without_engine(&[verb, text(moved.path())]).expect_code(0);
    }
    assert!(!conformance(&moved, OWN).expect_code(0).stdout.contains("selected a subset"));
    let document = moved.path().join("conformance.yaml");
    let hash = report["run"]["root_hash"].as_str().unwrap();
    run(&["verify", text(&document), "--expect", hash]).expect_code(0);
}

#[test]
fn damage_to_one_part_affects_only_its_cells() {
    let whole = merged(&shards().each_ref(), 0);
    let report = ackproof::judge(whole.path()).unwrap();
    let part =
        whole.path().join(report.cells[0].histories[0].path.split("histories").next().unwrap());
    fs::write(part.join("histories/baseline.ndjson"), "").unwrap();
    run(&["verify", text(whole.path())]).expect_code(1);
    let summary = ackproof::judge(whole.path()).unwrap().summary;
    assert_eq!((summary.pass, summary.inconclusive), (2, 1));
    edit_json(&part.join("run.json"), |record| record["duration_ms"] = 1.into());
    run(&["judge", text(whole.path())]).expect_code(2);
}

#[test]
fn shards_of_different_selections_stay_partial() {
    let [one, two, _] = shards();
    for option in ["--filter=all()", "--set=previous"] {
        let mut other = shard(3, "three");
        other.run.command.push(option.into());
        let whole = merged(&[&one, &two, &judged(other, 0)], 0);
        assert!(conformance(&whole, OWN).stdout.contains("selected a subset"), "{option}");
    }
}

#[test]
fn the_rerun_of_merged_shards_plans_what_an_unsharded_run_does() {
    let part = |shard: &str| without_engine(&["run", "suites", "--shard", shard]).out;
    let whole = merged(&[&part("1/2"), &part("2/2")], 3);
    let (again, unsharded) = (tempfile::tempdir().unwrap(), part("1/1"));
    without_engine(&["rerun", text(whole.path()), "--out", text(again.path())]).expect_code(3);
    let [actual, expected] = [&again, &unsharded].map(|dir| {
        let mut plan = ackproof::saved::read_plan(dir.path()).unwrap();
        plan.cells.sort_by_key(|cell| cell.id.clone());
        plan.units.sort_by_key(|unit| unit.id.clone());
        plan
    });
    assert_eq!(actual, expected);
    run(&["verify", text(merged(&[&whole, &again], 3).path())]).expect_code(0);
}

#[test]
fn a_rerun_completes_a_killed_run_but_does_not_hide_a_failure() {
    let killed = tempfile::tempdir().unwrap();
    write(world(|world| world.run.cancelled = true), killed.path());
    edit_json(&killed.path().join("run.json"), |record| {
        record["unfinished"] = true.into();
        record["units"].as_object_mut().unwrap().remove(CONTROL);
    });
    let passed = || ackproof::judge(killed.path()).unwrap().summary.pass;
    assert_eq!(passed(), 1, "a history sealed after the last checkpoint counts");
    let control = killed.path().join("histories/control.ndjson");
    let history = fs::read_to_string(&control).unwrap();
    fs::write(&control, history.trim_end().rsplit_once('\n').unwrap().0).unwrap();
    assert_eq!(passed(), 0, "an unsealed history does not");

    let later = world(|world| {
        world.run.started = "2031-01-01T00:00:00Z".into();
        world.run.command.push("--filter=all()".into());
    });
    let rerun = judged(later, 0);
    let whole = merged(&[&rerun, &killed], 0);
    assert!(!conformance(&whole, OWN).expect_code(0).stdout.contains("partial: "));
    merged(&[&judged(world(|world| world.tell(SUBJECT, doubled)), 1), &rerun], 1);
    merged(&[&judged(world(|_| {}), 0), &rerun], 2);
}

#[test]
fn an_interrupted_or_missing_shard_shows_in_the_merged_run() {
    let [one, two, three] = shards();
    let mut interrupted = shard(3, "three");
    interrupted.run.cancelled = true;
    let partial = merged(&[&one, &two, &judged(interrupted, 130)], 130);
    let whole = merged(&[&one, &two, &three], 0);
    run(&["diff", text(whole.path()), text(partial.path())]).expect_code(3);
    let from_partial = run(&["diff", text(partial.path()), text(whole.path())]);
    assert!(from_partial.expect_code(0).stdout.contains("the old run ended early"));
    let junit = |dir: &TempDir| fs::read_to_string(dir.path().join("junit.xml")).unwrap();
    assert!(!junit(&whole).contains("<error"));
    assert!(junit(&partial).contains("<error"));
    assert!(junit(&merged(&[&one, &two], 3)).contains("incomplete run, missing: shard 3/3"));
}

#[test]
fn a_rerun_does_not_complete_a_cell_that_ran_part_of_its_schedule() {
    let rerun = judged(world(|world| world.run.started = "2031-01-01T00:00:00Z".into()), 0);
    for (is_cut_short, code) in [(false, 1), (true, 130)] {
        let interrupted = world(|world| {
            world.run.cancelled = true;
            world.stories.remove(SUBJECT);
            world.run.units.remove(SUBJECT);
            let mut failed = world.plan.cells[0].clone();
            failed.id = "failed".to_owned();
            failed.subject = CONTROL.to_owned();
            failed.controls.clear();
            world.plan.cells.push(failed);
            if is_cut_short {
                world.tell(CONTROL, |story| story.and(Event::Interrupted {}));
            }
        });
        merged(&[&judged(interrupted, 130), &rerun], code);
    }
}

#[test]
fn no_command_overwrites_a_foreign_file() {
    let part = judged(world(|_| {}), 0);
    for name in ["index.html", "summary.md", "junit.xml", "report.json", "merged.json"] {
        let out = tempfile::tempdir().unwrap();
        fs::write(out.path().join(name), "mine").unwrap();
        assert!(merge_into(out.path(), &[&part]).expect_code(2).stderr.contains(name));
        assert_eq!(fs::read_to_string(out.path().join(name)).unwrap(), "mine");
        assert_eq!(fs::read_dir(out.path()).unwrap().count(), 1);
    }
    let files = ["index.html", "conformance.yaml"].map(|name| part.path().join(name));
    for file in &files {
        fs::write(file, "mine").unwrap();
    }
    run(&["judge", text(part.path())]).expect_code(3);
    conformance(&part, OWN).expect_code(2);
    assert!(run_into(&part).expect_code(2).stderr.contains("index.html"));
    assert_eq!(files.map(|file| fs::read_to_string(file).unwrap()), ["mine", "mine"]);
}

/// Starts a run without an engine in an existing output directory.
fn run_into(out: &TempDir) -> Ended {
    let source = without_engine(&["run", "suites"]).out;
    without_engine(&["rerun", text(source.path()), "--out", text(out.path())])
}

#[test]
fn a_run_without_a_result_keeps_the_previous_one() {
    let out = judged(world(|_| {}), 0);
    conformance(&out, OWN).expect_code(0);
    let before = ackproof::judge(out.path()).unwrap();
    for _ in 0..2 {
        assert!(run_into(&out).expect_code(3).stderr.contains("keeps the previous run"));
        assert_eq!(ackproof::judge(out.path()).unwrap(), before);
        for name in ["report.json", "conformance.yaml", "failed-attempt"] {
            run(&["verify", text(&out.path().join(name))]).expect_code(0);
        }
    }
}

#[test]
fn oversized_documents_are_refused() {
    let dir = judged(world(|_| {}), 0);
    let [report, document] = [("report.json", 128), ("conformance.yaml", 16)].map(|(name, mib)| {
        let path = dir.path().join(name);
        fs::File::create(&path).unwrap().set_len(mib * 1024 * 1024 + 1).unwrap();
        path
    });
    for words in [
        &["verify", text(&report)][..],
        &["diff", text(&report), text(&report)],
        &["judge", text(dir.path())],
        &["verify", text(&document)],
        &["report", "compare", text(&document)],
    ] {
        assert!(run(words).expect_code(2).stderr.contains("exceeds the limit"), "{words:?}");
    }
}
