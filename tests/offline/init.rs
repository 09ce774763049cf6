//! Tests that `ackproof init` writes files that validate and plan, and that `validate` and `try`
//! find mistakes in a new project. No test here needs a server.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};

use ackproof::internals::{BrokerKind, FileKind, InitOptions, PinsFile, init_files, schema};
use ackproof::load;
use serde_json::{Value, json};

#[track_caller]
fn run_in(dir: &Path, arguments: &[&str], expected_code: i32) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
    let output = command.current_dir(dir).args(arguments).output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(expected_code), "{stdout}\n{stderr}");
    output
}

#[track_caller]
fn assert_contains(bytes: &[u8], expected: &str) {
    let text = str::from_utf8(bytes).unwrap();
    assert!(text.contains(expected), "`{expected}` is missing from:\n{text}");
}

/// The number of reference workers that have a client for this broker.
fn count_clients(checkout: &Path, broker: &str) -> usize {
    let entries = fs::read_dir(checkout.join("fixtures/workers")).unwrap();
    let manifests = entries
        .filter_map(|entry| fs::read_to_string(entry.unwrap().path().join("worker.yaml")).ok());
    manifests.filter(|manifest| manifest.contains(&format!("\n  {broker}:\n"))).count()
}

#[test]
fn starter_suite_validates_and_plans_for_every_client() {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    for (broker, partitions) in [("kafka", "3"), ("kafka", "64"), ("pulsar", "1"), ("pulsar", "5")]
    {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("first").display().to_string();
        let init =
            run_in(checkout, &["init", &dir, "--broker", broker, "--partitions", partitions], 0);
        assert_contains(&init.stdout, &format!("  ackproof run {dir} --workers rust\n"));
        run_in(checkout, &["validate", &dir], 0);
        let plan = run_in(checkout, &["plan", &dir], 0).stdout;
        assert_contains(&plan, "profile quick");
        assert_contains(&plan, &format!("cells ({})", count_clients(checkout, broker)));
        assert_contains(&plan, &format!("killed-before-ack@{broker}-"));
        let loaded = load(&[&dir]);
        let topology = &loaded.suites[0].file.scenarios[0].value.topology;
        assert_eq!(topology.partitions.to_string(), partitions);
    }
}

#[test]
fn starter_files_match_the_schemas_that_come_with_them() {
    for broker in [BrokerKind::Kafka, BrokerKind::Pulsar] {
        let written = init_files(InitOptions { broker, partitions: 2 });
        let mut checked = 0;
        for (name, text) in written.iter().filter(|(name, _)| name.ends_with(".yaml")) {
            let value: Value = serde_saphyr::from_str(text).unwrap();
            let kind = FileKind::ALL.into_iter().find(|kind| value["kind"] == kind.name()).unwrap();
            let validator = jsonschema::draft202012::new(&schema(kind)).unwrap();
            let errors: Vec<_> = validator.iter_errors(&value).map(|e| e.to_string()).collect();
            assert!(errors.is_empty(), "{name}: {}", errors.join("\n"));

            let first_line = text.lines().next().unwrap();
            let reference = first_line.strip_prefix("# yaml-language-server: $schema=").unwrap();
            let to_root = if name.contains('/') { "../" } else { "" };
            let schema_file = format!("schemas/{}.schema.json", kind.name());
            assert_eq!(reference, format!("{to_root}{schema_file}"), "{name}");
            assert!(written.iter().any(|(path, _)| *path == schema_file), "no {schema_file}");
            checked += 1;
        }
        assert_eq!(checked, 3);
    }
}

#[test]
fn starter_pins_have_the_shipped_version_sets() {
    let written = init_files(InitOptions { broker: BrokerKind::Kafka, partitions: 3 });
    let (_, starter_text) = written.iter().find(|(name, _)| *name == "pins.yaml").unwrap();
    let starter: PinsFile = serde_saphyr::from_str(starter_text).unwrap();
    let shipped_text = fs::read_to_string("suites/pins.yaml").unwrap();
    let shipped: PinsFile = serde_saphyr::from_str(&shipped_text).unwrap();
    let set_names = |file: &PinsFile| format!("{:?}", file.sets.keys().collect::<Vec<_>>());
    assert_eq!(set_names(&starter), set_names(&shipped));
    assert!(starter.sets.contains_key("current"));
}

