//! Cases for the checks that apply to every scenario: `published`, `settled`, `links_only` and
//! `hot_loop`.

use ackproof::internals::{
    AlwaysOn, CallOutcome, Event, EvidenceSource, Exit, Failpoint, LogEntry, PlannedEvent,
    ReadKind, Role, SettleStep, TopicRole,
};

use super::{CONSUMER, CaseGroup, DLQ, REDRIVER, RESTARTED, two_on_kafka};
use crate::histories::AnyCheck;
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![published(), settled(), links_only(), hot_loop()]
}

/// The final read of the source topic, with keys.
fn source_log(messages: &[(u32, &str)]) -> Vec<Event> {
    with_keys(final_read(TopicRole::Source, messages))
}

fn published() -> CaseGroup {
    let one_on_pulsar = || HistoryBuilder::new().extend([planned(1), confirmed(1, "7:0:0")]);
    let without_position =
        |outcome| HistoryBuilder::new().and(planned(1)).and(publish_result(1, outcome, None));
    let group = CaseGroup::new("published", AnyCheck::Always(AlwaysOn::Published), default_scope());
    add_content_cases(add_compaction_cases(group))
        .holds("all-readable", two_on_kafka().extend(source_log(&[(1, "0@0"), (2, "0@1")])))
        .evidence(EvidenceSource::Broker)
        .holds("in-a-batch", one_on_pulsar().extend(source_log(&[(1, "7:0:0")])))
        .holds("acknowledged-and-trimmed", {
            one_on_pulsar().extend(source_log(&[])).and(final_cursor(mark_delete_at((7, 0))))
        })
        .holds("read-in-time-and-trimmed-later", {
            let earlier_read =
                with_keys(topic_read(TopicRole::Source, ReadKind::During, &[(1, "7:0")]));
            one_on_pulsar().extend(earlier_read).extend(source_log(&[]))
        })
        .holds("confirmed-without-a-place-and-readable", {
            without_position(CallOutcome::Ok).extend(source_log(&[(1, "0@0")]))
        })
        .violated("one-not-readable", &[2], two_on_kafka().extend(source_log(&[(1, "0@0")])))
        .violated("another-event-is-there", &[2], {
            two_on_kafka().extend(source_log(&[(1, "0@0"), (1, "0@1")]))
        })
        .violated("acknowledged-where-logs-keep", &[2], {
            two_on_kafka().extend(source_log(&[(1, "0@0")])).and(final_cursor(committed(2)))
        })
        .violated("unacknowledged-and-gone", &[1], {
            one_on_pulsar().extend(source_log(&[])).and(final_cursor(mark_delete_at((6, 9))))
        })
        .violated("without-a-place-where-logs-keep", &[2], {
            let history =
                HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "0@0")]);
            history.and(publish_result(2, CallOutcome::Ok, None)).extend(source_log(&[(1, "0@0")]))
        })
        .violated("more-confirmations-than-messages", &[1], {
            let second_publish = publish_result(1, CallOutcome::Ok, None);
            two_on_kafka().and(second_publish).extend(source_log(&[(1, "0@0"), (2, "0@1")]))
        })
        .indeterminate("gone-and-no-position-was-read", one_on_pulsar().extend(source_log(&[])))
        .indeterminate("not-read-to-its-end", {
            two_on_kafka().and(log_entry(TopicRole::Source, ReadKind::Final, 1, "0@0"))
        })
        .indeterminate("nothing-confirmed", {
            without_position(CallOutcome::Unknown).extend(source_log(&[(1, "0@0")]))
        })
        .indeterminate("without-a-place-and-perhaps-trimmed", {
            without_position(CallOutcome::Ok).extend(source_log(&[]))
        })
}

