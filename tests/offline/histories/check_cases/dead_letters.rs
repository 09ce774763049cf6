//! Cases for the checks of the DLQ and of redrives: `dead_letters`, `unretained`, `not_advanced`
//! and `redrive_known`.

use ackproof::internals::{
    CallOutcome, Event, EvidenceSource, Failpoint, FaultStage, LogEntry, Operation, ProbeTiming,
    ReadKind, Role, Scope, TopicRole,
};

use super::{CONSUMER, CaseGroup, DLQ, REDRIVER, RESTARTED, is_end_of_read};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    let mut groups = vec![
        dead_letters(),
        no_dead_letters(),
        unretained(),
        not_advanced(),
        redrive_known(),
        redrive_rate(),
    ];
    groups.extend(repeated_dead_letters());
    groups.extend(repeated_deliveries());
    groups
}

/// Event 1 is healthy, and events 2 and 3 are poison.
fn workload() -> HistoryBuilder {
    HistoryBuilder::new().extend([planned(1), poison(2), poison(3)])
}

fn with_dlq(messages: &[(u32, &str)]) -> HistoryBuilder {
    workload().extend(final_read(DLQ, messages))
}

fn both_in_dlq() -> HistoryBuilder {
    with_dlq(&[(2, "0@0"), (3, "0@1")])
}

/// Both dead letters are in the DLQ, after `edit` has been applied to each.
fn both_edited(edit: impl Fn(&mut LogEntry)) -> HistoryBuilder {
    both_in_dlq().edit(|event| {
        if let Event::LogEntry(message) = event {
            edit(message);
        }
    })
}

fn dead_letters() -> CaseGroup {
    let spec = r#"{"dead_letters": {"of": "poison", "copies": {"at_most": 2},
                   "fidelity": "payload_and_properties"}}"#;
    let only_first = || with_dlq(&[(2, "0@0")]);
    let one_twice = || with_dlq(&[(2, "0@0"), (3, "0@1"), (3, "0@2")]);
    let aborted_at = |position: &str| aborted(log_entry(DLQ, ReadKind::Final, 3, position));
    let seen_earlier =
        || workload().extend(topic_read(DLQ, ReadKind::During, &[(2, "8:0"), (3, "8:1")]));
    CaseGroup::check("dead_letters", spec, default_scope())
        .holds("both", both_in_dlq())
        .evidence(EvidenceSource::Broker)
        .holds("one-twice", one_twice())
        .holds("more-properties", {
            both_edited(|message| {
                message.properties.insert(String::from("attempts"), String::from("3"));
            })
        })
        .holds("redriven-and-trimmed-later", {
            seen_earlier().and(redriven(2)).extend(final_read(DLQ, &[(3, "8:1")]))
        })
        .holds("a-third-copy-was-aborted", one_twice().and(aborted_at("0@3")))
        .violated("one-was-aborted", &[3], only_first().and(aborted_at("0@1")))
        .violated(
            "gone-without-a-redrive",
            &[2],
            seen_earlier().extend(final_read(DLQ, &[(3, "8:1")])),
        )
        .violated("one-missing", &[3], only_first())
        .violated("one-too-often", &[3], {
            with_dlq(&[(2, "0@0"), (3, "0@1"), (3, "0@2"), (3, "0@3")])
        })
        .violated(
            "a-healthy-one",
            &[1],
            both_in_dlq().and(log_entry(DLQ, ReadKind::Final, 1, "0@2")),
        )
        .violated("another-payload", &[3], {
            both_edited(|message| {
                if message.event == Some(event_id(3)) {
                    message.payload_sha256.push('!');
                }
            })
        })
        .violated("a-property-less", &[2, 3], both_edited(|message| message.properties.clear()))
        .violated("a-property-changed", &[2], {
            both_edited(|message| {
                if message.event == Some(event_id(2)) {
                    message.properties.insert(String::from("event-id"), String::from("e-9"));
                }
            })
        })
        .violated("missing-though-redriven-where-logs-keep", &[3], only_first().and(redriven(3)))
        .indeterminate("missing-but-redriven-and-perhaps-trimmed", {
            with_dlq(&[(2, "8:0")]).and(redriven(3))
        })
        .indeterminate("not-read-to-its-end", both_in_dlq().without(is_end_of_read))
        .indeterminate(
            "no-poison",
            HistoryBuilder::new().and(planned(1)).extend(final_read(DLQ, &[])),
        )
}

