//! Starts a unit's HTTP endpoints, and offers their calls to the triggers.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock, Weak};

use async_trait::async_trait;
use tokio::net::TcpListener;

use super::{chaos, interaction};
use crate::checks::service::StateSpec;
use crate::checks::spec::FaultSpec;
use crate::evidence::event::Process;
use crate::evidence::event::table::Table;
use crate::host::env::EnvError;
use crate::host::process::sockets::SocketOwner;
use crate::names::Cause;
use crate::plan::Unit;
use crate::run::service::compose::clients::{self, container_address};
use crate::run::service::requests;
use crate::run::service::{event_trace, request_trace};
use crate::run::unit::context::{UnitContext, abort};
use crate::servers::effects::EffectSource;
use crate::servers::effects::http::{self, Call, Endpoint, Exchange};
use crate::servers::proxy::incoming::Incoming;
use crate::suite::definition::endpoint::{EndpointSpec, url_placeholder};

/// The running endpoints of a unit.
#[derive(Debug, Default)]
pub(crate) struct HttpState {
    /// The endpoints' tasks need to own the context, which an effect source only borrows.
    context: OnceLock<Weak<UnitContext>>,
    endpoints: OnceLock<Vec<Arc<Endpoint>>>,
}

impl HttpState {
    pub(crate) fn endpoints(&self) -> &[Arc<Endpoint>] {
        self.endpoints.get().map(Vec::as_slice).unwrap_or_default()
    }

    /// Whether a fault makes every request to some endpoint fail.
    pub(crate) fn has_outage(&self) -> bool {
        self.endpoints().iter().any(|endpoint| endpoint.outage_status().is_some())
    }

    /// Replaces each `{http:NAME}`.
    pub(crate) fn fill_urls(&self, template: &str) -> String {
        let mut text = template.to_owned();
        for endpoint in self.endpoints() {
            text = text.replace(&url_placeholder(endpoint.name()), &endpoint.url());
        }
        text
    }
}

/// Lets the unit start its endpoints when it is provisioned.
pub(crate) fn prepare(context: &Arc<UnitContext>) {
    let _ = context.progress().http.context.set(Arc::downgrade(context));
}

/// The endpoints of a unit as an effect source.
pub(crate) struct Endpoints<'a>(pub &'a HttpState);

#[async_trait]
impl EffectSource for Endpoints<'_> {
    async fn provision(&self) -> Result<(), EnvError> {
        // A unit with a Compose service, a probe or a reset command has started them already.
        if self.0.endpoints.get().is_some() {
            return Ok(());
        }
        let Some(context) = self.0.context.get().and_then(Weak::upgrade) else { return Ok(()) };
        let endpoints = start(&context).await;
        let error = |e: io::Error| EnvError::new("cannot start an HTTP endpoint", e);
        let _ = self.0.endpoints.set(endpoints.map_err(error)?);
        Ok(())
    }

    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        Ok(self.0.endpoints().iter().filter_map(|endpoint| endpoint.table(false)).collect())
    }

    async fn snapshot(&self, _check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        Ok(self.0.endpoints().iter().filter_map(|endpoint| endpoint.table(true)).collect())
    }
}

/// The endpoints run until the unit's tasks are aborted.
async fn start(context: &Arc<UnitContext>) -> io::Result<Vec<Arc<Endpoint>>> {
    let check = context.unit.state_check().cloned().unwrap_or_default();
    let mut endpoints = Vec::new();
    for spec in declared_endpoints(&context.unit) {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let endpoint = Arc::new(Endpoint::new(spec, check.clone(), listener.local_addr()?));
        endpoints.push(Arc::clone(&endpoint));
        context.spawn(move |context| serve(context, endpoint, listener.into(), None));
    }
    Ok(endpoints)
}

/// Several programs can declare the same endpoint.
fn declared_endpoints(unit: &Unit) -> Vec<EndpointSpec> {
    let mut specs: Vec<EndpointSpec> =
        unit.services().flat_map(|service| service.http.clone()).collect();
    let mut names = BTreeSet::new();
    specs.retain(|spec| names.insert(spec.name.clone()));
    specs
}

