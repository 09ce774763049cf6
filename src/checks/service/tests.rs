//! Comparisons of small tables with known results.

use std::cmp::Ordering;

use super::changes::RowChange;
use super::*;
use crate::checks::Finding;
use crate::checks::FindingResult::{Holds, Indeterminate, Violated};
use crate::evidence::event::PlannedEvent;
use crate::evidence::event::table::Row;
use crate::names::event_id::event_id;

/// A table from rows such as `id=1 order=e-0001`, separated by commas. The first column is its key.
pub(super) fn table(name: &str, rows: &str) -> Table {
    let pairs = |row: &str| -> Vec<(String, String)> {
        let pairs = row.split_whitespace().filter_map(|pair| pair.split_once('='));
        pairs.map(|(column, value)| (column.to_owned(), value.to_owned())).collect()
    };
    let columns: Vec<String> = pairs(rows).into_iter().map(|(column, _)| column).collect();
    let parse_row = |row| Row {
        events: pairs(row)
            .into_iter()
            .map(|(_, value)| value)
            .filter(|value| value.starts_with("e-"))
            .collect(),
        values: pairs(row).into_iter().collect(),
        ..Row::default()
    };
    let rows: Vec<Row> = rows.split_terminator(',').map(parse_row).collect();
    let name = name.to_owned();
    let writes = rows.len() as u64;
    let primary_key = columns.iter().take(1).cloned().collect();
    Table { name, columns, primary_key, writes, rows: Some(rows), ..Table::default() }
}

fn history(tables: &[Table]) -> History {
    history_from(tables, None, &[])
}

pub(super) fn history_from(
    tables: &[Table],
    began_ms: Option<i64>,
    extra_events: &[Event],
) -> History {
    let done = |step| Event::Settle { step, done: true, detail: String::new() };
    let mut events = vec![Event::Unit {
        version: 1,
        unit: String::new(),
        run: String::new(),
        seed: 0,
        began_ms,
    }];
    events.extend(tables.iter().cloned().map(Event::Table));
    events.extend_from_slice(extra_events);
    events.extend([done(SettleStep::Expected), done(SettleStep::FinalReads)]);
    events.push(Event::Sealed { records: events.len() as u64 });
    History::from_timed((0..).zip(events))
}

pub(super) fn planned_event(ordinal: u32, key: u32, amount: Option<i64>) -> Event {
    Event::Planned(PlannedEvent {
        event: event_id(ordinal),
        key: format!("k-{key}"),
        payload_sha256: String::new(),
        properties: Default::default(),
        poison: false,
        marked: false,
        amount,
    })
}

pub(super) fn planned_seventh_event() -> Event {
    planned_event(7, 2, Some(201))
}

fn compare(spec: &StateSpec, runs: [&[Table]; 3], is_ordered: bool) -> Finding {
    let [run, first, second] = runs.map(history);
    spec.compare(&run, [&first, &second], is_ordered, SettingNames::KEYS).0
}

/// Compares one table with the default options. The run comes first, then its references.
fn compare_rows(versions: [&str; 3], is_ordered: bool) -> Finding {
    let [run, first, second] = versions.map(|rows| [table("t", rows)]);
    compare(&StateSpec::default(), [&run, &first, &second], is_ordered)
}

#[test]
fn rows_are_compared_without_the_columns_that_vary() {
    let first = "id=1 o=e-1 n=5 at=a,id=2 o=e-2 at=b";
    let second = "id=8 o=e-1 n=5 at=c,id=9 o=e-2 at=d";
    for (run, result, message) in [
        ("id=4 o=e-2 at=x,id=6 o=e-1 n=5 at=y", Holds, "ignored: t.at, t.id"),
        ("id=1 o=e-1 n=5 at=x", Violated, "t has 0 rows with {o=e-2}, expected 1"),
        ("id=1 o=e-2 at=x,id=2 o=e-2 at=x", Violated, "t has 2 rows with {o=e-2}, expected 1"),
        ("id=1 o=e-1 n=7 at=x,id=2 o=e-2 at=y", Violated, "t.n for e-1 is 7, expected 5"),
        ("id=1 o=e-1 n=5,id=2 o=e-2 at=y", Violated, "t.at for e-1 is NULL"),
    ] {
        let finding = compare_rows([run, first, second], true);
        assert!(finding.result == result && finding.observed.contains(message), "{finding:?}");
    }
}

