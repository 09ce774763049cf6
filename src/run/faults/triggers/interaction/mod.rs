//! Triggers every fault that a suite places at a request. `frames` and `calls` offer the traffic of
//! the proxy and of the HTTP endpoints, `selection` chooses the fault, and this file starts it.
//! `frames` and `calls` then carry out its action in their own protocol.

pub(crate) mod calls;
pub(crate) mod frames;
pub(crate) mod later_events;
mod selection;

use std::sync::Arc;
use std::time::{Duration, Instant};

use self::selection::{Selected, Selector, View};
use super::{check_injection, finish};
use crate::checks::completion::limits::BACKGROUND_WORK;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::frame::FrameAction;
use crate::checks::spec::interaction::{Action, InteractionFault};
use crate::evidence::event::{Event, FaultStage, Process};
use crate::host::wait;
use crate::names::event_id::event_id;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::names::{BrokerKind, Role};
use crate::plan::Unit;
use crate::run::faults;
use crate::run::faults::http::EVENTS_PER_RECEIPT;
use crate::run::faults::injection::Injection;
use crate::run::faults::target::{Probes, Progress};
use crate::run::service::api::attribution;
use crate::run::service::{handover, pipeline};
use crate::run::unit::context::UnitContext;
use crate::wire::operation::Side;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const SILENT_POLL_DELAY: Duration = Duration::from_secs(1);
/// A worker can retry thousands of times, so only this many failures are recorded.
const RECORDED_FAILURES: u32 = 5;
/// While a group rebalances, this many further requests wait, each for at most this long. Without
/// them the queued work would be done before the new assignment arrives.
const PACED_REQUESTS: u32 = 3;
const PACED_WAIT: Duration = Duration::from_millis(1500);

/// A request or a response of a service, in any protocol.
struct Request<'a> {
    process: &'a Process,
    interaction: Interaction,
    side: Side,
    events: Vec<String>,
    /// The protocol's name for it, and its size.
    label: &'a str,
    bytes: u64,
}

/// Whether the unit's requests are logged. A chaos schedule counts its own, and may be very long.
pub(crate) fn is_observed(context: &UnitContext) -> bool {
    let unit = &context.unit;
    let is_compared = unit.state_check().is_some() && unit.chaos().is_none();
    is_compared || faults_of(&context.unit).next().is_some()
}

/// Whether the unit's services have lately done nothing that a server would show.
pub(crate) fn is_silent(context: &UnitContext) -> bool {
    is_observed(context) && context.proxies().is_some_and(|proxies| proxies.requests.is_silent())
}

/// Delays a poll of the servers while it would show nothing new. Polls take CPU time from the
/// services, and most units are waiting most of the time.
pub(crate) async fn wait_for_traffic(context: &UnitContext) {
    let end = context.deadline.at().min(Instant::now() + SILENT_POLL_DELAY);
    wait::is_met_by(end, POLL_INTERVAL, || !is_silent(context)).await;
}

fn faults_of(unit: &Unit) -> impl Iterator<Item = &InteractionFault> {
    unit.faults.iter().filter_map(FaultSpec::as_interaction)
}

/// Logs a request, and returns the fault that applies to it, which it may start.
fn on_request<'a>(
    context: &'a Arc<UnitContext>,
    request: &Request<'_>,
) -> Option<&'a InteractionFault> {
    let log = &context.proxies()?.requests;
    if ends_start_up(context, request) {
        log.note_working(request.process);
    }
    let worker = &request.interaction.worker;
    if let Some(event) = attribution::event_in_flight(context, worker) {
        log.note_arrival(worker, event);
    }
    if request.interaction.operation.is_durable() {
        log.note_change();
    }
    // An unknown protocol may not respond, and then half of the faults could never begin.
    let counts_responses = request.interaction.dependency == Dependency::Tcp;
    let is_counted = if request.interaction.is_claim() && request.events.is_empty() {
        // After a fault, a failed commit would make any other one look like a claim among polls.
        request.side == Side::Response && context.unit.is_reference()
    } else {
        counts_responses == (request.side == Side::Response)
    };
    if is_counted {
        let now_us = context.recorder.now_us();
        log.count(request.process, &request.interaction, &request.events, now_us);
        if handover::has_rejoined(context.supervisor(), request.process) {
            log.count_after_rejoin(&request.interaction);
        }
    } else if counts_responses {
        log.note_known(&request.interaction);
    }
    trigger(context, request.process, View::Operation(request))?.as_interaction()
}

/// Returns the fault that applies to a request, and starts it if the request is its trigger.
fn trigger<'a>(
    context: &'a Arc<UnitContext>,
    process: &Process,
    view: View<'_>,
) -> Option<&'a FaultSpec> {
    let selector = Selector {
        progress: context.progress(),
        log: &context.proxies()?.requests,
        broker: context.unit.broker,
        process,
        worker: context.worker_name(process),
        has_rejoined: handover::has_rejoined(context.supervisor(), process),
        is_rebalancing: handover::is_rebalancing(context.progress(), context.supervisor(), process),
    };
    match selector.select(&context.unit.faults, view)? {
        Selected::Starts(fault) => {
            start(context, fault, process, view);
            Some(fault)
        }
        Selected::Continues(fault) => Some(fault),
    }
}

