//! When each event of a steady workload was released, and when the services handled it.

use std::collections::BTreeMap;

use crate::checks::completion::limits::REGULAR_INTERVAL;
use crate::evidence::event::traffic::{Milestone, PacedTraffic};

/// What the proxy saw a service do with an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sighting {
    Commit,
    Publish,
    Ack,
    Delivery,
}

impl Sighting {
    fn milestone(self) -> Milestone {
        match self {
            Self::Commit | Self::Publish => Milestone::Effect,
            Self::Ack => Milestone::Ack,
            Self::Delivery => Milestone::Delivery,
        }
    }
}

/// The first time of one kind of sighting, by the ordinal of the event.
type FirstTimes = BTreeMap<u32, u64>;

#[derive(Debug, Default)]
pub(super) struct EventTimes {
    released_us: Vec<u64>,
    by_service: BTreeMap<String, BTreeMap<Sighting, FirstTimes>>,
    /// The last event that a service has acknowledged, or that is not timed.
    last_passed: u32,
}

impl EventTimes {
    pub(super) fn released(&self) -> u32 {
        self.released_us.len() as u32
    }

    pub(super) fn release_up_to(&mut self, count: usize, now_us: u64) {
        self.released_us.resize(count, now_us);
    }

    /// The events that follow the steady traffic are not timed.
    pub(super) fn note(&mut self, service: &str, sighting: Sighting, ordinal: u32, now_us: u64) {
        if sighting == Sighting::Ack {
            self.skip(ordinal);
        }
        if (1..=self.released()).contains(&ordinal) {
            let sightings = self.by_service.entry(service.to_owned()).or_default();
            sightings.entry(sighting).or_default().entry(ordinal).or_insert(now_us);
        }
    }

    /// Notes that the lack of an effect of this event, or of an earlier one, is no pause.
    pub(super) fn skip(&mut self, ordinal: u32) {
        self.last_passed = self.last_passed.max(ordinal);
    }

    fn reaching(&self, milestone: Milestone) -> impl Iterator<Item = &FirstTimes> {
        let sightings = self.by_service.values().flatten();
        sightings.filter(move |(one, _)| one.milestone() == milestone).map(|(_, times)| times)
    }

    /// The number of events that have the most frequent kind of effect.
    pub(super) fn effects(&self) -> u64 {
        self.reaching(Milestone::Effect).map(BTreeMap::len).max().unwrap_or(0) as u64
    }

    /// How many of the first `count` events follow the last that has each regular kind of effect.
    pub(super) fn lag_behind(&self, count: u32) -> usize {
        let lag = |times: &FirstTimes| {
            let last = *times.last_key_value()?.0 as usize;
            let is_regular = times.len() >= last.div_ceil(REGULAR_INTERVAL).max(REGULAR_INTERVAL);
            is_regular.then(|| (count as usize).saturating_sub(last))
        };
        self.reaching(Milestone::Effect).filter_map(lag).max().unwrap_or(0)
    }

    /// An event is handled when its last effect has happened, which can be that of a relay or of a
    /// later service. A repetition of an effect does not count.
    pub(super) fn to_record(&self, rate: u32) -> PacedTraffic {
        let best_first = [Milestone::Effect, Milestone::Ack, Milestone::Delivery];
        let is_seen = |milestone: &Milestone| self.reaching(*milestone).next().is_some();
        let milestone = best_first.into_iter().find(is_seen).unwrap_or(Milestone::Effect);
        let mut handled_us = vec![None; self.released_us.len()];
        for (ordinal, time_us) in self.reaching(milestone).flatten() {
            let latest_us = &mut handled_us[*ordinal as usize - 1];
            *latest_us = (*latest_us).max(Some(*time_us));
        }
        let released_us = self.released_us.clone();
        PacedTraffic { rate, milestone, released_us, handled_us, last_passed: self.last_passed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_has_the_last_effect_of_each_event_without_its_repetitions() {
        let mut times = EventTimes::default();
        times.release_up_to(2, 5);
        times.note("consumer", Sighting::Ack, 1, 6);
        assert_eq!(times.to_record(1).milestone, Milestone::Ack);
        times.note("consumer", Sighting::Commit, 2, 7);
        times.note("relay", Sighting::Publish, 2, 30);
        times.note("consumer", Sighting::Commit, 2, 40);
        times.note("consumer", Sighting::Commit, 3, 50);
        let traffic = times.to_record(1);
        assert_eq!((traffic.released_us, traffic.handled_us), (vec![5, 5], vec![None, Some(30)]));
        assert_eq!(traffic.last_passed, 1);
    }

    #[test]
    fn a_stalled_relay_lags_but_a_rare_effect_does_not() {
        let mut times = EventTimes::default();
        times.release_up_to(300, 0);
        (1..=300).for_each(|ordinal| times.note("consumer", Sighting::Commit, ordinal, 1));
        times.note("consumer", Sighting::Publish, 1, 1);
        assert_eq!(times.lag_behind(300), 0);
        (1..=200).for_each(|ordinal| times.note("relay", Sighting::Publish, ordinal, 1));
        assert_eq!(times.lag_behind(300), 100);
    }
}
