//! Runs one node of a server: its container, the proxy in front of it, and the runner's own client.

mod settings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use self::settings::{LearnedSettings, Rejection};
use super::custom_image::probe_version;
use super::probe_error::ProbeError;
use super::{BootSetup, NO_ADDRESSES, broker_kind, interrupted, server_spec};
use crate::host::containers::engine::{ContainerStartError, ServerContainer};
use crate::host::containers::image::ResolvedImage;
use crate::host::containers::spec::{ClusterMember, ServerAddresses, ServerSpec};
use crate::host::env::EnvError;
use crate::host::env::health::{cpu_count, load_1m};
use crate::host::env::settings::DEFAULT_BOOT_DEADLINE;
use crate::host::wait::{self, Deadline, PollOutcome};
use crate::names::pulsar_node::{NodeRole, PulsarNode};
use crate::names::setup_failure::SetupFailure;
use crate::names::{BrokerKind, EvidenceSource};
use crate::plan::ServerKey;
use crate::servers::brokers::external::ClusterSession;
use crate::servers::brokers::kafka::leadership::Leadership;
use crate::servers::brokers::pulsar::PulsarObserver;
use crate::servers::brokers::pulsar::cluster::{PulsarCluster, jar};
use crate::servers::brokers::{self, Attestation, Broker};
use crate::servers::effects::postgres::EffectsDatabase;
use crate::servers::proxy::{ProxyListener, TcpProxy};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Each poll costs the engine CPU time, and a Pulsar cluster has seven nodes that need it.
const CLUSTER_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Another process can take a port between its allocation and its use.
const PORT_ATTEMPTS: u32 = 5;

/// The image of each version that a server will run.
pub(crate) type ImagesByPin = Arc<BTreeMap<String, ResolvedImage>>;

/// A single server, or one node of a cluster.
pub(crate) struct Node {
    /// One for each version that it has run, oldest first. Empty for an existing cluster.
    containers: Arc<Mutex<Vec<Arc<ServerContainer>>>>,
    /// Held until the container of another version is in `containers`.
    replacing: Arc<tokio::sync::Mutex<()>>,
    settings: Mutex<LearnedSettings>,
    /// The proxy through which workers connect.
    pub link: TcpProxy,
    /// The runner's own client, which bypasses the proxy.
    pub port: ObserverClient,
    config: NodeConfig,
    session: Option<ClusterSession>,
    /// Set for a node of a Pulsar cluster.
    cluster: Option<Arc<PulsarCluster>>,
}

/// The settings that stay the same when another version replaces the container.
struct NodeConfig {
    key: ServerKey,
    name: String,
    addresses: ServerAddresses,
    images: ImagesByPin,
    setup: BootSetup,
}

/// The client with which the runner reads and administers a server.
pub(crate) enum ObserverClient {
    Broker(Arc<dyn Broker>),
    /// The client for PostgreSQL.
    Database(EffectsDatabase),
}

impl ObserverClient {
    fn connect(
        key: &ServerKey,
        addresses: &ServerAddresses,
        cluster: Option<&Arc<PulsarCluster>>,
    ) -> Result<Self, EnvError> {
        let Some(kind) = broker_kind(key.kind) else {
            return Ok(Self::Database(EffectsDatabase::connect_lazy(addresses.behind_link)));
        };
        let broker = match cluster {
            Some(cluster) => cluster.join(addresses),
            None => brokers::connect(kind, addresses),
        };
        broker.map(Self::Broker).map_err(|error| EnvError::new("observer", error))
    }
}

