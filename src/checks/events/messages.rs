//! The `messages` check: counts the copies of each event in a topic. The broker may have trimmed
//! acknowledged messages, so a count can be a range, which the broker's own counter narrows.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count, format_distribution};
use crate::checks::queries::{
    entries_including_aborted, keeps_acknowledged, publish_status_by_event, source_cursors,
    unsent_events, without_batch_index,
};
use crate::checks::{Bound, Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{FaultStage, ReadKind};
use crate::names::{CallOutcome, EventSet, EvidenceSource, Operation, Position, TopicRole};

/// Counts the copies of each event in a topic, including those from aborted transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MessagesSpec {
    /// The events to check.
    pub of: EventSet,
    /// The topic to count in, such as the source topic or the DLQ.
    pub topic: TopicRole,
    /// The expected number of messages per event, at distinct positions.
    pub count: Bound,
}

impl Check for MessagesSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let topic = match self.topic {
            TopicRole::Source => "source topic",
            TopicRole::DeadLetter => "DLQ",
            TopicRole::Retry => "retry topic",
        };
        let expected = format!(
            "{} per event (set `{}`) in the {topic}",
            self.count.describe("message"),
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        if history.log_entries(self.topic, ReadKind::Final).is_none() {
            return tally.finish_undecided(format!("the {topic} was not fully read"));
        }
        let copies = TopicCopies::new(history, scope, self.topic);
        let maybe_unsent = unsent_events(history, scope);
        let publishes = history.cached(publish_status_by_event);
        let mut events_by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut unsent = 0;
        for event in history.event_ids(self.of) {
            if maybe_unsent.contains(&event) && self.count.excludes_zero() {
                unsent += 1;
                continue;
            }
            let (min, max) = copies.count_range(&event);
            tally.count_item();
            *events_by_count.entry(min).or_default() += 1;
            match self.count.allows_range(min, max) {
                Some(true) => {}
                Some(false) => tally.fail_with_reason(&event, describe_range(min, max)),
                None => {
                    let range = describe_range(min, max);
                    tally.mark_undecided(
                        &event,
                        format!("{range}: {}", copies.uncertainty_reason()),
                    );
                }
            }
        }
        if self.of == EventSet::All {
            for event in copies.read.keys().filter(|event| !publishes.contains_key(**event)) {
                tally.fail_with_reason(event, "not in the workload");
            }
        }
        let read = format_count(copies.total_read, "message");
        tally.finish(format!(
            "{read} read: {}",
            format_distribution(&events_by_count, "copy", unsent)
        ))
    }
}

fn describe_range(min: u64, max: u64) -> String {
    match max {
        u64::MAX => format!("at least {}", format_count(min, "message")),
        _ if min == max => format_count(min, "message"),
        _ => format!("{min} to {}", format_count(max, "message")),
    }
}

type PositionsByEvent<'a> = BTreeMap<&'a str, BTreeSet<&'a Position>>;

/// The known messages of one topic.
struct TopicCopies<'a> {
    /// Messages that any read saw, even if they were removed later.
    read: PositionsByEvent<'a>,
    /// The number of messages read without an event id. Each could be a copy of any event.
    without_id: u64,
    trimmed: PositionsByEvent<'a>,
    /// Whether the broker keeps acknowledged messages and has deleted none.
    is_log_complete: bool,
    /// The broker's count of incoming messages, unless a fault may have reset it.
    messages_in: Option<u64>,
    total_read: u64,
    total_trimmed: u64,
}

