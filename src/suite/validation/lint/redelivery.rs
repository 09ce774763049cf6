//! Lints redeliveries after an ack timeout: a check has to cover them, and the inbox has to retain
//! its rows until they arrive. Negative controls are exempt, as each names its own check.

use super::coverage::trigger_can_match;
use super::handler_outcomes::{MAX_HANDLER_RULES, ack_timeout_ms, exceeds_timeout, sampled_mask};
use crate::checks::CheckSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::stall::StallEnd;
use crate::names::{EventSet, Role};
use crate::suite::definition::handler::EventSelector;
use crate::suite::definition::vocabulary::ack_timeout_option;
use crate::suite::definition::waits::option_ms;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The worker option for how long an inbox row is kept (`docs/worker-protocol.md`, section 9).
const INBOX_KEEP_MS: &str = "inbox_keep_ms";

pub(super) fn lint(validator: &mut Validator) {
    lint_long_stalls(validator);
    lint_slow_handlers(validator);
    lint_inbox_retention(validator);
}

fn lint_long_stalls(validator: &mut Validator) {
    for (index, fault) in validator.faults().enumerate() {
        let (id, trigger, until) = match fault {
            FaultSpec::Stall(spec) => (&spec.id, &spec.when, &spec.until),
            FaultSpec::Freeze(spec) => (&spec.id, &spec.when, &spec.until),
            _ => continue,
        };
        let is_consumer = validator.role_of(&trigger.worker) == Some(Role::Consumer);
        let times_out = match until {
            StallEnd::ReceivedElsewhere => true,
            StallEnd::PercentOfAckTimeout(percent) => *percent >= 100,
            StallEnd::AfterMs(ms) => reaches_ack_timeout(validator, &trigger.worker, *ms),
            StallEnd::Phase(_) | StallEnd::AnotherAtWork => false,
        };
        if !is_consumer || !times_out {
            continue;
        }
        if !checks_redelivery(validator, |set| trigger_can_match(validator, trigger, set)) {
            let message =
                format!("fault `{id}` exceeds the ack timeout, but no check covers the redelivery");
            let keyword = fault.describe().keyword;
            let route = validator.route_to("faults").item(index).key(keyword).key("until");
            validator.report_with_clause(Rule::RedeliveryUnchecked, &route, message, "LIFE-2");
        }
    }
}

/// Whether a stall of this length reaches the worker's ack timeout on one of the brokers.
fn reaches_ack_timeout(validator: &Validator, worker: &str, stall_ms: u32) -> bool {
    let Some(spec) = validator.worker(worker) else { return false };
    validator.brokers().iter().any(|broker| {
        ack_timeout_ms(validator, spec, *broker).is_some_and(|ms| u64::from(stall_ms) >= ms)
    })
}

fn lint_slow_handlers(validator: &mut Validator) {
    let workload = &validator.scenario.workload;
    for (name, spec) in validator.consumers() {
        for (index, rule) in spec.handler.iter().take(MAX_HANDLER_RULES).enumerate() {
            if !exceeds_timeout(validator, spec, rule.does) {
                continue;
            }
            let late_events = sampled_mask(&rule.of, workload);
            let has_late_event = |set: EventSet| {
                let Some(selection) = EventSelector::from_event_set(set) else {
                    return set == EventSet::Unaffected;
                };
                let members = sampled_mask(&selection, workload);
                late_events.iter().zip(members).any(|(is_late, is_member)| *is_late && is_member)
            };
            if !late_events.contains(&true) || checks_redelivery(validator, has_late_event) {
                continue;
            }
            let message = format!(
                "worker `{name}` exceeds the ack timeout, but no check covers the redelivery"
            );
            let handler = validator.route_to("workers").key(name).key("handler");
            let route = handler.item(index).key("does");
            validator.report_with_clause(Rule::RedeliveryUnchecked, &route, message, "LIFE-2");
        }
    }
}

/// Whether a check examines redeliveries in one of the event sets that are affected.
fn checks_redelivery(validator: &Validator, is_affected: impl Fn(EventSet) -> bool) -> bool {
    validator.checks().any(|check| match check {
        CheckSpec::Overlap(spec) => is_affected(spec.of),
        CheckSpec::RedeliveryCounts(spec) => is_affected(spec.of),
        CheckSpec::Gaps(spec) => is_affected(spec.of),
        CheckSpec::Deliveries(spec) => is_affected(spec.of) && !spec.count.allows(1),
        _ => false,
    })
}

fn lint_inbox_retention(validator: &mut Validator) {
    for (name, spec) in validator.consumers() {
        for &broker in validator.brokers() {
            let Some(retention_ms) = option_ms(spec, broker, INBOX_KEEP_MS) else { continue };
            let Some(timeout_ms) = ack_timeout_ms(validator, spec, broker) else { continue };
            if retention_ms >= timeout_ms {
                continue;
            }
            let timeout_option = ack_timeout_option(broker);
            let message = format!(
                "worker `{name}` expires inbox rows after {retention_ms} ms, but {timeout_option} \
                 can cause a redelivery after {timeout_ms} ms"
            );
            let options = validator.route_to("workers").key(name).key("options");
            let route = options.key_itself(&broker.to_string()).key(INBOX_KEEP_MS);
            validator.report_with_clause(Rule::DedupWindow, &route, message, "INB-1");
        }
    }
}