/// A delivery of event 3 and the calls for it. A dead letter is published at `dlq_position`.
fn handled(worker: &str, position: &str, calls: &[Operation], dlq_position: &str) -> Vec<Event> {
    let published = format!("letters/{dlq_position}");
    let results = calls.iter().map(|call| {
        let published = (*call == Operation::DeadLetter).then_some(published.as_str());
        call_result(worker, *call, 3, CallOutcome::Ok, published)
    });
    [vec![received_at(worker, 3, position)], results.collect()].concat()
}

fn with_ack_timeout() -> Scope {
    Scope { ack_timeout_ms: Some(1000), ..default_scope() }
}

fn repeated_dead_letters() -> Vec<CaseGroup> {
    use Operation::{Ack, DeadLetter, Nack};
    let spec = r#"{"dead_letters": {"of": "poison", "copies": {"exactly": 1}, "fidelity": "id"}}"#;
    let nacked_at = |position| workload().extend(handled(CONSUMER, position, &[Nack], ""));
    let give_up = |worker, position, copy| handled(worker, position, &[DeadLetter, Ack], copy);
    let finished_at = |position| nacked_at(position).extend(give_up(CONSUMER, position, "8:1"));
    let finished = || finished_at("7:2");
    let again = |history: HistoryBuilder| history.extend(give_up(CONSUMER, "7:2", "8:2"));
    let with_copies = |copies: usize, history: HistoryBuilder| {
        let messages = [(2, "8:0"), (3, "8:1"), (3, "8:2"), (3, "8:3")];
        history.extend(final_read(DLQ, &messages[..=copies]))
    };
    let fault = triggered("drop", CONSUMER, Failpoint::BeforeAck, 3);
    let unacknowledged = nacked_at("7:2").extend(handled(CONSUMER, "7:2", &[DeadLetter], "8:1"));
    let never_nacked = workload().extend(give_up(CONSUMER, "7:2", "8:1"));
    let third = again(finished()).extend(give_up(CONSUMER, "7:2", "8:3"));
    let only_the_copy = again(finished()).extend(final_read(DLQ, &[(2, "8:0"), (3, "8:2")]));
    let batched = finished_at("7:2:1").extend(give_up(CONSUMER, "7:2:1", "8:2"));
    let other_process = finished().extend(give_up(RESTARTED, "7:2", "8:2"));
    let other_message = finished().extend(give_up(CONSUMER, "7:9", "8:2"));
    let without_timeout = CaseGroup::check("dead_letters.repeated", spec, default_scope())
        .holds("one-redelivery", with_copies(1, finished()))
        .holds("two-redeliveries", with_copies(2, again(finished())))
        .indeterminate("in-a-batch", with_copies(2, batched))
        .violated("three-redeliveries", &[3], with_copies(3, third))
        .violated("only-the-copy-was-stored", &[3], only_the_copy)
        .violated("copy-without-a-call", &[3], with_copies(2, finished()))
        .violated("without-a-nack", &[3], with_copies(2, again(never_nacked)))
        .violated("without-an-ack", &[3], with_copies(2, again(unacknowledged)))
        .violated("after-a-fault", &[3], with_copies(2, again(finished().and(fault))))
        .violated("other-process", &[3], with_copies(2, other_process))
        .violated("other-message", &[3], with_copies(2, other_message));
    let with_timeout = CaseGroup::check("dead_letters.timed", spec, with_ack_timeout())
        .holds("one-redelivery", with_copies(1, finished()))
        .indeterminate("two-redeliveries", with_copies(2, again(finished())))
        .violated("copy-without-a-call", &[3], with_copies(2, finished()));
    vec![without_timeout, with_timeout]
}

