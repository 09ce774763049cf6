//! Keeps the results of all seeds, finds the promises in which the subject and the reference
//! differ, and chooses the seeds to repeat.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::results::{Results, RunResult, Tally};
use super::significance::{self, Status};

const SEEDS_PER_PROMISE: usize = 3;
const MAX_SEEDS_PER_ROUND: usize = 16;
/// If equal versions violate a promise this often, one has all violations in 1 of 1,024 searches.
const SUSPICIOUS_VIOLATIONS: u32 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// The subject violated the promise.
    New,
    /// The reference violated it.
    Fixed,
}

impl Change {
    /// The side that violated the promise, and the other side.
    fn sides(self, results: &Results) -> (&[RunResult], &[RunResult]) {
        let (subject, reference) = (results.subject.as_slice(), results.reference.as_slice());
        match self {
            Self::New => (subject, reference),
            Self::Fixed => (reference, subject),
        }
    }
}

/// A promise that only one side violated in the first run of a seed.
#[derive(Debug, Clone)]
pub(super) struct Difference {
    pub(super) change: Change,
    pub(super) promise: String,
    pub(super) seed: u64,
    pub(super) status: Status,
    /// How many more repetitions violated the promise on that side than on the other.
    lead: u32,
}

#[derive(Debug, Default)]
pub(super) struct SeedRecord {
    pub(super) first: Results,
    pub(super) repetitions: Results,
    /// The number of rounds in which the seed was repeated.
    rounds: u32,
}

impl SeedRecord {
    /// In all runs of the side that `change` names.
    fn violations(&self, change: Change, promise: &str) -> u32 {
        let count = |results: &Results| Tally::of(change.sides(results).0, promise).violated;
        count(&self.first) + count(&self.repetitions)
    }
}

#[derive(Debug, Default)]
pub(super) struct Records {
    pub(super) seeds: BTreeMap<u64, SeedRecord>,
}

impl Records {
    pub(super) fn add_first(&mut self, seed: u64, first: Results) {
        self.seeds.insert(seed, SeedRecord { first, ..SeedRecord::default() });
    }

    pub(super) fn add_first_of_reference(&mut self, seed: u64, runs: Vec<RunResult>) {
        self.seeds.entry(seed).or_default().first.reference = runs;
    }

    pub(super) fn all_seeds(&self) -> Vec<u64> {
        self.seeds.keys().copied().collect()
    }

    pub(super) fn seeds_with_violations(&self) -> Vec<u64> {
        let failed = self.failed_seeds(Change::New).into_values().flatten();
        Vec::from_iter(failed.collect::<BTreeSet<u64>>())
    }

    pub(super) fn add_repetitions(&mut self, seed: u64, results: Results) {
        let record = self.seeds.entry(seed).or_default();
        record.repetitions.subject.extend(results.subject);
        record.repetitions.reference.extend(results.reference);
        record.rounds += 1;
    }

    /// By promise, the seeds whose first run violated it on the side that `change` names.
    pub(super) fn failed_seeds(&self, change: Change) -> BTreeMap<&str, Vec<u64>> {
        let mut failed: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for (seed, record) in &self.seeds {
            let (runs, _) = change.sides(&record.first);
            for promise in runs.iter().flat_map(RunResult::violated_promises) {
                failed.entry(promise).or_default().push(*seed);
            }
        }
        failed
    }

    /// By promise, the seeds that violated it on both sides.
    pub(super) fn common_failures(&self) -> BTreeMap<&str, Vec<u64>> {
        let mut common = self.failed_seeds(Change::New);
        for (promise, seeds) in &mut common {
            seeds.retain(|seed| self.seeds[seed].violations(Change::Fixed, promise) > 0);
        }
        common.retain(|_, seeds| !seeds.is_empty());
        common
    }

