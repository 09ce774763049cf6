//! The `dead_letters` check: the DLQ must hold exactly the expected events, with the right number
//! of copies and with their contents intact.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::late_redeliveries::ExtraCopies;
use super::preserved_fields::Kept;
use super::required_properties::{Carried, FieldCheck, PropertyVerifier};
use crate::checks::finding::{Tally, format_count, format_ids};
use crate::checks::queries::{
    committed_entries, keeps_acknowledged, unsent_events, without_batch_index,
};
use crate::checks::spec::chaos::ChaosSpec;
use crate::checks::{Bound, Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, LogEntry, PlannedEvent, ReadKind};
use crate::names::{EventSet, EvidenceSource, Position, TopicRole};

/// Checks the messages in the dead letter queue (DLQ).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeadLettersSpec {
    /// The events expected in the DLQ. A DLQ message for any other event fails the check.
    pub of: EventSet,
    /// DLQ copies per event. At least one is required unless the bound allows only zero.
    pub copies: Bound,
    /// How closely each copy must match the original message.
    pub(crate) fidelity: Fidelity,
    /// The properties (headers) that each dead letter must carry, with their required values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub carries: BTreeMap<String, Carried>,
    /// Other fields of the original message that each dead letter must preserve.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keeps: Vec<Kept>,
}

/// How closely a dead letter must match the original message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fidelity {
    /// Only the event id must match.
    Id,
    /// The payload and every producer property must match byte for byte. Extra properties are
    /// allowed.
    PayloadAndProperties,
}

impl Check for DeadLettersSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut tally = Tally::new(self.name(), self.expected(), EvidenceSource::Broker);
        let Some(final_log) = history.log_entries(TopicRole::DeadLetter, ReadKind::Final) else {
            return tally.finish_undecided("the DLQ was not fully read");
        };
        let retained: BTreeSet<&str> =
            final_log.iter().filter_map(|entry| entry.event.as_deref()).collect();
        let dead_letters = dead_letters_by_event(history);
        let selected = history.event_ids(self.of);
        let redriven = redriven_events(history);
        let extra = ExtraCopies::find(history, scope);
        let broker_trims = !keeps_acknowledged(history);
        let is_chaos = ChaosSpec::find(&scope.faults).is_some();
        let unsent = if is_chaos { unsent_events(history, scope) } else { BTreeSet::new() };
        for event in selected.difference(&unsent) {
            let positions =
                || dead_letters.get(event.as_str()).into_iter().flat_map(BTreeMap::keys);
            let total = positions().count() as u64;
            let extra_count = positions().filter(|at| extra.has_message(event, at)).count() as u64;
            let is_allowed = |copies| self.allows_copies(copies);
            let copies = extra.judged_count(event, total, extra_count, is_allowed);
            let was_redriven = redriven.contains(event.as_str());
            tally.count_item();
            if copies == Some(0) && was_redriven && broker_trims {
                tally.mark_undecided(event, "redriven, so its dead letter may have been trimmed");
            } else if let Some(copies) = copies.filter(|copies| !is_allowed(*copies)) {
                tally.fail_with_reason(event, format_count(copies, "dead letter"));
            } else if total > 0 && !retained.contains(event.as_str()) && !was_redriven {
                tally.fail_with_reason(event, "disappeared from the DLQ without being redriven");
            } else if copies.is_none() {
                tally.mark_undecided(event, "a nack caused two dead letters, or an ACK was lost");
            }
        }
        let workload: BTreeMap<_, _> =
            history.planned_events().map(|planned| (planned.event.as_str(), planned)).collect();
        // In reverse, so that the lowest id wins if events share a payload.
        let ids_by_payload: BTreeMap<&str, &str> = workload
            .iter()
            .rev()
            .map(|(id, planned)| (planned.payload_sha256.as_str(), *id))
            .collect();
        let verifier = (!self.carries.is_empty()).then(|| PropertyVerifier::new(history, scope));
        for (event, copies) in &dead_letters {
            if !workload.contains_key(event)
                && let Some(original) = identify_by_payload(&ids_by_payload, copies)
            {
                tally.fail_with_reason(original, format!("dead-lettered under id {event}"));
            } else if !selected.contains(*event) {
                tally.fail_with_reason(event, "unexpectedly in the DLQ");
            }
            let Some(planned) = workload.get(event).copied() else { continue };
            for copy in copies.values() {
                self.check_copy(history, verifier.as_ref(), planned, copy, &extra, &mut tally);
            }
        }
        let total_copies = dead_letters.values().map(|copies| copies.len() as u64).sum();
        let events = format_count(dead_letters.len() as u64, "event");
        let copies = format_count(total_copies, "dead letter");
        tally.finish(format!("{copies} for {events}{}", extra.note()))
    }
}

