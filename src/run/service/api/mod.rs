//! Sends HTTP requests to the services of a unit: its events, in place of a producer, and the
//! requests that prepare a service for them.

pub(crate) mod attribution;
mod connection;
mod error;
pub(crate) mod preparation;
pub(crate) mod sender;
mod template;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use self::template::SetupValues;
use crate::checks::spec::cut::ServerRole;
use crate::evidence::event::Process;
use crate::names::interaction::Interaction;
use crate::run::unit::context::UnitContext;
use crate::servers::proxy::UnitConnections;
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::request::RequestLine;
use crate::wire::generated_ids::GeneratedIds;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
pub(crate) struct ApiState {
    ids: Arc<GeneratedIds>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The value of `{port}` in each process.
    ports: BTreeMap<Process, u16>,
    /// The values of `COMMAND_PLACEHOLDERS` in each process.
    command_values: Vec<(Process, Vec<String>)>,
    /// The processes that listen, and have answered their start requests.
    serving: BTreeSet<Process>,
    /// The producers that were started and have requests left, in order.
    sending: Vec<String>,
    /// For each event that was sent, whether it got a 2xx response.
    results: BTreeMap<u32, bool>,
    setup_values: SetupValues,
    is_set_up: bool,
    /// Whether the API has received a message, as a consumer.
    has_consumed: bool,
    /// The writes that it made before that, and so for a request.
    request_writes: BTreeSet<Interaction>,
    /// The events that were inferred for the latest request of each kind, and so for its response.
    inferred: BTreeMap<(Process, Interaction), Vec<String>>,
}

fn state_of(context: &UnitContext) -> MutexGuard<'_, State> {
    context.supervisor().api.state.lock()
}

/// A request of the scenario, and the worker that gets it.
#[derive(Clone, Copy)]
struct Route<'a> {
    line: RequestLine<'a>,
    /// The program that declares it, and has its headers.
    program: &'a ServiceSpec,
    worker: &'a str,
}

/// Validation has refused every line that is invalid or means no worker.
fn routes(context: &UnitContext, lines_of: fn(&ServiceSpec) -> &[String]) -> Vec<Route<'_>> {
    let workers = context.unit.workers.iter();
    let services = workers.filter_map(|(name, spec)| Some((name, spec.program.as_ref()?)));
    let mut routes = Vec::new();
    for (name, program) in services.clone() {
        for line in lines_of(program).iter().filter_map(|text| RequestLine::parse(text).ok()) {
            let mut candidates = [(name, program)].into_iter().chain(services.clone());
            let target = candidates.find(|(_, candidate)| candidate.has_host(line.host));
            routes.extend(target.map(|(worker, _)| Route { line, program, worker }));
        }
    }
    routes
}

/// Starts the tasks that a unit with requests needs, before any of its workers.
pub(crate) fn start(context: &Arc<UnitContext>) {
    if context.unit.services().any(|service| service.request_lines().next().is_some()) {
        context.spawn(preparation::watch_processes);
    }
    if let Some(proxies) = context.proxies().filter(|_| context.unit.takes_requests()) {
        for server in [ServerRole::Broker, ServerRole::Database] {
            follow_ids(context, proxies.connections_to(server));
        }
        context.spawn(|context| async move { sender::run(&context).await.report(&context) });
    }
}

/// Makes a proxy recognise events by the ids that the unit's API generates, if it has one.
pub(crate) fn follow_ids(context: &UnitContext, connections: &UnitConnections) {
    if context.unit.takes_requests() {
        connections.follow_generated_ids(Arc::clone(&context.supervisor().api.ids));
    }
}

pub(super) fn note_port(context: &UnitContext, process: &Process, port: u16) {
    state_of(context).ports.insert(process.clone(), port);
}

pub(super) fn note_values(context: &UnitContext, process: &Process, values: &[String]) {
    state_of(context).command_values.push((process.clone(), values.to_vec()));
}

fn values_of(context: &UnitContext, process: &Process) -> Vec<String> {
    let state = state_of(context);
    let noted = state.command_values.iter().rfind(|(other, _)| other == process);
    noted.map(|(_, values)| values.clone()).unwrap_or_default()
}
