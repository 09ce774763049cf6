//! The risk `refused-write`: without any fault, a database or an API refuses a write, and the
//! service acknowledges the event as if it were done. Every fault-free run loses the same event, so
//! no comparison can show that.

use std::collections::{BTreeMap, BTreeSet};

use super::{Assessment, Evidence};
use crate::checks::service::bad_message::{acknowledged_events, events_with_effects};
use crate::checks::service::is_finished;
use crate::checks::service::warnings::{Refusal, is_refusal};
use crate::evidence::History;
use crate::evidence::event::trace::{RequestTarget, TracedAction, TracedRequest};
use crate::evidence::event::{Event, Record};
use crate::names::EventSet;

/// The refusals of one event.
struct Refused {
    /// The later ones can be its consequences, as in an aborted transaction.
    first: Refusal,
    first_us: u64,
    last_us: u64,
}

/// One observation for each table or endpoint. The history must be that of a serial run.
pub(crate) fn assess(history: &History) -> Vec<Assessment> {
    let refused_events = refusals_by_event(history);
    if refused_events.is_empty() || !is_finished(history) {
        return Vec::new();
    }
    let acknowledged = &acknowledged_events(history) & &history.event_ids(EventSet::Healthy);
    let with_effects = events_with_effects(history);
    let unrefused =
        Vec::from_iter(acknowledged.iter().filter(|id| !refused_events.contains_key(id)));
    let usual_tables = usual_tables(history, &unrefused);
    let mut by_place: BTreeMap<(Option<String>, bool), (Refusal, BTreeSet<String>)> =
        BTreeMap::new();
    for (event, refused) in refused_events {
        // A correct service also provokes a unique violation with a redelivered event.
        let may_be_copy = refused.first.is_routine() && history.delivery_times(event).len() > 1;
        if !acknowledged.contains(event) || may_be_copy {
            continue;
        }
        let place = refused_place(history, event, &refused);
        let lacks_own_write = place.is_some() && !refused.first.is_routine();
        let is_later = |write: &&TracedRequest| {
            times_of(write, event).iter().any(|at_us| *at_us > refused.last_us)
        };
        let later_writes = Vec::from_iter(writes(history).filter(is_later));
        let has_later_write = !later_writes.is_empty();
        let is_discarded = if has_later_write {
            // Neither a retry nor a record of its own, but a write such as that of an inbox row.
            let is_usual = |write: &&TracedRequest| {
                let table = write.written_table.as_ref();
                table != place.as_ref() && table.is_some_and(|name| usual_tables.contains(name))
            };
            lacks_own_write && later_writes.iter().all(is_usual)
        } else {
            // An earlier effect, such as an inbox row, does not replace the refused one.
            !with_effects.contains(event)
                || lacks_own_write && is_last_request(history, event, &refused)
        };
        if is_discarded {
            let entry = by_place.entry((place, has_later_write));
            let (_, events) = entry.or_insert((refused.first, BTreeSet::new()));
            events.insert(event.clone());
        }
    }
    let observations = by_place.into_iter().map(|((place, has_later_write), (refusal, events))| {
        Assessment::Observed(Evidence::Discarded { refusal, place, events, has_later_write })
    });
    observations.collect()
}

/// The tables that the events without a refusal write, or all written tables without such events.
fn usual_tables<'a>(history: &'a History, unrefused: &[&String]) -> BTreeSet<&'a String> {
    let is_usual = |write: &&TracedRequest| {
        unrefused.is_empty() || unrefused.iter().any(|event| !times_of(write, event).is_empty())
    };
    writes(history).filter(is_usual).filter_map(|write| write.written_table.as_ref()).collect()
}

fn refusals_by_event(history: &History) -> BTreeMap<&String, Refused> {
    let mut refusals = Vec::new();
    for Record { at_us, event, .. } in history.records() {
        match event {
            Event::Traced(step) => {
                if let TracedAction::SqlError(state) = &step.action {
                    let first = Refusal::Sql { state: state.clone() };
                    let refused = Refused { first, first_us: step.first_us, last_us: step.last_us };
                    refusals.push((&step.event, refused));
                }
            }
            Event::HttpCall(call) if call.is_write && is_refusal(&call.method, call.status) => {
                for id in &call.events {
                    let first =
                        Refusal::Http { endpoint: call.endpoint.clone(), status: call.status };
                    refusals.push((id, Refused { first, first_us: *at_us, last_us: *at_us }));
                }
            }
            _ => {}
        }
    }
    let mut by_event: BTreeMap<&String, Refused> = BTreeMap::new();
    for (event, mut refused) in refusals {
        if let Some(other) = by_event.remove(event) {
            let last_us = other.last_us.max(refused.last_us);
            let earlier = if other.first_us <= refused.first_us { other } else { refused };
            refused = Refused { last_us, ..earlier };
        }
        by_event.insert(event, refused);
    }
    by_event
}

