//! Chooses what a test needs of a Compose project: the service, the dependencies to start, and the
//! servers that the runner replaces.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use super::database::DatabaseSettings;
use super::kind::ServiceKind;
use super::project::{Condition, Project, Service};
use super::support::unsupported_features;
use crate::evidence::secrets::{register, register_process, register_variable};
use crate::names::BrokerKind;

/// Pulsar's admin API, which the proxy does not serve.
const PULSAR_HTTP_PORTS: [u16; 2] = [8080, 8443];
/// A larger secret is a file such as a key store, which no log quotes.
const MAX_SECRET_BYTES: u64 = 64 << 10;

/// What the test asks of the project.
#[derive(Default)]
pub(crate) struct Selection {
    pub service: String,
    /// The names of the recording HTTP endpoints. Each replaces the service of that host name.
    pub endpoints: Vec<String>,
    /// Hosts that the runner itself connects to, such as a schema registry.
    pub runner_hosts: Vec<String>,
}

pub(crate) struct Stack {
    pub project: Arc<Project>,
    pub service: Service,
    /// The dependencies of one stage start in parallel, once those of earlier stages are ready.
    pub stages: Vec<Vec<Service>>,
    pub replaced: Vec<ReplacedService>,
    pub database: Option<DatabaseSettings>,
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

/// One address on the network, at which the runner stands in for replaced services.
#[derive(Debug, Default)]
pub(crate) struct Gateway {
    pub hosts: BTreeSet<String>,
    pub ports: BTreeMap<u16, Replacement>,
}

/// The files are read once, so that all units have the same project.
pub(crate) fn load_project(files: &[String]) -> Result<Arc<Project>, String> {
    static PROJECTS: Mutex<BTreeMap<Vec<String>, Arc<Project>>> = Mutex::new(BTreeMap::new());
    let mut projects = PROJECTS.lock().unwrap_or_else(PoisonError::into_inner);
    if !projects.contains_key(files) {
        projects.insert(files.to_vec(), Arc::new(Project::read(files)?));
    }
    Ok(Arc::clone(&projects[files]))
}

impl Stack {
    pub(crate) fn load(files: &[String], selection: &Selection) -> Result<Self, String> {
        let stack = Self::select(load_project(files)?, selection)?;
        stack.register_secrets();
        Ok(stack)
    }

    pub(super) fn select(project: Arc<Project>, selection: &Selection) -> Result<Self, String> {
        let service = project.service(&selection.service)?.clone();
        if service.kind() != ServiceKind::Other {
            let name = &service.name;
            return Err(format!("`{name}` is a broker or a database: name the consumer instead"));
        }
        let dependencies = find_dependencies(&project, &service, selection);
        let started: Vec<&Service> = dependencies.iter().copied().chain([&service]).collect();
        refuse_unsupported(&project, &started)?;
        let database_server = find_database(&project, &started)?;
        let mut replaced = Vec::new();
        for other in project.services.values().filter(|other| other.name != service.name) {
            let replacement = match other.kind() {
                ServiceKind::Broker(kind) => Some(Replacement::Broker(kind)),
                _ if database_server.is_some_and(|server| server.name == other.name) => {
                    Some(Replacement::Database)
                }
                _ => endpoint_for(&project, other, selection).map(Replacement::Endpoint),
            };
            replaced.extend(replacement.map(|replacement| replace(&project, other, replacement)));
        }
        let database =
            database_server.map(|server| DatabaseSettings::of(&project, server, &service));
        let stages = in_stages(&project, dependencies);
        Ok(Self { project, service, stages, replaced, database })
    }

    pub(crate) fn dependencies(&self) -> impl Iterator<Item = &Service> {
        self.stages.iter().flatten()
    }

