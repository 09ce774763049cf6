//! Fixed and buggy histories of the Kafka bug reports about application patterns: DLQs, outbox
//! relays, inboxes and redrives.

use ackproof::internals::{
    CallOutcome, Cursor, Event, Failpoint, Operation, ProbeTiming, ReadKind, TopicRole,
};

use super::*;

const RELAY: &str = "relay/1";

pub fn replays() -> Vec<BugReplay> {
    vec![b73(), b78(), b82(), b87(), b90(), b95()]
}

/// The final read of the DLQ, and of the redriver's offsets in it.
fn dlq(messages: &[(u32, &str)], redriver_cursor: Cursor) -> Vec<Event> {
    let mut events = final_read(TopicRole::DeadLetter, messages);
    events.push(cursor_read(TopicRole::DeadLetter, "redriver", ReadKind::Final, redriver_cursor));
    events
}

/// Poison events 1 to 3 are in three partitions, and the DLQ has two. Bug: the third dead letter is
/// sent to a partition that does not exist, so event 3 is never acknowledged.
fn b73() -> BugReplay {
    let position_of = |n: u32| String::from(["0@0", "1@0", "2@0", "0@1"][n as usize - 1]);
    let third_pending = || {
        published_at(4, &[1, 2, 3], position_of)
            .extend(handled_at(CONSUMER, 1, "0@0"))
            .extend(handled_at(CONSUMER, 2, "1@0"))
            .and(received_at(CONSUMER, 3, "2@0"))
            .extend(handled_at(CONSUMER, 4, "0@1"))
            .extend(effects(&[(CONSUMER, 4)]))
    };
    let finish = |history: HistoryBuilder, offsets: &[(i32, i64)], dead_letters: &[(u32, &str)]| {
        history
            .extend(final_read(
                TopicRole::Source,
                &[(1, "0@0"), (2, "1@0"), (3, "2@0"), (4, "0@1")],
            ))
            .and(final_cursor(Cursor::Committed(offsets.to_vec())))
            .extend(dlq(dead_letters, Cursor::Absent))
            .and(reads_done())
    };
    let fixed = third_pending().and(acked(CONSUMER, 3));
    let failed_publish = call_result(CONSUMER, Operation::DeadLetter, 3, CallOutcome::Error, None);
    let dead_letters = [(1, "0@0"), (2, "1@0"), (3, "0@1")];
    BugReplay {
        report: "b73",
        failing_check: "dead_letters",
        fixed: finish(fixed, &[(0, 2), (1, 1), (2, 1)], &dead_letters),
        buggy: finish(third_pending().and(failed_publish), &[(0, 2), (1, 1)], &dead_letters[..2]),
    }
}

/// A relay published the event's outbox row at this position.
fn relayed(worker: &str, ordinal: u32, position: &str) -> Event {
    call_result(
        worker,
        Operation::Publish,
        ordinal,
        CallOutcome::Ok,
        Some(&format!("orders/{position}")),
    )
}

/// Outbox row 2 is committed before row 1.
/// Bug: the relay polls only for higher ids and skips row 1.
fn b78() -> BugReplay {
    let second_relayed =
        || workload(2, &[]).and(relayed(RELAY, 2, "0@0")).extend(handled_at(CONSUMER, 2, "0@0"));
    let fixed =
        second_relayed().and(relayed(RELAY, 1, "0@1")).extend(handled_at(CONSUMER, 1, "0@1"));
    let fixed = fixed.extend(effects(&[(CONSUMER, 2), (CONSUMER, 1)]));
    let buggy = second_relayed().extend(effects(&[(CONSUMER, 2)]));
    BugReplay {
        report: "b78",
        failing_check: "confirmed",
        fixed: fixed.extend(source_with(&[(2, "0@0"), (1, "0@1")], 2)).and(reads_done()),
        buggy: buggy.extend(source_with(&[(2, "0@0")], 1)).and(reads_done()),
    }
}

