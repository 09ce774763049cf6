//! The `frame` fault: an action on one protocol frame.
//!
//! A new `FrameAction` needs its messages in `wire`, and a `ProxyAction` in
//! `servers::proxy::action`.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::duration::DurationSpec;
use super::{EventRef, FailpointTrigger};
use crate::names::{Failpoint, ID_PATTERN, SQL, ServerKind, kind_matches, serialized_name};
use crate::wire::Frame;
use crate::wire::operation::Meaning;
use crate::wire::{BrokerError, SqlError, refusal};

/// A fault that the proxy injects into a worker's protocol frames.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrameSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The worker whose connections are watched.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// Frame name for each server, such as `SendReceipt` (Pulsar), `OffsetCommitRequest` (Kafka) or
    /// `CommitComplete` (PostgreSQL). There are four aliases. On PostgreSQL, `Statement` matches
    /// the frame that sends a statement, `Sql` the one that runs it, and `Commit` any commit,
    /// including an implicit one. On Kafka, `Ack` matches any request that acknowledges messages.
    pub frame: BTreeMap<ServerKind, String>,
    /// Selects among the frames with that name.
    pub which: FrameSelector,
    /// The action to apply to the frame.
    pub action: FrameAction,
    /// How long the worker waits on a held frame before it is killed, to simulate a slow server.
    /// Default: no wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_for: Option<DurationSpec>,
    /// Whether to kill the worker afterwards, and whether to restart it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub then: Option<AfterFrame>,
}

/// Triggers when a frame appears on a worker's connections.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrameTrigger {
    /// The worker whose connections are watched.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// Frame name for each server, such as `SendReceipt` (Pulsar), `OffsetCommitRequest` (Kafka) or
    /// `CommitComplete` (PostgreSQL). There are four aliases. On PostgreSQL, `Statement` matches
    /// the frame that sends a statement, `Sql` the one that runs it, and `Commit` any commit,
    /// including an implicit one. On Kafka, `Ack` matches any request that acknowledges messages.
    pub frame: BTreeMap<ServerKind, String>,
    /// Selects among the frames with that name.
    pub which: FrameSelector,
}

impl FrameTrigger {
    /// The equivalent `frame` fault for the frame that triggers an outage: the proxy discards it
    /// and closes its connection.
    pub(crate) fn as_sever_fault(&self, fault: &str) -> FrameSpec {
        self.as_fault(fault, FrameAction::Sever)
    }

    /// The `frame` fault that applies an action to this frame, and kills no worker.
    pub(crate) fn as_fault(&self, fault: &str, action: FrameAction) -> FrameSpec {
        let Self { worker, frame, which } = self.clone();
        FrameSpec { id: fault.to_owned(), worker, frame, which, action, held_for: None, then: None }
    }
}

/// Selects the affected frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Which")]
pub enum FrameSelector {
    /// The first frame that refers to this workload event (1-based). Events in batches that the
    /// client encrypts cannot be identified.
    Event(#[schemars(range(min = 1))] u32),
    /// The n-th frame (1-based).
    Nth(#[schemars(range(min = 1))] u32),
    /// The n-th frame after an event is delivered to the worker, including frames that refer to no
    /// event.
    Since(FramePosition),
    /// The n-th one that belongs to the handling of an event. Frames of other events are not
    /// counted, even if they were fetched together.
    During(FramePosition),
    /// Every matching frame.
    Every,
}

/// A frame position relative to an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Since")]
pub struct FramePosition {
    /// The workload event (1-based).
    #[schemars(range(min = 1))]
    pub event: u32,
    /// The frame number (1-based).
    #[schemars(range(min = 1))]
    pub nth: u32,
}

impl FrameSelector {
    /// The ordinal of the workload event that the selector refers to, if any.
    pub fn event(self) -> Option<u32> {
        match self {
            Self::Event(event)
            | Self::Since(FramePosition { event, .. })
            | Self::During(FramePosition { event, .. }) => Some(event),
            Self::Nth(_) | Self::Every => None,
        }
    }
}

/// The action that the proxy applies to a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FrameAction {
    /// Drop the frame.
    Drop,
    /// Forward the frame twice.
    Duplicate,
    /// Delay the frame, and the traffic behind it, by this duration.
    Delay(DurationSpec),
    /// Close the connection instead of forwarding the frame.
    Sever,
    /// Forward the frame, then close the connection.
    SeverAfter,
    /// Hold the frame and the traffic behind it until the worker is killed (`then: restart`), then
    /// forward them. Frames addressed to the worker are discarded.
    Hold,
    /// Discard the frame and the traffic behind it. The worker waits until it is killed
    /// (`then: restart`).
    Swallow,
    /// Drop the request and report success to the worker, to simulate a server that loses an
    /// acknowledged write. Supports `Send` and `Ack` on Pulsar, and `ProduceRequest` and
    /// `OffsetCommitRequest` on Kafka.
    Forget,
    /// Simulate a crash just before this frame: block it and all later traffic in both directions,
    /// on all of the worker's connections. `then` kills the process itself.
    DieBefore,
    /// Like `die_before`, but forward this frame first.
    DieAfter,
    /// Send SIGTERM to the worker, then forward the frame. The worker is killed if it is still
    /// running after 30 s. `then` says whether it restarts.
    Terminate,
    /// Simulate a handler that outlasts its ACK timeout: hold a black-box consumer's database
    /// frame, force the broker to redeliver to a second instance, then forward the frame.
    HandOver,
    /// Respond to the request with a retriable broker error. `which` counts only requests that can
    /// get this error.
    Error(BrokerError),
    /// Make a PostgreSQL `Sql` or `Commit` frame fail with this error. Its transaction is aborted
    /// on the server too, and the connection stays open.
    SqlError(SqlError),
    /// Refuse a publish or a Kafka offset or transaction commit with an error that the client does
    /// not retry, so that the application has to handle it.
    Refuse,
}

impl FrameAction {
    /// Whether the action disconnects the worker from all of its servers at once.
    pub(crate) fn disconnects(self) -> bool {
        matches!(self, Self::DieBefore | Self::DieAfter)
    }

