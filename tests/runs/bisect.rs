//! Runs `bisect` over three PostgreSQL releases, with a consumer that fails from the middle one on.

use serde_json::json;

use super::consumers::run_python;
use super::program::Ended;

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn bisect_finds_the_first_bad_release() {
    let out = tempfile::tempdir().expect("a temporary directory");
    let mut arguments = vec!["bisect", "postgres", "fixtures/suites/bisect.yaml"];
    arguments.extend(["suites/pins.yaml", "--good", "15", "--bad", "17", "--versions", "16"]);
    arguments.extend(["--images", "local", "--out", out.path().to_str().expect("UTF-8")]);
    let ended = run_python(&arguments, &[]);
    let ended = Ended { out, ..ended };
    ended.expect_code(0);
    for (version, outcome, lost) in
        [("15", "pass", None), ("16", "fail", Some("e-0003")), ("17", "fail", Some("e-0003"))]
    {
        let cells = ended.cells_in(&format!("postgres-{version}"));
        assert_eq!(cells.len(), 1);
        let cell = &cells[0];
        let attested = cell["database"]["attested"].as_str().expect("a version");
        assert_eq!(attested.split('.').next(), Some(version));
        assert_eq!(cell["outcome"], outcome, "{cell:#}");
        assert_eq!(cell["marks"]["lost"], json!(lost.as_slice()), "{cell:#}");
    }
    // No report holds the answer of the search.
    assert!(ended.stdout.contains("first bad release: postgres 16 "), "{}", ended.stdout);
}
