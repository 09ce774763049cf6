//! `ackproof bisect`: finds the first release of a server or client library that fails a scenario.

mod results;
mod search;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::PathBuf;

use clap::Args;

use self::results::Results;
use self::search::{Mark, Search, between, release};
use self::target::Target;
use super::defaults::Suites;
use super::interrupt::unless_interrupted;
use super::manner::Conduct;
use super::run::{Known, Manner, Shown, run_and_judge};
use super::select::{self, Selected};
use super::selection::{Chance, Selection, image_words};
use super::{exit, output};
use crate::evidence::seal::sha256_of;
use crate::evidence::secrets::hide;
use crate::names::Outcome;
use crate::plan::fingerprint::Key;
use crate::suite::pins::is_pin;
use crate::suite::problem::Words;
use crate::suite::rule::Rule;
use crate::suite::{Problem, notation};
use crate::workers::releases::Unobtainable;

#[derive(Debug, Args)]
pub(super) struct Arguments {
    /// Bisect this server or client library, named as for `--pin`.
    name: String,
    /// Start from this version, which passes.
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    good: String,
    /// End at this version, which fails.
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    bad: String,
    /// Search these versions, separated by commas. Defaults to the published releases.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = parse_version)]
    versions: Vec<String>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    chance: Chance,
    /// Write each version's evidence and reports to a subdirectory of this directory.
    #[arg(long, default_value = "ackproof-bisect")]
    out: PathBuf,
    #[command(flatten)]
    conduct: Conduct,
}

fn parse_version(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("expected a version"),
        text => Ok(notation::version(text).unwrap_or(text).to_owned()),
    }
}

/// Why a version has no results.
enum Untested {
    Skip(String),
    /// No other version would do better. The reason has been printed.
    Exit(u8),
}

fn stop(code: u8, why: &str) -> u8 {
    output::message(why);
    code
}

/// The planner gets each end as a pin. Moves that pin's problems to the option that was typed.
fn point_at(option: &str, name: &str, version: &str, problems: &mut [Problem]) {
    let pin = format!("| {name}={version}\n");
    for own in problems {
        if own.file == "--pin" && own.rule != Rule::DuplicateItem && own.rendered.contains(&pin) {
            let words = Words::new(own.message.clone()).help(own.help.to_string());
            *own = Problem::at(own.rule, option, version, 0..version.len(), words);
        }
    }
}

struct Bisection<'a> {
    arguments: &'a Arguments,
    target: Target,
    suites: Suites,
    /// The scenarios that tell the ends apart. `None` until the bad end has run.
    watched: Option<BTreeSet<Key>>,
}

pub(super) async fn bisect(arguments: &Arguments) -> u8 {
    let workers = arguments.selection.workers.clone().unwrap_or_else(select::usual_workers);
    let target = match Target::named(&arguments.name, &workers) {
        Ok(target) => target,
        Err(problems) => return select::report(&problems),
    };
    let suites = arguments.selection.suites();
    let mut bisection = Bisection { arguments, target, suites, watched: None };
    bisection.run().await.unwrap_or_else(|code| code)
}

