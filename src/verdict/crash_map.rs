//! The map of a sweep: what a crash at each moment of an exchange does to the events.
//! Cells with their crash points and outcomes come in; rows and the windows that hurt come out.
//! It must never call a moment harmless that was not decided.

use std::collections::{BTreeSet, HashSet};

use serde::{Deserialize, Serialize};

use super::CellReport;
use super::cell::JudgedUnits;
use crate::checks::observed::settle_step;
use crate::evidence::History;
use crate::evidence::event::SettleStep;
use crate::names::{Outcome, Point};
use crate::plan::{Cell, CrashPoint, Moment};

/// What can become of events, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Harm {
    /// It has no effect, and nothing brings it back.
    Lost,
    /// It has more than one effect.
    DuplicateEffect,
    /// A copy of it was set apart as another one.
    Conflict,
    /// The story did not come to its end in time.
    Stuck,
    /// A handler had it more than once; harmless where the effect stays one.
    DuplicateDelivery,
}

/// Where a crash hurts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashMap {
    /// In the order of the exchange.
    pub rows: Vec<CrashRow>,
    /// Stretches of the exchange in which every crash has the same harm.
    pub windows: Vec<Window>,
}

/// One moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashRow {
    /// Id of its cell.
    pub cell: String,
    pub point: CrashPoint,
    pub outcome: Outcome,
    /// Nothing can be said of it where the outcome is inconclusive.
    pub harms: BTreeSet<Harm>,
}

/// A stretch of the exchange.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Window {
    pub harm: Harm,
    /// The first and the last moment that have this harm.
    pub from: CrashPoint,
    pub to: CrashPoint,
    /// Between these two in the recording: it lasts that long at least.
    pub least_us: u64,
    /// Between the neighbours that do not have it: it lasts that long at most.
    pub most_us: u64,
}

pub(super) fn is_redelivered_to_program(history: &History) -> bool {
    crate::checks::deliveries::on_links(history).values().any(|times| *times > 1)
}

pub(super) fn is_redelivered(history: &History) -> bool {
    let mut seen = HashSet::new();
    history.claims_at(Point::Received).any(|at| !seen.insert(&at.event))
        || is_redelivered_to_program(history)
}

/// What a history shows of its events beside the marks.
fn harms(history: &History, comes_again: bool, report: &CellReport) -> BTreeSet<Harm> {
    let is_late = settle_step(history, SettleStep::Expected) == Some(false);
    let conflicts = report.counts.conflicts.is_some_and(|number| number.value > 0);
    let found = [
        (Harm::Lost, !report.marks.lost.is_empty()),
        (Harm::DuplicateEffect, !report.marks.doubled.is_empty()),
        (Harm::Conflict, conflicts),
        (Harm::Stuck, is_late),
        (Harm::DuplicateDelivery, comes_again),
    ];
    found.into_iter().filter(|(_, is_there)| *is_there).map(|(harm, _)| harm).collect()
}

/// The map, where the cells of a plan are moments.
pub(super) fn crash_map(
    cells: &[Cell],
    reports: &[CellReport],
    units: &JudgedUnits<'_>,
) -> Option<CrashMap> {
    let row = |(cell, report): (&Cell, &CellReport)| {
        let is_open = matches!(report.outcome, Outcome::Inconclusive | Outcome::Unsupported);
        let subject = units.get(cell.subject.as_str()).filter(|_| !is_open);
        let harms = subject
            .and_then(|own| Some(harms(own.history.as_ref()?, own.shown.is_redelivered, report)));
        Some(CrashRow {
            cell: cell.id.clone(),
            point: cell.crash_point.clone()?,
            outcome: report.outcome,
            harms: harms.unwrap_or_default(),
        })
    };
    let mut rows: Vec<CrashRow> = cells.iter().zip(reports).filter_map(row).collect();
    rows.sort_by_key(|row| (row.point.place, row.point.moment));
    let windows = windows(&rows);
    (!rows.is_empty()).then_some(CrashMap { rows, windows })
}

fn windows(rows: &[CrashRow]) -> Vec<Window> {
    let mut windows = Vec::new();
    for harm in [Harm::Lost, Harm::DuplicateEffect, Harm::Conflict, Harm::Stuck] {
        let mut at = 0;
        for stretch in rows.chunk_by(|a, b| a.harms.contains(&harm) == b.harms.contains(&harm)) {
            let behind = at + stretch.len();
            if let [first, ..] = stretch
                && let Some(last) = stretch.last()
                && first.harms.contains(&harm)
            {
                let before = at.checked_sub(1).map_or(first, |before| &rows[before]);
                let after = rows.get(behind).unwrap_or(last);
                windows.push(Window {
                    harm,
                    from: first.point.clone(),
                    to: last.point.clone(),
                    least_us: last.point.at_us.saturating_sub(first.point.at_us),
                    most_us: after.point.at_us.saturating_sub(before.point.at_us),
                });
            }
            at = behind;
        }
    }
    windows
}

impl Window {
    /// The frame whose work opens the window, or behind which it opens.
    pub fn opens(&self) -> String {
        match self.from.moment {
            Moment::After => self.from.name(),
            Moment::Before => format!("just before {}", self.from.name()),
        }
    }

    /// The frame whose work closes it.
    pub fn closes(&self) -> String {
        match self.to.moment {
            Moment::Before => self.to.name(),
            Moment::After => format!("just after {}", self.to.name()),
        }
    }
}
