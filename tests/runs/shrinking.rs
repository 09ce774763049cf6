//! `chaos` finds a faulty consumer on real servers, and the suite that it writes fails too.

use super::program::run;

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_duplicate_is_found_and_shrunk_to_one_fault() {
    let dir = tempfile::tempdir().expect("a folder");
    let shrunk = dir.path().join("shrunk-seed-1-rdkafka.yaml");
    let chaos = |options: &str| {
        let line = "chaos --broker kafka --pattern no-inbox --events 100 --fault-count 3";
        let mut words: Vec<&str> = line.split(' ').chain(options.split(' ')).collect();
        words.extend(["--faults", "kill", "--dir", dir.path().to_str().expect("UTF-8")]);
        run(&words).expect_code(1).stdout.clone()
    };
    chaos("--no-shrink");
    assert!(!shrunk.exists());
    let stdout = chaos("--shrink-for 1ms --replays 1");
    assert!(stdout.contains("no scenario smaller than 3 faults"), "{stdout}");
    let stdout = chaos("--replays 2");
    for part in ["duplicated effects", "to 1 fault and 20 events", "in 2 of 2 fresh runs"] {
        assert!(stdout.contains(part), "{stdout}");
    }
    let replay = || run(&["run", shrunk.to_str().expect("UTF-8")]);
    replay().expect_code(1);
    let fixed = std::fs::read_to_string(&shrunk).expect("a suite").replace("no-inbox", "inbox");
    std::fs::write(&shrunk, fixed).expect("written");
    replay().expect_code(0);
}
