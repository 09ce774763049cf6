//! Judges a unit that runs a script. `checks::script` gives its findings; this file adds the
//! receipts of its faults and its metrics.

mod receipts;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use self::receipts::fault_reports;
use super::cell::server_version;
use super::metrics::sourced;
use super::timeline::script::script_timeline;
use super::unit::{JudgedUnit, UnitDetails};
use super::validity::{EvidenceProblem, find_script_problems};
use super::{Counts, EventAnomalies};
use crate::checks::script::{self, Setup, ShareGroup};
use crate::checks::spec::script::{Action, Script};
use crate::checks::{Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::ReadKind;
use crate::evidence::event::script::ScriptRecord;
use crate::names::{
    BrokerKind, CallOutcome, Cause, EventSet, EvidenceSource, ServerKind, TopicRole,
};
use crate::plan::Unit;
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::version_range::VersionRange;
use crate::suite::definition::vocabulary::RECORD_LOCK_SETTING;

const BATCH_INDEX_ACK_SETTING: &str = "acknowledgmentAtBatchIndexLevelEnabled";
/// The Pulsar versions in which that setting is on by default (PIP-391). The runner leaves it so.
const BATCH_INDEX_ACK_VERSIONS: &str = ">=4.1";
/// With Kafka's default.
const DELIVERY_LIMIT_SETTING: (&str, u64) = ("share.delivery.count.limit", 5);

pub(super) fn judge<'a>(
    unit: &'a Unit,
    script: &Script,
    run_id: &str,
    history: &History,
) -> JudgedUnit<'a> {
    let findings = script::examine(&model_setup(unit, script, history), script, history);
    let observed = Observations::from_history(history);
    let anomalies = observed.anomalies(&findings);
    let mut judged = JudgedUnit::with_problems(unit, find_script_problems(unit, run_id, history));
    judged.details = UnitDetails {
        counts: observed.counts(&findings, &anomalies),
        timeline: script_timeline(history, &findings, observed.events_by_delivery_count()),
        is_redelivered: observed.deliveries.values().any(|count| *count > 1),
        anomalies,
        ..UnitDetails::default()
    };
    judged.history = Some(history.outline());
    judged.affected_events.insert(EventSet::Affected, discarded_events(script, history));
    judged.faults = fault_reports(script, history);
    judged.incomplete = observed.missing_for_pass(&findings);
    judged.findings = findings;
    judged
}

/// The symptoms of a script's violations, and its anomalies. Empty for another kind of unit.
pub(crate) fn diagnose(unit: &Unit, history: &History) -> script::Diagnosis {
    let Some(script) = unit.script() else { return script::Diagnosis::default() };
    script::Diagnosis::of(&model_setup(unit, script, history), script, history)
}

fn model_setup(unit: &Unit, script: &Script, history: &History) -> Setup {
    let is_pulsar = unit.broker == BrokerKind::Pulsar;
    let mut destinations = unit.topology.destinations.values();
    let is_shared = destinations.any(|destination| destination.subscription.is_shared());
    Setup {
        broker: unit.broker,
        is_shared: is_pulsar && is_shared,
        has_batch_index_ack: is_pulsar && has_batch_index_ack(unit, history),
        max_deliveries: script.max_deliveries,
        share_group: share_group(unit),
        is_cluster: unit.topology.nodes > 1,
    }
}

fn share_group(unit: &Unit) -> Option<ShareGroup> {
    let mut destinations = unit.topology.destinations.values();
    let group = &destinations.find(|one| one.subscription == SubscriptionType::ShareGroup)?.group;
    // The broker has the default of each group setting, under a longer name.
    let number = |(name, default): (&str, u64)| {
        let value = group.get(name).or_else(|| unit.server.settings.get(&format!("group.{name}")));
        value.and_then(|value| value.trim().parse().ok()).unwrap_or(default)
    };
    let isolation_level = group.get("share.isolation.level");
    Some(ShareGroup {
        lock_ms: number(RECORD_LOCK_SETTING),
        delivery_limit: number(DELIVERY_LIMIT_SETTING),
        reads_committed: isolation_level.is_some_and(|level| level == "read_committed"),
    })
}

/// False if it is unknown, as on an existing cluster, because the broker then promises less.
fn has_batch_index_ack(unit: &Unit, history: &History) -> bool {
    if let Some(value) = unit.server.settings.get(BATCH_INDEX_ACK_SETTING) {
        return value.trim().eq_ignore_ascii_case("true");
    }
    if unit.server.cluster_file.is_some() {
        return false;
    }
    let Some(version) = server_version(Some(history), ServerKind::Pulsar) else { return false };
    let versions = BATCH_INDEX_ACK_VERSIONS.parse::<VersionRange>();
    versions.is_ok_and(|versions| versions.contains(&version) == Some(true))
}

/// The events of the `send_and_lose` steps, which a negative control must be caught on.
fn discarded_events(script: &Script, history: &History) -> BTreeSet<String> {
    let sends = script.steps.iter().filter(|step| step.action.sends());
    let action_by_event =
        sends.flat_map(|step| (0..step.count.unwrap_or(1)).map(move |_| step.action));
    let events = history.planned_events().zip(action_by_event);
    let discarded = events.filter(|(_, action)| *action == Action::SendAndLose);
    discarded.map(|(planned, _)| planned.event.clone()).collect()
}

