//! `ackproof try`: crash-tests an unmodified service. It runs the service without faults, and then
//! crosses the interactions that it saw with every disruption.

pub(crate) mod against;
mod behaviour;
pub(crate) mod cli;
mod code_paths;
#[cfg(test)]
mod corpus;
mod coverage;
pub(crate) mod description;
pub(super) mod discovery;
mod error;
mod exploration;
mod follow_ups;
mod forecast;
mod habits;
mod impact;
mod last_failed;
mod long_run;
mod matrix;
mod new_version;
mod pipeline;
mod rehearsal_load;
pub(crate) mod samples;
mod scenarios;
pub(crate) mod selection;
mod server_configs;
mod server_upgrade;
mod steps;
mod successors;
mod unreached;
pub(crate) mod watch;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

use self::behaviour::Behaviour;
use self::coverage::save_matrix;
use self::description::Service;
pub(crate) use self::error::PlanError;
use self::exploration::Exploration;
use self::last_failed::LastFailed;
pub(crate) use self::matrix::glossary;
use self::scenarios::Scenarios;
use self::selection::{Choice, Entry, Selection};
pub(crate) use self::server_upgrade::UpgradeError;
use self::server_upgrade::{PATHS_FILE, ServerUpgrade};
use super::error::Error;
use super::generated::scenario::Scenario;
use super::generated::{self, Workspace, yaml};
use super::planning::{self, RunnablePlan};
use super::run_command::RunCommand;
use super::runner::options::OnFailure;
use super::runner::server_keeper::ServerKeeper;
use super::runner::{FinishedRun, Runner, guide, programs};
use super::stderr;
use crate::evidence::hashing::sha256_of;
use crate::plan::trial::{FAULT_FREE, Trial};
use crate::plan::{Cell, Plan, Unit};
use crate::reports::service::comparison::needs_both_versions;
use crate::run::execute::Shortcuts;
use crate::run::service::{compose, start_times};
use crate::suite::{Problem, read_text};

#[derive(Debug, Clone)]
pub(crate) struct ServiceTest {
    pub(crate) service: Service,
    pub(crate) selection: Selection,
    pub(crate) workspace: Workspace,
}

impl ServiceTest {
    pub(crate) async fn run(mut self, keeper: Option<&ServerKeeper>) -> Result<FinishedRun, Error> {
        let _lock = self.workspace.lock()?;
        let began = Instant::now();
        let last_failed = self.recall_failures()?;
        self.replace_fail_fast_with_rounds();
        let draft = self.plan_draft()?;
        let whole_plan = self.workspace.options.lock.is_some().then(|| draft.clone());
        let mut exploration = Exploration::new(self.clone(), &draft.plan);
        let (fault_free, forecast) = self.first_stage(draft, &last_failed)?;
        let first_part = self.first_part(&last_failed);
        let forecaster = |unfinished: &BTreeSet<String>| {
            self.forecast_during_burst(&first_part.selection, &fault_free.plan, unfinished)
        };
        exploration.last_failed = last_failed;
        let exploration = Arc::new(Mutex::new(exploration));
        let kept_servers = keeper.map(|keeper| &keeper.servers);
        let shortcuts = Shortcuts { forecast, forecaster: Some(&forecaster), kept_servers };

        let shared = Arc::clone(&exploration);
        let explored = Arc::clone(&exploration);
        let runner = Runner::new(&fault_free, &self.workspace.options, self.run_command());
        let whole_plan = whole_plan.as_ref();
        let run = Runner { guide: Some(&*exploration), shortcuts, whole_plan, ..runner }
            .with_service_facts(move || explored.lock().facts())
            .with_stages("cannot plan the scenarios", move |finished| {
                shared.lock().plan_stage(finished)
            })
            .run()
            .await?;

        save_matrix(&self.workspace.dir, &run);
        exploration.lock().remember_failures(&run.report);
        if let Some(advice) = start_times::advice(began.elapsed()) {
            stderr::progress(&self.workspace.options, &advice);
        }
        Ok(run)
    }

