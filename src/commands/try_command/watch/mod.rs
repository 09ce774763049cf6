//! Decides when `try --watch` runs again. The service runs only during a round, so a change between
//! rounds is the user's. During a round, only a change to an existing source file counts as one.

pub(crate) mod cli;
mod files;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};

pub(crate) use self::files::WatchedPaths;
use self::files::{Snapshot, changed};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// In a large project, polling takes at most one part in this many of a core.
const PAUSE_PER_SCAN: u32 = 10;
/// A file that never stops changing must not hold up the next round.
const MAX_SETTLING_POLLS: usize = 20;

#[derive(Default)]
pub(crate) struct Watcher {
    pub(crate) paths: WatchedPaths,
    snapshot: Snapshot,
    scan_time: Duration,
    changed_in_last_round: BTreeSet<PathBuf>,
    /// The files that have changed between rounds, after a round that left them alone.
    edited_by_user: BTreeSet<PathBuf>,
}

/// The files that changed while the service ran.
pub(crate) struct RoundChanges {
    pub(crate) edits: BTreeSet<PathBuf>,
    pub(crate) output: BTreeSet<PathBuf>,
}

impl Watcher {
    pub(crate) fn start_round(&mut self) {
        self.scan();
    }

    pub(crate) fn end_round(&mut self) -> RoundChanges {
        let before = self.snapshot.clone();
        let all = self.scan();
        let is_edit = |path: &PathBuf| {
            // A service that generates code at its start would otherwise run for ever.
            let is_generated =
                self.changed_in_last_round.contains(path) && !self.edited_by_user.contains(path);
            before.contains_key(path) && self.paths.is_source(path) && !is_generated
        };
        let (edits, output) = all.iter().cloned().partition(is_edit);
        self.changed_in_last_round = all;
        RoundChanges { edits, output }
    }

    /// Returns the edited files, once an editor or a build has finished writing them.
    pub(crate) async fn wait_for_edits(&mut self, round: RoundChanges) -> BTreeSet<PathBuf> {
        // With `| tee FILE`, the last lines of the round are still on their way.
        let mut edits = &self.poll().await - &round.output;
        while edits.is_empty() && round.edits.is_empty() {
            edits = self.poll().await;
        }
        for _ in 0..MAX_SETTLING_POLLS {
            let further = self.poll().await;
            if further.is_empty() {
                break;
            }
            edits.extend(further);
        }
        self.edited_by_user.extend(&edits - &self.changed_in_last_round);
        &edits | &round.edits
    }

    async fn poll(&mut self) -> BTreeSet<PathBuf> {
        tokio::time::sleep(POLL_INTERVAL.max(self.scan_time * PAUSE_PER_SCAN)).await;
        self.scan()
    }

    /// Returns the changes since the previous scan.
    fn scan(&mut self) -> BTreeSet<PathBuf> {
        let started = Instant::now();
        let before = std::mem::replace(&mut self.snapshot, self.paths.snapshot());
        self.scan_time = started.elapsed();
        changed(&before, &self.snapshot)
    }
}
