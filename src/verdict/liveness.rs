//! Decides what unfinished work means when a unit runs out of time.
//! A message that is still in the broker is not lost. It counts against the subject only if a
//! running worker made no progress on it although it was due.

mod downstream;
pub(super) mod probes;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::timers;
use crate::checks::completion::limits::{
    CRASH_LOOP_EXITS, DEADLINE_SHARE, NACK_DELAY, REACTION, REDELIVERY_LOOP, SLOWNESS_FACTOR,
    UNKNOWN_TIMER,
};
use crate::checks::events::disposition::{Disposition, EventAccount, EventFate, cached_accounts};
use crate::checks::format_ids;
use crate::checks::queries::{
    EventAndDestination, PublishStatus, is_timeout, outbox_transitions, source_cursors,
};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::decision::{Decision, Stall};
use crate::evidence::event::{Event, Exit, Process, ReadKind, Record};
use crate::evidence::source::{LoadError, LoadedHistory};
use crate::evidence::starvation::Starvation;
use crate::names::setting_names::SettingNames;
use crate::names::{CallOutcome, Operation, Role, TopicRole};
use crate::plan::Unit;
use crate::suite::definition::model::WorkerSpec;

const MIN_SERVICE_STALL_MS: u64 = REACTION.as_millis() as u64;
/// The shortest stall without an earlier step to compare with.
const UNKNOWN_DELAY_MS: u64 = UNKNOWN_TIMER.as_millis() as u64;

/// The work that a unit had left when its time ran out.
#[derive(Debug)]
pub(super) struct UnfinishedWork {
    pub events: BTreeSet<String>,
    pub state: WorkState,
    pub reason: String,
    /// The time without progress before the timeout.
    pub quiet_ms: u64,
}

/// Why work was left, from the weakest evidence against the subject to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WorkState {
    Advancing,
    /// The worker was not running, or a timer may not have expired.
    NotDue,
    Stalled,
    /// A liveness probe has shown a defect.
    Probed,
    CrashLoop,
}

/// Sorts event ids in workload order, also beyond `e-9999`.
type EventSortKey = (usize, String);

fn sort_key(event: &str) -> EventSortKey {
    (event.len(), event.to_owned())
}

/// The progress on all events of a unit until its first timeout.
pub(super) struct Progress {
    last_progress_us: u64,
    step_waits_ms: Vec<u64>,
    /// By destination, the last event that needs no more work.
    last_done: BTreeMap<String, EventSortKey>,
    last_event: Option<EventSortKey>,
}

impl Progress {
    /// `None` if no wait of the unit timed out.
    pub(super) fn until_timeout(
        unit: &Unit,
        loaded: &LoadedHistory<'_>,
    ) -> Result<Option<Self>, LoadError> {
        if !loaded.global().global_events().any(is_timeout) {
            return Ok(None);
        }
        let slices = loaded.map_slices(|history| Self::from_slice(unit, history))?;
        Ok(slices.into_iter().flatten().reduce(Self::merged))
    }

    fn from_slice(unit: &Unit, history: &History) -> Option<Self> {
        let Activity { last_progress_us, step_waits_ms, .. } = Activity::until_timeout(history)?;
        let accounts = cached_accounts(history, &unit.scope).ok()?;
        let last_event = accounts.keys().map(|(event, _)| sort_key(event)).max();
        let mut progress =
            Self { last_progress_us, step_waits_ms, last_done: BTreeMap::new(), last_event };
        for ((event, destination), account) in accounts.iter() {
            if responsible_role(unit, account).is_none() {
                progress.note_done(destination.clone(), sort_key(event));
            }
        }
        Some(progress)
    }

    fn note_done(&mut self, destination: String, event: EventSortKey) {
        let last = self.last_done.entry(destination).or_default();
        if *last < event {
            *last = event;
        }
    }

