//! Learns from a service's traffic how it consumes. One that acknowledges nothing keeps its offsets
//! elsewhere, or reads without a group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;

use crate::checks::completion::rules::acks::{self, Habits};
use crate::evidence::event::{Event, Process};
use crate::evidence::{History, Recorder};
use crate::host::wait::PollOutcome;
use crate::names::{ACK, BrokerKind, Cause, TopicRole, kind_matches};
use crate::plan::Unit;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::supervisor_state::SupervisorState;
use crate::servers::brokers::UnitNames;
use crate::wire::operation::ShareStep;
use crate::wire::{self, Frame};

/// Kafka responses that admit a member to its group.
const JOIN_RESPONSES: [&str; 4] = [
    SYNC_GROUP_RESPONSE,
    "ConsumerGroupHeartbeatResponse",
    "ShareGroupHeartbeatResponse",
    "StreamsGroupHeartbeatResponse",
];
/// Kafka requests with which a consumer asks to join its group.
const JOIN_REQUESTS: [&str; 4] = [
    JOIN_GROUP,
    "ConsumerGroupHeartbeatRequest",
    "ShareGroupHeartbeatRequest",
    "StreamsGroupHeartbeatRequest",
];
const JOIN_GROUP: &str = "JoinGroupRequest";
const SYNC_GROUP: &str = "SyncGroupRequest";
const SYNC_GROUP_RESPONSE: &str = "SyncGroupResponse";
const OFFSET_COMMITS: [&str; 2] = ["OffsetCommitRequest", "TxnOffsetCommitRequest"];
const OFFSET_FETCH: &str = "OffsetFetchRequest";
const SUBSCRIBE: &str = "Subscribe";
const HEARTBEAT_RESPONSE: &str = "HeartbeatResponse";
const UNKNOWN_MEMBER_ID: u8 = 25;
const REBALANCE_IN_PROGRESS: u8 = 27;

/// How far a member of a Kafka group has got with the rebalance that a new instance causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RebalanceStage {
    /// The new instance has yet to ask to join.
    Expected,
    Begun,
    /// The coordinator has told the member.
    Announced,
    Assigned,
}

impl RebalanceStage {
    /// The stage after one of the member's own frames. The newer group protocols do everything in
    /// heartbeats: one response revokes partitions, and the next follows the member's reaction.
    fn after(self, frame: &Frame) -> Self {
        let has_assignment = JOIN_RESPONSES.contains(&frame.kind.as_str());
        let is_announcement = match frame.kind.as_str() {
            // The error code is the last field. From version 4, an empty list of tags follows it.
            HEARTBEAT_RESPONSE => matches!(
                frame.bytes.as_slice(),
                [.., 0, REBALANCE_IN_PROGRESS | UNKNOWN_MEMBER_ID]
                    | [.., 0, REBALANCE_IN_PROGRESS | UNKNOWN_MEMBER_ID, 0]
            ),
            JOIN_GROUP => true,
            SYNC_GROUP_RESPONSE => false,
            _ => has_assignment,
        };
        match self {
            Self::Begun if is_announcement => Self::Announced,
            Self::Announced if has_assignment => Self::Assigned,
            _ => self,
        }
    }
}

/// Something that a service was seen to do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    Acknowledges,
    AcknowledgesCumulatively,
    FetchesOffsets,
    MigratesAtStart,
}

/// The observed consumption behaviour of a unit's services.
#[derive(Debug, Default)]
pub(crate) struct Consumption(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    activities_by_worker: BTreeMap<String, BTreeSet<Activity>>,
    /// Processes that have asked to join their Kafka group or Pulsar subscription.
    applicants: BTreeSet<Process>,
    group_members: BTreeSet<Process>,
    /// A process has one for each of its Kafka consumers, and a new one after an eviction.
    member_ids: BTreeMap<String, Process>,
    /// Processes whose latest request to join has not led to an assignment yet.
    unassigned: BTreeSet<Process>,
    rebalances: BTreeMap<Process, RebalanceStage>,
    /// The number of requests for messages that each process has sent.
    fetches: BTreeMap<Process, u64>,
    /// Destinations whose consumers track their own position.
    self_managed: BTreeSet<String>,
}

impl State {
    fn follow_rebalance(&mut self, process: &Process, frame: &Frame) {
        if let Some(stage) = self.rebalances.get_mut(process) {
            *stage = stage.after(frame);
        }
        let kind = frame.kind.as_str();
        if kind == JOIN_GROUP {
            self.unassigned.insert(process.clone());
        } else if kind == SYNC_GROUP_RESPONSE {
            self.unassigned.remove(process);
        }
        if JOIN_REQUESTS.contains(&kind) && self.applicants.insert(process.clone()) {
            for stage in self.rebalances.values_mut() {
                *stage = RebalanceStage::Begun.max(*stage);
            }
        }
    }
}

