//! Waits until a service has finished its background work.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::starting;
use crate::checks::state::{StateSpec, recorded_tables};
use crate::effects;
use crate::env::EnvError;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::Table;
use crate::process::sockets;
use crate::run::context::UnitContext;
use crate::wait::{self, PollOutcome};

/// How long a program with unacknowledged messages may pause before the deadline stops moving.
/// Its timers are unknown, and waiting tells a long one from a stall.
pub(in crate::run) const PAUSE_MAX: Duration = Duration::from_secs(80);
const SETTLE_S: u16 = 6;
/// Enough once the service has written as much as it does without faults.
const BRIEF_PAUSE: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Row changes by table.
type Writes = BTreeMap<String, u64>;

pub(super) fn pause(spec: &StateSpec) -> Duration {
    Duration::from_secs(spec.settle_s.unwrap_or(SETTLE_S).into())
}

fn writes<'a>(spec: &StateSpec, all: impl Iterator<Item = &'a Table>) -> Writes {
    let judged = all.filter(|table| table.writes > 0 && spec.judges(table));
    judged.map(|table| (table.label(), table.writes)).collect()
}

async fn current_writes(context: &UnitContext, spec: &StateSpec) -> Result<Writes, EnvError> {
    Ok(writes(spec, effects::activity(&context.effect_sources()).await?.iter()))
}

/// Whether the service has written as much as in its fault-free runs.
pub(in crate::run) async fn has_written_all(context: &UnitContext, references: &[History]) -> bool {
    let Some(spec) = context.unit.state_check() else { return false };
    let Ok(tables) = effects::activity(&context.effect_sources()).await else { return false };
    !spec.lacks_writes(&tables, &Vec::from_iter(references))
}

/// A period in which the service wrote nothing.
struct Quiet {
    writes: Writes,
    since: Instant,
    /// The number of SQL statements that had been sent at its start.
    statements: u64,
}

impl Quiet {
    fn from_now(context: &UnitContext, writes: Writes) -> Self {
        Self { writes, since: Instant::now(), statements: statements(context) }
    }

    fn has_polled(&self, context: &UnitContext) -> bool {
        statements(context) > self.statements
    }
}

fn statements(context: &UnitContext) -> u64 {
    context.progress().statements().values().sum()
}

/// Waits until the service has finished. It may acknowledge a message long before that.
pub(super) async fn until_finished(context: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = context.unit.state_check() else { return Ok(()) };
    let references = context.fault_free_runs();
    loop {
        let quiet = until_quiet(context, spec, &references).await?;
        if !may_resume(context, spec, &references, &quiet).await? {
            break;
        }
        if !resumes(context, spec, &quiet).await {
            if quiet.has_polled(context) {
                let quiet_s = quiet.since.elapsed().as_secs();
                context.recorder.record(Event::StillPolling { quiet_s });
            }
            break;
        }
        if Instant::now() > context.deadline.at() {
            return Err(EnvError::new("settle", "the service was still writing at the deadline"));
        }
    }
    let pids = context.running_processes().into_iter().flat_map(|worker| worker.pids());
    context
        .recorder
        .record(Event::Listening { ports: pids.flat_map(sockets::listening_ports).collect() });
    Ok(())
}

async fn until_quiet(
    context: &UnitContext,
    spec: &StateSpec,
    references: &[History],
) -> Result<Quiet, EnvError> {
    let usual = references.first().map(|reference| writes(spec, recorded_tables(reference)));
    // A duplicate that is processed in the background comes after all the usual writes.
    let usual = usual.filter(|_| spec.settle_s.is_none() && context.unit.workload.again.is_empty());
    let quiet = Mutex::new(Quiet::from_now(context, Writes::new()));
    let deadline = context.deadline.at().max(Instant::now() + pause(spec) * 3);
    let waited = wait::until("the service to stop writing", deadline, LOOK_EVERY, || async {
        let now = match current_writes(context, spec).await {
            Ok(writes) => writes,
            Err(error) => return PollOutcome::NotYet(error.to_string()),
        };
        let needed = if usual.as_ref() == Some(&now) { BRIEF_PAUSE } else { pause(spec) };
        let mut quiet = quiet.lock().unwrap_or_else(PoisonError::into_inner);
        if now != quiet.writes || starting(context).is_some() {
            *quiet = Quiet::from_now(context, now);
        }
        match quiet.since.elapsed() >= needed || context.progress().halt_reason().is_some() {
            true => PollOutcome::Done(()),
            false => PollOutcome::NotYet(format!("writes by table: {:?}", quiet.writes)),
        }
    });
    waited.await.map_err(|error| EnvError::new("settle", error))?;
    Ok(quiet.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Whether work is missing that the service may still do.
async fn may_resume(
    context: &UnitContext,
    spec: &StateSpec,
    references: &[History],
    quiet: &Quiet,
) -> Result<bool, EnvError> {
    let [first, second] = references else { return Ok(false) };
    if spec.withheld.is_some() || has_written_all(context, references).await {
        return Ok(false);
    }
    // A job table is often ignored, because its attempt counters vary.
    let every_table = StateSpec { ignore: Vec::new(), ..spec.clone() };
    let found = effects::snapshot(&context.effect_sources(), &every_table).await?;
    let Some(shortfall) = spec.missing_work(&found, [first, second]) else { return Ok(false) };
    // Without ACKs, nothing shows that the service has finished with a message.
    let consumption = &context.progress().programs.consumption;
    let mut destinations = context.names.destinations.keys();
    Ok(destinations.any(|destination| consumption.is_self_managed(destination))
        || shortfall.leasing_table.is_some()
        || shortfall.has_all_events && quiet.has_polled(context))
}

/// Whether the service writes again within the longest pause that it is allowed.
async fn resumes(context: &UnitContext, spec: &StateSpec, quiet: &Quiet) -> bool {
    let deadline = quiet.since + PAUSE_MAX;
    let resumed = wait::until("pending work", deadline, LOOK_EVERY, || async {
        match current_writes(context, spec).await {
            Ok(writes) if writes != quiet.writes => PollOutcome::Done(true),
            _ if context.progress().halt_reason().is_some() => PollOutcome::Done(false),
            _ => PollOutcome::NotYet(String::from("no write")),
        }
    });
    let has_resumed = resumed.await.unwrap_or(false);
    if has_resumed {
        context.deadline.note_progress();
    }
    has_resumed
}
