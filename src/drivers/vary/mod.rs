//! `ackproof chaos --vary`: runs generated scripts in rounds, compares two versions if asked, and
//! shrinks the violations. The modules that choose seeds, repetitions and candidates are pure.

mod broker_options;
mod case;
mod compare;
mod findings;
mod generate;
mod program;
mod random;
mod results;
mod runner;
mod seeds;
mod shrink;
mod significance;
mod space;
mod summary;
mod swarm;
mod target;

use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use self::compare::{Change, Records};
use self::findings::{Investigator, Violation};
use self::results::{Results, RunResult, describe_outcomes};
use self::runner::{Round, Runner};
use self::seeds::SeedQueue;
pub(crate) use self::seeds::Shard;
use self::significance::Status;
use self::space::Space;
use self::summary::Summary;
pub(crate) use self::target::broker_of_pin;
use super::generated::{self, Workspace};
use super::pipeline::interrupt::is_interrupted;
use super::planning::worker_dirs::WorkerManifests;
use super::{Error, planning, stderr};
use crate::checks::format_count;
use crate::names::BrokerKind;
use crate::reports::{self, JUNIT_FILE};

/// Differences that are still open after this many rounds of repetitions are undecided.
const MAX_REPETITION_ROUNDS: u32 = 20;
/// The reference is broken if this many seeds are all inconclusive on it.
const TRIAL_SEEDS: usize = 2;

pub(crate) struct VaryRequest {
    pub(crate) broker: BrokerKind,
    /// The reference version, as `NAME=VERSION`.
    pub(crate) against: Option<String>,
    /// With `search_for`, only the first seed.
    pub(crate) seeds: BTreeSet<u64>,
    pub(crate) search_for: Option<Duration>,
    pub(crate) shard: Option<Shard>,
    /// For each violation. `None` turns shrinking off.
    pub(crate) shrink_for: Option<Duration>,
    pub(crate) replays: NonZeroU32,
    pub(crate) workspace: Workspace,
}