fn repeated_deliveries() -> Vec<CaseGroup> {
    use Operation::{Ack, DeadLetter, Nack, Redrive};
    let spec = r#"{"deliveries": {"of": "poison", "count": {"at_most": 2}}}"#;
    let answered = |position: &str, operations: &[Operation]| {
        let deliveries =
            operations.iter().flat_map(|call| handled(CONSUMER, position, &[*call], ""));
        workload().extend(Vec::from_iter(deliveries))
    };
    let fault = triggered("kill", CONSUMER, Failpoint::Received, 2);
    let after_fault = [Nack, Ack, Ack].map(|call| handled(RESTARTED, "7:2", &[call], ""));
    // The redriver republishes one of the two dead letters, and the consumer receives it.
    let redriven = |dlq_position: &str| {
        let Event::ClaimAt(mut hit) = received(REDRIVER, 3) else { unreachable!() };
        hit.position = format!("letters/{dlq_position}").parse().ok();
        answered("7:2", &[Nack])
            .extend(handled(CONSUMER, "7:2", &[DeadLetter, Ack], "8:1"))
            .extend(handled(CONSUMER, "7:2", &[DeadLetter, Ack], "8:2"))
            .extend([started(REDRIVER, Role::Redriver), Event::ClaimAt(hit)])
            .and(call_result(REDRIVER, Redrive, 3, CallOutcome::Ok, Some("orders/7:9")))
            .extend(handled(CONSUMER, "7:9", &[Ack], ""))
    };
    let without_timeout = CaseGroup::check("deliveries.repeated", spec, default_scope())
        .holds("one-redelivery", answered("7:2", &[Nack, Ack]))
        .holds("two-redeliveries", answered("7:2", &[Nack, Ack, Ack]))
        .holds("nacked-after-a-fault", workload().and(fault).extend(after_fault.concat()))
        .holds("the-copy-is-redriven", redriven("8:2"))
        .violated("the-original-is-redriven", &[3], redriven("8:1"))
        .violated("three-redeliveries", &[3], answered("7:2", &[Nack, Ack, Ack, Ack]))
        .violated("two-nacks", &[3], answered("7:2", &[Nack, Nack, Ack]))
        .violated("without-a-nack", &[3], answered("7:2", &[Ack, Ack, Ack]))
        .violated("in-a-batch", &[3], answered("7:2:1", &[Nack, Ack, Ack]));
    let with_timeout = CaseGroup::check("deliveries.timed", spec, with_ack_timeout())
        .holds("one-redelivery", answered("7:2", &[Nack, Ack]))
        .indeterminate("two-redeliveries", answered("7:2", &[Nack, Ack, Ack]))
        .violated("three-redeliveries", &[3], answered("7:2", &[Nack, Ack, Ack, Ack]));
    vec![without_timeout, with_timeout]
}

fn no_dead_letters() -> CaseGroup {
    let spec = r#"{"dead_letters": {"of": "all", "copies": {"exactly": 0}, "fidelity": "id"}}"#;
    CaseGroup::check("dead_letters.none", spec, default_scope())
        .holds("none", with_dlq(&[]))
        .violated("one", &[2], with_dlq(&[(2, "0@0")]))
        .indeterminate("not-read", workload())
}

