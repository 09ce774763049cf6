//! The released types and signatures of the suite language in `suite`.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::Empty;
use std::path::Path;

use ackproof::checks::{CheckSpec, PinSubject};
use ackproof::names::{BrokerKind, EventSet, Level, Point, Role, ServerKind, TopicRole};
use ackproof::spec::cut::HowCut;
use ackproof::spec::frame::{FrameAction, FrameSpec};
use ackproof::spec::stall::StallEnd;
use ackproof::spec::swap::{End, PathSpec};
use ackproof::spec::time::Time;
use ackproof::spec::{EventRef, FaultSpec};
use ackproof::suite;
use ackproof::suite::Problem;
use ackproof::suite::change::{Change, ControlSpec, Defect, FaultChange, WorkerChange};
use ackproof::suite::control::Story;
use ackproof::suite::deviations::{
    DeviationSpec, DeviationsFile, DeviationsKind, ExpectFor, KnownSpec, Occurs, VersionsOf,
};
use ackproof::suite::handler::{Behaviour, HandlerRule, Selection};
use ackproof::suite::library::{Libraries, Library};
use ackproof::suite::manifest::{
    Build, ClientManifest, Lack, Manifest, OtherVersion, Releases, Toolchain, WorkerKind,
};
use ackproof::suite::model::{
    Again, AgainPayload, DeadLetterMode, DeadLetterSpec, DeadLetterTopology, Destination, Limits,
    OnDeadLetterFailure, Phase, Presence, ProviderSpec, RawPayload, RedriveSpec, Scenario, Share,
    SubscriptionType, SuiteFile, SuiteKind, Topology, Until, WorkerSpec, Workload,
};
use ackproof::suite::options::{ClientOptions, Values};
use ackproof::suite::pins::{
    ClientPath, Globs, PinsFile, PinsKind, ProfileFile, ProfileKind, ServerImage,
};
use ackproof::suite::program::{ProgramSpec, Sample};
use ackproof::suite::repeat::RepeatSpec;
use ackproof::suite::versions::{BadRange, Coverage, VersionRange};
use ackproof::suite::waits::ComputedWait;
use ackproof::suite::workload::AttributeRule;
use globset::GlobMatcher;
use serde_saphyr::Spanned;

