//! Boots the brokers and databases of a run in parallel, waits until they are ready, reads their
//! versions and leases them to units.

mod boot_slots;
pub(crate) mod broker_session;
mod changes;
pub(super) mod custom_image;
mod description;
pub(crate) mod external;
pub(crate) mod kept;
pub(crate) mod node;
mod nodes;
pub(crate) mod private_copies;
pub(crate) mod probe_error;
pub(crate) mod seeds;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use tokio::sync::{Mutex, OwnedMutexGuard, OwnedSemaphorePermit, Semaphore, watch};

use self::node::{ImagesByPin, Node, ObserverClient};
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image::{self, ImageChoice, ResolvedImage};
use crate::host::containers::server_logs::ServerLogs;
use crate::host::containers::spec::{ClusterMember, ServerAddresses, ServerSpec};
use crate::host::env::EnvError;
use crate::host::env::health::cpu_count;
use crate::host::env::ports::PortAllocator;
use crate::host::env::run_lock::Keep;
use crate::host::env::settings::ServerSettings;
use crate::host::progress::ProgressSender;
use crate::host::wait::millis;
use crate::names::{BrokerKind, Cause, ServerKind};
use crate::plan::{LeaseKind, ServerKey, Unit};
use crate::reports::progress::ProgressEvent;
use crate::servers::brokers::{self, Attestation, Broker};
use crate::servers::effects::postgres::{self, EffectsDatabase};
use crate::servers::proxy::{ProxyHooks, UnitConnections};

/// The settings with which all servers of a run boot.
#[derive(Debug, Clone)]
pub(crate) struct BootSetup {
    /// If this is an error, no server boots, and every unit records the error.
    pub engine: Result<DockerEngine, EnvError>,
    pub(crate) images: ImageChoice,
    /// The folder with the build recipes of local images.
    pub(crate) recipes: Option<PathBuf>,
    /// The id of the run.
    pub run: String,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) keep: Keep,
    pub settings: ServerSettings,
    pub ports: PortAllocator,
    /// Becomes true to cancel the boots in progress. Its sender must live as long as the run.
    pub(crate) cancel: watch::Receiver<bool>,
}

impl BootSetup {
    async fn cancelled(&self) {
        let _ = self.cancel.clone().wait_for(|is_cancelled| *is_cancelled).await;
    }
}

/// A broker, cluster or database that is ready for use.
pub(crate) struct Server {
    pub key: ServerKey,
    /// The single node, or the nodes of a cluster, starting with its brokers. Never empty.
    pub nodes: Vec<Node>,
    pub image: ResolvedImage,
    /// The version that it reported.
    pub attested: Attestation,
    pub boot_ms: u64,
}

/// Identifies a server in the pool. Each kind of lease has a separate server, so that a unit that
/// takes one down does not disturb the units that share another.
pub(crate) type Lease = (ServerKey, LeaseKind);

/// All servers of a run. Each boots once, and the units that need it wait for it.
#[derive(Clone)]
pub(crate) struct ServerPool {
    boots: Arc<parking_lot::Mutex<changes::Boots>>,
    /// Servers for a single unit, which boot when that unit needs them.
    dedicated: Arc<parking_lot::Mutex<Vec<BootTask>>>,
    /// Those among them that boot before their unit starts, by the id of the unit.
    early_brokers: Arc<parking_lot::Mutex<BTreeMap<String, BootTask>>>,
    /// Further copies of shared servers, by number. Each boots when its first unit needs it.
    copies: Arc<parking_lot::Mutex<BTreeMap<private_copies::CopyId, BootTask>>>,
    /// Admits one unit with dedicated servers per core, which a server needs to start in time.
    dedicated_slots: Arc<Semaphore>,
    private_copies: private_copies::Locks,
    seeds: seeds::Seeds,
    launcher: Launcher,
}

/// Boots servers in background tasks.
#[derive(Clone)]
struct Launcher {
    setup: BootSetup,
    progress: ProgressSender,
    logs: ServerLogs,
    slots: boot_slots::BootSlots,
    /// Replaces the image of the pin.
    seed: Option<Arc<seeds::Seed>>,
    kept: Option<kept::KeptServers>,
}

/// An error, with the cause that the history records for it.
#[derive(Debug, Clone)]
pub(crate) struct ClassifiedError {
    pub(crate) cause: Cause,
    pub(crate) error: EnvError,
}

impl From<EnvError> for ClassifiedError {
    fn from(error: EnvError) -> Self {
        Self { cause: Cause::Environment, error }
    }
}

type BootResult<T> = Result<T, ClassifiedError>;

