//! The topics and groups of a unit's services, as their traffic shows them. It applies to units
//! with the `state` check, and `try` completes its settings from the record that it writes.

mod creation;
pub(crate) mod error_paths;
pub(super) mod internal;
pub(crate) mod leaders;
mod leases;
mod pattern;
mod requests;
pub(super) mod spelling;
pub(super) mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use self::spelling::{group_setting, topic_setting};
use self::usage::{Usage, Write};
use super::pipeline::is_fed_by_services;
use super::stored_offsets;
use crate::evidence::History;
use crate::evidence::event::names::{ReadTopic, UsedNames, WrittenTopic};
use crate::evidence::event::{Event, Process};
use crate::host::env::EnvError;
use crate::names::event_id::ordinal_of;
use crate::names::{Role, TopicRole};
use crate::plan::Unit;
use crate::run::unit::activity::Stopwatch;
use crate::run::unit::confinement::confine;
use crate::run::unit::context::UnitContext;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::servers::brokers::UnitNames;
use crate::servers::effects::EffectSource;
use crate::servers::proxy::UnitConnections;

#[derive(Debug, Default)]
pub(crate) struct TopicUse {
    state: Mutex<State>,
    created: creation::Created,
}

#[derive(Debug, Default)]
struct State {
    by_worker: BTreeMap<String, Usage>,
    /// The processes that have been sent a message.
    receivers: BTreeSet<Process>,
    lookups: BTreeMap<String, Lookup>,
    /// Since the last new name.
    since_change: Option<Stopwatch>,
    /// The topics that the fault-free runs wrote, as settings. `None` in those runs.
    usual_writes: Option<BTreeSet<String>>,
}

/// The first request for a topic.
#[derive(Debug, Clone, Copy)]
struct Lookup {
    since: Stopwatch,
    /// Whether the topic is undeclared, and only a delivery made the service ask for it.
    is_for_publish: bool,
    /// Whether the runner has seen it on the broker.
    exists: bool,
}

fn state_of(supervisor: &SupervisorState) -> MutexGuard<'_, State> {
    supervisor.topics.state.lock()
}

fn is_existing_cluster(context: &UnitContext) -> bool {
    context.unit.server.cluster_file.is_some()
}

fn manages_topics(context: &UnitContext) -> bool {
    context.unit.state_check().is_some()
}

/// Whether discovery learns the service's names from this unit, which has its broker to itself.
/// On an existing cluster it does not, and can use only its own names.
pub(super) fn is_discovery(unit: &Unit) -> bool {
    unit.state_check().is_some_and(|check| check.is_discovery)
}

/// Whether no input topic is given, and the service does not read the generated one.
pub(super) fn seeks_input(context: &UnitContext) -> bool {
    is_discovery(&context.unit)
        && !context.unit.takes_requests()
        && context.unit.services().all(|service| service.topics.is_empty())
        && collect_at_source(context, Usage::reads)
            .iter()
            .all(|read| read.topic != context.names.source)
}

pub(super) fn has_looked_up_source(names: &UnitNames, supervisor: &SupervisorState) -> bool {
    state_of(supervisor).lookups.contains_key(&names.source)
}

/// Addresses a topic as the source of a unit without groups.
fn address_of(context: &UnitContext, topic: &str) -> UnitNames {
    UnitNames { source: topic.to_owned(), destinations: BTreeMap::new(), ..context.names.clone() }
}

pub(crate) fn attach(context: &Arc<UnitContext>, broker: &UnitConnections) {
    if context.unit.state_check().is_some() && context.unit.services().next().is_some() {
        broker.set_adapter(Arc::new(requests::UnitAdapter(Arc::downgrade(context))));
        confine(context);
    }
}

/// Must precede the start of a Compose project, whose jobs may use or create the same topics.
pub(super) async fn prepare(context: &UnitContext, references: &[History]) -> Result<(), EnvError> {
    if !manages_topics(context) || context.progress().halt_reason().is_some() {
        return Ok(());
    }
    if !context.unit.is_reference() {
        let records = references.iter().flat_map(History::used_names);
        let written = records.flat_map(|used| &used.written).map(|write| write.topic.clone());
        state_of(context.supervisor()).usual_writes = Some(written.collect());
    }
    creation::create_project_topics(context).await?;
    if super::compose::of(context).is_some() {
        // A job would give the declared topics other partitions than the scenario has.
        context.topic_source().provision().await?;
    }
    error_paths::commit_initial_offsets(context, references).await
}

/// Returns whether it is the first delivery to that process.
pub(super) fn note_delivery(supervisor: &SupervisorState, process: &Process) -> bool {
    state_of(supervisor).receivers.insert(process.clone())
}

/// Collects something from the usage of each consumer and relay.
pub(super) fn collect<T>(context: &UnitContext, select: impl Fn(&Usage) -> Vec<T>) -> Vec<T> {
    collect_among(context, |_| true, select)
}

