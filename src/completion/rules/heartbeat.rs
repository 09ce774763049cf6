//! Tells a timer's effects from a heartbeat, such as the renewal of a lock. Only the effects stop
//! once the service gets no input. A settle time above a heartbeat's period would never end.

use std::collections::BTreeMap;
use std::time::Duration;

use super::serial::Writes;
use crate::completion::limits::{BACKGROUND_WORK, SHORT_REACTION};

/// Tables that were written late, in a service that now gets no input.
#[derive(Debug)]
pub(crate) struct Watch {
    /// Since the watch began. A table is removed once it is known to be a heartbeat's.
    last_writes: BTreeMap<String, Duration>,
    rest: Duration,
}

impl Watch {
    /// `rest` is the settle time that their late writes would need.
    pub(crate) fn new(labels: impl IntoIterator<Item = String>, rest: Duration) -> Self {
        let last_writes = labels.into_iter().map(|label| (label, Duration::ZERO)).collect();
        // The rest must fit between two writes with time to spare. A write can also come early in
        // its period, so the period may be much longer.
        Self { last_writes, rest: (rest + SHORT_REACTION).max(BACKGROUND_WORK) }
    }

    /// Takes the writes since the previous call. Returns whether any table has come to rest, or
    /// `None` while that is unknown.
    pub(crate) fn decide(&mut self, writes: &Writes, watched: Duration) -> Option<bool> {
        self.last_writes.retain(|label, last_write| {
            if writes.contains_key(label) {
                *last_write = watched;
            }
            // A relay can need several polls for its backlog.
            *last_write <= BACKGROUND_WORK
        });
        let Some(earliest) = self.last_writes.values().min() else { return Some(false) };
        (watched >= *earliest + self.rest).then_some(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::completion::simulation::seconds;

    /// Takes the seconds in which each table is written. Returns the decision and its second.
    fn watch(tables: &[(&str, &[u64])], rest_s: u64) -> Option<(bool, u64)> {
        let labels = tables.iter().map(|(label, _)| (*label).to_owned());
        let mut watch = Watch::new(labels, seconds(rest_s));
        (1..100).find_map(|second| {
            let written = tables.iter().filter(|(_, times_s)| times_s.contains(&second));
            let writes = written.map(|(label, _)| ((*label).to_owned(), 1)).collect();
            Some((watch.decide(&writes, seconds(second))?, second))
        })
    }

    #[test]
    fn effects_stop_and_a_heartbeat_does_not() {
        assert_eq!(watch(&[("out", &[])], 21), Some((true, 24)));
        assert_eq!(watch(&[("out", &[4, 14])], 21), Some((true, 38)));
        assert_eq!(watch(&[("locks", &[14, 28, 42])], 21), Some((false, 28)));
        assert_eq!(watch(&[("locks", &[14, 28, 42])], 11), Some((false, 28)));
        assert_eq!(watch(&[("locks", &[30, 60])], 29), Some((false, 30)));
        assert_eq!(watch(&[("locks", &[10, 20, 30]), ("out", &[])], 15), Some((true, 20)));
    }
}
