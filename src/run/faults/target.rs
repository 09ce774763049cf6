//! The parts of a running unit that a fault can control or observe, as one small trait each.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;

use crate::checks::spec::cut::{NetworkFault, ServerRole};
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::swap::ServerUpgradePath;
use crate::checks::spec::terminate::SIGTERM;
use crate::evidence::Recorder;
use crate::evidence::event::{
    ContainerState, Exit, FailpointHit, FaultProbe, ProbeTiming, Process,
};
use crate::host::env::{EnvError, LockWait, TrafficCounters};
use crate::host::wait::Deadline;
use crate::names::pulsar_node::{NodeRole, PulsarNode};
use crate::servers::brokers::kafka::leadership::Leadership;
use crate::servers::brokers::{Attestation, Broker, UnitNames};
use crate::servers::pool::probe_error::ProbeError;
use crate::suite::definition::model::Topology;

/// A running unit, as its faults see it.
pub(crate) trait Target:
    Processes + Deployment + Proxy + Servers + Probes + Progress + Requests
{
    fn recorder(&self) -> &Recorder;
    fn deadline(&self) -> Deadline;
    fn ack_timeout_ms(&self) -> Option<u64>;
}

/// Controls the unit's worker and service processes.
#[async_trait]
pub(crate) trait Processes: Send + Sync {
    /// Sends SIGKILL and waits for the exit status.
    async fn kill(&self, process: &Process) -> Result<Exit, EnvError>;
    /// The signal that asks the process to shut down.
    fn stop_signal(&self, _process: &Process) -> i32 {
        SIGTERM
    }
    /// Sends that signal to the process and its children. Fails if the process has exited.
    fn terminate(&self, process: &Process) -> Result<(), EnvError>;
    /// The exit status, if the process and its children exit within the grace period.
    async fn exit_within(&self, process: &Process, grace: Duration) -> Option<Exit>;
    /// Sends SIGSTOP to the process and its children, and returns their states in the kernel.
    async fn freeze(&self, process: &Process) -> Result<String, EnvError>;
    /// Sends SIGCONT to the process and its children, and returns their states in the kernel.
    async fn thaw(&self, process: &Process) -> Result<String, EnvError>;
    /// Starts the next incarnation of a process that has exited, and waits until it is ready.
    async fn restart(&self, process: &Process) -> Result<(), EnvError>;
    /// Moves the messages of a service process to a second instance. Returns what that instance did
    /// with the event, or why it did not take over.
    async fn hand_over(&self, slow: &Process, event: &str) -> Result<Outcome, EnvError>;
    /// Like [`Self::hand_over`], but the second instance also gets the held-back events.
    async fn overtake(&self, slow: &Process, event: &str) -> Result<Outcome, EnvError>;
    /// Starts a second instance of a busy service, and waits until the
    /// broker starts to divide the work again.
    async fn rebalance(&self, busy: &Process) -> Result<Outcome, EnvError>;
    /// Starts a second instance beside a healthy one, and waits until the broker knows of it.
    async fn start_peer(&self, busy: &Process) -> Result<Outcome, EnvError>;
    /// Removes a service from its Kafka group, and gives it time to learn of that.
    async fn revoke(&self, member: &Process) -> Outcome {
        Err(format!("{member} is in no group"))
    }
    /// Whether the process still waits for its new partitions after `start_peer` or `revoke`.
    fn is_rebalancing(&self, busy: &Process) -> bool;
    fn has_exited(&self, process: &Process) -> bool;
    /// Moves all work of a service to its other instance, which is started if there is none.
    async fn switch_instance(&self, worker: &str) -> Result<Outcome, EnvError>;
    /// Resumes a handler that is paused at a failpoint.
    fn resume(&self, paused: &FailpointHit);
    /// The handlers that are paused at a barrier, in order of arrival.
    fn paused_at_barrier(&self, fault: &str) -> Vec<FailpointHit>;
    /// Returns those handlers, and lets later ones pass.
    fn close_barrier(&self, fault: &str) -> Vec<FailpointHit>;
}

