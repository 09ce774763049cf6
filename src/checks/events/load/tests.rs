//! Measures synthetic traffic through the steps of an upgrade, and checks it against limits.

use std::collections::BTreeSet;

use serde_json::json;

use super::*;
use crate::checks::FindingResult::{self, Holds, Indeterminate, Violated};
use crate::evidence::event::traffic::{Milestone, PacedTraffic};
use crate::evidence::event::{Event, FaultStage, FaultStep, Record};

const SECOND_US: u64 = 1_000_000;
const USUAL_US: u64 = 20_000;

fn scope() -> Scope {
    let swap = json!({"swap": {
        "id": "up", "target": "broker", "to": "new", "how": "stopped", "in_phase": "flow",
        "down_for": "1 s",
    }});
    Scope {
        destinations: BTreeSet::new(),
        redriver: None,
        ack_timeout_ms: None,
        drained: true,
        faults: vec![serde_json::from_value(swap).expect("a fault")],
        pins: Vec::new(),
        path: None,
        delivery_cap: 0,
    }
}

/// Ten events a second, and one step from second 5 to second 15. `handle` gives the time at which
/// an event is handled.
fn history(traffic_s: u64, starved_s: u64, handle: fn(u64) -> Option<u64>) -> History {
    let released_us = Vec::from_iter((0..traffic_s * 10).map(|index| index * SECOND_US / 10));
    let handled_us = released_us.iter().copied().map(handle).collect();
    let stage = |stage| Event::Fault(FaultStep { fault: String::from("up"), stage });
    let starved_us = starved_s * SECOND_US;
    let events = [
        (5, stage(FaultStage::Triggered { process: None, point: None, event: None })),
        (15, stage(FaultStage::Healed { verified: true, proof: String::new() })),
        (40, Event::Starved { period_us: 30 * SECOND_US, starved_us, while_ready_us: starved_us }),
        (
            100,
            Event::Paced(PacedTraffic {
                rate: 10,
                milestone: Milestone::Effect,
                released_us,
                handled_us,
                last_passed: 0,
            }),
        ),
    ];
    let record =
        |(seq, (at_s, event)): (u64, (u64, Event))| Record { seq, at_us: at_s * SECOND_US, event };
    History::from_records((0..).zip(events).map(record).collect())
}

/// The service rests from second 10 to second 40.
fn with_pause(at_us: u64) -> Option<u64> {
    let is_resting = (10 * SECOND_US..40 * SECOND_US).contains(&at_us);
    Some(if is_resting { 40 * SECOND_US } else { at_us + USUAL_US })
}

fn result(limit: Option<(&str, &str)>, history: &History) -> FindingResult {
    let mut spec = json!({"rate": 10});
    if let Some((key, value)) = limit {
        spec[key] = json!(value);
    }
    let spec: LoadSpec = serde_json::from_value(spec).expect("a check");
    spec.examine(history, &scope()).result
}

#[test]
fn a_pause_is_measured_with_its_backlog_and_its_end() {
    let load = Load::measure(&history(50, 0, with_pause), &scope()).expect("traffic");
    assert_eq!((load.before.events, load.before.p99_ms), (50, Some(20)));
    let [step] = load.steps.as_slice() else { panic!("{load:?}") };
    assert_eq!((step.during.events, step.after.max_backlog), (100, 300));
    let figures = [step.pause, step.p99, step.catch_up].map(|delay| delay.map(|delay| delay.ms));
    assert_eq!(figures, [Some(30_000), Some(29_600), Some(25_000)]);
    assert_eq!(load.samples.iter().map(|sample| sample.backlog).max(), Some(300));
}

#[test]
fn a_pause_fails_only_above_a_limit_and_on_a_machine_that_was_not_overloaded() {
    let paused = history(50, 0, with_pause);
    let overloaded = history(50, 25, with_pause);
    assert_eq!(result(None, &paused), Holds);
    for key in ["max_pause", "max_p99", "max_catch_up"] {
        assert_eq!(result(Some((key, "31 s")), &paused), Holds, "{key}");
        assert_eq!(result(Some((key, "10 s")), &paused), Violated, "{key}");
        assert_eq!(result(Some((key, "10 s")), &overloaded), Indeterminate, "{key}");
    }
}

#[test]
fn a_step_that_outlasts_the_traffic_does_not_pass() {
    assert_eq!(result(None, &history(12, 0, |at_us| Some(at_us + USUAL_US))), Indeterminate);
}

#[test]
fn a_skipped_event_is_no_pause_but_a_stop_is() {
    let limit = Some(("max_pause", "1 s"));
    let skipping = history(20, 0, |at_us| (at_us % SECOND_US > 0).then_some(at_us + USUAL_US));
    assert_eq!(result(limit, &skipping), Holds);
    let stopped = history(20, 0, |at_us| (at_us < 10 * SECOND_US).then_some(at_us + USUAL_US));
    assert_eq!(result(limit, &stopped), Violated);
}
