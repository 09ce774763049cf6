//! Bursts of services that batch, correctly or not. Events 1 and 3 have one key, and 2 another.

use std::collections::BTreeMap;

use super::super::tests::{history_from, planned_event, table};
use super::super::text_shapes;
use super::super::totals::add_totals;
use super::*;
use crate::checks::FindingResult::{self, Holds, Violated};
use crate::evidence::event::Event;
use crate::evidence::event::footprint::Footprint;
use crate::evidence::secrets::is_generated;
use crate::names::setting_names::SettingNames;

const PAYMENTS: &str = "o=e-0001 by=1,o=e-0002 by=2,o=e-0003 by=3";

/// `by=13` stands for the owners `e-0001` and `e-0003`.
fn owned(name: &str, rows: &str) -> Table {
    let mut table = table(name, rows);
    for row in table.rows.iter_mut().flatten() {
        let digits = row.values.remove("by").unwrap_or_default();
        row.owners = digits.chars().map(|digit| format!("e-000{digit}")).collect();
    }
    table
}

fn history(tables: &[Table]) -> History {
    let planned = [(1, 1), (2, 2), (3, 1)]
        .map(|(ordinal, key)| planned_event(ordinal, key, Some(100 + i64::from(ordinal))));
    let mut tables = [tables, &[owned("payments", PAYMENTS)]].concat();
    add_totals(&mut tables);
    let footprints = (1..=3).map(|ordinal| {
        Event::Footprint(Footprint { event: format!("e-000{ordinal}"), ..Footprint::default() })
    });
    history_from(&tables, None, &Vec::from_iter(planned.into_iter().chain(footprints)))
}

/// The result of a run, after a serial run and a burst.
fn judge([serial, burst, run]: [Table; 3]) -> FindingResult {
    let [serial, burst, run] = [serial, burst, run].map(|table| history(&[table]));
    let spec = StateSpec::default().learn_from(&Burst::of(&burst, [&serial; 2], true));
    spec.compare(&run, [&serial; 2], true, SettingNames::KEYS).0.result
}

fn judge_burst(serial: &str, burst: &str) -> FindingResult {
    let tables = [serial, burst, burst].map(|rows| owned("t", rows));
    let result = judge(tables.clone());
    assert_eq!(judge(with_labels(tables)), result, "with labels: {burst}");
    result
}

/// The tables as a run with samples discloses them. These labels have a small number.
fn with_labels(mut tables: [Table; 3]) -> [Table; 3] {
    let mut labels: BTreeMap<String, String> = BTreeMap::new();
    for row in tables.iter_mut().flat_map(Table::stored_rows_mut) {
        for value in row.values.values_mut() {
            if value.parse::<f64>().is_err() && !is_generated(value) {
                let next = format!("<sample {}: c>", labels.len());
                *value = labels.entry(value.clone()).or_insert(next).clone();
            }
        }
    }
    let originals = labels.iter().map(|(value, label)| (label.as_str(), value.as_str()));
    tables[1].shapes = Some(Box::new(text_shapes::describe(&originals.collect(), 3)));
    tables
}

fn with_column(values: [&str; 3]) -> String {
    (1..=3).zip(values).map(|(n, value)| format!("o=e-000{n} c={value} by={n},")).collect()
}

#[test]
fn a_column_may_label_a_batch_but_not_hold_the_data_of_another_event() {
    for (serial, burst, result) in [
        (["1", "2", "3"], ["1", "1", "1"], Holds),
        (["1", "1", "1"], ["3", "3", "3"], Holds),
        (["p0-0", "p0-1", "p0-2"], ["p0-0", "p0-1", "p0-1"], Holds),
        (["e-0001", "e-0002", "e-0003"], ["e-0001"; 3], Holds),
        (["e-0001", "e-0002", "e-0003"], ["e-0003"; 3], Violated),
        (["101", "102", "103"], ["103"; 3], Violated),
        (["k-1", "k-2", "k-1"], ["k-1"; 3], Violated),
        (["1", "2", "1"], ["1"; 3], Violated),
        (["1"; 3], ["0"; 3], Violated),
        (["paid"; 3], ["failed"; 3], Violated),
    ] {
        assert_eq!(judge_burst(&with_column(serial), &with_column(burst)), result, "{burst:?}");
    }
}

