//! The released types and signatures of `run`.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Ready;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use ackproof::brokers::{Attestation, Broker, UnitNames};
use ackproof::env::container::{Addresses, Seat, ServerSpec};
use ackproof::env::engine::{Engine, ServerContainer};
use ackproof::env::image::{ImageChoice, ResolvedImage};
use ackproof::env::ledger::{Ledger, UnitLedger};
use ackproof::env::link::{Lane, Link, Owner};
use ackproof::env::ports::Ports;
use ackproof::env::process::{Program, Spawner};
use ackproof::env::provider::Provider;
use ackproof::env::run_lock::Keep;
use ackproof::env::settings::Settings;
use ackproof::env::{EnvError, Traffic};
use ackproof::evidence::Recorder;
use ackproof::evidence::event::{At, Exit, PlannedEvent, Process, ReadWhy};
use ackproof::names::{BrokerKind, Cause, Position, Role, TopicRole};
use ackproof::plan::{LeaseKind, Plan, ServerKey, Unit};
use ackproof::reports::progress::ProgressEvent;
use ackproof::run;
use ackproof::run::Notices;
use ackproof::run::board::{Board, Place};
use ackproof::run::execute::{AfterUnit, Executed, Next, Onward, ReadyWorker, Setup};
use ackproof::run::links::Lanes;
use ackproof::run::node::{Images, Node, Port};
use ackproof::run::servers::{BootSetup, Lease, Server, Servers, Turn};
use ackproof::run::stage::{Hired, Stage};
use ackproof::spec::cut::{HowCut, Server as CutServer};
use ackproof::suite::model::{Share, WorkerSpec};
use ackproof::verdict::{ServerRun, UnitRun, WorkerRun};
use ackproof::wait::Deadline;
use ackproof::workers::live::{LiveWorker, Said};
use ackproof::workers::protocol::WorkItem;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;

structs! {
    Executed {
        servers: Vec<ServerRun>, workers: Vec<WorkerRun>, units: BTreeMap<String, UnitRun>,
        cancelled: bool
    };
    ReadyWorker {
        program: Program, build_ms: u64, capabilities: BTreeMap<BrokerKind, BTreeSet<String>>
    };
    Setup {
        boot: BootSetup, out: PathBuf, jobs: usize,
        workers: BTreeMap<String, Result<ReadyWorker, EnvError>>, cancel: Receiver<bool>,
        after_unit: AfterUnit, next: Option<Next>, epoch: Instant
    };
    BootSetup {
        engine: Result<Engine, EnvError>, images: ImageChoice, recipes: Option<PathBuf>,
        run: String, labels: BTreeMap<String, String>, keep: Keep, settings: Settings, ports: Ports,
        cancel: Receiver<bool>
    };
    Server {
        key: ServerKey, nodes: Vec<Node>, image: ResolvedImage, attested: Attestation, boot_ms: u64
    };
    Hired { program: Program, capabilities: BTreeSet<String> };
    Stage {
        unit: Unit, short: String, mark: String, recorder: Recorder, server: Arc<Server>,
        database: Arc<Server>, broker: Arc<dyn Broker>, names: UnitNames, ledger: UnitLedger,
        provider: Option<Provider>, hired: BTreeMap<String, Hired>, spawner: Spawner, board: Board,
        logs: PathBuf, notices: Notices, said: UnboundedSender<Said>, deadline: Deadline,
        live: Mutex<BTreeMap<Process, Arc<LiveWorker>>>, lanes: OnceLock<Lanes>,
        strikes: Mutex<JoinSet<()>>
    };
}

public_fields! {
    Node { link: Link, port: Port };
}

enums! {
    Place { First, Later, Closed }
    Onward { Continue, StartNoMore }
    Port { Broker(Arc<dyn Broker>), Ledger(Ledger) }
}

