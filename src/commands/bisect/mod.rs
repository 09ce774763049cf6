//! `ackproof bisect`: finds the first release of a server or client library that fails a scenario.

pub(crate) mod cli;
mod rates;
mod results;
mod search;
mod statistics;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::num::NonZeroU32;
use std::path::PathBuf;

use self::rates::FailureRates;
use self::results::{RunsByScenario, VersionResults, first_sample};
use self::search::{Judgement, Search, release_numbers, versions_between};
use self::statistics::RunLimits;
use self::target::Target;
use super::error::{Error, problem_in_option};
use super::planning::defaults::Suites;
use super::planning::selection::Selection;
use super::planning::{RunnablePlan, worker_dirs};
use super::runner::directory_lock::DirectoryLock;
use super::runner::interrupt::unless_interrupted;
use super::runner::options::{KnownDeviations, RunOptions};
use super::runner::{Runner, output_dir, previous_run};
use super::stderr;
use crate::evidence::hashing::sha256_of;
use crate::names::identity::{CellId, Suffix};
use crate::plan::Cell;
use crate::plan::fingerprint::ScenarioKey;
use crate::run::worker::releases::WorkerBuildError;
use crate::saved::{EvidenceError, evidence_error};
use crate::suite::Problem;
use crate::suite::definition::pins::is_pin;
use crate::suite::validation::rule::Rule;

pub(crate) struct BisectRequest {
    /// The server or client library, named as for `--pin`.
    pub(crate) name: String,
    pub(crate) good: String,
    pub(crate) bad: String,
    /// Empty searches the published releases.
    pub(crate) versions: Vec<String>,
    /// The most runs that one scenario must pass with one version.
    pub(crate) max_runs: u32,
    pub(crate) selection: Selection,
    /// Each version's run gets a subdirectory of `out`.
    pub(crate) options: RunOptions,
}

impl BisectRequest {
    /// How the name of each version's subdirectory starts.
    fn dir_prefix(&self) -> String {
        format!("{}-", self.name.replace('/', "-"))
    }

    /// The reports of an earlier search would pass for those of versions that this one has tested.
    fn set_earlier_runs_aside(&self) -> Result<(), EvidenceError> {
        let prefix = self.dir_prefix();
        let entries = std::fs::read_dir(&self.options.out).into_iter().flatten().flatten();
        let named =
            entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&prefix));
        let mut runs: Vec<PathBuf> = named.map(|entry| entry.path()).collect();
        runs.retain(|dir| output_dir::has_output(dir));
        runs.iter().try_for_each(|dir| output_dir::refuse_conformance_report(dir))?;
        for dir in runs {
            let _lock = DirectoryLock::acquire(&dir)?;
            previous_run::set_aside(&dir).map_err(|error| evidence_error(&dir, error))?;
        }
        Ok(())
    }
}

pub(crate) struct BisectResult {
    /// A line for each tested version, and the conclusion.
    pub(crate) summary: String,
    /// False if untested versions leave a range of suspects.
    pub(crate) is_exact: bool,
    /// The error that ended the search early.
    pub(crate) error: Option<Error>,
}

/// Why a version has no results.
enum Untested {
    Skipped(String),
    /// No other version would do better.
    Fatal(Error),
}

impl Untested {
    fn from_problems(problems: Vec<Problem>) -> Self {
        let messages: Vec<_> = problems.into_iter().map(|problem| problem.message).collect();
        Self::Skipped(messages.join("; "))
    }

    /// The search cannot skip one of its ends.
    fn into_error(self, option: &str, version: &str) -> Error {
        match self {
            Self::Skipped(reason) => {
                Error::Inconclusive(format!("cannot confirm {option} {version}: {reason}"))
            }
            Self::Fatal(error) => error,
        }
    }
}

/// A shard selects only at the bad end. It goes by cell ids, which differ between versions.
fn pinned_selection(selection: &Selection, name: &str, version: &str, bad: &str) -> Selection {
    let mut selection = selection.clone();
    selection.request.overrides.push(format!("{name}={version}"));
    if version != bad {
        selection.request.shard = None;
    }
    selection
}

struct Bisection<'a> {
    request: &'a BisectRequest,
    target: Target,
    suites: Suites,
    limits: RunLimits,
}

pub(crate) async fn run(request: &BisectRequest) -> Result<BisectResult, Error> {
    let refusal = |error: EvidenceError| Error::Usage(format!("cannot use --out: {error}"));
    // A run locks only its own subdirectory, and only until the next version is tested.
    let _lock = DirectoryLock::create_and_acquire(&request.options.out).map_err(refusal)?;
    request.set_earlier_runs_aside().map_err(refusal)?;
    let workers = request.selection.workers.clone().unwrap_or_else(worker_dirs::all);
    let target = Target::named(&request.name, &workers)?;
    let suites = request.selection.load_suites();
    let limits = RunLimits { min: request.selection.request.repeat.get(), max: request.max_runs };
    Bisection { request, target, suites, limits }.run().await
}

