//! Distinguishes work that a service may still do from work that it has lost. A job that a crashed
//! process had leased stays in its table until the lease expires.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::changes::RowChange;
use super::diff::Difference;
use super::disclosure::Originals;
use super::incomparable::Incomparable;
use super::mask::{ColumnMask, MaskedRow};
use super::rules::{Case, FinishedRun};
use super::times::{RunPeriod, TimedValue};
use super::{Histories, StateSpec, footprints, recorded_tables, rows};
use crate::checks::completion::limits::{BRIEF_REST, DUE_TIME_LIMIT, LONGEST_PAUSE};
use crate::checks::completion::rules::pending::{DueTime, MissingWork, Review};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::decision::{Decision, Finish, GiveUp};
use crate::evidence::event::table::{Row, Table, TableKind, events_in};
use crate::names::setting_names::SettingNames;

/// The concealed tables of a run.
#[derive(Clone, Copy)]
pub(crate) struct Snapshot<'a> {
    pub(crate) tables: &'a [Table],
    /// Empty for a history.
    pub(crate) originals: &'a Originals,
    /// Since 1970. Without it, no time counts as a due time.
    pub(crate) last_write_ms: Option<i64>,
}

fn is_among<'a>(table: &Table, mut others: impl Iterator<Item = &'a Table>) -> bool {
    let label = table.label();
    others.any(|other| other.label() == label)
}

/// What the tables of a snapshot have shown so far.
struct Survey<'a> {
    spec: &'a StateSpec,
    snapshot: Snapshot<'a>,
    reference: &'a History,
    period: Option<RunPeriod>,
    has_footprints: bool,
    queue_tables: BTreeSet<&'a str>,
    lacks_writes: bool,
    /// These four are about the judged tables.
    differs: bool,
    may_differ: bool,
    has_surplus_row: bool,
    repeated_events: BTreeSet<String>,
    has_unfinished_row: bool,
    work: MissingWork,
}

