//! Servers of a run: booted side by side, ready by a probe, attested, leased to units.
//! What units need comes in; running servers behind links come out, or why there is none.
//! It must never call a server ready because a port answers or a log line appeared.

pub(super) mod layout;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::thread::available_parallelism;
use std::time::{Duration, Instant};

use futures_util::future::{join_all, try_join_all};
use tokio::sync::{Mutex, OwnedMutexGuard, OwnedSemaphorePermit, Semaphore, watch};

use super::ProgressSender;
use super::node::{Images, Node, Port};
use crate::brokers::{self, Attestation, Broker};
use crate::containers::engine::DockerEngine;
use crate::containers::image;
use crate::containers::image::{ImageChoice, ResolvedImage};
use crate::containers::server_logs::ServerLogs;
use crate::containers::spec::{ClusterMember, ServerAddresses, ServerSpec};
use crate::effects::postgres;
use crate::effects::postgres::EffectsDatabase;
use crate::env::EnvError;
use crate::env::ports::PortAllocator;
use crate::env::run_lock::Keep;
use crate::env::settings::ServerSettings;
use crate::names::{BrokerKind, Cause, ServerKind};
use crate::plan::external::cluster_file_of;
use crate::plan::images::{image_of, is_image_setting};
use crate::plan::{LeaseKind, ServerKey, Unit};
use crate::proxy::{ProxyHooks, UnitConnections};
use crate::reports::progress::ProgressEvent;
use crate::wait::millis;

/// What every boot of a run shares.
#[derive(Debug, Clone)]
pub struct BootSetup {
    /// The engine, or why there is none: then no server boots, and every unit says so.
    pub engine: Result<DockerEngine, EnvError>,
    pub images: ImageChoice,
    pub recipes: Option<PathBuf>,
    pub run: String,
    pub labels: BTreeMap<String, String>,
    pub keep: Keep,
    pub settings: ServerSettings,
    /// Shared by all servers of the run.
    pub ports: PortAllocator,
    /// Becomes true when the run is to end early: what boots then is given up. Its sender has to
    /// live as long as the run.
    pub cancel: watch::Receiver<bool>,
}

impl BootSetup {
    async fn cancelled(&self) {
        let _ = self.cancel.clone().wait_for(|cancelled| *cancelled).await;
    }
}

/// A running, ready and attested server.
pub struct Server {
    pub key: ServerKey,
    /// One, or the brokers of a cluster: never none.
    pub nodes: Vec<Node>,
    pub image: ResolvedImage,
    pub attested: Attestation,
    pub boot_ms: u64,
}

/// A server and how it is held: one that a fault takes down is never one that others share.
pub type Lease = (ServerKey, LeaseKind);

/// All servers of a run; each boots once, and whoever needs it waits for it.
#[derive(Clone)]
pub struct Servers {
    boots: Arc<BTreeMap<Lease, Boot>>,
    /// Those that one unit alone has, booted when it needs them.
    own: Arc<std::sync::Mutex<Vec<Boot>>>,
    /// For units with servers of their own: one for each core, which a server needs to start in
    /// time.
    room: Arc<Semaphore>,
    setup: BootSetup,
    notices: ProgressSender,
    logs: ServerLogs,
}

/// Why a server did not boot.
#[derive(Debug, Clone)]
pub(crate) struct BootFailure {
    pub(crate) cause: Cause,
    pub(crate) error: EnvError,
}

impl From<EnvError> for BootFailure {
    fn from(error: EnvError) -> Self {
        Self { cause: Cause::Environment, error }
    }
}

#[derive(Clone)]
struct Boot {
    outcome: watch::Receiver<Option<Result<Arc<Server>, BootFailure>>>,
    /// First come, first served; only units that want a server to themselves pass it.
    gate: Arc<Mutex<()>>,
}

/// A unit's time on the servers that it wants to itself; it ends when this is dropped.
pub struct Turn {
    _alone: Vec<OwnedMutexGuard<()>>,
    _room: Option<OwnedSemaphorePermit>,
}

impl Servers {
    /// Starts to boot every server that more than one unit may have, side by side.
    pub fn boot(
        leases: impl IntoIterator<Item = Lease>,
        setup: &BootSetup,
        notices: &ProgressSender,
    ) -> Self {
        Self::boot_with_logs(leases, setup, notices, ServerLogs::default())
    }

