//! Faults of a scenario: triggers, targets, and what a broker cannot do.
//! A scene comes in; its problems go into it.
//! It must never let a fault through that could not land.

use std::collections::BTreeSet;

use super::bounds::{self, Bound};
use super::stalls::stall;
use crate::names::{BrokerKind, Point, Role, ServerKind, TopicRole, wire_name};
use crate::spec::admin::{AdminAction, AdminSpec};
use crate::spec::barrier::BarrierSpec;
use crate::spec::cut::{Begin, CutSpec, HowCut, Pace, Server};
use crate::spec::frame::{AfterFrame, FrameAction, FrameSpec, Since, Which};
use crate::spec::kill::AfterKill;
use crate::spec::restart::{HowDown, RestartSpec};
use crate::spec::swap::{End, SwapSpec};
use crate::spec::time::Time;
use crate::spec::withhold::{Piece, WithholdSpec};
use crate::spec::{EventRef, FaultSpec, PointTrigger};
use crate::suite::model::{Presence, WorkerSpec};
use crate::suite::problem::suggest;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

pub(super) fn validate(scene: &mut Scene) {
    let faults = scene.at("faults");
    let mut ids = BTreeSet::new();
    for (index, fault) in scene.scenario.faults.iter().enumerate() {
        let fault = &fault.value;
        let route = faults.item(index).key(fault.describe().keyword);
        scene.is_named(&route.key("id"), fault.id());
        if !ids.insert(fault.id()) {
            scene.report(
                Rule::DuplicateName,
                &route.key("id"),
                format!("duplicate fault `{}`", fault.id()),
            );
        }
        match fault {
            FaultSpec::Kill(spec) => kill(scene, &route, &spec.when, spec.then),
            FaultSpec::Terminate(spec) => kill(scene, &route, &spec.when, spec.then),
            FaultSpec::Stall(spec) => {
                let target = trigger(scene, &route.key("when"), &spec.when);
                stall(scene, &route.key("until"), &spec.until, target, Some(spec.when.event));
            }
            FaultSpec::Freeze(spec) => {
                let target = trigger(scene, &route.key("when"), &spec.when);
                stall(scene, &route.key("until"), &spec.until, target, Some(spec.when.event));
            }
            FaultSpec::Barrier(spec) => barrier(scene, &route, spec),
            FaultSpec::Withhold(spec) => withhold(scene, &route, spec),
            FaultSpec::Restart(spec) => restart(scene, &route, spec),
            FaultSpec::Swap(spec) => swap(scene, &route, spec),
            FaultSpec::Cut(spec) => cut(scene, &route, spec),
            FaultSpec::Frame(spec) => frame(scene, &route, spec, scene.brokers()),
            FaultSpec::Chaos(spec) => super::chaos::validate(scene, &route, spec),
            FaultSpec::Skew(spec) => {
                scene.known_worker(&route.key("worker"), &spec.worker);
            }
            FaultSpec::Admin(spec) => admin(scene, &route, spec),
        }
    }
}

/// After a death somebody has to go on.
fn kill(scene: &mut Scene, route: &Route, when: &PointTrigger, then: AfterKill) {
    let target = trigger(scene, &route.key("when"), when);
    let deaths = when.times.unwrap_or(1);
    if then == AfterKill::StayDead
        && target.is_some_and(|spec| scene.processes_of(spec.destination.as_deref()) <= deaths)
    {
        let help = "use `then: restart`, or add a second consumer";
        let message = match deaths {
            1 => "no consumer is left after this crash".to_owned(),
            deaths => format!("no consumer is left after {deaths} crashes"),
        };
        scene.report_with_help(Rule::NobodyLeft, &route.key("then"), message, help.to_owned());
    }
}

