//! Runs `try` and `chaos` on a service that hard-codes its names, and gives none of them.

use std::fs;

use crate::binary::{CliOutput, run};
use crate::try_and_chaos::{expect_cell, run_line, service_arguments, verified_cells};

fn run_service(options: &str, mode: &str) -> CliOutput {
    let service = service_arguments(mode).replace("python/consumer.py", "discovery/consumer.py");
    run_line(&format!("{options} --broker kafka {service}"), &[])
}

#[test]
#[ignore = "needs a container engine"]
fn try_compares_a_discovered_output_and_redrives_a_discovered_dlq() {
    let output = run_service("try --only killed-after-commit,keeps-failing", "loses-receipt");
    let cells = verified_cells(&output, 1);
    expect_cell(&cells, "try/killed-after-commit", "fail", &["interaction"]);
    expect_cell(&cells, "try/keeps-failing", "pass", &["interaction"]);
    let summary = "Discovered: topic orders; group billing; output receipts; DLQ set-aside";
    assert!(output.stdout.contains(summary), "{}", output.stdout);
    let out = output.path("out").canonicalize().expect("an output directory");
    assert_eq!(run(&["judge", out.to_str().expect("UTF-8")]).stdout, output.stdout);
    let suite = fs::read_to_string(output.path("try.yaml")).expect("a suite");
    for name in ["orders", "billing", "receipts", "set-aside"] {
        assert!(suite.contains(name), "{name}: {suite}");
    }
}

#[test]
#[ignore = "needs a container engine"]
fn chaos_discovers_the_names_before_its_seeds() {
    for (mode, outcome, exit_code) in [("correct", "pass", 0), ("loses-receipt", "fail", 1)] {
        let options = "chaos --events 20 --faults kill --fault-count 1 --no-shrink";
        let cells = verified_cells(&run_service(options, mode), exit_code);
        expect_cell(&cells, "chaos/seed-1", outcome, &["kill"]);
    }
}
