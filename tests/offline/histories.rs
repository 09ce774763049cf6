//! Tests every check on histories that pass, fail and are inconclusive. `check_cases` builds most
//! of them in memory; the others are
//! `fixtures/testdata/histories/<check>[.<variant>]/<result>/*.ndjson`. `UPDATE_GOLDEN=1 cargo test
//! --test offline histories::` rewrites the two summaries there.

mod check_cases;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use ackproof::internals::{
    AlwaysOn, CheckSpec, Finding, FindingResult, History, Scope, check_names, serialized_name,
};
use serde::{Deserialize, Serialize};

use crate::golden_file::assert_golden;

const RESULTS: [FindingResult; 3] =
    [FindingResult::Holds, FindingResult::Violated, FindingResult::Indeterminate];

/// A check, and the facts about its scenario that it needs to judge a history.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScopedCheck {
    pub rule: AnyCheck,
    pub scope: Scope,
}

/// A check that a scenario lists, or one that applies to every scenario.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(clippy::large_enum_variant, reason = "a test has only a few")]
pub enum AnyCheck {
    Check(CheckSpec),
    Always(AlwaysOn),
}

impl ScopedCheck {
    fn name(&self) -> &'static str {
        match &self.rule {
            AnyCheck::Check(check) => check.name(),
            AnyCheck::Always(check) => check.name(),
        }
    }

    fn examine(&self, history: &History) -> Finding {
        match &self.rule {
            AnyCheck::Check(check) => check.examine(history, &self.scope),
            AnyCheck::Always(check) => check.examine(history, &self.scope),
        }
    }
}

fn fixtures_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/testdata/histories")
}

fn sorted_entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> =
        fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap().to_string_lossy().into_owned()
}

/// Judges a history, and describes each way in which the finding is not the expected one.
fn mismatches(
    label: &str,
    spec: &ScopedCheck,
    history: &History,
    expected: FindingResult,
) -> Vec<String> {
    // A saved run is judged with specs that were read from JSON.
    let spec: ScopedCheck = serde_json::from_str(&serde_json::to_string(spec).unwrap()).unwrap();
    let finding = spec.examine(history);
    let mut problems = Vec::new();
    if finding.result != expected {
        let result = finding.result;
        problems.push(format!("{label}: {result:?} instead of {expected:?}: {}", finding.observed));
    }
    if finding.check != spec.name() {
        problems.push(format!("{label}: the finding names the check {}", finding.check));
    }
    if finding.result == FindingResult::Holds && finding.examined == 0 {
        problems.push(format!("{label}: passes without examining anything"));
    }
    problems
}