    fn merged(mut self, slice: Self) -> Self {
        self.last_progress_us = self.last_progress_us.max(slice.last_progress_us);
        self.last_event = self.last_event.max(slice.last_event);
        for (wait_ms, slice_wait_ms) in self.step_waits_ms.iter_mut().zip(slice.step_waits_ms) {
            *wait_ms = slice_wait_ms.min(*wait_ms);
        }
        for (destination, event) in slice.last_done {
            self.note_done(destination, event);
        }
        self
    }

    fn is_overtaken_or_last(&self, event: &str, destination: &str) -> bool {
        let event = Some(sort_key(event));
        self.last_done.get(destination) >= event.as_ref() || self.last_event == event
    }
}

/// The events that a timeout left in a history, or in some of its slices.
#[derive(Default)]
pub(super) struct Backlog {
    events: BTreeSet<String>,
    worst: Option<BacklogEntry>,
    quiet_ms: u64,
}

/// The greatest entry has the strongest evidence and is at the head of the backlog.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BacklogEntry {
    state: WorkState,
    position: Reverse<(u64, EventAndDestination)>,
    reason: String,
}

impl Backlog {
    pub(super) fn from_slice(unit: &Unit, history: &History, progress: &Progress) -> Option<Self> {
        let activity = Activity::until_timeout(history)?.with_pauses(history, progress);
        let accounts = cached_accounts(history, &unit.scope).ok()?;
        let cursors = source_cursors(history, &unit.scope.destinations).ok()?;
        let outbox = outbox_transitions(history);
        let mut backlog = downstream::backlog(history, &activity, unit.limits.deadline_s);
        for (key, account) in accounts.iter() {
            let (event, destination) = key;
            let outbox_row = outbox.get(event.as_str()).and_then(|changes| changes.last());
            let awaits_relay = outbox_row.is_some_and(|row| row.status.awaits_publish());
            let role =
                if awaits_relay { Some(Role::Relay) } else { responsible_role(unit, account) };
            let Some(role) = role else { continue };
            let may_be_nacked = unit.broker.semantics().has_per_message_acks
                && account.effects == 0
                && progress.is_overtaken_or_last(event, destination);
            let (state, reason) =
                activity.classify(unit, &PendingEvent { event, destination, role, may_be_nacked });
            let seq = first_unacknowledged_seq(history, event, cursors[destination.as_str()]);
            let entry = BacklogEntry { state, position: Reverse((seq, key.clone())), reason };
            backlog.events.insert(event.clone());
            backlog.worst = backlog.worst.max(Some(entry));
        }
        Some(backlog)
    }

    pub(super) fn merge(&mut self, slice: Self) {
        self.events.extend(slice.events);
        self.quiet_ms = self.quiet_ms.max(slice.quiet_ms);
        self.worst = self.worst.take().max(slice.worst);
    }

    pub(super) fn into_unfinished_work(
        self,
        unit: &Unit,
        history: &History,
        setting_names: SettingNames,
    ) -> Option<UnfinishedWork> {
        let BacklogEntry { state, reason, .. } = self.worst?;
        // Reaching the delivery cap is a separate finding.
        let is_capped =
            history.global_events().any(|event| matches!(event, Event::CapReached { .. }));
        let is_loop = matches!(recorded_stall(history), Some(Stall::RedeliveryLoop { .. }));
        let is_explained = state == WorkState::CrashLoop || is_loop && state == WorkState::Stalled;
        if is_capped && !is_explained {
            return None;
        }
        let deadline = setting_names.deadline;
        let events = format_ids(&self.events);
        let reason = match state {
            WorkState::Advancing | WorkState::NotDue => match why_shortened(history) {
                Some(why) => format!(
                    "the wait for {events} ended after {} s without progress, because {why}",
                    self.quiet_ms / 1000
                ),
                None => format!(
                    "time ran out with {events} unfinished, but {reason}; raise {deadline} \
                     (now {})",
                    unit.limits.deadline_s
                ),
            },
            WorkState::Stalled if is_loop => reason,
            WorkState::Stalled => {
                format!("{reason} (raise {deadline} if such a pause is expected)")
            }
            WorkState::Probed | WorkState::CrashLoop => reason,
        };
        Some(UnfinishedWork { events: self.events, state, reason, quiet_ms: self.quiet_ms })
    }
}