impl Node {
    /// Starts the container and its proxy. `member` is `None` for a single server.
    /// With a Pulsar `cluster`, the node joins it and has its client.
    pub(crate) async fn start(
        cluster: Option<&Arc<PulsarCluster>>,
        key: &ServerKey,
        name: &str,
        member: Option<ClusterMember>,
        images: &ImagesByPin,
        setup: &BootSetup,
    ) -> Result<Self, EnvError> {
        let engine = setup.engine.as_ref().map_err(Clone::clone)?;
        let name = member.as_ref().map_or_else(|| name.to_owned(), ClusterMember::host_name);
        let mut last_error = String::new();
        for _ in 0..PORT_ATTEMPTS {
            if *setup.cancel.borrow() {
                return Err(interrupted());
            }
            let listener = match ProxyListener::bind(setup.ports.allocate_for_listener()?).await {
                Ok(listener) => listener,
                Err(error) => {
                    last_error = error.to_string();
                    continue;
                }
            };
            let upstream_port = setup.ports.allocate()?;
            let observer_port = match broker_kind(key.kind) {
                Some(_) => setup.ports.allocate()?,
                None => upstream_port,
            };
            let addresses = ServerAddresses {
                link: listener.port(),
                behind_link: upstream_port,
                observer: observer_port,
                member: member.clone(),
            };
            let client = ObserverClient::connect(key, &addresses, cluster)?;
            let spec = server_spec(key, addresses.clone())?;
            let image = image_name(images, &key.pin)?;
            // An interrupt does not cancel this: without its handle, the container would leak.
            let BootSetup { labels, settings, keep, .. } = setup;
            match engine.start_server(&spec, image, &name, labels, settings, *keep).await {
                Ok(container) => {
                    let link = start_proxy(listener, &spec, upstream_port, cluster);
                    return Ok(Self {
                        containers: Arc::new(Mutex::new(vec![Arc::new(container)])),
                        replacing: Arc::default(),
                        settings: Mutex::default(),
                        link,
                        port: client,
                        config: NodeConfig {
                            key: key.clone(),
                            name,
                            addresses,
                            images: Arc::clone(images),
                            setup: setup.clone(),
                        },
                        session: None,
                        cluster: cluster.cloned(),
                    });
                }
                Err(ContainerStartError::PortTaken(reason)) => last_error = reason,
                Err(ContainerStartError::Env(error)) => return Err(error),
            }
        }
        Err(EnvError::new(
            format!("cannot start {} {}", key.kind, key.pin),
            format!("the chosen ports were in use in all {PORT_ATTEMPTS} attempts: {last_error}"),
        ))
    }

    /// A node that represents a whole existing cluster.
    pub(crate) fn external(
        key: &ServerKey,
        session: ClusterSession,
        broker: Arc<dyn Broker>,
        setup: &BootSetup,
    ) -> std::io::Result<Self> {
        let config = NodeConfig {
            key: key.clone(),
            name: session.prefix.clone(),
            addresses: NO_ADDRESSES,
            images: ImagesByPin::default(),
            setup: setup.clone(),
        };
        let link = session.open_proxy()?;
        let port = ObserverClient::Broker(broker);
        Ok(Self {
            containers: Arc::default(),
            replacing: Arc::default(),
            settings: Mutex::default(),
            link,
            port,
            config,
            session: Some(session),
            cluster: None,
        })
    }

    /// Set for an existing cluster, which has no container.
    pub(crate) fn session(&self) -> Option<&ClusterSession> {
        self.session.as_ref()
    }

    /// Controls the leaders of a Kafka server that the runner has started, through this node.
    pub(crate) fn leadership(&self) -> Option<Leadership> {
        let bootstrap = format!("127.0.0.1:{}", self.config.addresses.observer);
        match broker_kind(self.config.key.kind)? {
            BrokerKind::Kafka => self.session.is_none().then_some(Leadership { bootstrap }),
            BrokerKind::Pulsar => None,
        }
    }

    pub(crate) fn boot_deadline(&self) -> Duration {
        self.config.setup.settings.boot_deadline
    }

    /// The Pulsar cluster that the node is a part of, and its place there.
    pub(crate) fn pulsar_cluster(&self) -> Option<(&PulsarCluster, PulsarNode)> {
        let member = self.config.addresses.member.as_ref()?;
        Some((self.cluster.as_deref()?, PulsarNode::numbered(member.number)))
    }