/// Restarts the unit's services as a whole.
#[async_trait]
pub(crate) trait Deployment: Send + Sync {
    /// Whether the unit has ended early, so that further steps would show nothing.
    fn is_halted(&self) -> bool;
    /// Waits until the services have handled the messages that the topic holds now.
    async fn catch_up(&self) -> Result<(), String>;
    /// Stops every instance, and waits until each service runs again.
    async fn restart_services(&self, fault: &str) -> Result<Outcome, EnvError>;
}

/// What a wait observed, or why its condition was not met.
pub(crate) type Outcome = Result<String, String>;

/// Controls the unit's proxied connections. `None` selects those of every process.
pub(crate) trait Proxy: Send + Sync {
    fn cut(&self, server: ServerRole, process: Option<&Process>, how: NetworkFault);
    fn heal(&self, server: ServerRole, process: Option<&Process>);
    fn traffic(&self, server: ServerRole) -> TrafficCounters;
    /// Whether the frame that triggers this fault has arrived and is still held.
    fn is_frame_held(&self, fault: &str) -> bool;
    fn release_frame(&self, fault: &str);
}

/// Gives access to the unit's broker and database servers.
pub(crate) trait Servers: Send + Sync {
    /// The runner's own client of the broker.
    fn broker(&self) -> &dyn Broker;
    /// The broker's names for the unit's topics and groups.
    fn names(&self) -> &UnitNames;
    fn topology(&self) -> &Topology;
    /// A server's container. In a Kafka cluster, this is the broker that leads every topic.
    fn container(&self, server: ServerRole) -> &dyn ServerControl;
    /// The other brokers of a Kafka cluster.
    fn followers(&self) -> Vec<&dyn ServerControl>;
    /// Every container of a server, in the order in which they first started.
    fn all_nodes(&self, server: ServerRole) -> Vec<&dyn ServerControl> {
        match (server, self.cluster()) {
            (ServerRole::Database, _) => vec![self.container(server)],
            (ServerRole::Broker, Some(cluster)) => cluster.nodes().into_values().collect(),
            (ServerRole::Broker, None) => [vec![self.container(server)], self.followers()].concat(),
        }
    }
    fn upgrade_path(&self) -> Option<&ServerUpgradePath>;
    /// Set if the broker is a Pulsar cluster.
    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }
}

/// Controls the nodes of a Pulsar cluster, and reads what the cluster itself knows of them.
#[async_trait]
pub(crate) trait Cluster: Send + Sync {
    fn nodes(&self) -> BTreeMap<PulsarNode, &dyn ServerControl>;
    /// The nodes of a role, starting with those that serve the topic, and the evidence for that.
    async fn rank(
        &self,
        role: NodeRole,
        topic: &str,
    ) -> Result<(Vec<PulsarNode>, String), EnvError>;
    /// Cuts the nodes off from all others, and returns the proof.
    async fn isolate(&self, nodes: &[PulsarNode]) -> Result<String, EnvError>;
    async fn rejoin(&self, nodes: &[PulsarNode]) -> Result<(), EnvError>;
    /// Waits until the rest of the cluster has noticed that the nodes are gone.
    async fn await_loss(&self, nodes: &[PulsarNode], topic: &str) -> Outcome;
    /// Waits until every node is ready and the topic is loaded, and returns the proof.
    async fn await_recovery(&self, topic: &str) -> Result<String, EnvError>;
}

/// Reads the database, the broker and the kernel, independently of what workers report.
#[async_trait]
pub(crate) trait Probes: Send + Sync {
    /// Reads the effects and the ACK state of the event that a process is handling.
    async fn probe(
        &self,
        fault: &str,
        when: ProbeTiming,
        handling: &FailpointHit,
    ) -> Result<FaultProbe, EnvError>;
    /// The committed effects of the whole unit.
    async fn count_effects(&self) -> Result<u64, EnvError>;
    /// Records and returns the processes that wait for another one's database lock.
    async fn record_lock_waits(&self, paused: &FailpointHit) -> Result<Vec<LockWait>, EnvError>;
    /// The Kafka broker that coordinates the first group, and the evidence for that.
    async fn find_coordinator(&self) -> Result<(&dyn ServerControl, String), EnvError> {
        Err(EnvError::new("coordinator", "this server is not a Kafka cluster"))
    }
    /// Controls the replicas of a Kafka server that the runner has started.
    fn leadership(&self) -> Option<Leadership> {
        None
    }
    /// Records where the sockets of every running process are connected to.
    fn record_sockets(&self, reason: &str);
}

