//! Unmodified services. They report nothing, so the runner infers their progress from their traffic
//! and their effects. `observed` and `decisions` need no server; the other modules report and act.

pub(crate) mod api;
mod backlog;
pub(crate) mod client_settings;
mod command;
pub(crate) mod compose;
pub(crate) mod consumption;
mod decisions;
pub(crate) mod delays;
mod deployment;
mod diagnosis;
mod error_log;
pub(crate) mod event_trace;
pub(crate) mod fast_start;
mod groups;
pub(crate) mod handover;
pub(crate) mod handshakes;
pub(crate) mod jvm_options;
pub(crate) mod launches;
pub(crate) mod liveness;
pub(crate) mod log_lines;
pub(crate) mod logins;
mod lost_acks;
mod migration;
pub(crate) mod network;
pub(crate) mod observed;
pub(crate) mod pipeline;
mod plain;
pub(crate) mod provision;
pub(crate) mod queries;
pub(crate) mod quiescence;
mod redrive;
pub(crate) mod redriver;
pub(crate) mod refused_versions;
pub(crate) mod rejection;
pub(crate) mod request_log;
pub(crate) mod request_trace;
pub(crate) mod requests;
mod restart;
pub(crate) mod rolling_restart;
pub(crate) mod schedule;
mod sequence;
pub(crate) mod serial;
pub(crate) mod stall;
pub(crate) mod start_times;
pub(crate) mod state_dir;
pub(crate) mod statements;
pub(crate) mod store_commands;
pub(crate) mod stored_offsets;
pub(crate) mod table_writes;
#[cfg(test)]
mod tests;
pub(crate) mod topics;
pub(crate) mod user_data;

use std::time::{Duration, Instant};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tokio::sync::Mutex;

pub(crate) use self::diagnosis::abort_if_unusable;
use self::pipeline::subscriptions;
use super::unit::subject::{Subject, register, spawn};
use crate::checks::completion::limits::REACTION;
use crate::checks::completion::observation::Observation;
use crate::evidence::event::{Event, FailpointHit, Process};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::event_id::event_id;
use crate::names::{Position, Role, TopicRole};
use crate::run::faults::triggers::interaction;
use crate::run::unit::context::{LOCAL_POLL_INTERVAL, UnitContext, count_delivery};
use crate::run::unit::waiting::{all_processes_have, backlog_is_empty, is_empty};
use crate::run::unit::{activity, feed};
use crate::servers::effects;
use crate::servers::proxy::TcpProxy;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::program::DEFAULT_PUBLISH_TIMEOUT_S;
use crate::wire::{self, Frame, Resource};

pub(crate) struct Service<'a> {
    context: &'a UnitContext,
    /// Extra listeners of the proxies, on the ports that a service has hard-coded.
    fixed_ports: Mutex<Vec<TcpProxy>>,
}