/// All of its processes have to come to one event, and two at least.
fn barrier(scene: &mut Scene, route: &Route, spec: &BarrierSpec) {
    let when = route.key("when");
    let mut processes = trigger(scene, &when, &spec.when).map_or(0, |first| first.count);
    for (index, name) in spec.with.iter().enumerate() {
        let route = route.key("with").item(index);
        if spec.when.worker == *name || spec.with[..index].contains(name) {
            scene.report(Rule::DuplicateItem, &route, format!("duplicate worker `{name}`"));
        }
        let Some(other) = scene.known_worker(&route, name) else { return };
        if !scene.is_started(name) {
            let message =
                format!("worker `{name}` is never started, so it cannot reach the barrier");
            scene.report(Rule::NeverStarted, &route, message);
        }
        passes(scene, &route, other.role, spec.when.point);
        processes = processes.saturating_add(other.count);
    }
    let known = scene.worker(&spec.when.worker).is_some();
    if known && processes < 2 {
        let message = "a barrier needs at least two processes".to_owned();
        let help = "add workers under `with`, or increase `count`".to_owned();
        scene.report_with_help(Rule::BarrierNeverMeets, route, message, help);
    }
    if matches!(spec.when.event, EventRef::Arrival(_)) {
        let message = "`arrival` can select a different event in each process".to_owned();
        let help = "select the event by `ordinal`".to_owned();
        scene.report_with_help(Rule::BarrierNeverMeets, &when.key("event"), message, help);
    }
    if spec.when.times.is_some() {
        let message = "a barrier does not support `times`".to_owned();
        let help = "add a separate barrier for each event".to_owned();
        scene.report_with_help(Rule::BarrierNeverMeets, &when.key("times"), message, help);
    }
    if spec.when.point == Point::AckVisible {
        let message = "only one process can reach `ack_visible` for an event".to_owned();
        let help = "use a failpoint before the ACK".to_owned();
        scene.report_with_help(Rule::BarrierNeverMeets, &when.key("point"), message, help);
    }
}

fn cut(scene: &mut Scene, route: &Route, spec: &CutSpec) {
    let begins = route.key("begins");
    match &spec.begins {
        Begin::At(when) => drop(trigger(scene, &begins.key("at"), when)),
        Begin::InPhase(name) => phase(scene, &begins.key("in_phase"), name),
    }
    if spec.lasts == Time::Ms(0) {
        scene.report(Rule::OutOfBounds, &route.key("lasts"), "`lasts` must be greater than zero");
    }
    if let HowCut::Slow(Pace { bytes_per_s, piece_bytes }) = spec.how
        && (bytes_per_s == 0 || piece_bytes == 0)
    {
        let message = "`bytes_per_s` and `piece_bytes` must be positive; use `silent` to block all";
        scene.report(Rule::OutOfBounds, &route.key("how"), message);
    }
}

fn restart(scene: &mut Scene, route: &Route, spec: &RestartSpec) {
    phase(scene, &route.key("in_phase"), &spec.in_phase);
    if let Some(at) = &spec.at {
        over_frame(scene, route, spec.target, &at.severed(&spec.id));
        if spec.alone_for.is_some() {
            let message = "`at` and `alone_for` both set when the server goes down";
            let help = "remove `at` or `alone_for`".to_owned();
            scene.report_with_help(Rule::OutOfBounds, &route.key("alone_for"), message, help);
        }
    }
    if spec.down_for == Time::Ms(0) {
        let message = "`down_for` must be greater than zero";
        scene.report(Rule::OutOfBounds, &route.key("down_for"), message);
    }
    let is_alone = spec.target.is(ServerKind::Postgres) || scene.scenario.topology.nodes == 1;
    if spec.alone_for.is_some() && is_alone {
        let help = "add `nodes: 3` to the topology, or remove `alone_for`".to_owned();
        let message =
            format!("`alone_for` requires more than one {} node", wire_name(&spec.target));
        scene.report_with_help(Rule::NobodyLeft, &route.key("alone_for"), message, help);
    }
}

