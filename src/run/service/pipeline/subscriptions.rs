//! Creates the groups and subscriptions on the topics between services, waits until they are
//! drained, and records their final positions.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::{Mutex, MutexGuard};

use crate::evidence::History;
use crate::evidence::event::names::Consumed;
use crate::evidence::event::{Event, LogEntry, Process};
use crate::host::env::EnvError;
use crate::host::wait::PollOutcome;
use crate::names::event_id::ordinal_of;
use crate::names::{BrokerKind, Position, TopicRole};
use crate::run::faults::triggers::interaction;
use crate::run::service::{consumption, handover, provision, stall, stored_offsets, topics};
use crate::run::unit::context::UnitContext;
use crate::run::unit::waiting;
use crate::servers::brokers::{BrokerError, UnitNames};
use crate::servers::effects::topics::resolve;

#[derive(Debug, Default)]
pub(crate) struct Subscriptions(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The latest backlog, by topic and group.
    backlogs: BTreeMap<(String, String), u64>,
    /// By how much those have shrunk in all.
    acknowledged: u64,
    /// The workers that keep their position elsewhere.
    self_managed: BTreeSet<String>,
}

fn state_of(context: &UnitContext) -> MutexGuard<'_, State> {
    context.supervisor().subscriptions.0.lock()
}

/// A subscription with a group, under its names on the broker.
struct Reader<'a> {
    worker: &'a str,
    /// As in the settings.
    topic: &'a str,
    group: String,
    /// Has the topic as its source, and the group as its only destination.
    names: UnitNames,
}

fn declared_readers(context: &UnitContext) -> Vec<Reader<'_>> {
    let UnitContext { unit, names, .. } = context;
    let mut readers = Vec::new();
    for (worker, subscription) in unit.subscriptions() {
        let Some(group) = &subscription.group else { continue };
        let group = names.fill(unit, group);
        let names = UnitNames {
            source: resolve(unit, names, &subscription.topic),
            destinations: BTreeMap::from([(worker.clone(), group.clone())]),
            ..names.clone()
        };
        readers.push(Reader { worker, topic: &subscription.topic, group, names });
    }
    readers
}

/// A service can make up a group at each start, and then never uses the declared one.
fn readers_in_use(context: &UnitContext) -> Vec<Reader<'_>> {
    let mut readers = declared_readers(context);
    readers.retain(|reader| {
        let mut reads = topics::reads_of(context, reader.worker);
        reads.retain(|read| read.topic == reader.names.source);
        let uses_group = reads.iter().any(|read| read.group.as_ref() == Some(&reader.group));
        context.was_started(reader.worker) && (reads.is_empty() || uses_group)
    });
    readers
}

impl Reader<'_> {
    fn is_self_managed(&self, context: &UnitContext) -> bool {
        state_of(context).self_managed.contains(self.worker)
    }

    async fn backlog(&self, context: &UnitContext) -> Result<u64, BrokerError> {
        let backlog =
            stored_offsets::backlog(context, &self.names, TopicRole::Source, &self.group).await?;
        let mut state = state_of(context);
        let earlier = state.backlogs.insert((self.topic.to_owned(), self.group.clone()), backlog);
        state.acknowledged += earlier.unwrap_or(0).saturating_sub(backlog);
        Ok(backlog)
    }

    /// The committed messages, each with whether it is acknowledged.
    async fn messages(&self, context: &UnitContext) -> Result<Vec<(LogEntry, bool)>, BrokerError> {
        let log = context.broker.read_log(&self.names, TopicRole::Source).await?;
        let cursor = context.broker.cursor(&self.names, TopicRole::Source, &self.group).await?;
        let with_state = |entry: LogEntry| {
            let is_acknowledged = cursor.acknowledges(&entry.position);
            (entry, is_acknowledged)
        };
        Ok(log.into_iter().filter(|entry| !entry.aborted).map(with_state).collect())
    }
}

