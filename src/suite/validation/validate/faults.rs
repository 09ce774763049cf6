//! Validates a scenario's `faults`: each needs a trigger that can fire, a target that exists, and
//! support from every broker of the scenario.

use std::collections::BTreeSet;

use super::bounds::Bounds;
use super::events::{validate_event, validate_failpoint};
use super::frames::{validate_downtime_frame, validate_frame, validate_outage};
use super::{chaos, http, interaction, stalls};
use crate::checks::spec::admin::{AdminAction, AdminSpec};
use crate::checks::spec::barrier::BarrierSpec;
use crate::checks::spec::cut::{Bandwidth, CutSpec, CutTrigger, NetworkFault};
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::freeze::FreezeSpec;
use crate::checks::spec::kill::AfterKill;
use crate::checks::spec::restart::{RestartSpec, RestartTarget, ShutdownMode, Takedown};
use crate::checks::spec::stall::StallSpec;
use crate::checks::spec::swap::{SwapSpec, UpgradeSide};
use crate::checks::spec::withhold::{WithheldResource, WithholdSpec};
use crate::checks::spec::{EventRef, FailpointTrigger, FaultSpec};
use crate::evidence::event::FollowUp;
use crate::names::{BrokerKind, Failpoint, Role, ServerKind, TopicRole, serialized_name};
use crate::suite::definition::model::{ResourcePresence, WorkerSpec};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

const NO_FEATURES: &str = "Pulsar has no feature levels to raise";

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
            FaultSpec::Http(spec) => http::validate_fault(validator, &route, spec),
            FaultSpec::Interaction(spec) => interaction::validate(validator, &route, spec),
            FaultSpec::Republish(spec) => {
                super::program::validate_republish(validator, &route, spec)
            }
            FaultSpec::RollingRestart(spec) => {
                super::program::validate_rolling_restart(validator, &route, spec)
            }
            FaultSpec::Skew(spec) => {
                validator.require_worker(&route.key("worker"), &spec.worker);
            }
            FaultSpec::Admin(spec) => validate_admin(validator, &route, spec),
            FaultSpec::Outage(spec) => {
                validate_outage(validator, &route, spec);
                require_nonzero_time(validator, &route, "lasts", spec.lasts);
                if spec.then.is_some() {
                    require_service(validator, &route.key("then"), &spec.at.worker);
                }
            }
            FaultSpec::Handover(spec) => {
                validator.require_phase(&route.key("after"), &spec.after);
                if validator.require_worker(&route.key("worker"), &spec.worker).is_some() {
                    require_service(validator, &route.key("worker"), &spec.worker);
                }
            }
        }
    }
}

