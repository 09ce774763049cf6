//! `ackproof bisect`: finds the first release of a server or client library that fails a scenario.

mod search;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::PathBuf;

use self::search::{Mark, Search, VersionResults, release_numbers, versions_between};
use self::target::Target;
use super::pipeline::Pipeline;
use super::pipeline::directory_lock::DirectoryLock;
use super::pipeline::interrupt::unless_interrupted;
use super::pipeline::options::{KnownDeviations, ProgressOutput, RunOptions};
use super::planning::defaults::Suites;
use super::planning::selection::Selection;
use super::planning::{RunnablePlan, worker_dirs};
use super::{Error, stderr};
use crate::evidence::hashing::sha256_of;
use crate::names::Outcome;
use crate::plan::fingerprint::ScenarioKey;
use crate::suite::Problem;
use crate::suite::pins::is_pin;
use crate::suite::problem::ProblemDetails;
use crate::suite::rule::Rule;
use crate::workers::releases::WorkerBuildError;

pub(crate) struct BisectRequest {
    /// The server or client library, named as for `--pin`.
    pub(crate) name: String,
    pub(crate) good: String,
    pub(crate) bad: String,
    /// Empty searches the published releases.
    pub(crate) versions: Vec<String>,
    pub(crate) selection: Selection,
    /// Each version's run gets a subdirectory of `out`.
    pub(crate) options: RunOptions,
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

struct Bisection<'a> {
    request: &'a BisectRequest,
    target: Target,
    suites: Suites,
    /// The scenarios that fail only at the bad end. `None` until that end has run.
    watched: Option<BTreeSet<ScenarioKey>>,
}

pub(crate) async fn run(request: &BisectRequest) -> Result<BisectResult, Error> {
    let workers = request.selection.workers.clone().unwrap_or_else(worker_dirs::all);
    let target = Target::named(&request.name, &workers)?;
    let suites = request.selection.load_suites();
    Bisection { request, target, suites, watched: None }.run().await
}