#[derive(Clone)]
struct BootTask {
    key: ServerKey,
    outcome: watch::Receiver<Option<BootResult<Arc<Server>>>>,
    /// Units with an exclusive lease take this in the order of their arrival.
    exclusive_use: Arc<Mutex<()>>,
}

/// A unit's right to its exclusive and dedicated servers, until this is dropped.
pub(crate) struct ServerReservation {
    _exclusive_locks: Vec<OwnedMutexGuard<()>>,
    _dedicated_slot: Option<OwnedSemaphorePermit>,
}

impl ServerPool {
    /// Starts to boot all servers in parallel, except the dedicated ones.
    /// Saves the log of each server that fails to boot.
    pub(crate) fn start(
        leases: impl IntoIterator<Item = Lease>,
        setup: &BootSetup,
        progress: &ProgressSender,
        logs: ServerLogs,
    ) -> Self {
        let progress = progress.clone();
        let setup = setup.clone();
        let slots = boot_slots::BootSlots::for_cores(cpu_count());
        let launcher = Launcher { setup, progress, logs, slots, seed: None, kept: None };

        let pool = Self {
            boots: Arc::default(),
            dedicated: Arc::default(),
            early_brokers: Arc::default(),
            copies: Arc::default(),
            dedicated_slots: Arc::new(Semaphore::new(cpu_count())),
            private_copies: private_copies::Locks::default(),
            seeds: seeds::Seeds::default(),
            launcher,
        };
        leases.into_iter().for_each(|lease| pool.add(&lease));
        pool
    }

    /// Waits until the unit's dedicated servers may boot. `None` if it has none.
    async fn take_dedicated_slot(&self, unit: &Unit) -> Option<OwnedSemaphorePermit> {
        if unit.lease != LeaseKind::Own && unit.database_lease != LeaseKind::Own {
            return None;
        }
        // The semaphore is never closed.
        Arc::clone(&self.dedicated_slots).acquire_owned().await.ok()
    }

    /// Waits until the unit's exclusive servers are free, and its dedicated servers may boot.
    /// `early_slot` comes from [`Self::boot_ahead`].
    pub(crate) async fn reserve(
        &self,
        unit: &Unit,
        early_slot: Option<OwnedSemaphorePermit>,
    ) -> ServerReservation {
        let mut locks = Vec::new();
        // Every unit locks the broker first, which prevents deadlocks.
        for lease in unit.leases() {
            if lease.1 == LeaseKind::Exclusive
                && let Some(task) = self.boot_task(&lease)
            {
                locks.push(Arc::clone(&task.exclusive_use).lock_owned().await);
            }
        }
        let slot = match early_slot {
            Some(slot) => Some(slot),
            None => self.take_dedicated_slot(unit).await,
        };
        ServerReservation { _exclusive_locks: locks, _dedicated_slot: slot }
    }

    /// Waits until a server has booted. A dedicated server starts to boot only now.
    pub(crate) async fn acquire(&self, lease: &Lease) -> Result<Arc<Server>, ClassifiedError> {
        let (key, kind) = lease;
        if *kind == LeaseKind::Own {
            return self.boot_dedicated(key).wait().await;
        }
        let unknown = || EnvError::new(display_name(key), "this server is not in the plan");
        self.boot_task(lease).ok_or_else(unknown)?.wait().await
    }

    fn boot_dedicated(&self, key: &ServerKey) -> BootTask {
        let mut dedicated = self.dedicated.lock();
        let task = self.launcher.spawn(key.clone(), format!("own-{}", dedicated.len()));
        dedicated.push(task.clone());
        task
    }

    /// Waits until all boots have ended, and returns the servers that became ready.
    pub(crate) async fn booted_servers(&self) -> Vec<Arc<Server>> {
        let mut servers = Vec::new();
        let dedicated = self.dedicated.lock().clone();
        let copies = self.copies.lock().clone();
        let reusable = self.boots.lock().tasks.clone();
        for task in reusable.values().chain(&dedicated).chain(copies.values()) {
            if let Ok(server) = task.wait().await {
                servers.push(server);
            }
        }
        servers
    }
}

impl BootTask {
    async fn wait(&self) -> BootResult<Arc<Server>> {
        let mut receiver = self.outcome.clone();
        let outcome = receiver.wait_for(Option::is_some).await.map_err(|_| interrupted())?;
        outcome.as_ref().ok_or_else(interrupted)?.clone()
    }
}

impl Server {
    /// For example `kafka 4.3.1`, for messages.
    pub(crate) fn name(&self) -> String {
        display_name(&self.key)
    }

    /// In a Kafka cluster, it leads every partition, unless it has been down or runs scripts.
    pub(crate) fn first_node(&self) -> &Node {
        &self.nodes[0]
    }

