//! Check `not_advanced`: the committed offset or cursor stays before the given events while a fault
//! is active.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::fault_windows::stages_of;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{is_consumer, source_positions};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, FaultStage, ReadKind};
use crate::names::{EventSet, EvidenceSource, Failpoint, ID_PATTERN, TopicRole};

/// Requires the committed offset or cursor to stay before these events while a fault is active.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NotAdvancedSpec {
    /// The events to check.
    pub of: EventSet,
    /// The id of the active fault.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) during: String,
}

impl Check for NotAdvancedSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!(
            "no committed offset or cursor past an event (set `{}`) during fault {}",
            self.of, self.during
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let Some((from_seq, to_seq)) = self.window(history) else {
            return tally
                .finish_undecided(format!("fault {} was not confirmed active", self.during));
        };
        let events = history.event_ids(self.of);
        let first_delivery_seq = history.records().iter().find_map(|record| match &record.event {
            Event::ClaimAt(at) if at.point == Failpoint::Received && events.contains(&at.event) => {
                is_consumer(history, &at.process).then_some(record.seq)
            }
            _ => None,
        });
        let mut reads = cursor_reads(history, scope);
        reads.retain(|read| from_seq < read.seq && read.seq < to_seq);
        // Before a delivery the cursor cannot have advanced, so an earlier read proves nothing.
        if !first_delivery_seq.is_some_and(|seq| reads.iter().any(|read| seq < read.seq)) {
            return tally.finish_undecided(
                "no committed offset or cursor was read after any of the events was delivered",
            );
        }
        let positions_by_event = source_positions(history);
        for event in &events {
            let positions = positions_by_event.get(event);
            let Some(positions) = positions.filter(|positions| !positions.is_empty()) else {
                tally.mark_undecided(event, "its position in the source topic is unknown");
                continue;
            };
            for CursorRead { destination, cursor, .. } in &reads {
                tally.count_item();
                if positions.iter().any(|position| cursor.acknowledges(position)) {
                    tally.fail_with_reason(event, format!("`{destination}` advanced past it"));
                }
            }
        }
        tally.finish(format_count(reads.len() as u64, "position read"))
    }
}

impl NotAdvancedSpec {
    /// The sequence numbers at which the `withhold` fault was confirmed and healed. If it was never
    /// healed, the window has no end.
    fn window(&self, history: &History) -> Option<(u64, u64)> {
        use FaultStage::{Healed, Withheld};
        let mut stages = stages_of(history, &self.during).into_iter();
        let (from_seq, _) =
            stages.find(|(_, stage)| matches!(stage, Withheld { absent: true, .. }))?;
        let end = stages.find(|(_, stage)| matches!(stage, Healed { .. }));
        Some((from_seq, end.map_or(u64::MAX, |(seq, _)| seq)))
    }
}

struct CursorRead<'a> {
    seq: u64,
    destination: &'a str,
    cursor: &'a Cursor,
}

/// The source topic's cursors that the runner read while the scenario ran.
fn cursor_reads<'a>(history: &'a History, scope: &Scope) -> Vec<CursorRead<'a>> {
    let reads = history.records().iter().filter_map(|record| match &record.event {
        Event::Stands { topic: TopicRole::Source, destination, why: ReadKind::During, cursor }
            if scope.destinations.contains(destination) =>
        {
            Some(CursorRead { seq: record.seq, destination, cursor })
        }
        _ => None,
    });
    reads.collect()
}