    /// Plans the first stage. Also returns the units that may have a head start. There are none
    /// beside an old version, because the times of both versions are compared.
    fn first_stage(
        &self,
        draft: RunnablePlan,
        last_failed: &LastFailed,
    ) -> Result<(RunnablePlan, Vec<Unit>), PlanError> {
        if let Some(old) = &self.service.old_version {
            // The runner checks only its first stage, which has none of the new version.
            planning::secrets::require_variables(&draft.plan).map_err(PlanError::setup)?;
            programs::check_plan(&draft.plan).map_err(PlanError::setup)?;
            return Ok((self.plan_old_fault_free(old)?, Vec::new()));
        }
        let mut forecast = self.first_part(last_failed).forecast(&draft.plan);
        let likely = self.likely_failures(&Behaviour::typical(&self.service));
        guide::start_early(&likely, self.workspace.options.on_failure, &draft.plan, &mut forecast);
        let plan = fault_free_stage(draft.plan)?;
        Ok((RunnablePlan { plan, manifests: draft.manifests }, forecast))
    }

    /// Selects them under `--last-failed`. Otherwise they only set the order, and need not be read.
    fn recall_failures(&mut self) -> Result<LastFailed, Error> {
        let saved = LastFailed::read(&self.workspace.dir);
        if !self.selection.is_last_failed {
            return Ok(saved.unwrap_or_default());
        }
        let last_failed = saved.map_err(|error| {
            Error::Usage(format!("cannot use --last-failed: {error}; run once without it"))
        })?;
        let (skipped, names): (Vec<String>, Vec<String>) =
            last_failed.names().into_iter().partition(|name| self.selection.skips(name));
        self.selection.only = names;
        if self.selection.only.is_empty() {
            let dir = self.workspace.dir.display();
            let failure = if skipped.is_empty() { "failure" } else { "failure outside --skip" };
            stderr::message(&format!("no {failure} is recorded in {dir}; running all scenarios"));
        }
        Ok(last_failed)
    }

    /// A full run starts with the last failures, so no other scenario gets a head start on them.
    /// Under `--fail-fast`, the same goes for the likely failures.
    fn first_part(&self, last_failed: &LastFailed) -> Self {
        let mut part = self.clone();
        if self.workspace.options.on_failure == OnFailure::StartNoMore {
            part.selection.is_quick = true;
            part.selection.is_thorough = false;
        }
        if part.selection.only.is_empty() {
            part.selection.only = last_failed.names();
            part.selection.only.retain(|name| !self.selection.skips(name));
            part.selection.is_last_failed = true;
        }
        part
    }

    /// Identifies the service's options and the pins, whatever the selection and `--dir` are.
    fn options_sha256(&self) -> String {
        let dir = &self.workspace.dir;
        let mut pins = self.workspace.request().overrides;
        pins.extend_from_slice(&self.workspace.server_configs);
        // Shards that were compared with different versions are not one run.
        pins.extend(self.service.old_version.iter().flat_map(|old| old.values.clone()));
        pins.extend(self.service.upgrade.iter().map(ServerUpgrade::paths_file));
        let mut service = self.service.clone();
        // The name of the file is a hash of the samples.
        let samples_file = service.consumer.samples_file.take().unwrap_or_default();
        let samples = samples_file.rsplit('/').next().unwrap_or_default();
        let typical = Scenarios { service: &service, behaviour: &Behaviour::typical(&service) };
        let entries = Selection::default().apply(typical.candidates());
        let suite = yaml::suite_with_merges("try", &saved_scenarios(&entries));
        let saved_pins = read_text(&dir.join("pins.yaml"), "").unwrap_or_default();
        sha256_of(format!("{suite}\n{samples}\n{saved_pins}\n{}", pins.join(",")).as_bytes())
    }

    /// Finds what [`Self::run`] would refuse, but writes and starts nothing.
    pub(crate) fn check(&self) -> Result<(), PlanError> {
        let plan = self.plan_unsaved(&self.workspace, &self.draft_scenarios()?)?.plan;
        // A job that only validates has no secrets.
        for missing in planning::secrets::missing_variables(&plan) {
            stderr::warn_once(&missing.to_string());
        }
        // The files of the programs were checked when the service was described.
        compose::stacks_of(&plan.units).map(drop).map_err(PlanError::setup)
    }

    /// The id and title of each selected scenario, for typical traffic.
    pub(crate) fn list(&self) -> Result<Vec<(String, String)>, PlanError> {
        let selected =
            self.draft_entries()?.into_iter().filter(|entry| entry.choice == Choice::Selected);
        let scenarios = selected.map(|entry| entry.candidate.scenario);
        Ok(scenarios.map(|scenario| (scenario.id, scenario.title.unwrap_or_default())).collect())
    }

