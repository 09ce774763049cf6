//! Tests the checks and the version list of `ackproof bisect`, which come before any server starts.

use super::output_dirs::without_engine;
use crate::binary::CliOutput;

fn bisect(line: &str) -> CliOutput {
    let out = tempfile::tempdir().unwrap();
    let mut arguments = vec!["bisect", "--out", out.path().to_str().unwrap()];
    arguments.extend(line.split(' '));
    without_engine(&arguments)
}

#[test]
fn bisect_rejects_a_search_that_cannot_work() {
    for (line, message) in [
        ("kafak --good 4.1.2 --bad 4.3.1", "unknown server or client library `kafak`"),
        ("rdkafka --good 0.38 --bad latest", "--> --bad:1:1"),
        ("kafka --good v4.1.2 --bad 4.1.2", "are both 4.1.2"),
        ("kafka --good 4.1.2 --bad 4.3.1 --pin kafka=4.2.0", "pinned twice"),
        ("kafka --good 4.1.2 --bad 4.3.1 --without kafka", "no selected cell runs with kafka"),
    ] {
        let output = bisect(line);
        assert!(output.expect_exit_code(2).stderr.contains(message), "{}", output.stderr);
    }
}

#[test]
fn bisect_names_no_release_without_an_engine() {
    let output = bisect("kafka --good 4.1.2 --bad 4.3.1 --versions 4.4.0,4.3.0,4.2.0");
    assert_eq!(output.expect_exit_code(3).stdout, "");
    assert!(output.stderr.contains("kafka: 4.1.2, 4.2.0, 4.3.0, 4.3.1\n"), "{}", output.stderr);
}
