//! Runs crash-point sweeps of the reference consumer on both brokers. A correct pattern survives
//! every crash point, and each faulty pattern fails in exactly one window of crash points.

use serde_json::Value;

use crate::binary::{CliOutput, run};
use crate::consumers::run_with_python;

/// Each broker, and the frame with which its consumers acknowledge a message.
const BROKERS: [(&str, &str); 2] = [("kafka", "OffsetCommitRequest"), ("pulsar", "Ack")];

fn sweep(broker: &str, options: &[&str]) -> CliOutput {
    run(&[&["sweep", "--broker", broker], options].concat())
}

/// For example `after Ack 1`.
fn format_crash_point(point: &Value) -> String {
    format!("{} {} {}", point["moment"], point["frame"], point["nth"]).replace('"', "")
}

/// Each crash point with its outcome and harms, in protocol order: `after Ack 1: fail [lost]`.
fn crash_map_rows(output: &CliOutput) -> Vec<String> {
    let report = output.report();
    let rows = report["crash_map"]["rows"].as_array().expect("a crash map");
    let format_row = |row: &Value| {
        let point = format_crash_point(&row["point"]);
        format!("{point}: {} {}", row["outcome"], row["harms"]).replace('"', "")
    };
    rows.iter().map(format_row).collect()
}

/// Each range of crash points that causes harm: `lost: after Ack 1 to before Commit 1`.
fn harmful_windows(output: &CliOutput) -> Vec<String> {
    let report = output.report();
    let windows = report["crash_map"]["windows"].as_array().expect("a crash map");
    let format_window = |window: &Value| {
        let harm = window["harm"].as_str().expect("a harm");
        let from = format_crash_point(&window["from"]);
        let to = format_crash_point(&window["to"]);
        format!("{harm}: {from} to {to}")
    };
    windows.iter().map(format_window).collect()
}

#[test]
#[ignore = "needs a container engine"]
fn a_sweep_follows_one_event_of_a_fetch_to_its_ack() {
    let output = run_with_python(&["sweep", "--suite", "fixtures/consumers/sweep.yaml"], &[]);
    let rows = crash_map_rows(output.expect_exit_code(1));
    let expected = [
        "before FetchResponse 1: pass []",
        "before Execute 1: pass [duplicate_delivery]",
        "after Execute 1: fail [lost,duplicate_delivery]",
        "before Execute 2: fail [lost,duplicate_delivery]",
        "after Execute 2: pass [duplicate_delivery]",
        "before OffsetCommitRequest 1: pass [duplicate_delivery]",
        "after OffsetCommitRequest 1: pass [duplicate_delivery]",
    ];
    assert_eq!(rows, expected);
}

#[test]
#[ignore = "needs a container engine"]
fn a_correct_consumer_survives_every_crash_point() {
    for (broker, ack) in BROKERS {
        let output = sweep(broker, &[]);
        output.expect_exit_code(0).expect_well_formed_junit();
        let rows = crash_map_rows(&output);
        assert!(rows.len() >= 9, "{rows:#?}");
        assert!(rows.iter().all(|row| row.contains(": pass ")), "{rows:#?}");
        for point in [format!("before {ack} 1"), "after Commit 1".to_owned()] {
            assert!(rows.iter().any(|row| row.starts_with(&point)), "{point}: {rows:#?}");
        }
        assert_eq!(harmful_windows(&output), Vec::<String>::new());
        let stdout = &output.stdout;
        assert!(stdout.contains("No event was lost or processed twice"), "{stdout}");
        assert_eq!(
            crash_map_rows(&sweep(broker, &[])),
            rows,
            "a second sweep must give the same map"
        );
        let judged = run(&["judge", output.out_dir.path().to_str().expect("UTF-8")]);
        assert!(judged.stderr.contains("the same, byte for byte"), "{}", judged.stderr);
    }
}

#[test]
#[ignore = "needs a container engine"]
fn each_faulty_pattern_fails_in_its_known_window() {
    for (broker, ack) in BROKERS {
        for (pattern, expected) in [
            ("ack-then-effect", format!("lost: after {ack} 1 to before Commit 1")),
            ("no-inbox", format!("duplicate_effect: after Commit 1 to before {ack} 1")),
            // The inbox row is inserted by an autocommit statement, which is the first commit.
            ("inbox-before", "lost: after Execute 1 to before Commit 2".to_owned()),
            // The three statements read the inbox, write the effect and insert the inbox row.
            ("inbox-after", "duplicate_effect: after Commit 1 to before Execute 3".to_owned()),
        ] {
            let output = sweep(broker, &["--pattern", pattern]);
            output.expect_exit_code(1);
            let windows = harmful_windows(&output);
            assert_eq!(windows, [expected], "{broker}, {pattern}:\n{}", output.stdout);
        }
    }
}

/// `--cut` closes the connection instead of killing the worker.
#[test]
#[ignore = "needs a container engine"]
fn a_correct_consumer_survives_a_disconnect_at_the_filtered_crash_points() {
    let filters = ["id(*commit*)", "id(*commit*) or id(*-ack)"];
    for ((broker, ack), filter) in BROKERS.into_iter().zip(filters) {
        let output = sweep(broker, &["--cut", "--filter", filter]);
        output.expect_exit_code(0);
        let rows = crash_map_rows(&output);
        let matches_filter = |row: &String| row.contains("Commit 1") || row.contains(ack);
        assert!(rows.len() >= 4 && rows.iter().all(matches_filter), "{rows:#?}");
        assert_eq!(harmful_windows(&output), Vec::<String>::new());
    }
}
