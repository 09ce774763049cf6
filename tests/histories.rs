//! Tests every check on histories that pass, fail and are inconclusive. `golden` builds most of
//! them in memory; the others are `fixtures/histories/<check>[.<variant>]/<result>/*.ndjson`.
//! `UPDATE_GOLDEN=1 cargo test --test histories` rewrites the two summaries in that directory.

#![allow(clippy::unwrap_used)]

mod golden;
mod golden_file;
mod story;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use ackproof::checks::{AlwaysOn, CheckSpec, Finding, FindingResult, Scope, check_names};
use ackproof::evidence::History;
use ackproof::names::serialized_name;
use serde::{Deserialize, Serialize};

const RESULTS: [FindingResult; 3] =
    [FindingResult::Holds, FindingResult::Violated, FindingResult::Indeterminate];

/// What is applied to the histories of a folder: a check of a scenario, or a rule always on.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Spec {
    pub rule: Rule,
    pub scope: Scope,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    Check(CheckSpec),
    Always(AlwaysOn),
}

impl Spec {
    fn name(&self) -> &'static str {
        match &self.rule {
            Rule::Check(check) => check.name(),
            Rule::Always(rule) => rule.name(),
        }
    }

    fn examine(&self, history: &History) -> Finding {
        match &self.rule {
            Rule::Check(check) => check.examine(history, &self.scope),
            Rule::Always(rule) => rule.examine(history, &self.scope),
        }
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/histories")
}

