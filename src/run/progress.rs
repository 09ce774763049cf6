//! What a unit knows about its workers while it runs: who lives, who received what, what is done.
//! The dispatcher writes what workers said; phases, faults and settle read it.
//! It must never be evidence: histories are written elsewhere, this only steers.

mod events;
mod positions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use self::events::Events;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Exit, FailpointHit, Process};
use crate::names::Position;
use crate::wire::EventFrameFilter;

/// What a handler finds that comes to a barrier.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BarrierArrival {
    /// Nobody was there.
    First,
    /// Others are there.
    Later,
    /// It is over.
    Closed,
}

/// The progress of a unit, in events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Counters {
    pub(crate) confirmed: u64,
    pub(crate) received: u64,
    /// Sampled, and summed over the destinations.
    pub(crate) effects: u64,
    pub(crate) acknowledged: u64,
}

/// Shared by the tasks of one unit.
#[derive(Debug, Default)]
pub struct UnitProgress {
    pub(super) feed: super::feed::Feed,
    state: Mutex<State>,
    pub(super) programs: super::programs::Programs,
    pub(super) chaos: super::triggers::chaos::Chaos,
}

#[derive(Debug, Default)]
struct State {
    events: Events,
    /// The last sample of effects and acknowledged events.
    sampled: (u64, u64),
    ended: BTreeMap<Process, Exit>,
    signalled: BTreeMap<Process, i32>,
    /// Processes that have not said hello yet, with the time of their start.
    silent: BTreeMap<Process, Instant>,
    /// Processes that said bye, with the error of one that gave up.
    parted: BTreeMap<Process, Option<String>>,
    ready: BTreeSet<Process>,
    /// Partitions that each process says it has.
    assigned: BTreeMap<Process, BTreeSet<String>>,
    /// The last point that each process has passed.
    last: BTreeMap<Process, FailpointHit>,
    /// Publish results by process, whatever their outcome.
    publish_results: BTreeMap<Process, u64>,
    /// Statements that were seen on the links to the database.
    statements: BTreeMap<Process, u64>,
    dead_letter_refused: BTreeSet<String>,
    /// Phases that have begun.
    phases: BTreeSet<String>,
    /// Faults that count the frames of an exchange which has begun.
    exchanges: BTreeSet<String>,
    handlings: BTreeMap<String, EventFrameFilter>,
    fired: BTreeSet<String>,
    /// Processes over whose frames faults struck last.
    struck: BTreeMap<String, Process>,
    /// Faults that have let go the frame for which they waited.
    released: BTreeSet<String>,
    done: BTreeSet<String>,
    arrivals: BTreeMap<String, u32>,
    /// By barrier: who is held there; none once it is closed.
    barriers: BTreeMap<String, Option<Vec<FailpointHit>>>,
    halt: Option<String>,
}

impl UnitProgress {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn counters(&self) -> Counters {
        let state = self.lock();
        let (confirmed, received) = (state.events.confirmed.into(), state.events.received.into());
        let (effects, acknowledged) = state.sampled;
        Counters { confirmed, received, effects, acknowledged }
    }

    pub(super) fn note_sampled(&self, effects: u64, acknowledged: u64) {
        self.lock().sampled = (effects, acknowledged);
    }

    /// A process was reaped.
    pub fn note_exited(&self, process: Process, exit: Exit) {
        let mut state = self.lock();
        state.silent.remove(&process);
        state.ended.insert(process, exit);
    }

    /// The runner is about to send a signal to a process. After SIGKILL (9) no other one counts:
    /// it is what ends the process, whatever is sent before the end is seen.
    pub fn note_signalled(&self, process: Process, signal: i32) {
        let mut state = self.lock();
        let noted = state.signalled.entry(process).or_insert(signal);
        if *noted != 9 {
            *noted = signal;
        }
    }

    /// The signal that the runner sent to a process, if any: the last one, or SIGKILL.
    pub fn signal_sent(&self, process: &Process) -> Option<i32> {
        self.lock().signalled.get(process).copied()
    }

    /// How a process ended, once it was reaped.
    pub fn exit_status(&self, process: &Process) -> Option<Exit> {
        self.lock().ended.get(process).copied()
    }

    /// A process was started and has to say hello.
    pub fn expect_hello(&self, process: Process) {
        self.lock().silent.insert(process, Instant::now());
    }

