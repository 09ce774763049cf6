//! Turns the interactions of recorded runs into steps: the requests at which a fault can rely on
//! firing, in the order in which the service sends them.

use std::collections::{BTreeMap, BTreeSet};

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::interaction::ObservedInteraction;
use crate::names::event_id::ordinal_of;
use crate::names::interaction::{Dependency, Interaction, Operation, tcp};

/// A loop can repeat an interaction any number of times for one event.
pub(super) const MAX_REPETITIONS: u32 = 8;

/// The n-th request of one interaction for an event.
#[derive(Debug, Clone)]
pub(super) struct Step {
    pub interaction: Interaction,
    pub nth: u32,
    pub has_ids: bool,
    /// The events for which a fault can expect it.
    pub events: BTreeSet<u32>,
    /// Whether every run had at least one request for each event, equally many, and none at rest.
    /// The number of batches varies.
    pub is_per_event: bool,
    /// Whether it went on after the work in some run, as a poll or a heartbeat does.
    pub is_sent_at_rest: bool,
}

/// What some runs of one scenario showed.
#[derive(Debug, Default)]
pub(super) struct Observation {
    pub steps: Vec<Step>,
    /// The interactions without a step: only at start-up or shutdown, or not in every run.
    pub irregular: BTreeSet<Interaction>,
}

impl Step {
    /// Assumed until the fault-free runs have ended.
    pub(super) fn typical(interaction: Interaction, events: BTreeSet<u32>) -> Self {
        Self {
            interaction,
            nth: 1,
            has_ids: true,
            events,
            is_per_event: true,
            is_sent_at_rest: false,
        }
    }

    /// Whether it is a claim that only its response tells from a poll.
    pub(super) fn is_unnamed_claim(&self) -> bool {
        self.interaction.is_claim() && !self.has_ids
    }

    /// Whether it is part of handling this event, and not background work.
    pub(super) fn belongs_to(&self, event: u32) -> bool {
        if self.has_ids { self.events.contains(&event) } else { self.is_per_event }
    }

    /// Whether it lacks an id, and belongs to an event that arrives alone. A write for a batch does
    /// too, but its faults need the rest of the batch.
    pub(super) fn needs_event_alone(&self) -> bool {
        let is_lookup = self.interaction.operation == Operation::Read && !self.is_sent_at_rest;
        !self.has_ids && !self.is_unnamed_claim() && (self.is_per_event || is_lookup)
    }

    /// The wanted event, or the nearest that has this step. `None` stands for the first request.
    pub(super) fn event_near(&self, wanted: u32) -> Option<u32> {
        let nearest = self.events.iter().copied().min_by_key(|event| event.abs_diff(wanted));
        // One claim can take all jobs, so only the first is certain.
        let nearest = nearest.filter(|_| !self.is_unnamed_claim());
        nearest.filter(|event| self.has_ids || *event == wanted)
    }
}

pub(super) fn interactions(history: &History) -> impl Iterator<Item = &ObservedInteraction> {
    history.events().filter_map(|event| match event {
        Event::Interacted(observed) => Some(observed),
        _ => None,
    })
}

/// The interactions between the start-up of their process and the end of the work.
pub(super) fn during_work(history: &History) -> Vec<&ObservedInteraction> {
    let end_us = history.end_of_work_us().unwrap_or(u64::MAX);
    let is_work = |observed: &&ObservedInteraction| {
        observed.first_times_us.first().is_some_and(|first_us| *first_us < end_us)
    };
    interactions(history).filter(is_work).collect()
}

