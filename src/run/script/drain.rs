//! Ends a script: receives and acknowledges what is left, first with the script's consumers, and
//! then with a new one if a backlog remains. That tells a stalled consumer from a lost message.
//! Every step has ended, so the drain needs no turns.

use std::time::Instant;

use super::polling::{ROUND, ROUND_MS};
use super::producer::REOPEN_INTERVAL;
use super::session::{Halt, Session};
use super::timeouts::{Timeouts, discovery_interval};
use crate::checks::spec::script::{Action, Step};
use crate::evidence::event::script::{Delivery, ScriptRecord};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::BrokerKind;

/// The broker can reject a consumer until it has noticed that the previous one has gone.
const OPEN_ATTEMPTS: u32 = 4;
/// How often the last consumer repeats failed ACKs. No later consumer would make up for them.
const ACK_RETRIES: u32 = 3;
/// Counting the backlog is slow. After this many rounds without a delivery, it is counted only once
/// in as many.
const ROUNDS_PER_COUNT: u32 = 6;

/// When a pass of the drain may end, apart from an empty backlog or a stall.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// Every message has been delivered and acknowledged, whether or not the broker knows it.
    AllAcknowledged,
    EmptyBacklog,
}

impl Session<'_> {
    pub(super) async fn drain(self) -> Result<(), Halt> {
        self.record(ScriptRecord::DrainStarted);
        if self.state().is_paused {
            self.call_each_consumer(Action::Resume).await;
        }
        self.end_transaction(Action::CommitTransaction).await;
        // Some clients fail their queued messages when they close, and others send them only then.
        self.allow_pending_publishes().await;
        self.close_producer().await;
        self.wait_for_publish_results().await;
        self.abort_leftover_transaction().await;
        self.close_oldest_consumers(self.outdated_consumer_count()).await;
        if self.drain_until(Goal::AllAcknowledged).await? == 0 {
            return Ok(());
        }
        // Closing a consumer sends its buffered ACKs.
        if self.unit.servers.backlog().await? == 0 {
            self.record(ScriptRecord::DrainEnded { backlog: 0, is_stalled: false });
            return Ok(());
        }
        self.drain_until(Goal::EmptyBacklog).await.map(drop)
    }

    /// How many consumers cannot be expected to find an added partition in time.
    fn outdated_consumer_count(self) -> usize {
        let state = self.state();
        if discovery_interval(&state.consumer_options).is_some() {
            return 0;
        }
        let consumers = state.consumers.iter();
        consumers.filter(|consumer| consumer.known_partitions < state.added_partitions).count()
    }

    /// Closes the consumers afterwards. Returns the backlog from before that.
    async fn drain_until(self, goal: Goal) -> Result<u64, Halt> {
        let mut retries_left = if goal == Goal::EmptyBacklog { ACK_RETRIES } else { 0 };
        let mut quiet_rounds: u32 = 0;
        let (backlog, is_stalled) = loop {
            self.wait_for_idle_consumers().await;
            let delivered_before = self.delivery_count();
            let failed = self.acknowledge_held().await;
            if !failed.is_empty() && retries_left > 0 {
                retries_left -= 1;
                self.state().messages.hold_again(failed);
            }
            self.cover_remaining_topics().await?;
            self.receive_round(Action::Receive, 1_000, ROUND_MS).await;
            if self.delivery_count() > delivered_before {
                quiet_rounds = 0;
                continue;
            }
            quiet_rounds += 1;
            if quiet_rounds > ROUNDS_PER_COUNT && !quiet_rounds.is_multiple_of(ROUNDS_PER_COUNT) {
                continue;
            }
            let backlog = self.unit.servers.backlog().await?;
            self.wait_for_idle_consumers().await;
            // A member may have polled during a slow count.
            if self.delivery_count() > delivered_before {
                quiet_rounds = 0;
                continue;
            }
            // Rounds wait for the worker and counts for the broker, but only their nominal length
            // counts. A busy machine therefore gets more time.
            let quiet = ROUND * quiet_rounds;
            let state = self.state();
            let has_met_goal = goal == Goal::AllAcknowledged && state.messages.awaited.is_empty();
            let is_done = backlog == 0 || has_met_goal;
            if is_done || quiet >= Timeouts::new(self.unit, &state).stall() {
                break (backlog, !is_done);
            }
        };
        self.record(ScriptRecord::DrainEnded { backlog, is_stalled });
        // A stalled client may have a thread that spins.
        self.state().is_worker_tainted |= is_stalled;
        self.close_oldest_consumers(usize::MAX).await;
        Ok(backlog)
    }

    async fn cover_remaining_topics(self) -> Result<(), EnvError> {
        let topics = self.topics_to_cover();
        if topics.is_empty() {
            return Ok(());
        }
        // Another consumer with the same instance id would fence the open one.
        let is_static = self.unit.script.has_static_members() && !self.state().consumers.is_empty();
        for _ in 0..OPEN_ATTEMPTS {
            let is_covered = if is_static {
                self.subscribe(self.unit.all_topics()).await
            } else {
                self.open_consumers(&topics, 1).await
            };
            if is_covered {
                return Ok(());
            }
            wait::sleep_until(Instant::now() + REOPEN_INTERVAL).await;
        }
        Err(EnvError::new("drain", "the worker cannot open a consumer"))
    }

    /// The topics for another consumer. There are none until the open ones have received their own
    /// messages, because a rebalance could hide a stall.
    fn topics_to_cover(self) -> Vec<u32> {
        let state = self.state();
        let mut topics = self.unit.all_topics();
        topics.retain(|topic| !state.has_consumer_of(*topic));
        let mut undelivered = state.messages.undelivered.iter();
        if topics.is_empty() || undelivered.any(|event| state.can_receive(event)) {
            return Vec::new();
        }
        // A consumer with a manual assignment replaces the previous one.
        if self.unit.script.uses(Action::Assign) { self.unit.all_topics() } else { topics }
    }

    /// Returns the messages whose call failed.
    async fn acknowledge_held(self) -> Vec<Delivery> {
        let action = match self.unit.unit.broker {
            BrokerKind::Kafka if self.unit.is_share_group() => {
                if !self.state().messages.held.is_empty() {
                    self.accept_shared_records().await;
                    self.call_each_consumer(Action::CommitPosition).await;
                }
                // The broker redelivers a record whose acknowledgment has failed.
                return Vec::new();
            }
            BrokerKind::Kafka => Action::Commit,
            BrokerKind::Pulsar => Action::Ack,
        };
        self.settle(&Step::from(action)).await
    }
}
