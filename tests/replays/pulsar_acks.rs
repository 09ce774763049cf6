//! Fixed and buggy histories of the Pulsar bug reports about ACKs, delays and redelivery.

use ackproof::evidence::cursor::{Cursor, EntryId};
use ackproof::evidence::event::{Event, TopicCounts};
use ackproof::names::{CallOutcome, Failpoint};

use super::*;

pub fn replays() -> Vec<Replay> {
    vec![b11(), b12(), b28(), b30(), b33(), b37(), b40(), b44(), b46()]
}

/// Event 2 is neither acknowledged nor nacked.
/// Bug: without an ACK timeout, it is never redelivered.
fn b11() -> Replay {
    let second_ignored = || {
        let history = published(3, &[2]).all(handled(CONSUMER, 1));
        history.and(delivered(CONSUMER, 2)).all(handled(CONSUMER, 3))
    };
    let all_effects = || effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]);
    let redelivered = second_ignored().all(handled(CONSUMER, 2));
    Replay {
        report: "b11",
        broken: "deliveries",
        fixed: redelivered.all(all_effects()).all(source(3, 3)).and(reads_done()),
        buggy: second_ignored().all(all_effects()).all(source(3, 1)).and(reads_done()),
    }
}

/// Event 2 is nacked three times. Bug: each redelivery is immediate.
fn b12() -> Replay {
    let with_delay = |delay_ms: u64| {
        let mut history = published(2, &[2]).all(handled(CONSUMER, 1));
        for _ in 0..3 {
            history = history.all(failed(CONSUMER, 2)).wait_ms(delay_ms);
        }
        let history = history.all(handled(CONSUMER, 2)).and(health(5));
        history.all(effects(&[(CONSUMER, 1), (CONSUMER, 2)])).all(source(2, 2)).and(reads_done())
    };
    Replay { report: "b12", broken: "gaps", fixed: with_delay(3050), buggy: with_delay(0) }
}

/// Two events are sent to the retry topic with a delay of 2 s. Bug: the delay depends on the
/// consumer's clock, which is a minute behind for the first and a minute ahead for the second.
fn b28() -> Replay {
    let with_delays = |first_ms: u64, second_ms: u64| {
        published(2, &[])
            .all(handled(CONSUMER, 1))
            .wait_ms(first_ms)
            .and(delivered_at(CONSUMER, 1, "retry/9:0"))
            .all(handled(CONSUMER, 2))
            .wait_ms(second_ms)
            .and(delivered_at(CONSUMER, 2, "retry/9:1"))
            .and(health(5))
            .all(effects(&[(CONSUMER, 1), (CONSUMER, 2)]))
            .all(source(2, 2))
            .and(reads_done())
    };
    Replay {
        report: "b28",
        broken: "gaps",
        fixed: with_delays(2100, 2100),
        buggy: with_delays(10, 62_000),
    }
}

/// Event 2 of three is nacked once. Bug: neither it nor event 3 is delivered after that.
fn b30() -> Replay {
    let second_nacked = || published(3, &[2]).all(handled(CONSUMER, 1)).all(failed(CONSUMER, 2));
    let fixed = second_nacked().all(handled(CONSUMER, 3)).all(handled(CONSUMER, 2));
    let fixed = fixed.all(effects(&[(CONSUMER, 1), (CONSUMER, 3), (CONSUMER, 2)]));
    Replay {
        report: "b30",
        broken: "deliveries",
        fixed: fixed.all(source(3, 3)).and(reads_done()),
        buggy: second_nacked().all(effects(&[(CONSUMER, 1)])).all(source(3, 1)).and(reads_done()),
    }
}

/// The consumer is killed after its ACK call for event 2 has returned.
/// Bug: the client has not sent the ACK yet.
fn b33() -> Replay {
    let crashed = || {
        let history = published(2, &[]).all(handled(CONSUMER, 1)).all(handled(CONSUMER, 2));
        let trigger = triggered("sigkill", CONSUMER, Failpoint::AckReturned, 2);
        history.and(trigger).and(killed("sigkill", CONSUMER))
    };
    let fixed = crashed().all(effects(&[(CONSUMER, 1), (CONSUMER, 2)]));
    let buggy = crashed().all(handled(RESTARTED, 2));
    let buggy = buggy.all(effects(&[(CONSUMER, 1), (CONSUMER, 2), (RESTARTED, 2)]));
    Replay {
        report: "b33",
        broken: "not_redelivered",
        fixed: fixed.all(source(2, 2)).and(reads_done()),
        buggy: buggy.all(source(2, 2)).and(reads_done()),
    }
}

