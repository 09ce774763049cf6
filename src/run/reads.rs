//! Records the state of the database and the broker, after each phase and at the end of a unit.

use super::context::{UnitContext, abort};
use super::node::Node;
use super::workload;
use crate::checks::ExtraEvidence;
use crate::effects::postgres::handler_tables::InboxFilter;
use crate::env::EnvError;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, LogEntry, ReadKind};
use crate::names::{Cause, TopicRole};
use crate::spec::FaultSpec;
use crate::suite::model::Phase;

/// The audit trail at the end of a phase, if a check looks at that moment.
pub(super) async fn record_audit(context: &UnitContext, phase: &str) -> Result<(), EnvError> {
    if !context.unit.needs_evidence(ExtraEvidence::AuditAfter(phase)) {
        return Ok(());
    }
    let rows = read_audit(context, ReadKind::During).await?.len() as u64;
    context.recorder.record(Event::AuditRead { after: phase.to_owned(), rows });
    Ok(())
}

/// What the broker shows at this moment: where everybody stands, what the topics hold.
pub(super) async fn record_reads(context: &UnitContext, phase: &Phase) -> Result<(), EnvError> {
    // A topic that is compacted need not keep everything, and the broker has to say that it is.
    let is_compared = context.unit.needs_evidence(ExtraEvidence::Settings)
        || context.unit.topology.is_compacted();
    if is_compared {
        let values = context.broker.settings(&context.names, &context.unit.topology).await;
        let values = values.map_err(|e| EnvError::new("read", e))?;
        context.recorder.record(Event::Settings { values });
    }
    // The final read follows the last phase, and finds the same log unless something deletes it.
    let is_redundant = workload::is_large(&context.unit)
        && context.unit.phases.last().is_some_and(|last| last.name == phase.name)
        && !is_compared
        && !context.unit.faults.iter().any(|fault| matches!(fault, FaultSpec::Admin(_)));
    for topic in context.topics() {
        if is_redundant && topic == TopicRole::Source {
            read_summary(context, topic, ReadKind::During).await?;
        } else {
            read_topic(context, topic, ReadKind::During).await?;
        }
    }
    Ok(())
}

/// What it costs by now to ask whether each event was handled, if a check compares that.
pub(super) async fn record_lookups(context: &UnitContext) -> Result<(), EnvError> {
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

pub(super) async fn record_handler_state(context: &UnitContext) -> Result<(), EnvError> {
    for (process, sent) in context.progress().statements() {
        context.recorder.record(Event::Statements { process, sent });
    }
    let inbox = if context.unit.needs_evidence(ExtraEvidence::Inbox)
        || !workload::is_large(&context.unit)
    {
        InboxFilter::All
    } else {
        InboxFilter::Superseded
    };
    context.postgres().stream_handler_rows(inbox, |row| context.recorder.record(row)).await?;
    context
        .postgres()
        .outbox_changes()
        .await?
        .into_iter()
        .for_each(|row| context.recorder.record(row));
    Ok(())
}

pub(super) async fn final_reads(
    context: &UnitContext,
    audited: &mut Vec<i64>,
) -> Result<String, EnvError> {
    *audited = read_audit(context, ReadKind::Final).await?;
    for topic in context.topics() {
        read_topic(context, topic, ReadKind::Final).await?;
    }
    Ok(String::from("read the audit table, data tables, positions, counts and logs"))
}

/// The audit trail and where everybody stands: what must not move any more after the final read.
pub(super) async fn teardown_reads(context: &UnitContext, audited: &[i64]) -> Result<(), EnvError> {
    if workload::is_large(&context.unit)
        && context.postgres().audit_sequence_numbers().await? == audited
    {
        context.recorder.record(Event::AuditUnchanged { rows: audited.len() as u64 });
    } else {
        read_audit(context, ReadKind::Teardown).await?;
    }
    for topic in context.topics() {
        stands(context, topic, ReadKind::Teardown).await?;
    }
    Ok(())
}

/// Records the audit table, and returns the sequence numbers of its rows.
async fn read_audit(context: &UnitContext, why: ReadKind) -> Result<Vec<i64>, EnvError> {
    let mut numbers = Vec::new();
    let read = context.postgres().stream_audit_rows(why, |row| {
        numbers.push(row.audit_seq);
        context.recorder.record(Event::AuditRow(row));
    });
    read.await?;
    Ok(numbers)
}

/// Everything that the broker shows of a topic: positions, counts, then the log itself.
///
/// # Errors
/// When the broker does not answer; what was read until then is recorded.
pub async fn read_topic(
    context: &UnitContext,
    topic: TopicRole,
    why: ReadKind,
) -> Result<(), EnvError> {
    read_summary(context, topic, why).await?;
    let mut entries = 0;
    let mut sink = |chunk: Vec<LogEntry>| {
        entries += chunk.len() as u64;
        for entry in chunk {
            context.recorder.record(Event::LogEntry(LogEntry { why, ..entry }));
        }
    };
    let read = context.broker.stream_log(&context.names, topic, &mut sink).await;
    read.map_err(|e| EnvError::new("read", e))?;
    context.recorder.record(Event::LogRead { topic, why, entries });
    Ok(())
}

/// Records the positions and counts of a topic.
async fn read_summary(
    context: &UnitContext,
    topic: TopicRole,
    why: ReadKind,
) -> Result<(), EnvError> {
    stands(context, topic, why).await?;
    let counts = context.broker.counts(&context.names, topic).await;
    let mut counts = counts.map_err(|e| EnvError::new("read", e))?;
    counts.why = why;
    context.recorder.record(Event::TopicCounts(counts));
    Ok(())
}

async fn stands(context: &UnitContext, topic: TopicRole, why: ReadKind) -> Result<(), EnvError> {
    // Checks know destinations by the plan's names, the broker by its own.
    let redriver = context.unit.scope.redriver.clone().unwrap_or_else(|| String::from("redriver"));
    let groups: Vec<(String, String)> = match topic {
        TopicRole::Source => context.names.destinations.clone().into_iter().collect(),
        TopicRole::DeadLetter => vec![(redriver, context.names.redriver.clone())],
        TopicRole::Retry => context.retry_destination().into_iter().collect(),
    };
    for (destination, group) in groups {
        let cursor = context
            .broker
            .cursor(&context.names, topic, &group)
            .await
            .map_err(|e| EnvError::new("read", e))?;
        context.recorder.record(Event::Stands { topic, destination, why, cursor });
    }
    Ok(())
}

/// Records it if a server has ever said that its disk is full.
///
/// # Errors
/// When its log cannot be read.
pub async fn full_disk(recorder: &Recorder, node: &Node) -> Result<(), EnvError> {
    let container = node.container();
    if let Some(line) = container.disk_full_line().await? {
        recorder.record(Event::DiskFull { server: container.spec().kind, line });
    }
    Ok(())
}

/// Whether the servers still run, and whether one of them has ever said that its disk is full.
pub(super) async fn inspect_servers(context: &UnitContext) {
    let nodes = context.server.nodes.iter().chain(&context.database.nodes);
    for node in nodes.filter(|node| node.session().is_none()) {
        if let Err(error) = full_disk(&context.recorder, node).await {
            abort(context, Cause::Environment, "server log", error.to_string());
        }
        match node.container().state().await {
            Ok(state) => context.recorder.record(Event::Container(state)),
            Err(error) => {
                abort(context, Cause::Environment, "container state", error.to_string());
            }
        }
    }
}