structs! {
    ControlSpec {
        id: String, defect: Defect, caught_by: String, strikes: EventSet, change: Change,
        brokers: Vec<BrokerKind>
    };
    FaultChange {
        at: Option<Point>, event: Option<EventRef>, until: Option<StallEnd>,
        frame: Option<BTreeMap<ServerKind, String>>, action: Option<FrameAction>,
        how: Option<HowCut>, lasts: Option<Time>
    };
    WorkerChange {
        pattern: Option<String>, program: Option<ProgramSpec>, handler: Option<Vec<HandlerRule>>,
        dead_letter_mode: Option<DeadLetterMode>, max_deliveries: Option<u32>,
        outbox: Option<String>, on_dead_letter_failure: Option<OnDeadLetterFailure>,
        options: BTreeMap<BrokerKind, BTreeMap<String, String>>,
        client_options: BTreeMap<String, BTreeMap<String, Option<String>>>, count: Option<u32>
    };
    Story {
        topology: Topology, workers: BTreeMap<String, WorkerSpec>, faults: Vec<FaultSpec>,
        checks: Vec<CheckSpec>
    };
    DeviationSpec {
        scenarios: Vec<String>, check: String, versions_of: VersionsOf, reason: String, url: String,
        expires: String, occurs: Occurs
    };
    DeviationsFile { kind: DeviationsKind, deviations: Vec<DeviationSpec> };
    ExpectFor {
        client: Option<String>, server: Option<ServerKind>, versions: String,
        checks: Vec<CheckSpec>
    };
    KnownSpec {
        check: String, versions_of: VersionsOf, reason: String, url: String, expires: String,
        occurs: Occurs
    };
    VersionsOf { client: Option<String>, server: Option<ServerKind>, versions: String };
    HandlerRule { of: Selection, does: Behaviour, times: Option<u32> };
    Build {
        command: Vec<String>, env: BTreeMap<String, String>, artifact: String, warm_up: Vec<String>
    };
    Lack { capability: String, reason: String, url: String };
    Manifest {
        kind: WorkerKind, name: String, language: String, toolchain: Option<Toolchain>,
        inputs: Vec<String>, lock_files: Vec<String>, build: Option<Build>, image: Option<String>,
        run: Vec<String>, clients: BTreeMap<BrokerKind, ClientManifest>, patterns: Vec<String>,
        is_usual: bool
    };
    OtherVersion { version: String, capabilities: Option<Vec<String>>, lacks: Option<Vec<Lack>> };
    Toolchain { name: String, probe: Vec<String> };
    Again { event: u32, payload: AgainPayload, key: Option<u32> };
    DeadLetterSpec { mode: DeadLetterMode, max_deliveries: u32, on_failure: OnDeadLetterFailure };
    DeadLetterTopology { topic: Presence, subscription: Presence, partitions: Option<u32> };
    Destination { subscription: SubscriptionType, group: BTreeMap<String, String> };
    Limits { deadline_s: u32, deliveries: u64 };
    Phase { name: String, start: Vec<String>, until: Until, stop: Vec<String> };
    ProviderSpec { silent: Option<Selection>, late: Option<Selection> };
    RawPayload { event: u32, base64: String };
    RedriveSpec { pilot: u32, rate_per_s: u32 };
    Scenario {
        id: Spanned<String>, title: String, about: String, clauses: Vec<Spanned<String>>,
        level: Level, brokers: Vec<BrokerKind>, needs: Vec<Spanned<String>>, topology: Topology,
        workload: Workload, workers: BTreeMap<String, Spanned<WorkerSpec>>,
        phases: Vec<Spanned<Phase>>, faults: Vec<Spanned<FaultSpec>>,
        checks: Vec<Spanned<CheckSpec>>, limits: Limits, repeat: Option<RepeatSpec>, hazard: bool,
        controls: Vec<Spanned<ControlSpec>>, known: Vec<KnownSpec>, expect_for: Vec<ExpectFor>,
        vars: BTreeMap<String, String>, matrix: BTreeMap<String, Vec<String>>,
        combination: Option<_>
    };
    SuiteFile {
        kind: SuiteKind, property: Spanned<String>, include: Vec<_>, vars: BTreeMap<String, String>,
        scenarios: Vec<Spanned<Scenario>>
    };
    Topology {
        partitions: u32, nodes: u32, destinations: BTreeMap<String, Destination>,
        dead_letter: Option<DeadLetterTopology>, provider: Option<ProviderSpec>,
        server: BTreeMap<BrokerKind, BTreeMap<String, String>>, database: BTreeMap<String, String>,
        settings: BTreeMap<BrokerKind, BTreeMap<String, String>>
    };
    WorkerSpec {
        role: Role, pattern: Option<String>, program: Option<ProgramSpec>, client: End,
        destination: Option<String>, count: u32,
        options: BTreeMap<BrokerKind, BTreeMap<String, String>>,
        client_options: BTreeMap<String, BTreeMap<String, Option<String>>>,
        handler: Vec<HandlerRule>, publishes: Option<Share>, outbox: Option<String>,
        dead_letter: Option<DeadLetterSpec>, redrive: Option<RedriveSpec>
    };
    ClientOptions {
        either: BTreeMap<String, Values>, consumer: BTreeMap<String, Values>,
        producer: BTreeMap<String, Values>
    };
    ClientPath { library: String, from: String, to: String };
    ProfileFile {
        kind: ProfileKind, name: Spanned<String>, about: String, scenarios: Vec<Spanned<String>>,
        levels: Option<Vec<Spanned<Level>>>
    };
    RepeatSpec { runs: u32, at_least: u32, seed: Option<u64> };
    ComputedWait { what: String, ms: u64 };
}

