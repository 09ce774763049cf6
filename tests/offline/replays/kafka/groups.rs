//! Fixed and buggy histories of the Kafka bug reports about offsets, consumer groups and producers.

use ackproof::internals::{CallOutcome, Event, Failpoint, FailpointHit, ProbeTiming};

use super::*;

pub fn replays() -> Vec<BugReplay> {
    vec![b48(), b51(), b53(), b58(), b61(), b65(), b66(), b68(), b71()]
}

/// The consumer is killed during the transaction of event 2.
/// Bug: the client has already auto-committed the offset after it.
fn b48() -> BugReplay {
    let crash = |is_committed: bool| {
        published(3, &[])
            .extend(handled(CONSUMER, 1))
            .and(delivered(CONSUMER, 2))
            .and(triggered("sigkill", CONSUMER, Failpoint::InTransaction, 2))
            .and(probe("sigkill", ProbeTiming::Before, 2, 0, is_committed))
            .and(killed("sigkill", CONSUMER))
            .and(probe("sigkill", ProbeTiming::After, 2, 0, is_committed))
    };
    let fixed = crash(false).extend(handled_each(RESTARTED, 2..=3));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (RESTARTED, 2), (RESTARTED, 3)]));
    let buggy = crash(true).extend(handled(RESTARTED, 3));
    let buggy = buggy.extend(effects(&[(CONSUMER, 1), (RESTARTED, 3)]));
    BugReplay {
        report: "b48",
        failing_check: "conserved",
        fixed: fixed.extend(source(3, 3)).and(reads_done()),
        buggy: buggy.extend(source(3, 3)).and(reads_done()),
    }
}

/// Events 1 and 2 are buffered and unacknowledged when event 3 fails. The consumer is killed during
/// the retry. Bug: the client has committed the offset after event 2.
fn b51() -> BugReplay {
    let buffering = "gatherer/1";
    let resumed_at = |first: u32| {
        let rows: Vec<_> = (first..=4).map(|n| (CONSUMER, n)).collect();
        published(4, &[1, 2])
            .extend([1, 2, 3, 3].map(|n| delivered(buffering, n)))
            .and(triggered("sigkill", buffering, Failpoint::Received, 3))
            .and(probe("sigkill", ProbeTiming::Before, 3, 0, false))
            .and(killed("sigkill", buffering))
            .and(probe("sigkill", ProbeTiming::After, 3, 0, false))
            .extend(handled_each(CONSUMER, first..=4))
            .extend(effects(&rows))
            .extend(source(4, 4))
            .and(reads_done())
    };
    BugReplay {
        report: "b51",
        failing_check: "conserved",
        fixed: resumed_at(1),
        buggy: resumed_at(3),
    }
}

/// One consumer is slow with event 2, so the group gives it to another.
/// Bug: both commit its effect.
fn b53() -> BugReplay {
    let rebalanced = || {
        let history = published(3, &[]).extend(handled(FIRST, 1)).and(delivered(FIRST, 2));
        history.and(triggered("late", FIRST, Failpoint::InTransaction, 2)).and(delivered(SECOND, 2))
    };
    let lock_wait =
        Event::Blocked { event: event_id(2), waiter: process(SECOND), blocker: process(FIRST) };
    let finish = |history: HistoryBuilder, rows: &[(&str, u32)]| {
        let history = history.and(held("late", FIRST, 1600)).and(acked(SECOND, 2));
        history
            .extend(handled(SECOND, 3))
            .extend(effects(rows))
            .extend(source(3, 3))
            .and(reads_done())
    };
    BugReplay {
        report: "b53",
        failing_check: "effects",
        fixed: finish(rebalanced().and(lock_wait), &[(FIRST, 1), (FIRST, 2), (SECOND, 3)]),
        buggy: finish(rebalanced(), &[(FIRST, 1), (SECOND, 2), (FIRST, 2), (SECOND, 3)]),
    }
}

/// Both events are processed, and then the group is empty for 90 s.
/// Bug: its offsets expire, so the next member receives both again.
fn b58() -> BugReplay {
    let idle = || published(2, &[]).extend(handled_each(CONSUMER, 1..=2)).wait_ms(90_000);
    let finish = |history: HistoryBuilder| {
        history
            .extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)]))
            .extend(source(2, 2))
            .and(reads_done())
    };
    BugReplay {
        report: "b58",
        failing_check: "not_redelivered",
        fixed: finish(idle()),
        buggy: finish(idle().extend(handled_each("later/1", 1..=2))),
    }
}

/// The broker restarts while event 2 is in flight. Bug: every later publish fails.
fn b61() -> BugReplay {
    let fixed = published(3, &[]).extend(handled_each(CONSUMER, 1..=3));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    let buggy = workload(3, &[])
        .and(confirmed(1, "0@0"))
        .and(publish_result(2, CallOutcome::Unknown, None))
        .and(publish_result(3, CallOutcome::Error, None))
        .extend(handled(CONSUMER, 1));
    BugReplay {
        report: "b61",
        failing_check: "confirmed",
        fixed: fixed.extend(source(3, 3)).and(reads_done()),
        buggy: buggy.extend(effects(&[(CONSUMER, 1)])).extend(source(1, 1)).and(reads_done()),
    }
}

