//! Golden histories of `overlap`, `within_limit`, `progress` and `gives_up`: what happened at once,
//! when, and what happened no more.
//! Nothing comes in; groups of cases come out.
//! It must never hold a story longer than a screen.

use ackproof::evidence::event::{Event, Exit, FaultStage, ProbeTiming, ReadKind};
use ackproof::names::{EvidenceSource, Failpoint, Role};

use super::{Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![overlap(), within_limit(), progress(), progress_of_one(), gives_up()]
}

const A: &str = "consumer-1/1";
const B: &str = "consumer-2/1";

/// A row of the trail as the runner read it while the story went on.
fn during(event: Event) -> Event {
    let Event::AuditRow(mut row) = event else { unreachable!() };
    row.why = ReadKind::During;
    Event::AuditRow(row)
}

/// The first consumer is held at a point with the event.
fn overlap_begins(point: Failpoint) -> Story {
    Story::new().all([planned(1), received(A, 1), triggered("stall", A, point, 1)])
}

/// And the second one has received the same event.
fn both(point: Failpoint) -> Story {
    overlap_begins(point).and(received(B, 1))
}

fn blocked(waiter: &str, blocker: &str) -> Event {
    Event::Blocked { event: id(1), waiter: process(waiter), blocker: process(blocker) }
}

/// What the runner saw of the event when the hold began and when it ended.
fn unseen() -> Event {
    probe("stall", ProbeTiming::Before, 1, 0, false)
}

fn seen() -> Event {
    probe("stall", ProbeTiming::After, 1, 1, false)
}

fn release() -> Event {
    held("stall", A, 1500)
}

fn both_made() -> [Event; 2] {
    [effect(1, B, 1), effect(2, A, 1)]
}

