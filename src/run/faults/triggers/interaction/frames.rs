//! Connects a suite's faults to the proxy. A frame is one message of a wire protocol, such as a
//! Kafka `ProduceRequest`. The proxy calls `on_frame` before it forwards one, `on_held` while a
//! fault holds it, and `on_applied` once it has carried out the fault's action.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::selection::{FrameView, View};
use super::{
    Request, count_failure, drops_publishes, faults_of, is_service, on_request, receipt,
    run_injector, trigger, wait_for_release,
};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::cut::{NetworkFault, ServerRole};
use crate::checks::spec::frame::{FrameAction, FrameSelector};
use crate::checks::spec::interaction::{Handling, InteractionFault, RequestError};
use crate::evidence::event::Process;
use crate::evidence::hashing::sha256_of;
use crate::names::interaction::{CLAIM, Dependency, Interaction, Operation};
use crate::names::unique_names::UniqueNames;
use crate::names::{ServerKind, kind_matches};
use crate::plan::Unit;
use crate::run::faults::downtime::hold_frame;
use crate::run::faults::injection::Injection;
use crate::run::faults::target::Proxy;
use crate::run::faults::triggers::{check_injection, frame_receipt};
use crate::run::service::api::attribution;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::{subject, workload};
use crate::servers::brokers::UnitNames;
use crate::servers::proxy::{FrameInjection, ProxyAction};
use crate::wire::operation::{FrameOperation, Meaning, Side};
use crate::wire::{self, Frame, refusal};

const DIGEST_CHARS: usize = 8;

/// The kinds of frame that the unit's faults must see before they are forwarded.
pub(crate) fn wanted_kinds(unit: &Unit, server: ServerKind) -> BTreeSet<String> {
    let faults = &unit.faults;
    let is_awaited = |kind: &String| {
        let mut names = faults.iter().filter_map(|fault| fault.triggering_frame()?.0.get(&server));
        names.any(|name| kind_matches(kind, name))
    };
    let sees_all = faults.iter().any(needs_every_frame);
    wire::frame_kinds(server).into_iter().filter(|kind| sees_all || is_awaited(kind)).collect()
}

/// Counting must see where an event's traffic starts, and no frame may pass a disconnection.
fn needs_every_frame(fault: &FaultSpec) -> bool {
    let selector = fault.triggering_frame().map(|(_, selector)| selector);
    matches!(selector, Some(FrameSelector::Since(_) | FrameSelector::During(_)))
        || disconnects(fault)
        || fault.scaled_worker().is_some()
}

/// Whether the fault separates the process from all of its servers, so that it seems to crash.
fn disconnects(fault: &FaultSpec) -> bool {
    fault.frame_action().is_some_and(FrameAction::disconnects)
        || fault.as_interaction().is_some_and(|spec| spec.action.handling() == Handling::Disconnect)
}

/// Returns the proxy's action if a fault applies to this frame of the broker or of PostgreSQL.
pub(crate) fn on_frame(
    context: &Arc<UnitContext>,
    server: ServerKind,
    process: &Process,
    frame: &Frame,
    meaning: &Meaning,
) -> Option<FrameInjection> {
    let injection = on_operations(context, server.into(), "", process, frame, meaning);
    let names_frames = context.unit.faults.iter().any(|fault| fault.triggering_frame().is_some());
    if injection.is_some() || !names_frames {
        return injection;
    }
    let events = context.planned_events(frame);
    let view = FrameView { server, frame, meaning, planned_events: &events };
    let fault = trigger(context, process, View::Frame(view))?;
    let action = match fault.frame_action() {
        Some(action) => ProxyAction::from_frame_action(action, context.unit.scope.ack_timeout_ms),
        // Other faults take the server down while the frame is held.
        None => ProxyAction::HoldAndSever,
    };
    Some(FrameInjection { fault: fault.id().to_owned(), does: action })
}

/// Returns the proxy's action if a fault applies to one of the frame's operations. `server` is
/// empty except for a store.
pub(crate) fn on_operations(
    context: &Arc<UnitContext>,
    dependency: Dependency,
    server: &str,
    process: &Process,
    frame: &Frame,
    meaning: &Meaning,
) -> Option<FrameInjection> {
    if let Some(fault) = fault_refusing(&context.unit, context.progress(), process, frame) {
        return Some(FrameInjection { fault: fault.id.clone(), does: ProxyAction::Refuse });
    }
    if meaning.operations.is_empty() || !is_service(context, process) {
        return None;
    }
    meaning.operations.iter().find_map(|operation| {
        let mut request = to_request(context, dependency, process, frame, operation)?;
        server.clone_into(&mut request.interaction.server);
        let Request { interaction, side, events, .. } = &mut request;
        attribution::add_to_frame(context, process, interaction, *side, &frame.bytes, events);
        let fault = on_request(context, &request)
            .or_else(|| on_request(context, &to_claim(request, meaning)?))?;
        let action = if drops_publishes(context.unit.broker, fault) {
            ProxyAction::Drop
        } else {
            proxy_action(fault, frame, operation.side)
        };
        Some(FrameInjection { fault: fault.id.clone(), does: action })
    })
}

