//! Counts the requests of a unit's services by interaction. Triggers ask it how far a worker has
//! got, and `try` derives its faults from the totals.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::evidence::event::Process;
use crate::evidence::event::interaction::ObservedInteraction;
use crate::names::interaction::{Interaction, Operation};

/// Generated table or topic names could otherwise grow the log without limit.
const MAX_INTERACTIONS: usize = 500;
const MAX_STATEMENTS: usize = 16;
const MAX_EVENTS: usize = 10_000;
const MAX_TIMES: usize = 16;
/// A server has usually applied a request by then, and one more poll has seen it.
const SILENT_AFTER: Duration = Duration::from_millis(600);

#[derive(Debug, Default)]
pub(crate) struct RequestLog(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Their keys have no statement.
    entries: BTreeMap<Interaction, Entry>,
    /// The processes whose start-up is over.
    working: BTreeSet<Process>,
    events_by_worker: BTreeMap<String, EventSequence>,
    arrivals_by_worker: BTreeMap<String, Arrivals>,
    acknowledged: BTreeSet<(String, String)>,
    last_change: Option<Instant>,
}

/// The events that a worker's requests have named, in the order of their first mention.
#[derive(Debug, Default)]
struct EventSequence {
    ordered: Vec<String>,
    known: BTreeSet<String>,
}

/// The events that have reached a worker. A request without an id can only be for one of them.
#[derive(Debug, Default)]
struct Arrivals {
    /// The events that it was sent or has named since it was last idle.
    in_progress: BTreeSet<String>,
    unacknowledged: BTreeSet<String>,
}

#[derive(Debug)]
struct Entry {
    observed: ObservedInteraction,
    first_event: Option<String>,
    /// The length of the worker's event sequence at the latest request.
    events_seen: usize,
    /// The processes that sent it during their start-up.
    starting: BTreeSet<Process>,
    statements: BTreeMap<Interaction, Self>,
}

impl RequestLog {
    pub(crate) fn note_working(&self, process: &Process) {
        self.0.lock().working.insert(process.clone());
    }

    /// Notes a request or response that can change what a server shows.
    pub(crate) fn note_change(&self) {
        self.0.lock().last_change = Some(Instant::now());
    }

    pub(crate) fn is_silent(&self) -> bool {
        self.0.lock().last_change.is_none_or(|time| time.elapsed() > SILENT_AFTER)
    }

    pub(crate) fn is_working(&self, process: &Process) -> bool {
        self.0.lock().working.contains(process)
    }

    /// Whether a request of the worker has named the event. A delivery does not count.
    pub(crate) fn has_worked_on(&self, worker: &str, event: &str) -> bool {
        self.0
            .lock()
            .events_by_worker
            .get(worker)
            .is_some_and(|events| events.known.contains(event))
    }

    /// Notes that an API is handling the request of this event.
    pub(crate) fn note_arrival(&self, worker: &str, event: String) {
        let arrivals_by_worker = &mut self.0.lock().arrivals_by_worker;
        arrivals_by_worker.entry(worker.to_owned()).or_default().note(Operation::Call, &[event]);
    }

    /// Notes that the services have finished all events that they have got so far.
    pub(crate) fn note_idle(&self) {
        for arrivals in self.0.lock().arrivals_by_worker.values_mut() {
            arrivals.in_progress.clear();
        }
    }

    /// `None` unless exactly one event is in progress. A worker can prefetch, batch and use any
    /// connection of a pool, so nothing else shows which event a request without an id is for.
    pub(crate) fn only_event(&self, worker: &str) -> Option<String> {
        let state = self.0.lock();
        let in_progress = &state.arrivals_by_worker.get(worker)?.in_progress;
        in_progress.first().filter(|_| in_progress.len() == 1).cloned()
    }

    pub(crate) fn has_acknowledged_all(&self, worker: &str) -> bool {
        let state = self.0.lock();
        state.arrivals_by_worker.get(worker).is_none_or(|events| events.unacknowledged.is_empty())
    }

    pub(crate) fn has_durable_request(&self, worker: &str) -> bool {
        self.0.lock().entries.iter().any(|(request, entry)| {
            request.worker == worker
                && request.operation.is_durable()
                && entry.observed.requests > 0
        })
    }

    pub(crate) fn has_any_event(&self) -> bool {
        self.0.lock().events_by_worker.values().any(|events| !events.known.is_empty())
    }

    pub(crate) fn has_acknowledged(&self, worker: &str, event: &str) -> bool {
        self.0.lock().acknowledged.contains(&(worker.to_owned(), event.to_owned()))
    }

    pub(crate) fn note_known(&self, interaction: &Interaction) {
        let entries = &mut self.0.lock().entries;
        if entries.len() < MAX_INTERACTIONS {
            entries.entry(interaction.without_statement()).or_insert_with_key(Entry::new);
        }
    }

