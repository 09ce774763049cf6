//! Renders the console report of `ackproof try`: each cause of failure once, each reason for an
//! inconclusive result once, and then what the run did and did not cover.

mod diagnoses;
mod discovered;
mod failures;
mod fault_class;
mod groups;
mod hints;
mod page;
mod risks;
mod rows;
mod symptom;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub(crate) use self::discovered::Discovered;
pub(crate) use self::fault_class::{ClassesByScenario, FaultClass};
use self::page::{Page, UNLIMITED};
use super::console::{Style, state_caveats};
use super::{HTML_FILE, wording};
use crate::checks::state::changes::StateChanges;
use crate::checks::{format_count, format_ids};
use crate::names::{Cause, Outcome};
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, RunReport};

/// Enough for the end of a stack trace.
const MAX_REASON_LINES: usize = 30;
/// Enough for the names of 30 scenarios.
const MAX_LIST_LINES: usize = 6;

/// By cell id.
pub(crate) type ChangesByCell = BTreeMap<String, StateChanges>;

/// A finished `try`, with the facts that its `RunReport` lacks.
pub(crate) struct ServiceReport<'a> {
    pub(crate) run: &'a RunReport,
    pub(crate) changes: &'a ChangesByCell,
    pub(crate) classes: &'a ClassesByScenario,
    /// The lines of "Not tested". `None` if the run ended after its fault-free runs.
    pub(crate) untested: Option<&'a [String]>,
    pub(crate) discovered: &'a Discovered,
    /// Whether the user has said where the service puts its dead letters.
    pub(crate) has_dlq: bool,
    pub(crate) output_dir: &'a Path,
    pub(crate) suite_file: &'a Path,
    /// The environment variables that the saved suite needs.
    pub(crate) secrets: &'a [String],
}

/// The name that `--only` takes.
fn scenario_name(cell: &CellReport) -> &str {
    cell.scenario.strip_prefix("try/").unwrap_or(&cell.scenario)
}

fn scenario_names(cells: &[&CellReport]) -> String {
    cells.iter().map(|cell| scenario_name(cell)).collect::<Vec<_>>().join(", ")
}

fn scenario_count(count: usize) -> String {
    format_count(count as u64, "scenario")
}