/// A pause that the runner has proven to be a stall. Its times are not measured again.
fn recorded_stall(history: &History) -> Option<Stall> {
    history.decisions().find_map(|decision| match *decision {
        Decision::Stalled(stall @ (Stall::Pause { .. } | Stall::RedeliveryLoop { .. })) => {
            Some(stall)
        }
        _ => None,
    })
}

/// Why the runner did not wait for the proof of a stall.
fn why_shortened(history: &History) -> Option<&'static str> {
    history.global_events().find_map(|event| match event {
        Event::Decided(Decision::Stalled(Stall::AtBadMessage { .. }))
        | Event::WaitShortened { has_bad_message: true } => Some("the workload has a bad message"),
        Event::WaitShortened { has_bad_message: false } => {
            Some("the service had stalled in another scenario; run this one alone for a verdict")
        }
        _ => None,
    })
}

/// The sequence number at which the final read found the event's first unacknowledged message.
fn first_unacknowledged_seq(history: &History, event: &str, cursor: &Cursor) -> u64 {
    let unacknowledged = history.records_for_event(event).find(|record| {
        let Event::LogEntry(entry) = &record.event else { return false };
        let is_final_source_read = entry.topic == TopicRole::Source && entry.why == ReadKind::Final;
        is_final_source_read && !entry.aborted && !cursor.acknowledges(&entry.position)
    });
    unacknowledged.map_or(u64::MAX, |record| record.seq)
}

/// The role that has to act next on an event. `None` if the event is done or lost.
fn responsible_role(unit: &Unit, account: &EventAccount) -> Option<Role> {
    let has_redriver = || unit.workers.values().any(|spec| spec.role == Role::Redriver);
    if unit.takes_requests() {
        // Its events do not pass through the source topic.
        None
    } else if account.dispositions.contains(&Disposition::Backlog) {
        Some(Role::Consumer)
    } else if account.is_dead_lettered() && has_redriver() {
        Some(Role::Redriver)
    } else {
        let is_unsent =
            account.fate == EventFate::MayExist && account.publication == PublishStatus::Unknown;
        is_unsent.then_some(Role::Producer)
    }
}

struct PendingEvent<'a> {
    event: &'a str,
    destination: &'a str,
    role: Role,
    may_be_nacked: bool,
}

/// What a unit's workers had done by its first timeout.
#[derive(Default)]
struct Activity<'a> {
    starvation: Starvation,
    last_progress_us: u64,
    timeout_us: u64,
    /// The wait for each step of a service.
    step_waits_ms: Vec<u64>,
    /// Time without any progress, less starvation and the suspensions of the runner.
    quiet_ms: u64,
    slowest_step_ms: Option<u64>,
    stall: Option<Stall>,
    /// Processes that became ready, and that the runner has not ended.
    ready: BTreeSet<&'a Process>,
    delivery_counts: BTreeMap<(&'a Process, &'a str), usize>,
    published: BTreeSet<&'a str>,
    /// Exits of services since the last progress or fault, each with the end of its output.
    exits: Vec<(&'a Process, Exit, &'a str)>,
}

impl<'a> Activity<'a> {
    fn until_timeout(history: &'a History) -> Option<Self> {
        let records = history.records();
        let timeout_index = records.iter().position(|record| is_timeout(&record.event))?;
        let mut activity = Self {
            starvation: Starvation::of_all_processes(records),
            last_progress_us: records.first()?.at_us,
            timeout_us: records[timeout_index].at_us,
            ..Self::default()
        };
        let mut failpoints = BTreeSet::new();
        let mut fault_stages = HashSet::new();
        for Record { at_us, event, .. } in &records[..timeout_index] {
            let is_progress = match event {
                Event::ClaimAt(hit) => {
                    failpoints.insert((&hit.process.worker, hit.point, &hit.event))
                }
                // A fault on every frame repeats its stages without end.
                Event::Fault(step) => {
                    activity.exits.clear();
                    fault_stages.insert((&step.fault, std::mem::discriminant(&step.stage)))
                }
                _ => activity.observe(event, *at_us),
            };
            if is_progress {
                activity.last_progress_us = *at_us;
            }
        }
        Some(activity)
    }

