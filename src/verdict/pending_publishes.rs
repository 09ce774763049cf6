//! Finds the publishes that had no result when a unit ran out of time, and the timeout after which
//! the client should have given one.

use rustc_hash::FxHashSet;

use crate::checks::queries::is_timeout;
use crate::checks::script::PUBLISH_TIMEOUTS;
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::{BrokerKind, Operation};
use crate::suite::definition::model::WorkerSpec;

#[derive(Default)]
pub(super) struct PendingPublishes {
    pub count: u64,
    /// When a producer last got an event, or reported a result of any kind.
    last_activity_us: u64,
    timeout_us: u64,
}

impl PendingPublishes {
    pub(super) fn from_slice(history: &History) -> Self {
        let Some(timeout) = history.global_records().find(|record| is_timeout(&record.event))
        else {
            return Self::default();
        };
        let mut pending = FxHashSet::default();
        let mut last_activity_us = 0;
        for record in history.records().iter().take_while(|record| !is_timeout(&record.event)) {
            match &record.event {
                Event::Planned(planned) => pending.insert(&planned.event),
                Event::ClaimResult(result) if result.operation == Operation::Publish => {
                    pending.remove(&result.event)
                }
                _ => continue,
            };
            last_activity_us = record.at_us;
        }
        Self { count: pending.len() as u64, last_activity_us, timeout_us: timeout.at_us }
    }

    pub(super) fn merge(&mut self, slice: &Self) {
        self.count += slice.count;
        self.last_activity_us = self.last_activity_us.max(slice.last_activity_us);
        self.timeout_us = self.timeout_us.max(slice.timeout_us);
    }

    /// For how long no publish had ended, if any was pending.
    pub(super) fn silent_ms(&self) -> Option<u64> {
        (self.count > 0).then(|| self.timeout_us.saturating_sub(self.last_activity_us) / 1000)
    }
}

/// The name and value of a producer's publish timeout. `None` if it is off or unknown.
pub(super) fn publish_timeout(
    history: &History,
    broker: BrokerKind,
    producer: &Process,
    spec: &WorkerSpec,
) -> Option<(&'static str, u64)> {
    let reported = history.global_events().find_map(|event| match event {
        Event::ClaimOptions { process, effective } if process == producer => Some(effective),
        _ => None,
    });
    // On Pulsar, the operation timeout is the default of the send timeout.
    let mut names = PUBLISH_TIMEOUTS.into_iter().chain(["operation_timeout_ms"]);
    let (name, value) = names.find_map(|name| {
        let configured = || spec.options.get(&broker)?.get(name);
        Some((name, reported.and_then(|options| options.get(name)).or_else(configured)?))
    })?;
    let timeout_ms = value.trim().parse().ok().filter(|ms| *ms > 0)?;
    Some((name, timeout_ms))
}
