//! What every report for people says in the same words: numbers, events, receipts, next steps.
//! Parts of a cell's report come in; short texts come out, safe to show.
//! It must never know a format: no XML, no Markdown, no colour.

use std::collections::BTreeSet;

use super::{control_kinds, long_runs, text};
use crate::checks::{Finding, FindingResult};
use crate::names::settings::SettingNames;
use crate::names::{Cause, Outcome};
use crate::verdict::{
    Ages, CellReport, Counts, ExpectationReport, FaultReport, Graded, KnownReport, KnownStatus,
    RunReport,
};

/// Events that are named before the rest is only counted.
pub const NAMED_EVENTS: usize = 20;

/// `e-0001, e-0002 and 3 more`, or `none`.
pub fn events(ids: &BTreeSet<String>) -> String {
    if ids.is_empty() {
        return String::from("none");
    }
    let named: Vec<_> = ids.iter().take(NAMED_EVENTS).map(|id| text::line(id, 120)).collect();
    match ids.len() - named.len() {
        0 => named.join(", "),
        more if ids.len() == long_runs::LISTED_EVENTS => {
            format!("{} and at least {more} more", named.join(", "))
        }
        more => format!("{} and {more} more", named.join(", ")),
    }
}

/// The events of a mark; an empty mark of a cell that was not decided says nothing, and says so.
pub fn mark(cell: &CellReport, ids: &BTreeSet<String>) -> String {
    if cut_off(cell) || ids.is_empty() && !is_decided(cell) {
        return String::from("not decided");
    }
    events(ids)
}

/// Whether a cell's outcome says anything about the guarantee.
pub fn is_decided(cell: &CellReport) -> bool {
    !matches!(cell.outcome, Outcome::Inconclusive | Outcome::Unsupported)
}

/// A story that an interruption ended: what is missing at its end was not lost.
pub fn cut_off(cell: &CellReport) -> bool {
    cell.cause == Some(Cause::Cancelled)
}

/// What the run as a whole says, worst first.
pub fn headline(report: &RunReport) -> &'static str {
    let sum = &report.summary;
    if only_controls(report) {
        match sum.fail > 0 && sum.fail == played(report) {
            true => "all negative controls failed as expected",
            false => "some negative controls did not fail as expected",
        }
    } else if sum.fail > 0 {
        "checks failed"
    } else if sum.known > 0 && report.run.strict {
        "a known deviation was observed, which is a failure with --strict"
    } else if sum.cells == sum.unsupported + sum.inconclusive {
        "no conclusive results"
    } else if sum.inconclusive > 0 {
        "no failures, but some cells are inconclusive"
    } else if sum.known > 0 {
        "no failures except known deviations"
    } else {
        "no failures"
    }
}

/// Whether the controls ran as if they were the real worker (`--only-controls`).
pub fn only_controls(report: &RunReport) -> bool {
    !report.cells.is_empty() && report.cells.iter().all(|cell| cell.only_control)
}

/// `without java (3 cells left out)`, where something was left out: the profile is partial.
pub fn left_out(report: &RunReport) -> Option<String> {
    let left_out = &report.run.left_out;
    let words = left_out.iter().map(|entry| {
        let word = text::line(&entry.word, 120);
        match entry.cells.len() {
            // Nobody knows what a part would have held that is not there.
            0 => format!("without {word}"),
            1 => format!("without {word} (1 cell skipped)"),
            count => format!("without {word} ({count} cells skipped)"),
        }
    });
    let words: Vec<String> = words.collect();
    (!words.is_empty()).then(|| words.join(", "))
}

/// Why the run ended before its end, where it did.
pub fn early_end(report: &RunReport) -> Option<String> {
    let stopped = report.run.stopped_after.as_ref().map(|cell| {
        format!("stopped starting units after {} failed", text::line(cell, text::LINE))
    });
    let interrupted = report.run.cancelled.then(|| String::from("the run was interrupted"));
    let both: Vec<String> = stopped.into_iter().chain(interrupted).collect();
    (!both.is_empty()).then(|| both.join(", and "))
}

/// An empty run, or one that no client or broker supports: no success, though no cell says so.
pub fn nothing_decided(report: &RunReport) -> bool {
    report.summary.cells == report.summary.unsupported
}

/// `10 (ledger)`, or `not observed`.
pub fn graded(number: Option<Graded>) -> String {
    match number {
        Some(Graded { value, grade }) => format!("{value} ({grade})"),
        None => String::from("not observed"),
    }
}