impl Consumption {
    pub(super) fn has_seen(&self, worker: &str, activity: Activity) -> bool {
        self.0.lock().activities_by_worker.get(worker).is_some_and(|seen| seen.contains(&activity))
    }

    pub(super) fn has_joined(&self, process: &Process) -> bool {
        self.0.lock().group_members.contains(process)
    }

    pub(super) fn member_ids(&self, processes: &[Process]) -> Vec<String> {
        let state = self.0.lock();
        let members = state.member_ids.iter().filter(|(_, owner)| processes.contains(owner));
        members.map(|(id, _)| id.clone()).collect()
    }

    pub(super) fn has_asked_to_join(&self, process: &Process) -> bool {
        self.0.lock().applicants.contains(process)
    }

    pub(super) fn awaits_assignment(&self, process: &Process) -> bool {
        self.0.lock().unassigned.contains(process)
    }

    /// Follows the next rebalance of a process, if it is in a Kafka group.
    pub(super) fn expect_rebalance(&self, member: &Process) {
        if self.has_joined(member) {
            self.0.lock().rebalances.insert(member.clone(), RebalanceStage::Expected);
        }
    }

    /// Follows a rebalance that needs no new instance.
    pub(super) fn begin_rebalance(&self, member: &Process) {
        self.0.lock().rebalances.insert(member.clone(), RebalanceStage::Begun);
    }

    pub(super) fn rebalance_stage(&self, member: &Process) -> Option<RebalanceStage> {
        self.0.lock().rebalances.get(member).copied()
    }

    pub(super) fn note_evicted(&self, process: &Process) {
        self.0.lock().group_members.remove(process);
    }

    pub(super) fn note_fetch(&self, process: &Process) {
        *self.0.lock().fetches.entry(process.clone()).or_default() += 1;
    }

    pub(super) fn fetch_count(&self, process: &Process) -> u64 {
        self.0.lock().fetches.get(process).copied().unwrap_or(0)
    }

    pub(super) fn is_self_managed(&self, destination: &str) -> bool {
        self.0.lock().self_managed.contains(destination)
    }
}

/// Whether [`observe`] needs broker frames of this kind.
pub(super) fn observes(kind: &str) -> bool {
    let is_join = JOIN_REQUESTS.contains(&kind) || JOIN_RESPONSES.contains(&kind);
    is_join
        || [SYNC_GROUP, OFFSET_FETCH, SUBSCRIBE, HEARTBEAT_RESPONSE].contains(&kind)
        || kind_matches(kind, ACK)
}

pub(super) fn observe(context: &UnitContext, process: &Process, frame: &Frame) {
    let consumption = &context.supervisor().consumption;
    if JOIN_REQUESTS.contains(&frame.kind.as_str()) && !consumption.has_asked_to_join(process) {
        record_timeouts(context, process, frame);
    }
    let may_name_member = frame.kind == SYNC_GROUP || JOIN_REQUESTS.contains(&frame.kind.as_str());
    if may_name_member && let Some(id) = wire::group_member_id(&frame.bytes) {
        consumption.0.lock().member_ids.insert(id, process.clone());
    }
    consumption.0.lock().follow_rebalance(process, frame);
    let activity = match frame.kind.as_str() {
        kind if JOIN_RESPONSES.contains(&kind) => {
            if consumption.0.lock().group_members.insert(process.clone()) {
                context.recorder.record(Event::Joined { process: process.clone() });
            }
            return;
        }
        SUBSCRIBE => {
            consumption.0.lock().applicants.insert(process.clone());
            return note_subscription_type(&context.names, &context.recorder, process, frame);
        }
        OFFSET_FETCH => Activity::FetchesOffsets,
        kind if kind_matches(kind, ACK) => return note_ack(context, process, frame),
        _ if wire::changes_schema(frame) => return note_schema_change(context, process),
        _ => return,
    };
    note_activity(context, process, activity);
}

/// Records what can end an event in a share group, apart from its accept.
pub(crate) fn record_share_steps(unit: &Unit, recorder: &Recorder, steps: &[ShareStep]) {
    for step in steps.iter().filter(|_| unit.state_check().is_some()).cloned() {
        recorder.record(match step {
            ShareStep::Acquired { event, deliveries: deliveries @ 2.. } => {
                Event::ShareRedelivered { event, deliveries }
            }
            ShareStep::Rejected { event } => Event::ShareRejected { event },
            ShareStep::Acquired { .. } | ShareStep::Accepted { .. } => continue,
        });
    }
}