open_structs! {
    Change {
        workers: BTreeMap<String, WorkerChange>, faults: BTreeMap<String, FaultChange>,
        lies: Vec<FrameSpec>, settings: BTreeMap<BrokerKind, BTreeMap<String, String>>,
        database: BTreeMap<String, String>, subscriptions: BTreeMap<String, SubscriptionType>,
        dead_letter: Option<DeadLetterTopology>, checks: Vec<CheckSpec>,
        withhold_event: Option<u32>
    };
    ClientManifest {
        library: String, version: String, capabilities: Vec<String>, lacks: Vec<Lack>,
        options: Option<ClientOptions>, others: Vec<OtherVersion>, releases: Option<Releases>
    };
    Workload {
        events: u32, keys: u32, payload_bytes: u32, amounts: Vec<i64>, poison: Vec<u32>,
        marked: Vec<u32>, bytes: Vec<RawPayload>, again: Vec<Again>, attributes: Vec<AttributeRule>
    };
    PinsFile {
        kind: PinsKind, sets: BTreeMap<String, BTreeMap<ServerKind, Spanned<String>>>,
        clients: BTreeMap<String, BTreeMap<String, Spanned<String>>>, paths: Vec<Spanned<PathSpec>>,
        client_paths: Vec<Spanned<ClientPath>>, images: Vec<ServerImage>
    };
    ProgramSpec {
        command: Vec<String>, env: BTreeMap<String, String>, schema: String,
        effects: BTreeMap<String, String>, message: Option<String>, samples: Vec<Sample>,
        poison: Option<String>, image: Option<String>, migrate: Vec<String>, topics: Vec<String>,
        group: Option<String>, dlq: Option<String>, retry_topic: Option<String>,
        outputs: Vec<String>, broker_port: Option<u16>, database_port: Option<u16>,
        database_name: Option<String>, database_user: Option<String>, single_instance: bool,
        publish_timeout_s: Option<u16>
    };
}

public_fields! {
    Library { broker: BrokerKind, versions: BTreeSet<String> };
}

enums! {
    Defect { WrongWorker, WrongSetting, WrongExpectation, WrongServer }
    DeviationsKind { Deviations }
    Occurs { Always, Sometimes }
    Behaviour {
        Ok, Fail, FailForGood, Undecodable, Decode, Slow(Time), Hang, ForgetAck, AckCumulative,
        Nack, NackFirst, ReconsumeLater(Time), Crash
    }
    Selection { All, Poison, Healthy, Marked, Unmarked, Events(Vec<u32>), Every(u32) }
    WorkerKind { Worker }
    AgainPayload { Same, Other }
    DeadLetterMode { Client, Application, Transaction }
    OnDeadLetterFailure { Retry, LogAndAck }
    Presence { Created, Absent }
    Share { Once, Poison, Healthy, Marked, Unmarked, Events(Vec<u32>), Again }
    SubscriptionType { Exclusive, Failover, Shared, KeyShared, ShareGroup }
    SuiteKind { Suite }
    PinsKind { Pins }
    ProfileKind { Profile }
    BadRange { NoBound(String), Empty }
    Coverage { All, Part, Nothing }
}

open_enums! {
    Until {
        Drained, DeadLettered, DeadLetterRefused, Redriven, Acknowledged(TopicRole),
        Assigned(String), Forgotten(String), Exited(String), Relayed(String), FaultsDone,
        Triggered(String), AfterMs(u32)
    }
}

constants! {
    suite::handler::CRASH_CODE: i32;
    suite::handler::FATAL_CODE: i32;
    suite::handler::MOST_EVENTS: u32;
    suite::options::OWN: &[(&str, &str, &[Role])];
    suite::program::IDS: [&str; 3];
    suite::versions::RANGE_HELP: &str;
    suite::vocabulary::CAPABILITIES: &[(&str, &[BrokerKind])];
    suite::vocabulary::CLAUSES: &[&str];
    suite::vocabulary::CONTRACT_VERSION: u32;
    suite::vocabulary::ID_HELP: &str;
    suite::vocabulary::PATTERNS: &[(&str, Role)];
    suite::vocabulary::RECORD_LOCK: (&str, u64);
    suite::vocabulary::SPECIAL_PATTERNS: &[(&str, Role)];
    suite::vocabulary::WITHOUT_DATABASE: &str;
}

