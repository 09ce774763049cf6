//! Restricts a plan to the cells that can run on an existing cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{LeaseKind, Plan, ServerKey, Unit};
use crate::names::BrokerKind;
use crate::spec::FaultSpec;
use crate::spec::cut::{HowCut, Server};
use crate::spec::withhold::Piece;
use crate::suite::manifest::Lack;
use crate::suite::model::SubscriptionType;

/// The entry of `ServerKey::settings` that holds the path of the cluster file. It is not a valid
/// setting name, so older releases reject the plan instead of starting a container.
const FILE: &str = "ackproof:cluster";
/// `ServerRun::source` of an existing cluster.
pub(crate) const SOURCE: &str = "external";

/// Declared values of the broker settings that scenarios rely on. Absent means Apache's default.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BrokerSettings {
    #[serde(rename = "group.min.session.timeout.ms", skip_serializing_if = "Option::is_none")]
    min_session_ms: Option<u64>,
    #[serde(rename = "auto.create.topics.enable", skip_serializing_if = "Option::is_none")]
    creates_topics: Option<bool>,
    #[serde(rename = "keepAliveIntervalSeconds", skip_serializing_if = "Option::is_none")]
    keep_alive_s: Option<u64>,
    #[serde(rename = "delayedDeliveryTickTimeMillis", skip_serializing_if = "Option::is_none")]
    delay_tick_ms: Option<u64>,
}

/// The cluster file of a server that the runner does not start.
pub(crate) fn file_of(key: &ServerKey) -> Option<&str> {
    key.settings.get(FILE).map(String::as_str)
}

/// Rejects a suite that sets the reserved entry, which would bypass [`restrict`].
pub(crate) fn check_origin(plan: &Plan) -> Result<(), String> {
    let topologies = || plan.units.iter().map(|unit| &unit.topology);
    let mut settings = topologies().flat_map(|own| own.server.values().chain([&own.database]));
    match settings.any(|own| own.contains_key(FILE)) {
        true => Err(format!("the server setting `{FILE}` is reserved; use --cluster")),
        false => Ok(()),
    }
}

/// Drops the other broker's cells, and marks those that the cluster cannot run as unsupported.
pub(crate) fn restrict(
    mut plan: Plan,
    file: &str,
    broker: BrokerKind,
    settings: &BrokerSettings,
) -> Plan {
    let mut needs = BTreeMap::new();
    for unit in &mut plan.units {
        unit.server.settings.retain(|name, _| !super::images::is_entry(name));
        if let Some(need) = unmet_need(unit, settings) {
            needs.insert(unit.id.clone(), need);
        }
        unit.server.settings.insert(FILE.to_owned(), file.to_owned());
    }
    plan.cells.retain(|cell| cell.broker == broker);
    for cell in &mut plan.cells {
        let controls = cell.controls.iter().map(|control| &control.unit);
        let need = cell.subjects().chain(controls).find_map(|id| needs.get(id));
        let Some(need) = need else { continue };
        cell.unsupported = Some(Lack {
            capability: String::from("broker control"),
            reason: format!("the scenario or one of its controls needs {need}"),
            url: String::from("docs/external-clusters.md"),
        });
        cell.subject.clear();
        cell.baseline.clear();
        cell.controls.clear();
        cell.known.clear();
        cell.expectations.clear();
        cell.rate = None;
    }
    let cells: BTreeSet<String> = plan.cells.iter().map(|cell| cell.id.clone()).collect();
    plan.only(&cells)
}

fn unmet_need(unit: &Unit, settings: &BrokerSettings) -> Option<String> {
    let restarts = unit.faults.iter().any(|fault| fault.takes_down(unit.server.kind));
    if unit.lease != LeaseKind::Shared || restarts {
        return Some("control of the broker's containers".into());
    }
    if let Some(name) = unit.server.settings.keys().next() {
        return Some(format!("to change the broker setting `{name}`"));
    }
    let mut ids = options(unit, "transactional.id").chain(options(unit, "group.id"));
    if unit.has_fixed_names() || ids.next().is_some() {
        return Some("a topic, group or transactional id without the run's prefix".into());
    }
    match unit.broker {
        BrokerKind::Kafka => unmet_on_kafka(unit, settings),
        BrokerKind::Pulsar => unmet_on_pulsar(unit, settings),
    }
}

fn unmet_on_kafka(unit: &Unit, settings: &BrokerSettings) -> Option<String> {
    let mut groups = unit.topology.destinations.values();
    if groups.any(|own| own.subscription == SubscriptionType::ShareGroup || !own.group.is_empty()) {
        return Some("a share group or group configs, which outlive their group".into());
    }
    let sessions = options(unit, "session.timeout.ms");
    if let Some(shortest) = sessions.filter_map(|ms| ms.trim().parse::<u64>().ok()).min()
        && shortest < settings.min_session_ms.unwrap_or(6000)
    {
        return Some(declared(&format!("group.min.session.timeout.ms: {shortest}")));
    }
    let withholds = unit.faults.iter().any(
        |fault| matches!(fault, FaultSpec::Withhold(spec) if spec.piece == Piece::DeadLetterTopic),
    );
    (withholds && settings.creates_topics.unwrap_or(true))
        .then(|| declared("auto.create.topics.enable: false"))
}

/// The deadlines of scenarios assume the timers of the runner's own Pulsar.
fn unmet_on_pulsar(unit: &Unit, settings: &BrokerSettings) -> Option<String> {
    let goes_silent = unit.faults.iter().any(|fault| {
        if let FaultSpec::Cut(cut) = fault {
            return cut.link == Server::Broker
                && !matches!(cut.how, HowCut::Refused | HowCut::Slow(_));
        }
        matches!(fault, FaultSpec::Freeze(_))
    });
    if goes_silent && settings.keep_alive_s != Some(5) {
        return Some(declared("keepAliveIntervalSeconds: 5"));
    }
    (unit.puts_off().is_some() && settings.delay_tick_ms.unwrap_or(1000) > 100)
        .then(|| declared("delayedDeliveryTickTimeMillis: 100"))
}

fn declared(setting: &str) -> String {
    format!("`{setting}` on the brokers and under `settings` in the cluster file")
}

/// The workers' values of a client option, which can have a prefix such as `producer.`.
fn options<'a>(unit: &'a Unit, name: &'a str) -> impl Iterator<Item = &'a String> {
    let all = unit.workers.values().filter_map(move |spec| spec.options.get(&unit.broker));
    all.flatten().filter(move |(key, _)| key.ends_with(name)).map(|(_, value)| value)
}
