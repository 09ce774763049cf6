//! Names the nodes of a Pulsar cluster: one ZooKeeper server, three bookies and the brokers.

use std::fmt;

pub(crate) const BOOKIES: u32 = 3;

/// What a node runs, in the order in which the roles start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeRole {
    ZooKeeper,
    Bookie,
    Broker,
}

impl NodeRole {
    /// The name of the role's `bin/pulsar` command.
    pub(crate) fn command(self) -> &'static str {
        match self {
            Self::ZooKeeper => "zookeeper",
            Self::Bookie => "bookie",
            Self::Broker => "broker",
        }
    }

    /// The port on which the other nodes reach it.
    pub(crate) fn port(self) -> u16 {
        match self {
            Self::ZooKeeper => 2181,
            Self::Bookie => 3181,
            Self::Broker => 6650,
        }
    }

    /// How many nodes have this role in a cluster with this many brokers.
    pub(crate) fn count(self, brokers: u32) -> u32 {
        match self {
            Self::ZooKeeper => 1,
            Self::Bookie => BOOKIES,
            Self::Broker => brokers,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PulsarNode {
    pub(crate) role: NodeRole,
    /// Counts the nodes of the role, from 1.
    pub(crate) index: u32,
}

impl PulsarNode {
    pub(crate) const ZOOKEEPER: Self = Self { role: NodeRole::ZooKeeper, index: 1 };

    /// All nodes of a cluster with this many brokers, in the order of their numbers.
    pub(crate) fn all(brokers: u32) -> impl Iterator<Item = Self> {
        (1..=1 + BOOKIES + brokers).map(Self::numbered)
    }

    /// The node that a history records with this number: 1 is ZooKeeper, 2 to 4 are the bookies,
    /// and 5 is the first broker. The brokers come last, because only their count varies.
    pub(crate) fn numbered(number: u32) -> Self {
        match number {
            0 | 1 => Self::ZOOKEEPER,
            _ if number <= 1 + BOOKIES => Self { role: NodeRole::Bookie, index: number - 1 },
            _ => Self { role: NodeRole::Broker, index: number - 1 - BOOKIES },
        }
    }

    /// For example `bookie-2`, for the names of containers and logs.
    pub(crate) fn slug(self) -> String {
        format!("{}-{}", self.role.command(), self.index)
    }
}

impl fmt::Display for PulsarNode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.role {
            NodeRole::ZooKeeper => formatter.write_str("ZooKeeper"),
            role => write!(formatter, "{} {}", role.command(), self.index),
        }
    }
}

/// For example `bookie 1 and bookie 3`.
pub(crate) fn list(nodes: &[PulsarNode]) -> String {
    let names: Vec<String> = nodes.iter().map(PulsarNode::to_string).collect();
    match names.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_node_gives_its_role_in_a_cluster_of_any_size() {
        let nodes: Vec<PulsarNode> = PulsarNode::all(2).collect();
        assert_eq!(list(&nodes), "ZooKeeper, bookie 1, bookie 2, bookie 3, broker 1 and broker 2");
        assert_eq!(list(&nodes[4..5]), "broker 1");
    }
}
