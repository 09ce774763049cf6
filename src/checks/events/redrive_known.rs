//! Check `redrive_known`: every dead letter is recorded as redriven, the redriver's progress
//! survives its crash, and the redrive respects its rate limit.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::dead_letters::redriven_events;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{audited_changes_of, role_of, source_entries, without_batch_index};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, ProbeTiming};
use crate::names::{EventSet, EvidenceSource, Role};

/// Requires each of these dead letters to be recorded as redriven.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedriveKnownSpec {
    /// The events to check.
    pub of: EventSet,
    /// The rate limit after the canary batch. Not checked if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub growth: Option<Growth>,
}

/// The ramp-up rate of a redrive after its canary batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Growth {
    /// The number of dead letters in the canary batch, which has no rate limit.
    #[schemars(range(min = 1, max = 100_000))]
    pub(crate) pilot: u32,
    /// The maximum average number of dead letters recorded per second after the canary batch.
    #[schemars(range(min = 1, max = 100_000))]
    pub(crate) at_most_per_s: u32,
}

impl Check for RedriveKnownSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let mut expected = format!(
            "every dead letter (set `{}`) recorded as redriven, with progress known at the crash",
            self.of
        );
        if let Some(Growth { pilot, at_most_per_s }) = self.growth {
            expected +=
                &format!("; at most {at_most_per_s} per second after a canary batch of {pilot}");
        }
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        let events = history.event_ids(self.of);
        let recorded = redriven_events(history);
        for event in &events {
            tally.count_item();
            if !recorded.contains(event) {
                tally.fail_with_reason(event, "not recorded as redriven");
            } else if !was_republished(history, event) {
                tally
                    .fail_with_reason(event, "recorded as redriven, but has no new copy or effect");
            }
        }
        for event in recorded.difference(&events) {
            tally.fail_with_reason(event, "unexpectedly recorded as redriven");
        }
        if let Some(ramp_up) = &self.growth {
            ramp_up.check_rate(history, &recorded, &mut tally);
        }
        let crashes = redriver_crashes(history);
        for crash in &crashes {
            crash.check_progress(events.len() as u64, &mut tally);
        }
        if crashes.is_empty() {
            tally.mark_check_undecided("redrive progress was not read at the interruption");
        }
        let dead_letters = format_count(recorded.len() as u64, "dead letter");
        let progress = crashes.iter().map(RedriverCrash::describe).collect::<Vec<_>>().join(", ");
        tally.finish(format!("{dead_letters} recorded{progress}"))
    }
}

impl Growth {
    fn check_rate(&self, history: &History, recorded: &BTreeSet<String>, tally: &mut Tally) {
        let mut times_us: Vec<i64> = history
            .events()
            .filter_map(|event| match event {
                Event::RedriveRow { at_us, .. } => *at_us,
                _ => None,
            })
            .collect();
        times_us.sort_unstable();
        let after_canary = times_us.get(self.pilot as usize..).unwrap_or_default();
        let [first_us, .., last_us] = after_canary else {
            return tally
                .mark_check_undecided("fewer than two dead letters followed the canary batch");
        };
        // This cannot catch a redriver that publishes all at once and records its rows slowly.
        tally.limit_grade(EvidenceSource::Claimed);
        let intervals = after_canary.len() as u128 - 1;
        let elapsed_us = u128::from(last_us.abs_diff(*first_us));
        if elapsed_us * u128::from(self.at_most_per_s) < intervals * 1_000_000 {
            let count = format_count(after_canary.len() as u64, "dead letter");
            tally.fail_check(format!("{count} in {} ms after the canary batch", elapsed_us / 1000));
            // The rate belongs to the whole redrive, so all of its events fail.
            recorded.iter().for_each(|event| tally.fail_event(event));
        }
    }
}

/// Looks for evidence that is independent of the redriver: an extra copy in the source topic, or an
/// effect.
fn was_republished(history: &History, event: &str) -> bool {
    let copies: BTreeSet<_> = source_entries(history, event)
        .into_iter()
        .map(|entry| without_batch_index(&entry.position))
        .collect();
    let has_effect = audited_changes_of(history, event).iter().any(|changes| changes.standing > 0);
    let confirmed = history.cached(History::published_positions);
    let originals: BTreeSet<_> =
        confirmed.get(event).into_iter().flatten().map(without_batch_index).collect();
    copies.len() > originals.len().max(1) || has_effect
}

/// The number of events recorded as redriven just before and just after the redriver was killed.
struct RedriverCrash {
    event: String,
    before: u64,
    after: Option<u64>,
}

fn redriver_crashes(history: &History) -> Vec<RedriverCrash> {
    let probes = |when: ProbeTiming| {
        let timed = history.fault_probes().filter(move |probe| probe.when == when);
        let of_redriver = timed.filter(|probe| hit_redriver(history, &probe.fault));
        of_redriver.filter_map(|probe| Some((probe, probe.redriven?)))
    };
    let mut crashes = Vec::new();
    for (probe, before) in probes(ProbeTiming::Before) {
        let later_probe = probes(ProbeTiming::After).find(|(later, _)| later.fault == probe.fault);
        let after = later_probe.map(|(_, redriven)| redriven);
        crashes.push(RedriverCrash { event: probe.event.clone(), before, after });
    }
    crashes
}

/// A fault that killed a consumer is no evidence about the progress of a redrive.
fn hit_redriver(history: &History, fault: &str) -> bool {
    history.fault_steps(fault).any(|(_, stage)| match stage {
        FaultStage::Triggered { process: Some(process), .. } => {
            role_of(history, process).is_none_or(|role| role == Role::Redriver)
        }
        _ => false,
    })
}

impl RedriverCrash {
    fn check_progress(&self, dead_letters: u64, tally: &mut Tally) {
        let event = &self.event;
        let before = self.before;
        let Some(after) = self.after else {
            return tally.mark_undecided(event, "redrive progress was not read after the crash");
        };
        let change = format!("{before} recorded before the crash, {after} after");
        if after < before {
            tally.fail_with_reason(event, change);
        } else if after > before {
            tally.mark_undecided(event, change);
        } else if before == 0 {
            tally.mark_undecided(event, "interrupted before anything was redriven");
        } else if before >= dead_letters && dead_letters > 1 {
            tally.mark_undecided(event, "interrupted after everything was redriven");
        }
    }

    fn describe(&self) -> String {
        let after = self.after.map_or_else(|| String::from("?"), |after| after.to_string());
        format!("; {} before the interruption, {after} after", self.before)
    }
}
