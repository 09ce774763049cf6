//! Tests the runner as a user installs it: in an empty directory, without a checkout, a toolchain
//! or a container engine.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use ackproof::internals::{Lock, worker_manifests};
use serde_json::Value;
use tempfile::TempDir;

use super::output_dirs::read_json;
use crate::binary::{CliOutput, collect_output};

const RUNNER: &str = env!("CARGO_BIN_EXE_ackproof");
const CUSTOM_PINS: &str =
    "kind: pins\nsets:\n  current: {kafka: 4.2.0, pulsar: 4.1.0, postgres: 16}\n";

/// A user whose home directory is empty, and is also the working directory.
struct User {
    home: TempDir,
    runner: PathBuf,
}

impl User {
    fn new() -> Self {
        Self { home: tempfile::tempdir().unwrap(), runner: PathBuf::from(RUNNER) }
    }

    fn path(&self, relative: &str) -> PathBuf {
        self.home.path().join(relative)
    }

    fn run_with(&self, line: &str, variables: &[(&str, &str)], expected_code: i32) -> CliOutput {
        let raw_output = Command::new(&self.runner)
            .args(line.split(' '))
            .current_dir(self.home.path())
            .env_clear()
            .env("HOME", self.home.path())
            .env("PATH", self.path("no-tools"))
            .env("DOCKER_HOST", format!("unix://{}", self.path("no-engine").display()))
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        let output = collect_output(raw_output, tempfile::tempdir().unwrap());
        output.expect_exit_code(expected_code);
        output
    }

    fn run(&self, line: &str, expected_code: i32) -> CliOutput {
        self.run_with(line, &[], expected_code)
    }

