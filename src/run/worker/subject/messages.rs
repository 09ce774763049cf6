//! Records the messages of a unit's workers, and the exits of all of its processes.

use std::sync::Arc;

use tokio::sync::mpsc::UnboundedReceiver;

use crate::checks::spec::kill::SIGKILL;
use crate::evidence::event::{CallResult, Event, Exit, FailpointHit, Process};
use crate::names::{CallOutcome, Cause, Failpoint, Operation, Role};
use crate::plan::Unit;
use crate::run::faults::target::Progress;
use crate::run::faults::triggers::failpoint;
use crate::run::unit::context::{UnitContext, abort, abort_with, count_delivery};
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::{supervisor, workload};
use crate::run::worker::hello::{Hello, PlannedClient};
use crate::run::worker::live::WorkerMessage;
use crate::run::worker::protocol::FromWorker;

/// Handles the output of a unit's workers until the channel closes.
pub(crate) async fn dispatch(
    context: Arc<UnitContext>,
    mut messages: UnboundedReceiver<WorkerMessage>,
) {
    while let Some(message) = messages.recv().await {
        match message {
            WorkerMessage::Message(process, message) => on_message(&context, process, message),
            WorkerMessage::Garbage(process, error) => {
                on_invalid_line(&context, process, error.to_string())
            }
            WorkerMessage::TooMuch(process, limit) => on_message_limit(&context, process, limit),
            WorkerMessage::Credit(credit) => drop(credit),
            WorkerMessage::Reply(process, _) => {
                on_invalid_line(&context, process, String::from("replied, but got no call"));
            }
            WorkerMessage::Ended(process, exit) => on_exit(&context, process, exit),
        }
    }
}

fn log_tail(context: &UnitContext, process: &Process) -> String {
    context.started_process(process).map(|worker| worker.log_tail()).unwrap_or_default()
}

fn abort_for_violation(context: &UnitContext, process: Process, violation: String) {
    let log_tail = log_tail(context, &process);
    let detail = format!("{process}: {violation}");
    context.recorder.record(Event::WorkerMisbehaved { process, what: violation, log_tail });
    abort(context, Cause::RunnerError, "worker protocol", detail);
}

fn on_invalid_line(context: &UnitContext, process: Process, error: String) {
    let progress = context.progress();
    // A kill at an arbitrary moment can cut the last line short.
    let is_caused_by_signal = progress.was_signalled_before_hello(&process)
        || progress.chaos.has_started() && progress.signal_sent(&process) == Some(SIGKILL);
    if !is_caused_by_signal {
        abort_for_violation(context, process, error);
    }
}

/// Kills a worker that sends more messages than its scenario can produce.
fn on_message_limit(context: &UnitContext, process: Process, message_limit: u64) {
    if let Some(worker) = context.started_process(&process) {
        context.progress().note_signalled(process.clone(), SIGKILL);
        // It may have just exited by itself.
        let _ = worker.kill();
    }
    // A halted unit already has its reason, such as the delivery cap.
    if context.progress().halt_reason().is_none() {
        let limits = &context.unit.limits;
        let violation = format!(
            "killed after sending more than {message_limit} protocol messages, the limit for {} \
             deliveries in {} s",
            limits.deliveries, limits.deadline_s
        );
        abort_for_violation(context, process, violation);
    }
}

fn on_exit(context: &Arc<UnitContext>, process: Process, exit: Exit) {
    let progress = context.progress();
    let signalled_by_us = progress.signal_sent(&process);
    let event = Event::WorkerExited { process: process.clone(), exit, signalled_by_us };
    context.recorder.record(event);
    progress.note_exited(process.clone(), exit);
    let worker = context.worker_name(&process);
    let is_expected = matches!(exit, Exit::Code(code) if context.unit.may_exit_with(worker, code));
    if is_expected || signalled_by_us.is_some() {
        return;
    }
    // A SIGKILL that the runner did not send is taken to be from the OOM killer.
    let is_oom_kill = exit == Exit::Signal(SIGKILL);
    let failed_under_chaos = progress.chaos.has_started()
        && exit != Exit::Code(0)
        && !context.role(&process).is_some_and(Role::has_workload);
    if (failed_under_chaos || !context.reports_progress(&process)) && !is_oom_kill {
        return supervisor::on_exit(context, process, exit);
    }
    if exit == Exit::Code(0) {
        return;
    }
    let log_tail = log_tail(context, &process);
    if let Some(error) = progress.fatal_error(&process) {
        let detail =
            format!("{process} reported a fatal error: {error}; its stderr ends with: {log_tail}");
        return abort(context, Cause::Environment, "worker", detail);
    }
    let problem = format!("exited unexpectedly with {exit}");
    let detail = format!("{process}: {problem}; its stderr ends with: {log_tail}");
    context.recorder.record(Event::WorkerMisbehaved { process, what: problem, log_tail });
    let cause = if is_oom_kill { Cause::Oom } else { Cause::RunnerError };
    abort(context, cause, "worker", detail);
}