    fn scenarios<'a>(&'a self, behaviour: &'a Behaviour) -> Scenarios<'a> {
        Scenarios { service: &self.service, behaviour }
    }

    fn entries(&self, behaviour: &Behaviour) -> Vec<Entry> {
        self.selection.apply(self.scenarios(behaviour).candidates())
    }

    fn likely_failures(&self, behaviour: &Behaviour) -> BTreeSet<String> {
        let entries = self.entries(behaviour);
        entries.iter().filter(|entry| entry.candidate.is_quick).map(Entry::planned_id).collect()
    }

    /// Saves and plans the suite for typical traffic. This finds mistakes before any server starts,
    /// and leaves the user a suite even if the fault-free runs fail.
    pub(crate) fn plan_draft(&self) -> Result<RunnablePlan, PlanError> {
        self.save_and_plan(&self.draft_scenarios()?)
    }

    fn draft_scenarios(&self) -> Result<Vec<Scenario>, PlanError> {
        let mut scenarios = saved_scenarios(&self.draft_entries()?);
        // If the run ends after its first stage, its only cell is reproduced from this scenario.
        scenarios.push(self.scenarios(&Behaviour::typical(&self.service)).fault_free());
        Ok(scenarios)
    }

    /// Saves and plans a suite with as many scenarios as one can have.
    #[cfg(test)]
    pub(crate) fn plan_largest(&self) -> Result<RunnablePlan, PlanError> {
        let mut behaviour = Behaviour::typical(&self.service);
        let steps = behaviour.normal.steps.clone();
        for nth in 2..=4 {
            behaviour
                .normal
                .steps
                .extend(steps.iter().map(|step| steps::Step { nth, ..step.clone() }));
        }
        let thorough = Selection { is_thorough: true, ..Selection::default() };
        self.save_and_plan(&saved_scenarios(
            &thorough.apply(self.scenarios(&behaviour).candidates()),
        ))
    }

    /// The suite that follows from the fault-free runs in the output of an earlier run.
    #[cfg(test)]
    pub(crate) fn derive_suite(&self, out: &std::path::Path) -> Option<String> {
        use crate::evidence::History;
        use crate::plan::UnitRole;
        use crate::plan::attempts::family_of;
        let history_of = |unit: &Unit| {
            let path = crate::evidence::store::find_history(out, &unit.id);
            History::read(&out.join(path)).ok()
        };
        // A plan of `try` starts with the units of its first stage.
        let plan = crate::saved::read_plan(out).ok()?;
        let family = family_of(&plan.units.first()?.id);
        let first_stage = plan.units.iter().take_while(|unit| family_of(&unit.id) == family);
        // Witness runs, and runs without a failed request, are planned after the scenarios.
        let fault_free =
            first_stage.filter(|unit| matches!(unit.role, UnitRole::Serial(_) | UnitRole::Burst));
        let histories: Vec<History> = fault_free.filter_map(history_of).collect();
        let mut exploration = Exploration::new(self.clone(), &self.plan_draft().ok()?.plan);
        exploration.test.service.aim(&histories);
        exploration.behaviour = Some(Behaviour::of(&exploration.test.service, &histories));
        exploration.observe_roles(history_of);
        let entries = exploration.test.entries(exploration.behaviour.as_ref()?);
        Some(yaml::suite_with_merges("try", &saved_scenarios(&entries)))
    }

    fn draft_entries(&self) -> Result<Vec<Entry>, PlanError> {
        let candidates = self.scenarios(&Behaviour::typical(&self.service)).candidates();
        if self.selection.validate(&candidates, &self.service).is_err() {
            // `--only` may name a scenario of an output that is yet to be discovered.
            let mut service = self.service.clone();
            service.consumer.outputs.push(String::from("output"));
            let with_output =
                Scenarios { service: &service, behaviour: &Behaviour::typical(&service) };
            self.selection.validate(&with_output.candidates(), &service)?;
        }
        Ok(self.selection.apply(candidates))
    }

