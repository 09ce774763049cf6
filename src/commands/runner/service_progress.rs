//! Words the progress of `try`, whose user knows scenarios, but no cells, units or workers.

use crate::checks::format_count;
use crate::reports::progress::{ProgressEvent, UnitEnding};

#[derive(Default)]
pub(super) struct ServiceProgress {
    announced_scenarios: usize,
}

impl ServiceProgress {
    /// `None` if the event is no news. `name_of` gives the name to show for a unit's id.
    pub(super) fn line(
        &mut self,
        event: &ProgressEvent,
        scenarios: usize,
        name_of: &dyn Fn(&str) -> String,
    ) -> Option<String> {
        let mut shown = event.clone();
        match &mut shown {
            ProgressEvent::PlanReady { .. } => {
                let previous = std::mem::replace(&mut self.announced_scenarios, scenarios);
                return match scenarios {
                    0 => Some(String::from("running the service without faults")),
                    _ if scenarios == previous => None,
                    _ => Some(format!("plan: {}", format_count(scenarios as u64, "scenario"))),
                };
            }
            ProgressEvent::WorkerBuilding { .. } => {
                return Some(String::from("preparing the producer"));
            }
            ProgressEvent::UnitStarted { unit, .. } => {
                shown = ProgressEvent::Note { text: name_of(unit) };
            }
            ProgressEvent::WorkerBuilt { .. }
            | ProgressEvent::UnitPhase { .. }
            | ProgressEvent::UnitEnded { ending: UnitEnding::Cancelled, .. } => return None,
            ProgressEvent::FaultInjected { unit, .. }
            | ProgressEvent::UnitStatus { unit, .. }
            | ProgressEvent::UnitEnded { unit, .. } => *unit = name_of(unit),
            _ => {}
        }
        Some(shown.line())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_is_announced_when_it_grows_and_an_error_names_its_scenario() {
        let mut progress = ServiceProgress::default();
        let name_of = |_: &str| String::from("replay");
        let plan = ProgressEvent::PlanReady { cells: 3, units: 9 };
        assert_eq!(progress.line(&plan, 2, &name_of).as_deref(), Some("plan: 2 scenarios"));
        assert_eq!(progress.line(&plan, 2, &name_of), None);

        let ending = UnitEnding::Trouble(String::from("gone"));
        let unit = String::from("try.replay@kafka-4.3.1");
        let error = ProgressEvent::UnitEnded { unit, ending, took_ms: 0 };
        let line = progress.line(&error, 2, &name_of);
        assert_eq!(line.as_deref(), Some("replay: error: gone after 0.0 s"));
    }
}
