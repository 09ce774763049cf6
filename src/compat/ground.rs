//! The released trait `Ground`, which `faults::target` has replaced with several small traits.

use std::time::Duration;

use async_trait::async_trait;

use crate::brokers::{Broker, UnitNames};
use crate::env::{BlockedPair, EnvError, Traffic};
use crate::evidence::Recorder;
use crate::evidence::event::{At, Exit, Probe, ProbeWhen, Process};
use crate::faults::target::{
    Outcome, Probes, Processes, Progress, Proxy, Requests, ServerControl, Servers, Target,
};
#[cfg(feature = "servers")]
use crate::run::context::UnitContext;
use crate::spec::cut::{HowCut, Server};
use crate::spec::swap::PathSpec;
use crate::suite::model::Topology;
use crate::wait::Deadline;

/// A running unit, as a fault sees it. Each method corresponds to one in `faults::target`.
#[async_trait]
pub trait Ground: Send + Sync {
    fn recorder(&self) -> &Recorder;
    fn broker(&self) -> &dyn Broker;
    fn names(&self) -> &UnitNames;
    fn topology(&self) -> &Topology;
    fn deadline(&self) -> Deadline;
    fn ack_timeout_ms(&self) -> Option<u64>;

    async fn probe(&self, fault: &str, when: ProbeWhen, held: &At) -> Result<Probe, EnvError>;
    async fn effects(&self) -> Result<u64, EnvError>;
    fn sample_sockets(&self, why: &str);
    async fn kill(&self, process: &Process) -> Result<Exit, EnvError>;
    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        Err(EnvError::new(format!("cannot terminate {process}"), "SIGTERM is not supported"))
    }
    async fn exit_within(&self, _process: &Process, _grace: Duration) -> Option<Exit> {
        None
    }
    async fn freeze(&self, process: &Process) -> Result<String, EnvError>;
    async fn thaw(&self, process: &Process) -> Result<String, EnvError>;
    async fn start_again(&self, process: &Process) -> Result<(), EnvError>;
    fn proceed(&self, held: &At);
    fn received_elsewhere(&self, held: &At) -> bool;
    async fn record_blocked(&self, held: &At) -> Result<Vec<BlockedPair>, EnvError>;
    fn has_received(&self, process: &Process, event: &str) -> bool;
    fn speaks(&self, process: &Process) -> bool;
    fn acknowledged_by(&self, process: &Process) -> Vec<At>;
    fn worker_of<'a>(&'a self, process: &'a Process) -> &'a str;
    fn processes_of(&self, worker: &str) -> u32;
    fn last_at(&self, process: &Process) -> Option<At>;
    fn has_begun(&self, phase: &str) -> bool;
    fn events(&self) -> u32;
    fn events_passed(&self) -> u32;
    fn middle_from(&self, passed: u32) -> u32;
    fn cut(&self, link: Server, process: Option<&Process>, how: HowCut);
    fn mend(&self, link: Server, process: Option<&Process>);
    fn traffic(&self, link: Server) -> Traffic;
    fn machine(&self, server: Server) -> &dyn ServerControl;
    fn path(&self) -> Option<&PathSpec>;
    fn followers(&self) -> Vec<&dyn ServerControl>;
    fn confirmed_in_phase(&self) -> Vec<String>;
    fn is_frame_held(&self, fault: &str) -> bool;
    fn release_frame(&self, fault: &str);
    fn at_barrier(&self, fault: &str) -> Vec<At>;
    fn close_barrier(&self, fault: &str) -> Vec<At>;
}

/// Implements the small traits for any `Ground`.
pub(super) struct GroundTarget<'a>(pub &'a dyn Ground);

impl Target for GroundTarget<'_> {
    fn recorder(&self) -> &Recorder {
        self.0.recorder()
    }

    fn deadline(&self) -> Deadline {
        self.0.deadline()
    }

    fn ack_timeout_ms(&self) -> Option<u64> {
        self.0.ack_timeout_ms()
    }
}

