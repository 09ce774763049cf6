//! Decides when a step of an overlap or a witness run has finished, and when a held event goes on.

use std::collections::BTreeMap;
use std::time::Duration;

use super::serial::Writes;
use crate::checks::completion::clock::Span;
use crate::checks::completion::limits::{
    BRIEF_REST, LONGEST_PAUSE, PAUSE_PERCENT, REACTION, SERIAL_SILENCE, SHORT_REACTION,
};

/// What the serial runs have shown.
#[derive(Debug, Clone, Default)]
pub(crate) struct Expectations {
    /// By the ordinal of an event.
    pub(crate) writes: BTreeMap<u32, Writes>,
    pub(crate) longest_pause: Duration,
    pub(crate) settle_time: Duration,
}

/// What the service has done with the events that it has been given.
#[derive(Debug, Clone, Default)]
pub(crate) struct Progress {
    pub(crate) events: Vec<u32>,
    pub(crate) writes: Writes,
    /// Whether the events are acknowledged. Also true for the delivered events of a service that
    /// never acknowledges.
    pub(crate) is_acknowledged: bool,
    /// Since the latest write or statement.
    pub(crate) quiet: Span,
}

/// The event that runs while another is held.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rival {
    pub(crate) is_delivered: bool,
    pub(crate) is_acknowledged: bool,
    pub(crate) awaits_lock: bool,
    /// Since its first statement.
    pub(crate) working: Option<Span>,
    /// Since its publish, its delivery or its latest statement.
    pub(crate) quiet: Span,
}

fn sum(parts: &[&Writes]) -> Writes {
    let mut total = Writes::new();
    for (table, count) in parts.iter().copied().flatten() {
        *total.entry(table.clone()).or_default() += count;
    }
    total
}

/// A service that spins never rests.
fn has_rested(quiet: Span, time: Duration) -> bool {
    quiet.rested >= time || quiet.unstarved >= time * 2
}

impl Expectations {
    fn pause(&self) -> Duration {
        self.longest_pause * PAUSE_PERCENT / 100
    }

    pub(crate) fn is_finished(&self, progress: &Progress) -> bool {
        let serial_writes: Option<Vec<&Writes>> =
            progress.events.iter().map(|event| self.writes.get(event)).collect();
        let matching_writes = serial_writes.filter(|by_event| sum(by_event) == progress.writes);
        let rest = match matching_writes {
            Some(_) if progress.is_acknowledged && self.has_most_writes(progress) => SERIAL_SILENCE,
            Some(_) if progress.is_acknowledged => self.pause().clamp(SERIAL_SILENCE, BRIEF_REST),
            Some(by_event) if by_event.iter().all(|writes| !writes.is_empty()) => {
                self.pause().max(BRIEF_REST)
            }
            // After a conflict, the event may wait for a backoff, a restart or a redelivery.
            _ if !progress.is_acknowledged => LONGEST_PAUSE,
            _ if !self.has_writes_of_other_events(progress) => self.pause().max(self.settle_time),
            _ if self.has_most_writes(progress) => BRIEF_REST,
            _ => self.pause().max(BRIEF_REST),
        };
        has_rested(progress.quiet, rest)
    }

    /// Whether no event has gone on to write more than each of these.
    fn has_most_writes(&self, progress: &Progress) -> bool {
        let most = self.writes.values().map(|writes| writes.values().sum::<u64>()).max();
        progress.writes.values().sum::<u64>() >= most.unwrap_or(0) * progress.events.len() as u64
    }

    /// In another order, an event can take the path that another one took.
    fn has_writes_of_other_events(&self, progress: &Progress) -> bool {
        let known = || self.writes.values();
        match progress.events.len() {
            1 => known().any(|writes| *writes == progress.writes),
            _ => known().any(|one| known().any(|other| sum(&[one, other]) == progress.writes)),
        }
    }

    /// Whether the rival has ended, or cannot go on until the held event does.
    pub(crate) fn may_release(&self, rival: Rival) -> bool {
        let Some(working) = rival.working else {
            let time = match (rival.is_acknowledged, rival.is_delivered) {
                (true, _) => BRIEF_REST,
                (false, true) => SHORT_REACTION,
                (false, false) => REACTION,
            };
            return has_rested(rival.quiet, time + self.pause());
        };
        // Only PostgreSQL shows its locks, and a service can also poll for one.
        let rest = if rival.is_acknowledged { SERIAL_SILENCE } else { BRIEF_REST };
        rival.awaits_lock
            || has_rested(rival.quiet, rest + self.pause())
            || working.unstarved >= SHORT_REACTION + self.pause()
    }

    /// Whether the event whose turn it is will not commit.
    pub(crate) fn is_turn_unused(&self, quiet: Span) -> bool {
        has_rested(quiet, SHORT_REACTION + self.pause())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(ms: u64) -> Span {
        let time = Duration::from_millis(ms);
        Span { elapsed: time, unstarved: time, rested: time }
    }

    /// Events 1 and 2 are accepted, with three writes, and event 3 is refused, with one.
    fn expectations() -> Expectations {
        let writes = [(1, 3), (2, 3), (3, 1)].map(|(event, count)| (event, orders(count)));
        let settle_time = Duration::from_secs(6);
        Expectations { writes: writes.into(), longest_pause: Duration::ZERO, settle_time }
    }

    fn orders(count: u64) -> Writes {
        [(String::from("orders"), count)].into()
    }

    #[test]
    fn a_pair_rests_longer_the_less_its_writes_are_known() {
        for (count, is_acknowledged, rest_ms) in
            [(6, true, 100), (6, false, 1000), (4, true, 1000), (5, true, 6000), (3, false, 80_000)]
        {
            let is_finished = |quiet| {
                let (events, writes) = (vec![1, 2], orders(count));
                expectations().is_finished(&Progress { events, writes, is_acknowledged, quiet })
            };
            assert!(!is_finished(span(rest_ms - 1)) && is_finished(span(rest_ms)), "{count}");
        }
    }

    #[test]
    fn a_hold_lasts_until_the_rival_ends_or_waits() {
        let may_release = |rival| expectations().may_release(rival);
        let busy = Rival { is_delivered: true, working: Some(span(500)), ..Rival::default() };
        assert!(!may_release(Rival { quiet: span(5000), ..Rival::default() }));
        assert!(!may_release(Rival { quiet: span(400), ..busy }));
        assert!(may_release(Rival { quiet: span(400), is_acknowledged: true, ..busy }));
        assert!(may_release(Rival { awaits_lock: true, ..busy }));
        assert!(may_release(Rival { working: Some(span(3000)), ..busy }));
    }
}
