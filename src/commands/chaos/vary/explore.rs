//! The loop of a search. Whenever a job slot is free, it starts the most useful run: a comparison
//! of a difference, a shipped scenario or a new seed. No run waits for an unrelated one.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use futures_util::future::{FutureExt, LocalBoxFuture};
use futures_util::stream::{FuturesUnordered, StreamExt};

use super::cohort_schedule::CohortSchedule;
use super::compare::{Batch, Records, Test, TestRecord, Urgency};
use super::coverage::Coverage;
use super::guidance::Guide;
use super::results::{Results, RunResult, Version};
use super::runner::{Load, Output, Trial, TrialRunner};
use super::seeds::{Candidate, SeedQueue};
use super::shipped::ShippedScenario;
use super::summary::describe_seeds;
use super::symptom::Symptom;
use super::{Search, generate};
use crate::commands::runner::options::OnFailure;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);
/// A timed search gives up after this many inconclusive seeds in a row.
const MAX_INCONCLUSIVE_STREAK: usize = 48;
/// Likewise for seeds that a version does not support, which take almost no time.
const MAX_UNSUPPORTED_STREAK: usize = 200;
/// The reference is broken if this many seeds are all inconclusive on it alone.
const TRIAL_SEEDS: usize = 12;
/// A timed search runs this many seeds for each run of low urgency.
const SEEDS_PER_LOW_URGENCY_RUN: usize = 4;
/// Each job starts a worker. If most runs met that load, it would hide bugs that depend on timers.
const MIN_SEEDS_PER_JOB: usize = 5;

/// Everything that the loop has found out.
#[derive(Default)]
pub(super) struct Exploration {
    pub(super) records: Records,
    pub(super) coverage: Coverage,
    /// The number of seeds that need a feature that one of the versions lacks.
    pub(super) unsupported: usize,
    /// The number of seeds that were started or listed, but have no result.
    pub(super) unfinished: usize,
    /// The version on which the search gave up, because its runs were inconclusive.
    pub(super) broken: Option<Version>,
}

struct RunningBatch {
    batch: Batch,
    results: Results,
    remaining: usize,
    weight: usize,
    is_costly: bool,
}

type RunningTrial<'a> = LocalBoxFuture<'a, (Test, Version, Option<RunResult>)>;

pub(super) struct Explorer<'a> {
    search: &'a Search<'a>,
    runner: &'a TrialRunner<'a>,
    shipped: &'a [ShippedScenario],
    started_scenarios: usize,
    listed_seeds: VecDeque<u64>,
    /// `None` unless the search is timed.
    queue: Option<SeedQueue<'a>>,
    guide: Guide,
    found: Exploration,
    batches: BTreeMap<Test, RunningBatch>,
    trials: FuturesUnordered<RunningTrial<'a>>,
    started: Instant,
    /// The costly seeds that are running.
    cohort: Vec<Test>,
    cohort_schedule: CohortSchedule,
    low_urgency_runs: usize,
    inconclusive_streak: usize,
}

impl<'a> Explorer<'a> {
    pub(super) fn new(
        search: &'a Search<'a>,
        runner: &'a TrialRunner<'a>,
        shipped: &'a [ShippedScenario],
    ) -> Self {
        let request = search.request;
        let new_queue = |first| SeedQueue::new(&search.space, first, request.shard);
        let queue = request.first_timed_seed().map(new_queue);
        let started = Instant::now();
        Self {
            search,
            runner,
            shipped,
            started_scenarios: 0,
            listed_seeds: request.first_seeds().into_iter().filter(|_| queue.is_none()).collect(),
            queue,
            guide: Guide::default(),
            found: Exploration::default(),
            batches: BTreeMap::new(),
            trials: FuturesUnordered::new(),
            started,
            cohort: Vec::new(),
            cohort_schedule: CohortSchedule::new(started),
            low_urgency_runs: 0,
            inconclusive_streak: 0,
        }
    }

    pub(super) async fn run(mut self) -> Exploration {
        let mut next_progress = self.started + PROGRESS_INTERVAL;
        while !self.must_stop() {
            while self.start_next() {}
            let wake_up = self.comparison_end().map_or(next_progress, |end| end.min(next_progress));
            match tokio::time::timeout_at(wake_up.into(), self.trials.next()).await {
                Ok(Some((test, version, Some(run)))) => self.add_run(test, version, run),
                // Nothing is left to run, or the session was cancelled.
                Ok(_) => break,
                Err(_) => {}
            }
            if Instant::now() >= next_progress {
                next_progress = Instant::now() + PROGRESS_INTERVAL;
                self.show_progress();
            }
        }
        let tests = &self.found.records.tests;
        let running =
            self.batches.keys().filter(|test| test.is_seed() && !tests.contains_key(test));
        self.found.unfinished = running.count() + self.listed_seeds.len();
        self.found
    }

