//! The `chaos` fault: a schedule of faults that overlap and repeat.
//!
//! A new `StepKind` goes in `ALL` and `is_opt_in`. It needs a rule in `verdict::receipts::chaos`,
//! and an arm in `run::faults::triggers::chaos::step`, which otherwise treats it as a failed
//! request.

pub(crate) mod schedule;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::schedule::SplitMix64;
use super::FaultSpec;
use super::cut::{NetworkFault, ServerRole};
use super::duration::DurationSpec;
use super::frame::FrameAction;
use super::http::HttpAction;
use super::restart::Takedown;
use crate::names::pulsar_node::NodeRole;
use crate::names::{BrokerKind, ID_PATTERN, ServerKind, serialized_name};
use crate::wire::{BrokerError, SqlError};

pub(crate) const DEFAULT_STEPS: u32 = 10;
/// Enough for every kind of fault, and for kills around the first three commits of an event.
pub(crate) const COVERING_STEPS: u32 = 30;
/// The same, and also enough for every action on an HTTP request.
pub(crate) const COVERING_STEPS_WITH_HTTP: u32 = 45;
/// The further steps that cover the kinds of a Pulsar cluster.
pub(crate) const PULSAR_CLUSTER_STEPS: u32 = 10;
pub(crate) const MAX_STEPS: u32 = 1000;
pub(crate) const DEFAULT_OUTAGE_S: u64 = 10;

/// The frames that the proxy can hold for a generated step.
const HELD_FRAMES: [StepFrame; 3] =
    [StepFrame::BeforeCommit, StepFrame::AfterCommit, StepFrame::BeforeAck];
const GENERATED_CUTS: [NetworkFault; 5] = [
    NetworkFault::Refused,
    NetworkFault::Silent,
    NetworkFault::SilentToServer,
    NetworkFault::SilentToWorker,
    NetworkFault::HalfOpen,
];
const TAKEDOWNS: [Takedown; 4] =
    [Takedown::Killed, Takedown::Stopped, Takedown::Paused, Takedown::Isolated];
const GENERATED_SQL_ERRORS: [SqlError; 4] = [
    SqlError::SerializationFailure,
    SqlError::Deadlock,
    SqlError::StatementTimeout,
    SqlError::ReadOnly,
];

/// A schedule of faults, generated from `seed` or listed under `steps`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChaosSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// The consumer whose progress triggers the steps, and whose processes they target.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) worker: String,
    /// The phase in which the schedule runs.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) in_phase: String,
    /// Generates the steps. It fixes the schedule, not the timing of brokers and workers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seed: Option<u64>,
    /// Number of steps to generate. Default: 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = MAX_STEPS))]
    pub(crate) count: Option<u32>,
    /// The kinds of fault to generate. Default: all that the broker and the topology support,
    /// except `sql_error`, `outage`, `refuse`, `duplicate`, `http`, `bookie_loss`,
    /// `zookeeper_loss` and `move_topic`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) faults: Vec<StepKind>,
    /// Spreads the publishes over this time. Default: as fast as they are consumed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) duration: Option<DurationSpec>,
    /// The duration of generated `outage` steps. Default: 10 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) outage: Option<DurationSpec>,
    /// An explicit schedule, instead of `seed`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) steps: Vec<Step>,
}

/// One fault of a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ChaosStep")]
pub(crate) struct Step {
    /// The kind of fault to inject.
    pub(crate) fault: StepKind,
    /// The step is due when the consumer has reached this many distinct events.
    #[schemars(range(min = 1))]
    pub(crate) event: u32,
    /// Injects the fault at the next such frame, into the process that owns the frame.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) at: Option<StepFrame>,
    /// With `at`: matching frames of the process to let pass first. Commits count from an event's
    /// first commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) skip: Option<u32>,
    /// Without `at`: time between the step becoming due and its injection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) delay: Option<DurationSpec>,
    /// Time until the fault is healed. Default: 0 for `kill` and `terminate`, 10 s for `outage`,
    /// otherwise 2 s. Without it, `sql_error` fails only one request. For `http`, it is the
    /// `lasts` of an `http` fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lasts: Option<DurationSpec>,
    /// For `cut`: the server whose connections are affected. Default: `broker`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) link: Option<ServerRole>,
    /// For `cut`: the type of network fault. Default: `refused`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cut: Option<NetworkFault>,
    /// For restarts and the loss of a node: how the server goes down. Default: `killed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) down: Option<Takedown>,
    /// For `error_response`: the error to return.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<BrokerError>,
    /// For `sql_error`: the error to return. Default: `deadlock`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sql_error: Option<SqlError>,
    /// For `sql_error`: the type of request that fails. Default: `statement`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) request: Option<SqlRequest>,
    /// For `http`: what happens to the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) action: Option<HttpAction>,
}

