//! Services that pass events to each other: their start, the topics between them, and the copies
//! that a fault appends to those topics.

pub(crate) mod copies;
pub(super) mod start;
pub(crate) mod subscriptions;

use super::topics;
use crate::names::Role;
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;

/// Whether the topics that this worker reads are those of other services.
pub(crate) fn is_fed_by_services(unit: &Unit, worker: &str) -> bool {
    unit.workers.get(worker).is_some_and(|spec| match spec.role {
        Role::Consumer => spec.is_downstream() || unit.takes_requests(),
        Role::Relay => unit.is_pipeline(),
        Role::Producer | Role::Redriver | Role::Application | Role::Reconciler => false,
    })
}

/// Whether the first event has reached any service.
pub(crate) fn has_work_begun(context: &UnitContext) -> bool {
    let has_request = || {
        context.progress().confirmed_events() > 0
            || context.proxies().is_some_and(|proxies| proxies.requests.has_any_event())
    };
    context.progress().events_received() > 0 || context.unit.takes_requests() && has_request()
}

/// Whether a discovery has a service that has done nothing so far.
pub(super) fn has_unknown_service(context: &UnitContext) -> bool {
    let Some(proxies) = context.proxies() else { return false };
    let mut relays = context.services().workers_in_role(Role::Relay);
    context.unit.is_pipeline()
        && topics::is_discovery(&context.unit)
        && relays.any(|name| !proxies.requests.has_durable_request(name))
}
