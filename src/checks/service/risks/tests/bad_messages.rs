//! Histories in which a service meets a bad message, or stops where it may.

use super::*;

fn after_bad_message(records: &[Timed], usual: &[Timed]) -> (FindingResult, Option<bool>) {
    let spec = StateSpec { bad_message_before: Some(2), ..StateSpec::default() };
    let run = history(4, records);
    let reference = history(3, usual);
    let finding = spec.compare(&run, [&reference; 2], true, SettingNames::KEYS).0;
    (finding.result, shows(Risk::Malformed, &spec, "error", [&run, &reference, &reference]))
}

#[test]
fn stopping_at_a_bad_message_is_a_risk_and_harming_a_neighbour_is_a_failure() {
    let judge = |records: &[Timed]| after_bad_message(records, &[payments(ALL_PAID)]);
    let first = || payments("order=e-0001");
    assert_eq!(judge(&[payments(ALL_PAID), offset(4)]), (Holds, Some(false)));
    assert_eq!(judge(&[payments(ALL_PAID), offset(1), timeout(30)]), (Holds, Some(true)));
    assert_eq!(judge(&[first(), offset(1), crash(), crash(), timeout(2)]), (Holds, Some(true)));
    let crashing = [payments(ALL_PAID), offset(1), crash(), crash(), timeout(2)];
    assert_eq!(judge(&crashing), (Holds, Some(true)));
    let idle_exit = |incarnation: u32| {
        let process = json!({"worker": "consumer", "incarnation": incarnation});
        (1, json!({"program_exited": {"process": process, "exit": {"code": 0}, "output": ""}}))
    };
    let idling = [payments(ALL_PAID), offset(4), idle_exit(2), idle_exit(3), idle_exit(4)];
    assert_eq!(judge(&idling), (Holds, Some(false)));
    assert_eq!(judge(&[first(), offset(1), timeout(30)]), (Holds, Some(true)));
    assert_eq!(judge(&[first(), offset(1), timeout(2)]), (Indeterminate, None));
    let decided = (1, json!({"decided": {"stalled": {"at_bad_message": {"quiet_ms": 21_000}}}}));
    assert_eq!(judge(&[first(), offset(1), decided, timeout(2)]), (Holds, Some(true)));
    assert_eq!(judge(&[first(), offset(4)]), (Violated, None));
    assert_eq!(judge(&[payments(""), offset(1), timeout(30)]).0, Violated);
    let repeated = payments("order=e-0001, order=e-0001");
    assert_eq!(judge(&[repeated, offset(0), timeout(30)]).0, Violated);
}

#[test]
fn a_bad_message_may_be_recorded_and_counted() {
    for (usual, actual, expected) in [
        ("order=e-0001", "order=e-0001, order=e-0004", Holds),
        ("order=e-0002 offset=1", "order=e-0002 offset=2", Holds),
        ("name=seen total=3", "name=seen total=4", Holds),
        ("name=seen total=3", "name=seen total=2", Violated),
        ("name=k-1 total=2", "name=k-1 total=3", Violated),
    ] {
        let (result, _) = after_bad_message(&[payments(actual), offset(4)], &[payments(usual)]);
        assert_eq!(result, expected, "{actual}");
    }
}

#[test]
fn an_unparsable_message_must_reach_a_declared_dlq() {
    let run = |dlq: &str| [payments(ALL_PAID), stored(TableKind::Dlq, "dlq", dlq), offset(4)];
    assert_eq!(after_bad_message(&run(""), &run("")), (Holds, Some(true)));
    assert_eq!(after_bad_message(&run("value=x"), &run("")), (Holds, Some(false)));
}

