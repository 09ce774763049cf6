//! `ackproof chaos --vary`: runs generated scripts, compares two versions if asked, and shrinks the
//! violations. The modules that choose seeds, repetitions and candidates are pure.

mod activity;
mod broker_options;
mod budget;
mod case;
mod client_config;
mod cohort_schedule;
mod compare;
mod cost;
mod coverage;
#[cfg(test)]
mod exclusions;
mod explore;
mod findings;
mod generate;
mod guidance;
mod minimize;
mod program;
mod random;
mod resolve;
mod results;
mod runner;
mod seeds;
mod shipped;
mod shrink;
mod significance;
mod space;
mod summary;
mod swarm;
mod symptom;
mod target;
mod throttle;
mod traits;
mod world;

use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use self::budget::Budget;
use self::compare::Test;
use self::coverage::COVERAGE_FILE;
use self::explore::{Exploration, Explorer};
use self::findings::Investigator;
pub(crate) use self::resolve::broker_of_pin;
use self::results::RunResult;
use self::runner::TrialRunner;
pub(crate) use self::seeds::Shard;
use self::shipped::ShippedScenario;
use self::space::Space;
use self::summary::Summary;
use self::target::{Target, UPGRADE_FILE};
use crate::commands::error::{Error, render_problems};
use crate::commands::generated::{self, Workspace, WriteError};
use crate::commands::planning::worker_dirs::WorkerManifests;
use crate::commands::run_command::RunCommand;
use crate::commands::runner::interrupt::is_interrupted;
use crate::commands::stderr;
use crate::names::BrokerKind;
use crate::reports::{self, JUNIT_FILE};

pub(crate) struct VaryRequest {
    pub(crate) broker: BrokerKind,
    /// The reference version, as `NAME=VERSION`.
    pub(crate) against: Option<String>,
    /// With `search_for` or `budget`, a single seed is the first of a timed search.
    pub(crate) seeds: BTreeSet<u64>,
    pub(crate) search_for: Option<Duration>,
    /// For the whole command.
    pub(crate) budget: Option<Duration>,
    pub(crate) shard: Shard,
    /// A file with the client options that every seed has.
    pub(crate) client_config: Option<PathBuf>,
    /// For each violation. `None` turns shrinking off.
    pub(crate) shrink_for: Option<Duration>,
    pub(crate) replays: NonZeroU32,
    pub(crate) workspace: Workspace,
}

impl VaryRequest {
    /// `None` if the seeds are listed.
    fn first_timed_seed(&self) -> Option<u64> {
        let is_timed = self.search_for.or(self.budget).is_some() && self.seeds.len() == 1;
        self.seeds.first().copied().filter(|_| is_timed)
    }

    /// The shard's listed seeds, or its first seed in a timed search.
    fn first_seeds(&self) -> Vec<u64> {
        match self.first_timed_seed() {
            Some(first) => seeds::counting_from(first, self.shard).take(1).collect(),
            None => self.seeds.iter().copied().filter(|seed| self.shard.has(*seed)).collect(),
        }
    }
}

