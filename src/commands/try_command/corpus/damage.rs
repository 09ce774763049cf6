//! Changes the history of a run as if the service had mishandled one event.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::queries::source_positions;
use crate::checks::service::{recorded_tables, totals};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::event::{Event, ReadKind, Record};
use crate::evidence::secrets::digests_in;
use crate::names::event_id::ordinal_of;
use crate::names::{LogCoordinates, TopicRole};

/// Added to an amount. It is larger than any amount, so that the error names no event.
const WRONG_BY: i64 = 100_003;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Damage {
    Loss,
    Repetition,
    WrongAmount,
    MissingAck,
    MissingOutput,
    MissingDeadLetter,
}

/// One event of a run.
pub(super) struct Victim<'a> {
    pub(super) event: &'a str,
    pub(super) history: &'a History,
    /// The first serial run, which shows the event's rows even if they do not name it.
    pub(super) reference: &'a History,
}

impl Damage {
    pub(super) const ALL: [Self; 6] = [
        Self::Loss,
        Self::Repetition,
        Self::WrongAmount,
        Self::MissingAck,
        Self::MissingOutput,
        Self::MissingDeadLetter,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Loss => "loss",
            Self::Repetition => "repetition",
            Self::WrongAmount => "wrong amount",
            Self::MissingAck => "missing ACK",
            Self::MissingOutput => "missing output",
            Self::MissingDeadLetter => "missing dead letter",
        }
    }

    fn affects(self, kind: TableKind) -> bool {
        match self {
            Self::Loss | Self::Repetition | Self::WrongAmount => kind != TableKind::Dlq,
            Self::MissingAck => false,
            Self::MissingOutput => kind == TableKind::Output,
            Self::MissingDeadLetter => kind == TableKind::Dlq,
        }
    }
}

