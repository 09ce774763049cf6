//! Records the messages of a unit's workers, and the exits of all of its processes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::mpsc::UnboundedReceiver;

use crate::evidence::event::{
    AttestedComponent, AttestedVersion, CallResult, Event, Exit, FailpointHit, Process,
};
use crate::faults::target::Progress;
use crate::names::{BrokerKind, CallOutcome, Cause, EvidenceSource, Failpoint, Operation, Role};
use crate::run::context::{UnitContext, abort, count_delivery};
use crate::run::triggers::failpoint;
use crate::run::{supervisor, workload};
use crate::workers::live::WorkerMessage;
use crate::workers::protocol::{FromWorker, LoadedClient, PROTOCOL_VERSION};

/// Hears the workers of a unit until the channel closes.
pub async fn dispatch(context: Arc<UnitContext>, mut said: UnboundedReceiver<WorkerMessage>) {
    while let Some(said) = said.recv().await {
        match said {
            WorkerMessage::Message(process, message) => message_came(&context, process, message),
            WorkerMessage::Garbage(process, _)
                if context.progress().was_signalled_before_hello(&process) => {}
            // A kill at an arbitrary moment can cut the last line short.
            WorkerMessage::Garbage(process, _)
                if context.progress().chaos.has_started()
                    && context.progress().signal_sent(&process) == Some(9) => {}
            WorkerMessage::Garbage(process, why) => garbage_came(&context, process, why),
            WorkerMessage::TooMuch(process, claims) => too_much_came(&context, process, claims),
            WorkerMessage::Credit(credit) => drop(credit),
            WorkerMessage::Ended(process, exit) => process_ended(&context, process, exit),
        }
    }
}

fn garbage_came(context: &UnitContext, process: Process, what: String) {
    let log_tail = context.started_process(&process).map(|w| w.log_tail()).unwrap_or_default();
    let detail = format!("{process}: {what}");
    context.recorder.record(Event::WorkerMisbehaved { process, what, log_tail });
    abort(context, Cause::RunnerError, "worker protocol", detail);
}

/// Ends a worker that says more than its scenario can come to.
fn too_much_came(context: &UnitContext, process: Process, claims: u64) {
    if let Some(worker) = context.started_process(&process) {
        context.progress().note_signalled(process.clone(), 9);
        // One that has just been reaped has ended by itself.
        let _ = worker.kill();
    }
    // A unit that was stopped already, at its delivery cap for one, has its reason.
    if context.progress().halt_reason().is_none() {
        let limits = &context.unit.limits;
        let what = format!(
            "killed after sending more than {claims} protocol messages, the limit for {} \
             deliveries in {} s",
            limits.deliveries, limits.deadline_s
        );
        garbage_came(context, process, what);
    }
}

fn process_ended(context: &Arc<UnitContext>, process: Process, exit: Exit) {
    let signalled_by_us = context.progress().signal_sent(&process);
    let event = Event::WorkerExited { process: process.clone(), exit, signalled_by_us };
    context.recorder.record(event);
    context.progress().note_exited(process.clone(), exit);
    let worker = context.worker_name(&process);
    let was_to_end = matches!(exit, Exit::Code(code) if context.unit.may_exit_with(worker, code));
    let is_own = signalled_by_us.is_none() && exit != Exit::Signal(9);
    let is_casualty = context.progress().chaos.has_started()
        && exit != Exit::Code(0)
        && !context.role(&process).is_some_and(Role::has_workload);
    if (is_casualty || !context.reports_progress(&process)) && is_own && !was_to_end {
        return supervisor::exited(context, process, exit);
    }
    if exit == Exit::Code(0) || signalled_by_us.is_some() || was_to_end {
        return;
    }
    let log_tail = context.started_process(&process).map(|w| w.log_tail()).unwrap_or_default();
    if let Some(error) = context.progress().fatal_error(&process) {
        let detail =
            format!("{process} reported a fatal error: {error}; its stderr ends with: {log_tail}");
        abort(context, Cause::Environment, "worker", detail);
        return;
    }
    let what = format!("exited unexpectedly with {exit}");
    let detail = format!("{process}: {what}; its stderr ends with: {log_tail}");
    context.recorder.record(Event::WorkerMisbehaved { process, what, log_tail });
    let cause = if exit == Exit::Signal(9) { Cause::Oom } else { Cause::RunnerError };
    abort(context, cause, "worker", detail);
}

/// What is wrong with a message at this place of a worker's talk, if anything.
fn out_of_order(context: &UnitContext, process: &Process, message: &FromWorker) -> Option<String> {
    let hello = matches!(message, FromWorker::Hello { .. });
    if context.progress().has_sent_bye(process) {
        return Some(String::from("sent a message after `bye`"));
    }
    if hello != context.progress().awaits_hello(process) {
        let what = if hello { "sent `hello` twice" } else { "sent a message before `hello`" };
        return Some(String::from(what));
    }
    let event = match message {
        FromWorker::At { event, .. } | FromWorker::Result { event: Some(event), .. } => event,
        _ => return None,
    };
    let planned = workload::is_known(&context.unit, event);
    (!planned).then(|| {
        let shown: String = event.chars().take(40).flat_map(char::escape_default).collect();
        format!("reported event '{shown}', which is not in the workload")
    })
}

