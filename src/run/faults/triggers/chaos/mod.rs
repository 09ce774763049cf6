//! Runs a chaos schedule during a phase: paces the workload, starts steps and samples offsets.

mod duplicate;
pub(crate) mod frames;
pub(super) mod http;
mod scheduler;
mod server_steps;
mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use self::scheduler::{ScheduledStep, StepScheduler};
use crate::checks::CheckSpec;
use crate::checks::spec::chaos::{ChaosSpec, Step, StepKind};
use crate::checks::spec::duration::DurationSpec;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::host::wait;
use crate::names::{Cause, EventSet, Role};
use crate::plan::Unit;
use crate::run::faults::target::Progress;
use crate::run::service::{consumption, quiescence};
use crate::run::unit::context::{LOCAL_POLL_INTERVAL, UnitContext, WorkerBuild, abort};
use crate::run::unit::{feed, monitor, subject};
use crate::run::worker::protocol::STREAMED_WORKLOAD;
use crate::servers::brokers::UnitNames;
use crate::servers::effects::http::Call;

const TICK: Duration = Duration::from_millis(10);
/// While a step waits for a request that it can make fail, one more event is published at this
/// interval (a nudge) to provoke one.
const NUDGE_INTERVAL: Duration = Duration::from_millis(500);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// The producer's largest lead over the consumer, in events. It bounds the wait after Ctrl-C.
const MAX_PRODUCER_LEAD: u32 = 20_000;
/// Longer than the usual auto-commit interval of 5 s.
const CONSUMER_IDLE_TIME: Duration = Duration::from_secs(8);
/// Longer than a client needs to notice a dead connection and reconnect.
const PRODUCER_STUCK_TIME: Duration = Duration::from_secs(120);
/// Longer than any step takes to heal.
const HEAL_TIMEOUT: Duration = Duration::from_secs(600);
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The state of a unit's schedule.
#[derive(Debug, Default)]
pub(crate) struct ChaosState {
    state: Mutex<State>,
    /// Steps that no longer hold their frame.
    released: watch::Sender<BTreeSet<String>>,
    end: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct State {
    scheduler: StepScheduler,
    /// By id: the steps that wait for a request that they can make fail.
    awaiting_request: BTreeMap<String, Step>,
    /// By step: the receipt of the frame that triggered it.
    trigger_receipts: BTreeMap<String, FaultStage>,
    /// By step: the receipt of the first request that it made fail.
    request_receipts: BTreeMap<String, FaultStage>,
    /// By step: the HTTP request that it is about to disrupt, and its sender.
    taken_calls: BTreeMap<String, (Process, Call)>,
    added_instances: u32,
}

impl ChaosState {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn is_active(&self) -> bool {
        self.lock().scheduler.is_active()
    }

    pub(crate) fn has_started(&self) -> bool {
        self.lock().scheduler.steps_started > 0
    }

    pub(crate) fn disrupts_database(&self) -> bool {
        self.lock().scheduler.disrupts_database()
    }

    fn next_instance(&self) -> u32 {
        let mut state = self.lock();
        state.added_instances += 1;
        state.added_instances
    }

