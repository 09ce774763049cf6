//! What each fault, rebalance and expired timer of a script can explain, and for how long. Rules
//! ask this model instead of looking at faults.

mod faults;

use std::collections::BTreeMap;

use super::periods::{FOREVER, Period, Periods};
use super::trace::{Call, SECOND, Trace};
use crate::checks::runner_stalls::RunnerStalls;
use crate::checks::spec::script::Action;
use crate::evidence::event::script::{AssignmentChange, FrameKind};
use crate::evidence::starvation::Starvation;

/// The time in which a client reconnects or rejoins, apart from its backoff.
const RECOVERY_TIME: u64 = 3 * SECOND;
/// A call can fail this long before the client has reconnected or rejoined its group.
const DETECTION_TIME: u64 = 10 * SECOND;
/// A lost connection can affect messages this long before and after the runner learns of it.
const RECONNECT_SLACK: u64 = SECOND;
/// Kafka's default, which is a broker setting in the consumer group protocol.
const DEFAULT_SESSION_TIMEOUT: u64 = 45 * SECOND;

/// Something that a correct client and broker may do during a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// A producer's requests fail or wait. It ends when the fault heals.
    ProducerFault,
    /// A producer's calls and publishes fail or wait. It ends when the producer has recovered.
    ProducerTrouble,
    /// A producer that is open now fails for good, or starts a new sequence.
    ProducerFatal,
    /// The broker refuses a publish, and accepts a later one.
    PublishRefused,
    /// A publish with `acks=1` is lost with its leader.
    LeaderChange,
    /// A consumer's calls fail.
    ConsumerError,
    /// A consumer's calls on partitions or records fail, because it no longer has them.
    OwnershipError,
    /// A consumer that is open now fails for good, or resets its position.
    ConsumerFatal,
    /// A consumer receives nothing, and its calls wait. The runner itself allows for session
    /// timeouts and record locks before it records a stall or a hang.
    ConsumerDelay,
    /// An unconfirmed ACK, commit or delivery is lost, or a commit is retried after a later one.
    LostAck,
    /// The broker forgets confirmed ACKs, or applies an old commit.
    AckRollback,
    /// Pulsar redelivers the messages that it has dispatched.
    Redelivery,
    /// Two consumers are open.
    SeveralConsumers,
}

#[derive(Default)]
pub(super) struct Excuses {
    periods: BTreeMap<Effect, Periods>,
    stalls: Option<RunnerStalls>,
    starvation: Starvation,
    /// The end of each fault that reached a consumer, and the fetches that it can have wasted.
    lost_fetches: Vec<(u64, u64)>,
    /// When the last fault that had an effect ended.
    pub(super) healed: Option<u64>,
}

impl Excuses {
    pub(super) fn of(trace: &Trace<'_>) -> Self {
        let mut builder =
            Builder { trace, periods: BTreeMap::new(), lost_fetches: Vec::new(), healed: None };
        for call in &trace.calls {
            builder.add_fault(call);
            builder.add_call(call);
        }
        builder.add_resubscriptions();
        builder.add_rebalances();
        builder.add_slow_polls();
        builder.add_broker_timers();
        let periods = builder.periods.into_iter();
        Self {
            periods: periods.map(|(effect, periods)| (effect, Periods::merge(periods))).collect(),
            stalls: RunnerStalls::from_history(trace.history),
            starvation: Starvation::of_all_processes(trace.history.records()),
            lost_fetches: builder.lost_fetches,
            healed: builder.healed,
        }
    }

    /// Whether the effect was possible at some time in this interval.
    pub(super) fn allow(&self, effect: Effect, from: u64, to: u64) -> bool {
        self.periods.get(&effect).is_some_and(|periods| periods.overlaps(from, to))
    }

    pub(super) fn first_from(&self, effect: Effect, time: u64) -> Option<Period> {
        self.periods.get(&effect)?.first_from(time)
    }

    /// The end of the last period that has started by `time`. It can be later than `time`.
    pub(super) fn last_end(&self, effect: Effect, time: u64) -> Option<u64> {
        self.periods.get(&effect)?.last_by(time).map(|(_, end)| end)
    }

    /// How often faults can have made a share group release a record since `time`.
    pub(super) fn lost_fetches(&self, time: u64) -> u64 {
        let later = self.lost_fetches.iter().filter(|(end, _)| *end >= time);
        later.map(|(_, count)| *count).fold(0, u64::saturating_add)
    }

    /// The part of a wait that came after the effect had ended, less any stall of the machine.
    pub(super) fn unexplained_time(&self, effect: Effect, from: u64, to: u64) -> u64 {
        let from = from.max(self.last_end(effect, to).unwrap_or(0)).min(to);
        let stall = self.stalls.as_ref().map_or(0, |stalls| stalls.longest_during(from, to));
        (to - from).saturating_sub(stall.max(self.starvation.during(from, to)))
    }

    /// Whether a wait was long enough for a timeout, and much of it went to a busy machine.
    pub(super) fn may_time_out_under_load(&self, from: u64, to: u64) -> bool {
        let waited = to.saturating_sub(from);
        waited >= SECOND && self.starvation.during(from, to) * 3 >= waited
    }

    /// Whether a busy machine can have made a round trip outlast a timer during a wait. A delay
    /// counts twice, because both the request and the response pass the proxy.
    pub(super) fn may_outlast_under_load(&self, timer: u64, from: u64, to: u64) -> bool {
        let round_trip = self.starvation.peak_during(from, to).saturating_mul(2);
        timer > 0 && round_trip.min(to.saturating_sub(from)) >= timer
    }
}

