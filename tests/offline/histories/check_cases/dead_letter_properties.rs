//! Cases for the `carries` and `keeps` keys of `dead_letters`: the properties (headers) that a dead
//! letter must have, and the fields of its source message that it must preserve.
//! The dead letter is always that of poison event 2.

use std::collections::BTreeMap;

use ackproof::internals::{
    CallOutcome, CallResult, Event, EvidenceSource, FailpointHit, HISTORY_VERSION, LogEntry,
    Operation, ReadKind, Role, TopicRole,
};

use super::{CONSUMER, CaseGroup, DLQ, REDRIVER, RESTARTED};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![
        id_hash_and_text(),
        seconds_after(),
        preserved_fields(),
        source_topic(),
        source_position(),
        source_subscription(),
        attempts(),
    ]
}

fn published() -> HistoryBuilder {
    HistoryBuilder::new().extend([poison(2), confirmed(2, "7:1")])
}

fn source_log(position: &str) -> Vec<Event> {
    final_read(TopicRole::Source, &[(2, position)])
}

/// A final read of the DLQ that finds one message, with these additional properties.
fn dlq_log(position: &str, carried: &[(&str, &str)]) -> Vec<Event> {
    let mut events = final_read(DLQ, &[(2, position)]);
    let Event::LogEntry(LogEntry { properties, .. }) = &mut events[0] else { unreachable!() };
    let carried = carried.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    properties.extend(carried);
    events
}

/// The runner read the source message, and a dead letter with these properties.
fn dead_lettered(carried: &[(&str, &str)]) -> HistoryBuilder {
    published().extend(source_log("7:1")).extend(dlq_log("8:0", carried))
}

fn spec_with(carries: &str) -> String {
    format!(
        r#"{{"dead_letters": {{"of": "poison", "copies": {{"at_least": 1}}, "fidelity": "id",
            "carries": {carries}}}}}"#
    )
}

fn id_hash_and_text() -> CaseGroup {
    let spec = spec_with(
        r#"{"id": "original_id", "hash": "fingerprint", "error": "any",
            "owner": {"text": "billing"}}"#,
    );
    let correct =
        [("id", "e-0002"), ("hash", "payload-2"), ("error", "poison"), ("owner", "billing")];
    let replacing = |name: &str, value: &str| {
        let mut changed: BTreeMap<&str, &str> = correct.into_iter().collect();
        changed.insert(name, value);
        dead_lettered(&changed.into_iter().collect::<Vec<_>>())
    };
    let omitting = |omitted: &str| {
        let remaining: Vec<_> = correct.into_iter().filter(|(name, _)| *name != omitted).collect();
        dead_lettered(&remaining)
    };
    // The event is published twice with different payloads. The dead letter has the other payload.
    let conflict = |fingerprint: &str| {
        let history = replacing("hash", fingerprint).edit(|event| {
            if let Event::LogEntry(message) = event {
                message.payload_sha256 = String::from("payload-other");
            }
        });
        history.and(log_entry(TopicRole::Source, ReadKind::Final, 2, "7:2"))
    };
    CaseGroup::check("dead_letters.carries", &spec, default_scope())
        .holds("all", dead_lettered(&correct))
        .evidence(EvidenceSource::Broker)
        .holds("of-a-conflicting-copy", conflict("payload-other"))
        .violated("of-the-first-copy-on-the-letter-of-a-conflicting-one", &[2], {
            conflict("payload-2")
        })
        .violated("another-id", &[2], replacing("id", "e-0001"))
        .violated("another-fingerprint", &[2], replacing("hash", "payload-1"))
        .violated("an-empty-error", &[2], replacing("error", ""))
        .violated("another-owner", &[2], replacing("owner", "billings"))
        .violated("no-id", &[2], omitting("id"))
        .violated("no-fingerprint", &[2], omitting("hash"))
        .violated("no-error", &[2], omitting("error"))
        .violated("no-owner", &[2], omitting("owner"))
        .violated("the-second-letter-carries-nothing", &[2], {
            dead_lettered(&correct).and(log_entry(DLQ, ReadKind::Final, 2, "8:1"))
        })
        .violated("no-letter", &[2], published().extend(final_read(DLQ, &[])))
        .indeterminate("not-read", published().extend(source_log("7:1")))
}

