//! Scores a seed before it runs, by what earlier seeds with its traits have shown on the wire.

use std::collections::{BTreeMap, BTreeSet};

use super::activity::Sequence;
use super::results::RunResult;
use super::traits::Trait;

/// The weight of the latest run in a trait's yield. New sequences become rare, so old runs mislead.
const RECENCY: f64 = 0.2;
/// Stands for provisioning and judging, which a run's duration leaves out.
const OVERHEAD_S: f64 = 1.0;
/// A trait is not blamed for a known defect after only one or two runs.
const ASSUMED_CLEAN_RUNS: u32 = 2;

#[derive(Debug, Clone, Copy, Default)]
struct Experience {
    started: u32,
    finished: u32,
    with_known_defect: u32,
    /// A moving average of the novelty per second.
    recent_yield: f64,
}

impl Experience {
    fn add(&mut self, run_yield: f64, has_known_defect: bool) {
        self.finished += 1;
        self.with_known_defect += u32::from(has_known_defect);
        let weight = RECENCY.max(1.0 / f64::from(self.finished));
        self.recent_yield += weight * (run_yield - self.recent_yield);
    }
}

#[derive(Debug, Default)]
pub(super) struct Guide {
    by_trait: BTreeMap<Trait, Experience>,
    overall: Experience,
    /// How many seeds have shown each sequence.
    sightings: BTreeMap<Sequence, u32>,
}

impl Guide {
    pub(super) fn note_started(&mut self, traits: &BTreeSet<Trait>) {
        for drawn in traits {
            self.by_trait.entry(drawn.clone()).or_default().started += 1;
        }
    }

    pub(super) fn note_finished(
        &mut self,
        traits: &BTreeSet<Trait>,
        run: &RunResult,
        has_known_defect: bool,
    ) {
        let mut novelty = 0.0;
        for sequence in &run.activity.sequences {
            let sightings = self.sightings.entry(sequence.clone()).or_default();
            *sightings += 1;
            novelty += f64::from(*sightings).powi(-2);
        }
        // One new request makes many new pairs. A run without a verdict has tested none of them.
        let gain = if run.is_conclusive() { novelty.sqrt() } else { 0.0 };
        let run_yield = gain / (run.duration.as_secs_f64() + OVERHEAD_S);
        self.overall.add(run_yield, has_known_defect);
        for drawn in traits {
            self.by_trait.entry(drawn.clone()).or_default().add(run_yield, has_known_defect);
        }
    }

    fn experience(&self, drawn: &Trait) -> Experience {
        self.by_trait.get(drawn).copied().unwrap_or_default()
    }

    /// Estimates the chance that a seed shows a known defect, from its worst trait.
    pub(super) fn risk(&self, traits: &BTreeSet<Trait>) -> f64 {
        let rate = |drawn| {
            let Experience { with_known_defect, finished, .. } = self.experience(drawn);
            f64::from(with_known_defect) / f64::from(finished + ASSUMED_CLEAN_RUNS)
        };
        traits.iter().map(rate).fold(0.0, f64::max)
    }

    /// An average seed scores about 1, and untried traits add to that. Each adds less than the one
    /// before, or else the largest seed would always win.
    pub(super) fn score(&self, traits: &BTreeSet<Trait>) -> f64 {
        let usual_yield = self.overall.recent_yield;
        let mut score = 0.0;
        let mut untried: f64 = 0.0;
        for experience in traits.iter().map(|drawn| self.experience(drawn)) {
            let is_measured = experience.finished > 0 && usual_yield > 0.0;
            let ratio = if is_measured { experience.recent_yield / usual_yield } else { 1.0 };
            score += ratio / traits.len() as f64;
            untried += f64::from(experience.started + 1).powi(-2);
        }
        (score + untried.ln_1p()) * (1.0 - self.risk(traits))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn traits(option: &str) -> BTreeSet<Trait> {
        BTreeSet::from([Trait::Option(option.to_owned())])
    }

    #[test]
    fn quick_new_sequences_score_above_old_slow_or_defective_ones() {
        let mut guide = Guide::default();
        for number in 0..10 {
            for option in ["new", "old", "slow", "defective"] {
                let duration = Duration::from_secs(if option == "slow" { 30 } else { 2 });
                let mut run = RunResult { duration, ..RunResult::default() };
                let request = if option == "old" { 0 } else { number };
                run.activity.sequences.insert((option.to_owned(), request.to_string()));
                guide.note_started(&traits(option));
                guide.note_finished(&traits(option), &run, option == "defective");
            }
        }
        let score = |option| guide.score(&traits(option));
        for worse in ["old", "slow", "defective"] {
            assert!(score("new") > score(worse) && score("untried") > score(worse), "{worse}");
        }
    }
}
