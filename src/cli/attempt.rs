//! `ackproof try`: runs a service without faults, then generates and runs its crash tests.

mod scenarios;
mod service;
mod suite;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{BufRead, IsTerminal, Write, stderr, stdin};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use clap::Args;

use self::scenarios::Traffic;
pub(crate) use self::service::{Service, ServiceOptions};
pub(crate) use self::suite::defaults as service_scenario;
use super::run::{Growth, Known, Manner, OnFailure, Shown, run_selected};
use super::select::Selected;
use super::selection::image_words;
use super::{evidence, exit, generated, output, select};
use crate::checks::{FindingResult, named};
use crate::env::EnvError;
use crate::env::image::ImageChoice;
use crate::env::run_lock::Keep;
use crate::evidence::History;
use crate::evidence::store::history_path;
use crate::names::settings::SettingNames;
use crate::names::{BrokerKind, Outcome};
use crate::plan::{Plan, Request, Unit};
use crate::verdict::CellReport;

/// Options of `ackproof try`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Use this broker: kafka or pulsar.
    #[arg(long, value_name = "BROKER")]
    pub broker: Option<String>,
    /// Create the tables from this SQL file, `pg_dump` file or migrations folder. Omit it if the
    /// service creates them.
    #[arg(long, value_name = "FILE")]
    pub schema: Option<String>,
    /// Judge only these tables, separated by commas. Differences in others are warnings.
    #[arg(long, value_name = "TABLE[.COLUMN]")]
    pub effects: Option<String>,
    /// Build messages from this template. `{event}` is the event id; use `{integer}` or
    /// `{uuid}` for a non-text column. `{key}` and `{amount}` are also available.
    #[arg(long, value_name = "TEXT")]
    pub message: Option<String>,
    /// Set an environment variable for the consumer (repeatable). Placeholders such as `{broker}`,
    /// `{topic}`, `{group}`, `{database}`, `{jdbc_url}` and `{port}` are substituted. `BROKER`,
    /// `TOPIC`, `GROUP` and `DATABASE_URL` are always set.
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    /// Write the suite to this directory, and the results to its `out` subdirectory.
    #[arg(long, default_value = "ackproof-try")]
    pub dir: PathBuf,
    /// Use the worker in this directory as the producer.
    #[arg(long, env = select::WORKERS_VARIABLE, default_value = "fixtures/workers/rust")]
    #[arg(value_parser = select::in_checkout())]
    pub workers: PathBuf,
    /// Choose the source of server images.
    #[arg(long, value_enum, default_value = "auto")]
    pub images: ImageChoice,
    /// Print only the result, without progress.
    #[arg(long)]
    pub quiet: bool,
    /// Start the consumer with this command, in the current directory.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

impl Arguments {
    pub(super) fn broker_kind(&self) -> Result<BrokerKind, String> {
        let question = "Which broker does the consumer use (kafka or pulsar)?";
        let broker = self.broker.clone().or_else(|| asked(question));
        let broker = broker.ok_or_else(|| format!("--broker is missing: {question}"))?;
        match broker.to_lowercase().as_str() {
            "kafka" => Ok(BrokerKind::Kafka),
            "pulsar" => Ok(BrokerKind::Pulsar),
            _ => Err(format!("invalid broker `{broker}`: expected kafka or pulsar")),
        }
    }
}

struct Attempt {
    service: Service,
    dir: PathBuf,
    workers: PathBuf,
    only: Vec<String>,
    pins: Vec<String>,
    traffic: OnceLock<Traffic>,
}

/// Writes the suite, runs it, and says what would go wrong.
pub async fn attempt(arguments: &Arguments) -> u8 {
    attempt_with(arguments, &ServiceOptions::default()).await
}

