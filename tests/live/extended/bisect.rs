//! Runs `bisect` over three PostgreSQL releases, with a consumer that fails from the middle one on.

use serde_json::json;

use crate::binary::CliOutput;
use crate::consumers::run_with_python;

#[test]
#[ignore = "needs a container engine"]
fn bisect_finds_the_first_bad_release() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut arguments = vec!["bisect", "postgres", "fixtures/suites/bisect.yaml"];
    arguments.extend(["suites/pins.yaml", "--good", "15", "--bad", "17", "--versions", "16"]);
    arguments.extend(["--images", "local", "--out", directory.path().to_str().expect("UTF-8")]);
    let output = run_with_python(&arguments, &[]);
    let output = CliOutput { out_dir: directory, ..output };
    output.expect_exit_code(0);
    for (version, runs, outcome, lost_event) in [
        ("15", 3, "pass", None),
        ("16", 3, "fail", Some("e-0003")),
        ("17", 5, "fail", Some("e-0003")),
    ] {
        let cells = output.cells_in(&format!("postgres-{version}"));
        assert_eq!(cells.len(), runs);
        let cell = &cells[0];
        let reported_version = cell["database"]["attested"].as_str().expect("a version");
        assert_eq!(reported_version.split('.').next(), Some(version));
        assert_eq!(cell["outcome"], outcome, "{cell:#}");
        assert_eq!(cell["marks"]["lost"], json!(lost_event.as_slice()), "{cell:#}");
    }
    // The result of the search is only printed, and is in no report.
    assert!(output.stdout.contains("first bad release: postgres 16 "), "{}", output.stdout);
    assert!(output.stdout.contains("confidence: 99%"), "{}", output.stdout);
}
