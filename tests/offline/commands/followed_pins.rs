//! Tests the pins that follow a dependency file or a Compose service, in a repository that has no
//! suites. A script stands in for Compose.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::binary::{CliOutput, collect_output};

const PINS: &str = "kind: pins
sets:
  current:
    kafka: {file: compose.yaml, service: kafka}
    postgres: 16
clients:
  current:
    confluent-kafka: {file: requirements.txt}
";
/// Prints the file after `--file`, which is written as JSON.
const DOCKER: &str = "#!/bin/sh\n[ \"$2\" = version ] || exec /bin/cat \"$3\"\n";
const TRY: &str = "try --broker kafka -- /bin/true";

struct Repository {
    home: TempDir,
}

impl Repository {
    fn new() -> Self {
        let repository = Self::without_pins();
        repository.write("pins.yaml", PINS);
        repository
    }

    fn without_pins() -> Self {
        let repository = Self { home: tempfile::tempdir().unwrap() };
        repository.write("../tools/docker", DOCKER);
        let docker = repository.home.path().join("tools/docker");
        fs::set_permissions(docker, fs::Permissions::from_mode(0o755)).unwrap();
        repository.write("requirements.txt", "confluent-kafka==2.12.1\n");
        repository.set_image("apache/kafka:4.1.2");
        repository
    }

    fn path(&self, name: &str) -> PathBuf {
        match name.strip_prefix("../") {
            Some(outside) => self.home.path().join(outside),
            None => self.home.path().join("shop").join(name),
        }
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn set_image(&self, image: &str) {
        let project = serde_json::json!({"services": {"kafka": {"image": image}}});
        self.write("compose.yaml", &project.to_string());
    }

    fn output(&self, line: &str) -> CliOutput {
        let output = Command::new(env!("CARGO_BIN_EXE_ackproof"))
            .args(line.split(' '))
            .current_dir(self.path(""))
            .env_clear()
            .env("HOME", self.home.path())
            .env("PATH", self.path("../tools"))
            .env("DOCKER_HOST", format!("unix://{}", self.path("../no-engine").display()))
            .output()
            .unwrap();
        collect_output(output, tempfile::tempdir().unwrap())
    }

    #[track_caller]
    fn run(&self, line: &str, expected_code: i32) -> CliOutput {
        let output = self.output(line);
        output.expect_exit_code(expected_code);
        output
    }
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "`{expected}` is missing from:\n{text}");
}

#[test]
fn a_bump_alone_changes_the_plan() {
    let repository = Repository::new();
    let before = repository.run("plan --json", 0);
    assert_contains(&before.stderr, "confluent-kafka 2.12.1 from requirements.txt");
    assert_contains(&before.stderr, "kafka 4.1.2 from compose.yaml");
    assert_contains(&before.stdout, "confluent-kafka-2.12.1");
    assert_contains(&before.stdout, "@kafka-4.1.2");

    repository.write("requirements.txt", "confluent-kafka==2.14.2\n");
    repository.set_image("confluentinc/cp-kafka:7.9.2");
    let after = repository.run("plan --json", 0).stdout;
    assert_contains(&after, "confluent-kafka-2.14.2");
    assert_contains(&after, "@kafka-3.9");
    assert!(!after.contains("confluent-kafka-2.12.1"));
}

#[test]
fn a_file_that_gives_no_usable_version_is_an_error_at_the_pin() {
    for (requirements, reason) in [
        ("confluent-kafka>=2.3\n", "names `confluent-kafka`"),
        ("requests==2.32.0\n", "does not have this library"),
        ("confluent-kafka==1.9.2\n", "no worker can be built with its version, 1.9.2"),
    ] {
        let repository = Repository::new();
        repository.write("requirements.txt", requirements);
        let refused = repository.run("plan", 2).stderr;
        assert_contains(&refused, reason);
        assert_contains(&refused, "pins.yaml:8");
        assert_contains(&repository.run("validate", 2).stdout, reason);
    }
}

#[test]
fn a_moving_tag_is_an_error_unless_it_is_overridden() {
    let repository = Repository::new();
    repository.set_image("apache/kafka:latest");
    for line in ["plan", TRY] {
        assert_contains(&repository.run(line, 2).stderr, "names no release of kafka");
    }
    assert_contains(&repository.run("plan --json --pin kafka=4.2.0", 0).stdout, "@kafka-4.2.0");
}

#[test]
fn only_validate_reads_the_files_of_other_sets() {
    let repository = Repository::new();
    repository.write("pins.yaml", &format!("{PINS}  other: {{franz-go: {{file: go.mod}}}}\n"));
    repository.run("plan", 0);
    assert_contains(&repository.run("validate", 2).stdout, "franz-go from go.mod");
}

#[test]
fn try_saves_the_servers_of_the_pins_as_plain_versions() {
    let repository = Repository::new();
    assert_contains(&repository.output(TRY).stderr, "using the servers of `current` in pins.yaml");
    let saved = repository.read("ackproof-try/pins.yaml");
    assert_contains(&saved, r#""kafka":"4.1.2""#);
    assert_contains(&saved, r#""postgres":"16""#);

    fs::remove_file(repository.path("pins.yaml")).unwrap();
    repository.output(TRY);
    assert!(!repository.read("ackproof-try/pins.yaml").contains(r#""postgres":"16""#));
    let refused = repository.run("try --locked --broker kafka -- /bin/true", 2);
    assert_contains(&refused.stderr, "--locked needs a pins.yaml");
}

#[test]
fn an_old_checkout_has_its_own_pins() {
    let repository = Repository::new();
    repository.write("../old/pins.yaml", PINS);
    let refused = repository.run("try --against ../old --broker kafka -- /bin/true", 2).stderr;
    assert_contains(&refused, "the old version");
    assert_contains(&refused, "old/compose.yaml");
}

#[test]
fn init_drafts_pins_that_follow_the_repository_and_overwrites_none() {
    for line in ["init --pins", "init --compose"] {
        let repository = Repository::without_pins();
        assert_contains(&repository.run(line, 0).stdout, "wrote pins.yaml");
        let draft = repository.read("pins.yaml");
        assert_contains(&draft, "kafka: {file: compose.yaml, service: kafka}");
        assert_contains(&draft, "confluent-kafka: {file: requirements.txt}");
        assert_contains(&repository.run("plan --json", 0).stdout, "confluent-kafka-2.12.1");
    }
    let repository = Repository::new();
    repository.run("init --pins", 2);
    repository.run("init --compose", 0);
    assert_eq!(repository.read("pins.yaml"), PINS);
}

#[test]
fn a_draft_explains_each_version_that_it_cannot_follow() {
    let repository = Repository::without_pins();
    repository.set_image("confluentinc/cp-kafka:7.4.0");
    repository.write("requirements.txt", "confluent-kafka>=2.3\naiokafka==0.12.0\n");
    repository.run("init --pins", 0);
    let draft = repository.read("pins.yaml");
    for note in ["`kafka` has 3.4", "# Not pinned: requirements.txt", "# No worker has aiokafka"] {
        assert_contains(&draft, note);
    }
    repository.run("validate --deny-warnings", 0);
}