/// What became of the events that the script sent.
#[derive(Default)]
struct Observations<'a> {
    sent: BTreeSet<&'a str>,
    confirmed: BTreeSet<&'a str>,
    refused: BTreeSet<&'a str>,
    /// The events of the committed log, in a script with transactions.
    logged: BTreeSet<&'a str>,
    /// The number of deliveries of each event that had one.
    deliveries: BTreeMap<&'a str, u64>,
    /// `None` unless the DLQ was read.
    dead_letters: Option<BTreeSet<&'a str>>,
    /// `None` unless the drain ended.
    backlog: Option<u64>,
}

impl<'a> Observations<'a> {
    fn from_history(history: &'a History) -> Self {
        let dlq_entries = history.log_entries(TopicRole::DeadLetter, ReadKind::Final);
        let dead_letters = dlq_entries.map(|entries| {
            entries.into_iter().filter_map(|entry| entry.event.as_deref()).collect()
        });
        let log = history.log_entries(TopicRole::Source, ReadKind::Final).unwrap_or_default();
        let logged = log.into_iter().filter_map(|entry| entry.event.as_deref()).collect();
        let mut observed = Self { logged, dead_letters, ..Self::default() };
        for record in history.script_records() {
            match record {
                ScriptRecord::Invoked(call) => {
                    observed.sent.extend(call.events.iter().map(String::as_str));
                }
                ScriptRecord::Sent { event, outcome: CallOutcome::Ok, .. } => {
                    observed.confirmed.insert(event.as_str());
                }
                ScriptRecord::Sent { event, outcome: CallOutcome::Error, .. } => {
                    observed.refused.insert(event.as_str());
                }
                ScriptRecord::Delivered(delivery) => {
                    *observed.deliveries.entry(delivery.event.as_str()).or_default() += 1;
                }
                ScriptRecord::DrainEnded { backlog, .. } => observed.backlog = Some(*backlog),
                _ => {}
            }
        }
        observed
    }

    /// Whether the event reached a consumer or the DLQ.
    fn has_arrived(&self, event: &str) -> bool {
        self.deliveries.contains_key(event)
            || self.dead_letters.as_ref().is_some_and(|events| events.contains(event))
    }

    /// Only a failed promise makes an anomaly, because brokers may redeliver and reorder.
    fn anomalies(&self, findings: &[Finding]) -> EventAnomalies {
        let mut lost = failed_events(findings, &["delivered"]);
        lost.retain(|event| !self.has_arrived(event));
        let mut lost_writes = failed_events(findings, &["atomic"]);
        lost_writes.retain(|event| !self.has_arrived(event) && !self.logged.contains(&**event));
        lost.extend(lost_writes);
        EventAnomalies {
            lost,
            duplicated: failed_events(findings, &["stays_acknowledged", "no_needless_redelivery"]),
            reordered: failed_events(findings, &["ordered"]),
        }
    }

    fn counts(&self, findings: &[Finding], anomalies: &EventAnomalies) -> Counts {
        if self.sent.is_empty() {
            return Counts::default();
        }
        let mut published = 0;
        let mut unknown = 0;
        for event in &self.sent {
            if self.confirmed.contains(event) || self.has_arrived(event) {
                published += 1;
            } else if !self.refused.contains(event) {
                unknown += 1;
            }
        }
        let claimed = |value| sourced(value, EvidenceSource::Claimed);
        let from_broker = |value| sourced(value, EvidenceSource::Broker);
        let decided_delivery = findings.iter().find(|finding| {
            finding.check == "delivered" && finding.result != FindingResult::Indeterminate
        });
        let lost = anomalies.lost.len() as u64;
        let dead_letters = self.dead_letters.as_ref().map(|events| events.len() as u64);
        Counts {
            published: claimed(published),
            confirmed: claimed(self.confirmed.len() as u64),
            unknown: claimed(unknown),
            deliveries: claimed(self.deliveries.values().sum()),
            dead_letters_ever: dead_letters.and_then(from_broker),
            backlog: self.backlog.and_then(from_broker),
            lost: decided_delivery.and_then(|finding| sourced(lost, finding.grade)),
            ..Counts::default()
        }
    }

    fn events_by_delivery_count(&self) -> BTreeMap<u64, u64> {
        let mut events_by_count = BTreeMap::new();
        for event in &self.sent {
            let count = self.deliveries.get(event).copied().unwrap_or(0);
            *events_by_count.entry(count).or_default() += 1;
        }
        events_by_count
    }

    /// The model leaves out promises with nothing to examine, so passing findings are not enough.
    fn missing_for_pass(&self, findings: &[Finding]) -> Option<EvidenceProblem> {
        // Any other finding explains the gap better.
        if findings.iter().any(|finding| finding.result != FindingResult::Holds) {
            return None;
        }
        let reason = if self.backlog.is_none() {
            "the script did not run to its end"
        } else if findings.iter().all(|finding| finding.check != "delivered") {
            "no publish was confirmed, so no delivery could be checked"
        } else {
            return None;
        };
        Some(EvidenceProblem::new(Cause::NothingExamined, reason))
    }
}

fn failed_events(findings: &[Finding], promises: &[&str]) -> BTreeSet<String> {
    let failed = findings.iter().filter(|finding| {
        finding.result == FindingResult::Violated && promises.contains(&finding.check.as_str())
    });
    failed.flat_map(|finding| finding.events.iter().cloned()).collect()
}