impl Bisection<'_> {
    async fn run(self) -> Result<BisectResult, Error> {
        let BisectRequest { name, good, bad, options, .. } = self.request;
        self.check_request()?;
        let versions = self.versions().await?;
        stderr::progress(options, &format!("bisecting {name}: {}", versions.join(", ")));
        let bad_results =
            self.measure_bad_end().await.map_err(|untested| untested.into_error("--bad", bad))?;
        let mut rates = FailureRates::new(&bad_results, versions.len(), self.limits);
        let confirmed = self.confirm_good_end(&mut rates).await;
        let mut last_good_results =
            confirmed.map_err(|untested| untested.into_error("--good", good))?;

        let mut search = Search::over(versions.len());
        let mut judgements = BTreeMap::from([
            (search.last_good, (Judgement::Good, String::new())),
            (search.first_bad, bad_results.judgement(&rates.required_runs())),
        ]);
        let mut error = None;
        while let Some(index) = search.candidate() {
            let required = rates.required_runs();
            let (judgement, reason) = match self.test(&versions[index], &required).await {
                Ok(results) => {
                    let (judgement, reason) = results.judgement(&required);
                    match judgement {
                        Judgement::Good => last_good_results = results,
                        Judgement::Bad => rates.add_bad_version(&results),
                        Judgement::Skipped => {}
                    }
                    (judgement, reason)
                }
                Err(Untested::Skipped(reason)) => (Judgement::Skipped, reason),
                Err(Untested::Fatal(fatal)) => {
                    error = Some(fatal);
                    break;
                }
            };
            stderr::progress(options, &row(&versions[index], judgement, &reason));
            search.record(index, judgement);
            judgements.insert(index, (judgement, reason));
        }
        let mut summary = String::new();
        for (index, (judgement, reason)) in &judgements {
            let text = row(&versions[*index], *judgement, reason);
            let _ = writeln!(summary, "{}", text.lines().next().unwrap_or_default());
        }
        let (sentence, is_exact) = conclusion(name, &versions, &search);
        let confidence = rates.describe_confidence(&versions[search.last_good], &last_good_results);
        let _ = write!(summary, "\n{sentence}\n{confidence}reports: {}", options.out.display());
        Ok(BisectResult { summary, is_exact, error })
    }

    /// Finds mistakes before anything is fetched.
    fn check_request(&self) -> Result<(), Error> {
        let BisectRequest { name, good, bad, .. } = self.request;
        if good == bad {
            let message = format!("--good and --bad are both {good}: give two different versions");
            return Err(Error::Usage(message));
        }
        for (option, version) in [("--bad", bad), ("--good", good)] {
            let runnable = self.plan(&self.selection_at(version)).map_err(|mut problems| {
                attribute_to_option(option, name, version, &mut problems);
                Error::Problems(problems)
            })?;
            if runnable.plan.cells.is_empty() {
                let message = format!("no selected cell runs with {name} {version}");
                return Err(Error::Usage(format!("{message}; change the selection")));
            }
            // Both ends have the same other pins, so one check is enough.
            if version == good {
                self.selection_at(version).check_pins(&self.suites, &runnable)?;
            }
        }
        Ok(())
    }

    /// The versions to search, from the good end to the bad end.
    async fn versions(&self) -> Result<Vec<String>, Error> {
        let BisectRequest { good, bad, versions, .. } = self.request;
        if !versions.is_empty() {
            return Ok(versions_between(good, bad, versions));
        }
        let fix = "list the versions with --versions";
        if let Some(end) = [good, bad].into_iter().find(|end| release_numbers(end).is_none()) {
            return Err(Error::Usage(format!("`{end}` is not a release number; {fix}")));
        }
        let listed = unless_interrupted(self.target.releases()).await.ok_or(Error::Interrupted)?;
        let mut releases = listed.map_err(|e| Error::Inconclusive(format!("{e}\nor {fix}")))?;
        releases.retain(|version| release_numbers(version).is_some());
        // Ends such as 14 and 17 name release lines, so the search is over lines too.
        if matches!(self.target, Target::Server(_)) {
            let parts = good.split('.').count().max(bad.split('.').count());
            for version in &mut releases {
                *version = version.split('.').take(parts).collect::<Vec<_>>().join(".");
            }
        }
        Ok(versions_between(good, bad, &releases))
    }

    /// Finds the scenarios that fail with the bad version, and how often they do.
    async fn measure_bad_end(&self) -> Result<VersionResults, Untested> {
        let bad = &self.request.bad;
        let selected = self.plan(&self.selection_at(bad)).map_err(Untested::from_problems)?;
        let mut runs = first_sample(selected.plan.cells.iter().map(key_of).collect(), self.limits);
        let mut results = VersionResults::default();
        while !runs.is_empty() {
            self.run_round(bad, &runs, &mut results).await?;
            runs = results.next_sample(self.limits);
        }
        if results.failures().is_empty() {
            return Err(self.unconfirmed_end(bad, &results));
        }
        Ok(results)
    }

    /// Keeps the scenarios that pass with the good version as often as any other version must.
    async fn confirm_good_end(&self, rates: &mut FailureRates) -> Result<VersionResults, Untested> {
        let good = &self.request.good;
        let required = rates.required_runs();
        let mut results = VersionResults::default();
        self.run_round(good, &required, &mut results).await?;
        self.run_round(good, &results.replacement_runs(&required), &mut results).await?;
        rates.by_scenario.retain(|key, _| results.has_passed(key, required[key]));
        if rates.by_scenario.is_empty() {
            return Err(self.unconfirmed_end(good, &results));
        }
        for key in required.keys().filter(|key| !rates.by_scenario.contains_key(*key)) {
            stderr::message(&format!("ignoring {}: it does not pass with {good}", key.name));
        }
        Ok(results)
    }

    fn unconfirmed_end(&self, version: &str, results: &VersionResults) -> Untested {
        Untested::Skipped(format!(
            "{}\nsee {}; choose another version, or use --repeat for an intermittent failure",
            results.worst_reason(),
            self.out_dir(version, 1).display()
        ))
    }

    /// Tests a version between the two ends.
    async fn test(
        &self,
        version: &str,
        required: &RunsByScenario,
    ) -> Result<VersionResults, Untested> {
        let mut results = VersionResults::default();
        self.run_round(version, required, &mut results).await?;
        if results.failures().is_empty() {
            self.run_round(version, &results.replacement_runs(required), &mut results).await?;
        }
        Ok(results)
    }

    fn selection_at(&self, version: &str) -> Selection {
        let BisectRequest { selection, name, bad, .. } = self.request;
        pinned_selection(selection, name, version, bad)
    }

    /// Plans the selected cells that use the bisected server or library.
    fn plan(&self, selection: &Selection) -> Result<RunnablePlan, Vec<Problem>> {
        let RunnablePlan { mut plan, manifests } = selection.plan_unchecked(&self.suites)?;
        let affected = plan.units.iter().filter(|unit| self.target.is_used_by(unit));
        let affected_units: BTreeSet<String> = affected.map(|unit| unit.id.clone()).collect();
        let mut cells = BTreeSet::new();
        for cell in &mut plan.cells {
            // A declared range of versions must not decide the search for that range.
            cell.known.clear();
            if affected_units.contains(&cell.subject) {
                cells.insert(cell.id.clone());
            }
        }
        Ok(RunnablePlan { plan: plan.keep_cells(&cells), manifests })
    }

    /// Plans the repetitions that follow those in `earlier`, so that each has its own seed.
    fn plan_round(
        &self,
        version: &str,
        runs: &RunsByScenario,
        earlier: &VersionResults,
    ) -> Result<(Selection, RunnablePlan), Untested> {
        let mut selection = self.selection_at(version);
        let selected = self.plan(&selection).map_err(Untested::from_problems)?;
        let mut cell_ids = BTreeSet::new();
        let mut filters = BTreeSet::new();
        let mut repeat = selection.request.repeat.get();
        for cell in &selected.plan.cells {
            let key = key_of(cell);
            let Some(count) = runs.get(&key) else { continue };
            let done = earlier.last_repetition(&key);
            let first_id = CellId::parse(&cell.id).first_repetition().to_string();
            let repetitions = (done + 1..=done + count).map(Suffix::Repetition);
            cell_ids.extend(repetitions.map(|suffix| suffix.after(&first_id)));
            filters.insert(format!("id({first_id}*)"));
            repeat = repeat.max(done + count);
        }
        if cell_ids.is_empty() {
            return Err(Untested::Skipped("the failing scenarios do not support it".to_owned()));
        }
        // A shard, or a filter on whole cell ids, would leave out the added repetitions.
        selection.request.shard = None;
        selection.request.filters = filters.into_iter().collect();
        selection.request.repeat = NonZeroU32::new(repeat).unwrap_or(NonZeroU32::MIN);
        let RunnablePlan { plan, manifests } =
            self.plan(&selection).map_err(Untested::from_problems)?;
        Ok((selection, RunnablePlan { plan: plan.keep_cells(&cell_ids), manifests }))
    }

    /// Adds these runs, if there are any, to `results`. They share one start of the servers.
    async fn run_round(
        &self,
        version: &str,
        runs: &RunsByScenario,
        results: &mut VersionResults,
    ) -> Result<(), Untested> {
        if runs.is_empty() {
            return Ok(());
        }
        let note = format!("testing {} {version}", self.request.name);
        stderr::progress(&self.request.options, &note);
        let (selection, runnable) = self.plan_round(version, runs, results)?;
        let options = RunOptions {
            out: self.out_dir(version, results.rounds + 1),
            known: KnownDeviations::Failure,
            ..self.request.options.clone()
        };
        match unless_interrupted(self.target.obtain(version, options.images)).await {
            Some(Ok(())) => {}
            Some(Err(WorkerBuildError::Other(error))) => {
                return Err(Untested::Fatal(Error::inconclusive(error)));
            }
            Some(Err(error)) => return Err(Untested::Skipped(error.to_string())),
            None => return Err(Untested::Fatal(Error::Interrupted)),
        }
        let cells: BTreeSet<_> = runnable.plan.cells.iter().map(|cell| cell.id.clone()).collect();
        let command = selection.run_command(&cells);
        let command = command.flag("--strict", true).images(options.images).into_words();
        let run = Runner::new(&runnable, &options, command).with_witness_runs().run().await;
        let report = run.map_err(Untested::Fatal)?.report;
        if report.run.cancelled {
            return Err(Untested::Fatal(Error::Interrupted));
        }
        results.add_round(&report.cells);
        Ok(())
    }

    fn out_dir(&self, version: &str, round: u32) -> PathBuf {
        // A path or an image reference is not a valid directory name.
        let hash = sha256_of(version.as_bytes());
        let label = if is_pin(version) { version } else { &hash[..8] };
        let suffix = if round == 1 { String::new() } else { format!("-round-{round}") };
        self.request.options.out.join(format!("{}{label}{suffix}", self.request.dir_prefix()))
    }
}