    /// Whether the proxy holds the frame until the worker has been killed.
    pub(crate) fn holds_until_kill(self) -> bool {
        matches!(self, Self::Hold | Self::Swallow)
    }

    /// Whether the action is possible on this frame. Other frames do not count for `which`.
    pub(crate) fn applies_to(self, frame: &Frame, meaning: &Meaning) -> bool {
        match self {
            Self::Error(error) => error.is_possible_for(frame),
            Self::SqlError(error) => meaning.can_get(error) && SqlError::is_possible_for(frame),
            Self::Refuse => refusal::is_possible_for(frame),
            _ => true,
        }
    }

    /// The frame names of a server's requests that the action can make fail.
    pub(crate) fn failing_requests(self, server: ServerKind) -> &'static [&'static str] {
        match (self, server) {
            (Self::Error(error), _) if error.server() == server => error.request_kinds(),
            (Self::SqlError(_), ServerKind::Postgres) => &[SQL, "Commit"],
            (Self::Refuse, _) => refusal::request_kinds(server),
            _ => &[],
        }
    }

    /// Whether the action makes requests of this kind fail.
    pub(crate) fn fails_requests(self, server: ServerKind, kind: &str) -> bool {
        self.failing_requests(server).iter().any(|name| kind_matches(kind, name))
    }

    /// How many copies of the frame the proxy must have forwarded for the receipt to be valid.
    pub(crate) fn forwarded_copies(self) -> RangeInclusive<u32> {
        match self {
            Self::Error(error) if error.is_applied() => 1..=1,
            Self::Error(_) | Self::SqlError(_) | Self::Refuse => 0..=0,
            Self::Drop | Self::Sever | Self::Swallow | Self::Forget | Self::DieBefore => 0..=0,
            Self::Delay(_) | Self::SeverAfter | Self::DieAfter => 1..=1,
            Self::Duplicate => 2..=2,
            // A frame for a worker that has exited cannot be forwarded.
            Self::Hold | Self::Terminate | Self::HandOver => 0..=1,
        }
    }

    /// Describes the action in a receipt.
    pub(crate) fn label(self) -> String {
        match (self, self.error_name()) {
            (Self::Delay(time), _) => format!("delayed by {time}"),
            (_, Some(error)) => format!("failed with {error}"),
            (_, None) => serialized_name(&self),
        }
    }

    /// The error that the client gets, if the action fails a request.
    pub(crate) fn error_name(self) -> Option<String> {
        match self {
            Self::Error(error) => Some(error.to_string()),
            Self::SqlError(error) => Some(error.to_string()),
            Self::Refuse => Some(String::from("an error that is not retried")),
            _ => None,
        }
    }
}

/// What happens to the worker after a frame fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AfterFrame {
    /// Kill and restart the worker. Until then it is paused after the event's ACK, so that the
    /// crash affects no other event.
    Restart,
    /// Kill the worker immediately and do not restart it.
    StayDead,
}

impl FrameSpec {
    /// The failpoint at which the worker pauses until it is killed, if it needs one.
    pub(crate) fn pause_before_kill(&self) -> Option<FailpointTrigger> {
        // A handler that gets no response from the database cannot move on to another event.
        let is_stuck = self.action == FrameAction::Swallow
            && self.frame.keys().all(|server| *server == ServerKind::Postgres);
        match (self.then, self.which) {
            // Nothing that a disconnected worker does reaches a server.
            _ if self.action.disconnects() => None,
            // A graceful shutdown needs a running handler.
            _ if self.action == FrameAction::Terminate => None,
            (Some(AfterFrame::Restart), FrameSelector::Event(ordinal)) if !is_stuck => {
                Some(FailpointTrigger {
                    worker: self.worker.clone(),
                    point: Failpoint::AckReturned,
                    event: EventRef::Ordinal(ordinal),
                    times: None,
                })
            }
            _ => None,
        }
    }

    /// The duration of a `delay` action, or `None` for other actions.
    pub(crate) fn delay(&self, ack_timeout_ms: Option<u64>) -> Option<Duration> {
        match self.action {
            FrameAction::Delay(time) => time.to_millis(ack_timeout_ms).map(Duration::from_millis),
            _ => None,
        }
    }
}
