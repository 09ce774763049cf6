//! Renders the results of a run for the console: one table row per cell, the details of failed
//! and inconclusive cells, and a summary.

use std::fmt::Write;
use std::io::IsTerminal;
use std::path::Path;

use super::service::page;
use super::service::result::ServiceResult;
use super::service::sections::{Detail, UNLIMITED};
use super::text::{self, escape_line, escape_short};
use super::{
    HTML_FILE, JSON_FILE, JUNIT_FILE, SUMMARY_FILE, acceptance, control_kinds, crash_map, notices,
    server_config, upgrade_steps, wording,
};
use crate::names::Outcome;
use crate::names::setting_names::SettingNames;
use crate::verdict::crash_map::CrashMap;
use crate::verdict::{CellReport, RunReport};

/// The limit for a reason in the table. The report files have the full text.
const MAX_REASON_CHARS: usize = 160;
const COUNTS_LEGEND: &str =
    "effects/deliveries: committed database changes / deliveries to consumers; - is not observed";

/// Whether console output uses ANSI colours.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    Plain,
    Coloured,
}

impl Style {
    /// Uses colours only for a terminal, and only if `NO_COLOR` is unset or empty (see
    /// no-color.org) and `TERM` is not `dumb`.
    pub fn for_stream(stream: &impl IsTerminal) -> Self {
        let non_empty_var = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        let is_dumb = non_empty_var("TERM").is_some_and(|term| term == "dumb");
        let use_colour = stream.is_terminal() && non_empty_var("NO_COLOR").is_none() && !is_dumb;
        if use_colour { Self::Coloured } else { Self::Plain }
    }

    /// The ANSI code of an outcome's colour.
    pub(super) fn colour_code(outcome: Outcome) -> &'static str {
        match outcome {
            Outcome::Fail => "31",
            Outcome::Inconclusive => "33",
            Outcome::Known => "36",
            Outcome::Unsupported => "90",
            Outcome::Pass => "32",
        }
    }

    pub(super) fn paint(self, outcome: Outcome, text: &str) -> String {
        let ansi_code = Self::colour_code(outcome);
        match self {
            Self::Plain => text.to_owned(),
            Self::Coloured => format!("\u{1b}[{ansi_code}m{text}\u{1b}[0m"),
        }
    }
}

/// The suites of `try` and `chaos` get the report of a service. Others keep the table of cells,
/// because they can have known deviations, expected losses and pass rates.
pub fn render(
    report: &RunReport,
    service: Option<&ServiceResult>,
    output_dir: &Path,
    style: Style,
    is_verbose: bool,
) -> String {
    let is_generated = report.cells.iter().all(|cell| {
        SettingNames::of_property(&cell.property) == SettingNames::FLAGS && cell.known.is_empty()
    });
    let Some(result) = service.filter(|_| is_generated) else {
        return render_cells(report, service, output_dir, style);
    };
    let page = page::render(result, report, output_dir, style);
    if !is_verbose {
        return page;
    }
    render_cells(report, None, output_dir, style) + &page
}

fn render_cells(
    report: &RunReport,
    service: Option<&ServiceResult>,
    output_dir: &Path,
    style: Style,
) -> String {
    let groups = wording::group_by_reason(report);
    let mut lines = outcome_table(&report.cells, &groups, style);
    for group in &groups {
        let first = group[0];
        let id = escape_line(&first.id);
        let warning = notices::unchecked_events(group).map(|text| format!("  warning: {text}"));
        let needs_explanation =
            first.outcome == Outcome::Inconclusive || report.counts_as_failure(first.outcome);
        let (title, explanation) = match group.len() {
            1 if needs_explanation => (id, wording::explanation(first)),
            // The reason names the skipped events, and the table may truncate it.
            1 if warning.is_some() => (id, escape_line(&first.reason)),
            1 => continue,
            count => (format!("{count} cells"), wording::group_explanation(first, group)),
        };
        lines.push(String::new());
        lines.push(style.paint(first.outcome, &title));
        lines.extend(warning);
        lines.extend(explanation.lines().map(|line| format!("  {line}")));
    }
    if !report.counts_as_failure(Outcome::Known) {
        lines.extend(known_deviations(&report.cells, style));
    }
    let entries = acceptance::document(report.cells_by_id().into_iter().map(|cell| &cell.notes));
    if !entries.is_empty() {
        lines.extend([String::new(), acceptance::INSTRUCTION.to_owned(), String::new()]);
        lines.extend(entries);
    }
    lines.extend(expectation_only_note(&report.cells));
    for (cell_id, steps) in upgrade_steps::by_cell(report) {
        lines.push(String::new());
        lines.push(format!("{} in {}", upgrade_steps::TITLE, escape_line(cell_id)));
        lines.extend(steps.iter().map(|step| format!("  {}", escape_line(step))));
    }
    let settings = server_config::lines(report, Detail::Brief);
    if !settings.is_empty() {
        lines.extend([String::new(), server_config::TITLE.to_owned()]);
        lines.extend(settings.iter().map(|line| format!("  {}", escape_line(line))));
    }
    if let Some(map) = &report.crash_map {
        lines.push(String::new());
        lines.extend(crash_point_table(map));
        lines.push(String::new());
        lines.extend(crash_map::sentences(map));
    }
    if let Some(result) = service {
        let findings = result.findings.iter().map(|one| result.finding_section(one, Detail::Brief));
        let risks = result.risks.iter().map(|risk| risk.section(Detail::Brief));
        let sections =
            findings.chain(risks).chain([result.coverage_section(Detail::Full, UNLIMITED)]);
        lines.push(page::lay_out(&Vec::from_iter(sections), Detail::Brief, style));
    } else {
        lines.push(String::new());
        lines.extend(notices::lines(report).iter().map(|line| escape_line(line)));
        for caveat in notices::state_caveats(report) {
            lines.push(format!("warning: {}", escape_line(&caveat)));
        }
    }
    lines.extend(footer(report, output_dir));
    lines.join("\n") + "\n"
}

