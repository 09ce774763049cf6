//! A finished run for tests to modify and judge: the plan, the run record and the histories of one
//! cell's subject, negative control and baseline. Unmodified, the cell passes.

#![allow(dead_code)]

pub mod assertions;

use std::collections::{BTreeMap, BTreeSet};

use ackproof::internals::{
    AfterKill, AttestedComponent, AttestedVersion, Bound, BrokerKind, Cell, CheckSpec, ClientPin,
    ContainerState, ControlRef, Defect, Event, EventRef, EventSet, EvidenceSource, Exit, Failpoint,
    FailpointTrigger, FaultSpec, HISTORY_VERSION, History, HistorySource, Host, KillSpec,
    LeaseKind, Level, Limits, PLAN_VERSION, Pin, PinSubject, ProbeTiming, ReadKind, Role,
    RunEvidence, RunRecord, Scope, ServerKey, ServerKind, SettleStep, TopicRole, Topology, Trial,
    Unit, UnitRole, UnitRun, UnusableHistory, Workload, judge_histories,
};
use ackproof::{CellReport, Plan, RunReport};

use crate::history_builder::*;

pub const SUBJECT: &str = "subject";
pub const CONTROL: &str = "control";
pub const BASELINE: &str = "baseline";
pub const RUN_ID: &str = "r-1";

/// The evidence of a run. Histories are keyed by unit id.
pub struct RunFixture {
    pub plan: Plan,
    pub run: RunRecord,
    pub unit_histories: BTreeMap<String, HistoryBuilder>,
    /// The units whose history files cannot be read.
    pub unreadable: BTreeSet<String>,
}

impl RunFixture {
    /// A consumer is killed before it acknowledges event 2. The subject's inbox deduplicates the
    /// redelivery, and the control processes it twice.
    pub fn new() -> Self {
        Self {
            plan: plan(),
            run: run_record(),
            unit_histories: BTreeMap::from([
                (SUBJECT.to_owned(), history_with_kill(SUBJECT, 1)),
                (CONTROL.to_owned(), history_with_kill(CONTROL, 2)),
                (BASELINE.to_owned(), fault_free_history(BASELINE)),
            ]),
            unreadable: BTreeSet::new(),
        }
    }

    pub fn cell_mut(&mut self) -> &mut Cell {
        &mut self.plan.cells[0]
    }

    pub fn unit_mut(&mut self, id: &str) -> &mut Unit {
        self.plan.units.iter_mut().find(|unit| unit.id == id).expect("a unit")
    }

    pub fn edit_history(
        &mut self,
        unit: &str,
        edit: impl FnOnce(HistoryBuilder) -> HistoryBuilder,
    ) {
        let history = self.unit_histories.remove(unit).expect("a history");
        self.unit_histories.insert(unit.to_owned(), edit(history));
    }

    /// Each unit's sealed history, or the reason why it cannot be used.
    pub fn sealed_histories(&self) -> BTreeMap<String, Result<History, UnusableHistory>> {
        let mut histories = BTreeMap::new();
        for (unit, history) in &self.unit_histories {
            let sealed = history.clone().and(Event::Sealed { records: 0 });
            histories.insert(unit.clone(), Ok(sealed.build()));
        }
        for unit in &self.unreadable {
            let name = format!("{unit}.ndjson");
            histories.insert(unit.clone(), Err(UnusableHistory::Missing { name }));
        }
        histories
    }

    pub fn report(&self) -> RunReport {
        judge_histories(
            RunEvidence {
                plan: &self.plan,
                run: &self.run,
                source: HistorySource::Memory(&self.sealed_histories()),
            },
            "root",
        )
    }

    pub fn cell_report(&self) -> CellReport {
        self.report().cells.remove(0)
    }
}

fn run_record() -> RunRecord {
    let unit_run = |id: &str| UnitRun {
        history: format!("histories/{id}.ndjson"),
        sha256: String::from("0"),
        started_ms: 0,
        duration_ms: 7,
        waits: Vec::new(),
    };
    let units = [SUBJECT, CONTROL, BASELINE].map(|id| (id.to_owned(), unit_run(id)));
    RunRecord {
        version: 3,
        id: RUN_ID.to_owned(),
        started: String::from("2030-01-02T03:04:05Z"),
        ackproof: String::from("0.1.0"),
        command: COMMAND.map(String::from).into(),
        host: Host {
            os: String::from("linux"),
            kernel: String::new(),
            cpus: 2,
            memory_mb: 1,
            engine: String::new(),
        },
        duration_ms: 9,
        cancelled: false,
        stopped_after: None,
        strict: false,
        servers: Vec::new(),
        workers: Vec::new(),
        plan_sha256: String::new(),
        units: BTreeMap::from(units),
    }
}

