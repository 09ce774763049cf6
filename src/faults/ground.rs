//! The ground that a fault works on: what one running unit lets a fault see and do.
//! A fault asks through this port; the run behind it answers with real processes and servers.
//! It must never offer a judgement, nor a way to let time pass without a condition.

use std::time::Duration;

use async_trait::async_trait;

use super::cut::{HowCut, Server};
use super::restart::HowDown;
use super::swap::PathSpec;
use crate::brokers::{Attestation, Broker, UnitNames};
use crate::env::{BlockedPair, EnvError, Traffic};
use crate::evidence::Recorder;
use crate::evidence::event::{At, ContainerState, Exit, Probe, ProbeWhen, Process};
use crate::suite::model::Topology;
use crate::wait::Deadline;

/// One running unit, seen by its faults.
#[async_trait]
pub trait Ground: Send + Sync {
    /// Where receipts go.
    fn recorder(&self) -> &Recorder;
    /// The observer's port to the broker.
    fn broker(&self) -> &dyn Broker;
    /// Physical names of the unit's topics and groups.
    fn names(&self) -> &UnitNames;
    /// What the unit was provisioned with.
    fn topology(&self) -> &Topology;
    /// When the unit is given up.
    fn deadline(&self) -> Deadline;
    /// The configured ack timeout in milliseconds, if there is one.
    fn ack_timeout_ms(&self) -> Option<u64>;

    /// The runner's own look at ledger and broker for the event that a worker holds.
    async fn probe(&self, fault: &str, when: ProbeWhen, held: &At) -> Result<Probe, EnvError>;
    /// Committed effects of the whole unit, as the ledger shows them.
    async fn effects(&self) -> Result<u64, EnvError>;
    /// Samples whose sockets go where, for all live workers.
    fn sample_sockets(&self, why: &str);
    /// SIGKILL through the pidfd, then the wait status.
    async fn kill(&self, process: &Process) -> Result<Exit, EnvError>;
    /// Sends SIGTERM to the process and its children.
    ///
    /// # Errors
    /// When the process has already exited.
    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        Err(EnvError::new(format!("cannot terminate {process}"), "SIGTERM is not supported"))
    }
    /// The wait status, if the process and its children exit within the grace period.
    async fn exit_within(&self, _process: &Process, _grace: Duration) -> Option<Exit> {
        None
    }
    /// SIGSTOP to the process and whatever it has started; says in which state they are then.
    async fn freeze(&self, process: &Process) -> Result<String, EnvError>;
    /// SIGCONT to them; says in which state they are then.
    async fn thaw(&self, process: &Process) -> Result<String, EnvError>;
    /// Starts the next incarnation of a worker that has ended.
    async fn start_again(&self, process: &Process) -> Result<(), EnvError>;
    /// Lets a held handler go on.
    fn proceed(&self, held: &At);
    /// Whether another process than the holder has received the event since it is held.
    fn received_elsewhere(&self, held: &At) -> bool;
    /// Records backends that the database shows as blocked, and gives them.
    async fn record_blocked(&self, held: &At) -> Result<Vec<BlockedPair>, EnvError>;
    /// Whether a process said that it received the event.
    fn has_received(&self, process: &Process, event: &str) -> bool;
    /// Whether a process tells of what it does; an ordinary program is seen from outside alone.
    fn speaks(&self, process: &Process) -> bool;
    /// Where the ACK calls of a process came back well, in that order. Of a program, which tells of
    /// none, all that it was handed.
    fn acknowledged_by(&self, process: &Process) -> Vec<At>;
    /// Name of the worker in the scenario that a process is one of.
    fn worker_of<'a>(&'a self, process: &'a Process) -> &'a str;
    /// How many processes a worker of the scenario has.
    fn processes_of(&self, worker: &str) -> u32;
    /// The last point that a process has passed, with the event that it has in hand.
    fn last_at(&self, process: &Process) -> Option<At>;
    /// Whether a phase of this name has begun.
    fn has_begun(&self, phase: &str) -> bool;
    /// How many events the workload has.
    fn events(&self) -> u32;
    /// How many of them have come as far as the phase takes them: received by a handler, or
    /// confirmed where no consumer runs.
    fn events_passed(&self) -> u32;
    /// How many have to have for a phase to be in its middle, in which so many had at first: half
    /// of the others. Where no consumer runs it is one more: what producers tell of is long past,
    /// and they are almost done when half is heard.
    fn middle_from(&self, passed: u32) -> u32;
    /// Cuts the links of one process to a server, or those of all workers.
    fn cut(&self, link: Server, process: Option<&Process>, how: HowCut);
    /// Makes them whole again.
    fn mend(&self, link: Server, process: Option<&Process>);
    /// What was seen of the unit's connections to a server.
    fn traffic(&self, link: Server) -> Traffic;
    /// A server of the unit, to be taken down; of a cluster the broker that leads every topic.
    fn machine(&self, server: Server) -> &dyn ServerControl;
    /// The versions between which servers of the unit are exchanged, if any are.
    fn path(&self) -> Option<&PathSpec>;
    /// The other brokers of a cluster.
    fn followers(&self) -> Vec<&dyn ServerControl>;
    /// Events of which a publication was confirmed since the phase began.
    fn confirmed_in_phase(&self) -> Vec<String>;
    /// Whether a frame is held on its link for a fault that waited for it.
    fn is_frame_held(&self, fault: &str) -> bool;
    /// Holds it no longer.
    fn release_frame(&self, fault: &str);
    /// Who is held at a barrier now, in the order in which they came.
    fn at_barrier(&self, fault: &str) -> Vec<At>;
    /// The same, and nobody is held there from now on.
    fn close_barrier(&self, fault: &str) -> Vec<At>;
}

/// A server's container, and the observer's own way into it.
#[async_trait]
pub trait ServerControl: Send + Sync {
    /// What the engine says of it now.
    async fn state(&self) -> Result<ContainerState, EnvError>;
    /// Takes it down; gives what the engine shows then.
    async fn take_down(&self, how: HowDown) -> Result<ContainerState, EnvError>;
    /// Undoes that, on the same data and ports; gives what the engine shows then.
    async fn bring_back(&self, how: HowDown) -> Result<ContainerState, EnvError>;
    /// Starts another version in its place, on the same data and ports; gives what the engine shows
    /// then, which can be its end.
    async fn come_back_as(&self, pin: &str) -> Result<ContainerState, EnvError>;
    /// Writes its data down for a version that cannot read its files, and lets no worker change
    /// them any more; nothing where every version goes on with the same files.
    async fn write_down(&self) -> Result<Option<String>, EnvError>;
    /// Gives it what was written down, and lets workers in.
    async fn take_in(&self, data: &str) -> Result<(), EnvError>;
    /// The version that answers.
    async fn attested(&self) -> Result<Attestation, EnvError>;
    /// One small question of the observer; an error says why there was no answer.
    async fn ask(&self) -> Result<String, String>;
    /// Waits until the readiness probe succeeds, at most so long.
    async fn ready(&self, patience: Duration) -> Result<(), EnvError>;
}

#[cfg(not(test))]
pub use crate::compat::faults::ground::*;
