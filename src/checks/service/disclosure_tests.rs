//! Concealed tables must give the findings of readable ones, and reveal no more than those do.

use super::disclosure::{Disclosure, conceal};
use super::tests::{history_from, planned_seventh_event, table};
use super::*;
use crate::checks::Finding;
use crate::checks::FindingResult::{Holds, Violated};
use crate::evidence::secrets::{conceal_imported_text, register_origin};

/// 2026-12-26T12:00:00Z, when a run and its first reference start.
const START_MS: i64 = 1_798_286_400_000;
const SECOND_START_MS: i64 = START_MS + 1000;

fn history(table: &Table, start_ms: i64) -> History {
    history_from(std::slice::from_ref(table), Some(start_ms), &[planned_seventh_event()])
}

/// Compares a run with the two references that follow it.
pub(super) fn compare(tables: &[Table; 3]) -> (Finding, EventAttribution) {
    let references = [&history(&tables[1], START_MS), &history(&tables[2], SECOND_START_MS)];
    let (finding, attribution) = StateSpec::default().compare(
        &history(&tables[0], START_MS),
        references,
        true,
        SettingNames::KEYS,
    );
    (finding, attribution)
}

/// The tables as their histories store them.
pub(super) fn store(mut tables: [Table; 3], is_control: bool) -> [Table; 3] {
    let run_originals = conceal(&mut tables[..1], &[], START_MS);
    let fault_free = conceal(&mut tables[1..], &[], START_MS);
    let disclosure = Disclosure {
        spec: &StateSpec::default(),
        references: [&history(&tables[1], START_MS), &history(&tables[2], SECOND_START_MS)],
        originals: [&run_originals, &fault_free],
        start_ms: START_MS,
        end_ms: START_MS,
        is_control,
    };
    let disclosed = disclosure.needed_values(&tables[0]);
    tables[0].disclosed = disclosed;
    tables[0].shapes = disclosure.shapes(&tables[0], 0);
    tables
}

fn tables(versions: [&str; 3]) -> [Table; 3] {
    versions.map(|rows| table("t", rows))
}

fn as_text(tables: &[Table; 3]) -> String {
    serde_json::to_string(tables).expect("JSON")
}

#[test]
fn findings_are_the_same_and_other_values_stay_concealed() {
    let rows = |sum: u32, time: &str, more: &str| {
        format!(
            "c=zoe sum={sum} mail=PRIVATE at=2026-12-26T{time}Z,\
             c=PRIVATE sum=9999.5 mail=PRIVATE at=1987-06-05T04:03:02Z{more}"
        )
    };
    let order = ",c=ann order=e-0007 at=2026-12-26T12:00:00Z";
    let first = rows(331, "12:00:00.1", order);
    let second = rows(331, "12:00:01.1", order);
    for (run, result, text) in [
        (rows(331, "12:00:03.3", order), Holds, "compared as times: t.at"),
        (
            rows(130, "12:00:03.3", order),
            Violated,
            "130, expected 331, off by the amount of e-0007",
        ),
        (rows(331, "12:00:03.3", ""), Violated, "t has 0 rows with {c=ann, order=e-0007}"),
        (rows(331, "18:00:03.3", ""), Violated, "t.at for zoe is 2026-12-26T18:00:03.3Z"),
    ] {
        let readable = tables([&run, &first, &second]);
        let stored = store(readable.clone(), false);
        let comparison = compare(&stored);
        assert_eq!(format!("{comparison:?}"), format!("{:?}", compare(&readable)));
        assert_eq!(comparison.0.result, result, "{run}");
        assert!(format!("{comparison:?}").contains(text), "{comparison:?}");
        for private in ["PRIVATE", "9999.5", "1987-06"] {
            assert!(!as_text(&stored).contains(private), "{private} for {run}");
        }
    }
}