fn sorted(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn name(path: &Path) -> String {
    path.file_name().unwrap().to_string_lossy().into_owned()
}

/// Each way in which the finding for a history differs from the expected one.
fn disagreements(
    label: &str,
    spec: &Spec,
    history: &History,
    expected: FindingResult,
) -> Vec<String> {
    // A saved run is judged with specs that were read from JSON.
    let spec: Spec = serde_json::from_str(&serde_json::to_string(spec).unwrap()).unwrap();
    let finding = spec.examine(history);
    let mut wrong = Vec::new();
    if finding.result != expected {
        let result = finding.result;
        wrong.push(format!("{label}: {result:?} instead of {expected:?}: {}", finding.observed));
    }
    if finding.check != spec.name() {
        wrong.push(format!("{label}: is called {}", finding.check));
    }
    if finding.result == FindingResult::Holds && finding.examined == 0 {
        wrong.push(format!("{label}: holds on nothing"));
    }
    wrong
}

#[test]
fn every_generated_history_has_its_expected_result() {
    let cases = golden::cases();
    let mut wrong = Vec::new();
    for case in &cases {
        let label = format!("{}/{}", case.folder, case.name);
        wrong.extend(disagreements(&label, &case.spec, &case.story.history(), case.result));
    }
    assert!(cases.len() > 100, "only {} histories were generated", cases.len());
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// A stored history is judged with the spec of the group that its directory is named after.
#[test]
fn every_stored_history_has_the_result_of_its_directory() {
    let specs = specs();
    let mut wrong = Vec::new();
    let mut judged = 0;
    for group in sorted(&root()).into_iter().filter(|path| path.is_dir()) {
        let spec = specs.get(name(&group).as_str());
        let spec = spec.unwrap_or_else(|| panic!("{} names no group", group.display()));
        for directory in sorted(&group) {
            let expected =
                RESULTS.into_iter().find(|result| serialized_name(result) == name(&directory));
            let expected =
                expected.unwrap_or_else(|| panic!("{} names no result", directory.display()));
            for path in sorted(&directory) {
                let history = History::parse(&fs::read_to_string(&path).unwrap()).unwrap();
                let label = path.display().to_string();
                wrong.extend(disagreements(&label, spec, &history, expected));
                judged += 1;
            }
        }
    }
    assert!(judged >= 6, "only {judged} histories were found");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The spec of each group, by the group's name.
fn specs() -> BTreeMap<&'static str, Spec> {
    golden::cases().into_iter().map(|case| (case.folder, case.spec)).collect()
}

#[test]
fn no_check_is_without_all_three_answers() {
    let cases = golden::cases();
    let mut covered = BTreeSet::new();
    for (group, spec) in specs() {
        assert_eq!(
            group.split('.').next().unwrap(),
            spec.name(),
            "{group} has another check's spec"
        );
        for result in RESULTS {
            let exists = cases.iter().any(|case| case.folder == group && case.result == result);
            assert!(exists, "{group} has no history that is {result:?}");
        }
        covered.insert(spec.name());
    }
    // `state` compares three histories; `src/checks/state/tests.rs` covers its three results.
    for check in check_names().into_iter().filter(|check| *check != "state") {
        assert!(covered.contains(check), "{check} has no golden histories");
    }
}

#[test]
fn an_empty_history_never_holds() {
    for (group, spec) in specs() {
        let finding = spec.examine(&History::default());
        assert_eq!(finding.result, FindingResult::Indeterminate, "{group}");
    }
}

/// Folder, case name and expected `observed` text.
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

/// What a person reads has the numbers in it, not only the three answers.
#[test]
fn observations_are_sentences_with_numbers() {
    let observed = |folder: &str, name: &str| {
        let mut cases = golden::cases().into_iter();
        let case = cases.find(|case| case.folder == folder && case.name == name).unwrap();
        case.spec.examine(&case.story.history()).observed
    };
    for &(folder, name, text) in OBSERVATIONS {
        assert_eq!(observed(folder, name), text, "{folder}/{name}");
    }
}

/// The checks of handings-over, times, copies and order: what they expect, and what they saw.
#[test]
fn later_checks_speak_in_sentences_with_numbers_too() {
    let mut cases = golden::cases();
    for (folder, name, expected, observed) in golden::SENTENCES.iter().copied() {
        let at = cases.iter().position(|case| case.folder == folder && case.name == name);
        let at = at.unwrap_or_else(|| panic!("there is no {folder}/{name}"));
        let case = cases.swap_remove(at);
        let finding = case.spec.examine(&case.story.history());
        assert_eq!(finding.expected, expected, "{folder}/{name}");
        assert_eq!(finding.observed, observed, "{folder}/{name}");
    }
}

/// A claim does not say for which destination it is, so with two of them no number is a number.
#[test]
fn claims_of_several_destinations_cannot_be_told() {
    let mut told = 0;
    for mut case in golden::cases() {
        let by_claims = [
            ("deliveries.exactly", "once-each"),
            ("redelivery_counts", "as-expected"),
            ("gaps", "between-the-two"),
            ("not_redelivered", "never-again"),
            ("not_redelivered.visible", "never-again-and-counted"),
            ("order.delivery", "as-published"),
            ("dead_letters.attempts", "each-failure"),
            ("progress", "while-it-stood"),
        ];
        if by_claims.contains(&(case.folder, case.name)) {
            told += 1;
            case.spec.scope.destinations.insert(String::from("warehouse"));
            let finding = case.spec.examine(&case.story.history());
            let shown = format!("{}: {}", case.folder, finding.observed);
            assert_eq!(finding.result, FindingResult::Indeterminate, "{shown}");
        }
    }
    assert_eq!(told, 8);
}

/// The same history gives the same finding, and the events that it names are in it.
#[test]
fn findings_are_pure_and_name_the_events_that_break_the_rule() {
    for case in golden::cases() {
        let history = case.story.history();
        let first = case.spec.examine(&history);
        assert_eq!(first, case.spec.examine(&history));
        if let Some(events) = case.events {
            let events: BTreeSet<_> = events.iter().map(|n| story::id(*n)).collect();
            assert_eq!(first.events, events, "{}/{}: {}", case.folder, case.name, first.observed);
        }
        if let Some(grade) = case.grade {
            assert_eq!(first.grade, grade, "{}/{}", case.folder, case.name);
        }
    }
}

/// Of a loss that was expected the events are named, and not only counted.
#[test]
fn a_hazard_that_is_shown_names_what_is_gone() {
    let mut shown = 0;
    for case in golden::cases().iter().filter(|case| ["lost", "unretained"].contains(&case.folder))
    {
        let finding = case.spec.examine(&case.story.history());
        if finding.result == FindingResult::Holds {
            assert!(!finding.events.is_empty(), "{}/{}", case.folder, case.name);
            shown += 1;
        }
    }
    assert!(shown > 4, "{shown}");
}

#[test]
fn the_generated_histories_match_their_summaries() {
    let cases = golden::cases();
    golden_file::assert_golden(root().join("records.ndjson"), &golden::summary::records(&cases));
    golden_file::assert_golden(root().join("summary.txt"), &golden::summary::groups(&cases));
}
