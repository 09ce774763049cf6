//! Runs `try --against` on the checkouts in `fixtures/services/versions`.

use std::path::Path;

use serde_json::{Value, json};

use crate::binary::{CliOutput, ackproof_command, collect_output, run};
use crate::consumers::path_with_python;
use crate::try_and_chaos::{expect_cell, verified_cells};

const VERSIONS: &str = "fixtures/services/versions";
/// The second fails for a changed value only if the old version handles its first events.
const BOTH_VERSIONS: [&str; 2] = ["upgrade-same-results", "upgrade-killed"];

/// A run whose exit code and evidence are checked.
struct Comparison {
    output: CliOutput,
    cells: Vec<Value>,
    /// The object `service` of its report.
    service: Value,
}

impl Comparison {
    fn run(checkout: &str, options: &str, exit_code: i32) -> Self {
        let (mut runner, out_dir) = ackproof_command(&["try", "--workers", "rust", "--dir"]);
        runner.arg(out_dir.path()).args(options.split(' '));
        runner.current_dir(Path::new(VERSIONS).join(checkout)).env("PATH", path_with_python());
        let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
        let cells = verified_cells(&output, exit_code);
        let text = output.read_file("out/report.json");
        let report: Value = serde_json::from_str(&text).expect("JSON");
        Self { output, cells, service: report["service"].clone() }
    }

    /// Asserts the scenarios under `regressions` and `already_there`, in any order.
    fn expect(&self, regressions: &[&str], already_there: &[&str]) {
        for (key, expected) in [("regressions", regressions), ("already_there", already_there)] {
            let listed = self.service["comparison"][key].as_array().expect(key);
            let has = |name: &&str| listed.iter().any(|scenario| scenario["name"] == *name);
            let is_equal = listed.len() == expected.len() && expected.iter().all(has);
            assert!(is_equal, "{key} should be {expected:?}:\n{}", self.output.stdout);
        }
    }
}

#[test]
#[ignore = "needs a container engine"]
fn a_changed_value_is_a_regression_until_it_is_accepted() {
    let options = format!("--against ../inbox --only {}", BOTH_VERSIONS.join(","));
    let changed = Comparison::run("upper-case", &options, 1);
    changed.expect(&BOTH_VERSIONS, &[]);
    let findings = &changed.service["findings"];
    assert!(findings.to_string().contains("`--accept payments.customer`"), "{findings:#}");
    let Comparison { output, .. } = changed;
    assert!(output.stdout.contains("REGRESSION against ../inbox"), "{}", output.stdout);
    for name in ["summary.md", "junit.xml", "index.html"] {
        assert!(output.read_file(&format!("out/{name}")).contains("REGRESSION against"), "{name}");
    }
    let report = output.read_file("out/report.json");
    run(&["judge", output.path("out").to_str().expect("UTF-8")]).expect_exit_code(1);
    assert_eq!(output.read_file("out/report.json"), report);

    let options = format!("{options} --accept payments.customer");
    let accepted = Comparison::run("upper-case", &options, 0);
    accepted.expect(&[], &[]);
    assert_eq!(
        accepted.service["comparison"]["accepted"],
        serde_json::json!(["payments.customer"])
    );
    assert!(accepted.output.stdout.contains("Accepted: payments.customer"));
    expect_cell(&accepted.cells, "try/upgrade-same-results", "pass", &[]);
    expect_cell(&accepted.cells, "try/upgrade-killed", "pass", &["interaction"]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_bug_of_both_versions_is_already_there() {
    let comparison = Comparison::run("no-dedup", "--against . --only killed-after-commit", 0);
    comparison.expect(&[], &["killed-after-commit"]);
    expect_cell(&comparison.cells, "try/killed-after-commit", "known", &["interaction"]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_repeated_audit_row_of_the_old_version_does_not_hide_a_loss() {
    let options = "--against ../audit --only error-write-payments";
    let Comparison { output, service, .. } = Comparison::run("audit-swallow", options, 1);
    assert_eq!(service["comparison"]["already_there"], json!([]));
    assert!(output.stdout.contains("Only new: lost effects in payments"), "{}", output.stdout);
}

/// The old version's transaction has other statements than the one that the fault is aimed at.
#[test]
#[ignore = "needs a container engine"]
fn a_new_bug_is_a_regression() {
    let scenarios = ["published-twice", "killed-after-commit"];
    let options = format!("--against ../inbox --only {}", scenarios.join(","));
    Comparison::run("no-dedup", &options, 1).expect(&scenarios, &[]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_new_version_that_does_not_start_is_a_regression() {
    let comparison = Comparison::run("broken", "--against ../inbox --only published-twice", 1);
    comparison.expect(&["fault-free"], &[]);
    assert!(comparison.output.stdout.contains("ValueError"), "{}", comparison.output.stdout);
}

#[test]
#[ignore = "needs a container engine"]
fn an_old_version_that_does_not_start_allows_no_comparison() {
    let comparison = Comparison::run("inbox", "--against ../broken --only published-twice", 3);
    comparison.expect(&[], &[]);
    let [cell] = comparison.cells.as_slice() else { panic!("{:#?}", comparison.cells) };
    let reason = cell["reason"].as_str().expect("a reason");
    assert!(reason.starts_with("the old version does not work"), "{reason}");
    assert!(reason.contains("ValueError"), "{reason}");
}

#[test]
#[ignore = "needs a container engine"]
fn a_service_passes_against_itself_on_pulsar() {
    let options = "--broker pulsar --against . --only upgrade";
    let Comparison { cells, service, .. } = Comparison::run("inbox", options, 0);
    assert_eq!(cells.len(), 5, "{cells:#?}");
    expect_cell(&cells, "try/upgrade-same-results", "pass", &[]);
    for scenario in ["try/upgrade-rolling", "try/upgrade-rollback-rolling"] {
        expect_cell(&cells, scenario, "pass", &["rolling_restart"]);
    }
    for scenario in ["try/upgrade-killed", "try/upgrade-rollback-killed"] {
        expect_cell(&cells, scenario, "pass", &["interaction"]);
    }
    assert_eq!(service["comparison"]["changes"], json!([]));
}

/// These need the images of `ci/images/compose-example`.
mod compose {
    use super::*;
    use crate::engine::docker;

    const OLD_IMAGE: &str = "ackproof/example-payments:inbox";

    fn expect_changed_value(old: &str) {
        let options = format!("--against {old} --only {}", BOTH_VERSIONS.join(","));
        let comparison = Comparison::run("compose", &options, 1);
        comparison.expect(&BOTH_VERSIONS, &[]);
        let findings = &comparison.service["findings"];
        assert!(findings.to_string().contains("`--accept payments.customer`"), "{findings:#}");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn the_old_version_can_be_an_image() {
        let dockerfile = format!("--file={VERSIONS}/compose/Dockerfile");
        let context = "fixtures/services/python";
        docker(&["build", "--tag", OLD_IMAGE, "--build-arg=MODE=inbox", &dockerfile, context]);
        expect_changed_value(&format!("image={OLD_IMAGE}"));
        docker(&["image", "rm", OLD_IMAGE]);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn the_old_version_has_the_settings_of_its_own_files() {
        expect_changed_value("old");
    }
}