impl Victim<'_> {
    /// `None` if the event has nothing that this damage could change.
    pub(super) fn damaged(&self, damage: Damage) -> Option<History> {
        let mut records = self.history.records().to_vec();
        let ordinal = ordinal_of(self.event)?;
        let mut has_run = false;
        for Record { event, .. } in &mut records {
            match event {
                Event::Table(table) => self.damage_table(damage, table),
                Event::Checkpoint(step) => {
                    has_run |= step.events.contains(&ordinal);
                    for table in step.tables.iter_mut().filter(|_| has_run) {
                        self.damage_table(damage, table);
                    }
                }
                Event::Stands { topic: TopicRole::Source, why, cursor, .. }
                    if damage == Damage::MissingAck && *why != ReadKind::During =>
                {
                    self.withdraw_ack(cursor);
                }
                _ => {}
            }
        }
        if records == self.history.records() {
            return None;
        }
        if damage == Damage::Loss {
            records.retain(|record| !self.is_trace_of_effect(&record.event));
        }
        Some(History::from_records(records))
    }

    fn is_trace_of_effect(&self, record: &Event) -> bool {
        match record {
            Event::Committed(write) => write.event == self.event,
            Event::AuditRow(row) => row.event == self.event,
            Event::HttpCall(call) => call.events == [self.event],
            _ => false,
        }
    }

    /// A Kafka offset is cumulative, so the later events of the partition lose their ACK too.
    fn withdraw_ack(&self, cursor: &mut Cursor) {
        let positions = source_positions(self.history).remove(self.event).unwrap_or_default();
        let Some(position) = positions.last() else { return };
        match (cursor, position.place) {
            (Cursor::Committed(offsets), LogCoordinates::Offset { partition, offset }) => {
                for (_, committed) in offsets.iter_mut().filter(|(id, _)| *id == partition) {
                    *committed = offset;
                }
            }
            (
                Cursor::MarkDelete { mark_delete, acked_ranges },
                LogCoordinates::Entry { ledger, entry, .. },
            ) if (ledger, entry) <= *mark_delete => {
                acked_ranges.push(((ledger, entry), *mark_delete));
                *mark_delete = (ledger, entry - 1);
            }
            _ => {}
        }
    }

    fn damage_table(&self, damage: Damage, table: &mut Table) {
        if !damage.affects(table.kind) {
            return;
        }
        let label = table.label();
        let usual = recorded_tables(self.reference).find(|usual| usual.label() == label);
        let usual_rows = usual.and_then(|usual| usual.rows.as_deref()).unwrap_or_default();
        let Some(rows) = &mut table.rows else { return };
        let before = rows.clone();
        let own = self.own_rows(rows, usual_rows);
        let changed_sums = self.change_sums(damage, rows, usual_rows);
        let writes = (own.len() + changed_sums) as u64;
        match damage {
            Damage::Repetition => {
                rows.extend(own.iter().map(|index| before[*index].clone()));
                table.writes += writes;
            }
            Damage::WrongAmount => {
                let Some(amount) = self.amounts().get(self.event).copied() else { return };
                for index in own {
                    let values = rows[index].values.values_mut();
                    for value in values.filter(|value| value.parse() == Ok(amount)) {
                        *value = (amount + WRONG_BY).to_string();
                    }
                }
            }
            _ => {
                for index in own.into_iter().rev() {
                    rows.remove(index);
                }
                table.writes = table.writes.saturating_sub(writes);
            }
        }
        let mut values = before.iter().flat_map(|row| row.values.values());
        let is_readable = values.all(|value| digests_in(value).next().is_none());
        if *rows != before && is_readable {
            totals::add_totals(std::slice::from_mut(table));
        }
    }

    /// The indexes of the rows that name only this event, or that only it wrote without faults.
    fn own_rows(&self, rows: &[Row], usual_rows: &[Row]) -> BTreeSet<usize> {
        let is_only_event = |events: &BTreeSet<String>| events.iter().eq([self.event]);
        let mut own =
            BTreeSet::from_iter((0..rows.len()).filter(|at| is_only_event(&rows[*at].events)));
        let unnamed =
            usual_rows.iter().filter(|row| row.events.is_empty() && is_only_event(&row.owners));
        own.extend(unnamed.filter_map(|usual| most_similar(rows, usual)));
        own
    }

    /// Takes the event out of the sums and counts that it shares with others, or adds it again.
    /// Returns the number of changed rows.
    fn change_sums(&self, damage: Damage, rows: &mut [Row], usual_rows: &[Row]) -> usize {
        let amounts = self.amounts();
        let amount = amounts.get(self.event).copied().unwrap_or(0);
        let (to_sum, to_count) = match damage {
            Damage::Loss => (-amount, -1),
            Damage::Repetition => (amount, 1),
            Damage::WrongAmount => (WRONG_BY, 0),
            _ => return 0,
        };
        let mut changed = BTreeSet::new();
        for usual in
            usual_rows.iter().filter(|row| row.owners.len() > 1 && row.owners.contains(self.event))
        {
            let Some(index) = most_similar(rows, usual) else { continue };
            let sum: i64 =
                usual.owners.iter().filter_map(|owner| amounts.get(owner.as_str())).sum();
            for (column, usual_value) in &usual.values {
                let change = match usual_value.parse::<i64>() {
                    Ok(number) if number == sum => to_sum,
                    Ok(number) if number == usual.owners.len() as i64 => to_count,
                    _ => continue,
                };
                let Some(value) = rows[index].values.get_mut(column) else { continue };
                let Ok(number) = value.parse::<i64>() else { continue };
                *value = (number + change).to_string();
                changed.insert(index);
            }
        }
        changed.len()
    }

    fn amounts(&self) -> BTreeMap<&str, i64> {
        let planned = self.reference.planned_events();
        planned.filter_map(|one| Some((one.event.as_str(), one.amount?))).collect()
    }
}

/// Generated ids and times differ between runs, so a row is recognised by most of its values.
fn most_similar(rows: &[Row], usual: &Row) -> Option<usize> {
    let count_equal = |index: &usize| {
        let values = rows[*index].values.iter();
        values.filter(|(column, value)| usual.values.get(*column) == Some(value)).count()
    };
    (0..rows.len()).max_by_key(count_equal).filter(|index| count_equal(index) > 0)
}