#[test]
fn a_key_must_end_in_the_same_state_but_any_key_may_come_last() {
    for (serial, burst, result) in [
        ("k=k-1 sum=204 by=13", "k=k-1 sum=103", Violated),
        ("k=k-1 n=2 by=13", "k=k-1 n=1", Violated),
        ("k=k-1 last=e-0003 by=13", "k=k-1 last=e-0001", Violated),
        ("k=all last=e-0003 by=123", "k=all last=e-0002", Holds),
        ("k=all last=103 by=123", "k=all last=102", Holds),
        ("k=all sum=306 by=123", "k=all sum=102", Violated),
        ("k=all n=3 by=123", "k=all n=2", Violated),
    ] {
        assert_eq!(judge_burst(serial, burst), result, "{burst}");
    }
}

#[test]
fn merged_rows_are_compared_by_their_sums() {
    let serial = "w=a c=k-1 sum=101 by=1,w=b c=k-2 sum=102 by=2,w=c c=k-1 sum=103 by=3";
    let burst = "w=a c=k-1 sum=204,w=b c=k-2 sum=102";
    for (run, result) in [
        ("w=x c=k-1 sum=204,w=y c=k-2 sum=102", Holds),
        (serial, Holds),
        ("w=a c=k-1 sum=307,w=b c=k-2 sum=102", Violated),
        ("w=a c=k-1 sum=102,w=b c=k-2 sum=204", Violated),
    ] {
        assert_eq!(judge([serial, burst, run].map(|rows| owned("t", rows))), result, "{run}");
    }
}

#[test]
fn missing_rows_are_lost_unless_they_describe_only_batches() {
    for (serial, burst, result) in [
        ("first=0 by=1,first=1 by=2,first=2 by=3", "first=0", Holds),
        ("c=101 by=1,c=102 by=2,c=103 by=3", "c=103", Violated),
        ("c=k-1 by=1,c=k-2 by=2,c=k-1 by=3", "c=k-1", Violated),
        ("o=e-0001 tip=0,o=e-0002 tip=0,o=e-0003 tip=5", "o=e-0003 tip=5", Violated),
    ] {
        assert_eq!(judge_burst(serial, burst), result, "{serial}");
    }
}

#[test]
fn a_topic_may_skip_only_messages_that_a_later_one_of_their_key_replaces() {
    let serial = "key=k-1 value=a,key=k-2 value=b,key=k-1 value=c";
    for (burst, result) in [
        ("key=k-2 value=b,key=k-1 value=c", Holds),
        ("key=k-2 value=b,key=k-1 value=a", Violated),
        ("key=k-1 value=c", Violated),
    ] {
        let topic = |messages| Table {
            kind: TableKind::Output,
            primary_key: Vec::new(),
            ..owned("t", messages)
        };
        assert_eq!(judge([serial, burst, burst].map(topic)), result, "{burst}");
    }
}

#[test]
fn a_row_without_an_id_names_the_event_that_wrote_it() {
    let serial = history(&[owned("children", "cents=101 by=1,cents=102 by=2")]);
    let run = history(&[owned("children", "cents=101,cents=101")]);
    let (_, events) = StateSpec::default().compare(&run, [&serial; 2], true, SettingNames::KEYS);
    assert_eq!(Vec::from_iter(events.duplicated), ["e-0001"]);
    assert_eq!(Vec::from_iter(events.lost), ["e-0002"]);
}

