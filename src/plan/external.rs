//! Adapts a plan to the limits of an existing cluster, and restricts it to the cells that can run.

pub(crate) mod groups;
#[cfg(test)]
mod tests;
pub(super) mod timers;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::server_key::CLUSTER_FILE_ENTRY;
use super::{Cell, LeaseKind, Plan, Unit};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::cut::{NetworkFault, ServerRole};
use crate::checks::spec::restart::Takedown;
use crate::checks::spec::script::Script;
use crate::names::BrokerKind;
use crate::suite::definition::manifest::MissingCapability;

/// `ServerRun::source` of an existing cluster.
pub(crate) const EXTERNAL_SOURCE: &str = "external";
/// The capability that a cell lacks if it cannot run on an existing cluster.
pub(crate) const BROKER_CONTROL: &str = "broker control";
const MANUAL: &str = "docs/running/external-clusters.md";
/// Apache Kafka's default for `group.min.session.timeout.ms`.
const DEFAULT_MIN_SESSION_MS: u64 = 6000;

/// Declared values of the broker settings that scenarios rely on. Absent means Apache's default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BrokerSettings {
    #[serde(rename = "group.min.session.timeout.ms", skip_serializing_if = "Option::is_none")]
    min_session_ms: Option<u64>,
    /// Only reported: the gateway keeps clients from asking for a topic's creation.
    #[serde(rename = "auto.create.topics.enable", skip_serializing_if = "Option::is_none")]
    creates_topics: Option<bool>,
    #[serde(rename = "keepAliveIntervalSeconds", skip_serializing_if = "Option::is_none")]
    keep_alive_s: Option<u64>,
    #[serde(rename = "delayedDeliveryTickTimeMillis", skip_serializing_if = "Option::is_none")]
    delay_tick_ms: Option<u64>,
    /// Whether the cluster file has commands that stop, kill and start the server.
    #[serde(skip)]
    pub(crate) can_restart: bool,
}

impl BrokerSettings {
    fn min_session_timeout_ms(&self) -> u64 {
        self.min_session_ms.unwrap_or(DEFAULT_MIN_SESSION_MS)
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the server setting `{CLUSTER_FILE_ENTRY}` is reserved; use --cluster")]
pub(crate) struct ReservedSetting;

/// Rejects a suite that sets the reserved entry, which would bypass [`restrict`].
pub(crate) fn reject_reserved_setting(plan: &Plan) -> Result<(), ReservedSetting> {
    let topologies = plan.units.iter().map(|unit| &unit.topology);
    let mut all_settings =
        topologies.flat_map(|topology| topology.server.values().chain([&topology.database]));
    if all_settings.any(|settings| settings.contains_key(CLUSTER_FILE_ENTRY)) {
        return Err(ReservedSetting);
    }
    Ok(())
}

/// Drops the other broker's cells, lengthens the timers that the cluster would reject, and marks
/// the cells that it cannot run as unsupported.
pub(crate) fn restrict(
    mut plan: Plan,
    cluster_file: &str,
    broker: BrokerKind,
    settings: &BrokerSettings,
) -> Plan {
    let mut unmet_by_unit = BTreeMap::new();
    let mut factors_by_unit = BTreeMap::new();
    for unit in &mut plan.units {
        unit.server.images.clear();
        unit.server.configs.clear();
        if let Some(factor) = required_timer_factor(unit, settings)
            && timers::scale(unit, factor)
        {
            factors_by_unit.insert(unit.id.clone(), factor);
        }
        if settings.can_restart && needs_only_commands(unit) {
            // The unit waits until it is alone on the cluster.
            unit.lease = LeaseKind::Shared;
        }
        if let Some(need) = unmet_need(unit, settings) {
            unmet_by_unit.insert(unit.id.clone(), need);
        }
        unit.server.cluster_file = Some(cluster_file.to_owned());
    }
    plan.cells.retain(|cell| cell.broker == broker);
    for cell in &mut plan.cells {
        let Some(need) = need_of_cell(cell, &unmet_by_unit) else {
            if let Some(factor) = factors_by_unit.get(&cell.subject) {
                cell.about = format!(
                    "{} Its timers are {factor} times as long on this cluster, because of \
                     `group.min.session.timeout.ms`.",
                    cell.about
                );
            }
            continue;
        };
        cell.mark_unsupported(MissingCapability {
            capability: String::from(BROKER_CONTROL),
            reason: format!("the scenario or one of its controls needs {need}"),
            url: String::from(MANUAL),
        });
    }
    plan.without_unused_units()
}

/// The first need of the cell's scenario, or else of its controls.
fn need_of_cell<'a, Need>(cell: &Cell, by_unit: &'a BTreeMap<String, Need>) -> Option<&'a Need> {
    let controls = cell.controls.iter().map(|control| &control.unit);
    cell.subject_ids().chain(controls).find_map(|id| by_unit.get(id))
}

