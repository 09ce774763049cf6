//! The nemesis: hears every worker of a unit, records what was said, and fires faults at points.
//! Lines of workers come in, in order; records and injections come out, and held handlers go on.
//! It must never leave a handler held that no fault wants, nor fire a fault twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::mpsc::UnboundedReceiver;

use super::context::UnitContext;
use super::progress::BarrierArrival;
use crate::evidence::event::{At, Attested, AttestedSubject, CallResult, Event, Exit, Process};
use crate::faults::ground::Ground;
use crate::faults::{EventRef, FaultSpec};
use crate::names::{BrokerKind, CallOutcome, Cause, Grade, Operation, Point, Role};
use crate::reports::progress::ProgressEvent;
use crate::workers::live::Said;
use crate::workers::protocol::{FromWorker, LoadedClient, PROTOCOL_VERSION};

/// Hears the workers of a unit until the channel closes.
pub async fn hear(stage: Arc<UnitContext>, mut said: UnboundedReceiver<Said>) {
    while let Some(said) = said.recv().await {
        match said {
            Said::Message(process, message) => message_came(&stage, process, message),
            Said::Garbage(process, _) if stage.board.was_signalled_before_hello(&process) => {}
            // A kill at an arbitrary moment can cut the last line short.
            Said::Garbage(process, _)
                if stage.board.chaos.has_started()
                    && stage.board.signal_sent(&process) == Some(9) => {}
            Said::Garbage(process, why) => garbage_came(&stage, process, why),
            Said::TooMuch(process, claims) => too_much_came(&stage, process, claims),
            Said::Credit(credit) => drop(credit),
            Said::Ended(process, exit) => process_ended(&stage, process, exit),
        }
    }
}

fn garbage_came(stage: &UnitContext, process: Process, what: String) {
    let log_tail = stage.started_process(&process).map(|w| w.log_tail()).unwrap_or_default();
    let detail = format!("{process}: {what}");
    stage.recorder.record(Event::WorkerMisbehaved { process, what, log_tail });
    trouble(stage, Cause::RunnerError, "worker protocol", detail);
}

/// Ends a worker that says more than its scenario can come to.
fn too_much_came(stage: &UnitContext, process: Process, claims: u64) {
    if let Some(worker) = stage.started_process(&process) {
        stage.board.note_signalled(process.clone(), 9);
        // One that has just been reaped has ended by itself.
        let _ = worker.kill();
    }
    // A unit that was stopped already, at its delivery cap for one, has its reason.
    if stage.board.halt_reason().is_none() {
        let limits = &stage.unit.limits;
        let what = format!(
            "killed after sending more than {claims} protocol messages, the limit for {} \
             deliveries in {} s",
            limits.deliveries, limits.deadline_s
        );
        garbage_came(stage, process, what);
    }
}

fn process_ended(stage: &Arc<UnitContext>, process: Process, exit: Exit) {
    let signalled_by_us = stage.board.signal_sent(&process);
    let event = Event::WorkerExited { process: process.clone(), exit, signalled_by_us };
    stage.recorder.record(event);
    stage.board.note_exited(process.clone(), exit);
    let worker = stage.worker_name(&process);
    let was_to_end = matches!(exit, Exit::Code(code) if stage.unit.may_end(worker, code));
    let is_own = signalled_by_us.is_none() && exit != Exit::Signal(9);
    let is_casualty = stage.board.chaos.has_started()
        && exit != Exit::Code(0)
        && !stage.role(&process).is_some_and(Role::has_workload);
    if (is_casualty || !stage.speaks(&process)) && is_own && !was_to_end {
        return super::supervisor::exited(stage, process, exit);
    }
    if exit == Exit::Code(0) || signalled_by_us.is_some() || was_to_end {
        return;
    }
    let log_tail = stage.started_process(&process).map(|w| w.log_tail()).unwrap_or_default();
    if let Some(error) = stage.board.fatal_error(&process) {
        let detail =
            format!("{process} reported a fatal error: {error}; its stderr ends with: {log_tail}");
        trouble(stage, Cause::Environment, "worker", detail);
        return;
    }
    let what = format!("exited unexpectedly with {exit}");
    let detail = format!("{process}: {what}; its stderr ends with: {log_tail}");
    stage.recorder.record(Event::WorkerMisbehaved { process, what, log_tail });
    let cause = if exit == Exit::Signal(9) { Cause::Oom } else { Cause::RunnerError };
    trouble(stage, cause, "worker", detail);
}

/// Records that the evidence is not complete, and ends the story early.
pub fn trouble(stage: &UnitContext, cause: Cause, place: &str, detail: String) {
    stage.board.halt(format!("{place}: {detail}"));
    stage.recorder.record(Event::Trouble { cause, place: place.to_owned(), detail });
}

