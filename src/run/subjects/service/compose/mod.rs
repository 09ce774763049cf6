//! Runs a unit's service from its Compose file, on an internal network of its own.
//!
//! The runner's proxies and endpoints listen inside that network. A gateway has the host names of
//! the replaced services. Each process of the service also has the runner's ports on its own
//! loopback, because Kafka advertises such an address and the placeholders use them.

mod listeners;
mod selection;
mod tunnel;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, PoisonError};

use futures_util::future::try_join_all;
use tokio::sync::Mutex;

use self::listeners::Listeners;
use self::selection::stack_of;
pub(crate) use self::selection::{describe, stacks_of};
use self::tunnel::Tunnel;
use crate::containers::compose::dependency::RunningDependency;
use crate::containers::compose::images::{self, Images};
use crate::containers::compose::network::{Anchor, Attachment, InternalNetwork};
use crate::containers::compose::project::Service;
use crate::containers::compose::stack::{Replacement, Stack};
use crate::effects::EffectSource;
use crate::env::EnvError;
use crate::evidence::event::Process;
use crate::names::{BrokerKind, Cause};
use crate::plan::Unit;
use crate::process::spawner::ProcessSpec;
use crate::run::context::{UnitContext, abort};
use crate::run::servers::BootSetup;
use crate::run::triggers::http::Endpoints;
use crate::suite::compose::container_placeholder;
use crate::suite::program::ProgramSpec;

/// As defaults, these would mix with the addresses and the login of the Compose file.
const LIBPQ_VARIABLES: [&str; 5] = ["PGHOST", "PGPORT", "PGDATABASE", "PGUSER", "PGPASSWORD"];

pub(in crate::run) struct ComposeUnit {
    pub network: InternalNetwork,
    stack: Stack,
    images: Images,
    /// SQL files and folders, which are applied before any dependency starts.
    schemas: Vec<String>,
    listeners: Listeners,
    tunnels: Mutex<Vec<Tunnel>>,
    gateway_addresses: OnceLock<Vec<IpAddr>>,
    /// Those of the gateways and of dependencies.
    anchors: Mutex<Vec<Arc<Anchor>>>,
    dependencies: std::sync::Mutex<Vec<Arc<RunningDependency>>>,
    instances: Mutex<Vec<Instance>>,
    /// From a successful start until `finish`.
    is_running: AtomicBool,
}

/// The network identity of one running process of the service. A restarted process reuses it.
struct Instance {
    anchor: Anchor,
    process: Option<Process>,
}

impl fmt::Debug for ComposeUnit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ComposeUnit").field(&self.stack.service.name).finish()
    }
}

pub(in crate::run) fn of(context: &UnitContext) -> Option<&ComposeUnit> {
    context.proxies()?.compose.get()
}

/// Whether a connection to this address goes to a proxy or an endpoint of the runner.
pub(in crate::run) fn is_gateway(context: &UnitContext, remote: &SocketAddr) -> bool {
    let addresses = of(context).and_then(|compose| compose.gateway_addresses.get());
    addresses.is_some_and(|addresses| addresses.contains(&remote.ip()))
}

/// The running process of the service that has this address. A dependency has none.
pub(in crate::run) async fn process_at(context: &UnitContext, address: IpAddr) -> Option<Process> {
    let instances = of(context)?.instances.lock().await;
    let instance =
        instances.iter().find(|instance| instance.anchor.namespace.address == address)?;
    instance.process.clone().filter(|process| context.progress().exit_status(process).is_none())
}

/// Replaces each `{container:NAME}` with the id of that dependency's container.
pub(super) fn fill_containers(context: &UnitContext, template: &str) -> String {
    let mut text = template.to_owned();
    for dependency in of(context).map(ComposeUnit::dependencies).unwrap_or_default() {
        text = text.replace(&container_placeholder(&dependency.name), &dependency.container);
    }
    text
}

