//! `ackproof try`: crash-tests an unmodified service in two stages. The first runs the service
//! twice without faults. The second runs the scenarios that follow from the recorded traffic.

mod coverage;
pub(crate) mod description;
pub(crate) mod samples;
mod scenarios;
pub(crate) mod state_changes;
mod traffic;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use self::description::Service;
use self::scenarios::{Scenarios, without_topic};
use self::traffic::Traffic;
use super::Error;
use super::generated::scenario::Scenario;
use super::generated::{self, Workspace, yaml};
use super::pipeline::second_stage::FirstStage;
use super::pipeline::{FinishedRun, Pipeline};
use super::planning::{self, RunnablePlan};
use super::run_command::RunCommand;
use crate::checks::FindingResult;
use crate::evidence::History;
use crate::names::setting_names::SettingNames;
use crate::plan::{Cell, Plan};

const FAULT_FREE: &str = "try/fault-free";

#[derive(Debug, Clone)]
pub(crate) struct ServiceTest {
    pub(crate) service: Service,
    /// `--only`: prefixes of the scenarios to run. Empty runs all of them.
    pub(crate) only: Vec<String>,
    pub(crate) workspace: Workspace,
}

pub(crate) struct ServiceResults {
    pub(crate) run: FinishedRun,
    /// What the scenarios did not cover. `None` if the run ended after its first stage.
    pub(crate) untested: Option<Vec<String>>,
}

impl ServiceTest {
    pub(crate) async fn run(&self) -> Result<ServiceResults, Error> {
        let _lock = self.workspace.lock()?;
        let draft = self.plan_draft().map_err(Error::Usage)?;
        let fault_free = fault_free_stage(draft).map_err(Error::Usage)?;

        let test = self.clone();
        let observed = Arc::new(OnceLock::<Traffic>::new());
        let shared = Arc::clone(&observed);
        let run = Pipeline::new(&fault_free, &self.workspace.options, self.run_command())
            .with_second_stage("cannot plan the scenarios", move |first_stage| {
                let units = first_stage.plan.units.iter();
                let histories: Vec<History> =
                    units.filter_map(|unit| first_stage.history(unit)).collect();
                let Some(traffic) = test.observe_traffic(&histories) else { return Ok(None) };
                let traffic = shared.get_or_init(|| traffic);
                test.plan_both_stages(first_stage, traffic).map(Some)
            })
            .run()
            .await?;

        let untested = observed
            .get()
            .map(|traffic| coverage::untested(&self.scenarios(traffic), &run.report.cells));
        Ok(ServiceResults { run, untested })
    }

    /// The id and title of each selected scenario, for typical traffic.
    pub(crate) fn list(&self) -> Result<Vec<(String, String)>, String> {
        let mut scenarios = self.draft_scenarios()?;
        scenarios.retain(|scenario| self.selects(&scenario.id));
        let entry = |scenario: Scenario| (scenario.id, scenario.title.unwrap_or_default());
        Ok(scenarios.into_iter().map(entry).collect())
    }

