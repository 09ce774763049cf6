//! The test cases of the checks: short histories, each with the result that a check must give.
//! The expected results follow the design. They are never computed from a check's output.
//!
//! Renaming a group or a case changes `fixtures/testdata/histories/summary.txt`.

mod always_on;
mod business_results;
mod chaos;
mod dead_letter_properties;
mod dead_letters;
mod dispositions;
mod effects;
mod final_state;
mod finding_texts;
mod messages;
mod outbox;
mod read_models;
mod redelivery;
pub mod summary;
mod timing;
mod upgrades;

use ackproof::internals::{CheckSpec, Event, EvidenceSource, FindingResult, Scope, TopicRole};
pub use finding_texts::FINDING_TEXTS;

use crate::histories::{AnyCheck, ScopedCheck};
use crate::history_builder::{HistoryBuilder, confirmed, planned};

const CONSUMER: &str = "consumer/1";
/// The next process of the same worker.
const RESTARTED: &str = "consumer/2";
const REDRIVER: &str = "redriver/1";
const DLQ: TopicRole = TopicRole::DeadLetter;

/// A history and the finding that it must produce.
pub struct CheckCase {
    pub group: &'static str,
    pub name: &'static str,
    pub result: FindingResult,
    pub spec: ScopedCheck,
    pub history: HistoryBuilder,
    /// The ordinals of the events that the finding must name. `None` accepts any.
    pub events: Option<Vec<u32>>,
    /// `None` accepts any evidence source.
    pub evidence_source: Option<EvidenceSource>,
}

pub fn cases() -> Vec<CheckCase> {
    let groups = [
        effects::groups(),
        dispositions::groups(),
        messages::groups(),
        business_results::groups(),
        dead_letters::groups(),
        dead_letter_properties::groups(),
        timing::groups(),
        redelivery::groups(),
        always_on::groups(),
        final_state::groups(),
        outbox::groups(),
        read_models::groups(),
        upgrades::groups(),
        chaos::groups(),
    ];
    groups.into_iter().flatten().flat_map(|group| group.cases).collect()
}

/// The cases of one configuration of a check. The first is an empty history, which is inconclusive.
pub struct CaseGroup {
    /// `<check>` or `<check>.<variant>`.
    name: &'static str,
    spec: ScopedCheck,
    cases: Vec<CheckCase>,
}

impl CaseGroup {
    /// `json` is the check as a scenario would list it.
    pub fn check(name: &'static str, json: &str, scope: Scope) -> Self {
        let check: CheckSpec = serde_json::from_str(json).expect("a check");
        Self::new(name, AnyCheck::Check(check), scope)
    }

    pub fn new(name: &'static str, rule: AnyCheck, scope: Scope) -> Self {
        let group = Self { name, spec: ScopedCheck { rule, scope }, cases: Vec::new() };
        group.add_case(FindingResult::Indeterminate, "empty", HistoryBuilder::new(), None)
    }

    fn add_case(
        mut self,
        result: FindingResult,
        name: &'static str,
        builder: HistoryBuilder,
        events: Option<Vec<u32>>,
    ) -> Self {
        self.cases.push(CheckCase {
            group: self.name,
            name,
            result,
            spec: self.spec.clone(),
            history: builder,
            events,
            evidence_source: None,
        });
        self
    }

    /// Adds a case that passes.
    pub fn holds(self, name: &'static str, history: HistoryBuilder) -> Self {
        self.add_case(FindingResult::Holds, name, history, None)
    }

    /// Adds a case that fails, and whose finding names exactly the events with these ordinals.
    pub fn violated(self, name: &'static str, ordinals: &[u32], history: HistoryBuilder) -> Self {
        self.add_case(FindingResult::Violated, name, history, Some(ordinals.to_vec()))
    }

    /// Adds a case that is inconclusive.
    pub fn indeterminate(self, name: &'static str, history: HistoryBuilder) -> Self {
        self.add_case(FindingResult::Indeterminate, name, history, None)
    }

    /// Requires this evidence source of the case that was added last.
    pub fn evidence(mut self, source: EvidenceSource) -> Self {
        self.cases.last_mut().expect("a case").evidence_source = Some(source);
        self
    }
}

/// Events 1 and 2, published at offsets 0 and 1.
fn two_on_kafka() -> HistoryBuilder {
    HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "0@0"), confirmed(2, "0@1")])
}

/// Events 1 and 2, published as entries 0 and 1 of ledger 7.
fn two_on_pulsar() -> HistoryBuilder {
    HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "7:0"), confirmed(2, "7:1")])
}

/// Removing these records leaves a history whose final reads did not finish.
fn is_settle_step(event: &Event) -> bool {
    matches!(event, Event::Settle { .. })
}

/// Removing these records leaves a history whose topic reads are partial.
fn is_end_of_read(event: &Event) -> bool {
    matches!(event, Event::LogRead { .. })
}
