//! The place where one unit after another runs a Compose stack: a network with anchors, and a copy
//! of the mounted files. Joining a network is the slowest part of a container's start, so anchors
//! stay. Each unit gets new containers and volumes, and the files as they were.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bollard::models::{ContainerCreateBody, HealthConfig, HostConfig};
use futures_util::future::join_all;
use tokio::sync::Mutex;

use super::copies::Copies;
use super::dependency::RunningDependency;
use super::images::Image;
use super::network::{Anchor, InternalNetwork};
use super::project::Service;
use super::relays::Relays;
use super::stack::Stack;
use crate::host::env::EnvError;
use crate::host::process::container::ContainerTemplate;
use crate::names::BrokerKind;

/// Units with equal layouts can use the same sandbox.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Layout {
    /// The address of the project, which is loaded once and never freed.
    project: usize,
    old_project: Option<usize>,
    /// The host names of each gateway.
    gateways: Vec<BTreeSet<String>>,
    /// The name and the host names of each started service.
    services: Vec<(String, BTreeSet<String>)>,
    /// The `hostname` of each service that declares one.
    declared_hostnames: BTreeMap<String, String>,
    /// The dependencies that have a proxy, and the services that reach them through it.
    proxied: BTreeSet<String>,
    proxy_clients: BTreeSet<String>,
}

/// The anchor at which each dependency's proxy listens, by the dependency's name.
type ProxyAnchors = BTreeMap<String, Arc<Anchor>>;

pub(crate) struct Sandbox {
    /// In the order of [`Stack::gateways`].
    pub gateways: Vec<Arc<Anchor>>,
    pub proxy_anchors: ProxyAnchors,
    pub(super) layout: Layout,
    pub(super) network: InternalNetwork,
    relays: Arc<Relays>,
    copies: Arc<Copies>,
    files_on_engine: PathBuf,
    /// By the service's name and the number of its instance.
    anchors: Mutex<BTreeMap<(String, usize), Arc<Anchor>>>,
    /// New containers that wait for the next unit, by the service's name.
    started_early: Mutex<BTreeMap<String, RunningDependency>>,
    /// See [`Self::allow_reuse`].
    to_start_early: Mutex<Option<Vec<Arc<RunningDependency>>>>,
}

impl Layout {
    pub(crate) fn of(stack: &Stack, broker: BrokerKind) -> Self {
        let with_names = |service: &Service| (service.name.clone(), stack.aliases_of(service));
        let clients = stack.started().filter(|service| stack.uses_proxies(service));
        let proxy_clients = BTreeSet::from_iter(clients.map(|service| service.name.clone()));
        // A command on the host reaches the proxies at the published ports.
        let is_proxied =
            |service: &&Service| stack.is_proxied(service) && !proxy_clients.is_empty();
        let proxied = stack.dependencies().filter(is_proxied).map(|service| service.name.clone());
        let with_hostname =
            |service: &Service| Some((service.name.clone(), service.hostname.clone()?));
        Self {
            declared_hostnames: stack.started().filter_map(with_hostname).collect(),
            proxied: proxied.collect(),
            proxy_clients,
            project: Arc::as_ptr(&stack.project).addr(),
            old_project: stack.old.as_ref().map(|old| Arc::as_ptr(&old.project).addr()),
            gateways: stack.gateways(broker).into_iter().map(|gateway| gateway.hosts).collect(),
            services: stack.started().map(with_names).collect(),
        }
    }

    /// Points a client at the proxies. DNS keeps the real addresses, so that a server can bind and
    /// advertise its own name.
    fn extra_hosts(&self, client: &str, proxy_anchors: &ProxyAnchors) -> Vec<String> {
        let mut entries = Vec::new();
        for (server, host_names) in &self.services {
            if let Some(anchor) = proxy_anchors.get(server)
                && server != client
                && self.proxy_clients.contains(client)
            {
                entries.extend(host_names.iter().map(|name| format!("{name}:{}", anchor.address)));
            }
        }
        entries
    }
}

impl Sandbox {
    pub(super) async fn create(
        layout: Layout,
        network: InternalNetwork,
        relays: Arc<Relays>,
        copies: Arc<Copies>,
    ) -> Result<Self, EnvError> {
        network.create().await.map_err(network_error)?;
        let mut proxy_anchors = ProxyAnchors::new();
        for name in &layout.proxied {
            let started = network.start_anchor(&relays, &BTreeSet::new(), Vec::new(), None).await;
            proxy_anchors.insert(name.clone(), started.map_err(network_error)?);
        }
        let mut starts = Vec::new();
        for names in &layout.gateways {
            starts.push(network.start_anchor(&relays, names, Vec::new(), None));
        }
        for (service, names) in &layout.services {
            let extra_hosts = layout.extra_hosts(service, &proxy_anchors);
            let hostname = layout.declared_hostnames.get(service).cloned();
            starts.push(network.start_anchor(&relays, names, extra_hosts, hostname));
        }
        let started: io::Result<Vec<Arc<Anchor>>> = join_all(starts).await.into_iter().collect();
        let mut gateways = started.map_err(network_error)?;
        let mut anchors = BTreeMap::new();
        let service_anchors = gateways.split_off(layout.gateways.len());
        for ((name, _), anchor) in layout.services.iter().zip(service_anchors) {
            anchors.insert((name.clone(), 0), anchor);
        }
        copies.restore(&network.unit, &gateways[0]).await?;
        let files_on_engine = relays.files_on_engine().await.map_err(network_error)?;
        Ok(Self {
            gateways,
            proxy_anchors,
            layout,
            network,
            relays,
            copies,
            files_on_engine,
            anchors: Mutex::new(anchors),
            started_early: Mutex::default(),
            to_start_early: Mutex::default(),
        })
    }