/// An unknown worker is reported elsewhere.
fn require_service(validator: &mut Validator, route: &YamlPath, name: &str) {
    let Some(worker) = validator.worker(name) else { return };
    if worker.role != Role::Consumer || worker.program.is_none() {
        let message = format!("worker `{name}` must be a consumer with a `program`");
        validator.report(Rule::WrongForRole, route, message);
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
        validate_downtime_frame(
            validator,
            &route.key("at"),
            spec.target.server(),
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
        spec.target == RestartTarget::Database || validator.scenario.topology.nodes == 1;
    let key = if spec.last_in_sync { "last_in_sync" } else { "alone_for" };
    let takes_others = spec.count.is_some() || spec.target == RestartTarget::AllNodes;
    if spec.freezes_followers() && is_single_node {
        let target = serialized_name(&spec.target);
        let message = format!("`{key}` requires more than one {target} node");
        let help = format!("add `nodes: 3` to the topology, or remove `{key}`");
        validator.report_with_help(Rule::NobodyLeft, &route.key(key), message, help);
    } else if spec.freezes_followers() && validator.runs_on(BrokerKind::Pulsar) {
        let message = format!("`{key}` freezes followers, which a Pulsar broker does not have");
        let help = format!("remove `{key}`, or use `brokers: [kafka]`");
        validator.report_with_help(Rule::BrokerCannot, &route.key(key), message, help);
    } else if spec.last_in_sync && validator.scenario.topology.nodes < 3 {
        let message = "`last_in_sync` pauses one node, and needs two more for the controllers";
        validator.report_with_help(Rule::NobodyLeft, &route.key(key), message, "use `nodes: 3`");
    } else if spec.freezes_followers() && takes_others
        || spec.last_in_sync && spec.alone_for.is_some()
    {
        let message = format!("`{key}` takes down only the leader");
        let help = "use `target: broker`, and only one of `alone_for`, `last_in_sync` and `count`";
        validator.report_with_help(Rule::OutOfBounds, &route.key(key), message, help);
    }
    validate_restarted_nodes(validator, route, spec);
}

/// Only a Pulsar cluster has several roles, and can isolate a node.
fn validate_restarted_nodes(validator: &mut Validator, route: &YamlPath, spec: &RestartSpec) {
    if spec.target == RestartTarget::Coordinator {
        let is_cluster =
            validator.scenario.topology.nodes > 1 && !validator.runs_on(BrokerKind::Pulsar);
        let has_other_key = spec.count.is_some() || spec.freezes_followers();
        if !is_cluster || has_other_key || spec.how == Takedown::Isolated {
            let message =
                "`target: coordinator` stops, kills or pauses one node of a Kafka cluster";
            let help = "use `brokers: [kafka]` and `nodes: 3`, without `count` or `alone_for`";
            validator.report_with_help(Rule::BrokerCannot, &route.key("target"), message, help);
        }
        return;
    }
    if spec.target == RestartTarget::AllNodes {
        if spec.count.is_some() || spec.how == Takedown::Isolated {
            let message = "`target: all_nodes` takes neither `count` nor `how: isolated`";
            validator.report(Rule::OutOfBounds, &route.key("target"), message);
        }
        return;
    }
    let (key, written) = match (spec.target, spec.how, spec.count) {
        (RestartTarget::Bookie | RestartTarget::Zookeeper, ..) => {
            ("target", format!("`target: {}`", serialized_name(&spec.target)))
        }
        (_, Takedown::Isolated, _) => ("how", String::from("`how: isolated`")),
        (_, _, Some(_)) => ("count", String::from("`count`")),
        _ => return,
    };
    let Some(role) = spec.target.node_role() else {
        let message = format!("{written} does not apply to the database");
        let help = "use it only with a node of a cluster";
        return validator.report_with_help(Rule::OutOfBounds, &route.key(key), message, help);
    };
    if (key == "count" || validator.require_pulsar_cluster(&route.key(key), &written))
        && let Some(count) = spec.count
    {
        let max = role.count(validator.scenario.topology.nodes).into();
        let help = "the cluster has no more nodes of this kind";
        let bounds = Bounds { label: "count", min: 1, max, help };
        bounds.enforce(validator, &route.key("count"), count.into());
    }
}

impl Validator<'_> {
    /// Reports a problem, and returns false, unless the scenario runs only on a Pulsar cluster.
    pub(super) fn require_pulsar_cluster(&mut self, route: &YamlPath, written: &str) -> bool {
        let is_cluster = self.scenario.topology.nodes > 1 && !self.runs_on(BrokerKind::Kafka);
        if !is_cluster {
            let message = format!("{written} requires a Pulsar cluster");
            let help = "use `brokers: [pulsar]`, and `nodes: 3` in `topology`";
            self.report_with_help(Rule::BrokerCannot, route, message, help);
        }
        is_cluster
    }
}

fn validate_swap(validator: &mut Validator, route: &YamlPath, spec: &SwapSpec) {
    validator.require_phase(&route.key("in_phase"), &spec.in_phase);
    let is_database = spec.target.matches(ServerKind::Postgres);
    if let Some(trigger) = &spec.at {
        validate_downtime_frame(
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
    if spec.then.contains(&FollowUp::RaiseFeatures) {
        reject_broker(validator, &route.key("then"), BrokerKind::Pulsar, NO_FEATURES);
    }
    require_nonzero_time(validator, route, "down_for", spec.down_for);
    if spec.how == ShutdownMode::Paused {
        let message = "`swap` does not support `how: paused`: the old server must exit before the \
                       new version can open its data";
        let help = "use `stopped` or `killed`";
        validator.report_with_help(Rule::OutOfBounds, &route.key("how"), message, help);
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
        AdminAction::RaiseFeatures => Some((BrokerKind::Pulsar, NO_FEATURES)),
        AdminAction::Compact if !topology.is_compacted() => Some((
            BrokerKind::Kafka,
            "Kafka compaction requires the topic setting `cleanup.policy: compact`",
        )),
        AdminAction::TerminateTopic => Some((BrokerKind::Kafka, "Kafka cannot terminate a topic")),
        AdminAction::AddPartition if partitions == 1 => {
            Some((BrokerKind::Pulsar, "Pulsar cannot add a partition to a non-partitioned topic"))
        }
        AdminAction::MoveTopic | AdminAction::MoveTopicBack => {
            let written = format!("`{}`", serialized_name(&spec.action));
            validator.require_pulsar_cluster(&route.key("action"), &written);
            None
        }
        AdminAction::Compact
        | AdminAction::AddPartition
        | AdminAction::DeleteRecords
        | AdminAction::Rewind => None,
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
