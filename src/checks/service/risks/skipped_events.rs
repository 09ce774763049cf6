//! The risks `crash-loss` and `no-effect`: a serial run acknowledges a valid event that leaves no
//! trace. Every fault-free run skips the same event, so no comparison can show that.

use std::collections::{BTreeMap, BTreeSet};

use super::{Assessment, Evidence};
use crate::checks::service::bad_message::{acknowledged_events, events_with_effects};
use crate::checks::service::{footprints, is_finished, recorded_tables, warnings};
use crate::evidence::History;
use crate::evidence::event::table::events_in;
use crate::evidence::event::trace::{TracedAction, TracedStep};
use crate::names::EventSet;

/// The events that a serial run has skipped, apart from those of the risk `refused-write`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SkippedEvents {
    /// The service crashed while it handled them.
    in_crash: BTreeSet<String>,
    /// A filter skips events in the same way as a bug does.
    unexplained: BTreeSet<String>,
}

impl SkippedEvents {
    /// `are_alike` is whether all events come from one template. A missing id then shows a skipped
    /// event even if it did not run alone. `refusals` are the assessments of `refused-write`.
    pub(crate) fn of(history: &History, are_alike: bool, refusals: &[Assessment]) -> Self {
        if !is_finished(history) {
            return Self::default();
        }
        let valid = history.event_ids(EventSet::Healthy);
        let with_effects = events_with_effects(history);
        let stores_ids = with_effects.len() * 2 > valid.len();
        let has_writes_by_event: BTreeMap<&String, bool> =
            footprints::of(history).map(|one| (&one.event, !one.tables.is_empty())).collect();
        let mut skipped = &(&acknowledged_events(history) & &valid) - &with_effects;
        // An event that did not run alone has no footprint, so only its id shows its effects.
        skipped.retain(|event| has_writes_by_event.get(event).map_or(stores_ids, |has| !has));
        let refused = BTreeSet::from_iter(refusals.iter().flat_map(Assessment::events));
        let skipped = &(&skipped - &superseded_events(history)) - &refused;

        let crashed_at = BTreeSet::from_iter(
            warnings::crashes_at_work(history)
                .map(|crash| footprints::event_at(history, crash.at_us)),
        );
        let has_crashed_at = |event: &String| {
            let has_run_alone = has_writes_by_event.contains_key(event);
            crashed_at.contains(&has_run_alone.then_some(event.as_str()))
        };
        let (in_crash, mut unexplained): (BTreeSet<_>, BTreeSet<_>) =
            skipped.into_iter().partition(has_crashed_at);
        if !(are_alike && stores_ids) {
            let with_failed_request = warnings::refusals(history).map(|warning| warning.events());
            let evident = &acknowledged_alone(history) | &with_failed_request.unwrap_or_default();
            unexplained = &unexplained & &evident;
        }
        Self { in_crash, unexplained }
    }

    pub(crate) fn assess_crash_loss(&self) -> Vec<Assessment> {
        assess(&self.in_crash, |events| Evidence::LostInCrash { events })
    }

    pub(crate) fn assess_no_effect(&self) -> Vec<Assessment> {
        assess(&self.unexplained, |events| Evidence::WithoutEffect { events })
    }
}

fn assess(
    events: &BTreeSet<String>,
    evidence: fn(BTreeSet<String>) -> Evidence,
) -> Vec<Assessment> {
    Vec::from_iter((!events.is_empty()).then(|| Assessment::Observed(evidence(events.clone()))))
}

/// The events that were acknowledged before the next was published, so that no buffer holds them.
/// Empty if no event has a write, because the effects are then not observed at all.
fn acknowledged_alone(history: &History) -> BTreeSet<String> {
    if footprints::of(history).all(|footprint| footprint.tables.is_empty()) {
        return BTreeSet::new();
    }
    let acks = history
        .traced_steps()
        .filter(|step| matches!(step.action, TracedAction::Ack | TracedAction::OffsetCommit));
    let is_in_footprint =
        |ack: &&TracedStep| footprints::event_at(history, ack.first_us) == Some(&ack.event);
    acks.filter(is_in_footprint).map(|ack| ack.event.clone()).collect()
}

