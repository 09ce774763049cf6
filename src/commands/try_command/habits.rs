//! Reads from the fault-free runs how fast a service is, and which further traffic it can be given.

use std::collections::BTreeSet;
use std::time::Duration;

use super::steps;
use crate::checks::completion::limits::{BEYOND_OVERLOAD, GROUP_EVENTS, OWN_PAUSE};
use crate::checks::service::{footprints, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{TableKind, events_in};
use crate::evidence::starvation::Starvation;
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::interaction::Operation;

/// The timeouts with which a worker joined its group, the shortest first.
pub(super) fn timeouts_ms(history: &History, wanted: &str) -> Vec<u32> {
    let timeouts = history.global_events().find_map(|event| match event {
        Event::GroupTimeouts { worker, timeouts_ms } if worker == wanted => Some(timeouts_ms),
        _ => None,
    });
    let mut timeouts_ms = timeouts.cloned().unwrap_or_default();
    timeouts_ms.sort_unstable();
    timeouts_ms.dedup();
    timeouts_ms
}

/// The later services of a pipeline that read several topics, of which one lacks this event.
pub(super) fn partly_reached(history: &History, event: u32) -> BTreeSet<String> {
    let inputs = Vec::from_iter(history.consumed_inputs().filter(|input| input.messages > 0));
    let event = event_id(event);
    let mut workers = BTreeSet::new();
    for input in &inputs {
        let topics = inputs.iter().filter(|other| other.worker == input.worker).count();
        let outputs = recorded_tables(history).filter(|table| table.aliases.contains(&input.topic));
        if topics > 1 && !events_in(outputs).contains(&event) {
            workers.insert(input.worker.clone());
        }
    }
    workers
}

/// Whether a worker consumes a topic to which it has published events. A reader without a group
/// does not count, because it has no ACK that could come too early.
pub(super) fn has_inner_topic(history: &History, worker: &str) -> bool {
    history.used_names().filter(|used| used.worker == worker).any(|used| {
        let is_consumed =
            |topic: &str| used.read.iter().any(|read| read.topic == topic && read.group.is_some());
        used.written.iter().any(|written| written.has_events && is_consumed(&written.topic))
    })
}

/// The time from a worker's first start until it asked for messages.
pub(super) fn start_up_time(history: &History, worker: &str) -> Option<Duration> {
    let mut started_us = None;
    for record in history.records() {
        match &record.event {
            Event::WorkerStarted { process, .. } if process.belongs_to(worker) => {
                started_us = started_us.or(Some(record.at_us));
            }
            Event::Subscribed { process } if process.belongs_to(worker) => {
                return Some(Duration::from_micros(record.at_us.saturating_sub(started_us?)));
            }
            _ => {}
        }
    }
    None
}

/// False if the rows of the keys may exist in advance: the first event changes a row, or the
/// service has a table that it does not write.
pub(super) fn may_add_keys(serial: &History) -> bool {
    let mut first_writes = footprints::of(serial).take(1).flat_map(|footprint| &footprint.tables);
    let is_seeded = first_writes.any(|table| {
        table.rows.is_some_and(|rows| rows.changed > 0) && !is_shared_row(serial, &table.label)
    });
    let mut tables = recorded_tables(serial).filter(|table| table.kind == TableKind::Database);
    let has_other_table = tables.any(|table| table.writes == 0);
    let is_set_up = serial.global_events().any(|event| matches!(event, Event::SetUp { .. }));
    !is_seeded && !has_other_table && !is_set_up
}

/// Whether several keys share a table's only row, such as an offset, a lock or a counter.
fn is_shared_row(serial: &History, label: &str) -> bool {
    let keys = BTreeSet::from_iter(serial.planned_events().map(|event| &event.key));
    let mut tables = recorded_tables(serial).filter(|table| table.label() == label);
    let has_one_row = tables.any(|table| {
        table.seed.is_none() && table.rows.as_ref().is_some_and(|rows| rows.len() == 1)
    });
    has_one_row && keys.len() > 1
}

/// Whether rows have the runner's id of their event, and not only one that an API generates.
pub(super) fn stores_ids(history: &History) -> bool {
    let tables = recorded_tables(history).filter(|table| table.kind == TableKind::Database);
    let mut values =
        tables.flat_map(|table| table.rows.iter().flatten()).flat_map(|row| row.values.values());
    values.any(|value| ordinal_of(value).is_some())
}

/// How long each event of a volume would take: the time between two events of the burst, and its
/// share of the time for which a batch waits. Time that a busy machine can explain is left out.
pub(super) fn time_per_event(serial: &History, burst: &History, events: u32) -> Duration {
    let is_work = |operation| !matches!(operation, Operation::Deliver | Operation::Acknowledge);
    let requests = steps::during_work(burst).into_iter();
    let of_events = requests.filter(|one| one.has_ids && is_work(one.interaction.operation));
    let spans_us = of_events
        .filter_map(|one| Some(own_time_us(burst, *one.first_times_us.first()?, one.last_us)));
    let handling = Duration::from_micros(spans_us.max().unwrap_or(0)) / events.max(1);
    let is_slow = always_pauses(serial) || handling > BEYOND_OVERLOAD;
    let own_handling = if is_slow { handling } else { Duration::ZERO };
    own_handling + median_pause(serial) / GROUP_EVENTS as u32
}

/// A sleep delays every event, but overload spares some. The first event often shows no pause.
fn always_pauses(serial: &History) -> bool {
    let later = footprints::of(serial).skip(1).filter(|footprint| !footprint.tables.is_empty());
    let shortest_us = later.map(|footprint| footprint.longest_pause_us).min();
    shortest_us.is_none_or(|pause_us| Duration::from_micros(pause_us) >= OWN_PAUSE)
}

/// The part of a period that the service would also need on an idle machine. Each request passes
/// the proxy and a server, whose waits for a CPU are not sampled. So each gap between two requests
/// is excused by all that the service itself has starved around that time.
fn own_time_us(history: &History, from_us: u64, to_us: u64) -> u64 {
    let mut times_us = vec![from_us, to_us];
    for event in history.events() {
        if let Event::Requested(request) = event {
            times_us.extend(request.times_by_event.values().flatten());
            times_us.extend(&request.times_without_id);
        }
    }
    times_us.retain(|at_us| (from_us..=to_us).contains(at_us));
    times_us.sort_unstable();
    let starvation = Starvation::of_ready_processes(history.records());
    let own_us = |gap: &[u64]| (gap[1] - gap[0]).saturating_sub(starvation.during(gap[0], gap[1]));
    times_us.windows(2).map(own_us).sum()
}

/// A timer delays most writes, unlike a moment of overload.
fn median_pause(serial: &History) -> Duration {
    let with_writes = footprints::of(serial).filter(|footprint| !footprint.tables.is_empty());
    let mut pauses_us = Vec::from_iter(with_writes.map(|footprint| footprint.longest_pause_us));
    pauses_us.sort_unstable();
    Duration::from_micros(pauses_us.get(pauses_us.len() / 2).copied().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::evidence::event::PlannedEvent;
    use crate::evidence::event::names::Consumed;
    use crate::evidence::event::table::{Row, Table};

    fn history(events: &[Value]) -> History {
        let mut text = String::new();
        for (seq, event) in events.iter().enumerate() {
            text += &json!({"seq": seq, "at_us": 1000, "event": event}).to_string();
            text.push('\n');
        }
        History::parse(&text).expect("a history")
    }

    #[test]
    fn starvation_excuses_slow_requests_but_not_a_sleep() {
        let own_us = |times_us: &[u64], starved_us: u64| {
            let requested = json!({"requested": {
                "process": {"worker": "consumer", "incarnation": 1}, "target": {"topic": "out"},
                "times_by_event": {}, "times_without_id": times_us,
            }});
            let starved = json!({"starved": {
                "period_us": 1000, "starved_us": starved_us, "while_ready_us": starved_us,
            }});
            own_time_us(&history(&[requested, starved]), 0, 400)
        };
        assert_eq!(own_us(&[100, 200, 300], 0), 400);
        assert_eq!(own_us(&[100, 200, 300], 100), 0);
        assert_eq!(own_us(&[], 100), 300);
    }

    #[test]
    fn a_service_is_partly_reached_if_one_of_its_used_topics_lacks_the_event() {
        let input = |worker: &str, topic: &str, messages: u64| {
            let input = Consumed {
                worker: worker.into(),
                topic: topic.into(),
                messages,
                ..Consumed::default()
            };
            json!({"consumed": input})
        };
        let output = |topic: &str, events: u32| {
            let row = Row { events: (1..=events).map(event_id).collect(), ..Row::default() };
            let table =
                Table { aliases: vec![topic.into()], rows: Some(vec![row]), ..Table::default() };
            json!({"table": table})
        };
        let serial = history(&[
            output("placed", 2),
            output("refused", 1),
            input("billing", "placed", 2),
            input("billing", "refused", 1),
            input("mail", "refused", 1),
            input("stock", "placed", 2),
            input("stock", "unused", 0),
        ]);
        assert!(partly_reached(&serial, 1).is_empty());
        assert_eq!(Vec::from_iter(partly_reached(&serial, 2)), ["billing"]);
    }

    #[test]
    fn a_row_that_all_keys_change_is_no_seed_for_them() {
        for (keys, rows, may_add) in [(2, 1, true), (2, 2, false), (1, 1, false)] {
            let planned = |key: u32| {
                let event = PlannedEvent {
                    event: event_id(key),
                    key: format!("k-{key}"),
                    payload_sha256: String::new(),
                    properties: Default::default(),
                    poison: false,
                    marked: false,
                    amount: None,
                };
                json!({"planned": event})
            };
            let rows = Some(vec![Row::default(); rows]);
            let table = Table { name: "t".into(), writes: 2, rows, ..Table::default() };
            let mut events = Vec::from_iter((1..=keys).map(planned));
            events.push(json!({"footprint": {
                "event": "e-0001", "began_us": 0, "ended_us": 0, "longest_pause_us": 0,
                "tables": [{
                    "label": "t", "kind": "database", "writes": 1,
                    "rows": {"added": 0, "changed": 1, "removed": 0},
                }],
            }}));
            events.push(json!({"table": table}));
            assert_eq!(may_add_keys(&history(&events)), may_add, "{keys} keys");
        }
    }

    #[test]
    fn one_long_pause_is_not_a_timer() {
        let footprint = |pause_us: u64| {
            json!({"footprint": {
                "event": "e-0001", "began_us": 0, "ended_us": 0, "longest_pause_us": pause_us,
                "tables": [{"label": "orders", "kind": "database", "writes": 1}],
            }})
        };
        assert_eq!(median_pause(&history(&[900, 0, 0].map(footprint))).as_micros(), 0);
        assert_eq!(median_pause(&history(&[900, 0, 800].map(footprint))).as_micros(), 800);
        assert!(always_pauses(&history(&[0, 254_000, 308_000].map(footprint))));
        assert!(!always_pauses(&history(&[0, 716_000, 91_000].map(footprint))));
    }
}
