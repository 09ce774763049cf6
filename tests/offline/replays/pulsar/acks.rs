//! Fixed and buggy histories of the Pulsar bug reports about ACKs, delays and redelivery.

use ackproof::internals::{CallOutcome, Cursor, EntryId, Event, Failpoint, TopicCounts};

use super::*;

pub fn replays() -> Vec<BugReplay> {
    vec![b11(), b12(), b28(), b30(), b33(), b37(), b40(), b44(), b46()]
}

/// Event 2 is neither acknowledged nor nacked.
/// Bug: without an ACK timeout, it is never redelivered.
fn b11() -> BugReplay {
    let second_ignored = || {
        let history = published(3, &[2]).extend(handled(CONSUMER, 1));
        history.and(delivered(CONSUMER, 2)).extend(handled(CONSUMER, 3))
    };
    let all_effects = || effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]);
    let redelivered = second_ignored().extend(handled(CONSUMER, 2));
    BugReplay {
        report: "b11",
        failing_check: "deliveries",
        fixed: redelivered.extend(all_effects()).extend(source(3, 3)).and(reads_done()),
        buggy: second_ignored().extend(all_effects()).extend(source(3, 1)).and(reads_done()),
    }
}

/// Event 2 is nacked three times. Bug: each redelivery is immediate.
fn b12() -> BugReplay {
    let with_delay = |delay_ms: u64| {
        let mut history = published(2, &[2]).extend(handled(CONSUMER, 1));
        for _ in 0..3 {
            history = history.extend(failed(CONSUMER, 2)).wait_ms(delay_ms);
        }
        let history = history.extend(handled(CONSUMER, 2)).and(health(5));
        history
            .extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)]))
            .extend(source(2, 2))
            .and(reads_done())
    };
    BugReplay {
        report: "b12",
        failing_check: "gaps",
        fixed: with_delay(3050),
        buggy: with_delay(0),
    }
}

/// Two events are sent to the retry topic with a delay of 2 s. Bug: the delay depends on the
/// consumer's clock, which is a minute behind for the first and a minute ahead for the second.
fn b28() -> BugReplay {
    let with_delays = |first_ms: u64, second_ms: u64| {
        published(2, &[])
            .extend(handled(CONSUMER, 1))
            .wait_ms(first_ms)
            .and(delivered_at(CONSUMER, 1, "retry/9:0"))
            .extend(handled(CONSUMER, 2))
            .wait_ms(second_ms)
            .and(delivered_at(CONSUMER, 2, "retry/9:1"))
            .and(health(5))
            .extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)]))
            .extend(source(2, 2))
            .and(reads_done())
    };
    BugReplay {
        report: "b28",
        failing_check: "gaps",
        fixed: with_delays(2100, 2100),
        buggy: with_delays(10, 62_000),
    }
}

/// Event 2 of three is nacked once. Bug: neither it nor event 3 is delivered after that.
fn b30() -> BugReplay {
    let second_nacked =
        || published(3, &[2]).extend(handled(CONSUMER, 1)).extend(failed(CONSUMER, 2));
    let fixed = second_nacked().extend(handled(CONSUMER, 3)).extend(handled(CONSUMER, 2));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (CONSUMER, 3), (CONSUMER, 2)]));
    BugReplay {
        report: "b30",
        failing_check: "deliveries",
        fixed: fixed.extend(source(3, 3)).and(reads_done()),
        buggy: second_nacked()
            .extend(effects(&[(CONSUMER, 1)]))
            .extend(source(3, 1))
            .and(reads_done()),
    }
}

/// The consumer is killed after its ACK call for event 2 has returned.
/// Bug: the client has not sent the ACK yet.
fn b33() -> BugReplay {
    let crashed = || {
        let history = published(2, &[]).extend(handled(CONSUMER, 1)).extend(handled(CONSUMER, 2));
        let trigger = triggered("sigkill", CONSUMER, Failpoint::AckReturned, 2);
        history.and(trigger).and(killed("sigkill", CONSUMER))
    };
    let fixed = crashed().extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)]));
    let buggy = crashed().extend(handled(RESTARTED, 2));
    let buggy = buggy.extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (RESTARTED, 2)]));
    BugReplay {
        report: "b33",
        failing_check: "not_redelivered",
        fixed: fixed.extend(source(2, 2)).and(reads_done()),
        buggy: buggy.extend(source(2, 2)).and(reads_done()),
    }
}

