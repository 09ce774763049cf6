//! Tests that every command-line argument has an effect. Each has a row in `option_rows` with
//! two command lines that differ in it, and they must print, write or plan something different.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use ackproof::internals::command_definition;
use tempfile::TempDir;

use super::option_rows::{NEEDS_SERVERS, ROWS, Row, SHARED, TEST_STUB};
use super::output_dirs::{NO_ENGINE, files_below, judged_run, read_json, without_engine};
use crate::binary::run_with_env;
use crate::run_fixture::RunFixture;

const ONE_CELL: &str = "id(redrive/interrupted@kafka*)";

const STUB_MANIFEST: &str = r#"kind: worker
name: stub
language: shell
toolchain: {name: sh, probe: [sh, -c, echo]}
inputs: [worker.sh]
build: {command: [cp, worker.sh, "{target}"], artifact: "{target}/worker.sh"}
run: [sh, "{artifact}"]
clients:
  kafka: {library: confluent-kafka, version: "2.16.1", capabilities: [manual_commit, auto_commit]}
"#;

/// A worker that only passes the protocol probes, after which `validate --worker` writes its plan.
/// The invalid input of a probe has a workload or the name `xylophone`.
const STUB_SCRIPT: &str = r#"echo '{"type": "hello", "protocol": 1, "language": "shell",' \
  '"clients": {"kafka": {"library": "confluent-kafka", "version": "2.16.1"}},' \
  '"capabilities": {"kafka": ["manual_commit", "auto_commit"]}}'
while read -r line; do
  case $line in *'"workload":[{'* | *xylophone*) echo "$line" >&2; exit 64 ;; esac
done
exit 74
"#;

/// The saved runs and the files that the rows refer to.
struct Inputs {
    inconclusive_run: TempDir,
    passed_run: TempDir,
    files: TempDir,
}

