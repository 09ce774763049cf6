//! One unit by itself: its history examined by every rule, its faults' receipts, its problems.
//! A unit of the plan and its history come in; findings and one standing come out.
//! It must never know of other units: controls and baseline are put together elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use super::course::{Course, course};
use super::facts::{Facts, can_slice};
use super::hang;
use super::liveness::{State, Unfinished};
use super::numbers::{Sums, ages, counts};
use super::slowness::{overload, withdraw};
use super::validity::Problem;
use super::{Ages, Counts, FaultReport, Marks, RunRecord};
use crate::checks::observed::settle_step;
use crate::checks::state::Attribution;
use crate::checks::{AlwaysOn, Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::SettleStep;
use crate::evidence::source::{Loaded, Source};
use crate::names::settings::SettingNames;
use crate::names::{Cause, EventSet};
use crate::plan::{Plan, Unit, UnitKind};
use crate::spec::FaultSpec;

/// Histories by unit id, each readable or with the reason why not.
pub(super) type Histories = BTreeMap<String, Result<History, String>>;

/// A unit with all that its evidence says.
#[derive(Debug)]
pub(super) struct Judged<'a> {
    pub unit: &'a Unit,
    /// Only its global records.
    pub history: Option<History>,
    pub shown: Shown,
    /// For a negative control, the events of each set that its defect is said to affect.
    pub strikes: BTreeMap<EventSet, BTreeSet<String>>,
    pub findings: Vec<Finding>,
    pub faults: Vec<FaultReport>,
    pub problems: Vec<Problem>,
    /// Set if the unit is judged by its final state.
    pub state: Option<Attribution>,
    /// Why the unit cannot pass although nothing may be wrong: it was too slow to finish.
    late: Option<Problem>,
    /// Work that a running worker demonstrably did not do.
    stuck: Option<Unfinished>,
    /// How a protocol worker's client hung.
    pub hang: Option<String>,
    /// Prevents a pass, but not a failure.
    too_few_events: Option<Problem>,
}

/// What a history shows beside its findings.
#[derive(Debug, Clone, Default)]
pub(super) struct Shown {
    pub marks: Marks,
    pub counts: Counts,
    pub ages: Ages,
    pub course: Course,
    /// A note on the events that are not known to be in the topic.
    pub unpublished: String,
    pub is_redelivered: bool,
}

/// What a unit comes to, by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Standing {
    /// The evidence cannot be used.
    Invalid(Problem),
    /// A rule is violated.
    Broken(String),
    /// Nothing is violated, and something is not shown.
    Open(Problem),
    /// Every rule holds on something examined, and every fault landed.
    Good,
}

impl<'a> Judged<'a> {
    pub(super) fn of(plan: &Plan, unit: &'a Unit, run: &RunRecord, source: Source<'_>) -> Self {
        let loaded = source.load(&unit.id, can_slice(unit));
        match loaded.map(|loaded| Self::examined(plan, unit, run, &loaded?, source)) {
            Some(Ok(judged)) => judged,
            Some(Err(why)) => Self::without(unit, torso(run, &why)),
            None => Self::without(unit, absent(unit, run)),
        }
    }

    fn without(unit: &'a Unit, problem: Problem) -> Self {
        let (findings, faults) = (Vec::new(), Vec::new());
        Self {
            unit,
            history: None,
            shown: Shown::default(),
            strikes: BTreeMap::new(),
            findings,
            faults,
            problems: vec![problem],
            state: None,
            late: None,
            stuck: None,
            hang: None,
            too_few_events: None,
        }
    }

