//! Finds the effects for which a run may have ended too soon: rows, messages and HTTP calls. The
//! evidence is their timing in the other runs.

use std::collections::BTreeSet;
use std::time::Duration;

use super::attempts::has_fault;
use super::questions::Question;
use super::rules::{Case, OpenTable};
use super::{Histories, StateSpec, check_ins, footprints};
use crate::checks::completion::limits::{BRIEF_REST, PAUSE_PERCENT};
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind, events_in};
use crate::evidence::event::{CommittedWrite, Event};
use crate::names::interaction::{Interaction, Operation};

/// Reads when a run wrote a table. `None` if those writes cannot count as late.
type WriteTimes = fn(&History, &Table) -> Option<Vec<u64>>;

/// `None` unless late effects can explain every open table. Only a new run can use the answer.
pub(super) fn questions(case: &Case<'_>) -> Option<BTreeSet<Question>> {
    let spec = case.spec;
    // A negative control lacks its event for good.
    let histories = case.facts.finished.filter(|_| spec.withheld.is_none())?.histories;
    let mut questions = BTreeSet::new();
    for OpenTable { versions, .. } in case.open_tables {
        if let Some(delay) = spec.unawaited_delay(versions, histories, effect_times) {
            let settle_s = (delay * PAUSE_PERCENT / 100).as_secs();
            questions.insert(Question::LateWrites { table: versions[0].label(), settle_s });
        } else {
            // An outbox gets its rows at once, but differs until the late relay marks them.
            spec.unawaited_delay(versions, histories, mark_times)?;
        }
    }
    (!questions.is_empty()).then_some(questions)
}

impl StateSpec {
    /// The delay or period of a table's writes, if the run with the fewest ended sooner.
    fn unawaited_delay(
        &self,
        versions: &[Table; 3],
        histories: Histories<'_>,
        write_times: WriteTimes,
    ) -> Option<Duration> {
        let [run, first, second] = versions;
        let timing = |history, table| Timing::of(history, table, write_times(history, table)?);
        let timings = [
            timing(histories.run, run)?,
            timing(histories.first, first)?,
            timing(histories.second, second)?,
        ];
        let [run, references @ ..] = &timings;
        let [actual, expected] = [versions[0].writes, versions[1].writes];
        // A probe counts only its rows.
        let may_lack_writes = actual != expected || versions[0].kind == TableKind::Probe;
        // A handler that skips the first events also begins late, but writes right after its input.
        let fault_free = if has_fault(histories.run) { &references[..] } else { &timings[..] };
        let may_be_deferred = expected == 0 || fault_free.iter().any(Timing::has_deferred_write);
        if !may_lack_writes || !may_be_deferred {
            return None;
        }
        let behind = if actual <= expected { run } else { &references[0] };
        // Writes of unknown time may have been prompt, and a fault may have lost the others.
        let may_be_prompt = actual > 0 && run.writes_us.is_empty() && has_fault(histories.run);
        let delay = timings.iter().filter_map(Timing::first_delay).min();
        let missed_delay = delay.filter(|delay| behind.final_wait < *delay && !may_be_prompt);
        let period = references.iter().filter_map(Timing::period).min();
        let missed_period = period.filter(|period| behind.final_rest < *period);
        missed_delay.max(missed_period).filter(|missed| *missed > self.settle_time())
    }
}

/// `None` if the rows name only the events that a fault hit, because a timer would serve any event.
fn effect_times(history: &History, table: &Table) -> Option<Vec<u64>> {
    let named = events_in([table].into_iter());
    let affected = history.affected_events();
    if !named.is_empty() && named.iter().all(|event| affected.contains_key(*event)) {
        return None;
    }
    let label = table.label();
    let mut times_us = Vec::new();
    for record in history.records() {
        match (table.kind, &record.event) {
            (TableKind::Database, Event::Committed(write))
                if !commands(write, &label).is_empty() =>
            {
                times_us.push(write.committed_us);
            }
            (TableKind::Http, Event::HttpCall(call))
                if call.is_effect && call.endpoint == table.name =>
            {
                times_us.push(record.at_us);
            }
            (TableKind::Output, Event::Interacted(seen))
                if seen.requests > 0 && publishes_to(&seen.interaction, table) =>
            {
                times_us.extend_from_slice(&seen.first_times_us);
                times_us.push(seen.last_us);
            }
            _ => {}
        }
    }
    if times_us.is_empty() {
        times_us = footprint_times(history, &label);
    }
    Some(times_us)
}

/// For a table that no request names, such as a probe: the earliest that each step of a serial run
/// can have finished its writes.
fn footprint_times(history: &History, label: &str) -> Vec<u64> {
    let inputs_us = input_times(history);
    let steps = footprints::of(history);
    let with_writes = steps.filter(|step| step.tables.iter().any(|table| table.label == label));
    let times_us = with_writes.filter_map(|step| {
        let input_us = inputs_us.iter().find(|input_us| **input_us >= step.began_us)?;
        Some(step.ended_us.min(input_us.saturating_add(step.longest_pause_us)))
    });
    times_us.collect()
}

