//! One step in the timeline of a service. Its parts stay apart, so that reports can compare steps
//! and lay them out.

use crate::checks::format_count;
use crate::evidence::event::Process;
use crate::verdict::timeline::{TimelineEntry, TimelineEntryKind};

/// A history lists at least this many repetitions of a request before it leaves some out.
const LISTED_REQUESTS: usize = 12;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Step {
    /// Its words are only the action, such as `receives it`.
    pub entry: TimelineEntry,
    /// The subject of the action, unless the action names it.
    pub process: Option<Process>,
    /// The statement, topic or route that follows the action. Can be empty.
    pub target: String,
    /// The end of the sentence, which two equal steps need not share.
    pub remark: String,
    /// Whether the service did this with the event, so that another run should have it too.
    pub is_work: bool,
}

impl From<TimelineEntry> for Step {
    fn from(entry: TimelineEntry) -> Self {
        Self { entry, process: None, target: String::new(), remark: String::new(), is_work: false }
    }
}

impl Step {
    /// Something that a service did with an event, from one participant to another.
    pub(super) fn work(
        at_us: u64,
        process: Option<&Process>,
        action: &str,
        event: &str,
        (from, to): (Option<usize>, Option<usize>),
    ) -> Self {
        let subject = if process.is_some() { "" } else { "the service " };
        let words = format!("{subject}{action}");
        let events = vec![event.to_owned()];
        let entry =
            TimelineEntry { at_us, kind: TimelineEntryKind::Frame, from, to, events, words };
        Self { process: process.cloned(), is_work: true, ..entry.into() }
    }

    /// For a step that only its time connects with the event.
    pub(super) fn without_id(mut self) -> Self {
        self.entry.events.clear();
        self.remark.push_str(", without an event id");
        self
    }

    pub(crate) fn has_id(&self) -> bool {
        !self.entry.events.is_empty()
    }

    /// Whether both do the same, in whichever instance of a worker.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.process.as_ref().map(worker_name) == other.process.as_ref().map(worker_name)
            && self.entry.words == other.entry.words
            && self.target == other.target
    }

    pub(crate) fn sentence(&self) -> String {
        let subject = self.process.as_ref().map(|process| format!("{process} "));
        let space = if self.target.is_empty() { "" } else { " " };
        let Self { entry, target, remark, .. } = self;
        format!("{}{}{space}{target}{remark}", subject.unwrap_or_default(), entry.words)
    }

    pub(super) fn into_entry(self) -> TimelineEntry {
        let words = self.sentence();
        TimelineEntry { words, ..self.entry }
    }
}

/// The instances of a worker `name` are called `name-1`, `name-2` and so on.
fn worker_name(process: &Process) -> &str {
    match process.worker.rsplit_once('-') {
        Some((name, _)) if process.belongs_to(name) => name,
        _ => process.worker.as_str(),
    }
}

/// Replaces three or more equal steps in a row with the first one and a count.
pub(super) fn fold_repeats(steps: &[Step]) -> Vec<Step> {
    let mut folded = Vec::new();
    for run in steps.chunk_by(|left, right| left.is_like(right) && left.process == right.process) {
        let [first, _, .., last] = run else {
            folded.extend_from_slice(run);
            continue;
        };
        let is_exact = first.target.is_empty() || first.has_id() && run.len() < LISTED_REQUESTS;
        let bound = if is_exact { "" } else { "at least " };
        let remark = format!(" ({bound}{})", format_count(run.len() as u64 - 1, "more time"));
        folded.extend([first.clone(), Step { remark, ..last.clone() }]);
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_instances_of_one_worker_take_like_steps() {
        let [first, second, other] = ["consumer-1", "consumer-2", "redriver"].map(|worker| {
            let process = Process { worker: worker.to_owned(), incarnation: 1 };
            Step::work(0, Some(&process), "receives it", "e-0001", (None, None))
        });
        assert!(first.is_like(&second) && !first.is_like(&other));
    }
}
