//! Workers that misbehave: each costs its own cell, and never the run.

use std::fs;
use std::path::Path;

use super::broken::KAFKA_STORY;
use super::engine::left_of;
use super::program::run;

/// A folder of `fixtures/hostile`, its library name, the expected cause and part of the reason.
struct Case(&'static str, &'static str, &'static str, &'static str);

/// Workers can share a run if their library names differ. One that sends a valid `hello` must keep
/// the name that it reports there.
const RUNS: [&[Case]; 3] = [
    &[
        Case("garbage", "garbage", "runner_error", "this is no JSON"),
        Case("megabyte-line", "megabyte-line", "runner_error", "longer than"),
        Case("dies-at-start", "dies-at-start", "runner_error", "cannot load the client library"),
        Case("silent", "silent", "runner_error", "did not send `hello`"),
        Case("wrong-version", "rdkafka", "wrong_version", "0.0.1"),
    ],
    &[Case("control-characters", "rdkafka", "runner_error", "not UTF-8")],
    &[Case("flood", "rdkafka", "runner_error", "killed after sending more than")],
];

/// Copies the manifests below `root` and returns the folder to pass as `--workers`.
fn gather(root: &Path, cases: &[Case]) -> String {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    fs::create_dir(root.join("hostile")).expect("a folder");
    fs::copy(fixtures.join("hostile/worker.rs"), root.join("hostile/worker.rs")).expect("copied");
    for Case(worker, library, ..) in cases {
        let [from, to] = [fixtures.as_path(), root].map(|base| base.join("hostile").join(worker));
        let manifest = fs::read_to_string(from.join("worker.yaml"))
            .expect("a manifest")
            .replace("library: rdkafka", &format!("library: {library}"));
        fs::create_dir_all(&to).expect("a folder");
        fs::write(to.join("worker.yaml"), manifest).expect("written");
    }
    root.join("hostile").display().to_string()
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn hostile_workers_are_named_and_the_reports_stay_readable() {
    for cases in RUNS {
        let root = tempfile::tempdir().expect("a temporary folder");
        let folder = gather(root.path(), cases);
        let ended = run(&["run", "suites", "--workers", &folder, "--filter", KAFKA_STORY]);
        ended.expect_code(3).expect_strict_xml();
        let cells = ended.cells();
        assert_eq!(cells.len(), cases.len(), "{}", ended.stdout);
        for &Case(worker, library, cause, words) in cases {
            let cell = cells.iter().find(|cell| cell["client"]["family"] == library).expect(worker);
            assert_eq!(cell["outcome"], "inconclusive", "{worker}: {cell:#}");
            assert_eq!(cell["cause"], cause, "{worker}: {cell:#}");
            let reason = cell["reason"].as_str().expect("a reason");
            assert!(reason.contains(words), "{worker}: {reason}");
            forget(&format!("hostile-{worker}"));
        }
        let control = |c: char| c.is_control() && c != '\n' && c != '\t';
        assert!(!ended.stdout.contains(control), "control characters reached the terminal");
        let report = ended.report();
        let id = report["run"]["id"].as_str().expect("an id");
        assert_eq!(left_of(id), Vec::<String>::new());
    }
}

/// Takes a worker out of the cache that nobody will ask for again.
fn forget(worker: &str) {
    let folder = ackproof::workers::cache::root().join("workers").join(worker);
    std::fs::remove_dir_all(&folder).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
}