/// Events 1 and 3 have the same key. The older may be missing only if the topic is compacted.
fn add_compaction_cases(group: CaseGroup) -> CaseGroup {
    let remaining = |messages: &[(u32, &str)]| {
        let history = HistoryBuilder::new().extend([planned(1), planned(2), planned(3)]);
        let history = history.and(confirmed(1, "0@0")).and(confirmed(2, "0@1"));
        history.and(confirmed(3, "0@2")).extend(source_log(messages))
    };
    let compaction = || {
        let name = "cleanup.policy of the source topic".to_owned();
        Event::Settings { values: [(name, "compact".to_owned())].into() }
    };
    group
        .holds("the-older-one-of-a-key-in-a-compacted-topic", {
            remaining(&[(2, "0@1"), (3, "0@2")]).and(compaction())
        })
        .violated("the-newest-one-of-a-key-in-a-compacted-topic", &[3], {
            remaining(&[(1, "0@0"), (2, "0@1")]).and(compaction())
        })
        .violated("a-newer-one-of-the-key-in-another-partition", &[1], {
            let history =
                HistoryBuilder::new().extend([planned(1), planned(3), confirmed(1, "0@0")]);
            history.and(confirmed(3, "1@0")).extend(source_log(&[(3, "1@0")])).and(compaction())
        })
        .violated("the-older-one-of-a-key", &[1], remaining(&[(2, "0@1"), (3, "0@2")]))
}

/// A message must be read back with the payload and key that were published.
fn add_content_cases(group: CaseGroup) -> CaseGroup {
    let with_first_message = |edit: &dyn Fn(&mut LogEntry)| {
        let mut events = source_log(&[(1, "0@0"), (2, "0@1")]);
        let Event::LogEntry(first) = &mut events[0] else { unreachable!() };
        edit(first);
        two_on_kafka().extend(events)
    };
    let replace_payload = |message: &mut LogEntry| message.payload_sha256 = "other".to_owned();
    let replace_key = |message: &mut LogEntry| message.key = Some("k7".to_owned());
    group
        .holds("another-payload-and-key-the-second-time", {
            let history = with_first_message(&|message| {
                replace_payload(message);
                replace_key(message);
            });
            let Event::Planned(first) = planned(1) else { unreachable!() };
            let payload_sha256 = "other".to_owned();
            let key = "k7".to_owned();
            history.and(Event::PlannedAgain(PlannedEvent { payload_sha256, key, ..first }))
        })
        .violated("another-payload", &[1], with_first_message(&replace_payload))
        .violated("another-key", &[1], with_first_message(&replace_key))
        .violated("no-key", &[1], with_first_message(&|message| message.key = None))
        .violated("a-letter-with-another-payload", &[2], {
            let mut dlq_read = final_read(DLQ, &[(2, "0@0")]);
            let Event::LogEntry(dead_letter) = &mut dlq_read[0] else { unreachable!() };
            replace_payload(dead_letter);
            with_first_message(&|_| {}).extend(dlq_read)
        })
}

fn settled() -> CaseGroup {
    let teardown_effect = |seq| {
        let Event::AuditRow(mut row) = effect(seq, CONSUMER, 1) else { unreachable!() };
        row.why = ReadKind::Teardown;
        Event::AuditRow(row)
    };
    let teardown_cursor =
        |cursor| cursor_read(TopicRole::Source, DESTINATION, ReadKind::Teardown, cursor);
    let finished = || {
        let history =
            HistoryBuilder::new().extend([planned(1), confirmed(1, "0@0"), effect(1, CONSUMER, 1)]);
        history
            .and(final_cursor(committed(1)))
            .and(settle_done(SettleStep::Expected))
            .and(reads_done())
    };
    let same_effect = || finished().and(teardown_effect(1));
    let unchanged = || same_effect().and(teardown_cursor(committed(1)));
    let waited = |met| Event::Waited {
        what: String::from("drained"),
        waited_us: 5,
        met,
        last_seen: String::from("1 left"),
    };
    CaseGroup::new("settled", AnyCheck::Always(AlwaysOn::Settled), default_scope())
        .holds("nothing-changed", unchanged().and(waited(true)))
        .evidence(EvidenceSource::Database)
        .holds("the-mark-moved-past-no-message", {
            let history = HistoryBuilder::new().extend([planned(1), confirmed(1, "7:0")]);
            let history = history.and(settle_done(SettleStep::Expected)).and(reads_done());
            history
                .and(final_cursor(mark_delete_at((7, 0))))
                .and(teardown_cursor(mark_delete_at((8, -1))))
        })
        .violated("a-late-effect", &[1], {
            same_effect().and(teardown_effect(2)).and(teardown_cursor(committed(1)))
        })
        .violated("an-effect-is-gone-from-the-trail", &[1], {
            finished().and(teardown_cursor(committed(1)))
        })
        .violated("the-cursor-came-back", &[1], same_effect().and(teardown_cursor(committed(0))))
        .indeterminate("final-reads-not-done", {
            unchanged().and(settle_result(SettleStep::FinalReads, false))
        })
        .indeterminate("teardown-not-read", same_effect())
        .indeterminate("waited-in-vain", unchanged().and(waited(false)))
        .indeterminate("expected-state-not-reached", {
            unchanged().and(settle_result(SettleStep::Expected, false))
        })
}

