//! Released names of the methods in `run`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::effects::postgres::EffectsDatabase;
use crate::env::EnvError;
use crate::evidence::event::{Exit, FailpointHit, Process};
use crate::plan::Unit;
use crate::proxy::{ProxyHooks, UnitConnections};
use crate::run::context::{UnitContext, WorkerBuild};
use crate::run::node::Node;
use crate::run::progress::{BarrierArrival, UnitProgress};
use crate::run::proxies::UnitProxies;
use crate::run::servers::{Lease, Server, ServerPool, ServerReservation};
use crate::spec::cut::ServerRole;
use crate::suite::model::WorkerSpec;
use crate::workers::live::LiveWorker;

impl UnitContext {
    pub fn beside<F>(self: &Arc<Self>, task: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.spawn(task);
    }

    pub fn end_strikes(&self) {
        self.abort_tasks();
    }

    pub fn sample_sockets_of(&self, workers: &[Arc<LiveWorker>], reason: &str) {
        self.record_sockets_of(workers, reason);
    }

    pub fn worker(&self, process: &Process) -> Option<Arc<LiveWorker>> {
        self.started_process(process)
    }

    pub fn all(&self) -> Vec<Arc<LiveWorker>> {
        self.started_processes()
    }

    pub fn alive(&self) -> Vec<Arc<LiveWorker>> {
        self.running_processes()
    }

    pub fn spec_name<'a>(&'a self, process: &'a Process) -> &'a str {
        self.worker_name(process)
    }

    pub fn hired(&self, worker: &WorkerSpec) -> &WorkerBuild {
        self.worker_build(worker)
    }

    pub fn spec(&self, process: &Process) -> Option<&WorkerSpec> {
        self.worker_spec(process)
    }

    pub fn put_off(&self) -> Option<(String, String)> {
        self.retry_destination()
    }

    pub async fn reaped(&self, process: &Process, deadline: Instant) -> Result<Exit, EnvError> {
        self.wait_for_exit(process, deadline).await
    }
}

impl Node {
    pub async fn become_another(&self, pin: &str) -> Result<(), EnvError> {
        self.replace_with_version(pin).await
    }

    pub fn with_image(&self, artifact: Option<String>) -> Option<String> {
        self.append_image_digest(artifact)
    }

    pub async fn probed(&self, timeout: Duration) -> Result<(), EnvError> {
        self.wait_until_ready(timeout).await
    }
}

impl UnitProgress {
    pub fn note_ended(&self, process: Process, exit: Exit) {
        self.note_exited(process, exit);
    }

    pub fn signalled(&self, process: &Process) -> Option<i32> {
        self.signal_sent(process)
    }

    pub fn ended(&self, process: &Process) -> Option<Exit> {
        self.exit_status(process)
    }

    pub fn note_started(&self, process: Process) {
        self.expect_hello(process);
    }

    pub fn is_silent(&self, process: &Process) -> bool {
        self.awaits_hello(process)
    }

    pub fn ended_unheard(&self, process: &Process) -> bool {
        self.was_signalled_before_hello(process)
    }

    pub fn note_parted(&self, process: Process, error: Option<String>) {
        self.note_bye(process, error);
    }

    pub fn has_parted(&self, process: &Process) -> bool {
        self.has_sent_bye(process)
    }

    pub fn gave_up(&self, process: &Process) -> Option<String> {
        self.fatal_error(process)
    }

    pub fn silent_for(&self, timeout: Duration) -> Option<Process> {
        self.overdue_hello(timeout)
    }

    pub fn note_at(&self, hit: &FailpointHit) -> bool {
        self.note_failpoint(hit)
    }

    pub fn last_at(&self, process: &Process) -> Option<FailpointHit> {
        self.last_failpoint(process)
    }

    pub fn received_after(&self, event: &str, process: &Process) -> Vec<Process> {
        self.later_receivers(event, process)
    }

    pub fn note_acknowledged(&self, hit: &FailpointHit) {
        self.note_ack_returned(hit);
    }

    pub fn is_first_of(&self, process: &Process) -> bool {
        self.count_publish_result(process)
    }

    pub fn note_acked(&self, process: &Process, event: &str) {
        self.note_ack_succeeded(process, event);
    }

    pub fn come_to_barrier(&self, fault: &str, hit: &FailpointHit) -> BarrierArrival {
        self.arrive_at_barrier(fault, hit)
    }

    pub fn at_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.paused_at_barrier(fault)
    }

    pub fn confirmed(&self) -> usize {
        self.confirmed_events()
    }

    pub fn note_dead_letter_refused(&self, event: &str) {
        self.note_dlq_publish_failed(event);
    }

    pub fn dead_letter_refused(&self) -> bool {
        self.has_dlq_publish_failed()
    }

    pub fn has_begun(&self, name: &str) -> bool {
        self.has_phase_begun(name)
    }

    pub fn begin_exchange(&self, fault: &str) {
        self.start_counting_frames(fault);
    }

    pub fn has_begun_exchange(&self, fault: &str) -> bool {
        self.is_counting_frames(fault)
    }

    pub fn fire(&self, fault: &str) -> bool {
        self.mark_triggered(fault)
    }

    pub fn note_struck(&self, fault: &str, process: &Process) {
        self.note_affected_process(fault, process);
    }

    pub fn struck(&self, fault: &str) -> Option<Process> {
        self.affected_process(fault)
    }

    pub fn has_fired(&self, fault: &str) -> bool {
        self.is_triggered(fault)
    }

    pub fn note_done(&self, fault: &str) {
        self.note_fault_finished(fault);
    }

    pub fn is_done(&self, fault: &str) -> bool {
        self.is_fault_finished(fault)
    }

    pub fn halted(&self) -> Option<String> {
        self.halt_reason()
    }
}

impl UnitProxies {
    pub fn mend(&self, server: ServerRole, process: Option<&Process>) {
        self.heal(server, process);
    }
}

impl Server {
    pub fn first(&self) -> &Node {
        self.first_node()
    }

    pub fn lane(&self, hooks: Box<dyn ProxyHooks>) -> Arc<UnitConnections> {
        self.register_unit(hooks)
    }

    pub async fn end(&self) {
        self.shut_down().await;
    }

    pub fn ledger(&self) -> Result<&EffectsDatabase, EnvError> {
        self.effects_database()
    }
}

impl ServerPool {
    pub async fn turn(&self, unit: &Unit) -> ServerReservation {
        self.reserve(unit).await
    }

    pub async fn server(&self, lease: &Lease) -> Result<Arc<Server>, EnvError> {
        self.wait_for_server(lease).await
    }

    pub async fn all(&self) -> Vec<Arc<Server>> {
        self.booted_servers().await
    }
}