impl DeadLettersSpec {
    /// Every selected event must be in the DLQ, even under `at_most`, unless the bound allows only
    /// zero copies.
    fn allows_copies(&self, copies: u64) -> bool {
        let allows_only_zero = !self.copies.allows(1) && !self.copies.excludes_zero();
        self.copies.allows(copies) && (copies > 0 || allows_only_zero)
    }

    fn expected(&self) -> String {
        let fidelity = match self.fidelity {
            Fidelity::Id => "matched by event id",
            Fidelity::PayloadAndProperties => "with the original payload and properties",
        };
        let copies = self.copies.describe("dead letter");
        let mut text = format!("{copies} per event (set `{}`) and no others, {fidelity}", self.of);
        for field in &self.keeps {
            text += &format!(", preserving `{field}`");
        }
        if !self.carries.is_empty() {
            text += &format!(", carrying {}", format_ids(self.carries.keys()));
        }
        text
    }

    fn check_copy<'a>(
        &self,
        history: &History,
        verifier: Option<&PropertyVerifier<'a>>,
        planned: &'a PlannedEvent,
        copy: &'a LogEntry,
        extra: &ExtraCopies<'_>,
        tally: &mut Tally,
    ) {
        let event = planned.event.as_str();
        let alteration = self.find_alteration(planned, copy);
        let mut results = Vec::from_iter(alteration.map(FieldCheck::Failed));
        if let Some(verifier) = verifier {
            for (name, required) in &self.carries {
                // A fixed text can be the number of attempts, and an extra copy follows one more.
                if matches!(required, Carried::Text(_)) && extra.has_message(event, &copy.position)
                {
                    continue;
                }
                let mut result = verifier.verify(name, required, copy, planned);
                match &mut result {
                    FieldCheck::Undecided(reason) => {
                        *reason = format!("property '{name}': {reason}")
                    }
                    _ => tally.limit_grade(verifier.grade(required, event)),
                }
                results.push(result);
            }
        }
        results.extend(self.keeps.iter().map(|field| field.verify(history, planned, copy)));
        for result in results {
            match result {
                FieldCheck::Passed => {}
                FieldCheck::Failed(reason) => {
                    tally.fail_with_reason(event, format!("at {}: {reason}", copy.position))
                }
                FieldCheck::Undecided(reason) => tally.mark_undecided(event, reason),
            }
        }
    }

    /// The first difference from the original message that `fidelity` forbids.
    fn find_alteration(&self, planned: &PlannedEvent, copy: &LogEntry) -> Option<String> {
        if self.fidelity != Fidelity::PayloadAndProperties {
            return None;
        }
        if planned.payload_sha256 != copy.payload_sha256 {
            return Some(String::from("the payload differs from the original"));
        }
        planned.properties.iter().find_map(|(name, value)| match copy.properties.get(name) {
            None => Some(format!("property '{name}' is missing")),
            Some(actual) if actual != value => Some(format!("property '{name}' was changed")),
            Some(_) => None,
        })
    }
}

/// Every dead letter that any read saw, even if it was removed later, by event id and position.
fn dead_letters_by_event(history: &History) -> BTreeMap<&str, BTreeMap<Position, &LogEntry>> {
    let mut by_event: BTreeMap<&str, BTreeMap<Position, &LogEntry>> = BTreeMap::new();
    for entry in committed_entries(history, TopicRole::DeadLetter) {
        // This text is an event id in saved reports, so it cannot be reworded.
        let id = entry.event.as_deref().unwrap_or("a letter without an event id");
        // A batch can hold several events, so their positions keep the batch index.
        let position = match &entry.event {
            Some(_) => entry.position.clone(),
            None => without_batch_index(&entry.position),
        };
        by_event.entry(id).or_default().insert(position, entry);
    }
    by_event
}

/// Finds the original event of dead letters whose id is not in the workload.
fn identify_by_payload<'a>(
    ids_by_payload: &BTreeMap<&str, &'a str>,
    copies: &BTreeMap<Position, &LogEntry>,
) -> Option<&'a str> {
    let ids = copies.values().filter_map(|copy| ids_by_payload.get(copy.payload_sha256.as_str()));
    ids.min().copied()
}

pub(crate) fn redriven_events(history: &History) -> BTreeSet<String> {
    let rows = history.events().filter_map(|event| match event {
        Event::RedriveRow { event, .. } => Some(event.clone()),
        _ => None,
    });
    rows.collect()
}
