//! Publishes the events of a serial run one at a time, and records the footprint of each.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::api::sender;
use super::table_writes::{judged_tables, new_writes, wait_for_next_poll};
use super::{groups, plain, schedule};
use crate::checks::completion::clock::Span;
use crate::checks::completion::limits::{BRIEF_REST, SERIAL_SILENCE};
use crate::checks::completion::observation::Observation;
use crate::checks::completion::rules::rare_writes::{self, StepWrites};
use crate::checks::completion::rules::serial::{Next, Pacer, Step, Writes};
use crate::checks::service::ownership::Ownership;
use crate::checks::service::{StateSpec, footprints};
use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::evidence::event::footprint::{Footprint, TableFootprint};
use crate::evidence::event::table::{Table, TableKind, events_in};
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::event_id::event_id;
use crate::names::setting_names::SettingNames;
use crate::names::{Cause, Role};
use crate::plan::{PairMember, UnitRole};
use crate::run::unit::activity::Stopwatch;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::unit::leaders::Leader;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::run::unit::{feed, references, workload};
use crate::servers::effects::{self, selectors};

/// The rows of a serial run after its latest event, with their owners.
#[derive(Debug, Default)]
pub(crate) struct SerialRows(Mutex<Ownership>);

fn ownership_of(supervisor: &SupervisorState) -> MutexGuard<'_, Ownership> {
    supervisor.serial_rows.0.lock()
}

/// Whether the unit publishes one event at a time. That needs a streaming producer.
pub(crate) fn is_paced(context: &UnitContext) -> bool {
    let unit = &context.unit;
    let is_streamed = unit.workers.values().any(|spec| feed::streams_to(context, spec));
    (unit.is_serial() || unit.is_overlap()) && (is_streamed || unit.takes_requests())
}

/// Holds the events back, before any producer starts.
pub(crate) fn prepare(context: &Arc<UnitContext>) {
    if !is_paced(context) {
        return;
    }
    if context.unit.schedule().is_some() {
        return schedule::prepare(context);
    }
    if context.unit.is_scaled() {
        context.progress().feed.allow_up_to(0);
        return context.spawn(|context| async move {
            if let Err(error) = publish_in_groups(&context).await {
                tracing::warn!(%error, "the remaining groups are published together");
            }
            context.progress().feed.allow_up_to(u32::MAX);
        });
    }
    context.progress().feed.publish_singly();
    context.spawn(|context| async move {
        if let Err(error) = publish_singly(&context).await {
            tracing::warn!(%error, "the remaining events of the serial run are published together");
        }
        context.progress().feed.release_all();
    });
}

/// Gives the final rows the events during which they were written.
pub(crate) fn add_owners(supervisor: &SupervisorState, tables: &mut [Table]) {
    ownership_of(supervisor).assign(tables);
}

async fn publish_in_groups(context: &UnitContext) -> Result<(), EnvError> {
    wait_for_producer(context).await?;
    groups::publish(context).await
}

async fn publish_singly(context: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = context.unit.state_check() else { return Ok(()) };
    wait_for_producer(context).await?;
    if context.progress().halt_reason().is_some() {
        return Ok(());
    }
    let mut run = SerialRun::begin(context, spec).await?;
    let ordinals = workload::publishes(&context.unit, None).map(|publish| publish.ordinal);
    let mut ordinals = ordinals.enumerate().peekable();
    while let Some((index, ordinal)) = ordinals.next() {
        let is_last = ordinals.peek().is_none();
        if run.publish(ordinal, index + 1).await? != Next::PublishOne && !is_last {
            return Ok(());
        }
    }
    if run.pacer.are_alike() {
        context.supervisor().observe(Observation::FootprintsAlike);
    }
    if run.has_written {
        check_selectors(context, spec).await?;
    }
    Ok(())
}

/// Ends the first serial run at a wrong name of a column, which spares the other runs.
async fn check_selectors(context: &UnitContext, spec: &StateSpec) -> Result<(), EnvError> {
    let has_selectors = spec.selectors(SettingNames::FLAGS).next().is_some();
    if !has_selectors || context.unit.role != UnitRole::Serial(PairMember::First) {
        return Ok(());
    }
    let tables = effects::activity(&context.effect_sources(), &context.unique_names).await?;
    if let Some(detail) = selectors::after_events(spec, &tables)
        && context.progress().halt_reason().is_none()
    {
        abort(context, Cause::NothingExamined, "program", detail);
    }
    Ok(())
}