/// The result of a run without the columns in question, and those columns.
fn ask(spec: &StateSpec, runs: [Vec<Table>; 3]) -> (FindingResult, String) {
    let [serial, burst, run] = runs.map(|mut tables| {
        snapshots::sort_by_insertion(&mut tables);
        history(&tables)
    });
    let spec = spec.learn_from(&Burst::of(&burst, [&serial; 2], true));
    let (finding, attribution) = spec.compare(&run, [&serial; 2], true, SettingNames::KEYS);
    let columns = attribution.assumed_questions.iter().filter_map(Question::ignored_column);
    (finding.result, Vec::from_iter(columns.cloned()).join(","))
}

#[test]
fn a_column_that_counts_writes_is_a_question_and_hides_no_wrong_sum() {
    for (serial, burst, result, asked) in [
        ("k=k-1 sum=204 v=2 by=13", "k=k-1 sum=204 v=1", Holds, "t.v"),
        ("k=k-1 sum=204 v=2 by=13", "k=k-1 sum=103 v=1", Violated, "t.v"),
        ("k=k-1 sum=204 v=2 by=13", "k=k-1 sum=204 v=3", Violated, ""),
        ("k=k-1 n=2 by=13", "k=k-1 n=1", Violated, ""),
    ] {
        let runs = [(serial, 2), (burst, 1), (burst, 1)]
            .map(|(rows, writes)| vec![Table { writes, ..owned("t", rows) }]);
        assert_eq!(ask(&StateSpec::default(), runs), (result, asked.to_owned()), "{burst}");
    }
}

#[test]
fn versioned_snapshots_are_compared_by_the_last_one_of_each_key() {
    let serial = "id=10 p=a sum=9 v=2 s=sent,id=8 p=a sum=5 v=1 s=sent,id=9 p=b sum=7 v=1 s=sent";
    let burst = "id=1 p=a sum=9 v=1 s=sent,id=2 p=b sum=7 v=1 s=sent";
    let published = |rows: &str| {
        vec![owned("t", rows), Table { kind: TableKind::Output, ..owned("out", "key=a") }]
    };
    let mut spec = StateSpec { ignore: vec![String::from("t.id")], ..StateSpec::default() };
    let unpublished = [serial, burst, burst].map(|rows| vec![owned("t", rows)]);
    assert_eq!(ask(&spec, unpublished), (Violated, String::new()));
    let stale = "id=1 p=a sum=5 v=1 s=sent,id=2 p=b sum=7 v=1 s=sent";
    assert_eq!(ask(&spec, [serial, stale, stale].map(published)), (Violated, String::new()));
    for asked in ["t.v", ""] {
        for (run, result) in [
            (burst.to_owned(), Holds),
            (format!("{burst},id=0 p=a sum=4 v=0 s=sent"), Holds),
            (format!("{burst},id=0 p=a sum=4 v=0 s=pending"), Violated),
            (format!("{burst},id=3 p=a sum=13 v=2 s=sent"), Violated),
        ] {
            let runs = [serial, burst, run.as_str()].map(published);
            assert_eq!(ask(&spec, runs), (result, asked.to_owned()), "{run}");
        }
        spec.ignore.push(String::from("t.v"));
    }
}

#[test]
fn writes_that_a_burst_merges_are_no_evidence_of_unfinished_work() {
    let totals = |writes| Table { writes, ..owned("totals", "key=k-1 sum=204 by=13") };
    let serial = history(&[totals(3)]);
    let after_burst_with = |writes| {
        let burst = history(&[totals(writes)]);
        let spec = StateSpec::default().learn_from(&Burst::of(&burst, [&serial; 2], true));
        let run = [totals(2), owned("payments", PAYMENTS)];
        assert!(spec.lacks_writes(&run, &[&serial]));
        spec.lacks_unmerged_writes(&run, &[&serial])
    };
    assert!(after_burst_with(3));
    assert!(!after_burst_with(1));
}
