//! Turns the risks and warnings of a service into notices. A report has each as a finding
//! whose `check` names its kind. Only this file converts the two.

use std::collections::BTreeSet;

use super::{FaultReport, races};
use crate::checks::queries::final_reads_done;
use crate::checks::state::risks::{Assessment, Evidence, Risk, RiskRun};
use crate::checks::state::warnings::{self, Warning, WarningKind};
use crate::checks::{Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::source::HistorySource;
use crate::names::{EvidenceSource, Role};
use crate::plan::{Unit, UnitKind};
use crate::spec::FaultSpec;
use crate::spec::admin::AdminAction;
use crate::suite::model::PhaseEndCondition;

const RISK_COUNT: usize = Risk::ALL.len();

/// The kind of a finding that is not the result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Notice {
    /// The risk was observed. The finding is violated if the risk is denied.
    Risk(Risk),
    /// A denied risk was not observed. The finding is indeterminate if the run could not show it.
    Denial(Risk),
    Warning(WarningKind),
}

impl Notice {
    pub(crate) fn of(finding: &Finding) -> Option<Self> {
        let name = finding.check.split_once('.')?;
        let risks = Risk::ALL.into_iter().flat_map(|risk| [Self::Risk(risk), Self::Denial(risk)]);
        risks.chain(WarningKind::ALL.map(Self::Warning)).find(|notice| notice.name() == name)
    }

    fn name(self) -> (&'static str, &'static str) {
        match self {
            Self::Risk(risk) => ("risk", risk.name()),
            Self::Denial(risk) => ("deny", risk.name()),
            Self::Warning(kind) => ("warning", kind.name()),
        }
    }
}

/// What one unit shows. Only a denied risk decides a verdict.
#[derive(Debug, Clone)]
pub(super) enum UnitNotice {
    Risk {
        risk: Risk,
        evidence: Evidence,
        is_denied: bool,
    },
    /// A denied risk that was not observed.
    Denial {
        risk: Risk,
        is_tested: bool,
    },
    Warning(Warning),
}

impl UnitNotice {
    fn of_risk(risk: Risk, assessment: Assessment, is_denied: bool) -> Option<Self> {
        let is_tested = assessment != Assessment::NoEvidence;
        match assessment {
            Assessment::Observed(evidence) => Some(Self::Risk { risk, evidence, is_denied }),
            _ => is_denied.then_some(Self::Denial { risk, is_tested }),
        }
    }

    pub(super) fn kind(&self) -> Notice {
        match self {
            Self::Risk { risk, .. } => Notice::Risk(*risk),
            Self::Denial { risk, .. } => Notice::Denial(*risk),
            Self::Warning(warning) => Notice::Warning(warning.kind()),
        }
    }

    /// The reason for a failure, if this is a denied risk that was observed.
    pub(super) fn failure(&self) -> Option<String> {
        let Self::Risk { risk, evidence, is_denied: true } = self else { return None };
        Some(format!("denied risk `{}`: {evidence}", risk.name()))
    }

    pub(super) fn to_finding(&self) -> Finding {
        let result = match self {
            Self::Risk { is_denied: true, .. } => FindingResult::Violated,
            Self::Denial { is_tested: false, .. } => FindingResult::Indeterminate,
            _ => FindingResult::Holds,
        };
        let (observed, events) = match self {
            Self::Risk { evidence, .. } => (evidence.to_string(), evidence.events()),
            Self::Denial { is_tested: true, .. } => (String::from("not observed"), BTreeSet::new()),
            Self::Denial { .. } => (String::from("no evidence in this scenario"), BTreeSet::new()),
            Self::Warning(warning) => (warning.to_string(), warning.events()),
        };
        let (category, name) = self.kind().name();
        let noun = if matches!(self, Self::Warning(_)) { "warning" } else { "risk" };
        Finding {
            check: format!("{category}.{name}"),
            result,
            examined: u64::from(result != FindingResult::Indeterminate),
            expected: format!("no `{name}` {noun}"),
            observed,
            events,
            grade: EvidenceSource::Wire,
        }
    }
}

