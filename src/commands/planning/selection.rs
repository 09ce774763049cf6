//! Plans the cells that the user selects for `run`, `plan`, `images` or `bisect`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::cluster::{ExistingCluster, Reason};
use super::defaults::{DEFAULT_SET, Suites};
use super::unused_pins::SetOrigin;
use super::{RunnablePlan, followed_pins, server_config, unused_pins};
use crate::commands::error::Error;
use crate::commands::run_command::RunCommand;
use crate::plan::{Request, SubjectMode};
use crate::suite::Problem;

#[derive(Debug, Clone)]
pub(crate) struct Selection {
    /// Suite files and directories. Empty selects the default suites.
    pub(crate) paths: Vec<PathBuf>,
    pub(crate) workers: Option<PathBuf>,
    /// The file that describes an existing cluster.
    pub(crate) cluster: Option<String>,
    pub(crate) request: Request,
}

impl Selection {
    pub(crate) fn load_suites(&self) -> Suites {
        let mut suites =
            Suites::load_for(Some(&self.request), &self.paths, self.workers.as_deref());
        let request = self.request_for(&suites);
        followed_pins::resolve_for(&mut suites.loaded, &request);
        suites
    }

    /// The plan, and the path of its `pins.lock`.
    pub(crate) fn load_and_plan(&self) -> Result<(RunnablePlan, PathBuf), Vec<Problem>> {
        let suites = self.load_suites();
        Ok((self.plan(&suites)?, suites.lock_file()))
    }

    /// Like [`Self::load_and_plan`], but an existing cluster is asked for its features.
    pub(crate) async fn plan_for_run(&self) -> Result<(RunnablePlan, PathBuf), Error> {
        let Some(path) = &self.cluster else { return Ok(self.load_and_plan()?) };
        let suites = self.load_suites();
        let cluster = ExistingCluster::read(path).map_err(Vec::from)?;
        let mut request = self.request_for(&suites);
        request.asks_cluster_for_features = true;
        let mut runnable = self.plan_with_version_of(&cluster, &suites, request)?;
        runnable.plan = cluster.mark_missing_features(runnable.plan).await?;
        let runnable = restrict(&cluster, runnable)?;
        self.check_pins(&suites, &runnable)?;
        Ok((runnable, suites.lock_file()))
    }

    pub(crate) fn plan(&self, suites: &Suites) -> Result<RunnablePlan, Vec<Problem>> {
        let runnable = self.plan_unchecked(suites)?;
        self.check_pins(suites, &runnable)?;
        Ok(runnable)
    }

    /// Reports the pins and configuration files that the final plan does not use.
    pub(crate) fn check_pins(
        &self,
        suites: &Suites,
        runnable: &RunnablePlan,
    ) -> Result<(), Vec<Problem>> {
        server_config::check_selection(&self.request, &runnable.plan)?;
        let origin =
            if self.request.clients.is_empty() { SetOrigin::Default } else { SetOrigin::User };
        unused_pins::check(&suites.loaded, &self.request_for(suites), runnable, origin)
    }

    /// The request, with the client set `current` unless the user has chosen another.
    fn request_for(&self, suites: &Suites) -> Request {
        let mut request = self.request.clone();
        let mut pins_files = suites.loaded.pins.iter().map(|read| &read.file);
        let has_default = pins_files.any(|pins| pins.clients.contains_key(DEFAULT_SET));
        if request.clients.is_empty() && has_default {
            request.clients.push(DEFAULT_SET.to_owned());
        }
        request
    }

    /// For callers that narrow the plan further, and then call [`Self::check_pins`].
    pub(crate) fn plan_unchecked(&self, suites: &Suites) -> Result<RunnablePlan, Vec<Problem>> {
        let request = self.request_for(suites);
        let Some(path) = &self.cluster else {
            return suites.plan(self.workers.as_deref(), &request);
        };
        let cluster = ExistingCluster::read(path)?;
        restrict(&cluster, self.plan_with_version_of(&cluster, suites, request)?)
    }

    fn plan_with_version_of(
        &self,
        cluster: &ExistingCluster,
        suites: &Suites,
        mut request: Request,
    ) -> Result<RunnablePlan, Vec<Problem>> {
        cluster.check_pins(&request.overrides)?;
        request.overrides.push(cluster.pin());
        suites.plan(self.workers.as_deref(), &request)
    }

    /// The command that runs only these cells of the selection.
    pub(crate) fn run_command(&self, cells: &BTreeSet<String>) -> RunCommand {
        let request = &self.request;
        RunCommand::new(&self.paths, self.workers.as_deref())
            .option("--profile", &request.profile)
            .option("--set", &request.sets)
            .option("--clients", &request.clients)
            .option("--producer", &request.producer)
            .servers(&request.overrides, &request.server_configs)
            .option("--cluster", &self.cluster)
            .option("--seed", [request.seed])
            .option("--repeat", [request.repeat])
            .option("--filter", cells.iter().map(|id| format!("id({id})")))
            .flag("--only-controls", request.subjects == SubjectMode::OnlyControls)
    }
}

/// Restricts the plan to what the cluster can run.
fn restrict(
    cluster: &ExistingCluster,
    mut runnable: RunnablePlan,
) -> Result<RunnablePlan, Vec<Problem>> {
    runnable.plan = cluster.restrict(runnable.plan);
    if runnable.plan.cells.is_empty() {
        return Err(cluster.refuse(Reason::NoCell(cluster.broker)).into());
    }
    Ok(runnable)
}
