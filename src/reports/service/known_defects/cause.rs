//! Decides whether a known defect fits a failure. A wrong cause is worse than none, so its release,
//! its features, its harm and one of its triggers must all show in the scenario's own run.

use super::{Observations, Party};
use crate::defects::{self, Defect, FailedRun, Feature, Harm, Trigger};
use crate::evidence::History;
use crate::evidence::event::{Event, Exit};
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::plan::Unit;
use crate::reports::service::comparison::needs_both_versions;
use crate::reports::service::evidence::{ScenarioEvidence, diagnosed_event};
use crate::reports::service::scenario_id;
use crate::reports::service::stall::StallKind;
use crate::verdict::diagnosis::{Diagnosis, Symptom};

/// A defect that fits the failure of one cell.
#[derive(Debug)]
pub(crate) struct Suspicion<'a> {
    pub(super) cell: &'a str,
    pub(super) trigger: Trigger,
    party: Party,
    defect: &'static Defect,
}

/// What the rule needs to know about a failed scenario.
pub(super) struct FailedScenario<'a, 'run> {
    pub cell: &'a str,
    pub diagnosis: &'run Diagnosis,
    pub run: FailedRun<'run>,
    pub is_crash_loop: bool,
    /// The features of the tested cluster. They explain a failure, but a service does not use them.
    pub deployment: &'static [Feature],
}

impl Suspicion<'_> {
    pub(super) fn is_about(&self, party: &Party, defect: &Defect) -> bool {
        self.party == *party && self.defect.id == defect.id
    }
}

impl Observations {
    /// Empty unless the scenario has failed.
    pub(crate) fn suspicions<'a>(
        &self,
        scenario: &ScenarioEvidence<'a>,
        source: HistorySource<'_>,
    ) -> Vec<Suspicion<'a>> {
        let cell = scenario.cell;
        let (Some(unit), Some(diagnosis)) = (scenario.unit, &scenario.diagnosis) else {
            return Vec::new();
        };
        let is_of_one_version = !needs_both_versions(scenario_id(cell));
        if cell.outcome != Outcome::Fail || !is_of_one_version || source.is_large(&unit.id) {
            return Vec::new();
        }
        let Some(Ok(history)) = source.load_whole(&unit.id) else { return Vec::new() };
        let event = diagnosed_event(diagnosis);
        self.fitting_defects(&FailedScenario {
            cell: &cell.id,
            diagnosis,
            run: FailedRun { history: &history, faults: &unit.faults, event },
            is_crash_loop: scenario.stall_kind == Some(StallKind::CrashLoop),
            deployment: deployment(unit),
        })
    }

    pub(super) fn fitting_defects<'a>(
        &self,
        failed: &FailedScenario<'a, '_>,
    ) -> Vec<Suspicion<'a>> {
        let FailedScenario { cell, diagnosis, run, .. } = *failed;
        if diagnosis.cause.as_ref().is_some_and(|cause| !cause.kind.is_only_inaction()) {
            return Vec::new();
        }
        let harms = failed.possible_harms();
        let mut features = self.settings.clone();
        features.add_history(run.history);
        let mut suspicions = Vec::new();
        for party in self.new.0.keys() {
            let service = party.as_deref();
            if service.zip(diagnosis.service()).is_some_and(|(own, at_fault)| own != at_fault) {
                continue;
            }
            let mut used = features.of(service);
            used.extend(failed.deployment);
            let candidates = defects::all().iter().filter(|defect| {
                self.new.affected_release(party, defect).is_some()
                    && defect.needs.iter().all(|feature| used.contains(feature))
                    && defect.harms().any(|harm| harms.contains(&harm))
            });
            for defect in candidates {
                let mut triggers = defect.triggers.iter().copied();
                if let Some(trigger) = triggers.find(|one| one.has_happened(run, service)) {
                    suspicions.push(Suspicion { cell, trigger, party: party.clone(), defect });
                }
            }
        }
        suspicions
    }
}

impl FailedScenario<'_, '_> {
    /// The harms that can have its symptom.
    fn possible_harms(&self) -> &'static [Harm] {
        match self.diagnosis.symptom {
            Symptom::Stuck if !self.is_crash_loop => &[Harm::Stall],
            // An exit code comes from the service's own error handling.
            Symptom::Stuck if has_native_crash(self.run.history) => &[Harm::Crash],
            Symptom::Lost => &[Harm::Loss],
            Symptom::Duplicated => &[Harm::Duplicate],
            Symptom::Overwritten => &[Harm::Duplicate, Harm::Reorder],
            Symptom::WrongValue => &[Harm::Reorder],
            _ => &[],
        }
    }
}

fn has_native_crash(history: &History) -> bool {
    let mut events = history.global_events();
    events.any(|event| matches!(event, Event::ServiceExited { exit: Exit::Signal(_), .. }))
}

fn deployment(unit: &Unit) -> &'static [Feature] {
    if unit.server.nodes == 1 && unit.server.cluster_file.is_none() {
        &[Feature::SingleBroker, Feature::UnreplicatedTopic]
    } else {
        &[]
    }
}
