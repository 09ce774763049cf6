//! Chooses smaller variants of a failing schedule. Pure: the caller runs them and reports back.
//! Each round starts servers, so it tests several variants, the most aggressive first.

use std::cmp::Reverse;

use crate::checks::spec::chaos::{Step, StepFrame, StepKind};

/// A workload of this size is not reduced further.
pub(super) const SMALL_WORKLOAD: u32 = 20;
const ROUND_SIZE: usize = 8;
/// Only this many of the likeliest steps are tried alone, and half as many in pairs.
const SUSPECTS: usize = 10;
/// After this many candidates with one kind of fault, the other kinds go first.
const VARIANTS: usize = 3;

/// A workload size and a fault schedule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) events: u32,
    /// In the order of their events.
    pub(super) steps: Vec<Step>,
}

impl Case {
    fn size(&self) -> (usize, u32) {
        (self.steps.len(), self.events)
    }

    /// The same steps at the same relative positions.
    fn scaled(&self, events: u32) -> Self {
        let events = events.max(SMALL_WORKLOAD).min(self.events);
        let moved = |step: &Step| {
            let event = (u64::from(step.event) * u64::from(events)).div_ceil(self.events.into());
            Step { event: event as u32, ..step.clone() }
        };
        Self { events, steps: self.steps.iter().map(moved).collect() }
    }

    /// These steps in the middle of a small workload. Steps that were close stay close.
    fn compact(&self, mut steps: Vec<Step>) -> Self {
        let events = self.events.min(SMALL_WORKLOAD);
        let first = steps.first().map_or(0, |step| step.event);
        for step in &mut steps {
            step.event = events.div_ceil(3) + step.event.saturating_sub(first).min(events / 3);
        }
        Self { events, steps }
    }

    fn keeping(&self, is_kept: impl Fn(usize) -> bool) -> Self {
        let kept = self.steps.iter().enumerate().filter(|(index, _)| is_kept(*index));
        Self { events: self.events, steps: kept.map(|(_, step)| step.clone()).collect() }
    }
}

/// A case that showed the violation.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    pub(super) case: Case,
    /// The events with the violation.
    pub(super) affected: Vec<u32>,
}

impl Failure {
    /// Indexes of the steps, nearest to an affected event first.
    fn suspects(&self) -> Vec<usize> {
        let mut indexes: Vec<usize> = (0..self.case.steps.len()).collect();
        indexes.sort_by_cached_key(|index| {
            let step = &self.case.steps[*index];
            let distance = self.affected.iter().map(|event| event.abs_diff(step.event)).min();
            (distance, step.at.is_none())
        });
        // A duplicate affects an event long before its own, so one of them is always a suspect.
        let is_duplicate = |index: &usize| self.case.steps[*index].fault == StepKind::Duplicate;
        if let Some(rank) = indexes.iter().position(is_duplicate) {
            indexes[..=rank].rotate_right(1);
        }
        indexes
    }

    /// No fault, one fault or two faults in a small workload.
    fn aggressive_candidates(&self) -> Vec<Case> {
        let case = &self.case;
        let suspects = self.suspects();
        let mut singles: Vec<(usize, Step)> = Vec::new();
        for step in suspects.iter().take(SUSPECTS).map(|index| &case.steps[*index]) {
            // A timed fault hit some frame by chance. Aiming at that frame makes it repeatable.
            let aims = match (step.at, step.fault) {
                // An `http` step already waits for a request.
                (Some(_), _) | (None, StepKind::Http) => vec![step.at],
                (None, StepKind::Kill) => {
                    let frames =
                        [StepFrame::AfterCommit, StepFrame::BeforeCommit, StepFrame::AfterAck];
                    Vec::from(frames.map(Some))
                }
                (None, _) => vec![Some(StepFrame::BeforeCommit)],
            };
            for aim in aims {
                let same_kind = singles.iter().filter(|(_, single)| single.fault == step.fault);
                let priority = same_kind.count() / VARIANTS;
                singles.push((priority, Step { at: aim, delay: None, ..step.clone() }));
            }
        }
        singles.sort_by_key(|(priority, _)| *priority);
        let mut candidates = vec![case.compact(Vec::new())];
        candidates.extend(singles.into_iter().map(|(_, step)| case.compact(vec![step])));
        for (rank, second) in suspects.iter().enumerate().take(SUSPECTS / 2) {
            for first in &suspects[..rank] {
                let pair = case.keeping(|index| index == *first || index == *second);
                candidates.push(case.compact(pair.steps));
            }
        }
        candidates
    }

