//! Decides when a second instance has got as far as it can while a request of the first is held.

use std::time::Duration;

use crate::checks::completion::limits::{REACTION, SHORT_REACTION, UNKNOWN_TIMER};
use crate::checks::completion::tracker::Status;

/// An instance that rests for longer is waiting for the first one, for example behind a lock in
/// another system. A handler that sleeps, or calls a system that the proxy cannot see, will do so
/// again, so the rest of the first instance is added.
fn rest_limit(reaction: Duration, usual_rest: Duration) -> Duration {
    reaction + usual_rest.min(UNKNOWN_TIMER)
}

/// An instance that has started beside a busy one, and has not subscribed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Peer {
    pub(crate) has_exited: bool,
    pub(crate) has_asked_to_join: bool,
    /// Whether the instance waits for a lock. This matters only if [`is_waiting`].
    pub(crate) awaits_lock: bool,
    /// That of the first instance.
    pub(crate) usual_rest: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arrival {
    Exited,
    Blocked,
    StoodBy,
}

/// Whether an instance that has sent a request has stopped after it.
pub(crate) fn is_waiting(status: &Status) -> bool {
    status.idle.rested > SHORT_REACTION
}

impl Peer {
    /// `None` while it is starting.
    pub(crate) fn arrival(&self, status: &Status) -> Option<Arrival> {
        let has_rested = status.idle.rested > rest_limit(REACTION, self.usual_rest);
        if self.has_exited {
            Some(Arrival::Exited)
        } else if self.awaits_lock && is_waiting(status) {
            Some(Arrival::Blocked)
        } else if self.has_asked_to_join && is_waiting(status) || has_rested {
            Some(Arrival::StoodBy)
        } else {
            None
        }
    }
}

/// The instance that is to take over a held event.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Successor {
    pub(crate) has_joined: bool,
    pub(crate) has_received: bool,
    /// Whether it has sent a request for the event.
    pub(crate) has_reached: bool,
    pub(crate) has_acknowledged: bool,
    pub(crate) awaits_lock: bool,
    pub(crate) migrates_at_start: bool,
    /// Whether it started before the event was held.
    pub(crate) is_standby: bool,
    pub(crate) is_unit_halted: bool,
    /// That of the first instance's handlers.
    pub(crate) usual_rest: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takeover {
    /// A service that stores its own offsets may lock them when it gets its partitions.
    BlockedAfterJoin,
    BlockedAtStart,
    NotRedelivered,
    Acknowledged,
    Blocked,
    SentRequest,
    Rested,
    Halted,
}

impl Successor {
    /// `None` while it may get further.
    pub(crate) fn takeover(&self, status: &Status) -> Option<Takeover> {
        let reaction = if self.has_reached { SHORT_REACTION } else { REACTION };
        let is_idle = status.standstill > rest_limit(reaction, self.usual_rest)
            && (status.is_retrying || !status.is_computing);
        // A new instance can prefetch the event while its start-up waits for the lock.
        let may_be_migrating = self.migrates_at_start && !self.has_reached && !self.is_standby;
        let is_starting = !self.has_received || may_be_migrating;
        if self.awaits_lock && !self.has_received && self.has_joined && !self.migrates_at_start {
            Some(Takeover::BlockedAfterJoin)
        } else if self.awaits_lock && is_starting && is_idle {
            Some(Takeover::BlockedAtStart)
        } else if !self.has_received {
            (self.has_acknowledged || self.is_unit_halted).then_some(Takeover::NotRedelivered)
        } else if self.has_acknowledged {
            Some(Takeover::Acknowledged)
        } else if self.awaits_lock && !is_starting {
            Some(Takeover::Blocked)
        } else if self.has_reached && (is_idle || self.is_unit_halted) {
            Some(Takeover::SentRequest)
        } else if is_idle {
            Some(Takeover::Rested)
        } else {
            self.is_unit_halted.then_some(Takeover::Halted)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::simulation::{Simulation, seconds};

    /// The second in which the wait for an idle instance ends, and how.
    fn end_of<T>(rule: impl Fn(&Status) -> Option<T>) -> Option<(u64, T)> {
        let mut service = Simulation::with_delivery();
        (1..100).find_map(|second| {
            service.rest(1);
            Some((second, rule(&service.status())?))
        })
    }

    #[test]
    fn a_peer_that_has_asked_to_join_stands_by_sooner() {
        let end = |peer: Peer| end_of(|status| peer.arrival(status));
        let silent = Peer { usual_rest: seconds(5), ..Peer::default() };
        assert_eq!(end(silent), Some((16, Arrival::StoodBy)));
        assert_eq!(end(Peer { has_asked_to_join: true, ..silent }), Some((4, Arrival::StoodBy)));
        assert_eq!(end(Peer { awaits_lock: true, ..silent }), Some((4, Arrival::Blocked)));
    }

    #[test]
    fn a_successor_is_awaited_until_it_has_got_as_far_as_it_can() {
        let receiver = Successor { has_received: true, ..Successor::default() };
        let blocked = Successor { awaits_lock: true, ..receiver };
        let migrating = Successor { migrates_at_start: true, ..blocked };
        for (successor, end) in [
            (Successor::default(), None),
            (receiver, Some((11, Takeover::Rested))),
            (Successor { usual_rest: seconds(5), ..receiver }, Some((16, Takeover::Rested))),
            (Successor { has_reached: true, ..receiver }, Some((4, Takeover::SentRequest))),
            (blocked, Some((1, Takeover::Blocked))),
            (migrating, Some((11, Takeover::BlockedAtStart))),
            (Successor { is_standby: true, ..migrating }, Some((1, Takeover::Blocked))),
        ] {
            assert_eq!(end_of(|status| successor.takeover(status)), end, "{successor:?}");
        }
    }
}