#[test]
fn every_generated_history_has_its_expected_result() {
    let cases = check_cases::cases();
    let mut problems = Vec::new();
    for case in &cases {
        let label = format!("{}/{}", case.group, case.name);
        problems.extend(mismatches(&label, &case.spec, &case.history.build(), case.result));
    }
    assert!(cases.len() > 100, "only {} histories were generated", cases.len());
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// A stored history is judged with the spec of the group that its directory is named after.
#[test]
fn every_stored_history_has_the_result_of_its_directory() {
    let specs = specs_by_group();
    let mut problems = Vec::new();
    let mut judged = 0;
    for group in sorted_entries(&fixtures_dir()).into_iter().filter(|path| path.is_dir()) {
        let spec = specs.get(file_name(&group).as_str());
        let spec = spec.unwrap_or_else(|| panic!("{} names no group", group.display()));
        for directory in sorted_entries(&group) {
            let expected =
                RESULTS.into_iter().find(|result| serialized_name(result) == file_name(&directory));
            let expected =
                expected.unwrap_or_else(|| panic!("{} names no result", directory.display()));
            for path in sorted_entries(&directory) {
                let history = History::parse(&fs::read_to_string(&path).unwrap()).unwrap();
                let label = path.display().to_string();
                problems.extend(mismatches(&label, spec, &history, expected));
                judged += 1;
            }
        }
    }
    assert!(judged >= 6, "only {judged} histories were found");
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn specs_by_group() -> BTreeMap<&'static str, ScopedCheck> {
    check_cases::cases().into_iter().map(|case| (case.group, case.spec)).collect()
}

#[test]
fn every_check_has_cases_for_all_three_results() {
    let cases = check_cases::cases();
    let mut covered = BTreeSet::new();
    for (group, spec) in specs_by_group() {
        let check = group.split('.').next().unwrap();
        assert_eq!(check, spec.name(), "{group} has another check's spec");
        for result in RESULTS {
            let exists = cases.iter().any(|case| case.group == group && case.result == result);
            assert!(exists, "{group} has no history that is {result:?}");
        }
        covered.insert(spec.name());
    }
    // `state` compares three histories; `src/checks/service/tests.rs` covers its three results.
    // `exercised` never fails; `src/checks/events/exercised/tests.rs` covers its other results.
    // `load` needs times; `src/checks/events/load/tests.rs` covers its three results.
    let covered_elsewhere = ["state", "exercised", "load"];
    for check in check_names().into_iter().filter(|name| !covered_elsewhere.contains(name)) {
        assert!(covered.contains(check), "{check} has no cases");
    }
}

#[test]
fn empty_history_is_inconclusive_for_every_check() {
    for (group, spec) in specs_by_group() {
        let finding = spec.examine(&History::default());
        assert_eq!(finding.result, FindingResult::Indeterminate, "{group}");
    }
}

/// Group, case and the finding's `observed` text.
const OBSERVATIONS: &[(&str, &str, &str)] = &[
    ("effects", "one-each", "2 events with 1 effect"),
    (
        "effects",
        "none",
        "1 event with 0 effects, 1 event with 1 effect; e-0002: 0 effects for `shop`",
    ),
    (
        "effects",
        "nobody-planned-it",
        "2 events with 1 effect; e-0007: has an effect for `shop` but is not in the workload",
    ),
    (
        "effects",
        "unknown-publication-without-effect",
        "1 event with 1 effect, 1 event possibly never published",
    ),
    (
        "deliveries.exactly",
        "twice",
        "events × deliveries: 1 × 1, 1 × 2; evidence: 1 `claimed`; e-0002: delivery count 2",
    ),
    ("deliveries.exactly", "once-each", "events × deliveries: 2 × 1; evidence: 2 `claimed`"),
    ("deliveries", "nothing-struck", "no events; no items were checked"),
    (
        "drained",
        "one-left",
        "2 messages, backlog: e-0002; e-0002: orders/0@1 not acknowledged by `shop`",
    ),
    (
        "conserved",
        "unknown-publication-may-exist",
        "1 `effect`, 1 event possibly never published, lost: none",
    ),
    ("hot_loop", "once-each", "2 deliveries of 2 events"),
    ("hot_loop", "stopped-at-the-cap", "20 deliveries of 2 events; e-0002: delivered 2 times"),
    ("links_only", "through-links", "2 sockets through proxies"),
    (
        "within_limit",
        "past-the-limit",
        "longest handling time 1400 ms, timeout 1000 ms; e-0001: took 1400 ms",
    ),
    ("unretained", "counted-and-gone", "2 published, 0 events retained; deleted: e-0002, e-0003"),
    ("dead_letters", "one-twice", "3 dead letters for 2 events"),
    ("not_advanced", "stays", "1 position read"),
    (
        "redrive_known",
        "recorded-and-copied",
        "2 dead letters recorded; 1 before the interruption, 1 after",
    ),
    (
        "overlap",
        "the-second-waits-for-the-first",
        "1 event with a database lock wait, 0 with a second effect",
    ),
    (
        "published",
        "acknowledged-and-trimmed",
        "0 messages in the log; 1 trimmed after all consumers acknowledged (allowed)",
    ),
    ("settled", "nothing-changed", "audit rows: 1 at the final read, 1 at teardown"),
];

#[test]
fn observed_texts_report_the_counts() {
    let observed = |group: &str, name: &str| {
        let mut cases = check_cases::cases().into_iter();
        let case = cases.find(|case| case.group == group && case.name == name).unwrap();
        case.spec.examine(&case.history.build()).observed
    };
    for &(group, name, text) in OBSERVATIONS {
        assert_eq!(observed(group, name), text, "{group}/{name}");
    }
}

#[test]
fn findings_have_the_listed_expected_and_observed_texts() {
    let mut cases = check_cases::cases();
    for (group, name, expected, observed) in check_cases::FINDING_TEXTS.iter().copied() {
        let index = cases.iter().position(|case| case.group == group && case.name == name);
        let index = index.unwrap_or_else(|| panic!("there is no {group}/{name}"));
        let case = cases.swap_remove(index);
        let finding = case.spec.examine(&case.history.build());
        assert_eq!(finding.expected, expected, "{group}/{name}");
        assert_eq!(finding.observed, observed, "{group}/{name}");
    }
}

/// A worker's report does not name its destination, so with two it cannot be attributed to either.
#[test]
fn self_reported_evidence_is_inconclusive_with_two_destinations() {
    let self_reported_cases = [
        ("deliveries.exactly", "once-each"),
        ("redelivery_counts", "as-expected"),
        ("gaps", "between-the-two"),
        ("not_redelivered", "never-again"),
        ("not_redelivered.visible", "never-again-and-counted"),
        ("order.delivery", "as-published"),
        ("dead_letters.attempts", "each-failure"),
        ("progress", "while-it-stood"),
    ];
    let mut judged = 0;
    for mut case in check_cases::cases() {
        if self_reported_cases.contains(&(case.group, case.name)) {
            judged += 1;
            case.spec.scope.destinations.insert(String::from("warehouse"));
            let finding = case.spec.examine(&case.history.build());
            let label = format!("{}: {}", case.group, finding.observed);
            assert_eq!(finding.result, FindingResult::Indeterminate, "{label}");
        }
    }
    assert_eq!(judged, 8);
}

#[test]
fn findings_are_deterministic_and_have_the_expected_events_and_evidence_source() {
    for case in check_cases::cases() {
        let label = format!("{}/{}", case.group, case.name);
        let history = case.history.build();
        let finding = case.spec.examine(&history);
        assert_eq!(finding, case.spec.examine(&history));
        if let Some(ordinals) = case.events {
            let events: BTreeSet<_> =
                ordinals.iter().map(|n| crate::history_builder::event_id(*n)).collect();
            assert_eq!(finding.events, events, "{label}: {}", finding.observed);
        }
        if let Some(source) = case.evidence_source {
            assert_eq!(finding.grade, source, "{label}");
        }
    }
}

#[test]
fn expected_loss_names_the_lost_events() {
    let mut losses = 0;
    let cases = check_cases::cases();
    for case in cases.iter().filter(|case| ["lost", "unretained"].contains(&case.group)) {
        let finding = case.spec.examine(&case.history.build());
        if finding.result == FindingResult::Holds {
            assert!(!finding.events.is_empty(), "{}/{}", case.group, case.name);
            losses += 1;
        }
    }
    assert!(losses > 4, "{losses}");
}

#[test]
fn the_generated_histories_match_their_summaries() {
    let cases = check_cases::cases();
    let records = check_cases::summary::records(&cases);
    assert_golden(fixtures_dir().join("records.ndjson"), &records);
    let groups = check_cases::summary::groups(&cases);
    assert_golden(fixtures_dir().join("summary.txt"), &groups);
}