/// Moves a process of a Compose service into its container. Other processes stay as they are.
pub(super) async fn place(
    context: &UnitContext,
    program: &ProgramSpec,
    process: &Process,
    mut spec: ProcessSpec,
) -> Result<ProcessSpec, EnvError> {
    let Some(compose) = of(context).filter(|_| program.compose.is_some()) else { return Ok(spec) };
    let service = &compose.stack.service;
    let is_given = |name: &str| program.env.contains_key(name);
    spec.env.retain(|name, _| is_given(name) || !LIBPQ_VARIABLES.contains(&name.as_str()));
    spec.env.extend(service.owned_variables().into_iter().filter(|(name, _)| !is_given(name)));
    if spec.command.is_empty() {
        spec.command = service.command.clone().unwrap_or_default();
    }
    spec.image = Some(compose.images[&service.name].id.clone());

    let mut instances = compose.instances.lock().await;
    let is_free = |instance: &Instance| match &instance.process {
        Some(process) => context.progress().exit_status(process).is_some(),
        None => true,
    };
    let free_index = instances.iter().position(is_free);
    let index = free_index.unwrap_or(instances.len());
    if free_index.is_none() {
        instances.push(compose.start_instance(context).await?);
    }
    // The exit of a migration is not recorded, and nothing else runs beside it.
    if process.belongs_to(context.worker_name(process)) {
        instances[index].process = Some(process.clone());
    }
    let attachment = Attachment::Beside(&instances[index].anchor);
    let template = compose.network.template(&compose.stack.project, service, attachment);
    context.spawner.set_template(format!("{}/{process}", context.mark), template);
    Ok(spec)
}

impl ComposeUnit {
    /// Obtains the images, and completes the unit's programs with the settings of the Compose file.
    /// `None` if the unit has no Compose service.
    pub(in crate::run) async fn prepare(
        unit: &mut Unit,
        index: usize,
        boot: &BootSetup,
    ) -> Result<Option<Self>, EnvError> {
        let stack = stack_of(unit).map_err(|problem| EnvError::new("Compose", problem))?;
        let Some(stack) = stack else { return Ok(None) };
        let engine = boot.engine.clone()?;
        let images = images::obtain(&engine, &stack).await?;
        let name = format!("ackproof-{}-u{index:03}", boot.run);
        let schemas = selection::apply_database_settings(unit, &stack);
        let tunnels = tunnel::replace_urls(unit, &stack)?;
        Ok(Some(Self {
            network: InternalNetwork::new(engine, name, &boot.labels),
            stack,
            images,
            schemas,
            listeners: Listeners::default(),
            tunnels: Mutex::new(tunnels),
            gateway_addresses: OnceLock::new(),
            anchors: Mutex::default(),
            dependencies: Default::default(),
            instances: Mutex::default(),
            is_running: AtomicBool::new(false),
        }))
    }

    /// Makes this available through [`of`]. The unit's proxies must be open.
    pub(in crate::run) fn attach(self, context: &Arc<UnitContext>) {
        self.listeners.set_context(context);
        if let Some(proxies) = context.proxies() {
            let _ = proxies.compose.set(self);
        }
    }

