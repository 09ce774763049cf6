//! Builds the `start` message, which has the settings and the work of a protocol worker.
//! Workers get only proxy addresses, because faults are injected at the proxy.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::spec::{EventRef, FaultSpec};
use crate::evidence::event::Process;
use crate::names::{BrokerKind, Properties, Role};
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::{feed, workload};
use crate::run::worker::outbox;
use crate::run::worker::protocol::{
    ArmedFailpoint, BehaviourRule, BehaviourTable, BrokerAddress, DatabaseAddress,
    DeadLetterConfig, OutboxConfig, ProviderAddress, RedriveConfig, SourceConfig, StartMessage,
    TargetConfig, WorkItem,
};
use crate::servers::brokers::UnitNames;
use crate::servers::effects::postgres::outbox::outbox_table_name;
use crate::suite::definition::handler::rules_matching_event;
use crate::suite::definition::model::{SubscriptionType, WorkerSpec};
use crate::suite::definition::vocabulary::PATTERN_WITHOUT_DATABASE;

pub(super) fn build(
    context: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    process: &Process,
) -> StartMessage {
    with_workload(context, name, spec, process, work_items(context, name, spec, process))
}

pub(crate) fn with_workload(
    context: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    process: &Process,
    items: Vec<WorkItem>,
) -> StartMessage {
    let destination = context.destination_or_default(Some(spec));
    // The database shows this name, so it must identify the unit.
    let qualified_name = format!("{}.{}", context.short, process.worker);
    StartMessage {
        worker: qualified_name.clone(),
        incarnation: process.incarnation,
        role: spec.role,
        pattern: spec.pattern.clone(),
        broker: BrokerAddress { kind: context.unit.broker, url: context.broker_url() },
        database: needs_database(spec).then(|| DatabaseAddress {
            url: context.postgres().worker_url(context.database.first_node().link.port()),
            schema: context.postgres().schema().to_owned(),
        }),
        provider: provider(context, spec),
        source: source(context, spec, &destination),
        target: target(&context.names, spec),
        dead_letter: spec.dead_letter.as_ref().map(|policy| DeadLetterConfig {
            topic: context.names.dead_letter.clone(),
            mode: policy.mode,
            max_deliveries: policy.max_deliveries,
            on_failure: policy.on_failure,
        }),
        options: client_options(&context.unit, spec, &qualified_name),
        behaviour: behaviour(&context.unit, spec),
        armed: armed_failpoints(&context.unit, context.progress(), name),
        workload: items,
        redrive: spec.redrive.as_ref().map(|redrive| RedriveConfig {
            id: workload::REDRIVE_ID.to_owned(),
            pilot: redrive.pilot,
            rate_per_s: redrive.rate_per_s,
        }),
        outbox: outbox::owner(&context.unit, name)
            .map(|owner| OutboxConfig { table: outbox_table_name(owner) }),
    }
}

/// The pattern without a database is deliberately faulty: it counts failures in memory.
fn needs_database(spec: &WorkerSpec) -> bool {
    spec.role != Role::Producer && spec.pattern.as_deref() != Some(PATTERN_WITHOUT_DATABASE)
}

fn work_items(
    context: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    process: &Process,
) -> Vec<WorkItem> {
    match spec.role {
        Role::Producer if feed::streams_to(context, spec) => Vec::new(),
        Role::Producer => feed::all_items(context, spec),
        Role::Application => outbox::assigned_items(
            &context.unit,
            context.progress(),
            name,
            process,
            feed::all_items(context, spec),
        ),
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

fn target(names: &UnitNames, spec: &WorkerSpec) -> Option<TargetConfig> {
    match spec.role {
        Role::Consumer | Role::Reconciler => None,
        Role::Producer | Role::Redriver | Role::Application | Role::Relay => {
            Some(TargetConfig { topic: names.source.clone() })
        }
    }
}

/// The worker's options for this broker, with the placeholder `{worker}` filled in.
fn client_options(unit: &Unit, spec: &WorkerSpec, qualified_name: &str) -> Properties {
    let options = spec.options.get(&unit.broker).into_iter().flatten();
    options.map(|(key, value)| (key.clone(), value.replace("{worker}", qualified_name))).collect()
}

/// The handler rules of each event that has any.
fn behaviour(unit: &Unit, spec: &WorkerSpec) -> BehaviourTable {
    let workload = &unit.workload;
    let selected: BTreeSet<u32> =
        spec.handler.iter().flat_map(|rule| rule.of.ordinals(workload, workload.events)).collect();
    let mut events = BTreeMap::new();
    for ordinal in selected {
        for id in workload::possible_ids(unit, ordinal) {
            let rules = rules_matching_event(&spec.handler, ordinal, workload);
            let rules: Vec<_> = rules.map(BehaviourRule::from_handler_rule).collect();
            if !rules.is_empty() {
                events.insert(id, rules);
            }
        }
    }
    BehaviourTable { events }
}

/// The failpoints at which this worker must pause, for the faults that are still pending.
fn armed_failpoints(unit: &Unit, progress: &UnitProgress, name: &str) -> Vec<ArmedFailpoint> {
    let faults = unit.faults.iter();
    faults
        .filter(|fault| match fault {
            // After its trigger, a barrier still waits for the other processes.
            FaultSpec::Barrier(_) => !progress.is_fault_finished(fault.id()),
            _ => !progress.is_triggered(fault.id()),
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
