//! Fixed and buggy histories of the Kafka bug reports about application patterns: DLQs, outbox
//! relays, inboxes and redrives.

use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{Event, ProbeTiming, ReadKind};
use ackproof::names::{CallOutcome, Failpoint, Operation, TopicRole};

use super::*;

const RELAY: &str = "relay/1";

pub fn replays() -> Vec<Replay> {
    vec![b73(), b78(), b82(), b87(), b90(), b95()]
}

/// The final read of the DLQ, and of the redriver's offsets in it.
fn dlq(messages: &[(u32, &str)], redriver_cursor: Cursor) -> Vec<Event> {
    let mut events = log(TopicRole::DeadLetter, messages);
    events.push(stands_at(TopicRole::DeadLetter, "redriver", ReadKind::Final, redriver_cursor));
    events
}

/// Poison events 1 to 3 are in three partitions, and the DLQ has two. Bug: the third dead letter is
/// sent to a partition that does not exist, so event 3 is never acknowledged.
fn b73() -> Replay {
    let position_of = |n: u32| String::from(["0@0", "1@0", "2@0", "0@1"][n as usize - 1]);
    let third_pending = || {
        published_at(4, &[1, 2, 3], position_of)
            .all(handled_at(CONSUMER, 1, "0@0"))
            .all(handled_at(CONSUMER, 2, "1@0"))
            .and(delivered_at(CONSUMER, 3, "2@0"))
            .all(handled_at(CONSUMER, 4, "0@1"))
            .all(effects(&[(CONSUMER, 4)]))
    };
    let finish = |history: Story, offsets: &[(i32, i64)], dead_letters: &[(u32, &str)]| {
        history
            .all(log(TopicRole::Source, &[(1, "0@0"), (2, "1@0"), (3, "2@0"), (4, "0@1")]))
            .and(stands(Cursor::Committed(offsets.to_vec())))
            .all(dlq(dead_letters, Cursor::Absent))
            .and(reads_done())
    };
    let fixed = third_pending().and(acked(CONSUMER, 3));
    let failed_publish = call(CONSUMER, Operation::DeadLetter, 3, CallOutcome::Error, None);
    let dead_letters = [(1, "0@0"), (2, "1@0"), (3, "0@1")];
    Replay {
        report: "b73",
        broken: "dead_letters",
        fixed: finish(fixed, &[(0, 2), (1, 1), (2, 1)], &dead_letters),
        buggy: finish(third_pending().and(failed_publish), &[(0, 2), (1, 1)], &dead_letters[..2]),
    }
}

/// A relay published the event's outbox row at this position.
fn relayed(worker: &str, ordinal: u32, position: &str) -> Event {
    call(worker, Operation::Publish, ordinal, CallOutcome::Ok, Some(&format!("orders/{position}")))
}

/// Outbox row 2 is committed before row 1.
/// Bug: the relay polls only for higher ids and skips row 1.
fn b78() -> Replay {
    let second_relayed =
        || workload(2, &[]).and(relayed(RELAY, 2, "0@0")).all(handled_at(CONSUMER, 2, "0@0"));
    let fixed = second_relayed().and(relayed(RELAY, 1, "0@1")).all(handled_at(CONSUMER, 1, "0@1"));
    let fixed = fixed.all(effects(&[(CONSUMER, 2), (CONSUMER, 1)]));
    let buggy = second_relayed().all(effects(&[(CONSUMER, 2)]));
    Replay {
        report: "b78",
        broken: "confirmed",
        fixed: fixed.all(source_with(&[(2, "0@0"), (1, "0@1")], 2)).and(reads_done()),
        buggy: buggy.all(source_with(&[(2, "0@0")], 1)).and(reads_done()),
    }
}