    /// Like [`Self::boot`], and saves the log of each server that fails to boot.
    pub(crate) fn boot_with_logs(
        leases: impl IntoIterator<Item = Lease>,
        setup: &BootSetup,
        notices: &ProgressSender,
        logs: ServerLogs,
    ) -> Self {
        let boots = leases
            .into_iter()
            .filter(|(_, kind)| *kind != LeaseKind::Own)
            .enumerate()
            .map(|(index, lease)| {
                let boot = Boot::begin(&lease.0, index.to_string(), setup, notices, logs.clone());
                (lease, boot)
            })
            .collect();
        let (setup, notices) = (setup.clone(), notices.clone());
        let cores = available_parallelism().map_or(1, NonZeroUsize::get);
        let room = Arc::new(Semaphore::new(cores));
        Self { boots: Arc::new(boots), own: Arc::default(), room, setup, notices, logs }
    }

    /// Waits until nobody else is on the servers that the unit wants to itself, or until there is
    /// room for those that are to be booted for it alone.
    pub async fn turn(&self, unit: &Unit) -> Turn {
        let mut alone = Vec::new();
        // Everybody asks for the broker first, so that no two units wait for each other.
        for lease in unit.leases() {
            if lease.1 == LeaseKind::Exclusive
                && let Some(boot) = self.boots.get(&lease)
            {
                alone.push(Arc::clone(&boot.gate).lock_owned().await);
            }
        }
        let has_own = unit.leases().iter().any(|(_, kind)| *kind == LeaseKind::Own);
        // The semaphore is never closed.
        let room = match has_own {
            true => Arc::clone(&self.room).acquire_owned().await.ok(),
            false => None,
        };
        Turn { _alone: alone, _room: room }
    }

    /// Waits for a server.
    ///
    /// # Errors
    /// When it could not be booted.
    pub async fn server(&self, lease: &Lease) -> Result<Arc<Server>, EnvError> {
        self.acquire(lease).await.map_err(|failure| failure.error)
    }

    /// Like [`Self::server`], with the cause of a failure.
    pub(crate) async fn acquire(&self, lease: &Lease) -> Result<Arc<Server>, BootFailure> {
        if lease.1 == LeaseKind::Own {
            let boot = {
                let mut own = self.own.lock().unwrap_or_else(PoisonError::into_inner);
                let name = format!("own-{}", own.len());
                own.push(Boot::begin(
                    &lease.0,
                    name,
                    &self.setup,
                    &self.notices,
                    self.logs.clone(),
                ));
                own[own.len() - 1].clone()
            };
            return self.booted(&boot).await;
        }
        let unknown = || {
            let name = format!("{} {}", lease.0.kind, lease.0.pin);
            EnvError::new(name, "this server is not in the plan")
        };
        self.booted(self.boots.get(lease).ok_or_else(unknown)?).await
    }

    async fn booted(&self, boot: &Boot) -> Result<Arc<Server>, BootFailure> {
        let mut outcome = boot.outcome.clone();
        let value = outcome.wait_for(Option::is_some).await.map_err(|_| interrupted())?;
        match value.as_ref() {
            Some(Ok(server)) => Ok(Arc::clone(server)),
            Some(Err(error)) => Err(error.clone()),
            None => Err(interrupted().into()),
        }
    }

    /// Every server that came up, once all boots have ended one way or the other.
    pub async fn all(&self) -> Vec<Arc<Server>> {
        let mut servers = Vec::new();
        let own = self.own.lock().unwrap_or_else(PoisonError::into_inner).clone();
        for boot in self.boots.values().chain(&own) {
            if let Ok(server) = self.booted(boot).await {
                servers.push(server);
            }
        }
        servers
    }
}

impl Boot {
    /// Goes on whatever becomes of whoever waits for it: what the engine has made is known.
    fn begin(
        key: &ServerKey,
        name: String,
        setup: &BootSetup,
        notices: &ProgressSender,
        logs: ServerLogs,
    ) -> Self {
        let (sender, outcome) = watch::channel(None);
        let (key, setup, notices) = (key.clone(), setup.clone(), notices.clone());
        tokio::spawn(async move {
            let booted = boot_and_tell(key, &name, &setup, &notices, &logs).await;
            let _ = sender.send(Some(booted.map(Arc::new)));
        });
        Self { outcome, gate: Arc::default() }
    }
}

