//! The kind of a failure, which shrinking must preserve.

use std::collections::BTreeSet;
use std::fmt;

use crate::checks::FindingResult;
use crate::names::Outcome;
use crate::names::event_id::ordinal_of;
use crate::verdict::CellReport;

/// One check can fail on both losses and duplicates, so these two go by the affected events.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Violation {
    Lost,
    Duplicated,
    Check(String),
}

/// The violations of a failed cell with their events, most serious first.
fn violations(cell: &CellReport) -> impl Iterator<Item = (Violation, &BTreeSet<String>)> {
    let marks = [(Violation::Lost, &cell.marks.lost), (Violation::Duplicated, &cell.marks.doubled)];
    let marks = marks.into_iter().filter(|(_, events)| !events.is_empty());
    let failed = cell.findings.iter().filter(|finding| finding.result == FindingResult::Violated);
    let checks = failed.map(|finding| (Violation::Check(finding.check.clone()), &finding.events));
    marks.chain(checks).filter(move |_| cell.outcome == Outcome::Fail)
}

impl Violation {
    /// The most serious violation of a failed cell.
    pub(super) fn of(cell: &CellReport) -> Option<Self> {
        violations(cell).next().map(|(violation, _)| violation)
    }

    /// The affected events, if the cell failed in this way.
    pub(super) fn events_in(&self, cell: &CellReport) -> Option<Vec<u32>> {
        let (_, events) = violations(cell).find(|(violation, _)| violation == self)?;
        Some(events.iter().filter_map(|event| ordinal_of(event)).collect())
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost => f.write_str("lost events"),
            Self::Duplicated => f.write_str("duplicated effects"),
            Self::Check(name) => write!(f, "failed `{name}` check"),
        }
    }
}
