//! Cases for the checks that depend on when something happened: `overlap`, `within_limit`,
//! `progress` and `gives_up`.

use ackproof::internals::{
    Event, EvidenceSource, Exit, Failpoint, FaultStage, ProbeTiming, ReadKind, Role, Scope,
};

use super::CaseGroup;
use crate::history_builder::*;

// Two consumers that run concurrently.
const FIRST: &str = "consumer-1/1";
const SECOND: &str = "consumer-2/1";

pub fn groups() -> Vec<CaseGroup> {
    vec![overlap(), within_limit(), progress(), progress_of_one_worker(), gives_up()]
}

/// The first consumer is paused at a failpoint while it handles event 1.
fn first_paused(point: Failpoint) -> HistoryBuilder {
    HistoryBuilder::new().extend([
        planned(1),
        received(FIRST, 1),
        triggered("stall", FIRST, point, 1),
    ])
}

/// The second consumer has received the same event in the meantime.
fn both_received(point: Failpoint) -> HistoryBuilder {
    first_paused(point).and(received(SECOND, 1))
}

fn lock_wait(ordinal: u32, waiter: &str, blocker: &str) -> Event {
    Event::Blocked { event: event_id(ordinal), waiter: process(waiter), blocker: process(blocker) }
}

/// The runner counts the effects of event 1 when the pause begins.
fn effects_before(count: u64) -> Event {
    probe("stall", ProbeTiming::Before, 1, count, false)
}

/// The runner counts the effects of event 1 when the pause ends.
fn effects_after(count: u64) -> Event {
    probe("stall", ProbeTiming::After, 1, count, false)
}

/// An effect of the second consumer, read from the audit table during the pause.
fn audited_in_pause(ordinal: u32) -> Event {
    let Event::AuditRow(mut row) = effect(1, SECOND, ordinal) else { unreachable!() };
    row.why = ReadKind::During;
    Event::AuditRow(row)
}

fn released() -> Event {
    held("stall", FIRST, 1500)
}

fn both_effects() -> [Event; 2] {
    [effect(1, SECOND, 1), effect(2, FIRST, 1)]
}

/// The first consumer is paused before its effect, these records follow, and in the end each
/// consumer has an effect.
fn processed_twice(observations: impl IntoIterator<Item = Event>) -> HistoryBuilder {
    both_received(Failpoint::BeforeEffect).extend(observations).extend(both_effects())
}

