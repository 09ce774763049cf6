//! Runs the shrinker's candidates, replays the smallest failure and writes it as a suite.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::shrink::{Case, Failure, Shrinker};
use super::suite::Generator;
use super::violation::Violation;
use crate::checks::counted;
use crate::cli::run::{Shown, run_and_judge};
use crate::cli::{generated, interrupt, output, select};
use crate::names::{Cause, Outcome};
use crate::plan::Request;
use crate::verdict::CellReport;
use crate::verdict::command::shell_line;

/// Replays get the shrinking budget again, and at least this long.
const REPLAY_LIMIT: Duration = Duration::from_secs(300);

pub(super) struct Rounds<'a> {
    pub(super) generator: &'a Generator<'a>,
    pub(super) cell: &'a CellReport,
    pub(super) violation: &'a Violation,
}

fn size(Case { events, steps }: &Case) -> String {
    format!("{} and {}", counted(steps.len() as u64, "fault"), counted((*events).into(), "event"))
}

impl Rounds<'_> {
    /// Returns the summary for the user.
    pub(super) async fn shrink(&self, original: Case) -> Result<String, String> {
        let options = self.generator.options;
        let (begun, budget) = (Instant::now(), Duration::from_millis(options.shrink_for));
        let left = || budget.checked_sub(begun.elapsed()).filter(|_| !interrupt::has_come());
        let affected = self.violation.events_in(self.cell).unwrap_or_default();
        let mut shrinker = Shrinker::new(Failure { case: original.clone(), affected });
        let mut number = 0;
        let (best, replays, is_complete) = loop {
            number += 1;
            let (best, limit) = (shrinker.best().case.clone(), left());
            let round = shrinker.round();
            if let Some(limit) = limit.filter(|_| !round.is_empty()) {
                let (seconds, count) = (limit.as_secs(), counted(round.len() as u64, "candidate"));
                self.note(&format!("{}; trying {count}, {seconds} s left", size(&best)));
                for failure in self.test(number, &round, limit).await? {
                    shrinker.reproduced(failure);
                }
                continue;
            }
            let replays = self.replay(number, &best, budget.max(REPLAY_LIMIT)).await?;
            if self.reproductions(&replays) > 0 || left().is_none() || !shrinker.reject(&best) {
                break (best, replays, limit.is_some());
            }
        };
        let file = options.shared.dir.join(format!("shrunk-{}.yaml", self.name()));
        let command = options.run_command(&self.files(file.clone()), &self.request());
        let mut lines = vec![format!("{}: {}", self.cell.id, self.violation)];
        lines.push(match best == original {
            true => format!("no scenario smaller than {} was found", size(&best)),
            false => format!("shrunk from {} to {}", size(&original), size(&best)),
        });
        if !is_complete {
            lines.push(String::from("the search ended early; --shrink-for sets its time limit"));
        }
        lines.extend([self.rate(&replays), format!("run it with: {}", shell_line(&command))]);
        let comment = lines.join("\n").replace('\n', "\n# ");
        generated::write_file(&file, "chaos", &format!("# {comment}\n{}", self.suite(&best)))?;
        Ok(lines.join("\n  "))
    }

    async fn test(
        &self,
        number: u32,
        round: &[Case],
        limit: Duration,
    ) -> Result<Vec<Failure>, String> {
        let cases: Vec<_> = (1..).map(|index| format!("candidate-{index}")).zip(round).collect();
        let (name, suite) = (format!("{number}-candidates"), self.generator.explicit(&cases));
        let cells = self.run(&name, &suite, NonZeroU32::MIN, limit).await?;
        let failures = cases.into_iter().filter_map(|(id, case)| {
            let cell = cells.iter().find(|cell| cell.scenario.ends_with(&id))?;
            Some(Failure { case: case.clone(), affected: self.violation.events_in(cell)? })
        });
        Ok(failures.collect())
    }

    /// The run that selected a case is biased towards failure, so it is not counted.
    async fn replay(
        &self,
        number: u32,
        case: &Case,
        limit: Duration,
    ) -> Result<Vec<CellReport>, String> {
        if interrupt::has_come() {
            return Ok(Vec::new());
        }
        self.note(&format!("{}; measuring the reproduction rate", size(case)));
        let replays = self.generator.options.replays;
        let mut cells =
            self.run(&format!("{number}-replays"), &self.suite(case), replays, limit).await?;
        cells.retain(|cell| cell.cause != Some(Cause::Cancelled));
        Ok(cells)
    }

    async fn run(
        &self,
        name: &str,
        suite: &str,
        repeat: NonZeroU32,
        limit: Duration,
    ) -> Result<Vec<CellReport>, String> {
        let options = self.generator.options;
        let out = options.shared.dir.join("shrink").join(self.name()).join(name);
        let files = self.files(out.with_extension("yaml"));
        generated::write_file(&files[0], "chaos", suite)?;
        let request = Request { repeat, ..self.request() };
        let command = options.run_command(&files, &request);
        // Without lint warnings, which a candidate that has no fault always gets.
        let loaded = select::load(&files, &options.shared.workers);
        let selected =
            select::plan_valid(&loaded, &options.shared.workers, request).map_err(|all| {
                all.iter()
                    .map(|problem| problem.rendered.to_string())
                    .collect::<Vec<_>>()
                    .join("\n")
            })?;
        let manner = options.manner(out, Shown::Nothing);
        match run_and_judge(&manner, command, &selected, None, Some(limit)).await {
            Ok(run) => Ok(run.report.cells),
            Err(_) => Err(format!("the run in {} has no result", manner.out.display())),
        }
    }

    fn reproductions(&self, replays: &[CellReport]) -> usize {
        replays.iter().filter_map(|cell| self.violation.events_in(cell)).count()
    }

    fn rate(&self, replays: &[CellReport]) -> String {
        let runs = counted(replays.len() as u64, "fresh run");
        let rate = format!("reproduced in {} of {runs}", self.reproductions(replays));
        match replays.iter().filter(|cell| cell.outcome == Outcome::Inconclusive).count() {
            _ if replays.is_empty() => {
                String::from("the reproduction rate was not measured: no replay finished")
            }
            0 => rate,
            inconclusive => format!("{rate} ({inconclusive} inconclusive)"),
        }
    }

    fn seed(&self) -> &str {
        self.cell.scenario.trim_start_matches("chaos/")
    }

    fn name(&self) -> String {
        match self.generator.service {
            Some(_) => self.seed().to_owned(),
            None => format!("{}-{}", self.seed(), self.cell.client.library.replace('/', "-")),
        }
    }

    fn suite(&self, case: &Case) -> String {
        self.generator.explicit(&[(self.seed().to_owned(), case)])
    }

    fn files(&self, suite: PathBuf) -> [PathBuf; 2] {
        [suite, self.generator.options.shared.dir.join("pins.yaml")]
    }

    /// Selects the client that failed, because `--workers` can name several.
    fn request(&self) -> Request {
        let filters = vec![format!("client({})", self.cell.client.library)];
        let overrides = self.generator.options.service.pins.clone();
        Request { filters, overrides, ..Request::default() }
    }

    fn note(&self, text: &str) {
        if !self.generator.options.shared.quiet {
            output::message(&format!("shrinking {} ({}): {text}", self.seed(), self.violation));
        }
    }
}