#[test]
fn changes_list_the_differing_rows_of_each_table() {
    let run = |payments, totals, errors| {
        history(&[table("payments", payments), table("totals", totals), table("errors", errors)])
    };
    let first = run("id=1 o=e-1", "k=1 sum=5", "");
    let second = run("id=8 o=e-1", "k=1 sum=5", "");
    let actual = run("id=3 o=e-1,id=4 o=e-1", "k=1 sum=10", "o=e-1");
    let changes = StateSpec::default().changes(&actual, [&first, &second], true);
    let [payments, totals, errors] = changes.tables.as_slice() else { panic!("{changes:?}") };
    let copies = |expected, actual| RowChange::Count {
        fields: vec![String::from("o=e-1")],
        events: BTreeSet::from([String::from("e-1")]),
        differing: Vec::new(),
        expected,
        actual,
    };
    let sum = RowChange::Value {
        key: String::from("1"),
        column: String::from("sum"),
        expected: String::from("5"),
        actual: String::from("10"),
        off_by_event: None,
        owners: BTreeSet::new(),
    };
    assert_eq!(payments.rows, [copies(1, 2)]);
    assert_eq!(totals.rows, [sum]);
    assert_eq!(errors.rows, [copies(0, 1)]);
    assert_eq!([payments.writes, totals.writes], [Ordering::Greater, Ordering::Equal]);
    assert!(payments.is_written_without_faults && !errors.is_written_without_faults);
    assert_eq!(changes.ignored, [(String::from("payments.id"), baseline::IgnoreReason::Generated)]);
}

#[test]
fn a_changed_row_without_a_key_is_not_called_a_loss() {
    let keyless = |rows| Table { primary_key: Vec::new(), ..table("totals", rows) };
    let mut expected = keyless("k=a sum=331,k=b sum=5");
    expected.rows.as_mut().expect("rows")[0].owners.insert(String::from("e-0007"));
    let reference = history(&[expected]);
    for (rows, lost) in [("k=a sum=532,k=b sum=5", vec![]), ("k=b sum=5", vec!["e-0007"])] {
        let run = history(&[keyless(rows)]);
        let (finding, events) =
            StateSpec::default().compare(&run, [&reference; 2], true, SettingNames::FLAGS);
        assert_eq!(finding.result, Violated);
        assert_eq!(Vec::from_iter(events.lost), lost);
    }
}

#[test]
fn an_empty_or_unstable_reference_is_indeterminate() {
    let [none, one, two] = ["", "o=e-1", "o=e-1,o=e-1"].map(|rows| [table("t", rows)]);
    let spec = StateSpec::default();
    assert_eq!(compare(&spec, [&none, &none, &none], true).result, Indeterminate);
    assert_eq!(compare(&spec, [&one, &one, &two], true).result, Indeterminate);
    let misspelled = StateSpec { ignore: vec!["t.other".into()], ..spec };
    assert_eq!(compare(&misspelled, [&one, &one, &one], true).result, Indeterminate);
}

#[test]
fn only_named_tables_are_judged() {
    let reference = [table("t", "o=e-1"), table("log", "o=e-1")];
    let run = [table("t", "o=e-1"), table("log", "o=e-1,o=e-1")];
    let with = |spec| compare(&spec, [&run, &reference, &reference], true);
    assert_eq!(with(StateSpec::default()).result, Violated);
    assert_eq!(with(StateSpec { ignore: vec!["LOG".into()], ..Default::default() }).result, Holds);
    let named = with(StateSpec { tables: vec!["public.\"t\".o".into()], ..Default::default() });
    assert!(named.result == Holds && named.observed.contains("warning: log"), "{named:?}");
}

#[test]
fn reordering_fails_only_if_the_broker_guarantees_order() {
    let versions = ["k=1 last=e-1", "k=1 last=e-2", "k=1 last=e-2"];
    assert_eq!(compare_rows(versions, true).result, Violated);
    assert_eq!(compare_rows(versions, false).result, Indeterminate);
}

#[test]
fn topics_are_at_least_once_and_a_dead_letter_is_not_lost() {
    let run = |out, dlq| {
        let out = Table { kind: TableKind::Output, ..table("out", out) };
        [out, Table { kind: TableKind::Dlq, ..table("DLQ", dlq) }]
    };
    let reference = run("e=e-1,e=e-2", "");
    for (topics, result) in [
        (run("e=e-1,e=e-2,e=e-2", ""), Holds),
        (run("e=e-1,e=e-1", ""), Violated),
        (run("e=e-1", "e=e-2"), Indeterminate),
        (run("", "e=e-2"), Violated),
    ] {
        let finding = compare(&StateSpec::default(), [&topics, &reference, &reference], true);
        assert_eq!(finding.result, result, "{finding:?}");
    }
}

#[test]
fn a_varying_column_hides_neither_another_column_nor_a_missing_value() {
    for runs in [
        ["k=1 last=e-1 sum=9", "k=1 last=e-1 sum=5", "k=1 last=e-2 sum=5"],
        ["k=1,k=2", "k=1 at=a,k=2", "k=1 at=b,k=2"],
    ] {
        assert_eq!(compare_rows(runs, true).result, Violated, "{runs:?}");
    }
}

/// Three runs start at 1,800,000,000 s, and 100 and 200 s later. The first two write once.
fn compare_timed(spec: &StateSpec, [first, second, run]: [&str; 3], writes: u64) -> Finding {
    let started = |rows, delay_s: i64, writes| {
        let table = Table { writes, ..table("t", rows) };
        history_from(&[table], Some((1_800_000_000 + delay_s) * 1000), &[])
    };
    let references = [&started(first, 0, 1), &started(second, 100, 1)];
    spec.compare(&started(run, 200, writes), references, true, SettingNames::KEYS).0
}

