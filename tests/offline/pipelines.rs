//! Tests the CI templates, and their script with stubs of Cargo and of the scripts that it calls.

use std::fs;
use std::path::Path;
use std::process::Command;

use globset::Glob;
use serde_json::Value;

/// Replaces `ci/prepare.sh`. Its Cargo builds an ackproof that exits with 7.
const STUBS: &str = r#"
prepare() { "$@"; }
jq() { :; }
cargo() {
  if [ "$1" = fetch ]; then return "$FETCH_CODE"; fi
  echo "cargo runs in $PWD with $CARGO_HOME"
  while [ "$1" != --target-dir ]; do shift; done
  [[ $2 == /* ]] || return 1
  mkdir -p "$2/debug"
  printf '#!/bin/sh\necho "ackproof runs in $(pwd -P)"\nexit 7\n' >"$2/debug/ackproof"
  chmod +x "$2/debug/ackproof"
}
"#;

/// Runs `ci/pipelines/run` in a repository that has ackproof as a submodule. Returns the standard
/// output and the step's outputs, with `REPO` for the repository's path.
fn run_script(argument: &str, expected_code: i32) -> String {
    run_with_fetch_code(argument, expected_code, "0")
}

fn run_with_fetch_code(argument: &str, expected_code: i32, fetch_code: &str) -> String {
    let dir = tempfile::tempdir().unwrap();
    let repository = dir.path().canonicalize().unwrap();
    let scripts = repository.join("ackproof/ci");
    fs::create_dir_all(scripts.join("pipelines")).unwrap();
    for name in ["lib.sh", "pipelines/run"] {
        fs::copy(Path::new("ci").join(name), scripts.join(name)).unwrap();
    }
    fs::write(scripts.join("prepare.sh"), STUBS).unwrap();
    // A child writes the executable, because another test's fork could keep it open for writing.
    let script = r#"echo '#!/bin/sh' >ackproof/ci/prerequisites
        chmod +x ackproof/ci/prerequisites
        bash ackproof/ci/pipelines/run "$0""#;
    let outputs = repository.join("outputs");
    let mut bash = Command::new("bash");
    bash.args(["-c", script, argument]).current_dir(&repository);
    bash.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    bash.env("HOME", &repository).env("GITHUB_OUTPUT", &outputs);
    bash.env("CARGO_HOME", "cargo").env("CARGO_TARGET_DIR", "build").env("FETCH_CODE", fetch_code);
    let output = bash.output().unwrap();
    assert_eq!(output.status.code(), Some(expected_code), "{output:?}");
    let mut text = String::from_utf8(output.stdout).unwrap();
    text.push_str(&fs::read_to_string(outputs).unwrap());
    text.replace(repository.to_str().unwrap(), "REPO")
}

#[test]
fn cargo_runs_outside_the_repository_and_ackproof_inside_it() {
    for argument in ["suites", "--try", "--merge", "--audit"] {
        let text = run_script(argument, 7);
        let expected = "cargo runs in / with REPO/cargo\nackproof runs in REPO\n";
        assert!(text.starts_with(expected), "{argument}: {text}");
    }
}

#[test]
fn cargo_runs_inside_a_repository_whose_mirror_it_needs() {
    let text = run_with_fetch_code("suites", 7, "101");
    assert!(
        text.starts_with("cargo runs in REPO with REPO/cargo\nackproof runs in REPO\n"),
        "{text}"
    );
}

#[test]
fn a_build_alone_runs_nothing_and_has_no_artifact() {
    assert_eq!(run_script("--build", 0), "cargo runs in / with REPO/cargo\nbuilt=true\n");
}

#[test]
fn the_cache_is_saved_after_a_failed_run() {
    assert!(run_script("--try", 7).contains("\nbuilt=true\n"));
    let action = fs::read_to_string("ci/pipelines/github/action.yml").unwrap();
    let step = |name: &str| action.split("\n    - ").find(|step| step.contains(name)).unwrap();
    let [restore, save] = ["actions/cache/restore@", "actions/cache/save@"].map(step);
    assert!(save.contains("!cancelled() && steps.run.outputs.built"), "{save}");
    // An entry is restored only for the very paths that it was saved with.
    let [restored_paths, saved_paths] = [restore, save]
        .map(|step| step.split_once("path:").unwrap().1.split_once("key:").unwrap().0);
    assert_eq!(restored_paths, saved_paths);
}

/// A pull request cannot read the cache of another.
#[test]
fn every_workflow_also_runs_on_the_default_branch() {
    let folders = fs::read_dir("ci/pipelines").unwrap();
    let paths = folders.map(|folder| folder.unwrap().path().join("workflow.yml"));
    let workflows = Vec::from_iter(paths.filter(|path| path.is_file()));
    assert!(workflows.len() >= 5, "{workflows:?}");
    for path in workflows {
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains("\non: [push") || text.contains("\n  schedule:"), "{path:?}");
    }
}

fn workflow(name: &str) -> Value {
    let text = fs::read_to_string(format!("ci/pipelines/{name}/workflow.yml")).unwrap();
    serde_saphyr::from_str(&text).unwrap()
}

#[test]
fn an_update_of_any_dependency_file_is_audited() {
    let files = "requirements.txt requirements/prod.txt dev-requirements.in constraints.txt \
        uv.lock poetry.lock pdm.lock pylock.toml pyproject.toml go.mod package-lock.json \
        package.json Cargo.lock Cargo.toml gradle.lockfile build.gradle.kts pom.xml bom.json \
        sbom.xml app.cdx.json compose.yaml docker-compose.override.yml pins.yaml ackproof.yaml";
    let [audit, upgrade] = ["audit", "upgrade"].map(workflow);
    assert_eq!(audit["on"]["pull_request"], upgrade["on"]["pull_request"]);
    assert_eq!(audit["jobs"]["audit"], upgrade["jobs"]["audit"]);
    let patterns = audit["on"]["pull_request"]["paths"].as_array().unwrap().iter();
    let globs = patterns.map(|pattern| Glob::new(pattern.as_str().unwrap()).unwrap());
    let matchers = Vec::from_iter(globs.map(|glob| glob.compile_matcher()));
    for path in files.split(' ').flat_map(|file| [file.to_owned(), format!("billing/{file}")]) {
        assert!(matchers.iter().any(|matcher| matcher.is_match(&path)), "{path}");
    }
}

#[test]
fn only_a_job_without_the_users_code_can_write() {
    for template in ["audit", "upgrade"].map(workflow) {
        assert_eq!(template["permissions"], serde_json::json!({"contents": "read"}));
        for (name, job) in template["jobs"].as_object().unwrap() {
            assert_eq!(job.get("permissions").is_some(), name == "comment", "{name}");
        }
        let steps = template["jobs"]["comment"]["steps"].as_array().unwrap();
        let mut actions = steps.iter().filter_map(|step| step["uses"].as_str());
        assert!(actions.all(|action| action.starts_with("actions/download-artifact@")));
    }
}

/// The comment that the upgrade workflow posts if its jobs have left these reports.
fn comment_for(reports: &[(&str, &str)]) -> String {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("reports")).unwrap();
    for (name, text) in reports {
        fs::write(dir.path().join("reports").join(name), text).unwrap();
    }
    let template = workflow("upgrade");
    let step = &template["jobs"]["comment"]["steps"][1];
    assert_eq!(step["run"], workflow("audit")["jobs"]["comment"]["steps"][1]["run"]);
    let script = format!("gh() {{ cat \"${{@: -1}}\"; }}\n{}", step["run"].as_str().unwrap());
    let mut bash = Command::new("bash");
    bash.args(["-ec", &script]).current_dir(dir.path());
    let output = bash.env("REPORTS", step["env"]["REPORTS"].as_str().unwrap()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_comment_has_the_audit_first_and_names_a_missing_report() {
    let long_summary = "a finding\n".repeat(10_000);
    let comment = comment_for(&[("summary.md", &long_summary), ("audit.md", "1.0 → 2.0\n")]);
    assert!(comment.contains("\n1.0 → 2.0\n\na finding\n") && comment.len() <= 60_000);
    let comment = comment_for(&[("audit.md", "1.0 → 2.0\n")]);
    assert!(comment.contains("1.0 → 2.0\n\n**summary.md is missing"), "{comment}");
    let comment = comment_for(&[("summary.md", "a finding\n")]);
    assert!(comment.contains("audit.md is missing") && comment.ends_with("a finding\n"));
}
