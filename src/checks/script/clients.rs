//! The life of each producer and consumer of a script: when it was open, and how its partitions
//! changed.

use super::periods::{FOREVER, Period};
use super::trace::Trace;
use crate::evidence::event::script::{AssignmentChange, Delivery};

/// A topic and the index of one of its partitions.
pub(super) type Partition<'a> = (&'a str, u32);

pub(super) fn partition_of(delivery: &Delivery) -> Partition<'_> {
    (&delivery.position.topic, delivery.partition)
}

#[derive(Clone, Copy)]
pub(super) struct Rebalance<'a> {
    pub(super) at: u64,
    /// `None` if any partition may have come or gone.
    pub(super) change: Option<&'a AssignmentChange>,
}

impl Rebalance<'_> {
    pub(super) fn concerns(&self, partition: Partition<'_>) -> bool {
        use AssignmentChange::{Assigned, Lost, Revoked};
        self.change.is_none_or(|(Assigned(changed) | Revoked(changed) | Lost(changed))| {
            changed.iter().any(|(topic, index)| (topic.as_str(), *index) == partition)
        })
    }

    pub(super) fn is_assignment(&self) -> bool {
        matches!(self.change, Some(AssignmentChange::Assigned(_)))
    }
}

#[derive(Default)]
pub(super) struct Client<'a> {
    pub(super) is_consumer: bool,
    /// When its first call was invoked.
    pub(super) opened: u64,
    /// When its close was invoked.
    pub(super) closing: Option<u64>,
    /// When its close returned, or it failed to open.
    pub(super) closed: Option<u64>,
    pub(super) has_closed_cleanly: bool,
    pub(super) first_delivery: Option<u64>,
    /// Its last subscription. Empty for all topics.
    pub(super) topics: &'a [String],
    /// Indexes into `Trace::calls`.
    pub(super) calls: Vec<usize>,
    pub(super) rebalances: Vec<Rebalance<'a>>,
}

impl<'a> Client<'a> {
    pub(super) fn is_closing_by(&self, time: u64) -> bool {
        self.closing.or(self.closed).is_some_and(|closing| closing <= time)
    }

    pub(super) fn has_topic(&self, topic: &str) -> bool {
        self.topics.is_empty() || self.topics.iter().any(|name| name == topic)
    }

    pub(super) fn rebalances_in(&self, from: u64, to: u64) -> &[Rebalance<'a>] {
        let later = &self.rebalances[self.rebalances.partition_point(|one| one.at < from)..];
        &later[..later.partition_point(|one| one.at <= to)]
    }

    pub(super) fn was_reassigned(&self, partition: Partition<'_>, from: u64, to: u64) -> bool {
        self.rebalances_in(from, to).iter().any(|rebalance| rebalance.concerns(partition))
    }
}

impl<'a> Trace<'a> {
    pub(super) fn consumers(&self) -> impl Iterator<Item = &Client<'a>> {
        self.clients.values().filter(|client| client.is_consumer)
    }

    /// The periods in which two consumers were open. One whose close failed may still be a member.
    pub(super) fn concurrent_consumers(&self) -> Vec<Period> {
        let life = |client: &Client<'_>| {
            let has_left = client.has_closed_cleanly || client.closing.is_none();
            (client.opened, client.closed.filter(|_| has_left).unwrap_or(FOREVER))
        };
        let mut lives: Vec<Period> = self.consumers().map(life).collect();
        lives.sort_unstable();
        let mut periods = Vec::new();
        let mut last_close = 0;
        for (opened, closed) in lives {
            if opened < last_close {
                periods.push((opened, closed.min(last_close)));
            }
            last_close = last_close.max(closed);
        }
        periods
    }
}
