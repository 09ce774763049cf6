//! Sweeps of the reference consumer, right and wrong: where a crash hurts, on both brokers.
//! A pattern comes in; the windows of its map have to be the ones that its order of steps opens.
//! It must never accept a window that is too long: its neighbours are moments without the harm.

use serde_json::Value;

use super::program::{Ended, run};

const BROKERS: [(&str, &str); 2] = [("kafka", "OffsetCommitRequest"), ("pulsar", "Ack")];

fn sweep(broker: &str, more: &[&str]) -> Ended {
    run(&[&["sweep", "--broker", broker], more].concat())
}

/// Each moment with its harms, in the order of the exchange.
pub fn table(ended: &Ended) -> Vec<String> {
    let report = ended.report();
    let rows = report["crash_map"]["rows"].as_array().expect("a map").clone();
    let row = |row: &Value| {
        let point = &row["point"];
        let (moment, frame, nth) = (&point["moment"], &point["frame"], &point["nth"]);
        format!("{moment} {frame} {nth}: {} {}", row["outcome"], row["harms"]).replace('"', "")
    };
    rows.iter().map(row).collect()
}

/// `lost: after Ack 1 to before Commit 1`
fn windows(ended: &Ended) -> Vec<String> {
    let report = ended.report();
    let windows = report["crash_map"]["windows"].as_array().expect("a map").clone();
    let point = |point: &Value| {
        format!("{} {} {}", point["moment"], point["frame"], point["nth"]).replace('"', "")
    };
    let window = |window: &Value| {
        let harm = window["harm"].as_str().expect("a harm");
        format!("{harm}: {} to {}", point(&window["from"]), point(&window["to"]))
    };
    windows.iter().map(window).collect()
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn the_safe_consumer_can_die_anywhere() {
    for (broker, ack) in BROKERS {
        let ended = sweep(broker, &[]);
        ended.expect_code(0).expect_strict_xml();
        let rows = table(&ended);
        assert!(rows.len() >= 9, "{rows:#?}");
        assert!(rows.iter().all(|row| row.contains(": pass ")), "{rows:#?}");
        for moment in [format!("before {ack} 1"), "after Commit 1".to_owned()] {
            assert!(rows.iter().any(|row| row.starts_with(&moment)), "{moment}: {rows:#?}");
        }
        assert_eq!(windows(&ended), Vec::<String>::new());
        assert!(ended.stdout.contains("No event was lost or processed twice"), "{}", ended.stdout);
        // The same worker has the same table.
        assert_eq!(table(&sweep(broker, &[])), rows);
        let judged = run(&["judge", ended.out.path().to_str().expect("UTF-8")]);
        assert!(judged.stderr.contains("the same, byte for byte"), "{}", judged.stderr);
    }
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn each_wrong_order_has_its_own_window() {
    for (broker, ack) in BROKERS {
        for (pattern, expected) in [
            ("ack-then-effect", format!("lost: after {ack} 1 to before Commit 1")),
            ("no-inbox", format!("duplicate_effect: after Commit 1 to before {ack} 1")),
            // Its row is a statement by itself, before the transaction of the effect.
            ("inbox-before", "lost: after Execute 1 to before Commit 1".to_owned()),
            // It looks, makes the effect, and remembers: the third statement is its row.
            ("inbox-after", "duplicate_effect: after Commit 1 to before Execute 3".to_owned()),
        ] {
            let ended = sweep(broker, &["--pattern", pattern]);
            ended.expect_code(1);
            assert_eq!(windows(&ended), [expected], "{broker}, {pattern}:\n{}", ended.stdout);
        }
    }
}

/// `--cut` ends the connection and lets the worker live; `--filter` takes some of the moments.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_connection_can_end_at_the_same_moments() {
    let filters = ["id(*commit*)", "id(*commit*) or id(*-ack)"];
    for ((broker, ack), filter) in BROKERS.into_iter().zip(filters) {
        let ended = sweep(broker, &["--cut", "--filter", filter]);
        ended.expect_code(0);
        let rows = table(&ended);
        let is_taken = |row: &String| row.contains("Commit 1") || row.contains(ack);
        assert!(rows.len() >= 4 && rows.iter().all(is_taken), "{rows:#?}");
        assert_eq!(windows(&ended), Vec::<String>::new());
    }
}