/// `12`, or `-` where nothing observed it.
pub fn bare(number: Option<Graded>) -> String {
    number.map_or_else(|| String::from("-"), |graded| graded.value.to_string())
}

/// All counts by their names in the report document, in its order.
pub fn counts(counts: &Counts) -> [(&'static str, Option<Graded>); 12] {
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

/// All ages by their names in the report document, in its order.
pub fn ages(ages: &Ages) -> [(&'static str, Option<u64>); 6] {
    [
        ("retry_ms", ages.retry_ms),
        ("dlq_ms", ages.dlq_ms),
        ("ack_latency_ms", ages.ack_latency_ms),
        ("unconfirmed_ms", ages.unconfirmed_ms),
        ("undelivered_ms", ages.undelivered_ms),
        ("recovery_ms", ages.recovery_ms),
    ]
}

/// `4.3.1, attested 4.3.1`, or what is missing.
pub fn attested(pin: &str, answer: Option<&str>) -> String {
    let pin = text::line(pin, 120);
    match answer {
        Some(answer) => format!("{pin}, attested {}", text::line(answer, 120)),
        None => format!("{pin}, not attested"),
    }
}

/// `pulsar 4.2.4, attested 4.2.4`.
pub fn broker(cell: &CellReport) -> String {
    let versions = attested(&cell.server_pin, cell.server_attested.as_deref());
    format!("{} {versions}", cell.broker)
}

/// `pulsar-client 4.2.4, attested 4.2.4`.
pub fn client(cell: &CellReport) -> String {
    let versions = attested(&cell.client.version, cell.client_attested.as_deref());
    format!("{} {versions}", text::line(&cell.client.library, 120))
}

/// `postgres 17, attested 17.5`.
pub fn database(cell: &CellReport) -> String {
    format!("postgres {}", attested(&cell.database_pin, cell.database_attested.as_deref()))
}

/// A fault and its receipt in one line.
pub fn receipt(fault: &FaultReport) -> String {
    let landed = if fault.landed { "injection confirmed" } else { "injection NOT confirmed" };
    let healed = match fault.healed {
        Some(true) => ", healed",
        Some(false) => ", NOT healed",
        None => "",
    };
    let story = format!("{} of {} (trigger: {})", fault.kind, fault.target, fault.trigger);
    let story = text::line(&story, text::LINE);
    format!("{story}, {landed}{healed}: {}", text::line(&fault.receipt, text::LINE))
}

/// `2/3`: controls of this cell that were caught, and all of them; `-` where it has none.
pub fn controls(cell: &CellReport) -> String {
    if cell.controls.is_empty() {
        return String::from("-");
    }
    let caught = cell.controls.iter().filter(|control| control.caught).count();
    format!("{caught}/{}", cell.controls.len())
}

/// `2/3` for the whole run, each control counted once however many cells refer to it. Where the
/// controls are the cells, one that fails was caught.
pub fn controls_of_run(report: &RunReport) -> String {
    let sum = &report.summary;
    match only_controls(report) {
        true => format!("{}/{}", sum.fail, played(report)),
        false => format!("{}/{}", sum.controls_caught, sum.controls),
    }
}

/// Cells that somebody could play.
fn played(report: &RunReport) -> u64 {
    report.summary.cells - report.summary.unsupported
}

/// A known issue, what became of it, and until when it is accepted, in one line.
pub fn known(issue: &KnownReport) -> String {
    let KnownReport { check, of, versions, version, reason, url, expires, occurs, status } = issue;
    let status = match status {
        KnownStatus::Shown => "was observed",
        KnownStatus::Expired => "was observed, but the deviation has EXPIRED",
        KnownStatus::NotShown => "was not observed",
        KnownStatus::Undecided => "was inconclusive",
    };
    let line = format!(
        "{check} in {of} {versions} (tested: {version}) {status}; occurs {occurs}, expiry date \
         {expires}: {reason} {url}"
    );
    text::line(&line, text::LINE)
}

/// Which checks are the ones for the versions of a cell, in one line each.
pub fn expectation(expected: &ExpectationReport) -> String {
    let ExpectationReport { check, of, versions } = expected;
    text::line(&format!("{check} uses the expectation for {of} {versions}"), text::LINE)
}

/// The findings that do not hold, worst first.
pub fn broken(cell: &CellReport) -> Vec<&Finding> {
    let mut broken: Vec<_> =
        cell.findings.iter().filter(|f| f.result != FindingResult::Holds).collect();
    broken.sort_by_key(|finding| finding.result);
    broken
}

/// The sentence of a cell: its hazard where one was shown, else its reason.
pub fn reason(cell: &CellReport) -> &str {
    cell.hazard_shown.as_deref().unwrap_or(&cell.reason)
}

/// `inconclusive: fault_not_landed`, `pass`, …
pub fn outcome(cell: &CellReport) -> String {
    match (cell.outcome, cell.cause) {
        (Outcome::Inconclusive, Some(cause)) => format!("inconclusive: {cause}"),
        (outcome, _) => outcome.to_string(),
    }
}

/// Cells in their order; those that are inconclusive for one and the same reason stand together, in
/// the place of the first of them.
pub fn alike(report: &RunReport) -> Vec<Vec<&CellReport>> {
    let mut groups: Vec<Vec<&CellReport>> = Vec::new();
    for cell in &report.cells {
        let same = |group: &&mut Vec<&CellReport>| {
            let first = group[0];
            cell.outcome == Outcome::Inconclusive
                && (first.outcome, first.cause, &first.reason)
                    == (cell.outcome, cell.cause, &cell.reason)
        };
        match groups.iter_mut().find(same) {
            Some(group) => group.push(cell),
            None => groups.push(vec![cell]),
        }
    }
    groups
}

/// A build tool's output keeps its line breaks. The bar sets it off from the report's own lines.
fn outcome_and_reason(cell: &CellReport) -> String {
    let reason = match cell.cause {
        Some(Cause::Toolchain) => text::block(&cell.reason, text::BLOCK).replace('\n', "\n|"),
        _ => text::line(&cell.reason, text::LINE),
    };
    format!("{}: {reason}", outcome(cell))
}

/// What cells that stand together have in common, said once.
pub fn common_explanation(first: &CellReport, cells: &[&CellReport]) -> String {
    let mut lines = vec![outcome_and_reason(first)];
    lines.extend(advice(first).map(|advice| format!("next: {advice}")));
    let ids: BTreeSet<String> = cells.iter().map(|cell| cell.id.clone()).collect();
    lines.push(format!("cells: {}", events(&ids)));
    lines.push(format!("reproduce the first cell: {}", text::line(&first.reproduce, text::LINE)));
    lines.join("\n")
}

/// Everything that explains a cell which did not pass, as lines of plain text.
pub fn explanation(cell: &CellReport) -> String {
    let mut lines = vec![outcome_and_reason(cell)];
    lines.extend(advice(cell).map(|advice| format!("next: {advice}")));
    if !cell.values.is_empty() {
        let values = cell.values.iter().map(|(name, value)| format!("{name}: {value}"));
        let values = values.collect::<Vec<_>>().join(", ");
        lines.push(format!("values: {}", text::line(&values, text::LINE)));
    }
    if let Some(lack) = &cell.unsupported {
        let lack = format!("{}: {} ({})", lack.capability, lack.reason, lack.url);
        lines.push(format!("missing capability: {}", text::line(&lack, text::LINE)));
    }
    for issue in &cell.known {
        lines.push(format!("known: {}", known(issue)));
    }
    for expected in &cell.expectations {
        lines.push(format!("expectation: {}", expectation(expected)));
    }
    if cut_off(cell) {
        let seen = "findings: omitted because the scenario was interrupted; see report.json";
        lines.extend((!cell.findings.is_empty()).then(|| seen.to_owned()));
    } else {
        lines.extend(broken(cell).into_iter().flat_map(finding_lines));
        lines.extend(long_runs::fault_totals(&cell.faults).map(|sum| format!("faults: {sum}")));
        let listed = long_runs::listed(&cell.faults, long_runs::RECEIPTS);
        lines.extend(listed.into_iter().map(|fault| format!("fault: {}", receipt(fault))));
        for control in cell.controls.iter().filter(|control| !control.caught) {
            let kind = control_kinds::label(control);
            let text =
                format!("{} ({kind}) by {}: {}", control.id, control.caught_by, control.reason);
            lines.push(format!("negative control not caught: {}", text::line(&text, text::LINE)));
        }
    }
    for history in &cell.histories {
        lines.push(format!("evidence: {}", text::line(&history.path, text::LINE)));
    }
    lines.push(format!("reproduce: {}", text::line(&cell.reproduce, text::LINE)));
    lines.join("\n")
}

pub fn finding_lines(finding: &Finding) -> [String; 4] {
    let word = match finding.result {
        FindingResult::Violated => "failed",
        FindingResult::Indeterminate => "inconclusive",
        FindingResult::Holds => "passed",
    };
    let check = text::line(&finding.check, 120);
    [
        format!(
            "{check} {word} (items checked: {}, evidence source: `{}`)",
            finding.examined, finding.grade
        ),
        format!("  expected: {}", text::line(&finding.expected, text::LINE)),
        format!("  observed: {}", text::line(&finding.observed, text::LINE)),
        format!(
            "  events ({}): {}",
            long_runs::listed_count(finding.events.len()),
            events(&finding.events)
        ),
    ]
}

/// The next step for an inconclusive cell.
///
/// A unit records its servers' versions before it starts any worker. Once it has, the engine and
/// the images are known to work, so `doctor` has nothing to add.
pub(super) fn advice(cell: &CellReport) -> Option<&'static str> {
    let servers_started = cell.server_attested.is_some() || cell.database_attested.is_some();
    let is_generated = SettingNames::of_property(&cell.property) == SettingNames::FLAGS;
    cell.cause.map(|cause| match cause {
        Cause::Deadline if is_generated => {
            "the consumer did not finish in time; read its log under logs/ in the output \
             directory, and raise --timeout if it is only slow"
        }
        Cause::NothingExamined | Cause::BaselineFailed if cell.property == "try" => {
            "fix the problem given in the reason; the service's output is under logs/ in the \
             output directory"
        }
        Cause::FaultNotLanded if cell.property == "try" => {
            "the fault injection was not confirmed; read its receipt, then repeat the scenario \
             with --only"
        }
        Cause::Environment if !servers_started => {
            "the servers could not be set up; run `ackproof doctor`, then read the server logs \
             under logs/ in the output directory"
        }
        Cause::Toolchain if cell.reason.contains(" cannot be fetched ") => {
            "pin a published version of the client, and check that your package mirror serves it"
        }
        other => next_step(other),
    })
}

/// The next step when only the cause is known.
pub fn next_step(cause: Cause) -> &'static str {
    match cause {
        Cause::WrongVersion => {
            "the running version differs from the pin; compare the pinned and attested versions, \
             then pull or build the pinned image, or update pins.yaml"
        }
        Cause::Oom => {
            "a process ran out of memory; give the container engine more memory, or reduce \
             parallelism with --jobs 1"
        }
        Cause::Environment => {
            "fix the worker, program or server problem given in the reason; their logs are under \
             logs/ in the output directory"
        }
        Cause::Toolchain => {
            "the worker could not be built or started; run `ackproof doctor` to check its toolchain"
        }
        Cause::RunnerError => {
            "if the worker rejected an unsupported option or keyword, unset it in \
             `client_options` or declare the capability in `needs`; if it violated the \
             protocol, fix the worker (docs/workers.md); otherwise this is an ackproof bug: \
             rerun the cell with --keep and report it with its history"
        }
        Cause::DamagedEvidence => {
            "the evidence is missing, truncated or was modified after the run; restore the \
             original output directory, or rerun the cell"
        }
        Cause::HealNotVerified => {
            "recovery from the fault was not confirmed, so later results are invalid; read the \
             fault's receipt and the server log"
        }
        Cause::BaselineFailed => {
            "the fault-free baseline failed, so the results with faults prove nothing; fix the \
             baseline first"
        }
        Cause::FaultNotLanded => {
            "the fault injection was not confirmed; check that the worker reaches the failpoint \
             for that event, then run the cell alone"
        }
        Cause::Deadline => {
            "the scenario exceeded `limits.deadline_s`, and the `settled` check shows what was \
             pending; raise the deadline, or shorten the timeouts in the workers' `options`"
        }
        Cause::ControlNotCaught => {
            "the checks missed a deliberate defect, so a pass would prove nothing; read the \
             negative control's finding and history"
        }
        Cause::NothingExamined => {
            "a check had no data; confirm that the workload ran and that the required broker and \
             database reads completed"
        }
        Cause::Cancelled => {
            "an interrupt or --fail-fast stopped the run before this cell finished; run \
             `ackproof rerun` to complete it"
        }
    }
}

/// Which control or repetition a cell is, by its id: `~no-inbox`, `#2`; empty for most.
pub fn variant(id: &str) -> &str {
    // Behind its versions: foreign text may have such signs as well.
    let versions = id.rsplit_once('@').map_or("", |(_, versions)| versions);
    versions.find(['~', '#']).map_or("", |at| &versions[at..])
}

/// A time for people, with one digit below a second.
pub fn seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1000, ms % 1000 / 100)
}
