//! Condenses progress events to one line per finished cell, for pipes and CI logs.

use std::collections::{BTreeMap, BTreeSet};

use super::progress::{ProgressEvent, UnitEnding};
use super::text::escape_line;
use super::wording::format_seconds;
use crate::evidence::secrets::redact;

/// A cell's id and the ids of all units that it needs.
type CellUnits = (String, Vec<String>);

/// Tracks which cells still wait for a unit.
pub(super) struct CellProgress {
    pending_cells: Vec<CellUnits>,
    total_cells: usize,
    planned_units: BTreeSet<String>,
    /// How each unit ended, and its duration in milliseconds.
    ended_units: BTreeMap<String, (UnitEnding, u64)>,
}

impl CellProgress {
    pub(super) fn new(cells: Vec<CellUnits>) -> Self {
        Self {
            total_cells: cells.len(),
            planned_units: cells.iter().flat_map(|(_, units)| units).cloned().collect(),
            pending_cells: cells,
            ended_units: BTreeMap::new(),
        }
    }

    /// The lines to print for an event. Errors and notes are never dropped.
    pub(super) fn lines(&mut self, event: &ProgressEvent) -> Vec<String> {
        match event {
            ProgressEvent::UnitEnded { unit, ending, took_ms } => {
                self.ended_units.insert(unit.clone(), (ending.clone(), *took_ms));
                let mut lines = Vec::new();
                // A sweep adds a unit for each crash point after the run has started.
                if matches!(ending, UnitEnding::Trouble(_)) || !self.planned_units.contains(unit) {
                    lines.push(event.line());
                }
                lines.extend(self.take_finished_cells());
                lines
            }
            ProgressEvent::PlanReady { .. }
            | ProgressEvent::ServerFailed { .. }
            | ProgressEvent::UnitStatus { .. }
            | ProgressEvent::Note { .. } => vec![event.line()],
            ProgressEvent::WorkerBuilding { .. }
            | ProgressEvent::WorkerBuilt { .. }
            | ProgressEvent::ServerStarting { .. }
            | ProgressEvent::ServerReady { .. }
            | ProgressEvent::UnitStarted { .. }
            | ProgressEvent::UnitPhase { .. }
            | ProgressEvent::FaultStruck { .. }
            | ProgressEvent::CleaningUp => Vec::new(),
        }
    }

    /// Removes the cells whose units have all ended, and returns a line for each.
    fn take_finished_cells(&mut self) -> Vec<String> {
        let total = self.total_cells;
        let mut finished = total - self.pending_cells.len();
        let mut lines = Vec::new();
        self.pending_cells.retain(|(id, units)| {
            let endings: Option<Vec<_>> =
                units.iter().map(|unit| self.ended_units.get(unit)).collect();
            let Some(endings) = endings else { return true };
            let all_recorded = endings.iter().all(|(ending, _)| *ending == UnitEnding::Recorded);
            let state = if all_recorded { "finished" } else { "incomplete" };
            let longest = format_seconds(endings.iter().map(|(_, ms)| *ms).max().unwrap_or(0));
            let id = escape_line(&redact(id));
            finished += 1;
            lines.push(format!("[{finished}/{total}] {id}: {state} ({longest})"));
            false
        });
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn two_cells() -> CellProgress {
        let cell = |id: &str| (format!("suite/{id}"), vec![id.to_owned(), "baseline".to_owned()]);
        CellProgress::new(vec![cell("a"), cell("b")])
    }

    fn ended(unit: &str, ending: UnitEnding, took_ms: u64) -> ProgressEvent {
        ProgressEvent::UnitEnded { unit: unit.to_owned(), ending, took_ms }
    }

    #[test]
    fn a_cell_gets_one_line_when_its_last_unit_ends() {
        let mut progress = two_cells();
        for event in [
            ProgressEvent::ServerStarting { server: "kafka".into() },
            ProgressEvent::UnitStarted { unit: "b".into(), ordinal: 1, of: 3 },
            ProgressEvent::FaultStruck { unit: "b".into(), fault: "kill".into() },
            ended("b", UnitEnding::Recorded, 2500),
        ] {
            assert_eq!(progress.lines(&event), [""; 0]);
        }
        let baseline = ended("baseline", UnitEnding::Recorded, 1000);
        assert_eq!(progress.lines(&baseline), ["[1/2] suite/b: finished (2.5 s)"]);
        let last = ended("a", UnitEnding::Cancelled, 3000);
        assert_eq!(progress.lines(&last), ["[2/2] suite/a: incomplete (3.0 s)"]);
    }

    #[test]
    fn errors_notes_and_units_added_by_a_sweep_are_printed() {
        for event in [
            ProgressEvent::ServerFailed { server: "kafka".into(), detail: "no image".into() },
            ProgressEvent::Note { text: "no engine".into() },
            ended("a", UnitEnding::Trouble("disk full".into()), 0),
            ended("crash-point", UnitEnding::Recorded, 0),
        ] {
            assert_eq!(two_cells().lines(&event), [event.line()]);
        }
    }
}
