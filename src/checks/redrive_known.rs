//! Check `redrive_known`: every letter is recorded as redriven, and after an interruption it was
//! known how far the redrive had come.
//! The redriver's own rows, the source log and the looks around its death come in; letters that are
//! unrecorded, or recorded and nowhere, come out, and a redrive that was too fast.
//! It must never take the redriver's word for a letter that came back nowhere.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{changes_of, message, role_of, source_entries};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Probe, ProbeWhen};
use crate::names::{EventSet, Grade, Role};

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
    pub pilot: u32,
    /// The maximum average number of dead letters recorded per second after the canary batch.
    #[schemars(range(min = 1, max = 100_000))]
    pub at_most_per_s: u32,
}

impl Check for RedriveKnownSpec {
    fn name(&self) -> &'static str {
        "redrive_known"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let mut expected = format!(
            "every dead letter (set `{}`) recorded as redriven, with progress known at the crash",
            self.of
        );
        if let Some(Growth { pilot, at_most_per_s }) = self.growth {
            expected +=
                &format!("; at most {at_most_per_s} per second after a canary batch of {pilot}");
        }
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        let set = history.ids(self.of);
        let recorded: BTreeSet<String> = history
            .events()
            .filter_map(|event| match event {
                Event::RedriveRow { event, .. } => Some(event.clone()),
                _ => None,
            })
            .collect();
        for event in &set {
            tally.examined();
            match (recorded.contains(event), came_back(history, event)) {
                (true, true) => {}
                (true, false) => tally
                    .broken_because(event, "recorded as redriven, but has no new copy or effect"),
                (false, _) => tally.broken_because(event, "not recorded as redriven"),
            }
        }
        for event in recorded.difference(&set) {
            tally.broken_because(event, "unexpectedly recorded as redriven");
        }
        if let Some(growth) = &self.growth {
            growth.judge(history, &recorded, &mut tally);
        }
        let brackets = brackets(history);
        for bracket in &brackets {
            bracket.judge(set.len() as u64, &mut tally);
        }
        if brackets.is_empty() {
            tally.doubt("redrive progress was not read at the interruption");
        }
        let rows = counted(recorded.len() as u64, "dead letter");
        let known = brackets.iter().map(Bracket::sentence).collect::<Vec<_>>().join(", ");
        tally.decide(format!("{rows} recorded{known}"))
    }
}

impl Growth {
    /// Two letters are one step apart, and each step takes its time.
    fn judge(&self, history: &History, recorded: &BTreeSet<String>, tally: &mut Tally) {
        let mut times: Vec<i64> = history
            .events()
            .filter_map(|event| match event {
                Event::RedriveRow { at_us, .. } => *at_us,
                _ => None,
            })
            .collect();
        times.sort_unstable();
        let grown = times.get(self.pilot as usize..).unwrap_or_default();
        let [first, .., last] = grown else {
            return tally.doubt("fewer than two dead letters followed the canary batch");
        };
        // Who publishes at once and records at leisure is not seen through.
        tally.rests_on(Grade::Claimed);
        let (steps, took_us) = (grown.len() as u128 - 1, u128::from(last.abs_diff(*first)));
        if took_us * u128::from(self.at_most_per_s) < steps * 1_000_000 {
            let behind = counted(grown.len() as u64, "dead letter");
            tally.breach(format!("{behind} in {} ms after the canary batch", took_us / 1000));
            // The pace is that of the whole redrive.
            recorded.iter().for_each(|event| tally.broken(event));
        }
    }
}

/// More copies in the source topic than were published, or an effect: either is outside of the
/// redriver's word.
fn came_back(history: &History, event: &str) -> bool {
    let copies: BTreeSet<_> =
        source_entries(history, event).into_iter().map(|entry| message(&entry.position)).collect();
    let effect = changes_of(history, event).iter().any(|changes| changes.standing > 0);
    let confirmed = history.cached(History::confirmed);
    let confirmed: BTreeSet<_> = confirmed.get(event).into_iter().flatten().map(message).collect();
    copies.len() > confirmed.len().max(1) || effect
}

/// What was recorded as redriven just before and just after the redriver's death.
struct Bracket {
    event: String,
    before: u64,
    after: Option<u64>,
}

fn brackets(history: &History) -> Vec<Bracket> {
    let probes = |when: ProbeWhen| {
        history.events().filter_map(move |event| match event {
            Event::Probe(probe) if probe.when == when && of_redriver(history, &probe.fault) => {
                Some((probe, probe.redriven?))
            }
            _ => None,
        })
    };
    let bracket = |(probe, before): (&Probe, u64)| {
        let mut after = probes(ProbeWhen::After).filter(|(p, _)| p.fault == probe.fault);
        let after = after.next().map(|(_, redriven)| redriven);
        Bracket { event: probe.event.clone(), before, after }
    };
    probes(ProbeWhen::Before).map(bracket).collect()
}

/// A consumer that was killed says nothing about how far a redrive had come.
fn of_redriver(history: &History, fault: &str) -> bool {
    history.fault_steps(fault).any(|(_, stage)| match stage {
        FaultStage::Triggered { process: Some(process), .. } => {
            role_of(history, process).is_none_or(|role| role == Role::Redriver)
        }
        _ => false,
    })
}

impl Bracket {
    fn judge(&self, letters: u64, tally: &mut Tally) {
        let Self { event, before, after } = self;
        match *after {
            None => tally.undecided(event, "redrive progress was not read after the crash"),
            Some(after) if after < *before => {
                tally.broken_because(
                    event,
                    format!("{before} recorded before the crash, {after} after"),
                );
            }
            Some(after) if after > *before => {
                tally
                    .undecided(event, format!("{before} recorded before the crash, {after} after"));
            }
            Some(_) if *before == 0 => {
                tally.undecided(event, "interrupted before anything was redriven");
            }
            Some(_) if *before >= letters && letters > 1 => {
                tally.undecided(event, "interrupted after everything was redriven");
            }
            Some(_) => {}
        }
    }

    fn sentence(&self) -> String {
        let after = self.after.map_or_else(|| String::from("?"), |after| after.to_string());
        format!("; {} before the interruption, {after} after", self.before)
    }
}
