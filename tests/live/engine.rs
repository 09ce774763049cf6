//! Inspects the container engine through the `docker` command. Other runs can share the engine, so
//! a test may remove only what it created.

use std::process::Command;

use super::binary::CliOutput;

/// Runs a `docker` command that must succeed, and returns its trimmed standard output.
pub fn docker(arguments: &[&str]) -> String {
    let output = Command::new("docker").args(arguments).output().expect("docker runs");
    assert!(
        output.status.success(),
        "docker {}: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

pub fn has_image(name: &str) -> bool {
    !docker(&["image", "ls", "--quiet", name]).is_empty()
}

/// The containers, volumes and networks that have the run's label.
pub fn resources_of_run(run_id: &str) -> Vec<String> {
    let filter = format!("label=dev.ackproof.run={run_id}");
    let mut resources = Vec::new();
    for (kind, flags) in [("container", "-aq"), ("volume", "-q"), ("network", "-q")] {
        let ids = docker(&[kind, "ls", flags, "--filter", &filter]);
        resources.extend(ids.lines().map(|id| format!("{kind} {id}")));
    }
    resources
}

/// Asserts that a finished run left no container, volume or network behind.
pub(super) fn expect_cleaned_up(output: &CliOutput) {
    let report = output.report();
    let run_id = report["run"]["id"].as_str().expect("a run id");
    assert_eq!(resources_of_run(run_id), Vec::<String>::new());
}

/// The sorted ids of the runs that have a container, running or stopped.
pub fn list_run_ids() -> Vec<String> {
    let format = "{{.Label \"dev.ackproof.run\"}}";
    let filter = "label=dev.ackproof.run";
    let labels = docker(&["container", "ls", "-a", "--filter", filter, "--format", format]);
    let mut run_ids: Vec<String> = labels.lines().map(str::to_owned).collect();
    run_ids.sort();
    run_ids.dedup();
    run_ids
}
