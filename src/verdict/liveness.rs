//! Decides what unfinished work means when a unit runs out of time.
//! A message that is still in the broker is not lost. It counts against the subject only if a
//! running worker made no progress on it although it was due.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::timers;
use crate::checks::disposition::{Account, Disposition, Fate, shared_accounts};
use crate::checks::named;
use crate::checks::observed::{EventAt, Publication, final_cursors, outbox_rows};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, Exit, Process, ReadWhy, Record, SettleStep};
use crate::evidence::source::Loaded;
use crate::names::settings::SettingNames;
use crate::names::{CallOutcome, Operation, Role, TopicRole};
use crate::plan::Unit;
use crate::suite::model::WorkerSpec;

/// Exits in a row with the same message that make a crash loop.
const CRASH_LOOP_EXITS: usize = 3;
/// Deliveries to one program after which a redelivery delay no longer explains a pause.
const REDELIVERY_LOOP: usize = 10;
/// A program's timers are unknown. It has stalled after this many times its slowest earlier step,
const SLOWEST_STEPS: u64 = 3;
/// but not before this, which covers the usual auto-commit interval of 5 s.
const PROGRAM_STALL_MS: u64 = 10_000;
/// The same without an earlier step to compare with, or after a possible negative ACK: Pulsar
/// clients delay that redelivery by 60 s.
const UNKNOWN_DELAY_MS: u64 = 70_000;

/// The work that a unit had left when its time ran out.
#[derive(Debug)]
pub(super) struct Unfinished {
    pub events: BTreeSet<String>,
    pub state: State,
    pub why: String,
    /// The time without progress before the timeout.
    pub quiet_ms: u64,
}

/// Why it was left, from the weakest evidence against the subject to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Advancing,
    /// The worker was not running, or a timer may not have expired.
    NotDue,
    Stalled,
    CrashLoop,
}

/// The unfinished work of a unit, if one of its waits timed out.
pub(super) fn unfinished(unit: &Unit, history: &History) -> Option<Unfinished> {
    let pace = Pace::of_slice(unit, history)?;
    Backlog::of(unit, history, &pace)?.unfinished(unit, history, SettingNames::KEYS)
}

/// An event id that sorts in workload order, also beyond `e-9999`.
type Ranked = (usize, String);

fn ranked(event: &str) -> Ranked {
    (event.len(), event.to_owned())
}

pub(super) fn is_timeout(event: &Event) -> bool {
    matches!(
        event,
        Event::Waited { met: false, .. }
            | Event::Settle { step: SettleStep::Expected, done: false, .. }
    )
}

/// The progress on all events of a unit until its first timeout.
pub(super) struct Pace {
    last_us: u64,
    steps_ms: Vec<u64>,
    /// By destination, the last event that needs no more work.
    last_done: BTreeMap<String, Ranked>,
    last_event: Option<Ranked>,
}

impl Pace {
    pub(super) fn of(unit: &Unit, loaded: &Loaded<'_>) -> Result<Option<Self>, String> {
        if !loaded.global().global_events().any(is_timeout) {
            return Ok(None);
        }
        let slices = loaded.map(|history| Self::of_slice(unit, history))?;
        Ok(slices.into_iter().flatten().reduce(Self::merged))
    }

    fn of_slice(unit: &Unit, history: &History) -> Option<Self> {
        let Timeline { last_us, steps_ms, .. } = Timeline::until_timeout(history)?;
        let accounts = shared_accounts(history, &unit.scope).ok()?;
        let last_event = accounts.keys().map(|(event, _)| ranked(event)).max();
        let mut pace = Self { last_us, steps_ms, last_done: BTreeMap::new(), last_event };
        for ((event, destination), account) in accounts.iter() {
            if responsible(unit, account).is_none() {
                pace.done(destination.clone(), ranked(event));
            }
        }
        Some(pace)
    }

    fn done(&mut self, destination: String, event: Ranked) {
        let last = self.last_done.entry(destination).or_default();
        if *last < event {
            *last = event;
        }
    }