    /// Fewer events, or the schedule without one of its parts, as in delta debugging.
    fn cautious_candidates(&self) -> Vec<Case> {
        let case = &self.case;
        let count = case.steps.len();
        let likeliest = &self.suspects()[..count.div_ceil(4)];
        let mut candidates = vec![
            case.keeping(|index| likeliest.contains(&index)).scaled(case.events / 10),
            case.scaled(SMALL_WORKLOAD),
            case.scaled(case.events / 10),
            case.scaled(case.events / 2),
        ];
        let mut length = count;
        while length > 1 {
            length = length.div_ceil(2);
            let parts = (0..count.div_ceil(length)).rev();
            candidates.extend(parts.map(|part| case.keeping(|index| index / length != part)));
        }
        candidates
    }
}

#[derive(Debug)]
pub(super) struct Shrinker {
    original: Failure,
    /// The candidates that showed the violation.
    failures: Vec<Failure>,
    tried: Vec<Case>,
}

impl Shrinker {
    pub(super) fn new(original: Failure) -> Self {
        Self { original, failures: Vec::new(), tried: Vec::new() }
    }

    /// The failure with the fewest faults, and then the fewest events. More affected events win a
    /// tie, because such a failure is likelier to repeat.
    pub(super) fn best(&self) -> &Failure {
        let rank = |failure: &&Failure| (failure.case.size(), Reverse(failure.affected.len()));
        self.failures.iter().min_by_key(rank).unwrap_or(&self.original)
    }

    /// The candidates to run next. Empty when nothing smaller is left to try.
    pub(super) fn next_round(&mut self) -> Vec<Case> {
        let best = self.best();
        let best_size = best.case.size();
        let aggressive = best.aggressive_candidates();
        // Each list fills the round up to its limit. A cautious candidate can take as long as the
        // original, so the first round has none.
        let lists = if self.tried.is_empty() {
            vec![(aggressive, ROUND_SIZE)]
        } else {
            vec![
                (aggressive.clone(), ROUND_SIZE / 2),
                (best.cautious_candidates(), ROUND_SIZE),
                (aggressive, ROUND_SIZE),
            ]
        };
        let mut round = Vec::new();
        for (candidates, limit) in lists {
            for case in candidates {
                if round.len() < limit && case.size() < best_size && !self.tried.contains(&case) {
                    self.tried.push(case.clone());
                    round.push(case);
                }
            }
        }
        round
    }

    pub(super) fn add_failure(&mut self, failure: Failure) {
        self.failures.push(failure);
    }