fn record_timeouts(context: &UnitContext, process: &Process, join: &Frame) {
    if context.unit.is_serial()
        && let Some(timeouts_ms) = wire::group_timeouts_ms(&join.bytes)
    {
        let worker = context.worker_name(process).to_owned();
        context.recorder.record(Event::GroupTimeouts { worker, timeouts_ms });
    }
}

fn note_ack(context: &UnitContext, process: &Process, ack: &Frame) {
    note_activity(context, process, Activity::Acknowledges);
    let is_cumulative = match context.unit.broker {
        BrokerKind::Kafka => OFFSET_COMMITS.contains(&ack.kind.as_str()),
        BrokerKind::Pulsar => wire::pulsar::is_cumulative_ack(&ack.bytes),
    };
    if is_cumulative {
        note_activity(context, process, Activity::AcknowledgesCumulatively);
    }
}

/// Whether one of these consumers has sent ACKs, none of which covered earlier messages. It must
/// repeat a lost ACK when the message is redelivered.
pub(crate) fn acknowledges_individually(context: &UnitContext, consumers: &[Process]) -> bool {
    let consumption = &context.supervisor().consumption;
    let mut workers = consumers.iter().map(|consumer| context.worker_name(consumer));
    workers.any(|worker| {
        consumption.has_seen(worker, Activity::Acknowledges)
            && !consumption.has_seen(worker, Activity::AcknowledgesCumulatively)
    })
}

pub(crate) fn note_schema_change(context: &UnitContext, process: &Process) {
    if context.progress().events_received() == 0 {
        note_activity(context, process, Activity::MigratesAtStart);
    }
}

fn note_activity(context: &UnitContext, process: &Process, activity: Activity) {
    let consumption = &context.supervisor().consumption;
    let worker = context.worker_name(process).to_owned();
    consumption.0.lock().activities_by_worker.entry(worker).or_default().insert(activity);
}

/// A service chooses the type itself, whatever the scenario's topology says.
fn note_subscription_type(
    names: &UnitNames,
    recorder: &Recorder,
    process: &Process,
    subscribe: &Frame,
) {
    let Some(subscription) = wire::pulsar::ordered_subscription(&subscribe.bytes) else { return };
    if names.destinations.values().any(|name| *name == subscription.name) {
        let process = process.clone();
        let is_exclusive = subscription.is_exclusive;
        recorder.record(Event::OrderedSubscription { process, is_exclusive });
    }
}

/// Uses the result of the fault-free runs, because under a fault a missing ACK proves nothing.
pub(super) fn inherit_self_managed(context: &UnitContext, references: &[History]) {
    for destination in references.iter().flat_map(History::self_managed_destinations) {
        note_self_managed(context.supervisor(), &context.recorder, destination);
        let mut consumers = context.services().consumers_of(destination);
        let replicated = consumers.find(|name| context.unit.workers[*name].count > 1);
        if let Some(worker) = replicated.filter(|_| !has_group(references, context.unit.broker)) {
            let detail = format!(
                "`{worker}` joins no group, so each of its instances would handle every event: \
                 pass --single-instance, or set `count: 1`"
            );
            return abort(context, Cause::NothingExamined, "program", detail);
        }
    }
}

/// Whether the broker divided the work between a service's instances in its fault-free runs.
pub(crate) fn has_group(references: &[History], broker: BrokerKind) -> bool {
    let mut events = references.iter().flat_map(History::events);
    match broker {
        BrokerKind::Kafka => events.any(|event| matches!(event, Event::Joined { .. })),
        BrokerKind::Pulsar => !events.any(|event| matches!(event, Event::SelfManaged { .. })),
    }
}

fn note_self_managed(supervisor: &SupervisorState, recorder: &Recorder, destination: &str) {
    if supervisor.consumption.0.lock().self_managed.insert(destination.to_owned()) {
        recorder.record(Event::SelfManaged { destination: destination.to_owned() });
    }
}

/// In the first fault-free run, notices a service that has done its work without any ACK.
pub(super) fn detect_self_managed(context: &UnitContext, destination: &str) {
    let counters = context.progress().event_counts();
    let has_worked = !context.unit.takes_requests()
        && counters.received > 0
        && counters.received >= counters.confirmed;
    let worker = context.services().consumers_of(destination).next();
    if has_worked && worker.is_some_and(|worker| seems_self_managed(context, worker)) {
        note_self_managed(context.supervisor(), &context.recorder, destination);
    }
}

