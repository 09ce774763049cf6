//! Presents HTTP calls as requests, and carries out an endpoint's part of each action.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::selection::View;
use super::{Request, count_failure, is_service, on_request, receipt, trigger, wait_for_release};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::interaction::{Handling, InteractionFault, RequestError};
use crate::evidence::event::Process;
use crate::host::env::EnvError;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::run::faults::triggers::{check_injection, finish};
use crate::run::unit::context::UnitContext;
use crate::servers::effects::http::Call;
use crate::wire::operation::Side;

/// Handles the call if a fault applies to it, and otherwise returns it.
pub(crate) async fn offer(
    context: &Arc<UnitContext>,
    call: Call,
) -> Result<Option<Call>, EnvError> {
    let Some(process) = call.process.clone() else { return Ok(Some(call)) };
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
    let is_setting_up = context.progress().feed.is_setting_up.load(Ordering::SeqCst);
    let is_logged = is_service(context, &process) && !is_setting_up;
    if is_logged && let Some(fault) = on_request(context, &request) {
        disrupt(context, fault, &request, call).await?;
        return Ok(None);
    }
    let view = View::Call { endpoint: &request.interaction.object, events: &request.events };
    let Some(FaultSpec::Http(fault)) = trigger(context, &process, view) else {
        return Ok(Some(call));
    };
    let outcome = fault.on_call(&process, call, context.as_ref()).await;
    check_injection(context, &fault.id, outcome);
    finish(context, &fault.id);
    Ok(None)
}

/// Dropping the call closes its connection.
async fn disrupt(
    context: &UnitContext,
    fault: &InteractionFault,
    request: &Request<'_>,
    mut call: Call,
) -> Result<(), EnvError> {
    if fault.action.handling() == Handling::DeliverLate {
        call.hang_up();
        wait_for_release(context, fault, request.process).await;
        call.apply().await?;
        count_failure(context, &fault.id, receipt(fault, request));
        return Ok(());
    }
    if fault.action.acts_on_response() {
        call.apply().await?;
    }
    if !fault.action.holds_request() {
        count_failure(context, &fault.id, receipt(fault, request));
    }
    // After a kill, the process must not get to react to the closed connection.
    if fault.action.holds_request() || fault.action.handling() == Handling::Disconnect {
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