pub(crate) async fn attempt_with(arguments: &Arguments, options: &ServiceOptions) -> u8 {
    // Nothing is written before it is clear that it can be run.
    if let Err(problems) = select::manifests(&arguments.workers, "--workers") {
        return select::report(&problems);
    }
    let prepared = Attempt::of(arguments, options).and_then(|own| Ok((own.fault_free()?, own)));
    let (selected, attempt) = match prepared {
        Ok((selected, attempt)) => (selected, Arc::new(attempt)),
        Err(why) => {
            output::message(&why);
            return exit::USAGE;
        }
    };
    let manner = Manner {
        out: arguments.dir.join("out"),
        images: arguments.images,
        keep: Keep::Nothing,
        jobs: options.jobs.map(Into::into),
        on_failure: OnFailure::GoOn,
        known: Known::Tolerated,
        progress: if arguments.quiet { Shown::Nothing } else { Shown::Everything },
        lock: None,
        baseline: None,
    };
    let plan_sha256 = Arc::<OnceLock<String>>::default();
    let (own, first, written) = (attempt.clone(), selected.plan.clone(), plan_sha256.clone());
    let next = Box::new(move || {
        own.grow(&first, &written).map_err(|why| EnvError::new("cannot plan the scenarios", why))
    });
    let mut command = next_time(arguments);
    command.extend(options.pins.iter().flat_map(|pin| [String::from("--pin"), pin.clone()]));
    let code = run_selected(&manner, command, &selected, Some(Growth { next, plan_sha256 })).await;
    match (attempt.traffic.get(), evidence::judge(&manner.out)) {
        (Some(traffic), Ok(report)) => {
            output::result(&attempt.summary(&report.cells, traffic), code)
        }
        // The run has said why it did not get that far.
        _ => code,
    }
}

impl Attempt {
    fn of(arguments: &Arguments, options: &ServiceOptions) -> Result<Self, String> {
        let broker = arguments.broker_kind()?;
        let question = "Message template, with {event} for the id (default: {\"event_id\": …}):";
        let ask = || (!options.has_samples()).then(|| asked(question)).flatten();
        let service =
            options.describe(arguments, broker, arguments.message.clone().or_else(ask))?;
        let ids: Vec<_> = service.scenarios(&Traffic::ASSUMED).into_iter().map(|s| s.id).collect();
        for name in &options.only {
            let stem = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
            if !ids.iter().any(|id| id.starts_with(stem)) {
                return Err(format!("unknown scenario `{name}`: expected {}", ids.join(", ")));
            }
        }
        let (dir, workers) = (arguments.dir.clone(), arguments.workers.clone());
        let (only, pins) = (options.only.clone(), options.pins.clone());
        Ok(Self { service, dir, workers, only, pins, traffic: OnceLock::new() })
    }

    fn plan(&self, traffic: &Traffic) -> Result<Selected, String> {
        let text = suite::render(&self.service, &self.service.scenarios(traffic));
        let request = Request { overrides: self.pins.clone(), ..Request::default() };
        let files = generated::write(&self.dir, "try", &text)?;
        select::select(&files, &self.workers, request).map_err(|all| {
            all.iter()
                .find(|own| own.is_error())
                .map(|problem| problem.rendered.to_string())
                .unwrap_or_default()
        })
    }

    /// The first part of the run. If it ends there, its one cell says why.
    fn fault_free(&self) -> Result<Selected, String> {
        let Selected { mut plan, manifests } = self.plan(&Traffic::ASSUMED)?;
        let cell = plan.cells.first_mut().ok_or("the generated suite has no cell")?;
        for name in [&mut cell.id, &mut cell.scenario] {
            *name = name.replace("published-twice", "fault-free");
        }
        (cell.subject, cell.controls) = (cell.baseline.clone(), Vec::new());
        cell.title = String::from("The service runs without faults");
        let cells = BTreeSet::from([cell.id.clone()]);
        Ok(Selected { plan: plan.only(&cells), manifests })
    }