    /// Lets a unit observe and disrupt its connections to all nodes.
    pub(crate) fn register_unit(&self, hooks: Box<dyn ProxyHooks>) -> Arc<UnitConnections> {
        let connections = self.first_node().link.register_unit(hooks);
        self.nodes.iter().skip(1).for_each(|node| node.link.attach_unit(&connections));
        if let Some(session) = self.first_node().session() {
            session.gateway.register_unit(&connections);
        }
        connections
    }

    /// Kills the server and frees its data and network. Its containers stay, for their logs.
    pub(crate) async fn shut_down(&self) {
        for node in &self.nodes {
            node.wait_for_replacement().await;
            if let ObserverClient::Broker(broker) = &node.port {
                broker.disconnect();
            }
            if let Err(error) = node.container().kill().await {
                tracing::warn!(%error, "cannot kill a server; it may have exited already");
            }
            for container in node.containers() {
                container.release_data().await;
                container.release_network().await;
            }
        }
    }

    /// Removes its containers with their data.
    pub(crate) async fn remove(&self) {
        remove_nodes(&self.nodes).await;
    }

    /// The runner's own client, if this is a broker.
    pub(crate) fn broker(&self) -> Result<&Arc<dyn Broker>, EnvError> {
        match &self.first_node().port {
            ObserverClient::Broker(broker) => Ok(broker),
            ObserverClient::Database(_) => {
                Err(EnvError::new(self.name(), "this server is not a broker"))
            }
        }
    }

    /// The runner's own client, if this is a database.
    pub(crate) fn effects_database(&self) -> Result<&EffectsDatabase, EnvError> {
        match &self.first_node().port {
            ObserverClient::Database(database) => Ok(database),
            ObserverClient::Broker(_) => {
                Err(EnvError::new(self.name(), "this server is not a database"))
            }
        }
    }
}

fn display_name(key: &ServerKey) -> String {
    format!("{} {}", key.kind, key.pin)
}

impl Launcher {
    /// The boot continues if a waiting unit is cancelled, so that its containers can be removed.
    /// `suffix` makes their names unique in the run.
    fn spawn(&self, key: ServerKey, suffix: String) -> BootTask {
        let (sender, outcome) = watch::channel(None);
        let task = BootTask { key: key.clone(), outcome, exclusive_use: Arc::default() };
        let launcher = self.clone();
        tokio::spawn(async move {
            let booted = match launcher.reuse(&key).await {
                Some(server) => Ok(server),
                None => launcher.boot_and_report(key, &suffix).await.map(Arc::new),
            };
            let _ = sender.send(Some(booted));
        });
        task
    }

    async fn unless_cancelled<T>(
        &self,
        work: impl Future<Output = Result<T, EnvError>>,
    ) -> Result<T, EnvError> {
        tokio::select! {
            outcome = work => outcome,
            () = self.setup.cancelled() => Err(interrupted()),
        }
    }

    async fn boot_and_report(&self, key: ServerKey, suffix: &str) -> BootResult<Server> {
        if let Err(error) = &self.setup.engine {
            // This was already reported when the runner tried to connect to the engine.
            return Err(error.clone().into());
        }
        let server = display_name(&key);
        let _ = self.progress.send(ProgressEvent::ServerStarting { server: server.clone() });
        let outcome = self.boot(key, suffix).await;
        if let Some(session) =
            outcome.as_ref().ok().and_then(|booted| booted.first_node().session())
        {
            let text = format!("using an existing cluster with the name prefix {}", session.prefix);
            let _ = self.progress.send(ProgressEvent::Note { text });
        }
        let _ = self.progress.send(match &outcome {
            Ok(booted) => ProgressEvent::ServerReady { server, took_ms: booted.boot_ms },
            Err(failed) => ProgressEvent::ServerFailed { server, detail: failed.error.to_string() },
        });
        outcome
    }

