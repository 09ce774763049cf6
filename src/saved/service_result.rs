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
use crate::reports::service::known_defects::{KnownDefect, Observations};
use crate::reports::service::result::{Scenario, ServiceResult};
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
            let scenarios = self.read_scenarios(dir, &cells);
            let result = ServiceResult::new(&ServiceRun {
                report: &self.report,
                facts: &ServiceFacts::merge(
                    self.parts.iter().filter_map(|part| part.facts.as_ref()),
                ),
                scenarios: &scenarios,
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
            });
            let known_defects = self.known_defects(&cells, &scenarios, &result.scenarios);
            ServiceResult { known_defects, ..result }
        })
    }

    /// `evidence` is in the order of `cells`.
    fn known_defects(
        &self,
        cells: &[LocatedCell<'_>],
        evidence: &[ScenarioEvidence<'_>],
        scenarios: &[Scenario],
    ) -> Vec<KnownDefect> {
        let mut observations = Observations::default();
        for part in &self.parts {
            observations.add_run(&part.evidence.plan, HistorySource::Disk(&part.evidence.files));
        }
        let mut suspicions = Vec::new();
        for ((_, part), scenario) in cells.iter().zip(evidence) {
            let source = HistorySource::Disk(&part.evidence.files);
            suspicions.extend(observations.suspicions(scenario, source));
        }
        observations.known_defects(&suspicions, scenarios)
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
