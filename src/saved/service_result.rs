//! Builds the result of a tested service from all parts of a saved run.

use std::path::Path;

use rayon::prelude::*;

use super::combine::effective_results;
use super::parts::{RunPart, SavedRun};
use crate::evidence::source::HistorySource;
use crate::evidence::store::is_large;
use crate::reports::service::ServiceRun;
use crate::reports::service::comparison::read_changes;
use crate::reports::service::evidence::{ScenarioEvidence, read_footprint, tests_only_services};
use crate::reports::service::facts::ServiceFacts;
use crate::reports::service::result::ServiceResult;
use crate::verdict::CellReport;

/// A cell of the run, and the part in which it got its result.
type LocatedCell<'a> = (&'a CellReport, &'a RunPart);

impl SavedRun {
    /// `None` unless every cell tests a service. `dir` is the directory of the run.
    pub(crate) fn service_result(&self, dir: &Path) -> Option<ServiceResult> {
        let sources = effective_results(&self.parts);
        let mut cells: Vec<LocatedCell<'_>> = Vec::new();
        for cell in &self.report.cells {
            let Some((index, _)) = sources.get(cell.id.as_str()) else { continue };
            cells.push((cell, &self.parts[*index]));
        }
        let is_service = tests_only_services(self.parts.iter().map(|part| &part.evidence.plan));
        is_service.then(|| {
            ServiceResult::new(&ServiceRun {
                report: &self.report,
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
        })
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
