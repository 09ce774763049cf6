//! Judges a unit that runs a script. `checks::promises` gives its findings; this file adds the
//! receipts of its faults and its metrics.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::cell::server_version;
use super::timeline::script::script_timeline;
use super::unit::{JudgedUnit, UnitDetails};
use super::validity::{EvidenceProblem, find_script_problems};
use super::{Counts, EventAnomalies, FaultReport, SourcedCount};
use crate::checks::promises::{self, Setup};
use crate::checks::{Finding, FindingResult, format_ids};
use crate::evidence::History;
use crate::evidence::event::script::{Invocation, ScriptRecord};
use crate::evidence::event::{Event, ReadKind};
use crate::names::{
    BrokerKind, CallOutcome, Cause, EventSet, EvidenceSource, ServerKind, TopicRole,
};
use crate::plan::{Unit, external};
use crate::spec::script::{Action, Script};
use crate::suite::version_range::VersionRange;

const BATCH_INDEX_ACK_SETTING: &str = "acknowledgmentAtBatchIndexLevelEnabled";
/// The Pulsar versions in which that setting is on by default (PIP-391). The runner leaves it so.
const BATCH_INDEX_ACK_VERSIONS: &str = ">=4.1";

pub(super) fn judge<'a>(
    unit: &'a Unit,
    script: &Script,
    run_id: &str,
    history: &History,
) -> JudgedUnit<'a> {
    let findings = promises::examine(&model_setup(unit, script, history), history);
    let observed = Observations::from_history(history);
    let marks = observed.anomalies(&findings);
    let mut judged = JudgedUnit::with_problems(unit, find_script_problems(unit, run_id, history));
    judged.details = UnitDetails {
        counts: observed.counts(&findings, &marks),
        timeline: script_timeline(history, &findings, observed.events_by_delivery_count()),
        is_redelivered: observed.deliveries.values().any(|count| *count > 1),
        marks,
        ..UnitDetails::default()
    };
    judged.history = Some(history.outline());
    judged.affected_events.insert(EventSet::Struck, discarded_events(script, history));
    judged.faults = fault_reports(history);
    judged.incomplete = observed.missing_for_pass(&findings);
    judged.findings = findings;
    judged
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
    }
}

/// False if it is unknown, as on an existing cluster, because the broker then promises less.
fn has_batch_index_ack(unit: &Unit, history: &History) -> bool {
    if let Some(value) = unit.server.settings.get(BATCH_INDEX_ACK_SETTING) {
        return value.trim().eq_ignore_ascii_case("true");
    }
    if external::cluster_file_of(&unit.server).is_some() {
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

fn script_records(history: &History) -> impl Iterator<Item = &ScriptRecord> {
    history.events().filter_map(|event| match event {
        Event::Script(record) => Some(record),
        _ => None,
    })
}

fn fault_reports(history: &History) -> Vec<FaultReport> {
    let mut faults = Vec::new();
    let mut errors_by_id = BTreeMap::new();
    for record in script_records(history) {
        match record {
            ScriptRecord::Invoked(call) if call.action.is_fault() => faults.push(call),
            ScriptRecord::Returned { id, error, .. } => {
                errors_by_id.insert(*id, error.as_deref());
            }
            _ => {}
        }
    }
    let report = |fault: &Invocation| {
        let never_ended = Some("the injection did not finish");
        fault_report(fault, errors_by_id.get(&fault.id).copied().unwrap_or(never_ended))
    };
    faults.into_iter().map(report).collect()
}

fn fault_report(fault: &Invocation, error: Option<&str>) -> FaultReport {
    let (target, effect) = match fault.action {
        Action::Disconnect => ("the client's connections", "the proxy reset them"),
        Action::Unload => ("the source topic", "the broker unloaded it"),
        Action::TerminateDeadLetterTopics => {
            ("the retry topic and the DLQ", "the broker terminated them")
        }
        _ => ("a publish", "the proxy acknowledged and discarded it"),
    };
    let mut receipt = error.unwrap_or(effect).to_owned();
    if !fault.events.is_empty() {
        receipt = format!("{receipt} ({})", format_ids(&fault.events));
    }
    FaultReport {
        id: format!("{}-{}", fault.action, fault.id),
        kind: fault.action.to_string(),
        trigger: format!("call {} of the script", fault.id),
        target: target.to_owned(),
        landed: error.is_none(),
        receipt,
        healed: None,
    }
}

/// What became of the events that the script sent.
#[derive(Default)]
struct Observations<'a> {
    sent: BTreeSet<&'a str>,
    confirmed: BTreeSet<&'a str>,
    refused: BTreeSet<&'a str>,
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
        let mut observed = Self { dead_letters, ..Self::default() };
        for record in script_records(history) {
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
        EventAnomalies {
            lost,
            doubled: failed_events(findings, &["stays_acknowledged", "no_needless_redelivery"]),
            reordered: failed_events(findings, &["ordered"]),
        }
    }

    fn counts(&self, findings: &[Finding], marks: &EventAnomalies) -> Counts {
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
        let claimed = |value: u64| SourcedCount { value, grade: EvidenceSource::Claimed };
        let from_broker = |value: u64| SourcedCount { value, grade: EvidenceSource::Broker };
        let decided_delivery = findings.iter().find(|finding| {
            finding.check == "delivered" && finding.result != FindingResult::Indeterminate
        });
        let lost = marks.lost.len() as u64;
        let dead_letters = self.dead_letters.as_ref().map(|events| events.len() as u64);
        Counts {
            published: Some(claimed(published)),
            confirmed: Some(claimed(self.confirmed.len() as u64)),
            unknown: Some(claimed(unknown)),
            deliveries: Some(claimed(self.deliveries.values().sum())),
            dead_letters_ever: dead_letters.map(from_broker),
            backlog: self.backlog.map(from_broker),
            lost: decided_delivery
                .map(|finding| SourcedCount { value: lost, grade: finding.grade }),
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
