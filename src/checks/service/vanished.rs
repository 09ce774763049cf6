//! Finds events that one fault-free run acknowledged without a trace, although the same message has
//! rows of its own in another. That needs no agreement between the two serial runs.

use std::collections::BTreeSet;

use super::bad_message::{acknowledged_events, events_with_effects};
use super::{EventAttribution, Histories, StateSpec, is_finished, recorded_tables};
use crate::checks::{Finding, format_count};
use crate::evidence::event::table::{Table, TableKind, events_in};

impl StateSpec {
    /// `None` if no event has vanished.
    pub(crate) fn vanished_events(
        &self,
        histories: Histories<'_>,
    ) -> Option<(Finding, EventAttribution)> {
        let has_event_rows = |table: &&Table| {
            let label = table.label();
            let is_regrouped = self.is_table_topic(table)
                || self.learned.batching.dependences.iter().any(|(name, _)| *name == label);
            self.judges(table) && table.kind != TableKind::Dlq && !is_regrouped
        };
        let tables = histories.all().into_iter().flat_map(recorded_tables).filter(has_event_rows);
        let with_rows = events_in(tables);
        let mut lost = BTreeSet::new();
        for history in histories.all() {
            if is_finished(history) {
                let without_effect = &acknowledged_events(history) - &events_with_effects(history);
                lost.extend(without_effect.into_iter().filter(|event| with_rows.contains(event)));
            }
        }
        if lost.is_empty() {
            return None;
        }
        let mut tally = self.tally();
        for event in &lost {
            tally.count_item();
            tally.fail_with_reason(
                event,
                "acknowledged without the effect that it has in another run",
            );
        }
        let finding = tally.finish(format_count(lost.len() as u64, "lost event"));
        Some((finding, EventAttribution { lost, ..EventAttribution::default() }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::risks::tests::{history, offset, payments};
    use super::*;
    use crate::evidence::History;

    #[test]
    fn an_event_has_vanished_if_it_is_acknowledged_and_has_a_row_only_in_another_run() {
        let run = |rows, next_offset| history(2, &[payments(rows), offset(next_offset)]);
        let lost = |[run, first, second]: [&History; 3]| {
            let (_, events) =
                StateSpec::default().vanished_events(Histories { run, first, second })?;
            Some(Vec::from_iter(events.lost))
        };
        let [complete, partial] = ["o=e-0001,o=e-0002", "o=e-0001"].map(|rows| run(rows, 3));
        assert_eq!(lost([&complete, &complete, &partial]), Some(vec![String::from("e-0002")]));
        assert_eq!(lost([&partial, &partial, &partial]), None);
        assert_eq!(lost([&run("o=e-0001", 1), &complete, &complete]), None);
    }
}
