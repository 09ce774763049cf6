//! Tells which defects a change of releases adds, removes, keeps and leaves untested.

use serde::Serialize;

use super::{Defect, Exposure, Standing};

/// What a change does about one defect, most alarming first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Effect {
    /// The new release has it, and the old one is not known to.
    Added,
    Kept,
    /// The new release is known not to have it, and the old one has it or is untested.
    Removed,
    /// Nothing is known about the new release, even if the old one has it.
    Untested,
}

/// A defect that at least one of two releases has or may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct DefectChange {
    pub(crate) defect: &'static Defect,
    pub(crate) old: Standing,
    pub(crate) new: Standing,
}

impl DefectChange {
    pub(crate) fn effect(&self) -> Effect {
        match (self.old, self.new) {
            (Standing::Affected, Standing::Affected) => Effect::Kept,
            (_, Standing::Affected) => Effect::Added,
            (_, Standing::NotAffected) => Effect::Removed,
            (_, Standing::Untested) => Effect::Untested,
        }
    }
}

/// Compares two results of [`super::of_release`]. Sorted by effect, and then by harm.
pub(crate) fn between(old: &[Exposure], new: &[Exposure]) -> Vec<DefectChange> {
    let standing_in = |exposures: &[Exposure], defect: &Defect| {
        let exposure = exposures.iter().find(|exposure| exposure.defect.id == defect.id);
        exposure.map_or(Standing::NotAffected, |exposure| exposure.standing)
    };
    let compare = |&Exposure { defect, .. }: &Exposure| DefectChange {
        defect,
        old: standing_in(old, defect),
        new: standing_in(new, defect),
    };
    let mut changes: Vec<DefectChange> = old.iter().chain(new).map(compare).collect();
    changes.sort_by_key(|change| (change.effect(), change.defect.harm, change.defect.id.as_str()));
    changes.dedup();
    changes
}

#[cfg(test)]
mod tests {
    use super::Standing::{Affected, NotAffected, Untested};
    use super::*;

    #[test]
    fn only_a_release_that_is_known_to_lack_a_defect_removes_it() {
        let defect = &crate::defects::all()[0];
        let exposures = |standing| {
            Vec::from_iter((standing != NotAffected).then_some(Exposure { defect, standing }))
        };
        for (old, new, expected) in [
            (NotAffected, Affected, Some(Effect::Added)),
            (Untested, Affected, Some(Effect::Added)),
            (Affected, Affected, Some(Effect::Kept)),
            (Affected, NotAffected, Some(Effect::Removed)),
            (Untested, NotAffected, Some(Effect::Removed)),
            (Affected, Untested, Some(Effect::Untested)),
            (Untested, Untested, Some(Effect::Untested)),
            (NotAffected, Untested, Some(Effect::Untested)),
            (NotAffected, NotAffected, None),
        ] {
            let changes = between(&exposures(old), &exposures(new));
            let effects: Vec<Effect> = changes.iter().map(DefectChange::effect).collect();
            assert_eq!(effects, Vec::from_iter(expected), "{old:?} to {new:?}");
            assert!(changes.iter().all(|change| (change.old, change.new) == (old, new)));
        }
    }
}
