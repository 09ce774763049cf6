//! Gives up the scenarios whose request depends on timing, and did not come in either attempt. They
//! show nothing about the service, so they are listed as not tested. Their histories stay.

use super::exploration::Exploration;
use super::scenarios::RECOVERY_FAULT_ID;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::interaction::InteractionFault;
use crate::commands::runner::stages::FinishedStages;
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::names::interaction::Operation;
use crate::plan::{Cell, Plan};

impl Exploration {
    /// The stage after the repeats, without the cells that are given up.
    pub(super) fn plan_bursts(&mut self, finished: &FinishedStages) -> Option<Plan> {
        let bursts = finished.repeat_bursts();
        let Some(behaviour) = &mut self.behaviour else { return bursts };
        let mut unreached = finished.unconfirmed_cells();
        unreached.retain(|cell| is_unreached(cell, finished));
        // A run must not pass without the scenarios that it was started for.
        let is_needed =
            !self.test.selection.only.is_empty() || unreached.len() == finished.plan.cells.len();
        if unreached.is_empty() || is_needed {
            return bursts;
        }
        behaviour.unreached.extend(unreached.iter().map(|cell| cell.name().to_owned()));
        let mut plan = bursts.unwrap_or_else(|| finished.plan.clone());
        plan.cells.retain(|cell| !behaviour.unreached.contains(cell.name()));
        Some(plan)
    }
}

fn is_unreached(cell: &Cell, finished: &FinishedStages) -> bool {
    let Some(unit) = finished.unit(&cell.subject) else { return false };
    let Some(history) = finished.history(unit) else { return false };
    let faults: Option<Vec<&InteractionFault>> =
        unit.faults.iter().map(FaultSpec::as_interaction).collect();
    faults.is_some_and(|faults| has_missed_by_chance(&faults, &history))
}

/// A recovery depends on timing, and so does the way in which a client groups its ACKs. Any other
/// request was part of every fault-free run, so its absence needs an explanation.
fn has_missed_by_chance(faults: &[&InteractionFault], history: &History) -> bool {
    let Some((last, earlier)) = faults.split_last() else { return false };
    let has_ended = |fault: &&InteractionFault| {
        history.fault_steps(&fault.id).any(|(_, stage)| matches!(stage, FaultStage::Healed { .. }))
    };
    let is_triggered = history
        .fault_steps(&last.id)
        .any(|(_, stage)| matches!(stage, FaultStage::Triggered { .. }));
    let depends_on_timing =
        last.id == RECOVERY_FAULT_ID || last.at.operation == Operation::Acknowledge;
    depends_on_timing && !is_triggered && earlier.iter().all(has_ended)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::checks::spec::interaction::Action;
    use crate::commands::try_command::impact::tests::serial_run;
    use crate::names::interaction::{Dependency, Interaction};

    #[test]
    fn only_a_recovery_or_an_ack_that_never_came_is_given_up() {
        let stages = [
            json!({"triggered": {"process": null, "point": null, "event": null}}),
            json!({"healed": {"proof": "", "verified": true}}),
        ];
        let records = stages.map(|stage| json!({"fault": {"fault": "fired", "stage": stage}}));
        let history = serial_run(&[], &records);
        let fault = |id: &str, operation: Operation| {
            let request = Interaction::any("consumer", Dependency::Broker, operation);
            InteractionFault::new(id, request, Action::Error)
        };
        let fired = fault("fired", Operation::Acknowledge);
        let ack = fault("missed", Operation::Acknowledge);
        let publish = fault("missed", Operation::Publish);
        let recovery = fault(RECOVERY_FAULT_ID, Operation::Publish);
        assert!(has_missed_by_chance(&[&ack], &history));
        assert!(has_missed_by_chance(&[&fired, &recovery], &history));
        assert!(!has_missed_by_chance(&[&fired], &history));
        assert!(!has_missed_by_chance(&[&publish], &history));
        assert!(!has_missed_by_chance(&[&publish, &recovery], &history));
    }
}
