//! Judges what a broker's data survives, for each step from a process crash to a power loss of all
//! nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::profile_result::scenario_key;
use crate::names::Outcome;
use crate::names::identity::CellId;
use crate::plan::Plan;
use crate::plan::conformance::ConformanceProfile;
use crate::plan::durability::DurabilityStep;
use crate::plan::gap::{Gap, POWER_CONTROL};
use crate::plan::official::OfficialSet;
use crate::reports::text;
use crate::verdict::{CellReport, HazardOutcome, RunReport};

pub(crate) type Durability = BTreeMap<DurabilityStep, StepReport>;

/// The result of one step of durability.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct StepReport {
    pub(crate) result: Survival,
    /// Why the step was not run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// The server settings, as `name=value`, that it needed or had when it survived a power loss.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    settings: BTreeSet<String>,
    /// The ids of the cells that test it.
    pub(crate) cells: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Survival {
    Survived,
    /// The default settings lose data. That is a documented hazard, and no failure.
    SurvivedOnlyWithSyncing,
    Failed,
    /// Its scenarios did not all run unchanged, or one could not be judged.
    NotRun,
}

/// A cell that tests a step.
struct StepCell<'a> {
    report: &'a CellReport,
    /// It runs with the server's default settings, and expects a loss.
    is_hazard: bool,
    is_official: bool,
    settings: BTreeSet<String>,
}

/// Empty for a client's profile. `unofficial` has the ids of the cells whose pass does not count.
pub(super) fn judge(
    report: &RunReport,
    plans: &[&Plan],
    unofficial: &BTreeSet<String>,
    revision: u32,
) -> Durability {
    let profile = ConformanceProfile::named(&report.run.profile);
    if profile.is_some_and(|profile| !profile.tests_broker()) {
        return Durability::new();
    }
    let official = OfficialSet::for_run(&report.run.suite_hash, revision).durability_steps;
    let brokers = BTreeSet::from_iter(report.cells.iter().map(|cell| cell.broker.to_string()));
    let mut missing = official.clone();
    missing.retain(|scenario, _| brokers.contains(CellId::parse(scenario).target));
    let mut cells_by_step: BTreeMap<DurabilityStep, Vec<StepCell<'_>>> = BTreeMap::new();
    for cell in &report.cells {
        let scenario = scenario_key(cell).name;
        let is_official = !unofficial.contains(&cell.id);
        if is_official {
            missing.remove(scenario.as_str());
        }
        // A rerun comes after the run whose cell it replaces.
        let planned = plans.iter().rev().find_map(|plan| {
            let planned = plan.cells.iter().find(|planned| planned.id == cell.id)?;
            Some((planned.hazard, plan.unit(&planned.subject)))
        });
        let Some((is_hazard, unit)) = planned.filter(|_| !cell.only_control) else { continue };
        let step = match unit {
            Some(unit) => DurabilityStep::of(&unit.faults, unit.topology.nodes, is_hazard),
            None => official.get(scenario.as_str()).copied(),
        };
        let Some(step) = step else { continue };
        // A hazard with settings of its own says nothing about the default ones.
        if is_hazard && unit.is_some_and(|unit| !unit.server.settings.is_empty()) {
            continue;
        }
        let settings = unit.map_or_default(|unit| unit.server.chosen_settings());
        let step_cell = StepCell { report: cell, is_hazard, is_official, settings };
        cells_by_step.entry(step).or_default().push(step_cell);
    }
    let judge_step = |step: DurabilityStep| {
        let cells = cells_by_step.get(&step).map(Vec::as_slice).unwrap_or_default();
        let is_complete = missing.values().all(|missing_step| *missing_step != step);
        (step, StepReport::new(step, cells, is_complete))
    };
    DurabilityStep::ALL.into_iter().map(judge_step).collect()
}

impl StepCell<'_> {
    fn has_passed(&self) -> bool {
        self.is_official && self.report.outcome == Outcome::Pass
    }

    /// Whether it passed without a loss.
    fn has_survived(&self) -> bool {
        let is_prevented = self.report.hazard_outcome == Some(HazardOutcome::Prevented);
        self.has_passed() && (!self.is_hazard || is_prevented)
    }

    /// Whether the other cells cannot decide the step without this one. Only a hazard shows what
    /// the default settings do, unless the server lacks its feature.
    fn leaves_step_open(&self) -> bool {
        let gap = self.report.unsupported.as_ref().map(|missing| missing.gap());
        let hides_default = self.is_hazard && gap.is_some_and(|gap| gap != Gap::Server);
        // The engine can refuse one disk and provide the next.
        let lacks_disk =
            self.report.unsupported.as_ref().is_some_and(|lack| lack.capability == POWER_CONTROL);
        hides_default || lacks_disk || self.report.outcome == Outcome::Inconclusive
    }

    fn describe_gap(&self) -> String {
        let CellReport { scenario, outcome, reason, .. } = self.report;
        match outcome {
            Outcome::Inconclusive => format!("{scenario} is inconclusive"),
            _ => format!("{scenario} {}", text::escape_line_max(reason, 300)),
        }
    }
}

