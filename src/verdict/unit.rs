//! Judges one unit by itself: runs its checks, confirms its faults and validates its evidence.
//! `cell` combines the result with those of the baseline and the negative controls.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{UnitFacts, can_slice};
use super::grounds::Ground;
use super::liveness::{UnfinishedWork, WorkState, probes};
use super::metrics::{self, EventCounters};
use super::notices::UnitNotice;
use super::receipts::swap::{UpgradeStep, upgrade_steps};
use super::run_report::RunEvidence;
use super::server_versions::{FailedStart, is_down_after_refusal};
use super::timeline::{Timeline, build_timeline};
use super::unfired::UnfiredFault;
use super::validity::EvidenceProblem;
use super::{
    Counts, Durations, EventAnomalies, FaultReport, RunRecord, chaos, hang, script, slowness, state,
};
use crate::checks::events::load::Load;
use crate::checks::queries::settle_step_done;
use crate::checks::service::EventAttribution;
use crate::checks::spec::FaultSpec;
use crate::checks::{AlwaysOn, Extent, Finding, FindingResult, format_fault};
use crate::evidence::History;
use crate::evidence::event::SettleStep;
use crate::evidence::source::{LoadError, LoadedHistory};
use crate::names::setting_names::SettingNames;
use crate::names::{Cause, EventSet};
use crate::plan::Unit;

/// The reason for a cancelled run. It names no unit, so that reports can group the cells that have
/// this reason.
const CANCELLED: &str = "the run was cancelled before all units finished";

/// Units by id. Each is judged once, however many cells refer to it.
pub(super) type JudgedUnits<'a> = BTreeMap<&'a str, JudgedUnit<'a>>;

/// A unit with its findings, receipts and evidence problems.
#[derive(Debug)]
pub(super) struct JudgedUnit<'a> {
    pub unit: &'a Unit,
    /// Only its global records.
    pub history: Option<History>,
    pub details: UnitDetails,
    /// For a negative control, the events of each set that its defect is declared to affect.
    pub affected_events: BTreeMap<EventSet, BTreeSet<String>>,
    pub findings: Vec<Finding>,
    pub faults: Vec<FaultReport>,
    pub problems: Vec<EvidenceProblem>,
    /// Set if the unit is judged by its final state.
    pub state: Option<EventAttribution>,
    unfired: Option<UnfiredFault>,
    /// Set if the unit was too slow to finish. It cannot pass, although nothing may be wrong.
    too_slow: Option<EvidenceProblem>,
    /// Work that a running worker demonstrably did not do.
    pub stalled: Option<UnfinishedWork>,
    /// How a protocol worker's client hung.
    pub hang: Option<String>,
    /// Set if a witness, a precondition or part of the workload is missing. It prevents a pass, but
    /// not a failure.
    pub incomplete: Option<EvidenceProblem>,
    /// Why a serial run that did not finish fails, instead of only preventing a verdict.
    pub serial_defect: Option<String>,
}

/// What reports show of a unit besides its findings.
#[derive(Debug, Clone, Default)]
pub(super) struct UnitDetails {
    pub anomalies: EventAnomalies,
    pub duplicated_by_redelivery: BTreeSet<String>,
    pub counts: Counts,
    pub durations: Durations,
    pub timeline: Timeline,
    /// For a chaos schedule with a failed event, the start of the cell's reason.
    pub nearest_fault: Option<chaos::NearestFault>,
    /// A note on the events that are not known to be in the topic.
    pub unpublished: String,
    pub is_redelivered: bool,
    /// The risks and warnings of a service.
    pub notices: Vec<UnitNotice>,
    pub upgrade_steps: Vec<UpgradeStep>,
    pub load: Option<Load>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum UnitStatus {
    /// The evidence cannot be used.
    Invalid(EvidenceProblem),
    Failed(String),
    /// No check failed, but something that a pass needs is missing.
    Inconclusive(EvidenceProblem),
    /// Every check examined something and passed, and the faults are confirmed.
    Passed,
}

impl<'a> JudgedUnit<'a> {
    pub(super) fn new(evidence: RunEvidence<'_>, unit: &'a Unit) -> Self {
        let RunEvidence { run, source, .. } = evidence;
        let Some(loaded) = source.load(&unit.id, can_slice(unit)) else {
            return Self::with_problems(unit, vec![missing_history(unit, run)]);
        };
        loaded.and_then(|loaded| Self::from_history(evidence, unit, &loaded)).unwrap_or_else(
            |error| Self::with_problems(unit, vec![unreadable_history(run, &error.to_string())]),
        )
    }