/// Waits for the producer, which starts once the services have subscribed, and have handled their
/// set-up messages.
pub(crate) async fn wait_for_producer(context: &UnitContext) -> Result<(), EnvError> {
    let has_started = || async {
        let mut producers = context.unit.workers.iter().filter(|(_, s)| s.role == Role::Producer);
        let is_sending = matches!(sender::has_finished(context, None), PollOutcome::NotYet(_));
        let is_over = is_sending
            || producers.any(|(name, _)| context.was_started(name))
            || context.progress().halt_reason().is_some();
        PollOutcome::when(is_over, String::new)
    };
    let started = wait::until("a producer", context.deadline.clone(), SERIAL_SILENCE, has_started);
    started.await.map_err(|timeout| EnvError::new("serial run", timeout))
}

/// How the service handled one event.
struct Handling {
    next: Next,
    step: Step,
    since_change: Stopwatch,
    longest_pause: Duration,
    /// Whether some of the writes were for earlier events.
    has_late_writes: bool,
}

struct SerialRun<'a> {
    context: &'a UnitContext,
    spec: &'a StateSpec,
    pacer: Pacer,
    /// The retries of the poison message in an earlier run. They delay no event before it.
    poison_pause: Duration,
    /// Set in the first run of a pair.
    leader: Option<Leader>,
    /// The tables before the current event.
    tables: Vec<Table>,
    /// Only the first run of a pair gives rows their owners.
    reads_rows: bool,
    has_written: bool,
    /// The events that ended without a write, with the time since each was delivered. The service
    /// has either skipped or buffered them.
    unwritten: BTreeMap<String, Stopwatch>,
    /// The same for the first of them since the latest write.
    first_unwritten: Option<Stopwatch>,
    /// The number of the latest event that was acknowledged before any write.
    early_ack: Option<usize>,
    steps: Vec<StepWrites>,
}

impl<'a> SerialRun<'a> {
    async fn begin(context: &'a UnitContext, spec: &'a StateSpec) -> Result<Self, EnvError> {
        let is_first = context.unit.role == UnitRole::Serial(PairMember::First);
        let leaders = context.references().filter(|_| is_first).map(|all| &all.leaders);
        let mut run = Self {
            context,
            spec,
            pacer: Pacer::new(spec.settle_time()),
            poison_pause: Duration::ZERO,
            leader: leaders.map(|leaders| leaders.add(&context.unit.id)),
            tables: judged_tables(context, spec).await?,
            reads_rows: is_first,
            has_written: false,
            unwritten: BTreeMap::new(),
            first_unwritten: None,
            early_ack: None,
            steps: Vec::new(),
        };
        for footprint in context.fault_free_runs().iter().flat_map(footprints::of) {
            run.learn_from_other_run(footprint);
        }
        if run.reads_rows {
            let snapshot = run.snapshot().await?;
            ownership_of(context.supervisor()).advance(snapshot, None);
        }
        Ok(run)
    }

    fn learn_from_other_run(&mut self, footprint: &Footprint) {
        let counts = footprint.tables.iter().map(|table| (table.label.clone(), table.writes));
        let mut pause = Duration::from_micros(footprint.longest_pause_us);
        let mut poison = self.context.unit.workload.poison.iter().copied().map(event_id);
        if poison.any(|event| event == footprint.event) {
            self.poison_pause = self.poison_pause.max(std::mem::take(&mut pause));
        }
        self.pacer.learn(&counts.collect(), pause);
    }

    /// Waits for the `count`-th footprint of the first run, beside which a head start runs.
    async fn wait_for_leader(&self, count: usize) -> Option<Footprint> {
        let leader = references::ids_of(&self.context.unit).first()?;
        let mut following = pin!(self.context.references()?.leaders.follow(leader, count));
        loop {
            // The leader's own deadline limits this wait.
            self.context.deadline.note_progress();
            if let Ok(footprint) = tokio::time::timeout(BRIEF_REST, &mut following).await {
                return footprint;
            }
        }
    }

