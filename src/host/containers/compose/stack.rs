//! Chooses what a test needs of a Compose project: the service, the dependencies to start, and the
//! servers that the runner replaces.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::broker::BrokerSettings;
use super::database::{DatabaseSettings, register_seeds};
use super::error::ComposeError;
use super::files::missing_override;
use super::host_ports::{self, HostPort};
use super::kind::ServiceKind;
use super::needs::{Needs, in_stages};
use super::notes::Note;
use super::project::{Build, Condition, FileSource, Project, Service, parse_duration};
use super::purpose::Purpose;
use super::sources::read_small;
use super::support::refuse_missing_dockerfile;
use crate::checks::spec::terminate::GRACE;
use crate::evidence::secrets::{register_arguments, register_process, register_variable};
use crate::host::env::round::PerRound;
use crate::names::BrokerKind;

/// Pulsar's admin API, which the proxy does not serve.
const PULSAR_HTTP_PORTS: [u16; 2] = [8080, 8443];
/// Under this name, a container reaches the published ports. Here it leads to a gateway.
const DOCKER_HOST: &str = "host.docker.internal";

/// What the test asks of the project.
#[derive(Default)]
pub(crate) struct Selection {
    /// Empty for a command on the host.
    pub services: Vec<String>,
    /// The names of the recording HTTP endpoints. Each replaces the service of that host name.
    pub endpoints: Vec<String>,
    /// Hosts that the runner itself connects to, such as a schema registry.
    pub runner_hosts: Vec<String>,
    /// The user's `schema` or `migrate` creates the tables.
    pub has_own_schema: bool,
    /// The servers whose address the user gives to a command on the host.
    pub redirected: Vec<Replacement>,
    pub database_port: Option<u16>,
}

impl Selection {
    pub(super) fn endpoint_for(&self, project: &Project, service: &Service) -> Option<String> {
        let hosts = project.host_names(service);
        self.endpoints.iter().find(|name| hosts.contains(*name)).cloned()
    }
}

pub(crate) struct Stack {
    pub project: Arc<Project>,
    /// The services under test. Empty for a command on the host.
    pub services: Vec<Service>,
    /// The dependencies of one stage start in parallel, once those of earlier stages are ready.
    pub stages: Vec<Vec<Service>>,
    pub replaced: Vec<ReplacedService>,
    pub database: Option<DatabaseSettings>,
    pub broker: BrokerSettings,
    pub host_ports: BTreeMap<u16, HostPort>,
    pub notes: Vec<Note>,
    /// Set in a rehearsed deployment.
    pub old: Option<OldService>,
    optional_jobs: BTreeSet<String>,
}

/// The old version of the service under test, which may come from another project. It runs in the
/// network of the new one.
pub(crate) struct OldService {
    pub project: Arc<Project>,
    /// Its name is not valid in a Compose file, so it differs from all others.
    pub service: Service,
}

impl OldService {
    pub(crate) fn of(stack: Stack) -> Option<Self> {
        let mut service = stack.services.into_iter().next()?;
        service.name = format!("{} (old)", service.name);
        Some(Self { project: stack.project, service })
    }
}

/// A service whose host names and ports lead to the runner.
pub(crate) struct ReplacedService {
    pub name: String,
    pub replacement: Replacement,
    pub hosts: BTreeSet<String>,
    pub ports: BTreeSet<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Replacement {
    Broker(BrokerKind),
    Database,
    /// A recording HTTP endpoint, by its name.
    Endpoint(String),
}

impl Replacement {
    pub(super) fn default_port(&self) -> u16 {
        match self {
            Self::Broker(BrokerKind::Kafka) => 9092,
            Self::Broker(BrokerKind::Pulsar) => 6650,
            Self::Database => 5432,
            Self::Endpoint(_) => 80,
        }
    }
}

/// One address on the network, at which the runner stands in for replaced services.
#[derive(Debug, Default)]
pub(crate) struct Gateway {
    pub hosts: BTreeSet<String>,
    pub ports: BTreeMap<u16, Replacement>,
}

/// The files are read once, so that all units have the same project.
pub(crate) fn load_project(files: &[String]) -> Result<Arc<Project>, ComposeError> {
    static PROJECTS: PerRound<BTreeMap<Vec<String>, Arc<Project>>> = PerRound::new(BTreeMap::new());
    let mut projects = PROJECTS.lock();
    if !projects.contains_key(files) {
        projects.insert(files.to_vec(), Arc::new(Project::read(files)?));
    }
    Ok(Arc::clone(&projects[files]))
}

impl Stack {
    pub(crate) fn load(files: &[String], selection: &Selection) -> Result<Self, ComposeError> {
        let mut stack = Self::select(load_project(files)?, selection)?;
        stack.started().try_for_each(refuse_missing_dockerfile)?;
        stack.notes.extend(missing_override(files).map(|file| Note::MissingOverride { file }));
        stack.register_secrets();
        Ok(stack)
    }

