//! Collects what the reports of a saved run show beyond its verdicts, from all of its parts.

use std::path::Path;

use rayon::prelude::*;

use super::combine::effective_results;
use super::parts::{RunPart, SavedRun};
use crate::evidence::source::HistorySource;
use crate::evidence::store::is_large;
use crate::reports::RunDetails;
use crate::reports::service::ServiceRun;
use crate::reports::service::comparison::read_changes;
use crate::reports::service::evidence::{ScenarioEvidence, read_footprint, tests_only_services};
use crate::reports::service::facts::ServiceFacts;
use crate::reports::service::result::ServiceResult;
use crate::verdict::CellReport;
use crate::verdict::notes::NotesByCell;

/// A cell of the run, and the part in which it got its result.
type LocatedCell<'a> = (&'a CellReport, &'a RunPart);

impl SavedRun {
    /// `dir` is the directory from which the run was loaded.
    pub(crate) fn details(&self, dir: &Path) -> RunDetails {
        let sources = effective_results(&self.parts);
        let mut cells: Vec<LocatedCell<'_>> = Vec::new();
        let mut notes = NotesByCell::new();
        for cell in &self.report.cells {
            let Some((index, _)) = sources.get(cell.id.as_str()) else { continue };
            let part = &self.parts[*index];
            notes.extend(part.notes.get(&cell.id).map(|found| (cell.id.clone(), found.clone())));
            cells.push((cell, part));
        }
        let is_service = tests_only_services(self.parts.iter().map(|part| &part.evidence.plan));
        let service = is_service.then(|| {
            ServiceResult::new(&ServiceRun {
                report: &self.report,
                notes: &notes,
                facts: &ServiceFacts::merge(
                    self.parts.iter().filter_map(|part| part.facts.as_ref()),
                ),
                scenarios: &self.read_scenarios(dir, &cells),
                footprint: cells.first().and_then(|(cell, part)| {
                    let source = HistorySource::Disk(&part.evidence.files);
                    read_footprint(&part.evidence.plan, cell, source)
                }),
                changes: self.parts.first().map_or_else(Default::default, |part| {
                    read_changes(
                        &part.dir,
                        &part.evidence.plan,
                        HistorySource::Disk(&part.evidence.files),
                    )
                }),
            })
        });
        RunDetails { notes, service }
    }

    /// Reads small histories in parallel, and large ones one at a time to bound memory.
    fn read_scenarios<'a>(
        &self,
        dir: &Path,
        cells: &[LocatedCell<'a>],
    ) -> Vec<ScenarioEvidence<'a>> {
        let read = |&(cell, part): &LocatedCell<'a>| {
            let source = HistorySource::Disk(&part.evidence.files);
            ScenarioEvidence::read(dir, &part.evidence.plan, cell, source)
        };
        let mut files = self.parts.iter().flat_map(|part| part.evidence.files.values().flatten());
        if files.any(|file| is_large(file)) {
            cells.iter().map(read).collect()
        } else {
            cells.par_iter().map(read).collect()
        }
    }
}
