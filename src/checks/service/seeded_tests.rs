//! A table that is recorded as changes to its seed must be judged like the whole table.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::disclosure_tests::{compare, store};
use super::tests::table;
use super::{Table, rows};
use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};
use crate::evidence::event::table::Seed;

/// Records the rows `last` as changes to the rows `initial`.
fn changes(initial: &str, last: &str) -> Table {
    let seeded = table("t", initial);
    let mut added = rows(&table("t", last)).to_vec();
    let mut seed =
        Seed { initial_rows: seeded.writes, final_rows: added.len() as u64, ..Seed::default() };
    for row in rows(&seeded) {
        for (field, value) in &row.values {
            let column = field.split('.').next().expect("a column");
            seed.digests.entry(column.to_owned()).or_default().push_str(value);
        }
        match added.iter().position(|other| other == row) {
            Some(index) => drop(added.remove(index)),
            None => seed.removed.push(row.clone()),
        }
    }
    seed.digests.values_mut().for_each(|text| *text = crate::evidence::secrets::digest("", text));
    Table { rows: Some(added), seed: Some(Box::new(seed)), ..seeded }
}

#[track_caller]
fn assert_judged(versions: [Table; 3], result: FindingResult, text: &str) {
    let stored = store(versions, false);
    assert!(!serde_json::to_string(&stored).expect("JSON").contains("PRIVATE"));
    let finding = compare(&stored).0;
    let shown = format!("{finding:?}");
    assert_eq!(finding.result, result, "{shown}");
    assert!(shown.contains(text) && !shown.contains("add it to"), "{shown}");
}

#[test]
fn a_row_that_only_one_side_changed_is_compared_with_its_initial_version() {
    let seed = "id=ann n=0 mail=PRIVATE,id=bob n=7";
    let expected = "id=ann n=201 mail=PRIVATE,id=bob n=7";
    for (run, result, text) in [
        (expected, Holds, ""),
        (seed, Violated, "t.n for ann is 0, expected 201, off by the amount of e-0007"),
        ("id=ann n=201 mail=PRIVATE,id=bob n=8", Violated, "t.n for bob is 8, expected 7"),
        ("id=ann n=201 mail=PRIVATE", Violated, "t has 0 rows with {id=bob, n=7}, expected 1"),
    ] {
        assert_judged([run, expected, expected].map(|last| changes(seed, last)), result, text);
    }
}

#[test]
fn a_volatile_default_hides_neither_its_row_nor_its_document() {
    let version = |random: &str, sums: [u32; 2]| {
        let rows = |[ann, bob]: [u32; 2]| {
            format!("id=ann d.n={ann} d.uuid={random}1,id=bob d.n={bob} d.uuid={random}2")
        };
        changes(&rows([0, 0]), &rows(sums))
    };
    for (sums, result, text) in [
        ([5, 0], Holds, "ignored: t.d.uuid"),
        ([10, 0], Violated, "t.d.n for ann is 10, expected 5"),
        ([0, 5], Violated, "t.d.n for bob is 5, expected 0"),
    ] {
        for random in ["x", "z"] {
            let versions = [version(random, sums), version("x", [5, 0]), version("y", [5, 0])];
            assert_judged(versions, result, text);
        }
    }
}

#[test]
fn a_run_with_another_seed_is_not_judged() {
    let version = |[ann, bob]: [u8; 2]| {
        let rows = |sum: u8| format!("id=ann n={sum} tier={ann},id=bob n=0 tier={bob}");
        changes(&rows(0), &rows(5))
    };
    for tiers in [[[1, 2], [1, 1], [1, 1]], [[2, 3], [1, 1], [1, 2]]] {
        assert_judged(tiers.map(version), Indeterminate, "other rows before the first event");
    }
}

#[test]
fn changes_that_are_not_recorded_fail_only_by_the_number_of_rows() {
    let version = |last: &str| changes("id=a n=0,id=b n=0", last);
    let expected = "id=a n=5,id=b n=0";
    for (last, result, text) in
        [("", Violated, "t has 0 rows, expected 2"), (expected, Indeterminate, "too many changes")]
    {
        for run in [Table { rows: None, ..version(last) }, table("t", last)] {
            assert_judged([run, version(expected), version(expected)], result, text);
        }
    }
}

#[test]
fn the_saved_form_of_a_seed_stays_readable() {
    let saved = include_str!("../../../fixtures/testdata/seeded-tables.json");
    let finding = compare(&serde_json::from_str(saved).expect("three tables")).0;
    assert!(format!("{finding:?}").contains("accounts.balance for k-2 is 201, expected 0"));
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn equal_rows_without_a_key_are_counted_exactly(
        seed in vec(0..3_u8, 1..6),
        mut run in vec(0..3_u8, 0..4),
        mut expected in vec(0..3_u8, 0..4),
    ) {
        let as_text = |values: &[u8]| values.iter().map(|n| format!("n={n},")).collect::<String>();
        let versions = [&run, &expected, &expected].map(|last| {
            let table = changes(&as_text(&seed), &format!("{}n=9", as_text(last)));
            Table { primary_key: Vec::new(), ..table }
        });
        run.sort_unstable();
        expected.sort_unstable();
        let result = if run == expected { Holds } else { Violated };
        prop_assert_eq!(compare(&versions).0.result, result);
    }
}
