//! The test cases of the checks: short histories, each with the result that a check must give.
//! The expected results follow the design. They are never computed from a check's output.
//!
//! Renaming a group or a case changes `fixtures/histories/summary.txt`.

mod again;
mod always;
mod asked;
mod copies;
mod domain;
mod effects;
mod envelope;
mod exchange;
mod fates;
mod letters;
mod moments;
mod outbox;
mod sampled;
mod sentences;
mod snapshots;
pub mod summary;

use std::collections::BTreeSet;

use ackproof::checks::{CheckSpec, FindingResult, Scope};
use ackproof::evidence::event::Event;
use ackproof::names::{EvidenceSource, TopicRole};
pub use sentences::SENTENCES;

use crate::story::{SHOP, Story, confirmed, planned};
use crate::{Rule, Spec};

const CONSUMER: &str = "consumer/1";
/// The next process of the same worker.
const RESTARTED: &str = "consumer/2";
const REDRIVER: &str = "redriver/1";
const DLQ: TopicRole = TopicRole::DeadLetter;

/// A history and the finding that it must produce.
pub struct Case {
    pub folder: &'static str,
    pub name: &'static str,
    pub result: FindingResult,
    pub spec: Spec,
    pub story: Story,
    /// The ordinals of the events that the finding must name. `None` accepts any.
    pub events: Option<Vec<u32>>,
    /// `None` accepts any evidence source.
    pub grade: Option<EvidenceSource>,
}

pub fn cases() -> Vec<Case> {
    let groups = [
        effects::groups(),
        fates::groups(),
        copies::groups(),
        domain::groups(),
        letters::groups(),
        envelope::groups(),
        moments::groups(),
        again::groups(),
        always::groups(),
        asked::groups(),
        outbox::groups(),
        snapshots::groups(),
        exchange::groups(),
        sampled::groups(),
    ];
    groups.into_iter().flatten().flat_map(|group| group.cases).collect()
}

/// The cases of one configuration of a check. The first is an empty history, which is inconclusive.
pub struct Group {
    /// `<check>` or `<check>.<variant>`.
    name: &'static str,
    spec: Spec,
    cases: Vec<Case>,
}

impl Group {
    /// `json` is the check as a scenario would list it.
    pub fn check(name: &'static str, json: &str, scope: Scope) -> Self {
        let check: CheckSpec = serde_json::from_str(json).expect("a check");
        Self::of(name, Rule::Check(check), scope)
    }

    pub fn of(name: &'static str, rule: Rule, scope: Scope) -> Self {
        let group = Self { name, spec: Spec { rule, scope }, cases: Vec::new() };
        group.add_case(FindingResult::Indeterminate, "empty", Story::new(), None)
    }

    fn add_case(
        mut self,
        result: FindingResult,
        name: &'static str,
        builder: Story,
        events: Option<Vec<u32>>,
    ) -> Self {
        self.cases.push(Case {
            folder: self.name,
            name,
            result,
            spec: self.spec.clone(),
            story: builder,
            events,
            grade: None,
        });
        self
    }

    /// Adds a case that passes.
    pub fn holds(self, name: &'static str, history: Story) -> Self {
        self.add_case(FindingResult::Holds, name, history, None)
    }

    /// Adds a case that fails, and whose finding names exactly the events with these ordinals.
    pub fn violated(self, name: &'static str, ordinals: &[u32], history: Story) -> Self {
        self.add_case(FindingResult::Violated, name, history, Some(ordinals.to_vec()))
    }

    /// Adds a case that is inconclusive.
    pub fn indeterminate(self, name: &'static str, history: Story) -> Self {
        self.add_case(FindingResult::Indeterminate, name, history, None)
    }

    /// Requires this evidence source of the case that was added last.
    pub fn graded(mut self, source: EvidenceSource) -> Self {
        self.cases.last_mut().expect("a case").grade = Some(source);
        self
    }
}

/// A scenario with one destination and no redriver, which must end without a backlog.
pub fn scope() -> Scope {
    Scope {
        destinations: BTreeSet::from([SHOP.to_owned()]),
        redriver: None,
        ack_timeout_ms: None,
        drained: true,
        faults: Vec::new(),
        pins: Vec::new(),
        path: None,
        delivery_cap: 20,
    }
}

/// Events 1 and 2, published at offsets 0 and 1.
fn two_on_kafka() -> Story {
    Story::new().all([planned(1), planned(2), confirmed(1, "0@0"), confirmed(2, "0@1")])
}

/// Events 1 and 2, published as entries 0 and 1 of ledger 7.
fn two_on_pulsar() -> Story {
    Story::new().all([planned(1), planned(2), confirmed(1, "7:0"), confirmed(2, "7:1")])
}

/// Removing these records leaves a history whose final reads did not finish.
fn is_settle_step(event: &Event) -> bool {
    matches!(event, Event::Settle { .. })
}

/// Removing these records leaves a history whose topic reads are partial.
fn is_end_of_read(event: &Event) -> bool {
    matches!(event, Event::LogRead { .. })
}