pub(crate) struct Search<'a> {
    request: &'a VaryRequest,
    target: Target,
    space: Space,
    budget: Option<Budget>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(
        request: &'a VaryRequest,
        manifests: &WorkerManifests,
    ) -> Result<Self, Error> {
        let budget = request.budget.map(|total| Budget {
            started: Instant::now(),
            total,
            shrink_for: request.shrink_for.unwrap_or_default(),
            has_reference: request.against.is_some(),
        });
        let (target, space) = resolve::resolve(request, manifests)?;
        Ok(Self { request, target, space, budget })
    }

    /// The suite of the listed seeds, validated but not saved.
    pub(crate) fn preview(&self) -> Result<String, Error> {
        let cases = generate::cases(&self.space, &self.request.first_seeds());
        for (id, case) in &cases {
            self.target.subject.plan(id, case)?;
        }
        Ok(case::suite(&cases))
    }

    pub(crate) async fn run(&self) -> Result<Summary, Error> {
        let first_seeds = self.request.first_seeds();
        if first_seeds.is_empty() {
            return Err(Error::usage("this --shard has no seed: use fewer shards"));
        }
        let _lock = self.target.workspace.lock()?;
        self.prepare_directory(&first_seeds).map_err(Error::usage)?;
        self.announce();
        let started = TrialRunner::start(&self.target, self.budget.map(Budget::end)).await;
        let runner = started.map_err(|error| self.explain_failed_start(error))?;
        let shipped = &self.shipped_scenarios();

        let found = Explorer::new(self, &runner, shipped).run().await;
        let investigator =
            Investigator { search: self, runner: &runner, records: &found.records, shipped };
        let findings = investigator.investigate().await;
        let summary = Summary::new(self, &found, findings, shipped.len());
        self.write_reports(&summary, &found, shipped);
        runner.session.finish(self.budget.map(Budget::clean_up_end)).await;
        Ok(summary)
    }

    fn prepare_directory(&self, first_seeds: &[u64]) -> Result<(), WriteError> {
        let dir = &self.target.workspace.dir;
        let suite = case::suite(&generate::cases(&self.space, first_seeds));
        self.target.workspace.save("chaos", &suite)?;
        if let Some(upgrade) = &self.target.subject.upgrade {
            generated::write_file(&dir.join(UPGRADE_FILE), "chaos", upgrade)?;
        }
        // An earlier table must not outlive a search that ends without one.
        let _ = fs::remove_file(dir.join(COVERAGE_FILE));
        Ok(())
    }

    fn announce(&self) {
        let VaryRequest { search_for, budget, .. } = self.request;
        let mut parts = vec![format!("testing {}", self.target.subject.label)];
        parts.extend(self.target.reference.as_ref().map(|side| format!("against {}", side.label)));
        parts.extend(search_for.map(|time| format!("for {} s", time.as_secs())));
        parts.extend(budget.map(|time| format!("within {} s", time.as_secs())));
        self.target.note(&parts.join(", "));
    }

    fn explain_failed_start(&self, error: Error) -> Error {
        if is_interrupted() {
            Error::Interrupted
        } else if self.budget.is_some_and(|budget| Instant::now() >= budget.end()) {
            let message = "the time ran out before the workers were built: raise --budget";
            Error::Inconclusive(message.to_owned())
        } else {
            error
        }
    }

    /// They have their own client options, so they say little about the user's.
    fn shipped_scenarios(&self) -> Vec<ShippedScenario> {
        let VaryRequest { broker, against, budget, shard, client_config, .. } = self.request;
        let is_timed = budget.is_some() && self.request.first_timed_seed().is_some();
        if !is_timed || against.is_none() || client_config.is_some() {
            return Vec::new();
        }
        shipped::select(&self.target, *broker, *shard).unwrap_or_else(|problems| {
            let problems = render_problems(&problems);
            stderr::warn_once(&format!("the shipped scenarios are left out:\n{problems}"));
            Vec::new()
        })
    }

    fn write_reports(&self, summary: &Summary, found: &Exploration, shipped: &[ShippedScenario]) {
        let has_result = |id: &str| {
            let record = found.records.tests.get(&Test::Scenario(id.to_owned()));
            record.is_some_and(|record| record.first.subject.iter().any(RunResult::is_conclusive))
        };
        let ids = shipped.iter().map(|scenario| scenario.id.as_str());
        let scenarios: Vec<(&str, bool)> = ids.map(|id| (id, has_result(id))).collect();
        let coverage = found.coverage.to_table(&self.space, &scenarios);
        let dir = &self.target.workspace.dir;
        for (name, text) in [(JUNIT_FILE, summary.to_junit()), (COVERAGE_FILE, Ok(coverage))] {
            if let Err(error) = text.and_then(|text| reports::write_atomically(dir, name, &text)) {
                stderr::message(&format!("cannot write {name}: {error}"));
            }
        }
    }

    /// The command that compares the versions on one seed.
    fn comparison_command(&self, seed: u64) -> Vec<String> {
        let VaryRequest { broker, against, client_config, .. } = self.request;
        let Workspace { workers, pins, server_configs, options, dir, .. } = &self.target.workspace;
        RunCommand::vary(workers)
            .option("--broker", [broker])
            .option("--seed", [seed])
            .servers(pins, server_configs)
            .option("--against", against)
            .option("--client-config", client_config.as_ref().map(|file| file.display()))
            .option("--dir", [dir.display()])
            .images(options.images)
            .into_words()
    }
}
