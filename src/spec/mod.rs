//! Fault definitions and durations, as suites and plans store them.
//! This module holds data only; `faults` injects them.

pub mod admin;
pub mod barrier;
pub(crate) mod chaos;
pub mod cut;
pub mod frame;
pub mod freeze;
pub mod kill;
pub mod restart;
pub mod stall;
pub mod swap;
pub(crate) mod terminate;
pub mod time;
pub mod unbuilt;
pub(crate) mod version;
pub mod withhold;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use admin::AdminAction;
use frame::{AfterFrame, FrameTrigger};
use kill::AfterKill;

use crate::names::{ID_PATTERN, Point, ServerKind};

/// A fault to inject.
// Match without wildcards, so that the compiler finds every place that a new fault affects.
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
    Skew(unbuilt::SkewSpec),
    /// Upgrade or roll back a server midway through a phase, on the same data.
    Swap(swap::SwapSpec),
    /// Send SIGTERM to a worker at a failpoint, and SIGKILL if it is still running after 30 s.
    Terminate(terminate::TerminateSpec),
    /// Inject many overlapping faults, from a seed or from a list of steps.
    Chaos(chaos::ChaosSpec),
}

impl FaultSpec {
    /// The fault's own id inside its scenario.
    pub fn id(&self) -> &str {
        match self {
            Self::Kill(spec) => &spec.id,
            Self::Terminate(spec) => &spec.id,
            Self::Stall(spec) => &spec.id,
            Self::Freeze(spec) => &spec.id,
            Self::Barrier(spec) => &spec.id,
            Self::Withhold(spec) => &spec.id,
            Self::Admin(spec) => &spec.id,
            Self::Restart(spec) => &spec.id,
            Self::Cut(spec) => &spec.id,
            Self::Frame(spec) => &spec.id,
            Self::Chaos(spec) => &spec.id,
            Self::Skew(spec) => &spec.id,
            Self::Swap(spec) => &spec.id,
        }
    }

    /// Whether it takes a server of this kind down, under whoever else works there.
    pub fn takes_down(&self, server: ServerKind) -> bool {
        let stops = |step: &chaos::Step| step.fault.server().is_some_and(|own| own.is(server));
        matches!(self, Self::Restart(spec) if spec.target.is(server))
            || matches!(self, Self::Chaos(spec) if spec.steps.iter().any(stops))
            || self.exchanges(server)
    }

    /// Whether it leaves another version of a server of this kind.
    pub fn exchanges(&self, server: ServerKind) -> bool {
        matches!(self, Self::Swap(spec) if spec.target.is(server))
    }

    /// Whether it leaves a server of this kind another one than it was, for good.
    pub fn changes_for_good(&self, server: ServerKind) -> bool {
        let raises = matches!(self, Self::Admin(spec) if spec.action == AdminAction::RaiseFeatures);
        self.exchanges(server) || raises && server == ServerKind::Kafka
    }

    /// The phase in which it takes a server down, and the frame over which it does, if over one.
    pub fn goes_down(&self) -> Option<(&str, Option<&FrameTrigger>)> {
        match self {
            Self::Restart(spec) => Some((&spec.in_phase, spec.at.as_ref())),
            Self::Swap(spec) => Some((&spec.in_phase, spec.at.as_ref())),
            Self::Kill(_)
            | Self::Terminate(_)
            | Self::Stall(_)
            | Self::Freeze(_)
            | Self::Barrier(_)
            | Self::Withhold(_)
            | Self::Admin(_)
            | Self::Cut(_)
            | Self::Frame(_)
            | Self::Chaos(_)
            | Self::Skew(_) => None,
        }
    }

    /// The point that triggers it, if a point does.
    pub fn trigger(&self) -> Option<&PointTrigger> {
        match self {
            Self::Kill(spec) => Some(&spec.when),
            Self::Terminate(spec) => Some(&spec.when),
            Self::Stall(spec) => Some(&spec.when),
            Self::Freeze(spec) => Some(&spec.when),
            Self::Barrier(spec) => Some(&spec.when),
            Self::Cut(spec) => match &spec.begins {
                cut::Begin::At(when) => Some(when),
                cut::Begin::InPhase(_) => None,
            },
            Self::Withhold(_)
            | Self::Admin(_)
            | Self::Frame(_)
            | Self::Restart(_)
            | Self::Chaos(_)
            | Self::Skew(_)
            | Self::Swap(_) => None,
        }
    }

    /// Whether it strikes single events, which its receipt names.
    pub fn names_events(&self) -> bool {
        matches!(self, Self::Restart(spec) if spec.alone_for.is_some()) || self.awaited().is_some()
    }

    /// The worker that it waits for, at a point or on a link.
    pub fn awaited(&self) -> Option<&str> {
        match self {
            Self::Frame(spec) => Some(&spec.worker),
            Self::Restart(_) | Self::Swap(_) => Some(&self.goes_down()?.1?.worker),
            Self::Kill(_)
            | Self::Terminate(_)
            | Self::Stall(_)
            | Self::Freeze(_)
            | Self::Barrier(_)
            | Self::Withhold(_)
            | Self::Admin(_)
            | Self::Cut(_)
            | Self::Chaos(_)
            | Self::Skew(_) => self.trigger().map(|when| when.worker.as_str()),
        }
    }

