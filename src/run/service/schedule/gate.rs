//! Decides which statements of a pair wait in the proxy. It has no clock and does no I/O.

use std::collections::{BTreeSet, VecDeque};
use std::mem::take;

use crate::checks::service::races::holds::HoldPoints;
use crate::evidence::event::Process;
use crate::evidence::event::footprint::Statement;

/// A service that polls for a lock sends any number.
const MAX_STATEMENTS_PER_EVENT: usize = 60;

/// The state of one step.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    polls: BTreeSet<String>,
    events: Vec<EventState>,
    /// The point at which the first event is still to be held.
    hold: Option<u32>,
    /// The index of the statement that is being held.
    pub(super) held: Option<usize>,
    /// Only the event at the front may send statements, until it commits.
    pub(super) turns: VecDeque<u32>,
    pub(super) statements: Vec<(u32, String)>,
    pub(super) commits: Vec<u32>,
    pub(super) has_split_transaction: bool,
}

#[derive(Debug, Default)]
struct EventState {
    event: u32,
    points: HoldPoints,
    statements: usize,
    is_committing: bool,
    /// Whether its latest statement is a plain COMMIT, which waits for no row lock.
    is_at_commit: bool,
    /// The place in `commits` of a released COMMIT. The event that waited for its locks can get
    /// its own response first.
    commit_index: Option<usize>,
    /// Since its latest commit.
    has_read: bool,
    /// Whether a read is pipelined behind its unconfirmed commit, and so outlasts its turn.
    has_read_ahead: bool,
    /// The number of commits when it lost its turn after a read.
    interrupted_at: Option<usize>,
    paused: Option<Process>,
}

impl Gate {
    pub(super) fn new(events: &[u32], hold: Option<u32>, polls: BTreeSet<String>) -> Self {
        let events = events.iter().map(|&event| EventState { event, ..EventState::default() });
        Self { polls, events: events.collect(), hold, ..Self::default() }
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.held.is_some()
    }

    pub(super) fn events(&self) -> Vec<u32> {
        self.events.iter().map(|state| state.event).collect()
    }

    pub(super) fn count_statements(&self, events: &[u32]) -> usize {
        let selected = self.events.iter().filter(|state| events.contains(&state.event));
        selected.map(|state| state.statements).sum()
    }

    /// Returns whether the statement must wait.
    pub(super) fn on_statement(
        &mut self,
        event: u32,
        process: &Process,
        statement: &Statement,
    ) -> bool {
        let is_poll = !statement.has_id && self.polls.contains(&statement.text);
        let position = self.events.iter().position(|state| state.event == event);
        let Some(index) = position else { return false };
        if is_poll {
            // The handler can send the same query.
            return statement.reads && self.awaits_turn(event, process);
        }
        let state = &mut self.events[index];
        let point = state.points.advance(statement);
        let is_commit = point.is_some_and(|point| point.is_commit);
        state.has_read_ahead |= state.is_committing && statement.reads;
        state.has_read_ahead &= !is_commit;
        state.is_committing |= is_commit;
        state.is_at_commit = statement.commits && !statement.writes;
        state.commit_index = None;
        state.has_read |= statement.reads;
        state.statements += 1;
        let is_held = index == 0 && point.is_some_and(|point| Some(point.number) == self.hold);
        if is_held {
            self.held = Some(self.statements.len());
        }
        if is_held || state.statements <= MAX_STATEMENTS_PER_EVENT {
            self.statements.push((event, statement.text.clone()));
        }
        is_held || self.awaits_turn(event, process)
    }

    /// Returns whether it is the other event's turn, so that a request of this one must wait.
    pub(super) fn awaits_turn(&mut self, event: u32, process: &Process) -> bool {
        let is_early = self.turns.front().is_some_and(|turn| *turn != event);
        let state = self.events.iter_mut().find(|state| state.event == event);
        let Some(state) = state.filter(|_| is_early) else { return false };
        state.paused = Some(process.clone());
        true
    }

    /// Ends a turn without a commit. The event may have finished, or only be slow.
    pub(super) fn skip_turn(&mut self) {
        let turn = self.turns.pop_front();
        let state = self.events.iter_mut().find(|state| Some(state.event) == turn);
        if let Some(state) = state.filter(|state| state.has_read) {
            state.interrupted_at.get_or_insert(self.commits.len());
        }
    }

    /// The server has confirmed a commit.
    pub(super) fn on_commit(&mut self, event: u32) {
        let Some(state) = self.events.iter_mut().find(|state| state.event == event) else { return };
        if take(&mut state.is_committing) {
            state.has_read = false;
            self.has_split_transaction |=
                state.interrupted_at.take().is_some_and(|count| count < self.commits.len());
            self.commits.insert(state.commit_index.take().unwrap_or(self.commits.len()), event);
            if self.turns.front() == Some(&event) {
                self.turns.pop_front();
                state.interrupted_at = state.has_read_ahead.then_some(self.commits.len());
            }
        }
    }