    /// Waits until the service has finished with the `count`-th event. `None` after a halt.
    async fn follow(&mut self, count: usize) -> Result<Option<Handling>, EnvError> {
        let context = self.context;
        let since_publish = Stopwatch::start(context);
        let mut since_change = since_publish;
        let mut longest_pause = Duration::ZERO;
        let mut has_late_writes = false;
        let mut step = Step::default();
        let (next, tables) = loop {
            wait_for_next_poll(context, step.quiet).await;
            if context.progress().halt_reason().is_some() {
                return Ok(None);
            }
            let pause = since_change.span(context);
            let (tables, writes) = self.read_writes(count).await?;
            // The proxy does not recognise every delivery.
            let is_delivered = count_delivered(context) >= count || !writes.is_empty();
            if writes != step.writes {
                let own_pause = context.supervisor().delays.own_pause(since_change.span(context));
                let delay = self.delay_of_write(&step, pause, own_pause);
                let earlier_delay = self.take_earlier_events(count).await?;
                longest_pause = longest_pause.max(delay).max(earlier_delay.unwrap_or_default());
                has_late_writes |= earlier_delay.is_some();
                // This cannot wait for the footprint: after the last event, the run may end first.
                context.supervisor().observe(Observation::FootprintPause(longest_pause));
                self.note_write();
            }
            if writes != step.writes || is_delivered != step.is_delivered {
                since_change = Stopwatch::start(context);
            }
            step = Step {
                is_delivered,
                is_acknowledged: is_acknowledged(context, count),
                writes,
                quiet: since_change.unstarved(context),
                rested: since_change.rested(context),
            };
            context.deadline.note_progress();
            match self.pacer.decide(&step, since_publish.unstarved(context)) {
                Next::Wait => {}
                next => break (next, tables),
            }
        };
        self.tables = tables;
        Ok(Some(Handling { next, step, since_change, longest_pause, has_late_writes }))
    }

    /// Publishes the `count`-th event, and records its footprint.
    async fn publish(&mut self, ordinal: u32, count: usize) -> Result<Next, EnvError> {
        let context = self.context;
        if let Some(footprint) = self.wait_for_leader(count).await {
            self.learn_from_other_run(&footprint);
        }
        let began_us = context.recorder.now_us();
        if context.unit.workload.poison.contains(&ordinal) {
            self.pacer.allow_pause(self.poison_pause);
        }
        release(context, ordinal);
        let Some(handling) = self.follow(count).await? else { return Ok(Next::PublishAll) };
        let Handling { next, step, since_change, longest_pause, has_late_writes } = handling;
        if next == Next::PublishAll && step.writes.is_empty() {
            return Ok(next);
        }
        let statements = finish_statements(context.supervisor(), &context.recorder, &step);
        self.pacer.learn(&step.writes, longest_pause);
        let event = event_id(ordinal);
        let needs_rows = self.reads_rows || step.writes.is_empty();
        let snapshot = if needs_rows { self.snapshot().await? } else { Vec::new() };
        if step.writes.is_empty() && !self.judged_events(&snapshot).contains(&event) {
            self.unwritten.insert(event.clone(), since_change);
            self.first_unwritten.get_or_insert(since_change);
        }
        let owner = (!has_late_writes).then_some(event.as_str());
        let tables = self.describe_tables(snapshot, owner, &step.writes);
        let footprint = Footprint {
            event,
            began_us,
            ended_us: context.recorder.now_us(),
            longest_pause_us: wait::micros(longest_pause),
            tables,
            ..statements
        };
        self.note_rare_writes(&footprint, step.writes, since_change.elapsed());
        if let Some(leader) = &self.leader {
            leader.note_finished(footprint.clone());
        }
        context.recorder.record(Event::Footprint(footprint));
        Ok(next)
    }

    /// `quiet` is the time since the event's last write.
    fn note_rare_writes(&mut self, footprint: &Footprint, writes: Writes, quiet: Duration) {
        let unexplained = footprint.tables.iter().filter(|table| match table.kind {
            TableKind::Dlq => false,
            TableKind::Database => !footprint.has_only_own_transaction(),
            TableKind::Http | TableKind::Output | TableKind::Probe => true,
        });
        let unexplained = unexplained.map(|table| table.label.clone()).collect();
        let now = Duration::from_micros(footprint.ended_us);
        self.steps.push(StepWrites { writes, unexplained, last_write: now.saturating_sub(quiet) });
        let age = rare_writes::latest(&self.steps).map(|write| now.saturating_sub(write));
        self.context.supervisor().observe(Observation::RareWrite(age));
    }