pub(crate) struct Search<'a> {
    request: &'a VaryRequest,
    runner: Runner,
    space: Space,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        request: &'a VaryRequest,
        manifests: &WorkerManifests,
    ) -> Result<Self, Error> {
        let (runner, space) = target::resolve(request, manifests)?;
        Ok(Self { request, runner, space })
    }

    /// The suite of the listed seeds, validated but not saved.
    pub(crate) fn preview(&self) -> Result<String, Error> {
        let seeds: Vec<u64> = self.request.seeds.iter().copied().collect();
        let text = case::suite(&generate::cases(&self.space, &seeds));
        let files = [("chaos.yaml", text.as_str()), ("pins.yaml", generated::default_pins())];
        planning::validate_texts(&files, &self.runner.workspace.workers)?;
        Ok(text)
    }

    pub(crate) async fn run(&self) -> Result<Summary, Error> {
        let VaryRequest { seeds, search_for, shard, shrink_for, replays, workspace, .. } =
            self.request;
        let mut queue = SeedQueue::new(seeds, *search_for, *shard);
        let first_seeds = queue.next_round(Duration::ZERO);
        if first_seeds.is_empty() {
            return Err(Error::Usage(String::from("this --shard has no seed: use fewer shards")));
        }
        let _lock = workspace.lock()?;
        let suite = case::suite(&generate::cases(&self.space, &first_seeds));
        generated::write(&workspace.dir, "chaos", &suite).map_err(Error::Usage)?;
        self.runner.remove_earlier_rounds();
        // An earlier report must not outlive a search that ends without one.
        let _ = fs::remove_file(workspace.dir.join(JUNIT_FILE));

        let mut records = Records::default();
        self.announce();
        if search_for.is_some() {
            self.check_reference(&first_seeds).await?;
        }
        let searched = self.run_seeds(first_seeds, &mut queue, &mut records).await;
        if records.seeds.is_empty() {
            return Err(searched.err().unwrap_or(Error::Interrupted));
        }
        // After an error, the seeds that did run can still show a new violation.
        let repeated = self.compare(&mut records).await;
        let early_end = match searched.and(repeated) {
            _ if is_interrupted() => Some(String::from("the search was interrupted")),
            Ok(()) => None,
            Err(Error::Inconclusive(reason)) => Some(format!("the search ended early: {reason}")),
            Err(error) => {
                error.print();
                Some(String::from("the search ended early with an error"))
            }
        };
        let investigator =
            Investigator { runner: &self.runner, shrink_for: *shrink_for, replays: *replays };
        let findings = investigator.investigate(&self.violations(&records)).await;
        let summary = Summary::new(&self.runner, &records, findings, early_end.as_deref());
        let junit = summary.to_junit();
        let written =
            junit.and_then(|xml| reports::write_atomically(&workspace.dir, JUNIT_FILE, &xml));
        if let Err(error) = written {
            stderr::message(&format!("cannot write {JUNIT_FILE}: {error}"));
        }
        Ok(summary)
    }

    fn announce(&self) {
        let Runner { subject, reference, .. } = &self.runner;
        let against = reference.as_ref().map(|side| format!(", against {}", side.label));
        self.runner.note(&format!("testing {}{}", subject.label, against.unwrap_or_default()));
    }

    /// A timed search needs the reference only at its end, which is too late to find it broken.
    async fn check_reference(&self, seeds: &[u64]) -> Result<(), Error> {
        let cases = generate::cases(&self.space, &seeds[..seeds.len().min(TRIAL_SEEDS)]);
        let runs = self.runner.run_reference(&Round::new(String::from("trial"), cases)).await?;
        let reasons: Option<Vec<&str>> =
            runs.iter().flatten().map(RunResult::inconclusive_reason).collect();
        match reasons.as_deref() {
            Some([reason, ..]) => {
                Err(Error::Inconclusive(format!("cannot run --against: {reason}")))
            }
            _ => Ok(()),
        }
    }

    async fn run_seeds(
        &self,
        mut seeds: Vec<u64>,
        queue: &mut SeedQueue,
        records: &mut Records,
    ) -> Result<(), Error> {
        let started = Instant::now();
        while let Some((first, last)) = seeds.first().copied().zip(seeds.last().copied()) {
            let round_started = Instant::now();
            let cases = generate::cases(&self.space, &seeds);
            let round = Round::new(format!("seeds-{first}-{last}"), cases);
            let results = self.runner.run_subject(&round).await?;
            let progress = describe_round(&results, round_started.elapsed());
            self.runner.note(&format!("seeds {first} to {last}: {progress}"));
            let is_futile = results.iter().all(|runs| runs.inconclusive_reason().is_some());
            for (seed, runs) in seeds.into_iter().zip(results) {
                // After an interruption, a seed can lack its run.
                if !runs.subject.is_empty() {
                    records.add_first(seed, runs);
                }
            }
            seeds = queue.next_round(started.elapsed());
            if is_futile && self.request.search_for.is_some() && !seeds.is_empty() {
                let dir = self.runner.rounds_dir();
                let reason = format!("a whole round was inconclusive; see {}", dir.display());
                return Err(Error::Inconclusive(reason));
            }
        }
        Ok(())
    }

    async fn compare(&self, records: &mut Records) -> Result<(), Error> {
        if self.runner.reference.is_none() {
            return Ok(());
        }
        // A seed that the subject passes shows nothing new. A timed search leaves those out, and
        // so reaches twice as many seeds.
        let is_timed = self.request.search_for.is_some();
        let seeds = if is_timed { records.seeds_with_violations() } else { records.all_seeds() };
        if !seeds.is_empty() {
            let count = format_count(seeds.len() as u64, "seed");
            self.runner.note(&format!("running {count} on the reference"));
            let round = Round::new(String::from("seeds"), generate::cases(&self.space, &seeds));
            for (seed, runs) in seeds.into_iter().zip(self.runner.run_reference(&round).await?) {
                records.add_first_of_reference(seed, runs);
            }
        }
        self.repeat_differences(records).await
    }

    async fn repeat_differences(&self, records: &mut Records) -> Result<(), Error> {
        for number in 1..=MAX_REPETITION_ROUNDS {
            let seeds = records.seeds_to_repeat();
            if seeds.is_empty() || is_interrupted() {
                break;
            }
            // Few seeds leave job slots free for more repetitions.
            let count = (16 / seeds.len() as u32).clamp(3, 6);
            let differing = format_count(seeds.len() as u64, "differing seed");
            self.runner.note(&format!("repeating {differing} {count} times on both versions"));
            let round = Round {
                repeat: NonZeroU32::new(count).unwrap_or(NonZeroU32::MIN),
                ..Round::new(format!("repeat-{number}"), generate::cases(&self.space, &seeds))
            };
            let results = self.runner.run(&round).await?;
            for (seed, runs) in seeds.into_iter().zip(results) {
                records.add_repetitions(seed, runs);
            }
        }
        Ok(())
    }

    /// One for each promise: its confirmed seed, or without a reference its smallest failed seed.
    fn violations(&self, records: &Records) -> Vec<Violation> {
        let violation = |promise: &str, seed: u64, results: &Results| Violation {
            promise: promise.to_owned(),
            seed,
            case: generate::case(&self.space, seed),
            results: results.clone(),
        };
        let mut violations = Vec::new();
        if self.runner.reference.is_some() {
            for difference in records.conclusions(Change::New) {
                if difference.status == Status::Confirmed {
                    let repetitions = &records.seeds[&difference.seed].repetitions;
                    violations.push(violation(&difference.promise, difference.seed, repetitions));
                }
            }
            return violations;
        }
        for (promise, seeds) in records.failed_seeds(Change::New) {
            let failed =
                seeds.into_iter().map(|seed| violation(promise, seed, &records.seeds[&seed].first));
            violations.extend(failed.min_by_key(|found| shrink::weight(&found.case)));
        }
        violations
    }
}

fn describe_round(results: &[Results], elapsed: Duration) -> String {
    let finished = results.iter().filter(|runs| !runs.subject.is_empty()).count();
    let per_minute = finished as u128 * 60_000 / elapsed.as_millis().max(1);
    let outcomes = describe_outcomes(results.iter().flat_map(|runs| &runs.subject));
    format!("{per_minute} a minute; {outcomes}")
}