    pub(super) fn with_problems(unit: &'a Unit, problems: Vec<EvidenceProblem>) -> Self {
        Self {
            unit,
            history: None,
            details: UnitDetails::default(),
            affected_events: BTreeMap::new(),
            findings: Vec::new(),
            faults: Vec::new(),
            problems,
            state: None,
            unfired: None,
            too_slow: None,
            stalled: None,
            hang: None,
            incomplete: None,
            serial_defect: None,
        }
    }

    fn from_history(
        evidence: RunEvidence<'_>,
        unit: &'a Unit,
        loaded: &LoadedHistory<'_>,
    ) -> Result<Self, LoadError> {
        let RunEvidence { plan, run, source } = evidence;
        if let Some(calls) = unit.script() {
            return Ok(script::judge(unit, calls, &run.id, loaded.global()));
        }
        let controls = plan.cells.iter().flat_map(|cell| &cell.controls);
        let controls = controls.filter(|control| control.unit == unit.id);
        let affected_sets = controls.map(|control| control.fails_on).collect();
        let mut facts = UnitFacts::collect(unit, &run.id, loaded, &affected_sets)?;
        let history = loaded.global();
        let property = plan.cells.first().map_or("", |cell| &cell.property);
        let setting_names = SettingNames::of_property(property);
        let attribution = state::compare(unit, history, source, setting_names, &mut facts.findings);
        let mut judged = Self {
            history: Some(history.outline()),
            affected_events: facts.sets,
            faults: facts.faults,
            unfired: attribution
                .as_ref()
                .and_then(|events| UnfiredFault::find(unit, history, events)),
            incomplete: chaos::too_few_events(unit, &facts.counters)
                .or_else(|| skipped_witness(run, attribution.as_ref()?))
                .or_else(|| probes::problem(history)),
            state: attribution,
            ..Self::with_problems(unit, facts.problems)
        };
        judged.findings.extend(facts.findings);
        judged.adjust_problems(&facts.counters.anomalies);
        let unfinished = facts.backlog.into_unfinished_work(unit, history, setting_names);
        let unfinished = unfinished.filter(|_| !state::rests_at_bad_message(unit, history));
        let unfinished = unfinished.or_else(|| super::idle_member::crash_loop(unit, history));
        let unfinished = probes::confirm(history, unfinished);
        let quiet_ms = unfinished.as_ref().map(|work| work.quiet_ms);
        judged.allow_for_slowness(history, run.host.cpus, unfinished, &facts.counters.anomalies);
        judged.look_for_hang(history, run.host.cpus, quiet_ms, &facts.counters);
        judged.blame_failed_start(history);
        judged.blame_refusal(history);

        let mut counts = metrics::reported_counts(history, &facts.counters, &judged.findings);
        let unpublished =
            if unit.takes_requests() { String::new() } else { facts.counters.unpublished_note() };
        let mut anomalies = facts.counters.anomalies;
        if let Some(attribution) = &judged.state {
            state::replace_counts(attribution, &mut anomalies, &mut counts);
        }
        let scope = judged.state.is_none().then_some(&unit.scope);
        let timeline =
            build_timeline(unit, loaded, scope, facts.totals, &judged.findings, &anomalies)?;
        let load = Load::measure(history, &unit.scope);
        judged.details = UnitDetails {
            nearest_fault: chaos::nearest_fault(&judged, loaded, &timeline, &anomalies)?,
            timeline,
            durations: metrics::reported_durations(facts.counters.metrics.longest, facts.outages),
            anomalies,
            duplicated_by_redelivery: facts.counters.duplicated_by_redelivery,
            counts,
            unpublished,
            is_redelivered: facts.is_redelivered,
            notices: super::notices::of_unit(unit, history, source, &judged.faults),
            upgrade_steps: upgrade_steps(history, &unit.scope, load.as_ref()),
            load,
        };
        super::fault_free::note_serial_defect(&mut judged, history);
        Ok(judged)
    }