impl Observation {
    /// `events` is the size of the workload. The last history has the traffic of the scenarios.
    pub(super) fn of(histories: &[History], events: u32) -> Self {
        let runs: Vec<_> = histories.iter().map(during_work).collect();
        let all = histories.iter().flat_map(interactions).map(|observed| &observed.interaction);
        let last_events = histories.last().map(last_event_of_each_key).unwrap_or_default();
        let mut observation = Self::default();
        let mut timed_steps = Vec::new();
        for interaction in BTreeSet::from_iter(all) {
            let by_run = Vec::from_iter(
                runs.iter()
                    .map(|run| run.iter().copied().find(|one| one.interaction == *interaction)),
            );
            let in_each_run: Option<Vec<&ObservedInteraction>> = by_run.iter().copied().collect();
            // A service may have other statements for a batch, which no serial run shows.
            let only_in_burst = match by_run.as_slice() {
                [None, None, Some(observed)] if observed.has_ids => vec![*observed],
                _ => Vec::new(),
            };
            // All times must be of one run, and the last has every step.
            let mut runs_with_it = in_each_run.unwrap_or(only_in_burst);
            if runs.len() > 2 {
                runs_with_it.reverse();
            }
            let steps = steps_by_statement(&runs_with_it, events, &last_events);
            if steps.is_empty() {
                observation.irregular.insert(interaction.clone());
            }
            timed_steps.extend(steps);
        }
        timed_steps.sort_by_key(|(time_us, _)| *time_us);
        observation.steps = timed_steps.into_iter().map(|(_, step)| step).collect();
        observation
    }

    pub(super) fn has_step(&self, interaction: &Interaction) -> bool {
        self.steps.iter().any(|step| step.interaction.without_statement() == *interaction)
    }

    pub(super) fn has_seen(&self, interaction: &Interaction) -> bool {
        self.has_step(interaction) || self.irregular.contains(interaction)
    }
}

fn last_event_of_each_key(history: &History) -> BTreeSet<u32> {
    let by_key: BTreeMap<_, _> =
        history.numbered_events().map(|(ordinal, event)| (&event.key, ordinal)).collect();
    by_key.into_values().collect()
}

/// Like [`steps_of`], but a statement that a fault at its interaction could miss has steps of its
/// own. One table can have a statement for every event, and another for each new key.
fn steps_by_statement(
    runs: &[&ObservedInteraction],
    workload_events: u32,
    last_events: &BTreeSet<u32>,
) -> Vec<(u64, Step)> {
    let mut steps = steps_of(runs, workload_events, last_events);
    let [first, _, ..] = runs else { return steps };
    let mut own_steps = Vec::new();
    let mut own_requests = 0;
    for statement in first.statements.iter().filter(|one| !one.interaction.is_claim()) {
        // The text of a batch, and the number of polls, depend on timing.
        let is_same = |other: &&ObservedInteraction| {
            other.interaction == statement.interaction
                && other.requests == statement.requests
                && !other.is_sent_at_rest
        };
        let in_each_run: Option<Vec<_>> =
            runs.iter().map(|run| run.statements.iter().find(is_same)).collect();
        let Some(in_each_run) = in_each_run else { continue };
        // `code_paths` aims at the last events of the keys, and their ids select the statement.
        let mut events = statement.requests_by_event.keys().filter_map(|id| ordinal_of(id));
        if statement.has_ids && events.any(|event| last_events.contains(&event)) {
            continue;
        }
        own_steps.extend(steps_of(&in_each_run, workload_events, last_events));
        own_requests += statement.requests;
    }
    let has_no_others = runs.iter().all(|run| run.requests == own_requests);
    if has_no_others && own_steps.iter().any(|(_, step)| step.is_per_event) {
        steps.clear();
    }
    steps.extend(own_steps);
    steps
}

