//! Finds the Compose service of a unit, and checks that the unit can run it. This starts nothing.

use super::tunnel;
use crate::host::containers::compose::error::ComposeError;
use crate::host::containers::compose::stack::{OldService, Replacement, Selection, Stack};
use crate::names::BrokerKind;
use crate::plan::Unit;
use crate::suite::definition::compose::container_placeholder;
use crate::suite::definition::program::ServiceSpec;

/// Why a unit cannot run its Compose project.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(transparent)]
    Project(#[from] ComposeError),
    #[error("the programs of a scenario must have the same `compose`, except for its `service`")]
    DifferentProjects,
    #[error("a Compose service cannot use an existing cluster or an upgrade of PostgreSQL")]
    UnsupportedServers,
    #[error("`{0}` must name a dependency that ackproof does not replace")]
    NotADependency(String),
    #[error("the broker of the Compose file is {found}, not {wanted}")]
    OtherBroker { found: BrokerKind, wanted: BrokerKind },
    #[error(
        "cannot listen on localhost:{port} in place of Compose service `{service}`: {error}. The \
         command could reach your own server there: stop that (`docker compose stop`), or, if \
         the command does not have this address built in, {alternative}"
    )]
    HostPort { port: u16, service: String, error: std::io::Error, alternative: &'static str },
}

/// The stacks of these units, or the reason for which `try` and `validate` refuse the project.
/// Units that are alike, as most are, read their files only once.
pub(crate) fn stacks_of(units: &[Unit]) -> Result<Vec<Stack>, Refusal> {
    let mut checked: Vec<&Unit> = Vec::new();
    let mut stacks = Vec::new();
    for unit in units {
        if !checked.iter().any(|other| has_same_stack(unit, other)) {
            stacks.extend(stack_of(unit)?);
            checked.push(unit);
        }
    }
    Ok(stacks)
}

/// Compares everything that [`stack_of`] reads from a unit.
fn has_same_stack(unit: &Unit, other: &Unit) -> bool {
    unit.broker == other.broker
        && unit.server.cluster_file == other.server.cluster_file
        && unit.database.then.is_some() == other.database.then.is_some()
        && unit.services().eq(other.services())
}

/// `None` if the unit has no Compose service. The error names what is unsupported.
pub(super) fn stack_of(unit: &Unit) -> Result<Option<Stack>, Refusal> {
    let mut specs = unit.services().filter_map(|program| program.compose.as_ref());
    let Some(spec) = specs.next() else { return Ok(None) };
    if specs.any(|other| {
        other.files != spec.files || other.service.is_empty() != spec.service.is_empty()
    }) {
        return Err(Refusal::DifferentProjects);
    }
    if unit.server.cluster_file.is_some() || unit.database.then.is_some() {
        return Err(Refusal::UnsupportedServers);
    }
    let endpoints = unit.services().flat_map(|program| &program.http);
    let probed: Vec<&str> = unit.services().flat_map(ServiceSpec::probed_services).collect();
    let mut runner_hosts = tunnel::runner_hosts(unit);
    runner_hosts.extend(probed.iter().map(|name| (*name).to_owned()));
    let specs = unit.services().filter_map(|program| program.compose.as_ref());
    let mut services: Vec<String> = specs.map(|spec| spec.service.clone()).collect();
    services.retain(|name| !name.is_empty());
    services.sort();
    services.dedup();
    let selection = Selection {
        services,
        endpoints: endpoints.map(|endpoint| endpoint.name.clone()).collect(),
        runner_hosts,
        has_own_schema: unit.services().any(creates_tables),
        redirected: redirected_servers(unit),
        database_port: unit.services().find_map(|program| program.database_port),
    };
    let mut stack = Stack::load(&spec.files, &selection)?;
    for spec in unit.services().filter_map(|program| program.compose.as_ref()) {
        let service = stack.services.iter_mut().find(|service| service.name == spec.service);
        if let Some(service) = service.filter(|_| spec.image.is_some()) {
            service.image.clone_from(&spec.image);
            service.build = None;
        }
    }
    let is_dependency = |name: &str| stack.dependencies().any(|service| service.name == name);
    if let Some(name) = probed.iter().find(|name| !is_dependency(name)) {
        return Err(Refusal::NotADependency(container_placeholder(name)));
    }
    let brokers = stack.project.brokers();
    if let Some(other) = brokers.first().filter(|_| !brokers.contains(&unit.broker)) {
        return Err(Refusal::OtherBroker { found: *other, wanted: unit.broker });
    }
    Ok(Some(stack))
}

/// The old version of the Compose service whose deployment the unit rehearses.
pub(super) fn old_service_of(unit: &Unit) -> Result<Option<OldService>, Refusal> {
    let mut old_unit = unit.clone();
    old_unit.workers.retain(|_, worker| {
        let deployment = worker.program.take().and_then(|program| program.deployment);
        worker.program = deployment.and_then(|deployment| deployment.old).map(|old| *old);
        worker.program.is_some()
    });
    Ok(stack_of(&old_unit)?.and_then(OldService::of))
}

fn creates_tables(service: &ServiceSpec) -> bool {
    !service.schema.is_empty() || !service.migrate.is_empty()
}

/// The servers for which the user passes a placeholder or names a port.
fn redirected_servers(unit: &Unit) -> Vec<Replacement> {
    let mut servers = Vec::new();
    for service in unit.services().filter(|service| service.compose.is_some()) {
        let passes = |placeholders: &[&str]| {
            let mut texts = service.command.iter().chain(service.env.values());
            texts.any(|text| placeholders.iter().any(|placeholder| text.contains(placeholder)))
        };
        if service.broker_port.is_some() || passes(&["{broker}", "{broker_port}"]) {
            servers.push(Replacement::Broker(unit.broker));
        }
        if service.database_port.is_some()
            || passes(&["{database}", "{database_port}", "{jdbc_url}"])
        {
            servers.push(Replacement::Database);
        }
    }
    servers
}

/// Says what becomes of each service of the project, so that a missing dependency is noticed.
pub(crate) fn describe(stack: &Stack) -> Vec<String> {
    let started: Vec<&str> = stack.started().map(|service| service.name.as_str()).collect();
    let replaced: Vec<&str> = stack.replaced.iter().map(|service| service.name.as_str()).collect();
    let mut unused: Vec<&str> = stack.project.services.keys().map(String::as_str).collect();
    unused.retain(|name| !started.contains(name) && !replaced.contains(name));
    let mut parts = Vec::new();
    for (verb, names) in [("start", started), ("replace", replaced), ("leave out", unused)] {
        if !names.is_empty() {
            parts.push(format!("{verb} {}", names.join(", ")));
        }
    }
    let mut lines = vec![format!("Compose: {}", parts.join("; "))];
    lines.extend(stack.notes.iter().map(|note| format!("Compose: {note}")));
    lines
}
