//! `ackproof sweep`: one story told once for each moment at which its worker can die.
//! A suite with that story, a worker and a broker come in; the run of all moments comes out.
//! It must never make a moment up: the first part of the run records what the worker exchanges.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::Args;

use super::command::Broker;
use super::manner::Conduct;
use super::run::{Growth, run_selected};
use super::select::{self, Selected};
use super::{evidence, exit, output};
use crate::crash::{self, How, Swept};
use crate::env::EnvError;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::store::history_path;
use crate::names::BrokerKind;
use crate::plan::{self, Plan, Request, Unit};
use crate::suite::Loaded;
use crate::suite::control::Story;

/// The story of a sweep, unless another one is named.
const STORY: &str = "suites/at-least-once/any-frame.yaml";
/// The worker of a sweep, unless another one is named.
const WORKER: &str = "fixtures/workers/rust";

/// Options of `ackproof sweep`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Use this broker.
    #[arg(long, value_enum, default_value = "kafka")]
    broker: Broker,
    /// Test the worker in this directory, which must contain a worker.yaml.
    #[arg(long, default_value = WORKER, value_parser = select::in_checkout())]
    worker: PathBuf,
    /// Use this suite. It must have one scenario, whose only fault is a `frame` fault on the
    /// worker.
    #[arg(long, default_value = STORY, value_parser = select::in_checkout())]
    suite: PathBuf,
    /// Override the worker's processing pattern.
    #[arg(long, value_name = "NAME")]
    pattern: Option<String>,
    /// Close the connection at each crash point instead of killing the worker.
    #[arg(long)]
    cut: bool,
    /// Use this version set from pins.yaml.
    #[arg(long, value_name = "NAME")]
    set: Option<String>,
    /// Override a server or client library version, such as `kafka=4.4.0` (repeatable for different
    /// names).
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pins: Vec<String>,
    /// Run only matching crash points, such as `id(*commit*)` (repeatable; same syntax as `run`).
    #[arg(long, value_name = "EXPRESSION")]
    filter: Vec<String>,
    /// Write evidence and reports to this directory.
    #[arg(long, default_value = "ackproof-sweep")]
    out: PathBuf,
    #[command(flatten)]
    conduct: Conduct,
}

impl Arguments {
    /// The story on this broker, with the worker's usual client.
    fn request(&self) -> Request {
        let broker = BrokerKind::from(self.broker);
        Request {
            sets: self.set.iter().cloned().collect(),
            overrides: self.pins.clone(),
            filters: vec![format!("broker({broker})")],
            ..Request::default()
        }
    }
}

/// Sweeps a worker on a broker.
pub async fn sweep(arguments: Arguments, command: Vec<String>) -> u8 {
    let request = arguments.request();
    let Arguments { worker, suite, pattern, cut, filter: filters, out, conduct, .. } = arguments;
    let pins = pins_above(&suite);
    let paths: Vec<&Path> = std::iter::once(suite.as_path()).chain(pins.as_deref()).collect();
    let mut loaded = select::load(&paths, &worker);
    if let Some(pattern) = &pattern {
        dress(&mut loaded, pattern);
    }
    let selected = match select::select_from(&loaded, &worker, request) {
        Ok(selected) => selected,
        Err(problems) => return select::report(&problems),
    };
    let (first, swept) = match crash::recording(&selected.plan) {
        Ok(prepared) => prepared,
        Err(why) => {
            output::message(&why);
            return exit::USAGE;
        }
    };
    let how = if cut { How::Cut } else { How::Kill };
    let sweep = Sweep { told: selected.plan, first, swept, how, filters, out: out.clone() };
    let selected = Selected { plan: sweep.first.clone(), manifests: selected.manifests };
    let plan_sha256 = Arc::<OnceLock<String>>::default();
    let written = Arc::clone(&plan_sha256);
    let next = Box::new(move || sweep.go_on(&written));
    run_selected(&conduct.manner(out), command, &selected, Some(Growth { next, plan_sha256 })).await
}

/// The versions that a suite is run on: its own folder has them, or one above.
fn pins_above(suite: &Path) -> Option<PathBuf> {
    let suite = suite.canonicalize().ok()?;
    suite.ancestors().map(|folder| folder.join("pins.yaml")).find(|pins| pins.is_file())
}

/// Gives the workers that a fault strikes another pattern; a control that is nothing else is left
/// out.
fn dress(loaded: &mut Loaded, pattern: &str) {
    let scenarios = loaded.suites.iter_mut().flat_map(|read| &mut read.file.scenarios);
    for scenario in scenarios {
        let scenario = &mut scenario.value;
        let struck = scenario.faults.iter().filter_map(|fault| fault.value.awaited());
        for name in struck {
            if let Some(worker) = scenario.workers.get_mut(name) {
                worker.value.pattern = Some(pattern.to_owned());
            }
        }
        let story = Story::of(scenario);
        scenario.controls.retain(|control| story.clone().with(&control.value.change) != story);
    }
}

/// What is left to do when the exchange is recorded.
struct Sweep {
    /// The story as the suite tells it.
    told: Plan,
    /// The part of the run that records.
    first: Plan,
    swept: Swept,
    how: How,
    filters: Vec<String>,
    out: PathBuf,
}

impl Sweep {
    /// Plans a unit for each moment, writes the whole plan down, and gives the units that are new.
    fn go_on(self, written: &OnceLock<String>) -> Result<Vec<Unit>, EnvError> {
        let error = |why: String| EnvError::new("cannot plan the crash-point sweep", why);
        let Swept { recording, event, worker, .. } = &self.swept;
        let unit = self.first.units.iter().find(|unit| unit.id == *recording);
        let path = history_path(recording, unit.map_or(0, |unit| unit.workload.events));
        let history = History::read(&self.out.join(&path));
        // The cell is about the recording until now: it says what went wrong.
        let Ok(history) = history else { return Ok(Vec::new()) };
        if history.events().any(|own| matches!(own, Event::Trouble { .. })) {
            return Ok(Vec::new());
        }
        let ordinal = (*event as usize).saturating_sub(1);
        let planned = history.planned().nth(ordinal).map(|planned| planned.event.clone());
        let turns = crash::exchange(&history, &planned.unwrap_or_default());
        if turns.is_empty() {
            let why = format!("no frame of `{worker}` refers to event {event}");
            return Err(error(format!("{why}: see {path}")));
        }
        let whole = crash::spread(&self.told, &self.first, &self.swept, &turns, self.how);
        let taken = plan::taken(&whole, &self.filters).map_err(|problems| {
            let problems: Vec<String> = problems.iter().map(|p| p.rendered.to_string()).collect();
            error(problems.join("\n"))
        })?;
        let whole = whole.only(&taken);
        let hash = evidence::write(&self.out, evidence::PLAN, &whole);
        let _ = written.set(hash.map_err(|e| error(e.to_string()))?);
        let is_new = |unit: &&Unit| self.first.units.iter().all(|first| first.id != unit.id);
        Ok(whole.units.iter().filter(is_new).cloned().collect())
    }
}