/// In a batch of four, events 1 and 3 are acknowledged and 2 is nacked. The consumer is killed
/// before it nacks 4. Bug: the broker applies the first ACK to the whole batch.
fn b37() -> BugReplay {
    let crashed = || {
        published_at(4, &[], batch_position)
            .extend([delivered_in_batch(CONSUMER, 1), acked(CONSUMER, 1)])
            .extend([delivered_in_batch(CONSUMER, 2), nacked(CONSUMER, 2)])
            .extend([delivered_in_batch(CONSUMER, 3), acked(CONSUMER, 3)])
            .and(delivered_in_batch(CONSUMER, 4))
            .and(triggered("sigkill", CONSUMER, Failpoint::BeforeNack, 4))
            .and(killed("sigkill", CONSUMER))
    };
    let fixed = crashed()
        .extend([delivered_in_batch(RESTARTED, 2), acked(RESTARTED, 2)])
        .extend([delivered_in_batch(RESTARTED, 4), acked(RESTARTED, 4)])
        .extend(effects(&[(CONSUMER, 1), (CONSUMER, 3), (RESTARTED, 2), (RESTARTED, 4)]));
    let buggy = crashed().extend(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
    BugReplay {
        report: "b37",
        failing_check: "conserved",
        fixed: fixed.extend(batched_source(4)).and(source_counts(6)).and(reads_done()),
        buggy: buggy.extend(batched_source(4)).and(source_counts(4)).and(reads_done()),
    }
}

/// The final read of a cursor that has individually acknowledged ranges after its mark.
fn cursor_with_ranges(mark_delete: EntryId, acked_ranges: &[(EntryId, EntryId)]) -> Event {
    final_cursor(Cursor::MarkDelete { mark_delete, acked_ranges: acked_ranges.to_vec() })
}

/// One consumer has the odd events and another the even ones. The first crashes on event 3.
/// Bug: the remaining odd events are not redelivered.
fn b40() -> BugReplay {
    let crashed = || {
        published(6, &[])
            .extend(handled(FIRST, 1))
            .extend(handled(SECOND, 2))
            .and(delivered(FIRST, 3))
            .and(triggered("sigkill", FIRST, Failpoint::BeforeAck, 3))
            .and(killed("sigkill", FIRST))
            .extend(handled(SECOND, 4))
            .extend(handled(SECOND, 6))
    };
    let shared_effects =
        || effects(&[(FIRST, 1), (SECOND, 2), (FIRST, 3), (SECOND, 4), (SECOND, 6)]);
    let taken_over = crashed().extend(handled(SECOND, 3)).extend(handled(SECOND, 5));
    let fixed = taken_over.extend(shared_effects()).and(effect(6, SECOND, 5)).extend(source(6, 6));
    let evens_acked = cursor_with_ranges((7, 1), &[((7, 2), (7, 3)), ((7, 4), (7, 5))]);
    let buggy = crashed().extend(shared_effects()).extend(source_log(6, default_position));
    BugReplay {
        report: "b40",
        failing_check: "drained",
        fixed: fixed.and(source_counts(7)).and(reads_done()),
        buggy: buggy.and(evens_acked).and(source_counts(5)).and(reads_done()),
    }
}

/// Events alternate between two partitions, ledgers 7 and 8, and the broker restarts after the
/// first two. Bug: the consumer stops reading the second partition.
fn b44() -> BugReplay {
    let position_of = |n: u32| format!("{}:{}", 8 - n % 2, (n - 1) / 2);
    let handling = |ordinals: &[u32], acked_ranges: &[(EntryId, EntryId)]| {
        let mut history = published_at(4, &[], position_of);
        for &ordinal in ordinals {
            let position = format!("orders/{}", position_of(ordinal));
            history = history.and(delivered_at(CONSUMER, ordinal, &position));
            history = history.and(acked(CONSUMER, ordinal));
        }
        let rows: Vec<(&str, u32)> = ordinals.iter().map(|n| (CONSUMER, *n)).collect();
        let history = history.extend(effects(&rows)).extend(source_log(4, position_of));
        history.and(cursor_with_ranges((7, 1), acked_ranges)).and(reads_done())
    };
    BugReplay {
        report: "b44",
        failing_check: "drained",
        fixed: handling(&[1, 2, 3, 4], &[((8, -1), (8, 1))]),
        buggy: handling(&[1, 2, 3], &[((8, -1), (8, 0))]),
    }
}

/// Since it loaded the topic, the broker has stored and delivered `count` messages.
fn messages_in_and_out(count: u64) -> Event {
    let Event::TopicCounts(counts) = source_counts(count) else { unreachable!() };
    Event::TopicCounts(TopicCounts { messages_in: Some(count), ..counts })
}

/// Event 2 is resent after a storage error. Bug: the broker acknowledges the retry as a duplicate,
/// without a position, although it never stored the message.
fn b46() -> BugReplay {
    let resent = |full_position: Option<&str>| {
        let history = HistoryBuilder::new().extend((1..=2).map(planned)).and(confirmed(1, "7:0"));
        history.and(publish_result(2, CallOutcome::Ok, full_position)).extend(handled(CONSUMER, 1))
    };
    let fixed = resent(Some("orders/7:1")).extend(handled(CONSUMER, 2));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)])).extend(source(2, 2));
    let buggy = resent(None).extend(effects(&[(CONSUMER, 1)])).extend(source(1, 1));
    BugReplay {
        report: "b46",
        failing_check: "conserved",
        fixed: fixed.and(messages_in_and_out(2)).and(reads_done()),
        buggy: buggy.and(messages_in_and_out(1)).and(reads_done()),
    }
}