    /// Plans the saved file, so that `ackproof run` on that file repeats this run.
    fn save_and_plan(&self, scenarios: &[Scenario]) -> Result<RunnablePlan, PlanError> {
        let Workspace { dir, workers, .. } = &self.workspace;
        let mut saved = scenarios.to_vec();
        saved.retain(|scenario| !needs_both_versions(&scenario.id));
        let suite = yaml::suite_with_merges("try", &saved);
        let mut files = Vec::from(self.workspace.save("try", &suite).map_err(PlanError::setup)?);
        let paths = dir.join(PATHS_FILE);
        if let Some(upgrade) = &self.service.upgrade {
            generated::write_file(&paths, "try", &upgrade.paths_file())
                .map_err(PlanError::setup)?;
            files.push(paths);
        } else {
            generated::remove_file(&paths).map_err(PlanError::setup)?;
        }
        self.service.save_samples()?;
        if let Some(old) = &self.service.old_version {
            return self.plan_with_old(old, scenarios);
        }
        let planned = planning::plan_files(&files, workers, self.workspace.request());
        on_cluster(&self.workspace, planned)
    }

    /// The command that runs the saved suite. Repeating `try` would generate a new one.
    pub(crate) fn run_command(&self) -> Vec<String> {
        let Workspace { dir, workers, pins, server_configs, cluster, options, .. } =
            &self.workspace;
        RunCommand::new(std::slice::from_ref(dir), Some(workers.as_path()))
            .images(options.images)
            .servers(pins, server_configs)
            .option("--cluster", cluster.as_ref().map(|cluster| &cluster.path))
            .option("--shard", self.selection.shard)
            .into_words()
    }

    /// The workspace can be that of an old version.
    fn plan_unsaved(
        &self,
        workspace: &Workspace,
        scenarios: &[Scenario],
    ) -> Result<RunnablePlan, PlanError> {
        let suite = yaml::suite_with_merges("try", scenarios);
        let pins_name = workspace.pins_file().display().to_string();
        let pins = workspace.pins_text().map_err(PlanError::first_of)?;
        let paths = self.service.upgrade.as_ref().map(ServerUpgrade::paths_file);
        let mut files = vec![("try.yaml", suite.as_str()), (&pins_name, &pins)];
        files.extend(paths.as_deref().map(|text| (PATHS_FILE, text)));
        let planned = planning::plan_texts(&files, &workspace.workers, workspace.request());
        on_cluster(workspace, planned)
    }
}

/// Adapts a plan to the workspace's cluster, if any. Only the first error of a suite is reported.
fn on_cluster(
    workspace: &Workspace,
    planned: Result<RunnablePlan, Vec<Problem>>,
) -> Result<RunnablePlan, PlanError> {
    let runnable = planned.map_err(PlanError::first_of)?;
    workspace.apply_cluster(runnable).map_err(PlanError::setup)
}

/// The saved suite also has the scenarios that `--only`, `--skip` and `--shard` leave out.
fn saved_scenarios(entries: &[Entry]) -> Vec<Scenario> {
    let is_saved = |entry: &&Entry| entry.choice.saves(&entry.candidate);
    entries.iter().filter(is_saved).map(|entry| entry.candidate.scenario.clone()).collect()
}

/// The fault-free units that the planner adds to the draft's first scenario. They get a cell of
/// their own, with that scenario's versions, which is the result if the run ends after this stage.
fn fault_free_stage(mut plan: Plan) -> Result<Plan, PlanError> {
    discovery::mark_first_runs(&mut plan);
    // The first scenario of an API can be the broker restart, which has no units on a cluster.
    let supported = plan.cells.first().filter(|cell| cell.unsupported.is_none());
    // The size of an upgrade's load, and its partitions, depend on what this stage shows.
    let has_load = |cell: &Cell| plan.unit(&cell.subject).and_then(Unit::load_check).is_some();
    let supported = supported.filter(|cell| !has_load(cell));
    let plain = plan.cell_of_trial(Trial::New, FAULT_FREE);
    let first_cell = supported.or(plain).ok_or(PlanError::NoCell)?;
    let mut cell = Cell {
        title: String::from("The service runs without faults"),
        subject: first_cell.baseline.clone(),
        controls: Vec::new(),
        ..first_cell.clone()
    };
    cell.move_to_trial(Trial::New, FAULT_FREE);
    Ok(Plan { cells: vec![cell], ..plan }.without_unused_units())
}
