//! Verifies the properties (headers) that a check's `carries` key requires of a message, usually a
//! dead letter. If the history has no independent evidence for a value, it is undecided.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::Scope;
use crate::checks::queries::{
    ReportedDelivery, committed_entries, non_consumer_processes, reported_deliveries,
    without_batch_index,
};
use crate::evidence::History;
use crate::evidence::event::{CallResult, Event, LogEntry, PlannedEvent, Process, ReadKind};
use crate::names::{CallOutcome, EvidenceSource, LogCoordinates, Operation, Position, TopicRole};

/// The required value of a dead letter's property (header).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Carried {
    /// The event id.
    OriginalId,
    /// The source topic name, with an optional `persistent://` prefix and partition suffix.
    SourceTopic,
    /// The message's position in the source topic: `topic/partition@offset`,
    /// `topic/ledger:entry[:batch]`, or the Pulsar client form `ledger:entry:partition[:batch]`.
    /// The batch index is ignored, as is the partition in the last form.
    SourcePosition,
    /// The subscription or consumer group on the source topic.
    SourceSubscription,
    /// The number of attempts before dead-lettering: at least the handler failures and at most the
    /// deliveries that workers reported, counted for one copy of the event or for all copies.
    Attempts,
    /// The SHA-256 of the dead letter's payload as published, in lower-case hexadecimal.
    Fingerprint,
    /// An RFC 3339 timestamp this many seconds after any time within the unit, measured on the
    /// runner's clock to the second.
    SecondsAfter(u32),
    /// Any non-empty value.
    Any,
    /// This exact string.
    Text(String),
}

/// The result of checking one property or field of a message.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FieldCheck {
    Passed,
    Failed(String),
    Undecided(String),
}

/// Checks properties against the history's evidence about the original messages.
pub(crate) struct PropertyVerifier<'a> {
    source_topics: BTreeSet<&'a str>,
    source_positions: BTreeMap<&'a str, BTreeSet<Position>>,
    /// The events that the runner read from the source topic.
    read_events: BTreeSet<&'a str>,
    /// The event id and payload hash of each message that it read there.
    read_payloads: BTreeSet<(&'a str, &'a str)>,
    subscriptions: BTreeSet<&'a str>,
    broker_lists_subscriptions: bool,
    deliveries: BTreeMap<&'a str, Vec<ReportedDelivery<'a>>>,
    /// The history sequence number of each handler failure, by event, process and delivery.
    failure_seqs: BTreeMap<(&'a str, &'a Process, Option<u32>), u64>,
    /// The history sequence number of each acknowledged DLQ publish.
    dlq_publish_seqs: BTreeMap<&'a Position, u64>,
    /// Worker reports do not name the group, so attempts can be counted only if there is just one.
    has_single_group: bool,
    time_span_ms: Option<(i64, i64)>,
}

impl<'a> PropertyVerifier<'a> {
    pub(crate) fn new(history: &'a History, scope: &Scope) -> Self {
        let deliveries = reported_deliveries(history);
        let mut source_topics: BTreeSet<&str> = BTreeSet::new();
        let mut source_positions: BTreeMap<&str, BTreeSet<Position>> = BTreeMap::new();
        for (event, position) in source_messages(history) {
            source_topics.insert(position.topic.as_str());
            source_positions.entry(event).or_default().insert(without_batch_index(position));
        }
        for (&event, event_deliveries) in &deliveries {
            for delivery in event_deliveries {
                // A position in a retry topic is not the event's origin.
                if let Some(position) = &delivery.at.position
                    && source_topics.contains(position.topic.as_str())
                {
                    source_positions
                        .entry(event)
                        .or_default()
                        .insert(without_batch_index(position));
                }
            }
        }
        let mut failure_seqs = BTreeMap::new();
        let mut dlq_publish_seqs = BTreeMap::new();
        for record in history.records() {
            let Event::ClaimResult(result) = &record.event else { continue };
            if is_handler_failure(result) {
                let key = (result.event.as_str(), &result.process, result.delivery);
                failure_seqs.entry(key).or_insert(record.seq);
            }
            if result.operation == Operation::DeadLetter
                && result.outcome == CallOutcome::Ok
                && let Some(position) = &result.position
            {
                dlq_publish_seqs.entry(position).or_insert(record.seq);
            }
        }
        let read_payloads: BTreeSet<(&str, &str)> = committed_entries(history, TopicRole::Source)
            .filter_map(|entry| Some((entry.event.as_deref()?, entry.payload_sha256.as_str())))
            .collect();
        let listed = listed_subscriptions(history);
        Self {
            source_topics,
            source_positions,
            read_events: read_payloads.iter().map(|(event, _)| *event).collect(),
            read_payloads,
            broker_lists_subscriptions: !listed.is_empty(),
            subscriptions: if listed.is_empty() { reported_groups(history) } else { listed },
            deliveries,
            failure_seqs,
            dlq_publish_seqs,
            has_single_group: scope.destinations.len() < 2,
            time_span_ms: time_span_ms(history),
        }
    }

