//! Ends of stalls and freezes: what lets a held worker go on has to come.
//! The end of a fault and the worker that it holds come in; problems go into the scene.
//! It must never judge whether the story needs the stall: the contract lint does.

use super::faults::phase;
use crate::spec::EventRef;
use crate::spec::stall::StallEnd;
use crate::suite::handler::{Behaviour, rules_of};
use crate::suite::lint::{comes_in_time, contract};
use crate::suite::model::WorkerSpec;
use crate::suite::problem::Words;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;
use crate::suite::vocabulary::ack_timeout_option;

/// A stall longer than this share of the limit is no story but a mistake.
const MOST_PERCENT: u32 = 1000;
/// Nor is one of more than two minutes.
const MOST_MS: u32 = 120_000;

/// The end has to come, and a limit has to be there.
pub(super) fn stall(
    scene: &mut Scene,
    route: &Route,
    end: &StallEnd,
    target: Option<&WorkerSpec>,
    event: Option<EventRef>,
) {
    let Some(target) = target else { return };
    match end {
        StallEnd::ReceivedElsewhere | StallEnd::AnotherAtWork => {
            if !comes_in_time(scene, target) {
                let message = "no other consumer starts in time to receive the event";
                let words = Words::new(message).note(contract("LIFE-2"));
                scene.say(Rule::StallNeverEnds, route, words);
            }
            if *end == StallEnd::AnotherAtWork {
                return;
            }
        }
        StallEnd::PercentOfAckTimeout(percent) => {
            if *percent == 0 || *percent > MOST_PERCENT {
                let message = format!("invalid percentage {percent}: expected 1 to {MOST_PERCENT}");
                scene.report(Rule::OutOfBounds, &route.key("percent_of_ack_timeout"), message);
            }
        }
        StallEnd::AfterMs(ms) => {
            if *ms == 0 || *ms > MOST_MS {
                let message = format!("invalid duration {ms} ms: expected 1 to {MOST_MS} ms");
                scene.report(Rule::OutOfBounds, &route.key("after_ms"), message);
            }
            return;
        }
        StallEnd::Phase(name) => return later(scene, &route.key("phase"), name, target),
    }
    if *end == StallEnd::ReceivedElsewhere && comes_unasked(scene, target, event) {
        return;
    }
    for broker in scene.brokers() {
        let option = ack_timeout_option(*broker);
        if !scene.has_ack_timeout(target, *broker) {
            let message = format!("the stalled worker has no ack timeout on {broker}");
            let help = format!("set `{option}` in its {broker} options");
            scene.report_with_help(Rule::NoAckTimeout, route, message, help);
        }
    }
}

/// Whether another worker gets the event without any limit: it is published a second time, or the
/// stalled handler gave it back before.
fn comes_unasked(scene: &Scene, target: &WorkerSpec, event: Option<EventRef>) -> bool {
    let Some(EventRef::Ordinal(ordinal)) = event else { return false };
    let workload = &scene.scenario.workload;
    let mut copies = workload.again.iter();
    copies.any(|again| again.key.is_some() && again.event == ordinal)
        || rules_of(&target.handler, ordinal, workload)
            .any(|rule| rule.does == Behaviour::NackFirst)
}

/// A phase that begins while the worker can be held.
fn later(scene: &mut Scene, route: &Route, name: &str, target: &WorkerSpec) {
    phase(scene, route, name);
    let phases = || scene.scenario.phases.iter().map(|phase| &phase.value);
    let is_target = |name: &String| scene.worker(name).is_some_and(|w| std::ptr::eq(w, target));
    let started = phases().position(|phase| phase.start.iter().any(is_target));
    let ends = phases().position(|phase| phase.name == name);
    if ends.is_some() && ends <= started {
        let message = format!("phase `{name}` starts before the stall, so it cannot end the stall");
        scene.report(Rule::StallNeverEnds, route, message);
        return;
    }
    let (from, to) = (started.unwrap_or_default(), ends.unwrap_or_default());
    if let Some(before) = phases().take(to).skip(from).find(|phase| phase.until.awaits_faults()) {
        let name = &before.name;
        let message = format!("the earlier phase `{name}` waits for all faults to end");
        let help = "change that phase's `until`, for example to `triggered` of another fault";
        scene.report_with_help(Rule::StallNeverEnds, route, message, help.to_owned());
    }
}
