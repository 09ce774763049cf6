//! Measures the time that a unit's processes could use, so that no rule mistakes a slow process for
//! one that has finished.

use std::time::Duration;

/// A moment, with a unit's totals up to it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Time {
    /// Since an arbitrary origin.
    pub(crate) elapsed: Duration,
    /// Some process had work, and waited for a CPU.
    pub(crate) starved: Duration,
    /// No service computed, and no process starved.
    pub(crate) rested: Duration,
}

/// The time between two moments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) elapsed: Duration,
    pub(crate) unstarved: Duration,
    pub(crate) rested: Duration,
}

impl Time {
    pub(crate) fn since(self, earlier: Self) -> Span {
        let elapsed = self.elapsed.saturating_sub(earlier.elapsed);
        let unstarved = elapsed.saturating_sub(self.starved.saturating_sub(earlier.starved));
        // A sample can have begun before the earlier moment.
        let rested = self.rested.saturating_sub(earlier.rested).min(unstarved);
        Span { elapsed, unstarved, rested }
    }
}

impl Span {
    /// Whether the services have rested for this long, or have spun for twice as long.
    pub(crate) fn has_paused_for(self, time: Duration) -> bool {
        self.rested > time || self.unstarved > time * 2
    }
}