    /// Checks that the property `name` of a message has the required value.
    pub(crate) fn verify(
        &self,
        name: &str,
        required: &Carried,
        entry: &'a LogEntry,
        planned: &'a PlannedEvent,
    ) -> FieldCheck {
        let Some(value) = entry.properties.get(name) else {
            return FieldCheck::Failed(format!("property '{name}' is missing"));
        };
        let require = |is_correct: bool, expected: &str| {
            if is_correct { FieldCheck::Passed } else { mismatch(name, value, expected) }
        };
        let event = planned.event.as_str();
        match required {
            Carried::OriginalId => require(value == event, "the event id"),
            Carried::Fingerprint => {
                let fingerprint = self.expected_fingerprint(entry, planned);
                require(value == fingerprint, "the SHA-256 of the payload")
            }
            Carried::SecondsAfter(seconds) => match self.time_span_ms {
                None => undecided("the unit's start time is unknown"),
                Some(span) => {
                    let expected = format!("a timestamp {seconds} s after a time within the unit");
                    require(is_seconds_after(value, *seconds, span), &expected)
                }
            },
            Carried::Any => require(!value.is_empty(), "a non-empty value"),
            Carried::Text(text) => require(value == text, &format!("'{text}'")),
            Carried::SourceTopic if self.source_topics.is_empty() => {
                undecided("the name of the source topic is unknown")
            }
            Carried::SourceTopic => require(self.is_source_topic(value), "the source topic"),
            Carried::SourceSubscription if self.subscriptions.is_empty() => {
                undecided("the source topic's subscriptions are unknown")
            }
            Carried::SourceSubscription => {
                require(self.subscriptions.contains(value.as_str()), "a source subscription")
            }
            Carried::SourcePosition => match self.source_positions.get(event) {
                None => undecided("the event's source position is unknown"),
                Some(positions) => {
                    let is_correct = positions.iter().any(|position| refers_to(value, position));
                    require(is_correct, "the source position")
                }
            },
            Carried::Attempts => self.verify_attempts(name, value, entry, event),
        }
    }

