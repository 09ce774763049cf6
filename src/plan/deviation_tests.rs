//! Tests which cells get known issues and `expect_for` checks. They use fixtures, because the
//! deviations of the shipped suites change over time.

use std::path::Path;
use std::sync::LazyLock;

use super::tests::build_or_panic;
use super::*;
use crate::suite::definition::manifest;
use crate::suite::definition::model::Scenario;
use crate::suite::loading::problem::Problem;
use crate::suite::{LoadedFiles, load};

const VALID: &str = "fixtures/suites/valid";
const SCENARIO: &str = "example/by-version";

static FIXTURES: LazyLock<LoadedFiles> = LazyLock::new(|| load(&[VALID]));

fn request() -> Request {
    Request {
        sets: vec!["new".to_owned(), "old".to_owned()],
        filters: vec!["id(example/*[en])".to_owned()],
        seed: 7,
        manifests: vec![manifest::load(Path::new(&format!("{VALID}/worker.yaml"))).unwrap()],
        ..Request::default()
    }
}

fn plan() -> Plan {
    build_or_panic(&FIXTURES, &request())
}

fn cell<'a>(plan: &'a Plan, id: &str) -> &'a Cell {
    let cell = plan.cells.iter().find(|cell| cell.id.starts_with(id));
    cell.unwrap_or_else(|| panic!("no cell {id}"))
}

/// The cell's known issues, each as `CHECK SUBJECT VERSIONS`.
fn known(plan: &Plan, id: &str) -> Vec<String> {
    let issues = cell(plan, id).known.iter();
    issues.map(|issue| format!("{} {} {}", issue.check, issue.of, issue.versions)).collect()
}

fn expected(plan: &Plan, id: &str) -> Vec<String> {
    let expectations = cell(plan, id).expectations.iter();
    expectations.map(|entry| format!("{} {} {}", entry.check, entry.of, entry.versions)).collect()
}

/// The fixture scenario `example/by-version`.
fn by_version(loaded: &mut LoadedFiles) -> &mut Scenario {
    let scenarios = loaded.suites.iter_mut().flat_map(|read| read.file.scenarios.iter_mut());
    let mut scenarios = scenarios.map(|scenario| &mut scenario.value);
    scenarios.find(|scenario| scenario.id.value == "by-version").unwrap()
}

#[test]
fn cells_have_the_known_issues_of_their_pinned_versions() {
    let plan = plan();
    let drained = "drained client rdkafka <0.40";
    // The range covers only part of the pin 17. The verdict uses the reported version.
    let published = "published server postgres >=17.2, <17.5";
    let effects = "effects server kafka <4.2";
    assert_eq!(known(&plan, "example/by-version@kafka-4.3.1"), [drained, published]);
    assert_eq!(known(&plan, "example/by-version@kafka-4.1.2"), [drained, effects]);
    assert_eq!(known(&plan, "example/by-version@pulsar-4.2.4"), [published]);
    assert_eq!(known(&plan, "example/by-version@pulsar-4.0.7"), [""; 0]);
    assert_eq!(known(&plan, "example/one@kafka-4.1.2"), [effects]);
    assert_eq!(known(&plan, "example/one@kafka-4.3.1"), [""; 0]);
    let issue = &cell(&plan, "example/by-version@kafka-4.3.1").known[1];
    assert_eq!(issue.url, "https://issues.example.org/2");
    assert_eq!(issue.occurs, DeviationFrequency::Always);
    assert_eq!(issue.reason, "for this fixture");
    assert_eq!(issue.expires.unwrap().to_string(), "2028-02-29");
}

