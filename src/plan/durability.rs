//! The four steps of a broker's durability, and the one that a scenario tests.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::spec::FaultSpec;
use crate::checks::spec::cut::ServerRole;
use crate::checks::spec::restart::{RestartSpec, RestartTarget, Takedown};

/// A failure that a broker's data can survive, mildest first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DurabilityStep {
    /// A single server is killed, which loses nothing that the kernel holds.
    ProcessCrash,
    /// A node of a cluster is killed.
    NodeLoss,
    /// Some nodes of a cluster lose their unsynced data.
    PowerOfOneNode,
    /// Every node loses its unsynced data.
    PowerOfAllNodes,
}

impl DurabilityStep {
    pub(crate) const ALL: [Self; 4] =
        [Self::ProcessCrash, Self::NodeLoss, Self::PowerOfOneNode, Self::PowerOfAllNodes];

    /// The step of a scenario's worst fault. A hazard without a power loss has none, because it
    /// provokes its loss with an unsafe setting or client.
    pub(crate) fn of<'a>(
        faults: impl IntoIterator<Item = &'a FaultSpec>,
        nodes: u32,
        is_hazard: bool,
    ) -> Option<Self> {
        let steps = faults.into_iter().filter_map(|fault| match fault {
            FaultSpec::Restart(restart) => Self::of_restart(restart, nodes),
            _ => None,
        });
        steps.max().filter(|step| step.is_power_loss() || !is_hazard)
    }

    fn of_restart(restart: &RestartSpec, nodes: u32) -> Option<Self> {
        if restart.target.server() != ServerRole::Broker {
            return None;
        }
        let hits_all =
            restart.target == RestartTarget::AllNodes || restart.count.unwrap_or(1) >= nodes;
        match restart.how {
            Takedown::Killed if nodes == 1 => Some(Self::ProcessCrash),
            Takedown::Killed => Some(Self::NodeLoss),
            Takedown::PowerLoss if hits_all => Some(Self::PowerOfAllNodes),
            Takedown::PowerLoss => Some(Self::PowerOfOneNode),
            Takedown::Stopped | Takedown::Paused | Takedown::Isolated => None,
        }
    }

    pub(crate) fn is_power_loss(self) -> bool {
        matches!(self, Self::PowerOfOneNode | Self::PowerOfAllNodes)
    }
}

impl fmt::Display for DurabilityStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::ProcessCrash => "process crash",
            Self::NodeLoss => "loss of a node",
            Self::PowerOfOneNode => "power loss of one node",
            Self::PowerOfAllNodes => "power loss of all nodes",
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::DurabilityStep::{NodeLoss, PowerOfAllNodes, PowerOfOneNode, ProcessCrash};
    use super::*;

    #[test]
    fn the_step_follows_from_the_fault_and_the_size_of_the_cluster() {
        for (target, how, count, nodes, is_hazard, expected) in [
            ("broker", "killed", 1, 1, false, Some(ProcessCrash)),
            ("bookie", "killed", 1, 3, false, Some(NodeLoss)),
            ("broker", "killed", 1, 3, true, None),
            ("broker", "stopped", 1, 1, false, None),
            ("database", "power_loss", 1, 1, false, None),
            ("broker", "power_loss", 2, 3, false, Some(PowerOfOneNode)),
            ("broker", "power_loss", 3, 3, true, Some(PowerOfAllNodes)),
            ("all_nodes", "power_loss", 1, 2, false, Some(PowerOfAllNodes)),
            ("broker", "power_loss", 1, 1, false, Some(PowerOfAllNodes)),
        ] {
            let restart = json!({
                "id": "down", "target": target, "how": how, "count": count, "in_phase": "work",
                "down_for": "1 s",
            });
            let fault = FaultSpec::Restart(serde_json::from_value(restart).unwrap());
            let step = DurabilityStep::of([&fault], nodes, is_hazard);
            assert_eq!(step, expected, "{count} of {nodes}: {target} {how}");
        }
    }
}
