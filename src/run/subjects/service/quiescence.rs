//! Waits until a service has finished its background work.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::api::{attribution, sender};
use super::pipeline::{pause_of_unknown_service, subscriptions};
use super::{find_starting, plain, requests};
use crate::checks::state::dead_letters::diverted_events;
use crate::checks::state::{StateSpec, recorded_tables};
use crate::effects;
use crate::env::EnvError;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Table, TableKind};
use crate::names::Cause;
use crate::plan::UnitKind;
use crate::run::activity::{self, Stopwatch};
use crate::run::context::{UnitContext, abort};
use crate::run::triggers::interaction;
use crate::run::{references, user_data};
use crate::spec::FaultSpec;
use crate::spec::admin::AdminAction;
use crate::wait::{self, PollOutcome};

/// How long a service with unacknowledged messages may pause before the deadline stops moving.
/// Its timers are unknown, and only waiting distinguishes a long one from a stall.
pub(in crate::run) const PAUSE_MAX: Duration = Duration::from_secs(80);
/// An error can last twice as long as planned, and a backoff has jitter.
const BACKOFF_FACTOR: u32 = 3;
const DEFAULT_SETTLE_S: u16 = 6;
/// Enough once the service has written as much as it does without faults.
const SHORT_SETTLE_TIME: Duration = Duration::from_secs(1);
/// If no write is known to be missing, activity that outlasts the settle time by this much may be
/// how the service idles: it spins, or keeps a row locked.
const IDLE_ACTIVITY_AFTER: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// By table, a value that each write changes: their count, or else a fingerprint of the rows.
type Writes = BTreeMap<String, String>;

/// How long a service must be inactive before it counts as finished.
pub(super) fn settle_time(spec: &StateSpec) -> Duration {
    Duration::from_secs(spec.settle_s.unwrap_or(DEFAULT_SETTLE_S).into())
}

fn count_writes<'a>(spec: &StateSpec, tables: impl Iterator<Item = &'a Table>) -> Writes {
    let judged = tables.filter(|table| table.writes > 0 && spec.judges(table));
    let version = |table: &Table| match table.kind {
        TableKind::Probe => spec.fingerprint(table),
        _ => table.writes.to_string(),
    };
    judged.map(|table| (table.label(), version(table))).collect()
}

/// The writes of a service that has finished, if its fault-free run implies them.
fn expected_writes(context: &UnitContext, spec: &StateSpec, reference: &History) -> Option<Writes> {
    let tables = recorded_tables(reference);
    if spec.withheld.is_none() {
        return Some(count_writes(spec, tables));
    }
    if reference.events().any(|event| matches!(event, Event::SetUp { .. })) {
        return None;
    }
    let events = context.unit.workload.events.into();
    let mut writes = Writes::new();
    for table in tables.filter(|table| table.writes > 0 && spec.judges(table)) {
        let count = without_one_event(table.writes, events);
        writes.insert(table.label(), count.filter(|_| table.kind != TableKind::Probe)?.to_string());
    }
    Some(writes).filter(|writes| !writes.is_empty())
}

/// `None` unless the writes divide evenly among several events.
fn without_one_event(writes: u64, events: u64) -> Option<u64> {
    (events > 1 && writes.is_multiple_of(events)).then(|| writes - writes / events)
}

async fn current_writes(context: &UnitContext, spec: &StateSpec) -> Result<Writes, EnvError> {
    let mut tables = effects::activity(&context.effect_sources()).await?;
    // The fingerprints of the fault-free runs come from their histories.
    user_data::conceal_tables(&context.unit, &mut tables);
    Ok(count_writes(spec, tables.iter()))
}

/// Whether the service has written as much as in its fault-free runs.
pub(in crate::run) async fn has_written_all(context: &UnitContext, references: &[History]) -> bool {
    let Some(spec) = context.unit.state_check() else { return false };
    let Ok(tables) = effects::activity(&context.effect_sources()).await else { return false };
    !spec.lacks_writes(&tables, &Vec::from_iter(references))
}

/// Evidence that a service has not finished, although it writes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Work {
    Call,
    Computation,
    Transaction,
}

