//! Finds the failures that may only be unfinished work: events that wait in an undeclared DLQ
//! table, and writes that come later than a run has waited. Only a new run can use the answers.

use std::collections::BTreeSet;
use std::time::Duration;

use super::attempts::has_fault;
use super::changes::RowChange;
use super::diff::rows;
use super::questions::Question;
use super::{StateSpec, WrongTable};
use crate::completion::limits::{BRIEF_REST, DEFAULT_SETTLE, PAUSE_PERCENT};
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind, events_in};
use crate::evidence::event::{CommittedWrite, Event, SettleStep};

impl StateSpec {
    /// Takes the tables that are `wrong` with the answers to `attempts`, and a run with its two
    /// references. The result includes those questions, and is `None` if any difference remains.
    pub(super) fn unfinished_work_questions(
        &self,
        wrong: &[WrongTable],
        histories: [&History; 3],
        attempts: &BTreeSet<Question>,
    ) -> Option<BTreeSet<Question>> {
        if self.withheld.is_some() {
            return None;
        }
        let mut questions = attempts.clone();
        if let Some(label) = self.undeclared_dlq(wrong, histories) {
            questions.remove(&Question::AttemptLog(label.clone()));
            questions.insert(Question::DeadLetterTable(label));
            return Some(questions);
        }
        for (versions, _) in wrong {
            let settle_time = self.unawaited_delay(versions, histories)? * PAUSE_PERCENT / 100;
            let table = versions[0].label();
            questions.insert(Question::LateWrites { table, settle_s: settle_time.as_secs() });
        }
        (!wrong.is_empty()).then_some(questions)
    }

    /// The table that has a row for every lost event, but none for them without faults.
    fn undeclared_dlq(&self, wrong: &[WrongTable], histories: [&History; 3]) -> Option<String> {
        if !has_fault(histories[0]) && self.bad_message_before.is_none() {
            return None;
        }
        let bad_events = self.bad_events(histories[0]);
        let affected = histories[0].affected_events();
        let mut candidates = self.written_tables(histories);
        candidates.retain(|[table, first, second]| {
            let mut parked =
                &events_in([table].into_iter()) - &events_in([first, second].into_iter());
            parked.retain(|event| !bad_events.contains(*event));
            // An outbox or a job queue also keeps the row of an event that is stuck.
            let is_queue = first.writes > rows(first).len() as u64;
            // A second debit can get a later event refused, in a table that also has usual rows.
            let has_only_others =
                !affected.is_empty() && parked.iter().all(|event| !affected.contains_key(*event));
            let may_be_refusal = first.writes > 0 && has_only_others;
            let mut others = wrong.iter().filter(|(other, _)| other[0].label() != table.label());
            table.kind == TableKind::Database
                && !is_queue
                && !may_be_refusal
                && !parked.is_empty()
                && others.any(lacks_work)
                && wrong.iter().all(|one| lacks_only(one, &parked))
        });
        // A log of errors names the same events, but once for each attempt.
        let shortest = candidates.iter().min_by_key(|[table, ..]| rows(table).len());
        shortest.map(|[table, ..]| table.label())
    }

    /// The delay of a table's writes without an event id, if the run with the fewest ended sooner.
    fn unawaited_delay(&self, versions: &[Table; 3], histories: [&History; 3]) -> Option<Duration> {
        let label = versions[0].label();
        let [run, first, second] = histories.map(|history| Timing::of(history, &label));
        let timings = [run?, first?, second?];
        let delay = timings.iter().filter_map(Timing::first_delay).min()?;
        let settle_time =
            self.settle_s.map_or(DEFAULT_SETTLE, |seconds| Duration::from_secs(seconds.into()));
        let [actual, expected] = [versions[0].writes, versions[1].writes];
        // A handler that skips the first events also begins late, but writes right after its input.
        let may_be_deferred = expected == 0 || timings[1..].iter().any(Timing::has_deferred_write);
        let behind = if actual < expected { &timings[0] } else { &timings[1] };
        let is_cut_short = actual != expected && behind.final_wait < delay;
        (delay > settle_time && may_be_deferred && is_cut_short).then_some(delay)
    }
}

fn lacks_work(([table, reference, _], differences): &WrongTable) -> bool {
    differences.iter().any(|difference| match &difference.change {
        RowChange::Count { expected, actual, .. } => actual < expected,
        RowChange::Value { .. } => table.writes < reference.writes,
    })
}

/// A missing event can also change the values of later ones, as in a running total.
fn lacks_only(
    ([table, reference, _], differences): &WrongTable,
    parked: &BTreeSet<&String>,
) -> bool {
    let has_further_writes = table.kind == TableKind::Database && table.writes > reference.writes;
    differences.iter().all(|difference| match &difference.change {
        RowChange::Count { events, expected, actual, .. } => {
            let is_copy = *expected > 0 && actual > expected;
            !is_copy && events.iter().all(|event| parked.contains(&event))
        }
        RowChange::Value { off_by_event, .. } => {
            !has_further_writes && off_by_event.iter().all(|event| parked.contains(&event))
        }
    })
}

