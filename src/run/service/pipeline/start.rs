//! Decides in which order the services of a pipeline start, and when they are ready.

use crate::checks::completion::rules::start_up;
use crate::host::process::sockets::Transport;
use crate::host::wait::is_met_by;
use crate::names::Role;
use crate::run::service::{compose, note_ready, topics};
use crate::run::unit::context::UnitContext;

/// Removes the services from `workers`. Each comes in a later stage than its `depends_on`.
pub(crate) fn take_stages(context: &UnitContext, workers: &mut Vec<String>) -> Vec<Vec<String>> {
    let consumers = context.services().workers_in_role(Role::Consumer);
    let services = consumers.chain(context.services().workers_in_role(Role::Relay));
    let services = Vec::from_iter(services.filter(|name| workers.contains(name)).cloned());
    workers.retain(|name| !services.contains(name));
    let definition = |worker: &str| {
        compose::of(context)?.service_of(context.unit.workers.get(worker)?.program.as_ref()?)
    };
    in_stages(services, |client, server| {
        let pair = definition(client).zip(definition(server));
        pair.is_some_and(|(client, server)| client.depends_on.contains_key(&server.name))
    })
}

fn in_stages(mut remaining: Vec<String>, needs: impl Fn(&str, &str) -> bool) -> Vec<Vec<String>> {
    let mut stages = Vec::new();
    while !remaining.is_empty() {
        let mut stage = remaining.clone();
        stage.retain(|client| !remaining.iter().any(|server| needs(client, server)));
        if stage.is_empty() {
            stage.clone_from(&remaining);
        }
        remaining.retain(|name| !stage.contains(name));
        stages.push(stage);
    }
    stages
}

/// An API may connect to nothing until another service calls it. Call this regularly.
pub(crate) async fn note_listeners(context: &UnitContext) {
    if !context.unit.is_pipeline() {
        return;
    }
    for worker in context.running_processes() {
        let process = &worker.process;
        let is_awaited =
            context.role(process) == Some(Role::Relay) && !context.progress().is_ready(process);
        if is_awaited
            && let Some(anchor) = compose::anchor_of(context, process).await
            && !anchor.reachable_ports(Transport::Tcp).is_empty()
        {
            note_ready(context, process);
        }
    }
}

/// A service without known subscriptions counts as ready at its first connection. That is too early
/// if it has yet to show them, or if another service needs its API or its migrations.
pub(crate) async fn wait_for_start_up(context: &UnitContext, stage: &[String]) {
    if !topics::is_discovery(&context.unit)
        && !stage.iter().any(|worker| is_server(context, worker))
    {
        return;
    }
    let progress = context.progress();
    context.supervisor().note_progress();
    let is_over = || {
        context.deadline.note_progress();
        start_up::has_started(&context.supervisor().status()) || progress.halt_reason().is_some()
    };
    // At the deadline, the wait for the end of the phase reports it.
    is_met_by(context.deadline.clone(), context.poll_interval(), is_over).await;
}

fn is_server(context: &UnitContext, worker: &str) -> bool {
    let Some(compose) = compose::of(context) else { return false };
    let spec = &context.unit.workers[worker];
    let service = spec.program.as_ref().filter(|_| spec.role == Role::Relay);
    let Some(server) = service.and_then(|service| compose.service_of(service)) else {
        return false;
    };
    let mut clients = compose.stack.services.iter().filter(|other| other.name != server.name);
    clients.any(|client| compose.stack.project.uses(client, server))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_starts_after_those_that_it_needs_and_a_cycle_starts_together() {
        let names = || Vec::from(["billing", "api", "relay"].map(String::from));
        let needs_api = |client: &str, server: &str| client != "api" && server == "api";
        assert_eq!(in_stages(names(), needs_api), [vec!["api"], vec!["billing", "relay"]]);
        assert_eq!(in_stages(names(), |client, server| client != server), [names()]);
    }
}