fn overlap() -> CaseGroup {
    let alone = || first_paused(Failpoint::InTransaction);
    let contended = || both_received(Failpoint::InTransaction);
    let group = CaseGroup::check("overlap", r#"{"overlap": {"of": "struck"}}"#, default_scope())
        .holds("the-second-waits-for-the-first", {
            contended().and(lock_wait(1, SECOND, FIRST)).and(released())
        })
        .evidence(EvidenceSource::Database)
        .holds("an-effect-while-the-other-is-held", {
            processed_twice([effects_before(0), effects_after(1), released()])
        })
        .holds("the-trail-while-the-other-is-held", {
            processed_twice([effects_before(0), audited_in_pause(1), released()])
        })
        .evidence(EvidenceSource::Database)
        .violated("nobody-else", &[1], alone().and(released()))
        .violated("a-redriver-received-the-letter", &[1], {
            alone().extend([started(SECOND, Role::Redriver), received(SECOND, 1)]).and(released())
        })
        .indeterminate("claims-alone", contended().and(released()))
        .indeterminate("waits-for-itself", contended().and(lock_wait(1, FIRST, FIRST)))
        .indeterminate("waits-in-another-event", contended().and(lock_wait(2, FIRST, SECOND)))
        .indeterminate(
            "nothing-struck",
            HistoryBuilder::new().extend([planned(1), received(FIRST, 1)]),
        );
    add_untimed_effects(group)
}

/// Effects prove no overlap unless the runner saw one appear during the pause.
fn add_untimed_effects(group: CaseGroup) -> CaseGroup {
    let paused = || both_received(Failpoint::BeforeEffect);
    group
        .indeterminate("an-effect-from-before-the-hold", {
            processed_twice([effects_before(1), effects_after(1), released()])
        })
        .indeterminate("nobody-looked-when-the-hold-began", {
            processed_twice([effects_after(1), released()])
        })
        .indeterminate(
            "both-have-effects-but-when",
            processed_twice([released(), effects_after(1)]),
        )
        .indeterminate("no-effect-yet-when-the-runner-looked", {
            processed_twice([effects_after(0), released()])
        })
        .indeterminate("the-trail-of-another-event-while-it-was-held", {
            processed_twice([effects_before(0), audited_in_pause(2), released()])
        })
        .indeterminate("a-look-at-another-event-while-it-was-held", {
            let unrelated_probe = probe("stall", ProbeTiming::After, 2, 1, false);
            processed_twice([effects_before(0), unrelated_probe, released()])
        })
        .indeterminate("held-with-another-event", {
            HistoryBuilder::new()
                .extend([planned(1), received(FIRST, 1), received(SECOND, 1)])
                .and(triggered("other", SECOND, Failpoint::BeforeEffect, 1))
                .extend([planned(2), received(FIRST, 2), received(SECOND, 2)])
                .and(triggered("stall", FIRST, Failpoint::BeforeEffect, 2))
                .extend([effects_before(0), effects_after(1), released()])
                .extend(both_effects())
        })
        .indeterminate("held-after-its-own-effect", {
            both_received(Failpoint::EffectCommitted)
                .extend([effects_after(1), effects_after(2), released()])
                .extend([effect(1, FIRST, 1), effect(2, SECOND, 1)])
        })
        .indeterminate("the-effect-is-the-holders-own", {
            paused().extend([effects_before(0), effects_after(1), released(), effect(1, FIRST, 1)])
        })
        .indeterminate("the-holder-did-nothing", {
            paused().extend([effects_after(1), released(), effect(1, SECOND, 1)])
        })
}

/// The ACK of event 1 returns `ms` after its delivery.
fn handled_in(ms: u64) -> HistoryBuilder {
    let history = HistoryBuilder::new()
        .extend([planned(1), triggered("stall", FIRST, Failpoint::Received, 1)]);
    // The record itself takes the last millisecond.
    history.and(received(FIRST, 1)).wait_ms(ms - 1).and(failpoint_hit(
        FIRST,
        Failpoint::AckReturned,
        1,
    ))
}

fn within_limit() -> CaseGroup {
    let scope = Scope { ack_timeout_ms: Some(1000), ..default_scope() };
    let in_time = || handled_in(600).and(health(5));
    let runner_stall = |ms: u64| Event::Gap { gap_us: ms * 1000, ended_us: 0 };
    let with_stall = |handling_ms: u64, stall_ms: u64| {
        handled_in(handling_ms).and(runner_stall(stall_ms)).and(health(stall_ms))
    };
    let without_report = |point: Failpoint| {
        in_time().without(|event| matches!(event, Event::ClaimAt(hit) if hit.point == point))
    };
    CaseGroup::check("within_limit", r#"{"within_limit": {"of": "struck"}}"#, scope)
        .holds("by-a-margin", in_time())
        .evidence(EvidenceSource::Claimed)
        .holds("the-margin-is-as-large-as-the-gap", with_stall(600, 400))
        .holds("the-gap-was-long-after", {
            handled_in(600).wait_ms(5000).and(runner_stall(900)).and(health(900))
        })
        .violated("past-the-limit", &[1], handled_in(1400).and(health(5)))
        .violated("at-the-limit", &[1], handled_in(1000).and(health(0)))
        .indeterminate("the-margin-is-smaller-than-a-gap", with_stall(600, 401))
        .indeterminate("late-by-less-than-a-gap", with_stall(1100, 200))
        .indeterminate("a-gap-that-was-not-recorded", {
            handled_in(600).and(runner_stall(10)).and(health(500))
        })
        .indeterminate("the-runners-health-is-unknown", handled_in(600))
        .indeterminate("its-ack-never-returned", without_report(Failpoint::AckReturned))
        .indeterminate("another-handing-over-returned", {
            in_time().edit(|event| {
                if let Event::ClaimAt(hit) = event
                    && hit.point == Failpoint::AckReturned
                {
                    hit.delivery = 2;
                }
            })
        })
        .indeterminate("never-received", without_report(Failpoint::Received))
        .indeterminate("nothing-struck", {
            in_time().without(|event| matches!(event, Event::Fault(_)))
        })
}

/// Event 1 is processed before the network is slowed. Event 2 must be processed while it is slow.
fn progress() -> CaseGroup {
    let spec = r#"{"progress": {"of": "poison", "during": "slow"}}"#;
    let fault_starts =
        || fault_step("slow", FaultStage::Triggered { process: None, point: None, event: None });
    let fault_ends =
        || fault_step("slow", FaultStage::Slowed { connections: 1, bytes: 80, lasted_ms: 50 });
    let reported = |n: u32| failpoint_hit(FIRST, Failpoint::EffectCommitted, n);
    let slowed =
        || HistoryBuilder::new().extend([planned(1), poison(2), reported(1), fault_starts()]);
    let reported_in_time = || slowed().extend([reported(2), fault_ends()]);
    let effects = || [effect(1, FIRST, 1), effect(2, FIRST, 2)];
    CaseGroup::check("progress", spec, default_scope())
        .holds("while-it-stood", reported_in_time().and(healed("slow")).extend(effects()))
        .evidence(EvidenceSource::Claimed)
        .violated(
            "only-afterwards",
            &[2],
            slowed().extend([fault_ends(), reported(2)]).extend(effects()),
        )
        .violated("never", &[2], slowed().and(fault_ends()).and(effect(1, FIRST, 1)))
        .violated("by-a-redriver", &[2], {
            let report = failpoint_hit(SECOND, Failpoint::EffectCommitted, 2);
            slowed()
                .extend([started(SECOND, Role::Redriver), report, fault_ends()])
                .extend(effects())
        })
        .indeterminate("before-it-began", {
            let too_early = HistoryBuilder::new().extend([planned(1), poison(2), reported(2)]);
            too_early.extend([fault_starts(), fault_ends()]).extend(effects())
        })
        .indeterminate("not-in-the-database", reported_in_time().and(effect(1, FIRST, 1)))
        .indeterminate("another-process-in-the-database", {
            reported_in_time().extend([effect(1, FIRST, 1), effect(2, SECOND, 2)])
        })
        .indeterminate("it-was-never-over", slowed().and(reported(2)).extend(effects()))
        .indeterminate("another-fault", {
            slowed().and(reported(2)).and(held("stall", FIRST, 5)).extend(effects())
        })
}

/// With two destinations, only the progress of the named worker counts.
fn progress_of_one_worker() -> CaseGroup {
    let spec = r#"{"progress": {"of": "all", "during": "stall", "worker": "consumer-2"}}"#;
    let mut scope = default_scope();
    scope.destinations.insert(String::from("warehouse"));
    let reported = |worker| failpoint_hit(worker, Failpoint::EffectCommitted, 1);
    let paused = || {
        HistoryBuilder::new()
            .extend([planned(1), triggered("stall", FIRST, Failpoint::Received, 1)])
    };
    let resumed = || held("stall", FIRST, 5);
    CaseGroup::check("progress.of-one-worker", spec, scope)
        .holds(
            "it-went-on",
            paused().extend([reported(SECOND), resumed()]).and(effect(1, SECOND, 1)),
        )
        .violated("another-went-on", &[1], {
            paused().extend([reported(FIRST), resumed(), reported(SECOND)]).and(effect(1, FIRST, 1))
        })
        .violated("published-in-time", &[1], {
            let records = [confirmed(1, "0@0"), resumed(), reported(SECOND)];
            paused().extend(records).and(effect(1, SECOND, 1))
        })
        .indeterminate("published-too-late", {
            let records = [resumed(), confirmed(1, "0@0"), reported(SECOND)];
            paused().extend(records).and(effect(1, SECOND, 1))
        })
}

/// A worker's last message, and its exit with code 1.
fn exits(worker: &str, reason: &str, signalled_by_us: Option<i32>) -> [Event; 2] {
    let error = Some(String::from("another consumer has it"));
    let bye = Event::ClaimBye { process: process(worker), reason: reason.to_owned(), error };
    [bye, Event::WorkerExited { process: process(worker), exit: Exit::Code(1), signalled_by_us }]
}

fn gives_up() -> CaseGroup {
    let spec = r#"{"gives_up": {"worker": "second", "of": "all"}}"#;
    let refused = || exits("second/1", "fatal", None);
    let running = || {
        let workers = [started("first/1", Role::Consumer), started("second/1", Role::Consumer)];
        HistoryBuilder::new().extend([planned(1), planned(2)]).extend(workers)
    };
    CaseGroup::check("gives_up", spec, default_scope())
        .holds("refused", running().extend(refused()).and(received("first/1", 1)))
        .evidence(EvidenceSource::Claimed)
        .violated("it-stays", &[1, 2], running().and(received("first/1", 1)))
        .violated("it-stopped", &[1, 2], running().extend(exits("second/1", "stopped", None)))
        .violated("it-was-asked-to-stop", &[1, 2], {
            running().extend(exits("second/1", "fatal", Some(15)))
        })
        .violated(
            "another-one-gives-up",
            &[1, 2],
            running().extend(exits("first/1", "fatal", None)),
        )
        .violated("it-came-back-and-stays", &[1, 2], {
            running().extend(refused()).and(started("second/2", Role::Consumer))
        })
        .violated(
            "it-had-one-before",
            &[2],
            running().and(received("second/1", 2)).extend(refused()),
        )
        .indeterminate("never-started", HistoryBuilder::new().and(planned(1)))
}
