//! Combines the subject, baseline and negative controls of a cell into its outcome and report.

use std::collections::BTreeSet;

use super::command::{shell_quote, without_selection_options};
use super::control::judge_control;
use super::known_issues::KnownIssues;
use super::notes::{Caveat, CellNotes};
use super::notices::UnitNotice;
use super::pass_rate::Repetitions;
use super::unit::{JudgedUnit, JudgedUnits, UnitStatus};
use super::validity::EvidenceProblem;
use super::{
    CellReport, ControlReport, EventAnomalies, ExpectationReport, HazardOutcome, HistoryRef,
    RateReport, RunRecord, chaos, fault_free, questions, server_config, server_versions, state,
    sweep_coverage,
};
use crate::checks::{Finding, FindingResult, format_count};
use crate::evidence::History;
use crate::evidence::event::AttestedComponent;
use crate::names::identity::UnitId;
use crate::names::setup_failure::SetupFailure;
use crate::names::{Cause, EvidenceSource, Outcome, ServerKind};
use crate::plan::gap::POWER_CONTROL;
use crate::plan::{Cell, ClientPin, Expectation};
use crate::suite::definition::manifest::MissingCapability;

/// The longest event list in the report of a cell with a large workload.
const MAX_LISTED_EVENTS: usize = 1000;

struct Verdict {
    outcome: Outcome,
    cause: Option<Cause>,
    reason: String,
    expected_loss: Option<String>,
    setup_failure: Option<SetupFailure>,
}

impl Verdict {
    fn new(outcome: Outcome, reason: String) -> Self {
        Self { outcome, cause: None, reason, expected_loss: None, setup_failure: None }
    }

    fn inconclusive(problem: EvidenceProblem) -> Self {
        Self {
            cause: Some(problem.cause),
            setup_failure: problem.setup_failure,
            ..Self::new(Outcome::Inconclusive, problem.reason)
        }
    }

    fn unsupported(MissingCapability { capability, reason, .. }: &MissingCapability) -> Self {
        Self::new(Outcome::Unsupported, format!("requires {capability}: {reason}"))
    }

    /// Set for a hazard with a loss of power, which passes whether or not it loses events.
    fn hazard_outcome(&self, cell: &Cell, subject: &JudgedUnit<'_>) -> Option<HazardOutcome> {
        let outcome = match self.expected_loss {
            Some(_) => HazardOutcome::Occurred,
            None => HazardOutcome::Prevented,
        };
        let is_power_hazard = cell.hazard && subject.unit.server.loses_power;
        (is_power_hazard && self.outcome == Outcome::Pass).then_some(outcome)
    }

    fn prepend_pass_rate(&mut self, rate: &RateReport) {
        let percent = rate.proven_per_mille / 10;
        let tenths = rate.proven_per_mille % 10;
        self.reason = format!(
            "passed {} of {} runs ({} required), a pass rate of at least {percent}.{tenths}% with \
             95% confidence; {}",
            rate.held, rate.runs, rate.at_least, self.reason
        );
    }

    /// Adds what a reader should know about the conditions of the run.
    fn add_notes(&mut self, cell: &Cell, subject: &JudgedUnit<'_>, caveats: &[Caveat]) {
        if self.outcome == Outcome::Inconclusive {
            return;
        }
        if self.outcome == Outcome::Fail
            && let Some(nearest_fault) = &subject.details.nearest_fault
        {
            self.reason = format!("{nearest_fault}; {}", self.reason);
        }
        if self.outcome == Outcome::Fail && subject.state.is_some() {
            self.reason.push_str(&format!("; scenario: {}", cell.title));
        }
        let Some(history) = &subject.history else { return };
        self.reason.push_str(&chaos::verdict_notes(subject.unit, &subject.faults, history));
        self.reason.push_str(&subject.details.unpublished);
        self.reason.push_str(state::forced_rebalance_note(history));
        if self.outcome == Outcome::Pass {
            self.reason.extend(caveats.iter().map(Caveat::to_clause));
        }
    }
}