impl Inputs {
    fn new() -> Self {
        let inconclusive = without_engine(&["run", "suites", "--filter", ONE_CELL]);
        inconclusive.expect_exit_code(3);
        let files = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("schema.sql", "CREATE TABLE payments (order_id text PRIMARY KEY)"),
            ("samples.jsonl", r#"{"value": {"order_id": 1}}"#),
            ("id.avsc", r#""long""#),
            ("total.avsc", r#"{"type": "bytes", "logicalType": "decimal", "precision": 9}"#),
            ("service.yaml", "kind: service\ngroup: billing"),
            ("c.properties", "linger.ms=77"),
            ("server.properties", "log.retention.hours=24"),
            ("worker.yaml", STUB_MANIFEST),
            ("worker.sh", STUB_SCRIPT),
        ] {
            fs::write(files.path().join(name), text).unwrap();
        }
        Self {
            inconclusive_run: inconclusive.out_dir,
            passed_run: judged_run(RunFixture::new(), 0),
            files,
        }
    }

    fn expand(&self, argument: &str, new_dir: &str) -> String {
        argument
            .replace("{inconclusive}", self.inconclusive_run.path().to_str().unwrap())
            .replace("{passed}", self.passed_run.path().to_str().unwrap())
            .replace("{inputs}", self.files.path().to_str().unwrap())
            .replace("{new}", new_dir)
            .replace("{_}", " ")
            .replace("{one_cell}", ONE_CELL)
            .replace("{wrong_hash}", &"0".repeat(64))
    }

    /// Runs a command line, and returns what it planned, wrote or printed. Leaves out whatever
    /// varies between runs or only repeats the command line, as reports do.
    fn observe(&self, subcommand: &str, line: &str) -> String {
        let new_dir = tempfile::tempdir().unwrap();
        let new_path = new_dir.path().to_str().unwrap();
        let arguments = with_defaults(subcommand, line);
        // `without_engine` would add a second `--out`.
        let output = Command::new(env!("CARGO_BIN_EXE_ackproof"))
            .arg(subcommand)
            .args(arguments.iter().map(|argument| self.expand(argument, new_path)))
            .envs([NO_ENGINE, ("ACKPROOF_WORKERS", "fixtures/workers/rust")])
            .env("XDG_STATE_HOME", self.files.path().join("state"))
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let code = output.status.code();
        let stdout = String::from_utf8_lossy(&output.stdout).replace(new_path, "{new}");
        let stderr = String::from_utf8_lossy(&output.stderr).replace(new_path, "{new}");
        if matches!(subcommand, "try" | "chaos") {
            // Their options depend on each other, and a usage error would pass as an effect.
            assert_ne!(code, Some(2), "{subcommand} {line}: {stderr}");
        }

        if let Some(plan) = describe_plan(new_dir.path()) {
            let first_line = if subcommand == "try" { "running the service" } else { "plan: " };
            return format!("{plan}\nshows progress: {}", stderr.contains(first_line));
        }
        let starter_suite = new_dir.path().join("at-least-once/killed-before-ack.yaml");
        fs::read_to_string(starter_suite)
            .unwrap_or_else(|_| format!("{code:?}\n{stdout}\n{stderr}"))
    }
}

/// Splits a row's command line, and adds each default that it does not override.
fn with_defaults<'a>(subcommand: &str, line: &'a str) -> Vec<&'a str> {
    let mut arguments: Vec<&str> = line.split_whitespace().collect();
    let has_paths = arguments.first().is_some_and(|first| !first.starts_with("--"));
    if matches!(subcommand, "run" | "plan" | "images") && !has_paths {
        // Loading every suite would take most of this test's time.
        arguments.splice(..0, ["suites/redrive", "suites/pins.yaml"]);
    }
    let defaults: &[[&str; 2]] = match subcommand {
        "run" | "rerun" | "sweep" => &[["--out", "{new}"]],
        "try" => &[["--broker", "kafka"], ["--dir", "{new}"], ["--", "true"]],
        "chaos" => &[["--broker", "kafka"], ["--dir", "{new}"]],
        // Without `--versions`, it would look up the published releases.
        "bisect" => &[["--good", "4.1.2"], ["--bad", "4.3.1"], ["--versions", "4.2.0"]],
        _ => &[],
    };
    for &[option, value] in defaults {
        if !arguments.contains(&option) {
            let separator = arguments.iter().position(|argument| *argument == "--");
            let end_of_options = separator.unwrap_or(arguments.len());
            arguments.splice(end_of_options..end_of_options, [option, value]);
        }
    }
    arguments
}

/// The location and text of the plan below `dir`, and whether the run was strict. The plan of `try`
/// has only its fault-free stage, but includes the hash of the whole generated suite.
fn describe_plan(dir: &Path) -> Option<String> {
    // A run that writes nothing removes its output directory.
    if !dir.exists() {
        return None;
    }
    let path = files_below(dir).into_iter().find(|path| path.ends_with("plan.json"))?;
    let location = path.strip_prefix(dir).unwrap().display();
    let plan = fs::read_to_string(&path).unwrap();
    let record = read_json(&path.with_file_name("run.json"));
    Some(format!("{location}\n{plan}\nstrict: {}", record["strict"]))
}

