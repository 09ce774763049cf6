//! Validates a scenario's `faults`: each needs a trigger that can fire, a target that exists, and
//! support from every broker of the scenario.

use std::collections::BTreeSet;

use super::bounds::Bounds;
use super::{chaos, stalls};
use crate::names::{BrokerKind, Failpoint, Role, ServerKind, TopicRole, serialized_name};
use crate::spec::admin::{AdminAction, AdminSpec};
use crate::spec::barrier::BarrierSpec;
use crate::spec::cut::{Bandwidth, CutSpec, CutTrigger, NetworkFault, ServerRole};
use crate::spec::duration::DurationSpec;
use crate::spec::frame::{AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec};
use crate::spec::freeze::FreezeSpec;
use crate::spec::kill::AfterKill;
use crate::spec::restart::{RestartSpec, ShutdownMode};
use crate::spec::stall::StallSpec;
use crate::spec::swap::{SwapSpec, UpgradeSide};
use crate::spec::withhold::{WithheldResource, WithholdSpec};
use crate::spec::{EventRef, FailpointTrigger, FaultSpec};
use crate::suite::model::{ResourcePresence, WorkerSpec};
use crate::suite::problem::suggest;
use crate::suite::rule::Rule;
use crate::suite::source::YamlPath;
use crate::suite::validator::Validator;

pub(super) fn validate(validator: &mut Validator) {
    let mut ids = BTreeSet::new();
    for (index, fault) in validator.faults().enumerate() {
        let route = validator.route_to("faults").item(index).key(fault.describe().keyword);
        validator.validate_name(&route.key("id"), fault.id());
        if !ids.insert(fault.id()) {
            let message = format!("duplicate fault `{}`", fault.id());
            validator.report(Rule::DuplicateName, &route.key("id"), message);
        }
        match fault {
            FaultSpec::Kill(spec) => validate_kill(validator, &route, &spec.when, spec.then),
            FaultSpec::Terminate(spec) => validate_kill(validator, &route, &spec.when, spec.then),
            FaultSpec::Stall(StallSpec { when, until, .. })
            | FaultSpec::Freeze(FreezeSpec { when, until, .. }) => {
                let target = validate_trigger(validator, &route.key("when"), when);
                stalls::validate_end(validator, &route.key("until"), until, target, when.event);
            }
            FaultSpec::Barrier(spec) => validate_barrier(validator, &route, spec),
            FaultSpec::Withhold(spec) => validate_withhold(validator, &route, spec),
            FaultSpec::Restart(spec) => validate_restart(validator, &route, spec),
            FaultSpec::Swap(spec) => validate_swap(validator, &route, spec),
            FaultSpec::Cut(spec) => validate_cut(validator, &route, spec),
            FaultSpec::Frame(spec) => validate_frame(validator, &route, spec, validator.brokers()),
            FaultSpec::Chaos(spec) => chaos::validate(validator, &route, spec),
            FaultSpec::Skew(spec) => {
                validator.require_worker(&route.key("worker"), &spec.worker);
            }
            FaultSpec::Admin(spec) => validate_admin(validator, &route, spec),
        }
    }
}

/// Returns the trigger's worker, if it exists.
fn validate_trigger<'a>(
    validator: &mut Validator<'a>,
    route: &YamlPath,
    trigger: &FailpointTrigger,
) -> Option<&'a WorkerSpec> {
    validate_event(validator, &route.key("event"), trigger.event);
    if let Some(times) = trigger.times {
        let help = "use fewer injections: each one needs its own receipt";
        let bounds = Bounds { label: "times", min: 2, max: 64, help };
        bounds.enforce(validator, &route.key("times"), times.into());
    }
    let name = &trigger.worker;
    let worker = validator.require_worker(&route.key("worker"), name)?;
    if !validator.is_started(name) {
        let message = format!("the fault targets worker `{name}`, which is never started");
        validator.report(Rule::NeverStarted, &route.key("worker"), message);
    }
    validate_failpoint(validator, &route.key("point"), worker.role, trigger.point);
    Some(worker)
}

