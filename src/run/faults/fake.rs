//! A fake unit for the tests of injectors. It returns scripted probe results and logs each call.
//! It has no broker: faults that need one are tested on a real one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use parking_lot::Mutex;
use tempfile::TempDir;

use super::target::{
    Deployment, Outcome, Probes, Processes, Progress, Proxy, Requests, ServerControl, Servers,
    Target,
};
use crate::checks::spec::cut::{NetworkFault, ServerRole};
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::swap::{ServerUpgradePath, UpgradeOutcome};
use crate::checks::spec::{EventRef, FailpointTrigger};
use crate::evidence::Recorder;
use crate::evidence::event::{
    ContainerState, Exit, FailpointHit, FaultProbe, ProbeTiming, Process,
};
use crate::host::env::{EnvError, LockWait, TrafficCounters};
use crate::host::wait::Deadline;
use crate::names::{EvidenceSource, Failpoint, ServerKind};
use crate::servers::brokers::{Attestation, Broker, UnitNames};
use crate::servers::pool::probe_error::ProbeError;
use crate::suite::definition::model::Topology;

/// The number of effects of an event, and whether the broker shows its ACK.
pub(crate) type ProbeResult = (u64, bool);

/// A unit with one consumer process. It also plays each of its servers.
pub(crate) struct FakeUnit {
    recorder: Recorder,
    deadline: Deadline,
    /// By event: the results of its next probes. The last one repeats.
    probes: Mutex<BTreeMap<String, VecDeque<ProbeResult>>>,
    acknowledged: Vec<FailpointHit>,
    /// Events for which `has_received` is false the first time.
    reported_late: Mutex<BTreeSet<String>>,
    calls: Mutex<Vec<String>>,
    upgrade_path: ServerUpgradePath,
    _folder: TempDir,
}

/// The consumer process, paused at a failpoint with an event.
pub(crate) fn paused(point: Failpoint, event: &str) -> FailpointHit {
    FailpointHit {
        process: Process { worker: String::from("consumer"), incarnation: 1 },
        point,
        event: event.to_owned(),
        delivery: 1,
        redelivery_count: None,
        position: None,
        fingerprint: None,
        held: true,
    }
}

/// A trigger for the consumer at this failpoint.
pub(crate) fn failpoint(point: Failpoint) -> FailpointTrigger {
    FailpointTrigger {
        worker: String::from("consumer"),
        point,
        event: EventRef::Ordinal(1),
        times: None,
    }
}

impl FakeUnit {
    /// Takes the probe results of each event, and the events that the process has acknowledged.
    pub(crate) fn new(probes: &[(&str, &[ProbeResult])], acknowledged: &[&str]) -> Self {
        let folder = TempDir::new().expect("a folder");
        let recorder = Recorder::create(&folder.path().join("h.ndjson"), Instant::now());
        let probes =
            probes.iter().map(|(event, results)| (String::from(*event), results.to_vec().into()));
        let acknowledged = acknowledged.iter().map(|event| paused(Failpoint::AckReturned, event));
        Self {
            recorder: recorder.expect("a history"),
            deadline: (Instant::now() + Duration::from_secs(5)).into(),
            probes: Mutex::new(probes.collect()),
            acknowledged: acknowledged.collect(),
            reported_late: Mutex::default(),
            calls: Mutex::default(),
            upgrade_path: ServerUpgradePath {
                server: ServerKind::Kafka,
                from: String::from("1"),
                to: String::from("2"),
                forth: UpgradeOutcome::TakesOver,
                back: UpgradeOutcome::TakesOver,
            },
            _folder: folder,
        }
    }

    pub(crate) fn with_late_report(self, event: &str) -> Self {
        Self { reported_late: Mutex::new(BTreeSet::from([event.to_owned()])), ..self }
    }

    /// The calls so far, in order, such as `probe e-1: 0, true`, `kill` and `resume`.
    pub(crate) fn calls(&self) -> Vec<String> {
        self.calls.lock().clone()
    }

    pub(crate) fn log_call(&self, call: impl Into<String>) {
        self.calls.lock().push(call.into());
    }
}

#[async_trait]
impl Deployment for FakeUnit {
    fn is_halted(&self) -> bool {
        false
    }

    async fn catch_up(&self) -> Result<(), String> {
        self.calls.lock().push(String::from("catch up"));
        Ok(())
    }