/// `anchor` is the address of the anchor that has the listener, if that is in a Compose network.
pub(crate) async fn serve(
    context: Arc<UnitContext>,
    endpoint: Arc<Endpoint>,
    incoming: Incoming,
    anchor: Option<IpAddr>,
) {
    let handler = move |exchange: Exchange| {
        let container = anchor.map(|anchor| container_address(exchange.client_address, anchor));
        on_exchange(Arc::clone(&context), Arc::clone(&endpoint), exchange, container)
    };
    http::serve(incoming, handler).await;
}

/// A request that an endpoint cannot handle leaves its table incomplete, so it aborts the unit.
async fn on_exchange(
    context: Arc<UnitContext>,
    endpoint: Arc<Endpoint>,
    exchange: Exchange,
    container: Option<IpAddr>,
) {
    if let Err(error) = handle(&context, endpoint, exchange, container).await
        && context.progress().halt_reason().is_none()
    {
        abort(&context, Cause::Environment, &error.what, error.detail);
    }
}

async fn handle(
    context: &Arc<UnitContext>,
    endpoint: Arc<Endpoint>,
    exchange: Exchange,
    container: Option<IpAddr>,
) -> Result<(), EnvError> {
    let addresses = (exchange.client_address, exchange.server_address);
    let occupant = container.and_then(|address| clients::identify(context, address));
    let Some(mut call) = Call::read(endpoint, exchange).await? else { return Ok(()) };
    if let Some(status) = call.endpoint.outage_status() {
        call.reject(status);
        return Ok(());
    }
    let is_traced = event_trace::is_traced(&context.unit) || context.unit.records.is_some();
    call.recorder = is_traced.then(|| context.recorder.clone());
    let has_fault = context
        .unit
        .faults
        .iter()
        .any(|fault| matches!(fault, FaultSpec::Http(_) | FaultSpec::Interaction(_)));
    // Finding the process takes milliseconds, which a large workload should not pay for each call.
    if is_traced || has_fault || chaos::http::awaits_call(context.progress()) {
        call.process = match container {
            Some(_) => occupant.filter(|process| clients::is_running_worker(context, process)),
            None => find_caller(context, addresses, &call.events()),
        };
    }
    request_trace::note_call(context, &call);
    let _pending =
        requests::begin_call(context.supervisor(), call.process.as_ref(), &call.events());
    let Some(call) = interaction::calls::offer(context, call).await? else { return Ok(()) };
    match chaos::http::offer(context.services(), call) {
        Some(call) => call.complete().await,
        None => Ok(()),
    }
}

/// The service on the host's network that owns the client's socket. If no owner is found, it is the
/// only one that is running, or that has received the request's event.
fn find_caller(
    context: &UnitContext,
    (client_address, server_address): (SocketAddr, SocketAddr),
    events: &[String],
) -> Option<Process> {
    let mut services = context.running_processes();
    services.retain(|worker| {
        let program = context.worker_spec(&worker.process).and_then(|spec| spec.program.as_ref());
        program.is_some_and(|program| !program.is_compose_service())
    });
    if services.len() > 1
        && let Some(owner) = SocketOwner::find(client_address, server_address)
        && let Some(worker) = services.iter().find(|worker| worker.owns_socket(&owner))
    {
        return Some(worker.process.clone());
    }
    if services.len() > 1 {
        services.retain(|worker| {
            events.iter().any(|event| context.progress().has_received(&worker.process, event))
        });
    }
    match services.as_slice() {
        [only] => Some(only.process.clone()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_has_the_address_of_the_anchor_only_on_its_loopback() {
        let (anchor, other) = (IpAddr::from([10, 0, 0, 2]), IpAddr::from([10, 0, 0, 3]));
        let on_loopback = SocketAddr::from((Ipv4Addr::LOCALHOST, 40000));
        assert_eq!(container_address(on_loopback, anchor), anchor);
        assert_eq!(container_address(SocketAddr::new(other, 40000), anchor), other);
    }
}
