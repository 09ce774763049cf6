//! Finds the rows and columns that may only record failed attempts. Without faults every attempt
//! succeeds, so its status or number is the same in all rows. A second effect can look alike, so
//! these rules give questions and never a pass.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::RowChange;
use super::diff::constant_columns;
use super::mask::ColumnMask;
use super::questions::{Question, would_pass_with};
use super::races::conflicts::{has_conflict, may_count_duplicate, repetitions_in_run};
use super::rules::Case;
use super::{Histories, StateSpec, footprints, recorded_tables, rows};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Row, Table, TableKind};

/// One table of a run with a fault or a conflict. Both arrays hold the run first, and then its
/// references.
struct Candidate<'a> {
    versions: &'a [Table; 3],
    histories: Histories<'a>,
    /// The columns that have one value while every attempt succeeds.
    constants: BTreeMap<String, Option<String>>,
    /// Whether the service was seen to react to a conflict.
    has_conflict: bool,
}

pub(super) fn has_fault(history: &History) -> bool {
    history.events().any(|event| matches!(event, Event::Fault(_)))
}

/// An overlap can show a conflict that this run had without a repeated statement.
pub(super) fn questions(case: &Case<'_>) -> Option<BTreeSet<Question>> {
    let histories = case.facts.finished?.histories;
    let has_conflict = has_conflict(histories, &repetitions_in_run(histories));
    let own = case.spec.attempt_questions(case.table.versions, histories, has_conflict);
    let of_overlaps = &case.spec.learned.testimony.questions;
    own.or_else(|| would_pass_with(of_overlaps, case).then(|| of_overlaps.clone()))
}

impl StateSpec {
    /// Takes a burst and its references. Any run can have the conflicts that the burst has, so the
    /// copy assumes their answers. It can then find other bugs, but no cell can pass.
    pub(crate) fn learn_conflicts(&self, histories: Histories<'_>) -> Self {
        let mut questions = BTreeSet::new();
        if has_conflict(histories, &repetitions_in_run(histories)) {
            for versions in self.written_tables(histories) {
                questions.extend(
                    self.attempt_questions(&versions, histories, true).into_iter().flatten(),
                );
            }
        }
        let mut spec = self.with_answers(&questions);
        spec.learned.conflicts = questions;
        spec
    }

    /// Takes a table of a run, and that run with its two references.
    fn attempt_questions(
        &self,
        versions: &[Table; 3],
        histories: Histories<'_>,
        has_conflict: bool,
    ) -> Option<BTreeSet<Question>> {
        let Histories { run: history, first: reference, .. } = histories;
        let [_, expected, _] = versions;
        // A table that is the service's only effect is what the test is about.
        let has_other_effect = recorded_tables(reference).any(|other| {
            self.is_effect(other) && other.writes > 0 && other.label() != expected.label()
        });
        let may_have_retried = has_conflict || has_fault(history) && has_other_effect;
        if !may_have_retried || !self.judges(expected) || expected.kind != TableKind::Database {
            return None;
        }
        let constants = constant_columns(versions);
        Candidate { versions, histories, constants, has_conflict }.questions(self)
    }

    /// `None` if a table of an overlap differs by more than a record of a conflict. `serial` has
    /// its rows after every step of a witness run, because a stock can also end at 0.
    pub(super) fn conflict_questions(
        &self,
        versions: &[Table; 3],
        serial: Table,
        histories: Histories<'_>,
    ) -> Option<BTreeSet<Question>> {
        let lasting = constant_columns(&[versions[0].clone(), serial.clone(), serial]);
        let mut constants = constant_columns(versions);
        constants.retain(|column, _| lasting.contains_key(column));
        let candidate = Candidate { versions, histories, constants, has_conflict: true };
        if candidate.changes(self).is_empty() {
            return Some(BTreeSet::new());
        }
        candidate.questions(self).filter(|_| versions[0].kind == TableKind::Database)
    }
}