#[test]
fn a_time_that_a_fault_moved_is_a_difference() {
    let spec = StateSpec::default();
    let first = "k=1 until=1802592000";
    let second = "k=1 until=1802592100";
    let same = compare_timed(&spec, [first, second, "k=1 until=1802592200"], 2);
    assert_eq!(same.result, Holds, "{same:?}");
    assert!(same.observed.ends_with("compared as times: t.until"), "{same:?}");
    let extended = "k=1 until=1805184200";
    let moved = compare_timed(&spec, [first, second, extended], 2);
    assert_eq!(moved.result, Violated, "{moved:?}");
    assert!(moved.observed.contains("t.until for 1 is 1805184200, expected about"), "{moved:?}");
    let with_usual_writes = compare_timed(&spec, [first, second, extended], 1);
    assert_eq!(with_usual_writes.result, Violated, "{with_usual_writes:?}");
    let ignoring = StateSpec { ignore: vec!["t.until".into()], ..spec };
    assert_eq!(compare_timed(&ignoring, [first, second, extended], 2).result, Holds);
}

#[test]
fn a_time_that_varies_without_faults_is_ignored() {
    let random = ["k=1 until=1802592000", "k=1 until=1802599999", "k=1 until=1805184200"];
    let finding = compare_timed(&StateSpec::default(), random, 2);
    assert_eq!(finding.result, Holds, "{finding:?}");
    assert!(finding.observed.ends_with("ignored: t.until"), "{finding:?}");
}

#[test]
fn a_missing_row_is_undecided_only_while_a_polled_job_can_still_write_it() {
    let run = |payments, jobs, events: &[Event]| {
        let tables = [table("payments", payments), table("jobs", jobs)];
        history_from(&tables, Some(1_800_000_000_000), events)
    };
    let reference =
        run("o=e-1,o=e-2", "o=e-1 done=t at=1800000000,o=e-2 done=t at=1800000000", &[]);
    let polling = &[Event::StillPolling { quiet_s: 80 }][..];
    for (jobs, events, result) in [
        ("o=e-1 done=t at=1800000000,o=e-2 done=f at=1800000000", polling, Indeterminate),
        ("o=e-1 done=t at=1800000000,o=e-2 done=f at=1800000000", &[], Violated),
        ("o=e-1 done=t at=1800000000,o=e-2 done=t at=1800000000", polling, Violated),
        ("o=e-1 done=t at=1800000000,o=e-2 done=f", polling, Violated),
        ("o=e-1 done=f at=1800000000", polling, Violated),
    ] {
        let actual = run("o=e-1", jobs, events);
        let finding =
            StateSpec::default().compare(&actual, [&reference; 2], true, SettingNames::FLAGS).0;
        assert_eq!(finding.result, result, "{jobs}: {finding:?}");
        let advice = match result {
            Indeterminate => "set `--settle` above its longest lease, and to at least 80",
            _ => "raise `--settle`",
        };
        let has_advice = finding.observed.contains(advice);
        assert_eq!(has_advice, !events.is_empty(), "{finding:?}");
    }
}

#[test]
fn a_cache_is_judged_only_if_it_is_named_and_markers_alone_prove_nothing() {
    let state = |purpose, cached| {
        let cache = Table { purpose: Some(Purpose::Cache), ..table("cache", cached) };
        [Table { purpose, ..table("orders", "o=e-1") }, cache]
    };
    let named = StateSpec { tables: vec![String::from("cache")], ..StateSpec::default() };
    for (spec, purpose, result, message) in [
        (StateSpec::default(), None, Holds, "caveat: cache was not judged"),
        (StateSpec::default(), Some(Purpose::Marker), Indeterminate, "cache was not judged"),
        (named, None, Violated, "cache has 0 rows"),
    ] {
        let reference = state(purpose, "k=1");
        let finding = compare(&spec, [&state(purpose, ""), &reference, &reference], true);
        assert!(finding.result == result && finding.observed.contains(message), "{finding:?}");
    }
}

#[test]
fn a_bad_message_in_the_dlq_is_not_a_valid_event_that_needs_a_redrive() {
    let tables = [table("payments", "o=e-0001")];
    let redriven = Event::Redriven { events: vec!["e-0001".into(), "e-0007".into()] };
    let run = history_from(&tables, None, &[planned_seventh_event(), redriven]);
    let reference = history(&tables);
    let spec = StateSpec { bad_message_before: Some(1), ..StateSpec::default() };
    let changes = spec.changes(&run, [&reference; 2], true);
    assert_eq!(Vec::from_iter(changes.dead_lettered), ["e-0001"]);
    let finding = spec.compare(&run, [&reference; 2], true, SettingNames::KEYS).0;
    assert!(finding.observed.contains("warning: e-0001 went to the DLQ"), "{finding:?}");
}