    /// Only instance 0 has the service's host names, because the others are unused in most units.
    pub(crate) async fn anchor(
        &self,
        service: &Service,
        instance: usize,
    ) -> Result<Arc<Anchor>, EnvError> {
        let key = (service.name.clone(), instance);
        let mut anchors = self.anchors.lock().await;
        if let Some(anchor) = anchors.get(&key) {
            return Ok(Arc::clone(anchor));
        }
        let extra_hosts = self.layout.extra_hosts(&service.name, &self.proxy_anchors);
        let hostname = service.hostname.clone();
        let started =
            self.network.start_anchor(&self.relays, &BTreeSet::new(), extra_hosts, hostname).await;
        let anchor = started.map_err(network_error)?;
        anchors.insert(key, Arc::clone(&anchor));
        Ok(anchor)
    }

    /// For a process of the service under test.
    pub(crate) fn template(&self, service: &Service, anchor: &Anchor) -> ContainerTemplate {
        let mut body = self.container_config(service, anchor);
        let mounts = body.host_config.get_or_insert_default().mounts.get_or_insert_default();
        mounts.push(self.relays.executable_mount());
        let docker = self.network.unit.docker().clone();
        ContainerTemplate { docker, anchor: anchor.relay.clone(), body }
    }

    /// `env` overrides variables of the Compose file.
    pub(crate) async fn start_dependency(
        &self,
        service: &Service,
        image: &Image,
        env: BTreeMap<String, String>,
    ) -> Result<RunningDependency, EnvError> {
        let started_early = self.started_early.lock().await.remove(&service.name);
        if let Some(dependency) = started_early
            && dependency.is_running().await
        {
            return Ok(dependency);
        }
        let anchor = self.anchor(service, 0).await?;
        let mut variables = service.owned_variables();
        variables.extend(env);
        let body = ContainerCreateBody {
            image: Some(image.id.clone()),
            cmd: service.command.clone(),
            env: Some(variables.iter().map(|(name, value)| format!("{name}={value}")).collect()),
            ..self.container_config(service, &anchor)
        };
        RunningDependency::start(self.network.unit.docker(), &service.name, anchor, body).await
    }

    /// Declares that the sandbox has worked for its unit. The `independent` dependencies need
    /// nothing of a unit, so their next containers can start before that unit does.
    pub(crate) async fn allow_reuse(&self, independent: Vec<Arc<RunningDependency>>) {
        *self.to_start_early.lock().await = Some(independent);
    }

    /// Removes what the last unit has left. Returns whether another unit may use the sandbox.
    pub(super) async fn clean(&self) -> bool {
        let is_reusable = self.to_start_early.lock().await.is_some();
        self.started_early.lock().await.clear();
        is_reusable
            && self.network.unit.remove_objects().await
            && self.copies.restore(&self.network.unit, &self.gateways[0]).await.is_ok()
    }

    /// After a failure, the next unit starts the dependency itself, and reports any error.
    pub(super) async fn start_early(&self) {
        let removed_dependencies = self.to_start_early.lock().await.take();
        for removed in removed_dependencies.unwrap_or_default() {
            if let Ok(started) = removed.start_another().await {
                self.started_early.lock().await.insert(started.name.clone(), started);
            }
        }
    }

    /// The settings of a service's container, except its image, command and environment.
    fn container_config(&self, service: &Service, anchor: &Anchor) -> ContainerCreateBody {
        let folders =
            service.tmpfs.iter().map(|text| text.split_once(':').unwrap_or((text.as_str(), "")));
        let host_config = HostConfig {
            network_mode: Some(format!("container:{}", anchor.container)),
            init: service.init,
            group_add: Some(service.group_add.clone()),
            mounts: Some(self.copies.mounts(service, &self.network.unit, &self.files_on_engine)),
            tmpfs: Some(folders.map(|(path, flags)| (path.into(), flags.into())).collect()),
            ..HostConfig::default()
        };
        // The engine takes an empty list for "unchanged".
        let cleared = || vec![String::new()];
        let entrypoint = service.entrypoint.clone();
        // The runner runs health checks itself, and only until they pass. Later writes of a check,
        // as in `redis-cli incr ping`, would count as the service's effects.
        let test = Some(vec![String::from("NONE")]);
        ContainerCreateBody {
            entrypoint: entrypoint.map(|words| if words.is_empty() { cleared() } else { words }),
            working_dir: service.working_dir.clone(),
            user: service.user.clone(),
            labels: Some(self.network.unit.labels.clone()),
            healthcheck: Some(HealthConfig { test, ..HealthConfig::default() }),
            host_config: Some(host_config),
            ..ContainerCreateBody::default()
        }
    }
}

fn network_error(error: io::Error) -> EnvError {
    EnvError::new("cannot set up an internal network", error)
}