/// An `arrival` can exceed the number of events, because events can be redelivered.
pub(super) fn validate_event(validator: &mut Validator, route: &YamlPath, event: EventRef) {
    let events = validator.scenario.workload.events;
    let deliveries = validator.scenario.limits.deliveries;
    let (key, message) = match event {
        EventRef::Ordinal(n) if n == 0 || n > events => {
            ("ordinal", format!("unknown event {n}: the workload has {events}"))
        }
        EventRef::Arrival(n) if n == 0 || u64::from(n) > deliveries => {
            ("arrival", format!("arrival {n} is out of range: the delivery limit is {deliveries}"))
        }
        EventRef::Ordinal(_) | EventRef::Arrival(_) => return,
    };
    let help = format!("use an `{key}` in that range, counting from 1");
    validator.report_with_help(Rule::UnknownEvent, &route.key(key), message, help);
}

pub(super) fn validate_failpoint(
    validator: &mut Validator,
    route: &YamlPath,
    role: Role,
    point: Failpoint,
) {
    use Failpoint::{
        AckReturned, AckVisible, BeforeAck, BeforeEffect, EffectCommitted, InTransaction,
        OutboxPublished, Received, Redriven,
    };
    let is_reached = match role {
        Role::Producer | Role::Reconciler => false,
        Role::Application => matches!(point, BeforeEffect | InTransaction | EffectCommitted),
        Role::Relay => point == OutboxPublished,
        Role::Consumer => !matches!(point, Redriven | OutboxPublished),
        Role::Redriver => {
            matches!(point, Received | Redriven | BeforeAck | AckReturned | AckVisible)
        }
    };
    if !is_reached {
        let message = format!("role `{role}` never reaches `{point}`");
        validator.report(Rule::PointNotPassed, route, message);
    }
}

/// Unless the worker restarts, another consumer has to take over.
fn validate_kill(
    validator: &mut Validator,
    route: &YamlPath,
    when: &FailpointTrigger,
    then: AfterKill,
) {
    let Some(target) = validate_trigger(validator, &route.key("when"), when) else { return };
    let crashes = when.times.unwrap_or(1);
    let processes = validator.consumer_processes(target.destination.as_deref());
    if then == AfterKill::StayDead && processes <= crashes {
        let message = match crashes {
            1 => "no consumer is left after this crash".to_owned(),
            _ => format!("no consumer is left after {crashes} crashes"),
        };
        validator.report(Rule::NobodyLeft, &route.key("then"), message);
    }
}

/// A barrier needs at least two processes, and all of them have to reach it with the same event.
fn validate_barrier(validator: &mut Validator, route: &YamlPath, spec: &BarrierSpec) {
    let when = route.key("when");
    let first_worker = validate_trigger(validator, &when, &spec.when);
    let mut processes = first_worker.map_or(0, |worker| worker.count);
    for (index, name) in spec.with.iter().enumerate() {
        let route = route.key("with").item(index);
        if spec.when.worker == *name || spec.with[..index].contains(name) {
            validator.report(Rule::DuplicateItem, &route, format!("duplicate worker `{name}`"));
        }
        let Some(worker) = validator.require_worker(&route, name) else { return };
        if !validator.is_started(name) {
            let message =
                format!("worker `{name}` is never started, so it cannot reach the barrier");
            validator.report(Rule::NeverStarted, &route, message);
        }
        validate_failpoint(validator, &route, worker.role, spec.when.point);
        processes = processes.saturating_add(worker.count);
    }
    if first_worker.is_some() && processes < 2 {
        let message = "a barrier needs at least two processes";
        let help = "add workers under `with`, or increase `count`";
        validator.report_with_help(Rule::BarrierNeverMeets, route, message, help);
    }
    if matches!(spec.when.event, EventRef::Arrival(_)) {
        let message = "`arrival` can select a different event in each process";
        let help = "select the event by `ordinal`";
        validator.report_with_help(Rule::BarrierNeverMeets, &when.key("event"), message, help);
    }
    if spec.when.times.is_some() {
        let message = "a barrier does not support `times`";
        let help = "add a separate barrier for each event";
        validator.report_with_help(Rule::BarrierNeverMeets, &when.key("times"), message, help);
    }
    if spec.when.point == Failpoint::AckVisible {
        let message = "only one process can reach `ack_visible` for an event";
        let help = "use a failpoint before the ACK";
        validator.report_with_help(Rule::BarrierNeverMeets, &when.key("point"), message, help);
    }
}