/// The broker counts the DLQ's messages, and then the runner trims and reads the topic.
fn unretained() -> CaseGroup {
    let counted = |count, subscriptions: &[&str]| {
        workload().and(dlq_counts(ReadKind::During, count, subscriptions))
    };
    let trim = |history: HistoryBuilder| history.and(admin_action("trim"));
    let gone = |history: HistoryBuilder| trim(history).extend(final_read(DLQ, &[]));
    let kept =
        |history: HistoryBuilder| trim(history).extend(final_read(DLQ, &[(2, "8:0"), (3, "8:1")]));
    let source_log = || final_read(TopicRole::Source, &[(2, "7:1"), (3, "7:2")]);
    let source_acked_up_to = |last_entry| {
        gone(counted(2, &[]))
            .extend(source_log())
            .and(final_cursor(mark_delete_at((7, last_entry))))
    };
    CaseGroup::check("unretained", r#"{"unretained": {"of": "poison"}}"#, default_scope())
        .holds("counted-and-gone", gone(counted(2, &[])))
        .evidence(EvidenceSource::Broker)
        .holds("and-acknowledged-in-the-source", source_acked_up_to(2))
        .holds("the-source-was-counted-and-read-between-them", {
            let history = trim(counted(2, &[]).and(source_counts(9))).extend(source_log());
            history.extend(final_read(DLQ, &[])).and(final_cursor(mark_delete_at((7, 2))))
        })
        .violated("subscribed-and-kept", &[2, 3], kept(counted(2, &["redriver"])))
        .violated("kept-without-subscription", &[2, 3], kept(counted(2, &[])))
        .violated("one-kept", &[3], trim(counted(2, &[])).extend(final_read(DLQ, &[(3, "8:1")])))
        .indeterminate("never-counted", gone(workload()))
        .indeterminate("counted-too-few", gone(counted(1, &[])))
        .indeterminate("counted-only-afterwards", {
            gone(workload()).and(dlq_counts(ReadKind::Final, 2, &[]))
        })
        .indeterminate("somebody-subscribed", gone(counted(2, &["somebody"])))
        .indeterminate("never-administered", counted(2, &[]).extend(final_read(DLQ, &[])))
        .indeterminate("took-no-effect", {
            gone(counted(2, &[])).edit(|event| {
                if let Event::Fault(step) = event
                    && let FaultStage::Administered { took_effect, .. } = &mut step.stage
                {
                    *took_effect = false;
                }
            })
        })
        .indeterminate("read-only-before", trim(counted(2, &[]).extend(final_read(DLQ, &[]))))
        .indeterminate("would-come-again", source_acked_up_to(1))
}

/// While the DLQ topic is missing, the committed offset must stay before the poison events.
fn not_advanced() -> CaseGroup {
    let spec = r#"{"not_advanced": {"of": "poison", "during": "no-topic"}}"#;
    let offset =
        |next| cursor_read(TopicRole::Source, DESTINATION, ReadKind::During, committed(next));
    let dlq_missing = || {
        let source_log = final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (3, "0@2")]);
        workload().extend(source_log).and(dlq_withheld("no-topic"))
    };
    let dlq_created = || healed("no-topic");
    let poison_received = || dlq_missing().and(received(CONSUMER, 2));
    CaseGroup::check("not_advanced", spec, default_scope())
        .holds("stays", poison_received().and(offset(1)).and(dlq_created()))
        .evidence(EvidenceSource::Broker)
        .holds("passes-once-it-is-healed", {
            poison_received().and(offset(1)).and(dlq_created()).and(offset(3))
        })
        .holds("never-healed", poison_received().and(offset(1)))
        .violated("passes-the-first", &[2], poison_received().and(offset(2)).and(dlq_created()))
        .violated("passes-all-and-comes-back", &[2, 3], {
            poison_received().and(offset(3)).and(offset(1)).and(dlq_created())
        })
        .indeterminate("no-reading", poison_received().and(dlq_created()))
        .indeterminate("reading-before-anything-was-handed-over", {
            dlq_missing().and(offset(0)).and(received(CONSUMER, 2)).and(dlq_created())
        })
        .indeterminate("only-a-healthy-one-was-handed-over", {
            dlq_missing().and(received(CONSUMER, 1)).and(offset(1)).and(dlq_created())
        })
        .indeterminate("reading-after-it-was-healed", {
            poison_received().and(dlq_created()).and(offset(1))
        })
        .indeterminate("another-fault", {
            workload().and(dlq_withheld("other")).and(received(CONSUMER, 2)).and(offset(1))
        })
        .indeterminate("nobody-knows-where-they-are", {
            workload().and(dlq_withheld("no-topic")).and(received(CONSUMER, 2)).and(offset(1))
        })
        .indeterminate("another-destination", {
            let cursor = cursor_read(TopicRole::Source, "other", ReadKind::During, committed(1));
            poison_received().and(cursor)
        })
}

/// The redriver is killed. Its progress table has `before` rows before that, and `after` after.
fn redriver_killed(before: u64, after: u64) -> HistoryBuilder {
    workload()
        .and(started(REDRIVER, Role::Redriver))
        .and(triggered("kill", REDRIVER, Failpoint::Redriven, 2))
        .and(redrive_probe("kill", ProbeTiming::Before, 2, before))
        .and(redrive_probe("kill", ProbeTiming::After, 2, after))
}

/// The source topic with the original messages and a redriven copy of each poison event.
fn redriven_copies() -> Vec<Event> {
    final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (3, "0@2"), (2, "0@3"), (3, "0@4")])
}