/// What is wrong with a message at this place of a worker's talk, if anything.
fn out_of_order(stage: &UnitContext, process: &Process, message: &FromWorker) -> Option<String> {
    let hello = matches!(message, FromWorker::Hello { .. });
    if stage.board.has_sent_bye(process) {
        return Some(String::from("sent a message after `bye`"));
    }
    if hello != stage.board.awaits_hello(process) {
        let what = if hello { "sent `hello` twice" } else { "sent a message before `hello`" };
        return Some(String::from(what));
    }
    let event = match message {
        FromWorker::At { event, .. } | FromWorker::Result { event: Some(event), .. } => event,
        _ => return None,
    };
    let planned = super::workload::is_known(&stage.unit, event);
    (!planned).then(|| {
        let shown: String = event.chars().take(40).flat_map(char::escape_default).collect();
        format!("reported event '{shown}', which is not in the workload")
    })
}

fn message_came(stage: &Arc<UnitContext>, process: Process, message: FromWorker) {
    if let Some(what) = out_of_order(stage, &process, &message) {
        garbage_came(stage, process, what);
        return;
    }
    match message {
        FromWorker::Hello { protocol, clients, capabilities, .. } => {
            capabilities_agree(stage, &process, &capabilities);
            hello(stage, process, protocol, clients);
        }
        FromWorker::Options { effective } => {
            stage.recorder.record(Event::ClaimOptions { process, effective });
        }
        FromWorker::Ready {} => {
            stage.board.note_ready(process.clone());
            stage.deadline.went_forward();
            stage.recorder.record(Event::ClaimReady { process });
        }
        FromWorker::Rebalance { kind, partitions } => {
            stage.board.note_rebalance(&process, &kind, &partitions);
            stage.recorder.record(Event::ClaimRebalance { process, change: kind, partitions });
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
            let at = At {
                process,
                point,
                event,
                delivery,
                redelivery_count,
                position,
                fingerprint,
                held,
            };
            point_reached(stage, at);
        }
        FromWorker::Result { operation, event, outcome, position, error, delivery } => {
            let event = event.unwrap_or_default();
            result_came(
                stage,
                CallResult { process, operation, event, outcome, delivery, position, error },
            );
        }
        FromWorker::Progress { redrive, done, stage: of, .. } => {
            stage.recorder.record(Event::ClaimProgress { process, redrive, done, stage: of });
        }
        FromWorker::Bye { reason, error } => {
            stage.board.note_bye(process.clone(), error.clone());
            stage.recorder.record(Event::ClaimBye { process, reason, error });
        }
    }
}

fn hello(
    stage: &UnitContext,
    process: Process,
    protocol: u32,
    clients: BTreeMap<BrokerKind, LoadedClient>,
) {
    stage.board.note_hello(&process);
    if protocol != PROTOCOL_VERSION {
        let detail =
            format!("{process} uses protocol version {protocol}, expected {PROTOCOL_VERSION}");
        trouble(stage, Cause::RunnerError, "worker protocol", detail);
        return;
    }
    let Some(client) = clients.get(&stage.unit.broker) else {
        let detail = format!("{process} has no client for {}", stage.unit.broker);
        trouble(stage, Cause::RunnerError, "worker protocol", detail);
        return;
    };
    let pin = stage.client_pin(&process);
    if client.version != pin {
        let detail =
            format!("{process} loaded {} {}, but the pin is {pin}", client.library, client.version);
        trouble(stage, Cause::WrongVersion, "client", detail);
    }
    stage.recorder.record(Event::Attested(Attested {
        subject: AttestedSubject::Client { process, library: client.library.clone() },
        pin,
        version: client.version.clone(),
        grade: Grade::Claimed,
        artifact: None,
        plausibility: client.native.clone(),
    }));
}

/// A plan rests on the manifest's word; a worker that can do something else was not planned for.
fn capabilities_agree(
    stage: &UnitContext,
    process: &Process,
    stated: &BTreeMap<BrokerKind, Vec<String>>,
) {
    let stated: BTreeSet<String> =
        stated.get(&stage.unit.broker).into_iter().flatten().cloned().collect();
    let Some(spec) = stage.worker_spec(process) else { return };
    let promised = &stage.worker_build(spec).capabilities;
    if stated != *promised {
        let differ: Vec<&str> = stated.symmetric_difference(promised).map(String::as_str).collect();
        let detail = format!(
            "{process} and its manifest list different capabilities for the {} client: {}",
            stage.unit.broker,
            differ.join(", ")
        );
        trouble(stage, Cause::RunnerError, "worker manifest", detail);
    }
}

fn result_came(stage: &Arc<UnitContext>, result: CallResult) {
    // A producer of a few messages is gone before anything else makes the runner look. On a busy
    // machine that can take a second, in which others are to be heard.
    if result.operation == Operation::Publish && stage.board.count_publish_result(&result.process) {
        let (own, there) = (Arc::clone(stage), stage.running_processes());
        tokio::task::spawn_blocking(move || own.record_sockets_of(&there, "publish"));
    }
    match (result.operation, result.outcome) {
        (Operation::Ack, CallOutcome::Ok) => {
            stage.board.note_ack_succeeded(&result.process, &result.event)
        }
        (Operation::Publish, CallOutcome::Ok) => {
            if stage.board.confirmations(&result.event) == 0 {
                stage.deadline.went_forward();
            }
            stage.board.note_confirmed(&result.event, result.position.as_ref());
        }
        (Operation::DeadLetter, CallOutcome::Error | CallOutcome::Unknown) => {
            stage.board.note_dlq_publish_failed(&result.event);
        }
        _ => {}
    }
    stage.recorder.record(Event::ClaimResult(result));
}

