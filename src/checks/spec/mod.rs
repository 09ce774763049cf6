//! Fault definitions and durations, as suites and plans store them.
//! This module holds data only; `faults` injects them.

pub(crate) mod admin;
pub(crate) mod barrier;
pub(crate) mod chaos;
pub(crate) mod cut;
pub(crate) mod descriptor;
pub(crate) mod duration;
pub(crate) mod frame;
pub(crate) mod freeze;
pub(crate) mod handover;
pub(crate) mod http;
pub(crate) mod interaction;
pub(crate) mod kill;
pub(crate) mod outage;
pub(crate) mod republish;
pub(crate) mod restart;
pub(crate) mod rolling_restart;
pub(crate) mod scalar;
pub(crate) mod script;
pub(crate) mod skew;
pub(crate) mod stall;
pub(crate) mod swap;
pub(crate) mod terminate;
pub(crate) mod version;
pub(crate) mod withhold;

use std::collections::BTreeMap;

use admin::AdminAction;
use descriptor::Trigger;
use frame::FrameTrigger;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::{Failpoint, ID_PATTERN, ServerKind};

/// A fault to inject.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FaultSpec {
    /// Kill a worker (SIGKILL) at a failpoint.
    Kill(kill::KillSpec),
    /// Pause a handler at a failpoint, beyond a timeout or for part of it.
    Stall(stall::StallSpec),
    /// Suspend a worker process at a failpoint, including its timers and heartbeats, and resume it
    /// later.
    Freeze(freeze::FreezeSpec),
    /// Pause several handlers at a failpoint with the same event, then release them together.
    Barrier(barrier::BarrierSpec),
    /// Leave a topic or subscription uncreated.
    Withhold(withhold::WithholdSpec),
    /// Run an administrative action on a topic.
    Admin(admin::AdminSpec),
    /// Inject a temporary network fault: reset, block or throttle the connections to a server.
    Cut(cut::CutSpec),
    /// Drop, delay, duplicate or otherwise disrupt a protocol frame between a worker and a server.
    Frame(frame::FrameSpec),
    /// Restart a server midway through a phase, with its data intact.
    Restart(restart::RestartSpec),
    /// Not implemented: a cell that uses `skew` is reported as unsupported.
    Skew(skew::SkewSpec),
    /// Upgrade or roll back a server midway through a phase, on the same data.
    Swap(swap::SwapSpec),
    /// Send SIGTERM to a worker at a failpoint, and SIGKILL if it is still running after 30 s.
    Terminate(terminate::TerminateSpec),
    /// Inject many overlapping faults, from a seed or from a list of steps.
    Chaos(chaos::ChaosSpec),
    /// Keep failing a worker's requests for a time, and optionally interrupt it while it retries.
    Outage(outage::OutageSpec),
    /// Move an unmodified consumer's work to another instance, while both keep running.
    Handover(handover::HandoverSpec),
    /// Fail or withhold the response to a program's HTTP request, or kill the program around it.
    Http(http::HttpFaultSpec),
    /// Disrupt one request of a program, selected by what it does instead of by its frame.
    Interaction(interaction::InteractionFault),
    /// Publish messages of a program again, for the programs that read its topic.
    Republish(republish::RepublishSpec),
    /// Restart the instances of an unmodified consumer one after another, while events arrive.
    RollingRestart(rolling_restart::RollingRestartSpec),
}

impl FaultSpec {
    /// The fault's id, which is unique within its scenario.
    pub fn id(&self) -> &str {
        self.describe().id
    }

    /// Whether the fault takes down a server of this kind, for every unit that uses it.
    pub(crate) fn takes_down(&self, kind: ServerKind) -> bool {
        let is_target =
            |server: Option<cut::ServerRole>| server.is_some_and(|server| server.matches(kind));
        match self {
            Self::Chaos(spec) => {
                spec.steps.iter().any(|step| is_target(step.fault.unavailable_server()))
            }
            _ => is_target(self.stopped_server()),
        }
    }

    /// Whether the fault leaves a server of this kind on another version.
    pub(crate) fn changes_version(&self, kind: ServerKind) -> bool {
        matches!(self, Self::Swap(spec) if spec.target.matches(kind))
    }

