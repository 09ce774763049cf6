//! Drives the service runtime through a crash, a handover and a stall, without servers.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::observed::Services;
use crate::checks::completion::decision::{Decision, Wait};
use crate::checks::completion::observation::Observation;
use crate::checks::completion::rules::handover::Takeover;
use crate::checks::completion::rules::{stall, start_up};
use crate::checks::completion::tracker::Status;
use crate::checks::spec::script::CAPABILITY;
use crate::evidence::event::decision::{Restart, Stall};
use crate::evidence::event::{Exit, Process};
use crate::names::BrokerKind;
use crate::plan::{Request, Unit, build};
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::supervisor_state::elapsed;
use crate::suite::definition::manifest;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::program::ServiceSpec;
use crate::suite::load;

const WORKER: &str = "consumer";
const EVENT: &str = "e-0001";

fn any_unit() -> Unit {
    let path = Path::new("fixtures/suites/valid/worker.yaml");
    let mut worker = manifest::load(path).expect("a manifest");
    let client = worker.clients.get_mut(&BrokerKind::Kafka).expect("a client");
    client.capabilities.push(CAPABILITY.to_owned());
    let loaded = load(&["fixtures/suites/valid/script.yaml", "fixtures/suites/valid/pins.yaml"]);
    let request =
        Request { sets: vec![String::from("new")], manifests: vec![worker], ..Request::default() };
    build(&loaded, &request).expect("a plan").units.remove(0)
}

/// A unit with one service, and no phase or fault left.
struct Run {
    unit: Unit,
    destinations: BTreeMap<String, String>,
    progress: UnitProgress,
}

impl Run {
    fn on(broker: BrokerKind) -> Self {
        let mut spec: WorkerSpec =
            serde_json::from_value(json!({"role": "consumer"})).expect("a worker");
        spec.program = Some(ServiceSpec::default());
        let workers = BTreeMap::from([(WORKER.to_owned(), spec)]);
        let mut unit = Unit { broker, workers, ..any_unit() };
        unit.phases.clear();
        unit.faults.clear();
        unit.checks.clear();
        unit.limits.deadline_s = 180;
        let destinations = BTreeMap::from([(String::from("billing"), String::from("group"))]);
        Self { unit, destinations, progress: UnitProgress::default() }
    }

    fn services(&self) -> Services<'_> {
        let Self { unit, destinations, progress } = self;
        Services { unit, destinations, progress, state: &progress.supervisor }
    }

    fn subscribe(&self, instance: &str, incarnation: u32) -> Process {
        let process = Process { worker: instance.to_owned(), incarnation };
        self.progress.supervisor.note_started(&process);
        self.progress.note_ready(process.clone());
        process
    }

    fn deliver(&self, process: &Process) {
        self.progress
            .supervisor
            .observe(Observation::Delivery { event: EVENT, is_repeated: false });
        self.progress.note_received(EVENT, process.clone());
    }

    fn exit(&self, process: &Process, code: i32) -> Option<Decision> {
        self.progress.note_exited(process.clone(), Exit::Code(code));
        let exits = self.services().note_exit(process, Exit::Code(code))?;
        Some(start_up::after_exit(exits, self.progress.is_ready(process)))
    }

    /// The status after a rest that begins now.
    fn rest(&self, seconds: u64) -> Status {
        let length = Duration::from_secs(seconds);
        let cpu = Observation::Cpu { percent: BTreeMap::new(), length, starved: Duration::ZERO };
        self.progress.supervisor.observe(cpu);
        self.progress.supervisor.tracker().status(elapsed() + length)
    }
}

#[test]
fn a_service_that_crashes_is_restarted_until_that_is_a_loop() {
    let run = Run::on(BrokerKind::Kafka);
    for incarnation in 1..10 {
        let process = run.subscribe(WORKER, incarnation);
        assert!(!run.services().is_recovering());
        assert_eq!(run.exit(&process, 1), Some(Decision::Restart(Restart::AfterExit)));
        assert!(run.services().is_recovering());
        run.progress.supervisor.note_restarted(&process);
    }
    let last = run.subscribe(WORKER, 10);
    assert_eq!(run.exit(&last, 1), Some(Decision::Stalled(Stall::CrashLoop { exits: 10 })));
}

#[test]
fn an_exit_with_code_0_is_excused_only_without_a_delivery() {
    let run = Run::on(BrokerKind::Kafka);
    for incarnation in 1..20 {
        let process = run.subscribe(WORKER, incarnation);
        assert_eq!(run.exit(&process, 0), Some(Decision::Restart(Restart::AfterExit)));
        assert!(!run.services().is_recovering());
    }
    let receiver = run.subscribe(WORKER, 20);
    run.deliver(&receiver);
    assert_eq!(run.services().note_exit(&receiver, Exit::Code(0)), Some(2));
    assert!(run.services().is_recovering());
}

#[test]
fn a_handover_ends_when_the_successor_rests_and_the_old_owner_is_not_restarted() {
    let run = Run::on(BrokerKind::Kafka);
    let services = run.services();
    let slow = run.subscribe(WORKER, 1);
    run.deliver(&slow);
    services.state.retire(&slow);
    let takeover = |status: Status| {
        services.successor(&slow, EVENT, &services.successors(&slow, EVENT)).takeover(&status)
    };
    let second = run.subscribe("consumer-2", 1);
    assert_eq!(takeover(run.rest(11)), None);
    run.deliver(&second);
    assert_eq!(takeover(run.rest(0)), None);
    assert_eq!(takeover(run.rest(11)), Some(Takeover::Rested));
    assert_eq!(run.exit(&slow, 1), None);
}

#[test]
fn a_standby_takes_over_with_a_new_fetch_but_on_kafka_only_as_a_member() {
    for (broker, expected) in [(BrokerKind::Pulsar, true), (BrokerKind::Kafka, false)] {
        let run = Run::on(broker);
        let services = run.services();
        let standby = run.subscribe(WORKER, 1);
        services.state.consumption.note_fetch(&standby);
        services.state.retire(&standby);
        let owner = run.subscribe("consumer-2", 1);
        let (standbys, owners) = services.standbys_and_owners(WORKER);
        assert_eq!(owners, [owner]);
        let fetches = services.note_switch(&standbys);
        assert!(!services.has_taken_over(&standby, &fetches));
        services.state.consumption.note_fetch(&standby);
        assert_eq!(services.has_taken_over(&standby, &fetches), expected);
    }
}

#[test]
fn a_pause_is_a_stall_unless_a_timer_a_nack_or_an_outage_explains_it() {
    for (broker, pause_s, expected) in [
        (BrokerKind::Kafka, 60, Decision::Wait(Wait::ProofOfStall)),
        (BrokerKind::Kafka, 71, Decision::Stalled(Stall::Pause { quiet_ms: 71_000 })),
        (BrokerKind::Pulsar, 71, Decision::Wait(Wait::ProofOfStall)),
    ] {
        let run = Run::on(broker);
        let services = run.services();
        run.deliver(&run.subscribe(WORKER, 1));
        services.note_sample(false);
        assert!(services.is_on_its_own());
        let situation = services.situation(Some("billing"));
        assert_eq!(stall::decide(&run.rest(pause_s), &situation), expected);
        let _outage = services.state.outage.try_lock().expect("no other outage");
        assert!(!services.is_on_its_own());
    }
}