/// The requests that can retry an event, or record its failure.
fn writes(history: &History) -> impl Iterator<Item = &TracedRequest> {
    history.traced_requests().filter(|request| {
        request.written_table.is_some() || !matches!(request.target, RequestTarget::Statement(_))
    })
}

fn times_of<'a>(request: &'a TracedRequest, event: &str) -> &'a [u64] {
    request.times_by_event.get(event).map(Vec::as_slice).unwrap_or_default()
}

/// Whether nothing that follows can have recorded the failure: neither another request for the
/// event, such as a call of a stored function, nor a write without an event id.
fn is_last_request(history: &History, event: &str, refused: &Refused) -> bool {
    let latest_us = history.traced_requests().flat_map(|request| times_of(request, event)).max();
    let mut unnamed_us = writes(history).flat_map(|write| &write.times_without_id);
    latest_us.is_some_and(|at_us| *at_us <= refused.last_us)
        && unnamed_us.all(|at_us| *at_us <= refused.last_us)
}

/// The table or endpoint that has refused a write of this event. An error is traced for all events
/// of its transaction, so the last request before it must be the event's own.
fn refused_place(history: &History, event: &str, refused: &Refused) -> Option<String> {
    if let Refusal::Http { endpoint, .. } = &refused.first {
        return Some(endpoint.clone());
    }
    let mut earlier = Vec::new();
    for request in history.traced_requests() {
        let times_us = request.times_by_event.values().flatten().copied();
        let latest_us = times_us.filter(|at_us| *at_us <= refused.first_us).max();
        earlier.extend(latest_us.map(|at_us| (at_us, request)));
    }
    let (at_us, request) = earlier.into_iter().max_by_key(|(at_us, _)| *at_us)?;
    request.written_table.clone().filter(|_| times_of(request, event).contains(&at_us))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::tests::{history, offset, payments};
    use super::*;

    const OTHERS_PAID: &str = "order=e-0001, order=e-0003";
    const ALL_PAID: &str = "order=e-0001, order=e-0002, order=e-0003";

    fn process() -> Value {
        json!({"worker": "consumer", "incarnation": 1})
    }

    fn insert(table: &str, at_us: u64) -> (u64, Value) {
        let request = json!({
            "process": process(), "target": {"statement": table}, "written_table": table,
            "times_by_event": {"e-0002": [at_us]}, "times_without_id": [],
        });
        (90, json!({"requested": request}))
    }

    /// The places at which `e-0002` is lost, after the database has refused its payment.
    fn losses(state: &str, rows: &str, next_offset: i64, later: Option<&str>) -> Vec<String> {
        let error = json!({
            "event": "e-0002", "process": process(), "action": {"sql_error": state}, "count": 1,
            "first_us": 20, "last_us": 20,
        });
        let mut records = vec![insert("inbox", 5), insert("payments", 10), payments(rows)];
        let mut other_event = insert("inbox", 1);
        other_event.1["requested"]["times_by_event"] = json!({"e-0001": [1]});
        records.extend([other_event, (90, json!({"traced": error})), offset(next_offset)]);
        records.extend(later.map(|table| insert(table, 30)));
        let mut places = Vec::new();
        for assessment in assess(&history(3, &records)) {
            let Assessment::Observed(evidence) = assessment else { continue };
            assert_eq!(evidence.events(), BTreeSet::from([String::from("e-0002")]));
            places.extend(evidence.places().into_iter().map(str::to_owned));
        }
        places
    }

    #[test]
    fn an_event_is_lost_if_it_is_acknowledged_after_a_refusal_without_a_further_write() {
        assert_eq!(losses("23514", OTHERS_PAID, 4, None), ["payments"]);
        assert_eq!(losses("23505", OTHERS_PAID, 4, None), ["payments"]);
        assert!(losses("23514", OTHERS_PAID, 4, Some("rejected")).is_empty());
        assert!(losses("23514", OTHERS_PAID, 1, None).is_empty());
    }

    #[test]
    fn a_later_write_that_every_event_has_need_not_record_the_refusal() {
        assert_eq!(losses("23514", OTHERS_PAID, 4, Some("inbox")), ["payments"]);
        assert!(losses("23505", OTHERS_PAID, 4, Some("inbox")).is_empty());
        assert!(losses("23514", ALL_PAID, 4, Some("payments")).is_empty());
    }

    #[test]
    fn an_earlier_effect_excuses_only_a_routine_refusal() {
        assert_eq!(losses("23514", ALL_PAID, 4, None), ["payments"]);
        assert!(losses("23505", ALL_PAID, 4, None).is_empty());
    }
}
