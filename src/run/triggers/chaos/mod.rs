//! Runs a chaos schedule during a phase: paces the workload, starts steps and samples offsets.

mod agenda;
pub(in crate::run) mod frames;
mod server_steps;
mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use self::agenda::{Agenda, Entry};
use crate::checks::CheckSpec;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::faults::target::Progress;
use crate::names::{Cause, EventSet, Role};
use crate::plan::Unit;
use crate::run::context::{LOOK_EVERY, UnitContext, WorkerBuild, abort};
use crate::run::subjects::service::{self, quiescence};
use crate::run::{feed, monitor, subjects};
use crate::spec::chaos::{ChaosSpec, Step, StepKind};
use crate::spec::duration::DurationSpec;
use crate::spec::frame::FrameAction;
use crate::wait::{self, PollOutcome};
use crate::workers::protocol::STREAMED_WORKLOAD;

const TICK: Duration = Duration::from_millis(10);
const NUDGE_EVERY: Duration = Duration::from_millis(500);
const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// The producer's largest lead over the consumer, in events. It bounds the wait after Ctrl-C.
const LEAD: u32 = 20_000;
/// Longer than the usual auto-commit interval of 5 s.
const IDLE: Duration = Duration::from_secs(8);
/// Longer than a client needs to notice a dead connection and reconnect.
const STUCK: Duration = Duration::from_secs(120);
/// Longer than any step takes to heal.
const HEALING: Duration = Duration::from_secs(600);
const STARTING: Duration = Duration::from_secs(60);

/// The state of a unit's schedule.
#[derive(Debug, Default)]
pub(in crate::run) struct Chaos {
    state: Mutex<State>,
    /// Steps that no longer hold their frame.
    released: watch::Sender<BTreeSet<String>>,
    end: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct State {
    agenda: Agenda,
    /// The step that waits for a request to fail, and the proxy's action on that request.
    awaiting_request: Option<(String, FrameAction)>,
    /// By step: the receipt of the frame that triggered it.
    trigger_receipts: BTreeMap<String, FaultStage>,
    /// By step: the receipt of the request that it made fail.
    request_receipts: BTreeMap<String, FaultStage>,
    added_instances: u32,
}

impl Chaos {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(in crate::run) fn is_active(&self) -> bool {
        self.lock().agenda.is_active()
    }

    pub(in crate::run) fn has_started(&self) -> bool {
        self.lock().agenda.started > 0
    }

    fn next_instance(&self) -> u32 {
        let mut state = self.lock();
        state.added_instances += 1;
        state.added_instances
    }

    /// Starts no more steps, and makes the active ones heal.
    fn close(&self) {
        self.lock().agenda.close();
        self.end.send_replace(true);
    }

    fn has_ended(&self) -> bool {
        *self.end.borrow()
    }