functions! {
    ControlSpec::concerns(&ControlSpec, BrokerKind) -> bool;
    Story::of(&Scenario) -> Story;
    Story::of_clients(Story, BrokerKind, fn(Role) -> &'static String) -> Story;
    Story::with(Story, &Change) -> Story;
    Story::expecting(Story, &[CheckSpec]) -> Story;
    DeviationSpec::globs(&DeviationSpec) -> Globs;
    ExpectFor::subject(&ExpectFor) -> Option<PinSubject>;
    VersionsOf::subject(&VersionsOf) -> Option<PinSubject>;
    Behaviour::time(Behaviour) -> Option<Time>;
    Behaviour::fails(Behaviour) -> bool;
    Behaviour::needs(Behaviour, BrokerKind) -> Option<&'static str>;
    Behaviour::resolved(Behaviour, Option<u64>) -> Behaviour;
    Selection::of(EventSet) -> Option<Selection>;
    Selection::takes_any(&Selection, &Workload) -> bool;
    Selection::ordinals(&Selection, &Workload, u32) -> Box<dyn Iterator<Item = u32>>;
    Selection::takes(&Selection, u32, &Workload) -> bool;
    Libraries::learn(&mut Libraries, &Manifest);
    Libraries::get(&Libraries, &str) -> Option<&Library>;
    Libraries::options(&Libraries, BrokerKind) -> Option<Vec<&ClientOptions>>;
    Library::told(&Library) -> Option<Vec<&ClientOptions>>;
    Manifest::plays(&Manifest, Role) -> bool;
    Manifest::lacks(&Manifest, Empty<&String>) -> Option<Lack>;
    Manifest::variants(&Manifest) -> Vec<Manifest>;
    Share::firsts(&Share) -> Option<Selection>;
    Topology::creates_dead_letters(&Topology) -> bool;
    Topology::dead_letter_partitions(&Topology) -> u32;
    Topology::is_shared_out(&Topology, &WorkerSpec) -> bool;
    Topology::record_lock_ms(&Topology, &WorkerSpec) -> Option<u64>;
    Topology::coordinates_transactions(&Topology) -> bool;
    Topology::is_compacted(&Topology) -> bool;
    Until::awaits_faults(&Until) -> bool;
    WorkerSpec::may_crash(&WorkerSpec) -> bool;
    WorkerSpec::puts_off(&WorkerSpec) -> bool;
    ClientOptions::of(&ClientOptions, BrokerKind, Role, &str) -> Option<&Values>;
    Values::in_words(&Values) -> String;
    Values::admit(&Values, &str) -> bool;
    Globs::of(Vec<&str>) -> Globs;
    Globs::take(&Globs, &str) -> bool;
    VersionRange::admits(&VersionRange, &str) -> Option<bool>;
    VersionRange::covers(&VersionRange, &str) -> Coverage;
    VersionRange::overlaps(&VersionRange, &VersionRange) -> bool;
    suite::handler::deciding(Vec<&HandlerRule>, &Workload) -> Vec<Option<&HandlerRule>>;
    suite::manifest::load(&Path) -> Result<Manifest, Vec<Problem>>;
    suite::model::has_coordinator(&BTreeMap<String, String>) -> bool;
    suite::options::own(&str) -> Option<(Values, &'static [Role])>;
    suite::outbox::outbox_of(&str, &WorkerSpec, Empty<&str>) -> Option<&str>;
    suite::pins::glob(&str) -> Result<GlobMatcher, String>;
    suite::pins::is_pin(&str) -> bool;
    suite::program::filled(&str, &[(&str, &str)]) -> String;
    suite::share::has_copies(Option<&Share>) -> bool;
    suite::share::has_first(Option<&Share>, u32, &Workload) -> bool;
    suite::vocabulary::ack_timeout_option(BrokerKind) -> &'static str;
    suite::vocabulary::check_events(&CheckSpec) -> Option<EventSet>;
    suite::vocabulary::concerns(&str, BrokerKind) -> bool;
    suite::vocabulary::is_id(&str) -> bool;
    suite::vocabulary::is_url(&str) -> bool;
}

iterators! {
    Libraries::names(&Libraries) -> &str;
    Manifest::libraries(&Manifest) -> &str;
    Topology::settings_of(&Topology, BrokerKind) -> (&str, &str);
    ClientOptions::names(&ClientOptions, BrokerKind, Role) -> String;
    suite::handler::rules_of(&[HandlerRule], u32, &Workload) -> &HandlerRule;
    suite::outbox::applications(Vec<(&String, &WorkerSpec)>) -> &str;
    suite::vocabulary::patterns() -> (&'static str, Role);
}
