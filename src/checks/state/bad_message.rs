//! Compares a run that has a bad message with fault-free runs that lack it. The service may write
//! anything about that message, and may stop at it. Only harm to the good events counts. The same
//! goes for a run in which it may stop for another reason.

use std::collections::BTreeSet;

use super::changes::RowChange;
use super::comparison::Comparison;
use super::dead_letters::{diverted_events, redriven_events};
use super::diff::{Difference, rows};
use super::metadata::contains_any;
use super::races::sharing::Sharing;
use super::risks::Risk;
use super::{StateSpec, footprints, recorded_tables};
use crate::checks::queries::{final_reads_done, is_timeout, retry_topic_backlog, source_positions};
use crate::completion::limits::{BOOKKEEPING_WORDS, OFFSET_WORDS, STOP_EXITS, STOP_PAUSE};
use crate::completion::rules::start_up::is_idle_exit;
use crate::evidence::History;
use crate::evidence::event::decision::{Decision, Stall};
use crate::evidence::event::names::UsedNames;
use crate::evidence::event::table::{Table, events_in};
use crate::evidence::event::{Event, FaultStage, ReadKind, Record};
use crate::evidence::secrets::is_generated;
use crate::names::TopicRole;
use crate::names::event_id::ordinal_of;

/// How a service showed that it would not finish its work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standstill {
    CrashLoop { exits: usize },
    RedeliveryLoop,
    Stall,
}

impl From<Stall> for Standstill {
    fn from(stall: Stall) -> Self {
        match stall {
            Stall::CrashLoop { exits } | Stall::RepeatingCrashLoop { exits } => {
                Self::CrashLoop { exits }
            }
            Stall::RedeliveryLoop { .. } => Self::RedeliveryLoop,
            Stall::Pause { .. } | Stall::AtBadMessage { .. } => Self::Stall,
        }
    }
}

/// The bad messages of a run, and what became of the work around them.
pub(super) struct BadMessage {
    /// Empty if the service may stop for another reason.
    pub(super) events: BTreeSet<String>,
    /// Set if good events may still be waiting.
    pub(super) standstill: Option<Standstill>,
    /// Whether good events are waiting or in the DLQ, so that their rows cannot be expected.
    is_state_partial: bool,
    /// The good events that the service should have acknowledged, and has not.
    pub(super) unacknowledged: BTreeSet<String>,
    /// The events that were acknowledged without any effect.
    pub(super) dropped: BTreeSet<String>,
}

impl StateSpec {
    pub(crate) fn bad_message_count(&self) -> u32 {
        self.bad_message_before.map_or(0, |_| self.bad_messages.unwrap_or(1))
    }

    /// Whether a service that stops working shows a risk, instead of failing.
    pub(crate) fn excuses_stop(&self) -> bool {
        self.bad_message_before.is_some() || self.may_stop.is_some()
    }

    pub(super) fn bad_events(&self, history: &History) -> BTreeSet<String> {
        let planned = Vec::from_iter(history.planned_events());
        let last = planned.into_iter().rev().take(self.bad_message_count() as usize);
        last.map(|planned| planned.event.clone()).collect()
    }

    /// Whether the service has stopped where it may, so that more time would change nothing.
    pub(crate) fn rests_at_bad_message(&self, history: &History) -> bool {
        self.standstill(history).is_some()
    }

    /// Exits during a fault are no standstill if the service went on to finish its work.
    fn standstill(&self, history: &History) -> Option<Standstill> {
        let has_timed_out = || history.global_events().any(is_timeout);
        let is_possible =
            self.bad_message_before.is_some() || self.may_stop.is_some() && has_timed_out();
        is_possible.then(|| standstill(history)).flatten()
    }

    /// The good events that are in the DLQ only in this run.
    pub(super) fn diverted(&self, history: &History, reference: &History) -> BTreeSet<String> {
        &diverted_events(recorded_tables(history), reference) - &self.bad_events(history)
    }

    /// The good events that needed a redrive. A bad message belongs in the DLQ.
    pub(super) fn redriven(&self, history: &History) -> BTreeSet<String> {
        &redriven_events(history) - &self.bad_events(history)
    }

