//! Tests the `docker run` command of the launcher. A stub of the Docker CLI prints it, so no
//! container engine is needed.

use std::fs;
use std::process::{Command, Output};

const STUBS: &str = r#"
docker() {
  case $1 in
    version) [ -n "$ENGINE" ] ;;
    info) echo "$ENGINE" ;;
    context) echo unix:///client.sock ;;
    run) echo 77 ;;
  esac
}
id() { echo 501; }
uname() { echo laptop; }
exec() { printf '%s|' "$@"; }
. "$0""#;

/// Runs it in a folder below a repository. `engine` has the engine's host name and options.
fn launch(engine: &str) -> Output {
    launch_with_env(engine, &[])
}

fn launch_with_env(engine: &str, variables: &[(&str, &str)]) -> Output {
    let parent = tempfile::tempdir().unwrap();
    for folder in ["my shop/.git", "my shop/deploy"] {
        fs::create_dir_all(parent.path().join(folder)).unwrap();
    }
    let mut bash = Command::new("bash");
    bash.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    bash.envs([("ENGINE", engine), ("TOKEN", "PRIVATE"), ("ACKPROOF_RUNNER_IMAGE", "runner")]);
    bash.envs(variables.iter().copied());
    bash.args(["-c", STUBS]).arg(fs::canonicalize("ci/runner/launcher").unwrap());
    bash.args(["try", "a *"]).current_dir(parent.path().join("my shop/deploy")).output().unwrap()
}

#[test]
fn an_engine_in_a_virtual_machine_gets_the_user_the_repository_and_the_variables() {
    let command = String::from_utf8(launch("docker-desktop []").stdout).unwrap();
    for expected in [
        "|--user|501:501|--group-add|77|--volume|/var/run/docker.sock:",
        "/my shop\"|--workdir|",
        "|--env|TOKEN|",
        "|runner|try|a *|",
    ] {
        assert!(command.contains(expected), "{expected}: {command}");
    }
    for unwanted in ["PRIVATE", "|PATH|", "--pid", "--tty"] {
        assert!(!command.contains(unwanted), "{unwanted}: {command}");
    }
}

#[test]
fn a_rootless_engine_gets_its_own_socket() {
    let command = String::from_utf8(launch("laptop [name=rootless]").stdout).unwrap();
    assert!(command.contains("|--user|0:0|--group-add|77|--volume|/client.sock:"), "{command}");
}

/// The variable is stable from 0.3.0.
#[test]
fn further_docker_options_are_split_and_precede_the_image() {
    let variables = [("ACKPROOF_DOCKER_OPTIONS", "-v /data:/data")];
    let command = String::from_utf8(launch_with_env("laptop []", &variables).stdout).unwrap();
    assert!(command.contains("|-v|/data:/data|runner|try|"), "{command}");
}

#[test]
fn a_stopped_engine_is_no_test_failure() {
    assert_eq!(launch("").status.code(), Some(3));
}
