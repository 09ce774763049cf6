//! Confirms an upgrade or a rollback: each container went down with one version and came back with
//! the other. If the upgrade path expects that version to reject the data, the first must resume.

use std::ops::RangeInclusive;

use super::{Receipt, Stages, Unconfirmed, admin, frame, restart, trigger};
use crate::checks::events::load::{Load, StepLoad};
use crate::checks::events::outages::{
    ClientSuccess, OutageMetrics, client_successes, measure_outages_in,
};
use crate::checks::fault_windows::stages_of;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome};
use crate::checks::{Scope, format_count};
use crate::evidence::History;
use crate::evidence::event::{ContainerState, Event, FaultStage, FollowUp};
use crate::names::{ServerKind, serialized_name};
use crate::suite::definition::server_pin;

pub(super) fn confirm(
    spec: &SwapSpec,
    stages: &Stages<'_>,
    history: &History,
    scope: &Scope,
) -> Receipt {
    let occasion = match &spec.at {
        Some(at) => frame::affected_frames(&at.as_sever_fault(&spec.id), stages, history)?.first,
        None => trigger::in_phase(&spec.in_phase, stages)?,
    };
    let path = scope.path.as_ref().ok_or("the plan has no upgrade path")?;
    restart::check_frame_held(stages)?;
    let is_broker = !spec.target.matches(ServerKind::Postgres);
    // Under steady traffic, the `load` check measures each step, and one figure is enough.
    let is_paced = history.global_events().any(|event| matches!(event, Event::Paced(_)));
    let successes = if is_paced { Vec::new() } else { client_successes(history) };
    let mut receipts = Vec::new();
    for container_stages in by_container(stages) {
        let change = VersionChange::from_stages(container_stages)?;
        let down_ms = change.down_ms;
        let required = spec.down_for;
        if required.to_millis(scope.ack_timeout_ms).is_none_or(|min_ms| down_ms < min_ms) {
            return Err(mismatch!("the server was down for {down_ms} ms, less than {required}"));
        }
        if is_broker && !trigger::had_work_left(change.back_seq, stages, history) {
            return Err(mismatch!(
                "the running workers had finished before broker {} was stopped",
                change.before
            ));
        }
        let receipt = change.confirm(spec, path)?;
        let step = change.measure(spec, history, &successes);
        let node = step.node.as_ref().map(|node| format!("{node}: ")).unwrap_or_default();
        let pauses = step.describe_pauses().map(|text| format!(" ({text})")).unwrap_or_default();
        receipts.push(format!("{node}{receipt}{pauses}"));
    }
    let mut receipt = format!("{}, while {occasion}", receipts.join("; then "));
    let mut follow_ups = follow_ups(stages);
    for step in &spec.then {
        let name = serialized_name(step);
        let (stages, result) = follow_ups.next().ok_or_else(|| missing!("{name} never began"))?;
        if !result.has_succeeded {
            return Err(Unconfirmed::Failed(format!("{name} failed: {}", result.detail)));
        }
        if !is_followed_by_work(stages, history) {
            return Err(missing!("no event was delivered after {name}"));
        }
        receipt.push_str(&format!("; then {name}: {}", result.detail));
    }
    Ok(receipt)
}

/// Each step that is completed ends with `Healed`.
fn by_step<'s, 'a>(stages: &'s Stages<'a>) -> impl Iterator<Item = &'s Stages<'a>> {
    stages.split_inclusive(|(_, stage)| matches!(stage, FaultStage::Healed { .. }))
}

fn by_container<'s, 'a>(stages: &'s Stages<'a>) -> impl Iterator<Item = &'s Stages<'a>> {
    by_step(stages).filter(|step| FollowUpResult::from_stages(step).is_none())
}

fn follow_ups<'s, 'a>(
    stages: &'s Stages<'a>,
) -> impl Iterator<Item = (&'s Stages<'a>, FollowUpResult)> {
    by_step(stages).filter_map(|step| Some((step, FollowUpResult::from_stages(step)?)))
}

