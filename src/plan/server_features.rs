//! Finds a broker feature that a scenario needs and the pinned version lacks.

use super::unit::UnitTarget;
use crate::names::{BrokerKind, ServerKind};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::definition::server_pin;
use crate::suite::definition::share_group::{DELIVERY_LIMIT, DLQ_TOPIC};
use crate::suite::definition::version_range::{RangeCoverage, VersionRange};
use crate::suite::definition::vocabulary::ELIGIBLE_LEADERS;

struct Feature {
    name: &'static str,
    broker: BrokerKind,
    /// The first release line that enables it by default.
    since: &'static str,
    is_used: fn(&EffectiveScenario) -> bool,
}

pub(super) const SHARE_GROUP_DLQ: &str = "share_group_dlq";
pub(super) const SHARE_DLQ_SINCE: &str = "4.4";
pub(super) const SHARE_LIMITS_SINCE: &str = "4.3";

/// Newest first, so that the reason names a version that is sufficient.
const FEATURES: &[Feature] = &[
    Feature {
        name: SHARE_GROUP_DLQ,
        broker: BrokerKind::Kafka,
        since: SHARE_DLQ_SINCE,
        is_used: |variant| group_configs(variant).any(|name| name == DLQ_TOPIC),
    },
    Feature {
        name: "share_group_limits",
        broker: BrokerKind::Kafka,
        since: SHARE_LIMITS_SINCE,
        is_used: |variant| group_configs(variant).any(|name| SHARE_LIMITS.contains(&name)),
    },
    Feature {
        name: "share_groups",
        broker: BrokerKind::Kafka,
        since: "4.2",
        is_used: |variant| variant.topology.has_share_group() && !enables_preview(variant),
    },
    Feature {
        name: "eligible_leader_replicas",
        broker: BrokerKind::Kafka,
        since: "4.1",
        is_used: |variant| {
            let settings = variant.topology.server.get(&BrokerKind::Kafka);
            settings.and_then(|all| all.get(ELIGIBLE_LEADERS)).is_some_and(|level| level != "0")
        },
    },
    Feature {
        name: "consumer_protocol",
        broker: BrokerKind::Kafka,
        since: "4.0",
        is_used: |variant| uses_consumer_protocol(variant) && !enables_preview(variant),
    },
    Feature {
        name: "group_configs",
        broker: BrokerKind::Kafka,
        since: "4.0",
        is_used: |variant| group_configs(variant).next().is_some(),
    },
];

const SHARE_LIMITS: [&str; 3] =
    [DELIVERY_LIMIT, "share.partition.max.record.locks", "share.renew.acknowledge.enable"];

pub(super) fn is_feature(name: &str) -> bool {
    FEATURES.iter().any(|feature| feature.name == name)
}

/// The first feature that a scenario or one of its controls needs and the broker lacks, at either
/// end of an upgrade.
pub(super) fn missing_feature(
    target: &UnitTarget,
    variants: impl Iterator<Item = EffectiveScenario>,
) -> Option<MissingCapability> {
    let broker = target.broker;
    let server = ServerKind::from(broker);
    let upgraded_pin = target.upgrade_version(server);
    let variants = std::cell::LazyCell::new(|| variants.collect::<Vec<EffectiveScenario>>());
    FEATURES.iter().filter(|feature| feature.broker == broker).find_map(|feature| {
        let Feature { name, since, .. } = feature;
        let mut pins = std::iter::once(&target.server_pin).chain(upgraded_pin);
        let pin = pins.find(|pin| predates(server, pin, since))?;
        variants.iter().any(feature.is_used).then(|| MissingCapability {
            capability: (*name).to_owned(),
            reason: format!("available from {broker} {since}, but the broker is {pin}"),
            url: String::from("docs/running/images.md"),
        })
    })
}

/// The feature that a broker lacks if it does not know this group config.
pub(super) fn feature_of_group_config(name: &str) -> &'static str {
    if name.starts_with("errors.deadletterqueue.") {
        SHARE_GROUP_DLQ
    } else if SHARE_LIMITS.contains(&name) {
        "share_group_limits"
    } else {
        "group_configs"
    }
}

pub(super) fn predates(server: ServerKind, pin: &str, release_line: &str) -> bool {
    let range = format!(">={release_line}").parse::<VersionRange>();
    range.is_ok_and(|range| server_pin::coverage(&range, server, pin) == RangeCoverage::Nothing)
}

fn group_configs(variant: &EffectiveScenario) -> impl Iterator<Item = &str> {
    let destinations = variant.topology.destinations.values();
    destinations.flat_map(|destination| destination.group.keys()).map(String::as_str)
}

fn uses_consumer_protocol(variant: &EffectiveScenario) -> bool {
    let options = variant.workers.values().filter_map(|spec| spec.options.get(&BrokerKind::Kafka));
    let mut protocols = options.filter_map(|options| options.get("group.protocol"));
    protocols.any(|protocol| protocol.eq_ignore_ascii_case("consumer"))
}

/// Whether the scenario enables the preview of a group protocol itself.
fn enables_preview(variant: &EffectiveScenario) -> bool {
    variant.topology.server.get(&BrokerKind::Kafka).is_some_and(|settings| {
        settings.contains_key("group.coordinator.rebalance.protocols")
            || settings.contains_key("group.share.enable")
    })
}