    /// Measures the pauses against the progress on all events, not only those of one slice.
    fn with_pauses(self, history: &History, progress: &Progress) -> Self {
        let quiet_period = progress.last_progress_us..=self.timeout_us;
        let mut quiet_us = self.unstarved_us(progress.last_progress_us, self.timeout_us);
        for event in history.events() {
            // Recorded starvation includes the suspensions.
            if let Event::Gap { gap_us, ended_us } = event
                && quiet_period.contains(ended_us)
                && !self.starvation.is_recorded()
            {
                quiet_us = quiet_us.saturating_sub(*gap_us);
            }
        }
        let slowest_step_ms = progress.step_waits_ms.iter().copied().max();
        let stall = recorded_stall(history);
        let quiet_ms = match stall {
            Some(Stall::Pause { quiet_ms } | Stall::RedeliveryLoop { quiet_ms, .. }) => quiet_ms,
            _ => quiet_us / 1000,
        };
        Self { quiet_ms, slowest_step_ms, stall, ..self }
    }

    fn unstarved_us(&self, from_us: u64, to_us: u64) -> u64 {
        to_us.saturating_sub(from_us).saturating_sub(self.starvation.during(from_us, to_us))
    }

    /// Returns whether the record is progress.
    fn observe(&mut self, event: &'a Event, at_us: u64) -> bool {
        match event {
            Event::WorkerStarted { .. } => true,
            Event::ClaimReady { process } | Event::Subscribed { process } => {
                self.ready.insert(process)
            }
            Event::ClaimResult(result)
                if result.operation == Operation::Publish && result.outcome == CallOutcome::Ok =>
            {
                self.published.insert(&result.event)
            }
            Event::Progressed { .. } => {
                let pause_ms = self.unstarved_us(self.last_progress_us, at_us) / 1000;
                self.step_waits_ms.push(pause_ms);
                self.exits.clear();
                true
            }
            Event::Delivered { process, event } => {
                let deliveries = self.delivery_counts.entry((process, event)).or_default();
                *deliveries += 1;
                *deliveries == 1
            }
            Event::WorkerExited { process, signalled_by_us: Some(_), .. } => {
                self.ready.remove(process);
                false
            }
            Event::ServiceExited { process, exit, output } => {
                self.ready.remove(process);
                self.exits.push((process, *exit, output));
                false
            }
            _ => false,
        }
    }

