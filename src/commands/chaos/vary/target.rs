//! The versions that a search tests, with the plans and `ackproof run` commands for each.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

use super::case::{self, Case};
use super::results::Version;
use crate::checks::spec::script::Action;
use crate::commands::generated::Workspace;
use crate::commands::planning::RunnablePlan;
use crate::commands::planning::generated::Planner;
use crate::commands::run_command::RunCommand;
use crate::commands::stderr;
use crate::plan::{Plan, Request};
use crate::suite::Problem;

pub(super) const UPGRADE_FILE: &str = "upgrade.yaml";

/// The subject or the reference.
pub(super) struct Side {
    /// Such as `kafka-clients 4.3.1 on kafka 4.1.2`.
    pub(super) label: String,
    /// The pins and the configuration files of its servers and its client.
    pub(super) request: Request,
    pub(super) server_pin: String,
    /// The name of its worker's manifest.
    pub(super) worker: String,
    /// The plan of one scenario, which tells what to build.
    pub(super) sample: RunnablePlan,
    pub(super) planner: Planner,
    /// The content of [`UPGRADE_FILE`], if a rolling restart upgrades from the reference's broker.
    pub(super) upgrade: Option<String>,
}

impl Side {
    fn upgrade_for(&self, case: &Case) -> Option<&str> {
        let rolls = case.steps.iter().any(|step| step.action == Action::RollBrokers);
        self.upgrade.as_deref().filter(|_| rolls)
    }

    /// A plan with one cell, even if the user's pins have several sets.
    pub(super) fn plan(&self, id: &str, case: &Case) -> Result<Plan, Vec<Problem>> {
        let suite = case::suite(&[(id.to_owned(), case.clone())]);
        let mut files = vec![("chaos.yaml", suite.as_str())];
        files.extend(self.upgrade_for(case).map(|text| (UPGRADE_FILE, text)));
        let plan = self.planner.plan(&files)?;
        let first = plan.cells.iter().take(1).map(|cell| cell.id.clone()).collect();
        Ok(plan.keep_cells(&first))
    }
}

pub(super) struct Target {
    pub(super) workspace: Workspace,
    pub(super) subject: Side,
    pub(super) reference: Option<Side>,
}

impl Target {
    pub(super) fn versions(&self) -> &'static [Version] {
        match self.reference {
            Some(_) => &[Version::Subject, Version::Reference],
            None => &[Version::Subject],
        }
    }

    /// `version` is one of [`Self::versions`].
    pub(super) fn side(&self, version: Version) -> &Side {
        self.reference.as_ref().filter(|_| version == Version::Reference).unwrap_or(&self.subject)
    }

    /// The command for a case that is saved in `file`.
    pub(super) fn suite_command(
        &self,
        version: Version,
        file: &Path,
        case: &Case,
        repeat: NonZeroU32,
    ) -> Vec<String> {
        let mut paths = vec![file.to_owned(), self.workspace.pins_file()];
        if self.side(version).upgrade_for(case).is_some() {
            paths.push(self.workspace.dir.join(UPGRADE_FILE));
        }
        self.run_command(version, &paths, repeat).into_words()
    }

    /// With pins as its only file, `run` uses the shipped suites.
    pub(super) fn shipped_command(
        &self,
        version: Version,
        cell: &str,
        repeat: NonZeroU32,
    ) -> Vec<String> {
        let command = self.run_command(version, &[self.workspace.pins_file()], repeat);
        // Repetitions add their number to the id.
        command.option("--filter", [format!("id({cell}*)")]).into_words()
    }

    fn run_command(&self, version: Version, paths: &[PathBuf], repeat: NonZeroU32) -> RunCommand {
        let request = Request { repeat, ..self.side(version).request.clone() };
        self.workspace.run_command(paths, &request)
    }

    /// Prints progress, which can quote a client's error.
    pub(super) fn note(&self, text: &str) {
        stderr::progress(&self.workspace.options, text);
    }
}
