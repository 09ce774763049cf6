//! Chooses the next seed: the listed ones in order, or the most promising of the following few.
//! The scenarios of a block of seeds have the same server options, and so share one server.

use std::collections::{BTreeSet, VecDeque};
use std::iter::Peekable;

use super::case::Case;
use super::guidance::Guide;
use super::space::Space;
use super::traits::{self, Trait};
use super::{cost, generate};

/// A timed search runs about a third of a block's seeds.
pub(super) const BLOCK_SIZE: u64 = 480;
const CANDIDATES_PER_SEED: usize = 5;
/// A seed that is more likely than this to show a known defect must earn its run by its score.
const MAX_RISK: f64 = 0.4;

/// Block 0 starts with seed 1.
pub(super) fn block_of(seed: u64) -> u64 {
    seed.saturating_sub(1) / BLOCK_SIZE
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Shard {
    /// From 1 to `count`.
    pub(crate) index: u64,
    pub(crate) count: u64,
}

impl Shard {
    pub(crate) const WHOLE: Self = Self { index: 1, count: 1 };

    /// Whether the item with this number, counted from 1, belongs to the shard.
    pub(super) fn has(self, number: u64) -> bool {
        number % self.count == self.index % self.count
    }
}

pub(super) struct Candidate {
    pub(super) seed: u64,
    pub(super) case: Case,
    pub(super) traits: BTreeSet<Trait>,
}

impl Candidate {
    pub(super) fn draw(space: &Space, seed: u64) -> Self {
        let case = generate::case(space, seed);
        Self { seed, traits: traits::of_case(&case), case }
    }
}

/// The seeds of a timed search.
pub(super) struct SeedQueue<'a> {
    space: &'a Space,
    seeds: Peekable<Box<dyn Iterator<Item = u64>>>,
    ordinary: VecDeque<Candidate>,
    /// The candidates that need a cluster or restart their broker.
    costly: VecDeque<Candidate>,
    /// The seeds with server-wide steps for the cluster of the previous cohort.
    follow_up: Vec<Candidate>,
    is_guided_turn: bool,
}

/// The seeds from `first` on, in the blocks of the shard.
pub(super) fn counting_from(first: u64, shard: Shard) -> impl Iterator<Item = u64> {
    (first..=u64::MAX).filter(move |seed| shard.has(block_of(*seed) + 1))
}

impl<'a> SeedQueue<'a> {
    pub(super) fn new(space: &'a Space, first: u64, shard: Shard) -> Self {
        let seeds: Box<dyn Iterator<Item = u64>> = Box::new(counting_from(first, shard));
        Self {
            space,
            seeds: seeds.peekable(),
            ordinary: VecDeque::new(),
            costly: VecDeque::new(),
            follow_up: Vec::new(),
            is_guided_turn: true,
        }
    }

    fn draw_block(&mut self) -> Option<()> {
        let block = block_of(*self.seeds.peek()?);
        while let Some(seed) = self.seeds.next_if(|seed| block_of(*seed) == block) {
            let candidate = Candidate::draw(self.space, seed);
            if candidate.case.needs_own_server() {
                self.costly.push_back(candidate);
            } else {
                self.ordinary.push_back(candidate);
            }
        }
        Some(())
    }

    /// Every other seed is taken without regard to its score, because many bugs depend on sizes
    /// and timing, which leave no new sequence on the wire.
    pub(super) fn next(&mut self, guide: &Guide) -> Option<Candidate> {
        while self.ordinary.is_empty() {
            self.draw_block()?;
        }
        self.is_guided_turn = !self.is_guided_turn;
        let mut candidates = Vec::new();
        while candidates.len() < CANDIDATES_PER_SEED
            && let Some(candidate) = self.ordinary.pop_front()
        {
            if !self.is_guided_turn && guide.risk(&candidate.traits) <= MAX_RISK {
                return Some(candidate);
            }
            candidates.push(candidate);
        }
        best_first(candidates, guide).into_iter().next()
    }

    /// The best costly seeds of the earliest block that has any left. They share their servers and
    /// restarts. Those with server-wide steps lock the cluster, so they form a second cohort, which
    /// can wait until the first is compared.
    pub(super) fn next_cohort(&mut self, guide: &Guide, count: usize) -> Vec<Candidate> {
        if self.has_follow_up() {
            return std::mem::take(&mut self.follow_up);
        }
        let block = self.costly.front().map(|first| block_of(first.seed));
        let size = self.costly.partition_point(|other| Some(block_of(other.seed)) == block);
        let ranked = best_first(self.costly.drain(..size).collect(), guide);
        let (mut calm, mut disturbing): (Vec<_>, Vec<_>) =
            ranked.into_iter().partition(|member| member.case.server_sequence().is_empty());
        calm.truncate(count);
        disturbing.truncate(count);
        if calm.is_empty() {
            return disturbing;
        }
        self.follow_up = disturbing;
        calm
    }

    pub(super) fn has_follow_up(&self) -> bool {
        !self.follow_up.is_empty()
    }
}

fn best_first(mut candidates: Vec<Candidate>, guide: &Guide) -> Vec<Candidate> {
    let score =
        |candidate: &Candidate| guide.score(&candidate.traits) / cost::of_case(&candidate.case);
    candidates.sort_by(|first, second| score(second).total_cmp(&score(first)));
    candidates
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_gets_every_nth_block() {
        let mut seeds = counting_from(1, Shard { index: 2, count: 2 }).step_by(BLOCK_SIZE as usize);
        assert_eq!([seeds.next(), seeds.next()], [Some(BLOCK_SIZE + 1), Some(3 * BLOCK_SIZE + 1)]);
    }

    #[test]
    fn a_search_starts_with_its_first_seed_and_repeats_none() {
        let space = generate::tests::pulsar_space();
        let mut queue = SeedQueue::new(&space, 7, Shard::WHOLE);
        let guide = Guide::default();
        let seeds: Vec<u64> = (0..200).map(|_| queue.next(&guide).unwrap().seed).collect();
        assert_eq!(seeds[0], 7);
        assert!(seeds.is_sorted_by(|earlier, later| earlier < later));
        assert_eq!(block_of(seeds[199]), 1);
    }
}
