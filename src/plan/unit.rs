//! One unit of a plan: a story on one server, with everything resolved that a run needs.
//! A story, its frame and its place come in; a complete `Unit` comes out.
//! It must never depend on anything but these: equal input gives an equal unit, to the byte.

use sha2::{Digest, Sha256};

use super::{ClientPin, LeaseKind, OtherClient, REDRIVER, ServerKey, Unit, UnitKind};
use crate::checks::{Pin, PinSubject, Scope};
use crate::names::{BrokerKind, Role, ServerKind};
use crate::spec::FaultSpec;
use crate::spec::swap::PathSpec;
use crate::suite::control::Story;
use crate::suite::model::{Limits, Phase, Presence, Until, Workload};
use crate::suite::waits;

/// The parts of a scenario that no control changes.
pub(super) struct Frame {
    pub(super) workload: Workload,
    pub(super) phases: Vec<Phase>,
    pub(super) limits: Limits,
}

/// Where a unit runs, and with what.
#[derive(Debug, Clone)]
pub(super) struct Place {
    pub(super) broker: BrokerKind,
    pub(super) server_pin: String,
    pub(super) database_pin: String,
    /// Parts behind the server in ids, where two sets differ in the database alone.
    pub(super) suffix: String,
    pub(super) client: ClientPin,
    pub(super) manifest: String,
    /// The version that the worker's manifest names first.
    pub(super) is_usual: bool,
    /// Who publishes, where that is another client.
    pub(super) producer: Option<OtherClient>,
    /// The version of the client before, where some workers have that.
    pub(super) earlier: Option<OtherClient>,
    /// The versions between which a server is exchanged, where a fault does that.
    pub(super) path: Option<PathSpec>,
}

impl Place {
    /// `kafka-4.3.1+rdkafka`, for unit ids: the seed comes from them, and shall not change with
    /// each new version of a client. Another version beside the usual one is named.
    pub(super) fn short(&self) -> String {
        match self.is_usual && self.producer.is_none() && self.earlier.is_none() {
            true => format!("{}+{}", self.servers(), self.client.library),
            false => self.long(),
        }
    }

    /// `kafka-4.3.1+rdkafka-0.39.0`, for cell ids.
    pub(super) fn long(&self) -> String {
        let client = &self.client;
        let by = self
            .producer
            .as_ref()
            .map(|OtherClient { client, .. }| format!("+by-{}-{}", client.library, client.version));
        let by = by.unwrap_or_default();
        let from = self.earlier.as_ref().map(|other| format!("{}-to-", other.client.version));
        let from = from.unwrap_or_default();
        format!("{}+{}-{from}{}{by}", self.servers(), client.library, client.version)
    }

    /// `kafka-4.3.1`, or `kafka-4.1.2-to-4.3.1`.
    fn servers(&self) -> String {
        let Self { broker, server_pin, suffix, path, .. } = self;
        let to = match path {
            None => String::new(),
            Some(PathSpec { server: ServerKind::Postgres, from, to, .. }) => {
                format!("+postgres-{from}-to-{to}")
            }
            Some(path) => format!("-to-{}", path.to),
        };
        format!("{broker}-{server_pin}{to}{suffix}")
    }

    /// The same place where nothing is exchanged, and nobody has anything old.
    pub(super) fn before(&self) -> Self {
        Self { path: None, earlier: None, ..self.clone() }
    }
}