#[test]
fn labels_stand_for_all_text_and_change_no_result() {
    register_origin(7, "value", r#"{"mail": "PRIVATE@example.test"}"#);
    conceal_imported_text();
    let row = "order=e-0007 mail=PRIVATE@example.test seed=PRIVATEseed sum=331";
    let duplicated = format!("{row},{row}");
    let changed = row.replace("PRIVATEseed", "PRIVATEother");
    for (run, text) in [(&duplicated, "mail=<sample 7: mail>, order=e-0007"), (&changed, "<text #")]
    {
        let readable = tables([run.as_str(), row, row]);
        let stored = store(readable.clone(), false);
        let (finding, events) = compare(&stored);
        assert_eq!(finding.result, Violated);
        assert_eq!(events.duplicated, compare(&readable).1.duplicated);
        assert!(finding.observed.contains(text), "{}", finding.observed);
        assert!(stored[0].shapes.is_some() && !as_text(&stored).contains("PRIVATE"));
    }
}

#[test]
fn a_shown_row_has_no_credentials() {
    let row = "order=e-0007 name=zoe password_hash=PRIVATE card=4111111111111111";
    let stored = store(tables([&format!("{row},{row}"), row, row]), false);
    let text = as_text(&stored);
    assert!(text.contains("zoe") && !text.contains("PRIVATE") && !text.contains("41111111"));
    assert_eq!(compare(&stored).1.duplicated, BTreeSet::from([String::from("e-0007")]));
}

#[test]
fn only_the_differences_that_a_finding_lists_are_disclosed() {
    let rows: Vec<String> = (10..40).map(|number| format!("name=user{number}")).collect();
    let expected = rows.join(",");
    let stored = store(tables(["name=user39", &expected, &expected]), false);
    assert_eq!(stored[0].disclosed.len(), 10);
    let observed = compare(&stored).0.observed;
    assert!(observed.contains("name=user19") && observed.contains("and 19 more"), "{observed}");
    assert!(!observed.contains('#'), "{observed}");
}

#[test]
fn a_control_discloses_only_a_changed_sum() {
    let expected = "c=PRIVATE sum=331,c=e-0007 mail=PRIVATE";
    let stored = store(tables(["c=PRIVATE sum=130", expected, expected]), true);
    let disclosed: BTreeSet<&str> = stored[0].disclosed.values().map(String::as_str).collect();
    assert_eq!(disclosed, BTreeSet::from(["130", "331"]));
    assert!(format!("{:?}", compare(&stored).0).contains("off by the amount of e-0007"));
}

#[test]
fn a_table_without_writes_discloses_nothing() {
    let seeded = tables(["id=1 salt=a", "id=1 salt=b", "id=2 salt=c"]);
    let stored = store(seeded.map(|table| Table { writes: 0, ..table }), false);
    assert!(stored[0].disclosed.is_empty());
}

#[test]
fn the_text_around_a_varying_time_stays_concealed() {
    let rows =
        [3, 0, 1].map(|second| format!("o=e-0007 log=PRIVATE@2026-12-26T12:00:0{second}.1Z"));
    let stored = store(tables(rows.each_ref().map(String::as_str)), false);
    assert!(compare(&stored).0.observed.contains("compared as times: t.log"));
    assert!(!as_text(&stored).contains("PRIVATE"));
}

#[test]
fn a_json_key_that_is_data_is_readable_only_in_a_difference() {
    let rows =
        [2, 1, 1].map(|n| format!("id=1 doc.zoe@example.test={n} doc.PRIVATE@example.test=1"));
    let columns = vec![String::from("id"), String::from("doc")];
    let readable = rows.map(|rows| Table { columns: columns.clone(), ..table("t", &rows) });
    let stored = store(readable, false);
    assert!(!as_text(&stored).contains("PRIVATE"));
    let observed = compare(&stored).0.observed;
    assert!(observed.contains("t.doc.zoe@example.test for 1 is 2, expected 1"), "{observed}");
}