    /// Compares one table. Both arrays hold the run first, and then its two references.
    pub(super) fn comparison(&self, versions: &[Table; 3], histories: [&History; 3]) -> Comparison {
        let bad = BadMessage::of(self, histories);
        let Some(bad) = bad.filter(|bad| !bad.events.is_empty() || bad.standstill.is_some()) else {
            return self.compare_all_events(versions, histories);
        };
        let mut comparison = bad.compare_good_events(self, versions, histories);
        if bad.is_state_partial
            && let Ok(differences) = &mut comparison.differences
        {
            differences.retain(|Difference { events, .. }| {
                !events.duplicated.is_empty() || !events.lost.is_disjoint(&bad.dropped)
            });
        }
        comparison
    }

    fn compare_all_events(&self, versions: &[Table; 3], histories: [&History; 3]) -> Comparison {
        let mut comparison = if self.has_other_offsets {
            self.compare_without(OFFSET_WORDS, "in other traffic", versions, histories)
        } else {
            Comparison::of(versions, histories, &self.ignore)
        };
        if comparison.differences.as_ref().is_ok_and(Vec::is_empty)
            && let Some(reason) = self.unsteady_column(versions)
        {
            comparison.differences = Err(reason);
        }
        comparison
    }

    /// Leaves out the columns whose names have one of these words, and lists them with `when`.
    fn compare_without(
        &self,
        words: &str,
        when: &str,
        versions: &[Table; 3],
        histories: [&History; 3],
    ) -> Comparison {
        let columns = versions.iter().flat_map(rows).flat_map(|row| row.values.keys());
        let left_out: BTreeSet<String> = columns
            .filter(|column| contains_any(column, &[words]))
            .map(|column| format!("{}.{column}", versions[1].label()))
            .collect();
        let ignore: Vec<String> = self.ignore.iter().chain(&left_out).cloned().collect();
        let mut comparison = Comparison::of(versions, histories, &ignore);
        // Reports list ignored columns for the whole run, whose other scenarios compare these.
        for column in &mut comparison.ignored {
            let is_listed = |names: &[String]| names.iter().any(|n| n.eq_ignore_ascii_case(column));
            if is_listed(&ignore[self.ignore.len()..]) && !is_listed(&self.ignore) {
                *column = format!("{column} {when}");
            }
        }
        comparison
    }
}

impl BadMessage {
    pub(super) fn of(spec: &StateSpec, histories: [&History; 3]) -> Option<Self> {
        let history = histories[0];
        let events = spec.excuses_stop().then(|| spec.bad_events(history))?;
        let acknowledged = acknowledged_events(history);
        let with_effects = events_with_effects(history);
        let mut unacknowledged =
            BTreeSet::from_iter(history.planned_events().map(|planned| planned.event.clone()));
        unacknowledged.retain(|id| !events.contains(id) && !acknowledged.contains(id));
        let has_backlog = !unacknowledged.is_empty();

        // Work that waits in a table, or behind the service's own offsets, leaves no backlog.
        let is_behind =
            |id: &String| !events.contains(id) && ordinal_of(id) >= spec.bad_message_before;
        let is_self_managed = history.self_managed_destinations().next().is_some();
        let may_wait_unseen = if is_self_managed {
            !with_effects.iter().any(is_behind)
        } else {
            history.events().any(|event| matches!(event, Event::StillPolling { .. }))
        };
        let tables: Vec<Table> = recorded_tables(history).cloned().collect();
        let waits_unseen =
            may_wait_unseen && !events.is_empty() && spec.lacks_writes(&tables, &histories[1..]);
        let has_queue = has_internal_queue(history);
        let standstill = spec
            .standstill(history)
            .filter(|kind| has_backlog || has_queue || *kind != Standstill::Stall)
            .or(waits_unseen.then_some(Standstill::Stall));
        let has_dead_letters = !spec.diverted(history, histories[1]).is_empty();
        let is_state_partial = standstill.is_some() || has_dead_letters;
        if is_self_managed {
            unacknowledged.clear();
        }
        let mut dropped = &acknowledged - &with_effects;
        if has_queue && standstill.is_some() {
            dropped.clear();
        }
        Some(Self { events, standstill, is_state_partial, unacknowledged, dropped })
    }

