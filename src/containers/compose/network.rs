//! The internal network of one unit, and the containers on it. It has no route to the host or to
//! any other network, and publishes no port. The runner takes part through anchors.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use bollard::models::{
    ContainerCreateBody, EndpointSettings, HealthConfig, HostConfig, NetworkCreateRequest,
    NetworkingConfig,
};
use bollard::query_parameters::{
    CreateContainerOptions, ListVolumesOptionsBuilder, StartContainerOptions,
};

use super::mounts;
use super::project::{Project, Service};
use crate::containers::engine::DockerEngine;
use crate::env::EnvError;
use crate::env::docker::queries::{containers_with_label, inspect};
use crate::process::container::{ContainerTemplate, container_user};
use crate::process::namespace::NetworkNamespace;
use crate::wait::{self, PollOutcome};

/// Label with the network's name on each of its containers and volumes.
const LABEL_NETWORK: &str = "dev.ackproof.network";
/// Without this, the host has an address on an internal network, where its servers are reachable.
const NO_HOST_ADDRESS: &str = "com.docker.network.bridge.inhibit_ipv4";
const ANCHOR_TIMEOUT: Duration = Duration::from_secs(30);
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Clone)]
pub(crate) struct InternalNetwork {
    pub(super) engine: DockerEngine,
    name: String,
    labels: HashMap<String, String>,
}

/// An idle container, in whose network namespace the runner can listen and connect.
#[derive(Debug)]
pub(crate) struct Anchor {
    container: String,
    pub namespace: NetworkNamespace,
}

