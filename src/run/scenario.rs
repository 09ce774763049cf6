//! One unit from provisioning to its sealed history: straight-line phases, no decisions.
//! A stage comes in; the story is played on it, settled, and everything it owned is removed.
//! It must never stop because something looks wrong: what was seen is recorded, others judge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::context::UnitContext;
use super::phase_reads::{record_audit, record_lookups, record_reads};
use super::{
    ProgressSender, consumption, feed, handover, nemesis, outbox, program, provision, quiescence,
    settle, staff, state, supervisor, workload,
};
use crate::env::EnvError;
use crate::evidence::event::{Attested, AttestedSubject, Event};
use crate::names::{Cause, Role, TopicRole};
use crate::plan::Unit;
use crate::reports::progress::ProgressEvent;
use crate::suite::model::{Phase, Until, WorkerSpec};
use crate::suite::outbox::applications;
use crate::suite::share::has_copies;
use crate::wait::{self, Seen};

/// Time in which a worker has to say hello: a process start, on a busy machine.
const HELLO: Duration = Duration::from_secs(30);

/// Plays the whole story; what went wrong with the runner itself is recorded as trouble.
pub async fn play(stage: &Arc<UnitContext>, notices: &ProgressSender) {
    attest_servers(stage);
    feed::open(stage);
    let mut ports = Vec::new();
    let played = async {
        provision::open_ports(stage, &mut ports).await?;
        story(stage, notices).await
    };
    if let Err(error) = played.await {
        nemesis::trouble(stage, Cause::Environment, &error.what.clone(), error.detail);
    }
    settle::settle(stage).await;
    provision::release(stage).await;
    for port in ports {
        port.close().await;
    }
}

fn attest_servers(stage: &UnitContext) {
    for server in [&stage.server, &stage.database] {
        stage.recorder.record(Event::Attested(Attested {
            subject: AttestedSubject::Server(server.key.kind),
            pin: server.key.pin.clone(),
            version: server.attested.version.clone(),
            grade: server.attested.grade,
            artifact: server.first().with_image(server.attested.artifact.clone()),
            plausibility: server.attested.plausibility.clone(),
        }));
    }
}

async fn story(stage: &Arc<UnitContext>, notices: &ProgressSender) -> Result<(), EnvError> {
    let port = |e: crate::brokers::BrokerError| EnvError::new("provision", e);
    let mut created = stage.names.clone();
    created.destinations.retain(|destination, _| !is_left_to_client(&stage.unit, destination));
    stage.broker.provision(&created, &stage.unit.topology).await.map_err(port)?;
    let is_probed = stage.unit.chaos().is_none() && !stage.unit.faults.is_empty();
    if is_probed && workload::is_large(&stage.unit) {
        stage.ledger.index_events().await?;
    }
    let references = state::references(stage);
    supervisor::repeat_trouble(stage, &references);
    consumption::inherit(stage, &references);
    provision::create(stage).await?;
    stage.spawn(super::monitor::watch);
    stage.spawn(supervisor::watch);
    for fault in &stage.unit.faults {
        fault.action().stand(stage.as_ref()).await?;
    }
    for phase in &stage.unit.phases {
        if stage.board.halt_reason().is_some() {
            return Ok(());
        }
        let unit = stage.unit.id.clone();
        let _ = notices.send(ProgressEvent::UnitPhase { unit, phase: phase.name.clone() });
        play_phase(stage, phase).await?;
    }
    Ok(())
}

/// Whether the consumer creates its Pulsar subscription. `initial_position` applies only then.
fn is_left_to_client(unit: &Unit, destination: &str) -> bool {
    let sets_position = |spec: &WorkerSpec| {
        let options = spec.options.get(&unit.broker);
        spec.role == Role::Consumer
            && spec.destination.as_deref().is_none_or(|own| own == destination)
            && options.is_some_and(|options| options.contains_key("initial_position"))
    };
    unit.broker.semantics().needs_subscription
        && (provision::is_new_group(unit) || unit.workers.values().any(sets_position))
}