/// A relay or producer gets no delivery, and its messages need not contain an event id.
fn ends_start_up(context: &UnitContext, request: &Request<'_>) -> bool {
    let is_output = matches!(request.interaction.operation, Operation::Publish | Operation::Call)
        && !request.interaction.is_with_store();
    let only_sends = matches!(context.role(request.process), Some(Role::Relay | Role::Producer));
    // The messages of another service need not have an id either.
    let is_fed = pipeline::is_fed_by_services(&context.unit, &request.interaction.worker)
        && context.progress().is_ready(request.process)
        && pipeline::has_work_begun(context);
    !request.events.is_empty() || is_output && only_sends || is_fed
}

/// A Pulsar client has one connection for each broker, so a held publish would also block an early
/// ACK. That ACK does arrive if its topic is on another broker.
fn drops_publishes(broker: BrokerKind, fault: &InteractionFault) -> bool {
    broker == BrokerKind::Pulsar
        && fault.action == Action::KillBefore
        && fault.at.operation == Operation::Publish
}

/// A fault that names a frame goes on in `frames::on_applied`, and an `http` fault in `calls`.
fn start(context: &Arc<UnitContext>, fault: &FaultSpec, process: &Process, view: View<'_>) {
    let id = fault.id();
    if matches!(fault, FaultSpec::Http(_)) {
        context.recorder.record(Event::Intercepted { fault: id.to_owned() });
    }
    // The process may exit in reaction to the fault, so its sockets are sampled now.
    if !context.progress().is_fault_finished(id) {
        context.record_sockets(id);
    }
    context.progress().note_affected_process(id, process);
    let (FaultSpec::Interaction(spec), View::Operation(request)) = (fault, view) else { return };
    let injection = Injection::new(id, context.as_ref());
    injection.record_request(process, affected_event(context, spec, request));
    injection.record(receipt(spec, request));
    if duration_of(spec) > BACKGROUND_WORK {
        context.progress().supervisor.note_long_wait();
    }
    run_injector(context, fault.clone(), process.clone(), Vec::new());
}

/// The event that the request is shown to be for, which need not be the one in the suite.
fn affected_event(
    context: &UnitContext,
    fault: &InteractionFault,
    request: &Request<'_>,
) -> Option<String> {
    let targeted = fault.event.map(event_id).filter(|event| request.events.contains(event));
    let named = targeted.or_else(|| request.events.first().cloned());
    // Any other request without an id may be background work.
    named.or_else(|| {
        context.proxies()?.requests.only_event(&fault.at.worker).filter(|_| fault.alone)
    })
}

/// Runs the rest of a fault in the background. `events` are those that it may probe.
fn run_injector(
    context: &Arc<UnitContext>,
    fault: FaultSpec,
    process: Process,
    events: Vec<String>,
) {
    context.spawn(|context| async move {
        context.wait_until_registered(&process).await;
        let unit = context.as_ref();
        let outcome = match &fault {
            FaultSpec::Interaction(spec) => faults::interaction::inject(spec, &process, unit).await,
            FaultSpec::Frame(spec) => spec.after_frame(&process, &events, unit).await,
            FaultSpec::Outage(spec) => spec.after_frame(&process, unit).await,
            _ => Ok(()),
        };
        check_injection(&context, fault.id(), outcome);
        let is_disconnected = fault.frame_action().is_some_and(FrameAction::disconnects);
        if let Some(proxies) = context.proxies().filter(|_| is_disconnected) {
            proxies.close_connections(&process);
        }
        if let Some(spec) = fault.as_interaction() {
            later_events::publish_all(context.progress(), spec);
            context.progress().release_frame(&spec.id);
        }
        finish(&context, fault.id());
    });
}

fn duration_of(fault: &InteractionFault) -> Duration {
    Duration::from_millis(fault.lasts.and_then(|time| time.to_millis(None)).unwrap_or(0))
}

fn receipt(fault: &InteractionFault, request: &Request<'_>) -> FaultStage {
    let is_applied_first = fault.action.acts_on_response() && request.side == Side::OneWay;
    let is_applied_later = fault.action.applies_after_hold();
    FaultStage::FrameInjected {
        process: request.process.clone(),
        frame: request.label.to_owned(),
        id: None,
        bytes: request.bytes,
        events: request.events.iter().take(EVENTS_PER_RECEIPT).cloned().collect(),
        passed: u32::from(is_applied_first || is_applied_later),
    }
}

/// Counts a request that has failed or lost its response, and returns how many have. The receipt of
/// the first one is recorded with the trigger.
fn count_failure(context: &UnitContext, fault: &str, receipt: FaultStage) -> u32 {
    let failures = context.progress().count_failure(fault);
    if (2..=RECORDED_FAILURES).contains(&failures) {
        Injection::new(fault, context).record(receipt);
    }
    failures
}

/// Returns when a request that the fault holds may go on.
async fn wait_for_release(context: &UnitContext, fault: &InteractionFault, process: &Process) {
    let is_held = || context.progress().is_frame_held(&fault.id);
    if fault.action == Action::Outlast && !is_held() {
        return wait::sleep_until(Instant::now() + duration_of(fault)).await;
    }
    let is_paced = fault.action == Action::Join && !is_held();
    let deadline =
        if is_paced { (Instant::now() + PACED_WAIT).into() } else { context.deadline.clone() };
    let waits = || {
        is_held()
            || is_paced
                && handover::is_rebalancing(context.progress(), context.supervisor(), process)
    };
    // The injector records whether its hold was complete.
    wait::is_met_by(deadline, POLL_INTERVAL, || !waits()).await;
}

fn is_service(context: &UnitContext, process: &Process) -> bool {
    is_observed(context) && !context.reports_progress(process)
}
