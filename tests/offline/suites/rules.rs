//! Tests the validation rules for files and command lines. Every rule must appear in a golden file,
//! and every output format must report the problems.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use ackproof::internals::{
    BrokerKind, InitOptions, MessageFormat, Rule, Severity, init, list_rules, validate_command,
};
use ackproof::{LoadedFiles, Request, build_plan, load};

use super::{
    DANGLING_LINK, INVALID, VALID, dangling_link_diagnostics, fixture_worker, list_fixtures,
    plan_request,
};

/// The expected diagnostics of invalid command lines.
const REQUESTS_GOLDEN: &str = "fixtures/suites/requests.txt";

/// The rule names in headings such as `error[rule]: …`.
fn reported_rules(diagnostics: &str) -> BTreeSet<String> {
    let names = diagnostics.lines().filter_map(|line| {
        let rest = line.strip_prefix("error[").or(line.strip_prefix("warning["))?;
        Some(rest.split_once("]: ")?.0.to_owned())
    });
    names.collect()
}

/// The path and current diagnostics of each invalid fixture, then those of the command lines.
/// Other tests keep these equal to the golden files.
fn diagnostics_by_path() -> Vec<(String, String)> {
    let mut diagnostics = Vec::new();
    for path in list_fixtures(INVALID) {
        diagnostics.push((path.display().to_string(), validate_command(&[&path]).text()));
    }
    diagnostics.push((DANGLING_LINK.to_owned(), dangling_link_diagnostics()));
    let requests = std::fs::read_to_string(REQUESTS_GOLDEN).unwrap();
    diagnostics.push((REQUESTS_GOLDEN.to_owned(), requests));
    diagnostics
}

#[test]
fn golden_files_cover_every_rule_and_name_no_unknown_rule() {
    let diagnostics = diagnostics_by_path();
    let known: BTreeSet<&str> = Rule::ALL.iter().map(|rule| rule.name()).collect();
    for (path, text) in &diagnostics {
        for name in reported_rules(text) {
            assert!(known.contains(name.as_str()), "{path} names the unknown rule `{name}`");
        }
    }
    for rule in Rule::ALL {
        let is_covered = diagnostics.iter().any(|(path, text)| {
            let is_command_line = path == REQUESTS_GOLDEN;
            is_command_line == rule.is_command_line_rule()
                && reported_rules(text).contains(rule.name())
        });
        assert!(is_covered, "no golden file shows `{rule}`");
    }
}

/// The rules that come from the delivery contract, so that their problems cite a clause.
const CONTRACT_RULES: [Rule; 9] = [
    Rule::RedeliveryUnchecked,
    Rule::DedupWindow,
    Rule::PolicyNeedsShared,
    Rule::AbsenceWithoutProof,
    Rule::FewerPartitions,
    Rule::FaultUnobserved,
    Rule::CheckUntested,
    Rule::PhaseNeverEnds,
    Rule::StallNeverEnds,
];

/// The two fixtures are on either side of the rule's boundary.
#[test]
fn every_contract_rule_has_an_invalid_and_a_valid_fixture() {
    for rule in CONTRACT_RULES {
        let invalid = validate_command(&[format!("{INVALID}/{rule}.yaml")]);
        let broken: Vec<Rule> = invalid.problems.iter().map(|problem| problem.rule).collect();
        assert_eq!(broken, [rule], "{}", invalid.text());
        assert!(invalid.problems[0].note.is_some(), "`{rule}` names no clause");
        let valid = validate_command(&[format!("{VALID}/{rule}.yaml")]);
        assert_eq!(valid.scenarios, 1, "{}", valid.text());
        assert!(valid.problems.is_empty(), "{}", valid.text());
    }
}

#[test]
fn problems_are_sorted_by_position_and_have_a_severity_span_and_help() {
    let problems = validate_command(&[INVALID]).problems;
    let positions = problems.iter().map(|problem| (&problem.file, problem.line, problem.column));
    assert!(positions.is_sorted());
    for problem in &problems {
        assert_eq!(problem.severity, problem.rule.severity());
        assert!(problem.line == 0 || problem.end as usize >= problem.column, "{problem}");
        assert!(!problem.help.contains('\n') && !problem.help.is_empty(), "{problem}");
    }
}

