//! Finds the scenarios whose behaviour was edited between two runs.

use std::collections::BTreeMap;

use super::{Aspect, Change, Difference, Terms, Verdict};
use crate::names::Outcome;
use crate::plan::fingerprint::{Fingerprints, Key};

/// Returns one difference per edited scenario, and marks its cells as not comparable unless the
/// terms accept different suites.
pub(super) fn exclude(
    cells: &mut [Change],
    before: &Fingerprints,
    now: &Fingerprints,
    terms: &Terms,
) -> Vec<Difference> {
    let is_accepted = terms.accepted.contains(&Aspect::Suites);
    let mut edited = BTreeMap::new();
    for change in cells {
        let (Some(old), Some(new)) = (&change.old, &change.new) else { continue };
        // An unsupported cell runs nothing, so it has no fingerprint.
        if [old.outcome, new.outcome].contains(&Outcome::Unsupported) {
            continue;
        }
        // The keys differ if a control stands in for its scenario, or the producer is another one.
        let keys = [old, new].map(|s| Key::of(&s.cell, &s.server.name, &s.client.name));
        if keys.iter().any(|key| before.agree(now, key)) {
            continue;
        }
        let [old, new] = [(before, &keys[0]), (now, &keys[1])].map(|(all, key)| {
            format!("{} {}", key.name, all.get(key).as_deref().unwrap_or("unknown"))
        });
        let [_, key] = keys;
        edited.insert(key.name, Difference { what: Aspect::Suites, old, new, is_accepted });
        if !is_accepted {
            change.verdict = Verdict::NotComparable;
        }
    }
    edited.into_values().collect()
}
