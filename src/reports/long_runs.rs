//! Summaries of cells with many events or faults, shared by the report formats.

use std::collections::BTreeMap;
use std::path::Path;

use super::logs;
use super::text::escape_line;
use super::wording::format_seconds;
use crate::names::Cause;
use crate::verdict::series::{self, TimeSeries};
use crate::verdict::{CellReport, FaultReport, RunReport};

const MAX_PLOTTED_CELLS: usize = 24;
/// Larger workloads get plots even without a chaos schedule.
const LARGE_WORKLOAD_EVENTS: u64 = 1000;
/// The most receipts that a text report lists for one cell.
pub(super) const MAX_TEXT_RECEIPTS: usize = 16;
/// The verdict of a large unit truncates its lists of events to this length.
pub(super) const EVENT_LIST_CAP: usize = 1000;

/// Reads the time series of the long cells with the worst outcomes, by cell id.
pub(super) fn read_series(dir: &Path, report: &RunReport) -> BTreeMap<String, TimeSeries> {
    let mut cells: Vec<&CellReport> = report.cells.iter().collect();
    cells.sort_by_key(|cell| cell.outcome);
    let read = |cell: &CellReport| Some((cell.id.clone(), read_cell_series(dir, cell)?));
    cells.into_iter().filter_map(read).take(MAX_PLOTTED_CELLS).collect()
}

fn read_cell_series(dir: &Path, cell: &CellReport) -> Option<TimeSeries> {
    let events = cell.counts.published?.value;
    // Only the steps of a chaos schedule have a slash in their id.
    let has_schedule = cell.faults.iter().any(|fault| fault.id.contains('/'));
    let is_long = events > LARGE_WORKLOAD_EVENTS || has_schedule;
    if !is_long || cell.cause == Some(Cause::DamagedEvidence) {
        return None;
    }
    let history = match &cell.rate {
        Some(rate) => cell.histories.iter().find(|history| history.unit == rate.shown)?,
        None => cell.histories.first()?,
    };
    series::read(&logs::file_inside(dir, &history.path)?, events)
}

/// The median and the longest recovery time.
pub(super) fn recovery_summary(series: &TimeSeries) -> Option<String> {
    let mut times: Vec<_> = series
        .recoveries
        .iter()
        .filter_map(|recovery| Some((recovery.within_ms?, &recovery.fault)))
        .collect();
    times.sort();
    let (longest_ms, fault) = times.last()?;
    Some(format!(
        "median {}, longest {} (after {fault}); {} measured, {} cut short by another fault or the \
         end of the phase",
        format_seconds(times[times.len() / 2].0),
        format_seconds(*longest_ms),
        times.len(),
        series.recoveries.len() - times.len()
    ))
}

/// All faults in order. If there are too many: the unhealed ones, then each kind in turn. The
/// unconfirmed ones count as one kind, so that steps that were never reached hide no other.
pub(super) fn select_faults(faults: &[FaultReport], limit: usize) -> Vec<&FaultReport> {
    let mut faults: Vec<_> = faults.iter().collect();
    if faults.len() > limit {
        let mut counts_by_kind = BTreeMap::new();
        faults.sort_by_cached_key(|fault| {
            let count = counts_by_kind.entry(fault.landed.then_some(&fault.kind)).or_insert(0);
            *count += 1;
            (fault.healed != Some(false), *count, fault.landed)
        });
        faults.truncate(limit);
    }
    faults
}

/// The result of [`count_faults`], if there are too many faults to list.
pub(super) fn fault_totals(faults: &[FaultReport]) -> Option<String> {
    (faults.len() > MAX_TEXT_RECEIPTS).then(|| count_faults(faults))
}

/// Confirmed and planned faults by kind.
pub(super) fn count_faults(faults: &[FaultReport]) -> String {
    let total = faults.len();
    let mut counts_by_kind: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for fault in faults {
        let (confirmed, planned) = counts_by_kind.entry(&fault.kind).or_default();
        *confirmed += usize::from(fault.landed);
        *planned += 1;
    }
    let kinds: Vec<_> = counts_by_kind
        .iter()
        .map(|(kind, (confirmed, planned))| format!("{kind} {confirmed}/{planned}"))
        .collect();
    let kinds = escape_line(&kinds.join(", "));
    let confirmed = faults.iter().filter(|fault| fault.landed).count();
    format!("{confirmed} of {total} confirmed ({kinds}); report.json has every receipt")
}

/// The length of a list of events, with a `+` if the list may have been truncated.
pub(super) fn format_event_count(count: usize) -> String {
    if count == EVENT_LIST_CAP { format!("{count}+") } else { count.to_string() }
}

/// `4:05` or `1:04:05`.
pub(super) fn format_clock(total_s: u64) -> String {
    match (total_s / 3600, total_s / 60 % 60, total_s % 60) {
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
        let selected = select_faults(&faults, 3);
        let kinds: Vec<&str> = selected.iter().map(|fault| fault.kind.as_str()).collect();
        assert_eq!(kinds, ["cut", "kill", "database_restart"]);
    }
}