/// The type of request that a `sql_error` step fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ChaosRequest")]
pub(crate) enum SqlRequest {
    /// A request that runs a statement.
    Statement,
    /// Any commit, including an implicit one.
    Commit,
}

/// A kind of fault in a schedule.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ChaosKind")]
pub(crate) enum StepKind {
    /// Send SIGKILL to a consumer process, then restart it.
    Kill,
    /// Send SIGTERM to a consumer process, then restart it.
    Terminate,
    /// Suspend a consumer process, then resume it.
    Freeze,
    /// Hold a frame while the broker gives its process's messages to another process.
    Stall,
    /// Run one more consumer process for a while.
    ScaleUp,
    /// Run one consumer process fewer for a while.
    ScaleDown,
    /// Disrupt the connections of one process (with `at`) or of all workers.
    Cut,
    /// Discard a frame, and reset its connection when the fault heals.
    DropFrame,
    /// Delay a frame and the traffic behind it.
    DelayFrame,
    /// Answer one request of any worker with a broker error.
    ErrorResponse,
    /// Take a broker down, then bring it back.
    BrokerRestart,
    /// Take the database down, then bring it back.
    DatabaseRestart,
    /// Pulsar: unload the source topic.
    Unload,
    /// Cluster: take a partition's leader or the topic's owner down until another broker has it.
    LeaderLoss,
    /// Cluster: disconnect a partition's leader or the topic's owner from the other nodes.
    Partition,
    /// Make the consumer's next statement or commit fail, or all of them for `lasts`.
    SqlError,
    /// Make the database unreachable for all workers, for longer than a burst of retries.
    Outage,
    /// Refuse the consumer's next publish or Kafka offset commit with an error that is not retried.
    Refuse,
    /// Publish an old event again, with the same id and bytes.
    Duplicate,
    /// Disrupt the consumer's next request to an HTTP endpoint.
    Http,
    /// Pulsar cluster: take a bookie of the topic's current ledger down until the cluster drops it.
    BookieLoss,
    /// Pulsar cluster: take ZooKeeper down, then bring it back.
    ZookeeperLoss,
    /// Pulsar cluster: move the topic to another broker, then move it back.
    MoveTopic,
}

/// The frame at which a step is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ChaosFrame")]
pub(crate) enum StepFrame {
    /// The proxy holds a commit on its way to the database.
    BeforeCommit,
    /// The database has committed, and the proxy holds its response.
    AfterCommit,
    /// The proxy holds an ACK or offset commit on its way to the broker.
    BeforeAck,
    /// The proxy has just forwarded an ACK or offset commit.
    AfterAck,
}

/// The facts about a scenario that decide which faults are possible.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Environment {
    pub(crate) broker: BrokerKind,
    pub(crate) nodes: u32,
    pub(crate) processes: u32,
    pub(crate) can_scale: bool,
    /// Whether the consumer is a service with output topics.
    pub(crate) has_outputs: bool,
    /// Whether it is a service with HTTP endpoints.
    pub(crate) has_endpoints: bool,
}

impl Environment {
    pub(crate) fn is_pulsar_cluster(self) -> bool {
        self.broker == BrokerKind::Pulsar && self.nodes > 1
    }
}

impl ChaosSpec {
    pub(crate) fn find(faults: &[FaultSpec]) -> Option<&Self> {
        faults.iter().find_map(|fault| match fault {
            FaultSpec::Chaos(spec) => Some(spec),
            _ => None,
        })
    }

    /// Whether a seed draws steps of this kind, where the environment allows it.
    fn generates(&self, kind: StepKind) -> bool {
        if self.faults.is_empty() { !kind.is_opt_in() } else { self.faults.contains(&kind) }
    }