/// Unless its rows have named an event before the commit, only the response tells the claim of a
/// job from a poll that found none.
fn to_claim<'a>(mut commit: Request<'a>, meaning: &Meaning) -> Option<Request<'a>> {
    let is_claim = meaning.commits_rows
        && commit.interaction.operation == Operation::Commit
        && commit.events.is_empty()
        && meaning.operations.iter().all(|operation| operation.method != CLAIM);
    is_claim.then(|| {
        CLAIM.clone_into(&mut commit.interaction.method);
        commit
    })
}

/// A fetch names no event, so it is no operation. Its fault has begun at a delivery.
fn fault_refusing<'a>(
    unit: &'a Unit,
    progress: &'a UnitProgress,
    process: &Process,
    frame: &Frame,
) -> Option<&'a InteractionFault> {
    faults_of(unit).find(|fault| {
        fault.refuses_fetches()
            && refusal::is_fetch(&frame.kind)
            && process.belongs_to(&fault.at.worker)
            && progress.is_frame_held(&fault.id)
    })
}

/// `None` for routine traffic: an empty fetch, a repeated ACK, or the commit of a poll.
fn to_request<'a>(
    context: &UnitContext,
    dependency: Dependency,
    process: &'a Process,
    frame: &'a Frame,
    parsed: &FrameOperation,
) -> Option<Request<'a>> {
    let mut events = parsed.events.clone();
    events.retain(|event| workload::is_planned(event, context.unit.workload.events));
    events.sort_unstable();
    events.dedup();
    let object = match (parsed.operation, dependency) {
        (Operation::Deliver | Operation::Acknowledge, _) if events.is_empty() => return None,
        (Operation::Commit, Dependency::Database) if parsed.object.is_empty() => return None,
        (Operation::Publish, _) => topic_template(context, &parsed.object),
        _ => context.unique_names.normalize(&parsed.object),
    };
    let interaction = Interaction {
        object,
        method: parsed.method.clone(),
        statement: statement_digest(&context.unique_names, &parsed.statement),
        ..Interaction::any(context.worker_name(process), dependency, parsed.operation)
    };
    let bytes = frame.bytes.len() as u64;
    Some(Request { process, interaction, side: parsed.side, events, label: &frame.kind, bytes })
}

/// Identifies a statement in every unit. A suite cannot have the text, which may need redaction.
fn statement_digest(unique_names: &UniqueNames, sql: &str) -> String {
    if sql.is_empty() {
        return String::new();
    }
    let hash = sha256_of(unique_names.normalize(sql).as_bytes());
    format!("sql-{}", &hash[..DIGEST_CHARS])
}

/// The name of a topic in a form that is the same in every unit, such as `{topic}-out`.
pub(crate) fn topic_template(context: &UnitContext, topic: &str) -> String {
    template_among(&context.names, &context.unique_names, topic)
}

fn template_among(names: &UnitNames, unique_names: &UniqueNames, topic: &str) -> String {
    let topic = local_name(topic);
    if topic == local_name(&names.dead_letter) {
        return String::from("{dlq}");
    }
    let topic = unique_names.normalize(topic);
    // Saved suites also have placeholders for the names that all units share.
    let mut template = match topic.strip_prefix(local_name(&names.source)) {
        Some(suffix) => format!("{{topic}}{suffix}"),
        None => topic,
    };
    for group in names.destinations.values() {
        template = template.replace(group, "{group}");
    }
    template
}

/// Without Pulsar's namespace and partition.
fn local_name(topic: &str) -> &str {
    let name = topic.rsplit('/').next().unwrap_or(topic);
    match name.rsplit_once("-partition-") {
        Some((base, index)) if index.parse::<u32>().is_ok() => base,
        _ => name,
    }
}

fn proxy_action(fault: &InteractionFault, frame: &Frame, side: Side) -> ProxyAction {
    let error_response = match fault.request_error() {
        Some(RequestError::Sql(error)) => Some(ProxyAction::SqlError(error)),
        Some(RequestError::Forbidden) if !fault.refuses_fetches() => Some(ProxyAction::Deny),
        Some(RequestError::Refuse) if refusal::is_possible_for(frame) => Some(ProxyAction::Refuse),
        _ => None,
    };
    ProxyAction::for_interaction(fault.action, side, error_response)
}

