//! The random choices of a seed. They use only integers, so they are the same on every platform.

use crate::checks::spec::chaos::schedule::SplitMix64;

pub(super) struct Random(SplitMix64);

impl Random {
    pub(super) fn new(seed: u64) -> Self {
        Self(SplitMix64(seed))
    }

    /// 0 if the bound is 0.
    pub(super) fn below(&mut self, bound: u32) -> u32 {
        self.0.below(bound.into()) as u32
    }

    /// Includes both ends.
    pub(super) fn between(&mut self, min: u32, max: u32) -> u32 {
        let width = u64::from(max.saturating_sub(min)) + 1;
        min + self.0.below(width) as u32
    }

    pub(super) fn chance(&mut self, percent: u32) -> bool {
        self.below(100) < percent
    }

    /// `None` if there is nothing to choose from.
    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> Option<T> {
        choices.get(self.below(choices.len() as u32) as usize).copied()
    }

    /// `None` if no choice has a positive weight.
    pub(super) fn weighted<T: Copy>(&mut self, choices: &[(T, u32)]) -> Option<T> {
        let mut remaining = self.below(choices.iter().map(|(_, weight)| weight).sum());
        for &(choice, weight) in choices {
            if remaining < weight {
                return Some(choice);
            }
            remaining -= weight;
        }
        None
    }

    pub(super) fn one_of<T: Clone, const N: usize>(&mut self, choices: [T; N]) -> T {
        choices[self.below(N as u32) as usize].clone()
    }

    pub(super) fn shuffle<T>(&mut self, items: &mut [T]) {
        for index in 1..items.len() {
            items.swap(index, self.between(0, index as u32) as usize);
        }
    }

    /// A positive value at a limit, next to it, at half of it or at a small multiple.
    pub(super) fn around(&mut self, limit: u32) -> u32 {
        let value = self.one_of([
            limit / 2,
            limit.saturating_sub(1),
            limit,
            limit.saturating_add(1),
            limit.saturating_mul(2),
            limit.saturating_mul(2).saturating_add(1),
            limit.saturating_mul(3),
        ]);
        value.max(1)
    }

    /// A value in a range. The ends and the small magnitudes get more than an even share.
    pub(super) fn in_range(&mut self, min: u32, max: u32) -> u32 {
        match self.below(100) {
            0..15 => min,
            15..45 => max,
            45..75 => self.between(min, max),
            _ => {
                let magnitude = 1_u32 << self.between(min.max(1).ilog2(), max.max(1).ilog2());
                (magnitude + self.below(magnitude)).clamp(min, max)
            }
        }
    }
}
