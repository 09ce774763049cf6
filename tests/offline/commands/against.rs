//! Tests the values of `try --against`, and the scenarios that they add. No test has an engine.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use super::output_dirs::{NO_ENGINE, files_below};
use crate::binary::{CliOutput, ackproof_command, collect_output, run};

const SERVICE: &str = "kind: service\nbroker: kafka\nmessage: '{event}'\n";
const COMMAND: &str = "command: ['true']\n";
const SAME_RESULTS: &str = "upgrade-same-results";
const ROLLING: [&str; 2] = ["upgrade-rolling", "upgrade-rollback-rolling"];
const KILLED: [&str; 2] = ["upgrade-killed", "upgrade-rollback-killed"];

/// A checkout with another in `old`, and a directory `bare` without a service file.
fn checkouts(new_keys: &str, old_keys: &str) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for name in ["old", "bare"] {
        fs::create_dir(root.path().join(name)).unwrap();
    }
    for (file, keys) in [("ackproof.yaml", new_keys), ("old/ackproof.yaml", old_keys)] {
        fs::write(root.path().join(file), format!("{SERVICE}{keys}")).unwrap();
    }
    root
}

fn try_in(dir: &Path, options: &str) -> CliOutput {
    let (mut command, out_dir) = ackproof_command(&["try", "--dir"]);
    command.arg(out_dir.path()).args(options.split_whitespace());
    collect_output(command.current_dir(dir).envs([NO_ENGINE]).output().unwrap(), out_dir)
}

fn expect_refusal(dir: &Path, options: &str, message: &str) {
    let output = try_in(dir, options);
    output.expect_exit_code(2);
    assert!(output.stderr.contains(message), "{options}: {}", output.stderr);
    assert!(!output.path("out/plan.json").exists(), "{options}");
}

fn upgrade_scenarios(dir: &Path, options: &str) -> Vec<String> {
    let output = try_in(dir, &format!("--list {options}"));
    output.expect_exit_code(0);
    let names = output.stdout.lines().filter_map(|line| line.split(' ').next());
    names.filter(|name| name.starts_with("upgrade-")).map(str::to_owned).collect()
}

#[test]
fn an_invalid_old_version_is_refused() {
    let root = checkouts(COMMAND, COMMAND);
    for (value, message) in [
        ("missing", "invalid --against `missing`: expected a directory"),
        ("ackproof.yaml", "invalid --against `ackproof.yaml`: expected a directory"),
        ("rdkafka=2.3.0", "invalid --against `rdkafka=2.3.0`: expected a directory"),
        ("cluster=", "invalid --against `cluster=`"),
        ("image= --image billing:2", "invalid --against `image=`"),
        ("image=billing:1", "the service runs on the host"),
        ("old --against bare", "invalid --against `bare`: name only one checkout"),
        ("kafka=", "the old version"),
        ("cluster=missing.yaml", "missing.yaml"),
    ] {
        expect_refusal(root.path(), &format!("--against {value}"), message);
    }
}

/// Otherwise the service would be compared with itself, and have no regression.
#[test]
fn a_version_of_the_other_broker_is_refused() {
    let root = checkouts(COMMAND, COMMAND);
    expect_refusal(root.path(), "--against pulsar=4.0.7", "invalid --against `pulsar=4.0.7`");
}

#[test]
fn a_mistake_in_the_old_checkout_is_refused() {
    for (old_keys, message) in [
        ("", "the old version: no service given"),
        ("command: ['true']\ntopik: orders\n", "old/ackproof.yaml:5"),
        ("command: [./billing]\n", "`./billing` not found"),
    ] {
        let root = checkouts(COMMAND, old_keys);
        // The old version must not find the program of the new one.
        fs::write(root.path().join("billing"), "").unwrap();
        expect_refusal(root.path(), "--against old", message);
    }
}

