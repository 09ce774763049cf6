//! Records the request versions and settings of the services in a fault-free run. Some are risks,
//! and two versions of a service are compared by them. A redriver has no such run, so its
//! initial position is recorded wherever it runs. So are the facts that known defects need.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::evidence::event::setting::UsedSetting;
use crate::evidence::event::{Event, Process};
use crate::names::Role;
use crate::names::client_setting::ClientSetting;
use crate::run::unit::context::UnitContext;
use crate::servers::proxy::UnitConnections;

pub(crate) fn attach(context: &Arc<UnitContext>, broker: &UnitConnections) {
    let is_reference = context.unit.is_reference();
    if context.unit.workers.values().all(|spec| spec.program.is_none()) {
        return;
    }
    // The proxy outlives the unit, and must not keep it alive.
    let weak_context = Arc::downgrade(context);
    let recorded: Mutex<Vec<UsedSetting>> = Mutex::default();
    broker.set_setting_hook(Box::new(move |process: &Process, setting: ClientSetting| {
        let Some(context) = weak_context.upgrade() else { return };
        if context.worker_spec(process).is_none_or(|spec| spec.program.is_none()) {
            return;
        }
        let is_redrive_position = matches!(setting, ClientSetting::StartsAtEarliest(_))
            && context.role(process) == Some(Role::Redriver);
        if !is_reference && !is_redrive_position && !setting.is_recorded_under_faults() {
            return;
        }
        let used = UsedSetting { worker: context.worker_name(process).to_owned(), setting };
        let mut recorded = recorded.lock();
        if !recorded.contains(&used) {
            super::handshakes::note(&context, &used.setting);
            super::refused_versions::note(&context, &used.setting);
            recorded.push(used.clone());
            context.recorder.record(Event::UsedSetting(used));
        }
    }));
}