    pub(super) fn select(
        project: Arc<Project>,
        selection: &Selection,
    ) -> Result<Self, ComposeError> {
        let mut services = Vec::new();
        for name in &selection.services {
            let service = project.service(name)?;
            if service.kind() != ServiceKind::Other {
                return Err(ComposeError::NotAConsumer(name.clone()));
            }
            services.push(service);
        }
        let Needs { databases, dependencies, optional_jobs, mut notes, .. } =
            Needs::of(&project, &services, selection)?;
        let mut replaced = Vec::new();
        for other in
            project.services.values().filter(|other| !selection.services.contains(&other.name))
        {
            let replacement = match other.kind() {
                ServiceKind::Broker(kind) => Some(Replacement::Broker(kind)),
                _ if databases.iter().any(|server| server.name == other.name) => {
                    Some(Replacement::Database)
                }
                _ => selection.endpoint_for(&project, other).map(Replacement::Endpoint),
            };
            replaced.extend(replacement.map(|by| replace(&project, other, by, &services)));
        }
        let mut servers =
            replaced.iter().map(|server| &server.replacement).chain(&selection.redirected);
        if !servers.any(|server| matches!(server, Replacement::Broker(_))) {
            notes.push(Note::NoBroker);
        }
        notes.extend(services.iter().copied().filter_map(grace_period_note));
        let database = (!databases.is_empty()).then(|| DatabaseSettings::of(&project, &databases));
        let mut stack = Self {
            project: Arc::clone(&project),
            services: services.iter().copied().cloned().collect(),
            stages: in_stages(&project, dependencies),
            replaced,
            database: database.transpose()?,
            broker: BrokerSettings::of(&project, &mut notes),
            host_ports: BTreeMap::new(),
            notes,
            old: None,
            optional_jobs,
        };
        stack.host_ports = host_ports::of(&stack, selection);
        Ok(stack)
    }

    pub(crate) fn dependencies(&self) -> impl Iterator<Item = &Service> {
        self.stages.iter().flatten()
    }

    /// The services under test and their dependencies.
    pub(crate) fn started(&self) -> impl Iterator<Item = &Service> {
        self.services.iter().chain(self.dependencies())
    }

    /// At least one gateway. Services with different replacements on one port need separate ones.
    pub(crate) fn gateways(&self, broker: BrokerKind) -> Vec<Gateway> {
        let mut gateways = vec![Gateway::default()];
        for server in &self.replaced {
            if matches!(server.replacement, Replacement::Broker(kind) if kind != broker) {
                continue;
            }
            let fits = |gateway: &Gateway| {
                let mut in_use = server.ports.iter().filter_map(|port| gateway.ports.get(port));
                in_use.all(|replacement| *replacement == server.replacement)
            };
            let index = gateways.iter().position(fits).unwrap_or(gateways.len());
            if index == gateways.len() {
                gateways.push(Gateway::default());
            }
            let ports = server.ports.iter().map(|port| (*port, server.replacement.clone()));
            gateways[index].ports.extend(ports);
            gateways[index].hosts.extend(server.hosts.iter().cloned());
        }
        gateways
    }

    /// Whether a service connects to the server that is replaced in this way.
    pub(crate) fn uses(&self, client: &Service, replacement: &Replacement) -> bool {
        let mut servers = self.replaced.iter().filter(|server| server.replacement == *replacement);
        servers.any(|server| self.project.uses(client, &self.project.services[&server.name]))
    }

