//! Lets an existing Kafka cluster, instead of its declared version, decide which kinds of group
//! and which group configs the cells can use.

use std::collections::BTreeMap;

use super::{BROKER_CONTROL, MANUAL, need_of_cell, option_values};
use crate::plan::server_features::feature_of_group_config;
use crate::plan::{Plan, Unit};
use crate::suite::definition::manifest::MissingCapability;

/// What a unit needs beyond a classic consumer group.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupNeeds {
    pub(crate) consumer_protocol: bool,
    pub(crate) share_group: bool,
    pub(crate) configs: BTreeMap<String, String>,
}

impl GroupNeeds {
    /// `None` if a classic group is enough.
    pub(crate) fn of(unit: &Unit) -> Option<Self> {
        let mut protocols = option_values(unit, "group.protocol");
        let destinations = unit.topology.destinations.values();
        let needs = Self {
            consumer_protocol: protocols.any(|protocol| protocol.eq_ignore_ascii_case("consumer")),
            share_group: unit.topology.has_share_group(),
            configs: destinations.flat_map(|destination| destination.group.clone()).collect(),
        };
        (needs != Self::default()).then_some(needs)
    }
}

/// Why a cluster does not meet some [`GroupNeeds`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum GroupLack {
    ConsumerProtocol,
    ShareGroups,
    UnknownConfig(String),
    /// The cluster may have the feature, but ackproof cannot use it. The text names the obstacle.
    Access(String),
}

impl From<&GroupLack> for MissingCapability {
    fn from(lack: &GroupLack) -> Self {
        let (capability, reason) = match lack {
            GroupLack::ConsumerProtocol => {
                ("consumer_protocol", "the cluster does not offer ConsumerGroupHeartbeat".into())
            }
            GroupLack::ShareGroups => {
                ("share_groups", "the cluster does not offer the requests of share groups".into())
            }
            GroupLack::UnknownConfig(name) => {
                (feature_of_group_config(name), format!("the cluster has no group config `{name}`"))
            }
            GroupLack::Access(obstacle) => (BROKER_CONTROL, obstacle.clone()),
        };
        Self { capability: capability.to_owned(), reason, url: MANUAL.to_owned() }
    }
}

/// Marks each cell as unsupported if its scenario or a control has one of these needs.
pub(crate) fn mark_lacks(mut plan: Plan, lacks: &BTreeMap<GroupNeeds, GroupLack>) -> Plan {
    let lack_of = |unit: &Unit| Some((unit.id.clone(), lacks.get(&GroupNeeds::of(unit)?)?));
    let lacks_by_unit = BTreeMap::from_iter(plan.units.iter().filter_map(lack_of));
    for cell in &mut plan.cells {
        if let Some(lack) = need_of_cell(cell, &lacks_by_unit) {
            cell.mark_unsupported(MissingCapability::from(*lack));
        }
    }
    plan.without_unused_units()
}
