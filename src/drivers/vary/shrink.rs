//! Chooses smaller scenarios to try. A round boots servers, so one round tries many single edits,
//! and the next combines those that kept the violation.

use std::collections::BTreeSet;

use super::broker_options::{BATCH_INDEX_ACK, MAX_MESSAGE_SIZE};
use super::case::Case;
use crate::spec::script::{Action, Step};

const MAX_CANDIDATES: usize = 40;
const MAX_COMBINATIONS: usize = 8;
/// Each such candidate boots a server of its own.
const MAX_SERVER_EDITS: usize = 2;

/// One way to make a case smaller.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Edit {
    RemoveFeature(String),
    RemoveSetting(String),
    RemoveServerOptions(Vec<String>),
    RemoveDeadLetterPolicy,
    OnePartition,
    OneKey,
    OneThread,
    CapCounts(u32),
    CapSizes(u32),
    DefaultSizes,
    /// By index.
    RemoveSteps(BTreeSet<usize>),
}

/// In the order in which edits are combined. The later kinds more often depend on each other.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum EditKind {
    RemovesOption,
    Reduces,
    RemovesSteps,
}

impl Edit {
    fn kind(&self) -> EditKind {
        match self {
            Self::RemoveFeature(_)
            | Self::RemoveSetting(_)
            | Self::RemoveServerOptions(_)
            | Self::RemoveDeadLetterPolicy => EditKind::RemovesOption,
            Self::RemoveSteps(_) => EditKind::RemovesSteps,
            _ => EditKind::Reduces,
        }
    }
}

pub(super) struct Shrinker {
    original: Case,
    /// The cases that showed the violation, each smaller than the one before.
    accepted: Vec<Case>,
    tried: Vec<Case>,
    /// The edits that lost the violation, except those that remove steps.
    rejected: Vec<Edit>,
    /// The candidates of the next round, if it combines edits.
    combinations: Vec<Case>,
    /// The single edit of each candidate in the current round. Empty for combinations.
    edits: Vec<Edit>,
}

impl Shrinker {
    pub(super) fn new(original: Case) -> Self {
        Self {
            original,
            accepted: Vec::new(),
            tried: Vec::new(),
            rejected: Vec::new(),
            combinations: Vec::new(),
            edits: Vec::new(),
        }
    }

    pub(super) fn best(&self) -> &Case {
        self.accepted.last().unwrap_or(&self.original)
    }

    /// The smallest case, and larger ones in case it does not fail again. Not the original.
    pub(super) fn finalists(&self) -> Vec<Case> {
        let count = self.accepted.len();
        let indexes = BTreeSet::from([0, count / 2, count.saturating_sub(1)]);
        indexes.into_iter().rev().filter_map(|index| self.accepted.get(index).cloned()).collect()
    }

    pub(super) fn is_combining(&self) -> bool {
        !self.combinations.is_empty()
    }

    /// Empty when nothing is left to try.
    pub(super) fn next_round(&mut self) -> Vec<Case> {
        self.edits.clear();
        if self.is_combining() {
            return std::mem::take(&mut self.combinations);
        }
        let candidates = self.single_edits();
        if !candidates.is_empty() {
            return candidates;
        }
        // A violation that depends on timing also disappears by chance. Edits that lost it are
        // therefore tried again, if the case has become smaller since.
        self.rejected.clear();
        self.single_edits()
    }

    fn single_edits(&mut self) -> Vec<Case> {
        let best = self.best().clone();
        let mut server_edits = server_edits(&best);
        server_edits.retain(|edit| !self.rejected.contains(edit));
        server_edits.truncate(MAX_SERVER_EDITS);
        let mut candidates = Vec::new();
        for edit in [server_edits, option_edits(&best), step_edits(&best.steps)].concat() {
            let Some(candidate) = apply(&best, std::slice::from_ref(&edit)) else { continue };
            let is_new = !self.rejected.contains(&edit) && !self.tried.contains(&candidate);
            if is_new && candidate != best && candidates.len() < MAX_CANDIDATES {
                self.tried.push(candidate.clone());
                self.edits.push(edit);
                candidates.push(candidate);
            }
        }
        candidates
    }

    /// Takes each candidate of the last round, with whether it showed the violation.
    pub(super) fn record(&mut self, results: Vec<(Case, bool)>) {
        let mut successes = Vec::new();
        for (edit, (candidate, is_reproduced)) in self.edits.drain(..).zip(&results) {
            if *is_reproduced {
                successes.push((weight(candidate), edit));
            } else if edit.kind() != EditKind::RemovesSteps {
                self.rejected.push(edit);
            }
        }
        self.combinations = combine(self.best(), successes);
        let reproduced = results.into_iter().filter(|(_, is_reproduced)| *is_reproduced);
        let smallest = reproduced.map(|(candidate, _)| candidate).min_by_key(weight);
        if let Some(smallest) = smallest.filter(|smallest| smallest != self.best()) {
            self.accepted.push(smallest);
        }
    }
}

