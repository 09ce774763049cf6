//! Confirms that a server went down in the requested way, responded to nothing while it was down,
//! and came back.

use super::Unconfirmed::NoEffect;
use super::{Receipt, Stages, Unconfirmed, admin, cluster, frame, trigger};
use crate::checks::spec::chaos::Step;
use crate::checks::spec::restart::{RestartSpec, RestartTarget, Takedown};
use crate::checks::{Scope, format_count};
use crate::evidence::History;
use crate::evidence::event::{ContainerState, FaultStage};
use crate::names::{ServerKind, serialized_name};

/// The exit code that the container engine reports for a process that SIGKILL ended.
const KILLED_EXIT_CODE: i64 = 137;

pub(super) fn confirm(
    spec: &RestartSpec,
    stages: &Stages<'_>,
    history: &History,
    scope: &Scope,
) -> Receipt {
    // Describes what was happening when the server went down.
    let occasion = match (&spec.at, spec.alone_for) {
        (Some(at), _) => {
            frame::affected_frames(&at.as_sever_fault(&spec.id), stages, history)?.first
        }
        (None, None) => trigger::in_phase(&spec.in_phase, stages)?,
        (None, Some(_)) => confirm_followers_frozen(&spec.in_phase, stages)?,
    };
    let occasion = if spec.last_in_sync {
        confirm_followers_frozen(&spec.in_phase, stages)?;
        let selection = admin::outcome(stages)?.ok_or("the in-sync replicas were not read")?;
        format!("{occasion}, and {selection}")
    } else {
        occasion
    };
    let server = match spec.target {
        RestartTarget::AllNodes => String::from("the broker"),
        target => format!("the {}", serialized_name(&target)),
    };
    let outage = Outage::find(&server, spec.how, stages)?;
    let down_ms = outage.down_ms;
    if spec.down_for.to_millis(scope.ack_timeout_ms).is_none_or(|required_ms| down_ms < required_ms)
    {
        return Err(mismatch!("{server} was down for {down_ms} ms, less than {}", spec.down_for));
    }
    // No worker has to wait for a broker whose followers take over.
    let since_seq = work_required_since(spec, &outage, stages);
    if spec.alone_for.is_none() && !trigger::had_work_left(since_seq, stages, history) {
        return Err(mismatch!("the running workers had finished before {server} outage"));
    }
    let count = (spec.target != RestartTarget::AllNodes).then(|| spec.count.unwrap_or(1));
    if let Some(count) = count.filter(|_| cluster::has_lost_node(stages)) {
        let receipt = cluster::confirm_loss(spec.how, count, stages)?;
        return Ok(format!("{receipt}, while {occasion}"));
    }
    if count != Some(1) {
        let receipt = cluster::confirm_outages(spec.how, count, stages)?;
        return Ok(format!("{receipt}, while {occasion}"));
    }
    let receipt = outage.confirm_return()?;
    Ok(format!("{receipt}, while {occasion}; probe result: {}", outage.probe_result))
}

/// The record after which a worker must still have had work. A faulty worker may not wait for the
/// database to come back, so it only has to have work when the database goes down.
fn work_required_since(spec: &RestartSpec, outage: &Outage<'_>, stages: &Stages<'_>) -> u64 {
    // Other nodes take over, so the work can end before this one is back. A node that is stopped
    // hands over first, seconds before it exits. The signal follows its selection at once.
    if outage.after.pulsar_node().is_some() {
        let selection = stages.iter().rfind(|(seq, _)| *seq < outage.down_seq);
        let signal = selection.filter(|_| spec.how == Takedown::Stopped);
        return signal.map_or(outage.down_seq, |(seq, _)| *seq);
    }
    if outage.after.server != ServerKind::Postgres {
        let is_in_cluster = outage.after.node.is_some();
        return if is_in_cluster { outage.down_seq } else { outage.back_seq };
    }
    // A held statement fails with the database, before the container engine reports the exit.
    let holds_statement =
        spec.at.as_ref().is_some_and(|at| at.frame.contains_key(&ServerKind::Postgres));
    match stages.first() {
        Some((trigger_seq, _)) if holds_statement => *trigger_seq,
        _ => outage.down_seq,
    }
}

/// Confirms the outage of a `chaos` step, without checking its trigger or its duration.
pub(super) fn confirm_step(step: &Step, stages: &Stages<'_>) -> Receipt {
    let Some((_, FaultStage::ServerDown { then: container, .. })) = stages.first() else {
        return Err(NoEffect);
    };
    confirm_outage(container, step.down(), stages)
}

/// Confirms that this container went down and came back. `stages` have no other's outage.
pub(super) fn confirm_outage(
    container: &ContainerState,
    how: Takedown,
    stages: &Stages<'_>,
) -> Receipt {
    let server = match (container.pulsar_node(), container.node) {
        (Some(node), _) => node.to_string(),
        (None, Some(number)) => format!("{} node {number}", container.server),
        (None, None) => container.server.to_string(),
    };
    Outage::find(&server, how, stages)?.confirm_return()
}

/// The records of a server that went down and came back.
struct Outage<'a> {
    /// The server's name in sentences.
    server: &'a str,
    how: Takedown,
    /// How it went down, such as `was killed`.
    shutdown: String,
    before: &'a ContainerState,
    after: &'a ContainerState,
    down_seq: u64,
    back_seq: u64,
    down_ms: u64,
    /// What the runner got when it sent a request during the outage.
    probe_result: &'a str,
}

