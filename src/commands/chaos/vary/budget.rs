//! Divides `--budget` among the shipped scenarios, the seeds, the comparison and the shrinking.

use std::time::{Duration, Instant};

/// For cancelling the units and removing the servers. A tenth of the budget may be added for it.
const CLEAN_UP_TIME: Duration = Duration::from_secs(18);
/// Lets a hanging seed end, run on the reference and be repeated.
const MAX_COMPARISON_TIME: Duration = Duration::from_secs(150);
/// Lets most of the running seeds end.
const MAX_DRAIN_TIME: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    pub(super) started: Instant,
    pub(super) total: Duration,
    /// For each finding. Zero without shrinking.
    pub(super) shrink_for: Duration,
    pub(super) has_reference: bool,
}

impl Budget {
    /// When all running units are cancelled.
    pub(super) fn end(self) -> Instant {
        let clean_up = CLEAN_UP_TIME.saturating_sub(self.total / 10).min(self.total / 4);
        self.started + self.total - clean_up
    }

    /// When the clean-up is left to the reaper. The rest of the added tenth is for exiting.
    pub(super) fn clean_up_end(self) -> Instant {
        self.started + self.total * 109 / 100
    }

    /// When only shrinking may go on.
    pub(super) fn comparison_end(self, findings: u32) -> Instant {
        self.end() - (self.shrink_for * findings).min(self.total / 4)
    }

    /// When the last seed may start. After a finding, no comparison can change the exit code.
    pub(super) fn search_end(self, findings: u32) -> Instant {
        let is_comparing = self.has_reference && findings == 0;
        let reserve = if is_comparing { MAX_COMPARISON_TIME } else { MAX_DRAIN_TIME };
        self.comparison_end(findings) - reserve.min(self.total * 3 / 10)
    }

    /// For how long shipped scenarios start.
    pub(super) fn scenario_time(self) -> Duration {
        self.total / 5
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ends of the search, the comparison and the shrinking, in seconds.
    fn ends(total_s: u64, findings: u32) -> [u64; 3] {
        let budget = Budget {
            started: Instant::now(),
            total: Duration::from_secs(total_s),
            shrink_for: Duration::from_secs(300),
            has_reference: true,
        };
        let ends = [budget.search_end(findings), budget.comparison_end(findings), budget.end()];
        ends.map(|end| (end - budget.started).as_secs())
    }

    #[test]
    fn shrinking_takes_time_from_the_search_only_after_a_finding() {
        assert_eq!(ends(900, 0), [750, 900, 900]);
        assert_eq!(ends(900, 2), [655, 675, 900]);
    }

    #[test]
    fn a_small_budget_leaves_time_to_search_and_to_clean_up() {
        assert_eq!(ends(120, 0), [78, 114, 114]);
        assert_eq!(ends(20, 1), [4, 10, 15]);
    }
}