async fn play_phase(stage: &Arc<UnitContext>, phase: &Phase) -> Result<(), EnvError> {
    stage.recorder.record(Event::Phase { name: phase.name.clone() });
    stage.board.note_phase(&phase.name);
    for fault in &stage.unit.faults {
        fault.action().phase_begins(&phase.name, stage.as_ref()).await?;
    }
    start_workers(stage, phase).await?;
    let ends = super::chaos::during(stage, &phase.name, until(stage, &phase.name, &phase.until));
    let (during, ()) = tokio::join!(faults_during(stage, phase), ends);
    during?;
    for worker in &phase.stop {
        settle::stop_workers(stage, Some(worker)).await?;
    }
    record_audit(stage, &phase.name).await?;
    record_lookups(stage).await?;
    record_reads(stage, phase).await?;
    for fault in &stage.unit.faults {
        fault.action().phase_ended(&phase.name, stage.as_ref()).await?;
    }
    if stage.unit.faults.iter().any(|fault| fault.awaited().is_none()) {
        // What an administrator's action left behind is seen before the next phase changes it.
        record_reads(stage, phase).await?;
    }
    Ok(())
}

/// A service that may migrate its database at start-up is audited before the first publish.
async fn start_workers(stage: &Arc<UnitContext>, phase: &Phase) -> Result<(), EnvError> {
    let role = |name: &String| stage.unit.workers.get(name).map(|spec| spec.role);
    let mut workers: Vec<&String> = phase.start.iter().collect();
    let is_there = |name: &String| phase.start.contains(name) || stage.was_started(name);
    let publishes = |name: &String| is_there(name) && role(name).is_some_and(Role::has_workload);
    let begins = program::in_role(stage, Role::Consumer).any(is_there)
        && stage.unit.workers.keys().any(publishes);
    let audits_late = provision::audits_late(&stage.unit);
    let has_handover = stage.unit.faults.iter().any(|fault| handover::target(fault).is_some());
    if begins && (audits_late || has_handover) && stage.board.programs.begin_audit() {
        // With a backlog there is no pause between start-up and the first event.
        let has_backlog = stage.board.confirmed_events() > 0
            && !stage.unit.workers.values().any(|spec| spec.role == Role::Redriver);
        if !has_backlog {
            for consumer in phase.start.iter().filter(|name| role(name) == Some(Role::Consumer)) {
                staff::start_worker(stage, consumer).await?;
            }
            workers.retain(|name| role(name) != Some(Role::Consumer));
            if let Some(starting) = program::starting(stage) {
                until(stage, &phase.name, &Until::Assigned(starting.clone())).await;
            }
            if stage.board.halt_reason().is_some() {
                return Ok(());
            }
            handover::start_standby(stage).await?;
        }
        if audits_late {
            provision::audit(stage).await?;
        }
    }
    for worker in workers {
        staff::start_worker(stage, worker).await?;
    }
    Ok(())
}

/// Faults that stand in the middle of a phase: it goes on until they are over.
async fn faults_during(stage: &Arc<UnitContext>, phase: &Phase) -> Result<(), EnvError> {
    for fault in &stage.unit.faults {
        let _outage = stage.board.programs.outage.lock().await;
        fault.action().phase_runs(&phase.name, stage.as_ref()).await?;
    }
    Ok(())
}

/// Waits for a phase's condition; unmet by the deadline is recorded and the story goes on.
async fn until(stage: &Arc<UnitContext>, phase: &str, condition: &Until) {
    let what = format!("phase {phase}: {condition:?}");
    let started = Instant::now();
    let every = stage.poll_interval();
    let outcome = wait::until(&what, stage.deadline.clone(), every, || async {
        if let Some(silent) = stage.board.overdue_hello(HELLO) {
            let detail = format!("{silent} did not send `hello` within {} s", HELLO.as_secs());
            nemesis::trouble(stage, Cause::RunnerError, "worker protocol", detail);
        }
        if let Some(why) = stage.board.halt_reason() {
            return Seen::Done(Err(why));
        }
        match look(stage, condition, started).await {
            Seen::Done(()) => Seen::Done(Ok(())),
            Seen::NotYet(seen) => Seen::NotYet(seen),
        }
    })
    .await;
    let waited_us = u64::try_from(started.elapsed().as_micros()).unwrap_or(u64::MAX);
    let (met, last_seen) = match outcome {
        Ok(Ok(())) => (true, String::from("met")),
        Ok(Err(why)) => (false, why),
        Err(error) => {
            supervisor::report_unsubscribed(stage, error.waited);
            (false, error.last_seen)
        }
    };
    stage.recorder.record(Event::Waited { what, waited_us, met, last_seen });
}

