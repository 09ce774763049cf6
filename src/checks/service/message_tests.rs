//! Comparisons of output topics and DLQs by the content of their messages.

use super::disclosure::{Disclosure, conceal};
use super::tests::{history_from, table};
use super::*;
use crate::checks::Finding;
use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};

/// 2026-12-26T12:00:00Z, when all runs start.
const START_MS: i64 = 1_798_286_400_000;

/// A topic from messages such as `event=e-1 value.status=booked`, separated by commas.
pub(super) fn topic(kind: TableKind, messages: &str) -> Table {
    Table {
        kind,
        aliases: vec![String::from("replies")],
        columns: ["key", "headers", "value"].map(String::from).into(),
        primary_key: Vec::new(),
        ..table("topic replies", messages)
    }
}

fn history(topic: &Table) -> History {
    history_from(&[topic.clone(), table("t", "o=e-1")], Some(START_MS), &[])
}

/// The run comes first, then its references.
fn compare(spec: &StateSpec, topics: &[Table; 3], is_ordered: bool) -> Finding {
    let [run, first, second] = topics.each_ref().map(history);
    spec.compare(&run, [&first, &second], is_ordered, SettingNames::KEYS).0
}

fn outputs(versions: [&str; 3]) -> [Table; 3] {
    versions.map(|messages| topic(TableKind::Output, messages))
}

fn expect(finding: &Finding, result: FindingResult, text: &str) {
    assert!(finding.result == result && finding.observed.contains(text), "{finding:?}");
}

#[test]
fn a_copy_must_say_the_same_apart_from_generated_values() {
    let reply = |id: u32, rest: &str| format!("event=e-1 key=k value.id={id} {rest},");
    let booked = |id| reply(id, "value.status=booked");
    let rejected = reply(5, "value.status=rejected");
    // A fault-free run can have copies too.
    let first = booked(1) + &booked(1);
    for (run, result, text) in [
        (booked(3) + &booked(4), Holds, "ignored: topic replies.value.id"),
        (reply(3, "value.status=booked headers.x-retry-count=1"), Holds, "0 differences"),
        (booked(3) + &rejected, Violated, "value.status=rejected}, expected 0"),
        (rejected.repeat(2), Violated, "replies.value.status for e-1 is rejected, expected booked"),
        (reply(3, "value.status=booked key=other"), Violated, "key for e-1 is other"),
        (reply(3, "value.status=booked headers.error=x"), Violated, "headers.error for e-1 is x"),
        (String::new(), Violated, "has 0 messages with {event=e-1"),
    ] {
        let topics = outputs([&run, &first, &booked(2)]);
        expect(&compare(&StateSpec::default(), &topics, true), result, text);
    }
}

#[test]
fn an_output_that_no_fault_free_run_has_fails() {
    let reference = "event=e-1 value.status=booked";
    for unexpected in ["event=e-2 value.status=booked", "value.status=error"] {
        let run = format!("{reference},{unexpected}");
        let topics = outputs([&run, reference, reference]);
        expect(&compare(&StateSpec::default(), &topics, true), Violated, "expected 0");
    }
}

#[test]
fn ignore_reaches_a_field_but_a_bare_name_means_a_table() {
    let reference = "event=e-1 value.tries=1";
    let topics = outputs(["event=e-1 value.tries=2", reference, reference]);
    for (selector, result) in [
        ("replies.value.Tries", Holds),
        ("topic replies.value", Holds),
        ("replies.headers", Violated),
        ("replies", Indeterminate),
    ] {
        let spec = StateSpec { ignore: vec![selector.to_owned()], ..StateSpec::default() };
        assert_eq!(compare(&spec, &topics, true).result, result, "{selector}");
    }
}

#[test]
fn an_expected_dead_letter_must_keep_its_content() {
    let poison = "event=e-9 value.cents=-1 headers.kafka_dlt-original-offset=8 headers.error=bad";
    for (run, result) in [
        (String::from("event=e-9 value.cents=-1 headers.kafka_dlt-original-offset=9"), Holds),
        (format!("{poison},event=e-1 value.cents=5"), Holds),
        (format!("{poison},event=e-9 value.cents=0"), Violated),
        (String::from("event=e-9"), Violated),
    ] {
        let topics = [run.as_str(), poison, poison].map(|rows| topic(TableKind::Dlq, rows));
        assert_eq!(compare(&StateSpec::default(), &topics, true).result, result, "{run}");
    }
}

#[test]
fn another_order_can_explain_other_values_but_no_contradicting_copy() {
    let reference = "event=e-1 value.total=5,event=e-2 value.total=12";
    for (run, result) in [
        (String::from("event=e-2 value.total=7,event=e-1 value.total=12"), Indeterminate),
        (format!("{reference},event=e-1 value.total=12"), Violated),
        (String::from("event=e-2 value.total=7"), Violated),
    ] {
        let topics = outputs([&run, reference, reference]);
        assert_eq!(compare(&StateSpec::default(), &topics, false).result, result, "{run}");
    }
}

#[test]
fn the_time_in_each_copy_is_compared() {
    let reply = |time: &str| format!("event=e-1 value.until=2027-{time}Z,");
    let reference = reply("01-25T12:00:00.1");
    for (copy, result) in [("01-25T12:00:09", Holds), ("02-24T12:00:09", Violated)] {
        let run = reply("01-25T12:00:01") + &reply(copy);
        let mut topics = outputs([&run, &reference, &reference]);
        topics[1].clocks.push(String::from("value.until"));
        assert_eq!(compare(&StateSpec::default(), &topics, true).result, result, "{copy}");
    }
}

#[test]
fn a_history_shows_only_the_fields_that_differ() {
    let reply = |status: &str| format!("event=e-1 key=PRIVATE value.a=PRIVATE value.is={status}");
    let mut topics = outputs([&reply("rejected"), &reply("booked"), &reply("booked")]);
    let run_originals = conceal(&mut topics[..1], &[], START_MS);
    let fault_free = conceal(&mut topics[1..], &[], START_MS);
    let spec = StateSpec::default();
    let disclosure = Disclosure {
        spec: &spec,
        references: [&history(&topics[1]), &history(&topics[2])],
        originals: [&run_originals, &fault_free],
        start_ms: START_MS,
        end_ms: START_MS,
        is_control: false,
    };
    let disclosed = disclosure.needed_values(&topics[0]);
    topics[0].disclosed = disclosed;
    expect(&compare(&spec, &topics, true), Violated, "is rejected, expected booked");
    assert!(!serde_json::to_string(&topics).expect("JSON").contains("PRIVATE"));
}
