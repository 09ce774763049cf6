//! The effects of each injected fault, which follow from its action, its request and its error.

use super::{Builder, Effect, RECONNECT_SLACK, RECOVERY_TIME};
use crate::checks::script::periods::{FOREVER, Period};
use crate::checks::script::trace::{Call, MS, SECOND};
use crate::checks::spec::interaction::Action as Handling;
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::script::Action;
use crate::names::{BrokerKind, Properties};
use crate::wire::catalog;

/// Errors that a client may report, but that concern only one call or one membership.
const PASSING_ERRORS: [&str; 7] = [
    "FENCED_MEMBER_EPOCH",
    "INVALID_COMMIT_OFFSET_SIZE",
    "INVALID_SHARE_SESSION_EPOCH",
    "OFFSET_METADATA_TOO_LARGE",
    "REBALANCE_IN_PROGRESS",
    "UNKNOWN_MEMBER_ID",
    "UnknownError",
];
/// After these, a client may take the topic for deleted until its periodic metadata request.
const MISSING_TOPIC_ERRORS: [&str; 2] = ["UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID"];
const REFRESH_INTERVALS: [&str; 2] = ["topic.metadata.refresh.interval.ms", "metadata.max.age.ms"];
const DEFAULT_REFRESH_INTERVAL: u64 = 300 * SECOND;

/// The clients that a fault affects.
#[derive(Clone, Copy)]
struct Reach {
    producers: bool,
    consumers: bool,
}

const ALL_CLIENTS: Reach = Reach { producers: true, consumers: true };

impl Builder<'_, '_> {
    pub(super) fn add_fault(&mut self, fault: &Call<'_>) {
        let period = fault.period();
        match fault.action {
            Action::Disrupt => self.add_request_fault(fault),
            Action::Disconnect | Action::Unload | Action::MoveCoordinator => {
                self.add_interruption(ALL_CLIENTS, period);
            }
            Action::MoveLeader | Action::StartBroker => self.add_leader_change(period),
            Action::StopBroker | Action::RollBrokers => self.add_shutdown(fault),
            Action::AddPartition => {
                // A new partition has no leader at first. The group rebalances at an unknown time.
                self.add(&[Effect::ProducerFault, Effect::ProducerTrouble], period, SECOND);
                if self.trace.is_kafka() {
                    self.add(&[Effect::OwnershipError], period, FOREVER);
                }
            }
            Action::TerminateDeadLetterTopics => {
                let effects = [Effect::ConsumerError, Effect::LostAck, Effect::Redelivery];
                self.add(&effects, period, FOREVER);
            }
            // The broker sees a gap in the producer's sequence numbers.
            Action::SendAndLose => self.add(&[Effect::ProducerFatal], period, 0),
            _ => {}
        }
    }

    /// Adds a request fault. It begins at the first request that it affects, so one that never
    /// fired explains nothing.
    fn add_request_fault(&mut self, fault: &Call<'_>) {
        let trace = self.trace;
        let Some(first) = fault.disruptions.first() else { return };
        let period = (first.at, fault.returned.unwrap_or(FOREVER));
        let spec = trace.step_of(fault).and_then(|step| step.fault.as_ref());
        let handling = spec.map_or(Handling::Outage, |spec| spec.action);
        let reach = match spec {
            // Not every request of a lasting fault is recorded.
            Some(spec) if handling == Handling::LastingError => self.reach_of(&spec.method),
            _ if handling == Handling::Outage => ALL_CLIENTS,
            _ => self.reach_of(first.method),
        };
        self.add_interruption(reach, period);
        if reach.consumers && handling == Handling::LastingError {
            self.lost_fetches.push((period.1, fault.disruptions.len() as u64));
        }

        let error = spec.and_then(|spec| spec.error.as_deref());
        let is_topic_missing = error.is_some_and(|name| MISSING_TOPIC_ERRORS.contains(&name));
        if is_topic_missing {
            self.add_missing_topic(reach, period);
        }
        let is_passing =
            is_topic_missing || error.is_some_and(|name| PASSING_ERRORS.contains(&name));
        let is_fatal = !is_passing && fault.disruptions.iter().any(|one| !one.is_retriable);
        let is_late = matches!(handling, Handling::Delay | Handling::DeliverLate);
        // A late request can fence its own producer, or end its next transaction.
        if reach.producers && (is_fatal || is_late && !trace.transactions.is_empty()) {
            self.add(&[Effect::ProducerFatal], period, 0);
        }
        if reach.producers && error.is_some() {
            self.add(&[Effect::PublishRefused], period, 0);
        }
        if reach.consumers && is_fatal {
            self.add(&[Effect::ConsumerFatal], period, 0);
        }
        // Offsets have no version, so the last commit to arrive wins. A held request also holds
        // those behind it on its connection.
        let is_commit = first.method.ends_with("OffsetCommit");
        let may_hold_commit = reach.consumers && handling == Handling::Delay;
        if trace.has_offsets() && (is_late && is_commit || may_hold_commit) {
            self.add(&[Effect::AckRollback], period, RECONNECT_SLACK);
        }
    }