pub(super) fn of_unit(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
    faults: &[FaultReport],
) -> Vec<UnitNotice> {
    let Some(spec) = unit.state_check() else { return Vec::new() };
    // The histories of older releases have no interactions, and keep their reports.
    let has_interactions = history.events().any(|event| matches!(event, Event::Interacted(_)));
    if !has_interactions && !unit.has_bad_message() && spec.deny.is_empty() {
        return Vec::new();
    }
    let mut notices: Vec<UnitNotice> = match unit.kind {
        UnitKind::Control(_) => return Vec::new(),
        UnitKind::Baseline => {
            let are_alike = unit
                .programs()
                .all(|program| program.samples.len() <= 1 && program.samples_file.is_none());
            let mut warnings = warnings::of_fault_free_run(history, are_alike);
            let learned = super::races::witnessed_spec(unit, history, source);
            warnings.extend(learned.and_then(|spec| warnings::of_batching(&spec.learned.batching)));
            warnings.into_iter().map(UnitNotice::Warning).collect()
        }
        UnitKind::Subject => {
            let is_confirmed = unit.chaos().is_some() || faults.iter().all(|fault| fault.landed);
            let is_usable = is_confirmed && final_reads_done(history);
            let assessments = if is_usable { assess(unit, history, source) } else { None };
            let assessments = assessments.unwrap_or([const { Assessment::NoEvidence }; RISK_COUNT]);
            let by_risk = Risk::ALL.into_iter().zip(assessments);
            Vec::from_iter(by_risk.filter_map(|(risk, assessment)| {
                UnitNotice::of_risk(risk, assessment, spec.deny.contains(&risk))
            }))
        }
    };
    notices.extend(warnings::changed_body(history).map(UnitNotice::Warning));
    notices
}

/// In the order of [`Risk::ALL`]. `None` without both fault-free runs.
fn assess(
    unit: &Unit,
    history: &History,
    source: HistorySource<'_>,
) -> Option<[Assessment; RISK_COUNT]> {
    if let Some(verdict) = races::overlap_verdict(unit, history, source) {
        return Some(Risk::ALL.map(|risk| races::assess(&verdict, risk)));
    }
    let spec = &races::witnessed_spec(unit, history, source)?;
    let [first, second] = super::state::references(unit, history, source)?;
    let mut raw_payloads = unit.workload.bytes.iter().filter(|raw| !raw.base64.is_empty());
    let has_value = raw_payloads.any(|raw| raw.event == unit.workload.events);
    let bad_message = if has_value { Risk::Malformed } else { Risk::Tombstone };
    let run = RiskRun {
        spec,
        histories: [history, first.as_ref(), second.as_ref()],
        faults: &unit.faults,
        bad_message: spec.may_stop.or(unit.has_bad_message().then_some(bad_message)),
        is_partitioned: unit.topology.partitions > 1,
        has_idle_gap: unit
            .phases
            .iter()
            .any(|phase| matches!(phase.until, PhaseEndCondition::AfterMs(_))),
        disturbs_input: disturbs_input(unit),
    };
    Some(Risk::ALL.map(|risk| run.assess(risk)))
}

/// A restarted producer publishes every event again.
fn disturbs_input(unit: &Unit) -> bool {
    let is_producer =
        |name: &str| unit.workers.get(name).is_some_and(|worker| worker.role == Role::Producer);
    let repeats_events = |fault: &FaultSpec| match fault {
        FaultSpec::Admin(spec) => spec.action == AdminAction::Rewind,
        _ => fault.triggering_worker().is_some_and(is_producer),
    };
    unit.workers.values().any(|worker| worker.role == Role::Redriver)
        || unit.faults.iter().any(repeats_events)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_risk_fails_only_if_it_is_denied_and_observed() {
        let observed = Assessment::Observed(Evidence::Vanished { event: String::from("e-0011") });
        let risk = Risk::Malformed;
        for (assessment, is_denied, kind, failure_count) in [
            (observed.clone(), true, Some(Notice::Risk(risk)), 1),
            (observed, false, Some(Notice::Risk(risk)), 0),
            (Assessment::NoEvidence, true, Some(Notice::Denial(risk)), 0),
            (Assessment::Absent, false, None, 0),
        ] {
            let notice = UnitNotice::of_risk(risk, assessment, is_denied);
            let finding = notice.as_ref().map(UnitNotice::to_finding);
            assert_eq!(finding.as_ref().and_then(Notice::of), kind);
            assert_eq!(notice.iter().filter_map(UnitNotice::failure).count(), failure_count);
            let is_violated = finding.is_some_and(|one| one.result == FindingResult::Violated);
            assert_eq!(usize::from(is_violated), failure_count);
        }
    }
}