async fn look(stage: &UnitContext, condition: &Until, started: Instant) -> Seen<()> {
    match condition {
        Until::Drained => all_of(faults_done(stage), drained(stage).await),
        Until::DeadLettered => dead_lettered(stage).await,
        Until::DeadLetterRefused => {
            // A program does not report its publishes. One that gave up has drained the source.
            let is_program = program::in_role(stage, Role::Consumer).next().is_some();
            if stage.board.has_dlq_publish_failed()
                || is_program
                    && (program::has_tried_dlq(stage)
                        || matches!(drained(stage).await, Seen::Done(())))
            {
                Seen::Done(())
            } else {
                Seen::NotYet(String::from("no DLQ publish has been rejected"))
            }
        }
        Until::Redriven => all_of(faults_done(stage), redriven(stage).await),
        Until::Acknowledged(topic) => all_of(faults_done(stage), acknowledged(stage, *topic).await),
        Until::Assigned(worker) => assigned(stage, worker),
        Until::Forgotten(destination) => forgotten(stage, destination).await,
        Until::Exited(worker) => all_of(back(stage, worker), exited(stage, worker)),
        Until::Relayed(application) => {
            all_of(back(stage, application), relayed(stage, application).await)
        }
        Until::AfterMs(ms) => {
            // A planned wait is not a stall.
            stage.deadline.went_forward();
            match started.elapsed().as_millis() {
                passed if passed >= u128::from(*ms) => Seen::Done(()),
                passed => Seen::NotYet(format!("{passed} of {ms} ms have passed")),
            }
        }
        Until::FaultsDone => faults_done(stage),
        Until::Triggered(fault) => triggered(stage, fault),
    }
}

fn all_of(first: Seen<()>, second: Seen<()>) -> Seen<()> {
    match (first, second) {
        (Seen::Done(()), Seen::Done(())) => Seen::Done(()),
        (Seen::NotYet(a), Seen::NotYet(b)) => Seen::NotYet(format!("{a}; {b}")),
        (Seen::NotYet(seen), _) | (_, Seen::NotYet(seen)) => Seen::NotYet(seen),
    }
}

/// Faults that points or frames of workers trigger, where the worker was started at all.
fn faults_done(stage: &UnitContext) -> Seen<()> {
    // An idle service sends no more frames; a fault that was not triggered is then unconfirmed.
    let is_idle = stage.unit.state().is_some_and(|spec| {
        stage.board.programs.idle_for() > quiescence::pause(spec)
            && program::starting(stage).is_none()
    });
    let open: Vec<&str> = stage
        .unit
        .faults
        .iter()
        .filter(|fault| fault.awaited().is_some_and(|worker| stage.was_started(worker)))
        .map(|fault| fault.id())
        .filter(|fault| {
            !stage.board.is_fault_finished(fault) && (!is_idle || stage.board.is_triggered(fault))
        })
        .collect();
    if open.is_empty() {
        return Seen::Done(());
    }
    Seen::NotYet(format!("faults still pending: {}", open.join(", ")))
}

/// Nobody is between the death of this worker and its next start.
fn back(stage: &UnitContext, worker: &str) -> Seen<()> {
    let mut faults = stage.unit.faults.iter().filter(|fault| fault.starts_again() == Some(worker));
    let is_open = |id: &str| stage.board.is_triggered(id) && !stage.board.is_fault_finished(id);
    match faults.find(|fault| is_open(fault.id())) {
        Some(fault) => Seen::NotYet(format!("{worker} has not yet restarted after {}", fault.id())),
        None => Seen::Done(()),
    }
}

