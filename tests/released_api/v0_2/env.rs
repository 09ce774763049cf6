//! The types and signatures that 0.2.0 added to `env`, `process`, `containers` and `effects`.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Output;

use ackproof::containers::cleanup::{CleanupScope, CleanupSummary};
use ackproof::containers::engine::{ContainerStartError, DockerEngine, ServerContainer};
use ackproof::containers::image::{ImageChoice, ResolvedImage};
use ackproof::containers::spec::{ClusterMember, ServerAddresses, ServerSpec};
use ackproof::effects::payment_provider::{FirstChargeFaults, PaymentProvider};
use ackproof::effects::postgres::services::ServiceLogin;
use ackproof::effects::postgres::{EffectsDatabase, UnitDatabase};
use ackproof::env::ports::PortAllocator;
use ackproof::env::run_lock::{Keep, RunLock};
use ackproof::env::settings::ServerSettings;
use ackproof::env::{EnvError, LockWait};
use ackproof::evidence::Recorder;
use ackproof::evidence::event::{AuditRow, Event, Process, ReadKind};
use ackproof::process::sockets::{Socket, SocketOwner, SocketTable};
use ackproof::process::spawner::Spawner;
use ackproof::{containers, effects, env, process};
use tokio::process::Command;

constants! {
    env::mark::MARK: &str;
    process::tag::TAG_VARIABLE: &str;
    process::tree::TAG_VARIABLE: &str;
}

