//! Finds the old version of each use of a product. Uses are paired by file first, so that the
//! update of one service is not hidden by another service that already has the new version.

use super::{Inventory, Use};

pub(super) enum Pair<'a> {
    Both { old: &'a Use, new: &'a Use },
    OnlyNew(&'a Use),
    OnlyOld(&'a Use),
}

impl<'a> Pair<'a> {
    pub(super) fn old_use(&self) -> Option<&'a Use> {
        match *self {
            Self::Both { old, .. } | Self::OnlyOld(old) => Some(old),
            Self::OnlyNew(_) => None,
        }
    }

    pub(super) fn new_use(&self) -> Option<&'a Use> {
        match *self {
            Self::Both { new, .. } | Self::OnlyNew(new) => Some(new),
            Self::OnlyOld(_) => None,
        }
    }

    pub(super) fn latest(&self) -> &'a Use {
        match *self {
            Self::Both { new: used, .. } | Self::OnlyNew(used) | Self::OnlyOld(used) => used,
        }
    }
}

/// Whether two uses of one product belong together, best match first. One lock file can have
/// several versions, and a version can move to another file.
const MATCHES: [fn(&Use, &Use) -> bool; 4] = [
    |old, new| old.relative == new.relative && old.release == new.release,
    |old, new| old.relative == new.relative,
    |old, new| old.release == new.release,
    |_, _| true,
];

pub(super) fn pair<'a>(inventory: &'a Inventory, old_uses: &'a [Use]) -> Vec<Pair<'a>> {
    let mut pairs = Vec::new();
    let mut unpaired_old: Vec<&Use> = old_uses.iter().collect();
    let mut unpaired_new: Vec<&Use> = inventory.uses.iter().collect();
    for matches in MATCHES {
        unpaired_new.retain(|&new| {
            let is_partner = |old: &&Use| is_same_product(old, new) && matches(old, new);
            let Some(index) = unpaired_old.iter().position(is_partner) else { return true };
            pairs.push(Pair::Both { old: unpaired_old.remove(index), new });
            false
        });
    }
    // A further file is no further product.
    for new in unpaired_new {
        let same_release = old_uses.iter().find(|old| old.release == new.release);
        let old = same_release.or_else(|| old_uses.iter().find(|old| is_same_product(old, new)));
        pairs.push(old.map_or(Pair::OnlyNew(new), |old| Pair::Both { old, new }));
    }
    unpaired_old.retain(|old| is_gone(old, inventory));
    pairs.extend(unpaired_old.into_iter().map(Pair::OnlyOld));
    pairs
}

fn is_same_product(old: &Use, new: &Use) -> bool {
    old.release.product == new.release.product
}

/// False if the release may only be missing because its new version could not be read.
fn is_gone(old: &Use, inventory: &Inventory) -> bool {
    let mut unread = inventory.gaps.iter().map(|gap| gap.product.as_ref());
    let may_remain = unread.any(|product| product.is_none_or(|name| *name == old.release.product));
    !may_remain && inventory.uses.iter().all(|new| new.release != old.release)
}