/// Reports how far the unit and its processes have got.
pub(crate) trait Progress: Send + Sync {
    fn has_phase_begun(&self, phase: &str) -> bool;
    fn workload_events(&self) -> u32;
    /// The events that a handler has received or, while no consumer runs, that the broker has
    /// acknowledged to a producer.
    fn events_reached(&self) -> u32;
    /// The value of `events_reached` at the midpoint of a phase that starts at `initial`.
    fn phase_midpoint(&self, initial: u32) -> u32;
    /// The events that the broker has acknowledged to a producer in the current phase.
    fn published_in_phase(&self) -> Vec<String>;
    /// The name of the scenario's worker that a process belongs to.
    fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str;
    fn is_consumer(&self, process: &Process) -> bool;
    fn process_count(&self, worker: &str) -> u32;
    /// False for an unmodified service, which is only observed from outside.
    fn reports_progress(&self, process: &Process) -> bool;
    fn last_failpoint(&self, process: &Process) -> Option<FailpointHit>;
    fn has_received(&self, process: &Process, event: &str) -> bool;
    /// Whether another process has received the event since this handler paused.
    fn is_redelivered(&self, paused: &FailpointHit) -> bool;
    /// The successful ACK calls of a process, in order. For a service, every delivery to it.
    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit>;
}

/// Follows the requests of a service, and what it does between them.
#[async_trait]
pub(crate) trait Requests: Send + Sync {
    /// How many requests have got the fault's error.
    fn failed_requests(&self, fault: &str) -> u32;
    /// Whether the client has stopped waiting for the request that the fault holds.
    fn is_abandoned(&self, fault: &str) -> bool;
    fn has_sent_ack(&self, process: &Process, event: &str) -> bool;
    /// The total time for which the unit's processes have waited for a CPU.
    fn starved_for(&self) -> Duration;
    /// Whether a service is busier than when it idles.
    fn is_computing(&self) -> bool;
    /// Gives the source topic, and each topic that a service has written, to another broker.
    async fn move_leaders(&self) -> Outcome {
        Err(String::from("this server is not a cluster"))
    }
    /// Publishes the events that are held back for the time of the fault.
    async fn publish_later_events(&self);
    /// Lets steady traffic run on between two nodes of a swap.
    async fn pause_between_nodes(&self) {}
    /// Lets it run on until the consumers have caught up.
    async fn let_settle(&self) {}
}

/// Controls one server's container, and probes it without going through the proxy.
#[async_trait]
pub(crate) trait ServerControl: Send + Sync {
    /// The container's state, as the engine reports it.
    async fn state(&self) -> Result<ContainerState, EnvError>;
    /// Stops, kills or pauses the container, and returns its new state.
    async fn take_down(&self, how: ShutdownMode) -> Result<ContainerState, EnvError>;
    /// Starts or unpauses the container on the same data and ports, and returns its new state.
    async fn bring_back(&self, how: ShutdownMode) -> Result<ContainerState, EnvError>;
    /// Makes durable what the server has written so far, before a loss of power.
    async fn sync_disk(&self) -> Result<(), EnvError>;
    /// Drops what a killed server has not synced. Returns false if nothing was left to drop.
    async fn cut_power(&self) -> Result<bool, EnvError>;
    /// Starts another version on the same data and ports. It may exit at once.
    async fn come_back_as(&self, pin: &str) -> Result<ContainerState, EnvError>;
    /// Locks workers out and dumps the data, for a version that cannot read the old files. Returns
    /// `None` for a server whose versions share their files.
    async fn write_down(&self) -> Result<Option<String>, EnvError>;
    /// Restores a dump and lets workers connect again.
    async fn take_in(&self, data: &str) -> Result<(), EnvError>;
    /// The version that the server reports.
    async fn attested(&self) -> Result<Attestation, EnvError>;
    /// Sends one small request.
    async fn ask(&self) -> Result<String, ProbeError>;
    /// Waits until the readiness probe succeeds.
    async fn ready(&self, timeout: Duration) -> Result<(), EnvError>;
}