/// Whether a consumer, if there is one, got an event after the step. A restart counts from the last
/// exit, because the new instances work before the runner sees that they are ready.
fn is_followed_by_work(step: &Stages<'_>, history: &History) -> bool {
    let last_exit = step.iter().rfind(|(_, stage)| matches!(stage, FaultStage::Killed { .. }));
    let step_seq = last_exit.or(step.last()).map_or(0, |(seq, _)| *seq);
    let mut records = history.records().iter();
    let last_delivery = records.rfind(|record| matches!(record.event, Event::Delivered { .. }));
    last_delivery.is_none_or(|delivery| delivery.seq > step_seq)
}

/// A step after the last node of a `swap`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FollowUpResult {
    pub(crate) step: FollowUp,
    pub(crate) has_succeeded: bool,
    /// The raised features, the restarted services, or why the step failed.
    pub(crate) detail: String,
}

impl FollowUpResult {
    /// `None` if the stages are those of a container.
    fn from_stages(stages: &Stages<'_>) -> Option<Self> {
        let &(_, &FaultStage::FollowUp { step }) = stages.first()? else { return None };
        let (has_succeeded, detail) = match (stages.last()?.1, admin::find_action(stages)) {
            (FaultStage::Healed { proof, verified }, _) => (*verified, proof.as_str()),
            (_, Some((_, reason, _))) => (false, reason),
            (_, None) => (false, "it was interrupted"),
        };
        Some(Self { step, has_succeeded, detail: detail.to_owned() })
    }
}

/// The steps of a unit's upgrades and rollbacks, in order.
pub(in crate::verdict) fn upgrade_steps(
    history: &History,
    scope: &Scope,
    load: Option<&Load>,
) -> Vec<UpgradeStep> {
    let mut steps: Vec<UpgradeStep> = Vec::new();
    let load_until = |seq: u64| load?.step_ending_at(seq).cloned();
    for fault in &scope.faults {
        let FaultSpec::Swap(spec) = fault else { continue };
        let stages = stages_of(history, &spec.id);
        let successes = if load.is_some() { Vec::new() } else { client_successes(history) };
        let changes = by_container(&stages).flat_map(VersionChange::from_stages);
        for change in changes {
            let load = load_until(*change.records.end());
            steps.push(UpgradeStep { load, ..change.measure(spec, history, &successes) });
        }
        let version = steps.last().map(|step| step.after.clone()).unwrap_or_default();
        for (stages, result) in follow_ups(&stages) {
            let records = stages[0].0..=stages[stages.len() - 1].0;
            steps.push(UpgradeStep {
                fault: spec.id.clone(),
                node: None,
                before: version.clone(),
                after: version.clone(),
                follow_up: Some(result),
                load: load_until(*records.end()),
                pauses: measure_outages_in(records, history, &successes),
            });
        }
    }
    steps
}

/// One container's change of version or a step that follows the last, and
/// the downtime that the clients saw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UpgradeStep {
    pub(crate) fault: String,
    /// For example `bookie 2`. `None` for a single server.
    pub(crate) node: Option<String>,
    pub(crate) before: String,
    pub(crate) after: String,
    /// Set if no container is replaced. Both versions are then the one that runs.
    pub(crate) follow_up: Option<FollowUpResult>,
    /// Empty under steady traffic.
    pub(crate) pauses: OutageMetrics,
    /// Set under steady traffic, if the step has ended.
    pub(crate) load: Option<StepLoad>,
}

impl UpgradeStep {
    /// Whether the other version did not start, so that the node has kept its own.
    pub(crate) fn is_refused(&self) -> bool {
        self.before == self.after && self.follow_up.is_none()
    }

    /// Such as `broker 2 from 4.3.1 to 4.4.0`.
    pub(crate) fn title(&self) -> String {
        let Self { node, before, after, .. } = self;
        match self.follow_up.as_ref().map(|result| result.step) {
            Some(FollowUp::RaiseFeatures) => format!("features raised to those of {after}"),
            Some(FollowUp::RestartServices) => format!("service restarted on {after}"),
            None => format!("{} from {before} to {after}", node.as_deref().unwrap_or("the server")),
        }
    }

    /// `None` if no client was running.
    pub(crate) fn describe_pauses(&self) -> Option<String> {
        let OutageMetrics { unconfirmed_ms, undelivered_ms, .. } = self.pauses;
        let publishes = unconfirmed_ms.map(|ms| format!("{ms} ms between publishes"));
        let deliveries = undelivered_ms.map(|ms| format!("{ms} ms for a delivery"));
        let pauses: Vec<String> = publishes.into_iter().chain(deliveries).collect();
        (!pauses.is_empty()).then(|| format!("at most {}", pauses.join(", ")))
    }
}

