//! Builds one `Unit` from a scenario and the versions that it runs with. A unit depends on nothing
//! else in the plan, so it is the same whether it is planned alone or with others.

use sha2::{Digest, Sha256};

use super::{ClientPin, LeaseKind, OtherClient, REDRIVER, ServerKey, Unit, UnitRole};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::swap::{ServerUpgradePath, UpgradeOutcome};
use crate::checks::{Pin, PinSubject, Scope};
use crate::names::{BrokerKind, Role, ServerKind};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::model::{
    Limits, Phase, PhaseEndCondition, ResourcePresence, Topology, Workload,
};
use crate::suite::definition::waits;

/// The parts of a scenario that no control changes.
pub(super) struct FixedParts {
    pub(super) workload: Workload,
    pub(super) phases: Vec<Phase>,
    pub(super) limits: Limits,
}

/// The broker, database and client versions that a unit runs with.
#[derive(Debug, Clone)]
pub(super) struct UnitTarget {
    pub(super) broker: BrokerKind,
    pub(super) server_pin: String,
    pub(super) database_pin: String,
    /// Keeps ids unique if two pin sets differ only in the database. Otherwise empty.
    pub(super) database_suffix: String,
    pub(super) client: ClientPin,
    pub(super) manifest: String,
    /// Whether `client` has the version that the worker's manifest names first.
    pub(super) is_default_version: bool,
    /// The producer's client, if its library differs from `client`.
    pub(super) producer: Option<OtherClient>,
    /// The older client version, which workers with `client: old` use.
    pub(super) old_client: Option<OtherClient>,
    /// Set if a fault upgrades a server.
    pub(super) upgrade_path: Option<ServerUpgradePath>,
}

impl UnitTarget {
    /// `kafka-4.3.1+rdkafka`. The default client version is omitted, because seeds are derived from
    /// unit ids and should not change with each release of a client.
    pub(super) fn unit_id_part(&self) -> String {
        if self.is_default_version && self.producer.is_none() && self.old_client.is_none() {
            return format!("{}+{}", self.server_id_part(), self.client.library);
        }
        self.cell_id_part()
    }

    /// `kafka-4.3.1+rdkafka-0.39.0`.
    pub(super) fn cell_id_part(&self) -> String {
        let ClientPin { library, version } = &self.client;
        let old_version = match &self.old_client {
            Some(old) => format!("{}-to-", old.client.version),
            None => String::new(),
        };
        let producer = match &self.producer {
            Some(OtherClient { client, .. }) => {
                format!("+by-{}-{}", client.library, client.version)
            }
            None => String::new(),
        };
        format!("{}+{library}-{old_version}{version}{producer}", self.server_id_part())
    }

    /// `kafka-4.3.1`, or `kafka-4.1.2-to-4.3.1`.
    fn server_id_part(&self) -> String {
        let upgrade = match &self.upgrade_path {
            None => String::new(),
            Some(ServerUpgradePath { server: ServerKind::Postgres, from, to, .. }) => {
                format!("+postgres-{from}-to-{to}")
            }
            Some(path) => format!("-to-{}", path.to),
        };
        format!("{}-{}{upgrade}{}", self.broker, self.server_pin, self.database_suffix)
    }

    /// The version that this server is upgraded to, if it is upgraded.
    pub(super) fn upgrade_version(&self, server: ServerKind) -> Option<&String> {
        self.upgrade_path.as_ref().filter(|path| path.server == server).map(|path| &path.to)
    }

    pub(super) fn without_upgrades(&self) -> Self {
        Self { upgrade_path: None, old_client: None, ..self.clone() }
    }
}

/// `variant` is the scenario with its client options and, for a control, the defect applied.
pub(super) fn build_unit(
    id: String,
    role: UnitRole,
    target: &UnitTarget,
    plan_seed: u64,
    mut variant: EffectiveScenario,
    fixed: &FixedParts,
) -> Unit {
    let broker = target.broker;
    if variant.checks.iter().any(|check| check.name() == "state") {
        super::pipeline::separate_downstream(&mut variant.workers, &mut variant.topology);
    }
    for worker in variant.workers.values_mut() {
        let ack_timeout_ms =
            waits::redelivery_timeout_of(&variant.topology, worker, broker).map(|(_, ms)| ms);
        for rule in &mut worker.handler {
            rule.does = rule.does.with_absolute_duration(ack_timeout_ms);
        }
    }
    variant.faults = variant.faults.into_iter().flat_map(FaultSpec::into_injections).collect();
    super::chaos::generate_schedules(&mut variant, broker, &fixed.workload);

    let server_key = |kind, pin: &str, settings, nodes| {
        let then = target.upgrade_version(kind).cloned();
        let loses_power = variant.faults.iter().any(|fault| fault.cuts_power(kind));
        ServerKey { settings, nodes, then, loses_power, ..ServerKey::new(kind, pin) }
    };
    let broker_settings = variant.topology.server.get(&broker).cloned().unwrap_or_default();
    let database_settings = variant.topology.database.clone();
    let server =
        server_key(broker.into(), &target.server_pin, broker_settings, variant.topology.nodes);
    let database = server_key(ServerKind::Postgres, &target.database_pin, database_settings, 1);
    let lease = match fixed.workload.script {
        Some(_) if server.then.is_some() => LeaseKind::Own,
        // The runner keeps scripts apart whose server-wide steps differ.
        Some(_) => LeaseKind::Shared,
        None => lease_kind(&server, &variant.faults),
    };
    Unit {
        seed: unit_seed(plan_seed, &id),
        id,
        role,
        broker,
        lease,
        database_lease: lease_kind(&database, &variant.faults),
        server,
        database,
        worker_manifest: target.manifest.clone(),
        producer: target.producer.clone(),
        earlier: target.old_client.clone(),
        waits: waits::compute_waits(&variant, broker, &fixed.phases, &fixed.workload),
        scope: check_scope(&variant, fixed, target),
        topology: variant.topology,
        workload: fixed.workload.clone(),
        workers: variant.workers,
        phases: fixed.phases.clone(),
        faults: variant.faults,
        checks: variant.checks,
        limits: fixed.limits.clone(),
        records: None,
        timer_factor: None,
    }
}