/// The diagnostics for a request that `change` makes impossible to plan.
fn plan_errors(loaded: &LoadedFiles, change: impl FnOnce(&mut Request)) -> String {
    let mut request = plan_request(&["new"], vec![fixture_worker()]);
    change(&mut request);
    let problems = build_plan(loaded, &request).unwrap_err();
    problems.iter().map(|problem| format!("{problem}\n\n")).collect()
}

#[test]
fn invalid_requests_produce_their_golden_diagnostics() {
    let load_valid = || {
        let files = ["smallest", "pins", "profile"].map(|name| format!("{VALID}/{name}.yaml"));
        load(&files)
    };
    let suites = load_valid();
    let mut misspelt_profile = load_valid();
    for profile in &mut misspelt_profile.profiles {
        profile.file.scenarios[0].value = "example/eno".to_owned();
    }
    let with_version_ranges =
        load(&["by-version", "pins"].map(|name| format!("{VALID}/{name}.yaml")));
    let errors = [
        plan_errors(&with_version_ranges, |request| request.overrides = vec!["kafka=4".to_owned()]),
        plan_errors(&suites, |request| request.sets = Vec::new()),
        plan_errors(&suites, |request| request.sets = vec!["nwe".to_owned(), "zebra".to_owned()]),
        plan_errors(&suites, |request| {
            let pins = ["kafka", "kafak=4.3.1", "kafka=newest"];
            request.overrides = pins.map(str::to_owned).to_vec();
        }),
        plan_errors(&suites, |request| {
            let pins = ["rdkafka=0.39.1", "rdkakfa=0.39.0"];
            request.overrides = pins.map(str::to_owned).to_vec();
        }),
        plan_errors(&suites, |request| request.clients = vec!["odler".to_owned()]),
        plan_errors(&suites, |request| request.producer = Some("rdkakfa".to_owned())),
        // The request has a worker with only one version of each client.
        plan_errors(&suites, |request| request.clients = vec!["older".to_owned()]),
        plan_errors(&suites, |request| request.filters = vec!["name(x)".to_owned()]),
        plan_errors(&suites, |request| request.filters = vec!["id(x".to_owned()]),
        plan_errors(&suites, |request| request.filters = vec!["id(nothing/*)".to_owned()]),
        plan_errors(&suites, |request| request.filters = vec!["none()".to_owned()]),
        plan_errors(&suites, |request| request.shard = Some("3/2".to_owned())),
        plan_errors(&suites, |request| request.without = vec!["pulsra".to_owned()]),
        plan_errors(&suites, |request| request.profile = Some("quikc".to_owned())),
        plan_errors(&misspelt_profile, |request| request.profile = Some("quick".to_owned())),
        plan_errors(&suites, |request| request.manifests = Vec::new()),
        plan_errors(&suites, |request| request.manifests.push(request.manifests[0].clone())),
    ];
    let choice = InitOptions { broker: BrokerKind::Kafka, partitions: 3 };
    let init_error = init(Path::new("suites"), choice).unwrap_err();
    let no_paths_error = validate_command(&["fixtures/suites/no-paths.yaml"]).problems.remove(0);
    let diagnostics = format!("{}{init_error}\n\n{no_paths_error}\n\n", errors.concat());
    crate::golden_file::assert_golden(Path::new(REQUESTS_GOLDEN), &diagnostics);
}

#[test]
fn the_json_and_github_formats_print_one_line_per_problem() {
    let paths = ["many-problems", "check-untested", "not-utf8"]
        .map(|name| format!("{INVALID}/{name}.yaml"));
    let validation = validate_command(&paths);
    for (format, extension) in [(MessageFormat::Json, "jsonl"), (MessageFormat::Github, "github")] {
        let text = validation.render(format);
        assert_eq!(text.lines().count(), validation.problems.len());
        let golden_path = format!("fixtures/suites/problems.{extension}");
        crate::golden_file::assert_golden(Path::new(&golden_path), &text);
    }
}