/// The replacement of one container by another version on the same data.
struct VersionChange<'a> {
    /// The sequence numbers of its first and last record.
    records: RangeInclusive<u64>,
    down_state: &'a ContainerState,
    back_seq: u64,
    down_ms: u64,
    /// The message with which the other version rejected the data.
    rejection: Option<&'a str>,
    /// The data was restored from a dump.
    is_restored: bool,
    /// The version that the server reported before it went down.
    before: &'a str,
    after: &'a str,
}

impl<'a> VersionChange<'a> {
    fn from_stages(stages: &Stages<'a>) -> Result<Self, Unconfirmed> {
        let mut down_state = None;
        let mut first_return = None;
        let mut rejection = None;
        let mut is_restored = false;
        let mut versions = Vec::new();
        for &(seq, stage) in stages {
            match stage {
                FaultStage::ServerDown { then, .. } => down_state = Some(then),
                FaultStage::ServerBack { probe_result, answered: true, .. } => {
                    return Err(mismatch!(
                        "the server responded during the planned outage: {probe_result}"
                    ));
                }
                FaultStage::ServerBack { down_ms, .. } => {
                    first_return.get_or_insert((seq, *down_ms));
                }
                FaultStage::Refused { error: message, .. } => rejection = Some(message.as_str()),
                FaultStage::Restored { .. } => is_restored = true,
                FaultStage::Attested { version, .. } => versions.push(version.as_str()),
                _ => {}
            }
        }
        let down_state = down_state.ok_or("the server was not taken down")?;
        let (back_seq, down_ms) = first_return.ok_or("the server was not brought back up")?;
        let [before, after] = versions[..] else {
            let times = format_count(versions.len() as u64, "time");
            return Err(mismatch!("the server reported its version {times}, expected twice"));
        };
        let records = stages[0].0..=stages[stages.len() - 1].0;
        Ok(Self { records, down_state, back_seq, down_ms, rejection, is_restored, before, after })
    }

    fn measure(
        &self,
        spec: &SwapSpec,
        history: &History,
        successes: &[ClientSuccess],
    ) -> UpgradeStep {
        let node = match self.down_state.pulsar_node() {
            Some(node) => Some(node.to_string()),
            None => self.down_state.node.map(|number| format!("broker {number}")),
        };
        UpgradeStep {
            fault: spec.id.clone(),
            node,
            before: self.before.to_owned(),
            after: self.after.to_owned(),
            follow_up: None,
            pauses: measure_outages_in(self.records.clone(), history, successes),
            load: None,
        }
    }

    fn confirm(&self, spec: &SwapSpec, path: &ServerUpgradePath) -> Receipt {
        let Self { down_state, down_ms, rejection, is_restored, before, after, .. } = *self;
        let shutdown = restart::confirm_down(before, spec.how.into(), down_state)?;
        let target = path.version(spec.to);
        match (rejection, path.expected_outcome(spec)) {
            (Some(message), UpgradeOutcome::TakesOver) => {
                Err(mismatch!("{target} rejected the data from {before}: {message}"))
            }
            (Some(message), UpgradeOutcome::Refuses) if before == after => Ok(format!(
                "{before} {shutdown}, {target} rejected its data as expected, and {before} resumed \
                 on that data: {message}"
            )),
            (None, UpgradeOutcome::Refuses) => Err(mismatch!(
                "{target} accepted the data from {before} but should have rejected it"
            )),
            (None, UpgradeOutcome::TakesOver) if before == after => {
                Err(mismatch!("the version did not change: the server restarted as {before}"))
            }
            (None, UpgradeOutcome::TakesOver) if server_pin::matches(after, target) => {
                let data = if is_restored { "with its data restored" } else { "on the same data" };
                Ok(format!(
                    "{before} {shutdown} and restarted as {after} after {down_ms} ms, {data}"
                ))
            }
            _ => Err(mismatch!("{before} restarted as {after}, expected {target}")),
        }
    }
}
