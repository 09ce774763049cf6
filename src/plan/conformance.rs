//! The built-in conformance profiles, one for each broker and kind of implementation. A scenario's
//! clauses, level and needs decide which of them include it.

use std::collections::BTreeSet;

use super::build::{all_patterns, needed_capabilities};
use super::candidates::{LoadedScenario, uses_old_client};
use super::fingerprint::ScenarioKey;
use super::server_features::SHARE_GROUP_DLQ;
use crate::names::{BrokerKind, Level, Role, ServerKind};
use crate::suite::definition::model::Scenario;
use crate::suite::definition::vocabulary::OPTIONAL_PATTERNS;
use crate::suite::validation::unsupported::first_unsupported_feature;

/// Clauses that need both the broker and the client to behave correctly. The clauses in neither
/// list describe an application's design, or a limitation that no implementation has to share.
const DELIVERY_CLAUSES: &[&str] = &[
    "PRD-2", "PRD-3", "PRO-1", "PRO-2", "SUB-1", "SUB-2", "SUB-4", "ACK-1", "ACK-2", "ACK-3",
    "ACK-6", "LIFE-1", "LIFE-2", "RTY-2", "RTY-3", "DLQ-1", "CON-4", "CON-5", "CON-7", "DLT-1",
    "DLT-2", "PWR-1", "PWR-2",
];
/// Clauses that depend on the client alone.
const CLIENT_CLAUSES: &[&str] = &["PRD-1", "LIFE-3", "RTY-4", "DLQ-2", "DLQ-3"];
/// A client that lacks one of these cannot conform. Every other capability is an optional feature.
const MANDATORY_CAPABILITIES: &[&str] =
    &["manual_commit", "negative_ack", "shared", "exclusive", "failover"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ImplementationKind {
    Client,
    Broker,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ConformanceProfile {
    /// Has a dot, which the name in a profile file cannot have, so no file can redefine it.
    pub(crate) name: &'static str,
    pub(crate) broker: BrokerKind,
    pub(crate) kind: ImplementationKind,
}

impl ConformanceProfile {
    pub(super) const ALL: [Self; 4] = [
        Self { name: "kafka.client", broker: BrokerKind::Kafka, kind: ImplementationKind::Client },
        Self { name: "kafka.broker", broker: BrokerKind::Kafka, kind: ImplementationKind::Broker },
        Self {
            name: "pulsar.client",
            broker: BrokerKind::Pulsar,
            kind: ImplementationKind::Client,
        },
        Self {
            name: "pulsar.broker",
            broker: BrokerKind::Pulsar,
            kind: ImplementationKind::Broker,
        },
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|profile| profile.name == name)
    }

    pub(crate) fn tests_broker(self) -> bool {
        self.kind == ImplementationKind::Broker
    }

    /// An extended scenario is included only for something that the core level may lack: an
    /// optional feature, or a restart of the broker.
    pub(super) fn includes(self, scenario: &LoadedScenario<'_>) -> bool {
        let spec = scenario.spec;
        let restarts_broker = restarts(spec, self.broker.into());
        let cuts_power = spec.faults.iter().any(|fault| fault.value.cuts_power(self.broker.into()));
        let has_level = match spec.level {
            Level::Core => true,
            Level::Extended => {
                restarts_broker || !optional_features(scenario, self.broker).is_empty()
            }
            // Only so that no other profile cuts the power of all nodes unasked.
            Level::Informational => cuts_power,
        };
        let covers =
            |clauses: &[&str]| spec.clauses.iter().any(|id| clauses.contains(&id.value.as_str()));
        let tests_implementation = match self.kind {
            ImplementationKind::Broker => covers(DELIVERY_CLAUSES),
            ImplementationKind::Client => {
                // Only a reference worker has to abort a copy, which tests the broker's isolation.
                let aborts = optional_features(scenario, self.broker).contains("aborted_copy");
                let tests_broker_alone =
                    restarts_broker || aborts || spec.topology.has_broker_dlq();
                !tests_broker_alone && (covers(DELIVERY_CLAUSES) || covers(CLIENT_CLAUSES))
            }
        };
        spec.brokers.contains(&self.broker)
            && has_level
            && tests_implementation
            && needs_only_basic_workers(spec)
            && !changes_environment(spec, self.broker)
            // A server that conforms need not consist of Apache Pulsar's roles. So a cluster is
            // used only to show that data survives its nodes.
            && (self.broker == BrokerKind::Kafka
                || spec.topology.nodes == 1
                || covers(&["PRO-1", "PWR-1", "PWR-2"]))
    }
}

impl ScenarioKey {
    pub(crate) fn has_other_producer(&self) -> bool {
        self.producer != self.client
    }
}

/// The needed capabilities that a conforming client may lack.
pub(super) fn optional_features<'a>(
    scenario: &LoadedScenario<'a>,
    broker: BrokerKind,
) -> BTreeSet<&'a str> {
    let mut features = needed_capabilities(scenario, broker);
    features.retain(|name| !MANDATORY_CAPABILITIES.contains(name));
    features.extend(scenario.spec.topology.has_broker_dlq().then_some(SHARE_GROUP_DLQ));
    features
}

pub(super) fn restarts(spec: &Scenario, server: ServerKind) -> bool {
    spec.faults.iter().any(|fault| fault.value.takes_down(server))
}

/// Whether producers and consumers without an optional pattern can run the scenario.
fn needs_only_basic_workers(spec: &Scenario) -> bool {
    let has_basic_roles = spec.workers.values().map(|worker| &worker.value).all(|worker| {
        matches!(worker.role, Role::Producer | Role::Consumer) && worker.program.is_none()
    });
    let uses_optional_pattern = all_patterns(spec)
        .any(|pattern| OPTIONAL_PATTERNS.iter().any(|(name, _)| *name == pattern.as_str()));
    !spec.workers.is_empty()
        && has_basic_roles
        && !uses_optional_pattern
        && first_unsupported_feature(spec, None).is_none()
}

/// A result describes one release, so it must not depend on a second one or on the database.
fn changes_environment(spec: &Scenario, broker: BrokerKind) -> bool {
    let upgrades = |server: ServerKind| {
        spec.faults.iter().any(|fault| fault.value.changes_permanently(server))
    };
    uses_old_client(spec)
        || upgrades(broker.into())
        || upgrades(ServerKind::Postgres)
        || restarts(spec, ServerKind::Postgres)
}

#[cfg(test)]
pub(crate) mod tests;