struct Builder<'t, 'a> {
    trace: &'t Trace<'a>,
    periods: BTreeMap<Effect, Vec<Period>>,
    lost_fetches: Vec<(u64, u64)>,
    healed: Option<u64>,
}

impl Builder<'_, '_> {
    /// The effects are possible during the period, and for `lag` after it.
    fn add(&mut self, effects: &[Effect], (start, end): Period, lag: u64) {
        for effect in effects {
            self.periods.entry(*effect).or_default().push((start, end.saturating_add(lag)));
        }
    }

    fn add_call(&mut self, call: &Call<'_>) {
        let period = call.period();
        match call.action {
            Action::RedeliverAll => self.add(&[Effect::Redelivery], period, RECONNECT_SLACK),
            Action::CloseConsumer => {
                self.add(&[Effect::Redelivery], period, RECONNECT_SLACK);
                // A static member does not leave its group.
                let instance = self.trace.consumer_option("group.instance.id");
                if let Some(closed) = call.returned
                    && instance.is_some_and(|id| !id.is_empty())
                {
                    self.add_absent_member((closed, closed));
                }
            }
            Action::Rewind => {
                // The broker closes the consumer, and resets the cursor.
                self.add(&[Effect::ConsumerError], period, RECOVERY_TIME);
                self.add(&[Effect::Redelivery, Effect::AckRollback], period, FOREVER);
            }
            Action::OpenProducer if self.trace.overlaps_other_close(call) => {
                // The new producer fences the old one.
                self.add(&[Effect::ProducerFatal], period, 0);
            }
            _ => {}
        }
    }

    /// A member that the coordinator still counts causes a rebalance when its session ends.
    fn add_absent_member(&mut self, period: Period) {
        let is_set_by_broker = self.trace.consumer_option("group.protocol") == Some("consumer");
        let session = match self.trace.consumer_timer("session.timeout.ms") {
            timeout if timeout > 0 && !is_set_by_broker => timeout,
            _ => DEFAULT_SESSION_TIMEOUT,
        };
        self.add(&[Effect::OwnershipError], period, session.saturating_add(RECOVERY_TIME));
    }

    /// A Pulsar consumer subscribed again by itself. A busy machine can cause that without a fault.
    fn add_resubscriptions(&mut self) {
        let trace = self.trace;
        let opens = trace.calls_of(Action::OpenConsumer);
        let opening = Periods::merge(opens.map(Call::period).collect());
        let subscribes = trace.frames.iter().filter(|frame| frame.kind == FrameKind::Subscribe);
        for at in subscribes.map(|frame| frame.at).filter(|at| !opening.overlaps(*at, *at)) {
            let undetected = (at.saturating_sub(DETECTION_TIME), at);
            self.add(&[Effect::ConsumerError], undetected, RECOVERY_TIME);
            let reconnecting = (at.saturating_sub(RECONNECT_SLACK), at);
            self.add(&[Effect::Redelivery, Effect::LostAck], reconnecting, RECONNECT_SLACK);
        }
    }

    fn add_rebalances(&mut self) {
        let trace = self.trace;
        // The broker can move partitions or keys between consumers at any time.
        let moved = if trace.is_kafka() { Effect::OwnershipError } else { Effect::Redelivery };
        for period in trace.concurrent_consumers() {
            self.add(&[Effect::SeveralConsumers, moved], period, RECOVERY_TIME);
        }
        for consumer in trace.consumers() {
            let closing = consumer.closing.unwrap_or(FOREVER);
            for rebalance in consumer.rebalances_in(0, closing) {
                let is_consuming = consumer.first_delivery.is_some_and(|at| at < rebalance.at);
                let effects: &[Effect] = match rebalance.change {
                    Some(AssignmentChange::Lost(_)) => &[Effect::ConsumerError, Effect::LostAck],
                    _ if !is_consuming => continue,
                    Some(_) => &[Effect::OwnershipError],
                    None => &[Effect::ConsumerError],
                };
                let undetected = (rebalance.at.saturating_sub(DETECTION_TIME), rebalance.at);
                self.add(effects, undetected, RECOVERY_TIME);
            }
        }
    }

    /// A Kafka consumer leaves its group if the script does not poll in time.
    fn add_slow_polls(&mut self) {
        let trace = self.trace;
        let interval = trace.consumer_timer("max.poll.interval.ms");
        for consumer in trace.consumers().filter(|_| interval > 0) {
            let polls = trace.calls_by(consumer).filter(|call| call.action.receives());
            let end = consumer.closed.unwrap_or(trace.ended);
            let mut previous_poll = consumer.opened;
            for (invoked, returned) in polls.map(Call::period).chain([(end, end)]) {
                let expiry = previous_poll.saturating_add(interval);
                if expiry < returned {
                    let effects = [Effect::ConsumerError, Effect::LostAck];
                    self.add(&effects, (expiry, returned), RECOVERY_TIME);
                }
                previous_poll = invoked;
            }
        }
    }

    /// The broker ends transactions and record locks that the script has held for too long.
    fn add_broker_timers(&mut self) {
        let trace = self.trace;
        let timeout = trace.producer_timer("transaction.timeout.ms");
        for transaction in trace.transactions.iter().filter(|_| timeout > 0) {
            let expiry = transaction.began.saturating_add(timeout);
            let ended = transaction.ended.unwrap_or(trace.ended);
            if expiry < ended {
                self.add(&[Effect::ProducerFatal], (expiry, ended), 0);
            }
        }
        let Some(group) = trace.setup.share_group else { return };
        for consumer in trace.consumers() {
            let expiry = consumer.opened.saturating_add(group.lock());
            let closed = consumer.closed.unwrap_or(FOREVER);
            if expiry < closed {
                self.add(&[Effect::OwnershipError], (expiry, closed), 0);
            }
        }
    }
}