impl Server {
    /// `kafka 4.3.1`, for messages.
    pub fn name(&self) -> String {
        format!("{} {}", self.key.kind, self.key.pin)
    }

    /// The one node; of a cluster the one that leads every partition, unless it was down.
    pub fn first(&self) -> &Node {
        &self.nodes[0]
    }

    /// Gives a unit a say in its connections to all nodes.
    pub fn lane(&self, owner: Box<dyn ProxyHooks>) -> Arc<UnitConnections> {
        let lane = self.first().link.register_unit(owner);
        self.nodes.iter().skip(1).for_each(|node| node.link.attach_unit(&lane));
        if let Some(session) = self.first().session() {
            session.gateway.register_unit(&lane);
        }
        lane
    }

    /// Ends it for good, with its logs still there: nobody needs it any more.
    pub async fn end(&self) {
        for node in &self.nodes {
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
    pub async fn remove(&self) {
        remove(&self.nodes).await;
    }

    /// The observer's port, if it is a broker.
    ///
    /// # Errors
    /// When it is a database.
    pub fn broker(&self) -> Result<&Arc<dyn Broker>, EnvError> {
        match &self.first().port {
            Port::Broker(broker) => Ok(broker),
            Port::Ledger(_) => Err(EnvError::new(self.name(), "this server is not a broker")),
        }
    }

    /// The ledger, if it is a database.
    ///
    /// # Errors
    /// When it is a broker.
    pub fn ledger(&self) -> Result<&EffectsDatabase, EnvError> {
        match &self.first().port {
            Port::Ledger(ledger) => Ok(ledger),
            Port::Broker(_) => Err(EnvError::new(self.name(), "this server is not a database")),
        }
    }
}

async fn boot_and_tell(
    key: ServerKey,
    name: &str,
    setup: &BootSetup,
    notices: &ProgressSender,
    logs: &ServerLogs,
) -> Result<Server, BootFailure> {
    if let Err(error) = &setup.engine {
        // Nothing starts, and whoever looked for the engine has said why.
        return Err(error.clone().into());
    }
    let server = format!("{} {}", key.kind, key.pin);
    let _ = notices.send(ProgressEvent::ServerStarting { server: server.clone() });
    let booted = boot(key, name, setup, logs).await;
    if let Some(session) = booted.as_ref().ok().and_then(|booted| booted.first().session()) {
        let text = format!("using an existing cluster with the name prefix {}", session.prefix);
        let _ = notices.send(ProgressEvent::Note { text });
    }
    let _ = notices.send(match &booted {
        Ok(booted) => ProgressEvent::ServerReady { server, took_ms: booted.boot_ms },
        Err(failure) => ProgressEvent::ServerFailed { server, detail: failure.error.to_string() },
    });
    booted
}

async fn boot(
    key: ServerKey,
    name: &str,
    setup: &BootSetup,
    logs: &ServerLogs,
) -> Result<Server, BootFailure> {
    if let Some(file) = cluster_file_of(&key) {
        return Ok(super::external::connect(&key, file, setup).await?);
    }
    let engine = setup.engine.as_ref().map_err(Clone::clone)?;
    let images = tokio::select! {
        images = images_of(&key, engine, setup) => images?,
        () = setup.cancelled() => return Err(interrupted().into()),
    };
    let image = images[&key.pin].clone();
    let name = format!("ackproof-{}-{}-{name}", setup.run, key.kind);
    let started = Instant::now();
    let mut seats = vec![None];
    if key.nodes > 1 {
        engine.create_network(&name, &setup.labels).await?;
        seats = ClusterMember::all(&name, key.nodes).map(Some).collect();
    }
    let booting = seats.into_iter().map(|seat| Node::start(&key, &name, seat, &images, setup));
    let (mut nodes, mut failure) = (Vec::new(), None);
    for node in join_all(booting).await {
        match node {
            Ok(node) => nodes.push(node),
            Err(error) => failure = Some(error),
        }
    }
    let outcome = match failure {
        Some(error) => Err(error),
        None => tokio::select! {
            outcome = ready(&nodes, started, setup.settings.boot_deadline) => outcome,
            () = setup.cancelled() => Err(interrupted()),
        },
    };
    match outcome {
        Ok((attested, boot_ms)) => Ok(Server { key, nodes, image, attested, boot_ms }),
        Err(error) => {
            let cause = failure_cause(&nodes).await;
            for node in &nodes {
                logs.save(&node.containers()).await;
            }
            remove(&nodes).await;
            if key.nodes > 1 {
                // If no container started, none took the network with it.
                engine.remove_unused_network(&name).await;
            }
            Err(BootFailure { cause, error })
        }
    }
}

async fn failure_cause(nodes: &[Node]) -> Cause {
    for node in nodes {
        if node.container().state().await.is_ok_and(|state| state.oom_killed) {
            return Cause::Oom;
        }
    }
    Cause::Environment
}

async fn remove(nodes: &[Node]) {
    join_all(nodes.iter().map(Node::remove)).await;
}

/// Waits until all nodes are ready, and asks the first for its version: they have one image.
async fn ready(
    nodes: &[Node],
    started: Instant,
    patience: Duration,
) -> Result<(Attestation, u64), EnvError> {
    try_join_all(nodes.iter().map(|node| node.probed(patience))).await?;
    if let Port::Ledger(ledger) = &nodes[0].port {
        ledger.create_worker_role().await?;
    }
    let boot_ms = millis(started.elapsed());
    Ok((nodes[0].attest().await?, boot_ms))
}

pub(super) fn interrupted() -> EnvError {
    EnvError::new("boot", "interrupted")
}

/// Images of all versions that it will have: no fault waits for one.
async fn images_of(
    key: &ServerKey,
    engine: &DockerEngine,
    setup: &BootSetup,
) -> Result<Images, EnvError> {
    let mut images = BTreeMap::new();
    for key in key.versions() {
        // Ports are chosen later, when nothing long stands between their choice and their use.
        let spec = server_spec(&key, NO_ADDRESSES)?;
        let image = image::resolve(engine, &spec, setup.images, setup.recipes.as_deref()).await?;
        images.insert(key.pin, image);
    }
    Ok(Arc::new(images))
}

/// No port is used where only images matter.
pub const NO_ADDRESSES: ServerAddresses =
    ServerAddresses { link: 0, behind_link: 0, observer: 0, seat: None };

/// The container of a server key; the one place that knows all kinds.
///
/// # Errors
/// When a server setting cannot be passed on.
pub fn server_spec(key: &ServerKey, addresses: ServerAddresses) -> Result<ServerSpec, EnvError> {
    let mut settings = key.settings.clone();
    settings.retain(|name, _| !is_image_setting(name));
    let spec = match broker_kind(key.kind) {
        Some(kind) => brokers::server_spec(kind, &key.pin, &settings, addresses)
            .map_err(|e| EnvError::new("server settings", e))?,
        None => postgres::server_spec(&key.pin, &settings, addresses),
    };
    let what = format!("image of {} {}", key.kind, key.pin);
    match image_of(key).map_err(|e| EnvError::new(&what, e))? {
        Some(image) => layout::adapt(spec, &image).map_err(|e| EnvError::new(&what, e)),
        None => Ok(spec),
    }
}

/// Finds, pulls or builds the default image of a version. An error means that it is unobtainable.
pub(crate) async fn obtain(
    kind: ServerKind,
    pin: &str,
    engine: &DockerEngine,
    choice: ImageChoice,
) -> Result<(), EnvError> {
    let (pin, settings) = (pin.to_owned(), BTreeMap::new());
    let spec = server_spec(&ServerKey { kind, pin, settings, nodes: 1, then: None }, NO_ADDRESSES)?;
    image::resolve(engine, &spec, choice, image::recipes_folder().as_deref()).await.map(drop)
}

pub(super) fn broker_kind(kind: ServerKind) -> Option<BrokerKind> {
    match kind {
        ServerKind::Kafka => Some(BrokerKind::Kafka),
        ServerKind::Pulsar => Some(BrokerKind::Pulsar),
        ServerKind::Postgres => None,
    }
}
