//! Restarts a process that exits by itself, as a service manager would. It supervises services, and
//! under a chaos schedule also protocol workers.

use std::sync::Arc;
use std::time::Instant;

use super::context::{UnitContext, abort};
use super::subject;
use super::supervisor_state::SupervisorState;
use crate::checks::completion::decision::Decision;
use crate::checks::completion::limits::RETRY_DELAY;
use crate::checks::completion::rules::start_up;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, Exit, Process};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::{Cause, Role};
use crate::run::service::log_lines;
use crate::run::service::{fast_start, jvm_options, launches};
use crate::run::worker::live::LiveWorker;
use crate::suite::definition::model::PhaseEndCondition;

/// Records that a process has exited by itself, and restarts it unless it has done so too often.
pub(crate) fn on_exit(context: &Arc<UnitContext>, process: Process, exit: Exit) {
    let progress = context.progress();
    let name = context.worker_name(&process).to_owned();
    let exit_condition = PhaseEndCondition::Exited(name.clone());
    let ends_phase = context.unit.phases.iter().any(|phase| phase.until == exit_condition);
    let is_job = matches!(context.role(&process), Some(Role::Producer | Role::Redriver));
    if (ends_phase || is_job) && exit == Exit::Code(0) {
        return;
    }
    let Some(worker) = context.started_process(&process) else { return };
    worker.kill_process_tree();
    let output = error_output(context, &worker);
    let exited = Event::ServiceExited { process: process.clone(), exit, output: output.clone() };
    context.recorder.record(exited);
    crate::run::service::rejection::note_exit(context, exit, &output);
    let Some(exits) = context.services().note_exit(&process, exit) else { return };
    let has_subscribed = progress.is_ready(&process);
    let has_failed_tls =
        launches::take_tls_failure(&launches::of(context.supervisor(), &context.tag, &process));
    if has_failed_tls && start_up::may_retry_tls(exits, has_subscribed) {
        return restart(context, process, exits);
    }
    if start_up::has_failed_repeatedly(exits, has_subscribed) {
        fast_start::try_without(context.supervisor(), &context.tag, &process);
    }
    // An earlier attempt would blame the JVM options for a failure that passes by itself.
    if start_up::is_last_attempt_next(exits, has_subscribed) {
        jvm_options::try_without(context, &process);
    }
    let decision = start_up::after_exit(exits, has_subscribed);
    note_decision(context.supervisor(), &context.recorder, &decision);
    match decision {
        Decision::GiveUp(reason) => {
            let detail = format!(
                "`{name}` {reason}, last with {exit} before it had subscribed; its output ends \
                 with: {output}"
            );
            abort(context, Cause::NothingExamined, "program", detail);
        }
        Decision::Stalled(reason) => progress.halt(format!("`{name}` {reason}")),
        _ => restart(context, process, exits),
    }
}

fn restart(context: &Arc<UnitContext>, process: Process, exits: usize) {
    let name = context.worker_name(&process).to_owned();
    context.spawn(|context| async move {
        wait::sleep_until(Instant::now() + RETRY_DELAY * exits as u32).await;
        let supervised = context.supervisor().supervised.lock().await;
        let next = Process { incarnation: process.incarnation + 1, ..process.clone() };
        if supervised.contains(&name) && context.started_process(&next).is_none() {
            context.deadline.note_progress();
            if let Err(error) = subject::start_process(&context, &name, next).await {
                abort(&context, Cause::Environment, &error.what, error.detail);
            }
        }
        context.supervisor().note_restarted(&process);
    });
}

/// Starts the next incarnation of a process that a fault has ended, unless that has happened.
/// Returns `None` if a phase has stopped its worker.
pub(crate) async fn start_successor(
    context: &UnitContext,
    process: &Process,
) -> Result<Option<Process>, EnvError> {
    let name = context.worker_name(process);
    let next = Process { incarnation: process.incarnation + 1, ..process.clone() };
    // The lock excludes a restart after an exit, and a phase that stops the worker.
    let supervised = context.supervisor().supervised.lock().await;
    if !supervised.contains(name) {
        return Ok(None);
    }
    if context.started_process(&next).is_none() {
        subject::start_process(context, name, next.clone()).await?;
    }
    Ok(Some(next))
}

/// Records a decision that ends a wait. During a long wait, the unit gives up its job slot.
pub(crate) fn note_decision(
    supervisor: &SupervisorState,
    recorder: &Recorder,
    decision: &Decision,
) {
    if let Some(record) = decision.to_record() {
        recorder.record(Event::Decided(record));
    }
    if decision.is_long_wait() {
        supervisor.note_long_wait();
    }
}

/// The end of a process's stderr.
pub(crate) fn error_output(context: &UnitContext, worker: &LiveWorker) -> String {
    let log = std::fs::read(context.stderr_path(&worker.process)).unwrap_or_default();
    let coloured = String::from_utf8_lossy(&log);
    let text = console::strip_ansi_codes(&coloured);
    log_lines::final_excerpt(&text).unwrap_or_else(|| worker.log_tail())
}
