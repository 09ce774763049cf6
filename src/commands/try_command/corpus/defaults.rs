//! Judges recordings with the defaults of a new plan, with and without `allow`.

use std::collections::BTreeSet;

use super::Recording;
use super::damage::{Damage, Victim};
use crate::checks::service::risks::policy::Consequence;
use crate::checks::service::risks::{Assessment, refused_writes};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::decision::{Decision, Finish};
use crate::evidence::source::HistorySource;
use crate::names::Outcome::{self, Fail, Inconclusive, Pass};
use crate::plan::Cell;
use crate::verdict::{RunEvidence, judge};

/// A recording, a scenario, its outcome without `allow`, and the entries that it needs.
pub(super) const CASES: [(&str, &str, Outcome, &[&str]); 17] = [
    ("pulsar-correct", "tombstone", Fail, &["tombstone"]),
    ("pulsar-correct", "malformed", Fail, &["malformed"]),
    ("kafka-stored-offsets", "malformed", Fail, &["malformed"]),
    ("kafka-dlq-table-asks", "traffic-content-long-field", Fail, &["bad-field"]),
    ("kafka-expired-offset", "traffic-retention", Fail, &["expired-offset"]),
    ("kafka-refused-fetch", "forbidden-delivery", Fail, &["refused-fetch"]),
    ("kafka-slow-handler", "outlasts-write-inbox-insert", Fail, &["slow-handler"]),
    ("kafka-changed-body", "http-api-response-lost", Fail, &["changed-body:api"]),
    ("pulsar-refused-write", "published-twice", Fail, &["refused-write:payments"]),
    ("kafka-crash-loss", "published-twice", Fail, &["crash-loss"]),
    ("kafka-no-effect", "published-twice", Inconclusive, &["no-effect"]),
    ("kafka-no-effect-samples", "published-twice", Inconclusive, &["no-effect"]),
    ("kafka-marked-refusal", "published-twice", Inconclusive, &["refused-write:payments"]),
    ("kafka-rate-limit", "killed-before-ack", Inconclusive, &["expiring-keys:valkey.attempts"]),
    ("pulsar-two-channels", "killed-after-publish-out-2", Fail, &["output-copies:{topic}-out"]),
    ("kafka-latest-output-fixed", "old-event", Inconclusive, &["coalescing:{topic}-out"]),
    (
        "kafka-trip-saga-fixed",
        "overlap-3a",
        Inconclusive,
        &["interleaving:places", "interleaving:trips"],
    ),
];

impl Recording {
    /// Keeps only the cell of this scenario.
    fn of_scenario(name: &str, scenario: &str) -> Self {
        let mut recording = Self::named(name);
        recording.evidence.plan.cells.retain(|cell| cell.scenario == format!("try/{scenario}"));
        recording
    }

    fn cell(&self) -> &Cell {
        self.evidence.plan.cells.first().expect("a recorded scenario")
    }

    fn history(&self, unit_id: &str) -> History {
        self.evidence.histories[unit_id].clone().expect("a history")
    }

    fn replace_subject(&mut self, history: History) {
        let unit_id = self.cell().subject.clone();
        self.evidence.histories.insert(unit_id, Ok(history));
    }

    /// The outcome of the first cell, and the entries that it needs, whether it has them or not.
    fn judge_allowing(&mut self, entries: &[&str]) -> (Outcome, BTreeSet<String>) {
        self.adopt_defaults(entries);
        let recorded = &self.evidence;
        let source = HistorySource::Memory(&recorded.histories);
        let evidence = RunEvidence { plan: &recorded.plan, run: &recorded.run, source };
        let report = judge(evidence, &recorded.root_hash);
        let weighed = report.cells[0].notes.allow_entries.iter();
        let needed = weighed.filter(|(_, consequence)| *consequence != Consequence::Reported);
        (report.cells[0].outcome, needed.map(|(entry, _)| entry.to_string()).collect())
    }
}

fn assert_needs(recording: &mut Recording, outcome: Outcome, entries: &[&str]) {
    let needed = BTreeSet::from_iter(entries.iter().map(ToString::to_string));
    let name = recording.name.clone();
    assert_eq!(recording.judge_allowing(entries), (Pass, needed.clone()), "{name}");
    let others = ["no-timeout", "output-copies:other", "coalescing:other", "changed-body:other"];
    assert_eq!(recording.judge_allowing(&others), (outcome, needed.clone()), "{name}");
    assert_eq!(recording.judge_allowing(&[]), (outcome, needed), "{name}");
}

#[test]
fn harm_fails_and_a_possible_design_asks_until_it_is_allowed() {
    for (name, scenario, outcome, entries) in CASES {
        assert_needs(&mut Recording::of_scenario(name, scenario), outcome, entries);
    }
}

#[test]
fn an_allowed_stop_excuses_no_harm_to_an_earlier_event() {
    let mut recording = Recording::of_scenario("pulsar-correct", "tombstone");
    let history = recording.history(&recording.cell().subject);
    let reference = recording.history(&recording.cell().baseline);
    let victim = Victim { event: "e-0003", history: &history, reference: &reference };
    for damage in [Damage::Loss, Damage::Repetition] {
        recording.replace_subject(victim.damaged(damage).expect("a processed event"));
        assert_eq!(recording.judge_allowing(&["tombstone"]).0, Fail, "{damage:?}");
    }
}

#[test]
fn a_run_that_skipped_the_wait_for_late_effects_can_fail_but_not_pass() {
    let mut recording = Recording::of_scenario("pulsar-correct", "killed-before-ack");
    assert_eq!(recording.judge_allowing(&[]).0, Pass);

    let burst_id = recording.cell().burst_id().expect("a burst");
    let mut records = recording.history(&burst_id).records().to_vec();
    for record in &mut records {
        if let Event::Decided(Decision::Finished(reason)) = &mut record.event {
            *reason = Finish::RepeatedRow;
        }
    }
    recording.evidence.histories.insert(burst_id, Ok(History::from_records(records)));
    assert_eq!(recording.judge_allowing(&[]).0, Inconclusive);

    let history = recording.history(&recording.cell().subject);
    let reference = recording.history(&recording.cell().baseline);
    let victim = Victim { event: "e-0003", history: &history, reference: &reference };
    recording.replace_subject(victim.damaged(Damage::Repetition).expect("a processed event"));
    assert_eq!(recording.judge_allowing(&[]).0, Fail);
}

/// The errors of these runs are injected, but their traffic is that of a refusal.
#[test]
fn a_swallowed_refusal_loses_its_event_and_a_dead_letter_does_not() {
    let lost_in = |name: &str, scenario: &str| {
        let recording = Recording::of_scenario(name, scenario);
        let assessments = refused_writes::assess(&recording.history(&recording.cell().subject));
        Vec::from_iter(BTreeSet::from_iter(assessments.iter().flat_map(Assessment::events)))
    };
    assert_eq!(lost_in("kafka-swallow", "commit-fails"), ["e-0007"]);
    assert!(lost_in("pulsar-correct", "keeps-failing").is_empty());
}