    /// Creates the network and the database, and returns when all dependencies are ready.
    pub(super) async fn start(&self, context: &UnitContext) -> Result<(), EnvError> {
        if context.progress().halt_reason().is_some() {
            return Ok(());
        }
        // Their ports must be known before the other effect sources are provisioned.
        Endpoints(&context.progress().http).provision().await?;
        self.network.create().await?;
        let (gateway, instance, ()) = tokio::try_join!(
            self.start_gateways(context),
            self.start_instance(context),
            self.create_database(context),
        )?;
        self.instances.lock().await.push(instance);
        // A migration job has the rights that it has in the project.
        context.postgres().begin_setup().await?;
        for stage in &self.stack.stages {
            let mut starts = Vec::new();
            for service in stage {
                starts.push(self.start_dependency(context, service));
            }
            try_join_all(starts).await?;
            context.deadline.note_progress();
        }
        context.postgres().end_setup().await?;
        let tunnels = std::mem::take(&mut *self.tunnels.lock().await);
        for tunnel in tunnels {
            let forwarding = tunnel.forward(&self.dependencies(), Arc::clone(&gateway))?;
            self.listeners.spawn(forwarding);
        }
        self.is_running.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Aborts the unit if a dependency has crashed. Then stops those that use the database, whose
    /// connections would count as the service's.
    pub(super) async fn finish(&self, context: &UnitContext) {
        if !self.is_running.swap(false, Ordering::SeqCst) {
            return;
        }
        for dependency in self.dependencies() {
            if let Err(error) = dependency.check().await {
                abort(context, Cause::Environment, &error.what, error.detail);
            }
            let service = &self.stack.project.services[&dependency.name];
            if self.stack.uses(service, &Replacement::Database) {
                dependency.kill().await;
            }
        }
    }

    /// Closes the listeners, and saves the logs of the dependencies. The unit's task removes the
    /// network, because it also does so after an interruption.
    pub(super) async fn release(&self, context: &UnitContext) {
        // After a timeout this has not run yet, and a crashed dependency may be the cause.
        self.finish(context).await;
        self.listeners.close();
        for dependency in self.dependencies() {
            let path = context.logs.join(format!("compose-{}.log", dependency.name));
            let log = dependency.log().await;
            if let Err(error) = std::fs::write(&path, log) {
                tracing::warn!(%error, "cannot save the log of a Compose service");
            }
        }
    }

    fn dependencies(&self) -> Vec<Arc<RunningDependency>> {
        self.dependencies.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    async fn create_database(&self, context: &UnitContext) -> Result<(), EnvError> {
        for path in &self.schemas {
            context.postgres().create_tables_from(path).await?;
        }
        let Some(database) = &self.stack.database else { return Ok(()) };
        for (user, password) in &database.logins {
            context.postgres().allow_login(user, password).await?;
        }
        Ok(())
    }

    /// PostgreSQL's image is always present, and has what an anchor needs.
    async fn start_anchor(
        &self,
        context: &UnitContext,
        names: &BTreeSet<String>,
    ) -> Result<Anchor, EnvError> {
        self.network.start_anchor(&context.database.image.name, names).await
    }

    /// Returns the first gateway.
    async fn start_gateways(&self, context: &UnitContext) -> Result<Arc<Anchor>, EnvError> {
        let mut anchors = Vec::new();
        for gateway in self.stack.gateways(context.unit.broker) {
            let anchor = self.start_anchor(context, &gateway.hosts).await?;
            self.listeners.open_gateway(context, &anchor, &gateway).await?;
            anchors.push(Arc::new(anchor));
        }
        let addresses = anchors.iter().map(|anchor| anchor.namespace.address).collect();
        let _ = self.gateway_addresses.set(addresses);
        let first = Arc::clone(&anchors[0]);
        self.anchors.lock().await.extend(anchors);
        Ok(first)
    }

    async fn start_instance(&self, context: &UnitContext) -> Result<Instance, EnvError> {
        let names = self.stack.aliases_of(&self.stack.service);
        let anchor = self.start_anchor(context, &names).await?;
        self.listeners.open_loopback(context, &anchor).await?;
        Ok(Instance { anchor, process: None })
    }

    async fn start_dependency(
        &self,
        context: &UnitContext,
        service: &Service,
    ) -> Result<(), EnvError> {
        let Self { network, stack, .. } = self;
        let names = stack.aliases_of(service);
        let mut anchor = None;
        if stack.uses(service, &Replacement::Broker(BrokerKind::Kafka)) {
            let own_anchor = Arc::new(self.start_anchor(context, &names).await?);
            self.listeners.open_loopback(context, &own_anchor).await?;
            self.anchors.lock().await.push(Arc::clone(&own_anchor));
            anchor = Some(own_anchor);
        }
        let attachment = anchor.as_deref().map_or(Attachment::Named(&names), Attachment::Beside);
        let image = &self.images[&service.name];
        let env = registry_settings(service, &context.mark);
        let started = RunningDependency::start(network, stack, service, image, attachment, env);
        let dependency = Arc::new(started.await?);
        self.add_dependency(Arc::clone(&dependency));
        dependency.wait_until_ready(stack, image, context.deadline.at()).await
    }

    fn add_dependency(&self, dependency: Arc<RunningDependency>) {
        let mut all = self.dependencies.lock().unwrap_or_else(PoisonError::into_inner);
        all.push(dependency);
    }
}

/// Confluent's schema registry keeps its state in Kafka, which other units use too.
fn registry_settings(service: &Service, unit_tag: &str) -> BTreeMap<String, String> {
    if service.variable("SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS").is_none() {
        return BTreeMap::new();
    }
    ["SCHEMA_REGISTRY_KAFKASTORE_TOPIC", "SCHEMA_REGISTRY_SCHEMA_REGISTRY_GROUP_ID"]
        .map(|name| (name.to_owned(), format!("registry-{unit_tag}")))
        .into()
}
