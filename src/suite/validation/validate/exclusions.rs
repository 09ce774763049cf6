//! Checks that stand side by side: bounds of one number that exclude each other.
//! The checks of a story, or those for some versions of it, come in; problems of pairs come out.
//! It must never compare numbers of different things: other events may have another number.

use crate::checks::{Bound, CheckSpec};
use crate::names::EventSet;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

/// What a check says of a number that each event of a set has.
struct Said {
    /// The key of the bound.
    key: &'static str,
    of: EventSet,
    least: u64,
    most: u64,
}

/// Reports each check that no run could pass together with one before it.
pub(super) fn validate(scene: &mut Scene, list: &Route, checks: &[&CheckSpec]) {
    for (index, check) in checks.iter().enumerate() {
        let Some(own) = said(check) else { continue };
        let excludes = |other: &CheckSpec| {
            let said = said(other).filter(|_| is_of_the_same(check, other));
            said.is_some_and(|other| {
                let is_met = own.least <= other.most && other.least <= own.most;
                share_events(own.of, other.of) && !is_met
            })
        };
        if let Some(earlier) = checks[..index].iter().position(|other| excludes(other)) {
            let name = check.name();
            let first = scene.source.place(&list.item(earlier).key(name));
            let message = format!("this `{name}` check contradicts the one at {first}");
            let route = list.item(index).key(name).key(own.key);
            scene.report(Rule::ChecksExclude, &route, message);
        }
    }
}

fn said(check: &CheckSpec) -> Option<Said> {
    let number = |key, of, bound| {
        let (least, most) = match bound {
            Bound::Exactly(number) => (number, number),
            Bound::AtLeast(number) => (number, u64::MAX),
            Bound::AtMost(number) => (0, number),
        };
        Some(Said { key, of, least, most })
    };
    match check {
        CheckSpec::Effects(spec) => number("count", spec.of, spec.count),
        CheckSpec::Deliveries(spec) => number("count", spec.of, spec.count),
        CheckSpec::Confirmed(spec) => number("count", spec.of, spec.count),
        CheckSpec::Acknowledged(spec) => number("count", spec.of, spec.count),
        CheckSpec::Messages(spec) => number("count", spec.of, spec.count),
        CheckSpec::DeadLetters(spec) => number("copies", spec.of, spec.copies),
        CheckSpec::Gaps(spec) => {
            let (least, most) = (spec.at_least_ms, spec.at_most_ms);
            let key = if most.is_some() { "at_most_ms" } else { "at_least_ms" };
            let (least, most) = (least.unwrap_or(0), most.unwrap_or(u64::MAX));
            // One that excludes itself is a problem of its own.
            (least <= most).then_some(Said { key, of: spec.of, least, most })
        }
        _ => None,
    }
}

/// Whether both speak of the same number of an event.
fn is_of_the_same(one: &CheckSpec, other: &CheckSpec) -> bool {
    match (one, other) {
        (CheckSpec::Messages(one), CheckSpec::Messages(other)) => one.topic == other.topic,
        (CheckSpec::Effects(one), CheckSpec::Effects(other)) => one.after == other.after,
        // Of gaps too: the first one of an event is among them, whichever are looked at.
        _ => one.name() == other.name(),
    }
}

/// Whether some event is in both sets, whatever the story.
fn share_events(one: EventSet, other: EventSet) -> bool {
    one == other || one == EventSet::All || other == EventSet::All
}
