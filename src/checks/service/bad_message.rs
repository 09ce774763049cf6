//! Compares a run that has a bad message with fault-free runs that lack it. The service may write
//! anything about that message, and may stop at it. Only harm to the good events counts. The same
//! goes for a run in which it may stop for another reason.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::changes::RowChange;
use super::diff::Difference;
use super::races::sharing::Sharing;
use super::risks::Risk;
use super::rules::{Case, Ruling};
use super::standstill::{Standstill, standstill};
use super::{Histories, StateSpec, footprints, recorded_tables, rows, topics};
use crate::checks::queries::{is_timeout, retry_topic_backlog, source_positions};
use crate::evidence::History;
use crate::evidence::event::table::{Table, events_in};
use crate::evidence::event::{Event, ReadKind};
use crate::evidence::secrets::is_generated;
use crate::names::TopicRole;
use crate::names::event_id::ordinal_of;

/// The bad messages of a run, and what became of the work around them.
pub(super) struct BadMessage<'a> {
    /// The run, and then its two references.
    histories: Histories<'a>,
    /// Empty if the service may stop for another reason.
    pub(super) events: BTreeSet<String>,
    /// Set if good events may still be waiting.
    pub(super) standstill: Option<Standstill>,
    /// The good events that are in the DLQ, so that their rows cannot be expected.
    pub(super) dead_lettered: BTreeSet<String>,
    /// The good events that the service should have acknowledged, and has not.
    pub(super) unacknowledged: BTreeSet<String>,
    /// The events that were acknowledged without any effect.
    pub(super) dropped: BTreeSet<String>,
    /// The events with a row that they lack without faults. Finding them compares every table.
    other_results: OnceCell<BTreeSet<String>>,
}

impl StateSpec {
    pub(crate) fn bad_message_count(&self) -> u32 {
        self.bad_message_before.map_or(0, |_| self.bad_messages.unwrap_or(1))
    }

    /// Whether a service that stops working shows a risk, instead of failing as a stall.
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
}

impl<'a> BadMessage<'a> {
    pub(super) fn of(spec: &StateSpec, histories: Histories<'a>) -> Option<Self> {
        let history = histories.run;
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
        let waits_unseen = may_wait_unseen
            && !events.is_empty()
            && spec.lacks_unmerged_writes(&tables, &histories.references());
        let has_queue = has_internal_queue(history);
        let standstill = spec
            .standstill(history)
            .filter(|kind| has_backlog || has_queue || *kind != Standstill::Stall)
            .or(waits_unseen.then_some(Standstill::Stall));
        let dead_lettered = spec.diverted(history, histories.first);
        if is_self_managed {
            unacknowledged.clear();
        }
        let mut dropped = &acknowledged - &with_effects;
        if has_queue && standstill.is_some() {
            dropped.clear();
        }
        Some(Self {
            histories,
            events,
            standstill,
            dead_lettered,
            unacknowledged,
            dropped,
            other_results: OnceCell::new(),
        })
    }

    /// The good events whose rows are missing. `None` if the rules excuse every difference, and
    /// empty if the rows that differ name no event.
    pub(super) fn unfinished_events(&self, spec: &StateSpec) -> Option<BTreeSet<String>> {
        let mut differences = Vec::new();
        let tables = spec.written_tables(self.histories);
        for versions in tables.iter().filter(|[_, expected, _]| spec.judges(expected)) {
            differences.extend(spec.compare_table(versions, self.histories).differences);
        }
        differences.retain(|ruled| matches!(ruled.ruling, Ruling::Risk | Ruling::Fails));
        let missing = differences.iter().flat_map(|ruled| &ruled.difference.events.lost);
        (!differences.is_empty()).then(|| missing.cloned().collect())
    }

    /// Whether a good event was repeated, or acknowledged without any effect. Unfinished work
    /// explains neither.
    fn is_harm(&self, Difference { events, .. }: &Difference) -> bool {
        !events.duplicated.is_empty() || !events.lost.is_disjoint(&self.dropped)
    }

    /// Whether a count or a sum of amounts has grown by more than the bad messages can add, after
    /// its events were redelivered. Ten events and five bad messages give a count of at most 15.
    fn is_recounted(&self, change: &RowChange) -> bool {
        let RowChange::Value { expected, actual, owners, .. } = change else { return false };
        let (Ok(expected), Ok(actual)) = (expected.parse::<i64>(), actual.parse::<i64>()) else {
            return false;
        };
        let history = self.histories.run;
        let count = |events: &BTreeSet<String>| events.len() as i64;
        let sum = |events: &BTreeSet<String>| -> i64 {
            let planned = history.planned_events().filter(|one| events.contains(&one.event));
            planned.filter_map(|one| one.amount).sum()
        };
        let has_too_many = expected == count(owners) && actual > expected + count(&self.events);
        let has_too_much = expected == sum(owners) && actual > expected + sum(&self.events);
        let is_redelivered = owners.iter().any(|event| history.delivery_times(event).len() > 1);
        is_redelivered && (has_too_many || has_too_much)
    }

