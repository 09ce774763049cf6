//! Reports the progress of a long unit, and samples its offsets for checks and plots.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::UnitContext;
use super::feed;
use crate::checks::Need;
use crate::evidence::event::Event;
use crate::names::TopicRole;
use crate::reports::progress::ProgressEvent;
use crate::reports::status::Status;
use crate::wait;

/// Seconds over which the rate is averaged.
const RATE_S: usize = 5;

/// Runs until the unit ends.
pub(super) async fn watch(stage: Arc<UnitContext>) {
    tokio::join!(report(&stage), sample(&stage));
}

async fn report(stage: &UnitContext) {
    let unit = &stage.unit;
    if !feed::is_streamed(unit) {
        return;
    }
    let (began, mut recent) = (Instant::now(), VecDeque::from([0]));
    for elapsed_s in 1.. {
        wait::late(began + Duration::from_secs(elapsed_s)).await;
        let delivered = stage.board.counters().received;
        let per_s = delivered.saturating_sub(recent[recent.len() - 1]) / recent.len() as u64;
        recent.push_front(delivered);
        recent.truncate(RATE_S);
        let (faults_started, faults) = match unit.chaos() {
            Some(spec) => {
                (stage.recorder.triggered().len().min(spec.steps.len()), spec.steps.len())
            }
            None => {
                let fired = unit.faults.iter().filter(|fault| stage.board.is_triggered(fault.id()));
                (fired.count(), unit.faults.len())
            }
        };
        let events = unit.workload.events.into();
        let status = Status { elapsed_s, delivered, events, per_s, faults_started, faults };
        let _ = stage.notices.send(ProgressEvent::UnitStatus { unit: unit.id.clone(), status });
    }
}

async fn sample(stage: &UnitContext) {
    let every = match &stage.unit {
        // A chaos schedule takes its own samples.
        unit if unit.chaos().is_some() => return,
        unit if unit.needs(Need::Samples) => Duration::from_millis(100),
        unit if feed::is_streamed(unit) => Duration::from_secs(1),
        _ => return,
    };
    sample_offsets(stage, every).await;
}

pub(super) async fn sample_offsets(stage: &UnitContext, every: Duration) {
    let began = Instant::now();
    loop {
        record_offsets(stage).await;
        // The interval grows, which limits the number of records.
        wait::late(Instant::now() + every.max(began.elapsed() / 1000)).await;
    }
}

/// Records the position of each group. A broker that is down leaves a gap.
async fn record_offsets(stage: &UnitContext) {
    let (broker, names) = (&stage.broker, &stage.names);
    for (destination, group) in &names.destinations {
        if let Ok(backlog) = broker.backlog(names, TopicRole::Source, group).await
            && let Ok(cursor) = broker.cursor(names, TopicRole::Source, group).await
        {
            let (counters, destination) = (stage.board.counters(), destination.clone());
            let (published, received) = (counters.confirmed, counters.received);
            let sample = Event::Sampled { destination, cursor, backlog, published, received };
            stage.recorder.record(sample);
        }
    }
}
