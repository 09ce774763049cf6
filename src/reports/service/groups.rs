//! Groups inconclusive and skipped scenarios by their reason.

use super::ServiceRun;
use super::explanation::explain;
use super::result::{InconclusiveGroup, SkippedGroup};
use crate::names::Outcome;
use crate::reports::wording;
use crate::verdict::CellReport;

impl ServiceRun<'_> {
    pub(super) fn inconclusive_groups(
        &self,
        is_explained: impl Fn(&CellReport) -> bool,
    ) -> Vec<InconclusiveGroup> {
        let mut cells = self.cells_with(Outcome::Inconclusive);
        cells.retain(|cell| !is_explained(cell) && !self.awaits_answer(cell));
        cells.retain(|cell| cell.notes.refusals.obstacle.is_none());
        // The summary counts these, and says why the run ended.
        cells.retain(|cell| !wording::was_not_run(self.report, cell));
        let mut groups =
            Vec::from_iter(self.refusal_group().into_iter().chain(self.question_group()));
        for group in group_by_reason(&cells) {
            let [first, others @ ..] = group.as_slice() else { continue };
            let can_rerun = !self.injected_no_fault()
                && !wording::was_interrupted(first)
                && !first.ran_wrong_client();
            let mut explanation = explain(first);
            let evidence = self.scenarios.iter().filter(|one| one.cell.id == first.id);
            explanation
                .reason
                .extend(evidence.flat_map(|one| &one.stall).map(|line| format!("\n{line}")));
            groups.push(InconclusiveGroup {
                explanation,
                cause: first.cause,
                reason: first.reason.clone(),
                next_step: wording::next_step_for_cell(first).unwrap_or_default().to_owned(),
                settings: Vec::new(),
                scenario: self.scenario(first),
                also_in: self.scenarios_of(others),
                rerun: can_rerun.then(|| self.rerun(first)),
            });
        }
        groups
    }

    pub(super) fn skipped_groups(&self) -> Vec<SkippedGroup> {
        let describe = |group: Vec<&CellReport>| {
            let reason = group[0].unsupported.as_ref()?.reason.clone();
            Some(SkippedGroup { reason, scenarios: self.scenarios_of(&group) })
        };
        let groups = group_by_reason(&self.cells_with(Outcome::Unsupported));
        groups.into_iter().filter_map(describe).collect()
    }

    pub(super) fn cells_with(&self, outcome: Outcome) -> Vec<&CellReport> {
        self.report.cells.iter().filter(|cell| cell.outcome == outcome).collect()
    }
}

/// Reasons that differ only in their numbers, such as durations, count as the same.
fn group_by_reason<'a>(cells: &[&'a CellReport]) -> Vec<Vec<&'a CellReport>> {
    let key = |cell: &CellReport| (cell.cause, cell.reason.replace(char::is_numeric, ""));
    wording::group_cells(cells, &|first, other| key(first) == key(other))
}
