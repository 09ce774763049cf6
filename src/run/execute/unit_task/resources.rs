//! Provides a unit's workers and payment provider, and cleans up after the unit.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::checks::spec::kill::SIGKILL;
use crate::evidence::Recorder;
use crate::host::env::EnvError;
use crate::plan::{LeaseKind, Unit};
use crate::run::execute::admission;
use crate::run::execute::{RunSetup, SharedState};
use crate::run::service::state_dir;
use crate::run::unit::context::{UnitContext, WorkerBuild};
use crate::run::unit::{activity, workload};
use crate::servers::effects::payment_provider::{FirstChargeFaults, PaymentProvider};
use crate::servers::effects::postgres::replication::logical_server;
use crate::suite::definition::handler::EventSelector;

/// The built workers that a unit needs, by manifest name.
pub(super) fn worker_builds(
    setup: &RunSetup,
    unit: &Unit,
) -> Result<BTreeMap<String, WorkerBuild>, EnvError> {
    let mut builds = BTreeMap::new();
    for name in unit.manifest_names() {
        let unknown = || EnvError::new(name, "this worker is not in the plan");
        let worker = setup.workers.get(name).ok_or_else(unknown)?.clone()?;
        let capabilities = worker.capabilities.get(&unit.broker).cloned().unwrap_or_default();
        builds.insert(name.clone(), WorkerBuild { program: worker.program, capabilities });
    }
    Ok(builds)
}

pub(super) async fn start_provider(
    unit: &Unit,
    recorder: &Recorder,
) -> Result<Option<PaymentProvider>, EnvError> {
    let Some(spec) = &unit.topology.provider else { return Ok(None) };
    let workload = &unit.workload;
    let event_ids = |selector: &Option<EventSelector>| {
        let ordinals =
            selector.iter().flat_map(|events| events.ordinals(workload, workload.events));
        ordinals.map(workload::event_id).collect()
    };
    let faults = FirstChargeFaults { silent: event_ids(&spec.silent), late: event_ids(&spec.late) };
    PaymentProvider::start(recorder.clone(), faults).await.map(Some)
}

pub(super) fn note_peak_memory(shared: &SharedState, context: &UnitContext) {
    let mut peak_kib = shared.peak_kib.lock();
    for worker in context.started_processes() {
        let Some(kib) = worker.peak_rss_kib() else { continue };
        let Some(spec) = context.worker_spec(&worker.process) else { continue };
        let peak = peak_kib.entry(context.unit.manifest_name_for(spec).clone()).or_default();
        *peak = kib.max(*peak);
    }
}

/// Cleans up the servers that other units still use.
pub(super) async fn remove_topics_and_schema(shared: &SharedState, context: &UnitContext) {
    let unit = &context.unit;
    if unit.lease != LeaseKind::Own
        && let Err(error) = context.broker.remove(&context.names).await
    {
        tracing::warn!(%error, unit = unit.id, "topic cleanup failed; deferred to server removal");
    }
    // Dropping a database waits for a checkpoint. The next unit does it, if there is one.
    let runs_beside_others = shared.setup.jobs > 1
        && admission::can_start_early(unit)
        && !admission::needs_database_server(unit)
        && logical_server(unit).is_none();
    if shared.has_stages && unit.state_check().is_some() && runs_beside_others {
        shared.spent_databases.lock().push(context.postgres().clone());
    } else if unit.database_lease != LeaseKind::Own
        && let Err(error) = context.postgres().remove().await
    {
        tracing::warn!(%error, unit = unit.id, "schema cleanup failed; deferred to server removal");
    }
}

/// Aborts a unit's background tasks, kills its workers and removes their local state, however the
/// unit ends.
pub(super) struct KillOnDrop(pub Arc<UnitContext>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let context = &self.0;
        context.abort_tasks();
        activity::free_start_slot(context.supervisor());
        for worker in context.running_processes() {
            context.progress().note_signalled(worker.process.clone(), SIGKILL);
            let _ = worker.kill();
        }
        for worker in context.started_processes() {
            worker.kill_process_tree();
        }
        state_dir::remove_all(context);
    }
}