impl Candidate<'_> {
    fn questions(&self, spec: &StateSpec) -> Option<BTreeSet<Question>> {
        self.counters(spec).or_else(|| self.log(spec))
    }

    fn changes(&self, spec: &StateSpec) -> Vec<RowChange> {
        let differences = spec.compare_table(self.versions, self.histories).into_result();
        differences.unwrap_or_default().into_iter().map(|difference| difference.change).collect()
    }

    fn question_about(&self, column: &str) -> Question {
        Question::AttemptColumn(format!("{}.{column}", self.versions[1].label()))
    }

    /// `None` unless only counters have grown, with notes such as the last error in their rows.
    fn counters(&self, spec: &StateSpec) -> Option<BTreeSet<Question>> {
        let mut questions = BTreeSet::new();
        let mut counted_rows = BTreeSet::new();
        let mut noted_rows = BTreeSet::new();
        for change in self.changes(spec) {
            let RowChange::Value { key, column, expected, actual, owners, .. } = change else {
                return None;
            };
            let is_unset = self.constants.get(&column)?.is_none();
            let count = actual.parse::<u64>().unwrap_or(0);
            let counts_failures = (is_unset || expected == "0") && count > 0;
            let is_retried = || {
                self.has_conflict && !may_count_duplicate(self.histories, self.versions, &owners)
                    || self.is_retried_job(&owners)
            };
            let counts_claims = expected == "1" && count > 1 && is_retried();
            if counts_failures || counts_claims {
                counted_rows.insert(key);
            } else if is_unset {
                noted_rows.insert(key);
            } else {
                return None;
            }
            questions.insert(self.question_about(&column));
        }
        (!counted_rows.is_empty() && noted_rows.is_subset(&counted_rows)).then_some(questions)
    }

    /// A counter that also counts a success may have counted a redelivery twice.
    fn is_retried_job(&self, owners: &BTreeSet<String>) -> bool {
        let Histories { run, first: reference, .. } = self.histories;
        let label = self.versions[1].label();
        let is_queue = footprints::queue_tables(reference).contains(label.as_str());
        is_queue && owners.iter().all(|event| run.delivery_times(event).len() <= 1)
    }

    /// `None` unless the table has only gained rows with another outcome.
    fn log(&self, spec: &StateSpec) -> Option<BTreeSet<Question>> {
        // A log that numbers its attempts gives the successful one a higher number.
        let mut numbers = self.constants.clone();
        numbers.retain(|_, value| matches!(value.as_deref(), Some("0" | "1")));
        let numbered = numbers.keys().map(|column| BTreeSet::from([self.question_about(column)]));
        let mut choices = std::iter::once(BTreeSet::new()).chain(numbered);
        let mut questions =
            choices.find(|ignored| self.has_only_other_outcomes(&spec.with_answers(ignored)))?;
        questions.insert(Question::AttemptLog(self.versions[1].label()));
        Some(questions)
    }

    fn has_only_other_outcomes(&self, spec: &StateSpec) -> bool {
        let mut extra_count = 0;
        for change in self.changes(spec) {
            let RowChange::Count { expected: 0, actual, .. } = change else { return false };
            extra_count += actual;
        }
        let [table, first, second] = self.versions;
        let mask = ColumnMask::of(first, second, &spec.ignore);
        let mut constants = self.constants.clone();
        constants.retain(|column, _| !mask.covers(column));
        let has_other_outcome = |row: &&Row| {
            constants.iter().any(|(column, usual)| row.values.get(column) != usual.as_ref())
        };
        extra_count > 0 && rows(table).iter().filter(has_other_outcome).count() >= extra_count
    }
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::json;

    use super::super::tests::{history_from, table};
    use super::*;
    use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};
    use crate::names::setting_names::SettingNames;

    const LOG: &str = "o=e-1 n=1 status=200 sum=5,o=e-2 n=1 status=200 sum=9";

    pub(in crate::checks::service) fn fault() -> Event {
        let stage = json!({"healed": {"proof": "", "verified": true}});
        serde_json::from_value(json!({"fault": {"fault": "f", "stage": stage}})).expect("an event")
    }

    /// The result and the number of questions, whose answers must give a pass.
    fn judge([serial, run]: [&str; 2], payments: &str, events: &[Event]) -> (FindingResult, usize) {
        let reference = history_from(&[table("t", serial), table("payments", "o=e-1")], None, &[]);
        let run = history_from(&[table("t", run), table("payments", payments)], None, events);
        let compare =
            |spec: &StateSpec| spec.compare(&run, [&reference; 2], true, SettingNames::FLAGS);
        let (finding, attribution) = compare(&StateSpec::default());
        let questions = attribution.open_questions;
        let (answered, _) = compare(&StateSpec::default().with_answers(&questions));
        assert_eq!(answered.result == Holds, !questions.is_empty());
        (finding.result, questions.len())
    }

    #[test]
    fn a_failed_attempt_is_a_question_but_a_second_success_fails() {
        for (rows, expected) in [
            ("o=e-2 n=1 status=503 sum=9,o=e-2 n=1 status=200 sum=9", (Indeterminate, 1)),
            ("o=e-2 n=1 status=503 sum=9,o=e-2 n=2 status=200 sum=9", (Indeterminate, 2)),
            ("o=e-2 n=1 status=200 sum=9,o=e-2 n=1 status=200 sum=9", (Violated, 0)),
            ("o=e-2 n=1 status=200 sum=9,o=e-2 n=1 status=200 sum=13", (Violated, 0)),
            ("o=e-2 n=1 status=503 sum=9", (Violated, 0)),
        ] {
            let run = format!("o=e-1 n=1 status=200 sum=5,{rows}");
            assert_eq!(judge([LOG, &run], "o=e-1", &[fault()]), expected, "{rows}");
        }
    }

    #[test]
    fn a_question_needs_a_fault_and_no_other_difference() {
        let run = format!("{LOG},o=e-2 n=1 status=503 sum=9");
        assert_eq!(judge([LOG, &run], "o=e-1", &[]), (Violated, 0));
        assert_eq!(judge([LOG, &run], "o=e-1,o=e-1", &[fault()]), (Violated, 0));
    }

    #[test]
    fn a_burst_asks_about_a_record_of_conflicts_only_after_a_retry_that_ends_right() {
        let run = |conflicts: &str, fund: &str, updates: u32, has_ids: bool| {
            let update = json!({"worker": "w", "dependency": "database", "operation": "write"});
            let sent = json!({"interacted": {
                "interaction": update, "requests": updates, "has_ids": has_ids,
                "requests_by_event": {"e-1": updates}, "first_times_us": [], "last_us": 0
            }});
            let sent: Event = serde_json::from_value(sent).expect("an event");
            history_from(&[table("conflicts", conflicts), table("fund", fund)], None, &[sent])
        };
        for (fund, updates, has_ids, expected) in [
            ("k=a n=9", 2, true, (Holds, 1)),
            ("k=a n=9", 2, false, (Holds, 1)),
            ("k=a n=5", 2, true, (Violated, 1)),
            ("k=a n=9", 1, true, (Violated, 0)),
        ] {
            let serial = run("", "k=a n=9", 1, has_ids);
            let burst = run("o=e-1", fund, updates, has_ids);
            let spec = StateSpec::default().learn_conflicts(Histories::new(&burst, [&serial; 2]));
            let (finding, attribution) =
                spec.compare(&burst, [&serial; 2], true, SettingNames::FLAGS);
            assert_eq!((finding.result, attribution.assumed_questions.len()), expected);
        }
    }

    /// A run of `e-1`, whose row has this count. `overtake` is a commit of another event.
    fn counting_run(count: u32, steps: &str) -> History {
        let mut process = json!({"worker": "w", "incarnation": 1});
        let mut counters = table("t", &format!("o=e-1 sum=5 n={count},o=e-2 sum=9 n=1"));
        for row in counters.rows.iter_mut().flatten() {
            row.owners = row.events.iter().cloned().collect();
        }
        let mut times_us: Vec<u64> = Vec::new();
        let mut records = Vec::new();
        // A record's time is its position, and two records precede these.
        for (at_us, step) in (2_u64..).zip(steps.split(' ')) {
            match step {
                "update" => times_us.push(at_us),
                "rewrite" => counters.writes += 1,
                "kill" => process["incarnation"] = json!(2),
                _ => {}
            }
            let event = if step == "overtake" { "e-2" } else { "e-1" };
            let action =
                if step == "error" { json!({"sql_error": "40001"}) } else { json!("statement") };
            records.push(match step {
                "deliver" => json!({"delivered": {"process": process, "event": event}}),
                "fault" | "kill" => json!({"fault": {"fault": "f", "stage": {
                    "triggered": {"process": process, "point": null, "event": event}
                }}}),
                "commit" | "overtake" => json!({"committed": {
                    "event": event, "process": process, "committed_us": at_us, "changes": []
                }}),
                _ => json!({"traced": {
                    "event": event, "process": process, "action": action, "count": 1,
                    "first_us": at_us, "last_us": at_us
                }}),
            });
        }
        records.push(json!({"interacted": {
            "interaction": {"worker": "w", "dependency": "database", "operation": "write"},
            "requests": times_us.len(), "requests_by_event": {"e-1": times_us.len()},
            "has_ids": true, "first_times_us": [], "last_us": 0
        }}));
        records.push(json!({"requested": {
            "process": process, "target": {"statement": "UPDATE"},
            "times_by_event": {"e-1": times_us}, "times_without_id": []
        }}));
        let events: Vec<Event> = serde_json::from_value(json!(records)).expect("events");
        history_from(&[counters], None, &events)
    }

    #[test]
    fn a_count_of_conflicts_in_one_instance_is_a_question_but_a_duplicate_fails() {
        let serial = counting_run(1, "deliver update commit");
        for (steps, expected) in [
            ("fault deliver update update commit", Indeterminate),
            ("deliver kill deliver update update rewrite commit", Indeterminate),
            ("deliver update fault overtake update commit", Indeterminate),
            ("deliver deliver update overtake update commit", Indeterminate),
            ("deliver deliver update overtake update rewrite commit", Violated),
            ("deliver deliver update update commit", Violated),
            ("deliver update commit kill deliver update commit", Violated),
            ("deliver update commit kill deliver update overtake update commit", Violated),
            ("deliver update commit fault overtake update commit", Violated),
            ("deliver update fault update commit", Violated),
            ("deliver update fault error overtake update commit", Violated),
            ("deliver update fault overtake deliver update commit", Violated),
        ] {
            let run = counting_run(2, steps);
            let (finding, attribution) =
                StateSpec::default().compare(&run, [&serial; 2], true, SettingNames::FLAGS);
            assert_eq!(finding.result, expected, "{steps}");
            assert_eq!(attribution.open_questions.is_empty(), expected == Violated, "{steps}");
        }
    }

    #[test]
    fn a_count_of_errors_is_a_question_but_a_count_of_events_fails() {
        for (versions, expected) in [
            (["k=a n=0,k=b n=0", "k=a n=0,k=b n=2"], (Indeterminate, 1)),
            (["k=a n=1,k=b n=1", "k=a n=1,k=b n=2"], (Violated, 0)),
            (["k=a n=2,k=b n=2", "k=a n=2,k=b n=3"], (Violated, 0)),
            (["k=a n=1,k=b n=0", "k=a n=1,k=b n=1"], (Violated, 0)),
        ] {
            assert_eq!(judge(versions, "o=e-1", &[fault()]), expected, "{versions:?}");
        }
    }
}
