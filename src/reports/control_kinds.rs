//! Classifies negative controls: they either break the system or only change an expectation.

use std::collections::BTreeMap;

use crate::suite::definition::control_spec::Defect;
use crate::verdict::{CellReport, ControlReport, RunReport};

/// The caveat for a cell for which [`expectation_only`] is true.
pub(super) const CAVEAT: &str = "negative controls only change an expectation, so the checks \
                                 were not tested against a real defect";

pub(super) fn breaks_system(control: &ControlReport) -> bool {
    match control.defect {
        Defect::WrongWorker | Defect::WrongSetting | Defect::WrongServer => true,
        Defect::WrongExpectation => false,
    }
}

pub(super) fn label(control: &ControlReport) -> &'static str {
    if breaks_system(control) { "system-breaking" } else { "expectation-only" }
}

/// Whether the cell has controls and none of them breaks the system.
pub(super) fn expectation_only(cell: &CellReport) -> bool {
    !cell.controls.is_empty() && !cell.controls.iter().any(breaks_system)
}

/// A suffix for the number of caught controls, such as ` (2 system-breaking, 1 expectation-only)`.
/// A control that several cells share counts once. Empty if none was caught.
pub(super) fn breakdown(report: &RunReport) -> String {
    let controls = report.cells.iter().flat_map(|cell| &cell.controls);
    let caught: BTreeMap<&str, bool> = controls
        .filter(|control| control.caught)
        .map(|control| (control.history.as_str(), breaks_system(control)))
        .collect();
    if caught.is_empty() {
        return String::new();
    }
    let breaking = caught.values().filter(|breaks| **breaks).count();
    format!(" ({breaking} system-breaking, {} expectation-only)", caught.len() - breaking)
}