pub(super) fn cell_report(cell: &Cell, units: &JudgedUnits<'_>, run: &RunRecord) -> CellReport {
    let repetitions = Repetitions::new(cell, units);
    let fault_free_failure = fault_free::failed_run(cell, units).map(|(run, _)| run);
    let subject = fault_free_failure.or_else(|| repetitions.representative());
    let history = subject.and_then(|subject| subject.history.as_ref());
    let details = subject.map(|subject| subject.details.clone()).unwrap_or_default();
    let (controls, control_problem) = judge_controls(cell, units, run);
    let known = KnownIssues::for_cell(cell, subject, run);
    let obstacle = obstacle(cell, units, control_problem);
    let unsupported = cell.unsupported.clone().or_else(|| missing_power_control(subject?));
    let decided = || decide(cell, units, obstacle, &known, &details.anomalies);
    let decided = unsupported.as_ref().map(Verdict::unsupported).map_or_else(decided, Ok);
    let mut verdict = decided.unwrap_or_else(Verdict::inconclusive);
    let setup_failure = verdict.setup_failure;
    let notes = CellNotes { setup_failure, ..CellNotes::of(cell, units, verdict.outcome) };
    if let Some(subject) = subject.filter(|_| fault_free_failure.is_none()) {
        verdict.add_notes(cell, subject, &notes.caveats);
    }
    verdict.reason += &notes.refusals.to_clause();
    let rate = known.as_ref().ok().and_then(|known| repetitions.report(&known.excused_checks()));
    let rate = rate.filter(|_| fault_free_failure.is_none());
    let hazard_outcome = subject.and_then(|subject| verdict.hazard_outcome(cell, subject));
    let subject_runs = cell.subject_ids().filter_map(|id| run.units.get(id));
    let waits = subject.iter().flat_map(|subject| &subject.unit.waits);
    CellReport {
        id: cell.id.clone(),
        scenario: cell.scenario.clone(),
        title: cell.title.clone(),
        about: cell.about.clone(),
        property: cell.property.clone(),
        values: cell.values.clone(),
        clauses: cell.clauses.clone(),
        level: cell.level,
        broker: cell.broker,
        server_pin: cell.server_pin.clone(),
        server_attested: server_version(history, ServerKind::from(cell.broker)),
        database_pin: cell.database_pin.clone(),
        database_attested: server_version(history, ServerKind::Postgres),
        client: cell.client.clone(),
        client_attested: client_version(history, &cell.client),
        worker: cell.worker.clone(),
        pattern: cell.pattern.clone(),
        dead_letter_mode: cell.dead_letter_mode.clone(),
        only_control: cell.only_control,
        outcome: verdict.outcome,
        cause: verdict.cause,
        reason: verdict.reason,
        hazard_outcome,
        hazard_shown: verdict.expected_loss,
        unsupported,
        anomalies: details.anomalies,
        duration_ms: subject_runs.map(|unit| unit.duration_ms).fold(0, u64::saturating_add),
        counts: details.counts,
        ages: details.durations,
        faults: subject.map(|subject| subject.faults.clone()).unwrap_or_default(),
        findings: subject.map_or_default(|subject| findings_and_notices(cell, subject, units)),
        controls,
        known: known.map(|known| known.issues).unwrap_or_default(),
        expectations: cell.expectations.iter().map(expectation_report).collect(),
        rate,
        waits: waits.map(|wait| (wait.what.clone(), wait.ms)).collect(),
        histories: history_refs(cell, fault_free_failure.map(|failed| &failed.unit.id), run),
        timeline: details.timeline,
        reproduce: rerun_command(cell, run),
        notes,
    }
}

/// The first reason why the cell cannot pass, although its subject may have.
fn obstacle(
    cell: &Cell,
    units: &JudgedUnits<'_>,
    control_problem: Option<EvidenceProblem>,
) -> Option<EvidenceProblem> {
    let early_problem = incomplete_sweep(cell, units).or_else(|| unawaited_effects(cell, units));
    early_problem.or(control_problem).or_else(|| questions::obstacle(cell, units))
}

/// A timer that the run did not wait for may do work that no scenario has compared.
fn unawaited_effects(cell: &Cell, units: &JudgedUnits<'_>) -> Option<EvidenceProblem> {
    let mut histories =
        cell.deciding_ids().filter_map(|id| units.get(id.as_str())?.history.as_ref());
    let reason = "a repeated row ended the run before the wait for late effects";
    histories
        .any(History::ends_at_repeated_row)
        .then(|| EvidenceProblem::new(Cause::Cancelled, reason))
}