    fn has_reference(&self) -> bool {
        self.search.target.reference.is_some()
    }

    fn finding_count(&self) -> u32 {
        let records = &self.found.records;
        if self.has_reference() {
            return records.regressions().count() as u32;
        }
        let symptoms = records.symptoms_of(Version::Subject).iter();
        symptoms.filter(|symptom| symptom.is_violation()).count() as u32
    }

    fn comparison_end(&self) -> Option<Instant> {
        self.search.budget.map(|budget| budget.comparison_end(self.finding_count()))
    }

    /// For how much longer new tests may start.
    fn search_time_left(&self) -> Duration {
        if self.found.broken.is_some() {
            return Duration::ZERO;
        }
        let by_budget = self.search.budget.map(|budget| budget.search_end(self.finding_count()));
        let by_limit = self.search.request.search_for.map(|limit| self.started + limit);
        let end = by_budget.into_iter().chain(by_limit).min();
        end.map_or(Duration::MAX, |end| end.saturating_duration_since(Instant::now()))
    }

    fn must_stop(&self) -> bool {
        let on_failure = self.search.target.workspace.options.on_failure;
        self.runner.session.is_cancelled()
            || on_failure == OnFailure::StartNoMore && self.finding_count() > 0
            || self.comparison_end().is_some_and(|end| Instant::now() >= end)
    }

    fn used_slots(&self, is_counted: impl Fn(&Test, &RunningBatch) -> bool) -> usize {
        let counted = self.batches.iter().filter(|(test, running)| is_counted(test, running));
        counted.map(|(_, running)| running.remaining * running.weight).sum()
    }

    /// Returns whether it has started anything.
    fn start_next(&mut self) -> bool {
        // Costly runs last for minutes, so they hold up new tests but no comparison.
        let can_compare = self.used_slots(|_, running| !running.is_costly) < self.runner.jobs;
        if self.has_reference() && can_compare && self.start_comparison() {
            return true;
        }
        let is_searching = !self.search_time_left().is_zero();
        let has_room = self.used_slots(|_, _| true) < self.runner.jobs;
        is_searching
            && has_room
            && (self.start_scenario() || self.start_cohort() || self.start_seed())
    }

    fn start_comparison(&mut self) -> bool {
        let records = &self.found.records;
        let next = records.next_batch(|test| self.batches.contains_key(test));
        let Some((test, batch, urgency)) = next else { return false };
        let is_searching = !self.search_time_left().is_zero();
        let is_rationed = urgency == Urgency::Low || urgency == Urgency::Deferred && is_searching;
        if is_rationed && self.queue.is_some() {
            let seed_count = records.seed_runs(Version::Subject).count();
            let is_due = self.low_urgency_runs * SEEDS_PER_LOW_URGENCY_RUN < seed_count;
            if !is_due || !is_searching {
                return false;
            }
            self.low_urgency_runs += batch.versions().len();
        }
        self.start_batch(test, batch);
        true
    }

    fn has_scenarios_to_start(&self) -> bool {
        let time = self.search.budget.map(|budget| budget.scenario_time()).unwrap_or_default();
        self.started_scenarios < self.shipped.len() && self.started.elapsed() < time
    }

    /// A third of the slots stay for seeds, so that slow scenarios cannot use up a small budget.
    fn start_scenario(&mut self) -> bool {
        let has_room = self.used_slots(|test, _| !test.is_seed()) * 3 < self.runner.jobs * 2;
        if !has_room || !self.has_scenarios_to_start() {
            return false;
        }
        let id = self.shipped[self.started_scenarios].id.clone();
        self.started_scenarios += 1;
        self.start_batch(Test::Scenario(id), Batch::First(Version::Subject));
        true
    }

