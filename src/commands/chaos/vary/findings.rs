//! Turns each violation or regression into a report with a reproduction. This changes no verdict.

use std::time::{Duration, Instant};

use super::case::{self, Case};
use super::compare::{Records, Test};
use super::minimize::{Minimizer, Shrunk, shows};
use super::results::{Results, Version};
use super::runner::TrialRunner;
use super::shipped::ShippedScenario;
use super::summary::describe_pooled_counts;
use super::symptom::Symptom;
use super::{Search, generate, shrink};
use crate::commands::generated;
use crate::verdict::command::shell_line;

/// If the time is short, it is better to shrink one seed well than several hardly at all.
const MIN_SHRINK_TIME: Duration = Duration::from_secs(150);

/// A symptom that fails the search.
#[derive(Clone, Copy)]
struct Violation<'a> {
    symptom: &'a Symptom,
    test: &'a Test,
    /// The test's runs that establish it.
    results: &'a Results,
}

/// A violation as it is reported.
pub(super) struct Finding {
    pub(super) symptom: Symptom,
    pub(super) lines: Vec<String>,
    test: Test,
    /// The runs of the shrunk scenario.
    replays: Results,
}

impl Finding {
    /// One defect often has several symptoms. Returns whether this one was added to the finding.
    fn absorb(&mut self, Violation { symptom, test, results }: Violation<'_>) -> bool {
        let replayed = self.replays.tally(Version::Subject, symptom);
        let is_related = !symptom.is_violation() || symptom.family() == self.symptom.family();
        // A symptom of only some replays may be another defect.
        let (source, runs) = if replayed.violated == replayed.runs && shows(&self.replays, symptom)
        {
            (String::from("the same suite"), &self.replays)
        } else if *test == self.test && (is_related || !test.is_seed()) {
            (test.to_string(), results)
        } else {
            return false;
        };
        self.lines
            .push(format!("{source} also shows `{symptom}`: {}", runs.describe_rates(symptom)));
        true
    }
}

pub(super) struct Investigator<'a> {
    pub(super) search: &'a Search<'a>,
    pub(super) runner: &'a TrialRunner<'a>,
    pub(super) records: &'a Records,
    pub(super) shipped: &'a [ShippedScenario],
}

impl<'a> Investigator<'a> {
    pub(super) async fn investigate(&self) -> Vec<Finding> {
        let violations = self.violations();
        let mut findings: Vec<Finding> = Vec::new();
        for (index, &violation) in violations.iter().enumerate() {
            if !findings.iter_mut().any(|earlier| earlier.absorb(violation)) {
                findings.push(self.report(violation, violations.len() - index).await);
            }
        }
        findings
    }

