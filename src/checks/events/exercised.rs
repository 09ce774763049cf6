//! The `exercised` check: the traffic shows that a run used the feature that its scenario is about.
//! It never fails. A run without the feature shows no defect, but it must not pass either.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::compaction;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::source_positions;
use crate::checks::{Check, ExtraEvidence, Finding, Named, PinSubject, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::{EventSet, EvidenceSource};

pub(crate) const MIN_BATCH_SIZE: u32 = 2;

/// Makes a run inconclusive unless the proxy saw a feature in use for these events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExercisedSpec {
    /// The feature that the scenario depends on.
    pub(crate) feature: ExercisedFeature,
    /// The events that must use the feature.
    pub(crate) of: EventSet,
    /// How many of those events are enough. Defaults to all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) at_least: Option<u32>,
    /// For `batching`, the fewest events in the batch. Defaults to 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2))]
    pub(crate) batch_size: Option<u32>,
    /// Requires the feature only of these producer libraries, whose `client_options` enable it.
    /// Defaults to every library.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) producers: Vec<String>,
}

/// A feature that the proxy can confirm.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ExercisedFeature {
    /// A producer sent the event in one batch with others.
    Batching,
    /// A Pulsar producer sent the event in several chunks.
    Chunking,
    /// A producer sent the event compressed.
    Compression,
    /// Two processes of a Kafka consumer group fetched records from the event's partition.
    Rebalance,
}

/// Whether the feature was used, for each event that the proxy saw.
type Usage<'a> = BTreeMap<&'a str, bool>;

struct BatchFormat {
    size: usize,
    is_compressed: bool,
    is_chunk: bool,
}

impl Check for ExercisedSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let (achieved, shortfall) = self.descriptions();
        let quantity = match self.at_least {
            Some(count) => format!("at least {}", format_count(count.into(), "event")),
            None => String::from("each event"),
        };
        let expected = format!("{quantity} (set `{}`) {achieved}", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Wire);
        let usage = self.usage(history);
        let events = history.event_ids(self.of);
        let mut unconfirmed = Vec::new();
        for event in &events {
            tally.count_item();
            match usage.get(event.as_str()) {
                Some(true) => {}
                Some(false) => unconfirmed.push((event, shortfall)),
                None => unconfirmed.push((event, "not seen by the proxy")),
            }
        }
        let confirmed = events.len() - unconfirmed.len();
        let total = format_count(events.len() as u64, "event");
        let summary = format!("confirmed for {confirmed} of {total}");
        if let Some(library) = self.exempt_producer(scope) {
            return tally.finish(format!("not required of {library}; {summary}"));
        }
        if confirmed < self.at_least.map_or(events.len(), |count| count as usize) {
            tally.mark_check_undecided("the scenario depends on this, so the run cannot pass");
            for (event, reason) in unconfirmed {
                tally.mark_undecided(event, reason);
            }
        }
        tally.finish(summary)
    }
}

impl ExercisedSpec {
    pub(crate) fn extra_evidence(&self) -> ExtraEvidence<'static> {
        if self.feature == ExercisedFeature::Rebalance {
            ExtraEvidence::Fetches
        } else {
            ExtraEvidence::Batches
        }
    }

    fn min_batch_size(&self) -> u32 {
        self.batch_size.unwrap_or(MIN_BATCH_SIZE)
    }

    /// Describes an event that used the feature, and one that did not.
    fn descriptions(&self) -> (String, &'static str) {
        match self.feature {
            ExercisedFeature::Batching => (
                format!("sent in a batch of {} or more", self.min_batch_size()),
                "sent alone or in a smaller batch",
            ),
            ExercisedFeature::Chunking => ("sent in chunks".to_owned(), "sent in one piece"),
            ExercisedFeature::Compression => ("sent compressed".to_owned(), "sent uncompressed"),
            ExercisedFeature::Rebalance => (
                "in a partition that moved to another consumer".to_owned(),
                "only one consumer read its partition",
            ),
        }
    }

    fn usage<'a>(&self, history: &'a History) -> Usage<'a> {
        let min_size = self.min_batch_size() as usize;
        match self.feature {
            ExercisedFeature::Batching => batch_usage(history, |batch| batch.size >= min_size),
            ExercisedFeature::Chunking => batch_usage(history, |batch| batch.is_chunk),
            ExercisedFeature::Compression => batch_usage(history, |batch| batch.is_compressed),
            ExercisedFeature::Rebalance => rebalance_usage(history),
        }
    }

    /// The producer's library, if `producers` leaves it out.
    fn exempt_producer<'a>(&self, scope: &'a Scope) -> Option<&'a String> {
        let subjects = || scope.pins.iter().map(|pin| &pin.subject);
        let producer = subjects().find(|subject| matches!(subject, PinSubject::Producer(_)));
        let client = subjects().find(|subject| matches!(subject, PinSubject::Client(_)));
        let library = producer.or(client)?.library()?;
        (!self.producers.is_empty() && !self.producers.contains(library)).then_some(library)
    }
}

/// An event that was published several times needs one batch with the feature.
fn batch_usage(history: &History, has_feature: impl Fn(BatchFormat) -> bool) -> Usage<'_> {
    let mut usage = Usage::new();
    for record in history.global_events() {
        let Event::BatchSent { events, compressed, chunk, .. } = record else { continue };
        let format =
            BatchFormat { size: events.len(), is_compressed: *compressed, is_chunk: *chunk };
        let is_used = has_feature(format);
        for event in events {
            *usage.entry(event.as_str()).or_default() |= is_used;
        }
    }
    usage
}

/// An event uses a rebalance if two processes of one group fetched from its partition.
fn rebalance_usage(history: &History) -> Usage<'_> {
    let partition_by_event = partition_by_event(history);
    let mut readers: BTreeMap<(&str, i32), BTreeSet<&Process>> = BTreeMap::new();
    let mut fetched = Vec::new();
    for record in history.global_events() {
        let Event::Fetched { process, destination, events } = record else { continue };
        for event in events {
            let Some(partition) = partition_by_event.get(event) else { continue };
            let group_partition = (destination.as_str(), *partition);
            readers.entry(group_partition).or_default().insert(process);
            fetched.push((event.as_str(), group_partition));
        }
    }
    let mut usage = Usage::new();
    for (event, group_partition) in fetched {
        *usage.entry(event).or_default() |= readers[&group_partition].len() > 1;
    }
    usage
}

/// Leaves out an event with copies in several partitions, because a fetch can have any of them.
fn partition_by_event(history: &History) -> BTreeMap<String, i32> {
    let mut partition_by_event = BTreeMap::new();
    for (event, positions) in source_positions(history) {
        let mut partitions = positions.iter().filter_map(compaction::partition);
        if let Some(first) = partitions.next()
            && partitions.all(|partition| partition == first)
        {
            partition_by_event.insert(event, first);
        }
    }
    partition_by_event
}