fn plan() -> Plan {
    Plan {
        version: PLAN_VERSION,
        suite_hash: String::from("s"),
        seed: 7,
        profile: String::from("p"),
        left_out: Vec::new(),
        declared_clients: Default::default(),
        cells: vec![planned_cell()],
        units: vec![
            planned_unit(SUBJECT, UnitRole::Subject, vec![kill_fault()]),
            planned_unit(CONTROL, UnitRole::Control(String::from("no-inbox")), vec![kill_fault()]),
            planned_unit(BASELINE, UnitRole::Baseline, Vec::new()),
        ],
    }
}

/// Has an argument that needs quotes, and a filter that a cell's `reproduce` command replaces.
const COMMAND: [&str; 9] = [
    "/bin/ackproof",
    "run",
    "my suites",
    "--set",
    "previous",
    "--filter",
    "id(x)",
    "--jobs=3",
    "--seed=7",
];

fn planned_cell() -> Cell {
    Cell {
        id: String::from("at-least-once/kill@kafka-4.3.1+rdkafka-2.1.0"),
        scenario: String::from("at-least-once/kill"),
        title: String::new(),
        about: String::new(),
        property: String::from("at-least-once"),
        clauses: vec![String::from("ACK-3")],
        values: BTreeMap::from([(String::from("partitions"), String::from("1"))]),
        level: Level::Core,
        hazard: false,
        prevented_by: Vec::new(),
        broker: BrokerKind::Kafka,
        server_pin: String::from("4.3.1"),
        database_pin: String::from("17"),
        client: ClientPin { library: String::from("rdkafka"), version: String::from("2.1.0") },
        worker: String::from("rust"),
        producer: None,
        pattern: String::from("inbox"),
        dead_letter_mode: None,
        subject: SUBJECT.to_owned(),
        rate: None,
        controls: vec![ControlRef {
            id: String::from("no-inbox"),
            defect: Defect::WrongWorker,
            unit: CONTROL.to_owned(),
            caught_by: String::from("effects"),
            fails_on: EventSet::Affected,
        }],
        baseline: BASELINE.to_owned(),
        reference_kind: None,
        unsupported: None,
        only_control: false,
        known: Vec::new(),
        expectations: Vec::new(),
        crash_point: None,
        trial: Trial::New,
        compares_findings: false,
        on_new_version: None,
    }
}

pub fn kill_fault() -> FaultSpec {
    FaultSpec::Kill(kill_spec())
}

pub(crate) fn kill_spec() -> KillSpec {
    KillSpec {
        id: String::from("kill"),
        when: FailpointTrigger {
            worker: String::from("consumer"),
            point: Failpoint::BeforeAck,
            event: EventRef::Ordinal(2),
            times: None,
        },
        then: AfterKill::Restart,
        earlier_acks: None,
    }
}

/// Makes this the only fault of the unit.
pub fn set_fault(unit: &mut Unit, fault: FaultSpec) {
    unit.faults = vec![fault.clone()];
    unit.scope.faults = vec![fault];
}

pub fn effects_check(of: EventSet, count: Bound) -> CheckSpec {
    CheckSpec::Effects(ackproof::internals::EffectsSpec { of, count, after: None })
}

fn planned_unit(id: &str, role: UnitRole, faults: Vec<FaultSpec>) -> Unit {
    let pin = |subject, version: &str| Pin { subject, version: version.to_owned() };
    Unit {
        id: id.to_owned(),
        role,
        broker: BrokerKind::Kafka,
        server: ServerKey::new(ServerKind::Kafka, "4.3.1"),
        database: ServerKey::new(ServerKind::Postgres, "17"),
        lease: LeaseKind::Shared,
        database_lease: LeaseKind::Shared,
        worker_manifest: String::from("rust"),
        producer: None,
        earlier: None,
        seed: 7,
        topology: Topology {
            provider: None,
            partitions: 1,
            nodes: 1,
            destinations: BTreeMap::new(),
            dead_letter: None,
            server: BTreeMap::new(),
            database: BTreeMap::new(),
            settings: BTreeMap::new(),
        },
        workload: Workload { events: 2, keys: 2, payload_bytes: 9, ..Workload::default() },
        workers: BTreeMap::new(),
        phases: Vec::new(),
        faults: faults.clone(),
        checks: vec![
            effects_check(EventSet::All, Bound::Exactly(1)),
            CheckSpec::Drained(ackproof::internals::DrainedSpec {}),
        ],
        limits: Limits { deadline_s: 60, deliveries: 20 },
        scope: Scope {
            destinations: BTreeSet::from([DESTINATION.to_owned()]),
            redriver: None,
            ack_timeout_ms: None,
            drained: true,
            faults,
            pins: vec![
                pin(PinSubject::Server(ServerKind::Kafka), "4.3.1"),
                pin(PinSubject::Server(ServerKind::Postgres), "17"),
                pin(PinSubject::Client(String::from("rdkafka")), "2.1.0"),
            ],
            path: None,
            delivery_cap: 20,
        },
        waits: Vec::new(),
        records: None,
        timer_factor: None,
    }
}

