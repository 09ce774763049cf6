//! Checks the verdicts on the Compose example, and that a Compose service reaches the unit's
//! servers but no listener on the host. `ci/checks/services` runs the example with each bug.

use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use serde_json::{Value, json};

use super::binary::{CliOutput, ackproof_command, collect_output};
use super::engine::{docker, has_image, resources_of_run};
use super::try_and_chaos::{expect_cell, run_line, verified_cells};

const NOTE: &str = "zK4q9Xw2Lm7Tp1Vb";

fn text_below(folder: &Path) -> String {
    let mut text = String::new();
    for entry in std::fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            text += &text_below(&path);
        } else {
            text += &String::from_utf8_lossy(&std::fs::read(&path).expect("a file"));
        }
    }
    text
}

/// An image with Bash that needs no registry if the local server images are used.
fn base_image() -> &'static str {
    let local = "ackproof/base:bookworm";
    if has_image(local) { local } else { "postgres:19" }
}

/// The host's address on the default bridge. It is read from a container, because an engine lists
/// no gateway for a bridge that it has created since its last start.
fn host_address() -> String {
    let alias = "--add-host=gateway:host-gateway";
    let entry = docker(&[
        "run",
        "--rm",
        alias,
        "--entrypoint",
        "getent",
        base_image(),
        "ahostsv4",
        "gateway",
    ]);
    entry.split_whitespace().next().expect("an address").to_owned()
}

fn expect_cleaned_up(output: &CliOutput) {
    let report: Value = serde_json::from_str(&output.read_file("out/report.json")).expect("JSON");
    assert_eq!(resources_of_run(report["run"]["id"].as_str().expect("an id")), [""; 0]);
}

mod extended {
    use super::*;

    /// The bug sets a marker in Valkey first: a duplicate is harmless, but a crash loses the order.
    #[test]
    #[ignore = "needs a container engine"]
    fn the_compose_example_fails_only_where_its_bug_matters() {
        let (mut runner, out_dir) =
            ackproof_command(&["try", "--workers", "rust", "--settle", "1"]);
        runner
            .args(["--only", "published-twice,killed-before-commit", "--dir"])
            .arg(out_dir.path());
        runner.current_dir("fixtures/services/compose").env("BUG", "claim-before-write");
        if has_image("ackproof/example-python") {
            runner.args(["--compose", "compose.yaml", "--compose", "compose.local.yaml"]);
            runner.args(["--service", "billing"]);
        }
        let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
        let cells = verified_cells(&output, 1);
        expect_cell(&cells, "try/published-twice", "pass", &[]);
        let crash = expect_cell(&cells, "try/killed-before-commit", "fail", &["interaction"]);
        assert_eq!(crash["marks"]["lost"], json!(["e-0007"]), "{crash:#}");
        assert!(crash["reason"].to_string().contains("has 0 rows"), "{crash:#}");
        expect_cleaned_up(&output);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_compose_service_reaches_its_servers_but_not_the_host() {
        // The host's address on the unit's network is not known in advance.
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)).expect("a port");
        let port = listener.local_addr().expect("an address").port().to_string();
        let host = host_address();
        // As a control, an ordinary container reaches the listener.
        let connect = format!(": >/dev/tcp/{host}/{port}");
        docker(&["run", "--rm", "--entrypoint", "bash", base_image(), "-c", &connect]);
        listener.set_nonblocking(true).expect("non-blocking");
        listener.accept().expect("the control's connection");

        let line = "try --compose fixtures/testdata/compose-isolation/compose.yaml --service app";
        let variables = [
            ("BASE", base_image()),
            ("LISTENER_HOST", host.as_str()),
            ("LISTENER_PORT", port.as_str()),
            ("NOTE", NOTE),
        ];
        let output = run_line(line, &variables);

        // The service exits without subscribing, which is inconclusive.
        output.expect_exit_code(3);
        let logs = text_below(&output.path("out/logs"));
        for line in ["job done", "broker open", "database open", "note ***"] {
            assert!(logs.contains(line), "{line}: {logs}");
        }
        assert!(logs.contains("pid 1 of daemon in /usr/sbin"), "{logs}");
        assert!(logs.contains("write survived a restart"), "{logs}");
        for name in ["written", ".venv"] {
            assert!(
                !Path::new("fixtures/testdata/compose-isolation").join(name).exists(),
                "{name}"
            );
        }
        for address in ["bridge", "gateway", "alias", "loopback"] {
            assert!(logs.contains(&format!("{address} closed")), "{address}: {logs}");
        }
        assert!(listener.accept().is_err(), "the service has reached the host");
        assert!(!text_below(output.out_dir.path()).contains(NOTE) && !output.stdout.contains(NOTE));
        expect_cleaned_up(&output);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_rate_limit_in_valkey_may_differ() {
        let scenario = "error-commit-valkey-seen";
        let (mut runner, out_dir) =
            ackproof_command(&["try", "--workers", "rust", "--settle", "1"]);
        runner.args(["--only", scenario, "--dir"]).arg(out_dir.path());
        runner.current_dir("fixtures/services/valkey-rate-limit");
        let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
        let cells = verified_cells(&output, 0);
        expect_cell(&cells, &format!("try/{scenario}"), "pass", &["interaction"]);
        assert!(output.read_file("out/report.json").contains("valkey.attempts was not judged"));
        expect_cleaned_up(&output);
    }
}