    /// Each step with the fault id under which it is recorded.
    pub(crate) fn named_steps(&self) -> impl Iterator<Item = (String, &Step)> {
        (1_u32..).zip(&self.steps).map(|(number, step)| {
            (format!("{}/{}-{number}", self.id, serialized_name(&step.fault)), step)
        })
    }

    /// The fault id of the restart that makes a consumer repeat a failed last offset commit.
    pub(crate) fn final_restart_id(&self) -> String {
        format!("{}/final-restart", self.id)
    }
}

impl Step {
    pub(crate) fn new(fault: StepKind, event: u32) -> Self {
        Self {
            fault,
            event,
            at: None,
            skip: None,
            delay: None,
            lasts: None,
            link: None,
            cut: None,
            down: None,
            error: None,
            sql_error: None,
            request: None,
            action: None,
        }
    }

    /// The server whose connections the step affects.
    pub(crate) fn link(&self) -> ServerRole {
        match self.fault {
            StepKind::SqlError | StepKind::Outage => ServerRole::Database,
            _ => self.link.unwrap_or(ServerRole::Broker),
        }
    }

    /// The proxy's action on a request, if the step [fails a request].
    ///
    /// [fails a request]: StepKind::fails_request
    pub(crate) fn frame_action(&self) -> Option<FrameAction> {
        match self.fault {
            StepKind::SqlError => {
                Some(FrameAction::SqlError(self.sql_error.unwrap_or(SqlError::Deadlock)))
            }
            StepKind::Refuse => Some(FrameAction::Refuse),
            _ => self.error.map(FrameAction::Error),
        }
    }

    pub(crate) fn down(&self) -> Takedown {
        match self.fault {
            StepKind::Partition => Takedown::Isolated,
            _ => self.down.unwrap_or(Takedown::Killed),
        }
    }

    /// Draws the trigger, the duration and the parameters of a generated step. Adding, removing or
    /// reordering a draw changes the schedule of every seed.
    fn vary(&mut self, environment: Environment, random: &mut SplitMix64) {
        if self.fault.needs_frame() || random.below(2) == 0 {
            self.at = random.pick(&HELD_FRAMES);
        }
        self.lasts = Some(random.duration(500, 3000));
        match self.fault {
            StepKind::Kill | StepKind::Terminate => self.lasts = None,
            StepKind::Unload | StepKind::Refuse | StepKind::Duplicate => self.lasts = None,
            StepKind::Outage => self.lasts = Some(DurationSpec::Ms(DEFAULT_OUTAGE_S * 1000)),
            StepKind::SqlError => {
                self.sql_error = random.pick(&GENERATED_SQL_ERRORS);
                self.request = random.pick(&[SqlRequest::Statement, SqlRequest::Commit]);
                if random.below(2) == 0 {
                    self.lasts = None;
                }
            }
            StepKind::Freeze => self.lasts = Some(random.duration(1000, 8000)),
            StepKind::Stall => self.lasts = Some(random.duration(3000, 5000)),
            StepKind::Cut => {
                self.link = random.pick(&[ServerRole::Broker, ServerRole::Database]);
                self.cut = random.pick(&GENERATED_CUTS);
            }
            StepKind::ErrorResponse => {
                let mut errors = BrokerError::ALL.to_vec();
                errors.retain(|error| error.server() == ServerKind::from(environment.broker));
                self.error = random.pick(&errors);
                self.lasts = None;
            }
            StepKind::BookieLoss | StepKind::ZookeeperLoss => self.down = random.pick(&TAKEDOWNS),
            // `partition` isolates the owner.
            StepKind::LeaderLoss if environment.is_pulsar_cluster() => {
                self.down = random.pick(&[Takedown::Killed, Takedown::Stopped, Takedown::Paused]);
            }
            StepKind::BrokerRestart | StepKind::DatabaseRestart | StepKind::LeaderLoss => {
                // A lone Kafka broker that shuts down reports an empty cluster, after which
                // librdkafka may never reconnect (docs/findings.md).
                let must_kill = self.fault == StepKind::BrokerRestart
                    && environment.broker == BrokerKind::Kafka
                    && environment.nodes == 1;
                let gentlest = if must_kill { Takedown::Killed } else { Takedown::Stopped };
                self.down = random.pick(&[Takedown::Killed, gentlest]);
            }
            // Long enough for an election.
            StepKind::Partition => self.lasts = Some(random.duration(6000, 9000)),
            StepKind::ScaleUp | StepKind::ScaleDown | StepKind::MoveTopic => {}
            StepKind::DropFrame | StepKind::DelayFrame | StepKind::Http => {}
        }
    }
}

