//! Shrinks each violation, replays the result and saves it as a suite. This changes no verdict.

use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use super::case::{self, Case};
use super::results::{Results, Tally};
use super::runner::{Round, Runner};
use super::shrink::Shrinker;
use crate::checks::format_count;
use crate::drivers::pipeline::interrupt;
use crate::drivers::{Error, generated};
use crate::verdict::command::shell_line;

/// A promise that a seed violated.
pub(super) struct Violation {
    pub(super) promise: String,
    pub(super) seed: u64,
    pub(super) case: Case,
    /// The seed's runs that establish it.
    pub(super) results: Results,
}

/// A violation as it is reported.
pub(super) struct Finding {
    pub(super) promise: String,
    pub(super) lines: Vec<String>,
    /// The runs of the shrunk scenario.
    replays: Results,
}

/// The scenario to save for a violation.
struct Shrunk {
    case: Case,
    replays: Results,
    is_search_complete: bool,
}

pub(super) struct Investigator<'a> {
    pub(super) runner: &'a Runner,
    /// `None` turns shrinking and replays off.
    pub(super) shrink_for: Option<Duration>,
    pub(super) replays: NonZeroU32,
}

impl Investigator<'_> {
    /// One defect often violates several promises. If every replay of an earlier finding shows a
    /// violation too, it is added to that finding. An occasional one may be another defect.
    pub(super) async fn investigate(&self, violations: &[Violation]) -> Vec<Finding> {
        let mut findings: Vec<Finding> = Vec::new();
        for violation in violations {
            let promise = &violation.promise;
            let earlier = findings.iter_mut().find(|found| {
                let subject = Tally::of(&found.replays.subject, promise);
                subject.violated == subject.runs && self.shows(&found.replays, promise)
            });
            if let Some(earlier) = earlier {
                let rates = earlier.replays.describe_rates(promise);
                earlier.lines.push(format!("the same suite shows `{promise}`: {rates}"));
                continue;
            }
            let shrunk = self.shrink(violation).await;
            findings.push(self.save(violation, shrunk));
        }
        findings
    }

    /// Whether the subject violates the promise, and a reference keeps it.
    fn shows(&self, replays: &Results, promise: &str) -> bool {
        let reference = Tally::of(&replays.reference, promise);
        let is_kept = reference.violated == 0 && reference.kept * 2 > reference.runs;
        let is_violated = Tally::of(&replays.subject, promise).violated > 0;
        is_violated && (is_kept || self.runner.reference.is_none())
    }

    async fn shrink(&self, violation: &Violation) -> Shrunk {
        let mut shrunk = Shrunk {
            case: violation.case.clone(),
            replays: Results::default(),
            is_search_complete: true,
        };
        let Some(budget) = self.shrink_for else { return shrunk };
        let mut shrinker = Shrinker::new(violation.case.clone());
        let searched = self.search(violation, &mut shrinker, budget).await;
        shrunk.is_search_complete = searched.inspect_err(Error::print).unwrap_or(false);
        match self.choose_finalist(violation, shrinker.finalists()).await {
            Some((case, replays)) => Shrunk { case, replays, ..shrunk },
            None => shrunk,
        }
    }

    /// The smallest case that fails in most of its replays, or else the smallest that fails at all.
    /// Shrinking can turn a certain violation into a race.
    async fn choose_finalist(
        &self,
        violation: &Violation,
        finalists: Vec<Case>,
    ) -> Option<(Case, Results)> {
        let promise = &violation.promise;
        let mut occasional = None;
        // A comparison has already repeated the seed.
        let seed = self.runner.reference.is_none().then(|| violation.case.clone());
        for (index, case) in finalists.into_iter().chain(seed).enumerate() {
            let is_seed = case == violation.case;
            if is_seed && occasional.is_some() {
                break;
            }
            let replayed = self.replay(violation, &case, index + 1).await;
            let Ok(replays) = replayed.inspect_err(Error::print) else {
                return occasional.or(Some((case, Results::default())));
            };
            let is_shown = self.shows(&replays, promise);
            if is_seed || is_shown && Tally::of(&replays.subject, promise).is_mostly_violated() {
                return Some((case, replays));
            }
            if is_shown && occasional.is_none() {
                occasional = Some((case, replays));
            }
        }
        occasional
    }

    /// Returns whether the shrinker ran out of candidates before the time was up.
    async fn search(
        &self,
        violation: &Violation,
        shrinker: &mut Shrinker,
        budget: Duration,
    ) -> Result<bool, Error> {
        let promise = &violation.promise;
        let started = Instant::now();
        let mut have_all_run = true;
        while !interrupt::is_interrupted() {
            let time_left = budget.saturating_sub(started.elapsed());
            // A round of combinations is short, and secures the gains of the round before it.
            let time_limit = (!shrinker.is_combining()).then_some(time_left);
            let candidates = shrinker.next_round();
            if candidates.is_empty() || time_limit == Some(Duration::ZERO) {
                return Ok(candidates.is_empty() && have_all_run);
            }
            self.runner.note(&format!(
                "shrinking `{promise}`: {}; trying {}, {} s left",
                shrinker.best().describe(),
                format_count(candidates.len() as u64, "candidate"),
                time_left.as_secs()
            ));
            let ids = (1..).map(|number: u32| format!("candidate-{number}"));
            let cases = ids.zip(candidates).collect();
            let round = Round { time_limit, ..Round::new(String::from("candidates"), cases) };
            let results = self.runner.probe(&round).await?;
            // The time limit cancels candidates, and the shrinker does not offer them again.
            have_all_run &= results.iter().all(|runs| !runs.is_empty());
            let reproduced = results.iter().map(|runs| Tally::of(runs, promise).violated > 0);
            let candidates = round.cases.into_iter().map(|(_, case)| case);
            shrinker.record(candidates.zip(reproduced).collect());
        }
        Ok(false)
    }

    /// The run that selected a case is biased towards failure, so these are fresh runs.
    async fn replay(
        &self,
        violation: &Violation,
        case: &Case,
        attempt: usize,
    ) -> Result<Results, Error> {
        let Violation { promise, seed, .. } = violation;
        if !interrupt::is_interrupted() {
            self.runner.note(&format!("replaying `{promise}`: {}", case.describe()));
        }
        let cases = vec![(format!("seed-{seed}"), case.clone())];
        let name = format!("replay-{promise}-{attempt}");
        let round = Round { repeat: self.replays, ..Round::new(name, cases) };
        let mut results = self.runner.run(&round).await?;
        results.pop().filter(|_| !interrupt::is_interrupted()).ok_or(Error::Interrupted)
    }

    /// Saves the suite, with the finding as its header.
    fn save(&self, violation: &Violation, shrunk: Shrunk) -> Finding {
        let Violation { promise, seed, case: original, results } = violation;
        let Runner { workspace, subject, reference } = self.runner;
        let mut lines = vec![format!("seed {seed}: {}", results.describe_rates(promise))];
        if shrunk.case == *original {
            lines.push(format!("not shrunk: {}", original.describe()));
        } else {
            lines.push(format!("shrunk to {}", shrunk.case.describe()));
        }
        if !shrunk.replays.subject.is_empty() {
            lines.push(format!("replays: {}", shrunk.replays.describe_rates(promise)));
        } else if shrunk.case != *original {
            lines.push(String::from("the shrunk suite was not replayed"));
        }
        if !shrunk.is_search_complete {
            lines.push(String::from("shrinking ended early; --shrink-for sets its time limit"));
        }
        let prefix = if self.shrink_for.is_some() { "shrunk-" } else { "" };
        let file = workspace.dir.join(format!("{prefix}{promise}-seed-{seed}.yaml"));
        let measured = if shrunk.replays.subject.is_empty() { results } else { &shrunk.replays };
        let repeat = Tally::of(&measured.subject, promise).runs_to_reproduce();
        for (action, side) in [("run it", Some(subject)), ("run the reference", reference.as_ref())]
        {
            let Some(side) = side else { continue };
            let command = self.runner.run_command(&file, side, repeat);
            lines.push(format!("{action} with: {}", shell_line(&command)));
        }
        let header = lines.join("\n").replace('\n', "\n# ");
        let suite = case::suite(&[(format!("seed-{seed}"), shrunk.case)]);
        let text = format!("# `{promise}` fails with {}\n# {header}\n{suite}", subject.label);
        lines.extend(generated::write_file(&file, "chaos", &text).err());

        let mut runs = shrunk.replays.subject.iter().chain(&results.subject);
        let observed = runs.find_map(|run| run.violation(promise)).unwrap_or_default();
        lines.insert(0, observed.to_owned());
        Finding { promise: promise.clone(), lines, replays: shrunk.replays }
    }
}
