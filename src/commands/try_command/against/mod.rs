//! `try --against`: describes the old version of a service, and plans scenarios on it.

mod checkouts;
mod stages;

use std::collections::BTreeMap;
use std::path::PathBuf;

pub(super) use self::checkouts::CheckoutReader;
pub(super) use self::stages::Step;
use super::description::{REDRIVER, RELAY};
use super::error::PlanError;
use super::scenarios::upgrade::direction_of;
use super::{Behaviour, ServiceTest};
use crate::commands::generated::Workspace;
use crate::commands::generated::repository_pins::RepositoryPins;
use crate::commands::generated::scenario::{PRODUCER, Scenario};
use crate::commands::planning::{RunnablePlan, pin};
use crate::commands::runner::options::OnFailure;
use crate::plan::trial::{FAULT_FREE, Renewed, Trial};
use crate::plan::{Cell, Plan, Unit};
use crate::reports::service::comparison::needs_both_versions;
use crate::servers::effects::postgres::migrations::paths_in;
use crate::suite::definition::deployment::Deployment;
use crate::suite::definition::program::ServiceSpec;

/// How the old version differs from the service under test. Both get the same messages.
#[derive(Debug, Clone, Default)]
pub(crate) struct OldVersion {
    /// The values of `--against`.
    pub values: Vec<String>,
    /// The pins file of its checkout. Without one, it has that of the new version.
    pub repository_pins: Option<RepositoryPins>,
    pub pins: Vec<String>,
    pub server_configs: Vec<String>,
    pub checkout: Option<Checkout>,
    pub image: Option<String>,
    /// The path of a cluster file.
    pub cluster: Option<String>,
    /// The tables and columns that are meant to differ.
    pub accepted: Vec<String>,
}

/// The settings that another checkout has for its programs. Paths are relative to it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Checkout {
    pub directory: PathBuf,
    /// The commands of the service, its migration, redriver, relay and producer.
    pub commands: [Vec<String>; 5],
    pub env: BTreeMap<String, String>,
    pub schema: Option<String>,
    pub image: Option<String>,
    pub compose_files: Vec<String>,
}

impl Checkout {
    fn path_of(&self, file: &str) -> String {
        self.directory.join(file).display().to_string()
    }

    fn apply_to(&self, service: &mut ServiceSpec, worker: &str, is_entry: bool) {
        let [command, migrate, redriver, relay, producer] = &self.commands;
        if is_entry {
            service.command.clone_from(command);
            service.migrate.clone_from(migrate);
            let files = self.schema.iter().flat_map(|list| paths_in(&self.directory, list));
            service.schema = Vec::from_iter(files.map(|file| self.path_of(file))).join(",");
        }
        for (name, command) in [(REDRIVER, redriver), (RELAY, relay), (PRODUCER, producer)] {
            // A scenario can have a second and a third producer.
            if !is_entry && worker.ends_with(name) && !command.is_empty() {
                service.command.clone_from(command);
            }
        }
        service.directory = Some(self.directory.display().to_string());
        service.env.clone_from(&self.env);
        service.image.clone_from(&self.image);
        if let Some(compose) = &mut service.compose {
            compose.files = self.compose_files.iter().map(|file| self.path_of(file)).collect();
        }
    }
}

impl OldVersion {
    /// False if only the servers differ.
    pub(super) fn has_own_code(&self) -> bool {
        self.checkout.is_some() || self.image.is_some()
    }

    fn apply_to(&self, scenario: &mut Scenario, entry: &str) {
        for (worker, spec) in &mut scenario.workers {
            let Some(program) = &mut spec.program else { continue };
            if let Some(checkout) = &self.checkout {
                checkout.apply_to(program, worker, *worker == entry);
            }
            match (&self.image, &mut program.compose) {
                (None, _) => {}
                (Some(image), None) => program.image = Some(image.clone()),
                (Some(_), Some(_)) if *worker != entry => {}
                (Some(image), Some(compose)) => compose.image = Some(image.clone()),
            }
        }
    }
}

impl ServiceTest {
    /// A failure must not end a comparison, because the old version may have it too. The quick
    /// scenarios are therefore compared first, and a regression among them ends the run.
    pub(super) fn replace_fail_fast_with_rounds(&mut self) {
        let on_failure = &mut self.workspace.options.on_failure;
        if self.service.old_version.is_some() && *on_failure == OnFailure::StartNoMore {
            *on_failure = OnFailure::GoOn;
            self.selection.is_first_round =
                self.selection.only.is_empty() && !self.selection.is_quick;
        }
    }

