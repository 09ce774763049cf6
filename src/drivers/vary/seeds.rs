//! Divides the seeds into rounds. The seeds of a round belong to one block, whose scenarios have
//! the same server options and so share one server.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::time::Duration;

/// Each round starts its server and workers again, and ends with its slowest seed.
pub(super) const BLOCK_SIZE: u64 = 120;
/// A smaller round would mostly wait for its server to boot.
const MIN_TIMED_ROUND: u128 = 5;
/// Sizes the first round of a timed search.
const ASSUMED_TIME_PER_SEED: Duration = Duration::from_secs(2);

/// Seeds 1 to 120 are block 0.
pub(super) fn block_of(seed: u64) -> u64 {
    seed.saturating_sub(1) / BLOCK_SIZE
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Shard {
    /// From 1 to `count`.
    pub(crate) index: u64,
    pub(crate) count: u64,
}

pub(super) struct SeedQueue {
    seeds: Peekable<Box<dyn Iterator<Item = u64>>>,
    time_limit: Option<Duration>,
    taken: u32,
}

impl SeedQueue {
    /// With a time limit, the seeds count up from the first one, and a shard gets whole blocks.
    pub(super) fn new(
        listed: &BTreeSet<u64>,
        time_limit: Option<Duration>,
        shard: Option<Shard>,
    ) -> Self {
        let Shard { index, count } = shard.unwrap_or(Shard { index: 1, count: 1 });
        let seeds: Box<dyn Iterator<Item = u64>> = if time_limit.is_some() {
            let first = listed.first().copied().unwrap_or(1);
            Box::new((first..=u64::MAX).filter(move |seed| block_of(*seed) % count == index - 1))
        } else {
            Box::new(listed.clone().into_iter().filter(move |seed| seed % count == index % count))
        };
        Self { seeds: seeds.peekable(), time_limit, taken: 0 }
    }

    /// Empty when no seed or no time is left. `elapsed` is the time of all earlier rounds.
    pub(super) fn next_round(&mut self, elapsed: Duration) -> Vec<u64> {
        let capacity = self.capacity(elapsed);
        let block = self.seeds.peek().copied().map(block_of);
        let mut round = Vec::new();
        while (round.len() as u128) < capacity
            && let Some(seed) = self.seeds.next_if(|seed| Some(block_of(*seed)) == block)
        {
            round.push(seed);
        }
        self.taken += round.len() as u32;
        round
    }

    /// How many seeds fit into the remaining time.
    fn capacity(&self, elapsed: Duration) -> u128 {
        let Some(limit) = self.time_limit else { return u128::MAX };
        let left_ms = limit.saturating_sub(elapsed).as_millis();
        let Some(time_per_seed) = elapsed.checked_div(self.taken) else {
            return (left_ms / ASSUMED_TIME_PER_SEED.as_millis()).max(MIN_TIMED_ROUND);
        };
        let fitting = left_ms / time_per_seed.as_millis().max(1);
        if fitting < MIN_TIMED_ROUND { 0 } else { fitting }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first and last seed of each round, if a seed takes two seconds.
    fn rounds(listed: &[u64], limit_s: Option<u64>, shard: Option<Shard>) -> Vec<(u64, u64)> {
        let listed: BTreeSet<u64> = listed.iter().copied().collect();
        let mut queue = SeedQueue::new(&listed, limit_s.map(Duration::from_secs), shard);
        let mut elapsed = Duration::ZERO;
        let mut rounds = Vec::new();
        loop {
            let seeds = queue.next_round(elapsed);
            let Some((first, last)) = seeds.first().zip(seeds.last()) else { return rounds };
            rounds.push((*first, *last));
            elapsed += Duration::from_secs(2 * seeds.len() as u64);
        }
    }

    #[test]
    fn a_round_stays_within_its_block_and_the_time() {
        assert_eq!(rounds(&[1, 120, 121], None, None), [(1, 120), (121, 121)]);
        assert_eq!(rounds(&[1], Some(600), None), [(1, 120), (121, 240), (241, 300)]);
        assert_eq!(rounds(&[110], Some(60), None), [(110, 120), (121, 139)]);
        assert_eq!(rounds(&[1], Some(1), None), [(1, 5)]);
    }

    #[test]
    fn a_shard_gets_every_nth_seed_or_block() {
        let shard = Some(Shard { index: 2, count: 2 });
        assert_eq!(rounds(&[1, 2, 3, 4, 5], None, shard), [(2, 4)]);
        assert_eq!(rounds(&[1], Some(480), shard), [(121, 240), (361, 480)]);
    }
}
