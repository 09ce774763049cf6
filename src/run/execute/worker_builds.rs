//! Looks up the built workers that a unit needs.

use std::collections::BTreeMap;

use super::{ReadyWorker, Setup};
use crate::env::EnvError;
use crate::names::{BrokerKind, Cause};
use crate::plan::Unit;
use crate::run::context::WorkerBuild;

pub(super) fn workers(
    setup: &Setup,
    unit: &Unit,
) -> Result<BTreeMap<String, WorkerBuild>, (Cause, EnvError)> {
    let named = |name: &String| match setup.workers.get(name) {
        Some(Ok(worker)) => Ok(WorkerBuild::of(worker, unit.broker)),
        Some(Err(error)) => Err((Cause::Toolchain, error.clone())),
        None => Err((Cause::Toolchain, EnvError::new(name, "this worker is not in the plan"))),
    };
    unit.manifest_names().map(|name| Ok((name.clone(), named(name)?))).collect()
}

impl WorkerBuild {
    fn of(worker: &ReadyWorker, broker: BrokerKind) -> Self {
        let capabilities = worker.capabilities.get(&broker).cloned().unwrap_or_default();
        Self { program: worker.program.clone(), capabilities }
    }
}
