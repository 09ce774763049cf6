//! Judges events that run at the same time. Their result is right if the same service gives it in
//! some serial run, which is called a witness run.
//!
//! `sharing` finds the events that touch the same data, and `pairing` puts them into pairs. An
//! overlap holds one event of each pair (`holds`) while the other runs, and `overlap` judges that.
//! `free_run` judges the other scenarios, in which the broker chooses the order. Both return the
//! witness runs that they still need, and the driver adds those to the plan.

mod commits;
pub(super) mod conflicts;
pub(crate) mod free_run;
pub(crate) mod holds;
mod noise;
pub(crate) mod overlap;
pub(crate) mod pairing;
mod retries;
pub(crate) mod sharing;
mod tallies;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use self::noise::State;
use super::{is_finished, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::checkpoint::Checkpoint;
use crate::evidence::hashing::sha256_of;
use crate::evidence::source::HistorySource;
use crate::names::event_id::ordinal_of;
use crate::names::identity::Suffix;
use crate::names::{Cause, Operation};

/// The order in which a service gets its events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Schedule {
    /// Each step is one event (1-based) or a pair, and starts when the previous one has finished.
    /// Any other events follow together, and are not judged.
    pub(crate) steps: Vec<Vec<u32>>,
    /// The events whose keys go to the second of two partitions. Each pair needs one of them.
    pub(crate) second_partition: BTreeSet<u32>,
    /// Holds the first event of each pair at its n-th hold point while the second runs. A hold
    /// point is a commit, or the first write after a read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) hold: Option<u32>,
    /// Set for a witness run: for some pairs, the event of each transaction in turn.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub(crate) turns: Vec<Vec<u32>>,
    /// Set for a witness run that shows which values vary: its sequences start elsewhere.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(crate) is_repetition: bool,
    /// Set for a witness run whose first attempt met an error of the runner.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(crate) is_second_attempt: bool,
    /// Set for a repetition: the digests whose values a finding shows.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(skip)]
    pub(crate) discloses: BTreeSet<String>,
}

impl Schedule {
    pub(crate) fn serial(order: &[u32]) -> Self {
        Self { steps: order.iter().map(|event| vec![*event]).collect(), ..Self::default() }
    }

    /// The first witness of an overlap: each pair in the order in which it starts.
    pub(crate) fn without_hold(&self) -> Self {
        Self { hold: None, ..self.clone() }
    }

    pub(crate) fn repetition(&self, discloses: BTreeSet<String>) -> Self {
        Self { is_repetition: true, discloses, ..self.clone() }
    }

    /// Whether it is an overlap or a witness of one. Those are compared after each step.
    pub(crate) fn has_pairs(&self) -> bool {
        !self.second_partition.is_empty()
    }

    pub(crate) fn needs_two_instances(&self) -> bool {
        self.hold.is_some() || !self.turns.is_empty()
    }

    pub(crate) fn turns_of(&self, step: &[u32]) -> Option<&Vec<u32>> {
        self.turns.iter().find(|turns| turns.iter().all(|event| step.contains(event)))
    }
}

/// A copy of the first reference that follows a schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WitnessRun {
    pub(crate) references: Vec<String>,
    pub(crate) schedule: Schedule,
}

/// Why there is no verdict yet.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Lack {
    #[error("a witness run is missing")]
    Runs(Vec<WitnessRun>),
    #[error("a witness run did not finish")]
    UnfinishedRun,
}

impl WitnessRun {
    /// Scenarios that need the same order share the unit.
    pub(crate) fn id(&self) -> String {
        let hash = sha256_of(json!(self.schedule).to_string().as_bytes());
        Suffix::Witness(&hash[..10]).after(self.references.first().map_or("", String::as_str))
    }
}

/// The witness runs of one workload.
#[derive(Clone, Copy)]
struct Witnesses<'a> {
    references: &'a [String],
    source: HistorySource<'a>,
}

impl<'a> Witnesses<'a> {
    fn load(self, schedule: &Schedule) -> Result<Cow<'a, History>, Lack> {
        let run = WitnessRun { references: self.references.to_vec(), schedule: schedule.clone() };
        match self.source.load_whole(&run.id()) {
            Some(Ok(history)) if has_followed_schedule(&history) => Ok(history),
            Some(Ok(history)) if has_runner_error(&history) && !schedule.is_second_attempt => {
                self.load(&Schedule { is_second_attempt: true, ..schedule.clone() })
            }
            Some(Ok(_)) => Err(Lack::UnfinishedRun),
            Some(Err(_)) | None => Err(Lack::Runs(vec![run])),
        }
    }

    /// Asks for all missing runs at once, so that they run at the same time.
    fn load_all(self, schedules: &[Schedule]) -> Result<Vec<Cow<'a, History>>, Lack> {
        let mut histories = Vec::new();
        let mut missing = Vec::new();
        for schedule in schedules {
            match self.load(schedule) {
                Ok(history) => histories.push(history),
                Err(Lack::Runs(runs)) => missing.extend(runs),
                Err(lack) => return Err(lack),
            }
        }
        if missing.is_empty() { Ok(histories) } else { Err(Lack::Runs(missing)) }
    }

    fn load_references(self) -> Option<[Cow<'a, History>; 2]> {
        let [first, second] = self.references else { return None };
        Some([self.source.load_whole(first)?.ok()?, self.source.load_whole(second)?.ok()?])
    }
}

fn checkpoints(history: &History) -> Vec<&Checkpoint> {
    let checkpoints = history.global_events().filter_map(|event| match event {
        Event::Checkpoint(checkpoint) => Some(checkpoint.as_ref()),
        _ => None,
    });
    checkpoints.collect()
}

fn final_state(history: &History) -> State<'_> {
    recorded_tables(history).collect()
}

/// The final state follows that of the last step.
fn state_after(history: &History, step: usize) -> State<'_> {
    match checkpoints(history).get(step) {
        Some(checkpoint) => checkpoint.tables.iter().collect(),
        None => final_state(history),
    }
}

fn has_runner_error(history: &History) -> bool {
    history.global_events().any(|event| {
        matches!(event, Event::Trouble { cause: Cause::Environment | Cause::RunnerError, .. })
    })
}

fn has_followed_schedule(history: &History) -> bool {
    checkpoints(history).last().is_some_and(|last| last.is_last) && is_finished(history)
}

/// The order of a serial run.
fn publish_order(history: &History) -> Vec<u32> {
    let mut seen = BTreeSet::new();
    let events = history.call_results(Operation::Publish).filter_map(|one| ordinal_of(&one.event));
    events.filter(|event| seen.insert(*event)).collect()
}