functions! {
    ClusterMember::host_name(&ClusterMember) -> String;
    ServerAddresses::cluster_size(&ServerAddresses) -> usize;
    EffectsDatabase::connect_lazy(u16) -> EffectsDatabase;
    PortAllocator::allocate(&PortAllocator) -> Result<u16, EnvError>;
    PortAllocator::allocate_for_listener(&PortAllocator) -> Result<u16, EnvError>;
    RunLock::acquire(Keep) -> Result<RunLock, EnvError>;
    SocketOwner::find(SocketAddr, SocketAddr) -> Option<SocketOwner>;
    SocketOwner::is_process(&SocketOwner, u32) -> bool;
    SocketTable::read() -> SocketTable;
    SocketTable::sockets_of(&SocketTable, u32) -> Vec<Socket>;
    Spawner::with_labels(Spawner, BTreeMap<String, String>) -> Spawner;
    containers::engine::select_context() -> Vec<(&'static str, Option<OsString>)>;
    containers::image::candidate_names(&ServerSpec, ImageChoice) -> Vec<String>;
    containers::image::recipes_folder() -> Option<PathBuf>;
    effects::postgres::dump::dump_command() -> Vec<String>;
    effects::postgres::outbox::outbox_table_name(&str) -> String;
    effects::postgres::server_spec(&str, &BTreeMap<String, String>, ServerAddresses) -> ServerSpec;
    effects::postgres::worker_url(u16) -> String;
    env::run_lock::is_unlocked(&Path) -> bool;
    env::run_lock::lock_path(&str) -> PathBuf;
    env::run_lock::machine_id() -> String;
    env::run_lock::temp_folder_of(&BTreeMap<String, String>) -> PathBuf;
    env::settings::folder_from_variable(&str) -> Option<PathBuf>;
    env::settings::xdg_folder(&str, &str) -> Option<PathBuf>;
    process::tag::all_pids() -> Vec<u32>;
    process::tag::tag_of(u32) -> Option<String>;
    process::tool::is_orphaned(&str) -> bool;
    process::tool::process_tag(&str) -> String;
    process::tree::freeze(&str) -> usize;
    process::tree::kill(&str) -> usize;
    process::tree::live_tags() -> BTreeSet<String>;
    process::tree::members(&str) -> Vec<u32>;
    process::tree::states(&str) -> Vec<(u32, char)>;
    process::tree::terminate(&str) -> usize;
    process::tree::thaw(&str) -> usize;
}

async_functions! {
    DockerEngine::create_network(
        &DockerEngine, &str, &BTreeMap<String, String>
    ) -> Result<(), EnvError>;
    DockerEngine::start_server(
        &DockerEngine, &ServerSpec, &str, &str, &BTreeMap<String, String>, &ServerSettings, Keep
    ) -> Result<ServerContainer, ContainerStartError>;
    ServerContainer::start_replacement(
        &ServerContainer, &ServerSpec, &str, &str, &BTreeMap<String, String>, &ServerSettings
    ) -> Result<ServerContainer, EnvError>;
    ServerContainer::disk_full_line(&ServerContainer) -> Result<Option<String>, EnvError>;
    PaymentProvider::start(Recorder, FirstChargeFaults) -> Result<PaymentProvider, EnvError>;
    EffectsDatabase::disconnect_workers(&EffectsDatabase) -> Result<(), EnvError>;
    EffectsDatabase::restore_dump(&EffectsDatabase, &str) -> Result<(), EnvError>;
    EffectsDatabase::create_unit_database(
        &EffectsDatabase, &str, &str, &str, &[&str]
    ) -> Result<UnitDatabase, EnvError>;
    EffectsDatabase::create_worker_role(&EffectsDatabase) -> Result<(), EnvError>;
    EffectsDatabase::create_unit_schema(
        &EffectsDatabase, &str, &str, &[&str]
    ) -> Result<UnitDatabase, EnvError>;
    UnitDatabase::handler_rows(&UnitDatabase) -> Result<Vec<Event>, EnvError>;
    UnitDatabase::count_orders(&UnitDatabase, &str) -> Result<u64, EnvError>;
    UnitDatabase::count_published_rows(&UnitDatabase, &str, &str) -> Result<u64, EnvError>;
    UnitDatabase::count_pending_rows(&UnitDatabase, &str) -> Result<u64, EnvError>;
    UnitDatabase::outbox_changes(&UnitDatabase) -> Result<Vec<Event>, EnvError>;
    UnitDatabase::create_audited_tables(
        &UnitDatabase, &str, &BTreeMap<String, String>, &str
    ) -> Result<(), EnvError>;
    UnitDatabase::create_tables_from(&UnitDatabase, &str) -> Result<(), EnvError>;
    UnitDatabase::create_login(&UnitDatabase, &Process) -> Result<ServiceLogin, EnvError>;
    UnitDatabase::count_event_effects(&UnitDatabase, &str, &str) -> Result<u64, EnvError>;
    UnitDatabase::count_all_effects(&UnitDatabase) -> Result<u64, EnvError>;
    UnitDatabase::measure_lookup(&UnitDatabase, &str, &str) -> Result<(u64, u64), EnvError>;
    UnitDatabase::audit_rows(&UnitDatabase, ReadKind) -> Result<Vec<AuditRow>, EnvError>;
    UnitDatabase::count_redriven_events(&UnitDatabase) -> Result<u64, EnvError>;
    UnitDatabase::lock_waits(&UnitDatabase) -> Result<Vec<LockWait>, EnvError>;
    UnitDatabase::count_backends(&UnitDatabase) -> Result<u32, EnvError>;
    containers::cleanup::container_counts_by_run(
        &DockerEngine
    ) -> Result<BTreeMap<String, usize>, EnvError>;
    containers::cleanup::remove_dead_runs(
        &DockerEngine, CleanupScope
    ) -> Result<CleanupSummary, EnvError>;
    containers::content_hash::hash_server_files(
        &DockerEngine, &ResolvedImage, &ServerSpec, &BTreeMap<String, String>
    ) -> Result<String, EnvError>;
    containers::image::resolve(
        &DockerEngine, &ServerSpec, ImageChoice, Option<&Path>
    ) -> Result<ResolvedImage, EnvError>;
    containers::image::resolve_for_worker(&DockerEngine, &str) -> Result<ResolvedImage, EnvError>;
    process::tool::output(String, Command) -> io::Result<Output>;
    process::tool::run(&str, String, Command) -> Result<(), EnvError>;
}