#[async_trait]
impl Subject for Service<'_> {
    async fn prepare(&self) -> Result<(), EnvError> {
        let context = self.context;
        provision::open_ports(context, &mut *self.fixed_ports.lock().await).await?;
        let references = context.fault_free_runs();
        diagnosis::abort_if_known_unusable(context, &references);
        topics::prepare(context, &references).await?;
        subscriptions::prepare(context, &references).await?;
        if let Some(compose) = compose::of(context) {
            compose.start(context).await?;
        }
        consumption::inherit_self_managed(context, &references);
        activity::inherit_idle_level(context.supervisor(), &references);
        quiescence::inherit_pauses(context.supervisor(), &references);
        provision::commit_initial_offsets(context).await?;
        provision::prepare_inputs(context).await?;
        activity::wait_for_start_slot(context).await;
        fast_start::prepare(context).await;
        Ok(())
    }

    /// A service may migrate its database at start-up, so it starts before the first publish, and
    /// its effects are recorded only from then on.
    async fn start_early(&self, phase: &str, workers: &mut Vec<String>) -> Result<(), EnvError> {
        let context = self.context;
        let records_late = effects::are_recorded_late(&context.unit);
        let has_handover =
            context.unit.faults.iter().any(|fault| handover::target_worker(fault).is_some());
        let needs_backlog = context.unit.services().any(|service| service.backlog);
        let is_needed =
            (records_late || has_handover || needs_backlog) && self.work_begins(workers);
        if !is_needed || !context.supervisor().begin_audit() {
            return Ok(());
        }
        // Loading a large seed may have taken most of the time.
        context.deadline.note_progress();
        // With a backlog there is no pause between start-up and the first event.
        let has_backlog = context.progress().confirmed_events() > 0
            && !context.unit.workers.values().any(|spec| spec.role == Role::Redriver);
        if !has_backlog {
            self.start_consumers(phase, workers).await?;
            if context.progress().halt_reason().is_some() {
                workers.clear();
                return Ok(());
            }
            handover::start_standby(context).await?;
        }
        if records_late {
            for source in context.effect_sources() {
                source.start_recording().await?;
            }
        }
        provision::setup::run(context, has_backlog).await?;
        // A relay that starts late would find every row committed, in order.
        if !has_backlog {
            self.start_role(Role::Relay, phase, workers).await?;
        }
        provision::setup::send_requests(context).await;
        if needs_backlog && !has_backlog {
            backlog::build_up(context, workers).await?;
        }
        Ok(())
    }

    async fn wait_until_finished(&self) -> Result<(), EnvError> {
        let context = self.context;
        handover::reconnect_standbys(context);
        let outcome = self.finish_work().await;
        if outcome.is_ok() && context.progress().halt_reason().is_none() {
            context.supervisor().note_finished();
        }
        if let Some(compose) = compose::of(context) {
            compose.finish(context).await;
        }
        outcome
    }

    async fn release(&self) {
        let context = self.context;
        network::record(context.supervisor(), &context.recorder);
        jvm_options::note_once(context);
        fast_start::learn(context);
        stored_offsets::record(context);
        rejection::conclude(context).await;
        if context.unit.has_fixed_names() || topics::is_discovery(&context.unit) {
            for worker in context.unit.workers.keys() {
                handover::evict(context, worker).await;
            }
        }
        redriver::evict_fixed_groups(context).await;
        for listener in self.fixed_ports.lock().await.drain(..) {
            listener.close().await;
        }
        if let Some(compose) = compose::of(context) {
            compose.release(context).await;
        }
        topics::release(context).await;
    }

    async fn start_process(
        &self,
        worker: &str,
        spec: &WorkerSpec,
        process: Process,
    ) -> Result<(), EnvError> {
        let context = self.context;
        let Some(program) = &spec.program else {
            return Err(EnvError::new(format!("worker {worker}"), "has no `program`"));
        };
        // A killed instance would keep its partitions until its session expires.
        let is_alone = context.services().starts_alone(spec, &process);
        if context.unit.state_check().is_some() && is_alone {
            handover::evict(context, worker).await;
        }
        if spec.role == Role::Redriver && is_alone {
            redriver::evict_fixed_groups(context).await;
        }
        let version = deployment::service_of(context.services(), program, &process)?;
        let mut command = command::build(context, spec, &version, &process).await?;
        jvm_options::add(context.supervisor(), &context.tag, &process, &version, &mut command);
        fast_start::apply(context, &process, &version, &mut command);
        start_times::note_spawn(&context.tag, &process, &version);
        let mut spawned = spawn(context, spec, &process, command, None).await?;
        if spec.role == Role::Producer {
            let lines = feed::all_items(context, spec).into_iter().map(|item| {
                let payload = STANDARD.decode(item.payload).unwrap_or_default();
                String::from_utf8_lossy(&payload).replace('\n', " ")
            });
            if context.unit.load_check().is_some()
                && let Some(stdin) = spawned.take_input()
            {
                context.progress().pacer.attach_input(stdin, lines.collect());
            } else {
                lines.for_each(|line| spawned.write_line(line));
                spawned.close_input();
            }
        }
        register(context, spawned);
        Ok(())
    }

    fn reports_progress(&self) -> bool {
        false
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        self.context.progress().delivered_to(process)
    }

    async fn position(&self, handling: &FailpointHit) -> Option<Position> {
        position_of_event(self.context, &handling.event).await
    }

    fn observes(&self, frame_kind: &str) -> bool {
        is_fetch(frame_kind)
            || wire::is_delivery(frame_kind)
            || consumption::observes(frame_kind)
            || stored_offsets::observes(frame_kind)
    }

    fn observe_frame(&self, process: &Process, frame: &Frame) {
        let context = self.context;
        consumption::observe(context, process, frame);
        if is_fetch(&frame.kind) {
            context.supervisor().consumption.note_fetch(process);
            note_ready(context, process);
        }
        if !wire::is_delivery(&frame.kind) {
            return requests::note_request(context.supervisor(), process, &frame.events);
        }
        liveness::note_delivery(context.supervisor(), process, &frame.events);
        let events = context.planned_events(frame);
        if !events.is_empty() {
            network::note_event(context.supervisor());
        }
        if !events.is_empty() && topics::note_delivery(context.supervisor(), process) {
            rejection::note_first_delivery(context, process);
        }
        for event in &events {
            note_delivery(context, process, event);
        }
    }

    fn is_assigned(&self, worker: &str) -> PollOutcome<()> {
        let context = self.context;
        if effects::are_recorded_late(&context.unit) {
            return have_subscribed(context);
        }
        let is_ready = |process: &Process| context.progress().is_ready(process);
        all_processes_have(context, worker, "subscription", is_ready)
    }

    fn has_published(&self) -> PollOutcome<()> {
        let mut producers = self.context.services().workers_in_role(Role::Producer);
        match producers.find(|name| !self.context.services().has_finished(name)) {
            Some(name) => PollOutcome::NotYet(format!("{name} has not exited")),
            None => PollOutcome::Done(()),
        }
    }

    async fn has_consumed(&self, destination: &str, group: &str) -> PollOutcome<()> {
        let context = self.context;
        consumption::detect_self_managed(context, destination);
        let Some(check) = context.unit.state_check() else {
            return backlog_is_empty(context, TopicRole::Source, destination, group).await;
        };
        let query = stall::begin_query(context).await;
        let outcome = if context.unit.takes_requests() {
            PollOutcome::Done(())
        } else if context.supervisor().consumption.is_self_managed(destination) {
            consumption::has_caught_up(
                context,
                quiescence::learned_settle_time(context.supervisor(), check),
            )
        } else {
            // The user of `try` knows the group, but not the suite's name for it.
            let label = topics::spelling::group_setting(context, group);
            let backlog =
                stored_offsets::backlog(context, &context.names, TopicRole::Source, group);
            let awaited = |backlog| liveness::awaited_backlog(context.supervisor(), backlog);
            is_empty(&label, backlog.await.map(awaited))
        };
        drop(query);
        if matches!(outcome, PollOutcome::Done(())) {
            return are_further_topics_drained(context).await;
        }
        stall::note_backlog(context.supervisor(), Some(destination));
        interaction::wait_for_traffic(context).await;
        outcome
    }

    async fn has_consumed_retries(&self, destination: &str, group: &str) -> PollOutcome<()> {
        let context = self.context;
        // It commits nothing there either, and `has_consumed` has waited for it to rest.
        if context.supervisor().consumption.is_self_managed(destination) {
            return PollOutcome::Done(());
        }
        let backlog = stored_offsets::backlog(context, &context.names, TopicRole::Retry, group);
        is_empty(destination, backlog.await)
    }

    async fn has_redriven(&self) -> PollOutcome<()> {
        redriver::poll_until_redriven(self.context).await
    }

    /// Whether a consumer has exited on a poison message, or has asked the broker for the DLQ and
    /// then held the message beyond its publish timeout.
    fn has_attempted_dlq_publish(&self) -> bool {
        let context = self.context;
        let progress = context.progress();
        let mut receivers = context.supervisor().started().filter(|process| {
            let mut poison = context.unit.workload.poison.iter();
            poison.any(|ordinal| progress.has_received(process, &event_id(*ordinal)))
        });
        let timeout_s = context.unit.services().find_map(|service| service.publish_timeout_s);
        let timeout = Duration::from_secs(timeout_s.unwrap_or(DEFAULT_PUBLISH_TIMEOUT_S).into());
        let is_late = context.supervisor().status().idle.has_paused_for(timeout);
        receivers.any(|process| {
            progress.exit_status(&process).is_some()
                || is_late && has_asked_for_dlq(context, &process, timeout)
        })
    }

    fn is_idle(&self) -> bool {
        quiescence::is_idle(self.context)
    }

    fn explain_timeout(&self, waited: Duration) {
        diagnosis::report_unsubscribed(self.context, waited);
    }
}

