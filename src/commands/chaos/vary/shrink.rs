//! Chooses smaller scenarios to try. A round boots servers, so one round tries many single edits,
//! and the next combines those that kept the violation.

mod edits;

use std::collections::BTreeSet;

use self::edits::{DETAIL_EDITS, Edit, EditKind, apply, option_edits, server_edits, step_edits};
use super::case::Case;

const MAX_CANDIDATES: usize = 40;
const MAX_COMBINATIONS: usize = 8;
/// Each such candidate boots a server of its own.
const MAX_SERVER_EDITS: usize = 2;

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
    max_candidates: usize,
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
            max_candidates: MAX_CANDIDATES,
        }
    }

    /// Makes the following rounds smaller, so that they fit into the remaining time.
    pub(super) fn limit_candidates(&mut self, count: usize) {
        self.max_candidates = count.clamp(1, MAX_CANDIDATES);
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
            let combinations = std::mem::take(&mut self.combinations);
            let stride = combinations.len().div_ceil(self.max_candidates);
            return combinations.into_iter().step_by(stride).collect();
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
        // A round that is cut short should still have removed both steps and options.
        let edits = interleave(option_edits(&best), step_edits(&best.steps));
        for edit in [edits, server_edits, DETAIL_EDITS.to_vec()].concat() {
            if candidates.len() == self.max_candidates {
                break;
            }
            let Some(candidate) = apply(&best, std::slice::from_ref(&edit)) else { continue };
            let is_new = !self.rejected.contains(&edit) && !self.tried.contains(&candidate);
            if is_new && candidate != best {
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

fn interleave(first: Vec<Edit>, second: Vec<Edit>) -> Vec<Edit> {
    let mut ranked: Vec<_> =
        first.into_iter().enumerate().chain(second.into_iter().enumerate()).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, edit)| edit).collect()
}

/// Orders cases by how much a reader has to understand.
pub(super) fn weight(case: &Case) -> u32 {
    let options = case.features.len() + case.settings.len() + case.server.len();
    let parts = (case.steps.len() + options) as u32 + u32::from(case.max_deliveries.is_some());
    let details = case.steps.iter().map(|step| {
        let sizes = step.count.unwrap_or(0) / 4 + step.bytes.unwrap_or(0) / 10_000;
        let fields =
            [step.shape.is_some(), step.background, step.skip.is_some(), step.ms.is_some()];
        let field_count = fields.into_iter().map(u32::from).sum::<u32>();
        sizes + field_count + step.threads.unwrap_or(0) + step.topics.len() as u32
    });
    // Such a case is also far slower to run.
    let servers = 100 * (case.nodes - 1 + u32::from(case.needs_own_server()));
    let topology = case.topics * case.partitions + case.keys + case.most_consumers();
    10 * parts + servers + topology + details.sum::<u32>()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::spec::script::{Action, Step};
    use crate::commands::chaos::vary::broker_options::BATCH_INDEX_ACK;
    use crate::commands::chaos::vary::generate;
    use crate::commands::chaos::vary::generate::tests::{kafka_space, pulsar_space};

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
            assert!(candidates.len() <= shrinker.max_candidates);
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
            assert!(rounds <= 30, "{rounds} rounds");
        }
    }

    #[test]
    fn a_large_world_shrinks_to_its_fault_and_keeps_the_fixed_options() {
        let mut space = kafka_space();
        space.fixed.producer.insert(String::from("acks"), String::from("all"));
        let has_fault = |case: &Case| case.script().uses(Action::Disrupt);
        let is_large = |case: &Case| case.topics > 1 && case.server_sequence().len() == 3;
        let cases = (1..20_000).map(|seed| generate::case(&space, seed));
        let original = cases.filter(has_fault).find(is_large).expect("such a seed");
        let sequence = original.server_sequence();
        let mut shrinker = Shrinker::new(original);
        shrinker.limit_candidates(7);
        shrink(&mut shrinker, |_, candidate| {
            assert!(candidate.keeps_orders());
            assert!(
                [&sequence[..], &sequence[..2], &[]].contains(&&candidate.server_sequence()[..])
            );
            let mut topics = candidate.steps.iter().flat_map(|step| &step.topics);
            assert!(topics.all(|topic| *topic <= candidate.topics));
            has_fault(candidate)
        });
        let best = shrinker.best();
        assert_eq!((best.nodes, best.topics, best.steps.len()), (1, 1, 2));
        assert!(best.steps.iter().all(|step| step.shape.is_none() && !step.background));
        assert_eq!(best.script().producer["acks"], "all");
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