#[test]
fn expectations_replace_the_checks_of_their_kind_in_their_versions() {
    let plan = plan();
    let client = ["effects client rdkafka 0.39", "conserved client rdkafka 0.39"];
    let server = "deliveries server kafka >=4.1, <4.3";
    assert_eq!(expected(&plan, "example/by-version@kafka-4.3.1"), client);
    assert_eq!(
        expected(&plan, "example/by-version@kafka-4.1.2"),
        [&[server], &client[..]].concat()
    );
    assert_eq!(expected(&plan, "example/by-version@pulsar-4.2.4"), [""; 0]);
    let checks = |id: &str| serde_json::to_string(&plan.unit(id).unwrap().checks).unwrap();
    let drained = r#"{"drained":{}}"#;
    let three = r#"{"deliveries":{"of":"struck","count":{"at_least":3}}}"#;
    let of_client = concat!(
        r#"{"effects":{"of":"all","count":{"at_most":1}}},"#,
        r#"{"effects":{"of":"struck","count":{"exactly":1}}},{"conserved":{}}"#
    );
    let old = checks("example.by-version@kafka-4.1.2+rdkafka");
    assert_eq!(old, format!("[{drained},{three},{of_client}]"));
    let new = checks("example.by-version@kafka-4.3.1+rdkafka");
    let two = three.replace('3', "2");
    assert_eq!(new, format!("[{two},{drained},{of_client}]"));
    assert!(checks("example.by-version@pulsar-4.2.4+pulsar").contains(r#""exactly":1}}},{"del"#));
}

/// A defect that one expectation catches may be allowed by another.
#[test]
fn controls_are_shared_only_by_cells_with_the_same_checks() {
    let plan = plan();
    let control = |id: &str| cell(&plan, id).controls[0].unit.clone();
    assert_eq!(
        control("example/by-version@pulsar-4.0.7"),
        control("example/by-version@pulsar-4.2.4"),
    );
    assert_eq!(control("example/one@kafka-4.1.2"), control("example/one@kafka-4.3.1"));
    for pin in ["4.1.2", "4.3.1"] {
        let unit_id = control(&format!("example/by-version@kafka-{pin}"));
        assert_eq!(unit_id, format!("example.by-version@kafka-{pin}+rdkafka~no-inbox"));
        let subject = plan.unit(&format!("example.by-version@kafka-{pin}+rdkafka")).unwrap();
        assert_eq!(plan.unit(&unit_id).unwrap().checks, subject.checks);
    }
}

#[test]
fn control_cells_have_expectations_but_no_known_issues() {
    let request = Request { subjects: SubjectMode::OnlyControls, ..request() };
    let mut loaded = FIXTURES.clone();
    let plan = build_or_panic(&loaded, &request);
    assert!(plan.cells.iter().all(|cell| cell.known.is_empty()));
    let cells = || plan.cells.iter().filter(|cell| cell.scenario == SCENARIO);
    let ids: Vec<&str> = cells().map(|cell| cell.id.split('+').next().unwrap()).collect();
    // One cell for each distinct set of checks, on the first pin that has it.
    assert_eq!(
        ids,
        ["kafka-4.3.1", "kafka-4.1.2", "pulsar-4.2.4"].map(|pin| { format!("{SCENARIO}@{pin}") })
    );
    let first = "example/by-version@kafka-4.3.1";
    let before = expected(&plan, first);
    assert_eq!(before.len(), 2);
    // A check that the control replaces no longer comes from `expect_for`.
    let effects =
        serde_json::from_str(r#"{"effects":{"of":"all","count":{"exactly":2}}}"#).unwrap();
    by_version(&mut loaded).controls[0].value.change.checks.push(effects);
    assert_eq!(expected(&build_or_panic(&loaded, &request), first), before[1..]);
}

/// The name of a field, and a change to it.
type Edit = (&'static str, fn(&mut LoadedFiles));

#[test]
fn every_field_of_a_deviation_changes_the_plan() {
    let edits: [Edit; 16] = [
        ("known", |loaded| drop(by_version(loaded).known.pop())),
        ("check", |loaded| by_version(loaded).known[0].check = String::from("effects")),
        ("client", |loaded| {
            by_version(loaded).known[0].versions_of.client = Some(String::from("pulsar"));
        }),
        ("server", |loaded| {
            let versions_of = &mut by_version(loaded).known[1].versions_of;
            versions_of.server = Some(ServerKind::Kafka);
            versions_of.versions = String::from(">=4");
        }),
        ("versions", |loaded| {
            by_version(loaded).known[0].versions_of.versions = String::from("<0.41")
        }),
        ("reason", |loaded| by_version(loaded).known[0].reason.push('!')),
        ("url", |loaded| by_version(loaded).known[0].url.push('9')),
        ("expires", |loaded| by_version(loaded).known[0].expires = None),
        ("occurs", |loaded| by_version(loaded).known[0].occurs = DeviationFrequency::Always),
        ("deviations", |loaded| drop(loaded.deviations.pop())),
        ("scenarios", |loaded| drop(loaded.deviations[0].file.deviations[0].scenarios.pop())),
        ("occurs in a file", |loaded| {
            loaded.deviations[0].file.deviations[0].occurs = DeviationFrequency::Sometimes
        }),
        ("expect_for", |loaded| drop(by_version(loaded).expect_for.pop())),
        ("expect_for.server", |loaded| {
            let entry = &mut by_version(loaded).expect_for[0];
            entry.server = None;
            entry.client = Some(String::from("pulsar"));
            entry.versions = String::from(">=6");
        }),
        ("expect_for.versions", |loaded| {
            by_version(loaded).expect_for[0].versions = String::from(">=4.1, <4.2");
        }),
        ("expect_for.checks", |loaded| drop(by_version(loaded).expect_for[1].checks.pop())),
    ];
    // The suite hash covers the text, which these edits do not change.
    let before = plan();
    for (field, edit) in edits {
        let mut loaded = FIXTURES.clone();
        edit(&mut loaded);
        let after =
            Plan { suite_hash: before.suite_hash.clone(), ..build_or_panic(&loaded, &request()) };
        assert_ne!(after, before, "{field}");
    }
}

#[test]
fn the_suite_hash_covers_deviations() {
    let mut loaded = FIXTURES.clone();
    let before = loaded.hash();
    loaded.deviations[0].source.text.push('\n');
    assert_ne!(before, loaded.hash());
}

#[test]
fn ambiguous_and_overlapping_expectations_are_errors() {
    let problems_after = |edit: fn(&mut Scenario)| {
        let mut loaded = FIXTURES.clone();
        edit(by_version(&mut loaded));
        let problems = build(&loaded, &request()).unwrap_err();
        let describe = |Problem { line, column, message, help, .. }: &Problem| {
            format!("{line}:{column} {message} ({help:?})")
        };
        problems.iter().map(describe).collect::<Vec<_>>()
    };
    let ambiguous = problems_after(|scenario| {
        scenario.expect_for[0].server = Some(ServerKind::Postgres);
        scenario.expect_for[0].versions = String::from("<17.5");
    });
    assert_eq!(ambiguous.len(), 1, "{ambiguous:?}");
    let text = "cannot determine whether the pin 17 is in the range `<17.5` (\"pin a full version";
    assert!(ambiguous[0].contains(text), "{ambiguous:?}");
    let overlapping = problems_after(|scenario| {
        let check = scenario.expect_for[0].checks[0].clone();
        scenario.expect_for[1].checks.push(check);
    });
    let text = "duplicate expectation for `deliveries` on kafka-4.1.2+rdkafka-0.39.0 (\"it \
                overlaps with the expectation for server kafka >=4.1, <4.3\")";
    assert_eq!(overlapping.len(), 1, "{overlapping:?}");
    assert!(overlapping[0].contains(text), "{overlapping:?}");
}

/// An installed binary must not change its verdicts with the date.
#[test]
fn no_built_in_deviation_accepts_its_failure() {
    let loaded = load(&["suites"]);
    let scenarios = candidates::loaded_scenarios(&loaded);
    let issues = Vec::from_iter(scenarios.iter().flat_map(|scenario| &scenario.known_issues));
    assert!(!issues.is_empty());
    for issue in issues {
        assert_eq!(issue.expires, None, "{}", issue.reason);
    }
}