    fn merged(mut self, other: Self) -> Self {
        self.last_us = self.last_us.max(other.last_us);
        self.last_event = self.last_event.max(other.last_event);
        for (own, other) in self.steps_ms.iter_mut().zip(other.steps_ms) {
            *own = other.min(*own);
        }
        other.last_done.into_iter().for_each(|(destination, event)| self.done(destination, event));
        self
    }

    fn is_overtaken_or_last(&self, event: &str, destination: &str) -> bool {
        let event = Some(ranked(event));
        self.last_done.get(destination) >= event.as_ref() || self.last_event == event
    }
}

/// The events that a timeout left in a history, or in some of its slices.
#[derive(Default)]
pub(super) struct Backlog {
    events: BTreeSet<String>,
    worst: Option<Left>,
    quiet_ms: u64,
}

/// One such event. The greatest has the strongest evidence and is at the head of the backlog.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Left {
    state: State,
    place: Reverse<(u64, EventAt)>,
    why: String,
}

impl Backlog {
    pub(super) fn of(unit: &Unit, history: &History, pace: &Pace) -> Option<Self> {
        let timeline = Timeline::until_timeout(history)?.paced(history, pace);
        let accounts = shared_accounts(history, &unit.scope).ok()?;
        let cursors = final_cursors(history, &unit.scope.destinations).ok()?;
        let outbox = outbox_rows(history);
        let mut backlog = Self { quiet_ms: timeline.quiet_ms, ..Self::default() };
        for (key, account) in accounts.iter() {
            let (event, destination) = key;
            let row = outbox.get(event.as_str()).and_then(|steps| steps.last());
            let role = match row.is_some_and(|row| row.status.waits()) {
                true => Some(Role::Relay),
                false => responsible(unit, account),
            };
            let Some(role) = role else { continue };
            let may_be_nacked = unit.broker.semantics().has_per_message_acks
                && account.effects == 0
                && pace.is_overtaken_or_last(event, destination);
            let (state, why) =
                timeline.state(unit, &Pending { event, destination, role, may_be_nacked });
            let open = first_open(history, event, cursors[destination.as_str()]);
            let left = Left { state, place: Reverse((open, key.clone())), why };
            backlog.events.insert(event.clone());
            backlog.worst = backlog.worst.max(Some(left));
        }
        Some(backlog)
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.events.extend(other.events);
        self.quiet_ms = self.quiet_ms.max(other.quiet_ms);
        self.worst = self.worst.take().max(other.worst);
    }

    pub(super) fn unfinished(
        self,
        unit: &Unit,
        history: &History,
        names: SettingNames,
    ) -> Option<Unfinished> {
        // The delivery cap is a finding of its own.
        let is_capped = history.global_events().any(|own| matches!(own, Event::CapReached { .. }));
        let Self { events, worst, quiet_ms } = self;
        let Left { state, why, .. } =
            worst.filter(|left| !is_capped || left.state == State::CrashLoop)?;
        let why = match state {
            State::Advancing | State::NotDue => format!(
                "time ran out with {} unfinished, but {why}; raise {} (now {})",
                named(&events),
                names.deadline,
                unit.limits.deadline_s
            ),
            State::Stalled => {
                format!("{why} (raise {} if such a pause is expected)", names.deadline)
            }
            State::CrashLoop => why,
        };
        Some(Unfinished { events, state, why, quiet_ms })
    }
}

/// The sequence number at which the final read found the event's first unacknowledged message.
fn first_open(history: &History, event: &str, cursor: &Cursor) -> u64 {
    let open = history.about(event).find(|record| {
        let Event::LogEntry(entry) = &record.event else { return false };
        (entry.topic, entry.why, entry.aborted) == (TopicRole::Source, ReadWhy::Final, false)
            && !cursor.acknowledges(&entry.position)
    });
    open.map_or(u64::MAX, |record| record.seq)
}

