//! The ports of `localhost` at which a command on the host expects the project's servers.

use std::collections::BTreeMap;

use super::kind::ServiceKind;
use super::notes::Note;
use super::project::Service;
use super::purpose::Purpose;
use super::stack::{Replacement, Selection, Stack};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HostPort {
    /// The service that has the port under `docker compose up`.
    pub service: String,
    /// `None` if the test has no such server. The port must still not lead to the user's.
    pub target: Option<Target>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Replaced(Replacement),
    Dependency { service: String, port: u16 },
}

/// Empty if the service runs in a container.
pub(super) fn of(stack: &Stack, selection: &Selection) -> BTreeMap<u16, HostPort> {
    let mut ports: BTreeMap<u16, HostPort> = BTreeMap::new();
    if !stack.services.is_empty() {
        return ports;
    }
    for server in stack.project.services.values() {
        for (port, target) in targets_of(stack, selection, server) {
            // Services of different profiles can publish the same port.
            if ports.get(&port).is_none_or(|known| known.target.is_none()) {
                ports.insert(port, HostPort { service: server.name.clone(), target });
            }
        }
    }
    // Each unit listens on this one itself.
    ports.retain(|port, _| selection.database_port != Some(*port));
    ports
}

/// The ports of the applications that are left out. They must be free too, but cannot be held,
/// because the command may be one of those applications.
pub(crate) fn of_applications(stack: &Stack) -> BTreeMap<u16, HostPort> {
    let mut ports = BTreeMap::new();
    if !stack.services.is_empty() {
        return ports;
    }
    for service in stack.project.services.values() {
        if stack.project.purpose(service) == Purpose::Application {
            let host_port = HostPort { service: service.name.clone(), target: None };
            ports.extend(service.published_ports().map(|(port, _)| (port, host_port.clone())));
        }
    }
    ports.retain(|port, _| !stack.host_ports.contains_key(port));
    ports
}

fn targets_of(
    stack: &Stack,
    selection: &Selection,
    server: &Service,
) -> Vec<(u16, Option<Target>)> {
    let published = server.published_ports();
    if let Some(replaced) = stack.replaced.iter().find(|replaced| replaced.name == server.name) {
        let replacement = &replaced.replacement;
        // One address stands for all brokers, but for only one of several databases.
        let has_other_database = stack
            .replaced
            .iter()
            .any(|other| other.replacement == Replacement::Database && other.name != server.name);
        let is_ambiguous = *replacement == Replacement::Database && has_other_database;
        if selection.redirected.contains(replacement) && !is_ambiguous {
            return Vec::new();
        }
        let target = Target::Replaced(replacement.clone());
        let mut peers = stack.project.services.values().filter(|peer| peer.kind() == server.kind());
        let is_published = peers.any(|peer| peer.published_ports().next().is_some());
        if !is_published && server.kind() != ServiceKind::Other {
            return vec![(replacement.default_port(), Some(target))];
        }
        let target_of = |port: u16| replaced.ports.contains(&port).then(|| target.clone());
        return published.map(|(host_port, port)| (host_port, target_of(port))).collect();
    }
    let is_unobserved_database = server.kind() == ServiceKind::Postgres;
    if !is_unobserved_database && stack.dependencies().any(|other| other.name == server.name) {
        let target_of = |port| Some(Target::Dependency { service: server.name.clone(), port });
        // The port of an API that only migrates may be the one on which the command listens.
        let served = published.filter(|_| !stack.is_presumed_job(server));
        return served.map(|(host_port, port)| (host_port, target_of(port))).collect();
    }
    let is_unsupported = stack
        .notes
        .iter()
        .any(|note| matches!(note, Note::Unsupported { service, .. } if *service == server.name));
    let is_absent_server = is_unsupported || stack.project.purpose(server) == Purpose::Server;
    // Only root can hold a port such as that of a reverse proxy.
    let held = published.filter(|(host_port, _)| is_absent_server && *host_port >= 1024);
    held.map(|(host_port, _)| (host_port, None)).collect()
}