/// Otherwise a file name could end the GitHub workflow command and start another.
#[test]
fn file_names_are_escaped_in_github_annotations() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("a,b:c%\n::error::x.yaml");
    std::fs::write(&path, "kind: sweet\n").unwrap();
    let text = validate_command(&[&path]).render(MessageFormat::Github);
    assert_eq!(text.lines().count(), 1, "{text}");
    assert!(text.contains("a%2Cb%3Ac%25%0A%3A%3Aerror%3A%3Ax.yaml,line=1,"), "{text}");
}

/// Returns the exit code and standard output of `ackproof validate`.
fn run_validate(arguments: &[&str], variables: &[(&str, &str)]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
    command.arg("validate").args(arguments).env_remove("GITHUB_ACTIONS");
    command.env("ACKPROOF_WORKERS", "fixtures/workers/rust");
    let output = command.envs(variables.iter().copied()).output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn severities_decide_the_exit_code() {
    let warning = format!("{INVALID}/check-untested.yaml");
    let error = format!("{INVALID}/unknown-check.yaml");
    assert_eq!(run_validate(&[&warning], &[]).0, Some(0));
    assert_eq!(run_validate(&[&warning, "--deny-warnings"], &[]).0, Some(2));
    assert_eq!(run_validate(&[&error], &[]).0, Some(2));
    assert_eq!(run_validate(&[VALID, "--deny-warnings"], &[]).0, Some(0));
}

#[test]
fn a_placeholder_that_stays_text_passes_deny_warnings_as_released() {
    let suite = std::fs::read_to_string(format!("{VALID}/handover.yaml")).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("suite.yaml");
    std::fs::write(&path, suite.replace("command: [", "command: [echo, '{setup:id}', ")).unwrap();
    let (exit_code, output) = run_validate(&[path.to_str().unwrap(), "--deny-warnings"], &[]);
    assert!(output.contains("`{setup:id}` is not replaced"), "{output}");
    assert_eq!(exit_code, Some(0), "{output}");
}

#[test]
fn github_actions_gets_annotations_unless_a_format_is_chosen() {
    let path = format!("{INVALID}/unknown-check.yaml");
    let in_github_actions = [("GITHUB_ACTIONS", "true")];
    let (_, human) = run_validate(&[&path], &[]);
    let (_, annotated) = run_validate(&[&path], &in_github_actions);
    let (_, github) = run_validate(&[&path, "--message-format", "github"], &[]);
    assert_eq!(annotated, format!("{human}{github}"));
    assert!(github.starts_with("::error file=fixtures/suites/invalid/unknown-check.yaml,line="));
    let (_, chosen) = run_validate(&[&path, "--message-format", "human"], &in_github_actions);
    assert_eq!(chosen, human);
    let (_, json) = run_validate(&[&path, "--message-format", "json"], &in_github_actions);
    let problem: serde_json::Value = serde_json::from_str(json.lines().next().unwrap()).unwrap();
    for key in ["rule", "severity", "file", "line", "column", "end", "message", "help"] {
        assert!(!problem[key].is_null(), "no {key} in {json}");
    }
}

#[test]
fn the_rules_option_lists_each_file_rule_with_its_severity() {
    let (exit_code, listing) = run_validate(&["--rules"], &[]);
    assert_eq!(exit_code, Some(0));
    assert_eq!(listing, list_rules());
    let file_rules = Rule::ALL.iter().filter(|rule| !rule.is_command_line_rule());
    assert_eq!(listing.lines().count(), file_rules.clone().count());
    for (line, rule) in listing.lines().zip(file_rules) {
        let columns: Vec<&str> = line.split_whitespace().take(2).collect();
        let severity = match rule.severity() {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        assert_eq!(columns, [rule.name(), severity]);
    }
}

#[test]
fn the_scripts_of_the_findings_are_valid_for_their_workers() {
    let suites = list_fixtures("fixtures/findings/suites");
    assert!(!suites.is_empty());
    for suite in suites {
        let worker = format!("fixtures/workers/{}", suite.file_stem().unwrap().display());
        let arguments = [suite.to_str().unwrap(), "--deny-warnings"];
        let (exit_code, output) = run_validate(&arguments, &[("ACKPROOF_WORKERS", &worker)]);
        assert_eq!(exit_code, Some(0), "{}: {output}", suite.display());
    }
}
