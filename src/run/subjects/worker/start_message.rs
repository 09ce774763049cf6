//! Builds the `start` message, which tells a protocol worker what to do.
//! Workers get only proxy addresses, because faults are injected at the proxy.

use std::collections::BTreeSet;

use crate::effects::postgres::outbox::outbox_table_name;
use crate::evidence::event::Process;
use crate::names::{BrokerKind, Properties, Role};
use crate::run::context::UnitContext;
use crate::run::{feed, outbox, workload};
use crate::spec::{EventRef, FaultSpec};
use crate::suite::handler::rules_matching_event;
use crate::suite::model::{SubscriptionType, WorkerSpec};
use crate::suite::vocabulary::PATTERN_WITHOUT_DATABASE;
use crate::workers::protocol::{
    ArmedFailpoint, BehaviourRule, BehaviourTable, BrokerAddress, DatabaseAddress,
    DeadLetterConfig, OutboxConfig, ProviderAddress, RedriveConfig, SourceConfig, StartMessage,
    TargetConfig, WorkItem,
};

pub(super) fn build(
    context: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    process: &Process,
) -> StartMessage {
    let destination = spec
        .destination
        .clone()
        .or_else(|| context.unit.topology.destinations.keys().next().cloned())
        .unwrap_or_default();
    StartMessage {
        // The database shows this name, so it says whose unit it is.
        worker: format!("{}.{}", context.short, process.worker),
        incarnation: process.incarnation,
        role: spec.role,
        pattern: spec.pattern.clone(),
        broker: BrokerAddress { kind: context.unit.broker, url: context.broker_url() },
        database: needs_database(spec).then(|| DatabaseAddress {
            url: context.postgres().worker_url(context.database.first().link.port()),
            schema: context.postgres().schema().to_owned(),
        }),
        provider: provider(context, spec),
        source: source(context, spec, &destination),
        target: target(context, spec),
        dead_letter: spec.dead_letter.as_ref().map(|letter| DeadLetterConfig {
            topic: context.names.dead_letter.clone(),
            mode: letter.mode,
            max_deliveries: letter.max_deliveries,
            on_failure: letter.on_failure,
        }),
        options: options(context, spec, process),
        behaviour: behaviour(context, spec),
        armed: armed(context, name),
        workload: workload(context, name, spec, process),
        redrive: spec.redrive.as_ref().map(|redrive| RedriveConfig {
            id: workload::REDRIVE_ID.to_owned(),
            pilot: redrive.pilot,
            rate_per_s: redrive.rate_per_s,
        }),
        outbox: outbox::of(context, name).map(|of| OutboxConfig { table: outbox_table_name(of) }),
    }
}

/// A worker that has no memory of its own counts failures in its process, which is wrong.
fn needs_database(spec: &WorkerSpec) -> bool {
    spec.role != Role::Producer && spec.pattern.as_deref() != Some(PATTERN_WITHOUT_DATABASE)
}

fn workload(
    context: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    process: &Process,
) -> Vec<WorkItem> {
    match spec.role {
        Role::Producer if feed::streams_to(context, spec) => Vec::new(),
        Role::Producer => feed::all_items(context, spec),
        Role::Application => {
            outbox::requests(context, name, process, feed::all_items(context, spec))
        }
        Role::Consumer | Role::Redriver | Role::Reconciler | Role::Relay => Vec::new(),
    }
}

fn provider(context: &UnitContext, spec: &WorkerSpec) -> Option<ProviderAddress> {
    let provider = context.provider.as_ref().filter(|_| spec.role == Role::Consumer)?;
    Some(ProviderAddress { address: format!("127.0.0.1:{}", provider.port()) })
}

fn source(context: &UnitContext, spec: &WorkerSpec, destination: &str) -> Option<SourceConfig> {
    let declared = context.unit.topology.destinations.get(destination);
    let subscription_type = match (context.unit.broker, spec.role) {
        (BrokerKind::Kafka, _) if context.unit.topology.uses_share_group(spec) => {
            Some(SubscriptionType::ShareGroup)
        }
        (BrokerKind::Kafka, _) => None,
        (BrokerKind::Pulsar, Role::Redriver) => Some(SubscriptionType::Shared),
        (BrokerKind::Pulsar, _) => declared.map(|declared| declared.subscription),
    };
    let (topic, subscription) = match spec.role {
        Role::Producer | Role::Reconciler | Role::Application | Role::Relay => return None,
        Role::Consumer => (&context.names.source, context.names.destinations.get(destination)?),
        Role::Redriver => (&context.names.dead_letter, &context.names.redriver),
    };
    Some(SourceConfig {
        topic: topic.clone(),
        subscription: subscription.clone(),
        subscription_type,
        destination: destination.to_owned(),
    })
}

fn target(context: &UnitContext, spec: &WorkerSpec) -> Option<TargetConfig> {
    match spec.role {
        Role::Consumer | Role::Reconciler => None,
        Role::Producer | Role::Redriver | Role::Application | Role::Relay => {
            Some(TargetConfig { topic: context.names.source.clone() })
        }
    }
}

/// The unit's options for this broker; `{worker}` stands for the process's own name.
fn options(context: &UnitContext, spec: &WorkerSpec, process: &Process) -> Properties {
    let own = format!("{}.{}", context.short, process.worker);
    spec.options
        .get(&context.unit.broker)
        .map(|options| {
            options
                .iter()
                .map(|(name, value)| (name.clone(), value.replace("{worker}", &own)))
                .collect()
        })
        .unwrap_or_default()
}

fn behaviour(context: &UnitContext, spec: &WorkerSpec) -> BehaviourTable {
    let workload = &context.unit.workload;
    let rules = |ordinal| {
        rules_matching_event(&spec.handler, ordinal, workload).map(BehaviourRule::from_handler_rule)
    };
    let selected: BTreeSet<u32> =
        spec.handler.iter().flat_map(|rule| rule.of.ordinals(workload, workload.events)).collect();
    let events = selected
        .into_iter()
        .flat_map(|ordinal| {
            let ids = workload::ids(&context.unit, ordinal).into_iter();
            ids.map(move |id| (id, rules(ordinal).collect::<Vec<_>>()))
        })
        .filter(|(_, rules)| !rules.is_empty())
        .collect();
    BehaviourTable { events }
}

/// Points that faults still wait for at this worker.
fn armed(context: &UnitContext, name: &str) -> Vec<ArmedFailpoint> {
    context
        .unit
        .faults
        .iter()
        .filter(|fault| match fault {
            // The others are still waited for.
            FaultSpec::Barrier(_) => !context.progress().is_fault_finished(fault.id()),
            _ => !context.progress().is_triggered(fault.id()),
        })
        .filter_map(|fault| fault.pause_for(name))
        .map(|trigger| ArmedFailpoint {
            point: trigger.point.worker_failpoint(),
            event: match trigger.event {
                EventRef::Ordinal(ordinal) => Some(workload::event_id(ordinal)),
                EventRef::Arrival(_) => None,
            },
            delivery: None,
        })
        .collect()
}
