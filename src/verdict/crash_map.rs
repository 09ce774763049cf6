//! Builds the crash map of a sweep: what a crash at each crash point did to the events, and the
//! windows in which a crash does harm.

use std::collections::{BTreeSet, HashSet};

use serde::{Deserialize, Serialize};

use super::CellReport;
use super::unit::{JudgedUnit, JudgedUnits};
use crate::checks::events::deliveries::count_proxied_deliveries;
use crate::checks::queries::settle_step_done;
use crate::evidence::History;
use crate::evidence::event::SettleStep;
use crate::names::{Failpoint, Outcome};
use crate::plan::{Cell, CrashPoint, FrameSide};

/// What a crash can do to an event, from the worst to the mildest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Harm {
    /// The event has no effect, and will not be redelivered.
    Lost,
    DuplicateEffect,
    /// A copy of the event was quarantined as an id conflict.
    Conflict,
    /// The scenario did not finish in time.
    Stuck,
    /// Harmless if the event still has one effect.
    DuplicateDelivery,
}

/// The results of a sweep, by crash point.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashMap {
    /// In the order of the recorded frames.
    pub rows: Vec<CrashRow>,
    pub windows: Vec<CrashWindow>,
}

/// The result of one crash point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashRow {
    /// The id of its cell.
    pub cell: String,
    pub point: CrashPoint,
    pub outcome: Outcome,
    /// Empty if the outcome is inconclusive, which does not mean that the crash is harmless.
    pub harms: BTreeSet<Harm>,
}

/// Consecutive crash points that all have the same harm.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CrashWindow {
    pub harm: Harm,
    /// The first crash point with this harm.
    pub from: CrashPoint,
    /// The last one.
    pub to: CrashPoint,
    /// The window's minimum length: the recorded time from `from` to `to`.
    pub least_us: u64,
    /// Its maximum length: the time between the neighbouring crash points.
    pub most_us: u64,
}

impl CrashWindow {
    /// Names the frame at which the window starts.
    pub fn describe_start(&self) -> String {
        match self.from.moment {
            FrameSide::After => self.from.name(),
            FrameSide::Before => format!("just before {}", self.from.name()),
        }
    }

    /// Names the frame at which the window ends.
    pub fn describe_end(&self) -> String {
        match self.to.moment {
            FrameSide::Before => self.to.name(),
            FrameSide::After => format!("just after {}", self.to.name()),
        }
    }
}

/// `None` unless the cells are the crash points of a sweep.
pub(super) fn build_crash_map(
    cells: &[Cell],
    reports: &[CellReport],
    units: &JudgedUnits<'_>,
) -> Option<CrashMap> {
    let mut rows = Vec::new();
    for (cell, report) in cells.iter().zip(reports) {
        let Some(point) = cell.crash_point.clone() else { continue };
        let is_decided = !matches!(report.outcome, Outcome::Inconclusive | Outcome::Unsupported);
        let subject = units.get(cell.subject.as_str()).filter(|_| is_decided);
        let harms = subject.map(|subject| observed_harms(subject, report)).unwrap_or_default();
        rows.push(CrashRow { cell: cell.id.clone(), point, outcome: report.outcome, harms });
    }
    rows.sort_by_key(|row| (row.point.place, row.point.moment));
    let windows = harmful_windows(&rows);
    (!rows.is_empty()).then_some(CrashMap { rows, windows })
}

fn observed_harms(subject: &JudgedUnit<'_>, report: &CellReport) -> BTreeSet<Harm> {
    let Some(history) = &subject.history else { return BTreeSet::new() };
    let harms = [
        (Harm::Lost, !report.anomalies.lost.is_empty()),
        (Harm::DuplicateEffect, !report.anomalies.duplicated.is_empty()),
        (Harm::Conflict, report.counts.conflicts.is_some_and(|conflicts| conflicts.value > 0)),
        (Harm::Stuck, settle_step_done(history, SettleStep::Expected) == Some(false)),
        (Harm::DuplicateDelivery, subject.details.is_redelivered),
    ];
    harms.into_iter().filter_map(|(harm, occurred)| occurred.then_some(harm)).collect()
}

fn harmful_windows(rows: &[CrashRow]) -> Vec<CrashWindow> {
    let mut windows = Vec::new();
    for harm in [Harm::Lost, Harm::DuplicateEffect, Harm::Conflict, Harm::Stuck] {
        let has_harm = |row: &CrashRow| row.harms.contains(&harm);
        let mut start = 0;
        for stretch in rows.chunk_by(|row, next| has_harm(row) == has_harm(next)) {
            let end = start + stretch.len();
            if has_harm(&rows[start]) {
                let first = &rows[start].point;
                let last = &rows[end - 1].point;
                let previous = &rows[start.saturating_sub(1)].point;
                let next = rows.get(end).map_or(last, |row| &row.point);
                windows.push(CrashWindow {
                    harm,
                    from: first.clone(),
                    to: last.clone(),
                    least_us: last.at_us.saturating_sub(first.at_us),
                    most_us: next.at_us.saturating_sub(previous.at_us),
                });
            }
            start = end;
        }
    }
    windows
}

pub(super) fn has_redelivery(history: &History) -> bool {
    let mut received = HashSet::new();
    history.failpoint_hits(Failpoint::Received).any(|hit| !received.insert(&hit.event))
        || count_proxied_deliveries(history).values().any(|deliveries| *deliveries > 1)
}
