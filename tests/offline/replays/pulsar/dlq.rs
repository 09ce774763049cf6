//! Fixed and buggy histories of the Pulsar bug reports about the DLQ and the attempts before it.

use ackproof::internals::{Cursor, Event, Failpoint, FailpointHit, ReadKind, TopicRole};

use super::*;

pub fn replays() -> Vec<BugReplay> {
    vec![b01(), b04(), b07(), b09(), b14(), b16(), b20(), b22()]
}

/// Two of three events are dead-lettered, and then the DLQ is trimmed.
/// Bug: it has no subscription, so the broker deletes them.
fn b01() -> BugReplay {
    let trimmed = |subscriptions: &[&str]| {
        published(3, &[2, 3])
            .extend(handled(CONSUMER, 1))
            .extend([delivered(CONSUMER, 2), delivered(CONSUMER, 3)])
            .and(dlq_counts(ReadKind::During, 2, subscriptions))
            .and(admin_action("trim"))
            .extend(effects(&[(CONSUMER, 1)]))
            .extend(source(3, 3))
    };
    let buggy = trimmed(&[])
        .extend(final_read(TopicRole::DeadLetter, &[]))
        .and(cursor_read(TopicRole::DeadLetter, "redriver", ReadKind::Final, Cursor::Absent))
        .and(dlq_counts(ReadKind::Final, 0, &[]));
    BugReplay {
        report: "b01",
        failing_check: "conserved",
        fixed: trimmed(&["redriver"]).extend(dlq(&[2, 3])).and(reads_done()),
        buggy: buggy.and(reads_done()),
    }
}

/// A delivery of event 2 with the broker's redelivery count.
fn counted(worker: &str, count: u32) -> Event {
    let Event::ClaimAt(hit) = delivered(worker, 2) else { unreachable!() };
    Event::ClaimAt(FailpointHit { redelivery_count: Some(count), ..hit })
}

/// The consumer is killed in its third attempt at event 2. Bug: the count restarts at 0.
fn b04() -> BugReplay {
    let counts_after_crash = |counts: &[u32]| {
        published(2, &[2])
            .extend(handled(CONSUMER, 1))
            .extend((0..3).map(|count| counted(CONSUMER, count)))
            .and(triggered("sigkill", CONSUMER, Failpoint::BeforeNack, 2))
            .and(killed("sigkill", CONSUMER))
            .extend(counts.iter().map(|count| counted(RESTARTED, *count)))
            .extend(effects(&[(CONSUMER, 1)]))
            .extend(source(2, 2))
            .extend(dlq(&[2]))
            .and(reads_done())
    };
    BugReplay {
        report: "b04",
        failing_check: "deliveries",
        fixed: counts_after_crash(&[3]),
        buggy: counts_after_crash(&[0, 1, 2, 3]),
    }
}

fn failed_repeatedly(worker: &str, ordinal: u32, times: usize) -> Vec<Event> {
    std::iter::repeat_n(failed(worker, ordinal), times).flatten().collect()
}

/// Every delivery of event 2 is nacked. Bug: it is redelivered forever and never dead-lettered.
fn b07() -> BugReplay {
    let after_nacks = |times: usize| {
        let history = published(2, &[2]).extend(handled(CONSUMER, 1));
        history.extend(failed_repeatedly(CONSUMER, 2, times)).extend(effects(&[(CONSUMER, 1)]))
    };
    BugReplay {
        report: "b07",
        failing_check: "dead_letters",
        fixed: after_nacks(3).extend(source(2, 2)).extend(dlq(&[2])).and(reads_done()),
        buggy: after_nacks(20).extend(source(2, 1)).extend(dlq(&[])).and(reads_done()),
    }
}

/// Each of two consumers takes 35 s for its event. Bug: after an implicit ACK timeout of 30 s, the
/// second also receives the first one's event, which ends up in the DLQ too.
fn b09() -> BugReplay {
    let slow =
        || published(2, &[]).extend([delivered(FIRST, 1), delivered(SECOND, 2)]).wait_ms(35_000);
    let fixed = slow().extend([acked(FIRST, 1), acked(SECOND, 2)]);
    let fixed = fixed.extend(effects(&[(FIRST, 1), (SECOND, 2)]));
    let buggy = slow().extend([acked(SECOND, 2), delivered(SECOND, 1), acked(FIRST, 1)]);
    let buggy = buggy.wait_ms(35_000).and(acked(SECOND, 1));
    let buggy = buggy.extend(effects(&[(FIRST, 1), (SECOND, 2), (SECOND, 1)]));
    BugReplay {
        report: "b09",
        failing_check: "effects",
        fixed: fixed.extend(source(2, 2)).extend(dlq(&[])).and(reads_done()),
        buggy: buggy.extend(source(2, 2)).extend(dlq(&[1])).and(reads_done()),
    }
}