/// Row 2 is due for a retry. One relay publishes it and is slow to mark it as published.
/// Bug: all other relays publish it too.
fn b82() -> Replay {
    let retried_by = |relays: &[&str]| {
        let mut messages = vec![(1, String::from("0@0"))];
        let mut history = workload(2, &[])
            .and(relayed("relay-1/1", 1, "0@0"))
            .all(handled(CONSUMER, 1))
            .wait_ms(5000)
            .and(triggered("slow", relays[0], Failpoint::OutboxPublished, 2));
        for (offset, relay) in (1..).zip(relays) {
            let position = format!("0@{offset}");
            history = history.and(relayed(relay, 2, &position));
            history = history.all(handled_at(CONSUMER, 2, &position));
            messages.push((2, position));
        }
        let source_log = source_with(&borrowed(&messages), messages.len() as i64);
        history.all(effects(&[(CONSUMER, 1), (CONSUMER, 2)])).all(source_log).and(reads_done())
    };
    Replay {
        report: "b82",
        broken: "messages",
        fixed: retried_by(&["relay-2/1"]),
        buggy: retried_by(&["relay-1/1", "relay-2/1", "relay-3/1"]),
    }
}

/// Row 2 is written while the relay is failing over. Bug: the relay resumes at row 3.
fn b87() -> Replay {
    let first_relayed = || workload(3, &[]).and(relayed(RELAY, 1, "0@0")).all(handled(CONSUMER, 1));
    let fixed = first_relayed()
        .all([2, 3].map(|n| relayed(RELAY, n, &default_position(n))))
        .all(handled_each(CONSUMER, 2..=3))
        .all(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    let buggy = first_relayed().and(relayed(RELAY, 3, "0@1")).all(handled_at(CONSUMER, 3, "0@1"));
    let buggy = buggy.all(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
    Replay {
        report: "b87",
        broken: "confirmed",
        fixed: fixed.all(source(3, 3)).and(reads_done()),
        buggy: buggy.all(source_with(&[(1, "0@0"), (3, "0@1")], 2)).and(reads_done()),
    }
}

/// The database is down when event 2 is delivered.
/// Bug: its offset is committed first, so it is lost when the attempts run out.
fn b90() -> Replay {
    let second_received =
        || published(3, &[]).all(handled(CONSUMER, 1)).and(delivered(CONSUMER, 2));
    let outage = |history: Story| {
        history.and(call(CONSUMER, Operation::Effect, 2, CallOutcome::Error, None)).wait_ms(20_000)
    };
    let fixed = outage(second_received()).all(handled_each(CONSUMER, 2..=3));
    let fixed = fixed.all(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    let buggy = outage(second_received().and(acked(CONSUMER, 2))).all(handled(CONSUMER, 3));
    let buggy = buggy.all(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
    Replay {
        report: "b90",
        broken: "conserved",
        fixed: fixed.all(source(3, 3)).and(reads_done()),
        buggy: buggy.all(source(3, 3)).and(reads_done()),
    }
}

/// The redriver is killed after republishing the first of two dead letters.
/// Bug: it has already acknowledged both in the DLQ.
fn b95() -> Replay {
    let repaired = "fixed/1";
    let interrupted = || {
        published(3, &[2, 3])
            .all(handled_each(CONSUMER, 1..=3))
            .and(triggered("sigkill", "redriver/1", Failpoint::Redriven, 2))
            .and(probe_redriven("sigkill", ProbeTiming::Before, 2, 1))
            .and(killed("sigkill", "redriver/1"))
            .and(probe_redriven("sigkill", ProbeTiming::After, 2, 1))
            .all(handled_at(repaired, 2, "0@3"))
    };
    let copies = [(1, "0@0"), (2, "0@1"), (3, "0@2"), (2, "0@3"), (3, "0@4")];
    let drained_dlq = || dlq(&[(2, "0@0"), (3, "0@1")], committed(2));
    let fixed = interrupted().all(handled_at(repaired, 3, "0@4")).all([redriven(2), redriven(3)]);
    let fixed = fixed.all(effects(&[(CONSUMER, 1), (repaired, 2), (repaired, 3)]));
    let buggy = interrupted().and(redriven(2)).all(effects(&[(CONSUMER, 1), (repaired, 2)]));
    Replay {
        report: "b95",
        broken: "conserved",
        fixed: fixed.all(source_with(&copies, 5)).all(drained_dlq()).and(reads_done()),
        buggy: buggy.all(source_with(&copies[..4], 4)).all(drained_dlq()).and(reads_done()),
    }
}