    /// A request during start-up only makes its interaction known.
    pub(crate) fn count(
        &self,
        process: &Process,
        interaction: &Interaction,
        events: &[String],
        now_us: u64,
    ) {
        let state = &mut *self.0.lock();
        let arrivals = state.arrivals_by_worker.entry(interaction.worker.clone()).or_default();
        arrivals.note(interaction.operation, events);
        let sequence = state.events_by_worker.entry(interaction.worker.clone()).or_default();
        for event in events.iter().filter(|_| interaction.operation != Operation::Deliver) {
            if sequence.ordered.len() < MAX_EVENTS && sequence.known.insert(event.clone()) {
                sequence.ordered.push(event.clone());
            }
            if interaction.operation == Operation::Acknowledge && sequence.known.contains(event) {
                state.acknowledged.insert((interaction.worker.clone(), event.clone()));
            }
        }
        let key = interaction.without_statement();
        let Some(entry) = bounded_entry(&mut state.entries, key, MAX_INTERACTIONS) else { return };
        if state.working.contains(process) || interaction.is_claim() {
            entry.count(events, &sequence.ordered, now_us);
            let statement =
                bounded_entry(&mut entry.statements, interaction.clone(), MAX_STATEMENTS);
            if let Some(statement) = statement {
                statement.count(events, &sequence.ordered, now_us);
            }
        } else if !entry.starting.contains(process) {
            entry.starting.insert(process.clone());
            entry.observed.start_ups += 1;
        }
    }

    pub(crate) fn count_after_rejoin(&self, interaction: &Interaction) {
        if let Some(entry) = self.0.lock().entries.get_mut(&interaction.without_statement()) {
            entry.observed.after_rejoin = entry.observed.after_rejoin.saturating_add(1);
        }
    }

    /// Notes that the services have had no work since this time.
    pub(crate) fn note_rest(&self, since_us: u64) {
        for Entry { observed, statements, .. } in self.0.lock().entries.values_mut() {
            let parts = statements.values_mut().map(|statement| &mut statement.observed);
            for observed in parts.chain([observed]) {
                observed.is_sent_at_rest |= observed.last_us > since_us;
            }
        }
    }

    pub(crate) fn take_interactions(&self) -> Vec<ObservedInteraction> {
        let entries = std::mem::take(&mut self.0.lock().entries);
        let is_distinct = |observed: &ObservedInteraction| {
            if observed.has_ids || !observed.interaction.is_claim() {
                return true;
            }
            // Without polls or other commits of that name, its faults hit the claim anyway. The
            // last request may lack its response.
            let commit = Interaction { method: String::new(), ..observed.interaction.clone() };
            let commits = entries.get(&commit).map_or(0, |entry| entry.observed.requests);
            commits.saturating_sub(observed.requests) > 1
        };
        entries.values().map(Entry::totals).filter(is_distinct).collect()
    }
}

/// `None` if the interaction is new and there is no room for it.
fn bounded_entry(
    entries: &mut BTreeMap<Interaction, Entry>,
    interaction: Interaction,
    limit: usize,
) -> Option<&mut Entry> {
    let has_room = entries.len() < limit || entries.contains_key(&interaction);
    has_room.then(|| entries.entry(interaction).or_insert_with_key(Entry::new))
}

impl Arrivals {
    /// An ACK can precede the work or follow it by seconds, so it does not end an event's progress.
    fn note(&mut self, operation: Operation, events: &[String]) {
        for event in events {
            if operation == Operation::Acknowledge {
                self.unacknowledged.remove(event);
                continue;
            }
            if self.in_progress.len() < MAX_EVENTS {
                self.in_progress.insert(event.clone());
            }
            if operation == Operation::Deliver && self.unacknowledged.len() < MAX_EVENTS {
                self.unacknowledged.insert(event.clone());
            }
        }
    }
}

impl Entry {
    fn new(interaction: &Interaction) -> Self {
        let observed = ObservedInteraction {
            interaction: interaction.clone(),
            requests: 0,
            has_ids: false,
            requests_by_event: BTreeMap::new(),
            first_times_us: Vec::new(),
            last_us: 0,
            start_ups: 0,
            after_rejoin: 0,
            is_sent_at_rest: false,
            statements: Vec::new(),
        };
        let (starting, statements) = Default::default();
        Self { observed, first_event: None, events_seen: 0, starting, statements }
    }

    fn totals(&self) -> ObservedInteraction {
        let mut totals = self.observed.clone();
        if self.statements.len() > 1 {
            totals.statements.extend(self.statements.values().map(Self::totals));
        }
        totals
    }