pub(super) fn unit(
    id: String,
    kind: UnitKind,
    place: &Place,
    plan_seed: u64,
    mut story: Story,
    frame: &Frame,
) -> Unit {
    for spec in story.workers.values_mut() {
        let limit = waits::limit(&story.topology, spec, place.broker).map(|(_, ms)| ms);
        for rule in &mut spec.handler {
            rule.does = rule.does.resolved(limit);
        }
    }
    story.faults = story.faults.into_iter().flat_map(FaultSpec::strikes).collect();
    super::chaos::schedule(&mut story, place.broker, frame.workload.events);
    let settings = story.topology.server.get(&place.broker).cloned().unwrap_or_default();
    let own = story.topology.database.clone();
    let nodes = story.topology.nodes;
    let server = |kind, pin: &str, settings, nodes| {
        let path = place.path.as_ref().filter(|path| path.server == kind);
        let then = path.map(|path| path.to.clone());
        ServerKey { kind, pin: pin.to_owned(), settings, nodes, then }
    };
    // Most faults strike workers and the unit's own topics only, so that servers can be shared.
    let does = |what: fn(&FaultSpec, ServerKind) -> bool, kind| {
        story.faults.iter().any(|fault| what(fault, kind))
    };
    let lease = |kind| match does(FaultSpec::takes_down, kind) {
        _ if does(FaultSpec::changes_for_good, kind) => LeaseKind::Own,
        true => LeaseKind::Exclusive,
        false => LeaseKind::Shared,
    };
    let broker_lease = match lease(place.broker.into()) {
        LeaseKind::Shared if nodes > 1 => LeaseKind::Exclusive,
        lease => lease,
    };
    let database_lease = lease(ServerKind::Postgres);
    let waits = waits::compute(&story, place.broker, &frame.phases, &frame.workload);
    let scope = scope(&story, frame, place);
    Unit {
        seed: seed(plan_seed, &id),
        id,
        kind,
        broker: place.broker,
        server: server(place.broker.into(), &place.server_pin, settings, nodes),
        database: server(ServerKind::Postgres, &place.database_pin, own, 1),
        lease: broker_lease,
        database_lease,
        worker_manifest: place.manifest.clone(),
        producer: place.producer.clone(),
        earlier: place.earlier.clone(),
        topology: story.topology,
        workload: frame.workload.clone(),
        workers: story.workers,
        phases: frame.phases.clone(),
        faults: story.faults,
        checks: story.checks,
        limits: frame.limits.clone(),
        scope,
        waits,
        records: None,
    }
}

fn scope(story: &Story, frame: &Frame, place: &Place) -> Scope {
    let consumers = story.workers.values().filter(|spec| spec.role == Role::Consumer);
    let has_redriver = story.workers.values().any(|spec| spec.role == Role::Redriver);
    let letters = &story.topology.dead_letter;
    let is_subscribed =
        letters.as_ref().is_some_and(|letters| letters.subscription == Presence::Created);
    let last = frame.phases.last().map(|phase| &phase.until);
    let pin = |subject, version: &str| Pin { subject, version: version.to_owned() };
    Scope {
        destinations: story.topology.destinations.keys().cloned().collect(),
        redriver: (has_redriver || is_subscribed).then(|| REDRIVER.to_owned()),
        // The strictest, where consumers differ: what is inside it is inside the others.
        ack_timeout_ms: consumers
            .filter_map(|spec| waits::limit(&story.topology, spec, place.broker))
            .map(|(_, ms)| ms)
            .min(),
        drained: matches!(last, Some(Until::Drained | Until::Redriven)),
        faults: story.faults.clone(),
        pins: [
            pin(PinSubject::Server(place.broker.into()), &place.server_pin),
            pin(PinSubject::Server(ServerKind::Postgres), &place.database_pin),
            pin(PinSubject::Client(place.client.library.clone()), &place.client.version),
        ]
        .into_iter()
        .chain(place.producer.iter().map(|OtherClient { client, .. }| {
            pin(PinSubject::Producer(client.library.clone()), &client.version)
        }))
        .chain(place.earlier.iter().flat_map(|OtherClient { client, .. }| {
            let workers = story.workers.iter().filter(|(_, spec)| !spec.client.is_new());
            workers.map(|(name, _)| {
                let (name, library) = (name.clone(), client.library.clone());
                pin(PinSubject::Worker { name, library }, &client.version)
            })
        }))
        .collect(),
        path: place.path.clone(),
        delivery_cap: frame.limits.deliveries,
    }
}

/// Seed of a unit: it depends on nothing else in the plan, so that a unit alone runs the same.
fn seed(plan_seed: u64, unit: &str) -> u64 {
    let digest = Sha256::new().chain_update(plan_seed.to_le_bytes()).chain_update(unit).finalize();
    let first = digest.iter().take(8).fold(0_u64, |seed, byte| seed << 8 | u64::from(*byte));
    // 53 bits: readers of the JSON documents may hold numbers in floating point.
    first >> 11
}