fn key_of(cell: &Cell) -> ScenarioKey {
    ScenarioKey::from_cell_id(&cell.id, &cell.broker.to_string(), &cell.client.library)
}

/// The planner gets each end as a pin. Moves that pin's problems to the option that was typed.
fn attribute_to_option(option: &str, name: &str, version: &str, problems: &mut [Problem]) {
    let quoted_pin = format!("| {name}={version}\n");
    for problem in problems {
        let is_about_end = problem.file == "--pin" && problem.rendered.contains(&quoted_pin);
        if is_about_end && problem.rule != Rule::DuplicateItem {
            *problem = problem_in_option(problem, option, version);
        }
    }
}

fn row(version: &str, judgement: Judgement, reason: &str) -> String {
    match judgement {
        Judgement::Good => format!("{version:10} good"),
        Judgement::Bad => format!("{version:10} bad      {reason}"),
        Judgement::Skipped => format!("{version:10} skipped  {reason}"),
    }
}

/// The sentence that names the bad release, and whether it is a single release.
fn conclusion(name: &str, versions: &[String], search: &Search) -> (String, bool) {
    let good = &versions[search.last_good];
    let bad = &versions[search.first_bad];
    let is_fix =
        release_numbers(good).zip(release_numbers(bad)).is_some_and(|(good, bad)| good > bad);
    let (first, last) = if is_fix { ("last", "first") } else { ("first", "last") };
    let suspects = &versions[search.last_good + 1..=search.first_bad];
    if suspects.len() == 1 {
        return (format!("{first} bad release: {name} {bad} ({last} good: {good})"), true);
    }
    let text = format!(
        "{first} bad release that was tested: {name} {bad} ({last} good: {good})\n\
         the versions between them have no result, so the {first} bad release is one of: {}",
        suspects.join(", ")
    );
    (text, false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Request;

    #[test]
    fn a_shard_selects_only_at_the_bad_end() {
        let request = Request { shard: Some("1/2".to_owned()), ..Request::default() };
        let selection = Selection { paths: Vec::new(), workers: None, cluster: None, request };
        let request_at =
            |version: &str| pinned_selection(&selection, "kafka", version, "4").request;
        assert_eq!(request_at("4").shard.as_deref(), Some("1/2"));
        assert_eq!(request_at("3").shard, None);
        assert_eq!(request_at("3").overrides, ["kafka=3"]);
    }

    #[test]
    fn a_skipped_neighbour_makes_the_conclusion_a_range() {
        for (versions, middle, ending, expected_exact) in [
            (["1", "2", "3"], Judgement::Bad, "first bad release: kafka 2 (last good: 1)", true),
            (["3", "2", "1"], Judgement::Good, "last bad release: kafka 1 (first good: 2)", true),
            (["1", "2", "3"], Judgement::Skipped, "first bad release is one of: 2, 3", false),
        ] {
            let mut search = Search::over(3);
            search.record(1, middle);
            let (sentence, is_exact) = conclusion("kafka", &versions.map(str::to_owned), &search);
            assert!(sentence.ends_with(ending), "{sentence}");
            assert_eq!(is_exact, expected_exact, "{sentence}");
        }
    }
}
