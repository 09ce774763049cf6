//! Finds the scenarios whose behaviour was edited between two runs.

use std::collections::BTreeMap;

use super::{Aspect, CellChange, DiffOptions, RunDifference, Verdict};
use crate::names::Outcome;
use crate::plan::fingerprint::{Fingerprints, ScenarioKey};

/// Returns one difference per edited scenario, and marks its cells as not comparable unless the
/// options accept different suites.
pub(super) fn exclude(
    cells: &mut [CellChange],
    before: &Fingerprints,
    after: &Fingerprints,
    options: &DiffOptions,
) -> Vec<RunDifference> {
    let is_accepted = options.accepted.contains(&Aspect::Suites);
    let mut edited = BTreeMap::new();
    for change in cells {
        let (Some(old), Some(new)) = (&change.old, &change.new) else { continue };
        // An unsupported cell runs nothing, so it has no fingerprint.
        if [old.outcome, new.outcome].contains(&Outcome::Unsupported) {
            continue;
        }
        // The keys differ if a control stands in for its scenario, or if the producer changed.
        let old_key = ScenarioKey::from_cell_id(&old.cell, &old.server.name, &old.client.name);
        let new_key = ScenarioKey::from_cell_id(&new.cell, &new.server.name, &new.client.name);
        if before.agree(after, &old_key) || before.agree(after, &new_key) {
            continue;
        }
        let describe = |fingerprints: &Fingerprints, key: &ScenarioKey| {
            format!("{} {}", key.name, fingerprints.get(key).as_deref().unwrap_or("unknown"))
        };
        let old = describe(before, &old_key);
        let new = describe(after, &new_key);
        edited.insert(new_key.name, RunDifference { what: Aspect::Suites, old, new, is_accepted });
        if !is_accepted {
            change.verdict = Verdict::NotComparable;
        }
    }
    edited.into_values().collect()
}