impl Survey<'_> {
    fn add_table(&mut self, versions: &[Table; 3]) {
        let [table, first, second] = versions;
        let mask = ColumnMask::of(first, second, &self.spec.ignore);
        let differences =
            self.spec.compare_snapshot(versions, [None; 3], self.reference).into_result();
        let is_equal = differences.as_ref().is_ok_and(Vec::is_empty);
        let has_all_writes = table.writes >= first.writes;
        self.work.is_database_final &=
            is_equal && has_all_writes || table.kind.is_topic() || table.kind == TableKind::Http;
        let may_hold_jobs = self.may_hold_jobs(table, first);
        let is_written = table.writes > 0 || first.writes > 0;
        match differences {
            _ if !self.spec.judges(table) || self.has_footprints && !is_written => {}
            Err(_) => self.may_differ |= table.writes != first.writes,
            Ok(_) if is_equal => {
                self.may_differ |= !has_all_writes && self.has_moving_times(first, &mask);
            }
            Ok(differences) => {
                self.differs = true;
                for surplus in
                    differences.into_iter().filter(|one| !may_hold_jobs && is_duplicate(one))
                {
                    self.has_surplus_row = true;
                    let is_copy = matches!(surplus.change, RowChange::Count { expected: 1.., .. });
                    if is_copy && table.kind == TableKind::Database {
                        self.repeated_events.extend(surplus.events.duplicated);
                    }
                }
            }
        }
        if may_hold_jobs {
            self.add_rows(table, first, &mask);
        }
    }

    fn may_hold_jobs(&self, table: &Table, expected: &Table) -> bool {
        let label = table.label();
        let is_database = table.kind == TableKind::Database;
        let mut writes = footprints::of(self.reference).flat_map(|footprint| &footprint.tables);
        let is_known = is_database && writes.any(|one| one.label == label && one.rows.is_some());
        let is_only_for_faults =
            self.has_footprints && is_database && expected.writes == 0 && table.writes > 0;
        let is_queue = is_only_for_faults || self.queue_tables.contains(label.as_str());
        if self.lacks_writes {
            is_queue || !is_known && !table.kind.is_topic()
        } else {
            // A service may store anything about a bad message.
            is_queue && self.spec.bad_message_before.is_none()
        }
    }

    /// Whether an event's only effect may be to move a time, which the mask hides.
    fn has_moving_times(&self, table: &Table, mask: &ColumnMask) -> bool {
        mask.varying_columns().any(|column| {
            let mut values = rows(table).iter().filter_map(|row| row.values.get(column));
            !table.clocks.iter().any(|clock| clock == column)
                && values.any(|value| self.has_time(value))
        })
    }

    /// Looks at the rows that name an event, and that the fault-free run does not have.
    fn add_rows(&mut self, table: &Table, reference: &Table, mask: &ColumnMask) {
        let expected = mask.group(reference);
        let mut counterparts: BTreeMap<&BTreeSet<String>, Vec<&MaskedRow<'_>>> = BTreeMap::new();
        for (values, group) in &expected {
            counterparts.entry(&group[0].events).or_default().push(values);
        }
        let mut finished: Vec<&Row> = Vec::new();
        let mut unexpected: Vec<(&Row, bool)> = Vec::new();
        for (values, group) in mask.group(table) {
            if expected.contains_key(&values) {
                finished.extend(group);
                continue;
            }
            let mut versions = counterparts.get(&group[0].events).into_iter().flatten();
            let may_be_final =
                !self.lacks_writes && versions.any(|version| self.is_alike(&values, version));
            let of_events = group.into_iter().filter(|row| !row.events.is_empty());
            unexpected.extend(of_events.map(|row| (row, may_be_final)));
        }
        if unexpected.is_empty() {
            return;
        }
        let usual_columns = self.columns_with_future_times(&finished);
        for (row, may_be_final) in unexpected {
            let mut due_times = self.due_times(table, row, &usual_columns);
            if may_be_final {
                // A state can be a number too. Only a time of this row's own shows that.
                due_times.retain(|time| !time.may_be_data && time.delay <= DUE_TIME_LIMIT);
            } else if row.values.values().any(|value| self.has_time(value)) {
                self.work.leasing_tables.insert(table.label());
            }
            self.has_unfinished_row |= !may_be_final || !due_times.is_empty();
            self.work.due_times.extend(due_times);
        }
    }

    /// Whether a row differs only in numbers, such as a sum or its attempts, or has further values,
    /// such as its last error. More work would not undo that.
    fn is_alike(&self, actual: &MaskedRow<'_>, expected: &MaskedRow<'_>) -> bool {
        let is_number = |value: &str| self.readable(value).parse::<f64>().is_ok();
        expected.iter().all(|(column, expected_value)| {
            actual.get(*column).is_some_and(|value| *value == *expected_value || is_number(value))
        })
    }

    fn columns_with_future_times(&self, finished: &[&Row]) -> BTreeSet<String> {
        let values = finished.iter().flat_map(|row| &row.values);
        let future = values.filter(|(_, value)| !self.delays(value).is_empty());
        future.map(|(column, _)| column.clone()).collect()
    }

    fn due_times(&self, table: &Table, row: &Row, usual: &BTreeSet<String>) -> Vec<DueTime> {
        let mut times = Vec::new();
        for (column, value) in &row.values {
            let may_be_data = usual.contains(column) || !table.columns.contains(column);
            for delay in self.delays(value) {
                let column = format!("{}.{column}", table.label());
                times.push(DueTime { column, delay, may_be_data });
            }
        }
        times
    }

    /// How long after the last write each future time in a value is.
    fn delays(&self, value: &str) -> Vec<Duration> {
        let Some(last_write_ms) = self.snapshot.last_write_ms else { return Vec::new() };
        let period = RunPeriod::between(last_write_ms, last_write_ms);
        let times_ms = TimedValue::parse(self.readable(value), period).times_ms;
        let delays_ms =
            times_ms.into_iter().filter_map(|ms| u64::try_from(ms - last_write_ms).ok());
        // The time of that write itself may have been rounded up.
        delays_ms.map(Duration::from_millis).filter(|delay| *delay > BRIEF_REST).collect()
    }

    fn readable<'v>(&'v self, value: &'v str) -> &'v str {
        self.snapshot.originals.get(value).map_or(value, |original| original.value.as_str())
    }

    fn has_time(&self, value: &str) -> bool {
        self.period.is_some_and(|period| TimedValue::parse(value, period).has_time())
    }

    fn into_review(self) -> Review {
        if !self.differs {
            return if self.may_differ { Review::Different } else { Review::Expected };
        }
        if self.has_footprints && self.has_surplus_row {
            return Review::Duplicated { repeated: self.repeated_events };
        }
        let may_lack_work = self.lacks_writes || self.has_unfinished_row;
        if !may_lack_work {
            return Review::Different;
        }
        let stored = events_in(self.snapshot.tables.iter());
        let expected = events_in(recorded_tables(self.reference));
        if !stored.is_empty() && stored.is_superset(&expected) {
            return Review::Unfinished(MissingWork { has_all_events: true, ..self.work });
        }
        // An event that is in no table is lost, whatever becomes of the others.
        Review::Unfinished(MissingWork::default())
    }
}

