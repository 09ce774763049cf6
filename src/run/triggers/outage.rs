//! Fails the requests that follow the first one of an outage.

use crate::evidence::event::Process;
use crate::faults::target::Proxy;
use crate::names::event_id::event_id;
use crate::names::{ServerKind, kind_matches};
use crate::proxy::{FrameInjection, ProxyAction};
use crate::run::context::UnitContext;
use crate::spec::FaultSpec;
use crate::spec::cut::NetworkFault;
use crate::spec::frame::FrameSelector;
use crate::spec::outage::{Interruption, OutageSpec};
use crate::wire::Frame;
use crate::wire::operation::Meaning;

/// A worker can retry thousands of times, so only this many failures are recorded.
pub(super) const RECORDED_FAILURES: u32 = 5;

/// Returns the proxy's action if an active outage makes this request fail.
pub(super) fn on_frame(
    context: &UnitContext,
    server: ServerKind,
    process: &Process,
    frame: &Frame,
    meaning: &Meaning,
) -> Option<FrameInjection> {
    context.unit.faults.iter().find_map(|fault| {
        let FaultSpec::Outage(spec) = fault else { return None };
        let fails = context.progress().is_frame_held(&spec.id)
            && affects_process(context, spec, process)
            && affects_request(spec, server, frame)
            && spec.action.applies_to(frame, meaning);
        let action = ProxyAction::from_frame_action(spec.action, None);
        fails.then(|| FrameInjection { fault: spec.id.clone(), does: action })
    })
}

/// Counts a failed request, and returns how many have failed.
pub(super) fn on_failure(context: &UnitContext, spec: &OutageSpec) -> u32 {
    let failures = context.progress().count_failure(&spec.id);
    // The first connection closes only after this, so that no quick retry gets through.
    if let Some(server) = spec.unreachable_server().filter(|_| failures == 1) {
        context.cut(server, None, NetworkFault::Refused);
    }
    failures
}

fn affects_process(context: &UnitContext, spec: &OutageSpec, process: &Process) -> bool {
    if spec.then == Some(Interruption::Rebalance) {
        return context.progress().affected_process(&spec.id).as_ref() == Some(process);
    }
    context.worker_name(process) == spec.at.worker
}

fn affects_request(spec: &OutageSpec, server: ServerKind, frame: &Frame) -> bool {
    let has_name = spec.at.frame.get(&server).is_some_and(|name| kind_matches(&frame.kind, name));
    let is_selected = match (spec.at.which.event(), spec.at.which) {
        (Some(ordinal), _) if spec.only_event => frame.events.contains(&event_id(ordinal)),
        // Health checks and start-up queries keep working, as on a read-only replica.
        (_, FrameSelector::Event(_)) => !frame.events.is_empty(),
        _ => true,
    };
    has_name && is_selected
}