    /// The differences of one direction, with the promises whose counts differ most first.
    pub(super) fn differences(&self, change: Change) -> Vec<Difference> {
        let mut ranked: Vec<(usize, &str, u64)> = Vec::new();
        for (promise, mut seeds) in self.failed_seeds(change) {
            let surplus = self.surplus(change, promise);
            let other_side =
                |seed: &u64| Tally::of(change.sides(&self.seeds[seed].first).1, promise);
            seeds.retain(|seed| other_side(seed).violated == 0);
            // A pass on the other side is a better sign than an inconclusive run.
            seeds.sort_by_key(|seed| other_side(seed).kept == 0);
            // A fix does not decide the exit code, so it gets little time.
            if change == Change::Fixed {
                seeds.truncate(surplus.min(SEEDS_PER_PROMISE));
            }
            ranked.extend(seeds.into_iter().map(|seed| (surplus, promise, seed)));
        }
        ranked.sort_by_key(|(surplus, ..)| Reverse(*surplus));
        let count = ranked.len() as u32;
        let mut differences = Vec::new();
        for (_, promise, seed) in ranked {
            let record = &self.seeds[&seed];
            let (failing, other) = change.sides(&record.repetitions);
            let (failing, other) = (Tally::of(failing, promise), Tally::of(other, promise));
            let status = significance::judge(failing, other, record.rounds, count);
            let lead = failing.violated.saturating_sub(other.violated);
            differences.push(Difference {
                change,
                promise: promise.to_owned(),
                seed,
                status,
                lead,
            });
        }
        differences
    }

    /// How many more seeds violated the promise on one side than on the other.
    fn surplus(&self, change: Change, promise: &str) -> usize {
        let (mut failing_seeds, mut other_seeds) = (0_u32, 0_u32);
        for record in self.seeds.values() {
            let (failing, other) = change.sides(&record.first);
            failing_seeds += Tally::of(failing, promise).violated;
            other_seeds += Tally::of(other, promise).violated;
        }
        failing_seeds.saturating_sub(other_seeds) as usize
    }

    /// A few seeds for each promise that is not yet confirmed. Empty when nothing is open.
    pub(super) fn seeds_to_repeat(&self) -> Vec<u64> {
        let mut differences = self.differences(Change::New);
        differences.extend(self.differences(Change::Fixed));
        differences.sort_by_key(|difference| (difference.change, Reverse(difference.lead)));
        let mut chosen: Vec<&Difference> = Vec::new();
        for difference in differences.iter().filter(|candidate| candidate.status == Status::Open) {
            let is_alike = |other: &Difference| {
                other.change == difference.change && other.promise == difference.promise
            };
            let alike_with = |status: Status| {
                differences.iter().filter(|other| is_alike(other) && other.status == status).count()
            };
            // A promise that fails intermittently on both sides has many seeds to work through.
            let quota = SEEDS_PER_PROMISE + 2 * alike_with(Status::Dismissed);
            let taken = chosen.iter().filter(|other| is_alike(other)).count();
            if alike_with(Status::Confirmed) == 0 && taken < quota {
                chosen.push(difference);
            }
        }
        let first = chosen.into_iter().take(MAX_SEEDS_PER_ROUND);
        let seeds: BTreeSet<u64> = first.map(|difference| difference.seed).collect();
        seeds.into_iter().collect()
    }

    /// The strongest difference of each promise that is confirmed or undecided.
    pub(super) fn conclusions(&self, change: Change) -> Vec<Difference> {
        let mut differences = self.differences(change);
        differences.retain(|difference| {
            difference.status != Status::Dismissed || self.is_suspicious(difference)
        });
        differences.sort_by_key(|difference| {
            (difference.status != Status::Confirmed, Reverse(difference.lead))
        });
        let mut seen = BTreeSet::new();
        differences.retain(|difference| seen.insert(difference.promise.clone()));
        differences
    }

    /// Whether a violation is too rare in each seed, but too frequent overall to be dismissed.
    fn is_suspicious(&self, difference: &Difference) -> bool {
        // First runs cannot be compared if the reference ran only the seeds that had failed.
        let is_paired = self.seeds.values().all(|record| !record.first.reference.is_empty());
        let promise = &difference.promise;
        let count = |record: &SeedRecord, change: Change| match change {
            Change::New if !is_paired => Tally::of(&record.repetitions.subject, promise).violated,
            _ => record.violations(change, promise),
        };
        let total = |change| self.seeds.values().map(|record| count(record, change)).sum::<u32>();
        total(Change::New) >= SUSPICIOUS_VIOLATIONS && total(Change::Fixed) == 0
    }
}