    async fn boot(&self, key: ServerKey, suffix: &str) -> BootResult<Server> {
        let setup = &self.setup;
        if let Some(file) = &key.cluster_file {
            return Ok(external::connect(&key, file, setup).await?);
        }
        let engine = setup.engine.as_ref().map_err(Clone::clone)?;
        let images = match &self.seed {
            Some(seed) => seed.images(),
            None => self.unless_cancelled(resolve_images(&key, engine, setup)).await?,
        };
        let image = self.seed.as_ref().map_or(&images[&key.pin], |seed| &seed.base).clone();
        let name = format!("ackproof-{}-{}-{suffix}", setup.run, key.kind);
        let _slots = self.unless_cancelled(async { Ok(self.slots.reserve(&key).await) }).await?;
        let started = Instant::now();
        if key.nodes > 1 {
            engine.create_network(&name, &setup.labels).await?;
        }
        let mut nodes = Vec::new();
        let outcome = match self.start_nodes(&key, &name, &images, &mut nodes).await {
            Err(error) => Err(error),
            Ok(()) => {
                let timeout = setup.settings.boot_deadline;
                self.unless_cancelled(finish_boot(&nodes, started, timeout)).await
            }
        };
        match outcome {
            Ok((attested, boot_ms)) => Ok(Server { key, nodes, image, attested, boot_ms }),
            Err(error) => {
                let cause = failure_cause(&nodes).await;
                for node in &nodes {
                    self.logs.save(&node.containers()).await;
                }
                remove_nodes(&nodes).await;
                if key.nodes > 1 {
                    // The network is removed with its containers, but perhaps none has started.
                    engine.remove_unused_network(&name).await;
                }
                Err(ClassifiedError { cause, error })
            }
        }
    }
}

/// Waits until all nodes are ready. Returns their version and the boot time in milliseconds.
async fn finish_boot(
    nodes: &[Node],
    started: Instant,
    timeout: Duration,
) -> Result<(Attestation, u64), EnvError> {
    try_join_all(nodes.iter().map(|node| node.wait_until_ready(timeout))).await?;
    if let ObserverClient::Database(database) = &nodes[0].port {
        database.create_worker_role().await?;
    }
    nodes[0].set_feature_levels().await?;
    let boot_ms = millis(started.elapsed());
    // All nodes have the same image.
    Ok((nodes[0].attest().await?, boot_ms))
}

async fn failure_cause(nodes: &[Node]) -> Cause {
    for node in nodes {
        if node.container().state().await.is_ok_and(|state| state.oom_killed) {
            return Cause::Oom;
        }
    }
    Cause::Environment
}

async fn remove_nodes(nodes: &[Node]) {
    // Docker 20.10 can deadlock if several containers leave a network at the same time.
    for node in nodes {
        node.remove().await;
    }
}

pub(crate) fn interrupted() -> EnvError {
    EnvError::new("boot", "interrupted")
}

/// Resolves the images of all of a server's versions in advance, so that no fault waits for one.
async fn resolve_images(
    key: &ServerKey,
    engine: &DockerEngine,
    setup: &BootSetup,
) -> Result<ImagesByPin, EnvError> {
    let mut images = BTreeMap::new();
    for version in key.versions() {
        // Ports are chosen later, because another process could take them during a long pull.
        let member = ClusterMember::of_pulsar("", key.nodes).last();
        let member = member.filter(|_| key.is_pulsar_cluster());
        let spec = server_spec(&version, ServerAddresses { member, ..NO_ADDRESSES })?;
        let image = image::resolve(engine, &spec, setup.images, setup.recipes.as_deref()).await?;
        images.insert(version.pin, image);
    }
    Ok(Arc::new(images))
}

/// Placeholder addresses, for a container spec of which only the image is needed.
pub const NO_ADDRESSES: ServerAddresses =
    ServerAddresses { link: 0, behind_link: 0, observer: 0, member: None };

/// The container spec for any kind of server. Fails if a setting cannot be passed to the server.
pub fn server_spec(key: &ServerKey, addresses: ServerAddresses) -> Result<ServerSpec, EnvError> {
    let settings = key.boot_settings();
    let spec = match broker_kind(key.kind) {
        Some(kind) => brokers::server_spec(kind, &key.pin, &settings, addresses)
            .map_err(|error| EnvError::new("server settings", error))?,
        None => postgres::server_spec(&key.pin, &settings, addresses),
    };
    let spec = ServerSpec { loses_power: key.loses_power, ..spec };
    let context = format!("image of {} {}", key.kind, key.pin);
    match key.custom_image() {
        Some(image) => {
            custom_image::adapt(spec, image).map_err(|error| EnvError::new(&context, error))
        }
        None => Ok(spec),
    }
}

/// Finds, pulls or builds the default image of a version. An error means that it is unobtainable.
pub(crate) async fn obtain_image(
    kind: ServerKind,
    pin: &str,
    engine: &DockerEngine,
    choice: ImageChoice,
) -> Result<(), EnvError> {
    let spec = server_spec(&ServerKey::new(kind, pin), NO_ADDRESSES)?;
    image::resolve(engine, &spec, choice, image::recipes_folder().as_deref()).await.map(drop)
}

pub(crate) fn broker_kind(kind: ServerKind) -> Option<BrokerKind> {
    match kind {
        ServerKind::Kafka => Some(BrokerKind::Kafka),
        ServerKind::Pulsar => Some(BrokerKind::Pulsar),
        ServerKind::Postgres => None,
    }
}
