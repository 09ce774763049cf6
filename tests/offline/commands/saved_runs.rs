//! Tests that particular saved runs keep their results and work with every command that reads a
//! run. `releases` has the tests that apply to all of them.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use tempfile::TempDir;

use super::output_dirs::{
    REVISION, edit_json, edit_plan, planned_unit_mut, read_json, without_engine,
};
use crate::binary::{CliOutput, run};

/// The unpacked runs `pass`, `fail` and `sweep` of revision 1, and `programs`, `chaos`, `merged`,
/// `try-pass/out` and `try-fail/out` of revision 2, and `scripts` of revision 3.
pub(super) struct SavedRuns(TempDir);

impl SavedRuns {
    fn unpack() -> Self {
        Self::from_archives(&["4119861", "revision-2", "chaos", "a1d0913", "revision-3"])
    }

    pub(super) fn from_archives(names: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        for name in names {
            let mut tar = Command::new("tar");
            tar.args(["-xzf", &format!("fixtures/testdata/saved-runs/{name}.tar.gz"), "-C"])
                .arg(dir.path());
            assert!(tar.status().unwrap().success());
        }
        Self(dir)
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Copies the passing run's report away from its evidence.
    fn lone_report(&self) -> String {
        let copy = self.path("baseline.json");
        fs::copy(self.path("pass/report.json"), &copy).unwrap();
        copy
    }
}

#[track_caller]
fn assert_stdout(output: &CliOutput, code: i32, text: &str) {
    output.expect_exit_code(code);
    assert!(output.stdout.contains(text), "no `{text}` in:\n{}{}", output.stdout, output.stderr);
}

#[test]
fn saved_runs_verify() {
    let saved = SavedRuns::unpack();
    for name in ["pass", "fail", "sweep", "pass/conformance.yaml"] {
        assert_stdout(&run(&["verify", &saved.path(name)]), 0, "text was not compared");
    }
    let hash = "45ef20e22cf3b647fa05e2490d4b62893de312738a460dea1186ecae33275f2a";
    assert_stdout(&run(&["verify", &saved.path("pass"), "--expect", hash]), 0, "11 verdicts");
    assert_stdout(&run(&["verify", &saved.path("programs")]), 0, "4 verdicts");
}

/// This needs every official hash of their releases.
#[test]
fn released_conformance_reports_verify() {
    for release in ["a1d0913", "513970e8", "e5de4c6c", "5b2617ca", "d66d24c2", "7af67545"] {
        let saved = SavedRuns::from_archives(&[release]);
        for name in ["merged", "merged/conformance.yaml"] {
            assert_stdout(&run(&["verify", &saved.path(name)]), 0, "verified: ");
        }
        run(&["judge", &saved.path("merged")]).expect_exit_code(0);
    }
}

/// A stricter rule may fail a service that passed, but no rule may lose one of these bugs.
#[test]
fn the_failures_of_released_runs_remain() {
    for (release, name, text) in [
        ("a1d0913", "try-fail", "Verdict: FAIL"),
        ("513970e8", "try-fail", "+ accounts[k-2]: balance=130"),
        ("513970e8", "http-fail", "method=POST, path=/ (2 rows, expected 1)"),
        ("e5de4c6c", "try-fail", "+ accounts[k-2]: balance=130"),
        ("e5de4c6c", "http-fail", "method=POST, path=/charges (2 rows, expected 1)"),
        ("5b2617ca", "try-fail", "e-0007 processed twice"),
        ("5b2617ca", "against", "REGRESSION against old"),
        ("d66d24c2", "try-fail", "e-0007 processed twice"),
        ("d66d24c2", "race", "e-0004 and e-0005 overlapped"),
        ("7af67545", "try-fail", "e-0007 processed twice"),
        ("7af67545", "race", " overlapped"),
    ] {
        let saved = SavedRuns::from_archives(&[release]);
        assert_stdout(&run(&["judge", &saved.path(&format!("{name}/out"))]), 1, text);
    }
}

#[test]
fn the_suites_that_the_third_release_generated_can_be_planned() {
    let saved = SavedRuns::from_archives(&["513970e8"]);
    for (name, cell) in [
        ("scripts.yaml", "vary/seed-1@kafka"),
        ("try-fail", "try/killed-after-commit-1@kafka"),
        ("http-fail", "try/http-mail-killed-after@kafka"),
        ("compose-pass", "try/published-twice@kafka"),
    ] {
        assert_stdout(&run(&["plan", &saved.path(name)]), 0, cell);
    }
}

/// `verify` does not compare the settings that an older revision discovered.
#[test]
fn the_service_facts_of_the_fourth_release_are_read() {
    let saved = SavedRuns::from_archives(&["e5de4c6c"]);
    let dir = saved.path("pipeline/out");
    let record = read_json(&Path::new(&dir).join("run.json"));
    assert_eq!((&record["revision"], &record["service"]["version"]), (&json!(4), &json!(1)));
    let report = Path::new(&dir).join("report.json");
    fs::remove_file(&report).unwrap();
    run(&["judge", &dir]).expect_exit_code(0);
    let discovered = &read_json(&report)["service"]["discovered"];
    assert_eq!(discovered["outputs"], json!(["orders"]));
    assert_eq!(discovered["databases"], json!(["shop"]));
}

/// An unreadable `last-failed.json` gives exit code 2, before the run needs the container engine.
#[test]
fn the_failures_that_the_fourth_release_recorded_are_recalled() {
    let saved = SavedRuns::from_archives(&["e5de4c6c"]);
    for (name, has_failure) in [("try-fail", true), ("http-fail", true), ("try-pass", false)] {
        let dir = saved.path(name);
        let arguments = ["try", "--broker", "kafka", "--last-failed", "--dir", &dir, "--", "true"];
        let output = without_engine(&arguments);
        let is_empty = output.expect_exit_code(3).stderr.contains("no failure is recorded");
        assert_eq!(is_empty, !has_failure, "{name}: {}", output.stderr);
    }
}

#[test]
fn the_suites_that_the_fourth_release_generated_can_be_planned() {
    let saved = SavedRuns::from_archives(&["e5de4c6c"]);
    for (name, cell) in [
        ("scripts.yaml", "vary/seed-2@kafka"),
        ("try-pass", "try/keeps-failing@pulsar"),
        ("try-fail", "try/killed-after-commit-1@kafka"),
        ("http-fail", "try/http-pay-killed-after@kafka"),
        ("compose-pass", "try/output-killed-after-publish@kafka"),
        ("pipeline", "try/relay-killed-after-publish-orders@kafka"),
        ("valkey", "try/killed-after-commit-valkey-seen@kafka"),
    ] {
        assert_stdout(&run(&["plan", &saved.path(name)]), 0, cell);
    }
}

#[test]
fn the_regressions_of_the_fifth_release_are_found_again() {
    let saved = SavedRuns::from_archives(&["5b2617ca"]);
    run(&["judge", &saved.path("against/out")]).expect_exit_code(1);
    let report = read_json(Path::new(&saved.path("against/out/report.json")));
    let regressions = report["service"]["comparison"]["regressions"].as_array().unwrap();
    let names = Vec::from_iter(regressions.iter().map(|entry| entry["name"].as_str().unwrap()));
    assert_eq!(names, ["published-twice", "upgrade-same-results"]);
}

#[test]
fn the_suites_that_the_fifth_release_generated_can_be_planned() {
    let saved = SavedRuns::from_archives(&["5b2617ca"]);
    for (name, cell) in [
        ("scripts.yaml", "vary/seed-2@kafka"),
        ("try-pass", "try/traffic-log-killed@kafka"),
        ("try-fail", "try/killed-before-ack@pulsar"),
        ("against", "try/killed-before-ack@kafka"),
    ] {
        assert_stdout(&run(&["plan", &saved.path(name)]), 0, cell);
    }
}

#[test]
fn the_suites_that_the_sixth_release_generated_can_be_planned() {
    let saved = SavedRuns::from_archives(&["d66d24c2"]);
    for (name, cell) in [
        ("scripts.yaml", "vary/seed-2@kafka"),
        ("try-pass", "try/failing-then-killed@kafka"),
        ("try-fail", "try/emptied-topic@kafka"),
        ("against", "try/idle-member@kafka"),
        ("race", "try/overlap-1b@kafka"),
    ] {
        assert_stdout(&run(&["plan", &saved.path(name)]), 0, cell);
    }
}

#[test]
fn the_suites_that_the_seventh_release_generated_can_be_planned() {
    let saved = SavedRuns::from_archives(&["7af67545"]);
    for (name, cell) in [
        ("scripts.yaml", "vary/seed-2@kafka"),
        ("try-pass", "try/malformed@kafka"),
        ("try-fail", "try/killed-before-ack@kafka"),
        ("against", "try/ack-timeout@kafka"),
        ("race", "try/overlap-1b@kafka"),
    ] {
        assert_stdout(&run(&["plan", &saved.path(name)]), 0, cell);
    }
}

#[test]
fn a_saved_run_with_interaction_faults_verifies_and_keeps_its_failure() {
    let saved = SavedRuns::from_archives(&["revision-4"]);
    let dir = saved.path("interactions/out");
    run(&["verify", &dir]).expect_exit_code(0);
    assert_stdout(&run(&["judge", &dir]), 1, "payments");
    assert_stdout(&run(&["plan", &saved.path("interactions")]), 0, "try/keeps-failing@");
}

#[test]
fn a_saved_race_verifies_and_finds_its_witness_runs() {
    let saved = SavedRuns::from_archives(&["revision-6"]);
    let dir = saved.path("race/out");
    run(&["verify", &dir]).expect_exit_code(0);
    let judged = run(&["judge", &dir]);
    assert_stdout(&judged, 1, "e-0004 and e-0005 overlapped");
    assert_stdout(&judged, 1, "1 passed, 1 failed");
    assert_stdout(&run(&["plan", &saved.path("race")]), 0, "try/overlap-1b@");
}

#[test]
fn a_saved_run_on_a_pulsar_cluster_verifies_and_keeps_its_receipts() {
    let saved = SavedRuns::from_archives(&["revision-7"]);
    let dir = saved.path("cluster/out");
    run(&["verify", &dir]).expect_exit_code(0);
    let judged = run(&["judge", &dir]);
    assert_stdout(&judged, 0, "8 faults confirmed");
    assert_stdout(&judged, 0, "not confirmed: chaos/move_topic-5");
}

#[test]
fn a_conformance_report_of_version_2_keeps_its_loss_of_power() {
    let saved = SavedRuns::from_archives(&["conformance-2"]);
    for name in ["power", "power/conformance.yaml"] {
        assert_stdout(&run(&["verify", &saved.path(name)]), 0, "verified: ");
    }
    assert_stdout(&run(&["judge", &saved.path("power")]), 0, "expected loss observed: 1 event");
}

#[test]
fn saved_runs_keep_their_refused_addresses_and_what_they_allow() {
    let saved = SavedRuns::from_archives(&["revision-8"]);
    for (name, code, text) in [
        ("refused/out", 3, "from NOTIFY_URL), while it handled events"),
        ("stuck/out", 1, "allow: [malformed]"),
        ("allowed/out", 0, "Allowed: `malformed`"),
    ] {
        let dir = saved.path(name);
        run(&["verify", &dir]).expect_exit_code(0);
        assert_stdout(&run(&["judge", &dir]), code, text);
    }
}

#[test]
fn saved_serial_runs_verify_and_keep_their_verdicts() {
    let saved = SavedRuns::from_archives(&["revision-5"]);
    for (name, code, text) in [
        ("burst-fails/out", 1, "events are lost without any fault"),
        ("batch-ids/out", 0, "only the sums of"),
        ("child-rows/out", 1, "e-0007 processed twice"),
        // One of its later bursts has a redelivery, which must not take the blame from the faults.
        ("disturbed-burst/out", 1, "FAIL: events are processed twice ("),
        ("expect/out", 1, "an --expect query returns rows"),
    ] {
        let dir = saved.path(name);
        run(&["verify", &dir]).expect_exit_code(0);
        assert_stdout(&run(&["judge", &dir]), code, text);
    }
}

#[test]
fn a_saved_run_of_scripts_verifies_and_keeps_its_violation() {
    let saved = SavedRuns::unpack();
    let dir = saved.path("scripts");
    run(&["verify", &dir]).expect_exit_code(0);
    assert_stdout(&run(&["judge", &dir]), 1, "e-0001: lost: no backlog remains");
}

/// Its history is compressed, judged in slices, and ends early after Ctrl-C.
#[test]
fn a_saved_chaos_run_verifies() {
    let hash = "707381c2f9b30535a0ca7628874eb15b43ba3bc140587b23df0c115d1403e8d4";
    let saved = SavedRuns::unpack();
    assert_stdout(
        &run(&["verify", &saved.path("chaos"), "--expect", hash]),
        0,
        "1 verdict matches",
    );
    run(&["judge", &saved.path("chaos")]).expect_exit_code(130);
    let page = fs::read_to_string(saved.path("chaos/index.html")).unwrap();
    assert!(page.contains("Largest backlog") && page.contains("3 faults confirmed"));
}

#[test]
fn a_changed_outcome_or_count_does_not_verify() {
    let saved = SavedRuns::unpack();
    let report = "pass/report.json";
    let conformance = "pass/conformance.yaml";
    // A changed rule could explain the differences with exit code 3.
    for (name, from, to, code, message) in [
        ("fail/report.json", r#""outcome": "fail""#, r#""outcome": "pass""#, 1, "summary.fail"),
        ("sweep/report.json", r#""outcome": "fail""#, r#""outcome": "pass""#, 1, "was pass, is"),
        (report, r#""value": 20"#, r#""value": 21"#, 3, "(changed: counts)"),
        (report, r#""landed": true"#, r#""landed": false"#, 3, "(changed: faults)"),
        (report, r#""pass": 11"#, r#""pass": 12"#, 1, "summary.pass"),
        (report, r#""pass": 11"#, r#""pass": 0, "pass": 11"#, 1, "duplicate key"),
        (report, "shown: 3 events", "shown: 2 events", 3, "(changed: hazard_shown)"),
        (conformance, "result: partial", "result: success", 3, "levels.core.result"),
        (conformance, "passed: 11", "passed: 12", 1, "levels.core.counts"),
        (conformance, "shown: 3 events", "shown: 2 events", 3, "hazards."),
    ] {
        let path = saved.path(name);
        let original = fs::read_to_string(&path).unwrap();
        fs::write(&path, original.replace(from, to)).unwrap();
        assert_stdout(&run(&["verify", &path]), code, message);
        fs::write(&path, original).unwrap();
    }
}

#[test]
fn judge_gives_saved_runs_their_original_exit_codes() {
    let saved = SavedRuns::unpack();
    for (name, code) in [("pass", 0), ("fail", 1), ("sweep", 1)] {
        let dir = saved.path(name);
        run(&["judge", &dir]).expect_exit_code(code);
        assert!(!Path::new(&dir).join("report.json.former").exists(), "{name}");
        run(&["verify", &dir]).expect_exit_code(0);
    }
    let path = saved.path("pass/report.json");
    let edited = fs::read_to_string(&path).unwrap().replace(r#""pass": 11"#, r#""pass": 12"#);
    fs::write(path, edited).unwrap();
    run(&["judge", &saved.path("pass")]).expect_exit_code(3);
}

#[test]
fn saved_runs_can_be_compared() {
    let saved = SavedRuns::unpack();
    let [pass, fail, sweep] = ["pass", "fail", "sweep"].map(|name| saved.path(name));
    assert_stdout(&run(&["diff", &sweep, &sweep]), 0, "6 stable fail");
    assert_stdout(&run(&["diff", &pass, &fail, "--accept", "profile,missing"]), 1, "4 regressed");
    assert_stdout(&run(&["compare", &pass, &fail, &sweep]), 0, "| outcome | pass | fail | fail |");
    assert_stdout(
        &run(&["report", "compare", &saved.path("pass/conformance.yaml")]),
        0,
        "**partial**",
    );
}

#[test]
fn rerun_plans_the_failed_cells_in_the_current_revision() {
    let saved = SavedRuns::unpack();
    for (name, cells) in [("fail", 4), ("sweep", 6)] {
        let out = saved.path(&format!("{name}-again"));
        without_engine(&["rerun", &saved.path(name), "--out", &out]).expect_exit_code(3);
        let written = |file: &str| read_json(&Path::new(&out).join(file));
        assert_eq!(written("plan.json")["cells"].as_array().unwrap().len(), cells);
        assert_eq!(written("run.json")["revision"], REVISION);
    }
}

#[test]
fn diff_ignores_rewording_and_excludes_only_changed_scenarios() {
    let saved = SavedRuns::unpack();
    let baselines = [saved.path("pass"), saved.lone_report()];
    let edited = SavedRuns::unpack();
    let new = edited.path("pass");
    let regenerate_report = || {
        run(&["judge", &new]).expect_exit_code(0);
    };
    let subject = json!("ack-timeout.inside-limit@pulsar-4.2.4+pulsar");
    edit_plan(Path::new(&new), |plan| {
        plan["cells"][0]["title"] = json!("Reworded");
        planned_unit_mut(plan, &subject)["waits"][0]["what"] = json!("reworded");
    });
    regenerate_report();
    for old in &baselines {
        assert_stdout(&run(&["diff", old, &new]), 0, "11 stable pass");
    }
    edit_plan(Path::new(&new), |plan| {
        planned_unit_mut(plan, &subject)["checks"][2]["effects"]["count"] = json!({"at_least": 1});
    });
    regenerate_report();
    for old in &baselines {
        let output = run(&["diff", old, &new, "--format", "text"]);
        assert_stdout(&output, 3, "ack-timeout/inside-limit@pulsar");
        assert_eq!(output.stdout.matches("scenario changed").count(), 1, "{}", output.stdout);
        run(&["diff", old, &new, "--accept", "suites"]).expect_exit_code(0);
    }
}

#[test]
fn a_saved_report_is_a_baseline_for_the_shipped_suites() {
    let saved = SavedRuns::unpack();
    for baseline in [saved.path("pass"), saved.lone_report()] {
        let output = without_engine(&["run", "suites", "--quiet", "--baseline", &baseline]);
        assert_stdout(&output, 3, "newly inconclusive");
        assert!(!output.stdout.contains("--accept suites"), "{}", output.stdout);
    }
}

#[test]
fn no_command_turns_an_interrupted_run_into_a_success() {
    let saved = SavedRuns::unpack();
    let [chaos, merged, merged_twice] = ["chaos", "once", "again"].map(|name| saved.path(name));
    for (from, to) in [(&chaos, &merged), (&merged, &merged_twice)] {
        assert_stdout(
            &run(&["report", "merge", from, "--out", to]),
            130,
            "the run was interrupted",
        );
        run(&["verify", to]).expect_exit_code(0);
    }
    let implementation = saved.path("implementation.yaml");
    fs::write(&implementation, super::report::IMPLEMENTATION).unwrap();
    for dir in [chaos.as_str(), merged_twice.as_str()] {
        assert_stdout(&run(&["judge", dir]), 130, "the run was interrupted");
        let junit = fs::read_to_string(Path::new(dir).join("junit.xml")).unwrap();
        assert!(junit.contains(r#"<error message="the run was interrupted""#), "{junit}");
        let conformance = run(&["report", "conformance", dir, "--implementation", &implementation]);
        assert_stdout(&conformance, 0, "partial: the run ended early");
        for format in ["text", "markdown", "json", "junit"] {
            let arguments = ["diff", dir, dir, "--accept", "missing", "--format", format];
            assert_stdout(&run(&arguments), 3, "ended early");
        }
        for subcommand in ["compare", "rerun"] {
            let output = without_engine(&[subcommand, dir]);
            assert!(output.expect_exit_code(3).stderr.contains("ended early"), "{}", output.stderr);
        }
    }
}

#[test]
fn an_older_merge_without_the_early_end_is_inconclusive() {
    let saved = SavedRuns::unpack();
    let [chaos, merged] = ["chaos", "once"].map(|name| saved.path(name));
    assert_stdout(&run(&["verify", &chaos]), 0, "ended early: the run was interrupted");
    run(&["report", "merge", &chaos, "--out", &merged]).expect_exit_code(130);
    edit_json(Path::new(&saved.path("once/merged.json")), |index| {
        index["revision"] = 2.into();
        index.as_object_mut().unwrap().remove("verdicts");
    });
    run(&["judge", &merged]).expect_exit_code(130);
    run(&["verify", &merged]).expect_exit_code(0);
    // A merge of revision 2 set `cancelled` only if it had left a cell inconclusive.
    let path = saved.path("once/report.json");
    let report = fs::read_to_string(&path).unwrap();
    fs::write(path, report.replace(r#""cancelled": true"#, r#""cancelled": false"#)).unwrap();
    assert_stdout(&run(&["verify", &merged]), 3, "run.cancelled has changed");
    run(&["judge", &merged]).expect_exit_code(130);
}
