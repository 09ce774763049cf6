//! The wording that the console, Markdown, HTML and JUnit reports share: headlines, event lists,
//! receipts, explanations and next steps. It is plain text, without markup or colour.

mod next_step;

use std::collections::BTreeSet;

pub(super) use self::next_step::{next_step_for_cause, next_step_for_cell};
use super::json::{FindingPart, finding_part};
use super::text::{self, escape_line, escape_short};
use super::{control_kinds, long_runs, notices};
use crate::checks::{Finding, FindingResult, source_label};
use crate::names::{Cause, Outcome};
use crate::verdict::{
    CellReport, Counts, Durations, ExpectationReport, FaultReport, KnownReport, KnownStatus,
    RunReport, SourcedCount,
};

/// Defines a function from a table of texts, which must have a row for each variant of an enum.
macro_rules! text_table {
    ($visibility:vis fn $name:ident($kind:ident) -> $texts:ident; $($variant:ident $row:tt)+) => {
        $visibility fn $name(kind: $kind) -> $texts {
            match kind {
                $($kind::$variant => $texts $row,)+
            }
        }
    };
}
pub(super) use text_table;

/// A list names this many events and counts the rest.
pub(crate) const MAX_NAMED_EVENTS: usize = 20;

/// `e-0001, e-0002 and 3 more`, or `none`.
pub(crate) fn event_list(ids: &BTreeSet<String>) -> String {
    if ids.is_empty() {
        return String::from("none");
    }
    let named: Vec<_> = ids.iter().take(MAX_NAMED_EVENTS).map(|id| escape_short(id)).collect();
    let list = named.join(", ");
    match ids.len() - named.len() {
        0 => list,
        more if ids.len() == long_runs::EVENT_LIST_CAP => {
            format!("{list} and at least {more} more")
        }
        more => format!("{list} and {more} more"),
    }
}

/// A cell's lost, duplicated or reordered events. `none` needs a conclusive cell.
pub(crate) fn affected_events(cell: &CellReport, ids: &BTreeSet<String>) -> String {
    if was_interrupted(cell) || (ids.is_empty() && !is_conclusive(cell)) {
        return String::from("not decided");
    }
    event_list(ids)
}

pub(crate) fn is_conclusive(cell: &CellReport) -> bool {
    !matches!(cell.outcome, Outcome::Inconclusive | Outcome::Unsupported)
}

pub(super) fn is_problem(cell: &CellReport) -> bool {
    matches!(cell.outcome, Outcome::Fail | Outcome::Inconclusive)
}

/// The events that are missing at the end of an interrupted scenario were not lost.
pub(crate) fn was_interrupted(cell: &CellReport) -> bool {
    cell.cause == Some(Cause::Cancelled)
}

/// Whether `--fail-fast` or a signal ended the run before this scenario of a service had a result.
pub(super) fn was_not_run(report: &RunReport, cell: &CellReport) -> bool {
    was_interrupted(cell) && (report.run.cancelled || report.run.stopped_after.is_some())
}

/// The report's summary has these among its inconclusive cells.
pub(super) fn count_not_run(report: &RunReport) -> u64 {
    report.cells.iter().filter(|cell| was_not_run(report, cell)).count() as u64
}

/// The outcomes that occur, worst first. `not_run` cells do not count as inconclusive.
pub(super) fn outcome_counts(report: &RunReport, not_run: u64) -> Vec<(Outcome, u64)> {
    let summary = &report.summary;
    let counts = [
        (Outcome::Fail, summary.fail),
        (Outcome::Inconclusive, summary.inconclusive.saturating_sub(not_run)),
        (Outcome::Known, summary.known),
        (Outcome::Unsupported, summary.unsupported),
        (Outcome::Pass, summary.pass),
    ];
    counts.into_iter().filter(|(_, count)| *count > 0).collect()
}

/// Like [`headline`], but a scenario that was not run is not called inconclusive.
pub(super) fn service_headline(report: &RunReport) -> &'static str {
    let summary = &report.summary;
    let has_only_passes = summary.pass > 0 && summary.fail + summary.known == 0;
    let not_run = count_not_run(report);
    if has_only_passes && not_run > 0 && not_run == summary.inconclusive {
        return "no failures, but the run ended early";
    }
    headline(report)
}

/// The worst result of the run, in a few words.
pub(crate) fn headline(report: &RunReport) -> &'static str {
    let summary = &report.summary;
    if ran_only_controls(report) {
        if summary.fail > 0 && summary.fail == supported_cell_count(report) {
            "all negative controls failed as expected"
        } else {
            "some negative controls did not fail as expected"
        }
    } else if summary.fail > 0 {
        "checks failed"
    } else if summary.known > 0 && report.run.strict {
        "a known deviation was observed, which is a failure with --strict"
    } else if summary.cells == summary.unsupported + summary.inconclusive {
        "no conclusive results"
    } else if summary.inconclusive > 0 {
        "no failures, but some cells are inconclusive"
    } else if summary.known > 0 {
        "no failures except known deviations"
    } else {
        "no failures"
    }
}