/// The steps of one interaction, each with its time in the first run.
fn steps_of(
    runs: &[&ObservedInteraction],
    workload_events: u32,
    last_events: &BTreeSet<u32>,
) -> Vec<(u64, Step)> {
    let Some(first) = runs.first() else { return Vec::new() };
    if runs.iter().any(|run| may_be_heartbeat(run, workload_events)) {
        return Vec::new();
    }
    // A relay's first request can come before its start-up is known to be over.
    let has_steady_count = runs
        .iter()
        .all(|run| run.requests == first.requests && run.requests + 1 >= workload_events);
    // Runs that end together also have equally many polls and heartbeats.
    let is_sent_at_rest = runs.iter().any(|run| run.is_sent_at_rest);
    let is_per_event = has_steady_count && !is_sent_at_rest;
    let has_ids = first.has_ids;
    let may_coalesce = has_ids
        && !matches!(first.interaction.operation, Operation::Deliver | Operation::Acknowledge)
        && runs.iter().any(|run| run.requests_by_event.keys().ne(first.requests_by_event.keys()));
    let repetitions = runs.iter().map(|run| match (has_ids, is_per_event) {
        (true, _) => repetitions_by_id(run),
        (false, true) if !run.interaction.is_claim() => run.requests / workload_events,
        (false, _) => 1,
    });
    let mut steps = Vec::new();
    for nth in 1..=repetitions.min().unwrap_or(1).clamp(1, MAX_REPETITIONS) {
        let needed = if has_ids { nth } else { 1 };
        let is_in_every_run = |event: &&String| {
            runs.iter().all(|run| run.requests_by_event.get(*event) >= Some(&needed))
        };
        let ids = first.requests_by_event.keys().filter(is_in_every_run);
        let mut events: BTreeSet<u32> = ids.filter_map(|id| ordinal_of(id)).collect();
        // A write cache always sends a key's last update, and earlier ones only by chance.
        if may_coalesce && events.is_superset(last_events) {
            events.clone_from(last_events);
        }
        if has_ids && events.is_empty() {
            break;
        }
        let time_us = first.first_times_us.get(nth as usize - 1).unwrap_or(&first.last_us);
        let interaction = first.interaction.clone();
        let step = Step { interaction, nth, has_ids, events, is_per_event, is_sent_at_rest };
        steps.push((*time_us, step));
    }
    steps
}

/// In an unknown protocol, occasional requests without an id may only keep a session alive.
fn may_be_heartbeat(run: &ObservedInteraction, workload_events: u32) -> bool {
    let Interaction { dependency, operation, method, .. } = &run.interaction;
    let is_write = *operation == Operation::Call && method != tcp::UNKNOWN_METHOD;
    *dependency == Dependency::Tcp && !run.has_ids && !is_write && run.requests < workload_events
}