impl Work {
    fn find(context: &UnitContext) -> Option<Self> {
        if requests::has_pending_call(context) {
            Some(Self::Call)
        } else if activity::is_computing(context) {
            Some(Self::Computation)
        } else {
            activity::has_open_transaction(context).then_some(Self::Transaction)
        }
    }

    fn describe(self) -> &'static str {
        match self {
            Self::Call => "was still waiting for an HTTP response",
            Self::Computation => "was still computing",
            Self::Transaction => "still had an open transaction",
        }
    }
}

/// Whether the service has rested for so long that no more requests are expected.
pub(super) fn is_idle(context: &UnitContext) -> bool {
    let Some(spec) = context.unit.state_check() else { return false };
    let required = match Work::find(context) {
        None => settle_time(spec),
        Some(Work::Computation) if requests::is_retrying(context) => settle_time(spec),
        Some(Work::Transaction) => settle_time(spec) + IDLE_ACTIVITY_AFTER,
        Some(Work::Call | Work::Computation) => return false,
    };
    requests::standstill(context) > required && find_starting(context).is_none()
}

/// Makes the unit inconclusive, because the work that is missing may only be late.
fn give_up(context: &UnitContext, work: Option<Work>) -> EnvError {
    let state = work.map_or("had been too busy or starved of CPU time to settle", Work::describe);
    let detail =
        format!("at the deadline, the service {state}; raise the time limit or lower `--jobs`");
    abort(context, Cause::Deadline, "settle", detail.clone());
    EnvError::new("settle", detail)
}

/// A period in which the service wrote nothing.
struct QuietPeriod {
    writes: Writes,
    since: Stopwatch,
    statements_before: u64,
}

impl QuietPeriod {
    fn from_now(context: &UnitContext, writes: Writes) -> Self {
        Self {
            writes,
            since: Stopwatch::start(context),
            statements_before: count_statements(context),
        }
    }

    fn is_interrupted(&self, context: &UnitContext, writes: &Writes) -> bool {
        *writes != self.writes || find_starting(context).is_some() || has_active_fault(context)
    }

    /// Keeps the period up to date until this is cancelled.
    async fn follow(&mut self, context: &UnitContext, spec: &StateSpec) {
        loop {
            if let Ok(writes) = current_writes(context, spec).await
                && self.is_interrupted(context, &writes)
            {
                *self = Self::from_now(context, writes);
            }
            wait::sleep_until(Instant::now() + POLL_INTERVAL).await;
            interaction::wait_for_traffic(context).await;
        }
    }

    /// Whether the service has sent SQL statements during the period.
    fn has_polled(&self, context: &UnitContext) -> bool {
        count_statements(context) > self.statements_before
    }
}

/// The response to the last ACK can trigger a fault after the broker has shown an empty backlog.
pub(super) fn has_active_fault(context: &UnitContext) -> bool {
    let progress = context.progress();
    let mut ids = context.unit.faults.iter().map(FaultSpec::id);
    ids.any(|id| progress.is_triggered(id) && !progress.is_fault_finished(id))
}

fn is_rewind(fault: &FaultSpec) -> bool {
    matches!(fault, FaultSpec::Admin(spec) if spec.action == AdminAction::Rewind)
}

fn count_statements(context: &UnitContext) -> u64 {
    context.progress().statements().values().sum()
}

/// Waits until the service has finished. It may acknowledge a message long before that.
pub(super) async fn wait_until_finished(context: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = context.unit.state_check() else { return Ok(()) };
    if plain::is_plain(context) {
        references::note_settling_plainly(context);
    }
    let mut quiet = QuietPeriod::from_now(context, Writes::new());
    tokio::select! {
        biased;
        () = references::wait_for_end(context) => {}
        () = quiet.follow(context, spec) => {}
    }
    let references = context.fault_free_runs();
    loop {
        quiet = wait_until_quiet(context, spec, &references, quiet).await?;
        // A relay may have published since the topics between the services were last drained.
        while subscriptions::wait_until_drained(context).await? {
            quiet = wait_until_quiet(context, spec, &references, quiet).await?;
        }
        let Some(pause) = allowed_pause(context, spec, &references, &quiet).await? else {
            break;
        };
        if !writes_again(context, spec, &quiet, pause).await? {
            if quiet.has_polled(context) {
                let quiet_s = quiet.since.unstarved(context).as_secs();
                context.recorder.record(Event::StillPolling { quiet_s });
            }
            break;
        }
        if Instant::now() > context.deadline.at() {
            return Err(EnvError::new("settle", "the service was still writing at the deadline"));
        }
        quiet = QuietPeriod::from_now(context, Writes::new());
    }
    context.recorder.record(Event::Listening { ports: plain::listening_ports(context) });
    if plain::is_plain(context) {
        references::note_settled_plainly(context);
    }
    Ok(())
}

