//! Lengthens all timers of a unit by one factor, so that a cluster accepts its session timeout.
//! Their ratios stay the same: a network fault that outlasted the session still does.

use std::borrow::Cow;
use std::num::NonZeroU64;

use crate::checks::CheckSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::frame::FrameAction;
use crate::checks::spec::freeze::FreezeSpec;
use crate::checks::spec::stall::{StallEnd, StallSpec};
use crate::plan::Unit;
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::handler::HandlerAction;
use crate::suite::definition::waits::compute_waits;

/// A saved plan with a longer duration could not be read.
const LONGEST_MS: u64 = 3_600_000;

/// Multiplies the unit's timers and its deadline. Returns `false`, and changes nothing, if that
/// would change what the unit tests.
pub(super) fn scale(unit: &mut Unit, factor: u64) -> bool {
    let mut scaled = unit.clone();
    let mut longest_ms = 0;
    map_timers(&mut scaled, &mut |ms: u64| {
        let scaled_ms = ms.saturating_mul(factor);
        longest_ms = longest_ms.max(scaled_ms);
        scaled_ms
    });
    if has_fixed_timing(unit) || longest_ms > LONGEST_MS {
        return false;
    }
    scaled.limits.deadline_s = clamp(u64::from(unit.limits.deadline_s).saturating_mul(factor));
    scaled.scope.ack_timeout_ms = unit.scope.ack_timeout_ms.map(|ms| ms.saturating_mul(factor));
    scaled.scope.faults.clone_from(&scaled.faults);
    let scenario = EffectiveScenario {
        topology: scaled.topology.clone(),
        workers: scaled.workers.clone(),
        faults: scaled.faults.clone(),
        checks: scaled.checks.clone(),
    };
    scaled.waits = compute_waits(&scenario, unit.broker, &unit.phases, &unit.workload);
    scaled.timer_factor = NonZeroU64::new(factor);
    *unit = scaled;
    true
}

/// The unit with the options, faults and deadline that its suite gave it, for its fingerprint.
pub(in crate::plan) fn as_written(unit: &Unit) -> Cow<'_, Unit> {
    let Some(factor) = unit.timer_factor else { return Cow::Borrowed(unit) };
    let mut original = unit.clone();
    map_timers(&mut original, &mut |ms: u64| ms / factor);
    original.limits.deadline_s = clamp(u64::from(unit.limits.deadline_s) / factor);
    original.timer_factor = None;
    Cow::Owned(original)
}

/// Whether the unit depends on a duration that [`map_timers`] does not reach.
fn has_fixed_timing(unit: &Unit) -> bool {
    let has_timed_topic = unit.topology.settings_of(unit.broker).any(|(name, _)| is_timer(name));
    has_timed_topic
        // Fixed timeouts decide when a script's call has hung, and when deliveries have stalled.
        || unit.script().is_some()
        || unit.services().next().is_some()
        || unit.checks.iter().any(bounds_a_duration)
        || !unit.faults.iter().all(is_scalable)
}

/// A bound is the user's requirement, so it is never relaxed.
fn bounds_a_duration(check: &CheckSpec) -> bool {
    match check {
        CheckSpec::Gaps(_) => true,
        CheckSpec::Numbers(spec) => spec.bounds().iter().any(|(name, _)| is_timer(name)),
        CheckSpec::Recovery(spec) => !spec.within.needs_ack_timeout(),
        _ => false,
    }
}

fn is_scalable(fault: &FaultSpec) -> bool {
    matches!(
        fault,
        FaultSpec::Admin(_)
            | FaultSpec::Barrier(_)
            | FaultSpec::Cut(_)
            | FaultSpec::Frame(_)
            | FaultSpec::Freeze(_)
            | FaultSpec::Kill(_)
            | FaultSpec::Stall(_)
            | FaultSpec::Terminate(_)
            | FaultSpec::Withhold(_)
    )
}

/// Whether the name has the unit `ms`, as in `session.timeout.ms` and `lease_ms`.
fn is_timer(name: &str) -> bool {
    name.rsplit(['.', '_']).next() == Some("ms")
}

/// Replaces each number of milliseconds in the unit's options, handlers and faults.
fn map_timers(unit: &mut Unit, map: &mut impl FnMut(u64) -> u64) {
    for worker in unit.workers.values_mut() {
        for (name, value) in worker.options.get_mut(&unit.broker).into_iter().flatten() {
            if is_timer(name) {
                *value = map_option(value, map);
            }
        }
        for rule in &mut worker.handler {
            if let HandlerAction::Slow(duration) = &mut rule.does {
                map_duration(duration, map);
            }
        }
    }
    for fault in &mut unit.faults {
        map_fault(fault, map);
    }
}

/// An option can be a list of milliseconds. Other text, such as -1 for no limit, is kept.
fn map_option(value: &str, map: &mut impl FnMut(u64) -> u64) -> String {
    let items = value.split(',').map(|item| match item.trim().parse::<u64>() {
        Ok(ms) => item.replace(item.trim(), &map(ms).to_string()),
        Err(_) => item.to_owned(),
    });
    items.collect::<Vec<String>>().join(",")
}

fn map_fault(fault: &mut FaultSpec, map: &mut impl FnMut(u64) -> u64) {
    match fault {
        FaultSpec::Cut(spec) => map_duration(&mut spec.lasts, map),
        FaultSpec::Stall(StallSpec { until: StallEnd::AfterMs(ms), .. })
        | FaultSpec::Freeze(FreezeSpec { until: StallEnd::AfterMs(ms), .. }) => {
            *ms = clamp(map(u64::from(*ms)));
        }
        FaultSpec::Frame(spec) => {
            if let FrameAction::Delay(duration) = &mut spec.action {
                map_duration(duration, map);
            }
            if let Some(duration) = &mut spec.held_for {
                map_duration(duration, map);
            }
        }
        _ => {}
    }
}

/// A multiple of the ACK timeout already follows that option.
fn map_duration(duration: &mut DurationSpec, map: &mut impl FnMut(u64) -> u64) {
    if let DurationSpec::Ms(ms) = duration {
        *ms = map(*ms);
    }
}

fn clamp(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