#[test]
fn a_stop_that_is_allowed_is_a_risk_and_skipping_events_is_a_failure() {
    let spec = StateSpec { may_stop: Some(Risk::ExpiredOffset), ..StateSpec::default() };
    let reference = history(3, &[payments(ALL_PAID)]);
    let judge = |records: &[Timed]| {
        let run = history(3, records);
        let finding = spec.compare(&run, [&reference; 2], true, SettingNames::KEYS).0;
        (finding.result, shows(Risk::ExpiredOffset, &spec, "error", [&run, &reference, &reference]))
    };
    let first = || payments("order=e-0001");
    let finished = (90, json!({"settle": {"step": "expected", "done": true, "detail": ""}}));
    assert_eq!(judge(&[payments(ALL_PAID), offset(4), finished.clone()]), (Holds, Some(false)));
    assert_eq!(judge(&[first(), offset(1), timeout(30)]), (Holds, Some(true)));
    assert_eq!(judge(&[first(), offset(4), finished]).0, Violated);
}

#[test]
fn an_accepted_bad_message_may_take_the_last_item_from_a_good_event() {
    let inbox = |rows| stored(TableKind::Database, "inbox", rows);
    let judge = |shares_data: bool, handled, sold| {
        let count = json!({
            "text": "", "table": "payments", "reads": shares_data, "writes": false,
            "commits": false, "has_id": false, "fields": [],
        });
        let mut usual = vec![inbox(ALL_PAID), payments(ALL_PAID)];
        usual.extend([1, 2, 3].map(|ordinal| {
            let footprint = json!({
                "event": event_id(ordinal), "began_us": 0, "ended_us": 0, "longest_pause_us": 0,
                "tables": [], "statements": [count],
            });
            (1, json!({"footprint": footprint}))
        }));
        let reference = history(3, &usual);
        let run = history(4, &[inbox(handled), payments(sold), offset(4)]);
        let spec = StateSpec {
            bad_message_before: Some(2),
            may_stop: Some(Risk::BadField),
            witness: true,
            ..StateSpec::default()
        };
        spec.compare(&run, [&reference; 2], true, SettingNames::KEYS).0.result
    };
    let displaced = "order=e-0001, order=e-0004, order=e-0002";
    assert_eq!(judge(true, ALL_PAID, displaced), Holds);
    assert_eq!(judge(false, ALL_PAID, displaced), Violated);
    assert_eq!(judge(true, "order=e-0001, order=e-0002", displaced), Violated);

    // The bad message, e-0004, comes second.
    let all_handled = "order=e-0001, order=e-0002, order=e-0003, order=e-0004";
    let refused = "order=e-0001, order=e-0002 refused=t, order=e-0003 refused=t";
    for (handled, sold, expected) in [
        (all_handled, "order=e-0001", Violated),
        (all_handled, "order=e-0001, order=e-0004", Violated),
        (all_handled, "order=e-0004, order=e-0002, order=e-0003", Violated),
        (refused, "order=e-0001, order=e-0004", Holds),
    ] {
        assert_eq!(judge(true, handled, sold), expected, "{handled}; {sold}");
    }
}

#[test]
fn an_accepted_bad_message_does_not_explain_that_redelivered_events_are_counted_again() {
    let mut usual = table("totals", "name=all n=3");
    usual.rows.as_mut().expect("rows")[0].owners.extend([1, 2, 3].map(event_id));
    let reference = history(3, &[(90, json!({"table": usual}))]);
    let spec = StateSpec {
        bad_message_before: Some(2),
        may_stop: Some(Risk::BadField),
        ..StateSpec::default()
    };
    let redelivery = (5, json!({"delivered": {"process": process(), "event": "e-0001"}}));
    for (totals, expected) in [("name=all n=4", Holds), ("name=all n=5", Violated)] {
        let totals = stored(TableKind::Database, "totals", totals);
        let run = history(4, &[totals, offset(4), redelivery.clone()]);
        let finding = spec.compare(&run, [&reference; 2], true, SettingNames::KEYS).0;
        assert_eq!(finding.result, expected, "{finding:?}");
    }
}
