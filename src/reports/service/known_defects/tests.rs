//! Mentions and causes from short histories, with the real records.

use serde_json::{Value, json};

use super::cause::FailedScenario;
use super::*;
use crate::defects::FailedRun;
use crate::names::Outcome;
use crate::reports::console::Style;
use crate::reports::service::page::lay_out;
use crate::reports::service::result::ServiceResult;
use crate::reports::service::sections::{Detail, Section, UNLIMITED};
use crate::verdict::RunReport;
use crate::verdict::diagnosis::{CauseKind, Diagnosis, LikelyCause, Symptom};

const NACKED_CHUNKS: &str = "pulsar-java-nacked-chunks";
const AFFECTED: &str = "4.0.8";
const FIXED: &str = "4.0.9";
const NACKS_CHUNKS: [&str; 2] = ["chunk", "redelivery_request"];
const CELL: &str = "statement-fails";

fn used(worker: &str, setting: Value) -> Value {
    json!({"used_setting": {"worker": worker, "setting": setting}})
}

fn traffic(worker: &str, facts: &[&str]) -> Vec<Value> {
    facts.iter().map(|fact| used(worker, json!({"traffic": fact}))).collect()
}

fn history(records: Vec<Value>) -> History {
    let first = json!({"unit": {"version": 1, "unit": "u", "run": "r", "seed": 1}});
    History::from_timed(std::iter::once(first).chain(records).map(|record| (0, record)))
}

fn java_client(version: &str) -> History {
    let software = json!({"software": {"pulsar": format!("Pulsar-Java-v{version}")}});
    history(vec![used("billing", software)])
}

/// The service `billing` has this client, and has shown these facts in one scenario.
fn observed(version: &str, facts: &[&str]) -> Observations {
    let mut observations = Observations::default();
    observations.add_history(&java_client(version));
    observations.add_history(&history(traffic("billing", facts)));
    observations
}

fn result_of(observations: &Observations) -> ServiceResult {
    ServiceResult { known_defects: observations.known_defects(&[], &[]), ..Default::default() }
}

fn is_mentioned(observations: &Observations) -> bool {
    let coverage = result_of(observations).coverage_section(Detail::Full, UNLIMITED);
    prose(coverage).contains(&format!("({NACKED_CHUNKS})"))
}

