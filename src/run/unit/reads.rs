//! Records the state of the database and the broker, after each phase and at the end of a unit.

use std::collections::BTreeSet;

use super::context::{UnitContext, abort_with};
use super::workload;
use crate::checks::ExtraEvidence;
use crate::checks::spec::FaultSpec;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, LogEntry, ReadKind};
use crate::host::env::EnvError;
use crate::names::TopicRole;
use crate::run::service::pipeline::subscriptions;
use crate::run::service::queries;
use crate::servers::brokers::BrokerError;
use crate::servers::effects::postgres::handler_tables::InboxFilter;
use crate::servers::pool::ClassifiedError;
use crate::servers::pool::node::Node;
use crate::suite::definition::model::Phase;

/// Records the audit table at the end of a phase, if a check needs it.
pub(crate) async fn record_audit(context: &UnitContext, phase: &str) -> Result<(), EnvError> {
    if !context.unit.needs_evidence(ExtraEvidence::AuditAfter(phase)) {
        return Ok(());
    }
    let rows = read_audit(context, ReadKind::During).await?.len() as u64;
    context.recorder.record(Event::AuditRead { after: phase.to_owned(), rows });
    Ok(())
}

/// Records the settings, committed offsets and messages of the topics at the end of a phase.
pub(crate) async fn record_broker_state(
    context: &UnitContext,
    phase: &Phase,
) -> Result<(), EnvError> {
    let unit = &context.unit;
    // A compacted topic may drop messages, so the broker must confirm that it is compacted.
    let needs_settings =
        unit.needs_evidence(ExtraEvidence::Settings) || unit.topology.is_compacted();
    if needs_settings {
        let values =
            context.broker.settings(&context.names, &unit.topology).await.map_err(read_error)?;
        context.recorder.record(Event::Settings { values });
    }
    // The final read follows the last phase, and finds the same log unless something deletes it.
    let skips_source_log = workload::is_large(unit)
        && unit.phases.last().is_some_and(|last| last.name == phase.name)
        && !needs_settings
        && !unit.faults.iter().any(|fault| matches!(fault, FaultSpec::Admin(_)));
    for topic in context.topics() {
        if skips_source_log && topic == TopicRole::Source {
            read_summary(context, topic, ReadKind::During).await?;
        } else {
            read_topic(context, topic, ReadKind::During).await?;
        }
    }
    Ok(())
}

/// Measures the cost of looking up whether each event was processed, if a check compares it.
pub(crate) async fn record_lookups(context: &UnitContext) -> Result<(), EnvError> {
    if !context.unit.needs_evidence(ExtraEvidence::Lookups) {
        return Ok(());
    }
    for destination in context.names.destinations.keys() {
        for event in (1..=context.unit.workload.events).map(workload::event_id) {
            let (pages, log_rows) = context.postgres().measure_lookup(&event, destination).await?;
            let destination = destination.clone();
            context.recorder.record(Event::LookedUp { event, destination, pages, log_rows });
        }
    }
    Ok(())
}

pub(crate) async fn record_handler_state(context: &UnitContext) -> Result<(), EnvError> {
    for (process, sent) in context.progress().statements() {
        context.recorder.record(Event::Statements { process, sent });
    }
    let reads_whole_inbox =
        context.unit.needs_evidence(ExtraEvidence::Inbox) || !workload::is_large(&context.unit);
    let inbox = if reads_whole_inbox { InboxFilter::All } else { InboxFilter::Superseded };
    context.postgres().stream_handler_rows(inbox, |row| context.recorder.record(row)).await?;
    for change in context.postgres().outbox_changes().await? {
        context.recorder.record(change);
    }
    Ok(())
}

pub(crate) async fn record_final_state(
    context: &UnitContext,
    audited: &mut Vec<i64>,
) -> Result<String, EnvError> {
    *audited = read_audit(context, ReadKind::Final).await?;
    record_committed_writes(context).await;
    queries::record(context).await?;
    subscriptions::record(context).await?;
    for topic in context.topics() {
        read_topic(context, topic, ReadKind::Final).await?;
    }
    Ok(String::from("read the audit table, data tables, positions, counts and logs"))
}

/// Records the commits of a unit's services. The comparison of states does not need them, so an
/// error here must not make the unit inconclusive.
async fn record_committed_writes(context: &UnitContext) {
    if context.unit.services().next().is_none() {
        return;
    }
    let recorder = &context.recorder;
    let Some(proxies) = context.proxies() else { return };
    let record = |write, backend_pid| {
        for mut completed in proxies.writers.complete(write, backend_pid) {
            for change in &mut completed.changes {
                *change = context.unique_names.normalize(change);
            }
            recorder.record(Event::Committed(completed));
        }
    };
    let read = context.postgres().stream_committed_writes(|| recorder.now_us(), record);
    if let Err(error) = read.await {
        tracing::warn!(%error, "the timeline will lack the service's writes");
    }
}