impl ServiceReport<'_> {
    pub(crate) fn render(&self, style: Style) -> String {
        let mut page = Page::new(style);
        let mut diagnosed = self.run.cells.clone();
        diagnosed.retain(|cell| !risks::fails_only_by_risks(cell));
        for group in groups::group_failures(&diagnosed, self.changes, self.classes) {
            self.write_failure(&mut page, &group);
        }
        self.write_risks(&mut page);
        let mut inconclusive = self.cells_with(Outcome::Inconclusive);
        if self.run.run.stopped_after.is_some() {
            // The user asked for this with `--fail-fast`, and the summary counts them.
            inconclusive.retain(|cell| cell.cause != Some(Cause::Cancelled));
        }
        for group in groups::group_by_reason(&inconclusive) {
            self.write_inconclusive(&mut page, &group);
        }
        page.start_section();
        page.field("Discovered", &self.discovered.settings(), UNLIMITED);
        self.write_passes(&mut page);
        self.write_warnings(&mut page);
        self.write_columns(&mut page);
        self.write_gaps(&mut page);
        page.start_section();
        self.write_summary(&mut page);
        page.into_text()
    }

    fn cells_with(&self, outcome: Outcome) -> Vec<&CellReport> {
        self.run.cells.iter().filter(|cell| cell.outcome == outcome).collect()
    }

    fn has_failures(&self) -> bool {
        self.run.summary.fail > 0
    }

    fn write_inconclusive(&self, page: &mut Page, cells: &[&CellReport]) {
        let [first, others @ ..] = cells else { return };
        page.heading(Outcome::Inconclusive, &scenario_count(cells.len()));
        page.field("Scenario", &format!("{}: {}", scenario_name(first), first.title), UNLIMITED);
        page.field("Reason", &first.reason, MAX_REASON_LINES);
        page.field("Also in", &scenario_names(others), MAX_LIST_LINES);
        page.field("Next", wording::next_step_for_cell(first).unwrap_or_default(), UNLIMITED);
        if self.untested.is_some() && first.cause != Some(Cause::Cancelled) {
            self.write_rerun(page, first);
        }
    }

    /// The report does not have the user's own command, which may contain secrets.
    fn write_rerun(&self, page: &mut Page, cell: &CellReport) {
        let name = scenario_name(cell);
        let advice = format!("`ackproof try --only {name}` with your other options");
        page.field("Rerun", &advice, UNLIMITED);
        let command = shell_line(&self.run.run.command);
        let alternative = format!("or `{command} --filter 'id({})'`", cell.scenario);
        if Page::fits(&alternative) {
            page.unwrapped("", &alternative);
        }
    }

    fn write_passes(&self, page: &mut Page) {
        let passed = self.cells_with(Outcome::Pass);
        if !self.has_failures() {
            page.field("Passed", &scenario_names(&passed), UNLIMITED);
        }
        let mut dead_letters: BTreeSet<&String> = BTreeSet::new();
        let mut dead_lettering_cells = Vec::new();
        let mut unjudged_tables: BTreeSet<&String> = BTreeSet::new();
        for cell in passed {
            let Some(changes) = self.changes.get(&cell.id) else { continue };
            if !changes.dead_lettered.is_empty() {
                dead_letters.extend(&changes.dead_lettered);
                dead_lettering_cells.push(cell);
            }
            let unjudged = changes.tables.iter().filter(|table| !table.is_judged);
            let changed = unjudged.filter(|table| !table.rows.is_empty());
            unjudged_tables.extend(changed.map(|table| &table.name));
        }
        if !dead_letters.is_empty() {
            let warning = format!(
                "Valid events went to the DLQ, where they need a redrive: {} (in {})",
                format_ids(dead_letters),
                scenario_names(&dead_lettering_cells)
            );
            page.field("Warning", &warning, MAX_LIST_LINES);
        }
        if !unjudged_tables.is_empty() {
            let tables = format_ids(unjudged_tables);
            let warning = format!("Faults changed tables that `--effects` leaves out: {tables}");
            page.field("Warning", &warning, MAX_LIST_LINES);
        }
    }

    /// An ignored column can hide a bug, so a run without failures lists all of them.
    fn write_columns(&self, page: &mut Page) {
        let mut ignored: BTreeSet<&str> = BTreeSet::new();
        let mut timed: BTreeSet<&str> = BTreeSet::new();
        for cell in self.run.cells.iter().filter(|cell| wording::is_conclusive(cell)) {
            let Some(changes) = self.changes.get(&cell.id) else { continue };
            ignored.extend(changes.ignored.iter().map(String::as_str));
            timed.extend(changes.timed.iter().map(String::as_str));
        }
        let max_lines = if self.has_failures() { 2 } else { UNLIMITED };
        for (label, columns, note) in [
            ("Ignored", ignored, "they vary without faults, or are in `--ignore`"),
            ("Times", timed, "compared with a tolerance"),
        ] {
            if !columns.is_empty() {
                let names = Vec::from_iter(columns).join(", ");
                page.field(label, &format!("{names} ({note})"), max_lines);
            }
        }
    }

    fn write_gaps(&self, page: &mut Page) {
        for group in groups::group_by_reason(&self.cells_with(Outcome::Unsupported)) {
            let Some(missing) = &group[0].unsupported else { continue };
            let text = format!("{}: {}", scenario_names(&group), missing.reason);
            page.field("Skipped", &text, UNLIMITED);
        }
        for caveat in state_caveats(self.run) {
            page.field("Warning", caveat, UNLIMITED);
        }
        let gaps = match self.untested {
            Some(lines) => lines.join("\n"),
            None => String::from("every fault, because the run ended after its fault-free runs"),
        };
        page.field("Not tested", &gaps, UNLIMITED);
    }

    fn write_summary(&self, page: &mut Page) {
        let summary = &self.run.summary;
        let mut text = format!(
            "{} in {}: {} passed",
            format_count(summary.cells, "scenario"),
            wording::format_seconds(self.run.run.duration_ms),
            summary.pass
        );
        for (count, outcome) in [
            (summary.fail, "failed"),
            (summary.inconclusive, "inconclusive"),
            (summary.unsupported, "skipped"),
        ] {
            if count > 0 {
                text.push_str(&format!(", {count} {outcome}"));
            }
        }
        if let Some(reason) = wording::early_end_reason(self.run) {
            text.push_str(&format!(" ({reason})"));
        }
        page.field("Summary", &text, UNLIMITED);
        page.unwrapped("Report", &self.output_dir.join(HTML_FILE).display().to_string());
        let mut suite = self.suite_file.display().to_string();
        if !self.secrets.is_empty() {
            suite.push_str(&format!("; to run it, set {}", self.secrets.join(", ")));
        }
        page.unwrapped("Suite", &suite);
    }
}