/// The smallest whole factor that makes the unit's session timeouts acceptable, if they are not.
fn required_timer_factor(unit: &Unit, settings: &BrokerSettings) -> Option<u64> {
    let session_ms = rejected_session_ms(unit, settings).filter(|ms| *ms > 0)?;
    Some(settings.min_session_timeout_ms().div_ceil(session_ms))
}

/// The unit's shortest session timeout, if it is below the cluster's minimum.
fn rejected_session_ms(unit: &Unit, settings: &BrokerSettings) -> Option<u64> {
    let timeouts = option_values(unit, "session.timeout.ms");
    let shortest_ms = timeouts.filter_map(|ms| ms.trim().parse::<u64>().ok()).min()?;
    (shortest_ms < settings.min_session_timeout_ms()).then_some(shortest_ms)
}

/// Whether it has one broker, which its faults at most stop or kill, and start again.
fn needs_only_commands(unit: &Unit) -> bool {
    let mut outages = unit.faults.iter().filter(|fault| fault.takes_down(unit.server.kind));
    let is_stop_or_kill = |fault: &FaultSpec| {
        let FaultSpec::Restart(restart) = fault else { return false };
        matches!(restart.how, Takedown::Stopped | Takedown::Killed)
    };
    unit.topology.nodes == 1 && unit.lease != LeaseKind::Own && outages.all(is_stop_or_kill)
}

/// Describes what the unit needs and the cluster does not offer.
fn unmet_need(unit: &Unit, settings: &BrokerSettings) -> Option<String> {
    let restarts = unit.faults.iter().any(|fault| fault.takes_down(unit.server.kind));
    let lacks_control = restarts && !(settings.can_restart && needs_only_commands(unit));
    if lacks_control && needs_only_commands(unit) {
        return Some("a restart, for which the cluster file has no `commands`".into());
    }
    let script_needs_containers =
        unit.script().is_some() && unit.server.nodes > 1 || !unit.server_wide_steps().is_empty();
    if unit.lease != LeaseKind::Shared || lacks_control || script_needs_containers {
        return Some("control of the broker's containers".into());
    }
    if let Some(name) = unit.server.settings.keys().next() {
        return Some(format!("to change the broker setting `{name}`"));
    }
    let mut fixed_ids =
        option_values(unit, "transactional.id").chain(option_values(unit, "group.id"));
    if unit.has_fixed_names() || fixed_ids.next().is_some() {
        return Some("a topic, group or transactional id without the run's prefix".into());
    }
    match unit.broker {
        BrokerKind::Kafka => unmet_on_kafka(unit, settings),
        BrokerKind::Pulsar => unmet_on_pulsar(unit, settings),
    }
}

fn unmet_on_kafka(unit: &Unit, settings: &BrokerSettings) -> Option<String> {
    if unit.topology.has_broker_dlq() {
        return Some("a DLQ whose name starts with `dlq.` instead of the run's prefix".into());
    }
    if unit.topology.has_share_group() && unit.services().next().is_some() {
        return Some("a service's share group, which the gateway cannot confine".into());
    }
    let session_ms = rejected_session_ms(unit, settings)?;
    Some(required_setting(&format!("group.min.session.timeout.ms: {session_ms}")))
}

/// The deadlines of scenarios assume the timers of the runner's own Pulsar.
fn unmet_on_pulsar(unit: &Unit, settings: &BrokerSettings) -> Option<String> {
    let goes_silent = unit.faults.iter().any(|fault| match fault {
        FaultSpec::Cut(cut) => {
            cut.link == ServerRole::Broker
                && !matches!(cut.how, NetworkFault::Refused | NetworkFault::Slow(_))
        }
        FaultSpec::Freeze(_) => true,
        _ => false,
    });
    if goes_silent && settings.keep_alive_s != Some(5) {
        return Some(required_setting("keepAliveIntervalSeconds: 5"));
    }
    (unit.retry_topic_destination().is_some() && settings.delay_tick_ms.unwrap_or(1000) > 100)
        .then(|| required_setting("delayedDeliveryTickTimeMillis: 100"))
}

fn required_setting(setting: &str) -> String {
    format!("`{setting}` on the brokers and under `settings` in the cluster file")
}

/// The values that workers or a script give a client option, which can have a prefix such as
/// `producer.`.
fn option_values<'a>(unit: &'a Unit, name: &'a str) -> impl Iterator<Item = &'a String> {
    let of_workers = unit.workers.values().filter_map(move |spec| spec.options.get(&unit.broker));
    let of_script = unit.script().into_iter().flat_map(Script::options_by_role);
    let options = of_workers.chain(of_script.map(|(_, options)| options));
    options.flatten().filter(move |(key, _)| key.ends_with(name)).map(|(_, value)| value)
}
