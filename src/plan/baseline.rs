//! Defines the baseline: a small fault-free scenario that shows whether a server and a client
//! work at all, so that a failure in another scenario can be attributed to its fault.

use std::collections::BTreeMap;

use super::unit::FixedParts;
use crate::checks::events::conserved::ConservedSpec;
use crate::checks::events::drained::DrainedSpec;
use crate::checks::events::effects::EffectsSpec;
use crate::checks::spec::swap::UpgradeSide;
use crate::checks::{Bound, CheckSpec};
use crate::names::{EventSet, Role};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::model::{
    Destination, Limits, Phase, PhaseEndCondition, SubscriptionType, Topology, WorkerSpec, Workload,
};

const EVENTS: u32 = 10;
const DESTINATION: &str = "baseline";

/// Copies only the server settings from a scenario, so that scenarios can share their baseline.
pub(super) fn scenario(scenario_topology: &Topology) -> EffectiveScenario {
    let destination =
        Destination { subscription: SubscriptionType::Shared, group: BTreeMap::new() };
    let topology = Topology {
        provider: None,
        partitions: 1,
        destinations: BTreeMap::from([(DESTINATION.to_owned(), destination)]),
        dead_letter: None,
        nodes: scenario_topology.nodes,
        server: scenario_topology.server.clone(),
        database: scenario_topology.database.clone(),
        settings: BTreeMap::new(),
    };
    let consumer = WorkerSpec {
        pattern: Some("inbox".to_owned()),
        destination: Some(DESTINATION.to_owned()),
        ..worker(Role::Consumer)
    };
    let effects = EffectsSpec { of: EventSet::All, count: Bound::Exactly(1), after: None };
    EffectiveScenario {
        topology,
        workers: BTreeMap::from([
            ("consumer".to_owned(), consumer),
            ("producer".to_owned(), worker(Role::Producer)),
        ]),
        faults: Vec::new(),
        checks: vec![
            CheckSpec::Effects(effects),
            CheckSpec::Drained(DrainedSpec {}),
            CheckSpec::Conserved(ConservedSpec {}),
        ],
    }
}

/// One process with this role, and no other settings.
pub(crate) fn worker(role: Role) -> WorkerSpec {
    WorkerSpec {
        role,
        pattern: None,
        program: None,
        client: UpgradeSide::New,
        destination: None,
        count: 1,
        options: BTreeMap::new(),
        client_options: BTreeMap::new(),
        handler: Vec::new(),
        dead_letter: None,
        redrive: None,
        publishes: None,
        outbox: None,
    }
}

pub(super) fn fixed_parts() -> FixedParts {
    FixedParts {
        workload: Workload { events: EVENTS, keys: 3, payload_bytes: 128, ..Workload::default() },
        phases: vec![Phase {
            name: "flow".to_owned(),
            start: vec!["consumer".to_owned(), "producer".to_owned()],
            until: PhaseEndCondition::Drained,
            stop: Vec::new(),
        }],
        limits: Limits { deadline_s: 60, deliveries: u64::from(EVENTS) * 4 },
    }
}
