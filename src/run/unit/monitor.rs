//! Samples a running unit: its status for display, its offsets for checks and plots, and its
//! effects and ACKs, which show progress where no worker reports it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::UnitContext;
use super::{activity, feed};
use crate::checks::ExtraEvidence;
use crate::checks::completion::limits::GROUP_EVENTS;
use crate::evidence::event::Event;
use crate::host::wait;
use crate::names::TopicRole;
use crate::reports::progress::ProgressEvent;
use crate::reports::status::UnitStatus;
use crate::run::faults::triggers::interaction;
use crate::run::service;
use crate::run::service::pipeline::subscriptions;
use crate::servers::effects::postgres::audit::EffectCounter;

/// Seconds over which the delivery rate is averaged.
const RATE_WINDOW_S: usize = 5;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);
/// Open transactions matter only once a service seems to have finished.
const SAMPLE_TRANSACTIONS_AFTER: Duration = Duration::from_millis(750);

/// Runs until the unit ends.
pub(crate) async fn watch(context: Arc<UnitContext>) {
    tokio::join!(
        report_status(&context),
        watch_offsets(&context),
        watch_progress(&context),
        activity::watch(&context),
        service::stall::watch(&context)
    );
}

async fn report_status(context: &UnitContext) {
    let unit = &context.unit;
    // A volume is one of many short scenarios.
    if !feed::is_streamed(unit) || unit.is_scaled() {
        return;
    }
    let started = Instant::now();
    let mut recent_counts = VecDeque::from([0]);
    for elapsed_s in 1..u64::MAX {
        wait::sleep_until(started + Duration::from_secs(elapsed_s)).await;
        let delivered = context.progress().event_counts().received;
        let window_s = recent_counts.len();
        let per_s = delivered.saturating_sub(recent_counts[window_s - 1]) / window_s as u64;
        recent_counts.push_front(delivered);
        recent_counts.truncate(RATE_WINDOW_S);
        let (faults_started, faults) = count_faults(context);
        let events = unit.workload.events.into();
        let status = UnitStatus { elapsed_s, delivered, events, per_s, faults_started, faults };
        let _ = context.notices.send(ProgressEvent::UnitStatus { unit: unit.id.clone(), status });
    }
}

/// How many faults or chaos steps have started, and how many there are.
fn count_faults(context: &UnitContext) -> (usize, usize) {
    if let Some(chaos) = context.unit.chaos() {
        return (context.recorder.triggers().len().min(chaos.steps.len()), chaos.steps.len());
    }
    let faults = &context.unit.faults;
    let triggered = faults.iter().filter(|fault| context.progress().is_triggered(fault.id()));
    (triggered.count(), faults.len())
}

async fn watch_offsets(context: &UnitContext) {
    let interval = match &context.unit {
        // A chaos schedule takes its own samples.
        unit if unit.chaos().is_some() => return,
        unit if unit.needs_evidence(ExtraEvidence::Samples) => Duration::from_millis(100),
        unit if feed::is_streamed(unit) => Duration::from_secs(1),
        _ => return,
    };
    sample_offsets(context, interval).await;
}

/// Records the position of each group until it is cancelled. A broker that is down leaves a gap.
pub(crate) async fn sample_offsets(context: &UnitContext, interval: Duration) {
    let names = &context.names;
    let started = Instant::now();
    loop {
        for (destination, group) in &names.destinations {
            if let Ok(backlog) = context.broker.backlog(names, TopicRole::Source, group).await
                && let Ok(cursor) = context.broker.cursor(names, TopicRole::Source, group).await
            {
                let counts = context.progress().event_counts();
                context.recorder.record(Event::Sampled {
                    destination: destination.clone(),
                    cursor,
                    backlog,
                    published: counts.confirmed,
                    received: counts.received,
                });
            }
        }
        wait_for_next_sample(started, interval).await;
    }
}