    /// The message's own hash if that payload was published under the event's id, as a conflicting
    /// copy is. Otherwise the hash of the workload's payload.
    fn expected_fingerprint(&self, entry: &'a LogEntry, planned: &'a PlannedEvent) -> &'a str {
        if self.read_payloads.contains(&(planned.event.as_str(), entry.payload_sha256.as_str())) {
            &entry.payload_sha256
        } else {
            &planned.payload_sha256
        }
    }

    /// The evidence source that `verify` uses for this requirement.
    pub(crate) fn grade(&self, required: &Carried, event: &str) -> EvidenceSource {
        let is_from_broker = match required {
            Carried::Attempts => false,
            Carried::SourcePosition => self.read_events.contains(event),
            Carried::SourceSubscription => self.broker_lists_subscriptions,
            Carried::SourceTopic => !self.read_events.is_empty(),
            Carried::OriginalId
            | Carried::Fingerprint
            | Carried::SecondsAfter(_)
            | Carried::Any
            | Carried::Text(_) => true,
        };
        if is_from_broker { EvidenceSource::Broker } else { EvidenceSource::Claimed }
    }

    fn is_source_topic(&self, topic: &str) -> bool {
        self.source_topics.contains(topic) || self.source_topics.contains(base_topic(topic))
    }

    fn verify_attempts(
        &self,
        name: &str,
        value: &str,
        entry: &LogEntry,
        event: &str,
    ) -> FieldCheck {
        let Ok(attempts) = value.parse::<u64>() else {
            return mismatch(name, value, "a number");
        };
        if !self.has_single_group || !self.deliveries.contains_key(event) {
            return undecided("worker reports do not give the attempt count");
        }
        let publish_seq = self.dlq_publish_seqs.get(&entry.position).copied();
        let counts = self.attempts_before(event, publish_seq.unwrap_or(u64::MAX));
        if counts.iter().any(|count| count.allows(attempts)) {
            return FieldCheck::Passed;
        }
        let max = counts.iter().map(|count| count.deliveries).max().unwrap_or(0);
        if publish_seq.is_none() && (1..=max).contains(&attempts) {
            return undecided("the dead letter's publish time is unknown");
        }
        let reason = format!("property '{name}' is {attempts}, but the delivery count was {max}");
        FieldCheck::Failed(reason)
    }

    /// The attempts before a history record: for each copy of the event, then for all together.
    fn attempts_before(&self, event: &str, end_seq: u64) -> Vec<AttemptCount> {
        let mut by_position: BTreeMap<Option<&Position>, AttemptCount> = BTreeMap::new();
        let mut total = AttemptCount::default();
        let deliveries = self.deliveries.get(event).into_iter().flatten();
        for delivery in deliveries.filter(|delivery| delivery.seq < end_seq) {
            let key = (event, &delivery.at.process, Some(delivery.at.delivery));
            let has_failed = self.failure_seqs.get(&key).is_some_and(|seq| *seq < end_seq);
            by_position.entry(delivery.at.position.as_ref()).or_default().add_delivery(has_failed);
            total.add_delivery(has_failed);
        }
        by_position.into_values().chain([total]).collect()
    }
}

#[derive(Default)]
struct AttemptCount {
    failures: u64,
    deliveries: u64,
}

impl AttemptCount {
    fn add_delivery(&mut self, has_failed: bool) {
        self.failures += u64::from(has_failed);
        self.deliveries += 1;
    }

    fn allows(&self, attempts: u64) -> bool {
        (self.failures.max(1)..=self.deliveries).contains(&attempts)
    }
}

fn mismatch(name: &str, value: &str, expected: &str) -> FieldCheck {
    let truncated: String = value.chars().take(80).collect();
    FieldCheck::Failed(format!("property '{name}' is '{truncated}', expected {expected}"))
}

fn undecided(reason: &str) -> FieldCheck {
    FieldCheck::Undecided(reason.to_owned())
}

/// The event and position of each source message that was read or acknowledged to its publisher.
fn source_messages(history: &History) -> impl Iterator<Item = (&str, &Position)> {
    let read = committed_entries(history, TopicRole::Source)
        .filter_map(|entry| Some((entry.event.as_deref()?, &entry.position)));
    let results =
        history.call_results(Operation::Publish).chain(history.call_results(Operation::Redrive));
    let published = results
        .filter(|result| result.outcome == CallOutcome::Ok)
        .filter_map(|result| Some((result.event.as_str(), result.position.as_ref()?)));
    read.chain(published)
}

/// Whether `value` spells this position in one of the forms of [`Carried::SourcePosition`].
fn refers_to(value: &str, position: &Position) -> bool {
    if value.contains('/') {
        let Ok(parsed) = value.parse::<Position>() else { return false };
        let parsed = without_batch_index(&parsed);
        return parsed.place == position.place && base_topic(&parsed.topic) == position.topic;
    }
    let LogCoordinates::Entry { ledger, entry, .. } = position.place else { return false };
    let numbers: Option<Vec<i64>> = value.split(':').map(|part| part.parse().ok()).collect();
    match numbers.as_deref() {
        Some([ledger_id, entry_id, _] | [ledger_id, entry_id, _, _]) => {
            u64::try_from(*ledger_id) == Ok(ledger) && *entry_id == entry
        }
        _ => false,
    }
}

