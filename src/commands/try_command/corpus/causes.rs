//! Compares the cause of each finding with the right one, with and without event ids.

use std::collections::BTreeSet;
use std::fs;

use super::without_ids::without_ids;
use super::{RECORDINGS, Recording, map_recordings};
use crate::evidence::source::HistorySource;
use crate::names::serialized_name;
use crate::reports::service::ServiceRun;
use crate::reports::service::changes::Changes;
use crate::reports::service::evidence::ScenarioEvidence;
use crate::reports::service::facts::ServiceFacts;
use crate::reports::service::result::{ServiceFinding, ServiceResult, scenario_names};
use crate::saved::Evidence;
use crate::verdict::{RunEvidence, judge};

/// In `causes.tsv`, a bug that no history can show. Its recording is not counted.
const NO_CAUSE: &str = "none";

/// What the findings of one recording say.
enum Answer {
    Right,
    /// Describes each finding that has a wrong cause or none.
    Wrong(String),
    NoFinding(String),
}

/// The causes of `cause=` in its definition, and those of its line in `causes.tsv`.
fn right_causes(name: &str) -> BTreeSet<String> {
    let read = |file: &str| fs::read_to_string(format!("{RECORDINGS}/{file}")).expect(file);
    let (definition, list) = (read(&format!("{name}.txt")), read("causes.tsv"));
    let expected = definition.split_whitespace().filter_map(|word| word.strip_prefix("cause="));
    let listed = list.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix('\t'));
    expected.chain(listed.flat_map(|causes| causes.split(", "))).map(str::to_owned).collect()
}

fn findings(Evidence { plan, run, histories, root_hash }: &Evidence) -> Vec<ServiceFinding> {
    let source = HistorySource::Memory(histories);
    let report = judge(RunEvidence { plan, run, source }, root_hash);
    let no_logs = tempfile::tempdir().expect("a directory");
    let read = |cell| ScenarioEvidence::read(no_logs.path(), plan, cell, source);
    let scenarios = Vec::from_iter(report.cells.iter().map(read));
    let run = ServiceRun {
        report: &report,
        facts: &ServiceFacts::default(),
        scenarios: &scenarios,
        footprint: None,
        changes: Changes::default(),
    };
    ServiceResult::new(&run).findings
}

fn answer(name: &str, findings: &[ServiceFinding], right: &BTreeSet<String>) -> Answer {
    if findings.is_empty() {
        return Answer::NoFinding(name.to_owned());
    }
    let mut mistakes = String::new();
    for finding in findings {
        let cause = finding.cause.as_ref();
        let kind = cause.and_then(|cause| cause.kind).map(|kind| serialized_name(&kind));
        if kind.as_ref().is_some_and(|kind| right.contains(kind)) {
            continue;
        }
        let scenarios = scenario_names(finding.failures().map(|failure| &failure.scenario));
        let steps = cause.map_or_else(|| finding.timeline.join(" | "), |one| one.evidence.clone());
        mistakes += &format!(
            "  {name} ({scenarios}): {kind:?} instead of {right:?}\n    {}: {}\n    {steps}\n",
            finding.headline, finding.example.result
        );
    }
    if mistakes.is_empty() { Answer::Right } else { Answer::Wrong(mistakes) }
}

/// With and without ids. `None` for a pass, a risk, or a bug without a visible cause.
fn answers(Recording { name, mut evidence }: Recording) -> Option<[Answer; 2]> {
    let original = findings(&evidence);
    let right = right_causes(&name);
    if original.is_empty() || right.contains(NO_CAUSE) {
        return None;
    }
    assert!(!right.is_empty(), "{name} needs `cause=`, or a line in {RECORDINGS}/causes.tsv");
    for history in evidence.histories.values_mut().flatten() {
        *history = without_ids(history);
    }
    Some([original, findings(&evidence)].map(|findings| answer(&name, &findings, &right)))
}

#[test]
fn a_redrive_that_overwrites_a_newer_value_is_a_reordering_without_event_ids_too() {
    let Evidence { plan, run, mut histories, root_hash } =
        Recording::named("kafka-last-wins").evidence;
    for history in histories.values_mut().flatten() {
        *history = without_ids(history);
    }
    let source = HistorySource::Memory(&histories);
    let report = judge(RunEvidence { plan: &plan, run: &run, source }, &root_hash);
    let mut findings = report.cells.iter().flat_map(|cell| &cell.findings);
    let risk = findings.find(|one| one.check == "risk.reordering").expect("an observed risk");
    assert_eq!(Vec::from_iter(&risk.events), ["e-0002", "e-0007"]);
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "judges every failing recording twice"]
    fn nine_of_ten_failing_recordings_have_the_right_cause() {
        let answers = map_recordings(|recording| Vec::from_iter(answers(recording)));
        let mut summary = String::new();
        let mut is_enough = true;
        for (index, title) in ["As recorded", "Without event ids"].into_iter().enumerate() {
            let (mut right, mut misses, mut unfailed) = (0, Vec::new(), Vec::new());
            for pair in &answers {
                match &pair[index] {
                    Answer::Right => right += 1,
                    Answer::Wrong(mistakes) => misses.push(mistakes.as_str()),
                    Answer::NoFinding(name) => unfailed.push(name.as_str()),
                }
            }
            let failing = right + misses.len();
            summary += &format!("{title}: {right} of {failing} are right\n{}", misses.concat());
            if !unfailed.is_empty() {
                summary += &format!("  Not counted, because they no longer fail: {unfailed:?}\n");
            }
            is_enough &= right * 10 >= failing * 9 && unfailed.len() < failing;
        }
        println!("{summary}");
        assert!(is_enough, "fewer than nine of ten recordings have the right cause");
    }
}