impl Bisection<'_> {
    async fn run(&mut self) -> Result<u8, u8> {
        let Arguments { name, out, .. } = self.arguments;
        self.check()?;
        let versions = self.versions().await?;
        self.note(&format!("bisecting {name}: {}", versions.join(", ")));
        let (watched, at_bad) = self.confirm_ends().await?;
        self.watched = Some(watched.clone());
        let mut search = Search::over(versions.len());
        let mut marks = BTreeMap::from([
            (search.last_good, (Mark::Good, String::new())),
            (search.first_bad, at_bad.mark(&watched)),
        ]);
        let mut stopped = None;
        while let Some(index) = search.candidate() {
            let result = match self.test(&versions[index]).await {
                Ok(results) => results.mark(&watched),
                Err(Untested::Skip(why)) => (Mark::Skipped, why),
                Err(Untested::Exit(code)) => {
                    stopped = Some(code);
                    break;
                }
            };
            self.note(&row(&versions[index], &result));
            search.record(index, result.0);
            marks.insert(index, result);
        }
        let mut text = String::new();
        for (index, result) in &marks {
            let row = row(&versions[*index], result);
            let _ = writeln!(text, "{}", row.lines().next().unwrap_or_default());
        }
        let (answer, code) = answer(name, &versions, &search);
        let _ = write!(text, "\n{answer}\nreports: {}", out.display());
        let text = hide(&text).replace(|c: char| c.is_control() && c != '\n', " ");
        Ok(output::result(&text, stopped.unwrap_or(code)))
    }

    /// Finds mistakes before anything is fetched.
    fn check(&self) -> Result<(), u8> {
        let Arguments { name, good, bad, .. } = self.arguments;
        if good == bad {
            let why = format!("--good and --bad are both {good}: give two different versions");
            return Err(stop(exit::USAGE, &why));
        }
        for (option, version) in [("--bad", bad), ("--good", good)] {
            let (selected, _) = self.plan(version).map_err(|mut all| {
                point_at(option, name, version, &mut all);
                select::report(&all)
            })?;
            if selected.plan.cells.is_empty() {
                let why = format!("no selected cell runs with {name} {version}");
                return Err(stop(exit::USAGE, &format!("{why}; change the selection")));
            }
            // Both ends have the same other pins, so one check is enough.
            if version == good {
                self.selection_at(version)
                    .check_pins(&self.suites, &self.arguments.chance, &selected)
                    .map_err(|problems| select::report(&problems))?;
            }
        }
        Ok(())
    }

    async fn versions(&self) -> Result<Vec<String>, u8> {
        let Arguments { good, bad, versions, .. } = self.arguments;
        let fix = "list the versions with --versions";
        if !versions.is_empty() {
            return Ok(between(good, bad, versions));
        }
        if let Some(end) = [good, bad].into_iter().find(|end| release(end).is_none()) {
            return Err(stop(exit::USAGE, &format!("`{end}` is not a release number; {fix}")));
        }
        let all = unless_interrupted(self.target.releases()).await.ok_or(exit::INTERRUPTED)?;
        let mut all = all.map_err(|e| stop(exit::INCONCLUSIVE, &format!("{e}\nor {fix}")))?;
        all.retain(|version| release(version).is_some());
        // Ends such as 14 and 17 name release lines, so the search is over lines too.
        if matches!(self.target, Target::Server(_)) {
            let parts = good.split('.').count().max(bad.split('.').count());
            for version in &mut all {
                *version = version.split('.').take(parts).collect::<Vec<_>>().join(".");
            }
        }
        Ok(between(good, bad, &all))
    }

    /// Returns the scenarios that fail only at the bad end, and that end's results.
    async fn confirm_ends(&mut self) -> Result<(BTreeSet<Key>, Results), u8> {
        let Arguments { good, bad, .. } = self.arguments;
        let at_bad = self.confirm("--bad", bad, Outcome::Fail).await?;
        let failed = at_bad.with(Outcome::Fail);
        self.watched = Some(failed.clone());
        let passed = self.confirm("--good", good, Outcome::Pass).await?.with(Outcome::Pass);
        for key in failed.difference(&passed) {
            output::message(&format!("ignoring {}: it does not pass with {good}", key.name));
        }
        Ok((passed, at_bad))
    }

    async fn confirm(&self, option: &str, version: &str, wanted: Outcome) -> Result<Results, u8> {
        let why = match self.test(version).await {
            Ok(results) if !results.with(wanted).is_empty() => return Ok(results),
            Ok(results) => format!(
                "{}\nsee {}; choose another version, or use --repeat for an intermittent failure",
                results.worst_reason(),
                self.manner(version).out.display()
            ),
            Err(Untested::Skip(why)) => why,
            Err(Untested::Exit(code)) => return Err(code),
        };
        Err(stop(exit::INCONCLUSIVE, &format!("cannot confirm {option} {version}: {why}")))
    }

    fn selection_at(&self, version: &str) -> Selection {
        let mut selection = self.arguments.selection.clone();
        selection.pins.push(format!("{}={version}", self.arguments.name));
        selection
    }

    /// The plan for a version, and the `run` command that selects the same cells.
    fn plan(&self, version: &str) -> Result<(Selected, Vec<String>), Vec<Problem>> {
        let chance = &self.arguments.chance;
        let selection = self.selection_at(version);
        let Selected { mut plan, manifests } = selection.plan_unchecked(&self.suites, chance)?;
        let users = plan.units.iter().filter(|unit| self.target.is_used_by(unit));
        let users: BTreeSet<String> = users.map(|unit| unit.id.clone()).collect();
        let mut cells = BTreeSet::new();
        for cell in &mut plan.cells {
            // A declared range of versions must not decide the search for that range.
            cell.known.clear();
            let key = Key::of(&cell.id, &cell.broker.to_string(), &cell.client.library);
            let is_watched = self.watched.as_ref().is_none_or(|keys| keys.contains(&key));
            if is_watched && users.contains(&cell.subject) {
                cells.insert(cell.id.clone());
            }
        }
        let command = selection.run_command(chance, &cells);
        Ok((Selected { plan: plan.only(&cells), manifests }, command))
    }

    async fn test(&self, version: &str) -> Result<Results, Untested> {
        self.note(&format!("testing {} {version}", self.arguments.name));
        let (selected, mut command) = self.plan(version).map_err(|problems| {
            let messages: Vec<String> = problems.into_iter().map(|own| own.message).collect();
            Untested::Skip(messages.join("; "))
        })?;
        if selected.plan.cells.is_empty() {
            return Err(Untested::Skip("the failing scenarios do not support it".to_owned()));
        }
        let manner = self.manner(version);
        match unless_interrupted(self.target.obtain(version, manner.images)).await {
            Some(Ok(())) => {}
            Some(Err(Unobtainable::Other(error))) => {
                return Err(Untested::Exit(stop(exit::INCONCLUSIVE, &error.to_string())));
            }
            Some(Err(error)) => return Err(Untested::Skip(error.to_string())),
            None => return Err(Untested::Exit(exit::INTERRUPTED)),
        }
        command.push(String::from("--strict"));
        command.extend(image_words(manner.images));
        let run =
            run_and_judge(&manner, command, &selected, None, None).await.map_err(Untested::Exit)?;
        if run.report.run.cancelled {
            return Err(Untested::Exit(exit::INTERRUPTED));
        }
        Ok(Results::of(&run.report.cells))
    }

    fn manner(&self, version: &str) -> Manner {
        let Arguments { name, out, conduct, .. } = self.arguments;
        // A path or an image reference is not a valid directory name.
        let hash = sha256_of(version.as_bytes());
        let label = if is_pin(version) { version } else { &hash[..8] };
        let out = out.join(format!("{}-{label}", name.replace('/', "-")));
        Manner { known: Known::Failure, ..conduct.clone().manner(out) }
    }

    fn note(&self, text: &str) {
        if self.manner(&self.arguments.good).progress == Shown::Everything {
            output::message(text);
        }
    }
}

