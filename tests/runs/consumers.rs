//! Verdicts on black-box consumers, and on slow, refused and aborted work.

use super::program::{Ended, run_with};

/// Scenario, outcome or inconclusive cause, and a part of the reason.
const VERDICTS: &[(&str, &str, &str)] = &[
    ("commit-write-json", "pass", ""),
    ("commit-write-array", "pass", ""),
    ("commit-write-literal", "pass", ""),
    ("commit-write-script", "pass", ""),
    ("commit-write-copy", "pass", ""),
    ("early-write-json", "fail", "e-0003"),
    ("early-write-hidden", "fault_not_landed", "had already committed the effect of e-0003"),
    ("transaction", "pass", ""),
    ("cumulative", "pass", ""),
    ("exits-write-crash-once", "pass", ""),
    ("exits-write-crash-loop", "fail", "cannot book e-0003"),
    ("exits-write-cannot-start", "nothing_examined", "missing configuration"),
    ("copies", "pass", ""),
    ("swallow", "fail", "lost"),
    ("hangs", "fail", "made no progress on e-0003"),
    ("late-write-slow", "deadline", "limits.deadline_s"),
    ("late-write-slow-start", "nothing_examined", "never subscribed"),
    ("other-topic", "nothing_examined", "own-topic instead of"),
    ("other-group", "nothing_examined", "own-group instead of"),
    ("own-subscription", "fail", "lost"),
    ("initial-position-earliest", "pass", ""),
    ("initial-position-latest", "fail", "lost"),
    ("not-due", "deadline", ""),
    ("refused", "fail", "publish refused: e-0003"),
    ("aborted", "fail", "read its aborted record"),
    ("anomaly-write-plain", "pass", ""),
    ("anomaly-write-reorder", "fail", "overtaken by e-0004"),
    ("anomaly-write-phantom", "fail", "phantom read"),
    ("anomaly-write-rewind", "fail", "no longer acknowledges offset 6"),
    ("recovery-seconds-2", "fail", "acknowledged nothing for"),
    ("recovery-seconds-50", "pass", ""),
    // Killed only before its ACK, this consumer loses nothing.
    ("sweep", "pass", ""),
];

pub(super) fn run_python(arguments: &[&str], variables: &[(&str, &str)]) -> Ended {
    let python = std::env::var("ACKPROOF_TEST_PYTHON_BIN").expect("set by ci/test");
    let path = format!("{python}:{}", std::env::var("PATH").expect("PATH"));
    run_with(arguments, &[&[("PATH", path.as_str())], variables].concat())
}

#[test]
#[ignore = "needs a container engine"]
fn consumers_get_their_known_verdicts() {
    let ended = run_python(&["run", "fixtures/consumers"], &[]);
    let cells = ended.expect_code(1).cells();
    for (scenario, verdict, reason) in VERDICTS {
        let own = cells.iter().filter(|cell| cell["scenario"] == format!("consumers/{scenario}"));
        assert_ne!(own.clone().count(), 0, "{scenario} did not run");
        for cell in own {
            let found = cell["cause"].as_str().or(cell["outcome"].as_str());
            let why = cell["reason"].as_str().expect("a reason");
            assert!(found == Some(verdict) && why.contains(reason), "{scenario}: {found:?}: {why}");
        }
    }
    assert!(!ended.stdout.contains("ackproof doctor"), "{}", ended.stdout);
}

#[test]
#[ignore = "needs a container engine"]
fn a_sweep_follows_one_event_of_a_fetch_to_its_ack() {
    let ended = run_python(&["sweep", "--suite", "fixtures/consumers/sweep.yaml"], &[]);
    let rows = super::sweep::table(ended.expect_code(1));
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

/// Unusual tables, compressed topics, size-limited volumes and inherited `PG*` variables.
#[test]
#[ignore = "needs a container engine"]
fn the_runner_causes_no_failure_itself() {
    let variables = [
        ("ACKPROOF_DATA_SIZE_MB", "1000"),
        ("PGSSLMODE", "require"),
        ("PGSERVICE", "none"),
        ("PGOPTIONS", "-c default_transaction_read_only=on"),
    ];
    let ended = run_python(&["run", "fixtures/suites/runner"], &variables);
    let cells = ended.expect_code(0).cells();
    assert!(cells.iter().all(|cell| cell["outcome"] == "pass"), "{}", ended.stdout);
}
