//! Runs the shrinker's candidates for one symptom within a time limit, and replays the smallest.

use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::case::Case;
use super::results::{Results, RunResult, Version};
use super::runner::{Load, Output, Trial, TrialRunner};
use super::shrink::Shrinker;
use super::symptom::Symptom;
use crate::checks::format_count;

/// The candidates of a round are limited so that about this many rounds fit into the time.
const PLANNED_ROUNDS: u32 = 4;
/// Runs that take longer mostly wait, so more of them can share the machine.
const LONG_RUN: Duration = Duration::from_secs(15);
/// For provisioning a run, and perhaps for starting its worker.
const RUN_OVERHEAD: Duration = Duration::from_secs(3);

/// The scenario to save for a symptom.
pub(super) struct Shrunk {
    pub(super) case: Case,
    pub(super) replays: Results,
    pub(super) is_search_complete: bool,
}

/// Whether the subject has the symptom, and the reference, if there is one, rules it out.
pub(super) fn shows(replays: &Results, symptom: &Symptom) -> bool {
    let reference = replays.tally(Version::Reference, symptom);
    let is_ruled_out = reference.violated == 0 && reference.kept * 2 > reference.runs;
    let subject = replays.tally(Version::Subject, symptom);
    subject.violated > 0 && (is_ruled_out || reference.runs == 0)
}

pub(super) struct Minimizer<'a> {
    pub(super) runner: &'a TrialRunner<'a>,
    pub(super) symptom: &'a Symptom,
    /// The id of the scenario.
    pub(super) id: String,
    pub(super) original: &'a Case,
    /// How long a run of the original takes.
    pub(super) run_time: Duration,
    pub(super) replays: NonZeroU32,
}

impl Minimizer<'_> {
    /// `time_left` is for the search and the replays together.
    pub(super) async fn shrink(&self, shrink_for: Duration, time_left: Duration) -> Shrunk {
        let replay_runs = self.replays.get() as usize * self.runner.target.versions().len();
        let waves = replay_runs.div_ceil(self.parallel_runs()) as u32;
        let replay_time = (self.run_time + RUN_OVERHEAD) * (waves + 1);
        let search_time = shrink_for.min(time_left.saturating_sub(replay_time));
        let mut shrinker = Shrinker::new(self.original.clone());
        let is_search_complete = self.search(&mut shrinker, Instant::now() + search_time).await;
        let chosen = self.choose_finalist(shrinker.finalists()).await;
        let (case, replays) = chosen.unwrap_or((self.original.clone(), Results::default()));
        Shrunk { case, replays, is_search_complete }
    }

    fn load(&self) -> Load {
        if self.run_time > LONG_RUN { Load::Full } else { Load::Half }
    }

    fn parallel_runs(&self) -> usize {
        self.runner.jobs / self.runner.weight(self.load())
    }

    /// Returns whether the shrinker ran out of candidates before the time was up.
    async fn search(&self, shrinker: &mut Shrinker, end: Instant) -> bool {
        while !self.runner.session.is_cancelled() {
            let time_left = end.saturating_duration_since(Instant::now());
            // A round of combinations is short, and secures the gains of the round before it.
            if time_left.is_zero() || time_left < self.run_time && !shrinker.is_combining() {
                break;
            }
            let waves = (time_left / PLANNED_ROUNDS).div_duration_f64(self.run_time + RUN_OVERHEAD);
            let fitting = (waves as usize).max(1) * self.parallel_runs();
            shrinker.limit_candidates(fitting);
            let candidates = shrinker.next_round();
            if candidates.is_empty() {
                return true;
            }
            self.runner.target.note(&format!(
                "shrinking `{}`: {}; trying {}, {} s left",
                self.symptom,
                shrinker.best().describe(),
                format_count(candidates.len() as u64, "candidate"),
                time_left.as_secs()
            ));
            // All are planned before any starts, so that they can share a restart of the broker.
            let trials: Vec<Trial> =
                candidates.iter().map(|case| self.trial(Version::Subject, case)).collect();
            let probes = candidates.iter().zip(trials).map(|(case, trial)| async move {
                tokio::time::timeout_at(end.into(), self.probe(case, trial)).await == Ok(true)
            });
            let reproduced = join_all(probes).await;
            shrinker.record(candidates.into_iter().zip(reproduced).collect());
        }
        false
    }

    fn trial(&self, version: Version, case: &Case) -> Trial {
        Trial::generated(self.runner.target, version, &self.id, case)
    }

    /// An edit can easily cause an anomaly on both versions, so the reference must confirm it.
    async fn probe(&self, case: &Case, trial: Trial) -> bool {
        let run = |trial| self.runner.run(trial, self.load(), Output::Discarded);
        let has_symptom = |run: RunResult| run.has(self.symptom);
        if !run(trial).await.is_some_and(has_symptom) {
            return false;
        }
        self.symptom.is_violation()
            || run(self.trial(Version::Reference, case)).await.map(has_symptom) == Some(false)
    }

    /// The smallest case that fails in most of its replays, or else the smallest that fails at all.
    /// Shrinking can turn a certain violation into a race.
    async fn choose_finalist(&self, finalists: Vec<Case>) -> Option<(Case, Results)> {
        let mut occasional = None;
        // A comparison has already repeated the seed.
        let seed = self.runner.target.reference.is_none().then(|| self.original.clone());
        for (index, case) in finalists.into_iter().chain(seed).enumerate() {
            let is_seed = case == *self.original;
            if is_seed && occasional.is_some() {
                break;
            }
            let Some(replays) = self.replay(&case, index + 1).await else {
                return occasional.or(Some((case, Results::default())));
            };
            let is_shown = shows(&replays, self.symptom);
            let is_usual = replays.tally(Version::Subject, self.symptom).is_mostly_violated();
            if is_seed || is_shown && is_usual {
                return Some((case, replays));
            }
            if is_shown && occasional.is_none() {
                occasional = Some((case, replays));
            }
        }
        occasional
    }

    /// The run that selected a case is biased towards failure, so these are fresh runs.
    async fn replay(&self, case: &Case, attempt: usize) -> Option<Results> {
        let Self { runner, symptom, id, .. } = self;
        if runner.session.is_cancelled() {
            return None;
        }
        runner.target.note(&format!("replaying `{symptom}`: {}", case.describe()));
        let output = Output::WithAnySymptom(format!("replay-{}-{id}-{attempt}", symptom.family()));
        let versions = runner.target.versions().repeat(self.replays.get() as usize);
        let trials = versions.iter().map(|version| self.trial(*version, case));
        let runs = join_all(trials.map(|trial| runner.run(trial, self.load(), output.clone())));
        let mut replays = Results::default();
        for (run, version) in runs.await.into_iter().zip(&versions) {
            replays.add(*version, run?);
        }
        Some(replays)
    }
}