/// An event of which a producer that was started still has to publish the copy.
fn missing_copy(stage: &UnitContext) -> Option<String> {
    let is_publisher =
        |spec: &WorkerSpec| spec.role.has_workload() && has_copies(spec.publishes.as_ref());
    let mut workers = stage.unit.workers.iter();
    if !workers.any(|(name, spec)| is_publisher(spec) && stage.was_started(name)) {
        return None;
    }
    let mut copies = BTreeMap::<u32, usize>::new();
    for copy in &stage.unit.workload.again {
        *copies.entry(copy.event).or_default() += 1;
    }
    copies.into_iter().find_map(|(ordinal, copies)| {
        let event = workload::event_id(ordinal);
        (stage.board.confirmations(&event) as usize <= copies).then_some(event)
    })
}

/// Every publication is confirmed, and no destination has anything left to acknowledge.
pub(super) async fn drained(stage: &UnitContext) -> Seen<()> {
    match published(stage).await {
        Seen::Done(()) => acknowledged(stage, TopicRole::Source).await,
        seen @ Seen::NotYet(_) => seen,
    }
}

/// All that is to be published is confirmed. An application may refuse an event, or die over it:
/// what it has committed counts, and not the workload.
async fn published(stage: &UnitContext) -> Seen<()> {
    if applications(&stage.unit.workers).next().is_some() {
        return outbox::published(stage).await;
    }
    let mut producers = program::in_role(stage, Role::Producer).peekable();
    if producers.peek().is_some() {
        let running = producers.find(|name| !program::has_finished(stage, name));
        return running
            .map_or(Seen::Done(()), |name| Seen::NotYet(format!("{name} has not exited")));
    }
    if stage.unit.state().is_none() && super::chaos::has_published(stage) {
        return Seen::Done(());
    }
    let last = stage.board.feed.last(&stage.unit);
    let withheld = stage.unit.state().and_then(|state| state.withheld).is_some_and(|n| n <= last);
    let (confirmed, planned) =
        (stage.board.confirmed_events(), last as usize - usize::from(withheld));
    if confirmed < planned {
        return Seen::NotYet(format!("{confirmed} of {planned} publishes are acknowledged"));
    }
    match missing_copy(stage) {
        Some(event) => Seen::NotYet(format!("the second publish of {event} is not acknowledged")),
        None => Seen::Done(()),
    }
}

async fn relayed(stage: &UnitContext, application: &str) -> Seen<()> {
    match outbox::published_of(stage, application).await {
        Seen::Done(()) => acknowledged(stage, TopicRole::Source).await,
        seen @ Seen::NotYet(_) => seen,
    }
}

async fn redriven(stage: &UnitContext) -> Seen<()> {
    match acknowledged(stage, TopicRole::DeadLetter).await {
        Seen::Done(()) => drained(stage).await,
        seen @ Seen::NotYet(_) => seen,
    }
}

/// Nobody who reads this topic has anything left of what it holds.
async fn acknowledged(stage: &UnitContext, topic: TopicRole) -> Seen<()> {
    if topic == TopicRole::DeadLetter {
        let own = program::in_role(stage, Role::Redriver).next();
        if own.is_some_and(|name| program::has_finished(stage, name)) {
            return Seen::Done(());
        }
        let group = own.and_then(|name| stage.board.programs.groups(name).pop());
        return empty(stage, topic, "redriver", group.as_ref().unwrap_or(&stage.names.redriver))
            .await;
    }
    for (destination, group) in &stage.names.destinations {
        if let Seen::NotYet(seen) = consumed(stage, destination, group).await {
            return Seen::NotYet(seen);
        }
    }
    // Only now: a client publishes there before it acknowledges the message in the source.
    match stage.retry_destination() {
        Some((destination, group)) => empty(stage, TopicRole::Retry, &destination, &group).await,
        None => Seen::Done(()),
    }
}