    /// The worker that it kills and starts again.
    pub fn starts_again(&self) -> Option<&str> {
        match self {
            Self::Kill(spec) if spec.then == AfterKill::Restart => Some(&spec.when.worker),
            Self::Terminate(spec) if spec.then == AfterKill::Restart => Some(&spec.when.worker),
            Self::Frame(spec) if spec.then == Some(AfterFrame::Restart) => Some(&spec.worker),
            Self::Kill(_)
            | Self::Terminate(_)
            | Self::Stall(_)
            | Self::Freeze(_)
            | Self::Barrier(_)
            | Self::Withhold(_)
            | Self::Admin(_)
            | Self::Cut(_)
            | Self::Frame(_)
            | Self::Restart(_)
            | Self::Chaos(_)
            | Self::Skew(_)
            | Self::Swap(_) => None,
        }
    }

    /// The frame that it waits for on that worker's links, by server, and which one.
    pub fn awaited_frame(&self) -> Option<(&BTreeMap<ServerKind, String>, frame::Which)> {
        match self {
            Self::Frame(spec) => Some((&spec.frame, spec.which)),
            Self::Kill(_)
            | Self::Terminate(_)
            | Self::Stall(_)
            | Self::Freeze(_)
            | Self::Barrier(_)
            | Self::Withhold(_)
            | Self::Admin(_)
            | Self::Cut(_)
            | Self::Restart(_)
            | Self::Chaos(_)
            | Self::Skew(_)
            | Self::Swap(_) => self.goes_down()?.1.map(|at| (&at.frame, at.which)),
        }
    }

    /// Where processes of this worker are held for it.
    pub fn hold_of(&self, worker: &str) -> Option<PointTrigger> {
        match self {
            Self::Barrier(spec) => spec.wants(worker).then(|| spec.when.clone()),
            Self::Frame(spec) => spec.hold().filter(|when| when.worker == worker),
            Self::Kill(_)
            | Self::Terminate(_)
            | Self::Stall(_)
            | Self::Freeze(_)
            | Self::Withhold(_)
            | Self::Admin(_)
            | Self::Cut(_)
            | Self::Restart(_)
            | Self::Chaos(_)
            | Self::Skew(_)
            | Self::Swap(_) => self.trigger().filter(|when| when.worker == worker).cloned(),
        }
    }

    /// The trigger, to be changed by a control.
    pub fn trigger_mut(&mut self) -> Option<&mut PointTrigger> {
        match self {
            Self::Kill(spec) => Some(&mut spec.when),
            Self::Terminate(spec) => Some(&mut spec.when),
            Self::Stall(spec) => Some(&mut spec.when),
            Self::Freeze(spec) => Some(&mut spec.when),
            Self::Barrier(spec) => Some(&mut spec.when),
            Self::Cut(spec) => match &mut spec.begins {
                cut::Begin::At(when) => Some(when),
                cut::Begin::InPhase(_) => None,
            },
            Self::Withhold(_)
            | Self::Admin(_)
            | Self::Frame(_)
            | Self::Restart(_)
            | Self::Chaos(_)
            | Self::Skew(_)
            | Self::Swap(_) => None,
        }
    }

    /// A fault for each time that it strikes, so that each has a receipt of its own: the first one
    /// keeps the id, the others are `id/2`, `id/3` and so on.
    pub fn strikes(mut self) -> Vec<Self> {
        let times = self.trigger_mut().and_then(|when| when.times.take()).unwrap_or(1);
        let nth = |nth: u32| {
            let mut strike = self.clone();
            if let Some(when) = strike.trigger_mut()
                && let EventRef::Arrival(each) = &mut when.event
            {
                *each = each.saturating_mul(nth);
            }
            if nth > 1 {
                strike.rename(format!("{}/{nth}", self.id()));
            }
            strike
        };
        (1..=times).map(nth).collect()
    }

    fn rename(&mut self, id: String) {
        match self {
            Self::Kill(spec) => spec.id = id,
            Self::Terminate(spec) => spec.id = id,
            Self::Stall(spec) => spec.id = id,
            Self::Freeze(spec) => spec.id = id,
            Self::Cut(spec) => spec.id = id,
            // No point triggers the others, or once alone.
            Self::Barrier(_)
            | Self::Withhold(_)
            | Self::Admin(_)
            | Self::Frame(_)
            | Self::Restart(_)
            | Self::Chaos(_)
            | Self::Skew(_)
            | Self::Swap(_) => {}
        }
    }
}

/// Triggers when a worker reaches a failpoint with an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PointTrigger {
    /// The worker to watch. Any of its processes can trigger the fault.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// The failpoint at which the worker pauses.
    pub point: Point,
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
    /// The n-th event to reach the failpoint (1-based).
    Arrival(#[schemars(range(min = 1))] u32),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strikes(event: EventRef, times: Option<u32>) -> Vec<(String, EventRef)> {
        let when = PointTrigger { worker: "c".to_owned(), point: Point::BeforeAck, event, times };
        let until = stall::StallEnd::ReceivedElsewhere;
        let fault = FaultSpec::Stall(stall::StallSpec { id: "slow".to_owned(), when, until });
        let told = |fault: FaultSpec| {
            let when = fault.trigger().filter(|when| when.times.is_none());
            (fault.id().to_owned(), when.map_or(EventRef::Ordinal(0), |when| when.event))
        };
        fault.strikes().into_iter().map(told).collect()
    }

    #[test]
    fn each_time_that_a_fault_strikes_is_a_fault_of_its_own() {
        let named = |name: &str, event| (name.to_owned(), event);
        let (third, next) = (EventRef::Arrival(3), EventRef::Arrival(6));
        assert_eq!(strikes(third, None), [named("slow", third)]);
        assert_eq!(strikes(third, Some(2)), [named("slow", third), named("slow/2", next)]);
        // The same event, whenever it comes next.
        let event = EventRef::Ordinal(7);
        assert_eq!(strikes(event, Some(2)), [named("slow", event), named("slow/2", event)]);
    }
}
