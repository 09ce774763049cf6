//! Keeps traffic going during and after a fault, by holding back the end of the workload. Only a
//! later commit exposes a skipped batch, and only new events change the batches after a restart.

use std::sync::Arc;

use super::{POLL_INTERVAL, faults_of};
use crate::checks::spec::interaction::InteractionFault;
use crate::host::wait;
use crate::names::Role;
use crate::run::service::api::sender;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::{feed, subject};

/// Holds the events back, before any producer starts.
pub(crate) fn prepare(context: &Arc<UnitContext>) {
    let held_back =
        faults_of(&context.unit).find_map(|fault| Some((fault.clone(), fault.later_events?)));
    let Some((fault, count)) = held_back else { return };
    let is_streamed = context.unit.workers.values().any(|spec| feed::streams_to(context, spec));
    if !is_streamed && !context.unit.takes_requests() {
        return;
    }
    context.progress().feed.allow_up_to(context.unit.workload.events.saturating_sub(count));
    context.spawn(|context| async move { publish_if_idle(&context, &fault).await });
}

/// A service that waits for a full batch never triggers the fault without the other events.
async fn publish_if_idle(context: &UnitContext, fault: &InteractionFault) {
    let progress = context.progress();
    let is_active = |fault: &InteractionFault| {
        progress.is_triggered(&fault.id) && !progress.is_fault_finished(&fault.id)
    };
    let is_over = || {
        let is_idle = (progress.events_received() > 0 || sender::sent_count(context) > 0)
            && !faults_of(&context.unit).any(is_active)
            && subject::of_role(context, Role::Consumer).is_idle();
        is_idle || progress.is_triggered(&fault.id)
    };
    wait::is_met_by(context.deadline.clone(), context.poll_interval(), is_over).await;
    if !progress.is_triggered(&fault.id) {
        publish_all(context.progress(), fault);
    }
}

/// Publishes all held-back events but the last, and waits until the broker has them.
pub(crate) async fn publish_all_but_last(context: &UnitContext) {
    let progress = context.progress();
    if progress.feed.held_back_after().is_none() {
        return;
    }
    let allowed = context.unit.workload.events - 1;
    progress.feed.allow_up_to(allowed);
    if context.unit.takes_requests() {
        return sender::wait_until_sent(context, allowed).await;
    }
    let is_over =
        || progress.confirmed_events() >= allowed as usize || progress.halt_reason().is_some();
    // A publish that fails keeps the phase from ending, which reports it.
    wait::is_met_by(context.deadline.clone(), POLL_INTERVAL, is_over).await;
}

pub(super) fn publish_all(progress: &UnitProgress, fault: &InteractionFault) {
    if fault.later_events.is_some() {
        progress.feed.allow_up_to(u32::MAX);
    }
}
