//! Orders the releases, and chooses the next one to test by binary search. Pure.

use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Judgement {
    Good,
    Bad,
    Skipped,
}

/// Indexes into a list of versions that starts with a good one and ends with a bad one.
#[derive(Debug)]
pub(super) struct Search {
    pub(super) last_good: usize,
    pub(super) first_bad: usize,
    skipped: BTreeSet<usize>,
}

impl Search {
    pub(super) fn over(versions: usize) -> Self {
        Self { last_good: 0, first_bad: versions - 1, skipped: BTreeSet::new() }
    }

    /// The middle one of the untested versions. Any that remain at the end were skipped.
    pub(super) fn candidate(&self) -> Option<usize> {
        let between = self.last_good + 1..self.first_bad;
        let untested: Vec<usize> = between.filter(|index| !self.skipped.contains(index)).collect();
        untested.get(untested.len() / 2).copied()
    }

    pub(super) fn record(&mut self, index: usize, judgement: Judgement) {
        match judgement {
            Judgement::Good => self.last_good = index,
            Judgement::Bad => self.first_bad = index,
            Judgement::Skipped => self.skipped.extend([index]),
        }
    }
}

/// The numbers of a release, without trailing zeros. `None` for a pre-release, path or image.
pub(super) fn release_numbers(version: &str) -> Option<Vec<u64>> {
    let numbers: Option<Vec<u64>> = version.split('.').map(|part| part.parse().ok()).collect();
    let mut numbers = numbers?;
    while numbers.last() == Some(&0) {
        numbers.pop();
    }
    Some(numbers)
}

/// The versions from `good` to `bad`, both included. Release numbers are sorted; a list with
/// anything else keeps its order.
pub(super) fn versions_between(good: &str, bad: &str, listed: &[String]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let unique = listed.iter().map(String::as_str).filter(|version| seen.insert(*version));
    let mut versions: Vec<&str> = unique.collect();
    if !versions.contains(&good) {
        versions.insert(0, good);
    }
    if !versions.contains(&bad) {
        versions.push(bad);
    }
    if versions.iter().all(|version| release_numbers(version).is_some()) {
        versions.sort_by_cached_key(|version| release_numbers(version));
    }
    let first_end = versions.iter().find(|version| [good, bad].contains(version));
    if first_end == Some(&bad) {
        versions.reverse();
    }
    let from_good = versions.into_iter().skip_while(|version| *version != good);
    from_good.take_while(|version| *version != bad).chain([bad]).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn versions_lead_from_good_to_bad() {
        for (good, bad, listed, expected) in [
            ("3.9.0", "4.0.0", "4.1.0 3.10.0 3.9.1 3.9.1 3.8.0", "3.9.0 3.9.1 3.10.0 4.0.0"),
            ("17", "14", "14 15 16 17 18", "17 16 15 14"),
            ("1.0", "2.0", "2.0-rc2 2.0-rc10", "1.0 2.0-rc2 2.0-rc10 2.0"),
            ("./b", "./d", "./a ./b ./c ./d ./e", "./b ./c ./d"),
            ("1.0", "1.1", "", "1.0 1.1"),
        ] {
            let listed: Vec<String> = listed.split_whitespace().map(str::to_owned).collect();
            assert_eq!(versions_between(good, bad, &listed).join(" "), expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn only_skipped_versions_separate_the_result_from_the_regression(
            good in 1..40_usize,
            bad in 1..40_usize,
            skipped in prop::collection::btree_set(0..80_usize, 0..50),
        ) {
            let (mut search, mut tested) = (Search::over(good + bad), BTreeSet::new());
            while let Some(index) = search.candidate() {
                prop_assert!(tested.insert(index));
                let judgement = if index < good { Judgement::Good } else { Judgement::Bad };
                let is_skipped = skipped.contains(&index);
                search.record(index, if is_skipped { Judgement::Skipped } else { judgement });
            }
            prop_assert!(search.last_good < good && good <= search.first_bad);
            prop_assert!((search.last_good + 1..search.first_bad).all(|i| skipped.contains(&i)));
            let runs = tested.difference(&skipped).count();
            prop_assert!(runs <= (good + bad).ilog2() as usize + 1);
        }
    }
}