aliases! {
    Notices = UnboundedSender<ProgressEvent>;
    AfterUnit = Box<dyn Fn(&str) -> Onward + Send + Sync>;
    Next = Box<dyn FnOnce() -> Result<Vec<Unit>, EnvError> + Send + Sync>;
    Images = Arc<BTreeMap<String, ResolvedImage>>;
    Lease = (ServerKey, LeaseKind);
}

constants! {
    run::servers::NO_ADDRESSES: Addresses;
    run::workload::REDRIVE_ID: &str;
}

functions! {
    Board::note_ended(&Board, Process, Exit);
    Board::note_signalled(&Board, Process, i32);
    Board::signalled(&Board, &Process) -> Option<i32>;
    Board::ended(&Board, &Process) -> Option<Exit>;
    Board::note_started(&Board, Process);
    Board::note_hello(&Board, &Process);
    Board::is_silent(&Board, &Process) -> bool;
    Board::ended_unheard(&Board, &Process) -> bool;
    Board::note_parted(&Board, Process, Option<String>);
    Board::has_parted(&Board, &Process) -> bool;
    Board::gave_up(&Board, &Process) -> Option<String>;
    Board::note_ready(&Board, Process);
    Board::note_rebalance(&Board, &Process, &str, &[String]);
    Board::is_ready(&Board, &Process) -> bool;
    Board::has_partitions(&Board, &Process) -> bool;
    Board::silent_for(&Board, Duration) -> Option<Process>;
    Board::note_received(&Board, &str, Process) -> u64;
    Board::note_at(&Board, &At) -> bool;
    Board::last_at(&Board, &Process) -> Option<At>;
    Board::events_received(&Board) -> u32;
    Board::received_after(&Board, &str, &Process) -> Vec<Process>;
    Board::has_received(&Board, &Process, &str) -> bool;
    Board::delivered_to(&Board, &Process) -> Vec<At>;
    Board::note_acknowledged(&Board, &At);
    Board::is_first_of(&Board, &Process) -> bool;
    Board::note_acked(&Board, &Process, &str);
    Board::acknowledged_by(&Board, &Process) -> Vec<At>;
    Board::come_to_barrier(&Board, &str, &At) -> Place;
    Board::at_barrier(&Board, &str) -> Vec<At>;
    Board::close_barrier(&Board, &str) -> Vec<At>;
    Board::note_statement(&Board, &Process);
    Board::statements(&Board) -> BTreeMap<Process, u64>;
    Board::note_confirmed(&Board, &str, Option<&Position>);
    Board::confirmed_in_phase(&Board) -> Vec<String>;
    Board::confirmations(&Board, &str) -> u32;
    Board::confirmed(&Board) -> usize;
    Board::note_dead_letter_refused(&Board, &str);
    Board::dead_letter_refused(&Board) -> bool;
    Board::note_phase(&Board, &str);
    Board::has_begun(&Board, &str) -> bool;
    Board::count_arrival(&Board, &str) -> u32;
    Board::begin_exchange(&Board, &str);
    Board::has_begun_exchange(&Board, &str) -> bool;
    Board::fire(&Board, &str) -> bool;
    Board::note_struck(&Board, &str, &Process);
    Board::struck(&Board, &str) -> Option<Process>;
    Board::has_fired(&Board, &str) -> bool;
    Board::is_frame_held(&Board, &str) -> bool;
    Board::release_frame(&Board, &str);
    Board::note_done(&Board, &str);
    Board::is_done(&Board, &str) -> bool;
    Board::halt(&Board, String);
    Board::halted(&Board) -> Option<String>;
    Lanes::open(&Arc<Stage>);
    Lanes::record_frames(&Lanes, &Recorder);
    Lanes::cut(&Lanes, CutServer, Option<&Process>, HowCut);
    Lanes::mend(&Lanes, CutServer, Option<&Process>);
    Lanes::traffic(&Lanes, CutServer) -> Traffic;
    Node::containers(&Node) -> Vec<Arc<ServerContainer>>;
    Node::container(&Node) -> Arc<ServerContainer>;
    Node::with_image(&Node, Option<String>) -> Option<String>;
    Server::name(&Server) -> String;
    Server::first(&Server) -> &Node;
    Server::lane(&Server, Box<dyn Owner>) -> Arc<Lane>;
    Server::broker(&Server) -> Result<&Arc<dyn Broker>, EnvError>;
    Server::ledger(&Server) -> Result<&Ledger, EnvError>;
    Servers::boot(Vec<Lease>, &BootSetup, &Notices) -> Servers;
    Stage::beside(&Arc<Stage>, fn(Arc<Stage>) -> Ready<()>);
    Stage::end_strikes(&Stage);
    Stage::sample_sockets_of(&Stage, &[Arc<LiveWorker>], &str);
    Stage::worker(&Stage, &Process) -> Option<Arc<LiveWorker>>;
    Stage::all(&Stage) -> Vec<Arc<LiveWorker>>;
    Stage::alive(&Stage) -> Vec<Arc<LiveWorker>>;
    Stage::next_incarnation(&Stage, &str, u32) -> u32;
    Stage::spec_name(&Stage, &Process) -> &str;
    Stage::was_started(&Stage, &str) -> bool;
    Stage::client_pin(&Stage, &Process) -> String;
    Stage::hired(&Stage, &WorkerSpec) -> &Hired;
    Stage::spec(&Stage, &Process) -> Option<&WorkerSpec>;
    Stage::role(&Stage, &Process) -> Option<Role>;
    Stage::topics(&Stage) -> Vec<TopicRole>;
    Stage::put_off(&Stage) -> Option<(String, String)>;
    run::nemesis::delivered(&Stage, Process, &str);
    run::nemesis::trouble(&Stage, Cause, &str, String);
    run::servers::server_spec(&ServerKey, Addresses) -> Result<ServerSpec, EnvError>;
    run::workload::events(&Unit) -> Vec<(PlannedEvent, WorkItem)>;
    run::workload::ids(&Unit, u32) -> Vec<String>;
    run::workload::is_planned(&str, u32) -> bool;
    run::workload::items(&Unit, Option<&Share>) -> Vec<WorkItem>;
}

