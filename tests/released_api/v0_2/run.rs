//! The types and signatures that 0.2.0 added to `run` and `workers`.

use std::future::Ready;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ackproof::effects::postgres::EffectsDatabase;
use ackproof::env::EnvError;
use ackproof::evidence::Recorder;
use ackproof::evidence::event::{Exit, FailpointHit, PlannedEvent, Process, ReadKind};
use ackproof::names::{BrokerKind, Cause, TopicRole};
use ackproof::plan::Unit;
use ackproof::process::sockets::SocketOwner;
use ackproof::process::spawner::{ProcessSpec, Spawner};
use ackproof::proxy::{ProxyHooks, UnitConnections};
use ackproof::run::ProgressSender;
use ackproof::run::context::{UnitContext, WorkerBuild};
use ackproof::run::node::Node;
use ackproof::run::progress::{BarrierArrival, UnitProgress};
use ackproof::run::proxies::UnitProxies;
use ackproof::run::servers::{Lease, Server, ServerPool, ServerReservation};
use ackproof::spec::cut::ServerRole;
use ackproof::suite::handler::HandlerRule;
use ackproof::suite::manifest::WorkerManifest;
use ackproof::suite::model::{Limits, WorkerSpec, WorkloadSubset};
use ackproof::workers::cache::BuildCache;
use ackproof::workers::live::{LiveWorker, WorkerMessage};
use ackproof::workers::probe::{ProbeResult, ProtocolProbe};
use ackproof::workers::protocol::{BehaviourRule, FromWorker, ItemSchema, WorkItem};
use ackproof::{run, workers};
use tokio::sync::mpsc::UnboundedReceiver;

open_structs! {
    WorkItem {
        key_base64: Option<String>, raw_headers: Vec<(String, String)>, topic: Option<String>,
        schema: Option<ItemSchema>
    };
}

open_enums! {
    WorkerMessage { Reply(Process, _) }
}

