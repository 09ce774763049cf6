//! Check `unretained`, for an expected loss: the broker's counters prove that dead letters were
//! published, but after an administrative action the DLQ does not have them.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count, format_ids};
use crate::checks::queries::source_cursors;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::admin::{AdminAction, AdminSpec};
use crate::checks::{Check, Finding, FindingResult, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, ReadKind, TopicCounts};
use crate::names::{EventSet, EvidenceSource, TopicRole};

/// Requires that the dead letters of these events are no longer retained.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UnretainedSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for UnretainedSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("dead letters (set `{}`) published but not retained", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let Some(action_seq) = first_admin_action_seq(history) else {
            return tally.finish_undecided("no administrative action took effect");
        };
        let Some(retained) = dlq_events_after(history, action_seq) else {
            return tally.finish_undecided("the DLQ was not fully read after the action");
        };
        let events = history.event_ids(self.of);
        let mut deleted = Vec::new();
        for event in &events {
            tally.count_item();
            if retained.contains(event.as_str()) {
                tally.fail_with_reason(event, "still in the DLQ");
            } else {
                deleted.push(event);
            }
        }
        let counters = dlq_counters_before(history, action_seq);
        if deleted.len() == events.len() {
            match counters {
                None => tally
                    .mark_check_undecided("the broker's counters were not read before the action"),
                Some(counters) if !counters.subscriptions.is_empty() => {
                    let subscriptions = counters.subscriptions.join(", ");
                    tally.mark_check_undecided(format!("DLQ subscriptions exist: {subscriptions}"));
                }
                Some(counters) if counters.messages_in.unwrap_or(0) < events.len() as u64 => {
                    tally.mark_check_undecided("the broker counted fewer dead letters than events");
                }
                Some(_) => {}
            }
            check_source_acked(history, scope, &events, &mut tally);
        }
        let published = counters.and_then(|counters| counters.messages_in);
        let published = published.map_or_else(|| String::from("?"), |count| count.to_string());
        let mut finding = tally.finish(format!(
            "{published} published, {} retained; deleted: {}",
            format_count(retained.len() as u64, "event"),
            format_ids(deleted)
        ));
        if finding.result == FindingResult::Holds {
            finding.events = events;
        }
        finding
    }
}

/// Whether a DLQ without a subscription has kept messages through a trim, as with retention.
pub(crate) fn outlasts_trim(history: &History, scope: &Scope) -> bool {
    let trims = scope.faults.iter().any(|fault| {
        matches!(fault, FaultSpec::Admin(AdminSpec { action, topic, .. })
            if *action == AdminAction::UnloadAndTrim && *topic == TopicRole::DeadLetter)
    });
    let Some(seq) = trims.then(|| first_admin_action_seq(history)).flatten() else { return false };
    dlq_counters_before(history, seq).is_some_and(|counters| counters.subscriptions.is_empty())
        && dlq_events_after(history, seq).is_some_and(|events| !events.is_empty())
}

/// The sequence number of the first administrative action that took effect.
fn first_admin_action_seq(history: &History) -> Option<u64> {
    history.records().iter().find_map(|record| {
        let Event::Fault(step) = &record.event else { return None };
        let took_effect = matches!(step.stage, FaultStage::Administered { took_effect: true, .. });
        took_effect.then_some(record.seq)
    })
}

fn dlq_counters_before(history: &History, seq: u64) -> Option<&TopicCounts> {
    let before = history.records().iter().take_while(|record| record.seq < seq);
    let reads = before.filter_map(|record| match &record.event {
        Event::TopicCounts(counters) if counters.topic == TopicRole::DeadLetter => Some(counters),
        _ => None,
    });
    reads.last()
}

/// The events in the last complete read of the DLQ after `seq`, or `None` without such a read.
fn dlq_events_after(history: &History, seq: u64) -> Option<BTreeSet<&str>> {
    let mut complete_read = None;
    let mut partial_read = BTreeSet::new();
    for record in history.records().iter().filter(|record| record.seq > seq) {
        match &record.event {
            Event::LogEntry(entry) if entry.topic == TopicRole::DeadLetter => {
                partial_read.extend(entry.event.as_deref());
            }
            Event::LogRead { topic: TopicRole::DeadLetter, .. } => {
                complete_read = Some(std::mem::take(&mut partial_read));
            }
            _ => {}
        }
    }
    complete_read
}

/// An event is not lost while its source message can still be redelivered.
fn check_source_acked(history: &History, scope: &Scope, ids: &BTreeSet<String>, tally: &mut Tally) {
    let Some(log) = history.log_entries(TopicRole::Source, ReadKind::Final) else { return };
    let cursors = source_cursors(history, &scope.destinations).unwrap_or_default();
    for entry in log {
        if let Some(event) = &entry.event
            && ids.contains(event)
            && cursors.values().any(|cursor| !cursor.acknowledges(&entry.position))
        {
            tally.mark_undecided(
                event,
                "its source message is unacknowledged and will be redelivered",
            );
        }
    }
}