impl<'a> Service<'a> {
    pub(crate) fn new(context: &'a UnitContext) -> Self {
        Self { context, fixed_ports: Mutex::default() }
    }

    /// Whether both a consuming service and a publisher are running once these workers start.
    fn work_begins(&self, starting: &[String]) -> bool {
        let context = self.context;
        let will_run = |name: &String| starting.contains(name) || context.was_started(name);
        let mut workers = context.unit.workers.iter();
        context.services().workers_in_role(Role::Consumer).any(will_run)
            && workers.any(|(name, spec)| spec.role.has_workload() && will_run(name))
    }
}

async fn are_further_topics_drained(context: &UnitContext) -> PollOutcome<()> {
    let mut outcome = subscriptions::are_drained(context).await;
    if matches!(outcome, PollOutcome::Done(())) {
        outcome = topics::internal::are_drained(context).await;
    }
    match outcome {
        PollOutcome::Done(()) => topics::error_paths::are_retries_drained(context).await,
        not_yet => not_yet,
    }
}

fn note_delivery(context: &UnitContext, process: &Process, event: &str) {
    let progress = context.progress();
    let is_repeated = progress.has_received(process, event);
    context.supervisor().observe(Observation::Delivery { event, is_repeated });
    // Retries without a pause would reach the delivery cap during the outage.
    if is_repeated && context.services().are_requests_failing() {
        return;
    }
    let may_reach_cap = is_repeated && progress.halt_reason().is_none();
    context.recorder.record(Event::Delivered { process: process.clone(), event: event.to_owned() });
    count_delivery(context, process.clone(), event);
    if may_reach_cap && progress.halt_reason().is_some() {
        stall::note_delivery_cap(context);
    }
}