/// How long a service may be idle without an ACK before it counts as self-managed. `None` if it
/// must acknowledge, or an earlier run has decided that.
pub(super) fn first_ack_timeout(context: &UnitContext, destination: &str) -> Option<Duration> {
    habits_of(context, context.services().consumers_of(destination).next()?)?.first_ack_timeout()
}

/// Whether the first fault-free run has waited long enough for any ACK of this worker.
pub(super) fn never_acknowledges(context: &UnitContext, worker: &str) -> bool {
    context.services().find_starting().is_none() && seems_self_managed(context, worker)
}

fn seems_self_managed(context: &UnitContext, worker: &str) -> bool {
    let status = context.supervisor().status();
    habits_of(context, worker).is_some_and(|habits| habits.is_self_managed(&status))
}

/// `None` after the first fault-free run, which decides for all others.
fn habits_of(context: &UnitContext, worker: &str) -> Option<Habits> {
    let supervisor = context.supervisor();
    context.services().is_first_reference().then(|| Habits {
        broker: context.unit.broker,
        has_named_group: !supervisor.requested_groups(worker).is_empty(),
        acknowledges: supervisor.consumption.has_seen(worker, Activity::Acknowledges),
        fetches_offsets: supervisor.consumption.has_seen(worker, Activity::FetchesOffsets),
    })
}

/// In the first fault-free run, aborts if the service leaves one of its further input topics
/// unread. That is a mistake in its settings, which must not be reported as lost events.
pub(super) async fn abort_if_topic_is_unread(
    context: &UnitContext,
    destination: &str,
    group: &str,
) {
    let supervisor = context.supervisor();
    let Some(inputs) = context.progress().feed.inputs.get() else { return };
    if !context.services().is_first_reference()
        || !acks::is_backlog_unread(supervisor.status().idle.unstarved)
        || supervisor.consumption.is_self_managed(destination)
    {
        return;
    }
    for topic in inputs.topics.iter().skip(1) {
        let names = UnitNames { source: topic.clone(), ..context.names.clone() };
        if let Ok(1..) = context.broker.backlog(&names, TopicRole::Source, group).await {
            let detail = format!(
                "without faults, {group} left messages of {topic} unacknowledged: the service must \
                 read every input topic with that one group or subscription"
            );
            return abort(context, Cause::NothingExamined, "program", detail);
        }
    }
}

/// Whether a self-managed service runs, has been sent every event, and has been idle for
/// `settle_time`. An event that it never fetches is left for the checks.
pub(super) fn has_caught_up(context: &UnitContext, settle_time: Duration) -> PollOutcome<()> {
    if let Some(worker) = context.services().find_starting() {
        return PollOutcome::NotYet(format!("{worker} has not subscribed"));
    }
    let counters = context.progress().event_counts();
    let undelivered = counters.confirmed.saturating_sub(counters.received);
    let status = context.supervisor().status();
    PollOutcome::when(acks::has_caught_up(&status, settle_time, undelivered > 0), || {
        format!("the service is active, with {undelivered} events to fetch")
    })
}

#[cfg(test)]
mod tests {
    use super::RebalanceStage::{Announced, Assigned, Begun, Expected};
    use super::*;

    #[test]
    fn a_rebalance_is_announced_only_by_a_heartbeat_with_its_error() {
        let [member, peer] = ["consumer", "consumer-2"]
            .map(|worker| Process { worker: worker.to_owned(), incarnation: 1 });
        let mut state = State::default();
        state.rebalances.insert(member.clone(), Expected);
        for (process, kind, bytes, stage) in [
            (&member, HEARTBEAT_RESPONSE, vec![0, 0, 0], Expected),
            (&peer, JOIN_GROUP, vec![], Begun),
            (&member, HEARTBEAT_RESPONSE, vec![0, 27, 0, 0], Begun),
            (&member, HEARTBEAT_RESPONSE, vec![0, 27, 0], Announced),
            (&peer, SYNC_GROUP_RESPONSE, vec![], Announced),
            (&member, SYNC_GROUP_RESPONSE, vec![], Assigned),
        ] {
            let frame = Frame { kind: kind.to_owned(), id: None, events: Vec::new(), bytes };
            state.follow_rebalance(process, &frame);
            assert_eq!(state.rebalances[&member], stage, "{process} {kind}");
        }
    }
}