    /// Plans the scenarios from the fault-free runs, and returns the units that are new.
    fn grow(&self, first: &Plan, written: &OnceLock<String>) -> Result<Vec<Unit>, String> {
        let out = self.dir.join("out");
        let read =
            |unit: &Unit| History::read(&out.join(history_path(&unit.id, unit.workload.events)));
        let references: Vec<History> = first.units.iter().flat_map(read).collect();
        let [a, b] = references.as_slice() else { return Ok(Vec::new()) };
        let (finding, _) = self.service.state.compare(b, [a, b], true, SettingNames::FLAGS);
        if finding.result != FindingResult::Holds {
            return Ok(Vec::new());
        }
        let traffic = Traffic::of(&self.service, &references);
        let whole = self.plan(&traffic)?.plan;
        let is_wanted = |id: &String| {
            self.only.is_empty()
                || self.only.iter().any(|own| id.starts_with(&format!("try/{own}")))
        };
        let cells = whole.cells.iter().map(|cell| cell.id.clone()).filter(is_wanted).collect();
        let mut whole = whole.only(&cells);
        if whole.cells.is_empty() {
            return Err(String::from("--only matches no scenario of this service"));
        }
        whole.units.retain(|unit| first.units.iter().all(|own| own.id != unit.id));
        let new = whole.units.clone();
        whole.units.splice(..0, first.units.iter().cloned());
        let hash = evidence::write(&out, evidence::PLAN, &whole).map_err(|e| e.to_string())?;
        let _ = (written.set(hash), self.traffic.set(traffic));
        Ok(new)
    }

    fn summary(&self, cells: &[CellReport], traffic: &Traffic) -> String {
        let mut text = String::from("\nTested, against the final state of a fault-free run:\n");
        for cell in cells {
            let _ = writeln!(text, "  {}: {}", cell.title, sentence(cell));
        }
        let states = cells.iter().filter(|cell| cell.outcome == Outcome::Pass);
        let states = states.flat_map(|cell| &cell.findings).filter(|own| own.check == "state");
        let states: BTreeSet<&String> = states.map(|own| &own.observed).collect();
        text.extend(states.iter().map(|state| format!("Where it passed: {state}\n")));
        let mut untested = self.service.untested(traffic);
        untested.extend(self.only.first().map(|_| "the scenarios that --only leaves out"));
        let _ = writeln!(text, "Not tested:\n  {}", untested.join("\n  "));
        let _ = write!(text, "\nsuite saved to {}", self.dir.join("try.yaml").display());
        if !self.service.secrets.is_empty() {
            let _ = write!(text, "; to run it, set {}", self.service.secrets.join(", "));
        }
        text.replace(|c: char| c.is_control() && c != '\n', " ")
    }
}

/// The command that runs the suite again: this one would write a new suite.
fn next_time(arguments: &Arguments) -> Vec<String> {
    let (dir, workers) = (arguments.dir.display(), select::worker_argument(&arguments.workers));
    let words = ["ackproof", "run", &dir.to_string(), "--workers", &workers];
    let mut command = Vec::from(words.map(str::to_owned));
    command.extend(image_words(arguments.images));
    command
}

/// What somebody answers; none if nobody is there, or nothing is said.
fn asked(question: &str) -> Option<String> {
    if !stdin().is_terminal() {
        return None;
    }
    let _ = write!(stderr(), "{question} ");
    let mut answer = String::new();
    stdin().lock().read_line(&mut answer).ok()?;
    let answer = answer.trim();
    (!answer.is_empty()).then(|| answer.to_owned())
}

fn sentence(cell: &CellReport) -> String {
    let marks = [(&cell.marks.lost, "lost"), (&cell.marks.doubled, "processed twice")];
    let marks = marks.into_iter().filter(|(events, _)| !events.is_empty());
    let marks: String = marks.map(|(events, what)| format!(", {} {what}", named(events))).collect();
    match (cell.outcome, &cell.unsupported) {
        (_, Some(lack)) => format!("skipped\n    {}", lack.reason),
        (Outcome::Pass, _) => String::from("passed"),
        (Outcome::Fail, _) => format!("FAILED{marks}\n    {}", cell.reason),
        _ => format!("inconclusive\n    {}", cell.reason),
    }
}
