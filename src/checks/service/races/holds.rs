//! Numbers the points at which an event can be held: before each commit, and before the first write
//! after a read. The planner and the proxy both count with this, so they agree.

use std::mem::take;

use crate::evidence::event::footprint::Statement;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HoldPoint {
    /// Starts at 1.
    pub(crate) number: u32,
    pub(crate) is_commit: bool,
}

/// Follows the statements of one event.
#[derive(Debug, Clone, Default)]
pub(crate) struct HoldPoints {
    has_read: bool,
    has_written: bool,
    count: u32,
}

impl HoldPoints {
    /// The hold point before the next statement, if there is one.
    pub(crate) fn advance(&mut self, statement: &Statement) -> Option<HoldPoint> {
        let follows_read = statement.writes && take(&mut self.has_read);
        self.has_read |= statement.reads && !statement.writes;
        self.has_written |= statement.writes;
        let is_commit = statement.commits && take(&mut self.has_written);
        self.has_read &= !is_commit;
        if !follows_read && !is_commit {
            return None;
        }
        self.count += 1;
        Some(HoldPoint { number: self.count, is_commit })
    }
}
