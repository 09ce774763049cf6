//! The rules for merging shards of `try`. Each derives its suite from its own observation, so their
//! suites can differ, and a scenario can be in several shards or in none.

use std::collections::BTreeSet;

use super::parts::RunPart;
use crate::reports::service::facts::{Explored, Omission};

/// `None` unless `try` ran this part.
pub(super) fn options_hash(part: &RunPart) -> Option<&String> {
    part.facts.as_ref()?.options_sha256.as_ref()
}

/// Equal for all parts of one run. A rerun has the suite of its original, but not its options.
pub(super) fn suite_identity<'a>(part: &'a RunPart, parts: &'a [RunPart]) -> &'a String {
    let suite_hash = &part.report.run.suite_hash;
    let mut same_suite = parts.iter().filter(|other| other.report.run.suite_hash == *suite_hash);
    same_suite.find_map(options_hash).unwrap_or(suite_hash)
}

/// The scenarios that one shard left to another, which did not derive them.
pub(super) fn lost_scenarios(parts: &[RunPart]) -> BTreeSet<&String> {
    let explored = parts.iter().filter_map(|part| part.facts.as_ref()?.exploration.as_ref());
    left_to_no_shard(&explored.collect::<Vec<_>>())
}

fn left_to_no_shard<'a>(shards: &[&'a Explored]) -> BTreeSet<&'a String> {
    let with = |omission: Omission| -> BTreeSet<&'a String> {
        shards.iter().copied().filter_map(|one| one.scenarios.get(&omission)).flatten().collect()
    };
    // An early end of the shard that selected one is reported by itself.
    &with(Omission::OtherShard) - &with(Omission::EarlyEnd)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(own: &str, others: &str) -> Explored {
        let ids = |list: &str| list.split(' ').map(String::from).collect();
        let scenarios = [(Omission::EarlyEnd, ids(own)), (Omission::OtherShard, ids(others))];
        Explored { scenarios: scenarios.into(), ..Explored::default() }
    }

    #[test]
    fn a_scenario_that_its_own_shard_did_not_derive_is_lost() {
        let first = shard("replay", "sigterm error-read-rates");
        let second = shard("sigterm error-read-stock", "replay");
        assert_eq!(Vec::from_iter(left_to_no_shard(&[&first, &second])), ["error-read-rates"]);
        let late = shard("error-read-rates", "replay");
        assert!(left_to_no_shard(&[&first, &second, &late]).is_empty());
    }
}