fn row(version: &str, (mark, reason): &(Mark, String)) -> String {
    match mark {
        Mark::Good => format!("{version:10} good"),
        Mark::Bad => format!("{version:10} bad      {reason}"),
        Mark::Skipped => format!("{version:10} skipped  {reason}"),
    }
}

/// The conclusion and its exit code.
fn answer(name: &str, versions: &[String], search: &Search) -> (String, u8) {
    let (good, bad) = (&versions[search.last_good], &versions[search.first_bad]);
    let is_fix = release(good).zip(release(bad)).is_some_and(|(good, bad)| good > bad);
    let (first, last) = if is_fix { ("last", "first") } else { ("first", "last") };
    let suspects = &versions[search.last_good + 1..=search.first_bad];
    if suspects.len() == 1 {
        return (format!("{first} bad release: {name} {bad} ({last} good: {good})"), exit::OK);
    }
    let text = format!(
        "{first} bad release that was tested: {name} {bad} ({last} good: {good})\n\
         the versions between them have no result, so the {first} bad release is one of: {}",
        suspects.join(", ")
    );
    (text, exit::INCONCLUSIVE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skipped_neighbour_makes_the_answer_a_range() {
        for (versions, middle, ending, code) in [
            (["1", "2", "3"], Mark::Bad, "first bad release: kafka 2 (last good: 1)", 0),
            (["3", "2", "1"], Mark::Good, "last bad release: kafka 1 (first good: 2)", 0),
            (["1", "2", "3"], Mark::Skipped, "first bad release is one of: 2, 3", 3),
        ] {
            let mut search = Search::over(3);
            search.record(1, middle);
            let found = answer("kafka", &versions.map(str::to_owned), &search);
            assert!(found.0.ends_with(ending) && found.1 == code, "{found:?}");
        }
    }
}
