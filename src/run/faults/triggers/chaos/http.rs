//! The `http` step of a schedule: it takes over the consumer's next request to an endpoint.

use super::step::{ActiveStep, Healing};
use super::to_duration;
use crate::checks::spec::chaos::StepKind;
use crate::evidence::event::Process;
use crate::run::faults;
use crate::run::service::handover;
use crate::run::service::observed::Services;
use crate::run::unit::progress::UnitProgress;
use crate::servers::effects::http::Call;

pub(in crate::run::faults::triggers) fn awaits_call(progress: &UnitProgress) -> bool {
    let state = progress.chaos.lock();
    state.awaiting_request.values().any(|step| step.fault == StepKind::Http)
}

/// Gives the call to a step that waits for one. Returns the call if no step takes it.
pub(in crate::run::faults::triggers) fn offer(services: Services<'_>, call: Call) -> Option<Call> {
    let Some(spec) = services.unit.chaos() else { return Some(call) };
    let caller = call.process.clone();
    let Some(process) = caller.filter(|process| services.worker_name(process) == spec.worker)
    else {
        return Some(call);
    };
    let mut state = services.progress.chaos.lock();
    let waiting =
        state.awaiting_request.iter().find_map(|(id, step)| Some((id.clone(), step.action?)));
    let Some((id, action)) = waiting else { return Some(call) };
    // A read has no effect that a lost response could make the service repeat.
    if action.applies_request() && !call.is_write() {
        return Some(call);
    }
    if action.kills() && !state.scheduler.try_reserve(&id, &process) {
        return Some(call);
    }
    state.awaiting_request.remove(&id);
    state.taken_calls.insert(id, (process, call));
    None
}

impl ActiveStep {
    pub(super) async fn disrupt_call(&self) -> Healing {
        let Some(action) = self.step.action else {
            return self.record_not_injected("the step names no action");
        };
        let Some((process, call)) = self.wait_for_call().await else {
            return self.record_not_injected("the consumer sent no suitable HTTP request");
        };
        let lasts = to_duration(self.step.lasts);
        faults::http::inject(self.injection(), action, lasts, &process, call).await?;
        if !action.kills() {
            return Ok(String::from("the endpoint responds again"));
        }
        handover::evict(&self.context, self.context.worker_name(&process)).await;
        let next = Process { incarnation: process.incarnation + 1, ..process };
        self.start_process(&next).await
    }

    async fn wait_for_call(&self) -> Option<(Process, Call)> {
        let chaos = &self.context.progress().chaos;
        chaos.lock().awaiting_request.insert(self.id.clone(), self.step.clone());
        self.release_frame();
        self.wait_for_reaction(|| chaos.lock().taken_calls.contains_key(&self.id)).await;
        // Under one lock, so that no call is taken after the wait has ended.
        let mut state = chaos.lock();
        state.awaiting_request.remove(&self.id);
        state.taken_calls.remove(&self.id)
    }
}
