//! How long a correct client may take, given its options and the faults so far. A longer limit
//! costs time only in a script that hangs or stalls.

use std::time::Duration;

use super::ScriptUnit;
use super::state::State;
use crate::checks::spec::script::{Action, Script};
use crate::names::{BrokerKind, Properties};
use crate::suite::definition::vocabulary::RECORD_LOCK_SETTING;

const HANG_TIMEOUT: Duration = Duration::from_secs(25);
/// Clients check their timeouts only periodically, or after the current attempt.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(15);
/// The time allowed without progress, before timers and backoff are added. It allows for a
/// reconnect or a rebalance.
const STALL_TIMEOUT: Duration = Duration::from_secs(8);
/// The longest delay between two attempts in the Pulsar clients. Those of Kafka wait less.
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// The default of the Kafka clients, and of the broker for the newer group protocols.
const DEFAULT_SESSION_TIMEOUT: Duration = Duration::from_secs(45);
/// The drain does not wait longer for a consumer to find a new partition.
const MAX_DISCOVERY_INTERVAL: Duration = Duration::from_secs(10);

const REQUEST_TIMEOUTS: [&str; 3] =
    ["request.timeout.ms", "socket.timeout.ms", "operation_timeout_ms"];
const CALL_TIMEOUTS: [&str; 2] = ["default.api.timeout.ms", "max.block.ms"];
const PUBLISH_TIMEOUTS: [&str; 3] =
    ["delivery.timeout.ms", "message.timeout.ms", "send_timeout_ms"];
/// The consumer options that can delay a delivery or an ACK.
const DELIVERY_TIMERS: [&str; 9] = [
    "ack_group_ms",
    "ack_timeout_ms",
    "ack_timeout_tick_ms",
    "fetch.max.wait.ms",
    "fetch.queue.backoff.ms",
    "fetch.wait.max.ms",
    "heartbeat.interval.ms",
    "nack_delay_ms",
    "nack_delay_max_ms",
];
const BACKOFFS: [&str; 5] = [
    "fetch.error.backoff.ms",
    "reconnect.backoff.max.ms",
    "reconnect.backoff.ms",
    "retry.backoff.max.ms",
    "retry.backoff.ms",
];
const DISCOVERY_INTERVALS: [&str; 3] =
    ["topic.metadata.refresh.interval.ms", "metadata.max.age.ms", "partition_discovery_ms"];

pub(super) struct Timeouts<'a> {
    broker: BrokerKind,
    is_share_group: bool,
    /// The broker's settings for groups, and then the group's own, without the prefix `group.`.
    group_settings: Properties,
    script: &'a Script,
    state: &'a State,
}

impl<'a> Timeouts<'a> {
    pub(super) fn new(unit: &ScriptUnit<'a>, state: &'a State) -> Self {
        let mut group_settings = Properties::new();
        for (name, value) in &unit.unit.server.settings {
            if let Some(name) = name.strip_prefix("group.") {
                group_settings.insert(name.to_owned(), value.clone());
            }
        }
        for destination in unit.unit.topology.destinations.values() {
            group_settings.extend(destination.group.clone());
        }
        let is_share_group = unit.is_share_group();
        Self {
            broker: unit.unit.broker,
            is_share_group,
            group_settings,
            script: unit.script,
            state,
        }
    }

    /// The time without progress after which a call has hung.
    pub(super) fn hang(&self, action: Action) -> Duration {
        // Without a fault, no request needs to run into a timeout.
        if self.state.fault_time.is_none() {
            return HANG_TIMEOUT;
        }
        let (options, group_delay) = if action.is_producer_call() {
            (&self.state.producer_options, Duration::ZERO)
        } else {
            (&self.state.consumer_options, self.group_delay())
        };
        let mut timeout = longest(options, &REQUEST_TIMEOUTS).max(longest(options, &CALL_TIMEOUTS));
        timeout = timeout.max(longest(options, &PUBLISH_TIMEOUTS));
        let is_transactional = action.is_transactional() || action == Action::OpenProducer;
        if is_transactional && self.script.has_transactions() {
            timeout = timeout.max(longest(options, &["transaction.timeout.ms"]));
        }
        HANG_TIMEOUT.max(timeout.max(group_delay) + TIMEOUT_MARGIN) + self.backoff(options)
    }