/// Whether the negative controls ran as the subjects (`--only-controls`).
pub(crate) fn ran_only_controls(report: &RunReport) -> bool {
    !report.cells.is_empty() && report.cells.iter().all(|cell| cell.only_control)
}

/// `without java (3 cells skipped)`, if the run covered only a part of its profile.
pub(crate) fn skipped_cells(report: &RunReport) -> Option<String> {
    let mut parts = Vec::new();
    for entry in &report.run.left_out {
        let name = escape_short(&entry.word);
        parts.push(match entry.cells.len() {
            // The cells of a missing shard are unknown.
            0 => format!("without {name}"),
            1 => format!("without {name} (1 cell skipped)"),
            count => format!("without {name} ({count} cells skipped)"),
        });
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}

pub(crate) fn early_end_reason(report: &RunReport) -> Option<String> {
    let mut reasons = Vec::new();
    if let Some(cell_id) = &report.run.stopped_after {
        reasons.push(format!("stopped starting units after {} failed", escape_line(cell_id)));
    }
    if report.run.cancelled {
        reasons.push(String::from("the run was interrupted"));
    }
    (!reasons.is_empty()).then(|| reasons.join(", and "))
}

/// An empty or wholly unsupported run is not a success, although none of its cells failed.
pub(crate) fn has_no_supported_cell(report: &RunReport) -> bool {
    report.summary.cells == report.summary.unsupported
}

/// `10 (ledger)`, or `not observed`. Programs read this value, so the source has its JSON name.
pub(crate) fn count_with_source(count: Option<SourcedCount>) -> String {
    match count {
        Some(SourcedCount { value, grade }) => format!("{value} ({grade})"),
        None => String::from("not observed"),
    }
}

/// `12`, or `-` if the count was not observed.
pub(crate) fn count_or_dash(count: Option<SourcedCount>) -> String {
    count.map_or_else(|| String::from("-"), |count| count.value.to_string())
}

/// All counts, with the names and in the order of `report.json`.
pub(crate) fn named_counts(counts: &Counts) -> [(&'static str, Option<SourcedCount>); 12] {
    let Counts {
        published,
        confirmed,
        unknown,
        deliveries,
        effects,
        duplicates,
        conflicts,
        dead_letters_ever,
        dead_letters_unresolved,
        backlog,
        lost,
        unresolved,
    } = counts;
    [
        ("published", *published),
        ("confirmed", *confirmed),
        ("unknown", *unknown),
        ("deliveries", *deliveries),
        ("effects", *effects),
        ("duplicates", *duplicates),
        ("conflicts", *conflicts),
        ("dead_letters_ever", *dead_letters_ever),
        ("dead_letters_unresolved", *dead_letters_unresolved),
        ("backlog", *backlog),
        ("lost", *lost),
        ("unresolved", *unresolved),
    ]
}

/// All durations, with the names and in the order of `report.json`.
pub(crate) fn named_durations(durations: &Durations) -> [(&'static str, Option<u64>); 6] {
    [
        ("retry_ms", durations.retry_ms),
        ("dlq_ms", durations.dlq_ms),
        ("ack_latency_ms", durations.ack_latency_ms),
        ("unconfirmed_ms", durations.unconfirmed_ms),
        ("undelivered_ms", durations.undelivered_ms),
        ("recovery_ms", durations.recovery_ms),
    ]
}

/// `4.3.1, attested 4.3.1`, or `4.3.1, not attested` if no version was reported at run time.
pub(crate) fn describe_pin(pin: &str, reported_version: Option<&str>) -> String {
    let pin = escape_short(pin);
    match reported_version {
        Some(version) => format!("{pin}, attested {}", escape_short(version)),
        None => format!("{pin}, not attested"),
    }
}

/// `pulsar 4.2.4, attested 4.2.4`.
pub(crate) fn broker_version(cell: &CellReport) -> String {
    let versions = describe_pin(&cell.server_pin, cell.server_attested.as_deref());
    format!("{} {versions}", cell.broker)
}

/// `pulsar-client 4.2.4, attested 4.2.4`.
pub(crate) fn client_version(cell: &CellReport) -> String {
    let versions = describe_pin(&cell.client.version, cell.client_attested.as_deref());
    format!("{} {versions}", escape_short(&cell.client.library))
}

/// `postgres 17, attested 17.5`, or `no database` for a script.
pub(crate) fn database_version(cell: &CellReport) -> String {
    if cell.database_pin.is_empty() {
        return String::from("no database");
    }
    format!("postgres {}", describe_pin(&cell.database_pin, cell.database_attested.as_deref()))
}

pub(crate) fn receipt(fault: &FaultReport) -> String {
    let injected = if fault.landed { "injection confirmed" } else { "injection NOT confirmed" };
    let healed = match fault.healed {
        Some(true) => ", healed",
        Some(false) => ", NOT healed",
        None => "",
    };
    let description = format!("{} of {} (trigger: {})", fault.kind, fault.target, fault.trigger);
    format!("{}, {injected}{healed}: {}", escape_line(&description), escape_line(&fault.receipt))
}

/// `2/3` if two of the cell's three negative controls were caught, or `-` if it has none.
pub(crate) fn controls_caught(cell: &CellReport) -> String {
    if cell.controls.is_empty() {
        return String::from("-");
    }
    let caught = cell.controls.iter().filter(|control| control.caught).count();
    format!("{caught}/{}", cell.controls.len())
}

/// `2/3`. A control that several cells share counts once.
pub(crate) fn controls_caught_in_run(report: &RunReport) -> String {
    let summary = &report.summary;
    if ran_only_controls(report) {
        // Each cell is a control, so a failure means that it was caught.
        return format!("{}/{}", summary.fail, supported_cell_count(report));
    }
    format!("{}/{}", summary.controls_caught, summary.controls)
}

fn supported_cell_count(report: &RunReport) -> u64 {
    report.summary.cells - report.summary.unsupported
}

pub(crate) fn known_deviation(issue: &KnownReport) -> String {
    let KnownReport { check, of, versions, version, reason, url, expires, occurs, status } = issue;
    let status = match status {
        KnownStatus::Shown => "was observed",
        KnownStatus::Expired => "was observed, but the deviation has EXPIRED",
        KnownStatus::Unaccepted => "was observed, and is not accepted",
        KnownStatus::NotShown => "was not observed",
        KnownStatus::Undecided => "was inconclusive",
    };
    let expiry = expires.as_ref().map(|date| format!(", expiry date {date}")).unwrap_or_default();
    escape_line(&format!(
        "{check} in {of} {versions} (tested: {version}) {status}; occurs {occurs}{expiry}: \
         {reason} {url}"
    ))
}

pub(crate) fn expectation(expected: &ExpectationReport) -> String {
    let ExpectationReport { check, of, versions } = expected;
    escape_line(&format!("{check} uses the expectation for {of} {versions}"))
}

/// The values of the scenario's variables and matrix axes, if it has any.
pub(super) fn variable_values(cell: &CellReport) -> Option<String> {
    let pairs: Vec<_> =
        cell.values.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    (!pairs.is_empty()).then(|| escape_line(&pairs.join(", ")))
}

/// The failed findings, then the inconclusive ones.
pub(crate) fn problem_findings(cell: &CellReport) -> Vec<&Finding> {
    let mut findings: Vec<_> = notices::deciding_findings(cell).collect();
    findings.retain(|finding| finding.result != FindingResult::Holds);
    findings.sort_by_key(|finding| finding.result);
    findings
}

/// The expected loss if one was observed, or else the reason for the outcome.
pub(crate) fn reason(cell: &CellReport) -> &str {
    cell.hazard_shown.as_deref().unwrap_or(&cell.reason)
}

/// `pass`, or `inconclusive: fault_not_landed`.
pub(crate) fn outcome_label(cell: &CellReport) -> String {
    match (cell.outcome, cell.cause) {
        (Outcome::Inconclusive, Some(cause)) => format!("inconclusive: {cause}"),
        _ => cell.outcome.to_string(),
    }
}

/// Groups the cells that are inconclusive for the same reason. Every other cell is its own group.
/// The groups are in the order of their first cells.
pub(crate) fn group_by_reason(report: &RunReport) -> Vec<Vec<&CellReport>> {
    group_cells(&Vec::from_iter(&report.cells), &|first, cell| {
        cell.outcome == Outcome::Inconclusive
            && (first.outcome, first.cause, &first.reason)
                == (cell.outcome, cell.cause, &cell.reason)
    })
}

pub(super) fn group_cells<'a>(
    cells: &[&'a CellReport],
    is_alike: &dyn Fn(&CellReport, &CellReport) -> bool,
) -> Vec<Vec<&'a CellReport>> {
    let mut groups: Vec<Vec<&'a CellReport>> = Vec::new();
    for &cell in cells {
        match groups.iter_mut().find(|group| is_alike(group[0], cell)) {
            Some(group) => group.push(cell),
            None => groups.push(vec![cell]),
        }
    }
    groups
}

/// The start of an explanation: the outcome, its reason and the next step.
fn opening_lines(cell: &CellReport) -> Vec<String> {
    let reason_text = match cell.cause {
        // A build tool's output keeps its line breaks. The bar separates it from the report.
        Some(Cause::Toolchain) => {
            text::escape_block(&cell.reason, text::MAX_BLOCK_CHARS).replace('\n', "\n|")
        }
        _ => escape_line(&cell.reason),
    };
    let mut lines = vec![format!("{}: {reason_text}", outcome_label(cell))];
    lines.extend(next_step_for_cell(cell).map(|step| format!("next: {step}")));
    lines
}

/// One explanation for cells that are inconclusive for the same reason.
pub(crate) fn group_explanation(first: &CellReport, cells: &[&CellReport]) -> String {
    let mut lines = opening_lines(first);
    let ids: BTreeSet<String> = cells.iter().map(|cell| cell.id.clone()).collect();
    lines.push(format!("cells: {}", event_list(&ids)));
    lines.push(format!("reproduce the first cell: {}", escape_line(&first.reproduce)));
    lines.join("\n")
}

/// The full explanation of a cell that did not pass, in several lines.
pub(super) fn explanation(cell: &CellReport) -> String {
    let mut lines = opening_lines(cell);
    lines.extend(variable_values(cell).map(|values| format!("values: {values}")));
    if let Some(missing) = &cell.unsupported {
        let detail = format!("{}: {} ({})", missing.capability, missing.reason, missing.url);
        lines.push(format!("missing capability: {}", escape_line(&detail)));
    }
    for issue in &cell.known {
        lines.push(format!("known: {}", known_deviation(issue)));
    }
    for expected in &cell.expectations {
        lines.push(format!("expectation: {}", expectation(expected)));
    }
    if !was_interrupted(cell) {
        let findings = problem_findings(cell).into_iter().map(finding_part);
        let findings = findings.flat_map(|finding| finding_lines(&finding));
        if let Some(nearest) = &cell.notes.nearest_fault {
            lines.push(format!("nearest fault: {}", receipt(&nearest.fault)));
            lines.extend(findings);
            lines.push(format!("all faults: {}", long_runs::count_faults(&cell.faults)));
        } else {
            lines.extend(findings);
            let totals = long_runs::fault_totals(&cell.faults);
            lines.extend(totals.map(|totals| format!("faults: {totals}")));
            for fault in long_runs::select_faults(&cell.faults, long_runs::MAX_TEXT_RECEIPTS) {
                lines.push(format!("fault: {}", receipt(fault)));
            }
        }
        for control in cell.controls.iter().filter(|control| !control.caught) {
            let kind = control_kinds::label(control);
            let detail =
                format!("{} ({kind}) by {}: {}", control.id, control.caught_by, control.reason);
            lines.push(format!("negative control not caught: {}", escape_line(&detail)));
        }
    } else if !cell.findings.is_empty() {
        let note = "findings: omitted because the scenario was interrupted; see report.json";
        lines.push(note.to_owned());
    }
    for history in &cell.histories {
        lines.push(format!("evidence: {}", escape_line(&history.path)));
    }
    lines.push(format!("reproduce: {}", escape_line(&cell.reproduce)));
    lines.join("\n")
}

pub(super) fn result_label(result: FindingResult) -> &'static str {
    match result {
        FindingResult::Violated => "failed",
        FindingResult::Indeterminate => "inconclusive",
        FindingResult::Holds => "passed",
    }
}

pub(crate) fn finding_lines(finding: &FindingPart) -> [String; 4] {
    let check = escape_short(&finding.check);
    let result = result_label(finding.outcome);
    let examined = finding.examined;
    let source = source_label(finding.grade);
    let event_count = long_runs::format_event_count(finding.events.len());
    [
        format!("{check} {result} (items checked: {examined}, evidence source: `{source}`)"),
        format!("  expected: {}", escape_line(&finding.expected)),
        format!("  observed: {}", escape_line(&finding.observed)),
        format!("  events ({event_count}): {}", event_list(&finding.events)),
    ]
}

/// The items in the order of their first appearance.
pub(super) fn distinct<T: Ord + Clone>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| seen.insert(item.clone())).collect()
}

/// `12.3 s`.
pub(crate) fn format_seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1000, ms % 1000 / 100)
}

/// Such as `850 ms` or `1.2 s`.
pub(crate) fn format_short_time(ms: u64) -> String {
    if ms < 1000 { format!("{ms} ms") } else { format_seconds(ms) }
}