    /// The old version's cluster or broker version replaces either of the new one.
    fn workspace_of(&self, old: &OldVersion) -> Result<Workspace, PlanError> {
        let mut workspace = Workspace {
            pins: old.pins.clone(),
            server_configs: old.server_configs.clone(),
            ..self.workspace.clone()
        };
        if old.repository_pins.is_some() {
            workspace.repository_pins.clone_from(&old.repository_pins);
        }
        let broker = self.service.broker;
        let is_of_broker = |pin: &String| pin::is_of_broker(pin, broker);
        if let Some(path) = &old.cluster {
            workspace.pins.retain(|pin| !is_of_broker(pin));
            return workspace.with_cluster(Some(path), broker).map_err(PlanError::setup);
        }
        if old.pins.iter().any(is_of_broker) {
            workspace.cluster = None;
        }
        Ok(workspace)
    }

    /// Plans these scenarios on the old version, after the one without a fault.
    fn plan_on_old(
        &self,
        old: &OldVersion,
        wanted: &[Scenario],
    ) -> Result<RunnablePlan, PlanError> {
        let fault_free = self.scenarios(&Behaviour::typical(&self.service)).fault_free();
        let mut scenarios = [&[fault_free], wanted].concat();
        for scenario in &mut scenarios {
            old.apply_to(scenario, self.service.entry);
        }
        let workspace = self.workspace_of(old)?;
        let planned = self.plan_unsaved(&workspace, &scenarios);
        let RunnablePlan { plan, manifests } =
            planned.map_err(|error| PlanError::OldVersion(Box::new(error)))?;
        Ok(RunnablePlan { plan: plan.into_trial(Trial::Old, Renewed::AllUnits), manifests })
    }

    /// The first stage, which shows that the old version works, and discovers its names.
    pub(super) fn plan_old_fault_free(&self, old: &OldVersion) -> Result<RunnablePlan, PlanError> {
        let mut runnable = self.plan_on_old(old, &[])?;
        super::discovery::mark_first_runs(&mut runnable.plan);
        Ok(runnable)
    }

    /// Plans the scenarios, and gives those that need the old version its program or its runs.
    pub(super) fn plan_with_old(
        &self,
        old: &OldVersion,
        scenarios: &[Scenario],
    ) -> Result<RunnablePlan, PlanError> {
        let mut runnable = self.plan_unsaved(&self.workspace, scenarios)?;
        let mut mixed = scenarios.to_vec();
        mixed.retain(|scenario| needs_both_versions(&scenario.id));
        let old_plan = self.plan_on_old(old, &mixed)?.plan;
        let Plan { cells, units, .. } = &mut runnable.plan;
        for cell in cells.iter_mut().filter(|cell| cell.name() != FAULT_FREE) {
            let old_cell = old_plan.cell_of_trial(Trial::Old, cell.name());
            let old_subject = old_cell.and_then(|old_cell| old_plan.unit(&old_cell.subject));
            let subject = units.iter_mut().find(|unit| unit.id == cell.subject);
            if let (Some(old_trial), Some(subject)) = (old_cell.zip(old_subject), subject) {
                self.link(cell, subject, old_trial);
                subject.update_state_check(|spec| {
                    spec.ignore.extend_from_slice(&old.accepted);
                    spec.accepted.clone_from(&old.accepted);
                });
            }
        }
        runnable.plan.absorb(Plan { cells: Vec::new(), ..old_plan });
        Ok(runnable)
    }

    fn link(&self, cell: &mut Cell, subject: &mut Unit, (old_cell, old_subject): (&Cell, &Unit)) {
        let entry = self.service.entry;
        if let Some(direction) = direction_of(cell.name()) {
            let old_worker = old_subject.workers.get(entry);
            let old = old_worker.and_then(|worker| worker.program.clone()).map(Box::new);
            let worker = subject.workers.get_mut(entry);
            if let Some(service) = worker.and_then(|worker| worker.program.as_mut()) {
                service.deployment = Some(Deployment { direction, old });
            }
        } else if let Some(old_spec) = old_subject.state_check() {
            cell.baseline.clone_from(&old_cell.baseline);
            cell.reference_kind = old_cell.reference_kind;
            cell.controls.clone_from(&old_cell.controls);
            subject.update_state_check(|spec| {
                spec.references.clone_from(&old_spec.references);
                spec.burst.clone_from(&old_spec.burst);
            });
        }
    }
}