/// Two transactions have their markers at offsets 2 and 4, so a finished consumer is at offset 4
/// while the log ends at 5. Bug: a consumer waits for a record at a marker's offset. The upstream
/// report has it at the last marker, and this history at the first.
fn b65() -> BugReplay {
    let position_of = |n: u32| String::from(["0@0", "0@1", "0@3"][n as usize - 1]);
    let at_first_marker = || {
        let history = published_at(3, &[], position_of).extend(handled(CONSUMER, 1));
        history.extend(handled_at(CONSUMER, 2, "0@1"))
    };
    let source_at = |offset| source_with(&[(1, "0@0"), (2, "0@1"), (3, "0@3")], offset);
    let fixed = at_first_marker().extend(handled_at(CONSUMER, 3, "0@3"));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    let buggy = at_first_marker().extend(effects(&[(CONSUMER, 1), (CONSUMER, 2)]));
    BugReplay {
        report: "b65",
        failing_check: "drained",
        fixed: fixed.extend(source_at(4)).and(reads_done()),
        buggy: buggy.extend(source_at(2)).and(reads_done()),
    }
}

/// A member crashes on event 2, and another takes its partition. Bug: that one fetches the offset
/// with a stale epoch, treats the error as "no offset" and starts at the end of the log.
fn b66() -> BugReplay {
    let crashed = || {
        published(4, &[])
            .extend(handled(SECOND, 1))
            .and(delivered(SECOND, 2))
            .and(triggered("leaves", SECOND, Failpoint::BeforeEffect, 2))
            .and(killed("leaves", SECOND))
    };
    let fixed = crashed().extend(handled_each(FIRST, 2..=4));
    let fixed = fixed.extend(effects(&[(SECOND, 1), (FIRST, 2), (FIRST, 3), (FIRST, 4)]));
    let buggy = crashed().extend(handled(FIRST, 4)).extend(effects(&[(SECOND, 1), (FIRST, 4)]));
    BugReplay {
        report: "b66",
        failing_check: "conserved",
        fixed: fixed.extend(source(4, 4)).and(reads_done()),
        buggy: buggy.extend(source(4, 4)).and(reads_done()),
    }
}

/// Event 2 crashes three processes of a share group, which is its delivery limit.
/// Bug: those deliveries are not counted, so a fourth process receives it.
fn b68() -> BugReplay {
    let counted = |worker: &str, count: u32| {
        let Event::ClaimAt(hit) = delivered(worker, 2) else { unreachable!() };
        Event::ClaimAt(FailpointHit { redelivery_count: Some(count), ..hit })
    };
    let crashes = |counts: [u32; 3]| {
        let mut history = published(3, &[]).extend(handled(CONSUMER, 1));
        for (nth, count) in (1..).zip(counts) {
            let worker = format!("consumer/{nth}");
            let fault_id = if nth == 1 { "dies-of-it".into() } else { format!("dies-of-it/{nth}") };
            history = history
                .and(counted(&worker, count))
                .and(triggered(&fault_id, &worker, Failpoint::Received, 2))
                .and(killed(&fault_id, &worker));
        }
        history
    };
    let fourth = "consumer/4";
    let finish = |history: HistoryBuilder, rows: &[(&str, u32)]| {
        history
            .extend(handled(fourth, 3))
            .extend(effects(rows))
            .extend(source(3, 3))
            .and(reads_done())
    };
    let over_limit = crashes([0, 0, 0]).and(counted(fourth, 0)).and(acked(fourth, 2));
    BugReplay {
        report: "b68",
        failing_check: "lost",
        fixed: finish(crashes([0, 1, 2]), &[(CONSUMER, 1), (fourth, 3)]),
        buggy: finish(over_limit, &[(CONSUMER, 1), (fourth, 2), (fourth, 3)]),
    }
}

/// The broker restarts after the first of three events.
/// Bug: the consumer receives nothing more, and reports no error.
fn b71() -> BugReplay {
    let after_restart = || published(3, &[]).extend(handled(CONSUMER, 1)).wait_ms(30_000);
    let fixed = after_restart().extend(handled_each(CONSUMER, 2..=3));
    let fixed = fixed.extend(effects(&[(CONSUMER, 1), (CONSUMER, 2), (CONSUMER, 3)]));
    BugReplay {
        report: "b71",
        failing_check: "drained",
        fixed: fixed.extend(source(3, 3)).and(reads_done()),
        buggy: after_restart()
            .extend(effects(&[(CONSUMER, 1)]))
            .extend(source(3, 1))
            .and(reads_done()),
    }
}