/// Describes a message that is out of order or refers to an unknown event.
fn find_violation(
    unit: &Unit,
    progress: &UnitProgress,
    process: &Process,
    message: &FromWorker,
) -> Option<String> {
    if progress.has_sent_bye(process) {
        return Some(String::from("sent a message after `bye`"));
    }
    let is_hello = matches!(message, FromWorker::Hello { .. });
    if is_hello != progress.awaits_hello(process) {
        let problem = if is_hello { "sent `hello` twice" } else { "sent a message before `hello`" };
        return Some(String::from(problem));
    }
    let event = match message {
        FromWorker::At { event, .. } | FromWorker::Result { event: Some(event), .. } => event,
        _ => return None,
    };
    if workload::is_known(unit, event) {
        return None;
    }
    let escaped: String = event.chars().take(40).flat_map(char::escape_default).collect();
    Some(format!("reported event '{escaped}', which is not in the workload"))
}

fn on_message(context: &Arc<UnitContext>, process: Process, message: FromWorker) {
    if let Some(violation) = find_violation(&context.unit, context.progress(), &process, &message) {
        return abort_for_violation(context, process, violation);
    }
    match message {
        FromWorker::Hello { protocol, clients, capabilities, .. } => {
            on_hello(context, &process, &Hello { protocol, clients, capabilities });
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
            let hit = FailpointHit {
                process,
                point,
                event,
                delivery,
                redelivery_count,
                position,
                fingerprint,
                held,
            };
            on_failpoint(context, hit);
        }
        FromWorker::Result { operation, event, outcome, position, error, delivery } => {
            let event = event.unwrap_or_default();
            let mut position = position;
            if let Some(position) = &mut position
                && let Some(inputs) = context.progress().feed.inputs.get()
            {
                inputs.renumber(position);
            }
            let result =
                CallResult { process, operation, event, outcome, delivery, position, error };
            on_call_result(context, result);
        }
        FromWorker::Progress { redrive, done, stage, .. } => {
            context.recorder.record(Event::ClaimProgress { process, redrive, done, stage });
        }
        FromWorker::Bye { reason, error } => {
            context.progress().note_bye(process.clone(), error.clone());
            context.recorder.record(Event::ClaimBye { process, reason, error });
        }
    }
}

fn on_hello(context: &UnitContext, process: &Process, hello: &Hello) {
    let build = context.worker_spec(process).map(|spec| context.worker_build(spec));
    let planned = PlannedClient {
        broker: context.unit.broker,
        pin: context.client_pin(process),
        capabilities: build.map(|build| &build.capabilities),
    };
    hello.check_and_record(&context.recorder, process, &planned, |problem| {
        abort_with(context, problem);
    });
    context.progress().note_hello(process);
}

fn on_call_result(context: &Arc<UnitContext>, result: CallResult) {
    let progress = context.progress();
    // A producer of a few messages exits before its sockets would otherwise be sampled. On a busy
    // machine, sampling can take a second, and must not delay other messages.
    if result.operation == Operation::Publish && progress.count_publish_result(&result.process) {
        let running = context.running_processes();
        let context = Arc::clone(context);
        tokio::task::spawn_blocking(move || context.record_sockets_of(&running, "publish"));
    }
    match (result.operation, result.outcome) {
        (Operation::Ack, CallOutcome::Ok) => {
            progress.note_ack_succeeded(&result.process, &result.event);
        }
        (Operation::Publish, CallOutcome::Ok) => {
            if progress.confirmations(&result.event) == 0 {
                context.deadline.note_progress();
            }
            progress.note_confirmed(&result.event, result.position.as_ref());
        }
        (Operation::DeadLetter, CallOutcome::Error | CallOutcome::Unknown) => {
            progress.note_dlq_publish_failed();
        }
        _ => {}
    }
    context.recorder.record(Event::ClaimResult(result));
}

fn on_failpoint(context: &Arc<UnitContext>, hit: FailpointHit) {
    context.recorder.record(Event::ClaimAt(hit.clone()));
    if context.progress().note_failpoint(&hit) {
        context.deadline.note_progress();
    }
    if hit.point == Failpoint::Received {
        count_delivery(context, hit.process.clone(), &hit.event);
    }
    if hit.point == Failpoint::AckReturned {
        context.progress().note_ack_returned(&hit);
    }
    if hit.held {
        failpoint::on_pause(context, hit);
    }
}