/// Reads the audit table and the committed offsets again. Neither may change after the final read.
pub(crate) async fn record_teardown_state(
    context: &UnitContext,
    audited: &[i64],
) -> Result<(), EnvError> {
    if workload::is_large(&context.unit)
        && context.postgres().audit_sequence_numbers().await? == audited
    {
        context.recorder.record(Event::AuditUnchanged { rows: audited.len() as u64 });
    } else {
        read_audit(context, ReadKind::Teardown).await?;
    }
    for topic in context.topics() {
        read_cursors(context, topic, ReadKind::Teardown).await?;
    }
    Ok(())
}

/// Records the audit table, and returns the sequence numbers of its rows.
async fn read_audit(context: &UnitContext, kind: ReadKind) -> Result<Vec<i64>, EnvError> {
    let mut sequence_numbers = Vec::new();
    let read = context.postgres().stream_audit_rows(kind, |row| {
        sequence_numbers.push(row.audit_seq);
        context.recorder.record(Event::AuditRow(row));
    });
    read.await?;
    Ok(sequence_numbers)
}

/// Records a topic's cursors, counts and messages. After an error, the earlier records remain.
pub(crate) async fn read_topic(
    context: &UnitContext,
    topic: TopicRole,
    kind: ReadKind,
) -> Result<(), EnvError> {
    read_summary(context, topic, kind).await?;
    record_log(context, topic, kind).await
}

/// Records a topic's messages, and then their number.
async fn record_log(
    context: &UnitContext,
    topic: TopicRole,
    kind: ReadKind,
) -> Result<(), EnvError> {
    let recorder = &context.recorder;
    let mut entries = 0;
    let mut dead_lettered = BTreeSet::new();
    let mut sink = |chunk: Vec<LogEntry>| {
        entries += chunk.len() as u64;
        for entry in chunk {
            let is_dead_letter = topic == TopicRole::DeadLetter && !entry.aborted;
            if is_dead_letter
                && let Some(event) = &entry.event
                && !dead_lettered.insert(event.clone())
            {
                context.progress().note_duplicate_dead_letter(event);
            }
            recorder.record(Event::LogEntry(LogEntry { why: kind, ..entry }));
        }
    };
    context.broker.stream_log(&context.names, topic, &mut sink).await.map_err(read_error)?;
    recorder.record(Event::LogRead { topic, why: kind, entries });
    Ok(())
}

/// Records the cursors and counts of a topic.
async fn read_summary(
    context: &UnitContext,
    topic: TopicRole,
    kind: ReadKind,
) -> Result<(), EnvError> {
    read_cursors(context, topic, kind).await?;
    let mut counts = context.broker.counts(&context.names, topic).await.map_err(read_error)?;
    counts.why = kind;
    context.recorder.record(Event::TopicCounts(counts));
    Ok(())
}

/// Records the committed offsets or the cursor of each group that reads a topic.
async fn read_cursors(
    context: &UnitContext,
    topic: TopicRole,
    kind: ReadKind,
) -> Result<(), EnvError> {
    let names = &context.names;
    // Checks use the plan's name of a group, which differs from its name on the broker.
    let redriver = context.unit.scope.redriver.clone().unwrap_or_else(|| String::from("redriver"));
    let groups: Vec<(String, String)> = match topic {
        TopicRole::Source => names.destinations.clone().into_iter().collect(),
        TopicRole::DeadLetter => vec![(redriver, names.redriver.clone())],
        TopicRole::Retry => context.retry_destination().into_iter().collect(),
    };
    for (destination, group) in groups {
        let cursor = context.broker.cursor(names, topic, &group).await.map_err(read_error)?;
        context.recorder.record(Event::Stands { topic, destination, why: kind, cursor });
    }
    Ok(())
}

fn read_error(error: BrokerError) -> EnvError {
    EnvError::new("read", error)
}

/// Records the line of a server's log that reports a full disk, if there is one.
pub(crate) async fn record_full_disk(recorder: &Recorder, node: &Node) -> Result<(), EnvError> {
    let container = node.container();
    if let Some(line) = container.disk_full_line().await? {
        recorder.record(Event::DiskFull { server: container.spec().kind, line });
    }
    Ok(())
}

/// Inspects the broker and the database.
pub(crate) async fn inspect_servers(context: &UnitContext) {
    let report = |problem: ClassifiedError| abort_with(context, problem);
    for node in context.server.nodes.iter().chain(&context.database.nodes) {
        inspect_node(&context.recorder, node, report).await;
    }
    // The report says so if no unit has this record.
    for node in &context.server.nodes {
        if let Err(error) = node.record_settings(&context.recorder).await {
            tracing::warn!(%error, "cannot read the broker's settings");
        }
    }
}

/// Records the state of a node's container, and whether its disk was ever full. Passes each error
/// to `report`, and continues.
pub(crate) async fn inspect_node(
    recorder: &Recorder,
    node: &Node,
    mut report: impl FnMut(ClassifiedError),
) {
    if node.session().is_some() {
        return;
    }
    if let Err(error) = record_full_disk(recorder, node).await {
        report(EnvError::new("server log", error).into());
    }
    match node.container().state().await {
        Ok(state) => recorder.record(Event::Container(state)),
        Err(error) => report(EnvError::new("container state", error).into()),
    }
}