/// The interval grows with the elapsed time, so that even a day has fewer than 10,000 samples.
async fn wait_for_next_sample(started: Instant, min_interval: Duration) {
    wait::sleep_until(Instant::now() + min_interval.max(started.elapsed() / 1000)).await;
}

/// Samples effects and ACKs, and extends the deadline while they grow. Only services and streamed
/// workloads need this.
async fn watch_progress(context: &UnitContext) {
    let has_services = context.unit.services().next().is_some();
    if !has_services && !feed::is_streamed(&context.unit) {
        return;
    }
    let progress = context.progress();
    let started = Instant::now();
    let mut stalled_since = started;
    let mut recorded_effects = 0;
    let mut recorded_acks = 0;
    let mut effect_counter = EffectCounter::default();
    // Recovery times and a service's quiet period are measured with these samples.
    let is_timed = has_services || !context.unit.faults.is_empty();
    let interval = if is_timed { PROGRESS_INTERVAL } else { context.poll_interval() };
    while progress.halt_reason().is_none() {
        wait_for_next_sample(started, interval).await;
        interaction::wait_for_traffic(context).await;
        if has_services && context.unit.workers.values().any(|spec| spec.redrive.is_some()) {
            // The next sample catches up if the database is down.
            let _ = context.postgres().mirror_effects().await;
        }
        // A server that a fault has taken down shows no progress.
        let effects =
            context.postgres().update_effect_count(&mut effect_counter).await.unwrap_or(0);
        let effects = effects.max(recorded_effects);
        let current_acks = count_acknowledged(context).await;
        let downstream_acks = subscriptions::count_acknowledged(context);
        let acknowledged = (current_acks + downstream_acks).max(recorded_acks);
        progress.note_sampled(effects, acknowledged);
        if has_services && context.supervisor().status().idle.rested > SAMPLE_TRANSACTIONS_AFTER {
            activity::sample_transactions(context).await;
        }
        let supervised = progress.supervisor.supervised.lock().await;
        if supervised.is_empty() {
            continue;
        }
        let has_progressed = effects != recorded_effects || acknowledged != recorded_acks;
        if has_services && context.unit.chaos().is_none() {
            context.services().note_sample(has_progressed);
        }
        if has_progressed {
            note_volume_progress(context, recorded_acks, acknowledged);
            recorded_effects = effects;
            recorded_acks = acknowledged;
            stalled_since = Instant::now();
            context.recorder.record(Event::Progressed { effects, acknowledged });
            context.deadline.note_progress();
            progress.supervisor.reset_exit_counts();
            progress.supervisor.note_progress();
        }
        let destinations = context.names.destinations.len() as u64;
        if current_acks >= u64::from(progress.events_received()) * destinations {
            stalled_since = Instant::now();
        } else if has_services
            && context.deadline.at() < stalled_since + context.services().longest_wait_for_ack()
        {
            context.deadline.note_progress();
        }
        drop(supervised);
        service::abort_if_unusable(context).await;
    }
}

/// A large volume takes as long as the machine needs, if each group of its events ends in time.
fn note_volume_progress(context: &UnitContext, earlier_acks: u64, acks: u64) {
    // The services of a pipeline could pass messages around without end.
    let most_acks = u64::from(context.unit.workload.events) * context.unit.workers.len() as u64;
    let groups = |acks: u64| acks.min(most_acks) / GROUP_EVENTS as u64;
    if context.unit.is_scaled() && groups(acks) > groups(earlier_acks) {
        context.deadline.note_milestone();
    }
}

/// How many of the confirmed events are acknowledged, summed over the destinations.
async fn count_acknowledged(context: &UnitContext) -> u64 {
    let mut count = 0;
    for group in context.names.destinations.values() {
        if let Ok(cursor) = context.broker.cursor(&context.names, TopicRole::Source, group).await {
            count += context.progress().count_acknowledged(&cursor);
        }
    }
    count
}
