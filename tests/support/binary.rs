//! Runs the `ackproof` binary, and reads its output and reports.

// Each test binary uses a part of this module.
#![allow(dead_code)]

use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

/// The result of an `ackproof` process that has exited.
pub struct CliOutput {
    /// -1 if a signal killed the process.
    pub exit_code: i32,
    pub stdout: String,
    pub stderr: String,
    /// The `--out` directory, with the reports and histories.
    pub out_dir: TempDir,
}

/// Builds a command with a fresh output directory, because two runs cannot share one.
pub fn ackproof_command(arguments: &[&str]) -> (Command, TempDir) {
    let out_dir = tempfile::tempdir().expect("a temporary directory");
    let mut ackproof = Command::new(env!("CARGO_BIN_EXE_ackproof"));
    ackproof.current_dir(env!("CARGO_MANIFEST_DIR")).stdin(Stdio::null());
    // One worker is enough to test the runner. Tests of other clients pass `--workers`.
    ackproof.args(arguments).env("ACKPROOF_WORKERS", "fixtures/workers/rust");
    let has_out = matches!(arguments.first(), Some(&"run" | &"sweep" | &"rerun" | &"bisect"));
    if has_out && !arguments.contains(&"--out") {
        ackproof.arg("--out").arg(out_dir.path());
    }
    (ackproof, out_dir)
}

/// Runs `ackproof` and waits for it to exit.
pub fn run(arguments: &[&str]) -> CliOutput {
    run_with_env(arguments, &[])
}

pub fn run_with_env(arguments: &[&str], variables: &[(&str, &str)]) -> CliOutput {
    let (mut ackproof, out_dir) = ackproof_command(arguments);
    ackproof.envs(variables.iter().copied());
    collect_output(ackproof.output().expect("ackproof runs"), out_dir)
}

/// Starts `ackproof` without waiting for it. A `run` prints detailed progress to wait on.
pub fn spawn_ackproof(arguments: &[&str]) -> (Child, TempDir) {
    let (mut ackproof, out_dir) = ackproof_command(arguments);
    if arguments.first() == Some(&"run") {
        ackproof.arg("--verbose");
    }
    ackproof.stdout(Stdio::piped()).stderr(Stdio::piped());
    (ackproof.spawn().expect("ackproof starts"), out_dir)
}

/// Wraps the output of a process that the test ran itself, and its output directory.
pub fn collect_output(output: Output, directory: TempDir) -> CliOutput {
    CliOutput {
        exit_code: output.status.code().unwrap_or(-1),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        out_dir: directory,
    }
}

impl CliOutput {
    pub fn expect_exit_code(&self, expected: i32) -> &Self {
        assert_eq!(self.exit_code, expected, "stdout:\n{}\nstderr:\n{}", self.stdout, self.stderr);
        self
    }

    /// The path of a file in the output directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.out_dir.path().join(name)
    }

    /// Reads a file in the output directory.
    pub fn read_file(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub fn report(&self) -> Value {
        serde_json::from_str(&self.read_file("report.json")).expect("report.json is JSON")
    }

    pub fn cells(&self) -> Vec<Value> {
        self.report()["cells"].as_array().expect("cells").clone()
    }

    /// All cells of the report in a subdirectory, such as `out` after `try` or `chaos`.
    pub fn cells_in(&self, directory: &str) -> Vec<Value> {
        let json = self.read_file(&format!("{directory}/report.json"));
        let report: Value = serde_json::from_str(&json).expect("report.json is JSON");
        report["cells"].as_array().expect("cells").clone()
    }

    /// The only cell whose id starts with `id_prefix`.
    pub fn cell(&self, id_prefix: &str) -> Value {
        let mut matching = self
            .cells()
            .into_iter()
            .filter(|cell| cell["id"].as_str().is_some_and(|id| id.starts_with(id_prefix)));
        let cell = matching.next().unwrap_or_else(|| panic!("no cell {id_prefix}"));
        assert!(matching.next().is_none(), "more than one cell {id_prefix}");
        cell
    }

    /// Asserts that `junit.xml` is well-formed XML 1.0.
    pub fn expect_well_formed_junit(&self) -> &Self {
        let xml = self.read_file("junit.xml");
        let mut reader = quick_xml::Reader::from_str(&xml);
        loop {
            match reader.read_event() {
                Ok(quick_xml::events::Event::Eof) => break,
                Ok(_) => {}
                Err(error) => panic!("junit.xml: {error}"),
            }
        }
        let is_legal = |c: char| {
            matches!(c, '\t' | '\n' | '\r' | '\u{20}'..='\u{d7ff}'
            | '\u{e000}'..='\u{fffd}' | '\u{10000}'..='\u{10ffff}')
        };
        assert!(xml.chars().all(is_legal), "junit.xml contains characters that XML 1.0 forbids");
        self
    }

    /// Asserts that `ackproof verify` accepts the output directory.
    pub(crate) fn expect_verified(&self) {
        run(&["verify", self.out_dir.path().to_str().expect("UTF-8")]).expect_exit_code(0);
    }
}