    /// Adds and removes the problems that depend on findings.
    fn adjust_problems(&mut self, anomalies: &EventAnomalies) {
        if let Some(problem) = slowness::allow_for_late_crash(self.unit, &mut self.findings) {
            self.incomplete = Some(problem);
        }
        let is_failed = |finding: &Finding| finding.result == FindingResult::Violated;
        // A worker that bypassed the proxy broke no guarantee, but network faults prove nothing.
        let proxy_bypass = self
            .findings
            .iter()
            .find(|finding| is_failed(finding) && finding.check == AlwaysOn::LinksOnly.name());
        if let Some(finding) = proxy_bypass {
            let problem = EvidenceProblem::new(Cause::Environment, describe_finding(finding));
            self.problems.push(problem.with_ground(Ground::ProxyBypass(finding.clone())));
        }
        let has_failed_during_cut = is_lost_during_cut(self.unit, &self.faults, anomalies)
            && self.findings.iter().any(is_failed);
        // A fault that never fired has nothing to heal.
        if has_failed_during_cut || self.unfired.is_some() {
            self.problems.retain(|problem| problem.cause != Cause::HealNotVerified);
        }
    }

    /// Separates work that stalled from work that was only slow, which must not fail a check.
    fn allow_for_slowness(
        &mut self,
        history: &History,
        cpus: u32,
        unfinished: Option<UnfinishedWork>,
        anomalies: &EventAnomalies,
    ) {
        // A negative control only has to show that the check notices work that was left undone.
        let is_control = self.unit.role.is_control();
        let failing_state = if is_control { WorkState::NotDue } else { WorkState::Stalled };
        let mut late = slowness::delayed_by_overload(self.unit, history, cpus, &self.findings)
            .filter(|_| !is_control);
        let was_cut_short =
            unfinished.as_ref().is_some_and(|work| work.state == WorkState::Advancing);
        match unfinished {
            Some(work) if work.state < failing_state => {
                let mut late_events = work.events;
                late_events.extend(late.into_iter().flat_map(|(events, _)| events));
                late = Some((late_events, EvidenceProblem::new(Cause::Deadline, work.reason)));
            }
            work => self.stalled = work.filter(|work| work.state >= WorkState::Stalled),
        }
        let Some((late_events, problem)) = late else { return };
        slowness::withdraw_violations(self.unit, anomalies, &late_events, &mut self.findings);
        // A phase may be meant to time out, with checks that expect the backlog.
        let all_passed = self.findings.iter().all(|finding| finding.result == FindingResult::Holds);
        if all_passed && !was_cut_short && !self.unit.scope.drained {
            return;
        }
        // A worker that had no time to start has not reported its version or become ready.
        let only_lacks_evidence = !self.problems.is_empty()
            && self.problems.iter().all(|problem| problem.is_missing_evidence);
        if only_lacks_evidence {
            self.problems.insert(0, problem.clone());
        }
        self.too_slow = Some(problem);
    }

    fn look_for_hang(
        &mut self,
        history: &History,
        cpus: u32,
        quiet_ms: Option<u64>,
        event_counters: &EventCounters,
    ) {
        let evidence = hang::HangEvidence {
            unit: self.unit,
            history,
            faults: &self.faults,
            counters: event_counters,
            // A phase may be meant to time out.
            quiet_ms: quiet_ms.filter(|_| self.too_slow.is_some()),
            cpus,
        };
        // A hang explains a missed deadline, and the evidence that is missing because of it.
        let is_consequence = |problem: &EvidenceProblem| {
            problem.is_missing_evidence || problem.cause == Cause::Deadline
        };
        match evidence.find_hang() {
            None => {}
            Some(Err(problem)) => {
                let first_consequence = self.problems.iter().position(is_consequence);
                self.problems.insert(first_consequence.unwrap_or(self.problems.len()), problem);
            }
            Some(Ok(description)) => {
                self.problems.retain(|problem| !is_consequence(problem));
                self.hang = Some(description);
            }
        }
    }

