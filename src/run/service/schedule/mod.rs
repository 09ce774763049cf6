//! Runs an overlap or a witness run: publishes its steps one at a time, holds or alternates the
//! events of each pair, and records the state after each step.

pub(crate) mod frames;
mod gate;

use std::collections::BTreeSet;
use std::mem::take;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::MutexGuard;

pub(crate) use self::gate::Gate;
use super::serial::wait_for_producer;
use super::table_writes::{judged_tables, new_writes};
use super::{are_further_topics_drained, backlog};
use crate::checks::completion::limits::SERIAL_SILENCE;
use crate::checks::completion::observation::Observation;
use crate::checks::completion::rules::schedule::{Expectations, Progress, Rival};
use crate::checks::completion::rules::serial::Writes;
use crate::checks::service::races::{Schedule, sharing};
use crate::checks::service::{StateSpec, footprints, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::checkpoint::{Checkpoint, Hold};
use crate::evidence::event::table::Table;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::Role;
use crate::names::event_id::{event_id, ordinal_of};
use crate::run::faults::triggers::interaction;
use crate::run::service::user_data;
use crate::run::unit::activity::Stopwatch;
use crate::run::unit::context::UnitContext;
use crate::servers::effects;

fn gate_of(context: &UnitContext) -> MutexGuard<'_, Gate> {
    context.supervisor().gate.lock()
}

/// Holds the events back, before any producer starts.
pub(super) fn prepare(context: &Arc<UnitContext>) {
    context.progress().feed.publish_singly();
    context.spawn(|context| async move {
        if let Err(error) = run(&context).await {
            tracing::debug!(%error, "the remaining steps are published together");
        }
        *gate_of(&context) = Gate::default();
        context.progress().feed.release_all();
    });
}

async fn run(context: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = context.unit.state_check() else { return Ok(()) };
    let Some(schedule) = &spec.schedule else { return Ok(()) };
    wait_for_producer(context).await?;
    backlog::wait_for_all_instances(context).await;
    let references = context.fault_free_runs();
    let expectations = expectations(spec, &references);
    let tables = judged_tables(context, spec).await?;
    let mut run = ScheduledRun { context, spec, schedule, references, expectations, tables };
    for (index, events) in schedule.steps.iter().enumerate() {
        let mut checkpoint = run.step(events).await?;
        if index + 1 == schedule.steps.len() {
            checkpoint.is_last = true;
            checkpoint.disclosed = user_data::disclose_digests(&schedule.discloses);
        }
        context.recorder.record(Event::Checkpoint(Box::new(checkpoint)));
    }
    if schedule.steps.concat().len() == context.unit.workload.events as usize {
        context.supervisor().observe(Observation::FootprintsAlike);
    }
    Ok(())
}

fn expectations(spec: &StateSpec, references: &[History]) -> Expectations {
    let footprints = references.iter().take(1).flat_map(footprints::of);
    let writes = footprints.filter_map(|footprint| {
        let counts = footprint.tables.iter().map(|table| (table.label.clone(), table.writes));
        Some((ordinal_of(&footprint.event)?, counts.collect()))
    });
    Expectations {
        writes: writes.collect(),
        longest_pause: references.iter().map(footprints::longest_pause).max().unwrap_or_default(),
        settle_time: spec.settle_time(),
    }
}

struct ScheduledRun<'a> {
    context: &'a UnitContext,
    spec: &'a StateSpec,
    schedule: &'a Schedule,
    references: Vec<History>,
    expectations: Expectations,
    /// The write counts when the service last finished.
    tables: Vec<Table>,
}