/// Only the boot of a server shows whether the engine can cut its power.
fn missing_power_control(subject: &JudgedUnit<'_>) -> Option<MissingCapability> {
    let problem = subject.invalidating_problem()?;
    (problem.setup_failure == Some(SetupFailure::NoPowerControl)).then(|| MissingCapability {
        capability: String::from(POWER_CONTROL),
        reason: problem.reason.clone(),
        url: String::from("docs/suites/power-loss.md"),
    })
}

/// The subject's findings, and then one notice of each kind from it and its fault-free runs.
fn findings_and_notices(
    cell: &Cell,
    subject: &JudgedUnit<'_>,
    units: &JudgedUnits<'_>,
) -> Vec<Finding> {
    let mut notices: Vec<&UnitNotice> = Vec::new();
    if subject.invalidating_problem().is_none() {
        notices.extend(&subject.details.notices);
    }
    let baselines = cell.fault_free_ids().filter_map(|id| units.get(id.as_str()));
    for notice in baselines.flat_map(|baseline| &baseline.details.notices) {
        if notices.iter().all(|known| known.kind() != notice.kind()) {
            notices.push(notice);
        }
    }
    let notices = notices.into_iter().map(UnitNotice::to_finding);
    subject.findings.iter().cloned().chain(notices).collect()
}

/// Whether a cell fails by its subject and its baseline alone. No control can change that.
pub(super) fn fails_without_controls(
    cell: &Cell,
    units: &JudgedUnits<'_>,
    run: &RunRecord,
) -> bool {
    let subject = Repetitions::new(cell, units).representative();
    let known = KnownIssues::for_cell(cell, subject, run);
    // The obstacle rules out every outcome that depends on the controls.
    let obstacle =
        EvidenceProblem::new(Cause::ControlNotCaught, "no negative control was judged yet");
    decide(cell, units, Some(obstacle), &known, &EventAnomalies::default())
        .is_ok_and(|verdict| verdict.outcome == Outcome::Fail)
}

/// In order of precedence: invalid evidence, a failed check, missing evidence, a known issue.
/// `obstacle` prevents a pass, but not a failure. An error makes the cell inconclusive.
fn decide(
    cell: &Cell,
    units: &JudgedUnits<'_>,
    obstacle: Option<EvidenceProblem>,
    known: &Result<KnownIssues, EvidenceProblem>,
    anomalies: &EventAnomalies,
) -> Result<Verdict, EvidenceProblem> {
    let fault_free_failure = || fault_free::failed_run(cell, units).map(|(_, reason)| reason);
    if let Some(reason) =
        server_versions::needs_new_version(cell, units).or_else(fault_free_failure)
    {
        return Ok(Verdict::new(Outcome::Fail, reason));
    }
    let repetitions = Repetitions::new(cell, units);
    let subject = repetitions.representative().ok_or_else(|| repetitions.missing_unit())?;
    if let Some(problem) = subject.invalidating_problem() {
        return Err(problem.clone());
    }
    // A client that hangs even without faults has no passing baseline, but must still fail.
    let hangs = |unit: &JudgedUnit<'_>| unit.hang.is_some();
    let always_hangs = hangs(subject) && units.get(cell.baseline.as_str()).is_some_and(hangs);
    if !always_hangs
        && let Some(problem) = cell.fault_free_ids().find_map(|id| baseline_problem(&id, units))
    {
        return Err(problem);
    }
    let known = known.as_ref().map_err(Clone::clone)?;
    let mut prevented = server_config::unmet_losses(cell, subject);
    let mut excused = known.excused_checks();
    excused.extend(prevented.iter().map(|finding| finding.check.as_str()));
    prevented.retain(|finding| !server_config::shows_loss(subject, finding));
    match repetitions.status(&excused) {
        UnitStatus::Failed(reason) => {
            let notes = known.failure_notes() + &server_config::advice(cell);
            return Ok(Verdict::new(Outcome::Fail, format!("{reason}{notes}")));
        }
        UnitStatus::Invalid(problem) | UnitStatus::Inconclusive(problem) => return Err(problem),
        UnitStatus::Passed => {}
    }
    if let Some(reason) = server_config::unaccepted_loss(cell, subject, &known.excused_checks()) {
        return Ok(Verdict::new(Outcome::Fail, format!("{reason}{}", known.failure_notes())));
    }
    // The subject of such a cell is the deliberate defect, so it had to fail.
    if cell.only_control {
        let reason = "every check passed, so the deliberate defect was not caught";
        return Err(EvidenceProblem::new(Cause::ControlNotCaught, reason));
    }
    if let Some(problem) = obstacle {
        return Err(problem);
    }
    let mut verdict = if let Some(reason) = known.describe_absent() {
        Verdict::new(Outcome::Fail, reason)
    } else if let Some(reason) = known.describe_observed() {
        Verdict::new(Outcome::Known, reason)
    } else if let Some(finding) = prevented.first() {
        Verdict::new(Outcome::Pass, server_config::describe_prevention(subject, finding))
    } else {
        pass_verdict(cell, subject, anomalies)
    };
    if let Some(rate) = repetitions.report(&known.excused_checks()) {
        verdict.prepend_pass_rate(&rate);
    }
    Ok(verdict)
}

