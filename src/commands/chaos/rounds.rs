//! Shrinks a failed seed: runs the shrinker's candidates in rounds, replays the smallest failure
//! and saves it as a suite. This cannot change a verdict.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::ChaosTest;
use super::shrink::{Case, Failure, Shrinker};
use crate::checks::{FindingResult, format_count};
use crate::commands::error::render_problems;
use crate::commands::runner::options::{ProgressOutput, RunOptions};
use crate::commands::runner::{Runner, interrupt};
use crate::commands::{generated, planning, stderr};
use crate::names::event_id::ordinal_of;
use crate::names::identity::ScenarioId;
use crate::names::{Cause, Outcome};
use crate::plan::Request;
use crate::suite::loading::problem::fail_on_errors;
use crate::suite::{Problem, validate};
use crate::verdict::CellReport;
use crate::verdict::command::shell_line;

/// Replays get the shrinking budget again, and at least this long.
const REPLAY_LIMIT: Duration = Duration::from_secs(300);

#[derive(Debug, thiserror::Error)]
pub(crate) enum ShrinkError {
    #[error(transparent)]
    Write(#[from] generated::WriteError),
    #[error("{}", render_problems(.0))]
    Invalid(Vec<Problem>),
    #[error("the run in {} has no result", .0.display())]
    NoResult(PathBuf),
}

pub(crate) struct FailedSeed<'a> {
    pub(super) test: &'a ChaosTest,
    pub(crate) cell: &'a CellReport,
    pub(super) violation: Violation,
    pub(super) original: Case,
}

fn describe(Case { events, steps }: &Case) -> String {
    let faults = format_count(steps.len() as u64, "fault");
    format!("{faults} and {}", format_count((*events).into(), "event"))
}