    fn may_start_cohort(&self) -> bool {
        if self.has_scenarios_to_start() || self.batches.values().any(|running| running.is_costly) {
            return false;
        }
        let records = &self.found.records;
        let durations = || records.seed_runs(Version::Subject).map(|run| run.duration);
        let mean_seed = durations().sum::<Duration>() / durations().count().max(1) as u32;
        let is_due =
            self.cohort_schedule.is_due(Instant::now(), self.search_time_left(), mean_seed);
        is_due && !(self.has_reference() && records.has_strong_suspicion())
    }

    /// A third of the slots stay for other seeds.
    fn start_cohort(&mut self) -> bool {
        if !self.cohort.is_empty() || !self.may_start_cohort() {
            return false;
        }
        let Some(queue) = &mut self.queue else { return false };
        self.cohort_schedule.note_started(Instant::now());
        let size = (self.runner.jobs * 2).div_ceil(3);
        for candidate in queue.next_cohort(&self.guide, size) {
            if self.start_if_supported(&candidate) {
                self.cohort.push(Test::Seed(candidate.seed));
            }
        }
        !self.cohort.is_empty()
    }

    fn start_seed(&mut self) -> bool {
        let space = &self.search.space;
        for _ in 0..MAX_UNSUPPORTED_STREAK {
            let candidate = match &mut self.queue {
                Some(queue) => queue.next(&self.guide),
                None => self.listed_seeds.pop_front().map(|seed| Candidate::draw(space, seed)),
            };
            let Some(candidate) = candidate else { break };
            if self.start_if_supported(&candidate) {
                return true;
            }
        }
        false
    }

    fn start_if_supported(&mut self, candidate: &Candidate) -> bool {
        self.guide.note_started(&candidate.traits);
        let test = Test::Seed(candidate.seed);
        let trials = self.plan(&test);
        if trials.iter().any(|(_, trial)| trial.is_unsupported()) {
            self.found.unsupported += 1;
            return false;
        }
        self.start_trials(test, Batch::First(Version::Subject), &trials);
        true
    }

    /// One trial for each version.
    fn plan(&self, test: &Test) -> Vec<(Version, Trial)> {
        let Search { target, space, .. } = self.search;
        let plan = |version| match test {
            Test::Seed(seed) => {
                let case = generate::case(space, *seed);
                Some(Trial::generated(target, version, &test.file_stem(), &case))
            }
            Test::Scenario(id) => {
                let scenario = self.shipped.iter().find(|scenario| scenario.id == *id)?;
                Some(Trial::shipped(version, scenario.plan(version)))
            }
        };
        target.versions().iter().filter_map(|version| Some((*version, plan(*version)?))).collect()
    }

    fn start_batch(&mut self, test: Test, batch: Batch) {
        let trials = self.plan(&test);
        self.start_trials(test, batch, &trials);
    }

    fn start_trials(&mut self, test: Test, batch: Batch, trials: &[(Version, Trial)]) {
        let runner = self.runner;
        let load = self.load_for(&test, batch);
        let output = match batch {
            Batch::First(_) => Output::UnlessPassed(test.file_stem()),
            Batch::Repetitions(1) => Output::Discarded,
            Batch::Repetitions(_) => Output::WithAnySymptom(format!("repeat-{}", test.file_stem())),
        };
        let mut remaining = 0;
        for version in batch.versions() {
            for (_, trial) in trials.iter().filter(|(planned, _)| *planned == version) {
                let test = test.clone();
                let running = runner.run(trial.clone(), load, output.clone());
                self.trials.push(running.map(move |run| (test, version, run)).boxed_local());
                remaining += 1;
            }
        }
        let weight = runner.weight(load);
        let is_costly = trials.iter().any(|(_, trial)| trial.is_costly());
        let running =
            RunningBatch { batch, results: Results::default(), remaining, weight, is_costly };
        self.batches.insert(test, running);
    }

    fn load_for(&self, test: &Test, batch: Batch) -> Load {
        if self.found.records.tests.get(test).is_some_and(TestRecord::was_stuck) {
            return Load::Any;
        }
        let has_few_seeds = self.queue.is_none()
            && self.search.request.seeds.len() < self.runner.jobs * MIN_SEEDS_PER_JOB;
        let is_decisive = matches!(batch, Batch::Repetitions(3..));
        if has_few_seeds || is_decisive || !test.is_seed() { Load::Half } else { Load::Full }
    }

