//! Finds a broker feature that a scenario needs and the pinned version lacks.

use super::unit::Place;
use crate::names::{BrokerKind, ServerKind};
use crate::suite::control::Story;
use crate::suite::manifest::Lack;
use crate::suite::model::SubscriptionType;
use crate::suite::server_pin;
use crate::suite::versions::{Coverage, VersionRange};

struct Feature {
    name: &'static str,
    broker: BrokerKind,
    /// The first release line that enables it by default.
    since: &'static str,
    is_used: fn(&Story) -> bool,
}

/// Newest first, so that the reason names a version that is sufficient.
const FEATURES: &[Feature] = &[
    Feature {
        name: "share_group_limits",
        broker: BrokerKind::Kafka,
        since: "4.3",
        is_used: |story| group_configs(story).any(|name| SHARE_LIMITS.contains(&name)),
    },
    Feature {
        name: "share_groups",
        broker: BrokerKind::Kafka,
        since: "4.2",
        is_used: |story| {
            let mut groups = story.topology.destinations.values();
            groups.any(|own| own.subscription == SubscriptionType::ShareGroup) && !opts_in(story)
        },
    },
    Feature {
        name: "consumer_protocol",
        broker: BrokerKind::Kafka,
        since: "4.0",
        is_used: |story| uses_consumer_protocol(story) && !opts_in(story),
    },
    Feature {
        name: "group_configs",
        broker: BrokerKind::Kafka,
        since: "4.0",
        is_used: |story| group_configs(story).next().is_some(),
    },
];

const SHARE_LIMITS: [&str; 3] = [
    "share.delivery.count.limit",
    "share.partition.max.record.locks",
    "share.renew.acknowledge.enable",
];

/// The first feature that a scenario or one of its controls lacks, at either end of an upgrade.
pub(super) fn lacking(place: &Place, stories: impl Iterator<Item = Story>) -> Option<Lack> {
    let (broker, server) = (place.broker, ServerKind::from(place.broker));
    let upgraded = place.path.iter().filter(|path| path.server == server).map(|path| &path.to);
    let pins: Vec<&String> = std::iter::once(&place.server_pin).chain(upgraded).collect();
    let stories = std::cell::LazyCell::new(|| stories.collect::<Vec<Story>>());
    FEATURES.iter().filter(|feature| feature.broker == broker).find_map(|feature| {
        let Feature { name, since, .. } = feature;
        let range: VersionRange = format!(">={since}").parse().ok()?;
        let pin = pins
            .iter()
            .find(|pin| server_pin::coverage(&range, server, pin) == Coverage::Nothing)?;
        stories.iter().any(feature.is_used).then(|| Lack {
            capability: (*name).to_owned(),
            reason: format!("available from {broker} {since}, but the broker is {pin}"),
            url: String::from("docs/images.md"),
        })
    })
}

fn group_configs(story: &Story) -> impl Iterator<Item = &str> {
    story.topology.destinations.values().flat_map(|own| own.group.keys()).map(String::as_str)
}

fn uses_consumer_protocol(story: &Story) -> bool {
    let options = story.workers.values().filter_map(|spec| spec.options.get(&BrokerKind::Kafka));
    let mut protocols = options.filter_map(|options| options.get("group.protocol"));
    protocols.any(|protocol| protocol.eq_ignore_ascii_case("consumer"))
}

/// Whether the scenario enables the preview of a group protocol itself.
fn opts_in(story: &Story) -> bool {
    story.topology.server.get(&BrokerKind::Kafka).is_some_and(|settings| {
        settings.contains_key("group.coordinator.rebalance.protocols")
            || settings.contains_key("group.share.enable")
    })
}