/// How a container joins the network.
#[derive(Clone, Copy)]
pub(crate) enum Attachment<'a> {
    /// With an address of its own, under these names.
    Named(&'a BTreeSet<String>),
    /// In the namespace of an anchor, whose address, names and loopback it shares.
    Beside(&'a Anchor),
}

/// A container that was started.
#[derive(Debug)]
pub(super) struct StartedContainer {
    pub id: String,
    pub pid: u32,
    /// `None` beside an anchor, and after a quick exit.
    pub address: Option<IpAddr>,
}

impl InternalNetwork {
    /// `run_labels` let the clean-up find its objects if the runner is killed.
    pub(crate) fn new(
        engine: DockerEngine,
        name: String,
        run_labels: &BTreeMap<String, String>,
    ) -> Self {
        let mut labels: HashMap<String, String> = run_labels.clone().into_iter().collect();
        labels.insert(LABEL_NETWORK.to_owned(), name.clone());
        Self { engine, name, labels }
    }

    pub(crate) async fn create(&self) -> Result<(), EnvError> {
        let request = NetworkCreateRequest {
            name: self.name.clone(),
            internal: Some(true),
            options: Some(HashMap::from([(NO_HOST_ADDRESS.to_owned(), String::from("true"))])),
            labels: Some(self.labels.clone()),
            ..NetworkCreateRequest::default()
        };
        let created = self.engine.docker().create_network(request).await;
        created.map(drop).map_err(|e| EnvError::new("cannot create an internal network", e))
    }

    /// `image` must have Perl, as every image that is based on Debian does.
    pub(crate) async fn start_anchor(
        &self,
        image: &str,
        names: &BTreeSet<String>,
    ) -> Result<Anchor, EnvError> {
        let context = format!("cannot join the Compose network with Perl from image {image}");
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            entrypoint: Some(NetworkNamespace::command()),
            user: Some(container_user(self.engine.docker()).await),
            ..self.base_config(Attachment::Named(names))
        };
        let started = self.start(body).await.map_err(|e| EnvError::new(&context, e))?;
        let address = started.address.ok_or_else(|| EnvError::new(&context, "it has exited"))?;
        let namespace = NetworkNamespace::new(started.pid, address);
        let deadline = Instant::now() + ANCHOR_TIMEOUT;
        let ready = wait::until("a socket from the container", deadline, POLL_INTERVAL, || async {
            namespace.probe().await.map_or_else(PollOutcome::NotYet, PollOutcome::Done)
        });
        ready.await.map_err(|e| EnvError::new(&context, e))?;
        Ok(Anchor { container: started.id, namespace })
    }

    /// The settings of a service's container, except its image, command, environment and user.
    pub(crate) fn template(
        &self,
        project: &Project,
        service: &Service,
        attachment: Attachment,
    ) -> ContainerTemplate {
        let mut body = self.base_config(attachment);
        // The engine takes an empty list for "unchanged".
        let cleared = || vec![String::new()];
        let entrypoint = service.entrypoint.clone();
        body.entrypoint = entrypoint.map(|words| if words.is_empty() { cleared() } else { words });
        body.working_dir.clone_from(&service.working_dir);
        let host_config = body.host_config.get_or_insert_default();
        host_config.init = service.init;
        host_config.mounts = Some(mounts::of_service(project, service, &self.name, &self.labels));
        let folders =
            service.tmpfs.iter().map(|text| text.split_once(':').unwrap_or((text.as_str(), "")));
        host_config.tmpfs =
            Some(folders.map(|(path, flags)| (path.into(), flags.into())).collect());
        ContainerTemplate(body)
    }

    fn base_config(&self, attachment: Attachment) -> ContainerCreateBody {
        let mut host_config = HostConfig::default();
        let mut networking_config = None;
        match attachment {
            Attachment::Beside(anchor) => {
                host_config.network_mode = Some(format!("container:{}", anchor.container));
            }
            Attachment::Named(names) => {
                host_config.network_mode = Some(self.name.clone());
                // Some engines would forward other names to the host's resolver. No server is at
                // this address, and the options shorten the wait for it.
                host_config.dns = Some(vec![String::from("127.0.0.1")]);
                host_config.dns_options =
                    Some(["timeout:1", "attempts:1"].map(String::from).into());
                let aliases = Some(names.iter().cloned().collect());
                let endpoint = EndpointSettings { aliases, ..EndpointSettings::default() };
                let endpoints_config = Some(HashMap::from([(self.name.clone(), endpoint)]));
                networking_config = Some(NetworkingConfig { endpoints_config });
            }
        }
        // The runner runs health checks itself, and only until they pass.
        let test = Some(vec![String::from("NONE")]);
        ContainerCreateBody {
            labels: Some(self.labels.clone()),
            healthcheck: Some(HealthConfig { test, ..HealthConfig::default() }),
            host_config: Some(host_config),
            networking_config,
            ..ContainerCreateBody::default()
        }
    }

    pub(super) async fn start(
        &self,
        body: ContainerCreateBody,
    ) -> Result<StartedContainer, bollard::errors::Error> {
        let docker = self.engine.docker();
        let id = docker.create_container(None::<CreateContainerOptions>, body).await?.id;
        docker.start_container(&id, None::<StartContainerOptions>).await?;
        let container = inspect(docker, &id).await?;
        let pid = container.state.and_then(|state| u32::try_from(state.pid?).ok()).unwrap_or(0);
        let address = container.network_settings.and_then(|settings| {
            settings.networks?.remove(&self.name)?.ip_address?.parse::<IpAddr>().ok()
        });
        Ok(StartedContainer { id, pid, address })
    }

    /// Removes whatever exists of it, with its containers and volumes.
    pub(crate) async fn remove(&self) {
        let docker = self.engine.docker();
        let label = format!("{LABEL_NETWORK}={}", self.name);
        let deadline = Instant::now() + REMOVAL_TIMEOUT;
        // A removal fails while the engine itself is removing the container of an exited service.
        let removed = wait::until("their removal", deadline, POLL_INTERVAL, || async {
            let containers = containers_with_label(docker, &label).await.unwrap_or_default();
            let ids: Vec<String> = containers.into_iter().filter_map(|listed| listed.id).collect();
            // Docker 20.10 can deadlock if several containers leave a network at the same time.
            for id in &ids {
                let _ = self.engine.remove_container(id).await;
            }
            PollOutcome::when(ids.is_empty(), || ids.join(", "))
        });
        if let Err(error) = removed.await {
            tracing::warn!(%error, "cannot remove Compose containers; run `ackproof clean`");
        }
        self.engine.remove_unused_network(&self.name).await;
        let filter = HashMap::from([(String::from("label"), vec![label])]);
        let options = ListVolumesOptionsBuilder::new().filters(&filter).build();
        let listed = docker.list_volumes(Some(options)).await.ok();
        for volume in listed.and_then(|listed| listed.volumes).unwrap_or_default() {
            self.engine.remove_volume(&volume.name).await;
        }
    }
}