    /// The service and its dependencies.
    pub(crate) fn started(&self) -> impl Iterator<Item = &Service> {
        std::iter::once(&self.service).chain(self.dependencies())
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

    /// The names of a container on the network. Those of a replaced service lead to the runner.
    pub(crate) fn aliases_of(&self, service: &Service) -> BTreeSet<String> {
        if self.replaced.iter().any(|server| server.name == service.name) {
            return BTreeSet::new();
        }
        self.project.host_names(service)
    }

    /// Keeps the values of all variables, build arguments and secrets out of logs and reports.
    pub(super) fn register_secrets(&self) {
        for service in self.started() {
            let command: Vec<String> = service.arguments().map(String::from).collect();
            // The error of a failed build quotes its steps, with the arguments substituted.
            let mut build_arguments = BTreeMap::new();
            for (name, value) in service.build.iter().flat_map(|build| &build.args) {
                build_arguments.extend(value.clone().map(|value| (name.clone(), value)));
            }
            for settings in [service.owned_variables(), build_arguments] {
                settings.values().for_each(|value| register_variable(value));
                register_process(&command, &settings);
            }
            for secret in &service.secrets {
                let source = self.project.secrets.get(&secret.source);
                if let Some(file) = source.and_then(|source| source.file.as_deref()) {
                    register_secret_file(file);
                }
            }
        }
        for password in self.database.iter().flat_map(|database| database.logins.values()) {
            register(password);
        }
    }
}

/// Logs are redacted line by line, so each line is registered.
fn register_secret_file(file: &Path) {
    if file.metadata().is_ok_and(|found| found.is_file() && found.len() <= MAX_SECRET_BYTES) {
        let content = std::fs::read_to_string(file).unwrap_or_default();
        content.lines().for_each(register_variable);
    }
}

fn endpoint_for(project: &Project, service: &Service, selection: &Selection) -> Option<String> {
    let hosts = project.host_names(service);
    selection.endpoints.iter().find(|name| hosts.contains(*name)).cloned()
}

/// The services that the service or the runner uses, directly or through another one.
fn find_dependencies<'a>(
    project: &'a Project,
    service: &Service,
    selection: &Selection,
) -> Vec<&'a Service> {
    let mut remaining: Vec<&Service> = project.services.values().collect();
    remaining.retain(|other| other.name != service.name && other.kind() == ServiceKind::Other);
    let is_for_runner = |other: &mut &Service| {
        let hosts = project.host_names(other);
        selection.runner_hosts.iter().any(|host| hosts.contains(host))
    };
    let mut found: Vec<&Service> = remaining.extract_if(.., is_for_runner).collect();
    remaining.retain(|other| endpoint_for(project, other, selection).is_none());
    loop {
        let is_used = |other: &mut &Service| {
            project.uses(service, other) || found.iter().any(|client| project.uses(client, other))
        };
        let used: Vec<&Service> = remaining.extract_if(.., is_used).collect();
        if used.is_empty() {
            return found;
        }
        found.extend(used);
    }
}

fn refuse_unsupported(project: &Project, started: &[&Service]) -> Result<(), String> {
    let mut problems = Vec::new();
    for service in started {
        let features = unsupported_features(project, service);
        if !features.is_empty() {
            problems.push(format!("service `{}` uses {}", service.name, features.join(", ")));
        }
    }
    if problems.is_empty() {
        return Ok(());
    }
    Err(format!(
        "unsupported Compose features: {}; remove them in a second Compose file, with `!reset`",
        problems.join("; ")
    ))
}

/// The PostgreSQL server that is used, or else the only one, whose address may be hard-coded.
fn find_database<'a>(
    project: &'a Project,
    started: &[&Service],
) -> Result<Option<&'a Service>, String> {
    let mut servers: Vec<&Service> = project.services.values().collect();
    servers.retain(|server| server.kind() == ServiceKind::Postgres);
    if servers.len() <= 1 {
        return Ok(servers.pop());
    }
    servers.retain(|server| started.iter().any(|client| project.uses(client, server)));
    if servers.len() <= 1 {
        return Ok(servers.pop());
    }
    let names: Vec<&str> = servers.iter().map(|server| server.name.as_str()).collect();
    Err(format!(
        "unsupported Compose feature: the service and its dependencies use several PostgreSQL \
         servers ({}), and ackproof replaces only one",
        names.join(", ")
    ))
}

fn replace(project: &Project, server: &Service, replacement: Replacement) -> ReplacedService {
    let mut ports = project.ports_of(server);
    ports.insert(match replacement {
        Replacement::Broker(BrokerKind::Kafka) => 9092,
        Replacement::Broker(BrokerKind::Pulsar) => 6650,
        Replacement::Database => 5432,
        Replacement::Endpoint(_) => 80,
    });
    if replacement == Replacement::Broker(BrokerKind::Pulsar) {
        ports.retain(|port| !PULSAR_HTTP_PORTS.contains(port));
    }
    let hosts = project.host_names(server);
    ReplacedService { name: server.name.clone(), replacement, hosts, ports }
}

/// A service comes after those that it uses. Addresses can form a cycle, and then only
/// `depends_on` counts, in which Compose allows none.
fn in_stages(project: &Project, mut remaining: Vec<&Service>) -> Vec<Vec<Service>> {
    let mut stages = Vec::new();
    while !remaining.is_empty() {
        let without_need = |needs: &dyn Fn(&Service, &Service) -> bool| -> Vec<Service> {
            let waits = |client: &Service| {
                remaining.iter().any(|other| other.name != client.name && needs(client, other))
            };
            remaining.iter().copied().filter(|client| !waits(client)).cloned().collect()
        };
        let mut stage = without_need(&|client, server| project.uses(client, server));
        if stage.is_empty() {
            stage = without_need(&|client, server| client.depends_on.contains_key(&server.name));
        }
        if stage.is_empty() {
            stage = remaining.iter().copied().cloned().collect();
        }
        remaining.retain(|service| stage.iter().all(|started| started.name != service.name));
        stages.push(stage);
    }
    stages
}