/// The role that has to act next on an event; none if the event is done or lost.
fn responsible(unit: &Unit, account: &Account) -> Option<Role> {
    let has_redriver = || unit.workers.values().any(|spec| spec.role == Role::Redriver);
    if account.dispositions.contains(&Disposition::Backlog) {
        Some(Role::Consumer)
    } else if account.waits_dead() && has_redriver() {
        Some(Role::Redriver)
    } else {
        let is_unsent =
            account.fate == Fate::MayExist && account.publication == Publication::Unknown;
        is_unsent.then_some(Role::Producer)
    }
}

struct Pending<'a> {
    event: &'a str,
    destination: &'a str,
    role: Role,
    may_be_nacked: bool,
}

/// The state of a unit's workers at its first timeout.
#[derive(Default)]
struct Timeline<'a> {
    /// The times of the last progress and of the timeout.
    last_us: u64,
    end_us: u64,
    /// The wait for each step of a program.
    steps_ms: Vec<u64>,
    /// Time without any progress, less the time in which the runner itself was suspended.
    quiet_ms: u64,
    /// The longest wait for one step of a program.
    slowest_ms: Option<u64>,
    /// Processes that became ready, and that the runner has not ended.
    ready: BTreeSet<&'a Process>,
    delivered: BTreeMap<(&'a Process, &'a str), usize>,
    /// Events that had been published.
    published: BTreeSet<&'a str>,
    /// Exits of programs since the last progress or fault.
    exits: Vec<(&'a Process, Exit, &'a str)>,
}

impl<'a> Timeline<'a> {
    fn until_timeout(history: &'a History) -> Option<Self> {
        let records = history.records();
        let end = records.iter().position(|record| is_timeout(&record.event))?;
        let (mut timeline, mut reached) = (Self::default(), BTreeSet::new());
        let (mut last_us, mut steps) = (records.first()?.at_us, HashSet::new());
        for Record { at_us, event, .. } in &records[..end] {
            let is_progress = match event {
                Event::ClaimAt(at) => reached.insert((&at.process.worker, at.point, &at.event)),
                // A fault on every frame repeats its steps without end.
                Event::Fault(step) => {
                    timeline.exits.clear();
                    steps.insert((&step.fault, std::mem::discriminant(&step.stage)))
                }
                other => timeline.note(other, at_us.saturating_sub(last_us) / 1000),
            };
            if is_progress {
                last_us = *at_us;
            }
        }
        Some(Self { last_us, end_us: records[end].at_us, ..timeline })
    }

    /// Measures the pauses against the progress on all events, not only those of one slice.
    fn paced(self, history: &History, pace: &Pace) -> Self {
        let (last_us, end_us) = (pace.last_us, self.end_us);
        let suspended = history.events().filter_map(|event| match event {
            Event::Gap { gap_us, ended_us } if (last_us..=end_us).contains(ended_us) => {
                Some(gap_us)
            }
            _ => None,
        });
        let quiet_us = end_us.saturating_sub(last_us);
        let quiet_ms = suspended.fold(quiet_us, |left, gap| left.saturating_sub(*gap)) / 1000;
        Self { quiet_ms, slowest_ms: pace.steps_ms.iter().copied().max(), ..self }
    }

    /// Returns whether the record is progress.
    fn note(&mut self, event: &'a Event, since_ms: u64) -> bool {
        match event {
            Event::WorkerStarted { .. } => return true,
            Event::ClaimReady { process } | Event::Subscribed { process } => {
                return self.ready.insert(process);
            }
            Event::ClaimResult(result)
                if result.operation == Operation::Publish && result.outcome == CallOutcome::Ok =>
            {
                return self.published.insert(&result.event);
            }
            Event::Progressed { .. } => {
                self.steps_ms.push(since_ms);
                self.exits.clear();
                return true;
            }
            Event::Delivered { process, event } => {
                let times = self.delivered.entry((process, event)).or_default();
                *times += 1;
                return *times == 1;
            }
            Event::WorkerExited { process, signalled_by_us: Some(_), .. } => {
                self.ready.remove(process);
            }
            Event::ProgramExited { process, exit, output } => {
                self.ready.remove(process);
                self.exits.push((process, *exit, output));
            }
            _ => {}
        }
        false
    }

