//! Collects the risks and warnings of a run, each once, and has the sentences that reports share.

use std::collections::{BTreeMap, BTreeSet};

use super::wording;
use crate::checks::caveat::Caveat;
use crate::checks::{Finding, FindingResult, format_count};
use crate::names::Outcome;
use crate::verdict::notices::Notice;
use crate::verdict::{CellReport, RunReport};

/// One risk or warning, with the cells that show it.
pub(super) struct NoticeGroup<'a> {
    /// A denial stands for a denied risk about which no cell has evidence.
    pub(super) notice: Notice,
    /// That of the first cell.
    pub(super) finding: &'a Finding,
    /// Never empty. Those that fail because of it come first.
    pub(super) cells: Vec<&'a CellReport>,
}

pub(super) fn groups(report: &RunReport) -> Vec<NoticeGroup<'_>> {
    let mut by_notice: BTreeMap<Notice, Vec<(&CellReport, &Finding)>> = BTreeMap::new();
    let mut tested = Vec::new();
    for cell in &report.cells {
        for finding in &cell.findings {
            let Some(notice) = Notice::of(finding) else { continue };
            by_notice.entry(notice).or_default().push((cell, finding));
            if let Notice::Risk(risk) | Notice::Allowed(risk) | Notice::Denial(risk) = notice
                && finding.result != FindingResult::Indeterminate
            {
                tested.push(Notice::Denial(risk));
            }
        }
    }
    by_notice.retain(|notice, _| !tested.contains(notice));
    let mut groups = Vec::new();
    for (notice, mut shown) in by_notice {
        shown.sort_by_key(|(cell, finding)| (!fails(cell, finding), cell.faults.len()));
        let cells = shown.iter().map(|(cell, _)| *cell).collect();
        groups.push(NoticeGroup { notice, finding: shown[0].1, cells });
    }
    groups
}

fn fails(cell: &CellReport, finding: &Finding) -> bool {
    cell.outcome == Outcome::Fail && finding.result == FindingResult::Violated
}

/// One unescaped line for each risk and warning.
pub(super) fn lines(report: &RunReport) -> Vec<String> {
    groups(report).iter().map(NoticeGroup::line).collect()
}

/// The limits of the evidence behind the conclusive cells, such as an unproven effect source.
pub(super) fn state_caveats(report: &RunReport) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for cell in report.cells.iter().filter(|cell| wording::is_conclusive(cell)) {
        lines.extend(cell.notes.caveats.iter().map(|caveat| match caveat {
            Caveat::UnrecoveredApi => format!("{}: {caveat}", cell.scenario),
            _ => caveat.to_string(),
        }));
    }
    lines
}

pub(super) fn unchecked_events(cells: &[&CellReport]) -> Option<String> {
    let conclusive = cells.iter().filter(|cell| wording::is_conclusive(cell));
    let counts = conclusive.filter_map(|cell| cell.counts.unknown).map(|count| count.value);
    let events = match counts.fold(0, u64::saturating_add) {
        0 => return None,
        1 => String::from("1 event was"),
        count => format!("{count} events were"),
    };
    Some(format!("{events} left out of the checks (publish outcome unknown)"))
}

/// The findings of a cell's checks, and its risks that fail it.
pub(super) fn deciding_findings(cell: &CellReport) -> impl Iterator<Item = &Finding> {
    let findings = cell.findings.iter();
    findings.filter(|finding| {
        finding.result == FindingResult::Violated || Notice::of(finding).is_none()
    })
}

impl NoticeGroup<'_> {
    pub(super) fn is_failure(&self) -> bool {
        fails(self.cells[0], self.finding)
    }

    pub(super) fn evidence(&self) -> String {
        match self.notice {
            Notice::Denial(risk) => {
                format!("`{}` is denied, but no scenario gave evidence about it", risk.name())
            }
            _ => self.finding.observed.clone(),
        }
    }

    pub(super) fn line(&self) -> String {
        let evidence = self.evidence();
        let (label, risk) = match self.notice {
            Notice::Risk(risk) if self.is_failure() => ("denied risk", risk),
            Notice::Risk(risk) => ("risk", risk),
            Notice::Allowed(risk) => ("allowed risk", risk),
            Notice::Denial(_) | Notice::Warning(_) => return format!("warning: {evidence}"),
        };
        let mut cells = self.cells[0].scenario.clone();
        if self.cells.len() > 1 {
            cells += &format!(" and {}", format_count(self.cells.len() as u64 - 1, "more cell"));
        }
        format!("{label} {}: {evidence} (in {cells})", risk.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchecked_events_are_summed_over_the_conclusive_cells() {
        let sample = include_str!("../../fixtures/testdata/reports/fail-with-lost-event.json");
        let report: RunReport = serde_json::from_str(sample).unwrap();
        let counts = [(Outcome::Pass, 1), (Outcome::Fail, 2), (Outcome::Inconclusive, 8)];
        let cells = counts.map(|(outcome, count)| {
            let mut cell = CellReport { outcome, ..report.cells.last().unwrap().clone() };
            cell.counts.unknown.as_mut().unwrap().value = count;
            cell
        });
        let warning = unchecked_events(&cells.each_ref()).unwrap();
        assert!(warning.starts_with("3 events were left out"), "{warning}");
    }
}
