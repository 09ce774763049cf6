//! Checks on real servers that `chaos` shrinks a failure to a suite that reproduces it.

use super::binary::run;

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_duplicate_is_found_and_shrunk_to_one_fault() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let shrunk_suite = directory.path().join("shrunk-seed-1-rdkafka.yaml");
    let run_chaos = |options: &str| {
        let command = "chaos --broker kafka --pattern no-inbox --events 100 --fault-count 3";
        let mut arguments: Vec<&str> = command.split(' ').chain(options.split(' ')).collect();
        arguments.extend(["--faults", "kill", "--dir", directory.path().to_str().expect("UTF-8")]);
        run(&arguments).expect_exit_code(1).stdout.clone()
    };
    run_chaos("--no-shrink");
    assert!(!shrunk_suite.exists());
    let stdout = run_chaos("--shrink-for 1ms --replays 1");
    assert!(stdout.contains("no scenario smaller than 3 faults"), "{stdout}");
    let stdout = run_chaos("--replays 2");
    for expected in ["duplicated effects", "to 1 fault and 20 events", "in 2 of 2 fresh runs"] {
        assert!(stdout.contains(expected), "{stdout}");
    }
    let replay = || run(&["run", shrunk_suite.to_str().expect("UTF-8")]);
    replay().expect_exit_code(1);
    let faulty_suite = std::fs::read_to_string(&shrunk_suite).expect("a suite");
    std::fs::write(&shrunk_suite, faulty_suite.replace("no-inbox", "inbox")).expect("written");
    replay().expect_exit_code(0);
}