fn baseline_problem(id: &str, units: &JudgedUnits<'_>) -> Option<EvidenceProblem> {
    let status = units.get(id).map(|baseline| baseline.status(&BTreeSet::new()));
    let (cause, reason) = match status {
        Some(UnitStatus::Passed) => return None,
        Some(UnitStatus::Invalid(problem) | UnitStatus::Inconclusive(problem))
            if problem.cause == Cause::Cancelled =>
        {
            return Some(problem);
        }
        // A damaged history does not show that the baseline failed.
        Some(UnitStatus::Invalid(problem)) if problem.cause == Cause::DamagedEvidence => {
            (problem.cause, problem.reason)
        }
        Some(UnitStatus::Invalid(problem) | UnitStatus::Inconclusive(problem)) => {
            (Cause::BaselineFailed, problem.reason)
        }
        Some(UnitStatus::Failed(reason)) => (Cause::BaselineFailed, reason),
        None => (Cause::BaselineFailed, format!("the plan has no unit {id}")),
    };
    Some(EvidenceProblem::new(cause, format!("fault-free baseline: {reason}")))
}

fn incomplete_sweep(cell: &Cell, units: &JudgedUnits<'_>) -> Option<EvidenceProblem> {
    cell.crash_point.as_ref()?;
    let recording = units.get(cell.baseline.as_str())?.history.as_ref()?;
    sweep_coverage::missed_crash_points(units.get(cell.subject.as_str())?.unit, recording)
}

/// The reports of the negative controls, and the first reason why they allow no pass.
fn judge_controls(
    cell: &Cell,
    units: &JudgedUnits<'_>,
    run: &RunRecord,
) -> (Vec<ControlReport>, Option<EvidenceProblem>) {
    let mut problems = Vec::new();
    // This is a sweep that ended before its first crash point.
    if cell.subject == cell.baseline {
        let reason = "traffic was recorded, but no fault was injected";
        problems.push(EvidenceProblem::new(Cause::NothingExamined, reason));
    }
    if cell.controls.is_empty() {
        let reason = "the cell has no negative control";
        problems.push(EvidenceProblem::new(Cause::ControlNotCaught, reason));
    }
    let mut reports = Vec::new();
    for control in &cell.controls {
        let Some(judged) = units.get(control.unit.as_str()) else {
            let reason = format!("the plan has no unit {}", control.unit);
            problems.push(EvidenceProblem::new(Cause::RunnerError, reason));
            continue;
        };
        let history_path = run.units.get(&control.unit).map(|unit| unit.history.clone());
        let (report, problem) = judge_control(control, judged, history_path.unwrap_or_default());
        reports.push(report);
        problems.extend(problem);
    }
    (reports, problems.into_iter().next())
}

