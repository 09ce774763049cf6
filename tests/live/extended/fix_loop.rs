//! Follows a user who finds a bug under `try --watch`, breaks the service, and then fixes it.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::binary::{ackproof_command, run};
use crate::consumers::path_with_python;
use crate::engine::{docker, list_run_ids};
use crate::signals::{take_stderr, wait_for_line};

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/services/fix-loop");

/// After a failed assertion, the runner would otherwise watch for ever.
struct Runner(Child);

impl Drop for Runner {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).expect("a file")).expect("JSON")
}

#[test]
#[ignore = "needs a container engine"]
fn a_fix_is_confirmed_on_the_same_servers() {
    let (mut command, project) =
        ackproof_command(&["try", "--watch", "--only", "killed-after-commit-1"]);
    let path = |name: &str| project.path().join(name);
    for name in ["ackproof.yaml", "schema.sql", "service.py"] {
        fs::copy(Path::new(FIXTURE).join(name), path(name)).expect("a copy");
    }
    let settings = fs::read_to_string(path("ackproof.yaml")).expect("a service file");
    let edit = |old: &str, new: &str| {
        fs::write(path("ackproof.yaml"), settings.replace(old, new)).expect("an edit");
    };
    command.current_dir(project.path()).env("PATH", path_with_python());
    let mut runner = Runner(command.stderr(Stdio::piped()).spawn().expect("ackproof starts"));
    let mut progress = take_stderr(&mut runner.0);
    let mut next_report = || {
        wait_for_line(&mut progress, &["watching for changes"]);
        read_json(&path("ackproof-try/out/report.json"))
    };
    let last_failed = || read_json(&path("ackproof-try/last-failed.json"))["scenarios"].clone();
    // The id of each run has the runner's process id.
    let process = format!("-{:x}-", runner.0.id());
    let containers = || docker(&["ps", "--quiet", "--filter", &format!("name={process}")]);

    let faulty = next_report();
    assert_eq!(faulty["cells"][0]["outcome"], "fail", "{faulty:#}");
    assert_eq!(last_failed(), json!({"killed-after-commit-payments": "fail"}));
    let servers = containers();
    assert!(!servers.is_empty());

    edit("service.py", "missing.py");
    assert_eq!(next_report()["cells"][0]["outcome"], "inconclusive");
    assert_eq!(read_json(&path("ackproof-try/out/previous-run/report.json")), faulty);

    edit("two-commits", "one-commit");
    let fixed = next_report();
    let cells = fixed["cells"].as_array().expect("a list");
    assert!(cells.iter().any(|cell| cell["scenario"] == "try/killed-after-commit"), "{fixed:#}");
    assert!(cells.iter().all(|cell| cell["outcome"] == "pass"), "{fixed:#}");
    assert_eq!(last_failed(), json!({}));
    assert!(!path("ackproof-try/out/previous-run").exists());
    assert_eq!(containers(), servers);
    run(&["verify", path("ackproof-try/out").to_str().expect("UTF-8")]).expect_exit_code(0);

    let pid = Pid::from_raw(runner.0.id().try_into().expect("a process id"));
    kill(pid, Signal::SIGINT).expect("a signal");
    assert_eq!(runner.0.wait().expect("ackproof exits").code(), Some(130));
    assert!(!list_run_ids().iter().any(|id| id.contains(&process)));
}
