//! A node: one container of a server behind its own link, with the observer's way into it.
//! A server key and a seat in its cluster come in; a running node comes out, or why there is none.
//! It must never call a node ready because a port answers or a log line appeared.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::servers::layout::probe_version;
use super::servers::{BootSetup, NO_ADDRESSES, broker_kind, interrupted, server_spec};
use crate::brokers::external::ClusterSession;
use crate::brokers::{self, Attestation, Broker};
use crate::containers::engine::{ContainerStartError, ServerContainer};
use crate::containers::image::ResolvedImage;
use crate::containers::spec::{ClusterMember, ServerAddresses};
use crate::effects::postgres::EffectsDatabase;
use crate::env::EnvError;
use crate::names::EvidenceSource;
use crate::plan::ServerKey;
use crate::proxy::{ProxyListener, TcpProxy};
use crate::wait::{self, PollOutcome};

const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Tries with other ports when somebody was quicker.
const PORT_TRIES: u32 = 5;

/// Images of the versions that a server has in the course of its units, by pin.
pub type Images = Arc<BTreeMap<String, ResolvedImage>>;

/// A server, or one of several that make a cluster.
pub struct Node {
    /// Those that had its place, and last the one that has it. Empty for an existing cluster.
    containers: Mutex<Vec<Arc<ServerContainer>>>,
    pub link: TcpProxy,
    pub port: Port,
    place: Place,
    session: Option<ClusterSession>,
}

/// What stays where another version comes.
struct Place {
    key: ServerKey,
    name: String,
    addresses: ServerAddresses,
    images: Images,
    setup: BootSetup,
}

/// The observer's way to a server.
pub enum Port {
    Broker(Arc<dyn Broker>),
    Ledger(EffectsDatabase),
}

impl Port {
    /// The observer reads a database on the port behind its link.
    fn of(key: &ServerKey, addresses: &ServerAddresses) -> Result<Self, EnvError> {
        let observer = |e| EnvError::new("observer", e);
        Ok(match broker_kind(key.kind) {
            Some(kind) => Self::Broker(brokers::connect(kind, addresses).map_err(observer)?),
            None => Self::Ledger(EffectsDatabase::connect_lazy(addresses.behind_link)),
        })
    }

    async fn probe(&self) -> Result<(), String> {
        match self {
            Self::Broker(broker) => broker.probe_ready().await.map_err(|e| e.to_string()),
            Self::Ledger(ledger) => ledger.probe_ready().await.map_err(|e| e.to_string()),
        }
    }
}

impl Node {
    /// Starts its container under this name; one that is alone has no seat.
    ///
    /// # Errors
    /// When it does not start, or no choice of ports was free.
    pub async fn start(
        key: &ServerKey,
        name: &str,
        seat: Option<ClusterMember>,
        images: &Images,
        setup: &BootSetup,
    ) -> Result<Self, EnvError> {
        let engine = setup.engine.as_ref().map_err(Clone::clone)?;
        let name = seat.as_ref().map_or_else(|| name.to_owned(), ClusterMember::host_name);
        let mut last = None;
        for _ in 0..PORT_TRIES {
            if *setup.cancel.borrow() {
                return Err(interrupted());
            }
            let link = match ProxyListener::bind(setup.ports.allocate_for_listener()?).await {
                Ok(link) => link,
                Err(error) => {
                    last = Some(error.to_string());
                    continue;
                }
            };
            let behind_link = setup.ports.allocate()?;
            let observer = match broker_kind(key.kind) {
                Some(_) => setup.ports.allocate()?,
                None => behind_link,
            };
            let addresses =
                ServerAddresses { link: link.port(), behind_link, observer, seat: seat.clone() };
            let port = Port::of(key, &addresses)?;
            let spec = server_spec(key, addresses.clone())?;
            let image = image_of(images, &key.pin)?;
            // Not cut off by an interruption: what the engine is about to create must be known by
            // its handle, or nobody would remove it.
            let container = engine.start_server(
                &spec,
                image,
                &name,
                &setup.labels,
                &setup.settings,
                setup.keep,
            );
            match container.await {
                Ok(container) => {
                    let link = link.start(key.kind, behind_link);
                    let (key, images, setup) = (key.clone(), Arc::clone(images), setup.clone());
                    let containers = Mutex::new(vec![Arc::new(container)]);
                    let place = Place { key, name, addresses, images, setup };
                    return Ok(Self { containers, link, port, place, session: None });
                }
                Err(ContainerStartError::PortTaken(why)) => last = Some(why),
                Err(ContainerStartError::Env(error)) => return Err(error),
            }
        }
        let last = last.unwrap_or_default();
        Err(EnvError::new(
            format!("cannot start {} {}", key.kind, key.pin),
            format!("the chosen ports were in use in all {PORT_TRIES} attempts: {last}"),
        ))
    }

    /// A node that stands for a whole existing cluster.
    pub(super) fn external(
        key: &ServerKey,
        session: ClusterSession,
        broker: Arc<dyn Broker>,
        setup: &BootSetup,
    ) -> std::io::Result<Self> {
        let place = Place {
            key: key.clone(),
            name: session.prefix.clone(),
            addresses: NO_ADDRESSES,
            images: Images::default(),
            setup: setup.clone(),
        };
        let (link, port) = (session.open_proxy()?, Port::Broker(broker));
        Ok(Self { containers: Mutex::default(), link, port, place, session: Some(session) })
    }