    pub(super) fn release(&mut self) {
        self.hold = None;
        if self.held.take().is_some() && self.events[0].is_at_commit {
            self.events[0].commit_index = Some(self.commits.len());
        }
    }

    pub(super) fn blocks(&self, process: &Process) -> bool {
        let mut paused = self.events.iter().filter(|state| state.paused.as_ref() == Some(process));
        let has_turn = |turn: &u32| paused.any(|state| state.event == *turn);
        self.held.is_some() || !self.turns.front().is_none_or(has_turn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instance(event: u32) -> Process {
        Process { worker: format!("consumer-{event}"), incarnation: 1 }
    }

    fn send(gate: &mut Gate, event: u32, text: &str) -> bool {
        let statement = Statement {
            text: text.to_owned(),
            reads: text == "read",
            writes: text.contains("write"),
            commits: text.contains("commit"),
            ..Statement::default()
        };
        gate.on_statement(event, &instance(event), &statement)
    }

    #[test]
    fn only_the_first_event_waits_at_its_hold_point() {
        let poll = "poll: write, commit";
        let mut gate = Gate::new(&[1, 2], Some(2), [poll.to_owned()].into());
        for text in [poll, "read", "write", "write"] {
            assert!(!send(&mut gate, 1, text));
        }
        assert!(send(&mut gate, 1, "commit"));
        for text in ["read", "write", "commit"] {
            assert!(!send(&mut gate, 2, text));
        }
        assert!(gate.blocks(&instance(1)));
        gate.release();
        assert!(!gate.blocks(&instance(1)));
    }

    #[test]
    fn a_released_commit_precedes_the_one_that_waited_for_it_unless_it_is_retried() {
        for (retry, expected) in [(&[][..], [1, 2]), (&["write", "commit"], [2, 1])] {
            let mut gate = Gate::new(&[1, 2], Some(1), BTreeSet::new());
            send(&mut gate, 1, "write");
            assert!(send(&mut gate, 1, "commit"));
            send(&mut gate, 2, "write, commit");
            gate.release();
            gate.on_commit(2);
            for text in retry {
                send(&mut gate, 1, text);
            }
            gate.on_commit(1);
            assert_eq!(gate.commits, expected);
        }
    }

    #[test]
    fn a_skipped_turn_splits_a_transaction_only_between_its_read_and_its_commit() {
        for (before, after, is_split) in
            [("read", "write, commit", true), ("read", "commit", false), ("write", "commit", false)]
        {
            let mut gate = Gate::new(&[1, 2], None, BTreeSet::new());
            gate.turns.extend([1, 2]);
            send(&mut gate, 1, before);
            gate.skip_turn();
            for (event, text) in [(2, "write, commit"), (1, after)] {
                assert!(!send(&mut gate, event, text));
                gate.on_commit(event);
            }
            assert_eq!(gate.has_split_transaction, is_split, "{before}; {after}");
        }
    }

    #[test]
    fn a_read_behind_an_unconfirmed_commit_splits_the_next_transaction() {
        for (pipelined, is_split) in [("read", true), ("write", false)] {
            let mut gate = Gate::new(&[1, 2], None, BTreeSet::new());
            gate.turns.extend([1, 2, 1]);
            send(&mut gate, 1, "write, commit");
            for (event, text) in [(1, pipelined), (2, "write, commit"), (1, "write, commit")] {
                assert!(!send(&mut gate, event, text));
                gate.on_commit(event);
            }
            assert_eq!(gate.has_split_transaction, is_split, "{pipelined}");
        }
    }

    #[test]
    fn a_query_that_is_also_a_poll_waits_for_its_turn() {
        let mut gate = Gate::new(&[1, 2], None, [String::from("read")].into());
        gate.turns.extend([1, 2]);
        assert!(!send(&mut gate, 1, "read"));
        assert!(send(&mut gate, 2, "read"));
    }

    #[test]
    fn a_turn_ends_at_the_commit_of_a_write() {
        let mut gate = Gate::new(&[1, 2], None, BTreeSet::new());
        gate.turns.extend([1, 2, 1]);
        assert!(!gate.awaits_turn(1, &instance(1)));
        assert!(gate.awaits_turn(2, &instance(2)));
        for (text, is_still_blocked) in [("commit", true), ("write, commit", false)] {
            assert!(!send(&mut gate, 1, text));
            gate.on_commit(1);
            assert_eq!(gate.blocks(&instance(2)), is_still_blocked);
        }
        assert!(send(&mut gate, 1, "read"));
    }
}