async_functions! {
    Node::start(&ServerKey, &str, Option<Seat>, &Images, &BootSetup) -> Result<Node, EnvError>;
    Node::become_another(&Node, &str) -> Result<(), EnvError>;
    Node::remove(&Node);
    Node::probed(&Node, Duration) -> Result<(), EnvError>;
    Node::attest(&Node) -> Result<Attestation, EnvError>;
    Server::end(&Server);
    Server::remove(&Server);
    Servers::turn(&Servers, &Unit) -> Turn;
    Servers::server(&Servers, &Lease) -> Result<Arc<Server>, EnvError>;
    Servers::all(&Servers) -> Vec<Arc<Server>>;
    Stage::reaped(&Stage, &Process, Instant) -> Result<Exit, EnvError>;
    run::execute::execute(&Plan, Setup, Notices) -> Result<Executed, EnvError>;
    run::nemesis::hear(Arc<Stage>, UnboundedReceiver<Said>);
    run::scenario::play(&Arc<Stage>, &Notices);
    run::settle::full_disk(&Recorder, &Node) -> Result<(), EnvError>;
    run::settle::read_topic(&Stage, TopicRole, ReadWhy) -> Result<(), EnvError>;
    run::settle::settle(&Arc<Stage>);
    run::settle::stop_workers(&Stage, Option<&str>) -> Result<String, EnvError>;
    run::staff::start_process(&Stage, &str, Process) -> Result<(), EnvError>;
    run::staff::start_worker(&Stage, &str) -> Result<Vec<Process>, EnvError>;
}

iterators! {
    run::workload::again(&Unit) -> (PlannedEvent, WorkItem);
}