fn is_duplicate(difference: &Difference) -> bool {
    !difference.events.duplicated.is_empty()
}

/// The rule for a run that differs although its service was given time.
pub(super) fn pending_job(case: &Case<'_>) -> Option<Incomparable> {
    let FinishedRun { histories, names, .. } = *case.facts.finished?;
    let Histories { run: history, first, second } = histories;
    if case.all_differences().any(is_duplicate) {
        return None;
    }
    match history.decisions().last() {
        Some(Decision::Finished(Finish::DueTimePassed { .. } | Finish::LeaseExpired { .. })) => {
            return None;
        }
        Some(Decision::GaveUp(reason @ GiveUp::DistantDueTime { .. })) => {
            return Some(Incomparable::GaveUp(reason.clone()));
        }
        _ => {}
    }
    let polling = describe_polling(history).filter(|_| !case.spec.outlasts_leases())?;
    let tables: Vec<Table> = recorded_tables(history).cloned().collect();
    let snapshot = Snapshot { tables: &tables, originals: &Originals::new(), last_write_ms: None };
    let Review::Unfinished(work) = case.spec.review(snapshot, [first, second]) else { return None };
    let advice = format!(
        "{polling}; set {} above its longest lease, and to at least {}",
        names.settle,
        LONGEST_PAUSE.as_secs()
    );
    let difference = case.all_differences().next()?.text.clone();
    let table = work.leasing_tables.last()?.clone();
    Some(Incomparable::PendingJob { difference, table, advice })
}

/// For a run that differs, says why more time would not have helped, or might have.
pub(super) fn lease_note(history: &History, names: SettingNames) -> Option<String> {
    match history.decisions().last() {
        Some(Decision::Finished(Finish::DueTimePassed { column })) => {
            return Some(format!("the service stayed idle after the time in {column}"));
        }
        Some(Decision::Finished(Finish::RepeatedRow)) => {
            return Some(format!(
                "the run ended at the repeated row; if a timer merges such rows, set {} above its \
                 period",
                names.settle
            ));
        }
        Some(Decision::Finished(Finish::LeaseExpired { lease_s })) => {
            return Some(format!(
                "the service stayed idle, although it took over a killed worker's job after \
                 {lease_s} s; if it retries this one later, raise {}",
                names.settle
            ));
        }
        _ => {}
    }
    let polling = describe_polling(history)?;
    Some(format!("{polling}; if its leases last longer, raise {}", names.settle))
}

fn describe_polling(history: &History) -> Option<String> {
    history.events().find_map(|event| match event {
        Event::StillPolling { quiet_s } => {
            Some(format!("the service still polled its database after {quiet_s} s without a write"))
        }
        _ => None,
    })
}