    fn state(&self, unit: &Unit, pending: &Pending<'_>) -> (State, String) {
        let Pending { event, destination, role, .. } = *pending;
        let workers = unit.workers.iter().filter(|(_, spec)| {
            spec.role == role && spec.destination.as_deref().is_none_or(|own| own == destination)
        });
        let workers: BTreeMap<&String, &WorkerSpec> = workers.collect();
        if let Some(why) = workers.keys().find_map(|name| self.crash_loop(name, event)) {
            return (State::CrashLoop, why);
        }
        let quiet_s = self.quiet_ms / 1000;
        // Progress extends the deadline to half its length, so a shorter pause is no standstill.
        if self.quiet_ms < u64::from(unit.limits.deadline_s) * 1000 / 3 {
            return (
                State::Advancing,
                format!("the workers last made progress {quiet_s} s earlier"),
            );
        }
        if role == Role::Producer || role == Role::Consumer && !self.published.contains(event) {
            return (State::NotDue, format!("the publish of {event} had not been confirmed"));
        }
        let running = self.ready.iter().find_map(|process| {
            let (_, spec) = workers.iter().find(|(name, _)| process.is_of(name))?;
            let has_it = spec.program.is_none() || self.delivered.contains_key(&(process, event));
            has_it.then_some((process, spec))
        });
        let Some((process, spec)) = running else {
            // The runner ends stale sessions for a `state` check, so only a reconnect can be due.
            let is_due = unit.state().is_some() && self.quiet_ms > UNKNOWN_DELAY_MS;
            let is_consumer = |process: &&&Process| workers.keys().any(|name| process.is_of(name));
            if let Some(process) = self.ready.iter().find(is_consumer).filter(|_| is_due) {
                let why = format!("{process} did not fetch {event} for {quiet_s} s");
                return (State::Stalled, why);
            }
            let exit = self.exits.last().map(|(process, exit, output)| {
                format!(" ({process} exited with {exit}; its output ends with: {output})")
            });
            let exit = exit.unwrap_or_default();
            return (State::NotDue, format!("no running {role} had received {event}{exit}"));
        };
        let is_retried = self.delivered.get(&(*process, event)) >= Some(&REDELIVERY_LOOP);
        let (timer, due_ms) = match (&spec.program, self.slowest_ms) {
            (None, _) => timers::longest(unit, spec),
            (Some(_), Some(slowest_ms)) if is_retried || !pending.may_be_nacked => {
                ("a slow handler".into(), PROGRAM_STALL_MS.max(slowest_ms * SLOWEST_STEPS))
            }
            (Some(_), _) => ("a slow handler or a redelivery delay".into(), UNKNOWN_DELAY_MS),
        };
        let idle = format!("{process} made no progress on {event} for {quiet_s} s");
        match self.quiet_ms > due_ms {
            true => (State::Stalled, idle),
            false => (
                State::NotDue,
                format!(
                    "{event} may not have been due: {timer} explains up to {due_ms} ms, and \
                     the pause was {quiet_s} s"
                ),
            ),
        }
    }

    fn crash_loop(&self, worker: &str, event: &str) -> Option<String> {
        let exits = self.exits.iter().filter(|(process, ..)| {
            process.is_of(worker) && self.delivered.contains_key(&(process, event))
        });
        let (times, (_, exit, output)) = (1..).zip(exits).last()?;
        (times >= CRASH_LOOP_EXITS).then(|| {
            format!(
                "crash loop: `{worker}` exited {times} times in a row with {event} \
                 unacknowledged, last with {exit}; its output ends with: {output}"
            )
        })
    }
}