impl<'a> Outage<'a> {
    /// Fails unless the server went down as `how` asks, and did not respond until it was back.
    fn find(server: &'a str, how: Takedown, stages: &Stages<'a>) -> Result<Self, Unconfirmed> {
        let down = stages.iter().find(|(_, stage)| matches!(stage, FaultStage::ServerDown { .. }));
        let Some((down_seq, FaultStage::ServerDown { before, then: while_down })) = down.copied()
        else {
            return Err(missing!("{server} was not taken down"));
        };
        check_frame_held(stages)?;
        let shutdown = confirm_down(server, how, while_down)?;
        if how == Takedown::PowerLoss {
            confirm_power_cut(server, while_down, stages)?;
        }
        let back = stages.iter().find(|(_, stage)| matches!(stage, FaultStage::ServerBack { .. }));
        let Some((back_seq, FaultStage::ServerBack { now, down_ms, probe_result, answered })) =
            back.copied()
        else {
            return Err(missing!("{server} was not brought back up"));
        };
        if *answered {
            return Err(mismatch!("{server} responded during the planned outage: {probe_result}"));
        }
        Ok(Self {
            server,
            how,
            shutdown,
            before,
            after: now,
            down_seq,
            back_seq,
            down_ms: *down_ms,
            probe_result,
        })
    }

    /// The container must have been started again, unless it was only paused or isolated.
    fn confirm_return(&self) -> Receipt {
        let Self { server, shutdown, down_ms, .. } = self;
        let was_restarted = self.after.started_at != self.before.started_at;
        match self.how {
            Takedown::Stopped | Takedown::Killed | Takedown::PowerLoss if !was_restarted => {
                Err(mismatch!("{server} did not restart: its start time is unchanged"))
            }
            Takedown::Paused if was_restarted => {
                Err(mismatch!("{server} was restarted instead of frozen"))
            }
            Takedown::Isolated if was_restarted => {
                Err(mismatch!("{server} was restarted instead of isolated"))
            }
            _ => Ok(format!("{server} {shutdown} and was down for {down_ms} ms")),
        }
    }
}

/// Without the canary's loss, the server's data would have survived whether it syncs or not.
fn confirm_power_cut(
    server: &str,
    container: &ContainerState,
    stages: &Stages<'_>,
) -> Result<(), Unconfirmed> {
    let dropped = stages.iter().find_map(|(_, stage)| match stage {
        FaultStage::PowerCut { node, dropped_canary } if *node == container.node => {
            Some(*dropped_canary)
        }
        _ => None,
    });
    match dropped {
        Some(true) => Ok(()),
        Some(false) => Err(mismatch!(
            "the kernel wrote the unsynced data of {server} to its disk before the power was cut; \
             cut it earlier, or raise `vm.dirty_expire_centisecs`, and let no other process call \
             `sync`"
        )),
        None => Err(missing!("the power of {server} was not cut")),
    }
}

/// The proxy must not release the frame that triggered an outage before the server is down.
pub(super) fn check_frame_held(stages: &Stages<'_>) -> Result<(), Unconfirmed> {
    let down_index =
        stages.iter().position(|(_, stage)| matches!(stage, FaultStage::ServerDown { .. }));
    let before_outage = &stages[..down_index.unwrap_or(0)];
    if before_outage.iter().any(|(_, stage)| matches!(stage, FaultStage::FrameInjected { .. })) {
        return Err(mismatch!("the frame was not held until the server was down"));
    }
    Ok(())
}

/// Confirms from the container's state that the server went down as `how` asks. The evidence
/// continues a sentence that starts with the server's name.
pub(super) fn confirm_down(server: &str, how: Takedown, state: &ContainerState) -> Receipt {
    let mode = serialized_name(&how);
    match (how, state.running, state.exit_code) {
        (Takedown::Paused, true, _) if state.paused => Ok(String::from("was frozen")),
        (Takedown::Isolated, true, _) => Ok(String::from("was cut off from the other nodes")),
        (Takedown::Killed, false, Some(KILLED_EXIT_CODE)) => Ok(String::from("was killed")),
        (Takedown::PowerLoss, false, Some(KILLED_EXIT_CODE)) => {
            Ok(String::from("lost power, which dropped an unsynced file,"))
        }
        (Takedown::Stopped, false, Some(KILLED_EXIT_CODE)) => {
            Err(mismatch!("{server} had to be killed to stop"))
        }
        (Takedown::Stopped, false, Some(code)) => Ok(format!("exited with code {code}")),
        // An existing cluster shows no exit code.
        (Takedown::Killed | Takedown::Stopped, false, None) => {
            Ok(format!("was {mode} by its command, and no longer responded,"))
        }
        (_, true, _) => Err(mismatch!("{server} kept running instead of being {mode}")),
        (_, false, code) => {
            Err(mismatch!("{server} exited with code {code:?} instead of being {mode}"))
        }
    }
}

/// The other brokers must have been frozen when the phase began, and when the leader was down.
fn confirm_followers_frozen(phase: &str, stages: &Stages<'_>) -> Receipt {
    let inspections: Vec<&Vec<ContainerState>> = stages
        .iter()
        .filter_map(|&(_, stage)| match stage {
            FaultStage::FollowersFrozen { followers } => Some(followers),
            _ => None,
        })
        .collect();
    let [first, last] = inspections[..] else {
        let count = inspections.len();
        return Err(mismatch!("expected 2 inspections of the other brokers, found {count}"));
    };
    if first.is_empty() || first.iter().chain(last).any(|follower| !follower.paused) {
        return Err(mismatch!("the other brokers did not stay frozen"));
    }
    let followers = format_count(first.len() as u64, "other broker");
    Ok(format!("{followers} had been frozen since phase {phase} began"))
}
