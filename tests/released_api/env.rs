//! The released types and signatures of `env`.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ackproof::env;
use ackproof::env::container::{Addresses, Seat, ServerSpec};
use ackproof::env::engine::{Engine, ServerContainer, StartError};
use ackproof::env::family::EndOnDrop;
use ackproof::env::health::{HealthTrack, TickGap};
use ackproof::env::image::{ImageChoice, ResolvedImage};
use ackproof::env::ledger::programs::Login;
use ackproof::env::ledger::{Ledger, UnitLedger};
use ackproof::env::link::{BoundLink, Condition, Does, Lane, Link, Owner, Pace, Strike, Whose};
use ackproof::env::ports::Ports;
use ackproof::env::process::{Program, RunningProcess, SignalHandle, Spawner, Started};
use ackproof::env::provider::{FirstCharge, Provider};
use ackproof::env::run_lock::{Keep, RunLock};
use ackproof::env::settings::Settings;
use ackproof::env::sockets::{Connected, Holder, Socket};
use ackproof::env::sweep::{SweepScope, Swept};
use ackproof::env::{BlockedPair, EnvError, Traffic};
use ackproof::evidence::Recorder;
use ackproof::evidence::event::{AuditRow, ContainerState, Event, Exit, Process, ReadWhy};
use ackproof::names::ServerKind;
use ackproof::wire::{BrokerError, Frame, Glimpse, Resource, Way};
use tokio::process::Command;

structs! {
    BlockedPair { waiter: Process, blocker: Process };
    EnvError { what: String, detail: String };
    Traffic { met: u64, to_workers: u64, slowed: u64 };
    Addresses { link: u16, behind_link: u16, observer: u16, seat: Option<Seat> };
    Seat { number: u32, hosts: Vec<String>, network: String };
    ServerSpec {
        kind: ServerKind, pin: String, local_image: String, upstream_image: String,
        command: Vec<String>, env: Vec<(String, String)>, ports: Vec<(u16, u16)>,
        seat: Option<Seat>, data_path: String, full_disk: &'static [&'static str],
        contents: &'static str, attest_command: Option<Vec<String>>
    };
    EndOnDrop(String);
    TickGap { ended: Instant, length: Duration };
    ResolvedImage { name: String, digest: String, source: &'static str };
    Login { user: String, password: &'static str, database: &'static str };
    Pace { bytes: u32, piece: u32 };
    Strike { fault: String, does: Does };
    Program {
        command: Vec<String>, folder: PathBuf, env: BTreeMap<String, String>, image: Option<String>
    };
    Started {
        process: RunningProcess, stdin: Box<dyn Write + Send>, stdout: Box<dyn Read + Send>,
        stderr: Box<dyn Read + Send>
    };
    FirstCharge { silent: BTreeSet<String>, late: BTreeSet<String> };
    Settings {
        memory_mb: Option<u32>, data_mb: Option<u32>, boot_deadline: Duration,
        ports: Option<RangeInclusive<u16>>
    };
    Socket { local: SocketAddr, remote: SocketAddr };
    Swept {
        kept: BTreeSet<String>, runs: BTreeSet<String>, containers: usize, volumes: usize,
        networks: usize
    };
}

public_fields! {
    Holder { mark: Option<String> };
}

enums! {
    StartError { PortTaken(String), Env(EnvError) }
    ImageChoice { Auto, Upstream, Local }
    Condition { Whole, Refused, Silent, SilentTo(Way), HalfOpen, Parted, Slow(Pace) }
    Whose { All, Of(Process) }
    Keep { Nothing, Everything }
    SweepScope { DeadRuns, DeadAndKeptRuns }
}

open_enums! {
    Does {
        Drop, Duplicate, Delay(Duration), SeverBefore, SeverAfter, Hold, HoldAndSever, Forget,
        PartBefore, PartAfter, Pause, Error(BrokerError)
    }
}

constants! {
    env::family::MARK: &str;
    env::link::WIRE: &str;
    env::run_lock::LABEL_HOST: &str;
    env::run_lock::LABEL_KEEP: &str;
    env::run_lock::LABEL_LOCK: &str;
    env::run_lock::LABEL_RUN: &str;
    env::settings::BOOT_DEADLINE: &str;
    env::settings::DATA: &str;
    env::settings::MEMORY: &str;
    env::settings::PORTS: &str;
    env::settings::REGISTRY: &str;
    env::settings::ROOT: &str;
}

