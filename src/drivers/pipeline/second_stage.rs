//! Two-stage runs. `try` and `sweep` first record fault-free traffic, and plan their faults from
//! it. Both stages use the same servers and output directory, and are judged once, as one run.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use super::{Pipeline, output_dir};
use crate::env::EnvError;
use crate::evidence::History;
use crate::evidence::store::history_path;
use crate::plan::{Plan, Unit};
use crate::run::execute::NextStageHook;

/// Extends a run when all units of its initial plan have ended.
pub struct SecondStage {
    /// Replaces `plan.json` with the extended plan, and returns the new units.
    pub next: NextStageHook,
    /// The hash of the extended plan, once `next` has written it.
    pub plan_sha256: Arc<OnceLock<String>>,
}

/// The finished first stage of a run.
pub(crate) struct FirstStage {
    pub(crate) plan: Plan,
    out: PathBuf,
}

impl FirstStage {
    /// `None` if the unit left no readable history.
    pub(crate) fn history(&self, unit: &Unit) -> Option<History> {
        History::read(&self.out.join(history_path(&unit.id, unit.workload.events))).ok()
    }

    pub(crate) fn has_unit(&self, id: &str) -> bool {
        self.plan.units.iter().any(|unit| unit.id == id)
    }
}

impl Pipeline<'_> {
    /// Calls `plan_both_stages` after the units of this plan. It returns the plan of the whole run,
    /// or `None` to end the run there. Its errors are reported under `error_context`.
    pub(crate) fn with_second_stage<F>(
        self,
        error_context: &'static str,
        plan_both_stages: F,
    ) -> Self
    where
        F: FnOnce(&FirstStage) -> Result<Option<Plan>, String> + Send + Sync + 'static,
    {
        let first = FirstStage { plan: self.runnable.plan.clone(), out: self.options.out.clone() };
        let plan_sha256 = Arc::new(OnceLock::<String>::new());
        let written_sha256 = Arc::clone(&plan_sha256);
        let next = Box::new(move || -> Result<Vec<Unit>, EnvError> {
            let planned = plan_both_stages(&first).map_err(|e| EnvError::new(error_context, e))?;
            let Some(plan) = planned else { return Ok(Vec::new()) };
            let sha256 = output_dir::write_plan(&first.out, &plan)
                .map_err(|e| EnvError::new(error_context, e))?;
            let _ = written_sha256.set(sha256);
            Ok(plan.units.into_iter().filter(|unit| !first.has_unit(&unit.id)).collect())
        });
        Self { second_stage: Some(SecondStage { next, plan_sha256 }), ..self }
    }
}