fn have_subscribed(context: &UnitContext) -> PollOutcome<()> {
    match context.services().find_starting() {
        Some(worker) => PollOutcome::NotYet(format!("{worker} has not subscribed")),
        None => PollOutcome::Done(()),
    }
}

/// Whether the worker of a process named the DLQ in a request, at least `age` ago.
fn has_asked_for_dlq(context: &UnitContext, process: &Process, age: Duration) -> bool {
    // Pulsar clients may leave out the scheme.
    let dlq = context.names.dead_letter.rsplit("://").next();
    let worker = context.worker_name(process);
    let requested = context.supervisor().requested_resources(worker, age);
    requested.iter().any(|resource| match resource {
        Resource::Topic(topic) => topic.rsplit("://").next() == dlq,
        Resource::Group(_) => false,
    })
}

/// Whether a frame asks for messages, which needs a subscription or a partition.
fn is_fetch(kind: &str) -> bool {
    matches!(kind, "FetchRequest" | "ShareFetchRequest" | "Flow")
}

pub(crate) fn note_ready(context: &UnitContext, process: &Process) {
    if !context.progress().is_ready(process) {
        context.recorder.record(Event::Subscribed { process: process.clone() });
        context.progress().note_ready(process.clone());
        network::note_ready(context.supervisor(), process);
        jvm_options::note_started(context.supervisor(), &context.tag, process);
        fast_start::note_started(context.supervisor(), &context.tag, process);
        start_times::note_started(&context.tag, process);
        context.supervisor().note_start_up(process);
        context.deadline.note_progress();
    }
}

/// The broker position of a delivered event. It can be delivered before the producer reports that.
async fn position_of_event(context: &UnitContext, event: &str) -> Option<Position> {
    if context.services().workers_in_role(Role::Producer).next().is_some() {
        let log = context.broker.read_log(&context.names, TopicRole::Source).await.ok()?;
        let entry = log.into_iter().rfind(|entry| entry.event.as_deref() == Some(event))?;
        return Some(entry.position);
    }
    let deadline = Instant::now() + REACTION;
    let position = wait::until("the producer's result", deadline, LOCAL_POLL_INTERVAL, || async {
        match context.progress().confirmations(event) {
            0 => PollOutcome::NotYet(format!("the publish of {event} is not acknowledged")),
            _ => PollOutcome::Done(context.progress().published_position(event)),
        }
    });
    position.await.ok().flatten()
}