fn prose(section: Section) -> String {
    let text = lay_out(&[section], Detail::Full, Style::Plain);
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[test]
fn a_mention_needs_an_affected_version_and_every_feature_in_that_service() {
    assert!(is_mentioned(&observed(AFFECTED, &NACKS_CHUNKS)));
    assert!(!is_mentioned(&observed(FIXED, &NACKS_CHUNKS)));
    assert!(!is_mentioned(&observed("4.0.8-SNAPSHOT", &NACKS_CHUNKS)), "it is untested");
    let mut without_nack = observed(AFFECTED, &["chunk"]);
    assert!(!is_mentioned(&without_nack));
    without_nack.add_history(&history(traffic("relay", &NACKS_CHUNKS)));
    assert!(!is_mentioned(&without_nack));
}

#[test]
fn a_group_consumer_hears_of_neither_hazards_nor_features_that_traffic_does_not_show() {
    let software = json!({"name": "confluent-kafka-python", "version": "2.16.2-rdkafka-2.16.0"});
    let mut observations = Observations::default();
    observations.add_history(&history(vec![
        used("billing", json!({"software": {"kafka": software}})),
        used("billing", json!({"group_protocol": "classic"})),
    ]));
    let known = observations.known_defects(&[], &[]);
    let ids = Vec::from_iter(known.iter().map(|defect| defect.id.as_str()));
    assert_eq!(ids, ["librdkafka-offset-fetch-stalls"]);
    let text = prose(result_of(&observations).coverage_section(Detail::Full, UNLIMITED));
    assert!(text.contains("Known defect: stall in librdkafka 2.16.0"), "{text}");
    assert!(text.contains(known[0].workaround.as_deref().unwrap()), "{text}");
}

#[test]
fn a_comparison_says_what_the_new_version_does_about_a_defect() {
    let changes = |old: Option<&str>, new: &str| {
        let mut observations = observed(new, &NACKS_CHUNKS);
        if let Some(version) = old {
            observations.old.add_history(&java_client(version));
        }
        let mut section = Section::default();
        result_of(&observations).add_defect_changes(&mut section);
        prose(section)
    };
    for (old, new, verb) in
        [(FIXED, AFFECTED, "adds"), (AFFECTED, FIXED, "removes"), (AFFECTED, AFFECTED, "keeps")]
    {
        let text = changes(Some(old), new);
        let expected = format!("{verb} stall in pulsar-client-java {AFFECTED} ({NACKED_CHUNKS})");
        assert!(text.contains(&expected), "{text}");
    }
    assert_eq!(changes(None, AFFECTED), "", "the old client is unknown");
}

/// The run of a scenario in which `billing` is stuck at e-0007.
struct Stuck {
    version: &'static str,
    records: Vec<Value>,
    diagnosis: Diagnosis,
}

impl Stuck {
    fn after_nack_of(event: &str) -> Self {
        let sample =
            include_str!("../../../../fixtures/testdata/reports/fail-with-lost-event.json");
        let report: RunReport = serde_json::from_str(sample).unwrap();
        let mut diagnosis = Diagnosis::without_history(&report.cells[0], &[]);
        diagnosis.symptom = Symptom::Stuck;
        let mut records = traffic("billing", &NACKS_CHUNKS);
        let process = json!({"worker": "billing", "incarnation": 1});
        records.push(json!({"traced": {"event": event, "process": process, "action": "nack",
            "count": 1, "first_us": 0, "last_us": 0}}));
        Self { version: AFFECTED, records, diagnosis }
    }

    fn with_cause(mut self, kind: CauseKind) -> Self {
        self.diagnosis.cause = Some(LikelyCause {
            kind,
            event: String::from("e-0007"),
            steps: Vec::new(),
            exits: BTreeMap::new(),
            targets: Vec::new(),
            related: None,
            refused: None,
            deliveries: None,
            misdirected: None,
        });
        self
    }

    fn blames_client(self) -> bool {
        // Another scenario has shown every feature.
        let observations = observed(self.version, &NACKS_CHUNKS);
        let history = history(self.records);
        let suspicions = observations.fitting_defects(&FailedScenario {
            cell: CELL,
            diagnosis: &self.diagnosis,
            run: FailedRun { history: &history, faults: &[], event: Some("e-0007") },
            is_crash_loop: false,
            deployment: &[],
        });
        let scenario = Scenario {
            name: CELL.to_owned(),
            full_name: CELL.to_owned(),
            cell: CELL.to_owned(),
            title: String::new(),
            outcome: Outcome::Fail,
            is_not_run: false,
        };
        let known_defects =
            observations.known_defects(&suspicions, std::slice::from_ref(&scenario));
        let result = ServiceResult { known_defects, ..Default::default() };
        result.defect_behind(&scenario).is_some_and(|defect| defect.id == NACKED_CHUNKS)
    }
}

#[test]
fn a_cause_needs_the_version_the_features_the_harm_and_the_trigger() {
    let stuck = || Stuck::after_nack_of("e-0007");
    assert!(stuck().blames_client());
    assert!(!Stuck { version: FIXED, ..stuck() }.blames_client());
    assert!(!Stuck::after_nack_of("e-0003").blames_client());
    let without_chunks = stuck().records.split_off(1);
    assert!(!Stuck { records: without_chunks, ..stuck() }.blames_client());
    let mut duplicated = stuck();
    duplicated.diagnosis.symptom = Symptom::Duplicated;
    assert!(!duplicated.blames_client());
}

#[test]
fn a_mistake_in_the_services_own_requests_is_not_blamed_on_its_client() {
    let with_cause = |kind| Stuck::after_nack_of("e-0007").with_cause(kind);
    assert!(!with_cause(CauseKind::AckBeforeWork).blames_client());
    assert!(!with_cause(CauseKind::MissingRollback).blames_client());
    assert!(with_cause(CauseKind::NoRetry).blames_client());
}
