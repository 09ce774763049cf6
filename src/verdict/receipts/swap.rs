//! Confirms an upgrade or a rollback: each container went down with one version and came back with
//! the other. If the upgrade path expects that version to reject the data, the first must resume.

use super::{Receipt, Stages, Unconfirmed, frame, restart, trigger};
use crate::checks::{Scope, format_count};
use crate::evidence::History;
use crate::evidence::event::{ContainerState, FaultStage};
use crate::names::ServerKind;
use crate::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome};
use crate::suite::server_pin;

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
    let mut receipts = Vec::new();
    let stages_by_container =
        stages.split_inclusive(|(_, stage)| matches!(stage, FaultStage::Healed { .. }));
    for container_stages in stages_by_container {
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
        receipts.push(change.confirm(spec, path)?);
    }
    Ok(format!("{}, while {occasion}", receipts.join("; then ")))
}

/// The replacement of one container by another version on the same data.
struct VersionChange<'a> {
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
                FaultStage::ServerBack { told, answered: true, .. } => {
                    return Err(mismatch!(
                        "the server responded during the planned outage: {told}"
                    ));
                }
                FaultStage::ServerBack { down_ms, .. } => {
                    first_return.get_or_insert((seq, *down_ms));
                }
                FaultStage::Refused { said: message, .. } => rejection = Some(message.as_str()),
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
        Ok(Self { down_state, back_seq, down_ms, rejection, is_restored, before, after })
    }

    fn confirm(&self, spec: &SwapSpec, path: &ServerUpgradePath) -> Receipt {
        let Self { down_state, down_ms, rejection, is_restored, before, after, .. } = *self;
        let shutdown = restart::confirm_down(before, spec.how, down_state)?;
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