fn swap(scene: &mut Scene, route: &Route, spec: &SwapSpec) {
    phase(scene, &route.key("in_phase"), &spec.in_phase);
    let is_database = spec.target.is(ServerKind::Postgres);
    if let Some(at) = &spec.at {
        over_frame(scene, route, spec.target, &at.severed(&spec.id));
        if is_database {
            let message =
                "a database `swap` does not support `at`: no worker is connected during it";
            let help = "remove `at`, or use a `restart` fault".to_owned();
            scene.report_with_help(Rule::OutOfBounds, &route.key("at"), message, help);
        }
    }
    if is_database && spec.to == End::Old {
        let message =
            "`to: old` is not supported for the database: PostgreSQL can only be upgraded";
        let help = "use `to: new`".to_owned();
        scene.report_with_help(Rule::OutOfBounds, &route.key("to"), message, help);
    }
    if spec.down_for == Time::Ms(0) {
        let message = "`down_for` must be greater than zero";
        scene.report(Rule::OutOfBounds, &route.key("down_for"), message);
    }
    if spec.how == HowDown::Paused {
        let help = "use `stopped` or `killed`".to_owned();
        let message = "`swap` does not support `how: paused`: the old server must exit before the \
                       new version can open its data";
        scene.report_with_help(Rule::OutOfBounds, &route.key("how"), message, help);
    }
}

/// A server goes down over one of its own frames, and at no other time.
fn over_frame(scene: &mut Scene, route: &Route, target: Server, over: &FrameSpec) {
    let at = route.key("at");
    frame(scene, &at, over, scene.brokers());
    for server in over.frame.keys().filter(|server| !target.is(**server)) {
        let message = format!("{server} is not the target of this fault");
        scene.report(Rule::UnknownFrame, &at.key("frame").key(&server.to_string()), message);
    }
    if over.which == Which::Every {
        let (message, help) = ("`at` must select a single frame", "use `event` or `nth`");
        scene.report_with_help(Rule::OutOfBounds, &at.key("which"), message, help.to_owned());
    }
}

/// Each broker has to have the frame, or else the database.
pub(super) fn frame(scene: &mut Scene, route: &Route, spec: &FrameSpec, brokers: &[BrokerKind]) {
    let names = route.key("frame");
    for (server, name) in &spec.frame {
        let kinds = crate::wire::kinds(*server);
        if !kinds.contains(name) {
            let message = format!("unknown {server} frame `{name}`");
            let help = suggest(name, kinds.iter().map(String::as_str));
            scene.report_with_help(
                Rule::UnknownFrame,
                &names.key(&server.to_string()),
                message,
                help,
            );
        } else if let FrameAction::Error(error) = spec.action
            && (error.server() != *server || !error.requests().contains(&name.as_str()))
        {
            let message = format!("{server} does not respond to `{name}` with {error}");
            let help =
                format!("use the {} frame {}", error.server(), error.requests().join(" or "));
            scene.report_with_help(Rule::UnknownFrame, &route.key("action"), message, help);
        } else if spec.action == FrameAction::Forget
            && !crate::wire::answered(*server).contains(name)
        {
            let message = format!("the proxy cannot simulate a {server} response to `{name}`");
            scene.report(Rule::UnknownFrame, &names.key(&server.to_string()), message);
        }
    }
    for broker in brokers {
        let has = |server: ServerKind| spec.frame.contains_key(&server);
        if !has((*broker).into()) && !has(ServerKind::Postgres) {
            let message = format!("no frame is specified for {broker}");
            scene.report(Rule::UnknownFrame, &names, message);
        }
    }
    if let Some((key, message)) = frame_conflict(spec) {
        scene.report(Rule::OutOfBounds, &route.key(key), message);
    }
    if let Some(ordinal) = spec.which.event() {
        event(scene, &route.key("which"), EventRef::Ordinal(ordinal));
    }
    let Some(worker) = scene.known_worker(&route.key("worker"), &spec.worker) else { return };
    if !scene.is_started(&spec.worker) {
        let message =
            format!("worker `{}` is never started, so it has no connections", spec.worker);
        scene.report(Rule::NeverStarted, &route.key("worker"), message);
    }
    let can_hand_over = worker.role == Role::Consumer
        && worker.program.is_some()
        && spec.frame.keys().eq([&ServerKind::Postgres])
        && spec.which.event().is_some()
        && spec.then.is_none();
    if spec.action == FrameAction::HandOver && !can_hand_over {
        let message = "`hand_over` requires a black-box consumer, a `postgres` frame of an event, \
                       and no `then`";
        scene.report(Rule::WrongForRole, &route.key("action"), message);
    }
    if spec.then == Some(AfterFrame::Restart)
        && worker.program.is_none()
        && !spec.action.parts()
        && spec.action != FrameAction::Terminate
    {
        passes(scene, &route.key("then"), worker.role, Point::AckReturned);
    }
}