    /// Whether the fault changes a server of this kind, so that no other unit can use it later.
    pub(crate) fn changes_permanently(&self, kind: ServerKind) -> bool {
        let raises_features =
            matches!(self, Self::Admin(spec) if spec.action == AdminAction::RaiseFeatures);
        self.changes_version(kind) || raises_features && kind == ServerKind::Kafka
    }

    /// The phase in which the fault takes a server down, and the frame that triggers it, if any.
    pub(crate) fn outage_trigger(&self) -> Option<(&str, Option<&FrameTrigger>)> {
        match (self.stopped_server(), self.describe().trigger) {
            (Some(_), Trigger::InPhase { phase, frame }) => Some((phase, frame)),
            _ => None,
        }
    }

    /// The failpoint that triggers the fault, if any.
    pub(crate) fn failpoint(&self) -> Option<&FailpointTrigger> {
        match self.describe().trigger {
            Trigger::Failpoint(failpoint) => Some(failpoint),
            _ => None,
        }
    }

    /// Whether the fault's receipt lists the affected events.
    pub(crate) fn lists_affected_events(&self) -> bool {
        matches!(self, Self::Restart(spec) if spec.alone_for.is_some())
            || self.triggering_worker().is_some()
    }

    /// The worker whose failpoint, frame or HTTP request triggers the fault.
    pub(crate) fn triggering_worker(&self) -> Option<&str> {
        match self.describe().trigger {
            Trigger::Failpoint(failpoint) => Some(&failpoint.worker),
            Trigger::Frame(spec) => Some(&spec.worker),
            Trigger::HttpCall(spec) => Some(&spec.worker),
            Trigger::Interaction(spec) => Some(&spec.at.worker),
            Trigger::Request(frame) | Trigger::InPhase { frame: Some(frame), .. } => {
                Some(&frame.worker)
            }
            _ => None,
        }
    }

    /// The worker that the fault ends and restarts.
    pub(crate) fn restarted_worker(&self) -> Option<&str> {
        self.triggering_worker().filter(|_| self.restarts_worker())
    }

    /// The frame that triggers the fault: its name for each server, and which occurrence.
    pub(crate) fn triggering_frame(
        &self,
    ) -> Option<(&BTreeMap<ServerKind, String>, frame::FrameSelector)> {
        match self.describe().trigger {
            Trigger::Frame(spec) => Some((&spec.frame, spec.which)),
            Trigger::Request(trigger) | Trigger::InPhase { frame: Some(trigger), .. } => {
                Some((&trigger.frame, trigger.which))
            }
            _ => None,
        }
    }

    pub(crate) fn as_interaction(&self) -> Option<&interaction::InteractionFault> {
        match self {
            Self::Interaction(spec) => Some(spec),
            _ => None,
        }
    }

    /// The event whose request or frame triggers the fault.
    pub(crate) fn target_event(&self) -> Option<u32> {
        match self {
            Self::Interaction(spec) => spec.event,
            Self::Republish(spec) => spec.event,
            _ => self.triggering_frame()?.1.event(),
        }
    }

    /// The action that the proxy applies to the fault's frames, if the suite chooses it.
    pub(crate) fn frame_action(&self) -> Option<frame::FrameAction> {
        match self {
            Self::Frame(spec) => Some(spec.action),
            Self::Outage(spec) => Some(spec.action),
            _ => None,
        }
    }

    /// The worker of which the fault starts a second instance.
    pub(crate) fn scaled_worker(&self) -> Option<&str> {
        match self {
            Self::Frame(spec) if spec.action == frame::FrameAction::HandOver => Some(&spec.worker),
            Self::Outage(spec) if spec.then == Some(outage::Interruption::Rebalance) => {
                Some(&spec.at.worker)
            }
            Self::Handover(spec) => Some(&spec.worker),
            Self::RollingRestart(spec) => Some(&spec.worker),
            Self::Interaction(spec) if spec.starts_second_instance() => Some(&spec.at.worker),
            _ => None,
        }
    }

