//! Indexes of a history (the records of one run), each built on first use and shared by all checks.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use super::History;
use super::event::decision::{Decision, Finish};
use super::event::{Event, Record, SettleStep};

#[derive(Debug, Default)]
pub(super) struct Index {
    /// The positions of the records that belong to no workload event.
    global_positions: OnceLock<Vec<usize>>,
    /// By workload event id: the positions of its records.
    positions_by_event: OnceLock<FxHashMap<String, Vec<usize>>>,
    /// The results of `History::cached`, by the type of the function that built them.
    cached: Mutex<BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>>,
}

/// A clone starts empty, and is built again on first use.
impl Clone for Index {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// The id of the workload event that a record belongs to, or `None` for a global record. It is
/// empty for a message without an id. `record.event` is something else: the record's content.
pub(super) fn event_of(record: &Record) -> Option<&str> {
    match &record.event {
        Event::Planned(planned) | Event::PlannedAgain(planned) => Some(&planned.event),
        Event::ClaimAt(hit) => Some(&hit.event),
        Event::ClaimResult(result) => Some(&result.event),
        Event::AuditRow(row) => Some(&row.event),
        Event::Traced(step) => Some(&step.event),
        Event::Committed(write) => Some(&write.event),
        Event::LogEntry(entry) => Some(entry.event.as_deref().unwrap_or_default()),
        Event::Delivered { event, .. }
        | Event::ShareRedelivered { event, .. }
        | Event::ShareRejected { event }
        | Event::InboxRow { event, .. }
        | Event::QuarantineRow { event, .. }
        | Event::RejectionRow { event, .. }
        | Event::RedriveRow { event, .. }
        | Event::Ordered { event, .. }
        | Event::OutboxRow { event, .. }
        | Event::ChargeRefunded { event }
        | Event::ChargeAsked { event, .. } => Some(event),
        _ => None,
    }
}

/// Whether [`event_of`] gives an event for records of this kind.
pub(super) fn is_per_event(kind: &str) -> bool {
    matches!(
        kind,
        "planned"
            | "planned_again"
            | "claim_at"
            | "claim_result"
            | "audit_row"
            | "log_entry"
            | "delivered"
            | "traced"
            | "committed"
            | "inbox_row"
            | "quarantine_row"
            | "rejection_row"
            | "redrive_row"
            | "ordered"
            | "outbox_row"
            | "charge_asked"
            | "charge_refunded"
    )
}

fn ends_work(record: &Record) -> bool {
    matches!(record.event, Event::Settle { step: SettleStep::Expected, .. })
}

impl History {
    /// The records that do not belong to one event, in order.
    pub(crate) fn global_records(&self) -> impl DoubleEndedIterator<Item = &Record> {
        let records = self.records();
        let build = || (0..records.len()).filter(|i| event_of(&records[*i]).is_none()).collect();
        self.index.global_positions.get_or_init(build).iter().map(move |i| &records[*i])
    }

    pub(crate) fn global_events(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.global_records().map(|record| &record.event)
    }

    /// When the runner stopped waiting for the subject. Later records belong to the clean-up.
    pub(crate) fn end_of_work_us(&self) -> Option<u64> {
        self.global_records().find(|record| ends_work(record)).map(|record| record.at_us)
    }

    /// Whether the unit has skipped its wait for late effects, because the run had failed.
    pub(crate) fn ends_at_repeated_row(&self) -> bool {
        self.decisions().any(|decision| *decision == Decision::Finished(Finish::RepeatedRow))
    }

    /// The global records before the clean-up.
    pub(crate) fn records_during_work(&self) -> impl Iterator<Item = &Record> {
        self.global_records().take_while(|record| !ends_work(record))
    }

    /// The destinations whose consumers track their own position.
    pub(crate) fn self_managed_destinations(&self) -> impl Iterator<Item = &str> {
        self.global_events().filter_map(|event| match event {
            Event::SelfManaged { destination } => Some(destination.as_str()),
            _ => None,
        })
    }

    /// The records of one event, with its probes and lock waits, in order.
    pub(crate) fn records_for_event<'a>(
        &'a self,
        event: &str,
    ) -> impl Iterator<Item = &'a Record> + use<'a> {
        let records = self.records();
        let positions_by_event = self.index.positions_by_event.get_or_init(|| {
            let mut positions: FxHashMap<String, Vec<usize>> = FxHashMap::default();
            for (position, record) in records.iter().enumerate() {
                let id = match &record.event {
                    Event::Probe(probe) => Some(probe.event.as_str()),
                    Event::Blocked { event, .. } => Some(event.as_str()),
                    _ => event_of(record),
                };
                if let Some(id) = id {
                    positions.entry(id.to_owned()).or_default().push(position);
                }
            }
            positions
        });
        positions_by_event.get(event).into_iter().flatten().map(move |i| &records[*i])
    }

    /// The result of `build` for this history, computed once.
    pub(crate) fn cached<T, F>(&self, build: F) -> Arc<T>
    where
        T: Any + Send + Sync,
        F: FnOnce(&Self) -> T + 'static,
    {
        // The function's type is the key, so it must not be a pointer or capture anything.
        const { assert!(size_of::<F>() == 0) };
        let lock = || self.index.cached.lock();
        let entry = lock().get(&TypeId::of::<F>()).cloned();
        entry.and_then(|value| value.downcast().ok()).unwrap_or_else(|| {
            let built = Arc::new(build(self));
            lock().insert(TypeId::of::<F>(), built.clone());
            built
        })
    }
}
