//! Samples a running unit: its status for display, its offsets for checks and plots, and its
//! effects and ACKs, which show progress where no worker reports it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::{UnitContext, abort};
use super::feed;
use super::subjects::service::quiescence::PAUSE_MAX;
use super::subjects::service::{self};
use crate::checks::ExtraEvidence;
use crate::effects::postgres::audit::EffectCounter;
use crate::evidence::event::Event;
use crate::names::{Cause, TopicRole};
use crate::reports::progress::ProgressEvent;
use crate::reports::status::UnitStatus;
use crate::wait;

/// Seconds over which the rate is averaged.
const RATE_S: usize = 5;
const SAMPLE_EVERY: Duration = Duration::from_millis(250);

/// Runs until the unit ends.
pub(super) async fn watch(context: Arc<UnitContext>) {
    tokio::join!(report(&context), sample(&context), sample_progress(&context));
}

async fn report(context: &UnitContext) {
    let unit = &context.unit;
    if !feed::is_streamed(unit) {
        return;
    }
    let (began, mut recent) = (Instant::now(), VecDeque::from([0]));
    for elapsed_s in 1.. {
        wait::sleep_until(began + Duration::from_secs(elapsed_s)).await;
        let delivered = context.progress().counters().received;
        let per_s = delivered.saturating_sub(recent[recent.len() - 1]) / recent.len() as u64;
        recent.push_front(delivered);
        recent.truncate(RATE_S);
        let (faults_started, faults) = match unit.chaos() {
            Some(spec) => {
                (context.recorder.triggers().len().min(spec.steps.len()), spec.steps.len())
            }
            None => {
                let fired =
                    unit.faults.iter().filter(|fault| context.progress().is_triggered(fault.id()));
                (fired.count(), unit.faults.len())
            }
        };
        let events = unit.workload.events.into();
        let status = UnitStatus { elapsed_s, delivered, events, per_s, faults_started, faults };
        let _ = context.notices.send(ProgressEvent::UnitStatus { unit: unit.id.clone(), status });
    }
}

async fn sample(context: &UnitContext) {
    let every = match &context.unit {
        // A chaos schedule takes its own samples.
        unit if unit.chaos().is_some() => return,
        unit if unit.needs_evidence(ExtraEvidence::Samples) => Duration::from_millis(100),
        unit if feed::is_streamed(unit) => Duration::from_secs(1),
        _ => return,
    };
    sample_offsets(context, every).await;
}

pub(super) async fn sample_offsets(context: &UnitContext, every: Duration) {
    let began = Instant::now();
    loop {
        record_offsets(context).await;
        // The interval grows, which limits the number of records.
        wait::sleep_until(Instant::now() + every.max(began.elapsed() / 1000)).await;
    }
}

/// Records the position of each group. A broker that is down leaves a gap.
async fn record_offsets(context: &UnitContext) {
    let (broker, names) = (&context.broker, &context.names);
    for (destination, group) in &names.destinations {
        if let Ok(backlog) = broker.backlog(names, TopicRole::Source, group).await
            && let Ok(cursor) = broker.cursor(names, TopicRole::Source, group).await
        {
            let (counters, destination) = (context.progress().counters(), destination.clone());
            let (published, received) = (counters.confirmed, counters.received);
            let sample = Event::Sampled { destination, cursor, backlog, published, received };
            context.recorder.record(sample);
        }
    }
}

/// Samples the database and the broker until the unit ends, for programs and streamed workloads.
async fn sample_progress(context: &UnitContext) {
    let has_programs = context.unit.programs().next().is_some();
    if !has_programs && !feed::is_streamed(&context.unit) {
        return;
    }
    let (mut best, mut last) = ((0, 0), Instant::now());
    let (started, mut count) = (Instant::now(), EffectCounter::default());
    // Recovery times and a program's quiet period are measured with these samples.
    let is_timed = has_programs || !context.unit.faults.is_empty();
    let every = if is_timed { SAMPLE_EVERY } else { context.poll_interval() };
    while context.progress().halt_reason().is_none() {
        // The interval grows, so that even a day has fewer than 10,000 samples.
        wait::sleep_until(Instant::now() + every.max(started.elapsed() / 1000)).await;
        if has_programs && context.unit.workers.values().any(|spec| spec.redrive.is_some()) {
            // The next sample catches up if the database is down.
            let _ = context.postgres().mirror_effects().await;
        }
        // A server that a fault has taken down shows no progress.
        let effects =
            context.postgres().update_effect_count(&mut count).await.unwrap_or(0).max(best.0);
        let now = acknowledged(context).await;
        let acknowledged = now.max(best.1);
        context.progress().note_sampled(effects, acknowledged);
        let supervised = context.progress().programs.supervised.lock().await;
        if supervised.is_empty() {
            continue;
        }
        if (effects, acknowledged) != best {
            (best, last) = ((effects, acknowledged), Instant::now());
            context.recorder.record(Event::Progressed { effects, acknowledged });
            context.deadline.note_progress();
            context.progress().programs.forgive_exits();
            context.progress().programs.note_progress();
        }
        let owed = u64::from(context.progress().events_received())
            * context.names.destinations.len() as u64;
        if now >= owed {
            last = Instant::now();
        } else if has_programs && context.deadline.at() < last + PAUSE_MAX {
            context.deadline.note_progress();
        }
        if let Some(detail) = service::wrong_topic_or_group(context) {
            abort(context, Cause::NothingExamined, "program", detail);
        }
    }
}

/// How many of the confirmed events are acknowledged, summed over the destinations.
async fn acknowledged(context: &UnitContext) -> u64 {
    let mut sum = 0;
    for group in context.names.destinations.values() {
        if let Ok(cursor) = context.broker.cursor(&context.names, TopicRole::Source, group).await {
            sum += context.progress().count_acknowledged(&cursor);
        }
    }
    sum
}