    /// Whether a table that good events write names a bad message too. `None` if none names any
    /// event.
    fn is_stored(&self) -> Option<bool> {
        let Histories { run, first: reference, .. } = self.histories;
        let is_usual = |table: &&Table| {
            recorded_tables(reference)
                .any(|usual| usual.writes > 0 && usual.label() == table.label())
        };
        let stored = events_in(recorded_tables(run).filter(is_usual));
        (!stored.is_empty()).then(|| self.events.iter().any(|event| stored.contains(event)))
    }

    /// Whether a bad message may have taken what a good event needed, such as the last item.
    fn has_competed(&self, spec: &StateSpec) -> bool {
        let Histories { first, second, .. } = self.histories;
        // A suite without witness runs keeps the verdict that it had.
        spec.witness
            && self.is_stored() == Some(true)
            && !Sharing::of(spec, [first, second]).is_empty()
    }

    /// Whether a good event that lacks its row in the case's table shows signs of a refusal.
    ///
    /// Either it has another result, such as the status `rejected`, or the bad messages have taken
    /// its place: they came first, and have at least as many rows there as good events lack. A
    /// batch that fails between two tables has neither sign, although the first has all its ids.
    fn is_refused(&self, event: &String, case: &Case<'_>) -> bool {
        let stored = events_in([case.actual()].into_iter());
        let lacking = &events_in([case.expected()].into_iter()) - &stored;
        let winners = stored.iter().filter(|id| self.events.contains(**id));
        let is_displaced =
            ordinal_of(event) >= case.spec.bad_message_before && lacking.len() <= winners.count();
        let with_other_result = || case.spec.events_with_other_result(self.histories);
        is_displaced || self.other_results.get_or_init(with_other_result).contains(event)
    }
}

/// `None` unless the scenario has a bad message.
pub(super) fn published<'a>(case: &Case<'a>) -> Option<&'a BadMessage<'a>> {
    case.facts.bad_message.filter(|bad| !bad.events.is_empty())
}

pub(super) fn waits_behind_stop(difference: &Difference, case: &Case<'_>) -> bool {
    let Some(bad) = case.facts.bad_message else { return false };
    // Neither shows that work is waiting, so the risk must not rest on them.
    let is_unrelated = topics::is_copy(difference, case) || is_own_row(difference, case);
    bad.standstill.is_some() && !bad.is_harm(difference) && !is_unrelated
}

pub(super) fn is_own_row(difference: &Difference, case: &Case<'_>) -> bool {
    let Some(bad) = published(case) else { return false };
    let reference = bad.histories.first;
    match &difference.change {
        _ if case.expected().writes == 0 => true,
        RowChange::Count { expected, events, .. } => {
            *expected == 0 && events.is_subset(&bad.events)
        }
        // No good event writes this row, so it may count the bad ones. That is known only if every
        // event of the reference ran alone, and not for the sums of a table or a witness's rows.
        RowChange::Value { owners, .. } => {
            owners.is_empty()
                && rows(case.expected()).iter().any(|row| !row.owners.is_empty())
                && footprints::of(reference).count() == reference.planned_events().count()
        }
    }
}

/// Whether the only change is one more in a single row that belongs to no good event or key.
pub(super) fn is_counted(case: &Case<'_>) -> bool {
    let differences = &case.table.differences;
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
    published(case).is_some() && are_increments && keys.len() <= 1
}

/// To a service that accepts it, a message with a bad field is one more event, which no fault-free
/// run has. It can change any shared row, so only three things still show a bug: a good event is
/// repeated, has the amount of another, or lacks its effect without having been refused.
pub(super) fn may_follow_from_acceptance(difference: &Difference, case: &Case<'_>) -> bool {
    let has_bad_field = case.spec.may_stop == Some(Risk::BadField);
    let Some(bad) = published(case).filter(|_| has_bad_field) else { return false };
    let events = &difference.events;
    // Without an id, a second "issue opened" row is blamed on the event that wrote the first, but
    // the bad message may have opened an issue with the same title.
    let may_be_its_row = !events.are_named && bad.is_stored() != Some(false);
    if !events.duplicated.is_empty() {
        return may_be_its_row;
    }
    let history = bad.histories.run;
    if has_amount_of_another(&difference.change, history) || bad.is_recounted(&difference.change) {
        return false;
    }
    let lacking = &(&events.lost | &events.off_by_amount) - &bad.events;
    // A refusal leaves some effect, and ends with an ACK.
    let may_be_refused = |event: &String| {
        !bad.dropped.contains(event)
            && !bad.unacknowledged.contains(event)
            && (!events.are_named || bad.is_refused(event, case))
    };
    lacking.is_empty() || lacking.iter().all(may_be_refused) && bad.has_competed(case.spec)
}

/// As when a service drops one message of a batch, and pairs the other ids with the wrong values.
fn has_amount_of_another(change: &RowChange, history: &History) -> bool {
    let RowChange::Value { actual, owners, .. } = change else { return false };
    let mut others = history.planned_events().filter(|other| !owners.contains(&other.event));
    owners.len() == 1
        && others.any(|other| other.amount.is_some_and(|amount| actual.parse() == Ok(amount)))
}

/// Whether an acknowledged event may still wait in a topic, as in a repartition topic.
fn has_internal_queue(history: &History) -> bool {
    let mut written = history.used_names().flat_map(|used| &used.written);
    written.any(|write| write.is_internal && !write.is_compacted)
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
