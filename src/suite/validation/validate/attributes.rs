//! Validates `workload.attributes`.

use super::bounds::Bounds;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::handler::MAX_WORKLOAD_EVENTS;
use crate::suite::definition::workload::{AttributeRule, PublishAttribute, RepeatPayload};
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The most bytes that size attributes may add to a workload.
const MAX_TOTAL_BYTES: u64 = 50_000_000;

pub(super) fn validate(validator: &mut Validator) {
    let workload = &validator.scenario.workload;
    let mut total_bytes = 0;
    for (index, rule) in workload.attributes.iter().enumerate() {
        let route = validator.route_to("workload").key("attributes").item(index);
        if !rule.of.matches_any_event(workload) {
            validator.report(Rule::UnknownEvent, &route.key("of"), "the rule matches no event");
        }
        let route = route.key("has");
        let help = "use a value in that range";
        match rule.has {
            PublishAttribute::PayloadBytes(bytes) => {
                let bounds = Bounds { label: "payload bytes", min: 0, max: 900_000, help };
                bounds.enforce(validator, &route, bytes.into());
                let events = rule.of.ordinals(workload, MAX_WORKLOAD_EVENTS).count();
                total_bytes += events as u64 * u64::from(bytes);
                if total_bytes > MAX_TOTAL_BYTES {
                    let message =
                        format!("{total_bytes} payload bytes in total (limit {MAX_TOTAL_BYTES})");
                    return validator.report(Rule::OutOfBounds, &route, message);
                }
            }
            PublishAttribute::DeliverAfterMs(ms) => {
                let bounds = Bounds { label: "milliseconds", min: 1, max: 3_600_000, help };
                bounds.enforce(validator, &route, ms.into());
            }
            attribute if attribute.field() == Some(0) => {
                validator.report(Rule::OutOfBounds, &route, "fields are counted from 1");
            }
            _ => {}
        }
        if let Some((violated, message)) = find_conflict(validator, rule) {
            validator.report(violated, &route, message);
        }
    }
}

/// Why the attribute cannot take effect in this scenario.
fn find_conflict(validator: &Validator, rule: &AttributeRule) -> Option<(Rule, &'static str)> {
    let workload = &validator.scenario.workload;
    let has_raw_payload = workload.bytes.iter().any(|raw| rule.of.matches(raw.event, workload));
    let mut conflicts = workload.again.iter().filter(|again| again.payload == RepeatPayload::Other);
    let has_conflicting_copy = conflicts.any(|again| rule.of.matches(again.event, workload));
    let has_template = validator.services().any(|service| service.message.is_some());
    let has_application = validator.workers().any(|(_, spec)| spec.role == Role::Application);
    let lacks_coordinator = validator.runs_on(BrokerKind::Pulsar)
        && !validator.scenario.topology.has_transaction_coordinator();
    let api = validator.services().find(|service| service.request.is_some());
    Some(match rule.has {
        attribute if attribute.needs_state_check() && !validator.has_state_check() => {
            (Rule::NothingToExamine, "this attribute requires the `state` check")
        }
        PublishAttribute::Concurrent if api.is_none() => {
            (Rule::WrongForRole, "`concurrent` requires a program with `request`")
        }
        PublishAttribute::Copied if api.is_some_and(|service| !service.retry_requests) => {
            (Rule::Contradiction, "`copied` repeats a request: set `retry_requests`")
        }
        PublishAttribute::DeliverAfterMs(_) if validator.runs_on(BrokerKind::Kafka) => {
            (Rule::BrokerCannot, "Kafka has no delayed delivery: remove kafka from `brokers`")
        }
        PublishAttribute::AbortedCopy if lacks_coordinator => {
            (Rule::BrokerCannot, "Pulsar needs the server setting `transactionCoordinatorEnabled`")
        }
        PublishAttribute::NullValue if has_raw_payload || has_conflicting_copy => {
            (Rule::Contradiction, "`bytes` or `again` gives this event a payload: remove one")
        }
        PublishAttribute::PayloadBytes(_) if has_raw_payload || has_template => {
            (Rule::Contradiction, "a payload from `bytes` or `message` cannot be padded")
        }
        attribute if attribute.required_capability().is_some() && has_application => {
            (Rule::WrongForRole, "an application cannot publish this attribute: use a producer")
        }
        _ => return None,
    })
}