    /// Drops a case that failed only by chance. Returns false for the original.
    pub(super) fn reject(&mut self, case: &Case) -> bool {
        self.failures.retain(|failure| failure.case != *case);
        *case != self.original.case
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::checks::spec::chaos::{ChaosSpec, Environment};
    use crate::names::BrokerKind;

    fn scheduled(seed: u64, count: u32, events: u32) -> Case {
        let spec = ChaosSpec { seed: Some(seed), count: Some(count), ..ChaosSpec::default() };
        let setting = Environment {
            broker: BrokerKind::Kafka,
            nodes: 3,
            processes: 2,
            can_scale: true,
            has_outputs: false,
            has_endpoints: false,
        };
        Case { events, steps: spec.schedule(setting, events, events / 4) }
    }

    /// Returns the final state and the number of rounds.
    fn shrink(case: Case, affected: Vec<u32>, fails: impl Fn(&Case) -> bool) -> (Shrinker, u32) {
        let mut shrinker = Shrinker::new(Failure { case, affected });
        let mut rounds = 0;
        loop {
            let round = shrinker.next_round();
            if round.is_empty() {
                return (shrinker, rounds);
            }
            rounds += 1;
            for case in round {
                assert!(case.steps.is_sorted_by_key(|step| step.event));
                assert!(case.steps.iter().all(|step| (1..=case.events).contains(&step.event)));
                assert!(case.steps.iter().all(|step| step.at.is_none() || step.delay.is_none()));
                if fails(&case) {
                    shrinker.add_failure(Failure { case, affected: Vec::new() });
                }
            }
        }
    }

    #[test]
    fn a_rejected_case_gives_way_to_the_next_smallest() {
        let original = scheduled(1, 18, 600);
        let (mut shrinker, _) = shrink(original.clone(), Vec::new(), |_| true);
        let fluke = shrinker.best().case.clone();
        assert_eq!(fluke.size(), (0, SMALL_WORKLOAD));
        assert!(shrinker.reject(&fluke) && !shrinker.reject(&original));
        assert_eq!(shrinker.best().case.size(), (1, SMALL_WORKLOAD));
    }

    #[test]
    fn kills_do_not_crowd_out_a_restart_near_the_affected_events() {
        let mut steps: Vec<Step> = (1..=5).map(|n| Step::new(StepKind::Kill, 100 + n)).collect();
        steps[3].at = Some(StepFrame::BeforeAck);
        steps[4] = Step::new(StepKind::DatabaseRestart, 105);
        let fails =
            |case: &Case| case.steps.iter().any(|step| step.fault == StepKind::DatabaseRestart);
        let (shrinker, _) = shrink(Case { events: 600, steps }, (100..140).collect(), fails);
        assert!(shrinker.tried[..5].iter().any(fails), "{:?}", shrinker.tried);
    }

    #[test]
    fn a_duplicate_far_from_its_event_is_isolated_in_one_round() {
        let mut steps: Vec<Step> = (1..=20).map(|n| Step::new(StepKind::Kill, 90 + n)).collect();
        steps.push(Step::new(StepKind::Duplicate, 250));
        let fails = |case: &Case| case.steps.iter().any(|step| step.fault == StepKind::Duplicate);
        let (shrinker, rounds) = shrink(Case { events: 600, steps }, vec![100], fails);
        assert_eq!((shrinker.best().case.size(), rounds), ((1, SMALL_WORKLOAD), 1));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn a_kill_at_the_affected_event_is_isolated_in_one_round(
            seed in any::<u64>(),
            events in 600..1_000_000_u32,
        ) {
            let case = scheduled(seed, 18, events);
            let is_cause =
                |step: &Step| step.fault == StepKind::Kill && step.at == Some(StepFrame::AfterAck);
            let affected = case.steps.iter().filter(|step| is_cause(step)).map(|step| step.event);
            let fails = |case: &Case| case.steps.iter().any(is_cause);
            let (shrinker, rounds) = shrink(case.clone(), affected.collect(), fails);
            prop_assert_eq!((shrinker.best().case.size(), rounds), ((1, SMALL_WORKLOAD), 1));
        }

        #[test]
        fn only_the_necessary_faults_and_events_remain(
            seed in any::<u64>(),
            causes in prop::collection::vec(0..30_usize, 1..5),
            (least, spare) in (1..500_u32, 0..100_000_u32),
        ) {
            let case = scheduled(seed, 30, least + spare);
            let mut kinds: Vec<StepKind> = causes.iter().map(|n| case.steps[*n].fault).collect();
            kinds.sort();
            kinds.dedup();
            let fails = |case: &Case| {
                let has = |kind: &StepKind| case.steps.iter().any(|step| step.fault == *kind);
                case.events >= least && kinds.iter().all(has)
            };
            let best = shrink(case, Vec::new(), fails).0.best().case.clone();
            prop_assert!(fails(&best));
            prop_assert_eq!(best.steps.len(), kinds.len());
            prop_assert!(best.events <= SMALL_WORKLOAD.max(2 * least));
        }
    }
}