    async fn restart_services(&self, _fault: &str) -> Result<Outcome, EnvError> {
        self.calls.lock().push(String::from("restart services"));
        Ok(Ok(String::new()))
    }
}

impl Target for FakeUnit {
    fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    fn deadline(&self) -> Deadline {
        self.deadline.clone()
    }

    fn ack_timeout_ms(&self) -> Option<u64> {
        None
    }
}

#[async_trait]
impl Processes for FakeUnit {
    async fn kill(&self, _process: &Process) -> Result<Exit, EnvError> {
        self.log_call("kill");
        Ok(Exit::Signal(9))
    }

    fn terminate(&self, _process: &Process) -> Result<(), EnvError> {
        self.log_call("terminate");
        Ok(())
    }

    async fn exit_within(&self, _process: &Process, grace: Duration) -> Option<Exit> {
        self.log_call(format!("wait {} s", grace.as_secs()));
        None
    }

    async fn freeze(&self, _process: &Process) -> Result<String, EnvError> {
        self.log_call("freeze");
        Ok(String::new())
    }

    async fn thaw(&self, _process: &Process) -> Result<String, EnvError> {
        self.log_call("thaw");
        Ok(String::new())
    }

    async fn restart(&self, _process: &Process) -> Result<(), EnvError> {
        self.log_call("restart");
        Ok(())
    }

    async fn hand_over(&self, _slow: &Process, event: &str) -> Result<Outcome, EnvError> {
        self.log_call(format!("hand over {event}"));
        Ok(Ok(String::new()))
    }

    async fn overtake(&self, _slow: &Process, event: &str) -> Result<Outcome, EnvError> {
        self.log_call(format!("overtake {event}"));
        Ok(Ok(String::new()))
    }

    async fn rebalance(&self, _busy: &Process) -> Result<Outcome, EnvError> {
        self.log_call("rebalance");
        Ok(Ok(String::new()))
    }

    async fn start_peer(&self, _busy: &Process) -> Result<Outcome, EnvError> {
        self.log_call("start peer");
        Ok(Ok(String::new()))
    }

    fn is_rebalancing(&self, _busy: &Process) -> bool {
        false
    }

    fn has_exited(&self, _process: &Process) -> bool {
        false
    }

    async fn switch_instance(&self, _worker: &str) -> Result<Outcome, EnvError> {
        self.log_call("switch instance");
        Ok(Ok(String::new()))
    }

    fn resume(&self, _paused: &FailpointHit) {
        self.log_call("resume");
    }

    fn paused_at_barrier(&self, _fault: &str) -> Vec<FailpointHit> {
        Vec::new()
    }

    fn close_barrier(&self, _fault: &str) -> Vec<FailpointHit> {
        Vec::new()
    }
}

impl Proxy for FakeUnit {
    fn cut(&self, _server: ServerRole, _process: Option<&Process>, _how: NetworkFault) {
        self.log_call("cut");
    }

    fn heal(&self, _server: ServerRole, _process: Option<&Process>) {
        self.log_call("heal");
    }

    /// The byte count rises with each call, so traffic always resumes after `heal`.
    fn traffic(&self, _server: ServerRole) -> TrafficCounters {
        TrafficCounters { met: 1, to_workers: self.calls().len() as u64, slowed: 0 }
    }

    fn is_frame_held(&self, _fault: &str) -> bool {
        !self.calls().iter().any(|call| call == "release")
    }

    fn release_frame(&self, _fault: &str) {
        self.log_call("release");
    }
}

#[async_trait]
impl Requests for FakeUnit {
    fn failed_requests(&self, _fault: &str) -> u32 {
        1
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

    async fn publish_later_events(&self) {
        self.log_call("publish");
    }
}

impl Servers for FakeUnit {
    fn broker(&self) -> &dyn Broker {
        unreachable!("there is no broker here")
    }

    fn names(&self) -> &UnitNames {
        unreachable!("there is no broker here")
    }

    fn topology(&self) -> &Topology {
        unreachable!("there is no broker here")
    }

    fn container(&self, _server: ServerRole) -> &dyn ServerControl {
        self
    }

    fn followers(&self) -> Vec<&dyn ServerControl> {
        vec![self]
    }