fn lacks_writes_in(
    actual: &[Table],
    references: &[&History],
    is_counted: impl Fn(&Table) -> bool,
) -> bool {
    let wrote_more = |reference: &&History| {
        recorded_tables(reference).filter(|table| is_counted(table)).any(|expected| {
            let table = actual.iter().find(|table| table.label() == expected.label());
            table.map_or(0, |table| table.writes) < expected.writes
        })
    };
    !references.is_empty() && references.iter().all(wrote_more)
}

impl StateSpec {
    /// Whether a judged table has had fewer writes than in every fault-free run.
    pub(crate) fn lacks_writes(&self, actual: &[Table], references: &[&History]) -> bool {
        lacks_writes_in(actual, references, |table| self.judges(table))
    }

    /// The same, in a table whose writes batching does not merge. Only that is evidence of
    /// unfinished work, and not just a reason to wait.
    pub(super) fn lacks_unmerged_writes(&self, actual: &[Table], references: &[&History]) -> bool {
        lacks_writes_in(actual, references, |table| {
            self.judges(table) && !self.learned.batching.may_save_writes(table)
        })
    }

    /// Work is missing if a judged table differs, and writes are missing or a row is unfinished.
    pub(crate) fn review(&self, snapshot: Snapshot<'_>, references: [&History; 2]) -> Review {
        let reference = references[0];
        let has_footprints = footprints::of(reference).next().is_some();
        let mut written = recorded_tables(reference).filter(|table| table.writes > 0);
        let lacks_table =
            written.any(|table| self.judges(table) && !is_among(table, snapshot.tables.iter()));
        // An ignored value or an extra row may hold the state of a job.
        let sees_every_row = self.ignore.is_empty() && self.allow_extra.is_empty();
        let mut survey = Survey {
            spec: self,
            snapshot,
            reference,
            period: RunPeriod::of(reference),
            has_footprints,
            queue_tables: footprints::queue_tables(reference),
            lacks_writes: self.lacks_writes(snapshot.tables, &references),
            differs: lacks_table && has_footprints,
            may_differ: lacks_table,
            has_surplus_row: false,
            repeated_events: BTreeSet::new(),
            has_unfinished_row: false,
            work: MissingWork { is_database_final: sees_every_row, ..Default::default() },
        };
        for table in snapshot.tables.iter().filter(|table| !self.ignores(table)) {
            let is_known = references.iter().all(|run| is_among(table, recorded_tables(run)));
            if is_known || has_footprints {
                survey.add_table(&self.versions_of(table, references));
            } else {
                survey.work.is_database_final = false;
                survey.may_differ |= table.writes > 0 && self.judges(table);
            }
        }
        survey.into_review()
    }