/// A process was handed an event: ends a unit that is told the same thing without end.
pub fn delivered(stage: &UnitContext, process: Process, event: &str) {
    let deliveries = stage.board.note_received(event, process);
    let cap = stage.unit.limits.deliveries;
    if deliveries > cap && stage.board.halt_reason().is_none() {
        stage.recorder.record(Event::CapReached { deliveries, cap });
        stage.board.halt("the delivery cap was reached");
    }
}

fn point_reached(stage: &Arc<UnitContext>, at: At) {
    stage.recorder.record(Event::ClaimAt(at.clone()));
    if stage.board.note_failpoint(&at) {
        stage.deadline.went_forward();
    }
    if at.point == Point::Received {
        delivered(stage, at.process.clone(), &at.event);
    }
    if at.point == Point::AckReturned {
        stage.board.note_ack_returned(&at);
    }
    if !at.held {
        return;
    }
    match answer(stage, &at) {
        Answer::Stay => {}
        Answer::Strike(fault) => {
            stage.spawn(|stage| async move {
                if let Err(error) = fault.action().strike(&at, stage.as_ref()).await {
                    trouble(&stage, Cause::RunnerError, fault.id(), error.to_string());
                }
                let (unit, id) = (stage.unit.id.clone(), fault.id().to_owned());
                let _ = stage.notices.send(ProgressEvent::FaultStruck { unit, fault: id });
                stage.board.note_fault_finished(fault.id());
            });
        }
        Answer::GoOn => stage.proceed(&at),
    }
}

/// What a held handler is told.
enum Answer {
    GoOn,
    /// A barrier has it; it goes on with the others.
    Stay,
    Strike(FaultSpec),
}

fn answer(stage: &UnitContext, at: &At) -> Answer {
    let barriers = stage.unit.faults.iter().filter_map(|fault| match fault {
        FaultSpec::Barrier(spec) => Some((fault, spec)),
        _ => None,
    });
    for (fault, spec) in barriers {
        let is_event = match spec.when.event {
            EventRef::Ordinal(ordinal) => super::workload::event_id(ordinal) == at.event,
            EventRef::Arrival(_) => false,
        };
        let comes = is_event && spec.when.point == at.point;
        if !comes || !spec.wants(stage.worker_name(&at.process)) {
            continue;
        }
        match stage.board.arrive_at_barrier(fault.id(), at) {
            BarrierArrival::First => {
                stage.board.mark_triggered(fault.id());
                return Answer::Strike(fault.clone());
            }
            BarrierArrival::Later => return Answer::Stay,
            BarrierArrival::Closed => {}
        }
    }
    if waits_for_its_end(stage, at) {
        return Answer::Stay;
    }
    fault_for(stage, at).map_or(Answer::GoOn, Answer::Strike)
}

/// Whether the process is to be killed over a frame about the event that it holds here.
fn waits_for_its_end(stage: &UnitContext, at: &At) -> bool {
    let worker = stage.worker_name(&at.process);
    let open = stage.unit.faults.iter().filter(|fault| !stage.board.is_fault_finished(fault.id()));
    // Another process may be handed the same event once the struck one is dead.
    let is_its = |fault: &&FaultSpec| {
        stage.board.affected_process(fault.id()).is_none_or(|p| p == at.process)
    };
    open.into_iter().filter(is_its).any(|fault| match fault {
        FaultSpec::Frame(spec) => spec.hold().is_some_and(|when| {
            let is_event = matches!(when.event, EventRef::Ordinal(ordinal)
                if super::workload::event_id(ordinal) == at.event);
            is_event && when.worker == worker && when.point == at.point
        }),
        _ => false,
    })
}

/// The fault that this arrival fires, if any. Each of them counts every arrival, also those that
/// fire another one.
fn fault_for(stage: &UnitContext, at: &At) -> Option<FaultSpec> {
    let mut fired = None;
    for fault in &stage.unit.faults {
        let Some(trigger) = fault.trigger() else { continue };
        if matches!(fault, FaultSpec::Barrier(_)) {
            continue;
        }
        let here = trigger.worker == stage.worker_name(&at.process)
            && trigger.point.armed_as() == at.point;
        if !here || stage.board.is_triggered(fault.id()) {
            continue;
        }
        let due = match trigger.event {
            EventRef::Ordinal(ordinal) => super::workload::event_id(ordinal) == at.event,
            EventRef::Arrival(nth) => stage.board.count_arrival(fault.id()) >= nth,
        };
        if due && fired.is_none() && stage.board.mark_triggered(fault.id()) {
            fired = Some(fault.clone());
        }
    }
    fired
}