async fn wait_until_quiet(
    context: &UnitContext,
    spec: &StateSpec,
    references: &[History],
    so_far: QuietPeriod,
) -> Result<QuietPeriod, EnvError> {
    // A duplicate that is processed in the background comes after all the expected writes.
    let has_duplicates = !context.unit.workload.again.is_empty()
        || context.unit.faults.iter().any(is_rewind)
        || !context.progress().supervisor.copies.is_empty()
        || context.progress().feed.has_sent_duplicates();
    let may_shorten = spec.settle_s.is_none() && !has_duplicates;
    let reference = references.first().filter(|_| may_shorten);
    let expected = reference.and_then(|history| expected_writes(context, spec, history));
    let quiet = Mutex::new(so_far);
    let lock_quiet = || quiet.lock().unwrap_or_else(PoisonError::into_inner);
    let earliest_end = Instant::now() + settle_time(spec) * 3 + IDLE_ACTIVITY_AFTER;
    let deadline = context.deadline.timer(context.deadline.at().max(earliest_end));
    let waited = wait::until("the service to stop writing", deadline, POLL_INTERVAL, || async {
        let since = lock_quiet().since;
        let quiet_for = since.unstarved(context);
        let is_complete = expected.as_ref() == Some(&lock_quiet().writes);
        let is_due = is_complete && quiet_for >= SHORT_SETTLE_TIME
            || since.rested(context) >= settle_time(spec);
        let is_overdue = quiet_for >= settle_time(spec) + IDLE_ACTIVITY_AFTER;
        // This comes first, so that a transaction is seen either as open or by its writes.
        if is_due || is_overdue {
            activity::sample_transactions(context).await;
        } else if !lock_quiet().writes.is_empty() && !is_complete {
            let until_due = settle_time(spec).saturating_sub(since.rested(context) + POLL_INTERVAL);
            let _ = tokio::time::timeout(until_due, interaction::wait_for_traffic(context)).await;
        }
        let work = Work::find(context);
        let writes = match current_writes(context, spec).await {
            _ if context.progress().halt_reason().is_some() => return PollOutcome::Done(()),
            Ok(writes) => writes,
            Err(error) => return PollOutcome::NotYet(error.to_string()),
        };
        let observation = format!("writes by table: {writes:?}");
        if lock_quiet().is_interrupted(context, &writes) {
            *lock_quiet() = QuietPeriod::from_now(context, writes);
            return PollOutcome::NotYet(observation);
        }
        let is_over = match work {
            None => is_due,
            Some(work) => is_overdue && accept_lasting(context, spec, references, work).await,
        };
        PollOutcome::when(is_over, || observation)
    });
    if let Err(timeout) = waited.await {
        let work = Work::find(context);
        let has_stopped_writing = lock_quiet().since.elapsed() > settle_time(spec);
        let is_busy = work.is_some() || has_stopped_writing;
        return Err(if is_busy {
            give_up(context, work)
        } else {
            EnvError::new("settle", timeout)
        });
    }
    Ok(quiet.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Decides whether activity that has long gone on without a write is how the service idles.
async fn accept_lasting(
    context: &UnitContext,
    spec: &StateSpec,
    references: &[History],
    work: Work,
) -> bool {
    match work {
        Work::Computation | Work::Transaction if context.unit.kind == UnitKind::Baseline => {
            activity::accept_as_idle(context);
            true
        }
        // A handler that recognises a duplicate may return without ending its transaction.
        Work::Transaction => {
            spec.withheld.is_some()
                || !sender::failed_requests(context).is_empty()
                || has_written_all(context, references).await
        }
        Work::Call | Work::Computation => false,
    }
}

/// How long the service may pause, if work is missing that it may still do.
async fn allowed_pause(
    context: &UnitContext,
    spec: &StateSpec,
    references: &[History],
    quiet: &QuietPeriod,
) -> Result<Option<Duration>, EnvError> {
    let [first, second] = references else { return Ok(pause_of_unknown_service(context)) };
    if spec.withheld.is_some() || has_written_all(context, references).await {
        return Ok(None);
    }
    // A job table is often ignored, because its attempt counters vary.
    let every_table = StateSpec { ignore: Vec::new(), ..spec.clone() };
    let mut tables = effects::snapshot(&context.effect_sources(), &every_table).await?;
    attribution::add_to_rows(context, &mut tables);
    user_data::conceal_tables(&context.unit, &mut tables);
    // A dead letter of a later service is redriven only after this wait.
    let may_be_redriven =
        !context.unit.subscriptions().is_empty() && context.progress().supervisor.copies.is_empty();
    if may_be_redriven && !diverted_events(tables.iter(), first).is_empty() {
        return Ok(None);
    }
    let without_absent = attribution::runs_without_absent(context, &tables);
    let expected = match without_absent.as_deref() {
        None => [first, second],
        Some([first, second]) => [first, second],
        // The runs that show whether work is missing come later.
        Some(_) if quiet.has_polled(context) => return Ok(Some(PAUSE_MAX)),
        Some(_) => return Ok(backoff_after_faults(context)),
    };
    let Some(missing) = spec.missing_work(&tables, expected) else { return Ok(None) };
    // Without ACKs, nothing shows that the service has finished with a message.
    let consumption = &context.progress().supervisor.consumption;
    let mut destinations = context.names.destinations.keys();
    let holds_job = missing.has_all_events && !missing.is_database_final;
    let may_have_lease = missing.leasing_table.is_some() || holds_job && quiet.has_polled(context);
    if may_have_lease || destinations.any(|destination| consumption.is_self_managed(destination)) {
        return Ok(Some(PAUSE_MAX));
    }
    Ok(backoff_after_faults(context).filter(|_| holds_job))
}

/// An exponential backoff can sleep for as long again as its requests have failed.
fn backoff_after_faults(context: &UnitContext) -> Option<Duration> {
    let faults = context.unit.faults.iter().filter_map(FaultSpec::as_interaction);
    let lasting =
        faults.filter(|fault| !fault.action.ends_process() && !fault.action.completes_request());
    let longest_ms = lasting.filter_map(|fault| fault.lasts?.to_millis(None)).max()?;
    Some(PAUSE_MAX.min(Duration::from_millis(longest_ms) * BACKOFF_FACTOR))
}

/// Whether the service writes again within the longest pause that it is allowed.
async fn writes_again(
    context: &UnitContext,
    spec: &StateSpec,
    quiet: &QuietPeriod,
    pause: Duration,
) -> Result<bool, EnvError> {
    let earliest_end = Instant::now() + PAUSE_MAX + IDLE_ACTIVITY_AFTER;
    let deadline = context.deadline.timer(context.deadline.at().max(earliest_end));
    let resumed = wait::until("pending work", deadline, POLL_INTERVAL, || async {
        interaction::wait_for_traffic(context).await;
        let is_over = quiet.since.unstarved(context) >= pause && Work::find(context).is_none();
        match current_writes(context, spec).await {
            Ok(writes) if writes != quiet.writes => PollOutcome::Done(true),
            _ if is_over || context.progress().halt_reason().is_some() => PollOutcome::Done(false),
            _ => PollOutcome::NotYet(String::from("no write")),
        }
    });
    let has_resumed = resumed.await.map_err(|_| give_up(context, Work::find(context)))?;
    if has_resumed {
        context.deadline.note_progress();
    }
    Ok(has_resumed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_writes_of_a_control_are_known_only_if_each_event_has_the_same_share() {
        assert_eq!(without_one_event(20, 10), Some(18));
        assert_eq!(without_one_event(21, 10), None);
        assert_eq!(without_one_event(3, 1), None);
    }
}