/// The key of a frame fault that cannot work as written, and why.
fn frame_conflict(spec: &FrameSpec) -> Option<(&'static str, &'static str)> {
    match (spec.which, spec.action) {
        (
            Which::Nth(0)
            | Which::Since(Since { nth: 0, .. })
            | Which::During(Since { nth: 0, .. }),
            _,
        ) => Some(("which", "`nth` must be at least 1")),
        (_, FrameAction::Delay(Time::Ms(0))) => {
            Some(("action", "`delay` must be greater than zero"))
        }
        (_, action) if action.holds() && spec.then.is_none() => {
            Some(("action", "this action lasts until the worker exits: add `then: restart`"))
        }
        (_, action) if !action.holds() && spec.held_for.is_some() => {
            Some(("held_for", "`held_for` requires `action: hold` or `action: swallow`"))
        }
        (_, action) if action.parts() && spec.then.is_none() => {
            Some(("action", "this action only disconnects the worker: add `then: restart`"))
        }
        (Which::Every, FrameAction::Terminate) => {
            Some(("which", "`terminate` needs a single frame: use `event` or `nth`"))
        }
        (_, FrameAction::Terminate) if spec.then.is_none() => {
            Some(("action", "this action ends the worker: add `then: restart`"))
        }
        _ => None,
    }
}

