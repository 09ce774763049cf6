//! Validates `workload.attributes`.

use super::bounds::{self, Bound};
use crate::names::{BrokerKind, Role};
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::workload::{AgainPayload, Attribute, AttributeRule};

/// The most bytes that size attributes may add to a workload.
const TOTAL_BYTES: u64 = 50_000_000;

pub(super) fn validate(scene: &mut Scene) {
    let scenario = scene.scenario;
    let workload = &scenario.workload;
    let mut total = 0;
    for (index, rule) in workload.attributes.iter().enumerate() {
        let route = scene.at("workload").key("attributes").item(index);
        if !rule.of.takes_any(workload) {
            scene.report(Rule::UnknownEvent, &route.key("of"), "the rule matches no event");
        }
        let route = route.key("has");
        let why = "use a value in that range";
        match rule.has {
            Attribute::PayloadBytes(bytes) => {
                let bound = Bound { of: "payload bytes", least: 0, most: 900_000, why };
                bounds::keep(scene, &route, bytes.into(), &bound);
                let events = rule.of.ordinals(workload, crate::suite::handler::MOST_EVENTS).count();
                total += events as u64 * u64::from(bytes);
                if total > TOTAL_BYTES {
                    let message = format!("{total} payload bytes in total (limit {TOTAL_BYTES})");
                    return scene.report(Rule::OutOfBounds, &route, message);
                }
            }
            Attribute::DeliverAfterMs(ms) => {
                let bound = Bound { of: "milliseconds", least: 1, most: 3_600_000, why };
                bounds::keep(scene, &route, ms.into(), &bound);
            }
            Attribute::NullValue | Attribute::AbortedCopy => {}
        }
        if let Some((broken, message)) = conflict(scene, rule) {
            scene.report(broken, &route, message);
        }
    }
}

/// Why the attribute cannot take effect in this scenario.
fn conflict(scene: &Scene, rule: &AttributeRule) -> Option<(Rule, &'static str)> {
    let (workload, topology) = (&scene.scenario.workload, &scene.scenario.topology);
    let on = |broker: BrokerKind| scene.brokers().contains(&broker);
    let is_raw = workload.bytes.iter().any(|raw| rule.of.takes(raw.event, workload));
    let mut others = workload.again.iter().filter(|again| again.payload == AgainPayload::Other);
    let has_other = others.any(|again| rule.of.takes(again.event, workload));
    let mut programs = scene.workers().filter_map(|(_, spec)| spec.program.as_ref());
    let has_template = programs.any(|program| program.message.is_some());
    let has_application = scene.workers().any(|(_, spec)| spec.role == Role::Application);
    Some(match rule.has {
        Attribute::DeliverAfterMs(_) if on(BrokerKind::Kafka) => {
            (Rule::BrokerCannot, "Kafka has no delayed delivery: remove kafka from `brokers`")
        }
        Attribute::AbortedCopy
            if on(BrokerKind::Pulsar) && !topology.coordinates_transactions() =>
        {
            (Rule::BrokerCannot, "Pulsar needs the server setting `transactionCoordinatorEnabled`")
        }
        Attribute::NullValue if is_raw || has_other => {
            (Rule::Contradiction, "`bytes` or `again` gives this event a payload: remove one")
        }
        Attribute::PayloadBytes(_) if is_raw || has_template => {
            (Rule::Contradiction, "a payload from `bytes` or `message` cannot be padded")
        }
        own if own.needs().is_some() && has_application => {
            (Rule::WrongForRole, "an application cannot publish this attribute: use a producer")
        }
        _ => return None,
    })
}
