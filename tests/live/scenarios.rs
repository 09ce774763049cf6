//! Runs shipped and fixture scenarios. They pass with correct workers, and fail when the negative
//! controls are the subject.

use std::collections::BTreeSet;

use super::binary::{CliOutput, run};
use super::engine::{expect_cleaned_up, list_run_ids};

/// Asserts that every cell passed, every control was caught, nothing is left behind, and `judge`
/// reproduces the report.
fn expect_all_passed(output: &CliOutput, cell_count: usize) {
    output.expect_exit_code(0).expect_well_formed_junit();
    let report = output.report();
    let summary = &report["summary"];
    assert_eq!(summary["pass"], cell_count, "{}", output.stdout);
    assert_eq!(summary["controls"], summary["controls_caught"]);
    assert!(summary["controls"].as_u64() > Some(0));
    let controls = summary["controls"].to_string();
    assert!(output.stdout.contains(&format!("controls caught: {controls}/{controls}")));
    expect_cleaned_up(output);
    expect_judge_reproduces_report(output);
}

fn expect_judge_reproduces_report(output: &CliOutput) {
    let original = output.read_file("report.json");
    let judged = run_judge(output);
    assert!(judged.stderr.contains("the same, byte for byte"), "{}", judged.stderr);
    assert_eq!(judged.exit_code, 0);
    assert_eq!(output.read_file("report.json"), original);
    // `judge` fails on a report that contradicts the evidence, restores it and keeps a copy.
    std::fs::write(output.path("report.json"), original.replace("pass", "fail")).expect("written");
    assert_eq!(run_judge(output).exit_code, 3);
    assert_eq!(output.read_file("report.json"), original);
    assert!(output.path("report.json.former").is_file());
}

fn run_judge(output: &CliOutput) -> CliOutput {
    run(&["judge", output.out_dir.path().to_str().expect("UTF-8")])
}

/// The cells of the quick profile cover both brokers, with confirmed faults and non-empty checks.
pub fn expect_quick_evidence(cells: &[serde_json::Value]) {
    let brokers: BTreeSet<&str> =
        cells.iter().filter_map(|cell| cell["broker"]["name"].as_str()).collect();
    assert_eq!(brokers, BTreeSet::from(["kafka", "pulsar"]));
    for cell in cells {
        let faults = cell["faults"].as_array().expect("faults");
        assert!(faults.iter().all(|fault| fault["landed"] == true), "{cell:#}");
        let findings = cell["findings"].as_array().expect("findings");
        assert!(!findings.is_empty());
        assert!(findings.iter().all(|finding| finding["examined"].as_u64() > Some(0)));
    }
}

/// Changing one byte of a history makes its cell inconclusive, and leaves other cells alone.
fn expect_tampered_history_is_detected(output: &CliOutput) {
    let id_prefix = "at-least-once/sigkill-before-ack@kafka";
    let cell = output.cell(id_prefix);
    let path = cell["histories"][0]["path"].as_str().expect("a path");
    let history = output.read_file(path);
    std::fs::write(output.path(path), history.replacen("e-0007", "e-0008", 1)).expect("written");
    let judged = run_judge(output);
    assert_eq!(judged.exit_code, 3, "{}", judged.stdout);
    assert!(judged.stderr.contains("DIFFERS"), "{}", judged.stderr);
    assert_eq!(output.cell(id_prefix)["outcome"], "inconclusive");
    assert_eq!(output.cell("redrive/interrupted@kafka")["outcome"], "pass");
    std::fs::write(output.path(path), history).expect("restored");
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn the_first_suite_that_init_writes_passes() {
        for broker in ["kafka", "pulsar"] {
            let directory = tempfile::tempdir().expect("a temporary directory");
            let suite_dir = directory.path().join("first").display().to_string();
            run(&["init", &suite_dir, "--broker", broker]).expect_exit_code(0);
            expect_all_passed(&run(&["run", &suite_dir]), 1);
        }
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn the_quick_profile_passes_on_the_previous_versions() {
        let output = run(&["run", "suites", "--profile", "quick", "--set", "previous"]);
        expect_all_passed(&output, 11);
        assert_eq!(output.cell("redrive/interrupted@kafka")["broker"]["attested"], "4.3.1");
        assert_eq!(output.cell("redrive/interrupted@pulsar")["broker"]["attested"], "4.2.4");
        expect_quick_evidence(&output.cells());
        expect_tampered_history_is_detected(&output);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn negative_controls_run_as_subjects_fail_their_named_check() {
        let output = run(&["run", "suites", "--only-controls"]);
        output.expect_exit_code(1).expect_well_formed_junit();
        let cells = output.cells();
        assert!(cells.len() >= 13, "{}", output.stdout);
        for (id_prefix, check) in [
            ("at-least-once/sigkill-before-ack@kafka-4.4.0+rdkafka-0.40.0~no-inbox", "effects"),
            ("at-least-once/sigkill-before-ack@pulsar-5.0.2+pulsar-6.9.1~ack-then", "conserved"),
            ("dead-letter/missing-topic@kafka-4.4.0+rdkafka-0.40.0~log-and-ack", "conserved"),
            ("redrive/interrupted@pulsar-5.0.2+pulsar-6.9.1~ack-before", "conserved"),
        ] {
            let cell = output.cell(id_prefix);
            assert_eq!(cell["outcome"], "fail", "{id_prefix}");
            let findings = cell["findings"].as_array().expect("findings");
            let finding = findings.iter().find(|finding| finding["check"] == check).expect(check);
            assert_eq!(finding["outcome"], "violated", "{id_prefix}: {finding:#}");
            assert!(!finding["events"].as_array().expect("events").is_empty());
        }
        assert!(cells.iter().all(|cell| cell["outcome"] == "fail"), "{}", output.stdout);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn the_rust_worker_implements_the_handler_behaviours() {
        let output = run(&["run", "fixtures/suites/behaviours"]);
        expect_all_passed(&output, 18);
        let rate = &output.cell("behaviours/forgotten-ack@pulsar")["rate"];
        assert_eq!(rate["runs"], 3);
        assert_eq!(rate["held"], 3);
        assert_eq!(rate["proven_per_mille"], 368);
        assert!(output.cell("behaviours/crash@kafka")["rate"].is_null());
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn images_boot_starts_and_removes_the_servers() {
        let runs_before = list_run_ids();
        let output = run(&["images", "suites", "--boot"]);
        output.expect_exit_code(0);
        assert!(output.stdout.contains("\nall ready after "), "{}", output.stdout);
        assert_eq!(list_run_ids(), runs_before);
    }
}
