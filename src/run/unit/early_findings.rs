//! Collects the scenarios that repeat a row while the burst still waits for a timer.
//!
//! Once they decide the run, that wait ends. A pass needs it, so no cell of such a run can pass.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::{RwLock, RwLockReadGuard, watch};

use crate::names::identity::{TRY_PROPERTY, Trial, UnitId};
use crate::plan::{Unit, UnitRole};

/// The name of the unit's scenario of `try`. `None` unless the unit is its subject.
pub(crate) fn scenario_of(unit: &Unit) -> Option<&str> {
    UnitId::parse(&unit.id).scenario_in(TRY_PROPERTY).filter(|_| unit.role == UnitRole::Subject)
}

/// The failures after which a run has nothing left to find.
#[derive(Debug, Clone, Default)]
pub(crate) enum Goal {
    #[default]
    Unknown,
    FirstFailure,
    /// The ids of all selected scenarios.
    Scenarios(BTreeSet<String>),
}

#[derive(Debug, Default)]
struct State {
    goal: Goal,
    failed: BTreeSet<String>,
}

impl State {
    fn is_decided(&self) -> bool {
        let has_reached_goal = match &self.goal {
            Goal::Unknown => false,
            Goal::FirstFailure => true,
            Goal::Scenarios(selected) => selected.is_subset(&self.failed),
        };
        has_reached_goal && !self.failed.is_empty()
    }
}

/// Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct EarlyFindings {
    state: watch::Sender<State>,
    /// Shared by the scenarios that are about to compare their rows.
    comparisons: Arc<RwLock<()>>,
}

impl EarlyFindings {
    pub(crate) fn set_goal(&self, goal: Goal) {
        self.state.send_modify(|state| state.goal = goal);
    }

    pub(crate) fn add(&self, scenario: &str) {
        self.state.send_if_modified(|state| state.failed.insert(Trial::New.scenario_id(scenario)));
    }

    pub(crate) fn contains(&self, unit: &Unit) -> bool {
        let id = scenario_of(unit).map(|scenario| Trial::New.scenario_id(scenario));
        id.is_some_and(|id| self.state.borrow().failed.contains(&id))
    }

    /// Hold the guard until the scenario's rows are compared with those of the serial runs.
    pub(crate) async fn announce_comparison(&self) -> RwLockReadGuard<'_, ()> {
        self.comparisons.read().await
    }

    /// Waits for the announced comparisons, so call it only once the serial runs have ended.
    pub(crate) async fn has_decided(&self) -> bool {
        let _all_compared = self.comparisons.write().await;
        self.state.borrow().is_decided()
    }

    pub(crate) async fn wait_until_decided(&self) {
        // This cannot fail, because the sender lives as long as `self`.
        let _ = self.state.subscribe().wait_for(State::is_decided).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_run_is_decided_by_its_first_finding_or_by_those_of_all_its_scenarios() {
        let findings = EarlyFindings::default();
        let is_decided = || findings.wait_until_decided().now_or_never().is_some();
        findings.set_goal(Goal::FirstFailure);
        assert!(!is_decided());
        findings.add("crash");
        assert!(is_decided());
        let selected = ["crash", "copy"].map(|scenario| Trial::New.scenario_id(scenario));
        findings.set_goal(Goal::Scenarios(BTreeSet::from(selected)));
        assert!(!is_decided());
        findings.add("copy");
        assert!(is_decided());
        findings.set_goal(Goal::Unknown);
        assert!(!is_decided());
    }

    #[tokio::test]
    async fn an_announced_comparison_can_still_decide_the_run() {
        let findings = EarlyFindings::default();
        findings.set_goal(Goal::FirstFailure);
        assert!(!findings.has_decided().await);
        let comparison = findings.announce_comparison().await;
        assert_eq!(findings.has_decided().now_or_never(), None);
        findings.add("crash");
        drop(comparison);
        assert!(findings.has_decided().await);
    }
}
