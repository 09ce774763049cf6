//! Checks on real servers that `chaos` shrinks a failure to a suite that reproduces it.

use crate::binary::{CliOutput, run};
use crate::try_and_chaos::run_line;

const SHRUNK_SUITE: &str = "shrunk-seed-1-rdkafka.yaml";

fn run_faulty_consumer(options: &str) -> CliOutput {
    let command = "chaos --broker kafka --pattern no-inbox --events 100 --fault-count 3";
    let output = run_line(&format!("{command} --faults kill {options}"), &[]);
    output.expect_exit_code(1);
    output
}

#[test]
#[ignore = "needs a container engine"]
fn a_duplicate_is_found_and_shrunk_to_one_fault() {
    let output = run_faulty_consumer("--replays 2");
    for expected in ["duplicated effects", "to 1 fault and 20 events", "in 2 of 2 fresh runs"] {
        assert!(output.stdout.contains(expected), "{}", output.stdout);
    }
    let shrunk_suite = output.path(SHRUNK_SUITE);
    let replay = || run(&["run", shrunk_suite.to_str().expect("UTF-8")]);
    let cells = replay().expect_exit_code(1).cells();
    assert!(cells[0]["marks"]["doubled"][0].is_string(), "{:#}", cells[0]);
    let fixed_suite = output.read_file(SHRUNK_SUITE).replace("no-inbox", "inbox");
    std::fs::write(&shrunk_suite, fixed_suite).expect("written");
    replay().expect_exit_code(0);
}

#[test]
#[ignore = "needs a container engine"]
fn shrinking_can_be_turned_off_or_limited() {
    assert!(!run_faulty_consumer("--no-shrink").path(SHRUNK_SUITE).exists());
    let stdout = run_faulty_consumer("--shrink-for 1ms --replays 1").stdout;
    assert!(stdout.contains("no scenario smaller than 3 faults"), "{stdout}");
}