/// Most faults affect only the unit's workers and topics, so most units can share their servers.
fn lease_kind(server: &ServerKey, faults: &[FaultSpec]) -> LeaseKind {
    if server.loses_power || faults.iter().any(|fault| fault.changes_permanently(server.kind)) {
        LeaseKind::Own
    } else if server.nodes > 1 || faults.iter().any(|fault| fault.takes_down(server.kind)) {
        LeaseKind::Exclusive
    } else {
        LeaseKind::Shared
    }
}

fn check_scope(variant: &EffectiveScenario, fixed: &FixedParts, target: &UnitTarget) -> Scope {
    let consumers = variant.workers.values().filter(|worker| worker.role == Role::Consumer);
    let has_redriver = variant.workers.values().any(|worker| worker.role == Role::Redriver);
    let dlq = variant.topology.dead_letter.as_ref();
    let has_dlq_subscription = dlq.is_some_and(|dlq| dlq.subscription == ResourcePresence::Created);
    let last_phase_end = fixed.phases.last().map(|phase| &phase.until);
    Scope {
        destinations: variant.topology.destinations.keys().cloned().collect(),
        redriver: (has_redriver || has_dlq_subscription).then(|| REDRIVER.to_owned()),
        // A handler that stays within the shortest timeout stays within all of them.
        ack_timeout_ms: consumers
            .filter_map(|consumer| {
                waits::redelivery_timeout_of(&variant.topology, consumer, target.broker)
            })
            .map(|(_, ms)| ms)
            .min(),
        drained: matches!(
            last_phase_end,
            Some(PhaseEndCondition::Drained | PhaseEndCondition::Redriven)
        ),
        faults: variant.faults.clone(),
        pins: version_pins(variant, &fixed.workload, target),
        path: target.upgrade_path.as_ref().map(|path| path_for(path, &variant.topology)),
        delivery_cap: fixed.limits.deliveries,
    }
}

/// A Pulsar path's refusals describe the default server, which keeps its metadata in RocksDB. For
/// example, 4.2 cannot open the RocksDB files of 5.0, but can read its data in ZooKeeper.
fn path_for(path: &ServerUpgradePath, topology: &Topology) -> ServerUpgradePath {
    let mut path = path.clone();
    if path.server == ServerKind::Pulsar && topology.has_zookeeper() {
        path.forth = UpgradeOutcome::TakesOver;
        path.back = UpgradeOutcome::TakesOver;
    }
    path
}

fn version_pins(variant: &EffectiveScenario, workload: &Workload, target: &UnitTarget) -> Vec<Pin> {
    let pin = |subject, version: &str| Pin { subject, version: version.to_owned() };
    let mut pins = vec![pin(PinSubject::Server(target.broker.into()), &target.server_pin)];
    if workload.script.is_none() {
        pins.push(pin(PinSubject::Server(ServerKind::Postgres), &target.database_pin));
    }
    pins.push(pin(PinSubject::Client(target.client.library.clone()), &target.client.version));
    if let Some(OtherClient { client, .. }) = &target.producer {
        pins.push(pin(PinSubject::Producer(client.library.clone()), &client.version));
    }
    if let Some(OtherClient { client, .. }) = &target.old_client {
        for (name, _) in variant.workers.iter().filter(|(_, worker)| !worker.client.is_new()) {
            let subject =
                PinSubject::Worker { name: name.clone(), library: client.library.clone() };
            pins.push(pin(subject, &client.version));
        }
    }
    pins
}

fn unit_seed(plan_seed: u64, unit_id: &str) -> u64 {
    let digest =
        Sha256::new().chain_update(plan_seed.to_le_bytes()).chain_update(unit_id).finalize();
    let hash = digest.iter().take(8).fold(0_u64, |hash, byte| hash << 8 | u64::from(*byte));
    // Keeps 53 bits, because JSON readers may store numbers in floating point.
    hash >> 11
}