#[async_trait]
impl Processes for GroundTarget<'_> {
    async fn kill(&self, process: &Process) -> Result<Exit, EnvError> {
        self.0.kill(process).await
    }

    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        self.0.terminate(process)
    }

    async fn exit_within(&self, process: &Process, grace: Duration) -> Option<Exit> {
        self.0.exit_within(process, grace).await
    }

    async fn freeze(&self, process: &Process) -> Result<String, EnvError> {
        self.0.freeze(process).await
    }

    async fn thaw(&self, process: &Process) -> Result<String, EnvError> {
        self.0.thaw(process).await
    }

    async fn restart(&self, process: &Process) -> Result<(), EnvError> {
        self.0.start_again(process).await
    }

    async fn hand_over(&self, slow: &Process, _event: &str) -> Result<Outcome, EnvError> {
        Err(EnvError::new(format!("cannot hand over from {slow}"), "not supported"))
    }

    async fn rebalance(&self, busy: &Process) -> Result<Outcome, EnvError> {
        Err(EnvError::new(format!("cannot rebalance {busy}"), "not supported"))
    }

    async fn start_peer(&self, busy: &Process) -> Result<Outcome, EnvError> {
        self.rebalance(busy).await
    }

    fn is_rebalancing(&self, _busy: &Process) -> bool {
        false
    }

    fn has_exited(&self, _process: &Process) -> bool {
        false
    }

    async fn switch_instance(&self, worker: &str) -> Result<Outcome, EnvError> {
        Err(EnvError::new(format!("cannot hand over from {worker}"), "not supported"))
    }

    fn resume(&self, paused: &At) {
        self.0.proceed(paused);
    }

    fn paused_at_barrier(&self, fault: &str) -> Vec<At> {
        self.0.at_barrier(fault)
    }

    fn close_barrier(&self, fault: &str) -> Vec<At> {
        self.0.close_barrier(fault)
    }
}

impl Proxy for GroundTarget<'_> {
    fn cut(&self, server: Server, process: Option<&Process>, how: HowCut) {
        self.0.cut(server, process, how);
    }

    fn heal(&self, server: Server, process: Option<&Process>) {
        self.0.mend(server, process);
    }

    fn traffic(&self, server: Server) -> Traffic {
        self.0.traffic(server)
    }

    fn is_frame_held(&self, fault: &str) -> bool {
        self.0.is_frame_held(fault)
    }

    fn release_frame(&self, fault: &str) {
        self.0.release_frame(fault);
    }
}

/// The released trait shows nothing of a service's requests, and no released fault needs them.
#[async_trait]
impl Requests for GroundTarget<'_> {
    fn failed_requests(&self, _fault: &str) -> u32 {
        0
    }

    fn is_abandoned(&self, _fault: &str) -> bool {
        false
    }

    fn has_sent_ack(&self, _process: &Process, _event: &str) -> bool {
        false
    }

    fn starved_for(&self) -> Duration {
        Duration::ZERO
    }

    fn is_computing(&self) -> bool {
        false
    }

    async fn publish_later_events(&self) {}
}

impl Servers for GroundTarget<'_> {
    fn broker(&self) -> &dyn Broker {
        self.0.broker()
    }

    fn names(&self) -> &UnitNames {
        self.0.names()
    }

    fn topology(&self) -> &Topology {
        self.0.topology()
    }

    fn container(&self, server: Server) -> &dyn ServerControl {
        self.0.machine(server)
    }

    fn followers(&self) -> Vec<&dyn ServerControl> {
        self.0.followers()
    }

    fn upgrade_path(&self) -> Option<&PathSpec> {
        self.0.path()
    }
}

#[async_trait]
impl Probes for GroundTarget<'_> {
    async fn probe(&self, fault: &str, when: ProbeWhen, handling: &At) -> Result<Probe, EnvError> {
        self.0.probe(fault, when, handling).await
    }

    async fn count_effects(&self) -> Result<u64, EnvError> {
        self.0.effects().await
    }

    async fn record_lock_waits(&self, paused: &At) -> Result<Vec<BlockedPair>, EnvError> {
        self.0.record_blocked(paused).await
    }

    fn record_sockets(&self, reason: &str) {
        self.0.sample_sockets(reason);
    }
}

impl Progress for GroundTarget<'_> {
    fn has_phase_begun(&self, phase: &str) -> bool {
        self.0.has_begun(phase)
    }

    fn workload_events(&self) -> u32 {
        self.0.events()
    }

    fn events_reached(&self) -> u32 {
        self.0.events_passed()
    }

    fn phase_midpoint(&self, initial: u32) -> u32 {
        self.0.middle_from(initial)
    }

    fn published_in_phase(&self) -> Vec<String> {
        self.0.confirmed_in_phase()
    }

    fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str {
        self.0.worker_of(process)
    }

    fn is_consumer(&self, _process: &Process) -> bool {
        false
    }

    fn process_count(&self, worker: &str) -> u32 {
        self.0.processes_of(worker)
    }

    fn reports_progress(&self, process: &Process) -> bool {
        self.0.speaks(process)
    }

    fn last_failpoint(&self, process: &Process) -> Option<At> {
        self.0.last_at(process)
    }

    fn has_received(&self, process: &Process, event: &str) -> bool {
        self.0.has_received(process, event)
    }

    fn is_redelivered(&self, paused: &At) -> bool {
        self.0.received_elsewhere(paused)
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<At> {
        self.0.acknowledged_by(process)
    }
}