    fn add_missing_topic(&mut self, reach: Reach, period: Period) {
        let trace = self.trace;
        let first_set = |intervals: [u64; 2]| {
            intervals.into_iter().find(|interval| *interval > 0).unwrap_or(DEFAULT_REFRESH_INTERVAL)
        };
        if reach.producers {
            let refresh = first_set(REFRESH_INTERVALS.map(|name| trace.producer_timer(name)));
            self.add(&[Effect::ProducerFault], period, refresh);
            self.add(&[Effect::ProducerTrouble], period, refresh.saturating_add(RECOVERY_TIME));
        }
        if reach.consumers {
            let refresh = first_set(REFRESH_INTERVALS.map(|name| trace.consumer_timer(name)));
            let effects = [Effect::ConsumerError, Effect::ConsumerDelay];
            self.add(&effects, period, refresh.saturating_add(RECOVERY_TIME));
        }
    }

    /// Each client has its own connections, so a fault affects only the sender of the request.
    fn reach_of(&self, method: &str) -> Reach {
        let request = catalog::request(self.trace.setup.broker, method);
        let calls = request.map(|request| request.caused_by).unwrap_or_default();
        if calls.is_empty() {
            return ALL_CLIENTS;
        }
        // A consumer publishes only with a DLQ policy, which `retry` needs too.
        let is_by_consumer = |call: &Action| {
            !call.is_producer_call()
                && !matches!(call, Action::Retry | Action::Disconnect | Action::Unload)
        };
        let has_dlq_producer = self.trace.setup.max_deliveries.is_some();
        Reach {
            producers: calls.iter().any(|call| call.is_producer_call()),
            consumers: has_dlq_producer || calls.iter().any(is_by_consumer),
        }
    }

    fn add_shutdown(&mut self, fault: &Call<'_>) {
        let trace = self.trace;
        let how = trace.step_of(fault).and_then(|step| step.how).unwrap_or(ShutdownMode::Killed);
        let (start, mut end) = fault.period();
        // Requests to a paused broker wait, even if the others have taken over.
        let has_failover = trace.setup.is_cluster && how != ShutdownMode::Paused;
        if fault.action == Action::StopBroker && !has_failover {
            let restarts = [Action::StartBroker, Action::RollBrokers].into_iter();
            let restarts = restarts.flat_map(|action| trace.calls_of(action));
            let later = restarts.filter(|restart| restart.invoked > start);
            end = later.filter_map(|restart| restart.returned).min().unwrap_or(FOREVER);
        }
        self.add_leader_change((start, end));
        // Pulsar confirms an ACK before it has stored the cursor.
        if !trace.is_kafka() && how == ShutdownMode::Killed {
            self.add(&[Effect::AckRollback], (start, end), 0);
        }
    }

    fn add_leader_change(&mut self, period: Period) {
        self.add_interruption(ALL_CLIENTS, period);
        if self.trace.setup.is_cluster {
            self.add(&[Effect::LeaderChange], period, RECOVERY_TIME);
        }
    }

    /// Requests fail or wait, and connections may close.
    fn add_interruption(&mut self, reach: Reach, period: Period) {
        let trace = self.trace;
        self.healed = self.healed.max(Some(period.1));
        if reach.producers {
            let recovery = self.recovery_time(period, &trace.script.producer);
            self.add(&[Effect::ProducerFault], period, 0);
            self.add(&[Effect::ProducerTrouble], period, recovery);
        }
        if !reach.consumers {
            return;
        }
        let recovery = self.recovery_time(period, &trace.script.consumer);
        let effects = [Effect::ConsumerError, Effect::ConsumerDelay, Effect::LostAck];
        self.add(&effects, period, recovery);
        self.add(&[Effect::Redelivery], period, RECONNECT_SLACK);
        let recovered = period.1.saturating_add(recovery);
        if trace.setup.share_group.is_some() {
            self.lost_fetches.push((recovered, 1));
        } else if trace.is_kafka() && self.may_lose_join_or_leave(period, recovered) {
            self.add_absent_member(period);
        }
    }

    /// An exponential backoff grows to about the length of the fault, up to the client's limit.
    fn recovery_time(&self, (start, end): Period, options: &Properties) -> u64 {
        let default_limit = match self.trace.setup.broker {
            BrokerKind::Kafka => 10 * SECOND,
            BrokerKind::Pulsar => 60 * SECOND,
        };
        let mut initial = 0;
        let mut limit = default_limit;
        for (name, value) in options.iter().filter(|(name, _)| name.contains("backoff")) {
            let backoff = value.parse::<u32>().map_or(0, |ms| u64::from(ms) * MS);
            let bound = if name.contains("max") { &mut limit } else { &mut initial };
            *bound = backoff.max(*bound);
        }
        RECOVERY_TIME + initial + end.saturating_sub(start).min(limit)
    }

    fn may_lose_join_or_leave(&self, (start, end): Period, recovered: u64) -> bool {
        self.trace.consumers().any(|consumer| {
            let joined = consumer.rebalances.first().map(|rebalance| rebalance.at);
            let joined = joined.or(consumer.first_delivery).or(consumer.closed);
            let is_joining = consumer.opened <= end && joined.is_none_or(|at| at >= start);
            let was_open = consumer.closed.is_none_or(|closed| closed >= start);
            is_joining || was_open && consumer.is_closing_by(recovered)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_catalog_has_every_named_error() {
        let requests =
            [BrokerKind::Kafka, BrokerKind::Pulsar].into_iter().flat_map(catalog::requests);
        let errors = requests.flat_map(catalog::RequestKind::accepted_errors);
        let names: Vec<_> = errors.map(|error| error.name).collect();
        for name in PASSING_ERRORS.iter().chain(&MISSING_TOPIC_ERRORS) {
            assert!(names.contains(name), "{name}");
        }
    }
}