/// In a batch of four, events 1 and 3 are acknowledged and 2 is nacked. The consumer is killed
/// before it nacks 4. Bug: the broker applies the first ACK to the whole batch.
fn b37() -> Replay {
    let crashed = || {
        published_at(4, &[], batch_position)
            .all([delivered_in_batch(CONSUMER, 1), acked(CONSUMER, 1)])
            .all([delivered_in_batch(CONSUMER, 2), nacked(CONSUMER, 2)])
            .all([delivered_in_batch(CONSUMER, 3), acked(CONSUMER, 3)])
            .and(delivered_in_batch(CONSUMER, 4))
            .and(triggered("sigkill", CONSUMER, Failpoint::BeforeNack, 4))
            .and(killed("sigkill", CONSUMER))
    };
    let fixed = crashed()
        .all([delivered_in_batch(RESTARTED, 2), acked(RESTARTED, 2)])
        .all([delivered_in_batch(RESTARTED, 4), acked(RESTARTED, 4)])
        .all(effects(&[(CONSUMER, 1), (CONSUMER, 3), (RESTARTED, 2), (RESTARTED, 4)]));
    let buggy = crashed().all(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
    Replay {
        report: "b37",
        broken: "conserved",
        fixed: fixed.all(batched_source(4)).and(source_counts(6)).and(reads_done()),
        buggy: buggy.all(batched_source(4)).and(source_counts(4)).and(reads_done()),
    }
}

/// The final read of a cursor that has individually acknowledged ranges after its mark.
fn cursor_with_ranges(mark_delete: EntryId, acked_ranges: &[(EntryId, EntryId)]) -> Event {
    stands(Cursor::MarkDelete { mark_delete, acked_ranges: acked_ranges.to_vec() })
}

/// One consumer has the odd events and another the even ones. The first crashes on event 3.
/// Bug: the remaining odd events are not redelivered.
fn b40() -> Replay {
    let crashed = || {
        published(6, &[])
            .all(handled(FIRST, 1))
            .all(handled(SECOND, 2))
            .and(delivered(FIRST, 3))
            .and(triggered("sigkill", FIRST, Failpoint::BeforeAck, 3))
            .and(killed("sigkill", FIRST))
            .all(handled(SECOND, 4))
            .all(handled(SECOND, 6))
    };
    let shared_effects =
        || effects(&[(FIRST, 1), (SECOND, 2), (FIRST, 3), (SECOND, 4), (SECOND, 6)]);
    let taken_over = crashed().all(handled(SECOND, 3)).all(handled(SECOND, 5));
    let fixed = taken_over.all(shared_effects()).and(effect(6, SECOND, 5)).all(source(6, 6));
    let evens_acked = cursor_with_ranges((7, 1), &[((7, 2), (7, 3)), ((7, 4), (7, 5))]);
    let buggy = crashed().all(shared_effects()).all(source_log(6, default_position));
    Replay {
        report: "b40",
        broken: "drained",
        fixed: fixed.and(source_counts(7)).and(reads_done()),
        buggy: buggy.and(evens_acked).and(source_counts(5)).and(reads_done()),
    }
}

/// Events alternate between two partitions, ledgers 7 and 8, and the broker restarts after the
/// first two. Bug: the consumer stops reading the second partition.
fn b44() -> Replay {
    let position_of = |n: u32| format!("{}:{}", 8 - n % 2, (n - 1) / 2);
    let handling = |ordinals: &[u32], acked_ranges: &[(EntryId, EntryId)]| {
        let mut history = published_at(4, &[], position_of);
        for &ordinal in ordinals {
            let position = format!("orders/{}", position_of(ordinal));
            history = history.and(delivered_at(CONSUMER, ordinal, &position));
            history = history.and(acked(CONSUMER, ordinal));
        }
        let rows: Vec<(&str, u32)> = ordinals.iter().map(|n| (CONSUMER, *n)).collect();
        let history = history.all(effects(&rows)).all(source_log(4, position_of));
        history.and(cursor_with_ranges((7, 1), acked_ranges)).and(reads_done())
    };
    Replay {
        report: "b44",
        broken: "drained",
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
fn b46() -> Replay {
    let resent = |full_position: Option<&str>| {
        let history = Story::new().all((1..=2).map(planned)).and(confirmed(1, "7:0"));
        history.and(publish(2, CallOutcome::Ok, full_position)).all(handled(CONSUMER, 1))
    };
    let fixed = resent(Some("orders/7:1")).all(handled(CONSUMER, 2));
    let fixed = fixed.all(effects(&[(CONSUMER, 1), (CONSUMER, 2)])).all(source(2, 2));
    let buggy = resent(None).all(effects(&[(CONSUMER, 1)])).all(source(1, 1));
    Replay {
        report: "b46",
        broken: "conserved",
        fixed: fixed.and(messages_in_and_out(2)).and(reads_done()),
        buggy: buggy.and(messages_in_and_out(1)).and(reads_done()),
    }
}