    fn add_run(&mut self, test: Test, version: Version, run: RunResult) {
        let Some(mut running) = self.batches.remove(&test) else { return };
        let batch = running.batch;
        let mut needs_reference = false;
        if let (Test::Seed(seed), Batch::First(Version::Subject)) = (&test, batch) {
            self.learn_from_seed(*seed, &run);
            self.leave_cohort(&test);
            needs_reference = self.needs_reference(&run);
        }
        running.results.add(version, run);
        running.remaining -= 1;
        if running.remaining > 0 {
            self.batches.insert(test, running);
            return;
        }
        let confirmed = self.found.records.add(test.clone(), batch, running.results);
        self.show_regressions(&confirmed);
        if self.queue.is_some() && self.found.broken.is_none() {
            self.found.broken = self.broken_version();
        }
        if needs_reference {
            self.start_batch(test, Batch::First(Version::Reference));
        }
    }

    /// A seed without a symptom shows nothing new, so a timed search runs it on the reference only
    /// until the reference is known to work.
    fn needs_reference(&self, run: &RunResult) -> bool {
        let mut reference_runs = self.found.records.seed_runs(Version::Reference);
        let is_trying = |running: &RunningBatch| running.batch == Batch::First(Version::Reference);
        let needs_trial = !reference_runs.any(RunResult::is_conclusive)
            && !self.batches.iter().any(|(test, running)| test.is_seed() && is_trying(running));
        self.has_reference() && (self.queue.is_none() || needs_trial && run.is_conclusive())
    }

    fn broken_version(&self) -> Option<Version> {
        if self.inconclusive_streak >= MAX_INCONCLUSIVE_STREAK {
            return Some(Version::Subject);
        }
        let runs = || self.found.records.seed_runs(Version::Reference);
        let is_broken = runs().count() >= TRIAL_SEEDS && !runs().any(RunResult::is_conclusive);
        is_broken.then_some(Version::Reference)
    }

    fn learn_from_seed(&mut self, seed: u64, run: &RunResult) {
        let candidate = Candidate::draw(&self.search.space, seed);
        let has_known_defect = run.violations().any(|symptom| self.is_known(symptom));
        self.guide.note_finished(&candidate.traits, run, has_known_defect);
        if run.is_conclusive() {
            self.found.coverage.add(&candidate.case, &run.activity);
            self.inconclusive_streak = 0;
        } else {
            self.inconclusive_streak += 1;
        }
        if !self.has_reference() {
            for symptom in run.violations().filter(|symptom| !self.is_known(symptom)) {
                let observed = &run.symptoms[symptom];
                self.search.target.note(&format!("FAIL {symptom} in seed {seed}: {observed}"));
            }
        }
    }

    /// Whether another seed with this violation would tell nothing new.
    fn is_known(&self, symptom: &Symptom) -> bool {
        let records = &self.found.records;
        if !self.has_reference() {
            return records.symptoms_of(Version::Subject).contains(symptom);
        }
        records.is_common(symptom) || records.regressions().any(|(new, _)| new == symptom)
    }

    fn leave_cohort(&mut self, test: &Test) {
        if self.cohort == std::slice::from_ref(test) {
            let has_follow_up = self.queue.as_ref().is_some_and(SeedQueue::has_follow_up);
            self.cohort_schedule.note_ended(Instant::now(), has_follow_up);
        }
        self.cohort.retain(|member| member != test);
    }

    fn show_regressions(&self, confirmed: &[Symptom]) {
        let records = &self.found.records;
        for (symptom, test) in records.regressions().filter(|(new, _)| confirmed.contains(new)) {
            let repetitions = &records.tests[test].repetitions;
            let rates = repetitions.describe_rates(symptom);
            let observed = repetitions.observation(symptom).cloned().unwrap_or_default();
            self.search.target.note(&format!("NEW {symptom} in {test}: {rates}\n  {observed}"));
        }
    }

    fn show_progress(&self) {
        let records = &self.found.records;
        let seeds = describe_seeds(records, Version::Subject);
        let mut line = format!("{} s: {seeds}", self.started.elapsed().as_secs());
        if !self.shipped.is_empty() {
            let finished = records.tests.keys().filter(|test| !test.is_seed()).count();
            line.push_str(&format!("; {finished} of {} scenarios", self.shipped.len()));
        }
        if self.has_reference() {
            let tests = records.tests.values();
            let runs =
                tests.map(|test| test.first.reference.len() + test.repetitions.all().count());
            line.push_str(&format!("; runs to compare: {}", runs.sum::<usize>()));
        }
        self.search.target.note(&line);
    }
}
