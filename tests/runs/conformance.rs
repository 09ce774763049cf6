//! `validate --worker` on real servers: who keeps the protocol passes, who only says so does not.
//! Folders of workers go in; exit codes and the cells of the stories come out.
//! It must never take the probes for enough: a worker can answer all of them and hold nowhere.

use std::path::Path;

use super::program::{Ended, run};

/// The worker of a folder, with the reference worker as its producer unless it is that one.
pub fn conform(folder: &Path) -> Ended {
    let out = tempfile::tempdir().expect("a temporary folder");
    let place = |path: &Path| path.to_str().expect("UTF-8").to_owned();
    let (folder, evidence) = (place(folder), place(out.path()));
    let mut words = vec!["validate", "--worker", &folder, "--out", &evidence];
    if !folder.starts_with("fixtures/workers/") {
        words.extend(["--producer", "fixtures/workers/rust"]);
    }
    let ended = run(&words);
    Ended { out, ..ended }
}

/// `docs/worker-protocol.md` sends its readers there: what they copy has to be right, and short.
#[test]
#[ignore = "starts containers; ci/test runs it"]
fn the_worked_example_keeps_the_protocol() {
    let folder = Path::new("fixtures/example-worker");
    let text = std::fs::read_to_string(folder.join("worker.py")).expect("the example");
    assert!(text.lines().count() < 80, "{} lines", text.lines().count());
    let ended = conform(folder);
    ended.expect_code(0);
    assert!(ended.cells().iter().all(|cell| cell["client"]["family"] == "confluent-kafka"));
}

/// It answers every probe, and then goes on where it says that it is held.
#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_worker_that_only_says_that_it_is_held_is_caught() {
    let liar = tempfile::tempdir().expect("a temporary folder");
    for name in ["worker.py", "worker.yaml", "requirements.lock"] {
        let text = std::fs::read_to_string(Path::new("fixtures/example-worker").join(name));
        let text =
            text.expect("the example").replace("    while held and ", "    while False and ");
        // Workers of one name share a folder, and the test above can run at the same time.
        let text = text.replace("\nname: example\n", "\nname: liar\n");
        std::fs::write(liar.path().join(name), text).expect("written");
    }
    let ended = conform(liar.path());
    assert_ne!(ended.code, 0, "{}", ended.stdout);
    assert!(!ended.stdout.contains("FAIL"), "its probes are right: {}", ended.stdout);
    // A kill comes at once: what the liar does next may still be on its way then. A stall waits.
    let cell = ended.cell("conformance/held-longer-than-keep-alive@");
    assert_eq!(cell["cause"], "fault_not_landed", "{cell:#}");
}
