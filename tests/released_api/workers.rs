//! The released types and signatures of `workers`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use ackproof::env::EnvError;
use ackproof::env::process::{Program, Spawner};
use ackproof::env::sockets::Holder;
use ackproof::evidence::event::{Exit, Process};
use ackproof::names::{BrokerKind, CallOutcome, Operation, Point, Position, Properties, Role};
use ackproof::suite::handler::HandlerRule;
use ackproof::suite::manifest::{Manifest, Toolchain};
use ackproof::suite::model::{DeadLetterMode, Limits, OnDeadLetterFailure, SubscriptionType};
use ackproof::workers;
use ackproof::workers::build::BuiltWorker;
use ackproof::workers::cache::Cache;
use ackproof::workers::live::{Credit, Hearing, LiveWorker, Said};
use ackproof::workers::probe::{Answer, Probe};
use ackproof::workers::protocol::{
    Armed, BehaviourRule, BehaviourTable, BrokerAddress, DatabaseAddress, DeadLetter, FromWorker,
    ItemAttributes, LoadedClient, Outbox, ProviderAddress, Redrive, Source, Start, Target,
    ToWorker, WorkItem,
};
use nix::fcntl::Flock;
use tokio::sync::mpsc::UnboundedSender;

structs! {
    BuiltWorker { program: Program, inputs_sha256: String };
    Hearing { said: UnboundedSender<Said>, claims_max: Option<u64>, log: &Path };
    Answer { probe: Probe, broker: BrokerKind, wrong: Option<String> };
    Armed { point: Point, event: Option<String>, delivery: Option<u32> };
    BehaviourRule { does: &'static str, ms: Option<u64>, times: Option<u32> };
    BehaviourTable { events: BTreeMap<String, Vec<BehaviourRule>> };
    BrokerAddress { kind: BrokerKind, url: String };
    DatabaseAddress { url: String, schema: String };
    DeadLetter {
        topic: String, mode: DeadLetterMode, max_deliveries: u32, on_failure: OnDeadLetterFailure
    };
    LoadedClient { library: String, version: String, native: Option<String> };
    Outbox { table: String };
    ProviderAddress { address: String };
    Redrive { id: String, pilot: u32, rate_per_s: u32 };
    Source {
        topic: String, subscription: String, subscription_type: Option<SubscriptionType>,
        destination: String
    };
    Start {
        worker: String, incarnation: u32, role: Role, pattern: Option<String>,
        broker: BrokerAddress, database: Option<DatabaseAddress>, provider: Option<ProviderAddress>,
        source: Option<Source>, target: Option<Target>, dead_letter: Option<DeadLetter>,
        options: Properties, behaviour: BehaviourTable, armed: Vec<Armed>, workload: Vec<WorkItem>,
        redrive: Option<Redrive>, outbox: Option<Outbox>
    };
    Target { topic: String };
}

open_structs! {
    WorkItem {
        event: String, key: Option<String>, payload: String, properties: Properties,
        attributes: Option<ItemAttributes>
    };
}

public_fields! {
    LiveWorker { process: Process, pid: u32 };
}

enums! {
    Probe {
        Hello, InputClosed, Garbage, UnknownMessage, UnknownField, UnknownPattern, UnknownOption,
        UnknownBehaviour, NeedlessSection, InputClosedConnecting
    }
    FromWorker {
        Hello {
            protocol: u32, language: String, clients: BTreeMap<BrokerKind, LoadedClient>,
            capabilities: BTreeMap<BrokerKind, Vec<String>>
        },
        Options { effective: Properties }, Ready {},
        Rebalance { kind: String, partitions: Vec<String> },
        At {
            point: Point, event: String, delivery: u32, redelivery_count: Option<u32>,
            position: Option<Position>, fingerprint: Option<String>, held: bool
        },
        Result {
            operation: Operation, event: Option<String>, outcome: CallOutcome,
            position: Option<Position>, error: Option<String>, delivery: Option<u32>
        },
        Progress { redrive: String, done: u64, of: Option<u64>, stage: String },
        Bye { reason: String, error: Option<String> }
    }
}

open_enums! {
    Said {
        Message(Process, FromWorker), Garbage(Process, String), TooMuch(Process, u64),
        Ended(Process, Exit), Credit(Credit)
    }
    ToWorker {
        Start(Box<Start>), Proceed { point: Point, event: String, delivery: u32 },
        StartStreamed(Box<Start>), Work { items: Vec<WorkItem>, last: bool }
    }
}

constants! {
    Probe::ALL: [Probe; 10];
    workers::protocol::LINE_BYTES_MAX: usize;
    workers::protocol::PROTOCOL_VERSION: u32;
}

functions! {
    Cache::of(&str) -> Cache;
    Cache::target(&Cache) -> PathBuf;
    Cache::try_lock(&Cache) -> io::Result<Option<Flock<File>>>;
    Cache::find(&Cache, &str) -> io::Result<Option<PathBuf>>;
    Cache::clear(&Cache, &Path) -> io::Result<()>;
    Cache::place(&Cache, &str, &Path) -> io::Result<PathBuf>;
    Cache::seal(&Cache, &str, &Path) -> io::Result<()>;
    LiveWorker::send(&LiveWorker, &ToWorker);
    LiveWorker::say(&LiveWorker, String);
    LiveWorker::close_input(&mut LiveWorker);
    LiveWorker::kill(&LiveWorker) -> io::Result<()>;
    LiveWorker::end_family(&LiveWorker) -> usize;
    LiveWorker::family(&LiveWorker) -> Vec<u32>;
    LiveWorker::pids(&LiveWorker) -> BTreeSet<u32>;
    LiveWorker::has(&LiveWorker, &Holder) -> bool;
    LiveWorker::freeze(&LiveWorker) -> usize;
    LiveWorker::thaw(&LiveWorker) -> usize;
    LiveWorker::states(&LiveWorker) -> Vec<(u32, char)>;
    LiveWorker::terminate(&LiveWorker) -> io::Result<()>;
    LiveWorker::peak_kib(&LiveWorker) -> Option<u64>;
    LiveWorker::log_tail(&LiveWorker) -> String;
    Probe::about(Probe) -> &'static str;
    BehaviourRule::of(&HandlerRule) -> BehaviourRule;
    workers::build::lock_hash(&Manifest, &Path) -> io::Result<String>;
    workers::cache::root() -> PathBuf;
    workers::protocol::claims_max(&Limits) -> u64;
    workers::protocol::parse(&str) -> Result<FromWorker, String>;
}

async_functions! {
    LiveWorker::start(
        &Spawner, Program, Process, &str, Hearing, fn(u32)
    ) -> Result<LiveWorker, EnvError>;
    workers::build::build(&Manifest, &Path) -> Result<BuiltWorker, EnvError>;
    workers::build::probe_toolchain(&Toolchain, &str) -> Result<String, EnvError>;
    workers::probe::probe(
        &Spawner, &Program, &Manifest, (Probe, BrokerKind), &str
    ) -> Result<Answer, EnvError>;
}