/// When rows were updated or deleted.
fn mark_times(history: &History, table: &Table) -> Option<Vec<u64>> {
    let label = table.label();
    let times_us = history.committed_writes().filter_map(|write| {
        let is_mark = commands(write, &label).iter().any(|command| *command != "INSERT");
        is_mark.then_some(write.committed_us)
    });
    (table.kind == TableKind::Database).then(|| times_us.collect())
}

fn input_times(history: &History) -> Vec<u64> {
    let is_input = |event: &Event| matches!(event, Event::Delivered { .. } | Event::RequestSent(_));
    let inputs = history.records().iter().filter(|record| is_input(&record.event));
    inputs.map(|record| record.at_us).collect()
}

/// The commands with which a transaction changed a table.
fn commands<'a>(write: &'a CommittedWrite, label: &str) -> Vec<&'a str> {
    let changes = write.commands_and_tables();
    changes.filter(|(_, name)| *name == label).map(|(command, _)| command).collect()
}

/// An interaction lacks the Pulsar namespace that an output may have.
fn publishes_to(request: &Interaction, output: &Table) -> bool {
    let mut topics = output.aliases.iter().filter_map(|topic| topic.rsplit('/').next());
    request.operation == Operation::Publish && topics.any(|topic| topic == request.object)
}

/// When a service got its messages and requests, and when it wrote one table.
struct Timing {
    inputs_us: Vec<u64>,
    /// In ascending order.
    writes_us: Vec<u64>,
    /// From the last input until the service counted as finished.
    final_wait: Duration,
    /// The part of that after the last write, fault and restart. Each can leave work for a timer.
    final_rest: Duration,
}

impl Timing {
    /// `None` if a time is unknown.
    fn of(history: &History, table: &Table, mut writes_us: Vec<u64>) -> Option<Self> {
        writes_us.sort_unstable();
        let inputs_us = input_times(history);
        let end_us = history.end_of_work_us()?;
        let disruptions = history.records().iter().filter(|record| {
            let is_disruption = matches!(
                record.event,
                Event::Intercepted { .. } | Event::Fault(_) | Event::WorkerStarted { .. }
            );
            is_disruption && record.at_us <= end_us
        });
        // The last write of a heartbeat is always recent, and leaves no work.
        let has_heartbeat = check_ins::has_heartbeat(history, &table.label());
        let last_write_us = writes_us.last().copied().filter(|_| !has_heartbeat);
        let active_us = disruptions.map(|record| record.at_us).chain(last_write_us);
        let final_wait = elapsed(*inputs_us.last()?, end_us);
        let final_rest = final_wait.min(elapsed(active_us.max().unwrap_or(0), end_us));
        Some(Self { inputs_us, writes_us, final_wait, final_rest })
    }

    fn first_delay(&self) -> Option<Duration> {
        Some(elapsed(*self.inputs_us.first()?, *self.writes_us.first()?))
    }

    /// The shortest interval between groups of writes, if it recurs. A timer's first write can
    /// follow an input at once, so its delay does not show the period.
    fn period(&self) -> Option<Duration> {
        let groups = self.writes_us.chunk_by(|left, right| elapsed(*left, *right) <= BRIEF_REST);
        let starts_us = Vec::from_iter(groups.map(|group| group[0]));
        let intervals = starts_us.windows(2).map(|pair| elapsed(pair[0], pair[1]));
        let shortest = intervals.clone().min()?;
        let similar = intervals.filter(|interval| *interval <= shortest + BRIEF_REST);
        (similar.count() > 1).then_some(shortest)
    }

    /// A request is recorded with its response, and so just after its own writes.
    fn has_deferred_write(&self) -> bool {
        self.writes_us.iter().any(|write_us| {
            let mut gaps_us = self.inputs_us.iter().map(|input_us| input_us.abs_diff(*write_us));
            gaps_us.all(|gap_us| Duration::from_micros(gap_us) > BRIEF_REST)
        })
    }
}