fn overlap() -> Group {
    let before = || both(Failpoint::BeforeEffect);
    let group = Group::check("overlap", r#"{"overlap": {"of": "struck"}}"#, scope())
        .holds("the-second-waits-for-the-first", {
            both(Failpoint::InTransaction).and(blocked(B, A)).and(release())
        })
        .graded(EvidenceSource::Ledger)
        .holds("an-effect-while-the-other-is-held", {
            before().all([unseen(), seen(), release()]).all(both_made())
        })
        .holds("the-trail-while-the-other-is-held", {
            before().all([unseen(), during(effect(1, B, 1)), release()]).all(both_made())
        })
        .graded(EvidenceSource::Ledger)
        .violated("nobody-else", &[1], overlap_begins(Failpoint::InTransaction).and(release()))
        .violated("a-redriver-received-the-letter", &[1], {
            let redriver = [started(B, Role::Redriver), received(B, 1)];
            overlap_begins(Failpoint::InTransaction).all(redriver).and(release())
        })
        .indeterminate("claims-alone", both(Failpoint::InTransaction).and(release()))
        .indeterminate("waits-for-itself", both(Failpoint::InTransaction).and(blocked(A, A)))
        .indeterminate("waits-in-another-event", {
            let other = Event::Blocked { event: id(2), waiter: process(A), blocker: process(B) };
            both(Failpoint::InTransaction).and(other)
        })
        .indeterminate("nothing-struck", Story::new().all([planned(1), received(A, 1)]));
    overlap_by_effects(group)
}

/// Effects alone, which say nothing of when they were made.
fn overlap_by_effects(group: Group) -> Group {
    let before = || both(Failpoint::BeforeEffect);
    group
        .indeterminate("an-effect-from-before-the-hold", {
            let earlier = probe("stall", ProbeTiming::Before, 1, 1, false);
            before().all([earlier, seen(), release()]).all(both_made())
        })
        .indeterminate("nobody-looked-when-the-hold-began", {
            before().all([seen(), release()]).all(both_made())
        })
        .indeterminate("both-have-effects-but-when", {
            before().all([release(), seen()]).all(both_made())
        })
        .indeterminate("no-effect-yet-when-the-runner-looked", {
            let none = probe("stall", ProbeTiming::After, 1, 0, false);
            before().all([none, release()]).all(both_made())
        })
        .indeterminate("the-trail-of-another-event-while-it-was-held", {
            before().all([unseen(), during(effect(1, B, 2)), release()]).all(both_made())
        })
        .indeterminate("a-look-at-another-event-while-it-was-held", {
            let other = probe("stall", ProbeTiming::After, 2, 1, false);
            before().all([unseen(), other, release()]).all(both_made())
        })
        .indeterminate("held-with-another-event", {
            let struck = triggered("other", B, Failpoint::BeforeEffect, 1);
            let story = Story::new().all([planned(1), received(A, 1), received(B, 1), struck]);
            let story = story.all([planned(2), received(A, 2), received(B, 2)]);
            let story = story.and(triggered("stall", A, Failpoint::BeforeEffect, 2));
            story.all([unseen(), seen(), release()]).all(both_made())
        })
        .indeterminate("held-after-its-own-effect", {
            let another = probe("stall", ProbeTiming::After, 1, 2, false);
            let story = both(Failpoint::EffectCommitted).all([seen(), another, release()]);
            story.all([effect(1, A, 1), effect(2, B, 1)])
        })
        .indeterminate("the-effect-is-the-holders-own", {
            before().all([unseen(), seen(), release(), effect(1, A, 1)])
        })
        .indeterminate("the-holder-did-nothing", {
            before().all([seen(), release(), effect(1, B, 1)])
        })
}

fn within_limit() -> Group {
    let mut scope = scope();
    scope.ack_timeout_ms = Some(1000);
    let handled = |ms: u64| {
        let story = Story::new().all([planned(1), triggered("stall", A, Failpoint::Received, 1)]);
        // The record itself takes the last millisecond.
        story.and(received(A, 1)).wait_ms(ms - 1).and(at(A, Failpoint::AckReturned, 1))
    };
    let gap = |ms: u64| Event::Gap { gap_us: ms * 1000, ended_us: 0 };
    Group::check("within_limit", r#"{"within_limit": {"of": "struck"}}"#, scope)
        .holds("by-a-margin", handled(600).and(health(5)))
        .graded(EvidenceSource::Claimed)
        .holds("the-margin-is-as-large-as-the-gap", handled(600).and(gap(400)).and(health(400)))
        .holds("the-gap-was-long-after", {
            handled(600).wait_ms(5000).and(gap(900)).and(health(900))
        })
        .violated("past-the-limit", &[1], handled(1400).and(health(5)))
        .violated("at-the-limit", &[1], handled(1000).and(health(0)))
        .indeterminate("the-margin-is-smaller-than-a-gap", {
            handled(600).and(gap(401)).and(health(401))
        })
        .indeterminate("late-by-less-than-a-gap", handled(1100).and(gap(200)).and(health(200)))
        .indeterminate("a-gap-that-was-not-recorded", handled(600).and(gap(10)).and(health(500)))
        .indeterminate("the-runners-health-is-unknown", handled(600))
        .indeterminate("its-ack-never-returned", {
            handled(600).and(health(5)).without(
                |event| matches!(event, Event::ClaimAt(at) if at.point == Failpoint::AckReturned),
            )
        })
        .indeterminate("another-handing-over-returned", {
            handled(600).and(health(5)).with(|event| {
                if let Event::ClaimAt(at) = event
                    && at.point == Failpoint::AckReturned
                {
                    at.delivery = 2;
                }
            })
        })
        .indeterminate("never-received", {
            let story = handled(600).and(health(5));
            story.without(
                |event| matches!(event, Event::ClaimAt(at) if at.point == Failpoint::Received),
            )
        })
        .indeterminate("nothing-struck", {
            handled(600).and(health(5)).without(|event| matches!(event, Event::Fault(_)))
        })
}

/// The first event is handled before the link is slow, the second one while it is.
fn progress() -> Group {
    let spec = r#"{"progress": {"of": "poison", "during": "slow"}}"#;
    let begins =
        || fault("slow", FaultStage::Triggered { process: None, point: None, event: None });
    let over = || fault("slow", FaultStage::Slowed { connections: 1, bytes: 80, lasted_ms: 50 });
    let told = |n: u32| at(A, Failpoint::EffectCommitted, n);
    let before = || Story::new().all([planned(1), poison(2), told(1), begins()]);
    let both = || [effect(1, A, 1), effect(2, A, 2)];
    Group::check("progress", spec, scope())
        .holds("while-it-stood", before().all([told(2), over(), healed("slow")]).all(both()))
        .graded(EvidenceSource::Claimed)
        .violated("only-afterwards", &[2], before().all([over(), told(2)]).all(both()))
        .violated("never", &[2], before().and(over()).and(effect(1, A, 1)))
        .violated("by-a-redriver", &[2], {
            let redriver = [started(B, Role::Redriver), at(B, Failpoint::EffectCommitted, 2)];
            before().all(redriver).and(over()).all(both())
        })
        .indeterminate("before-it-began", {
            let early = Story::new().all([planned(1), poison(2), told(2), begins(), over()]);
            early.all(both())
        })
        .indeterminate("not-in-the-database", {
            before().all([told(2), over()]).and(effect(1, A, 1))
        })
        .indeterminate("another-process-in-the-database", {
            before().all([told(2), over()]).all([effect(1, A, 1), effect(2, B, 2)])
        })
        .indeterminate("it-was-never-over", before().and(told(2)).all(both()))
        .indeterminate("another-fault", {
            before().and(told(2)).and(held("stall", A, 5)).all(both())
        })
}

/// Two destinations: what one of them did says nothing of the other.
fn progress_of_one() -> Group {
    let spec = r#"{"progress": {"of": "all", "during": "stall", "worker": "consumer-2"}}"#;
    let mut scope = scope();
    scope.destinations.insert(String::from("warehouse"));
    let told = |who| at(who, Failpoint::EffectCommitted, 1);
    let before = || Story::new().all([planned(1), triggered("stall", A, Failpoint::Received, 1)]);
    Group::check("progress.of-one-worker", spec, scope)
        .holds("it-went-on", before().all([told(B), held("stall", A, 5)]).and(effect(1, B, 1)))
        .violated("another-went-on", &[1], {
            before().all([told(A), held("stall", A, 5), told(B)]).and(effect(1, A, 1))
        })
}

fn gives_up() -> Group {
    let ends = |who: &str, reason: &str, signalled_by_us| {
        let (process, reason) = (process(who), reason.to_owned());
        let error = Some(String::from("another consumer has it"));
        let exit =
            Event::WorkerExited { process: process.clone(), exit: Exit::Code(1), signalled_by_us };
        [Event::ClaimBye { process, reason, error }, exit]
    };
    let refused = || ends("second/1", "fatal", None);
    let begun = || {
        let both = [started("first/1", Role::Consumer), started("second/1", Role::Consumer)];
        Story::new().all([planned(1), planned(2)]).all(both)
    };
    let spec = r#"{"gives_up": {"worker": "second", "of": "all"}}"#;
    Group::check("gives_up", spec, scope())
        .holds("refused", begun().all(refused()).and(received("first/1", 1)))
        .graded(EvidenceSource::Claimed)
        .violated("it-stays", &[1, 2], begun().and(received("first/1", 1)))
        .violated("it-stopped", &[1, 2], begun().all(ends("second/1", "stopped", None)))
        .violated("it-was-asked-to-stop", &[1, 2], {
            begun().all(ends("second/1", "fatal", Some(15)))
        })
        .violated("another-one-gives-up", &[1, 2], begun().all(ends("first/1", "fatal", None)))
        .violated("it-came-back-and-stays", &[1, 2], {
            begun().all(refused()).and(started("second/2", Role::Consumer))
        })
        .violated("it-had-one-before", &[2], begun().and(received("second/1", 2)).all(refused()))
        .indeterminate("never-started", Story::new().and(planned(1)))
}
