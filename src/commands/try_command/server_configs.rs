//! Checks the files of `--server-config` before `try` lists or runs anything.

use super::ServiceTest;
use super::error::PlanError;
use crate::commands::planning::server_config;

impl ServiceTest {
    /// Fails if a file is invalid, or if neither the service nor its old version uses it.
    pub(crate) fn check_server_configs(&self) -> Result<(), PlanError> {
        let files = &self.workspace.server_configs;
        if files.is_empty() {
            return Ok(());
        }
        let new = self.plan_unsaved(&self.workspace, &self.draft_scenarios()?)?;
        let old_version = self.service.old_version.as_ref();
        let old = old_version.map(|old| self.plan_old_fault_free(old)).transpose()?;
        let plans = Vec::from_iter(old.iter().chain([&new]).map(|runnable| &runnable.plan));
        server_config::check_used(files, &plans).map_err(PlanError::first_of)
    }
}