/// The deviations of the cells with the outcome `known`. The table has no room for them.
fn known_deviations(cells: &[CellReport], style: Style) -> Vec<String> {
    let mut lines = Vec::new();
    for cell in cells.iter().filter(|cell| cell.outcome == Outcome::Known) {
        lines.push(String::new());
        lines.push(style.paint(cell.outcome, &escape_line(&cell.id)));
        let deviations = cell.known.iter().map(wording::known_deviation);
        lines.extend(deviations.map(|deviation| format!("  known: {deviation}")));
    }
    lines
}

/// Lists the conclusive cells that have no system-breaking control.
fn expectation_only_note(cells: &[CellReport]) -> Vec<String> {
    let ids: Vec<String> = cells
        .iter()
        .filter(|cell| wording::is_conclusive(cell) && control_kinds::expectation_only(cell))
        .map(|cell| format!("  {}", escape_line(&cell.id)))
        .collect();
    if ids.is_empty() {
        return ids;
    }
    let heading = format!("note: in these cells the {}:", control_kinds::CAVEAT);
    [String::new(), heading].into_iter().chain(ids).collect()
}

fn outcome_table(cells: &[CellReport], groups: &[Vec<&CellReport>], style: Style) -> Vec<String> {
    let ids: Vec<_> = cells.iter().map(|cell| escape_line(&cell.id)).collect();
    let width = ids.iter().map(|id| id.chars().count()).max().unwrap_or(0).max("cell".len());
    let header =
        format!("{:<12}  {:<width$}  {:>20}  reason", "outcome", "cell", "effects/deliveries");
    let mut lines = vec![header];
    for (cell, id) in cells.iter().zip(ids) {
        let label = cell.outcome.to_string().to_uppercase();
        let outcome = style.paint(cell.outcome, &format!("{label:<12}"));
        let effects = wording::count_or_dash(cell.counts.effects);
        let deliveries = wording::count_or_dash(cell.counts.deliveries);
        let counts = format!("{effects}/{deliveries}");
        let mut shared_reasons = groups.iter().filter(|group| group.len() > 1);
        let group = shared_reasons.find(|group| group.iter().any(|member| member.id == cell.id));
        let reason = match group {
            Some(group) => {
                format!("{}, {} cells: see below", wording::outcome_label(cell), group.len())
            }
            None => text::escape_line_max(wording::reason(cell), MAX_REASON_CHARS),
        };
        lines.push(format!("{outcome}  {id:<width$}  {counts:>20}  {reason}"));
    }
    lines.push(COUNTS_LEGEND.to_owned());
    lines
}

fn crash_point_table(map: &CrashMap) -> Vec<String> {
    let mut rows = vec![crash_map::HEADINGS.map(str::to_owned)];
    rows.extend(crash_map::rows(map));
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let mut lines = Vec::new();
    for row in &rows {
        let mut line = String::new();
        for (column, value) in row.iter().enumerate() {
            let _ = write!(line, "{value:<0$}  ", width(column));
        }
        lines.push(line.trim_end().to_owned());
    }
    lines
}

fn footer(report: &RunReport, output_dir: &Path) -> Vec<String> {
    let mut lines = vec![summary_line(report)];
    if let Some(skipped) = wording::skipped_cells(report) {
        lines.push(format!("profile {} is partial: {skipped}", escape_short(&report.run.profile)));
    }
    let caught = wording::controls_caught_in_run(report);
    lines.push(format!("negative controls caught: {caught}{}", control_kinds::breakdown(report)));
    lines.push(format!("root hash: {}", escape_short(&report.run.root_hash)));
    let dir = escape_line(&output_dir.display().to_string());
    lines.push(format!("reports: {dir}/{{{HTML_FILE},{SUMMARY_FILE},{JSON_FILE},{JUNIT_FILE}}}"));
    lines
}

/// `no failures; cells: 4, 3 pass, 1 unsupported`. Outcomes that did not occur are omitted.
fn summary_line(report: &RunReport) -> String {
    let summary = &report.summary;
    let mut line = format!("{}; cells: {}", wording::headline(report), summary.cells);
    let mut counts = wording::outcome_counts(report, 0);
    counts.sort_by_key(|(outcome, _)| *outcome != Outcome::Pass);
    for (outcome, count) in counts {
        let _ = write!(line, ", {count} {outcome}");
    }
    if let Some(reason) = wording::early_end_reason(report) {
        let _ = write!(line, " ({reason})");
    }
    line
}
