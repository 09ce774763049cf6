//! Ends the wait for a service's backlog once more time would add no evidence. The verdict is left
//! to `verdict::liveness`, whose limits this file shares.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::{consumption, find_starting, quiescence, requests};
use crate::env::round::PerRound;
use crate::evidence::event::Event;
use crate::plan::UnitKind;
use crate::run::activity::Stopwatch;
use crate::run::context::UnitContext;
use crate::verdict::liveness::{CRASH_LOOP_EXITS, SLOWEST_STEP_FACTOR, UNKNOWN_DELAY_MS};
use crate::wait::millis;

/// The pause that ends a unit whose stall needs no proof.
const SHORT_PAUSE_MS: u64 = 15_000;
/// The runner and the judge take their times at slightly different moments.
const MARGIN_MS: u64 = 2000;
/// A service may count its attempts, and set an event aside after the fifth.
const PROVING_EXITS: usize = 6;
/// The same if it writes before each exit: that may be its count, or the same work once more.
const PROVING_EXITS_WITH_WRITES: usize = 12;

/// The services that have stalled or crashed in a loop, by [`service_key`].
static STALLED_SERVICES: PerRound<BTreeSet<String>> = PerRound::new(BTreeSet::new());

#[derive(Debug, Default)]
pub(in crate::run) struct StallWatch(Mutex<State>);

#[derive(Debug, Clone, Copy, Default)]
struct State {
    /// Since the last effect or ACK, or the start or end of a fault.
    since_change: Option<Stopwatch>,
    exits_before: usize,
    slowest_step: Duration,
    /// How many faults had been triggered, plus how many had finished.
    fault_steps: usize,
    position: Position,
    exits_before_position: usize,
}

/// How far a service has got. Unlike its effects, this does not grow when it repeats its work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Position {
    acknowledged: u64,
    received: u64,
    reached: usize,
}

fn state_of(context: &UnitContext) -> MutexGuard<'_, State> {
    context.progress().supervisor.stall.0.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Call it for each sample of effects and ACKs, before the supervisor learns of the progress.
pub(in crate::run) fn note_sample(context: &UnitContext, has_progressed: bool) {
    let progress = context.progress();
    let ids = context.unit.faults.iter().map(|fault| fault.id());
    let steps = ids.flat_map(|id| [progress.is_triggered(id), progress.is_fault_finished(id)]);
    let fault_steps = steps.filter(|has_happened| *has_happened).count();
    let counts = progress.event_counts();
    let position = Position {
        acknowledged: counts.acknowledged,
        received: counts.received,
        reached: requests::farthest_reach(context),
    };
    let mut state = state_of(context);
    if position != state.position || fault_steps != state.fault_steps {
        state.position = position;
        state.exits_before_position = count_exits(context);
    }
    if has_progressed && let Some(stopwatch) = state.since_change {
        let step = stopwatch.unstarved(context).min(progress.supervisor.idle_for());
        state.slowest_step = state.slowest_step.max(step);
    }
    if has_progressed || fault_steps != state.fault_steps || state.since_change.is_none() {
        state.since_change = Some(Stopwatch::start(context));
        state.exits_before = count_exits(context);
        state.fault_steps = fault_steps;
    }
}

/// The processes that exited by themselves after a delivery.
fn count_exits(context: &UnitContext) -> usize {
    let progress = context.progress();
    let started = context.started_processes();
    let exited = started.iter().map(|worker| &worker.process).filter(|process| {
        progress.exit_status(process).is_some()
            && progress.signal_sent(process).is_none()
            && progress.has_deliveries(process)
    });
    exited.count()
}

/// What a service with a backlog has done since its last progress.
#[derive(Debug, Clone, Copy, Default)]
struct Symptoms {
    exits: usize,
    /// Since its [`Position`] last changed.
    exits_in_place: usize,
    unchanged_ms: u64,
    standstill_ms: u64,
    slowest_step_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    CrashLoop,
    RepeatingCrashLoop,
    Stall,
    UnprovenStall,
}

impl Symptoms {
    fn ending(self, deadline_s: u32, needs_proof: bool) -> Option<Ending> {
        let is_lasting_loop = self.exits >= PROVING_EXITS && self.unchanged_ms >= SHORT_PAUSE_MS;
        if is_lasting_loop || !needs_proof && self.exits >= CRASH_LOOP_EXITS {
            return Some(Ending::CrashLoop);
        }
        if self.exits_in_place >= PROVING_EXITS_WITH_WRITES {
            return Some(Ending::RepeatingCrashLoop);
        }
        let handler_ms = self.slowest_step_ms * SLOWEST_STEP_FACTOR;
        let proof_ms = UNKNOWN_DELAY_MS.max(handler_ms).max(u64::from(deadline_s) * 1000 / 3);
        if self.standstill_ms > proof_ms + MARGIN_MS {
            return Some(Ending::Stall);
        }
        let has_paused = self.standstill_ms > SHORT_PAUSE_MS.max(handler_ms);
        (has_paused && !needs_proof).then_some(Ending::UnprovenStall)
    }
}