async fn consumed(stage: &UnitContext, destination: &str, group: &str) -> Seen<()> {
    consumption::detect_self_managed(stage, destination);
    match stage.unit.state() {
        Some(spec) if stage.board.programs.consumption.is_self_managed(destination) => {
            consumption::caught_up(stage, quiescence::pause(spec))
        }
        // The user of a service knows its group, but not the suite's name for it.
        Some(_) => empty(stage, TopicRole::Source, group, group).await,
        None => empty(stage, TopicRole::Source, destination, group).await,
    }
}

async fn empty(stage: &UnitContext, topic: TopicRole, destination: &str, group: &str) -> Seen<()> {
    match stage.broker.backlog(&stage.names, topic, group).await {
        Ok(0) => Seen::Done(()),
        Ok(left) => Seen::NotYet(format!("{destination} has a backlog of {left} messages")),
        Err(error) => Seen::NotYet(error.to_string()),
    }
}

async fn forgotten(stage: &UnitContext, destination: &str) -> Seen<()> {
    let Some(group) = stage.names.destinations.get(destination) else {
        return Seen::NotYet(format!("`{destination}` is not listed in `topology.destinations`"));
    };
    match stage.broker.cursor(&stage.names, TopicRole::Source, group).await {
        Ok(cursor) if cursor.is_blank() => Seen::Done(()),
        Ok(_) => Seen::NotYet(format!(
            "the broker still has a committed offset or cursor for {destination}"
        )),
        Err(error) => Seen::NotYet(error.to_string()),
    }
}

async fn dead_lettered(stage: &UnitContext) -> Seen<()> {
    let last = stage.board.feed.last(&stage.unit);
    let wanted = stage.unit.workload.poison.iter().filter(|n| **n <= last).count() as u64;
    match stage.broker.counts(&stage.names, TopicRole::DeadLetter).await {
        Ok(counts) if counts.messages_in.unwrap_or(0) >= wanted => drained(stage).await,
        Ok(counts) => Seen::NotYet(match counts.messages_in {
            Some(count) => format!("{count} of {wanted} dead letters"),
            None => format!("no DLQ message count is available, expected {wanted}"),
        }),
        Err(error) => Seen::NotYet(error.to_string()),
    }
}

fn triggered(stage: &UnitContext, fault: &str) -> Seen<()> {
    match stage.board.is_triggered(fault) {
        true => Seen::Done(()),
        false => Seen::NotYet(format!("{fault} has not been triggered")),
    }
}

fn assigned(stage: &UnitContext, worker: &str) -> Seen<()> {
    let spec = stage.unit.workers.get(worker);
    if provision::audits_late(&stage.unit) && spec.is_some_and(|spec| spec.program.is_some()) {
        let late = program::starting(stage);
        return late
            .map_or(Seen::Done(()), |name| Seen::NotYet(format!("{name} has not subscribed")));
    }
    if stage.board.programs.is_restarting(worker) {
        return Seen::NotYet(format!("{worker} is being restarted"));
    }
    // Members of a share group have no partitions of their own.
    let shares = stage.unit.broker.semantics().assigns_partitions
        && spec.is_none_or(|spec| spec.program.is_none())
        && !spec.is_some_and(|spec| stage.unit.topology.is_shared_out(spec));
    let waiting: Vec<String> = stage
        .running_processes()
        .iter()
        .filter(|live| stage.worker_name(&live.process) == worker)
        .filter(|live| match shares {
            true => !stage.board.has_partitions(&live.process),
            false => !stage.board.is_ready(&live.process),
        })
        .map(|live| live.process.to_string())
        .collect();
    if waiting.is_empty() {
        return Seen::Done(());
    }
    let what = if shares { "partitions" } else { "subscription" };
    Seen::NotYet(format!("{} without {what}", waiting.join(", ")))
}

pub(super) fn exited(stage: &UnitContext, worker: &str) -> Seen<()> {
    let running: Vec<String> = stage
        .running_processes()
        .iter()
        .filter(|live| stage.worker_name(&live.process) == worker)
        .map(|live| live.process.to_string())
        .collect();
    if running.is_empty() {
        return Seen::Done(());
    }
    Seen::NotYet(format!("{} is still running", running.join(", ")))
}
