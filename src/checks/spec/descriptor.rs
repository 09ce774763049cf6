//! Describes a fault to the code that does not depend on its kind: planning, linting and the
//! triggers of a running unit. Each kind builds its descriptor next to its YAML type.

use super::FailpointTrigger;
use super::cut::ServerRole;
use super::frame::{FrameSpec, FrameTrigger};
use super::http::HttpFaultSpec;
use super::interaction::InteractionFault;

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
    /// The server that the fault takes down, for every unit that uses it.
    pub stops_server: Option<ServerRole>,
    /// Whether the fault ends the worker that triggered it and starts it again.
    pub restarts_worker: bool,
    /// Whether the fault can affect any event in progress, not only the one that triggered it.
    pub affects_any_event: bool,
    /// Whether the receipt depends on events that the fault does not name. Such a history cannot
    /// be judged in slices.
    pub receipt_needs_all_events: bool,
}

impl<'a> Descriptor<'a> {
    /// A fault that affects one event, and stops neither a server nor a worker.
    pub(super) fn new(
        keyword: &'static str,
        id: &'a str,
        trigger: Trigger<'a>,
        clause: &'static str,
    ) -> Self {
        Self {
            keyword,
            id,
            trigger,
            clause,
            stops_server: None,
            restarts_worker: false,
            affects_any_event: false,
            receipt_needs_all_events: false,
        }
    }
}