impl FailedSeed<'_> {
    /// Returns the summary for the user.
    pub(crate) async fn shrink(&self) -> Result<String, ShrinkError> {
        let started = Instant::now();
        let budget = self.test.shrink_for;
        let time_left =
            || budget.checked_sub(started.elapsed()).filter(|_| !interrupt::is_interrupted());
        let affected = self.violation.events_in(self.cell).unwrap_or_default();
        let mut shrinker = Shrinker::new(Failure { case: self.original.clone(), affected });
        let mut round = 0;
        loop {
            round += 1;
            let best = shrinker.best().case.clone();
            let limit = time_left();
            let candidates = shrinker.next_round();
            if let Some(limit) = limit.filter(|_| !candidates.is_empty()) {
                let count = format_count(candidates.len() as u64, "candidate");
                let seconds = limit.as_secs();
                self.note(&format!("{}; trying {count}, {seconds} s left", describe(&best)));
                for failure in self.run_candidates(round, &candidates, limit).await? {
                    shrinker.add_failure(failure);
                }
                continue;
            }
            let replays = self.replay(round, &best, budget.max(REPLAY_LIMIT)).await?;
            let is_reproduced = self.reproductions(&replays) > 0;
            if is_reproduced || time_left().is_none() || !shrinker.reject(&best) {
                return self.save(&best, &replays, limit.is_some());
            }
        }
    }

    /// Saves the case as a suite, with the summary as its header, and returns the summary.
    fn save(
        &self,
        best: &Case,
        replays: &[CellReport],
        is_search_complete: bool,
    ) -> Result<String, ShrinkError> {
        let workspace = &self.test.workspace;
        let file = workspace.dir.join(format!("shrunk-{}.yaml", self.file_stem()));
        let files = [file.clone(), workspace.pins_file()];
        let command = workspace.run_command(&files, &self.request()).into_words();
        let mut lines = vec![format!("{}: {}", self.cell.id, self.violation)];
        if *best == self.original {
            lines.push(format!("no scenario smaller than {} was found", describe(best)));
        } else {
            lines.push(format!("shrunk from {} to {}", describe(&self.original), describe(best)));
        }
        if !is_search_complete {
            lines.push(String::from("the search ended early; --shrink-for sets its time limit"));
        }
        lines.push(self.reproduction_rate(replays));
        lines.push(format!("run it with: {}", shell_line(&command)));
        let comment = lines.join("\n").replace('\n', "\n# ");
        generated::write_file(&file, "chaos", &format!("# {comment}\n{}", self.suite_of(best)))?;
        Ok(lines.join("\n  "))
    }

    /// Returns the candidates that showed the violation.
    async fn run_candidates(
        &self,
        round: u32,
        candidates: &[Case],
        limit: Duration,
    ) -> Result<Vec<Failure>, ShrinkError> {
        let ids = (1..).map(|index| format!("candidate-{index}"));
        let cases: Vec<(String, &Case)> = ids.zip(candidates).collect();
        let suite = self.test.suite.explicit(&cases);
        let name = format!("{round}-candidates");
        let cells = self.run_suite(&name, &suite, NonZeroU32::MIN, limit).await?;
        let failures = cases.into_iter().filter_map(|(id, case)| {
            let cell = cells.iter().find(|cell| ScenarioId::parse(&cell.scenario).name == id)?;
            Some(Failure { case: case.clone(), affected: self.violation.events_in(cell)? })
        });
        Ok(failures.collect())
    }

    /// The run that selected a case is biased towards failure, so it is not counted.
    async fn replay(
        &self,
        round: u32,
        case: &Case,
        limit: Duration,
    ) -> Result<Vec<CellReport>, ShrinkError> {
        if interrupt::is_interrupted() {
            return Ok(Vec::new());
        }
        self.note(&format!("{}; measuring the reproduction rate", describe(case)));
        let name = format!("{round}-replays");
        let mut cells =
            self.run_suite(&name, &self.suite_of(case), self.test.replays, limit).await?;
        cells.retain(|cell| cell.cause != Some(Cause::Cancelled));
        Ok(cells)
    }

    async fn run_suite(
        &self,
        name: &str,
        suite: &str,
        repeat: NonZeroU32,
        limit: Duration,
    ) -> Result<Vec<CellReport>, ShrinkError> {
        let workspace = &self.test.workspace;
        let out = workspace.dir.join("shrink").join(self.file_stem()).join(name);
        let files = [out.with_extension("yaml"), workspace.pins_file()];
        generated::write_file(&files[0], "chaos", suite)?;
        let request = Request { repeat, ..self.request() };
        let command = workspace.run_command(&files, &request).into_words();
        let loaded = planning::load(&files, &workspace.workers);
        // Drops the warnings, which a candidate without a fault always gets.
        fail_on_errors(validate(&loaded)).map_err(ShrinkError::Invalid)?;
        let planned = planning::plan_validated(&loaded, &workspace.workers, request);
        let runnable = planned.map_err(ShrinkError::Invalid)?;
        let progress = ProgressOutput::Nothing;
        let options = RunOptions { out, progress, ..workspace.options.clone() };
        let mut runner = Runner::new(&runnable, &options, command);
        runner.time_limit = Some(limit);
        let run = runner.run().await.map_err(|error| {
            error.print();
            ShrinkError::NoResult(options.out.clone())
        })?;
        Ok(run.report.cells)
    }

    fn reproductions(&self, replays: &[CellReport]) -> usize {
        replays.iter().filter_map(|cell| self.violation.events_in(cell)).count()
    }

    fn reproduction_rate(&self, replays: &[CellReport]) -> String {
        if replays.is_empty() {
            return String::from("the reproduction rate was not measured: no replay finished");
        }
        let runs = format_count(replays.len() as u64, "fresh run");
        let rate = format!("reproduced in {} of {runs}", self.reproductions(replays));
        match replays.iter().filter(|cell| cell.outcome == Outcome::Inconclusive).count() {
            0 => rate,
            inconclusive => format!("{rate} ({inconclusive} inconclusive)"),
        }
    }

    /// The scenario's id, such as `seed-7`.
    fn seed(&self) -> &str {
        ScenarioId::parse(&self.cell.scenario).name
    }

    fn file_stem(&self) -> String {
        match self.test.suite.service() {
            Some(_) => self.seed().to_owned(),
            None => format!("{}-{}", self.seed(), self.cell.client.library.replace('/', "-")),
        }
    }

    fn suite_of(&self, case: &Case) -> String {
        self.test.suite.explicit(&[(self.seed().to_owned(), case)])
    }

    /// Selects the client that failed, because `--workers` can name several.
    fn request(&self) -> Request {
        let filters = vec![format!("client({})", self.cell.client.library)];
        Request { filters, ..self.test.workspace.request() }
    }

    fn note(&self, text: &str) {
        let line = format!("shrinking {} ({}): {text}", self.seed(), self.violation);
        stderr::progress(&self.test.workspace.options, &line);
    }
}

/// The kind of a failure, which shrinking must preserve. One check can fail on both losses and
/// duplicates, so these two go by the affected events.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Violation {
    #[error("lost events")]
    Lost,
    #[error("duplicated effects")]
    Duplicated,
    #[error("failed `{0}` check")]
    Check(String),
}

/// The violations of a failed cell with their events, most serious first.
fn violations(cell: &CellReport) -> impl Iterator<Item = (Violation, &BTreeSet<String>)> {
    let anomalies = [
        (Violation::Lost, &cell.anomalies.lost),
        (Violation::Duplicated, &cell.anomalies.duplicated),
    ];
    let anomalies = anomalies.into_iter().filter(|(_, events)| !events.is_empty());
    let failed = cell.findings.iter().filter(|finding| finding.result == FindingResult::Violated);
    let checks = failed.map(|finding| (Violation::Check(finding.check.clone()), &finding.events));
    anomalies.chain(checks).filter(move |_| cell.outcome == Outcome::Fail)
}

impl Violation {
    /// The most serious violation of a failed cell.
    pub(super) fn of(cell: &CellReport) -> Option<Self> {
        violations(cell).next().map(|(violation, _)| violation)
    }

    /// The affected events, if the cell failed in this way.
    fn events_in(&self, cell: &CellReport) -> Option<Vec<u32>> {
        let (_, events) = violations(cell).find(|(violation, _)| violation == self)?;
        Some(events.iter().filter_map(|event| ordinal_of(event)).collect())
    }
}
