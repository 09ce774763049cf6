//! Tests how suite files are loaded, validated and planned, on the fixtures, the shipped suites and
//! randomly damaged files. Needs no server.
//!
//! Each invalid fixture has its expected diagnostics in a golden `.txt` file beside it.
//! `UPDATE_GOLDEN=1 cargo test --test offline suites::` rewrites the golden files.

mod chaos;
mod defaults;
mod input_variations;
mod project;
mod rules;
mod servers;
mod traffic;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use ackproof::internals::{
    WorkerManifest, load_manifest, plan_command, plan_table, validate, validate_command,
};
use ackproof::{LoadedFiles, Problem, Request, load};
use proptest::prelude::*;

use crate::golden_file::assert_golden;

const INVALID: &str = "fixtures/suites/invalid";
const DANGLING_LINK: &str = "fixtures/suites/invalid/unreadable-file.yaml";
const VALID: &str = "fixtures/suites/valid";

/// The YAML files and subdirectories of `directory`, sorted. Each is one test case.
fn list_fixtures(directory: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let is_yaml = |path: &Path| path.extension().is_some_and(|extension| extension == "yaml");
    let mut paths: Vec<PathBuf> = entries.filter(|path| path.is_dir() || is_yaml(path)).collect();
    paths.sort();
    paths
}

#[test]
fn invalid_files_produce_their_golden_diagnostics() {
    let fixtures = list_fixtures(INVALID);
    assert!(fixtures.len() > 40, "{} fixtures are too few", fixtures.len());
    for path in fixtures {
        let validation = validate_command(&[&path]);
        assert!(!validation.problems.is_empty(), "{} has no problem at all", path.display());
        assert_golden(path.with_extension("txt"), &validation.text());
    }
}

/// The diagnostics of a dangling symlink, as if it were among the invalid fixtures. The link is not
/// tracked, because GitHub's runner could then not copy this repository as an action.
fn dangling_link_diagnostics() -> String {
    let directory = tempfile::tempdir().unwrap();
    let link = directory.path().join("unreadable-file.yaml");
    std::os::unix::fs::symlink("nowhere.yaml", &link).unwrap();
    let validation = validate_command(&[&link]);
    assert_eq!(validation.problems.len(), 1, "{}", validation.text());
    validation.text().replace(link.to_str().unwrap(), DANGLING_LINK)
}

#[test]
fn a_dangling_link_produces_its_golden_diagnostics() {
    assert_golden(Path::new(DANGLING_LINK).with_extension("txt"), &dangling_link_diagnostics());
}

/// The fixture worker without its list of client options, so that it accepts any option.
fn fixture_worker() -> WorkerManifest {
    let mut worker = load_manifest(Path::new(&format!("{VALID}/worker.yaml"))).unwrap();
    for client in worker.clients.values_mut() {
        client.options = None;
    }
    worker
}

/// Requests every cell of these pin sets, without repetitions.
fn plan_request(sets: &[&str], manifests: Vec<WorkerManifest>) -> Request {
    Request {
        sets: sets.iter().map(|set| (*set).to_owned()).collect(),
        manifests,
        ..Request::default()
    }
}

/// The golden file shows a reviewer how a change to a suite or the planner changes a run.
#[test]
fn the_quick_plan_matches_its_golden_file() {
    let mut request = plan_request(&["current", "previous"], vec![fixture_worker()]);
    request.profile = Some("quick".to_owned());
    let plan = plan_command(&["suites"], request).unwrap();
    let table = plan_table(&plan);
    // The first line has the suite hash, which changes even with a comment.
    let (_, table) = table.split_once('\n').unwrap();
    assert_golden(Path::new("fixtures/suites/quick-plan.txt"), table);
}

#[test]
fn the_plan_table_lists_known_deviations_and_version_specific_checks() {
    let mut request = plan_request(&["old"], Vec::new());
    request.filters = vec!["id(example/by-version)".to_owned()];
    let table = plan_table(&plan_command(&[VALID], request).unwrap());
    let line = table.lines().find(|line| line.contains("by-version@kafka-4.1.2+rdkafka-")).unwrap();
    let notes = "controls: no-inbox; known deviation: drained; known deviation: effects; \
                 version-specific: deliveries; version-specific: effects; version-specific: \
                 conserved";
    assert!(line.ends_with(notes), "{line}");
    let line = table.lines().find(|line| line.contains("by-version@pulsar-4.0.7+pulsar-")).unwrap();
    assert!(line.ends_with("controls: no-inbox"), "{line}");
}