fn validate_cut(validator: &mut Validator, route: &YamlPath, spec: &CutSpec) {
    let begins = route.key("begins");
    match &spec.begins {
        CutTrigger::At(trigger) => {
            validate_trigger(validator, &begins.key("at"), trigger);
        }
        CutTrigger::InPhase(name) => validator.require_phase(&begins.key("in_phase"), name),
    }
    require_nonzero_time(validator, route, "lasts", spec.lasts);
    if let NetworkFault::Slow(Bandwidth { bytes_per_s, piece_bytes }) = spec.how
        && (bytes_per_s == 0 || piece_bytes == 0)
    {
        let message = "`bytes_per_s` and `piece_bytes` must be positive; use `silent` to block all";
        validator.report(Rule::OutOfBounds, &route.key("how"), message);
    }
}

fn require_nonzero_time(
    validator: &mut Validator,
    route: &YamlPath,
    key: &str,
    time: DurationSpec,
) {
    if time == DurationSpec::Ms(0) {
        let message = format!("`{key}` must be greater than zero");
        validator.report(Rule::OutOfBounds, &route.key(key), message);
    }
}

fn validate_restart(validator: &mut Validator, route: &YamlPath, spec: &RestartSpec) {
    validator.require_phase(&route.key("in_phase"), &spec.in_phase);
    if let Some(trigger) = &spec.at {
        validate_outage_frame(
            validator,
            &route.key("at"),
            spec.target,
            &trigger.as_sever_fault(&spec.id),
        );
        if spec.alone_for.is_some() {
            let message = "`at` and `alone_for` both set when the server goes down";
            let help = "remove `at` or `alone_for`";
            validator.report_with_help(Rule::OutOfBounds, &route.key("alone_for"), message, help);
        }
    }
    require_nonzero_time(validator, route, "down_for", spec.down_for);
    let is_single_node =
        spec.target.matches(ServerKind::Postgres) || validator.scenario.topology.nodes == 1;
    if spec.alone_for.is_some() && is_single_node {
        let target = serialized_name(&spec.target);
        let message = format!("`alone_for` requires more than one {target} node");
        let help = "add `nodes: 3` to the topology, or remove `alone_for`";
        validator.report_with_help(Rule::NobodyLeft, &route.key("alone_for"), message, help);
    }
}

fn validate_swap(validator: &mut Validator, route: &YamlPath, spec: &SwapSpec) {
    validator.require_phase(&route.key("in_phase"), &spec.in_phase);
    let is_database = spec.target.matches(ServerKind::Postgres);
    if let Some(trigger) = &spec.at {
        validate_outage_frame(
            validator,
            &route.key("at"),
            spec.target,
            &trigger.as_sever_fault(&spec.id),
        );
        if is_database {
            let message =
                "a database `swap` does not support `at`: no worker is connected during it";
            let help = "remove `at`, or use a `restart` fault";
            validator.report_with_help(Rule::OutOfBounds, &route.key("at"), message, help);
        }
    }
    if is_database && spec.to == UpgradeSide::Old {
        let message =
            "`to: old` is not supported for the database: PostgreSQL can only be upgraded";
        validator.report_with_help(Rule::OutOfBounds, &route.key("to"), message, "use `to: new`");
    }
    require_nonzero_time(validator, route, "down_for", spec.down_for);
    if spec.how == ShutdownMode::Paused {
        let message = "`swap` does not support `how: paused`: the old server must exit before the \
                       new version can open its data";
        let help = "use `stopped` or `killed`";
        validator.report_with_help(Rule::OutOfBounds, &route.key("how"), message, help);
    }
}

/// The frame at which a server goes down has to be a single frame of that server's protocol.
fn validate_outage_frame(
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
    if spec.which == FrameSelector::Every {
        let message = "`at` must select a single frame";
        let help = "use `event` or `nth`";
        validator.report_with_help(Rule::OutOfBounds, &route.key("which"), message, help);
    }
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
        } else if let Some((target, requests)) = spec.action.failing_requests()
            && !spec.action.fails_requests(*server, name)
        {
            let error = spec.action.error_name().unwrap_or_default();
            let message = format!("{server} does not respond to `{name}` with {error}");
            let help = format!("use the {target} frame {}", requests.join(" or "));
            validator.report_with_help(Rule::UnknownFrame, &route.key("action"), message, help);
        } else if spec.action == FrameAction::Forget
            && !crate::wire::fakeable_kinds(*server).contains(name)
        {
            let message = format!("the proxy cannot simulate a {server} response to `{name}`");
            validator.report(Rule::UnknownFrame, &name_route, message);
        }
    }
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