/// When a service got its messages and requests, and when it wrote one table.
struct Timing {
    inputs_us: Vec<u64>,
    commits_us: Vec<u64>,
    /// From the last input until the service counted as finished.
    final_wait: Duration,
}

impl Timing {
    /// `None` if a write has an event id, or a time is unknown.
    fn of(history: &History, label: &str) -> Option<Self> {
        let mut inputs_us = Vec::new();
        let mut commits_us = Vec::new();
        let mut end_us: Option<u64> = None;
        for record in history.records() {
            match &record.event {
                Event::Delivered { .. } | Event::RequestSent(_) => inputs_us.push(record.at_us),
                Event::Committed(write) if changes_table(write, label) => {
                    if !write.event.is_empty() {
                        return None;
                    }
                    commits_us.push(write.committed_us);
                }
                Event::Settle { step: SettleStep::Expected, .. } => end_us = Some(record.at_us),
                _ => {}
            }
        }
        let final_wait = Duration::from_micros(end_us?.saturating_sub(*inputs_us.last()?));
        Some(Self { inputs_us, commits_us, final_wait })
    }

    fn first_delay(&self) -> Option<Duration> {
        let commit_us = self.commits_us.iter().min()?;
        Some(Duration::from_micros(commit_us.saturating_sub(*self.inputs_us.first()?)))
    }

    /// A request is recorded with its response, and so just after its own writes.
    fn has_deferred_write(&self) -> bool {
        self.commits_us.iter().any(|commit_us| {
            let mut gaps_us = self.inputs_us.iter().map(|input_us| input_us.abs_diff(*commit_us));
            gaps_us.all(|gap_us| Duration::from_micros(gap_us) > BRIEF_REST)
        })
    }
}

fn changes_table(write: &CommittedWrite, label: &str) -> bool {
    write.changes.iter().filter_map(|change| change.split_once(' ')).any(|(_, name)| name == label)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::attempts::tests::fault;
    use super::super::tests::{history_from, table};
    use super::*;
    use crate::checks::FindingResult::{Indeterminate, Violated};
    use crate::names::setting_names::SettingNames;

    /// The run must fail unless there are questions.
    fn ask(run: &History, serial: &History) -> Vec<Question> {
        let (examination, attribution) =
            StateSpec::default().compare(run, [serial; 2], true, SettingNames::FLAGS);
        let questions = Vec::from_iter(attribution.attempt_questions);
        let expected = if questions.is_empty() { Violated } else { Indeterminate };
        assert_eq!(examination.finding.result, expected);
        questions
    }

    #[test]
    fn a_loss_is_a_question_only_if_each_event_is_parked_outside_a_queue() {
        for (payments, parked, writes, is_asked) in [
            ("o=e-1", "o=e-2", 0, true),
            ("o=e-1", "", 0, false),
            ("", "o=e-2", 0, false),
            ("o=e-1,o=e-1", "o=e-2", 0, false),
            ("o=e-1", "o=e-2", 4, false),
        ] {
            let usual = [table("payments", "o=e-1,o=e-2"), Table { writes, ..table("parked", "") }];
            let tables = [table("payments", payments), table("parked", parked)];
            let run = history_from(&tables, None, &[fault()]);
            let expected = is_asked.then(|| Question::DeadLetterTable(String::from("parked")));
            assert_eq!(ask(&run, &history_from(&usual, None, &[])), Vec::from_iter(expected));
        }
    }

    /// One delivery at the start, and perhaps a write without an id.
    fn timed_run(write_s: Option<u64>, end_s: u64) -> History {
        let process = json!({"worker": "consumer", "incarnation": 1});
        let delivery = json!({"delivered": {"event": "e-1", "process": process}});
        let mut events: Vec<Event> = vec![serde_json::from_value(delivery).expect("an event")];
        events.extend(write_s.map(|seconds| {
            Event::Committed(CommittedWrite {
                event: String::new(),
                process: None,
                committed_us: seconds * 1_000_000,
                changes: vec![String::from("INSERT totals")],
            })
        }));
        let totals = table("totals", if write_s.is_some() { "k=a n=5" } else { "" });
        let untimed = history_from(&[table("inbox", "o=e-1"), totals], None, &events);
        let mut text = String::new();
        for (seq, event) in untimed.events().enumerate() {
            let is_end = matches!(event, Event::Settle { .. } | Event::Sealed { .. });
            let at_us = if is_end { end_s * 1_000_000 } else { 0 };
            text += &format!("{}\n", json!({"seq": seq, "at_us": at_us, "event": event}));
        }
        History::parse(&text).expect("a history")
    }

    #[test]
    fn a_late_write_is_a_question_only_if_a_run_ended_too_soon_for_it() {
        let late = timed_run(Some(10), 16);
        let short = timed_run(None, 6);
        let asked = [Question::LateWrites { table: String::from("totals"), settle_s: 15 }];
        assert_eq!(ask(&short, &late), asked);
        assert_eq!(ask(&late, &short), asked);
        assert!(ask(&timed_run(None, 15), &late).is_empty());
        assert!(ask(&short, &timed_run(Some(2), 8)).is_empty());
    }
}
