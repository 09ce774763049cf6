//! Runs the Java worker from a container image. The runner must pause, kill and observe it like a
//! worker on the host, and leave no container behind.

use std::fs;
use std::path::Path;
use std::process::Command;

use ackproof::internals::{build_worker, load_manifest};

use crate::binary::run;
use crate::engine::expect_cleaned_up;

const IMAGE: &str = "ackproof/worker-java:test";

/// Builds the Java worker on the host, then an image with only its jars and a JRE.
fn build_image(context_dir: &Path) {
    let java_dir = Path::new("fixtures/workers/java").canonicalize().expect("the Java worker");
    let variants = load_manifest(&java_dir.join("worker.yaml")).expect("a manifest").variants();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let worker = runtime.block_on(build_worker(&variants[0], &java_dir)).expect("a build");
    let mut arguments = worker.command.iter();
    let jar_dir = arguments.find_map(|argument| argument.strip_suffix("/*")).expect("a class path");
    fs::create_dir(context_dir.join("jars")).expect("a directory");
    for jar in fs::read_dir(jar_dir).expect("jars") {
        let jar = jar.expect("a jar");
        fs::copy(jar.path(), context_dir.join("jars").join(jar.file_name())).expect("copied");
    }
    let dockerfile = "FROM ackproof/base-jre:25\nCOPY jars /jars\n";
    fs::write(context_dir.join("Dockerfile"), dockerfile).expect("written");
    let output = Command::new("docker").args(["build", "--tag", IMAGE]).arg(context_dir).output();
    let output = output.expect("docker runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Writes a manifest with the Java worker's clients, and an image instead of a toolchain.
fn write_manifest(worker_dir: &Path) {
    let original = fs::read_to_string("fixtures/workers/java/worker.yaml").expect("a manifest");
    let (_, clients) = original.split_once("\nclients:").expect("clients");
    // An image has one version of each client.
    let mut clients = clients.to_owned();
    while let Some(start) = clients.find("    others:") {
        let end = start + clients[start..].find(']').expect("the end of a list");
        clients.replace_range(start..=end, "");
    }
    let yaml = format!(
        "kind: worker\nname: boxed\nlanguage: java\nimage: \"{IMAGE}\"\n\
         run: [java, -XX:TieredStopAtLevel=1, -Xmx256m, -cp, \"/jars/*\", ackproof.Main]\n\
         clients:{clients}\n"
    );
    fs::write(worker_dir.join("worker.yaml"), yaml).expect("written");
}

#[test]
#[ignore = "needs a container engine"]
fn a_worker_in_a_container_is_killed_and_observed_like_any_other() {
    let worker_dir = tempfile::tempdir().expect("a temporary directory");
    build_image(worker_dir.path());
    write_manifest(worker_dir.path());
    let worker_path = worker_dir.path().to_str().expect("UTF-8");
    let filter = "id(at-least-once/sigkill-before-ack*)";
    let output = run(&["run", "suites", "--workers", worker_path, "--filter", filter]);
    let cells = output.expect_exit_code(0).cells();
    assert_eq!(cells.len(), 2, "{}", output.stdout);
    for cell in &cells {
        assert_eq!(cell["client"]["pin"], cell["client"]["attested"], "{cell:#}");
        let findings = cell["findings"].as_array().expect("findings");
        let proxy_check = findings.iter().find(|finding| finding["check"] == "links_only");
        let proxy_check = proxy_check.expect("links_only");
        assert!(proxy_check["examined"].as_u64() > Some(0), "no socket was seen: {proxy_check:#}");
    }
    let report = output.report();
    assert!(report["run"]["workers"][0]["peak_kib"].as_u64() > Some(1024), "{report:#}");
    expect_cleaned_up(&output);
}
