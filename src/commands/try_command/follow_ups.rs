//! Learns from the scenarios that have run which further ones are worth running.

use super::behaviour::Behaviour;
use super::exploration::cell_of;
use super::matrix::Prelude;
use super::scenarios::Candidate;
use super::scenarios::traffic::CRASH_SUFFIX;
use super::selection::{Choice, Entry};
use crate::checks::spec::FaultSpec;
use crate::commands::generated::scenario::Scenario;
use crate::commands::runner::stages::FinishedStages;
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::plan::Cell;

pub(super) fn observe(behaviour: &mut Behaviour, entries: &[Entry], finished: &FinishedStages) {
    let with_cell = entries.iter().filter_map(|Entry { candidate, .. }| {
        Some((candidate, cell_of(&finished.plan, &candidate.scenario.id)?))
    });
    let (of_traffic, of_faults): (Vec<_>, Vec<_>) =
        with_cell.partition(|(candidate, _)| candidate.traffic.is_some());
    let failed = finished.failed_cells();
    let has_failed = |cell: &Cell| failed.contains(&cell.id);
    for (candidate, cell) in &of_faults {
        // What a service does with a bad message is not judged.
        let history = (!candidate.has_bad_message).then(|| history_of(cell, finished)).flatten();
        if let Some(history) = history {
            observe_fault(behaviour, candidate, &history, has_failed(cell));
        }
    }
    observe_survivals(behaviour, entries, finished);
    let mut failed_mixes = Vec::new();
    for (candidate, cell) in of_traffic {
        if has_failed(cell) && candidate.is_mixed() {
            failed_mixes.push(&candidate.name);
        }
    }
    // A bug that needs no special traffic fails a mix too, and so would each of its parts.
    if failed_mixes.is_empty() || of_faults.iter().any(|(_, cell)| has_failed(cell)) {
        return;
    }
    for name in &failed_mixes {
        let fails_without_crash = |other: &&String| **name == format!("{other}{CRASH_SUFFIX}");
        if !failed_mixes.iter().any(fails_without_crash) {
            behaviour.separated.insert((*name).clone());
        }
    }
}

/// The selected scenarios of bad messages or other traffic at which the service may stop.
pub(super) fn stoppable_traffic(entries: &[Entry]) -> Vec<&Candidate> {
    let selected = entries.iter().filter(|entry| entry.choice == Choice::Selected);
    let mut candidates = Vec::from_iter(selected.map(|entry| &entry.candidate));
    candidates.retain(|candidate| {
        let may_stop = candidate.scenario.state_check().is_some_and(|spec| spec.excuses_stop());
        (candidate.has_bad_message || candidate.traffic.is_some()) && may_stop
    });
    candidates
}

pub(super) fn observe_survivals(
    behaviour: &mut Behaviour,
    entries: &[Entry],
    finished: &FinishedStages,
) {
    for candidate in stoppable_traffic(entries) {
        if let Some(cell) = cell_of(&finished.plan, &candidate.scenario.id)
            && !behaviour.survived.contains(&candidate.name)
            && has_gone_on(candidate, cell, finished)
            && !finished.has_failed(cell)
        {
            behaviour.survived.insert(candidate.name.clone());
        }
    }
}

fn history_of(cell: &Cell, finished: &FinishedStages) -> Option<History> {
    finished.history(finished.plan.unit(&cell.subject)?)
}

fn observe_fault(
    behaviour: &mut Behaviour,
    candidate: &Candidate,
    history: &History,
    has_failed: bool,
) {
    // The titles of its follow-ups quote the id.
    let named = || Scenario { id: candidate.name.clone(), ..candidate.scenario.clone() };
    // After a failure, a second fault would only show the first bug again.
    let prelude = |is_wanted: bool| (is_wanted && !has_failed).then(|| as_it_ran(named(), history));
    behaviour.observe_recovery(history, prelude(candidate.is_prelude).as_ref());
    if !has_failed {
        behaviour.interruptible.observe(candidate, history, &behaviour.normal);
    }
    behaviour.observe_retries(history, &candidate.scenario.faults);
    if let Some(prelude) = prelude(candidate.shows_start_up) {
        behaviour.observe_start_up(history, prelude);
    }
}

/// A service usually gives up after a number of attempts, and the same time need not hold as many
/// again.
fn as_it_ran(mut scenario: Scenario, history: &History) -> Prelude {
    if let Some(FaultSpec::Interaction(fault)) = scenario.faults.first_mut()
        && fault.action.keeps_failing()
    {
        let stages = history.fault_steps(&fault.id);
        let attempts =
            stages.filter(|(_, stage)| matches!(stage, FaultStage::FrameInjected { .. })).count();
        fault.min_attempts = Some(attempts as u32);
    }
    Prelude(scenario)
}

fn has_gone_on(candidate: &Candidate, cell: &Cell, finished: &FinishedStages) -> bool {
    candidate.scenario.state_check().is_some_and(|spec| {
        history_of(cell, finished).is_some_and(|history| !spec.rests_at_bad_message(&history))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::checks::spec::interaction::{Action, InteractionFault};
    use crate::commands::try_command::impact::tests::serial_run;
    use crate::commands::try_command::matrix::tests::service;
    use crate::names::interaction::{Dependency, Interaction, Operation};

    #[test]
    fn a_lasting_error_is_repeated_with_as_many_attempts() {
        let failure = json!({"fault": {"fault": "first", "stage": {"frame_struck": {
            "process": {"worker": "consumer", "incarnation": 1},
            "frame": "Query", "id": null, "bytes": 1, "events": [], "passed": 0,
        }}}});
        let history = serial_run(&[], &[(); 5].map(|()| failure.clone()));
        for (action, expected) in [(Action::LastingError, Some(5)), (Action::Error, None)] {
            let write = Interaction::any("consumer", Dependency::Database, Operation::Write);
            let mut scenario = service(false).base_scenario("prelude");
            scenario.faults =
                vec![FaultSpec::Interaction(InteractionFault::new("first", write, action))];
            let Prelude(repeated) = as_it_ran(scenario, &history);
            let fault = repeated.faults[0].as_interaction().expect("a fault");
            assert_eq!(fault.min_attempts, expected);
        }
    }
}
