//! Tests the scripts that build and start the server images. Stubs of their tools print the command
//! that a script would run, so no container engine is needed.

use std::fs;
use std::process::{Command, Output};

/// Sources `script` in bash after `prelude`, with the arguments and only the variable `PATH`.
fn source(prelude: &str, script: &str, arguments: &[&str]) -> Output {
    let mut bash = Command::new("bash");
    bash.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
    bash.arg("-c").arg(format!("{prelude}\n. \"$0\"")).arg(script).args(arguments);
    bash.output().unwrap()
}

fn printed_command(output: &Output) -> Vec<String> {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).split_whitespace().map(str::to_owned).collect()
}

/// The command with which the local image of this version starts its broker.
fn pulsar_command(version: &str, prelude: &str) -> Vec<String> {
    let home = tempfile::tempdir().unwrap();
    for folder in ["bin", "lib"] {
        fs::create_dir(home.path().join(folder)).unwrap();
    }
    fs::write(home.path().join(format!("lib/pulsar-broker-{version}.jar")), "").unwrap();
    let script = home.path().join("bin/pulsar");
    fs::copy("ci/images/pulsar/bin/pulsar", &script).unwrap();
    let prelude = format!("exec() {{ echo \"$@\"; }}; {prelude}");
    printed_command(&source(&prelude, script.to_str().unwrap(), &["standalone"]))
}

fn has_flag(command: &[String], flag: &str) -> bool {
    command.iter().any(|argument| argument == flag)
}

/// The expected flags are those of upstream's `bin/pulsar` and `conf/pulsar_env.sh`.
#[test]
fn pulsar_has_the_jvm_flags_of_its_upstream_version() {
    let always = [
        "-Dpulsar.allocator.exit_on_oom=true",
        "-Dio.netty.recycler.maxCapacityPerThread=4096",
        "-Djute.maxbuffer=10485760",
        "-Dlog4j.shutdownHookEnabled=false",
    ];
    let since_4_2 = ["-XX:+ExitOnOutOfMemoryError", "-Dio.netty.allocator.maxOrder=10"];
    for (version, is_since_4_2) in [
        ("3.0.7", false),
        ("4.0.7", false),
        ("4.1.3", false),
        ("4.2.4", true),
        ("4.10.0", true),
        ("5.0.0-M1", true),
    ] {
        let command = pulsar_command(version, "");
        for flag in always {
            assert!(has_flag(&command, flag), "{version}: {flag}");
        }
        for flag in since_4_2 {
            assert_eq!(has_flag(&command, flag), is_since_4_2, "{version}: {flag}");
        }
    }
}

#[test]
fn pulsar_5_has_its_upstream_flags_for_netty_and_java_25() {
    for (version, is_since_5) in [("3.0.7", false), ("4.2.4", false), ("5.0.2", true)] {
        let command = pulsar_command(version, "");
        for flag in ["-Dio.netty.allocator.type=adaptive", "-XX:+UseCompactObjectHeaders"] {
            assert_eq!(has_flag(&command, flag), is_since_5, "{version}: {flag}");
        }
    }
}

/// The expected versions are those of upstream's Dockerfiles.
#[test]
fn a_broker_has_the_java_of_its_upstream_image() {
    for (server, version, java) in [
        ("kafka", "3.7.0", "21"),
        ("kafka", "4.3.1", "21"),
        ("kafka", "4.4.0", "25"),
        ("kafka", "4.10.0", "25"),
        ("pulsar", "3.2.3", "17"),
        ("pulsar", "3.3.0", "21"),
        ("pulsar", "4.2.4", "21"),
        ("pulsar", "5.0.2", "25"),
    ] {
        let output = source("", "ci/images/java-version", &[server, version]);
        assert_eq!(printed_command(&output), [java], "{server} {version}");
    }
}

#[test]
fn extra_options_replace_the_allocator_flags_only_before_pulsar_4_2() {
    for (version, is_kept) in [("4.0.7", false), ("4.2.4", true)] {
        let command = pulsar_command(version, "PULSAR_EXTRA_OPTS=-Dextra");
        assert!(has_flag(&command, "-Dextra"), "{version}");
        assert_eq!(has_flag(&command, "-Dpulsar.allocator.exit_on_oom=true"), is_kept, "{version}");
    }
}

fn fetch_postgres(machine: &str) -> Output {
    let tools = tempfile::tempdir().unwrap();
    // The shell writes the stubs: a file that this process has open for writing cannot be run.
    let prelude = format!(
        r#"tools='{}'; PATH=$tools:$PATH
        printf '#!/bin/sh\necho {machine}\n' >"$tools/uname"
        printf '#!/bin/sh\necho "$@"\n' >"$tools/mvn"
        chmod +x "$tools"/*"#,
        tools.path().display()
    );
    source(&prelude, "ci/images/postgres/fetch", &["17", "payload"])
}

#[test]
fn postgres_is_fetched_for_the_architecture_of_the_machine() {
    for (machine, architecture) in [("x86_64", "amd64"), ("aarch64", "arm64v8")] {
        let artifact = format!("embedded-postgres-binaries-linux-{architecture}:17.5.0");
        let command = printed_command(&fetch_postgres(machine));
        assert!(command.iter().any(|argument| argument.ends_with(&artifact)), "{command:?}");
    }
    let unknown = fetch_postgres("riscv64");
    assert!(!unknown.status.success() && unknown.stdout.is_empty(), "{unknown:?}");
    assert!(String::from_utf8_lossy(&unknown.stderr).contains("riscv64"), "{unknown:?}");
}

/// The cache holds images and binaries, which another architecture cannot run.
#[test]
fn every_cache_key_of_the_github_action_names_the_architecture() {
    let action = fs::read_to_string("ci/pipelines/github/action.yml").unwrap();
    let keys: Vec<&str> = action.lines().filter(|line| line.contains("ackproof-${{")).collect();
    assert_eq!(keys.len(), 3, "the key and two fallbacks");
    assert!(keys.iter().all(|key| key.contains("-${{ runner.arch }}-")), "{keys:?}");
}
