//! Receives messages for a step, and polls Kafka's group members as their own threads would.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use super::session::Session;
use super::state::{Party, State};
use super::timeouts::duration_option;
use crate::checks::spec::script::{Action, Step};
use crate::host::wait;
use crate::names::BrokerKind;
use crate::run::worker::calls::Arguments;

/// Consumers receive in rounds of this length, because each must poll for a rebalance to finish.
pub(super) const ROUND_MS: u32 = 250;
pub(super) const ROUND: Duration = Duration::from_millis(ROUND_MS as u64);
const DEFAULT_RECEIVE_MS: u32 = 2_000;
/// The default while messages are known to be due, so that a busy machine does not skip steps.
const PATIENT_RECEIVE_MS: u32 = 6_000;
/// A member's call that takes this long may be waiting for the others to rejoin the group.
const BLOCKED_CALL: Duration = Duration::from_secs(1);
const KEEP_ALIVE_POLL_MS: u32 = 100;

impl Session<'_> {
    /// Other steps can use the consumers between its rounds.
    pub(super) async fn receive(self, step: &Step) {
        let mut turn = self.take_consumer_turn().await;
        self.ensure_consumer().await;
        let target = self.delivery_count() + step.count.unwrap_or(1);
        let started = Instant::now();
        while self.delivery_count() < target && !self.state().consumers.is_empty() {
            let expects_messages = self.state().expects_messages();
            let default_ms = if expects_messages { PATIENT_RECEIVE_MS } else { DEFAULT_RECEIVE_MS };
            let elapsed_ms = u32::try_from(started.elapsed().as_millis()).unwrap_or(u32::MAX);
            let remaining_ms = step.ms.unwrap_or(default_ms).saturating_sub(elapsed_ms);
            if remaining_ms == 0 {
                break;
            }
            let count = target - self.delivery_count();
            self.receive_round(step.action, count, remaining_ms.min(ROUND_MS)).await;
            drop(turn);
            turn = self.take_consumer_turn().await;
        }
    }

    pub(super) fn delivery_count(self) -> u32 {
        self.state().messages.delivery_count
    }

    /// Lets all consumers receive at the same time.
    pub(super) async fn receive_round(self, action: Action, count: u32, timeout_ms: u32) {
        self.accept_shared_records().await;
        // A share consumer must not poll again while it holds records.
        let count = if self.unit.is_share_group() { 1 } else { count };
        let round_end = Instant::now() + Duration::from_millis(timeout_ms.into());
        let names = self.state().consumer_names();
        let calls = self.poll(action, &names, &Arguments::Receive { count, timeout_ms });
        if !self.wait_for_calls(calls).await {
            // A call that fails at once must not fill the history.
            wait::sleep_until(round_end).await;
        }
    }

    /// Returns the ids of the calls.
    fn poll(self, action: Action, names: &[String], arguments: &Arguments) -> Vec<u32> {
        for consumer in &mut self.state().consumers {
            if names.contains(&consumer.name) {
                consumer.last_poll = Instant::now();
            }
        }
        names.iter().map(|name| self.invoke(action, name, 0, arguments)).collect()
    }

    pub(super) async fn keep_members_polling(self) -> Infallible {
        let has_rebalances = match self.unit.unit.broker {
            BrokerKind::Kafka => {
                !self.unit.is_share_group() && !self.unit.script.uses(Action::Assign)
            }
            BrokerKind::Pulsar => false,
        };
        if !has_rebalances {
            std::future::pending::<()>().await;
        }
        let arguments = Arguments::Receive { count: 1, timeout_ms: KEEP_ALIVE_POLL_MS };
        loop {
            wait::sleep_until(Instant::now() + ROUND).await;
            let names = members_to_poll(&self.state(), Instant::now());
            self.poll(Action::Receive, &names, &arguments);
        }
    }
}

/// The idle members that another may be waiting for, or that would soon leave their group.
fn members_to_poll(state: &State, now: Instant) -> Vec<String> {
    if state.running_calls.values().any(|call| call.action == Action::SendOffsets) {
        return Vec::new();
    }
    let is_one_blocked = state
        .consumer_calls()
        .any(|call| !call.action.opens_consumer() && now - call.started >= BLOCKED_CALL);
    let max_interval = duration_option(&state.consumer_options, "max.poll.interval.ms");
    let interval = max_interval.filter(|_| !state.is_in_wait_step).map(|max| max / 2);
    let mut names = Vec::new();
    for consumer in &state.consumers {
        let party = Party::Consumer(consumer.name.clone());
        let is_idle = state.consumer_calls().all(|call| call.party != party);
        let is_due = interval.is_some_and(|interval| now - consumer.last_poll >= interval);
        if is_idle && (is_one_blocked || is_due) {
            names.push(consumer.name.clone());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::super::state::{Consumer, RunningCall};
    use super::*;

    fn two_members(last_poll: Instant) -> State {
        let member = |name: &str| Consumer {
            name: name.to_owned(),
            topics: vec![1],
            last_poll,
            known_partitions: 0,
        };
        let consumer_options = [("max.poll.interval.ms".to_owned(), "10000".to_owned())].into();
        State { consumers: vec![member("a"), member("b")], consumer_options, ..State::default() }
    }

    #[test]
    fn a_member_polls_while_another_is_blocked() {
        let started = Instant::now();
        let mut state = two_members(started);
        let party = Party::Consumer(String::from("a"));
        state.running_calls.insert(1, RunningCall { action: Action::Commit, party, started });
        assert!(members_to_poll(&state, started).is_empty());
        assert_eq!(members_to_poll(&state, started + BLOCKED_CALL), ["b"]);
    }

    #[test]
    fn members_poll_in_time_unless_the_script_waits_or_sends_their_offsets() {
        let started = Instant::now();
        let later = started + Duration::from_secs(5);
        let mut state = two_members(started);
        assert_eq!(members_to_poll(&state, later), ["a", "b"]);
        let call = RunningCall { action: Action::SendOffsets, party: Party::Producer, started };
        state.running_calls.insert(1, call);
        assert!(members_to_poll(&state, later).is_empty());
        let waiting = State { is_in_wait_step: true, ..two_members(started) };
        assert!(members_to_poll(&waiting, later).is_empty());
    }
}
