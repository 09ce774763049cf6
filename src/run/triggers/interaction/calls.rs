//! Presents HTTP calls as requests, and carries out an endpoint's part of each action.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Request, is_service, note_failure, on_request, wait_for_release};
use crate::effects::http::Call;
use crate::env::EnvError;
use crate::evidence::event::Process;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::run::context::UnitContext;
use crate::spec::interaction::{Action, InteractionFault, RequestError};
use crate::wire::operation::Side;

/// Handles the call if a fault applies to it, and otherwise returns it.
pub(in crate::run) async fn offer(
    context: &Arc<UnitContext>,
    call: Call,
) -> Result<Option<Call>, EnvError> {
    let is_setting_up = context.progress().feed.is_setting_up.load(Ordering::SeqCst);
    let caller = call.process.clone().filter(|process| is_service(context, process));
    let Some(process) = caller.filter(|_| !is_setting_up) else { return Ok(Some(call)) };
    let operation = if call.is_write() { Operation::Call } else { Operation::Read };
    let label = call.label();
    let request = Request {
        process: &process,
        interaction: Interaction {
            object: call.endpoint.name().to_owned(),
            method: call.method().to_owned(),
            ..Interaction::any(context.worker_name(&process), Dependency::Http, operation)
        },
        // The endpoint decides on the request and its response at once.
        side: Side::OneWay,
        events: call.events(),
        label: &label,
        bytes: call.body_bytes(),
    };
    let Some(fault) = on_request(context, &request) else { return Ok(Some(call)) };
    disrupt(context, fault, &request, call).await?;
    Ok(None)
}

/// Dropping the call closes its connection.
async fn disrupt(
    context: &UnitContext,
    fault: &InteractionFault,
    request: &Request<'_>,
    mut call: Call,
) -> Result<(), EnvError> {
    if fault.action == Action::DeliverLate {
        call.hang_up();
        wait_for_release(context, fault, request.process).await;
        call.apply().await?;
        note_failure(context, fault, request);
        return Ok(());
    }
    if fault.action.acts_on_response() {
        call.apply().await?;
    }
    if !fault.action.holds_request() {
        note_failure(context, fault, request);
    }
    // After a kill, the process must not get to react to the closed connection.
    if fault.action.holds_request() || fault.action == Action::KillAfter {
        hold(context, fault, request.process, &mut call).await;
    }
    match fault.request_error().and_then(RequestError::http_status) {
        Some(status) => call.reject(status),
        None if fault.action.completes_request() => return call.complete().await,
        None => call.disconnect(),
    };
    Ok(())
}

/// A request that its client has abandoned stays held, because it may still arrive late.
async fn hold(context: &UnitContext, fault: &InteractionFault, process: &Process, call: &mut Call) {
    tokio::select! {
        () = wait_for_release(context, fault, process) => return,
        () = call.wait_until_abandoned() => context.progress().note_abandoned(&fault.id),
    }
    wait_for_release(context, fault, process).await;
}