    fn examined(
        plan: &Plan,
        unit: &'a Unit,
        run: &RunRecord,
        loaded: &Loaded<'_>,
        source: Source<'_>,
    ) -> Result<Self, String> {
        let controls = plan.cells.iter().flat_map(|cell| &cell.controls);
        let sets = controls.filter(|own| own.unit == unit.id).map(|own| own.strikes).collect();
        let facts = Facts::of(unit, &run.id, loaded, &sets)?;
        let Facts { faults, mut problems, mut findings, sums, .. } = facts;
        let history = loaded.global();
        let property = plan.cells.first().map_or("", |cell| &cell.property);
        let names = SettingNames::of_property(property);
        let state = super::state::compare(unit, history, source, names, &mut findings);
        // A worker that went past its link is no broken guarantee: nothing about links is proven.
        let past = findings.iter().find(|finding| {
            finding.check == AlwaysOn::LinksOnly.name() && finding.result == FindingResult::Violated
        });
        problems.extend(past.map(|finding| Problem::new(Cause::Environment, said(finding))));
        if is_lost_during_cut(unit, &faults, &sums.marks)
            && findings.iter().any(|own| own.result == FindingResult::Violated)
        {
            problems.retain(|problem| problem.cause != Cause::HealNotVerified);
        }
        let mut judged = Self {
            unit,
            history: Some(history.outline()),
            shown: Shown::default(),
            strikes: facts.sets,
            findings,
            faults,
            problems,
            state,
            late: None,
            stuck: None,
            hang: None,
            too_few_events: super::chaos::too_few_events(unit, &sums),
        };
        let left = facts.backlog.unfinished(unit, history, names);
        let quiet_ms = left.as_ref().map(|left| left.quiet_ms);
        judged.allow_for_slowness(history, run.host.cpus, left, &sums.marks);
        judged.look_for_hang(history, run.host.cpus, quiet_ms, &sums);
        let mut counts = counts(history, &sums, &judged.findings);
        let (unpublished, mut marks) = (sums.unpublished(), sums.marks);
        if let Some(found) = &judged.state {
            super::state::recount(found, &mut marks, &mut counts);
        }
        let scope = judged.state.is_none().then_some(&unit.scope);
        let course = course(loaded, scope, facts.totals, &judged.findings, &marks)?;
        let ages = ages(sums.metrics.longest, facts.outages);
        let is_redelivered = facts.is_redelivered;
        judged.shown = Shown { marks, counts, ages, course, unpublished, is_redelivered };
        Ok(judged)
    }

    fn allow_for_slowness(
        &mut self,
        history: &History,
        cpus: u32,
        left: Option<Unfinished>,
        marks: &Marks,
    ) {
        // A negative control only has to show that the check notices work that was left undone.
        let is_control = matches!(self.unit.kind, UnitKind::Control(_));
        let enough = if is_control { State::NotDue } else { State::Stalled };
        let mut late = overload(self.unit, history, cpus, &self.findings).filter(|_| !is_control);
        let was_cut_short = left.as_ref().is_some_and(|left| left.state == State::Advancing);
        match left {
            Some(Unfinished { mut events, state, why, .. }) if state < enough => {
                events.extend(late.into_iter().flat_map(|(events, _)| events));
                late = Some((events, Problem::new(Cause::Deadline, why)));
            }
            stuck => self.stuck = stuck.filter(|stuck| stuck.state >= State::Stalled),
        }
        let Some((events, problem)) = late else { return };
        withdraw(self.unit, marks, &events, &mut self.findings);
        // A phase may be meant to time out, with checks that expect the backlog.
        let is_shown = self.findings.iter().all(|finding| finding.result == FindingResult::Holds);
        self.late = (was_cut_short || self.unit.scope.drained || !is_shown).then_some(problem);
        // A worker that had no time to start has not reported its version or become ready.
        if let Some(late) = self.late.clone()
            && self.problems.iter().all(|problem| problem.is_missing_evidence)
            && !self.problems.is_empty()
        {
            self.problems.insert(0, late);
        }
    }

    fn look_for_hang(&mut self, history: &History, cpus: u32, quiet_ms: Option<u64>, sums: &Sums) {
        // A phase may be meant to time out.
        let quiet_ms = quiet_ms.filter(|_| self.late.is_some());
        let evidence =
            hang::Evidence { unit: self.unit, history, faults: &self.faults, sums, quiet_ms, cpus };
        // A hang explains a missed deadline, and what was never seen because of it.
        let is_consequence =
            |problem: &Problem| problem.is_missing_evidence || problem.cause == Cause::Deadline;
        match evidence.hang() {
            None => {}
            Some(Err(problem)) => {
                let first = self.problems.iter().position(is_consequence);
                self.problems.insert(first.unwrap_or(self.problems.len()), problem);
            }
            Some(Ok(why)) => {
                self.problems.retain(|problem| !is_consequence(problem));
                self.hang = Some(why);
            }
        }
    }

