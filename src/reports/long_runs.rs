//! Summaries of cells with many events or faults, shared by the report formats.

use std::collections::BTreeMap;
use std::path::Path;

use super::story::seconds;
use super::{logs, text};
use crate::names::Cause;
use crate::verdict::series::{self, Series};
use crate::verdict::{CellReport, FaultReport, RunReport};

/// Cells that get plots, worst first.
const PLOTTED: usize = 24;
/// Workloads of this size get plots even without a chaos schedule.
const MANY_EVENTS: u64 = 1000;
/// Receipts that a text report lists for one cell.
pub(super) const RECEIPTS: usize = 16;

/// The verdict of a large unit cuts its lists of events to this length.
pub(super) const LISTED_EVENTS: usize = 1000;

/// Time series by cell id.
pub(super) fn series(dir: &Path, report: &RunReport) -> BTreeMap<String, Series> {
    let mut cells: Vec<&CellReport> = report.cells.iter().collect();
    cells.sort_by_key(|cell| cell.outcome);
    let read = |cell: &CellReport| {
        let events = cell.counts.published?.value;
        // Only the steps of a schedule have a slash in their id.
        let is_long = events > MANY_EVENTS || cell.faults.iter().any(|own| own.id.contains('/'));
        (is_long && cell.cause != Some(Cause::DamagedEvidence)).then_some(())?;
        let shown = cell.rate.as_ref().map(|rate| &rate.shown);
        let history = cell.histories.iter().find(|own| shown.is_none_or(|id| *id == own.unit))?;
        Some((cell.id.clone(), series::read(&logs::own_file(dir, &history.path)?, events)?))
    };
    cells.into_iter().filter_map(read).take(PLOTTED).collect()
}

/// The median and the longest recovery time.
pub(super) fn recovery(series: &Series) -> Option<String> {
    let times = series.recoveries.iter().filter_map(|own| Some((own.within_ms?, &own.fault)));
    let mut times: Vec<_> = times.collect();
    times.sort();
    let (longest, fault) = times.last()?;
    Some(format!(
        "median {}, longest {} (after {fault}); {} measured, {} cut short by another fault or the \
         end of the phase",
        seconds(times[times.len() / 2].0),
        seconds(*longest),
        times.len(),
        series.recoveries.len() - times.len()
    ))
}

/// All faults in order. If there are too many: the unhealed ones, then each kind in turn. The
/// unconfirmed ones count as one kind, so that steps that were never reached hide no other.
pub(super) fn listed(faults: &[FaultReport], most: usize) -> Vec<&FaultReport> {
    let mut faults: Vec<_> = faults.iter().collect();
    if faults.len() > most {
        let mut seen = BTreeMap::new();
        faults.sort_by_cached_key(|fault| {
            let count = seen.entry(fault.landed.then_some(&fault.kind)).or_insert(0);
            *count += 1;
            (fault.healed != Some(false), *count, fault.landed)
        });
        faults.truncate(most);
    }
    faults
}

/// Confirmed and planned faults by kind, if there are too many to list.
pub(super) fn fault_totals(faults: &[FaultReport]) -> Option<String> {
    (faults.len() > RECEIPTS).then_some(())?;
    let mut kinds: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for fault in faults {
        let (confirmed, all) = kinds.entry(&fault.kind).or_default();
        *confirmed += usize::from(fault.landed);
        *all += 1;
    }
    let confirmed: usize = kinds.values().map(|(confirmed, _)| confirmed).sum();
    let kinds: Vec<_> = kinds.iter().map(|(kind, (n, of))| format!("{kind} {n}/{of}")).collect();
    let (all, kinds) = (faults.len(), text::line(&kinds.join(", "), text::LINE));
    Some(format!("{confirmed} of {all} confirmed ({kinds}); report.json has every receipt"))
}

/// The size of a list of events that may have been cut.
pub(super) fn listed_count(events: usize) -> String {
    if events == LISTED_EVENTS { format!("{events}+") } else { events.to_string() }
}

/// `4:05` or `1:04:05`.
pub(super) fn clock(seconds: u64) -> String {
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, minutes, seconds) => format!("{minutes}:{seconds:02}"),
        (hours, minutes, seconds) => format!("{hours}:{minutes:02}:{seconds:02}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_list_has_every_kind_of_confirmed_fault() {
        let fault = |kind: &str, landed: bool| FaultReport {
            id: String::new(),
            kind: kind.to_owned(),
            trigger: String::new(),
            target: String::new(),
            landed,
            receipt: String::new(),
            healed: landed.then_some(true),
        };
        let mut faults = vec![fault("kill", true); 9];
        faults.push(fault("database_restart", true));
        faults.extend(["cut", "freeze", "stall"].map(|kind| fault(kind, false)));
        let kinds: Vec<&str> = listed(&faults, 3).iter().map(|own| own.kind.as_str()).collect();
        assert_eq!(kinds, ["cut", "kill", "database_restart"]);
    }
}