    /// A process said hello.
    pub fn note_hello(&self, process: &Process) {
        self.lock().silent.remove(process);
    }

    /// Whether a process that lives has not said hello yet.
    pub fn awaits_hello(&self, process: &Process) -> bool {
        self.lock().silent.contains_key(process)
    }

    /// Whether a process was told to end before it had said hello. What it says then are the last
    /// words of its runtime (a JVM writes them to standard output), and no message.
    pub fn was_signalled_before_hello(&self, process: &Process) -> bool {
        let state = self.lock();
        state.silent.contains_key(process) && state.signalled.contains_key(process)
    }

    /// A process said bye: it has nothing more to say.
    pub fn note_bye(&self, process: Process, error: Option<String>) {
        self.lock().parted.insert(process, error);
    }

    /// Whether a process said bye.
    pub fn has_sent_bye(&self, process: &Process) -> bool {
        self.lock().parted.contains_key(process)
    }

    /// Why a process gave up, if it said so in its bye.
    pub fn fatal_error(&self, process: &Process) -> Option<String> {
        self.lock().parted.get(process).cloned().flatten()
    }

    /// A process has connected and subscribed.
    pub fn note_ready(&self, process: Process) {
        self.lock().ready.insert(process);
    }

    /// A process was given partitions, or has lost them.
    pub fn note_rebalance(&self, process: &Process, change: &str, partitions: &[String]) {
        let mut state = self.lock();
        let own = state.assigned.entry(process.clone()).or_default();
        match change {
            "assigned" => own.extend(partitions.iter().cloned()),
            _ => own.retain(|partition| !partitions.contains(partition)),
        }
    }

    /// Whether a process has connected and subscribed.
    pub fn is_ready(&self, process: &Process) -> bool {
        self.lock().ready.contains(process)
    }

    /// Whether a process has a partition at least.
    pub fn has_partitions(&self, process: &Process) -> bool {
        self.lock().assigned.get(process).is_some_and(|own| !own.is_empty())
    }

    /// A process that was started so long ago and has not said hello.
    pub fn overdue_hello(&self, patience: Duration) -> Option<Process> {
        let state = self.lock();
        let mut late = state.silent.iter().filter(|(_, since)| since.elapsed() > patience);
        late.next().map(|(process, _)| process.clone())
    }

    /// A handler was handed an event; gives the number of deliveries of the unit so far.
    pub fn note_received(&self, event: &str, process: Process) -> u64 {
        self.lock().events.note_received(event, &process)
    }

    /// A handler has passed a point; whether its worker has never come so far with this event.
    pub fn note_failpoint(&self, at: &FailpointHit) -> bool {
        let mut state = self.lock();
        state.last.insert(at.process.clone(), at.clone());
        state.events.note_at(at)
    }

    /// The last point that a process has passed, with the event that it has in hand.
    pub fn last_failpoint(&self, process: &Process) -> Option<FailpointHit> {
        self.lock().last.get(process).cloned()
    }

    /// How many different events handlers were handed.
    pub fn events_received(&self) -> u32 {
        self.lock().events.received
    }

    /// Processes that received the event after this one did.
    pub fn later_receivers(&self, event: &str, process: &Process) -> Vec<Process> {
        let state = self.lock();
        let later = state.events.receivers(event).take_while(|own| *own != process);
        let mut later: Vec<Process> = later.cloned().collect();
        later.reverse();
        later
    }

    /// Whether a process was handed an event.
    pub fn has_received(&self, process: &Process, event: &str) -> bool {
        self.lock().events.receivers(event).any(|own| own == process)
    }

    /// What a process was handed by the word of its link, as if it held each of them.
    pub fn delivered_to(&self, process: &Process) -> Vec<FailpointHit> {
        self.lock().events.delivered_to(process)
    }

    pub(super) fn has_deliveries(&self, process: &Process) -> bool {
        self.lock().events.has_deliveries(process)
    }

    /// The number of confirmed events that this cursor acknowledges.
    pub(super) fn count_acknowledged(&self, cursor: &Cursor) -> u64 {
        self.lock().events.acknowledged(cursor)
    }

    /// An ACK call of a worker came back.
    pub fn note_ack_returned(&self, at: &FailpointHit) {
        self.lock().events.note_ack_call(at);
    }