    /// The strongest condition that any started service sets for a dependency.
    pub(super) fn condition_of(&self, dependency: &Service) -> Condition {
        let declared = self.started().filter_map(|client| client.depends_on.get(&dependency.name));
        declared.map(|declared| declared.condition).max().unwrap_or_default()
    }

    /// Whether it seems to be a job, although no started service waits for it to complete.
    pub(crate) fn is_presumed_job(&self, dependency: &Service) -> bool {
        let is_job = self.project.purpose(dependency) == Purpose::Job
            || self.optional_jobs.contains(&dependency.name);
        is_job && self.condition_of(dependency) == Condition::Started
    }

    /// Whether the test can go on after a dependency has exited. An optional job may fail, as under
    /// `docker compose up`, but only in all units alike, because their states are compared.
    pub(crate) fn accepts_exit(&self, dependency: &Service, code: i64) -> bool {
        static FIRST_CODES: PerRound<BTreeMap<(String, String), i64>> =
            PerRound::new(BTreeMap::new());
        let name = &dependency.name;
        if !self.optional_jobs.contains(name) {
            return code == 0 && self.condition_of(dependency) != Condition::Healthy;
        }
        let mut first_codes = FIRST_CODES.lock();
        let key = (self.project.name.clone(), name.clone());
        if code != 0 && !first_codes.contains_key(&key) {
            tracing::warn!("Compose job `{name}` exited with code {code}: see compose-{name}.log");
        }
        *first_codes.entry(key).or_insert(code) == code
    }

    /// The names of a container on the network. Those of a replaced service lead to the runner.
    pub(crate) fn aliases_of(&self, service: &Service) -> BTreeSet<String> {
        if self.replaced.iter().any(|server| server.name == service.name) {
            return BTreeSet::new();
        }
        self.project.host_names(service)
    }

    /// Keeps all variables, build arguments, secrets and seed data out of logs and reports.
    pub(super) fn register_secrets(&self) {
        for service in self.started() {
            let command: Vec<String> = service.arguments().map(String::from).collect();
            register_arguments(&command);
            // The error of a failed build quotes its steps, with the arguments substituted.
            let builds: Vec<&Build> = service.build.iter().flat_map(Build::with_bases).collect();
            let build_arguments = builds.iter().map(|build| build.arguments());
            for settings in build_arguments.chain([service.owned_variables()]) {
                settings.values().for_each(|value| register_variable(value));
                register_process(&command, &settings);
            }
            let secrets = builds.iter().flat_map(|build| &build.secrets).chain(&service.secrets);
            let sources = secrets.filter_map(|secret| self.project.secrets.get(&secret.source));
            sources.for_each(register_secret);
            register_seeds(&self.project, service);
        }
        if let Some(database) = &self.database {
            database.register_secrets();
        }
    }
}

fn grace_period_note(service: &Service) -> Option<Note> {
    let declared = parse_duration(service.stop_grace_period.as_deref()?)?;
    (declared > GRACE).then(|| Note::ShorterGracePeriod { service: service.name.clone() })
}

/// Logs are redacted line by line, so each line is registered. No log quotes a large file.
fn register_secret(secret: &FileSource) {
    let content = secret.content.clone().or_else(|| read_small(secret.file.as_ref()?));
    content.unwrap_or_default().lines().for_each(register_variable);
}

fn replace(
    project: &Project,
    server: &Service,
    replacement: Replacement,
    clients: &[&Service],
) -> ReplacedService {
    let mut hosts = project.host_names(server);
    let mut ports = project.ports_of(server);
    ports.insert(replacement.default_port());
    for client in clients {
        ports.extend(project.named_in_files(client).get(&server.name).into_iter().flatten());
        let used_ports = client.addresses(&BTreeSet::from([DOCKER_HOST.to_owned()]));
        for (host_port, _) in server.published_ports() {
            if used_ports.iter().any(|port| port.unwrap_or(replacement.default_port()) == host_port)
            {
                hosts.insert(DOCKER_HOST.to_owned());
                ports.insert(host_port);
            }
        }
    }
    if replacement == Replacement::Broker(BrokerKind::Pulsar) {
        ports.retain(|port| !PULSAR_HTTP_PORTS.contains(port));
    }
    ReplacedService { name: server.name.clone(), replacement, hosts, ports }
}