/// The worker protocol counts a handler's failure as an attempt, but not a database failure.
fn is_handler_failure(result: &CallResult) -> bool {
    let by_handler = match result.outcome {
        CallOutcome::Conflict => true,
        CallOutcome::Error => {
            matches!(result.error.as_deref(), Some("poison" | "rejected" | "undecodable"))
        }
        _ => false,
    };
    result.operation == Operation::Effect && by_handler
}

/// The source topic's subscriptions, as the broker lists them.
fn listed_subscriptions(history: &History) -> BTreeSet<&str> {
    let counts = history.topic_counts(TopicRole::Source, ReadKind::Final);
    counts.into_iter().flat_map(|counts| &counts.subscriptions).map(String::as_str).collect()
}

/// The group ids that consumers report, for a broker that does not list groups by topic.
fn reported_groups(history: &History) -> BTreeSet<&str> {
    let non_consumers = non_consumer_processes(history);
    let groups = history.events().filter_map(|event| match event {
        Event::ClaimOptions { process, effective } if !non_consumers.contains(process) => {
            effective.get("group.id").map(String::as_str)
        }
        _ => None,
    });
    groups.collect()
}

/// The unit's start and the time of its last record, in Unix milliseconds.
fn time_span_ms(history: &History) -> Option<(i64, i64)> {
    let records = history.records();
    let (began_us, began_ms) = records.iter().find_map(|record| match record.event {
        Event::Unit { began_ms, .. } => Some((record.at_us, began_ms?)),
        _ => None,
    })?;
    let elapsed_us = records.last()?.at_us.saturating_sub(began_us);
    Some((began_ms, began_ms.saturating_add_unsigned(elapsed_us / 1000)))
}

/// Whether `value` is a timestamp `seconds` after some time in the span (Unix milliseconds). Some
/// clients write whole seconds, so there is a tolerance of one second on each side.
fn is_seconds_after(value: &str, seconds: u32, (start_ms, end_ms): (i64, i64)) -> bool {
    let Ok(timestamp) = value.parse::<Timestamp>() else { return false };
    let origin_ms = timestamp.as_millisecond().saturating_sub(i64::from(seconds) * 1000);
    (start_ms.saturating_sub(1000)..=end_ms.saturating_add(1000)).contains(&origin_ms)
}

/// A topic name without Pulsar's scheme prefix and partition suffix.
fn base_topic(topic: &str) -> &str {
    let name = topic.strip_prefix("persistent://").unwrap_or(topic);
    match name.rsplit_once("-partition-") {
        Some((base, partition)) if partition.parse::<u32>().is_ok() => base,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delayed_timestamp_is_accepted_in_any_time_zone() {
        // The first five seconds of 2026.
        let span_ms = (1_767_225_600_000, 1_767_225_605_000);
        let after = |value: &str| is_seconds_after(value, 60, span_ms);
        assert!(after("2026-01-01T00:01:00Z"));
        assert!(after("2026-01-01T00:00:59+00:00"));
        assert!(after("2026-01-01T01:01:06.000+01:00"));
        assert!(!after("2026-01-01T00:01:06.001Z"));
        assert!(!after("2026-01-01T00:00:58.999Z"));
        assert!(!after("2026-01-01T01:01:00Z"));
        assert!(!after("2026-01-01T00:01:00"));
        assert!(!after("1767225660000"));
    }

    #[test]
    fn base_topic_has_neither_scheme_nor_partition() {
        assert_eq!(
            base_topic("persistent://public/default/orders-partition-12"),
            "public/default/orders"
        );
        assert_eq!(base_topic("orders"), "orders");
        assert_eq!(base_topic("orders-partition-"), "orders-partition-");
        assert_eq!(base_topic("orders-partition-x"), "orders-partition-x");
        assert_eq!(base_topic("a-partition-1-b"), "a-partition-1-b");
    }
}