    fn upgrade_path(&self) -> Option<&ServerUpgradePath> {
        Some(&self.upgrade_path)
    }
}

#[async_trait]
impl Probes for FakeUnit {
    async fn probe(
        &self,
        fault: &str,
        when: ProbeTiming,
        handling: &FailpointHit,
    ) -> Result<FaultProbe, EnvError> {
        let mut probes = self.probes.lock();
        let results = probes.get_mut(&handling.event).expect("probe results for this event");
        let (effects, acked) = *results.front().expect("a probe result");
        if results.len() > 1 {
            results.pop_front();
        }
        self.log_call(format!("probe {}: {effects}, {acked}", handling.event));
        Ok(FaultProbe {
            fault: fault.to_owned(),
            when,
            event: handling.event.clone(),
            destination: String::from("shop"),
            effects,
            acked: Some(acked),
            position: None,
            redriven: None,
        })
    }

    /// The count rises with each call.
    async fn count_effects(&self) -> Result<u64, EnvError> {
        self.log_call("count effects");
        Ok(self.calls().len() as u64)
    }

    async fn record_lock_waits(&self, _paused: &FailpointHit) -> Result<Vec<LockWait>, EnvError> {
        Ok(Vec::new())
    }

    fn record_sockets(&self, _reason: &str) {}
}

impl Progress for FakeUnit {
    fn has_phase_begun(&self, _phase: &str) -> bool {
        true
    }

    fn workload_events(&self) -> u32 {
        1
    }

    fn events_reached(&self) -> u32 {
        1
    }

    fn phase_midpoint(&self, initial: u32) -> u32 {
        initial
    }

    fn published_in_phase(&self) -> Vec<String> {
        vec![String::from("e-0001")]
    }

    fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str {
        &process.worker
    }

    fn is_consumer(&self, _process: &Process) -> bool {
        true
    }

    fn process_count(&self, _worker: &str) -> u32 {
        1
    }

    fn reports_progress(&self, _process: &Process) -> bool {
        true
    }

    fn last_failpoint(&self, _process: &Process) -> Option<FailpointHit> {
        self.acknowledged.last().cloned()
    }

    fn has_received(&self, _process: &Process, event: &str) -> bool {
        let is_late = self.reported_late.lock().remove(event);
        if is_late {
            self.log_call(format!("{event} not reported"));
        }
        !is_late
    }

    fn is_redelivered(&self, _paused: &FailpointHit) -> bool {
        true
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        self.acknowledged.iter().filter(|ack| ack.process == *process).cloned().collect()
    }
}

/// Injectors only record container states, so one value serves for all of them.
fn any_state() -> ContainerState {
    ContainerState {
        server: ServerKind::Kafka,
        node: None,
        running: true,
        paused: false,
        oom_killed: false,
        started_at: String::new(),
        exit_code: None,
    }
}

#[async_trait]
impl ServerControl for FakeUnit {
    async fn state(&self) -> Result<ContainerState, EnvError> {
        self.log_call("state");
        Ok(any_state())
    }

    async fn take_down(&self, how: ShutdownMode) -> Result<ContainerState, EnvError> {
        self.log_call(format!("down {how:?}"));
        Ok(any_state())
    }

    async fn bring_back(&self, how: ShutdownMode) -> Result<ContainerState, EnvError> {
        self.log_call(format!("back {how:?}"));
        Ok(any_state())
    }

    async fn sync_disk(&self) -> Result<(), EnvError> {
        self.log_call("sync");
        Ok(())
    }

    async fn cut_power(&self) -> Result<bool, EnvError> {
        self.log_call("cut");
        Ok(true)
    }

    async fn come_back_as(&self, pin: &str) -> Result<ContainerState, EnvError> {
        self.log_call(format!("back as {pin}"));
        Ok(any_state())
    }

    async fn write_down(&self) -> Result<Option<String>, EnvError> {
        Ok(None)
    }

    async fn take_in(&self, data: &str) -> Result<(), EnvError> {
        self.log_call(format!("restore {data}"));
        Ok(())
    }

    async fn attested(&self) -> Result<Attestation, EnvError> {
        self.log_call("attest");
        let grade = EvidenceSource::Broker;
        Ok(Attestation { version: String::from("1"), grade, artifact: None, plausibility: None })
    }

    async fn ask(&self) -> Result<String, ProbeError> {
        self.log_call("ask");
        Err(EnvError::new("database", "refused").into())
    }

    async fn ready(&self, _timeout: Duration) -> Result<(), EnvError> {
        self.log_call("probe");
        Ok(())
    }
}