/// The unit starts at the Unix epoch and lasts a few milliseconds.
fn seconds_after() -> CaseGroup {
    let spec = spec_with(r#"{"due": {"seconds_after": 86400}}"#);
    let due_at = |began_ms, due: &str| {
        let unit = String::from("u");
        let run = String::from("r");
        let header = Event::Unit { version: HISTORY_VERSION, unit, run, seed: 7, began_ms };
        let history = HistoryBuilder::new().and(header).and(poison(2));
        history.extend(source_log("7:1")).extend(dlq_log("8:0", &[("due", due)]))
    };
    CaseGroup::check("dead_letters.seconds_after", &spec, default_scope())
        .holds("a-day-later", due_at(Some(0), "1970-01-02T00:00:00.002Z"))
        .evidence(EvidenceSource::Broker)
        .violated("at-once", &[2], due_at(Some(0), "1970-01-01T00:00:00Z"))
        .violated("of-another-zone", &[2], due_at(Some(0), "1970-01-02T01:00:00Z"))
        .violated("a-number", &[2], due_at(Some(0), "86400000"))
        .indeterminate("nobody-knows-when", due_at(None, "1970-01-02T00:00:00Z"))
}

/// A final read that finds one message, with this key and event time.
fn log_with(topic: TopicRole, position: &str, key: &str, time_ms: Option<i64>) -> Vec<Event> {
    let mut events = final_read(topic, &[(2, position)]);
    let Event::LogEntry(message) = &mut events[0] else { unreachable!() };
    message.key = Some(key.to_owned());
    message.event_time_ms = time_ms;
    events
}

fn preserved_fields() -> CaseGroup {
    let spec = r#"{"dead_letters": {"of": "poison", "copies": {"at_least": 1}, "fidelity": "id",
        "keeps": ["key", "event_time"]}}"#;
    let source =
        |key: &str, time_ms| published().extend(log_with(TopicRole::Source, "7:1", key, time_ms));
    let original = || source("k0", Some(1000));
    let dead_letter = |key: &str, time_ms| log_with(DLQ, "8:0", key, time_ms);
    CaseGroup::check("dead_letters.keeps", spec, default_scope())
        .holds("both", original().extend(dead_letter("k0", Some(1000))))
        .evidence(EvidenceSource::Broker)
        .holds("the-key-of-a-second-publication", {
            source("k-9", Some(1000)).extend(dead_letter("k-9", Some(1000)))
        })
        .violated("another-key", &[2], original().extend(dead_letter("k-9", Some(1000))))
        .violated("no-key", &[2], original().extend(final_read(DLQ, &[(2, "8:0")])))
        .violated("the-time-of-the-letter", &[2], original().extend(dead_letter("k0", Some(1001))))
        .violated("no-time", &[2], original().extend(dead_letter("k0", None)))
        .indeterminate("published-without-a-time", {
            source("k0", None).extend(dead_letter("k0", Some(1000)))
        })
        .indeterminate("the-source-was-not-read", published().extend(dead_letter("k0", Some(1000))))
}