/// Row 2 is due for a retry. One relay publishes it and is slow to mark it as published.
/// Bug: all other relays publish it too.
fn b82() -> BugReplay {
    let retried_by = |relays: &[&str]| {
        let mut messages = vec![(1, String::from("0@0"))];
        let mut history = workload(2, &[])
            .and(relayed("relay-1/1", 1, "0@0"))
            .extend(handled(CONSUMER, 1))
            .wait_ms(5000)
            .and(triggered("slow", relays[0], Failpoint::OutboxPublished, 2));
        for (offset, relay) in (1..).zip(relays) {
            let position = format!("0@{offset}");
            history = history.and(relayed(relay, 2, &position));
            history = history.extend(handled_at(CONSUMER, 2, &position));
            messages.push((2, position));
        }
        let source_log = source_with(&borrowed(&messages), messages.len() as i64);
        history
            .extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)]))
            .extend(source_log)
            .and(reads_done())
    };
    BugReplay {
        report: "b82",
        failing_check: "messages",
        fixed: retried_by(&["relay-2/1"]),
        buggy: retried_by(&["relay-1/1", "relay-2/1", "relay-3/1"]),
    }
}

/// Row 2 is written while the relay is failing over. Bug: the relay resumes at row 3.
fn b87() -> BugReplay {
    let first_relayed =
        || workload(3, &[]).and(relayed(RELAY, 1, "0@0")).extend(handled(CONSUMER, 1));
    let fixed = first_relayed()
        .extend([2, 3].map(|n| relayed(RELAY, n, &default_position(n))))
        .extend(handled_each(CONSUMER, 2..=3))
        .extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    let buggy =
        first_relayed().and(relayed(RELAY, 3, "0@1")).extend(handled_at(CONSUMER, 3, "0@1"));
    let buggy = buggy.extend(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
    BugReplay {
        report: "b87",
        failing_check: "confirmed",
        fixed: fixed.extend(source(3, 3)).and(reads_done()),
        buggy: buggy.extend(source_with(&[(1, "0@0"), (3, "0@1")], 2)).and(reads_done()),
    }
}

/// The database is down when event 2 is delivered.
/// Bug: its offset is committed first, so it is lost when the attempts run out.
fn b90() -> BugReplay {
    let second_received =
        || published(3, &[]).extend(handled(CONSUMER, 1)).and(delivered(CONSUMER, 2));
    let outage = |history: HistoryBuilder| {
        history
            .and(call_result(CONSUMER, Operation::Effect, 2, CallOutcome::Error, None))
            .wait_ms(20_000)
    };
    let fixed = outage(second_received()).extend(handled_each(CONSUMER, 2..=3));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    let buggy = outage(second_received().and(acked(CONSUMER, 2))).extend(handled(CONSUMER, 3));
    let buggy = buggy.extend(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
    BugReplay {
        report: "b90",
        failing_check: "conserved",
        fixed: fixed.extend(source(3, 3)).and(reads_done()),
        buggy: buggy.extend(source(3, 3)).and(reads_done()),
    }
}

/// The redriver is killed after republishing the first of two dead letters.
/// Bug: it has already acknowledged both in the DLQ.
fn b95() -> BugReplay {
    let repaired = "fixed/1";
    let interrupted = || {
        published(3, &[2, 3])
            .extend(handled_each(CONSUMER, 1..=3))
            .and(triggered("sigkill", "redriver/1", Failpoint::Redriven, 2))
            .and(redrive_probe("sigkill", ProbeTiming::Before, 2, 1))
            .and(killed("sigkill", "redriver/1"))
            .and(redrive_probe("sigkill", ProbeTiming::After, 2, 1))
            .extend(handled_at(repaired, 2, "0@3"))
    };
    let copies = [(1, "0@0"), (2, "0@1"), (3, "0@2"), (2, "0@3"), (3, "0@4")];
    let drained_dlq = || dlq(&[(2, "0@0"), (3, "0@1")], committed(2));
    let fixed =
        interrupted().extend(handled_at(repaired, 3, "0@4")).extend([redriven(2), redriven(3)]);
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (repaired, 2), (repaired, 3)]));
    let buggy = interrupted().and(redriven(2)).extend(effects(&[(CONSUMER, 1), (repaired, 2)]));
    BugReplay {
        report: "b95",
        failing_check: "conserved",
        fixed: fixed.extend(source_with(&copies, 5)).extend(drained_dlq()).and(reads_done()),
        buggy: buggy.extend(source_with(&copies[..4], 4)).extend(drained_dlq()).and(reads_done()),
    }
}
