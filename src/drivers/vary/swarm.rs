//! What a seed has turned on, and the limits around which its steps are drawn.

use std::collections::BTreeSet;

use crate::names::BrokerKind;
use crate::spec::script::Action;
use crate::suite::vary::LimitUnit;

/// Longer timers do not expire within a seed.
pub(super) const MAX_WAIT_MS: u32 = 4000;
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
}

pub(super) struct Swarm {
    pub(super) broker: BrokerKind,
    pub(super) enabled: BTreeSet<Action>,
    /// The calls that are spread over threads.
    pub(super) threaded: Vec<Action>,
    pub(super) limits: Vec<Limit>,
    pub(super) max_deliveries: Option<u32>,
    pub(super) has_chunking: bool,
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
        timers.map(|limit| limit.value).filter(|ms| *ms <= MAX_WAIT_MS).collect()
    }

    pub(super) fn longest_timer_of(&self, owner: Owner) -> u32 {
        self.timers_of(owner).into_iter().max().unwrap_or(0)
    }

    /// Whether the producer or the broker may reject a message of this size, or a batch of two.
    pub(super) fn may_reject(&self, payload_bytes: u32) -> bool {
        let is_exceeded = |limit: &Limit| {
            limit.owner != Owner::Consumer && 2 * payload_bytes + OVERHEAD_BYTES > limit.value
        };
        !self.has_chunking && self.limits_in(LimitUnit::Bytes).any(is_exceeded)
    }

    /// The acknowledgment that every client has.
    pub(super) fn basic_acknowledgment(&self) -> Action {
        match self.broker {
            BrokerKind::Kafka => Action::Commit,
            BrokerKind::Pulsar => Action::Ack,
        }
    }
}