functions! {
    EnvError::new(String, String) -> EnvError;
    Addresses::servers(&Addresses) -> usize;
    Seat::host(&Seat) -> String;
    Engine::version(&Engine) -> &str;
    ServerContainer::spec(&ServerContainer) -> &ServerSpec;
    ServerContainer::id(&ServerContainer) -> &str;
    HealthTrack::start() -> HealthTrack;
    HealthTrack::gaps_since(&HealthTrack, Instant) -> Vec<TickGap>;
    Ledger::at(u16) -> Ledger;
    UnitLedger::schema(&UnitLedger) -> &str;
    Login::url(&Login, u16) -> String;
    BoundLink::port(&BoundLink) -> u16;
    BoundLink::open(BoundLink, ServerKind, u16) -> Link;
    Lane::set(&Lane, Whose, Condition);
    Lane::traffic(&Lane) -> Traffic;
    Link::port(&Link) -> u16;
    Link::connections(&Link) -> u64;
    Link::lane(&Link, Box<dyn Owner>) -> Arc<Lane>;
    Link::admit(&Link, &Arc<Lane>);
    Owner::watches(&dyn Owner, ServerKind) -> bool;
    Owner::saw(&dyn Owner, ServerKind, &Process, Way, Vec<Glimpse>);
    Owner::asked_for(&dyn Owner, &Process, Resource);
    Ports::new(Option<RangeInclusive<u16>>) -> Ports;
    Ports::free(&Ports) -> Result<u16, EnvError>;
    Ports::for_listener(&Ports) -> Result<u16, EnvError>;
    RunningProcess::pid(&RunningProcess) -> u32;
    RunningProcess::signal_handle(&RunningProcess) -> io::Result<SignalHandle>;
    SignalHandle::kill(&SignalHandle) -> io::Result<()>;
    SignalHandle::terminate(&SignalHandle) -> io::Result<()>;
    Spawner::start() -> Result<Spawner, EnvError>;
    Spawner::labelled(Spawner, BTreeMap<String, String>) -> Spawner;
    Provider::port(&Provider) -> u16;
    RunLock::take(Keep) -> Result<RunLock, EnvError>;
    RunLock::id(&RunLock) -> &str;
    RunLock::labels(&RunLock) -> BTreeMap<String, String>;
    Settings::from_environment() -> Result<Settings, Vec<String>>;
    Settings::read(fn(&str) -> Option<String>) -> Result<Settings, Vec<String>>;
    Connected::now() -> Connected;
    Connected::of(&Connected, u32) -> Vec<Socket>;
    Holder::at(SocketAddr, SocketAddr) -> Option<Holder>;
    Holder::is(&Holder, u32) -> bool;
    env::checkout::find(PathBuf) -> PathBuf;
    env::checkout::root() -> Option<PathBuf>;
    env::engine::select_context() -> Vec<(&'static str, Option<OsString>)>;
    env::family::end(&str) -> usize;
    env::family::freeze(&str) -> usize;
    env::family::marks() -> BTreeSet<String>;
    env::family::members(&str) -> Vec<u32>;
    env::family::states(&str) -> Vec<(u32, char)>;
    env::family::terminate(&str) -> usize;
    env::family::thaw(&str) -> usize;
    env::health::load_1m() -> f64;
    env::health::peak_memory_mb() -> u64;
    env::health::steal_ticks() -> u64;
    env::image::candidates(&ServerSpec, ImageChoice) -> Vec<String>;
    env::image::recipes_folder() -> Option<PathBuf>;
    env::ledger::moving::dump_command() -> Vec<String>;
    env::ledger::outbox::table(&str) -> String;
    env::ledger::server_spec(&str, &BTreeMap<String, String>, Addresses) -> ServerSpec;
    env::ledger::worker_url(u16) -> String;
    env::mark::mark_of(u32) -> Option<String>;
    env::mark::processes() -> Vec<u32>;
    env::run_lock::is_free(&Path) -> bool;
    env::run_lock::lock_of(&str) -> PathBuf;
    env::run_lock::machine() -> String;
    env::run_lock::remove_dead_locks();
    env::run_lock::scratch_of(&BTreeMap<String, String>) -> PathBuf;
    env::run_lock::state_folder() -> PathBuf;
    env::settings::folder(&str) -> Option<PathBuf>;
    env::settings::own_folder(&str, &str) -> Option<PathBuf>;
    env::tool::is_orphaned(&str) -> bool;
    env::tool::mark(&str) -> String;
}

async_functions! {
    Engine::connect() -> Result<Engine, EnvError>;
    Engine::join_up(&Engine, &str, &BTreeMap<String, String>) -> Result<(), EnvError>;
    Engine::start(
        &Engine, &ServerSpec, &str, &str, &BTreeMap<String, String>, &Settings, Keep
    ) -> Result<ServerContainer, StartError>;
    ServerContainer::stop(&ServerContainer) -> Result<ContainerState, EnvError>;
    ServerContainer::kill(&ServerContainer) -> Result<ContainerState, EnvError>;
    ServerContainer::pause(&ServerContainer) -> Result<ContainerState, EnvError>;
    ServerContainer::unpause(&ServerContainer) -> Result<ContainerState, EnvError>;
    ServerContainer::start(&ServerContainer) -> Result<ContainerState, EnvError>;
    ServerContainer::succeeded_by(
        &ServerContainer, &ServerSpec, &str, &str, &BTreeMap<String, String>, &Settings
    ) -> Result<ServerContainer, EnvError>;
    ServerContainer::state(&ServerContainer) -> Result<ContainerState, EnvError>;
    ServerContainer::exec(&ServerContainer, &[String]) -> Result<String, EnvError>;
    ServerContainer::log_tail(&ServerContainer, usize) -> String;
    ServerContainer::full_disk(&ServerContainer) -> Result<Option<String>, EnvError>;
    ServerContainer::save_log(&ServerContainer, &Path) -> Result<(), EnvError>;
    ServerContainer::remove(&ServerContainer);
    Ledger::keep_out(&Ledger) -> Result<(), EnvError>;
    Ledger::take_in(&Ledger, &str) -> Result<(), EnvError>;
    Ledger::probe_ready(&Ledger) -> Result<(), EnvError>;
    Ledger::version(&Ledger) -> Result<String, EnvError>;
    Ledger::prepare(&Ledger) -> Result<(), EnvError>;
    Ledger::unit(&Ledger, &str, &str, &[&str]) -> Result<UnitLedger, EnvError>;
    Ledger::close(&Ledger);
    UnitLedger::orders(&UnitLedger, &str) -> Result<u64, EnvError>;
    UnitLedger::published(&UnitLedger, &str, &str) -> Result<u64, EnvError>;
    UnitLedger::waiting(&UnitLedger, &str) -> Result<u64, EnvError>;
    UnitLedger::outbox_trail(&UnitLedger) -> Result<Vec<Event>, EnvError>;
    UnitLedger::watch(&UnitLedger, &str, &BTreeMap<String, String>, &str) -> Result<(), EnvError>;
    UnitLedger::login(&UnitLedger, &Process) -> Result<Login, EnvError>;
    UnitLedger::tables(&UnitLedger) -> Result<Vec<Event>, EnvError>;
    UnitLedger::effects(&UnitLedger, &str, &str) -> Result<u64, EnvError>;
    UnitLedger::effects_in_all(&UnitLedger) -> Result<u64, EnvError>;
    UnitLedger::look_up(&UnitLedger, &str, &str) -> Result<(u64, u64), EnvError>;
    UnitLedger::audit(&UnitLedger, ReadWhy) -> Result<Vec<AuditRow>, EnvError>;
    UnitLedger::redriven(&UnitLedger) -> Result<u64, EnvError>;
    UnitLedger::blocked(&UnitLedger) -> Result<Vec<BlockedPair>, EnvError>;
    UnitLedger::backends(&UnitLedger) -> Result<u32, EnvError>;
    UnitLedger::remove(&UnitLedger) -> Result<(), EnvError>;
    BoundLink::bind(u16) -> Result<BoundLink, EnvError>;
    Owner::hold(&dyn Owner, &Strike, &Process, &Frame);
    RunningProcess::wait(RunningProcess) -> io::Result<Exit>;
    Spawner::spawn(&Spawner, Program) -> Result<Started, EnvError>;
    Provider::open(Recorder, FirstCharge) -> Result<Provider, EnvError>;
    env::content::content(
        &Engine, &ResolvedImage, &ServerSpec, &BTreeMap<String, String>
    ) -> Result<String, EnvError>;
    env::image::of_worker(&Engine, &str) -> Result<ResolvedImage, EnvError>;
    env::image::resolve(
        &Engine, &ServerSpec, ImageChoice, Option<&Path>
    ) -> Result<ResolvedImage, EnvError>;
    env::sweep::leftovers(&Engine) -> Result<BTreeMap<String, usize>, EnvError>;
    env::sweep::sweep(&Engine, SweepScope) -> Result<Swept, EnvError>;
    env::tool::output(String, Command) -> io::Result<Output>;
    env::tool::run(&str, String, Command) -> Result<(), EnvError>;
}

iterators! {
    Seat::all(&str, u32) -> Seat;
}
