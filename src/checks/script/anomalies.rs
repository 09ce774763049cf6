//! Finds what a script's clients did that a user would notice, whether or not a promise forbids
//! it. A comparison of two versions reports the anomalies that only one of them has.

use std::collections::BTreeMap;
use std::fmt;

use super::excuses::Effect;
use super::symptom::Symptom;
use super::trace::{Message, SECOND, Trace};
use super::{Setup, apply_promises};
use crate::checks::spec::script::{Action, Script};
use crate::evidence::History;
use crate::evidence::event::script::ScriptRecord;
use crate::names::BrokerKind;
use crate::wire::catalog;

/// A publish that takes this long without a fault is an anomaly.
const SLOW_PUBLISH: u64 = 5 * SECOND;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Anomaly {
    #[error("an error from `{0}`")]
    CallError(Action),
    #[error("a failed publish")]
    PublishError,
    /// An abnormal error response, which the client may hide from the application.
    #[error("the broker's error {0}")]
    BrokerError(&'static str),
    #[error("a message that is stored twice")]
    StoredTwice,
    #[error("a message that is delivered twice")]
    DeliveredTwice,
    #[error("a slow publish")]
    SlowPublish,
    #[error("a stall")]
    Stall,
}

/// What went wrong in a script, each with one example.
#[derive(Debug, Clone, Default)]
pub(crate) struct Diagnosis {
    pub(crate) symptoms: BTreeMap<Symptom, String>,
    pub(crate) anomalies: BTreeMap<Anomaly, String>,
}

impl Diagnosis {
    pub(crate) fn of(setup: &Setup, script: &Script, history: &History) -> Self {
        let trace = Trace::new(*setup, script, history);
        let (_, symptoms) = apply_promises(&trace);
        let mut anomalies = anomalies(&trace);
        anomalies.extend(broker_errors(setup.broker, history));
        Self { symptoms, anomalies }
    }
}

fn broker_errors(broker: BrokerKind, history: &History) -> BTreeMap<Anomaly, String> {
    let mut examples = BTreeMap::new();
    for record in history.script_records() {
        let ScriptRecord::Traffic { errors, .. } = record else { continue };
        for (method, code) in errors {
            if let Some(name) = catalog::abnormal_error(broker, *code) {
                let example = format!("the broker responded to {method} with {name}");
                examples.insert(Anomaly::BrokerError(name), example);
            }
        }
    }
    examples
}

fn anomalies(trace: &Trace<'_>) -> BTreeMap<Anomaly, String> {
    let mut examples = BTreeMap::new();
    let mut note = |anomaly, example: fmt::Arguments<'_>| {
        examples.entry(anomaly).or_insert_with(|| example.to_string());
    };
    for call in trace.client_calls() {
        let action = call.action;
        if let Some(error) = call.error {
            note(Anomaly::CallError(action), format_args!("`{action}` failed: {error}"));
        }
    }
    for (event, message) in &trace.messages {
        if message.failed_at().is_some() {
            let error = message.error.unwrap_or_default();
            note(Anomaly::PublishError, format_args!("{event}: its publish failed: {error}"));
        }
        if let Some(seconds) = slow_publish_seconds(trace, message) {
            note(Anomaly::SlowPublish, format_args!("{event}: its publish took {seconds} s"));
        }
        // A redelivery that the script asked for would hide one that it did not.
        let is_request = |action: Action| action.nacks() || action == Action::Retry;
        let count = message.received.len();
        if count < 2 || trace.settlements(message).any(|call| is_request(call.action)) {
            continue;
        }
        if trace.has_copies(message) {
            note(Anomaly::StoredTwice, format_args!("{event}: stored at two positions"));
        } else {
            note(Anomaly::DeliveredTwice, format_args!("{event}: delivered {count} times"));
        }
    }
    if let Some(pass) = trace.drain_passes.iter().find(|pass| pass.is_stalled) {
        note(Anomaly::Stall, format_args!("deliveries stalled with a backlog of {}", pass.backlog));
    }
    if let Some(hang) = trace.hang {
        note(Anomaly::Stall, format_args!("a call had no result for {} s", hang.waited_ms / 1000));
    }
    examples
}

fn slow_publish_seconds(trace: &Trace<'_>, message: &Message<'_>) -> Option<u64> {
    let (ended, _) = message.result?;
    let queued = trace.send_of(message)?.returned?;
    let unexplained = trace.excuses.unexplained_time(Effect::ProducerTrouble, queued, ended);
    (unexplained >= SLOW_PUBLISH).then(|| (ended - queued) / SECOND)
}
