//! Runs the example of the crate's documentation. As a doctest, it would compile the library again.

#[path = "../../docs/library_example.rs"]
mod example;

use std::process::Command;

#[test]
fn the_example_plans_a_suite() {
    let paths = [
        "fixtures/suites/valid/smallest.yaml",
        "fixtures/suites/valid/pins.yaml",
        "fixtures/suites/valid/worker.yaml",
    ];
    assert!(!example::plan(&paths, "new").unwrap().cells.is_empty());
}

#[test]
fn the_example_judges_a_saved_run() {
    let runs = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.args(["-xzf", "fixtures/testdata/saved-runs/4119861.tar.gz", "-C"]).arg(runs.path());
    assert!(tar.status().unwrap().success());
    assert!(example::has_passed(&runs.path().join("pass")).unwrap());
}