    /// Violated findings that speak about a guarantee.
    pub(super) fn violated(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| {
            finding.result == FindingResult::Violated && finding.check != AlwaysOn::LinksOnly.name()
        })
    }

    /// The first problem that makes the evidence useless.
    pub(super) fn invalid(&self) -> Option<&Problem> {
        self.problems.iter().find(|problem| problem.invalidates())
    }

    /// The first fault that did not land.
    pub(super) fn not_landed(&self) -> Option<Problem> {
        let required = super::chaos::required_steps(self.unit, self.history.as_ref());
        let confirmed = self.faults.iter().filter(|fault| fault.landed).count();
        if required.is_some_and(|required| confirmed >= required) {
            return None;
        }
        let fault = self.faults.iter().find(|fault| !fault.landed)?;
        let mut why = format!("fault {} was not confirmed: {}", fault.id, fault.receipt);
        if let Some(required) = required {
            why = format!("too few faults confirmed ({confirmed}; a pass needs {required}); {why}");
        }
        Some(Problem::new(Cause::FaultNotLanded, why))
    }

    /// The worst that this unit comes to, in the order of the design.
    pub(super) fn standing(&self) -> Standing {
        self.standing_but_for(&BTreeSet::new())
    }

    /// The same where a violation of these checks is accepted.
    pub(super) fn standing_but_for(&self, excused: &BTreeSet<&str>) -> Standing {
        if let Some(problem) = self.invalid() {
            return Standing::Invalid(problem.clone());
        }
        let violated = self.violated().filter(|f| !excused.contains(f.check.as_str()));
        let mut violated: Vec<_> = violated.map(said).collect();
        match &self.stuck {
            Some(stuck) if stuck.state == State::CrashLoop && violated.is_empty() => {
                violated.push(stuck.why.clone());
            }
            Some(stuck) if !violated.is_empty() => violated.insert(0, stuck.why.clone()),
            _ => {}
        }
        // A known deviation covers the hang that causes it.
        let is_known = self.violated().any(|finding| excused.contains(finding.check.as_str()));
        violated.splice(..0, self.hang.clone().filter(|_| !is_known));
        if !violated.is_empty() {
            return Standing::Broken(violated.join("; "));
        }
        if let Some(problem) = self.late.clone().or_else(|| self.not_landed()) {
            return Standing::Open(problem);
        }
        if let Some(problem) = self.problems.first().or(self.too_few_events.as_ref()).cloned() {
            return Standing::Open(problem);
        }
        let open = self.findings.iter().find(|f| f.result == FindingResult::Indeterminate);
        if let Some(finding) = open {
            let settled = |history| settle_step(history, SettleStep::Expected);
            let cause = match self.history.as_ref().and_then(settled) {
                Some(false) => Cause::Deadline,
                _ => Cause::NothingExamined,
            };
            return Standing::Open(Problem::new(cause, said(finding)));
        }
        match &self.stuck {
            Some(stuck) if self.unit.scope.drained && self.violated().next().is_none() => {
                let why = format!("{}, and no check covers that; add `drained`", stuck.why);
                Standing::Open(Problem::new(Cause::Deadline, why))
            }
            _ => Standing::Good,
        }
    }
}

/// Whether events were lost, and only network faults are not shown to have healed. A consumer
/// that drops its work never reconnects, so no traffic can show the heal.
pub(super) fn is_lost_during_cut(unit: &Unit, faults: &[FaultReport], marks: &Marks) -> bool {
    let faults = unit.scope.faults.iter().zip(faults);
    let mut unhealed = faults.filter(|(_, report)| report.healed == Some(false)).peekable();
    unhealed.peek().is_some()
        && unhealed.all(|(fault, _)| matches!(fault, FaultSpec::Cut(_)))
        && !marks.lost.is_empty()
}

/// A finding as a sentence.
pub(super) fn said(finding: &Finding) -> String {
    format!("{}: expected {}; {}", finding.check, finding.expected, finding.observed)
}

fn torso(run: &RunRecord, why: &str) -> Problem {
    match run.cancelled {
        true => Problem::new(Cause::Cancelled, format!("the run was cancelled: {why}")),
        false => Problem::new(Cause::DamagedEvidence, format!("the history cannot be used: {why}")),
    }
}

fn absent(unit: &Unit, run: &RunRecord) -> Problem {
    if let (Some(cell), false) = (&run.stopped_after, run.units.contains_key(&unit.id)) {
        let why = format!("a unit was skipped because {cell} failed (--fail-fast)");
        return Problem::new(Cause::Cancelled, why);
    }
    match (run.cancelled, run.units.contains_key(&unit.id)) {
        // Without the name of the part: reports tell cells with one reason together.
        (true, _) => {
            Problem::new(Cause::Cancelled, "the run was cancelled before all units finished")
        }
        (false, true) => {
            Problem::new(Cause::DamagedEvidence, format!("the history of {} is missing", unit.id))
        }
        (false, false) => Problem::new(Cause::RunnerError, format!("{} never started", unit.id)),
    }
}