/// A pass, unless a hazard scenario did not observe the loss that it expects.
fn pass_verdict(cell: &Cell, subject: &JudgedUnit<'_>, anomalies: &EventAnomalies) -> Verdict {
    let examined: u64 = subject.findings.iter().map(|finding| finding.examined).sum();
    let confirmed = subject.faults.iter().filter(|fault| fault.landed).count();
    let caught = cell.controls.len();
    let mut reason = format!(
        "{} passed ({} checked), {} confirmed, {caught}/{caught} negative controls caught",
        format_count(subject.findings.len() as u64, "check"),
        format_count(examined, "item"),
        format_count(confirmed as u64, "fault")
    );
    for Expectation { check, of, versions } in &cell.expectations {
        reason.push_str(&format!("; {check} as expected for {of} {versions}"));
    }
    let mut verdict = Verdict::new(Outcome::Pass, reason);
    if cell.hazard {
        // The events that a passed check names are the expected losses.
        let held = subject.findings.iter().filter(|one| one.result == FindingResult::Holds);
        let named_by_checks = held.flat_map(|finding| &finding.events);
        let lost: BTreeSet<&String> = named_by_checks.chain(&anomalies.lost).collect();
        if lost.is_empty() {
            let reason = "the expected loss was not observed: no event was lost or deleted";
            return Verdict::inconclusive(EvidenceProblem::new(Cause::NothingExamined, reason));
        }
        let events = format_count(lost.len() as u64, "event");
        verdict.expected_loss = Some(format!("expected loss observed: {events}"));
    }
    verdict
}

/// Shortens the event lists of a cell with a large workload. Its counts stay exact.
pub(super) fn truncate_event_lists(cell: &mut CellReport) {
    let truncate = |events: &mut BTreeSet<String>, adjective: &str, text: &mut String| {
        let total = events.len();
        if total > MAX_LISTED_EVENTS {
            text.push_str(&format!("; listing {MAX_LISTED_EVENTS} of {total} {adjective} events"));
            *events = events.iter().take(MAX_LISTED_EVENTS).cloned().collect();
        }
    };
    truncate(&mut cell.anomalies.lost, "lost", &mut cell.reason);
    truncate(&mut cell.anomalies.duplicated, "duplicated", &mut cell.reason);
    truncate(&mut cell.anomalies.reordered, "reordered", &mut cell.reason);
    let control_findings = cell.controls.iter_mut().filter_map(|control| control.finding.as_mut());
    for finding in cell.findings.iter_mut().chain(control_findings) {
        truncate(&mut finding.events, "affected", &mut finding.observed);
    }
}

/// The run's command, with a filter for this cell in place of its selection.
fn rerun_command(cell: &Cell, run: &RunRecord) -> String {
    let mut words = vec![String::from("ackproof")];
    let arguments = without_selection_options(&run.command);
    words.extend(arguments.iter().map(|argument| shell_quote(argument)));
    words.push(format!("--filter 'id({})'", cell.id));
    words.join(" ")
}

/// The version that the runner read from the server. A self-reported one does not count.
pub(crate) fn server_version(history: Option<&History>, kind: ServerKind) -> Option<String> {
    history?.attested_versions().find_map(|attested| {
        let is_of_server = attested.subject == AttestedComponent::Server(kind);
        (is_of_server && attested.grade != EvidenceSource::Claimed)
            .then(|| attested.version.clone())
    })
}

/// The version that the workers with this client pin reported. Others may have an older client.
pub(super) fn client_version(history: Option<&History>, client: &ClientPin) -> Option<String> {
    history?.attested_versions().find_map(|attested| {
        let AttestedComponent::Client { library, .. } = &attested.subject else { return None };
        let is_pinned = *library == client.library && attested.pin == client.version;
        is_pinned.then(|| attested.version.clone())
    })
}

fn expectation_report(expectation: &Expectation) -> ExpectationReport {
    ExpectationReport {
        check: expectation.check.clone(),
        of: expectation.of.to_string(),
        versions: expectation.versions.to_string(),
    }
}

/// The histories of the cell's subjects, controls and baselines. Reports show the first, so a
/// fault-free run that has `failed` precedes them. The first attempts of repeated units come last.
fn history_refs(cell: &Cell, failed: Option<&String>, run: &RunRecord) -> Vec<HistoryRef> {
    if cell.unsupported.is_some() {
        return Vec::new();
    }
    let control_ids = cell.controls.iter().map(|control| &control.unit);
    let unit_ids = cell.subject_ids().chain(control_ids).cloned().chain(cell.fault_free_ids());
    let first_attempts = unit_ids.clone().filter_map(|id| UnitId::parse(&id).first_attempt());
    let unit_ids = failed.cloned().into_iter().chain(unit_ids.filter(|id| Some(id) != failed));
    let references = unit_ids.chain(first_attempts).filter_map(|unit| {
        let unit_run = run.units.get(&unit)?;
        Some(HistoryRef { unit, path: unit_run.history.clone(), sha256: unit_run.sha256.clone() })
    });
    references.collect()
}
