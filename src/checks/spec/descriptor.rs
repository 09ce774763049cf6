//! Describes a fault to the code that does not depend on its kind: planning, linting and the
//! triggers of a running unit.

use super::cut::{CutTrigger, ServerRole};
use super::frame::{AfterFrame, FrameSpec, FrameTrigger};
use super::http::HttpFaultSpec;
use super::interaction::InteractionFault;
use super::kill::AfterKill;
use super::outage::Interruption;
use super::withhold::WithheldResource;
use super::{FailpointTrigger, FaultSpec};
use crate::names::TopicRole;

/// What starts a fault.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Trigger<'a> {
    /// The start of the unit, before any worker runs.
    Start,
    /// A worker pauses at a failpoint.
    Failpoint(&'a FailpointTrigger),
    /// The proxy sees a frame of a worker.
    Frame(&'a FrameSpec),
    /// The proxy sees the first of the requests that the fault makes fail.
    Request(&'a FrameTrigger),
    /// An HTTP endpoint gets a request of a worker.
    HttpCall(&'a HttpFaultSpec),
    /// A service sends a request, in any protocol.
    Interaction(&'a InteractionFault),
    /// A phase reaches its midpoint or, if `frame` is given, that frame.
    InPhase { phase: &'a str, frame: Option<&'a FrameTrigger> },
    /// A phase has ended.
    AfterPhase(&'a str),
    /// The services have finished their work, after the last phase.
    EndOfWork,
    /// A chaos schedule, in which each step has its own trigger.
    Schedule,
}

/// The properties of one fault.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Descriptor<'a> {
    /// The YAML key of the fault's kind.
    pub keyword: &'static str,
    pub id: &'a str,
    pub trigger: Trigger<'a>,
    /// The clause of the delivery contract that the fault usually tests.
    pub clause: &'static str,
}

impl FaultSpec {
    pub(crate) fn describe(&self) -> Descriptor<'_> {
        use Trigger::{AfterPhase, Failpoint, InPhase};
        let (keyword, id, trigger, clause) = match self {
            Self::Kill(spec) => ("kill", &spec.id, Failpoint(&spec.when), "ACK-3"),
            Self::Stall(spec) => ("stall", &spec.id, Failpoint(&spec.when), "LIFE-2"),
            Self::Freeze(spec) => ("freeze", &spec.id, Failpoint(&spec.when), "LIFE-2"),
            Self::Barrier(spec) => ("barrier", &spec.id, Failpoint(&spec.when), "INB-2"),
            Self::Withhold(spec) => {
                let is_dlq = spec.piece == WithheldResource::DeadLetterTopic;
                ("withhold", &spec.id, Trigger::Start, if is_dlq { "DLT-2" } else { "DLQ-1" })
            }
            Self::Admin(spec) => {
                let clause = match spec.topic {
                    TopicRole::Source => "ACK-1",
                    TopicRole::Retry => "RTY-2",
                    TopicRole::DeadLetter => "DLQ-1",
                };
                ("admin", &spec.id, AfterPhase(&spec.after), clause)
            }
            Self::Cut(spec) => {
                let trigger = match &spec.begins {
                    CutTrigger::At(failpoint) => Failpoint(failpoint),
                    CutTrigger::InPhase(phase) => InPhase { phase, frame: None },
                };
                ("cut", &spec.id, trigger, "LIFE-1")
            }
            Self::Frame(spec) => ("frame", &spec.id, Trigger::Frame(spec), "PRD-2"),
            Self::Restart(spec) => {
                let trigger = InPhase { phase: &spec.in_phase, frame: spec.at.as_ref() };
                ("restart", &spec.id, trigger, "ACK-1")
            }
            Self::Skew(spec) => ("skew", &spec.id, Trigger::Start, "LIFE-2"),
            Self::Swap(spec) => {
                let trigger = InPhase { phase: &spec.in_phase, frame: spec.at.as_ref() };
                ("swap", &spec.id, trigger, "VER-1")
            }
            Self::Terminate(spec) => ("terminate", &spec.id, Failpoint(&spec.when), "LIFE-3"),
            Self::Chaos(spec) => ("chaos", &spec.id, Trigger::Schedule, "LIFE-1"),
            Self::Outage(spec) => ("outage", &spec.id, Trigger::Request(&spec.at), "LIFE-1"),
            Self::Handover(spec) => ("handover", &spec.id, AfterPhase(&spec.after), "LIFE-2"),
            Self::Http(spec) => ("http", &spec.id, Trigger::HttpCall(spec), "LIFE-1"),
            Self::Interaction(spec) => {
                ("interaction", &spec.id, Trigger::Interaction(spec), "LIFE-1")
            }
            Self::Republish(spec) => ("republish", &spec.id, Trigger::EndOfWork, "ACK-3"),
            Self::RollingRestart(spec) => {
                ("rolling_restart", &spec.id, Trigger::Schedule, "LIFE-2")
            }
        };
        Descriptor { keyword, id, trigger, clause }
    }

    /// The server that the fault takes down, for every unit that uses it.
    pub(super) fn stopped_server(&self) -> Option<ServerRole> {
        match self {
            Self::Restart(spec) => Some(spec.target.server()),
            Self::Swap(spec) => Some(spec.target),
            _ => None,
        }
    }

    /// Whether the fault ends the worker that triggered it and starts it again.
    pub(super) fn restarts_worker(&self) -> bool {
        let ends_worker = |then: Option<Interruption>| {
            matches!(then, Some(Interruption::Terminate | Interruption::Kill))
        };
        match self {
            Self::Kill(spec) => spec.then == AfterKill::Restart,
            Self::Terminate(spec) => spec.then == AfterKill::Restart,
            Self::Frame(spec) => spec.then == Some(AfterFrame::Restart),
            Self::Http(spec) => spec.action.kills(),
            Self::Outage(spec) => ends_worker(spec.then),
            Self::Interaction(spec) => ends_worker(spec.then) || spec.action.ends_process(),
            _ => false,
        }
    }

    /// Whether the fault can affect any event in progress, not only the one that triggered it.
    pub(crate) fn affects_any_event(&self) -> bool {
        match self {
            Self::Kill(_)
            | Self::Terminate(_)
            | Self::Stall(_)
            | Self::Freeze(_)
            | Self::Barrier(_)
            | Self::Admin(_) => false,
            Self::Withhold(spec) => spec.piece == WithheldResource::Subscription,
            _ => true,
        }
    }

    /// Whether the receipt depends on events that the fault does not name. Such a history cannot
    /// be judged in slices.
    pub(crate) fn receipt_needs_all_events(&self) -> bool {
        matches!(
            self,
            Self::Stall(_) | Self::Cut(_) | Self::Restart(_) | Self::Swap(_) | Self::Handover(_)
        )
    }
}