fn redrive_known() -> CaseGroup {
    let spec = r#"{"redrive_known": {"of": "poison"}}"#;
    let progress_rows = || [redriven(2), redriven(3)];
    let recorded = || redriver_killed(1, 1).extend(progress_rows());
    let only_first_recorded = || redriver_killed(1, 1).and(redriven(2)).extend(redriven_copies());
    let finished = |before, after| {
        redriver_killed(before, after).extend(progress_rows()).extend(redriven_copies())
    };
    let processed = || recorded().extend([effect(1, CONSUMER, 2), effect(2, CONSUMER, 3)]);
    let is_probe = |event: &Event| matches!(event, Event::Probe(_));
    let is_later_probe =
        |event: &Event| matches!(event, Event::Probe(state) if state.when == ProbeTiming::After);
    CaseGroup::check("redrive_known", spec, default_scope())
        .holds("recorded-and-copied", finished(1, 1))
        .evidence(EvidenceSource::Database)
        .holds("recorded-and-effective", processed())
        .holds("the-only-letter", only_first_recorded().without(|event| *event == poison(3)))
        .violated("published-twice-is-no-return", &[2, 3], {
            let messages = [(2, "0@1"), (2, "0@3"), (3, "0@2"), (3, "0@4")];
            let by_producer = messages.map(|(n, position)| confirmed(n, position));
            recorded().extend(by_producer).extend(redriven_copies())
        })
        .violated("one-not-recorded", &[3], only_first_recorded())
        .violated("recorded-and-nowhere", &[2, 3], recorded())
        .violated("the-effect-is-another-letters", &[3], recorded().and(effect(1, CONSUMER, 2)))
        .violated("the-effect-was-taken-back", &[3], {
            processed().and(audit_row(3, "DELETE", 3, CONSUMER, 3))
        })
        .violated("one-only-once-in-the-source", &[3], {
            recorded().extend(final_read(TopicRole::Source, &[(2, "0@1"), (3, "0@2"), (2, "0@3")]))
        })
        .violated("a-letter-of-no-redrive", &[1], finished(1, 1).and(redriven(1)))
        .violated("progress-was-forgotten", &[2], finished(1, 0))
        .indeterminate("nobody-looked", finished(1, 1).without(is_probe))
        .indeterminate("nobody-looked-again", finished(1, 1).without(is_later_probe))
        .indeterminate("interrupted-before-it-began", finished(0, 0))
        .indeterminate("interrupted-when-all-was-done", finished(2, 2))
        .indeterminate("still-going-on", finished(1, 2))
        .indeterminate("a-consumer-was-killed", {
            finished(1, 1).edit(|event| {
                if let Event::WorkerStarted { role, .. } = event {
                    *role = Role::Consumer;
                }
            })
        })
}

/// The first dead letter is the canary batch. At most four per second may follow it.
fn redrive_rate() -> CaseGroup {
    let spec = r#"{"redrive_known": {"of": "poison", "growth": {"pilot": 1, "at_most_per_s": 4}}}"#;
    let redrive = |interval_ms: i64, count: u32| {
        let progress =
            (2..=count + 1).flat_map(|n| [poison(n), redriven_at(n, i64::from(n) * interval_ms)]);
        let effects = (2..=count + 1).map(|n| effect(i64::from(n), CONSUMER, n));
        HistoryBuilder::new()
            .and(started(REDRIVER, Role::Redriver))
            .extend(progress)
            .extend(effects)
            .and(triggered("kill", REDRIVER, Failpoint::Redriven, 3))
            .and(redrive_probe("kill", ProbeTiming::Before, 3, 2))
            .and(redrive_probe("kill", ProbeTiming::After, 3, 2))
    };
    CaseGroup::check("redrive_known.growth", spec, default_scope())
        .holds("as-fast-as-allowed", redrive(250, 5))
        .evidence(EvidenceSource::Claimed)
        .holds("slower", redrive(900, 5))
        .violated("too-fast", &[2, 3, 4, 5, 6], redrive(249, 5))
        .violated("all-at-once", &[2, 3, 4, 5, 6], redrive(0, 5))
        .indeterminate("one-letter-behind-the-pilot", redrive(250, 2))
}