/// A request for a batch counts for all of its events, so only the total shows a repetition that
/// does not depend on batching.
fn repetitions_by_id(run: &ObservedInteraction) -> u32 {
    let events = run.requests_by_event.len().max(1) as u32;
    match run.interaction.operation {
        Operation::Deliver | Operation::Acknowledge => 1,
        // A client may send two messages in one request.
        Operation::Publish => run.requests / events,
        _ => run.requests.div_ceil(events),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::event_id::event_id;

    /// Takes a run's total, and its counts for three events of one key.
    fn observed(has_ids: bool, (requests, counts): (u32, [u32; 3])) -> ObservedInteraction {
        ObservedInteraction {
            interaction: Interaction::any("consumer", Dependency::Database, Operation::Write),
            requests,
            has_ids,
            requests_by_event: (1..).map(event_id).zip(counts).filter(|(_, n)| *n > 0).collect(),
            first_times_us: vec![1],
            last_us: 2,
            start_ups: 0,
            after_rejoin: 0,
            is_sent_at_rest: false,
            statements: Vec::new(),
        }
    }

    /// The events of each step.
    fn steps(has_ids: bool, runs: [(u32, [u32; 3]); 2]) -> Vec<Vec<u32>> {
        let runs = runs.map(|run| observed(has_ids, run));
        let steps = steps_of(&runs.each_ref(), 3, &BTreeSet::from([3]));
        steps.into_iter().map(|(_, step)| Vec::from_iter(step.events)).collect()
    }

    #[test]
    fn a_repetition_is_a_step_unless_it_comes_from_batching_or_polling() {
        assert_eq!(steps(true, [(4, [1, 2, 1]); 2]), [vec![1, 2, 3], vec![2]]);
        assert_eq!(steps(true, [(3, [3, 2, 1]); 2]), [[1, 2, 3]]);
        assert_eq!(steps(false, [(6, [1, 1, 1]); 2]).len(), 2);
        assert_eq!(steps(false, [(30, [1, 1, 1]), (9, [1, 1, 0])]), [[1, 2]]);
    }

    #[test]
    fn a_statement_has_its_own_step_if_a_fault_at_its_table_could_miss_it() {
        let statements = |has_ids: bool, runs: [[(u32, [u32; 3]); 2]; 2]| {
            let runs = runs.map(|counts| {
                let mut whole = observed(has_ids, (counts[0].0 + counts[1].0, [1, 1, 1]));
                for (name, counts) in ["insert", "upsert"].into_iter().zip(counts) {
                    let mut statement = observed(has_ids, counts);
                    name.clone_into(&mut statement.interaction.statement);
                    whole.statements.push(statement);
                }
                whole
            });
            let steps = steps_by_statement(&runs.each_ref(), 3, &BTreeSet::from([3]));
            let firsts = steps.into_iter().filter(|(_, step)| step.nth == 1);
            Vec::from_iter(firsts.map(|(_, step)| step.interaction.statement))
        };
        let (once, always, batched) = ((1, [1, 0, 0]), (3, [1, 1, 1]), (2, [1, 1, 1]));
        assert_eq!(statements(false, [[once, always]; 2]), ["insert", "upsert"]);
        assert_eq!(statements(true, [[once, always]; 2]), ["", "insert"]);
        assert_eq!(statements(false, [[once, always], [once, batched]]), ["", "insert"]);
        assert_eq!(statements(false, [[always, batched], [batched, always]]), [""]);
    }

    #[test]
    fn a_heartbeat_is_one_step_of_background_work_even_if_the_runs_agree_on_its_count() {
        let short_run = observed(false, (18, [1, 1, 1]));
        let resting_run = ObservedInteraction { is_sent_at_rest: true, ..short_run.clone() };
        let steps = steps_of(&[&short_run, &resting_run], 3, &BTreeSet::new());
        assert_eq!(Vec::from_iter(steps.iter().map(|(_, step)| step.belongs_to(1))), [false]);
    }

    #[test]
    fn a_request_without_an_id_needs_its_event_alone_unless_it_is_a_poll_or_writes_a_batch() {
        let needs_event_alone = |operation: Operation, requests: u32, is_sent_at_rest: bool| {
            let serial = ObservedInteraction {
                interaction: Interaction::any("consumer", Dependency::Database, operation),
                is_sent_at_rest,
                ..observed(false, (3, [1, 1, 1]))
            };
            let burst = ObservedInteraction { requests, ..serial.clone() };
            steps_of(&[&burst, &serial], 3, &BTreeSet::new())[0].1.needs_event_alone()
        };
        assert!(needs_event_alone(Operation::Write, 3, false));
        assert!(needs_event_alone(Operation::Read, 1, false));
        assert!(!needs_event_alone(Operation::Write, 1, false));
        assert!(!needs_event_alone(Operation::Read, 3, true));
    }

    #[test]
    fn coalesced_updates_are_a_step_only_for_the_last_event_of_their_key() {
        assert_eq!(steps(true, [(2, [1, 0, 1]), (3, [1, 1, 1])]), [[3]]);
        assert_eq!(steps(true, [(2, [1, 0, 1]); 2]), [[1, 3]]);
        assert_eq!(steps(true, [(1, [1, 0, 0]), (3, [1, 1, 1])]), [[1]]);
    }

    #[test]
    fn a_request_for_other_events_in_each_run_is_no_step() {
        assert!(steps(true, [(1, [1, 0, 0]), (1, [0, 1, 0])]).is_empty());
    }
}