    /// One for each symptom: its confirmed test, or without a reference its smallest failed seed.
    fn violations(&self) -> Vec<Violation<'a>> {
        let Self { records, search, .. } = *self;
        if search.target.reference.is_some() {
            let violation = |(symptom, test): (&'a Symptom, &'a Test)| Violation {
                symptom,
                test,
                results: &records.tests[test].repetitions,
            };
            return records.regressions().map(violation).collect();
        }
        let cost = |test: &&Test| {
            let Test::Seed(seed) = test else { return None };
            let case = generate::case(&search.space, *seed);
            Some((case.needs_own_server(), shrink::weight(&case)))
        };
        let smallest = records.failed_tests().into_iter().filter_map(|(symptom, tests)| {
            let test = tests.into_iter().min_by_key(cost)?;
            Some(Violation { symptom, test, results: &records.tests[test].first })
        });
        smallest.collect()
    }

    /// `remaining` violations, including this one, share the rest of the budget.
    async fn report(&self, violation: Violation<'_>, remaining: usize) -> Finding {
        let Violation { symptom, test, results } = violation;
        let mut lines = vec![format!("{test}: {}", results.describe_rates(symptom))];
        lines.extend(describe_pooled_counts(self.records, symptom, test));
        let mut replays = Results::default();
        match test {
            Test::Scenario(id) => lines.extend(self.scenario_commands(violation, id)),
            Test::Seed(seed) => {
                let original = generate::case(&self.search.space, *seed);
                let shrunk = self.shrink(violation, &original, remaining).await;
                lines.extend(describe_shrinking(symptom, &original, &shrunk));
                self.save(violation, &shrunk, &mut lines);
                replays = shrunk.replays;
                if !symptom.is_violation() {
                    let command = shell_line(&self.search.comparison_command(*seed));
                    lines.push(String::from("no promise forbids this, so `run` only records it"));
                    lines.push(format!("compare it again with: {command}"));
                }
            }
        }
        let first = &self.records.tests[test].first;
        let runs = [&replays, results, first].into_iter().flat_map(|runs| &runs.subject);
        let affected = runs.filter(|run| run.has(symptom));
        if let Some(example) = affected.min_by_key(|run| run.dir.is_none()) {
            lines.insert(0, example.observation(symptom).cloned().unwrap_or_default());
            lines.extend(example.dir.as_ref().map(|dir| format!("evidence: {}", dir.display())));
        }
        Finding { symptom: symptom.clone(), lines, test: test.clone(), replays }
    }

    async fn shrink(&self, violation: Violation<'_>, original: &Case, remaining: usize) -> Shrunk {
        let Violation { symptom, test, results } = violation;
        let Search { request, budget, .. } = self.search;
        let Some(shrink_for) = request.shrink_for else {
            let replays = Results::default();
            return Shrunk { case: original.clone(), replays, is_search_complete: true };
        };
        let time_left = budget.map_or(Duration::MAX, |budget| {
            let total = budget.end().saturating_duration_since(Instant::now());
            (total / remaining as u32).max(MIN_SHRINK_TIME).min(total)
        });
        let affected = results.subject.iter().filter(|run| run.has(symptom));
        let minimizer = Minimizer {
            runner: self.runner,
            symptom,
            id: test.file_stem(),
            original,
            run_time: affected.map(|run| run.duration).min().unwrap_or_default(),
            replays: request.replays,
        };
        minimizer.shrink(shrink_for, time_left).await
    }

    fn scenario_commands(&self, violation: Violation<'_>, id: &str) -> Vec<String> {
        let Violation { symptom, results, .. } = violation;
        let repeat = results.tally(Version::Subject, symptom).runs_to_reproduce();
        let scenario = self.shipped.iter().find(|scenario| scenario.id == id);
        let Some(scenario) = scenario else { return Vec::new() };
        self.describe_commands(|version| {
            self.search.target.shipped_command(version, &scenario.plan(version).cells[0].id, repeat)
        })
    }

    fn describe_commands(&self, command: impl Fn(Version) -> Vec<String>) -> Vec<String> {
        let describe = |version: &Version| {
            let action = if *version == Version::Subject { "run it" } else { "run the reference" };
            format!("{action} with: {}", shell_line(&command(*version)))
        };
        self.search.target.versions().iter().map(describe).collect()
    }

    /// Adds the commands to `lines`, and saves the suite with those lines as its header.
    fn save(&self, violation: Violation<'_>, shrunk: &Shrunk, lines: &mut Vec<String>) {
        let Violation { symptom, test, results } = violation;
        let Search { request, target, .. } = self.search;
        let Shrunk { case, replays, .. } = shrunk;
        let prefix = if request.shrink_for.is_some() { "shrunk-" } else { "" };
        let id = test.file_stem();
        let file = target.workspace.dir.join(format!("{prefix}{}-{id}.yaml", symptom.family()));
        let measured = if replays.subject.is_empty() { results } else { replays };
        let repeat = measured.tally(Version::Subject, symptom).runs_to_reproduce();
        let command = |version| target.suite_command(version, &file, case, repeat);
        lines.extend(self.describe_commands(command));
        let header = lines.join("\n").replace('\n', "\n# ");
        let suite = case::suite(&[(id, case.clone())]);
        let text = format!("# `{symptom}` with {}\n# {header}\n{suite}", target.subject.label);
        let written = generated::write_file(&file, "chaos", &text);
        lines.extend(written.err().map(|error| error.to_string()));
    }
}

fn describe_shrinking(symptom: &Symptom, original: &Case, shrunk: &Shrunk) -> Vec<String> {
    let is_smaller = shrunk.case != *original;
    let result = if is_smaller { "shrunk to" } else { "not shrunk:" };
    let mut lines = vec![format!("{result} {}", shrunk.case.describe())];
    if !shrunk.replays.subject.is_empty() {
        lines.push(format!("replays: {}", shrunk.replays.describe_rates(symptom)));
    } else if is_smaller {
        lines.push(String::from("the shrunk suite was not replayed"));
    }
    if !shrunk.is_search_complete {
        lines.push(String::from("shrinking ended early; --shrink-for and --budget limit its time"));
    }
    lines
}