#[test]
fn it_works_with_a_quick_run_and_fail_fast_but_not_with_watch() {
    let root = checkouts(COMMAND, COMMAND);
    expect_refusal(root.path(), "--against old --watch", "cannot be used with");
    let output = try_in(root.path(), "--list --against old --quick --fail-fast");
    output.expect_exit_code(0);
    assert!(output.stdout.contains(SAME_RESULTS), "{}", output.stdout);
    assert!(!output.stdout.contains(ROLLING[0]), "{}", output.stdout);
}

#[test]
fn a_deployment_is_rehearsed_only_if_the_code_differs() {
    let root = checkouts(COMMAND, COMMAND);
    let all = [&[SAME_RESULTS][..], &ROLLING, &KILLED].concat();
    let without_rolling = [&[SAME_RESULTS][..], &KILLED].concat();
    for (options, expected) in [
        ("", Vec::new()),
        ("--against old", all.clone()),
        ("--against bare", all.clone()),
        ("--against old --against kafka=4.1.2", all.clone()),
        ("--against image=billing:1 --image billing:2", all),
        ("--against old --single-instance", without_rolling),
        ("--against kafka=4.1.2", vec![SAME_RESULTS]),
        ("--against postgres=15", vec![SAME_RESULTS]),
    ] {
        assert_eq!(upgrade_scenarios(root.path(), options), expected, "{options}");
    }
    let options = "--against kafka=4.1.2 --only upgrade-rolling";
    expect_refusal(root.path(), options, "unknown scenario `upgrade-rolling`");
}

#[test]
fn a_service_file_can_accept_a_change_but_names_no_old_version() {
    let accepting = checkouts(&format!("{COMMAND}accept: [payments.note, refunds]\n"), COMMAND);
    for options in ["--list", "--list --against old"] {
        let output = try_in(accepting.path(), options);
        output.expect_exit_code(0);
        assert!(!output.stderr.contains("except"), "{options}: {}", output.stderr);
    }
    let comparing = checkouts(&format!("{COMMAND}against: old\n"), COMMAND);
    expect_refusal(comparing.path(), "--list", "unknown key `against`");
}

#[test]
fn a_secret_of_the_old_checkout_reaches_no_output() {
    let secrets = "command: ['true', --password, FAKEflag4711]\n\
                   env: {API_TOKEN: FAKEtoken0815, CACHE: 'redis://app:FAKEurl2342@cache/0'}\n";
    let invalid = secrets.replace("env: {", "env: {URL: '{jdbc}', ");
    for (old_keys, options, exit_code) in [
        (secrets, "--list --against old", 0),
        (secrets, "--against old", 3),
        (invalid.as_str(), "--against old", 2),
    ] {
        let output = try_in(checkouts(COMMAND, old_keys).path(), options);
        output.expect_exit_code(exit_code);
        let files = files_below(output.out_dir.path());
        let written: String = files.iter().map(|path| fs::read_to_string(path).unwrap()).collect();
        let text = written + &output.stdout + &output.stderr;
        assert_eq!(text.lines().find(|line| line.contains("FAKE")), None, "{options}");
    }
}

#[test]
fn a_run_without_an_engine_compares_nothing_and_can_be_verified() {
    let output = try_in(checkouts(COMMAND, COMMAND).path(), "--against old");
    output.expect_exit_code(3);
    assert!(output.stdout.contains("INCOMPLETE COMPARISON against old"), "{}", output.stdout);
    let printed = format!("{}{}", output.stderr, output.stdout);
    assert!(printed.contains("INCONCLUSIVE: the servers could not be set up"), "{printed}");
    for internal in [" cell", "@kafka", "@pulsar"] {
        assert!(!printed.contains(internal), "{internal}: {printed}");
    }
    let report: Value = serde_json::from_str(&output.read_file("out/report.json")).unwrap();
    assert_eq!(report["cells"][0]["scenario"], "old/fault-free");
    assert_eq!(report["cells"][0]["cause"], "environment");
    let out = output.path("out");
    run(&["verify", out.to_str().unwrap()]).expect_exit_code(0);
}