fn attested(subject: AttestedComponent, version: &str) -> Event {
    Event::Attested(AttestedVersion {
        subject,
        pin: version.to_owned(),
        version: version.to_owned(),
        grade: EvidenceSource::Broker,
        artifact: None,
        plausibility: None,
    })
}

pub fn running_container(server: ServerKind) -> ContainerState {
    ContainerState {
        server,
        node: None,
        running: true,
        paused: false,
        oom_killed: false,
        started_at: String::from("once"),
        exit_code: None,
    }
}

/// A worker starts, reports its client version and becomes ready.
pub fn startup_events(process_name: &str, role: Role) -> Vec<Event> {
    let process = process(process_name);
    let library = String::from("rdkafka");
    let client = AttestedComponent::Client { process: process.clone(), library };
    vec![started(process_name, role), attested(client, "2.1.0"), Event::ClaimReady { process }]
}

pub fn worker_exit(process_name: &str, exit: Exit, signalled_by_us: Option<i32>) -> Event {
    Event::WorkerExited { process: process(process_name), exit, signalled_by_us }
}

fn container_states() -> [Event; 2] {
    [
        Event::Container(running_container(ServerKind::Kafka)),
        Event::Container(running_container(ServerKind::Postgres)),
    ]
}

/// The servers report their versions, and a producer publishes two events.
fn history_until_published(unit: &str) -> HistoryBuilder {
    let header = Event::Unit {
        version: HISTORY_VERSION,
        unit: unit.to_owned(),
        run: RUN_ID.to_owned(),
        seed: 7,
        began_ms: None,
    };
    HistoryBuilder::new()
        .and(header)
        .and(attested(AttestedComponent::Server(ServerKind::Kafka), "4.3.1"))
        .and(attested(AttestedComponent::Server(ServerKind::Postgres), "17.5"))
        .extend(container_states())
        .extend([planned(1), planned(2)])
        .extend(startup_events("producer/1", Role::Producer))
        .extend([confirmed(1, "0@0"), confirmed(2, "0@1")])
        .and(worker_exit("producer/1", Exit::Code(0), None))
}

/// Appends the five settle steps, the final reads and the reads at teardown. Each audit row is
/// given as its sequence number, its writer and its event's ordinal.
fn finish_history(
    history: HistoryBuilder,
    last_consumer: &str,
    rows: &[(i64, &str, u32)],
) -> HistoryBuilder {
    let audit_rows = |read_kind| {
        rows.iter().map(move |&(seq, writer, ordinal)| {
            let Event::AuditRow(mut row) = effect(seq, writer, ordinal) else { unreachable!() };
            row.why = read_kind;
            Event::AuditRow(row)
        })
    };
    history
        .extend([settle_done(SettleStep::Heal), settle_done(SettleStep::Expected)])
        .and(sockets(last_consumer, 2, &[]))
        .and(worker_exit(last_consumer, Exit::Code(0), Some(15)))
        .extend([settle_done(SettleStep::StopWorkers), settle_done(SettleStep::NoBackend)])
        .extend(with_keys(final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1")])))
        .and(final_cursor(committed(2)))
        .extend(audit_rows(ReadKind::Final))
        .and(settle_done(SettleStep::FinalReads))
        .and(cursor_read(TopicRole::Source, DESTINATION, ReadKind::Teardown, committed(2)))
        .extend(audit_rows(ReadKind::Teardown))
        .extend(container_states())
        .and(health(3))
}

fn fault_free_history(unit: &str) -> HistoryBuilder {
    let history = history_until_published(unit)
        .extend(startup_events("consumer/1", Role::Consumer))
        .extend([received("consumer/1", 1), received("consumer/1", 2)]);
    finish_history(history, "consumer/1", &[(1, "consumer/1", 1), (2, "consumer/1", 2)])
}

/// The consumer is killed before it acknowledges event 2, which ends with `effect_count` effects.
fn history_with_kill(unit: &str, effect_count: usize) -> HistoryBuilder {
    let history = history_until_published(unit)
        .extend(startup_events("consumer/1", Role::Consumer))
        .extend([received("consumer/1", 1), received("consumer/1", 2)])
        .and(triggered("kill", "consumer/1", Failpoint::BeforeAck, 2))
        .and(sockets("consumer/1", 2, &[]))
        .and(probe("kill", ProbeTiming::Before, 2, 1, false))
        .and(worker_exit("consumer/1", Exit::Signal(9), Some(9)))
        .and(killed("kill", "consumer/1"))
        .and(probe("kill", ProbeTiming::After, 2, 1, false))
        .extend(startup_events("consumer/2", Role::Consumer))
        .and(received("consumer/2", 2));
    let rows = [(1, "consumer/1", 1), (2, "consumer/1", 2), (3, "consumer/2", 2)];
    finish_history(history, "consumer/2", &rows[..=effect_count])
}