    /// A shorter settle time does not lengthen the wait for a lease, and may be meant for a timer.
    pub(crate) fn outlasts_leases(&self) -> bool {
        self.settle_time() >= LONGEST_PAUSE
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::FindingResult::{Indeterminate, Violated};
    use crate::checks::service::tests::{history_from, table};
    use crate::evidence::event::footprint::{Footprint, RowCounts, TableFootprint};

    const NOW_MS: i64 = 1_800_000_000_000;
    const DONE: &str = "o=e-1 state=done n=1 due=1799999990";

    fn jobs(rows: &str, writes: u64) -> Table {
        Table { writes, clocks: vec![String::from("due")], ..table("jobs", rows) }
    }

    /// A serial run that writes its one row this many times.
    fn reference(writes: u64) -> History {
        let rows = Some(RowCounts { added: 1, ..RowCounts::default() });
        let label = String::from("jobs");
        let tables = vec![TableFootprint { label, writes, rows, ..TableFootprint::default() }];
        let footprint = Event::Footprint(Footprint { tables, ..Footprint::default() });
        history_from(&[jobs(DONE, writes)], Some(NOW_MS), &[footprint])
    }

    fn review(actual: Table, reference: &History) -> Review {
        let originals = Originals::new();
        let tables = [actual];
        let snapshot =
            Snapshot { tables: &tables, originals: &originals, last_write_ms: Some(NOW_MS) };
        StateSpec::default().review(snapshot, [reference; 2])
    }

    #[test]
    fn a_scheduled_retry_is_unfinished_despite_the_usual_writes() {
        for retry in ["o=e-1 state=new n=1 due=1800000004", "o=e-1 state=done n=0 due=1800000004"] {
            let Review::Unfinished(work) = review(jobs(retry, 2), &reference(2)) else {
                panic!("{retry}");
            };
            assert_eq!(work.due_times[0].column, "jobs.due");
            assert_eq!(work.due_times[0].delay, Duration::from_secs(4));
        }
    }

    #[test]
    fn fewer_writes_can_give_the_expected_state() {
        assert!(matches!(review(jobs(DONE, 1), &reference(2)), Review::Expected));
    }

    #[test]
    fn a_wrong_number_or_a_note_is_not_awaited() {
        for row in ["o=e-1 state=done n=2 due=1799999990", &format!("{DONE} error=timeout")] {
            for writes in [1, 2] {
                let found = review(jobs(row, 3), &reference(writes));
                assert!(matches!(found, Review::Different), "{row}: {found:?}");
            }
        }
    }

    #[test]
    fn a_duplicate_names_its_event_and_is_not_awaited() {
        let twice = || jobs(&format!("{DONE},{DONE}"), 3);
        let found = review(twice(), &reference(1));
        let Review::Duplicated { repeated } = found else { panic!("{found:?}") };
        assert_eq!(Vec::from_iter(repeated), ["e-1"]);
        // A table whose rows are rewritten may be a queue, in which a second row is no effect yet.
        let found = review(twice(), &reference(2));
        assert!(matches!(found, Review::Different), "{found:?}");
    }

    #[test]
    fn a_job_is_lost_once_it_has_outlasted_a_long_settle_time() {
        let reference = reference(2);
        let tables = [jobs("o=e-1 state=new n=1 due=1800000004", 2)];
        let run = history_from(&tables, Some(NOW_MS), &[Event::StillPolling { quiet_s: 84 }]);
        for (settle_s, result) in [(79, Indeterminate), (80, Violated)] {
            let spec = StateSpec { settle_s: Some(settle_s), ..StateSpec::default() };
            let finding = spec.compare(&run, [&reference; 2], true, SettingNames::FLAGS).0;
            assert_eq!(finding.result, result, "{finding:?}");
        }
    }

    #[test]
    fn the_judge_reads_what_became_of_a_due_time_or_a_lease() {
        let column = || String::from("jobs.due");
        let passed = Decision::Finished(Finish::DueTimePassed { column: column() });
        let distant = Decision::GaveUp(GiveUp::DistantDueTime { column: column(), delay_s: 3600 });
        let expired = Decision::Finished(Finish::PauseExpired);
        let outlasted = Decision::Finished(Finish::LeaseExpired { lease_s: 15 });
        let reference = reference(2);
        for (decision, result, text) in [
            (passed, Violated, "stayed idle after the time in jobs.due"),
            (distant, Indeterminate, "shorten that timer"),
            (expired, Indeterminate, "a job may be pending"),
            (outlasted, Violated, "took over a killed worker's job after 15 s"),
        ] {
            let tables = [jobs("o=e-1 state=new n=1 due=1800000004", 2)];
            let events = [Event::StillPolling { quiet_s: 84 }, Event::Decided(decision)];
            let run = history_from(&tables, Some(NOW_MS), &events);
            let spec = StateSpec::default();
            let finding = spec.compare(&run, [&reference; 2], true, SettingNames::FLAGS).0;
            assert!(finding.result == result && finding.observed.contains(text), "{finding:?}");
        }
    }
}