/// Halts a unit that waits in vain for this destination, or else for a topic between services.
pub(super) fn halt_if_stalled(context: &UnitContext, destination: Option<&str>) {
    let progress = context.progress();
    let unit = &context.unit;
    // A later phase or the end of a fault can still help the service.
    let is_on_its_own = unit.phases.iter().all(|phase| progress.has_phase_begun(&phase.name))
        && unit.chaos().is_none()
        && !quiescence::has_active_fault(context)
        && progress.supervisor.outage.try_lock().is_ok();
    if !is_on_its_own || progress.halt_reason().is_some() {
        return;
    }
    let is_expected = unit.has_bad_message();
    // These have their own limits, after which a pause means something else.
    let is_self_managed =
        destination.is_some_and(|name| progress.supervisor.consumption.is_self_managed(name));
    let may_pause = consumption::is_first_reference(context) || is_self_managed;
    let mut symptoms = symptoms_of(context);
    // Without ACKs its position is unknown, and a fault without a known end may explain the exits.
    if is_self_managed || unit.faults.iter().any(|fault| !progress.is_fault_finished(fault.id())) {
        symptoms.exits_in_place = 0;
    }
    if find_starting(context).is_some() || may_pause && !is_expected {
        symptoms.standstill_ms = 0;
    }
    let key = service_key(context);
    let is_subject = !matches!(unit.kind, UnitKind::Control(_) | UnitKind::Baseline);
    let mut stalled_services = STALLED_SERVICES.lock();
    let is_known = is_subject && stalled_services.contains(&key);
    let needs_proof = !is_expected && !is_known;
    let Some(ending) = symptoms.ending(unit.limits.deadline_s, needs_proof) else { return };
    if needs_proof && is_subject && ending != Ending::RepeatingCrashLoop {
        stalled_services.insert(key);
    }
    if ending == Ending::UnprovenStall {
        context.recorder.record(Event::WaitShortened { has_bad_message: is_expected });
    }
    progress.halt(match ending {
        Ending::CrashLoop => {
            format!("the service exited {} times without progress", symptoms.exits)
        }
        Ending::RepeatingCrashLoop => {
            format!("the service exited {} times at the same position", symptoms.exits_in_place)
        }
        Ending::Stall | Ending::UnprovenStall => {
            format!("the service left its backlog for {} s", symptoms.standstill_ms / 1000)
        }
    });
}

fn symptoms_of(context: &UnitContext) -> Symptoms {
    // A fault may have ended since the last sample.
    note_sample(context, false);
    let state = *state_of(context);
    let unchanged = state.since_change.map_or(Duration::ZERO, |since| since.unstarved(context));
    Symptoms {
        exits: count_exits(context).saturating_sub(state.exits_before),
        exits_in_place: count_exits(context).saturating_sub(state.exits_before_position),
        unchanged_ms: millis(unchanged),
        standstill_ms: millis(requests::standstill(context).min(unchanged)),
        slowest_step_ms: millis(state.slowest_step),
    }
}

/// Equal for the units of one run that test the same programs on the same broker.
fn service_key(context: &UnitContext) -> String {
    let run = context.mark.strip_suffix(context.short.as_str()).unwrap_or(&context.mark);
    let programs = context.unit.programs();
    let commands: Vec<_> = programs
        .map(|program| (&program.command, &program.image, &program.env, &program.compose))
        .collect();
    format!("{run} {} {commands:?}", context.unit.server.pin)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paused(seconds: u64) -> Symptoms {
        let pause_ms = seconds * 1000;
        Symptoms { unchanged_ms: pause_ms, standstill_ms: pause_ms, ..Symptoms::default() }
    }

    #[test]
    fn writes_excuse_only_so_many_crashes_at_one_position() {
        let crashing =
            |exits_in_place| Symptoms { exits: 1, exits_in_place, ..Symptoms::default() };
        assert_eq!(crashing(11).ending(60, false), None);
        assert_eq!(crashing(12).ending(60, true), Some(Ending::RepeatingCrashLoop));
    }

    #[test]
    fn a_stall_outlasts_a_nack_delay_a_slow_handler_and_a_third_of_the_deadline() {
        assert_eq!(paused(73).ending(180, true), Some(Ending::Stall));
        assert_eq!(paused(65).ending(180, true), None);
        assert_eq!(paused(73).ending(600, true), None);
        assert_eq!(Symptoms { slowest_step_ms: 30_000, ..paused(73) }.ending(180, true), None);
    }

    #[test]
    fn a_unit_that_needs_no_proof_ends_sooner() {
        assert_eq!(paused(16).ending(180, false), Some(Ending::UnprovenStall));
        assert_eq!(paused(6).ending(180, false), None);
        let crashing = Symptoms { exits: 3, ..paused(20) };
        assert_eq!(crashing.ending(180, false), Some(Ending::CrashLoop));
        assert_eq!(crashing.ending(180, true), None);
        assert_eq!(Symptoms { exits: 6, ..crashing }.ending(180, true), Some(Ending::CrashLoop));
    }
}