/// The events that a later one of their key replaces, if the service keeps only the latest ones. It
/// may then skip the earlier events of a batch, but not one that ran alone.
fn superseded_events(history: &History) -> BTreeSet<String> {
    let latest_by_key: BTreeMap<&String, &String> =
        history.planned_events().map(|planned| (&planned.key, &planned.event)).collect();
    let latest = BTreeSet::from_iter(latest_by_key.into_values());
    if !events_in(recorded_tables(history)).is_subset(&latest) {
        return BTreeSet::new();
    }
    let alone = BTreeSet::from_iter(footprints::of(history).map(|footprint| &footprint.event));
    let events = history.planned_events().map(|planned| &planned.event);
    events.filter(|event| !latest.contains(event) && !alone.contains(event)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::tests::{crash, history, offset, payments};
    use super::*;

    const OTHERS_PAID: &str = "order=e-0001, order=e-0003";

    /// The second event runs alone during the first two seconds.
    fn footprint(written_tables: &[&str]) -> (u64, Value) {
        let table = |label| json!({"label": label, "kind": "database", "writes": 1, "rows": null});
        let footprint = json!({
            "event": "e-0002", "began_us": 0, "ended_us": 2_000_000, "longest_pause_us": 0,
            "tables": Vec::from_iter(written_tables.iter().map(table)),
        });
        (2, json!({"footprint": footprint}))
    }

    fn failed_lookup() -> (u64, Value) {
        let call = json!({
            "endpoint": "rates", "method": "GET", "events": ["e-0002"], "is_write": false,
            "status": 500, "is_effect": false, "changes_body": false,
        });
        (1, json!({"http_call": call}))
    }

    /// Whether `e-0002` is lost in a crash, and whether it is skipped without an explanation.
    fn classify(records: &[(u64, Value)], are_alike: bool) -> (bool, bool) {
        let skipped = SkippedEvents::of(&history(3, records), are_alike, &[]);
        assert!((&skipped.in_crash | &skipped.unexplained).iter().all(|event| event == "e-0002"));
        (!skipped.in_crash.is_empty(), !skipped.unexplained.is_empty())
    }

    #[test]
    fn an_event_without_an_effect_counts_if_its_like_have_one_or_its_request_failed() {
        let mut records = vec![payments(OTHERS_PAID), footprint(&[]), offset(4)];
        assert_eq!(classify(&records, true), (false, true));
        assert_eq!(classify(&records, false), (false, false));
        records.push(failed_lookup());
        assert_eq!(classify(&records, false), (false, true));
    }

    #[test]
    fn a_sample_without_an_effect_counts_unless_it_may_have_waited_in_a_buffer() {
        let with_ack_at = |at_us: u64| {
            let ack = json!({
                "event": "e-0002", "process": {"worker": "consumer", "incarnation": 1},
                "action": "offset_commit", "count": 1, "first_us": at_us, "last_us": at_us,
            });
            let mut next = footprint(&["payments"]);
            next.1["footprint"]["event"] = json!("e-0003");
            next.1["footprint"]["began_us"] = json!(3_000_000);
            next.1["footprint"]["ended_us"] = json!(4_000_000);
            let ack = (90, json!({"traced": ack}));
            classify(&[payments(OTHERS_PAID), footprint(&[]), next, ack, offset(4)], false)
        };
        assert_eq!(with_ack_at(1_000_000), (false, true));
        assert_eq!(with_ack_at(3_500_000), (false, false));
    }

    #[test]
    fn an_event_that_is_acknowledged_without_an_effect_after_a_crash_is_lost() {
        let records = [payments(OTHERS_PAID), footprint(&[]), offset(4), crash()];
        assert_eq!(classify(&records, true), (true, false));
        assert_eq!(classify(&records, false), (true, false));
        let later_crash = (5, crash().1);
        let records = [payments(OTHERS_PAID), footprint(&[]), offset(4), later_crash];
        assert_eq!(classify(&records, false), (false, false));
    }

    #[test]
    fn a_write_without_the_id_or_a_missing_ack_shows_no_skipped_event() {
        let counted = [payments(OTHERS_PAID), footprint(&["rejections"]), offset(4), crash()];
        assert_eq!(classify(&counted, true), (false, false));
        let unacknowledged = [payments(OTHERS_PAID), footprint(&[]), offset(1), crash()];
        assert_eq!(classify(&unacknowledged, true), (false, false));
    }
}