functions! {
    UnitContext::retry_destination(&UnitContext) -> Option<(String, String)>;
    UnitContext::spawn(&Arc<UnitContext>, fn(Arc<UnitContext>) -> Ready<()>);
    UnitContext::abort_tasks(&UnitContext);
    UnitContext::record_sockets_of(&UnitContext, &[Arc<LiveWorker>], &str);
    UnitContext::started_process(&UnitContext, &Process) -> Option<Arc<LiveWorker>>;
    UnitContext::started_processes(&UnitContext) -> Vec<Arc<LiveWorker>>;
    UnitContext::running_processes(&UnitContext) -> Vec<Arc<LiveWorker>>;
    UnitContext::worker_name(&UnitContext, &Process) -> &str;
    UnitContext::worker_spec(&UnitContext, &Process) -> Option<&WorkerSpec>;
    UnitContext::worker_build(&UnitContext, &WorkerSpec) -> &WorkerBuild;
    Node::append_image_digest(&Node, Option<String>) -> Option<String>;
    UnitProgress::confirmed_events(&UnitProgress) -> usize;
    UnitProgress::later_receivers(&UnitProgress, &str, &Process) -> Vec<Process>;
    UnitProgress::note_failpoint(&UnitProgress, &FailpointHit) -> bool;
    UnitProgress::last_failpoint(&UnitProgress, &Process) -> Option<FailpointHit>;
    UnitProgress::note_ack_returned(&UnitProgress, &FailpointHit);
    UnitProgress::note_ack_succeeded(&UnitProgress, &Process, &str);
    UnitProgress::note_dlq_publish_failed(&UnitProgress, &str);
    UnitProgress::has_dlq_publish_failed(&UnitProgress) -> bool;
    UnitProgress::start_counting_frames(&UnitProgress, &str);
    UnitProgress::is_counting_frames(&UnitProgress, &str) -> bool;
    UnitProgress::mark_triggered(&UnitProgress, &str) -> bool;
    UnitProgress::is_triggered(&UnitProgress, &str) -> bool;
    UnitProgress::note_affected_process(&UnitProgress, &str, &Process);
    UnitProgress::affected_process(&UnitProgress, &str) -> Option<Process>;
    UnitProgress::note_fault_finished(&UnitProgress, &str);
    UnitProgress::is_fault_finished(&UnitProgress, &str) -> bool;
    UnitProgress::arrive_at_barrier(&UnitProgress, &str, &FailpointHit) -> BarrierArrival;
    UnitProgress::paused_at_barrier(&UnitProgress, &str) -> Vec<FailpointHit>;
    UnitProgress::expect_hello(&UnitProgress, Process);
    UnitProgress::awaits_hello(&UnitProgress, &Process) -> bool;
    UnitProgress::overdue_hello(&UnitProgress, Duration) -> Option<Process>;
    UnitProgress::was_signalled_before_hello(&UnitProgress, &Process) -> bool;
    UnitProgress::count_publish_result(&UnitProgress, &Process) -> bool;
    UnitProgress::note_bye(&UnitProgress, Process, Option<String>);
    UnitProgress::has_sent_bye(&UnitProgress, &Process) -> bool;
    UnitProgress::fatal_error(&UnitProgress, &Process) -> Option<String>;
    UnitProgress::signal_sent(&UnitProgress, &Process) -> Option<i32>;
    UnitProgress::note_exited(&UnitProgress, Process, Exit);
    UnitProgress::exit_status(&UnitProgress, &Process) -> Option<Exit>;
    UnitProgress::has_phase_begun(&UnitProgress, &str) -> bool;
    UnitProgress::halt_reason(&UnitProgress) -> Option<String>;
    UnitProxies::heal(&UnitProxies, ServerRole, Option<&Process>);
    Server::first_node(&Server) -> &Node;
    Server::register_unit(&Server, Box<dyn ProxyHooks>) -> Arc<UnitConnections>;
    Server::effects_database(&Server) -> Result<&EffectsDatabase, EnvError>;
    BuildCache::for_worker(&str) -> BuildCache;
    BuildCache::target_dir(&BuildCache) -> PathBuf;
    BuildCache::remove_stale_output(&BuildCache, &Path) -> io::Result<()>;
    BuildCache::store(&BuildCache, &str, &Path) -> io::Result<PathBuf>;
    LiveWorker::write_line(&LiveWorker, String);
    LiveWorker::kill_process_tree(&LiveWorker) -> usize;
    LiveWorker::process_tree(&LiveWorker) -> Vec<u32>;
    LiveWorker::owns_socket(&LiveWorker, &SocketOwner) -> bool;
    LiveWorker::process_states(&LiveWorker) -> Vec<(u32, char)>;
    LiveWorker::peak_rss_kib(&LiveWorker) -> Option<u64>;
    ProtocolProbe::description(ProtocolProbe) -> &'static str;
    BehaviourRule::from_handler_rule(&HandlerRule) -> BehaviourRule;
    run::context::abort(&UnitContext, Cause, &str, String);
    run::context::count_delivery(&UnitContext, Process, &str);
    run::workload::event_id(u32) -> String;
    run::workload::possible_ids(&Unit, u32) -> Vec<String>;
    run::workload::work_items(&Unit, Option<&WorkloadSubset>) -> Vec<WorkItem>;
    workers::build::lock_files_hash(&WorkerManifest, &Path) -> io::Result<String>;
    workers::protocol::message_limit(&Limits) -> u64;
    workers::protocol::parse_message(&str) -> Result<FromWorker, String>;
}

async_functions! {
    UnitContext::wait_for_exit(&UnitContext, &Process, Instant) -> Result<Exit, EnvError>;
    Node::replace_with_version(&Node, &str) -> Result<(), EnvError>;
    Node::wait_until_ready(&Node, Duration) -> Result<(), EnvError>;
    Server::shut_down(&Server);
    ServerPool::reserve(&ServerPool, &Unit) -> ServerReservation;
    ServerPool::wait_for_server(&ServerPool, &Lease) -> Result<Arc<Server>, EnvError>;
    ServerPool::booted_servers(&ServerPool) -> Vec<Arc<Server>>;
    run::reads::read_topic(&UnitContext, TopicRole, ReadKind) -> Result<(), EnvError>;
    run::reads::record_full_disk(&Recorder, &Node) -> Result<(), EnvError>;
    run::runtime::run_unit(&Arc<UnitContext>, &ProgressSender);
    run::runtime::settle(&Arc<UnitContext>);
    run::shutdown::stop_workers(&UnitContext, Option<&str>) -> Result<String, EnvError>;
    run::subjects::start_process(&UnitContext, &str, Process) -> Result<(), EnvError>;
    run::subjects::start_worker(&UnitContext, &str) -> Result<Vec<Process>, EnvError>;
    run::subjects::worker::messages::dispatch(Arc<UnitContext>, UnboundedReceiver<WorkerMessage>);
    workers::probe::run_probe(
        &Spawner, &ProcessSpec, &WorkerManifest, (ProtocolProbe, BrokerKind), &str
    ) -> Result<ProbeResult, EnvError>;
}

iterators! {
    run::workload::repeat_publishes(&Unit) -> (PlannedEvent, WorkItem);
}