#[test]
fn valid_files_have_no_problems() {
    for directory in [VALID, "suites", "fixtures/suites/behaviours"] {
        let validation = validate_command(&[directory]);
        assert!(validation.problems.is_empty(), "{}", validation.text());
        assert!(validation.scenarios > 0);
    }
}

#[test]
fn validation_reports_the_problems_of_every_file() {
    let separately: usize =
        list_fixtures(INVALID).iter().map(|path| validate_command(&[path]).problems.len()).sum();
    let together = validate_command(&[INVALID]).problems.len();
    // Together there are more, because most fixtures define the same id, `example/one`.
    assert!(together > separately, "{together} together, {separately} separately");
}

fn messages(problems: &[Problem]) -> Vec<&str> {
    problems.iter().map(|problem| problem.message.as_str()).collect()
}

#[test]
fn unreadable_files_are_reported_as_problems() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    assert_eq!(validate_command(&[directory.path()]).problems.len(), 1, "an empty directory");
    assert_eq!(validate_command(&[path("absent.yaml")]).problems.len(), 1, "a missing file");
    std::fs::write(path("binary.yaml"), [0xFF, 0xFE, 0x00]).unwrap();
    std::fs::write(path("large.yaml"), vec![b'#'; 2 * 1024 * 1024]).unwrap();
    std::fs::write(path("ignored.txt"), "kind: [").unwrap();
    let problems = validate_command(&[directory.path()]).problems;
    let expected = [
        "invalid UTF-16LE on line 1: save the file as UTF-8 text",
        "it is larger than 1 MiB, the limit for ackproof's YAML files: split the file",
    ];
    assert_eq!(messages(&problems), expected);
}

/// Each problem takes kilobytes with its source line, so more of them would only waste memory.
#[test]
fn only_about_a_thousand_problems_of_a_file_are_reported() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("many.yaml");
    let list = "0, ".repeat(5_000);
    let files = [
        format!("kind: suite\nproperty: a\ninclude: [{list}]\nscenarios: []\n"),
        format!("kind: suite\nproperty: a\nscenarios: [{{id: a, matrix: {{a: [{list}]}}}}]\n"),
    ];
    for text in files {
        std::fs::write(&path, text).unwrap();
        let problems = validate_command(&[&path]).problems;
        let notice = "more than 1000 problems: the rest are omitted";
        assert!(messages(&problems).contains(&notice), "{}", problems.len());
        assert!((1_001..1_020).contains(&problems.len()), "{}", problems.len());
    }
}

/// Reading the pipe would hang this test, because the pipe has no writer.
#[test]
fn only_regular_files_are_read() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let pipe = path("pipe.yaml");
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
    std::os::unix::fs::symlink(&pipe, path("link-to-pipe.yaml")).unwrap();
    std::os::unix::fs::symlink("/dev/zero", path("zero.yaml")).unwrap();
    std::os::unix::fs::symlink("/nowhere", path("dangling.yaml")).unwrap();
    let smallest = std::fs::canonicalize(format!("{VALID}/smallest.yaml")).unwrap();
    std::os::unix::fs::symlink(smallest, path("link.yaml")).unwrap();
    for name in ["pins.yaml", "requirements.txt"] {
        std::fs::copy(format!("{VALID}/{name}"), path(name)).unwrap();
    }
    let validation = validate_command(&[directory.path()]);
    let not_regular = "it is a pipe or a device, not a regular file: save its content to a file";
    let expected = ["no such file or directory", not_regular, not_regular, not_regular];
    assert_eq!(messages(&validation.problems), expected);
    assert_eq!(validation.scenarios, 1, "a link to a regular file is followed");
    assert_eq!(validate_command(&[Path::new("/dev/zero")]).problems[0].message, not_regular);
    assert_eq!(load_manifest(&pipe).unwrap_err()[0].message, not_regular);
    assert_eq!(load_manifest(Path::new("/dev/zero")).unwrap_err()[0].message, not_regular);
}