#[cfg(feature = "servers")]
#[async_trait]
impl Ground for UnitContext {
    fn recorder(&self) -> &Recorder {
        Target::recorder(self)
    }

    fn deadline(&self) -> Deadline {
        Target::deadline(self)
    }

    fn ack_timeout_ms(&self) -> Option<u64> {
        Target::ack_timeout_ms(self)
    }

    async fn kill(&self, process: &Process) -> Result<Exit, EnvError> {
        Processes::kill(self, process).await
    }

    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        Processes::terminate(self, process)
    }

    async fn exit_within(&self, process: &Process, grace: Duration) -> Option<Exit> {
        Processes::exit_within(self, process, grace).await
    }

    async fn freeze(&self, process: &Process) -> Result<String, EnvError> {
        Processes::freeze(self, process).await
    }

    async fn thaw(&self, process: &Process) -> Result<String, EnvError> {
        Processes::thaw(self, process).await
    }

    async fn start_again(&self, process: &Process) -> Result<(), EnvError> {
        Processes::restart(self, process).await
    }

    fn proceed(&self, paused: &At) {
        Processes::resume(self, paused);
    }

    fn at_barrier(&self, fault: &str) -> Vec<At> {
        Processes::paused_at_barrier(self, fault)
    }

    fn close_barrier(&self, fault: &str) -> Vec<At> {
        Processes::close_barrier(self, fault)
    }

    fn cut(&self, server: Server, process: Option<&Process>, how: HowCut) {
        Proxy::cut(self, server, process, how);
    }

    fn mend(&self, server: Server, process: Option<&Process>) {
        Proxy::heal(self, server, process);
    }

    fn traffic(&self, server: Server) -> Traffic {
        Proxy::traffic(self, server)
    }

    fn is_frame_held(&self, fault: &str) -> bool {
        Proxy::is_frame_held(self, fault)
    }

    fn release_frame(&self, fault: &str) {
        Proxy::release_frame(self, fault);
    }

    fn broker(&self) -> &dyn Broker {
        Servers::broker(self)
    }

    fn names(&self) -> &UnitNames {
        Servers::names(self)
    }

    fn topology(&self) -> &Topology {
        Servers::topology(self)
    }

    fn machine(&self, server: Server) -> &dyn ServerControl {
        Servers::container(self, server)
    }

    fn followers(&self) -> Vec<&dyn ServerControl> {
        Servers::followers(self)
    }

    fn path(&self) -> Option<&PathSpec> {
        Servers::upgrade_path(self)
    }

    async fn probe(&self, fault: &str, when: ProbeWhen, handling: &At) -> Result<Probe, EnvError> {
        Probes::probe(self, fault, when, handling).await
    }

    async fn effects(&self) -> Result<u64, EnvError> {
        Probes::count_effects(self).await
    }

    async fn record_blocked(&self, paused: &At) -> Result<Vec<BlockedPair>, EnvError> {
        Probes::record_lock_waits(self, paused).await
    }

    fn sample_sockets(&self, reason: &str) {
        Probes::record_sockets(self, reason);
    }

    fn has_begun(&self, phase: &str) -> bool {
        Progress::has_phase_begun(self, phase)
    }

    fn events(&self) -> u32 {
        Progress::workload_events(self)
    }

    fn events_passed(&self) -> u32 {
        Progress::events_reached(self)
    }

    fn middle_from(&self, initial: u32) -> u32 {
        Progress::phase_midpoint(self, initial)
    }

    fn confirmed_in_phase(&self) -> Vec<String> {
        Progress::published_in_phase(self)
    }

    fn worker_of<'a>(&'a self, process: &'a Process) -> &'a str {
        Progress::worker_name(self, process)
    }

    fn processes_of(&self, worker: &str) -> u32 {
        Progress::process_count(self, worker)
    }

    fn speaks(&self, process: &Process) -> bool {
        Progress::reports_progress(self, process)
    }

    fn last_at(&self, process: &Process) -> Option<At> {
        Progress::last_failpoint(self, process)
    }

    fn has_received(&self, process: &Process, event: &str) -> bool {
        Progress::has_received(self, process, event)
    }

    fn received_elsewhere(&self, paused: &At) -> bool {
        Progress::is_redelivered(self, paused)
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<At> {
        Progress::acknowledged_by(self, process)
    }
}