impl ScheduledRun<'_> {
    async fn step(&mut self, events: &[u32]) -> Result<Checkpoint, EnvError> {
        let context = self.context;
        context.deadline.note_milestone();
        let polls = sharing::polls(self.references.iter()).into_iter().cloned().collect();
        let hold_point = self.schedule.hold.filter(|_| events.len() == 2);
        *gate_of(context) = Gate::new(events, hold_point, polls);
        let before = self.tables.clone();
        let hold = match self.schedule.turns_of(events) {
            Some(turns) => self.alternate(events, turns).await.map(|()| None)?,
            None => self.publish_in_order(events).await?,
        };
        let gate = take(&mut *gate_of(context));
        let ordinals = BTreeSet::from_iter(events.iter().copied());
        Ok(Checkpoint {
            events: events.to_vec(),
            in_second_partition: &ordinals & &self.schedule.second_partition,
            references: self.spec.references.clone(),
            wrote_nothing: new_writes(self.spec, &before, &self.tables).is_empty(),
            hold,
            statements: if context.unit.is_overlap() { gate.statements } else { Vec::new() },
            commits: gate.commits,
            has_split_transaction: gate.has_split_transaction,
            tables: if self.schedule.has_pairs() { self.snapshot().await? } else { Vec::new() },
            ..Checkpoint::default()
        })
    }

    /// Publishes each event when the previous one has finished, or is held.
    async fn publish_in_order(&mut self, events: &[u32]) -> Result<Option<Hold>, EnvError> {
        let context = self.context;
        for event in events {
            context.progress().feed.release(*event);
            self.wait_until_finished_or_held(&[*event]).await?;
            let held = gate_of(context).held;
            if let (Some(statement), [_, rival]) = (held, events) {
                let is_unchanged = self.new_writes().await?.is_empty();
                self.run_rival(*rival).await?;
                let is_overtaken = is_unchanged && !self.new_writes().await?.is_empty();
                let released_after = gate_of(context).statements.len();
                gate_of(context).release();
                self.wait_until_finished_or_held(events).await?;
                return Ok(Some(Hold { statement, released_after, is_overtaken }));
            }
            gate_of(context).release();
        }
        Ok(None)
    }

    /// Returns when the event has got as far as it can while the other is held.
    async fn run_rival(&self, event: u32) -> Result<(), EnvError> {
        let context = self.context;
        // A standby waits for its leader's lock all the time, which does not hold up this event.
        let earlier_waiters = context.postgres().lock_waiters().await?;
        context.progress().feed.release(event);
        let mut quiet = Stopwatch::start(context);
        let mut working = None;
        let mut latest = (false, 0);
        loop {
            self.wait_for_next_poll().await?;
            let is_delivered = self.is_delivered(event);
            let statements = gate_of(context).count_statements(&[event]);
            if latest != (is_delivered, statements) {
                latest = (is_delivered, statements);
                quiet = Stopwatch::start(context);
                working = working.or((statements > 0).then_some(quiet));
            }
            let awaits_lock = statements > 0
                && !context.postgres().lock_waiters().await?.is_subset(&earlier_waiters);
            let rival = Rival {
                is_delivered,
                is_acknowledged: self.is_acknowledged(event),
                awaits_lock,
                working: working.map(|since: Stopwatch| since.span(context)),
                quiet: quiet.span(context),
            };
            if self.expectations.may_release(rival) {
                return Ok(());
            }
        }
    }

    /// Lets both events run, one transaction at a time.
    async fn alternate(&mut self, events: &[u32], turns: &[u32]) -> Result<(), EnvError> {
        let context = self.context;
        gate_of(context).turns.extend(turns);
        events.iter().for_each(|event| context.progress().feed.release(*event));
        let mut since_turn = Stopwatch::start(context);
        let mut remaining = turns.len();
        while remaining > 0 {
            self.wait_for_next_poll().await?;
            let are_delivered = events.iter().all(|event| self.is_delivered(*event));
            let is_unused = self.expectations.is_turn_unused(since_turn.span(context));
            let mut gate = gate_of(context);
            if is_unused && gate.turns.len() == remaining {
                gate.skip_turn();
            }
            if gate.turns.len() < remaining || !are_delivered {
                remaining = gate.turns.len();
                since_turn = Stopwatch::start(context);
            }
        }
        self.wait_until_finished_or_held(events).await
    }

    async fn wait_until_finished_or_held(&mut self, events: &[u32]) -> Result<(), EnvError> {
        let context = self.context;
        let keeps_own_position =
            self.references.iter().any(|run| run.self_managed_destinations().next().is_some());
        let mut quiet = Stopwatch::start(context);
        let mut latest = (Writes::new(), 0);
        loop {
            self.wait_for_next_poll().await?;
            if gate_of(context).held.is_some() {
                return Ok(());
            }
            let tables = judged_tables(context, self.spec).await?;
            let writes = new_writes(self.spec, &self.tables, &tables);
            let activity = (writes.clone(), gate_of(context).count_statements(events));
            if latest != activity {
                latest = activity;
                quiet = Stopwatch::start(context);
            }
            let is_acknowledged = events.iter().all(|event| {
                self.is_acknowledged(*event) || keeps_own_position && self.is_delivered(*event)
            });
            let quiet = quiet.span(context);
            let progress = Progress { events: events.to_vec(), writes, is_acknowledged, quiet };
            if self.expectations.is_finished(&progress)
                && matches!(are_further_topics_drained(context).await, PollOutcome::Done(()))
            {
                self.tables = tables;
                return Ok(());
            }
            if quiet.rested > self.expectations.settle_time {
                interaction::wait_for_traffic(context).await;
            }
        }
    }

    async fn wait_for_next_poll(&self) -> Result<(), EnvError> {
        wait::sleep_until(Instant::now() + SERIAL_SILENCE).await;
        let is_late = Instant::now() > self.context.deadline.at();
        let reason = is_late.then(|| String::from("the deadline has passed"));
        let reason = reason.or_else(|| self.context.progress().halt_reason());
        reason.map_or(Ok(()), |reason| Err(EnvError::new("schedule", reason)))
    }

    async fn new_writes(&self) -> Result<Writes, EnvError> {
        Ok(new_writes(self.spec, &self.tables, &judged_tables(self.context, self.spec).await?))
    }

    fn is_delivered(&self, event: u32) -> bool {
        let progress = self.context.progress();
        let mut started = self.context.supervisor().started();
        started.any(|process| progress.has_received(&process, &event_id(event)))
    }

    fn is_acknowledged(&self, event: u32) -> bool {
        let Some(proxies) = self.context.proxies() else { return false };
        let mut consumers = self.context.services().workers_in_role(Role::Consumer);
        consumers.any(|worker| proxies.requests.has_acknowledged(worker, &event_id(event)))
    }

    /// The concealed rows of the tables that can change.
    async fn snapshot(&self) -> Result<Vec<Table>, EnvError> {
        let known = self.references.iter().flat_map(recorded_tables);
        let written = Vec::from_iter(known.filter(|table| table.writes > 0).map(Table::label));
        let mut tables = effects::snapshot(&self.context.effect_sources(), self.spec).await?;
        tables.retain(|table| {
            self.spec.judges(table) && (table.writes > 0 || written.contains(&table.label()))
        });
        user_data::conceal_for_later_runs(&self.context.unit, &mut tables);
        Ok(tables)
    }
}
