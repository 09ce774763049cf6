//! The order in which a unit's services start, and the steps with which their work ends.

use super::pipeline::{copies, start};
use super::{Service, quiescence, redrive};
use crate::host::env::EnvError;
use crate::names::Role;
use crate::run::unit::subject::{Subject, start_worker};
use crate::run::unit::waiting;
use crate::suite::definition::model::PhaseEndCondition;

impl Service<'_> {
    pub(super) async fn finish_work(&self) -> Result<(), EnvError> {
        let context = self.context;
        if context.unit.subscriptions().is_empty() {
            redrive::republish_dead_letters(context, self).await?;
            quiescence::wait_until_finished(context).await?;
        } else {
            // An event may still be in an outbox, on its way to the service that dead-letters it.
            quiescence::wait_until_finished(context).await?;
            if redrive::republish_dead_letters(context, self).await? {
                quiescence::wait_until_finished(context).await?;
            }
        }
        if copies::inject_faults(context).await? {
            quiescence::wait_until_finished(context).await?;
        }
        Ok(())
    }

    /// In a pipeline any service may create tables, or be called by another, so all start here.
    pub(super) async fn start_consumers(
        &self,
        phase: &str,
        workers: &mut Vec<String>,
    ) -> Result<(), EnvError> {
        let context = self.context;
        if !context.unit.is_pipeline() {
            return self.start_role(Role::Consumer, phase, workers).await;
        }
        for stage in start::take_stages(context, workers) {
            if context.progress().halt_reason().is_none() {
                self.start_all(phase, &stage).await?;
                start::wait_for_start_up(context, &stage).await;
            }
        }
        Ok(())
    }

    /// Starts the `workers` that have this role, removes them, and waits until they are ready.
    pub(super) async fn start_role(
        &self,
        role: Role,
        phase: &str,
        workers: &mut Vec<String>,
    ) -> Result<(), EnvError> {
        let context = self.context;
        let has_role = |name: &mut String| {
            context.unit.workers.get(name).is_some_and(|spec| spec.role == role)
        };
        let names: Vec<String> = workers.extract_if(.., has_role).collect();
        if names.is_empty() && role != Role::Consumer {
            return Ok(());
        }
        self.start_all(phase, &names).await
    }

    async fn start_all(&self, phase: &str, workers: &[String]) -> Result<(), EnvError> {
        let context = self.context;
        for name in workers {
            start_worker(context, name).await?;
        }
        if let Some(worker) = context.services().find_starting() {
            let condition = PhaseEndCondition::Assigned(worker.clone());
            let poll = || async { self.is_assigned(worker) };
            let explain = |waited| self.explain_timeout(waited);
            waiting::record_wait(context, phase, &condition, poll, explain).await;
        }
        Ok(())
    }
}