/// Pairs each row with each of its subcommands.
fn by_subcommand(lists: &[(&'static str, &[Row])]) -> Vec<(&'static str, Row)> {
    let mut pairs = Vec::new();
    for &(subcommands, rows) in lists {
        for subcommand in subcommands.split(' ') {
            pairs.extend(rows.iter().map(|row| (subcommand, *row)));
        }
    }
    pairs
}

#[test]
fn every_argument_has_a_row_or_needs_servers() {
    let mut defined = BTreeSet::new();
    for subcommand in command_definition().get_subcommands() {
        // clap handles these. A command with groups declares them only to give them a heading.
        let is_built_in = |id: &str| ["help", "version"].contains(&id);
        let arguments = subcommand.get_arguments();
        for argument in arguments.filter(|argument| !is_built_in(argument.get_id().as_str())) {
            defined.insert(format!("{} {}", subcommand.get_name(), argument.get_id()));
        }
    }
    let mut listed = BTreeSet::new();
    for (subcommand, (argument, ..)) in [ROWS, SHARED].into_iter().flat_map(by_subcommand) {
        listed.insert(format!("{subcommand} {argument}"));
    }
    for (argument, subcommands) in NEEDS_SERVERS {
        listed.extend(subcommands.split(' ').map(|subcommand| format!("{subcommand} {argument}")));
    }
    let mismatched: Vec<&String> = defined.symmetric_difference(&listed).collect();
    assert!(mismatched.is_empty(), "only defined or only listed: {mismatched:?}");
}

#[test]
fn quiet_run_prints_only_its_result() {
    let command = ["run", "suites", "--filter", ONE_CELL];
    let normal = without_engine(&command);
    let quiet = without_engine(&[&command[..], &["--quiet"]].concat());
    assert_eq!((normal.exit_code, quiet.exit_code), (3, 3));
    assert!(normal.stderr.contains("plan: 1 cell,"), "{}", normal.stderr);
    assert_eq!(quiet.stderr, "");
    assert!(quiet.stdout.contains("INCONCLUSIVE"), "{}", quiet.stdout);
    let dir = quiet.out_dir.path().to_str().unwrap();
    let rerun = without_engine(&["rerun", dir, "--quiet", "--out", dir]);
    assert!(!rerun.stderr.contains("plan: "), "{}", rerun.stderr);
}

#[test]
fn images_default_to_the_variable() {
    let chaos = |variable: &str, flags: &[&str]| {
        let dir = tempfile::tempdir().unwrap();
        let command = ["chaos", "--broker", "kafka", "--dir", dir.path().to_str().unwrap()];
        let variables = [NO_ENGINE, ("ACKPROOF_IMAGES", variable)];
        (run_with_env(&[&command[..], flags].concat(), &variables), dir)
    };
    for (variable, flags, expected) in [
        ("local", &[][..], Some("local")),
        ("local", &["--images=upstream"][..], Some("upstream")),
        ("locale", &["--images", "local"][..], Some("local")),
        ("", &[][..], None),
    ] {
        let (output, dir) = chaos(variable, flags);
        output.expect_exit_code(3);
        let record = read_json(&dir.path().join("out/run.json"));
        let words = record["command"].as_array().unwrap();
        let source = words.iter().skip_while(|word| word.as_str() != Some("--images")).nth(1);
        assert_eq!(source.and_then(|word| word.as_str()), expected, "{variable} {flags:?}");
    }
    let (refused, _dir) = chaos("locale", &[]);
    let message = r#"ACKPROOF_IMAGES="locale": expected auto, upstream or local"#;
    assert!(refused.expect_exit_code(2).stderr.contains(message), "{}", refused.stderr);
}

/// These run hundreds of commands.
mod extended {
    use super::*;

    #[test]
    fn the_command_lines_of_each_row_have_different_results() {
        let inputs = Inputs::new();
        // Many rows share a command line, which then runs only once.
        let mut results = BTreeMap::new();
        for (subcommand, (argument, first, second)) in by_subcommand(ROWS) {
            for line in [first, second] {
                results
                    .entry((subcommand, line))
                    .or_insert_with(|| inputs.observe(subcommand, line));
            }
            let has_effect = results[&(subcommand, first)] != results[&(subcommand, second)];
            assert!(has_effect, "{subcommand} `{first}` and `{second}`: {argument} has no effect");
        }
    }

    /// Otherwise a timestamp or a temporary path would make every row pass.
    #[test]
    fn the_same_command_line_has_the_same_result() {
        let inputs = Inputs::new();
        for (subcommand, line) in [
            ("run", "--filter {one_cell}"),
            ("try", ""),
            ("chaos", ""),
            ("bisect", "kafka"),
            ("validate", TEST_STUB),
        ] {
            let first = inputs.observe(subcommand, line);
            assert_eq!(inputs.observe(subcommand, line), first, "{subcommand}");
        }
    }
}