    /// The time without a delivery after which the consumers have stalled.
    pub(super) fn stall(&self) -> Duration {
        let options = &self.state.consumer_options;
        let timers = DELIVERY_TIMERS.iter().filter_map(|name| duration_option(options, name));
        let retries = self.script.steps.iter().filter(|step| step.action == Action::Retry);
        let retry_ms = retries.filter_map(|step| step.ms).max().unwrap_or(0);
        let mut timeout = STALL_TIMEOUT + timers.sum::<Duration>() + self.backoff(options);
        timeout += Duration::from_millis(retry_ms.into());
        // A request that a fault left unanswered may have to time out first.
        let request_delay = self.state.fault_time.map(|_| longest(options, &REQUEST_TIMEOUTS));
        timeout += self.group_delay().max(request_delay.unwrap_or_default());
        if self.is_share_group {
            let (name, default_ms) = RECORD_LOCK_SETTING;
            let lock = duration_option(&self.group_settings, name);
            timeout += lock.unwrap_or(Duration::from_millis(default_ms));
        }
        // A client may find a new or recovered partition only with its periodic metadata request.
        if self.state.fault_time.is_some() {
            timeout += discovery_interval(options).unwrap_or_default();
        }
        timeout
    }

    /// An exponential backoff grows to about the time for which attempts have failed.
    fn backoff(&self, options: &Properties) -> Duration {
        let Some(fault_time) = self.state.fault_time else { return Duration::ZERO };
        fault_time.min(MAX_BACKOFF).max(longest(options, &BACKOFFS))
    }

    /// How long a Kafka group can wait for a member that has gone. A fault can lose its request to
    /// leave, a member that closes in a rebalance may send none, and a static one never does.
    fn group_delay(&self) -> Duration {
        let options = &self.state.consumer_options;
        let has_members = match self.broker {
            BrokerKind::Kafka => !self.script.uses(Action::Assign),
            BrokerKind::Pulsar => false,
        };
        let may_miss_member = self.state.fault_time.is_some()
            || self.state.had_several_consumers
            || self.script.has_static_members();
        if !has_members || !may_miss_member {
            return Duration::ZERO;
        }
        let session = |settings: &Properties, name: &str| {
            duration_option(settings, name).unwrap_or(DEFAULT_SESSION_TIMEOUT)
        };
        let protocol = options.get("group.protocol");
        if self.is_share_group {
            session(&self.group_settings, "share.session.timeout.ms")
        } else if protocol.is_some_and(|name| name.eq_ignore_ascii_case("consumer")) {
            session(&self.group_settings, "consumer.session.timeout.ms")
        } else {
            // The session of a member whose join was lost starts only when that rebalance ends.
            2 * session(options, "session.timeout.ms")
        }
    }
}

/// How long a producer retries a publish, as far as that is worth waiting for.
pub(super) fn publish_timeout(options: &Properties) -> Duration {
    longest(options, &PUBLISH_TIMEOUTS).min(HANG_TIMEOUT)
}

/// How often a consumer looks for new partitions, if that is often enough to wait for.
pub(super) fn discovery_interval(options: &Properties) -> Option<Duration> {
    let interval = DISCOVERY_INTERVALS.iter().find_map(|name| duration_option(options, name))?;
    (!interval.is_zero() && interval <= MAX_DISCOVERY_INTERVAL).then_some(interval)
}

pub(super) fn duration_option(options: &Properties, name: &str) -> Option<Duration> {
    options.get(name)?.trim().parse().ok().map(Duration::from_millis)
}

fn longest(options: &Properties, names: &[&str]) -> Duration {
    names.iter().filter_map(|name| duration_option(options, name)).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn option(name: &str, value: &str) -> Properties {
        Properties::from([(name.to_owned(), value.to_owned())])
    }

    /// The seconds after which a flush has hung, and after which deliveries have stalled.
    fn limits(fault_s: Option<u64>, is_share_group: bool) -> (u64, u64) {
        let state = State {
            producer_options: option("delivery.timeout.ms", "30000"),
            consumer_options: option("session.timeout.ms", "6000"),
            fault_time: fault_s.map(Duration::from_secs),
            ..State::default()
        };
        let timeouts = Timeouts {
            broker: BrokerKind::Kafka,
            is_share_group,
            group_settings: option("share.record.lock.duration.ms", "2000"),
            script: &Script::default(),
            state: &state,
        };
        (timeouts.hang(Action::Flush).as_secs(), timeouts.stall().as_secs())
    }

    #[test]
    fn a_fault_adds_the_timeouts_and_the_backoff_of_the_client() {
        assert_eq!(limits(None, false), (25, 8));
        assert_eq!(limits(Some(3), false), (30 + 15 + 3, 8 + 12 + 3));
    }

    #[test]
    fn a_share_group_waits_for_its_locks() {
        assert_eq!(limits(None, true), (25, 10));
    }

    #[test]
    fn only_a_frequent_search_for_partitions_is_waited_for() {
        let interval = |ms| discovery_interval(&option("metadata.max.age.ms", ms));
        assert_eq!(interval("1000"), Some(Duration::from_secs(1)));
        assert_eq!(interval("300000"), None);
    }
}