impl<'a> TopicCopies<'a> {
    fn new(history: &'a History, scope: &Scope, topic: TopicRole) -> Self {
        let mut read = PositionsByEvent::new();
        let mut without_id = BTreeSet::new();
        for entry in entries_including_aborted(history, topic) {
            match &entry.event {
                Some(event) => read.entry(event).or_default().insert(&entry.position),
                None => without_id.insert(&entry.position),
            };
        }
        let counts = history.topic_counts(topic, ReadKind::Final);
        let messages_in = counts.and_then(|counts| counts.messages_in);
        let retained = counts.and_then(|counts| counts.retained);
        let has_deleted =
            retained.zip(messages_in).is_some_and(|(retained, received)| retained < received);
        let trimmed = trimmed_messages(history, scope, topic, &read);
        let total = |by_event: &PositionsByEvent<'_>| {
            by_event.values().map(|copies| copies.len() as u64).sum::<u64>()
        };
        Self {
            total_read: total(&read) + without_id.len() as u64,
            total_trimmed: total(&trimmed),
            trimmed,
            read,
            without_id: without_id.len() as u64,
            is_log_complete: keeps_acknowledged(history) && !has_deleted,
            messages_in: messages_in.filter(|_| counters_survived_faults(history)),
        }
    }

    /// Why there may be more copies than were read.
    fn uncertainty_reason(&self) -> &'static str {
        if self.is_log_complete {
            "a message without an event id may be another copy"
        } else {
            "other copies may have been trimmed"
        }
    }

    /// The minimum and maximum number of copies that the event can have had.
    fn count_range(&self, event: &str) -> (u64, u64) {
        let read = self.read.get(event).map_or(0, BTreeSet::len) as u64;
        let trimmed = self.trimmed.get(event).map_or(0, BTreeSet::len) as u64;
        if self.is_log_complete {
            return (read, read + self.without_id);
        }
        match self.messages_in {
            // The known messages explain the broker's whole count, so there are no others.
            Some(received) if received == self.total_read + self.total_trimmed => {
                (read + trimmed, read + trimmed + self.without_id)
            }
            Some(received) if received >= self.total_read => {
                (read, read + self.without_id + (received - self.total_read))
            }
            _ => (read, u64::MAX),
        }
    }
}

/// Whether the broker's counters cover the whole unit. They restart at zero when a topic is
/// reloaded, which a fault that targets only workers does not cause.
fn counters_survived_faults(history: &History) -> bool {
    use FaultStage::{
        Cut, FrameInjected, Frozen, Healed, Held, Killed, ServerBack, ServerDown, Signalled,
        Slowed, Triggered,
    };
    history.all_fault_steps().all(|step| match &step.stage {
        Triggered { .. } | Signalled { .. } | Killed { .. } | Frozen { .. } | Held { .. } => true,
        FrameInjected { .. } | Cut { .. } | Slowed { .. } | ServerBack { .. } => true,
        // A paused server keeps its counters, but a stopped one loses them.
        ServerDown { then, .. } => then.paused,
        Healed { .. } => history.fault_steps(&step.fault).any(|(_, stage)| {
            matches!(stage, Frozen { .. } | Cut { .. } | Slowed { .. } | ServerDown { .. })
        }),
        _ => false,
    })
}

/// Acknowledged publishes that no read saw, so that the broker presumably trimmed them. If a cursor
/// would have retained the message, its absence refutes the worker's report instead.
fn trimmed_messages<'a>(
    history: &'a History,
    scope: &Scope,
    topic: TopicRole,
    read: &PositionsByEvent<'_>,
) -> PositionsByEvent<'a> {
    let operations: &[Operation] = match topic {
        TopicRole::Source => &[Operation::Publish, Operation::Redrive],
        TopicRole::DeadLetter => &[Operation::DeadLetter],
        // The client library publishes retries internally and reports no position.
        TopicRole::Retry => &[],
    };
    let cursors: Vec<&Cursor> = match topic {
        TopicRole::Source => match source_cursors(history, &scope.destinations) {
            Ok(cursors) => cursors.into_values().collect(),
            // The cursor that was not read might have retained any message.
            Err(_) => return BTreeMap::new(),
        },
        TopicRole::DeadLetter => {
            let cursor = |name: &String| history.cursor(topic, name, ReadKind::Final);
            scope.redriver.as_ref().and_then(cursor).into_iter().collect()
        }
        TopicRole::Retry => Vec::new(),
    };
    let mut trimmed = PositionsByEvent::new();
    for result in operations.iter().flat_map(|operation| history.call_results(*operation)) {
        let Some(position) = result.position.as_ref() else { continue };
        let mut read_positions = read.get(result.event.as_str()).into_iter().flatten();
        let was_read = read_positions
            .any(|candidate| without_batch_index(candidate) == without_batch_index(position));
        let is_retained = cursors.iter().any(|cursor| {
            **cursor != Cursor::Absent && !cursor.acknowledges(&without_batch_index(position))
        });
        if result.outcome == CallOutcome::Ok && !was_read && !is_retained {
            trimmed.entry(&result.event).or_default().insert(position);
        }
    }
    trimmed
}