impl StepKind {
    pub(crate) const ALL: [Self; 23] = [
        Self::Kill,
        Self::Terminate,
        Self::Freeze,
        Self::Stall,
        Self::ScaleUp,
        Self::ScaleDown,
        Self::Cut,
        Self::DropFrame,
        Self::DelayFrame,
        Self::ErrorResponse,
        Self::BrokerRestart,
        Self::DatabaseRestart,
        Self::Unload,
        Self::LeaderLoss,
        Self::Partition,
        Self::SqlError,
        Self::Outage,
        Self::Refuse,
        Self::Duplicate,
        Self::Http,
        Self::BookieLoss,
        Self::ZookeeperLoss,
        Self::MoveTopic,
    ];

    /// Whether a seed draws this kind only if `faults` lists it. Every new kind must be opt-in,
    /// because a new default kind would change the schedule of every seed.
    fn is_opt_in(self) -> bool {
        matches!(self, Self::SqlError | Self::Outage | Self::Refuse | Self::Duplicate | Self::Http)
            || self.needs_pulsar_cluster()
    }

    pub(crate) fn needs_pulsar_cluster(self) -> bool {
        matches!(self, Self::BookieLoss | Self::ZookeeperLoss | Self::MoveTopic)
    }

    /// In a Pulsar cluster, the role of the topic's node that the fault takes down.
    pub(crate) fn lost_role(self) -> Option<NodeRole> {
        match self {
            Self::LeaderLoss | Self::Partition => Some(NodeRole::Broker),
            Self::BookieLoss => Some(NodeRole::Bookie),
            Self::ZookeeperLoss => Some(NodeRole::ZooKeeper),
            _ => None,
        }
    }

    /// The server that the fault makes unavailable to every unit.
    pub(crate) fn unavailable_server(self) -> Option<ServerRole> {
        match self {
            Self::BrokerRestart => Some(ServerRole::Broker),
            Self::DatabaseRestart => Some(ServerRole::Database),
            _ => self.lost_role().map(|_| ServerRole::Broker),
        }
    }

    /// Whether the fault is an action of the proxy on a request. Such a fault is injected and
    /// confirmed through [`Step::frame_action`] alone.
    pub(crate) fn fails_request(self) -> bool {
        matches!(self, Self::ErrorResponse | Self::SqlError | Self::Refuse)
    }

    /// Whether holding a frame is the fault itself.
    pub(crate) fn needs_frame(self) -> bool {
        matches!(self, Self::Stall | Self::DropFrame | Self::DelayFrame)
    }

    /// The requirement of this kind that the environment does not meet, if any.
    pub(crate) fn missing_requirement(self, environment: Environment) -> Option<&'static str> {
        match self {
            Self::Stall | Self::ScaleDown if environment.processes < 2 => {
                Some("a consumer with a `count` of 2 or more")
            }
            Self::ScaleUp if !environment.can_scale => {
                Some("a consumer and a subscription type that allow another instance")
            }
            Self::Unload if environment.broker != BrokerKind::Pulsar => Some("Pulsar"),
            Self::Refuse if environment.broker != BrokerKind::Kafka && !environment.has_outputs => {
                Some("Kafka, or a service with output topics")
            }
            Self::Http if !environment.has_endpoints => Some("a service with `http` endpoints"),
            // Kafka needs a quorum without the node.
            Self::LeaderLoss | Self::Partition
                if environment.nodes < 3 && !environment.is_pulsar_cluster() =>
            {
                Some("3 or more `nodes`, or 2 on Pulsar")
            }
            _ if self.needs_pulsar_cluster() && !environment.is_pulsar_cluster() => {
                Some("Pulsar with 2 or more `nodes`")
            }
            _ => None,
        }
    }
}