fn source_topic() -> CaseGroup {
    let spec = spec_with(r#"{"REAL_TOPIC": "source_topic"}"#);
    let naming = |topic: &str| dead_lettered(&[("REAL_TOPIC", topic)]);
    let dlq_only = || dlq_log("8:0", &[("REAL_TOPIC", "orders")]);
    CaseGroup::check("dead_letters.source-topic", &spec, default_scope())
        .holds("by-name", naming("orders"))
        .evidence(EvidenceSource::Broker)
        .holds("with-its-scheme", naming("persistent://orders"))
        .holds("with-its-partition", naming("persistent://orders-partition-3"))
        .holds("by-the-producers-word", published().extend(dlq_only()))
        .evidence(EvidenceSource::Claimed)
        .violated("an-empty-name", &[2], naming(""))
        .violated("the-retry-topic", &[2], naming("persistent://orders-RETRY"))
        .violated("a-name-that-only-ends-like-a-partition", &[2], naming("orders-partition-x"))
        .violated("missing", &[2], dead_lettered(&[]))
        .indeterminate(
            "nothing-names-the-source",
            HistoryBuilder::new().and(poison(2)).extend(dlq_only()),
        )
}

/// The worker's `delivery`-th delivery of the event, from the source topic or the retry topic.
fn delivered(worker: &str, delivery: u32, full_position: &str) -> Event {
    let Event::ClaimAt(hit) = received(worker, 2) else { unreachable!() };
    let position = Some(full_position.parse().expect("a position"));
    Event::ClaimAt(FailpointHit { delivery, position, ..hit })
}

fn source_position() -> CaseGroup {
    let spec = spec_with(r#"{"ORIGIN_MESSAGE_ID": "source_position"}"#);
    let dead_letter = |origin: &str| dlq_log("8:0", &[("ORIGIN_MESSAGE_ID", origin)]);
    let on_pulsar =
        |origin: &str| published().extend(source_log("7:1")).extend(dead_letter(origin));
    let on_kafka = |origin: &str| {
        let history = HistoryBuilder::new()
            .extend([poison(2), confirmed(2, "1@5")])
            .extend(source_log("1@5"));
        history.extend(dlq_log("0@0", &[("ORIGIN_MESSAGE_ID", origin)]))
    };
    let after_redrive = |outcome| {
        let redrive = call_result(REDRIVER, Operation::Redrive, 2, outcome, Some("orders/7:9"));
        published().and(redrive).extend(dead_letter("7:9:-1"))
    };
    CaseGroup::check("dead_letters.source-position", &spec, default_scope())
        .holds("as-pulsar-clients-write-it", on_pulsar("7:1:-1"))
        .evidence(EvidenceSource::Broker)
        .holds("in-a-batch", on_pulsar("7:1:-1:4"))
        .holds("as-the-runner-writes-it", on_pulsar("orders/7:1"))
        .holds("with-its-scheme", on_pulsar("persistent://orders/7:1:4"))
        .holds("by-offset", on_kafka("orders/1@5"))
        .holds("by-the-producers-word", published().extend(dead_letter("7:1:-1")))
        .evidence(EvidenceSource::Claimed)
        .holds("of-a-redriven-copy", after_redrive(CallOutcome::Ok))
        .holds("where-a-handler-had-it", {
            published().and(delivered(CONSUMER, 1, "orders/7:9")).extend(dead_letter("7:9:-1"))
        })
        .violated("another-entry", &[2], on_pulsar("7:2:-1"))
        .violated("another-ledger", &[2], on_pulsar("8:1:-1"))
        .violated("another-topic", &[2], on_pulsar("orders-RETRY/7:1"))
        .violated("another-offset", &[2], on_kafka("orders/1@6"))
        .violated("another-partition", &[2], on_kafka("orders/0@5"))
        .violated("no-position", &[2], on_pulsar("7:1"))
        .violated("too-many-numbers", &[2], on_pulsar("7:1:-1:4:0"))
        .violated("no-numbers", &[2], on_pulsar("first"))
        .violated("an-offset-is-no-entry", &[2], on_kafka("1:5:-1"))
        .violated("where-the-retry-topic-had-it", &[2], {
            published()
                .and(delivered(CONSUMER, 1, "orders-RETRY/9:0"))
                .extend(dead_letter("9:0:-1"))
        })
        .violated("a-failed-redrive-is-nowhere", &[2], after_redrive(CallOutcome::Error))
        .indeterminate(
            "nothing-says-where",
            HistoryBuilder::new().and(poison(2)).extend(dead_letter("7:1:-1")),
        )
}

fn source_subscription() -> CaseGroup {
    let spec = spec_with(r#"{"of": "source_subscription"}"#);
    let naming = |subscription: &str| dlq_log("8:0", &[("of", subscription)]);
    // The broker's statistics list the subscriptions of the topic.
    let listed = || published().and(source_counts(1));
    let group_option = |worker: &str, group_id: &str| Event::ClaimOptions {
        process: process(worker),
        effective: BTreeMap::from([(String::from("group.id"), group_id.to_owned())]),
    };
    CaseGroup::check("dead_letters.source-subscription", &spec, default_scope())
        .holds("listed-by-the-broker", listed().extend(naming(DESTINATION)))
        .evidence(EvidenceSource::Broker)
        .holds("named-by-the-consumer", {
            published().and(group_option(CONSUMER, "g")).extend(naming("g"))
        })
        .evidence(EvidenceSource::Claimed)
        .violated("another", &[2], listed().extend(naming("other")))
        .violated("listed-and-another-is-named", &[2], {
            listed().and(group_option(CONSUMER, "g")).extend(naming("g"))
        })
        .violated("missing", &[2], listed().extend(dlq_log("8:0", &[])))
        .indeterminate("nobody-is-known", published().extend(naming(DESTINATION)))
        .indeterminate("the-redrivers-group-is-another", {
            let redriver = [started(REDRIVER, Role::Redriver), group_option(REDRIVER, "g")];
            published().extend(redriver).extend(naming("g"))
        })
}

/// A delivery, and the worker's report that its effect failed with this error.
fn failed(worker: &str, delivery: u32, error: &str) -> [Event; 2] {
    let report = call_result(worker, Operation::Effect, 2, CallOutcome::Error, None);
    let Event::ClaimResult(result) = report else { unreachable!() };
    let result = CallResult { error: Some(error.to_owned()), delivery: Some(delivery), ..result };
    [delivered(worker, delivery, "orders/7:1"), Event::ClaimResult(result)]
}

fn failed_once(error: &str) -> HistoryBuilder {
    published().extend(failed(CONSUMER, 1, error))
}

fn failed_twice() -> HistoryBuilder {
    failed_once("poison").extend(failed(CONSUMER, 2, "poison"))
}

/// The first process crashed without reporting a failure, and the second one failed.
fn crashed_then_failed() -> HistoryBuilder {
    published().and(delivered(CONSUMER, 1, "orders/7:1")).extend(failed(RESTARTED, 1, "poison"))
}

/// The consumer's report of its publish to the DLQ.
fn dlq_publish(outcome: CallOutcome, full_position: &str) -> Event {
    call_result(CONSUMER, Operation::DeadLetter, 2, outcome, Some(full_position))
}

/// The runner reads a dead letter whose `attempts` property has this value.
fn read_attempts(history: HistoryBuilder, value: &str) -> HistoryBuilder {
    history.extend(dlq_log("8:0", &[("attempts", value)]))
}

/// Like `read_attempts`, after the consumer has reported that it published the dead letter.
fn write_attempts(history: HistoryBuilder, value: &str) -> HistoryBuilder {
    read_attempts(history.and(dlq_publish(CallOutcome::Ok, "letters/8:0")), value)
}

/// The value must be at least the number of handler failures, and at most that of deliveries.
fn attempts() -> CaseGroup {
    let spec = spec_with(r#"{"attempts": "attempts"}"#);
    let database_down = || failed_once("no connection");
    let group = CaseGroup::check("dead_letters.attempts", &spec, default_scope())
        .holds("each-failure", write_attempts(failed_twice(), "2"))
        .evidence(EvidenceSource::Claimed)
        .holds("a-death-is-no-failure", write_attempts(crashed_then_failed(), "1"))
        .holds("a-death-is-an-attempt", write_attempts(crashed_then_failed(), "2"))
        .violated("a-conflict-is-a-failure", &[2], {
            let two_conflicts = failed_twice().edit(|event| {
                if let Event::ClaimResult(result) = event
                    && result.operation == Operation::Effect
                {
                    result.outcome = CallOutcome::Conflict;
                }
            });
            write_attempts(two_conflicts, "1")
        })
        .holds("the-database-behind-it-is-no-failure", {
            write_attempts(database_down().extend(failed(CONSUMER, 2, "poison")), "1")
        })
        .holds("the-failure-is-of-one-handing-over-in-its-process", {
            let down_twice = database_down().extend(failed(CONSUMER, 2, "no connection"));
            write_attempts(down_twice.extend(failed(CONSUMER, 3, "poison")), "1")
        })
        .holds("the-failure-of-another-event-is-its-own", {
            let [_, Event::ClaimResult(result)] = failed(CONSUMER, 1, "poison") else {
                unreachable!()
            };
            let unrelated_failure = Event::ClaimResult(CallResult { event: event_id(1), ..result });
            let history = database_down().and(unrelated_failure);
            write_attempts(history.extend(failed(CONSUMER, 2, "poison")), "1")
        })
        .holds("handed-over-once-more-afterwards", {
            let history = failed_twice().and(dlq_publish(CallOutcome::Ok, "letters/8:0"));
            read_attempts(history.extend(failed(RESTARTED, 1, "poison")), "2")
        })
        .holds("of-the-redriven-copy-alone", {
            write_attempts(failed_twice().and(delivered(RESTARTED, 1, "orders/7:9")), "1")
        })
        .holds("over-the-retry-topic", {
            write_attempts(failed_twice().and(delivered(RESTARTED, 1, "orders-RETRY/9:0")), "3")
        })
        .holds("as-many-without-a-word-of-the-letter", read_attempts(failed_twice(), "2"));
    add_wrong_or_unverifiable_attempts(group)
}

fn add_wrong_or_unverifiable_attempts(group: CaseGroup) -> CaseGroup {
    group
        .violated("one-forgotten", &[2], write_attempts(failed_twice(), "1"))
        .violated("failed-for-good", &[2], {
            write_attempts(failed_once("rejected").extend(failed(CONSUMER, 2, "undecodable")), "1")
        })
        .violated("one-more", &[2], write_attempts(failed_twice(), "3"))
        .violated("none", &[2], write_attempts(crashed_then_failed(), "0"))
        .violated("no-number", &[2], write_attempts(failed_twice(), "two"))
        .violated("more-without-a-word-of-the-letter", &[2], read_attempts(failed_twice(), "3"))
        .violated("none-without-a-word-of-the-letter", &[2], read_attempts(failed_twice(), "0"))
        .violated("only-what-came-after-the-letter", &[2], {
            let history = failed_once("poison").and(dlq_publish(CallOutcome::Ok, "letters/8:0"));
            read_attempts(history.extend(failed(RESTARTED, 1, "poison")), "2")
        })
        .indeterminate("when-was-it-written", read_attempts(failed_twice(), "1"))
        .indeterminate("written-elsewhere", {
            read_attempts(failed_twice().and(dlq_publish(CallOutcome::Ok, "letters/8:5")), "1")
        })
        .indeterminate("not-confirmed", {
            read_attempts(failed_twice().and(dlq_publish(CallOutcome::Unknown, "letters/8:0")), "1")
        })
        .indeterminate("no-handler-had-it", read_attempts(published(), "2"))
        .evidence(EvidenceSource::Broker)
}