    /// A client of the Pulsar server or cluster, for the requests that [`Broker`] lacks.
    pub(crate) fn pulsar_admin(&self) -> Result<PulsarObserver, EnvError> {
        let observer = match &self.cluster {
            Some(cluster) => cluster.new_observer(),
            None => {
                PulsarObserver::new(&format!("http://127.0.0.1:{}", self.config.addresses.observer))
            }
        };
        observer.map_err(|error| EnvError::new("observer", error))
    }

    pub(crate) fn proxy_ports(&self) -> Vec<u16> {
        let gateway_ports = self.session.iter().flat_map(|session| session.gateway.proxy_ports());
        gateway_ports.chain([self.link.port()]).collect()
    }

    /// Every container that the node has had, oldest first.
    pub(crate) fn containers(&self) -> Vec<Arc<ServerContainer>> {
        self.containers.lock().clone()
    }

    /// The current container. Panics for an existing cluster.
    pub(crate) fn container(&self) -> Arc<ServerContainer> {
        let containers = self.containers.lock();
        Arc::clone(&containers[containers.len() - 1])
    }

    /// The container that owns the data volume. Panics for an existing cluster.
    pub(crate) fn first_container(&self) -> Arc<ServerContainer> {
        Arc::clone(&self.containers.lock()[0])
    }

    /// Starts another version on the data of the current container, which must have stopped.
    pub(crate) async fn replace_with_version(&self, pin: &str) -> Result<(), EnvError> {
        let NodeConfig { key, name, addresses, images, setup } = &self.config;
        let key = ServerKey { pin: pin.to_owned(), ..key.clone() };
        let spec = server_spec(&key, addresses.clone())?;
        let image = image_name(images, pin)?.to_owned();
        let name = name.clone();
        let BootSetup { labels, settings, .. } = setup.clone();
        let replacing = Arc::clone(&self.replacing).lock_owned().await;
        let current = self.container();
        let containers = Arc::clone(&self.containers);
        // The task outlives a cancelled unit: without its handle, the container would leak.
        let replacement = tokio::spawn(async move {
            let next = current.start_replacement(&spec, &image, &name, &labels, &settings).await?;
            containers.lock().push(Arc::new(next));
            drop(replacing);
            Ok(())
        });
        replacement.await.map_err(|error| EnvError::new("upgrade", error))?
    }

    /// Waits for a replacement that a cancelled unit has left unfinished.
    pub(crate) async fn wait_for_replacement(&self) {
        drop(self.replacing.lock().await);
    }

    /// The image of one of the versions that it will run.
    pub(crate) fn image_of(&self, pin: &str) -> Option<&ResolvedImage> {
        self.config.images.get(pin)
    }

    /// Adds the digest of the current image to the description of the server's software.
    pub(crate) fn append_image_digest(&self, artifact: Option<String>) -> Option<String> {
        let image = self.config.images.get(&self.containers().last()?.spec().pin)?;
        Some(match artifact {
            Some(artifact) => format!("{artifact}; image {}", image.digest),
            None => format!("image {}", image.digest),
        })
    }

    /// Removes its containers. The oldest goes last, because it owns the data volume.
    pub(crate) async fn remove(&self) {
        if let Some(external) = self.external_control() {
            external.restore().await;
            external.session.clean_up().await;
        }
        self.wait_for_replacement().await;
        for container in self.containers().iter().rev() {
            container.remove().await;
        }
    }