    fn selects(&self, scenario_id: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|name| scenario_id.starts_with(name))
    }

    fn scenarios<'a>(&'a self, traffic: &'a Traffic) -> Scenarios<'a> {
        Scenarios { service: &self.service, traffic }
    }

    /// Saves and plans the suite for typical traffic. This finds mistakes before any server starts,
    /// and leaves the user a suite even if the fault-free runs fail.
    pub(crate) fn plan_draft(&self) -> Result<RunnablePlan, String> {
        let mut scenarios = self.draft_scenarios()?;
        // If the run ends after its first stage, its only cell is reproduced from this scenario.
        scenarios.push(self.scenarios(&Traffic::TYPICAL).fault_free());
        self.save_and_plan(&scenarios)
    }

    /// Saves and plans the suite for the traffic that leads to the most scenarios.
    #[cfg(test)]
    pub(crate) fn plan_largest(&self) -> Result<RunnablePlan, String> {
        let traffic = Traffic { commits: 99, statements: 99, ..Traffic::TYPICAL };
        self.save_and_plan(&self.scenarios(&traffic).all())
    }

    /// The suite that follows from these fault-free runs.
    #[cfg(test)]
    pub(crate) fn derive_suite(&self, histories: &[History]) -> Option<String> {
        let traffic = self.observe_traffic(histories)?;
        Some(yaml::suite_with_merges("try", &self.scenarios(&traffic).all()))
    }

    /// Fails if `--only` has a name that no traffic would lead to.
    fn draft_scenarios(&self) -> Result<Vec<Scenario>, String> {
        let scenarios = self.scenarios(&Traffic::TYPICAL).all();
        for name in &self.only {
            // The real traffic can add the number of a statement or commit to an id.
            let stem =
                without_topic(name).trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
            if !scenarios.iter().any(|scenario| scenario.id.starts_with(stem)) {
                return Err(format!("unknown scenario `{name}`: `--list` shows the scenarios"));
            }
        }
        Ok(scenarios)
    }

    /// `None` unless both fault-free runs finished in the same state. The fault-free cell then
    /// reports the reason.
    fn observe_traffic(&self, histories: &[History]) -> Option<Traffic> {
        let [first, second] = histories else { return None };
        let state = &self.service.state;
        let (finding, _) = state.compare(second, [first, second], true, SettingNames::FLAGS);
        (finding.result == FindingResult::Holds).then(|| Traffic::of(&self.service, histories))
    }

    /// The selected scenarios for this traffic, after the fault-free units that have already run.
    fn plan_both_stages(
        &self,
        first_stage: &FirstStage,
        traffic: &Traffic,
    ) -> Result<Plan, String> {
        let scenarios = self.scenarios(traffic).all();
        let plan = self.save_and_plan(&scenarios)?.plan;
        let is_selected = |id: &String| self.selects(id.trim_start_matches("try/"));
        let selected = plan.cells.iter().map(|cell| cell.id.clone()).filter(is_selected).collect();
        let mut plan = plan.keep_cells(&selected);
        if plan.cells.is_empty() {
            return Err(String::from("--only matches no scenario of this service"));
        }
        plan.units.retain(|unit| !first_stage.has_unit(&unit.id));
        plan.units.splice(..0, first_stage.plan.units.iter().cloned());
        Ok(plan)
    }

    /// Plans the saved file, so that `ackproof run` on that file repeats this run.
    fn save_and_plan(&self, scenarios: &[Scenario]) -> Result<RunnablePlan, String> {
        let Workspace { dir, workers, .. } = &self.workspace;
        let files = generated::write(dir, "try", &yaml::suite_with_merges("try", scenarios))?;
        self.service.save_samples()?;
        planning::plan_files(&files, workers, self.workspace.request()).map_err(|problems| {
            let first_error = problems.iter().find(|problem| problem.is_error());
            first_error.map(|problem| problem.rendered.to_string()).unwrap_or_default()
        })
    }

    /// The command that runs the saved suite. Repeating `try` would generate a new one.
    pub(crate) fn run_command(&self) -> Vec<String> {
        let Workspace { dir, workers, pins, options } = &self.workspace;
        RunCommand::new(std::slice::from_ref(dir), Some(workers.as_path()))
            .images(options.images)
            .option("--pin", pins)
            .into_words()
    }
}

/// The two fault-free units that the planner adds to the draft's first scenario. They get a cell of
/// their own, with that scenario's versions, which is the result if the run ends after this stage.
fn fault_free_stage(draft: RunnablePlan) -> Result<RunnablePlan, String> {
    let RunnablePlan { plan, manifests } = draft;
    let first_cell = plan.cells.first().ok_or("the generated suite has no cell")?;
    let (_, versions) = first_cell.id.split_once('@').unwrap_or_default();
    let cell = Cell {
        id: format!("{FAULT_FREE}@{versions}"),
        scenario: FAULT_FREE.to_owned(),
        title: String::from("The service runs without faults"),
        subject: first_cell.baseline.clone(),
        controls: Vec::new(),
        ..first_cell.clone()
    };
    let ids = BTreeSet::from([cell.id.clone()]);
    Ok(RunnablePlan { plan: Plan { cells: vec![cell], ..plan }.keep_cells(&ids), manifests })
}