fn batch_of_three() -> [Event; 3] {
    [1, 2, 3].map(|n| delivered_in_batch(CONSUMER, n))
}

/// Of a batch of three, two events are acknowledged on the second attempt, and the third on its
/// last. Bug: the client sends the third to the DLQ anyway.
fn b14() -> BugReplay {
    let with_dlq = |dead_letters: &[u32]| {
        published_at(3, &[3], batch_position)
            .extend(batch_of_three())
            .extend(batch_of_three())
            .extend([acked(CONSUMER, 1), acked(CONSUMER, 2)])
            .extend([delivered_in_batch(CONSUMER, 3), acked(CONSUMER, 3)])
            .extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]))
            .extend(batched_source(3))
            .extend(dlq(dead_letters))
            .and(reads_done())
    };
    BugReplay {
        report: "b14",
        failing_check: "dead_letters",
        fixed: with_dlq(&[]),
        buggy: with_dlq(&[3]),
    }
}

/// The second event of a batch of three is nacked until it is dead-lettered.
/// Bug: the others are redelivered and dead-lettered with it.
fn b16() -> BugReplay {
    let first_attempt = || {
        published_at(3, &[2], batch_position)
            .extend([delivered_in_batch(CONSUMER, 1), acked(CONSUMER, 1)])
            .extend([delivered_in_batch(CONSUMER, 2), nacked(CONSUMER, 2)])
            .extend([delivered_in_batch(CONSUMER, 3), acked(CONSUMER, 3)])
    };
    let finish = |history: HistoryBuilder, dead_letters: &[u32]| {
        let history =
            history.and(nacked(CONSUMER, 2)).extend(effects(&[(CONSUMER, 1), (CONSUMER, 3)]));
        history.extend(batched_source(3)).extend(dlq(dead_letters)).and(reads_done())
    };
    BugReplay {
        report: "b16",
        failing_check: "deliveries",
        fixed: finish(first_attempt().and(delivered_in_batch(CONSUMER, 2)), &[2]),
        buggy: finish(first_attempt().extend(batch_of_three()), &[1, 2, 3]),
    }
}

/// Event 2 is delivered once from the source topic and twice from the retry topic, and is then
/// dead-lettered. Bug: the dead letter lacks the original topic, and has a retry message's id.
fn b20() -> BugReplay {
    let with_origin = |topic: &str, message_id: &str| {
        let add_origin = |event: &mut Event| {
            if let Event::LogEntry(message) = event
                && message.topic == TopicRole::DeadLetter
            {
                message.properties.insert("REAL_TOPIC".to_owned(), topic.to_owned());
                message.properties.insert("ORIGIN_MESSAGE_ID".to_owned(), message_id.to_owned());
            }
        };
        published(2, &[2])
            .extend(handled(CONSUMER, 1))
            .and(delivered(CONSUMER, 2))
            .extend([
                delivered_at(CONSUMER, 2, "retry/9:0"),
                delivered_at(CONSUMER, 2, "retry/9:1"),
            ])
            .extend(effects(&[(CONSUMER, 1)]))
            .extend(source(2, 2))
            .extend(dlq(&[2]))
            .edit(add_origin)
            .and(reads_done())
    };
    BugReplay {
        report: "b20",
        failing_check: "dead_letters",
        fixed: with_origin("persistent://orders", "7:1:-1"),
        buggy: with_origin("", "9:1:-1"),
    }
}

/// Two consumers with the same name each have a poison event.
/// Bug: the second cannot publish to the DLQ, and keeps nacking its event.
fn b22() -> BugReplay {
    let after_nacks = |times: usize| {
        published(4, &[2, 4])
            .extend(handled(FIRST, 1))
            .extend(failed(FIRST, 2))
            .and(delivered(FIRST, 2))
            .extend(handled(SECOND, 3))
            .extend(failed_repeatedly(SECOND, 4, times))
    };
    let healthy_effects = || effects(&[(FIRST, 1), (SECOND, 3)]);
    let fixed = after_nacks(1).and(delivered(SECOND, 4)).extend(healthy_effects());
    let buggy = after_nacks(4).extend(healthy_effects());
    BugReplay {
        report: "b22",
        failing_check: "dead_letters",
        fixed: fixed.extend(source(4, 4)).extend(dlq(&[2, 4])).and(reads_done()),
        buggy: buggy.extend(source(4, 3)).extend(dlq(&[2])).and(reads_done()),
    }
}