/// Every broker has to support the action, and its topic has to exist.
fn validate_admin(validator: &mut Validator, route: &YamlPath, spec: &AdminSpec) {
    validator.require_phase(&route.key("after"), &spec.after);
    let topology = &validator.scenario.topology;
    let partitions = match spec.topic {
        TopicRole::Source => topology.partitions,
        TopicRole::DeadLetter => topology.dead_letter_partitions(),
        TopicRole::Retry => 1,
    };
    let unsupported = match spec.action {
        AdminAction::UnloadAndTrim => Some((
            BrokerKind::Kafka,
            "Kafka cannot unload a topic, and its retention does not depend on consumers",
        )),
        AdminAction::RaiseFeatures => {
            Some((BrokerKind::Pulsar, "Pulsar has no feature levels to raise"))
        }
        AdminAction::Compact if !topology.is_compacted() => Some((
            BrokerKind::Kafka,
            "Kafka compaction requires the topic setting `cleanup.policy: compact`",
        )),
        AdminAction::DeleteRecords => Some((BrokerKind::Pulsar, "`delete_records` is Kafka-only")),
        AdminAction::TerminateTopic => Some((BrokerKind::Kafka, "Kafka cannot terminate a topic")),
        AdminAction::AddPartition if partitions == 1 => {
            Some((BrokerKind::Pulsar, "Pulsar cannot add a partition to a non-partitioned topic"))
        }
        AdminAction::Compact | AdminAction::AddPartition => None,
    };
    if let Some((broker, reason)) = unsupported {
        reject_broker(validator, &route.key("action"), broker, reason);
    }
    if spec.topic == TopicRole::DeadLetter && topology.dead_letter.is_none() {
        let message = "the topology has no DLQ topic";
        validator.report(Rule::NoDeadLetterTopic, &route.key("topic"), message);
    }
    if spec.topic == TopicRole::Retry && !validator.uses_retry_topic() {
        let message = "no handler sends events to the retry topic";
        validator.report(Rule::NothingToExamine, &route.key("topic"), message);
    }
}

fn validate_withhold(validator: &mut Validator, route: &YamlPath, spec: &WithholdSpec) {
    if let Some(name) = &spec.heal_in {
        validator.require_phase(&route.key("heal_in"), name);
    }
    let piece_route = route.key("piece");
    let dlq = &validator.scenario.topology.dead_letter;
    let (presence, key, unsupported_broker, reason) = match (spec.piece, dlq) {
        (WithheldResource::Subscription, _) if spec.heal_in.is_some() => {
            let message = "`heal_in` does not apply: the first consumer creates the subscription";
            let help = "remove `heal_in`";
            let route = route.key("heal_in");
            return validator.report_with_help(Rule::WithheldButCreated, &route, message, help);
        }
        (WithheldResource::Subscription, _) => return,
        (_, None) => {
            let message = "`withhold` requires a DLQ topic in the topology";
            return validator.report(Rule::NoDeadLetterTopic, &piece_route, message);
        }
        (WithheldResource::DeadLetterSubscription, Some(dlq)) => {
            let reason =
                "cannot withhold a Kafka group: messages are retained whether or not it exists";
            (dlq.subscription, "subscription", BrokerKind::Kafka, reason)
        }
        (WithheldResource::DeadLetterTopic, Some(dlq)) => {
            let reason =
                "cannot withhold a Pulsar topic: it is auto-created for its first producer";
            (dlq.topic, "topic", BrokerKind::Pulsar, reason)
        }
    };
    if presence == ResourcePresence::Created {
        let message = "the topology creates the resource that this fault withholds";
        let help = format!("set `{key}: absent` under `topology.dead_letter`");
        validator.report_with_help(Rule::WithheldButCreated, &piece_route, message, help);
    }
    reject_broker(validator, &piece_route, unsupported_broker, reason);
}

/// Reports a problem if the scenario runs on a broker that does not support the fault.
fn reject_broker(validator: &mut Validator, route: &YamlPath, broker: BrokerKind, reason: &str) {
    if validator.runs_on(broker) {
        let help = format!("remove {broker} from `brokers`");
        validator.report_with_help(Rule::BrokerCannot, route, reason, help);
    }
}