#[test]
fn init_never_overwrites() {
    let dir = tempfile::tempdir().unwrap();
    let occupied = dir.path().join("mine");
    fs::create_dir(&occupied).unwrap();
    fs::write(occupied.join("notes.txt"), "mine").unwrap();
    let refused = run_in(dir.path(), &["init", "mine"], 2);
    assert_contains(&refused.stderr, "already exists and is not an empty directory");
    assert_eq!(fs::read_dir(&occupied).unwrap().count(), 1);
    run_in(dir.path(), &["init", "mine/notes.txt"], 2);
    assert_eq!(fs::read_to_string(occupied.join("notes.txt")).unwrap(), "mine");

    fs::create_dir(dir.path().join("empty")).unwrap();
    run_in(dir.path(), &["init", "empty"], 0);
    run_in(dir.path(), &["init", "empty"], 2);
}

#[test]
fn init_rejects_a_partition_count_that_a_suite_cannot_have() {
    let dir = tempfile::tempdir().unwrap();
    for partitions in ["0", "65", "three", "-1"] {
        run_in(dir.path(), &["init", "first", "--partitions", partitions], 2);
        assert!(!dir.path().join("first").exists(), "{partitions}");
    }
}

#[test]
fn validate_checks_the_manifests_in_the_default_or_given_worker_directory() {
    let dir = tempfile::tempdir().unwrap();
    run_in(dir.path(), &["init", "first"], 0);
    let worker = dir.path().join("fixtures/workers/odd");
    fs::create_dir_all(&worker).unwrap();
    let manifest = fs::read_to_string("fixtures/suites/valid/worker.yaml").unwrap();
    fs::write(worker.join("worker.yaml"), &manifest).unwrap();
    run_in(dir.path(), &["validate", "first"], 0);

    let invalid = manifest.replace("capabilities: [", "capabilities: [telepathy, ");
    assert_ne!(invalid, manifest);
    fs::write(worker.join("worker.yaml"), invalid).unwrap();
    let refused = run_in(dir.path(), &["validate", "first"], 2);
    assert_contains(&refused.stdout, "telepathy");
    run_in(dir.path(), &["validate", "first", "--workers", "first"], 2);
}

