//! Finds a service that only one version of an upgrade can run. Elsewhere a service that does not
//! start is inconclusive, because its options may be wrong. Here the other version rules that out.

use std::collections::BTreeSet;

use super::grounds::Ground;
use super::run_report::{RunEvidence, judge_units};
use super::unit::{JudgedUnit, JudgedUnits, UnitStatus};
use super::validity::EvidenceProblem;
use crate::evidence::History;
use crate::evidence::event::decision::{Decision, GiveUp};
use crate::evidence::event::{Event, FaultStage, FollowUp};
use crate::names::Cause;
use crate::names::identity::UnitId;
use crate::plan::Cell;

/// The runner has given up starting a service after a server had changed its version.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FailedStart<'a> {
    pub version: &'a str,
    /// The exits or the hang, with the end of the service's output.
    detail: &'a str,
}

impl<'a> FailedStart<'a> {
    pub(super) fn find(events: impl Iterator<Item = &'a Event>) -> Option<Self> {
        let mut versions: Vec<&str> = Vec::new();
        let mut is_starting = false;
        for event in events {
            match event {
                Event::Fault(step) => match &step.stage {
                    FaultStage::Attested { version, .. } => versions.push(version),
                    FaultStage::FollowUp { step } => {
                        is_starting = *step == FollowUp::RestartServices;
                    }
                    // No service can start without its server.
                    FaultStage::Refused { .. } | FaultStage::Healed { verified: false, .. } => {
                        return None;
                    }
                    FaultStage::Healed { .. } | FaultStage::Administered { .. } => {
                        is_starting = false;
                    }
                    _ => {}
                },
                Event::Decided(Decision::GaveUp(GiveUp::FailedStarts { .. })) => is_starting = true,
                Event::Trouble { cause: Cause::NothingExamined, place, detail, .. }
                    if is_starting && place == "program" =>
                {
                    let version = *versions.last()?;
                    let has_changed = versions.iter().any(|earlier| *earlier != version);
                    return has_changed.then_some(Self { version, detail });
                }
                _ => {}
            }
        }
        None
    }

    pub(super) fn describe(&self) -> String {
        format!("after the change to {}, {}", self.version, self.detail)
    }

    /// Whether the problem only follows from the early end of the unit.
    pub(super) fn explains(problem: &EvidenceProblem) -> bool {
        is_about_service(problem) || problem.is_missing_evidence || problem.cause == Cause::Deadline
    }
}

fn is_about_service(problem: &EvidenceProblem) -> bool {
    matches!(problem.ground.as_deref(), Some(Ground::UnusableService(_)))
}

/// Why a fault-free run did not work, if the service is the reason.
fn failure_of(run: &JudgedUnit<'_>) -> Option<String> {
    match run.status(&BTreeSet::new()) {
        UnitStatus::Failed(reason) => Some(reason),
        UnitStatus::Invalid(problem) if is_about_service(&problem) => Some(problem.reason),
        _ => None,
    }
}

fn has_passed(run: &JudgedUnit<'_>) -> bool {
    run.status(&BTreeSet::new()) == UnitStatus::Passed
}

pub(crate) fn service_fails_in(evidence: RunEvidence<'_>, unit_id: &str) -> bool {
    let units = judge_units(evidence, |unit| unit.id == unit_id);
    units.get(unit_id).and_then(failure_of).is_some()
}

pub(crate) fn service_works_in(evidence: RunEvidence<'_>, unit_id: &str) -> bool {
    judge_units(evidence, |unit| unit.id == unit_id).get(unit_id).is_some_and(has_passed)
}

/// The reason of a cell whose service fails on the old version, before and after a run that passes
/// on the new one. A first start alone can fail because it builds or downloads something.
pub(super) fn needs_new_version(cell: &Cell, units: &JudgedUnits<'_>) -> Option<String> {
    let on_new_version = units.get(cell.on_new_version.as_deref()?)?;
    let failure = failure_of(units.get(cell.baseline.as_str())?)?;
    (has_passed(on_new_version) && UnitId::parse(&cell.baseline).is_second_attempt()).then(|| {
        format!(
            "only the new version of the server can run the service, so the upgrade could not be \
             rolled back; on the old one: {failure}"
        )
    })
}

/// Whether a version has exited at its start, and the server did not come back on the other one.
pub(super) fn is_down_after_refusal(history: &History) -> bool {
    let stages = history.all_fault_steps().map(|step| &step.stage);
    let mut from_refusal = stages.skip_while(|stage| !matches!(stage, FaultStage::Refused { .. }));
    from_refusal.any(|stage| matches!(stage, FaultStage::Healed { verified: false, .. }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::FaultStep;

    fn to_event(word: &str) -> Event {
        let stage = match word {
            "restart" => FaultStage::FollowUp { step: FollowUp::RestartServices },
            "ready" | "unready" => {
                FaultStage::Healed { proof: String::new(), verified: word == "ready" }
            }
            "give-up" => {
                return Event::Decided(Decision::GaveUp(GiveUp::FailedStarts { exits: 5 }));
            }
            "abort" => {
                return Event::Trouble {
                    cause: Cause::NothingExamined,
                    place: String::from("program"),
                    detail: String::from("it exited"),
                    setup_failure: None,
                };
            }
            version => FaultStage::Attested { version: version.to_owned(), artifact: None },
        };
        Event::Fault(FaultStep { fault: String::from("upgrade"), stage })
    }

    #[test]
    fn only_a_failed_start_on_a_ready_server_of_another_version_counts() {
        for (words, expected) in [
            ("3 4 ready restart abort", Some("4")),
            ("3 4 ready give-up abort", Some("4")),
            ("3 4 ready restart ready 4 3 ready restart abort", Some("3")),
            ("give-up abort", None),
            ("3 give-up abort", None),
            ("3 4 unready give-up abort", None),
            ("3 4 ready restart ready abort", None),
        ] {
            let events = Vec::from_iter(words.split(' ').map(to_event));
            let version = FailedStart::find(events.iter()).map(|failure| failure.version);
            assert_eq!(version, expected, "{words}");
        }
    }
}