    /// Why an event was left unfinished, with the evidence in a sentence.
    fn classify(&self, unit: &Unit, pending: &PendingEvent<'_>) -> (WorkState, String) {
        let PendingEvent { event, destination, role, .. } = *pending;
        let workers = unit.workers.iter().filter(|(_, spec)| {
            spec.role == role
                && !spec.is_downstream()
                && spec.destination.as_deref().is_none_or(|name| name == destination)
        });
        let workers: BTreeMap<&String, &WorkerSpec> = workers.collect();
        let has_received = |process: &Process| self.deliveries(process, event) > 0;
        if let Some(reason) =
            workers.keys().find_map(|name| self.crash_loop(name, event, has_received))
        {
            return (WorkState::CrashLoop, reason);
        }
        let quiet_s = self.quiet_ms / 1000;
        // Progress extends the deadline to half its length, so a shorter pause is no standstill.
        let shortest_ms = u64::from(unit.limits.deadline_s) * 1000 / u64::from(DEADLINE_SHARE);
        if self.stall.is_none() && self.quiet_ms < shortest_ms {
            let reason = format!("the workers last made progress {quiet_s} s earlier");
            return (WorkState::Advancing, reason);
        }
        if role == Role::Producer || (role == Role::Consumer && !self.published.contains(event)) {
            return (WorkState::NotDue, format!("the publish of {event} had not been confirmed"));
        }
        let mut first_ready = None;
        for process in &self.ready {
            let Some((_, spec)) = workers.iter().find(|(name, _)| process.belongs_to(name)) else {
                continue;
            };
            if spec.program.is_none() || has_received(process) {
                return self.classify_received(unit, pending, process, spec);
            }
            first_ready = first_ready.or(Some(process));
        }
        // The runner ends stale sessions for a `state` check, so only a reconnect can be due.
        let has_outlasted_timers = self.stall.is_some() || self.quiet_ms > UNKNOWN_DELAY_MS;
        let is_due = unit.state_check().is_some() && has_outlasted_timers;
        if is_due && let Some(process) = first_ready {
            let reason = format!("{process} did not fetch {event} for {quiet_s} s");
            return (WorkState::Stalled, reason);
        }
        let last_exit = self.exits.last().map(|(process, exit, output)| {
            format!(" ({process} exited with {exit}; its output ends with: {output})")
        });
        let last_exit = last_exit.unwrap_or_default();
        (WorkState::NotDue, format!("no running {role} had received {event}{last_exit}"))
    }

    /// A process that can work on the event has stalled if no timer explains its pause.
    fn classify_received(
        &self,
        unit: &Unit,
        pending: &PendingEvent<'_>,
        process: &Process,
        spec: &WorkerSpec,
    ) -> (WorkState, String) {
        let event = pending.event;
        let is_redelivery_loop = self.deliveries(process, event) >= REDELIVERY_LOOP;
        let delay = if pending.may_be_nacked { NACK_DELAY } else { UNKNOWN_TIMER };
        let delay_ms = delay.as_millis() as u64;
        let (timer, due_ms) = match (&spec.program, self.slowest_step_ms) {
            (None, _) => timers::longest(unit, spec),
            (Some(_), Some(step_ms)) if is_redelivery_loop || !pending.may_be_nacked => {
                let handler_ms = step_ms * u64::from(SLOWNESS_FACTOR);
                ("a slow handler".into(), MIN_SERVICE_STALL_MS.max(handler_ms))
            }
            (Some(_), _) => ("a slow handler or a redelivery delay".into(), delay_ms),
        };
        let quiet_s = self.quiet_ms / 1000;
        if self.stall.is_some() || self.quiet_ms > due_ms {
            return (WorkState::Stalled, self.describe_stall(process, event));
        }
        let reason = format!(
            "{event} may not have been due: {timer} explains up to {due_ms} ms, and the pause was \
             {quiet_s} s"
        );
        (WorkState::NotDue, reason)
    }

    fn describe_stall(&self, process: &Process, message: &str) -> String {
        let pause = format!("made no progress on {message} for {} s", self.quiet_ms / 1000);
        match self.stall {
            Some(stall @ Stall::RedeliveryLoop { .. }) => format!("{process} {stall}, and {pause}"),
            _ => format!("{process} {pause}"),
        }
    }

    fn deliveries(&self, process: &Process, event: &str) -> usize {
        self.delivery_counts.get(&(process, event)).copied().unwrap_or(0)
    }

    fn crash_loop(
        &self,
        worker: &str,
        event: &str,
        has_received: impl Fn(&Process) -> bool,
    ) -> Option<String> {
        let exits = self
            .exits
            .iter()
            .filter(|(process, ..)| process.belongs_to(worker) && has_received(process));
        let (times, (_, exit, output)) = (1..).zip(exits).last()?;
        (times >= CRASH_LOOP_EXITS).then(|| {
            format!(
                "crash loop: `{worker}` exited {times} times in a row with {event} \
                 unacknowledged, last with {exit}; its output ends with: {output}"
            )
        })
    }
}
