//! Decides what a missing ACK means: the service keeps its offsets elsewhere, does not read a
//! topic, or needs a restart to repeat an ACK that a fault has lost.

use std::time::Duration;

use crate::checks::completion::decision::{Decision, Wait};
use crate::checks::completion::limits::{LONGEST_PAUSE, REACTION, UNKNOWN_TIMER};
use crate::checks::completion::tracker::Status;
use crate::evidence::event::decision::Restart;
use crate::names::BrokerKind;

/// What a consumer has done in its first fault-free run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Habits {
    pub(crate) broker: BrokerKind,
    pub(crate) has_named_group: bool,
    pub(crate) acknowledges: bool,
    pub(crate) fetches_offsets: bool,
}

impl Habits {
    /// How long it may be idle without an ACK before it counts as self-managed. `None` if it must
    /// acknowledge.
    pub(crate) fn first_ack_timeout(self) -> Option<Duration> {
        match self.broker {
            // A reader acknowledges on a non-durable subscription. On a durable one, a consumer
            // that never acknowledges makes the backlog grow for ever.
            BrokerKind::Pulsar => (!self.has_named_group).then_some(Duration::ZERO),
            BrokerKind::Kafka if self.acknowledges => None,
            BrokerKind::Kafka if self.fetches_offsets => Some(UNKNOWN_TIMER),
            BrokerKind::Kafka => Some(REACTION),
        }
    }

    /// A consumer that keeps its own position does not fetch the same events again and again.
    pub(crate) fn is_self_managed(self, status: &Status) -> bool {
        status.looping_redeliveries.is_none()
            && self.first_ack_timeout().is_some_and(|timeout| status.idle.unstarved >= timeout)
    }
}

/// Whether a topic with a backlog is not read at all. A service without ACKs is recognised sooner.
pub(crate) fn is_backlog_unread(idle_for: Duration) -> bool {
    idle_for >= LONGEST_PAUSE
}

/// For a self-managed service. One that lacks events may be in a reconnect backoff.
pub(crate) fn has_caught_up(status: &Status, settle_time: Duration, lacks_events: bool) -> bool {
    let required = if lacks_events { settle_time.max(UNKNOWN_TIMER) } else { settle_time };
    status.idle.unstarved >= required
}

/// A consumer with a backlog, after a fault that may have lost an ACK.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Recovery {
    /// If so, it must repeat the ACK when the message is redelivered.
    pub(crate) acknowledges_individually: bool,
    pub(crate) has_received_all: bool,
    pub(crate) is_idle: bool,
    /// The event after the fault.
    pub(crate) has_acknowledged_last_event: bool,
    pub(crate) has_written_all: bool,
}

impl Recovery {
    /// Whether the other facts, which need requests to the servers, can matter.
    pub(crate) fn may_need_restart(&self) -> bool {
        !self.acknowledges_individually && self.has_received_all && self.is_idle
    }

    /// A restart would hide a stall, so the service must lack nothing but older ACKs.
    pub(crate) fn decide(&self) -> Decision {
        if self.may_need_restart() && self.has_acknowledged_last_event && self.has_written_all {
            Decision::Restart(Restart::LostAck)
        } else {
            Decision::Wait(Wait::Backlog)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::simulation::{Simulation, seconds};

    const MEMBER: Habits = Habits {
        broker: BrokerKind::Kafka,
        has_named_group: true,
        acknowledges: false,
        fetches_offsets: true,
    };

    #[test]
    fn a_consumer_that_reads_its_offsets_gets_longer_for_its_first_ack() {
        let mut service = Simulation::with_delivery();
        service.rest(20);
        assert!(!MEMBER.is_self_managed(&service.status()));
        assert!(Habits { fetches_offsets: false, ..MEMBER }.is_self_managed(&service.status()));
        service.rest(50);
        assert!(MEMBER.is_self_managed(&service.status()));
        assert!(!Habits { acknowledges: true, ..MEMBER }.is_self_managed(&service.status()));
        assert!(
            !Habits { broker: BrokerKind::Pulsar, ..MEMBER }.is_self_managed(&service.status())
        );
    }

    #[test]
    fn a_consumer_in_a_redelivery_loop_is_not_self_managed() {
        let mut service = Simulation::with_delivery();
        service.spin_on_redeliveries(75);
        assert!(!MEMBER.is_self_managed(&service.status()));
    }

    #[test]
    fn a_self_managed_service_gets_time_to_fetch_what_it_lacks() {
        let mut service = Simulation::with_delivery();
        service.rest(6);
        assert!(has_caught_up(&service.status(), seconds(6), false));
        assert!(!has_caught_up(&service.status(), seconds(6), true));
    }

    #[test]
    fn missing_work_forbids_the_restart_for_a_lost_ack() {
        let recovered = Recovery {
            acknowledges_individually: false,
            has_received_all: true,
            is_idle: true,
            has_acknowledged_last_event: true,
            has_written_all: true,
        };
        assert_eq!(recovered.decide(), Decision::Restart(Restart::LostAck));
        let unfinished = Recovery { has_written_all: false, ..recovered };
        assert_eq!(unfinished.decide(), Decision::Wait(Wait::Backlog));
    }
}