impl Bisection<'_> {
    async fn run(mut self) -> Result<BisectResult, Error> {
        let BisectRequest { name, good, bad, options, .. } = self.request;
        self.check_request()?;
        // A run locks only its own subdirectory, and only until the next version is tested.
        let _lock = DirectoryLock::create_and_acquire(&options.out)
            .map_err(|error| Error::Usage(format!("cannot use --out: {error}")))?;
        let versions = self.versions().await?;
        self.note(&format!("bisecting {name}: {}", versions.join(", ")));
        let bad_results = self.confirm("--bad", bad, Outcome::Fail).await?;
        let failed = bad_results.scenarios_with(Outcome::Fail);
        self.watched = Some(failed.clone());
        let good_results = self.confirm("--good", good, Outcome::Pass).await?;
        let watched = good_results.scenarios_with(Outcome::Pass);
        for key in failed.difference(&watched) {
            stderr::message(&format!("ignoring {}: it does not pass with {good}", key.name));
        }
        self.watched = Some(watched.clone());

        let mut search = Search::over(versions.len());
        let mut marks = BTreeMap::from([
            (search.last_good, (Mark::Good, String::new())),
            (search.first_bad, bad_results.mark(&watched)),
        ]);
        let mut error = None;
        while let Some(index) = search.candidate() {
            let (mark, reason) = match self.test(&versions[index]).await {
                Ok(results) => results.mark(&watched),
                Err(Untested::Skipped(reason)) => (Mark::Skipped, reason),
                Err(Untested::Fatal(fatal)) => {
                    error = Some(fatal);
                    break;
                }
            };
            self.note(&row(&versions[index], mark, &reason));
            search.record(index, mark);
            marks.insert(index, (mark, reason));
        }
        let mut summary = String::new();
        for (index, (mark, reason)) in &marks {
            let text = row(&versions[*index], *mark, reason);
            let _ = writeln!(summary, "{}", text.lines().next().unwrap_or_default());
        }
        let (sentence, is_exact) = conclusion(name, &versions, &search);
        let _ = write!(summary, "\n{sentence}\nreports: {}", options.out.display());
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
            let runnable = self.plan(version).map_err(|mut problems| {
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

    /// Fails unless some scenario has the expected outcome with this version.
    async fn confirm(
        &self,
        option: &str,
        version: &str,
        expected: Outcome,
    ) -> Result<VersionResults, Error> {
        let reason = match self.test(version).await {
            Ok(results) if !results.scenarios_with(expected).is_empty() => return Ok(results),
            Ok(results) => format!(
                "{}\nsee {}; choose another version, or use --repeat for an intermittent failure",
                results.worst_reason(),
                self.out_dir(version).display()
            ),
            Err(Untested::Skipped(reason)) => reason,
            Err(Untested::Fatal(error)) => return Err(error),
        };
        Err(Error::Inconclusive(format!("cannot confirm {option} {version}: {reason}")))
    }

    fn selection_at(&self, version: &str) -> Selection {
        let mut selection = self.request.selection.clone();
        selection.request.overrides.push(format!("{}={version}", self.request.name));
        selection
    }

    /// Plans the watched cells that use the bisected server or library.
    fn plan(&self, version: &str) -> Result<RunnablePlan, Vec<Problem>> {
        let RunnablePlan { mut plan, manifests } =
            self.selection_at(version).plan_unchecked(&self.suites)?;
        let affected = plan.units.iter().filter(|unit| self.target.is_used_by(unit));
        let affected_units: BTreeSet<String> = affected.map(|unit| unit.id.clone()).collect();
        let mut cells = BTreeSet::new();
        for cell in &mut plan.cells {
            // A declared range of versions must not decide the search for that range.
            cell.known.clear();
            let key =
                ScenarioKey::from_cell_id(&cell.id, &cell.broker.to_string(), &cell.client.library);
            let is_watched = self.watched.as_ref().is_none_or(|keys| keys.contains(&key));
            if is_watched && affected_units.contains(&cell.subject) {
                cells.insert(cell.id.clone());
            }
        }
        Ok(RunnablePlan { plan: plan.keep_cells(&cells), manifests })
    }

    async fn test(&self, version: &str) -> Result<VersionResults, Untested> {
        self.note(&format!("testing {} {version}", self.request.name));
        let runnable = self.plan(version).map_err(|problems| {
            let messages: Vec<_> = problems.into_iter().map(|problem| problem.message).collect();
            Untested::Skipped(messages.join("; "))
        })?;
        if runnable.plan.cells.is_empty() {
            return Err(Untested::Skipped("the failing scenarios do not support it".to_owned()));
        }
        let options = RunOptions {
            out: self.out_dir(version),
            known: KnownDeviations::Failure,
            ..self.request.options.clone()
        };
        match unless_interrupted(self.target.obtain(version, options.images)).await {
            Some(Ok(())) => {}
            Some(Err(WorkerBuildError::Other(error))) => {
                return Err(Untested::Fatal(Error::Inconclusive(error.to_string())));
            }
            Some(Err(error)) => return Err(Untested::Skipped(error.to_string())),
            None => return Err(Untested::Fatal(Error::Interrupted)),
        }
        let cells: BTreeSet<_> = runnable.plan.cells.iter().map(|cell| cell.id.clone()).collect();
        let command = self.selection_at(version).run_command(&cells);
        let command = command.flag("--strict", true).images(options.images).into_words();
        let run = Pipeline::new(&runnable, &options, command).run().await;
        let report = run.map_err(Untested::Fatal)?.report;
        if report.run.cancelled {
            return Err(Untested::Fatal(Error::Interrupted));
        }
        Ok(VersionResults::of(&report.cells))
    }

    fn out_dir(&self, version: &str) -> PathBuf {
        let BisectRequest { name, options, .. } = self.request;
        // A path or an image reference is not a valid directory name.
        let hash = sha256_of(version.as_bytes());
        let label = if is_pin(version) { version } else { &hash[..8] };
        options.out.join(format!("{}-{label}", name.replace('/', "-")))
    }

    fn note(&self, text: &str) {
        if self.request.options.progress == ProgressOutput::Everything {
            stderr::message(text);
        }
    }
}

/// The planner gets each end as a pin. Moves that pin's problems to the option that was typed.
fn attribute_to_option(option: &str, name: &str, version: &str, problems: &mut [Problem]) {
    let quoted_pin = format!("| {name}={version}\n");
    for problem in problems {
        let is_about_end = problem.file == "--pin" && problem.rendered.contains(&quoted_pin);
        if is_about_end && problem.rule != Rule::DuplicateItem {
            let words = ProblemDetails::new(problem.message.clone()).help(problem.help.to_string());
            *problem = Problem::at(problem.rule, option, version, 0..version.len(), words);
        }
    }
}

fn row(version: &str, mark: Mark, reason: &str) -> String {
    match mark {
        Mark::Good => format!("{version:10} good"),
        Mark::Bad => format!("{version:10} bad      {reason}"),
        Mark::Skipped => format!("{version:10} skipped  {reason}"),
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

    #[test]
    fn a_skipped_neighbour_makes_the_conclusion_a_range() {
        for (versions, middle, ending, expected_exact) in [
            (["1", "2", "3"], Mark::Bad, "first bad release: kafka 2 (last good: 1)", true),
            (["3", "2", "1"], Mark::Good, "last bad release: kafka 1 (first good: 2)", true),
            (["1", "2", "3"], Mark::Skipped, "first bad release is one of: 2, 3", false),
        ] {
            let mut search = Search::over(3);
            search.record(1, middle);
            let (sentence, is_exact) = conclusion("kafka", &versions.map(str::to_owned), &search);
            assert!(sentence.ends_with(ending), "{sentence}");
            assert_eq!(is_exact, expected_exact, "{sentence}");
        }
    }
}