    /// Counts a publish result, and returns whether it is the first of its process.
    pub fn count_publish_result(&self, process: &Process) -> bool {
        let mut state = self.lock();
        let results = state.publish_results.entry(process.clone()).or_default();
        *results += 1;
        *results == 1
    }

    pub(super) fn publish_results(&self, process: &Process) -> u64 {
        self.lock().publish_results.get(process).copied().unwrap_or_default()
    }

    /// A worker says that its ACK call returned well.
    pub fn note_ack_succeeded(&self, process: &Process, event: &str) {
        self.lock().events.note_acked(process, event);
    }

    /// Where the ACK calls of a process came back well, in that order.
    pub fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        self.lock().events.acknowledged_by(process)
    }

    /// A handler came to a barrier, where it stays unless that is closed.
    pub fn arrive_at_barrier(&self, fault: &str, at: &FailpointHit) -> BarrierArrival {
        let mut state = self.lock();
        let barrier = state.barriers.entry(fault.to_owned()).or_insert_with(|| Some(Vec::new()));
        let Some(held) = barrier else { return BarrierArrival::Closed };
        held.push(at.clone());
        if held.len() == 1 { BarrierArrival::First } else { BarrierArrival::Later }
    }

    /// Who is held at a barrier.
    pub fn paused_at_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.lock().barriers.get(fault).cloned().flatten().unwrap_or_default()
    }

    /// Who was held at a barrier; nobody is from now on.
    pub fn close_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.lock().barriers.insert(fault.to_owned(), None).flatten().unwrap_or_default()
    }

    /// A process has sent a statement to the database.
    pub fn note_statement(&self, process: &Process) {
        *self.lock().statements.entry(process.clone()).or_default() += 1;
    }

    /// How many statements each process has sent, where they are counted.
    pub fn statements(&self) -> BTreeMap<Process, u64> {
        self.lock().statements.clone()
    }

    /// A publication was confirmed, at this place if the client says one.
    pub fn note_confirmed(&self, event: &str, place: Option<&Position>) {
        self.lock().events.note_confirmed(event, place);
    }

    /// Events of which a publication was confirmed since the phase began.
    pub fn confirmed_in_phase(&self) -> Vec<String> {
        self.lock().events.confirmed_in_phase()
    }

    /// How many publications of this event were confirmed.
    pub fn confirmations(&self, event: &str) -> u32 {
        self.lock().events.confirmations(event)
    }

    /// Distinct events whose publication was confirmed.
    pub fn confirmed_events(&self) -> usize {
        self.lock().events.confirmed as usize
    }

    /// The publication of a dead letter failed.
    pub fn note_dlq_publish_failed(&self, event: &str) {
        self.lock().dead_letter_refused.insert(event.to_owned());
    }

    /// Whether any dead letter was refused.
    pub fn has_dlq_publish_failed(&self) -> bool {
        !self.lock().dead_letter_refused.is_empty()
    }

    /// A phase begins.
    pub fn note_phase(&self, name: &str) {
        let mut state = self.lock();
        state.phases.insert(name.to_owned());
        state.events.phase += 1;
    }

    /// Whether a phase has begun.
    pub fn has_phase_begun(&self, name: &str) -> bool {
        self.lock().phases.contains(name)
    }

    /// The n-th arrival of a handler at a fault's point.
    pub fn count_arrival(&self, fault: &str) -> u32 {
        let mut state = self.lock();
        let count = state.arrivals.entry(fault.to_owned()).or_default();
        *count += 1;
        *count
    }

    /// The event was handed over since whose frames a fault counts.
    pub fn start_counting_frames(&self, fault: &str) {
        self.lock().exchanges.insert(fault.to_owned());
    }

    /// Whether it was.
    pub fn is_counting_frames(&self, fault: &str) -> bool {
        self.lock().exchanges.contains(fault)
    }

    /// Runs `next` on the frame filter of a fault.
    pub(super) fn filter_frame(
        &self,
        fault: &str,
        next: impl FnOnce(&mut EventFrameFilter) -> bool,
    ) -> bool {
        next(self.lock().handlings.entry(fault.to_owned()).or_default())
    }

    /// Where the last publication of an event stands.
    pub(super) fn published_position(&self, event: &str) -> Option<Position> {
        self.lock().events.position(event)
    }

    /// Marks a fault as fired; false if it had fired before.
    pub fn mark_triggered(&self, fault: &str) -> bool {
        self.lock().fired.insert(fault.to_owned())
    }

    /// A fault strikes a frame of this process.
    pub fn note_affected_process(&self, fault: &str, process: &Process) {
        self.lock().struck.insert(fault.to_owned(), process.clone());
    }

    /// The process of whose frames a fault struck the last one.
    pub fn affected_process(&self, fault: &str) -> Option<Process> {
        self.lock().struck.get(fault).cloned()
    }

    /// Whether a fault has fired.
    pub fn is_triggered(&self, fault: &str) -> bool {
        self.lock().fired.contains(fault)
    }

    /// Whether a fault has met its frame, and holds it.
    pub fn is_frame_held(&self, fault: &str) -> bool {
        let state = self.lock();
        state.fired.contains(fault) && !state.released.contains(fault)
    }

    /// A fault holds its frame no longer.
    pub fn release_frame(&self, fault: &str) {
        self.lock().released.insert(fault.to_owned());
    }

    /// A fault has done what it does.
    pub fn note_fault_finished(&self, fault: &str) {
        self.lock().done.insert(fault.to_owned());
    }

    /// Whether a fault has done what it does.
    pub fn is_fault_finished(&self, fault: &str) -> bool {
        self.lock().done.contains(fault)
    }

    /// Stops the story early; the first reason stays.
    pub fn halt(&self, why: impl Into<String>) {
        self.lock().halt.get_or_insert(why.into());
    }

    /// Why the story is to be stopped, if it is.
    pub fn halt_reason(&self) -> Option<String> {
        self.lock().halt.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Failpoint;

    #[test]
    fn a_barrier_holds_until_it_is_closed() {
        let board = UnitProgress::default();
        let at = |worker: &str| FailpointHit {
            process: Process { worker: String::from(worker), incarnation: 1 },
            point: Failpoint::InTransaction,
            event: String::from("e-1"),
            delivery: 1,
            redelivery_count: None,
            position: None,
            fingerprint: None,
            held: true,
        };
        assert_eq!(board.arrive_at_barrier("b", &at("a")), BarrierArrival::First);
        assert_eq!(board.arrive_at_barrier("b", &at("b")), BarrierArrival::Later);
        assert_eq!(board.paused_at_barrier("b").len(), 2);
        assert_eq!(board.close_barrier("b").len(), 2);
        assert_eq!(board.arrive_at_barrier("b", &at("c")), BarrierArrival::Closed);
        assert!(board.paused_at_barrier("b").is_empty() && board.close_barrier("b").is_empty());
    }

    #[test]
    fn partitions_are_a_process_s_until_they_are_taken() {
        let board = UnitProgress::default();
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let both = [String::from("t/0"), String::from("t/1")];
        assert!(!board.has_partitions(&process));
        board.note_rebalance(&process, "assigned", &both);
        board.note_rebalance(&process, "revoked", &both[..1]);
        assert!(board.has_partitions(&process));
        board.note_rebalance(&process, "lost", &both);
        assert!(!board.has_partitions(&process));
    }

    #[test]
    fn a_frame_is_held_from_the_trigger_to_the_release() {
        let board = UnitProgress::default();
        assert!(!board.is_frame_held("f"));
        assert!(board.mark_triggered("f"));
        assert!(board.is_frame_held("f"));
        board.release_frame("f");
        assert!(!board.is_frame_held("f"));
    }

    #[test]
    fn who_has_said_hello_is_heard_to_its_end() {
        let board = UnitProgress::default();
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        board.expect_hello(process.clone());
        assert!(!board.was_signalled_before_hello(&process));
        board.note_signalled(process.clone(), 15);
        assert!(board.was_signalled_before_hello(&process));
        board.note_hello(&process);
        assert!(!board.was_signalled_before_hello(&process));
    }

    #[test]
    fn no_signal_counts_after_a_kill() {
        let board = UnitProgress::default();
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        assert_eq!(board.signal_sent(&process), None);
        for (sent, counts) in [(15, 15), (9, 9), (15, 9)] {
            board.note_signalled(process.clone(), sent);
            assert_eq!(board.signal_sent(&process), Some(counts));
        }
    }
}