/// The broker has to be able to do it, and on something.
fn admin(scene: &mut Scene, route: &Route, spec: &AdminSpec) {
    phase(scene, &route.key("after"), &spec.after);
    let partitions = match spec.topic {
        TopicRole::Source => scene.scenario.topology.partitions,
        TopicRole::DeadLetter => scene.scenario.topology.dead_letter_partitions(),
        TopicRole::Retry => 1,
    };
    let cannot = match spec.action {
        AdminAction::UnloadAndTrim => Some((
            BrokerKind::Kafka,
            "Kafka cannot unload a topic, and its retention does not depend on consumers",
        )),
        AdminAction::RaiseFeatures => {
            Some((BrokerKind::Pulsar, "Pulsar has no feature levels to raise"))
        }
        AdminAction::Compact if !scene.scenario.topology.is_compacted() => Some((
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
    if let Some((broker, message)) = cannot.filter(|(broker, _)| scene.brokers().contains(broker)) {
        let help = format!("remove {broker} from `brokers`");
        scene.report_with_help(Rule::BrokerCannot, &route.key("action"), message, help);
    }
    if spec.topic == TopicRole::DeadLetter && scene.scenario.topology.dead_letter.is_none() {
        scene.report(Rule::NoDeadLetterTopic, &route.key("topic"), "the topology has no DLQ topic");
    }
    if spec.topic == TopicRole::Retry && !scene.puts_off() {
        let message = "no handler sends events to the retry topic";
        scene.report(Rule::NothingToExamine, &route.key("topic"), message);
    }
}

fn trigger<'a>(
    scene: &mut Scene<'a>,
    route: &Route,
    when: &PointTrigger,
) -> Option<&'a WorkerSpec> {
    event(scene, &route.key("event"), when.event);
    if let Some(times) = when.times {
        let why = "use fewer injections: each one needs its own receipt";
        let bound = Bound { of: "times", least: 2, most: 64, why };
        bounds::keep(scene, &route.key("times"), times.into(), &bound);
    }
    let spec = scene.known_worker(&route.key("worker"), &when.worker)?;
    if !scene.is_started(&when.worker) {
        let message = format!("the fault targets worker `{}`, which is never started", when.worker);
        scene.report(Rule::NeverStarted, &route.key("worker"), message);
    }
    passes(scene, &route.key("point"), spec.role, when.point);
    Some(spec)
}

/// The workload has to have the event. Arrivals may be more: an event can come again.
pub(super) fn event(scene: &mut Scene, route: &Route, event: EventRef) {
    let events = scene.scenario.workload.events;
    let deliveries = scene.scenario.limits.deliveries;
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
    scene.report_with_help(Rule::UnknownEvent, &route.key(key), message, help);
}

/// A worker has to pass the point.
pub(super) fn passes(scene: &mut Scene, route: &Route, role: Role, point: Point) {
    use Point::{AckReturned, AckVisible, BeforeAck, OutboxPublished, Received, Redriven};
    use Point::{BeforeEffect, EffectCommitted, InTransaction};
    let passes = match role {
        Role::Producer | Role::Reconciler => false,
        Role::Application => matches!(point, BeforeEffect | InTransaction | EffectCommitted),
        Role::Relay => point == OutboxPublished,
        Role::Consumer => !matches!(point, Redriven | OutboxPublished),
        Role::Redriver => {
            matches!(point, Received | Redriven | BeforeAck | AckReturned | AckVisible)
        }
    };
    if !passes {
        scene.report(Rule::PointNotPassed, route, format!("role `{role}` never reaches `{point}`"));
    }
}

fn withhold(scene: &mut Scene, route: &Route, spec: &WithholdSpec) {
    if let Some(name) = &spec.heal_in {
        phase(scene, &route.key("heal_in"), name);
    }
    let piece = route.key("piece");
    let no_group = "cannot withhold a Kafka group: messages are retained whether or not it exists";
    let (presence, key, refused, why) = match (spec.piece, &scene.scenario.topology.dead_letter) {
        (Piece::Subscription, _) if spec.heal_in.is_some() => {
            let message = "`heal_in` does not apply: the first consumer creates the subscription";
            let (at, help) = (route.key("heal_in"), String::from("remove `heal_in`"));
            return scene.report_with_help(Rule::WithheldButCreated, &at, message, help);
        }
        (Piece::Subscription, _) => return,
        (_, None) => {
            let message = "`withhold` requires a DLQ topic in the topology";
            return scene.report(Rule::NoDeadLetterTopic, &piece, message);
        }
        (Piece::DeadLetterSubscription, Some(topology)) => {
            (topology.subscription, "subscription", BrokerKind::Kafka, no_group)
        }
        (Piece::DeadLetterTopic, Some(topology)) => (
            topology.topic,
            "topic",
            BrokerKind::Pulsar,
            "cannot withhold a Pulsar topic: it is auto-created for its first producer",
        ),
    };
    if presence == Presence::Created {
        let message = "the topology creates the resource that this fault withholds";
        let help = format!("set `{key}: absent` under `topology.dead_letter`");
        scene.report_with_help(Rule::WithheldButCreated, &piece, message, help);
    }
    if scene.brokers().contains(&refused) {
        let help = format!("remove {refused} from `brokers`");
        scene.report_with_help(Rule::BrokerCannot, &piece, why, help);
    }
}

/// A phase that has to exist.
pub(super) fn phase(scene: &mut Scene, route: &Route, name: &str) {
    let names = || scene.scenario.phases.iter().map(|phase| phase.value.name.as_str());
    if !names().any(|known| known == name) {
        let help = suggest(name, names());
        scene.report_with_help(Rule::UnknownPhase, route, format!("unknown phase `{name}`"), help);
    }
}