impl StepReport {
    /// `is_complete` means that no official scenario of the step is missing or changed.
    fn new(step: DurabilityStep, cells: &[StepCell<'_>], is_complete: bool) -> Self {
        let ids = cells.iter().map(|cell| cell.report.id.clone()).collect();
        let failed =
            Self { result: Survival::Failed, reason: None, settings: BTreeSet::new(), cells: ids };
        if cells.iter().any(|cell| matches!(cell.report.outcome, Outcome::Fail | Outcome::Known)) {
            return failed;
        }
        if let Some(reason) = reason_not_run(cells, is_complete) {
            return Self { result: Survival::NotRun, reason: Some(reason), ..failed };
        }
        let passed = cells.iter().filter(|cell| cell.has_passed());
        let (survivors, losers): (Vec<_>, Vec<_>) = passed.partition(|cell| cell.has_survived());
        let result =
            if losers.is_empty() { Survival::Survived } else { Survival::SurvivedOnlyWithSyncing };
        let defaults_suffice = losers.is_empty()
            && survivors.iter().any(|cell| cell.is_hazard && cell.settings.is_empty());
        let mut settings = BTreeSet::new();
        if step.is_power_loss() && !defaults_suffice {
            settings.extend(survivors.iter().flat_map(|cell| cell.settings.iter().cloned()));
        }
        Self { result, settings, ..failed }
    }

    /// The reason or the settings, if it has any.
    pub(crate) fn detail(&self) -> Option<String> {
        let settings = Vec::from_iter(self.settings.iter().map(String::as_str)).join(", ");
        self.reason.clone().or_else(|| (!settings.is_empty()).then(|| format!("with {settings}")))
    }
}

/// `None` if the cells, of which none has failed, decide their step.
fn reason_not_run(cells: &[StepCell<'_>], is_complete: bool) -> Option<String> {
    if let Some(cell) = cells.iter().find(|cell| cell.leaves_step_open()) {
        return Some(cell.describe_gap());
    }
    if cells.is_empty() {
        return Some("the run has no scenario for it".to_owned());
    }
    let has_loss = cells.iter().any(|cell| cell.has_passed() && !cell.has_survived());
    let counts = |cell: &StepCell<'_>| cell.has_survived() && !(has_loss && cell.is_hazard);
    if is_complete && cells.iter().any(counts) {
        return None;
    }
    let unsupported = cells.iter().find(|cell| cell.report.outcome == Outcome::Unsupported);
    Some(match unsupported {
        _ if has_loss => "the default settings lose data, and syncing was not fully tested".into(),
        Some(cell) if is_complete => cell.describe_gap(),
        _ => "one of its official scenarios is missing or changed".into(),
    })
}

impl fmt::Display for Survival {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Survived => "survived",
            Self::SurvivedOnlyWithSyncing => "survived only with syncing on",
            Self::Failed => "failed",
            Self::NotRun => "not run",
        })
    }
}

impl fmt::Display for StepReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.detail() {
            Some(detail) => write!(formatter, "{} ({detail})", self.result),
            None => self.result.fmt(formatter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::BrokerKind;
    use crate::plan::conformance::tests::{plan, request};
    use crate::plan::external::{BrokerSettings, restrict};
    use crate::reports::conformance::profile_result::tests::passing_report;
    use crate::verdict::REVISION;

    #[test]
    fn a_kill_shows_only_that_a_crash_is_survived() {
        for (can_restart, expected) in [(false, Survival::NotRun), (true, Survival::Survived)] {
            let mut settings = BrokerSettings::default();
            settings.can_restart = can_restart;
            let local = plan(&request("kafka.broker", &["java", "rust"]));
            let plan = restrict(local, "cluster.yaml", BrokerKind::Kafka, &settings);
            let mut steps = judge(&passing_report(&plan), &[&plan], &BTreeSet::new(), REVISION);
            let crash = steps.remove(&DurabilityStep::ProcessCrash).unwrap();
            assert_eq!(crash.result, expected, "{crash}");
            assert_eq!(crash.to_string().contains("has no `commands`"), !can_restart, "{crash}");
            let others = Vec::from_iter(steps.values().map(|step| step.result));
            assert_eq!(others, [Survival::NotRun; 3]);
        }
    }

    #[test]
    fn a_loss_with_the_default_settings_is_no_failure_and_no_plain_survival() {
        use HazardOutcome::{Occurred, Prevented};
        use Outcome::{Fail, Inconclusive, Pass};
        let plan = plan(&request("kafka.broker", &["java", "rust"]));
        let template = passing_report(&plan).cells.remove(0);
        for (default, synced, is_complete, expected) in [
            (Occurred, Some(Pass), true, "survived only with syncing on (with sync=on)"),
            (Prevented, Some(Pass), true, "survived"),
            (Prevented, Some(Pass), false, "not run"),
            (Prevented, Some(Inconclusive), true, "not run"),
            (Occurred, Some(Fail), true, "failed"),
            (Occurred, None, true, "not run"),
        ] {
            let hazard = CellReport { hazard_outcome: Some(default), ..template.clone() };
            let safe = synced.map(|outcome| CellReport { outcome, ..template.clone() });
            let cell = |report, is_hazard: bool| StepCell {
                report,
                is_hazard,
                is_official: true,
                settings: BTreeSet::from_iter((!is_hazard).then(|| "sync=on".to_owned())),
            };
            let mut cells = vec![cell(&hazard, true)];
            cells.extend(safe.as_ref().map(|report| cell(report, false)));
            let step = StepReport::new(DurabilityStep::PowerOfAllNodes, &cells, is_complete);
            let without_reason = StepReport { reason: None, ..step };
            assert_eq!(without_reason.to_string(), expected, "{default:?}, {synced:?}");
        }
    }
}