    /// Takes the `pause` in `step` that a write has ended, and the service's own part of it.
    fn delay_of_write(&self, step: &Step, pause: Span, own_pause: Span) -> Duration {
        // Until the event has a write or an ACK, the service evidently waits for a timer.
        let seemed_done = step.is_acknowledged || !step.writes.is_empty();
        if !step.is_delivered {
            Duration::ZERO
        } else if seemed_done && self.pacer.is_late(own_pause.unstarved) {
            // A timer follows the clock, however busy the machine is.
            pause.elapsed
        } else {
            // A slow response can also delay the next event's writes, but it shows no timer.
            pause.unstarved.min(own_pause.unstarved.max(BRIEF_REST))
        }
    }

    /// The tables, and their writes since the `count`-th event was published.
    async fn read_writes(&mut self, count: usize) -> Result<(Vec<Table>, Writes), EnvError> {
        // The ACK is read first, so that the tables have every write that preceded it.
        let has_ack = !self.context.unit.takes_requests() && is_acknowledged(self.context, count);
        let tables = judged_tables(self.context, self.spec).await?;
        let writes = new_writes(self.spec, &self.tables, &tables);
        if writes.is_empty() && has_ack {
            self.early_ack = Some(count);
        }
        Ok((tables, writes))
    }

    /// If events that seemed skipped now have rows, the time since the first was delivered.
    async fn take_earlier_events(&mut self, count: usize) -> Result<Option<Duration>, EnvError> {
        if self.unwritten.is_empty() {
            return Ok(None);
        }
        let snapshot = self.snapshot().await?;
        let written = self.judged_events(&snapshot);
        // Without ids, a write after an ACK may be for any event since the previous write.
        let may_be_late = written.is_empty() && self.early_ack == Some(count);
        let unnamed = self.first_unwritten.take().filter(|_| may_be_late);
        let deliveries = written.into_iter().filter_map(|event| self.unwritten.remove(event));
        let delays = &self.context.supervisor().delays;
        let own_pause = |since: Stopwatch| delays.own_pause(since.span(self.context)).unstarved;
        Ok(deliveries.chain(unnamed).map(own_pause).max())
    }

    async fn snapshot(&self) -> Result<Vec<Table>, EnvError> {
        effects::snapshot(&self.context.effect_sources(), self.spec).await
    }

    fn judged_events<'t>(&self, snapshot: &'t [Table]) -> BTreeSet<&'t String> {
        events_in(snapshot.iter().filter(|table| self.spec.judges(table)))
    }

    /// Other units may start from the first write on, if the service is plain so far.
    fn note_write(&mut self) {
        let is_first = !std::mem::replace(&mut self.has_written, true);
        if is_first && plain::is_plain(self.context) {
            plain::note_settling(self.context);
        }
    }

    /// Without an event, the rows that were written get no owner.
    fn describe_tables(
        &self,
        snapshot: Vec<Table>,
        event: Option<&str>,
        writes: &Writes,
    ) -> Vec<TableFootprint> {
        let mut row_counts = Vec::new();
        if self.reads_rows {
            row_counts = ownership_of(self.context.supervisor()).advance(snapshot, event);
        }
        let describe = |table: &Table| {
            let label = table.label();
            let writes = *writes.get(&label)?;
            let rows = row_counts.iter().find(|(name, _)| *name == label).map(|(_, rows)| *rows);
            Some(TableFootprint { label, kind: table.kind, writes, rows })
        };
        self.tables.iter().filter_map(describe).collect()
    }
}

fn release(context: &UnitContext, ordinal: u32) {
    context.deadline.note_milestone();
    let (_, message) = workload::generate(&context.unit, ordinal);
    context.supervisor().statement_log.begin(&message);
    context.progress().feed.release(ordinal);
}

/// A statement that comes well after the event's last write is a poll.
fn finish_statements(supervisor: &SupervisorState, recorder: &Recorder, step: &Step) -> Footprint {
    let idle =
        if step.writes.is_empty() { Duration::ZERO } else { step.quiet.saturating_sub(BRIEF_REST) };
    supervisor.statement_log.finish(recorder.now_us().saturating_sub(wait::micros(idle)))
}

fn count_delivered(context: &UnitContext) -> usize {
    if context.unit.takes_requests() {
        return sender::sent_count(context);
    }
    context.progress().events_received() as usize
}

/// The response to a request is its acknowledgment.
fn is_acknowledged(context: &UnitContext, count: usize) -> bool {
    let readers = context.services().workers_in_role(Role::Consumer);
    let groups = readers.filter(|name| !context.unit.workers[*name].is_downstream()).count();
    context.unit.takes_requests()
        || context.progress().event_counts().acknowledged >= (count * groups) as u64
}