    async fn ended(&self) {
        // The sender lives as long as `self`.
        let _ = self.end.subscribe().wait_for(|has_ended| *has_ended).await;
    }
}

fn length(time: Option<DurationSpec>) -> Option<Duration> {
    time?.to_millis(None).map(Duration::from_millis)
}

/// Waits for a condition. The caller or the verdict deals with one that stays unmet.
async fn within(limit: Duration, is_met: impl Fn() -> bool) {
    let _ = wait::until("a chaos step", Instant::now() + limit, LOOK_EVERY, || {
        std::future::ready(if is_met() {
            PollOutcome::Done(())
        } else {
            PollOutcome::NotYet(String::new())
        })
    })
    .await;
}

/// Makes a producer that gets its whole workload at once keep the schedule's pace by itself.
pub(in crate::run) fn paced(mut unit: Unit, hired: &BTreeMap<String, WorkerBuild>) -> Unit {
    let Some(duration) = unit.chaos().and_then(|spec| length(spec.duration)) else { return unit };
    let every_ms = (duration / unit.workload.events.max(1)).as_millis();
    let mut workers = unit.workers.clone();
    for spec in workers.values_mut().filter(|own| own.role == Role::Producer) {
        let hired = hired.get(unit.manifest_name_for(spec));
        if every_ms > 0 && hired.is_some_and(|own| !own.capabilities.contains(STREAMED_WORKLOAD)) {
            let options = spec.options.entry(unit.broker).or_default();
            options.entry(String::from("publish_every_ms")).or_insert(every_ms.to_string());
        }
    }
    unit.workers = workers;
    unit
}

/// Arms the schedule before any worker starts. A signal then ends it and the workload early.
pub(in crate::run) fn prepare(context: &Arc<UnitContext>, mut cancel: watch::Receiver<bool>) {
    let Some(spec) = context.unit.chaos() else { return };
    context.progress().chaos.lock().agenda = Agenda::of(spec);
    let phase = context.unit.phases.iter().filter(|phase| phase.name == spec.in_phase);
    let mut started =
        phase.flat_map(|own| &own.start).filter_map(|own| context.unit.workers.get(own));
    if started.any(|worker| worker.role == Role::Producer) {
        context.progress().feed.allow(1);
    }
    context.spawn(|context| async move {
        let _ = cancel.wait_for(|is_cancelled| *is_cancelled).await;
        context.recorder.record(Event::Interrupted {});
        // The fault-free runs of a `state` check had the whole workload.
        if context.unit.state_check().is_none() {
            context.progress().feed.end();
        }
        context.progress().chaos.close();
    });
}

/// Runs the schedule until `phase_ends`, then heals every fault.
pub(in crate::run) async fn during(
    context: &Arc<UnitContext>,
    phase: &str,
    phase_ends: impl Future<Output = ()>,
) {
    let Some(spec) = context.unit.chaos().filter(|spec| spec.in_phase == phase) else {
        return phase_ends.await;
    };
    let (board, chaos) = (context.progress(), &context.progress().chaos);
    let schedule = async {
        tokio::select! {
            () = phase_ends => {}
            () = drive(context, spec) => {}
        }
        chaos.close();
        board.feed.allow(u32::MAX);
        within(HEALING, || !chaos.is_active()).await;
        // A worker that is stopped while it starts has shown neither version nor connections.
        let is_up = |own: &Process| !context.reports_progress(own) || board.is_ready(own);
        within(STARTING, || {
            board.halt_reason().is_some()
                || !board.programs.is_restarting(&spec.worker)
                    && service::starting(context).is_none()
                    && context.running_processes().iter().all(|own| is_up(&own.process))
        })
        .await;
    };
    tokio::select! {
        () = schedule => {}
        () = monitor::sample_offsets(context, SAMPLE_EVERY) => {}
        () = sample_sockets(context) => {}
    }
}

/// The target's processes that can take a fault.
fn ready(context: &UnitContext, spec: &ChaosSpec) -> Vec<Process> {
    let alive = context.running_processes().into_iter().map(|own| own.process.clone());
    alive
        .filter(|own| context.worker_name(own) == spec.worker && context.progress().is_ready(own))
        .collect()
}

async fn drive(context: &Arc<UnitContext>, spec: &ChaosSpec) {
    let (board, chaos, events) =
        (context.progress(), &context.progress().chaos, context.unit.workload.events);
    // A service receives messages long before it handles them, so only its frames count.
    let reports = context.unit.workers.get(&spec.worker).is_some_and(|own| own.program.is_none());
    let references = context.fault_free_runs();
    let (began, mut moved, mut last) = (Instant::now(), Instant::now(), None);
    let (mut allowed, mut nudged, mut has_resent, mut has_restarted) = (1, began, false, false);
    loop {
        let received = if reports { board.events_received() } else { 0 };
        let (unsent, ready, counters) = (unsent(context), ready(context, spec), board.counters());
        let (progress, next) = {
            let agenda = &mut chaos.lock().agenda;
            (agenda.progress, agenda.unsent) = (agenda.progress.max(received), unsent);
            (agenda.progress + unsent, agenda.next_event())
        };
        let timed =
            (progress < events).then(|| chaos.lock().agenda.at_time(Instant::now(), &ready));
        if let Some((entry, process)) = timed.flatten() {
            step::start(context, entry, process, None);
        }
        let now = Some((progress, counters.effects, counters.acknowledged));
        if now != last || chaos.is_active() {
            (last, moved) = (now, Instant::now());
            context.deadline.note_progress();
            board.programs.forgive_exits();
        }
        let limit = match chaos.has_ended() {
            true => u32::MAX,
            false => {
                due(spec, events, began.elapsed()).min(kept(spec, events, progress, next, moved))
            }
        };
        // An error response needs a request to answer.
        if chaos.lock().awaiting_request.is_some() && nudged.elapsed() > NUDGE_EVERY {
            (allowed, nudged) = (u32::saturating_add(allowed, 1), Instant::now());
        }
        allowed = limit.max(allowed);
        board.feed.allow(allowed);
        // A consumer that has not caught up is for the checks to judge.
        let has_caught_up = u64::from(progress - unsent) >= counters.confirmed;
        if has_caught_up {
            give_up_on_stuck_producer(context, spec, moved.elapsed());
        }
        if !chaos.is_active() && has_published(context) {
            // A restart would hide a consumer that hangs on an event that it has received.
            let poison = context.unit.workload.poison.len() as u64;
            let owed = effects_owed(&context.unit.checks, counters.confirmed, poison);
            let is_idle = moved.elapsed() > IDLE
                && has_caught_up
                && counters.effects >= owed * context.names.destinations.len() as u64;
            if !has_resent
                && context.unit.state_check().is_some()
                && counters.confirmed < u64::from(events)
            {
                has_resent = true;
                chaos.close();
                context.spawn(resend);
            } else if !has_restarted
                && is_idle
                && may_have_lost_last_ack(context, &references).await
            {
                has_restarted = true;
                restart_idle(context, spec, ready);
            }
        }
        wait::sleep_until(Instant::now() + TICK).await;
    }
}

/// The deadline of a large workload can be hours away, and the producer is not the subject.
fn give_up_on_stuck_producer(context: &UnitContext, spec: &ChaosSpec, quiet: Duration) {
    let pace = length(spec.duration).unwrap_or_default() / context.unit.workload.events.max(1);
    if quiet < STUCK + pace || context.progress().halt_reason().is_some() {
        return;
    }
    let is_stuck = |own: &Process| {
        context.role(own) == Some(Role::Producer)
            && context.reports_progress(own)
            && context.progress().publish_results(own) < context.progress().feed.planned().into()
    };
    if let Some(own) = context.running_processes().iter().find(|own| is_stuck(&own.process)) {
        let (process, seconds) = (&own.process, quiet.as_secs());
        let detail = format!(
            "{process} has published nothing for {seconds} s without an active fault; its client \
             may not have reconnected, so check its log"
        );
        abort(context, Cause::Environment, "producer", detail);
    }
}

/// Events whose publish failed, so that the consumer will not reach them.
fn unsent(context: &UnitContext) -> u32 {
    let producers = context
        .started_processes()
        .into_iter()
        .filter(|own| context.role(&own.process) == Some(Role::Producer));
    let results =
        producers.map(|own| context.progress().publish_results(&own.process)).max().unwrap_or(0);
    let counters = context.progress().counters();
    let arrived = counters.confirmed.max(counters.received);
    u32::try_from(results.min(context.progress().feed.planned().into()).saturating_sub(arrived))
        .unwrap_or(0)
}

/// How many events the schedule's duration allows by now.
fn due(spec: &ChaosSpec, events: u32, elapsed: Duration) -> u32 {
    let Some(duration) = length(spec.duration) else { return u32::MAX };
    let due = u128::from(events) * elapsed.as_millis() / duration.as_millis().max(1);
    u32::try_from(due + 1).unwrap_or(u32::MAX)
}

/// The event after which the workload is kept for later steps. Lost events never count as
/// progress, so the limit rises while nothing moves.
fn kept(spec: &ChaosSpec, events: u32, progress: u32, next: Option<u32>, moved: Instant) -> u32 {
    let margin = (events / u32::try_from(spec.steps.len() * 2 + 8).unwrap_or(u32::MAX)).max(2);
    let limit = next.map_or(u32::MAX, |event| event + margin).min(progress + LEAD);
    let doublings = u32::try_from(moved.elapsed().as_secs() / 2).unwrap_or(u32::MAX);
    limit.saturating_add(margin.min(LEAD).saturating_mul(2_u32.saturating_pow(doublings) - 1))
}

/// Whether the producers have finished. A fault may have made some of their publishes fail.
pub(in crate::run) fn has_published(context: &UnitContext) -> bool {
    context.progress().chaos.has_started()
        && context.progress().feed.is_over()
        && context
            .running_processes()
            .iter()
            .all(|own| !context.role(&own.process).is_some_and(Role::has_workload))
}

/// Publishes the events that a fault left unconfirmed, because the `state` check needs them all.
async fn resend(context: Arc<UnitContext>) {
    // They arrive late, which would be blamed on the service where the order is guaranteed.
    if crate::verdict::state::guarantees_order(&context.unit) {
        return context
            .progress()
            .halt("a fault made a publish fail, and `state` needs every event");
    }
    for (name, spec) in &context.unit.workers {
        if feed::streams_to(&context, spec)
            && let Err(error) = subjects::start_worker(&context, name).await
        {
            abort(&context, Cause::Environment, &error.what, error.detail);
        }
    }
}

/// A lower bound on the effects that the checks require of each destination.
fn effects_owed(checks: &[CheckSpec], confirmed: u64, poison: u64) -> u64 {
    let owed = checks.iter().map(|check| match check {
        CheckSpec::Effects(spec) if spec.count.excludes_zero() => match spec.of {
            EventSet::All => confirmed,
            EventSet::Healthy => confirmed.saturating_sub(poison),
            _ => 0,
        },
        _ => 0,
    });
    owed.max().unwrap_or(0)
}

/// A consumer may leave a lost offset commit or cumulative ACK to its next one. After the last
/// event there is none, so the backlog of a correct consumer would never drain.
async fn may_have_lost_last_ack(context: &UnitContext, references: &[History]) -> bool {
    context.unit.broker.semantics().assigns_partitions
        || quiescence::has_written_all(context, references).await
}

fn restart_idle(context: &Arc<UnitContext>, spec: &ChaosSpec, ready: Vec<Process>) {
    context.progress().chaos.close();
    for process in ready {
        let id = format!("{}-{}", spec.final_restart(), process.worker);
        context.progress().chaos.lock().agenda.reserve(&id, &process);
        step::start(
            context,
            Entry::new(id, Step::new(StepKind::Terminate, 1)),
            Some(process),
            None,
        );
    }
}

/// Samples each process once it is ready: most do not live until the final sample.
async fn sample_sockets(context: &Arc<UnitContext>) {
    let mut sampled = BTreeSet::new();
    loop {
        let mut new = context.running_processes();
        new.retain(|own| {
            context.progress().is_ready(&own.process) && sampled.insert(own.process.clone())
        });
        if !new.is_empty() {
            let context = Arc::clone(context);
            tokio::task::spawn_blocking(move || context.record_sockets_of(&new, "chaos"));
        }
        wait::sleep_until(Instant::now() + SAMPLE_EVERY / 4).await;
    }
}

#[cfg(test)]
mod tests {
    use super::effects_owed;

    #[test]
    fn only_required_effects_delay_the_final_restart() {
        for (of, count, owed) in [("all", 1, 20), ("healthy", 1, 18), ("all", 0, 0)] {
            let check = serde_json::json!({"effects": {"of": of, "count": {"exactly": count}}});
            let checks = [serde_json::from_value(check).expect("a check")];
            assert_eq!(effects_owed(&checks, 20, 2), owed, "{of}, {count}");
        }
    }
}