/// Returns when the proxy may stop holding a fault's frame.
pub(crate) async fn on_held(
    context: &UnitContext,
    fault: &FaultSpec,
    process: &Process,
    frame: &Frame,
) {
    if let Some(spec) = fault.as_interaction() {
        return wait_for_release(context, spec, process).await;
    }
    context.wait_until_registered(process).await;
    if let FaultSpec::Frame(spec) = fault {
        let outcome = spec.on_frame_held(process, &frame.events, context).await;
        check_injection(context, fault.id(), outcome);
    } else if matches!(fault, FaultSpec::Restart(_) | FaultSpec::Swap(_)) {
        hold_frame(Injection::new(fault.id(), context)).await;
    }
}

/// The proxy has acted on a frame, and has not closed its connection yet.
pub(crate) fn on_applied(
    context: &Arc<UnitContext>,
    fault: &FaultSpec,
    process: &Process,
    frame: &Frame,
    copies: u32,
) {
    if let Some(proxies) = context.proxies().filter(|_| disconnects(fault)) {
        proxies.disconnect(process);
    }
    if let Some(spec) = fault.as_interaction() {
        return after_operation(context, spec, process, frame, copies);
    }
    let mut events = context.planned_events(frame);
    let receipt = frame_receipt(process, frame, events.clone(), copies);
    if let FaultSpec::Outage(spec) = fault {
        if count_failure(context, &spec.id, receipt.clone()) > 1 {
            return;
        }
        // The first connection closes only after this, so that no quick retry gets through.
        if let Some(server) = spec.unreachable_server() {
            context.cut(server, None, NetworkFault::Refused);
        }
    }
    let injection = Injection::new(fault.id(), context.as_ref());
    if events.is_empty() {
        injection.record_request(process, None);
    }
    for event in &events {
        injection.record_request(process, Some(event.clone()));
    }
    injection.record(receipt);
    for _ in 0..copies {
        subject::of_process(context, process).observe_frame(process, frame);
    }
    // The process may never have seen the events of a delivery, so they are not probed.
    if wire::is_delivery(&frame.kind) {
        events.clear();
    }
    run_injector(context, fault.clone(), process.clone(), events);
}

/// An `interaction` fault has run since its trigger, and may be waiting for this request to fail.
fn after_operation(
    context: &UnitContext,
    fault: &InteractionFault,
    process: &Process,
    frame: &Frame,
    copies: u32,
) {
    if copies > 0 && !fault.at.is_with_store() {
        subject::of_process(context, process).observe_frame(process, frame);
    }
    if fault.action.handling() == Handling::DeliverLate && copies > 0 {
        context.progress().count_failure(&fault.id);
    }
    if fault.action.holds_request() {
        return;
    }
    // This comes before the connection closes, so that no quick retry gets through.
    let is_first = context.progress().failure_count(&fault.id) == 0;
    if let Some(server) = fault.unreachable_server().filter(|_| is_first) {
        if let Some(proxies) = context.proxies().filter(|_| fault.at.is_with_store()) {
            proxies.refuse_store(&fault.at.server);
        } else {
            // The producer keeps its broker.
            let scope = (server == ServerRole::Broker).then_some(process);
            context.cut(server, scope, NetworkFault::Refused);
        }
    }
    let request = Request {
        process,
        interaction: fault.at.clone(),
        side: Side::Request,
        events: context.planned_events(frame),
        label: &frame.kind,
        bytes: frame.bytes.len() as u64,
    };
    count_failure(context, &fault.id, receipt(fault, &request));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_has_the_same_template_in_every_unit() {
        let names = UnitNames {
            source: String::from("public/u7/orders"),
            dead_letter: String::from("public/u7/orders-dead"),
            retry: String::new(),
            destinations: [(String::from("work"), String::from("u7-work"))].into(),
            share_groups: [].into(),
            redriver: String::new(),
        };
        for (topic, expected) in [
            ("persistent://public/u7/orders-out-partition-2", "{topic}-out"),
            ("persistent://public/u7/orders-dead", "{dlq}"),
            ("orders-u7-work-RETRY", "{topic}-{group}-RETRY"),
            ("audit", "audit"),
        ] {
            assert_eq!(template_among(&names, &UniqueNames::default(), topic), expected);
        }
        let names = UnitNames { source: String::from("u7-orders"), ..names };
        let unique_names = UniqueNames::new("7", vec![(names.source.clone(), "{topic}")]);
        let template = template_among(&names, &unique_names, "log__u7-work--u7-orders--0");
        assert_eq!(template, "log__{group}--{topic}--0");
    }
}