    /// Set for an existing cluster, which has no container.
    pub(super) fn session(&self) -> Option<&ClusterSession> {
        self.session.as_ref()
    }

    /// The ports of all proxies that lead to it.
    pub(super) fn link_ports(&self) -> Vec<u16> {
        let discovered = self.session.iter().flat_map(|session| session.gateway.proxy_ports());
        discovered.chain([self.link.port()]).collect()
    }

    /// Every container that it had, in their order.
    pub fn containers(&self) -> Vec<Arc<ServerContainer>> {
        self.containers.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The container that it has now.
    ///
    /// # Panics
    /// For an existing cluster.
    pub fn container(&self) -> Arc<ServerContainer> {
        let containers = self.containers.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&containers[containers.len() - 1])
    }

    /// Starts another version on the data of the container that has ended.
    ///
    /// # Errors
    /// When there is no image of it, or the engine refuses.
    pub async fn become_another(&self, pin: &str) -> Result<(), EnvError> {
        let Place { key, name, addresses, images, setup } = &self.place;
        let key = ServerKey { pin: pin.to_owned(), ..key.clone() };
        let (spec, image) = (server_spec(&key, addresses.clone())?, image_of(images, pin)?);
        let (labels, settings) = (&setup.labels, &setup.settings);
        let next = self.container().start_replacement(&spec, image, name, labels, settings).await?;
        let mut containers = self.containers.lock().unwrap_or_else(PoisonError::into_inner);
        containers.push(Arc::new(next));
        Ok(())
    }

    /// What names the software, with the digest of the image that runs now.
    pub fn with_image(&self, artifact: Option<String>) -> Option<String> {
        let image = self.place.images.get(&self.containers().last()?.spec().pin)?;
        Some(match artifact {
            Some(artifact) => format!("{artifact}; image {}", image.digest),
            None => format!("image {}", image.digest),
        })
    }

    /// Removes all of its containers, and its data with the first of them.
    pub async fn remove(&self) {
        if let Some(session) = &self.session {
            session.clean_up().await;
        }
        for container in self.containers().iter().rev() {
            container.remove().await;
        }
    }

    /// Waits until the readiness probe succeeds, or the container has ended.
    ///
    /// # Errors
    /// When it is not ready so soon; the error has the end of its log.
    pub async fn probed(&self, patience: Duration) -> Result<(), EnvError> {
        let (container, port) = (self.container(), &self.port);
        let name = format!("{} {}", container.spec().kind, container.spec().pin);
        let what = format!("{name} to be ready");
        let outcome = wait::until(&what, Instant::now() + patience, LOOK_EVERY, || async {
            if let Some(end) = ended(&container).await {
                return PollOutcome::Done(Err(end));
            }
            match port.probe().await {
                Ok(()) => PollOutcome::Done(Ok(())),
                Err(why) => PollOutcome::NotYet(why),
            }
        })
        .await;
        let why = match outcome {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(end)) => end,
            Err(error) => error.to_string(),
        };
        let what = format!("{name} never became ready");
        if let Ok(Some(line)) = container.disk_full_line().await {
            return Err(EnvError::new(
                what,
                format!("{why}; the server ran out of disk space: {line}"),
            ));
        }
        let tail = container.log_tail(12).await;
        Err(EnvError::new(what, format!("{why}; last log lines: {tail}")))
    }

    /// Asks for its version.
    ///
    /// # Errors
    /// When it does not say.
    pub async fn attest(&self) -> Result<Attestation, EnvError> {
        match &self.port {
            Port::Broker(broker) => {
                let container = self.container();
                let limit = self.place.setup.settings.boot_deadline;
                if let Some(attested) = probe_version(&self.place.key, &container, limit).await? {
                    return Ok(attested);
                }
                let artifact = match &container.spec().attest_command {
                    Some(command) => Some(container.exec(command).await?),
                    None => None,
                };
                let attested = broker.attest(artifact.as_deref()).await;
                attested.map_err(|e| EnvError::new("version check", e))
            }
            Port::Ledger(ledger) => Ok(Attestation {
                version: ledger.version().await?,
                grade: EvidenceSource::Ledger,
                artifact: None,
                plausibility: None,
            }),
        }
    }
}

fn image_of<'a>(images: &'a Images, pin: &str) -> Result<&'a str, EnvError> {
    let unknown =
        || EnvError::new(format!("no image for {pin}"), "this version is not in the plan");
    images.get(pin).map(|image| image.name.as_str()).ok_or_else(unknown)
}

/// Why a container is not running any more, if so.
async fn ended(container: &ServerContainer) -> Option<String> {
    let state = container.state().await.ok()?;
    if state.running {
        return None;
    }
    let oom = if state.oom_killed { ", out of memory (OOM)" } else { "" };
    let code = state.exit_code.map_or_else(|| String::from("unknown"), |code| code.to_string());
    Some(format!("the container exited with code {code}{oom}"))
}