    /// The good events whose rows are missing. `None` if the state is that of the fault-free runs,
    /// and empty if the rows that differ name no event.
    pub(super) fn unfinished_events(
        &self,
        spec: &StateSpec,
        histories: [&History; 3],
    ) -> Option<BTreeSet<String>> {
        let mut differences = Vec::new();
        let tables = spec.written_tables(histories);
        for versions in tables.iter().filter(|tables| spec.judges(&tables[1])) {
            let comparison = self.compare_good_events(spec, versions, histories);
            differences.extend(comparison.differences.unwrap_or_default());
        }
        let missing = differences.iter().flat_map(|difference| &difference.events.lost);
        (!differences.is_empty()).then(|| missing.cloned().collect())
    }

    fn compare_good_events(
        &self,
        spec: &StateSpec,
        versions: &[Table; 3],
        histories: [&History; 3],
    ) -> Comparison {
        if self.events.is_empty() {
            return spec.compare_all_events(versions, histories);
        }
        let reference = &versions[1];
        let mut comparison =
            spec.compare_without(BOOKKEEPING_WORDS, "after a bad message", versions, histories);
        if let Ok(differences) = &mut comparison.differences {
            let has_all_owners =
                footprints::of(histories[1]).count() == histories[1].planned_events().count();
            differences.retain(|difference| !self.explains(&difference.change, has_all_owners));
            if spec.may_stop == Some(Risk::BadField) {
                differences.retain(|difference| self.harms_neighbour(difference, histories[0]));
                if !differences.is_empty() && self.has_competed(spec, histories) {
                    differences.retain(|difference| self.is_beyond_refusal(difference));
                }
            }
            if reference.writes == 0 || counts_one_more_message(differences) {
                differences.clear();
            }
        }
        comparison
    }

    /// `has_all_owners` is whether every event of the first reference ran alone.
    fn explains(&self, change: &RowChange, has_all_owners: bool) -> bool {
        match change {
            RowChange::Count { expected, events, .. } => {
                *expected == 0 && events.is_subset(&self.events)
            }
            // No good event writes this row, so it may count the bad ones.
            RowChange::Value { owners, .. } => has_all_owners && owners.is_empty(),
        }
    }

    /// Whether the service has accepted a bad message, which may have taken what a good event
    /// needed, such as the last item.
    fn has_competed(&self, spec: &StateSpec, [run, first, second]: [&History; 3]) -> bool {
        let is_usual = |table: &&Table| {
            recorded_tables(first).any(|usual| usual.writes > 0 && usual.label() == table.label())
        };
        let stored = events_in(recorded_tables(run).filter(is_usual));
        // A suite without witness runs keeps the verdict that it had.
        spec.witness
            && self.events.iter().any(|event| stored.contains(event))
            && !Sharing::of(spec, [first, second]).is_empty()
    }

    /// A refusal does not give an event the amount of another, repeat it, or leave no effect. It
    /// also ends with an ACK: an event that waits behind a stuck batch has not been refused.
    fn is_beyond_refusal(&self, Difference { events, change, .. }: &Difference) -> bool {
        let is_own_value = matches!(change, RowChange::Value { owners, .. } if owners.len() == 1);
        let mut affected = events.lost.iter().chain(&events.off_by_amount);
        is_own_value && events.off_by_amount.is_empty()
            || !events.duplicated.is_empty()
            || affected.any(|id| self.dropped.contains(id) || self.unacknowledged.contains(id))
    }

    /// A service may accept a message with one bad field, which then changes totals and sequences.
    /// It cannot explain that a good event is lost or repeated, or has the amount of another.
    fn harms_neighbour(&self, difference: &Difference, history: &History) -> bool {
        let is_good = |event: &String| !self.events.contains(event);
        let RowChange::Value { actual, owners, off_by_event, .. } = &difference.change else {
            return difference.events.lost.iter().chain(&difference.events.duplicated).any(is_good);
        };
        let mut others = history.planned_events().filter(|other| !owners.contains(&other.event));
        let is_misplaced = owners.len() == 1
            && others.any(|other| other.amount.is_some_and(|amount| actual.parse() == Ok(amount)));
        is_misplaced || off_by_event.as_ref().is_some_and(is_good)
    }
}