/// A diagnostic must not be able to move the terminal's cursor or reverse the text direction.
#[test]
fn problems_show_no_unprintable_characters() {
    let is_unprintable = |c: char| (c.is_control() && c != '\n') || c == '\u{202E}';
    for path in list_fixtures(INVALID) {
        for problem in validate_command(&[&path]).problems {
            for text in [&*problem.rendered, &*problem.help, problem.message.as_str()] {
                assert!(!text.contains(is_unprintable), "{text:?}");
            }
        }
    }
}

#[test]
fn a_byte_order_mark_does_not_shift_columns() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("bom.yaml");
    std::fs::write(&path, "\u{FEFF}kind: sweet\n").unwrap();
    let problems = validate_command(&[&path]).problems;
    assert_eq!((problems[0].line, problems[0].column), (1, 7));
}

#[test]
fn a_file_that_is_reached_twice_is_read_once() {
    let file = format!("{VALID}/smallest.yaml");
    let validation = validate_command(&[VALID, file.as_str()]);
    assert!(validation.problems.is_empty(), "{}", validation.text());
}

#[test]
fn each_shipped_suite_is_in_the_directory_of_its_property() {
    for suite in &load(&["suites"]).suites {
        let directory = Path::new(&suite.source.relative).parent().unwrap();
        assert_eq!(directory, Path::new(&suite.file.property.value), "{}", suite.source.display);
    }
}

#[test]
fn every_shipped_scenario_is_rejected_without_its_controls_or_checks() {
    let count_problems = |loaded: &LoadedFiles, message_part: &str| {
        let problems = validate(loaded);
        problems.iter().filter(|problem| problem.message.contains(message_part)).count()
    };
    let mut without_controls = load(&["suites"]);
    for suite in &mut without_controls.suites {
        for scenario in &mut suite.file.scenarios {
            scenario.value.controls.clear();
        }
    }
    // Count scenarios in the source text: a problem is reported once, however a matrix expands.
    let lines = without_controls.suites.iter().flat_map(|suite| suite.source.text.lines());
    let declared_count = lines.filter(|line| line.starts_with("  - id: ")).count();
    // A script gets its checks and its negative control from the runner.
    let scenarios = without_controls.suites.iter().flat_map(|suite| &suite.file.scenarios);
    let scripts = scenarios.filter(|scenario| scenario.value.workload.script.is_some());
    let scenario_count = declared_count - scripts.count();
    assert!(count_problems(&without_controls, "a pass would prove nothing") >= scenario_count);

    let mut without_checks = load(&["suites"]);
    for suite in &mut without_checks.suites {
        for scenario in &mut suite.file.scenarios {
            scenario.value.checks.clear();
        }
    }
    assert_eq!(count_problems(&without_checks, "has no checks"), scenario_count);
}

/// A valid file in which one to three random ranges are deleted or replaced.
fn damaged_file() -> impl Strategy<Value = String> {
    let texts: Vec<String> = [
        "suites/redrive/interrupted.yaml",
        "suites/ack-timeout/long-handling.yaml",
        "fixtures/suites/short/faults.yaml",
        "fixtures/suites/valid/every-word.yaml",
        "fixtures/suites/valid/matrix.yaml",
        "fixtures/suites/valid/pins.yaml",
        "fixtures/suites/valid/script.yaml",
        "fixtures/suites/valid/worker.yaml",
    ]
    .iter()
    .map(|path| std::fs::read_to_string(path).unwrap())
    .collect();
    let replacement = prop_oneof![
        Just(String::new()),
        "[ -~\n]{0,12}",
        "\\PC{0,4}",
        Just("*a".to_owned()),
        Just("&a ".to_owned()),
        Just("\t".to_owned()),
        Just("18446744073709551616".to_owned()),
    ];
    let edit = (any::<prop::sample::Index>(), 0_usize..40, replacement);
    (prop::sample::select(texts), prop::collection::vec(edit, 1..4)).prop_map(|(text, edits)| {
        let mut chars: Vec<char> = text.chars().collect();
        for (position, length, replacement) in edits {
            let start = position.index(chars.len() + 1);
            let end = (start + length).min(chars.len());
            chars.splice(start..end, replacement.chars());
        }
        chars.into_iter().collect()
    })
}

fn copy_fragments(directory: &Path) {
    std::fs::create_dir(directory.join("fragments")).unwrap();
    for name in ["fragments/workers.yaml", "fragments/controls.yaml"] {
        std::fs::copy(Path::new(VALID).join(name), directory.join(name)).unwrap();
    }
}