    /// Waits until the readiness probe succeeds. If the container exits or the time runs out, the
    /// error includes the end of its log.
    pub(crate) async fn wait_until_ready(&self, timeout: Duration) -> Result<(), EnvError> {
        let container = self.container();
        let mut name = format!("{} {}", container.spec().kind, container.spec().pin);
        let mut interval = POLL_INTERVAL;
        if let Some((_, node)) = self.pulsar_cluster() {
            name = format!("{node} of {name}");
            interval = CLUSTER_POLL_INTERVAL;
        }
        let condition = format!("{name} to be ready");
        let deadline = Deadline::within(timeout);
        let outcome = wait::until(&condition, deadline.clone(), interval, || async {
            // A server that waits for a CPU is slow, not stuck. Another limit is the user's choice.
            if timeout == DEFAULT_BOOT_DEADLINE && load_1m() > cpu_count() as f64 {
                deadline.note_progress();
            }
            if let Some(exit) = describe_exit(&container).await {
                return PollOutcome::Done(Err(exit));
            }
            match self.probe_ready().await {
                Ok(()) => PollOutcome::Done(Ok(())),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        })
        .await;
        let has_exited = matches!(outcome, Ok(Err(_)));
        let reason = match outcome {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(exit)) => exit,
            Err(error) => error.to_string(),
        };
        let context = format!("{name} never became ready");
        if let Ok(Some(line)) = container.disk_full_line().await {
            let detail = format!("{reason}; the server ran out of disk space: {line}");
            return Err(EnvError::new(context, detail));
        }
        if has_exited && let Some(Rejection { keys, line }) = self.find_rejection(&container).await
        {
            let detail = format!("it rejects the setting `{}`: {line}", keys.join("` or `"));
            let error = EnvError::new(context, detail);
            return Err(error.with_setup_failure(SetupFailure::RejectedSetting));
        }
        let tail = container.log_tail(12).await;
        Err(EnvError::new(context, format!("{reason}; last log lines: {tail}")))
    }

    /// A real request is the only proof of readiness. An open port or a log line is not.
    async fn probe_ready(&self) -> Result<(), ProbeError> {
        match (self.pulsar_cluster(), &self.port) {
            (Some((cluster, node)), _) => Ok(cluster.probe_ready(node).await?),
            (None, ObserverClient::Broker(broker)) => Ok(broker.probe_ready().await?),
            (None, ObserverClient::Database(database)) => Ok(database.probe_ready().await?),
        }
    }

    /// Reads the version of the running server.
    pub(crate) async fn attest(&self) -> Result<Attestation, EnvError> {
        if let Some((cluster, node)) = self.pulsar_cluster() {
            let attested = match node.role {
                NodeRole::Broker => cluster.attest_broker(node).await,
                _ => jar::attest(&self.container().exec(&jar::listing_command()).await?),
            };
            return attested.map_err(|error| EnvError::new("version check", error));
        }
        match &self.port {
            ObserverClient::Broker(broker) => {
                let container = self.container();
                let timeout = self.boot_deadline();
                if let Some(probed) = probe_version(&self.config.key, &container, timeout).await? {
                    return Ok(probed);
                }
                let artifact = match &container.spec().attest_command {
                    Some(command) => Some(container.exec(command).await?),
                    None => None,
                };
                let attested = broker.attest(artifact.as_deref()).await;
                attested.map_err(|error| EnvError::new("version check", error))
            }
            ObserverClient::Database(database) => {
                Ok(Attestation::new(&database.version().await?, EvidenceSource::Database))
            }
        }
    }
}

fn image_name<'a>(images: &'a ImagesByPin, pin: &str) -> Result<&'a str, EnvError> {
    let unknown =
        || EnvError::new(format!("no image for {pin}"), "this version is not in the plan");
    images.get(pin).map(|image| image.name.as_str()).ok_or_else(unknown)
}

/// `None` unless the container is known to have exited.
async fn describe_exit(container: &ServerContainer) -> Option<String> {
    let state = container.state().await.ok()?;
    if state.running {
        return None;
    }
    let oom = if state.oom_killed { ", out of memory (OOM)" } else { "" };
    let code = state.exit_code.map_or_else(|| String::from("unknown"), |code| code.to_string());
    Some(format!("the container exited with code {code}{oom}"))
}

/// Clients never call ZooKeeper, so its proxy serves as the cluster's load balancer.
fn start_proxy(
    listener: ProxyListener,
    spec: &ServerSpec,
    server_port: u16,
    cluster: Option<&Arc<PulsarCluster>>,
) -> TcpProxy {
    match cluster.filter(|_| spec.pulsar_node() == Some(PulsarNode::ZOOKEEPER)) {
        Some(cluster) => listener.start_following(spec.kind, cluster.balanced_port()),
        None => listener.start(spec.kind, server_port),
    }
}