    fn blame_failed_start(&mut self, history: &History) {
        let Some(failure) = FailedStart::find(history.global_events()) else { return };
        self.problems.retain(|problem| !FailedStart::explains(problem));
        let (state, reason) = (WorkState::CrashLoop, failure.describe());
        self.stalled = Some(UnfinishedWork { events: BTreeSet::new(), state, reason, quiet_ms: 0 });
    }

    /// A version that exits can leave data that the previous one cannot open either. The refusal
    /// is evidence by itself, and explains why there is no other.
    fn blame_refusal(&mut self, history: &History) {
        let is_refusal = |finding: &Finding| finding.check == "takes_over";
        if !is_down_after_refusal(history) || !self.failed_findings().any(is_refusal) {
            return;
        }
        self.problems.retain(|problem| problem.cause == Cause::WrongVersion);
        self.findings.retain(|one| is_refusal(one) || one.result != FindingResult::Violated);
        (self.stalled, self.hang) = (None, None);
    }

    /// The failed findings, without `links_only`, which is about the evidence and not a guarantee.
    pub(super) fn failed_findings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| {
            finding.result == FindingResult::Violated && finding.check != AlwaysOn::LinksOnly.name()
        })
    }

    pub(super) fn invalidating_problem(&self) -> Option<&EvidenceProblem> {
        self.problems.iter().find(|problem| problem.invalidates())
    }

    /// The first unconfirmed fault, unless enough steps of a seeded schedule are confirmed.
    pub(super) fn unconfirmed_fault(&self) -> Option<EvidenceProblem> {
        let required = chaos::required_steps(self.unit, self.history.as_ref());
        let confirmed = self.faults.iter().filter(|fault| fault.landed).count();
        if required.is_some_and(|required| confirmed >= required) {
            return None;
        }
        let fault = self.faults.iter().find(|fault| !fault.landed)?;
        let mut reason =
            format!("{} was not confirmed: {}", format_fault(&fault.id), fault.receipt);
        if let Some(required) = required {
            reason = format!(
                "too few faults confirmed ({confirmed}; a pass needs {required}); {reason}"
            );
        }
        Some(EvidenceProblem::new(Cause::FaultNotLanded, reason))
    }

    /// The unit's status, if the checks in `excused` are allowed to fail.
    pub(super) fn status(&self, excused: &BTreeSet<&str>) -> UnitStatus {
        if let Some(problem) = self.invalidating_problem() {
            return UnitStatus::Invalid(problem.clone());
        }
        let failures = self.failures(excused);
        if failures.is_empty() {
            return self.obstacle_to_pass().map_or(UnitStatus::Passed, UnitStatus::Inconclusive);
        }
        let reason = failures.join("; ");
        let is_crash_loop =
            self.stalled.as_ref().is_some_and(|work| work.state == WorkState::CrashLoop);
        match self.unfired {
            Some(unfired) => unfired.status(&reason, is_crash_loop),
            None => UnitStatus::Failed(reason),
        }
    }

    /// Whether the subject stalled or failed, even if its evidence is invalid.
    pub(super) fn has_symptom(&self) -> bool {
        self.stalled.is_some() || !self.failures(&BTreeSet::new()).is_empty()
    }

    /// The reasons for a failure: a hang, a stall, and then the checks.
    fn failures(&self, excused: &BTreeSet<&str>) -> Vec<String> {
        let (known, unexpected): (Vec<&Finding>, Vec<&Finding>) =
            self.failed_findings().partition(|finding| excused.contains(finding.check.as_str()));
        let mut failures = Vec::new();
        // A known deviation covers the hang that causes it.
        if known.is_empty() {
            failures.extend(self.hang.clone());
        }
        // A crash loop or a failed probe fails by itself. A pause only explains a failed check.
        if let Some(work) = &self.stalled
            && (work.state >= WorkState::Probed || !unexpected.is_empty())
        {
            failures.push(work.reason.clone());
        }
        failures.extend(unexpected.into_iter().map(describe_finding));
        failures.extend(self.details.notices.iter().filter_map(UnitNotice::failure));
        failures
    }

    /// The first reason why a unit that did not fail cannot pass either.
    fn obstacle_to_pass(&self) -> Option<EvidenceProblem> {
        if let Some(problem) = self.too_slow.clone().or_else(|| self.unconfirmed_fault()) {
            return Some(problem);
        }
        if let Some(problem) = self.problems.first().or(self.incomplete.as_ref()) {
            return Some(problem.clone());
        }
        let undecided = self.findings.iter().find(|finding| {
            finding.result == FindingResult::Indeterminate && !self.follows_from_stall(finding)
        });
        if let Some(finding) = undecided {
            let settled = self
                .history
                .as_ref()
                .and_then(|history| settle_step_done(history, SettleStep::Expected));
            let cause =
                if settled == Some(false) { Cause::Deadline } else { Cause::NothingExamined };
            let state = self.state.as_ref().filter(|_| finding.check == "state");
            let ground = match state.and_then(|state| state.obstacle.clone()) {
                Some(obstacle) => Ground::UndecidedState(obstacle),
                None => Ground::UndecidedCheck(finding.clone()),
            };
            return Some(
                EvidenceProblem::new(cause, describe_finding(finding)).with_ground(ground),
            );
        }
        let work = self.stalled.as_ref()?;
        if !self.unit.scope.drained || self.failed_findings().next().is_some() {
            return None;
        }
        let reason = format!("{}, and no check covers that; add `drained`", work.reason);
        Some(EvidenceProblem::new(Cause::Deadline, reason))
    }

    /// Whether a check is undecided only because of a stall that other checks have failed on. If
    /// those failures are known deviations, more time would not give more evidence.
    fn follows_from_stall(&self, undecided: &Finding) -> bool {
        let Some(work) = &self.stalled else { return false };
        let is_reported =
            |event: &String| self.failed_findings().any(|failed| failed.events.contains(event));
        if !work.events.iter().all(is_reported) || undecided.extent == Extent::EndedEarly {
            return false;
        }
        let is_about_stalled_events =
            !undecided.events.is_empty() && undecided.events.is_subset(&work.events);
        is_about_stalled_events || undecided.check == AlwaysOn::Settled.name()
    }
}