fn message_came(context: &Arc<UnitContext>, process: Process, message: FromWorker) {
    if let Some(what) = out_of_order(context, &process, &message) {
        garbage_came(context, process, what);
        return;
    }
    match message {
        FromWorker::Hello { protocol, clients, capabilities, .. } => {
            capabilities_agree(context, &process, &capabilities);
            hello(context, process, protocol, clients);
        }
        FromWorker::Options { effective } => {
            context.recorder.record(Event::ClaimOptions { process, effective });
        }
        FromWorker::Ready {} => {
            context.progress().note_ready(process.clone());
            context.deadline.note_progress();
            context.recorder.record(Event::ClaimReady { process });
        }
        FromWorker::Rebalance { kind, partitions } => {
            context.progress().note_rebalance(&process, &kind, &partitions);
            context.recorder.record(Event::ClaimRebalance { process, change: kind, partitions });
        }
        FromWorker::At {
            point,
            event,
            delivery,
            redelivery_count,
            position,
            fingerprint,
            held,
        } => {
            let at = FailpointHit {
                process,
                point,
                event,
                delivery,
                redelivery_count,
                position,
                fingerprint,
                held,
            };
            point_reached(context, at);
        }
        FromWorker::Result { operation, event, outcome, position, error, delivery } => {
            let event = event.unwrap_or_default();
            result_came(
                context,
                CallResult { process, operation, event, outcome, delivery, position, error },
            );
        }
        FromWorker::Progress { redrive, done, stage: of, .. } => {
            context.recorder.record(Event::ClaimProgress { process, redrive, done, stage: of });
        }
        FromWorker::Bye { reason, error } => {
            context.progress().note_bye(process.clone(), error.clone());
            context.recorder.record(Event::ClaimBye { process, reason, error });
        }
    }
}

fn hello(
    context: &UnitContext,
    process: Process,
    protocol: u32,
    clients: BTreeMap<BrokerKind, LoadedClient>,
) {
    context.progress().note_hello(&process);
    if protocol != PROTOCOL_VERSION {
        let detail =
            format!("{process} uses protocol version {protocol}, expected {PROTOCOL_VERSION}");
        abort(context, Cause::RunnerError, "worker protocol", detail);
        return;
    }
    let Some(client) = clients.get(&context.unit.broker) else {
        let detail = format!("{process} has no client for {}", context.unit.broker);
        abort(context, Cause::RunnerError, "worker protocol", detail);
        return;
    };
    let pin = context.client_pin(&process);
    if client.version != pin {
        let detail =
            format!("{process} loaded {} {}, but the pin is {pin}", client.library, client.version);
        abort(context, Cause::WrongVersion, "client", detail);
    }
    context.recorder.record(Event::Attested(AttestedVersion {
        subject: AttestedComponent::Client { process, library: client.library.clone() },
        pin,
        version: client.version.clone(),
        grade: EvidenceSource::Claimed,
        artifact: None,
        plausibility: client.native.clone(),
    }));
}

/// A plan rests on the manifest's word; a worker that can do something else was not planned for.
fn capabilities_agree(
    context: &UnitContext,
    process: &Process,
    stated: &BTreeMap<BrokerKind, Vec<String>>,
) {
    let stated: BTreeSet<String> =
        stated.get(&context.unit.broker).into_iter().flatten().cloned().collect();
    let Some(spec) = context.worker_spec(process) else { return };
    let promised = &context.worker_build(spec).capabilities;
    if stated != *promised {
        let differ: Vec<&str> = stated.symmetric_difference(promised).map(String::as_str).collect();
        let detail = format!(
            "{process} and its manifest list different capabilities for the {} client: {}",
            context.unit.broker,
            differ.join(", ")
        );
        abort(context, Cause::RunnerError, "worker manifest", detail);
    }
}

fn result_came(context: &Arc<UnitContext>, result: CallResult) {
    // A producer of a few messages is gone before anything else makes the runner look. On a busy
    // machine that can take a second, in which others are to be heard.
    if result.operation == Operation::Publish
        && context.progress().count_publish_result(&result.process)
    {
        let (own, there) = (Arc::clone(context), context.running_processes());
        tokio::task::spawn_blocking(move || own.record_sockets_of(&there, "publish"));
    }
    match (result.operation, result.outcome) {
        (Operation::Ack, CallOutcome::Ok) => {
            context.progress().note_ack_succeeded(&result.process, &result.event)
        }
        (Operation::Publish, CallOutcome::Ok) => {
            if context.progress().confirmations(&result.event) == 0 {
                context.deadline.note_progress();
            }
            context.progress().note_confirmed(&result.event, result.position.as_ref());
        }
        (Operation::DeadLetter, CallOutcome::Error | CallOutcome::Unknown) => {
            context.progress().note_dlq_publish_failed(&result.event);
        }
        _ => {}
    }
    context.recorder.record(Event::ClaimResult(result));
}

fn point_reached(context: &Arc<UnitContext>, at: FailpointHit) {
    context.recorder.record(Event::ClaimAt(at.clone()));
    if context.progress().note_failpoint(&at) {
        context.deadline.note_progress();
    }
    if at.point == Failpoint::Received {
        count_delivery(context, at.process.clone(), &at.event);
    }
    if at.point == Failpoint::AckReturned {
        context.progress().note_ack_returned(&at);
    }
    if at.held {
        failpoint::on_pause(context, at);
    }
}