/// Starts each group in steady state, so that it misses no message that precedes its first fetch.
pub(crate) async fn prepare(context: &UnitContext, references: &[History]) -> Result<(), EnvError> {
    for consumed in references.iter().flat_map(History::consumed_inputs) {
        if consumed.is_self_managed {
            state_of(context).self_managed.insert(consumed.worker.clone());
        }
    }
    for reader in declared_readers(context) {
        let Reader { names, group, .. } = &reader;
        provision::create_topic(context, names).await?;
        match context.unit.broker {
            BrokerKind::Kafka if !reader.is_self_managed(context) => {
                // A unit that did not know the group yet may have left a member in it.
                if context.unit.has_fixed_names() {
                    handover::evict_group(context, group.clone()).await;
                }
                provision::commit_initial(context, group, &names.source).await?;
            }
            BrokerKind::Kafka | BrokerKind::Pulsar => {}
        }
    }
    Ok(())
}

/// Grows whenever a service is seen to acknowledge a message of another.
pub(crate) fn count_acknowledged(context: &UnitContext) -> u64 {
    state_of(context).acknowledged
}

pub(crate) async fn are_drained(context: &UnitContext) -> PollOutcome<()> {
    let mut observations = Vec::new();
    for reader in readers_in_use(context) {
        let Reader { worker, topic, .. } = reader;
        if reader.is_self_managed(context) {
            continue;
        }
        match reader.backlog(context).await {
            Ok(0) => {}
            Ok(_) if consumption::never_acknowledges(context, worker) => {
                state_of(context).self_managed.insert(worker.to_owned());
            }
            Ok(count) => observations
                .push(format!("`{worker}` has a backlog of {count} messages in {topic}")),
            Err(error) => return PollOutcome::NotYet(error.to_string()),
        }
    }
    if observations.is_empty() {
        return PollOutcome::Done(());
    }
    stall::note_backlog(context.supervisor(), None);
    interaction::wait_for_traffic(context).await;
    PollOutcome::NotYet(observations.join("; "))
}

/// Returns whether there was a backlog.
pub(crate) async fn wait_until_drained(context: &UnitContext) -> Result<bool, EnvError> {
    if matches!(are_drained(context).await, PollOutcome::Done(())) {
        return Ok(false);
    }
    let condition = "the topics between the services to drain";
    waiting::settle(context, condition, || are_drained(context)).await?;
    Ok(true)
}

/// The event's message among the subscriptions of a process, and whether it is acknowledged. Of
/// several messages, an unacknowledged one counts.
pub(crate) async fn find_message(
    context: &UnitContext,
    process: &Process,
    event: &str,
) -> Result<Option<(Position, bool)>, EnvError> {
    let mut messages = Vec::new();
    for reader in readers_in_use(context) {
        if reader.worker == context.worker_name(process) {
            messages.extend(reader.messages(context).await.map_err(read_error)?);
        }
    }
    messages.retain(|(entry, _)| entry.event.as_deref() == Some(event));
    let message = messages.into_iter().min_by_key(|(_, is_acknowledged)| *is_acknowledged);
    Ok(message.map(|(entry, is_acknowledged)| (entry.position, is_acknowledged)))
}

pub(crate) async fn record(context: &UnitContext) -> Result<(), EnvError> {
    for reader in readers_in_use(context) {
        let is_self_managed = reader.is_self_managed(context);
        let messages = reader.messages(context).await.map_err(read_error)?;
        let may_have_backlog = !context.supervisor().has_finished() && !is_self_managed;
        let left =
            messages.iter().filter(|(_, is_acknowledged)| may_have_backlog && !is_acknowledged);
        context.recorder.record(Event::Consumed(Consumed {
            worker: reader.worker.to_owned(),
            topic: reader.topic.to_owned(),
            group: reader.group,
            messages: messages.len() as u64,
            backlog: left.map(|(entry, _)| label(entry)).collect(),
            is_self_managed,
        }));
    }
    Ok(())
}

/// An id header can have a value of the service, which must not be recorded.
fn label(entry: &LogEntry) -> String {
    let event = entry.event.clone().filter(|id| ordinal_of(id).is_some());
    event.unwrap_or_else(|| entry.position.to_string())
}

fn read_error(error: BrokerError) -> EnvError {
    EnvError::new("read", error)
}