/// Orders cases by how much a reader has to understand.
pub(super) fn weight(case: &Case) -> u32 {
    let options = case.features.len() + case.settings.len() + case.server.len();
    let parts = (case.steps.len() + options) as u32 + u32::from(case.max_deliveries.is_some());
    let details = case.steps.iter().map(|step| {
        step.count.unwrap_or(0) / 4 + step.threads.unwrap_or(0) + step.bytes.unwrap_or(0) / 10_000
    });
    10 * parts + case.partitions + case.keys + details.sum::<u32>()
}

/// Applies the best edit with ever more of the others.
fn combine(base: &Case, mut successes: Vec<(u32, Edit)>) -> Vec<Case> {
    if successes.len() < 2 {
        return Vec::new();
    }
    successes.sort_by_key(|(candidate_weight, _)| *candidate_weight);
    let mut edits: Vec<Edit> = successes.into_iter().map(|(_, edit)| edit).collect();
    edits[1..].sort_by_key(Edit::kind);
    let lengths = (2..=edits.len()).rev();
    let mut cases: Vec<Case> = lengths.filter_map(|length| apply(base, &edits[..length])).collect();
    cases.dedup();
    let stride = cases.len().div_ceil(MAX_COMBINATIONS).max(1);
    cases.into_iter().step_by(stride).collect()
}

fn server_edits(case: &Case) -> Vec<Edit> {
    let all: Vec<String> =
        case.server.keys().filter(|name| *name != BATCH_INDEX_ACK).cloned().collect();
    let mut all_but_size = all.clone();
    all_but_size.retain(|name| name != MAX_MESSAGE_SIZE);
    let singles: Vec<Vec<String>> = all.iter().map(|name| vec![name.clone()]).collect();
    let mut groups = [vec![all, all_but_size], singles].concat();
    groups.retain(|names| !names.is_empty());
    groups.dedup();
    groups.into_iter().map(Edit::RemoveServerOptions).collect()
}

fn option_edits(case: &Case) -> Vec<Edit> {
    let largest_count = case.steps.iter().filter_map(|step| step.count).max().unwrap_or(0);
    let largest_size = case.steps.iter().filter_map(|step| step.bytes).max().unwrap_or(0);
    let mut edits = vec![
        Edit::RemoveDeadLetterPolicy,
        Edit::OnePartition,
        Edit::OneKey,
        Edit::OneThread,
        Edit::DefaultSizes,
        Edit::CapSizes((largest_size / 2).max(1024)),
    ];
    let caps = [2, 5, largest_count / 2].into_iter().filter(|cap| (2..largest_count).contains(cap));
    edits.extend(caps.map(Edit::CapCounts));
    edits.extend(case.features.keys().cloned().map(Edit::RemoveFeature));
    edits.extend(case.settings.keys().cloned().map(Edit::RemoveSetting));
    edits
}

/// Everything before, from or after a `send`, all steps with one action, and ever shorter ranges.
fn step_edits(steps: &[Step]) -> Vec<Edit> {
    let count = steps.len();
    let indexes_of =
        |action: Action| (0..count).filter(move |index| steps[*index].action == action);
    let mut removals: Vec<BTreeSet<usize>> = Vec::new();
    for send in indexes_of(Action::Send) {
        removals.push((0..send).collect());
        removals.push((send..count).collect());
        removals.push((send + 1..count).collect());
    }
    let actions: BTreeSet<Action> = steps.iter().map(|step| step.action).collect();
    removals.extend(actions.into_iter().map(|action| indexes_of(action).collect::<BTreeSet<_>>()));
    for length in [8, 3, 1] {
        for start in (0..count).step_by(length).rev() {
            removals.push((start..count.min(start + length)).collect());
        }
    }
    removals.into_iter().map(Edit::RemoveSteps).collect()
}

