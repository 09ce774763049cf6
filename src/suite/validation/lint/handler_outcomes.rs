//! Predicts the outcome of a worker's handler rules: which events it never finishes, and whether it
//! exceeds its ack timeout. A mask has one flag for each event, in workload order.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::names::BrokerKind;
use crate::suite::definition::handler::{EventSelector, HandlerAction, MAX_WORKLOAD_EVENTS};
use crate::suite::definition::model::{DeadLetterMode, WorkerSpec, Workload};
use crate::suite::definition::vocabulary::ack_timeout_option;
use crate::suite::validation::validator::Validator;

/// The lint examines only this many events, assuming that a rule matches one of them if any.
const SAMPLED_EVENTS: u32 = 1_000;
/// Further rules of a handler are ignored, and reported as out of bounds.
pub(in crate::suite) const MAX_HANDLER_RULES: usize = 100;
const DEFAULT_MAX_POLL_INTERVAL_MS: u64 = 300_000;

/// Whether publishing to the dead letter queue (DLQ) succeeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DlqState {
    Available,
    Unavailable,
}

/// For each event of the workload, whether the selection matches it.
pub(in crate::suite) fn selection_mask(
    selection: &EventSelector,
    workload: &Workload,
) -> Vec<bool> {
    mask_of_first_events(selection, workload, MAX_WORKLOAD_EVENTS)
}

/// For each sampled event, whether the selection matches it.
pub(super) fn sampled_mask(selection: &EventSelector, workload: &Workload) -> Vec<bool> {
    mask_of_first_events(selection, workload, SAMPLED_EVENTS)
}

fn mask_of_first_events(selection: &EventSelector, workload: &Workload, limit: u32) -> Vec<bool> {
    let mut mask = vec![false; workload.events.min(limit) as usize];
    for ordinal in selection.ordinals(workload, limit) {
        mask[ordinal as usize - 1] = true;
    }
    mask
}

/// For each sampled event, whether the consumer never finishes processing it.
pub(super) fn stuck_mask(validator: &Validator, spec: &WorkerSpec, dlq: DlqState) -> Vec<bool> {
    let workload = &validator.scenario.workload;
    // A share group gives up on a record that has been redelivered too often.
    let has_delivery_limit = validator.scenario.topology.uses_share_group(spec);
    let dlq_mode = spec.dead_letter.as_ref().map(|policy| policy.mode);
    let never_finishes = |action: HandlerAction| match action {
        HandlerAction::Fail | HandlerAction::FailForGood | HandlerAction::Undecodable => {
            match dlq_mode {
                Some(_) => dlq == DlqState::Unavailable,
                None => !has_delivery_limit,
            }
        }
        HandlerAction::Nack | HandlerAction::NackFirst => {
            !has_delivery_limit && dlq_mode != Some(DeadLetterMode::Client)
        }
        HandlerAction::Hang | HandlerAction::ForgetAck => true,
        HandlerAction::Ok
        | HandlerAction::Decode
        | HandlerAction::Slow(_)
        | HandlerAction::ReconsumeLater(_)
        | HandlerAction::AckCumulative
        | HandlerAction::Crash => false,
    };
    let acks_cumulatively = |action: &HandlerAction| match validator.brokers() {
        [BrokerKind::Kafka] => !never_finishes(*action),
        _ => *action == HandlerAction::AckCumulative,
    };
    let actions = final_actions(spec, workload);
    let last_cumulative_ack = actions.iter().rposition(acks_cumulatively).unwrap_or(0);
    let undecodable = undecodable_events(workload);
    let is_stuck = |(index, action): (usize, HandlerAction)| match action {
        HandlerAction::Decode if undecodable.contains(&index) => {
            never_finishes(HandlerAction::Undecodable)
        }
        // A later cumulative ACK covers a forgotten one.
        HandlerAction::ForgetAck if index < last_cumulative_ack => false,
        _ => never_finishes(action),
    };
    actions.into_iter().enumerate().map(is_stuck).collect()
}

/// The handler's action for each sampled event, once all rules with `times` are used up.
fn final_actions(spec: &WorkerSpec, workload: &Workload) -> Vec<HandlerAction> {
    let mut actions: Vec<Option<HandlerAction>> =
        vec![None; workload.events.min(SAMPLED_EVENTS) as usize];
    for rule in spec.handler.iter().take(MAX_HANDLER_RULES).filter(|rule| rule.times.is_none()) {
        for ordinal in rule.of.ordinals(workload, SAMPLED_EVENTS) {
            actions[ordinal as usize - 1].get_or_insert(rule.does);
        }
    }
    actions.into_iter().map(|action| action.unwrap_or(HandlerAction::Ok)).collect()
}

/// The 0-based indexes of the events whose raw payload is not a JSON order.
fn undecodable_events(workload: &Workload) -> BTreeSet<usize> {
    let is_order = |payload: &[u8]| match serde_json::from_slice(payload) {
        Ok(Value::Object(order)) => {
            order.get("entity").is_some_and(Value::is_string)
                && order.get("amount").is_some_and(Value::is_i64)
        }
        _ => false,
    };
    let raw_payloads = workload.bytes.iter().take(MAX_WORKLOAD_EVENTS as usize);
    raw_payloads
        .filter(|raw| STANDARD.decode(&raw.base64).is_ok_and(|payload| !is_order(&payload)))
        .filter_map(|raw| (raw.event as usize).checked_sub(1))
        .collect()
}

/// Whether one of the worker's rules can send an event to the DLQ, if it has one.
pub(super) fn may_give_up(spec: &WorkerSpec) -> bool {
    let leads_to_dlq = |action: HandlerAction| match action {
        HandlerAction::Decode
        | HandlerAction::Nack
        | HandlerAction::NackFirst
        | HandlerAction::ReconsumeLater(_) => true,
        _ => action.fails(),
    };
    spec.handler.iter().any(|rule| leads_to_dlq(rule.does))
}

/// The worker's ack timeout on a broker, or `None` if it is disabled or not a number.
pub(super) fn ack_timeout_ms(
    validator: &Validator,
    spec: &WorkerSpec,
    broker: BrokerKind,
) -> Option<u64> {
    let topology = &validator.scenario.topology;
    if topology.uses_share_group(spec) {
        return topology.record_lock_ms(spec);
    }
    match (spec.option(broker, ack_timeout_option(broker)), broker) {
        (Some(value), _) => value.trim().parse().ok().filter(|ms| *ms > 0),
        (None, BrokerKind::Kafka) => Some(DEFAULT_MAX_POLL_INTERVAL_MS),
        (None, BrokerKind::Pulsar) => None,
    }
}

/// Whether the action exceeds the worker's ack timeout on one of the scenario's brokers.
pub(super) fn exceeds_timeout(
    validator: &Validator,
    spec: &WorkerSpec,
    action: HandlerAction,
) -> bool {
    validator.brokers().iter().any(|broker| {
        let Some(timeout_ms) = ack_timeout_ms(validator, spec, *broker) else { return false };
        match action {
            HandlerAction::Slow(time) => {
                time.to_millis(Some(timeout_ms)).is_some_and(|ms| ms >= timeout_ms)
            }
            HandlerAction::Hang => true,
            // A Kafka client keeps polling, so an uncommitted record is not redelivered.
            HandlerAction::ForgetAck => *broker == BrokerKind::Pulsar,
            _ => false,
        }
    })
}
