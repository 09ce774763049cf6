//! What a seed has turned on, and the limits around which its steps are drawn.

use super::case::OptionGroup;
use super::world::World;
use crate::checks::spec::script::Action;
use crate::names::BrokerKind;
use crate::suite::definition::vary::{LimitUnit, Mode};

/// Longer timers do not expire within a seed.
pub(super) const MAX_WAIT_MS: u32 = 4000;
/// No request fault outlasts a longer timeout.
const MAX_TIMEOUT_MS: u32 = 8000;
/// An option with a shorter time is no request's timeout, whatever its name.
const MIN_TIMEOUT_MS: u32 = 1000;
/// Room for a message's key, properties and headers within a size limit.
const OVERHEAD_BYTES: u32 = 1024;

/// Whose option a limit is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Producer,
    Consumer,
    Broker,
}

#[derive(Debug, Clone)]
pub(super) struct Limit {
    pub(super) owner: Owner,
    pub(super) name: String,
    pub(super) unit: LimitUnit,
    pub(super) value: u32,
    /// Whether it concerns connections or faults, so that messages do not usually wait for it.
    pub(super) is_for_recovery: bool,
}

pub(super) struct Swarm {
    pub(super) broker: BrokerKind,
    pub(super) world: World,
    /// The calls that are spread over threads.
    pub(super) threaded: Vec<Action>,
    pub(super) limits: Vec<Limit>,
    pub(super) max_deliveries: Option<u32>,
    pub(super) options: OptionGroup,
}

impl Swarm {
    fn limits_in(&self, unit: LimitUnit) -> impl Iterator<Item = &Limit> {
        self.limits.iter().filter(move |limit| limit.unit == unit && limit.value > 0)
    }

    pub(super) fn values_in(&self, unit: LimitUnit) -> Vec<u32> {
        self.limits_in(unit).map(|limit| limit.value).collect()
    }

    pub(super) fn timers_of(&self, owner: Owner) -> Vec<u32> {
        let timers = self.limits_in(LimitUnit::Milliseconds).filter(|limit| limit.owner == owner);
        let timers = timers.filter(|limit| !limit.is_for_recovery);
        timers.map(|limit| limit.value).filter(|ms| *ms <= MAX_WAIT_MS).collect()
    }

    pub(super) fn longest_timer_of(&self, owner: Owner) -> u32 {
        self.timers_of(owner).into_iter().max().unwrap_or(0)
    }

    pub(super) fn smallest(&self, owner: Owner, unit: LimitUnit) -> Option<u32> {
        self.limits_in(unit).filter(|limit| limit.owner == owner).map(|limit| limit.value).min()
    }

    /// A manifest gives many timeouts no unit, so their names identify them.
    pub(super) fn timeouts_of(&self, owner: Owner) -> Vec<u32> {
        let timeouts = self
            .options
            .entries()
            .filter(|(client, name, _)| *client == owner && name.contains("timeout"));
        let lengths = timeouts.filter_map(|(_, _, value)| value.parse::<u32>().ok());
        lengths.filter(|ms| (MIN_TIMEOUT_MS..=MAX_TIMEOUT_MS).contains(ms)).collect()
    }

    /// The most events of one send. A full queue can wait for the batch timer each time, so more
    /// could make the call look hung.
    pub(super) fn longest_send(&self) -> u32 {
        let queue = self.smallest(Owner::Producer, LimitUnit::Messages).unwrap_or(u32::MAX);
        let expiries = MAX_WAIT_MS / self.longest_timer_of(Owner::Producer).max(1);
        queue.max(10).saturating_mul(expiries)
    }

    pub(super) fn has_chunking(&self) -> bool {
        self.options.get(Owner::Producer, "chunking") == Some("true")
    }

    /// Whether the producer or the broker may reject a message of this size, or a batch of two.
    pub(super) fn may_reject(&self, payload_bytes: u32) -> bool {
        let is_exceeded = |limit: &Limit| {
            limit.owner != Owner::Consumer && 2 * payload_bytes + OVERHEAD_BYTES > limit.value
        };
        !self.has_chunking() && self.limits_in(LimitUnit::Bytes).any(is_exceeded)
    }

    /// The acknowledgment that every client has.
    pub(super) fn basic_acknowledgment(&self) -> Action {
        match self.broker {
            BrokerKind::Kafka if self.world.has(Mode::ShareGroup) => Action::Ack,
            BrokerKind::Kafka => Action::Commit,
            BrokerKind::Pulsar => Action::Ack,
        }
    }
}
