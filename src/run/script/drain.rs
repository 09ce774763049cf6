//! Ends a script: receives and acknowledges what is left, first with the script's consumers, and
//! then with a new one if a backlog remains.

use std::time::Duration;

use super::session::{Halt, Session};
use super::steps::RECEIVE_TURN_MS;
use crate::brokers::BrokerError;
use crate::env::EnvError;
use crate::evidence::event::script::ScriptRecord;
use crate::names::{BrokerKind, TopicRole};
use crate::spec::script::{Action, Step};

/// Delivery has stalled after this long, plus the consumer's timers. It allows for a reconnect or
/// a rebalance.
const STALL_TIMEOUT: Duration = Duration::from_secs(8);
/// Enough for a producer to send its last batch by itself.
const BATCH_TIMEOUT: Duration = Duration::from_secs(2);
/// The consumer options that can delay a delivery or an ACK.
const TIMERS: [&str; 5] =
    ["ack_group_ms", "ack_timeout_ms", "ack_timeout_tick_ms", "nack_delay_ms", "nack_delay_max_ms"];
/// The broker can reject a consumer until it has noticed that the previous one has gone.
const OPEN_ATTEMPTS: u32 = 3;

/// When a pass of the drain may end, apart from an empty backlog or a stall.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// Every message has been delivered and acknowledged, whether or not the broker knows it.
    AllAcknowledged,
    EmptyBacklog,
}

impl Session<'_> {
    pub(super) async fn drain(&mut self) -> Result<(), Halt> {
        self.record(ScriptRecord::DrainStarted);
        if self.is_paused {
            self.run_step(&Step::from(Action::Resume)).await?;
        }
        // Some clients fail their queued messages when they close, and others send them only then.
        self.allow_publishes(BATCH_TIMEOUT).await?;
        self.run_step(&Step::from(Action::CloseProducer)).await?;
        self.wait_for_publish_results().await?;
        if self.drain_until(Goal::AllAcknowledged).await? == 0 {
            return Ok(());
        }
        // Closing a consumer sends its buffered ACKs.
        if self.backlog().await? == 0 {
            self.record(ScriptRecord::DrainEnded { backlog: 0, is_stalled: false });
            return Ok(());
        }
        self.drain_until(Goal::EmptyBacklog).await.map(drop)
    }

    /// Closes the consumers afterwards. Returns the backlog from before that.
    async fn drain_until(&mut self, goal: Goal) -> Result<u64, Halt> {
        self.ensure_consumer().await?;
        let stall_timeout = self.stall_timeout();
        let mut quiet = Duration::ZERO;
        let (backlog, is_stalled) = loop {
            self.acknowledge_held().await?;
            let delivered_before = self.delivery_count;
            self.receive_turn(Action::Receive, 1_000, RECEIVE_TURN_MS).await?;
            if self.delivery_count > delivered_before {
                quiet = Duration::ZERO;
                continue;
            }
            // Only a turn in which the worker and the broker have answered counts, and only with
            // its nominal length. A busy machine therefore gets more time.
            let backlog = self.backlog().await?;
            quiet += Duration::from_millis(RECEIVE_TURN_MS.into());
            let is_done = backlog == 0 || goal == Goal::AllAcknowledged && self.awaited.is_empty();
            if is_done || quiet >= stall_timeout {
                break (backlog, !is_done);
            }
        };
        self.record(ScriptRecord::DrainEnded { backlog, is_stalled });
        while !self.consumers.is_empty() {
            self.close_oldest_consumer().await?;
        }
        Ok(backlog)
    }

    async fn ensure_consumer(&mut self) -> Result<(), Halt> {
        for _ in 0..OPEN_ATTEMPTS {
            if self.consumers.is_empty() {
                self.open_consumer().await?;
            }
        }
        if self.consumers.is_empty() {
            return Err(EnvError::new("drain", "the worker cannot open a consumer").into());
        }
        Ok(())
    }

    async fn acknowledge_held(&mut self) -> Result<(), Halt> {
        let action = match self.unit.unit.broker {
            BrokerKind::Kafka => Action::Commit,
            BrokerKind::Pulsar => Action::Ack,
        };
        self.run_step(&Step::from(action)).await
    }

    fn stall_timeout(&self) -> Duration {
        let option_ms = |name: &&str| self.consumer_options.get(*name)?.parse::<u64>().ok();
        let timers_ms = TIMERS.iter().filter_map(option_ms).fold(0, u64::saturating_add);
        let retries = self.unit.script.steps.iter().filter(|step| step.action == Action::Retry);
        let retry_ms = retries.filter_map(|step| step.ms).max().unwrap_or(0);
        STALL_TIMEOUT + Duration::from_millis(timers_ms) + Duration::from_millis(retry_ms.into())
    }

    /// The unacknowledged entries of the source topic and the retry topic.
    async fn backlog(&mut self) -> Result<u64, Halt> {
        let unit = self.unit;
        let backlog_of = |topic| unit.broker.backlog(&unit.names, topic, unit.subscription());
        let read = async {
            // A message moves from the source topic to the retry topic, so this order misses none.
            let mut backlog = backlog_of(TopicRole::Source).await?;
            if unit.script.uses(Action::Retry) {
                backlog += backlog_of(TopicRole::Retry).await?;
            }
            Ok::<u64, BrokerError>(backlog)
        };
        let backlog = self.listen_during(read).await?;
        Ok(backlog.map_err(|error| EnvError::new("drain", error))?)
    }
}