fn exited(worker: &str, signalled_by_us: Option<i32>) -> Event {
    Event::WorkerExited { process: process(worker), exit: Exit::Code(0), signalled_by_us }
}

fn bye(worker: &str, reason: &str) -> Event {
    Event::ClaimBye { process: process(worker), reason: reason.to_owned(), error: None }
}

fn links_only() -> CaseGroup {
    let consuming = || {
        let workers = [started("producer/1", Role::Producer), started(CONSUMER, Role::Consumer)];
        HistoryBuilder::new().extend(workers).and(exited("producer/1", None))
    };
    let proxied = || sockets(CONSUMER, 2, &[]);
    let second_unsampled = || consuming().and(proxied()).and(started(RESTARTED, Role::Consumer));
    let stop = |history: HistoryBuilder| {
        history.and(settle_done(SettleStep::Expected)).and(exited(CONSUMER, Some(15)))
    };
    CaseGroup::new("links_only", AnyCheck::Always(AlwaysOn::LinksOnly), default_scope())
        .holds("through-links", stop(consuming().and(proxied())))
        .evidence(EvidenceSource::Wire)
        .holds("ended-by-itself-between-two-looks", {
            let history = consuming().and(started(REDRIVER, Role::Redriver));
            stop(history.and(proxied())).and(exited(REDRIVER, None))
        })
        .holds("done-between-two-looks-and-not-yet-gone", {
            let history = consuming().and(started("producer/2", Role::Producer));
            let history = history.and(bye("producer/2", "done")).and(sockets("producer/2", 0, &[]));
            stop(history.and(proxied())).and(exited("producer/2", Some(15)))
        })
        .violated("past-a-link", &[], {
            stop(consuming().and(sockets(CONSUMER, 1, &["127.0.0.1:9092"])))
        })
        .violated("past-a-link-once", &[], {
            let direct = sockets(CONSUMER, 1, &["127.0.0.1:5432"]);
            stop(consuming().and(proxied()).and(direct).and(proxied()))
        })
        .indeterminate("no-sample", stop(consuming()))
        .indeterminate("samples-without-a-connection", {
            stop(consuming().and(sockets(CONSUMER, 0, &[])))
        })
        .indeterminate("one-held-and-not-sampled", {
            let trigger = triggered("kill", RESTARTED, Failpoint::BeforeAck, 1);
            stop(second_unsampled().and(trigger).and(exited(RESTARTED, Some(9))))
        })
        .indeterminate("one-that-was-stopped-and-not-sampled", {
            stop(second_unsampled()).and(bye(RESTARTED, "stopped")).and(exited(RESTARTED, Some(15)))
        })
        .indeterminate("one-alive-at-the-end-and-not-sampled", stop(second_unsampled()))
}

fn hot_loop() -> CaseGroup {
    let once_each = || {
        HistoryBuilder::new().extend([
            planned(1),
            planned(2),
            received(CONSUMER, 1),
            received(CONSUMER, 2),
        ])
    };
    let redelivered = |times: usize| once_each().extend((0..times).map(|_| received(CONSUMER, 2)));
    let cap_reached = Event::CapReached { deliveries: 20, cap: 20 };
    CaseGroup::new("hot_loop", AnyCheck::Always(AlwaysOn::HotLoop), default_scope())
        .holds("once-each", once_each())
        .evidence(EvidenceSource::Claimed)
        .holds("at-the-cap", redelivered(18))
        .violated("stopped-at-the-cap", &[2], redelivered(1).and(cap_reached.clone()))
        .violated("above-the-cap-and-not-stopped", &[2], redelivered(19))
        .violated("stopped-and-nobody-says-with-what", &[], HistoryBuilder::new().and(cap_reached))
        .indeterminate("no-handler-ran", HistoryBuilder::new().and(planned(1)))
}
