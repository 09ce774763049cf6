//! Creates a temporary user project with a suite and pins, and runs `ackproof` inside it.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use ackproof::Problem;
use ackproof::internals::validate_command;
use serde_json::Value;
use tempfile::TempDir;

/// One scenario that is written out in full, so that no default is filled in.
pub const FULL_SUITE: &str = include_str!("../../../fixtures/suites/valid/smallest.yaml");
/// One scenario that relies on the defaults.
pub const SHORT_SUITE: &str = include_str!("../../../fixtures/suites/short/sigkill.yaml");
/// These differ from the built-in pins, so a test notices which ones are used.
pub const PINS: &str =
    "kind: pins\nsets:\n  current: {kafka: 4.2.0, pulsar: 4.1.0, postgres: 16}\n";

pub struct Project(TempDir);

impl Project {
    pub fn new(suite: impl AsRef<[u8]>) -> Self {
        Self(tempfile::tempdir().unwrap())
            .with_file("pins.yaml", PINS)
            .with_file("suite.yaml", suite)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn with_file(self, name: &str, content: impl AsRef<[u8]>) -> Self {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
        self
    }

    pub fn without_file(self, name: &str) -> Self {
        fs::remove_file(self.path(name)).unwrap();
        self
    }

    /// Standard output and standard error of a command that must succeed.
    pub fn run(&self, line: &str) -> (String, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
        command.env("ACKPROOF_ROOT", env!("CARGO_MANIFEST_DIR")).env("ACKPROOF_WORKERS", "rust");
        let output = command.current_dir(self.0.path()).args(line.split(' ')).output().unwrap();
        let stdout = String::from_utf8(output.stdout).unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{line}: {stdout}{stderr}");
        (stdout, stderr)
    }

    /// The plan without the hash of the files.
    pub fn plan(&self, arguments: &str) -> Value {
        let (json, _) = self.run(&format!("plan --json {arguments}"));
        let mut plan: Value = serde_json::from_str(&json).unwrap();
        plan["suite_hash"] = Value::Null;
        plan
    }

    pub fn cell_count(&self) -> usize {
        self.plan(".")["cells"].as_array().unwrap().len()
    }

    /// Validates the project, which must have exactly one problem.
    pub fn only_problem(&self) -> Problem {
        let mut validation = validate_command(&[self.0.path()]);
        assert_eq!(validation.problems.len(), 1, "{}", validation.text());
        validation.problems.remove(0)
    }
}

/// Replaces every `from`, which must occur in the text.
pub fn edited(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "{from}");
    text.replace(from, to)
}