fn elapsed(from_us: u64, to_us: u64) -> Duration {
    Duration::from_micros(to_us.saturating_sub(from_us))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::tests::table;
    use super::super::undeclared_dlq::tests::ask;
    use super::*;
    use crate::evidence::event::table::TableKind::{Database, Http, Output, Probe};

    const SECOND_US: u64 = 1_000_000;

    /// A record, with its time in seconds.
    type Timed = (u64, Value);

    fn delivery(at_s: u64) -> Timed {
        let process = json!({"worker": "consumer", "incarnation": 1});
        (at_s, json!({"delivered": {"event": "e-1", "process": process}}))
    }

    fn commit(at_s: u64, event: &str, change: &str) -> Timed {
        let write = json!({"event": event, "committed_us": at_s * SECOND_US, "changes": [change]});
        (at_s, json!({"committed": write}))
    }

    fn effect(kind: TableKind, at_s: u64) -> Timed {
        let at_us = at_s * SECOND_US;
        let event = match kind {
            Database => return commit(at_s, "", "INSERT out"),
            Http => json!({"http_call": {
                "endpoint": "out", "method": "POST", "events": [], "is_write": true,
                "status": 200, "is_effect": true,
            }}),
            Output => json!({"interacted": {
                "interaction": {
                    "worker": "consumer", "dependency": "broker", "operation": "publish",
                    "object": "out",
                },
                "requests": 1, "has_ids": true, "requests_by_event": {"e-1": 1},
                "first_times_us": [at_us], "last_us": at_us,
            }}),
            _ => json!({"footprint": {
                "event": "e-1", "began_us": 0, "ended_us": at_us, "longest_pause_us": at_us,
                "tables": [{"label": "out", "kind": kind, "writes": 1}],
            }}),
        };
        (at_s, event)
    }

    /// One delivery at the start, and a row without an id for each of `writes_s`.
    fn run(kind: TableKind, writes_s: &[u64], end_s: u64, others: &[Timed]) -> History {
        let rows = Vec::from_iter((0..writes_s.len()).map(|index| format!("key=k{index} n=5")));
        let aliases = vec![String::from("public/default/out")];
        let out = Table { kind, aliases, ..table("out", &rows.join(" ,")) };
        let unit = json!({"unit": {"version": 1, "unit": "", "run": "", "seed": 0}});
        let mut records = vec![(0, unit), delivery(0)];
        records.extend(writes_s.iter().map(|at_s| effect(kind, *at_s)));
        records.extend_from_slice(others);
        records.sort_by_key(|(at_s, _)| *at_s);
        records.extend([table("inbox", "o=e-1"), out].map(|one| (end_s, json!({"table": one}))));
        for step in ["expected", "final_reads"] {
            records.push((end_s, json!({"settle": {"step": step, "done": true, "detail": ""}})));
        }
        let seal = json!({"sealed": {"records": records.len()}});
        records.push((end_s, seal));
        History::from_timed(records.into_iter().map(|(at_s, event)| (at_s * SECOND_US, event)))
    }

    fn asked() -> [Question; 1] {
        [Question::LateWrites { table: String::from("out"), settle_s: 15 }]
    }

    #[test]
    fn a_late_effect_is_a_question_only_if_a_run_ended_too_soon_for_it() {
        for kind in [Database, Output, Http, Probe] {
            let late = run(kind, &[10], 16, &[]);
            let short = run(kind, &[], 6, &[]);
            assert_eq!(ask(&short, &late), asked(), "{kind:?}");
            assert!(ask(&run(kind, &[], 15, &[]), &late).is_empty(), "{kind:?}");
            assert!(ask(&short, &run(kind, &[2], 8, &[])).is_empty(), "{kind:?}");
        }
        assert_eq!(ask(&run(Database, &[10], 16, &[]), &run(Database, &[], 6, &[])), asked());
    }

    #[test]
    fn a_burst_shows_a_delay_that_further_inputs_hide_in_the_serial_runs() {
        let serial = run(Http, &[10], 12, &[delivery(10)]);
        assert_eq!(ask(&run(Http, &[10, 10], 16, &[]), &serial), asked());
    }

    #[test]
    fn a_tick_that_changed_nothing_does_not_excuse_a_difference() {
        let footprint = effect(Probe, 2);
        let serial = run(Database, &[2, 12, 22], 38, &[footprint]);
        assert_eq!(ask(&run(Database, &[2, 12], 17, &[]), &serial), asked());
        let heartbeat = [(12, json!({"heartbeat": {"table": "out"}}))];
        assert!(ask(&run(Database, &[2, 12], 17, &heartbeat), &serial).is_empty());
    }

    #[test]
    fn a_prompt_service_fails_even_if_its_inputs_are_far_apart() {
        for kind in [Database, Output, Http, Probe] {
            let serial = run(kind, &[10, 20, 30], 31, &[10, 20, 30].map(delivery));
            assert!(ask(&run(kind, &[], 6, &[]), &serial).is_empty(), "{kind:?}");
            assert!(ask(&run(kind, &[0; 4], 6, &[]), &serial).is_empty(), "{kind:?}");
        }
    }

    #[test]
    fn a_relay_with_a_long_period_explains_its_outbox_but_no_other_table() {
        let relay = |polls_s: &[u64], end_s: u64, payments: &str| {
            let pending = if polls_s.len() < 3 { "o=e-1" } else { "" };
            let outbox = Table { writes: 3 + polls_s.len() as u64, ..table("outbox", pending) };
            let tables = [outbox, table("payments", payments)];
            let mut records = vec![commit(0, "e-1", "INSERT outbox")];
            records.extend(polls_s.iter().map(|at_s| commit(*at_s, "e-1", "DELETE outbox")));
            records.extend(tables.map(|one| (end_s, json!({"table": one}))));
            run(Output, polls_s, end_s, &records)
        };
        let serial = relay(&[2, 12, 22], 28, "o=e-1");
        let short = relay(&[2], 8, "o=e-1");
        assert_eq!(ask(&short, &serial), asked());
        assert!(ask(&relay(&[2], 17, "o=e-1"), &serial).is_empty());
        assert!(ask(&relay(&[2], 8, ""), &serial).is_empty());
        assert!(ask(&short, &relay(&[2, 12, 30], 36, "o=e-1")).is_empty());
    }
}