    /// Starts no more steps, and makes the active ones heal.
    fn close(&self) {
        self.lock().scheduler.close();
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

fn to_duration(time: Option<DurationSpec>) -> Option<Duration> {
    time?.to_millis(None).map(Duration::from_millis)
}

/// Waits for a condition. The caller or the verdict deals with one that stays unmet.
async fn wait_at_most(timeout: Duration, is_met: impl Fn() -> bool) {
    wait::is_met_by(Instant::now() + timeout, LOCAL_POLL_INTERVAL, is_met).await;
}

/// Makes a producer that gets its whole workload at once keep the schedule's pace by itself.
pub(crate) fn pace_producers(mut unit: Unit, builds: &BTreeMap<String, WorkerBuild>) -> Unit {
    let duration = unit.chaos().and_then(|spec| to_duration(spec.duration)).unwrap_or_default();
    let interval_ms = (duration / unit.workload.events.max(1)).as_millis();
    if interval_ms == 0 {
        return unit;
    }
    let mut workers = unit.workers.clone();
    for spec in workers.values_mut().filter(|spec| spec.role == Role::Producer) {
        let build = builds.get(unit.manifest_name_for(spec));
        if build.is_some_and(|build| !build.capabilities.contains(STREAMED_WORKLOAD)) {
            let options = spec.options.entry(unit.broker).or_default();
            options.entry(String::from("publish_every_ms")).or_insert(interval_ms.to_string());
        }
    }
    unit.workers = workers;
    unit
}

/// Arms the schedule before any worker starts. A signal then ends it and the workload early.
pub(crate) fn prepare(context: &Arc<UnitContext>, mut cancel: watch::Receiver<bool>) {
    let Some(spec) = context.unit.chaos() else { return };
    context.progress().chaos.lock().scheduler = StepScheduler::new(spec);
    let phases = context.unit.phases.iter().filter(|phase| phase.name == spec.in_phase);
    let mut started =
        phases.flat_map(|phase| &phase.start).filter_map(|name| context.unit.workers.get(name));
    if started.any(|worker| worker.role == Role::Producer) {
        context.progress().feed.allow_up_to(1);
    }
    context.spawn(|context| async move {
        let _ = cancel.wait_for(|is_cancelled| *is_cancelled).await;
        context.recorder.record(Event::Interrupted {});
        // The fault-free runs of a `state` check had the whole workload.
        if context.unit.state_check().is_none() {
            context.progress().feed.end_early();
        }
        context.progress().chaos.close();
    });
}

/// Runs the schedule until `phase_ends`, then heals every fault.
pub(crate) async fn during(
    context: &Arc<UnitContext>,
    phase: &str,
    phase_ends: impl Future<Output = ()>,
) {
    let Some(spec) = context.unit.chaos().filter(|spec| spec.in_phase == phase) else {
        return phase_ends.await;
    };
    let progress = context.progress();
    let schedule = async {
        tokio::select! {
            () = phase_ends => {}
            () = drive(context, spec) => {}
        }
        progress.chaos.close();
        progress.feed.allow_up_to(u32::MAX);
        wait_at_most(HEAL_TIMEOUT, || !progress.chaos.is_active()).await;
        // A worker that is stopped while it starts has shown neither version nor connections.
        let is_up =
            |process: &Process| !context.reports_progress(process) || progress.is_ready(process);
        wait_at_most(START_TIMEOUT, || {
            progress.halt_reason().is_some()
                || !progress.supervisor.is_restarting(&spec.worker)
                    && context.services().find_starting().is_none()
                    && context.running_processes().iter().all(|worker| is_up(&worker.process))
        })
        .await;
    };
    tokio::select! {
        () = schedule => {}
        () = monitor::sample_offsets(context, SAMPLE_INTERVAL) => {}
        () = sample_sockets(context) => {}
    }
}

/// Starts the steps that have no frame, and lets the producer advance. It runs until cancelled.
async fn drive(context: &Arc<UnitContext>, spec: &ChaosSpec) {
    let UnitContext { unit, names, .. } = context.as_ref();
    let progress = context.progress();
    let chaos = &progress.chaos;
    let events = unit.workload.events;
    // A service receives messages long before it handles them, so only its frames count.
    let reports = unit.workers.get(&spec.worker).is_some_and(|worker| worker.program.is_none());
    let fault_free_runs = context.fault_free_runs();
    let started = Instant::now();
    let mut last_counts = None;
    let mut last_change = started;
    let mut last_nudge = started;
    let mut allowed = 1_u32;
    let mut has_resent = false;
    let mut has_restarted = false;
    loop {
        let received = if reports { progress.events_received() } else { 0 };
        let unpublished = count_failed_publishes(context);
        let mut targets = context.running_instances(&spec.worker);
        targets.retain(|process| progress.is_ready(process));
        let counters = progress.event_counts();
        let (reached, next_event) = chaos.lock().scheduler.advance(received, unpublished);
        if reached < events {
            start_timed_step(context, &targets);
        }
        let counts = Some((reached, counters.effects, counters.acknowledged));
        if counts != last_counts || chaos.is_active() {
            last_counts = counts;
            last_change = Instant::now();
            context.deadline.note_progress();
            progress.supervisor.reset_exit_counts();
        }
        let limit = if chaos.has_ended() {
            u32::MAX
        } else {
            let by_time = limit_by_time(spec, events, started.elapsed());
            by_time.min(limit_by_steps(spec, events, reached, next_event, last_change))
        };
        if !chaos.lock().awaiting_request.is_empty() && last_nudge.elapsed() > NUDGE_INTERVAL {
            allowed = allowed.saturating_add(1);
            last_nudge = Instant::now();
        }
        allowed = limit.max(allowed);
        progress.feed.allow_up_to(allowed.min(limit_by_duplicates(chaos, events, last_change)));
        // A consumer that has not caught up is for the checks to judge.
        let has_caught_up = u64::from(reached - unpublished) >= counters.confirmed;
        if has_caught_up {
            give_up_on_stuck_producer(context, spec, last_change.elapsed());
        }
        if !chaos.is_active() && has_published(context) {
            let lacks_events = counters.confirmed < u64::from(events);
            // A restart would hide a consumer that hangs on an event that it has received.
            let is_idle = last_change.elapsed() > CONSUMER_IDLE_TIME
                && has_caught_up
                && counters.effects >= total_required_effects(unit, names, counters.confirmed);
            if !has_resent && lacks_events && unit.state_check().is_some() {
                has_resent = true;
                chaos.close();
                context.spawn(resend);
            } else if !has_restarted
                && is_idle
                && may_have_lost_ack(context, &targets, &fault_free_runs).await
            {
                has_restarted = true;
                restart_idle(context, spec, targets);
            }
        }
        wait::sleep_until(Instant::now() + TICK).await;
    }
}

fn start_timed_step(context: &Arc<UnitContext>, targets: &[Process]) {
    // A separate statement, so that the lock is released before the step starts.
    let due = context.progress().chaos.lock().scheduler.start_at_time(Instant::now(), targets);
    if let Some((entry, process)) = due {
        step::start(context, entry, process, None);
    }
}

/// The deadline of a large workload can be hours away, and the producer is not the subject.
fn give_up_on_stuck_producer(context: &UnitContext, spec: &ChaosSpec, idle_for: Duration) {
    let progress = context.progress();
    let pace = to_duration(spec.duration).unwrap_or_default() / context.unit.workload.events.max(1);
    if idle_for < PRODUCER_STUCK_TIME + pace || progress.halt_reason().is_some() {
        return;
    }
    let running = context.running_processes();
    let stuck = running.iter().map(|worker| &worker.process).find(|process| {
        context.role(process) == Some(Role::Producer)
            && context.reports_progress(process)
            && workload_results(context, process) < u64::from(progress.feed.planned_count())
    });
    if let Some(process) = stuck {
        let seconds = idle_for.as_secs();
        let detail = format!(
            "{process} has published nothing for {seconds} s without an active fault; its client \
             may not have reconnected, so check its log"
        );
        abort(context, Cause::Environment, "producer", detail);
    }
}

/// A producer's publish results, without those of `duplicate` steps. A duplicate that has no result
/// yet makes the count too low by one.
fn workload_results(context: &UnitContext, producer: &Process) -> u64 {
    let progress = context.progress();
    progress.publish_results(producer).saturating_sub(progress.feed.duplicates_sent_to(producer))
}

/// Counts the events whose publish failed, so that the consumer will not reach them.
fn count_failed_publishes(context: &UnitContext) -> u32 {
    let progress = context.progress();
    let mut producers = context.started_processes();
    producers.retain(|worker| context.role(&worker.process) == Some(Role::Producer));
    let results = producers.iter().map(|producer| workload_results(context, &producer.process));
    let results = results.max().unwrap_or(0);
    let counters = progress.event_counts();
    let arrived = counters.confirmed.max(counters.received);
    let attempted = results.min(progress.feed.planned_count().into());
    u32::try_from(attempted.saturating_sub(arrived)).unwrap_or(0)
}

/// How many events the schedule's duration allows by now.
fn limit_by_time(spec: &ChaosSpec, events: u32, elapsed: Duration) -> u32 {
    let Some(duration) = to_duration(spec.duration) else { return u32::MAX };
    let due = u128::from(events) * elapsed.as_millis() / duration.as_millis().max(1);
    u32::try_from(due + 1).unwrap_or(u32::MAX)
}

/// The last event that may be published now, so that later steps still have events. Lost events
/// never count as progress, so the limit rises while nothing changes.
fn limit_by_steps(
    spec: &ChaosSpec,
    events: u32,
    reached: u32,
    next_event: Option<u32>,
    last_change: Instant,
) -> u32 {
    let margin = (events / u32::try_from(spec.steps.len() * 2 + 8).unwrap_or(u32::MAX)).max(2);
    let limit =
        next_event.map_or(u32::MAX, |event| event + margin).min(reached + MAX_PRODUCER_LEAD);
    let doublings = u32::try_from(last_change.elapsed().as_secs() / 2).unwrap_or(u32::MAX);
    limit.saturating_add(
        margin.min(MAX_PRODUCER_LEAD).saturating_mul(2_u32.saturating_pow(doublings) - 1),
    )
}

/// The producer exits after its last event, so that is held back for the `duplicate` steps. A step
/// may never start, so an idle consumer gets the event anyway.
fn limit_by_duplicates(chaos: &ChaosState, events: u32, last_change: Instant) -> u32 {
    let needs_producer = chaos.lock().scheduler.needs_producer();
    if needs_producer && last_change.elapsed() < CONSUMER_IDLE_TIME {
        events.saturating_sub(1)
    } else {
        u32::MAX
    }
}

/// Whether the producers have finished. A fault may have made some of their publishes fail.
pub(crate) fn has_published(context: &UnitContext) -> bool {
    let publishes = |process: &Process| context.role(process).is_some_and(Role::has_workload);
    context.progress().chaos.has_started()
        && context.progress().feed.is_fully_sent()
        && !context.running_processes().iter().any(|worker| publishes(&worker.process))
}

/// Publishes the events that a fault left unconfirmed, because the `state` check needs them all.
async fn resend(context: Arc<UnitContext>) {
    // They arrive late, which would be blamed on the service where the order is guaranteed.
    if crate::verdict::state::guarantees_order(&context.unit) {
        context.progress().halt("a fault made a publish fail, and `state` needs every event");
        return;
    }
    for (name, spec) in &context.unit.workers {
        if feed::streams_to(&context, spec)
            && let Err(error) = subject::start_worker(&context, name).await
        {
            abort(&context, Cause::Environment, &error.what, error.detail);
        }
    }
}

fn total_required_effects(unit: &Unit, names: &UnitNames, confirmed: u64) -> u64 {
    let poison = unit.workload.poison.len() as u64;
    let destinations = names.destinations.len() as u64;
    required_effects(&unit.checks, confirmed, poison) * destinations
}

/// A lower bound on the effects that the checks require of each destination.
fn required_effects(checks: &[CheckSpec], confirmed: u64, poison: u64) -> u64 {
    let by_check = checks.iter().map(|check| match check {
        CheckSpec::Effects(spec) if spec.count.excludes_zero() => match spec.of {
            EventSet::All => confirmed,
            EventSet::Healthy => confirmed.saturating_sub(poison),
            _ => 0,
        },
        _ => 0,
    });
    by_check.max().unwrap_or(0)
}

/// A consumer may leave a lost offset commit or cumulative ACK to its next one. After the last
/// event there is none, so the backlog of a correct consumer would never drain.
async fn may_have_lost_ack(
    context: &UnitContext,
    consumers: &[Process],
    fault_free_runs: &[History],
) -> bool {
    if context.unit.semantics().assigns_partitions {
        return true;
    }
    !consumption::acknowledges_individually(context, consumers)
        && quiescence::has_written_all(context, fault_free_runs).await
}

/// Ends the schedule and restarts the consumers, so that they repeat a lost last ACK.
fn restart_idle(context: &Arc<UnitContext>, spec: &ChaosSpec, consumers: Vec<Process>) {
    context.progress().chaos.close();
    for process in consumers {
        let id = format!("{}-{}", spec.final_restart_id(), process.worker);
        context.progress().chaos.lock().scheduler.reserve(&id, &process);
        let entry = ScheduledStep::new(id, Step::new(StepKind::Terminate, 1));
        step::start(context, entry, Some(process), None);
    }
}

/// Samples each process once it is ready: most do not live until the final sample.
async fn sample_sockets(context: &Arc<UnitContext>) {
    let mut sampled = BTreeSet::new();
    loop {
        let mut unsampled = context.running_processes();
        unsampled.retain(|worker| {
            context.progress().is_ready(&worker.process) && sampled.insert(worker.process.clone())
        });
        if !unsampled.is_empty() {
            let context = Arc::clone(context);
            tokio::task::spawn_blocking(move || context.record_sockets_of(&unsampled, "chaos"));
        }
        wait::sleep_until(Instant::now() + SAMPLE_INTERVAL / 4).await;
    }
}

#[cfg(test)]
mod tests {
    use super::required_effects;

    #[test]
    fn only_required_effects_delay_the_final_restart() {
        for (events, count, expected) in [("all", 1, 20), ("healthy", 1, 18), ("all", 0, 0)] {
            let check = serde_json::json!({"effects": {"of": events, "count": {"exactly": count}}});
            let checks = [serde_json::from_value(check).expect("a check")];
            assert_eq!(required_effects(&checks, 20, 2), expected, "{events}, {count}");
        }
    }
}