fn collect_among<T>(
    context: &UnitContext,
    is_wanted: impl Fn(&str) -> bool,
    select: impl Fn(&Usage) -> Vec<T>,
) -> Vec<T> {
    let is_handler = |worker: &str| {
        let role = context.unit.workers.get(worker).map(|spec| spec.role);
        matches!(role, Some(Role::Consumer | Role::Relay)) && is_wanted(worker)
    };
    let state = state_of(context.supervisor());
    let handlers = state.by_worker.iter().filter(|(worker, _)| is_handler(worker));
    handlers.flat_map(|(_, usage)| select(usage)).collect()
}

pub(super) fn reads(context: &UnitContext) -> Vec<ReadTopic> {
    collect(context, Usage::reads)
}

/// The same as [`collect`], for the service that is to read the workload's topic.
pub(super) fn collect_at_source<T>(
    context: &UnitContext,
    select: impl Fn(&Usage) -> Vec<T>,
) -> Vec<T> {
    collect_among(context, |worker| !is_fed_by_services(&context.unit, worker), select)
}

pub(super) fn reads_of(context: &UnitContext, worker: &str) -> Vec<ReadTopic> {
    collect_among(context, |other| other == worker, Usage::reads)
}

pub(super) fn writes(context: &UnitContext) -> Vec<Write> {
    collect(context, Usage::writes)
}

pub(super) fn since_last_new_name(supervisor: &SupervisorState) -> Option<Stopwatch> {
    state_of(supervisor).since_change
}

/// Describes the first backlog that a group of the services has in one of their further topics.
async fn find_backlog(context: &UnitContext, topic: &str) -> Option<String> {
    let readers: Vec<ReadTopic> = collect(context, |usage| {
        let mut reads = usage.reads();
        reads.retain(|read| read.topic == topic && usage.relies_on_group(read));
        reads
    });
    let names = address_of(context, topic);
    for reader in &readers {
        let Some(group) = &reader.group else { continue };
        match stored_offsets::backlog(context, &names, TopicRole::Source, group).await {
            Ok(0) => {}
            Ok(backlog) => {
                let group = group_setting(context, group);
                let topic = topic_setting(context, topic);
                return Some(format!("{group} has a backlog of {backlog} messages in {topic}"));
            }
            Err(error) => return Some(error.to_string()),
        }
    }
    None
}

/// A topic that does not exist, although the service has wanted to publish to it for this long.
pub(super) async fn missing_output(context: &UnitContext, wanted_for: Duration) -> Option<String> {
    if manages_topics(context) && creation::is_automatic(context) {
        return None;
    }
    let lookups = state_of(context.supervisor()).lookups.clone();
    let reads = reads(context);
    for (topic, lookup) in lookups {
        let is_due = lookup.is_for_publish && lookup.since.unstarved(context) >= wanted_for;
        if !is_due || lookup.exists || reads.iter().any(|read| read.topic == topic) {
            continue;
        }
        let names = address_of(context, &topic);
        if !context.broker.counts(&names, TopicRole::Source).await.ok()?.exists {
            return Some(topic_setting(context, &topic));
        }
        state_of(context.supervisor()).lookups.insert(topic, Lookup { exists: true, ..lookup });
    }
    None
}

/// Records the names, and removes what the next unit must not find.
pub(super) async fn release(context: &UnitContext) {
    let by_worker = std::mem::take(&mut state_of(context.supervisor()).by_worker);
    for (worker, usage) in by_worker {
        context.recorder.record(Event::UsedNames(to_record(context, worker, &usage)));
    }
    if manages_topics(context) {
        creation::remove_all(context).await;
    }
}

fn to_record(context: &UnitContext, worker: String, usage: &Usage) -> UsedNames {
    let read = usage.reads().into_iter().map(|read| ReadTopic {
        topic: topic_setting(context, &read.topic),
        group: read.group.as_ref().map(|group| group_setting(context, group)),
    });
    let written = usage.writes().into_iter().map(|write| {
        let ordinals: Vec<u32> = write.events.iter().filter_map(|id| ordinal_of(id)).collect();
        let has_events = !ordinals.is_empty();
        let poison = &context.unit.workload.poison;
        WrittenTopic {
            topic: topic_setting(context, &write.topic),
            has_events,
            only_poison: has_events && ordinals.iter().all(|ordinal| poison.contains(ordinal)),
            before_delivery: write.before_delivery,
            after_delivery: write.after_delivery,
            is_internal: write.is_internal && !error_paths::is_covered(context, &write.topic),
            is_compacted: write.is_compacted
                || creation::is_compacted_in_project(context, &write.topic),
        }
    });
    let share_groups = usage.share_groups.iter().map(|group| group_setting(context, group));
    UsedNames {
        worker,
        read: read.collect(),
        written: written.collect(),
        share_groups: share_groups.collect(),
    }
}