/// `matrix.yaml` with a matrix of these values and 1 to `partitions` partitions, and with errors
/// before and after the scenario that has the matrix.
fn matrix_suite_with_errors(values: &[String], partitions: usize) -> String {
    let text = std::fs::read_to_string(format!("{VALID}/matrix.yaml")).unwrap();
    let quoted: Vec<String> =
        values.iter().map(|value| format!("'{}'", value.replace('\'', "''"))).collect();
    let counts: Vec<String> = (1..=partitions).map(|count| count.to_string()).collect();
    text.replacen("property: example", "property: Example", 1)
        .replacen("bytes: 64}", "bytes: 64, what: 1}", 1)
        .replacen("read ${type};", "read ${type}, ${text} and ${text};", 1)
        .replacen("[1, 3]", &format!("[{}]", counts.join(", ")), 1)
        .replacen("matrix:", &format!("matrix:\n      text: [{}]", quoted.join(", ")), 1)
        .replacen(
            "    clauses: [ACK-3]\n    level: core\n    brokers: [kafka]\n    topology:\n      \
                   partitions: 1",
            "    clauses: [ACK-3, ACK-33]\n    level: core\n    brokers: \
                   [kafka]\n    topology:\n      partitions: 0",
            1,
        )
}

/// Line, column and message of every problem outside the scenario that has the matrix.
fn problems_outside_matrix(values: &[String], partitions: usize) -> Vec<(usize, usize, String)> {
    let text = matrix_suite_with_errors(values, partitions);
    let line_of = |needle: &str| text[..text.find(needle).unwrap()].matches('\n').count() + 1;
    let scenario_lines = line_of("- id: matrix")..line_of("- id: beside");
    let directory = tempfile::tempdir().unwrap();
    copy_fragments(directory.path());
    let path = directory.path().join("a.yaml");
    std::fs::write(&path, &text).unwrap();
    let mut problems: Vec<_> = validate_command(&[&path])
        .problems
        .into_iter()
        .filter(|problem| !scenario_lines.contains(&problem.line))
        .map(|problem| (problem.line, problem.column, problem.message))
        .collect();
    problems.sort();
    problems
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 200,
        failure_persistence: None,
        ..Default::default()
    })]

    /// Validation does not panic, gives the same result twice, and locates every problem.
    #[test]
    fn damaged_files_produce_repeatable_problems_with_valid_positions(text in damaged_file()) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("damaged.yaml");
        std::fs::write(&path, &text).unwrap();
        copy_fragments(directory.path());
        let first = validate_command(&[&path]);
        let second = validate_command(&[&path]);
        prop_assert_eq!(&first, &second);
        for problem in &first.problems {
            // A problem in a fragment is located in the fragment's file.
            let text = std::fs::read_to_string(&problem.file).unwrap();
            let lines: Vec<&str> = text.split('\n').collect();
            prop_assert!(problem.line >= 1 && problem.line <= lines.len(), "{}", problem);
            let width = lines[problem.line - 1].chars().count();
            prop_assert!(problem.column >= 1 && problem.column <= width + 1, "{}", problem);
            let heading = format!("{}[{}]: ", problem.severity, problem.rule);
            prop_assert!(problem.rendered.contains(&heading), "{}", problem);
        }
    }

    /// Neither the length of the values nor the number of combinations matters.
    #[test]
    fn expanding_a_matrix_does_not_move_problems_outside_its_scenario(
        values in prop::collection::vec("[ -#%-~]{0,12}[a-z]", 1..4),
        partitions in 1_usize..5,
    ) {
        // Distinct first letters keep the generated scenario ids unique.
        let letters = ['a', 'b', 'c'].iter();
        let values: Vec<String> =
            letters.zip(values).map(|(letter, value)| format!("{letter}{value}")).collect();
        static EXPECTED: LazyLock<Vec<(usize, usize, String)>> =
            LazyLock::new(|| problems_outside_matrix(&["x".to_owned()], 1));
        prop_assert_eq!(EXPECTED.len(), 4, "{:?}", *EXPECTED);
        prop_assert_eq!(&*EXPECTED, &problems_outside_matrix(&values, partitions));
    }
}