    fn count(&mut self, own_events: &[String], worker_events: &[String], now_us: u64) {
        let observed = &mut self.observed;
        observed.requests = observed.requests.saturating_add(1);
        observed.last_us = now_us;
        if !observed.has_ids && !own_events.is_empty() {
            // The earlier requests were polls that found no work.
            observed.has_ids = true;
            observed.requests_by_event.clear();
            observed.first_times_us.clear();
            self.first_event = own_events.first().cloned();
        }
        let events = if observed.has_ids { own_events } else { &worker_events[self.events_seen..] };
        self.events_seen = worker_events.len();
        for event in events {
            let counts = &mut observed.requests_by_event;
            if counts.len() < MAX_EVENTS || counts.contains_key(event) {
                *counts.entry(event.clone()).or_default() += 1;
            }
        }
        let is_for_first = self.first_event.as_ref().is_none_or(|first| own_events.contains(first));
        if is_for_first && observed.first_times_us.len() < MAX_TIMES {
            observed.first_times_us.push(now_us);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::interaction::{CLAIM, Dependency};

    #[test]
    fn a_request_without_an_id_counts_for_the_events_before_it() {
        let process = Process { worker: String::from("relay"), incarnation: 1 };
        let publish = Interaction::any("relay", Dependency::Broker, Operation::Publish);
        let delete = Interaction::any("relay", Dependency::Database, Operation::Write);
        let log = RequestLog::default();
        log.count(&process, &delete, &[], 1);
        log.note_working(&process);
        log.count(&process, &publish, &[String::from("e-0001")], 2);
        log.count(&process, &delete, &[], 3);
        log.count(&process, &delete, &[], 4);
        log.count(&process, &publish, &[String::from("e-0002")], 5);

        let deletes = log.take_interactions().pop().expect("an interaction");
        assert_eq!((deletes.requests, deletes.has_ids), (2, false));
        assert_eq!(Vec::from_iter(deletes.requests_by_event), [(String::from("e-0001"), 1)]);
    }

    #[test]
    fn the_statements_of_an_interaction_are_listed_only_if_it_has_several() {
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let write = Interaction::any("consumer", Dependency::Database, Operation::Write);
        for (statements, expected) in [(["a", "b", "b"], vec![1, 2]), (["a"; 3], Vec::new())] {
            let log = RequestLog::default();
            log.note_working(&process);
            for statement in statements.map(String::from) {
                log.count(&process, &Interaction { statement, ..write.clone() }, &[], 0);
            }
            let observed = log.take_interactions().remove(0);
            assert_eq!((&observed.interaction, observed.requests), (&write, 3));
            assert_eq!(
                Vec::from_iter(observed.statements.iter().map(|one| one.requests)),
                expected
            );
        }
    }

    #[test]
    fn an_event_is_the_only_one_if_no_other_has_arrived_since_the_worker_was_idle() {
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let log = RequestLog::default();
        let only_event_after = |operation: Operation, event: &str| {
            let interaction = Interaction::any("consumer", Dependency::Broker, operation);
            log.count(&process, &interaction, &[event.to_owned()], 0);
            log.only_event("consumer").unwrap_or_default()
        };
        assert_eq!(only_event_after(Operation::Deliver, "e-0001"), "e-0001");
        assert_eq!(only_event_after(Operation::Deliver, "e-0002"), "");
        assert_eq!(only_event_after(Operation::Acknowledge, "e-0001"), "");
        assert!(!log.has_acknowledged_all("consumer"));
        log.note_idle();
        assert_eq!(only_event_after(Operation::Deliver, "e-0003"), "e-0003");
        assert_eq!(only_event_after(Operation::Acknowledge, "e-0002"), "e-0003");
        assert_eq!(only_event_after(Operation::Acknowledge, "e-0003"), "e-0003");
        assert!(log.has_acknowledged_all("consumer"));
        assert_eq!(only_event_after(Operation::Publish, "e-0001"), "");
    }

    #[test]
    fn only_a_request_after_the_end_of_the_work_is_sent_at_rest() {
        let process = Process { worker: String::from("relay"), incarnation: 1 };
        let write = Interaction::any("relay", Dependency::Database, Operation::Write);
        for (request_us, is_sent_at_rest) in [(4, false), (6, true)] {
            let log = RequestLog::default();
            log.note_working(&process);
            log.count(&process, &write, &[], request_us);
            log.note_rest(5);
            // A flush at shutdown.
            log.count(&process, &write, &[], 9);
            assert_eq!(log.take_interactions()[0].is_sent_at_rest, is_sent_at_rest);
        }
    }

    #[test]
    fn a_claim_without_an_id_is_listed_only_among_other_commits() {
        let process = Process { worker: String::from("relay"), incarnation: 1 };
        let commit = Interaction::any("relay", Dependency::Database, Operation::Commit);
        let claim = Interaction { method: CLAIM.to_owned(), ..commit.clone() };
        for (commits, listed) in [(1, 1), (5, 2)] {
            let log = RequestLog::default();
            log.note_working(&process);
            (0..commits).for_each(|time_us| log.count(&process, &commit, &[], time_us));
            log.count(&process, &claim, &[], 9);
            assert_eq!(log.take_interactions().len(), listed);
        }
    }
}
