//! Validates the faults that name a protocol message (frame), such as Kafka's `ProduceRequest`. The
//! server's protocol must have that frame, and the fault's action must be possible on it.

use super::events::{validate_event, validate_failpoint};
use crate::checks::spec::EventRef;
use crate::checks::spec::cut::ServerRole;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::frame::{
    AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec,
};
use crate::checks::spec::outage::OutageSpec;
use crate::names::{BrokerKind, Failpoint, Role, ServerKind};
use crate::suite::loading::problem::suggest;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// An outage needs a failure that can repeat, and an event if it singles one out.
pub(super) fn validate_outage(validator: &mut Validator, route: &YamlPath, spec: &OutageSpec) {
    let at = route.key("at");
    if spec.action.error_name().is_none() && spec.unreachable_server().is_none() {
        let message = "an outage cannot repeat this action";
        let help = "use `sql_error`, `error`, `refuse` or `sever`";
        return validator.report_with_help(Rule::OutOfBounds, &route.key("action"), message, help);
    }
    validate_frame(validator, &at, &spec.first_failure(), validator.brokers());
    require_single_frame(validator, &at, spec.at.which);
    if spec.only_event && (spec.at.which.event().is_none() || spec.action == FrameAction::Sever) {
        let message = "`only_event` requires an event in `at`, and an action other than `sever`";
        validator.report(Rule::OutOfBounds, &route.key("only_event"), message);
    }
}

fn require_single_frame(validator: &mut Validator, route: &YamlPath, which: FrameSelector) {
    if which == FrameSelector::Every {
        let message = "`at` must select a single frame";
        let help = "use `event` or `nth`";
        validator.report_with_help(Rule::OutOfBounds, &route.key("which"), message, help);
    }
}

/// The frame at which a server goes down has to be a single frame of that server's protocol.
pub(super) fn validate_downtime_frame(
    validator: &mut Validator,
    route: &YamlPath,
    target: ServerRole,
    spec: &FrameSpec,
) {
    validate_frame(validator, route, spec, validator.brokers());
    for server in spec.frame.keys().filter(|server| !target.matches(**server)) {
        let message = format!("{server} is not the target of this fault");
        validator.report(Rule::UnknownFrame, &route.key("frame").key(&server.to_string()), message);
    }
    require_single_frame(validator, route, spec.which);
}

/// The fault has to name a frame for each of `brokers`, or one for the database.
pub(super) fn validate_frame(
    validator: &mut Validator,
    route: &YamlPath,
    spec: &FrameSpec,
    brokers: &[BrokerKind],
) {
    validate_frame_names(validator, route, spec);
    let names_frame_of = |server: ServerKind| spec.frame.contains_key(&server);
    for broker in brokers {
        if !names_frame_of((*broker).into()) && !names_frame_of(ServerKind::Postgres) {
            let message = format!("no frame is specified for {broker}");
            validator.report(Rule::UnknownFrame, &route.key("frame"), message);
        }
    }
    if let Some((key, message)) = frame_conflict(spec) {
        validator.report(Rule::OutOfBounds, &route.key(key), message);
    }
    if let Some(ordinal) = spec.which.event() {
        validate_event(validator, &route.key("which"), EventRef::Ordinal(ordinal));
    }
    let name = &spec.worker;
    let Some(worker) = validator.require_worker(&route.key("worker"), name) else { return };
    if !validator.is_started(name) {
        let message = format!("worker `{name}` is never started, so it has no connections");
        validator.report(Rule::NeverStarted, &route.key("worker"), message);
    }
    let can_hand_over = worker.role == Role::Consumer
        && worker.program.is_some()
        && spec.frame.keys().eq([&ServerKind::Postgres])
        && spec.which.event().is_some()
        && spec.then.is_none();
    if spec.action == FrameAction::HandOver && !can_hand_over {
        let message = "`hand_over` requires a black-box consumer, a `postgres` frame of an event, \
                       and no `then`";
        validator.report(Rule::WrongForRole, &route.key("action"), message);
    }
    let restarts_at_failpoint = spec.then == Some(AfterFrame::Restart)
        && worker.program.is_none()
        && !spec.action.disconnects()
        && spec.action != FrameAction::Terminate;
    if restarts_at_failpoint {
        validate_failpoint(validator, &route.key("then"), worker.role, Failpoint::AckReturned);
    }
}

/// Each frame has to exist in its server's protocol, and has to support the fault's action.
fn validate_frame_names(validator: &mut Validator, route: &YamlPath, spec: &FrameSpec) {
    for (server, name) in &spec.frame {
        let name_route = route.key("frame").key(&server.to_string());
        let frame_names = crate::wire::frame_kinds(*server);
        if !frame_names.contains(name) {
            let message = format!("unknown {server} frame `{name}`");
            let help = suggest(name, frame_names.iter().map(String::as_str));
            validator.report_with_suggestion(Rule::UnknownFrame, &name_route, message, help);
        } else if let Some(error) = spec.action.error_name()
            && !spec.action.fails_requests(*server, name)
        {
            let message = format!("{server} does not respond to `{name}` with {error}");
            let help = format!("use {}", describe_failing_requests(spec.action));
            validator.report_with_help(Rule::UnknownFrame, &route.key("action"), message, help);
        } else if spec.action == FrameAction::Forget
            && !crate::wire::fakeable_kinds(*server).contains(name)
        {
            let message = format!("the proxy cannot simulate a {server} response to `{name}`");
            validator.report(Rule::UnknownFrame, &name_route, message);
        }
    }
}

fn describe_failing_requests(action: FrameAction) -> String {
    let mut choices = Vec::new();
    for server in [ServerKind::Kafka, ServerKind::Pulsar, ServerKind::Postgres] {
        let requests = action.failing_requests(server);
        if !requests.is_empty() {
            choices.push(format!("the {server} frame {}", requests.join(" or ")));
        }
    }
    choices.join(", or ")
}

/// The key of a frame fault that cannot work as written, and why.
fn frame_conflict(spec: &FrameSpec) -> Option<(&'static str, &'static str)> {
    match (spec.which, spec.action) {
        (
            FrameSelector::Nth(0)
            | FrameSelector::Since(FramePosition { nth: 0, .. })
            | FrameSelector::During(FramePosition { nth: 0, .. }),
            _,
        ) => Some(("which", "`nth` must be at least 1")),
        (_, FrameAction::Delay(DurationSpec::Ms(0))) => {
            Some(("action", "`delay` must be greater than zero"))
        }
        (_, action) if action.holds_until_kill() && spec.then.is_none() => {
            Some(("action", "this action lasts until the worker exits: add `then: restart`"))
        }
        (_, action) if !action.holds_until_kill() && spec.held_for.is_some() => {
            Some(("held_for", "`held_for` requires `action: hold` or `action: swallow`"))
        }
        (_, action) if action.disconnects() && spec.then.is_none() => {
            Some(("action", "this action only disconnects the worker: add `then: restart`"))
        }
        (FrameSelector::Every, FrameAction::Terminate) => {
            Some(("which", "`terminate` needs a single frame: use `event` or `nth`"))
        }
        (_, FrameAction::Terminate) if spec.then.is_none() => {
            Some(("action", "this action ends the worker: add `then: restart`"))
        }
        _ => None,
    }
}