/// Whether the only change is one more in a single row that belongs to no good event or key.
fn counts_one_more_message(differences: &[Difference]) -> bool {
    let mut keys = BTreeSet::new();
    let are_increments = differences.iter().all(|difference| match &difference.change {
        RowChange::Count { events, expected, actual, .. } => {
            differences.len() == 1 && events.is_empty() && *expected > 1 && *actual == expected + 1
        }
        RowChange::Value { key, expected, actual, .. } => {
            keys.insert(key.clone());
            let numbers = actual.parse::<i64>().ok().zip(expected.parse::<i64>().ok());
            let step = numbers.and_then(|(actual, expected)| actual.checked_sub(expected));
            step == Some(1) && !is_generated(key)
        }
    });
    are_increments && keys.len() <= 1
}

/// Whether an acknowledged event may still wait in a topic, as in a repartition topic.
fn has_internal_queue(history: &History) -> bool {
    let mut written = UsedNames::all_in(history).flat_map(|used| &used.written);
    written.any(|write| write.is_internal && !write.is_compacted)
}

/// How the service stopped after its first delivery.
fn standstill(history: &History) -> Option<Standstill> {
    if !final_reads_done(history) {
        return None;
    }
    // A fault can take the place of the first delivery.
    let is_delivery = |record: &Record| match &record.event {
        Event::Fault(step) => matches!(step.stage, FaultStage::FrameStruck { .. }),
        other => matches!(other, Event::Delivered { .. }),
    };
    let first_delivery = history.records().iter().position(is_delivery)?;
    let records = &history.records()[first_delivery..];
    let decided = records.iter().find_map(|record| match &record.event {
        Event::Decided(Decision::Stalled(stall)) => Some(Standstill::from(*stall)),
        _ => None,
    });
    decided.or_else(|| undecided_standstill(history, records))
}

/// What the service did after its last acknowledgment. The runner records no stall at a deadline
/// or without a backlog, and recorded none up to 0.3.0.
fn undecided_standstill(history: &History, records: &[Record]) -> Option<Standstill> {
    let mut progress_us = records.first()?.at_us;
    let receivers = BTreeSet::from_iter(history.events().filter_map(|event| match event {
        Event::Delivered { process, .. } => Some(process),
        _ => None,
    }));
    let mut most_acknowledged = 0;
    let mut exits = 0;
    let mut is_stalled = false;
    for Record { at_us, event, .. } in records {
        match event {
            Event::Progressed { acknowledged, .. } if *acknowledged > most_acknowledged => {
                most_acknowledged = *acknowledged;
                progress_us = *at_us;
                exits = 0;
            }
            Event::ProgramExited { process, exit, .. }
                if is_idle_exit(*exit, receivers.contains(process)) => {}
            Event::ProgramExited { .. } => exits += 1,
            Event::CapReached { .. } => return Some(Standstill::RedeliveryLoop),
            _ if is_timeout(event) => {
                is_stalled = at_us.saturating_sub(progress_us) >= STOP_PAUSE.as_micros() as u64;
            }
            _ => {}
        }
    }
    if exits >= STOP_EXITS {
        return Some(Standstill::CrashLoop { exits });
    }
    is_stalled.then_some(Standstill::Stall)
}

/// The events that the broker will not deliver again.
pub(super) fn acknowledged_events(history: &History) -> BTreeSet<String> {
    let mut positions_by_event = source_positions(history);
    for event in history.global_events() {
        if let Event::Stands { topic: TopicRole::Source, why: ReadKind::Final, cursor, .. } = event
        {
            positions_by_event.retain(|_, positions| {
                !positions.is_empty() && positions.iter().all(|at| cursor.acknowledges(at))
            });
        }
    }
    let retried = retry_topic_backlog(history);
    for event in retried.iter().filter_map(|(entry, _)| entry.event.as_ref()) {
        positions_by_event.remove(event);
    }
    positions_by_event.into_keys().collect()
}

/// The events that any table, topic or endpoint has named, even in a row that is gone.
pub(super) fn events_with_effects(history: &History) -> BTreeSet<String> {
    let mut events = BTreeSet::new();
    for event in history.events() {
        match event {
            Event::Table(table) => {
                events.extend(rows(table).iter().flat_map(|row| &row.events).cloned());
            }
            Event::Committed(write) if !write.event.is_empty() => {
                events.insert(write.event.clone());
            }
            Event::HttpCall(call) if call.is_effect => events.extend(call.events.iter().cloned()),
            _ => {}
        }
    }
    events
}