/// Otherwise the mistake would show only in `plan`, and not in an editor.
#[test]
fn validate_rejects_a_profile_pattern_that_matches_no_scenario() {
    let dir = tempfile::tempdir().unwrap();
    run_in(dir.path(), &["init", "first"], 0);
    let profile = dir.path().join("first/profiles/quick.yaml");
    let text = fs::read_to_string(&profile).unwrap();
    assert!(text.contains(r#"["*"]"#), "{text}");
    fs::write(&profile, text.replace('*', "at-leest-once/*")).unwrap();
    let refused = run_in(dir.path(), &["validate", "first"], 2);
    assert_contains(&refused.stdout, "no scenario matches `at-leest-once");
}

#[test]
fn try_rejects_typos_before_it_saves_a_suite_or_starts_anything() {
    let dir = tempfile::tempdir().unwrap();
    let tables = "CREATE TABLE payments (order_id text PRIMARY KEY)";
    fs::write(dir.path().join("tables.sql"), tables).unwrap();
    for (schema, effects, message, command, error) in [
        ("no.sql", "payments.order_id", "{event}", "sh", "cannot read schema `no.sql`"),
        ("tables.sql", "payments.orderid", "{event}", "sh", "does not define `orderid`"),
        ("tables.sql", "payment_s.order_id", "{event}", "sh", "does not define `payment_s`"),
        ("tables.sql", "payments.order_id", "x", "sh", "placeholder: add {event}, {integer}"),
        ("tables.sql", "payments.order_id", "{event}", "shh", "program `shh` not found"),
        ("tables.sql", "payments.order_id", "{event}", "bin/sh", "program `bin/sh` not found"),
    ] {
        let mut arguments = vec!["try", "--broker", "kafka", "--schema", schema];
        arguments.extend(["--effects", effects, "--message", message, "--", command]);
        let refused = run_in(dir.path(), &arguments, 2);
        assert_contains(&refused.stderr, error);
        assert!(!dir.path().join("ackproof-try/try.yaml").exists(), "{error}");
    }
}

#[test]
fn validate_warns_about_each_open_todo() {
    let dir = tempfile::tempdir().unwrap();
    let keys = "kind: service\nbroker: kafka\ncommand: ['true']\n";
    let comments = "# Complete each TODO.\n# TODO: write a message.\n  #TODO add a probe\r\n";
    fs::write(dir.path().join("ackproof.yaml"), format!("{keys}{comments}")).unwrap();
    let warned = run_in(dir.path(), &["validate"], 0);
    for expected in [
        "open TODO: write a message.",
        "ackproof.yaml:5:3",
        "ackproof.yaml:6:4",
        "1 file: 2 warnings",
    ] {
        assert_contains(&warned.stdout, expected);
    }
    // The drafts of 0.3.0 have such comments, and passed.
    run_in(dir.path(), &["validate", "--deny-warnings"], 0);
}

#[test]
fn without_a_compose_file_a_command_on_the_host_is_drafted() {
    let dir = tempfile::tempdir().unwrap();
    let script = "import pulsar\nconsumer = client.subscribe('orders')\nwhile True: pass\n";
    fs::write(dir.path().join("billing.py"), script).unwrap();
    let drafted = run_in(dir.path(), &["init", "--host-command"], 0);
    assert_contains(&drafted.stdout, "It tests a command on the host.");
    assert_contains(&drafted.stdout, "2 TODOs");
    let text = fs::read_to_string(dir.path().join("ackproof.yaml")).unwrap();
    let keys: Value = serde_saphyr::from_str(&text).unwrap();
    assert_eq!(keys["broker"], "pulsar");
    assert_eq!(keys["command"], json!(["python3", "billing.py"]));
    assert_eq!(keys["compose"], Value::Null);
    assert_contains(&run_in(dir.path(), &["validate"], 0).stdout, "1 file: 2 warnings");

    let refused = run_in(dir.path(), &["init", "--host-command"], 2);
    assert_contains(&refused.stderr, "ackproof.yaml already exists");
}

#[test]
fn fast_start_is_drafted_only_for_a_jvm() {
    for (file, source, expected) in [
        ("Billing.java", "@KafkaListener(topics = \"orders\")\n", json!(true)),
        ("billing.py", "import pulsar\nconsumer = client.subscribe('orders')\n", Value::Null),
    ] {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(file), source).unwrap();
        run_in(dir.path(), &["init", "--host-command"], 0);
        let text = fs::read_to_string(dir.path().join("ackproof.yaml")).unwrap();
        let keys: Value = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(keys["fast-start"], expected, "{text}");
    }
}

#[test]
fn a_bare_compose_flag_names_other_files_but_chooses_none() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("docker")).unwrap();
    for name in ["compose.test.yaml", "docker/docker-compose.yml", "docker/compose.md"] {
        fs::write(dir.path().join(name), "").unwrap();
    }
    let refused = run_in(dir.path(), &["init", "--compose"], 2);
    assert_contains(&refused.stderr, "ackproof init --host-command");
    assert_contains(&refused.stderr, "found compose.test.yaml, docker/docker-compose.yml");
    assert!(!dir.path().join("ackproof.yaml").exists());
}

/// A script stands in for Compose, which the offline tests do not need.
#[test]
fn a_bare_compose_flag_finds_each_usual_name() {
    let programs = tempfile::tempdir().unwrap();
    let docker = programs.path().join("docker");
    let project = r#"{"services": {"kafka": {"image": "apache/kafka"}}}"#;
    fs::write(&docker, format!("#!/bin/sh\necho '{project}'\n")).unwrap();
    fs::set_permissions(&docker, fs::Permissions::from_mode(0o755)).unwrap();
    for name in ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"] {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(name), "").unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
        command.current_dir(dir.path()).env("PATH", programs.path()).args(["init", "--compose"]);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let draft = fs::read(dir.path().join("ackproof.yaml")).unwrap();
        assert_contains(&draft, &format!("\ncompose: {name}\nbroker: kafka\n"));
    }
}
