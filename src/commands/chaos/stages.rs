//! Plans the stages of `chaos` for a service: its fault-free runs until they show no new names, and
//! then the seeds.

use super::ChaosTest;
use super::suite::Subject;
use crate::commands::error::{Error, render_problems};
use crate::commands::generated::traffic::{Property, is_key_shared};
use crate::commands::runner::serial_runs::SerialRunPlanner;
use crate::commands::runner::stages::FinishedStages;
use crate::commands::stderr;
use crate::commands::try_command::PlanError;
use crate::commands::try_command::discovery::{Discovery, Repeat, mark_first_runs};
use crate::plan::Plan;
use crate::suite::Problem;

#[derive(Debug, thiserror::Error)]
pub(super) enum StageError {
    #[error(transparent)]
    Discovery(#[from] PlanError),
    #[error("{}", render_problems(.0))]
    InvalidSuite(Vec<Problem>),
    /// The cause has been printed.
    #[error("the suite was not saved")]
    NotSaved,
}

pub(super) struct ServiceStages {
    pub test: ChaosTest,
    pub discovery: Discovery,
    /// The latest plan, including the units that have not started.
    pub plan: Plan,
    pub serial_runs: SerialRunPlanner,
}

impl ServiceStages {
    /// The plan of the whole run, or `None` at its end.
    pub(super) fn plan_next(
        &mut self,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, StageError> {
        let Subject::Service(service) = &mut self.test.suite.subject else { return Ok(None) };
        let has_ended = |plan: &Plan| plan.units.iter().all(|unit| finished.has_unit(&unit.id));
        if finished.plan.units.iter().all(|unit| unit.is_reference()) {
            let mut histories =
                finished.plan.units.iter().filter_map(|unit| finished.global_history(unit));
            let traffic = &mut self.test.suite.traffic;
            let has_mixed_keys =
                traffic.has(Property::Batches) && histories.any(|history| is_key_shared(&history));
            if has_mixed_keys {
                traffic.remove(Property::Batches);
                stderr::warn_once(
                    "`--traffic batches` is left out: a Key_Shared subscription needs batches by \
                     key, which the producer cannot send",
                );
            }
            if self.discovery.after_fault_free_runs(finished, service)? {
                self.plan = self.plan_again()?;
                mark_first_runs(&mut self.plan);
            } else if has_mixed_keys {
                self.plan = self.plan_again()?;
            } else if !self.add_serial_runs(finished) && finished.fails_without_faults(&self.plan) {
                return Ok(None);
            }
        } else if has_ended(&self.plan) && self.discovery.after_faults(finished, service)? {
            let plan = self.plan_again()?;
            let plan = self.discovery.keep_finished_cells(plan, finished, Repeat::Disturbed);
            self.plan = finished.extended_by(plan);
        }
        let is_complete = has_ended(&self.plan) && !self.add_serial_runs(finished);
        Ok(if is_complete { finished.repeat_bursts() } else { Some(self.plan.clone()) })
    }

    /// Returns whether a failure needs any.
    fn add_serial_runs(&mut self, finished: &FinishedStages) -> bool {
        let mut plan = finished.extended_by(self.plan.clone());
        let has_grown = self.serial_runs.extend(&mut plan, finished);
        if has_grown {
            self.plan = plan;
        }
        has_grown
    }

    fn plan_again(&self) -> Result<Plan, StageError> {
        match self.test.save_and_plan() {
            Ok((runnable, _)) => Ok(runnable.plan),
            Err(Error::Problems(problems)) => Err(StageError::InvalidSuite(problems)),
            Err(error) => {
                error.print();
                Err(StageError::NotSaved)
            }
        }
    }
}