/// `None` if the result sends nothing, and so is no valid scenario.
fn apply(base: &Case, edits: &[Edit]) -> Option<Case> {
    let mut case = base.clone();
    let mut removed: BTreeSet<usize> = BTreeSet::new();
    for edit in edits {
        match edit {
            Edit::RemoveFeature(name) => case.features.retain(|other, _| other != name),
            Edit::RemoveSetting(name) => case.settings.retain(|other, _| other != name),
            Edit::RemoveServerOptions(names) => case.server.retain(|name, _| !names.contains(name)),
            Edit::RemoveDeadLetterPolicy => case.max_deliveries = None,
            Edit::OnePartition => case.partitions = 1,
            Edit::OneKey => case.keys = 1,
            Edit::RemoveSteps(indexes) => removed.extend(indexes),
            _ => case.steps.iter_mut().for_each(|step| reduce(step, edit)),
        }
    }
    let mut sent = 0_u32;
    for (index, mut step) in std::mem::take(&mut case.steps).into_iter().enumerate() {
        let lacks_policy = step.action.needs_dead_letter_policy() && case.max_deliveries.is_none();
        if removed.contains(&index) || lacks_policy {
            continue;
        }
        if step.action.sends() {
            sent += step.count.unwrap_or(1);
        } else if step.action.receives() {
            // It would otherwise wait for messages that are no longer sent.
            step.count = step.count.map(|count| count.min(sent.max(1)));
        }
        case.steps.push(step);
    }
    (sent > 0).then_some(case)
}

fn reduce(step: &mut Step, edit: &Edit) {
    match edit {
        Edit::OneThread => step.threads = None,
        Edit::DefaultSizes => step.bytes = None,
        Edit::CapSizes(cap) => step.bytes = step.bytes.map(|bytes| bytes.min(*cap)),
        Edit::CapCounts(cap) => {
            step.count = step.count.map(|count| count.min(*cap));
            step.skip = step.skip.map(|skip| skip.min(cap / 2));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drivers::vary::generate::{self, tests::pulsar_space};

    /// Needs batching, and a nack after a send of at least two events.
    fn has_bug(case: &Case) -> bool {
        let is_batch = |step: &Step| step.action == Action::Send && step.count > Some(1);
        let mut from_batch = case.steps.iter().skip_while(|step| !is_batch(step));
        case.features.contains_key("batching") && from_batch.any(|step| step.action == Action::Nack)
    }

    fn faulty_cases() -> Vec<Case> {
        let space = pulsar_space();
        (61..).map(|seed| generate::case(&space, seed)).filter(has_bug).take(10).collect()
    }

    /// Returns the number of rounds. `reproduces` gets the round's index and a candidate.
    fn shrink(shrinker: &mut Shrinker, reproduces: impl Fn(u32, &Case) -> bool) -> u32 {
        let mut round = 0;
        loop {
            let candidates = shrinker.next_round();
            if candidates.is_empty() {
                return round;
            }
            assert!(candidates.len() <= MAX_CANDIDATES);
            let verdicts: Vec<bool> = candidates.iter().map(|one| reproduces(round, one)).collect();
            shrinker.record(candidates.into_iter().zip(verdicts).collect());
            round += 1;
        }
    }

    #[test]
    fn everything_that_the_violation_does_not_need_is_removed() {
        for original in faulty_cases() {
            let mut shrinker = Shrinker::new(original);
            let rounds = shrink(&mut shrinker, |_, candidate| has_bug(candidate));
            let best = shrinker.best();
            assert_eq!(best.describe(), "2 steps, 2 events, features: batching");
            assert_eq!((best.partitions, best.max_deliveries), (1, None));
            assert!(best.settings.is_empty() && best.server.keys().eq([BATCH_INDEX_ACK]));
            assert_eq!(shrinker.finalists().first(), Some(best));
            assert!(rounds <= 20, "{rounds} rounds");
        }
    }

    #[test]
    fn options_are_removed_before_counts_are_lowered() {
        let mut base = faulty_cases().remove(0);
        base.steps = vec![Step { count: Some(200), ..Step::from(Action::Send) }; 2];
        let edits = [
            Edit::RemoveSteps(BTreeSet::from([0])),
            Edit::CapCounts(2),
            Edit::RemoveFeature(String::from("batching")),
        ];
        let combinations = combine(&base, (1..).zip(edits).collect());
        let shortest = combinations.last().expect("a combination");
        assert_eq!((shortest.events(), shortest.features.get("batching")), (200, None));
    }

    #[test]
    fn a_feature_is_removed_although_its_first_removal_was_unlucky() {
        for original in faulty_cases() {
            let mut shrinker = Shrinker::new(original.clone());
            shrink(&mut shrinker, |round, candidate| {
                let is_unlucky = round == 0 && candidate.features != original.features;
                has_bug(candidate) && !is_unlucky
            });
            assert_eq!(shrinker.best().describe(), "2 steps, 2 events, features: batching");
        }
    }
}