    /// Exports the Rust worker with a `run` command that only saves its `hello` to a file.
    fn export_rust_worker(&self) {
        self.run("export rust", 0);
        let path = self.path("workers/rust/worker.yaml");
        let manifest = fs::read_to_string(&path).unwrap();
        let (before, after) = manifest.split_once(r#"run: ["{artifact}"]"#).unwrap();
        let hello = self.path("hello").display().to_string();
        let run = ["/bin/sh", "-c", r#""$0" </dev/null >"$1""#, "{artifact}", hello.as_str()];
        fs::write(&path, format!("{before}run: {run:?}{after}")).unwrap();
    }

    fn plan(&self, arguments: &str) -> Value {
        let output = self.run(format!("plan --json {arguments}").trim_end(), 0);
        serde_json::from_str(&output.stdout).unwrap()
    }
}

fn planned_workers(plan: &Value) -> Vec<&str> {
    let units = plan["units"].as_array().unwrap().iter();
    let names: BTreeSet<_> = units.map(|unit| unit["worker_manifest"].as_str().unwrap()).collect();
    names.into_iter().collect()
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "`{expected}` is missing from:\n{text}");
}

#[test]
fn run_defaults_to_the_official_quick_profile_and_the_rust_worker() {
    let user = User::new();
    let output = user.run("run", 3);
    assert_contains(&output.stderr, "using the built-in suites");
    assert_contains(&output.stderr, "using the built-in Rust worker (profile quick)");
    let plan = read_json(&user.path("ackproof-out/plan.json"));
    assert_eq!(plan["suite_hash"], ackproof::load(&["suites"]).hash());
    assert_eq!(planned_workers(&plan), ["rust"]);
}

#[test]
fn list_shows_the_built_in_scenarios_and_clients() {
    let user = User::new();
    assert_eq!(user.run("list", 0).stdout, crate::binary::run(&["list", "suites"]).stdout);
    assert_contains(&user.run("list --clients", 0).stdout, "kafkajs");
}

#[test]
fn missing_or_invalid_suites_are_not_replaced_by_the_built_in_ones() {
    let user = User::new();
    assert_contains(&user.run("plan suites", 2).stderr, "unreadable-file");
    symlink("shared", user.path("suites")).unwrap();
    assert_contains(&user.run("plan", 2).stderr, "unreadable-file");
    user.run("export pins shared", 0);
    fs::write(user.path("shared/mine.yaml"), "kind: suit\n").unwrap();
    assert_contains(&user.run("plan", 2).stderr, "unknown-kind");
}

#[test]
fn a_local_deviations_file_accepts_what_the_built_in_or_exported_suites_explain() {
    let user = User::new();
    let known_issues = |paths: &str| {
        let plan = user.plan(&format!("--filter id(findings/nack-in-batch) {paths}"));
        assert_eq!(planned_workers(&plan), ["rust"]);
        plan["cells"][0]["known"].as_array().unwrap().clone()
    };
    let accepted_count = |paths: &str| {
        known_issues(paths).iter().filter(|issue| issue["expires"].is_string()).count()
    };
    assert_eq!((known_issues("").len(), accepted_count("")), (2, 0));

    let file = "---\nkind: deviations\ndeviations:\n\
        - {scenarios: [findings/nack-in-batch], check: effects, reason: a batch,\n   \
        for: {client: pulsar, versions: '<=6.9.1'}, url: 'https://issues.example.org/1',\n   \
        expires: 2027-01-01, occurs: always}\n";
    fs::write(user.path("deviations.yaml"), file).unwrap();
    assert_eq!((accepted_count(""), accepted_count("deviations.yaml")), (1, 1));
    user.run("validate", 0);
    user.run("export suites", 0);
    assert_eq!((accepted_count(""), accepted_count("suites")), (1, 0));
}

#[test]
fn workers_are_selected_by_name_or_by_their_path_in_a_checkout() {
    let user = User::new();
    user.run("init", 0);
    fs::create_dir(user.path("java")).unwrap();
    assert_eq!(planned_workers(&user.plan("")), ["rust"]);
    assert_eq!(planned_workers(&user.plan("--workers java")), ["java"]);
    assert_eq!(planned_workers(&user.plan("--workers fixtures/workers/go")), ["go"]);
    assert_eq!(planned_workers(&user.plan("--filter client(kafkajs)")), ["node"]);
    assert_eq!(
        planned_workers(&user.plan("--workers all")),
        ["go", "java", "node", "python", "rust"]
    );
    assert_contains(&user.run("plan --workers jvaa", 2).stderr, "go, java, node, python, rust");
    user.run("export python java", 0);
    assert_eq!(planned_workers(&user.plan("--workers java")), ["python"], "a local worker wins");
}

#[test]
fn a_pins_file_alone_replaces_the_versions_of_the_built_in_suites() {
    let user = User::new();
    for (file, line) in [("production.yaml", "plan production.yaml"), ("pins.yaml", "plan")] {
        fs::write(user.path(file), CUSTOM_PINS).unwrap();
        let output = user.run(line, 0);
        assert_contains(&output.stderr, &format!("built-in suites with the pins in {file}"));
        assert!(!output.stderr.contains("warning"), "{}", output.stderr);
        assert_contains(&output.stdout, "sigkill-before-ack@kafka-4.2.0");
    }
    assert_contains(&user.run("plan --set previous", 2).stderr, "`previous`");
    assert_contains(&user.run("plan --filter property(upgrade)", 0).stdout, "upgrade/");
}

#[test]
fn only_editable_suites_must_have_a_pin_for_each_version_range() {
    let user = User::new();
    let old = "kind: pins\nsets:\n  current: {kafka: 3.9.1, pulsar: 3.0.9, postgres: 14}\n";
    fs::write(user.path("pins.yaml"), old).unwrap();
    assert_contains(&user.run("plan", 0).stdout, "@kafka-3.9.1");
    user.run("export suites", 0);
    fs::write(user.path("suites/pins.yaml"), old).unwrap();
    assert_contains(&user.run("plan", 2).stderr, "range-not-pinned");
}

#[test]
fn exported_suites_are_valid_with_one_exported_worker() {
    let user = User::new();
    user.run("export suites", 0);
    user.run("export rust", 0);
    assert_contains(&user.run("validate --workers workers/rust", 0).stdout, "no problems");
    let hash = ackproof::load(&["suites"]).hash();
    assert_eq!(user.plan("--workers workers/rust")["suite_hash"], hash);
    let script = fs::metadata(user.path("workers/rust/build.sh")).unwrap();
    assert_ne!(script.permissions().mode() & 0o100, 0);
}

#[test]
fn the_shipped_lock_matches_every_built_in_worker() {
    let user = User::new();
    user.run("export suites", 0);
    let lock = Lock::read(&user.path("suites/pins.lock")).unwrap();
    for name in ["go", "java", "node", "python", "rust"] {
        user.run(&format!("export {name} {name}"), 0);
        let manifests = worker_manifests(&user.path(name), "--workers").unwrap();
        let (manifest, folder) = &manifests[0];
        let hash = ackproof::internals::lock_files_hash(manifest, folder).unwrap();
        assert_eq!(hash, lock.workers[name].lock_files, "{name}");
    }
}

#[test]
fn export_never_overwrites() {
    let user = User::new();
    fs::create_dir(user.path("mine")).unwrap();
    fs::write(user.path("mine/pins.yaml"), "mine").unwrap();
    for item in ["suites", "pins", "java"] {
        assert_contains(&user.run(&format!("export {item} mine"), 2).stderr, "never overwrites");
    }
    assert_contains(&user.run("export pins mine", 2).stderr, "the file already exists");
    assert_eq!(fs::read_dir(user.path("mine")).unwrap().count(), 1);
    assert_eq!(fs::read_to_string(user.path("mine/pins.yaml")).unwrap(), "mine");
}

#[test]
fn the_built_in_lock_is_not_rewritten() {
    assert_contains(&User::new().run("images --lock", 2).stderr, "ackproof export pins");
}

#[test]
fn ackproof_root_replaces_the_built_in_files() {
    let user = User::new();
    let root = [("ACKPROOF_ROOT", "checkout")];
    assert_contains(&user.run_with("list", &root, 2).stderr, "ACKPROOF_ROOT");
    user.run("init checkout/suites", 0);
    fs::create_dir_all(user.path("checkout/ci/images")).unwrap();
    let listed = user.run_with("list", &root, 0).stdout;
    assert_eq!(listed, user.run("list checkout/suites", 0).stdout);
}

#[test]
fn an_unusable_cache_is_reported_with_its_fix() {
    let user = User::new();
    fs::write(user.path(".cache"), "not a directory").unwrap();
    assert_contains(&user.run("list", 2).stderr, "set ACKPROOF_CACHE to a writable directory");
}

#[test]
fn the_rust_worker_needs_cargo_only_after_its_sources_change() {
    let mut user = User::new();
    user.runner = user.path("linked-runner");
    symlink(RUNNER, &user.runner).unwrap();
    user.export_rust_worker();
    // The probe fails because the output goes to the file.
    user.run("validate --worker workers/rust", 1);
    let hello = read_json(&user.path("hello"));
    assert_eq!(hello["clients"]["kafka"]["version"], env!("LOCKED_RDKAFKA"));
    fs::write(user.path("workers/rust/src/main.rs"), "fn main() {}\n").unwrap();
    assert_contains(&user.run("validate --worker workers/rust", 3).stderr, "cannot run cargo");
}

#[test]
fn a_missing_or_stale_worker_executable_is_not_used() {
    let bin = tempfile::tempdir_in(Path::new(RUNNER).parent().unwrap()).unwrap();
    let user = User { runner: bin.path().join("ackproof"), ..User::new() };
    fs::hard_link(RUNNER, &user.runner).unwrap();
    user.export_rust_worker();
    let missing = user.run("validate --worker workers/rust", 3);
    assert_contains(&missing.stderr, "install ackproof and ackproof-worker together");
    symlink("/bin/true", bin.path().join("ackproof-worker")).unwrap();
    let stale = user.run("validate --worker workers/rust", 3);
    assert_contains(&stale.stderr, "a different build of ackproof");
    assert_contains(&stale.stderr, "cannot run cargo");
}

#[test]
fn the_worker_of_a_pinned_library_is_selected_by_default() {
    let user = User::new();
    let pins = "kind: pins\nclients:\n  old: {kafka-clients: 4.1.2}\n";
    fs::write(user.path("pins.yaml"), pins).unwrap();
    let output = user.run("plan --clients old", 0);
    assert_contains(&output.stdout, "+kafka-clients-4.1.2");
    assert_contains(&output.stderr, "using the built-in workers java, rust (");
    assert_eq!(planned_workers(&user.plan("")), ["rust"]);
    let refused = user.run("plan --clients old --workers rust", 2);
    assert_contains(&refused.stderr, "no selected worker has kafka-clients");
}

#[test]
fn the_current_client_set_is_the_default() {
    let user = User::new();
    let pins = "kind: pins\nclients:\n  current: {kafka-clients: 4.1.2}\n  stock: {}\n";
    fs::write(user.path("pins.yaml"), pins).unwrap();
    assert_contains(&user.run("plan", 0).stdout, "+kafka-clients-4.1.2");
    assert_eq!(planned_workers(&user.plan("--clients stock")), ["rust"]);
    let narrowed = user.run("plan --workers rust", 0);
    assert_contains(&narrowed.stderr, "no selected worker has kafka-clients");
}

#[test]
fn validate_defaults_to_a_local_pins_file() {
    let user = User::new();
    assert_contains(&user.run("validate", 2).stdout, "unreadable-file");
    fs::write(user.path("pins.yaml"), CUSTOM_PINS).unwrap();
    assert_contains(&user.run("validate", 0).stdout, "1 file: no problems");
}

#[test]
fn an_exported_worker_comes_with_its_schema() {
    let user = User::new();
    for name in ["example", "java"] {
        user.run(&format!("export {name} {name}"), 0);
        user.run(&format!("validate {name}/worker.yaml"), 0);
        let manifest = fs::read_to_string(user.path(name).join("worker.yaml")).unwrap();
        let (_, schema) = manifest.lines().next().unwrap().split_once("$schema=").unwrap();
        assert!(user.path(name).join(schema).is_file(), "{schema}");
    }
}
