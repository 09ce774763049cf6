//! Finds the longest configured timer that can hold back a message from a protocol worker.

use crate::checks::spec::FaultSpec;
use crate::plan::Unit;
use crate::suite::definition::handler::HandlerAction;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::waits::{option_ms, redelivery_timeout_of};

/// Options that delay a delivery, a retry or an ACK. A value may be a list of milliseconds.
const DELAY_OPTIONS: [&str; 10] = [
    "ack_group_ms",
    "attempt_backoff_ms",
    "auto.commit.interval.ms",
    "connection_max_backoff_ms",
    "fetch.max.wait.ms",
    "fetch.wait.max.ms",
    "lease_ms",
    "nack_delay_ms",
    "outbox_poll_ms",
    "reconnect.backoff.max.ms",
];
const SESSION_TIMEOUT: &str = "session.timeout.ms";

/// The name of the longest timer, and the milliseconds after which it has certainly expired.
pub(super) fn longest(unit: &Unit, worker: &WorkerSpec) -> (String, u64) {
    let mut timers: Vec<_> = unit.waits.iter().map(|wait| (wait.what.clone(), wait.ms)).collect();
    let mut add =
        |name: &str, ms: Option<u64>| timers.extend(ms.map(|ms| (format!("`{name}`"), ms)));
    let options = worker.options.get(&unit.broker).into_iter().flatten();
    for (name, value) in options.filter(|(name, _)| DELAY_OPTIONS.contains(&name.as_str())) {
        add(name, value.split(',').filter_map(|ms| ms.trim().parse().ok()).max());
    }
    if let Some((name, ms)) = redelivery_timeout_of(&unit.topology, worker, unit.broker) {
        add(name, Some(ms));
    }
    for rule in &worker.handler {
        if let HandlerAction::ReconsumeLater(time) = rule.does {
            add("reconsume_later", time.to_millis(unit.scope.ack_timeout_ms));
        }
    }
    let mut may_crash = worker.may_crash() || unit.chaos().is_some();
    for fault in &unit.faults {
        if let FaultSpec::Frame(frame) = fault {
            let delay = frame.delay(unit.scope.ack_timeout_ms);
            add("delay", delay.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)));
            may_crash |= frame.then.is_some();
        }
    }
    if may_crash && unit.broker.semantics().assigns_partitions {
        add(SESSION_TIMEOUT, option_ms(worker, unit.broker, SESSION_TIMEOUT));
    }
    let (name, ms) = timers.into_iter().max_by_key(|(_, ms)| *ms).unwrap_or_default();
    // Clients check their timers in ticks of up to a third of the delay.
    (name, ms.saturating_add(ms / 2))
}