/// Whether events were lost, and only network faults are not confirmed as healed. A consumer
/// that drops its work never reconnects, so no traffic can confirm the heal.
fn is_lost_during_cut(unit: &Unit, reports: &[FaultReport], anomalies: &EventAnomalies) -> bool {
    let faults = unit.scope.faults.iter().zip(reports);
    let mut unhealed = faults.filter(|(_, report)| report.healed == Some(false)).peekable();
    unhealed.peek().is_some()
        && unhealed.all(|(fault, _)| matches!(fault, FaultSpec::Cut(_)))
        && !anomalies.lost.is_empty()
}

pub(super) fn describe_finding(finding: &Finding) -> String {
    format!("{}: expected {}; {}", finding.check, finding.expected, finding.observed)
}

fn unreadable_history(run: &RunRecord, error: &str) -> EvidenceProblem {
    if run.cancelled {
        return EvidenceProblem::new(Cause::Cancelled, format!("the run was cancelled: {error}"));
    }
    EvidenceProblem::new(Cause::DamagedEvidence, format!("the history cannot be used: {error}"))
}

/// Set if the run ended early, before or during a witness run that the unit needs.
fn skipped_witness(run: &RunRecord, state: &EventAttribution) -> Option<EvidenceProblem> {
    state.obstacle.as_ref().filter(|obstacle| obstacle.lacks_witness()).and(early_end(run))
}

fn early_end(run: &RunRecord) -> Option<EvidenceProblem> {
    let reason = match &run.stopped_after {
        Some(cell) => format!("a unit was skipped because {cell} failed (--fail-fast)"),
        None => run.cancelled.then(|| CANCELLED.to_owned())?,
    };
    Some(EvidenceProblem::new(Cause::Cancelled, reason))
}

fn missing_history(unit: &Unit, run: &RunRecord) -> EvidenceProblem {
    let has_started = run.units.contains_key(&unit.id);
    if !has_started && let Some(problem) = early_end(run) {
        problem
    } else if run.cancelled {
        EvidenceProblem::new(Cause::Cancelled, CANCELLED)
    } else if has_started {
        let reason = format!("the history of {} is missing", unit.id);
        EvidenceProblem::new(Cause::DamagedEvidence, reason)
    } else {
        EvidenceProblem::new(Cause::RunnerError, format!("{} never started", unit.id))
    }
}