    /// The failpoint at which the processes of this worker pause for the fault.
    pub(crate) fn pause_for(&self, worker: &str) -> Option<FailpointTrigger> {
        let failpoint = match self {
            Self::Barrier(spec) => return spec.includes(worker).then(|| spec.when.clone()),
            Self::Frame(spec) => spec.pause_before_kill(),
            _ => self.failpoint().cloned(),
        };
        failpoint.filter(|failpoint| failpoint.worker == worker)
    }

    /// The failpoint that triggers the fault, for a negative control that moves it.
    pub(crate) fn failpoint_mut(&mut self) -> Option<&mut FailpointTrigger> {
        self.id_and_failpoint_mut().map(|(_, failpoint)| failpoint)
    }

    /// Expands `times` into one fault for each injection, so that each has its own receipt. The
    /// first keeps the id, and the others are `id/2`, `id/3` and so on.
    pub(crate) fn into_injections(mut self) -> Vec<Self> {
        let times = self.failpoint_mut().and_then(|failpoint| failpoint.times.take()).unwrap_or(1);
        (1..=times).map(|number| self.repetition(number)).collect()
    }

    fn repetition(&self, number: u32) -> Self {
        let mut fault = self.clone();
        if let Some((id, failpoint)) = fault.id_and_failpoint_mut()
            && number > 1
        {
            id.push_str(&format!("/{number}"));
            if let EventRef::Arrival(interval) = failpoint.event {
                failpoint.event = EventRef::Arrival(interval.saturating_mul(number));
            }
        }
        fault
    }

    fn id_and_failpoint_mut(&mut self) -> Option<(&mut String, &mut FailpointTrigger)> {
        match self {
            Self::Kill(kill::KillSpec { id, when, .. })
            | Self::Terminate(terminate::TerminateSpec { id, when, .. })
            | Self::Stall(stall::StallSpec { id, when, .. })
            | Self::Freeze(freeze::FreezeSpec { id, when, .. })
            | Self::Barrier(barrier::BarrierSpec { id, when, .. })
            | Self::Cut(cut::CutSpec { id, begins: cut::CutTrigger::At(when), .. }) => {
                Some((id, when))
            }
            _ => None,
        }
    }
}

/// Triggers when a worker reaches a failpoint with an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PointTrigger")]
pub struct FailpointTrigger {
    /// The worker to watch. Any of its processes can trigger the fault.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// The failpoint at which the worker pauses.
    pub point: Failpoint,
    /// The event that the worker is processing.
    pub event: EventRef,
    /// Number of injections: on successive arrivals of the same event, or on every n-th arrival of
    /// any event (`arrival: 5` with `times: 3` selects the 5th, 10th and 15th). Default: once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = 64))]
    pub times: Option<u32>,
}

/// Which event of the workload a trigger waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EventRef {
    /// The n-th event of the workload (1-based).
    Ordinal(#[schemars(range(min = 1))] u32),
    /// The n-th event to reach the failpoint (1-based). At `ack_visible`, an event that an earlier
    /// phase left in the DLQ twice passes the fault on to the next, because a copy hides its loss.
    Arrival(#[schemars(range(min = 1))] u32),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn injections(event: EventRef, times: Option<u32>) -> Vec<(String, EventRef)> {
        let when =
            FailpointTrigger { worker: "c".to_owned(), point: Failpoint::BeforeAck, event, times };
        let until = stall::StallEnd::ReceivedElsewhere;
        let fault = FaultSpec::Stall(stall::StallSpec { id: "slow".to_owned(), when, until });
        let id_and_event = |fault: FaultSpec| {
            let failpoint = fault.failpoint().expect("a failpoint");
            assert_eq!(failpoint.times, None);
            (fault.id().to_owned(), failpoint.event)
        };
        fault.into_injections().into_iter().map(id_and_event).collect()
    }

    #[test]
    fn each_repeated_injection_becomes_a_separate_fault() {
        let named = |id: &str, event| (id.to_owned(), event);
        let third = EventRef::Arrival(3);
        let sixth = EventRef::Arrival(6);
        assert_eq!(injections(third, None), [named("slow", third)]);
        assert_eq!(injections(third, Some(2)), [named("slow", third), named("slow/2", sixth)]);
        // An ordinal selects the same event at its next arrival.
        let event = EventRef::Ordinal(7);
        assert_eq!(injections(event, Some(2)), [named("slow", event), named("slow/2", event)]);
    }
}
