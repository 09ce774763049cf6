//! The released types and signatures of `plan` and `crash`.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use ackproof::checks::{CheckSpec, Need, PinSubject, Scope};
use ackproof::crash::{Answer, How, Swept, Turn};
use ackproof::evidence::History;
use ackproof::names::{BrokerKind, EventSet, Level, ServerKind};
use ackproof::plan::{
    Cell, ClientPin, ControlRef, CrashPoint, Expectation, KnownIssue, LeaseKind, LeftOut, Moment,
    OtherClient, Plan, Rate, Request, ServerKey, Subjects, Unit, UnitKind,
};
use ackproof::spec::FaultSpec;
use ackproof::suite::change::Defect;
use ackproof::suite::deviations::Occurs;
use ackproof::suite::manifest::{Lack, Manifest};
use ackproof::suite::model::{Limits, Phase, Topology, WorkerSpec, Workload};
use ackproof::suite::versions::VersionRange;
use ackproof::suite::waits::ComputedWait;
use ackproof::suite::{Loaded, Problem};
use ackproof::{crash, plan};
use jiff::civil::Date;

structs! {
    Answer { frame: String, nth: u32, at_us: u64 };
    Swept { fault: String, worker: String, event: u32, recording: String };
    Turn { server: ServerKind, frame: String, nth: u32, at_us: u64, answer: Option<Answer> };
    Cell {
        id: String, scenario: String, title: String, about: String, property: String,
        values: BTreeMap<String, String>, clauses: Vec<String>, level: Level, hazard: bool,
        broker: BrokerKind, server_pin: String, database_pin: String, client: ClientPin,
        producer: Option<ClientPin>, worker: String, pattern: String,
        dead_letter_mode: Option<String>, subject: String, rate: Option<Rate>,
        controls: Vec<ControlRef>, baseline: String, unsupported: Option<Lack>, only_control: bool,
        known: Vec<KnownIssue>, expectations: Vec<Expectation>, crash_point: Option<CrashPoint>
    };
    ClientPin { library: String, version: String };
    ControlRef { id: String, defect: Defect, unit: String, caught_by: String, strikes: EventSet };
    CrashPoint {
        place: u32, server: ServerKind, frame: String, nth: u32, moment: Moment, at_us: u64
    };
    Expectation { check: String, of: PinSubject, versions: VersionRange };
    KnownIssue {
        check: String, of: PinSubject, versions: VersionRange, reason: String, url: String,
        expires: Date, occurs: Occurs
    };
    LeftOut { word: String, cells: Vec<String> };
    OtherClient { client: ClientPin, manifest: String };
    Plan {
        version: u32, suite_hash: String, seed: u64, profile: String, left_out: Vec<LeftOut>,
        cells: Vec<Cell>, units: Vec<Unit>
    };
    Rate { others: Vec<String>, at_least: u32 };
    Request {
        profile: Option<String>, sets: Vec<String>, clients: Vec<String>, producer: Option<String>,
        overrides: Vec<String>, filters: Vec<String>, subjects: Subjects, seed: u64,
        repeat: NonZeroU32, shard: Option<String>, without: Vec<String>, manifests: Vec<Manifest>,
        publisher: Option<Manifest>
    };
    ServerKey {
        kind: ServerKind, pin: String, settings: BTreeMap<String, String>, nodes: u32,
        then: Option<String>
    };
    Unit {
        id: String, kind: UnitKind, broker: BrokerKind, server: ServerKey, database: ServerKey,
        lease: LeaseKind, database_lease: LeaseKind, worker_manifest: String,
        producer: Option<OtherClient>, earlier: Option<OtherClient>, seed: u64, topology: Topology,
        workload: Workload, workers: BTreeMap<String, WorkerSpec>, phases: Vec<Phase>,
        faults: Vec<FaultSpec>, checks: Vec<CheckSpec>, limits: Limits, scope: Scope,
        waits: Vec<ComputedWait>, records: Option<String>
    };
}

enums! {
    How { Kill, Cut }
    LeaseKind { Shared, Exclusive, Own }
    Moment { Before, After }
    Subjects { Scenarios, OnlyControls }
    UnitKind { Subject, Control(String), Baseline }
}

constants! {
    plan::PLAN_VERSION: u32;
    plan::REDRIVER: &str;
}

functions! {
    CrashPoint::name(&CrashPoint) -> String;
    Plan::only(Plan, &BTreeSet<String>) -> Plan;
    Unit::leases(&Unit) -> [(ServerKey, LeaseKind); 2];
    Unit::puts_off(&Unit) -> Option<&str>;
    Unit::needs(&Unit, Need) -> bool;
    Unit::may_end(&Unit, &str, i32) -> bool;
    Unit::manifest_of(&Unit, &WorkerSpec) -> &String;
    crash::exchange(&History, &str) -> Vec<Turn>;
    crash::recording(&Plan) -> Result<(Plan, Swept), String>;
    crash::spread(&Plan, &Plan, &Swept, &[Turn], How) -> Plan;
    plan::build(&Loaded, &Request) -> Result<Plan, Vec<Problem>>;
    plan::idle_pins(&Plan, &Request) -> Vec<&str>;
    plan::scenarios(&Loaded, Option<&str>) -> Result<BTreeSet<String>, Vec<Problem>>;
    plan::taken(&Plan, &[String]) -> Result<BTreeSet<String>, Vec<Problem>>;
}

iterators! {
    Cell::subjects(&Cell) -> &String;
    ServerKey::versions(&ServerKey) -> ServerKey;
    Unit::manifests(&Unit) -> &String;
}
